// SPDX-License-Identifier: Apache-2.0
//
// Compiles GROUP BY over one table into a stage. Counts and sums are running totals, min and max
// are read from an index, distinct totals from an earlier stage, and any other aggregate reads its
// group again.
#include "projections/views/compile/group_stage.h"

#include "projections/sql/wide_sum.h"
#include "projections/views/view_group.h"
#include "runtime/base/failpoint.h"

struct group_compiler {
    const struct group_spec *spec;
    struct arena *arena;
    struct view_stage *stage;
    const char *input, *images, *batch, *table; // quoted names
    const char *keys;                           // the unit, computed from an input row
    const char *where;                          // the filter in parentheses, or "1"
    bool rereads;                               // an aggregate needs all rows of the group
};

static const char *quoted(struct arena *a, const char *name)
{
    struct buf sql = BUF_EMPTY;

    view_append_name(&sql, name);
    return arena_move_str(a, &sql);
}

static bool has_exact_sum(const struct group_aggregate *g)
{
    enum group_function f = g->function;

    return g->distinct == NULL &&
           (f == GROUP_SUM || f == GROUP_TOTAL || f == GROUP_AVG || f == GROUP_WIDE_SUM);
}

static bool is_extreme(enum group_function f)
{
    return f == GROUP_MIN || f == GROUP_MAX;
}

static int add_column(struct view_stage *s, struct view_column column)
{
    s->columns[s->n_columns] = column;
    return s->n_columns++;
}

// Returns the SQL for the primary key's value of key i, given the SQL of the key's value.
static const char *key_value(const struct group_compiler *c, int i, const char *sql)
{
    return c->spec->keys[i].column.not_null
               ? sql
               : arena_printf(c->arena, "ifnull(%s, " VIEW_NULL_KEY ")", sql);
}

static void add_visible_columns_and_key(struct group_compiler *c)
{
    const struct group_spec *spec = c->spec;
    struct view_stage *s = c->stage;
    size_t n = 2 * (size_t)(spec->n_keys + spec->n_aggregates + 1);

    s->columns = arena_zalloc(c->arena, n * sizeof *s->columns);
    s->pk = arena_zalloc(c->arena, n * sizeof *s->pk);
    for (int i = 0; i < spec->n_keys; i++)
        add_column(s, spec->keys[i].column);
    for (int i = 0; i < spec->n_aggregates; i++)
        add_column(s, spec->aggregates[i].column);
    for (int i = 0; i < spec->n_keys; i++) {
        struct view_column copy = {.name = arena_printf(c->arena, "_leat_key%d", i),
                                   .collation = spec->keys[i].column.collation,
                                   .not_null = true};

        if (spec->is_last) // as in a row stage, so that readers need not know the feature level
            copy.name = arena_printf(c->arena, "_leat_key_%s", spec->keys[i].column.name);
        s->pk[s->n_pk++] = spec->keys[i].column.not_null ? i : add_column(s, copy);
    }
    if (spec->n_keys == 0)
        s->pk[s->n_pk++] = add_column(
            s, (struct view_column){.name = "_leat_key0", .storage = "INTEGER", .not_null = true});
}

// Returns an aggregate's argument, which is NULL for the rows that its filter rejects.
static const char *filtered_argument(const struct group_compiler *c,
                                     const struct group_aggregate *g)
{
    const char *argument = g->argument != NULL ? g->argument : "1";

    return g->filter != NULL
               ? arena_printf(c->arena, "CASE WHEN %s THEN %s END", g->filter, argument)
               : argument;
}

// Returns the condition that an input row is in a group. Key i is compared with `prefix` i + 1.
static const char *in_group(const struct group_compiler *c, const char *prefix)
{
    const char *is = fail_switch("view_groups_equal") ? "=" : "IS"; // negative control
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, c->where);
    for (int i = 0; i < c->spec->n_keys; i++)
        buf_printf(&sql, " AND (%s) %s %s%d", c->spec->keys[i].sql, is, prefix, i + 1);
    return arena_move_str(c->arena, &sql);
}

// --- running totals ---

