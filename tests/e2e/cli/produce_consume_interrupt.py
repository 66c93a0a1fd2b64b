#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that an interrupted `leat produce` or `leat consume` reports progress and can resume."""
import json
import re
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, binary, leat, main, until


class Interrupted(unittest.TestCase):
    def setUp(self) -> None:
        self.topic = self.id().rsplit("_", 1)[1]
        self.server = Server("--topic", f"{self.topic}=1").start()

    def tearDown(self) -> None:
        self.server.close()

    def start(self, *args: str) -> subprocess.Popen:
        process = subprocess.Popen([binary(), *args, "-b", self.server.address], text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE)
        self.addCleanup(process.kill)
        return process

    def numbers(self) -> list[int]:
        return [r["n"] for r in self.server.consume(self.topic)]

    def file(self, n: int) -> str:
        return self.server.file("numbers.ndjson", "".join(f'{{"n":{i}}}\n' for i in range(n)))

    def end(self) -> int:
        """Returns the number of records in the topic."""
        topic, = json.loads(self.server.leat("topics", self.topic, "--json").out)
        return topic["partitions"][0]["end"]

    def test_skip_resumes_after_a_signal(self) -> None:
        path = self.file(50000)
        sending = self.start("produce", self.topic, path, "--rate", "500")
        until("some records are there", lambda: self.end() > 100)
        sending.send_signal(signal.SIGINT)
        said = sending.communicate(timeout=30)[1]
        self.assertEqual(sending.returncode, 1)
        n, line, skip = map(int, re.search(
            r"stopped; (\d+) records of this run are in the topic \w+, up to .*:(\d+): "
            r"the same command with --skip (\d+) continues", said).groups())
        self.assertEqual((n, line, skip), (self.end(),) * 3)
        self.server.leat("produce", self.topic, path, "--skip", skip)
        self.assertEqual(self.numbers(), list(range(50000)))

    def test_a_server_restart_causes_no_duplicates(self) -> None:
        sending = self.start("produce", self.topic, self.file(20000), "--rate", "5000")
        until("some records are there", lambda: self.end() > 100)
        self.server.terminate()
        self.server.start()
        out, err = sending.communicate(timeout=60)
        self.assertRegex(out, "^20000 records to ", err)
        self.assertEqual(self.numbers(), list(range(20000)))

    def test_a_server_that_stays_down(self) -> None:
        path = self.file(50000)
        sending = self.start("produce", self.topic, path, "--rate", "500", "--timeout", "5",
                             "--json")
        until("some records are there", lambda: self.end() > 100)
        self.server.kill()
        error = json.loads(sending.communicate(timeout=60)[1])
        self.assertEqual(sending.returncode, 3)
        self.assertIn("cannot reach a Kafka broker", error["error"])
        self.server.start()
        # Unacknowledged records may or may not be in the topic, and are reported as unknown.
        there = self.end()
        self.assertLessEqual(error["records"], there)
        self.assertLessEqual(there, error["records"] + error["unknown"])
        self.assertEqual(error["skip"], error["records"])

    def test_following_through_a_restart(self) -> None:
        following = self.start("consume", self.topic, "-f", "--from", "earliest", "-n", "2")
        self.server.produce(self.topic, {"n": 1})
        self.assertEqual(following.stdout.readline(), '{"n": 1}\n')
        self.server.terminate()
        self.assertIn("lost the connection to the server; waiting until it is back",
                      following.stderr.readline())
        self.server.start()
        self.server.produce(self.topic, {"n": 2})
        out, err = following.communicate(timeout=60)
        self.assertEqual(out, '{"n": 2}\n')
        self.assertIn(err, ("", "leat consume: the server is back\n"))

    def test_following_waits_for_the_topic(self) -> None:
        later = self.topic + ".later"
        following = self.start("consume", later, "-f", "--from", "earliest", "-n", "1",
                               "--timeout", "60")
        self.server.leat("topics", "create", later)
        self.server.produce(later, {"n": 1})
        self.assertEqual(following.communicate(timeout=60), ('{"n": 1}\n', ""))
        self.assertIn("there is no topic", self.server.leat(
            "consume", later + ".never", "-f", "--timeout", "5", code=1).err)

    def test_a_record_that_is_too_large(self) -> None:
        large = '{"n":2,"body":"' + "x" * 1_500_000 + '"}\n'
        path = self.server.file("large.ndjson", '{"n":0}\n{"n":1}\n' + large + '{"n":3}\n')
        said = self.server.leat("produce", self.topic, path, code=1).err
        self.assertIn(f"{path}:3: a record of 1500017 bytes; the topic {self.topic} accepts "
                      "at most 1048588 (max.message.bytes); nothing was sent", said)
        said = self.server.leat("produce", self.topic, stdin=Path(path).read_text(), code=1).err
        self.assertIn("stdin:3: a record of 1500017 bytes", said)
        self.assertIn("--skip 2 continues after them", said)
        self.assertEqual(self.numbers(), [0, 1])
        self.server.leat("topics", "create", "wide", "--config", "max.message.bytes=4000000")
        self.server.leat("produce", "wide", path)
        self.server.leat("topics", "create", "narrow", "--config", "max.message.bytes=2000")
        self.server.leat("produce", "narrow", self.file(5000))
        self.assertEqual(len(self.server.consume("narrow")), 5000)

    def test_no_server(self) -> None:
        """A refused connection fails at once; --timeout waits for a server that is starting."""
        self.server.terminate()
        for command in ("produce", "consume", "topics"):
            begun = time.monotonic()
            said = self.server.leat(command, *(["t"] if command != "topics" else []), code=3).err
            self.assertIn("Connection refused", said)
            # The command must fail without waiting for its 10 s timeout.
            self.assertLess(time.monotonic() - begun, 10)
        waiting = self.start("produce", self.topic, "--timeout", "60")
        self.server.start()
        self.assertRegex(waiting.communicate('{"n":1}\n', timeout=60)[0], "^1 record to ")


