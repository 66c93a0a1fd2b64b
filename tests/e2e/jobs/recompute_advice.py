# SPDX-License-Identifier: Apache-2.0
"""A message that advises computing a job again names the way that works for that kind of job."""
import re
import shlex
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

JOB = """job "j" { %s }
from "in" :by "k" :aggregate { n = count() } :into "counts"
query "n" { sql = "select n from counts" }
"""


class Advice(unittest.TestCase):
    def stop_at_a_gap(self, settings):
        """Returns the server, and the reason why the job has stopped."""
        server = Server("--topic", "in=1")
        file = server.file("my job.lua", JOB % settings)
        server.args.append(file)
        self.enterContext(server)
        server.produce("in", {"k": "a"})
        server.settled("j")
        leat("retire", "j", "--data", server.data)
        server.produce("in", *[{"k": "a"}] * 4)
        with server.connect() as c:
            self.assertEqual(c.delete_records("in", 0, 2), 0)
        leat("reload", "j", "--data", server.data, code=None)
        return server, server.wait_job("j", lambda j: j["state"] == "stopped")["why"]

    def test_a_job_with_automatic_versions_is_recomputed_as_advised(self):
        server, why = self.stop_at_a_gap("edition = 5")
        command = shlex.split(re.findall("run `leat (deploy .*)`", why)[0])
        self.assertNotIn("version", why)
        self.assertNotIn("running", leat(*command, "--data", server.data, code=4).out)
        leat(*command, "--accept", "--data", server.data)
        until("the remaining records are counted", lambda: server.get("/q/j/n").json == [{"n": 3}])

    def test_a_numbered_job_is_told_to_raise_its_version(self):
        _, why = self.stop_at_a_gap("edition = 5, version = 1")
        self.assertIn("raise the job's version", why)
        self.assertNotIn("--recompute", why)


if __name__ == "__main__":
    main()
