// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_source.h"

#include <strings.h>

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
    s->origins[s->n_cells++] = (int)db_column_int(row, 2);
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
            s->origins = arena_zalloc(a, n * sizeof *s->origins);
            s->columns[s->n_cells++] =
                (struct view_column){.name = VIEW_SIGN, .storage = "INTEGER"};
        }
        if (in_key || view_stages_use(stages, s->table, name))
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

static int prepare_get(struct view_source *s, struct err *e)
{
    struct view_db d = {.db = s->jf->db};
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, "SELECT 1");
    for (int i = 1; i < s->n_cells; i++) {
        buf_append_str(&sql, ", ");
        view_append_name(&sql, s->columns[i].name);
    }
    buf_append_str(&sql, " FROM ");
    view_append_name(&sql, s->table);
    for (int i = 1; i <= s->n_pk; i++) {
        buf_append_str(&sql, i > 1 ? " AND " : " WHERE ");
        view_append_name(&sql, s->columns[i].name);
        buf_printf(&sql, " = ?%d", i);
    }
    int rc = view_sql_prepare(&d, buf_cstr(&sql), &s->get, e);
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
    // The file may have an aggregate's hidden column among the declared ones.
    const struct jobtable *t = &jf->ddl.tables[job_table];
    for (int i = 0; i < t->n_columns; i++) {
        int cell = cell_named(s, t->columns[i].name);

        if (cell > 0)
            s->origins[cell] = i;
    }
    return prepare_get(s, e);
}

void view_source_close(struct view_source *s)
{
    if (s->jf == NULL)
        return;
    s->images->n = 0;
    sqlite3_finalize(s->get);
    view_row_set_deinit(&s->pending);
    arena_deinit(&s->arena);
    heap_free(s->log);
    heap_free(s->changes);
    heap_free(s->shown);
}

// --- the log ---

// Reads cells [first, end) of a row into `scratch`. Returns false if one cannot be read.
static bool read_cells(struct view_source *s, struct preupdate_row *w, enum row_side side,
                       int first, int end)
{
    for (int i = first; i < end; i++)
        if (preupdate_row_read(w, side, s->origins[i], &s->scratch[i]) < 0)
            return false;
    return true;
}

static void log_scratch(struct view_source *s, int sign, uint32_t epoch)
{
    s->scratch[0] = (struct view_cell){.type = SQLITE_INTEGER, .n = epoch, .i = sign};
    struct view_cell *image =
        view_row_copy(s->scratch, sign != 0 ? s->n_cells : 1 + s->n_pk, &s->arena);
    ARRAY_PUSH(s->log, s->n_log, s->cap_log, image);
}

// Logs the old row, unless the log has an earlier image. Returns false if it cannot be read.
static bool log_old(struct view_source *s, struct preupdate_row *w, uint32_t epoch)
{
    if (!read_cells(s, w, OLD_ROW, 1, 1 + s->n_pk))
        return false;
    size_t known = view_row_set_find(&s->pending, s->scratch);
    if (known != VIEW_NOT_FOUND && !s->controls.last_image)
        return true;
    if (!read_cells(s, w, OLD_ROW, 1 + s->n_pk, s->n_cells))
        return false;
    log_scratch(s, s->controls.no_before_images ? 0 : -1, epoch);
    if (known == VIEW_NOT_FOUND)
        view_row_set_add(&s->pending, s->log[s->n_log - 1]);
    else
        s->pending.rows[known] = s->log[s->n_log - 1];
    return true;
}

// Logs that the new row's key was absent, unless the log has an earlier image.
static bool log_new(struct view_source *s, struct preupdate_row *w, uint32_t epoch)
{
    if (!read_cells(s, w, NEW_ROW, 1, 1 + s->n_pk))
        return false;
    if (view_row_set_find(&s->pending, s->scratch) == VIEW_NOT_FOUND) {
        log_scratch(s, 0, epoch);
        view_row_set_add(&s->pending, s->log[s->n_log - 1]);
    }
    return true;
}

void view_source_log(struct view_source *s, struct preupdate_row *w, uint32_t epoch)
{
    if (w->op == SQLITE_DELETE && s->controls.miss_deletes)
        return;
    if ((w->op != SQLITE_INSERT && !log_old(s, w, epoch)) ||
        (w->op != SQLITE_DELETE && !log_new(s, w, epoch))) {
        s->lost = true;
        s->lost_in = epoch;
    }
}

static void project(struct view_source *s, const struct view_cell *row, int sign)
{
    s->scratch[0] = VIEW_CELL_INT(sign);
    for (int i = 1; i < s->n_cells; i++)
        s->scratch[i] = row[s->origins[i]];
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
