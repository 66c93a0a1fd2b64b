# SPDX-License-Identifier: Apache-2.0
"""The operator, who does only what leat says: the advice in a message, or a problem's runbook."""

import json
import re
import shutil
from collections import Counter
from contextlib import suppress

from tests.lifecycle.machines import Machine, Unavailable
from tests.lifecycle.oracle import Violation

# Advice that has been followed this often in one episode does not work.
TRIES_MAX = 3


class Operator:
    def __init__(self, life):
        self.life = life
        self.followed: Counter[tuple] = Counter()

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
        if not self.follow(m, last_words):
            if not self.may_try(m, "restart, as a service manager does"):
                raise Violation("alive", f"{m} exits, with no advice that works: {last_words}")
            self.restart(m)

    def attend_to_problems(self, m: Machine):
        for problem in self.life.clients.status(m)["problems"]:
            if problem["code"] == "time-ahead":
                self.set_time_back(m, problem["job"])
            elif problem["code"] == "outbox-old":
                self.admit_future_records(m)
            elif self.follow(m, problem["sentence"]):
                return

    def set_time_back(self, m: Machine, job: str):
        """Follows the runbook. The services' timeouts are far shorter than 10 minutes."""
        self.admit_future_records(m)
        if not self.may_try(m, f"set the time of {job} back"):
            return
        accept = ["--accept"] if "--accept" in m.admin("time", job) else []
        try:
            m.admin("time", "set-back", job, "--move", "10m", *accept, "--reason", "a wrong clock")
        except Unavailable as refusal:
            if "leat nodes raise" in str(refusal):
                m.admin("nodes", "raise")
            raise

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


def is_named(m: Machine, message: str) -> bool:
    if found := re.search(r"data directory of node (\d+)", message):
        with suppress(OSError, ValueError):
            return json.loads((m.data / "node").read_text())["node"] == int(found[1])
    return str(m.data) in message


def empty_directory(m: Machine, _: re.Match):
    shutil.rmtree(m.data)


def remove_job(m: Machine, match: re.Match):
    shutil.rmtree(m.data / match["path"], ignore_errors=True)


# The sentences that the operator understands. Each action is done on the stopped server.
ADVICE = [
    (
        r"empty (it|(the|its|this) (data )?directory)|with an empty (data )?directory",
        empty_directory,
    ),
    (r"(remove|delete|move) \S*?(?P<path>jobs/[\w/]+)", remove_job),
    (r"(?P<path>jobs/[\w/]+)/base is damaged; remove its directory", remove_job),
]
