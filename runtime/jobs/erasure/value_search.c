// SPDX-License-Identifier: Apache-2.0
//
// A full scan of one snapshot of a job database for erased values. Tables and columns come from
// SQLite's schema, so none can be left out. A preview sees the rows as the purge would leave them.
#include "runtime/jobs/erasure/record_sweep.h"

#include "projections/inspect/space_usage.h"
#include "projections/jobfile_internal.h"
#include "projections/search/search_layout.h"
#include "projections/views/view_stage.h"
#include "runtime/plan/editions/recompute_advice.h"

enum { PROGRESS_ROWS = 4096, KEY_BYTES_MAX = 80 };

#define ROW_ADVICE                                                                                 \
    "These rows have an erased value, or depend on one. Have the job delete them, or %s to "       \
    "compute them from the redacted events; then purge again."
#define DELIVERY_ADVICE                                                                            \
    "These deliveries are still queued, and may have the data. Let the sink send them (see "       \
    "`leat outbox`), retry or skip failed ones with `leat dlq`, and purge again."
#define PARKED_ADVICE                                                                              \
    "These records may have the data. Retry or skip them with `leat dlq`, and purge again."
#define STATE_ADVICE                                                                               \
    "Its state keeps keys and values until event time has passed them, and sometimes longer: "     \
    "`:dedupe` deletes ids in spans of at least an hour, and parked records delay deletions."
#define REPLAY_ADVICE                                                                              \
    "Replays need the job's earlier code, and the keys and edits of records that were parked. "    \
    "They expire after their input has; purge again then."

struct searched_column {
    const char *name;
    bool is_key;
    int literal; // the result column with its SQL literal, or 0 if the trial has found nothing
};

struct table_search;

// What is special about a system table.
struct system_search {
    const char *table, *kind, *advice;
    row_rule *rule;
    // Adjusts the note for the row. Returns 1 if the row is reported even without a match.
    int (*inspect)(struct table_search *t, struct purge_note *note, struct err *e);
};

struct table_search {
    struct sweep *sweep;
    const char *table;
    struct purge_note note;
    struct system_search system;
    bool is_system, is_history, is_state, is_entity, shows_keys;
    struct searched_column *columns;
    int n_columns; // the result column with this index is the row's key
    struct row_edit edit;
    struct arena arena;
};

static const char *text_at(struct db_stmt *row, int i)
{
    return (const char *)db_column_text(row, i).p;
}

// Returns a cell as it is after the row's edit.
static struct bytes cell_at(const struct table_search *t, int i)
{
    bool is_edited = i < EDIT_COLUMNS_MAX && (t->edit.changed >> i & 1) != 0;

    return is_edited ? t->edit.cells[i] : db_column_blob(t->edit.row, i);
}

// --- system tables ---

static int inspect_delivery(struct table_search *t, struct purge_note *note, struct err *e)
{
    enum { SEQ, SINK, OPTIONS = 5, TOPIC = 9, PARTITION, OFFSET, PARKED_ID = 16 };
    struct sweep *s = t->sweep;
    struct db_stmt *row = t->edit.row;
    struct parked_row at = {.id = db_column_int(row, PARKED_ID),
                            .topic = db_column_text(row, TOPIC),
                            .partition = (int32_t)db_column_int(row, PARTITION),
                            .offset = db_column_int(row, OFFSET)};
    struct erased_cell mark = {t->table, "", cell_at(t, SEQ), BYTES_NULL};
    struct row_edit letter = {.db = s->reader};
    struct row_cause cause = {0};
    int rc = 0;

    note->name = text_at(row, SINK);
    note->item = arena_printf(&s->arena, "delivery %s", text_at(row, SEQ));
    if (s->purge->is_preview && at.id != 0)
        rc = db_query_first(s->reader, "SELECT * FROM _leat_parked WHERE id = ?1",
                            DB_ARGS(db_int(at.id)), &letter.row, e);
    if (rc == 1)
        rc = rule_for_parked(s, &letter, e);
    db_stmt_free(letter.row);
    note->count = !letter.skips;
    // Short and ambiguous values do not become findings, so the delivery itself becomes one.
    struct bytes record = sweep_delivery_record(s, cell_at(t, OPTIONS));
    bool may_have_value =
        erased_values_too_short(s->values) > 0 || erased_values_match(s->values, record);
    for (int i = 0; i < t->n_columns && !may_have_value; i++)
        may_have_value =
            db_column_type(row, i) != DB_INT && erased_values_match(s->values, cell_at(t, i));
    if (rc == 0 && may_have_value)
        rc = sweep_find_cause(s, &at, &cause, e);
    if (rc != 0)
        return rc;
    if (cause.is_covered)
        erased_values_add_cell(s->values, &mark);
    bool is_marked = erased_values_find_cell(s->values, &mark);
    return sweep_find(s, record) || is_marked ||
           (s->commands == NULL && db_column_int(row, SEQ) <= s->last_delivery);
}

