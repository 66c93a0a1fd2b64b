// SPDX-License-Identifier: Apache-2.0
//
// DescribeClientQuotas and AlterClientQuotas (KIP-546), and the throttling of other requests. Only
// the quotas that quotas.h enforces can be set. Filters by IP match nothing. All changes of a
// request are committed together.
#include "runtime/auth/audit.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/local_call.h"

enum match { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };
enum { TYPE_IP = QUOTA_TYPES, TYPE_UNKNOWN }; // these continue enum quota_type

// An in-process request counts against the user that its call names, and not against User:leat.
struct quota_client api_quota_client(const struct request *r)
{
    const struct session *s = r->session;
    struct quota_client client = {BYTES_NULL, r->q.client_id};

    if (r->broker->quotas.any && s->listener != NULL)
        client.user = principal_user(&s->principal);
    else if (s->local != NULL && s->local->is_metered)
        client.user = s->local->user;
    return client;
}

int32_t api_throttle(struct request *r, enum quota_kind kind, size_t bytes)
{
    int32_t ms =
        quotas_take(&r->broker->quotas, kind, api_quota_client(r), bytes, broker_now(r->broker));

    if (ms > 0 && session_mute(r->session, ms))
        atomic_fetch_add_explicit(&r->broker->n_throttled, 1, memory_order_relaxed);
    return ms;
}

static int entity_type_of(struct bytes name)
{
    for (int type = 0; type < QUOTA_TYPES; type++)
        if (bytes_eq_str(name, quota_type_names[type]))
            return type;
    return bytes_eq_str(name, "ip") ? TYPE_IP : TYPE_UNKNOWN;
}

static int check_filter(const struct describe_client_quotas_request *q, struct err *e)
{
    int seen = 0;

    for (int32_t i = 0; i < q->components.n; i++) {
        const struct describe_client_quotas_request_component *c = &q->components.items[i];
        int type = entity_type_of(c->entity_type);

        if (type == TYPE_UNKNOWN)
            return err_set(e, c->entity_type.n > 0 ? LEAT_EUNSUPPORTED : LEAT_EINVAL,
                           "unknown entity type \"%.*s\"", BYTES_FMT(c->entity_type));
        if ((seen & 1 << type) != 0 || (seen | 1 << type) > 1 << TYPE_IP)
            return err_set(
                e, LEAT_EINVAL,
                "a filter may name each type once, and ip cannot be combined with others");
        if (c->match_type < MATCH_EXACT || c->match_type > MATCH_ANY ||
            (c->match_type == MATCH_EXACT) == bytes_is_null(c->match))
            return err_set(e, LEAT_EINVAL, "match type 0 needs a name, and 1 and 2 take none");
        seen |= 1 << type;
    }
    return 0;
}

// A strict filter matches only entities that have no types besides those that it names.
static bool matches(const struct describe_client_quotas_request *q,
                    const struct quota_entity *entity)
{
    for (int32_t i = 0; i < q->components.n; i++) {
        const struct describe_client_quotas_request_component *c = &q->components.items[i];
        int type = entity_type_of(c->entity_type);

        if (type >= QUOTA_TYPES || !entity->has[type])
            return false;
        struct bytes name = entity->names[type];

        if (c->match_type != MATCH_ANY &&
            (bytes_is_null(c->match) != bytes_is_null(name) || !bytes_eq(c->match, name)))
            return false;
    }
    return !q->strict || q->components.n == entity->has[QUOTA_USER] + entity->has[QUOTA_CLIENT_ID];
}

static void describe(const struct resource *stored, const struct quota_entity *entity,
                     struct arena *a, struct describe_client_quotas_response_entry *out)
{
    out->entity.items = WIRE_NEW(a, describe_client_quotas_response_entity, QUOTA_TYPES);
    for (enum quota_type type = 0; type < QUOTA_TYPES; type++)
        if (entity->has[type])
            out->entity.items[out->entity.n++] = (struct describe_client_quotas_response_entity){
                bytes_str(quota_type_names[type]), entity->names[type]};
    out->values.items = WIRE_NEW(a, describe_client_quotas_response_value, QUOTA_KINDS);
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++) {
        int64_t rate = quota_stored_rate(stored, kind);
        if (rate > 0)
            out->values.items[out->values.n++] = (struct describe_client_quotas_response_value){
                bytes_str(quota_keys[kind]), (double)rate};
    }
}

