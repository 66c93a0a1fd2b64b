// SPDX-License-Identifier: Apache-2.0
//
// A checksum of the rows of a node's meta.db. SQLite does not notice a changed value, which the
// node would serve as the leader, and send to the others in a snapshot.
//
// The row `checksum` of the table `meta` holds the count `applied` above the 32 bits of the sum. A
// release that does not know the row leaves it behind that count, and it is then ignored. Each
// commit reads all rows, so metadata beyond the limits below has no checksum.
#ifndef LEAT_BROKER_METADATA_ROWS_CHECKSUM_H
#define LEAT_BROKER_METADATA_ROWS_CHECKSUM_H

#include "runtime/broker/metadata/metadata.h"

enum { CHECKSUM_TOPICS_MAX = 1000, CHECKSUM_ROWS_MAX = 10000 };

// Stores the checksum, as the last write of the transaction that raises `applied`.
int rows_checksum_write(struct metadata *m, struct err *e) LEAT_CHECKED;
// Returns LEAT_ECORRUPT if a node's file has a current checksum, and its rows differ from that.
int rows_checksum_verify(struct db *db, struct err *e) LEAT_CHECKED;

#endif
