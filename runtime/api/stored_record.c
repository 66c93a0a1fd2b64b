// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/stored_record.h"

#include "runtime/base/early_return.h"
#include "runtime/browse/topic_search.h"
#include "runtime/base/limits.h"
#include "runtime/client/kafka/client.h"
#include "runtime/connect/kafka/external_cluster.h"

enum { EXTERNAL_WAIT_MS = 10000 };

int stored_record_pack(struct dry_run *d, const struct header *headers, size_t n, struct err *e)
{
    struct batch_builder b;
    struct bytes batch;
    struct batch_iter it;

    batch_builder_init(&b);
    (void)batch_builder_place(&b, d->record.offset, 0);
    batch_builder_add(&b, d->record.timestamp, d->record.key, d->record.value, headers, n);
    int rc = batch_builder_finish(&b, CODEC_NONE, &batch, e);
    if (rc == 0)
        rc = batch_iter_init(&it, arena_copy(d->arena, batch), BATCH_INFLATED_MAX, d->arena, e);
    if (rc == 0)
        rc = batch_iter_next(&it, &d->record, e);
    batch_builder_deinit(&b);
    return rc < 0 ? rc : 0;
}

static int read_broker(struct broker *b, struct dry_run *d, struct err *e)
{
    struct broker_topic topic;
    int rc = broker_topic_info(b, d->topic, &topic, e);

    if (rc == 0 && d->partition >= topic.n_partitions)
        return LEAT_ENOTFOUND;
    return rc == 0 ? search_record(b, &topic, d->partition, d->arena, &d->record, e) : rc;
}

static int read_client(struct kafka_client *c, struct dry_run *d, struct err *e)
{
    int64_t until_ms = clock_mono_ms(clock_system()) + EXTERNAL_WAIT_MS;
    struct kafka_topic *t;
    struct kafka_message m = {.partition = d->partition, .offset = d->record.offset};
    size_t n;

    TRY(kafka_topics(c, (const char *)d->topic.p, d->arena, &t, &n, e));
    int rc = kafka_await_record(c, t, until_ms, d->arena, &m, e);
    if (rc == KAFKA_NOTHING)
        return err_set(e, LEAT_ECONNECT, "timed out waiting for the record from the cluster");
    if (rc < 0)
        return rc;
    d->record = (struct batch_record){
        .offset = m.offset, .timestamp = m.timestamp, .key = m.key, .value = m.value};
    return stored_record_pack(d, m.headers, m.n_headers, e);
}

static int read_external(const struct external_config *external, struct dry_run *d, struct err *e)
{
    struct kafka_options o = {.access = external->access, .role = KAFKA_CONSUMER};
    struct kafka_client *c;

    TRY(kafka_open(&c, &o, e));
    int rc = read_client(c, d, e);
    kafka_close(c);
    return rc;
}

int stored_record_read(struct server *s, struct dry_run *d, struct err *e)
{
    const struct external_config *external = server_settings(s)->cluster;
    int rc = external != NULL ? read_external(external, d, e)
                              : read_broker(server_home(s)->broker, d, e);

    if (rc != LEAT_ENOTFOUND && rc != LEAT_ERANGE)
        return rc;
    return err_set(e, LEAT_ENOTFOUND,
                   "there is no committed record %.*s:%d@%lld; it may have been removed, or be in "
                   "a transaction that is open or aborted",
                   BYTES_FMT(d->topic), d->partition, (long long)d->record.offset);
}
