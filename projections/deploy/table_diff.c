// SPDX-License-Identifier: Apache-2.0
//
// Tables are compared by a join on their key, in constant memory. Whatever two correct runs may
// disagree on is ignored: operator state, columns whose default is the time or a random number, the
// last digits of floats, and rows that are due to expire. Materialized views follow from the
// tables, and are not compared.
#include "projections/deploy/table_diff.h"

#include <sqlite3.h>
#include <stdatomic.h>
#include <string.h>

#include "projections/deploy/missing_state.h"
#include "projections/deploy/version_pair_databases.h"
#include "projections/deploy/differences.h"
#include "projections/stored_numbers.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/edition_notes.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum { EXAMPLES_PER_KIND = 3, EXAMPLE_BYTES_MAX = 1000, TABLES_NAMED_MAX = 2 };

// SQL for the lowest watermark among the input topics of the attached database `file`.
#define WATERMARK(file)                                                                            \
    "(SELECT min(w) FROM (SELECT max(watermark) AS w FROM " file "._leat_offsets GROUP BY topic))"
#define PARKED(file)                                                                               \
    "SELECT topic, partition, offset, time, key FROM " file                                        \
    "._leat_parked WHERE class IS NOT 'sink'"

struct table_diff {
    struct arena arena;
    struct lineage lineage;
    struct pair pair;
    const char **reasons;  // for each operator and table: why it may differ, or NULL
    const char **vanished; // for each: a note on a vanished field that it depends on, or NULL
    int64_t parked;        // the number of records that failed in only one job version
    int64_t watermark;     // the later of the two versions' watermarks
    bool is_purged;        // whether a purge has changed the old version's past
    atomic_bool cancelled;
};

// The result of comparing one table between the old and the new job version.
struct table_result {
    const struct jobtable *table;
    const struct column **columns; // the columns that are compared
    int n_columns;
    bool by_key; // the table has the same primary key in both versions
    int64_t old_rows, new_rows, changed, only_old, only_new;
    struct buf examples;
};

// --- explanations for differences ---

static void propagate(const struct lineage *l, const char **reasons)
{
    for (bool moved = true; moved;) {
        moved = false;
        for (int i = 0; i < l->n; i++)
            for (int k = 0; reasons[i] != NULL && k < l->n; k++)
                if (reasons[k] == NULL && l->feeds[i * l->n + k]) {
                    reasons[k] = reasons[i];
                    moved = true;
                }
    }
}

static const char *kind_of(const struct lineage *l, int part)
{
    return part < l->is.n_nodes ? "operator" : "table";
}

// Returns whether an operator or table has a changed setting, such as `ttl`, that alters results.
static bool has_other_settings(const struct lineage *l, const struct differences *all, int part)
{
    for (const struct difference *d = all->items; d < all->items + all->n; d++)
        if (strcmp(d->what, kind_of(l, part)) == 0 && strcmp(d->name, lineage_name(l, part)) == 0 &&
            d->scope != SCOPE_INDEX)
            return true;
    return false;
}

// Returns whether a past in-place upgrade changed this operator or table, or removed any operator.
static bool was_upgraded(struct pair *p, const struct lineage *l, int part)
{
    return pair_int(p,
                    "SELECT 1 FROM old._leat_upgrades WHERE (what = 'operator' OR sign = '~' OR"
                    " text NOT LIKE '" TEXT_INDEX "%%') AND"
                    " (what LIKE '%%%q' AND name = %Q OR what = 'operator' AND sign = '-')",
                    kind_of(l, part), lineage_name(l, part)) != 0;
}

// Returns whether the operator uses a subject or .proto file that the old version's code lacks.
static bool has_other_schema(struct pair *p, const struct plan_node *n)
{
    for (int i = 0; i < PLAN_SCHEMAS; i++) {
        const struct plan_schema *s = plan_node_schema(n, i);

        if (s != NULL && (s->written != NULL || s->proto != NULL) && s->subject != NULL &&
            pair_int(p,
                     "SELECT 1 FROM old._leat_journal WHERE kind = 'code' AND"
                     " instr(content, CAST(%Q AS BLOB)) = 0",
                     arena_printf(p->arena, "%.*s", BYTES_FMT(s->subject->entry.text.text))))
            return true;
    }
    return false;
}

