// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/mirror_comparison.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/record/value.h"

enum {
    SLICE_ROWS_MAX = LEAT_TESTING ? 128 : 2048,
    SLICE_BYTES_MAX = 1 << 20,
    SLICE_MS = 50,      // a slower slice halves the next one
    ROWS_PER_PAGE = 64, // what a page of the sweep counts as
    KEYS_SHOWN = 3,
    KEY_BYTES_SHOWN = 60,
};

// The seeds that keep apart what is marked.
enum mark { MARK_FOUND = 1, MARK_PARKED, MARK_TRANSACTION };

// The start of each query. The settings last for its implicit transaction.
#define LIMITS_SQL                                                                                 \
    "set local transaction_read_only = on; set local lock_timeout = '200ms';"                      \
    " set local statement_timeout = '5s'; set local enable_seqscan = off;"                         \
    " set local max_parallel_workers_per_gather = 0; "
// An id that no later transaction is below, in the 32 bits of xmin.
#define NEXT_XID_SQL "(select txid_snapshot_xmax(txid_current_snapshot()) & 4294967295)"

struct mirror_comparison {
    struct sink_feed *feed;
    struct sink_session *session;
    struct row_batch *batch;
    int mirror;
    enum { BEGINNING, MARKING, SWEEPING } phase;
    int64_t slice_rows;
    struct hash_file marks;
    struct drift drift;
    uint64_t digest;
    struct buf after, through; // the keys that are left; rows beyond them are new
    int64_t parked_seq;        // the last dead letter that is marked
    int64_t page, n_pages;
    int64_t zone; // a hash of the time zone in which keys are printed
    uint32_t first_xid;
    bool has_unmarked_writes; // whether any xmin from first_xid on may be the sink's

    // --- the slice ---
    struct row_spool *spool;
    struct buf last_key;
    int64_t n_rows, last_parked_seq;
    bool is_last;
    struct arena arena;
};

// The rows of one query.
struct lookup {
    struct mirror_comparison *c;
    const int64_t *offsets; // in the spool
    int n;
    bool only_key;
    bool is_parked; // whether their differences are known, and do not count
    int n_results;
};

static const struct target_table *table_of(const struct mirror_comparison *c)
{
    return &c->session->tables[c->mirror];
}

static void count(struct mirror_comparison *c, enum drift_kind kind, struct bytes key)
{
    char *keys = c->drift.keys[kind];
    struct buf list = BUF_EMPTY;

    if (c->drift.rows[kind]++ >= KEYS_SHOWN)
        return;
    buf_printf(&list, "%s%s", keys, keys[0] != 0 ? " " : "");
    buf_append_cut(&list, key, KEY_BYTES_SHOWN);
    for (size_t i = 0; i < list.n; i++)
        list.p[i] = list.p[i] < ' ' ? ' ' : list.p[i];
    if (list.n < sizeof c->drift.keys[kind])
        memcpy(keys, buf_cstr(&list), list.n + 1);
    buf_deinit(&list);
}

// --- reading the table ---

uint64_t mirror_row_hash(const struct feed_target *t, const struct feed_row *row)
{
    uint64_t hash = 0;

    for (int i = 0; i < t->n_columns; i++)
        hash = bytes_is_null(row->cells[i].text) ? hash + 1 : bytes_hash(row->cells[i].text, hash);
    return hash;
}

static int spool_row(struct mirror_comparison *c, struct feed_row row, struct err *e)
{
    row.seq = 0;
    int rc = row.invalid_key ? 0 : row_batch_fit(c->batch, &row, e);

    if (rc != 0)
        return rc;
    if (table_of(c)->target->kind == FEED_VIEW && !row.deleted)
        c->digest += mirror_row_hash(table_of(c)->target, &row);
    return row_spool_add(c->spool, &row, e);
}

static int add_row(void *arg, const struct feed_row *row, struct err *e)
{
    struct mirror_comparison *c = arg;
    int rc = spool_row(c, *row, e);

    if (rc != 0 || table_of(c)->target->kind == FEED_VIEW)
        return rc;
    buf_clear(&c->last_key);
    buf_append_bytes(&c->last_key, row->key);
    return ++c->n_rows >= c->slice_rows || row_spool_end(c->spool) >= SLICE_BYTES_MAX;
}

int mirror_comparison_read(struct mirror_comparison *c, struct err *e)
{
    const struct sink_feed_ops *ops = c->feed->ops;

    row_spool_clear(c->spool);
    if (c->phase == SWEEPING)
        return 0;
    c->n_rows = 0;
    c->digest = 0;
    c->is_last = true;
    if (table_of(c)->target->kind == FEED_VIEW)
        return ops->rows(c->feed, c->mirror, NULL, add_row, c, e);
    int rc = c->phase == BEGINNING ? ops->last_key(c->feed, c->mirror, &c->through, e) : 0;
    struct feed_range range = {buf_bytes(&c->after), buf_bytes(&c->through)};
    if (rc == 0 && range.through.n > 0)
        rc = ops->range(c->feed, c->mirror, range, add_row, c, e);
    c->is_last = rc == 0;
    return rc < 0 ? rc : 0;
}

