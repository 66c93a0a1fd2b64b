// SPDX-License-Identifier: Apache-2.0
//
// Tests the peer port and request forwarding between real servers in one process. The routes, the
// location of the one job and the HTTP servers' clock are fakes.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <errno.h>
#include <unistd.h>

#include "runtime/auth/authorizer.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/client/tcp.h"
#include "runtime/http/http_internal.h"
#include "runtime/io/file.h"
#include "runtime/io/tls_issue.h"
#include "runtime/peer/peer_secret.h"
#include "tests/support/unit.h"

#define ADMIN "Authorization: Bearer admin-token\r\n"

enum { HUNG_MS = 60 * 1000, PIECE = 64 * 1024, NODES = 3, UNREAD_BYTES_MAX = 16 * 1024 * 1024 };

#define AWAIT(condition)                                                                           \
    for (int waited = 0; !(condition); waited++, poll(NULL, 0, 1))                                 \
    assert_true(waited < HUNG_MS)

struct node {
    struct fixture *fx;
    char name;
    struct peer_port *port;
    struct http_server *http;
    struct authorizer *authorizer;
    struct listener_list listeners;
    const char *_Atomic owner; // the address at which it believes the job to be; NULL: nowhere
    atomic_int n_writes, n_handling;
};

struct fixture {
    struct clock clock;
    _Atomic int64_t now_ms, ms_per_reading;
    char dir[32];
    struct node nodes[NODES];
    struct tls_identities *identities;
    struct tls_files files[NODES];
    struct arena arena;
    struct http_stream *_Atomic stream;
    atomic_bool holds_handlers, holds_port, is_port_held;
    atomic_int n_pieces, n_feeds_done;
    struct buf got;
};

// --- the routes ---

static void echo(struct http_call *c)
{
    struct node *n = c->app;

    n->n_writes += !call_is_read(c);
    n->n_handling++;
    while (n->name == 'a' && n->fx->holds_handlers && !http_abandoned(c))
        poll(NULL, 0, 1);
    http_answer_header(&c->answer, "Leat-Position", "in:0@1");
    buf_printf(&c->answer.body, "<%c|%s|%s>", n->name, c->caller->principal.name,
               http_text(c, "text") != NULL ? http_text(c, "text") : "");
    for (int64_t i = 0; i < http_int(c, "pad", 0); i++)
        buf_append_byte(&c->answer.body, '#');
    n->n_handling--;
}

static void push(struct http_call *c)
{
    ((struct node *)c->app)->fx->stream = http_stream_open(c);
}

static int64_t write_piece(struct http_stream *s, void *arg)
{
    static const uint8_t zeros[PIECE];

    ((struct fixture *)arg)->n_pieces++;
    (void)http_stream_write(s, bytes_of(zeros, sizeof zeros));
    return 0;
}

static void count_feed(void *arg)
{
    ((struct fixture *)arg)->n_feeds_done++;
}

static void download(struct http_call *c)
{
    struct node *n = c->app;

    http_stream_feed(c, &(struct http_feed){write_piece, count_feed, n->fx, "text/csv"});
}

#define JOB_ROUTE(method, last, ...)                                                               \
    &(const struct http_route){.verb = (method),                                                   \
                               .path = "/v1/jobs/:job/" last,                                      \
                               .name = (last),                                                     \
                               .summary = "",                                                      \
                               .permission = PERMIT_READ_JOB,                                      \
                               __VA_ARGS__}

static const struct http_route *const routes[] = {
    JOB_ROUTE(
        "GET", "read", .scope = SCOPE_READ, .handle = echo,
        .params = {{"text", HTTP_TEXT, "", HTTP_OPTIONAL}, {"pad", HTTP_INT, "", HTTP_OPTIONAL}}),
    JOB_ROUTE("POST", "write", .scope = SCOPE_ADMIN, .handle = echo,
              .members = {{"text", HTTP_TEXT, "", HTTP_OPTIONAL}}),
    JOB_ROUTE("GET", "local", .scope = SCOPE_READ, .handle = echo, .local = true),
    JOB_ROUTE("GET", "internal", .scope = SCOPE_READ, .handle = echo, .peers_only = true),
    JOB_ROUTE("GET", "events", .scope = SCOPE_READ, .handle = push),
    JOB_ROUTE("GET", "download", .scope = SCOPE_READ, .handle = download),
    NULL};

