// SPDX-License-Identifier: Apache-2.0
//
// Formats a sink's response: as the record of a reply topic, or as the message of a dead letter.
//
// To fit the topic's max.message.bytes, `request`, `body` and `headers` become null in that order.
#ifndef LEAT_ENGINE_SINKS_DELIVERY_REPLY_H
#define LEAT_ENGINE_SINKS_DELIVERY_REPLY_H

#include "runtime/base/buf.h"
#include "runtime/engine/sink.h"

// Writes {id, status, headers, body, request} into the empty buffer `out`. A body that is not JSON
// becomes a string, in base64 if it is not UTF-8. To stay within `bytes_max`, the request, the body
// and the headers are replaced by null, in that order, and `truncated` is set.
void delivery_reply_write(const struct outcome *o, size_t bytes_max, struct buf *out);
// Returns the delivery's id if the value begins as such a reply does, and otherwise BYTES_NULL.
struct bytes delivery_reply_id(struct bytes value);
// Appends the reason of the failure, and the start of the response.
void delivery_failure_write(const struct outcome *o, struct buf *out);

#endif