// Adds the index for a min or max, and returns the statement that reads it.
static const char *compile_lookup(struct group_compiler *c, const struct group_aggregate *g)
{
    const struct group_spec *spec = c->spec;
    struct arena *a = c->arena;
    const char *filter = g->filter != NULL ? arena_printf(a, " AND (%s)", g->filter) : "";
    const char *where = spec->where != NULL ? arena_printf(a, "%s%s", c->where, filter) : g->filter;
    const char *terms = spec->n_keys > 0 ? arena_printf(a, "%s, (%s)", c->keys, g->argument)
                                         : arena_printf(a, "(%s)", g->argument);

    view_stage_add_index(c->stage, a, spec->input.table, terms, where);
    return arena_printf(a, "SELECT %s(%s) FROM %s WHERE %s%s",
                        g->function == GROUP_MIN ? "min" : "max", g->argument, c->input,
                        in_group(c, "?"), filter);
}

// Returns view_group.float_keys, and adds its partial index, which is empty for most data. The
// condition is a single term, so that SQLite always finds that the statement implies it.
static const char *compile_float_keys(struct group_compiler *c)
{
    const struct group_spec *spec = c->spec;
    struct arena *a = c->arena;
    const char *cases = "", *same = "";

    for (int i = 0; i < spec->n_keys; i++) {
        const char *k = spec->keys[i].sql;

        same = arena_printf(a, "%s AND (%s) IS ?%d", same, k, i + 1);
        if (spec->mixed_keys != NULL && spec->mixed_keys[i])
            cases = arena_printf(a, "%s WHEN typeof(%s) = 'real' AND (%s) = round(%s) THEN %s",
                                 cases, k, k, k, c->where);
    }
    if (cases[0] == '\0' || fail_switch("view_stale_key_types")) // negative control
        return NULL;
    const char *where = arena_printf(a, "CASE%s END", cases);
    view_stage_add_index(c->stage, a, spec->input.table, c->keys, where);
    return arena_printf(a, "SELECT %s FROM %s INDEXED BY %s WHERE %s%s", c->keys, c->input,
                        quoted(a, c->stage->indexes[c->stage->n_indexes - 1].name), where, same);
}

static void compile_totals(struct group_compiler *c)
{
    const struct group_spec *spec = c->spec;
    struct arena *a = c->arena;
    struct view_group *group = arena_zalloc(a, sizeof *group);
    struct buf arguments = BUF_EMPTY;

    group->n_keys = spec->n_keys;
    group->mixed_keys = spec->mixed_keys;
    group->float_keys = compile_float_keys(c);
    group->n_totals = spec->n_aggregates;
    group->totals = arena_zalloc(a, (size_t)(spec->n_aggregates + 1) * sizeof *group->totals);
    group->rows =
        add_column(c->stage, (struct view_column){.name = "_leat_rows", .storage = "INTEGER"});
    c->stage->work = "constant";
    for (int i = 0; i < spec->n_aggregates; i++) {
        const struct group_aggregate *g = &spec->aggregates[i];
        struct view_column state = {.name = arena_printf(a, "_leat_sum%d", i), .storage = "BLOB"};

        group->totals[i].function = g->function;
        group->totals[i].state = has_exact_sum(g) ? add_column(c->stage, state) : -1;
        group->totals[i].is_distinct = g->distinct != NULL;
        group->totals[i].lookup = g->distinct;
        if (is_extreme(g->function)) {
            group->totals[i].lookup = compile_lookup(c, g);
            c->stage->work = "an index lookup";
        }
        buf_printf(&arguments, ", %s", is_extreme(g->function) ? "NULL" : filtered_argument(c, g));
    }
    const char *list = arena_move_str(a, &arguments);
    group->from_images = arena_printf(a, "SELECT %s, " VIEW_SIGN "%s FROM %s WHERE %s", c->keys,
                                      list, c->images, c->where);
    group->from_input =
        arena_printf(a, "SELECT %s, 1%s FROM %s WHERE %s", c->keys, list, c->input, c->where);
    c->stage->group = group;
}

// --- the pass, which recomputes groups ---

static void append_aggregate(struct buf *sql, const char *function, const struct group_aggregate *g)
{
    const char *distinct = g->distinct != NULL ? "DISTINCT " : "";

    if (g->function == GROUP_OTHER)
        buf_printf(sql, "%s, ", g->argument);
    else if (g->filter != NULL)
        buf_printf(sql, "%s(%s%s) FILTER (WHERE %s), ", function, distinct,
                   g->argument != NULL ? g->argument : "*", g->filter);
    else
        buf_printf(sql, "%s(%s%s), ", function, distinct, g->argument != NULL ? g->argument : "*");
}