// --- the nodes ---

static enum http_place locate(void *app, const char *job, int shard,
                              char address[PEER_ADDRESS_SIZE])
{
    const struct node *n = app;
    const char *owner = n->owner;

    (void)job, (void)shard;
    if (owner == NULL)
        return HTTP_PLACE_NOWHERE;
    snprintf(address, PEER_ADDRESS_SIZE, "%s", owner);
    return strcmp(owner, peer_port_address(n->port)) == 0 ? HTTP_PLACE_HERE : HTTP_PLACE_PEER;
}

static int64_t read_ms(struct clock *c)
{
    struct fixture *fx = container_of(c, struct fixture, clock);

    return atomic_fetch_add(&fx->now_ms, fx->ms_per_reading);
}

static int64_t read_ns(struct clock *c)
{
    return read_ms(c) * 1000000;
}

static const char *address_of(const struct node *n)
{
    return arena_strdup(&n->fx->arena, peer_port_address(n->port));
}

// Starts a node that believes the first one to be the owner.
static struct node *start(struct fixture *fx, int i, struct peer_config config, bool has_auth)
{
    struct node *n = &fx->nodes[i];
    struct tls_identity *identity = NULL;
    struct err e = {0};

    *n = (struct node){.fx = fx, .name = (char)('a' + i), .authorizer = authorizer_new()};
    n->listeners = (struct listener_list){
        .at = {{.host = "127.0.0.1", .methods = has_auth ? AUTH_PLAIN : 0}}, .n = 1};
    config.host = "127.0.0.1";
    config.port_given = true;
    if (config.tls != NULL)
        assert_int_equal(tls_identity_open(fx->identities, config.tls, &identity, &e), 0);
    assert_int_equal(peer_port_open(&n->port, &config, identity, NULL, &e), 0);
    n->owner = address_of(&fx->nodes[0]);
    n->http = http_new(&(struct http_config){.listeners = &n->listeners,
                                             .token = "admin-token",
                                             .routes = routes,
                                             .clock = &fx->clock,
                                             .authorizer = n->authorizer,
                                             .app = n});
    http_set_peers(n->http, &(struct http_peers){.port = n->port, .locate = locate});
    assert_int_equal(http_start(n->http, &e), 0);
    return n;
}

static struct node *start_plain(struct fixture *fx, int i)
{
    return start(fx, i, (struct peer_config){0}, false);
}

static void stop(struct node *n)
{
    if (n->http == NULL)
        return;
    http_stop(n->http);
    peer_port_close(n->port);
    http_free(n->http);
    authorizer_free(n->authorizer);
    n->http = NULL;
}

static const char *path_of(struct fixture *fx, const char *name)
{
    return arena_printf(&fx->arena, "%s/%s", fx->dir, name);
}

static struct peer_config with_secret(struct fixture *fx, const char *name)
{
    struct err e = {0};
    int rc = peer_secret_create(path_of(fx, name), &e);

    assert_true(rc == 0 || rc == LEAT_EEXISTS);
    return (struct peer_config){.secret_file = path_of(fx, name)};
}

static int setup(void **state)
{
    struct fixture *fx = heap_zalloc(sizeof *fx);

    fx->clock = (struct clock){read_ms, read_ns};
    fx->identities = tls_identities_new();
    arena_init(&fx->arena);
    snprintf(fx->dir, sizeof fx->dir, "/tmp/leat-peer-XXXXXX");
    *state = fx;
    return mkdtemp(fx->dir) != NULL ? 0 : -1;
}

static int teardown(void **state)
{
    struct fixture *fx = *state;

    fx->holds_port = false;
    for (int i = 0; i < NODES; i++)
        stop(&fx->nodes[i]);
    if (fx->stream != NULL)
        http_stream_release(fx->stream);
    failpoint_arm(NULL);
    for (const char **name = io_file_names(fx->dir, &fx->arena); *name != NULL; name++)
        (void)unlink(path_of(fx, *name));
    (void)rmdir(fx->dir);
    tls_identities_free(fx->identities);
    arena_deinit(&fx->arena);
    buf_deinit(&fx->got);
    heap_free(fx);
    return 0;
}