// Returns the names of the job's rules that differ between the editions of the versions, or "".
static const char *changed_rules(const struct lineage *l)
{
    return edition_differences(l->plan, l->was.edition, l->is.edition, l->arena);
}

static const char job_has_changed[] = "the job has changed";
static const char changed_in_place[] = "the old version was changed in place";

// Returns, for each operator and table, how a change to the job may have altered it, or NULL.
static const char **find_changes(struct pair *p, const struct lineage *l)
{
    const char **reasons = arena_zalloc(l->arena, ((size_t)l->n + 1) * sizeof *reasons);
    bool upgraded = pair_int(p, "SELECT 1 FROM old.sqlite_schema WHERE name = '_leat_upgrades'");
    struct differences all;

    differences_find(&l->was, &l->is, l->arena, &all);
    for (int i = 0; i < l->n; i++)
        if (l->changed[i] || has_other_settings(l, &all, i))
            reasons[i] = job_has_changed;
    propagate(l, reasons);
    for (int i = 0; i < l->n; i++)
        if (reasons[i] == NULL && upgraded && was_upgraded(p, l, i))
            reasons[i] = changed_in_place;
    for (int i = 0; i < l->is.n_nodes; i++)
        if (reasons[i] == NULL && has_other_schema(p, &l->plan->nodes[i]))
            reasons[i] = "a subject has another schema";
    propagate(l, reasons);
    return reasons;
}

static int find_reasons(struct table_diff *d, const char *new_path, const char *old_path,
                        struct err *e)
{
    const struct lineage *l = &d->lineage;
    struct missing_state missing;
    int rc = missing_state_find(l, new_path, old_path, &missing, e);

    if (rc != 0)
        return rc;
    d->reasons = find_changes(&d->pair, l);
    const bool *incomplete = lineage_incomplete(l, missing.losses);
    bool migrated = missing_state_is_migrated(new_path);
    for (int i = 0; i < l->is.n_nodes; i++)
        if (d->reasons[i] == NULL && l->plan->nodes[i].kind == NODE_CHANGES &&
            l->plan->nodes[i].changes.latest)
            d->reasons[i] = "it depends on where commits fall";
    propagate(l, d->reasons);
    for (int i = 0; i < l->n; i++)
        if (d->reasons[i] == NULL && incomplete[i] && !migrated)
            d->reasons[i] = "input records are gone";
    return 0;
}

// Returns why a table may differ between the job versions, or NULL. A record that failed in only
// one version can explain a difference in any table, but at most one missing row per table.
static const char *reason_for(const struct table_diff *d, int part, const struct table_result *c)
{
    if (d->reasons[part] != NULL)
        return d->reasons[part];
    return d->parked > 0 && c->only_old <= d->parked ? "other records are parked" : NULL;
}

// --- the statements ---

static bool is_volatile(const struct column *c)
{
    return c->fallback_expr != NULL && c->fallback_expr->is_volatile;
}

static void choose_columns(struct table_diff *d, int part, struct table_result *c)
{
    const struct sketch_table *is = &d->lineage.is.tables[part - d->lineage.is.n_nodes];
    const struct sketch_table *was = sketch_find_table(&d->lineage.was, is->name);
    const struct jobtable *t = c->table;
    int64_t n_keys = 0;

    c->columns = arena_alloc(&d->arena, (size_t)t->n_columns * sizeof(struct column *));
    for (const struct column *x = t->columns; x < t->columns + t->n_columns; x++) {
        const struct sketch_column *a = was != NULL ? sketch_find_column(was, x->name) : NULL;
        const struct sketch_column *b = sketch_find_column(is, x->name);
        int64_t found = pair_int(
            &d->pair, "SELECT 1 + (pk > 0) FROM pragma_table_info(%Q, 'old') WHERE name = %Q",
            t->name, x->name);

        if (found == 0 || x->generated || is_volatile(x) || strcmp(x->name, HIDDEN_COLUMN) == 0 ||
            (a != NULL && b != NULL && a->type != NULL && b->type != NULL &&
             strcmp(a->type, b->type) != 0))
            continue;
        c->columns[c->n_columns++] = x;
        n_keys += found == 2 && x->pk > 0;
    }
    c->by_key = n_keys == t->n_pk &&
                n_keys == pair_int(&d->pair,
                                   "SELECT count(*) FROM pragma_table_info(%Q, 'old') WHERE pk > 0",
                                   t->name);
}

