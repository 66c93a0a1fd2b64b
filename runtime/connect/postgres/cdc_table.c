// SPDX-License-Identifier: Apache-2.0
//
// Change data capture (CDC): a PostgreSQL table as a changelog (from.table). Each record holds a
// whole row as a JSON object, with the key that cdc_key.c chooses. The local queue
// (change_spool.h) keeps the newest record of each key.
//
//   change                 records
//   insert                 the row
//   snapshot, update       the row, unless it is unchanged
//   update of the key      a tombstone for the old key, then the row
//   delete                 a tombstone
//   truncate               a tombstone for every key
//
// PostgreSQL omits unchanged TOAST values from an update. They are copied from the row's previous
// record in the local queue, so the table does not need REPLICA IDENTITY FULL.
//
// With from = "latest" the first snapshot goes to the baseline, a stream that the job does not
// read. It supplies TOAST values, and lets a later snapshot find the changes that were missed. A
// key has a value in at most one of the two streams, and leaves the baseline with its first record.
// If the table gets another key, the snapshot finds a baseline row by the values that it has in the
// new key's columns.
//
// Some statements change rows without appearing in the replication stream: adding a column with a
// default, changing a type, renaming an enum label, altering a composite type, and attaching,
// detaching or truncating a partition. They are detected by a fingerprint of the table's catalog
// entries, and trigger a new snapshot. So does a change that contradicts the rows already read,
// which can arrive before the next catalog check. Up to that snapshot, a change needs no stored
// row (struct pg_catch_up), unless it lacks a TOAST value.
//
// A new snapshot also follows if the table is replaced, if its entry in the publication changes, if
// a member is rewritten, or if lc_monetary has another number of decimals at a connection. The
// changes before it are reported as missed if the table was replaced or unpublished, if a TOAST
// value is unknown, or if a former member is still published, since its changes cannot be divided
// into those before and after it left.
//
// With from = "latest", adding, dropping or renaming a column gives no record for a baseline row,
// nor does another primary key. A new column with another value than its default does, and so does
// a rewrite for a volatile default. After a restore, a baseline row is published only if it
// differs. Adding the setting once the table has been read changes nothing.
#include "runtime/connect/postgres/source_table.h"

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/connect/postgres/pg_conn.h"
#include "runtime/connect/postgres/type_conversion.h"
#include "runtime/record/json_null.h"

// A subquery for the types of which the type `y` (a pg_type row) is made.
#define PARTS_SQL                                                                                  \
    "(select greatest(y.typbasetype, y.typelem)"                                                   \
    " union select atttypid from pg_attribute where attrelid = y.typrelid and attnum > 0"          \
    " union select rngsubtype from pg_range where rngtypid = y.oid"                                \
    " union select rngtypid from pg_range r where to_jsonb(r) ->> 'rngmultitypid' = y.oid::text)"

enum { FACT_UNLOGGED, FACT_COLUMNS, FACT_TYPES, FACT_PARTITIONS, FACTS };

// Selects the FACT_* values for a table. A column's xmin is included because every ALTER COLUMN
// changes it, even an ALTER that rewrites the values and keeps the type.
#define FACTS_SQL                                                                                  \
    "with recursive t as (select %u::oid as id),"                                                  \
    " cols as (select a.*, a.xmin as altered"                                                      \
    "  from pg_attribute a, t where attrelid = id and attnum > 0 and not attisdropped),"           \
    " types(id) as (select atttypid from cols"                                                     \
    "  union select part from types join pg_type y on y.oid = id, lateral " PARTS_SQL " p(part))," \
    " family(id) as (select id from t union select inhrelid from family, pg_inherits, pg_class"    \
    "  where inhparent = id and oid = inhrelid and relispartition),"                               \
    " leaves as (select c.* from pg_class c, family where oid = id and relkind <> 'p') "           \
    "select"                                                                                       \
    " (select min(oid::regclass::text) from leaves where relpersistence <> 'p'),"                  \
    " (select md5(string_agg(attnum || ' ' || altered, ',' order by attnum)) from cols),"          \
    " concat((select md5(string_agg(enumlabel, ',' order by oid)) from pg_enum, types"             \
    "  where enumtypid = id),"                                                                     \
    "  (select md5(string_agg(attrelid || ' ' || attisdropped, ',' order by attrelid, attnum))"    \
    "  from types, pg_type y, pg_attribute where y.oid = id and attrelid = typrelid"               \
    "  and attnum > 0)),"                                                                          \
    " (select md5(string_agg(relfilenode || ' ' || i.xmin, ',' order by oid))"                     \
    "  from family, pg_class, pg_inherits i where oid = id and inhrelid = id)"

