// SPDX-License-Identifier: Apache-2.0
//
// Delayed acknowledgements, as in TCP. Published outputs leave the outbox with the next step if one
// is expected soon, which saves a transaction and a sync for each step. The results of sinks are
// not delayed, because a sink can be removed or get another key only while its queue is empty.
//
//   state    event                                     effect                 next
//   prompt   8 steps in a row, at most 50 ms apart                            steady
//   prompt   an acknowledgement                        its own transaction    prompt
//   steady   an acknowledgement                        it waits               steady
//   steady   a step that leaves no input unread        stores what waits      steady
//   steady   another step, 50 ms without one, a stop   stores what waits      prompt
//   steady   a waiter, a switch, a recovery            stores what waits      prompt
#ifndef LEAT_ENGINE_OUTPUT_DELAYED_ACKS_H
#define LEAT_ENGINE_OUTPUT_DELAYED_ACKS_H

#include <stdint.h>

struct job;

// Counts a step. Call it before j->last_commit is updated.
void delayed_acks_stepped(struct job *j);
// Ends the delay, because something may wait for an empty outbox.
void delayed_acks_hurry(struct job *j);
// Returns for how many more ms the relay's marks may wait for a step, or 0. They also wait while
// entities expect commands.
int64_t delayed_acks_relay_ms(const struct job *j);
// Stores what waits, before the job is closed. After a failure it is sent again.
void delayed_acks_flush(struct job *j);

#endif
