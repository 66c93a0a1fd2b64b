// SPDX-License-Identifier: Apache-2.0
//
// Password verification for SASL PLAIN and HTTP Basic: PBKDF2 against the user's SCRAM credential,
// with a cache of recent successes.
//
// The cache holds keyed hashes, never passwords. An entry lasts PASSWORD_CACHE_MS, and does not
// match any more once the user's credential has changed. All functions are thread-safe.
#ifndef LEAT_AUTH_PASSWORD_CHECK_H
#define LEAT_AUTH_PASSWORD_CHECK_H

#include "runtime/auth/principal.h"
#include "runtime/base/clock.h"

enum {
    // Limit PASSWORD_CHECKS_MAX (Security, count): Passwords of PLAIN or HTTP Basic that are
    // checked at once, each with PBKDF2. Addresses with many failed logins come last, one at a
    // time. SCRAM costs the server only a few hashes.
    PASSWORD_CHECKS_MAX = 4,
    // Limit PASSWORD_CACHE_MS (Security, ms): Time for which a correct password of PLAIN or HTTP
    // Basic is cached as a keyed hash, unless the password is changed.
    PASSWORD_CACHE_MS = 10 * 60 * 1000,
};

struct password_checker;

// Creates a checker for the users of `users`, which must outlive it.
struct password_checker *password_checker_new(struct authorizer *users, struct clock *clock);
// Frees the checker. `c` may be NULL.
void password_checker_free(struct password_checker *c);

// A password as a client has presented it.
struct password_login {
    struct bytes user, password;
    const char *host; // the client's IP address, or NULL
};

// Both functions set `out` to the user's principal, with its credential, or to nobody.

// Returns whether this password was verified recently and is still the user's. It takes
// microseconds, so an event loop may call it. After false, call password_verify.
bool password_is_cached(struct password_checker *c, const struct password_login *login,
                        struct principal *out) LEAT_CHECKED;
// Returns whether the password is the user's. It blocks for tens of milliseconds, also for an
// unknown user, and waits while PASSWORD_CHECKS_MAX other calls run.
bool password_verify(struct password_checker *c, const struct password_login *login,
                     struct principal *out) LEAT_CHECKED;
// Returns whether `user` has a password. Only such a name may be logged after a failed login: any
// other may be a password that was typed into the wrong field.
bool password_user_exists(struct password_checker *c, struct bytes user);

#endif
