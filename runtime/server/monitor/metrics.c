// SPDX-License-Identifier: Apache-2.0
//
// A metric whose value is unknown is omitted, because 0 would be mistaken for a measurement.
#include "runtime/server/monitor/metrics.h"

#include <sys/stat.h>

#include "projections/views/view_report.h"
#include "runtime/engine/job_memory.h"
#include "runtime/server/monitor/monitor.h"
#include "runtime/server/monitor/process_stats.h"
#include "runtime/server/monitor/sink_metrics.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/engine/job_counters.h"
#include "runtime/engine/run/operator_stats.h"
#include "runtime/http/request_stats.h"
#include "runtime/base/build_revision.h"
#include "runtime/server/monitor/node_snapshot.h"

enum { TIMES_FOR_MS = 15 * 60 * 1000, HTTP_STATUS_END = 600 };

static void put_process(struct prometheus *s, const struct monitor *m)
{
    int64_t resident = m->snapshot.memory.resident;

    prometheus_us(s, "process_cpu_seconds_total", process_cpu_us());
    prometheus_put(s, "process_resident_memory_bytes", resident);
    prometheus_put(s, "leat_resident_bytes", resident);
    prometheus_put(s, "leat_memory_budget_bytes", m->snapshot.memory.budget);
    prometheus_put(s, "process_open_fds", process_open_files());
    prometheus_put(s, "process_max_fds", process_files_max());
    prometheus_ms(s, "process_start_time_seconds", m->started_wall_ms);
    if (m->snapshot.disk_total > 0)
        prometheus_put(s, "leat_disk_free_bytes", m->snapshot.disk_free);
    prometheus_labels(s, LEAT_VERSION, revision_commit);
    prometheus_put(s, "leat_build_info", 1);
}

// Tests whether the caller may describe the job or group that the problem is about.
static bool shows_problem(const struct prometheus *s, const struct problem *p)
{
    return s->shows == NULL || ((p->job == NULL || s->shows(s->arg, "job", p->job)) &&
                                (p->group == NULL || s->shows(s->arg, "group", p->group)));
}

static void put_problems(struct prometheus *s, const struct problems *ps)
{
    int64_t counts[PROBLEM_KINDS] = {0};
    const char *last = "";

    for (size_t i = 0; i < ps->n; i++) {
        const struct problem *p = &ps->list[i];
        // Skips a repeated series, which occurs if two job files declare the same job name.
        if (p->number == 0 || (counts[p->kind]++ > 0 && strcmp(last, p->subject) == 0))
            continue;
        last = p->subject;
        prometheus_labels(s, problem_codes[p->kind], p->subject);
        if (shows_problem(s, p))
            prometheus_ms(s, "leat_problem_start_timestamp_seconds", p->since);
    }
    for (int k = 0; k < PROBLEM_KINDS; k++) {
        prometheus_labels(s, problem_codes[k], NULL);
        prometheus_put(s, "leat_problems", counts[k]);
    }
}

// Adds the expiry of each certificate file once, although several identities may share a file.
static void put_certificates(struct prometheus *s, const struct server_snapshot *f)
{
    for (size_t i = 0; i < f->n_certificates; i++) {
        const struct tls_status *c = &f->certificates[i], *first = f->certificates;

        while (strcmp(first->cert, c->cert) != 0)
            first++;
        prometheus_labels(s, c->cert, NULL);
        if (first == c)
            prometheus_ms(s, "leat_certificate_expiry_timestamp_seconds", c->expires_ms);
        if (c->clients == NULL)
            continue;
        prometheus_labels(s, c->clients, NULL);
        prometheus_ms(s, "leat_certificate_expiry_timestamp_seconds", c->authority_expires_ms);
    }
}

static void put_group(struct prometheus *s, const struct group_snapshot *g)
{
    prometheus_labels(s, g->name, NULL);
    prometheus_put(s, "leat_group_members", g->members);
    for (const struct group_topic_snapshot *r = g->topics; r < g->topics + g->n_topics; r++) {
        prometheus_labels(s, g->name, r->topic);
        prometheus_put(s, "leat_group_lag_records", r->lag);
        if (r->lag_ms >= 0)
            prometheus_ms(s, "leat_group_lag_seconds", r->lag_ms);
    }
}

// --- jobs ---

