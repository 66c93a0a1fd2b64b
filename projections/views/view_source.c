// SPDX-License-Identifier: Apache-2.0
#define SQLITE_ENABLE_PREUPDATE_HOOK
#include "projections/views/view_source.h"

#include <math.h>
#include <strings.h>

#include "projections/tables/computed_columns.h"
#include "projections/tables/hook.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"

#define ITEMS_KEPT 8192 // larger arrays are freed when they are emptied

// --- describing the images ---

static int cell_named(const struct view_source *s, const char *name)
{
    for (int i = 1; i < s->n_cells; i++)
        if (strcasecmp(s->columns[i].name, name) == 0)
            return i;
    return -1;
}

static bool is_used(const struct view_stages *stages, const char *table, const char *column)
{
    for (int i = 0; i < stages->n_stages; i++) {
        for (int k = 0; k < stages->stages[i].n_inputs; k++) {
            const struct view_input *input = &stages->stages[i].inputs[k];

            for (int c = 0; strcasecmp(input->table, table) == 0 && c < input->n_columns; c++)
                if (strcasecmp(input->columns[c], column) == 0)
                    return true;
        }
    }
    return false;
}

// Adds the column in the current row of the statement in view_source_describe.
static void add_column(struct view_source *s, struct db *db, struct db_stmt *row, struct arena *a)
{
    struct view_column *c = &s->columns[s->n_cells];
    const char *collation = NULL;

    c->name = (const char *)arena_copy(a, db_column_text(row, 0)).p;
    c->storage = (const char *)arena_copy(a, db_column_text(row, 1)).p;
    (void)sqlite3_table_column_metadata(db_handle(db), "main", s->table, c->name, NULL, &collation,
                                        NULL, NULL, NULL);
    if (view_collation_named(collation) != VIEW_BINARY)
        c->collation = arena_strdup(a, collation);
    s->from[s->n_cells++] = (struct view_source_column){
        .origin = (int)db_column_int(row, 2),
        .storage = strcasecmp(c->storage, "REAL") == 0      ? SQLITE_FLOAT
                   : strncasecmp(c->storage, "INT", 3) == 0 ? SQLITE_INTEGER
                                                            : 0};
}

// Adds the primary key and the used columns.
static int add_columns(struct view_source *s, struct db *db, const struct view_stages *stages,
                       struct arena *a, struct err *e)
{
    struct db_stmt *row;
    int rc = db_prepare(db,
                        "SELECT name, type, cid, pk, count(*) OVER ()"
                        " FROM pragma_table_xinfo(?1) ORDER BY pk = 0, pk, cid",
                        &row, e);

    if (rc < 0)
        return rc;
    db_bind_str(row, 1, s->table);
    while ((rc = db_next(row, e)) > 0) {
        const char *name = (const char *)arena_copy(a, db_column_text(row, 0)).p;
        bool in_key = db_column_int(row, 3) > 0;

        if (s->columns == NULL) {
            size_t n = (size_t)db_column_int(row, 4) + 1;

            s->columns = arena_zalloc(a, n * sizeof *s->columns);
            s->from = arena_zalloc(a, n * sizeof *s->from);
            s->columns[s->n_cells++] =
                (struct view_column){.name = VIEW_SIGN, .storage = "INTEGER"};
        }
        if (in_key || is_used(stages, s->table, name))
            add_column(s, db, row, a);
        s->n_pk += in_key;
    }
    db_stmt_free(row);
    return rc;
}

int view_source_describe(struct view_source *s, struct db *db, const struct view_stages *stages,
                         struct arena *a, struct err *e)
{
    int rc = add_columns(s, db, stages, a, e);

    if (rc == 0 && s->n_pk == 0)
        return err_set(e, LEAT_EINVAL, "table %s is missing or has no primary key", s->table);
    if (rc < 0)
        return rc;
    struct view_column *shown = arena_alloc(a, (size_t)s->n_cells * sizeof *shown);
    bool untyped = fail_switch("view_untyped_images"); // negative control
    for (int i = 0; i < s->n_cells; i++)
        shown[i] = untyped ? (struct view_column){.name = s->columns[i].name} : s->columns[i];
    return view_memory_table_create(db, arena_printf(a, VIEW_IMAGES_PREFIX "%s", s->table), shown,
                                    s->n_cells, &s->images, e);
}