static int add_parked(void *arg, const struct feed_row *row, struct err *e)
{
    struct mirror_comparison *c = arg;
    int rc = hash_file_add(&c->marks, bytes_hash(row->key, MARK_PARKED), e);

    c->last_parked_seq = max_i64(c->last_parked_seq, row->seq);
    return rc == 0 ? spool_row(c, *row, e) : rc;
}

// Spools the keys of new dead letters, which include those of the write before this slice.
static int read_parked(struct mirror_comparison *c, struct err *e)
{
    struct feed_history unused;
    int rc = c->feed->ops->begin(c->feed, &unused, e);

    if (rc == 0)
        rc = c->feed->ops->parked(c->feed, c->mirror, c->parked_seq, add_parked, c, e);
    c->feed->ops->end(c->feed);
    return rc;
}

// --- marking ---

// Appends a field of a record, or an element of an array.
static void append_quoted(struct buf *out, struct bytes text)
{
    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"' || text.p[i] == '\\')
            buf_append_byte(out, '\\');
        buf_append_byte(out, text.p[i]);
    }
    buf_append_byte(out, '"');
}

static void append_record(struct buf *out, const struct target_table *t, const struct feed_row *row,
                          bool only_key)
{
    struct buf record = BUF_EMPTY, json = BUF_EMPTY;

    for (int i = 0; i < t->target->n_columns; i++) {
        struct bytes text = row->cells[i].text;

        if (only_key && !t->target->columns[i].key)
            continue;
        buf_append_byte(&record, record.n == 0 ? '(' : ',');
        if (row->cells[i].is_string && t->is_json[i]) {
            buf_clear(&json);
            json_write_text(text, &json);
            text = buf_bytes(&json);
        }
        if (!bytes_is_null(text))
            append_quoted(&record, text);
    }
    buf_append_byte(&record, ')');
    append_quoted(out, buf_bytes(&record));
    buf_deinit(&record);
    buf_deinit(&json);
}

// Lists the columns that an upsert assigns.
static const char *values_of(const struct feed_target *t, const char *alias, struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (int i = 0; i < t->n_columns; i++)
        if (!t->columns[i].key)
            buf_printf(&list, ", %s.%s", alias, pg_conn_identifier(a, t->columns[i].name));
    return arena_printf(a, "row(0%s)::text", arena_move_str(a, &list));
}

// The row types of the session's temporary tables parse the records exactly as COPY would.
static const char *lookup_sql(const struct target_table *t, bool only_key, const char *records,
                              struct arena *a)
{
    const char *theirs = target_table_columns(t, true, "t.", a);
    const char *ours = target_table_columns(t, true, "s.", a);
    const char *same = only_key ? "false"
                                : arena_printf(a, "%s = %s", values_of(t->target, "t", a),
                                               values_of(t->target, "s", a));

    return arena_printf(a,
                        LIMITS_SQL "select t.ctid is not null, %s, case when t.ctid is null"
                                   " then row(%s)::text else row(%s)::text end"
                                   " from unnest(%s::pg_temp.leat_%s_%d[]) s"
                                   " left join %s t on (%s) = (%s)",
                        same, ours, theirs, pg_conn_literal(a, records), only_key ? "keys" : "rows",
                        t->target->index, t->name, theirs, ours);
}

static int on_looked_up(void *arg, const struct bytes *cells, int n, struct err *e)
{
    enum { IS_FOUND, IS_SAME, KEY, CELLS };
    struct lookup *l = arg;

    if (n != CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, CELLS);
    bool is_found = bytes_eq_str(cells[IS_FOUND], "t");
    l->n_results++;
    if (!l->is_parked && !(is_found && bytes_eq_str(cells[IS_SAME], "t")))
        count(l->c, is_found ? DRIFT_CHANGED : DRIFT_MISSING, cells[KEY]);
    return is_found ? hash_file_add(&l->c->marks, bytes_hash(cells[KEY], MARK_FOUND), e) : 0;
}

