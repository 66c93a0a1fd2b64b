// SPDX-License-Identifier: Apache-2.0
//
// The definitions of the system tables. The statements that read and write them are in
// jobfile_internal.h; some of those rely on the order of the columns here.
#include "projections/system_tables.h"

#include <string.h>

#include "runtime/base/buf.h"
#include "runtime/db/db_query.h"

static const struct system_column meta[] = {
    {"name", "TEXT", "PRIMARY KEY",
     "The name of the entry, such as `job`, `version`, `format`, `leat` (the release that created "
     "the database), `edition`, `sqlite` (the version that computed it), `incarnation` (a "
     "random id of this database), `plan` or `cluster` (the id of the external cluster that the "
     "job runs on)."},
    {"value", "ANY", "", "The value of the entry. For `plan` it is the job's plan as JSON."},
};

static const struct system_column parts[] = {
    {"kind", "TEXT", "",
     "What kind of part this is, such as `table`, or `search` for a full-text index."},
    {"name", "TEXT", "", "The name of the table."},
    {"content", "TEXT", "", "The table's `CREATE TABLE` statement."},
};

static const struct system_column offsets[] = {
    {"topic", "TEXT", "", "The name of the input."},
    {"topic_id", "BLOB", "",
     "The 16-byte id that distinguishes the topic from an earlier one with the same name."},
    {"partition", "INTEGER", "", "The number of the partition."},
    {"next", "INTEGER", "NOT NULL", "The offset of the next record to read."},
    {"epoch", "INTEGER", "NOT NULL",
     "The leader epoch of the last record read, or -1 when it is unknown."},
    {"watermark", "INTEGER", "",
     "The partition's watermark, in milliseconds since 1970. It is null before the first record."},
    {"last_time", "INTEGER", "",
     "The event time of the newest record, in milliseconds since 1970. It is null before the first "
     "record."},
    {"idle", "INTEGER", "NOT NULL", "1 when the partition counts as idle, otherwise 0."},
    {"read_at", "INTEGER", "",
     "When the record of `last_time` was read, in milliseconds since 1970."},
    {"mark_offset", "INTEGER", "",
     "The offset or the row number of the record that `mark` belongs to."},
    {"mark", "INTEGER", "",
     "A number by which leat recognizes the last record that it read from an application's outbox "
     "or an external cluster, or the deletions that a spool had purged. For a topic of the "
     "embedded broker it is null, or -1 if the "
     "partition was found to end at `mark_offset`, before `next`."},
};

static const struct system_column commits[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The number of the commit, counted from 1."},
    {"wall", "INTEGER", "NOT NULL", "The time of the commit, in milliseconds since 1970."},
    {"vector", "TEXT", "",
     "The next offsets of the partitions whose position changed, such as `orders:0@12,1@9`."},
    {"idle", "TEXT", "", "The partitions in `vector` that counted as idle, such as `orders:1`."},
    {"records", "INTEGER", "", "How many records were processed for this commit."},
    {"micros", "INTEGER", "", "How many microseconds the work took before it was committed."},
};

static const struct system_column timers[] = {
    {"op", "TEXT", "", "Unused."},
    {"key", "BLOB", "", "Unused."},
    {"name", "TEXT", "", "Unused."},
    {"at", "INTEGER", "NOT NULL", "Unused."},
};

static const struct system_column outbox[] = {
    {"id", "INTEGER", "PRIMARY KEY",
     "The number of the record. Numbers ascend and are never reused."},
    {"topic", "TEXT", "NOT NULL", "The topic that the record goes to."},
    {"topic_id", "BLOB", "NOT NULL",
     "The 16-byte id that distinguishes the topic from an earlier one with the same name."},
    {"partition", "INTEGER", "NOT NULL", "The partition that the record goes to."},
    {"seq", "INTEGER", "NOT NULL",
     "The record's sequence number in that partition, from 0. The broker uses it to detect "
     "duplicates."},
    {"batch_no", "INTEGER", "NOT NULL",
     "The number of the record's batch. Rows of a partition with the same number are published "
     "together."},
    {"key", "BLOB", "", "The record's key, or null."},
    {"value", "BLOB", "", "The record's value, or null for a tombstone."},
    {"headers", "BLOB", "", "The record's headers, encoded as in a Kafka record batch."},
    {"n_headers", "INTEGER", "NOT NULL", "How many headers the record has."},
    {"time", "INTEGER", "NOT NULL", "The record's timestamp, in milliseconds since 1970."},
    {"commit_id", "INTEGER", "NOT NULL",
     "The commit that produced the record: an `id` of `_leat_commits`."},
    {"cause", "TEXT", "", "The input record that caused this one, as `topic:partition@offset`."},
};

// The large columns come last, so that SQLite can read the others without them.
static const struct system_column batches[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The `id` of the batch's first record in `_leat_outbox`."},
    {"topic", "TEXT", "NOT NULL", "As in `_leat_outbox`."},
    {"topic_id", "BLOB", "NOT NULL", "As in `_leat_outbox`."},
    {"partition", "INTEGER", "NOT NULL", "As in `_leat_outbox`."},
    {"seq", "INTEGER", "NOT NULL", "The sequence number of its first record."},
    {"batch_no", "INTEGER", "NOT NULL", "As in `_leat_outbox`."},
    {"records", "INTEGER", "NOT NULL", "How many records it has."},
    {"bytes", "INTEGER", "NOT NULL", "The size of their keys and values."},
    {"commit_id", "INTEGER", "NOT NULL", "As in `_leat_outbox`."},
    {"places", "TEXT", "NOT NULL",
     "A JSON list with each record's cause, time and position in `batch`, for `_leat_outbox`."},
    {"batch", "BLOB", "NOT NULL", "The Kafka record batch, exactly as it is published."},
};

