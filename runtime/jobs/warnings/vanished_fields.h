// SPDX-License-Identifier: Apache-2.0
//
// Finds the fields that a job uses although they have left a source's schema. An expression on such
// a field does not load, but a function, a column or a field of an output's schema would get nil
// without an error. The job's database lists the fields for as long as the job uses them.
#ifndef LEAT_JOBS_WARNINGS_VANISHED_FIELDS_H
#define LEAT_JOBS_WARNINGS_VANISHED_FIELDS_H

#include "runtime/plan/plan.h"

struct vanished_fields {
    struct arena arena;
    // For each node, a note on a field that it uses, and that the version which is replaced has had
    // but this one lacks; or NULL. The array is NULL if there is none.
    const char **notes;
    // The list for the job's database, or NULL if it has none and needs none. This JSON object maps
    // "topic:field" to the last version of the job that had the field.
    const char *to_store;
    struct condition warning; // about the first use
};

// Compares the plan's schemas with those of the version `runs` that it replaces, or else of its own
// last run. Call it before the job opens its database. `out` is zeroed, or an
// earlier result.
void vanished_fields_find(struct vanished_fields *out, const struct plan *p, const char *data_dir,
                          int runs);

#endif
