// SPDX-License-Identifier: Apache-2.0
//
// Warns where the partitions of an outbox can lose or repeat events. Replication reports only the
// rows that are inserted into a partition. It has nothing for the rows that a table brings along
// when it is attached, and shows a row that moves to another partition as a new one.
//
// The note TABLE_CHILDREN lists the partitions that have been checked, as "[oid:xmin]" with the
// transaction that has attached each.
//
// The rows of a partition arrive even if it has been dropped since. Polling reads the rows of an
// attached table only if they were written after its last poll. Moved rows are warned of only if
// the table is partitioned by a list of booleans or timestamps that the job's expressions do not
// read.
#include "runtime/connect/postgres/pg_session.h"

#include "runtime/base/diagnostic.h"

enum { FAILED_CHECKS_REPORTED = 3 }; // fewer are usual while the application runs DDL

// The outbox and its partitions at all levels. Unlike pg_partition_tree, this takes no locks.
#define FAMILY_SQL                                                                                 \
    "with recursive root(top) as (select %u::oid), family(id) as (select top from root"            \
    " union select inhrelid from family, pg_inherits where inhparent = id) "

// Selects the list for the note, the partitions that the given list lacks, and a query for those of
// them that have a row from before they were attached. It goes through the outbox, since the role
// may have no privilege on a partition. A table that the attaching transaction has created has no
// earlier rows of other transactions, whatever their ids.
#define ATTACHED_SQL                                                                               \
    FAMILY_SQL                                                                                     \
    "select concat('+', string_agg(tag, '' order by id)),"                                         \
    " string_agg(id::regclass::text, ', ') filter (where place = 0),"                              \
    " string_agg(case when place = 0 then format("                                                 \
    "  '(select %%L from %%s where %%s and (%%L and age(xmin) > age(%%L::xid)"                     \
    " or xmin = %%5$L::xid and cmin::text::bigint < %%s) limit 1)',"                               \
    "  id::regclass, top::regclass, coalesce(pg_get_partition_constraintdef(id), 'true'),"         \
    "  not t.xmin = i.xmin, i.xmin, i.cmin) end, ' union all ')"                                   \
    " from root, family join pg_inherits i on inhrelid = id join pg_class c on c.oid = id"         \
    " join pg_type t on t.oid = reltype, format('[%%s:%%s]', id, i.xmin) tag,"                     \
    " strpos(%s, tag) place where id <> top"

// No index helps that query, so this limits its load on the application's database.
#define BRIEFLY_SQL                                                                                \
    "set local statement_timeout = '2s'; set local max_parallel_workers_per_gather = 0; %s"

// Selects a partition key that is a flag, or a time that is null or not, unless its column is
// in the given list.
#define FLAG_SQL                                                                                   \
    FAMILY_SQL                                                                                     \
    "select pg_get_partkeydef(id) from family join pg_partitioned_table on partrelid = id"         \
    " join pg_opclass c on c.oid = partclass[0]"                                                   \
    " left join pg_attribute on attrelid = id and attnum = partattrs[0] where partstrat = 'l'"     \
    " and opcintype = any('{bool,timestamp,timestamptz}'::regtype[])"                              \
    " and (attname in (%s)) is not true"

static bool is_partitioned_outbox(const struct pg_session_table *t)
{
    return t->partitioned && !t->table.kind->keyed;
}

static int warn_of_attached(void *arg, const struct bytes *cells, int n, struct err *e)
{
    const struct pg_session *v = arg;

    if (n != 1)
        return err_set(e, LEAT_EPROTO, "a row of the catalog has %d columns", n);
    warn_job(CODE("input-rows-missed"), v->receiver->plan->job,
             "PostgreSQL: %.*s had rows when it was attached to the outbox, and the job may not "
             "read them. If they are new events, insert them again through the outbox",
             BYTES_FMT(cells[0]));
    return 0;
}

static void warn_of_unchecked(const struct pg_session *v, const char *what, const struct err *why)
{
    warn_job(CODE("input-rows-missed"), v->receiver->plan->job,
             "PostgreSQL: cannot check %s for rows from before a partition was attached (%s). The "
             "job may not read such rows: insert them again through the outbox",
             what, why->text);
}

int outbox_partitions_check(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct buf *note = &t->notes[TABLE_CHILDREN];
    const char *c[3];

    if (!is_partitioned_outbox(t))
        return 0;
    const char *sql = arena_printf(&v->scratch, ATTACHED_SQL, t->table.oid,
                                   pg_conn_literal(&v->scratch, buf_cstr(note)));
    int rc = pg_conn_row(v->conn, sql, &v->scratch, c, ARRAY_LEN(c), e);
    if (rc >= 0 && *c[2] != 0 && note->n > 0 && t->notes[TABLE_READ].n > 0) {
        sql = arena_printf(&v->scratch, BRIEFLY_SQL, c[2]);
        rc = pg_conn_rows(v->conn, sql, warn_of_attached, v, e);
        // A scan is repeated only after a lock timeout, since it has then read nothing.
        if (rc == LEAT_ESQL && strcmp(pg_conn_sqlstate(v->conn), "55P03") != 0) {
            warn_of_unchecked(v, c[1], e);
            rc = 0;
        }
    }
    if (rc >= 0)
        pg_session_set_note(note, c[0]);
    t->failed_checks = rc == LEAT_ESQL ? t->failed_checks + 1 : 0;
    if (t->failed_checks == FAILED_CHECKS_REPORTED)
        warn_of_unchecked(v, t->table.name, e);
    return rc >= 0 || rc == LEAT_ESQL ? 0 : rc;
}

int outbox_partitions_begin(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    const char *read = "null", *key;

    if (!is_partitioned_outbox(t))
        return 0;
    for (int i = 0; i < t->table.plan->outbox.n_wanted; i++)
        read = arena_printf(&v->scratch, "%s, %s", read,
                            pg_conn_literal(&v->scratch, t->table.plan->outbox.wanted[i]));
    const char *sql = arena_printf(&v->scratch, FLAG_SQL, t->table.oid, read);
    int rc = v->plan->polls ? 0 : pg_conn_row(v->conn, sql, &v->scratch, &key, 1, e);
    if (rc == 1)
        warn_job(
            CODE("outbox-rows-move"), v->receiver->plan->job,
            "PostgreSQL: %s is partitioned by %s, and an update that moves a row to another "
            "partition repeats its event. Leave such rows out with :where, or set by = \"polling\"",
            t->table.name, key);
    return rc >= 0 || rc == LEAT_ESQL ? outbox_partitions_check(v, t, e) : rc;
}
