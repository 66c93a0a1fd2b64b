// SPDX-License-Identifier: Apache-2.0
//
// Stores the results of deliveries. A result counts only if its row still exists with the same id:
// an operator may have skipped, edited or dropped the delivery while it was in flight. A reply is
// published by the transaction that deletes the row, and so once.
#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/engine/dlq/dead_letter.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/engine/sinks/delivery_record.h"
#include "runtime/engine/sinks/delivery_render.h"
#include "runtime/engine/sinks/sink_queue.h"
#include "runtime/plan/plan_shard.h"

struct writer {
    struct sink_results base;
    struct job *j;
    struct sink_queue *q;
    struct delivery_store *store;
    struct arena arena; // the rows that are read for one result
};

int sink_reply_dest(struct job *j, const struct delivery *d)
{
    return bytes_is_null(d->reply) ? -1 : outputs_dest(&j->run.out, (const char *)d->reply.p);
}

// Publishes the reply. It cannot be parked, since the request must not be repeated.
static void add_reply(struct writer *w, const struct delivery *d, struct bytes reply)
{
    struct output_new row = {.dest = sink_reply_dest(w->j, d),
                             .key = d->key,
                             .value = reply,
                             .time = w->j->now,
                             .topic = d->topic,
                             .partition = d->partition,
                             .offset = d->offset};
    struct err why = {.text = "the job no longer has that reply topic"};

    if ((row.dest >= 0 && outputs_add(&w->j->run.out, &row, &why) == 0) || w->q->lost_reply)
        return;
    w->q->lost_reply = true;
    warn_job(CODE("outputs-missing"), plan_instance(w->j->plan),
             "sink %.*s: the reply to delivery %s is not published to %.*s: %s. Further such "
             "replies are not logged",
             BYTES_FMT(d->sink), d->id, BYTES_FMT(d->reply), why.text);
}

// Adds `n` to the count that the stored row belongs to, if it has a dead letter.
static void count_letter(struct sink_queue *q, const struct delivery *row, int n)
{
    if (row->parked_id != 0)
        *(row->parked ? &q->added_parked : &q->added_retrying) += n;
}

// Deletes a delivery with its dead letter. Returns 1, or 0 if it was gone.
static int remove_delivery(struct writer *w, const struct delivery *d, struct err *e)
{
    struct delivery row;
    int rc = d->parked_id != 0 ? w->store->ops->get(w->store, d->seq, &w->arena, &row, e) : 1;

    if (rc == 1)
        rc = w->store->ops->remove(w->store, d, e);
    if (rc != 1)
        return rc;
    w->q->added--;
    w->q->added_bytes -= delivery_size(d);
    if (d->parked_id == 0)
        return 1;
    count_letter(w->q, &row, -1);
    rc = w->j->store->ops->park_remove(w->j->store, d->parked_id, e);
    return rc != 0 ? rc : 1;
}

static int add_letter(struct writer *w, struct delivery *d, struct bytes message, struct err *e)
{
    struct job *j = w->j;
    struct delivery_record record;

    (void)delivery_record_read(d, &w->arena, &record);
    struct parked_row row = {
        .entry = bytes_str(arena_printf(&w->arena, SINK_PREFIX "%.*s", BYTES_FMT(w->q->name))),
        .key = d->key,
        .state = PARKED_FINAL,
        .class = LEAT_ESINK,
        .message = message,
        .where = bytes_str(arena_printf(&w->arena, "%s:%d: in %s", j->plan->file, w->q->node->line,
                                        plan_node_word(w->q->node))),
        .tries = d->attempts,
        .parked_at = j->now,
        .topic = d->topic,
        .partition = d->partition,
        .offset = d->offset,
        .timestamp = d->time,
        .time = d->time,
        .record_key = d->key,
        .value = record.parts[RECORD_VALUE],
        .headers = record.parts[RECORD_HEADERS],
        .n_headers = record.n_headers};
    int rc = j->store->ops->park_add(j->store, &row, e);

    if (rc != 0)
        return rc;
    d->parked_id = row.id;
    w->q->step.dead_letters++;
    j->run.guilty = NULL; // so that the letter names the sink, not the last operator that failed
    return dead_letter_add(&j->run, &row, e);
}

// Parks a stored delivery. If it was a dead letter before, no second one is published.
static int park_row(struct writer *w, struct delivery *d, struct bytes why, struct err *e)
{
    char text[PARKED_MESSAGE_MAX + ERR_TEXT_MAX];

    if (!w->q->pulls && delivery_is_outdated(w->j, d))
        why =
            bytes_str(arena_printf(&w->arena,
                                   "%.*s (the job's current code gives another request: send that "
                                   "with `leat dlq retry --render`)",
                                   BYTES_FMT(why)));
    struct bytes message =
        bytes_of(text, dead_letter_text((const char *)why.p, why.n, text, sizeof text));
    struct store *s = w->j->store;
    struct parked_row letter;
    int rc = d->parked_id != 0 ? s->ops->park_get(s, d->parked_id, &w->arena, &letter, e) : 0;

    count_letter(w->q, d, -1);
    if (rc == 1) {
        letter.state = PARKED_FINAL;
        letter.message = message;
        letter.tries++;
        letter.next_at = 0;
        rc = s->ops->park_update(s, &letter, e);
    } else if (rc == 0) {
        rc = add_letter(w, d, message, e);
    }
    d->parked = true;
    d->next_at = 0;
    count_letter(w->q, d, 1);
    return rc != 0 ? rc : w->store->ops->update(w->store, d, e);
}

