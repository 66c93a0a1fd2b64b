#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""search() finds the rows that have all typed words, in every kind of query."""

import html
import json
import os
import random
import re
import sys
import unicodedata
import unittest
from contextlib import closing
from pathlib import Path
from urllib.parse import urlencode

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.job_files import run
from tests.support.ledger import paged_rows
from tests.support.live_query_client import Subscriber
from tests.support.runner import size
from tests.support.server import Server, leat, main

TABLES = """
job "j" { edition = 4, shards = "by key" }
local input = from "in" { key = "slug" }
input:into(table "articles" [[ slug text primary key, title text, body text, author text,
  price decimal(9,2), at time ]] { search = { "title", "body" } })
"""
FIND = """
query "find" { params = { q = "text" }, page = "rank, slug",
  sql = "select slug, rank, excerpt from search('articles', :q)" }
"""
VIEWS = """
view "keyed" [[ select slug, author, title || ' by ' || author as line, price * 2 as twice
                from articles ]] { materialized = true, key = "slug", search = { "line" } }
view "keyless" [[ select upper(title) as title from articles ]]
  { materialized = true, search = { "title" } }
view "authors" [[ select author, max(title) as title, count(*) as n from articles group by author ]]
  { materialized = true, key = "author", search = { "title" } }
view "cheap" [[ select slug, date(at) as day from articles where price < 10 ]]
"""
AT = "2026-01-02T12:00:00.000Z"
ROWS = [
    {"slug": "a", "title": "Green tea", "body": "Tea, tea and more tea.", "author": "ann"},
    {"slug": "b", "title": "Coffee", "body": "A Café serves it, and green tea.", "author": "bob"},
    {"slug": "c", "title": "Teams", "body": "Don't write C++ AND Lua.", "author": "ann"},
    *({"slug": f"w{i}", "title": "Water", "body": None, "author": None} for i in range(5)),
]
ROWS = [row | {"price": f"{5 + 4 * i}.50", "at": AT} for i, row in enumerate(ROWS)]


class Case(unittest.TestCase):
    def serve(self, more, rows, *args, fail=""):
        self.server = s = Server("--topic", "in=2", *args, command="run", env={"LEAT_FAIL": fail})
        s.args.append(s.file("j.lua", TABLES + more))
        self.enterContext(s)
        self.write(*rows)
        return s

    def write(self, *rows):
        self.position = self.server.produce("in", *rows, key="slug")

    def request(self, verb, path, body=None):
        while True:
            response = self.server.request(verb, path, body, {"Leat-Min-Position": self.position})
            if response.status != 504:
                return response

    def get(self, path):
        return self.request("GET", path)

    def find(self, text):
        return paged_rows(self.get, "/q/j/find?" + urlencode({"q": text}))

    def sql(self, sql, **more):
        return self.request("POST", "/v1/jobs/j/sql", {"sql": sql, **more})

    def values(self, sql, **more):
        response = self.sql(sql, **more)
        self.assertEqual(response.status, 200, response.body)
        self.assertNotIn("Leat-Warning", response.headers)
        self.assertNotIn("Leat-System-Columns", response.headers)
        return [tuple(row.values()) for row in response.json]


def words_of(text):
    """The model of the tokenizer, for the characters that these tests use."""
    letters = "".join(c for c in unicodedata.normalize("NFD", text) if not unicodedata.combining(c))
    return re.findall(r"[^\W_]+", letters.lower())


def typed_words(text):
    """Returns a test of a document's word for each typed word that counts."""
    words = words_of(text)
    tests = [word.__eq__ for word in words[:32]]
    if 0 < len(words) <= 32 and words_of(text[-1]):
        tests[-1] = lambda word: word.startswith(words[-1])
    return tests


