// SPDX-License-Identifier: Apache-2.0
//
// The write-back buffer's life within a step, and which writes it accepts.
//
// A buffered write never removes a parent row or changes a key. Between two flushes parents
// therefore only appear, and writing them before their children hides just one error, a child
// written before its parent, which write_back_merge.c checks for.
#include "projections/tables/write_back.h"

#include <sqlite3.h>
#include <stdio.h>

#include "projections/tables/changes.h"
#include "projections/tables/expire.h"
#include "projections/tables/history_batch.h"
#include "projections/tables/write_back_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"

enum {
    // The first records of a step are plain, so that a small step is never run twice.
    PLAIN_RECORDS = LEAT_TESTING ? 0 : 8,
    BULK_ROWS_MIN = LEAT_TESTING ? 2 : 256, // from this many rows on, a table's max_key is read
    CELL_BYTES_MAX = 64 * 1024,             // a larger value is not worth copying
    ROW_OVERHEAD_BYTES = 64, // a row's share of the hash table, and of the arrays for sorting
    ALL_GROUPS = -1,
};

enum write_back_state { WRITE_BACK_OFF, WRITE_BACK_STARTING, WRITE_BACK_ON, WRITE_BACK_FAILED };

struct write_back {
    enum write_back_state state;
    bool enabled;       // the fast path is not switched off
    bool takes_traced;  // nor is it for records that are traced
    bool reports;       // the switch `report_buffer` is on
    int plain_left;     // the records until a starting buffer is on
    int64_t accepted;   // the writes that have ever been buffered
    uint32_t n_writes;  // the writes since the buffer was empty
    size_t n_rows;      // the rows in the buffer
    struct arena arena; // the memory of rows and writes
    struct arena scratch;
    struct buffered_table tables[];
};

static int redo(struct write_back *b, struct err *e)
{
    b->state = WRITE_BACK_FAILED;
    return err_set(e, TABLES_REDO, "the step must run again, record by record");
}

// Tells a test that a path of the buffer has been reached.
static void report(const struct write_back *b, const char *path)
{
    if (LEAT_TESTING && b->reports)
        (void)fprintf(stderr, "write-back: %s\n", path);
}

static bool is_in(const struct buffered_table *t, int group)
{
    return t->n_rows > 0 && (group == ALL_GROUPS || t->group == group);
}

static size_t count_rows(const struct jobfile *jf, int group)
{
    const struct write_back *b = jf->write_back;
    size_t n = 0;

    for (int i = 0; b->n_rows > 0 && i < jf->ddl.n_tables; i++)
        n += is_in(&b->tables[i], group) ? b->tables[i].n_rows : 0;
    return n;
}

static void clear(struct jobfile *jf, int group)
{
    struct write_back *b = jf->write_back;

    b->n_rows -= count_rows(jf, group);
    for (int i = 0; i < jf->ddl.n_tables; i++)
        if (is_in(&b->tables[i], group)) {
            buffered_rows_clear(&b->tables[i]);
            expire_flushed(jf, i);
        }
    if (b->n_rows > 0)
        return;
    arena_reset(&b->arena);
    b->n_writes = 0;
    atomic_store_explicit(&jf->buffered_bytes, 0, memory_order_relaxed);
}

static struct write_back *load(struct jobfile *jf)
{
    struct write_back *b = heap_zalloc(sizeof *b + (size_t)jf->ddl.n_tables * sizeof *b->tables);

    b->enabled = fast_path("tables");
    b->takes_traced = fast_path("buffered_traces");
    b->reports = fail_switch("report_buffer");
    arena_init(&b->arena);
    arena_init(&b->scratch);
    write_back_find_rules(jf, b->tables);
    return b;
}

void write_back_defer(struct tables *tables)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);

    if (jf->write_back == NULL)
        jf->write_back = load(jf);
    struct write_back *b = jf->write_back;
    ASSERT(b->state == WRITE_BACK_OFF && b->n_writes == 0 && jf->n_saves == 0);
    b->state = b->enabled && jf->in_step ? WRITE_BACK_STARTING : WRITE_BACK_OFF;
    b->plain_left = PLAIN_RECORDS;
}