// Selects the columns that have money inside a composite type or a range, at any depth.
#define NESTED_MONEY_SQL                                                                           \
    "with recursive parts(name, id, nested) as ("                                                  \
    " select attname, atttypid, false from pg_attribute"                                           \
    "  where attrelid = %u and attnum > 0 and not attisdropped"                                    \
    " union select name, part, nested or y.typtype in ('c', 'r')"                                  \
    "  from parts join pg_type y on y.oid = id, lateral " PARTS_SQL " p(part)) "                   \
    "select name from parts where nested and id = 'money'::regtype"

struct nested_money {
    const struct pg_table *table;
    const char *column; // the last one that is read, or NULL
};

static int note_nested_money(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct nested_money *found = arg;

    (void)e;
    for (int i = 0; i < found->table->n_columns && n == 1; i++)
        if (bytes_eq_str(cells[0], found->table->columns[i].name))
            found->column = found->table->columns[i].name;
    return 0;
}

// Refuses money that stays part of a value's text, where the session's locale gives it two
// decimals, if the currency has another number of them.
static int check_nested_money(const struct pg_table *t, struct err *e)
{
    struct nested_money found = {.table = t};
    int scale = pg_conn_money_scale(t->conn);

    if (scale == 2)
        return 0;

    int rc = pg_conn_rows(t->conn, arena_printf(t->arena, NESTED_MONEY_SQL, t->oid),
                          note_nested_money, &found, e);
    if (rc != 0 || found.column == NULL)
        return rc;
    return err_set(e, LEAT_EINVAL,
                   "column %s of %s has money inside a composite type or a range, which would "
                   "arrive with 2 decimals instead of the currency's %d: use numeric there, or "
                   "leave the column out with `columns`",
                   found.column, t->name, scale);
}

static int captured_check(const struct pg_table *t, struct buf *shape, struct err *e)
{
    const char *facts[FACTS];
    int rc = cdc_key_choose(t, shape, e);

    if (rc == 0)
        rc = check_nested_money(t, e);
    if (rc != 0)
        return rc;
    rc = pg_conn_row(t->conn, arena_printf(t->arena, FACTS_SQL, t->oid), t->arena, facts, FACTS, e);
    if (rc <= 0)
        return rc < 0 ? rc : err_set(e, LEAT_EPROTO, "the catalog has no entry for %s", t->name);
    buf_printf(shape, "%s %s %s", facts[FACT_COLUMNS], facts[FACT_TYPES], facts[FACT_PARTITIONS]);
    for (int i = 0; i < t->n_columns; i++) // another lc_monetary changes every amount
        if (pg_type_is_money(t->columns[i].type) && pg_table_money_scale(t) != MONEY_AS_DOLLARS)
            buf_printf(shape, " money %d", pg_conn_money_scale(t->conn));
    for (int i = 0; i < t->n_columns && t->selected != NULL; i++)
        buf_printf(shape, " %s", pg_conn_identifier(t->arena, t->columns[i].name));
    for (int i = 1; i < t->n_members && t->with_children; i++)
        buf_printf(shape, " %u:%d%s", t->members[i].oid, t->members[i].published,
                   t->members[i].entry);
    if (t->plan->postgres.changes_only)
        buf_append_str(shape, CDC_SHAPE_LATEST);
    if (*facts[FACT_UNLOGGED] != 0)
        return err_set(e, LEAT_EINVAL,
                       "changes of %s are not written to the WAL. Run: ALTER TABLE %s SET LOGGED",
                       t->name, facts[FACT_UNLOGGED]);
    return 0;
}

