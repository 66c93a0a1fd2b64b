// SPDX-License-Identifier: Apache-2.0
//
// The list of events, with their effects, that `leat why` and `leat replay` print. If a batch of
// events is rolled back and processed again, its events are listed only once.
#ifndef LEAT_JOBS_REPLAY_EVENT_LIST_H
#define LEAT_JOBS_REPLAY_EVENT_LIST_H

#include "runtime/jobs/replay/rerun_steps.h"

enum { EVENT_LIST_LIMIT_DEFAULT = 100 };

struct event_list {
    bool json;
    bool keeps_last; // keep the last `limit` events instead of the first
    int64_t limit;
    struct buf item; // the event being written: an open JSON object, or text lines
    char **items;
    size_t n, cap, n_committed;
    size_t bytes; // the length of all items
    int64_t omitted, omitted_committed;
};

// Frees the events. The list can be reused.
void event_list_clear(struct event_list *a);
// Starts the list entry for the event `x`. `x` is NULL if only the clock has advanced.
void event_list_begin(struct event_list *a, const struct rerun *r,
                      const struct step_replay_entry *x);
void event_list_end(struct event_list *a);
// Adds a copy of a finished entry.
void event_list_add(struct event_list *a, const char *item);
void event_list_step_over(struct event_list *a, bool committed);
// Writes the fields "events" and "left_out". Without `json`, each event is a string of lines.
void event_list_put_json(const struct event_list *a, struct buf *out);
// Appends a value as single-line JSON, or null if it has no JSON form.
void event_list_value(struct buf *out, const struct value *v);

#endif
