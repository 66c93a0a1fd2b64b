// SPDX-License-Identifier: Apache-2.0
//
// The encoding of the state table "ID/rows" (debezium_rows.h). All numbers are big-endian.
//
//   key                 content
//   'r' and a row key   flags:1  position  origin  unknown  binary  [other]  row
//   'm' and an origin   the same, for a row whose primary key is being changed
//   't'                 a position for each table: that of its latest truncate, and with
//                       is_snapshot that of the latest snapshot whose stale rows were deleted
//   's'                 a position for each table: that of a row of its latest snapshot, which is
//                       the last row if that was marked
//
//   position   table:8  log:8  major:8  minor:8  commit_us:8  emitted_ns:8  offset:8  partition:4
//              is_snapshot:1
//   origin     length:4, and the key of the 'm' entry that may have the unknown columns
//   unknown    length:4, and a JSON array of the columns that are null in `row` for lack of a value
//   binary     length:4, and debezium_change.binary_key_fields
//   other      length:4, then with ROW_SURVIVED the origin of the delete, and then with
//              ROW_DISPLACES the displaced row's entry; absent without these flags
//   row        a JSON object, up to the end
#ifndef LEAT_ENGINE_INPUT_DEBEZIUM_ENTRY_H
#define LEAT_ENGINE_INPUT_DEBEZIUM_ENTRY_H

#include "runtime/schema/debezium/debezium.h"

enum { POSITION_BYTES = 7 * 8 + 4 + 1 };

enum row_flag {
    ROW_KEEPS_ON_TOMBSTONE = 1, // a delete was ignored, so its tombstone must be too
    ROW_UNREADABLE = 2,         // the record at `position` could not be read; `row` is older
    ROW_DISPLACES = 4,          // the row was written over another with the same key
    ROW_MOVED_IN = 8,           // with ROW_DISPLACES: one of the rows came from another key
    ROW_SURVIVED = 16,          // another row with the same key has been deleted
};

struct debezium_entry {
    uint8_t flags;
    struct debezium_position position;
    struct bytes origin, unknown, binary, json;
    struct bytes survived, displaced; // the two parts of `other`
};

void debezium_position_put(struct buf *out, const struct debezium_position *p);
struct debezium_position debezium_position_at(const uint8_t *p);
// Copies the content of 't' or 's', and adds `at` unless its table has a later position.
void debezium_positions_add(struct buf *out, struct bytes all, const struct debezium_position *at);
// Tests whether the content of 's' has the snapshot of the row at `at`, or a later one.
bool debezium_positions_cover(struct bytes snapshots, const struct debezium_position *at);

// Returns the origin of a change, which is the key of its 'm' entry.
struct bytes debezium_origin(const struct debezium_position *p, struct arena *a);
// Returns the position of the delete that an entry with ROW_SURVIVED has survived.
struct debezium_position debezium_entry_survived(const struct debezium_entry *r);

struct bytes debezium_entry_encode(const struct debezium_entry *r, struct arena *a);
// The result points into `blob`.
int debezium_entry_decode(struct bytes blob, struct debezium_entry *r, struct err *e) LEAT_CHECKED;

#endif
