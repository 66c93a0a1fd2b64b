// SPDX-License-Identifier: Apache-2.0
//
// Tests the HTTP server: request validation, waiting requests and streams. The server and client
// are real; the routes, job and clock are fakes, so nothing times out unless the test wants it to.
#include <poll.h>
#include <sys/socket.h>
#include <errno.h>
#include <unistd.h>

#include "runtime/client/http_get.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/http/request_stats.h"
#include "runtime/http/query_route.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/http/server.h"
#include "runtime/http/login_sessions.h"
#include "runtime/http/streaming_response.h"
#include "runtime/record/json_put.h"
#include "tests/support/unit.h"

#define WAITING "GET /q/j/one?min_position=in:0@9"

enum { HUNG_MS = 120 * 1000, PIECE = 64 * 1024 }; // only a test that fails waits for HUNG_MS

#define AWAIT(condition)                                                                           \
    for (int waited = 0; !(condition); waited++, poll(NULL, 0, 1))                                 \
    assert_true(waited < HUNG_MS)

struct fake_job {
    struct http_job http;
    struct query_reader reader;
    atomic_bool reached, destroyed, slow;
    atomic_int quick_runs; // the number of queries that were run with a deadline
};

struct fixture {
    struct clock clock;
    _Atomic int64_t now_ms, ms_per_reading;
    struct fake_job jobs[2];
    struct http_server *server;
    struct address address;
    struct http_stream *_Atomic stream;
    atomic_int steps, feeds_done, blocked;
    struct buf got;
};

// --- the job and the routes ---

static int64_t mono_ns(struct clock *c)
{
    struct fixture *fx = container_of(c, struct fixture, clock);

    return (fx->now_ms += fx->ms_per_reading) * 1000000;
}

static int reached(struct query_reader *r, struct bytes position, struct err *e)
{
    (void)position, (void)e;
    return container_of(r, struct fake_job, reader)->reached;
}

static int no_rows(struct query_reader *r, const struct query_request *q, struct arena *a,
                   struct query_answer *out, struct err *e)
{
    struct fake_job *j = container_of(r, struct fake_job, reader);

    (void)a;
    *out = (struct query_answer){0};
    j->quick_runs += q->deadline_ms != 0;
    return j->slow && q->deadline_ms != 0 ? err_set(e, LEAT_ETIMEDOUT, "too slow") : 0;
}

static struct query_reader *borrow(struct http_job *j, struct err *e)
{
    (void)e;
    return &container_of(j, struct fake_job, http)->reader;
}

static void give_back(struct http_job *j, struct query_reader *r)
{
    (void)j, (void)r;
}

static void destroy(struct http_job *j)
{
    container_of(j, struct fake_job, http)->destroyed = true;
}

static void echo(struct http_call *c)
{
    static const struct http_field inner[] = {{"key", HTTP_TEXT, "", HTTP_OPTIONAL}, {0}};
    struct value where = http_member(c, "where");
    struct buf *out = &c->answer.body;

    if (!http_check_object(c, &where, inner))
        return;
    json_put_open(out, NULL, '[');
    json_put_text(out, NULL, http_text(c, "name"));
    json_put_int(out, NULL, http_int(c, "count", -1));
    json_put_bool(out, NULL, http_bool(c, "dry"));
    json_put_real(out, NULL, 0.5);
    json_put_time(out, NULL, INT64_MIN);
    buf_append_byte(out, ']');
}

static void list(struct http_call *c)
{
    buf_printf(&c->answer.body,
               "{\"items\":[{\"a\":18446744073709551616,\n\"b\":\"x,\\\"y\"},"
               "{\"b\":\"\",\"a\":null,\"c\":[1,2]}],\"next\":\"n%zu\"}",
               c->limit);
}

static void block(struct http_call *c)
{
    struct fixture *fx = c->app;
    struct http_job *j = http_job_find_shard(c->server, "j", 0);

    fx->blocked++;
    while (!http_abandoned(c))
        poll(NULL, 0, 1);
    query_route_headers(c, &(struct query_answer){.position = BYTES_LIT("in:0@1")});
    query_route_failed(c, j, NULL, &(struct err){.code = LEAT_ECANCELED, .text = "abandoned"});
    http_job_release(j);
}

static void push(struct http_call *c)
{
    ((struct fixture *)c->app)->stream = http_stream_open(c);
}

