// SPDX-License-Identifier: Apache-2.0
//
// The job file as the engine sees it: one transaction per step, and the rows that are not the
// user's. Implemented by projections; used on the worker thread only.
//
// A step:  begin -> (savepoint -> release | rollback_to)* -> commit | abort. Offsets, watermarks,
// state, rows, outbox, parked rows and the commit row go in together or not at all. commit refuses
// (LEAT_EFENCED) when the stored offsets or the owner epoch are not what this job last saw, and
// also when another connection wrote to the file. Any other failure leaves the file as
// before begin; after LEAT_EIO, LEAT_ECORRUPT or LEAT_EFENCED the job stops.
#ifndef LEAT_ENGINE_STORE_H
#define LEAT_ENGINE_STORE_H

#include "runtime/base/uuid.h"
#include "runtime/engine/numbers.h"
#include "runtime/plan/plan.h"
#include "runtime/engine/publisher.h"
#include "runtime/engine/source.h"
#include "runtime/engine/state.h"
#include "runtime/engine/table.h"

struct result_store;
struct delivery_store;
struct schema_text;
struct view_store;

// One input partition's position, as committed.
struct store_offset {
    const char *topic;
    struct uuid topic_id;
    int32_t partition;
    int64_t next;      // next offset to read
    int32_t epoch;     // leader epoch of the last record read; -1 unknown
    int64_t watermark; // the partition's watermark; INT64_MIN before the first record
    int64_t last_time; // event time of the newest record; INT64_MIN: none
    int64_t read_at;   // the step's clock when the newest record was read; INT64_MIN: none
    bool idle;
    struct source_mark mark; // identifies the last record read
};

// A row of the journal: at these input offsets, the job has fired the deadlines up to `clock`.
struct deadline_round {
    int64_t number;       // ascends from round to round, also from one job version to the next
    int64_t clock;        // a wall-clock time
    struct bytes offsets; // the next offset of each input partition (deadlines/round_offsets.h)
};

// Why a step has left due work to the next one. The journal stores these numbers.
enum store_pause {
    PAUSE_NONE = 0,
    PAUSE_FULL = 1,        // it has done as much as it had room for
    PAUSE_CORRECTIONS = 2, // it has only published corrections (deploy/corrections.h)
};

struct store_commit {
    const struct store_offset *offsets; // the offsets that have changed
    size_t n_offsets;
    int64_t now; // the step's clock
    int64_t records;
    int64_t micros;       // how long the step has taken so far; 0 for a commit outside of a step
    struct bytes silence; // how time stood when the step began (partition_idleness.h)
    const struct deadline_round *rounds; // the rounds of deadlines that the step has begun
    size_t n_rounds;
    struct bytes starts; // where the inputs begin now (input/input_starts.h); usually empty
    enum store_pause pause;
};

// One output record.
struct outbox_row {
    int64_t id; // of an unpublished output of shadow mode: its firing, or 0
    struct bytes topic;
    struct uuid topic_id;
    int32_t partition;
    struct bytes key, value; // BYTES_NULL when null
    struct bytes headers;    // encoded as in a record batch
    int32_t n_headers;
    int64_t time;
    struct bytes cause; // topic:partition@offset
};

// Records for one output partition that are published together (batch_packer.h).
struct outbox_batch {
    int64_t id; // the first record's id, given by the store; the others follow without gaps
    struct bytes topic;
    struct uuid topic_id;
    int32_t partition;
    int32_t n;        // how many records it has
    int64_t seq;      // the first record's sequence: 64-bit, per (topic id, partition), from 0
    int64_t batch_no; // ascends per (topic id, partition)
    int64_t commit_id;
    int64_t payload;     // the bytes of its keys and values
    struct bytes places; // where each record is in `bytes`, and its cause
    struct bytes bytes;  // the record batch that the log gets
};

enum parked_state {
    PARKED_RETRY,    // waits for next_at
    PARKED_FINAL,    // waits for a person
    PARKED_SEQUENCE, // waits for an earlier parked record of one of its entities
    PARKED_SKIPPED,  // given up by a person: kept, and no longer parked
    PARKED_OVERTAKEN, // waits for a person, because it would overwrite newer data
    PARKED_EDITED,    // never stored: it is listed for its edit, and is no longer parked
};

