#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Jobs that change: `leat plan`, and `leat run` that reloads what is saved.

What earlier releases leave behind without needing an action: an operator on a changelog starts to
track rows after an edit in place, or in a database whose release took row versions for events. A
deletion of an earlier row is parked if its key or group is unknown. Only a sample of the keys that
0.2 stored counts for key-types-differ. Writes from before the upgrade do not overtake a parked
record. A request that 0.2.0 has appended, and that first fails after the upgrade, counts as
`produced`, with a warning. In a database of 0.1.0, queries learn the types of an aggregate's
undeclared table at the job's next start.

Committed offsets from a release without their expiry are kept until the server has run for 7 days.
Segments without a stored time of their last append expire by their file's modification time. A job
whose delivery ids come from its events' positions logs a warning if it has deadlines.
"""
import fcntl
import json
import os
import pty
import re
import select
import signal
import sqlite3
import struct
import subprocess
import sys
import termios
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

JOB = """job "shop" { version = 1 }

local orders = table "orders" [[
  id    text primary key,
  total integer not null
]]

local events = from "events"

events:into(orders, { id = "id", total = "price * qty" })
events:by "id" :select { "id" } :to "seen"

query "all" { sql = "select * from orders" }
"""


class Changing(unittest.TestCase):
    """A running server with one job, in a folder where the job is edited."""

    def setUp(self):
        self.server = Server(command="run")
        self.path = self.save(JOB)
        self.server.args.append(self.path)
        self.server.start()

    def tearDown(self):
        self.server.close()

    def save(self, text):
        """As an editor does: another file, renamed."""
        path = self.server.file("job.lua.new", text)
        os.replace(path, path[:-4])
        return path[:-4]

    def edit(self, old, new):
        text = Path(self.path).read_text()
        self.assertIn(old, text)
        return self.save(text.replace(old, new))

    def fill(self, first=0, n=10):
        position = self.server.produce("events", *({"id": f"r{i}", "price": 2, "qty": i}
                                                   for i in range(first, first + n)))
        self.server.leat("query", "shop", "all", "--min-position", position)
        self.server.wait_job("shop", lambda j: j["state"] == "running" and j["lag"] == 0)

    def rows(self, sql):
        return self.server.leat("query", "shop", sql, "--csv").out.splitlines()[1:]

    def job(self):
        return self.server.get("/status").json["jobs"][0]


class Plan(Changing):
    def plan(self, *args, code):
        return leat("plan", self.path, "--data", self.server.data, *args, code=code).out

    def setUp(self):
        super().setUp()
        self.fill()
        self.server.terminate()  # or it would reload

    def test_nothing_has_changed(self):
        self.assertEqual(self.plan(code=0), " shop 1: nothing has changed\n")
        self.edit('job "shop"', '-- a comment\njob "shop"')
        self.assertEqual(self.plan(code=0), " shop 1: nothing has changed\n")

    def test_a_job_that_has_not_run(self):
        self.edit('"shop"', '"other"')
        self.assertEqual(self.plan(code=0), " other 1: new; it reads events\n")

    def test_in_place(self):
        self.edit("integer not null\n", "integer not null,\n  note  text default 'none'\n")
        self.edit("select * from orders", "select id from orders")
        self.assertEqual(self.plan(code=0), """\
 shop 1
   table orders   + column note text default 'none'                        in place
   query all      ~ sql "select * from orders" → "select id from orders"   in place
""")

    def test_what_rows_that_are_there_do_not_let_through(self):
        """What SQLite would refuse when the job starts is known before."""
        for column, why in (("at text default CURRENT_TIMESTAMP", "its default is not a constant"),
                            ("m integer not null default 0 check (m > 0)",
                             "existing rows fail its check")):
            self.edit("integer not null\n", f"integer not null,\n  {column}\n")
            self.assertIn(f"REBUILD ({why})", self.plan(code=2))
            self.edit(f",\n  {column}\n", "\n")
        self.edit("integer not null\n", "integer not null,\n  m integer default 1 check (m > 0)\n")
        self.plan(code=0)

    def test_rebuild(self):
        self.edit("integer not null\n", "integer not null,\n  tax   decimal(14,2) not null\n")
        self.edit('"price * qty"', '"price * qty + tax", tax = "tax"')
        self.assertEqual(self.plan(code=2), """\
 shop 1
   table orders                         + column tax decimal(14,2) not null                       \
      REBUILD (no default)
   operator from[events]/into[orders]   ~ tax none → "tax"; total "price * qty" → "price * qty + ta\
x"   REBUILD (its state comes from the old logic)
 A rebuild reads events from the start: up to 10 records.
 Set version = 2 to rebuild it alongside version 1.
