// SPDX-License-Identifier: Apache-2.0
//
// Tests the parts of the HTTP sink that need no socket: URLs, signatures, files, and responses.
#include <stdio.h>

#include "runtime/base/tmpdir.h"
#include "runtime/connect/http/http_endpoint.h"
#include "runtime/engine/http_delivery.h"
#include "tests/support/unit.h"

// The test vector of the Standard Webhooks libraries. Its secret is public.
#define SECRET "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
#define SIGNATURE "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="

struct fixture {
    struct arena arena;
    const char *dir, *file;
    struct http_endpoint endpoint;
    struct buf out;
    struct err e;
};

static int set_up(void **state)
{
    static struct fixture f;

    f = (struct fixture){0};
    assert_int_equal(tmpdir_create(&f.arena, &f.dir, NULL), 0);
    f.file = arena_printf(&f.arena, "%s/file", f.dir);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    http_endpoint_deinit(&f->endpoint);
    buf_deinit(&f->out);
    tmpdir_remove(f->dir);
    arena_deinit(&f->arena);
    return 0;
}

// Writes the file, and returns the result of the refresh that follows.
static int rewrite(struct fixture *f, const char *text)
{
    FILE *file = fopen(f->file, "we");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    return http_endpoint_refresh(&f->endpoint, &f->e);
}

static const char *signature(struct fixture *f)
{
    buf_clear(&f->out);
    http_endpoint_sign(&f->endpoint, BYTES_LIT("msg_p5jXN8AQM9LWM0D4loKWxJek"), 1614265330,
                       BYTES_LIT("{\"test\": 2432232314}"), &f->out);
    return buf_cstr(&f->out);
}

static const char *url_for(struct fixture *f, const char *path)
{
    buf_clear(&f->out);
    http_endpoint_url(&f->endpoint, bytes_str(path), &f->out);
    return buf_cstr(&f->out);
}

static void signatures_follow_the_secret_file(void **state)
{
    struct fixture *f = *state;

    http_endpoint_init(&f->endpoint, &(struct sink_settings){.url.value = "https://a.example",
                                                             .secret_file = f->file});
    assert_int_equal(http_endpoint_refresh(&f->endpoint, &f->e), LEAT_ELOAD);
    assert_int_equal(rewrite(f, "whsec_" SECRET "\n"), 0);
    assert_string_equal(signature(f), SIGNATURE);
    assert_int_equal(rewrite(f, "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n"), 0); // the same size
    assert_string_not_equal(signature(f), SIGNATURE);
    assert_int_equal(rewrite(f, "\r\nwhsec_" SECRET "\r\n\r\n" SECRET), 0);
    assert_string_equal(signature(f), SIGNATURE " " SIGNATURE);
}

static void an_invalid_secret_is_refused_and_not_quoted(void **state)
{
    static const char *const invalid[] = {
        "", " \n", "whsec_", "whsec_c2hvcnQ=", "my c2hvcnQ!", ("whsec_" SECRET "\nwhsec_c2hvcnQ=")};
    struct fixture *f = *state;

    http_endpoint_init(&f->endpoint, &(struct sink_settings){.url.value = "https://a.example",
                                                             .secret_file = f->file});
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++) {
        assert_int_equal(rewrite(f, SECRET), 0);
        assert_int_equal(rewrite(f, invalid[i]), LEAT_ELOAD);
        assert_null(strstr(f->e.text, "c2hvcnQ"));
        assert_int_equal(http_endpoint_refresh(&f->endpoint, &f->e), LEAT_ELOAD);
    }
}

static void a_path_goes_between_the_urls_path_and_its_query(void **state)
{
    struct fixture *f = *state;

    http_endpoint_init(&f->endpoint, &(struct sink_settings){.url.file = f->file});
    assert_int_equal(rewrite(f, "https://a.example:8443/v1/?code=x/y\n"), 0);
    assert_string_equal(url_for(f, ""), "https://a.example:8443/v1/?code=x/y");
    assert_string_equal(url_for(f, "/o/1"), "https://a.example:8443/v1/o/1?code=x/y");
    assert_int_equal(rewrite(f, "http://[::1]:81"), 0);
    assert_string_equal(url_for(f, "/o"), "http://[::1]:81/o");
}