uint64_t view_source_mask(const struct view_source *s, const struct view_input *input)
{
    uint64_t mask = 0;

    for (int i = 0; i <= s->n_pk; i++)
        mask |= view_column_bit(i);
    for (int i = 0; i < input->n_columns; i++) {
        int cell = cell_named(s, input->columns[i]);

        mask |= cell > 0 ? view_column_bit(cell) : 0;
    }
    return mask;
}

// Returns the position of a column in the records of a WITHOUT ROWID table.
static int record_position(const struct jobtable *t, int column)
{
    int position = t->n_pk;

    if (t->columns[column].pk > 0)
        return t->columns[column].pk - 1;
    for (int i = 0; i < column; i++)
        position += t->columns[i].pk == 0 && !t->columns[i].is_virtual;
    return position;
}

// SQLite 3.40 confuses a column's position in the record with its position in the table. It gives
// the old value REAL affinity if the table's column at that position has it, and replaces the value
// with the rowid if that column is the INTEGER PRIMARY KEY. No version reports virtual columns.
static void find_places(struct view_source *s)
{
    const struct jobtable *t = &s->jf->ddl.tables[s->job_table];

    s->has_rowid = !t->bare;
    for (int i = 1 + s->has_rowid; i < s->n_cells; i++) {
        struct view_source_column *c = &s->from[i];

        c->place = computed_hook_index(s->jf, t, c->origin, false);
        c->updated = computed_hook_index(s->jf, t, c->origin, true);
        if (t->columns[c->origin].generated || (s->has_rowid && c->place == s->from[1].origin)) {
            s->rereads = true;
            continue;
        }
        int position = t->bare ? record_position(t, c->origin) : c->place;
        c->realified = c->storage != SQLITE_FLOAT && t->columns[position].type == LOGICAL_REAL;
    }
}

// The statement must read the table itself, because inside the hook the indexes lack the old row.
// With `near`, a key column that the hook may round matches all integers that round to the value.
static int prepare_get(struct view_source *s, bool near, sqlite3_stmt **out, struct err *e)
{
    struct view_db d = {.db = s->jf->db};
    struct db_stmt *index;
    struct buf sql = BUF_EMPTY;
    int rc =
        db_prepare(d.db, "SELECT name FROM pragma_index_list(?1) WHERE origin = 'pk'", &index, e);

    if (rc < 0)
        return rc;
    buf_append_str(&sql, "SELECT 1");
    for (int i = 1; i < s->n_cells; i++) {
        buf_append_str(&sql, ", ");
        view_append_name(&sql, s->columns[i].name);
    }
    buf_append_str(&sql, " FROM ");
    view_append_name(&sql, s->table);
    db_bind_str(index, 1, s->table);
    rc = db_next(index, e);
    buf_append_str(&sql, rc > 0 ? " INDEXED BY " : " NOT INDEXED");
    if (rc > 0)
        view_append_name(&sql, (const char *)db_column_text(index, 0).p);
    db_stmt_free(index);
    for (int i = 1; i <= s->n_pk; i++) {
        buf_append_str(&sql, i > 1 ? " AND " : " WHERE ");
        view_append_name(&sql, s->columns[i].name);
        if (near && s->from[i].realified)
            buf_printf(&sql, " BETWEEN ?%d AND ?%d", i, i + s->n_pk);
        else
            buf_printf(&sql, " = ?%d", i);
    }
    if (rc >= 0)
        rc = view_sql_prepare(&d, buf_cstr(&sql), out, e);
    buf_deinit(&sql);
    return rc;
}

int view_source_open(struct view_source *s, struct jobfile *jf, int job_table, struct arena *a,
                     struct err *e)
{
    struct view_key_part *parts = arena_alloc(a, (size_t)s->n_pk * sizeof *parts);

