// SPDX-License-Identifier: Apache-2.0
//
// An index scan for a page of one entity's events. The job's index gives their sequence numbers
// (engine/entities/event_page.h), and each record that is found is checked against its version.
//
// In the embedded broker, sequence numbers are offsets. On an external cluster, transaction markers
// take offsets too, so an event is at least as far ahead as its number says. The reader advances by
// that distance until it arrives.
#ifndef LEAT_API_INDEXED_EVENTS_H
#define LEAT_API_INDEXED_EVENTS_H

#include "runtime/browse/topic_search.h"

enum { ENTITY_EVENTS_MAX = 1000, ENTITY_PAGE_BYTES = 8 << 20 };

struct hosted_job;

struct events_query {
    struct hosted_job *job;
    const char *topic;
    struct bytes entity;
    struct search_query search; // its key is the entity's id
};

struct event_reader {
    // Returns 1 and the first committed record in [offset, high), 0 if there is none, or an error.
    int (*read)(struct event_reader *r, int64_t offset, struct arena *a, struct event *ev,
                struct bytes *value);
    int64_t low, high; // the offsets [low, high) are left to search
};

// Appends the fields of a page to an open JSON object. If the index or the topic does not have the
// events, it appends nothing and returns false; a scan then finds them, or reports the error.
bool indexed_events_put(const struct events_query *q, struct event_reader *r, struct buf *out);
// Does the same for a topic of the embedded broker.
bool indexed_events_put_local(const struct events_query *q, struct broker *b,
                              const struct broker_topic *t, struct buf *out);
// Appends the fields after `items`, for a search that has moved r->high down from `top`.
void event_reader_put_state(const struct event_reader *r, int64_t top, struct buf *out);

#endif
