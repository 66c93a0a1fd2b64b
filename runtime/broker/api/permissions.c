// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/api/permissions.h"

#include <stdarg.h>
#include <stdio.h>

#include "runtime/auth/audit.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/api/request_refusal.h"
#include "runtime/broker/txn/producer_owners.h"
#include "runtime/wire/errors.h"

enum {
    CACHED_TOPICS = 128,
    // Limit DENIALS_AUDITED_MAX (Security, count): Denials that the audit log records for one Kafka
    // request, which may name a million resources.
    DENIALS_AUDITED_MAX = 100,
    DETAIL_SIZE = 512,
};

// A direct-mapped cache of the operations that a connection was allowed on topics. A topic's id
// stands for its name, which never changes. Refusals are not cached, since each is audited.
struct verdict_cache {
    uint64_t generation;
    struct cached_topic {
        struct uuid id;
        uint32_t allowed; // a bit for each enum acl_operation
    } topics[CACHED_TOPICS];
};

static const struct {
    const char *name;
    int16_t error;
} resources[] = {
    [ACL_TOPIC] = {"topic", KAFKA_TOPIC_AUTHORIZATION_FAILED},
    [ACL_GROUP] = {"group", KAFKA_GROUP_AUTHORIZATION_FAILED},
    [ACL_CLUSTER] = {"cluster", KAFKA_CLUSTER_AUTHORIZATION_FAILED},
    [ACL_TRANSACTIONAL_ID] = {"transactional_id", KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED},
};

#define OPERATION(name) {name, "permission denied: this requires an ACL that allows " name}

static const struct {
    const char *name, *message;
} operations[] = {
    [ACL_READ] = OPERATION("Read"),
    [ACL_WRITE] = OPERATION("Write"),
    [ACL_CREATE] = OPERATION("Create"),
    [ACL_DELETE] = OPERATION("Delete"),
    [ACL_ALTER] = OPERATION("Alter"),
    [ACL_DESCRIBE] = OPERATION("Describe"),
    [ACL_CLUSTER_ACTION] = OPERATION("ClusterAction"),
    [ACL_DESCRIBE_CONFIGS] = OPERATION("DescribeConfigs"),
    [ACL_ALTER_CONFIGS] = OPERATION("AlterConfigs"),
    [ACL_IDEMPOTENT_WRITE] = OPERATION("IdempotentWrite"),
};

// --- the audit trail ---

static struct audit_event event_of(const struct request *r, enum acl_resource type,
                                   struct bytes name)
{
    return (struct audit_event){.via = AUDIT_VIA_KAFKA,
                                .principal = r->session->principal.name,
                                .address = r->session->principal.host,
                                .resource_type = resources[type].name,
                                .resource = name};
}

static void audit_denial(struct request *r, enum acl_operation operation, enum acl_resource type,
                         struct bytes name, const char *detail)
{
    if (r->n_denials >= DENIALS_AUDITED_MAX)
        return;
    struct audit_event event = event_of(r, type, name);

    r->n_denials++;
    event.verdict = AUDIT_DENIED;
    event.operation = operations[operation].name;
    event.detail = detail;
    audit_record(r->broker->config.audit, &event);
}

void api_audit_change(const struct request *r, enum acl_resource type, struct bytes name,
                      const char *format, ...)
{
    if (r->broker->config.audit == NULL || r->session->listener == NULL)
        return;
    struct audit_event event = event_of(r, type, name);
    char detail[DETAIL_SIZE];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    event.verdict = AUDIT_CHANGED;
    event.operation = r->q.api->name;
    event.detail = detail;
    audit_record(r->broker->config.audit, &event);
}

// --- verdicts ---

static bool in_force(const struct request *r)
{
    return authorizer_enforces_acls(broker_authorizer(r->broker));
}

bool permissions_apply(const struct request *r)
{
    return in_force(r) && !r->session->principal.super;
}

uint64_t permissions_generation(const struct request *r)
{
    if (!in_force(r))
        return 0;
    return fail_switch("stale_verdicts") ? 1 : authorizer_generation(broker_authorizer(r->broker));
}

bool permission_has(const struct request *r, enum acl_operation operation, enum acl_resource type,
                    struct bytes name)
{
    return !permissions_apply(r) ||
           authorizer_allows(broker_authorizer(r->broker), &r->session->principal, operation, type,
                             name);
}

int16_t permission_require(struct request *r, enum acl_operation operation, enum acl_resource type,
                           struct bytes name)
{
    if (permission_has(r, operation, type, name))
        return KAFKA_OK;
    audit_denial(r, operation, type, name, r->q.api->name);
    return resources[type].error;
}

int32_t permission_operations(const struct request *r, enum acl_resource type, struct bytes name)
{
    // Kafka reports no operations on the cluster to a principal that may not describe it.
    if (type == ACL_CLUSTER && !permission_has(r, ACL_DESCRIBE, type, name))
        return 0;
    return authorizer_operations(broker_authorizer(r->broker), &r->session->principal, type, name);
}

static bool may_describe(const void *request, struct bytes topic)
{
    return permission_has(request, ACL_DESCRIBE, ACL_TOPIC, topic);
}

struct topic_visibility permission_visible_topics(const struct request *r)
{
    return (struct topic_visibility){may_describe, r, permissions_generation(r)};
}

// --- the request as a whole ---

static bool admit(struct request *r, enum acl_operation operation, enum acl_resource type,
                  struct bytes name)
{
    if (operation == 0)
        return true;
    int16_t error = permission_require(r, operation, type, name);

