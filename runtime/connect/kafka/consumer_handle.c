// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/consumer_handle.h"

#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/client/kafka/consumer_destroy.h"
#include "runtime/client/kafka/librdkafka_common_config.h"

enum { TIMEOUT_MS_MIN = 1000, TIMEOUT_MS_MAX = 20000, STALE_MS = 30000 };

static void on_error(rd_kafka_t *rk, int code, const char *reason, void *opaque)
{
    struct consumer_handle *l = opaque;
    struct err e;

    (void)rk;
    if (strstr(reason, "increase receive.message.max.bytes") != NULL)
        l->oversized = true;
    if (kafka_connect_error(l->access, (rd_kafka_resp_err_t)code, reason, &e) == 0)
        return;
    l->n_errors++;
    // Do not replace a specific error by "all brokers down", which names no cause.
    if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN || l->last_error.code == 0)
        l->last_error = e;
}

static void on_log(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    struct consumer_handle *l = consumer_opaque_lock(rk);

    if (l != NULL)
        auth_error_note(&l->auth, facility, text);
    consumer_opaque_unlock();
    kafka_conf_log(rk, level, facility, text);
}

int consumer_handle_open(struct consumer_handle *l, const struct kafka_property *defaults,
                         const struct kafka_property *fixed, struct err *e)
{
    rd_kafka_conf_t *conf;
    char text[ERR_TEXT_MAX];
    int rc = kafka_conf_new(l->rdk, l->access, defaults, fixed, &conf, e);

    ASSERT(l->rk == NULL);
    if (rc != 0)
        return rc;
    l->rdk->rd_kafka_conf_set_opaque(conf, l);
    l->rdk->rd_kafka_conf_set_error_cb(conf, on_error);
    l->rdk->rd_kafka_conf_set_log_cb(conf, on_log);
    auth_error_init(&l->auth, l->rdk, l->access, l->auth.was_connected);
    l->rk = l->rdk->rd_kafka_new(RD_KAFKA_CONSUMER, conf, text, sizeof text);
    l->opened_ms = clock_mono_ms(clock_system());
    if (l->rk != NULL)
        return 0;
    auth_error_deinit(&l->auth);
    l->rdk->rd_kafka_conf_destroy(conf);
    return err_set(e, LEAT_ECONNECT, "cannot create a client for %s: %s", l->access->brokers, text);
}

void consumer_handle_close(struct consumer_handle *l)
{
    if (l->rk == NULL)
        return;
    consumer_destroy(l->rdk, l->rk);
    auth_error_deinit(&l->auth);
    l->rk = NULL;
    l->oversized = false;
}

void consumer_handle_poll(struct consumer_handle *l)
{
    if (l->rk == NULL)
        return;
    l->rdk->rd_kafka_poll(l->rk, 0);
    auth_error_get(&l->auth, &l->last_error);
}

int consumer_handle_timeout_ms(const struct consumer_handle *l)
{
    int64_t failing = l->failing_ms != 0 ? clock_mono_ms(clock_system()) - l->failing_ms : 0;
    int64_t ms = TIMEOUT_MS_MIN + 2 * l->slow_ms + failing / 2;

    return ms < TIMEOUT_MS_MAX ? (int)ms : TIMEOUT_MS_MAX;
}

void consumer_handle_succeeded(struct consumer_handle *l, int64_t sent_ms)
{
    int64_t took = clock_mono_ms(clock_system()) - sent_ms;

    l->slow_ms = took > l->slow_ms * 7 / 8 ? took : l->slow_ms * 7 / 8;
    consumer_handle_poll(l);
    l->failing_ms = l->failing_wall = 0;
    auth_error_passed(&l->auth);
    err_clear(&l->last_error);
}

void consumer_handle_failed(struct consumer_handle *l, struct err *e)
{
    struct err cause = *e;
    char since[DATETIME_TEXT_SIZE];

    if (l->failing_ms == 0) {
        l->failing_ms = clock_mono_ms(clock_system());
        l->failing_wall = clock_wall_ms(clock_system());
    }
    datetime_format(l->failing_wall, since);
    (void)err_set(e, LEAT_ECONNECT, "%.470s (since %.19sZ)", cause.text, since);
}

bool consumer_handle_is_stale(const struct consumer_handle *l)
{
    int64_t long_ago = clock_mono_ms(clock_system()) - STALE_MS;

    return l->failing_ms != 0 && l->failing_ms < long_ago && l->opened_ms < long_ago;
}
