// SPDX-License-Identifier: Apache-2.0
//
// Rebuilds the groups by replaying __consumer_offsets; the last record of each key wins.
//
// Older leat versions let clients write to this topic, so records that belong to no group are
// skipped. They also hashed group ids differently, so a group's records may be in the wrong
// partition. Such stray records are replayed first, since those in the right partition are newer.
// If either problem is found, offsets_topic_repair.c rewrites the topic, unless it holds
// transactional or KIP-848 records.
#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/plural.h"
#include "runtime/broker/core.h"
#include "runtime/broker/journal.h"
#include "runtime/wire/messages.h"
#include "runtime/wire/wire.h"

struct replay {
    struct journal *journal;
    struct groups *groups;
    struct arena arena; // memory for one batch at a time
    int32_t partition;
    bool strays; // replay only records that are in the wrong partition for their group
    bool live;   // the records were just written, not read at startup
    // Saw transactional or KIP-848 records, which group_records_repair would lose.
    bool has_new_kinds;
    int64_t n_strays, n_unreadable;
};

static bool is_in_pass(struct replay *x, struct bytes group, struct bytes value)
{
    bool stray = journal_partition(x->journal, group) != x->partition;

    x->n_strays += stray && x->strays && !bytes_is_null(value);
    return stray == x->strays;
}

static int replay_offset(struct replay *x, struct bytes key, struct bytes value, int version,
                         struct err *e)
{
    struct offset_commit_key k;
    struct offset_commit_value v;
    int rc = wire_decode(&wire_offset_commit_key, 0, key, &x->arena, &k, e);

    if (rc == 0 && !bytes_is_null(value))
        rc = wire_decode(&wire_offset_commit_value, version, value, &x->arena, &v, e);
    if (rc < 0 || !is_in_pass(x, k.group, value))
        return rc;
    if (x->live && !bytes_is_null(value) &&
        committed_is_orphan(x->groups,
                            &(struct committed){.topic = k.topic, .topic_id = v.topic_id}))
        return 0;
    struct group_entry *entry = groups_ensure(x->groups, k.group);
    if (bytes_is_null(value))
        committed_forget(entry, k.topic, k.partition);
    else
        committed_set(entry, &(struct committed){.topic = k.topic,
                                                 .topic_id = v.topic_id,
                                                 .partition = k.partition,
                                                 .offset = v.offset,
                                                 .leader_epoch = v.leader_epoch,
                                                 .metadata = v.metadata,
                                                 .commit_ms = v.commit_timestamp,
                                                 .expire_ms = v.expire_timestamp});
    return 0;
}

static int replay_group(struct replay *x, struct bytes key, struct bytes value, int version,
                        struct err *e)
{
    struct group_metadata_key k;
    struct group_metadata_value v;
    int rc = wire_decode(&wire_group_metadata_key, 0, key, &x->arena, &k, e);

    if (rc == 0 && !bytes_is_null(value))
        rc = wire_decode(&wire_group_metadata_value, version, value, &x->arena, &v, e);
    if (rc < 0 || !is_in_pass(x, k.group, value))
        return rc;
    struct group_entry *entry = groups_ensure(x->groups, k.group);
    group_reset(&entry->group);
    if (!bytes_is_null(value))
        group_restore(&entry->group, &v, 0); // groups_start sets the deadlines
    return 0;
}

static int replay_record(struct replay *x, const struct batch_record *r, struct err *e)
{
    struct bytes key = r->key, value = r->value;
    int kind, version = 0;

    if (key.n < 2 || (!bytes_is_null(value) && value.n < 2))
        return err_set(e, LEAT_EPROTO, "too short");
    kind = load_be16(key.p);
    key = bytes_of(key.p + 2, key.n - 2);
    if (!bytes_is_null(value)) {
        version = load_be16(value.p);
        value = bytes_of(value.p + 2, value.n - 2);
    }
    if (kind <= JOURNAL_KEY_OFFSET)
        return replay_offset(x, key, value, version, e);
    if (kind == JOURNAL_KEY_GROUP)
        return replay_group(x, key, value, version, e);
    if (x->strays)
        return 0;
    int rc = groups_replay_consumer(x->groups, r, &x->arena, e);
    x->has_new_kinds |= rc == 0;
    return rc;
}

