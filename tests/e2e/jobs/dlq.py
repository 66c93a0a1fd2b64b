#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Parked records: looked at, tried again, mended and skipped; by a server, without one, and across
its deaths."""
import json
import os
import stat
import re
import sys
import unittest
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.pty_command import on_terminal
from tests.support.server import Answer, Server, binary, leat, main, until

JOB = """
job "bookings" { version = 1, errors = { retry = { "1h" }, dead = "bookings.dead" } }
local accounts = table "accounts" [[ id text primary key, balance integer not null default 0 ]]
local moves = table "moves" [[
  id text primary key, account text not null references accounts,
  amount integer not null check (amount < 100)
]]
from "accounts" { changelog = true } :into(accounts)
from "moves" :match "type" {
  Booked = { moves:insert { id = "id", account = "account", amount = "amount" },
             accounts:add("account", { balance = "amount" }) },
  Reversed = function(e, ctx)
    local m = ctx.db.moves:get(e.id) or ctx:retry "no such move yet"
    ctx.db.moves:delete(e.id)
    ctx.db.accounts:add(m.account, { balance = -m.amount })
  end,
}
"""


class Parked(unittest.TestCase):
    def setUp(self):
        self.server = Server("--topic", "accounts=1", "--topic", "moves=1")
        self.server.args.insert(0, self.server.file("job.lua", JOB))
        self.server.start()

    def tearDown(self):
        self.server.close()

    def dlq(self, verb, *args, **more):
        return leat("dlq", verb, "bookings", *args, "--data", self.server.data, **more)

    def parked(self, *args):
        return json.loads(self.dlq("list", *args, "--json").out)

    def move(self, kind, id, account="ann", amount=10):
        return self.server.produce("moves", {"type": kind, "id": id, "account": account,
                                             "amount": amount}, key="id")

    def account(self, id):
        return self.server.produce("accounts", {"id": id}, key="id")

    def committed(self, position):
        self.server.leat("query", "bookings", "select 1", "--min-position", position)

    def balances(self):
        out = self.server.leat("query", "bookings", "select id, balance from accounts order by id",
                               "--csv").out
        return dict(line.split(",") for line in out.split()[1:])

    def wait_parked(self, n):
        until(lambda: f"{n} parked: {self.parked()}", lambda: len(self.parked()) == n)

    def given_a_sequence(self):
        """m1 misses its account and has one behind it; m2 is not allowed."""
        self.move("Booked", "m1")
        self.move("Reversed", "m1")
        self.committed(self.move("Booked", "m2", amount=1000))


class Looking(Parked):
    def test_list_says_who_waits_behind_whom(self):
        self.given_a_sequence()
        out = self.dlq("list").out
        self.assertRegex(out, r"moves/0@0 +m1 +Booked +missing +1 try, next in \d+ min +"
                              r"1 blocked, types: Reversed")
        self.assertRegex(out, r"moves/0@2 +m2 +Booked +constraint +1 try ")
        self.assertIn("1 record is blocked by these", out)
        self.assertIn("1 record is blocked by these", self.dlq("list", "--key", "m1").out)
        for others in (["3"], ["--key", "m2"], ["--class", "constraint"], ["--state", "blocked"]):
            self.assertNotIn("blocked by these", self.dlq("list", *others).out)
        self.assertEqual(self.dlq("list", "--key", "m9").out, "bookings: nothing matches\n")
        for state, ids in (("blocked", [2]), ("sequence", [2]), ("failed", [3]), ("final", [3])):
            self.assertEqual([r["id"] for r in self.parked("--state", state)], ids)
        self.assertEqual([r["id"] for r in self.parked("--class", "missing")], [1])
        self.assertEqual([r["id"] for r in self.parked("--key", "m2")], [3])
        self.assertEqual([r["id"] for r in self.parked("--id", "2")], [2])
        self.assertEqual(self.parked("--key", "m9"), [])
        self.assertEqual([r["id"] for r in self.parked("2", "--key", "m1")], [2])
        self.assertIn("record 3 does not match the filter",
                      self.dlq("skip", "1", "3", "--key", "m1", "--reason", "no", code=1).err)
        self.assertEqual([r["id"] for r in self.parked()], [1, 3])
        self.dlq("skip", 3, "--reason", "too much")
        self.assertNotIn("blocked by these", self.dlq("list", "--skipped").out)

    def test_list_has_whole_reasons_at_80_columns(self) -> None:
        self.given_a_sequence()
        self.committed(self.move("Booked", "m3", amount=1000))
        seen = on_terminal(binary(), "dlq", "list", "bookings", "--data", self.server.data)
        self.assertLessEqual(max(map(len, seen.splitlines())), 80)
        self.assertRegex(" ".join(seen.split()),
                         " 1: .*account.* 3 and 1 more: .*CHECK constraint failed: amount ?< 100")

    def test_show_has_everything(self):
        self.given_a_sequence()
        out = self.dlq("show", 1).out
        for part in ("1  moves/0@0  key m1  Booked  parked ", "1 blocked, types: Reversed",
                     "missing: ", "at ", '"account": "ann", "amount": 10}',
                     "blocked: 2  moves/0@1  Reversed"):
            self.assertIn(part, out)
        one = json.loads(self.dlq("show", 3, "--json").out)
        self.assertEqual(one["value"]["amount"], 1000)
        self.assertEqual((one["class"], one["topic"], one["offset"]), ("constraint", "moves", 2))

    def test_what_a_record_holds_is_not_done_by_a_terminal(self):
        self.committed(self.server.produce(
            "moves", {"type": "Bo\x1b[2Joked", "id": "\x1b]0;x\x07", "account": "\u009b2J"},
            {"type": "Booked", "id": "\x1b[1m", "account": "ann", "amount": 1}, key="id"))
        for verb in (("list",), ("show", 1)):
            out = self.dlq(*verb).out
            self.assertFalse(set(out) & set("\x1b\x07\u009b"), out)
            self.assertIn("\\u001b", out)
        self.assertEqual(self.parked()[0]["key"], "\x1b[1m")

    def test_many_behind_are_counted(self):
        for _ in range(8):
            position = self.move("Booked", "m1")
        self.committed(position)
        self.assertTrue(self.dlq("show", 1).out.endswith("   7 blocked, 2 to 8\n"))

    def test_export_has_one_line_each(self):
        self.given_a_sequence()
        rows = [json.loads(x) for x in self.dlq("export").out.splitlines()]
        self.assertEqual([(r["id"], r["state"]) for r in rows],
                         [(1, "retry"), (2, "sequence"), (3, "final")])
        path = self.server.folder + "/parked.ndjson"
        self.assertIn(f"1 record to {path}", self.dlq("export", path, "--key", "m2").out)
        self.assertEqual(json.loads(Path(path).read_text())["id"], 3)

    def test_wrong_usage_is_told(self):
        for args, code, message in (
                (("retry", "bookings"), 2, "retry needs ids, --key, --class, or --all"),
                (("skip", "bookings", "1"), 1, "no parked record of bookings has the id 1"),
                (("skip", "bookings", "--all"), 2, "skip needs --reason TEXT"),
                (("show", "bookings"), 2, "show needs ids"),
                (("edit", "bookings"), 2, "edit needs an id"),
                (("edit", "bookings", "m2"), 1, "neither a file nor an id"),
                (("frob", "bookings"), 2, '"frob" is not one of list, show'),
                (("list", "bookings", "--class", "odd"), 2, 'unknown class "odd"'),
                (("retry", "bookings", "-k", "m1", "-k", "m2"), 2, "--key is given twice"),
                (("list", "other"), 1, 'no job "other" has run')):
            r = leat("dlq", *args, "--data", self.server.data, code=code)
            self.assertIn(message, r.err)


class Deciding(Parked):
    def test_retry_cures_and_lets_the_others_go_on(self):
        self.given_a_sequence()
        self.committed(self.account("ann"))
        self.assertIn("1 record is retried by the running job", self.dlq("retry", 1).out)
        self.wait_parked(1)
        self.assertEqual(self.balances(), {"ann": "0"})
        self.server.wait_job("bookings", lambda j: j["parked"] == 1)

    def test_a_follower_is_not_tried_out_of_turn(self):
        self.given_a_sequence()
        self.assertIn("record 2 is blocked by an earlier record with the same key",
                      self.dlq("retry", 2, code=1).err)

    def test_edit_keeps_the_original(self):
        self.given_a_sequence()
        self.committed(self.account("ann"))
        r = self.dlq("edit", 3, stdin='{"type":"Booked","id":"m2","account":"ann"', code=1)
        self.assertIn("the edited value (use --bytes for a value that is not JSON): invalid JSON",
                      r.err)
        self.dlq("edit", 3, stdin='{"type":"Booked","id":"m2","account":"bob","amount":7}\n')
        shown = self.dlq("show", 3).out
        self.assertIn('"amount": 1000}\n edited: {"type":"Booked","id":"m2","account":"bob"',
                      shown)
        self.dlq("retry", 3)
        until("it fails for another reason",
              lambda: [r["class"] for r in self.parked("--key", "m2")] == ["missing"])
        self.assertEqual(self.parked("--key", "m2")[0]["value"]["amount"], 1000)
        amended = self.server.file("amended.json",
                                   '{"type":"Booked","id":"m2","account":"ann","amount":7}\n')
        self.dlq("edit", 3, amended, "--retry")
        until("it is cured", lambda: self.parked("--key", "m2") == [])
        self.assertEqual(self.balances(), {"ann": "7"})

    def test_retry_tells_what_became_of_each(self):
        self.given_a_sequence()
        self.committed(self.account("ann"))
        out = self.dlq("retry", 1, 3).out
        self.assertIn(" 1  reprocessed\n 3  failed again, constraint: ", out)
        told = json.loads(self.dlq("retry", 3, "--json").out)
        self.assertEqual((told["retried"], told["outcomes"][0]["outcome"],
                          told["outcomes"][0]["class"]), ([3], "failed", "constraint"))

    def test_edit_of_another_event_is_refused(self):
        """An id is easily the wrong one."""
        self.given_a_sequence()
        for id, value, message in (
                (1, '{"type":"Reversed","id":"m1"}', "has type Booked but the new value has "
                                                     "Reversed"),
                (3, '{"type":"Booked","id":"m1","amount":7}', "has id m2, which is its key, "
                                                              "but the new value has m1"),
                (3, '{"type":"Booked"}', "but the new value has none")):
            r = self.dlq("edit", id, stdin=value, code=1)
            self.assertIn(message, r.err)
            self.assertIn("--force", r.err)
        self.assertNotIn("edited", self.dlq("show", 1).out + self.dlq("show", 3).out)
        self.dlq("edit", 1, "--force", stdin='{"type":"Reversed","id":"m1"}')
        self.assertIn("edited: ", self.dlq("show", 1).out)
        self.assertIn("record 1 has its original value again", self.dlq("edit", 1, "--undo").out)
        self.assertNotIn("edited", self.dlq("show", 1).out)
        self.assertEqual(self.dlq("undo", 1).out,
                         "record 1 is neither skipped nor edited, so there was nothing to undo\n")
        self.assertRegex(self.dlq("skip", 3, "--reason", "x").out,
                         r"skipped 1 record \(\S+/\d+@\d+, key m2\);")

    def test_edit_takes_what_export_wrote(self):
        self.given_a_sequence()
        self.committed(self.account("ann"))
        lines = self.dlq("export").out
        self.assertIn("no value differs", self.dlq("edit", "-", stdin=lines).out)
        mended = self.server.file("mended.ndjson", lines.replace("1000", "7"))
        out = self.dlq("edit", mended, "--retry").out
        self.assertIn("record 3 is edited and retried by the running job\n 3  reprocessed", out)
        r = self.dlq("edit", self.server.file("x", lines.replace('"m2"', '"m3"')), code=1)
        self.assertIn("line ", r.err)

    def test_skip_keeps_the_reason(self):
        self.given_a_sequence()
        self.dlq("skip", "--key", "m1", "--reason", "a test order")
        until("the next one has its turn",
              lambda: [r["id"] for r in self.parked("--key", "m1")] == [2])
        skipped = self.parked("--skipped")
        self.assertEqual([(r["id"], r["reason"]) for r in skipped], [(1, "a test order")])
        self.server.wait_job("bookings", lambda j: j["parked"] == 2)
        self.server.kill()
        self.server.start()
        self.server.wait_job("bookings", lambda j: j["parked"] == 2)

    def test_without_a_server(self):
        self.given_a_sequence()
        self.committed(self.account("ann"))
        self.server.terminate()
        out = self.dlq("edit", 3, "--retry",
                       stdin='{"type":"Booked","id":"m2","account":"ann","amount":7}').out
        self.assertIn("retried when the job runs", out)
        self.assertIn("when the job runs again", self.dlq("retry", 1).out)
        self.server.start()
        self.wait_parked(0)
        self.assertEqual(self.balances(), {"ann": "7"})

    def test_a_job_that_has_stopped_is_helped(self):
        """At the limit of parked records the job stops, and goes on when there is room."""
        self.server.terminate()
        self.server.file("job.lua", JOB.replace("retry = ", "limit = 2, retry = "))
        self.server.start()
        self.move("Booked", "m1", amount=1000)
        self.move("Booked", "m2", amount=1000)
        job = self.server.wait_job("bookings", lambda j: j["state"] == "stopped")
        self.assertIn("2 records are parked, the limit: inspect them (leat dlq list bookings)",
                      job["why"])
        self.assertEqual(job["reason"], "parked-limit")
        self.account("ann")
        self.move("Booked", "m3")
        self.dlq("skip", 1, "--reason", "nobody has that much")
        self.server.wait_job("bookings", lambda j: j["state"] == "running" and j["lag"] == 0)
        self.assertEqual(self.balances(), {"ann": "10"})

    def test_the_advice_at_the_limit_can_be_run_as_written(self):
        self.server.terminate()
        self.server.file("job.lua", JOB.replace("retry = ", "limit = 1, retry = "))
        self.server.start()
        self.committed(self.account("ann"))
        self.move("Booked", "m1", amount=1000)
        why = self.server.wait_job("bookings", lambda j: j["state"] == "stopped")["why"]
        self.assertIn("use leat dlq retry bookings 1 to retry",
                      self.dlq("edit", "--all", "--find", "1000", "--replace", "10").out)
        for command in re.findall(r"\(leat (.*?)\)", why):
            leat(*command.split(), "--data", self.server.data)
        self.server.wait_job("bookings", lambda j: j["state"] == "running")
        self.assertEqual(self.parked(), [])


class Guarded(Parked):
    """Nothing is changed for a page in somebody's browser, nor for anybody without the
    token of the data folder."""

    def post(self, body=b'{"decisions":[{"skip":1,"reason":"x"}]}', path="/jobs/bookings/parked",
             **headers):
        headers = {k.replace("_", "-"): v for k, v in headers.items()}
        request = urllib.request.Request(f"http://{self.server.http}{path}", data=body,
                                         headers=headers, method="POST")
        try:
            with urllib.request.urlopen(request, timeout=30) as response:
                return Answer(response)
        except urllib.error.HTTPError as response:
            return Answer(response)

    def test_who_may(self):
        self.given_a_sequence()
        with open(self.server.data + "/admin.json") as f:
            token = json.load(f)["token"]
        good = {"Authorization": f"Bearer {token}", "Content_Type": "application/json"}
        wrong = f"Bearer {token[:-1]}{'0' if token[-1] != '0' else '1'}"
        for status, headers in (
                (401, {**good, "Authorization": ""}),
                (401, {**good, "Authorization": "Bearer "}),
                (401, {**good, "Authorization": token}),
                (401, {**good, "Authorization": wrong}),
                (401, {**good, "Authorization": f"Bearer {token}0"}),
                (415, {**good, "Content_Type": "application/x-www-form-urlencoded"}),
                (415, {**good, "Content_Type": "text/plain"}),
                (403, {**good, "Origin": "http://evil.example"}),
                (403, {**good, "Origin": f"http://{self.server.http}"}),
                (403, {**good, "Sec_Fetch_Site": "cross-site"}),
                (421, {**good, "Host": "evil.example"})):
            self.assertEqual(self.post(**headers).status, status, headers)
        self.assertEqual(self.post(path="/jobs/other/parked", **good).status, 404)
        self.assertEqual(self.post(path="/status", **good).status, 405)
        self.assertEqual(self.server.get("/jobs/bookings/parked").status, 404)
        self.assertEqual(self.server.get("/jobs/bookings/parked", method="PUT").status, 405)
        self.assertEqual(len(self.parked()), 2)
        self.assertEqual(self.post().headers["WWW-Authenticate"], "Bearer")
        typed = {**good, "Content_Type": "application/json; charset=utf-8"}
        self.assertEqual(self.post(**typed).status, 200)
        self.wait_parked(2)  # the next of its key
        self.assertEqual([r["id"] for r in self.parked("--skipped")], [1])

    def test_bad_decisions_are_told(self):
        self.given_a_sequence()
        with open(self.server.data + "/admin.json") as f:
            token = json.load(f)["token"]
        good = {"Authorization": f"Bearer {token}", "Content_Type": "application/json"}
        for status, body, message in (
                (400, b"{", "JSON"), (400, b"[]", ""), (400, b'{"decisions":5}', "must be a list"),
                (400, b'{"decisions":[{"eat":1}]}', "an operator action must be"),
                (400, b'{"decisions":[{"skip":1}]}', "a reason is required"),
                (400, b'{"decisions":[{"edit":1}]}', 'needs a \\"value\\"'),
                (400, b'{"decisions":[{"edit":1,"hex":"f"}]}', "hexadecimal"),
                (404, b'{"decisions":[{"retry":99}]}', "no parked record has the id 99")):
            answer = self.post(body, **good)
            self.assertEqual(answer.status, status, (body, answer.body))
            self.assertIn(message, answer.body)
        self.assertEqual(len(self.parked()), 2)

    def test_the_token_is_its_users_and_new_each_time(self):
        path = self.server.data + "/admin.json"
        self.assertEqual(stat.S_IMODE(os.stat(path).st_mode), 0o600)
        before = Path(path).read_text()
        self.server.kill()
        self.server.start()
        self.assertNotEqual(Path(path).read_text(), before)
        self.server.terminate()
        self.assertFalse(os.path.exists(path))

    def test_a_token_of_a_dead_server_is_told(self):
        """The file is in use by a process that is no server of this folder."""
        self.given_a_sequence()
        os.unlink(self.server.data + "/admin.json")
        self.assertIn("is in use, but not by a server of this data directory",
                      self.dlq("retry", 1, code=1).err)


COPY = """
job "copy" { version = 1, errors = { dead = "copy.dead" } }
from "in" :map(function(v)
  if v.n %% 97 == 0 then %s end
  return { n = v.n, key = v.key }
end) :to ("out", { key = "key" })
"""


DAYS = """job "days" { version = 1 }
local sale = schema "sale" { shop = "text", price = "number", at = "time" }
from "sales" { time = "at", schema = sale }
  :by "shop" :window { size = "day" } :aggregate { total = sum "price" } :into "days"
