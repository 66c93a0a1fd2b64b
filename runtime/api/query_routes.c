// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/query_routes.h"

#include "runtime/api/route_helpers.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/api/shard_queries.h"
#include "runtime/server/live/live_query_hub.h"
#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/query_route.h"
#include "runtime/http/shard_routing.h"

enum { SQL_ROWS_MAX = 100000, SQL_REQUEST_BYTES_MAX = 256 * 1024, SQL_MINUTES_MAX = 10 };

static void *live_started(struct server *s)
{
    return live_hub_new(server_http(s));
}

static void live_changed(void *hub, const char *job)
{
    live_hub_notify(hub, job);
}

static void live_stopped(void *hub)
{
    live_hub_free(hub);
}

const struct server_part part_live = {.start = live_started,
                                      .committed = live_changed,
                                      .replaced = live_changed,
                                      .stop = live_stopped};

void queries_subscribe(struct http_call *c, struct http_job *j, const struct query_request *q)
{
    live_hub_subscribe(server_part(api_server(c), &part_live), c, j, q);
}

static void count_live(struct http_call *c)
{
    struct live_stats f = live_hub_stats(server_part(api_server(c), &part_live));
    struct buf *out = &c->answer.body;

    json_put_open(out, NULL, '{');
    json_put_int(out, "queries", f.queries);
    json_put_int(out, "subscribers", f.subscribers);
    json_put_int(out, "bytes", f.bytes);
    json_put_int(out, "runs", f.runs);
    json_put_int(out, "incremental_runs", f.incremental_runs);
    json_put_int(out, "skipped_runs", f.skipped_runs);
    buf_append_str(out, "}\n");
}

const struct http_route route_live = {
    .verb = "GET",
    .path = "/v1/live",
    .name = "count_live_queries",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Counts the live queries, their subscribers, the bytes that they hold, and how "
               "often they have been run in full, evaluated from a view's changes, and skipped.",
    .quick = true,
    .handle = count_live,
};

// Converts a JSON value for an SQL parameter to text. The statement determines its SQL type.
static int param_text(struct bytes name, const struct value *v, struct arena *a, struct bytes *out,
                      struct err *e)
{
    struct buf text = BUF_EMPTY;

    if (value_is_nil(v) || value_is_object(v) || value_is_array(v))
        return err_set(e, LEAT_EINVAL, "parameter %.*s must be a string, a number or a boolean",
                       BYTES_FMT(name));
    int rc = value_key_bytes(v, &text, e);
    *out = arena_move(a, &text);
    return rc;
}

static int read_params(struct http_call *c, struct query_request *q, struct err *e)
{
    struct value params = http_member(c, "params"), v;
    size_t n = value_count(&params);
    struct bytes *names, *texts;
    struct value_iter it;
    int rc = 0;

    if (n > HTTP_ARGS_MAX)
        return err_set(e, LEAT_EINVAL, "a statement may have at most %d parameters", HTTP_ARGS_MAX);
    if (n == 0)
        return 0;
    q->names = names = arena_alloc(&c->arena, n * sizeof *names);
    q->texts = texts = arena_alloc(&c->arena, n * sizeof *texts);
    q->n_params = n;
    value_iter_init(&it, &params, &c->arena);
    for (size_t i = 0; i < n && rc == 0; i++) {
        rc = value_iter_next(&it, &names[i], &v, e);
        if (rc == 1)
            rc = param_text(names[i], &v, &c->arena, &texts[i], e);
    }
    return rc;
}

static int read_json_columns(struct http_call *c, struct query_request *q, struct err *e)
{
    struct value list = http_member(c, "json"), name;
    struct buf names = BUF_EMPTY;
    struct value_iter it;
    struct bytes none;
    int rc;

    if (!value_is_array(&list))
        return 0;
    value_iter_init(&it, &list, &c->arena);
    while ((rc = value_iter_next(&it, &none, &name, e)) == 1 && name.type == VALUE_TEXT &&
           name.s.n > 0 && memchr(name.s.p, ',', name.s.n) == NULL)
        buf_printf(&names, "%s%.*s", names.n > 0 ? "," : "", BYTES_FMT(name.s));
    q->json = arena_move(&c->arena, &names);
    if (rc == 1)
        return err_set(e, LEAT_EINVAL, "json must be a list of column names without commas");
    return rc;
}