// The SQL of the view _leat_outbox; runtime/engine/output/batch_packer.c describes `places`.
// LIKE_COLUMN gives an expression the declared type of column `c`, by a second row that is never
// read. One compound SELECT for the whole view would make SQLite extract every value even to count
// the rows. DuckDB rewrites a UNION into SQL that SQLite refuses, and then lists no table at all.
#define LIKE_COLUMN(c, x) "(VALUES (" x "), ((SELECT " #c " FROM _leat_batches WHERE 0)))"
#define PLACE(i) "json_extract(r.value, '$[" #i "]')"
#define FIELD(at, n) "substr(b.batch, " PLACE(at) ", " PLACE(n) ")"
// clang-format off
static const char outbox_view[] =
    "SELECT " LIKE_COLUMN(seq, "b.id + r.key") " AS id, b.topic, b.topic_id, b.partition, "
    LIKE_COLUMN(seq, "b.seq + r.key") " AS seq, b.batch_no, "
    LIKE_COLUMN(batch, FIELD(4, 5)) " AS key, "
    LIKE_COLUMN(batch, FIELD(2, 3)) " AS value, "
    LIKE_COLUMN(batch, "coalesce(" FIELD(6, 7) ", x'')") " AS headers, "
    LIKE_COLUMN(seq, "coalesce(" PLACE(8) ", 0)") " AS n_headers, "
    LIKE_COLUMN(seq, PLACE(1)) " AS time, b.commit_id, "
    LIKE_COLUMN(topic, PLACE(0)) " AS cause"
    " FROM _leat_batches AS b, json_each(b.places) AS r";
// clang-format on

// The large column comes last, so that SQLite can read the others without it.
static const struct system_column deliveries[] = {
    {"seq", "INTEGER", "PRIMARY KEY AUTOINCREMENT",
     "The position in the queue. Positions ascend and are never reused."},
    {"sink", "TEXT", "NOT NULL", "The name of the sink."},
    {"id", "TEXT", "NOT NULL", "The id by which the receiver recognizes a repeated delivery."},
    {"key", "BLOB", "", "The key whose deliveries are sent in order, or null."},
    {"target", "TEXT", "", "The path of the request, or the PostgreSQL table."},
    {"options", "TEXT", "", "The method, the headers and the record, in an internal encoding."},
    {"reply", "TEXT", "", "The topic that gets the response, or null."},
    {"batch", "INTEGER", "NOT NULL", "The most deliveries that may share its request."},
    {"mirror", "INTEGER", "NOT NULL", "1 for a rejected row of a mirrored table, otherwise 0."},
    {"topic", "TEXT", "", "The input, or the operator, that caused the delivery."},
    {"partition", "INTEGER", "NOT NULL", "The partition of the input record."},
    {"offset", "INTEGER", "NOT NULL", "The offset of the input record; -1 for a timer or window."},
    {"time", "INTEGER", "NOT NULL", "The event time, in milliseconds since 1970."},
    {"queued_at", "INTEGER", "NOT NULL", "When it was queued, in milliseconds since 1970."},
    {"attempts", "INTEGER", "NOT NULL", "How many failed attempts have been counted."},
    {"next_at", "INTEGER", "NOT NULL",
     "When it is retried, in milliseconds since 1970, or 0. Negative: it is to be rendered again."},
    {"parked_id", "INTEGER", "", "Its `id` in `_leat_parked`, or null if it is no dead letter."},
    {"parked", "INTEGER", "NOT NULL", "1 while it requires intervention, otherwise 0."},
    {"body", "BLOB", "", "The record as JSON."},
};

static const struct system_column sinks[] = {
    {"name", "TEXT", "PRIMARY KEY", "The name of the sink."},
    {"kind", "TEXT", "NOT NULL", "`http` or `postgres`."},
    {"queued", "INTEGER", "NOT NULL DEFAULT 0", "The number of its rows in `_leat_deliveries`."},
    {"bytes", "INTEGER", "NOT NULL DEFAULT 0",
     "The size of their keys, targets, options and bodies."},
    {"paused", "TEXT", "", "The reason why the sink is paused, or null."},
    {"last_error", "TEXT", "", "The message of the last failed attempt, or null."},
    {"last_error_at", "INTEGER", "", "When that attempt failed, in milliseconds since 1970."},
};

static const struct system_column sink_progress[] = {
    {"sink", "TEXT", "PRIMARY KEY", "The name of a PostgreSQL sink."},
    {"timeline", "INTEGER", "NOT NULL", "A random id that changes whenever the file is opened."},
    {"changes", "INTEGER", "NOT NULL", "How many commits have changed what the sink mirrors."},
    {"written_seq", "INTEGER", "NOT NULL DEFAULT 0",
     "The `seq` of `_leat_deliveries` up to which PostgreSQL is known to have the rows."},
    {"written_changes", "INTEGER", "NOT NULL DEFAULT 0", "The same for `changes`."},
    {"last_append", "INTEGER", "NOT NULL DEFAULT 0",
     "The `seq` of the last row that was appended."},
    {"accepts", "INTEGER", "NOT NULL DEFAULT 0",
     "A random id of a `leat outbox accept` that the sink has not used yet, or 0."},
    {"timelines", "BLOB", "NOT NULL DEFAULT x''",
     "The earlier timelines, each with its last `seq` and `changes`: three big-endian integers of "
     "8 bytes."},
};

static const struct system_column mirrors[] = {
    {"id", "INTEGER", "PRIMARY KEY", "A hash of the sink, the target and the job's definition."},
    {"sink", "TEXT", "NOT NULL", "The name of the sink."},
    {"target", "TEXT", "NOT NULL", "The table in PostgreSQL."},
    {"generation", "INTEGER", "NOT NULL",
     "A number that changes whenever the target has to be resynced."},
    {"pending", "INTEGER", "NOT NULL DEFAULT 0", "The number of its rows in `_leat_mirror_keys`."},
};