// Returns an SQL condition that excludes rows (alias `a`) which are due to expire. `owner` is the
// compared table itself or, for a history table, its main table.
static const char *alive_sql(struct table_diff *d, const struct jobtable *owner,
                             const struct table_result *c)
{
    const struct jobtable *t = c->table;
    const struct column *at = t != owner ? &t->columns[t->n_columns - 1] : t->ttl_column;
    int64_t after = t != owner ? owner->history_ms : t->ttl_ms, expired_until;

    for (int i = 0; i < c->n_columns; i++)
        if (c->columns[i] == at && !__builtin_sub_overflow(d->watermark, after, &expired_until))
            return arena_printf(&d->arena, "coalesce(a.%s > %lld, 1)",
                                db_quoted(at->name, &d->arena), (long long)expired_until);
    return "1";
}

// Builds a SELECT of the new rows that the old version lacks or, with `values`, of old rows that
// are missing or changed. It yields the row, its counterpart, and whether that exists.
static void append_select(struct table_diff *d, const struct table_result *c, bool values,
                          const char *alive, struct buf *sql)
{
    const char *table = db_quoted(c->table->name, &d->arena),
               *key = db_quoted(c->table->pk_names[0], &d->arena);

    buf_append_str(sql, "SELECT ");
    for (int i = 0; i < 2 * c->n_columns; i++)
        buf_printf(sql, "%c.%s, ", i < c->n_columns ? 'a' : 'b',
                   db_quoted(c->columns[i % c->n_columns]->name, &d->arena));
    buf_printf(sql, "b.%s NOTNULL FROM %s.%s a LEFT JOIN %s.%s b ON 1", key,
               values ? "old" : "main", table, values ? "main" : "old", table);
    for (int i = 0; i < c->table->n_pk; i++) {
        const char *name = db_quoted(c->table->pk_names[i], &d->arena);

        // The versions may differ in the column's affinity. It must neither rule out the index, nor
        // make the values equal.
        if (c->table->columns[c->table->pk[i]].type == LOGICAL_ANY)
            buf_printf(sql, " AND b.%s = +a.%s AND +b.%s = +a.%s", name, name, name, name);
        else
            buf_printf(sql, " AND b.%s = a.%s", name, name);
    }
    buf_printf(sql, " WHERE %s AND (b.%s ISNULL", alive, key);
    for (int i = 0; values && i < c->n_columns; i++) {
        const char *x = db_quoted(c->columns[i]->name, &d->arena);

        buf_printf(sql, " OR +a.%s IS NOT +b.%s", x, x);
        if (c->columns[i]->type == LOGICAL_REAL || c->columns[i]->type == LOGICAL_ANY)
            buf_printf(sql,
                       " AND NOT (typeof(a.%s) = 'real' AND typeof(b.%s) = 'real' AND"
                       " abs(a.%s - b.%s) < 1e-9 * abs(a.%s))",
                       x, x, x, x, x);
    }
    buf_append_byte(sql, ')');
}

// --- comparing ---

// Appends a row as a string that contains a JSON object. Its cells begin at column `first`.
static int put_row(struct table_result *c, const char *name, struct db_stmt *s, int first,
                   struct err *e)
{
    struct buf row = BUF_EMPTY, cut = BUF_EMPTY;
    struct arena a;
    int rc = 0;