    if (error != KAFKA_OK)
        request_refuse(r, error,
                       arena_printf(&r->arena, "permission denied: %s needs %s on the %s",
                                    r->session->principal.name, operations[operation].name,
                                    resources[type].name));
    return error == KAFKA_OK;
}

static struct bytes name_in(const struct request *r, struct named_permission p)
{
    struct bytes name = BYTES_NULL;

    if (p.operation != 0)
        memcpy(&name, (const char *)r->body + p.offset, sizeof name);
    return name;
}

bool permission_admit(struct request *r)
{
    const struct permission_rule *rule = &r->api->permission;

    if (!permissions_apply(r) || rule->open)
        return true;
    if (rule->cluster == 0 && rule->transaction.operation == 0 && rule->group.operation == 0 &&
        rule->each == 0) {
        request_abort(r);
        return false;
    }
    struct bytes transaction = name_in(r, rule->transaction);
    // An empty id in a Produce request means no transaction: the coordinator knows no such id.
    bool transactional = r->q.key == WIRE_PRODUCE ? transaction.n > 0 : !bytes_is_null(transaction);

    return admit(r, rule->cluster, ACL_CLUSTER, CLUSTER_RESOURCE) &&
           (!transactional ||
            admit(r, rule->transaction.operation, ACL_TRANSACTIONAL_ID, transaction)) &&
           admit(r, rule->group.operation, ACL_GROUP, name_in(r, rule->group));
}

// --- single items ---

bool permission_shows(const struct request *r, enum acl_resource type, struct bytes name)
{
    const struct permission_rule *rule = &r->api->permission;

    ASSERT(rule->each != 0);
    return permission_has(r, rule->each, type, name) ||
           (rule->or_cluster && permission_has(r, rule->each, ACL_CLUSTER, CLUSTER_RESOURCE));
}

int16_t permission_check(struct request *r, enum acl_resource type, struct bytes name)
{
    if (permission_shows(r, type, name))
        return KAFKA_OK;
    audit_denial(r, r->api->permission.each, type, name, r->q.api->name);
    return resources[type].error;
}

static struct cached_topic *cache_entry(struct request *r, struct uuid id)
{
    struct session *s = r->session;
    uint64_t generation = permissions_generation(r);

    if (s->verdicts == NULL)
        s->verdicts = heap_zalloc(sizeof *s->verdicts);
    if (s->verdicts->generation != generation)
        *s->verdicts = (struct verdict_cache){.generation = generation};
    struct cached_topic *entry = &s->verdicts->topics[id.b[sizeof id.b - 1] % CACHED_TOPICS];

    if (!uuid_eq(entry->id, id))
        *entry = (struct cached_topic){.id = id};
    return entry;
}

int16_t permission_check_topic(struct request *r, const struct topic *t)
{
    // A verdict that the cluster's ACLs gave to one API must not be reused by another.
    ASSERT(!r->offloaded && !r->api->permission.or_cluster);
    if (!permissions_apply(r))
        return KAFKA_OK;
    struct cached_topic *entry = cache_entry(r, t->id);
    uint32_t bit = UINT32_C(1) << r->api->permission.each;

    if (entry->allowed & bit)
        return KAFKA_OK;
    int16_t error = permission_check(r, ACL_TOPIC, bytes_str(t->name));

    if (error == KAFKA_OK)
        entry->allowed |= bit;
    return error;
}

int16_t permission_check_config(struct request *r, int8_t kind, struct bytes name)
{
    if (kind == RESOURCE_TOPIC || kind == RESOURCE_GROUP)
        return permission_check(r, kind == RESOURCE_TOPIC ? ACL_TOPIC : ACL_GROUP, name);
    return permission_check(r, ACL_CLUSTER, CLUSTER_RESOURCE);
}

struct bytes permission_message(const struct request *r)
{
    return bytes_str(operations[r->api->permission.each].message);
}

// --- producers ---

int16_t permission_check_idempotence(struct request *r)
{
    if (!permissions_apply(r) ||
        authorizer_allows_any(broker_authorizer(r->broker), &r->session->principal, ACL_WRITE,
                              ACL_TOPIC))
        return KAFKA_OK;
    return permission_require(r, ACL_IDEMPOTENT_WRITE, ACL_CLUSTER, CLUSTER_RESOURCE);
}

static struct producer_owners *owners_of(struct broker *b)
{
    if (b->producer_ids.owners == NULL)
        b->producer_ids.owners = producer_owners_new(PRODUCER_OWNERS_MAX);
    return b->producer_ids.owners;
}

int16_t permission_claim_producer(struct request *r, int64_t producer_id)
{
    if (producer_id < 0 || !in_force(r) || fail_switch("shared_producer_ids"))
        return KAFKA_OK;
    // A batch with a future id would fence the producer that is given that id later.
    if (!producer_id_is_future(r->broker, producer_id) &&
        producer_owners_claim(owners_of(r->broker), producer_id, r->session->principal.name))
        return KAFKA_OK;
    audit_denial(r, ACL_IDEMPOTENT_WRITE, ACL_CLUSTER, CLUSTER_RESOURCE,
                 "Produce with a producer id that was not given to the principal");
    return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

void permission_assign_producer(struct request *r, int64_t producer_id)
{
    if (producer_id >= 0 && in_force(r))
        producer_owners_assign(owners_of(r->broker), producer_id, r->session->principal.name);
}
