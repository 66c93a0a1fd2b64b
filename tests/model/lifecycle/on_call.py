# SPDX-License-Identifier: Apache-2.0
"""The operator, who does only what leat says: the advice in a message, or a problem's runbook."""

import json
import re
import shutil
from collections import Counter, defaultdict
from contextlib import contextmanager, suppress
from functools import partial
from itertools import count
from pathlib import Path

from tests.model.lifecycle.deployer import Deployer
from tests.model.lifecycle.edits import Version
from tests.model.lifecycle.machines import Machine, Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.support.server import Result

# Advice that has been followed this often in one episode does not work.
TRIES_MAX = 3
MINUTE_MS = 60_000
# The words by which leat announces that a job's topics may get records a second time.
# The services' records keep their timestamps, so a warning about those does not apply.
REPEATS = (
    r"may repeat(?! if [\w ]+ timestamps change)"
    r"|may create duplicates|(publishes [\w ]+|published) again"
)


class Operator:
    def __init__(self, life):
        self.life = life
        self.deployer = Deployer(self)
        self.followed: Counter[tuple] = Counter()
        self.recovering: set[str] = set()  # the jobs that are known to have lost recent files
        self.has_lost_rows: set[str] = set()  # those of them whose losses the model knows
        self.has_decided = False  # whether `leat restore --finish` has left nothing to do
        self.rolled_back: set[int] = set()  # versions, whose numbers no two jobs share
        self.trusts_clocks = False
        self.fault = None  # of a machine, which interrupts commands
        self.decisions: dict[tuple, dict] = {}  # about parked records, by job and position
        self.clock_errors: dict[str, list[int]] = defaultdict(list)  # in ms, by misdated job

    def work(self, reads_status: bool) -> bool:
        """Attends to every machine. Returns whether it has done something."""
        before = self.followed.total()
        for m in self.life.hosting.machines:
            if m.process and m.process.poll() is not None:
                self.attend_to_exit(m)
        if reads_status and self.life.clients.token:
            for m in self.life.healthy():
                with suppress(Unavailable):
                    self.attend_to_problems(m)
        return self.followed.total() > before

    def may_try(self, m: Machine, action: str) -> bool:
        attempt = (m, action, id(self.life.active))
        if self.followed[attempt] == TRIES_MAX:
            return False
        self.followed[attempt] += 1
        self.life.note(f"the operator, on {m}: {action}")
        return True

    def attend_to_exit(self, m: Machine):
        code, last_words = m.process.returncode, "\n".join(m.log().splitlines()[-4:])
        if code < 0:
            raise Violation("alive", f"{m} has crashed with signal {-code}: {last_words}")
        if m in self.life.sick:
            return
        if "--serve-unerased" in last_words and self.life.service.customers.may_keep:
            self.command(m, "restore", "--serve-unerased")
        if not self.follow(m, last_words):
            if not self.may_try(m, "restart, as a service manager does"):
                raise Violation("alive", f"{m} exits, with no advice that works: {last_words}")
            self.restart(m)

    def attend_to_problems(self, m: Machine):
        status = self.life.clients.status(m)
        for job in status["jobs"]:
            for table in job.get("incomplete", {}).get("tables", []):
                with self.life.model() as service:
                    service.allow_incomplete(job["job"], table)
        for problem in status["problems"]:
            if problem["code"] == "time-ahead":
                self.set_time_back(m, problem["job"])
            elif problem["code"] == "outbox-old":
                self.admit_future_records(m)
            elif problem["code"] == "clock-skew" and self.trusts_clocks:
                return self.end_hold(m)
            elif problem["code"] == "parked":
                self.decide_again(m, problem["job"])
            elif problem["job"] in self.recovering:
                self.reconcile(m, problem)
            elif self.follow(m, problem["sentence"]):
                return

    def end_hold(self, m: Machine):
        """Follows the runbook for a clock that has jumped ahead and is right."""
        if self.may_try(m, "delete the file `clock`"):
            m.kill()
            (m.data / "clock").unlink(missing_ok=True)
            self.restart(m)

    def parked(self, m: Machine, job: str) -> dict[tuple, int]:
        """Returns the ids of a job's parked records, by job and position."""
        items = self.life.clients.get(m, f"/v1/parked?job={job}&state=final")["items"]
        return {(job, i["topic"], i["partition"], i["offset"]): i["id"] for i in items}

    def remember(self, m: Machine, decision: dict):
        for position, record in self.parked(m, decision["job"]).items():
            if record == decision["id"]:
                self.decisions[position] = decision

    def decide_again(self, m: Machine, job: str):
        """Repeats decisions that were lost with a database. A rebuild also forgets a retry, whose
        record may fail again, but it must keep a skip and an edit."""
        for position, record in self.parked(m, job).items():
            decision = self.decisions.get(position)
            is_forgotten = decision and (job in self.recovering or decision["do"] == "retry")
            if is_forgotten and self.may_try(m, f"{decision['do']} {position} again"):
                self.life.clients.request(m, "/v1/parked/decisions", 30, decision | {"id": record})

    def reconcile(self, m: Machine, problem: dict):
        """Runs the first of a problem's commands that leat does not refuse. The model allows the
        repeats that the sentence announces for it."""
        job, sentence = problem["job"], problem["sentence"]
        logged = m.log().rpartition(f"{job}: if its lost")[2].partition("\n")[0]
        doubts = logged if "the log has all" in sentence else sentence
        if "lost unless they were published" in doubts and job not in self.has_lost_rows:
            with self.life.model() as service:
                service.allow_lost_rows(job)
            self.has_lost_rows.add(job)
        for offer in re.finditer(rf"leat (\w+ (match|accept|resume) {job}( [\w.]+)?)", sentence):
            if self.has_decided:
                raise Violation("advice", f"a restore needs a second command: {sentence}")
            if not self.may_try(m, offer[0]):
                continue
            self.life.note(f"because: {sentence}")
            if self.command(m, *offer[1].split(), "--reason", "lost files").code:
                continue
            with self.life.model() as service:
                for place in stale_places(doubts):
                    service.allow_stale_rows(job, place)
                if offer[2] == "accept" and offer[3] and "appends that may repeat" in sentence:
                    service.allow_repeats(job, "appended")
                elif re.search(REPEATS, sentence[offer.end() :].partition("`leat ")[0]):
                    service.allow_repeats(job, "topic")
            return

    def end_matching(self, m: Machine):
        """Follows the advice of a job that still looks for records, once all outputs are whole."""
        for job in self.life.clients.status(m)["jobs"]:
            if job["job"] in self.recovering and job.get("reason") == "repeats-left":
                self.reconcile(m, {"job": job["job"], "sentence": job["why"]})

    def set_time_back(self, m: Machine, job: str):
        """Follows the runbook. The services' longest timeout is 90 days."""
        self.admit_future_records(m)
        self.correct_readers(m, job)
        if not self.may_try(m, f"set the time of {job} back"):
            return
        words = ("time", "set-back", job, "--move", "90d", "--reason", "a wrong clock")
        try:
            if (result := m.run(*words, "--data", str(m.data))).code:
                if job == "customers" and "overrules later writes" in result.out:
                    self.life.service.customers.allow_misdated_rows()
                m.admin(*words, *["--accept"] * ("--accept" in result.err))
        except Unavailable as refusal:
            if "leat nodes raise" in str(refusal):
                m.admin("nodes", "raise")
            raise

    def correct_readers(self, m: Machine, job: str):
        """Lets the jobs that read a job's events subtract the error of the clock from them."""
        service, known = self.life.service, self.clock_errors[job]
        if job not in service.readers:
            return
        error_ms = json.loads(m.admin("time", job, "--json"))["ahead_ms"]
        if error_ms and all(abs(error_ms - ms) > 10 * MINUTE_MS for ms in known):
            known.append(error_ms)
            for reader in service.readers[job]:
                if (version := service.versions[reader]).is_automatic:
                    self.deployer.deploy(reader, version, "file", ["--from-now"], set())
                else:
                    self.reload(reader, version, "file")
                self.command(m, "dlq", "retry", reader, "--class", "ahead")

    def admit_future_records(self, m: Machine):
        advice = r"(message\.timestamp\.after\.max\.ms) of topic ([\w.-]+)"
        for setting, topic in re.findall(advice, m.admin("status")):
            if self.may_try(m, f"raise {setting} of {topic}"):
                self.life.hosting.brokers[0].admin("topics", "set", topic, f"{setting}={10**12}")
                raise Unavailable("the status may name a further topic")

    def follow(self, m: Machine, message: str) -> bool:
        """Follows advice on the machine that it names, or else on the one that gave it."""
        m = next((n for n in self.life.hosting.nodes if is_named(n, message)), m)
        for pattern, action in ADVICE:
            if (match := re.search(pattern, message, re.I)) and self.may_try(m, match[0]):
                m.kill()
                action(m, match)
                self.restart(m)
                return True
        return False

    def restart(self, m: Machine):
        m.kill()
        self.life.hosting.start(m)

    # --- changes ---

    def text_of(self, job: str, version: Version) -> str:
        service = self.life.service
        text = version.text((service.folder / f"{job}.lua").read_text(), service.edits)
        if job in self.life.in_edition_4 and "edition = " not in text:
            text = text.replace("{ version = ", "{ edition = 4, version = ", 1)
        for writer, errors in self.clock_errors.items():
            if errors:
                source = f'from "{writer}.events"'
                text = text.replace(source, f'{source} {{ time = "{corrected_time(errors)}" }}')
        return text

    def save(self, job: str, version: Version):
        """Writes a job's file on every node."""
        for m in self.life.hosting.nodes:
            m.write(f"{job}.lua", self.text_of(job, version))

    def checkout(self, job: str, version: Version) -> list[str]:
        """Writes a job's file where no server reads it. Returns the words that deploy it."""
        folder, text = self.life.folder / "checkout", self.text_of(job, version)
        shutil.copytree(self.life.service.folder, folder, dirs_exist_ok=True)
        (folder / f"{job}.lua").write_text(text)
        params = [p for p in self.life.hosting.options[1::2] if f'"{p.split("=")[0]}"' in text]
        return ["deploy", str(folder / f"{job}.lua"), *(f"--param={p}" for p in params)]

    def provide(self, job: str, version: Version, by: str):
        """Gives leat the code of a version to switch to."""
        if by == "deploy":
            self.reload(job, version, by)
        else:
            self.save(job, version)

    @contextmanager
    def interrupted_by(self, fault):
        """Lets a fault hit the first attempt at each command."""
        self.fault, self.interrupted = fault, set()
        try:
            yield
        finally:
            self.fault = None

    def command(self, m: Machine, *args: str) -> Result:
        run = partial(m.run, *args, "--data", str(m.data))
        if self.fault and args not in self.interrupted:
            self.interrupted.add(args)
            run = partial(self.life.interrupt, run, self.fault)
        result = run()
        self.life.note(f"{m}: leat {' '.join(args)}: exit {result.code} {result.err.strip()}")
        return result

    def terminal(self) -> Machine:
        """Returns the machine for a command that any node accepts."""
        self.life.choose("leader")
        return self.life.rng.choice(self.life.healthy())

    def reload(self, job: str, version: Version, by: str) -> bool:
        """Deploys code. Returns whether leat has said that the stored rows stay as they are."""
        if version.is_automatic:
            self.deployer.deploy(job, version, by, [], set())
            return False
        if by == "file":
            self.save(job, version)
        words, options = ["reload", job] if by == "file" else self.checkout(job, version), []

        def attempt():
            result = self.command(m := self.terminal(), *words, *options)
            if result.code and "`leat nodes raise`" in result.err:
                m.admin("nodes", "raise")
            if result.code and not options and "--from-now" in result.out + result.err:
                options.append("--from-now")
            if result.code:
                raise Unavailable(str(result))

        self.life.wait("advice", attempt)
        return bool(options)

    def has_settled_on(self, job: str, number: int) -> bool:
        m, path = self.terminal(), f"/v1/jobs/{job}/versions"
        shards = range(self.life.clients.get(m, f"{path}?shard=0").get("shards", 1))
        return all(self.life.clients.get(m, f"{path}?shard={i}")["runs"] == number for i in shards)

    def switch(self, command: str, job: str, number: int) -> bool:
        """Switches or rolls back to a version. Returns whether leat has asked for --accept."""
        options, attempts = [], count()

        def attempt():
            # A rollback that has lost its response may be complete, and a second goes further.
            if command == "rollback" and next(attempts) and self.has_settled_on(job, number):
                return
            result = self.command(self.terminal(), command, job, "--json", *options)
            reports = [json.loads(line) for line in result.out.splitlines() if line.strip()]
            if result.code == 4 and not options:
                held = [r["rebuild"] for r in reports if "rebuild" in r]  # a shard may be done
                self.life.note(f"because: {[rebuild['sentence'] for rebuild in held]}")
                options.append("--accept")
            if result.code:
                raise Unavailable(str(result))
            runs = {report["runs"] for report in reports}
            if runs != {number} and runs <= self.rolled_back:
                raise Violation("advice", f"{command} returns to a version that was rolled back")
            if runs != {number}:
                raise Violation("advice", f"{command} gives the versions {runs}, not {number}")

        self.life.wait("advice", attempt)
        return bool(options)

    def restore(
        self, backups: Path, job: str, m: Machine | None = None, erasures: Path | None = None
    ) -> bool:
        """Restores a job, or "all", on `m` or the first node. Returns whether sinks are paused."""
        options = [] if job == "all" else ["--job", job]
        options += ["--erasures", str(erasures)] if erasures else []
        m = m or self.life.hosting.nodes[0]
        result = self.command(m, "restore", str(backups), "--json", *options)
        if result.code:
            raise Violation("advice", str(result))
        self.has_decided = "finish" in json.loads(result.out)  # older releases lack the command
        return not self.has_decided and json.loads(result.out).get("sinks_paused", False)

    def purge(self, job: str, *options: str) -> dict:
        """Runs `leat purge` until it prints a report, which may name what stays."""

        def attempt():
            result = self.command(m := self.terminal(), "purge", job, *options, "--json")
            if "`leat nodes raise`" in result.err + result.out:
                m.admin("nodes", "raise")
            if result.code not in (0, 4):
                raise Unavailable(str(result))
            return json.loads(result.out)

        return self.life.wait("advice", attempt)

    def accept_restore(self, m: Machine):
        """Takes the one decision. The model allows the repeats that are announced as certain."""
        result = self.command(m, "restore", "--finish", "--accept", "--reason", "lost", "--json")
        with self.life.model() as service:
            for step in json.loads(result.out or "{}").get("steps", []):
                for place in stale_places(step["message"]):
                    service.allow_stale_rows(step["job"], place)
                if step["effect"] == "repeats" and step["on"] != "input":
                    kind = "topic" if step["on"] == "outputs" else "appended"
                    service.allow_repeats(step["job"], kind)
        if result.code:  # it has left out a job, such as one that has no owner yet
            raise Unavailable(str(result))

    def await_restore(self):
        """Waits for the recovery. The model allows the repeats of a matching that has failed."""

        def attempt():
            report = json.loads(self.life.choose("leader").admin("restore", "--finish", "--json"))
            if report["recovering"]:
                raise Unavailable(str(report))

        self.life.wait("advice", attempt)
        log = "".join(m.log() for m in self.life.hosting.nodes)
        with self.life.model() as service:
            for job in set(re.findall(r"([\w-]+)[/\w]*: as decided, records may repeat", log)):
                service.allow_repeats(job, "topic")

    def resume_sinks(self, job: str):
        """Resumes the HTTP sinks after a restore, since the receiver remembers all ids."""
        if any(j.name == job and "webhook" in j.features for j in self.life.service.jobs):
            words = ("outbox", "resume", job, "--reason", "restored")
            self.life.wait("advice", lambda: self.life.choose("leader").admin(*words))


