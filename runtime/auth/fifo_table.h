// SPDX-License-Identifier: Apache-2.0
//
// A bounded hash table with FIFO eviction, for state that is keyed by what clients send. Values
// have a fixed size. It is not thread-safe.
#ifndef LEAT_AUTH_FIFO_TABLE_H
#define LEAT_AUTH_FIFO_TABLE_H

#include "runtime/base/hashmap.h"
#include "runtime/base/list.h"

struct fifo_table {
    struct hashmap by_key;
    struct link by_age; // the entries, least recently updated first
    size_t entries_max, value_size;
};

void fifo_table_init(struct fifo_table *t, size_t entries_max, size_t value_size);
void fifo_table_deinit(struct fifo_table *t);
// Returns the value of `key`, or NULL.
const void *fifo_table_find(const struct fifo_table *t, struct bytes key);
// Returns the value of `key` for writing, and makes it the newest. A new value is zeroed, and
// evicts the oldest from a full table.
void *fifo_table_update(struct fifo_table *t, struct bytes key);

#endif