static const char *own_obstacle(const struct jobfile *jf, int table)
{
    const struct buffered_table *t = &jf->write_back->tables[table];

    if (t->obstacle != NULL)
        return t->obstacle;
    if (changes_is_watched(jf, table) && t->table->history != NULL)
        return "has changes() together with a history";
    if (changes_is_watched(jf, table) && (!t->merges || !fast_path("buffered_changes")))
        return "has changes() together with a check, a computed value or an index on an expression";
    return NULL;
}

const char *write_back_obstacle(struct store *s, int table, int *cause)
{
    struct jobfile *jf = jobfile_of(s);

    if (jf->write_back == NULL)
        jf->write_back = load(jf);
    const struct buffered_table *tables = jf->write_back->tables;

    *cause = table;
    for (int i = 0; i < jf->ddl.n_tables && own_obstacle(jf, *cause) == NULL; i++)
        if (tables[i].group == tables[table].group)
            *cause = i;
    return own_obstacle(jf, *cause);
}

const char *write_back_merge_obstacle(struct store *s, int table)
{
    return jobfile_of(s)->write_back->tables[table].unmerged;
}

static void start(struct jobfile *jf)
{
    struct buffered_table *tables = jf->write_back->tables;

    for (int i = 0; i < jf->ddl.n_tables; i++) {
        tables[i].buffers = true;
        if (own_obstacle(jf, i) != NULL)
            tables[tables[i].group].buffers = false;
    }
    for (int i = 0; i < jf->ddl.n_tables; i++)
        tables[i].buffers = tables[tables[i].group].buffers;
    jf->write_back->state = WRITE_BACK_ON;
}

// --- flushing ---

static bool is_system_error(int rc)
{
    return rc == LEAT_EIO || rc == LEAT_ECORRUPT || rc == LEAT_ENOSPC || rc == LEAT_ENOMEM ||
           rc == LEAT_EBUSY;
}

static int write_tables(struct jobfile *jf, int group, struct err *e)
{
    struct write_back *b = jf->write_back;
    size_t left = count_rows(jf, group);
    int rc = 0;

    for (int depth = 0; left > 0 && rc == 0; depth++)
        for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++) {
            struct buffered_table *t = &b->tables[i];

            if (t->depth != depth || !is_in(t, group))
                continue;
            left -= t->n_rows;
            rc = buffered_table_write(jf, t, &b->scratch, e);
            if (rc != 0)
                rc = err_wrap(e, rc, "table %s", t->table->name);
        }
    return rc;
}

static int flush(struct jobfile *jf, int group, struct err *e)
{
    struct write_back *b = jf->write_back;

    if (b->state == WRITE_BACK_FAILED)
        return redo(b, e);
    if (b->n_writes == 0)
        return 0;
    int rc = jf_inside(jf, e);
    changes_mute(jf, !fail_switch("tables_changes_twice"));
    if (rc == 0)
        rc = write_tables(jf, group, e);
    changes_mute(jf, false);
    clear(jf, group);
    if (rc == 0)
        return 0;
    b->state = WRITE_BACK_FAILED;
    return is_system_error(rc) ? jf_error(jf, rc, e) : redo(b, e);
}

int write_back_flush(struct jobfile *jf, struct err *e)
{
    return jf->write_back != NULL ? flush(jf, ALL_GROUPS, e) : 0;
}

int write_back_flush_group(struct jobfile *jf, int table, struct err *e)
{
    return jf->write_back != NULL ? flush(jf, jf->write_back->tables[table].group, e) : 0;
}

