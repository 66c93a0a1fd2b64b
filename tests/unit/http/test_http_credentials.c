// SPDX-License-Identifier: Apache-2.0
//
// Tests the Authorization parser, the table of sessions, and what depends on time: streams end when
// their token or session expires, and logins do not keep a stopping server waiting.
#include <stdio.h>
#include <sys/socket.h>
#include <errno.h>
#include <unistd.h>

#include "runtime/auth/authorizer.h"
#include "runtime/auth/login_throttle.h"
#include "runtime/auth/password_check.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/client/http_get.h"
#include "runtime/http/credential_header.h"
#include "runtime/http/http_internal.h"
#include "tests/support/unit.h"

enum { HUNG_MS = 120 * 1000, TOKEN_EXPIRES_MS = 5000 };

static void authorization_headers_are_parsed(void **state)
{
    static const struct {
        const char *header;
        enum credential_scheme scheme;
        const char *user, *secret;
    } cases[] = {
        {NULL, CREDENTIAL_ABSENT, "", ""},
        {"", CREDENTIAL_MALFORMED, "", ""},
        {"Bearer", CREDENTIAL_MALFORMED, "", ""},
        {"Bearerx y", CREDENTIAL_MALFORMED, "", ""},
        {"bEARER  x", CREDENTIAL_BEARER, "", "x"},
        {"Basic YTpiOmM=", CREDENTIAL_BASIC, "a", "b:c"},
        {"Basic Og==", CREDENTIAL_BASIC, "", ""},
        {"Basic YWJj", CREDENTIAL_MALFORMED, "", ""}, // no colon
        {"Basic YTp!", CREDENTIAL_MALFORMED, "", ""},
    };
    char too_long[CREDENTIAL_HEADER_BYTES_MAX + 1] = "Bearer ";
    struct credential_header h;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        credential_header_parse(cases[i].header, &h);
        assert_int_equal(h.scheme, cases[i].scheme);
        assert_true(bytes_eq_str(h.user, cases[i].user) && bytes_eq_str(h.secret, cases[i].secret));
    }
    memset(too_long + 7, 'x', sizeof too_long - 8);
    credential_header_parse(too_long, &h);
    assert_int_equal(h.scheme, CREDENTIAL_MALFORMED);
}

static void a_user_cannot_evict_the_sessions_of_others(void **state)
{
    const struct http_caller user = {.kind = CALLER_USER, .principal.name = "User:ann"};
    struct sessions *all = heap_zalloc(sizeof *all);
    struct console_session offer = *sessions_offer(all, &caller_server, 0);
    uint64_t admin = sessions_redeem(all, offer.code, NULL, 0)->caller.session;

    (void)state;
    for (int i = 1; i <= 2 * SESSIONS_MAX; i++) {
        offer = *sessions_offer(all, &user, i);
        assert_non_null(sessions_redeem(all, offer.code, NULL, i));
    }
    assert_true(sessions_is_open(all, admin, SESSION_IDLE_MS - 1));
    assert_false(sessions_is_open(all, admin, SESSION_IDLE_MS));
    assert_false(sessions_is_open(all, admin + 1, 0));
    heap_free(all);
}

// --- a server whose clock the test moves ---

struct fixture {
    struct clock clock;
    _Atomic int64_t now_ms;
    struct http_config config;
    struct http_server *server;
    struct http_stream *_Atomic stream;
    struct buf token, got;
};

static int64_t wall_ms(struct clock *c)
{
    return container_of(c, struct fixture, clock)->now_ms;
}

static int64_t mono_ns(struct clock *c)
{
    return wall_ms(c) * 1000000;
}

static void push(struct http_call *c)
{
    ((struct fixture *)c->app)->stream = http_stream_open(c);
}

static void add_token(struct fixture *fx)
{
    struct buf line = BUF_EMPTY;
    struct token t;

    assert_int_equal(token_init(&t, BYTES_LIT("t"), NULL), 0);
    assert_int_equal(token_add_grant(&t, TOKEN_READ, BYTES_LIT("*"), NULL), 0);
    assert_int_equal(token_generate(&t, &fx->token, NULL), 0);
    t.created_ms = 1000;
    t.expires_ms = TOKEN_EXPIRES_MS;
    token_format(&t, &line);
    assert_int_equal(authorizer_load_tokens(fx->config.authorizer, buf_bytes(&line), NULL), 0);
    buf_deinit(&line);
}