// Returns 1 if a covered event has caused the row, and the row keeps any value. Its cells become
// findings. What the job has made of the event may also have a short number.
static int mark_parked(struct table_search *t, const struct parked_row *r, struct err *e)
{
    struct sweep *s = t->sweep;
    struct row_cause cause = {0};
    int rc = erased_values_size(s->values) > 0 || erased_values_too_short(s->values) > 0
                 ? sweep_find_cause(s, r, &cause, e)
                 : 0;

    for (int i = 0; i < t->n_columns && rc >= 0; i++) {
        const char *name = t->columns[i].name;
        bool is_contents = strcmp(name, "value") == 0 || strcmp(name, "edited") == 0;
        if (!is_contents && strcmp(name, "key") != 0 && strcmp(name, "message") != 0)
            continue;
        struct erased_cell mark = {t->table, "", bytes_str(sweep_parked_id(s, r->id)),
                                   cell_at(t, i)};
        if (cause.is_covered && mark.value.n > 0 && !bytes_eq(mark.value, cause.record.value) &&
            (erased_values_match_tied(s->values, mark.value) ||
             (is_contents && erased_values_too_short(s->values) > 0)))
            erased_values_add_cell(s->values, &mark);
        rc |= erased_values_find_cell(s->values, &mark);
    }
    return rc;
}

static int inspect_parked(struct table_search *t, struct purge_note *note, struct err *e)
{
    enum { KEY = 2 };
    struct sweep *s = t->sweep;
    struct parked_row r = parked_read(t->edit.row);
    struct batch_record record = {.headers = r.headers, .n_headers = r.n_headers};
    int rc = s->commands != NULL ? mark_parked(t, &r, e) : 1;

    if (rc < 0)
        return rc;
    note->item = sweep_parked_id(s, r.id);
    note->count = !t->edit.skips;
    if (r.state == PARKED_SKIPPED) {
        note->kind = "skipped";
        note->advice = REPLAY_ADVICE;
        return rc && cell_at(t, KEY).n > 0;
    }
    if (!bytes_eq_str(r.entry, EVENTS_ENTRY) || sweep_header(s, &record, EVENT_HEADER_ERASE).n == 0)
        return rc;
    note->kind = "erasure";
    note->advice = "These parked events erase an entity, which takes effect when they are applied. "
                   "Fix the job, retry them with `leat dlq`, and purge again.";
    return 1;
}

static int inspect_journal(struct table_search *t, struct purge_note *note, struct err *e)
{
    enum { KIND = 1, SUBJECT = 5, CONTENT };
    struct bytes key = sweep_subject_key(t->sweep, cell_at(t, SUBJECT));
    bool has_edit = (bytes_eq_str(cell_at(t, KIND), "edit") ||
                     bytes_eq_str(cell_at(t, KIND), "inherited-edit")) &&
                    cell_at(t, CONTENT).n > 0 && !bytes_eq_str(cell_at(t, CONTENT), CLEARED_TEXT);

    (void)note, (void)e;
    return t->sweep->commands == NULL ? has_edit || key.n > 0 : sweep_find(t->sweep, key);
}

static int inspect_batch(struct table_search *t, struct purge_note *note, struct err *e)
{
    (void)e;
    note->name = text_at(t->edit.row, 1);
    return t->sweep->commands == NULL && !t->sweep->purge->is_preview &&
           db_column_int(t->edit.row, 0) <= t->sweep->last_batch;
}

static int inspect_mirror_key(struct table_search *t, struct purge_note *note, struct err *e)
{
    enum { MIRROR, KEY, CHANGE };
    struct sweep *s = t->sweep;
    int rc =
        db_query_text(s->reader, "SELECT coalesce(max(sink), ?2) FROM _leat_mirrors WHERE id = ?1",
                      DB_ARGS(db_int(db_column_int(t->edit.row, MIRROR)), db_str(t->table)),
                      &s->arena, &note->name, e);

    return rc < 0 ? rc
                  : s->commands == NULL && db_column_int(t->edit.row, CHANGE) <= s->last_change;
}