// Returns 1 if a row cannot be written or parsed. `row` is left at the last one that was read.
static int try_lookup(struct lookup *l, struct feed_row *row, struct err *e)
{
    struct mirror_comparison *c = l->c;
    const struct target_table *t = table_of(c);
    struct buf array = BUF_EMPTY;
    int rc = 0;

    for (int i = 0; i < l->n && rc == 0; i++) {
        rc = row_spool_read(c->spool, &(int64_t){l->offsets[i]}, row, e);
        if (rc == 0)
            rc = row->invalid_key || (row->invalid != NULL && !l->only_key);
        buf_append_byte(&array, i == 0 ? '{' : ',');
        if (rc == 0)
            append_record(&array, t, row, l->only_key);
    }
    buf_append_byte(&array, '}');
    arena_reset(&c->arena);
    if (rc == 0)
        rc = pg_conn_rows(c->session->conn, lookup_sql(t, l->only_key, buf_cstr(&array), &c->arena),
                          on_looked_up, l, e);
    buf_deinit(&array);
    const char *state =
        rc == LEAT_ESQL && l->n_results == 0 ? pg_conn_sqlstate(c->session->conn) : "";
    bool is_data_error =
        strncmp(state, "22", 2) == 0 || strncmp(state, "23", 2) == 0 || strcmp(state, "42601") == 0;
    return is_data_error ? 1 : rc;
}

// Bisects to the rows that PostgreSQL cannot have, such as those of skipped dead letters.
static int look_up(struct lookup l, struct err *e)
{
    struct feed_row row = {0};
    int rc = l.n > 0 ? try_lookup(&l, &row, e) : 0;

    if (rc != 1)
        return rc;
    if (l.n == 1 && l.only_key) {
        if (!l.is_parked)
            count(l.c, DRIFT_MISSING, row.key);
        return 0;
    }
    struct lookup first = l;
    first.n /= 2;
    l.only_key = l.only_key || l.n == 1;
    l.offsets += first.n;
    l.n -= first.n;
    rc = look_up(first, e);
    return rc == 0 ? look_up(l, e) : rc;
}

static int look_up_spooled(struct mirror_comparison *c, int64_t at, int64_t end, bool is_parked,
                           struct err *e)
{
    int64_t offsets[SLICE_ROWS_MAX];
    int rc = 0;

    while (at < end && rc == 0) {
        struct lookup l = {
            .c = c, .offsets = offsets, .only_key = is_parked, .is_parked = is_parked};
        int64_t limit = min_i64(end, at + SLICE_BYTES_MAX);

        while (at < limit && l.n < SLICE_ROWS_MAX && rc >= 0) {
            struct feed_row row;

            offsets[l.n] = at;
            rc = row_spool_read(c->spool, &at, &row, e);
            if (rc == 0 && !is_parked && c->last_parked_seq != 0)
                rc = hash_file_has(&c->marks, bytes_hash(row.key, MARK_PARKED), e);
            l.n += rc == 0;
        }
        if (rc >= 0)
            rc = look_up(l, e);
    }
    return rc;
}

static int select_number(struct mirror_comparison *c, const char *sql, int64_t *out, struct err *e)
{
    const char *text = "";
    int rc = pg_conn_row(c->session->conn, sql, &c->arena, &text, 1, e);

    *out = strtoll(text, NULL, 10);
    return rc < 0 ? rc : 0;
}

static int count_pages(struct mirror_comparison *c, struct err *e)
{
    return select_number(c,
                         arena_printf(&c->arena,
                                      LIMITS_SQL "select max(pg_relation_size(id)) /"
                                                 " current_setting('block_size')::int"
                                                 " from unnest(%s) id",
                                      table_of(c)->family),
                         &c->n_pages, e);
}

static int mark(struct mirror_comparison *c, struct err *e)
{
    int64_t rows_end = row_spool_end(c->spool), xid = c->first_xid;
    struct drift before = c->drift;
    int rc = read_parked(c, e);

    if (rc == 0 && c->phase == BEGINNING)
        rc = select_number(c, NEXT_XID_SQL, &xid, e);
    if (rc == 0)
        rc = look_up_spooled(c, rows_end, row_spool_end(c->spool), true, e);
    if (rc == 0)
        rc = look_up_spooled(c, 0, rows_end, false, e);
    if (rc == 0 && c->is_last)
        rc = count_pages(c, e);
    if (rc != 0) {
        c->drift = before;
        return rc;
    }
    c->first_xid = (uint32_t)xid;
    c->parked_seq = c->last_parked_seq;
    buf_clear(&c->after);
    buf_append_bytes(&c->after, buf_bytes(&c->last_key));
    c->phase = c->is_last ? SWEEPING : MARKING;
    if (c->is_last) // a slice of the sweep has that many pages of each partition
        c->slice_rows = ROWS_PER_PAGE;
    return 0;
}

// --- sweeping ---