def stale_places(message: str) -> list[str]:
    """Returns where the message says that the changes of a view may leave stale rows."""
    phrases = {
        "topic": "in topics of views.* leave stale rows|may now differ from view",
        "receiver": "may miss changes and deletions|receiver may keep outdated or deleted rows",
    }
    return [place for place, phrase in phrases.items() if re.search(phrase, message)]


def corrected_time(errors_ms: list[int]) -> str:
    """Returns the runbook's expression, with a case for each error of the clock."""
    expression, smaller_ms = "$time", 0
    for ms in sorted(errors_ms):
        expression = f"$time > $now + {smaller_ms + MINUTE_MS} and $time - {ms} or {expression}"
        smaller_ms = ms
    return expression


def is_named(m: Machine, message: str) -> bool:
    if found := re.search(r"data directory of node (\d+)", message):
        with suppress(OSError, ValueError):
            return json.loads((m.data / "node").read_text())["node"] == int(found[1])
    return str(m.data) in message


def empty_directory(m: Machine, _: re.Match):
    shutil.rmtree(m.data)


def remove_job(m: Machine, match: re.Match):
    shutil.rmtree(m.data / match["path"], ignore_errors=True)


def remove_file(m: Machine, match: re.Match):
    (m.data / match["path"]).unlink(missing_ok=True)


# The sentences that the operator understands. Each action is done on the stopped server.
ADVICE = [
    (
        r"empty (it|(the|its|this) (data )?directory)|with an empty (data )?directory",
        empty_directory,
    ),
    (r"(remove|delete|move) \S*?(?P<path>jobs/[\w/]+)", remove_job),
    (r"(?P<path>jobs/[\w/]+)/base is damaged; remove its directory", remove_job),
    (r"(?P<path>jobs/[\w/]+/submitted) is damaged[^:]*: remove it", remove_file),
]