// --- rows ---

static int inconsistent(const struct pg_table *t, struct err *e)
{
    return err_set(e, LEAT_EAGAIN,
                   "a change of %s is inconsistent with the rows that were read before", t->name);
}

static bool is_unsent(const struct pg_row *row, int i)
{
    return row->unsent != NULL && row->unsent[i];
}

static int write_json(const struct pg_table *t, const struct value *v, struct bytes *out,
                      struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc = value_write_json(v, &json, e);

    *out = arena_move(t->arena, &json);
    return rc;
}

static struct value_object new_object(const struct pg_table *t)
{
    return (struct value_object){
        .names = arena_alloc(t->arena, (size_t)t->n_columns * sizeof(struct bytes)),
        .values = arena_alloc(t->arena, (size_t)t->n_columns * sizeof(struct value)),
    };
}

static void add_column(const struct pg_table *t, int i, struct bytes cell, struct value_object *o)
{
    o->names[o->n] = bytes_str(t->columns[i].name);
    pg_value(t->columns[i].type, cell, pg_table_money_scale(t), t->arena, &o->values[o->n++]);
}

// Builds the record key from the key columns: plain text for one column, and a JSON object for
// several, since the job's table may order them differently. PostgreSQL sends an unchanged TOASTed
// key column only in `old`.
static int key_of(const struct pg_table *t, const struct pg_row *row, const struct pg_row *old,
                  struct bytes *key, struct err *e)
{
    struct value_object parts = new_object(t);
    struct value all = {.type = VALUE_OBJECT, .object = &parts};

    for (int i = 0; i < t->n_columns; i++) {
        struct bytes cell = (is_unsent(row, i) ? old : row)->cells[i];

        if (t->columns[i].key == 0)
            continue;
        if (bytes_is_null(cell))
            return inconsistent(t, e);
        add_column(t, i, cell, &parts);
        if (value_is_json_null(&parts.values[parts.n - 1])) // a key has no NULL to differ from
            parts.values[parts.n - 1] = VALUE_OF_NULL;
    }
    if (parts.n == 0)
        return inconsistent(t, e);
    if (parts.n > 1 || parts.values[0].type != VALUE_TEXT)
        return write_json(t, parts.n > 1 ? &all : &parts.values[0], key, e);
    *key = parts.values[0].s;
    return 0;
}

// Finds a column in a record without decoding it, so that it is written again byte for byte.
static bool find_column(struct bytes record, struct bytes name, struct arena *a, struct value *out)
{
    struct value row;
    struct value_iter it;
    struct bytes found;

    if (bytes_is_null(record) || value_decode(FORMAT_JSON, record, a, &row, NULL) != 0)
        return false;
    value_iter_init(&it, &row, a);
    while (value_iter_token(&it, &found, out, NULL) == 1)
        if (bytes_eq(found, name))
            return true;
    return false;
}

static bool is_column(const struct pg_table *t, struct bytes name)
{
    for (int i = 0; i < t->n_columns; i++)
        if (bytes_eq_str(name, t->columns[i].name))
            return true;
    return false;
}

// Finds the next column of `row`, from *position on, whose name the table no longer has.
static bool find_renamed(const struct pg_table *t, struct bytes row, int *position,
                         struct value *out)
{
    struct value object;
    struct value_iter it;
    struct bytes name;

    if (bytes_is_null(row) || value_decode(FORMAT_JSON, row, t->arena, &object, NULL) != 0)
        return false;
    value_iter_init(&it, &object, t->arena);
    for (int i = 0; value_iter_token(&it, &name, out, NULL) == 1; i++)
        if (i >= *position && !is_column(t, name)) {
            *position = i + 1;
            return true;
        }
    return false;
}

// Finds column `i` in a row from before RENAME COLUMN, where it is the only one that is gone.
static bool find_by_position(const struct pg_table *t, struct bytes row, int i, struct value *out)
{
    int position = 0;

    return t->catch_up.is_on && find_renamed(t, row, &position, out) && position == i + 1 &&
           !find_renamed(t, row, &position, &(struct value){0});
}

