// SPDX-License-Identifier: Apache-2.0
//
// Helpers for writing the OpenAPI document.
#ifndef LEAT_HTTP_OPENAPI_TEXT_H
#define LEAT_HTTP_OPENAPI_TEXT_H

#include "runtime/record/json_put.h"

// The security of an operation with `allow`, and the description of a parameter that a claim fills.
#define OPENAPI_END_USERS "'security':[{'token':[]},{'user':[]}]"
#define OPENAPI_CLAIM_FORMAT "an end user omits it, and the claim %s fills it"

// Appends the text `json`, replacing each ' by ", so that C literals need no escaped quotes.
static inline void put(struct buf *out, const char *json)
{
    if (*json != '}' && *json != ']') {
        json_put_name(out, NULL);
    }
    for (; *json != 0; json++) {
        buf_append_byte(out, *json == '\'' ? '"' : (uint8_t)*json);
    }
}

// Opens the OpenAPI path item of a route: "/a/:b" becomes "/a/{b}". Patterns need no escaping.
static inline void open_path(struct buf *out, const char *pattern)
{
    put(out, "\n'");
    for (const char *p = pattern; *p == '/';) {
        int n = (int)strcspn(++p, "/");

        if (*p == ':' || *p == '*') {
            buf_printf(out, "/{%.*s}", n - 1, p + 1);
        } else {
            buf_printf(out, "/%.*s", n, p);
        }
        p += n;
    }
    buf_append_str(out, "\":{");
}

#endif
