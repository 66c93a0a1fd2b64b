// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/restore/divergence.h"

#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/deadlines/deadline_history.h"
#include "runtime/engine/job_parts.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"

// --- the plan ---

static bool writes_tables(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < p->n_tables; i++)
        if (plan_node_uses(n, i, TABLE_WRITES | TABLE_DELETE | TABLE_FN_UNKNOWN))
            return true;
    return false;
}

// Tests whether the node has state, writes tables, or delivers to a sink.
static bool keeps_results(const struct plan *p, const struct plan_node *n)
{
    return n->shape != 0 || writes_tables(p, n) ||
           (plan_node_has(n, TRAIT_SINK) && n->kind != NODE_TO);
}

// Tests whether a node downstream of this one keeps results.
static bool feeds_kept_results(const struct plan *p, int node)
{
    bool *is_fed = heap_zalloc((size_t)p->n_nodes * sizeof *is_fed), found = false;

    is_fed[node] = true;
    for (int i = node + 1; i < p->n_nodes && !found; i++) {
        for (int k = 0; k < p->nodes[i].n_inputs; k++)
            is_fed[i] = is_fed[i] || is_fed[p->nodes[i].inputs[k].node];
        found = is_fed[i] && keeps_results(p, &p->nodes[i]);
    }
    heap_free(is_fed);
    return found;
}

bool divergence_by_deadlines_is_possible(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_has(&p->nodes[i], TRAIT_DEADLINES) &&
            (!p->nodes[i].effects->timers_only_emit || feeds_kept_results(p, i)))
            return true;
    return false;
}

// Tests whether a recomputation keeps the node's results. Commands are not decided again.
static bool is_recomputed(const struct plan *p, int node)
{
    return node != plan_commands_node(p) &&
           (keeps_results(p, &p->nodes[node]) || feeds_kept_results(p, node));
}

static bool keeps_results_of_clock(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if ((p->nodes[i].kind == NODE_EVERY || fn_facts_may_read_clock(&p->nodes[i])) &&
            is_recomputed(p, i))
            return true;
    return false;
}

// Only the compiled view shows whether a lookup sees expired rows, so any such lookup counts.
static bool depends_on_timing(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].ttl != NULL && plan_node_uses(n, i, TABLE_BEHIND_VIEW))
            return true;
    return n->effects->depends_on_timing;
}

static enum search_step step_to_order(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)arg;
    if (plan_node_sorts(edge.to) || edge.port == OUT_FINAL)
        return SEARCH_SKIP;
    return edge.to->effects->depends_on_order && is_recomputed(p, (int)(edge.to - p->nodes))
               ? SEARCH_FOUND
               : SEARCH_CONTINUE;
}

const struct plan_node *divergence_by_partitions(const struct plan *p, int source)
{
    return plan_search_downstream(p, &p->nodes[source], step_to_order, NULL);
}

void divergence_list(const struct plan *p, int64_t bits, struct buf *out)
{
    const struct {
        bool applies;
        const char *text;
    } causes[] = {{(bits & DIVERGED_DEADLINES) != 0, "fired deadlines"},
                  {(bits & DIVERGED_CODE) != 0, "changes in place"},
                  {(bits & DIVERGED_CARRY) != 0, "carried state"},
                  {(bits & DIVERGED_DEAD_LETTERS) != 0, "skipped or edited records"},
                  {(bits & DIVERGED_LATE) != 0, "late records"},
                  {(bits & DIVERGED_RESUMED) != 0, "a resumed input"},
                  {(bits & DIVERGED_REPLACED) != 0, "input that is gone"},
                  {(bits & DIVERGED_SET_BACK) != 0, "a set-back of its time"},
                  {keeps_results_of_clock(p), "its use of the clock"}};

    for (size_t i = 0; i < ARRAY_LEN(causes); i++)
        if (causes[i].applies)
            buf_printf(out, "%s%s", out->n > 0 ? ", " : "", causes[i].text);
    for (int i = 0; i < p->n_nodes; i++)
        if (depends_on_timing(p, &p->nodes[i]) && is_recomputed(p, i)) {
            buf_printf(out, "%sthe order of arrival at line %d", out->n > 0 ? ", " : "",
                       p->nodes[i].line);
            return;
        }
}

// --- the job's history ---

// Returns a positive number that grows with each record that the job reads.
static int64_t input_mark(const struct job *j)
{
    uint64_t sum = 1;

    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++)
        sum += (uint64_t)max_i64(p->next, 0);
    return (int64_t)(sum & INT64_MAX);
}

int divergence_note_first_round(struct job *j, struct err *e)
{
    return run_number_put(&j->run, NUMBER(DIVERGED_FIRING), 0, e);
}

int divergence_note_firing(struct job *j, struct err *e)
{
    int64_t first = 0;
    int rc = run_number_get(&j->run, NUMBER(DIVERGED_FIRING), &first, e);

    if (j->recorder.has_racing_deadlines)
        j->recorder.suspected |= DIVERGED_DEADLINES;
    if (rc != 1 || first != 0)
        return rc < 0 ? rc : 0;
    return run_number_put(&j->run, NUMBER(DIVERGED_FIRING), input_mark(j), e);
}

int divergence_read(struct job *j, int64_t deadline_clock, int64_t *bits, struct err *e)
{
    int64_t version = 0, earlier = 0, decided = 0, late = 0, by_clock = 0, round = 0, first = -1;
    int64_t set_back = 0;
    const struct {
        struct number_key key;
        int64_t *value;
    } numbers[] = {{NUMBER(DIVERGENCE), &version},
                   {NUMBER(DIVERGED_EARLIER), &earlier},
                   {NUMBER(DIVERGED_DEAD_LETTERS), &decided},
                   {NUMBER(LATE), &late},
                   {NUMBER(DIVERGED_LATE), &by_clock},
                   {NUMBER(DEADLINE_ROUND), &round},
                   {NUMBER(DEADLINE_SET_BACK), &set_back},
                   {NUMBER(DIVERGED_FIRING), &first}};

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (j->store->ops->number_get(j->store, numbers[i].key, numbers[i].value, e) < 0)
            return e->code;
    // A recovery fires all deadlines at the position, which is right if they did fire there.
    bool has_raced = round > 0 && first != 0 && (first != input_mark(j) || round > deadline_clock);
    *bits = version | earlier;
    *bits |= has_raced && j->recorder.has_racing_deadlines ? DIVERGED_DEADLINES : 0;
    *bits |= decided != 0 ? DIVERGED_DEAD_LETTERS : 0;
    *bits |= by_clock != 0 || (late > 0 && j->in.n_parts > 1) ? DIVERGED_LATE : 0;
    *bits |= set_back > 0 ? DIVERGED_SET_BACK : 0;
    return 0;
}
