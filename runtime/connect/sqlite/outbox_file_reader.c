// SPDX-License-Identifier: Apache-2.0
//
// Transactional outbox: a table in the application's own SQLite database, into which it inserts a
// row in the same transaction that changes its business data.
//
//   poll     if anybody has committed (PRAGMA data_version): find the last rowid, check that the
//            rows already read are unchanged, and sync the file
//   read     rows by rowid -> records; the rowid is the offset
//   clean    delete or mark the rows that the job has committed (outbox_clean.c), when the
//            application is likely to be idle (writer_idle_predictor.c)
//
// The application must never be blocked. All reads are optimistic: they run between db_guest_look
// and db_guest_looked, which take no conflicting lock, and are retried if the application wrote
// meanwhile.
//
// SQLite has one writer at a time and gives a new row the largest rowid plus one. So rowids follow
// commit order, and reading on from a rowid misses nothing as long as none is reused. AUTOINCREMENT
// guarantees that. Without it, this holds as long as neither the application nor leat deletes the
// newest row. A table without an INTEGER PRIMARY KEY is rejected, since VACUUM may change its
// rowids.
//
// Rowids can be reused when an application without AUTOINCREMENT clears its table, when the file is
// restored from a backup, or when sqlite_sequence is reset. New rows would then be skipped as
// already read. To detect this, the job stores a hash of the last row's id column with its offset.
// The row at that rowid must keep that hash, or be gone. Rowids are assigned consecutively, so
// reuse cannot skip that row.
//
// Exactly once. The job commits the last rowid it read in the same transaction as its results. Rows
// are deleted or marked only after that commit is on disk, or after the restart if leat crashes in
// between. The application's database is synced before rows are read (db_guest_settle), so a power
// cut cannot undo a row that leat has already published.
//
//   the file or the table is missing            the job waits, and says for what
//   the application writes continuously         retried at the next poll; reported after seconds
//   wrong columns, rowids or permissions        the job stops, and says what to do
//   rowids went back or were reused             the job stops, also after a restart
//   the file was replaced or removed            it is reopened, or the job waits for it
//   a row appears below the deleted rows        the job stops: its rowid was set explicitly
//   a named mark is neither true nor false      the job stops, since the row may be unpublished
//   a row is too large                          the job stops rather than skip it silently
#include "runtime/connect/sqlite/outbox_file_reader.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/suggest.h"
#include "runtime/connect/sqlite/outbox_mark.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_postgres_validation.h"

enum { READ_ATTEMPTS = 5 }; // how often to try a read that collides with a write

// The required columns. SQLite compares their names case-insensitively.
enum { NEEDED = 5 };
static const char *const columns[NEEDED] = {"id", "aggregatetype", "aggregateid", "type",
                                            "payload"};

void outbox_file_init(struct outbox_file *f, const struct plan_source *s, struct clock *c)
{
    *f = (struct outbox_file){.source = s,
                              .plan = &s->outbox,
                              .skips_marked = outbox_names_mark(s),
                              .name = s->topic,
                              .clock = c,
                              .end = 1,
                              .committed = -1,
                              .cleaned = -1,
                              .released = INT64_MAX,
                              .slice = OUTBOX_SLICE_ROWS};
    f->mark =
        heap_printf("%.*s", BYTES_FMT(plan_postgres_column(&s->postgres, OUTBOX_MARK_COLUMN)));
    arena_init(&f->arena);
    batch_builder_init(&f->batch);
}

static void free_statements(struct outbox_file *f)
{
    for (int i = 0; i < OUTBOX_STATEMENTS; i++) {
        db_stmt_free(f->stmts[i]);
        f->stmts[i] = NULL;
    }
}

static void close_db(struct outbox_file *f)
{
    free_statements(f);
    db_close(f->db);
    f->db = NULL;
    f->polled = false;
}

void outbox_file_deinit(struct outbox_file *f)
{
    close_db(f);
    heap_free(f->marks);
    heap_free(f->mark);
    batch_builder_deinit(&f->batch);
    arena_deinit(&f->arena);
}

int outbox_stop(struct outbox_file *f, struct err *e, const char *fmt, ...)
{
    char why[ERR_TEXT_MAX];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(why, sizeof why, fmt, ap);
    va_end(ap);
    return err_set(e, LEAT_ESTOPPED, "outbox %s: table %s in %s: %s", f->name, f->plan->table,
                   f->plan->path, why);
}

