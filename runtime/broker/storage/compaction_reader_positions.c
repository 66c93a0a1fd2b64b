// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/compaction_reader_positions.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/broker/core.h"

enum { VALID_MS = 1000, NAME_BYTES_MAX = 200 };

void positions_add_job(struct positions *ps, const char *job, struct position at)
{
    at.reader = arena_printf(&ps->names, "job %s", job);
    at.holds = true;
    ARRAY_PUSH(ps->list, ps->n, ps->cap, at);
    if (ps->for_retention && at.next > 0 && fail_switch("retention_reads_until_stop")) {
        const atomic_bool forever = true;

        warn_server(CODE("retention-waiting"), "broker", "retention keeps the database of %s open",
                    at.reader);
        (void)maintenance_await(&ps->broker->keeper, &forever);
    }
}

static const char *group_name(struct positions *ps, struct bytes id)
{
    struct buf name = BUF_EMPTY;

    buf_append_str(&name, "group ");
    buf_append_cut(&name, bytes_of(id.p, bytes_utf8_prefix(id)), NAME_BYTES_MAX);
    return arena_move_str(&ps->names, &name);
}

static void add_group(struct positions *ps, struct bytes id, const struct group_entry *entry)
{
    const char *name = NULL;
    void *value;

    for (size_t i = 0; hashmap_next(&entry->offsets, &i, NULL, &value);) {
        const struct committed *c = value;
        const struct topic *t = metadata_topic(&ps->broker->metadata, c->topic);
        if (t == NULL || c->offset < 0 || !(t->config.cleanup_policy & CLEANUP_COMPACT))
            continue;
        name = name != NULL ? name : group_name(ps, id);
        struct position at = {t->id, c->partition, c->offset, name, false, -1, 0};
        ARRAY_PUSH(ps->list, ps->n, ps->cap, at);
    }
}

static void on_message(struct loop_message *m)
{
    struct positions *ps = container_of(m, struct positions, message);
    struct bytes id;
    void *entry;

    for (size_t i = 0; broker_coordinates(ps->broker) && // else a worker may be loading them
                       hashmap_next(&ps->broker->groups.by_id, &i, &id, &entry);)
        add_group(ps, id, entry);
    maintenance_reply(&ps->broker->keeper, &ps->pending);
}

void positions_init(struct positions *ps, struct broker *b)
{
    *ps = (struct positions){.broker = b, .message.run = on_message, .valid_until_ms = INT64_MIN};
    arena_init(&ps->names);
}

void positions_deinit(struct positions *ps)
{
    heap_free(ps->list);
    arena_deinit(&ps->names);
}

void positions_expire(struct positions *ps)
{
    ps->valid_until_ms = INT64_MIN;
}

static int compare(const void *left, const void *right)
{
    const struct position *a = left, *b = right;
    int by_topic = memcmp(&a->topic, &b->topic, sizeof a->topic);

    if (by_topic != 0)
        return by_topic;
    if (a->partition != b->partition)
        return a->partition < b->partition ? -1 : 1;
    return (a->next > b->next) - (a->next < b->next);
}

static int gather(struct positions *ps, struct err *e)
{
    struct broker *b = ps->broker;

    if (!maintenance_await(&b->keeper,
                           &ps->pending)) // an earlier query may still be running
        return err_set(e, LEAT_ECANCELED, "the server is stopping");
    ps->n = 0;
    ARRAY_RESERVE(ps->list, ps->cap, 1);
    arena_reset(&ps->names);
    pthread_mutex_lock(&b->slots.lock);
    list_jobs_cb *list_jobs = b->config.list_jobs;
    pthread_mutex_unlock(&b->slots.lock);
    int rc = list_jobs != NULL ? list_jobs(b->data_path, ps, e) : 0;
    ps->unconfirmed.code = 0;
    if (rc == LEAT_EAGAIN) { // remembered, so that a round does not wait for each partition
        err_set(&ps->unconfirmed, rc, "%s", e->text);
        ps->valid_until_ms = clock_mono_ms(b->slots.clock) + VALID_MS;
    }
    if (rc != 0)
        return rc;
    if (!ps->for_retention) {
        ps->pending = true;
        loop_post(b->loop, &ps->message);
    }
    if (!maintenance_await(&b->keeper, &ps->pending))
        return err_set(e, LEAT_ECANCELED, "the server is stopping");
    qsort(ps->list, ps->n, sizeof *ps->list, compare);
    ps->valid_until_ms = clock_mono_ms(b->slots.clock) + VALID_MS;
    return 0;
}

// Binary search: returns the index at which the partition's readers begin in the sorted list.
static size_t find(const struct positions *ps, struct uuid topic, int32_t partition)
{
    struct position key = {topic, partition, .next = INT64_MIN};
    size_t low = 0, high = ps->n;

    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (compare(&ps->list[mid], &key) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

int positions_of(struct positions *ps, struct uuid topic, int32_t partition,
                 const struct position **out, size_t *n, struct err *e)
{
    int rc = clock_mono_ms(ps->broker->slots.clock) < ps->valid_until_ms ? 0 : gather(ps, e);

    if (rc != 0)
        return rc;
    if (ps->unconfirmed.code != 0)
        return err_set(e, LEAT_EAGAIN, "%s", ps->unconfirmed.text);
    size_t first = find(ps, topic, partition);
    *out = ps->list + first;
    *n = find(ps, topic, partition + 1) - first;
    return 0;
}