static void append_select_list(const struct group_compiler *c, struct buf *sql)
{
    static const char *const names[] = {
        [GROUP_COUNT] = "count",        [GROUP_SUM] = VIEW_FN_SUM, [GROUP_TOTAL] = VIEW_FN_TOTAL,
        [GROUP_AVG] = VIEW_FN_AVG,      [GROUP_MIN] = "min",       [GROUP_MAX] = "max",
        [GROUP_WIDE_SUM] = WIDE_FN_SUM, [GROUP_OTHER] = ""};
    const struct group_spec *spec = c->spec;

    for (int i = 0; i < spec->n_keys; i++)
        buf_printf(sql, "%s, ", spec->keys[i].sql);
    for (int i = 0; i < spec->n_aggregates; i++)
        append_aggregate(sql, names[spec->aggregates[i].function], &spec->aggregates[i]);
    for (int i = 0; i < spec->n_keys; i++)
        if (!spec->keys[i].column.not_null)
            buf_printf(sql, "%s, ", key_value(c, i, spec->keys[i].sql));
    if (spec->n_keys == 0)
        buf_append_str(sql, "0, ");
    if (!c->rereads)
        buf_append_str(sql, "count(*), ");
    for (int i = 0; !c->rereads && i < spec->n_aggregates; i++)
        if (has_exact_sum(&spec->aggregates[i]))
            append_aggregate(sql,
                             spec->aggregates[i].function == GROUP_WIDE_SUM ? WIDE_FN_SUM_STATE
                                                                            : VIEW_FN_SUM_STATE,
                             &spec->aggregates[i]);
    sql->n -= 2; // the last comma
}

// Appends the condition that a row's group is in the batch, for one scan without an index.
static void append_in_batch(const struct group_compiler *c, struct buf *sql)
{
    for (int i = 0; i < c->spec->n_keys; i++)
        buf_printf(sql, "%s%s", i > 0 ? ", " : "(", key_value(c, i, c->spec->keys[i].sql));
    for (int i = 0; i < c->spec->n_keys; i++)
        buf_printf(sql, "%s%s", i > 0 ? ", " : ") IN (SELECT ",
                   key_value(c, i, arena_printf(c->arena, "_leat_unit%d", i + 1)));
    buf_printf(sql, " FROM %s)", c->batch);
}

// Tests whether one of the stage's indexes finds all rows of a group.
static bool has_group_index(const struct group_compiler *c)
{
    for (int i = 0; i < c->spec->n_aggregates; i++)
        if (is_extreme(c->spec->aggregates[i].function) && c->spec->aggregates[i].filter == NULL)
            return true;
    return c->rereads || c->spec->indexes_groups;
}

static const char *compile_select(const struct group_compiler *c)
{
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, "SELECT ");
    append_select_list(c, &sql);
    if (c->spec->n_keys == 0) {
        buf_printf(&sql, " FROM %s WHERE %s", c->input, c->where);
    } else if (has_group_index(c)) {
        buf_printf(&sql, " FROM %s CROSS JOIN %s WHERE %s", c->batch, c->input,
                   in_group(c, "_leat_unit"));
    } else {
        buf_printf(&sql, " FROM %s WHERE %s AND ", c->input, c->where);
        append_in_batch(c, &sql);
    }
    for (int i = 0; i < c->spec->n_keys; i++)
        buf_printf(&sql, "%s%d", i > 0 ? ", " : " GROUP BY ", i + 1);
    return arena_move_str(c->arena, &sql);
}

static void compile_stored(const struct group_compiler *c, struct view_pass *pass)
{
    const struct view_stage *s = c->stage;
    struct arena *a = c->arena;
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < s->n_pk; i++)
        buf_printf(&sql, "%ss.%s", i > 0 ? ", " : "SELECT ", quoted(a, s->columns[s->pk[i]].name));
    buf_printf(&sql, " FROM %s AS b CROSS JOIN %s AS s", c->batch, c->table);
    for (int i = 0; i < s->n_pk; i++) {
        const char *unit = arena_printf(a, "b._leat_unit%d", i + 1);

        buf_printf(&sql, " %s s.%s = %s", i > 0 ? "AND" : "WHERE",
                   quoted(a, s->columns[s->pk[i]].name),
                   c->spec->n_keys > 0 ? key_value(c, i, unit) : unit);
    }
    pass->stored = arena_move_str(a, &sql);

    struct buf units = BUF_EMPTY;
    for (int i = 0; i < c->spec->n_keys; i++)
        buf_printf(&units, "%s%s", i > 0 ? ", " : "", quoted(a, s->columns[i].name));
    pass->stored_units = arena_printf(a, "SELECT %s FROM %s",
                                      c->spec->n_keys > 0 ? buf_cstr(&units) : "0", c->table);
    buf_deinit(&units);
}

