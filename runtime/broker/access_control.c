// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/access_control.h"

#include "runtime/auth/audit_queue.h"
#include "runtime/base/datetime.h"
#include "runtime/base/varint.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/cluster_state.h"

struct authorizer *broker_authorizer(struct broker *b)
{
    return b->metadata.authorizer;
}

// Stores the secret with the first credential. From then on the salts of unknown users must
// survive a restart, as those of real users do.
static void add_secret_if_needed(struct authorizer *a, struct access_changes *changes)
{
    uint8_t secret[AUTHORIZER_SECRET_SIZE];
    bool needed = false;

    for (size_t i = 0; i < changes->n; i++)
        needed = needed || access_key_kind(changes->items[i].key) == ACCESS_CREDENTIAL;
    if (!needed || authorizer_count(a, ACCESS_SECRET) > 0)
        return;
    authorizer_secret(a, secret);
    access_changes_put_secret(changes, bytes_of(secret, sizeof secret));
}

int access_update_plan(const struct access_update *u, struct authorizer *a,
                       struct access_changes *changes, struct metadata_command *out, struct err *e)
{
    ASSERT(changes->n == 0);
    int rc = u->plan(u->arg, a, changes, e);

    add_secret_if_needed(a, changes);
    *out = (struct metadata_command){
        .kind = METADATA_ACCESS, .entries = changes->items, .n_entries = (int)changes->n};
    return rc;
}

int metadata_update_access(struct metadata *m, const struct access_update *u, struct err *e)
{
    struct access_changes changes;
    struct metadata_command command;

    access_changes_init(&changes);
    int rc = access_update_plan(u, m->authorizer, &changes, &command, e);

    if (rc == 0 && changes.n > 0)
        rc = metadata_apply(m, &command, e);
    access_changes_deinit(&changes);
    return rc;
}

// --- the audit trail ---

static void describe_token(struct access_entry change, const char *what, struct buf *detail)
{
    char expires[DATETIME_TEXT_SIZE] = "never";
    struct token t;

    access_entry_token(change, &t);
    if (t.expires_ms != 0)
        datetime_format(t.expires_ms, expires);
    buf_printf(detail, "%s %s, expires %s, scopes %s", what, t.id, expires, t.grants);
    if (t.previous.id[0] == 0)
        return;
    datetime_format(t.previous.expires_ms, expires);
    buf_printf(detail, "; %s works until %s", t.previous.id, expires);
}

// Names the resource in `event`, and appends what has changed. Returns false for an entry that is
// not audited.
static bool describe_change(const struct access_update *u, struct access_entry change,
                            struct audit_event *event, struct buf *detail)
{
    enum access_kind kind = access_key_kind(change.key);
    bool removed = bytes_is_null(change.value);

    if (kind == ACCESS_ACL) {
        struct acl acl = access_entry_acl(change.key);

        event->resource_type = "acl";
        event->resource = acl.principal;
        buf_append_str(detail, removed ? "removed " : "added ");
        acl_describe(&acl, detail);
        return true;
    }
    event->resource_type = kind == ACCESS_TOKEN ? "token" : "user";
    event->resource = access_entry_name(change.key);
    if (kind == ACCESS_CREDENTIAL)
        buf_printf(detail, "%s the %s credential", removed ? "removed" : "set",
                   scram_mechanism_name(access_entry_mechanism(change.key)));
    else if (kind == ACCESS_TOKEN && removed)
        buf_append_str(detail, "removed");
    else if (kind == ACCESS_TOKEN)
        describe_token(change, u->token_change != NULL ? u->token_change : "added", detail);
    return kind == ACCESS_CREDENTIAL || kind == ACCESS_TOKEN;
}

void access_update_audit(const struct access_update *u, const struct access_changes *changes,
                         bool is_uncertain, struct audit *audit)
{
    struct buf detail = BUF_EMPTY;

    for (size_t i = 0; audit != NULL && i < changes->n; i++) {
        struct audit_event event = {.verdict = AUDIT_CHANGED,
                                    .via = u->via,
                                    .principal = u->caller->name,
                                    .address = u->caller->host,
                                    .operation = u->operation};

        buf_clear(&detail);
        if (!describe_change(u, changes->items[i], &event, &detail))
            continue;
        if (is_uncertain)
            buf_append_str(&detail, " (not confirmed, because of an election or a failure)");
        event.detail = buf_cstr(&detail);
        audit_record(audit, &event);
    }
    buf_deinit(&detail);
}

// Each record is one setting. Its name is a byte for is_change, followed by the time as a varint.
int broker_forward_audit(struct broker *b, const struct audit_entry *entries, size_t n,
                         struct err *e)
{
    struct arena arena;

    pthread_mutex_lock(&b->metadata.lock);
    bool is_named_leader = b->metadata.cluster->in_sync.leader == b->config.node_id;
    pthread_mutex_unlock(&b->metadata.lock);
    if (is_named_leader) // the records would come straight back
        return err_set(e, LEAT_EFENCED, "no other node leads");
    arena_init(&arena);
    struct topic_setting *records = arena_alloc(&arena, n * sizeof *records);
    struct metadata_command c = {.kind = METADATA_AUDIT, .settings = records, .n_settings = (int)n};

    for (size_t i = 0; i < n; i++) {
        uint8_t *name = arena_alloc(&arena, 1 + VARINT64_MAX);

        name[0] = entries[i].is_change;
        records[i].name = bytes_of(name, 1 + varint_put_z64(name + 1, entries[i].time_ms));
        records[i].value = entries[i].json;
    }
    int rc = broker_configure(b, &c, e);

    arena_deinit(&arena);
    return rc;
}

void audit_take_forwarded(struct broker *b, const struct metadata_command *c)
{
    if (b->config.audit == NULL || b->metadata.cluster->in_sync.leader != b->config.node_id)
        return;
    for (int i = 0; i < c->n_settings; i++) {
        struct bytes name = c->settings[i].name;
        struct audit_entry entry = {.json = c->settings[i].value};

        if (name.n == 0 || entry.json.n == 0 ||
            varint_z64(bytes_of(name.p + 1, name.n - 1), &entry.time_ms) == 0)
            continue;
        entry.is_change = name.p[0] != 0;
        audit_add(b->config.audit, &entry);
    }
}