    s->jf = jf;
    s->job_table = job_table;
    s->scratch = arena_zalloc(a, (size_t)s->n_cells * sizeof *s->scratch);
    s->controls.no_before_images = fail_switch("view_no_before_images");
    s->controls.miss_deletes = fail_switch("view_miss_deletes");
    s->controls.last_image = fail_switch("view_last_image");
    arena_init(&s->arena);
    for (int i = 0; i < s->n_pk; i++)
        parts[i] = (struct view_key_part){i + 1, view_collation_named(s->columns[i + 1].collation)};
    s->pending.key = (struct view_key){.parts = parts, .n = s->n_pk};
    if (job_table < 0)
        return 0;
    int rc = computed_open(jf, job_table, e);
    if (rc < 0)
        return rc;
    find_places(s);
    bool rounds_key = false;
    for (int i = 1; i <= s->n_pk; i++)
        rounds_key = rounds_key || s->from[i].realified;
    rc = rounds_key ? prepare_get(s, true, &s->get_near, e) : 0;
    return rc < 0 ? rc : prepare_get(s, false, &s->get, e);
}

void view_source_close(struct view_source *s)
{
    if (s->jf == NULL)
        return;
    s->images->n = 0;
    sqlite3_finalize(s->get);
    sqlite3_finalize(s->get_near);
    view_row_set_deinit(&s->pending);
    arena_deinit(&s->arena);
    heap_free(s->log);
    heap_free(s->changes);
    heap_free(s->shown);
}

// --- the log ---

// What the hook has reported of an old row, from best to worst.
enum reported { REPORTED_EXACTLY, REPORTED_WITHOUT_TYPE, REPORTED_ROUNDED, NOT_REPORTED };

static bool may_be_rounded(const struct view_source_column *c, const struct view_cell *cell)
{
    return c->realified && cell->type == SQLITE_FLOAT && fabs(cell->f) >= 0x1p53;
}

// Reads cells [first, end) of the old row into `scratch`.
static enum reported read_old(struct view_source *s, sqlite3 *h, int first, int end)
{
    enum reported result = REPORTED_EXACTLY;

    for (int i = first; i < end; i++) {
        const struct view_source_column *c = &s->from[i];
        struct view_cell *cell = &s->scratch[i];
        sqlite3_value *v;

        if (s->has_rowid && i == 1) {
            *cell = VIEW_CELL_INT(hook_rowid(s->jf, s->job_table, false));
            continue;
        }
        if (hook_old(s->jf, h, s->job_table, c->origin, c->place, &v) != SQLITE_OK)
            return NOT_REPORTED;
        *cell = view_cell_of(v);
        if (c->storage == SQLITE_FLOAT && cell->type == SQLITE_INTEGER)
            *cell = VIEW_CELL_FLOAT((double)cell->i);
        if (!c->realified || cell->type != SQLITE_FLOAT || cell->f != trunc(cell->f))
            continue;
        if (may_be_rounded(c, cell))
            result = REPORTED_ROUNDED;
        else if (c->storage == SQLITE_INTEGER)
            *cell = VIEW_CELL_INT((int64_t)cell->f);
        else if (result == REPORTED_EXACTLY)
            result = REPORTED_WITHOUT_TYPE;
    }
    return result;
}

static void log_scratch(struct view_source *s, int sign, uint32_t epoch)
{
    s->scratch[0] = (struct view_cell){.type = SQLITE_INTEGER, .n = epoch, .i = sign};
    struct view_cell *image =
        view_row_copy(s->scratch, sign != 0 ? s->n_cells : 1 + s->n_pk, &s->arena);
    ARRAY_PUSH(s->log, s->n_log, s->cap_log, image);
}

// Logs the rows that a bound statement reads. A row that is not being written does no harm.
static bool log_rows(struct view_source *s, sqlite3_stmt *rows, uint32_t epoch)
{
    struct view_db d = {.db = s->jf->db};
    int rc;

    while ((rc = view_sql_next(&d, rows, NULL)) > 0) {
        view_row_read(rows, s->n_cells, s->scratch);
        if (view_row_set_find(&s->pending, s->scratch) != VIEW_NOT_FOUND)
            continue;
        log_scratch(s, -1, epoch);
        view_row_set_add(&s->pending, s->log[s->n_log - 1]);
    }
    return rc == 0;
}

