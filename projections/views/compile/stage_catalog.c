// SPDX-License-Identifier: Apache-2.0
//
// The catalog of a view's stages during compilation: each stage's table is described like a table
// of the job and created in the scratch database, so that later stages can read it.
#include <string.h>
#include <strings.h>

#include "projections/views/compile/view_plan_check.h"
#include "projections/views/compile/view_planner.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"

bool planner_has_level_2(void)
{
    return feature_level() >= LEVEL_OF(VIEW_STAGES) && !fail_switch("view_rereads");
}

const char *planner_stage_name(struct planner *p)
{
    return arena_printf(p->arena, VIEW_STAGE_PREFIX "%s_%d", p->view->name, p->out->n_stages + 1);
}

static bool has_name(const struct view_column *columns, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcasecmp(columns[i].name, name) == 0)
            return true;
    return false;
}

const char *planner_column_name(struct planner *p, const struct sql_expr *x,
                                const struct view_column *others, int n)
{
    const char *stem = x->kind == EXPR_COLUMN || x->kind == EXPR_CALL ? x->op : "value";
    const char *name;

    // Each stage adds hidden columns of its own, whose names must stay free.
    while (strncasecmp(stem, "_leat", 5) == 0)
        stem += stem[5] == '_' ? 6 : 5;
    name = stem = stem[0] != '\0' ? stem : "value";
    for (int i = 2; has_name(others, n, name); i++)
        name = arena_printf(p->arena, "%s_%d", stem, i);
    return name;
}

struct view_column planner_column(struct planner *p, const struct sql_expr *x,
                                  const struct view_column *others, int n)
{
    const char *affinity = sql_expr_affinity(x);
    struct view_column c = {.name = planner_column_name(p, x, others, n),
                            .collation = sql_expr_collation(x),
                            .no_strings = row_has_no_strings(p->facts, x)};

    if (affinity[0] != '\0' && strcmp(affinity, "NUMERIC") != 0)
        c.storage = affinity;
    if (x->kind == EXPR_COLUMN)
        c.not_null = x->from->table->columns[x->column].not_null;
    return c;
}

static struct column describe_column(const struct view_column *v)
{
    const char *type = v->declared != NULL ? v->declared : v->storage != NULL ? v->storage : "any";
    struct column c = {.name = v->name, .type_text = type, .not_null = v->not_null};

    if (!logical_parse(bytes_str(type), &c.type, &c.precision, &c.scale))
        c.type = LOGICAL_ANY;
    return c;
}

static struct jobtable *describe_table(struct planner *p, const struct view_stage *s)
{
    struct jobtable *t = arena_zalloc(p->arena, sizeof *t);
    size_t n = (size_t)s->n_columns + 1;
    struct buf create = BUF_EMPTY;

    view_stage_append_create(s, &create);
    *t = (struct jobtable){.name = s->table,
                           .create = arena_move_str(p->arena, &create),
                           .columns = arena_zalloc(p->arena, n * sizeof *t->columns),
                           .n_columns = s->n_columns,
                           .bare = true,
                           .names = arena_zalloc(p->arena, n * sizeof *t->names),
                           .types = arena_zalloc(p->arena, n * sizeof *t->types),
                           .n_names = s->n_columns,
                           .pk = s->pk,
                           .n_pk = s->n_pk,
                           .pk_names = arena_zalloc(p->arena, n * sizeof *t->pk_names)};
    t->definition = definition_of_statement(t->create, p->arena);
    for (int i = 0; i < s->n_columns; i++) {
        t->columns[i] = describe_column(&s->columns[i]);
        t->names[i] = t->columns[i].name;
        t->types[i] = t->columns[i].type_text;
    }
    for (int i = 0; i < s->n_pk; i++) {
        t->columns[s->pk[i]].pk = i + 1;
        t->columns[s->pk[i]].not_null = true;
        t->pk_names[i] = t->names[s->pk[i]];
    }
    return t;
}

