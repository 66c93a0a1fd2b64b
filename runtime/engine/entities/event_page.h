// SPDX-License-Identifier: Apache-2.0
//
// A lookup in the index of an entity's events (operators/entities/event_index.h).
#ifndef LEAT_ENGINE_ENTITIES_EVENT_PAGE_H
#define LEAT_ENGINE_ENTITIES_EVENT_PAGE_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

struct job;

// An entity's last events before a sequence number. That of an imported event is its offset.
struct event_page {
    struct bytes entity, id;
    int64_t before;
    int64_t n;          // in: the most events; out: their count, or 0 unless all are indexed
    int64_t version;    // out: the version of the first
    int64_t *sequences; // out: their sequence numbers, oldest first
};

// Fills in the page. Call it on the job's thread, between turns.
int job_entity_events(struct job *j, struct event_page *page, struct err *e) LEAT_CHECKED;

#endif
