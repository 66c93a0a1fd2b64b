// SPDX-License-Identifier: Apache-2.0
//
// A stream is a double buffer between the sender and the I/O thread. `sending` is being copied to
// the socket while `queued` collects new data. When both are empty the connection is suspended, and
// the next send resumes it.
//
//   open ──ended by its owner, the client does not read, the server stops──► over
//     │                                                                       │ all is written
//     └──────────────────────the client has gone──────────────────────► detached
//
// A slow client is disconnected and loses the queued data. Both buffers end at an event boundary,
// so the client sees a gapless prefix of the stream and then `end`. A client counts as slow when
//
//   - more than STREAM_LAG_BYTES have been waiting for STREAM_TIMEOUT_MS, or
//   - the client has read nothing for STREAM_TIMEOUT_MS, or
//   - the queue is longer than QUEUE_BYTES_MAX, or than its share while all streams together hold
//     more than ALL_BYTES_TIGHT, or
//   - a new event would exceed its share while all streams hold more than ALL_BYTES_MAX.
//
// A feed, or a relay of another process's stream, pauses while its client lags, so an unread
// download lasts until libmicrohttpd's timeout. The HTTP request, the server's list of streams and
// the sender each hold a reference to the stream. Once a stream is over, the sender's calls never
// access the server.
#include "runtime/http/streaming_response.h"

#include <inttypes.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/auth/authorizer.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/record/json_put.h"

enum {
    // Limit STREAM_LAG_BYTES (HTTP, bytes): The unsent events of a stream. A client that stays
    // further behind for 10 seconds gets the event `end` with the code `slow`.
    STREAM_LAG_BYTES = 1024 * 1024,
    // Limit STREAM_TIMEOUT_MS (HTTP, ms): How long the client of a stream may read nothing before
    // it gets the event `end` with the code `slow`.
    STREAM_TIMEOUT_MS = 10000,
    // Limit QUEUE_BYTES_MAX (HTTP, bytes): The unsent events of a stream at which it ends at once,
    // with the code `slow`. While all streams together buffer more than 32 MiB, this drops to 16
    // KiB.
    QUEUE_BYTES_MAX = 4 * 1024 * 1024,
    QUEUE_SHARE_BYTES = 16 * 1024,
    ALL_BYTES_TIGHT = 32 * 1024 * 1024,
    // Limit ALL_BYTES_MAX (HTTP, bytes): The unsent events of all streams. Beyond it, an event that
    // would take a stream's backlog over 16 KiB ends that stream.
    ALL_BYTES_MAX = 128 * 1024 * 1024,
    FEED_AHEAD_BYTES = 16 * 1024, // feed.step is not called while more bytes are unsent
    SOCKET_BYTES = 128 * 1024,    // limits the kernel's send buffer, which could reach megabytes
    PIECE_BYTES = 16 * 1024,      // the most bytes given to libmicrohttpd in one read callback
    FILE_BLOCK_BYTES = 64 * 1024, // the limit instead of PIECE_BYTES if the length is known
    CALLER_SHARE = 4,             // one principal may have this fraction of all streams
    COMMENT_MS = 15000,
    PROBE_MS = 1000,
    RECHECK_MS = 1000, // how soon a stream ends after its token or session has expired
    // Limit LINGER_S (HTTP, s): How long a client that has stopped reading can still read the last
    // event of its stream. The connection is then closed, as is that of an unread export.
    LINGER_S = 120,
};

static const char too_slow[] =
    "the client reads more slowly than events arrive; reconnect to continue";

enum feed_state { FEED_NONE, FEED_IDLE, FEED_RUNNING };

struct http_stream {
    struct http_server *server;
    struct link link;
    atomic_int holds;
    struct http_feed feed;
    struct thread_pool_task task;
    struct stream_guard *guard; // NULL if the caller cannot lose its permission
    struct peer_call *source;   // the call whose body the stream relays, or NULL
    char *job;                  // the job of a live query that this process evaluates, or NULL
    int shard;
    bool is_local;   // whether the stream is about this process only
    bool has_length; // whether the response has a Content-Length

