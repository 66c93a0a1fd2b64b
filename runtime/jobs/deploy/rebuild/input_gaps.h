// SPDX-License-Identifier: Apache-2.0
//
// Finds the tables and state that a new job version cannot recompute, because input records have
// been deleted or lie before from = "latest", and tells which could be copied from the old version
// instead. Before the rebuild, the answer is predicted from the inputs. Afterwards it is read from
// both databases, each of which records where it began to read.
// It also names the results of any version that lack records of its topics or outboxes.
//
// That note (input-incomplete) appears if a job begins or gains a source after records were
// deleted, or continues after a gap; if its schema has replaced or rounded a value, even without
// tables; and, for outputs and for state that depends on each change, if a captured table has
// missed changes. With `carry`, it is kept for copied tables, and added for those computed from the
// remaining records.
//
// It says "may have been deleted" if a version was built or a lost database recomputed after the
// topic was recreated, or was accepted although the middle of its input was gone. Later versions
// inherit that. It also says so if an outbox has deleted rows before the job's start or since a
// restored backup, which has to be inferred:
//
// SQLite: the next row number is missing, and the data directory was restored or copied. After the
// rollback of a file system snapshot, or `cp -r` without birth times, there is only a log warning.
//
// PostgreSQL: after a restore, if the slot is ahead of the job, or if a first start finds signs of
// marked or deleted rows. A job that polls only logs a warning at later starts. Nothing is reported
// at a first start if the statistics were reset and `seq` has no sequence; nor after such a
// rollback or copy, if the missed rows were marked and then purged, or if reset statistics happen
// to match.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_INPUT_GAPS_H
#define LEAT_JOBS_DEPLOY_REBUILD_INPUT_GAPS_H

#include "projections/deploy/missing_state.h"
#include "runtime/base/buf.h"

enum fate {
    FATE_WHOLE,     // the table or state can be fully recomputed
    FATE_CARRIED,   // the table or state is copied from the old version
    FATE_CAN_CARRY, // input was deleted, but the table or state could be copied instead
    FATE_PARTIAL,   // input was deleted, and the table or state is new or has changed
};

struct input_gaps_part {
    const char *name;
    bool table; // true: a table; false: the state of a stream operator
    enum fate fate;
    struct missing_rows rows;
    // What a part that is not carried lacks: records that were deleted, and those that a source
    // with from = "latest" does not read again.
    bool lacks_deleted, lacks_earlier;
};

struct input_gaps {
    bool is_lenient;               // as in struct lineage
    int from;                      // the number of the job's old version
    struct input_gaps_part *parts; // the tables and state that cannot be recomputed
    int n;
    const char *latest; // the sources with from = "latest" whose records are lacking, or NULL
    struct missing_state lacks;
};

// Finds the tables that a rebuild leaves incomplete, and counts their rows. The caller sets s->from
// and s->lacks.losses. Once the rebuild has started, the actual losses are used instead.
int input_gaps_find(struct input_gaps *s, const char *data_dir, const struct plan *p,
                    struct arena *a, struct err *e) LEAT_CHECKED;
void input_gaps_text(const struct input_gaps *s, struct buf *out);
void input_gaps_json(const struct input_gaps *s, struct buf *out);

// Returns LEAT_ESTOPPED if the rebuilt version lacks data that version `from` has; a user must then
// approve the switchover. The cost is independent of the table sizes. Unless it is NULL,
// *only_deleted is set to whether deleted input records are the only cause.
int input_gaps_of_build(const char *data_dir, const struct plan *p, int from, bool is_lenient,
                        bool *only_deleted, struct err *why) LEAT_CHECKED;

// Returns LEAT_ESTOPPED if records have failed in the migration of an automatic version that
// version `from` has processed.
int input_gaps_of_failures(const char *data_dir, const struct plan *p, int from,
                           struct err *why) LEAT_CHECKED;

// The tables and state of a job version that are computed from incomplete input.
struct partial_results {
    const char *why; // a sentence that names the topics and the results; NULL: there are none
    const char **tables;
    int n_tables;
};

// Finds the results that depend on missing input. `missing` has an entry for each node, as from
// missing_state_input for the database at `path`, which is read only if an entry is marked.
int partial_results_find(struct partial_results *out, const struct plan *p, const char *path,
                         const struct missing_input *missing, struct arena *a,
                         struct err *e) LEAT_CHECKED;
// Appends the member "incomplete", unless all results are complete.
void partial_results_json(const struct partial_results *r, struct buf *out);

#endif
