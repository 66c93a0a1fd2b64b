// SPDX-License-Identifier: Apache-2.0
//
// GET /v1/events: the status as server-sent events. While there are subscribers, the main thread
// formats the status once a second and sends the same bytes to all who may see everything. The
// others each get their own. A new subscriber gets a status at once. Every status is complete, so a
// client that reconnects has no gap to fill.
#include "runtime/api/route_helpers.h"
#include "runtime/server/monitor/status_json.h"
#include "runtime/base/array.h"
#include "runtime/http/streaming_response.h"

enum { EVERY_MS = 1000 };
// The subscribers that need a status of their own: in all, and of one principal.
// Limit LIMITED_MAX (Security, count): Streams of `/v1/events` for callers who may not see
// everything, of which one principal may have 128. More give status 503.
enum { LIMITED_MAX = 512, LIMITED_PER_CALLER_MAX = 128 };

struct subscriber {
    struct http_stream *stream;
    struct http_caller *limited; // a copy of the caller; NULL if it may see everything
};

struct subscribers {
    struct server *server;
    pthread_mutex_t lock; // guards the fields below; taken before the monitor's lock
    struct subscriber *list;
    size_t n, cap;
    int n_limited;
    struct buf status; // the last status that was sent
    int64_t due_ms;
    int64_t last_problem; // problem.number of the last health problem that was sent
};

static void subscriber_deinit(struct subscribers *s, struct subscriber *u)
{
    s->n_limited -= u->limited != NULL;
    http_stream_release(u->stream);
    heap_free(u->limited);
}

// Sends the last status, or one that is made for the subscriber. Returns false if it has gone.
static bool send_status(struct subscribers *s, struct monitor *m, const struct subscriber *u)
{
    SCOPED(buf_deinit) struct buf own = BUF_EMPTY;

    if (u->limited != NULL)
        status_write(m, u->limited, "", &own);
    bool open = http_stream_send(u->stream, "status", NULL,
                                 buf_bytes(u->limited != NULL ? &own : &s->status));

    return open;
}

static void send_problem(struct subscribers *s, const struct problem *p)
{
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;

    problem_write(p, &json);
    for (const struct subscriber *u = s->list; u < s->list + s->n; u++)
        if (u->limited == NULL || status_shows_problem(u->limited, p))
            (void)http_stream_send(u->stream, "problem", NULL, buf_bytes(&json));
}

static void renew(struct subscribers *s)
{
    struct monitor *m = monitor_refresh(s->server);
    int64_t now = clock_mono_ms(clock_system());
    size_t kept = 0;

    for (size_t i = 0; i < m->service_problems.n && s->n > 0; i++)
        if (m->service_problems.list[i].number > s->last_problem)
            send_problem(s, &m->service_problems.list[i]);
    s->last_problem = m->service_problems.last_number;
    buf_clear(&s->status);
    status_write(m, &caller_server, "", &s->status);
    for (size_t i = 0; i < s->n; i++)
        if (send_status(s, m, &s->list[i]))
            s->list[kept++] = s->list[i];
        else
            subscriber_deinit(s, &s->list[i]);
    s->n = kept;
    monitor_unlock(m);
    s->due_ms = (s->n > 0 && now - s->due_ms < EVERY_MS ? s->due_ms : now) + EVERY_MS;
}

static void *events_start(struct server *server)
{
    struct subscribers *s = heap_zalloc(sizeof *s);

    s->server = server;
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

static void events_tick(void *state)
{
    struct subscribers *s = state;

    pthread_mutex_lock(&s->lock);
    if (s->n > 0 && clock_mono_ms(clock_system()) >= s->due_ms)
        renew(s);
    pthread_mutex_unlock(&s->lock);
}

static void events_stop(void *state)
{
    struct subscribers *s = state;

    for (size_t i = 0; i < s->n; i++)
        subscriber_deinit(s, &s->list[i]);
    heap_free(s->list);
    buf_deinit(&s->status);
    pthread_mutex_destroy(&s->lock);
    heap_free(s);
}

const struct server_part part_events = {
    .start = events_start, .tick = events_tick, .stop = events_stop};

static void add_subscriber(struct subscribers *s, struct http_call *c, bool limited)
{
    struct subscriber u = {.stream = http_stream_open(c)};

    if (u.stream == NULL)
        return;
    if (limited) {
        u.limited = heap_alloc(sizeof *u.limited);
        *u.limited = *c->caller;
        s->n_limited++;
    }
    if (s->n == 0)
        renew(s);
    struct monitor *m = monitor_lock(s->server);

    (void)send_status(s, m, &u);
    monitor_unlock(m);
    ARRAY_PUSH(s->list, s->n, s->cap, u);
}

static int count_limited_of(const struct subscribers *s, const char *principal)
{
    int n = 0;

    for (size_t i = 0; i < s->n; i++)
        n += s->list[i].limited != NULL &&
             strcmp(s->list[i].limited->principal.name, principal) == 0;
    return n;
}

static void subscribe(struct http_call *c)
{
    struct subscribers *s = server_part(api_server(c), &part_events);
    bool limited = !caller_sees_all(c->caller);

    pthread_mutex_lock(&s->lock);
    if (limited && s->n_limited == LIMITED_MAX)
        http_answer_problem(&c->answer, 503, NULL,
                            "%d streams with a filtered status are already open: try again",
                            LIMITED_MAX);
    else if (limited && count_limited_of(s, http_principal(c)->name) == LIMITED_PER_CALLER_MAX)
        http_answer_problem(&c->answer, 503, NULL,
                            "%s already has %d status streams, the most for one caller: close some",
                            http_principal(c)->name, LIMITED_PER_CALLER_MAX);
    else
        add_subscriber(s, c, limited);
    pthread_mutex_unlock(&s->lock);
}

const struct http_route route_events = {
    .verb = "GET",
    .path = "/v1/events",
    .name = "follow_status",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Streams the full status, at once and then every second, and each new problem.",
    .type = "text/event-stream",
    .events = "status, problem",
    .quick = true,
    .handle = subscribe};
