// SPDX-License-Identifier: Apache-2.0
//
// The entities of a purge's round, and their events. The event index locates those; if it lacks
// some, or the topic has other records too, the topic is scanned. The first 16 MiB stay in memory,
// and only the rest is read again. Foreign events that name an erased entity and precede its
// erasure are redacted too.
#ifndef LEAT_JOBS_ERASURE_ERASED_EVENTS_H
#define LEAT_JOBS_ERASURE_ERASED_EVENTS_H

#include "runtime/base/hashmap.h"
#include "runtime/jobs/erasure/erasure.h"
#include "runtime/log/read_committed_scan.h"

// The redaction of an entity's events up to a version.
struct coverage {
    struct coverage *earlier;    // one with other fields, or NULL
    const struct redaction *how; // shared by all that have the same fields
    int64_t version;
};

struct erased_entity {
    struct entity_fold fold;
    struct coverage *coverage;
    int64_t first_pending; // the version of its first pending erasure
    // The sequence number of the last such erasure whose event is redacted already, or -1.
    int64_t redacted_through;
    int64_t applied, found; // its version in the job, and that of its last located event
    int64_t next_offset;    // its other events are not before this offset
    bool is_replaced;       // whether the job has its new state
    int64_t failed_at;      // the first version that has failed in the trial, or 0
};

struct event_place {
    int64_t offset;
    int64_t version; // 0 for a foreign event from before the erasure, which is only redacted
    struct erased_entity *entity;
    int32_t epoch; // for redaction_order.epochs
};

struct erased_event {
    struct event_place at;
    struct batch_record original, redacted;
    struct event parsed; // the key and the headers of the original
};

struct erased_events {
    struct purge *purge;
    int64_t watermark;        // the job's, from before any event was located
    struct erasure *erasures; // ordered by sequence number
    struct erased_entity **entities;
    struct event_place *places; // those of each erased_events_locate are ordered by offset
    struct batch_record *cached;
    size_t n_erasures, n_entities, n_places, n_cached;
    size_t cap_erasures, cap_entities, cap_places, cap_cached;
    struct hashmap by_id, redactions;
    struct arena arena;
    struct arena scratch; // for the last event that was read
    struct slot *slot;
    struct scan scan;
};

static inline bool coverage_has(const struct coverage *c, const struct event_place *at)
{
    return c != NULL && at->version <= c->version;
}

struct batch_record erased_record_copy(const struct batch_record *r, struct arena *a);

struct erased_events *erased_events_new(struct purge *p);
void erased_events_free(struct erased_events *x);
// Copies the erasure, and adds its entity.
void erased_events_add(struct erased_events *x, const struct erasure *erasure);
// Appends the places of the events that the job has applied since the last call, except those of
// replaced entities. LEAT_ELIMIT from the first call: these entities are too many for one round.
int erased_events_locate(struct erased_events *x, struct err *e) LEAT_CHECKED;
// Orders all places by offset, as the functions below need after a second erased_events_locate.
void erased_events_sort(struct erased_events *x);
// Reads the event at places[i], which is valid until the next call.
int erased_events_read(struct erased_events *x, size_t i, struct erased_event *out,
                       struct err *e) LEAT_CHECKED;
// Returns the place with this offset, or NULL.
const struct event_place *erased_events_find(const struct erased_events *x, int64_t offset);
// Orders the redaction of all covered events.
int erased_events_submit(struct erased_events *x, struct err *e) LEAT_CHECKED;
// Returns the error for a node that fails on a redacted event. Only the line is taken from
// `message`, which may quote a value. `at` is NULL for a timer or a window.
int erased_events_refuse(struct erased_events *x, const struct event_place *at,
                         const struct plan_node *node, const char *message, struct err *e);

#endif