static int64_t count_to_three(struct http_stream *s, void *arg)
{
    http_stream_send(s, "tick", NULL, BYTES_LIT("a\nb"));
    if (++((struct fixture *)arg)->steps == 3)
        http_stream_end(s, "done", "three");
    return 0;
}

static int64_t write_zeros(struct http_stream *s, void *arg)
{
    static const uint8_t zeros[PIECE];

    ((struct fixture *)arg)->steps++;
    http_stream_write(s, bytes_of(zeros, sizeof zeros));
    return 0;
}

static void feed_done(void *arg)
{
    ((struct fixture *)arg)->feeds_done++;
}

static void feed(struct http_call *c)
{
    bool events = c->format == HTTP_EVENTS;

    http_stream_feed(c, &(struct http_feed){events ? count_to_three : write_zeros, feed_done,
                                            c->app, events ? NULL : "text/csv"});
}

#define ROUTE(...)                                                                                 \
    &(const struct http_route){.name = "", .summary = "", .scope = SCOPE_READ, __VA_ARGS__}

static const struct http_route *const routes[] = {
    ROUTE(.verb = "POST", .path = "/v1/echo/*name", .handle = echo,
          .params = {{"dry", HTTP_BOOL, "", HTTP_OPTIONAL}},
          .members = {{"count", HTTP_INT, "", HTTP_REQUIRED},
                      {"where", HTTP_OBJECT, "", HTTP_OPTIONAL}}),
    ROUTE(.verb = "GET", .path = "/v1/list", .handle = list, .list = true, .quick = true),
    ROUTE(.verb = "GET", .path = "/v1/block", .handle = block),
    ROUTE(.verb = "GET", .path = "/v1/push", .handle = push),
    ROUTE(.verb = "GET", .path = "/v1/feed", .handle = feed),
    NULL};

static int setup(void **state)
{
    static const struct query_ops ops = {.run = no_rows, .reached = reached};
    static const struct plan_query query = {.name = "one"};
    struct fixture *fx = *state = heap_zalloc(sizeof *fx);
    struct http_config c = {.host = "127.0.0.1", .routes = routes, .clock = &fx->clock, .app = fx};

    fx->clock.mono_ns = mono_ns;
    for (int i = 0; i < 2; i++)
        fx->jobs[i] = (struct fake_job){.http = {.name = "j",
                                                 .version = i + 1,
                                                 .queries = &query,
                                                 .n_queries = 1,
                                                 .holds = 1,
                                                 .borrow = borrow,
                                                 .give_back = give_back,
                                                 .destroy = destroy},
                                        .reader.ops = &ops};
    fx->server = http_new(&c);
    http_replace_job(fx->server, NULL, &fx->jobs[0].http);
    http_job_release(&fx->jobs[0].http);
    assert_int_equal(http_start(fx->server, NULL), 0);
    fx->address = address_text(c.host, http_port(fx->server));
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fx = *state;

    fx->ms_per_reading = 100;
    http_stop(fx->server);
    http_free(fx->server);
    assert_true(fx->jobs[0].destroyed);
    if (fx->stream != NULL) {
        assert_false(http_stream_send(fx->stream, "late", NULL, BYTES_NULL));
        http_stream_release(fx->stream);
    }
    buf_deinit(&fx->got);
    heap_free(fx);
    return 0;
}

// --- the client ---

static int when_requested(struct fixture *fx, const char *request, const char *accept)
{
    char *text = heap_printf("%s HTTP/1.0\r\nAccept: %s\r\n\r\n", request, accept);
    int fd;

    assert_int_equal(tcp_connect(fx->address.text, "", "", HUNG_MS, &fd, NULL), 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){2 * PIECE}, sizeof(int)), 0);
    assert_int_equal(tcp_send(fd, bytes_str(text)), 0);
    heap_free(text);
    return fd;
}

// Reads into fx->got until it contains `text`.
static void expect_text(struct fixture *fx, int fd, const char *text)
{
    buf_clear(&fx->got);
    while (strstr(buf_cstr(&fx->got), text) == NULL) {
        buf_reserve(&fx->got, PIECE);
        ssize_t n = TEMP_FAILURE_RETRY(recv(fd, fx->got.p + fx->got.n, PIECE, 0));
        if (n <= 0)
            fail_msg("no %s in %.900s", text, buf_cstr(&fx->got));
        fx->got.n += (size_t)n;
    }
}

