// SPDX-License-Identifier: Apache-2.0
//
// The job's input partitions: where they stand, what of them is in memory, their heads. Essay in
// input.c.
#ifndef LEAT_ENGINE_INPUT_INPUT_H
#define LEAT_ENGINE_INPUT_INPUT_H

#include "runtime/base/clock.h"
#include "runtime/engine/input/compaction_gaps.h"
#include "runtime/engine/input/merge.h"
#include "runtime/engine/input/job_schemas.h"
#include "runtime/engine/input/decode_ahead.h"
#include "runtime/engine/source.h"
#include "runtime/engine/store.h"
#include "runtime/engine/dlq/suspect.h"
#include "runtime/engine/input/watermark.h"
#include "runtime/expr/unclear_time.h"

// A partition's prefetches (input_ahead.c).
struct input_scouted {
    struct input_prefetch *load;  // the one whose batches are in `data`, or NULL
    struct input_prefetch *ahead; // the first of those that follow it without a gap, or NULL
    const struct decoded_entry *const *link; // leads to the next note; NULL: no more are taken
    size_t n_taken, n_notes;              // notes of `load`: those taken, and those known of
    const char *cached; // the end of what has been asked into this core's cache
    bool lacks_event;   // the head's `event` has no value or headers until input_complete_event
    int64_t near;       // the input_raw.near with which that time was accepted
    const struct decoded_entry *note;        // the note with the event of `record`, or NULL
};

// A partition's position as the store has it.
struct input_position {
    int64_t committed;
    int32_t epoch;
    struct watermark_part watermark;
    int64_t n_read;
};

// The offsets that are on their way to a partition's source (input_confirm.c); -1: none yet.
struct input_reported {
    int64_t committed; // the offset of the last durable commit
    int64_t ticketed;  // the offset that inputs.ticket covers
    int64_t confirmed;
};

struct input_part {
    int source; // index into inputs.sources
    int32_t partition;
    int slot;      // the partition's place in the arrays of its source
    uint32_t rank; // decides between heads with equal times (merge.c)
    struct source_partition *log;

    int64_t next;               // offset to read next
    int64_t committed;          // next, as the store has it; -1: no row yet
    int64_t first;              // where a new job starts
    int64_t lost;               // how many offsets before its start a new job has not seen
    int64_t n_read;             // how many records before `next` this version has read
    int64_t stored_n_read;      // n_read at `committed`
    int64_t start;              // the log's first offset, sampled with `stable`
    int64_t stable;             // end of what may be read, sampled at the start of the step
    int64_t limit;              // where a follower's reading ends for now
    int32_t epoch;              // leader epoch of the record before `next`; -1: not known
    struct source_hold hold;    // what holds `stable` back
    struct source_mark resumed; // the stored mark with which the job began
    struct source_mark anchor;  // the one that is stored, or about to be (source_remote_ops)
    bool has_new_anchor;        // `anchor` is yet to be stored
    bool disowned; // the log is another one, and the mark that shows it is to be stored
    bool misses_rows; // its outbox or captured table has lost rows, which is yet to be stored
    bool has_missed;  // that has been found
    struct compaction_gaps compacted;
    struct input_position before; // the position before the last inputs_committed
    struct input_reported reported;
    int64_t takeover_end; // `stable` when this owner first knew it (job_gate.h)

    struct buf data; // whole batches
    size_t pos;      // where the next batch starts in `data`
    int64_t fetched; // the offset after the last batch in `data`
    bool in_batch;   // `iter` is in the middle of a batch
    struct batch_iter iter;
    struct input_scouted scouted;
    struct arena batch_arena; // the inflated batch
    struct arena arena;       // the head, and what processing it makes

    bool has_head; // the head, the partition's next record, is in `record` and `event`
    bool awaits;   // `record` is the next one, and becomes the head when its schema is known
    struct batch_record record;
    struct event event;
    int class;                    // the class of the error if the head cannot be decoded, else 0
    char *message;                // the text of the head's error, in the arena
    bool timed;                   // the event time is known
    int64_t time;                 // event time, or the record's timestamp
    struct watermark_part stored; // the watermark as committed, for telling what has changed
    int32_t stored_epoch;
    int64_t silent_since; // watermark_silent_since when the last commit began
};