    pthread_mutex_t lock;    // guards the fields below
    struct request *request; // NULL before the response begins and after the client has gone
    bool over, detached;
    bool broken;    // abort the connection, so that the client sees an incomplete download
    bool suspended; // libmicrohttpd does not poll the connection until it is resumed
    bool is_source_paused;
    struct buf sending, queued;
    size_t sent;     // the number of bytes of `sending` already given to libmicrohttpd
    int64_t counted; // the buffered bytes that this stream has added to the server's total
    int64_t n_events;
    int64_t progress_ms;  // when the client last read data, or the send buffer was last refilled
    int64_t caught_up_ms; // when the client last lagged by at most STREAM_LAG_BYTES
    int64_t probed_ms;
    enum feed_state feeding;
    int64_t due_ms; // when to call feed.step next, to produce more data
};

static size_t backlog(const struct http_stream *s)
{
    return s->sending.n - s->sent + s->queued.n;
}

// Restores the invariants after a change: `queued` is empty if `sending` is, and the connection is
// suspended only while the stream is open and empty.
static void stream_update(struct http_stream *s)
{
    ASSERT_LOCKED(&s->lock);
    if (s->sent == s->sending.n) {
        buf_deinit(&s->sending);
        s->sending = s->queued;
        s->queued = BUF_EMPTY;
        s->sent = 0;
        s->progress_ms = http_now_ms(s->server);
    }
    s->server->stream_bytes += (int64_t)(s->sending.n + s->queued.n) - s->counted;
    s->counted = (int64_t)(s->sending.n + s->queued.n);
    if (s->suspended && (s->over || backlog(s) > 0)) {
        s->suspended = false;
        if (s->request->origin != NULL)
            origin_wake(s->request);
        else
            s->server->mhd.resume_connection(s->request->connection);
    }
    if (s->source != NULL && s->over) {
        peer_call_cancel(s->source);
    } else if (s->is_source_paused && backlog(s) <= FEED_AHEAD_BYTES) {
        s->is_source_paused = false;
        peer_call_resume(s->source);
    }
}

// Writes a Server-Sent Event's data. Each line needs its own `data:` field.
static void write_data(struct bytes data, struct buf *out)
{
    size_t at = 0;

    do {
        size_t end = at;
        while (end < data.n && data.p[end] != '\n' && data.p[end] != '\r')
            end++;
        buf_append_str(out, "data: ");
        if (end > at)
            buf_append(out, data.p + at, end - at);
        buf_append_byte(out, '\n');
        at = end + 1;
    } while (at < data.n);
    buf_append_byte(out, '\n');
}

// Ends the stream. The final `end` event has no id, so a client resumes after the last real event.
static void finish(struct http_stream *s, const char *code, const char *reason)
{
    if (s->over)
        return;
    s->over = true;
    if (s->feed.type == NULL) {
        buf_append_str(&s->queued, "event: end\ndata: {");
        json_put_text(&s->queued, "code", code);
        json_put_text(&s->queued, "reason", reason);
        buf_append_str(&s->queued, "}\n\n");
    } else {
        s->broken = strcmp(code, "done") != 0;
    }
    stream_update(s);
}

static void cut_off(struct http_stream *s, const char *reason)
{
    s->server->streams_cut++;
    buf_deinit(&s->queued);
    finish(s, "slow", reason);
}

static bool has_room(struct http_stream *s, size_t n)
{
    if (s->over)
        return false;
    int64_t all = s->server->stream_bytes;
    if (all > ALL_BYTES_MAX && backlog(s) + n > QUEUE_SHARE_BYTES)
        cut_off(s, "the server has buffered too much unread data; reconnect to continue");
    else if (s->feed.step == NULL && s->source == NULL &&
             s->queued.n > (all > ALL_BYTES_TIGHT ? QUEUE_SHARE_BYTES : QUEUE_BYTES_MAX))
        cut_off(s, too_slow);
    return !s->over;
}

// --- the owner's side ---

bool http_stream_send(struct http_stream *s, const char *event, const char *id, struct bytes data)
{
    pthread_mutex_lock(&s->lock);
    bool open = has_room(s, data.n);
    if (open) {
        if (id != NULL)
            buf_printf(&s->queued, "event: %s\nid: %.*s\n", event, (int)strcspn(id, "\r\n"), id);
        else
            buf_printf(&s->queued, "event: %s\nid: %" PRId64 "\n", event, ++s->n_events);
        write_data(data, &s->queued);
        stream_update(s);
    }
    pthread_mutex_unlock(&s->lock);
    return open;
}

bool http_stream_write(struct http_stream *s, struct bytes data)
{
    pthread_mutex_lock(&s->lock);
    bool open = has_room(s, data.n);
    if (open) {
        buf_append_bytes(&s->queued, data);
        stream_update(s);
    }
    pthread_mutex_unlock(&s->lock);
    return open;
}

