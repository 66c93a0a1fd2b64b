// SPDX-License-Identifier: Apache-2.0
//
// The stages of a purge (docs/develop/erasure.md). They run on the purge's own thread, and reach
// the job in short calls of hosted_job_ask. Each can be repeated. In a preview a stage changes
// nothing and waits for nothing, but makes the same notes, and fails if the purge must not begin.
#ifndef LEAT_JOBS_PURGE_PURGE_H
#define LEAT_JOBS_PURGE_PURGE_H

#include "runtime/engine/erasure/erasures.h"
#include "runtime/jobs/hosted_job.h"

struct server;

struct purge {
    struct server *server; // only for the stages in runtime/server/erasure
    const struct job_host *host;
    struct hosted_job *job;
    const atomic_bool *is_server_stopping;
    bool is_preview;
    bool is_check;        // whether it is the preview within a real purge, whose notes nobody reads
    int64_t id;           // the time of its start, or one more than the previous purge's id
    int64_t through;      // the sequence number of the last erasure that it covers, or -1
    int64_t commands_end; // the offset before which commands are removed
    struct erased_events *checked; // the events that `check` has read, if they are one round
    // Restored erasures without events to erase. They cover only refused and parked commands.
    struct erasure_page absent;
};

enum purge_outcome {
    PURGE_REMOVED,   // it is gone, or in a preview it will be
    PURGE_KEPT,      // the job still has it, such as a live row or a queued delivery
    PURGE_UNREACHED, // it may have the values, and was not changed
    PURGE_OUTSIDE,   // likewise, but no purge reaches it, so this one is complete without it
};

// A line of the report. Notes with the same outcome, kind and name add up. When a stage is
// repeated, it must note again what stays (purge_report_begin).
struct purge_note {
    enum purge_outcome outcome;
    const char *kind; // a code, such as "table", "sink", "topic", "version" or "node"
    const char *name;
    int64_t count;      // rows or records; -1: unknown
    const char *item;   // one of them, such as a row's key or a parked record's id; may be NULL
    const char *advice; // what it means and what to do, in a sentence; may be NULL
};

// The advice of the kind "possible_copy": an ambiguous value next to the id of an erased entity.
#define POSSIBLE_COPY_ADVICE                                                                       \
    "These have the id of an erased entity, and an erased value that others can have too. "        \
    "Check now whether it is a copy: later purges do not know the value."

// As many pending erasures as fit in memory with their values. A purge has at least one round,
// which may be empty.
struct purge_round {
    const struct erasure *erasures;
    size_t n_erasures;
    struct erased_values *values;
    const struct event_findings *findings;
    bool is_last;
};

// --- for stages ---

void purge_note(struct purge *p, const struct purge_note *note);
// These three return LEAT_ECANCELED once the purge must leave this process.
int purge_progress(struct purge *p, int64_t done, int64_t total, struct err *e) LEAT_CHECKED;
// Sleeps briefly, and shows `why` meanwhile.
int purge_wait(struct purge *p, const char *why, struct err *e) LEAT_CHECKED;
// Stores the notes so far, and waits until all commits of the job are confirmed.
int purge_confirm(struct purge *p, struct err *e) LEAT_CHECKED;

// --- stages ---

// For each round: reads its events, replaces states and histories, calls purge_records, confirms,
// and submits the redactions of the events.
int purge_rows(struct purge *p, struct err *e) LEAT_CHECKED;
void purge_free_checked(struct purge *p);
// Clears the system tables and the dead letters, and finds the round's values in what stays.
int purge_records(struct purge *p, const struct purge_round *r, struct err *e) LEAT_CHECKED;
int purge_database(struct purge *p, struct err *e) LEAT_CHECKED;

#endif
