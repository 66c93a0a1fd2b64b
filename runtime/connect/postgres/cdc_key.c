// SPDX-License-Identifier: Apache-2.0
//
// Chooses the key of a captured table. A key is a unique index on NOT NULL columns that every
// change carries: the replica identity of each member must cover it.
//
// The primary key comes first. Otherwise the job keeps the key that it has used so far, as long as
// the index exists, since another key would change every record. A new job takes the index of the
// replica identity or, with REPLICA IDENTITY FULL, the index with the fewest columns.
#include "runtime/connect/postgres/source_table.h"

#include "runtime/connect/postgres/column_set.h"

enum key_cell {
    INDEX,
    PRIMARY,
    IS_IDENTITY,
    DEFERRABLE,
    GENERATED,
    COLUMNS,
    FINGERPRINT,
    KEY_CELLS
};

#define KEYS_SQL                                                                                   \
    "select quote_ident(c.relname), indisprimary, indisreplident, not indimmediate,"               \
    " min(attname::text) filter (where attgenerated <> ''), " COLUMN_SET_SQL ","                   \
    " md5(string_agg(format('%%I %%s %%s', attname, atttypid, atttypmod), ',' order by attnum))"   \
    " from pg_index join pg_class c on c.oid = indexrelid join pg_attribute"                       \
    "  on attrelid = indrelid and attnum = any(indkey[:indnkeyatts - 1])"                          \
    " where indrelid = %u and (indisprimary or indisunique and indisvalid and indimmediate"        \
    "  and indpred is null and indexprs is null)"                                                  \
    " group by 1, 2, 3, 4 having bool_and(attnotnull) order by 2 desc, 3 desc, count(*), 1"

struct key {
    const char *c[KEY_CELLS]; // all NULL: there is no such key
};

struct choice {
    const struct pg_table *table;
    struct key first;  // the most preferred key, usable or not
    struct key usable; // the most preferred usable key
    struct key former; // the key of the last snapshot
};

// Returns a member whose changes do not carry the key, or NULL.
static const struct pg_member *not_carried_by(const struct pg_table *t, const struct key *k)
{
    for (const struct pg_member *m = t->members; m < t->members + t->n_members; m++)
        if (m->has_rows && !column_set_covers(m->identity, k->c[COLUMNS]))
            return m;
    return NULL;
}

static bool is_usable(const struct pg_table *t, const struct key *k)
{
    return *k->c[DEFERRABLE] != 't' && *k->c[GENERATED] == 0 && not_carried_by(t, k) == NULL;
}

static int consider(void *arg, const struct bytes *cells, int n, struct err *e)
{
    struct choice *choice = arg;
    const struct pg_table *t = choice->table;
    struct key k;

    if (n != KEY_CELLS)
        return err_set(e, LEAT_EPROTO, "a row of the catalog has %d columns", n);
    for (int i = 0; i < n; i++)
        k.c[i] = arena_printf(t->arena, "%.*s", BYTES_FMT(cells[i]));
    if (choice->first.c[INDEX] == NULL)
        choice->first = k;
    if (choice->usable.c[INDEX] == NULL && is_usable(t, &k))
        choice->usable = k;
    if (choice->former.c[INDEX] == NULL && bytes_eq_str(t->former_key, k.c[FINGERPRINT]))
        choice->former = k;
    return 0;
}

static int reject_keyless(const struct pg_table *t, const char *index, struct err *e)
{
    return err_set(e, LEAT_EINVAL,
                   "table %s has no primary key, so a change would not identify its row. Add one: "
                   "ALTER TABLE %s ADD PRIMARY KEY (...); or use a unique index on NOT NULL "
                   "columns: ALTER TABLE %s REPLICA IDENTITY USING INDEX %s",
                   t->name, t->name, t->name, index);
}

// Explains why the key cannot be used. `other` is true if the table has one that could.
static int reject(const struct pg_table *t, const struct key *k, bool other, struct err *e)
{
    const struct pg_member *m = not_carried_by(t, k);
    bool primary = *k->c[PRIMARY] == 't';
    const char *hint = other ? "; or give the source another `name` to change its key" : "";

    if (*k->c[DEFERRABLE] == 't')
        return err_set(e, LEAT_EINVAL,
                       "the primary key of %s is DEFERRABLE, so two rows can have the same key "
                       "during a transaction. Replace it with one that is not",
                       t->name);
    if (*k->c[GENERATED] != 0)
        return err_set(e, LEAT_EINVAL,
                       "the %skey of %s has the generated column %s, which replication does not "
                       "send. Choose a key without it",
                       primary ? "primary " : "", t->name, k->c[GENERATED]);
    ASSERT(m != NULL);
    if (primary && (m == t->members || !t->with_children))
        return err_set(e, LEAT_EINVAL,
                       "changes of %s do not carry its primary key. Run: ALTER TABLE %s REPLICA "
                       "IDENTITY DEFAULT%s",
                       t->name, m->name, hint);
    if (m == t->members && (other || t->former_key.n > 0))
        return err_set(e, LEAT_EINVAL,
                       "changes of %s do not carry its key. Run: ALTER TABLE %s REPLICA IDENTITY "
                       "USING INDEX %s%s",
                       t->name, t->name, k->c[INDEX], hint);
    if (m == t->members)
        return reject_keyless(t, k->c[INDEX], e);
    return err_set(e, LEAT_EINVAL,
                   "changes of %s do not carry the key of %s. Give it a primary key on (%s), or a "
                   "unique index on those columns as its REPLICA IDENTITY",
                   m->name, t->name, column_set_sql(k->c[COLUMNS], t->arena));
}

int cdc_key_choose(const struct pg_table *t, struct buf *shape, struct err *e)
{
    struct choice choice = {.table = t};
    int rc = pg_conn_rows(t->conn, arena_printf(t->arena, KEYS_SQL, t->oid), consider, &choice, e);
    bool has_usable = choice.usable.c[INDEX] != NULL;
    const struct key *k = has_usable ? &choice.usable : &choice.first;

    if (rc != 0 || k->c[INDEX] == NULL)
        return rc != 0 ? rc : reject_keyless(t, "...", e);
    if (choice.former.c[INDEX] != NULL && *k->c[PRIMARY] != 't')
        k = &choice.former;
    if (!is_usable(t, k))
        return reject(t, k, has_usable, e);
    if (!column_set_covers(t->selected, k->c[COLUMNS]))
        return err_set(e, LEAT_EINVAL,
                       "the key of %s has the column %.*s, which is not among those that are read; "
                       "add it to `columns`, or to the publication's column list",
                       t->name, BYTES_FMT(column_set_lacks(t->selected, k->c[COLUMNS])));
    for (int i = 0, n = 0; i < t->n_columns; i++)
        t->columns[i].key = column_set_has(k->c[COLUMNS], bytes_str(t->columns[i].name)) ? ++n : 0;
    buf_printf(shape, "%s\n", k->c[FINGERPRINT]);
    return 0;
}
