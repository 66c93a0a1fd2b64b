#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares leat's permission checks with those of Apache Kafka and its StandardAuthorizer.

    kafka_permissions.py           queries leat; differences must be listed in README.md
    kafka_permissions.py --accept  saves leat's differences, after that list was updated
    kafka_permissions.py --record  queries a real Kafka and records its responses again
    kafka_permissions.py --live    compares with a real Kafka instead of the recorded responses

Every principal of answers/kafka_permission_requests.py sends every request there. A response is
reduced to its error codes, names, authorized operations, and to whether it has ids and data.
answers/permissions_kafka.txt has Kafka's, and answers/permissions_leat.txt those that differ.
"""

import re
import sys
import tempfile
from fnmatch import fnmatch
from pathlib import Path
from types import SimpleNamespace

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients.answers import kafka_permission_requests as q
from tests.support.kafka_acl_client import CODEC, PASSWORD, Client, error_codes, server_with_acls
from tests.support.runner import BUILD
from tests.support.server import ROOT, until

KAFKA_FILE = ROOT / "tests/interop/clients/answers/permissions_kafka.txt"
LEAT_FILE = ROOT / "tests/interop/clients/answers/permissions_leat.txt"
DOCS = ROOT / "tests/interop/clients/README.md"
PRINCIPALS = [q.SUPER, *q.USERS]
TRANSIENT = {14, 15, 16, 51}  # a coordinator is loading, or busy with the previous request
NAMES = {"name", "topic", "topic_name", "group_id", "key", "transactional_id", "resource_name"}
# Fields of which only the presence is compared.
CONTENTS = {"records", "configs", "members", "assignment", "api_keys", "brokers"}
IGNORED = {"active_producers", "aborted_transactions", "node_endpoints"}
# Lists of everything are reduced to these names.
LISTED = {*q.EXISTING, "in.shared", "out.shared"}
LISTINGS = re.compile(r"List(Groups|Transactions|Config)|DescribeLogDirs|(Metadata|.*Part).* all")
KAFKA_SETTINGS = f"""
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.plaintext.plain.sasl.jaas.config=\
org.apache.kafka.common.security.plain.PlainLoginModule required username="{q.SUPER}" \
password="{PASSWORD}" {" ".join(f'user_{user}="{PASSWORD}"' for user in PRINCIPALS)};
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{q.SUPER};User:ANONYMOUS
group.consumer.session.timeout.ms=300000
group.consumer.max.session.timeout.ms=300000
"""


# --- querying a server ---


def digest(value, user, listing):
    """Returns the parts of a response that depend on permissions, as text."""
    if isinstance(value, list):
        items = sorted(filter(None, (digest(item, user, listing) for item in value)))
        return f"[{', '.join(items)}]" if items else ""
    if not isinstance(value, dict):
        return ""
    names = [v for key, v in value.items() if key in NAMES and v]
    if listing and names and names[0] not in LISTED:
        return ""
    words = [re.sub(rf"^(in|out)\.{user}\b", r"\1.USER", name) for name in names]
    for key, v in value.items():
        if key.endswith("error_code"):
            words.append(f"configs:{v}" if key == "topic_config_error_code" else str(v))
        elif key.endswith("authorized_operations") and v >= 0:
            words.append(f"operations:{v:#x}")
        elif key == "topic_id" and any(v):
            words.append("id")
        elif key in ("committed_offset", "high_watermark", "offset", "node_id") and v >= 0:
            words.append(key)
        elif key in CONTENTS and v:
            words.append(key)
        elif key not in IGNORED:
            words.append(digest(v, user, listing))
    return " ".join(filter(None, words))


def ask(client, api, version, body):
    def settled():
        response = client.ask(api, version, body)
        assert response is not None, f"{api} v{version} closes the connection"
        return None if TRANSIENT & set(error_codes(response)) else [response]

    return until(f"a coordinator serves {api}", settled)[0]


def set_up(admin, principals):
    """Creates the ACLs and the data. Returns the ids of the topics, and the producers."""

    def succeed(api, version, body):
        response = ask(admin, api, version, body)
        assert not any(error_codes(response)), (api, response)
        return response

    def is_there():
        topics = [{"name": name} for name in ids]
        found = admin.ask("Metadata", 12, {"topics": topics, "allow_auto_topic_creation": False})
        ends = admin.ask("ListOffsets", 7, {"topics": q.each({}, topics=q.EXISTING)})
        return not any(error_codes([found, ends]))

    admin.create_acls(q.ACLS)
    ids = admin.add_topics(q.EXISTING + [t for user in principals for t in q.own_topics(user)])
    until("the broker has the topics, and thus the ACLs, that the controller has", is_there)
    return ids, q.prepare(succeed, principals)


def query(port, admin, principals):
    """Returns the digest of each response, by the name of the request and the principal."""
    ids, producers = set_up(admin, principals)
    table = {}
    for user in principals:
        client = admin if user == q.SUPER else Client(port, user)
        for what, api, version, body in q.requests(user, ids, producers):
            name = f"{api} v{version} {what}".strip()
            response = ask(client, api, version, body)
            if what == "creating":  # Kafka reports a topic as unknown until it has created it
                response["topics"] = [
                    {"name": t["name"], "error_code": 29 if t["error_code"] == 29 else 0}
                    for t in response["topics"]
                ]
            assert (name, user) not in table, name
            table[name, user] = digest(response, user, LISTINGS.match(name) is not None)
        if client is not admin:
            client.close()
    return table


def of_kafka():
    sys.path.insert(0, str(ROOT / "tests" / "bench"))
    import kafka_peer

    why = kafka_peer.why_not()
    if why:
        raise SystemExit(f"Kafka cannot run: {why}")
    with tempfile.TemporaryDirectory() as directory:
        bench = SimpleNamespace(dir=directory, saw=lambda command: None, fresh=lambda _: directory)
        with kafka_peer.Kafka(bench, more=KAFKA_SETTINGS) as kafka:
            with Client(kafka.port, q.SUPER) as admin:
                return query(kafka.port, admin, PRINCIPALS)


def of_leat(principals, fail=""):
    with server_with_acls(fail) as (server, admin):
        admin.add_users(q.USERS)
        served = {api["api_key"] for api in admin.ask("ApiVersions", 0, {})["api_keys"]}
        table = query(server.kafka_port, admin, principals)
    asked = {name.split()[0] for name, _ in table} | {"SaslHandshake", "SaslAuthenticate"}
    missing = [name for name, api in CODEC.apis.items() if api.key in served and name not in asked]
    assert not missing, f"kafka_permission_requests.py has no request for {missing}"
    return table


# --- the tables ---


def rows(table):
    """Returns lines of request, principals and digest; principals with equal digests share one."""
    users = {}
    for (name, user), text in table.items():
        users.setdefault((name, text), []).append(user)
    return sorted(f"{name}\t{' '.join(who)}\t{text}" for (name, text), who in users.items())


def save(path, title, table):
    lines = [f"# {title}; written by tests/interop/clients/kafka_permissions.py", *rows(table)]
    path.write_text("".join(f"{line}\n" for line in lines))


def load(path):
    lines = [line.split("\t") for line in path.read_text().splitlines() if line[0] != "#"]
    return {(name, user): text for name, who, text in lines for user in who.split()}


def documented():
    """Returns the patterns of the requests whose responses may differ."""
    section = DOCS.read_text().split("## Differences in permissions\n")[1].split("\n## ")[0]
    cells = [line.split("|")[-2] for line in section.splitlines() if line.startswith("|")]
    return [pattern for cell in cells for pattern in re.findall(r"`([^`]+)`", cell)]


def mismatches(kafka, leat):
    """Returns leat's responses that are neither Kafka's nor an accepted difference."""
    expected = kafka | load(LEAT_FILE)
    return {
        key: f"\n  expected {expected.get(key)}\n  leat     {text}"
        for key, text in leat.items()
        if text != expected.get(key)
    }


def undocumented(different):
    names, patterns = {name for name, _ in different}, documented()
    return [
        f"{name} differs, but is not in {DOCS.name}"
        for name in sorted(names)
        if not any(fnmatch(name, pattern) for pattern in patterns)
    ] + [
        f"'{pattern}' is in {DOCS.name}, but there is no difference"
        for pattern in patterns
        if not any(fnmatch(name, pattern) for name in names)
    ]


def main():
    kafka = of_kafka() if {"--record", "--live"} & set(sys.argv) else load(KAFKA_FILE)
    if "--record" in sys.argv:
        save(KAFKA_FILE, "Apache Kafka's responses", kafka)
    leat = of_leat(PRINCIPALS)
    different = {key: text for key, text in leat.items() if text != kafka.get(key)}
    if "--accept" in sys.argv:
        save(LEAT_FILE, "Deliberate differences (README.md)", different)
    findings = rows(mismatches(kafka, leat)) + undocumented(different)
    if BUILD != "release":
        caught = mismatches(kafka, of_leat(["nobody"], "acl_always_allows"))
        print(f"the negative control changes {len(caught)} responses")
        if not caught:
            findings.append("the negative control, which allows everything, is not caught")
    print("\n".join(findings))
    print(
        f"{len(leat) // len(PRINCIPALS)} requests by {len(PRINCIPALS)} principals: "
        f"{len(different)} of {len(leat)} responses differ, {len(findings)} findings"
    )
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