static const struct system_column mirror_keys[] = {
    {"mirror", "INTEGER", "", "An `id` of `_leat_mirrors`."},
    {"key", "BLOB", "", "The primary key as a JSON array of its stored values."},
    {"change", "INTEGER", "NOT NULL", "The `changes` of `_leat_sink_progress` at its last change."},
};

static const struct system_column pending[] = {
    {"op", "TEXT", "", "The id of the operator."},
    {"key", "BLOB", "", "Its key, or the position of a buffered record."},
    {"name", "BLOB", "",
     "The name of a timer, the time and the key of a buffered record, the start of a window, or "
     "the side and the time of an unmatched record."},
    {"kind", "INTEGER", "",
     "0 for a timer, 1 for a deadline, 2 for a buffered record, 3 for a window, and 4 for an "
     "unmatched record of a join."},
    {"at", "INTEGER", "", "Its time, in milliseconds since 1970."},
    {"firing", "INTEGER", "",
     "The number of its last firing; null if it was set or cancelled since."},
    {"parent", "INTEGER", "", "The `firing` that has set, cancelled or caused it, or null."},
    {"cause", "BLOB", "",
     "The record that has set or cancelled it, if the primary version has parked that."},
    {"debt", "INTEGER", "DEFAULT 0",
     "1 if the primary version has yet to run its `parent` or `cause`."},
    {"in_old", "INTEGER", "DEFAULT 0",
     "1 if it is pending in the primary version, 2 if it is muted there, and 3 if a join has "
     "paired it."},
    {"in_new", "INTEGER", "DEFAULT 0", "How often it is pending in this version."},
};

static const struct system_column owed[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The order in which the records were produced."},
    {"topic", "TEXT", "NOT NULL", "As in `_leat_outbox`."},
    {"key", "BLOB", "", "As in `_leat_outbox`."},
    {"cause", "TEXT", "",
     "The record that caused this one; empty if this one has been superseded. A `#` and a "
     "`firing` of `_leat_pending` may come first."},
    {"partition", "INTEGER", "NOT NULL", "The partition of that record."},
    {"time", "INTEGER", "NOT NULL", "As in `_leat_outbox`."},
    {"value", "BLOB", "", "As in `_leat_outbox`."},
    {"headers", "BLOB", "", "As in `_leat_outbox`."},
    {"n_headers", "INTEGER", "NOT NULL", "As in `_leat_outbox`."},
};

static const struct system_column unmatched[] = {
    {"content", "INTEGER", "PRIMARY KEY", "A hash of the record's topic, key, time and value."},
    {"identity", "INTEGER", "NOT NULL", "A hash of its topic, key and time."},
    {"n", "INTEGER", "NOT NULL",
     "How often this version has produced the record, minus how often it appears in the topic."},
    {"topic", "TEXT", "NOT NULL", "The output topic."},
    {"time", "INTEGER", "NOT NULL", "The record's timestamp, in milliseconds since 1970."},
    {"key", "BLOB", "", "The first 400 bytes of its key."},
    {"value", "BLOB", "", "The first 400 bytes of its value."},
};

static const struct system_column relay[] = {
    {"topic", "TEXT", "NOT NULL", "The name of the output topic."},
    {"topic_id", "BLOB", "",
     "The 16-byte id that distinguishes the topic from an earlier one with the same name."},
    {"partition", "INTEGER", "", "The number of the partition."},
    {"published_seq", "INTEGER", "NOT NULL",
     "The highest sequence number that is known to be durable in the partition, or -1."},
    {"next_seq", "INTEGER", "NOT NULL", "The sequence number that the next record gets."},
    {"last_batch", "INTEGER", "NOT NULL", "The last `batch_no` that was assigned."},
};

static const struct system_column parked[] = {
    {"id", "INTEGER", "PRIMARY KEY AUTOINCREMENT",
     "The number of the parked record, in the order of parking."},
    {"entry", "TEXT", "NOT NULL", "The id of the operator at which the record entered the job."},
    {"key", "BLOB", "",
     "The key whose later records are blocked by this one, or null when there is none."},
    {"state", "TEXT", "NOT NULL",
     "`retry` (is retried at `next_at`), `final` (failed, and requires intervention), `sequence` "
     "(blocked by an earlier record), `overtaken` (would overwrite newer data, and requires "
     "intervention) or `skipped` (skipped by an operator action)."},
    {"class", "TEXT", "",
     "The class of the error. It is null for a record that is only blocked by an earlier one."},
    {"message", "TEXT", "", "The message of the error."},
    {"place", "TEXT", "", "Where in the job the error happened."},
    {"tries", "INTEGER", "", "How often the record has been tried."},
    {"next_at", "INTEGER", "",
     "When a record in the state `retry` is retried, or when the last retry of a request failed, "
     "in milliseconds since 1970."},
    {"parked_at", "INTEGER", "", "When the record was parked, in milliseconds since 1970."},
    {"topic", "TEXT", "", "The input that the record came from."},
    {"partition", "INTEGER", "", "The partition that the record came from."},
    {"offset", "INTEGER", "", "The record's offset in that partition."},
    {"timestamp", "INTEGER", "",
     "The record's timestamp in the topic, in milliseconds since 1970."},
    {"time", "INTEGER", "", "The record's event time, in milliseconds since 1970."},
    {"record_key", "BLOB", "", "The record's key, as it was read."},
    {"value", "BLOB", "", "The record's value, as it was read."},
    {"headers", "BLOB", "", "The record's headers, encoded as in a Kafka record batch."},
    {"n_headers", "INTEGER", "", "How many headers the record has."},
    {"edited", "BLOB", "", "The edited value that replaces `value`, or null."},
    {"reason", "TEXT", "",
     "The reason given for skipping the record. Otherwise `produced` for a command that has a user "
     "and a key but no caller, or null."},
    {"waits_for", "INTEGER", "",
     "In the state `sequence`, the `id` of an earlier record that blocks this one."},
    {"holds", "BLOB", "",
     "The state keys and rows that the record locks besides `key`, in an internal encoding."},
};

