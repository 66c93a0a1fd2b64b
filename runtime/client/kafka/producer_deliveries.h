// SPDX-License-Identifier: Apache-2.0
//
// Tracks a producer's delivery reports. Records are numbered from 0 as they are added. Partitions
// acknowledge independently, so records after the first missing one may already have arrived:
//
//   number    0 1 2 3 4 5 6        first: 3, next: 7, delivered: 5
//   arrived   x x x . x x .
//
// A mark is any number that the caller attaches to a record. `leat produce` encodes the record's
// file and line in it, so that it can report where to resume after a failure.
#ifndef LEAT_CLIENT_KAFKA_PRODUCER_DELIVERIES_H
#define LEAT_CLIENT_KAFKA_PRODUCER_DELIVERIES_H

#include <stddef.h>
#include <stdint.h>

struct deliveries_entry {
    int64_t mark;
    bool arrived;
};

struct deliveries {
    struct deliveries_entry *entries; // ring buffer of records `first` to `next` - 1
    size_t cap;                       // the size of the ring, a power of two
    // The number of the first undelivered record, the number for the next record, and the total
    // count of delivered records.
    int64_t first, next, delivered;
    int64_t mark; // the caller's mark of record `first` - 1; -1 if there is none
};

void deliveries_init(struct deliveries *l);
void deliveries_deinit(struct deliveries *l);
// Starts tracking a record, to which the caller attaches `mark`. Returns its sequence number.
int64_t deliveries_add(struct deliveries *l, int64_t mark);
void deliveries_arrived(struct deliveries *l, int64_t number);
// Returns the `mark` that deliveries_add was given for a record that is not yet delivered.
int64_t deliveries_mark(const struct deliveries *l, int64_t number);
// Returns the number of records since the oldest unacknowledged one, which the caller must limit.
size_t deliveries_open(const struct deliveries *l);

#endif
