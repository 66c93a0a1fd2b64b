# SPDX-License-Identifier: Apache-2.0
"""The principals, the data and the requests of tests/interop/clients/kafka_permissions.py.

Names begin with `in.` or `out.`, which the prefixed ACLs tell apart. Of each there is a topic that
exists (`.topic`) and one that does not (`.none`). Whatever a request changes has the principal's
name in its own, so no principal sees the effects of another.
"""

from tests.support import kafka_acl_client as k
from tests.support.kafka_acl_client import acl
from tests.support.raw_kafka import TRANSACTIONAL, batch

SUPER = "leat"
SIDES = ("in", "out")
EXISTING = ["in.topic", "out.topic"]
TOPICS = [*EXISTING, "in.none", "out.none"]
UNKNOWN_ID = bytes(range(1, 17))
NAMED = (k.TOPIC, k.GROUP, k.TRANSACTIONAL_ID)
OPERATIONS = {
    "read": k.READ,
    "write": k.WRITE,
    "create": k.CREATE,
    "delete": k.DELETE,
    "alter": k.ALTER,
    "describe": k.DESCRIBE,
    "describe-configs": k.DESCRIBE_CONFIGS,
    "alter-configs": k.ALTER_CONFIGS,
}
ON_CLUSTER = {
    **{name: op for name, op in OPERATIONS.items() if op not in (k.READ, k.WRITE)},
    "action": k.CLUSTER_ACTION,
    "idempotent-write": k.IDEMPOTENT_WRITE,
}


def all_acls():
    found = [acl(user, op, kind) for user, op in OPERATIONS.items() for kind in NAMED]
    found += [acl(f"cluster-{name}", op, k.CLUSTER) for name, op in ON_CLUSTER.items()]
    for kind in NAMED:
        found += [
            acl("prefix", k.ALL, kind, "in.", k.PREFIXED, host="127.0.0.1"),
            acl("deny-all", k.ALL, kind),
            acl("deny-all", k.ALL, kind, "out.", k.PREFIXED, k.DENY),
            acl("other-host", k.ALL, kind, host="127.0.0.2"),
        ]
        for op in (k.READ, k.WRITE):
            found += [
                acl("deny-io", op, kind),
                acl("deny-io", op, kind, "out.", k.PREFIXED, k.DENY),
            ]
    found += [acl("no-topics", k.ALL, kind) for kind in (k.GROUP, k.TRANSACTIONAL_ID)]
    found += [acl("no-groups", k.ALL, kind) for kind in (k.TOPIC, k.TRANSACTIONAL_ID)]
    found += [acl("auto-create", k.DESCRIBE, k.TOPIC), acl("auto-create", k.CREATE, k.CLUSTER)]
    return [*found, acl("other-host", k.ALL, k.CLUSTER, host="127.0.0.2")]


ACLS = all_acls()
USERS = ["nobody", *dict.fromkeys(a["principal"].removeprefix("User:") for a in ACLS)]


# --- parts of requests ---


def each(partition, key="name", topics=TOPICS, of="partitions"):
    return [{key: topic, of: [partition]} for topic in topics]


def commit(group, topics=TOPICS):
    offset = {"partition_index": 0, "committed_offset": 1}
    return {"group_id": group, "topics": each(offset, topics=topics)}


def produce(topics, data, transactional_id=None):
    part = [{"index": 0, "records": data}]
    return {
        "transactional_id": transactional_id,
        "acks": 1,
        "timeout_ms": 60000,
        "topic_data": [{**topic, "partition_data": part} for topic in topics],
    }


def join_consumers(group, topics):
    return {
        "group_id": group,
        "member_id": "member",
        "rebalance_timeout_ms": 300000,
        "subscribed_topic_names": topics,
        "topic_partitions": [],
    }


def add_partitions(name, producer, topics):
    return {
        "v3_and_below_transactional_id": name,
        "v3_and_below_producer_id": producer["producer_id"],
        "v3_and_below_producer_epoch": producer["producer_epoch"],
        "v3_and_below_topics": each(0, topics=topics),
    }


def init(name):
    return {"transactional_id": name, "transaction_timeout_ms": 600000}


# --- what exists before the first request ---


def own_topics(user):
    return [f"{side}.{user}.{how}" for side in SIDES for how in ("by-name", "by-id")]


def prepare(admin, users):
    """Creates records, offsets, groups and transactions. Returns the producer of each user's
    transactional ids."""
    admin("Produce", 9, produce([{"name": t} for t in EXISTING], batch([(None, b"v")])))
    producers = {}
    for side in SIDES:
        for name in (f"{side}.{user}" for user in ("shared", *users)):
            admin("FindCoordinator", 3, {"key": name})
            admin("FindCoordinator", 3, {"key": name, "key_type": 1})
            admin("OffsetCommit", 8, commit(name, EXISTING))
            found = admin("InitProducerId", 4, init(name))
            producers[name] = {key: found[key] for key in ("producer_id", "producer_epoch")}
        shared = f"{side}.shared"
        admin("AddPartitionsToTxn", 3, add_partitions(shared, producers[shared], EXISTING))
        admin("ConsumerGroupHeartbeat", 1, join_consumers(f"{side}.reads-in", EXISTING[:1]))
    admin("ConsumerGroupHeartbeat", 1, join_consumers("in.reads-both", EXISTING))
    return producers