// --- the client ---

static int connect_to(const char *address)
{
    struct err e = {0};
    int fd;

    if (tcp_connect(address, "", "", HUNG_MS, &fd, &e) != 0)
        fail_msg("%s", e.text);
    return fd;
}

// Sends a request for /v1/jobs/j/`last`. A POST has a body with the text "body".
static int send_request(struct node *n, const char *verb, const char *last, const char *headers)
{
    const char *body = strcmp(verb, "POST") == 0 ? "{\"text\":\"body\"}" : "";
    int fd = connect_to(address_text("127.0.0.1", http_port(n->http)).text);
    const char *text = arena_printf(&n->fx->arena,
                                    "%s /v1/jobs/j/%s HTTP/1.1\r\nHost: localhost\r\n%s"
                                    "Connection: close\r\nContent-Type: application/json\r\n"
                                    "Content-Length: %zu\r\n\r\n%s",
                                    verb, last, headers, strlen(body), body);

    assert_int_equal(tcp_send(fd, bytes_str(text)), 0);
    return fd;
}

// Reads until `until` has arrived or, if that is NULL, to the end, and then closes the socket.
static const char *receive(struct fixture *fx, int fd, const char *until)
{
    char piece[PIECE];
    ssize_t n = 1;

    buf_clear(&fx->got);
    while (n > 0 && (until == NULL || strstr(buf_cstr(&fx->got), until) == NULL))
        if ((n = TEMP_FAILURE_RETRY(recv(fd, piece, sizeof piece, 0))) > 0)
            buf_append(&fx->got, piece, (size_t)n);
    if (until == NULL)
        close(fd);
    return buf_cstr(&fx->got);
}

static const char *ask(struct node *n, const char *verb, const char *last, const char *headers)
{
    return receive(n->fx, send_request(n, verb, last, headers), NULL);
}

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("no \"%s\" in:\n%.1000s", part, text);
}

static int count_forwards(struct node *n)
{
    pthread_mutex_lock(&n->http->lock);
    int count = n->http->n_forwards;
    pthread_mutex_unlock(&n->http->lock);
    return count;
}

// Returns the response on `fd`, and lets the clock run until there is one.
static const char *receive_in_time(struct fixture *fx, int fd)
{
    while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 20) == 0)
        fx->now_ms += 100;
    return receive(fx, fd, NULL);
}

// Sends a request from one server to another. Returns the body, or the error's text.
static const char *call(struct node *from, const struct node *to, const char *target, int expected)
{
    struct peer_request request = {
        .address = address_of(to), .target = target, .timeout_ms = HUNG_MS};
    struct buf *got = &from->fx->got;
    struct err e = {0};
    int status;

    buf_clear(got);
    assert_int_equal(peer_call_wait(from->port, &request, &status, got, &e), expected);
    buf_append_str(got, e.text);
    return buf_cstr(got);
}

// --- forwarding ---

static void the_owner_answers_with_its_headers_and_body(void **state)
{
    struct fixture *fx = *state;
    const struct node *a = start_plain(fx, 0);
    struct node *b = start_plain(fx, 1);
    const char *got = ask(b, "GET", "read?text=x+%26%2B%C3%A9&pad=1000000", "");

    assert_has(got, "|x &+é>");
    assert_has(got, "<a|");
    assert_has(got, "Leat-Position: in:0@1\r\n");
    assert_has(got, arena_printf(&fx->arena, "Leat-Owner: %s\r\n", address_of(a)));
    assert_int_equal(strlen(strchr(got, '#')), 1000000);
    assert_has(ask(b, "POST", "write", ADMIN), "<a|User:leat|body>");
    assert_has(ask(b, "POST", "write", ""), " 401 ");
    assert_null(strstr(ask(b, "HEAD", "read", ""), "<a|"));
    assert_has(ask(b, "GET", "local", ""), "<b|");
    assert_int_equal(a->n_writes, 1);
}