static const struct system_column writes[] = {
    {"slot", "INTEGER", "", "The lower bits of `entity`."},
    {"columns", "INTEGER", "", "The columns that were written, one bit for each."},
    {"entity", "INTEGER", "",
     "A hash of the state key, row or changelog key. It is null if several share the slot, "
     "and 1 for all that no parked record holds."},
    {"rank", "INTEGER", "NOT NULL",
     "The write came after all parked records whose `id` is less than half of this."},
};

static const struct system_column history_writes[] = {
    {"table", "TEXT", "", "The name of the table."},
    {"key", "TEXT", "", "The row's primary key, as SQL literals with commas between them."},
    {"at", "INTEGER", "", "The event time of the write, in milliseconds since 1970."},
    {"columns", "TEXT", "", "The columns that the write set, as `,a,b,`, or `*` for all."},
};

static const struct system_column view_errors[] = {
    {"view", "TEXT", "NOT NULL", "The name of the materialized view."},
    {"stage", "TEXT", "NOT NULL", "The table of the stage that failed, as in `leat explain`."},
    {"key", "TEXT", "NOT NULL", "The key of the input row, group or partition, as a JSON array."},
    {"unit", "BLOB", "NOT NULL", "The same key in an internal encoding."},
    {"message", "TEXT", "NOT NULL", "The message of the error."},
};

static const struct system_column view_changes[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The position in the queue."},
    {"view", "TEXT", "NOT NULL", "The name of the materialized view."},
    {"time", "INTEGER", "",
     "The event time of the change, in milliseconds since 1970. It is null if no record caused "
     "it."},
    {"key", "BLOB", "", "The key of the row, as MessagePack."},
    {"old", "BLOB", "", "The row before the change, as MessagePack, or null for an insert."},
    {"new", "BLOB", "", "The row after the change, as MessagePack, or null for a deletion."},
};

static const struct system_column late[] = {
    {"op", "TEXT", "", "The id of the operator for which the record was late."},
    {"slot", "INTEGER", "",
     "The row's slot in the operator's ring buffer: below 100 if the operator has dropped the "
     "record, and from 100 on if it has processed it. A new record replaces the oldest."},
    {"n", "INTEGER", "NOT NULL",
     "The number of the row among all that were written for the operator, counted from 0."},
    {"topic", "TEXT", "", "The input that the record came from."},
    {"partition", "INTEGER", "", "The partition that the record came from."},
    {"offset", "INTEGER", "", "The record's offset in that partition."},
    {"time", "INTEGER", "", "The record's event time, in milliseconds since 1970."},
    {"watermark", "INTEGER", "",
     "The watermark when the record arrived, in milliseconds since 1970."},
    {"key", "BLOB", "", "The record's key."},
    {"value", "BLOB", "", "The record's value."},
    {"clock_at", "INTEGER", "",
     "When the wall clock advanced event time past the record, in milliseconds since 1970. It is "
     "null when other records did."},
};

static const struct system_column numbers[] = {
    {"name", "TEXT", "PRIMARY KEY", "The name of the number."},
    {"value", "INTEGER", "NOT NULL", "The number."},
};

static const struct system_column upgrades[] = {
    {"id", "INTEGER", "PRIMARY KEY",
     "The number of the change, in the order in which changes were applied."},
    {"commit_id", "INTEGER", "NOT NULL", "The last commit before the change."},
    {"class", "TEXT", "NOT NULL", "How the change was applied, such as `in place` or `removed`."},
    {"what", "TEXT", "NOT NULL",
     "What kind of thing changed, such as `table`, `operator` or `query`."},
    {"name", "TEXT", "NOT NULL", "The name of the thing that changed."},
    {"sign", "TEXT", "",
     "`+` for something new, `-` for something removed, `~` for something altered."},
    {"text", "TEXT", "", "A description of the change, as `leat plan` prints it."},
    {"why", "TEXT", "", "Why the change has its class. It is empty where that is obvious."},
};

static const struct system_column journal[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The number of the row, in the order of writing."},
    {"kind", "TEXT", "NOT NULL",
     "`code` (the job was started with different code), `rules` (it was started by a leat whose "
     "steps may compute differently), `position` (its input offsets), `silence` (partitions became "
     "idle or active), `retry`, `overwrite`, `skip`, `edit` or `undo` (an operator action on a "
     "parked record), `inherited-skip` or `inherited-edit` (such an action of another version, "
     "which this one has not applied), `keep` (a record was parked as in another version), "
     "`crash` or `budget` (a record was parked with that class), `deadlines` (the "
     "deadlines up to `at` were fired at these input offsets, or the job's time was set back "
     "there; a row may be a block of such rounds), `commits` (a block of rows from "
     "`_leat_commits`), `trimmed` (earlier rows were deleted with their input)."},
    {"commit_id", "INTEGER", "NOT NULL", "The last commit before it happened."},
    {"at", "INTEGER", "NOT NULL", "When it happened, in milliseconds since 1970."},
    {"number", "INTEGER", "",
     "The `id` of the parked record, or a negative number for an inherited action. For a position, "
     "the records processed since the first row. "
     "For rules, their version. For deadlines, a number that ascends from row to row. For silence, "
     "1 if the next commit was full and left due work to later ones, and 2 if it only published "
     "corrections."},
    {"subject", "TEXT", "", "Where the parked record entered the job, and its position."},
    {"content", "ANY", "",
     "The code with its parameters, the offsets, or the edited value. Queries cannot read this "
     "column."},
};