# --- the requests: (what distinguishes it, API, version, body) ---


def of_records(ids):
    by_name = [{"name": topic} for topic in TOPICS]
    by_id = [{"topic_id": id_} for id_ in (*map(ids.get, EXISTING), UNKNOWN_ID)]
    data, part = batch([(None, b"v")]), {"partition": 0, "partition_max_bytes": 1}
    yield "", "Produce", 9, produce(by_name, data)
    yield "by id", "Produce", 13, produce(by_id, data)
    yield "", "Fetch", 12, {"topics": each(part, "topic")}
    yield "session", "Fetch", 12, {"topics": each(part, "topic"), "session_epoch": 0}
    yield "by id", "Fetch", 13, {"topics": [{**t, "partitions": [part]} for t in by_id]}
    yield "as a replica", "Fetch", 12, {"replica_id": 7, "topics": each(part, "topic", TOPICS[2:])}
    for what, time in (("latest", -1), ("by time", 0)):
        topics = each({"partition_index": 0, "timestamp": time})
        yield what, "ListOffsets", 7, {"replica_id": -1, "topics": topics}
    yield "", "OffsetForLeaderEpoch", 4, {"topics": each({"partition": 0}, "topic")}
    yield "", "DeleteRecords", 2, {"topics": each({"offset": 0}), "timeout_ms": 60000}
    yield "", "DescribeProducers", 0, {"topics": each(0, of="partition_indexes")}


def of_topics(user, ids):
    by_name = [{"name": topic} for topic in TOPICS]
    by_id = [{"topic_id": i, "name": None} for i in (*map(ids.get, EXISTING), UNKNOWN_ID)]
    plain = {"allow_auto_topic_creation": False}
    operations = {**plain, "include_topic_authorized_operations": True}
    yield "", "Metadata", 4, {**plain, "topics": by_name}
    yield "", "Metadata", 12, {**plain, "topics": by_name}
    yield "illegal name", "Metadata", 12, {**plain, "topics": [{"name": "out.?"}]}
    yield "by id", "Metadata", 12, {**plain, "topics": by_id}
    yield "all", "Metadata", 12, {**plain, "topics": None}
    yield "operations", "Metadata", 12, {**operations, "topics": by_name[:2]}
    yield (
        "operations",
        "Metadata",
        10,
        {"topics": [], "include_cluster_authorized_operations": True},
    )
    yield "creating", "Metadata", 12, {"topics": [{"name": f"{s}.{user}.auto"} for s in SIDES]}
    yield "", "DescribeTopicPartitions", 0, {"topics": by_name}
    yield "all", "DescribeTopicPartitions", 0, {"topics": []}
    new = [{**topic, "num_partitions": 1, "replication_factor": 1} for topic in by_name]
    yield "", "CreateTopics", 5, {"topics": new, "validate_only": True}
    more = [{**topic, "count": 2, "assignments": None} for topic in by_name]
    yield "", "CreatePartitions", 3, {"topics": more, "validate_only": True, "timeout_ms": 60000}
    names = [f"{side}.{user}.by-name" for side in SIDES] + TOPICS[2:]
    yield "", "DeleteTopics", 6, {"topics": [{"name": n} for n in names], "timeout_ms": 60000}
    own = [{"topic_id": ids[f"{side}.{user}.by-id"]} for side in SIDES]
    yield "by id", "DeleteTopics", 6, {"topics": [*own, by_id[2]], "timeout_ms": 60000}


def of_configs():
    kinds = {"topics": (2, TOPICS), "broker": (4, ["1"]), "groups": (32, ["in.x", "out.x"])}
    for what, (kind, names) in kinds.items():
        resources = [{"resource_type": kind, "resource_name": name} for name in names]
        all_keys = [{**resource, "configuration_keys": None} for resource in resources]
        yield what, "DescribeConfigs", 4, {"resources": all_keys}
        yield what, "AlterConfigs", 2, {"resources": resources, "validate_only": True}
        yield what, "IncrementalAlterConfigs", 1, {"resources": resources, "validate_only": True}
    yield "", "ListConfigResources", 1, {"resource_types": [2]}


