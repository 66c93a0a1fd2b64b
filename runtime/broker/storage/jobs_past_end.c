// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/jobs_past_end.h"

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/stored_redactions.h"

// Warns and returns true if the partition accepts records, and ends below the job's offset.
static bool warn_if_past_end(struct slots *s, const struct position *at)
{
    const struct topic *t = metadata_topic_by_id(s->metadata, at->topic);
    struct slot *slot;

    if (t == NULL || at->partition < 0 || at->partition >= t->n_partitions ||
        at->next <= t->partitions[at->partition].durable_end)
        return false;
    if (at->epoch < 0 && t->config.owner != 0) // it includes the job's unpublished events
        return false;
    if (slot_get_by_id(s, at->topic, at->partition, &slot, NULL) != 0)
        return false;
    int64_t end = partition_flushed(slot->partition);
    bool is_past = at->next > end && partition_state(slot->partition, NULL) == PARTITION_READY;
    slot_unref(slot);
    if (is_past && at->kept != 0)
        warn_about(CODE("offset-past-end"), trace_partition("broker", t->name, at->partition),
                   "version %d of %s, which is kept, is at offset %lld of %s/%d, which ends at "
                   "%lld, so it %s if it runs again",
                   at->kept, at->reader, (long long)at->next, t->name, at->partition,
                   (long long)end,
                   at->epoch >= 0 ? "needs `leat inputs resume`" : "may skip new records");
    else if (is_past)
        warn_about(CODE("offset-past-end"), trace_partition("broker", t->name, at->partition),
                   "%s is at offset %lld of %s/%d, which ends at %lld, so it %s", at->reader,
                   (long long)at->next, t->name, at->partition, (long long)end,
                   at->epoch >= 0 ? "stops until `leat inputs resume` is run"
                                  : "may skip new records: run the job and `leat inputs resume` "
                                    "before the topic grows");
    return is_past;
}

// Adds the redactions that end after their partition, since they must not cover its next records.
static void add_redactions_past_end(struct slots *s, struct positions *out)
{
    size_t n;
    const struct redacted_partition *all = stored_redactions_list(s->metadata, &out->names, &n);

    for (const struct redacted_partition *p = all; p < all + n; p++) {
        if (p->topic[0] == 0)
            continue;
        struct redaction_set *set = stored_redactions_load(s->metadata, p->topic_id, p->index);
        const struct topic *t = metadata_topic_by_id(s->metadata, p->topic_id);
        struct position at = {p->topic_id, p->index, set->end, .epoch = set->epoch};
        struct slot *slot;

        redaction_set_unref(set);
        int64_t end = t->partitions[p->index].durable_end;
        if (at.next > end && slot_get_by_id(s, at.topic, at.partition, &slot, NULL) == 0) {
            end = partition_flushed(slot->partition);
            slot_unref(slot);
            slot_close_unused(s, at.topic, at.partition);
        }
        if (at.next > end)
            ARRAY_PUSH(out->list, out->n, out->cap, at);
    }
}

static void begin_epoch(struct slots *s, int32_t epoch, const struct positions *jobs)
{
    struct metadata_command raise = {.kind = METADATA_LEADER_EPOCH, .epoch = epoch};
    struct err e = {0};

    if (metadata_apply(s->metadata, &raise, &e) != 0)
        warn_server(CODE("operation-failed"), "broker",
                    "cannot raise the leader epoch, so these jobs may skip new records: %s",
                    e.text);
    for (size_t i = 0; i < jobs->n; i++) // a partition takes its epoch when it is opened
        slot_close_unused(s, jobs->list[i].topic, jobs->list[i].partition);
}

void jobs_past_end_check(struct broker *b)
{
    struct positions jobs;
    struct err e = {0};
    int32_t highest = -1; // the highest epoch of a position that is past an end

    if (b->config.replicated || b->config.list_jobs == NULL)
        return;
    positions_init(&jobs, b);
    jobs.with_kept = true; // a rollback would continue from their offsets
    if (b->config.list_jobs(b->data_path, &jobs, &e) != 0)
        warn_server(CODE("operation-failed"), "broker",
                    "cannot check whether a job is past the end of its input: %s", e.text);
    size_t n_jobs = jobs.n;
    add_redactions_past_end(&b->slots, &jobs);
    for (size_t i = 0; i < jobs.n; i++) {
        if (i < n_jobs && !warn_if_past_end(&b->slots, &jobs.list[i]))
            continue;
        b->slots.ends.were_lost |= i < n_jobs;
        if (jobs.list[i].epoch > highest)
            highest = jobs.list[i].epoch;
    }
    if (highest >= b->metadata.leader_epoch && highest < INT32_MAX)
        begin_epoch(&b->slots, highest + 1, &jobs);
    positions_deinit(&jobs);
}