void http_stream_end(struct http_stream *s, const char *code, const char *reason)
{
    pthread_mutex_lock(&s->lock);
    finish(s, code, reason);
    pthread_mutex_unlock(&s->lock);
}

bool http_stream_is_over(struct http_stream *s)
{
    pthread_mutex_lock(&s->lock);
    bool over = s->over;
    pthread_mutex_unlock(&s->lock);
    return over;
}

static void stream_free(struct http_stream *s)
{
    pthread_mutex_destroy(&s->lock);
    heap_free(s->guard);
    heap_free(s->job);
    peer_call_release(s->source);
    heap_free(s);
}

void http_stream_release(struct http_stream *s)
{
    http_stream_end(s, "done", "there is nothing more to send");
    if (--s->holds > 0)
        return;
    ASSERT(s->detached && backlog(s) == 0);
    stream_free(s);
}

// --- feeds ---

// Unlocks the stream, and queues a worker task if its feed.step or feed.done callback is due.
static void unlock_and_feed(struct http_stream *s, int64_t now)
{
    bool due =
        s->feeding == FEED_IDLE &&
        (s->over || (s->request != NULL && now >= s->due_ms && backlog(s) <= FEED_AHEAD_BYTES));

    if (due)
        s->feeding = FEED_RUNNING;
    pthread_mutex_unlock(&s->lock);
    if (due)
        thread_pool_submit(&s->server->workers[WORKERS_FEEDS], &s->task);
}

static void feed_run(struct thread_pool_task *t)
{
    struct http_stream *s = container_of(t, struct http_stream, task);
    int64_t ms, now;

    if (http_stream_is_over(s)) { // the state stays FEED_RUNNING, so this task never runs again
        if (s->feed.done != NULL)
            s->feed.done(s->feed.arg);
        http_stream_release(s);
        return;
    }
    ms = s->feed.step(s, s->feed.arg);
    now = http_now_ms(s->server);
    pthread_mutex_lock(&s->lock);
    s->feeding = FEED_IDLE;
    s->due_ms = now + ms;
    unlock_and_feed(s, now);
}

// Returns whether the caller has its share of the streams. The administrator has no such limit, and
// nor do the callers of a server without authentication, which cannot be told apart.
static bool has_its_share(struct http_server *server, const struct http_caller *caller)
{
    int share = server->streams_max / CALLER_SHARE, n = 0;

    ASSERT_LOCKED(&server->streams_lock);
    if (caller->open || caller->kind == CALLER_ADMIN || server->n_streams < share)
        return false;
    for (struct link *l = server->streams.next; l != &server->streams; l = l->next) {
        const struct http_stream *s = container_of(l, struct http_stream, link);

        n += s->guard != NULL && stream_guard_is_of(s->guard, caller->principal.name);
    }
    return n >= share;
}

// Adds the stream to the server's list, or sets an error response if its caller has too many.
static bool admit(struct http_call *c, struct http_stream *s)
{
    struct http_server *server = c->server;

    pthread_mutex_lock(&server->streams_lock);
    bool admitted = !has_its_share(server, c->caller);
    if (admitted)
        list_push(&server->streams, &s->link);
    pthread_mutex_unlock(&server->streams_lock);
    if (!admitted)
        http_answer_problem(&c->answer, 503, NULL,
                            "%s already has %d open streams, the most for one caller: close some",
                            c->caller->principal.name, server->streams_max / CALLER_SHARE);
    return admitted;
}

static struct http_stream *stream_new(struct http_call *c, const struct http_feed *feed)
{
    struct http_server *server = c->server;
    int64_t now = http_now_ms(server);
    struct http_stream *s;

