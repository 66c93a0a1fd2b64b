// SPDX-License-Identifier: Apache-2.0
//
// The routes that describe jobs. None waits for a job's thread: they read its plan, its published
// statistics and its database. A job that failed to load is named by the path of its job file, so
// the routes that serve such a job accept a name with slashes.
#include <stdlib.h>

#include "projections/inspect/job_graph.h"
#include "projections/inspect/job_report.h"
#include "projections/views/view_report.h"
#include "runtime/api/route_helpers.h"
#include "runtime/http/query_route.h"
#include "runtime/http/shard_routing.h"
#include "runtime/browse/deserializer.h"
#include "runtime/engine/job_counters.h"
#include "runtime/http/pagination_cursor.h"
#include "runtime/jobs/actions/job_storage.h"
#include "runtime/plan/entities/command_defaults.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/settings/setting_explain.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/record/json_put.h"

// Counting reads every row, so it stops at COUNT_ROWS_MAX, or after COUNT_MS at REPORT_ROWS_MAX.
enum { COUNT_ROWS_MAX = 1000000, COUNT_MS = 1000 };

// A job or shard with its key for paging. File names are unique, but job names are not.
struct listed_job {
    const char *key;
    struct hosted_job *job;
};

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct listed_job *)a)->key, ((const struct listed_job *)b)->key);
}

static void list_jobs(struct http_call *c)
{
    struct buf *out = &c->answer.body;
    const char *after = http_text(c, "after");
    struct hosted_job **all;
    size_t n_all = server_jobs_lock(api_server(c), &all), n = 0;
    struct listed_job *jobs = arena_alloc(&c->arena, (n_all + 1) * sizeof *jobs);

    for (size_t i = 0; i < n_all; i++) {
        struct hosted_job *j = all[i];
        const char *key =
            j->shard > 0 ? arena_printf(&c->arena, "%s/%03d", j->file, j->shard) : j->file;

        if (api_sees_job(c, j) && (after == NULL || strcmp(key, after) > 0))
            jobs[n++] = (struct listed_job){key, j};
    }
    qsort(jobs, n, sizeof *jobs, compare_keys);
    json_put_open(out, NULL, '{');
    json_put_open(out, "items", '[');
    for (size_t i = 0; i < n && i < c->limit; i++) {
        json_put_name(out, NULL);
        hosted_job_status(jobs[i].job, out);
    }
    json_put_close(out, ']');
    http_cursor_put(out, n > c->limit ? bytes_str(jobs[c->limit - 1].key) : BYTES_NULL);
    json_put_close(out, '}');
    server_jobs_unlock(api_server(c));
}

// --- one job ---

static void put_description(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    explain_call(p, n, &text);
    json_put_text(out, "what", buf_cstr(&text));
    buf_clear(&text);
    if (n->word->explain_above != NULL)
        n->word->explain_above(n, &text);
    json_put_text(out, "window", text.n > 0 ? buf_cstr(&text) : NULL);
    buf_clear(&text);
    explain_details(p, n, &text);
    json_put_text(out, "details", buf_cstr(&text) + strspn(buf_cstr(&text), " "));
}

// Returns how many records an operator has filtered out; 0 for an operator that buffers records.
static int64_t dropped(const struct plan_node *n, const struct meter *m)
{
    bool filters =
        n->kind == NODE_OTHER && plan_node_has(n, TRAIT_IMMEDIATE) && n->n_outs[OUT_MAIN] > 0;

    return filters && m->records > m->passed + m->failed ? m->records - m->passed - m->failed : 0;
}

