// SPDX-License-Identifier: Apache-2.0
//
// Load shedding for requests that would wait, for a retry or behind a parked record. These count
// towards errors.limit, so they get only half of it:
//
//   parked records     a copy of the request is blocked   the request
//   below that half    either                             waits
//   otherwise          no                                 fails at once (failed_requests.h)
//   otherwise          yes                                is dropped, and gets the copy's result
#ifndef LEAT_ENGINE_ENTITIES_REQUEST_ADMISSION_H
#define LEAT_ENGINE_ENTITIES_REQUEST_ADMISSION_H

#include "runtime/engine/dlq/parking.h"

// Tests whether the new row is a request, and there is no room for it to wait.
bool request_must_not_wait(const struct parking *p, const struct parked_row *row);
// Returns 1 if a command with the row's user and idempotency key is blocked, 0 if not, or an error.
int request_is_blocked_already(const struct parking *p, const struct parked_row *row,
                               struct err *e) LEAT_CHECKED;

#endif
