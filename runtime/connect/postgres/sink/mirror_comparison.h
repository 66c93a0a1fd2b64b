// SPDX-License-Identifier: Apache-2.0
//
// Incremental mark and sweep, which compares one mirror with its table while both change.
//
// The mark phase sends the table's rows to PostgreSQL, which parses them as it does for a write,
// and looks each up. That finds missing and changed rows, and marks the keys as PostgreSQL prints
// them. The keys that the sink writes meanwhile are marked in the same way. The sweep then reads
// the mirror's keys in the order of their index, in which an update moves no row. A row is extra if
// its key has no mark. So the two sides need no common order, and no value is converted back.
// A sweep by ranges of ctid would need no order at all, but misses a row that moves meanwhile.
//
// Both phases use the collations, operators and directions that the catalog gives for that index,
// so each reads a row once.
//
// A slice only reads, and leaves nothing in the session, so a comparison outlasts its connection.
//
// These are not sliced: the rows of a plain view, which are spooled as for its copy, the keys of
// new dead letters, the search for NULL in a nullable key, and the lookups of keys written
// meanwhile.
#ifndef LEAT_CONNECT_POSTGRES_SINK_MIRROR_COMPARISON_H
#define LEAT_CONNECT_POSTGRES_SINK_MIRROR_COMPARISON_H

#include "runtime/connect/postgres/sink/hash_file.h"
#include "runtime/connect/postgres/sink/row_batch.h"

enum drift_kind { DRIFT_MISSING, DRIFT_EXTRA, DRIFT_CHANGED, DRIFT_KINDS };

struct drift {
    int64_t rows[DRIFT_KINDS];
    char keys[DRIFT_KINDS][96]; // some of their keys
};

static inline bool drift_exists(const struct drift *d)
{
    return d->rows[DRIFT_MISSING] + d->rows[DRIFT_EXTRA] + d->rows[DRIFT_CHANGED] > 0;
}

struct mirror_comparison;

// Begins to compare a mirror. Temporary files are in `directory`, which must stay valid.
struct mirror_comparison *mirror_comparison_new(struct sink_feed *feed, struct sink_session *s,
                                                struct row_batch *b, int mirror,
                                                const char *directory);
void mirror_comparison_free(struct mirror_comparison *c);
// Reads the next slice from the open snapshot. A plain view is one slice.
int mirror_comparison_read(struct mirror_comparison *c, struct err *e) LEAT_CHECKED;
// Compares that slice, once the snapshot is written. Returns 1 from the end on, otherwise 0. After
// an error, the next slice begins at the same place.
int mirror_comparison_step(struct mirror_comparison *c, struct err *e) LEAT_CHECKED;
// Marks the keys of the batch, before it is written.
int mirror_comparison_mark_batch(struct mirror_comparison *c, struct err *e) LEAT_CHECKED;
const struct drift *mirror_comparison_drift(const struct mirror_comparison *c);
// Returns the sum of mirror_row_hash over the rows of a plain view.
uint64_t mirror_comparison_digest(const struct mirror_comparison *c);
uint64_t mirror_row_hash(const struct feed_target *t, const struct feed_row *row);

#endif