static const struct system_column rulings[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The number of the operator action."},
    {"at", "INTEGER", "NOT NULL", "When the action was recorded, in milliseconds since 1970."},
    {"what", "TEXT", "NOT NULL",
     "`resume` for an input; `send` or `drop` for unpublished records of a deleted topic; `accept` "
     "or `match` for output topics that do not match the job database."},
    {"topic", "TEXT", "NOT NULL",
     "The input or output that the action applies to; `*` for `accept` and `match`; `(restore)` "
     "for `leat restore --finish`."},
    {"from_offset", "INTEGER", "",
     "For `resume`, the offset at which to resume: -2 for the end, null for wherever the job can."},
    {"reason", "TEXT", "NOT NULL", "The reason that was given."},
    {"who", "TEXT", "", "Who requested the action."},
    {"done_at", "INTEGER", "",
     "When the job carried out the action, in milliseconds since 1970. It is null until then."},
    {"result", "TEXT", "", "The result of the action, such as `3 records sent`."},
};

static const struct system_column repeats[] = {
    {"key", "INTEGER", "", "A hash of the record's topic and key."},
    {"value", "INTEGER", "", "A hash of its value."},
    {"n", "INTEGER", "", "A number that distinguishes equal records."},
};

static const struct system_column erasures[] = {
    {"sequence", "INTEGER", "PRIMARY KEY", "The sequence number of the erasing event."},
    {"uid", "TEXT", "NOT NULL", "The erasure's id, which a restore keeps."},
    {"entity", "TEXT", "NOT NULL", "The kind of entity."},
    {"entity_id", "TEXT", "NOT NULL", "The entity's id."},
    {"version", "INTEGER", "NOT NULL", "The entity's last version that is erased."},
    {"command_offset", "INTEGER", "", "The command's offset in `JOB.commands`, if it is known."},
    {"events", "INTEGER", "NOT NULL", "The number of events of that command."},
    {"at", "INTEGER", "NOT NULL", "The time of the event, in milliseconds since 1970."},
    {"fields", "TEXT", "NOT NULL", "A JSON array: what was `personal` then, or at a purge."},
    {"purged_at", "INTEGER", "", "When these fields were purged, or null."},
};

static const struct system_column results[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The number of the result, in the order of writing."},
    {"user", "TEXT", "NOT NULL", "The caller who sent the command; empty if it is not known."},
    {"key", "TEXT", "NOT NULL",
     "The idempotency key. A command without one gets `@`, its offset and its timestamp."},
    {"fingerprint", "INTEGER", "NOT NULL",
     "A hash of the command's name, id, parameters and expected version; -1 after an erasure."},
    {"offset", "INTEGER", "NOT NULL", "The command's offset in the topic `JOB.commands`."},
    {"expires_at", "INTEGER", "NOT NULL", "When the result expires, in milliseconds since 1970."},
    {"status", "INTEGER", "NOT NULL", "The HTTP status: 200, 404, 409 or 412."},
    {"code", "TEXT", "", "Why the command was refused, such as the code given to `ctx:reject`."},
    {"detail", "TEXT", "", "A description of the refusal, or null."},
    {"entity_id", "TEXT", "NOT NULL", "The id of the command's entity."},
    {"version", "INTEGER", "NOT NULL", "The entity's version after the command."},
    {"sequence", "INTEGER", "NOT NULL",
     "The sequence number of the job's next event after the command."},
    {"events", "TEXT", "NOT NULL", "The command's events, as a JSON array."},
};

static const struct system_column schemas[] = {
    {"id", "INTEGER", "PRIMARY KEY", "The schema's id in the registry."},
    {"guid", "BLOB", "", "The schema's guid, if a record has referred to it by guid."},
    {"subject", "TEXT", "", "A subject that has the schema, if the registry has reported one."},
    {"version", "INTEGER", "", "Its version in that subject, or null."},
    {"type", "TEXT", "NOT NULL", "`AVRO`, `JSON` or `PROTOBUF`."},
    {"schema", "TEXT", "NOT NULL", "The schema's text."},
    {"parts", "TEXT", "NOT NULL",
     "The schemas that it refers to, as a JSON list of objects with `name` and `schema`."},
};

static const struct system_column columns[] = {
    {"table", "TEXT", "", "The name of the table."},
    {"name", "TEXT", "", "The name of the column."},
    {"type", "TEXT", "", "The declared type, such as `time` or `decimal(10,2)`."},
};

static const struct system_column state[] = {
    {"win", "INTEGER", "",
     "Unused without windows, except that a number above 0 marks an entity's event index."},
    {"win_end", "INTEGER", "", "Unused without windows."},
    {"key_<part>", "ANY", "",
     "One column for each part of the operator's key. Booleans, decimals and bytes are blobs that "
     "begin with a tag."},
    {"state", "BLOB", "", "The operator's state, in its own encoding."},
    {"touched", "INTEGER", "",
     "The event time at which the row was last touched, in milliseconds since 1970. Only an "
     "operator with a ttl has this column."},
    {"due", "INTEGER", "",
     "The event time at which leat next checks whether the row has expired. Only an operator with "
     "a ttl has this column."},
};

static const struct system_column windows[] = {
    {"win", "INTEGER", "",
     "The time that the row is ordered by, such as the start of its window, in milliseconds since "
     "1970."},
    {"win_end", "INTEGER", "",
     "The end of the row's window, where it has one, in milliseconds since 1970."},
    {"key_<part>", "ANY", "",
     "One column for each part of the operator's key. Booleans, decimals and bytes are blobs that "
     "begin with a tag."},
    {"state", "BLOB", "", "The operator's state, in its own encoding."},
};

