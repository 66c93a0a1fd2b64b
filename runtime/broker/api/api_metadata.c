// SPDX-License-Identifier: Apache-2.0
//
// Metadata: the brokers, and topics with their partitions. A missing topic is auto-created if both
// server and client allow it, and is already included in the response. (Kafka reports it as unknown
// the first time, after which librdkafka waits a second before it retries.)
#include "runtime/broker/api/api_handlers.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/broker/api/node_view.h"

static void fill_brokers(struct request *r, const struct node_view *view,
                         struct metadata_response *res)
{
    const struct metadata_request *q = r->body;

    API_ARRAY(r, res->brokers, metadata_response_broker, view->online.n);
    for (int32_t i = 0; i < view->online.n; i++) {
        struct node_endpoint at = node_view_endpoint(r, view->online.at[i]);

        res->brokers.items[i] = (struct metadata_response_broker){
            .node_id = at.node, .host = at.host, .port = at.port, .rack = at.rack};
    }
    res->cluster_id = bytes_str(r->broker->metadata.cluster_id);
    res->controller_id = view->leader;
    if (q->include_cluster_authorized_operations)
        res->cluster_authorized_operations =
            permission_operations(r, ACL_CLUSTER, CLUSTER_RESOURCE);
}

static void fill_topic(struct request *r, struct node_view *view, const struct topic *t,
                       struct metadata_response_topic *out)
{
    const struct metadata_request *q = r->body;

    if (q->include_topic_authorized_operations)
        out->topic_authorized_operations = permission_operations(r, ACL_TOPIC, bytes_str(t->name));
    out->name = bytes_str(t->name);
    out->topic_id = t->id;
    out->is_internal = t->internal;
    API_ARRAY(r, out->partitions, metadata_response_partition, t->n_partitions);
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct metadata_response_partition *p = &out->partitions.items[i];
        p->partition_index = i;
        p->error_code = view->leader == NO_LEADER ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_OK;
        p->leader_id = view->leader;
        p->leader_epoch = t->partitions[i].leader_epoch;
        p->replica_nodes.n = view->replicas.n;
        p->replica_nodes.items = view->replicas.at;
        p->isr_nodes.n = view->in_sync.n;
        p->isr_nodes.items = view->in_sync.at;
        p->offline_replicas.n = view->offline.n;
        p->offline_replicas.items = view->offline.at;
    }
}

static void created(struct request *r, void *name, int rc, const struct err *e)
{
    if (rc < 0)
        r->broker->n_auto_topics--;
    else
        api_audit_change(r, ACL_TOPIC, *(struct bytes *)name, "created automatically");
    if (rc < 0 && rc != LEAT_EEXISTS && rc != LEAT_EFENCED)
        warn_server(CODE("operation-failed"), "broker", "cannot create topic %.*s: %s",
                    BYTES_FMT(*(struct bytes *)name), e->text);
}

static int16_t auto_create_topic(struct request *r, struct metadata_request_topic *wanted)
{
    struct broker *b = r->broker;
    struct bytes name = wanted->name;
    struct metadata_command c = {.kind = METADATA_TOPIC_CREATE, .name = name, .n_partitions = -1};
    struct err e;

    if (!permission_has(r, ACL_CREATE, ACL_CLUSTER, CLUSTER_RESOURCE) &&
        permission_require(r, ACL_CREATE, ACL_TOPIC, name) != KAFKA_OK)
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (metadata_check_name(&b->metadata, name, &e) < 0)
        return KAFKA_INVALID_TOPIC;
    if (bytes_eq_str(name, JOURNAL_TOPIC))
        return broker_coordinates(b) && journal_ready(&b->groups.journal, &e) == 0
                   ? KAFKA_OK
                   : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (node_view_leader(b) == NO_LEADER)
        return KAFKA_LEADER_NOT_AVAILABLE;
    if (b->n_auto_topics >= TOPICS_AUTO_MAX)
        return KAFKA_POLICY_VIOLATION;
    if (++b->n_auto_topics == TOPICS_AUTO_MAX)
        warn_server(CODE("limit-reached"), "broker",
                    "no more topics will be auto-created: the limit of %d is reached",
                    TOPICS_AUTO_MAX);
    request_submit(r, &c, created, &wanted->name);
    return KAFKA_OK;
}

static bool may_be_created(const struct request *r, const struct metadata_request_topic *wanted)
{
    const struct metadata_request *q = r->body;

    return r->broker->config.auto_create && q->allow_auto_topic_creation &&
           uuid_is_zero(wanted->topic_id) && !bytes_is_null(wanted->name) &&
           permission_shows(r, ACL_TOPIC, wanted->name);
}

