// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/broker_call.h"

#include "runtime/jobs/broker_backend.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/suggest.h"
#include "runtime/record/json_put.h"
#include "runtime/wire/errors.h"
#include "runtime/wire/messages.h"

enum { RESPONSE_MS = 30000 };

struct broker_call broker_call_of(struct http_call *c)
{
    struct broker *b = server_home(api_server(c))->broker;

    return (struct broker_call){
        .call = c,
        .arena = &c->arena,
        .out = &c->answer.body,
        .broker = b,
        .local = {.broker = b, .arena = &c->arena, .timeout_ms = RESPONSE_MS}};
}

void broker_call_serve(struct http_call *c)
{
    const struct broker_handler *handler = c->route->arg;
    const struct backend *backend = server_home(api_server(c));
    struct broker_call d = broker_call_of(c);
    struct err e = {0};
    int rc = 0;

    if (d.broker == NULL) {
        http_answer_problem(&c->answer, 501, NULL,
                            "this server has no broker: its topics and groups are on the Kafka "
                            "cluster %s. `leat topics`, `leat consume` and `leat produce` work "
                            "there; for groups, use the cluster's own tools",
                            backend->address);
        return;
    }
    if (strstr(c->route->path, ":topic") != NULL)
        rc = broker_call_find_topic(&d, http_text(c, "topic"), &d.topic, &e);
    if (rc == 0)
        rc = handler->work(&d, &e);
    if (rc != 0 && !c->answer.problem)
        http_answer_failed(&c->answer, &e);
    if (d.client.address != NULL)
        wire_client_close(&d.client);
}

int broker_call_find_topic(struct broker_call *d, const char *name, struct broker_topic *out,
                           struct err *e)
{
    struct suggestion near = {.name = name};
    struct broker_topic *all;

    if (broker_topic_info(d->broker, bytes_str(name), out, NULL) == 0)
        return 0;
    for (size_t i = 0, n = describe_all_topics(d->broker, d->arena, &all); i < n; i++)
        if (caller_may_describe_topic(d->call->caller, all[i].name))
            suggest(&near, all[i].name);
    return err_set(e, LEAT_ENOTFOUND, "there is no topic %.250s%s", name, suggest_text(&near));
}

int broker_call_check_partition(const struct broker_topic *t, int64_t partition, struct err *e)
{
    if (partition >= 0 && partition < t->n_partitions)
        return 0;
    return err_set(e, LEAT_EINVAL, "the topic %s has no partition %lld: its last is %d", t->name,
                   (long long)partition, t->n_partitions - 1);
}

// Rewords the error for a request that got no response.
static int explain_silence(int rc, int key, struct err *e)
{
    if (rc == LEAT_ECONNECT && key == WIRE_DESCRIBE_CONFIGS)
        return err_set(e, rc, "the broker has not responded");
    if (rc == LEAT_ECONNECT)
        return err_set(e, rc, "the broker has not responded, and the change may still be applied");
    return rc;
}

static int send_over_tcp(struct broker_call *d, int key, int version, const void *request,
                         void *response, struct err *e)
{
    int rc = 0;

    if (d->client.address == NULL)
        rc = wire_client_open(&d->client, server_home(api_server(d->call))->address, e);
    if (rc == 0)
        rc = wire_client_call(&d->client, key, version, request, response, e);
    return explain_silence(rc, key, e);
}

int broker_call_result(const struct broker_call *d, struct err *e)
{
    if (d->local.rc != 0)
        *e = d->local.error;
    return explain_silence(d->local.rc, d->local.header.key, e);
}

int broker_call_send(struct broker_call *d, int key, int version, const void *request,
                     void *response, struct err *e)
{
    if (!fast_path("local_calls"))
        return send_over_tcp(d, key, version, request, response, e);
    TRY(local_call_prepare(&d->local, key, version, request, response, e));
    local_call_run(&d->local);
    return broker_call_result(d, e);
}