bool write_back_concerns(const struct jobfile *jf, int table, const struct value *key)
{
    const struct write_back *b = jf->write_back;
    struct value row[BUFFERED_COLUMNS_MAX];
    uint8_t key_bytes[BUFFERED_KEY_BYTES_MAX];

    if (b == NULL)
        return false;
    const struct buffered_table *t = &b->tables[table];
    if (t->is_parent || t->n_rows == 0)
        return t->is_parent && count_rows(jf, t->group) > 0;
    for (int i = 0; i < t->table->n_pk; i++)
        row[t->table->pk[i]] = key[i];
    if (buffered_row_find(t, row_key_encode(row, t->table->pk, t->table->n_pk, key_bytes)) != NULL)
        return true;
    report(b, "expiry without a flush");
    return false;
}

// Publishes the buffer's size, and returns 1 or an error. The step ends when its budget is used,
// but one record can write any number of rows.
static int check_size(struct jobfile *jf, struct err *e)
{
    const struct write_back *b = jf->write_back;
    size_t held = b->arena.used + b->n_rows * ROW_OVERHEAD_BYTES;

    atomic_store_explicit(&jf->buffered_bytes, held, memory_order_relaxed);
    int rc = held > JOB_STEP_BYTES + JOB_STEP_BYTES / 8 ? write_back_flush(jf, e) : 0;
    return rc != 0 ? rc : 1;
}

int write_back_end(struct tables *tables, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    int rc = write_back_flush(jf, e);

    if (rc == 0 && jf->write_back != NULL)
        jf->write_back->state = WRITE_BACK_OFF;
    return rc;
}

size_t write_back_held(const struct tables *tables)
{
    const struct jobfile *jf = container_of(tables, struct jobfile, tables);

    return atomic_load_explicit(&jf->buffered_bytes, memory_order_relaxed);
}

// --- writes and reads ---

static bool convert(const struct column *c, const struct value *v, struct arena *scratch,
                    struct value *out)
{
    struct err ignored; // the plain path reports what is wrong

    if (v->type == VALUE_MISSING || cell_convert(c, v, scratch, out, &ignored) != 0)
        return false;
    return (out->type != VALUE_TEXT && out->type != VALUE_BYTES) || out->s.n <= CELL_BYTES_MAX;
}

// Converts the cells into `row`, and adds their columns to *given.
static bool convert_cells(const struct table_action *a, const struct value *cells,
                          struct value *row, uint64_t *given)
{
    for (int i = 0; i < a->n_cells; i++) {
        const struct column *c = a->cells[i];
        int column = (int)(c - a->t->columns);

        if (cells[i].type == VALUE_MISSING)
            continue;
        if ((c->type == LOGICAL_TIME && rows_check_moment(a, c, &cells[i], NULL) != 0) ||
            !convert(c, &cells[i], &a->jf->write_back->scratch, &row[column]) ||
            (a->verb == VERB_ADD && (row[column].type == VALUE_NULL || c == a->t->ttl_column)))
            return false;
        *given |= column_bit(column);
    }
    return true;
}

// Converts the key of a write whose cells have the columns `given`.
static bool convert_key(const struct buffered_table *t, const struct table_action *a,
                        const struct value *key, uint64_t given, struct value *row)
{
    if (a->verb == VERB_PUT || a->verb == VERB_INSERT)
        return (t->key & ~given) == 0;
    uint64_t found = 0;
    for (int i = 0; i < a->n_key; i++) {
        int column = (int)(a->key[i] - a->t->columns);

        if (!convert(a->key[i], &key[i], &a->jf->write_back->scratch, &row[column]))
            return false;
        found |= column_bit(column);
    }
    return found == t->key && (t->key & given) == 0;
}

// Tests whether the write alone tells which parent rows it references.
static bool names_its_parents(const struct buffered_table *t, enum table_verb verb, uint64_t given)
{
    for (int i = 0; i < t->n_references; i++) {
        uint64_t columns = t->references[i].columns & ~t->key;

        if ((columns & given) != 0 && (verb == VERB_ADD || (columns & ~given) != 0))
            return false;
    }
    return true;
}

