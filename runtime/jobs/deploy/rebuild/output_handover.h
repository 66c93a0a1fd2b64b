// SPDX-License-Identifier: Apache-2.0
//
// Keeps keyed outputs (plan/changelogs/keyed_outputs.h) equal to their rows when a job changes.
//
// This is a snapshot differential in the space of outputs: the old code lists its outputs from its
// database, the new code lists its own, and the difference by destination and key is queued in the
// new version's database (engine/deploy/corrections.h). So it does not matter what has changed.
//
// A change in place lists only if it changes an output's operators or the declaration of its table.
// An output that stores a copy of each row is listed from that copy, wherever the rows come from,
// but only by a rebuild: a `to` that gives a changelog's rows another key, or a sink that remembers
// the rows of a changelog source. The counts for each output are logged, and are in `corrections`
// in the JSON of a switch. They stop at 100,000 while the switch waits.
//
// A switch waits, and a change in place warns, if a sink sets `id`, or if a shard could delete a
// key that another has just taken over: it both deletes and adds keys, touches a key that hashes to
// another shard, or deletes an HTTP path without :$key. Both wait if the new code fails on stored
// rows, or the old code or its rows cannot be read. If that is accepted, no key is deleted.
//
// A correction can repeat a pending change of its key under a new id, with a warning. That needs an
// output that sets its own key, rows that share an HTTP path, or a view's change that makes an
// output retract a row. After a parked change, readers may keep the row's old key if the new code
// moves or drops the row, or if the change is a deletion and the job is rebuilt.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OUTPUT_HANDOVER_H
#define LEAT_JOBS_DEPLOY_REBUILD_OUTPUT_HANDOVER_H

#include "projections/jobfile.h"

struct catalog;

// How many keys of each output a change updates and deletes. Both are empty if there are none.
struct corrections_summary {
    struct buf text; // "topic counts: 1 key updated, 2 deleted"
    struct buf json; // the items of an array
};

void corrections_summary_deinit(struct corrections_summary *s);

// --- from one version to another ---

struct output_handover {
    const struct plan *plan; // of the new version
    const char *old_path;    // the old version's database, which must not change meanwhile
    struct catalog *catalog; // may be NULL
    int64_t now;
    struct corrections_summary *summary; // is replaced; may be NULL
    const struct plan *old_plan;         // NULL: the code that is stored at `old_path`
};

// Appends a sentence about the outputs that cannot be corrected, if any. Runs the code of both
// versions on their rows; those of the new one are at `new_path`. Unless it is NULL, `names` gets
// the topics and sinks whose rows cannot be listed, each with a NUL.
void output_handover_find_stale(const struct output_handover *h, const char *new_path,
                                struct buf *out, struct buf *names);
// Appends the backfill commands for the new outputs that do not get the existing rows, and a
// warning for the topics that are written again and may keep stale keys.
void output_handover_advise(const struct output_handover *h, bool in_place, struct buf *out);
// Replaces the queue of the new version's store with the difference. Call it between two steps.
int output_handover_queue(const struct output_handover *h, struct store *s,
                          struct err *e) LEAT_CHECKED;
// Only fills the summary, from the database at `new_path`. Leaves it empty for many outputs.
void output_handover_preview(const struct output_handover *h, const char *new_path);

// --- in place ---

// Like jobfile_open, and queues the difference in the transaction that applies the changed plan.
// Without `from_now`, it refuses a change whose difference is incomplete or cannot be computed.
int output_handover_open(struct store **out, const struct plan *p, const struct jobfile_options *o,
                         struct catalog *catalog, struct err *e) LEAT_CHECKED;
// The same for jobfile_reopen.
int output_handover_reopen(struct store **s, const struct plan *p, const struct jobfile_options *o,
                           struct err *e) LEAT_CHECKED;

#endif
