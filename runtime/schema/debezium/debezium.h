// SPDX-License-Identifier: Apache-2.0
//
// A deserializer for Debezium's change events, in JSON with or without Kafka Connect's schema
// envelope, and in Avro. It gives each row as the JSON that from.table produces for it, so the
// encoding and the connector's logical types do not show downstream.
//
//   connect_type.c       column types, from a Connect schema, an Avro schema or the job's `types`
//   connect_value.c      a column's value, and the placeholder for an unchanged one
//   connect_time.c       dates, times and durations
//   connect_geometry.c   geometric and spatial types
//   change_event.c       keys and envelopes
//   change_order.c       positions in the database's log, and their order
//
// Nothing here depends on earlier records: engine/input/debezium_rows.h keeps that state.
#ifndef LEAT_SCHEMA_DEBEZIUM_DEBEZIUM_H
#define LEAT_SCHEMA_DEBEZIUM_DEBEZIUM_H

#include "runtime/record/event.h"
#include "runtime/schema/schema_lookup_catalog.h"

struct connect_type;
struct debezium_placeholder;

// What a job declares about a topic. Immutable, so threads may share it.
struct debezium_options {
    const struct debezium_placeholder *placeholder;
    const struct connect_type *declared; // the job's `types`, as a struct
    // The fields that the job uses as times, as decimals and as bytes. A value without a type is
    // refused there if its unit, scale or encoding would have to be guessed.
    struct schema_names times, decimals, blobs;
    // The columns that the job compares or sums as they are. Decimals and zoned timestamps are
    // refused there, because they are strings that do not sort by value.
    struct schema_names compared;
    // Those that it tests for equality with a number. A string of digits is refused there: it is
    // never equal, and decimal.handling.mode=string sends decimals so.
    struct schema_names equated;
    bool refuses_truncates; // a changelog in another format parks Debezium's truncate events
};

// Returns whether the job's `types` has the column.
bool debezium_declares(const struct debezium_options *o, struct bytes column);
// Sets `placeholder` and `declared` from a source's settings. `placeholder` may be NULL, and
// `types` MISSING. LEAT_EINVAL explains an invalid setting.
int debezium_options_parse(struct debezium_options *o, const char *placeholder,
                           const struct value *types, struct arena *a, struct err *e) LEAT_CHECKED;

// --- positions ---

// Where and when a change happened. Job databases store all fields.
struct debezium_position {
    uint64_t table;        // a hash of the table's full name; 0: unknown
    uint64_t log;          // a hash of the server whose log has the change; 0: no log position
    uint64_t major, minor; // the position in that log
    int64_t commit_us;     // the database's time of the change; 0: unknown
    int64_t emitted_ns;    // the connector's time of sending it
    int64_t offset;        // the record's offset in its partition
    int32_t partition;
    bool is_snapshot; // the row was read from the table, not from the log
};

// Returns whether `change` certainly happened before `applied`, a change of the same row that was
// read earlier. A restarted connector sends such changes again.
bool debezium_is_redelivered(const struct debezium_position *change,
                             const struct debezium_position *applied);
// Returns whether two changes can be of the same table.
bool debezium_same_table(const struct debezium_position *a, const struct debezium_position *b);
// Orders a change and a truncate of its table, also across partitions. Returns a negative number
// if the change came first, a positive one if the truncate did, and 0 if that is not known.
int debezium_order(const struct debezium_position *change,
                   const struct debezium_position *truncate);
// Returns whether a row's version is from before the snapshot that has the row at `end`.
bool debezium_precedes_snapshot(const struct debezium_position *version,
                                const struct debezium_position *end);

// --- change events ---

enum debezium_op {
    DEBEZIUM_UPSERT,
    DEBEZIUM_DELETE,
    DEBEZIUM_TOMBSTONE, // a null value, which follows a delete event
    DEBEZIUM_TRUNCATE,
    DEBEZIUM_TRUNCATED_ROW, // made by debezium_truncated_row
    DEBEZIUM_UNREADABLE,    // only the key could be read
};

// The rows that a DEBEZIUM_TRUNCATE deletes. A row is stale if its table's last snapshot lacks it.
enum debezium_scope {
    DEBEZIUM_ALL_ROWS,
    DEBEZIUM_STALE_ROWS, // a user's {"op":"delete stale rows"}
    DEBEZIUM_NO_ROWS,    // a user's {"op":"keep stale rows"}
};

// A column whose value the event does not give. The row has null in its place.
struct debezium_gap {
    struct bytes column;
    enum debezium_gap_kind {
        DEBEZIUM_UNCHANGED, // the event has the placeholder
        DEBEZIUM_INVALID,
        // The PostgreSQL connector has no placeholder for some types, and sends null instead.
        DEBEZIUM_NULL_OR_UNCHANGED,
        DEBEZIUM_UNTYPED_NULL, // a null in a column that may have such a type
    } kind;
};

struct debezium_change {
    enum debezium_op op;
    struct bytes key; // as from.table writes it; BYTES_NULL for a truncate
    struct bytes row; // a JSON object for an upsert; otherwise BYTES_NULL
    // For a delete or an update in PostgreSQL, `before` in the same form, or BYTES_NULL. It may
    // have only the key's values.
    struct bytes before;
    // The fields of the key, and of key and row, that are base64 (binary_fields.h), or BYTES_NULL.
    struct bytes binary_key_fields, binary_fields;
    uint64_t shape; // a hash of the names of the row's columns; 0 for a completed row
    struct debezium_gap *gaps;
    size_t n_gaps;
    // The null columns that may be unchanged, if their previous value could be stored out of line.
    struct debezium_gap *doubtful;
    size_t n_doubtful;
    struct bytes null_array; // a column that may be a multidimensional array, or BYTES_NULL
    enum debezium_scope scope;
    bool ends_snapshot;  // the row is the last of its table in a snapshot
    bool shows_snapshot; // it is another row of a snapshot that is not incremental
    bool is_create;
    bool changes_key;  // the event is the delete or the create of an update of the primary key
    bool is_completed; // the record was made by debezium_completed_row
    struct debezium_position position;
};

// A deserializer with a cache of the schemas that it has met. It belongs to one thread.
struct debezium_reader;

// `o` and `c` must outlive the reader.
struct debezium_reader *debezium_reader_new(const struct debezium_options *o, struct catalog *c);
void debezium_reader_free(struct debezium_reader *r);

// Reads the record with the key ev->key_raw and this value, and removes Debezium's and the
// serializer's headers from `ev`. `by_hand`: a user has written the value. Sets ev->change, also
// after an error, if the record tells that a row has changed.
//
// LEAT_EDECODE and LEAT_ESCHEMA are the record's errors; all others are the catalog's.
int debezium_read(struct debezium_reader *r, struct event *ev, struct bytes value, bool by_hand,
                  struct arena *a, struct err *e) LEAT_CHECKED;

// Returns the value of a record that deletes one row of a truncated table. That record's key is a
// debezium_change.key.
struct bytes debezium_truncated_row(struct bytes binary_key_fields, struct arena *a);

// Returns a value that can replace that of an upsert, with `row` as its row.
struct bytes debezium_completed_row(struct bytes row, struct bytes binary_fields, struct arena *a);
// Tests whether the value is the result of debezium_truncated_row or debezium_completed_row.
bool debezium_is_own_record(struct bytes value);

// Returns whether a decoded value is a truncate event, for sources that read envelopes themselves.
bool debezium_is_truncate(const struct value *v, struct arena *a);

#endif