static void compile_pass(struct group_compiler *c, struct view_pass *pass)
{
    const struct group_spec *spec = c->spec;
    struct arena *a = c->arena;

    pass->label = spec->n_keys > 0 ? "group" : "all rows";
    pass->batch = arena_printf(a, "_leat_batch_%s", spec->table);
    c->batch = quoted(a, pass->batch);
    pass->n_unit = c->stage->n_pk;
    pass->unit = arena_zalloc(a, (size_t)pass->n_unit * sizeof *pass->unit);
    for (int i = 0; i < pass->n_unit; i++) {
        pass->unit[i].name = arena_printf(a, "_leat_unit%d", i + 1);
        pass->unit[i].collation = spec->n_keys > 0 ? spec->keys[i].column.collation : NULL;
    }
    pass->n_finds = 1;
    pass->finds = arena_zalloc(a, sizeof *pass->finds);
    pass->finds->input = spec->input.table;
    pass->finds->sql = arena_printf(a, "SELECT %s FROM %s WHERE %s", c->keys, c->images, c->where);
    pass->find_all = spec->n_keys > 0 ? arena_printf(a, "SELECT %s FROM %s WHERE %s", c->keys,
                                                     c->input, c->where)
                                      : "SELECT 0";
    pass->select = compile_select(c);
    compile_stored(c, pass);
}

static const char *join_keys(const struct group_spec *spec, struct arena *a)
{
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < spec->n_keys; i++)
        buf_printf(&sql, "%s(%s)", i > 0 ? ", " : "", spec->keys[i].sql);
    return spec->n_keys > 0 ? arena_move_str(a, &sql) : "0";
}

// Tests whether the keys are the first columns of the input's primary key, which then is the index.
static bool keys_lead_primary_key(const struct group_compiler *c)
{
    const struct group_spec *spec = c->spec;

    for (int i = 0; i < spec->n_keys; i++)
        if (i >= spec->n_input_pk ||
            (strcmp(spec->keys[i].sql, spec->input_pk[i]) != 0 &&
             strcmp(spec->keys[i].sql, quoted(c->arena, spec->input_pk[i])) != 0))
            return false;
    return true;
}

void group_stage_compile(const struct group_spec *spec, struct arena *a, struct view_stage *out)
{
    struct group_compiler c = {
        .spec = spec,
        .arena = a,
        .stage = out,
        .input = quoted(a, spec->input.table),
        .images = quoted(a, arena_printf(a, VIEW_IMAGES_PREFIX "%s", spec->input.table)),
        .table = quoted(a, spec->table),
        .keys = join_keys(spec, a),
        .where = spec->where != NULL ? arena_printf(a, "(%s)", spec->where) : "1"};

    *out = (struct view_stage){.kind = VIEW_STAGE_GROUP,
                               .view = spec->view,
                               .table = spec->table,
                               .is_last = spec->is_last};
    view_stage_use(out, a, spec->input.table, NULL);
    for (int i = 0; i < spec->input.n_columns; i++)
        view_stage_use(out, a, spec->input.table, spec->input.columns[i]);
    for (int i = 0; i < spec->n_aggregates; i++)
        c.rereads = c.rereads || spec->aggregates[i].function == GROUP_OTHER;
    add_visible_columns_and_key(&c);
    if (c.rereads)
        out->work = "the group";
    else
        compile_totals(&c);
    if ((c.rereads || spec->indexes_groups) && !keys_lead_primary_key(&c))
        view_stage_add_index(out, a, spec->input.table, c.keys, spec->where);
    out->n_passes = 1;
    out->passes = arena_zalloc(a, sizeof *out->passes);
    compile_pass(&c, out->passes);
}
