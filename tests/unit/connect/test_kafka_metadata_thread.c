// SPDX-License-Identifier: Apache-2.0
//
// Tests that an unreachable external cluster blocks no caller, and that the status gives the
// reason.
#include <arpa/inet.h>
#include <unistd.h>

#include "runtime/connect/kafka/topic_admin.h"
#include "runtime/connect/kafka/metadata_thread.h"
#include "runtime/base/thread_wakeup.h"
#include "runtime/connect/kafka/consumer_handle.h"
#include "runtime/connect/kafka/source.h"
#include "tests/support/unit.h"

// Binds a port without listening on it.
static int given_closed_port(char *address, size_t n)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    snprintf(address, n, "127.0.0.1:%d", ntohs(at.sin_port));
    return fd;
}

static void ring(void *bell)
{
    wakeup_signal(bell);
}

static void an_unreachable_cluster_is_reported(void **state)
{
    char address[32];
    int fd = given_closed_port(address, sizeof address);
    struct external_config config = {.access.brokers = address, .prefix = "leat"};
    struct external_topic_spec wish = {.name = "t"};
    struct external_status status = {0};
    struct source_topic topic;
    struct external *x;
    struct wakeup pause;

    (void)state;
    wakeup_init(&pause);
    assert_int_equal(external_open(&x, &config, NULL), 0);
    while (status.why[0] == 0 && wakeup_wait(&pause, 20))
        external_status(x, &status);
    assert_false(status.reached);
    assert_non_null(strstr(status.why, address));
    assert_non_null(strstr(status.why, "since"));

    struct consumer_handle l = {.rdk = external_rdk(x), .access = &external_config_of(x)->access};
    assert_int_equal(consumer_handle_open(&l, NULL, NULL, NULL), 0);
    assert_int_equal(external_describe(l.rdk, l.rk, "t", 10, &topic, NULL), LEAT_ECONNECT);
    assert_int_equal(external_create(l.rdk, l.rk, &wish, 10, NULL), LEAT_ECONNECT);
    consumer_handle_close(&l);

    struct external_job job = {.name = "j", .wake = ring, .arg = &pause};
    struct source *s = external_source_new(x, &job);
    struct err e;
    while (s->ops->topic(s, "t", &topic, &e) == LEAT_EAGAIN)
        wakeup_wait(&pause, INT32_MAX);
    assert_int_equal(e.code, LEAT_ECONNECT);
    assert_non_null(strstr(e.text, address));
    external_source_free(s);
    external_close(x);
    wakeup_deinit(&pause);
    close(fd);
}

int suite_connect_metadata_thread(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_unreachable_cluster_is_reported)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
