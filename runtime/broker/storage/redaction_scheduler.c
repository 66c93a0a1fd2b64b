// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/redaction_scheduler.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/cluster_state.h"
#include "runtime/broker/metadata/stored_redactions.h"
#include "runtime/log/redaction/discarded_copies.h"
#include "runtime/log/redaction/partition_redaction.h"
#include "runtime/record/json_put.h"

enum {
    POLL_MS = 1000,
    BACKOFF_FACTOR = 20, // a rewrite that keeps failing gets this small a share of the time
    IDLE_MS = 60 * 1000,
    HOLD_MS = 3600 * 1000, // ends the hold of a purge that never continues
};

void redaction_changed(struct broker *b, struct bytes resource)
{
    struct redacted_partition p = redacted_partition_of(resource);
    const struct topic *t = metadata_topic_by_id(&b->metadata, p.topic_id);

    if (t != NULL && p.index >= 0 && p.index < t->n_partitions &&
        t->partitions[p.index].slot != NULL)
        partition_set_redactions(t->partitions[p.index].slot->partition,
                                 stored_redactions_load(&b->metadata, t->id, p.index));
    b->keeper.redaction.n_changes++;
    nudge(&b->keeper.notifier);
}

int64_t redaction_version(struct broker *b)
{
    pthread_mutex_lock(&b->slots.lock); // waits until the partitions have the last change
    int64_t version = b->config.replicated ? b->metadata.log_index : b->keeper.redaction.n_changes;
    pthread_mutex_unlock(&b->slots.lock);
    return version;
}

void redaction_report(struct broker *b, struct buf *json)
{
    pthread_mutex_lock(&b->slots.lock);
    buf_append_bytes(json, buf_bytes(&b->keeper.redaction.report));
    pthread_mutex_unlock(&b->slots.lock);
}

static bool is_in_sync(struct broker *b)
{
    pthread_mutex_lock(&b->metadata.lock);
    const struct cluster_state *s = b->metadata.cluster;
    bool is =
        !b->config.replicated || (s != NULL && cluster_state_is_in_sync(s, b->config.node_id));
    pthread_mutex_unlock(&b->metadata.lock);
    return is;
}

struct set_aside {
    struct slots *slots;
    const struct redaction_set *set;
    char prefix[UUID_TEXT_SIZE + 16];
    struct err *error;
};

static int sweep_directory(void *arg, const char *name)
{
    const struct set_aside *x = arg;
    struct fs *fs = x->slots->fs;

    if (!bytes_starts(bytes_str(name), bytes_str(x->prefix)))
        return 0;
    char *dir = heap_printf("%s/%s", x->slots->replica.damaged_dir, name);
    int rc = discarded_copies_sweep(fs, dir, NULL, x->set, x->error);

    if (rc == 0)
        rc = fs->rmdir(fs, dir, x->error);
    heap_free(dir);
    return rc == LEAT_ENOTFOUND ? LEAT_EAGAIN : rc < 0 ? rc : 0;
}

