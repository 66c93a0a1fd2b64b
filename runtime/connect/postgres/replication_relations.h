// SPDX-License-Identifier: Apache-2.0
//
// Maps the relations of the replication stream to a source's table. The stream describes a relation
// before its first change and after each schema change. A partition or child can have other columns
// than the table, or another order, and a source may read only some columns.
//
// While a captured table catches up with a new snapshot, its changes keep the columns and the key
// that it had at their time, and the members of its last snapshot belong to it too.
#ifndef LEAT_CONNECT_POSTGRES_REPLICATION_RELATIONS_H
#define LEAT_CONNECT_POSTGRES_REPLICATION_RELATIONS_H

#include "runtime/connect/postgres/pg_session.h"
#include "runtime/connect/postgres/pgoutput.h"

struct pg_relation {
    uint32_t oid;
    uint64_t until;            // changes from this LSN on do not belong to the source
    bool has_left;             // it was a member at the last snapshot, and is none now
    bool is_foreign;           // its changes are from when it did not have the table's name
    bool is_doubtful;          // its changes may be from after it left, so they count as missed
    struct pg_column *columns; // the columns that the source reads; NULL: not described yet
    int n_columns;
    int n_sent; // the number of cells in a tuple of the stream
    int *cells; // for each column, its cell in a tuple; NULL: the columns are those of the tuple
    struct arena arena;
};

// The relations of one source.
struct pg_relations {
    struct pg_relation *all; // sorted by oid
    size_t n;
    uint64_t read_lsn; // the changes below this LSN are in a snapshot
    const char *publication;
    uint32_t root; // the table's oid at its last snapshot
};

void relations_init(struct pg_relations *rs, struct pg_session *v, struct pg_session_table *t);
void relations_deinit(struct pg_relations *rs);
// Returns the relation with this oid, or NULL if it does not belong to the source.
struct pg_relation *relations_find(const struct pg_relations *rs, uint32_t oid);
// Applies a RELATION message. May query the catalog.
int relation_describe(const struct pg_relations *rs, struct pg_relation *r,
                      const struct pg_table *t, const struct pgoutput_relation *sent,
                      struct err *e) LEAT_CHECKED;
// Returns whether the tuple is absent, or has as many cells as the relation was described with.
bool relation_fits(const struct pg_relation *r, const struct pgoutput_tuple *tuple);
// Returns the cells of a tuple that the source reads, in the order of r->columns.
struct pg_row relation_row(const struct pg_relation *r, const struct pgoutput_tuple *tuple,
                           struct arena *a);

#endif
