// SPDX-License-Identifier: Apache-2.0
//
// Turns a JSON Web Token (RFC 7519) into a verified end user. The verifier holds the public keys of
// one identity provider and a bounded cache of verified tokens. It does no I/O and never waits.
// All functions are thread-safe.
#ifndef LEAT_AUTH_JWT_VERIFIER_H
#define LEAT_AUTH_JWT_VERIFIER_H

#include "runtime/record/value.h"

enum {
    JWT_BYTES_MAX = 8000,
    JWT_SUBJECT_BYTES_MAX = 251, // with "Jwt:" before it, the longest name of a principal
    JWT_LEEWAY_MS = 5000,        // the difference of clocks that `exp` and `nbf` allow
    JWT_CACHE_BYTES_MAX = 16 << 20,
    JWT_FETCH_PERIOD_MS = 5 * 60 * 1000, // the time between regular fetches of a URL
    JWT_FETCH_GAP_MS = 2000,             // the least time between any two fetches of a URL
    JWT_WAIT_MS = 8000,                  // the longest time that a request waits for keys
};

struct clock;
struct jwt_settings;
struct jwt_verifier;
struct wakeup;

// What keeps a verified token valid. It is a plain value that may be copied.
struct jwt_login {
    int64_t expires_ms; // the wall time from which the token is refused: `exp` and the leeway
    uint64_t key;       // identifies the key that has signed the token
};

struct jwt_user {
    struct jwt_login login;
    struct bytes subject; // `sub`: UTF-8 without control characters, not empty, followed by a NUL
    struct value claims;  // a VALUE_DOC_OBJECT, whose `s` is the JSON text (record/json_get.h)
};

// Creates a verifier without keys, which signals `fetcher` when a fetch becomes due earlier. The
// arguments must outlive it.
struct jwt_verifier *jwt_verifier_new(const struct jwt_settings *settings, struct clock *clock,
                                      struct wakeup *fetcher);
void jwt_verifier_free(struct jwt_verifier *v);

// Returns whether a bearer token has the form of a JWT, which none of leat's own tokens has.
bool jwt_has_form(struct bytes token);

// Verifies the token of a request that has arrived at the monotonic time `arrived_ms`. `out` points
// into the arena. The error's text is for the client. Fails with:
//
//   LEAT_EINVAL    the token is refused (401)
//   LEAT_ECONNECT  the provider's keys could not be fetched (503)
//   LEAT_EAGAIN    the keys are being fetched: call again shortly, with the same `arrived_ms`
int jwt_verify(struct jwt_verifier *v, struct bytes token, int64_t arrived_ms, struct arena *a,
               struct jwt_user *out, struct err *e) LEAT_CHECKED;
// Returns false once the token has expired or the provider has withdrawn its key.
bool jwt_login_is_valid(struct jwt_verifier *v, const struct jwt_login *login);
// Returns whether `auth.jwt.jobs` lists the job, or is not set.
bool jwt_may_reach_job(const struct jwt_verifier *v, struct bytes job);

// Returns the milliseconds until the keys must be fetched. After 0, the caller fetches them and
// calls jwt_keys_end_fetch.
int64_t jwt_keys_begin_fetch(struct jwt_verifier *v);
// Takes the text of the key set, or BYTES_NULL with the reason in `e`. Fails unless the text has a
// usable key. `e` must not be NULL.
int jwt_keys_end_fetch(struct jwt_verifier *v, struct bytes text, struct err *e) LEAT_CHECKED;
// Returns the sentence of the problem `keys-unreachable`, or NULL.
const char *jwt_keys_problem(struct jwt_verifier *v, struct arena *a);

#endif
