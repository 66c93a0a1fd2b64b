// SPDX-License-Identifier: Apache-2.0
//
// Compares the outputs of a new job version with the records that the old version has published.
//
// For each output of the new version, one record is read from the partition that the output would
// have gone to. An output and a record with the same key, time and value cancel out. Unmatched ones
// are committed to the job database with the offsets, so the comparison survives a crash. What is
// unmatched once both versions have read the same input is the difference. Order and headers are
// not compared, and the records of clients are passed over.
//
// If too many records are unmatched, only a sample is kept, chosen by a hash of key and time. The
// counts then become estimates, but a sum of all hashes still shows whether anything differs.
//
// Two things are not compared: outputs older than the first record that retention or compaction has
// left in a partition, and topics whose records depend on the clock or on commit boundaries.
// A topic that the old version does not write has no differences, and its outputs are not counted.
//
// Nor are these: dead letters and outputs to a topic that the job reads, unless the code that
// produces them has changed; and all outputs of unchanged code, if earlier code has published
// others. Records of other jobs are passed over if this job's operators are unchanged and the
// topics have each of its outputs. Otherwise the examples attribute them to the running version.
//
// Deliveries to sinks, a job's commands for its own entities, and the outputs of `every` and
// `changes { latest = true }` cannot be compared. Nor can any output of a job that has shards or
// reads from PostgreSQL, or of a version that starts after the beginning of its input, as with
// carry or after outbox rows were deleted. On an external cluster, the records of all other
// producers and compacted records count as differences.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OUTPUT_COMPARISON_H
#define LEAT_JOBS_DEPLOY_REBUILD_OUTPUT_COMPARISON_H

#include "runtime/engine/output/outputs.h"

struct catalog;
struct comparison;
struct sketch;

struct comparison_result {
    int64_t outputs;      // output records that were compared
    int64_t not_compared; // output records that could not be compared
    int64_t changed, only_old, only_new;
    bool differs, estimated;
    struct err unread;   // why a topic could not be read to its end; code 0: no error
    struct buf examples; // a JSON array of records that differ
};

// Creates a comparison of a new job version's outputs with the records in `topics`. If `wanted` is
// false, nothing is compared. A topic that the job also reads may have other producers, so it is
// compared only if `own_inputs` is true. `was` is the old plan, and must outlive the comparison.
struct comparison *comparison_new(const struct plan *p, const struct sketch *was, struct store *s,
                                  struct source *topics, bool wanted, bool own_inputs);
void comparison_free(struct comparison *c); // accepts NULL
// For a version with unchanged code: if the topics have all of its outputs, their further records
// are no difference, provided that others than the producer `old_id` may have written them.
void comparison_excuse_others(struct comparison *c, int64_t old_id);
// Includes a topic that matches one of the plan's patterns, even if the new version has no output
// for it. Ignores any other topic.
void comparison_add_topic(void *comparison, const char *topic);

// Updates the output topics' end offsets to values seen after `since_ms` (monotonic). Call it
// outside transactions. Returns LEAT_EAGAIN until an external cluster has responded.
int comparison_refresh(struct comparison *c, int64_t since_ms, struct err *e) LEAT_CHECKED;
// Returns whether a computed topic has been added since the last refresh.
bool comparison_needs_refresh(const struct comparison *c);
// comparison_has_unread returns whether an output topic has records that were not read yet.
// comparison_is_behind also requires that many outputs are waiting to be matched.
bool comparison_has_unread(const struct comparison *c);
bool comparison_is_behind(const struct comparison *c);

// In one transaction, call comparison_expect, then comparison_add_output for each output, and then
// comparison_match. `i` is the index of `r` in `o`, or SIZE_MAX if `r` is not in `o`.
void comparison_expect(struct comparison *c, const struct outputs *o);
int comparison_add_output(struct comparison *c, int dest, const struct outbox_row *r, size_t i,
                          struct err *e) LEAT_CHECKED;
// Matches outputs with published records, reading all if `to_end`. Returns 1 if it read a record.
int comparison_match(struct comparison *c, bool to_end, struct err *e) LEAT_CHECKED;
void comparison_ended(struct comparison *c, bool committed);

// Returns 1 if the old version is known to have published this record, and it is still unmatched.
int comparison_is_published(struct comparison *c, int dest, const struct outbox_row *r,
                            struct err *e) LEAT_CHECKED;
// Tests whether all outputs of the node, which is a `to` or a sink, are compared.
bool comparison_covers(const struct comparison *c, const struct plan_node *n);
// The examples are decoded with the schemas of `catalog`, which may be NULL.
int comparison_result(struct comparison *c, struct catalog *catalog, struct comparison_result *out,
                      struct err *e) LEAT_CHECKED;

#endif
