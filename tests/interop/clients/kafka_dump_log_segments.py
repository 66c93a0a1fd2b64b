# SPDX-License-Identifier: Apache-2.0
"""Tests that Kafka's DumpLogSegments reads leat's segment files and finds the written records."""
import re

from tests.interop.clients import kafka_cli_tools
from tests.interop.clients.client_compat_scenarios import CODECS, begin_with, pairs, unplaced
from tests.interop.clients.client_driver_control import PATIENCE_S, Member
from tests.interop.clients.scenario_fixture import Stage, same
from tests.support.server import until

COMPLAINT = r"isvalid: false|invalid bytes|Exception|Error at|[Uu]nknown (record )?(type|version)"


def write_transactions(stage: Stage) -> None:
    """Writes transactions, and fills both internal topics using groups of both protocols."""
    stage.create("transactional")
    other = Member(stage.driver(), "newer", "consumer")
    other.wait("it commits", lambda: stage.committed("newer", "t") > 0)
    driver = stage.producer("transactional")
    member = Member(driver, "older", commits="manual")
    member.read(1)
    member.pause()
    for end in ("abort", "commit"):
        begin_with(stage, driver, "transactional", pairs(end, 2))
        driver("send_offset", "t", 17)
        driver(end)
    until("the transaction is complete", lambda: stage.ask("ListTransactions", 0)
          ["transaction_states"][0]["transaction_state"] == "CompleteCommit")


def write_compacted(stage: Stage) -> None:
    """Writes one batch per segment. Compaction will shrink the first and remove the second."""
    stage.create("compacted", 1, {"cleanup.policy": "compact", "segment.bytes": "150",
                                  "min.cleanable.dirty.ratio": "0"})
    for batch in ("a:old b:kept c:old", "a:old c:old", "a:new c:new", "d:active"):
        stage.write("compacted", 0, batch.split())


def segments(stage: Stage) -> None:
    write_compacted(stage)
    stage.create("t")
    driver = stage.driver()
    for codec in CODECS:
        driver("producer", codec, "idempotent")
        driver("send", "t", 0, *pairs(codec, 5))
    write_transactions(stage)
    until("the topic is compacted", lambda: unplaced(stage.records("compacted"))
          == ["b:kept", "a:new", "c:new", "d:active"], PATIENCE_S)
    folders = {topic: stage.topic_folder(topic) for topic in stage.topics()}
    stage.kill_programs()
    stage.server.terminate()

    def dump(topic: str, option: str = "--print-data-log") -> str:
        files = ",".join(map(str, sorted(folders[topic].glob("*/*.log"))))
        out = stage.output(*kafka_cli_tools.command(stage, "dump-log"), option, "--files", files)
        assert "isvalid: true" in out and not re.search(COMPLAINT, out), out
        return out

    def found(out: str) -> list[str]:
        lines = re.findall(r"^\| offset: (\d+) .*(?:key: (\S+) payload:|endTxnMarker:) (\S+)", out,
                           re.M)
        return [":".join(filter(None, line)) for line in lines]

    def numbered(written: list[str]) -> list[str]:
        return [f"{offset}:{what}" for offset, what in enumerate(written)]

    plain = dump("t")
    same("plain", found(plain), numbered([pair for codec in CODECS for pair in pairs(codec, 5)]))
    same("codecs", set(re.findall(r"compresscodec: (\w+)", plain)), set(CODECS))
    same("compacted", found(dump("compacted")), ["1:b:kept", "5:a:new", "6:c:new", "7:d:active"])
    same("transactional", found(dump("transactional")),
         numbered([*pairs("abort", 2), "ABORT", *pairs("commit", 2), "COMMIT"]))

    def expect(out: str, *patterns: str) -> None:
        for pattern in patterns:
            assert re.search(pattern, out), f"no {pattern} in\n{out}"

    expect(dump("__consumer_offsets", "--offsets-decoder"),
           '"group":"older","topic":"t","partition":0.*"offset":17',
           '"group":"older".*"protocolType":"consumer"',
           r'"groupId":"newer".*"subscribedTopicNames":\["t"\]',
           "endTxnMarker: ABORT", "endTxnMarker: COMMIT")
    states = ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit",
              "CompleteAbort"]
    expect(dump("__transaction_state", "--transaction-log-decoder"),
           *(f'writer.*(state=|"transactionStatus":"){name}' for name in states))
    stage.server.start()