// Sweeps the copies of the partition that resets have moved aside.
static int sweep_set_aside(struct slots *s, const struct redacted_partition *p,
                           const struct redaction_set *set, struct err *e)
{
    struct set_aside x = {s, set, .error = e};
    char id[UUID_TEXT_SIZE];

    uuid_text(p->topic_id, id);
    snprintf(x.prefix, sizeof x.prefix, "%s-%d-", id, p->index);
    int rc = s->fs->list(s->fs, s->replica.damaged_dir, sweep_directory, &x, e);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

// Returns like partition_redact. Sets the bytes that are left, and a reference to the redactions.
static int redact_log(struct broker *b, const struct redacted_partition *p, int64_t *bytes,
                      struct redaction_set **set, struct err *e)
{
    struct slots *s = &b->slots;
    struct slot *slot;

    if (b->metadata.is_suspect)
        return err_set(e, LEAT_ECORRUPT, METADATA_SUSPECT);
    if (p->held_ms > 0 && llabs(clock_wall_ms(s->clock) - p->held_ms) < HOLD_MS)
        return LEAT_EAGAIN;
    char *dir = slot_dir(s, p->topic_id, p->index);
    int rc = s->fs->look(s->fs, dir, &(struct fs_stat){0}, e);

    heap_free(dir);
    if (p->topic[0] == 0) // slots_sweep removes a deleted topic
        return 0;
    if (rc == LEAT_ENOTFOUND) {
        *set = stored_redactions_load(&b->metadata, p->topic_id, p->index);
        return 0;
    }
    rc = slot_get_by_id(s, p->topic_id, p->index, &slot, e);
    if (rc != 0)
        return rc;
    rc = partition_redact(slot->partition, &b->keeper.stopping, e);
    *bytes = partition_unredacted_bytes(slot->partition);
    *set = partition_redactions(slot->partition);
    slot_unref(slot);
    return rc;
}

// Works on one partition, and adds it to the report unless it is clean. Returns the next pause.
static int64_t visit(struct broker *b, const struct redacted_partition *p, struct buf *report,
                     int64_t *wasted_ms)
{
    // A node that is catching up may yet receive original records, or need what it has set aside.
    bool is_complete = is_in_sync(b);
    int64_t began_ms = clock_mono_ms(clock_system());
    struct err e = {0};
    int64_t bytes = 0;
    struct redaction_set *set = NULL;
    int rc = redact_log(b, p, &bytes, &set, &e);

    if (rc == 0 && !fail_switch("redaction_keeps_copies"))
        rc = is_complete ? sweep_set_aside(&b->slots, p, set, &e) : LEAT_EAGAIN;
    redaction_set_unref(set);
    if (rc == 0)
        return b->config.replicated ? POLL_MS : IDLE_MS;
    bool has_failed = rc < 0 && rc != LEAT_EAGAIN && rc != LEAT_ECANCELED;

    json_put_open(report, NULL, '{');
    json_put_text(report, "topic", p->topic);
    json_put_int(report, "bytes", bytes);
    json_put_text(report, "error", has_failed ? e.text : NULL);
    json_put_close(report, '}');
    if (has_failed && clock_mono_ms(b->slots.clock) >= b->keeper.redaction.quiet_until_ms) {
        b->keeper.redaction.quiet_until_ms = clock_mono_ms(b->slots.clock) + IDLE_MS;
        warn_about(CODE("erased-data-remains"), trace_partition("broker", p->topic, p->index),
                   "%s/%d may still have erased data on disk: %s", p->topic, p->index, e.text);
    }
    if (has_failed)
        *wasted_ms += clock_mono_ms(clock_system()) - began_ms;
    return rc == 1 ? 0 : POLL_MS;
}

int64_t redaction_round(struct broker *b)
{
    int64_t version = redaction_version(b), pause_ms = IDLE_MS, wasted_ms = 0;
    struct buf report = BUF_EMPTY;
    struct arena a = {0};
    size_t n;
    const struct redacted_partition *all = stored_redactions_list(&b->metadata, &a, &n);

    if (n > 0) {
        json_put_open(&report, NULL, '{');
        json_put_int(&report, "node", b->config.node_id);
        json_put_int(&report, "version", version);
        json_put_open(&report, "pending", '[');
        for (size_t i = 0; i < n; i++)
            pause_ms = min_i64(pause_ms, visit(b, &all[i], &report, &wasted_ms));
        json_put_close(&report, ']');
        json_put_close(&report, '}');
    }
    pthread_mutex_lock(&b->slots.lock);
    buf_deinit(&b->keeper.redaction.report);
    b->keeper.redaction.report = report;
    pthread_mutex_unlock(&b->slots.lock);
    arena_deinit(&a);
    return pause_ms > 0 ? pause_ms + wasted_ms * BACKOFF_FACTOR : 0;
}
