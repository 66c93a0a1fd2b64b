// SPDX-License-Identifier: Apache-2.0
//
// GET /v1/topology: the dataflow graph between jobs, as each job's inputs, outputs and sinks.
#include "runtime/api/route_helpers.h"
#include "runtime/engine/job_counters.h"
#include "runtime/jobs/actions/sink_backlog.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"

struct server_jobs {
    struct hosted_job **all;
    size_t n;
};

// Returns the lag of a running job in one input, or -1 if it is not known.
static int64_t input_lag(const struct hosted_job *j, const char *topic)
{
    struct job *job = hosted_job_engine(j);
    struct job_status status;

    if (job == NULL)
        return -1;
    job_status(job, &status);
    for (int i = 0; i < j->plan->n_nodes && status.looked; i++)
        if (j->plan->nodes[i].kind == NODE_SOURCE &&
            strcmp(j->plan->nodes[i].source.topic, topic) == 0)
            return job_counters_of(job)->lag[i];
    return -1;
}

// Returns the sum of input_lag over the job's shards, or -1 unless all of them are known.
static int64_t total_lag(struct server_jobs jobs, const struct hosted_job *j, const char *topic)
{
    int64_t total = 0;

    for (size_t i = 0; i < jobs.n && total >= 0; i++) {
        if (strcmp(jobs.all[i]->file, j->file) != 0)
            continue;
        int64_t lag = input_lag(jobs.all[i], topic);
        total = lag >= 0 ? total + lag : -1;
    }
    return total;
}

static const char *input_kind(const struct plan_source *s)
{
    if (s->postgres.address != NULL)
        return "postgres";
    return s->outbox.table != NULL ? "outbox" : "topic";
}

// Leaves out a job's own event topic, which only its rebuilds read.
static void put_inputs(struct server_jobs jobs, const struct hosted_job *j, struct buf *out)
{
    json_put_open(out, "inputs", '[');
    for (int i = 0; i < j->plan->n_nodes; i++) {
        const struct plan_source *s = &j->plan->nodes[i].source;

        if (j->plan->nodes[i].kind != NODE_SOURCE || plan_is_event_topic(j->plan, s->topic))
            continue;
        json_put_open(out, NULL, '{');
        json_put_text(out, "name", s->topic);
        json_put_text(out, "kind", input_kind(s));
        json_put_count(out, "lag", total_lag(jobs, j, s->topic));
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static const char *output_of(const struct plan_node *n)
{
    if (n->kind == NODE_TO)
        return n->to.topic;
    return plan_node_sink(n) != NULL ? plan_node_sink(n)->reply : NULL;
}

static const char *sink_of(const struct plan_node *n)
{
    return plan_node_sink(n) != NULL ? plan_node_sink(n)->name : NULL;
}

static bool repeats_output(const struct plan *p, const struct plan_node *n)
{
    for (const struct plan_node *m = p->nodes; m < n; m++)
        if (bytes_eq(bytes_str(output_of(m)), bytes_str(output_of(n))) &&
            bytes_eq(bytes_str(sink_of(m)), bytes_str(sink_of(n))))
            return true;
    return false;
}

static void put_output(const char *topic, const char *role, const char *sink, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", topic);
    json_put_text(out, "role", role);
    json_put_text(out, "sink", sink);
    json_put_close(out, '}');
}

static void put_outputs(const struct plan *p, struct buf *out)
{
    json_put_open(out, "outputs", '[');
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (output_of(n) != NULL && !repeats_output(p, n))
            put_output(output_of(n), sink_of(n) != NULL ? "replies" : "output", sink_of(n), out);
    if (p->errors.dead != NULL)
        put_output(p->errors.dead, "dead-letters", NULL, out);
    json_put_close(out, ']');
}

static void put_sinks(const struct plan *p, struct buf *out)
{
    json_put_open(out, "sinks", '[');
    for (const struct plan_node *n = NULL; (n = plan_next_sink(p, n)) != NULL;) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "sink", sink_of(n));
        json_put_text(out, "kind", sink_kind_word(plan_node_sink_kind(n)));
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static bool is_listed(const struct http_call *c, const struct hosted_job *j)
{
    return j->plan != NULL && j->shard == 0 && api_sees_job(c, j);
}

static void put_event_topics(struct http_call *c, struct server_jobs jobs, struct buf *out)
{
    json_put_open(out, "event_topics", '[');
    for (size_t i = 0; i < jobs.n; i++)
        if (is_listed(c, jobs.all[i]) && plan_commands(jobs.all[i]->plan) != NULL)
            json_put_text(out, NULL, plan_commands(jobs.all[i]->plan)->events_topic);
    json_put_close(out, ']');
}

// A set of topic names, in the arena of a call.
struct topic_name {
    struct topic_name *next;
    const char *name;
};

static void add_topic(struct topic_name **set, const char *name, struct arena *a)
{
    if (name == NULL)
        return;
    for (; *set != NULL; set = &(*set)->next)
        if (strcmp((*set)->name, name) == 0)
            return;
    *set = arena_alloc(a, sizeof **set);
    **set = (struct topic_name){.name = arena_strdup(a, name)};
}

// Adds the topics that a job reads or writes, but not the patterns of routed outputs.
static void add_topics(struct topic_name **set, const struct plan *p, struct arena *a)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const char *output = output_of(n);

        if (n->kind == NODE_SOURCE && strcmp(input_kind(&n->source), "topic") == 0)
            add_topic(set, n->source.topic, a);
        else if (output != NULL && strchr(output, '*') == NULL)
            add_topic(set, output, a);
    }
    add_topic(set, p->errors.dead, a);
}

static void put_missing_topics(struct http_call *c, const struct topic_name *set, struct buf *out)
{
    struct broker *b = server_home(api_server(c))->broker;
    struct broker_topic topic;

    if (b == NULL) {
        json_put_null(out, "missing_topics");
        return;
    }
    json_put_open(out, "missing_topics", '[');
    for (; set != NULL; set = set->next)
        if (caller_may(c->caller, PERMIT_DESCRIBE_TOPIC, bytes_str(set->name)) &&
            broker_topic_info(b, bytes_str(set->name), &topic, NULL) == LEAT_ENOTFOUND)
            json_put_text(out, NULL, set->name);
    json_put_close(out, ']');
}

static void get_topology(struct http_call *c)
{
    struct buf *out = &c->answer.body;
    struct topic_name *topics = NULL;
    struct server_jobs jobs;

    jobs.n = server_jobs_lock(api_server(c), &jobs.all);
    json_put_open(out, NULL, '{');
    json_put_open(out, "jobs", '[');
    for (size_t i = 0; i < jobs.n; i++) {
        const struct hosted_job *j = jobs.all[i];

        if (!is_listed(c, j))
            continue;
        add_topics(&topics, j->plan, &c->arena);
        json_put_open(out, NULL, '{');
        json_put_text(out, "job", j->plan->job);
        put_inputs(jobs, j, out);
        put_outputs(j->plan, out);
        put_sinks(j->plan, out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    put_event_topics(c, jobs, out);
    server_jobs_unlock(api_server(c));
    put_missing_topics(c, topics, out);
    buf_append_str(out, "}\n");
}

const struct http_route route_topology = {
    .verb = "GET",
    .path = "/v1/topology",
    .name = "get_topology",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "The inputs, output topics and sinks of each loaded job. An input's `lag` is null "
               "unless the whole job runs in the responding process. `missing_topics` is null on "
               "an external Kafka cluster.",
    .handle = get_topology,
};