static void a_route_for_peers_is_not_on_the_http_port(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1);

    assert_has(ask(a, "GET", "internal", ADMIN), " 404 ");
    assert_has(ask(b, "GET", "internal", ADMIN), " 404 ");
    assert_has(call(b, a, "/v1/jobs/j/internal", 0), "<a|User:leat|>");
}

static void without_an_owner_requests_wait_without_threads(void **state)
{
    enum { WAITING = 40 }; // more than there are workers
    struct fixture *fx = *state;
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1);
    int fds[WAITING];

    b->owner = NULL;
    for (int i = 0; i < WAITING; i++)
        fds[i] = send_request(b, "POST", "write", ADMIN);
    AWAIT(count_forwards(b) == WAITING);
    assert_has(ask(b, "GET", "local", ""), "<b|");
    b->owner = address_of(a);
    fx->now_ms += HTTP_OWNER_WAIT_MS - 1;
    for (int i = 0; i < WAITING; i++)
        assert_has(receive(fx, fds[i], NULL), "<a|");

    b->owner = NULL;
    fds[0] = send_request(b, "GET", "read", "");
    AWAIT(count_forwards(b) == 1);
    fx->now_ms += HTTP_OWNER_WAIT_MS;
    assert_has(receive(fx, fds[0], NULL), " 503 ");
    assert_has(buf_cstr(&fx->got), "Retry-After: 1\r\n");
    assert_has(buf_cstr(&fx->got), "\"code\":\"no-owner\"");

    fds[0] = send_request(b, "GET", "read", "");
    AWAIT(count_forwards(b) == 1);
    b->owner = address_of(b);
    assert_has(receive_in_time(fx, fds[0]), "<b|");
}

static void a_forwarded_request_is_not_forwarded_again(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1), *c = start_plain(fx, 2);

    assert_has(call(c, b, "/v1/jobs/j/read", 0), "\"code\":\"not-owner\"");
    failpoint_arm("forward_again");
    assert_has(call(c, b, "/v1/jobs/j/read", 0), "<a|");
    failpoint_arm(NULL);

    a->owner = address_of(b);
    int fd = send_request(b, "POST", "write", ADMIN);
    AWAIT(count_forwards(b) == 1);
    fx->now_ms += HTTP_OWNER_WAIT_MS;
    assert_has(receive_in_time(fx, fd), "does not own it");
}

static void hold_port(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct fixture *fx = arg;

    (void)rc, (void)response, (void)e;
    fx->is_port_held = true;
    while (fx->holds_port)
        poll(NULL, 0, 1);
}

// Lets a read and a write reach the owner, which then hangs while another node takes over.
static void hang_owner(struct fixture *fx, int *read, int *write)
{
    static const struct peer_handler handler = {.done = hold_port};
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1), *c = start_plain(fx, 2);

    fx->holds_handlers = fx->holds_port = true;
    *read = send_request(b, "GET", "read", "");
    *write = send_request(b, "POST", "write", ADMIN);
    AWAIT(a->n_handling == 2);
    peer_call_release(peer_call_start(a->port, &(struct peer_request){.address = "", .target = "/"},
                                      &handler, fx));
    AWAIT(fx->is_port_held);
    b->owner = c->owner = address_of(c);
}

// Returns the response on `fd`. The clock advances only as far as a retry needs.
static const char *receive_after_retry(struct fixture *fx, int fd)
{
    while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 100) == 0)
        fx->now_ms += fx->now_ms < HTTP_OWNER_WAIT_MS - 100 ? 50 : 0;
    return receive(fx, fd, NULL);
}

static void a_hung_owner_costs_a_write_its_outcome_but_not_a_read(void **state)
{
    struct fixture *fx = *state;
    int read, write;

    hang_owner(fx, &read, &write);
    assert_has(receive(fx, write, NULL), "\"code\":\"outcome-unknown\"");
    assert_has(receive_after_retry(fx, read), "<c|");
    assert_int_equal(fx->nodes[2].n_writes, 0);
}

static void control_a_repeated_write_runs_twice(void **state)
{
    struct fixture *fx = *state;
    int read, write;

    failpoint_arm("forward_repeats_writes");
    hang_owner(fx, &read, &write);
    assert_has(receive_after_retry(fx, write), "<c|");
    assert_int_equal(fx->nodes[0].n_writes + fx->nodes[2].n_writes, 2);
    close(read);
}