void api_describe_client_quotas(struct request *r)
{
    const struct resources *all = &r->broker->metadata.resources;
    struct describe_client_quotas_response *res =
        WIRE_NEW(&r->arena, describe_client_quotas_response, 1);
    const struct resource *stored;
    struct err e;
    int rc = check_filter(r->body, &e);

    if (rc != 0) {
        res->error_code = rc == LEAT_EINVAL ? KAFKA_INVALID_REQUEST : KAFKA_UNSUPPORTED_VERSION;
        res->error_message = api_text(r, &e);
        res->entries.n = -1;
    } else {
        res->entries.items =
            WIRE_NEW(&r->arena, describe_client_quotas_response_entry, all->by_key.n);
        for (enum config_resource kind = RESOURCE_QUOTA; kind <= RESOURCE_USER_QUOTA; kind++)
            for (size_t i = 0; (stored = resources_next(all, kind, &i)) != NULL;) {
                struct quota_entity entity = quota_entity_of(stored);

                if (matches(r->body, &entity))
                    describe(stored, &entity, &r->arena, &res->entries.items[res->entries.n++]);
            }
    }
    request_reply(r, res);
}

// Validates one quota change, and sets `out` to the new rate as text, or to null for a removal.
static int read_value(const struct alter_client_quotas_request_op *op, struct arena *a,
                      struct bytes *out, struct err *e)
{
    const double most = (double)INT64_MAX; // Java's Long.MAX_VALUE as a double
    int64_t rate = op->value >= most ? INT64_MAX : op->value >= 1 ? (int64_t)op->value : 1;

    if (!op->remove && (double)rate != op->value)
        return err_set(e, LEAT_EINVAL, "%.*s must be a whole number above 0", BYTES_FMT(op->key));
    *out = op->remove ? BYTES_NULL : bytes_str(arena_printf(a, "%lld", (long long)rate));
    return 0;
}

static int read_entity(const struct alter_client_quotas_request_entry *in, struct quota_entity *out,
                       struct err *e)
{
    *out = (struct quota_entity){0};
    for (int32_t i = 0; i < in->entity.n; i++) {
        int type = entity_type_of(in->entity.items[i].entity_type);

        if (type >= QUOTA_TYPES || out->has[type])
            break;
        out->has[type] = true;
        out->names[type] = in->entity.items[i].entity_name;
    }
    if (in->entity.n == 0 || in->entity.n != out->has[QUOTA_USER] + out->has[QUOTA_CLIENT_ID])
        return err_set(e, LEAT_EINVAL, "a quota is for a user, a client-id or both, not for an ip");
    struct bytes user = out->names[QUOTA_USER];

    if (!bytes_is_null(user) && !user_name_is_valid(user) && !bytes_eq_str(user, USER_ANONYMOUS) &&
        !bytes_eq_str(user, USER_LOCAL_ADMIN))
        return err_set(e, LEAT_EINVAL, "no user can have this name");
    return 0;
}

// The validated changes of one entry of a request.
struct entry_changes {
    struct quota_entity entity;
    bool changed[QUOTA_KINDS];
    struct bytes rates[QUOTA_KINDS]; // the new rate as text, or null for a removal
};

static int read_changes(const struct alter_client_quotas_request_entry *in, struct arena *a,
                        struct entry_changes *out, struct err *e)
{
    int rc = read_entity(in, &out->entity, e);

    for (int32_t i = 0; rc == 0 && i < in->ops.n; i++) {
        struct bytes key = in->ops.items[i].key;
        enum quota_kind kind = 0;

        while (kind < QUOTA_KINDS && !bytes_eq_str(key, quota_keys[kind]))
            kind++;
        if (kind == QUOTA_KINDS)
            return err_set(e, LEAT_EINVAL, "leat enforces %s and %s, not %.*s",
                           quota_keys[QUOTA_PRODUCE], quota_keys[QUOTA_FETCH], BYTES_FMT(key));
        if (out->changed[kind])
            return err_set(e, LEAT_EINVAL, "%s is given twice", quota_keys[kind]);
        out->changed[kind] = true;
        rc = read_value(&in->ops.items[i], a, &out->rates[kind], e);
    }
    return rc;
}

