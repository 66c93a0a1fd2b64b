// SPDX-License-Identifier: Apache-2.0
//
// Compares the columns that a job uses with those that a captured table delivers. A field that no
// row has reads as nil, which would turn copies and totals into NULL without an error.
//
//   the job uses a column that          then
//   the stored rows have, and the       the job waits before the new snapshot, so its results stay
//   table no longer delivers            as they were; `leat inputs resume` continues with nil
//   neither has                         the job runs, with a warning in the log and in its status
//
// The spool also remembers every column that the table has delivered. A version that uses one that
// is gone reports it, and a rollback to that version waits for `--accept`
// (jobs/deploy/rebuild/rebuild.c).
//
// A job that also uses the new name of a renamed column is prepared for it, and does not wait.
// A job also waits if the table's key changes to other columns than the primary key of its copy.
//
// The plan's lineage says which columns the job uses. A warning needs certainty, while waiting can
// be overridden, so it also considers the uses that are only possible.
//
// The uses are the source's `schema`, expressions, the tables that the job writes, `row.name` in a
// Lua function, and the fields of a schema that `:to` writes. There is no warning for a field that
// a Lua function only computes with or that follows a :merge or a join of streams, nor for a column
// of a copy that has a default or another writer.
#include "runtime/connect/postgres/pg_session.h"

#include <stdio.h>

#include "runtime/base/plural.h"
#include "runtime/base/suggest.h"
#include "runtime/base/trace.h"
#include "runtime/connect/postgres/column_set.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_lookup_joins.h"

enum { MISSING_MAX = 64 };

// The names that a job uses, and that are no delivered columns.
struct search {
    const struct plan *plan;
    const struct pg_table *table;
    struct arena *arena;
    int source;                // the table's node in the plan
    const struct value *among; // a stored row, to whose fields the search is limited; or NULL
    struct bytes missing[MISSING_MAX];
    int n_missing;
};

static struct search search_new(struct pg_session *v, const struct pg_table *t)
{
    struct search s = {.plan = v->receiver->plan, .table = t, .arena = &v->scratch};

    while (&s.plan->nodes[s.source].source != t->plan)
        s.source++;
    return s;
}

static bool has_field(const struct value *row, struct bytes name, struct arena *a)
{
    struct value field;

    return value_member_token(row, name, a, &field, NULL) == 0 && field.type != VALUE_MISSING;
}

static void note_use(struct search *s, struct bytes name)
{
    bool skips = bytes_is_null(name) || s->n_missing == MISSING_MAX;

    for (int i = 0; i < s->table->n_columns && !skips; i++)
        skips = bytes_eq_str(name, s->table->columns[i].name);
    for (int i = 0; i < s->n_missing && !skips; i++)
        skips = bytes_eq(name, s->missing[i]);
    if (!skips && (s->among == NULL || has_field(s->among, name, s->arena)))
        s->missing[s->n_missing++] = name;
}

static bool has_other_writer(const struct plan *p, const struct plan_node *into, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (&p->nodes[i] != into &&
            (plan_node_writes(&p->nodes[i], table) || plan_node_names_db(p, i)))
            return true;
    return false;
}

// Returns whether the node's records may come from another input than the table.
static bool follows_junction(const struct search *s, const struct plan_node *n)
{
    int node = (int)(n - s->plan->nodes);

    for (int i = s->source; i <= node; i++)
        if (s->plan->nodes[i].n_inputs > 1 && plan_reaches(s->plan, s->source, i) &&
            (i == node || plan_reaches(s->plan, i, node)))
            return true;
    return false;
}

// Returns whether the use is of a key column of the job, which the record's key fills.
static bool is_key_column(const struct search *s, const struct field_use *use)
{
    return use != NULL && use->role == ROLE_COLUMN && use->table >= 0 &&
           plan_column_is_key(&s->plan->tables[use->table], use->name);
}

