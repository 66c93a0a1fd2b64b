// SPDX-License-Identifier: Apache-2.0
//
// Protects data that expires by age from a wall clock that is suddenly ahead. A step shows as a
// change of the wall clock's lead over the monotonic clock, or at the start as a gap since the last
// time that the data directory knows (server/last_known_time.h). Either clock may be right, so the
// earlier one counts for a day: whatever deletes by age compares with clock_jump_expiry_time.
//
// Retention knows more, and its broker records each step itself (partition_retention.c):
//
//   a segment was last appended to   after a step ahead
//   by this process                  its age is known, and its time moves (partition_clock_moved)
//   by an earlier process            it is held like all other data (clock_jump_append_time)
//
// Between a step and its recording, no segment expires by age.
#ifndef LEAT_BASE_CLOCK_JUMP_H
#define LEAT_BASE_CLOCK_JUMP_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "runtime/base/clock.h"

enum {
    CLOCK_JUMP_MS_MIN = 5 * 60 * 1000,
    CLOCK_JUMP_HOLD_MS = 24 * 3600 * 1000,
    CLOCK_GAP_MS_MIN = 4 * 24 * 3600 * 1000, // below the default retention, above a long weekend
    CLOCK_DOUBT_TEXT_SIZE = 512,
};

// The kinds of data whose deletion is reported while it is held.
enum held_data {
    HELD_RECORDS,
    HELD_TOMBSTONES,
    HELD_OFFSETS,
    HELD_PRODUCERS,
    HELD_TRANSACTIONAL_IDS,
    HELD_COMMAND_RESULTS,
    HELD_VERSIONS,
    HELD_KINDS
};

struct clock_doubt {
    int64_t ahead_ms; // by how much the clock may be ahead, or 0
    int64_t left_ms;  // the time for which the earlier clock still counts
    bool is_from_start;
    unsigned held; // a bit for each kind of data that is kept only because of the doubt
};

// One thread records steps, and writes `lead_ms` last. Any thread may read, and add to `held`.
struct clock_jump {
    struct clock *clock;      // NULL until clock_jump_init
    _Atomic int64_t lead_ms;  // the wall clock minus the monotonic clock, after the last step
    _Atomic int64_t start_ms; // the time at which the process started, by the present wall clock
    _Atomic int64_t ahead_ms; // the sum of the steps that are still in doubt
    _Atomic int64_t until_ms; // the monotonic time at which that doubt ends
    atomic_bool is_from_start;
    atomic_uint held;
};

// Returns the server's instance for all that is outside the broker. Other commands never start it.
struct clock_jump *clock_jump_of_process(void);

void clock_jump_init(struct clock_jump *j, struct clock *clock);
// Begins with a doubt from before the start. Call it before other threads use `j`.
void clock_jump_resume(struct clock_jump *j, struct clock_doubt doubt);
// Returns the size of a step that has not been recorded, or 0. It is negative for a step back.
int64_t clock_jump_unrecorded(const struct clock_jump *j);
// Ends a doubt whose time is over, and records a step unless it is 0.
void clock_jump_record(struct clock_jump *j, int64_t step_ms);

// Returns the time that counts for deleting by age: `now_ms`, or the earlier clock's if that is in
// doubt. In this and the next two functions, `j` may be NULL.
int64_t clock_jump_expiry_time(const struct clock_jump *j, int64_t now_ms);
// Notes that data has expired by the wall clock, but not by the expiry time. Warns the first time.
void clock_jump_note_held(struct clock_jump *j, enum held_data what);
// Returns the time of a segment's last append, as retention must count it.
int64_t clock_jump_append_time(const struct clock_jump *j, int64_t appended_ms);

// Returns the present doubt, which includes a step that has not been recorded.
struct clock_doubt clock_jump_doubt(const struct clock_jump *j);
// Writes what is held and until when, and what to do, as sentences without the last full stop.
void clock_doubt_describe(const struct clock_doubt *d, char out[CLOCK_DOUBT_TEXT_SIZE]);

#endif
