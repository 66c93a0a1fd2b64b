// SPDX-License-Identifier: Apache-2.0
//
// Incremental aggregation with retraction: sums the signed images by group in a hash table, and
// adds each group's difference to its stored totals. A build does the same with all input rows.
//
// A group that has failed has no stored totals. It is left to the stage's pass, which rereads it.
#include "projections/sql/wide_decimal.h"
#include "projections/sql/wide_sum.h"
#include "projections/views/view_exact_sum.h"
#include "projections/views/view_group.h"
#include "projections/views/view_stage_run.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/long_accumulator.h"

#define GROUPS_BYTES (32 * 1024 * 1024) // a build writes its groups whenever they fill this

struct group_delta {
    int64_t rows;
    bool has_bad_decimal;
    struct wide_sum *wide;  // one for each total; NULL before the first wide decimal
    struct view_sum sums[]; // one for each total; a count uses only `n`
};

struct totals_run {
    struct view_stage_run *run;
    const struct view_group *group;
    struct view_pass_run *pass;
    bool build; // the deltas are the totals
    struct view_row_set groups;
    struct group_delta **deltas; // one for each row of `groups`
    size_t n_deltas, cap_deltas;
    struct arena arena; // the groups and deltas
    size_t limb_bytes;  // the memory of their sums of floats
    struct buf packed;
};

static size_t find_group(struct totals_run *t, const struct view_cell *unit)
{
    size_t i = view_row_set_put(&t->groups, unit, t->groups.key.n, &t->arena);

    if (i == t->n_deltas) {
        size_t size =
            sizeof(struct group_delta) + (size_t)t->group->n_totals * sizeof(struct view_sum);

        ARRAY_PUSH(t->deltas, t->n_deltas, t->cap_deltas, arena_zalloc(&t->arena, size));
    }
    return i;
}

static void add_wide(struct totals_run *t, struct group_delta *delta, int i, struct view_cell cell,
                     int sign)
{
    struct decimal d;

    if (delta->wide == NULL)
        delta->wide = arena_zalloc(&t->arena, (size_t)t->group->n_totals * sizeof *delta->wide);
    if (cell.type == SQLITE_TEXT && wide_decode(bytes_of(cell.p, cell.n), 0, &d))
        wide_sum_add(&delta->wide[i], d, sign);
    else if (cell.type != SQLITE_NULL)
        delta->has_bad_decimal = true;
}

static void add_row(struct totals_run *t, sqlite3_stmt *row)
{
    struct view_cell *unit = t->run->scratch;
    int n_unit = t->groups.key.n, sign = sqlite3_column_int(row, n_unit);

    view_row_read(row, n_unit, unit);
    size_t index = find_group(t, unit);
    struct group_delta *delta = t->deltas[index];
    delta->rows += sign;
    for (int i = 0; i < t->group->n_totals; i++) {
        sqlite3_value *v = sqlite3_column_value(row, n_unit + 1 + i);
        struct view_sum *sum = &delta->sums[i];
        bool had_limbs = sum->limbs != NULL;

        if (t->group->totals[i].function == GROUP_WIDE_SUM)
            add_wide(t, delta, i, view_cell_of(v), sign);
        else if (t->group->totals[i].state >= 0)
            view_sum_add(sum, v, sign);
        else if (sqlite3_value_type(v) != SQLITE_NULL)
            sum->n += sign;
        if (!had_limbs && sum->limbs != NULL)
            t->limb_bytes += LONG_ACCUMULATOR_LIMBS * sizeof *sum->limbs;
    }
}

// --- one group's row ---

static void set_key(const struct totals_run *t, const struct view_cell *unit, struct view_cell *row)
{
    static const uint8_t null_key[] = VIEW_NULL_KEY_BYTES;
    const struct view_stage *stage = t->run->stage;

    for (int i = 0; i < stage->n_pk; i++) {
        if (i < t->group->n_keys)
            row[i] = unit[i];
        row[stage->pk[i]] = unit[i];
        if (unit[i].type == SQLITE_NULL && stage->pk[i] != i)
            row[stage->pk[i]] =
                (struct view_cell){.type = SQLITE_BLOB, .n = sizeof null_key - 1, .p = null_key};
    }
}

// Of equal keys such as 1 and 1.0, a group shows the float for as long as one of its rows has it.
static int set_key_types(struct totals_run *t, struct view_cell *row, struct err *e)
{
    struct view_stage_run *s = t->run;
    bool has_integer = false;
    int64_t whole;

    for (int i = 0; s->float_keys != NULL && i < t->group->n_keys; i++) {
        if (!t->group->mixed_keys[i])
            continue;
        if (row[i].type == SQLITE_FLOAT && view_float_to_int(row[i].f, &whole))
            row[i] = VIEW_CELL_INT(whole);
        has_integer |= row[i].type == SQLITE_INTEGER;
    }
    if (!has_integer)
        return 0;
    for (int i = 0; i < t->group->n_keys; i++)
        view_cell_bind(s->float_keys, i + 1, &row[i]);
    int rc = view_sql_next(&s->db, s->float_keys, e);
    for (int i = 0; rc > 0 && i < t->group->n_keys; i++)
        if (t->group->mixed_keys[i])
            row[i] =
                view_cell_copy(view_cell_of(sqlite3_column_value(s->float_keys, i)), s->rows_arena);
    if (rc > 0)
        view_sql_reset(&s->db, s->float_keys);
    set_key(t, row, row);
    return rc < 0 ? rc : 0;
}

