// SPDX-License-Identifier: Apache-2.0
//
// Rate limiting of password guessing: a sliding window of failed logins per client address.
//
// An address is throttled while it has had LOGIN_FAILURES_MAX failures within LOGIN_WINDOW_MS. Its
// logins are then answered after LOGIN_THROTTLED_DELAY_MS, the successful ones too: otherwise a
// client would learn the result from the absence of a quick answer. The table holds
// LOGIN_ADDRESSES_MAX addresses, and evicts the one whose last failure is oldest. An IPv6 address
// counts as its /64 network. All functions are thread-safe.
#ifndef LEAT_AUTH_LOGIN_THROTTLE_H
#define LEAT_AUTH_LOGIN_THROTTLE_H

#include "runtime/base/clock.h"

enum {
    // Limit LOGIN_FAILURES_MAX (Security, count): Failed logins from one address within a minute,
    // on the Kafka and HTTP ports together. After that, every result for the address is delayed by
    // 1 s, even a success. An IPv6 address counts as its /64 network.
    LOGIN_FAILURES_MAX = 10,
    LOGIN_WINDOW_MS = 60 * 1000,
    LOGIN_FAILURE_DELAY_MS = 100,
    LOGIN_THROTTLED_DELAY_MS = 1000,
    // Limit LOGIN_ADDRESSES_MAX (Security, count): Addresses whose failed logins the server
    // remembers. It forgets the one whose last failure is oldest.
    LOGIN_ADDRESSES_MAX = 4096,
};

struct login_throttle;

struct login_throttle *login_throttle_new(struct clock *clock);
// Frees the table. `t` may be NULL.
void login_throttle_free(struct login_throttle *t);

// Records the result of a login from `address`, an IP address without a port. Returns the number
// of milliseconds by which the caller must delay its response; 0 only after a success.
int64_t login_throttle_record(struct login_throttle *t, const char *address, bool succeeded);
// Returns whether `address` is throttled. Such a client's password checks should yield to those of
// others, so that it cannot keep the workers busy.
bool login_is_throttled(struct login_throttle *t, const char *address);

#endif
