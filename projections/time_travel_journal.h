// SPDX-License-Identifier: Apache-2.0
//
// _leat_journal, the log for deterministic replay: everything that a job's results depend on
// besides its records and _leat_commits. The job only writes it; runtime/jobs/replay reads it. A
// row takes effect after commit `commit_id`. Ordinary commits write no rows, and in-memory stores
// only those of deadlines.
//
//   kind       written when                                   content
//   code       the database is opened with different code     the code (`number` is its edition)
//   rules      it is opened by a leat with different rules    (`number` is JOURNAL_RULES)
//   position   before a code change or an action on a parked  _leat_offsets as JSON
//              record, around an offset jump, and periodically
//   silence    a partition goes idle, a source wakes up,      store_commit.silence
//              the job runs in shadow mode, an unread record  (`number` is its `pause`)
//              has advanced the watermark, or a step pauses
//   deadlines  a round of deadlines begins, with `at` as clock the round's offsets
//   retry, skip, edit   a user acts on a parked record        the reason, or the new value
//   undo       a user takes back a record's skip or edit
//   crash, budget       a record is parked with that class    the error message
//   keep       a record is parked for another version         how (engine/deploy/kept_records.h)
//   inherited-skip, inherited-edit   another database of the  the reason, or the new value
//              job has an action that this one lacks          (inherited_actions.h)
//   commits    rows of _leat_commits are packed               a block (journal_blocks.h)
//   trimmed    rows before `commit_id` are deleted            (journal_retention.h)
#ifndef LEAT_PROJECTIONS_TIME_TRAVEL_JOURNAL_H
#define LEAT_PROJECTIONS_TIME_TRAVEL_JOURNAL_H

#include "runtime/base/formats.h"
#include "runtime/engine/store.h"

struct jobfile;

// The version of the rules by which a step computes its result. Increment it in any release that
// may compute a previously journalled step differently. Older commits are replayed under the
// current rules, and runtime/jobs/replay reports what it cannot verify about them.
//
//   1   the rules of a database whose journal has no `rules` row
//   2   passed-through fields are not decoded; timers, TTLs, watermarks inside a plan and the merge
//       order do not depend on processing speed; parked records lock their entity
#define JOURNAL_RULES VERSION_OF(JOURNAL_RULES)

// An SQL expression that identifies a row of _leat_parked independently of its id.
#define JOURNAL_PARKED_NAME                                                                        \
    "entry || ' ' || partition || '@' || offset || ' ' || timestamp || ' ' || hex(key)"

#define JOURNAL_INSERT                                                                             \
    "INSERT OR ABORT INTO _leat_journal (kind, commit_id, at, number, content, subject) "
#define JOURNAL_INHERITED "'inherited-skip', 'inherited-edit'"
#define JOURNAL_FORGET_INHERITED                                                                   \
    "DELETE FROM _leat_journal WHERE kind IN (" JOURNAL_INHERITED ") AND subject = "
#define JOURNAL_LAST_COMMIT "(SELECT coalesce(max(id), 0) FROM _leat_commits)"
#define JOURNAL_LAST_WALL "coalesce((SELECT wall FROM _leat_commits ORDER BY id DESC LIMIT 1), 0)"
// Adds the position after the last commit, unless it exists. ?1 is job_journal.records.
#define JOURNAL_POSITION_SQL                                                                       \
    JOURNAL_INSERT "SELECT 'position', " JOURNAL_LAST_COMMIT ", " JOURNAL_LAST_WALL ", ?1,"        \
                   " (SELECT json_group_array(json_array(topic, partition, next, watermark,"       \
                   " read_at, idle, lower(hex(topic_id)))) FROM _leat_offsets), NULL"              \
                   " WHERE NOT EXISTS (SELECT 1 FROM _leat_journal WHERE kind = 'position'"        \
                   " AND commit_id = " JOURNAL_LAST_COMMIT ")"

struct job_journal {
    int64_t records;   // records processed since the journal began
    int64_t wall;      // the wall clock time of the last commit
    int64_t interim;   // the commit of a position that only bounds what a start reads, or 0
    bool has_position; // a commit has moved offsets since the database was opened
};

// Rounds `wall` down to the hour, or to the day if there are many partitions to journal.
int64_t journal_period_start(int64_t wall, size_t n_partitions);

// Journals the current offsets, rules and code. Call it in the transaction that opens the database.
int journal_start(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// For the copies of in-memory stores: journals code in a closed database, or deletes all code.
int journal_put_code(const char *path, struct bytes code, int edition, struct err *e) LEAT_CHECKED;
int journal_forget_code(struct store *s, struct err *e) LEAT_CHECKED;
// A commit calls these in order: before writing its offsets, after writing them, and on success.
int journal_before(struct jobfile *jf, const struct store_commit *c, struct err *e) LEAT_CHECKED;
int journal_after(struct jobfile *jf, const struct store_commit *c, struct err *e) LEAT_CHECKED;
void journal_committed(struct jobfile *jf, const struct store_commit *c);
// Journals a failed record, but only if it crashed the job or exceeded its resource budget.
int journal_parked(struct jobfile *jf, const struct parked_row *r, struct err *e) LEAT_CHECKED;
// Journals a user's action (`verb`, such as "retry" or "skip") on parked record `id`.
int journal_decided(struct store *s, const char *verb, int64_t id, struct bytes text,
                    struct err *e);

#endif