// An unfinished backfill has the keys of rows, which may have been deleted since.
static int inspect_meta(struct table_search *t, struct purge_note *note, struct err *e)
{
    note->item = text_at(t->edit.row, 0);
    if (t->sweep->commands != NULL || !bytes_starts(cell_at(t, 0), BYTES_LIT("backfill:")))
        return 0;
    return db_query_exists(t->edit.db,
                           "SELECT 1 FROM json_each(iif(json_valid(?1), ?1, NULL))"
                           " WHERE key IN ('after', 'last', 'error') AND value <> ''",
                           DB_ARGS(db_text(cell_at(t, 1))), e);
}

// The purge clears these tables without a rule.
static int inspect_cleared(struct table_search *t, struct purge_note *note, struct err *e)
{
    (void)e;
    note->count = !t->sweep->purge->is_preview;
    return 0;
}

static const struct system_search system_searches[] = {
    {"_leat_results", "results",
     "These results are of commands that no erasure covers, or have a value outside of the "
     "`personal` fields. They expire after `keep_results`, but their events stay.",
     rule_for_result, NULL},
    {"_leat_parked", "parked", PARKED_ADVICE, rule_for_parked, inspect_parked},
    {"_leat_journal", "journal", REPLAY_ADVICE, rule_for_journal, inspect_journal},
    {"_leat_deliveries", "deliveries", DELIVERY_ADVICE, NULL, inspect_delivery},
    {"_leat_mirror_keys", "deliveries", DELIVERY_ADVICE, NULL, inspect_mirror_key},
    {"_leat_meta", "metadata",
     "The job's code, or the position or error of a backfill, may have the data. Change the code "
     "or repeat the backfill, and purge again.",
     NULL, inspect_meta},
    {"_leat_batches", "unpublished",
     "These batches may have the data. Purge again when `leat outbox` no longer shows them.", NULL,
     inspect_batch},
    {"_leat_rulings", "table", "These actions are new. Purge again.", rule_for_action, NULL},
    {"_leat_late", "table", "These samples are new. Purge again.", NULL, inspect_cleared},
    {"_leat_sinks", "table", "A receiver has just quoted a value in an error. Purge again.", NULL,
     inspect_cleared},
};

// --- any table ---

// Gives the table the kind and the name by which users know it.
static void classify(struct table_search *t)
{
    const struct plan *p = t->sweep->plan;
    const char **ids = arena_alloc(&t->arena, ((size_t)p->n_nodes + 1) * sizeof *ids);
    const char *advice = arena_printf(&t->arena, ROW_ADVICE, recompute_advice(p));

    t->note = (struct purge_note){PURGE_KEPT, "table", t->table, 1, NULL, advice};
    for (int i = 0; i < p->n_tables; i++) {
        const char *name = p->tables[i].name;
        const char *stage = arena_printf(&t->arena, VIEW_STAGE_PREFIX "%s_", name);
        const char *number =
            bytes_starts(bytes_str(t->table), bytes_str(stage)) ? t->table + strlen(stage) : "-";
        t->is_history = strcmp(t->table, arena_printf(&t->arena, "%s__history", name)) == 0;
        t->shows_keys = t->is_history || strcmp(t->table, name) == 0;
        if (t->shows_keys || number[strspn(number, "0123456789")] == 0) {
            t->note.kind = t->is_history ? "history" : p->tables[i].select ? "view" : "table";
            t->note.name = name;
            return;
        }
    }
    for (int i = 0; i < p->n_nodes; i++)
        ids[i] = p->nodes[i].id;
    const char *id = space_usage_operator(ids, (size_t)p->n_nodes, t->table);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_entity *entity = plan_node_entity(&p->nodes[i]);
        if (ids[i] != id)
            continue;
        t->is_state = true;
        t->is_entity = t->shows_keys = entity != NULL;
        t->note.kind = entity != NULL ? "entity" : "operator";
        t->note.name = entity != NULL ? entity->name : id;
        if (entity != NULL)
            t->note.advice = "These entities have an erased value from events or fields that no "
                             "erasure covers. Erase those too, and purge again.";
        return;
    }
    t->is_system = true;
    t->note.advice = "The job still needs these rows, which have an erased value. Look at them "
                     "with `leat query`, and purge again when they are gone.";
    for (size_t i = 0; i < ARRAY_LEN(system_searches); i++) {
        if (strcmp(t->table, system_searches[i].table) != 0)
            continue;
        t->system = system_searches[i];
        t->shows_keys = t->system.rule != NULL;
        t->note.kind = t->system.kind;
        t->note.advice = t->system.advice;
    }
}

