// SPDX-License-Identifier: Apache-2.0
//
// Deterministic replay: runs a job through given steps to reproduce its history. Nothing is
// published.
//
// A step depends only on the database before it, its records, its clock, and which partitions were
// idle. The source selects the records through its stable offsets, and the caller supplies the
// rest. If old step boundaries are no longer recorded, many steps are replayed as one: their
// records are merged by event time, and then the watermarks are raised to their recorded values.
#ifndef LEAT_ENGINE_MODES_STEP_REPLAY_H
#define LEAT_ENGINE_MODES_STEP_REPLAY_H

#include "runtime/base/hashmap.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/engine/job.h"
#include "runtime/engine/deploy/kept_records.h"

// An event that enters the plan atomically: a source record, a retry, or a derived record.
struct step_replay_entry {
    const struct plan_node *node;
    enum plan_port port;
    const struct event *event;
    bool retried;
    const char *failure; // the error message if the event has failed, else NULL
};

// Callbacks that observe the replayed job. If a step is rolled back, its events are reported again.
// All but `after` may be NULL.
struct step_replay_observer {
    struct table_tap tap;
    bool eager; // whether aggregates write their table rows after every event
    int (*opened)(struct step_replay_observer *w, struct err *e);
    int (*before)(struct step_replay_observer *w, const struct step_replay_entry *x, struct err *e);
    void (*reaches)(struct step_replay_observer *w, const struct plan_node *n,
                    const struct event *ev);
    void (*output)(struct step_replay_observer *w, const char *topic, struct bytes key,
                   struct bytes value);
    int (*after)(struct step_replay_observer *w, const struct step_replay_entry *x, struct err *e);
    int (*step_over)(struct step_replay_observer *w, bool committed, struct err *e);
};

// What happened to a record in the original run.
struct step_replay_outcome {
    int class; // if not 0, the record is parked with this error class instead of running
    char *message;
    bool decided;     // a shadow version skipped or edited the record right after parking it
    bool is_retried;  // the shadow version has also retried the record that it edited
    bool is_repeated; // the replay has done the same
    bool is_timeless; // the record was kept, and has not moved the watermark
    struct bytes skipped, edited; // the reason and the new value, or BYTES_NULL
};

// How one commit has kept a record. It may have retried the record several times.
struct step_replay_keeps {
    struct keep at_entry;
    struct keep *retries; // those that the replay has yet to repeat, oldest first
    size_t n_retries;
    uint64_t value_hash;            // as in struct keep
    struct step_replay_keeps *next; // those of another record with the same subject
};

// An action on a parked record that a shadow version has repeated inside its step.
struct step_replay_action {
    struct decision decision;
    bool follows_retries; // due retries run first, since earlier actions may release the record
};

struct step_replay_position {
    struct store_offset *offsets;
    size_t n;
};

struct step_replay_span {
    int64_t now;
    struct bytes silence; // a single step's recorded idleness (partition_idleness.h)
    const struct step_replay_position *merged; // end offsets of a multi-batch replay, or NULL
    const struct hashmap *outcomes;            // keyed by "ENTRY PARTITION@OFFSET TIMESTAMP"
    const struct hashmap *kept;                // struct step_replay_keeps by subject, or NULL
    bool is_corrections;                       // the step has only published corrections
    const struct step_replay_action *actions;  // applied in the first step, before its retries
    size_t n_actions;
};

struct step_replay {
    // The caller sets these fields and zeroes the rest. Pointers must outlive step_replay_close.
    struct step_replay_observer *observer;
    struct catalog *catalog;          // the schema lookup, as in struct job_config
    struct step_replay_position goal; // the offsets at which the replay stops
    int64_t until;                    // the event time up to which history is wanted
    bool skips_newer;
    struct deadline_history *deadlines; // the rounds of deadlines up to the span's end, or NULL

    int64_t records, outputs, steps;
    size_t acted;    // how many of the span's actions have been applied
    size_t repeated; // how many of its outcomes have had their skip or edit
    bool saw_older;  // the batches just replayed had a record at or before `until`
    bool saw_newer;  // a record after `until` has been seen
    bool disordered; // a record at or before `until` followed one after it
    bool is_paused;  // the last replayed step was full, and has left due work

    struct job *job;
    const struct step_replay_span *span;
    bool first, arriving; // whether this is the first, or the final, step of `span`
    int64_t now;          // the recorded clock of the current step
    struct clock_fake clock;
    struct publisher null_publisher;
    struct err failed; // an error in a hook that cannot return one
};

// Opens the job. The store's outbox must be empty. Call step_replay_close even after a failure.
int step_replay_open(struct step_replay *t, const struct plan *p, struct store *s,
                     struct source *source, struct err *e) LEAT_CHECKED;
void step_replay_close(struct step_replay *t);
// Starts replaying the recorded batch or batches in `span`, which must stay valid until they end.
void step_replay_begin(struct step_replay *t, const struct step_replay_span *span);
// Replays one batch. Returns 1 if more remain, and 0 once t->span is done or t->goal is reached.
int step_replay_step(struct step_replay *t, struct err *e) LEAT_CHECKED;
// Tests whether `at` has at least one offset, and the job has read up to all of them.
bool step_replay_reached(const struct step_replay *t, const struct step_replay_position *at);
struct store_offset *step_replay_find(const struct step_replay_position *at, const char *topic,
                                      int32_t partition);

#endif
