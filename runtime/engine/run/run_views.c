// SPDX-License-Identifier: Apache-2.0
//
// Publishes the changelogs of materialized views, with backpressure on the job's inputs.
//
// At the end of a step the views are refreshed, and each change is emitted as a record of its own.
// Changes that do not fit are stored in the same transaction, as the backlog:
//
//   state     event                          action                                     next
//   empty     a step begins                  run it                                     empty
//   backlog   a step begins                  pause it: no input, retry or timer runs,   backlog
//                                            and no watermark moves (run_time_begin)
//   either    the views are refreshed        emit the backlog, then the new changes     empty
//   either    the step is full meanwhile     append the rest to the backlog             backlog
//   either    an abort or a crash            the rollback restores the backlog with     as at the
//                                            the tables, the views and the outbox       last commit
//   either    a start, a takeover            count the rows of _leat_view_changes       either
//
// So each change is emitted once, and the changes of a key keep their order. A round emits the new
// changes of one view only, the first in the order of the nodes. Views that those changes feed come
// later in that order, so they too emit one net change per key and step.
#include "runtime/engine/run/run.h"

#include "runtime/base/minmax.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/view_store.h"

// How often the memory of a step is measured, in changes.
enum { CHECK_MEMORY_EVERY = 64 };

static bool is_view_changes(const struct plan *p, const struct plan_node *n)
{
    return n->kind == NODE_CHANGES && n->changes.table >= 0 &&
           p->tables[n->changes.table].select != NULL;
}

// Tests whether the step has room for another change. The first always fits, to ensure progress.
static bool has_room(const struct run *r)
{
    if (r->view_changes == 0)
        return true;
    if (r->view_changes % CHECK_MEMORY_EVERY == 0 && run_is_full(r))
        return false;
    return (int64_t)r->out.bytes.n < r->plan->commit.bytes &&
           !delivery_buffer_is_full(r->deliveries);
}

// A row can return to an earlier value at one event time, and its delivery then needs another id.
// So a change is numbered unless it is later than those of all earlier steps.
static int number_change(struct run *r, int64_t at, uint64_t *occurrence, struct err *e)
{
    int64_t latest = INT64_MIN, n = 0;
    int rc = r->deliveries != NULL ? run_number_get(r, NUMBER(VIEW_LATEST), &n, e) : 0;

    *occurrence = 0;
    if (rc < 0 || r->deliveries == NULL)
        return rc;
    latest = rc == 1 ? n : latest;
    if (!r->knows_view_time)
        r->view_time = latest;
    r->knows_view_time = true;
    if (at > r->view_time)
        return at > latest ? run_number_put(r, NUMBER(VIEW_LATEST), at, e) : 0;
    rc = run_number_get(r, NUMBER(VIEW_REPEATS), &n, e);
    if (rc < 0)
        return rc;
    n = rc == 1 ? n + 1 : 1;
    // Each version of the job counts for itself.
    r->view_occurrence = *occurrence =
        bytes_hash(BYTES_LIT(""), (uint64_t)r->plan->version) + (uint64_t)n;
    return run_number_put(r, NUMBER(VIEW_REPEATS), n, e);
}

static int emit_at(struct operator *o, const struct table_change *c, int64_t at, struct err *e)
{
    uint64_t occurrence;
    int rc = number_change(o->run, at, &occurrence, e);

    if (rc < 0)
        return rc;
    occurrence = run_set_occurrence(o->run, occurrence);
    rc = run_emit_change(o, c, at, o->run->arena, e);
    (void)run_set_occurrence(o->run, occurrence);
    return rc;
}

// Emits a change from each changes() of its view. It is never late there, although a watermark can
// pass the step's latest record, or the step may have none.
static int emit(struct run *r, const struct table_change *c, struct err *e)
{
    int rc = 0;

    r->closing = true;
    r->corrects = r->store->views->is_correction(r->store);
    for (int i = 0; i < r->plan->n_nodes && rc == 0; i++) {
        struct operator *o = r->ops[i];

        if (o->node->kind != NODE_CHANGES || o->node->changes.table != c->table)
            continue;
        int64_t at = max_i64(c->stamped ? c->time : r->latest_time, o->watermark);
        rc = emit_at(o, c, at > INT64_MIN ? at : r->now, e);
    }
    r->closing = r->corrects = false;
    return rc;
}

// Emits the backlog and the batch, until they are empty or the step is full.
static int emit_all(struct run *r, struct err *e)
{
    struct table_change c;
    int rc = 0;

    while (rc == 0 && !(r->views_full = !has_room(r))) {
        arena_reset(r->arena);
        rc = r->store->views->next(r->store, r->arena, &c, e);
        if (rc <= 0)
            break;
        r->view_changes++;
        rc = emit(r, &c, e);
    }
    return rc;
}

static bool take_next_view(struct run *r)
{
    const struct plan *p = r->plan;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (is_view_changes(p, n) && r->store->views->take(r->store, n->changes.table))
            return true;
    return false;
}

int run_view_changes(struct run *r, struct err *e)
{
    const struct view_store *v = r->store->views;

    if (r->views_full)
        return v->store_rest(r->store, r->latest_time, e);
    if (v->backlog(r->store) == 0 && !take_next_view(r))
        return 0;
    int rc = emit_all(r, e);
    return rc < 0 ? rc : 1;
}

bool run_has_backlog(const struct run *r)
{
    return r->has_corrections || r->replays_corrections ||
           (r->store->views != NULL && r->store->views->backlog(r->store) > 0);
}
