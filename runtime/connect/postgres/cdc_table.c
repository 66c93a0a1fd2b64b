// SPDX-License-Identifier: Apache-2.0
//
// Change data capture (CDC): a PostgreSQL table as a changelog (from.table). Each record holds a
// whole row as a JSON object, keyed by the primary key. The local queue (change_spool.h) keeps the
// newest record of each key.
//
//   change                 records
//   snapshot, insert       the row
//   update                 the row, unless it is unchanged
//   update of the key      a tombstone for the old key, then the row
//   delete                 a tombstone
//   truncate               a tombstone for every key
//
// PostgreSQL omits unchanged TOAST values from an update. They are copied from the row's previous
// record in the local queue, so the table does not need REPLICA IDENTITY FULL.
//
// Some statements change rows without appearing in the replication stream: adding a column with a
// default, changing a type, renaming an enum label, and attaching, detaching or truncating a
// partition. They are detected by a fingerprint of the table's catalog entries, and trigger a new
// snapshot. So does a change that contradicts the rows already read, which can arrive before the
// next catalog check.
#include "runtime/connect/postgres/source_table.h"

#include "runtime/base/failpoint.h"
#include "runtime/connect/postgres/pg_conn.h"
#include "runtime/connect/postgres/type_conversion.h"

enum {
    FACT_KEY,
    FACT_DEFERRABLE,
    FACT_GENERATED,
    FACT_NO_IDENTITY,
    FACT_UNLOGGED,
    FACT_COLUMNS,
    FACT_LABELS,
    FACT_PARTITIONS,
    FACTS
};

// Selects the FACT_* values for a table. A column's xmin is included because every ALTER COLUMN
// changes it, even an ALTER that rewrites the values and keeps the type.
#define FACTS_SQL                                                                                  \
    "with recursive t as (select %u::oid as id),"                                                  \
    " pk as (select i.* from pg_index i, t where indrelid = id and indisprimary),"                 \
    " cols as (select a.*, a.xmin as altered, exists (select from pg_constraint"                   \
    "   where conrelid = id and contype = 'p' and attnum = any(conkey)) as is_key"                 \
    "  from pg_attribute a, t where attrelid = id and attnum > 0 and not attisdropped),"           \
    " types(id) as (select atttypid from cols"                                                     \
    "  union select greatest(typbasetype, typelem) from pg_type, types where oid = id),"           \
    " family(id) as (select id from t union select inhrelid from family, pg_inherits, pg_class"    \
    "  where inhparent = id and oid = inhrelid and relispartition),"                               \
    " leaves as (select c.* from pg_class c, family where oid = id and relkind <> 'p') "           \
    "select (select md5(string_agg(format('%%I %%s %%s', attname, atttypid, atttypmod), ','"       \
    "  order by attnum)) from cols where is_key),"                                                 \
    " (select 1 from pk where not indimmediate),"                                                  \
    " (select min(attname::text) from cols where is_key and attgenerated <> ''),"                  \
    " (select min(oid::regclass::text) from leaves where relreplident not in ('d', 'f') and not"   \
    "  exists (select from pg_index where indrelid = oid and indisreplident and indisprimary)),"   \
    " (select min(oid::regclass::text) from leaves where relpersistence <> 'p'),"                  \
    " (select md5(string_agg(attnum || ' ' || altered, ',' order by attnum)) from cols),"          \
    " (select md5(string_agg(enumlabel, ',' order by oid)) from pg_enum, types"                    \
    "  where enumtypid = id),"                                                                     \
    " (select md5(string_agg(relfilenode || ' ' || i.xmin, ',' order by oid))"                     \
    "  from leaves, pg_inherits i where inhrelid = oid)"