static void expect_last(struct fixture *fx, int fd, const char *text)
{
    expect_text(fx, fd, text);
    close(fd);
}

static int given_a_stream(struct fixture *fx)
{
    int fd = when_requested(fx, "GET /v1/push", "*/*");

    expect_text(fx, fd, ":\n\n");
    return fd;
}

// --- calls and waits ---

static void a_handler_sees_only_checked_fields(void **state)
{
    static const char *const cases[][3] = {
        {"?dry", "{\"count\":9223372036854775807}",
         "[\"a/b ?\",9223372036854775807,true,0.5,null]"},
        {"?dry=0", "{\"count\":1,\"where\":null}", "[\"a/b ?\",1,false,0.5,null]"},
        {"?dry=2", "{}", "parameter dry must be true or false"},
        {"?elsewhere", "{}", "unknown parameter \"elsewhere\""},
        {"", "", "field count is missing (an integer)"},
        {"", "{\"count\":null}", "field count must be an integer"},
        {"", "{\"cont\":1}", "unknown field \"cont\" (did you mean 'count'?)"},
        {"", "{\"count\":1,\"where\":{\"key\":1}}", "field key must be a string"},
        {"", "\"x\"", "in the body: expected an object, not text"},
    };
    struct fixture *fx = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct http_ask how = {.authority = fx->address.text, .verb = "POST", .ms = HUNG_MS};
        struct buf path = BUF_EMPTY;
        struct err e;
        buf_append_str(&path, "/v1/echo/");
        http_escape(BYTES_LIT("a/b ?"), &path);
        buf_append_str(&path, cases[i][0]);
        how.path = buf_cstr(&path);
        buf_clear(&fx->got);
        int rc = http_ask(&how, bytes_str(cases[i][1]), &fx->got, &e);
        assert_string_equal(rc == 0 ? buf_cstr(&fx->got) : e.text, cases[i][2]);
        buf_deinit(&path);
    }
}

static void lists_use_the_requested_format(void **state)
{
    struct fixture *fx = *state;

    expect_last(fx, when_requested(fx, "GET /v1/list?limit=7", "text/csv"),
                "\r\n\r\na,b,c\n18446744073709551616,\"x,\"\"y\",\n,\"\",\"[1,2]\"\n");
    assert_non_null(strstr(buf_cstr(&fx->got), "Leat-Next: n7\r\n"));
    expect_last(fx, when_requested(fx, "GET /v1/list", "application/x-ndjson"),
                "\r\n\r\n{\"a\":18446744073709551616,\"b\":\"x,\\\"y\"}\n{\"b\":\"\",");
    expect_last(fx, when_requested(fx, "GET /v1/list?limit=1001", "text/csv"), "problem+json");
    assert_int_equal(http_format_accepted("application/json, text/csv"), HTTP_JSON);
    assert_int_equal(http_format_accepted("application/json;q=0.5, TEXT/CSV"), HTTP_CSV);
    assert_int_equal(http_format_accepted(",text/csv;q=0,text/csvx,,*/*"), HTTP_JSON);
}

static void busy_workers_block_neither_queries_nor_a_reload(void **state)
{
    struct fixture *fx = *state;
    int fds[9];

    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        fds[i] = when_requested(fx, "GET /v1/block", "*/*");
    AWAIT(fx->blocked == 8);
    http_replace_job(fx->server, &fx->jobs[0].http, &fx->jobs[1].http);
    expect_last(fx, when_requested(fx, "GET /q/j/one", "*/*"), "Leat-Job: j@2");
    expect_last(fx, when_requested(fx, "GET /v1/list", "*/*"), "items");
    assert_false(fx->jobs[0].destroyed);
    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        close(fds[i]);
    AWAIT(fx->jobs[0].destroyed);
}

static void a_quick_query_that_turns_slow_goes_back_to_the_workers(void **state)
{
    struct fixture *fx = *state;

    for (int i = 0; fx->jobs[0].quick_runs == 0; i++) {
        assert_true(i < 100);
        expect_last(fx, when_requested(fx, "GET /q/j/one", "*/*"), "Leat-Job: j@1");
    }
    fx->jobs[0].slow = true;
    fx->ms_per_reading = 1;
    for (int i = 0; i < 3; i++)
        expect_last(fx, when_requested(fx, "GET /q/j/one", "*/*"), "200 OK");
    assert_int_equal(fx->jobs[0].quick_runs, 2);
}