// The string with which a purge replaces a message or a reason.
#define CLEARED_TEXT "removed by a purge"

struct parked_row {
    int64_t id;
    struct bytes entry; // operator id where it entered
    struct bytes key;   // key bytes; BYTES_NULL when keyless
    enum parked_state state;
    int class; // LEAT_E code of the class; 0 for PARKED_SEQUENCE
    struct bytes message, where;
    int32_t tries;
    int64_t next_at; // step clock, ms
    int64_t parked_at;
    // The record as it came.
    struct bytes topic;
    int32_t partition;
    int64_t offset, timestamp, time;
    struct bytes record_key, value, headers;
    int32_t n_headers;
    struct bytes edited; // what a person put in the value's place; BYTES_NULL: nothing
    struct bytes reason; // why it was skipped
    int64_t waits_for;   // the id of a record that it waits for; 0: none
    // the entities that it locks (parked_record_locks.c); BYTES_NULL: only its own key
    struct bytes locks; // the column `holds`
};

// A skip or an edit that a user has made in another database of the job (deploy/kept_records.h).
struct inherited_action {
    struct bytes subject; // the record's primary_subject()
    struct bytes text;    // the reason or the new value; BYTES_NULL: an action has been undone
    bool is_skip;
    bool is_timeless; // the record has failed for its event time
    bool is_late;     // it was inherited after the job had begun to read
    bool is_expected; // the other database has applied it, to a record that is not from a source
};

// A write to some columns of an entity, at a position in the order of arrival
// (parked_record_locks.h).
struct entity_write {
    uint64_t entity, columns;
    int64_t rank;
    bool is_watch; // the note only leads to a warning (run_reordering.c), and has other slots
};

struct late_row {
    struct bytes op; // operator id
    struct bytes topic;
    int32_t partition;
    int64_t offset, time, watermark;
    int64_t clock_at; // when the clock had moved the watermark there; INT64_MIN: records had
    struct bytes key, value;
    bool is_processed; // the operator has not dropped the record
};

// A schema that the job has read or written with.
struct store_schema {
    int32_t id;
    struct uuid guid;    // all zero: not known
    const char *subject; // NULL: not known
    int32_t version;     // 0: not known
    const struct schema_text *text;
};

// What a person has ruled about an input or an output: admin_override.h.
enum ruling_kind {
    RULING_RESUME,
    RULING_SEND,
    RULING_DROP,
    RULING_ACCEPT,
    RULING_MATCH,
    // The `topic` of the remaining kinds is the name of a sink.
    RULING_SINK_PAUSE,
    RULING_SINK_RESUME,
    RULING_SINK_DROP,
    RULING_SINK_ACCEPT,
};

// The kinds' names, in their order.
#define RULING_WORDS                                                                               \
    "resume", "send", "drop", "accept", "match", "pause-sink", "resume-sink", "drop-sink",         \
        "accept-sink"
#define RULING_ALL_OUTPUTS "*" // the topic of an `accept` or a `match`

static inline bool ruling_is_about_all(enum ruling_kind kind)
{
    return kind == RULING_ACCEPT || kind == RULING_MATCH;
}

// Where an input goes on: wherever it can, at its end, or at an offset.
enum { RULING_FROM_HERE = -1, RULING_FROM_LATEST = -2 };

struct ruling {
    int64_t id; // given by the store
    enum ruling_kind kind;
    struct bytes topic, reason, who;
    int64_t from;
    int64_t at; // the time of the request; set by ruling_get
    // Whether an `accept` is limited to what a restore has caused (restore/restore_decision.h).
    bool for_restore;
};

// The topic that has the name now.
struct outbox_address {
    const char *topic;
    struct uuid id;
    int32_t n_partitions;
    const struct ruling *ruling; // send or drop
    int64_t now;
};

// The hashes of a record that is published, and that the job will make again (matching.h).
struct repeat {
    int64_t key, value;
};

// What an `accept` or a `match` changes in the file.
struct outbox_alignment {
    const struct publisher_mark *counts; // each of these partitions has got `made` rows
    const struct repeat *repeats;
    size_t n_counts, n_repeats;
    size_t n_candidates; // how many of the repeats do not count for REPEATS_LEFT
    const struct ruling *ruling;
    const char *result;
    int64_t now;
};

