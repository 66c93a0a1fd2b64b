// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/metadata/metadata_entry.h"

#include <stdio.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/access_table.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/metadata/tagged_fields.h"

#define ENTRY_FORMAT VERSION_OF(METADATA_ENTRY)
enum { TAG_TICKET = 1, TAG_COMMAND = 2, TAG_SNAPSHOT = 3 };

// --- encoding ---

static void put_command(struct buf *out, uint32_t tag, const struct metadata_command *c)
{
    struct buf encoded = BUF_EMPTY;

    metadata_encode(c, &encoded);
    tagged_put(out, tag, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

void metadata_entry_encode(uint64_t ticket, struct bytes command, struct buf *out)
{
    struct buf number = BUF_EMPTY;

    buf_append_be64(&number, ticket);
    buf_append_byte(out, ENTRY_FORMAT);
    tagged_put(out, TAG_TICKET, buf_bytes(&number));
    tagged_put(out, TAG_COMMAND, command);
    buf_deinit(&number);
}

void metadata_entry_encode_cluster(const struct cluster_command *c, struct buf *out)
{
    struct buf inner = BUF_EMPTY;

    cluster_command_encode(c, &inner);
    buf_append_byte(out, ENTRY_FORMAT);
    put_command(out, TAG_COMMAND,
                &(struct metadata_command){.kind = METADATA_CLUSTER, .name = buf_bytes(&inner)});
    buf_deinit(&inner);
}

static void put_snapshot_command(void *out, struct bytes encoded)
{
    tagged_put(out, TAG_SNAPSHOT, encoded);
}

static void put_snapshot(struct metadata *m, const struct cluster_state *cluster, struct buf *out)
{
    struct topic_setting id = {BYTES_LIT("cluster_id"), bytes_str(m->cluster_id)};
    struct buf state = BUF_EMPTY;

    buf_append_byte(out, ENTRY_FORMAT);
    metadata_as_commands(m, put_snapshot_command, out);
    if (cluster != NULL)
        cluster_state_encode(cluster, &state);
    put_command(out, TAG_SNAPSHOT,
                &(struct metadata_command){.kind = METADATA_RESTORED,
                                           .name = buf_bytes(&state),
                                           .settings = &id,
                                           .n_settings = 1,
                                           .offset = m->next_producer_id,
                                           .epoch = m->leader_epoch,
                                           .partition = m->access_version});
    buf_deinit(&state);
}

void metadata_snapshot(struct metadata *m, struct buf *out)
{
    put_snapshot(m, m->cluster, out);
}

void metadata_first_snapshot(struct metadata *m, struct buf *out)
{
    struct cluster_state state = m->cluster != NULL ? *m->cluster : (struct cluster_state){0};
    struct token rotated;
    bool has_overlap = access_table_find_overlap(m->authorizer, &rotated);
    bool has_redactions = resources_next(&m->resources, RESOURCE_REDACTIONS, &(size_t){0}) != NULL;
    int level = has_overlap ? LEVEL_OF(TOKEN_OVERLAP) : FEATURE_LEVEL_FIRST;

    if (has_redactions && level < LEVEL_OF(REDACTIONS))
        level = LEVEL_OF(REDACTIONS);
    if (cluster_state_level(&state) >= level) {
        metadata_snapshot(m, out);
        return;
    }
    if (has_overlap)
        trace(TRACE_INFO, "metadata",
              "token %s has two secrets, so the cluster begins at feature level %d, and refuses "
              "nodes of an earlier release",
              rotated.name, level);
    else
        trace(TRACE_INFO, "metadata",
              "a job has been purged, so the cluster begins at feature level %d, and refuses nodes "
              "of an earlier release",
              level);
    state.level = level;
    snprintf(state.level_version, sizeof state.level_version, "%s", LEAT_VERSION);
    put_snapshot(m, &state, out);
}

// --- decoding ---

struct parsed_entry {
    uint64_t ticket;
    struct bytes command; // null unless the entry is a command
    struct bytes fields;
    bool is_snapshot;
};

static int parse(struct bytes entry, struct parsed_entry *out, struct err *e)
{
    struct bytes rest;
    struct bytes value;
    uint32_t tag;
    int rc;

    *out = (struct parsed_entry){0};
    if (entry.n == 0)
        return 0;
    if (entry.p[0] != ENTRY_FORMAT)
        return err_set(e, LEAT_EPROTO, "the metadata entry has the unknown format %d", entry.p[0]);
    rest = out->fields = bytes_of(entry.p + 1, entry.n - 1);
    while ((rc = tagged_next(&rest, &tag, &value)) == 1) {
        for (size_t i = 0; tag == TAG_TICKET && i < value.n; i++)
            out->ticket = out->ticket << 8 | value.p[i];
        if (tag == TAG_COMMAND)
            out->command = value;
        out->is_snapshot |= tag == TAG_SNAPSHOT;
    }
    if (rc != 0 || out->is_snapshot == !bytes_is_null(out->command))
        return err_set(e, LEAT_EPROTO, "malformed metadata entry");
    return 0;
}

int metadata_entry_decode_cluster(struct bytes entry, struct cluster_command *out, struct err *e)
{
    struct parsed_entry parsed;
    struct metadata_command c;
    struct arena arena;
    int rc = parse(entry, &parsed, e);

    if (rc != 0 || bytes_is_null(parsed.command))
        return rc;
    arena_init(&arena);
    rc = metadata_decode(parsed.command, &arena, &c, e);
    arena_deinit(&arena);
    if (rc != 0 || c.kind != METADATA_CLUSTER)
        return rc;
    rc = cluster_command_decode(c.name, out, e);
    return rc != 0 ? rc : 1;
}

// --- the difference between the metadata and a snapshot ---

struct difference {
    struct metadata *m;
    struct hashmap topics, resources, access; // the keys that the snapshot has
    struct access_changes access_changes;
    struct buf changes; // the commands that follow the removals
    bool is_complete;   // whether the last command was METADATA_RESTORED
    struct arena arena;
};

static bool same_settings(const struct topic_setting *settings, int n,
                          const struct metadata_command *c)
{
    return n == c->n_settings && config_list_has_all(settings, n, c->settings, n);
}

static void compare_topic(struct difference *d, struct metadata_command c)
{
    struct bytes id = bytes_of(c.id.b, sizeof c.id.b);
    const struct topic *t = hashmap_get(&d->m->by_id, id);

    hashmap_put(&d->topics, arena_copy(&d->arena, id), d);
    if (t == NULL) {
        put_command(&d->changes, TAG_COMMAND, &c);
        return;
    }
    c.kind = METADATA_TOPIC_CONFIG;
    if (!same_settings(t->settings, t->n_settings, &c))
        put_command(&d->changes, TAG_COMMAND, &c);
    c.kind = METADATA_PARTITIONS_ADD;
    if (t->n_partitions < c.n_partitions)
        put_command(&d->changes, TAG_COMMAND, &c);
}

static void compare_start(struct difference *d, const struct metadata_command *c)
{
    const struct topic *t = hashmap_get(&d->m->by_id, bytes_of(c->id.b, sizeof c->id.b));

    if (t == NULL || c->partition >= t->n_partitions ||
        t->partitions[c->partition].start < c->offset)
        put_command(&d->changes, TAG_COMMAND, c);
}

static void compare_resource(struct difference *d, const struct metadata_command *c)
{
    const struct resource *r = resources_find(&d->m->resources, c->resource, c->name);

    if (r != NULL)
        hashmap_put(&d->resources, bytes_of(r->key, 1 + r->name.n), d);
    if (r == NULL || !same_settings(r->settings, r->n_settings, c))
        put_command(&d->changes, TAG_COMMAND, c);
}

static void remove_access_if_absent(void *arg, struct access_entry entry)
{
    struct difference *d = arg;

    if (hashmap_get(&d->access, entry.key) == NULL)
        access_changes_add(&d->access_changes, (struct access_entry){entry.key, BYTES_NULL});
}

// Changes all users, ACLs and tokens by one command, since half of a change could grant too much.
static void put_access(struct difference *d, struct buf *out)
{
    for (enum access_kind kind = 0; kind < ACCESS_KINDS; kind++)
        authorizer_each(d->m->authorizer, kind, remove_access_if_absent, d);
    if (d->access_changes.n > 0)
        put_command(out, TAG_COMMAND,
                    &(struct metadata_command){.kind = METADATA_ACCESS,
                                               .entries = d->access_changes.items,
                                               .n_entries = (int)d->access_changes.n});
}

static int compare(struct difference *d, struct bytes encoded, struct err *e)
{
    struct metadata_command c;
    int rc = metadata_decode(encoded, &d->arena, &c, e);

    if (rc != 0)
        return rc;
    d->is_complete = c.kind == METADATA_RESTORED;
    if (c.kind == METADATA_TOPIC_CREATE)
        compare_topic(d, c);
    else if (c.kind == METADATA_PARTITION_START)
        compare_start(d, &c);
    else if (c.kind == METADATA_SETTINGS)
        compare_resource(d, &c);
    else if (c.kind == METADATA_RESTORED) // it repeats the epoch and the next producer id
        tagged_put(&d->changes, TAG_COMMAND, encoded);
    for (int i = 0; i < c.n_entries; i++) {
        hashmap_put(&d->access, c.entries[i].key, d);
        access_changes_add(&d->access_changes, c.entries[i]);
    }
    return 0;
}

static void put_removals(struct difference *d, struct buf *out)
{
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&d->m->by_id, &i, &key, &value);)
        if (hashmap_get(&d->topics, key) == NULL)
            put_command(out, TAG_COMMAND,
                        &(struct metadata_command){.kind = METADATA_TOPIC_DELETE,
                                                   .id = ((const struct topic *)value)->id});
    for (size_t i = 0; hashmap_next(&d->m->resources.by_key, &i, &key, &value);) {
        const struct resource *r = value;

        if (hashmap_get(&d->resources, key) == NULL)
            put_command(out, TAG_COMMAND,
                        &(struct metadata_command){
                            .kind = METADATA_SETTINGS, .resource = r->kind, .name = r->name});
    }
}

