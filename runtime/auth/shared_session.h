// SPDX-License-Identifier: Apache-2.0
//
// Console sessions as entries of a cluster's metadata, without I/O. Every change is one update of
// the authorizer's entries, which all nodes apply in the same order. So a code is redeemed once.
//
//   state     event                                     next
//   (none)    SHARED_OFFER                              offered, for 60 s
//   offered   SHARED_REDEEM                             open, for 1 h
//             the same, with a cookie of the same login closed; the cookie's session starts anew
//   open      SHARED_RENEW                              open, for 1 h, but at most 12 h in all
//             SHARED_CLOSE                              closed, for 60 s
//   any       another's SHARED_OFFER, once it has expired or to make room: (none)
//
// A code or cookie is an id, the time of its issue and 256 random bits, in hexadecimal. Only its
// hash is stored. The time lets a node tell a secret that may not have reached it yet from one that
// is gone, and the state `closed` does the same for a session that has ended soon after its issue.
//
// A node waits 2 s for a secret that may not have reached it, and then answers 503; from 30 s after
// the issue it answers 401. Each node compares times with its own clock. Use is recorded every 5
// minutes, so an idle session ends after 55 to 60.
//
// The value of an entry, with big-endian Unix times:
//
//   version 1   state 1   kind 1   expiry 8   latest expiry 8   hash 32   stamp 32   token 64
//   principal
//
// Logging out needs a majority, and otherwise fails with 503. A login is not shared, and is valid
// only on its node, if the cluster has no majority at the time, if it used a client certificate, or
// if its user or token has 4 sessions and has logged in within the last second.
#ifndef LEAT_AUTH_SHARED_SESSION_H
#define LEAT_AUTH_SHARED_SESSION_H

#include "runtime/auth/access_entry.h"

// These also apply to the sessions of a single process.
enum { SECRET_SIZE = 65, SESSIONS_PER_PRINCIPAL = 4 };
enum { SESSION_CODE_MS = 60 * 1000 };
enum { SESSION_IDLE_MS = 3600 * 1000, SESSION_MS = 12 * 3600 * 1000 };

enum {
    // Limit SHARED_SESSIONS_MAX (Security, count): Console sessions that the nodes of a cluster
    // share.
    SHARED_SESSIONS_MAX = 256,
    SHARED_SECRET_SIZE = 16 + 16 + SECRET_SIZE,
    SHARED_RENEWAL_MS = 5 * 60 * 1000, // the time after which a session in use is renewed
    SHARED_ARRIVAL_MS = 30 * 1000,     // the time in which a secret is expected on every node
    SHARED_EVICTION_MS = 1000,         // the age from which a principal may evict its own session
};

enum shared_login_kind { SHARED_ADMIN, SHARED_TOKEN, SHARED_USER };

// Who has logged in, and with what.
struct shared_login {
    enum shared_login_kind kind;
    char principal[PRINCIPAL_NAME_MAX + 1];
    uint8_t stamp[32]; // the id of a token's secret, or a hash of a user's credential
};

enum shared_state { SHARED_OFFERED, SHARED_OPEN, SHARED_CLOSED };

struct shared_session {
    uint64_t id; // its highest bit is set
    enum shared_state state;
    int64_t expires_ms, expires_max_ms;
    uint8_t hash[32];        // the hash of the code, and then of the cookie
    char token[SECRET_SIZE]; // the value of Leat-Token, which is useless without the cookie
    struct shared_login login;
};

static inline bool is_shared_session_id(uint64_t id)
{
    return id >> 63 != 0;
}

// Returns whether an entry, or the key of a removal, is well-formed.
bool shared_session_is_valid(struct access_entry entry);
// Finds the session in this state that a code or cookie belongs to. `secret` may be NULL. Fails
// with LEAT_EAGAIN if this node may not have applied it yet, and otherwise with LEAT_ENOTFOUND.
int shared_session_find(struct authorizer *a, const char *secret, enum shared_state state,
                        int64_t now_ms, struct shared_session *out) LEAT_CHECKED;
// Returns whether the session is open, and its login is still valid.
bool shared_session_is_open(struct authorizer *a, uint64_t id, int64_t now_ms);
// Returns whether a session that is being used needs SHARED_RENEW.
bool shared_session_is_due(const struct shared_session *s, int64_t now_ms);

// Describes the login of `p`. `t` is its token, if the kind is SHARED_TOKEN. Returns false if the
// user has not logged in with a stored password.
bool shared_login_init(struct shared_login *out, struct authorizer *a, enum shared_login_kind kind,
                       const struct principal *p, const struct token *t);
// Sets the principal, without a host, and for SHARED_TOKEN the token. Returns false once the
// token's secret or the user's password has been removed or changed.
bool shared_login_resolve(const struct shared_login *l, struct authorizer *a, int64_t now_ms,
                          struct principal *p, struct token *t);

struct shared_change {
    enum { SHARED_OFFER, SHARED_REDEEM, SHARED_RENEW, SHARED_CLOSE } event;
    int64_t now_ms;
    struct shared_login login; // for SHARED_OFFER
    const char *code, *cookie; // for SHARED_REDEEM; the cookie may be NULL
    uint64_t id;               // for SHARED_RENEW and SHARED_CLOSE

    // The results of SHARED_OFFER and SHARED_REDEEM.
    char secret[SHARED_SECRET_SIZE]; // the code or the cookie
    char token[SECRET_SIZE];
};

// Plans the `struct shared_change` at `arg`, as the `plan` of an access update. SHARED_REDEEM fails
// like shared_session_find, and SHARED_OFFER with LEAT_ELIMIT if the principal logs in too often.
int shared_session_plan(void *arg, struct authorizer *a, struct access_changes *out,
                        struct err *e) LEAT_CHECKED;

#endif
