// SPDX-License-Identifier: Apache-2.0
//
// Finds the fields that a job uses although they have left a source's schema since the job last
// ran. An expression on such a field does not load, but a function, a column or a field of an
// output's schema would get nil without an error.
#ifndef LEAT_JOBS_VANISHED_FIELDS_H
#define LEAT_JOBS_VANISHED_FIELDS_H

#include "runtime/plan/plan.h"

struct vanished_fields {
    struct arena arena;
    // For each node, a note on a vanished field that it computes with, or NULL. The array is NULL
    // if there is none. A column that only stores the field is left to table_diff.c.
    const char **notes;
    char warning[ERR_TEXT_MAX]; // about the first use, or ""
};

// Compares the plan's schemas with those of the version `runs` that it replaces, or else of its own
// last run, and logs the warning. Call it before the job opens its database. `out` is zeroed, or an
// earlier result.
void vanished_fields_find(struct vanished_fields *out, const struct plan *p, const char *data_dir,
                          int runs);

#endif
