// SPDX-License-Identifier: Apache-2.0
//
// A point in a job's history, as users specify it for time travel.
//
// A query at such a point has the tables, views and named queries that the job had then, but 'now'
// in SQL still means the present. A backup's path may end in @N, which excludes later backups.
#ifndef LEAT_JOBS_REPLAY_POINT_IN_TIME_H
#define LEAT_JOBS_REPLAY_POINT_IN_TIME_H

#include "projections/inspect/replay_file.h"
#include "runtime/engine/modes/step_replay.h"

#define POINT_FORMS                                                                                \
    "an event time (2026-03-01T12:00Z, 12:00 for today in UTC, -1h), a time of the server's "      \
    "clock (clock:12:00), a position (orders:0@12,1@7) or a commit (commit:41)"

enum point_kind {
    POINT_NONE,
    POINT_TIME,     // an event time: only records up to it are replayed
    POINT_CLOCK,    // the last commit up to a wall-clock time
    POINT_COMMIT,   // a commit, by number
    POINT_POSITION, // the first commit that had read up to the given offsets
};

struct point_in_time {
    enum point_kind kind;
    int64_t n;                      // the time in ms, or the commit number
    struct step_replay_position at; // for POINT_POSITION: each given offset plus 1
};

// Parses a point in time; a NULL `text` gives POINT_NONE. Returns LEAT_EUSAGE for bad syntax, and
// LEAT_ERANGE if the job has not reached that point.
int point_parse(struct replay_file *f, const char *text, struct point_in_time *out,
                struct err *e) LEAT_CHECKED;
// Returns whether `m`, a commit number or wall-clock time, is before commit span->commit.
bool point_precedes(const struct point_in_time *m, const struct commit_span *span);
const char *point_format_time(struct arena *a, int64_t ms);

static inline struct step_replay_position position_of(const struct commit_span *span)
{
    return (struct step_replay_position){span->offsets, span->n_offsets};
}

// Returns whether the offsets `is` have reached `goal` in every partition that `goal` lists.
bool position_covers(const struct step_replay_position *is,
                     const struct step_replay_position *goal);

#endif
