// SPDX-License-Identifier: Apache-2.0
//
// Renders queued HTTP requests again from their records, with the job's current code. A retry may
// be stored while no code is loaded, so it only marks the delivery. The job handles marks before
// it sends anything: in the transaction of the action, or else in its first turn.
//
//   state    event                                         next state
//   parked   a retry of the same value                     due, with the same id and bytes
//   parked   a retry of another value, or with `render`    marked: next_at is -render_scope
//   marked   all requests of its scope can be rendered     due; each changed request has a new id
//   marked   one of them cannot                            parked; none is changed
//   marked   a restart, a switch or a plain retry          marked
//
// A marked delivery keeps its flag `parked`, so neither the window nor leat 0.2.0 sends it.
// The deliveries behind a parked one have not been sent, so their new ids cause no duplicates.
//
// A request cannot be rendered if the new code reads $old and the delivery lacks it: $old is stored
// only for deletions and for code that reads it. A delivery that gets another key keeps its place
// in the order of the old one, under which its reply is published too.
//
// If a request cannot be rendered, the command fails with the reason, and changes none of the
// records that it has submitted together. The message of a parked delivery says if the current code
// would build another request. `leat dlq show --json` has the queued one in `request`.
#ifndef LEAT_ENGINE_SINKS_DELIVERY_RENDER_H
#define LEAT_ENGINE_SINKS_DELIVERY_RENDER_H

#include "runtime/engine/delivery.h"

struct job;

// Handles the marks of all sinks, in the open transaction of an action, which a refusal fails.
int delivery_render_marked(struct job *j, int64_t now, struct err *e) LEAT_CHECKED;
// Does so in a transaction of its own, if there are any. A refusal goes to the dead letter.
int delivery_render_stored(struct job *j, struct err *e) LEAT_CHECKED;
// Tests whether the current code renders another request. The open transaction runs no record.
bool delivery_is_outdated(struct job *j, const struct delivery *d);

#endif