""")

    def test_from_now_and_yes_are_named(self):
        self.edit('"price * qty"', '"price + qty"')
        self.assertIn("Set version = 2 to rebuild it alongside version 1, or start or reload "
                      "it with --from-now: existing data is not recomputed.", self.plan(code=2))
        self.save('job "shop" {}\nfrom "events" :to "seen"\n')
        out = self.plan(code=0)
        self.assertIn("table orders                         - is gone", out)
        self.assertIn("Start it with --drop-removed to delete the data of what was removed.", out)

    def test_advice_can_be_taken(self):
        """What it says to write is not refused in its turn."""
        self.edit('"price * qty"', '"price + qty"')
        self.plan(code=2)
        self.edit("version = 1", 'version = 2, rebuild = { outputs = "publish" }')
        out = self.plan(code=2)
        self.assertIn(" Version 2 reads its inputs from the start", out)
        self.assertNotIn("Refused", out)

    def test_another_version(self):
        self.edit("version = 1", "version = 2")
        out = self.plan(code=2)
        self.assertIn(" shop 1 → 2\n", out)
        self.assertIn("Version 2 is built alongside version 1 in shadow mode", out)

    def test_json_beside_a_running_server(self):
        """The file is read while the server has it open."""
        self.server.start()
        self.save(Path(self.path).read_text())
        path = self.server.file("other.lua", JOB.replace("price * qty", "price"))
        r = json.loads(leat("plan", path, "--data", self.server.data, "--json", code=2).out)
        self.assertEqual((r["job"], r["version"], r["against"], r["start"], r["class"],
                          r["rebuild"], r["records"]),
                         ("shop", 1, 1, "goes on", "rebuild", True, 10))
        self.assertEqual(r["differences"], [{
            "class": "rebuild", "what": "operator", "name": "from[events]/into[orders]",
            "sign": "~", "text": 'total "price * qty" → "price"',
            "why": "its state comes from the old logic", "from_now": True, "line": 10}])
        self.assertEqual(self.job()["state"], "running")

    def test_a_job_that_does_not_load(self):
        self.save("job 'shop' {}\nfrm 'x'\n")
        self.plan(code=1)


class Reload(Changing):
    def reloaded(self):
        until(lambda: f"it is reloaded:\n{self.server.trace()}",
              lambda: "shop: reloaded" in self.server.trace())

    def refused(self, *parts):
        """The old one goes on, and why is told on the terminal and in the status."""
        job = until(lambda: f"it is refused:\n{self.server.trace()}",
                    lambda: self.job() if self.job()["note"] else None)
        until("the log has it", lambda: "not reloaded" in self.server.trace())
        for part in parts:
            self.assertIn(part, job["note"])
            self.assertIn(part, self.server.trace())
        self.assertEqual(job["state"], "running")
        self.fill(first=100)
        self.assertEqual(self.rows("select count(*) from orders"), ["20"])

    def test_in_place(self):
        self.fill()
        self.edit("integer not null\n", "integer not null,\n  note  text default 'none'\n")
        self.reloaded()
        self.fill(first=10)
        self.assertEqual(self.rows("select count(*), min(note) from orders"), ["20,none"])
        self.assertEqual(self.server.get("/q/shop/all").json[0]["note"], "none")
        self.server.settled("shop")
        self.assertEqual(len(self.server.consume("seen")), 20)

    def test_error_is_told_with_its_line_and_a_good_file_is_taken(self):
        self.fill()
        self.edit("events:by", "event:by")
        self.refused(f"{self.path}:11: unknown name 'event'")
        self.save(JOB.replace("select * from orders", "select count(*) as n from orders"))
        self.reloaded()
        self.assertEqual(self.job()["note"], "")
        self.assertEqual(self.server.get("/q/shop/all").json, [{"n": 20}])

    def test_rebuild_is_refused(self):
        self.fill()
        self.edit('"price * qty"', '"price + qty"')
        self.refused(f"{self.path}:10: cannot change `into` in place", 'total "price * qty"',
                     "Set version = 2")

    def test_what_only_its_operators_know_is_refused(self):
        """Found before the old one is ended."""
        self.fill()
        self.edit('events:by "id"', 'events:by "id" :aggregate { n = count() } :into(table "x" '
                                    '[[id text primary key]])\nevents:by "id"')
        self.refused("table x has no column n")

    def test_a_job_that_could_not_start(self):
        self.server.terminate()
        self.edit("events:by", "event:by")
        self.server.start()
        self.assertEqual(self.job()["state"], "stopped")
        self.edit("event:by", "events:by")
        self.reloaded()
        self.fill()
        self.assertEqual(self.job()["state"], "running")

    def test_new_version_of_a_job_without_outputs(self):
        """It begins at the start of its inputs, in a file of its own."""
        silent = JOB.replace(':to "seen"', ':into(orders, { id = "id", total = "0" })') \
                    .replace('events:into(orders, { id = "id", total = "price * qty" })\n', "")
        self.server.terminate()
        self.save(silent)
        self.server.start()
        self.fill()
        self.save(silent.replace("version = 1", "version = 2"))
        self.reloaded()
        self.server.wait_job("shop", lambda j: j["version"] == 2)
        built = self.server.get("/v1/jobs/shop/versions").json["rebuild"]
        self.assertEqual(built["records_in"], 10)
        self.assertTrue(os.path.exists(f"{self.server.data}/jobs/shop/1.db"))

    def test_old_one_goes_on_when_the_new_one_cannot_start(self):
        """Somebody else has the new file."""
        silent = "\n".join(x for x in JOB.splitlines() if ":to" not in x) + "\n"
        self.server.terminate()
        self.save(silent)
        self.server.start()
        self.fill()
        with open(f"{self.server.data}/jobs/shop/2.lock", "w") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            self.save(silent.replace("version = 1", "version = 2"))
            self.server.wait_job("shop", lambda j: "2.lock: another process" in str(j))
            self.fill(first=100)
            self.assertEqual(self.job()["version"], 1)
        self.save(silent.replace("version = 1", "version = 2") + "-- again\n")
        self.reloaded()
        self.server.wait_job("shop", lambda j: j["version"] == 2)
        built = self.server.get("/v1/jobs/shop/versions").json["rebuild"]
        self.assertEqual(built["records_in"], 20)

    def test_what_a_locked_file_holds_up_is_taken_when_it_is_free(self):
        """Nobody has to save the job again."""
        self.fill()
        self.server.settled("shop")
        db = sqlite3.connect(f"{self.server.data}/jobs/shop/1.db", isolation_level=None)
        db.execute("begin immediate")
        self.edit("select * from orders", "select count(*) as n from orders")
        until("it is held up", lambda: self.job()["state"] == "waiting")
        self.assertIn("another program has locked", self.job()["why"])
        db.execute("rollback")
        db.close()
        self.reloaded()
        self.assertEqual((self.job()["note"], self.job()["why"]), ("", ""))
        self.assertEqual(self.server.get("/q/shop/all").json, [{"n": 10}])

    def test_who_waits_for_a_position_is_told(self):
        self.fill()
        answers = []
        waiting = threading.Thread(target=lambda: answers.append(
            self.server.get("/q/shop/all?min_position=events:0@1000")))
        waiting.start()
        self.edit("select * from orders", "select id from orders")
        self.reloaded()
        waiting.join()
        self.assertEqual((answers[0].status, answers[0].json["code"]), (504, "position"))

    def test_who_waits_on_another_job_holds_nobody_up(self):
        """Somebody always waits for a position: a reload has its turn all the same, and the wait
        goes on behind it."""
        self.server.terminate()
        other = JOB.replace('"shop"', '"other"').replace(':to "seen"', ':to "seen2"')
        self.server.args.append(self.server.file("other.lua", other))
        self.server.start()

        def first_was(n):
            answers = []
            waiting = threading.Thread(target=lambda: answers.append(
                self.server.get("/q/other/all?min_position=events:0@1000").status))
            waiting.start()
            self.save(JOB.replace("select *", f"select {n} as n{n}, *"))
            until(lambda: f"reload {n}:\n{self.server.trace()}",
                  lambda: self.server.trace().count("shop: reloaded") == n)
            reload_was = waiting.is_alive()
            waiting.join()
            self.assertEqual(answers, [504])
            return reload_was
        # On a machine that is busy a reload may take longer than the wait.
        self.assertTrue(any(first_was(n) for n in range(1, 6)))

    def test_a_save_during_the_start_is_noticed(self) -> None:
        self.server.terminate()
        pipe = Path(self.server.folder, "ready.new")
        os.mkfifo(pipe)  # the start cannot end until the pipe is read
        self.server.launch()
        until("the jobs run", Path(self.server.data, "admin.json").exists)
        self.edit("select * from orders", "select id from orders")
        pipe.read_text()
        self.reloaded()

    def test_modules_are_watched(self):
        os.makedirs(os.path.join(os.path.dirname(self.path), "lib"), exist_ok=True)
        self.server.file("lib/x.lua", "return 1\n")
        self.reloaded()

    def test_under_load(self):
        """Nothing is lost or doubled by reloads between any two records, and queries are answered
        all the time."""
        total, batch, answers = 6000, 100, []
        done = threading.Event()

        def ask():
            while not done.is_set():
                answers.append(self.server.get("/q/shop/all?").status)

        def send():
            for first in range(0, total, batch):
                self.server.produce("events", *({"id": f"r{i}", "price": 1, "qty": 1}
                                                for i in range(first, first + batch)))

        self.save(JOB.replace("select * from orders", "select count(*) as n0 from orders"))
        sender, asker = threading.Thread(target=send), threading.Thread(target=ask)
        sender.start(), asker.start()
        try:
            n = 0
            while sender.is_alive() or n < 3:
                n += 1
                self.save(JOB.replace("select * from orders",
                                      f"select count(*) as n{n} from orders"))
                until(lambda: f"reload {n}:\n{self.server.trace()}",
                      lambda: f'"n{n}":' in self.server.get("/q/shop/all").body)
        finally:
            sender.join()
            done.set()
            asker.join()
        self.server.settled("shop")
        self.assertEqual(self.server.get("/q/shop/all").json, [{f"n{n}": total}])
        seen = [r["id"] for r in self.server.consume("seen")]
        self.assertEqual((len(seen), len(set(seen))), (total, total))
        self.assertEqual(set(answers), {200})


class OnATerminal(unittest.TestCase):
    """The live view: a table that redraws itself, and above it what is wrong, as long as it is."""

    def setUp(self):
        self.server = Server(command="run")
        self.path = self.server.file("job.lua", JOB)
        self.server.args.append(self.path)
        self.output, self.ours = b"", -1

    def tearDown(self):
        self.server.close()
        if self.ours >= 0:
            os.close(self.ours)

    def start(self, columns=100):
        self.ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        self.server.process = subprocess.Popen(self.server.command(), stdin=theirs, stdout=theirs,
                                               stderr=theirs, env={**os.environ, "NO_COLOR": "1"})
        os.close(theirs)

    def screen(self):
        """What stands on the terminal since it was last drawn."""
        while select.select([self.ours], [], [], 0.05)[0]:
            self.output += os.read(self.ours, 65536)
        return self.output.decode(errors="replace").split("\x1b[J")[-1]

    def wait(self, condition):
        until(lambda: f"on the terminal:\n{self.output.decode(errors='replace')[-3000:]}",
              lambda: condition(self.screen()))

    def test_an_error_stands_there_until_it_is_mended(self):
        self.start()
        self.wait(lambda s: re.search(r"shop +\w+ +0 .*none yet", s))
        Path(self.path).write_text(JOB.replace("events:by", "event:by"))
        self.wait(lambda s: "! Job shop was not reloaded: " in s and
                  ":11: unknown name 'event'" in " ".join(s.split()))
        Path(self.path).write_text(JOB)
        self.wait(lambda s: "shop: reloaded" in s and "not reloaded" not in s)
        for line in self.screen().splitlines():
            self.assertLessEqual(len(line), 100)

    def test_it_fits_into_80_columns(self):
        """A line that wraps is two, and the next drawing would leave one of them there."""
        self.start(80)
        self.wait(lambda s: re.search(r"shop +\w+ +0 .*none yet", s))
        self.server.produce("events", {"id": "a", "price": 1, "qty": 2})
        self.server.wait_job("shop", lambda j: j["records_in"] == 1)
        Path(self.path).write_text(JOB.replace("price * qty", "price * (qty + 1)"))
        self.wait(lambda s: "! Job shop was not reloaded: " in s and "`leat" in s)
        screen = self.screen()
        for line in screen.splitlines():
            self.assertLess(len(line), 80)
        self.wait(lambda s: re.findall(rb"\x1b\[(\d+)A", self.output)[-1] ==
                  b"%d" % len(s.splitlines()))  # it goes up by as many lines as it drew
        self.assertIn("plan`", " ".join(screen.split()))  # to its end

    def test_it_fits_into_24_lines(self) -> None:
        """A mistake in the last of many jobs is shown, before those that only wait."""
        for i in range(34):
            source = f'job "j{i}" {{ version = 1 }} from "in" :to "out"'
            self.server.args.append(self.server.file(f"j{i}.lua", source))
        self.server.args.append(self.server.file("z.lua", 'job "z" { version = 1 } frm "in"'))
        self.start(80)
        self.wait(lambda s: "'frm'" in s and "more: `leat status`" in s and
                  self.output.count(b"\x1b[J") > 1)
        drawings = re.findall(rb"(?s)\[J(.*?)\x1b\[(\d+)A", self.output)
        self.assertEqual(drawings[-1][0].count(b"\n"), int(drawings[-1][1]))
        self.assertLess(max(int(up) for _, up in drawings), 23)  # not the top line either

    def test_after_ctrl_z_it_draws_below_what_the_shell_wrote(self) -> None:
        self.start()
        self.wait(lambda s: "none yet" in s)
        self.server.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.server.process.pid, os.WUNTRACED)
        self.server.process.send_signal(signal.SIGCONT)
        self.wait(lambda _: re.search(rb"in/s[^\x1b]*in/s", self.output))

    def test_in_the_background_of_a_shell(self):
        """There somebody types: the cursor is theirs."""
        self.ours, theirs = pty.openpty()
        command = " ".join(self.server.command())
        self.server.process = subprocess.Popen(
            ["bash", "--norc", "--noprofile", "-i"], stdin=theirs, stdout=theirs, stderr=theirs,
            start_new_session=True, preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.close(theirs)
        os.write(self.ours, f"{command} &\n".encode())
        ready = os.path.join(self.server.folder, "ready")
        until("the server is ready", lambda: os.path.exists(ready))
        self.server.produce("events", {"id": "a", "price": 1, "qty": 2})
        self.server.wait_job("shop", lambda j: j["records_in"] == 1)
        Path(self.path).write_text(JOB + "-- saved\n")
        self.wait(lambda _: b"shop: reloaded" in self.output)
        Path(self.path).write_text(JOB.replace("events:by", "event:by"))
        self.wait(lambda _: re.search(b"not reloaded: .*unknown name 'event'", self.output))
        self.assertNotRegex(self.output, rb"\x1b\[(\d*A|J)")
        os.write(self.ours, b"kill %1; wait; exit\n")
        self.server.process.wait(60)


class Outbox(Changing):
    """What waits, since when, behind which topic: read from the file."""

    def outbox(self, *args, code=0):
        return leat("outbox", "--data", self.server.data, *args, code=code)

    def test_nothing_waits(self):
        self.fill()
        self.server.settled("shop")
        self.assertEqual(self.outbox().out, "no pending records\n")
        self.assertEqual(self.outbox("shop", "--json").out, "")

    def test_rows_of_a_deleted_topic_wait(self):
        """They stay in the outbox, one destination does not hold up another, and a topic of the
        same name is another topic."""
        self.edit(':to "seen"\n', ':to "seen"\nevents:select { "qty" } :to "other"\n')
        until("it is reloaded", lambda: "shop: reloaded" in self.server.trace())
        self.fill()
        self.server.wait_job("shop", lambda j: j["outbox_waiting"] == 0)
        self.server.leat("topics", "delete", "seen")
        self.fill(first=10, n=3)
        self.server.wait_job("shop", lambda j: j["outbox_waiting"] == 3)
        self.assertEqual(len(self.server.consume("other")), 13)
        row = json.loads(self.outbox("--json").out)
        self.assertEqual((row["job"], row["topic"], row["partition"], row["rows"], row["why"]),
                         ("shop", "seen", 0, 3, "the topic has been deleted"))
        self.assertGreater(row["bytes"], 0)
        self.assertRegex(row["since"], r"^20\d\d-\d\d-\d\dT")
        self.server.terminate()
        self.assertIn("the topic has been deleted", self.outbox("shop").out)
        self.server.start()  # makes the topics that it writes and does not find
        self.server.wait_job("shop", lambda j: j["outbox_waiting"] == 3)
        self.assertIn("recreated; these records are for the old topic", self.outbox().out)

    def test_no_such_job(self):
        self.assertIn('no job "nope" has run in', self.outbox("nope", code=1).err)
        self.assertIn("no job has run in /nowhere",
                      leat("outbox", "--data", "/nowhere", code=1).err)


del Changing  # has no tests of its own

if __name__ == "__main__":
    main()