class TypedText(Case):
    WORDS = "tea Team TEAPOT t café Cafe AND or NOT near c c0 42 4 Straße 東京 東京都 чай".split()
    SIGNS = [*" " * 12, *"\"'*^:+-(){},._%\\<>&\n…", '""', "<mark>", "</mark>", "&amp;"]

    def text(self, rng, n_words, signs):
        parts = (rng.choice(self.WORDS) + rng.choice(signs) for _ in range(n_words))
        return "".join(parts)

    def test_random_input_agrees_with_a_model(self):
        seed = int(os.environ.get("LEAT_SEED", size(1, random.randrange(10**9))))
        print("LEAT_SEED", seed)
        rng = random.Random(seed)
        rows = {
            f"s{i}": {
                "title": self.text(rng, rng.randrange(3), self.SIGNS),
                "body": self.text(rng, rng.choice([0, 3, 10, 60]), self.SIGNS),
            }
            for i in range(30)
        }
        self.serve(FIND, [{"slug": slug, **row} for slug, row in rows.items()])
        # Hexadecimal digits carry the bytes that a parameter cannot have.
        sql = "select slug, excerpt from search('articles', cast(x'%s' as text))"
        n_found = 0
        for _ in range(size(400, 5000)):
            n_words = rng.choice([0, 1, 1, 1, 2, 2, 3, 5, 32, 33, 2000])
            signs = [*self.SIGNS, "\0", "\1"]  # the last becomes invalid UTF-8
            text = rng.choice(["", *signs]) + self.text(rng, n_words, signs)
            text = text[: len(text) - rng.randrange(4)]
            raw = text.encode().replace(b"\1", rng.choice([b"\xff", b"\xc3", b"\xe2\x82"]))
            found, tests = dict(self.values(sql % raw.hex())), typed_words(text)
            expected = {
                slug
                for slug, row in rows.items()
                if tests and all(any(map(t, words_of(" ".join(row.values())))) for t in tests)
            }
            self.assertEqual(set(found), expected, raw)
            for slug, excerpt in found.items():
                self.check_excerpt(excerpt, rows[slug], tests)
            if raw == text.encode() and "\0" not in text and n_words < 100:
                self.assertEqual({r["slug"]: r["excerpt"] for r in self.find(text)}, found)
            n_found += bool(found)
        self.assertGreater(n_found, 100)

    def check_excerpt(self, excerpt, row, tests):
        """An excerpt is a part of one column, in which exactly the typed words are marked."""
        parts = re.split(r"<mark>(.*?)</mark>", excerpt)
        self.assertGreater(len(parts), 1, excerpt)
        self.assertNotRegex("".join(parts), r"""[<>"']|&(?!amp;|lt;|gt;|quot;|#39;)""")
        plain = html.unescape("".join(parts))
        self.assertTrue(any(plain.strip("…") in text for text in row.values()), excerpt)
        self.assertLessEqual(len(words_of(plain)), 24)
        for i, part in enumerate(parts):
            for word in words_of(html.unescape(part)):
                self.assertEqual(any(test(word) for test in tests), i % 2 == 1, excerpt)

    def test_examples(self):
        s = self.serve(FIND, ROWS)
        for text, slugs in {
            "tea ": "ab",
            "tea": "abc",
            "TEA green": "ab",
            "gre tea": "",
            "cafe": "b",
            "don't": "c",
            "c++": "c",
            'lua" AND "': "c",
            "tea OR water": "",
            "": "",
            "*": "",
            "lua " * 32 + "ignored": "c",
        }.items():
            self.assertEqual("".join(sorted(r["slug"] for r in self.find(text))), slugs, text)
        self.assertEqual(self.values("select 1 from search('articles', null)"), [])
        local = s.leat("query", "j", "find", "-p", "q=\udcffcafé\udcc3", "--json")
        self.assertEqual([row["slug"] for row in json.loads(local.out)], ["b"])


