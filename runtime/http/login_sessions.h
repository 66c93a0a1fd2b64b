// SPDX-License-Identifier: Apache-2.0
//
// Login sessions of the web console in one process, without I/O or locks.
//
//   free ──sessions_offer──► offered ──sessions_redeem──► open
//     ▲                         │ 60 s                      │ 12 h, 1 h without use, or logging out
//     └─────────────────────────┴───────────────────────────┘
//
// If all session slots are in use, a new login code evicts the slot that would expire first. A
// principal other than the administrator has at most SESSIONS_PER_PRINCIPAL slots, and then evicts
// its own.
#ifndef LEAT_HTTP_LOGIN_SESSIONS_H
#define LEAT_HTTP_LOGIN_SESSIONS_H

#include "runtime/auth/shared_session.h"
#include "runtime/http/caller.h"

// Limit SESSIONS_MAX (Security, count): Console sessions that one server keeps, and at most 4 for
// each user or token.
enum { SESSIONS_MAX = 32 };

struct console_session {
    char code[SECRET_SIZE], cookie[SECRET_SIZE], token[SECRET_SIZE]; // secrets; "" if unset
    int64_t expires, expires_max;
    struct http_caller caller; // who has asked for the code, with the serial number of this session
};

struct sessions {
    struct console_session slots[SESSIONS_MAX];
    uint64_t last_serial;
};

// Generates 256 random bits as a hexadecimal string.
void secret_generate(char out[SECRET_SIZE]);
// Compares secrets in constant time. NULL and "" match nothing.
bool secret_matches(const char *given, const char *secret);

// Creates a login code for a session with the permissions of `caller`.
const struct console_session *sessions_offer(struct sessions *s, const struct http_caller *caller,
                                             int64_t now);
// Consumes a login code and returns its session, or NULL if the code is invalid. A browser's tabs
// share one cookie, so if `cookie` belongs to an open session of the same login, that session is
// reused. `cookie` may be NULL.
const struct console_session *sessions_redeem(struct sessions *s, const char *code,
                                              const char *cookie, int64_t now);
// Returns the open session with that cookie, or NULL. Resets the session's idle timeout.
struct console_session *sessions_find(struct sessions *s, const char *cookie, int64_t now);
// Returns whether the session with that serial number is open, without resetting its idle timeout.
bool sessions_is_open(const struct sessions *s, uint64_t serial, int64_t now);

#endif
