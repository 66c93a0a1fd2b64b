// SPDX-License-Identifier: Apache-2.0
//
// A consumer whose destruction hangs blocks no caller, and its log callback loses the opaque.
// Its threads can still use TLS while the process exits.
#include <semaphore.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/client/kafka/consumer_destroy.h"
#include "tests/support/unit.h"

static struct rdk library;
static sem_t released, destroyed;

static void destroy_when_released(rd_kafka_t *rk, int flags)
{
    sem_wait(&released);
    library.rd_kafka_destroy_flags(rk, flags);
    sem_post(&destroyed);
}

static rd_kafka_t *consumer_with(void *opaque)
{
    rd_kafka_conf_t *conf = library.rd_kafka_conf_new();
    char text[128];

    library.rd_kafka_conf_set_opaque(conf, opaque);
    return library.rd_kafka_new(RD_KAFKA_CONSUMER, conf, text, sizeof text);
}

static void *opaque_of(const rd_kafka_t *rk)
{
    void *opaque = consumer_opaque_lock(rk);

    consumer_opaque_unlock();
    return opaque;
}

static void test_a_hanging_consumer_loses_its_opaque(void **state)
{
    assert_int_equal(rdk_load(&library, NULL), 0);
    sem_init(&released, 0, 0);
    sem_init(&destroyed, 0, 0);
    rd_kafka_t *hanging = consumer_with(&library), *other = consumer_with(&library);
    struct rdk slow = {.rd_kafka_destroy_flags = destroy_when_released};

    (void)state;
    assert_ptr_equal(opaque_of(hanging), &library);
    consumer_destroy(&slow, hanging);
    assert_null(opaque_of(hanging));
    assert_ptr_equal(opaque_of(other), &library);
    sem_post(&released);
    sem_wait(&destroyed);
    consumer_destroy(&library, other);
}

static bool can_set_up_tls(void)
{
    rd_kafka_conf_t *conf = library.rd_kafka_conf_new();
    char text[128];

    library.rd_kafka_conf_set(conf, "security.protocol", "ssl", text, sizeof text);
    rd_kafka_t *rk = library.rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof text);
    if (rk != NULL)
        library.rd_kafka_destroy(rk);
    return rk != NULL;
}

// Runs after any exit handler that OpenSSL has registered.
static void require_tls(void)
{
    if (!can_set_up_tls())
        _exit(1);
}

static void test_tls_outlives_main(void **state)
{
    (void)state;
    assert_int_equal(atexit(require_tls), 0);
    assert_int_equal(rdk_load(&library, NULL), 0);
    assert_true(can_set_up_tls());
}

int suite_client_consumer_destroy(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tls_outlives_main), // first, since it must precede OpenSSL's start
        cmocka_unit_test(test_a_hanging_consumer_loses_its_opaque),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
