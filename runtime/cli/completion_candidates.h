// SPDX-License-Identifier: Apache-2.0
//
// Tab completion candidates: the words that start with a typed prefix.
//
// Topics and jobs come from the server and the data directory, with a timeout of two seconds.
#ifndef LEAT_CLI_COMPLETION_CANDIDATES_H
#define LEAT_CLI_COMPLETION_CANDIDATES_H

#include "runtime/base/arena.h"

struct candidates {
    struct bytes typed;
    const char **words; // sorted, without duplicates
    size_t n, cap;
    struct arena arena; // owns the words; callers may allocate from it too
};

void candidates_init(struct candidates *o, struct bytes typed);
void candidates_deinit(struct candidates *o);
// Adds `word` if it starts with the typed prefix and has no terminal control characters.
void candidates_add(struct candidates *o, struct bytes word);
void candidates_add_all(struct candidates *o, const char *const *words);

#endif