// Returns whether the job is surely mistaken if the table has never had the field. An output schema
// may have defaults for such fields.
static bool expects_value(const struct search *s, const struct lineage_used *x)
{
    const struct field_use *use = x->use;

    if (!x->is_certain || follows_junction(s, x->node))
        return false;
    if (use == NULL || use->role != ROLE_COLUMN)
        return use == NULL || use->role != ROLE_OUTPUT_FIELD;
    if (use->table < 0)
        return !lineage_has_key(s->plan, x->node, use, s->arena);
    return !has_other_writer(s->plan, x->node, use->table) &&
           !plan_column_fills_itself(&s->plan->tables[use->table], use->name);
}

// A record that the lineage has lost, as in ctx.state, may be read by any name in a function.
static void note_names(void *arg, const struct fn_facts *facts)
{
    for (size_t i = 0; i < facts->fields_read.n; i++)
        note_use(arg, facts->fields_read.names[i]);
    for (size_t i = 0; i < facts->constants.n; i++)
        note_use(arg, facts->constants.names[i]);
}

static void find_missing(struct search *s)
{
    const struct plan_node *source = &s->plan->nodes[s->source];
    const struct type *schema = source->source.schema.type;
    struct lineage_used *in_order = NULL;
    bool is_unknown;

    for (size_t i = 0; schema != NULL && i < schema->n_fields; i++)
        note_use(s, schema->fields[i].name);
    for (const struct lineage_used *x = lineage_used_fields(s->plan, source, &is_unknown, s->arena);
         x != NULL; x = x->next) { // the list begins with the job's last use
        struct lineage_used *copy = arena_alloc(s->arena, sizeof *copy);

        *copy = *x;
        copy->next = in_order;
        in_order = copy;
    }
    for (const struct lineage_used *x = in_order; x != NULL; x = x->next)
        if (!is_key_column(s, x->use) && (s->among != NULL || expects_value(s, x)))
            note_use(s, x->field);
    for (int i = s->source; i < s->plan->n_nodes && s->among != NULL; i++)
        if (plan_reaches(s->plan, s->source, i) &&
            (is_unknown || follows_junction(s, &s->plan->nodes[i])))
            fn_facts_of_node(&s->plan->nodes[i], note_names, s);
}

// Appends why the table does not deliver the column `name`.
static int explain(const struct search *s, struct bytes name, struct buf *out, struct err *e)
{
    const struct pg_table *t = s->table;
    struct suggestion guess = {.name = (const char *)arena_copy(s->arena, name).p};
    const char *generated;
    const char *sql = arena_printf(s->arena,
                                   "select attgenerated from pg_attribute where attrelid = %u"
                                   " and attnum > 0 and convert_to(attname, 'UTF8') = '\\x",
                                   t->oid);

    for (size_t i = 0; i < name.n; i++) // in hex, since the database may lack a character
        sql = arena_printf(s->arena, "%s%02x", sql, name.p[i]);
    int rc = pg_conn_row(t->conn, arena_printf(s->arena, "%s'", sql), s->arena, &generated, 1, e);
    if (rc == 1)
        buf_append_str(out, *generated != 0
                                ? "it is a generated column, which is not captured; compute it in "
                                  "the job"
                            : t->plan->postgres.selected.type != VALUE_MISSING
                                ? "the source's `columns` leaves it out"
                                : "the publication's column list leaves it out");
    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        suggest(&guess, t->columns[i].name);
        rc = bytes_eq_nocase(name, t->columns[i].name);
        if (rc == 1)
            buf_printf(out, "the column is spelled %s", t->columns[i].name);
    }
    if (rc == 0)
        buf_printf(out, "the table has no such column%s", suggest_text(&guess));
    return rc < 0 ? rc : 0;
}