    ASSERT(request_of(c)->stream == NULL);
    if (server->n_streams++ >= server->streams_max)
        http_answer_problem(&c->answer, 503, NULL, "%d streams are already open: try again",
                            server->streams_max);
    if (c->answer.problem || !ticker_start(c)) {
        server->n_streams--;
        return NULL;
    }
    s = heap_alloc(sizeof *s);
    *s = (struct http_stream){.server = server,
                              .holds = 3,
                              .feed = *feed,
                              .task.run = feed_run,
                              .guard = stream_guard_new(c),
                              .progress_ms = now,
                              .caught_up_ms = now,
                              .probed_ms = now,
                              .feeding = feed->step != NULL ? FEED_IDLE : FEED_NONE};
    if (c->route == NULL && !request_of(c)->is_relayed && request_of(c)->resource != NULL)
        s->job = heap_strdup(request_of(c)->resource);
    s->shard = c->shard;
    s->is_local = c->route != NULL && (c->route->local || c->route->per_node);
    pthread_mutex_init(&s->lock, NULL);
    if (!admit(c, s)) {
        server->n_streams--;
        stream_free(s);
        return NULL;
    }
    request_of(c)->stream = s;
    c->answer.type = feed->type != NULL ? feed->type : http_format_type(HTTP_EVENTS);
    return s;
}

struct http_stream *http_stream_open(struct http_call *c)
{
    return stream_new(c, &(struct http_feed){0});
}

void http_stream_feed(struct http_call *c, const struct http_feed *feed)
{
    if (stream_new(c, feed) == NULL && feed->done != NULL)
        feed->done(feed->arg);
}

// --- relays ---

struct http_stream *stream_relay_open(struct http_call *c, const char *type,
                                      struct peer_call *source)
{
    bool has_events = strcmp(type, http_format_type(HTTP_EVENTS)) == 0;
    struct http_stream *s = stream_new(c, &(struct http_feed){.type = has_events ? NULL : type});

    if (s == NULL) {
        peer_call_cancel(source);
        peer_call_release(source);
        return NULL;
    }
    pthread_mutex_lock(&s->lock);
    s->source = source;
    pthread_mutex_unlock(&s->lock);
    return s;
}

bool stream_relay_write(struct http_stream *s, struct bytes piece)
{
    pthread_mutex_lock(&s->lock);
    if (has_room(s, piece.n)) {
        buf_append_bytes(&s->queued, piece);
        stream_update(s);
        s->is_source_paused = backlog(s) > FEED_AHEAD_BYTES;
    } else {
        peer_call_cancel(s->source);
    }
    bool has_more_room = !s->is_source_paused;
    pthread_mutex_unlock(&s->lock);
    return has_more_room;
}

void stream_relay_close(struct http_stream *s, const char *failure)
{
    pthread_mutex_lock(&s->lock);
    if (failure != NULL) {
        finish(s, "owner", failure);
    } else if (!s->over) { // the source has sent its own last event
        s->over = true;
        stream_update(s);
    }
    pthread_mutex_unlock(&s->lock);
    http_stream_release(s);
}

int stream_take(struct http_stream *s, struct buf *out)
{
    int rc = 0;

    pthread_mutex_lock(&s->lock);
    if (s->sending.n > 0) {
        *out = s->sending;
        s->sending = BUF_EMPTY;
        stream_update(s);
    } else if (s->over) {
        rc = s->broken ? LEAT_ECLOSED : 1;
    } else {
        s->suspended = true;
        rc = LEAT_EAGAIN;
    }
    unlock_and_feed(s, http_now_ms(s->server));
    return rc;
}

// --- the I/O thread's side ---

// Returns the buffer's pages to the kernel. libmicrohttpd zeroes the connection's memory and offers
// most of it as the write buffer, but a stream needs little of it.
static void release_pages(char *buffer, size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), before = (page - (uintptr_t)buffer % page) % page;

    if (size >= before + page)
        (void)madvise(buffer + before, (size - before) / page * page, MADV_DONTNEED);
}

static ssize_t on_read(void *cls, uint64_t position, char *to, size_t max)
{
    struct http_stream *s = cls;
    int64_t now = http_now_ms(s->server);
    ssize_t result = 0;

    if (position == 0)
        release_pages(to, max);
    pthread_mutex_lock(&s->lock);
    size_t n = s->sending.n - s->sent;
    n = n < max ? n : max;
    n = n < PIECE_BYTES || s->has_length ? n : PIECE_BYTES;
    if (n > 0) {
        memcpy(to, s->sending.p + s->sent, n);
        s->sent += n;
        s->progress_ms = now;
        stream_update(s);
        result = (ssize_t)n;
    } else if (s->over) {
        result = s->broken ? MHD_CONTENT_READER_END_WITH_ERROR : MHD_CONTENT_READER_END_OF_STREAM;
    } else if (!s->suspended) {
        s->suspended = true;
        s->server->mhd.suspend_connection(s->request->connection);
    }
    unlock_and_feed(s, now);
    return result;
}

