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
    SLICE_ROWS_MIN = 64,
    SLICE_ROWS_MAX = LEAT_TESTING ? 128 : 2048,
    SLICE_BYTES_MAX = 1 << 20,
    SLICE_MS = 50, // a slower slice halves the next one
    KEYS_SHOWN = 3,
    KEY_BYTES_SHOWN = 60,
    INDEX_COLUMNS_MAX = 32, // PostgreSQL's INDEX_MAX_KEYS
};

// The seeds that keep apart what is marked.
enum mark { MARK_FOUND = 1, MARK_PARKED };

// The start of each query. The settings last for its implicit transaction. They leave only index
// scans, since other plans read the table for each slice. The high cost of a row keeps the planner
// from a smaller index on a part of the key.
#define LIMITS_SQL                                                                                 \
    "set local transaction_read_only = on; set local lock_timeout = '200ms';"                      \
    " set local statement_timeout = '5s'; set local enable_seqscan = off;"                         \
    " set local enable_sort = off; set local enable_incremental_sort = off;"                       \
    " set local cpu_tuple_cost = 10; set local max_parallel_workers_per_gather = 0; "

// The rest of a query for the columns of an index `i`, in their order. Each has its collation, and
// the operators of its class for <, = and >. Bit 1 of indoption is DESC, and bit 2 NULLS FIRST.
enum { FIELD, COLUMN, EQUAL, FORWARD, BACKWARD, NULLS_FIRST, NOT_NULL, INDEX_CELLS };

static const char index_columns_sql[] =
    "select quote_ident(attname), concat('t.', quote_ident(attname), (select format(' collate"
    " %s.%I', collnamespace::regnamespace, collname) from pg_collation"
    " where oid = indcollation[n])), op[3], op[5 - 4 * (indoption[n] & 1)],"
    " op[1 + 4 * (indoption[n] & 1)], indoption[n] & 2 > 0, attnotnull"
    " from i, generate_series(0, indnkeyatts - 1) n, pg_attribute, lateral (select array_agg("
    "  format('operator(%s.%s)', oprnamespace::regnamespace, oprname) order by amopstrategy)"
    "  from pg_opclass c, pg_amop, pg_operator o where c.oid = indclass[n] and o.oid = amopopr"
    "  and (amopfamily, amoplefttype, amoprighttype) = (opcfamily, opcintype, opcintype)) x(op)"
    " where attrelid = indrelid and attnum = indkey[n] order by n";

// SQL that the mirror's unique index can serve, about the row `t` and the key `s`.
struct key_index {
    const char *same_key, *has_null;
    const char *forward, *backward; // for ORDER BY
    // For each column, the condition that `t` has the same earlier columns, and follows `s` in this
    // one. Each is one range of the index, which a row comparison is only for a uniform order.
    const char *follows[INDEX_COLUMNS_MAX];
    const char *follows_in_any;
    int n_columns;
    struct arena arena;
};

struct mirror_comparison {
    struct sink_feed *feed;
    struct sink_session *session;
    struct row_batch *batch;
    int mirror;
    enum { BEGINNING, MARKING, SWEEPING, ENDED } phase;
    int64_t slice_rows;
    struct hash_file marks;
    struct drift drift;
    uint64_t digest;
    struct buf after, through; // the keys that are left; rows beyond them are new
    int64_t parked_seq;        // the last dead letter that is marked
    struct key_index index;
    int64_t zone; // a hash of the time zone in which keys are printed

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
    struct row_spool *spool;
    const int64_t *offsets; // in the spool
    int n;
    bool only_key;
    bool only_marks; // whether their differences are expected, and do not count
    int n_results;
};

static const struct target_table *table_of(const struct mirror_comparison *c)
{
    return &c->session->tables[c->mirror];
}

// Counts a row. The keys are stored in PostgreSQL, so this adds only ASCII to them.
static void count(struct mirror_comparison *c, enum drift_kind kind, struct bytes key)
{
    char *keys = c->drift.keys[kind];
    struct buf list = BUF_EMPTY;

    if (c->drift.rows[kind]++ >= KEYS_SHOWN)
        return;
    buf_printf(&list, "%s%s", keys, keys[0] != 0 ? " " : "");
    size_t n =
        bytes_utf8_prefix(bytes_of(key.p, key.n < KEY_BYTES_SHOWN ? key.n : KEY_BYTES_SHOWN));
    buf_printf(&list, "%.*s%s", (int)n, key.p, n < key.n ? "..." : "");
    for (size_t i = 0; i < list.n; i++)
        list.p[i] = list.p[i] < ' ' ? ' ' : list.p[i];
    if (list.n < sizeof c->drift.keys[kind])
        memcpy(keys, buf_cstr(&list), list.n + 1);
    buf_deinit(&list);
}

