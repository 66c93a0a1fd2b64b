# SPDX-License-Identifier: Apache-2.0
"""A Kafka connection that logs in by PLAIN and speaks every API, for tests of permissions.

    admin = Client(port, "leat", server.token)
    admin.add_users(["ann"])
    admin.create_acls([acl("ann", READ, TOPIC, "shop.", PREFIXED)])
    Client(port, "ann").ask("Metadata", 12, {"topics": None})

It works with Apache Kafka too. Responses are returned as they came, error codes included.
"""

import contextlib
import hashlib
import struct

from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import Closed, Connection
from tests.support.sasl_client import login
from tests.support.server import Server

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE = 2, 3, 4, 5, 6, 7, 8
CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE = 9, 10, 11, 12
LITERAL, PREFIXED = 3, 4
DENY, ALLOW = 2, 3
# The codes for a missing permission on a topic, a group, the cluster and a transactional id.
REFUSALS = {29, 30, 31, 53}
PASSWORD = "password of the tests"
CODEC = Codec()
SETTINGS = """return {
  auth = { by = { "plain" } },
  partitions = 1,
  broker = { ["group.consumer.session.timeout.ms"] = 300000 },
}"""


def acl(user, operation, kind, name="*", pattern=LITERAL, permission=ALLOW, host="*"):
    """Returns an entry of a CreateAcls request."""
    return {
        "resource_type": kind,
        "resource_name": "kafka-cluster" if kind == CLUSTER else name,
        "resource_pattern_type": pattern,
        "principal": f"User:{user}",
        "host": host,
        "operation": operation,
        "permission_type": permission,
    }


def error_codes(value):
    """Returns all error codes of a response, at any depth."""
    if isinstance(value, list):
        return [code for item in value for code in error_codes(item)]
    if not isinstance(value, dict):
        return []
    own = [v for k, v in value.items() if k.endswith("error_code")]
    return own + error_codes(list(value.values()))


class Client(Connection):
    def __init__(self, port, user=None, password=PASSWORD):
        """Connects, and logs in if `user` is given."""
        super().__init__("127.0.0.1", port)
        if user is not None:
            login(self.socket, user, password, "PLAIN")

    def post(self, api, version, body):
        """Sends a request without waiting for its response."""
        self.correlation_id += 1
        self.send_raw(CODEC.request(api, version, self.correlation_id, body))

    def response(self, api, version):
        """Returns the next response, or None if the server closes the connection."""
        try:
            frame = self.receive_exactly(struct.unpack(">i", self.receive_exactly(4))[0])
        except Closed:
            return None
        return CODEC.response(api, version, frame[4:])

    def ask(self, api, version, body):
        self.post(api, version, body)
        return self.response(api, version)

    def succeed(self, api, version, body):
        """Returns the response, which must have no error."""
        response = self.ask(api, version, body)
        assert response is not None and not any(error_codes(response)), (api, response)
        return response

    def add_users(self, names):
        salt, rounds = b"salt of the tests", 4096
        salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), salt, rounds)
        user = {"mechanism": 1, "iterations": rounds, "salt": salt, "salted_password": salted}
        self.succeed(
            "AlterUserScramCredentials", 0, {"upsertions": [{"name": n, **user} for n in names]}
        )

    def add_topics(self, names):
        """Creates topics of one partition, and returns their ids by name."""
        topics = [{"name": n, "num_partitions": 1, "replication_factor": 1} for n in names]
        created = self.succeed("CreateTopics", 7, {"topics": topics})["topics"]
        return {t["name"]: t["topic_id"] for t in created}

    def create_acls(self, acls):
        self.succeed("CreateAcls", 3, {"creations": acls})

    def delete_acls(self, user, operation=1):
        """Deletes the user's ACLs for an operation; 1 means any."""
        of_user = {
            "resource_type_filter": 1,
            "resource_name_filter": None,
            "pattern_type_filter": 1,
            "principal_filter": f"User:{user}",
            "host_filter": None,
            "operation": operation,
            "permission_type": 1,
        }
        self.succeed("DeleteAcls", 3, {"filters": [of_user]})


@contextlib.contextmanager
def server_with_acls(fail=""):
    """Starts leat with ACLs in force, and yields it and a connection of its super user. `fail`
    names a negative control."""
    with Server(command="run", settings=SETTINGS, env={"LEAT_FAIL": fail}) as server:
        with Client(server.kafka_port, "leat", server.token) as admin:
            yield server, admin
