// SPDX-License-Identifier: Apache-2.0
//
// The routes by which `leat dlq` and `leat inputs` read a job database that is on another machine.
//
// `leat dlq` downloads all parked records of the job, with their values.
#include "runtime/api/route_helpers.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/jobs/actions/input_offsets.h"
#include "runtime/jobs/dlq/parked_transfer.h"

static void parked_rows(struct http_call *c)
{
    struct hosted_job *j = api_job_with_db(c);
    struct err e = {0};

    if (j == NULL) {
        return;
    }
    struct parked_set l = parked_set_of_job(j, api_deserializer(c, j));
    l.whole = http_bool(c, "values");
    int64_t first = http_int(c, "first", 0);
    if ((http_bool(c, "actions") ? parked_transfer_write_actions(&l, first, &c->answer.body, &e)
                                 : parked_transfer_write(&l, first, &c->answer.body, &e)) != 0) {
        http_answer_failed(&c->answer, &e);
    }
    parked_set_deinit(&l);
    hosted_job_release(j);
}

const struct http_route route_job_parked_rows = {
    .verb = "GET",
    .path = "/v1/jobs/:job/parked",
    .name = "list_parked_rows",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "Returns a job's parked records in all states as they are stored, for `leat dlq`. A "
               "page has up to 1,000 rows or about 4 MiB, and `next` is the next page's `first`.",
    .params = {{"first", HTTP_INT, "the id at which the page starts, without a shard",
                HTTP_OPTIONAL},
               {"values", HTTP_BOOL, "include values and headers, and leave `late` empty",
                HTTP_OPTIONAL},
               {"actions", HTTP_BOOL, "instead, the skips and edits of records without a row",
                HTTP_OPTIONAL}},
    .confirmed = true,
    .handle = parked_rows,
};

static void inputs(struct http_call *c)
{
    struct hosted_job *j = api_job_with_db(c);
    struct buf *out = &c->answer.body;
    struct err e = {0};

    if (j == NULL) {
        return;
    }
    if (input_offsets_json(j->db, hosted_job_name(j), parked_shard_of_job(j), out, &e) != 0) {
        http_answer_failed(&c->answer, &e);
    }
    hosted_job_release(j);
}

const struct http_route route_job_inputs = {
    .verb = "GET",
    .path = "/v1/jobs/:job/inputs",
    .name = "list_job_inputs",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The next offset of each input partition, and the last operator action on it, as in "
               "`leat inputs --json`.",
    .handle = inputs,
};
