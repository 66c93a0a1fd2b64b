#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the ways in which HTTP produce reaches the broker: without a worker, in process on a
worker, and over TCP, which is the plain path."""
import http.client
import json
import random
import resource
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main, until

# Valid JSON texts for each field of a record, and then invalid ones.
FIELDS = {
    "value": (['{"n": [1, {"a": "}"}]}', '"a\\n\\u00e9"', "null", "1.50", "true",
               json.dumps("x" * 150)], ["123456789012345678901234", json.dumps("x" * 5000)]),
    "as": (['"json"', '"msgpack"', "null"], ['"text"', '"bytes"', '"xml"', "1"]),
    "k\\u0065y": (['"a"', '"b\\""', '""', "null"], ["7"]),
    "key_base64": (['"/w=="'], ['"!"']),
    "headers": (['{"h": 1, "h": "two", "n": null}', "{}"], ['{"h": []}', "[]"]),
    "again": (['"0@0"'], ['"0@99999"', '"x"']),
}


def record(rng):
    """Returns a record's text, with its fields in any order and some of them repeated."""
    names = ["value"] * (rng.random() < 0.97) + rng.choices(
        list(FIELDS), [4, 3, 6, 2, 3, 1], k=rng.choice([0, 1, 1, 2, 3, 13, 14, 20]))
    fields = [f'"{name}": {rng.choice(FIELDS[name][rng.random() < 0.03])}' for name in names]
    fields += [f'"partition": {rng.randrange(2) if rng.random() < 0.98 else 2}',
               '"timestamp": "2100-01-01T00:00:00Z"' if rng.random() < 0.02
               else '"timestamp": "2026-01-01T00:00:00Z"']
    fields += ['"unknown": 1'] * (rng.random() < 0.02)
    rng.shuffle(fields)
    return "{" + ", ".join(fields) + "}" if rng.random() < 0.99 else "[]"


def requests(seed):
    rng = random.Random(seed)
    for _ in range(250):
        body = record(rng)
        if rng.random() < 0.6:
            several = ", ".join(record(rng) for _ in range(rng.choice([0, 1, 2, 4, 6, 25])))
            body = '{"records": [%s]%s}' % (several, ', "key": "k"' * (rng.random() < 0.05))
        yield rng.choices(["t/records", "t/records?dry_run", "t/records?schema=none",
                           "t/records?key_field=k", "u/records"], [30, 1, 1, 1, 1])[0], body


def outcome(switches):
    """Returns the responses to the generated requests, and the records that the topic then has."""
    with Server("--page-cache-acks", env={"LEAT_FAIL": switches}) as s, s.connect() as kafka:
        # The small batches make some requests need several rounds.
        s.request("POST", "/v1/topics", {"topic": "t", "partitions": 2,
                                         "settings": {"max.message.bytes": 300}})
        answers = [s.request("POST", "/v1/topics/" + path, body) for path, body in requests(1)]
        return [(a.status, a.body) for a in answers], [kafka.records("t", p) for p in range(2)]


def post(connection, token, value):
    connection.request("POST", "/v1/topics/t/records", json.dumps({"value": value}),
                       {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
    response = connection.getresponse()
    return response.status, json.loads(response.read())


class ProducePaths(unittest.TestCase):
    def test_all_paths_give_the_same_responses_and_records(self):
        plain = outcome("plain")
        statuses = [status for status, _ in plain[0]]
        self.assertGreater(statuses.count(200), 60)
        self.assertLessEqual({400, 404, 413}, set(statuses))
        self.assertEqual(outcome(""), plain)
        for control in ("json_split_loses_field", "async_produce_drops_rounds"):
            self.assertNotEqual(outcome(control), plain, control)

    def test_routes_need_no_kafka_connection(self):
        settings = 'return { broker = { ["max.connections"] = 1 } }'
        for switches, works in (("", True), ("plain_local_calls", False)):
            with Server("--topic", "t=1", settings=settings, env={"LEAT_FAIL": switches}) as s, \
                    s.connect() as only:
                only.api_versions()
                for path, body in (("/t/records", {"value": 1}), ("", {"topic": "u"}),
                                   ("/t/records", {"value": "x" * 10_000})):
                    answer = s.request("POST", "/v1/topics" + path, body)
                    self.assertEqual(answer.status < 300, works, answer.body)

    def test_a_single_record_that_the_disk_refuses_is_reported_as_unknown(self):
        with Server("--topic", "t=1") as s:
            s.request("POST", "/v1/topics/t/records", {"value": "x" * 500_000})
            resource.prlimit(s.process.pid, resource.RLIMIT_FSIZE, (500_000, 500_000))
            answer = s.request("POST", "/v1/topics/t/records", {"value": 1}).json
            self.assertIn("0 of 1 record was acknowledged, and up to 1 more", answer["detail"])
            self.assertEqual((answer["records"], answer["unknown"]), (0, 1))

    def test_a_shutdown_under_load_keeps_each_acknowledged_record_once(self):
        acknowledged = {}

        def client(address, token, number):
            connection = http.client.HTTPConnection(address, timeout=60)
            try:
                for i in range(10 ** 9):
                    value = f"{number}-{i}" + "x" * (5000 * (number % 4 == 0))
                    status, answer = post(connection, token, value)
                    if status != 200:
                        break
                    acknowledged[value] = int(answer["positions"].split("@")[1])
            except (OSError, http.client.HTTPException):
                pass  # the server has closed the connection
            connection.close()

        with Server("--topic", "t=1") as s:
            clients = [threading.Thread(target=client, args=(s.http, s.token, n))
                       for n in range(24)]
            for thread in clients:
                thread.start()
            until("300 records", lambda: len(acknowledged) >= 300)
            s.terminate()
            for thread in clients:
                thread.join()
            s.start()
            with s.connect() as kafka:
                stored = [(json.loads(r[3]), r[0]) for r in kafka.records("t", 0)]
        self.assertEqual(len(dict(stored)), len(stored))
        self.assertLessEqual(acknowledged.items(), dict(stored).items())


if __name__ == "__main__":
    main()
