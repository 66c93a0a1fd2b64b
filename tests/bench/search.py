#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures full-text indexing and ranked searches beside PostgreSQL with a GIN index.

    tests/bench/search.py [--documents N] [--pairs N] [--requests N]

Both index the same documents into an empty table whose index exists, with durable commits: leat
from a topic's backlog, and PostgreSQL by COPY in transactions of 10,000 rows. A search returns the
20 best of about 50 matches, with or without excerpts. The matches are compared before any search is
timed. CPU is the time of all threads or processes of a server, without the client.
"""

import argparse
import http.client
import json
import os
import random
import string
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from itertools import accumulate
from pathlib import Path

from servers import LEAT, ROOT, Leat, cpu_seconds, seconds_to_last_commit
from table import Table

sys.path.insert(0, ROOT)

from tests.support.postgres_test_server import Postgres, live_processes, programs

VOCABULARY = 50_000
TITLE_WORDS = 4
BODY_WORDS = (10, 30)
MATCHES = 50
PAGE_ROWS = 20
COPY_ROWS = 10_000
SEARCHED_WORDS = 1000

PAGE = f"from search('docs', :q) order by rank, id limit {PAGE_ROWS}"
JOB = f"""job "library" {{ edition = 4 }}
from "docs" :into(table "docs" [[ id integer primary key, title text, body text ]]
  {{ search = {{ "title", "body" }} }})
query "page" {{ params = {{ q = "text" }}, sql = "select id, title {PAGE}" }}
query "excerpts" {{ params = {{ q = "text" }}, sql = "select id, title, excerpt {PAGE}" }}
query "matches" {{ params = {{ q = "text" }},
  sql = "select id from search('docs', :q) order by id" }}
"""
# The configuration `simple` has no stemming and no stop words, like leat.
SCHEMA = """
drop table if exists docs;
create table docs (id bigint primary key, title text, body text,
  words tsvector generated always as (to_tsvector('simple', title || ' ' || body)) stored);
