// SPDX-License-Identifier: Apache-2.0
//
// How the pairs of a stream join reach a sort. A pair has the origin (topic, partition and offset)
// of whichever record arrived second, so its origin cannot always break a tie.
//
// Pairs with one event time are ordered by the mean time of their two records. If key and mean are
// equal too, or a topic is joined with itself and has the key in several partitions, they are
// ordered by arrival, and the job warns.
#ifndef LEAT_OPERATORS_SUPPORT_PAIR_ORDER_H
#define LEAT_OPERATORS_SUPPORT_PAIR_ORDER_H

#include "runtime/engine/operator.h"

enum sorted_kind {
    SORTS_PAIRS = 1, // of a stream join, whose origin depends on the order of arrival
    SORTS_OTHERS = 2,
    SORTS_RETIMED = 4, // pairs that have got another event time
    SORTS_COPIES = 8,  // several records that are made of one pair
};

// Returns what the sort may get, as a mask of enum sorted_kind.
unsigned pair_order_kinds(const struct plan *p, const struct plan_node *sort);

// The partition from which a join of a topic with itself has last got some of its keys.
struct key_partitions;

// Returns NULL unless the node is such a join, and a sort follows it. heap_free frees the result.
struct key_partitions *pair_order_watch(const struct plan *p, const struct plan_node *join);
// Warns if the record's key has also come from another partition, within span_ms of its time.
void pair_order_note(struct key_partitions *seen, struct operator *join, const struct event *ev,
                     int64_t span_ms);

#endif
