// SPDX-License-Identifier: Apache-2.0
//
// The decisions about stripes, as step functions. See stripes.h.
#include "runtime/engine/stripes/stripes.h"

#include "runtime/base/minmax.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/engine/input/watermark.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum {
    ROOM_BYTES_MIN = LEAT_TESTING ? 16 << 10 : 4 << 20,
    STRETCH_RECORDS_MIN = 512, // fewer do not make up for waiting until the ring is empty
    PAUSE_RECORDS_MAX = 65536,
    FAILURE_FACTOR_MAX = 32,   // a job that keeps failing wastes one part in this many
    BALANCE_NS_MAX = 30000000, // the most gain that is remembered, and the most loss that is borne
    STARVED_PAUSE_NS = 2000000000, // the work on one thread after such a loss
    LEAP_MS_MIN = 60000,
    LEAP_RECORDS = 32768, // a leap goes further than so many records do on average
    BATCH_RECORDS_FIRST = 8,
    BATCH_RECORDS_MAX = 2048,
    BATCH_NS_MAX = 10000000, // the ring delays the end of a step by a few times this
};

// --- the plan ---

static int count_readers(const struct plan_node *n)
{
    int count = 0;

    for (int port = 0; port < OUT_PORTS; port++)
        count += n->n_outs[port];
    return count;
}

static bool uses_a_table(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < p->n_tables; i++)
        if (plan_node_uses(n, i, TABLE_READS | TABLE_WRITES | TABLE_FN_UNKNOWN))
            return true;
    return false;
}

// The operators before the node run ahead of those after it, so they must share nothing.
static const char *upstream_obstacle(const struct plan *p, const struct plan_node *n)
{
    while (n->n_inputs == 1) {
        n = &p->nodes[n->inputs[0].node];

        const struct operator_type *t = word_operator(p, n);

        if (count_readers(n) > 1)
            return "the stream branches before it";
        if (n->kind == NODE_SOURCE)
            return n->source.changelog ? "its input is a changelog" : NULL;
        if (n->kind == NODE_CHANGES || uses_a_table(p, n)) // a lookup join has the hooks below too
            return "an operator before it uses a table";
        if (t->flush != NULL || t->watermark != NULL || t->settle != NULL || t->row != NULL)
            return "an operator before it has state";
        if (plan_node_sets_time(n))
            return "an operator before it changes the event time";
    }
    return "it does not have exactly one input topic";
}

const char *stripes_obstacle(const struct plan *p, const struct plan_node *n)
{
    const char *why = word_operator(p, n)->stripes->obstacle(n);
    int n_sources = 0;

    if (why != NULL || (why = upstream_obstacle(p, n)) != NULL)
        return why;
    for (const struct plan_node *m = p->nodes; m < p->nodes + p->n_nodes; m++) {
        if (m->n_inputs == 0 && ++n_sources > 1)
            return "the job has another input or a clock";
        if (plan_node_has(m, TRAIT_DEADLINES))
            return "the job has deadlines";
    }
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        if (t->ttl != NULL || t->history != NULL)
            return "a table has a ttl or a history";
    if (pipeline_constrained_table(p) != NULL)
        return "a table of an aggregate has constraints";
    return plan_next_sink(p, NULL) != NULL ? "the job has a sink" : NULL;
}

// --- opening ---

bool stripes_may_open(const struct stripe_facts *f)
{
    return f->has_pool && f->lags && !f->is_observed && !f->has_mode && f->time_is_read &&
           f->room >= ROOM_BYTES_MIN;
}

void stripe_backoff_closed(struct stripe_backoff *b, int64_t records, bool is_cut)
{
    b->debt = max_i64(b->debt - records, 0);
    if (records >= STRETCH_RECORDS_MIN)
        b->pause = 0;
    else if (is_cut)
        b->pause = min_i64(2 * b->pause + 1, PAUSE_RECORDS_MAX);
    b->left = max_i64(b->left, is_cut ? b->pause : 0);
}

