// SPDX-License-Identifier: Apache-2.0
//
// The numbered invariants are those of jobs/restore/restore.h.
#include "runtime/engine/restore/matching.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/engine/dlq/dead_letter.h"
#include "runtime/engine/restore/restore_decision.h"
#include "runtime/engine/sinks/delivery_reply.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum { FETCH_BYTES = 1024 * 1024, MARKERS_EXPECTED = 16, CANDIDATES_MAX = 1000000 };

// Hashes only a reply's id, because a repeated request may get another response.
static struct repeat repeat_of_reply(const char *topic, struct bytes id)
{
    return (struct repeat){(int64_t)bytes_hash(id, bytes_hash(bytes_str(topic), 0)), 0};
}

// Hashes a record. Records without a key count as one key per partition. Timestamps and headers are
// excluded: a topic may replace timestamps, and a dead letter's headers contain the wall clock.
static struct repeat repeat_of(const struct plan *p, const char *topic, int32_t partition,
                               struct bytes key, struct bytes value)
{
    struct bytes reply_id = plan_is_reply_topic(p, topic) ? delivery_reply_id(value) : BYTES_NULL;

    if (!bytes_is_null(reply_id))
        return repeat_of_reply(topic, reply_id);

    uint64_t where = bytes_hash(bytes_str(topic), bytes_is_null(key) ? (uint64_t)partition + 1 : 0);

    return (struct repeat){(int64_t)(bytes_is_null(key) ? where : bytes_hash(key, where)),
                           bytes_is_null(value) ? 0 : (int64_t)bytes_hash(value, where)};
}

bool matching_uses_row_ids(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.outbox.table == NULL &&
            n->source.postgres.address == NULL)
            return false;
    return true;
}

bool matching_reads_history(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.outbox.table != NULL &&
            n->source.postgres.address != NULL)
            return matching_uses_row_ids(p);
    return false;
}

// Hashes a record together with its row's id, or returns zeroes if it has none. The value may have
// the time of reading. It counts only against the whole history, in which an id may be reused.
static struct repeat repeat_of_row(bool has_history, const char *topic,
                                   const struct batch_record *r, struct arena *a)
{
    struct header *h = NULL;

    if (r->n_headers == 0 || batch_record_headers(r, a, &h, &(struct err){0}) != 0)
        return (struct repeat){0};
    for (int32_t i = 0; i < r->n_headers; i++) {
        if (!bytes_eq_str(h[i].name, "id") || h[i].value.n == 0)
            continue;
        uint64_t hash = bytes_hash(r->key, bytes_hash(h[i].value, bytes_hash(bytes_str(topic), 1)));

        return (struct repeat){(int64_t)((has_history ? bytes_hash(r->value, hash) : hash) | 1), 0};
    }
    return (struct repeat){0};
}

// A candidate has a key of its own, so that another producer's record does not count as differing.
static struct repeat candidate_of(struct repeat r, int64_t time)
{
    return (struct repeat){~r.key,
                           (int64_t)bytes_hash(bytes_of(&time, sizeof time), (uint64_t)r.value)};
}

// Hashes the value of a record that is recognized by its row, to detect a repeat that differs.
static struct repeat value_of_row(struct repeat row, struct bytes value)
{
    return (struct repeat){~row.key, (int64_t)bytes_hash(value, 0)};
}

static bool is_own_command(const struct plan *p, const char *topic)
{
    const struct plan_commands *commands = plan_commands(p);

    return commands != NULL && strcmp(commands->commands_topic, topic) == 0;
}

// --- reading back ---

static int64_t wanted(const struct published_range *s)
{
    return s->there.made - s->known;
}

// Tests whether a record may be one that the job published after its backup. librdkafka hides the
// producer id, so on an external cluster the partition's last records are assumed to be those.
static bool may_be_in_range(const struct readback *r, const struct published_range *s,
                            const struct batch_header *h, int64_t offset)
{
    int64_t sequence = h->base_sequence + offset - h->base_offset;

    if (offset < r->next || offset >= r->end || h->attributes & BATCH_CONTROL)
        return false;
    return r->log->ops->remote != NULL ||
           (h->producer_id == r->producer_id && ((sequence - s->known) & INT32_MAX) < wanted(s));
}

static int note_batch(struct readback *r, const struct published_range *s, struct bytes batch,
                      struct arena *a, struct err *e)
{
    struct batch_record record;
    struct batch_iter it;
    bool by_row = r->by_row && !plan_is_reply_topic(r->plan, s->there.topic);
    bool has_history = matching_reads_history(r->plan);
    int rc = batch_iter_init(&it, batch, BATCH_INFLATED_MAX, a, e);

