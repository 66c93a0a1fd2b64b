// SPDX-License-Identifier: Apache-2.0
//
// ListOffsets: the ends of a partition, or the first record at or after a time. Everything is below
// the high watermark (or the last stable offset, for those who read only committed records). A
// look-up by time reads files, so a request that has one is answered on another thread.
#include "runtime/broker/api/api_handlers.h"

#include "runtime/base/failpoint.h"

#define LATEST (-1)
#define EARLIEST (-2)
#define MAX_TIMESTAMP (-3)
#define EARLIEST_LOCAL (-4)
#define LAST_TIERED (-5)
#define FIRST_TO_TIER (-6)
#define LEADER_EPOCH_SINCE 4

// Below 0 a timestamp is a word, which a version knows or not. What is no word is no time either:
// who asks for something newer must hear that, and not an offset.
static bool is_understood(int64_t timestamp, int version)
{
    static const int8_t since[] = {[-LATEST] = 1,        [-EARLIEST] = 1,
                                   [-MAX_TIMESTAMP] = 7, [-EARLIEST_LOCAL] = 8,
                                   [-LAST_TIERED] = 9,   [-FIRST_TO_TIER] = 11};

    return timestamp >= 0 || (timestamp >= FIRST_TO_TIER && version >= since[-timestamp]);
}

static int look_up(struct partition *p, int64_t timestamp, int64_t limit,
                   struct list_offsets_response_partition *out, struct err *e)
{
    out->offset = out->timestamp = -1;
    switch (timestamp) {
    case LATEST:
        out->offset = limit;
        return 0;
    case EARLIEST:
    case EARLIEST_LOCAL:
        out->offset = partition_start(p);
        return 0;
    case LAST_TIERED:
    case FIRST_TO_TIER:
        return 0; // nothing is ever tiered
    case MAX_TIMESTAMP:
        return partition_max_time(p, limit, &out->offset, &out->timestamp, e);
    default:
        return partition_find_time(p, fail_switch("time_lookup_late") ? timestamp + 50 : timestamp,
                                   limit, &out->offset, &out->timestamp, e);
    }
}

static void list_one(struct request *r, struct bytes topic,
                     const struct list_offsets_request_partition *asked,
                     struct list_offsets_response_partition *out)
{
    const struct list_offsets_request *q = r->body;
    struct slot *s;
    struct err e;
    int64_t limit;
    int rc;

    out->partition_index = asked->partition_index;
    out->offset = out->timestamp = -1;
    out->error_code = permission_check(r, ACL_TOPIC, topic);
    if (out->error_code != KAFKA_OK)
        return;
    if (!is_understood(asked->timestamp, r->q.version)) {
        out->error_code = KAFKA_UNSUPPORTED_VERSION;
        return;
    }
    rc = request_slot(r, topic, asked->partition_index, &s, &e);
    if (rc < 0) {
        out->error_code = api_slot_error(rc, false);
        return;
    }
    limit = q->isolation_level == READ_COMMITTED ? partition_lso(s->partition)
                                                 : partition_hw(s->partition);
    out->error_code = api_epoch_error(s, asked->current_leader_epoch);
    if (out->error_code == KAFKA_OK && look_up(s->partition, asked->timestamp, limit, out, &e) < 0)
        out->error_code = KAFKA_STORAGE_ERROR;
    if (out->error_code == KAFKA_OK && out->offset >= 0 && r->q.version >= LEADER_EPOCH_SINCE)
        out->leader_epoch = partition_leader_epoch(s->partition);
    slot_unref(s);
}

static void list_all(struct request *r)
{
    const struct list_offsets_request *q = r->body;
    struct list_offsets_response *res = WIRE_NEW(&r->arena, list_offsets_response, 1);

    res->topics.n = q->topics.n;
    res->topics.items = WIRE_NEW(&r->arena, list_offsets_response_topic, (size_t)q->topics.n);
    for (int32_t i = 0; i < q->topics.n; i++) {
        const struct list_offsets_request_topic *t = &q->topics.items[i];
        struct list_offsets_response_topic *out = &res->topics.items[i];

        out->name = t->name;
        out->partitions.n = t->partitions.n;
        out->partitions.items =
            WIRE_NEW(&r->arena, list_offsets_response_partition, (size_t)t->partitions.n);
        for (int32_t k = 0; k < t->partitions.n; k++)
            list_one(r, t->name, &t->partitions.items[k], &out->partitions.items[k]);
    }
    r->op = res;
}

void api_list_offsets(struct request *r)
{
    const struct list_offsets_request *q = r->body;
    bool by_time = false;

    for (int32_t i = 0; i < q->topics.n; i++) {
        const struct list_offsets_request_topic *t = &q->topics.items[i];

        for (int32_t k = 0; k < t->partitions.n; k++)
            by_time |= t->partitions.items[k].timestamp >= 0 ||
                       t->partitions.items[k].timestamp == MAX_TIMESTAMP;
    }
    if (by_time) {
        request_offload(r, list_all, request_reply_op);
        return;
    }
    list_all(r);
    if (!request_await_slots(r, api_list_offsets))
        request_reply_op(r);
}
