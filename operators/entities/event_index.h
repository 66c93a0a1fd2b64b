// SPDX-License-Identifier: Apache-2.0
//
// A posting list for each entity: the sequence numbers of its events, in blocks of 32 versions.
//
// The newest block is the trailer of the entity's row, which each event writes anyway. When the
// next block begins, the full one becomes a row of the same table, with its number from 1 as `win`.
//
//   block:  the first number, then the difference of each other to it; all as zig-zag varints
//
// The trailer of a large state is padded with 0xff, because SQLite writes only the changed pages of
// a row that keeps its size.
//
// A block ends with its newest version, and may lack older ones: leat 0.2.0 ignores the index, and
// drops the trailer when it applies an event. A rebuild indexes all events.
//
// The index takes about 4 bytes per event. To show an entity, the topic is scanned instead while
// the job has unread events, or while a parked record blocks the entity.
#ifndef LEAT_OPERATORS_ENTITIES_EVENT_INDEX_H
#define LEAT_OPERATORS_ENTITIES_EVENT_INDEX_H

#include "operators/entities/entity_state.h"
#include "runtime/engine/entities/decider.h"

struct event_index {
    struct full_block *unwritten; // newest first
    struct arena arena;           // holds them until the end of the step
};

// Advances s->body to the next version, whose event has this sequence number.
void event_index_append(struct event_index *x, struct entity_state *s, int64_t sequence);
int event_index_flush(struct event_index *x, struct keyed *k, struct err *e) LEAT_CHECKED;
// Frees the memory of the step.
void event_index_clear(struct event_index *x);
// Fills in a page, between steps.
int event_index_read(struct entity_state *s, struct event_page *page, struct err *e) LEAT_CHECKED;

#endif