static int value_of(const struct pg_table *t, const struct pg_row *row, struct bytes before,
                    struct bytes *value, struct err *e)
{
    struct value_object o = new_object(t);

    for (int i = 0; i < t->n_columns; i++) {
        add_column(t, i, row->cells[i], &o);
        if (is_unsent(row, i) && !fail_switch("pg_forget_unsent") &&
            !find_column(before, o.names[i], t->arena, &o.values[i]) &&
            !find_by_position(t, before, i, &o.values[i]))
            return inconsistent(t, e);
    }
    return write_json(t, &(struct value){.type = VALUE_OBJECT, .object = &o}, value, e);
}

// The stored version of a row.
struct stored {
    struct bytes key;
    struct spool_row row;
    bool in_baseline;
};

// Looks up s->key. Returns 1 if the table has such a row.
static int find_stored(struct pg_table *t, struct stored *s, struct err *e)
{
    int rc = spool_latest(&t->stream, s->key, t->arena, &s->row, e);

    if (rc != 0 || t->baseline == NULL)
        return rc;
    rc = spool_latest(t->baseline, s->key, t->arena, &s->row, e);
    s->in_baseline = rc == 1;
    return rc;
}

static bool must_repeat(const struct pg_table *t, const struct stored *s)
{
    return !s->in_baseline && s->row.offset < t->catch_up.repeats_end;
}

// Appends a record to the stream `to` in place of the row's stored version, if there is one.
static int replace(struct pg_table *t, const struct stored *s, struct spool_stream *to,
                   int64_t time_ms, struct bytes value, struct err *e)
{
    struct row_record r = {.key = s->key, .value = value};

    if (s->row.offset != 0 && !s->in_baseline) {
        ASSERT(to == &t->stream);
        return spool_replace(to, s->row.offset, time_ms, &r, e);
    }
    int rc = s->in_baseline ? spool_remove(t->baseline, s->row.offset, e) : 0;
    return rc == 0 ? spool_append(to, time_ms, &r, BYTES_NULL, e) : rc;
}

// --- comparing rows across schema changes ---

static bool is_same(const struct pg_table *t, const struct value *x, const struct value *y)
{
    struct bytes json_x, json_y;

    return write_json(t, x, &json_x, NULL) == 0 && write_json(t, y, &json_y, NULL) == 0 &&
           bytes_eq(json_x, json_y);
}

// Returns whether `was` has the value under a name that is gone, as after RENAME COLUMN.
static bool is_renamed(const struct pg_table *t, struct bytes was, const struct value *now)
{
    struct value row, x;
    struct value_iter it;
    struct bytes name;

    if (value_decode(FORMAT_JSON, was, t->arena, &row, NULL) != 0)
        return false;
    value_iter_init(&it, &row, t->arena);
    while (value_iter_token(&it, &name, &x, NULL) == 1)
        if (!is_column(t, name) && is_same(t, &x, now))
            return true;
    return false;
}

// Returns whether adding, dropping and renaming columns explains how `now` differs from `was`.
static bool agree(const struct pg_table *t, struct bytes was, struct bytes now)
{
    struct value row, x, y;
    struct value_iter it;
    struct bytes name;
    bool same = value_decode(FORMAT_JSON, now, t->arena, &row, NULL) == 0;

    if (same)
        value_iter_init(&it, &row, t->arena);
    while (same && value_iter_token(&it, &name, &y, NULL) == 1)
        if (find_column(was, name, t->arena, &x))
            same = is_same(t, &x, &y);
        else if (find_column(t->snapshot.fills, name, t->arena, &x))
            same = is_same(t, &x, &y) || is_renamed(t, was, &y);
    return same;
}

// --- another key for the baseline ---
//
// For the duration of the snapshot, each row is moved to a lookup key, and its value is preceded by
// its former key and that key's 32-bit length. A stored row does not show its columns' types, so
// the new key itself cannot be computed from it.

#define LOOKUP_PREFIX "\xff" // no key begins with this, since it is not UTF-8