// Selects the stored columns, the key as in struct erased_cell, and the literals that are needed.
static int prepare(struct table_search *t, struct err *e)
{
    static const char columns[] =
        "SELECT name, pk, count(*) OVER () FROM pragma_table_xinfo(?1) WHERE hidden <> 2";
    static const char key[] =
        "SELECT coalesce(group_concat(printf('quote(\"%w\")', name), ' || '','' || '), '''''')"
        " FROM (SELECT name FROM pragma_table_xinfo(?1) WHERE pk AND ?2 AND name <> ?3 ORDER BY "
        "pk)";
    const char *left_out = t->is_history ? "valid_from" : t->is_entity ? "win" : "";
    const struct db_arg *args = DB_ARGS(db_str(t->table), db_int(t->shows_keys), db_str(left_out));
    struct buf sql = BUF_EMPTY;
    struct db_stmt *c = NULL;
    int rc = db_query_first(t->edit.db, columns, args, &c, e);

    if (rc == 1)
        t->columns = arena_alloc(&t->arena, (size_t)db_column_int(c, 2) * sizeof *t->columns);
    buf_append_str(&sql, "SELECT ");
    for (; rc == 1; rc = db_next(c, e)) {
        const char *name = arena_strdup(&t->arena, text_at(c, 0));
        t->columns[t->n_columns++] = (struct searched_column){name, db_column_int(c, 1) > 0, 0};
        buf_printf(&sql, "%s, ", db_quoted(name, &t->arena));
    }
    db_stmt_free(c);
    if (rc == 0)
        rc = db_query_append(t->edit.db, key, args, &sql, e);
    for (int i = 0, last = t->n_columns; i < t->n_columns; i++) {
        if (!erased_values_has_cells(t->sweep->values, t->table, t->columns[i].name))
            continue;
        t->columns[i].literal = ++last;
        buf_printf(&sql, ", quote(%s)", db_quoted(t->columns[i].name, &t->arena));
    }
    buf_printf(&sql, " FROM %s", db_quoted(t->table, &t->arena));
    if (rc >= 0)
        rc = db_prepare(t->edit.db, buf_cstr(&sql), &t->edit.row, e);
    buf_deinit(&sql);
    return rc;
}

static bool search_cell(struct table_search *t, int i)
{
    struct sweep *s = t->sweep;
    struct db_stmt *row = t->edit.row;
    const struct searched_column *c = &t->columns[i];
    bool is_marked =
        c->literal != 0 &&
        erased_values_find_cell(s->values, &(struct erased_cell){t->table, c->name,
                                                                 db_column_text(row, t->n_columns),
                                                                 db_column_text(row, c->literal)});

    // leat's own integers are times and positions. Only the trial knows which versions will stay.
    if ((t->is_system && db_column_type(row, i) == DB_INT) ||
        (t->is_history && s->purge->is_preview && !is_marked && s->erasures.n > 0))
        return is_marked;
    return sweep_find(s, cell_at(t, i)) || is_marked;
}

// Tests whether a cell is the id of one of the round's entities.
static bool has_erased_id(const struct table_search *t)
{
    for (int i = 0; i < t->n_columns; i++)
        if (db_column_type(t->edit.row, i) != DB_INT &&
            hashmap_get(&t->sweep->erasures, cell_at(t, i)) != NULL)
            return true;
    return false;
}

static bool has_any_value(struct table_search *t, int i)
{
    return db_column_type(t->edit.row, i) != DB_INT &&
           erased_values_match_tied(t->sweep->values, cell_at(t, i));
}

// Returns the row's key and the columns that pass the test, or NULL if none does.
static const char *describe_row(struct table_search *t, bool (*test)(struct table_search *, int))
{
    struct sweep *s = t->sweep;
    const char *columns = NULL;
    bool shows_key = t->shows_keys;

    for (int i = 0; i < t->n_columns; i++) {
        const char *name = t->columns[i].name;
        if (!test(t, i))
            continue;
        columns = columns == NULL ? name : arena_printf(&s->arena, "%s, %s", columns, name);
        shows_key = shows_key && !t->columns[i].is_key;
    }
    if (columns == NULL)
        return NULL;
    struct bytes key = db_column_text(t->edit.row, t->n_columns);
    if (shows_key && key.n > 0 && key.n <= KEY_BYTES_MAX &&
        !erased_values_match_tied(s->values, key))
        return arena_printf(&s->arena, "%.*s (%s)", BYTES_FMT(key), columns);
    return arena_printf(&s->arena, "(%s)", columns);
}

