// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/credential_header.h"

#include <string.h>

#include "runtime/base/base64.h"

static enum credential_scheme parse_basic(struct bytes encoded, struct credential_header *out)
{
    struct arena arena = {0};
    struct bytes pair;
    bool decoded = base64_read(encoded, &arena, &pair);
    const uint8_t *colon = decoded ? memchr(pair.p, ':', pair.n) : NULL;

    ASSERT(pair.n < sizeof out->decoded);
    if (colon != NULL) {
        memcpy(out->decoded, pair.p, pair.n);
        out->decoded[pair.n] = 0;
        out->user = bytes_of(out->decoded, (size_t)(colon - pair.p));
        out->secret = bytes_of(out->decoded + out->user.n + 1, pair.n - out->user.n - 1);
    }
    explicit_bzero((void *)(uintptr_t)pair.p, pair.n);
    arena_deinit(&arena);
    return colon != NULL ? CREDENTIAL_BASIC : CREDENTIAL_MALFORMED;
}

void credential_header_parse(const char *value, struct credential_header *out)
{
    out->scheme = value == NULL ? CREDENTIAL_ABSENT : CREDENTIAL_MALFORMED;
    out->user = out->secret = BYTES_NULL;
    if (value == NULL || strnlen(value, CREDENTIAL_HEADER_BYTES_MAX) == CREDENTIAL_HEADER_BYTES_MAX)
        return;
    struct bytes scheme = bytes_of(value, strcspn(value, " "));
    struct bytes rest = bytes_str(value + scheme.n + strspn(value + scheme.n, " "));

    if (rest.n > 0 && bytes_eq_nocase(scheme, "Bearer")) {
        out->scheme = CREDENTIAL_BEARER;
        out->secret = rest;
    } else if (rest.n > 0 && bytes_eq_nocase(scheme, "Basic")) {
        out->scheme = parse_basic(rest, out);
    }
}

void credential_header_wipe(struct credential_header *h)
{
    if (h->scheme == CREDENTIAL_BASIC)
        explicit_bzero(h->decoded, h->user.n + 1 + h->secret.n);
}
