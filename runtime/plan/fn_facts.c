// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/fn_facts.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/effects/fn_flows.h"
#include "runtime/plan/plan.h"

#define ANY {(const uint8_t *)"$any", 4} // REF_ANY as a constant

// A function that cannot be analysed may order whatever it can read.
static const struct fn_flow unknown_flows[] = {
    {.from = {PLACE_FIELD, ANY}, .target = FLOW_ORDERED, .how = COMPARISON_ORDER},
    {.from = {PLACE_STORED, ANY}, .target = FLOW_ORDERED, .how = COMPARISON_ORDER},
};

const struct fn_facts fn_facts_unknown = {
    .constants.is_open = true,
    .code_constants.is_open = true,
    .fields_read.is_open = true,
    .flows = unknown_flows,
    .n_flows = ARRAY_LEN(unknown_flows),
    .forwards_record = FACT_UNKNOWN,
    .has_other_moves = true,
    .has_other_null_moves = true,
    .on_deletion = DELETION_UNKNOWN,
    .written_for_nil.is_open = true,
    .may_drop = FACT_UNKNOWN,
    .uses_db = FACT_UNKNOWN,
    .uses_sql = FACT_UNKNOWN,
    .statements.is_open = true,
    .tables_read.is_open = true,
    .tables_written.is_open = true,
    .deletes_rows = FACT_UNKNOWN,
    .methods.is_open = true,
    .sets_key = FACT_UNKNOWN,
    .sets_state = FACT_UNKNOWN,
    .sets_state_of_parameter = FACT_UNKNOWN,
};

const struct fn_facts *fn_facts(struct fn *f)
{
    return f->ops->facts != NULL ? f->ops->facts(f) : &fn_facts_unknown;
}

struct visitor {
    void (*visit)(void *arg, const struct fn_facts *facts);
    void *arg;
};

static void visit_fn(void *arg, struct fn *f)
{
    const struct visitor *v = arg;

    v->visit(v->arg, fn_facts(f));
}

static int visit_expr(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        visit_fn(arg, x->fn);
    return 0;
}

void fn_facts_of_node(struct plan_node *n, void (*visit)(void *arg, const struct fn_facts *facts),
                      void *arg)
{
    struct visitor v = {visit, arg};

    plan_node_fns(n, visit_fn, &v);
    (void)plan_node_exprs(n, visit_expr, &v);
}

bool fn_calls_method(struct fn *f, const char *name)
{
    const struct fn_facts *facts = fn_facts(f);

    if (facts->methods.is_open)
        return name_set_may_have(&facts->method_names, bytes_str(name));
    return name_set_has(&facts->methods, bytes_str(name)) &&
           name_set_has(&facts->constants, bytes_str(name));
}

bool name_set_has(const struct name_set *s, struct bytes name)
{
    for (size_t low = 0, high = s->n; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = bytes_cmp(name, s->names[middle]);

        if (order == 0)
            return true;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return false;
}

static void find_clock_in_function(void *found, const struct fn_facts *facts)
{
    if (name_set_may_have(&facts->constants, BYTES_LIT("now"))) // it may be ctx.now
        *(bool *)found = true;
}

static int find_clock_in_expression(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->compiled != NULL && expr_reads_clock(x->compiled);
}

bool fn_facts_may_read_clock(struct plan_node *n)
{
    bool found = plan_node_exprs(n, find_clock_in_expression, NULL) != 0;

    fn_facts_of_node(n, find_clock_in_function, &found);
    return found;
}
