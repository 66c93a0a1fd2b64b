// SPDX-License-Identifier: Apache-2.0
//
// The materialized state of a source with format = "debezium": the current version of each row,
// in the job database. It supplies the values that an update leaves out, the keys that a truncate
// deletes, and the positions by which a redelivered change is recognized.
//
// The state follows the topic, not the job. It is written before a record enters the plan, and
// stays if the record is parked: a later version may replace the parked one, and still need its
// values. Applying a change again has no further effect, which retries rely on.
//
//   change      stored row of its key             result
//   any         from later in the log             redelivered: ignored
//   any         none, and a later truncate ran    truncated: ignored
//   upsert      any                               stored and emitted, its gaps filled from the row
//   upsert      lacks a value for a gap           stored with that column unknown; the record fails
//   upsert      has a large value, now "null"     the same, if the type has no placeholder
//   delete      any                               the row is removed, and a tombstone is emitted
//   tombstone   none, or its delete was ignored   ignored
//   tombstone   any other                         like a delete
//   unreadable  any                               all columns become unknown; the record fails
//   truncate                                      its position is stored; debezium_rows_truncate
//
// An update of the primary key is a delete and a create with the same position. The delete keeps
// the row under that position, where the create finds it. If the create is in another partition
// and comes first, it fails with LEAT_EMISSING and is retried.
//
// With a deferrable primary key, several rows can have one key until their transaction ends, as in
// "set id = id + 1". Such a table has REPLICA IDENTITY FULL, so `before` tells the rows apart:
//
//   change   stored row of its key              result
//   create   any other                          that row is displaced, and kept in the same entry
//   update   has displaced rows                 the row in `before` is replaced, and displaces them
//   delete   has displaced the row in `before`  ignored, with its tombstone
//   delete   is `before`, and has displaced one the displaced row is restored and emitted
//   any      has survived a later delete        redelivered: ignored
//
// A row is stale if its version is from before the last snapshot of its table. Either it was
// deleted while the connector had no position, or the snapshot was filtered. Events do not tell
// which, so stale rows are only counted until a user decides, with a record or with the setting
// complete_snapshots. Deleting them is a truncate at the snapshot, so stale changes that arrive
// from other partitions afterwards are ignored. A snapshot counts from its first row on, because
// the mark of its last row may never come. Only that mark lets complete_snapshots delete rows.
//
// For a type without a placeholder, a value counts as large from 2,000 bytes on, if its column has
// a schema or is in `types`. A null that replaces a smaller array, or a number of at least 32
// digits, is applied and counted as doubtful. PostgreSQL never omits a shorter number. A change of
// the primary key is recognized by Debezium's headers.
#ifndef LEAT_ENGINE_INPUT_DEBEZIUM_ROWS_H
#define LEAT_ENGINE_INPUT_DEBEZIUM_ROWS_H

#include "runtime/engine/state.h"
#include "runtime/schema/debezium/debezium.h"

struct debezium_rows {
    struct states *states;
    struct state *state;
};

int debezium_rows_open(struct debezium_rows *d, struct states *states, const struct plan_node *n,
                       struct err *e) LEAT_CHECKED;

enum debezium_arrival {
    DEBEZIUM_READ,     // the record comes from the topic
    DEBEZIUM_RETRIED,  // it was parked
    DEBEZIUM_OUTDATED, // it was parked, and a later version of its row has been applied
};

struct debezium_outcome {
    bool is_ignored;  // the record must not enter the plan
    struct bytes row; // the completed row; BYTES_NULL if it had no gaps, or still has some
    // The key's entry and its earlier content, for debezium_rows_undo; BYTES_NULL: no write.
    struct bytes entry, before;
    int more_stale;             // the change in the number of stale rows
    struct bytes doubtful_null; // a column that became null and may be unchanged, or BYTES_NULL
    bool may_lose_row;          // the key may have another row, which cannot be restored
    bool may_revive_row;        // a restored row may be one whose deletion the job has missed
    bool overwrites_row;        // a new row has taken the key of another, which was not deleted
};

// Applies a change other than a truncate. Fails with LEAT_EMISSING or LEAT_ESCHEMA if the row's
// value or order is not known. Other errors are the store's.
int debezium_rows_apply(const struct debezium_rows *d, const struct debezium_change *c,
                        enum debezium_arrival how, struct arena *a, struct debezium_outcome *out,
                        struct err *e) LEAT_CHECKED;
// Restores the row, for a record that is left unread.
int debezium_rows_undo(const struct debezium_rows *d, const struct debezium_outcome *o,
                       struct err *e) LEAT_CHECKED;

// Stores a truncate, and calls `each` with the key and value of a DEBEZIUM_TRUNCATED_ROW record for
// each row that it deletes. `each` must apply that record. A result other than 0 stops the calls
// and is returned. Fails with LEAT_ESCHEMA, and changes nothing, if a row's order is unknown.
int debezium_rows_truncate(const struct debezium_rows *d, const struct debezium_change *c,
                           int (*each)(void *arg, struct bytes key, struct bytes value), void *arg,
                           struct err *e) LEAT_CHECKED;

// Returns 1 if a snapshot's row is of a later snapshot than the one stored for its table.
int debezium_rows_is_new_snapshot(const struct debezium_rows *d, const struct debezium_position *at,
                                  struct arena *a, struct err *e) LEAT_CHECKED;
// Stores the position of a snapshot's row, and counts the stale rows of all tables.
int debezium_rows_note_snapshot(const struct debezium_rows *d, const struct debezium_position *at,
                                struct arena *a, int64_t *n_stale, struct err *e) LEAT_CHECKED;
// Forgets the snapshots that ended before `at`, and counts the rows that are still stale.
int debezium_rows_keep_stale(const struct debezium_rows *d, const struct debezium_position *at,
                             struct arena *a, int64_t *n_stale, struct err *e) LEAT_CHECKED;

#endif
