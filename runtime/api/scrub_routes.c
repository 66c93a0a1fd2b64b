// SPDX-License-Identifier: Apache-2.0
//
// /v1/scrub: comparing this process's copies of replicated jobs with their checksums.
#include "runtime/api/broker_call.h"
#include "runtime/api/route_helpers.h"
#include "runtime/broker/storage/scrubber.h"
#include "runtime/server/failover/copy_scrubs.h"

static void get_scrub(struct http_call *c)
{
    copy_scrubs_write(api_server(c), &c->answer.body);
}

static int scrub_partition(struct http_call *c, const char *topic, struct err *e)
{
    struct broker_call d = broker_call_of(c);
    int64_t partition = http_int(c, "partition", 0);
    int rc = d.broker == NULL ? err_set(e, LEAT_EINVAL, "this server stores no partitions")
                              : broker_call_find_topic(&d, topic, &d.topic, e);

    if (rc == 0)
        rc = broker_call_check_partition(&d.topic, partition, e);
    if (rc == 0)
        scrubber_request(d.broker, d.topic.id, (int32_t)partition);
    return rc;
}

static void start_scrub(struct http_call *c)
{
    const char *topic = http_text(c, "topic");
    struct err e = {0};

    if (topic == NULL)
        copy_scrubs_start(api_server(c));
    if (topic != NULL && scrub_partition(c, topic, &e) != 0)
        http_answer_failed(&c->answer, &e);
    else
        get_scrub(c);
}

const struct http_route route_scrub = {
    .verb = "GET",
    .path = "/v1/scrub",
    .name = "get_scrub",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_DESCRIBE_SERVER,
    .summary = "The result of the last requested scrub, for each of this process's copies of "
               "replicated jobs: running, sound, damaged or unchecked.",
    .handle = get_scrub,
};

const struct http_route route_scrub_start = {
    .verb = "POST",
    .path = "/v1/scrub",
    .name = "start_scrub",
    .local = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_ALTER_SERVER,
    .summary = "Starts to compare this process's copies of replicated jobs with their checksums, "
               "at full speed. A damaged copy is rebuilt.",
    .members = {{"topic", HTTP_TEXT,
                 "scrubs a partition of this topic instead; damage appears in /v1/status",
                 HTTP_OPTIONAL},
                {"partition", HTTP_INT, "that partition (0)", HTTP_OPTIONAL}},
    .handle = start_scrub,
};