static bool find_fill(const struct pg_table *t, struct bytes name, struct value *out)
{
    return find_column(t->snapshot.fills, name, t->arena, out) && !is_same(t, out, &VALUE_OF_NULL);
}

// Builds the lookup key of a row. Returns false if the row lacks a column of the key. A single
// column that was renamed needs no lookup key, since the record key has no name in it.
static bool lookup_key(const struct pg_table *t, struct bytes row, struct bytes *out)
{
    struct buf key = BUF_EMPTY;
    int n = 0, position = 0;
    bool found = true;

    for (int i = 0; i < t->n_columns; i++)
        n += t->columns[i].key != 0;
    for (int i = 0; i < t->n_columns && found; i++) {
        struct bytes name = bytes_str(t->columns[i].name);
        struct value v;

        if (t->columns[i].key == 0)
            continue;
        buf_append_str(&key, LOOKUP_PREFIX);
        found = (find_column(row, name, t->arena, &v) || find_fill(t, name, &v) ||
                 (n > 1 && find_renamed(t, row, &position, &v))) &&
                value_write_json(&v, &key, NULL) == 0;
    }
    *out = arena_move(t->arena, &key);
    return found;
}

static struct bytes former_key_of(struct bytes moved)
{
    return bytes_of(moved.p + sizeof(uint32_t), load_be32(moved.p));
}

static int move_row(struct pg_table *t, const struct stored *s, int64_t time_ms, struct err *e)
{
    struct buf moved = BUF_EMPTY;
    struct stored to = *s;
    int64_t taken;

    if (!lookup_key(t, s->row.value, &to.key))
        return 0;
    // Stored rows can agree in the new key's columns. Replacing one would lose its deletion.
    int rc = spool_key_offset(t->baseline, to.key, &taken, e);
    if (rc != 0 || taken != 0)
        return rc;
    buf_append_be32(&moved, (uint32_t)s->key.n);
    buf_append_bytes(&moved, s->key);
    buf_append_bytes(&moved, s->row.value);
    return replace(t, &to, t->baseline, time_ms, arena_move(t->arena, &moved), e);
}

// Removes a moved row that the snapshot has not found unchanged, and deletes its former key.
static int delete_moved(struct pg_table *t, const struct stored *s, int64_t time_ms, struct err *e)
{
    struct stored former = {.key = former_key_of(s->row.value)};
    int rc = spool_remove(t->baseline, s->row.offset, e);

    if (rc == 0)
        rc = find_stored(t, &former, e);
    return rc == 0 ? replace(t, &former, &t->stream, time_ms, BYTES_NULL, e) : rc < 0 ? rc : 0;
}

// Calls `visit` for the baseline's rows at the offsets [from, to).
static int visit_baseline(struct pg_table *t, int64_t from, int64_t to, int64_t time_ms,
                          int (*visit)(struct pg_table *, const struct stored *, int64_t,
                                       struct err *),
                          struct err *e)
{
    struct stored s = {.in_baseline = true};
    int rc = 0;

    while (rc == 0 && (rc = spool_first(t->baseline, from, t->arena, &s.key, &s.row, e)) == 1) {
        if (s.row.offset >= to)
            return 0;
        rc = visit(t, &s, time_ms, e);
        from = s.row.offset + 1;
        arena_reset(t->arena);
    }
    return rc;
}

int cdc_snapshot_change_key(struct pg_table *t, int64_t time_ms, struct err *e)
{
    if (t->baseline == NULL || !t->plan->postgres.changes_only || t->snapshot.is_first ||
        t->plan->postgres.rekeys_as_changes)
        return 0;
    int rc = visit_baseline(t, 1, t->snapshot.baseline_first, time_ms, move_row, e);

    t->snapshot.moved_end = t->baseline->end;
    return rc;
}

// Takes a row of the snapshot whose key is not stored. It stays in the baseline if it was there
// under its former key, and is unchanged.
static int take_rekeyed(struct pg_table *t, struct stored *s, int64_t time_ms, struct bytes value,
                        struct err *e)
{
    struct spool_row moved;
    struct bytes key;
    int rc = lookup_key(t, value, &key) ? spool_latest(t->baseline, key, t->arena, &moved, e) : 0;