static void waits_take_no_worker_and_are_limited(void **state)
{
    struct fixture *fx = *state;
    int fds[HTTP_WAITS_MAX];

    for (int i = 0; i < HTTP_WAITS_MAX; i++)
        fds[i] = when_requested(fx, WAITING, "*/*");
    AWAIT(http_load(fx->server).waits == HTTP_WAITS_MAX);
    expect_last(fx, when_requested(fx, WAITING, "*/*"),
                "192 requests are already waiting for positions");
    expect_last(fx, when_requested(fx, "GET /q/j/one", "*/*"), "200 OK");
    fx->jobs[0].reached = true;
    http_job_moved(fx->server, "j");
    for (int i = 0; i < HTTP_WAITS_MAX; i++)
        expect_last(fx, fds[i], "200 OK");
    assert_int_equal(http_load(fx->server).waits, 0);
}

static void a_wait_ends_at_its_deadline_but_not_at_a_reload(void **state)
{
    struct fixture *fx = *state;
    struct http_stats *f;
    int fd = when_requested(fx, WAITING, "*/*");

    AWAIT(http_load(fx->server).waits == 1);
    fx->now_ms += MIN_POSITION_WAIT_MS;
    expect_last(fx, fd, "job j has not reached in:0@9");
    fd = when_requested(fx, WAITING, "*/*");
    AWAIT(http_load(fx->server).waits == 1);
    fx->jobs[1].reached = true;
    http_replace_job(fx->server, &fx->jobs[0].http, &fx->jobs[1].http);
    expect_last(fx, fd, "200 OK");

    assert_int_equal(http_stats(fx->server, &f), 1);
    assert_string_equal(f->query, "one");
    assert_true(f->statuses[0].status == 504 && f->statuses[1].status == 200 && f->count == 2);
    for (int i = 0; i < HTTP_BUCKETS; i++)
        assert_int_equal(f->buckets[i], 1 + (http_bucket_us[i] / 1000 >= MIN_POSITION_WAIT_MS));
    heap_free(f);
}

// --- streams and sessions ---

static void an_idle_stream_gets_comments_until_its_client_leaves(void **state)
{
    struct fixture *fx = *state;
    int fd = given_a_stream(fx);

    assert_true(http_stream_send(fx->stream, "rows", "in:0@1", BYTES_LIT("[1,\n2]\n")));
    expect_text(fx, fd, "event: rows\nid: in:0@1\ndata: [1,\ndata: 2]\n\n");
    fx->now_ms += 15000;
    expect_last(fx, fd, ":\n\n");
    fx->ms_per_reading = 1000;
    AWAIT(http_load(fx->server).streams == 0);
    assert_true(http_stream_is_over(fx->stream));
}

static void expect_cut_off(struct fixture *fx, int n_pieces, int64_t ms_per_look)
{
    uint8_t *piece = memset(heap_alloc(PIECE), 'x', PIECE);
    int fd = given_a_stream(fx);

    for (int i = 0; i < n_pieces; i++)
        http_stream_send(fx->stream, "piece", NULL, bytes_of(piece, PIECE));
    fx->ms_per_reading = ms_per_look;
    AWAIT(http_stream_is_over(fx->stream));
    expect_last(fx, fd, "x\n\nevent: end\ndata: {\"code\":\"slow\",\"reason\":\"the client reads");
    assert_int_equal(http_load(fx->server).streams_cut, 1);
    heap_free(piece);
}

static void a_client_that_reads_too_slowly_gets_an_error(void **state)
{
    expect_cut_off(*state, 48, 1000);
}

static void a_client_that_lags_too_far_gets_an_error_immediately(void **state)
{
    expect_cut_off(*state, 200, 0);
}

static void total_stream_memory_is_bounded(void **state)
{
    enum { LARGE = 33 * 1024 * 1024, FIT = 4 };
    struct fixture *fx = *state;
    void *large = heap_zalloc(LARGE);
    int fds[FIT + 1];

    for (int i = 0; i <= FIT; i++) {
        fds[i] = given_a_stream(fx);
        assert_true(http_stream_send(fx->stream, "small", NULL, BYTES_LIT("1")));
        assert_int_equal(http_stream_write(fx->stream, bytes_of(large, LARGE)), i < FIT);
        http_stream_release(fx->stream);
        fx->stream = NULL;
    }
    expect_text(fx, fds[FIT], "the server has buffered too much unread data");
    for (int i = 0; i <= FIT; i++)
        close(fds[i]);
    heap_free(large);
}