int64_t outbox_mono_ms(const struct outbox_file *f)
{
    return clock_mono_ms(f->clock) + 1; // + 1, because a time of 0 means "never"
}

// Handles a locked database: returns 0 at first, and LEAT_EBUSY after OUTBOX_LOCKED_MS_MAX.
static int locked(struct outbox_file *f, struct err *e)
{
    int64_t now = outbox_mono_ms(f);

    if (f->locked_ms == 0)
        f->locked_ms = now;
    if (now - f->locked_ms < OUTBOX_LOCKED_MS_MAX)
        return 0;
    return err_set(e, LEAT_EBUSY, "outbox %s: %s has been locked by another program for %lld s",
                   f->name, f->plan->path, (long long)((now - f->locked_ms) / 1000));
}

// --- opening ---

// Returns a statement's SQL, with @ for the table and # for the mark. Without AUTOINCREMENT the
// newest row is never deleted, so that its rowid is not reused.
static const char *sql_of(const struct outbox_file *f, enum outbox_statement which)
{
    switch (which) {
    case OUTBOX_SCHEMA:
        return "SELECT schema_version FROM pragma_schema_version";
    case OUTBOX_END:
        return f->rowid.autoincrement ? "SELECT seq + 1 FROM sqlite_sequence"
                                        " WHERE name = ?1 COLLATE NOCASE"

                                      : "SELECT max(rowid) + 1 FROM @ WHERE ?1 IS NOT NULL";
    case OUTBOX_LEAST:
        return "SELECT min(rowid) FROM @";
    case OUTBOX_LEFT:
        return "SELECT count(*), min(rowid) FROM (SELECT rowid FROM @ WHERE rowid >= ?1"
               " ORDER BY rowid LIMIT ?2)";
    case OUTBOX_ONE:
        return "SELECT id, aggregatetype, aggregateid, type, payload FROM @ WHERE rowid = ?1";
    case OUTBOX_ROWS:
        return "SELECT rowid, * FROM @ WHERE rowid >= ?1 AND rowid < ?2 ORDER BY rowid";
    case OUTBOX_SPAN:
        return "SELECT max(r) FROM (SELECT rowid AS r FROM @ WHERE rowid >= ?1 AND rowid < ?2"
               " ORDER BY rowid LIMIT ?3)";
    case OUTBOX_MARKED:
        if (f->skips_marked)
            return "SELECT coalesce(min(rowid), ?1) FROM @ WHERE rowid < ?1 AND " OUTBOX_UNMARKED;
        return "SELECT rowid + 1 FROM @ WHERE rowid < ?1 AND # IS NOT NULL"
               " ORDER BY rowid DESC LIMIT 1";
    case OUTBOX_CLEAN:
        if (f->skips_marked)
            return "UPDATE @ SET # = ?3 WHERE rowid >= ?1 AND rowid <= ?2 AND " OUTBOX_UNMARKED;
        if (f->plan->after == OUTBOX_MARK)
            return "UPDATE @ SET # = ?3 WHERE rowid >= ?1 AND rowid <= ?2 AND # IS NULL";
        return f->rowid.autoincrement ? "DELETE FROM @ WHERE rowid >= ?1 AND rowid <= ?2"
                                      : "DELETE FROM @ WHERE rowid >= ?1 AND rowid <= ?2"
                                        " AND rowid < (SELECT max(rowid) FROM @)";
    case OUTBOX_STATEMENTS:
        break;
    }
    UNREACHABLE("no such statement");
}

int outbox_stmt(struct outbox_file *f, enum outbox_statement which, struct db_stmt **out,
                struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc = 0;

    if (f->stmts[which] == NULL) {
        for (const char *p = sql_of(f, which); *p; p++)
            if (*p == '@' || *p == '#')
                sql_append_name(&sql, *p == '@' ? f->plan->table : f->mark);
            else
                buf_append_byte(&sql, (uint8_t)*p);
        rc = db_prepare_bytes(f->db, buf_bytes(&sql), &f->stmts[which], e);
        buf_deinit(&sql);
    }
    *out = f->stmts[which];
    return rc;
}

static int column_at(struct db_stmt *s, const char *name)
{
    for (int i = 1; i < db_column_count(s); i++)
        if (strcasecmp(db_column_name(s, i), name) == 0)
            return i;
    return 0;
}