// Counts a row whose key the server has rejected, and may lack the characters for.
static void count_rejected(struct mirror_comparison *c, struct bytes key)
{
    struct buf ascii = BUF_EMPTY;

    for (size_t at = 0; at < key.n;) {
        uint32_t code = bytes_utf8_next(key, &at);

        buf_printf(&ascii, code < 0x80 ? "%c" : code <= 0xffff ? "\\u%04x" : "\\U%08x", code);
    }
    count(c, DRIFT_MISSING, buf_bytes(&ascii));
    buf_deinit(&ascii);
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
    if (c->phase >= SWEEPING)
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

// --- the index ---

static int add_index_column(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct key_index *x = arg;
    struct arena *a = &x->arena;
    const char *cell[INDEX_CELLS], *comma = x->n_columns > 0 ? ", " : "";

    if (n != INDEX_CELLS || x->n_columns == INDEX_COLUMNS_MAX)
        return err_set(e, LEAT_EPROTO, "the server's description of an index is invalid");
    for (int i = 0; i < n; i++)
        cell[i] = (const char *)cells[i].p;
    if (fail_switch("postgres_check_ignores_index")) {
        cell[FORWARD] = ">";
        cell[BACKWARD] = "<";
    }
    bool nulls_first = *cell[NULLS_FIRST] == 't';
    const char *follows =
        arena_printf(a, "%s and %s %s s.%s", x->same_key, cell[COLUMN], cell[FORWARD], cell[FIELD]);
    x->follows[x->n_columns++] = follows;
    x->follows_in_any = arena_printf(a, "%s or %s", x->follows_in_any, follows);
    x->same_key =
        arena_printf(a, "%s and %s %s s.%s", x->same_key, cell[COLUMN], cell[EQUAL], cell[FIELD]);
    x->forward = arena_printf(a, "%s%s%s using %s nulls %s", x->forward, comma, cell[COLUMN],
                              cell[BACKWARD], nulls_first ? "first" : "last");
    x->backward = arena_printf(a, "%s%s%s using %s nulls %s", x->backward, comma, cell[COLUMN],
                               cell[FORWARD], nulls_first ? "last" : "first");
    if (*cell[NOT_NULL] != 't')
        x->has_null = arena_printf(a, "%s or t.%s is null", x->has_null, cell[FIELD]);
    return 0;
}

static int read_index(struct mirror_comparison *c, struct err *e)
{
    struct key_index *x = &c->index;
    const char *sql = arena_printf(
        &c->arena, "with i as (select * from %s order by indisprimary desc limit 1) %s",
        target_table_key_indexes(table_of(c), &c->arena), index_columns_sql);

    arena_deinit(&x->arena);
    *x = (struct key_index){"true", "false", "", "", .follows_in_any = "false"};
    int rc = pg_conn_rows(c->session->conn, sql, add_index_column, x, e);
    return rc != 0 || x->n_columns > 0 ? rc : err_set(e, LEAT_ESQL, "its key has no unique index");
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
// OFFSET has each lookup planned by itself. A join could hash the table, or choose another index.
static const char *lookup_sql(struct mirror_comparison *c, bool only_key, const char *records)
{
    const struct target_table *t = table_of(c);
    struct arena *a = &c->arena;
    const char *theirs = target_table_columns(t, true, "t.", a);
    const char *ours = target_table_columns(t, true, "s.", a);
    const char *same = only_key ? "false"
                                : arena_printf(a, "%s = %s", values_of(t->target, "t", a),
                                               values_of(t->target, "s", a));

    return arena_printf(a,
                        LIMITS_SQL "select t.ctid is not null, %s, row(%s)::text, row(%s)::text"
                                   " from unnest(%s::pg_temp.leat_%s_%d[]) s"
                                   " left join lateral (select ctid, %s from %s t where %s"
                                   " offset 0) t on true",
                        same, ours, theirs, pg_conn_literal(a, records), only_key ? "keys" : "rows",
                        t->target->index, target_table_columns(t, false, "", a), t->name,
                        c->index.same_key);
}

static int on_looked_up(void *arg, const struct bytes *cells, int n, struct err *e)
{
    enum { IS_FOUND, IS_SAME, OUR_KEY, THEIR_KEY, CELLS };
    struct lookup *l = arg;

    if (n != CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, CELLS);
    bool is_found = bytes_eq_str(cells[IS_FOUND], "t");
    l->n_results++;
    if (!l->only_marks && !(is_found && bytes_eq_str(cells[IS_SAME], "t")))
        count(l->c, is_found ? DRIFT_CHANGED : DRIFT_MISSING, cells[OUR_KEY]);
    int rc = hash_file_add(&l->c->marks, bytes_hash(cells[OUR_KEY], MARK_FOUND), e);
    if (rc == 0 && is_found && !bytes_eq(cells[OUR_KEY], cells[THEIR_KEY])) // such as 1.0 and 1.00
        rc = hash_file_add(&l->c->marks, bytes_hash(cells[THEIR_KEY], MARK_FOUND), e);
    return rc;
}

// Returns 1 if a row cannot be written or parsed. `row` is left at the last one that was read.
static int try_lookup(struct lookup *l, struct feed_row *row, struct err *e)
{
    struct mirror_comparison *c = l->c;
    const struct target_table *t = table_of(c);
    struct buf array = BUF_EMPTY;
    int rc = 0;

    for (int i = 0; i < l->n && rc == 0; i++) {
        rc = row_spool_read(l->spool, &(int64_t){l->offsets[i]}, row, e);
        if (rc == 0)
            rc = row->invalid_key || (row->invalid != NULL && !l->only_key);
        buf_append_byte(&array, i == 0 ? '{' : ',');
        if (rc == 0)
            append_record(&array, t, row, l->only_key);
    }
    buf_append_byte(&array, '}');
    arena_reset(&c->arena);
    if (rc == 0)
        rc = pg_conn_rows(c->session->conn, lookup_sql(c, l->only_key, buf_cstr(&array)),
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
        if (!l.only_marks)
            count_rejected(l.c, row.key);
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

static int look_up_spooled(struct mirror_comparison *c, struct row_spool *spool, int64_t at,
                           int64_t end, bool only_marks, struct err *e)
{
    int64_t offsets[SLICE_ROWS_MAX];
    int rc = 0;

    while (at < end && rc == 0) {
        struct lookup l = {.c = c,
                           .spool = spool,
                           .offsets = offsets,
                           .only_key = only_marks,
                           .only_marks = only_marks};
        int64_t limit = min_i64(end, at + SLICE_BYTES_MAX);

        while (at < limit && l.n < SLICE_ROWS_MAX && rc >= 0) {
            struct feed_row row;

            offsets[l.n] = at;
            rc = row_spool_read(spool, &at, &row, e);
            if (rc == 0 && !only_marks && c->last_parked_seq != 0)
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

// Reads the mirror's last key as a record, which is "" if there is none.
static int read_last_key(struct mirror_comparison *c, const char **last, struct err *e)
{
    const char *sql = arena_printf(
        &c->arena,
        LIMITS_SQL "select (select row(%s) from %s t where not (%s) order by %s limit 1)",
        target_table_columns(table_of(c), true, "t.", &c->arena), table_of(c)->name,
        c->index.has_null, c->index.backward);
    int rc = pg_conn_row(c->session->conn, sql, &c->arena, last, 1, e);

    return rc < 0 ? rc : 0;
}

static int mark(struct mirror_comparison *c, struct err *e)
{
    int64_t rows_end = row_spool_end(c->spool);
    struct drift before = c->drift;
    const char *last = "";
    int rc = read_parked(c, e);

    if (rc == 0)
        rc = look_up_spooled(c, c->spool, rows_end, row_spool_end(c->spool), true, e);
    if (rc == 0)
        rc = look_up_spooled(c, c->spool, 0, rows_end, false, e);
    if (rc == 0 && c->is_last)
        rc = read_last_key(c, &last, e);
    if (rc != 0) {
        c->drift = before;
        return rc;
    }
    c->parked_seq = c->last_parked_seq;
    buf_clear(&c->after);
    if (c->is_last) {
        buf_clear(&c->through);
        buf_append_str(&c->through, last);
    } else {
        buf_append_bytes(&c->after, buf_bytes(&c->last_key));
    }
    c->phase = c->is_last ? SWEEPING : MARKING;
    return 0;
}

int mirror_comparison_mark_batch(struct mirror_comparison *c, struct err *e)
{
    const struct batch_part *part = &c->batch->parts[c->mirror];

    if (c->phase == BEGINNING || part->puts == 0 || fail_switch("postgres_check_ignores_writes"))
        return 0;
    return look_up_spooled(c, c->batch->spool, part->begin, part->end, true, e);
}

// --- sweeping ---

static int on_swept(void *arg, const struct bytes *cells, int n, struct err *e)
{
    enum { KEY, IS_NEW, CELLS };
    struct mirror_comparison *c = arg;

    if (n != CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, CELLS);
    if (bytes_eq_str(cells[IS_NEW], "t"))
        return 0;
    int rc = hash_file_has(&c->marks, bytes_hash(cells[KEY], MARK_FOUND), e);
    if (rc < 0)
        return rc;
    if (rc == 0)
        count(c, DRIFT_EXTRA, cells[KEY]);
    c->n_rows++;
    buf_clear(&c->last_key);
    buf_append_bytes(&c->last_key, cells[KEY]);
    return 0;
}

// Returns a FROM item `s` with the fields of a key, which the planner sees as constants.
static const char *key_item(struct mirror_comparison *c, struct buf *key)
{
    return arena_printf(&c->arena, "(select (%s::pg_temp.leat_keys_%d).*) s",
                        pg_conn_literal(&c->arena, buf_cstr(key)), table_of(c)->target->index);
}

static int sweep_rows(struct mirror_comparison *c, const char *is_new, const char *clauses,
                      struct err *e)
{
    const char *sql = arena_printf(&c->arena, LIMITS_SQL "select row(%s)::text, %s from %s t%s",
                                   target_table_columns(table_of(c), true, "t.", &c->arena), is_new,
                                   table_of(c)->name, clauses);

    return pg_conn_rows(c->session->conn, sql, on_swept, c, e);
}

// Fills the slice from the range in which a row follows `after` in one column of the index. The
// first slice has no such key, and reads from the start.
static int sweep_range(struct mirror_comparison *c, int column, struct err *e)
{
    const struct key_index *x = &c->index;
    struct arena *a = &c->arena;
    const char *range = " where true";

    if (c->after.n > 0)
        range = arena_printf(a, ", %s where %s", key_item(c, &c->after), x->follows[column]);
    return sweep_rows(
        c, arena_printf(a, "(select %s from %s)", x->follows_in_any, key_item(c, &c->through)),
        arena_printf(a, "%s and not (%s) order by %s limit %lld", range, x->has_null, x->forward,
                     (long long)(c->slice_rows - c->n_rows)),
        e);
}

// Keys with a NULL are in no range, and are read at the end.
static int sweep(struct mirror_comparison *c, struct err *e)
{
    struct drift before = c->drift;
    int ranges = c->through.n == 0 ? 0 : c->after.n == 0 ? 1 : c->index.n_columns, rc = 0;

    c->n_rows = 0;
    while (rc == 0 && ranges > 0 && c->n_rows < c->slice_rows)
        rc = sweep_range(c, --ranges, e);
    bool is_last = c->n_rows < c->slice_rows;
    if (rc == 0 && is_last)
        rc = sweep_rows(c, "false", arena_printf(&c->arena, " where %s", c->index.has_null), e);
    if (rc != 0) {
        c->drift = before;
        return rc;
    }
    buf_clear(&c->after);
    buf_append_bytes(&c->after, buf_bytes(&c->last_key));
    c->phase = is_last ? ENDED : SWEEPING;
    return is_last;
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
    if (c->phase == ENDED)
        return 1;
    int rc = check_zone(c, e);
    if (rc == 0 && c->phase == BEGINNING)
        rc = read_index(c, e);
    if (rc == 0)
        rc = c->phase == SWEEPING ? sweep(c, e) : mark(c, e);
    int64_t took = clock_mono_ms(clock_system()) - began;
    if (took > SLICE_MS)
        c->slice_rows = max_i64(c->slice_rows / 2, SLICE_ROWS_MIN);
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
                                    .slice_rows = SLICE_ROWS_MIN,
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
    arena_deinit(&c->index.arena);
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
