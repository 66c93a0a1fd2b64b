// SPDX-License-Identifier: Apache-2.0
//
// /v1/scrub: comparing this process's copies of replicated jobs with their checksums.
#include "runtime/api/broker_call.h"
#include "runtime/api/route_helpers.h"
#include "runtime/base/minmax.h"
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

static void get_checksums(struct http_call *c)
{
    const char *instance = http_text(c, "instance"), *file = http_text(c, "file");
    int64_t page = max_i64(1, min_i64(http_int(c, "page", 1), UINT32_MAX));

    copy_scrubs_write_checksums(api_server(c), instance != NULL ? instance : "",
                                file != NULL ? file : "", (uint32_t)page, &c->answer.body);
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

// A checksum can reveal a page's values, so this needs more than the permission to describe.
const struct http_route route_scrub_checksums = {
    .verb = "GET",
    .path = "/v1/scrub/checksums",
    .name = "get_page_checksums",
    .local = true,
    .quick = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_ALTER_SERVER,
    .summary = "The checksums of up to 4096 pages of a replicated job's database, in base64, or "
               "null if this process does not own it. Commands compare what they read with them.",
    .params = {{"instance", HTTP_TEXT, "the job or shard, as in /v1/scrub", HTTP_OPTIONAL},
               {"file", HTTP_TEXT, "the database's name, such as 1.db; or versions", HTTP_OPTIONAL},
               {"page", HTTP_INT, "the first page (1)", HTTP_OPTIONAL}},
    .handle = get_checksums,
};
