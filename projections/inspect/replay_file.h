// SPDX-License-Identifier: Apache-2.0
//
// A private copy of a job database, for replaying the history in its journal (journal.h). The
// original is read once, in one transaction, so a long replay does not make the job's WAL grow.
#ifndef LEAT_PROJECTIONS_INSPECT_REPLAY_FILE_H
#define LEAT_PROJECTIONS_INSPECT_REPLAY_FILE_H

#include "projections/tables/ddl.h"
#include "runtime/engine/store.h"

enum commit_span_kind {
    SPAN_STEP,   // one step: a batch of input records, processed and committed
    SPAN_ACTION, // one commit made by an administrative action
    SPAN_MERGED, // several old commits, of which only the final offsets are known
};

// One or more consecutive commits of a job, with the offsets and counts after the last commit.
struct commit_span {
    enum commit_span_kind kind;
    int64_t commit, wall;
    int64_t records;              // the number of records processed since the journal began
    struct store_offset *offsets; // the offsets that changed; for SPAN_MERGED, all offsets
    size_t n_offsets;
    struct bytes silence;
    enum store_pause pause;
};

// A row of _leat_journal that a replay must act on: a code change, or a failed record's event.
struct replay_entry {
    const char *kind, *subject;
    int64_t at, number;
    struct bytes content;
};

struct replay_file {
    struct db *db;
    struct arena arena;
    const char *path;
    struct plan *plan; // the stored plan, which cannot be executed
    struct ddl ddl;
    struct commit_span end; // the last commit
    int64_t newest;         // the event time of the newest record
    int64_t counted_from;   // the commit at which the journal began to count records
    int64_t code_from;      // the first commit with stored job code; -1: none
    int64_t rules_from;     // later commits ran under the current JOURNAL_RULES
    // The commit before which the journal is trimmed (journal_retention.h), and its time; or 0.
    int64_t trimmed_to, trimmed_wall;
    // The number of records that the job has output; -1: unknown after an administrative action.
    int64_t outputs;
    int64_t purged_to; // the commit in which a purge has last changed the past, or 0
    bool migrated;     // the database began with state migrated from another version
    struct db_stmt *logged, *position, *entries;
};

// Copies a job database, which may be in use. `to` must not exist.
int replay_file_copy(const char *from, const char *to, struct err *e) LEAT_CHECKED;
// Copies a replay's result to `to` for inspection, marked so that no job will run on the copy.
int replay_file_export(const char *from, const char *to, struct err *e) LEAT_CHECKED;
// Opens a database copy and deletes its unpublished outputs. Close `f` even after a failure.
int replay_file_open(struct replay_file *f, const char *path, struct err *e) LEAT_CHECKED;
void replay_file_close(struct replay_file *f);

// Returns LEAT_EINVAL unless `earlier` is an older copy of the same job database as `f`.
int replay_file_extends(struct replay_file *f, struct replay_file *earlier,
                        struct err *e) LEAT_CHECKED;
// Returns LEAT_ERANGE if an input topic has been deleted and recreated since `commit`.
int replay_file_same_topics(struct replay_file *f, int64_t commit, struct err *e) LEAT_CHECKED;
// Reads the commit or commits that follow `before`. `before` must not be the job's last commit.
int replay_file_span(struct replay_file *f, const struct commit_span *before, struct arena *a,
                     struct commit_span *out, struct err *e) LEAT_CHECKED;
// Calls `each`, in order, for the journal rows whose commit_id is in [from, to).
int replay_file_entries(struct replay_file *f, int64_t from, int64_t to,
                        int (*each)(void *arg, const struct replay_entry *n, struct err *e),
                        void *arg, struct err *e) LEAT_CHECKED;
// Gets the tries of the record that journal row `n` has skipped, or 0 if its row has expired.
// A record that was kept parked counts as tried.
int replay_file_tries(struct replay_file *f, const struct replay_entry *n, int64_t *out,
                      struct err *e) LEAT_CHECKED;
// Gets the job code that was running at `commit`, or else the earliest code in the journal.
int replay_file_code(struct replay_file *f, int64_t commit, struct arena *a,
                     struct replay_entry *out, struct err *e) LEAT_CHECKED;
// Parses "topic:0@12,1@9;other:0@3" into topic, partition and next. Returns false if malformed.
bool offsets_parse(const char *text, struct arena *a, struct store_offset **out, size_t *n);

// Makes the open transaction of a job's database the commit `purged_to`.
int replay_mark_purge(struct db *db, struct err *e) LEAT_CHECKED;

// --- the scratch database of a replay; call between steps ---

// Sets the id of the replay's last commit, because the commit id seeds random() in SQL.
int scratch_renumber(struct store *s, int64_t commit, struct err *e) LEAT_CHECKED;
// Sets the replay's input offsets to those of `to`. The store must be reopened afterwards.
int scratch_jump(struct store *s, const struct commit_span *to, struct err *e) LEAT_CHECKED;
// Gets the id that the replay has given to the parked record named by journal row `n`, or 0.
int scratch_parked(struct store *s, const struct replay_entry *n, int64_t *id,
                   struct err *e) LEAT_CHECKED;
// Returns 1 if the replay's parked record `id` is blocked with fewer than `tries` tries, else 0.
int scratch_is_blocked(struct store *s, int64_t id, int64_t tries, struct err *e) LEAT_CHECKED;

#endif
