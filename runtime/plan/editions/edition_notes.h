// SPDX-License-Identifier: Apache-2.0
//
// Describes what a job's edition means for that job, for `leat check`, `leat plan` and the log.
#ifndef LEAT_PLAN_EDITIONS_EDITION_NOTES_H
#define LEAT_PLAN_EDITIONS_EDITION_NOTES_H

#include "runtime/plan/plan.h"

struct edition_note {
    const struct edition_note *next;
    const char *rule; // its name
    bool is_warning;
    const char *text; // "FILE:LINE: ..."
};

// Lists the rules of newer editions that would affect the job.
const struct edition_note *edition_notes(const struct plan *p, struct arena *a);
// Writes the result of edition_notes as the field "edition_notes".
void edition_notes_json(const struct plan *p, struct buf *out);
// Returns a warning if the job's edition was only assumed although it matters, or else NULL.
const char *edition_assumed_warning(const struct plan *p, struct arena *a);
// Returns the names of the rules that affect the job and differ between two editions, or "".
const char *edition_differences(const struct plan *p, int one, int other, struct arena *a);

#endif