static bool log_near_key(struct view_source *s, uint32_t epoch)
{
    for (int i = 1; i <= s->n_pk; i++) {
        struct view_cell low = s->scratch[i], high = low;

        if (may_be_rounded(&s->from[i], &low)) {
            low.f = nextafter(low.f, -HUGE_VAL);
            high.f = nextafter(high.f, HUGE_VAL);
        }
        view_cell_bind(s->get_near, i, &low);
        if (s->from[i].realified)
            view_cell_bind(s->get_near, i + s->n_pk, &high);
    }
    return log_rows(s, s->get_near, epoch);
}

// Logs the old row, unless the log has an earlier image. Returns false if it cannot be read.
static bool log_old(struct view_source *s, sqlite3 *h, uint32_t epoch)
{
    enum reported key = read_old(s, h, 1, 1 + s->n_pk);

    if (key >= REPORTED_ROUNDED)
        return key == REPORTED_ROUNDED && log_near_key(s, epoch);
    size_t known = view_row_set_find(&s->pending, s->scratch);
    if (known != VIEW_NOT_FOUND && !s->controls.last_image)
        return true;
    if (s->rereads || key != REPORTED_EXACTLY ||
        read_old(s, h, 1 + s->n_pk, s->n_cells) != REPORTED_EXACTLY) {
        for (int i = 1; i <= s->n_pk; i++)
            view_cell_bind(s->get, i, &s->scratch[i]);
        return log_rows(s, s->get, epoch);
    }
    log_scratch(s, s->controls.no_before_images ? 0 : -1, epoch);
    if (known == VIEW_NOT_FOUND)
        view_row_set_add(&s->pending, s->log[s->n_log - 1]);
    else
        s->pending.rows[known] = s->log[s->n_log - 1];
    return true;
}

// Logs that the new row's key was absent, unless the log has an earlier image.
static bool log_new(struct view_source *s, sqlite3 *h, int op, uint32_t epoch)
{
    if (s->has_rowid)
        s->scratch[1] = VIEW_CELL_INT(hook_rowid(s->jf, s->job_table, true));
    for (int i = 1 + s->has_rowid; i <= s->n_pk; i++) {
        sqlite3_value *v;

        if (sqlite3_preupdate_new(h, op == SQLITE_UPDATE ? s->from[i].updated : s->from[i].place,
                                  &v) != SQLITE_OK)
            return false;
        s->scratch[i] = view_cell_of(v);
    }
    if (view_row_set_find(&s->pending, s->scratch) == VIEW_NOT_FOUND) {
        log_scratch(s, 0, epoch);
        view_row_set_add(&s->pending, s->log[s->n_log - 1]);
    }
    return true;
}

void view_source_log(struct view_source *s, sqlite3 *h, int op, uint32_t epoch)
{
    if (op == SQLITE_DELETE && s->controls.miss_deletes)
        return;
    if ((op != SQLITE_INSERT && !log_old(s, h, epoch)) ||
        (op != SQLITE_DELETE && !log_new(s, h, op, epoch))) {
        s->lost = true;
        s->lost_in = epoch;
    }
}

static void project(struct view_source *s, const struct view_cell *row, int sign)
{
    s->scratch[0] = VIEW_CELL_INT(sign);
    for (int i = 1; i < s->n_cells; i++)
        s->scratch[i] = row[s->from[i].origin];
}

// For a stage's table, changes[i] belongs to pending.rows[i].
void view_source_note(struct view_source *s, const struct view_cell *old,
                      const struct view_cell *row)
{
    struct view_cell *after = NULL;

    if (row != NULL) {
        project(s, row, 1);
        after = view_row_copy(s->scratch, s->n_cells, &s->arena);
    }
    if (old != NULL)
        project(s, old, -1);
    size_t i = view_row_set_find(&s->pending, s->scratch);
    if (i == VIEW_NOT_FOUND) {
        struct view_change change = {
            .before = old != NULL ? view_row_copy(s->scratch, s->n_cells, &s->arena) : NULL};

        i = s->n_changes;
        view_row_set_add(&s->pending, old != NULL ? change.before : after);
        ARRAY_PUSH(s->changes, s->n_changes, s->cap_changes, change);
    }
    s->changes[i].after = after;
}