static void apply_record(void *arg, const struct batch_record *r)
{
    struct replay *x = arg;
    struct err e;

    x->n_unreadable += replay_record(x, r, &e) < 0;
}

static int replay_batch(void *arg, struct bytes batch, struct err *e)
{
    struct replay *x = arg;
    struct batch_record r;
    struct batch_iter it;
    int rc = batch_iter_init(&it, batch, BATCH_INFLATED_MAX, &x->arena, e);
    bool is_plain = rc == 0 && (it.header.attributes & BATCH_TRANSACTIONAL) == 0;

    x->has_new_kinds |= rc == 0 && !is_plain;
    if (rc == 0 && !x->strays)
        pending_apply(&x->groups->pending, x->partition, batch, apply_record, x);
    while (is_plain && rc != LEAT_ENOMEM && (rc = batch_iter_next(&it, &r, e)) == 1) {
        rc = replay_record(x, &r, e);
        x->n_unreadable += rc < 0;
    }
    x->n_unreadable += rc < 0;
    arena_reset(&x->arena);
    return rc == LEAT_ENOMEM ? rc : 0;
}

// Applies a batch that has just become durable, with the same code that replays it at startup.
static void on_written(struct journal *j, int32_t partition, struct bytes batch)
{
    struct replay x = {.journal = j,
                       .groups = container_of(j, struct groups, journal),
                       .partition = partition,
                       .live = true};

    arena_init(&x.arena);
    pending_apply(&x.groups->pending, partition, batch, apply_record, &x);
    arena_deinit(&x.arena);
    ASSERT(x.n_unreadable == 0); // this server wrote the records, so all must decode
}

static int replay_all(struct replay *x, bool strays, struct err *e)
{
    int rc = 0;

    if (fail_switch("offsets_not_replayed"))
        return 0;
    x->strays = strays;
    x->n_unreadable = 0;
    for (x->partition = 0; rc == 0 && x->partition < x->journal->n_partitions; x->partition++)
        rc = journal_read(x->journal, x->partition, replay_batch, x, e);
    return rc;
}

int group_records_replay(struct groups *gs, struct err *e)
{
    struct journal *j = &gs->journal;
    struct replay x = {.journal = j, .groups = gs};
    struct err why;

    *j = (struct journal){.broker = gs->broker,
                          .topic = JOURNAL_TOPIC,
                          .n_partitions = gs->broker->config.offsets_partitions,
                          .written = on_written};
    arena_init(&x.arena);
    int rc = journal_open(j, e);
    if (rc == 0 && j->n_partitions > 1)
        rc = replay_all(&x, true, e);
    if (rc == 0)
        rc = replay_all(&x, false, e);
    arena_deinit(&x.arena);
    if (rc < 0)
        return err_wrap(e, rc, "cannot load the groups from %s", JOURNAL_TOPIC);
    if (x.n_unreadable > 0)
        warn_server(CODE("foreign-records-skipped"), "journal",
                    "skipped %lld record%s of %s that %s to no group (a client wrote %s)",
                    COUNTED(x.n_unreadable), JOURNAL_TOPIC,
                    plural_of(x.n_unreadable, "belongs", "belong"),
                    plural_of(x.n_unreadable, "it", "them"));
    // In a cluster the old records could be deleted only once the new ones are replicated.
    if (x.n_unreadable + x.n_strays > 0 && !x.has_new_kinds && !gs->broker->config.replicated &&
        group_records_repair(gs, &why) < 0)
        warn_server(CODE("operation-failed"), "journal", "cannot rewrite %s: %s", JOURNAL_TOPIC,
                    why.text);
    return 0;
}
