// SPDX-License-Identifier: Apache-2.0
//
// A set of 64-bit hashes in an unnamed temporary file, by open addressing. A table that is half
// full is followed by one of four times its size, so no call pauses to rehash.
#ifndef LEAT_CONNECT_POSTGRES_SINK_HASH_FILE_H
#define LEAT_CONNECT_POSTGRES_SINK_HASH_FILE_H

#include <stdint.h>

#include "runtime/base/err.h"

// With only `directory` set, it is empty.
struct hash_file {
    const char *directory;
    int fd, n_tables;
    uint64_t room; // how many more hashes the last table takes
};

void hash_file_clear(struct hash_file *f);
int hash_file_add(struct hash_file *f, uint64_t hash, struct err *e) LEAT_CHECKED;
// Returns 1 if the set has the hash, otherwise 0.
int hash_file_has(const struct hash_file *f, uint64_t hash, struct err *e) LEAT_CHECKED;

#endif
