// SPDX-License-Identifier: Apache-2.0
//
// A checkpoint of the wall clock, by which a server notices that it starts much later than it last
// ran. That is a long downtime or a wrong clock, and is treated like a jump (base/clock_jump.h).
//
// The marker file `clock` has three numbers of milliseconds: the time by the earlier clock, the
// jump that is in doubt, and what is left of its hold. So a restart neither ends nor renews a hold.
// The file is advisory: without a valid one, the clock is trusted. Only the main thread uses it.
//
// The log gives the length of any stop of two hours or more.
#ifndef LEAT_SERVER_LAST_KNOWN_TIME_H
#define LEAT_SERVER_LAST_KNOWN_TIME_H

#include <stdint.h>

struct last_known_time {
    const char *data_dir;
    int64_t ahead_ms; // the jump that the file has
    int64_t due_ms;   // the monotonic time of the next write
    bool is_kept;     // the server has started, and keeps the file up to date
};

// Reads the file, and starts clock_jump_of_process.
void last_known_time_load(struct last_known_time *t, const char *data_dir);
// Records steps of the clock. Writes the file every hour, and when the doubt has changed. The
// server must hold the directory's lock.
void last_known_time_tick(struct last_known_time *t);
// Stores what is left of a hold, if the server has started.
void last_known_time_close(struct last_known_time *t);

#endif
