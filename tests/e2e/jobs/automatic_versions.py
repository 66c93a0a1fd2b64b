#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the deployment of a job without `version` on one server, with and without shards.

The rule is automatic-versions.
"""

import dataclasses
import json
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.edited_shop import OrdinaryEdits, Shop, ShopCase, topics
from tests.support.runner import needs_test_build
from tests.support.server import Server, await_stop, binary, leat, main

FINAL = ('sales :by "shop" :window { size = "%dm" } :aggregate { n = count() }'
         ' :final() :to "TAG.peaks"')
FAILING = ('sales :map(function(s) assert(s.id ~= 7, "seven") return s end)'
           ' :by "shop" :aggregate { n = count() } :into "checked"')
LOWER = 'sales :map(function(s) return { id = s.id, note = %s } end) :to "TAG.refunds"'


class Case(ShopCase):
    tag = "t"
    options = ()

    def start(self, *args, fail="", command="serve", file=None):
        declared = [f"--topic={name}={n}" for name, n in topics(self.tag).items()]
        self.one = Server(*declared, *self.options, *args, command=command,
                          env={"LEAT_FAIL": fail} if fail else {})
        self.addCleanup(self.one.close)
        if file is not None:
            self.one.args.append(self.one.file("shop.lua", file))
        self.servers, self.brokers = [self.one.start()], self.one.address

    def restart(self, fail=""):
        self.one.kill()
        self.one.env = {"LEAT_FAIL": fail} if fail else {}
        self.one.start()

    def command(self, *args, code=0):
        done = leat(*args, "--data", self.one.data, code=code)
        return done.out + done.err

    def versions(self, shard=0):
        return self.one.request("GET", f"/v1/jobs/shop/versions?shard={shard}").json

    def problems(self):
        return " ".join(p["sentence"] for p in self.one.get("/v1/status").json["problems"])

    def files(self):
        return sorted(p.name for p in Path(self.one.data, "jobs", "shop").glob("[0-9]*.db"))


class OneServer(OrdinaryEdits, Case):
    def setUp(self):
        super().setUp()
        self.start()


class Shards(OneServer):
    options = ("--shards", "shop=2")


class Commands(Case):
    def test_json_has_the_outcome_and_the_decision(self):
        self.start()
        self.begin()
        result = json.loads(self.deploy("--json", least=30))
        self.assertEqual((result["outcome"], result["version"], result["revision"]), ("live", 2, 2))
        self.assertEqual(result["decision"]["method"], "carry")
        self.expire()
        result = json.loads(self.deploy("--json", least=40, code=4))
        self.assertEqual([result["outcome"], result["questions"][0]["code"]],
                         ["question", "deploy-from-now"])

    def test_a_correct_deployment_warns_of_nothing_and_counts_the_corrections(self):
        self.start()
        self.begin()
        self.assertRegex(self.deploy(least=30), r"topic t\.totals: \d+ keys? to update")
        self.assertIn("nothing has changed", self.deploy())
        self.assertEqual(self.versions()["revision"], 2)
        self.assertNotRegex(self.one.trace(), r" (warn|error) +shop: (?!.*sent\.lua:)")

    def test_plan_prints_the_decision_and_changes_nothing(self):
        self.start()
        self.begin()
        self.assertIn("table shops is recomputed",
                      self.command("plan", self.save(Shop(least=30)), code=2))
        self.assertIn("applied in place", self.command("plan", self.save(Shop(reversed=True))))
        self.expire()
        self.assertIn("[deploy-from-now]", self.command("plan", self.save(Shop(least=30)), code=2))
        self.assertEqual(self.files(), ["1.db"])

    def test_from_now_avoids_the_build_and_recompute_makes_up_for_it(self):
        self.start()
        self.begin()
        for sale in self.sales:
            sale["least"] = 0
        self.deploy("--from-now", least=50)
        self.feed()
        self.expect()
        self.assertIn("cannot change from now on", self.deploy("--from-now", minutes=5, code=1))
        self.deploy("--from-now", "--recompute", code=2)
        for sale in self.sales:
            sale.pop("least", None)
        self.assertIn("are recomputed", self.deploy("--recompute"))
        self.expect()

    @needs_test_build
    def test_the_new_code_is_named_between_the_switch_and_its_start(self):
        self.start(fail="report,switch_stored=sleep")
        self.begin()
        file = self.save(dataclasses.replace(self.shop, least=30))
        with subprocess.Popen([binary(), "deploy", file, "--data", self.one.data],
                              stdout=subprocess.DEVNULL) as command:
            self.until("the switch is stored", lambda: self.versions()["runs"] == 2)
            command.kill()
        self.one.await_failpoint("switch_stored")
        state = self.one.request("GET", "/v1/jobs/shop/deploy").json
        self.one.kill()
        self.assertNotEqual(state["wanted"], state["code"])

    @needs_test_build
    def test_a_recomputation_is_not_live_while_the_old_version_answers(self):
        self.start(fail="report,switch_stored=sleep")
        self.begin()
        words = [binary(), "deploy", self.save(self.shop), "--recompute", "--data", self.one.data]
        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as command:
            try:
                self.one.await_failpoint("switch_stored")
                command.stderr.readline()  # it reports its progress, or has ended
            finally:
                self.one.kill()
            self.assertIn(b"cannot follow", b" ".join(command.stderr.read().split()))

    def test_only_the_previous_version_is_kept(self):
        self.start()
        self.begin()
        for least in (10, 20, 30):
            self.deploy(least=least)
        self.until(self.files, lambda: self.files() == ["3.db", "4.db"])

    def test_a_question_after_the_build_leaves_the_old_code_running(self):
        self.shop = Shop(extra=FINAL % 2)
        self.start()
        self.begin()
        self.assertRegex(self.deploy(extra=FINAL % 5, code=4),
                         r"for topic t\.peaks, .*\[switch-pending-lost\]")
        self.until("the status has the question", lambda: "--accept" in self.problems())
        self.feed()
        self.expect()
        self.restart()
        self.assertIn("build of this code continues", self.deploy(extra=FINAL % 5, code=4))
        self.assertIn("abandoned", self.roll_back(self.shop))
        self.assertEqual(self.files(), ["1.db"])
        self.assertIn("accepted: for topic t.peaks", self.deploy("--accept", extra=FINAL % 5))
        self.feed()
        self.expect()

    def test_a_switch_that_answers_a_question_reports_the_takeover(self):
        self.start()
        self.begin()
        self.deploy(extra=FAILING, code=4)
        self.assertIn("is ready and waits", self.command("switch", "shop", code=4))
        said = self.command("switch", "shop", "--accept")
        self.assertRegex(said, r"has taken over .*\n  accepted: .*\[switch-newly-parked\]")
        self.assertNotIn("waits", said)

    def test_a_recomputation_of_the_same_code_says_that_a_rollback_skips_it(self):
        self.start()
        self.begin()
        self.assertNotIn("leat rollback", self.deploy(least=30))
        self.assertIn("`leat rollback` does not undo this", self.deploy("--recompute"))
        self.assertEqual(self.versions()["revision"], 2)
        self.roll_back(Shop())
        self.expect()

    def test_a_new_edition_is_no_change_of_the_setting_errors(self):
        code = self.shop.code(self.tag)
        self.start(file=code.replace("edition = 5", "edition = 4, version = 1"))
        self.feed()
        self.expect()
        limited = code.replace("edition = 5", "edition = 5, errors = { limit = 5 }")
        self.assertIn("job errors", self.command("plan", self.one.file("sent.lua", limited)))
        said = self.deploy()
        self.assertIn("job edition", said)
        self.assertNotIn("job errors", said)

    def test_new_code_that_fails_on_old_records_is_a_question(self):
        self.start()
        self.begin()
        self.assertRegex(self.deploy(extra=FAILING, code=4),
                         r"fails on 1 record .*seven.* table checked \[switch-newly-parked\]")
        self.feed()
        self.expect()

    def test_an_answer_does_not_cover_a_question_that_comes_later(self):
        self.start()
        self.deploy()
        self.feed(6)
        self.expire()
        self.feed()
        self.expect()
        for options, code in (((), "deploy-removes-data"), (("--accept",), "switch-newly-parked")):
            self.assertIn(code, self.deploy(*options, minutes=0, extra=FAILING, code=4))
        self.deploy("--accept", minutes=0, extra=FAILING)

    @needs_test_build
    def test_a_build_that_stops_is_abandoned(self):
        self.start(fail="carry_stage=eio@3")
        self.begin()
        self.assertIn("the job keeps its old code", self.deploy(least=30, code=1))
        self.until("the status says so", lambda: "abandoned" in self.problems())
        self.feed()
        self.expect()
        self.restart()
        self.expect()
        self.assertNotIn("rebuild", self.versions())
        self.deploy(least=30)
        self.expect()

    @needs_test_build
    def test_a_build_needs_room(self):
        self.start(fail="deploy_disk_full")
        self.begin()
        self.assertIn("MiB are free", self.deploy(least=30, code=1))
        self.deploy(reversed=True)

    def test_a_change_in_place_retries_failed_records(self):
        self.shop = Shop(extra=LOWER % "s.id == 7 and s.note:lower() or 'ok'")
        self.start()
        self.deploy()
        self.feed(8)
        self.one.wait_job("shop", lambda j: j["parked"] == 1)
        self.assertIn("applied in place", self.deploy(extra=LOWER % "'ok'"))
        self.expect()
        self.until("each is published once",
                   lambda: sorted(r["id"] for r in self.consume("refunds")) == list(range(8)))

    def test_a_numbered_job_drops_a_table_with_the_advised_option(self):
        def numbered(shop):
            return shop.code(self.tag).replace("edition = 5", "edition = 4")

        self.start(file=numbered(self.shop))
        self.feed()
        self.expect()
        self.shop = Shop(minutes=0)
        path = self.one.file("shop.lua", numbered(self.shop))
        self.assertIn("--drop-removed", self.command("deploy", path, code=1))
        self.command("reload", "shop", "--drop-removed")
        self.expect()

    def test_a_numbered_job_keeps_its_number_and_its_refusals(self):
        numbered = self.shop.code(self.tag).replace("edition = 5", "edition = 4, version = 3")
        self.start(file=numbered)
        self.feed()
        self.expect()
        changed = self.one.file("sent.lua", numbered.replace(">= 0", ">= 30"))
        self.assertIn("version = 4", self.command("deploy", changed, code=1))
        self.assertIn("without `version`", self.command("deploy", changed, "--accept", code=1))
        self.assertIn("applied in place", self.deploy())
        self.assertEqual(self.files(), ["3.db"])
        self.deploy(least=30)
        self.expect()
        self.roll_back(Shop())
        self.roll_back(Shop())
        self.feed()
        self.expect()
        self.assertNotIn("automatic", self.versions())

    def test_a_numbered_version_catches_up_after_the_first_automatic_one(self):
        self.start(file=self.shop.code(self.tag).replace("edition = 5", "edition = 4, version = 3"))
        self.feed()
        self.expect()
        self.deploy(least=30)
        self.feed()
        self.expect()
        self.roll_back(Shop())
        self.assertEqual(self.versions()["rebuild"]["order"], "rollback")
        self.feed()
        self.expect()
        self.deploy(least=40)
        self.expect()

    def test_a_numbered_version_that_cannot_catch_up_is_refused(self):
        self.start(file=self.shop.code(self.tag).replace("edition = 5", "edition = 4, version = 3"))
        self.feed()
        self.expect()
        self.deploy(least=30)
        self.feed()
        self.expect()
        self.expire()
        self.assertIn("cannot catch up", self.command("rollback", "shop", code=1))
        self.feed()
        self.expect()
        self.assertEqual(self.problems(), "")

    @needs_test_build
    def test_control_without_inherited_ids_a_moved_branch_is_recomputed(self):
        self.shop = Shop(peaks=True)
        self.start(fail="positional_ids")
        self.begin()
        self.assertNotIn("applied in place", self.deploy(reversed=True))

    @needs_test_build
    def test_control_unnoticed_losses_are_no_question_before_the_build(self):
        self.start(fail="deploy_ignores_losses")
        self.begin()
        self.expire()
        self.assertNotIn("deploy-from-now", self.deploy(least=30, code=4))


class Reach(Case):
    """Edits whose effect on stored results is easy to overlook."""

    TABLE = "local t = table 't' 'id integer primary key, n integer'\n"

    def given(self, body, **records):
        self.start("--topic=a=1", "--topic=b=1", "--topic=out=1")
        self.send(body)
        for topic, ids in records.items():
            self.read_at = self.one.produce(topic, *({"id": i, "n": i} for i in ids))
            if f"from '{topic}'" in body:
                self.ids()

    def send(self, body, *options, code=0):
        file = self.one.file("j.lua", "job 'j' { edition = 5 }\n" + self.TABLE + body)
        return self.command("deploy", file, *options, code=code)

    def ids(self, table="t"):
        done = self.one.leat("query", "j", f"select id from {table} order by 1", "--csv",
                             "--min-position", self.read_at)
        return [int(word) for word in done.out.split()[1:]]

    def lose(self, topic):
        with self.one.connect() as c:
            self.assertEqual(c.delete_records(topic, 0, -1), 0)

    def test_a_table_forgets_a_writer_that_is_removed(self):
        self.given("from 'b' :into(t) from 'a' :into(t)", b=[1], a=[2])
        self.assertIn("table t is recomputed", self.send("from 'a' :into(t)"))
        self.assertEqual(self.ids(), [2])

    def test_the_rows_from_a_former_input_are_not_lost_unasked(self):
        self.given("from 'a' :into(t)", a=[1])
        self.lose("a")
        self.assertIn("table t", self.send("from 'b' :into(t)", code=4))

    def test_a_new_join_with_a_table_that_cannot_be_replayed_asks(self):
        self.given("from 'a' :into(t)", b=[1], a=[1])
        self.lose("a")
        said = self.send("from 'a' :into(t) from 'b' :join(t, { as = 'x', on = 'id' })"
                         " :into(table 'u' 'id integer primary key')", code=4)
        self.assertRegex(said, r"table u depends on table t.*\[deploy-misses-rows\]")

    def test_a_new_input_publishes_nothing_of_its_past(self):
        self.given("from 'a' :into(t)", b=[1], a=[2])
        self.assertIn("do not reach topic out", self.send("from 'a' :into(t) from 'b' :to 'out'"))
        self.one.produce("b", {"id": 3})
        self.assertEqual(self.until("it is published", lambda: self.one.consume("out")),
                         [{"id": 3}])
        self.assertIn("[deploy-skips-events]",
                      self.send("from 'a' :into(t) from 't.sales' :to 'out'", code=4))

    def test_a_new_table_gets_a_timer_that_earlier_code_has_fired(self):
        timers = ("local s = from 'a' { time = 'at', idle = false } :by 'id' :process {"
                  " on = function(v, ctx) ctx:timer('t', ctx.time + %d) end,"
                  " timer = function(_, ctx) return { id = ctx.key } end } s :to 'out'")

        def send(n, at):
            self.read_at = self.one.produce("a", {"id": n, "at": at})
            self.ids()

        self.given(timers % 10)
        send(1, 1000)
        self.send(timers % 60)
        send(2, 1020)
        self.send("from 'b' :into(table 'u' 'id integer primary key') " + timers % 60)
        self.send("from 'b' :into(table 'u' 'id integer primary key') " + timers % 60
                  + " s :into(t)", "--accept")
        send(3, 2000)
        self.assertEqual(self.ids(), [1, 2])
        self.one.settled("j")
        self.assertEqual(self.one.consume("out"), [{"id": 1}, {"id": 2}])

    def test_a_misspelt_topic_does_not_stall_the_job(self):
        self.given("from 'a' :into(t)", a=[1])
        self.assertRegex(self.send("from 'a' :into(t) from 'bb' :to 'out'", code=4),
                         r"topic bb, which does not exist.*\[deploy-topic-missing\]")

    def test_a_rollback_to_a_numbered_job_asks_before_it_mixes_results(self):
        self.start("--topic=a=1")
        self.command("deploy", self.one.file(
            "j.lua", f"job 'j' {{ edition = 4 }} {self.TABLE} from 'a' :into(t)"))
        self.read_at = self.one.produce("a", {"id": 1})
        self.assertEqual(self.ids(), [1])
        self.send("from 'a' :where 'id > 5' :into(t)", "--from-now")
        self.assertIn("[deploy-from-now]", self.command("rollback", "j", code=4))
        self.command("rollback", "j", "--accept")
        self.read_at = self.one.produce("a", {"id": 2})
        self.assertEqual(self.ids(), [1, 2])


class Files(Case):
    def edit_file(self, **changes):
        self.shop = dataclasses.replace(self.shop, **changes)
        self.one.file("shop.lua", self.shop.code(self.tag))

    def begin_with_file(self, command="serve"):
        self.start(command=command, file=self.shop.code(self.tag))
        self.feed(30)
        self.expect()

    def test_saving_under_leat_run(self):
        self.begin_with_file("run")
        self.edit_file(least=30, peaks=True)
        self.expect()

    def test_a_reload_a_signal_and_a_start_decide_alike(self):
        self.begin_with_file()
        self.edit_file(least=10)
        self.assertIn("table shops is recomputed", self.command("reload", "shop"))
        self.expect()
        self.edit_file(least=20)
        self.one.process.send_signal(signal.SIGHUP)
        self.expect()
        self.edit_file(least=30, peaks=True)
        self.restart()
        self.expect()
        self.restart()
        self.assertEqual(self.versions()["runs"], 4)

    def test_a_question_about_the_file_is_in_the_status(self):
        self.begin_with_file()
        self.expire()
        running = self.shop
        self.edit_file(minutes=0)
        edited, self.shop = self.shop, running
        self.command("reload", "shop", code=4)
        for _ in range(2):
            self.until("the status has it", lambda: "leat switch shop --accept" in self.problems())
            self.feed()
            self.expect()
            self.restart()
        self.assertIn("[deploy-removes-data]", self.command("switch", "shop", code=4))
        self.command("switch", "shop", "--accept")
        self.shop = edited
        self.expect()
        self.until("the problem ends", lambda: "switch" not in self.problems())

    def test_a_switch_deploys_an_edited_file(self):
        self.begin_with_file()
        self.edit_file(least=10)
        self.assertIn("cannot be held", self.command("switch", "shop", "--hold", code=1))
        self.assertIn("table shops is recomputed", self.command("switch", "shop"))
        self.expect()
        self.assertNotIn("deployed", self.command("switch", "shop"))
        self.expire()
        self.edit_file(minutes=0)
        # The first answer comes before its question, so it is refused.
        self.assertIn("no longer has table", self.command("switch", "shop", "--accept", code=1))
        self.command("switch", "shop", "--accept")
        self.expect()

    @needs_test_build
    def test_a_switch_fails_for_a_broken_file_and_repeats_an_abandoned_build(self):
        self.start(fail="carry_stage=eio@3", file=self.shop.code(self.tag))
        self.feed(30)
        self.expect()
        self.one.file("shop.lua", "job 'shop' {")
        self.command("switch", "shop", code=1)
        self.edit_file(least=30)
        self.assertIn("the job keeps its old code", self.command("reload", "shop", code=1))
        self.until("the status says so", lambda: "abandoned" in self.problems())
        self.assertIn("deployed", self.command("switch", "shop"))
        self.expect()

    def test_a_switch_follows_a_file_that_gains_and_loses_its_version(self):
        def save(version):
            self.one.file("shop.lua", self.shop.code(self.tag).replace(
                "edition = 5", f"edition = 5, version = {version}"))

        self.begin_with_file()
        save(1)
        self.assertIn("already running", self.command("switch", "shop", code=1))
        save(7)
        self.command("switch", "shop")
        self.assertEqual(self.versions()["runs"], 7)
        self.edit_file(least=10)
        self.command("switch", "shop")
        self.assertEqual(self.versions()["runs"], 8)
        self.expect()

    def test_a_switch_refuses_a_file_that_a_command_has_overridden(self):
        self.begin_with_file()
        self.edit_file(least=30)
        self.deploy()
        self.command("switch", "shop")
        self.roll_back(Shop())
        self.assertIn("`leat reload shop`", self.command("switch", "shop", code=1))
        self.expect()
        self.command("reload", "shop")
        self.shop = Shop(least=30)
        self.command("switch", "shop")
        self.expect()

    def test_a_switch_beside_an_overridden_file_is_only_for_a_build(self):
        self.shop = Shop(extra=FINAL % 2)
        self.begin_with_file()
        self.deploy(extra=FINAL % 5, code=4)
        self.one.file("shop.lua", "job 'shop' {")
        self.assertIn("abandoned", self.roll_back(self.shop))
        self.assertIn("shop.lua:1", self.command("switch", "shop", code=1))
        self.edit_file()
        self.deploy(extra=FINAL % 5, code=4)
        self.assertIn("has taken over", self.command("switch", "shop", "--accept"))

    def test_a_switch_rolls_forward_to_the_version_in_the_file(self):
        self.begin_with_file()
        self.one.file("shop.lua", self.shop.code(self.tag).replace(
            "edition = 5", "edition = 5, version = 7"))
        for command, version in ("switch", 7), ("rollback", 1), ("switch", 7):
            self.command(command, "shop")
            self.assertEqual(self.versions()["runs"], version)

    def test_a_rollback_outlasts_the_file(self):
        self.begin_with_file()
        self.edit_file(least=30)
        self.command("reload", "shop")
        self.roll_back(Shop())
        self.restart()
        self.feed()
        self.expect()
        self.assertNotIn("rebuild", self.versions())


class FilesOfShards(Files):
    options = ("--shards", "shop=2")


@needs_test_build
class Kills(Case):
    """After a kill at each step, either code runs, and the status says which."""

    BUILD = ("deploy_decided", "deploy_applied", "deploy_stored",
             *(f"carry_stage@{n}" for n in range(1, 8)), "switch_resting", "switch_at_rest",
             "switch_level", "switch_copied", "switch_stored", "switch_ended", "switch_started")
    IN_PLACE = ("deploy_decided", "reload_start", "upgrade_stage@1", "upgrade_stage@7",
                "deploy_applied", "deploy_stored")
    # How often a start passes these, for each shard.
    AT_START = (("reload_start", 1), ("deploy_applied", 1), ("deploy_stored", 1),
                ("upgrade_stage", 7))

    def code_that_runs(self, candidates):
        """Waits for the end of any build, and returns the code that the server shows."""
        def has_settled():
            shards = [self.versions(i) for i in range(self.versions().get("shards", 1))]
            return all(v.get("rebuild", {"state": "switched"})["state"] == "switched"
                       and v["runs"] == shards[0]["runs"] for v in shards)

        self.until("no build is left", has_settled)
        text = self.one.request("GET", "/v1/jobs/shop/source?shard=0").json["text"]
        return next(shop for shop in candidates if shop.code(self.tag) == text)

    def kill_at(self, point, verb, **changes):
        name, _, passage = point.partition("@")
        shards = self.versions().get("shards", 1)
        passage = shards * dict(self.AT_START).get(name, 0) + int(passage or 1)
        self.restart(f"{name}=kill@{passage}")
        old, new = self.shop, dataclasses.replace(self.shop, **changes)
        target = ("rollback", "shop") if verb == "rollback" else ("deploy", self.save(new))
        self.assertNotEqual(leat(*target, "--data", self.one.data, code=None).code, 0, point)
        self.one.process.wait(60)
        self.restart()
        self.shop = self.code_that_runs([old, new])
        self.feed(4)
        self.expect()
        if self.shop == old:
            leat(*target, "--data", self.one.data)
            self.shop = new

    def test_a_kill_of_the_server_during_a_build(self):
        self.start()
        self.begin()
        for i, point in enumerate(self.BUILD):
            self.kill_at(point, "deploy", least=i + 1)
        self.expect()

    def test_a_kill_of_the_server_during_a_change_in_place(self):
        self.start()
        self.begin()
        for i, point in enumerate(self.IN_PLACE):
            self.kill_at(point, "deploy", reversed=i % 2 == 0,
                         extra=f"view 'v{i}' 'select 1 as n'")
        self.expect()

    def test_a_kill_of_the_server_during_a_rollback(self):
        self.start()
        self.begin()
        for point in self.BUILD:
            if not point.startswith("carry_stage"):
                self.deploy(least=30)
                self.kill_at(point, "rollback", least=0)
        self.expect()

    def test_a_kill_of_the_command_changes_nothing(self):
        self.start()
        self.begin()
        for i, point in enumerate(("deploy_decided", "carry_stage", "switch_resting",
                                   "switch_stored", "switch_started")):
            self.restart(f"report,{point}=stop@1")
            old, new = self.shop, dataclasses.replace(self.shop, least=i + 1)
            with subprocess.Popen([binary(), "deploy", self.save(new), "--data", self.one.data],
                                  stdout=subprocess.DEVNULL) as command:
                self.one.await_failpoint(point)
                command.kill()
            await_stop(self.one.process)
            self.one.process.send_signal(signal.SIGCONT)
            # Both may have the same results, and the build may not have begun yet.
            self.until("the new code runs", lambda o=old, n=new: self.code_that_runs([o, n]) == n)
            self.shop = new
            self.feed(4)
            self.expect()


class KillsOfShards(Kills):
    options = ("--shards", "shop=2")


if __name__ == "__main__":
    main()
