// SPDX-License-Identifier: Apache-2.0
//
// wire_error_response builds the response of most APIs. This file completes the others.
#include "runtime/broker/api/request_refusal.h"

#include <stdlib.h>

#include "runtime/broker/api/api_handlers.h"
#include "runtime/wire/error_response.h"

static void clear_offsets(struct produce_response *res)
{
    for (int32_t i = 0; i < res->responses.n; i++) {
        struct produce_response_topic *t = &res->responses.items[i];

        for (int32_t k = 0; k < t->partition_responses.n; k++)
            t->partition_responses.items[k].base_offset = -1;
    }
}

// Lists the requested topics. The response's first list is that of the brokers, which stays empty.
static void list_topics(struct request *r, struct metadata_response *res, int16_t error)
{
    const struct metadata_request *q = r->body;

    res->brokers.n = 0;
    API_ARRAY(r, res->topics, metadata_response_topic, q->topics.n > 0 ? q->topics.n : 0);
    for (int32_t i = 0; i < res->topics.n; i++) {
        res->topics.items[i].error_code = error;
        res->topics.items[i].topic_id = q->topics.items[i].topic_id;
        if (!bytes_is_null(q->topics.items[i].name))
            res->topics.items[i].name = q->topics.items[i].name;
    }
}

// Repeats each entry's entity, by which clients find its result.
static void name_entities(struct request *r, struct alter_client_quotas_response *res)
{
    const struct alter_client_quotas_request *q = r->body;

    for (int32_t i = 0; i < q->entries.n; i++) {
        const struct alter_client_quotas_request_entry *in = &q->entries.items[i];
        struct alter_client_quotas_response_entry *out = &res->entries.items[i];

        API_ARRAY(r, out->entity, alter_client_quotas_response_entity, in->entity.n);
        for (int32_t k = 0; k < in->entity.n; k++) {
            out->entity.items[k].entity_type = in->entity.items[k].entity_type;
            out->entity.items[k].entity_name = in->entity.items[k].entity_name;
        }
    }
}

static int by_user(const void *a, const void *b)
{
    const struct alter_user_scram_credentials_response_result *x = a, *y = b;

    return bytes_cmp(x->user, y->user);
}

// Lists each user of the request's deletions and upsertions once.
static void list_users(struct request *r, struct alter_user_scram_credentials_response *res,
                       int16_t error, struct bytes message)
{
    const struct alter_user_scram_credentials_request *q = r->body;
    int32_t n = q->deletions.n + q->upsertions.n;

    API_ARRAY(r, res->results, alter_user_scram_credentials_response_result, n);
    struct alter_user_scram_credentials_response_result *all = res->results.items;

    for (int32_t i = 0; i < n; i++) {
        all[i].user = i < q->deletions.n ? q->deletions.items[i].name
                                         : q->upsertions.items[i - q->deletions.n].name;
        all[i].error_code = error;
        all[i].error_message = message;
    }
    if (n < 2)
        return;
    qsort(all, (size_t)n, sizeof *all, by_user);
    res->results.n = 1;
    for (int32_t i = 1; i < n; i++)
        if (!bytes_eq(all[i].user, all[res->results.n - 1].user))
            all[res->results.n++] = all[i];
}

void request_refuse(struct request *r, int16_t error, const char *message)
{
    struct wire_error refusal = {error, message != NULL ? bytes_str(message) : BYTES_NULL, false};

    // These responses repeat the error for each item, where older clients look for it.
    refusal.on_items = r->q.key == WIRE_ELECT_LEADERS ||
                       r->q.key == WIRE_ALTER_PARTITION_REASSIGNMENTS ||
                       r->q.key == WIRE_DESCRIBE_USER_SCRAM_CREDENTIALS;
    void *res = wire_error_response(&r->q, r->body, refusal, &r->arena);

    switch (r->q.key) {
    case WIRE_PRODUCE:
        if (((const struct produce_request *)r->body)->acks == 0) { // it has no response
            request_abort(r);
            return;
        }
        clear_offsets(res);
        break;
    case WIRE_METADATA:
        list_topics(r, res, error);
        break;
    case WIRE_INIT_PRODUCER_ID:
        ((struct init_producer_id_response *)res)->producer_epoch = -1;
        break;
    case WIRE_DESCRIBE_LOG_DIRS: // before version 3, an empty list means a missing permission
        if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
            ((struct describe_log_dirs_response *)res)->results.n = 0;
        break;
    case WIRE_ALTER_CLIENT_QUOTAS:
        name_entities(r, res);
        break;
    case WIRE_ALTER_USER_SCRAM_CREDENTIALS:
        list_users(r, res, error, refusal.message);
        break;
    default:
        break;
    }
    request_reply(r, res);
}
