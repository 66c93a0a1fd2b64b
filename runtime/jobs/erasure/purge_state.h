// SPDX-License-Identifier: Apache-2.0
//
// The state machine of a purge, and its stored form. There is no I/O here. erasure.h has
// the transitions.
//
// The job stores who began a purge and why. So does the audit log, if the server has
// authentication.
#ifndef LEAT_JOBS_ERASURE_PURGE_STATE_H
#define LEAT_JOBS_ERASURE_PURGE_STATE_H

#include "runtime/jobs/erasure/purge_report.h"

// The numbers are stored with the lines of a report.
enum purge_stage {
    PURGE_NONE,
    PURGE_CHECK,
    PURGE_VERSIONS,
    PURGE_ROWS,
    PURGE_TOPICS,
    PURGE_DATABASE,
    PURGE_COPIES,
    PURGE_DONE,
    PURGE_FAILED,
    PURGE_PREVIEWED,
};

enum purge_event_kind { PURGE_ON_FINISHED, PURGE_ON_FAILED, PURGE_ON_INTERRUPTED, PURGE_ON_CODE };

enum { PURGE_KEY_SIZE = 65, PURGE_REASON_SIZE = 1001 };

// A zeroed state means that there has been no purge.
struct purge_state {
    enum purge_stage stage;
    bool is_preview;
    int64_t id, through, commands_end; // as in struct purge
    int64_t n_erasures;                // the pending erasures that it covers
    int64_t started, ended;            // wall-clock times, or 0
    int64_t code;                      // a checksum of the job's code
    bool has_repeated;                 // a stage was repeated, so counts may be too low
    char key[PURGE_KEY_SIZE];          // the idempotency key of its request, or ""
    char by[256], reason[PURGE_REASON_SIZE];
    char error[ERR_TEXT_MAX]; // why it has failed, or why its stage is repeated
    char waiting[ERR_TEXT_MAX];
    int64_t done, total; // the progress of the stage
    struct purge_report report;
};

static inline bool purge_stage_is_open(enum purge_stage stage)
{
    return stage >= PURGE_CHECK && stage < PURGE_DONE;
}

const char *purge_stage_name(enum purge_stage stage);
// Returns the stage that follows an open one.
enum purge_stage purge_step(enum purge_stage stage, enum purge_event_kind event, bool is_preview);

// Appends the fields of the state, without its report.
void purge_state_write(const struct purge_state *s, struct buf *out);
// Appends the whole state as a JSON object.
void purge_state_encode(const struct purge_state *s, struct buf *out);
// Replaces `s` by the state in `json`. `by_stage` is as for purge_report_read.
int purge_state_decode(struct purge_state *s, struct bytes json, bool by_stage,
                       struct err *e) LEAT_CHECKED;

#endif
