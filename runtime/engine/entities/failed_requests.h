// SPDX-License-Identifier: Apache-2.0
//
// A bounded log of failed requests. A request is a command that was sent over HTTP. Its failure is
// its result, which the caller gets in the response or at the Location of a 202, so the job owes
// nothing more. The row stays in _leat_parked. Until it is skipped, its `reason` is its sender:
//
//   sender     state             errors.limit   bulk retry   deleted without having run
//   any        retry, sequence   counts         as usual     never
//   produced   final             counts         runs         never
//   request    final             exempt         left out     by age, number and size
//   unknown    final             exempt         left out     never
//
// A retry by id moves a row to `retry`, and a newer command with its idempotency key replaces it.
// Release 0.2.0 marked no requests. What it has parked is `unknown` if it has a user and a key and
// no headers, as each of its requests has, because a producer can send the same. Only such a
// row needs a stored sender; for the others it is derived when they are read.
//
// Without RULE_FAILED_REQUESTS, every row is treated as `produced`.
// The exempt rows are listed here instead of in the lock table, so they cause no tracing either.
#ifndef LEAT_ENGINE_ENTITIES_FAILED_REQUESTS_H
#define LEAT_ENGINE_ENTITIES_FAILED_REQUESTS_H

#include "runtime/engine/store.h"

// Both exceed what can be waiting for a result (api/command_waiters.h).
// Limit FAILED_REQUESTS_MAX (Entities, count): Failed commands from HTTP requests that a job keeps
// parked. Beyond it, the oldest are deleted.
// Limit FAILED_REQUEST_BYTES_MAX (Entities, bytes): The size of the failed commands from HTTP
// requests that a job keeps parked. Beyond it, the oldest are deleted.
enum { FAILED_REQUESTS_MAX = 5000, FAILED_REQUEST_BYTES_MAX = 128 << 20 };

// A copy of what the rows say, oldest first. It starts zeroed.
struct failed_requests {
    struct failed_request *items;
    size_t n, cap;
};

// Returns the `reason` for a row that is being parked, or with `is_old` for a stored one that has
// none. Returns BYTES_NULL unless the row is a command.
struct bytes parked_command_sender(const struct parked_row *row, bool is_old);
// Tests whether the row is exempt in a job of this edition.
bool parked_is_failed_request(const struct parked_row *row, int edition);

void failed_requests_add(struct failed_requests *f, const struct parked_row *row);
void failed_requests_clear(struct failed_requests *f);

// The remaining functions need a step.

// Deletes the rows with this user and idempotency key, and an offset below `before`.
int failed_requests_drop(struct failed_requests *f, struct store *s, struct bytes user,
                         struct bytes key, int64_t before, struct err *e) LEAT_CHECKED;
// Deletes the requests that had failed by `until_ms`, and the oldest of those beyond the limits.
int failed_requests_trim(struct failed_requests *f, struct store *s, int64_t until_ms,
                         struct err *e) LEAT_CHECKED;

#endif