// Notes a row that has no distinct value. Each round does so, since nothing is stored about it.
static void note_ambiguous(struct table_search *t)
{
    struct sweep *s = t->sweep;
    bool is_tied = (s->is_ambiguous || erased_values_too_short(s->values) > 0) && !t->is_system &&
                   !(t->is_history && s->purge->is_preview) && has_erased_id(t);
    const char *item = is_tied ? describe_row(t, has_any_value) : NULL;

    if (item != NULL)
        purge_note(s->purge, &(struct purge_note){PURGE_OUTSIDE, "possible_copy", t->note.name, 1,
                                                  item, POSSIBLE_COPY_ADVICE});
    else
        sweep_note_ambiguous(s, t->note.name);
}

static int search_row(struct table_search *t, struct err *e)
{
    enum { ENTITY_ID = 2 };
    struct sweep *s = t->sweep;
    struct purge_note note = t->note;

    s->is_ambiguous = false;
    t->edit.changed = 0;
    t->edit.skips = false;
    if (s->purge->is_preview && t->is_entity && hashmap_get(&s->erasures, cell_at(t, ENTITY_ID)))
        return 0;
    int rc = s->purge->is_preview && t->system.rule != NULL ? t->system.rule(s, &t->edit, e) : 0;
    if (rc == 0 && t->system.inspect != NULL)
        rc = t->system.inspect(t, &note, e);
    const char *item = rc >= 0 ? describe_row(t, search_cell) : NULL;
    if (rc < 0 || note.count == 0)
        return rc < 0 ? rc : 0;
    note.item = note.item != NULL ? note.item : item;
    if (rc == 0 && item == NULL)
        note_ambiguous(t);
    else if (s->reports)
        purge_note(s->purge, &note);
    return 0;
}

// Counts the table's rows into *rows. Unless `total` is -1, it also searches them.
static int search_table(struct sweep *s, const char *name, int64_t *rows, int64_t total,
                        struct err *e)
{
    struct table_search t = {.sweep = s, .table = name, .edit.db = s->reader};
    int64_t n = 0;
    int rc = 0;

    classify(&t);
    bool is_needed = erased_values_size(s->values) > 0 || t.system.inspect != NULL;
    bool is_unsearched = t.is_state && s->commands == NULL;
    if ((is_needed || is_unsearched) && total < 0) {
        rc = db_query_int(
            s->reader, arena_printf(&t.arena, "SELECT count(*) FROM %s", db_quoted(name, &t.arena)),
            &n, e);
        *rows += is_needed ? n : 0;
        if (is_unsearched && n > 0)
            purge_note(s->purge, &(struct purge_note){PURGE_OUTSIDE, t.note.kind, t.note.name, n,
                                                      NULL, STATE_ADVICE});
    } else if (is_needed) {
        for (rc = prepare(&t, e); rc == 0 && (rc = db_next(t.edit.row, e)) == 1;) {
            arena_reset(&s->arena);
            rc = search_row(&t, e);
            if (rc == 0 && ++*rows % PROGRESS_ROWS == 0)
                rc = purge_progress(s->purge, *rows, total, e);
        }
    }
    db_stmt_free(t.edit.row);
    arena_deinit(&t.arena);
    return rc == 0 ? 0 : err_wrap(e, rc, "cannot search the table %s", name);
}

int sweep_search(struct sweep *s, struct err *e)
{
    struct db_stmt *tables = NULL;
    int64_t total = 0, done = 0;
    int rc = db_begin(s->reader, e);

    if (rc == 0)
        rc = db_prepare(s->reader, // a search index has only copies of the rows of its table
                        "SELECT name FROM sqlite_schema WHERE type = 'table'"
                        " AND name NOT GLOB '" SEARCH_PREFIX "*' ORDER BY 1",
                        &tables, e);
    while (rc == 0 && (rc = db_next(tables, e)) == 1)
        rc = search_table(s, text_at(tables, 0), &total, -1, e);
    while (rc == 0 && (rc = db_next(tables, e)) == 1)
        rc = search_table(s, text_at(tables, 0), &done, total, e);
    db_stmt_free(tables);
    db_rollback(s->reader);
    return rc;
}