// --- push sinks ---

static int write_result(struct writer *w, const struct delivery_result *r, struct err *e)
{
    const struct delivery *sent = &r->item->d;
    struct delivery row;
    int rc;

    arena_reset(&w->arena);
    if (r->kind == RESULT_DONE) {
        if (sent->parked_id != 0 && delivery_is_outdated(w->j, sent))
            warn_job(CODE("edit-incomplete"), plan_instance(w->j->plan),
                     "sink %.*s: the retry of record %lld was delivered as it had been queued; the "
                     "job's current code gives another request (`leat dlq retry --render`)",
                     BYTES_FMT(sent->sink), (long long)sent->parked_id);
        rc = remove_delivery(w, sent, e);
        w->q->step.delivered++;
        if (rc == 1 && !bytes_is_null(sent->reply))
            add_reply(w, sent, buf_bytes(&r->text));
        return rc < 0 ? rc : 0;
    }
    rc = w->store->ops->get(w->store, sent->seq, &w->arena, &row, e);
    if (rc != 1 || strcmp(row.id, sent->id) != 0)
        return rc < 0 ? rc : 0;
    row.attempts = sent->attempts;
    if (r->kind == RESULT_PARK)
        return park_row(w, &row, buf_bytes(&r->text), e);
    row.next_at = w->j->now + (r->item->due - w->j->ran);
    return w->store->ops->update(w->store, &row, e);
}

// --- pull sinks ---

// Adds a rejected row of a mirror to the queue, where it stands for the row's dead letter.
static int add_rejected(struct writer *w, const struct delivery *d, struct delivery *out,
                        struct err *e)
{
    *out = (struct delivery){.sink = w->q->name,
                             .key = d->key,
                             .target = d->target,
                             .body = d->body,
                             .batch = 1,
                             .mirror = d->mirror,
                             .topic = d->target,
                             .partition = -1,
                             .offset = -1,
                             .time = w->j->now,
                             .queued_at = w->j->now};
    delivery_id_hash(d->body, out->id);
    w->q->added++;
    w->q->added_bytes += delivery_size(out);

    int rc = w->store->ops->add(w->store, out, e);
    return rc != 0 ? rc : 1;
}

static int pull_park(struct sink_results *r, const struct delivery *d, const char *message,
                     struct err *e)
{
    struct writer *w = container_of(r, struct writer, base);
    struct delivery row;

    arena_reset(&w->arena);
    int rc = d->seq == 0 ? add_rejected(w, d, &row, e)
                         : w->store->ops->get(w->store, d->seq, &w->arena, &row, e);
    if (rc != 1)
        return rc;
    row.attempts++;
    return park_row(w, &row, bytes_str(message), e);
}

static int pull_remove(struct sink_results *r, int64_t seq, struct err *e)
{
    struct writer *w = container_of(r, struct writer, base);
    struct delivery row;

    arena_reset(&w->arena);
    int rc = w->store->ops->get(w->store, seq, &w->arena, &row, e);
    if (rc == 1)
        rc = remove_delivery(w, &row, e);
    return rc < 0 ? rc : 0;
}

static int write_pulled(struct writer *w, struct err *e)
{
    struct sink_queue *q = w->q;

    if (!q->sink->ops->has_results(q->sink))
        return 0;
    q->storing = true;

    int rc = q->sink->ops->store(q->sink, w->j->store, &w->base, e);
    q->added -= w->base.removed;
    q->added_bytes -= w->base.removed_bytes;
    q->step.delivered += w->base.delivered;
    return rc;
}

// --- both ---

bool sink_has_results(struct sink_queue *q)
{
    return q->error_unstored || q->pause[0] != 0 ||
           (q->pulls ? q->sink->ops->has_results(q->sink) : q->scheduler.n_results > 0);
}

int sink_results_write(struct job *j, struct sink_queue *q, struct err *e)
{
    struct writer w = {.base = {.park = pull_park, .remove = pull_remove},
                       .j = j,
                       .q = q,
                       .store = j->store->deliveries};
    int rc = 0;

    arena_init(&w.arena);
    if (q->pulls) {
        rc = write_pulled(&w, e);
    } else {
        q->storing = true;
        for (size_t i = 0; i < q->scheduler.n_results && rc == 0; i++)
            rc = write_result(&w, &q->scheduler.results[i], e);
    }
    arena_deinit(&w.arena);
    if (rc == 0 && q->error_unstored)
        rc = w.store->ops->note_error(w.store, q->name, q->error, false, e);
    if (rc == 0 && q->pause[0] != 0)
        rc = w.store->ops->note_error(w.store, q->name, q->pause, true, e);
    return rc;
}

void sink_results_end(struct sink_queue *q, bool committed)
{
    if (q->storing && q->pulls)
        q->sink->ops->stored(q->sink, committed);
    if (committed) {
        scheduler_stored(&q->scheduler);
        q->totals.delivered += q->step.delivered;
        q->totals.dead_letters += q->step.dead_letters;
        q->row.parked += q->added_parked;
        q->row.retrying += q->added_retrying;
        q->error_unstored = false;
        q->pause[0] = 0;
    }
    q->storing = false;
    q->added = q->added_bytes = q->added_parked = q->added_retrying = 0;
    q->step = (struct sink_totals){0};
}