// Rejects a column name that the job seems to misspell, since a filter on it could drop every row.
static int check_wanted(struct outbox_file *f, struct db_stmt *s, struct err *e)
{
    for (int i = 0; i < f->plan->n_wanted; i++) {
        const char *name = f->plan->wanted[i];
        struct suggestion like = {.name = name};
        int at = column_at(s, name);

        if (at > 0 && strcmp(db_column_name(s, at), name) == 0)
            continue;
        for (int k = 1; k < db_column_count(s) && at == 0; k++)
            suggest(&like, db_column_name(s, k));
        if (at > 0)
            return outbox_stop(f, e, "the job reads '%s', but the column is spelled %s", name,
                               db_column_name(s, at));
        if (like.distance > 0 || f->plan->payload_only)
            return outbox_stop(f, e, "the job reads '%s', but there is no such column%s", name,
                               suggest_text(&like));
    }
    return 0;
}

static int check_columns(struct outbox_file *f, struct err *e)
{
    struct db_stmt *s;
    int rc = outbox_stmt(f, OUTBOX_ROWS, &s, e);

    for (int i = 0; i < NEEDED && rc == 0; i++) {
        f->column[i] = column_at(s, columns[i]);
        if (f->column[i] == 0)
            rc = outbox_stop(f, e,
                             "it has no column %s; an outbox has id, aggregatetype, aggregateid, "
                             "type and payload, as Debezium names them",
                             columns[i]);
    }
    f->mark_at = rc == 0 ? column_at(s, f->mark) : 0;
    if (rc == 0 && f->plan->after == OUTBOX_MARK && f->mark_at == 0)
        rc = outbox_stop(f, e,
                         "after = \"mark\" writes the time into a column %s: alter table %s add "
                         "column %s integer",
                         f->mark, f->plan->table, f->mark);
    return rc == 0 ? check_wanted(f, s, e) : rc;
}

static int check_table(struct outbox_file *f, struct err *e)
{
    int64_t n = 0;
    int rc = db_query_number(f->db,
                             "SELECT type = 'table' FROM sqlite_schema WHERE name = ?1 COLLATE "
                             "NOCASE AND type IN ('table', 'view')",
                             DB_ARGS(db_str(f->plan->table)), &n, e);

    if (rc == 0)
        return err_set(e, LEAT_ENOTFOUND, "%s has no table %s yet", f->plan->path, f->plan->table);
    if (rc == 1 && n == 0)
        return outbox_stop(f, e, "it is a view; an outbox must be a table with rowids");
    return rc < 0 ? rc : 0;
}

static int check_rowids(struct outbox_file *f, struct err *e)
{
    int rc = db_rowid_column(f->db, f->plan->table, &f->rowid, e);

    if (rc == LEAT_ESQL)
        return outbox_stop(f, e,
                           "it is WITHOUT ROWID, so its rows have no commit order. Give it a "
                           "column  seq integer primary key autoincrement");
    if (rc == 0 && !f->rowid.own_column)
        return outbox_stop(f, e,
                           "its row numbers are not kept in a column, so VACUUM may change them. "
                           "Give it a column  seq integer primary key autoincrement");
    return rc;
}

static int check_writable(struct outbox_file *f, struct err *e)
{
    if (f->plan->after == OUTBOX_KEEP || !db_guest_readonly(f->db))
        return 0;
    return outbox_stop(f, e,
                       "rows are to be %s, but the file cannot be written by this user (a service "
                       "needs ReadWritePaths= for its directory); or set after = \"keep\"",
                       f->plan->after == OUTBOX_MARK ? "marked" : "deleted");
}