static void put_operators(struct report *r, const struct plan *p, const struct meter *meters,
                          struct buf *out)
{
    json_put_open(out, "operators", '[');
    for (int i = 0; i < p->n_nodes; i++) {
        json_put_open(out, NULL, '{');
        json_put_int(out, "node", i);
        put_description(p, &p->nodes[i], out);
        json_put_int(out, "records", meters[i].records);
        json_put_int(out, "passed", meters[i].passed);
        json_put_int(out, "dropped", dropped(&p->nodes[i], &meters[i]));
        json_put_int(out, "skipped", meters[i].skipped);
        json_put_int(out, "failed", meters[i].failed);
        json_put_int(out, "ns", meters[i].ns);
        report_operator(r, p, &p->nodes[i], out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

// Writes, for each table, when its ttl last deleted a row since the job started.
static void put_last_expired(const struct hosted_job *j, struct buf *out)
{
    const struct job_counters *counters =
        hosted_job_engine(j) != NULL ? job_counters_of(hosted_job_engine(j)) : NULL;

    json_put_open(out, "last_expired", '{');
    for (int i = 0; counters != NULL && i < j->plan->n_tables; i++)
        if (counters->expired[i] > 0)
            json_put_time(out, j->plan->tables[i].name, counters->expired_ms[i]);
    json_put_close(out, '}');
}

// Returns the time spent maintaining a materialized view since the job started, or -1.
static int64_t view_ns(struct http_call *c, const struct hosted_job *j, const struct plan_table *t)
{
    struct hosted_job **jobs;
    int64_t ns = -1;

    (void)server_jobs_lock(api_server(c), &jobs);
    if (t->select != NULL && hosted_job_engine(j) != NULL)
        ns = view_work(j->instance->store, t->name).ns;
    server_jobs_unlock(api_server(c));
    return ns;
}

static void put_counts(struct http_call *c, const struct hosted_job *j, struct report *r)
{
    int64_t deadline_ms = clock_mono_ms(clock_system()) + COUNT_MS;
    struct buf *out = &c->answer.body;

    json_put_open(out, "counts", '[');
    for (int i = 0; j->plan != NULL && i < j->plan->n_tables; i++) {
        const struct plan_table *t = &j->plan->tables[i];
        int64_t rows_max =
            clock_mono_ms(clock_system()) < deadline_ms ? COUNT_ROWS_MAX : REPORT_ROWS_MAX;
        int64_t rows = report_count_rows(r, t->name, rows_max + 1);

        json_put_open(out, NULL, '{');
        json_put_text(out, "name", t->name);
        json_put_count(out, "rows", rows > rows_max ? rows_max : rows);
        json_put_bool(out, "more", rows > rows_max);
        json_put_bool(out, "broadcast", t->broadcast);
        json_put_count(out, "ns", view_ns(c, j, t));
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void put_params(const struct plan_command *command, struct buf *out)
{
    const struct type *params = command->params.type;
    SCOPED(arena_deinit) struct arena a = {0};
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    json_put_open(out, "params", '[');
    for (size_t i = 0; params != NULL && i < params->n_fields; i++) {
        const struct type *t = params->fields[i].type;
        bool has_default =
            command_default(command, params->fields[i].name, &a).type != VALUE_MISSING;

        buf_clear(&text);
        type_print(t, &text);
        json_put_open(out, NULL, '{');
        json_put_bytes(out, "name", params->fields[i].name);
        json_put_text(out, "type", buf_cstr(&text));
        json_put_text(out, "kind", type_is_bytes(t) ? "bytes" : type_kind_name(t->kind));
        json_put_bool(out, "optional", t->optional || has_default);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void put_commands(const struct plan_commands *all, struct buf *out)
{
    json_put_open(out, "commands", '[');
    for (int i = 0; all != NULL && i < all->n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "command", all->items[i].name);
        json_put_text(out, "entity", all->items[i].entity);
        json_put_bool(out, "create", all->items[i].create);
        put_params(&all->items[i], out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

// Writes a job's plan and statistics as JSON. A job that failed to load gets an empty plan.
static void put_job(struct http_call *c, struct hosted_job *j, struct report *r)
{
    const struct plan empty = {.job = j->file, .file = j->file},
                      *p = j->plan != NULL ? j->plan : &empty;
    struct meter *meters = arena_zalloc(&c->arena, (size_t)(p->n_nodes + 1) * sizeof *meters);
    struct buf *out = &c->answer.body;
    struct hosted_job **jobs;
    struct err e;

    buf_clear(out);
    plan_write_json(p, out);
    out->n--; // removes the closing brace, so that more JSON fields can follow
    json_put_time(out, "now", clock_wall_ms(clock_system()));
    (void)server_jobs_lock(api_server(c), &jobs);
    json_put_int(out, "busy_ns",
                 hosted_job_engine(j) != NULL ? job_meters(hosted_job_engine(j), meters) : 0);
    json_put_name(out, "status");
    hosted_job_status(j, out);
    put_last_expired(j, out);
    server_jobs_unlock(api_server(c));
    put_operators(r, p, meters, out);
    report_inputs(r, out);
    struct query_reader *reader =
        r->db != NULL && p->n_views > 0 ? reader_pool_borrow(&j->readers, &e) : NULL;
    report_schema(r, p, reader, out);
    job_graph_json(p, &c->arena, out);
    json_put_bool(out, "sql", server_settings(api_server(c))->options.sql);
    if (reader != NULL)
        reader_pool_release(&j->readers, reader);
    put_commands(plan_commands(p), out);
    json_put_bool(out, "may_command", caller_may(c->caller, PERMIT_COMMAND_JOB, bytes_str(p->job)));
    if (http_bool(c, "counts"))
        put_counts(c, j, r);
}

static struct bytes deserialize(void *deserializer, struct bytes topic, struct bytes raw,
                                bool is_key, struct arena *a)
{
    // The key of a late record is the operator's, so the source's .proto file does not describe it.
    struct deserializer_part part = {raw, .is_key = is_key, .topic = is_key ? BYTES_NULL : topic};

    return deserializer_text(deserializer, part, a);
}

static void put_late(struct http_call *c, struct hosted_job *j, struct report *r)
{
    r->decode = deserialize;
    r->decode_arg = api_deserializer(c, j);
    report_late(r, http_text(c, "operator"), http_text(c, "after"), c->limit, &c->answer.body);
    deserializer_free(r->decode_arg);
}

static void put_steps(struct http_call *c, struct hosted_job *j, struct report *r)
{
    (void)j;
    report_steps(r, http_text(c, "after"), c->limit, &c->answer.body);
}

static void put_source(struct http_call *c, struct hosted_job *j, struct report *r)
{
    (void)r;
    json_put_text(&c->answer.body, "file", j->file);
    json_put_bytes(&c->answer.body, "text", j->plan != NULL ? script_source(j->plan) : BYTES_NULL);
}

struct report_handler {
    void (*put)(struct http_call *c, struct hosted_job *j, struct report *r);
};
#define REPORT_HANDLER(put) .handle = respond, .arg = (&(const struct report_handler){put})

static void respond(struct http_call *c)
{
    const struct report_handler *handler = c->route->arg;
    struct hosted_job *j = api_job(c);
    struct report r;
    struct err e = {0};

    if (j == NULL)
        return;
    buf_append_byte(&c->answer.body, '{');
    if (http_bool(c, "flush"))
        json_put_int(&c->answer.body, "lag", api_job_flush(c, j));
    report_open(&r, j->db, &c->arena);
    handler->put(c, j, &r);
    json_put_close(&c->answer.body, '}');
    if (report_close(&r, &e) != 0)
        http_answer_failed(&c->answer, &e);
    hosted_job_release(j);
}

// With `upstream`, a job that serves no queries must not seem to have reached the position.
static void list_steps(struct http_call *c)
{
    bool reached = true;

    if (http_bool(c, "upstream")) {
        struct http_job *j = shard_route_find(c, http_text(c, "job"));

        reached = j != NULL && query_route_reached(c, j);
        http_job_release(j);
    }
    if (reached)
        respond(c);
}

static void get_storage(struct http_call *c)
{
    const char *data_dir = server_settings(api_server(c))->data_dir;
    struct hosted_job *j = api_job(c);
    struct err e = {0};

    if (j == NULL)
        return;
    int rc = j->plan != NULL
                 ? job_storage_report(data_dir, plan_instance(j->plan), &c->answer.body, &e)
                 : err_set(&e, LEAT_ENOTFOUND, "%s has not been loaded", j->file);
    if (rc != 0)
        http_answer_failed(&c->answer, &e);
    hosted_job_release(j);
}

const struct http_route route_job_storage = {
    .verb = "GET",
    .path = "/v1/jobs/:job/storage",
    .name = "get_job_storage",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The bytes of the job's tables, indexes, state, free pages and other files, largest "
               "first. It reads the whole database, for at most 20 s.",
    .handle = get_storage,
};

const struct http_route route_jobs = {
    .verb = "GET",
    .path = "/v1/jobs",
    .name = "list_jobs",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "The jobs with their states and statistics, ordered by job file. A job with shards "
               "has an item for each.",
    .list = true,
    .handle = list_jobs,
};

const struct http_route route_job = {
    .verb = "GET",
    .path = "/v1/jobs/*job",
    .name = "get_job",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary =
        "The job's plan as in `leat explain --json`, with its status, the counts and costs of its "
        "operators, the event time of each input partition, the columns of its tables, and the "
        "parameters of its commands.",
    .params = {{"counts", HTTP_BOOL,
                "adds the rows of each table, up to a million, and the time spent on each "
                "materialized view",
                HTTP_OPTIONAL}},
    REPORT_HANDLER(put_job),
};

const struct http_route route_job_late = {
    .verb = "GET",
    .path = "/v1/jobs/:job/late",
    .name = "list_late_records",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The last hundred late records of each operator, newest first. A value of more than "
               "16 KiB is left out.",
    .params = {{"operator", HTTP_TEXT, "only the records of the operator with this id",
                HTTP_OPTIONAL}},
    .list = true,
    REPORT_HANDLER(put_late),
};

const struct http_route route_job_steps = {
    .verb = "GET",
    .path = "/v1/jobs/:job/steps",
    .name = "list_steps",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The job's recent steps, newest first.",
    .params = {{"flush", HTTP_BOOL,
                "first commits the records that wait for `commit.delay`, and adds the job's `lag`",
                HTTP_OPTIONAL},
               {"upstream", HTTP_BOOL,
                "accepts a minimum position in a topic that reaches the job through other jobs",
                HTTP_OPTIONAL}},
    .list = true,
    .handle = list_steps,
    .arg = &(const struct report_handler){put_steps},
};

const struct http_route route_job_source = {
    .verb = "GET",
    .path = "/v1/jobs/:job/source",
    .name = "get_job_source",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "The source of the job file as it was loaded, regardless of later changes.",
    REPORT_HANDLER(put_source),
};