#define RULING_NO_EFFECT "nothing to do" // the stored result of a `resume` that moved no offset

struct store;

struct store_ops {
    int (*begin)(struct store *s, int64_t now, struct err *e);
    int (*savepoint)(struct store *s, struct err *e);
    int (*release)(struct store *s, struct err *e);
    int (*rollback_to)(struct store *s, struct err *e); // undoes and releases the savepoint
    int (*commit)(struct store *s, const struct store_commit *c, int64_t *commit_id, struct err *e);
    void (*abort)(struct store *s); // fine when no step is open

    // Calls `each` for every committed offset.
    int (*offsets)(struct store *s, int (*each)(void *arg, const struct store_offset *o), void *arg,
                   struct err *e);

    // Outbox. add fills id and commit_id. The batch's seq follows that of outbox_last. Inside a
    // step.
    int (*outbox_add)(struct store *s, struct outbox_batch *b, struct err *e);
    // The last batch_no and seq given out for a topic partition; -1 when none.
    int (*outbox_last)(struct store *s, struct uuid topic_id, int32_t partition, int64_t *seq,
                       int64_t *batch_no, struct err *e);
    // Committed batches with id > after, in id order, until they have `max` records or more. They
    // come without commit_id, payload and places, and their memory dies after `each`.
    int (*outbox_scan)(struct store *s, int64_t after, int max,
                       int (*each)(void *arg, const struct outbox_batch *b), void *arg,
                       struct err *e);
    // The batches of the topic partition up to the one that ends with seq were durably appended:
    // delete them, remember the mark.
    // In a step, or in a small transaction of its own when none is open.
    int (*outbox_mark)(struct store *s, struct uuid topic_id, int32_t partition, int64_t seq,
                       struct err *e);
    // Calls `marks`, whose calls of outbox_mark then share one transaction. May be NULL.
    int (*outbox_marking)(struct store *s, int (*marks)(void *arg, struct err *e), void *arg,
                          struct err *e);
    int64_t (*outbox_waiting)(struct store *s); // records not marked yet
    // The marks of all output partitions, between steps. The caller frees the array.
    struct publisher_mark *(*outbox_marks)(struct store *s, size_t *n);
    // Gives `each` the outputs that the version has left unpublished in shadow mode, and ends that
    // mode. Inside a step, and only if the file has NUMBER_SHADOW (deploy/unpublished_outputs.h).
    int (*end_shadow_mode)(struct store *s, int (*each)(void *arg, const struct outbox_row *r),
                           void *arg, struct err *e);

    // Parked records. Inside a step. add fills id, unless it is set. What was skipped is no longer
    // one of them: nothing but its row is left.
    int (*park_add)(struct store *s, struct parked_row *r, struct err *e);
    // Writes all that can change in the row with r->id: everything but entry, key and the record.
    int (*park_update)(struct store *s, const struct parked_row *r, struct err *e);
    int (*park_remove)(struct store *s, int64_t id, struct err *e);
    // Copies the parked row with this id into the arena. Returns 1, or 0 if there is none.
    int (*park_get)(struct store *s, int64_t id, struct arena *a, struct parked_row *out,
                    struct err *e);
    // Calls `each` for all parked rows, or for those of one (entry, key), in id order.
    int (*park_scan)(struct store *s, const struct bytes *entry, const struct bytes *key,
                     int (*each)(void *arg, const struct parked_row *r), void *arg, struct err *e);
    // Calls `each` for all parked rows and for skipped ones that still have locks, in id order,
    // with only id, entry, key, state, class, waits_for and locks filled in.
    int (*park_keys)(struct store *s, int (*each)(void *arg, const struct parked_row *r), void *arg,
                     struct err *e);
    // The head with the smallest next_at among PARKED_RETRY. 1 or 0.
    int (*park_due)(struct store *s, struct arena *a, struct parked_row *out, struct err *e);
    int64_t (*park_count)(struct store *s);
    // Deletes the locks of a skipped row. May be NULL.
    int (*park_release)(struct store *s, int64_t id, struct err *e);
    // The writes since records were parked. Inside a step; the four may be NULL together.
    // write_find returns 1 if a column was written at a higher rank, 2 if it may have been, or 0.
    int (*write_note)(struct store *s, const struct entity_write *w, struct err *e);
    int (*write_find)(struct store *s, const struct entity_write *w, struct err *e);
    int (*writes_clear)(struct store *s, struct err *e);
    int (*writes_count)(struct store *s, int max, struct err *e); // returns at most `max`
    // Keeps what a person has decided about a parked row, for running the job again. May be NULL.
    int (*decided)(struct store *s, const char *verb, int64_t id, struct bytes text, struct err *e);
    // Undoes the skip or edit of a record, which need not have a row, and journals that.
    int (*undo)(struct store *s, int64_t id, struct err *e);
    // Calls `each` for the inherited actions that have yet to be applied, or for the one about
    // `subject`, and passes on a result other than 0. May be NULL.
    int (*inherited)(struct store *s, struct bytes subject,
                     int (*each)(void *arg, const struct inherited_action *a), void *arg,
                     struct err *e);

