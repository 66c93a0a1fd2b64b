// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/shard_routing.h"

#include "runtime/base/number.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/http_internal.h"
#include "runtime/plan/plan_query_routing.h"

void http_set_shard_hooks(struct http_server *s, const struct http_shard_hooks *hooks)
{
    s->shard_hooks = hooks;
}

int shard_route_count(struct http_call *c, const char *job, bool with_retired)
{
    return c->server->shard_hooks != NULL ? c->server->shard_hooks->count(c, job, with_retired) : 1;
}

// Sets c->shard from the text of ?shard=, or to HTTP_ALL_SHARDS if there is none.
static bool read_shard(struct http_call *c, const char *job, struct bytes text)
{
    int64_t shard = c->n_shards > 1 ? HTTP_ALL_SHARDS : 0;

    if (bytes_is_null(text) ||
        (number_parse_int(text, &shard) == 0 && shard >= 0 && shard < c->n_shards)) {
        c->shard = (int)shard;
        return true;
    }
    if (c->n_shards > 1)
        http_answer_problem(&c->answer, 400, "parameter",
                            "parameter shard must be 0 to %d for job %s", c->n_shards - 1, job);
    else
        http_answer_problem(&c->answer, 400, "parameter",
                            "job %.250s has no shards: omit the parameter shard", job);
    return false;
}

bool shard_route_request(struct http_call *c)
{
    const char *job = route_names_job(c->route) ? http_text(c, "job") : NULL;
    struct bytes shard = route_takes_shard(c->route) ? call_find_arg(c, "shard") : BYTES_NULL;
    // A retired job responds like one without shards, but a deployment must reach the others too.
    bool names_other_shard = !bytes_is_null(shard) && !bytes_eq_str(shard, "0");

    c->shard = 0;
    c->n_shards = job != NULL ? shard_route_count(c, job, names_other_shard) : 1;
    c->partial = route_has_field(c->route, "partial") && http_bool(c, "partial");
    if (job == NULL && !bytes_is_null(shard)) {
        http_answer_problem(&c->answer, 400, "parameter", "the parameter shard needs a job");
        return false;
    }
    if (!read_shard(c, job, shard))
        return false;
    if (c->shard == HTTP_ALL_SHARDS && c->route->shards == HTTP_SHARDS_ONE)
        http_answer_problem(&c->answer, 400, "needs-shard",
                            "job %s has %d shards: choose one with ?shard=N, or --shard N in a "
                            "command",
                            job, c->n_shards);
    return !c->answer.problem;
}

// --- queries ---

static bool read_partial(struct http_call *c, struct bytes text)
{
    c->partial = !bytes_is_null(text) &&
                 (text.n == 0 || bytes_eq_str(text, "1") || bytes_eq_str(text, "true"));
    if (c->partial || bytes_is_null(text) || bytes_eq_str(text, "0") || bytes_eq_str(text, "false"))
        return true;
    http_answer_problem(&c->answer, 400, "parameter", "parameter partial must be true or false");
    return false;
}

static bool accepts_part(const struct http_call *c)
{
    return bytes_eq_str(bytes_str(http_header(c, "Accept")), SHARD_PART_TYPE);
}

bool shard_route_wants_part(const struct http_call *c)
{
    return c->n_shards > 1 && http_is_forwarded(c) && accepts_part(c);
}

bool shard_route_query(struct http_call *c, const struct http_job *j, const struct plan_query *q,
                       bool merges)
{
    if (q != NULL)
        c->n_shards = http_job_shard(j).count;
    c->only_broadcast = false;
    if (q != NULL && (!read_shard(c, j->name, call_take_arg(c, q, "shard")) ||
                      !read_partial(c, call_take_arg(c, q, "partial"))))
        return false;
    if (c->n_shards == 1)
        return true;
    int of_key = q != NULL ? plan_query_shard(j->plan, q, c->names, c->texts, c->n_args) : -1;
    // A part has rows that the merge may be meant to hide, so no client gets one.
    if (accepts_part(c) && !http_is_forwarded(c))
        http_answer_problem(&c->answer, 400, NULL, SHARD_PART_TYPE " is only for leat's processes");
    else if (of_key >= 0 && c->shard != HTTP_ALL_SHARDS && c->shard != of_key)
        http_answer_problem(&c->answer, 400, "parameter",
                            "this %s belongs to shard %d, not %d: omit the parameter shard",
                            q->shard, of_key, c->shard);
    else if (of_key >= 0)
        c->shard = of_key;
    else if (c->shard == HTTP_ALL_SHARDS && c->format == HTTP_EVENTS)
        http_answer_problem(&c->answer, 400, "needs-shard",
                            "a live query must address one of the %d shards of its job: add "
                            "?shard=N, or give the query a key with `shard =`",
                            c->n_shards);
    c->only_broadcast = c->shard == HTTP_ALL_SHARDS && !merges;
    if (c->only_broadcast)
        c->shard = 0;
    return !c->answer.problem;
}

struct http_job *shard_route_find(struct http_call *c, const char *job)
{
    struct http_job *j = http_job_find_shard(c->server, job, c->shard);

    if (j != NULL)
        return j;
    if (c->n_shards > 1)
        http_answer_problem(&c->answer, 503, "shard",
                            "shard %d of job %s is not running; `leat status` shows the reason",
                            c->shard, job);
    else
        http_answer_problem(&c->answer, 503, NULL,
                            "job %s is not running; `leat status` shows the reason", job);
    return NULL;
}