class Pipes(unittest.TestCase):
    """Tests `leat produce` on pipes: it detects the format from the bytes that have arrived."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server("--auto-create").start()

    @classmethod
    def tearDownClass(cls) -> None:
        cls.server.close()

    def test_records_are_sent_as_they_arrive(self) -> None:
        for i, (args, first, second) in enumerate((
                ((), '{"n":1}\n', '{"n":2}\n'), (("--lines",), "1\n", "2\n"),
                (("--csv",), "n\n1\n", "2\n"))):
            sending = subprocess.Popen(
                [binary(), "produce", f"live{i}", *args, "-b", self.server.address], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
            sending.stdin.write(first)
            sending.stdin.flush()
            until("the first record is there", lambda: leat(
                "consume", f"live{i}", "-b", self.server.address, code=None).out)
            sending.communicate(second, timeout=30)
            self.assertEqual(sending.returncode, 0)
            self.assertEqual(len(self.server.leat("consume", f"live{i}").out.splitlines()), 2)

    def test_a_column_of_a_stream_keeps_its_type(self) -> None:
        sending = subprocess.Popen(
            [binary(), "produce", "zips", "--csv", "-b", self.server.address], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        sending.stdin.write("id,zip\n1,5003\n")
        sending.stdin.flush()
        until("the first record is there", lambda: leat(
            "consume", "zips", "-b", self.server.address, code=None).out)
        said = sending.communicate("2,0150\n", timeout=30)[1]
        self.assertIn('stdin:3: zip is "0150" here and a number so far; --text "zip"', said)
        self.assertIn("--skip 1 continues after it", said)

    def test_a_file_that_is_a_named_pipe(self) -> None:
        """A named pipe cannot be read twice, once to inspect it and once to send it."""
        script = ('"$0" produce piped --csv -b "$1" '
                  r'<(printf "id,zip\n1,5003\n2,0150\n")')
        done = subprocess.run(["bash", "-c", script, binary(), self.server.address],
                              capture_output=True, text=True, timeout=60)
        self.assertRegex(done.stdout, "^2 records to piped")
        self.assertEqual([r["zip"] for r in self.server.consume("piped")], ["5003", "0150"])


if __name__ == "__main__":
    main()