static void record(struct planner *p, struct view_stage *stage, const struct row_facts *facts)
{
    for (int i = 0; i < stage->n_indexes; i++) {
        struct sql_definition index = definition_of_statement(stage->indexes[i].create, p->arena);

        // Other programs could not check or copy the file.
        if (definition_uses(&index, DEF_USES_COLLATION, "_leat_decimal"))
            planner_refuse(p, "decimals of mixed scale cannot be indexed. Cast them, as in "
                              "cast(total as decimal(18,2))");
    }
    stage->view = p->view->name;
    PLANNER_APPEND(p, p->out->stages, p->out->n_stages, stage);
    PLANNER_APPEND(p, p->ddl.tables, p->ddl.n_tables, *facts->table);
    p->facts = facts;
    if (stage->is_last)
        p->out->table = facts->table;
    if (p->rc == 0)
        p->rc = view_plan_check(p->scratch, stage, facts, p->view->full_scan, p->e);
}

const struct jobtable *planner_add_stage(struct planner *p, struct view_stage *stage,
                                         struct row_facts *facts)
{
    facts->table = describe_table(p, stage);
    facts->columns = stage->columns;
    facts->next = p->facts;
    if (p->rc == 0)
        p->rc = db_exec(p->scratch, facts->table->create, p->e);
    for (int i = 0; i < stage->n_indexes && p->rc == 0; i++)
        p->rc = db_exec(p->scratch, stage->indexes[i].create, p->e);
    record(p, stage, facts);
    return facts->table;
}

static const struct column *inner_columns(struct planner *p, const struct sql_core *c)
{
    struct column *columns = arena_zalloc(p->arena, (size_t)c->n_results * sizeof *columns);
    struct view_column *names = arena_zalloc(p->arena, (size_t)c->n_results * sizeof *names);

    for (int i = 0; i < c->n_results; i++) {
        struct sql_expr named = {.kind = EXPR_COLUMN, .op = c->results[i].name};
        columns[i].name = names[i].name = planner_column_name(p, &named, names, i);
    }
    return columns;
}

void planner_set_key(struct planner *p, const struct row_key *key)
{
    if (p->view->n_key > 0 || (key != NULL && key->n == 0))
        return;
    p->out->needs_level_2 = true;
    p->out->key_kind = key != NULL ? VIEW_KEY_DERIVED : VIEW_KEY_HIDDEN;
    if (key != NULL) {
        p->out->key = key->columns;
        p->out->n_key = key->n;
    }
}

const struct jobtable *planner_add_row_stage(struct planner *p, struct sql_select *s, bool last)
{
    struct sql_select *joined = p->rc == 0 ? planner_store_join_keys(p, s) : s;
    struct row_request q = {.scratch = p->scratch,
                            .ddl = &p->ddl,
                            .name = last ? p->view->name : planner_stage_name(p),
                            .select = joined,
                            .columns = last ? p->columns : inner_columns(p, s->parts[0]),
                            .key = last ? p->out->key : NULL,
                            .n_key = last ? p->view->n_key : 0,
                            .derives_key = last,
                            .full_scan = p->view->full_scan,
                            .facts = p->facts};
    struct row_result result;
    bool bounded = s->n_parts == 1 && planner_may_scan(p, s->parts[0]);

    s->n_order = 0;
    if (p->rc == 0)
        p->rc = row_stage_compile(&q, p->arena, &result, p->e);
    if (p->rc < 0)
        return NULL;
    result.stage->is_last = last;
    if (last)
        planner_set_key(p, result.key);
    record(p, result.stage, result.facts);
    if (bounded)
        PLANNER_APPEND(p, p->bounded, p->n_bounded, result.facts->table);
    return result.facts->table;
}

void planner_read_table(struct planner *p, struct sql_from *f, const struct jobtable *t)
{
    f->kind = FROM_TABLE;
    f->name = t->name;
    f->table = t;
    f->select = NULL;
    f->n_columns = t->n_columns;
    f->columns = arena_zalloc(p->arena, (size_t)t->n_columns * sizeof *f->columns);
    for (int i = 0; i < t->n_columns; i++)
        f->columns[i] = t->columns[i].name;
}

const struct row_facts *planner_facts_of(const struct planner *p, const struct jobtable *t)
{
    const struct row_facts *facts = p->facts;

    while (facts != NULL && facts->table != t)
        facts = facts->next;
    return facts;
}