struct input_source {
    int node; // index into plan.nodes
    const struct plan_source *plan;
    const struct plan *sharded; // the job's plan if the source is split among shards, else NULL
    const struct fieldplan *fields;
    struct schemas *schemas; // NULL for a plan without ids
    uint64_t entry;          // hash of the node's id, for flight_id.entry
    struct source_topic topic;
    struct bytes topic_name;
    bool is_timed, is_table; // the kind of its heads in the merge (plan_lookup_joins.h)
    bool is_commands, is_events; // whether it is one of the sources of entities (job_entities.h)
    bool waits_for_table; // its records reach a temporal join that waits
    bool was_absent;     // the job has waited for the topic to be made, so all in it is news
    struct watermark wm; // the source's watermark, with one part for each partition
    bool *drained;       // by partition: nothing is left to read
    struct unclear_time_warning unclear_time; // the only field that input_decode changes
    const struct input_source *original; // in a worker's copy: whose `unclear_time` counts
};

// Since when a partition has been drained. A trial hands this from a crashed job to the next.
struct input_drained {
    int source, slot;
    int64_t since;
};

struct inputs {
    const struct plan *plan;
    struct source *source;
    struct store *store;
    struct input_source *sources;
    int n_sources;
    struct input_part *parts;
    int n_parts;
    int n_lagging; // the partitions that had something to read when the ends were last sampled
    int n_begun;     // the first so many partitions know where they begin
    int64_t seen_ms; // inputs_seen_ms before the stable ends were last sampled
    struct merge merge;
    const struct primary *primary; // NULL unless the job follows another version
    bool skips_commands;        // whether the job only evolves its entities from their events
    int64_t decision_time;      // the event time of the events that commands produce in this step
    const struct suspect *suspect;
    struct decode_ahead *scout;                 // NULL: the job has none
    int64_t n_scouted;                   // how many events have come from the pool
    bool is_past_crash;                  // the job has read up to all of suspect.scouted
    size_t fetch_bytes;                  // how much one partition fetches at a time
    size_t bytes_max;                    // how much all partitions fetch together
    bool decodes_ahead;                  // there is memory for prefetches
    bool keyed;                          // order per key matters: partitions must not appear
    bool may_grow;                       // in tests, partitions may appear even when `keyed` is set
    const struct input_drained *drained; // idle clocks taken over from a crashed job, or NULL
    int n_drained;
    bool damaged;   // reading stopped at records that cannot be read, or at another log
    // The first input topic that did not exist when the inputs were last opened, or NULL.
    const char *missing;
    bool met_gap;   // reading stopped where records were removed before they were read
    bool skips_gap; // reading stopped at a gap in the log that on_gap = "skip" passes over
    struct commit_gate *gate; // NULL unless the job is replicated
    int64_t ticket;           // see input_reported.ticketed
};

// Tests whether the job stops when one of its inputs gets another partition.
bool inputs_stop_at_new_partition(const struct plan *p);
void inputs_init(struct inputs *in, const struct plan *p, struct source *src, struct store *s);
void inputs_deinit(struct inputs *in);
// Finds topics and where each partition stands. LEAT_ENOTFOUND: a topic is missing (try again);
// LEAT_ESTOPPED: the stored offsets do not belong to this log.
int inputs_open(struct inputs *in, struct err *e) LEAT_CHECKED;
// Samples the stable ends. LEAT_ESTOPPED when a partition appeared under a keyed job, or the topic
// was made anew.
int inputs_refresh(struct inputs *in, struct err *e) LEAT_CHECKED;
// Gets a head for every partition that has something to read, at the step's clock. 1: all have one;
// 0: one that has more did not give it yet, so the step must not start (or must end).
int inputs_fill(struct inputs *in, int64_t now, struct err *e) LEAT_CHECKED;
// The name of the partition's head on the flight page.
static inline struct flight_id inputs_flight(const struct inputs *in, const struct input_part *p)
{
    return (struct flight_id){.entry = in->sources[p->source].entry,
                              .offset = p->record.offset,
                              .partition = p->partition};
}
// The head that goes next, or NULL.
struct input_part *inputs_head(struct inputs *in);
// Drops the partition's head, which was dealt with, and gets the next. Returns as inputs_fill.
// Where a log cannot be read on it returns 0, so that the step commits what came before; the next
// inputs_fill meets the error again.
int inputs_advance(struct inputs *in, struct input_part *p, int64_t now,
                   struct err *e) LEAT_CHECKED;