    while (rc >= 0 && (rc = batch_iter_next(&it, &record, e)) == 1) {
        if (!may_be_in_range(r, s, &it.header, record.offset))
            continue;
        size_t i = r->n_found + (size_t)(r->n_seen++ % wanted(s));
        ARRAY_RESERVE(r->found, r->found_cap, i + 1);
        r->found[i] =
            by_row ? repeat_of_row(has_history, s->there.topic, &record, a) : (struct repeat){0};
        if (r->found[i].key != 0 && !has_history)
            ARRAY_PUSH(r->candidates, r->n_candidates, r->candidates_cap,
                       value_of_row(r->found[i], record.value));
        if (r->found[i].key == 0 && (!by_row || r->also_by_value))
            r->found[i] =
                repeat_of(r->plan, s->there.topic, s->there.partition, record.key, record.value);
        r->newest = max_i64(r->newest, record.timestamp);
        if (r->n_seen == 1)
            r->has_seen_older = record.timestamp < r->candidates_from;
        if (r->wants_candidates && record.timestamp >= r->candidates_from)
            ARRAY_PUSH(r->candidates, r->n_candidates, r->candidates_cap,
                       candidate_of(r->found[i], record.timestamp));
    }
    return rc;
}

static int read_some(struct readback *r, const struct published_range *s, struct err *e)
{
    struct buf batches = BUF_EMPTY;
    struct batch_header h = {0};
    int64_t next = r->next;
    struct arena a;
    int rc = r->log->ops->fetch(r->log, r->next, FETCH_BYTES, &batches, &next, e);

    arena_init(&a);
    for (size_t pos = 0; rc == 0 && pos < batches.n; pos += batch_size(&h)) {
        arena_reset(&a);
        rc = batch_read(bytes_of(batches.p + pos, batches.n - pos), &h, e);
        if (rc == 0)
            rc = note_batch(r, s, bytes_of(batches.p + pos, batch_size(&h)), &a, e);
    }
    arena_deinit(&a);
    buf_deinit(&batches);
    if (rc != 0 || next == r->next)
        return rc != 0 ? rc : err_set(e, LEAT_EAGAIN, "reading back published records");
    r->next = next;
    if (r->log->ops->committed != NULL)
        r->log->ops->committed(r->log, next);
    return 0;
}

static void stop_reading(struct readback *r)
{
    if (r->log != NULL && r->log->ops->remote != NULL)
        r->log->ops->remote->release(r->log);
    if (r->log != NULL)
        r->log->ops->close(r->log);
    r->log = NULL;
    r->reading = false;
}

static void start_reading(struct readback *r, const struct published_range *s, int64_t start,
                          int64_t end)
{
    int64_t reach = 2 * (r->end - r->from + wanted(s)) + MARKERS_EXPECTED;

    r->from = r->next = end - reach > start ? end - reach : start;
    r->end = end;
    r->n_seen = 0;
    r->n_candidates = r->n_earlier_candidates;
    r->reading = true;
    if (r->log->ops->remote != NULL)
        r->log->ops->remote->read_from(r->log, &(struct source_place){r->from, -1, .aside = true});
}

// Takes one step in reading published records back. Returns 1 while there is more to do.
static int advance(struct readback *r, const struct published_range *s, struct err *e)
{
    struct source_topic topic = {0};
    int64_t start = 0, end = 0;
    int rc = r->source->ops->topic(r->source, s->there.topic, &topic, e);

    if (rc == 0 && r->log == NULL)
        r->log = r->source->ops->open(r->source, s->there.topic, topic.id, s->there.partition);
    if (rc == 0)
        rc = r->log->ops->bounds(r->log, &start, &end, e);
    if (rc != 0)
        return rc;
    if (!r->reading && r->log->ops->hold != NULL && r->log->ops->hold(r->log).offsets > 0)
        return err_set(e, LEAT_EBUSY, "the partition has an open transaction");
    if (!r->reading) {
        start_reading(r, s, start, end);
        return 1;
    }
    if (r->next < r->end)
        return (rc = read_some(r, s, e)) == 0 ? 1 : rc;
    stop_reading(r);
    if (r->n_seen < wanted(s) && r->from <= start && r->allows_gone)
        return 0;
    if (r->n_seen < wanted(s) && r->from <= start)
        return err_set(e, LEAT_ESTOPPED, "only %lld of the %lld records remain",
                       (long long)r->n_seen, (long long)wanted(s));
    return r->n_seen < wanted(s) || (r->wants_candidates && !r->has_seen_older && r->from > start &&
                                     r->n_candidates < CANDIDATES_MAX);
}

