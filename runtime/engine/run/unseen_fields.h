// SPDX-License-Identifier: Apache-2.0
//
// Detects misspelt fields: those that a job expects (expected_fields.h) and no record has had.
//
// Only records that reach the operator, or the case of :match, count against a field. A nested one
// also needs its parent object. One record that has the field, even as null, ends the check, be it
// there or at the source. A field is reported after
//
//   20 records      if they have a very similar name that the operator does not read
//   1,000 records   otherwise, unless the field is read under a condition, or the job has processed
//                   records before this start. Nothing is stored, so those may have had the field.
//
// `leat test` adds up all tests of a file. There one record is enough for the first rule, and for
// the second if a test has failed.
//
// A field costs one lookup per record until it is seen. If it is not reported after 100,000
// lookups, it is no longer checked.
#ifndef LEAT_ENGINE_RUN_UNSEEN_FIELDS_H
#define LEAT_ENGINE_RUN_UNSEEN_FIELDS_H

#include "runtime/plan/plan.h"

struct watched_field;

struct unseen_fields {
    const struct plan *plan;
    struct arena arena;
    struct watched_field *fields;
    int n, n_open;     // all fields, and those that are still checked
    int n_at_sources;  // those that are also still looked for at their source
    bool has_begun;    // a record has come from a source
    bool is_first_run; // the job had processed no record before that one
    bool is_shared;    // a test runner owns it, and reports it
};

// The plan must outlive the result. Records come by unseen_fields_note (operator.h).
struct unseen_fields *unseen_fields_new(const struct plan *p);
void unseen_fields_free(struct unseen_fields *u);

// Adds the conditions of a running job to `out`, which has those of its operators already.
void unseen_fields_conditions(const struct unseen_fields *u, struct diagnostics *out);

// Logs the warnings of a test file.
void unseen_fields_report_tests(const struct unseen_fields *u, bool has_failed);

#endif
