// SPDX-License-Identifier: Apache-2.0
//
// Fan-out of server-sent events. All subscribers of a query have the same rows, so each event is
// built once.
//
//   situation                                              server-sent events
//   a subscriber joins without a Last-Event-ID             `rows`, `about`
//   it joins, and already has the current rows             `about`
//   it joins with older rows whose diffs are still kept    `about`, then each `diff` since
//   it joins with any other id                             `reset`, `rows`, `about`
//   the result's rows change                               `diff`
//   the column types or `truncated` change                 `about`
//   the columns, the key or the job version change         `reset`, `rows`, `about`
//
// The id of an event is "OFFSETS#HASH". Timers, retries and reloads can change rows without moving
// the offsets, so only the hash of the rows decides where a subscriber resumes. The hash stays
// valid across restarts. A `reset` event has an empty id, so that a client that disconnects right
// after dropping its rows gets all rows again.
#include "runtime/server/live/live_query_subscribers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "runtime/server/live/live_query_policy.h"
#include "runtime/base/array.h"
#include "runtime/record/json_put.h"

static char *current_id(struct subscriber_set *a)
{
    return heap_printf("%s#%016" PRIx64, buf_cstr(&a->position), a->fingerprint);
}

// Sends a server-sent event to the subscribers at index `first` and above.
static void send_from(struct subscriber_set *a, size_t first, const char *event, const char *id,
                      struct bytes data)
{
    for (size_t i = first; i < a->n; i++)
        a->n_events += http_stream_send(a->streams[i], event, id, data);
}

static void send_current(struct subscriber_set *a, size_t first, const char *event,
                         const struct buf *data)
{
    char *id = current_id(a);

    send_from(a, first, event, id, buf_bytes(data));
    heap_free(id);
}

static void send_reset(struct subscriber_set *a, size_t first, const char *code, const char *reason)
{
    struct buf data = BUF_EMPTY;

    json_put_open(&data, NULL, '{');
    json_put_text(&data, "code", code);
    json_put_text(&data, "reason", reason);
    json_put_close(&data, '}');
    send_from(a, first, "reset", "", buf_bytes(&data));
    buf_deinit(&data);
}

static void send_diff(struct subscriber_set *a, const struct rowset *old, uint64_t old_fingerprint)
{
    struct buf diff = BUF_EMPTY;
    char *id = current_id(a);

    rowset_diff(old, &a->rows, &diff);
    send_from(a, 0, "diff", id, buf_bytes(&diff));
    delta_log_add(&a->log, old_fingerprint, id, buf_bytes(&diff));
    buf_deinit(&diff);
    heap_free(id);
}

static void renew_about(struct subscriber_set *a, const struct query_answer *answer)
{
    struct buf about = BUF_EMPTY;

    json_put_open(&about, NULL, '{');
    json_put_open(&about, "columns", '[');
    for (size_t k = 0; k < answer->n_columns; k++) {
        json_put_open(&about, NULL, '{');
        json_put_name(&about, "name");
        query_answer_name(answer, k, &about);
        json_put_text(&about, "type", answer->types[k]);
        json_put_bool(&about, "key", a->rows.keyed && answer->key[k]);
        json_put_close(&about, '}');
    }
    json_put_close(&about, ']');
    json_put_bool(&about, "truncated", answer->truncated);
    json_put_int(&about, "version", a->version);
    json_put_close(&about, '}');
    if (!bytes_eq(buf_bytes(&about), buf_bytes(&a->about)))
        send_current(a, 0, "about", &about);
    buf_deinit(&a->about);
    a->about = about;
}

