// SPDX-License-Identifier: Apache-2.0
//
// A temporal join that waits (`at` with `wait`): records are buffered until the table is complete
// up to their time. The table's watermark is the minimum of those of the operators that write it.
//
// Invariants:
//
//   1. A record is looked up when the table's watermark has passed its `at`, so that no version of
//      that time or before is still expected; or else when the stream's own watermark has passed
//      the record's event time plus `wait`.
//   2. Records leave in arrival order, also across keys. Downstream operators may group by another
//      key, and must see the same order however far the table lags.
//   3. The output watermark is the one that the first waiting record saw on arrival. Downstream
//      operators thus see the same records and watermarks, in the same order, as without the wait:
//      a record that was on time stays on time.
//   4. An event that reaches a writer after a lookup that it could have changed is counted as late.
//      Only the times are compared, not the keys. The event is still written.
//
// Every record goes through the queue, even if the table is up to date, and is then looked up as a
// new record (INPUT_SELF). So all failed lookups are set aside at one place, and keep their order.
//
// A function that uses ctx.db:sql, or computes a table's name, counts as writing every table. A
// record of a left join whose `on` is nil does not wait for the table. After a failure, only the
// order of the keys that the join gets is kept, so intermediate rows downstream can differ.
#include "operators/join.h"

#include "operators/cache/pack.h"
#include "operators/cache/buffered_event_codec.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/record/keys/key_parts.h"

#include <stdio.h>

// The header of a queue item, before the key and the event.
struct item_header {
    int64_t at, time;
    int64_t arrival_wm; // the operator's watermark when the record arrived
};

// A function that computes a table's name, or uses SQL, may write any table.
static bool may_write(const struct plan *p, const struct plan_node *n, int table)
{
    return plan_node_feeds(p, n, table) || plan_node_uses(n, table, TABLE_FN_UNKNOWN);
}

// Tests whether the node is a waiting join that may wait for one of the flagged nodes.
static bool may_await(const struct plan *p, const struct plan_node *n, const bool *flagged)
{
    for (int i = 0; i < p->n_nodes && plan_node_has(n, TRAIT_AS_OF) && join_waits(n); i++)
        if (flagged[i] && may_write(p, &p->nodes[i], join_settings(n)->table))
            return true;
    return false;
}

static bool has_flagged_input(const struct plan_node *n, const bool *flagged)
{
    for (int i = 0; i < n->n_inputs; i++)
        if (flagged[n->inputs[i].node])
            return true;
    return false;
}

// Waiting for a downstream writer would deadlock. So would two joins that wait for each other,
// which a function that is not known to write the table must not cause.
static void find_writers(struct join *j, const struct plan *p)
{
    int table = join_settings(j->op.node)->table;
    bool *downstream = heap_zalloc((size_t)p->n_nodes),
         *waits_in_turn = heap_zalloc((size_t)p->n_nodes);

    for (int i = 0; i < p->n_nodes; i++) // a node's inputs precede it
        downstream[i] = &p->nodes[i] == j->op.node || has_flagged_input(&p->nodes[i], downstream);
    j->writers = heap_alloc((size_t)p->n_nodes * sizeof(*j->writers));
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        waits_in_turn[i] = has_flagged_input(n, waits_in_turn) || may_await(p, n, downstream);
        if (!downstream[i] &&
            (waits_in_turn[i] ? plan_node_feeds(p, n, table) : may_write(p, n, table)))
            j->writers[j->n_writers++] = i;
    }
    heap_free(downstream);
    heap_free(waits_in_turn);
}

int join_wait_open(struct join *j, struct err *e)
{
    int64_t waited;
    int rc = run_number_get(j->op.run, NUMBER(WAITED, j->op.node->id), &waited, e);

    if (rc < 0 || (rc == 0 && !join_waits(j->op.node)))
        return rc;
    find_writers(j, run_plan(j->op.run));
    return queue_open(&j->queue, &j->op, e);
}

static int event_of(struct join *j, struct bytes packed, struct event *ev, struct err *e)
{
    arena_reset(&j->arena);
    struct bytes in = arena_copy(&j->arena, packed);
    if (unpack_value(&in, &ev->key) != 0 || unpack_event(in, ev, &j->arena) != 0)
        return err_set(e, LEAT_ECORRUPT, "a buffered record cannot be read");
    return key_parts_restore(&ev->key, &j->arena, e);
}

// Returns 1 with the first record's header and its packed event, or 0 if no record waits.
static int first(struct join *j, struct item_header *t, struct bytes *event, struct err *e)
{
    int rc = j->queue.op != NULL ? queue_peek(&j->queue, event, e) : 0;

    if (rc == 1 && (unpack_int(event, &t->at) || unpack_int(event, &t->time) ||
                    unpack_int(event, &t->arrival_wm)))
        return err_set(e, LEAT_ECORRUPT, "a buffered record cannot be read");
    return rc;
}

