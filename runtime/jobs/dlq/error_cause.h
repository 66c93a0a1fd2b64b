// SPDX-License-Identifier: Apache-2.0
//
// Error fingerprints for grouping failed records. Two records have the same cause if their errors
// have the same class, the same line in the job file and the same message. Quoted strings, words
// with a digit and the record's key are ignored when messages are compared.
#ifndef LEAT_JOBS_DLQ_ERROR_CAUSE_H
#define LEAT_JOBS_DLQ_ERROR_CAUSE_H

#include "runtime/jobs/dlq/parked_set.h"

struct cause_id {
    char text[13]; // 12 hex digits of a hash that is stable across processes
};

struct cause_id cause_of(const struct parked_row *row);
// Appends the error message without its file:line, and with "…" for numbers, strings and keys.
void cause_pattern(const struct parked_row *row, struct buf *out);
// Returns the line of the job file at which the record failed, or 0.
int64_t cause_line(const struct parked_row *row);
// Returns the length of a prefix such as "jobs/a.lua:4: " in `text`, or 0.
size_t cause_place_length(struct bytes text);

struct cause_group {
    struct cause_id id;
    const struct parked_row *example;
    struct bytes message; // the error message, with "…" where the records differ
    bool varied;          // the records' error messages are not all identical
    int64_t records, keys, blocked;
    int64_t first, last; // when the oldest and the newest record of the group failed
};

// Groups the selected records, largest group first, in the arena of `l`. Returns the group count.
size_t cause_groups(struct parked_set *l, struct cause_group ***out);
void cause_group_json(const struct cause_group *g, const char *job, struct buf *out);

#endif