static int warn(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct search s = search_new(v, &t->table);
    struct buf text = BUF_EMPTY, why = BUF_EMPTY;
    int rc = 0;

    find_missing(&s);
    for (int i = 0; i < s.n_missing; i++)
        buf_printf(&text, "%s'%.*s'", i > 0 ? ", " : "the job reads ", BYTES_FMT(s.missing[i]));
    for (int i = 0; i < s.n_missing && rc == 0; i++) {
        buf_clear(&why);
        rc = explain(&s, s.missing[i], &why, e);
        if (i == 0)
            buf_printf(&text, " of %s and gets nil", t->table.name);
        if (s.n_missing == 1)
            buf_printf(&text, ", since %s", buf_cstr(&why));
        else
            buf_printf(&text, ". %.*s: %s", BYTES_FMT(s.missing[i]), buf_cstr(&why));
    }
    if (rc == 0)
        pg_receiver_set_condition(v->receiver, (int)(t - v->tables), PG_MISSING, buf_cstr(&text));
    buf_deinit(&text);
    buf_deinit(&why);
    return rc;
}

// Returns the new column that is in the place of the stored row's field `name`, or NULL. A renamed
// column keeps its place.
static const char *successor(const struct search *s, struct bytes name)
{
    const struct pg_table *t = s->table;
    struct value_iter it;
    struct value field;
    struct bytes found;

    value_iter_init(&it, s->among, s->arena);
    for (int i = 0; i < t->n_columns && value_iter_token(&it, &found, &field, NULL) == 1; i++)
        if (bytes_eq(found, name) && !has_field(s->among, bytes_str(t->columns[i].name), s->arena))
            return t->columns[i].name;
    return NULL;
}

// Returns whether the job would miss the column `name` if the table did not deliver it.
static bool uses(struct pg_session *v, const struct pg_table *t, const char *name)
{
    struct pg_table empty = {.plan = t->plan};
    struct search s = search_new(v, &empty);
    struct bytes field = bytes_str(name);
    struct value_object only = {1, &field, &VALUE_OF_NULL};

    s.among = &(struct value){.type = VALUE_OBJECT, .object = &only};
    find_missing(&s);
    return s.n_missing > 0;
}

// Fails if a new snapshot would remove a column that the job uses from its rows.
static int check_lost(struct pg_session *v, struct pg_table *t, struct err *e)
{
    struct search s = search_new(v, t);
    const char *names = "";
    int n = 0;
    struct bytes stored;
    struct value row;
    int rc = spool_newest_row(&t->stream, s.arena, &stored, e);

    if (rc == 0 && t->baseline != NULL)
        rc = spool_newest_row(t->baseline, s.arena, &stored, e);
    if (rc <= 0 || value_decode(FORMAT_JSON, stored, s.arena, &row, NULL) != 0)
        return rc < 0 ? rc : 0;
    s.among = &row;
    find_missing(&s);
    for (int i = 0; i < s.n_missing; i++) {
        const char *now = successor(&s, s.missing[i]);

        if (now != NULL && uses(v, t, now))
            continue;
        names =
            arena_printf(s.arena, "%s%s%.*s", names, n++ > 0 ? ", " : "", BYTES_FMT(s.missing[i]));
        if (now != NULL)
            names = arena_printf(s.arena, "%s (renamed to %s?)", names, now);
    }
    if (n == 0)
        return 0;
    const char *why =
        arena_printf(s.arena,
                     "%s no longer delivers the column%s %.160s, which the job uses. Restore the "
                     "column or change the job; `leat inputs resume %s %s --reason ...` continues "
                     "with nil in its place",
                     t->name, plural(n), names, s.plan->job, t->plan->topic);
    return waivers_require(v, why, e);
}