#define TABLE(name_, columns_, bound_, limit_, about_)                                             \
    .name = (name_), .bound = (bound_), .limit = (limit_), .about = (about_),                      \
    .columns = (columns_), .n_columns = ARRAY_LEN(columns_)
// A table that another module creates, and whose columns are not documented.
#define INTERNAL(name_, bound_, limit_)                                                            \
    .name = (name_), .bound = (bound_), .limit = (limit_), .created = CREATED_ELSEWHERE

static const struct system_table tables[] = {
    {TABLE("_leat_meta", meta, BOUND_PLAN,
           "A few entries, and one for each schema version, sink, time zone and row of "
           "`_leat_upgrades`.",
           "Metadata of the job database, with one entry in each row. `vanished_fields` lists the "
           "fields that the job uses although they have left their schemas: it is a JSON object "
           "that maps `TOPIC:FIELD` to the last version of the job that had the field. "
           "`schema:SUBJECT:VERSION` is the id of a schema whose row in `_leat_schemas` names "
           "another subject or version. `backfill:SINK` has the progress of the sink's last "
           "backfill. `packed_rounds` is the last round of deadlines in a block of the journal. "
           "`purge`, `purge_done`, `erasure_findings`, `applied_erasures` and `former_outputs` "
           "have the state and the findings of purges. `zone:NAME` is a hash of the rules of a "
           "time zone that a materialized view has read from its data.")},
    {TABLE("_leat_parts", parts, BOUND_PLAN, "One row for each table, view or search index.",
           "The statements that the job's tables were declared with. A changed job is compared "
           "with them."),
     .key = "kind, name"},
    {TABLE("_leat_offsets", offsets, BOUND_PLAN, "One row for each input partition.",
           "How far the job has read, with one row for each input partition. It is committed "
           "together with the results."),
     .key = "topic, partition"},
    {TABLE("_leat_commits", commits, BOUND_TIME,
           "The last 24 hours, and at most 66,000 rows unless outputs are unpublished. Every "
           "256th commit deletes up to 512 older rows.",
           "The job's recent commits, one in each row. Older ones are packed into `_leat_journal` "
           "or deleted.")},
    {TABLE("_leat_timers", timers, BOUND_PLAN, "No rows.",
           "This table is unused and always empty: operators keep their timers in their own state "
           "tables. It remains so that queries which name it keep working."),
     .key = "op, key, name", .indexes = "CREATE INDEX _leat_timers_at ON _leat_timers (at);"},
    {TABLE("_leat_outbox", outbox, BOUND_BACKLOG, "The unpublished records.",
           "Output records that are committed but not yet published. A row is deleted after its "
           "record is durable in the topic. This is a view of `_leat_batches`."),
     .view = outbox_view, .created = CREATED_IF_MISSING},
    {TABLE("_leat_batches", batches, BOUND_BACKLOG, "The unpublished records.",
           "The records of `_leat_outbox` as they are stored, with one row for each batch."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_unbatched", outbox, BOUND_PLAN, "No rows.",
           "Readers always find this table empty. It holds records of `_leat_outbox` while a `leat "
           "outbox` action assigns them new partitions or sequence numbers."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_deliveries", deliveries, BOUND_BACKLOG,
           "The deliveries that are queued or parked.",
           "The queues of the job's sinks. A row is deleted after its sink has accepted it."),
     .indexes = "CREATE INDEX IF NOT EXISTS _leat_deliveries_parked ON _leat_deliveries"
                " (parked_id, sink, parked) WHERE parked_id NOT NULL;"
                "CREATE INDEX IF NOT EXISTS _leat_deliveries_letters ON _leat_deliveries"
                " (sink, parked, key) WHERE parked_id NOT NULL;",
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_sinks", sinks, BOUND_PLAN, "One row for each sink.",
           "The depth and the state of each sink's queue."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_sink_progress", sink_progress, BOUND_PLAN, "One row for each sink.",
           "The history that each PostgreSQL sink compares with its row in `leat_progress`."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_mirrors", mirrors, BOUND_PLAN, "One row for each mirror.",
           "The tables and views that are mirrored to PostgreSQL."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_mirror_keys", mirror_keys, BOUND_BACKLOG,
           "One row for each key that is yet to be written.",
           "The keys of the mirrored rows that have changed since they were last written."),
     .key = "mirror, key", .created = CREATED_IF_MISSING},
    {TABLE("_leat_owed", owed, BOUND_BACKLOG, "No rows outside a shadow version.",
           "Outputs of a shadow version for the primary version's pending timers, its buffered "
           "records, and parked ones that lock nothing. They are published at the switchover."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_pending", pending, BOUND_BACKLOG, "No rows outside a shadow version.",
           "The timers and buffered records that a shadow version matches with those of the "
           "primary version. It is emptied at the switchover."),
     .key = "op, key, name",
     .indexes = "CREATE INDEX IF NOT EXISTS _leat_pending_firing ON _leat_pending (firing)"
                " WHERE firing NOT NULL;",
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_unmatched", unmatched, BOUND_BACKLOG, "No rows outside a shadow version.",
           "The differences between a shadow version's outputs and their topics. It is emptied at "
           "the switchover."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_relay", relay, BOUND_PLAN, "One row for each output partition.",
           "The progress of publishing, with one row for each output partition."),
     .key = "topic_id, partition"},
    // _leat_parked_holds is a covering index, so that startup need not read the parked values.
    {TABLE("_leat_parked", parked, BOUND_INPUT,
           "`errors.limit` records, and skipped ones; from edition 4 on, only for 30 days or "
           "while the input has them.",
           "Records that failed, and later records of the same entity that are blocked by them. "
           "`leat dlq` works on this table."),
     .indexes = "CREATE INDEX _leat_parked_key ON _leat_parked (entry, key, state, class);"
                "CREATE INDEX _leat_parked_holds ON _leat_parked (id, entry, key, state, class,"
                " waits_for, holds) WHERE state <> 'skipped' OR holds NOT NULL;"
                "CREATE INDEX _leat_parked_due ON _leat_parked (next_at) WHERE state = 'retry';"},
    {TABLE("_leat_writes", writes, BOUND_BACKLOG,
           "No rows unless a record is parked. Then one for each key or row written since, in 33 "
           "million slots of at most 8 rows, or one for each column; about 4,096 if the parked "
           "records hold all their rows.",
           "What the job has written since records were parked. A retry that would overwrite one "
           "of these writes gets the state `overtaken`. The table is emptied when the last parked "
           "record has been reprocessed."),
     .key = "slot, columns", .created = CREATED_IF_MISSING},
    {TABLE("_leat_history_writes", history_writes, BOUND_TIME,
           "The writes within the table's `history`, and for each row the last earlier write of "
           "each set of columns. Later writes remove the others.",
           "Which columns were set when, in tables with a `history`. A late write changes a column "
           "only up to the next write that sets it."),
     .key = "\"table\", key, at, columns", .created = CREATED_IF_MISSING},
    {TABLE("_leat_late", late, BOUND_PLAN, "100 rows for each operator.",
           "The newest 100 late records of each operator."),
     .key = "op, slot"},
    {TABLE(
        "_leat_numbers", numbers, BOUND_DATA,
        "A few for each operator, partition, parked record and muted timer.",
        "Named numbers that the job stores, such as the ttl that an operator's rows were "
        "written with. `floor:<id>` is the watermark that an operator had at the last upgrade "
        "in place, and below which it does not go. `key-kinds-<side>-<part>:<id>` is the set of "
        "types that a part of the key has in the rows of a stream join's buffer. Those sets are "
        "valid if `key-kinds-to:<id>` is the buffer's next sequence number; otherwise the rows "
        "are read once. `key-spellings-<part>:<id>` and `key-spellings-bits:<id>` record how the "
        "keys of an operator have been written, for the warnings about mixed keys. `corrections` "
        "exists while the state table of that name may have records that correct the job's outputs "
        "after a change. "
        "`joined:<id>` is the time up to which a temporal join has taken its table as complete. "
        "`emitted:<id>`, `rows-expired:<id>`, `renewed:<id>`, `oldest:<id>` and "
        "`oldest-right:<id>` are the event times by which an operator's late records are found. "
        "`entity:refused` counts the refused commands of jobs and producers, and the last of them "
        "has `entity:refused_offset` and the row `entity:refused_result` of `_leat_results`. "
        "`unread <topic>/<partition>` counts the offsets of an external topic or a SQLite outbox "
        "at which the job has found no record. "
        "`anchor offset <topic>/<partition>` and `anchor mark <topic>/<partition>` identify an "
        "older record of an external topic without an id, by which the job detects that the topic "
        "was recreated. "
        "`lacks-deleted <topic>:<id>` and `lacks-skipped <topic>:<id>` mark an operator or table "
        "that had missed records of the topic when its version was migrated. "
        "`altered <topic>` counts the records in which the job's schema has replaced or rounded a "
        "value. "
        "`replaced <topic>` says that the job has resumed a recreated or truncated input. "
        "`gone <topic>` says that the topic has lost records which an earlier version or a lost "
        "database had read; after a migration, `lacks-gone <topic>:<id>` marks what lacks them. "
        "`muted-item:<id>:<key>:<name>` marks a timer or buffered record that publishes nothing, "
        "because an earlier version has done so, until it fires or is set again. "
        "`muted-until:<id>:<n>` is the time up to which an earlier version has emitted an "
        "operator's windows or records, and `muted-until:<id>:<key>:<name>` is an exception. "
        "`muted-items:<id>` counts what mutes. `other-outputs` is 1 if an earlier version has "
        "published records that this one would not produce. `restore` has the flags of a "
        "restore from which the job has not recovered yet, and `repeats-newest` the latest "
        "timestamp of the published records that it looks for.")},
    {TABLE("_leat_upgrades", upgrades, BOUND_ACTIONS,
           "One row for each part that a reload has changed.",
           "The job changes that have been applied to this database, one in each row."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_journal", journal, BOUND_INPUT,
           "The rows that a rebuild or replay can need, a day of commits, and each reload's code. "
           "Compaction frees none: if no input has a retention, a position stays for each hour "
           "with commits and two for each start.",
           "What `leat why`, `leat replay` and `leat query --at` need to replay the job, and the "
           "skips and edits that every version applies."),
     .indexes = "CREATE INDEX IF NOT EXISTS _leat_journal_kind ON _leat_journal (kind, commit_id);"
                "CREATE INDEX IF NOT EXISTS _leat_journal_deadlines ON _leat_journal (kind, number)"
                " WHERE kind = 'deadlines';",
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_rulings", rulings, BOUND_ACTIONS,
           "One row for each action, without any record's value.",
           "Operator actions on inputs and outputs at which the job could not continue.")},
    {TABLE(
         "_leat_repeats", repeats, BOUND_BACKLOG, "No rows once the job has caught up.",
         "After `leat outbox match`, the published records that the job has yet to produce again."),
     .key = "key, value, n", .created = CREATED_IF_MISSING},
    {TABLE(
         "_leat_schemas", schemas, BOUND_ACTIONS,
         "One row for each registered schema that the job has used.",
         "Every schema that the job has read or written records with. A rebuild and a replay find "
         "them here when the registry does not have them."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_results", results, BOUND_TIME,
           "The results within their entity's `keep_results`.",
           "The results of the commands of entities, by which a repeated command is recognized. "
           "Expired rows are deleted."),
     .indexes = "CREATE UNIQUE INDEX IF NOT EXISTS _leat_results_key ON _leat_results (user, key);",
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_erasures", erasures, BOUND_INPUT, "One row for each erasing event.",
           "The calls of `ctx:erase()`. The table exists from the first one on."),
     .created = CREATED_ON_DEMAND},
    {TABLE("_leat_view_errors", view_errors, BOUND_DATA,
           "One row for each row or group that fails now.",
           "The input rows, groups and partitions on which the SQL of a materialized view fails. "
           "They contribute no rows to the view, and are retried when they change."),
     .key = "stage, unit", .created = CREATED_IF_MISSING},
    {TABLE("_leat_view_changes", view_changes, BOUND_BACKLOG,
           "The changes that are yet to be emitted.",
           "The changes of materialized views that did not fit into their commit. The job emits "
           "them before it reads more input."),
     .created = CREATED_IF_MISSING},
    {TABLE("_leat_columns", columns, BOUND_PLAN, "One row for each column.",
           "The type that each column of the job's tables was declared with. SQLite itself only "
           "knows how a column is stored."),
     .key = "\"table\", name"},
    {TABLE("_leat_state_<id>", state, BOUND_DATA, "One row for each key, until its `ttl`.",
           "The state of an operator without windows. The name holds the operator's id and a hash "
           "of it. An aggregate that writes straight into a table keeps its state there instead, "
           "in the hidden columns `_leat_state`, `_leat_touched` and `_leat_due`."),
     .created = CREATED_ELSEWHERE},
    {TABLE("_leat_windows_<id>", windows, BOUND_DATA,
           "The open windows, pending timers and buffered records.",
           "State that an operator stores in time order, such as open windows or timers. The name "
           "holds the operator's id and a hash of it. A join of streams and `sort` store many "
           "records in each row of a second table, whose name has `_blocks` after the id. The "
           "number `buffered:<id>` in `_leat_numbers` counts those that still wait, and those that "
           "expire before the event time `expired:<id>` count as deleted. The tables with "
           "`_timers` or `_due` after the id are indexes that need not list all timers or "
           "sessions. A row there whose `win` is the largest integer belongs to no key: it says "
           "that the operator keeps the others in memory."),
     .created = CREATED_ELSEWHERE},
    {INTERNAL("_leat_stage_<id>", BOUND_DATA, "The intermediate rows of a materialized view.")},
    {INTERNAL("sqlite_sequence", BOUND_PLAN, "One row for each table with `AUTOINCREMENT`.")},
    {INTERNAL("notes", BOUND_ACTIONS, "A few for each source, and a line for each changed column."),
     .in_spool = true},
    {INTERNAL("lanes", BOUND_PLAN, "One or two rows for each source."), .in_spool = true},
    {INTERNAL("records", BOUND_DATA,
              "The captured rows, unread changes, and deletions for 7 days or while a rebuild "
              "needs them."),
     .in_spool = true},
    {INTERNAL("latest", BOUND_DATA, "One row for each key in `records`."), .in_spool = true},
};

