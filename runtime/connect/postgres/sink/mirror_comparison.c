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
};

// The seeds that keep apart what is marked.
enum mark { MARK_FOUND = 1, MARK_PARKED };

// The start of each query. The settings last for its implicit transaction.
#define LIMITS_SQL                                                                                 \
    "set local transaction_read_only = on; set local lock_timeout = '200ms';"                      \
    " set local statement_timeout = '5s'; set local enable_seqscan = off;"                         \
    " set local max_parallel_workers_per_gather = 0; "

// SQL for keyset pagination along the mirror's unique index.
enum { ASCENDING, DESCENDING, AS_LITERALS, HAS_NULL, KEYSET_PARTS };

static const char keyset_sql[] =
    "select string_agg(sorted, ',' order by n), string_agg(sorted || ' desc', ',' order by n),"
    " string_agg('quote_literal(' || col || ')', $$ || ',' || $$ order by n),"
    " string_agg(case when attnotnull then 'false' else col || ' is null' end, ' or ')"
    " from pg_index, generate_series(0, indnkeyatts - 1) n, pg_attribute,"
    " format('t.%I', attname) col, concat(col, (select format(' collate %s.%I',"
    " collnamespace::regnamespace, collname) from pg_collation where oid = indcollation[n])) sorted"
    " where indisunique and indisvalid and indpred is null and indexprs is null"
    " and attrelid = indrelid and attnum = indkey[n]";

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
    const char *keyset[KEYSET_PARTS];
    struct arena keyset_arena;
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
                        LIMITS_SQL "select t.ctid is not null, %s, row(%s)::text, row(%s)::text"
                                   " from unnest(%s::pg_temp.leat_%s_%d[]) s"
                                   " left join %s t on (%s) = (%s)",
                        same, ours, theirs, pg_conn_literal(a, records), only_key ? "keys" : "rows",
                        t->target->index, t->name, theirs, ours);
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
        if (!l.only_marks)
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

// Reads the keyset, and the mirror's last key as SQL literals, which is "" if there is none.
static int plan_sweep(struct mirror_comparison *c, const char **last, struct err *e)
{
    const struct target_table *t = table_of(c);
    struct arena *a = &c->keyset_arena;
    const char *names = "", **k = c->keyset;

    for (int i = 0; i < t->target->n_columns; i++)
        if (t->target->columns[i].key)
            names = arena_printf(a, "%s,%s", names, pg_conn_literal(a, t->target->columns[i].name));
    const char *sql = arena_printf(
        a,
        "%s and indrelid = %s::oid group by indexrelid, indisprimary"
        " having array_agg(attname) <@ array[%s]::name[] order by indisprimary desc limit 1",
        keyset_sql, t->relation, names + 1);
    int rc = pg_conn_row(c->session->conn, sql, a, k, KEYSET_PARTS, e);
    if (rc != 1)
        return rc < 0 ? rc : err_set(e, LEAT_ESQL, "its key has no unique index");
    sql = arena_printf(a,
                       LIMITS_SQL "select coalesce((select %s from %s t where not (%s)"
                                  " order by %s limit 1), '')",
                       k[AS_LITERALS], t->name, k[HAS_NULL], k[DESCENDING]);
    rc = pg_conn_row(c->session->conn, sql, a, last, 1, e);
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
        rc = plan_sweep(c, &last, e);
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
    enum { KEY, LITERALS, CELLS };
    struct mirror_comparison *c = arg;

    if (n != CELLS)
        return err_set(e, LEAT_EPROTO, "the server returned %d columns, not %d", n, CELLS);
    int rc = hash_file_has(&c->marks, bytes_hash(cells[KEY], MARK_FOUND), e);
    if (rc < 0)
        return rc;
    if (rc == 0)
        count(c, DRIFT_EXTRA, cells[KEY]);
    c->n_rows++;
    buf_clear(&c->last_key);
    buf_append_bytes(&c->last_key, cells[LITERALS]);
    return 0;
}

static int sweep_where(struct mirror_comparison *c, const char *clauses, struct err *e)
{
    const char *sql =
        arena_printf(&c->arena, LIMITS_SQL "select row(%s)::text, concat(%s) from %s t where %s",
                     target_table_columns(table_of(c), true, "t.", &c->arena),
                     c->keyset[AS_LITERALS], table_of(c)->name, clauses);

    return pg_conn_rows(c->session->conn, sql, on_swept, c, e);
}

// Keys with a NULL are in no range, and are read at the end.
static int sweep(struct mirror_comparison *c, struct err *e)
{
    struct drift before = c->drift;
    const char *key = c->keyset[ASCENDING];
    const char *start =
        c->after.n > 0 ? arena_printf(&c->arena, "(%s) > (%s)", key, buf_cstr(&c->after)) : "true";
    const char *range = arena_printf(
        &c->arena, "%s and (%s) <= (%s) and not (%s) order by %s limit %lld", start, key,
        buf_cstr(&c->through), c->keyset[HAS_NULL], key, (long long)c->slice_rows);

    c->n_rows = 0;
    int rc = c->through.n > 0 ? sweep_where(c, range, e) : 0;
    bool is_last = c->n_rows < c->slice_rows;
    if (rc == 0 && is_last)
        rc = sweep_where(c, c->keyset[HAS_NULL], e);
    if (rc != 0) {
        c->drift = before;
        return rc;
    }
    buf_clear(&c->after);
    buf_append_bytes(&c->after, buf_bytes(&c->last_key));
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
    int rc = check_zone(c, e);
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
    arena_deinit(&c->keyset_arena);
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