    if (rc < 0)
        return rc;
    if (rc == 1) {
        size_t skipped = sizeof(uint32_t) + former_key_of(moved.value).n;

        s->in_baseline =
            agree(t, bytes_of(moved.value.p + skipped, moved.value.n - skipped), value);
        s->row.offset = s->in_baseline ? moved.offset : 0;
    }
    return replace(t, s, s->in_baseline ? t->baseline : &t->stream, time_ms, value, e);
}

// --- the rows of a snapshot ---

// Marks a stored row as present in the snapshot. PostgreSQL does not keep keys unique across a
// table and its children, so that is checked here.
static int mark_present(struct pg_table *t, const struct stored *s, struct err *e)
{
    int64_t first = s->in_baseline ? t->snapshot.baseline_first : t->snapshot.first;
    struct spool_stream *l = s->in_baseline ? t->baseline : &t->stream;
    int rc = s->row.offset < first ? spool_keep(l, s->row.offset, e) : 0;

    if (rc == 0 && t->with_children)
        return err_set(e, LEAT_EINVAL,
                       "%s and its children have two rows with the key %.*s; remove one, or give "
                       "each table a source of its own",
                       t->name, BYTES_FMT(s->key));
    return rc < 0 ? rc : 0;
}

static int take_read(struct pg_table *t, const struct pg_change *c, struct err *e)
{
    bool hides = t->plan->postgres.changes_only;
    struct stored s = {0};
    struct bytes value;
    int rc = key_of(t, &c->row, &c->row, &s.key, e);

    if (rc == 0)
        rc = value_of(t, &c->row, BYTES_NULL, &value, e);
    if (rc == 0 && (!t->snapshot.is_first || t->with_children))
        rc = find_stored(t, &s, e);
    if (rc == 0 && t->snapshot.moved_end != 0)
        return take_rekeyed(t, &s, c->time_ms, value, e);
    if (rc == 0)
        return replace(t, &s, hides && t->snapshot.is_first ? t->baseline : &t->stream, c->time_ms,
                       value, e);
    if (rc == 1)
        rc = mark_present(t, &s, e);
    if (rc != 0)
        return rc;
    if (bytes_eq(s.row.value, value) && (s.in_baseline ? hides : !must_repeat(t, &s))) {
        rc = s.in_baseline ? 0 : binary_columns_changed(t, s.row.offset, e);
        if (rc <= 0)
            return rc;
    }
    // A new or dropped column is no change of a row that has yielded no record.
    hides = hides && s.in_baseline && agree(t, s.row.value, value);
    return replace(t, &s, hides ? t->baseline : &t->stream, c->time_ms, value, e);
}

static int delete_older(struct pg_table *t, const struct pg_snapshot *ends, int64_t time_ms,
                        struct err *e)
{
    int rc = spool_delete_older(&t->stream, ends->first, &t->stream, time_ms, e);

    if (rc == 0 && t->baseline != NULL)
        rc = spool_delete_older(t->baseline, ends->baseline_first, &t->stream, time_ms, e);
    return rc;
}

static struct pg_snapshot ends_of(const struct pg_table *t)
{
    return (struct pg_snapshot){.first = t->stream.end,
                                .baseline_first = t->baseline != NULL ? t->baseline->end : 0};
}

void cdc_snapshot_begin(struct pg_table *t, bool is_first)
{
    t->snapshot = ends_of(t);
    t->snapshot.is_first = is_first;
}

// Selects the default that ADD COLUMN has stored in the catalog instead of in the rows. A
// partitioned table has it only in its partitions.
#define FILLS_SQL                                                                                  \
    "select attname, array_to_string(attmissingval, '') from pg_attribute where atthasmissing"     \
    " and attrelid in (select %u::oid union select relid from pg_partition_tree(%u))"

struct fills {
    const struct pg_table *table;
    struct bytes *cells;
};

