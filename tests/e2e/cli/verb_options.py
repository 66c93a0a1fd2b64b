#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tries every option with every verb: it must be refused, be warned of, or have an effect.

An option has an effect if it changes the exit code, the output or the state afterwards. Most get a
value that is invalid, which a verb can notice only by reading the option.
"""
import re
import shlex
import shutil
import sys
import unittest
from dataclasses import dataclass, field
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, free_port, leat, main, until

JOB = 'job "j" { version = 1, edition = 4 } from "in" :to "out"'
FAILING = """job "p" { version = 1, edition = 4, errors = { retry = {} } }
from "bad" { key = "id" } :into(table "t" [[ id text primary key, n integer check (n > 0) ]],
                                { id = "id", n = "n" })"""
HOOKS = """job "h" { version = 1, edition = 4 }
local seen = table "seen" [[ id text primary key ]]
from "bad" :into(seen, { id = "id" })
seen:changes() :http "crm" """
SCHEMA = '{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}'
CLOSED = f"127.0.0.1:{free_port()}"
VALUES = {"--format": "csv", "--http": CLOSED, "--brokers": f"{CLOSED} --timeout 1",
          "--registry": f"http://{CLOSED}", "--file": "missing/file", "--dir": "job.lua/dir"}
INVALID = "%/%"

# The options whose effect shows only on a terminal, or in a state that this test does not create.
EVERYWHERE = {"--help", "--color", "--no-pager"}
READERS = "--http --token-file --ca-file"
UNSEEN = {
    "token remove": "--yes",
    "user remove": "--yes",
    "acl remove": "--yes --force --topic --group --transactional-id --cluster",
    "groups reset": "--yes",
    "nodes status": "--format",
    "nodes recover": "--confirm",
    "time set-back": "--accept --reason --yes",
    "topics": READERS,
    "topics describe": READERS,
    "topics delete": f"--yes {READERS}",
    "topics readers": "--client --client-file",
    "transactions describe": "--format",
    "backup": "--reread",
    "schema config": "--reset",
    "schema register": "--force",
    "schema delete": "--yes",
    "schema import": "--user --password-file --ca --registry --ca-file --format",
    "dlq edit": "--force --bytes",
    "dlq retry": "--overwrite --render --behind",
    "dlq undo": "--edited",
    "dlq skip": "--yes",
    "dlq export": "--json",
    "outbox --in": "--in",
    "outbox send": "--reason --dry-run",
    "outbox drop": "--yes",
    "outbox backfill": "--reason --wait",
    "outbox repair": "--dry-run --reason --yes",
}


@dataclass
class Verb:
    """A verb's operands and options, and the commands that prepare and show what it changes."""
    line: str = ""
    before: list[str] = field(default_factory=list)
    state: str = ""


ACL = "--allow-principal User:u --topic in"
NO_ACLS = "acl remove --topic in --resource-pattern-type any --yes"
TOKEN, USER = ["token remove t", "token add t --read j"], ["user remove u", "user add u --generate"]
UNDO = ["dlq undo p 1"]
EDITED = [*UNDO, "dlq edit p 1 edited.json"]
RULING = "query h 'select reason from _leat_rulings order by id desc limit 1'"
# The key "" stands for the command without a verb.
VERBS = {
    "token": {"list": Verb("", TOKEN),
              "add": Verb("t --read j", TOKEN[:1], "token list"),
              "rotate": Verb("t", [*TOKEN, "token rotate t"]),
              "end-overlap": Verb("t", TOKEN),
              "remove": Verb("t", TOKEN)},
    "user": {"list": Verb("", USER),
             "add": Verb("u", USER[:1]),
             "password": Verb("u", USER),
             "remove": Verb("u", USER)},
    "acl": {"list": Verb("", [f"acl add {ACL}"]),
            "add": Verb(ACL, [NO_ACLS]),
            "remove": Verb("--topic in --yes", [NO_ACLS, f"acl add {ACL}"])},
    "groups": {"list": Verb(), "show": Verb("g"), "": Verb("g"),
               "reset": Verb("g --to oldest --topic in")},
    "nodes": {"status": Verb(), "add": Verb(CLOSED), "remove": Verb("2"), "lead": Verb("2"),
              "raise": Verb(), "recover": Verb(), "secret": Verb("scratch/secret")},
    "time": {"": Verb("j"), "set-back": Verb("j --reason test")},
    "tls": {"init": Verb("--dir scratch"),
            "client": Verb("c --dir scratch", ["tls init --dir scratch"]),
            "renew": Verb("--dir scratch", ["tls init --dir scratch"]),
            "revoke": Verb("admin --dir scratch", ["tls init --dir scratch"])},
    "topics": {"": Verb("in"), "describe": Verb("in"), "readers": Verb("in"),
               "settings": Verb("in"),
               "create": Verb("t", ["topics delete t"], "topics settings t"),
               "set": Verb("t -c segment.ms=60000", ["topics delete t", "topics create t"],
                           "topics settings t"),
               "delete": Verb("t", ["topics create t"])},
    "transactions": {"list": Verb(), "describe": Verb("x"), "abort": Verb("x")},
    "backup": {"": Verb("scratch/b"), "list": Verb("backups"), "verify": Verb("backups"),
               "remove": Verb("scratch/b 1", ["backup scratch/b"])},
    "schema": {"list": Verb(), "show": Verb("s"), "config": Verb("s", ["schema config s --reset"]),
               "check": Verb("s.avsc"), "register": Verb("s.avsc"), "diff": Verb("s s.avsc"),
               "pull": Verb("s", ["schema pull s"]),
               "delete": Verb("d --yes", ["schema register s.avsc --subject d"]),
               "import": Verb(f"ftp://{CLOSED}")},
    "dlq": {"list": Verb("p"), "show": Verb("p --key a"), "causes": Verb("p"), "export": Verb("p"),
            "retry": Verb("p 2"), "edit": Verb("p 1 edited.json", UNDO),
            "undo": Verb("p 1", EDITED),
            "skip": Verb("p 1 --reason test", UNDO, "dlq list p --skipped")},
    "inputs": {"": Verb("j"), "resume": Verb("h bad --reason test", state=RULING)},
    "outbox": {"pause": Verb("h crm", state=RULING), "": Verb("h", ["outbox pause h"]),
               "--in": Verb(), "resume": Verb("h crm", state=RULING), "send": Verb("j"),
               "drop": Verb("h crm --reason test", ["outbox drop h crm --reason empty"], RULING),
               "accept": Verb("h", state=RULING), "match": Verb("h", state=RULING),
               "backfill": Verb("h crm"), "repair": Verb("h crm")},
    "storage": {"": Verb("j")},
}

