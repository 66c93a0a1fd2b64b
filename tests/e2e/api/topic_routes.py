#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the routes under /v1/topics, and the equivalent commands."""
import base64
import csv
import http.client
import io
import json
import os
import pty
import resource
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from confluent_kafka import Producer

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.pty_command import on_terminal
from tests.support.raw_kafka import TRANSACTIONAL, Connection, batch, i32, i64, string
from tests.support.server import Answer, Server, binary, main, until
from tests.support.topic_samples import (
    HOSTILE_RECORDS,
    HOSTILE_TOPIC,
    SCRIPT,
    commit,
    create,
    hostile,
    hours,
    put,
)

JOB = """job "count" { version = 1 }
from "read" :by "k" :aggregate { n = count() } :into "counts"
"""
NOON = 1_767_268_800_000  # 2026-01-01T12:00Z
DELETE_RECORDS = 21


def numbers(items: list[Any]) -> list[int]:
    return [r["value"]["n"] for r in items]


class Topics(unittest.TestCase):
    server: Server
    kafka: Connection

    @classmethod
    def setUpClass(cls) -> None:
        """Fills topic `numbers`: record n is in partition n % 3, with timestamp NOON + n s."""
        cls.server = Server(command="run")
        cls.server.args.append(cls.server.file("count.lua", JOB))
        cls.kafka = cls.enterClassContext(cls.enterClassContext(cls.server).connect(120))
        create(cls.kafka, "numbers", 3)
        answer = cls.server.request("POST", "/v1/topics/numbers/records", {"records": [
            {"key": f"k{n % 10}", "value": {"n": n}, "partition": n % 3, "headers": {"odd": n % 2},
             "timestamp": f"2026-01-01T12:{n // 60:02}:{n % 60:02}Z"} for n in range(600)]})
        assert answer.json == {"positions": "numbers:0@199,1@199,2@199", "records": 600}

    def ok(self, verb: str, path: str, body: Any = None) -> Any:
        answer = self.server.request(verb, "/v1/topics" + path, body)
        self.assertEqual(answer.status, 200, answer.body)
        return answer.json

    def refused(self, answer: Answer, status: int, text: str) -> None:
        self.assertEqual(answer.status, status, answer.body)
        self.assertIn(text, answer.json["detail"])

    def page(self, topic: str, **query: Any) -> Any:
        return self.ok("GET", f"/{topic}/records?" + urlencode(
            {name.rstrip("_"): value for name, value in query.items()}))

    def find(self, topic: str, **query: Any) -> list[Any]:
        """Returns the items of all pages, and checks that the reported progress adds up."""
        pages = [self.page(topic, **query)]
        while pages[-1]["next"]:
            pages.append(self.page(topic, **query | {"after": pages[-1]["next"]}))
        self.assertEqual(sum(p["searched"] for p in pages), pages[0]["of"])
        return [item for page in pages for item in page["items"]]

    # --- searching ---

    def test_partitions_are_merged_by_time_in_both_directions(self) -> None:
        self.assertEqual(numbers(self.find("numbers", limit=71)), list(range(599, -1, -1)))
        self.assertEqual(numbers(self.find("numbers", limit=71, from_="oldest")), list(range(600)))
        self.assertEqual(self.page("numbers", limit=1), {
            "items": [{"partition": 2, "offset": 199, "timestamp": "2026-01-01T12:09:59.000Z",
                       "key": "k9", "headers": {"odd": "1"}, "size": 10, "as": "json",
                       "value": {"n": 599}}],
            "searched": 1, "of": 600, "next": "0@200,1@200,2@199", "notes": []})

    def test_bounded_pages_neither_miss_nor_repeat(self) -> None:
        where = "n % 7 == 0 and $header.odd == '1'"
        for start in ("newest", "oldest"):
            for scan, limit in ((37, 2), (250, 100)):
                found = self.find("numbers", where=where, scan=scan, limit=limit, from_=start)
                self.assertEqual(sorted(numbers(found)), list(range(7, 600, 14)))
        page = self.page("numbers", where="n < 0", scan=50)
        self.assertEqual((page["items"], page["searched"], page["of"]), ([], 50, 600))

    def test_the_route_and_the_command_agree_on_ranges(self) -> None:
        for query, expected in (
                ({"from": "2026-01-01T12:01Z", "until": "2026-01-01 12:01:05"}, range(60, 65)),
                ({"from": "10", "until": "12", "partition": "1"}, [31, 34]),
                ({"until": "2"}, range(6)), ({"from": "-1"}, [597, 598, 599]),
                ({"from": "2100-01-01"}, []), ({"from": "9", "until": "3"}, []),
                ({"key": "k3"}, range(3, 600, 10))):
            options = [word for name, text in query.items() for word in ("--" + name, text)]
            self.assertEqual(sorted(numbers(self.find("numbers", **query))), list(expected))
            self.assertEqual(sorted(v["n"] for v in self.server.consume("numbers", *options)),
                             list(expected))

    def test_a_key_is_found_everywhere_and_first_where_producers_put_it(self) -> None:
        create(self.kafka, "keys", 8)
        for partitioner in ("consistent_random", "murmur2_random"):
            producer = Producer({"bootstrap.servers": self.server.address,
                                 "partitioner": partitioner, "compression.type": "lz4",
                                 "enable.idempotence": False, "retries": 0})
            producer.produce("keys", b'"usual"' + b" " * 500, b"o1")
            self.assertEqual(producer.flush(120), 0)
        usual = {r["partition"] for r in self.find("keys")}
        self.assertEqual(len(usual), 2)
        for p in set(range(8)) - usual:
            put(self.kafka, "keys", p, (b"o1", b'"chosen"'), (b"o11", b"0"))
        expected = ["usual"] * 2 + ["chosen"] * 6
        self.assertEqual([r["value"] for r in self.find("keys", key="o1", scan=3)], expected)
        self.assertEqual(self.server.consume("keys", "--key", "o1"), expected)
        said = self.server.leat("produce", "keys", "--delete", "o1").err
        ours, = [r["partition"] for r in self.find("keys") if r["as"] is None]
        theirs, = usual - {ours}
        self.assertRegex(said, f"goes to partition {ours}, .* --partition {theirs} ")
        self.assertEqual(
            self.server.leat("produce", "keys", "--delete", "o1", "--partition", "0").err, "")

    def test_offsets_that_compaction_has_emptied_do_not_end_a_search(self) -> None:
        server = Server(settings='return { broker = { ["log.cleaner.backoff.ms"] = 20 } }')
        with server, server.connect(120) as kafka:
            kafka.create_topics({"t": 1}, {"cleanup.policy": "compact",
                                           "max.compaction.lag.ms": "1"})
            put(kafka, "t", 0, (b"a", b"1"), *[(b"b", b"2")] * 1000)
            until("compaction", lambda: len(kafka.records("t", 0)) == 2)
            for start, offsets in (("oldest", [0, 1000]), ("newest", [1000, 0])):
                page = server.get(f"/v1/topics/t/records?scan=100&from={start}").json
                self.assertEqual(([r["offset"] for r in page["items"]], page["next"]),
                                 (offsets, None))

    def test_a_header_without_a_value_is_null(self) -> None:
        create(self.kafka, "bare")
        put(self.kafka, "bare", 0, (None, b"1", [(b"none", None), (b"empty", b"")]))
        self.assertEqual(self.find("bare")[0]["headers"], {"none": None, "empty": ""})
        self.assertIn('{"none":"","empty":""}', self.server.leat("consume", "bare", "--json").out)

    def test_mistakes_are_reported(self) -> None:
        path = "/v1/topics/numbers/records"
        for rest, status, text in (
                ("?from=soon", 400, "from must be"), ("?partition=3", 400, "its last is 2"),
                ("?after=0@999", 400, "recreated"), ("?after=x", 400, "not the `next`"),
                ("?partition=0&partition=1", 400, "parameter partition is given twice"),
                ("?as=xml", 400, "as expects"), ("?scan=0", 400, "above 0"),
                ("?follow=true&until=3", 400, "no end"), ("?key_base64=*", 400, "not base64"),
                ("/0/200", 404, "numbers:0@200"), (f"/9/{2**63 - 1}", 404, "no committed record")):
            self.refused(self.server.get(path + rest), status, text)
        self.refused(self.server.get("/v1/topics/numbrs"), 404, "did you mean 'numbers'")
        self.assertEqual(self.server.get(path + "?where=n+%3E+%3E").json["column"], 5)
        self.assertIn("no field 'total'", self.page("numbers", where="total > 1")["notes"][0])

    def test_a_search_of_whole_values_warns_of_escapes_that_hide_a_match(self) -> None:
        create(self.kafka, "escaped")
        put(self.kafka, "escaped", 0, (None, b'{"n":1,"city":"Troms\\u00f8"}'))
        self.assertIn("search in a field",
                      self.page("escaped", where="contains(text($value), 'Tromsø')")["notes"][0])
        self.assertEqual(self.page("escaped", where="contains(text($value), 'Oslo')")["notes"], [])
        self.assertEqual(numbers(self.find("escaped", where="contains(city, 'Tromsø')")), [1])

    def test_decoding_has_a_fixed_order_and_never_ends_a_search(self) -> None:
        create(self.kafka, "mixed")
        put(self.kafka, "mixed", 0, *[(None, v) for v in (
            b'\0\0\0\0\7{"n":1}', b' {"n":\n2}\n', b"\x81\xa1n\3", b"A", b"\xc1", b'{"n":"x"}')])
        found = self.find("mixed", from_="oldest")
        self.assertEqual([(r["as"], r["value"], "problem" in r) for r in found[:5]], [
            ("json", {"n": 1}, False), ("json", {"n": 2}, False), ("msgpack", {"n": 3}, False),
            ("text", "A", True), ("bytes", "wQ==", True)])
        self.assertEqual(found[0]["schema_id"], 7)
        found = self.find("mixed", where="n > 2")
        self.assertEqual([(r["offset"], "undecided" in r) for r in found],
                         [(5, True), (4, True), (3, True), (2, False)])
        self.assertEqual(self.ok("GET", "/mixed/records/0/3?as=msgpack")["value"], 65)
        self.assertEqual(self.server.consume("mixed", "--as", "msgpack", "-o", "2", "--until", "3",
                                             "-s", "n"), [{"n": 3}])
        self.assertIn("--as guess", self.server.leat("consume", "mixed", "-s", "n", code=1).err)
        guessed = self.server.leat("consume", "mixed", "--as", "guess", "-s", "n", code=1)
        self.assertEqual([json.loads(line)["n"] for line in guessed.out.split()], [1, 2, 3, "x"])
        self.assertEqual(len(self.server.consume("mixed", "--as", "guess", "-s", "$offset")), 6)

    def test_only_committed_records_are_found(self) -> None:
        create(self.kafka, "txn")
        _, pid, epoch = until("a producer id", lambda: (
            r := self.kafka.init_producer_id("tx", 900_000))[0] == 0 and r)
        for n, commits in enumerate((False, True, None)):
            if commits is None:  # a trailing commit marker must not count as consumer lag
                self.server.wait_for_markers("txn")
                commit(self.kafka, "done", "txn", 0, 3)
                self.assertEqual(self.ok("GET", "/txn")["readers"][0]["lag"], 0)
                past, = until("the group is sampled", lambda: [
                    s for s in self.server.get("/v1/history?of=group_lag").json["series"]
                    if s["name"] == "done"])
                self.assertEqual(set(past["values"]) - {None}, {0})
            until("the partition is added", lambda: self.kafka.add_partitions_to_txn(
                "tx", pid, epoch, "txn", [0]) == {0: 0})
            data = batch([(None, b'{"n":%d}' % n)], attributes=TRANSACTIONAL, producer_id=pid,
                         epoch=epoch, sequence=n)
            self.assertEqual(self.kafka.produce("txn", 0, data, transactional_id="tx")[0], 0)
            if commits is not None:
                self.assertEqual(self.kafka.end_txn("tx", pid, epoch, commits), 0)
        page = self.page("txn")
        self.assertEqual((numbers(page["items"]), page["next"]), ([1], None))
        self.assertIn("holds back partition 0 from offset 4", page["notes"][0])
        self.assertEqual([self.server.get(f"/v1/topics/txn/records/0/{o}").status
                          for o in range(5)], [404, 404, 200, 404, 404])

    def test_damaged_and_removed_records_are_skipped_with_a_note(self) -> None:
        create(self.kafka, "holes")
        for n in range(4):
            put(self.kafka, "holes", 0, (b"hole%d" % n, b'{"n":%d}' % n))
        self.kafka.call(DELETE_RECORDS, 0,
                        i32(1) + string("holes") + i32(1) + i32(0) + i64(1) + i32(120_000))
        log, = [Path(folder, name) for folder, _, names in os.walk(self.server.data)
                for name in names
                if name.endswith(".log") and b"hole2" in Path(folder, name).read_bytes()]
        with log.open("r+b") as f:
            os.pwrite(f.fileno(), b"x", f.read().index(b"hole2"))
        page = self.page("holes", from_="oldest", after="0@0")
        self.assertEqual(numbers(page["items"]), [1, 3])
        self.assertRegex(" ".join(page["notes"]), "2 to 2 of holes/0 are damaged.*before offset 1")
        with self.assertRaises((http.client.HTTPException, ConnectionError)):
            self.server.get("/v1/topics/holes/records?download=ndjson")

    def test_a_stream_reports_progress_and_a_download_is_complete(self) -> None:
        path = "/v1/topics/numbers/records?where=n%3C150"
        with self.server.events(path + "&limit=1000") as stream:
            pages = []
            while (event := stream.next()).name != "end":
                pages.append(event.json)
        self.assertEqual((event.json["code"], pages[-1]["searched"]), ("done", 600))
        items = [item for page in pages for item in page["items"]]
        self.assertEqual(numbers(items), list(range(149, -1, -1)))
        lines = self.server.get(path + "&download=ndjson").body.splitlines()
        self.assertEqual([json.loads(line) for line in lines], items)
        rows = csv.DictReader(io.StringIO(self.server.get(path + "&download=csv").body))
        self.assertEqual([json.loads(row["value"])["n"] for row in rows], numbers(items))

    def test_following_resumes_adds_partitions_and_ends_with_its_topic(self) -> None:
        path = "/v1/topics/live/records?follow=true"
        create(self.kafka, "live")
        put(self.kafka, "live", 0, (None, b'{"n":0}'))
        with self.server.events(path) as stream:
            first = stream.next()
        self.assertEqual((first.json["items"], first.id), ([], "0@1"))
        self.ok("PATCH", "/live", {"partitions": 2})
        put(self.kafka, "live", 1, (None, b'{"n":1}'))
        with self.server.events(path, {"Last-Event-ID": "0@1"}) as stream:
            for n, partition in ((1, 0), (2, 2), (3, 0)):
                items = until("a record", lambda: stream.next().json["items"])
                self.assertEqual(numbers(items), [n])
                self.ok("PATCH", "/live", {"partitions": 3})
                put(self.kafka, "live", partition, (None, b'{"n":%d}' % (n + 1)))
            self.ok("DELETE", "/live")
            self.assertEqual(stream.until("end").json["code"], "not-found")

    def test_hostile_records_are_returned_and_copied_exactly(self) -> None:
        hostile(self.kafka)
        path, n = f"/{HOSTILE_TOPIC}/records", len(HOSTILE_RECORDS)
        found = self.find(HOSTILE_TOPIC, from_="oldest")
        self.assertEqual([r["value"] for r in found], [
            SCRIPT, {"__proto__": "javascript:alert(5)", "n": 2**63 - 1}, "[" * 65536,
            base64.b64encode(HOSTILE_RECORDS[3][1]).decode(), "\x1b[2J\u202eabc",
            "[" * 63 + "]" * 63, None, ""])
        self.assertEqual(self.find(HOSTILE_TOPIC, key_base64=found[3]["key_base64"]), [found[3]])
        self.assertEqual(self.find(HOSTILE_TOPIC, key_base64="YQBi"), [found[4]])
        for rest in ("/0/2/value", "?download=csv", "?download=ndjson"):
            self.assertTrue("[" * 2**20 in self.server.get(f"/v1/topics{path}{rest}").body)
        self.ok("POST", path, {"records": [{"again": f"0@{o}"} for o in (3, 6, 7)]})
        self.server.leat("produce", HOSTILE_TOPIC, "--again", "0@3", "--again", "0@6")
        self.assertEqual([r[2:] for r in self.kafka.records(HOSTILE_TOPIC, 0, n)],
                         [(*HOSTILE_RECORDS[o], [])[:3] for o in (3, 6, 7, 3, 6)])
        self.assertIn("no committed record",
                      self.server.leat("produce", HOSTILE_TOPIC, "--again", "0@99", code=1).err)

    # --- changing ---

    def test_a_position_of_an_append_is_one_that_a_job_reaches(self) -> None:
        create(self.kafka, "read", 4)
        first = self.server.produce("read", {"k": "a"}, key="k")
        second = self.ok("POST", "/read/records", {"key": "a", "value": {"k": "a"}})["positions"]
        self.assertEqual(second, first.replace("@0", "@1"))
        self.assertEqual(self.server.leat("query", "count", "select n from counts", "--csv",
                                          "--min-position", second).out.split(), ["n", "2"])
        commit(self.kafka, "slow", "read", int(first[5]), 1)
        self.server.settled("count")
        self.assertRegex(self.server.leat("topics", "readers", "read", "-d", self.server.data).out,
                         r"job +count +0 .*\n group +slow +1 ")

    def test_one_bad_record_appends_none(self) -> None:
        path = "/v1/topics/strict/records"
        self.ok("POST", "", {"topic": "strict", "settings": {
            "max.message.bytes": 300, "cleanup.policy": "compact"}})
        good: dict[str, Any] = {"key": "k", "value": "x" * 50}
        for bad, status, text in (
                ({"value": 1}, 400, "record 2: the topic strict is compacted"),
                (good | {"value": "x" * 300}, 413, "max.message.bytes"), (7, 400, "object"),
                (good | {"kye": 1}, 400, "kye"), ({"key": "k"}, 400, "needs a value"),
                (good | {"timestamp": "soon"}, 400, "timestamp must be"),
                (good | {"partition": 1}, 400, "no partition 1")):
            self.refused(self.server.request("POST", path, {"records": [good, bad]}), status, text)
        self.assertEqual(self.server.request("POST", path, good, token=False).status, 401)
        self.assertEqual(self.server.request("POST", path, {"records": [good] * 10}).json,
                         {"positions": "strict:0@9", "records": 10})

    def test_a_failed_append_reports_how_many_records_may_be_in_the_topic(self) -> None:
        with Server("--topic", "t=1") as server:
            resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (500_000, 500_000))
            answer = server.request("POST", "/v1/topics/t/records", {"records": [
                {"value": "x" * 400_000}] * 3})
            self.assertIn("0 of 3 records were acknowledged, and up to 2 more may be",
                          answer.json["detail"])
            self.assertEqual((answer.json["records"], answer.json["unknown"]), (0, 2))

    def test_files_and_encodings_are_appended(self) -> None:
        def upload(text: str, kind: str) -> Answer:
            return self.server.request("POST", "/v1/topics/files/records?key_field=id", text,
                                       {"Content-Type": kind})
        create(self.kafka, "files")
        self.refused(upload('{"id":"x"}\n{"id"}\n', "application/x-ndjson"), 400, "body:2")
        self.refused(upload("Title\nid,n\na,1\nb,2\n", "text/csv"), 400, "with `leat produce`")
        upload('{"id":"a"}\n', "application/x-ndjson")
        upload("\ufeffid;n\nb;9223372036854775807\n", "text/csv")
        self.ok("POST", "/files/records", {"records": [
            {"value": {"n": 3}, "as": "msgpack"}, {"value": "/wA=", "as": "bytes", "key": ""},
            {"value": "", "as": "text"}, {"value": None, "key_base64": "/w=="}]})
        self.assertEqual([r[2:4] for r in self.kafka.records("files", 0)], [
            (b"a", b'{"id":"a"}'), (b"b", b'{"id":"b","n":9223372036854775807}'),
            (None, b"\x81\xa1n\3"), (b"", b"\xff\0"), (None, b""), (b"\xff", None)])

    def test_topics_are_created_listed_changed_and_deleted(self) -> None:
        for name in ("za", "zb"):
            self.assertEqual(self.ok("POST", "", {"topic": name, "partitions": 2})["records"], 0)
        self.assertEqual(self.ok("GET", "?after=z&limit=1")["next"], "za")
        self.assertIsNone(self.ok("GET", "?after=za&limit=1")["next"])
        self.server.leat("topics", "set", "za", "retention.ms=5000", "retention.bytes=70000")
        changed = self.ok("PATCH", "/za", {"settings": {"retention.bytes": None}})
        self.assertEqual([s for s in changed["settings"] if s["source"] == "topic"],
                         [{"setting": "retention.ms", "value": "5000", "source": "topic"}])
        for verb, path, body, status, text in (
                ("POST", "", {"topic": "za"}, 409, "za"),
                ("POST", "", {"topic": "a b"}, 400, "ASCII letters"),
                ("PATCH", "/za", {"partitions": 1}, 400, "partitions"),
                ("PATCH", "/za", {"settings": {"nothing": 1}}, 400, "nothing")):
            self.refused(self.server.request(verb, "/v1/topics" + path, body), status, text)
        self.assertEqual(self.ok("DELETE", "/za"), {"deleted": "za"})
        self.assertEqual([t["topic"] for t in self.ok("GET", "?after=z")["items"]], ["zb"])

    def test_a_server_without_a_broker_reports_where_its_topics_are(self) -> None:
        with Server("--kafka", self.server.address) as other:
            for path in ("/v1/topics", "/v1/topics/numbers/records", "/v1/groups"):
                self.refused(other.get(path), 501, self.server.address)

    # --- commands ---

    def typed(self, answer: bytes, *words: str) -> str:
        """Runs a command on a pseudo-terminal, types `answer`, and returns its stderr."""
        ours, theirs = pty.openpty()
        os.write(ours, answer)
        subprocess.run([binary(), *words, "--data", self.server.data], stdin=theirs, stderr=theirs,
                       stdout=subprocess.DEVNULL, start_new_session=True, timeout=120, check=False)
        os.write(theirs, b"\0")
        said = b""
        while not said.endswith(b"\0"):
            said += os.read(ours, 65536)
        os.close(ours)
        os.close(theirs)
        return said.decode()

    def test_delete_prompts_only_on_a_terminal(self) -> None:
        hours(self.kafka, "doomed", "mourner")
        self.assertIn("deletes doomed: 10 records, read by group mourner",
                      self.typed(b"n\n", "topics", "delete", "doomed"))
        self.assertIn("deleted doomed",
                      on_terminal(binary(), "topics", "delete", "doomed", "-d", self.server.data))
        create(self.kafka, "doomed")
        self.typed(b"y\n", "topics", "delete", "doomed")
        self.assertEqual(self.server.get("/v1/topics/doomed").status, 404)

    def test_produce_adds_headers_a_key_and_a_time(self) -> None:
        self.assertIn("reading from the terminal; press Ctrl-D to finish", self.typed(
            b'{"type":"Paid","n":7}\n{}\n\4', "produce", "letters", "--create", "1", "--with-key",
            "k", "--with-header", "a=b=c", "--header-field", "type", "--header-field", "number=n",
            "--time", "2026-01-01T12:00Z"))
        sent = self.kafka.records("letters", 0)
        self.assertEqual([(r.key, r.timestamp, r.headers) for r in sent],
                         [(b"k", NOON, [(b"a", b"b=c"), (b"type", b"Paid"), (b"number", b"7")]),
                          (b"k", NOON, [(b"a", b"b=c")])])

    def test_consume_prints_tables_and_a_line_for_each_value(self) -> None:
        def printed(*options: str) -> str:
            return str(self.server.leat("consume", "numbers", "-p", "1", *options).out)
        self.assertEqual(printed("-n", "1", "--format", "csv").splitlines(), [
            "partition,offset,timestamp,key,value",
            '1,0,2026-01-01T12:00:01.000Z,k1,"{""n"": 1}"'])
        self.assertEqual(printed("-n", "1", "-s", "n, $key", "--format", "tsv"), "n\t$key\n1\tk1\n")
        self.assertRegex(printed("-n", "2", "--plot", "n", "--by", "$key"), r"(?s)k4.*k1")


if __name__ == "__main__":
    main()