void stripe_backoff_failed(struct stripe_backoff *b, int64_t wasted)
{
    b->factor = b->debt > 0 ? min_i64(2 * b->factor, FAILURE_FACTOR_MAX) : 1;
    b->left = (wasted + 1) * b->factor;
    b->debt = (wasted + 1) * FAILURE_FACTOR_MAX;
}

void stripe_backoff_rejoined(struct stripe_backoff *b, const struct stripe_cost *c,
                             int64_t waited_ns)
{
    b->gain_ns = min_i64(b->gain_ns + c->pool_ns - waited_ns, BALANCE_NS_MAX);
    if (b->gain_ns >= -BALANCE_NS_MAX || c->records == 0)
        return;
    b->gain_ns = 0;
    b->left = 1 + c->records * STARVED_PAUSE_NS / (c->ns + 1);
}

int64_t stripe_batch_records(const struct stripe_cost *last, int64_t bytes)
{
    if (last->records == 0)
        return BATCH_RECORDS_FIRST;

    int64_t n = min_i64(2 * last->records, BATCH_RECORDS_MAX);
    n = min_i64(n, last->records * BATCH_NS_MAX / (last->ns + 1));
    n = min_i64(n, last->records * bytes / (last->bytes + 1));
    return max_i64(n, 1);
}

// A leap counts only up to the limit, so that the other partitions' leaps are recognised too.
bool stripe_pace_leaps(struct stripe_pace *p, int64_t newest, int64_t time)
{
    uint64_t ms = newest != WATERMARK_NONE && time > newest ? (uint64_t)time - (uint64_t)newest : 0;
    uint64_t limit = ms > LEAP_MS_MIN ? LEAP_MS_MIN + p->ms / (p->records + 1) * LEAP_RECORDS : ms;

    p->ms += ms < limit ? ms : limit;
    if (++p->records == 2 * LEAP_RECORDS)
        *p = (struct stripe_pace){p->records / 2, p->ms / 2};
    return ms > limit;
}

// --- the ring ---

static bool schedule_is_sound(const struct stripe_schedule *s)
{
    for (int i = 0; i < s->n_stripes; i++)
        if (s->next[i] < s->rejoined || s->next[i] + s->is_taken[i] > s->sealed)
            return false;
    return s->sealed - s->rejoined <= STRIPE_RING;
}

static bool stripe_is_ready(const struct stripe_schedule *s, int i)
{
    return !s->has_failed && !s->is_taken[i] && s->next[i] < s->sealed;
}

int stripe_schedule_ready(const struct stripe_schedule *s)
{
    int n = 0;

    for (int i = 0; i < s->n_stripes; i++)
        n += stripe_is_ready(s, i);
    return n;
}

enum stripe_duty stripe_schedule_duty(const struct stripe_schedule *s, int keep)
{
    bool is_done = true;

    for (int i = 0; i < s->n_stripes; i++)
        is_done = is_done && s->next[i] > s->rejoined;
    if (s->has_failed)
        return DUTY_FAIL;
    if (is_done)
        return DUTY_REJOIN;
    if (s->sealed - s->rejoined <= (uint64_t)keep)
        return DUTY_READ;
    return stripe_schedule_ready(s) > 0 ? DUTY_HELP : DUTY_WAIT;
}

void stripe_schedule_seal(struct stripe_schedule *s)
{
    s->sealed++;
    ASSERT(schedule_is_sound(s));
}

void stripe_schedule_rejoin(struct stripe_schedule *s)
{
    s->rejoined++;
    ASSERT(schedule_is_sound(s));
}

int stripe_schedule_take(struct stripe_schedule *s, int first)
{
    int best = -1;

    for (int k = 0; k < s->n_stripes; k++) {
        int i = (first + k) % s->n_stripes;

        if (stripe_is_ready(s, i) && (best < 0 || s->next[i] < s->next[best]))
            best = i;
    }
    if (best >= 0)
        s->is_taken[best] = true;
    return best;
}

void stripe_schedule_finish(struct stripe_schedule *s, int stripe, bool has_failed)
{
    ASSERT(s->is_taken[stripe]);
    s->is_taken[stripe] = false;
    s->next[stripe]++;
    s->has_failed = s->has_failed || has_failed;
    ASSERT(schedule_is_sound(s));
}