    arena_init(&a);
    buf_append_byte(&row, '{');
    for (int i = 0; i < c->n_columns && rc == 0; i++) {
        struct value v;

        rc = cell_read(s, first + i, c->columns[i], &a, &v, e);
        if (rc == 0)
            rc = cell_show(&v, c->columns[i], &a, e);
        json_put_name(&row, c->columns[i]->name);
        if (rc == 0 && value_write_json(&v, &row, NULL) != 0)
            buf_append_str(&row, "null");
    }
    json_put_close(&row, '}');
    buf_append_cut(&cut, buf_bytes(&row), EXAMPLE_BYTES_MAX);
    json_put_bytes(&c->examples, name, buf_bytes(&cut));
    buf_deinit(&cut);
    buf_deinit(&row);
    arena_deinit(&a);
    return rc;
}

static int count_row(struct table_result *c, struct db_stmt *s, bool of_old, struct err *e)
{
    bool both = db_column_int(s, 2 * c->n_columns) != 0;
    int64_t *count = both ? &c->changed : of_old ? &c->only_old : &c->only_new;

    if (++*count > EXAMPLES_PER_KIND)
        return 0;
    json_put_open(&c->examples, NULL, '{');
    int rc = put_row(c, of_old ? "old" : "new", s, 0, e);
    if (rc == 0 && both)
        rc = put_row(c, "new", s, c->n_columns, e);
    json_put_close(&c->examples, '}');
    return rc;
}

static void count_rows(struct table_diff *d, struct table_result *c, bool of_old, const char *alive)
{
    struct err *e = &d->pair.err;
    struct buf sql = BUF_EMPTY;
    struct db_stmt *s = NULL;

    if (e->code != 0)
        return;
    append_select(d, c, of_old, alive, &sql);
    int rc = db_prepare(d->pair.db, buf_cstr(&sql), &s, e);
    while (rc == 0 && (rc = db_next(s, e)) == 1)
        rc = count_row(c, s, of_old, e);
    db_stmt_free(s);
    buf_deinit(&sql);
    e->code = rc;
}

static void compare_rows(struct table_diff *d, const struct jobtable *owner, struct table_result *c)
{
    static const char count[] = "SELECT count(*) FROM %s.\"%w\" a WHERE %s";
    const char *alive = alive_sql(d, owner, c);

    c->old_rows = pair_int(&d->pair, count, "old", c->table->name, alive);
    c->new_rows = pair_int(&d->pair, count, "main", c->table->name, alive);
    if (!c->by_key) {
        c->only_old = c->old_rows > c->new_rows ? c->old_rows - c->new_rows : 0;
        c->only_new = c->new_rows > c->old_rows ? c->new_rows - c->old_rows : 0;
        return;
    }
    count_rows(d, c, true, alive);
    if (c->new_rows != c->old_rows - c->only_old)
        count_rows(d, c, false, alive);
}

// Lists the columns whose values were not compared. Without a common key, only rows are counted.
static void write_skipped(const struct table_result *c, struct buf *json)
{
    const struct jobtable *t = c->table;
    int next = 0;

    json_put_open(json, "columns_not_compared", '[');
    for (const struct column *x = t->columns; x < t->columns + t->n_columns; x++)
        if (c->by_key && next < c->n_columns && c->columns[next] == x)
            next++;
        else if (strcmp(x->name, HIDDEN_COLUMN) != 0)
            json_put_text(json, NULL, x->name);
    json_put_close(json, ']');
}

static void write_table(const struct table_result *c, const char *reason, struct buf *json)
{
    bool differs = c->changed + c->only_old + c->only_new > 0;

    json_put_open(json, NULL, '{');
    json_put_text(json, "table", c->table->name);
    json_put_int(json, "old_rows", c->old_rows);
    json_put_int(json, "new_rows", c->new_rows);
    json_put_bool(json, "differs", differs);
    json_put_int(json, "changed", c->changed);
    json_put_int(json, "only_old", c->only_old);
    json_put_int(json, "only_new", c->only_new);
    json_put_text(json, "explanation", differs ? reason : NULL);
    write_skipped(c, json);
    json_put_open(json, "examples", '[');
    buf_append_bytes(json, buf_bytes(&c->examples));
    buf_append_str(json, "]}");
}

