// SPDX-License-Identifier: Apache-2.0
//
// A parser of the Authorization header, for the schemes Bearer (RFC 6750) and Basic (RFC 7617).
//
// A 401 never asks for Basic, since a browser would then send the password with every request.
#ifndef LEAT_HTTP_CREDENTIAL_HEADER_H
#define LEAT_HTTP_CREDENTIAL_HEADER_H

#include "runtime/base/bytes.h"

// Limit CREDENTIAL_HEADER_BYTES_MAX (Security, bytes): Length from which the HTTP header
// `Authorization` is refused with status 401.
enum { CREDENTIAL_HEADER_BYTES_MAX = 8192 }; // a JWT with many claims takes several KiB

enum credential_scheme {
    CREDENTIAL_ABSENT,
    CREDENTIAL_MALFORMED, // an unknown scheme, or a value that is empty, invalid or too long
    CREDENTIAL_BEARER,
    CREDENTIAL_BASIC,
};

struct credential_header {
    enum credential_scheme scheme;
    struct bytes user;   // the user name of Basic
    struct bytes secret; // the token or the password, followed by a NUL
    uint8_t decoded[CREDENTIAL_HEADER_BYTES_MAX];
};

// Parses the header's value, which may be NULL. The result points into `value` or into itself.
void credential_header_parse(const char *value, struct credential_header *out);
// Erases a decoded password.
void credential_header_wipe(struct credential_header *h);

#endif