static int64_t lag_ms(const struct job_snapshot *j, int64_t now)
{
    int64_t moved = j->read_ms > j->caught_up_ms ? j->read_ms : j->caught_up_ms;
    int64_t since = j->status.unread_ms != INT64_MAX ? j->status.unread_ms : moved;

    return j->status.lag > 0 && since < now ? now - since : 0;
}

static void put_status(struct prometheus *s, const struct job_status *is)
{
    prometheus_put(s, "leat_job_read_records_total", is->records_in);
    prometheus_put(s, "leat_job_second_core_records_total", is->records_scouted);
    prometheus_put(s, "leat_job_parallel_records_total", is->records_striped);
    prometheus_put(s, "leat_job_published_records_total", is->records_out);
    prometheus_put(s, "leat_job_held_records", is->hold.offsets);
    prometheus_ms(s, "leat_job_held_seconds", is->hold.oldest.age_ms);
    prometheus_put(s, "leat_job_late_records_total", is->late);
    prometheus_put(s, "leat_job_skipped_records_total", is->skipped);
    prometheus_put(s, "leat_job_parked_records", is->parked);
    prometheus_put(s, "leat_job_refused_commands_total", is->refused_commands);
    prometheus_put(s, "leat_job_pending_erasures", is->pending_erasures);
    prometheus_ms(s, "leat_job_pending_erasure_timestamp_seconds", is->pending_erasures_since);
    prometheus_put(s, "leat_job_outbox_rows", is->outbox_waiting);
    if (is->watermark != INT64_MIN) {
        prometheus_ms(s, "leat_job_watermark_timestamp_seconds", is->watermark);
        prometheus_put(s, "leat_job_watermark_ms", is->watermark);
    }
    prometheus_put(s, "leat_job_running", is->state == JOB_RUNNING);
    prometheus_put(s, "leat_job_records_in_total", is->records_in);
    prometheus_put(s, "leat_job_records_out_total", is->records_out);
    prometheus_put(s, "leat_job_commits_total", is->commits);
    prometheus_put(s, "leat_job_commit_p50_us", is->commit_p50_us);
    prometheus_put(s, "leat_job_commit_p99_us", is->commit_p99_us);
    prometheus_put(s, "leat_job_held_ms", is->hold.oldest.age_ms);
    prometheus_put(s, "leat_job_late_total", is->late);
    prometheus_put(s, "leat_job_skipped_total", is->skipped);
}

// Adds a sample of a metric with two labels, reusing the current value of the first label.
static void put_for(struct prometheus *s, const char *name, const char *second, int64_t value)
{
    prometheus_labels(s, s->labels[0], second);
    prometheus_put(s, name, value);
}

static void put_replication(struct prometheus *s, const struct job_snapshot *j, const char *shard)
{
    const struct replica_status *replica = &j->replication.replica;

    prometheus_labels(s, j->name, shard);
    prometheus_put(s, "leat_job_owner", job_snapshot_owns(j));
    prometheus_put(s, "leat_job_shipped_bytes_total", replica->shipped_bytes);
    prometheus_put(s, "leat_job_takeovers_total", replica->takeovers);
    if (job_snapshot_owns(j)) {
        prometheus_ms(s, "leat_job_unconfirmed_seconds", replica->unconfirmed_ms);
        prometheus_put(s, "leat_job_state_log_bytes", replica->log_bytes);
    }
    if (job_snapshot_follows(j))
        prometheus_ms(s, "leat_job_standby_lag_seconds", replica->lag_ms);
}

static void put_job(struct prometheus *s, const struct job_snapshot *j, int64_t now)
{
    const struct job_status *is = &j->status;
    char version[NUMBER_TEXT_SIZE];

    number_format_int(j->version, version);
    prometheus_labels(s, j->name, version);
    prometheus_put(s, "leat_job_info", 1);
    put_for(s, "leat_job_state", "running", is->state == JOB_RUNNING);
    put_for(s, "leat_job_state", "waiting", is->state == JOB_WAITING);
    put_for(s, "leat_job_state", "stopped", is->state == JOB_STOPPED);
    if (j->replicated && !job_snapshot_owns(j)) // only the owner knows the rest
        return;
    put_status(s, is);
    if (is->looked) {
        prometheus_put(s, "leat_job_lag_records", is->lag);
        prometheus_ms(s, "leat_job_lag_seconds", lag_ms(j, now));
    }
    put_for(s, "leat_job_parked_state_records", "final", is->parked_final);
    put_for(s, "leat_job_parked_state_records", "retry", is->parked_retry);
    put_for(s, "leat_job_parked_state_records", "sequence",
            is->parked - is->parked_final - is->parked_retry);
    for (size_t i = 0; i < j->n_outbox; i++)
        put_for(s, "leat_outbox_waiting_records", j->outbox[i].topic, j->outbox[i].waiting);
    if (j->outbox_ms != 0)
        prometheus_ms(s, "leat_outbox_oldest_timestamp_seconds", j->outbox_ms);
    for (const struct view_sample *v = j->views; v != NULL; v = v->next)
        put_for(s, "leat_view_errors", v->name, v->errors);
    for (size_t i = 0; i < j->sinks.n; i++)
        sink_metrics_put(s, j->name, &j->sinks.items[i]);
}