static void audit_entry(const struct request *r, const struct entry_changes *c)
{
    struct buf name = BUF_EMPTY, detail = BUF_EMPTY;

    for (enum quota_type type = 0; type < QUOTA_TYPES; type++) {
        struct bytes given = c->entity.names[type];

        if (c->entity.has[type])
            buf_printf(&name, "%s%s=%.*s", name.n > 0 ? "," : "", quota_type_names[type],
                       BYTES_FMT(bytes_is_null(given) ? BYTES_LIT("<default>") : given));
    }
    for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++)
        if (c->changed[kind])
            buf_printf(&detail, "%s%s=%s", detail.n > 0 ? "," : "", quota_keys[kind],
                       bytes_is_null(c->rates[kind]) ? "<removed>"
                                                     : (const char *)c->rates[kind].p);
    if (detail.n > 0)
        audit_record(r->broker->config.audit,
                     &(struct audit_event){.verdict = AUDIT_CHANGED,
                                           .principal = r->session->principal.name,
                                           .address = r->session->principal.host,
                                           .operation = r->q.api->name,
                                           .resource_type = "quota",
                                           .resource = buf_bytes(&name),
                                           .detail = buf_cstr(&detail)});
    buf_deinit(&name);
    buf_deinit(&detail);
}

static void altered(struct request *r, void *arg, int rc, const struct err *e)
{
    struct alter_client_quotas_response *res = r->op;
    const struct entry_changes *changes = arg;
    struct bytes message = rc != 0 ? api_text(r, e) : BYTES_NULL;

    for (int32_t i = 0; i < res->entries.n; i++) {
        if (res->entries.items[i].error_code != KAFKA_OK)
            continue;
        res->entries.items[i].error_code = api_change_error(rc);
        res->entries.items[i].error_message = message;
        if (rc == 0 && r->broker->config.audit != NULL)
            audit_entry(r, &changes[i]);
    }
}

// Validates an entry into `changes`, and starts its result. Returns whether it is valid.
static bool read_entry(struct request *r, const struct alter_client_quotas_request_entry *in,
                       struct entry_changes *changes,
                       struct alter_client_quotas_response_entry *out)
{
    struct err e;
    int rc = read_changes(in, &r->arena, changes, &e);

    API_ARRAY(r, out->entity, alter_client_quotas_response_entity, in->entity.n);
    for (int32_t i = 0; i < in->entity.n; i++) {
        out->entity.items[i].entity_type = in->entity.items[i].entity_type;
        out->entity.items[i].entity_name = in->entity.items[i].entity_name;
    }
    out->error_code = api_change_error(rc);
    out->error_message = rc != 0 ? api_text(r, &e) : BYTES_NULL;
    return rc == 0;
}

void api_alter_client_quotas(struct request *r)
{
    const struct alter_client_quotas_request *q = r->body;
    struct alter_client_quotas_response *res = WIRE_NEW(&r->arena, alter_client_quotas_response, 1);
    size_t n = (size_t)q->entries.n;
    struct entry_changes *changes = arena_zalloc(&r->arena, n * sizeof *changes);
    struct topic_setting *batch = arena_alloc(&r->arena, n * QUOTA_KINDS * sizeof *batch);
    struct metadata_command c = {.kind = METADATA_SETTINGS_BATCH, .settings = batch};
    struct buf name = BUF_EMPTY;

    API_ARRAY(r, res->entries, alter_client_quotas_response_entry, n);
    for (size_t i = 0; i < n; i++) {
        if (!read_entry(r, &q->entries.items[i], &changes[i], &res->entries.items[i]))
            continue;
        enum config_resource resource = quota_resource(&changes[i].entity, &name);

        for (enum quota_kind kind = 0; kind < QUOTA_KINDS; kind++)
            if (changes[i].changed[kind])
                batch[c.n_settings++] = (struct topic_setting){
                    resources_batch_name(resource, buf_bytes(&name), quota_keys[kind], &r->arena),
                    changes[i].rates[kind]};
    }
    buf_deinit(&name);
    r->op = res;
    if (c.n_settings > 0 && !q->validate_only)
        request_submit(r, &c, altered, changes);
    request_after_changes(r, request_reply_op);
}
