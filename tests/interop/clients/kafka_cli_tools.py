# SPDX-License-Identifier: Apache-2.0
"""Tests Apache Kafka's command line tools (the classes that kafka-NAME.sh runs) against leat."""
import json
import re

from tests.interop.clients import client_commands
from tests.interop.clients.client_compat_scenarios import begin_with, pairs, placed
from tests.interop.clients.client_driver_control import Member
from tests.interop.clients.scenario_fixture import Stage, same
from tests.support.raw_kafka import EARLIEST

CLASSES = {
    "broker-api-versions": "BrokerApiVersionsCommand",
    "cluster": "ClusterTool",
    "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer",
    "console-producer": "ConsoleProducer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "delete-records": "DeleteRecordsCommand",
    "dump-log": "DumpLogSegments",
    "get-offsets": "GetOffsetShell",
    "log-dirs": "LogDirsCommand",
    "topics": "TopicCommand",
    "transactions": "TransactionsCommand",
}
PACKAGES_IN_3 = {"broker-api-versions": "kafka.admin", "configs": "kafka.admin",
                 "console-producer": "kafka.tools", "dump-log": "kafka.tools"}


def command(stage: Stage, name: str) -> list[str]:
    moved = PACKAGES_IN_3 if stage.client.release == client_commands.KAFKA_3 else {}
    package = moved.get(name, "org.apache.kafka.tools")
    return client_commands.java(stage.client.release, f"{package}.{CLASSES[name]}")


def tool(stage: Stage, line: str, *patterns: str, stdin: str = "") -> str:
    """Runs `NAME ARGUMENT...`. Each pattern must match the output, with spaces collapsed."""
    name, *arguments = line.split()
    arguments.insert(1 if name == "cluster" else 0, f"--bootstrap-server={stage.address}")
    if name == "consumer-groups":
        arguments.append("--timeout=60000")  # Kafka 3's default timeout is only 5 s
    out = stage.output(*command(stage, name), *arguments, stdin=stdin)
    for pattern in patterns:
        assert re.search(pattern, re.sub(r"[ \t]+", " ", out), re.M), f"{line}: no {pattern}\n{out}"
    return out


def topics_and_settings(stage: Stage) -> None:
    tool(stage, "topics --create --topic t --partitions 1 --config retention.ms=3600000")
    tool(stage, "topics --create --topic other --partitions 2 --config cleanup.policy=compact")
    tool(stage, "topics --alter --topic other --partitions 3")
    tool(stage, "topics --describe --topic other", "PartitionCount: 3 .*cleanup.policy=compact",
         r"Partition: 2 Leader: (\d+) Replicas: \1 Isr: \1")
    tool(stage, "topics --delete --topic other")
    same("topics", tool(stage, "topics --list --exclude-internal").split(), ["t"])
    tool(stage, "configs --alter --topic t --add-config segment.ms=900000")
    tool(stage, "configs --describe --topic t", " retention.ms=3600000 ", " segment.ms=900000 ")
    tool(stage, "configs --alter --broker-defaults --add-config message.max.bytes=2000000")
    same("the topic's limit", stage.setting("t", "max.message.bytes"), "2000000")
    tool(stage, "configs --describe --entity-type brokers --all", " message.max.bytes=2000000 ")
    tool(stage, "configs --alter --client slow --add-config producer_byte_rate=1024")
    tool(stage, "configs --describe --entity-type clients", "'slow' are producer_byte_rate=1024")


def records(stage: Stage) -> None:
    written = pairs("a", 10)
    tool(stage, "console-producer --topic t --property parse.key=true --property key.separator=: "
         "--property parse.headers=true", stdin="".join(f"h:v\t{pair}\n" for pair in written))
    same("stored", stage.records("t"), placed(written))
    read = tool(stage, "console-consumer --topic t --group g --from-beginning --max-messages 7")
    same("read", re.findall("value.*", read), [pair.split(":")[1] for pair in written[:7]])
    tool(stage, "get-offsets --topic t", "^t:0:10$")
    size = sum(path.stat().st_size for path in stage.segments("t"))
    tool(stage, "log-dirs --describe --topic-list t", '"partition":"t-0"', rf'"size":{size}\b')
    plan = {"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 2}]}
    stage.server.file("delete.json", json.dumps(plan))
    tool(stage, "delete-records --offset-json-file delete.json", "low_watermark: 2")
    same("first offset", stage.offset("t", which=EARLIEST), 2)


def groups(stage: Stage) -> None:
    tool(stage, "consumer-groups --describe --group g", "^g t 0 7 10 3 ")
    tool(stage, "consumer-groups --reset-offsets --group g --topic t --to-earliest --execute")
    same("offset after the reset", stage.committed("g", "t"), 2)
    member = Member(stage.driver(), "new", "consumer")
    member.read(8)
    tool(stage, "consumer-groups --list --state --type", "^g Classic Empty", "^new Consumer Stable")
    tool(stage, "consumer-groups --describe --group new --members", r"^new \S+ /127.0.0.1 \S+ 1 ")
    member.leave()
    tool(stage, "consumer-groups --delete-offsets --group g --topic t", "Successful")
    same("deleted offset", stage.committed("g", "t"), -1)
    tool(stage, "consumer-groups --delete --group new")
    assert "new" not in stage.groups(), "the group is still there"


def transactions(stage: Stage) -> None:
    stage.create("x")
    stage.write("x", 0, pairs("a", 5))
    producer = stage.producer("transactional")
    begin_with(stage, producer, "x", pairs("b", 3))
    batch = stage.batches("x")[-1]
    who = f"{batch.producer_id} {batch.epoch}"
    tool(stage, "transactions describe --transactional-id writer", f"writer {who} Ongoing .* x-0")
    tool(stage, "transactions describe-producers --topic x --partition 0",
         rf"^{who} -?\d+ 2 \d+ 5 ?$")
    producer("commit")
    tool(stage, "transactions list", rf"^writer \d+ {batch.producer_id} CompleteCommit")


def tools(stage: Stage) -> None:
    identity = stage.ask("Metadata", 12, topics=[])["cluster_id"]
    tool(stage, "cluster cluster-id", f"Cluster ID: {identity}")
    # The tool's default request timeout of 5 s is too short on a busy machine.
    stage.server.file("patient.properties", "request.timeout.ms=60000")
    tool(stage, "broker-api-versions --command-config patient.properties",
         r"Fetch\(1\): 4 to \d+ \[usable: \d+\]")
    for part in (topics_and_settings, records, groups, transactions):
        part(stage)
