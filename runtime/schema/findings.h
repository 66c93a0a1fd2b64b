// SPDX-License-Identifier: Apache-2.0
//
// What comparing two schemas has found, as a list for people and programs.
#ifndef LEAT_SCHEMA_FINDINGS_H
#define LEAT_SCHEMA_FINDINGS_H

#include "runtime/base/arena.h"

enum finding_verdict {
    FINDING_FINE,
    FINDING_REPORTED, // a person should know, but nothing is refused
    FINDING_REFUSED,
};

struct finding {
    enum finding_verdict verdict;
    const char *rule;  // a short fixed name for the kind of finding, such as "unit" or "no default"
    const char *place; // a field ("customer.name") or a place in the text ("/fields/2/type")
    const char *text;  // a sentence without the place
    struct finding *next;
};

// Starts as (struct findings){.arena = a}. Beyond FINDINGS_MAX of one verdict, findings are only
// counted.
struct findings {
    struct arena *arena;
    struct finding *first, *last;
    size_t n[FINDING_REFUSED + 1]; // how many were added, by verdict
};

enum { FINDINGS_MAX = 200 };

// `rule` must outlive the list; `place` is copied.
void findings_add(struct findings *f, enum finding_verdict verdict, const char *rule,
                  const char *place, const char *fmt, ...) LEAT_PRINTF(5, 6);

static inline bool findings_refuse(const struct findings *f)
{
    return f->n[FINDING_REFUSED] > 0;
}

#endif
