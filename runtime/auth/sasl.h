// SPDX-License-Identifier: Apache-2.0
//
// The server's side of a SASL exchange (RFC 4422) as a step function: a client's token goes in, and
// a challenge, a verdict or a password to check comes out. It does no I/O and never blocks.
//
//   mechanism   token          result
//   PLAIN       the only one   SASL_CHECK_PASSWORD; a verdict for the admin token or bad syntax
//   SCRAM       client-first   SASL_CHALLENGE, also for an unknown user; SASL_REFUSED if malformed
//               client-final   SASL_ACCEPTED or SASL_REFUSED
//
// An unknown user's challenge has a salt that is derived from the name and the server's secret. It
// is the same each time, like a real one, so the exchange does not reveal which users exist.
#ifndef LEAT_AUTH_SASL_H
#define LEAT_AUTH_SASL_H

#include "runtime/auth/password_check.h"
#include "runtime/auth/scram.h"
#include "runtime/base/listener_config.h"

enum sasl_mechanism { SASL_SCRAM_SHA_256, SASL_SCRAM_SHA_512, SASL_PLAIN, SASL_MECHANISMS };

const char *sasl_mechanism_name(enum sasl_mechanism mechanism);
// Returns whether a listener offers the mechanism.
bool sasl_is_offered(const struct listener_config *listener, enum sasl_mechanism mechanism);

enum sasl_result {
    SASL_CHALLENGE,      // send `reply`, and step again with the next token
    SASL_CHECK_PASSWORD, // pass `password` to the password checker, whose verdict is final
    SASL_ACCEPTED,       // send `reply`; the client is `principal`
    SASL_REFUSED,        // `reason` says why
};

// One exchange. The caller sets the first group of fields and zeroes the others. Its strings are
// borrowed.
struct sasl {
    enum sasl_mechanism mechanism;
    struct authorizer *users;
    const char *host;        // the client's IP address
    const char *admin_token; // the password of User:leat from loopback, or NULL
    bool token_only;         // whether only the admin token is accepted

    struct buf reply;
    struct bytes user;              // the claimed user, or null; for PLAIN it points into the token
    struct password_login password; // the strings point into the token
    struct principal principal;
    const char *reason; // a constant string for the server's log; it must not reach the client

    struct scram scram;
    int n_steps;
    bool ended;
};

// Processes the client's next token. Only SASL_CHALLENGE allows another step.
enum sasl_result sasl_step(struct sasl *s, struct bytes token) LEAT_CHECKED;
void sasl_deinit(struct sasl *s);

#endif