int table_diff_run(struct table_diff *d, struct buf *json, struct buf *unexplained, struct err *e)
{
    const struct lineage *l = &d->lineage;
    int n_unexplained = 0;

    buf_append_byte(json, '[');
    for (int i = 0; d->pair.err.code == 0 && i < 2 * l->ddl.n_tables; i++) {
        const struct jobtable *owner = &l->ddl.tables[i / 2];
        struct table_result c = {.table = i % 2 == 0 ? owner : owner->history};
        int part = l->is.n_nodes + i / 2;

        if (c.table == NULL || owner->view != NULL ||
            !pair_int(&d->pair,
                      "SELECT 1 FROM old.sqlite_schema WHERE type = 'table' AND name = %Q",
                      c.table->name))
            continue;
        choose_columns(d, part, &c);
        compare_rows(d, owner, &c);
        const char *vanished = d->vanished[part];
        const char *reason = vanished != NULL ? NULL : reason_for(d, part, &c);
        long long differ = c.changed + c.only_old + c.only_new;
        if (d->pair.err.code == 0)
            write_table(&c, reason, json);
        if (differ > 0 && reason == NULL && n_unexplained++ < TABLES_NAMED_MAX)
            buf_printf(unexplained, "%s%lld of %lld row%s of table %s%s",
                       n_unexplained > 1 ? ", " : "", differ, COUNTED(c.old_rows + c.only_new),
                       c.table->name, vanished != NULL ? vanished : "");
        buf_deinit(&c.examples);
    }
    json_put_close(json, ']');
    if (n_unexplained > TABLES_NAMED_MAX)
        buf_printf(unexplained, " and rows of %d more", n_unexplained - TABLES_NAMED_MAX);
    int rc = pair_close(&d->pair, e);
    d->pair.db = NULL;
    return rc;
}

// --- opening and closing ---

static int is_cancelled(void *arg)
{
    return atomic_load(&((struct table_diff *)arg)->cancelled);
}

struct table_diff *table_diff_open(const struct plan *p, const char *new_path, const char *old_path,
                                   const char *const *vanished)
{
    struct table_diff *d = heap_zalloc(sizeof *d);
    struct err *e = &d->pair.err;

    arena_init(&d->arena);
    pair_open(&d->pair, new_path, old_path, DB_READER, &d->arena);
    // This first read of both databases also starts their snapshots.
    d->parked =
        pair_int(&d->pair, "SELECT count(*) FROM (%s EXCEPT %s)", PARKED("old"), PARKED("main")) +
        pair_int(&d->pair, "SELECT count(*) FROM (%s EXCEPT %s)", PARKED("main"), PARKED("old"));
    d->watermark =
        pair_int(&d->pair, "SELECT coalesce(max(w), %lld) FROM (SELECT %s AS w UNION SELECT %s)",
                 (long long)INT64_MIN, WATERMARK("old"), WATERMARK("main"));
    d->is_purged = pair_int(&d->pair, "SELECT " NUMBER_SQL("old", PURGED_TO, "NULL") " > 1");
    if (e->code != 0 || missing_state_lineage(&d->lineage, p, old_path, &d->arena, e) != 0 ||
        find_reasons(d, new_path, old_path, e) != 0)
        return d;
    d->vanished = arena_zalloc(&d->arena, ((size_t)d->lineage.n + 1) * sizeof *d->vanished);
    for (int i = 0; vanished != NULL && i < p->n_nodes; i++)
        if (vanished[i] != NULL && d->vanished[i] == NULL) { // the first use is the one to name
            d->vanished[i] = arena_printf(&d->arena, " (%s)", vanished[i]);
            propagate(&d->lineage, d->vanished);
        }
    sqlite3_progress_handler(db_handle(d->pair.db), 1000, is_cancelled, d);
    return d;
}

const char *table_diff_edition_change(struct table_diff *d)
{
    const struct lineage *l = &d->lineage;
    const char *rules = changed_rules(l);

    return rules[0] == 0 ? NULL
                         : arena_printf(&d->arena, "from %d to %d (%s)", l->was.edition,
                                        l->is.edition, rules);
}