static int note_fill(void *arg, const struct bytes *cells, int n, struct err *e)
{
    const struct fills *f = arg;

    if (n != 2)
        return err_set(e, LEAT_EPROTO, "a row of the catalog has %d columns", n);
    for (int i = 0; i < f->table->n_columns; i++)
        if (bytes_eq_str(cells[0], f->table->columns[i].name))
            f->cells[i] = arena_copy(f->table->arena, cells[1]);
    return 0;
}

int cdc_snapshot_find_fills(struct pg_table *t, const char *former_shape, struct arena *a,
                            struct err *e)
{
    // After a list of columns, which the fingerprint has in quotes, a column that the stored rows
    // lack need not be new in the table.
    if (t->baseline == NULL || t->snapshot.is_first || strchr(former_shape, '"') != NULL)
        return 0;

    struct fills f = {t, arena_alloc(t->arena, ((size_t)t->n_columns + 1) * sizeof *f.cells)};
    struct bytes row;
    for (int i = 0; i < t->n_columns; i++)
        f.cells[i] = BYTES_NULL;
    int rc = pg_conn_rows(t->conn, arena_printf(a, FILLS_SQL, t->oid, t->oid), note_fill, &f, e);
    if (rc == 0)
        rc = value_of(t, &(struct pg_row){.cells = f.cells}, BYTES_NULL, &row, e);
    if (rc == 0)
        t->snapshot.fills = arena_copy(a, row);
    return rc;
}

int cdc_snapshot_end(struct pg_table *t, int64_t time_ms, struct err *e)
{
    const struct pg_snapshot *s = &t->snapshot;
    int rc = delete_older(t, s, time_ms, e);

    if (rc == 0 && s->moved_end != 0)
        rc = visit_baseline(t, s->baseline_first, s->moved_end, time_ms, delete_moved, e);
    return rc;
}

// --- changes ---

// Returns LEAT_EAGAIN unless the table has a row with s->key exactly if one is `expected`.
static int expect_stored(struct pg_table *t, struct stored *s, bool expected, struct err *e)
{
    int rc = find_stored(t, s, e);

    return rc < 0 ? rc : (rc == 1) == expected || t->catch_up.is_on ? 0 : inconsistent(t, e);
}

static int captured_take(struct pg_table *t, const struct pg_change *c, struct err *e)
{
    const struct pg_row *old = c->old.cells != NULL ? &c->old : &c->row;
    bool existed = c->kind == PG_UPDATE || c->kind == PG_DELETE, exists = c->kind != PG_DELETE;
    struct stored before = {0}, after = {0};
    struct bytes value = BYTES_NULL;

    if (c->kind == PG_READ)
        return take_read(t, c, e);
    if (c->kind == PG_TRUNCATE) {
        struct pg_snapshot ends = ends_of(t);

        return delete_older(t, &ends, c->time_ms, e);
    }
    int rc = existed ? key_of(t, old, old, &before.key, e) : 0;
    if (rc == 0 && existed)
        rc = expect_stored(t, &before, true, e);
    if (rc == 0 && exists)
        rc = key_of(t, &c->row, old, &after.key, e);
    bool stays = rc == 0 && existed && exists && bytes_eq(before.key, after.key);
    bool is_stale = t->catch_up.stale_end != 0 &&
                    (before.in_baseline || before.row.offset < t->catch_up.stale_end);
    if (rc == 0 && existed && !stays)
        rc = replace(t, &before, &t->stream, c->time_ms, BYTES_NULL, e);
    if (rc == 0 && exists)
        rc = value_of(t, &c->row, is_stale ? BYTES_NULL : before.row.value, &value, e);
    if (rc != 0 || !exists)
        return rc;
    if (stays)
        return bytes_eq(before.row.value, value) && !must_repeat(t, &before)
                   ? 0
                   : replace(t, &before, &t->stream, c->time_ms, value, e);
    if (t->with_children || t->catch_up.is_on) // another member, or a former row, may have the key
        rc = expect_stored(t, &after, false, e);
    return rc == 0 ? replace(t, &after, &t->stream, c->time_ms, value, e) : rc;
}

const struct pg_table_kind pg_captured_kind = {
    .keyed = true,
    .check = captured_check,
    .take = captured_take,
};