class Excerpts(Case):
    FORGED = {"slug": "x", "title": "", "body": "<mark>tea</mark> & <img src='x' alt=\"\">"}

    def test_text_is_escaped(self):
        self.serve(FIND, [self.FORGED])
        self.assertEqual(
            self.find("img")[0]["excerpt"],
            "&lt;mark&gt;tea&lt;/mark&gt; &amp; &lt;<mark>img</mark> src=&#39;x&#39; "
            "alt=&quot;&quot;&gt;",
        )

    def test_control_without_escaping_a_document_forges_marks(self):
        self.serve(FIND, [self.FORGED], fail="excerpt_is_not_escaped")
        self.assertIn("<mark>tea</mark>", self.find("img")[0]["excerpt"])

    def test_the_best_passage_is_chosen_and_bounded(self):
        bodies = [
            "green " + "x " * 50 + "green tea " + "y " * 50,
            "a" + "-" * 5000 + "milk " + "é" * 5000,
            "start " + "z " * 300000 + "beyond",
        ]
        self.serve(FIND, [{"slug": body[:3], "title": "green", "body": body} for body in bodies])
        marked = "x " * 5 + "<mark>green</mark> <mark>tea</mark>" + " y" * 17
        self.assertEqual(self.find("tea green")[0]["excerpt"], f"…{marked}…")
        self.assertEqual(self.find("milk")[0]["excerpt"], f"…<mark>milk</mark> {'é' * 497}…")
        self.assertEqual(self.find("beyond")[0]["excerpt"], "start" + " z" * 23 + "…")

    def test_the_time_limit_ends_a_row_with_many_excerpts(self):
        self.serve("", [{"slug": "a", "body": "tea " * 200000}])
        overflows = "abs(-9223372036854775807 - length(slug))"
        sql = f"select {'excerpt, ' * 1000} {overflows} from search('articles', 'tea')"
        self.assertEqual(self.sql(sql, timeout="100ms").json["code"], "timeout")

    def test_an_excerpt_is_computed_only_if_it_is_selected(self):
        self.serve("", ROWS)
        for columns, calls in ("slug", False), ("count(*)", False), ("excerpt", True):
            sql = f"explain select {columns} from search('articles', 'a') order by rank"
            program = self.sql(sql)
            self.assertEqual((program.status, "_leat_excerpt" in program.body), (200, calls))


