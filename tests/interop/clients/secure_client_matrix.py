#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs real Kafka clients against a server with TLS, logins and ACLs, and prints a matrix.

    secure_client_matrix.py                        everything
    secure_client_matrix.py sarama java-4 plain    these clients in these scenarios

The matrix is summarized in README.md. LEAT is the path of the binary.
"""

import argparse
import os
import re
import subprocess
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients import client_commands as commands
from tests.interop.clients.client_driver_control import PATIENCE_S, Driver, StepError
from tests.interop.clients.scenario_fixture import kill, same
from tests.support.secured_server import SecuredServer, password_of
from tests.support.server import free_port, until

SESSION_S = 2
REFUSAL = "Authentication failed: invalid user name or password"


@dataclass(frozen=True)
class Errors:
    """Patterns of a library's own errors for a wrong password and for missing permissions."""

    password: str
    topic: str
    group: str
    only_logged: str = ""  # the one of these that it logs, while the caller gets a generic error


LIBRDKAFKA = Errors(
    f"SASL authentication error: {REFUSAL}",
    "Topic authorization failed",
    "Group authorization failed|FindCoordinator response error: permission denied",
)
NODE_RDKAFKA = Errors("authentication failure", "[Tt]opic authorization failed", LIBRDKAFKA.group)
JAVA = Errors(
    f"SaslAuthenticationException: {REFUSAL}",
    "TopicAuthorizationException",
    "GroupAuthorizationException",
)
KAFKA_PYTHON = Errors(
    "SaslAuthenticationFailedError",
    "TopicAuthorizationFailedError",
    "GroupAuthorizationFailedError",
    only_logged="password",
)
# Bare tokens cannot carry an error, so this version only sees the connection close.
KAFKA_PYTHON_2 = Errors("NoBrokersAvailable", KAFKA_PYTHON.topic, KAFKA_PYTHON.group)
KAFKAJS = Errors(
    f"KafkaJSSASLAuthenticationError: .*{REFUSAL}",
    "Not authorized to access topics",
    "Not authorized to access group",
    only_logged="group",
)
FRANZ = Errors(
    "SASL_AUTHENTICATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED"
)
SARAMA = Errors(
    "SASL Authentication failed",
    "not authorized to access this topic",
    "not authorized to access this group",
)

# The name on the command line: the title, a function for the driver's command, and its errors.
CLIENTS = {
    "java-4": ("Java", partial(commands.java, commands.KAFKA_4, "Driver"), JAVA),
    "java-3": ("Java", partial(commands.java, commands.KAFKA_3, "Driver"), JAVA),
    "c": ("librdkafka", partial(commands.c, True), LIBRDKAFKA),
    "c-debian": ("librdkafka", partial(commands.c, False), LIBRDKAFKA),
    "kcat": ("kcat", partial(commands.kcat, True), LIBRDKAFKA),
    "kcat-debian": ("kcat", partial(commands.kcat, False), LIBRDKAFKA),
    "confluent": (
        "confluent-kafka",
        partial(commands.python, "drive_confluent.py"),
        LIBRDKAFKA,
    ),
    "confluent-debian": (
        "confluent-kafka",
        partial(commands.debian_python, "drive_confluent.py"),
        LIBRDKAFKA,
    ),
    "node-rdkafka": ("node-rdkafka", partial(commands.node_rdkafka, True), NODE_RDKAFKA),
    "node-rdkafka-debian": ("node-rdkafka", partial(commands.node_rdkafka, False), NODE_RDKAFKA),
    "kafka-python": (
        "kafka-python",
        partial(commands.python, "drive_kafka_python.py"),
        KAFKA_PYTHON,
    ),
    "kafka-python-debian": (
        "kafka-python",
        partial(commands.debian_python, "drive_kafka_python.py"),
        KAFKA_PYTHON_2,
    ),
    "kafkajs": ("kafkajs", commands.kafkajs, KAFKAJS),
    "franz-go": ("franz-go", partial(commands.go, "franz"), FRANZ),
    "sarama": ("sarama", partial(commands.go, "sarama"), SARAMA),
}