const struct system_table *system_table_at(size_t i)
{
    return i < ARRAY_LEN(tables) ? &tables[i] : NULL;
}

static void append_create(const struct system_table *t, bool avoids_any, struct buf *sql)
{
    bool key_is_rowid = t->key == NULL && strcmp(t->columns[0].type, "INTEGER") == 0;
    bool is_strict = true;

    if (t->view != NULL) {
        buf_printf(sql, "CREATE VIEW IF NOT EXISTS %s AS %s;", t->name, t->view);
        return;
    }
    buf_printf(sql, "CREATE TABLE %s%s (", t->created != CREATED_WITH_DB ? "IF NOT EXISTS " : "",
               t->name);
    for (size_t i = 0; i < t->n_columns; i++) {
        const struct system_column *c = &t->columns[i];
        const char *quote = strcmp(c->name, "table") == 0 ? "\"" : ""; // `table` is an SQL keyword
        bool has_type = !avoids_any || strcmp(c->type, "ANY") != 0;

        buf_printf(sql, "%s%s%s%s %s%s%s", i > 0 ? ", " : "", quote, c->name, quote,
                   has_type ? c->type : "", c->constraint[0] ? " " : "", c->constraint);
        is_strict &= has_type;
    }
    if (t->key != NULL)
        buf_printf(sql, ", PRIMARY KEY (%s)", t->key);
    buf_printf(sql, ")%s%s%s;%s", is_strict ? " STRICT" : "", is_strict && !key_is_rowid ? "," : "",
               key_is_rowid ? "" : " WITHOUT ROWID", t->indexes != NULL ? t->indexes : "");
}

