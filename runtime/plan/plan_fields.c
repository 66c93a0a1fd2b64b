// SPDX-License-Identifier: Apache-2.0
//
// One field plan per stream, so that a record is scanned once however many expressions read it.
//
// A node that emits a new value starts a field plan, and one with TRAIT_SAME_VALUE shares that of
// its input. Where two streams with different plans meet, the node gets a plan of its own, and the
// engine resolves the value again for it.
//
// OUT_LATE passes an aggregate's input on, so its readers share the input's plan.
#include "runtime/plan/plan_passes.h"

#include "runtime/expr/compared_fields.h"
#include "runtime/expr/unclear_time.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/record/conform.h"

static struct fieldplan *emitted(const struct plan *p, const struct plan_input *in)
{
    const struct plan_node *from = &p->nodes[in->node];

    return in->port == OUT_LATE ? from->fields : from->out_fields;
}

static void assign(struct plan *p, struct plan_node *n)
{
    if (!plan_node_has(n, TRAIT_SAME_VALUE)) {
        n->out_fields = fieldplan_new();
        n->owns_out = true;
    }
    if (n->n_inputs == 0) {
        n->fields = n->out_fields;
        return;
    }
    n->fields = emitted(p, &n->inputs[0]);
    for (int i = 1; i < n->n_inputs && !n->owns_fields; i++)
        if (emitted(p, &n->inputs[i]) != n->fields) {
            n->fields = fieldplan_new();
            n->owns_fields = true;
        }
    if (!n->owns_out)
        n->out_fields = n->fields;
}

// The fields of an inline schema are read whether an expression wants them or not.
static void assign_schema(struct plan *p, struct plan_node *n)
{
    const struct type *t = n->source.schema.type;

    n->source.schema_slots = arena_alloc(&p->arena, (t->n_fields + 1) * sizeof(int));
    for (size_t i = 0; i < t->n_fields; i++) {
        struct path_step step = {.name = t->fields[i].name};
        n->source.schema_slots[i] = fieldplan_add(n->fields, &step, 1);
    }
    if (conform_converts(t))
        fieldplan_add_members(n->fields);
}

struct compile {
    struct plan *plan;
    struct plan_node *node;
    struct err *err;
};

static int compile_expr(void *arg, struct plan_expr *x)
{
    struct compile *c = arg;
    const struct plan_types *in = &c->node->in;
    struct expr_binds binds = {.values = x->binds, .n = x->n_binds};
    struct expr_scope scope = {c->node->fields, in->value, in->old, in->key};

    if (x->text == NULL || x->fn != NULL || x->compiled != NULL)
        return 0;
    if (expr_compile_typed(&x->compiled, bytes_str(x->text), &binds, &scope, c->err) != 0)
        return plan_error(c->plan, c->node, x->line, c->err);
    if (expr_doubtful_time(x->compiled) != NULL && plan_follows(c->plan, RULE_CONSTANT_TIMES)) {
        (void)err_set(c->err, LEAT_EINVAL, "%s", expr_doubtful_time(x->compiled));
        return plan_error(c->plan, c->node, x->line, c->err);
    }
    if (plan_postgres_captures_times(c->plan))
        expr_compare_times(x->compiled);
    return plan_outbox_reads(c->plan, c->node, x, c->err);
}

static void plan_fn_fields(void *arg, struct fn *f)
{
    struct fieldplan *fields = arg;

    if (f->ops->plan_fields == NULL || !f->ops->plan_fields(f, fields))
        fieldplan_add_members(fields);
}

static int plan_expr_fn_fields(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        plan_fn_fields(arg, x->fn);
    return 0;
}

// A function may reach ctx.db wherever it stands, so with tables around it counts as a writer.
static void set_flags(struct plan *p, struct plan_node *n)
{
    bool lua = plan_node_calls_lua(n);

    n->native = !lua;
    plan_node_fns(n, plan_fn_fields, n->fields);
    (void)plan_node_exprs(n, plan_expr_fn_fields, n->fields);
    if (n->kind == NODE_INTO)
        fieldplan_add_members(n->fields); // it reads by name
    n->writes_rows = lua && p->n_tables > 0 && !plan_node_has(n, TRAIT_READ_ONLY);
    for (int i = 0; n->kind == NODE_MATCH && i < n->match.n; i++)
        if (n->match.cases[i].n_actions > 0)
            n->writes_rows = true;
    if (n->kind == NODE_INTO) // plan_pass_tables takes it back for an aggregate's own table
        n->writes_rows = true;
}

static int compile_node(struct plan *p, struct plan_node *n, struct err *e)
{
    struct compile c = {.plan = p, .node = n, .err = e};
    int rc;

    assign(p, n);
    if (n->kind == NODE_SOURCE && n->source.schema.type != NULL && !format_has_id(n->source.format))
        assign_schema(p, n);
    if (n->word->receives != NULL)
        n->in = n->word->receives(p, n);
    else if (n->n_inputs > 0)
        n->in = plan_input_types(p, &n->inputs[0]);
    plan_outbox_follow(p, n);
    rc = n->kind == NODE_SOURCE ? plan_outbox_schema(p, n, e) : 0;
    if (rc == 0)
        rc = plan_node_exprs(n, compile_expr, &c);
    if (rc == 0)
        rc = plan_key_names(p, n, e);
    if (rc != 0)
        return rc;
    if (n->word->gives != NULL)
        n->out = n->word->gives(p, n);
    else if (plan_node_has(n, TRAIT_SAME_VALUE))
        n->out = n->in;
    set_flags(p, n);
    return n->word->check_types != NULL ? n->word->check_types(p, n, e) : 0;
}

int plan_pass_fields(struct plan *p, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        rc = compile_node(p, &p->nodes[i], e);
    return rc;
}
