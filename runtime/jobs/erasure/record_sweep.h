// SPDX-License-Identifier: Apache-2.0
//
// The parts of purge_records: record_rules.c decides what a row loses, value_search.c finds the
// values in what stays, and dead_letter_sweep.c does both for dead letters.
#ifndef LEAT_JOBS_ERASURE_RECORD_SWEEP_H
#define LEAT_JOBS_ERASURE_RECORD_SWEEP_H

#include "runtime/base/hashmap.h"
#include "runtime/db/db_query.h"
#include "runtime/jobs/erasure/erased_values.h"
#include "runtime/jobs/erasure/erasure.h"
#include "runtime/log/read_committed_scan.h"

struct erasure_link {
    const struct erasure *erasure;
    const struct erasure_link *next;
};

// One round's state. The job's thread uses it only while the purge's thread waits for that.
struct sweep {
    struct purge *purge;
    const struct plan *plan;
    const struct plan_commands *commands; // NULL for a job without entities
    struct erased_values *values;
    const struct event_findings *findings;
    struct hashmap erasures; // a list of struct erasure_link for each entity id
    struct db *reader;
    bool reports;                                   // whether this round notes what stays
    int64_t last_delivery, last_batch, last_change; // the ends of the queues when the round began
    struct arena arena;                             // memory for one row
    struct slot *input_slot;                        // the partition of `input`, or NULL
    struct scan input;                              // reads the records that have caused rows
    bool has_gaps;                                  // whether events' offsets are not their numbers
    bool is_writing;                                // whether the job's thread is applying a rule
    bool is_ambiguous;              // whether sweep_find has met an ambiguous value in this row
    size_t shared_size;             // the size of `values` when the shared ones were found, or 0
    int64_t copies_from, copies_to; // the offsets between which that pass has met possible copies
    struct err failure;             // why they could not be found; it fails the round
};

enum { EDIT_COLUMNS_MAX = 32 };

// The changes that a rule wants in a row, which has all columns of its table.
struct row_edit {
    struct db *db;
    struct db_stmt *row;
    uint32_t changed; // a bit for each column that gets its value in `cells`
    struct bytes cells[EDIT_COLUMNS_MAX];
    bool skips; // whether the row is a parked record that must be skipped first
};

// Fills in the edit, and changes nothing. A row that has been edited needs no further edit.
typedef int row_rule(struct sweep *s, struct row_edit *x, struct err *e);
row_rule rule_for_result, rule_for_parked, rule_for_journal, rule_for_action;

// The input record at a row's position.
struct row_cause {
    bool is_covered;            // whether this round or an earlier one redacts it
    bool is_erasing;            // whether its command has called ctx:erase()
    struct batch_record record; // as it is after the redaction, if it is covered
};

// Uses the entry, the topic, the partition and the offset of `at`.
int sweep_find_cause(struct sweep *s, const struct parked_row *at, struct row_cause *out,
                     struct err *e) LEAT_CHECKED;
// Tests whether the command is for an erased entity, and came before the erasure.
bool sweep_covers_command(struct sweep *s, const struct parked_row *command);
// Returns the value of a header, or BYTES_NULL.
struct bytes sweep_header(struct sweep *s, const struct batch_record *r, const char *name);
// These decode the key in a journal row's subject, and the record in a delivery's options.
struct bytes sweep_subject_key(struct sweep *s, struct bytes subject);
struct bytes sweep_delivery_record(struct sweep *s, struct bytes options);
// Returns a parked record's id as `leat dlq` takes it.
const char *sweep_parked_id(struct sweep *s, int64_t number);

// These test for a distinct value that no other entity has. The second makes it a finding.
bool sweep_has_value(struct sweep *s, struct bytes data);
bool sweep_find(struct sweep *s, struct bytes data);
// Counts the row for the report if `is_ambiguous` is set.
void sweep_note_ambiguous(struct sweep *s, const char *place);

int sweep_search(struct sweep *s, struct err *e) LEAT_CHECKED;
int sweep_events(struct sweep *s, struct err *e) LEAT_CHECKED;
int sweep_dead_letters(struct sweep *s, struct err *e) LEAT_CHECKED;

// Adds the findings of earlier purges in the job's database to `values`.
int purge_load_findings(struct purge *p, struct db *db, struct erased_values *values,
                        struct err *e) LEAT_CHECKED;

#endif