// Puts the next fetched record at or after `next` into p->record. 1: found; 0: none is left.
int input_next_record(struct input_part *p, struct err *e) LEAT_CHECKED;
void input_drop_fetched(struct input_part *p);
// Frees the large buffers of the partitions that have nothing left to read.
void inputs_rest(struct inputs *in);
// Limits further fetches. Each partition still fetches at least one whole batch.
void inputs_limit(struct inputs *in, size_t bytes, bool decodes_ahead);
// Closes the partition's handle and frees its memory.
void input_part_deinit(struct input_part *p);
// A record as it lies in a batch, and where.
struct input_raw {
    const struct batch_record *record;
    int32_t partition;
    int64_t now;         // the step's clock
    int64_t near;        // event time of the records before it; INT64_MIN: not known
    struct arena *arena; // holds what the event points to
    bool by_hand;        // a person has written its value or key, perhaps as plain JSON
    bool is_lenient;     // a value that fails its schema is taken as it is, an unreadable one as {}
    struct bytes edit_of; // the value that a person has replaced; BYTES_NULL: none
    struct value *time;  // receives what the source's `time` gives; may be NULL
};
// Makes an event of a record, with its event time. Returns 0, the class of its error, or one for
// which input_awaits holds.
int input_decode(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                 struct err *e) LEAT_CHECKED;
// Sets what an event has without decoding: its place in the log, its timestamp and its key.
void input_identify(const struct input_source *s, const struct input_raw *raw, struct event *ev);
// Sets the event's value to a row of a Debezium source. Fails like plan_source_scan.
int input_scan_row(const struct input_source *s, struct bytes row, struct arena *a,
                   struct event *ev, struct err *e) LEAT_CHECKED;
// Whether input_decode would accept `t` as the record's event time, which it has made of `given`
// with another clock and another `near`.
bool input_time_holds(const struct input_source *s, const struct input_raw *raw,
                      const struct value *given, int64_t t);
// Whether input_decode has failed because the registry has not answered (job_schemas.h).
static inline bool input_awaits(int rc)
{
    return rc == LEAT_EBUSY || rc == LEAT_ECONNECT;
}
// Tells the sources' watermarks what is drained: before anybody asks them what the clock would do.
void inputs_look(struct inputs *in, int64_t now);
// Lets the clock move the sources' watermarks, at the start of a step.
void inputs_clock(struct inputs *in, int64_t now);
// Whether watermark_released holds for one of the sources.
bool inputs_released(const struct inputs *in, int64_t now);
// The smallest watermark of the sources; WATERMARK_NONE while one of them has none.
int64_t inputs_watermark(const struct inputs *in);
// Writes "topic:partition@offset" for the partition that holds inputs_watermark where it is, with
// the last offset read there (-1: none). Writes "" while no input has had a record.
void inputs_tell_slowest(const struct inputs *in, char *out, size_t n);
// Writes a warning if a source takes its event time from timestamps that seem to be in seconds, and
// "" otherwise.
void inputs_tell_seconds(const struct inputs *in, int64_t now, char *out, size_t n);
// Lists the partitions' conditions, and appends their `lost_columns` (source.h) to `lost`.
void inputs_conditions(const struct inputs *in, struct diagnostics *out, char lost[ERR_TEXT_MAX]);
// Whether a topic can be the one that had the id `known`.
bool input_is_same_topic(struct uuid known, const struct source_topic *is);
int input_load_anchor(struct inputs *in, struct input_part *p, struct err *e) LEAT_CHECKED;
// Stores the partition's anchor if it has changed. Call it inside a step.
int input_write_anchor(struct inputs *in, struct input_part *p, struct err *e) LEAT_CHECKED;
// Tells the partitions from n_begun on where the job begins.
void inputs_begin(struct inputs *in);
// A remote partition also falls silent when its leader is cut off. Returns false, and has the
// leader asked, if one would turn idle whose leader has not answered since its idle time ran out.
bool inputs_silence_is_sure(struct inputs *in, int64_t now, struct clock *clock);
// The earliest source_remote_ops.seen_ms; INT64_MAX without remote partitions.
int64_t inputs_seen_ms(const struct inputs *in);
// Returns source_remote_ops.polls; 0 without remote partitions.
int64_t inputs_polls(const struct inputs *in);
int64_t inputs_lag(const struct inputs *in);
int64_t inputs_stable_ends(const struct inputs *in);
// The number of offsets that wait for undecided transactions.
int64_t inputs_held(const struct inputs *in);

