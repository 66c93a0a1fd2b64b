// SPDX-License-Identifier: Apache-2.0
//
// A k-way merge of the stripes' results, which restores the order of one thread (invariant 3 of
// stripes.h). The engine passes each place's watermark through the plan as it always does. The
// operator's proxy then claims to be due when the next result is a timer, and emits that.
#include "runtime/engine/stripes/stripes_internal.h"

#include "runtime/base/failpoint.h"
#include "runtime/engine/job_parts.h"

static bool result_is_before(const struct stripe_result *a, const struct stripe_result *b)
{
    if (a->turn != b->turn)
        return a->turn < b->turn;
    if (a->time != b->time)
        return a->time < b->time;
    return !fail_switch("stripes_ignore_keys") && bytes_cmp(a->key, b->key) < 0; // negative control
}

static void find_first_cursor(struct stripes *s)
{
    s->first_cursor = -1;
    for (int i = 0; i < s->n_stripes; i++)
        if (s->cursors[i] != NULL &&
            (s->first_cursor < 0 || result_is_before(s->cursors[i], s->cursors[s->first_cursor])))
            s->first_cursor = i;
}

// Returns the next result if it belongs to the present turn, or NULL.
static struct stripe_result *peek_result(const struct stripes *s)
{
    struct stripe_result *x = s->first_cursor >= 0 ? s->cursors[s->first_cursor] : NULL;

    return x != NULL && x->turn == s->turn ? x : NULL;
}

static int emit_result(struct stripes *s, struct stripe_result *x, struct err *e)
{
    struct run *r = s->op->run;
    struct tables *t = r->store->tables;
    int rc = 0;

    stripe_prefetch_after(x, false);
    s->cursors[s->first_cursor] = x->next;
    find_first_cursor(s);
    for (struct stripe_output *out = x->outputs; out != NULL && rc == 0; out = out->next) {
        out->event.view.arena = r->arena;
        if (t != NULL)
            t->stamps = out->stamps;
        rc = operator_emit(s->op, out->port, &out->event, e);
    }
    if (t != NULL)
        t->stamps = false;
    return rc;
}

// A timer is a record of its own, and so are all inputs of one place together.
int stripes_emit_turn(struct stripes *s, struct err *e)
{
    struct stripe_result *x = peek_result(s);
    int rc = emit_result(s, x, e);

    while (rc == 0 && x->input != NULL && (x = peek_result(s)) != NULL)
        rc = emit_result(s, x, e);
    return rc;
}

// Runs the next result as a record. The step cannot end here, so it fails where it would pause.
static int enter_result(struct stripes *s, struct event *cause, struct err *e)
{
    struct run *r = s->op->run;
    struct arena *outer = r->arena;
    bool closing = r->closing;

    arena_reset(&r->born_arena);
    r->arena = &r->born_arena;
    r->closing = false;
    r->nested = closing;

    int rc = run_enter(r, (int)(s->op->node - r->plan->nodes), OUT_SELF, cause, e);
    r->nested = false;
    r->closing = closing;
    r->arena = outer;
    return rc == 0 && operator_pause(s->op) ? LEAT_ECANCELED : rc;
}

int64_t stripes_proxy_due(struct operator *o)
{
    const struct stripe_result *x = peek_result(stripes_of_proxy(o));

    return x != NULL && x->input == NULL ? x->time : INT64_MAX;
}

int stripes_proxy_watermark(struct operator *o, int64_t w, struct err *e)
{
    struct event timer = {.topic = bytes_str(o->node->id), .partition = -1, .offset = -1};
    int rc = 0;

    while (rc == 0 && (timer.time = timer.timestamp = stripes_proxy_due(o)) <= w &&
           timer.time != INT64_MAX)
        rc = enter_result(stripes_of_proxy(o), &timer, e);
    return rc;
}

// Does what job_record does between the previous record and the one at this place.
static int replay_time(struct stripes *s, int64_t watermark, struct err *e)
{
    struct job *j = s->job;
    int rc = 0;

    if (stripes_proxy_due(s->op) <= s->op->watermark)
        operator_overdue(s->op);
    if (j->time_first)
        rc = run_time_catch_up(j->time, e);
    if (rc == 0 && !run_time_is_held(j->time))
        rc = run_time_replay(j->time, j->in.sources[0].node, watermark, e);
    if (rc == 0)
        rc = run_time_catch_up(j->time, e);
    if (rc != 0 || run_time_is_held(j->time))
        return rc != 0 ? rc : LEAT_ECANCELED;
    ASSERT(peek_result(s) == NULL);
    return 0;
}

int stripes_rejoin(struct stripes *s, const struct stripe_batch *b, struct err *e)
{
    struct run *r = s->op->run;
    struct tables *barred = r->barred_tables;
    int rc = 0;

    r->barred_tables = NULL;
    for (int i = 0; i < s->n_stripes; i++)
        s->cursors[i] = b->parts[i].results;
    find_first_cursor(s);
    r->arena = &s->arena;
    for (uint32_t place = 0; place <= b->n_places && rc == 0; place++) {
        arena_reset(&s->arena);
        s->turn = 2 * place;
        rc = replay_time(s, b->places[place].watermark, e);
        s->turn++;
        if (rc != 0 || peek_result(s) == NULL)
            continue;
        r->expected = b->places[place].expected;
        rc = enter_result(s, &peek_result(s)->input->event, e);
        r->expected = WATERMARK_NONE;
    }
    ASSERT(rc != 0 || s->first_cursor < 0);
    s->first_cursor = -1;
    r->barred_tables = barred;
    return rc;
}
