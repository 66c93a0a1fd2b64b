// SPDX-License-Identifier: Apache-2.0
//
// A multiset of names, with which a handler finds the repeats in a request without a scan.
#ifndef LEAT_BROKER_API_NAME_COUNTS_H
#define LEAT_BROKER_API_NAME_COUNTS_H

#include "runtime/base/arena.h"
#include "runtime/base/ordered_set.h"

struct name_count {
    struct ordered_node node;
    int32_t n; // how often the name was added
    bool flag; // a mark for the handler, such as "answered"; false at first
};

// Initialise `arena` and zero the rest. All memory is in the arena, and the names are borrowed.
struct name_counts {
    struct arena *arena;
    struct ordered_set names;
};

// Counts one more occurrence of a name, and returns its entry. Null counts as the empty name.
struct name_count *name_counts_add(struct name_counts *c, struct bytes name);
// Returns a name's entry, or NULL if it was never added.
struct name_count *name_counts_find(const struct name_counts *c, struct bytes name);
// Counts a name whose answer may be large. Returns false if it is a repeat and the arena is over
// its limit, so that a short request cannot multiply one large answer.
bool name_counts_admit(struct name_counts *c, struct bytes name);

#endif