static void a_write_that_was_not_sent_waits_for_the_next_owner(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1), *c = start_plain(fx, 2);

    stop(a);
    int fd = send_request(b, "POST", "write", ADMIN);
    AWAIT(count_forwards(b) == 1);
    b->owner = c->owner = address_of(c);
    assert_has(receive_after_retry(fx, fd), "<c|");
}

static void a_lost_client_and_a_stopping_server_end_the_handler(void **state)
{
    struct fixture *fx = *state;
    const struct node *a = start_plain(fx, 0);
    struct node *b = start_plain(fx, 1);
    int fd;

    fx->holds_handlers = true;
    fd = send_request(b, "GET", "read", "");
    AWAIT(a->n_handling == 1);
    close(fd);
    fx->now_ms += 1000;
    AWAIT(a->n_handling == 0 && count_forwards(b) == 0);

    fd = send_request(b, "POST", "write", ADMIN);
    AWAIT(a->n_handling == 1);
    stop(b);
    assert_has(receive(fx, fd, NULL), "outcome unknown");
    AWAIT(a->n_handling == 0);
}

// --- streams ---

static void events_are_relayed_with_one_end(void **state)
{
    struct fixture *fx = *state;
    struct node *b = (start_plain(fx, 0), start_plain(fx, 1));
    int fd = send_request(b, "GET", "events", "");

    assert_has(receive(fx, fd, "\r\n\r\n"), "text/event-stream");
    AWAIT(fx->stream != NULL);
    assert_true(http_stream_send(fx->stream, "rows", "7", BYTES_LIT("x")));
    assert_has(receive(fx, fd, "data: x\n\n"), "event: rows\nid: 7\n");
    http_stream_end(fx->stream, "done", "enough");

    const char *end = strstr(receive(fx, fd, NULL), "event: end");
    assert_non_null(end);
    assert_has(end, "enough");
    assert_null(strstr(end + 1, "event: end"));
}

// Returns how many bytes the owner produces for a download that nobody reads, up to the bound.
static int fill_download(struct fixture *fx, int *fd)
{
    struct node *b = (start_plain(fx, 0), start_plain(fx, 1));
    int n_before = 0;

    *fd = send_request(b, "GET", "download", "");
    AWAIT(fx->n_pieces > 0);
    for (int quiet = 0; quiet < 200 && fx->n_pieces * PIECE <= UNREAD_BYTES_MAX; quiet++) {
        poll(NULL, 0, 1);
        quiet = fx->n_pieces == n_before ? quiet : 0;
        n_before = fx->n_pieces;
    }
    return fx->n_pieces * PIECE;
}

static void a_download_applies_backpressure_to_the_owner(void **state)
{
    struct fixture *fx = *state;
    char piece[PIECE];
    int fd;

    assert_in_range(fill_download(fx, &fd), PIECE, UNREAD_BYTES_MAX);
    while (fx->n_pieces * PIECE <= 2 * UNREAD_BYTES_MAX)
        assert_true(TEMP_FAILURE_RETRY(recv(fd, piece, sizeof piece, 0)) > 0);
    close(fd);
    AWAIT(fx->n_feeds_done == 1);
}

static void control_without_backpressure_the_relay_buffers_a_download(void **state)
{
    struct fixture *fx = *state;
    int fd;

    failpoint_arm("peer_ignores_backpressure");
    (void)fill_download(fx, &fd);
    AWAIT(fx->n_pieces * PIECE > UNREAD_BYTES_MAX);
    close(fd);
}

static void a_download_whose_owner_stops_is_not_complete(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1);
    int fd = send_request(b, "GET", "download", "");

    assert_has(receive(fx, fd, "\r\n\r\n"), "text/csv");
    fx->ms_per_reading = 1; // its last responses get a second
    stop(a);
    (void)receive(fx, fd, NULL);
    assert_false(fx->got.n >= 7 && memcmp(fx->got.p + fx->got.n - 7, "\r\n0\r\n\r\n", 7) == 0);
}