// Makes `rows` the current result and sends subscribers the change. *rows gets the old result.
static void exchange(struct subscriber_set *a, struct rowset *rows, int version)
{
    struct rowset old = a->rows;
    uint64_t old_fingerprint = a->fingerprint;

    a->rows = *rows;
    *rows = old;
    a->fingerprint = rowset_fingerprint(&a->rows) + (uint64_t)version;
    if (old.ends != NULL && version == a->version && a->rows.shape == old.shape) {
        if (!bytes_eq(buf_bytes(&old.rows), buf_bytes(&a->rows.rows)))
            send_diff(a, &old, old_fingerprint);
        return;
    }
    if (version != a->version)
        send_reset(a, 0, "version", "another version of the job serves the query");
    else
        send_reset(a, 0, "columns", "the result has different columns or a different key");
    send_current(a, 0, "rows", &a->rows.rows);
    a->version = version;
    delta_log_trim(&a->log, 0);
}

void subscribers_advance(struct subscriber_set *a, struct bytes position)
{
    buf_clear(&a->position);
    buf_append_bytes(&a->position, position);
}

int subscribers_update(struct subscriber_set *a, const struct query_answer *answer, int version,
                       size_t room, struct err *e)
{
    struct rowset rows;
    int rc = rowset_read(&rows, answer, a->keyless, e);

    if (rc == 0 && rows.rows.n > LIVE_ROWS_BYTES_MAX)
        rc =
            err_set(e, LEAT_ETOOBIG,
                    "the result of a live query is limited to %d MiB: select fewer rows or columns",
                    LIVE_ROWS_BYTES_MAX >> 20);
    if (rc == 0 && rowset_size(&rows) > rowset_size(&a->rows) + room)
        rc = err_set(e, LEAT_ENOMEM, "live queries already use their %d MiB: try again later",
                     LIVE_BYTES_MAX >> 20);
    if (rc == 0) {
        a->keyless = answer->key != NULL && !rows.keyed;
        subscribers_advance(a, answer->position);
        exchange(a, &rows, version);
        renew_about(a, answer);
    }
    rowset_deinit(&rows);
    return rc;
}

// Sends subscriber `i` the diffs after its Last-Event-ID. Returns false if they are no longer kept.
static bool resume(struct subscriber_set *a, size_t i, const char *last_id)
{
    const char *mark = strrchr(last_id, '#');
    const struct delta_log_step *step = NULL;

    if (mark == NULL)
        return false;
    uint64_t fingerprint = strtoull(mark + 1, NULL, 16);
    if (fingerprint != a->fingerprint && (step = delta_log_find(&a->log, fingerprint)) == NULL)
        return false;
    send_from(a, i, "about", last_id, buf_bytes(&a->about));
    for (; step != NULL; step = step->next)
        send_from(a, i, "diff", step->id, step->diff);
    return true;
}

void subscribers_join(struct subscriber_set *a, struct http_stream *s, const char *last_id)
{
    size_t i = a->n;

    ASSERT(subscribers_has_rows(a));
    ARRAY_PUSH(a->streams, a->n, a->cap, s);
    if (last_id != NULL && last_id[0] != 0) {
        if (resume(a, i, last_id))
            return;
        send_reset(a, i, "forgotten", "the differences since Last-Event-ID are not kept");
    }
    send_current(a, i, "rows", &a->rows.rows);
    send_current(a, i, "about", &a->about);
}

void subscribers_prune(struct subscriber_set *a)
{
    for (size_t i = a->n; i-- > 0;) {
        if (!http_stream_is_over(a->streams[i]))
            continue;
        http_stream_release(a->streams[i]);
        a->streams[i] = a->streams[--a->n];
    }
}

void subscribers_close_all(struct subscriber_set *a, const char *code, const char *reason)
{
    for (size_t i = 0; i < a->n; i++) {
        http_stream_end(a->streams[i], code, reason);
        http_stream_release(a->streams[i]);
    }
    heap_free(a->streams);
    rowset_deinit(&a->rows);
    buf_deinit(&a->position);
    buf_deinit(&a->about);
    delta_log_trim(&a->log, 0);
    *a = (struct subscriber_set){0};
}

size_t subscribers_size(const struct subscriber_set *a)
{
    return a->cap * sizeof *a->streams + rowset_size(&a->rows) + a->position.cap + a->about.cap +
           a->log.size;
}