static int create(struct db *db, bool new_file, bool avoids_any, struct err *e)
{
    struct buf sql = BUF_EMPTY;

    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        if (tables[i].created == CREATED_IF_MISSING ||
            (new_file && tables[i].created == CREATED_WITH_DB))
            append_create(&tables[i], avoids_any, &sql);
    int rc = db_exec(db, buf_cstr(&sql), e);
    buf_deinit(&sql);
    return rc;
}

int system_tables_create(struct db *db, bool avoids_any, struct err *e)
{
    return create(db, true, avoids_any, e);
}

int system_table_create(struct db *db, const char *name, struct err *e)
{
    struct buf sql = BUF_EMPTY;

    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        if (strcmp(tables[i].name, name) == 0)
            append_create(&tables[i], false, &sql);
    int rc = db_exec(db, buf_cstr(&sql), e);
    buf_deinit(&sql);
    return rc;
}

int system_tables_complete(struct db *db, struct err *e)
{
    int rc = db_query_exists(db,
                             "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND"
                             " name = '_leat_outbox' AND instr(sql, ?1) = 0",
                             DB_ARGS(db_str(outbox_view)), e);

    if (rc == 1)
        rc = db_exec(db, "DROP VIEW _leat_outbox", e);
    return rc == 0 ? create(db, false, false, e) : rc;
}
