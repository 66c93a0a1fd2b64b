// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/topics_ensure.h"

#include <stdio.h>

#include "runtime/auth/audit.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/trace.h"

enum { TEXT_BYTES = 96 };

static void text_of_retention(const struct topic_config *c, char out[TEXT_BYTES])
{
    char time[32] = "ever";

    if (c->retention_ms >= 0)
        duration_format(c->retention_ms, time);
    if (c->retention_bytes >= 0)
        snprintf(out, TEXT_BYTES, "%s, at most %lld bytes per partition", time,
                 (long long)c->retention_bytes);
    else
        snprintf(out, TEXT_BYTES, "%s", time);
}

// Applies the configured settings to an existing topic. Its partition count is not changed, since
// keys would move; a mismatch is only a warning.
static int adapt(struct broker *b, const struct server_topic *t, struct broker_topic *is,
                 struct err *e)
{
    char before[TEXT_BYTES], now[TEXT_BYTES];
    int rc;

    if (t->n_partitions > 0 && is->n_partitions != t->n_partitions)
        warn_server(CODE("setting-without-effect"), "topics",
                    "topic %s has %d partition%s and keeps them, not the %d in the settings: a "
                    "record's partition depends on its key and on the partition count",
                    t->name, is->n_partitions, is->n_partitions == 1 ? "" : "s", t->n_partitions);
    if (t->n_settings == 0)
        return 0;
    text_of_retention(&is->config, before);
    rc = broker_topic_configure(b, bytes_str(t->name), t->settings, t->n_settings, e);
    if (rc == 0)
        rc = broker_topic_info(b, bytes_str(t->name), is, e);
    if (rc != 0)
        return err_wrap(e, rc, "topic %s", t->name);
    text_of_retention(&is->config, now);
    if (strcmp(before, now) != 0)
        trace(TRACE_INFO, "topics", "topic %s now keeps records for %s (previously for %s)",
              t->name, now, before);
    return 0;
}

int topics_ensure(struct broker *b, const struct server_topic *topics, size_t n_topics,
                  struct err *e)
{
    struct broker_topic is;

    for (size_t i = 0; i < n_topics; i++) {
        const struct server_topic *t = &topics[i];
        int32_t partitions = t->n_partitions > 0 ? t->n_partitions : -1;
        int rc = broker_topic_info(b, bytes_str(t->name), &is, e);
        if (rc == LEAT_ENOTFOUND)
            rc = broker_topic_create(b, bytes_str(t->name), partitions, t->settings, t->n_settings,
                                     e);
        else if (rc == 0 && !(is.internal && strcmp(t->name, AUDIT_TOPIC) == 0))
            rc = adapt(b, t, &is, e);
        if (rc != 0)
            return rc;
    }
    return 0;
}
