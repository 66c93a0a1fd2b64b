// SPDX-License-Identifier: Apache-2.0
//
// What purges know about a job's events: where erased values stay in them, and whether this
// database was searched before they were redacted. It is stored in _leat_numbers, since the values
// are unknown afterwards. numbers.def lists the entries under "purges".
//
// Once findings are lost or left out, every later version reports `unsearched`. A rebuild clears
// only what was computed from the erased fields, and the values cannot be learned again.
#ifndef LEAT_JOBS_ERASURE_EVENT_FINDINGS_H
#define LEAT_JOBS_ERASURE_EVENT_FINDINGS_H

#include "runtime/jobs/erasure/erased_events.h"

struct event_findings {
    struct purge *purge;
    struct hashmap stays;
    struct hashmap by_offset; // one of those for each event
    struct hashmap sampled;   // "ENTITY FIELD" of the samples that this purge has taken
    int64_t searched, searched_hashes, unsearched, failed_line;
    bool has_lost;
    bool has_redacted; // whether this purge covers any event
    struct arena arena;
};

// Call event_findings_deinit after a failure too.
int event_findings_load(struct event_findings *f, struct purge *p, struct err *e) LEAT_CHECKED;
void event_findings_deinit(struct event_findings *f);
// Finds the values in the redacted events, and drops the findings whose fields have become null.
int event_findings_search(struct event_findings *f, struct erased_events *x,
                          struct erased_values *values, struct err *e) LEAT_CHECKED;
// Tests whether the report names a field of this event.
bool event_findings_has(const struct event_findings *f, int64_t offset);
int event_findings_store(struct event_findings *f, struct err *e) LEAT_CHECKED;
void event_findings_note(struct event_findings *f);

#endif
