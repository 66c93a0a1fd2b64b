#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests which jobs `leat check --shards` accepts, and that `leat test --shards` runs them."""
import json
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, Server, leat, main, until

PLAIN, PROMISE = 'job "j" {}\n', 'job "j" { shards = "by key" }\n'
KEYED = 'from "t" { key = "k" }'
COUNT = ' :aggregate({ n = count() }, { ttl = "1d" }) :into "counts"'
ROWS = 'local rows = table "rows" [[ k text primary key, n integer ]]\n'
PROCESS = ' :process { on = function(v, ctx) return v end } :to "out"'
WITHIN = '{ as = "other", within = { "0s", "1m" } }'
FINAL = ' :window { size = "1m" } :aggregate { n = count() } :final()'
BY_PART = ' :by("city", "$partition")'
VIEW = 'local v = view "v" [[ select k, n from rows ]] { materialized = true, key = "k" } '

ACCEPTED = [
    'from "t" :where "a > 1" :explode "l" :map(function(v) return v end) :to("out", { key = "x" })',
    'from "t"' + COUNT,
    'from "t" :map(function(v, ctx) ctx:emit { word = v.keyword } end)' + COUNT,
    'from "t" :by("other", "$key")' + COUNT,
    'from "t" :by "other" :to "out"',
    'from "t" :by "other" :sort() :to "out"',
    'from "t" :dedupe { within = "1h" } :to "out"',
    'from "t" :map(function(v, ctx) return { k = ctx.key } end) :by "$key"' + COUNT,
    KEYED + ' :by("sensor", "k")' + COUNT,
    KEYED + ' :by "text(k)"' + COUNT,
    KEYED + ' :select { renamed = "k" } :set { x = "1" } :by "renamed"' + PROCESS,
    KEYED + ' :explode("l", "item") :lag { before = "n" } :by("k", "item")' + COUNT,
    KEYED + ' :by("k", "sensor")' + FINAL + ' :by "k"' + COUNT,
    KEYED + ' :by("sensor", "k") :by "$key[2]"' + COUNT,
    KEYED + ' :by "k" :join(from "u" { key = "id" } :by "id", ' + WITHIN + ') :to "out"',
    'from "t" { key = "order.id" } :select { o = "order" } :by "o.id"' + COUNT,
    'from "t" { changelog = true } :where "n > 1" :to "out"',
    'from "t"' + BY_PART + COUNT,
    'from "t" :merge(from "u") :map(function(v) return v end) :sort()' + BY_PART + PROCESS,
    'from "t"' + BY_PART + FINAL + ' :select { p = "key" } :by "p"' + COUNT,
    KEYED + ' :set { p = "$partition" } :by "k" :join(from "u" :by "$key", ' + WITHIN + ')'
    ' :by("city", "p")' + COUNT,
    KEYED + COUNT + ' view "v" [[ select sum(n) as n from counts ]] { materialized = true }',
]

