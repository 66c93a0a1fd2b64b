// SPDX-License-Identifier: Apache-2.0
//
// Authentication of a Kafka connection: the state machine of SASL (KIP-43, KIP-152), renewed logins
// (KIP-368) and client certificates. It sees each request before the request is dispatched.
//
//   state        request             result
//   NEW          ApiVersions         dispatched
//                SaslHandshake       EXCHANGING; for an unknown mechanism error 33, and closed
//                any other           closed; with a client certificate LOGGED_IN, and dispatched
//   EXCHANGING   a token             a challenge, or LOGGED_IN, or error 58 and closed
//                any other           error 34, and closed
//   LOGGED_IN    SaslHandshake v1    EXCHANGING, for the same user and mechanism
//                SaslAuthenticate    error 34
//                any other           dispatched; closed if it arrived after the login had expired
//
// After SaslHandshake v1 a token comes in a SaslAuthenticate request. After v0 it is a bare frame,
// which can carry no error. The session's principal is final once the state has been LOGGED_IN.
#ifndef LEAT_BROKER_LOGIN_H
#define LEAT_BROKER_LOGIN_H

#include "runtime/auth/login_throttle.h"
#include "runtime/auth/password_check.h"
#include "runtime/base/err.h"

enum {
    // Limit LOGIN_FRAME_BYTES_MAX (Security, bytes): Size of a Kafka request before the client has
    // logged in.
    LOGIN_FRAME_BYTES_MAX = 64 * 1024,
    // Limit LOGIN_DEADLINE_MS (Security, ms): Time in which a Kafka client must complete its login,
    // and each renewal of it.
    LOGIN_DEADLINE_MS = 30 * 1000,
    // Limit LOGIN_LINGER_MS (Security, ms): Time for which a Kafka connection stays open after a
    // refused login, so that the client can read the error. It closes sooner if the client sends
    // more.
    LOGIN_LINGER_MS = 1000,
    // Limit LOGIN_API_VERSIONS_MAX (Security, count): ApiVersions requests that a Kafka client may
    // send before it has logged in.
    LOGIN_API_VERSIONS_MAX = 8,
};

struct broker;
struct request;
struct session;

// --- the broker ---

// Creates what all logins share, unless nothing authenticates. Fails if GnuTLS is missing.
int logins_open(struct broker *b, struct err *e) LEAT_CHECKED;
void logins_close(struct broker *b);
// These two return objects for the HTTP port to share, or NULL if nothing authenticates.
struct password_checker *broker_password_checker(struct broker *b);
struct login_throttle *broker_login_throttle(struct broker *b);
// Closes the connections whose credential has been removed. It must be called on the loop.
void logins_close_revoked(struct broker *b);
// Closes the connections whose client certificate is now on a revocation list, even if they have
// also logged in with SASL. The loop calls it once a second.
void logins_close_revoked_certificates(struct broker *b);
// Records a client certificate that TLS has refused. It is the net's refusal hook.
void logins_audit_certificate(void *broker, const char *address, const char *why);

// --- a session ---

// Sets up a new connection: its principal, or its login if the listener authenticates. Returns a
// negative code if the connection must be refused.
int login_begin(struct session *s) LEAT_CHECKED;
void login_free(struct session *s);
// Returns whether the meaning of the next frame depends on requests that have not ended.
bool login_is_pending(const struct session *s);
bool login_expects_bare_token(const struct session *s);
// Returns whether the request may be dispatched. Otherwise the login ends it, now or later.
bool login_admits(struct request *r) LEAT_CHECKED;

#endif
