// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/shard_fanout.h"

#include <stdlib.h>

#include "runtime/http/forwarding.h"
#include "runtime/http/query_route.h"
#include "runtime/http/shard_routing.h"
#include "runtime/record/json_get.h"

static bool is_here(struct http_call *c, const char *job, int shard)
{
    char owner[PEER_ADDRESS_SIZE];

    return http_locate(c->server, job, shard, owner) == HTTP_PLACE_HERE;
}

size_t fanout_legs(struct http_call *c, struct scatter_leg **out)
{
    const char *job = http_text(c, "job"), **names = &job;

    if (job != NULL ? c->shard != HTTP_ALL_SHARDS : !http_may_scatter(c))
        return 0;
    size_t n_jobs = job != NULL ? 1 : api_job_names(c, &names), n = 0;
    int *counts = arena_alloc(&c->arena, (n_jobs + 1) * sizeof *counts);
    bool is_local = true;

    qsort(names, n_jobs, sizeof *names, string_sort_cmp);
    for (size_t i = 0; i < n_jobs; i++) {
        counts[i] = job != NULL ? c->n_shards : shard_route_count(c, names[i], false);
        is_local = is_local && counts[i] == 1 && is_here(c, names[i], 0);
        n += (size_t)counts[i];
    }
    if (is_local)
        return 0;
    struct scatter_leg *leg = *out = arena_alloc(&c->arena, n * sizeof **out);
    for (size_t i = 0; i < n_jobs; i++)
        for (int shard = 0; shard < counts[i]; shard++)
            *leg++ = (struct scatter_leg){
                names[i], shard, scatter_target(c, job == NULL ? names[i] : NULL, shard, NULL),
                .body = c->raw};
    return n;
}

bool fanout_start(struct http_call *c, void (*gather)(struct http_call *c, struct scatter *s))
{
    struct scatter_leg *legs;
    size_t n = fanout_legs(c, &legs);

    if (n == 0)
        return false;
    struct scatter *s = arena_alloc(&c->arena, sizeof *s);
    *s = (struct scatter){
        .legs = legs, .n_legs = n, .bytes_max = FANOUT_BYTES_MAX, .gather = gather};
    http_scatter(c, s);
    return true;
}

bool fanout_check(struct http_call *c, const struct scatter *s, const char **missing)
{
    if (scatter_respond_if_unknown(c, s))
        return false;
    if (s->too_large) {
        http_answer_problem(&c->answer, 413, NULL,
                            "the shards' responses exceed %zu MiB: ask for one job or shard",
                            s->bytes_max >> 20);
        return false;
    }
    for (const struct scatter_leg *leg = s->legs; leg < s->legs + s->n_legs; leg++) {
        if (leg->status / 100 == 2)
            continue;
        if (!c->partial || missing == NULL || leg->status / 100 == 4) {
            scatter_leg_respond(c, leg);
            return false;
        }
        bool names_job = http_text(c, "job") == NULL;
        *missing = arena_printf(&c->arena, "%s%s%s%s%d", *missing != NULL ? *missing : "",
                                *missing != NULL ? "," : "", names_job ? leg->job : "",
                                names_job ? "/" : "", leg->shard);
    }
    return true;
}

void fanout_put_missing(struct http_call *c, const char *missing)
{
    enum { HEADER_BYTES_MAX = 4096 };

    if (missing != NULL)
        http_answer_header(&c->answer, "Leat-Missing", "%.*s%s", HEADER_BYTES_MAX, missing,
                           strlen(missing) > HEADER_BYTES_MAX ? "..." : "");
}

struct value fanout_response(struct http_call *c, const struct scatter_leg *leg)
{
    struct value v;

    if (leg->status / 100 != 2 || leg->response.n == 0 ||
        value_decode(FORMAT_JSON, leg->response, &c->arena, &v, NULL) != 0)
        return VALUE_OF_MISSING;
    return v;
}

struct value_array fanout_array(struct http_call *c, const struct value *object, const char *name)
{
    struct value list = json_get(object, name, &c->arena);
    size_t n = value_is_array(&list) ? value_count(&list) : 0;
    struct value_array out = {.items = arena_alloc(&c->arena, (n + 1) * sizeof *out.items)};
    struct value_iter it;
    struct bytes none;

    if (n > 0)
        value_iter_init(&it, &list, &c->arena);
    while (out.n < n && value_iter_next(&it, &none, &out.items[out.n], NULL) == 1)
        out.n++;
    return out;
}

void fanout_put(struct http_call *c, const char *name, const struct value *v)
{
    json_put_name(&c->answer.body, name);
    if (value_is_nil(v) || value_write_json(v, &c->answer.body, NULL) != 0)
        buf_append_str(&c->answer.body, "null");
}

void fanout_put_all(struct http_call *c, const struct scatter *s, const char *name)
{
    json_put_open(&c->answer.body, name, '[');
    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);
        struct value_array list = fanout_array(c, &response, name);

        for (size_t k = 0; k < list.n; k++)
            fanout_put(c, NULL, &list.items[k]);
    }
    json_put_close(&c->answer.body, ']');
}

void fanout_put_sum(struct http_call *c, const struct scatter *s, const char *name)
{
    int64_t sum = 0;

    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);

        sum += json_get_int(&response, name, 0, &c->arena);
    }
    json_put_int(&c->answer.body, name, sum);
}

bool fanout_choose_shard(struct http_call *c, int shard)
{
    const char *job = http_text(c, "job");

    ASSERT(c->shard == HTTP_ALL_SHARDS && shard >= 0 && shard < c->n_shards);
    c->shard = shard;
    if (http_forward(c, job, shard))
        return false;
    struct http_job *j = http_job_find_shard(c->server, job, shard);
    bool reached = j == NULL || query_route_await(c, j);
    http_job_release(j);
    return reached;
}
