// SPDX-License-Identifier: Apache-2.0
//
// A checksum of the rows of meta.db. SQLite does not notice a changed value, which a server would
// apply, and a node of a cluster would send to the others in a snapshot.
//
// The row `checksum` of the table `meta` holds the count `applied` above the 32 bits of the sum. A
// release that does not know the row leaves it behind that count, and it is then computed again.
// Otherwise a commit adds only its own changes to the stored sum, so a mismatch outlasts it.
//
// The sum is that of each row's CRC-32C. Damage from before the first start on a file without it
// goes unnoticed. After a mismatch, a node of a cluster refuses to start. A single server has no
// other copy, so it starts with a warning, and cannot form a cluster until the rows are accepted.
#ifndef LEAT_BROKER_METADATA_ROWS_CHECKSUM_H
#define LEAT_BROKER_METADATA_ROWS_CHECKSUM_H

#include "runtime/db/db_row_watch.h"

// The change of the sum in one transaction.
struct rows_checksum {
    struct db_row_watch watch;
    uint32_t change;
};

// Begins a transaction. rows_checksum_end must follow, even after a failure.
int rows_checksum_begin(struct rows_checksum *c, struct db *db, struct err *e) LEAT_CHECKED;
// If `rc` is 0, raises the stored count from `applied`, stores the sum and commits. Otherwise rolls
// back and returns `rc`.
int rows_checksum_end(struct rows_checksum *c, struct db *db, int64_t applied, int rc,
                      struct err *e) LEAT_CHECKED;
// Stores a checksum, in a transaction of its own, unless the file has a current one.
int rows_checksum_ensure(struct db *db, struct err *e) LEAT_CHECKED;
// Returns LEAT_ECORRUPT if the file has a current checksum, and its rows differ from that.
int rows_checksum_verify(struct db *db, struct err *e) LEAT_CHECKED;
// Returns 1 if the file belongs to a node of a cluster, 0 if not, or an error.
int rows_checksum_is_of_node(struct db *db, struct err *e) LEAT_CHECKED;
// Replaces the checksum with that of the present rows, in a transaction of its own.
int rows_checksum_accept(struct db *db, struct err *e) LEAT_CHECKED;

#endif
