#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Sends every API that ApiVersions announces, in every version, with no credential, a wrong one and
one that is too weak.

The requests are generated from the wire schema, so a new API is tested without a change here, and
fails unless it refuses or is added to one of the lists below.
"""

import contextlib
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_acl_client as k
from tests.support import sasl_client
from tests.support.kafka_acl_client import CODEC, Client, acl, error_codes, server_with_acls
from tests.support.raw_kafka import batch
from tests.support.server import main

BEFORE_LOGIN = {"ApiVersions", "SaslHandshake"}
OPEN = BEFORE_LOGIN | {"SaslAuthenticate", "DescribeCluster"}
# These have no error for a missing permission, and respond with an empty list.
OMITTING = {"ListGroups", "ListTransactions", "DescribeLogDirs v1", "DescribeLogDirs v2"}
# A topic, a group and a transactional id have the first name. Nothing has the second.
HIDDEN, ABSENT = "hidden", "absent"
NUMBERS = {"acks": 1, "resource_type": 2, "count": 2, "offset": 1, "committed_offset": 7}


def fields_of(of, version):
    return [f for f in of.fields if f.low <= version <= f.high and f.tag is None]


def naming(of, version, name, topic_id):
    """Returns a struct with one item in each list, and `name` in each string."""
    fields, out = fields_of(of, version), {}
    has_name = any(f.name == "name" for f in fields)
    for f in fields:
        if f.of is not None and not f.optional_struct():
            value = naming(f.of, version, name, topic_id)
        elif f.type == "string":
            value = name
        elif f.type == "uuid" and not has_name:
            value = topic_id
        elif f.type == "records":
            value = batch([(None, b"v")])
        elif f.array or f.name in NUMBERS:
            value = NUMBERS.get(f.name, 0)
        else:
            continue
        out[f.name] = [value] if f.array else value
    return out


def variants(api, version, name, topic_id):
    """Yields requests that name a resource, with and without a transaction."""
    body = naming(CODEC.apis[api].messages["request"], version, name, topic_id)
    yield body
    if api in ("Produce", "InitProducerId"):
        yield {**body, "transactional_id": None}
    if api == "FindCoordinator" and version > 0:
        yield {**body, "key_type": 1}


def listing(api, version):
    """Returns the request that names nothing, which for many APIs means everything."""
    fields = fields_of(CODEC.apis[api].messages["request"], version)
    body = {f.name: None for f in fields if f.array and f.null[0] <= version <= f.null[1]}
    return body | ({"acks": 1} if api == "Produce" else {})


def announced(admin):
    """Returns the pairs of API and version. Produce announces old versions that it rejects."""
    names = {api.key: name for name, api in CODEC.apis.items()}
    return [
        (names[a["api_key"]], version)
        for a in admin.ask("ApiVersions", 0, {})["api_keys"]
        for version in range(a["min_version"], a["max_version"] + 1)
        if version >= CODEC.apis[names[a["api_key"]]].messages["request"].low
    ]


def populate(admin):
    """Creates the users and the hidden resources. Returns the id of the topic."""
    admin.add_users(["nobody", "neighbor"])
    admin.create_acls(
        [acl("neighbor", k.ALL, kind, HIDDEN + "2") for kind in (k.GROUP, k.TRANSACTIONAL_ID)]
        + [acl("neighbor", op, k.TOPIC, "h.", k.PREFIXED) for op in (k.READ, k.ALTER, k.DELETE)]
    )
    topic_id = admin.add_topics([HIDDEN])[HIDDEN]
    assert admin.produce(HIDDEN, 0, batch([(None, b"v")])) == (0, 0)
    assert admin.find_coordinator(HIDDEN)[0] == admin.offset_commit(HIDDEN, HIDDEN, 0, 1) == 0
    assert admin.find_coordinator(HIDDEN, 1)[0] == admin.init_producer_id(HIDDEN)[0] == 0
    return topic_id


def state(admin):
    """Returns everything that a request of the walk could have changed."""
    hidden = {"resource_type": 2, "resource_name": HIDDEN, "configuration_keys": None}
    any_acl = dict.fromkeys(["resource_name_filter", "principal_filter", "host_filter"])
    any_acl |= dict.fromkeys(
        ["resource_type_filter", "pattern_type_filter", "operation", "permission_type"], 1
    )
    return [
        admin.metadata()[1],
        admin.records(HIDDEN, 0),
        admin.offset_fetch(HIDDEN, HIDDEN, 0),
        admin.succeed("ListGroups", 5, {}),
        admin.succeed("ListTransactions", 0, {}),
        admin.succeed("DescribeTransactions", 0, {"transactional_ids": [HIDDEN]}),
        admin.succeed("DescribeConfigs", 4, {"resources": [hidden]}),
        admin.succeed("DescribeAcls", 3, any_acl),
        admin.succeed("DescribeClientQuotas", 1, {}),
        admin.succeed("DescribeUserScramCredentials", 0, {"users": None}),
    ]


def problems_of(client, api, version, topic_id):
    """Yields what is wrong with the responses to a principal that may not see HIDDEN."""
    omits = not OMITTING.isdisjoint({api, f"{api} v{version}"})
    pairs = zip(*(variants(api, version, name, topic_id) for name in (HIDDEN, ABSENT)), strict=True)
    for of_hidden, of_absent in pairs:
        hidden, absent = client.ask(api, version, of_hidden), client.ask(api, version, of_absent)
        codes = set(error_codes(hidden)) - {0}
        if hidden is None or not (codes <= k.REFUSALS and (codes or omits)):
            yield f"is not refused: {hidden}"
        if str(hidden).replace(HIDDEN, ABSENT) != str(absent):
            yield f"reveals what exists: {hidden}, {absent}"
    everything = client.ask(api, version, listing(api, version))
    if everything is None or HIDDEN in str(everything) or str(topic_id) in str(everything):
        yield f"lists what is hidden: {everything}"


class Walk(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)

    def start(self, fail=""):
        self.server, self.admin = self.stack.enter_context(server_with_acls(fail))
        self.topic_id = populate(self.admin)
        self.all = announced(self.admin)
        self.assertGreater(len(self.all), 200)

    def connect(self, user=None):
        return self.stack.enter_context(Client(self.server.kafka_port, user))

    def first_request(self, api, version):
        return CODEC.request(api, version, 1, next(variants(api, version, HIDDEN, self.topic_id)))

    def problems(self, user, pairs):
        client = self.connect(user)
        return [
            (api, version, problem)
            for api, version in pairs
            if api not in OPEN
            for problem in problems_of(client, api, version, self.topic_id)
        ]

    def test_without_a_credential_the_connection_is_closed(self):
        self.start()
        before = state(self.admin)
        for api, version in self.all:
            if api not in BEFORE_LOGIN:
                with Client(self.server.kafka_port) as client:
                    client.send_raw(self.first_request(api, version))
                    self.assertIsNone(client.response(api, version), (api, version))
        self.assertEqual(state(self.admin), before)

    def test_a_request_behind_a_wrong_password_does_not_run(self):
        self.start()
        before = state(self.admin)
        login = sasl_client.handshake_request("PLAIN")
        login += sasl_client.authenticate_request(b"\0leat\0not the token")
        clients = {pair: self.connect() for pair in self.all}  # their delays run concurrently
        for pair, client in clients.items():
            client.send_raw(login + self.first_request(*pair))
        for pair, client in clients.items():
            self.assertEqual(client.response("SaslHandshake", 1)["error_code"], 0, pair)
            self.assertEqual(client.response("SaslAuthenticate", 1)["error_code"], 58, pair)
            self.assertIsNone(client.response(*pair), pair)
        self.assertEqual(state(self.admin), before)

    def test_a_weak_credential_is_refused_and_learns_nothing(self):
        self.start()
        before = state(self.admin)
        for user in ("nobody", "neighbor"):
            self.assertEqual(self.problems(user, self.all), [], user)
        self.assertEqual(state(self.admin), before)

    def test_the_negative_control_is_caught_in_every_api(self):
        self.start("acl_always_allows")
        newest = dict(self.all)
        listings_first = sorted(newest.items(), key=lambda pair: pair[0] not in OMITTING)
        caught = {api for api, _, _ in self.problems("nobody", listings_first)}
        self.assertEqual(caught, set(newest) - OPEN)


if __name__ == "__main__":
    main()
