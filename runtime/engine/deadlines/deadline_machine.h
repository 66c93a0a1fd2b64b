// SPDX-License-Identifier: Apache-2.0
//
// The state machine that decides when a running job fires its processing-time timers, the
// deadlines. No I/O. A record that cancels a deadline may still be unread when the deadline is due.
// So deadlines fire in rounds, each after all input that existed at the round's clock.
//
//   state      event                                       effect           next
//   IDLE       a deadline is due, or a round is forced     note the clock   SURVEYING
//   SURVEYING  an input's end is older than that clock     ask for it       SURVEYING
//   SURVEYING  all ends are newer                          note the ends    READING
//   READING    the job has read to those ends              begin the round  READING
//   READING    a step has begun the round                                   FIRING
//   SURVEYING, nothing is due at the clock any more, and                    IDLE
//   READING    the round is not forced, or has timed out
//   FIRING     always                                      fire, not read   FIRING
//   FIRING     no deadline up to the clock is left                          IDLE
//
// A round is forced before a switchover, so that the new version fires in shadow mode what is
// overdue only by its own code. The switchover does not wait long for a job that lags.
#ifndef LEAT_ENGINE_DEADLINES_DEADLINE_MACHINE_H
#define LEAT_ENGINE_DEADLINES_DEADLINE_MACHINE_H

#include <stdint.h>

enum { DEADLINE_FORCED_MS = 1000, DEADLINE_POLL_MS = 50 };

enum deadline_state { DEADLINES_IDLE, DEADLINES_SURVEYING, DEADLINES_READING, DEADLINES_FIRING };

// A zeroed struct is the initial state.
struct deadline_machine {
    enum deadline_state state;
    int64_t clock;           // the wall-clock time up to which the round fires
    int64_t noted_ms;        // the monotonic time at which `clock` was read
    bool forced;             // a round is wanted even if no deadline is due
    int64_t forced_until_ms; // with `forced`: the monotonic time at which that wish expires
};

struct deadline_facts {
    int64_t wall, mono_ms;
    int64_t first;   // the time of the job's first deadline; INT64_MAX: it has none
    int64_t ends_ms; // the inputs' known ends cover all that arrived before this monotonic time
    bool read_ends;  // the job has read to the noted ends
};

enum deadline_effect {
    DEADLINE_DO_NOTHING,
    DEADLINE_DO_SURVEY,    // ask the inputs for their ends
    DEADLINE_DO_NOTE_ENDS, // note the inputs' ends, and call deadline_step again
    DEADLINE_DO_BEGIN,     // take a step, and call deadline_begin in it
    DEADLINE_DO_FIRE,      // take a step that goes on firing
};

enum deadline_effect deadline_step(struct deadline_machine *m, const struct deadline_facts *f);
// Asks for a round at the present time.
void deadline_force(struct deadline_machine *m, int64_t mono_ms);
// Enters FIRING for a round with this clock, which may also be one from the journal.
void deadline_begin(struct deadline_machine *m, int64_t clock);
void deadline_finish(struct deadline_machine *m);
// Returns after how many ms deadline_step is to be called again, or INT64_MAX.
int64_t deadline_wait_ms(const struct deadline_machine *m, int64_t wall, int64_t first);

#endif