// Rejects tables without a usable replica identity: once such a table is published, PostgreSQL
// rejects every UPDATE and DELETE on it.
static int check_facts(const char *table, const char *const *facts, struct err *e)
{
    if (*facts[FACT_KEY] == 0)
        return err_set(e, LEAT_EINVAL,
                       "table %s has no primary key, so a change would not identify its row. Add "
                       "one: ALTER TABLE %s ADD PRIMARY KEY (...)",
                       table, table);
    if (*facts[FACT_DEFERRABLE] != 0)
        return err_set(e, LEAT_EINVAL,
                       "the primary key of %s is DEFERRABLE, so two rows can have the same key "
                       "during a transaction. Replace it with one that is not",
                       table);
    if (*facts[FACT_GENERATED] != 0)
        return err_set(e, LEAT_EINVAL,
                       "the primary key of %s has the generated column %s, which replication does "
                       "not send. Choose a key without it",
                       table, facts[FACT_GENERATED]);
    if (*facts[FACT_NO_IDENTITY] != 0)
        return err_set(e, LEAT_EINVAL,
                       "changes of %s do not carry its primary key. Run: ALTER TABLE %s REPLICA "
                       "IDENTITY DEFAULT",
                       table, facts[FACT_NO_IDENTITY]);
    if (*facts[FACT_UNLOGGED] != 0)
        return err_set(e, LEAT_EINVAL,
                       "changes of %s are not written to the WAL. Run: ALTER TABLE %s SET LOGGED",
                       table, facts[FACT_UNLOGGED]);
    return 0;
}

static int captured_check(const struct pg_table *t, struct buf *shape, struct err *e)
{
    const char *facts[FACTS];
    int rc =
        pg_conn_row(t->conn, arena_printf(t->arena, FACTS_SQL, t->oid), t->arena, facts, FACTS, e);

    if (rc <= 0)
        return rc < 0 ? rc : err_set(e, LEAT_EPROTO, "the catalog has no entry for %s", t->name);
    buf_printf(shape, "%s\n%s %s %s", facts[FACT_KEY], facts[FACT_COLUMNS], facts[FACT_LABELS],
               facts[FACT_PARTITIONS]);
    for (int i = 0; i < t->n_columns; i++) // another lc_monetary changes every amount
        if (pg_type_is_money(t->columns[i].type))
            buf_printf(shape, " money %d", pg_conn_money_scale(t->conn));
    return check_facts(t->name, facts, e);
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
    pg_value(t->columns[i].type, cell, pg_conn_money_scale(t->conn), t->arena, &o->values[o->n++]);
}

// Builds the record key from the primary key: plain text for one column, and a JSON object for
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

static int value_of(const struct pg_table *t, const struct pg_row *row, struct bytes before,
                    struct bytes *value, struct err *e)
{
    struct value_object o = new_object(t);

    for (int i = 0; i < t->n_columns; i++) {
        add_column(t, i, row->cells[i], &o);
        if (is_unsent(row, i) && !fail_switch("pg_forget_unsent") &&
            !find_column(before, o.names[i], t->arena, &o.values[i]))
            return inconsistent(t, e);
    }
    return write_json(t, &(struct value){.type = VALUE_OBJECT, .object = &o}, value, e);
}

static int find_before(struct pg_table *t, const struct pg_row *old, struct row_record *before,
                       struct err *e)
{
    int rc = key_of(t, old, old, &before->key, e);

    if (rc == 0)
        rc = spool_latest(&t->stream, before->key, t->arena, &before->value, e);
    if (rc == 0)
        return inconsistent(t, e);
    return rc < 0 ? rc : 0;
}

static int captured_take(struct pg_table *t, const struct pg_change *c, struct err *e)
{
    const struct pg_row *old = c->old.cells != NULL ? &c->old : &c->row;
    bool existed = c->kind == PG_UPDATE || c->kind == PG_DELETE, exists = c->kind != PG_DELETE;
    struct row_record before = {0}, after = {0};
    int rc = 0;

    if (c->kind == PG_TRUNCATE)
        return spool_delete_older(&t->stream, t->stream.end, c->time_ms, e);
    if (existed)
        rc = find_before(t, old, &before, e);
    if (rc == 0 && exists)
        rc = key_of(t, &c->row, old, &after.key, e);
    if (rc == 0 && exists)
        rc = value_of(t, &c->row, before.value, &after.value, e);
    if (rc == 0 && existed && !(exists && bytes_eq(before.key, after.key)))
        rc = spool_append(&t->stream, c->time_ms, &(struct row_record){.key = before.key},
                          BYTES_NULL, e);
    if (rc == 0 && exists && !bytes_eq(before.value, after.value))
        rc = spool_append(&t->stream, c->time_ms, &after, BYTES_NULL, e);
    return rc;
}

const struct pg_table_kind pg_captured_kind = {
    .keyed = true,
    .check = captured_check,
    .take = captured_take,
};
