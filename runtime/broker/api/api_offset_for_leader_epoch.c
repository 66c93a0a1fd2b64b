// SPDX-License-Identifier: Apache-2.0
//
// OffsetForLeaderEpoch: the end offset of a leader epoch. Consumers use it to detect that the log
// was truncated below their position (KIP-320).
#include "runtime/broker/api/api_handlers.h"
#include "runtime/log/partition_replication.h"

static void find_end(struct request *r, struct bytes topic,
                     const struct offset_for_leader_epoch_request_partition *in,
                     struct offset_for_leader_epoch_response_partition *out)
{
    struct epochs epochs;
    struct slot *s;

    out->partition = in->partition;
    out->error_code = permission_check(r, ACL_TOPIC, topic);
    if (out->error_code != KAFKA_OK)
        return;
    int rc = request_slot(r, topic, in->partition, &s, NULL);
    if (rc < 0) {
        out->error_code = api_slot_error(rc, false);
        return;
    }
    out->error_code = api_epoch_error(s, in->current_leader_epoch);
    if (out->error_code == KAFKA_OK) {
        int64_t end = partition_epochs(s->partition, &epochs);
        out->end_offset = epochs_end(&epochs, in->leader_epoch, end, &out->leader_epoch);
        epochs_deinit(&epochs);
    }
    slot_unref(s);
}

void api_offset_for_leader_epoch(struct request *r)
{
    const struct offset_for_leader_epoch_request *q = r->body;
    struct offset_for_leader_epoch_response *res =
        WIRE_NEW(&r->arena, offset_for_leader_epoch_response, 1);

    API_ARRAY(r, res->topics, offset_for_leader_epoch_response_topic, q->topics.n);
    for (int32_t i = 0; i < q->topics.n; i++) {
        const struct offset_for_leader_epoch_request_topic *t = &q->topics.items[i];
        struct offset_for_leader_epoch_response_topic *out = &res->topics.items[i];

        out->topic = t->topic;
        API_ARRAY(r, out->partitions, offset_for_leader_epoch_response_partition, t->partitions.n);
        for (int32_t k = 0; k < t->partitions.n; k++)
            find_end(r, t->topic, &t->partitions.items[k], &out->partitions.items[k]);
    }
    if (!request_await_slots(r, api_offset_for_leader_epoch))
        request_reply(r, res);
}