class Statements(Case):
    def test_columns_keep_their_types(self):
        self.serve(VIEWS, ROWS)
        (row,) = self.sql("select * from search('articles', 'cafe')").json
        self.assertLess(row.pop("rank"), 0)
        self.assertEqual(row.pop("excerpt"), "A <mark>Café</mark> serves it, and green tea.")
        self.assertEqual(row, ROWS[1])
        tea = "search('articles', 'tea')"
        for sql, expected in {
            f"select slug from {tea} order by rank limit 1": [("a",)],
            f"select sum(price), max(at) from {tea}": [("28.50", AT)],
            f"select slug from {tea} where price > 10 and at > '2026-01-01'": [("c",)],
            f"select author, count(*) from {tea} group by 1 order by min(rank)": [
                ("ann", 2),
                ("bob", 1),
            ],
            f"select s.slug, day from {tea} s join cheap using (slug) order by 1": [
                ("a", "2026-01-02"),
                ("b", "2026-01-02"),
            ],
            f"select count(*), count(search.rank) from articles left join {tea} using (slug)": [
                (8, 3)
            ],
            f"select count(*), count(rank) from {tea} right join articles using (slug)": [(8, 3)],
            f"with articles as (select 1) select count(*) from {tea} as x, {tea} y": [(9,)],
            "select (select count(*) from search('articles', t.title)) as n from articles t"
            " where slug < 'w' order by slug": [(2,), (1,), (1,)],
            "select slug from SEARCH('Articles', (select title from search('articles', 'lua')))": [
                ("c",)
            ],
            "select slug, twice from search('keyed', 'bob')": [("b", "19.00")],
            "select count(*) from search('keyless', 'water')": [(5,)],
            "select author, n from search('authors', 'water')": [(None, 5)],
        }.items():
            with self.subTest(sql):
                self.assertEqual(self.values(sql), expected)
        for view in "keyless", "authors":
            body = self.sql(f"select * from search('{view}', 'water')").body
            self.assertIn("excerpt", body)
            self.assertNotIn("_leat", body)

    def test_names_that_the_job_uses_itself(self):
        job = """
            input:map(function(r) return { slug = r.slug, rank = 7, excerpt = r.body } end)
              :into(table "search" "slug text primary key, rank integer, excerpt text"
                    { search = { "excerpt" } })"""
        self.serve(job, ROWS)
        self.assertEqual(self.values("select rank from search where slug = 'a'"), [(7,)])
        (row,) = self.sql("select * from search('search', 'lua')").json
        self.assertEqual(list(row), ["slug", "search_rank", "search_excerpt", "rank", "excerpt"])
        self.assertEqual((row["search_rank"], row["search_excerpt"]), (7, ROWS[2]["body"]))
        self.assertEqual(row["excerpt"], "Don&#39;t write C++ AND <mark>Lua</mark>.")

    def test_pages_equal_the_unpaged_order(self):
        rows = [{"slug": f"s{i}", "body": "tea " * (i % 4) + "x " * (i % 7)} for i in range(90)]
        s = self.serve(FIND, rows + [{"slug": f"w{i}", "body": "water"} for i in range(90)])
        paged = paged_rows(self.get, "/q/j/find?q=tea&limit=7")
        sql = "select slug, rank, excerpt from search('articles', 'tea') order by rank, slug"
        self.assertEqual((len(paged), paged), (67, self.sql(sql).json))
        self.assertEqual(json.loads(s.leat("query", "j", sql, "--json").out), paged)
        self.assertIn('"excerpt"', s.get("/openapi.json").body)

    def test_the_index_orders_like_sqlite(self):
        job = """
            input:into(table "numbers" "n integer primary key, body text" { search = { "body" } })
            input:into(table "folded" "slug text collate nocase primary key, body text"
                       { search = { "body" } })"""
        slugs = [f"{c}{i}" for c in "aBé" for i in range(20)]
        random.Random(1).shuffle(slugs)
        rows = [
            {"slug": slug, "n": 30 - i, "title": "tea", "body": "tea " + "x " * (i % 4)}
            for i, slug in enumerate(slugs)
        ]
        self.serve(job + VIEWS, [row | {"author": "ab"[row["n"] % 2]} for row in rows])
        tea = "search('articles', 'tea') s"
        for source, key, sorts in (
            (tea, "slug", False),
            (f"{tea} where author = 'a'", "slug", False),
            (f"{tea} join articles a using (author)", "s.slug", False),
            ("search('numbers', 'tea')", "n", False),
            ("search('keyed', 'tea')", "slug", False),
            ("search('folded', 'tea')", "slug", True),
            (tea, "slug desc", True),
            (tea, "slug collate nocase", True),
            ("search('articles', 'x') s right join articles a using (slug)", "a.slug", True),
            (f"articles a left join {tea} on a.slug = s.slug and a.slug < 'b'", "s.slug", True),
            (f"(select 1 union select 2) cross join {tea}", "slug", True),
        ):
            with self.subTest(source=source, key=key):
                sql = f"select rank, {key.split()[0]} from {source} order by %s, {key} limit 50"
                self.assertEqual(self.values(sql % "rank"), self.values(sql % "rank + 0"))
                plan = self.sql(f"explain query plan {sql % 'rank'}").body
                self.assertEqual("FOR ORDER BY" in plan, sorts, plan)
        with_affinity = "select n from search('numbers', 'tea') where n = '7'"
        self.assertEqual(self.values(with_affinity), [(7,)])

    def test_a_page_reads_no_row_beyond_it(self):
        # abs() overflows on the row with the worst rank, if that row is read.
        query = """query "q" { page = "rank, slug", sql = [[ select slug, rank
            from search('articles', 'tea') where abs(-9223372036854775807 - (author = 'z')) ]] }"""
        rows = [{"slug": f"s{i}", "body": "tea", "author": "a"} for i in range(9)]
        self.serve(query, [*rows, {"slug": "z", "body": "more tea", "author": "z"}])
        self.assertEqual([row["slug"] for row in self.get("/q/j/q?limit=2").json], ["s0", "s1"])
        self.assertIn("overflow", self.get("/q/j/q?limit=20").body)

    def test_a_word_counts_more_in_an_earlier_column_or_place_and_if_it_is_repeated(self):
        rows = [{"title": "Tea"}, {"title": "All about tea"}, {"body": "Tea, more tea"},
                {"body": "Tea"}, {"body": "There is no tea"}]
        self.serve(FIND, [row | {"slug": str(9 - i)} for i, row in enumerate(rows)])
        self.assertEqual([row["slug"] for row in self.find("tea")], list("98765"))

    def test_writing_other_rows_changes_no_rank_and_so_no_page(self):
        self.serve(FIND, [{"slug": f"s{i}", "body": "and " * i + "tea"} for i in range(12)])
        before, written = self.find("tea"), []

        def write_and_get(path):
            written.append({"slug": f"w{len(written)}", "body": "long and unrelated " * 200})
            self.write(written[-1])
            return self.get(path)

        self.assertEqual(paged_rows(write_and_get, "/q/j/find?q=tea&limit=3"), before)
        self.assertGreater(len(written), 3)
        self.write({"slug": "x", "title": "tea"})
        self.assertEqual(self.find("tea")[1:], before)

    def test_marks_belong_to_their_word(self):
        texts = {"hand": "हाथ नहीं", "were": "वे थे", "heart": "❤\ufe0ftea cafe\u0301"}
        self.serve(FIND, [{"slug": slug, "body": body} for slug, body in texts.items()])
        for typed, excerpts in {"थे": ["वे <mark>थे</mark>"], "हा": ["<mark>हाथ</mark> नहीं"],
                                "❤\ufe0f \u0301 tea": ["❤\ufe0f<mark>tea</mark> cafe\u0301"],
                                "café": ["❤\ufe0ftea <mark>cafe\u0301</mark>"]}.items():
            self.assertEqual([row["excerpt"] for row in self.find(typed)], excerpts)

    def test_a_repeated_word_counts_once(self):
        self.serve(FIND, ROWS)
        self.assertEqual(self.find("tea TEA " * 16), self.find("tea "))

    def test_groups_are_paged(self):
        query = """query "q" { page = "author",
            sql = "select author, count(*) as n from search('articles', 'tea') group by 1" }"""
        self.serve(query, ROWS)
        rows = paged_rows(self.get, "/q/j/q?limit=1")
        self.assertEqual(rows, [{"author": "ann", "n": 2}, {"author": "bob", "n": 1}])

    def test_any_key_is_looked_up(self):
        job = """input:into(table "t" [[ slug text collate nocase, price decimal(30,2), at time,
                   title text, primary key (slug, price, at) ]] { search = { "title" } })"""
        self.serve(job, ROWS)
        sql = "select slug, price, at from search('t', 'coffee')"
        self.assertEqual(self.values(sql), [("b", "9.50", AT)])
        self.assertIn("SEARCH t USING PRIMARY KEY", self.sql(f"explain query plan {sql}").body)

    def test_live_queries_notice_changes(self):
        queries = {
            "own": "select slug, rank from search('articles', :q) where author = 'ann' order by 1",
            "view": "select slug, rank from search('keyed', :q) order by slug",
        }
        job = "".join(
            f'query "{name}" {{ params = {{ q = "text" }}, sql = "{sql}" }}\n'
            for name, sql in queries.items()
        )
        s = self.serve(VIEWS + FIND + job, ROWS)
        paths = [f"/q/j/{name}?q=green" for name in (*queries, "find")]
        results = [self.get(path).json for path in paths]
        live = [self.enterContext(closing(Subscriber(s, path))) for path in paths]
        for row in (
            {"slug": "d", "title": "Greens", "author": "ann"},
            {"slug": "d", "title": "More greens", "author": "ann"},
            {"slug": "a", "title": "Black", "body": "tea", "author": "ann"},
        ):
            self.write(row)
            for i, path in enumerate(paths):
                before, results[i] = results[i], self.get(path).json
                self.assertNotEqual(before, results[i])
                live[i].reach(results[i])
        self.assertEqual([subscriber.key for subscriber in live], [["slug"]] * 3)

    def test_a_search_survives_a_change_of_the_schema(self):
        s = self.serve(FIND, ROWS)
        before = self.find("tea")
        s.file("j.lua", TABLES.replace("{ search", '{ index = { "at" }, search') + FIND)
        leat("reload", "j", "--data", s.data)
        self.assertEqual(self.find("tea"), before)

    def test_shards_are_merged_or_refused(self):
        query = """query "find" { params = { q = "text" }, page = "rank, slug",
            sql = "select slug, rank from search('articles', :q)", merge = "select * from rows" }"""
        rows = [{"slug": f"s{i:02}", "title": "tea"} for i in range(20)]
        self.serve(query, rows, "--shards", "j=2")
        self.assertEqual(sorted(r["slug"] for r in self.find("tea")), [r["slug"] for r in rows])
        sql = "select count(*) as n from search('articles', 'tea')"
        self.assertEqual(self.sql(sql).json["code"], "needs-shard")
        self.assertEqual(self.values(sql, merge="select count(*), sum(n) from rows"), [(2, 20)])


