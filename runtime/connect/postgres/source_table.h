// SPDX-License-Identifier: Apache-2.0
//
// A PostgreSQL table that a job reads, and the interface that turns its rows into records. The
// receiver finds the table, reads a snapshot and then the changes, and passes both to the table's
// kind (outbox or CDC).
//
// The functions of a pg_table_kind append records and never commit. They return LEAT_EAGAIN to
// request a new snapshot of the table, or LEAT_ESTOPPED if an administrator must approve the
// snapshot first. After any other error the job waits, and retries from the last commit.
#ifndef LEAT_CONNECT_POSTGRES_SOURCE_TABLE_H
#define LEAT_CONNECT_POSTGRES_SOURCE_TABLE_H

#include "runtime/connect/postgres/pg_conn.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/connect/postgres/type_conversion.h"
#include "runtime/plan/plan.h"
#include "runtime/plan/schemas/plan_name_list.h"

struct pg_column {
    const char *name;
    uint32_t type; // the oid of the column's type; for a domain, of its base type
    int key;       // position in the key, from 1; 0: not part of it
};

// The cells of a row, one for each column. NULL is BYTES_NULL.
struct pg_row {
    const struct bytes *cells;
    const bool *unsent; // per cell: true if omitted as an unchanged TOAST value; may be NULL
};

enum pg_change_kind { PG_READ, PG_INSERT, PG_UPDATE, PG_DELETE, PG_TRUNCATE };

struct pg_change {
    enum pg_change_kind kind; // PG_READ: a row from a snapshot or a poll
    int64_t time_ms;          // the commit time, or for PG_READ the time of the query
    struct pg_row row;        // the new row
    struct pg_row old;        // the previous row or its key; no cells if the key is unchanged
};

// A relation whose rows belong to a table: the table itself, a partition or an inheritance child.
// Sets of columns are as in column_set.h.
struct pg_member {
    uint32_t oid;
    const char *name; // quoted for SQL
    bool has_rows;    // false for a partitioned table
    bool logged;
    const char *identity; // the columns of the replica identity; NULL: FULL
    // The following fields describe the member in the job's publication.
    const char *entry; // the oid of its own row in pg_publication_rel, or ""
    bool published;
    bool from_creation; // it was created as a child, and its entry, if any, at the same time
    bool alterable;     // leat's role may replace the entry
    bool has_row_filter;
    const char *list;   // the entry's column list
    const char *wanted; // the column list that it should have
    bool outdated;      // the entry must be added or replaced
};

// The state of a captured table while a snapshot is read.
struct pg_snapshot {
    int64_t first, baseline_first; // the ends of the two streams when the snapshot began
    bool is_first;                 // the table has never been read
    int64_t moved_end; // the end of the baseline's rows that await their new key; 0: none do
    // A row with the values that ADD COLUMN has left in older rows; BYTES_NULL: not known.
    struct bytes fills;
};

// The state of a captured table that takes the stream's changes until it gets a new snapshot. Its
// stored rows may lack the effects of DDL, and the changes may have other columns than the table.
struct pg_catch_up {
    bool is_on;
    bool has_new_key;           // the key is not that of the stored rows
    bool was_truncated;         // the stream has had a TRUNCATE
    int64_t stale_end;          // the records below this offset may have missed changes
    int64_t repeats_end;        // the rows below this offset are published again, even if unchanged
    const char *stored_columns; // the set of columns that the stored rows had at first
};

struct pg_table {
    const struct plan_source *plan;
    const struct pg_table_kind *kind;
    struct pg_connection *conn; // the connection on which pg_table_kind.check queries the catalog
    uint32_t oid;
    const char *name; // "schema.table", quoted for SQL
    // The columns of the current rows, without generated columns. During replication, these are the
    // columns that the table had at the time of the change.
    struct pg_column *columns;
    int n_columns;
    const char *selected;      // the set of columns that is read; NULL: all
    bool with_children;        // the tables that inherit from this one are read too
    struct pg_member *members; // the table itself comes first
    int n_members;
    struct bytes former_key; // the first line of the fingerprint at the last snapshot
    struct spool_stream stream;
    // With from = "latest": the rows that have yielded no record yet. The job does not read them.
    struct spool_stream *baseline;
    struct pg_snapshot snapshot;
    struct pg_catch_up catch_up;
    // The detection of reused ids; NULL unless the rows' ids identify deliveries.
    struct reused_ids *ids;
    // The date columns that the job orders, and that have had no year outside 1 to 9999 so far.
    const struct name_list *ordered_dates;
    struct arena *arena; // reset after each change
};

// Returns the `money_scale` of pg_value for the table's rows.
static inline int pg_table_money_scale(const struct pg_table *t)
{
    int scale = pg_conn_money_scale(t->conn);

    return scale == 2 && t->plan->postgres.money_as_dollars ? MONEY_AS_DOLLARS : scale;
}

struct pg_table_kind {
    // True for CDC tables, which have updates, deletes and truncates, and whose records are
    // compacted by key. Keys that are missing from a new snapshot get tombstones.
    bool keyed;
    // Checks in the catalog that the table can be read, before it is published and every few
    // seconds. Appends a schema fingerprint to `shape`, with the key on its first line. A
    // changed fingerprint triggers a new snapshot.
    int (*check)(const struct pg_table *t, struct buf *shape, struct err *e);
    int (*take)(struct pg_table *t, const struct pg_change *c, struct err *e);
};

// Returns 1 if a column has become binary, or has ceased to be, since the record at `offset`. Its
// JSON can be the same, as after a change from base64 text to bytea. In binary_columns.c.
int binary_columns_changed(struct pg_table *t, int64_t offset, struct err *e) LEAT_CHECKED;

extern const struct pg_table_kind pg_outbox_kind;
extern const struct pg_table_kind pg_captured_kind;

// --- captured tables ---

// The last line of the fingerprint of a table that has a baseline.
#define CDC_SHAPE_LATEST "\nlatest"

// Chooses the key, marks its columns, and appends its fingerprint and a newline to `shape`.
int cdc_key_choose(const struct pg_table *t, struct buf *shape, struct err *e) LEAT_CHECKED;
void cdc_snapshot_begin(struct pg_table *t, bool is_first);
// Sets pg_snapshot.fills, in `a`, if the table has a baseline. `former_shape` is the fingerprint at
// the last snapshot.
int cdc_snapshot_find_fills(struct pg_table *t, const char *former_shape, struct arena *a,
                            struct err *e) LEAT_CHECKED;
// Prepares the baseline, if there is one, for a snapshot with another key. It needs the fills.
int cdc_snapshot_change_key(struct pg_table *t, int64_t time_ms, struct err *e) LEAT_CHECKED;
// Ends a snapshot: appends a tombstone for each stored row that the snapshot did not have.
int cdc_snapshot_end(struct pg_table *t, int64_t time_ms, struct err *e) LEAT_CHECKED;

#endif
