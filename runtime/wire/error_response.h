// SPDX-License-Identifier: Apache-2.0
//
// Builds a generic error response for any API. If the response has no top-level error code, it
// lists the request's items (topics, partitions, groups) with the code on each.
#ifndef LEAT_WIRE_ERROR_RESPONSE_H
#define LEAT_WIRE_ERROR_RESPONSE_H

#include "runtime/wire/wire.h"

struct wire_error {
    int16_t code;
    struct bytes message; // the text for each error_message field, or null to leave them alone
    bool on_items;        // the items get the code even if the response has a top-level one
};

// Returns the response, which is allocated in the arena and borrows from `body` and the message.
void *wire_error_response(const struct wire_request *q, const void *body, struct wire_error error,
                          struct arena *a);

#endif
