# SPDX-License-Identifier: Apache-2.0
"""Writes the reference of the broker: its settings, and the Kafka APIs with their permissions."""

import re
from collections.abc import Iterator
from pathlib import Path

from runtime.reference.generate_lua_annotations import Entry, Tables
from runtime.reference.markdown import code, table

ROOT = Path(__file__).resolve().parents[2]
NO_LIMIT = str(2**63 - 1)
# A permission rule has one operation for each item that a request lists, and its handler knows
# what the items are. They are topics, except in these APIs.
ITEMS = {
    "FindCoordinator": "group or transactional id",
    "OffsetFetch": "group and topic",
    "DescribeGroups": "group",
    "ListGroups": "group",
    "DeleteGroups": "group",
    "ConsumerGroupHeartbeat": "subscribed topic",
    "ConsumerGroupDescribe": "group and its members' topics",
    "DescribeConfigs": "topic or group; for a broker, on the cluster",
    "AlterConfigs": "topic or group; for a broker, on the cluster",
    "IncrementalAlterConfigs": "topic or group; for a broker, on the cluster",
    "DescribeTransactions": "transactional id",
    "ListTransactions": "transactional id",
}
# What the handlers do beyond their rules.
REMARKS = {
    "Produce": "A producer without a transactional id needs only the latter. With `acks=0`, a "
               "refusal closes the connection.",
    "Fetch": "A fetch with a replica id needs ClusterAction on the cluster.",
    "Metadata": "Creating a topic also needs Create on it or on the cluster.",
    "CreateTopics": "Seeing its settings needs DescribeConfigs.",
    "InitProducerId": "Without such an id, Write on any topic or IdempotentWrite on the cluster.",
    "AddPartitionsToTxn": "If one topic is refused, the others get error 55.",
    "ListGroups": "Other groups are omitted.",
    "ListTransactions": "Other transactions are omitted.",
    "DescribeLogDirs": "Other topics are omitted.",
    "ListConfigResources": "Other topics are omitted.",
    "DescribeCluster": "The client must have logged in.",
}


def default_of(setting: Entry) -> str:
    return "no limit" if setting["default"] == NO_LIMIT else str(setting["default"])


def settings(tables: Tables) -> Iterator[str]:
    topics = tables["topic_settings"]
    yield ("Settings have the same names as in Kafka. leat adds the broker settings `max.groups`, "
           "`log.retention.min.free.bytes` and `log.scrub.*`. It rejects unknown names, and values "
           "that it would not honour. A change with `leat topics set` or Kafka's "
           "`kafka-configs.sh` takes effect at once, and a change in `leat.lua` at the next start:")
    yield code('return {\n  broker = { ["log.retention.hours"] = 24 },\n'
               '  topics = { orders = { config = { ["compression.type"] = "zstd" } } },\n}')
    yield ("[The rules of the broker](../rules/kafka.md#settings) say which value applies if there "
           "are several. A setting without an effect is stored and reported, so that tools that "
           "were written for Kafka work.")
    yield "## Topic settings"
    yield table(["setting", "default", "meaning", "broker setting for the default"],
                ([f"`{s['name']}`", default_of(s), s["about"],
                  s["broker_name"] and f"`{s['broker_name']}`"]
                 for s in topics if not s["unlisted"]))
    yield "## Topic settings that Apache Kafka lacks"
    yield "A listing of a topic's settings includes these only if the topic sets them."
    yield table(["setting", "default", "meaning"],
                ([f"`{s['name']}`", default_of(s), s["about"]] for s in topics if s["unlisted"]))
    yield "## Broker settings"
    yield table(["setting", "default", "meaning"],
                ([f"`{s['name']}`", default_of(s),
                  s["about"] + " Only `leat.lua` can set it." * s["at_start"]]
                 for s in tables["broker_settings"]))
    yield ("`listeners`, `advertised.listeners`, `broker.rack` and `log.dirs` are read-only, and "
           "show how the server was started. The rack is null if there is none. "
           "`connections.max.reauth.ms` is read-only too, and shows the `auth.session` of the "
           "client's listener.")


def permission_of(api: Entry, name: str) -> str:
    each = f"each {ITEMS.get(name, 'topic')}" + ", or on the cluster" * api["or_cluster"]
    places = (("cluster", "the cluster"), ("transaction", "the transactional id"),
              ("group", "the group"), ("each", each))
    needs = "; ".join(f"{api[field].title().replace('_', '')} on {place}"
                      for field, place in places if api[field])
    return f"{needs or 'None'}. {REMARKS.get(name, '')}".strip()


def apis(tables: Tables) -> Iterator[str]:
    names = {int(key): name for file in ROOT.glob("runtime/wire/schema/*.txt")
             for key, name in re.findall(r"^api (\d+) (\w+)", file.read_text("utf-8"), re.M)}
    yield ("The broker serves these requests. The last column has the "
           "[permissions](../rules/permissions.md) that a client needs while ACLs are in force.")
    yield "## APIs and versions"
    yield table(["API", "key", "versions", "permissions"],
                ([names[api["key"]], str(api["key"]), f"{api['min']}-{api['max']}",
                  permission_of(api, names[api["key"]])] for api in tables["apis"]))
    yield ("A refusal has Kafka's authorization error for a topic (29), a group (30), the cluster "
           "(31) or a transactional id (53). If a request lists several resources, only those "
           "without the permission are refused.")
