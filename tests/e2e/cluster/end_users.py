# SPDX-License-Identifier: Apache-2.0
"""An end user's requests to a node that forwards them: the owner sees the same user."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import end_user_jobs as jobs
from tests.support.cluster import Cluster, Node
from tests.support.end_user_jobs import bodies, body_of, user
from tests.support.kafka_acl_client import Client
from tests.support.sasl_client import LoginError
from tests.support.server import leat, main


class SecuredNode(Node):
    def __init__(self, *args, **options):
        super().__init__(*args, **options)
        self.file("jwks.json", jobs.KEYS)

    def connect(self, timeout=60):
        try:
            return Client(self.kafka_port, "leat", self.token)
        except (LoginError, ValueError) as error:  # the node is starting
            raise ConnectionError from error


class Forwarded(unittest.TestCase):
    def test_the_owner_sees_the_same_user(self):
        settings = f'return {{ auth = {{ by = {{ "plain" }}, {jobs.AUTH} }} }}'
        secret = str(Path(self.enterContext(tempfile.TemporaryDirectory()), "secret"))
        leat("nodes", "secret", secret)
        cluster = self.enterContext(Cluster(*jobs.OPTIONS, "--secret", secret, jobs=jobs.JOBS,
                                            kind=SecuredNode, settings=settings))
        jobs.fill(cluster.leader())
        node, ann = cluster.followers()[0], user("ann")

        for owner in jobs.OWNERS:
            for path in ("/mine", "/q/split/keyed", "/q/split/merged"):
                self.assertEqual(bodies(node.get(path, user(owner))),
                                 [body_of(owner, 1), body_of(owner, 2)], path)
        self.assertEqual(bodies(node.get("/q/split/merged", user("ann", groups=["g" * 40] * 120))),
                         ["ann-1", "ann-2"])
        headers = node.get("/mine", ann).headers
        self.assertEqual(headers["Leat-Owner"], cluster.leader().peer)
        self.assertIn("private", headers["Cache-Control"])
        for path, status in [("/mine?me=bob", 400), ("/q/split/merged?me=bob", 400),
                             ("/q/split/first?shard=1", 403),
                             ("/everything", 403), ("/q/split/everything", 403), ("/missing", 403),
                             ("/q/notes/roles", 403), ("/unlisted", 403), ("/v1/jobs/notes", 403)]:
            self.assertEqual(node.get(path, ann).status, status, path)

        with node.events("/mine", ann) as events:
            self.assertEqual(len(events.until("rows").json), 2)
            sent = node.request("POST", "/notes?wait=60000", {"body": "new"}, ann)
            self.assertEqual(sent.json["events"][0]["data"],
                             {"owner": "ann", "body": "new", "user": "Jwt:ann"})
            self.assertIn("new", events.until("diff").data)
        self.assertEqual(node.request("POST", "/notes/bob-1/moderate", {}, ann).status, 403)


if __name__ == "__main__":
    main()