class Refusals(Case):
    def test_the_index_is_read_only_through_search(self):
        self.serve(FIND, ROWS)
        self.assertEqual(len(self.find("tea")), 3)  # FTS5 has prepared its own statements now
        index = "_leat_search_articles"
        for sql in (
            *(f"select * from {index}_{x}" for x in ("fts", "keys", "fts_data", "fts_content")),
            f"select count(*) from {index.upper()}_fts('tea OR water')",
            "select 1 from articles where title match 'tea'",
            "select fts5(null)",
            "select bm25(title) from articles",
            "pragma data_version",
        ):
            self.assertRegex(self.sql(sql).body, "not authorized|prohibited", sql)

    def test_mistakes_say_what_to_do(self):
        s = self.serve(VIEWS + FIND + 'input:into(table "plain" "slug text primary key")', ROWS)
        for call, message in {
            "search('plain', 'x')": "table plain has no search index: declare it with",
            "search('cheap', 'x')": "view cheap has no search index, because it is not",
            "search('article', 'x')": "no such table: article (did you mean",
            "search(articles, 'x')": "search() takes a table's name in single quotes",
            "search('articles', 'x', 'y')": "search() takes a table's name in single quotes",
            "search('articles')": "search() takes a table's name in single quotes",
            "search('articles', 'x'": "search() takes a table's name in single quotes",
            ", ".join(["search('articles', 'x')"] * 65): "may call search() 64 times",
        }.items():
            response = self.sql(f"select * from {call}")
            self.assertEqual(response.status, 400)
            self.assertIn(message, response.body)
        sql = "select 1 from search('articles', 'tea');"
        for query in ("find", "-p", "q=tea"), (sql,), ("-",):
            past = s.leat("query", "j", *query, "--at", "in:0@0", stdin=sql, code=1)
            self.assertIn("search() cannot be used with --at", past.err)

    def test_views_and_steps_cannot_search(self):
        sql = "[[select slug from search('articles', 'tea')]]"
        for options in "", "{ materialized = true }":
            refused = run("check", f'{TABLES} view "v" {sql} {options}', code=1)
            self.assertIn("view v: search() cannot be used in a view", refused.out + refused.err)
        job = f"""from "ask" :process {{ on = function(r, ctx) ctx.db:sql({sql}) end }}
            test("asks", function(t) t:send("ask", {{}}, {{ key = "k" }}) t:parked({{}}) end)"""
        refused = run("test", TABLES + job, code=1)
        self.assertIn("search() cannot be used in ctx.db:sql", refused.out + refused.err)