void mirror_comparison_note_write(struct mirror_comparison *c, bool is_flat)
{
    struct err e;
    const char *xid;

    if (c->phase == BEGINNING || c->has_unmarked_writes ||
        fail_switch("postgres_check_ignores_writes"))
        return;
    arena_reset(&c->arena);
    const char *sql =
        arena_printf(&c->arena, "select xmin from leat_progress where %s", c->session->this_row);
    c->has_unmarked_writes =
        !is_flat || pg_conn_row(c->session->conn, sql, &c->arena, &xid, 1, &e) != 1 ||
        hash_file_add(&c->marks, bytes_hash(bytes_str(xid), MARK_TRANSACTION), &e) != 0;
}

// Returns how many transactions after the comparison's first this one is, modulo 2^32.
static uint32_t xid_distance(const struct mirror_comparison *c, struct bytes xid)
{
    return (uint32_t)strtoul((const char *)xid.p, NULL, 10) - c->first_xid;
}

static int on_swept(void *arg, const struct bytes *cells, int n, struct err *e)
{
    enum { KEY, XMIN, NEXT_XID, CELLS };
    struct mirror_comparison *c = arg;

    if (n != CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, CELLS);
    if (c->has_unmarked_writes && xid_distance(c, cells[XMIN]) <= xid_distance(c, cells[NEXT_XID]))
        return 0;
    uint64_t key = bytes_hash(cells[KEY], MARK_FOUND);
    int rc = hash_file_has(&c->marks, key, e);
    if (rc == 0)
        rc = hash_file_has(&c->marks, bytes_hash(cells[XMIN], MARK_TRANSACTION), e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    count(c, DRIFT_EXTRA, cells[KEY]);
    return hash_file_add(&c->marks, key, e); // so that a row which moves is counted once
}

// Lists every possible ctid, since a range of them would scan the whole table before PostgreSQL 14.
// A row takes at least 28 bytes of its page.
static int sweep(struct mirror_comparison *c, struct err *e)
{
    const struct target_table *t = table_of(c);
    int64_t last = c->page + (c->slice_rows - 1) / ROWS_PER_PAGE;
    const char *sql =
        arena_printf(&c->arena,
                     LIMITS_SQL "select row(%s)::text, t.xmin, " NEXT_XID_SQL " from %s t"
                                " where t.ctid = any (array(select format('(%%s,%%s)', p, i)::tid"
                                " from generate_series(%lld, %lld) p,"
                                " generate_series(1, current_setting('block_size')::int / 28) i))",
                     target_table_columns(t, true, "t.", &c->arena), t->name, (long long)c->page,
                     (long long)last);
    int rc = pg_conn_rows(c->session->conn, sql, on_swept, c, e);

    if (rc != 0)
        return rc;
    c->page = last + 1;
    return c->page >= c->n_pages;
}

// --- the comparison ---

static int check_zone(struct mirror_comparison *c, struct err *e)
{
    int64_t zone;
    int rc = select_number(c, "select hashtext(current_setting('timezone'))", &zone, e);

    if (c->phase == BEGINNING)
        c->zone = zone;
    return rc != 0 || zone == c->zone ? rc : err_set(e, LEAT_ESQL, "the time zone has changed");
}

int mirror_comparison_step(struct mirror_comparison *c, struct err *e)
{
    int64_t began = clock_mono_ms(clock_system());

    arena_reset(&c->arena);
    int rc = check_zone(c, e);
    if (rc == 0)
        rc = c->phase == SWEEPING ? sweep(c, e) : mark(c, e);
    int64_t took = clock_mono_ms(clock_system()) - began;
    if (took > SLICE_MS)
        c->slice_rows = max_i64(c->slice_rows / 2, ROWS_PER_PAGE);
    else
        c->slice_rows = min_i64(c->slice_rows * 2, SLICE_ROWS_MAX);
    return rc;
}

struct mirror_comparison *mirror_comparison_new(struct sink_feed *feed, struct sink_session *s,
                                                struct row_batch *b, int mirror,
                                                const char *directory)
{
    struct mirror_comparison *c = heap_alloc(sizeof *c);

    *c = (struct mirror_comparison){.feed = feed,
                                    .session = s,
                                    .batch = b,
                                    .mirror = mirror,
                                    .slice_rows = ROWS_PER_PAGE,
                                    .marks = {.directory = directory},
                                    .spool = row_spool_new(feed, directory)};
    return c;
}

void mirror_comparison_free(struct mirror_comparison *c)
{
    if (c == NULL)
        return;
    hash_file_clear(&c->marks);
    row_spool_free(c->spool);
    buf_deinit(&c->after);
    buf_deinit(&c->through);
    buf_deinit(&c->last_key);
    arena_deinit(&c->arena);
    heap_free(c);
}

const struct drift *mirror_comparison_drift(const struct mirror_comparison *c)
{
    return &c->drift;
}

uint64_t mirror_comparison_digest(const struct mirror_comparison *c)
{
    return c->digest;
}