static void put_shard(struct prometheus *s, const struct job_snapshot *j, int64_t now)
{
    char shard[NUMBER_TEXT_SIZE];

    number_format_int(j->shard.index, shard);
    s->shard = j->shard.count > 1 ? shard : NULL;
    put_job(s, j, now);
    if (j->replicated)
        put_replication(s, j, shard);
    s->shard = NULL;
}

static int64_t file_bytes(const char *db, const char *suffix)
{
    char *path = heap_printf("%s%s", db, suffix);
    struct stat st;
    int64_t n = stat(path, &st) == 0 ? st.st_size : 0;

    heap_free(path);
    return n;
}

static void put_nodes(struct prometheus *s, const struct plan *p, struct job *job)
{
    struct meter *meters = heap_zalloc(((size_t)p->n_nodes + 1) * sizeof *meters);
    struct job_status status;

    job_status(job, &status);
    job_meters(job, meters);
    for (int i = 0; i < p->n_nodes; i++) {
        put_for(s, "leat_operator_records_total", p->nodes[i].id, meters[i].records);
        prometheus_us(s, "leat_operator_duration_seconds_total", meters[i].ns / 1000);
        if (p->nodes[i].kind == NODE_SOURCE && status.looked)
            put_for(s, "leat_job_input_lag_records", p->nodes[i].source.topic,
                    job_counters_of(job)->lag[i]);
    }
    heap_free(meters);
}

static void put_views(struct prometheus *s, const struct plan *p, struct store *store)
{
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        if (t->select == NULL)
            continue;
        struct view_stage_counts counts = view_work(store, t->name);

        put_for(s, "leat_view_recomputed_total", t->name, counts.units);
        prometheus_put(s, "leat_view_full_refreshes_total", counts.recomputes);
        prometheus_put(s, "leat_view_written_rows_total", counts.rows_written);
        prometheus_put(s, "leat_view_vm_steps_total", counts.vm_steps);
        prometheus_us(s, "leat_view_refresh_duration_seconds_total", counts.ns / 1000);
    }
}

static void put_open_job(struct prometheus *s, struct hosted_job *j)
{
    const struct job_counters *counters = job_counters_of(hosted_job_engine(j));
    char shard[NUMBER_TEXT_SIZE];

    number_format_int(j->shard, shard);
    s->shard = j->plan->shard.count > 1 ? shard : NULL;
    prometheus_labels(s, j->plan->job, NULL);
    prometheus_histogram(s, "leat_job_step_duration_seconds", histogram_read(&counters->steps));
    prometheus_put(s, "leat_job_memory_bytes", job_memory_used(hosted_job_engine(j)));
    prometheus_put(s, "leat_job_memory_share_bytes", job_memory_share(hosted_job_engine(j)));
    prometheus_put(s, "leat_job_file_bytes", file_bytes(j->db, "") + file_bytes(j->db, "-wal"));
    for (int i = 0; i < JOB_CLASSES; i++)
        put_for(s, "leat_job_parked_records_total", err_name(LEAT_EDECODE - i),
                counters->parked[i]);
    for (int i = 0; i < j->plan->n_tables; i++)
        put_for(s, "leat_job_expired_rows_total", j->plan->tables[i].name, counters->expired[i]);
    put_nodes(s, j->plan, hosted_job_engine(j));
    put_views(s, j->plan, j->instance->store);
    s->shard = NULL;
}

// --- HTTP ---

// The response statistics of one route. All named queries count as one route.
struct route_sum {
    struct histogram_counts durations;
    int64_t by_status[HTTP_STATUS_END];
};