def of_groups(user):
    for side in SIDES:
        group, offsets = f"{side}.{user}", each(0, of="partition_indexes")
        member = {"group_id": f"{group}.classic", "member_id": "stranger"}
        join = {"group_id": f"{group}.classic", "session_timeout_ms": 30000}
        join |= {"protocol_type": "consumer", "protocols": [{"name": "range"}]}
        yield side, "FindCoordinator", 3, {"key": group}
        yield side, "JoinGroup", 5, {**join, "rebalance_timeout_ms": 30000}
        yield side, "SyncGroup", 3, member
        yield side, "Heartbeat", 4, member
        yield side, "LeaveGroup", 2, member
        yield side, "LeaveGroup", 5, {**member, "members": [{"member_id": "stranger"}]}
        yield side, "OffsetCommit", 8, commit(group)
        yield side, "OffsetFetch", 1, {"group_id": group, "topics": offsets}
        yield side, "OffsetFetch", 7, {"group_id": group, "topics": offsets}
        yield f"{side} all", "OffsetFetch", 7, {"group_id": group, "topics": None}
        yield side, "OffsetDelete", 0, {"group_id": group, "topics": each({}, topics=TOPICS[1:])}
        for topic in TOPICS:
            body = join_consumers(f"{group}.{topic}", [topic])
            yield f"{side} {topic}", "ConsumerGroupHeartbeat", 1, body
    groups = [f"{side}.{name}" for side in SIDES for name in ("shared", "none")]
    yield "", "FindCoordinator", 4, {"coordinator_keys": groups}
    yield "", "OffsetFetch", 9, {"groups": [{"group_id": g, "topics": offsets} for g in groups]}
    yield "all", "OffsetFetch", 9, {"groups": [{"group_id": g, "topics": None} for g in groups]}
    yield "", "DescribeGroups", 5, {"groups": groups, "include_authorized_operations": True}
    yield "", "DescribeGroups", 6, {"groups": groups}
    consumers = ["in.reads-in", "out.reads-in", "in.reads-both", "in.none", "out.none"]
    body = {"group_ids": consumers, "include_authorized_operations": True}
    yield "", "ConsumerGroupDescribe", 1, body
    yield "", "ListGroups", 5, {}
    yield (
        "",
        "DeleteGroups",
        2,
        {"groups_names": [f"{s}.{n}" for s in SIDES for n in (user, "none")]},
    )


def of_transactions(user, producers):
    yield "idempotent", "InitProducerId", 4, init(None)
    for side in SIDES:
        name, producer = f"{side}.{user}", producers[f"{side}.{user}"]
        txn = {"transactional_id": name, **producer}
        data = batch(
            [(None, b"v")],
            attributes=TRANSACTIONAL,
            producer_id=producer["producer_id"],
            epoch=producer["producer_epoch"],
            sequence=0,
        )
        yield f"{side} transaction", "FindCoordinator", 3, {"key": name, "key_type": 1}
        yield side, "InitProducerId", 4, init(f"{name}.new")
        yield f"{side} all", "AddPartitionsToTxn", 3, add_partitions(name, producer, TOPICS)
        yield side, "AddPartitionsToTxn", 3, add_partitions(name, producer, TOPICS[:1])
        yield f"{side} transaction", "Produce", 9, produce([{"name": TOPICS[0]}], data, name)
        for group_side in SIDES:
            group = f"{group_side}.{user}.txn"
            yield f"{side} {group_side}", "AddOffsetsToTxn", 3, {**txn, "group_id": group}
            yield f"{side} {group_side}", "TxnOffsetCommit", 3, {**txn, **commit(group)}
        yield side, "EndTxn", 3, txn
    names = [f"{side}.{name}" for side in SIDES for name in ("shared", "none")]
    yield "transactions", "FindCoordinator", 4, {"coordinator_keys": names, "key_type": 1}
    yield "", "DescribeTransactions", 0, {"transactional_ids": names}
    yield "", "ListTransactions", 1, {}
    marker = {"producer_id": 1 << 40, "topics": each(0, topics=["in.none"], of="partition_indexes")}
    yield "", "WriteTxnMarkers", 1, {"markers": [marker]}


def of_cluster():
    no_acl = {"resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1}
    no_acl |= {"principal_filter": "User:none", "host_filter": None}
    no_acl |= {"operation": 1, "permission_type": 1}
    quota = {"entity": [{"entity_type": "client-id", "entity_name": "none"}]}
    quota["ops"] = [{"key": "producer_byte_rate", "value": 1e9}]
    yield "", "ApiVersions", 0, {}
    yield "", "DescribeCluster", 1, {"include_cluster_authorized_operations": True}
    yield "", "DescribeLogDirs", 2, {"topics": each(0, "topic")}
    yield "", "DescribeLogDirs", 4, {"topics": None}
    yield "", "ElectLeaders", 0, {"topic_partitions": each(0, "topic")}
    yield "", "ElectLeaders", 2, {"topic_partitions": each(0, "topic")}
    yield "", "AlterPartitionReassignments", 0, {"topics": each({"replicas": None})}
    yield "", "ListPartitionReassignments", 0, {}
    yield "", "DescribeAcls", 3, no_acl
    yield "", "CreateAcls", 3, {"creations": [acl("other", k.READ, k.TOPIC, "other")]}
    yield "", "DeleteAcls", 3, {"filters": [no_acl]}
    yield "", "DescribeUserScramCredentials", 0, {"users": [{"name": "none"}]}
    yield "", "AlterUserScramCredentials", 0, {"deletions": [{"name": "none", "mechanism": 1}]}
    yield "", "DescribeClientQuotas", 1, {}
    yield "", "AlterClientQuotas", 1, {"entries": [quota], "validate_only": True}


def requests(user, ids, producers):
    yield from of_records(ids)
    yield from of_topics(user, ids)
    yield from of_configs()
    yield from of_groups(user)
    yield from of_transactions(user, producers)
    yield from of_cluster()