// Copies since when each partition has been drained, now or when the last step was to be committed;
// `out` has room for n_parts.
void inputs_drained(const struct inputs *in, bool committed, struct input_drained *out);

// Offsets that changed since the last commit; `out` has room for n_parts.
size_t inputs_offsets(struct inputs *in, struct store_offset *out);
// Writes what is kept about the partitions besides their offsets.
int inputs_write(struct inputs *in, struct err *e) LEAT_CHECKED;
void inputs_committed(struct inputs *in);
// Tells the sources of the last commit, which must be durable.
void inputs_announce(const struct inputs *in);
// Tests whether more records are waiting, and inputs_unseal could undo the commit of this step.
bool inputs_can_seal(const struct inputs *in);
// Undoes inputs_committed. inputs_rewind must follow.
void inputs_unseal(struct inputs *in);
// Goes back to the committed offsets and watermarks.
void inputs_rewind(struct inputs *in);
// Whether a position is not in the store yet: a first one, or one after offsets without records.
bool inputs_unplaced(const struct inputs *in);

// --- input_ahead.c ---

// Puts the batches from p->next on into p->data, and offers those after them to the pool.
int input_fetch(struct inputs *in, struct input_part *p, struct err *e) LEAT_CHECKED;
void input_drop_loads(struct input_part *p);
// These three return false if no worker has done the work. Otherwise they leave the partition
// as batch_iter_init, batch_iter_next and input_decode would.
bool input_take_batch(struct input_part *p, struct bytes batch);
bool input_take_record(struct input_part *p);
bool input_take_event(struct inputs *in, struct input_part *p, const struct input_raw *raw);
// Decodes the head's event if the worker has left it out.
int input_complete_event(struct inputs *in, struct input_part *p, struct err *e) LEAT_CHECKED;
// Returns how the job may use the pool with its present share of memory.
enum job_scouting inputs_scouting(const struct inputs *in);
// Tests whether workers may see the next records: not while one is suspected of a crash.
bool inputs_may_use_pool(struct inputs *in);

// --- input_shard.c ---

// Limits the topic to the partitions that the plan's shard reads.
void input_select_partitions(const struct plan *p, const struct plan_source *s,
                             struct source_topic *t);
// Fails with LEAT_ESTOPPED if the source is split, and the shards do not divide its partitions.
int input_check_partition_count(const struct input_source *s, int32_t n_partitions,
                                struct err *e) LEAT_CHECKED;
// These two are for a source that is split, and fail with LEAT_EKEY. The first checks that the key
// belongs to this shard, and the second that it equals the field which the job has declared.
int input_check_key(const struct input_source *s, struct bytes key, struct err *e) LEAT_CHECKED;
int input_check_key_field(const struct input_source *s, const struct input_raw *raw,
                          struct event *ev, struct err *e) LEAT_CHECKED;

// --- input_confirm.c ---

// Tells the partition's source of its committed offset, which must be durable.
void input_report_committed(const struct inputs *in, struct input_part *p);
// Tells the sources of the offsets that have been confirmed. Call it at the end of each turn.
void inputs_report_confirmed(struct inputs *in);

// --- input_truncation.c ---

// Returns the leader epoch for a position that follows no record which the job has read, or -1.
int32_t input_current_epoch(struct source_partition *log);
// Returns the first offset below at->next that another record has now, or else at->next.
int64_t input_truncated_at(struct source_partition *log, const struct source_place *at);
// Stores the ends of the partitions that are too short, after inputs_open has stopped the job.
int inputs_mark_truncated(struct inputs *in, struct job *j, int64_t now,
                          struct err *e) LEAT_CHECKED;

// --- input_skipped_count.c: for a partition without a committed offset ---

void input_note_lost(const struct inputs *in, struct input_part *p);
// Finds out whether an outbox has lost rows that the job has not read. Call it when it is placed.
int input_find_missed(struct inputs *in, struct input_part *p, struct err *e) LEAT_CHECKED;
// Does the same for a captured table, which can miss changes while the job runs.
void input_follow_missed(const struct inputs *in, struct input_part *p);
// Sets input_part.n_read from the store.
int input_load_read(struct inputs *in, struct input_part *p, struct err *e) LEAT_CHECKED;
// Stores what the two functions above have found.
int input_write_lost(struct inputs *in, const struct input_part *p, struct err *e) LEAT_CHECKED;

#endif