// Returns 1, or 0 if the write cannot be buffered.
static int buffer(struct buffered_table *t, struct table_action *a, const struct value *key,
                  const struct value *cells, struct err *e)
{
    struct write_back *b = a->jf->write_back;
    int table = (int)(t - b->tables);
    struct merged_row *merged = NULL;
    struct value row[BUFFERED_COLUMNS_MAX];
    uint8_t key_bytes[BUFFERED_KEY_BYTES_MAX];
    uint64_t given = 0;

    if (b->scratch.used > 0)
        arena_reset(&b->scratch);
    if ((a->verb == VERB_DELETE && t->is_parent) || !convert_cells(a, cells, row, &given) ||
        !convert_key(t, a, key, given, row) || !names_its_parents(t, a->verb, given))
        return 0;
    struct bytes encoded = row_key_encode(row, a->t->pk, a->t->n_pk, key_bytes);
    if (encoded.n == 0)
        return 0;
    uint32_t hash = buffered_key_hash(t, encoded);
    int is_live = expire_is_near(a->jf, table) ? expire_spares(a->jf, table, row, e) : 1;
    if (is_live != 1)
        return is_live;
    struct buffered_write *w = buffered_write_pack(&b->arena, given & ~t->key, row);
    w->action = a;
    w->sequence = b->n_writes++;
    if (a->t->history != NULL) {
        history_batch_stamp(w);
        report(b, "history");
    }
    w->parents_known = buffered_row_has_parents(t, row, given | t->key);
    if (changes_is_watched(a->jf, table)) {
        struct buffered_read read = {t, buffered_row_find(t, encoded), row, &b->scratch, &b->arena};
        int rc = buffered_row_change(a->jf, &read, w, &merged, e);

        if (rc != 1)
            return jf_error(a->jf, rc, e);
        report(b, "changes");
    }
    if (a->t->ttl_column != NULL) {
        int i = (int)(a->t->ttl_column - a->t->columns);

        expire_buffered(a->jf, table,
                        (given | t->key) & column_bit(i) ? &row[i] : &VALUE_OF_MISSING);
        report(b, "ttl");
    }
    b->n_rows -= t->n_rows;
    struct buffered_row *r = buffered_row_append(t, encoded, hash, w, &b->arena);
    if (merged != NULL)
        r->merged = merged;
    b->n_rows += t->n_rows;
    b->accepted++;
    return 1;
}

static bool expects_rollback(const struct jobfile *jf)
{
    return jf->tables.trace != NULL &&
           (jf->tables.trace->expects_rollback || !jf->write_back->takes_traced);
}

// Reports a buffered write to the locks of parked records. Returns false if they need its outcome.
static bool trace_write(struct table_action *a, const struct value *key, const struct value *cells)
{
    arena_reset(&a->jf->scratch);
    a->outcome = ROW_BUFFERED;
    (void)rows_trace_write(a, key, cells, 0);
    report(a->jf->write_back, "parked");
    return !a->jf->tables.trace->needs_outcome || fail_switch("tables_guess_outcome");
}

int write_back_add(struct table_action *a, const struct value *key, const struct value *cells,
                   bool may_buffer, struct err *e)
{
    struct jobfile *jf = a->jf;
    struct write_back *b = jf->write_back;

    if (b == NULL || b->state != WRITE_BACK_ON)
        return write_back_flush(jf, e);
    struct buffered_table *t = &b->tables[a->t - jf->ddl.tables];
    if (!t->buffers)
        return 0;
    may_buffer = may_buffer && !expects_rollback(jf);
    if (a->t->history != NULL && (jf->tables.outdated || jf->tables.trace != NULL))
        may_buffer = false; // a trace needs the version that the write falls into
    int rc = may_buffer ? buffer(t, a, key, cells, e) : 0;
    if (rc != 1)
        return rc < 0 ? rc : flush(jf, t->group, e);
    if (jf->tables.trace != NULL && !trace_write(a, key, cells))
        return redo(b, e);
    if (t->n_rows == BULK_ROWS_MIN && t->max_key.type == VALUE_MISSING && fast_path("bulk_rows") &&
        (rc = buffered_table_read_max(jf, t, &b->arena, e)) != 0)
        return jf_error(jf, rc, e);
    return check_size(jf, e);
}