class Fixture:
    """One client's server, which has a listener for each kind of login, and its drivers."""

    def __init__(self, name):
        self.title, self.command, self.errors = CLIENTS[name]
        fields = {
            "anonymous": "tls = true, auth = false",
            "cleartext": 'tls = false, auth = { by = { "scram" } }',
            "certificate": 'tls = true, auth = { by = { "cert" } }',
            "expiring": f'tls = true, auth = {{ by = {{ "scram" }}, session = "{SESSION_S}s" }}',
        }
        self.ports = {listener: free_port() for listener in fields}
        listeners = (f'{{ at = "127.0.0.1:{self.ports[k]}", {v} }}' for k, v in fields.items())
        self.server = SecuredServer(
            *(f"--topic=t.{topic}=1" for topic in (*SCENARIOS, "secret", "read-only")),
            "--verbose",
            kafka=", ".join(listeners),
            settings='broker = { ["group.initial.rebalance.delay.ms"] = 0 }',
        )
        self.ports["default"] = self.server.kafka_port
        self.log = Path(self.server.folder, "secrets", "clients.log")
        self.processes = []

    def add_users(self):
        self.server.add_user("app")
        self.server.add_certificate("app")
        allow = [f"--allow-principal=User:{user}" for user in ("app", "CN=app", "ANONYMOUS")]
        allow.append("--resource-pattern-type=prefixed")
        self.server.leat("acl", "add", *allow, "--operation=read", "--topic=t.", "--group=g.")
        self.server.leat("acl", "add", *allow, "--operation=write", "--topic=t.")
        deny = ("acl", "add", "--deny-principal=User:*")
        self.server.leat(*deny, "--topic=t.secret")
        self.server.leat(*deny, "--topic=t.read-only", "--operation=write")

    def driver(self, listener="default", mechanism=None, password=None):
        variables = {} if listener == "cleartext" else {"CA": self.server.ca}
        if listener == "certificate":
            variables["CERT"] = self.server.tls_file("app.pem")
            variables["KEY"] = self.server.tls_file("app.key")
        if mechanism is not None:
            variables |= {"MECHANISM": mechanism, "USER": "app"}
            variables["PASSWORD"] = password or password_of("app")
        with self.log.open("a") as log:
            process = subprocess.Popen(
                [*self.command(), f"127.0.0.1:{self.ports[listener]}"],
                env=os.environ | {f"CLIENT_{name}": value for name, value in variables.items()},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                process_group=0,
            )
        self.processes.append(process)
        return Driver(process)

    def stop_drivers(self):
        while self.processes:
            kill(self.processes.pop())


# --- scenarios; each returns the text of its cell ---


def produce(driver, topic, pair="k:v"):
    driver("producer", "none", "plain")
    return driver("send", topic, 0, pair)


def subscribe(driver, topic, group):
    driver("subscribe", topic, group, "classic", "read_uncommitted", "auto")


def next_records(driver):
    return until("a record is consumed", lambda: driver("poll"), PATIENCE_S)


def round_trip(name, driver):
    same("the offset", produce(driver, f"t.{name}"), ["0"])
    subscribe(driver, f"t.{name}", f"g.{name}")
    same("the records", next_records(driver), ["0:0:k:v:h=v"])
    return "yes"


def expect_error(f, kind, action):
    """Runs an action that must fail with the library's error of this kind. Returns the cell."""
    pattern = getattr(f.errors, kind)
    f.log.write_text("")
    with ThreadPoolExecutor(1) as pool:
        outcome = pool.submit(action)
        try:
            if kind == f.errors.only_logged:
                until(f"{pattern} is logged", lambda: re.search(pattern, f.log.read_text()))
                return "logged"
            error = outcome.exception()
        finally:
            f.stop_drivers()
    if not isinstance(error, StepError) or not re.search(pattern, str(error)):
        raise AssertionError(f"{error!r} instead of {pattern}")
    return "own error"