int readback_add(struct readback *r, const struct published_range *s, struct err *e)
{
    int rc;

    ASSERT(wanted(s) > 0);
    while ((rc = advance(r, s, e)) == 1)
        continue;
    if (rc != 0)
        return err_wrap(e, rc, "reading back %s/%d", s->there.topic, s->there.partition);

    size_t first = r->n_found, end = first + (size_t)min_i64(r->n_seen, wanted(s));
    for (size_t i = first; i < end; i++)
        if (!r->by_row || r->found[i].key != 0)
            r->found[r->n_found++] = r->found[i];
    r->n_gone += wanted(s) - (int64_t)(r->n_found - first);
    if (is_own_command(r->plan, s->there.topic))
        r->n_own += (int64_t)(r->n_found - first);
    r->n_earlier_candidates = r->n_candidates;
    r->from = r->end = 0;
    return 0;
}

void readback_deinit(struct readback *r)
{
    stop_reading(r);
    heap_free(r->found);
    heap_free(r->candidates);
    *r = (struct readback){0};
}

// --- dropping published records ---

struct matching {
    struct store *store;
    const struct plan *plan;
    int64_t left;
    int64_t own;         // REPEATS_OWN
    bool is_decided;     // whether the operator has accepted `leat restore --finish`
    int64_t n_differing; // the keys that are published again, as the operator has decided
    int64_t newest;      // REPEATS_NEWEST
    int64_t n_later;     // the dropped records with a later timestamp
    char later[200];     // the cause of the first of those
    int64_t n_reused;    // the records that are dropped for their row's id, with another value
    char reused[200];    // the cause of the first such record
    bool uses_row_ids, has_history;
    struct arena arena;
};

static int consume_row(struct matching *w, const struct outbox_row *row, struct err *e)
{
    struct batch_record record = {
        .key = row->key, .value = row->value, .headers = row->headers, .n_headers = row->n_headers};
    struct repeat r = repeat_of_row(w->has_history, (const char *)row->topic.p, &record, &w->arena);

    arena_reset(&w->arena);
    int rc = r.key != 0 ? w->store->ops->repeat_consume(w->store, r, e) : 0;
    if (rc != 1 || w->has_history)
        return rc;
    rc = w->store->ops->repeat_consume(w->store, value_of_row(r, row->value), e);
    if (rc == LEAT_EFORK && w->n_reused++ == 0)
        (void)snprintf(w->reused, sizeof w->reused, "%.*s", BYTES_FMT(row->cause));
    return rc < 0 && rc != LEAT_EFORK ? rc : 1;
}

// Deletes the record's hash and its candidate (invariant 5). Returns what repeat_consume does.
static int consume(struct matching *w, struct repeat r, int64_t time, struct err *e)
{
    struct store *s = w->store;
    int exact = s->ops->repeat_consume(s, candidate_of(r, time), e);

    if (exact < 0 && exact != LEAT_EFORK)
        return exact;
    int rc = s->ops->repeat_consume(s, r, e);
    return exact == 1 && (rc == 0 || rc == LEAT_EFORK) ? 1 : rc;
}

static int forget_key(struct store *s, int64_t key, struct err *e)
{
    int rc = s->ops->repeat_forget(s, &key, e);

    return rc == 0 ? s->ops->repeat_forget(s, &(int64_t){~key}, e) : rc;
}

static int is_repeat(void *arg, const struct outbox_row *row, struct err *e)
{
    struct matching *w = arg;
    const char *topic = (const char *)row->topic.p;
    struct repeat repeat = repeat_of(w->plan, topic, row->partition, row->key, row->value);
    struct bytes id = delivery_reply_id(row->value);
    int rc = w->uses_row_ids ? consume_row(w, row, e) : 0;
    bool is_by_row = rc == 1;

    if (rc == 0 && w->left > 0)
        rc = consume(w, repeat, row->time, e);
    // Release 0.2.0 stored such a hash for any record that begins like a reply.
    if ((rc == 0 || rc == LEAT_EFORK) && !bytes_is_null(id)) {
        int consumed = w->store->ops->repeat_consume(w->store, repeat_of_reply(topic, id), e);

        rc = consumed != 0 ? consumed : rc;
    }
    w->left -= rc == 1;
    w->own -= rc == 1 && w->own > 0 && is_own_command(w->plan, topic);
    if (rc == 1 && !is_by_row && row->time > w->newest && !plan_is_reply_topic(w->plan, topic) &&
        w->n_later++ == 0)
        (void)snprintf(w->later, sizeof w->later, "%.*s", BYTES_FMT(row->cause));
    if (rc != LEAT_EFORK)
        return rc;
    w->n_differing += w->is_decided;
    if (w->is_decided)
        return forget_key(w->store, repeat.key, e);
    return err_set_tagged(
        e, LEAT_ESTOPPED, ERR_TAG_OUTPUT_MISMATCH,
        "output %s: the record caused by %.*s differs from those that the job published "
        "for its key before it was restored. `leat outbox accept %s --reason ...` publishes "
        "everything from here on, which may create duplicates",
        topic, BYTES_FMT(row->cause), w->plan->job);
}

