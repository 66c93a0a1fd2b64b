// SPDX-License-Identifier: Apache-2.0
//
// A principal, as in Kafka: who sends a request, and from which address. It is a plain value that
// may be copied. A zeroed principal is nobody, and enforced ACLs allow it nothing.
#ifndef LEAT_AUTH_PRINCIPAL_H
#define LEAT_AUTH_PRINCIPAL_H

#include "runtime/base/assert.h"
#include "runtime/base/bytes.h"

// Limit PRINCIPAL_NAME_MAX (Security, bytes): Length of a principal, including its type. That
// leaves 250 bytes after `User:` for the name of a user or the subject of a client certificate.
#define PRINCIPAL_NAME_MAX 255
#define PRINCIPAL_USER_PREFIX "User:"
#define PRINCIPAL_TOKEN_PREFIX "Token:"
#define USER_NAME_MAX (PRINCIPAL_NAME_MAX - (sizeof PRINCIPAL_USER_PREFIX - 1))
// The two reserved user names. No password or certificate logs in under them.
#define USER_ANONYMOUS "ANONYMOUS"
#define USER_LOCAL_ADMIN "leat"
#define USER_NAME_RULE                                                                             \
    "a user name has 1 to 250 bytes of UTF-8 without control characters, and is none of "          \
    "leat, ANONYMOUS and *"

struct authorizer;

struct principal {
    char name[PRINCIPAL_NAME_MAX + 1];  // "User:alice", "User:CN=billing,O=Shop" or "Token:shop"
    char alias[PRINCIPAL_NAME_MAX + 1]; // Kafka's spelling of a subject, if it differs; or ""
    char host[46];                      // the client's IP address as text, or "" if it is unknown
    bool super;                         // a super user, to whom ACLs do not apply
    // The serial number of the stored credential or token that the login used, or 0 for none.
    // Whoever checks the credential sets this; see authorizer_login_valid.
    uint64_t credential;
};

// In these functions `host` is an IP address without a port, or NULL if it is unknown.

// Sets `p` to "User:" and `user`, a super user if `a` is configured so. Returns false, and sets `p`
// to nobody, unless user_name_is_valid(user).
bool principal_init_user(struct principal *p, struct authorizer *a, struct bytes user,
                         const char *host) LEAT_CHECKED;
// Gives a user a second name, without "User:", whose ACLs and entry in `super` apply too. Ignores a
// name that is not valid, such as "".
void principal_set_alias(struct principal *p, struct authorizer *a, const char *user);
// Sets `p` to User:ANONYMOUS, for a client that did not authenticate.
void principal_init_anonymous(struct principal *p, struct authorizer *a, const char *host);
// Sets `p` to the super user User:leat, for a client that presented the token of admin.json.
void principal_init_local_admin(struct principal *p, const char *host);

// Returns the name without "User:", or null bytes if the principal is not a user.
struct bytes principal_user(const struct principal *p);
// Returns whether `user` is 1 to USER_NAME_MAX bytes of UTF-8 without control characters, and is
// not reserved.
bool user_name_is_valid(struct bytes user);

#endif
