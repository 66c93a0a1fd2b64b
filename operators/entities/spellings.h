// SPDX-License-Identifier: Apache-2.0
//
// A hash table from each number and string of a state to its spelling: its token
// (record/passthrough_token.h), or none. 1.5 and 1.50 are two spellings of one value.
//
// A result gets its token from the equal values that Lua was given (sandbox/token_origins.h). While
// each value has one spelling, it thus makes no difference which fields were loaded. Nothing is
// removed from the table, since a false conflict only costs time.
#ifndef LEAT_OPERATORS_ENTITIES_SPELLINGS_H
#define LEAT_OPERATORS_ENTITIES_SPELLINGS_H

#include "runtime/record/value.h"

struct spellings {
    struct arena *arena;
    struct spelling *slots;
    size_t n, cap;
};

enum spellings_result {
    SPELLINGS_PLAIN,     // a round trip through Lua certainly leaves the value as it is
    SPELLINGS_IRREGULAR, // it has tokens, bytes, null fields, integer keys or unsorted names
    SPELLINGS_CONFLICT,  // a part of it has another spelling already, or cannot be read
};

// Looks up all scalars of `v`. With `adds`, it enters the new ones.
enum spellings_result spellings_check(struct spellings *s, const struct value *v, bool adds,
                                      struct arena *scratch);
// Tests whether a scalar of `v` has another spelling in the table.
bool spellings_conflict(struct spellings *s, const struct value *v);

#endif