// The block size matters only without chunked encoding: for a known length, and for HTTP/1.0.
struct MHD_Response *stream_response(struct http_stream *s, uint64_t length)
{
    s->has_length = length != MHD_SIZE_UNKNOWN;
    return s->server->mhd.create_response_from_callback(
        length, s->has_length ? FILE_BLOCK_BYTES : 1024, on_read, s, NULL);
}

void stream_attach(struct http_stream *s, struct request *r)
{
    if (r->origin == NULL) {
        if (!s->has_length)
            (void)setsockopt(r->fd, SOL_SOCKET, SO_SNDBUF, &(int){SOCKET_BYTES}, sizeof(int));
        s->server->mhd.set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT,
                                             (unsigned)LINGER_S);
    }
    pthread_mutex_lock(&s->lock);
    s->request = r;
    if (s->feed.type == NULL && backlog(s) == 0) // an empty comment flushes the headers
        buf_append_str(&s->queued, ":\n\n");
    stream_update(s);
    pthread_mutex_unlock(&s->lock);
}

void stream_detach(struct http_stream *s)
{
    pthread_mutex_lock(&s->lock);
    s->over = s->detached = true;
    s->suspended = false;
    s->request = NULL;
    s->sent = s->sending.n;
    buf_deinit(&s->queued);
    stream_update(s);
    unlock_and_feed(s, 0);
    http_stream_release(s);
}

// --- the timer thread's side ---

static void check_events(struct http_stream *s, int64_t now)
{
    if (backlog(s) <= STREAM_LAG_BYTES)
        s->caught_up_ms = now;
    if (backlog(s) == 0 && now - s->progress_ms >= COMMENT_MS) {
        buf_append_str(&s->queued, ":\n\n");
        stream_update(s);
    } else if (backlog(s) > 0 && (now - s->progress_ms >= STREAM_TIMEOUT_MS ||
                                  now - s->caught_up_ms >= STREAM_TIMEOUT_MS)) {
        cut_off(s, too_slow);
    }
}

// Checks for shutdown and disconnects: libmicrohttpd does not poll a suspended connection.
static void check_stream(struct http_stream *s, int64_t now)
{
    if (s->server->stopping)
        finish(s, "stopping", "the server is stopping");
    if (s->suspended && now - s->probed_ms >= PROBE_MS) {
        s->probed_ms = now;
        if (socket_is_closed(s->request->fd))
            finish(s, "closed", "the client has closed its side of the connection");
    }
    if (!s->over && s->request != NULL && s->feed.type == NULL)
        check_events(s, now);
}

static void check_guards(struct http_server *server)
{
    ASSERT_LOCKED(&server->streams_lock);
    for (struct link *l = server->streams.next; l != &server->streams; l = l->next) {
        struct http_stream *s = container_of(l, struct http_stream, link);
        const char *code = s->guard != NULL ? stream_guard_check(s->guard) : NULL;

        if (code != NULL)
            http_stream_end(s, code,
                            strcmp(code, "login") == 0
                                ? "the credential has expired or has been removed"
                                : "the caller no longer has the permission");
        else if ((s->guard != NULL || !s->is_local) && http_is_outdated(server, s->job, s->shard))
            http_stream_end(s, "owner", "this process has lost its lease");
    }
}

void streams_recheck(struct http_server *server)
{
    pthread_mutex_lock(&server->streams_lock);
    check_guards(server);
    pthread_mutex_unlock(&server->streams_lock);
}

void streams_tick(struct http_server *server)
{
    const struct authorizer *authorizer = server->config.authorizer;
    uint64_t generation = authorizer != NULL ? authorizer_generation(authorizer) : 0;
    int64_t now = http_now_ms(server);

    pthread_mutex_lock(&server->streams_lock);
    if (generation != server->checked_generation || now - server->checked_ms >= RECHECK_MS) {
        server->checked_generation = generation;
        server->checked_ms = now;
        check_guards(server);
    }
    for (struct link *l = server->streams.next, *next; l != &server->streams; l = next) {
        struct http_stream *s = container_of(l, struct http_stream, link);
        next = l->next;
        pthread_mutex_lock(&s->lock);
        check_stream(s, now);
        bool detached = s->detached;
        unlock_and_feed(s, now);
        if (detached) {
            list_remove(l);
            server->n_streams--;
            http_stream_release(s);
        }
    }
    pthread_mutex_unlock(&server->streams_lock);
}
