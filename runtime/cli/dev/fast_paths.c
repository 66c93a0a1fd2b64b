// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/dev/fast_paths.h"

#include "projections/jobfile.h"
#include "projections/tables/write_back.h"
#include "runtime/base/early_return.h"
#include "runtime/engine/input/decode_ahead.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/record/json_put.h"
#include "scripts/host/direct_call.h"

struct report {
    const struct plan *plan;
    bool json;
    struct buf *out;
    struct arena arena;
};

static void add(struct report *r, const char *path, const char *subject, const char *effect,
                const char *why)
{
    if (!r->json) {
        buf_printf(r->out, "%s: %s\n", effect, why);
        return;
    }
    json_put_open(r->out, NULL, '{');
    json_put_text(r->out, "path", path);
    json_put_text(r->out, "subject", subject);
    json_put_text(r->out, "reason", why);
    json_put_close(r->out, '}');
}

// The rules need the tables as SQLite has created them. `leat check` says why it cannot.
static void add_write_back(struct report *r, const char *why_none)
{
    const struct plan *p = r->plan;
    struct store *s;
    struct err e = {0};
    int rc = 0, cause;

    if (p->n_tables == 0 || jobfile_open(&s, p, &(struct jobfile_options){0}, &e) != 0)
        return;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && rc == 0; n++)
        if (n->kind == NODE_CHANGES && n->changes.table >= 0)
            rc = s->tables->ops->watch(s->tables, n->changes.table, &e);
    for (int i = 0; i < p->n_tables; i++) {
        const struct plan_table *t = &p->tables[i];
        const char *clause = write_back_obstacle(s, i, &cause), *why = why_none;

        if (clause != NULL && cause == i)
            why = arena_printf(&r->arena, "it %s", clause);
        else if (clause != NULL)
            why = arena_printf(&r->arena, "foreign keys connect it with %s, which %s",
                               p->tables[cause].name, clause);
        if (t->aggregate >= 0 || t->select != NULL) // those have their own buffers
            continue;
        if (why != NULL)
            add(r, "write-back", t->name,
                arena_printf(&r->arena, "writes to table %s are not buffered", t->name), why);
        else if ((clause = write_back_merge_obstacle(s, i)) != NULL)
            add(r, "merged-writes", t->name,
                arena_printf(&r->arena, "writes to table %s are not merged", t->name),
                arena_printf(&r->arena, "it %s", clause));
    }
    jobfile_close(s);
}

static void add_function(void *arg, struct fn *f)
{
    struct report *r = arg;
    const char *why = script_fn_obstacle(f, &r->arena);

    if (why != NULL)
        add(r, "lua-without-tables", arena_printf(&r->arena, "%s:%d", f->file, f->line),
            arena_printf(&r->arena, "the function at line %d needs the Lua interpreter", f->line),
            why);
}

static int add_expression(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        add_function(arg, x->fn);
    return 0;
}

static void add_stripes(struct report *r, const struct plan_node *n)
{
    const char *why = stripes_obstacle(r->plan, n);
    const char *name = arena_printf(&r->arena, "%s at line %d", plan_node_word(n), n->line);

    if (why != NULL)
        add(r, "parallel-keys", n->id, arena_printf(&r->arena, "%s runs on one thread", name), why);
    else if (!r->json)
        buf_printf(r->out, "%s can run in parallel, split by key\n", name);
}

void fast_paths_explain(const struct plan *p, bool json, struct buf *out)
{
    struct report r = {.plan = p, .json = json, .out = out};
    const struct plan_table *constrained = pipeline_constrained_table(p);
    const char *careful = NULL;
    SCOPED(buf_deinit) struct buf why = BUF_EMPTY;

    if (constrained != NULL)
        careful =
            arena_printf(&r.arena, "table %s of an aggregate has constraints", constrained->name);
    if (json)
        json_put_open(out, "fast_paths_off", '[');
    if (!pipeline_suits(p, &why) || careful != NULL)
        add(&r, "pipelined-commit", NULL, "commits are not pipelined",
            why.n > 0 ? buf_cstr(&why) : careful);
    add_write_back(&r, careful);
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_entity *entity = plan_node_entity(n);
        const char *late = n->kind == NODE_SOURCE ? decode_ahead_obstacle(&n->source) : NULL;

        if (late != NULL)
            add(&r, "decode-ahead", n->source.topic,
                arena_printf(&r.arena, "input %s is not decoded ahead", n->source.topic), late);
        if (entity != NULL)
            add(&r, "lua-without-tables", entity->name,
                arena_printf(&r.arena, "entity %s needs the Lua interpreter", entity->name),
                "`decide` and `evolve` always run in Lua");
        else if (n - p->nodes != plan_commands_node(p))
            plan_node_fns(n, add_function, &r);
        (void)plan_node_exprs(n, add_expression, &r);
        if (word_operator(p, n)->stripes != NULL)
            add_stripes(&r, n);
    }
    if (json)
        json_put_close(out, ']');
    arena_deinit(&r.arena);
}