static int look_up(struct totals_run *t, int total, struct view_cell *row, struct err *e)
{
    struct view_stage_run *s = t->run;
    sqlite3_stmt *lookup = s->lookups[total];

    for (int i = 0; i < t->group->n_keys; i++)
        view_cell_bind(lookup, i + 1, &row[i]);
    int rc = view_sql_next(&s->db, lookup, e);
    if (rc <= 0)
        return rc;
    row[t->group->n_keys + total] =
        view_cell_copy(view_cell_of(sqlite3_column_value(lookup, 0)), s->rows_arena);
    view_sql_reset(&s->db, lookup);
    return 0;
}

static struct view_cell copy_cell(struct totals_run *t, unsigned type, const void *p, size_t n)
{
    return view_cell_copy((struct view_cell){.type = type, .n = (uint32_t)n, .p = p},
                          t->run->rows_arena);
}

static int set_sum(struct totals_run *t, int i, struct view_sum *sum, const struct view_cell *old,
                   struct view_cell *row, struct err *e)
{
    const struct view_total *total = &t->group->totals[i];
    const struct view_cell *state = old != NULL ? &old[total->state] : NULL;

    if (state != NULL &&
        (state->type != SQLITE_BLOB || !view_sum_add_packed(sum, bytes_of(state->p, state->n))))
        return err_set(e, LEAT_ECORRUPT, "a stored sum cannot be read");
    if (!view_sum_result(sum, total->function, &row[t->group->n_keys + i]))
        return err_set(e, LEAT_ESQL, "integer overflow");
    buf_clear(&t->packed);
    view_sum_pack(sum, &t->packed);
    row[total->state] = copy_cell(t, SQLITE_BLOB, t->packed.p, t->packed.n);
    return 0;
}

static int set_distinct(struct totals_run *t, int i, struct view_cell *row, struct err *e)
{
    enum group_function function = t->group->totals[i].function;
    struct view_cell *cell = &row[t->group->n_keys + i];
    struct view_sum sum = {0};

    *cell = VIEW_CELL_INT(0); // a group without values has no row to look up
    int rc = look_up(t, i, row, e);
    if (rc < 0 || function == GROUP_COUNT)
        return rc;
    if (cell->type == SQLITE_BLOB && !view_sum_add_packed(&sum, bytes_of(cell->p, cell->n)))
        rc = err_set(e, LEAT_ECORRUPT, "a stored sum cannot be read");
    else if (!view_sum_result(&sum, function, cell))
        rc = err_set(e, LEAT_ESQL, "integer overflow");
    view_sum_deinit(&sum);
    return rc;
}

static int set_wide_sum(struct totals_run *t, int i, const struct group_delta *delta,
                        const struct view_cell *old, struct view_cell *row, struct err *e)
{
    struct wide_sum sum = delta->wide != NULL ? delta->wide[i] : (struct wide_sum){0};
    int state = t->group->totals[i].state;
    char text[WIDE_TEXT_SIZE];
    struct decimal d;

    if (old != NULL && (old[state].type != SQLITE_BLOB ||
                        !wide_sum_add_packed(&sum, bytes_of(old[state].p, old[state].n))))
        return err_set(e, LEAT_ECORRUPT, "a stored sum cannot be read");
    if (delta->has_bad_decimal || !wide_sum_result(&sum, &d)) // the pass reports the cause
        return err_set(e, LEAT_ESQL, "the decimals cannot be summed");
    row[t->group->n_keys + i] =
        sum.n > 0 ? copy_cell(t, SQLITE_TEXT, text, wide_encode(d, text)) : VIEW_CELL_NULL;
    buf_clear(&t->packed);
    wide_sum_pack(&sum, &t->packed);
    row[state] = copy_cell(t, SQLITE_BLOB, t->packed.p, t->packed.n);
    return 0;
}

// Sets the row's totals to those of `old`, which may be NULL, plus the delta.
static int set_totals(struct totals_run *t, struct group_delta *delta, const struct view_cell *old,
                      struct view_cell *row, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < t->group->n_totals && rc == 0; i++) {
        int column = t->group->n_keys + i;

        if (t->group->totals[i].is_distinct)
            rc = set_distinct(t, i, row, e);
        else if (t->group->totals[i].lookup != NULL)
            rc = look_up(t, i, row, e);
        else if (t->group->totals[i].function == GROUP_WIDE_SUM)
            rc = set_wide_sum(t, i, delta, old, row, e);
        else if (t->group->totals[i].state >= 0)
            rc = set_sum(t, i, &delta->sums[i], old, row, e);
        else
            row[column] = VIEW_CELL_INT(delta->sums[i].n + (old != NULL ? old[column].i : 0));
    }
    return rc;
}