def wrong_password(f):
    for mechanism in ("SCRAM-SHA-512", "PLAIN"):
        driver = f.driver(mechanism=mechanism, password=password_of("somebody-else"))
        cell = expect_error(f, "password", partial(produce, driver, "t.wrong-password"))
        until("the reason is logged", lambda m=mechanism: f"{m} login of" in f.server.trace())
    return "no reason" if f.errors is KAFKA_PYTHON_2 else cell


def no_permission(f):
    def consume(driver):
        subscribe(driver, "t.no-permission", "secret")
        next_records(driver)

    def driver():
        return f.driver(mechanism="SCRAM-SHA-256")

    expect_error(f, "topic", partial(produce, driver(), "t.read-only"))
    cell = expect_error(f, "group", partial(consume, driver()))
    if f.errors is KAFKA_PYTHON_2:  # it drops the error of a Metadata response with one topic
        return "partly"
    expect_error(f, "topic", partial(produce, driver(), "t.secret"))
    return cell


def expiry(f):
    """Consumes for longer than a login lasts. A client renews it, or is closed and reconnects."""
    driver = f.driver("expiring", "SCRAM-SHA-256")
    round_trip("expiry", driver)
    end = time.monotonic() + 2.5 * SESSION_S
    while time.monotonic() < end:
        same("the records", driver("poll"), [])
    same("the offset", produce(f.driver("anonymous"), "t.expiry", "k:later"), ["1"])
    same("the records", next_records(driver), ["0:1:k:later:h=v"])
    log = Path(f.server.trace_path).read_text()
    if "renewed its login" in log:
        return "renews"
    assert "the login has expired" in log, "the login was neither renewed nor ended"
    return "reconnects"


# Failed logins come last, because they throttle the address.
SCENARIOS = {
    "tls": lambda f: round_trip("tls", f.driver("anonymous")),
    "scram-256": lambda f: round_trip("scram-256", f.driver(mechanism="SCRAM-SHA-256")),
    "scram-512": lambda f: round_trip("scram-512", f.driver(mechanism="SCRAM-SHA-512")),
    "scram-no-tls": lambda f: round_trip("scram-no-tls", f.driver("cleartext", "SCRAM-SHA-512")),
    "plain": lambda f: round_trip("plain", f.driver(mechanism="PLAIN")),
    "certificate": lambda f: round_trip("certificate", f.driver("certificate")),
    "expiry": expiry,
    "no-permission": no_permission,
    "wrong-password": wrong_password,
}


def run_scenario(f, name, scenario):
    began, remark = time.monotonic(), ""
    f.log.write_text("")
    try:
        cell = SCENARIOS[scenario](f)
    except (AssertionError, StepError, OSError):
        cell = "FAILED"
        remark = f"\n{traceback.format_exc()}--- client\n{f.log.read_text()[-2000:]}"
        remark += f"\n--- server\n{f.server.trace()[-2000:]}"
    f.stop_drivers()
    print(f"{name} {scenario}: {cell} ({time.monotonic() - began:.0f} s){remark}", flush=True)
    return cell


def run_client(name, scenarios):
    """Returns the client's row of the matrix."""
    f = Fixture(name)
    with f.server:
        try:
            f.add_users()
            title = " ".join([f.title, *f.driver("anonymous")("version")])
            return [title, *(run_scenario(f, name, scenario) for scenario in scenarios)]
        finally:
            f.stop_drivers()


def main():
    known = [*CLIENTS, *SCENARIOS]
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(known))
    parser.add_argument("--jobs", type=int, default=3, help="clients at a time (3)")
    given = parser.parse_args()
    if unknown := set(given.names) - set(known):
        parser.error(f"no client or scenario {', '.join(unknown)}; there are {', '.join(known)}")
    scenarios = [name for name in SCENARIOS if name in given.names] or list(SCENARIOS)
    clients = [name for name in CLIENTS if name in given.names] or list(CLIENTS)
    with ThreadPoolExecutor(given.jobs) as pool:
        rows = list(pool.map(partial(run_client, scenarios=scenarios), clients))
    for row in (["client", *scenarios], ["---"] * (len(scenarios) + 1), *rows):
        print(f"| {' | '.join(row)} |")
    return 1 if any("FAILED" in row for row in rows) else 0


if __name__ == "__main__":
    sys.exit(main())