static int read_export_options(struct http_call *c, struct query_request *q, struct err *e)
{
    const char *rows = http_text(c, "rows"), *timeout = http_text(c, "timeout");

    q->all_rows = rows != NULL;
    if (rows != NULL && (strcmp(rows, "all") != 0 || q->rows_max != 0))
        return err_set(e, LEAT_EINVAL, "rows must be \"all\", and cannot be combined with limit");
    if (timeout != NULL &&
        (duration_parse(bytes_str(timeout), &q->deadline_ms) != 0 || q->deadline_ms < 1 ||
         q->deadline_ms > INT64_C(60000) * SQL_MINUTES_MAX))
        return err_set(e, LEAT_EINVAL, "timeout must be a duration such as \"30s\", up to \"%dm\"",
                       SQL_MINUTES_MAX);
    if ((rows != NULL || timeout != NULL) && c->format == HTTP_EVENTS)
        return err_set(e, LEAT_EINVAL, "a live query takes neither rows nor timeout: omit them");
    return 0;
}

static int read_request(struct http_call *c, struct query_request *q, struct err *e)
{
    int64_t limit = http_int(c, "limit", QUERY_ROWS_MAX);

    *q = (struct query_request){.sql = http_member(c, "sql").s,
                                .merge = bytes_str(http_text(c, "merge")),
                                .rows_max = (size_t)http_int(c, "limit", 0)};
    if (c->raw.n > SQL_REQUEST_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "a statement with its parameters may have at most %d KiB",
                       SQL_REQUEST_BYTES_MAX >> 10);
    if (limit < 1 || limit > SQL_ROWS_MAX)
        return err_set(e, LEAT_EINVAL, "limit must be between 1 and %d", SQL_ROWS_MAX);
    TRY(read_json_columns(c, q, e));
    TRY(read_export_options(c, q, e));
    return read_params(c, q, e);
}

static void serve_in_shard(struct http_call *c, const char *job, struct query_request *q)
{
    struct http_job *j = shard_route_find(c, job);

    q->only_broadcast = c->only_broadcast;
    if (j != NULL && query_route_reached(c, j)) {
        if (c->format == HTTP_EVENTS)
            queries_subscribe(c, j, q);
        else
            query_route_answer(c, j, q);
    }
    http_job_release(j);
}

static int run_sql(struct http_call *c, struct hosted_job *hosted, struct err *e)
{
    const char *job = hosted_job_name(hosted);
    bool named_no_shard = c->shard == HTTP_ALL_SHARDS;
    struct query_request q;

    if (!server_settings(api_server(c))->options.sql) {
        http_answer_problem(
            &c->answer, 403, "sql-off",
            "this server serves named queries only: `sql = true` in leat.lua allows other "
            "statements, and `leat query` runs them on the server's machine");
    } else if (read_request(c, &q, e) != 0) {
        query_route_failed(c, &(struct http_job){.name = job}, NULL, e);
    } else if (shard_route_query(c, NULL, NULL, q.merge.n > 0)) {
        if (c->shard == HTTP_ALL_SHARDS)
            shard_queries_merge(c, job, &q);
        else if (!named_no_shard || !http_forward(c, job, c->shard))
            serve_in_shard(c, job, &q);
    }
    return 0;
}

const struct http_route route_sql = {
    .verb = "POST",
    .path = "/v1/jobs/:job/sql",
    .name = "run_sql",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "Runs one `select` and returns its result like a named query: as JSON, NDJSON, CSV "
               "or live. Enabled in `leat run`, and in `leat serve` with `sql = true`.",
    .shards = HTTP_SHARDS_EACH,
    .awaits_upstream = true,
    .params = {PARTIAL_PARAM, SPREADSHEET_PARAM},
    .members = {{"sql", HTTP_TEXT, "the statement", HTTP_REQUIRED},
                {"merge", HTTP_TEXT, "a statement over `rows`, the results of `sql` in all shards",
                 HTTP_OPTIONAL},
                {"params", HTTP_OBJECT, "a value for each `:name` in the statement", HTTP_OPTIONAL},
                {"limit", HTTP_INT, "the maximum number of rows: 1,000 by default, up to 100,000",
                 HTTP_OPTIONAL},
                {"rows", HTTP_TEXT, "`all` exports every row of one snapshot", HTTP_OPTIONAL},
                {"timeout", HTTP_TEXT, "how long the statement may run, such as `30s`; up to `10m`",
                 HTTP_OPTIONAL},
                {"json", HTTP_ARRAY, "the columns whose text is embedded as JSON", HTTP_OPTIONAL}},
    .events = "rows, about, diff, reset",
    JOB_HANDLER(run_sql),
};