static int setup(void **state)
{
    static const struct http_route route = {.verb = "GET",
                                            .path = "/push",
                                            .name = "",
                                            .summary = "",
                                            .scope = SCOPE_READ,
                                            .permission = PERMIT_FILTERED,
                                            .handle = push};
    static const struct http_route *const routes[] = {&route, NULL};
    static const struct listener_list listeners = {{{.host = "127.0.0.1", .methods = AUTH_PLAIN}},
                                                   1};
    struct fixture *fx = *state = heap_zalloc(sizeof *fx);
    struct authorizer *authorizer = authorizer_new();

    fx->clock = (struct clock){wall_ms, mono_ns};
    fx->config = (struct http_config){.listeners = &listeners,
                                      .routes = routes,
                                      .clock = &fx->clock,
                                      .authorizer = authorizer,
                                      .passwords = password_checker_new(authorizer, &fx->clock),
                                      .throttle = login_throttle_new(&fx->clock),
                                      .app = fx};
    add_token(fx);
    fx->server = http_new(&fx->config);
    return http_start(fx->server, NULL);
}

static int teardown(void **state)
{
    struct fixture *fx = *state;

    http_stop(fx->server);
    http_free(fx->server);
    if (fx->stream != NULL)
        http_stream_release(fx->stream);
    password_checker_free(fx->config.passwords);
    login_throttle_free(fx->config.throttle);
    authorizer_free(fx->config.authorizer);
    buf_deinit(&fx->token);
    buf_deinit(&fx->got);
    heap_free(fx);
    failpoint_arm(NULL);
    return 0;
}

static int when_requested(struct fixture *fx, const char *scheme, const char *credential)
{
    char *text =
        heap_printf("GET /push HTTP/1.0\r\nAuthorization: %s %s\r\n\r\n", scheme, credential);
    struct address at = address_text("127.0.0.1", http_port(fx->server));
    int fd;

    assert_int_equal(tcp_connect(at.text, "", "", HUNG_MS, &fd, NULL), 0);
    assert_int_equal(tcp_send(fd, bytes_str(text)), 0);
    heap_free(text);
    return fd;
}

static void expect_text(struct fixture *fx, int fd, const char *text)
{
    buf_clear(&fx->got);
    while (strstr(buf_cstr(&fx->got), text) == NULL) {
        buf_reserve(&fx->got, 4096);
        ssize_t n = TEMP_FAILURE_RETRY(recv(fd, fx->got.p + fx->got.n, 4096, 0));
        if (n <= 0)
            fail_msg("no %s in %.900s", text, buf_cstr(&fx->got));
        fx->got.n += (size_t)n;
    }
}

// Returns whether a stream is still open after its token has expired.
static bool stream_outlives_token(struct fixture *fx)
{
    int fd = when_requested(fx, "Bearer", buf_cstr(&fx->token));

    expect_text(fx, fd, ":\n\n");
    fx->now_ms = TOKEN_EXPIRES_MS - 1000;
    streams_tick(fx->server);
    assert_false(http_stream_is_over(fx->stream));
    fx->now_ms = TOKEN_EXPIRES_MS;
    streams_tick(fx->server);
    bool open = !http_stream_is_over(fx->stream);

    http_stream_end(fx->stream, "done", "");
    expect_text(fx, fd, open ? "\"code\":\"done\"" : "\"code\":\"login\"");
    close(fd);
    return open;
}

static void a_stream_ends_when_its_token_expires(void **state)
{
    assert_false(stream_outlives_token(*state));
}

static void without_the_check_a_stream_outlives_its_token(void **state)
{
    failpoint_arm("http_streams_outlive_credentials");
    assert_true(stream_outlives_token(*state));
}

// Sends a wrong password, and waits until its response is being delayed. Returns the delay's end.
static int64_t given_a_delayed_login(struct fixture *fx, int *fd)
{
    struct http_server *s = fx->server;
    int64_t due_ms = 0;

    *fd = when_requested(fx, "Basic", "YTpi");
    for (int waited = 0; due_ms == 0; waited++, usleep(1000)) {
        assert_true(waited < HUNG_MS);
        pthread_mutex_lock(&s->lock);
        if (s->n_logins > 0)
            due_ms = container_of(s->logins.next, struct request, login.link)->login.due_ms;
        pthread_mutex_unlock(&s->lock);
    }
    return due_ms;
}

static void wrong_passwords_are_delayed_and_then_throttled(void **state)
{
    struct fixture *fx = *state;
    int fd;

    assert_int_equal(given_a_delayed_login(fx, &fd), LOGIN_FAILURE_DELAY_MS);
    fx->now_ms = LOGIN_FAILURE_DELAY_MS;
    expect_text(fx, fd, " 401 ");
    close(fd);
    for (int i = 1; i < LOGIN_FAILURES_MAX; i++)
        (void)login_throttle_record(fx->config.throttle, "127.0.0.1", false);
    assert_int_equal(given_a_delayed_login(fx, &fd), fx->now_ms + LOGIN_THROTTLED_DELAY_MS);
    http_stop(fx->server);
    expect_text(fx, fd, " 503 ");
    close(fd);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_http_credentials(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(authorization_headers_are_parsed),
        cmocka_unit_test(a_user_cannot_evict_the_sessions_of_others),
        TEST(a_stream_ends_when_its_token_expires),
        TEST(without_the_check_a_stream_outlives_its_token),
        TEST(wrong_passwords_are_delayed_and_then_throttled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
