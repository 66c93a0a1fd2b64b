// SPDX-License-Identifier: Apache-2.0
//
// Output deduplication after a restore. A job whose database is from a backup will produce records
// again that it has published since. After `leat outbox match` it reads those back from the topics,
// stores their hashes in its database, and deletes one hash for each record that it produces again,
// in that step's transaction.
//
// A record with the key of a remaining hash but another value stops the job, since the two runs
// differ. After `leat restore --finish`, it and the later records of its key are published instead.
//
// An external cluster does not report who has written a record, so all records that are newer than
// the database become candidates. A candidate must also have the same timestamp, and no more
// records are dropped than the job has published. A dropped record that is later than all
// published ones may be a new one, or have its time from the clock: the job warns.
//
// In a reply topic of the plan, a sink's reply is recognized by its delivery's id alone.
//
// A job's commands for its own entities are matched, but not waited for: the job applies the events
// that they have caused, and those may cancel the deadline that sent them.
//
// A job without input topics produces again only the records of the rows that its outboxes still
// have, so the above would stop it. It recognizes those records by their header `id`, which is the
// row's, and publishes all others. It warns if a dropped record has another value than before.
//
// Skipping a number of records would not be enough: the second run may merge partitions in another
// order, and new input may be interleaved with the old.
//
// If others have written to a topic of an external cluster, a candidate must not be older than the
// newest input in the backup, or for a command a minute before that. Changes of rows and dead
// letters are then not recognized.
#ifndef LEAT_ENGINE_RESTORE_MATCHING_H
#define LEAT_ENGINE_RESTORE_MATCHING_H

#include "runtime/engine/output/outputs.h"

struct run;

// The records of an output partition, from `known` to `there.made`, that a restored database lacks.
struct published_range {
    struct publisher_mark there;
    int64_t known;
};

// The state of reading published records back, which may take several calls on an external cluster.
// Initialize it to zero, with a plan, a source and a producer id.
struct readback {
    const struct plan *plan;
    struct source *source;
    int64_t producer_id;
    bool allows_gone; // records that a topic no longer has are counted in n_gone, and are no error
    bool by_row;      // records are recognized by their rows; those without an id count as gone
    bool also_by_value; // with by_row: those without an id are recognized as in any other job
    int64_t n_gone;
    int64_t n_own;  // how many of `found` are commands for the job's own entities
    int64_t newest; // the latest timestamp of the records that have been read
    struct repeat *found;
    size_t n_found, found_cap;
    // If `wants_candidates` is set, the partition's records from this timestamp on are candidates.
    bool wants_candidates;
    int64_t candidates_from;
    struct repeat *candidates;
    size_t n_candidates, candidates_cap;
    size_t n_earlier_candidates; // those of the partitions that have been read
    bool has_seen_older;         // the reading has begun before the first candidate
    // The partition being read. If offsets `from` to `end` have too few records, `from` is lowered.
    struct source_partition *log;
    bool reading;
    int64_t from, next, end, n_seen;
};

// Tests whether the job reads only outboxes and PostgreSQL.
bool matching_uses_row_ids(const struct plan *p);
// Tests whether such a job has an outbox in PostgreSQL, whose rows have no place in a published
// position. Up to MATCHING_HISTORY_MAX records of each partition are then read back.
bool matching_reads_history(const struct plan *p);
enum { MATCHING_HISTORY_MAX = 1000 * 1000 };

// Reads the records of `s` and adds their hashes to r->found. Returns LEAT_ESTOPPED if the topic no
// longer has them all. After any other error, call the function again with the same `s`.
int readback_add(struct readback *r, const struct published_range *s, struct err *e) LEAT_CHECKED;
void readback_deinit(struct readback *r);

// Removes already published records from a step's outputs. Sets *left to the number of published
// records that the job had yet to reproduce before this step.
int matching_drop_published(struct outputs *o, struct store *s, const struct plan *p, int64_t *left,
                            struct err *e) LEAT_CHECKED;
// Deletes all hashes, which ends the matching. Needs an open transaction.
int matching_clear(struct store *s, struct err *e) LEAT_CHECKED;
// Stops waiting for the dead letter of a kept record, if one was published before the restore. The
// record has since been skipped or edited, so it does not fail again.
int matching_forget_dead_letter(struct run *r, const struct parked_row *row,
                                struct err *e) LEAT_CHECKED;
// Formats a warning if a restored job has read all input without reproducing all published records.
void matching_warning(struct store *s, const char *job, char *out, size_t size);

#endif