bool table_diff_is_purged(const struct table_diff *d)
{
    return d->is_purged;
}

void table_diff_cancel(struct table_diff *d)
{
    atomic_store(&d->cancelled, true);
}

void table_diff_free(struct table_diff *d)
{
    if (d == NULL)
        return;
    db_close(d->pair.db);
    arena_deinit(&d->arena);
    heap_free(d);
}

// --- whether outputs have changed ---

// Returns whether plan `own` has an operator that writes `topic` and is changed or new in it.
static bool writes_differently(const struct sketch *own, const struct sketch *other,
                               const char **reasons, const char *topic, struct arena *a)
{
    for (int i = 0; i < own->n_nodes; i++) {
        const struct sketch_node *n = &own->nodes[i];
        const char *to =
            strcmp(n->kind, "to") == 0 ? json_get_text(&n->config, "topic", NULL, a) : NULL;
        int twin = sketch_find_node(other, n->id);

        if (to != NULL && strcmp(to, topic) == 0 &&
            (twin < 0 || other->nodes[twin].meaning != n->meaning ||
             (reasons != NULL && reasons[i] != NULL)))
            return true;
    }
    return false;
}

// Compares `p` with the plan in `old_path`, and sets *reasons to the result of find_changes.
static int trace_changes(struct lineage *l, const struct plan *p, const char *old_path,
                         struct arena *a, const char ***reasons, struct err *e)
{
    struct pair pair;
    int rc = missing_state_lineage(l, p, old_path, a, e);

    if (rc != 0)
        return rc;
    pair_open(&pair, old_path, old_path, DB_READER, a);
    *reasons = find_changes(&pair, l);
    return pair_close(&pair, e);
}

int table_diff_changes(const struct plan *p, const char *old_path, struct arena *a,
                       struct version_changes *out, struct err *e)
{
    const char **reasons = NULL;
    int rc = trace_changes(&out->lineage, p, old_path, a, &reasons, e);
    bool has_other_rules = rc == 0 && changed_rules(&out->lineage)[0] != 0;

    out->was_upgraded = false;
    out->is_edited = arena_zalloc(a, (size_t)p->n_nodes + 1);
    out->may_differ = arena_zalloc(a, (size_t)p->n_nodes + 1);
    for (int i = 0; i < p->n_nodes && rc == 0; i++) {
        out->is_edited[i] = reasons[i] == job_has_changed;
        out->may_differ[i] = reasons[i] != NULL || has_other_rules;
        out->was_upgraded = out->was_upgraded || reasons[i] == changed_in_place;
    }
    return rc;
}

int table_diff_own_input(const struct plan *p, const char *old_path, struct buf *topic,
                         struct err *e)
{
    const char **reasons = NULL;
    struct lineage l;
    struct arena a;

    arena_init(&a);
    int rc = trace_changes(&l, p, old_path, &a, &reasons, e);
    for (const struct plan_node *n = p->nodes; rc == 0 && n < p->nodes + p->n_nodes; n++)
        if (topic->n == 0 && n->kind == NODE_SOURCE && n->source.outbox.table == NULL &&
            n->source.postgres.address == NULL && !plan_is_entity_source(n) &&
            (writes_differently(&l.is, &l.was, reasons, n->source.topic, &a) ||
             writes_differently(&l.was, &l.is, NULL, n->source.topic, &a)))
            buf_append_str(topic, n->source.topic);
    arena_deinit(&a);
    return rc;
}

bool table_diff_has_same_outputs(const struct plan *p, const char *old_path)
{
    const char **reasons = NULL;
    struct lineage l;
    struct arena a;

    arena_init(&a);
    bool same = trace_changes(&l, p, old_path, &a, &reasons, &(struct err){0}) == 0;
    for (int i = 0; same && i < p->n_nodes; i++)
        same = p->nodes[i].kind != NODE_TO || reasons[i] == NULL;
    arena_deinit(&a);
    return same;
}
