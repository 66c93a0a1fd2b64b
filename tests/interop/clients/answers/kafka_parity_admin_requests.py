# SPDX-License-Identifier: Apache-2.0
"""Requests for kafka_equivalence.py: configs, their effects, and other admin APIs."""

from collections.abc import Callable

from tests.interop.clients.answers.kafka_parity_all_requests import (
    Asker,
    Fields,
    create,
    offsets_body,
    produce_body,
    put,
)
from tests.support.raw_kafka import batch
from tests.support.server import until

TOPIC, BROKER = 2, 4
SET, DELETE, APPEND = 0, 1, 2
LONG_AGO, FAR_AHEAD = 1000, 1 << 50


def configs(settings: dict[str, str]) -> list[Fields]:
    return [{"name": name, "value": value} for name, value in settings.items()]


def ready(ask: Asker, topic: str, settings: dict[str, str] | None = None, n: int = 1) -> bytes:
    """Creates a topic, waits until its n partitions are served, and returns its id."""
    def is_served(partition: int) -> bool:
        answer = ask("", "ListOffsets", 7, offsets_body(topic, -1, partition))
        return answer["topics"][0]["partitions"][0]["error_code"] == 0
    id_ = create(ask, topic, num_partitions=n, configs=configs(settings or {}))
    until(f"{topic} is served", lambda: all(is_served(p) for p in range(n)))
    return id_


def describe_body(kind: int, resource: str, names: list[str] | None, synonyms: bool) -> Fields:
    asked = {"resource_type": kind, "resource_name": resource, "configuration_keys": names}
    return {"resources": [asked], "include_synonyms": synonyms}


def alter_body(kind: int, resource: str, name: str, value: str | None, how: int = SET) -> Fields:
    change = {"name": name, "value": value, "config_operation": how}
    return {"resources": [{"resource_type": kind, "resource_name": resource, "configs": [change]}]}


def all_settings(ask: Asker) -> None:
    ready(ask, "all", {"segment.bytes": "2000000", "min.insync.replicas": "1"})
    ask("DescribeConfigs of all that a topic has", "DescribeConfigs", 4,
        describe_body(TOPIC, "all", None, False))
    ask("DescribeConfigs of the broker", "DescribeConfigs", 4, describe_body(BROKER, "1", [
        "log.cleanup.policy", "log.cleaner.backoff.ms", "log.retention.hours", "message.max.bytes",
        "log.message.timestamp.type", "producer.id.expiration.ms", "compression.type"], True))
    ask("DescribeConfigs of all brokers", "DescribeConfigs", 4,
        describe_body(BROKER, "", ["message.max.bytes"], False))


def layers(ask: Asker) -> None:
    """Sets a config at each level in turn, then removes it again."""
    own, default = "delete.retention.ms", "log.cleaner.delete.retention.ms"
    body = describe_body(TOPIC, "layers", [own], True)

    def change(what: str, place: tuple[int, str, str], value: str | None, then: str) -> None:
        ask(f"IncrementalAlterConfigs {what}", "IncrementalAlterConfigs", 1,
            alter_body(*place, value, SET if value else DELETE))
        until("the change is in force", lambda: then == ask(
            "", "DescribeConfigs", 4, body)["results"][0]["configs"][0]["value"])
        ask(f"DescribeConfigs after it {what}", "DescribeConfigs", 4, body)

    ready(ask, "layers")
    change("sets for all nodes", (BROKER, "", default), "3", "3")
    change("sets for the node", (BROKER, "1", default), "2", "2")
    change("sets for the topic", (TOPIC, "layers", own), "1", "1")
    change("deletes for the topic", (TOPIC, "layers", own), None, "2")
    change("deletes for the node", (BROKER, "1", default), None, "3")
    change("deletes for all nodes", (BROKER, "", default), None, "86400000")
    for what, wrong in {
            "another broker": alter_body(BROKER, "7", default, "1"),
            "the broker, to a bad value": alter_body(BROKER, "1", default, "soon"),
            "the broker, in hours": alter_body(BROKER, "1", "log.retention.hours", "1"),
            "the broker, with no such setting": alter_body(BROKER, "1", "no.such", "1"),
            "the broker, with num.partitions": alter_body(BROKER, "1", "num.partitions", "3"),
            "the broker, to a longer list":
                alter_body(BROKER, "1", "log.cleanup.policy", "compact", APPEND)}.items():
        ask(f"IncrementalAlterConfigs of {what}", "IncrementalAlterConfigs", 1,
            {**wrong, "validate_only": True})