// --- authentication ---

// Gives the node a token, and returns the header that presents it.
static const char *add_token(struct node *n, const char *pattern)
{
    struct buf text = BUF_EMPTY, line = BUF_EMPTY;
    struct token t;
    struct err e = {0};

    assert_int_equal(token_init(&t, BYTES_LIT("shop"), &e), 0);
    assert_int_equal(token_add_grant(&t, TOKEN_READ, bytes_str(pattern), &e), 0);
    assert_int_equal(token_generate(&t, &text, &e), 0);
    t.created_ms = clock_wall_ms(clock_system());
    token_format(&t, &line);
    assert_int_equal(authorizer_load_tokens(n->authorizer, buf_bytes(&line), &e), 0);

    const char *header =
        arena_printf(&n->fx->arena, "Authorization: Bearer %s\r\n", buf_cstr(&text));
    buf_deinit(&text);
    buf_deinit(&line);
    return header;
}

static void the_owner_applies_the_callers_permissions(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start(fx, 0, with_secret(fx, "secret"), true);
    struct node *b = start(fx, 1, with_secret(fx, "secret"), true);
    struct node *open = start(fx, 2, with_secret(fx, "secret"), false);

    assert_has(ask(b, "GET", "read", add_token(b, "j")), "<a|Token:shop|>");
    assert_has(ask(b, "GET", "read", ""), " 401 ");

    // A process without authentication lets everybody read, but the owner does not.
    assert_has(ask(open, "GET", "read", add_token(open, "other")), " 403 ");
    assert_has(buf_cstr(&fx->got), "Leat-Owner");
    assert_has(ask(open, "GET", "read", ""), " 401 ");
    failpoint_arm("peer_believes_open");
    assert_has(ask(open, "GET", "read", ""), "<a|");
    assert_int_equal(a->n_writes, 0);
}

static void peers_need_the_same_secret(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start(fx, 0, with_secret(fx, "one"), false);
    struct node *b = start(fx, 1, with_secret(fx, "two"), false), *plain = start_plain(fx, 2);

    assert_has(call(b, a, "/v1/jobs/j/read", LEAT_ECONNECT), "the same --secret");
    assert_has(call(plain, a, "/v1/jobs/j/read", LEAT_ECONNECT), "the same --secret");
    assert_has(call(b, plain, "/v1/jobs/j/local", LEAT_ECONNECT), "the same --secret");

    int fd = connect_to(address_of(a));
    assert_int_equal(tcp_send(fd, BYTES_LIT("\0\0\0\12\1leat\0\1\0\1\1")), 0);
    (void)receive(fx, fd, NULL);
    assert_int_equal(fx->got.n, 0);
}

static void issue(struct tls_pair *out, enum tls_role role, const struct tls_pair *issuer)
{
    int64_t now = clock_wall_ms(clock_system());
    struct err e = {0};

    assert_int_equal(tls_issue(&(struct tls_request){.role = role,
                                                     .common_name = issuer != NULL ? "node" : "ca",
                                                     .from_ms = now - HUNG_MS,
                                                     .until_ms = now + 60L * HUNG_MS,
                                                     .issuer = issuer},
                               out, &e),
                     0);
}

static const char *store(struct fixture *fx, int i, const char *kind, const struct buf *pem)
{
    const char *path = path_of(fx, arena_printf(&fx->arena, "%d.%s", i, kind));

    assert_true(io_file_write(path, buf_bytes(pem), PLAIN_PRIVATE));
    return path;
}

static struct node *start_certified(struct fixture *fx, int i, enum tls_role role,
                                    const struct tls_pair *issuer, const struct tls_pair *trusted)
{
    struct tls_pair pair = {0};

    issue(&pair, role, issuer);
    fx->files[i] = (struct tls_files){.cert = store(fx, i, "pem", &pair.cert),
                                      .key = store(fx, i, "key", &pair.key),
                                      .clients = store(fx, i, "ca", &trusted->cert)};
    tls_pair_deinit(&pair);
    return start(fx, i, (struct peer_config){.tls = &fx->files[i]}, false);
}