static int one_int(struct outbox_file *f, enum outbox_statement which, int64_t otherwise,
                   int64_t *out, struct err *e)
{
    struct db_stmt *s;
    int rc = outbox_stmt(f, which, &s, e);

    if (rc < 0)
        return rc;
    if (which == OUTBOX_END)
        db_bind_str(s, 1, f->plan->table);
    rc = db_next(s, e);
    *out = rc == 1 && db_column_type(s, 0) == DB_INT ? db_column_int(s, 0) : otherwise;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

static int check_all(struct outbox_file *f, void *arg, struct err *e)
{
    static int (*const checks[])(struct outbox_file *, struct err *) = {
        check_table, check_rowids, check_columns, check_writable};
    int rc = 0;

    (void)arg;
    f->schema = -1;
    for (size_t i = 0; i < ARRAY_LEN(checks) && rc == 0; i++)
        rc = checks[i](f, e);
    return rc == 0 ? one_int(f, OUTBOX_SCHEMA, 0, &f->schema, e) : rc;
}

static int read_altered(struct outbox_file *f, void *altered, struct err *e)
{
    int64_t schema = f->schema;
    int rc = one_int(f, OUTBOX_SCHEMA, 0, &schema, e);

    *(bool *)altered = rc == 0 && schema != f->schema;
    return rc;
}

bool outbox_is_altered(struct outbox_file *f)
{
    bool altered = false;

    return outbox_try_read(f, read_altered, &altered, NULL) == 0 && altered;
}

int outbox_try_read(struct outbox_file *f, int (*what)(struct outbox_file *f, void *, struct err *),
                    void *arg, struct err *e)
{
    int rc = 0, seen = LEAT_EBUSY;

    for (int i = 0; i < READ_ATTEMPTS && seen == LEAT_EBUSY; i++) {
        rc = db_guest_look(f->db, e);
        if (rc != 0)
            return rc;
        rc = what(f, arg, e);
        for (int k = 0; k < OUTBOX_STATEMENTS; k++)
            if (f->stmts[k] != NULL)
                db_reset(f->stmts[k]);
        seen = db_guest_looked(f->db, e);
    }
    return seen != 0 ? seen : rc;
}

static int open_db(struct outbox_file *f, const struct stat *st, struct err *e)
{
    struct db_options o = {.mode = DB_GUEST, .readonly = f->plan->after == OUTBOX_KEEP};
    int rc = db_open(&f->db, f->plan->path, &o, e);

    f->dev = st->st_dev;
    f->ino = st->st_ino;
    if (rc == 0)
        rc = outbox_try_read(f, check_all, NULL, e);
    if (rc != 0)
        close_db(f);
    return rc;
}

// Opens the database, or reopens it if the file at the path was replaced, as by a restore.
static int reopen(struct outbox_file *f, struct err *e)
{
    struct stat st;

    if (stat(f->plan->path, &st) != 0) {
        int code = errno;
        close_db(f);
        return err_errno(e, code, "%s", f->plan->path);
    }
    if (f->db != NULL && (st.st_dev != f->dev || st.st_ino != f->ino))
        close_db(f);
    return f->db == NULL ? open_db(f, &st, e) : 0;
}

// --- the rows that have been read ---

static uint64_t hash_cell(struct db_stmt *s, int i, uint64_t h)
{
    int64_t n;
    double x;

    switch (db_column_type(s, i)) {
    case DB_INT:
        n = db_column_int(s, i);
        return bytes_hash(bytes_of(&n, sizeof n), h + 1);
    case DB_DOUBLE:
        x = db_column_double(s, i);
        return bytes_hash(bytes_of(&x, sizeof x), h + 2);
    case DB_TEXT:
        return bytes_hash(db_column_text(s, i), h + 3);
    case DB_BLOB:
        return bytes_hash(db_column_blob(s, i), h + 4);
    case DB_NULL:
        break;
    }
    return h * 31 + 5;
}

// Returns a nonzero hash of a row's id column. Other columns are ignored, since the application may
// clear or anonymise processed rows. If the id is NULL, all required columns are hashed.
static int64_t sign_of(struct db_stmt *s, const int *column)
{
    uint64_t h = hash_cell(s, column[0], 0);

    for (int i = 1; i < NEEDED && db_column_type(s, column[0]) == DB_NULL; i++)
        h = hash_cell(s, column[i], h);
    return (int64_t)(h | 1);
}

// Checks that f->marks is sorted by rowid, which the binary search in outbox_file_mark requires.
static bool marks_are_sorted(const struct outbox_file *f)
{
    for (size_t i = 1; i < f->n_marks; i++)
        if (f->marks[i - 1].offset >= f->marks[i].offset)
            return false;
    return true;
}

static void add_mark(struct outbox_file *f, struct source_mark m)
{
    while (f->n_marks > 0 && f->marks[f->n_marks - 1].offset >= m.offset) // rows may be read twice
        f->n_marks--;
    ARRAY_PUSH(f->marks, f->n_marks, f->marks_cap, m);
}

struct source_mark outbox_file_mark(const struct outbox_file *f, int64_t next)
{
    size_t low = 0, high = f->n_marks;

    while (low < high) {
        size_t mid = (low + high) / 2;
        if (f->marks[mid].offset < next)
            low = mid + 1;
        else
            high = mid;
    }
    return low > 0 ? f->marks[low - 1] : (struct source_mark){0};
}

void outbox_file_committed(struct outbox_file *f, int64_t next)
{
    size_t keep = 0;

    f->committed = next;
    while (keep + 1 < f->n_marks && f->marks[keep + 1].offset < next)
        keep++;
    f->n_marks -= keep;
    if (keep > 0)
        memmove(f->marks, f->marks + keep, f->n_marks * sizeof *f->marks);
    DEBUG_ASSERT(marks_are_sorted(f));
}

int outbox_file_resume(struct outbox_file *f, struct source_mark m, struct err *e)
{
    ASSERT(m.sign != 0);
    f->n_marks = 0;
    f->polled = false;
    add_mark(f, m);
    return outbox_file_poll(f, e);
}

void outbox_file_forget(struct outbox_file *f)
{
    f->n_marks = 0;
    f->polled = false;
    f->end = 1;
    f->committed = f->cleaned = -1;
}

// --- polling ---

struct seen {
    int64_t version;
    bool new; // the database has changed; the fields below are set only then
    int64_t end, least;
    int64_t sign; // hash of the row now at the last rowid that was read; 0: no such row
};

static int read_newest(struct outbox_file *f, int64_t *sign, struct err *e)
{
    static const int in_order[NEEDED] = {0, 1, 2, 3, 4};
    struct db_stmt *s;
    int rc = outbox_stmt(f, OUTBOX_ONE, &s, e);

    *sign = 0;
    if (rc < 0 || f->n_marks == 0)
        return rc;
    db_bind_int(s, 1, f->marks[f->n_marks - 1].offset);
    rc = db_next(s, e);
    if (rc == 1)
        *sign = sign_of(s, in_order);
    db_reset(s);
    return rc < 0 ? rc : 0;
}

static int read_state(struct outbox_file *f, void *arg, struct err *e)
{
    struct seen *s = arg;
    bool altered;
    int rc = db_data_version(f->db, &s->version, e);

    s->new = !f->polled || s->version != f->version;
    if (rc != 0 || !s->new)
        return rc;
    rc = read_altered(f, &altered, e);
    if (altered) {
        free_statements(f);
        rc = check_all(f, NULL, e);
    }
    if (rc == 0)
        rc = one_int(f, OUTBOX_END, 1, &s->end, e);
    if (rc == 0)
        rc = one_int(f, OUTBOX_LEAST, INT64_MAX, &s->least, e);
    return rc == 0 ? read_newest(f, &s->sign, e) : rc;
}

// Stops the job if a row was inserted with a rowid below those already read and deleted.
static int check_least(struct outbox_file *f, const struct seen *s, struct err *e)
{
    int64_t read = f->n_marks > 0 ? f->marks[f->n_marks - 1].offset + 1 : 0;
    int64_t gone = f->cleaned > 0 ? f->cleaned : s->sign == 0 ? read : 0;

    if (s->least < 1)
        return outbox_stop(f, e, "it has a row with the number %lld; they are read from 1 up",
                           (long long)s->least);
    if (!outbox_deletes(f->plan) || !f->rowid.autoincrement || s->least >= gone)
        return 0;
    return outbox_stop(f, e,
                       "row %lld appeared below row %lld, which has been read already: row numbers "
                       "must be assigned by SQLite",
                       (long long)s->least, (long long)gone - 1);
}

static int check_newest(struct outbox_file *f, const struct seen *s, struct err *e)
{
    struct source_mark m = f->n_marks > 0 ? f->marks[f->n_marks - 1] : (struct source_mark){0};

    if (s->sign == 0 || s->sign == m.sign)
        return 0;
    return outbox_stop(f, e,
                       "row %lld is not the row that was read under this number: the table was "
                       "cleared without AUTOINCREMENT, or the file comes from a backup. `leat "
                       "inputs resume JOB %s --reason ...` reads all rows it has now, including "
                       "those already published; with --from N those from number N on",
                       (long long)m.offset, f->name);
}

static int check_end(struct outbox_file *f, const struct seen *s, struct err *e)
{
    const char *why =
        f->rowid.autoincrement
            ? "was the file restored from a backup? Or was the table recreated?"
            : "the newest row must stay, or its number is reused; or make the key autoincrement.";

    if (s->end >= f->end)
        return 0;
    return outbox_stop(f, e,
                       "it ends at row %lld, but rows up to %lld have been seen: %s `leat inputs "
                       "resume JOB %s --from 1 --reason ...` reads all rows that it has now, "
                       "including those already published; without --from, they count as read",
                       (long long)s->end - 1, (long long)f->end - 1, why, f->name);
}

static int poll_table(struct outbox_file *f, struct err *e)
{
    struct seen s = {0};
    int rc = outbox_try_read(f, read_state, &s, e);

    if (rc != 0 || !s.new)
        return rc;
    if (!db_guest_has_wal(f->db))
        idle_predictor_commit(&f->predictor, outbox_mono_ms(f) - db_guest_age_ms(f->db),
                              db_guest_commits(f->db));
    rc = check_end(f, &s, e);
    if (rc == 0)
        rc = check_newest(f, &s, e);
    if (rc == 0)
        rc = check_least(f, &s, e);
    if (rc == 0 && s.end > f->end) {
        rc = db_guest_settle(f->db, e);
        if (rc == 0) {
            f->end = s.end;
            f->moved_ms = outbox_mono_ms(f);
        }
    }
    if (rc == 0) {
        f->version = s.version;
        f->polled = true;
    }
    return rc;
}

int outbox_file_poll(struct outbox_file *f, struct err *e)
{
    int rc = reopen(f, e);

    if (rc == LEAT_ENOTFOUND || rc == LEAT_ESTOPPED)
        return rc;
    if (rc != 0) // the error already names the file
        return err_wrap(e, rc, "outbox %s", f->name);
    rc = poll_table(f, e);
    if (rc == 0)
        f->locked_ms = 0;
    if (rc == LEAT_EBUSY && f->polled)
        return locked(f, e);
    if (rc == 0 || rc == LEAT_ESTOPPED || rc == LEAT_ENOTFOUND)
        return rc;
    return err_wrap(e, rc, "outbox %s: %s", f->name, f->plan->path);
}

// --- reading ---

static struct value cell(struct db_stmt *s, int i)
{
    switch (db_column_type(s, i)) {
    case DB_INT:
        return value_int(db_column_int(s, i));
    case DB_DOUBLE:
        return value_float(db_column_double(s, i));
    case DB_TEXT:
        return value_text(db_column_text(s, i));
    case DB_BLOB:
        return (struct value){.type = VALUE_BYTES, .s = db_column_blob(s, i)};
    case DB_NULL:
        return VALUE_OF_NULL;
    }
    UNREACHABLE("a column's type");
}

// Converts a row to a record. Omits the mark, which leat itself fills in later.
static void convert_row(struct outbox_file *f, struct db_stmt *s, struct row_record *out)
{
    int n = db_column_count(s);
    struct value_object *o = arena_zalloc(&f->arena, sizeof *o);
    struct value row = {.type = VALUE_OBJECT, .object = o};

    o->names = arena_alloc(&f->arena, (size_t)n * sizeof *o->names);
    o->values = arena_alloc(&f->arena, (size_t)n * sizeof *o->values);
    for (int i = 1; i < n; i++) {
        const char *name = db_column_name(s, i);
        if (f->plan->after == OUTBOX_MARK && strcasecmp(name, f->mark) == 0)
            continue;
        o->names[o->n] = bytes_str(name);
        o->values[o->n++] = cell(s, i);
    }
    outbox_record_make(f->source, &row, &f->arena, out);
}

// Finishes the batch that ends before rowid `end`. A gap in the rowids always ends a batch.
static int end_batch(struct outbox_file *f, int64_t end, struct buf *out, struct err *e)
{
    int64_t first = end - f->batch.h.n_records;
    struct bytes batch;
    size_t pos = out->n;

    if (f->batch.h.n_records == 0)
        return 0;
    int rc = batch_builder_finish(&f->batch, CODEC_NONE, &batch, e);
    if (rc != 0)
        return rc;
    buf_append_bytes(out, batch);
    batch_stamp(out->p + pos, first, 0);
    batch_builder_reset(&f->batch);
    return 0;
}

static int add_row(struct outbox_file *f, int64_t rowid, struct db_stmt *s, struct err *e)
{
    struct row_record r;

    arena_reset(&f->arena);
    convert_row(f, s, &r);
    if (r.value.n > TEXT_BYTES_MAX)
        return outbox_stop(f, e,
                           "row %lld has %zu bytes, more than %d: delete it or make it smaller, "
                           "then start the job again",
                           (long long)rowid, r.value.n, TEXT_BYTES_MAX);
    add_mark(f, (struct source_mark){.offset = rowid, .sign = sign_of(s, f->column)});
    batch_builder_add(&f->batch, clock_wall_ms(f->clock), r.key, r.value, r.headers, r.n_headers);
    return 0;
}

// Must agree with OUTBOX_UNMARKED, or a row that is not read would be marked.
static int read_mark(struct outbox_file *f, struct db_stmt *s, bool *marked, struct err *e)
{
    *marked = false;
    if (!f->skips_marked || db_column_type(s, f->mark_at) == DB_NULL)
        return 0;

    struct value v = cell(s, f->mark_at);
    if (v.type == VALUE_INT || v.type == VALUE_FLOAT) {
        *marked = db_column_double(s, f->mark_at) != 0;
        return 0;
    }
    if (v.type == VALUE_TEXT && outbox_mark_parse(v.s, marked))
        return 0;

    struct bytes shown = v.type == VALUE_TEXT ? v.s : BYTES_LIT("a blob");
    return outbox_stop(f, e,
                       "column %s of row %lld (%.*s) is no boolean, number or time after 1970: set "
                       "it to NULL if the row is unpublished and to 1 otherwise, then start the "
                       "job again",
                       f->mark, (long long)db_column_int(s, 0), shown.n < 40 ? (int)shown.n : 40,
                       (const char *)shown.p);
}

static int read_rows(struct outbox_file *f, struct db_stmt *s, size_t bytes_max, struct buf *out,
                     int64_t *next, struct err *e)
{
    int rows = 0, rc;

    while ((rc = db_next(s, e)) == 1) {
        int64_t rowid = db_column_int(s, 0);
        bool marked;

        rc = read_mark(f, s, &marked, e);
        if (rc == 0 && (rowid != *next || marked))
            rc = end_batch(f, *next, out, e);
        if (rc >= 0 && !marked)
            rc = add_row(f, rowid, s, e);
        if (rc < 0)
            return rc;
        *next = rowid + 1;
        if (++rows == OUTBOX_SLICE_ROWS || out->n + f->batch.buf.n >= bytes_max)
            return end_batch(f, *next, out, e);
    }
    if (rc == 0)
        rc = end_batch(f, *next, out, e);
    if (rc == 0)
        *next = f->end; // skip any gap at the end, since SQLite will not fill it
    return rc;
}

struct reading {
    int64_t from, next;
    size_t bytes_max;
    struct buf *out;
};

static int read_from(struct outbox_file *f, void *arg, struct err *e)
{
    struct reading *r = arg;
    struct db_stmt *s;
    int rc = outbox_stmt(f, OUTBOX_ROWS, &s, e);

    if (rc != 0)
        return rc;
    r->next = r->from;
    buf_clear(r->out);
    batch_builder_reset(&f->batch);
    db_bind_int(s, 1, r->from);
    db_bind_int(s, 2, f->end);
    return read_rows(f, s, r->bytes_max, r->out, &r->next, e);
}

int outbox_file_read(struct outbox_file *f, int64_t from, size_t bytes_max, struct buf *out,
                     int64_t *next, struct err *e)
{
    struct reading r = {.from = from, .bytes_max = bytes_max, .out = out};
    int rc = f->db == NULL ? LEAT_EBUSY : outbox_try_read(f, read_from, &r, e);

    *next = from;
    if (rc == 0) {
        *next = r.next;
        return 0;
    }
    buf_clear(out);
    if (rc == LEAT_EBUSY)
        return locked(f, e);
    if (rc == LEAT_ESQL && outbox_is_altered(f))
        return 0; // the schema has changed; the next outbox_file_poll reports how
    if (rc == LEAT_ETOOBIG)
        return outbox_stop(f, e,
                           "row %lld or a later one is larger than %d bytes: delete it or make it "
                           "smaller, then start the job again",
                           (long long)r.next, TEXT_BYTES_MAX);
    return rc == LEAT_ESTOPPED ? rc : err_wrap(e, rc, "outbox %s: %s", f->name, f->plan->path);
}
