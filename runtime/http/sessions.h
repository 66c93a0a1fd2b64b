// SPDX-License-Identifier: Apache-2.0
//
// The sessions of the web console, without I/O or locks.
//
//   free ──sessions_offer──► offered ──sessions_redeem──► open
//     ▲                         │ 60 s                      │ 12 h, 1 h without use, or logging out
//     └─────────────────────────┴───────────────────────────┘
//
// When all places are taken, an offer takes the one that would expire first.
#ifndef LEAT_HTTP_SESSIONS_H
#define LEAT_HTTP_SESSIONS_H

#include "runtime/base/bytes.h"

enum { SECRET_SIZE = 65, SESSIONS_MAX = 32, SESSION_CODE_MS = 60 * 1000 };
enum { SESSION_IDLE_MS = 3600 * 1000, SESSION_MS = 12 * 3600 * 1000 };

struct console_session {
    char code[SECRET_SIZE], cookie[SECRET_SIZE], token[SECRET_SIZE]; // "" when there is none
    int64_t expires, expires_at_last;
};

struct sessions {
    struct console_session places[SESSIONS_MAX];
};

// Makes 256 random bits as hexadecimal text.
void secret_make(char out[SECRET_SIZE]);
// Takes as long for a wrong secret as for the right one. NULL and "" match nothing.
bool secret_matches(const char *given, const char *secret);

const struct console_session *sessions_offer(struct sessions *s, int64_t now);
// Uses up a code; NULL if it is not valid. A browser has one cookie for all its tabs, so one that
// has a `cookie` of an open session joins that session. `cookie` may be NULL.
const struct console_session *sessions_redeem(struct sessions *s, const char *code,
                                              const char *cookie, int64_t now);
// The open session with that cookie, or NULL. This counts as a use.
struct console_session *sessions_find(struct sessions *s, const char *cookie, int64_t now);

#endif