create index on docs using gin (words)"""
# The word is a prefix, as the last one is in leat.
MATCHING = "from docs, to_tsquery('simple', $1 || ':*') q where words @@ q"
RANKED = f"{MATCHING} order by ts_rank(words, q) desc, id limit {PAGE_ROWS}"
PREPARE = f"""
prepare page (text) as select id, title {RANKED};
prepare excerpts (text) as select id, title, ts_headline('simple', body, q) {RANKED};
prepare matches (text) as select id {MATCHING} order by id"""


def generate(n: int) -> tuple[list[tuple[int, str, str]], list[str]]:
    """Returns documents of words with Zipf's distribution, and the rare words, one in each."""
    rng = random.Random(1)
    common = [
        "".join(rng.choices(string.ascii_lowercase, k=rng.randint(3, 9))) for _ in range(VOCABULARY)
    ]
    weights = list(accumulate(1 / rank for rank in range(1, VOCABULARY + 1)))
    rare = [f"rare{i}x" for i in range(n // MATCHES)]
    documents = []
    for i in range(n):
        words = rng.choices(common, cum_weights=weights, k=TITLE_WORDS + rng.randint(*BODY_WORDS))
        words[rng.randrange(TITLE_WORDS, len(words))] = rng.choice(rare)
        documents.append((i, " ".join(words[:TITLE_WORDS]), " ".join(words[TITLE_WORDS:])))
    return documents, rng.sample(rare, min(len(rare), SEARCHED_WORDS))


class Bench:
    def __init__(self, args: argparse.Namespace, table: Table, pg: Postgres) -> None:
        self.args, self.table, self.pg = args, table, pg
        self.data, self.job = table.fresh("data"), Path(table.dir, "job.lua")
        self.script = Path(table.dir, "copy.sql")
        self.job.write_text(JOB)
        documents, self.words = generate(args.documents)
        with self.script.open("w") as f:
            for start in range(0, len(documents), COPY_ROWS):
                f.write("copy docs (id, title, body) from stdin;\n")
                for i, title, body in documents[start : start + COPY_ROWS]:
                    f.write(f"{i}\t{title}\t{body}\n")
                f.write("\\.\n")
        self.records = "".join(
            json.dumps({"id": i, "title": title, "body": body}) + "\n"
            for i, title, body in documents
        ).encode()

    def postgres_cpu(self) -> float:
        assert self.pg.process is not None
        root = self.pg.process.pid
        return sum(
            float(cpu_seconds(pid))
            for pid, parent in live_processes().items()
            if root in (pid, parent)
        )

    def pairs(self, *sides: Callable[[], float]) -> list[list[float]]:
        """Returns the runs of each side. The sides take turns to go first."""
        runs: list[list[float]] = [[], []]
        for i in range(self.args.pairs):
            for side in (i % 2, 1 - i % 2):
                runs[side].append(sides[side]())
        return runs

    def index_in_leat(self) -> float:
        with Leat(self.table, self.table.fresh("data"), "--topic", "docs=1") as leat:
            produce = [LEAT, "produce", "docs", "--brokers", leat.kafka]
            subprocess.run(produce, input=self.records, check=True, capture_output=True)
        os.sync()
        query = [LEAT, "query", "library", "select 1", "--data", self.data, "--wait", "3000000"]
        position = f"docs:0@{self.args.documents - 1}"
        began = time.time()
        with Leat(self.table, self.data, self.job):
            subprocess.run([*query, "--min-position", position], check=True, capture_output=True)
        return float(self.args.documents / seconds_to_last_commit(self.data, began))

    def index_in_postgres(self) -> float:
        self.pg.admin.sql(SCHEMA)
        self.pg.admin.sql("checkpoint")
        os.sync()
        command = [str(programs() / "psql"), "-Xq", "-v", "ON_ERROR_STOP=1", "-f", str(self.script)]
        self.table.saw(command)
        began = time.monotonic()
        subprocess.run([*command, self.pg.url()], check=True)
        return float(self.args.documents / (time.monotonic() - began))

    def search(self, ask: Callable[[str], list[int]], cpu: Callable[[], float]) -> float:
        before = cpu()
        for i in range(self.args.requests):
            ask(self.words[i % len(self.words)])
        return float((cpu() - before) * 1e6 / self.args.requests)

    def searches(self, leat: Leat, connection: http.client.HTTPConnection) -> None:
        def ask_leat(query: str, word: str) -> list[int]:
            connection.request("GET", f"/q/library/{query}?q={word}")
            response = connection.getresponse()
            if response.status != 200:
                raise SystemExit(f"bench: {query}: {response.read().decode()}")
            return [row["id"] for row in json.load(response)]

        def ask_postgres(query: str, word: str) -> list[int]:
            return [int(row[0] or 0) for row in self.pg.admin.sql(f"execute {query}('{word}')")]

        self.pg.admin.sql("vacuum (freeze, analyze) docs")  # also merges GIN's pending list
        self.pg.admin.sql("checkpoint")
        self.pg.admin.sql(PREPARE)
        for word in self.words:  # also warms the caches
            matches = ask_leat("matches", word)
            n_rows = min(len(matches), PAGE_ROWS)
            if matches != ask_postgres("matches", word) or len(ask_leat("page", word)) != n_rows:
                raise SystemExit(f"bench: leat and PostgreSQL differ in the matches of {word}")
        for query, name in ("page", "ranked page"), ("excerpts", "ranked page with excerpts"):
            runs = self.pairs(
                partial(self.search, partial(ask_leat, query), partial(cpu_seconds, leat.pid)),
                partial(self.search, partial(ask_postgres, query), self.postgres_cpu),
            )
            self.table.row(f"{name}, rare word, CPU / GIN", "us", *runs, less=True, gate=1)


def main() -> int:
    p = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    p.add_argument("--documents", type=int, default=1_000_000, help="documents (1000000)")
    p.add_argument("--pairs", type=int, default=3, help="rounds (3)")
    p.add_argument("--requests", type=int, default=3000, help="searches in a round (3000)")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"), help="where the data goes")
    args = p.parse_args()
    if args.documents < MATCHES:
        p.error(f"--documents must be at least {MATCHES}")
    table = Table(args.dir, f"Search in {args.documents:,} documents, {args.pairs} rounds")
    with Postgres(
        shared_buffers="512MB",
        wal_level="replica",
        max_wal_size="2GB",
        autovacuum="off",
        fsync="on",
    ) as pg:
        bench = Bench(args, table, pg)
        runs = bench.pairs(bench.index_in_leat, bench.index_in_postgres)
        table.row("indexing / COPY with a GIN index", "docs/s", *runs, gate=1)
        with (
            Leat(table, bench.data, bench.job) as leat,
            closing(http.client.HTTPConnection(leat.http)) as connection,
        ):
            bench.searches(leat, connection)
    table.fresh("data")
    bench.script.unlink()
    return int(table.finish("bench-search.json"))


if __name__ == "__main__":
    sys.exit(main())