static void add_stats(struct route_sum *sum, const struct http_stats *f)
{
    static_assert((int)HTTP_BUCKETS <= (int)HISTOGRAM_BOUNDS, "the counts have room");
    for (int i = 0; i < HTTP_BUCKETS; i++)
        sum->durations.up_to[i] += f->buckets[i];
    sum->durations.count += f->count;
    sum->durations.sum_us += f->sum_us;
    for (int i = 0; f->statuses[i].status != 0; i++) {
        ASSERT(f->statuses[i].status < HTTP_STATUS_END);
        sum->by_status[f->statuses[i].status] += f->statuses[i].count;
    }
}

static void put_route(struct prometheus *s, const struct http_stats *f, const struct route_sum *sum)
{
    char *route = heap_printf("%s %s", f->verb, f->route), code[NUMBER_TEXT_SIZE];

    prometheus_labels(s, f->route[0] == '/' ? route : f->route, NULL);
    prometheus_buckets(s, "leat_http_request_duration_seconds", &sum->durations, http_bucket_us,
                       HTTP_BUCKETS);
    for (int status = 0; status < HTTP_STATUS_END; status++)
        if (sum->by_status[status] > 0) {
            number_format_int(status, code);
            put_for(s, "leat_http_requests_total", code, sum->by_status[status]);
        }
    heap_free(route);
}

static void put_http(struct prometheus *s, struct http_server *http)
{
    struct http_stats *all, *query = NULL;
    size_t n = http_stats(http, &all);
    struct route_sum queries = {0};

    for (size_t i = 0; i < n; i++) {
        struct route_sum own = {0};

        add_stats(&own, &all[i]);
        if (all[i].query == NULL) {
            put_route(s, &all[i], &own);
            continue;
        }
        query = &all[i];
        add_stats(&queries, query);
        if (!query->is_served) // a removed query counts only in the route's totals
            continue;
        prometheus_labels(s, query->job, query->query);
        prometheus_buckets(s, "leat_query_duration_seconds", &own.durations, http_bucket_us,
                           HTTP_BUCKETS);
    }
    if (query != NULL)
        put_route(s, query, &queries);
    heap_free(all);
    prometheus_put(s, "leat_http_streams", http_load(http).streams);
}

static void put_snapshot(struct prometheus *s, struct server *server)
{
    struct monitor *m = monitor_refresh(server);
    const struct server_snapshot *f = &m->snapshot;

    put_process(s, m);
    put_problems(s, &m->problems);
    put_certificates(s, f);
    if (f->node != NULL)
        node_snapshot_metrics(f->node, s);
    for (size_t i = 0; i < f->n_jobs; i++)
        if (!f->jobs[i].duplicate)
            put_shard(s, &f->jobs[i], f->now);
    if (server_settings(server)->options.all_metrics || f->n_groups <= METRICS_NAMES_MAX) {
        m->times_until_ms = clock_mono_ms(clock_system()) + TIMES_FOR_MS;
        for (size_t i = 0; i < f->n_groups; i++)
            put_group(s, &f->groups[i]);
    }
    monitor_unlock(m);
}

// Returns whether the caller may describe the job, topic or group that a label names.
static bool may_see_label(const void *caller, const char *label, const char *value)
{
    static const struct {
        const char *label;
        enum http_permission permission;
    } named[] = {{"job", PERMIT_DESCRIBE_JOB},
                 {"topic", PERMIT_DESCRIBE_TOPIC},
                 {"group", PERMIT_DESCRIBE_GROUP}};

    for (size_t i = 0; i < ARRAY_LEN(named); i++)
        if (strcmp(label, named[i].label) == 0)
            return caller_may(caller, named[i].permission, bytes_str(value));
    return true;
}

void metrics_write(struct server *server, const struct http_caller *caller, bool older,
                   struct buf *text)
{
    struct backend *backend = server_home(server);
    struct hosted_job **jobs;
    struct prometheus s;

    prometheus_init(&s);
    if (caller->kind != CALLER_TOKEN && !caller_sees_all(caller)) { // a token's scope covers all
        s.shows = may_see_label;
        s.arg = caller;
    }
    put_snapshot(&s, server);
    size_t n = server_jobs_lock(server, &jobs);
    for (size_t i = 0; i < n; i++)
        if (hosted_job_engine(jobs[i]) != NULL)
            put_open_job(&s, jobs[i]);
    server_jobs_unlock(server);
    put_http(&s, server_http(server));
    backend->ops->metrics(backend, &s);
    prometheus_end(&s, backend->broker != NULL ? METRICS_OF_BROKER : METRICS_OF_EXTERNAL, older,
                   text);
}
