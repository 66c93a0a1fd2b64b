// SPDX-License-Identifier: Apache-2.0
//
// Detects fields that an expression reads but no record has. A missing field is nil, not an error,
// so a misspelt name silently never matches; such fields are reported after the results.
#ifndef LEAT_BROWSE_MISSING_FIELDS_H
#define LEAT_BROWSE_MISSING_FIELDS_H

#include "runtime/base/suggest.h"
#include "runtime/expr/expr.h"

enum { MISSING_FIELDS_MAX = 32, MISSING_FIELD_NAME_SIZE = 64 };

struct missing_fields {
    struct {
        char name[MISSING_FIELD_NAME_SIZE];
        struct bytes expr; // the expression that reads the field
        bool seen;
        struct suggestion nearest; // the most similar name that records have
    } fields[MISSING_FIELDS_MAX];
    int n, n_missing; // the number of fields, and of those not yet seen in any record
    int64_t objects;
};

void missing_fields_add(struct missing_fields *w, const struct expr *x);
void missing_fields_observe(struct missing_fields *w, const struct value *record, struct arena *a);
// Appends a warning line for each field that an expression reads but no record had.
void missing_fields_report(struct missing_fields *w, struct buf *out);

#endif