"""


class Late(unittest.TestCase):
    """A record that waited for a person may find that its window has closed: that is told."""

    def test_a_cure_that_comes_too_late(self):
        def sale(price, day):
            return {"shop": "a", "price": price, "at": f"2026-03-{day}T10:00:00Z"}

        server = Server(command="run")
        server.args.append(server.file("days.lua", DAYS))
        with server:
            position = server.produce("sales", sale("5", "01"), sale("x", "02"), sale(1, "02"))
            server.leat("query", "days", "select 1", "--min-position", position)
            for id, price, day, outcome in ((1, 5, "01", "late"), (2, 7, "02", "cured")):
                said = leat("dlq", "edit", "days", id, "--retry", "--json", "--data", server.data,
                            stdin=json.dumps(sale(price, day))).out
                self.assertEqual(json.loads(said)["outcomes"], [{"id": id, "outcome": outcome}])
            rows = server.leat("query", "days", "select total from days", "--csv").out.split()
            self.assertEqual(rows, ["total", "8"])

    def test_more_late_records_than_the_job_lists(self):
        sales = [{"shop": f"s{i}", "price": "x", "at": "2026-03-01T10:00:00Z"} for i in range(150)]
        for remote in (False, True):
            server = Server(command="run")
            server.args.append(server.file("days.lua", DAYS))
            with self.subTest(remote=remote), server:
                position = server.produce("sales", *sales,
                                          {"shop": "a", "price": 1, "at": "2026-03-03T10:00:00Z"})
                server.leat("query", "days", "select 1", "--min-position", position)
                place = (("--http", server.http, "--token-file", server.file("token", server.token))
                         if remote else ("--data", server.data))
                said = leat("dlq", "edit", "days", "--all", "--find", '"x"', "--replace", "5",
                            "--retry", "--json", *place).out
                outcomes = json.loads(said)["outcomes"]
                self.assertEqual(len(outcomes), 150)
                self.assertEqual([r for r in outcomes
                                  if r["outcome"] != "late" and not r.get("may_be_late")], [])


PARCELS = """
job "parcels" { version = 1 }
local scan = schema "scan" { id = "text", place = "text", kg = "integer" }
local parcels = table "parcels" [[ id text primary key, place text, kg integer check (kg > 0) ]]
from "scans" { schema = scan } :into(parcels)
from "moves" :into(parcels)
"""


class Entities(unittest.TestCase):
    """Records of different topics and keys that write the same row."""

    def setUp(self):
        self.server = Server("--topic", "scans=1", "--topic", "moves=1")
        self.addCleanup(self.server.close)
        self.server.args.insert(0, self.server.file("job.lua", PARCELS))
        self.server.start()

    def run_leat(self, *args, **more):
        return leat(*args, "--data", self.server.data, **more).out

    def place_after(self, topic, **scan):
        position = self.server.produce(topic, {"id": "p", **scan})
        return self.place("--min-position", position)

    def place(self, *args):
        return self.server.leat("query", "parcels", "select place from parcels", "--csv",
                                *args).out.split()[1:]

    def test_an_overtaken_record_is_applied_only_on_request(self):
        self.place_after("scans", place="depot", kg="two")
        self.place_after("moves", place="van")
        said = self.run_leat("dlq", "edit", "parcels", 1, "--retry",
                             stdin='{"id":"p","place":"depot","kg":2}')
        self.assertIn("1  overtaken, not applied", said)
        self.assertEqual(self.place(), ["van"])
        listed = json.loads(self.run_leat("dlq", "list", "parcels", "--json"))
        self.assertEqual([r["state"] for r in listed], ["overtaken"])
        self.assertIn("leat dlq retry parcels 1 --overwrite", listed[0]["message"])
        retry = {"do": "retry", "job": "parcels", "id": 1}
        answer = self.server.request("POST", "/v1/parked/decisions", retry)
        self.assertEqual(answer.json["results"][0]["outcome"], "overtaken")
        self.assertIn("1  reprocessed", self.run_leat("dlq", "retry", "parcels", 1, "--overwrite"))
        self.assertEqual(self.place(), ["depot"])
        self.run_leat("replay", "parcels")

    def test_another_topic_waits_for_the_row(self):
        self.place_after("scans", place="depot", kg=0)
        self.assertEqual(self.place_after("moves", place="van"), [])
        waiting = self.server.request("GET", "/v1/parked/parcels/2").json
        self.assertEqual((waiting["state"], waiting["waits_for"]), ("sequence", 1))
        said = self.run_leat("dlq", "skip", "parcels", 1, "--reason", "empty", "--json")
        self.assertEqual(json.loads(said)["outcomes"],
                         [{"id": 1, "outcome": "skipped", "behind": 1}])
        self.assertEqual(self.place(), ["van"])
        self.run_leat("replay", "parcels")


class Poison(unittest.TestCase):
    """Every 97th record raises. Each is parked once and a dead letter once; the
    others are in the output once; replayed twice with a kill in between, each is replayed once."""

    RECORDS = 2000

    def setUp(self):
        self.server = Server("--topic", "in=3", "--topic", "out=3")
        self.server.args.insert(0, self.job('error "poison"'))
        self.poison = [n for n in range(self.RECORDS) if n % 97 == 0]

    def tearDown(self):
        self.server.close()

    def job(self, bad):
        return self.server.file("copy.lua", COPY % bad)

    def produce(self):
        for at in range(0, self.RECORDS, 500):
            # As many keys as records: a key that is held would hold back good ones too.
            self.server.produce("in", *({"n": n, "key": f"k{n}"} for n in range(at, at + 500)),
                                key="key")

    def numbers(self, topic):
        return sorted(r["n"] for r in self.server.consume(topic))

    def test_replayed_once_each(self):
        self.server.start()
        self.produce()
        self.server.kill()
        self.server.start()
        self.server.settled("copy")
        good = [n for n in range(self.RECORDS) if n % 97]
        self.assertEqual(self.numbers("out"), good)
        self.assertEqual(self.numbers("copy.dead"), self.poison)
        parked = json.loads(leat("dlq", "list", "copy", "--json", "--data", self.server.data).out)
        self.assertEqual(sorted(r["value"]["n"] for r in parked), self.poison)
        self.server.terminate()
        self.job("v = v")  # mended
        self.server.start()
        leat("dlq", "retry", "copy", "--all", "--data", self.server.data)
        self.server.kill()
        self.server.start()
        leat("dlq", "retry", "copy", "--all", "--data", self.server.data)
        self.server.wait_job("copy", lambda j: j["parked"] == 0)
        self.server.settled("copy")
        self.assertEqual(self.numbers("out"), list(range(self.RECORDS)))
        self.assertEqual(self.numbers("copy.dead"), self.poison)


if __name__ == "__main__":
    main()