static void a_url_in_a_file_is_checked_and_its_path_is_not_quoted(void **state)
{
    static const char *const invalid[] = {"http://a.example/hidden",
                                          "http://127.0.0.1.a.example/hidden",
                                          "http://localhost@a.example/hidden",
                                          "https://a:hidden@a.example/",
                                          "http://localhost\\.a.example/hidden",
                                          "file:///hidden",
                                          "https:///hidden",
                                          "https://a.example/hidden#x",
                                          "https://a.example/hidden\nhttps://b.example",
                                          "https://a.example:99999/hidden"};
    struct fixture *f = *state;

    http_endpoint_init(&f->endpoint, &(struct sink_settings){.url.file = f->file});
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++) {
        assert_int_equal(rewrite(f, invalid[i]), LEAT_ELOAD);
        assert_null(strstr(f->e.text, "hidden"));
    }
}

static enum outcome_kind expected_kind(int status)
{
    static const int retried[] = {401, 403, 404, 405, 407, 408, 409, 425};

    for (size_t i = 0; i < ARRAY_LEN(retried); i++)
        if (status == retried[i])
            return OUTCOME_RETRY;
    if (status == 429 || status == 410)
        return status == 429 ? OUTCOME_UNAVAILABLE : OUTCOME_GONE;
    if (status >= 400 && status < 500)
        return OUTCOME_REJECTED;
    return status >= 200 && status < 300 ? OUTCOME_DONE : OUTCOME_RETRY;
}

static void only_accept_changes_the_outcome_of_a_status(void **state)
{
    const struct delivery plain = {.options = BYTES_LIT("POST\nX-Note: a 402\n")};
    const struct delivery accepts = {.options = BYTES_LIT("PUT 402 429\nX-Note: a 400\n")};

    (void)state;
    for (int status = 0; status < 1000; status++) {
        assert_int_equal(http_outcome_kind(&plain, status), expected_kind(status));
        assert_int_equal(http_outcome_kind(&accepts, status),
                         status == 402 || status == 429 ? OUTCOME_DONE : expected_kind(status));
    }
}

static void a_reply_has_each_header_once(void **state)
{
    const struct delivery d = {.reply = BYTES_LIT("replies")}, *items[] = {&d};
    const struct http_response response = {
        .status = 200,
        .head = BYTES_LIT("Vary: a\nno colon\n folded: x\nEmpty:\nSET-COOKIE: s\nvary:  \"b\" \n")};
    struct fixture *f = *state;
    struct outcome o =
        http_outcome(&(struct sink_request){.items = items, .n = 1}, &response, &f->arena);

    assert_string_equal((const char *)o.headers.p, "{\"vary\":\"a, \\\"b\\\"\",\"empty\":\"\"}");
}

static void a_batch_is_an_array_of_ids_keys_and_records(void **state)
{
    const struct delivery a = {.id = "a", .batch = 2, .body = BYTES_LIT("{\"n\":1.50} ")};
    const struct delivery b = {.id = "b", .key = BYTES_LIT("\xff"), .body = BYTES_LIT("null")};
    const struct delivery *items[] = {&a, &b};
    struct fixture *f = *state;

    http_request_body(&(struct sink_request){.items = items, .n = 2}, &f->out);
    assert_string_equal(buf_cstr(&f->out), "[{\"id\":\"a\",\"key\":null,\"data\":{\"n\":1.50} },"
                                           "{\"id\":\"b\",\"key\":\"/w==\",\"data\":null}]");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int suite_http_endpoint(void)
{
    const struct CMUnitTest tests[] = {
        TEST(signatures_follow_the_secret_file),
        TEST(an_invalid_secret_is_refused_and_not_quoted),
        TEST(a_path_goes_between_the_urls_path_and_its_query),
        TEST(a_url_in_a_file_is_checked_and_its_path_is_not_quoted),
        TEST(only_accept_changes_the_outcome_of_a_status),
        TEST(a_reply_has_each_header_once),
        TEST(a_batch_is_an_array_of_ids_keys_and_records),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