static void fill_requested(struct request *r, struct node_view *view,
                           const struct metadata_request_topic *wanted,
                           struct metadata_response_topic *out)
{
    struct broker *b = r->broker;
    bool by_id = !uuid_is_zero(wanted->topic_id);
    struct topic *t = by_id ? metadata_topic_by_id(&b->metadata, wanted->topic_id)
                            : metadata_topic(&b->metadata, wanted->name);
    int16_t refusal = KAFKA_OK;

    if (t != NULL || (!by_id && !bytes_is_null(wanted->name)))
        refusal = permission_check(r, ACL_TOPIC, t != NULL ? bytes_str(t->name) : wanted->name);
    if (t != NULL && refusal == KAFKA_OK) {
        out->error_code = KAFKA_OK;
        fill_topic(r, view, t, out);
        return;
    }
    out->topic_id = wanted->topic_id;
    // Before Metadata version 12, a topic name in the response cannot be null.
    out->name = bytes_is_null(wanted->name) && r->q.version < 12 ? bytes_str("") : wanted->name;
    if (refusal != KAFKA_OK)
        out->error_code = refusal;
    else if (by_id)
        out->error_code = KAFKA_UNKNOWN_TOPIC_ID;
    else if (bytes_is_null(wanted->name))
        out->error_code = KAFKA_INVALID_REQUEST;
    // An illegal name gets INVALID_TOPIC, since clients keep retrying UNKNOWN_TOPIC_OR_PARTITION.
    else if (metadata_check_spelling(wanted->name, NULL) < 0)
        out->error_code = KAFKA_INVALID_TOPIC;
    // A node without a leader may have missed the topic's creation.
    else if (out->error_code == KAFKA_OK)
        out->error_code = view->leader == NO_LEADER ? KAFKA_LEADER_NOT_AVAILABLE
                                                    : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static void fill_all(struct request *r, struct node_view *view, struct metadata_response *res)
{
    size_t n;
    struct topic **all = metadata_topics(&r->broker->metadata, &n);

    res->topics.items = WIRE_NEW(&r->arena, metadata_response_topic, n);
    for (size_t i = 0; i < n; i++)
        if (permission_shows(r, ACL_TOPIC, bytes_str(all[i]->name)))
            fill_topic(r, view, all[i], &res->topics.items[res->topics.n++]);
    heap_free(all);
}

static void respond(struct request *r)
{
    const struct metadata_request *q = r->body;
    struct metadata_response *res = r->op;
    struct node_view *view = node_view_of(r);

    fill_brokers(r, view, res);
    if (q->topics.n < 0 || (r->q.version == 0 && q->topics.n == 0))
        fill_all(r, view, res);
    for (int32_t i = 0; i < q->topics.n; i++)
        fill_requested(r, view, &q->topics.items[i], &res->topics.items[i]);
    request_reply(r, res);
}

// Deduplicates the request's names and ids, so that no response is larger than one for all topics.
static void drop_duplicates(struct metadata_request *q)
{
    struct hashmap names, ids;
    uint64_t seed = random_entropy_u64();
    int32_t n = 0;

    hashmap_init(&names, seed);
    hashmap_init(&ids, seed);
    for (int32_t i = 0; i < q->topics.n; i++) {
        struct metadata_request_topic *t = &q->topics.items[n];
        bool by_id = !uuid_is_zero(q->topics.items[i].topic_id);
        struct hashmap *seen = by_id ? &ids : &names;
        struct bytes key;

        *t = q->topics.items[i];
        key = by_id ? bytes_of(t->topic_id.b, sizeof t->topic_id.b) : t->name;
        if (key.n > 0 && hashmap_get(seen, key) != NULL)
            continue;
        if (key.n > 0)
            hashmap_put(seen, key, t);
        n++;
    }
    q->topics.n = n;
    hashmap_deinit(&names);
    hashmap_deinit(&ids);
}

void api_metadata(struct request *r)
{
    const struct metadata_request *q = r->body;
    struct metadata_response *res = r->op = WIRE_NEW(&r->arena, metadata_response, 1);

    if (q->topics.n > 1)
        drop_duplicates(r->body);
    API_ARRAY(r, res->topics, metadata_response_topic, q->topics.n > 0 ? q->topics.n : 0);
    for (int32_t i = 0; i < q->topics.n; i++) {
        struct metadata_request_topic *wanted = &q->topics.items[i];

        if (may_be_created(r, wanted) && metadata_topic(&r->broker->metadata, wanted->name) == NULL)
            res->topics.items[i].error_code = auto_create_topic(r, wanted);
    }
    request_after_changes(r, respond);
}