int write_back_get(struct jobfile *jf, const struct table_moment *m, struct arena *a,
                   struct value *out, struct err *e)
{
    struct write_back *b = jf->write_back;
    const struct jobtable *t = &jf->ddl.tables[m->table];
    struct value row[BUFFERED_COLUMNS_MAX];
    uint8_t key_bytes[BUFFERED_KEY_BYTES_MAX];

    if (b == NULL || b->state != WRITE_BACK_ON)
        return write_back_flush(jf, e);
    if (b->tables[m->table].n_rows == 0)
        return 0;
    arena_reset(&b->scratch);
    for (int i = 0; i < t->n_pk; i++)
        if (!convert(&t->columns[t->pk[i]], &m->key[i], &b->scratch, &row[t->pk[i]]))
            return 0; // no buffered row has such a key
    struct bytes encoded = row_key_encode(row, t->pk, t->n_pk, key_bytes);
    struct buffered_read read = {
        .table = &b->tables[m->table], .key = row, .scratch = &b->scratch, .buffer = &b->arena};
    read.row = buffered_row_find(read.table, encoded);
    if (read.row == NULL) {
        *out = VALUE_OF_MISSING;
        return t->history == NULL && encoded.n > 0 && buffered_key_is_beyond(read.table, row);
    }
    int rc = buffered_row_read(jf, &read, a, out, e);
    if (rc != 1)
        return rc < 0 ? jf_error(jf, rc, e) : flush(jf, read.table->group, e);
    report(b, "get");
    return check_size(jf, e);
}

// --- records ---

// Returns a number that grows with each write to the buffer or the database.
static int64_t count_writes(struct jobfile *jf)
{
    return jf->write_back->accepted + sqlite3_total_changes64(db_handle(jf->db));
}

int write_back_savepoint(struct jobfile *jf, int64_t *mark, struct err *e)
{
    struct write_back *b = jf->write_back;

    *mark = WRITE_BACK_REAL_SAVEPOINT;
    if (b == NULL || b->state == WRITE_BACK_OFF)
        return 0;
    if (b->state == WRITE_BACK_FAILED)
        return redo(b, e);
    if (jf->n_saves == 0 && jf->tables.tap != NULL)
        return write_back_end(&jf->tables, e);
    if (jf->n_saves == 0 && expects_rollback(jf)) {
        report(b, b->n_rows > 0 ? "savepoint after a flush" : "savepoint");
        b->state = WRITE_BACK_STARTING;
        b->plain_left = PLAIN_RECORDS;
        return write_back_flush(jf, e);
    }
    if (b->state == WRITE_BACK_STARTING && jf->n_saves == 0 && b->plain_left-- == 0)
        start(jf);
    if (b->state != WRITE_BACK_ON)
        return 0;
    *mark = count_writes(jf);
    return jf_inside(jf, e);
}

int write_back_rollback(struct jobfile *jf, int64_t mark, struct err *e)
{
    if (jf->write_back->state == WRITE_BACK_FAILED ||
        (count_writes(jf) != mark && !fail_switch("tables_no_redo")))
        return redo(jf->write_back, e);
    return jf_inside(jf, e);
}

void write_back_forget(struct jobfile *jf)
{
    if (jf->write_back == NULL)
        return;
    clear(jf, ALL_GROUPS);
    jf->write_back->state = WRITE_BACK_OFF;
}

void write_back_unload(struct jobfile *jf)
{
    struct write_back *b = jf->write_back;

    if (b == NULL)
        return;
    clear(jf, ALL_GROUPS);
    for (struct buffered_table *t = b->tables; t < b->tables + jf->ddl.n_tables; t++) {
        db_stmt_free(t->select);
        db_stmt_free(t->select_max);
        db_stmt_free(t->insert);
        bulk_insert_free(t->bulk);
        for (int i = 0; i < t->n_updates; i++)
            row_update_free(t->updates[i].statement);
    }
    arena_deinit(&b->arena);
    arena_deinit(&b->scratch);
    heap_free(b);
    jf->write_back = NULL;
}