# Each job with a part of the message that refuses it.
REFUSED = [
    ('from "t" :by "station"' + COUNT, 'declare it, as in from "t" { key = "station" }'),
    (KEYED + ' :by "city"' + COUNT, 'Add "k" to the key; to group by another key, republish'),
    (KEYED + ' :by "city"' + PROCESS, "process on line 2 needs the key of topic t"),
    (KEYED + ' :by "city" :lag { before = "n" } :to "out"', "lag on line 2 needs the key"),
    (KEYED + ' :by "lower(k)"' + COUNT, "needs the key of topic t"),
    (KEYED + ' :set { k = "city" } :by "k"' + COUNT, '"k" is not known to be unchanged'),
    (KEYED + ' :explode("l", "k") :by "k"' + COUNT, '"k" is not known to be unchanged'),
    (KEYED + ' :lag { k = "city" } :by "k"' + COUNT, '"k" is not known to be unchanged'),
    (KEYED + ' :map(function(v) return v end) :by "k"' + COUNT, 'write "$key" instead'),
    (KEYED + ' :merge(from "u") :by "k"' + COUNT, "needs the key of topic"),
    (KEYED + ' :by("k", "sensor")' + FINAL + ' :by "sensor"' + COUNT, "needs the key of topic t"),
    (KEYED + ' :by "city" :by "$key"' + COUNT, "needs the key of topic t"),
    (KEYED + ' :by("k", "x") :join(from "u" :by("x", "$key"), ' + WITHIN + ') :to "out"',
     "in different parts of their keys"),
    ('from "t" :map(function(v, ctx) ctx:emit(v, { key = v.city }) end)' + COUNT,
     "its function may set another key"),
    ('from "t" { changelog = true } :to("out", { key = "city" })', "a changelog must keep its key"),
    ('every "1m" :to "out"', "each shard would emit every tick"),
    ('from.outbox { name = "o", sqlite = "a.db", table = "o" } :to "out"', "reads only topics"),
    ('from.table { postgres = "env:DB", table = "o" } :to "out"', "in from.table: a job with"),
    (ROWS + 'from "t" :into(rows)', 'declare that: job "j" { shards = "by key" }'),
    (ROWS + 'from "t" :map(function(v, ctx) return ctx.db.rows:get(v.k) end) :to "out"',
     "only the rows of table rows"),
    (ROWS + 'from "r" :into(rows) from "t" :join(rows, { on = "other", as = "row" }) :to "out"',
     'write from "r" { changelog = true }'),
    (ROWS + 'from "t" :map(function(v, ctx) return ctx.db.rows:get(v.k) end) :to "out" '
     'from "r" :where "n > 0" :into(rows)', 'write from "r" { changelog = true }'),
    (ROWS + 'local t = from "t" t:into(rows) t:join(rows, { on = "k", as = "row" }) :to "out"',
     'shards = "by key"'),
    (ROWS + 'from "t" { changelog = true } :into(rows) rows:changes() :to "out"',
     "changelog t is split too"),
    ('from "t" { key = "lower(k)" } :to "out"', "key must name the field"),
    (KEYED + ' :by "city"' + COUNT, 'Or add "$partition" to the key, and add up the parts'),
    ('from "t"' + FINAL + ' :by("n", "$partition")' + COUNT, 'Or carry "$partition" here'),
    ('from "t" :process { on = function(v) return v end, timer = function() return {} end }'
     + BY_PART + COUNT, "needs the key of topic t"),
    ('from "t" :by("city", "$partition % 2")' + COUNT, "needs the key of topic t"),
    ('from "t" :set { p = "$partition" } :set { p = "1" } :by "p"' + COUNT, "needs the key"),
    ('from "t" :set { p = "$partition" } :merge(from "u") :by "p"' + COUNT, "needs the key"),
    ('from "t"' + BY_PART + ' :join(from "u"' + BY_PART + ', ' + WITHIN + ') :to "out"',
     "join on line 2 needs the key"),
    (ROWS + VIEW + 'from "t" :into(rows) v:changes() :to "out"', "only queries can read"),
    (ROWS + VIEW + 'from "t" { changelog = true } :into(rows) '
     'from "u" :join(v, { on = "k", as = "row" }) :to "out"', "only queries can read"),
    (ROWS + VIEW + 'from "t" :map(function(x, ctx) return ctx.db.v:get(x.k) end) :into(rows)',
     "only queries can read"),
    (ROWS + VIEW + 'from "t" :into(rows) v:postgres("pg", { table = "v" })', "cannot mirror v"),
]

# What each example needs to be split: None if it cannot be, or else replacements in its source.
EXAMPLES = {
    "alerts": {}, "ferries": {}, "weather": {},
    "tariffs": {'time = "counted",': 'time = "counted", key = "zone",'},
    "intersections": {'{ time = "at" }': '{ time = "at", key = "crossing" }'},
    "rides": {'{ time = "at",': '{ key = "bike", time = "at",'},
    "shop": {'time = "at" }': 'time = "at", key = "customer" }'},
    "menus": {"edition = 5": 'edition = 5, shards = "by key"'},
    "freight": {"edition = 5": 'edition = 5, shards = "by key"'},
    "repairs": {"edition = 5,": 'edition = 5, shards = "by key",'},
    **dict.fromkeys(["bakery", "charts", "greenhouse", "invoices", "library", "logs",
                     "lostproperty", "parcels", "tickets"]),
}

# The keys "a" and "d" are in different shards of two.
SEND = """local function send(t, k, n) t:send("t", { k = k, n = n }) end
"""