def topics_of_frameworks(ask: Asker) -> None:
    """Creates topics with the configs that Kafka Streams and Connect give their internal topics."""
    for what, settings in {
            "repartition": {"cleanup.policy": "delete", "segment.bytes": "52428800",
                            "retention.ms": "-1", "message.timestamp.type": "CreateTime"},
            "windows": {"cleanup.policy": "compact,delete", "retention.ms": "172800000"},
            "versions": {"cleanup.policy": "compact", "min.compaction.lag.ms": "86400000"},
            "connect": {"cleanup.policy": "compact", "min.insync.replicas": "1",
                        "unclean.leader.election.enable": "false"},
            "history": {"cleanup.policy": "delete", "retention.ms": str(2**63 - 1),
                        "retention.bytes": "-1"}}.items():
        ready(ask, f"f.{what}", settings)
        ask(f"DescribeConfigs of a topic for {what}", "DescribeConfigs", 4,
            describe_body(TOPIC, f"f.{what}", list(settings), False))


def rules_for_records(ask: Asker) -> None:
    keyed, mixed = [(b"k", b"v")], [(b"k", b"v"), (None, b"v"), (b"", b"v"), (None, None)]
    for topic, settings in {
            "compacted": {"cleanup.policy": "compact"},
            "both": {"cleanup.policy": "delete, compact"},
            "recent": {"message.timestamp.before.max.ms": "86400000",
                       "message.timestamp.after.max.ms": str(2**63 - 1)},
            "stamped": {"message.timestamp.type": "LogAppendTime",
                        "message.timestamp.before.max.ms": "0"}}.items():
        ready(ask, topic, {"retention.ms": "-1", **settings})
        for what, records in {"with keys": batch(keyed), "without keys": batch(mixed),
                              "of long ago": batch(keyed * 2, timestamp=LONG_AGO),
                              "of no time": batch(keyed, timestamp=-1),
                              "of the far future": batch(mixed, timestamp=FAR_AHEAD)}.items():
            ask(f"Produce to '{topic}' records {what}", "Produce", 9, produce_body(topic, records))
        ask(f"DeleteRecords of '{topic}'", "DeleteRecords", 2, {"timeout_ms": 60000, "topics": [
            {"name": topic, "partitions": [{"partition_index": 0, "offset": 1}]}]})


def pages(ask: Asker) -> None:
    ready(ask, "zz.a", n=3)
    ready(ask, "zz.b")
    both = ["zz.b", "zz.a"]
    for what, (names, limit, cursor) in {
            "of two topics": (both, 9, None), "of one twice": (["zz.b"] * 2, 9, None),
            "of unknown topics": (["zz.none", "a b"], 9, None),
            "up to the middle of a topic": (both, 2, None), "with no room": (both, 0, None),
            "up to the end of a topic": (both, 3, None), "up to the end": (both, 4, None),
            "from the middle": (both, 1, ("zz.a", 1)), "of all from": ([], 9, ("zz.a", 2)),
            "from beyond a topic": (both, 9, ("zz.a", 7)),
            "from a topic that is not named": (both, 9, ("m", 0)),
            "from a negative partition": (both, 9, ("zz.a", -1))}.items():
        ask(f"DescribeTopicPartitions {what}", "DescribeTopicPartitions", 0, {
            "topics": [{"name": name} for name in names], "response_partition_limit": limit,
            "cursor": cursor and {"topic_name": cursor[0], "partition_index": cursor[1]}})
    ask("ListConfigResources v0", "ListConfigResources", 0, {})
    for kinds in ([], [TOPIC], [BROKER], [16, 32], [TOPIC, 6]):
        ask(f"ListConfigResources of {' and '.join(map(str, kinds)) or 'all kinds'}",
            "ListConfigResources", 1, {"resource_types": kinds})