static void peers_need_certificates_of_one_authority(void **state)
{
    struct fixture *fx = *state;
    struct tls_pair ours = {0}, theirs = {0};

    issue(&ours, TLS_AUTHORITY, NULL);
    issue(&theirs, TLS_AUTHORITY, NULL);

    struct node *a = start_certified(fx, 0, TLS_SERVER, &ours, &ours);
    struct node *b = start_certified(fx, 1, TLS_SERVER, &ours, &ours);
    struct node *stranger = start_certified(fx, 2, TLS_SERVER, &theirs, &ours);
    tls_pair_deinit(&ours);
    tls_pair_deinit(&theirs);
    assert_has(ask(b, "POST", "write", ADMIN), "<a|User:leat|body>");
    assert_has(call(stranger, a, "/v1/jobs/j/read", LEAT_ECONNECT), "one authority");
    assert_has(call(a, stranger, "/v1/jobs/j/local", LEAT_ECONNECT), "nodes.tls.ca");
}

static void an_unauthenticated_peer_is_refused_or_anonymous(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start(fx, 0, (struct peer_config){.insecure = true}, false);
    struct node *b = start(fx, 1, (struct peer_config){.insecure = true}, false);
    const struct node *strict = start_plain(fx, 2);

    failpoint_arm("peer_is_remote");
    (void)call(b, strict, "/v1/jobs/j/local", LEAT_ECONNECT);
    assert_has(ask(b, "GET", "read", ADMIN), "<a|User:ANONYMOUS|>");
    assert_has(ask(b, "POST", "write", ADMIN), "instead of --insecure");
    assert_int_equal(a->n_writes, 0);
    failpoint_arm("peer_is_remote,peer_believes_anyone");
    assert_has(ask(b, "POST", "write", ADMIN), "<a|User:leat|body>");
}

static void other_clusters_and_protocol_versions_are_refused(void **state)
{
    struct fixture *fx = *state;
    struct node *a = start_plain(fx, 0), *b = start_plain(fx, 1);

    peer_port_set_cluster(a->port, "one");
    peer_port_set_cluster(b->port, "two");
    assert_has(call(b, a, "/v1/jobs/j/read", LEAT_ECONNECT), "another cluster");

    int fd = connect_to(address_of(a));
    assert_int_equal(tcp_send(fd, BYTES_LIT("\0\0\0\12\1leat\0\2\0\3\1")), 0);
    assert_has(receive(fx, fd, NULL) + sizeof(uint32_t), "lacks version 3");

    // A later release that still knows version 1 gets it, whatever else it says in its greeting.
    static const struct bytes hello = BYTES_LIT("\0\0\0\12\1leat\0\1\0\1\1");
    char reply[14];
    fd = connect_to(address_of(a));
    assert_int_equal(tcp_send(fd, BYTES_LIT("\0\0\0\14\1leat\0\1\0\3\1xy")), 0);
    assert_int_equal(TEMP_FAILURE_RETRY(recv(fd, reply, sizeof reply, MSG_WAITALL)), hello.n);
    assert_memory_equal(reply, hello.p, hello.n);
    close(fd);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_http_forwarding(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_owner_answers_with_its_headers_and_body),
        TEST(a_route_for_peers_is_not_on_the_http_port),
        TEST(without_an_owner_requests_wait_without_threads),
        TEST(a_forwarded_request_is_not_forwarded_again),
        TEST(a_hung_owner_costs_a_write_its_outcome_but_not_a_read),
        TEST(control_a_repeated_write_runs_twice),
        TEST(a_write_that_was_not_sent_waits_for_the_next_owner),
        TEST(a_lost_client_and_a_stopping_server_end_the_handler),
        TEST(events_are_relayed_with_one_end),
        TEST(a_download_applies_backpressure_to_the_owner),
        TEST(control_without_backpressure_the_relay_buffers_a_download),
        TEST(a_download_whose_owner_stops_is_not_complete),
        TEST(the_owner_applies_the_callers_permissions),
        TEST(peers_need_the_same_secret),
        TEST(peers_need_certificates_of_one_authority),
        TEST(an_unauthenticated_peer_is_refused_or_anonymous),
        TEST(other_clusters_and_protocol_versions_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