class Tools(unittest.TestCase):
    def test_check_is_quiet(self):
        job = """
            query "top" { params = { q = "text", who = "text" }, sql = [[
              select * from search('articles', :q) where author = :who order by rank limit 20 ]] }
            query "lines" { params = { q = "text" }, page = "rank, slug", sql = [[
              select s.*, a.at from search('keyed', :q) s join articles a using (slug) ]] }
            query "names" { params = { q = "text" }, page = "rank, author",
              sql = "select * from search('authors', :q)" }"""
        checked = run("check", TABLES + VIEWS + FIND + job, "--strict")
        self.assertEqual(checked.err, "")
        tied = run("check", TABLES + FIND.replace("rank, slug", "rank"))
        self.assertIn("page-not-unique", tied.out + tied.err)

    def test_a_job_test_searches(self):
        test = """test("finds", function(t)
          t:send("in", { slug = "a", title = "Green tea" })
          t:query("find", { q = "gre" }, { { slug = "a", excerpt = "<mark>Green</mark> tea" } })
          t:send("in", { slug = "a", title = "Black tea" })
          t:restart()
          t:query("find", { q = "gre" }, {})
          t:query("find", { q = "tea" }, { { slug = "a" } })
        end)"""
        run("test", TABLES + FIND + test)
        run("test", TABLES + FIND + test, "--chaos")


if __name__ == "__main__":
    main()