static bool note_event(void *arg, const struct http_event *event)
{
    buf_printf(arg, "%s %s %.*s;", event->name, event->id, BYTES_FMT(event->data));
    return true;
}

static void a_feed_is_stepped_until_it_ends(void **state)
{
    struct fixture *fx = *state;
    struct http_ask how = {.authority = fx->address.text, .path = "/v1/feed", .ms = HUNG_MS};

    assert_int_equal(http_follow(&how, BYTES_NULL, note_event, &fx->got, NULL), 0);
    assert_string_equal(buf_cstr(&fx->got), "tick 1 a\nb;tick 2 a\nb;tick 3 a\nb;"
                                            "end  {\"code\":\"done\",\"reason\":\"three\"};");
    AWAIT(fx->feeds_done == 1);
    how.path = "/v1/nothing";
    assert_int_equal(http_follow(&how, BYTES_NULL, note_event, &fx->got, NULL), LEAT_ENOTFOUND);
}

static void a_download_applies_backpressure(void **state)
{
    struct fixture *fx = *state;
    int fd = when_requested(fx, "GET /v1/feed", "*/*");

    buf_reserve(&fx->got, PIECE);
    for (int i = 0; i < 100; i++)
        assert_int_equal(TEMP_FAILURE_RETRY(recv(fd, fx->got.p, PIECE, MSG_WAITALL)), PIECE);
    fx->ms_per_reading = 100;
    http_stop(fx->server); // drops the client, which has stopped reading
    assert_in_range(fx->steps, 100, 132);
    assert_int_equal(fx->feeds_done, 1);
    close(fd);
}

static void stopping_ends_streams_waits_and_handlers(void **state)
{
    struct fixture *fx = *state;
    int stream = given_a_stream(fx), wait = when_requested(fx, WAITING, "*/*");
    int handler = when_requested(fx, "GET /v1/block", "*/*");

    AWAIT(http_load(fx->server).waits == 1 && fx->blocked == 1);
    http_stop(fx->server);
    expect_last(fx, stream, "event: end\ndata: {\"code\":\"stopping\"");
    expect_last(fx, wait, "the server is stopping: try again");
    expect_last(fx, handler, "\"detail\":\"abandoned\",\"job\":\"j\"}");
}

static void codes_and_sessions_expire(void **state)
{
    struct sessions all = {0};
    struct console_session offer = *sessions_offer(&all, &caller_server, 0), open;

    (void)state;
    assert_null(sessions_find(&all, "", 0));
    assert_null(sessions_redeem(&all, offer.code, NULL, SESSION_CODE_MS));
    open = *sessions_redeem(&all, offer.code, NULL, 0);
    assert_null(sessions_redeem(&all, offer.code, NULL, 0));
    assert_null(sessions_redeem(&all, "", NULL, 0));
    for (int i = 0; i < 2 * SESSIONS_MAX; i++)
        offer = *sessions_offer(&all, &caller_server, 0);
    assert_string_equal(sessions_redeem(&all, offer.code, open.cookie, 0)->token, open.token);
    assert_null(sessions_find(&all, open.cookie, SESSION_IDLE_MS));
    for (int64_t now = 0; now < SESSION_MS; now += SESSION_IDLE_MS - 1)
        assert_non_null(sessions_find(&all, open.cookie, now));
    assert_null(sessions_find(&all, open.cookie, SESSION_MS));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_http_server(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_handler_sees_only_checked_fields),
        TEST(lists_use_the_requested_format),
        TEST(busy_workers_block_neither_queries_nor_a_reload),
        TEST(a_quick_query_that_turns_slow_goes_back_to_the_workers),
        TEST(waits_take_no_worker_and_are_limited),
        TEST(a_wait_ends_at_its_deadline_but_not_at_a_reload),
        TEST(an_idle_stream_gets_comments_until_its_client_leaves),
        TEST(a_client_that_reads_too_slowly_gets_an_error),
        TEST(a_client_that_lags_too_far_gets_an_error_immediately),
        TEST(total_stream_memory_is_bounded),
        TEST(a_feed_is_stepped_until_it_ends),
        TEST(a_download_applies_backpressure),
        TEST(stopping_ends_streams_waits_and_handlers),
        cmocka_unit_test(codes_and_sessions_expire),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
