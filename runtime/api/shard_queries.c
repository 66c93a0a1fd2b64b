// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/shard_queries.h"

#include "projections/query/query_merge.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/base/time_limit.h"
#include "runtime/http/export/query_export.h"
#include "runtime/http/query_route.h"
#include "runtime/http/shard_routing.h"

// Room for what a part has besides its rows: mostly its position and the merge statement.
enum { PART_HEAD_BYTES = 128 << 10 };
// How long a query without a `timeout` waits for a switch. A process switches its shards in turn.
enum { SWITCH_WAIT_MS_MIN = 10 * 1000, SWITCH_WAIT_MS_PER_SHARD = 500 };
enum { DELAY_MS_MIN = 40, DELAY_MS_MAX = 500 }; // between the attempts of a query that waits

struct merge_call {
    struct scatter scatter;
    struct query_request request;
    struct plan_query named; // a copy of what the merge needs, since a reload may free the plan
    struct export_source source;
    struct merge merge;
    struct http_call *call;
    int64_t until_ms; // the end of the wait for a switch
};

// Returns whether a failed leg fails the request with its own status. Other failures only make the
// shard missing: it is unavailable, or its version lacks the query.
static bool fails_request(struct http_call *c, const struct scatter_leg *leg)
{
    if (scatter_leg_has_code(c, leg, "timeout") || scatter_leg_has_code(c, leg, "position"))
        return !c->partial;
    return leg->status / 100 == 4 && leg->status != 404;
}

static const char *missing_shards(struct http_call *c, const struct merge *m)
{
    struct buf list = BUF_EMPTY;

    for (size_t i = 0; i < m->n; i++)
        if (m->inputs[i].missing != NULL)
            buf_printf(&list, "%s%zu", list.n > 0 ? "," : "", i);
    return list.n > 0 ? arena_move_str(&c->arena, &list) : NULL;
}

static void respond_unavailable(struct http_call *c, const char *job, const struct merge *m,
                                const struct err *e)
{
    http_answer_problem(&c->answer, 503, "shard", "job %s: %s%s", job, e->text,
                        c->partial ? "" : "; ?partial=1 returns the rows of the other shards");
    json_put_text(&c->answer.body, "job", job);
    json_put_open(&c->answer.body, "missing", '[');
    for (size_t i = 0; i < m->n; i++)
        if (m->inputs[i].missing != NULL)
            json_put_int(&c->answer.body, NULL, (int64_t)i);
    json_put_close(&c->answer.body, ']');
}

static int run_merge(struct export_source *source, const struct query_request *q, struct arena *a,
                     struct query_answer *out, struct err *e)
{
    struct merge_call *x = container_of(source, struct merge_call, source);

    TRY(query_merge(&x->merge, q, a, out, e));
    x->named.one = x->merge.one;
    http_answer_header(&x->call->answer, "Leat-Job", "%s@%d", x->merge.job, x->merge.version);
    fanout_put_missing(x->call, missing_shards(x->call, &x->merge));
    return 0;
}

static int64_t switch_wait_ms(const struct query_request *q, int64_t n_shards)
{
    bool has_timeout = q->deadline_ms != 0 || (q->named != NULL && q->named->timeout_ms != 0);
    int64_t default_ms = max_i64(SWITCH_WAIT_MS_MIN, n_shards * SWITCH_WAIT_MS_PER_SHARD);

    return has_timeout ? query_time_limit_ms(q) : time_limit_or("LEAT_SWITCH_WAIT_MS", default_ms);
}

// Tests whether the shards run different code: their parts differ, or only some have the query.
static bool is_switching(const struct merge_call *x)
{
    bool has_query = false, lacks_query = false;

    for (size_t i = 0; i < x->scatter.n_legs; i++) {
        has_query = has_query || x->scatter.legs[i].status / 100 == 2;
        lacks_query = lacks_query || x->scatter.legs[i].status == 404;
    }
    return x->merge.is_mixed || (has_query && lacks_query);
}

