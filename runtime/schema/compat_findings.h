// SPDX-License-Identifier: Apache-2.0
//
// The list of diagnostics that results from comparing two schemas.
#ifndef LEAT_SCHEMA_COMPAT_FINDINGS_H
#define LEAT_SCHEMA_COMPAT_FINDINGS_H

#include "runtime/base/arena.h"

enum finding_verdict {
    FINDING_FINE,
    FINDING_REPORTED, // a warning; the schema is accepted
    FINDING_REFUSED,
};

struct finding {
    enum finding_verdict verdict;
    const char *rule;  // a short fixed name for the kind of finding, such as "unit" or "no default"
    const char *place; // a field ("customer.name") or a JSON pointer ("/fields/2/type")
    const char *text;  // the message, without the place
    // If `place` points into a field: that field, and `text` without its name; otherwise NULL.
    const char *field, *reason;
    struct finding *next;
};

// Initialize as (struct findings){.arena = a}. Findings beyond FINDINGS_MAX per verdict are only
// counted.
struct findings {
    struct arena *arena;
    struct finding *first, *last;
    size_t n[FINDING_REFUSED + 1]; // how many were added, by verdict
};

enum { FINDINGS_MAX = 200 };

// Adds a finding. `rule` must outlive the list; `place` is copied.
void findings_add(struct findings *f, enum finding_verdict verdict, const char *rule,
                  const char *place, const char *fmt, ...) LEAT_PRINTF(5, 6);

// Adds a refusal at a JSON pointer. Its text names `field`, unless that is empty.
void findings_add_at_pointer(struct findings *f, const char *rule, const char *pointer,
                             const char *field, const char *reason);

static inline bool findings_refuse(const struct findings *f)
{
    return f->n[FINDING_REFUSED] > 0;
}

#endif