// Adds the table's columns to those that it has ever delivered, and reports those that are gone and
// that the job uses. The stored rows no longer show them once another version has continued.
static int report_former(struct pg_session *v, const struct pg_session_table *t, struct err *e)
{
    struct arena *a = &v->scratch;
    struct pg_receiver *f = v->receiver;
    const char *note = arena_printf(a, "%s: delivered", t->stream_name);
    const char *ever, *now = "", *lost = "";
    struct bytes name;
    int rc = spool_note(v->spool, note, a, &ever, e);

    if (rc != 0)
        return rc;
    for (int i = 0; i < t->table.n_columns; i++)
        now = arena_printf(a, "%s%s" COLUMN_SET_END, now, t->table.columns[i].name);
    const char *all = now;
    while (column_set_next(&ever, &name)) {
        if (column_set_has(now, name))
            continue;
        const char *column = arena_printf(a, "%.*s", BYTES_FMT(name));
        all = arena_printf(a, "%s%s" COLUMN_SET_END, all, column);
        if (uses(v, &t->table, column))
            lost =
                arena_printf(a, "%s%s%s.%s", lost, *lost != 0 ? ", " : "", t->table.name, column);
    }
    pthread_mutex_lock(&f->lock);
    snprintf(f->sources[t - v->tables].lost_columns, ERR_TEXT_MAX, "%s", lost);
    pthread_mutex_unlock(&f->lock);
    return v->follows ? 0 : spool_put_note(v->spool, note, all, e);
}

// Returns whether the node's input is the table's row, perhaps with added fields of known names.
static bool receives_row(const struct search *s, struct plan_node *n)
{
    while (n->n_inputs == 1) {
        n = &s->plan->nodes[n->inputs[0].node];
        if (n->kind != NODE_SOURCE && !plan_node_has(n, TRAIT_SAME_VALUE) &&
            (!plan_node_has(n, TRAIT_KEEPS_FIELDS) || plan_node_has_fn(n)))
            return false;
    }
    return n == &s->plan->nodes[s->source];
}

// Returns whether the copy's primary key consists of other columns of the table than its key.
static bool has_other_key(const struct search *s, const struct plan_table *copy)
{
    const struct pg_table *t = s->table;
    bool differs = false;
    int n_foreign = 0; // the key columns of the copy that the table lacks

    for (size_t i = 0; copy->row != NULL && i < copy->row->n_fields; i++)
        n_foreign += plan_column_is_key(copy, copy->row->fields[i].name);
    if (n_foreign == 0)
        return false;
    for (int i = 0; i < t->n_columns; i++) {
        bool is_key = plan_column_is_key(copy, bytes_str(t->columns[i].name));

        n_foreign -= is_key;
        differs = differs || is_key != (t->columns[i].key != 0);
    }
    return differs && n_foreign == 0;
}

// Fails if the table has got another key, with which a copy would lose its rows and park the new.
static int check_key(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct search s = search_new(v, &t->table);
    const char *was = buf_cstr(&t->notes[TABLE_SHAPE]), *key = "";

    if (*was == 0 || strncmp(was, t->shape, strcspn(was, "\n") + 1) == 0)
        return 0;
    for (int i = 0; i < t->table.n_columns; i++)
        if (t->table.columns[i].key != 0)
            key = arena_printf(s.arena, "%s%s%s", key, *key != 0 ? ", " : "",
                               t->table.columns[i].name);
    for (int i = s.source; i < s.plan->n_nodes; i++) {
        struct plan_node *n = &s.plan->nodes[i];

        if (n->kind == NODE_INTO && n->into.n == 0 && receives_row(&s, n) &&
            !(n->row_effects & (ROWS_REBUILT | ROWS_REKEYED)) &&
            has_other_key(&s, &s.plan->tables[n->into.table]))
            return waivers_require(
                v,
                arena_printf(
                    s.arena,
                    "the key of %s is now (%.120s), but the job's table %s has another "
                    "primary key. Restore the former key or replica identity, or deploy a "
                    "version of the job with the new key and another `name` for the source",
                    t->table.name, key, s.plan->tables[n->into.table].name),
                e);
    }
    return 0;
}

int used_columns_check(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    if (!t->table.kind->keyed)
        return 0; // an outbox waits for every column that the job reads (outbox.c)

    int rc = check_lost(v, &t->table, e);
    if (rc == 0)
        rc = check_key(v, t, e);
    if (rc == 0)
        rc = report_former(v, t, e);
    return rc == 0 ? warn(v, t, e) : rc;
}