void view_source_rewind(struct view_source *s, uint32_t epoch)
{
    size_t first = s->n_log;

    while (first > 0 && s->log[first - 1][0].n >= epoch)
        first--;
    view_source_consume(s);
    for (size_t i = first; i < s->n_log; i++)
        if (view_row_set_find(&s->pending, s->log[i]) == VIEW_NOT_FOUND)
            view_row_set_add(&s->pending, s->log[i]);
    s->lost = s->lost_in >= epoch;
}

bool view_source_is_pending(const struct view_source *s)
{
    return s->pending.n > 0 || s->lost;
}

size_t view_source_bytes(const struct view_source *s)
{
    return s->arena.used + (s->n_log + 4 * s->pending.n) * sizeof *s->log;
}

// --- changes ---

static uint64_t differing(const struct view_source *s, const struct view_cell *before,
                          const struct view_cell *after)
{
    uint64_t columns = 0;

    if (before == NULL || after == NULL)
        return before != after ? UINT64_MAX : 0;
    for (int i = 1; i < s->n_cells; i++)
        if (!view_cell_same(&before[i], &after[i]))
            columns |= view_column_bit(i);
    return columns;
}

static int collect_key(struct view_source *s, struct view_cell *image, struct view_db *d,
                       struct arena *a, struct err *e)
{
    struct view_change change = {.before = image[0].i != 0 ? image : NULL};

    for (int i = 1; i <= s->n_pk; i++)
        view_cell_bind(s->get, i, &image[i]);
    int rc = view_sql_next(d, s->get, e);
    if (rc < 0)
        return rc;
    if (rc > 0)
        view_row_read(s->get, s->n_cells, s->scratch);
    change.columns = differing(s, change.before, rc > 0 ? s->scratch : NULL);
    if (rc > 0 && change.columns != 0)
        change.after = view_row_copy(s->scratch, s->n_cells, a);
    if (rc > 0)
        view_sql_reset(d, s->get);
    if (change.columns != 0)
        ARRAY_PUSH(s->changes, s->n_changes, s->cap_changes, change);
    return 0;
}

int view_source_collect(struct view_source *s, struct view_db *d, struct arena *a, struct err *e)
{
    int rc = 0;

    if (s->collected)
        return 0;
    s->collected = true;
    for (size_t i = 0; i < s->pending.n && rc == 0 && !s->lost; i++) {
        if (s->job_table < 0)
            s->changes[i].columns = differing(s, s->changes[i].before, s->changes[i].after);
        else
            rc = collect_key(s, s->pending.rows[i], d, a, e);
    }
    if (!view_sql_failed_on_data(d, rc))
        return rc;
    s->lost = true; // a generated column fails for a row that is older than the column
    return 0;
}

bool view_source_has_changes(const struct view_source *s, uint64_t columns)
{
    for (size_t i = 0; i < s->n_changes; i++)
        if ((s->changes[i].columns & columns) != 0)
            return true;
    return false;
}

void view_source_show(struct view_source *s, uint64_t columns, uint64_t read)
{
    size_t n = 0;

    for (size_t i = 0; i < s->n_changes; i++) {
        const struct view_change *c = &s->changes[i];

        if ((c->columns & columns) == 0)
            continue;
        if (c->before != NULL && (c->after == NULL || (c->columns & read) != 0))
            ARRAY_PUSH(s->shown, n, s->cap_shown, c->before);
        if (c->after != NULL)
            ARRAY_PUSH(s->shown, n, s->cap_shown, c->after);
    }
    s->images->rows = s->shown;
    s->images->n = n;
}

void view_source_consume(struct view_source *s)
{
    view_row_set_clear(&s->pending);
    s->images->n = s->n_changes = 0;
    s->collected = s->lost = false;
    if (s->job_table < 0)
        arena_reset(&s->arena);
    if (s->cap_changes > ITEMS_KEPT) {
        heap_free(s->changes);
        heap_free(s->shown);
        s->changes = NULL;
        s->shown = NULL;
        s->cap_changes = s->cap_shown = 0;
    }
}

void view_source_forget(struct view_source *s)
{
    view_source_consume(s);
    arena_reset(&s->arena);
    s->n_log = 0;
    s->lost_in = 0;
    if (s->cap_log > ITEMS_KEPT) {
        heap_free(s->log);
        s->log = NULL;
        s->cap_log = 0;
    }
}