class Files(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))

    def write(self, *sources):
        for i, source in enumerate(sources):
            (self.dir / f"{i}.lua").write_text(source)
        return [f"{i}.lua" for i in range(len(sources))]

    def leat(self, command, *sources, shards=2, flags=(), **more):
        return leat(command, *self.write(*sources), "--shards", shards, *flags, cwd=self.dir,
                    **more)


class Check(Files):
    def test_jobs_that_group_by_the_partition_key_are_accepted(self):
        # The declared field is followed through select, set, joins and the results of aggregates,
        # and text() of it or of $key counts as the key too.
        done = self.leat("check", *(PLAIN + job for job in ACCEPTED))
        self.assertEqual(done.out.count("2 shards, keys hashed with murmur2"), len(ACCEPTED))
        self.assertNotIn("with shards,", done.out.replace("only with shards,", ""))

    def test_other_jobs_are_refused_with_what_to_do(self):
        done = self.leat("check", *(PLAIN + job for job, _ in REFUSED), code=1)
        said = " ".join(done.err.split())
        messages = dict(re.findall(r"(\d+)\.lua:(.*?)(?=leat check:|$)", said))
        for i, (job, expected) in enumerate(REFUSED):
            with self.subTest(job):
                self.assertIn(expected, messages.get(str(i), "accepted"))

    def test_options_that_may_set_a_key_get_a_warning(self):
        job = PLAIN + 'from "t" :map(function(v, ctx) ctx:emit(v, copy(v.options)) end)'
        for rest, is_warned in (COUNT, True), (' :to "out"', False):
            done = self.leat("check", job + rest)
            self.assertEqual("options of ctx:emit" in " ".join(done.out.split()), is_warned)

    def test_so_do_rows_that_get_another_key_for_a_sink(self):
        job = """job "j" { edition = %d } local s = from "t" { changelog = true, key = "k" }
                 s:to "copy" s%s"""
        for edition, rest, is_warned in ((4, ':http("h", { key = "city" })', True),
                                         (3, ':http("h", { key = "city" })', False),
                                         (4, ':http("h", { key = "city", path = "/:city" })', True),
                                         (4, ':http("h", { key = "k" })', False),
                                         (3, ':by "city" :http("h", { deletions = "DELETE" })',
                                          True),
                                         (3, ':by "city" :http "h"', False)):
            out = " ".join(self.leat("check", job % (edition, rest)).out.split())
            self.assertEqual("one shard may delete" in out, is_warned, rest)

    def test_a_changelog_that_only_fills_a_table_is_read_whole(self):
        # A changelog is split instead if something from it is published to a topic, if it meets a
        # stream that is split, or if it reaches a function that uses ctx.db.
        job = PROMISE + ROWS + """local own = table "own" [[ k text primary key, n integer ]]
            from "rows" { changelog = true } :into(rows)
            from "t" :join(rows, { on = "other", as = "row" }) :into(own)
            from "u" :window { size = "1m" } :aggregate { n = count() } :into "counts" """
        sharding = json.loads(self.leat("check", job, flags=["--json"]).out)["sharding"]
        self.assertEqual(sharding["topics"], {"rows": "whole", "t": "by key", "u": "by key"})
        self.assertEqual(sharding["tables"],
                         {"rows": "whole", "own": "promised", "counts": "by key"})
        self.assertIn("its own watermark, for aggregate (line 6)", sharding["note"])
        self.assertIn("table own: split by key, as promised", self.leat("explain", job).out)

    def test_a_lookup_by_something_else_than_the_key_gets_a_warning(self):
        out = self.leat(
            "check", PLAIN + 'from "t" :dedupe { by = "id", within = "1h" } :to "out"',
            PROMISE + ROWS + 'from "u" :into(rows) from "t" :join(rows, { on = "x", as = "r" })'
                             ' :to "out"',
            PLAIN + ROWS + 'from "t" { changelog = true } :into(rows)').out
        self.assertIn("0.lua:2: in dedupe: with shards, `by` is not known", out)
        self.assertIn("1.lua:3: in join: with shards, `on` is not known", out)
        self.assertIn("2.lua:3: in from: every shard reads all inputs", out)

    def test_a_function_that_writes_a_table_of_every_shard_gets_a_warning(self):
        job = (PROMISE + ROWS + 'from "t" { changelog = true } :into(rows) '
               'from "u" :map(function(v, ctx) ctx.db.rows:%s end)')
        warning = "a record is parked if its function writes table rows"
        self.assertIn(warning, self.leat("check", job % "put(v)").out)
        self.assertNotIn(warning, self.leat("check", job % "get(v.id)").out)

    def test_a_row_that_several_keys_share_gets_a_warning(self):
        # The check cannot follow computed values or ctx.db:sql, and does not report a row that is
        # only replaced.
        job = PROMISE + """local t = table "t" "id text primary key, who text, n integer"
            local pair = table "pair" "k text, city text, n integer, primary key (k, city)"
            local function post(ctx, id) ctx.db.t:add(id, { n = 1 }) end """ + KEYED
        lua = " :map(function(v, ctx) %s end)"
        count = "local r = ctx.db.t:get(v.x) or { id = v.x, n = 0 } %s ctx.db.t:put(r)"
        cases = [
            (lua % "post(ctx, v.k) post(ctx, v.payee)", "the field payee"),
            (lua % "post(ctx, v.city)", "the field city"),
            (lua % "ctx.db.t:put { id = 'all', n = v.n }", "a constant"),
            (lua % (count % "r.n = r.n + 1"), "the field x"),
            (' :by "city"' + lua % "post(ctx, ctx.key)", "the key of a :by"),
            (' :match "type" { Paid = t:add("city", { n = 1 }) }', "the field city"),
            (lua % "post(ctx, v.k) post(ctx, ctx.key)", None),
            (lua % "post(ctx, v.k .. v.city)", None),
            (lua % (count % "r.who = v.k"), None),
            (lua % "ctx.db.t:put(v)", None),
            (lua % "ctx.db.t:put { id = v.x, who = v.k, n = 0 } post(ctx, v.x)", None),
            (lua % "ctx.db.pair:add({ k = v.k, city = v.city }, { n = 1 })", None),
            (" :into(t)", None),
        ]
        out = self.leat("check", *(job + rest for rest, _ in cases)).out
        found = dict(re.findall(r"(\d+)\.lua:\d+: in \w+: with shards, a row of table \w+ is "
                                "chosen by (.*?) instead", " ".join(out.split())))
        self.assertEqual(found, {str(i): by for i, (_, by) in enumerate(cases) if by})

    def test_keys_with_a_schema_are_refused_only_where_they_are_compared(self):
        (self.dir / "schemas").mkdir()
        (self.dir / "schemas/t-key.avsc").write_text('"string"')
        source = PLAIN + 'from "t" { key_schema = "t-key" }'
        self.leat("check", source + ' :to "out"')
        self.assertIn("needs plain keys", self.leat("check", source + COUNT, code=1).err)

    def test_the_partition_is_no_key_for_dedupe_or_for_routing(self):
        # A record loses its $partition in an aggregate, in process, in a join of two streams and in
        # a table's changes. :by("region", "$partition") names the column `key`. A job that groups
        # by $partition stores the same rows with and without shards.
        routed = """ query "q" { shard = "x", params = { x = "text" },
                                 sql = "select * from %s = :x" }"""
        stored = ' view "v" [[ select k, city, n from counts ]] { materialized = true }'
        by_key = KEYED + ' :by("k", "city")' + COUNT + stored
        for job, warning in (
                ('from "t" :dedupe { by = "$partition", within = "1h" } :to "out"',
                 "shard-key-differs"),
                ('from "t"' + BY_PART + COUNT + routed % "counts where city", "query-wrong-shard"),
                (by_key + routed % "v where city", "query-wrong-shard"),
                (by_key + routed % "v where k", None)):
            out = self.leat("check", PLAIN + job).out
            self.assertEqual(re.findall(r"\[([\w-]*shard[\w-]*)\]", out), [warning] * bool(warning))

    def test_a_query_that_is_routed_by_a_result_of_another_field_gets_a_warning(self):
        job = """job "j" { edition = %d }
            from "t" { key = "k" } :by "k"
              :aggregate({ city = last "city", same = last "k" }, { ttl = "1d" }) :into "seen"
            query "q" { shard = "x", params = { x = "text" },
                        sql = "select k from seen where %s = :x limit 1" }"""
        for edition, column, warns in (4, "city", True), (5, "city", True), (5, "same", False):
            with self.subTest(edition=edition, column=column):
                found = self.leat("check", job % (edition, column), flags=["--strict"],
                                  code=int(warns and edition == 5))
                self.assertEqual("[query-wrong-shard]" in found.out + found.err, warns)

    def test_the_summary_names_partial_tables_and_views(self):
        job = (PLAIN + ROWS + VIEW + 'from "r" { changelog = true } :into(rows) from "t"' + BY_PART
               + COUNT + """ view "w" [[ select v.k, c.n from v left join counts c on c.city = v.k
                             ]] { materialized = true, full_scan = true }
               query "q" { sql = "select * from w", merge = "select * from rows" }""")
        sharding = json.loads(self.leat("check", job, flags=["--json"]).out)["sharding"]
        self.assertEqual(sharding["tables"], {"rows": "whole", "v": "whole",
                                              "counts": "by partition", "w": "per shard"})
        out = " ".join(self.leat("check", job).out.split())
        for text in ("counts: split by partition", "view w: each shard computes it",
                     "comes from each shard"):
            self.assertIn(text, out)

    def test_a_join_that_needs_rows_of_other_shards_gets_a_warning(self):
        job = """job "j" { edition = %d, shards = "by key" }
            local people = table "people" "id text primary key, boss text"
            from "people" { key = "id" } :into(people)
            local events = from "orders" { key = "who" }
            events:into(table "orders" "id text primary key, who text, seller text")
            events:by("who", "seller") :aggregate({ n = count() }, { ttl = "1d" }) :into "pairs"
            from "lines" { key = "who" } :into(table "lines" "id text primary key, parent text")
            from "shops" { changelog = true } :into(table "shops" "id text primary key")
            view "stored" [[ select id, who, seller from orders ]] { materialized = true }
            view "plain" [[ select id, who, seller from orders ]]
            """
        both = "select o.seller from %s o join people p on "
        sellers = both % "orders" + "p.id = o.seller"
        cases = {
            sellers: True,
            both % "stored" + "o.seller = p.id": True,
            both % "plain" + "o.seller = p.id": True,
            both % "pairs" + "o.seller = p.id": True,
            "select a.id from people a, people b where a.boss = b.id": True,
            "select id from people where id in (select seller from orders)": True,
            "select id from people p where not exists (select 1 from orders where seller = p.id)":
                True,
            both % "orders" + "p.id = o.who": False,
            both % "stored" + "p.id = o.who": False,
            both % "pairs" + "p.id = o.who": False,
            sellers + " where o.who = p.id": False,
            "select l.id from orders o join lines l on l.parent = o.id": False,
            "select o.id from orders o join shops s on s.id = o.seller": False,
            "select id from people where boss = id": False,
        }
        query = 'query "q" { sql = "%s", merge = "select * from rows" }'
        out = self.leat("check", *(job % 4 + query % sql for sql in cases)).out
        self.assertEqual(re.findall(r"(\d+)\.lua:11: query q may miss rows: a shard finds", out),
                         [str(i) for i, is_wrong in enumerate(cases.values()) if is_wrong])
        view = f'view "v" [[ {sellers} ]] %s\n' + query % "select * from v"
        for edition, options, n, code in ((4, "", 1, 0), (5, "", 1, 1),
                                          (5, "-- leat: allow join-across-shards", 0, 0)):
            done = self.leat("check", job % edition + view % options, flags=["--strict"], code=code)
            self.assertEqual(done.out.count("[join-across-shards]"), n)
        out = " ".join(self.leat("check", job % 5 + view % "{ materialized = true }").out.split())
        self.assertIn("0.lua:11: view v may miss rows: a shard finds only its own rows of people "
                      "by id, but line 5 fills orders.seller from the field seller", out)
        self.assertNotIn("may miss rows", self.leat("check", job % 5 + view % "", shards=1).out)

    def test_a_new_key_gets_a_warning_if_another_job_uses_event_time(self):
        rekeyed, windows = KEYED + ' :to("u", { key = "city" })', 'from "u"' + FINAL + ' :to "w"'
        changes = ROWS + KEYED + " :into(rows) rows:changes()"
        mapped = KEYED + " :map(function(v) return { k = v.k, city = v.city } end)"

        def check(writer, reader=windows, shards=2, edition=5, code=0):
            self.write(f'job "j" {{ edition = {edition}, shards = "by key" }}\n{writer}',
                       'job "r" { edition = 5 }\n' + reader)
            (self.dir / "leat.lua").write_text(
                f'return {{ jobs = {{ "0.lua", "1.lua" }}, shards = {{ j = {shards} }} }}')
            return " ".join(leat("check", "leat.lua", "--strict", cwd=self.dir, code=code)
                            .out.split())

        for writer in (rekeyed, KEYED + ' :by "city" :to "u"', KEYED + ' :by("k", "city") :to "u"',
                       KEYED + ' :map(function(v, ctx) ctx:emit(v, { key = v.x }) end) :to "u"',
                       mapped + ' :to("u", { key = "city" })',
                       KEYED + ' :set { k = "city" } :to("u", { key = "k" })',
                       changes + ' :where "n > 0" :to("u", { key = "n" })'):
            self.assertIn("[shard-outputs-late]", check(writer, code=1), writer)
        self.assertIn("0.lua:2: in to: all shards write each partition of topic u, because it gets "
                      "another key, so aggregate on line 2 of job r", check(rekeyed, edition=4))
        for writer in (KEYED + ' :to "u"', KEYED + ' :by "city" :to("u", { key = "k" })',
                       KEYED + ' :by "k" :to "u"', changes + ' :to "u"',
                       mapped + ' :to("u", { key = "k" })',
                       rekeyed + " -- leat: allow shard-outputs-late"):
            self.assertNotIn("warning", check(writer))
        self.assertNotIn("warning", check(rekeyed, 'from "u" :to "w"'))
        self.assertNotIn("warning", check(rekeyed, shards=1))
        server = Server("--shards", "j=2", command="run")
        server.args += [server.file("0.lua", PLAIN + rekeyed),
                        server.file("1.lua", 'job "r" {}\n' + windows)]
        with server:
            until(server.trace, lambda: "shard-outputs-late" in server.get("/v1/status").body)
            leat("retire", "r", "--data", server.data)
            until(server.trace, lambda: "shard-outputs-late" not in server.get("/v1/status").body)

    def test_the_settings_file_gives_the_number(self):
        self.write(PLAIN + KEYED + COUNT)
        (self.dir / "leat.lua").write_text('return { jobs = { "0.lua" }, shards = { j = 5 } }')
        self.assertIn("5 shards", leat("check", "leat.lua", cwd=self.dir).out)
        self.assertIn("from 1 to 256", self.leat("check", PLAIN, shards="j=2", code=2).err)