// Asks all shards again after a delay, and returns false instead if the wait is over.
static bool await_switch(struct http_call *c, struct merge_call *x)
{
    int64_t left_ms = x->until_ms - clock_mono_ms(clock_system());

    if (!is_switching(x) || left_ms <= 0 || http_abandoned(c) || fail_switch("merge_does_not_wait"))
        return false;
    x->merge.is_mixed = false;
    x->scatter.delay_ms =
        min_i64(max_i64(2 * x->scatter.delay_ms, DELAY_MS_MIN), min_i64(DELAY_MS_MAX, left_ms));
    http_scatter(c, &x->scatter);
    return true;
}

static void gather(struct http_call *c, struct scatter *s)
{
    struct merge_call *x = container_of(s, struct merge_call, scatter);
    struct merge *m = &x->merge;
    struct err e = {0};

    m->inputs = arena_alloc(&c->arena, s->n_legs * sizeof *m->inputs);
    for (size_t i = 0; i < s->n_legs; i++) {
        if (!s->too_large && fails_request(c, &s->legs[i])) {
            scatter_leg_respond(c, &s->legs[i]);
            return;
        }
        m->inputs[i] = (struct merge_input){s->legs[i].response, scatter_leg_error(c, &s->legs[i])};
    }
    int rc = s->too_large ? query_merge_too_large(&x->request, &e)
                          : export_respond(c, &x->source, &x->request, &e);
    if (rc == LEAT_EAGAIN && await_switch(c, x))
        return;
    if (rc == LEAT_EAGAIN)
        respond_unavailable(c, m->job, m, &e);
    else if (rc != 0)
        query_route_failed(c, &(struct http_job){.name = m->job}, x->request.named, &e);
}

void shard_queries_merge(struct http_call *c, const char *job, const struct query_request *q)
{
    struct merge_call *x = arena_alloc(&c->arena, sizeof *x);
    size_t n = (size_t)c->n_shards;
    struct scatter_leg *legs = arena_alloc(&c->arena, n * sizeof *legs);

    if (export_defers(c, q))
        return;
    job = arena_strdup(&c->arena, job);
    for (int i = 0; i < c->n_shards; i++)
        legs[i] = (struct scatter_leg){job, i, scatter_target(c, NULL, i, NULL), .body = c->raw};
    *x =
        (struct merge_call){.scatter = {.verb = q->named != NULL ? "GET" : "POST",
                                        .accept = SHARD_PART_TYPE,
                                        .legs = legs,
                                        .n_legs = n,
                                        .bytes_max = query_merge_bytes_max(q) + n * PART_HEAD_BYTES,
                                        .gather = gather},
                            .request = *q,
                            .source.run = run_merge,
                            .merge = {.n = n, .job = job, .partial = c->partial},
                            .call = c};
    if (q->named != NULL) {
        x->named = (struct plan_query){
            .name = arena_strdup(&c->arena, q->named->name),
            .page = q->named->page != NULL ? arena_strdup(&c->arena, q->named->page) : NULL,
            .timeout_ms = q->named->timeout_ms,
            .all_rows = q->named->all_rows,
            .one = q->named->one};
        x->request.named = &x->named;
    }
    x->until_ms = clock_mono_ms(clock_system()) + switch_wait_ms(q, c->n_shards);
    x->scatter.is_cancellable = query_time_limit_ms(q) > time_limit_query_ms();
    if (x->scatter.is_cancellable)
        x->scatter.timeout_ms = query_time_limit_ms(q) + SCATTER_TIMEOUT_MS;
    http_scatter(c, &x->scatter);
}

static int count_shards(struct http_call *c, const char *job, bool with_retired)
{
    return server_count_shards(api_server(c), job, with_retired);
}

static void *install_hooks(struct server *s)
{
    static const struct http_shard_hooks hooks = {.count = count_shards,
                                                  .merge = shard_queries_merge};

    http_set_shard_hooks(server_http(s), &hooks);
    return s;
}

const struct server_part part_shards = {.start = install_hooks};