static int plan_snapshot(struct metadata *m, struct bytes fields, struct buf *out, struct err *e)
{
    struct difference d = {.m = m};
    struct bytes value;
    uint32_t tag;
    int rc = 0;

    hashmap_init(&d.topics, m->by_id.seed);
    hashmap_init(&d.resources, m->by_id.seed);
    hashmap_init(&d.access, m->by_id.seed);
    access_changes_init(&d.access_changes);
    arena_init(&d.arena);
    pthread_mutex_lock(&m->lock);
    while (rc == 0 && tagged_next(&fields, &tag, &value) == 1)
        rc = tag == TAG_SNAPSHOT ? compare(&d, value, e) : 0;
    if (rc == 0 && !d.is_complete)
        rc = err_set(e, LEAT_EPROTO, "the snapshot of the metadata is incomplete");
    if (rc == 0) {
        put_access(&d, out);
        if (!fail_switch("snapshot_keeps_deleted"))
            put_removals(&d, out);
        buf_append_bytes(out, buf_bytes(&d.changes));
    }
    pthread_mutex_unlock(&m->lock);
    hashmap_deinit(&d.topics);
    hashmap_deinit(&d.resources);
    hashmap_deinit(&d.access);
    access_changes_deinit(&d.access_changes);
    arena_deinit(&d.arena);
    buf_deinit(&d.changes);
    return rc;
}