class Tests(Files):
    def test_examples_pass_their_own_assertions(self):
        names = sorted(path.parent.name for path in ROOT.glob("examples/*/job.lua"))
        self.assertEqual(names, sorted(EXAMPLES))
        for name, changes in EXAMPLES.items():
            shutil.copytree(ROOT / "examples" / name, self.dir / name,
                            ignore=shutil.ignore_patterns("*.csv", "*.jsonl"))
            job = self.dir / name / "job.lua"
            for old, new in (changes or {}).items():
                self.assertIn(old, job.read_text())
                job.write_text(job.read_text().replace(old, new))
        split = [f"{name}/job.lua" for name in names if EXAMPLES[name] is not None]
        others = [f"{name}/job.lua" for name in names if EXAMPLES[name] is None]
        self.assertIn(" passed, 0 failed", leat("test", *split, "--shards", 3, cwd=self.dir).out)
        self.assertEqual(leat("check", *others, "--shards", 3, cwd=self.dir, code=1).out, "")

    def test_assertions_see_all_shards(self):
        # t:rows and a plain t:query see one database, whose views are computed from all rows.
        # t:parked, t:late and t:skipped accept any order. t:retry and t:skip cannot select by id.
        # $partition has other values than without shards, and --chaos runs without shards.
        self.leat("test", PLAIN + KEYED + """ :where "n + 1 > 0" :by "k" :window { size = "1m" }
            :aggregate { n = sum "n" } :into "sums"
            from "u" :select { "n", at = "$offset" } :to "out"
            """ + SEND + """
            test("tables, parked records and restarts", function(t)
              send(t, "a", 1) send(t, "d", 2) t:restart() send(t, "a", 3) send(t, "d", "x")
              t:rows("select sum(n) as n, count(*) as keys from sums", { { n = 6, keys = 2 } })
              t:parked { { key = "d", partition = 0, offset = 3 } }
              t:retry { key = "d", value = { k = "d", n = 5 } }
              t:rows("select k, n from sums order by k", { { k = "a", n = 4 }, { k = "d", n = 7 } })
            end)
            test("outputs in any interleaving, with their offsets", function(t)
              t:batch(function()
                for n, key in ipairs { "a", "d", "a", "d" } do
                  t:send("u", { n = n }, { key = key })
                end
              end)
              t:expect("out", { { n = 1, at = 0 }, { n = 2, at = 1 }, { n = 3 }, { at = 3 } })
            end)""")

    def test_a_changelog_that_is_read_whole_reaches_each_sink_once(self):
        self.leat("test", PLAIN + ROWS + """local t = from "t" { changelog = true }
            t:into(rows) t:http "direct" rows:changes():http "changed"
            t:postgres("pg", { table = "log", columns = "n integer" })
            from "u" :join(rows, { on = "k", as = "row" }) :http "joined"
            test("x", function(t)
              for n, k in ipairs { "a", "d" } do t:send("t", { k = k, n = n }, { key = k }) end
              for n, k in ipairs { "a", "d" } do t:send("u", { k = "a", n = n }, { key = k }) end
              t:written("pg", "log", { { n = 1 }, { n = 2 } })
              for _, sink in ipairs { "direct", "changed", "joined" } do
                t:requests(sink, { { body = { n = 1 } }, { body = { n = 2 } } })
              end
            end)""")

    def test_equal_outputs_of_two_shards_match_in_every_interleaving(self):
        job = PLAIN + KEYED + ' :select { "n" } :to "out"\n' + SEND + """test("x", function(t)
              send(t, "a", 0) send(t, "a", 1) send(t, "d", 0) send(t, "d", 2)
              t:expect("out", { { n = %d }, { n = %d }, { n = %d }, { n = %d } })
            end)"""
        self.leat("test", job % (0, 1, 0, 2), job % (0, 2, 0, 1), job % (0, 0, 2, 1))
        self.leat("test", job % (0, 1, 2, 0), code=1)

    def test_queries_are_routed_and_merged_as_by_a_server(self):
        job = PLAIN + KEYED + """ :by "k" :aggregate({ n = sum "n" }, { ttl = "1d" }) :into "sums"
            query "of" { params = { k = "text" }, shard = "k",
                         sql = "select n from sums where k = :k" }
            query "total" { params = { least = "integer = 0" }, merge = "select %s as n from rows",
                            sql = "select sum(n) as n from sums where n >= :least" }
            """ + SEND + """test("x", function(t)
              send(t, "a", 1) send(t, "d", 2)
              t:query("of", { k = "a" }, { { n = 1 } }) t:query("of", { k = "d" }, { { n = 2 } })
              t:query("total", { least = 2 }, { { n = 2 } }) t:query("total", {}, { { n = 3 } })
            end)"""
        self.leat("test", job % "sum(n)")
        self.leat("test", job % "max(n)", shards=1)
        self.assertIn('query "total"', self.leat("test", job % "max(n)", code=1).out)

    def test_a_materialized_view_is_merged_once_if_every_shard_has_it_whole(self):
        self.leat("test", PLAIN + ROWS + VIEW + 'from "r" { changelog = true } :into(rows) '
                  + KEYED + COUNT + """
            view "total" [[ select sum(n) as n from counts ]] { materialized = true }
            query "whole" { sql = "select count(*) n from v", merge = "select sum(n) n from rows" }
            query "any" { sql = "select k from v order by k", shard = "k", params = { k = "text?" },
                          merge = "select * from rows where :k is null order by k" }
            query "parts" { sql = "select n from total", merge = "select * from rows order by n" }
            """ + SEND + """test("x", function(t)
              for n, k in ipairs { "a", "d" } do t:send("r", { k = k, n = n }, { key = k }) end
              send(t, "a", 1) send(t, "d", 1) send(t, "d", 1)
              t:query("whole", {}, { { n = 2 } })
              t:query("any", {}, { { k = "a" }, { k = "d" } })
              t:query("parts", {}, { { n = 1 }, { n = 2 } })
              t:rows("select n from total", { { n = 3 } })
            end)""")

    def test_a_job_with_a_materialized_view_may_use_sql(self):
        job = ROWS + VIEW + KEYED + """ :map(function(x, ctx)
              ctx.db.rows:put { k = x.k, n = x.n }
              return ctx.db:sql("select n from rows where k = ?", x.k)[1]
            end) :to "out"
            """
        self.leat("test", PROMISE + job + SEND + """test("x", function(t)
            send(t, "a", 1) send(t, "d", 2) t:expect("out", { { n = 1 }, { n = 2 } })
            t:rows("select sum(n) as n from v", { { n = 3 } }) end)""")
        self.assertIn('shards = "by key"', self.leat("check", PLAIN + job, code=1).err)

    def test_the_order_within_a_shard_is_still_checked(self):
        done = self.leat("test", PLAIN + KEYED + ' :to "out"\n' + SEND + """test("x", function(t)
            send(t, "a", 1) send(t, "a", 2) t:expect("out", { { n = 2 }, { n = 1 } }) end)""",
                         code=1)
        self.assertIn('records of "out"', done.out)

    def test_a_false_promise_is_found(self):
        done = self.leat("test", PROMISE + ROWS + KEYED + """ :into(rows, { k = "'all'", n = "n" })
            """ + SEND + """test("x", function(t)
              send(t, "a", 1) send(t, "d", 2) t:rows("select n from rows", { { n = 2 } }) end)""",
                         code=1)
        self.assertIn("two shards have the same row of table rows", done.out)

    def test_a_function_cannot_write_a_table_that_every_shard_has_whole(self):
        for write in ('ctx.db.rows:put { k = v.k, n = 1 }',
                      'ctx.db:sql "insert into rows (k, n) values (1, 1)"'):
            job = PROMISE + ROWS + 'from "rows" { changelog = true } :into(rows)\n' + KEYED + f"""
                :map(function(v, ctx) {write} end) test("x", function(t)
                  t:send("t", {{ k = "a" }}) t:rows("select n from rows", {{ {{ n = 1 }} }}) end)"""
            self.leat("test", job, shards=1)
            self.assertIn("every shard has", " ".join(self.leat("test", job, code=1).out.split()))

    def test_the_declared_key_is_checked_in_each_record(self):
        job = PLAIN + KEYED + ' :by "k"' + COUNT + """
            test("another key", function(t)
              t:send("t", { k = 7 }) t:send("t", { k = "a" }, { key = "d" })
              t:stopped 'that field is "a" and the record.s key is "d"' end)
            test("no integer", function(t)
              t:send("t", { k = 1.5 }) t:stopped "not a string or an integer" end)"""
        self.leat("test", job)
        self.assertIn("0 passed", self.leat("test", job, code=1,
                                            env={"LEAT_FAIL": "no_key_field_check"}).out)

    def test_a_record_without_a_key_cannot_write_a_promised_table(self):
        # Nor can it reach a dedupe by another id. With partitioner = "crc32", an empty key stops
        # the shard too. Other records without a key are processed.
        self.leat("test", PROMISE + ROWS + """from "t" :into(rows) test("x", function(t)
            t:send("t", { k = "a" }) t:stopped "the record has no key" end)""")

    def test_a_refused_upgrade_changes_no_shard(self):
        job = PLAIN + KEYED + ' :by "k" :aggregate({ n = sum "%s" }, { ttl = "1d" }) :into "sums"\n'
        (self.dir / "twice.lua").write_text(job % "2 * n")
        tests = "".join(f"""test("{used}", function(t)
            send(t, "{used}", 1) t:upgrade("twice.lua", {{ refused = "." }}) send(t, "{other}", 1)
            t:rows("select sum(n) as n from sums", {{ {{ n = 2 }} }}) end)
            """ for used, other in ("ad", "da"))
        self.leat("test", job % "n" + SEND + tests)

    def test_grouping_by_another_key_would_be_wrong(self):
        job = PLAIN + KEYED + """ :by "'all'" :lag { before = "n" } :to "out"
            """ + SEND + """test("x", function(t)
              send(t, "a", 1) send(t, "d", 2) t:expect("out", { { n = 1 }, { before = 1 } }) end)"""
        self.leat("test", job, shards=1)
        done = self.leat("test", job, code=1, env={"LEAT_FAIL": "shard_any_key"})
        self.assertIn('records of "out"', done.out)


if __name__ == "__main__":
    main()