int matching_drop_published(struct outputs *o, struct store *s, const struct plan *p, int64_t *left,
                            struct err *e)
{
    struct matching w = {.store = s,
                         .plan = p,
                         .newest = INT64_MAX,
                         .uses_row_ids = matching_uses_row_ids(p),
                         .has_history = matching_reads_history(p)};
    int rc = restore_decision_is_stored(s, e);

    w.is_decided = rc == 1;
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(REPEATS_NEWEST), &w.newest, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(REPEATS_LEFT), &w.left, e);
    if (rc >= 0)
        rc = s->ops->number_get(s, NUMBER(REPEATS_OWN), &w.own, e);
    if (rc < 0)
        return rc;
    int64_t own = w.own;
    *left = w.left;
    rc = outputs_sift(o, is_repeat, &w, e);
    arena_deinit(&w.arena);
    if (rc == 0 && w.own != own)
        rc = s->ops->number_put(s, NUMBER(REPEATS_OWN), w.own, e);
    if (rc == 0 && w.left <= 0)
        rc = s->ops->repeat_forget(s, NULL, e);
    if (rc == 0 && w.n_differing > 0)
        trace_job(
            TRACE_INFO, plan_instance(p),
            "as decided, records may repeat: %lld key%s got other values than before the restore",
            COUNTED(w.n_differing));
    if (rc == 0 && w.n_later > 0)
        warn_job(CODE("outputs-missing"), plan_instance(p),
                 "new records may be missing: it has withheld %lld record%s with the key and value "
                 "of a published one, but a later timestamp. The first was caused by %s",
                 COUNTED(w.n_later), w.later);
    if (rc == 0 && w.n_reused > 0)
        warn_job(CODE("outputs-missing"), plan_instance(p),
                 "new records may be missing: it has withheld %lld record%s with the id and key of "
                 "a published one, but another value. The first was caused by %s",
                 COUNTED(w.n_reused), w.reused);
    if (rc == 0 && (rc = failpoint("after_withholding")) != 0)
        err_set(e, rc, "failpoint after_withholding");
    return rc == 0 ? s->ops->number_put(s, NUMBER(REPEATS_LEFT), w.left, e) : rc;
}

int matching_clear(struct store *s, struct err *e)
{
    int rc = s->ops->repeat_forget(s, NULL, e);

    return rc == 0 ? s->ops->number_put(s, NUMBER(REPEATS_LEFT), 0, e) : rc;
}

int matching_forget_dead_letter(struct run *r, const struct parked_row *row, struct err *e)
{
    struct outputs_mark before = outputs_mark(&r->out);
    struct matching w = {.store = r->store};
    int rc = r->store->ops->number_get(r->store, NUMBER(REPEATS_LEFT), &w.left, e);

    if (rc == 1 && w.left > 0 && (rc = dead_letter_add(r, row, e)) == 0 && r->out.n > before.n) {
        const struct output_row *added = &r->out.rows[before.n];
        struct outbox_row letter = outputs_row(&r->out, added);
        int32_t partition = outputs_partition(&letter, r->out.dests[added->dest].n_partitions);
        struct repeat repeat =
            repeat_of(r->plan, r->plan->errors.dead, partition, letter.key, letter.value);

        rc = consume(&w, repeat, letter.time, e);
        outputs_undo(&r->out, before);
        if (rc == 1)
            rc = r->store->ops->number_put(r->store, NUMBER(REPEATS_LEFT), w.left - 1, e);
    }
    return rc < 0 && rc != LEAT_EFORK ? rc : 0;
}

void matching_warning(struct store *s, const char *job, char *out, size_t size)
{
    int64_t left = 0;

    if (s->ops->number_get(s, NUMBER(REPEATS_LEFT), &left, &(struct err){0}) == 1 && left > 0)
        snprintf(out, size,
                 "%lld %s published before the job was restored %s not been produced again, so its "
                 "topics and tables may disagree; `leat outbox accept %s --reason ...` stops "
                 "looking for them",
                 (long long)left, plural_of(left, "record that was", "records that were"),
                 plural_of(left, "has", "have"), job);
}
