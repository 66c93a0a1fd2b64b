// SPDX-License-Identifier: Apache-2.0
//
// The subscribers of one live query, and what they have been sent. Not thread-safe.
#ifndef LEAT_SERVER_LIVE_LIVE_QUERY_SUBSCRIBERS_H
#define LEAT_SERVER_LIVE_LIVE_QUERY_SUBSCRIBERS_H

#include "runtime/server/live/live_query_rowset.h"
#include "runtime/server/live/live_query_delta_log.h"
#include "runtime/http/streaming_response.h"

// A live query's subscribers and current result. A zeroed struct has neither.
struct subscriber_set {
    struct http_stream **streams;
    size_t n, cap;
    int64_t n_events; // events sent, summed over all streams
    struct rowset rows;
    struct buf position;  // the job's input offsets when the query last ran
    uint64_t fingerprint; // a hash of `rows` and `version`
    int version;          // the job version that served the query
    bool keyless;         // a result had a duplicate key, so the key is no longer used
    struct buf about;     // JSON with the result's column types, sent as the event `about`
    struct delta_log log;
};

static inline bool subscribers_has_rows(const struct subscriber_set *a)
{
    return a->rows.ends != NULL;
}

// Sends subscribers the diff from the current result to `answer`. Fails, and changes nothing, if
// the result is too large (LEAT_ETOOBIG) or needs more than `room` additional bytes (LEAT_ENOMEM).
int subscribers_update(struct subscriber_set *a, const struct query_answer *answer, int version,
                       size_t room, struct err *e) LEAT_CHECKED;
// Records that the current result also holds at a later position.
void subscribers_advance(struct subscriber_set *a, struct bytes position);
// Takes ownership of the stream, and brings it up to date from event `last_id`, which may be NULL.
void subscribers_join(struct subscriber_set *a, struct http_stream *s, const char *last_id);
// Releases the streams that have ended.
void subscribers_prune(struct subscriber_set *a);
// Disconnects all subscribers with this reason, and leaves the set empty and reusable.
void subscribers_close_all(struct subscriber_set *a, const char *code, const char *reason);
size_t subscribers_size(const struct subscriber_set *a); // returns the bytes allocated

#endif