int join_wait_push(struct join *j, const struct event *ev, int64_t at, struct err *e)
{
    int rc;

    if (*j->pending_mode != 0) {
        struct pending_item item = pending_record(ev, &j->item);

        if ((rc = pending_change(&j->op, &item, false, ev, e)) != 0)
            return rc;
    }
    buf_clear(&j->item);
    pack_int(&j->item, at);
    pack_int(&j->item, ev->time);
    pack_int(&j->item, j->op.watermark);
    rc = pack_value(&j->item, &ev->key, e);
    if (rc == 0)
        rc = pack_event(&j->item, ev, e);
    if (rc == 0)
        rc = queue_push(&j->queue, buf_bytes(&j->item), e);
    operator_overdue(&j->op);
    return rc;
}

// Returns the watermark at which the record is looked up; INT64_MIN if the table is ready for it.
static int64_t due_at(const struct join *j, const struct item_header *t)
{
    bool ready = true;

    for (int i = 0; i < j->n_writers && ready; i++)
        ready = run_watermark_of(j->op.run, j->writers[i]) > t->at;
    if (ready || t->at == INT64_MIN || !join_waits(j->op.node))
        return INT64_MIN;
    return add_saturated(t->time + 1, join_settings(j->op.node)->wait_ms);
}

int64_t join_wait_due(struct join *j)
{
    struct item_header t;
    struct bytes event;
    int rc = first(j, &t, &event, NULL); // join_wait_watermark reports any error

    return rc < 0 ? INT64_MIN : rc == 0 ? INT64_MAX : due_at(j, &t);
}

int join_wait_awaits(struct operator *o, const int **nodes, int64_t *w)
{
    struct join *j = (struct join *)o;
    struct item_header t;
    struct bytes event;

    if (first(j, &t, &event, NULL) != 1)
        return 0;
    *nodes = j->writers;
    *w = add_saturated(t.at, 1);
    return j->n_writers;
}

int64_t join_wait_output_watermark(struct join *j, int64_t w)
{
    struct item_header t;
    struct bytes event;
    int rc = first(j, &t, &event, NULL);

    return rc < 0 ? INT64_MIN : rc == 1 && t.arrival_wm < w ? t.arrival_wm : w;
}

static int look_up(struct join *j, struct event *ev, struct err *e)
{
    if (*j->pending_mode == 0)
        return operator_self(&j->op, ev, e);

    struct pending_item item = pending_record(ev, &j->item);
    struct pending_scope outer;
    int rc = pending_begin(&j->op, &item, &outer, e);

    if (rc == 0)
        rc = operator_self(&j->op, ev, e);
    pending_end(&j->op, outer);
    return rc;
}

// Emits the due records that arrived under the same watermark as the queue's first record. Later
// records need another call, because their watermark must reach downstream operators first.
int join_wait_watermark(struct join *j, int64_t w, struct err *e)
{
    struct item_header t;
    struct bytes packed;
    int rc = first(j, &t, &packed, e);

    for (int64_t arrival_wm = rc == 1 ? t.arrival_wm : 0; rc == 1 && due_at(j, &t) <= w;) {
        struct event ev = {.time = t.time};

        if (t.arrival_wm != arrival_wm) {
            operator_overdue(&j->op);
            break;
        }
        rc = event_of(j, packed, &ev, e);
        if (rc == 0)
            rc = look_up(j, &ev, e);
        if (rc < 0)
            return rc;
        queue_pop(&j->queue);
        if (operator_pause(&j->op))
            break;
        rc = first(j, &t, &packed, e);
    }
    return rc < 0 ? rc : 0;
}

void join_wait_joined(struct join *j, int64_t time, int64_t at)
{
    int64_t due = due_at(j, &(struct item_header){.at = at, .time = time});

    if (due != INT64_MIN) // the wait has ended, so later versions were not expected
        at = min_i64(at, due - 1);
    horizon_note(&j->op, MARK_JOINED, at);
}

// After the job's time has been set back, the mark may be ahead of the watermarks.
int64_t join_wait_writer_horizon(const struct operator *o, int writer)
{
    const struct join *j = (const struct join *)o;
    int64_t w = max_i64(o->watermark, run_watermark_of(o->run, writer));

    for (int i = 0; i < j->n_writers && join_waits(o->node); i++)
        if (j->writers[i] == writer)
            return min_i64(o->marks[MARK_JOINED], watermark_less(w, 1));
    return HORIZON_NONE;
}

int join_wait_flush(struct join *j, struct err *e)
{
    int rc = 0;

    if (j->queue.at.stored < j->queue.at.tail)
        rc = run_number_put(j->op.run, NUMBER(WAITED, j->op.node->id), 1, e);
    return rc == 0 ? queue_flush(&j->queue, e) : rc;
}