def replicas(ask: Asker) -> None:
    ready(ask, "rep", n=2)
    put(ask, "rep", batch([(b"k", b"v")]))
    named = [{"topic": "rep", "partitions": [0, 1, 2]}, {"topic": "rep.none", "partitions": [0]}]
    for v in ask.versions("DescribeLogDirs"):
        ask(f"DescribeLogDirs v{v}", "DescribeLogDirs", v, {"topics": named})
    ask("DescribeLogDirs of no topics", "DescribeLogDirs", 4, {"topics": []})
    for v in ask.versions("ElectLeaders"):
        ask(f"ElectLeaders v{v}", "ElectLeaders", v, {"topic_partitions": named})
    for v in ask.versions("AlterPartitionReassignments"):
        for partition, to in ((0, [1]), (0, [2]), (0, [1, 1]), (0, []), (0, None), (2, [1])):
            moved = [{"partition_index": partition, "replicas": to}]
            ask(f"AlterPartitionReassignments v{v} of {partition} to {to}",
                "AlterPartitionReassignments", v,
                {"topics": [{"name": "rep", "partitions": moved}]})
    ask("ListPartitionReassignments", "ListPartitionReassignments", 0,
        {"topics": [{"name": "rep", "partition_indexes": [0, 5]}]})


def access(ask: Asker) -> None:
    anything = {"resource_type_filter": 1, "operation": 1, "permission_type": 1}
    acl = {"resource_type": TOPIC, "resource_name": "t", "principal": "User:a", "host": "*",
           "operation": 3, "permission_type": 3}
    for v in ask.versions("DescribeAcls"):
        ask(f"DescribeAcls v{v}", "DescribeAcls", v, anything)
        ask(f"CreateAcls v{v}", "CreateAcls", v, {"creations": [acl]})
        ask(f"DeleteAcls v{v}", "DeleteAcls", v, {"filters": [anything]})
    for what, users in {"all": None, "one": [{"name": "a"}]}.items():
        ask(f"DescribeUserScramCredentials of {what}", "DescribeUserScramCredentials", 0,
            {"users": users})


def quotas(ask: Asker) -> None:
    exact, default, any_name = 0, 1, 2

    def alter(what: str, name: str | None = "q", kind: str = "client-id", version: int = 1,
              only_check: bool = True, **op: object) -> None:
        entry = {"entity": [{"entity_type": kind, "entity_name": name}],
                 "ops": [{"key": "producer_byte_rate", "value": 1e9, **op}]}
        ask(f"AlterClientQuotas {what}", "AlterClientQuotas", version,
            {"entries": [entry], "validate_only": only_check})

    def await_count(n: int) -> None:
        until(f"{n} clients have quotas",
              lambda: len(ask("", "DescribeClientQuotas", 1, {})["entries"]) == n)

    alter("v0", version=0, only_check=False)
    alter("of the default", None, only_check=False)
    alter("only to check", "checked")
    alter("of an unknown kind", kind="x")
    alter("of a user", kind="user")
    alter("of an unknown key", key="x")
    for value in (0.0, -1.0, 1.5):
        alter(f"to {value}", value=value)
    await_count(2)
    for v in ask.versions("DescribeClientQuotas"):
        ask(f"DescribeClientQuotas v{v}", "DescribeClientQuotas", v, {})
    for what, (kind, how, name) in {
            "one": ("client-id", exact, "q"), "another": ("client-id", exact, "x"),
            "the default": ("client-id", default, None), "any": ("client-id", any_name, None),
            "no name": ("client-id", exact, None), "users": ("user", any_name, None),
            "an unknown kind": ("x", any_name, None)}.items():
        ask(f"DescribeClientQuotas of {what}", "DescribeClientQuotas", 1,
            {"components": [{"entity_type": kind, "match_type": how, "match": name}]})
    alter("removes", only_check=False, remove=True)
    alter("removes the default", None, only_check=False, remove=True)
    await_count(0)


ALL: list[Callable[[Asker], None]] = [
    all_settings, layers, topics_of_frameworks, rules_for_records, pages, replicas, access, quotas]
