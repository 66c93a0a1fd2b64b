// SPDX-License-Identifier: Apache-2.0
//
// Delayed acknowledgements, as in TCP. Published outputs and accepted deliveries leave the store
// with the next step if one is expected soon, which saves a transaction and a sync for each step.
// Replies and failures never wait, and neither does sending.
//
//   state    event                                     effect                 next
//   prompt   8 steps in a row, at most 50 ms apart                            steady
//   prompt   an acknowledgement                        its own transaction    prompt
//   steady   an acknowledgement                        it waits               steady
//   steady   a step that leaves no input unread        stores what waits      steady
//   steady   another step, 50 ms without one, a stop   stores what waits      prompt
#ifndef LEAT_ENGINE_OUTPUT_DELAYED_ACKS_H
#define LEAT_ENGINE_OUTPUT_DELAYED_ACKS_H

#include <stdint.h>

struct job;

// Counts a step. Call it before j->last_commit is updated.
void delayed_acks_stepped(struct job *j);
// Returns for how many more ms the results of deliveries may wait for a step, or 0.
int64_t delayed_acks_ms(const struct job *j);
// Returns the same for the relay's marks, which also wait while entities expect commands.
int64_t delayed_acks_relay_ms(const struct job *j);
// Stores what waits, before the job is closed. After a failure it is sent again.
void delayed_acks_flush(struct job *j);

#endif
