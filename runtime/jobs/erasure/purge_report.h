// SPDX-License-Identifier: Apache-2.0
//
// The report of a purge: its notes, added up to a bounded number of lines. There is no I/O here.
//
// A short or common value does not count as kept. If it is stored with the erased id, the report
// lists it once, as `possible_copy`.
#ifndef LEAT_JOBS_ERASURE_PURGE_REPORT_H
#define LEAT_JOBS_ERASURE_PURGE_REPORT_H

#include "runtime/jobs/erasure/erasure.h"

enum { PURGE_LINES_MAX = 500, PURGE_ITEM_BYTES_MAX = 8 << 10 };

struct purge_line {
    enum purge_outcome outcome;
    int stage; // the stage that has made the notes, or 0
    char *kind, *name, *advice;
    int64_t count;       // the largest sum of any attempt at the stage; -1: unknown
    int64_t sum;         // the sum of this attempt
    struct buf items;    // distinct strings, each with its NUL
    bool has_more_items; // some did not fit
};

// A zeroed report is empty.
struct purge_report {
    struct purge_line *lines;
    size_t n, cap;
};

// Returns the part of the report that has the line: one of the first three outcomes.
static inline size_t purge_line_part(const struct purge_line *l)
{
    return l->outcome == PURGE_OUTSIDE ? PURGE_UNREACHED : l->outcome;
}

void purge_report_deinit(struct purge_report *r);
// Returns the line to which the note was added.
struct purge_line *purge_report_add(struct purge_report *r, int stage,
                                    const struct purge_note *note);
// Begins an attempt at a stage. What stays is found again, so those lines are dropped. What was
// removed may or may not be noted again, so those lines keep the larger count. So do the lines of
// PURGE_OUTSIDE, which may be about values that are no longer known.
void purge_report_begin(struct purge_report *r, int stage);
// Returns whether nothing is kept, and everything that leat owns was reached.
bool purge_report_is_clean(const struct purge_report *r);

// Appends the fields "removed", "kept" and "not_reached".
void purge_report_write(const struct purge_report *r, struct buf *out);
// Adds the lines in those fields of `object`. Without `by_stage`, those of all stages add up.
void purge_report_read(struct purge_report *r, const struct value *object, bool by_stage,
                       struct arena *a);

#endif