static int write_group(struct totals_run *t, size_t index, struct err *e)
{
    struct view_stage_run *s = t->run;
    struct group_delta *delta = t->deltas[index];
    struct view_cell *row = s->scratch, *stored = NULL;

    set_key(t, t->groups.rows[index], row);
    int rc = s->was_empty ? 0 : view_writer_get(&s->writer, row, &stored, e);
    if (rc < 0)
        return rc;
    const struct view_cell *old = t->build ? NULL : stored;
    row[t->group->rows] = VIEW_CELL_INT(delta->rows + (old != NULL ? old[t->group->rows].i : 0));
    if (row[t->group->rows].i <= 0 && t->group->n_keys > 0)
        return view_writer_replace(&s->writer, stored, NULL, e);
    rc = set_key_types(t, row, e);
    if (rc == 0)
        rc = set_totals(t, delta, old, row, e);
    if (rc == 0)
        rc = view_writer_check(&s->writer, row, e);
    return rc == 0 ? view_writer_replace(&s->writer, stored, row, e) : rc;
}

static void free_sums(struct totals_run *t, size_t index)
{
    for (int i = 0; i < t->group->n_totals; i++)
        view_sum_deinit(&t->deltas[index]->sums[i]);
}

// Writes the groups, and makes those that fail or have failed before dirty.
static int write_groups(struct totals_run *t, struct err *e)
{
    struct view_stage_run *s = t->run;

    for (size_t i = 0; i < t->groups.n; i++) {
        struct view_cell *unit = t->groups.rows[i];
        int rc = view_errors_find(s, t->pass, unit, e);

        if (rc == 0)
            rc = write_group(t, i, e);
        free_sums(t, i);
        arena_reset(s->rows_arena);
        if (rc > 0 || view_sql_failed_on_data(&s->db, rc))
            (void)view_row_set_put(&t->pass->dirty, unit, t->groups.key.n, &s->units_arena);
        else if (rc < 0)
            return rc;
        else
            s->units++;
        if ((rc = view_refresh_drain(s, e)) < 0)
            return rc;
    }
    return 0;
}

// --- all groups ---

static void clear_groups(struct totals_run *t)
{
    for (size_t i = 0; i < t->n_deltas; i++)
        free_sums(t, i);
    t->n_deltas = 0;
    view_row_set_clear(&t->groups);
    arena_reset(&t->arena);
}

// In a build that began with an empty table, the rows that follow a write are added as deltas.
static int add_rows(struct totals_run *t, sqlite3_stmt *rows, struct err *e)
{
    size_t max_bytes = t->run->was_empty ? VIEW_LIMIT(GROUPS_BYTES) : SIZE_MAX;
    int rc;

    while ((rc = view_sql_next(&t->run->db, rows, e)) > 0) {
        add_row(t, rows);
        if (t->arena.used + t->limb_bytes < max_bytes)
            continue;
        rc = write_groups(t, e);
        clear_groups(t);
        t->limb_bytes = 0;
        t->build = t->run->was_empty = false;
        if (rc < 0) {
            view_sql_reset(&t->run->db, rows);
            break;
        }
    }
    return rc;
}

// Starts a build: every group that is known may have lost all rows.
static int add_input(struct totals_run *t, struct err *e)
{
    sqlite3_stmt *rows = NULL;
    int rc = view_pass_add_known(t->run, t->pass, e);

    for (size_t i = 0; i < t->pass->dirty.n; i++)
        (void)find_group(t, t->pass->dirty.rows[i]);
    view_row_set_clear(&t->pass->dirty);
    if (t->group->n_keys == 0)
        (void)find_group(t, &VIEW_CELL_INT(0));
    if (rc == 0)
        rc = view_sql_prepare(&t->run->db, t->group->from_input, &rows, e);
    if (rc == 0)
        rc = add_rows(t, rows, e);
    sqlite3_finalize(rows);
    return rc;
}

int view_totals_run(struct view_stage_run *s, bool build, struct err *e)
{
    struct totals_run t = {.run = s,
                           .group = s->stage->group,
                           .pass = &s->passes[0],
                           .build = build,
                           .groups.key = s->passes[0].dirty.key};

    arena_init(&t.arena);
    if (!build)
        view_source_show(s->inputs[0].source, s->inputs[0].columns, UINT64_MAX);
    int rc = build ? add_input(&t, e) : add_rows(&t, s->from_images, e);
    bool an_argument_fails = view_sql_failed_on_data(&s->db, rc);

    if (rc == 0)
        rc = write_groups(&t, e);
    clear_groups(&t);
    arena_deinit(&t.arena);
    heap_free(t.deltas);
    view_row_set_deinit(&t.groups);
    buf_deinit(&t.packed);
    if (an_argument_fails)
        return build ? view_passes_build(s, e) : view_passes_refresh(s, e);
    return rc == 0 ? view_pass_compute(s, t.pass, e) : rc;
}