    // A sample of late records, the newest LATE_SAMPLE_ROWS per operator. Inside a step.
    int (*late_add)(struct store *s, const struct late_row *r, struct err *e);

    // Keeps a schema under its id. Inside a step.
    int (*schema_keep)(struct store *s, const struct store_schema *x, struct err *e);
    // Calls `each` for the schemas that are kept. What it gets is valid during that call.
    int (*schema_scan)(struct store *s, int (*each)(void *arg, const struct store_schema *x),
                       void *arg, struct err *e);

    // The numbers of numbers.def, such as counters and tick times. Written inside a step.
    int (*number_get)(struct store *s, struct number_key key, int64_t *v, struct err *e); // 1 or 0
    int (*number_put)(struct store *s, struct number_key key, int64_t v, struct err *e);
    int (*number_drop)(struct store *s, struct number_key key, struct err *e); // none is fine

    // Rulings; these functions may all be NULL. ruling_add and ruling_done need a step. A new
    // ruling replaces a pending one about the same input or output. ruling_get returns 1 and the
    // pending ruling, without its texts, or 0.
    int (*ruling_add)(struct store *s, struct ruling *r, struct err *e);
    int (*ruling_get)(struct store *s, bool output, const char *topic, struct ruling *out,
                      struct err *e);
    int (*ruling_done)(struct store *s, int64_t id, const char *result, struct err *e);
    // Whether rows wait for another topic of this name, an earlier one.
    bool (*outbox_earlier)(struct store *s, const char *topic, struct uuid id, struct uuid *out);
    // Moves the rows that wait for earlier topics of the name to this topic, after its own, or
    // drops them. Runs in a transaction of its own.
    int (*outbox_readdress)(struct store *s, const struct outbox_address *to, struct err *e);
    // Has the sequences go on from the counts, adds the repeats or, for `accept`, forgets all, and
    // closes the ruling. Runs in a transaction of its own.
    int (*outbox_align)(struct store *s, const struct outbox_alignment *to, struct err *e);
    // Inside a step: deletes one such repeat and returns 1. Otherwise LEAT_EFORK if another has
    // its key, or 0.
    int (*repeat_consume)(struct store *s, struct repeat r, struct err *e);
    // Inside a step: forgets the repeats that have this key, or all if it is NULL.
    int (*repeat_forget)(struct store *s, const int64_t *key, struct err *e);

    // Housekeeping between steps: checkpoint, trimming. Cheap when there is nothing to do.
    // A positive result is the number of milliseconds after which it has more to do.
    int (*idle)(struct store *s, struct err *e);
};

struct store {
    const struct store_ops *ops;
    struct tables *tables;
    struct states *states;
    struct delivery_store *deliveries; // NULL: the store cannot queue deliveries for sinks
    const struct result_store *results; // the results of commands; may be NULL without entities
    const struct view_store *views; // materialized views (view_store.h); NULL if the job has none
    struct uuid incarnation;
    int edition; // that of the job, also if the store was opened without its plan
    int64_t owner_epoch;
    int64_t producer_id; // the producer id of this incarnation, from PRODUCER_ID_RESERVED up
    size_t spare_bytes;  // memory of its own that the store leaves to the next step
    bool rewrites_pages; // whether the last commit was large, and mostly changed existing pages
    int appended_percent; // the part of the last commit that fewer steps would not have saved
};

#endif
