// SPDX-License-Identifier: Apache-2.0
//
// Allocation and simple accessors of a plan. Everything is in the plan's arena except compiled
// expressions, field plans and functions. plan_free walks the nodes to free those, in whatever
// state a failed load left them.
#include "runtime/plan/plan.h"

#include "runtime/base/heap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/record/conform.h"
#include "runtime/plan/job_language_declarations.h"

static const int64_t RETRY_DEFAULT_MS[] = {1000, 10 * 1000, 60 * 1000, 600 * 1000};

const char *const plan_port_names[] = {"main", "final", "late", "rest", "changes", NULL};
const char *const table_verb_names[] = {"insert", "put", "patch", "add", "delete", NULL};

struct plan *plan_new(const char *file)
{
    struct plan *p = heap_zalloc(sizeof *p);

    arena_init(&p->arena);
    p->file = arena_strdup(&p->arena, file);
    p->shard.count = 1;
    settings_defaults(declaration_job.settings, p);
    p->errors.n_retry = ARRAY_LEN(RETRY_DEFAULT_MS);
    p->errors.retry_ms = arena_alloc(&p->arena, sizeof RETRY_DEFAULT_MS);
    memcpy(p->errors.retry_ms, RETRY_DEFAULT_MS, sizeof RETRY_DEFAULT_MS);
    return p;
}

void plan_node_init(struct plan_node *n, const struct word *w, struct arena *a)
{
    ASSERT(!w->no_node);
    n->word = w;
    n->kind = w->kind;
    n->traits = w->traits;
    if (w->kind == NODE_OTHER && w->size > 0)
        n->settings = arena_zalloc(a, w->size);
    settings_defaults(w->settings, plan_node_settings(n));
}

void *plan_node_settings(const struct plan_node *n)
{
    return n->kind == NODE_OTHER ? n->settings : (void *)n;
}

const char *plan_node_word(const struct plan_node *n)
{
    return n->word->name;
}

int plan_add_node(struct plan *p, const struct word *w, int line)
{
    if (p->n_nodes == p->cap_nodes) {
        p->cap_nodes = p->cap_nodes ? p->cap_nodes * 2 : 16;
        struct plan_node *grown = arena_alloc(&p->arena, (size_t)p->cap_nodes * sizeof *grown);
        if (p->n_nodes > 0)
            memcpy(grown, p->nodes, (size_t)p->n_nodes * sizeof *grown);
        p->nodes = grown;
    }
    memset(&p->nodes[p->n_nodes], 0, sizeof *p->nodes);
    p->nodes[p->n_nodes].line = line;
    plan_node_init(&p->nodes[p->n_nodes], w, &p->arena);
    return p->n_nodes++;
}

int plan_node_exprs(struct plan_node *n, int (*visit)(void *arg, struct plan_expr *x), void *arg)
{
    struct settings_visitor v = {.expr = visit, .arg = arg};

    return settings_visit(n->word->settings, plan_node_settings(n), &v);
}

void plan_node_fns(struct plan_node *n, void (*visit)(void *arg, struct fn *f), void *arg)
{
    struct settings_visitor v = {.fn = visit, .arg = arg};

    (void)settings_visit(n->word->settings, plan_node_settings(n), &v);
}

static int is_function(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->fn != NULL;
}

static void found_fn(void *arg, struct fn *f)
{
    (void)f;
    *(bool *)arg = true;
}

bool plan_node_has_fn(struct plan_node *n)
{
    bool found = false;

    plan_node_fns(n, found_fn, &found);
    return found;
}

bool plan_node_calls_lua(struct plan_node *n)
{
    return plan_node_has_fn(n) || plan_node_exprs(n, is_function, NULL) != 0;
}

const struct plan_node *plan_origin(const struct plan *p, const struct plan_node *n)
{
    while (n->n_inputs > 0)
        n = &p->nodes[n->inputs[0].node];
    return n;
}

static void fn_free(void *arg, struct fn *f)
{
    (void)arg;
    if (f->ops->free != NULL)
        f->ops->free(f);
}

static int plan_expr_free(void *arg, struct plan_expr *x)
{
    expr_free(x->compiled);
    x->compiled = NULL;
    if (x->fn != NULL)
        fn_free(arg, x->fn);
    x->fn = NULL;
    return 0;
}

void plan_free(struct plan *p)
{
    if (p == NULL)
        return;
    diagnostics_deinit(&p->warnings);
    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        (void)plan_node_exprs(n, plan_expr_free, NULL);
        plan_node_fns(n, fn_free, NULL);
        if (n->owns_fields)
            fieldplan_free(n->fields);
        if (n->owns_out)
            fieldplan_free(n->out_fields);
    }
    if (p->owner_free != NULL)
        p->owner_free(p->owner);
    arena_deinit(&p->arena);
    heap_free(p);
}

int plan_expr_eval(const struct plan_expr *x, const struct expr_env *env, struct tables *tables,
                   struct value *out, struct err *e)
{
    struct fn_call call = {.event = env->event, .now = env->now, .arena = env->arena};
    int rc;

    if (x->compiled != NULL)
        return expr_eval(x->compiled, env, out, e);
    if (x->fn == NULL) {
        *out = x->constant;
        return 0;
    }
    call.tables = tables;
    call.decoded = !env->tokens;
    call.seed = bytes_hash(env->event->topic,
                           (uint64_t)env->event->partition << 48 ^ (uint64_t)env->event->offset);
    rc = fn_call(x->fn, &call, e);
    *out = call.result;
    return rc;
}

int plan_source_scan(const struct plan_source *s, const struct fieldplan *fields,
                     struct bytes value, struct arena *a, struct view *v, struct err *e)
{
    int rc = view_scan(v, fields, s->format, value, a, e);

    if (rc == 0 && s->schema_slots != NULL)
        rc = s->times_as_ms ? conform_view_to_ms(s->schema.type, s->schema_slots, v, e)
                            : conform_view(s->schema.type, s->schema_slots, v, e);
    return rc;
}

void plan_schema_meaning(const struct plan_schema *s, struct buf *out)
{
    if (s->meaning != NULL)
        buf_append_str(out, s->meaning);
    else if (s->type != NULL)
        type_print(s->type, out);
}

int plan_table_find(const struct plan *p, const char *name)
{
    for (int i = 0; i < p->n_tables; i++)
        if (strcmp(p->tables[i].name, name) == 0)
            return i;
    return -1;
}

const char *table_verb_name(enum table_verb v)
{
    ASSERT(v <= VERB_DELETE);
    return table_verb_names[v];
}

bool plan_node_writes(const struct plan_node *n, int table)
{
    return plan_node_uses(n, table, TABLE_STORE);
}

static void fn_writes(void *arg, struct fn *f)
{
    bool *writes = arg;

    *writes = *writes || fact_may(fn_facts(f)->uses_db);
}

static int expr_writes(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        fn_writes(arg, x->fn);
    return 0;
}

bool plan_node_names_db(const struct plan *p, int node)
{
    struct plan_node *n = &p->nodes[node];
    bool writes = false;
    struct settings_visitor v = {.expr = expr_writes, .fn = fn_writes, .arg = &writes};

    if (!n->native && !plan_node_has(n, TRAIT_READ_ONLY))
        (void)settings_visit(n->word->settings, plan_node_settings(n), &v);
    return writes && p->n_tables > 0;
}

bool plan_reads(const struct plan *p, struct bytes topic)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && bytes_eq_str(topic, p->nodes[i].source.topic))
            return true;
    return false;
}

bool plan_has_outputs(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_TO)
            return true;
    return false;
}
