// SPDX-License-Identifier: Apache-2.0
//
// Renders the HTTP request for one change, as a stateless function of its event. A deletion has a
// nil value, its key, and its old row if that is known.
//
// This is where a record's data enters a request, so the guards are here. A record supplies only
// whole path segments, query values and header values, and is parked if one of them could be read
// as anything else.
#ifndef LEAT_OPERATORS_SUPPORT_HTTP_RENDER_H
#define LEAT_OPERATORS_SUPPORT_HTTP_RENDER_H

#include "operators/operators.h"
#include "runtime/engine/sinks/delivery_record.h"
#include "runtime/plan/sinks/plan_http_settings.h"

enum { METHOD_POST, METHOD_PUT, METHOD_PATCH, METHOD_DELETE, METHOD_GET };

extern const char *const http_methods[];

struct http_renderer {
    struct operator *op;
    const struct plan_http *settings;
    bool gets_changes;        // as from plan_sink_syncs_rows
    bool describes_deletions; // whether deletions get the headers for the key and the operation
    bool describes_upserts;   // whether the other requests do
    bool gets_windows;        // whether key_raw may name the row of a window
    bool keeps_plain;         // whether an unchanged record of text or bytes is the body
    struct buf words;         // the rest of the first line of `options`
    struct value key;         // the key of the current record, like the next buffers
    struct buf path, options, body;
    struct buf text; // the text of one value
    struct record_writer record;
};

void http_renderer_init(struct http_renderer *h, struct operator *o);
void http_renderer_deinit(struct http_renderer *h);
// Implements the hook `render`.
int http_render(struct http_renderer *h, struct event *ev, struct delivery_new *out,
                struct err *e) LEAT_CHECKED;
// Gives only the request's path, which is valid until the next call, and its key.
int http_address(struct http_renderer *h, struct event *ev, struct bytes *path, struct value *key,
                 struct err *e) LEAT_CHECKED;
// Renders the request, and queues it with its record. A derived change (sink_changes.h) ignores the
// option `id`, since the receiver would discard it as a repeat.
int http_deliver(struct http_renderer *h, struct event *ev, bool is_derived,
                 struct err *e) LEAT_CHECKED;

// Returns the format of the bodies that the settings ask for.
enum format http_format(const struct plan_http *s);
// Returns the format's media type, or NULL for JSON, which is the default.
const char *http_content_type(enum format f);

static inline size_t http_count_accepted(const struct plan_http *s)
{
    return s->accept.type == VALUE_ARRAY ? s->accept.array->n : 0;
}

// Removes and returns the next segment of a path, without its "/".
static inline struct bytes http_next_segment(const char **path)
{
    struct bytes segment = bytes_of(*path + 1, strcspn(*path + 1, "/?"));

    *path += 1 + segment.n;
    return segment;
}

static inline bool http_is_parameter(struct bytes segment)
{
    return bytes_starts(segment, BYTES_LIT(":"));
}

#endif