int broker_call_error(int code, struct bytes message, struct err *e)
{
    static const struct {
        int kafka, ours;
        const char *text;
    } known[] = {
        {KAFKA_UNKNOWN_TOPIC_OR_PARTITION, LEAT_ENOTFOUND, "there is no such topic or partition"},
        {KAFKA_TOPIC_EXISTS, LEAT_EEXISTS, "the topic already exists"},
        {KAFKA_UNKNOWN_MEMBER_ID, LEAT_EEXISTS, "the group has members"},
        {KAFKA_MESSAGE_TOO_LARGE, LEAT_ETOOBIG, "a record is larger than max.message.bytes"},
        {KAFKA_INVALID_TOPIC, LEAT_EINVAL, "the topic is internal to the server"},
        {KAFKA_STORAGE_ERROR, LEAT_EIO, "the disk rejects writes; `leat status` shows the reason"},
        {KAFKA_COORDINATOR_NOT_AVAILABLE, LEAT_EIO,
         "offsets cannot be stored at the moment; `leat status` shows whether the disk is full"},
        {KAFKA_TIMED_OUT, LEAT_EIO, "the disk is slow, and the change may still be applied"},
        {KAFKA_NOT_ENOUGH_REPLICAS, LEAT_EBUSY,
         "too few nodes are in sync: see `leat nodes status`"},
        {KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND, LEAT_EIO,
         "the records are stored on fewer nodes than min.insync.replicas: see `leat nodes status`"},
        {KAFKA_COORDINATOR_LOADING, LEAT_EBUSY, "the new leader is still taking over: try again"},
        {KAFKA_NOT_LEADER, LEAT_EBUSY, "this server is not the leader"},
        {KAFKA_NOT_CONTROLLER, LEAT_EBUSY, "this server is not the leader"},
        {KAFKA_NOT_COORDINATOR, LEAT_EBUSY, "this server is not the leader"},
        {KAFKA_UNKNOWN, LEAT_EIO, "the server's log shows the reason"},
    };
    int rc = LEAT_EINVAL;

    if (code == KAFKA_OK)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (known[i].kafka != code)
            continue;
        rc = known[i].ours;
        message = message.n > 0 ? message : bytes_str(known[i].text);
    }
    if (message.n == 0)
        return err_set(e, rc, "the broker returned Kafka error %d", code);
    return err_set(e, rc, "%.*s", BYTES_FMT(message));
}

int broker_call_scalar(struct broker_call *d, struct bytes name, const struct value *v,
                       struct bytes *out, struct err *e)
{
    struct buf text = BUF_EMPTY;

    *out = BYTES_NULL;
    if (value_is_nil(v))
        return 0;
    if (value_is_array(v) || value_is_object(v))
        return err_set(e, LEAT_EINVAL, "%.*s must be a string, a number or a boolean",
                       BYTES_FMT(name));
    int rc = value_key_bytes(v, &text, e);

    *out = arena_move(d->arena, &text);
    return rc;
}

void lag_add(struct lag *sum, const struct describe_partition *p)
{
    sum->records = sum->records < 0 || p->lag < 0 ? -1 : sum->records + p->lag;
    if (sum->ms >= 0 && (p->lag_ms < 0 || p->lag_ms > sum->ms))
        sum->ms = p->lag_ms;
}

struct describe_partition lag_add_offset(struct lag *sum, struct broker *b,
                                         const struct describe_offset *o)
{
    struct describe_partition p = describe_partition(b, o->topic_id, o->partition,
                                                     o->committed < 0 ? INT64_MAX : o->committed,
                                                     DESCRIBE_OPEN | DESCRIBE_TIMES);

    if (o->committed < 0)
        p.lag = p.lag_ms = -1;
    else
        lag_add(sum, &p);
    return p;
}

void lag_put(struct lag lag, struct buf *out)
{
    json_put_count(out, "lag", lag.records);
    json_put_count(out, "lag_ms", lag.ms);
}
