// SPDX-License-Identifier: Apache-2.0
//
// Dry run: reports what a running job would do with one record. See dry_run.c.
#ifndef LEAT_ENGINE_MODES_DRY_RUN_H
#define LEAT_ENGINE_MODES_DRY_RUN_H

#include "runtime/engine/job.h"

// The maximum number of notes kept per operator, and the maximum JSON size of a value in a note.
enum { DRY_NOTES_MAX = 8, DRY_VALUE_BYTES_MAX = 16384 };

enum dry_kind {
    DRY_PASSED,    // an operator emitted an event on its output port `name`
    DRY_ROW,       // a row of the table `name` was written, or deleted if there is no value
    DRY_EXPIRED,   // like DRY_ROW, but the row had already expired at `time`
    DRY_PUBLISHED, // a record goes to the topic `name`
    DRY_NO_ROW,    // a lookup found no row with the key in the table `name`
    DRY_LATE,      // an event was late: its `time` is before `watermark`; `name` is a verb
    DRY_SKIPPED,   // :match has no case for the record type in `value`
    DRY_FAILED,    // the record failed; `name` is the error message
    DRY_KINDS
};

struct dry_note {
    enum dry_kind kind;
    const char *name;
    const char *key, *value, *old; // the key, new value and old value as JSON; each may be NULL
    int64_t time, watermark;
};

struct dry_node {
    bool reached;
    int64_t counts[DRY_KINDS]; // the number of observations of each kind, even if not kept
    struct dry_note notes[DRY_NOTES_MAX + DRY_KINDS];
    int n_notes;
};

struct dry_run {
    // The caller sets these fields, and zeroes the others.
    struct arena *arena; // memory for the results
    struct bytes topic;
    int32_t partition;
    struct batch_record record;
    int64_t now;

    struct dry_node *nodes; // the observations at each plan node
    int64_t blocked_by;     // the id of the parked record that locks the key; 0: none
    int64_t time;           // the record's event time; INT64_MIN: it could not be read
    int64_t tables_time;    // the watermark against which table rows expire
};

// Runs the record and rolls everything back. Call it on the job's thread, outside of job_turn. A
// failing record is a result, not an error. LEAT_EBUSY: the job cannot accept a record now.
int dry_run(struct job *j, struct dry_run *d, struct err *e) LEAT_CHECKED;

#endif
