// SPDX-License-Identifier: Apache-2.0
//
// /v1/scrub: comparing this process's copies of replicated jobs with their checksums.
#include "runtime/api/route_helpers.h"
#include "runtime/server/failover/copy_scrubs.h"

static void get_scrub(struct http_call *c)
{
    copy_scrubs_write(api_server(c), &c->answer.body);
}

static void start_scrub(struct http_call *c)
{
    copy_scrubs_start(api_server(c));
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
    .handle = start_scrub,
};