server = Server("--topic", "in=1", "--topic", "out=1", "--topic", "bad=1",
                settings=f'return {{ sinks = {{ crm = {{ http = "http://{CLOSED}/" }} }} }}')


def run(line: str) -> tuple[int, str, str]:
    done = leat(*shlex.split(line), stdin="a-long-password\n", code=None, cwd=server.folder)
    return done.code, done.out, done.err


def setUpModule() -> None:
    server.args += [server.file("job.lua", JOB), server.file("p.lua", FAILING),
                    server.file("h.lua", HOOKS)]
    server.file("edited.json", '{"id": "a", "n": -2}')
    server.file("s.avsc", SCHEMA)
    server.start()
    Path(server.file("token", server.token)).chmod(0o600)
    server.produce("in", {})
    server.produce("bad", {"id": "a", "n": -1}, {"id": "b", "n": -1}, key="id")
    until("the records are parked", lambda: len(server.get("/v1/parked?job=p").json["items"]) == 2)
    with server.connect() as c:
        until("the offset is committed", lambda: c.offset_commit("g", "in", 0, 0) == 0)
    for line in "schema register s.avsc", "backup backups":
        leat(*line.split(), cwd=server.folder)


def tearDownModule() -> None:
    server.close()


def outcome(command: str, verb: Verb, option: str = "") -> tuple[int, str, str]:
    """Runs a verb from its initial state, and masks what differs between runs."""
    scratch = Path(server.folder, "scratch")
    shutil.rmtree(scratch, ignore_errors=True)
    scratch.mkdir()
    for line in verb.before:
        run(line)
    code, out, err = run(f"{command} {verb.line} {option}")
    out += run(verb.state)[1] if verb.state else ""
    return code, re.sub(r" *\S*\d[^\s,]* *", "#", out), re.sub(r"\d+", "#", err)


def options_of(command: str) -> dict[str, str]:
    """Returns each option of a command, and how it is tried."""
    found = re.findall(r"^ +(?:-\w, )?(--[\w-]+)( \S)?", leat(command, "--help").out, re.M)
    return {name: f"{name} {VALUES.get(name, INVALID)}" if value else name for name, value in found}


class Options(unittest.TestCase):
    def test_every_verb_is_tried(self) -> None:
        for command in re.findall(r"^  ([a-z]+)  ", leat("--help").out, re.M):
            usage = leat(command, "--help").out.partition("[options]")[2].partition("\n\n")[0]
            verbs = set(re.findall(r"(?<![\w.-])[a-z][a-z-]+(?![\w.-])", usage))
            if command != "completion":  # its words are operands
                self.assertLessEqual(verbs, set(VERBS.get(command, {})), command)

    def test_no_option_is_ignored_silently(self) -> None:
        ignored = []
        for command, verbs in VERBS.items():
            options = options_of(command)
            # --ca-file needs TLS, which a command does not use with the admin token.
            https = (f"--registry https://127.0.0.1:{server.registry_port}" if command == "schema"
                     else f"--http https://{server.http} --token-file token")
            for name, verb in verbs.items():
                called = f"{command} {name}".strip()
                usual = outcome(called, verb)
                self.assertEqual(outcome(called, verb), usual, f"{called} is not repeatable")
                skipped = EVERYWHERE.union(UNSEEN.get(called, "").split())
                for option in options.keys() - skipped:
                    beside = https if option == "--ca-file" else ""
                    without = outcome(called, verb, beside) if beside else usual
                    if outcome(called, verb, f"{beside} {options[option]}") == without:
                        ignored.append(f"{called} {option}")
        self.assertFalse(ignored, ", ".join(ignored))

    def test_an_option_that_a_release_ignored_only_warns(self) -> None:
        for line, option in (("token rotate w", "--deploy j"), ("backup list backups", "--keep 1"),
                             ("groups show g", "--yes"), ("time j", "--accept"),
                             ("dlq list p", "--dry-run"), ("dlq undo p 2", "--reason x"),
                             ("inputs j", "--from 0"), ("storage j", "--wait 1s"),
                             ("query j 'select 1'", "--anyway"),
                             ("query j 'select 1'", "--wait 10"),
                             ("job j --source", "--format csv")):
            run("token add w --read j")
            code, _, err = run(f"{line} {option}")
            self.assertEqual(code, 0, err)
            self.assertIn(f"warning: {option.split()[0]} is ignored", err)
        self.assertEqual(run("token rotate w --read j")[0], 2)
        self.assertEqual(run("groups g --to oldest")[0], 2)
        self.assertEqual(run("backup more --format json")[2], "")


if __name__ == "__main__":
    main()