// --- applying ---

int entry_plan_init(struct entry_plan *out, struct metadata *m, int64_t index, struct bytes entry,
                    struct err *e)
{
    struct parsed_entry parsed;
    int rc = parse(entry, &parsed, e);

    *out = (struct entry_plan){
        .index = index, .ticket = parsed.ticket, .is_snapshot = parsed.is_snapshot};
    if (rc != 0 || entry.n == 0 ||
        (index <= m->log_index && !fail_switch("apply_repeated_entries")))
        return rc;
    if (parsed.is_snapshot)
        return plan_snapshot(m, parsed.fields, &out->commands, e);
    tagged_put(&out->commands, TAG_COMMAND, parsed.command);
    return 0;
}

bool entry_plan_is_done(const struct entry_plan *p)
{
    return p->n_done == p->commands.n;
}

int entry_plan_commit(struct entry_plan *p, struct metadata *m, struct metadata_commit *out,
                      struct err *e)
{
    ASSERT(!entry_plan_is_done(p));
    struct bytes rest = bytes_of(p->commands.p + p->n_done, p->commands.n - p->n_done);
    struct bytes command = BYTES_NULL;
    uint32_t tag;
    int rc = tagged_next(&rest, &tag, &command);

    ASSERT(rc == 1);
    *out = (struct metadata_commit){.origin = p->is_snapshot ? ORIGIN_SNAPSHOT : ORIGIN_LOG,
                                    .log_index = rest.n == 0 ? p->index : 0};
    rc = metadata_commit_from(m, command, out, e);
    out->rejected &= !p->is_snapshot; // every command of a snapshot has been valid on its author
    if (rc == 0 || out->rejected)
        p->n_done = p->commands.n - rest.n;
    return rc;
}

int metadata_apply_entry(struct metadata *m, int64_t index, struct bytes entry, struct err *e)
{
    struct entry_plan plan;
    int rc = entry_plan_init(&plan, m, index, entry, e);

    while (rc == 0 && !entry_plan_is_done(&plan)) {
        struct metadata_commit commit;

        rc = entry_plan_commit(&plan, m, &commit, e);
        if (rc == 0)
            metadata_publish(m, &commit);
        else if (commit.rejected)
            rc = 0;
    }
    if (rc == 0 && index > m->log_index)
        m->log_index = index;
    buf_deinit(&plan.commands);
    return rc;
}
