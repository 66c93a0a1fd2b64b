// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/monitor.h"

#include <math.h>

#include "runtime/auth/jwt_verifier.h"
#include "runtime/io/lease.h"
#include "runtime/jobs/actions/sink_backlog.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/server/certificates.h"
#include "runtime/server/listeners.h"
#include "runtime/server/monitor/service_problems.h"
#include "runtime/server/monitor/shard_status.h"
#include "runtime/server/peers.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/broker/storage/retention_holds.h"
#include "runtime/broker/traffic_stats.h"
#include "runtime/engine/job_counters.h"
#include "runtime/server/monitor/node_snapshot.h"
#include "runtime/server/erasure/purge_task.h"

enum { RATE_MS_MIN = 750, DISK_DAYS_MAX = 3650 };

// What the monitor remembers about a job between two snapshots, to compute rates and idle times.
struct job_tracker {
    int64_t rated_ms, rated_in,
        rated_out; // time and record counts when rates were last computed
    double in_per_s, out_per_s;
    int64_t records_in, late;        // the job's counters in the previous snapshot
    int64_t sampled_in, sampled_out; // the record counts in the last sample of the history
    int64_t total_in, total_out;     // in shard 0: the sums of the increases in all shards
    int64_t read_ms, caught_up_ms, late_ms;
    struct histogram_counts steps, sampled_steps; // commit duration histograms: now and 5 s ago
};

extern const struct server_part part_monitor;

// --- refreshing the snapshot ---

static struct job_tracker *tracker_of(struct monitor *m, const char *file, int shard)
{
    struct bytes key = bytes_str(arena_printf(&m->arena, "%d %s", shard, file));
    struct job_tracker *t = hashmap_get(&m->trackers, key);

    if (t == NULL) {
        t = heap_alloc(sizeof *t);
        *t = (struct job_tracker){.rated_ms = m->started_ms, .caught_up_ms = m->snapshot.now};
        (void)hashmap_put(&m->trackers, key, t);
    }
    return t;
}

// Returns a counter's increase. A job's counters restart from 0 when it is reloaded.
static int64_t increase(int64_t *before, int64_t total)
{
    int64_t rise = total >= *before ? total - *before : total;

    *before = total;
    return rise;
}

// Returns a counter's rate per second.
static double rate_of(int64_t *before, int64_t total, int64_t ms)
{
    return round((double)increase(before, total) * 1e4 / (double)ms) / 10;
}

static void tracker_update(struct job_tracker *t, const struct job_status *s, int64_t now,
                           int64_t mono_ms)
{
    if (mono_ms - t->rated_ms >= RATE_MS_MIN) {
        t->in_per_s = rate_of(&t->rated_in, s->records_in, mono_ms - t->rated_ms);
        t->out_per_s = rate_of(&t->rated_out, s->records_out, mono_ms - t->rated_ms);
        t->rated_ms = mono_ms;
    }
    if (s->records_in != t->records_in && s->records_in > 0)
        t->read_ms = now;
    if (s->lag == 0)
        t->caught_up_ms = now;
    if (s->late_checked != t->late && s->late_why[0] != 0) // ignores those of earlier runs
        t->late_ms = now;
    t->records_in = s->records_in;
    t->late = s->late_checked;
}

static void refresh_job(struct monitor *m, struct hosted_job *j, struct job_snapshot *f)
{
    const struct job_sample *sample = slow_stats_job(&m->sample, j->file, j->shard);
    struct job_tracker *t = tracker_of(m, j->file, j->shard);
    struct buf fields = BUF_EMPTY;
    struct err why;

    f->name = arena_strdup(&m->arena, hosted_job_name(j));
    f->file = arena_strdup(&m->arena, j->file);
    f->unswitched = j->note[0] == 0 && rebuild_is_stuck(j->rebuild, &why);
    f->note = arena_strdup(&m->arena, f->unswitched ? why.text : j->note);
    f->version = j->plan != NULL ? j->plan->version : 0;
    f->has_old_health = j->plan != NULL && !plan_follows(j->plan, RULE_SERVICE_HEALTH);
    f->shard = j->plan != NULL ? j->plan->shard : (struct plan_shard){j->shard, 1};
    f->instance = arena_strdup(&m->arena, hosted_job_instance(j));
    f->replicated = server_replication_status(m->server, j, &f->replication);
    f->keeps_copy = server_settings(m->server)->replication.standby;
    hosted_job_read(j, &f->status);
    purge_problem(m->server, j, f->purge_why);
    hosted_job_members(j, &f->status, &fields);
    f->members = arena_move(&m->arena, &fields);
    f->sinks = sink_backlog_of_job(j, &m->arena);
    tracker_update(t, &f->status, m->snapshot.now, clock_mono_ms(clock_system()));
    if (hosted_job_engine(j) != NULL)
        t->steps = histogram_read(&job_counters_of(hosted_job_engine(j))->steps);
    f->in_per_s = t->in_per_s;
    f->out_per_s = t->out_per_s;
    f->read_ms = t->read_ms;
    f->caught_up_ms = t->caught_up_ms;
    f->late_ms = t->late_ms;
    f->lag_grows = timeseries_grows(&m->history, TIMESERIES_LAG, f->name);
    f->outdated = sample != NULL && sample->outdated && sample->loaded == j->loaded;
    f->parked_cost = sample != NULL ? sample->parked_cost : NULL;
    f->views = sample != NULL ? sample->views : NULL;
    f->wal = sample != NULL ? sample->wal : (struct held_wal){0};
    f->partial = sample != NULL && sample->partial.why != NULL ? &sample->partial : NULL;
    if (sample != NULL && f->status.outbox_waiting > 0) {
        f->outbox_ms = sample->outbox_ms;
        f->outbox_age_ms = sample->outbox_age_ms;
        f->outbox = sample->outbox;
        f->n_outbox = sample->n_outbox;
    }
}

static void refresh_jobs(struct monitor *m)
{
    struct server_snapshot *f = &m->snapshot;
    struct hosted_job **jobs;

    f->n_jobs = server_jobs_lock(m->server, &jobs);
    f->jobs = arena_zalloc(&m->arena, (f->n_jobs + 1) * sizeof *f->jobs);
    for (size_t i = 0; i < f->n_jobs; i++)
        refresh_job(m, jobs[i], &f->jobs[i]);
    server_jobs_unlock(m->server);
    for (size_t i = 0; i < f->n_jobs; i++)
        for (size_t k = 0; k < i; k++)
            f->jobs[i].duplicate =
                f->jobs[i].duplicate || (f->jobs[i].shard.index == f->jobs[k].shard.index &&
                                         strcmp(f->jobs[i].name, f->jobs[k].name) == 0);
    shard_status_collect(m);
}

static void refresh_disk(struct monitor *m)
{
    double loss = timeseries_disk_loss(&m->history);
    struct server_snapshot *f = &m->snapshot;
    struct fs *fs = fs_posix();

    if (fs->space(fs, f->data_dir, &f->disk_total, &f->disk_free, NULL) != 0)
        f->disk_total = f->disk_free = 0;
    if (loss * 86400 * DISK_DAYS_MAX > (double)f->disk_free)
        f->disk_lasts_ms = (int64_t)((double)f->disk_free / loss * 1000);
}

static void refresh_certificates(struct monitor *m, struct tls_identities *all)
{
    enum { CERTIFICATES_MAX = 3 * LISTENERS_MAX };
    struct server_snapshot *f = &m->snapshot;

    if (all == NULL)
        return;
    struct tls_status *list = arena_alloc(&m->arena, CERTIFICATES_MAX * sizeof *list);
    while (f->n_certificates < CERTIFICATES_MAX &&
           tls_identities_status(all, f->n_certificates, &list[f->n_certificates]))
        f->n_certificates++;
    f->certificates = list;
}

static void refresh(struct monitor *m)
{
    const struct server_config *c = server_settings(m->server);
    struct backend *backend = server_home(m->server);
    const struct listener_config *exposed = server_exposed_listener(m->server);
    struct server_snapshot *f = &m->snapshot;

    arena_reset(&m->arena);
    *f = (struct server_snapshot){.now = clock_wall_ms(clock_system()),
                                  .state = server_node_state(m->server),
                                  .address = server_peer_address(m->server),
                                  .data_dir = c->data_dir,
                                  .memory = memory_budget_report(),
                                  .groups = m->groups.groups,
                                  .n_groups = m->groups.n};
    if (exposed != NULL) {
        f->open_host = exposed->host;
        f->open_host_authenticates = exposed->methods != 0;
    }
    if (backend->broker != NULL) {
        broker_storage(backend->broker, &f->storage);
        scrubber_status(backend->broker, &f->scrub);
        f->retention = broker_retention_notes(backend->broker, &m->arena, &f->n_retention);
    }
    f->clock = clock_jump_doubt(clock_jump_of_process());
    f->clock.held |= f->storage.clock.held;
    if (backend->ops->health != NULL)
        backend->ops->health(backend, &f->health);
    f->disk_fault = lease_disk_fault(lease_disk(backend->lease));
    if (backend->cluster != NULL) {
        struct node_snapshot *node = arena_alloc(&m->arena, sizeof *node);

        node_snapshot_take(node, backend->cluster, backend->broker);
        node->lacks_lease = !lease_is_held(backend->lease);
        job_coverage_take(m->server, &m->arena, &node->jobs);
        f->node = node;
    }
    refresh_certificates(m, c->certificates);
    if (server_jwt_verifier(m->server) != NULL)
        f->jwt_keys_problem = jwt_keys_problem(server_jwt_verifier(m->server), &m->arena);
    refresh_disk(m);
    refresh_jobs(m);
}

struct monitor *monitor_lock(struct server *s)
{
    struct monitor *m = server_part(s, &part_monitor);

    pthread_mutex_lock(&m->lock);
    return m;
}

static void check(struct monitor *m)
{
    problems_find(&m->problems, &m->snapshot);
    service_problems_merge(&m->service_problems, &m->problems, &m->snapshot);
    m->checked_ms = clock_mono_ms(clock_system());
}

struct monitor *monitor_recent(struct server *s, int64_t age_ms)
{
    struct monitor *m = monitor_lock(s);

    if (m->checked_ms == 0 || clock_mono_ms(clock_system()) - m->checked_ms >= age_ms) {
        refresh(m);
        check(m);
    }
    return m;
}

struct monitor *monitor_refresh(struct server *s)
{
    return monitor_recent(s, 0);
}

void monitor_unlock(struct monitor *m)
{
    pthread_mutex_unlock(&m->lock);
}

// --- the history ---

// Records the sum of the job's shards in this process.
static void record_job(struct monitor *m, const struct job_snapshot *job, int64_t ms)
{
    struct timeseries *h = &m->history;
    int64_t steps = 0, us = 0, records_in = 0, records_out = 0, lag = 0;
    bool looked = false;

    for (size_t i = 0; i < m->snapshot.n_jobs; i++) {
        const struct job_snapshot *j = &m->snapshot.jobs[i];

        if (j->duplicate || strcmp(j->name, job->name) != 0)
            continue;
        struct job_tracker *t = tracker_of(m, j->file, j->shard.index);
        steps += t->steps.count - t->sampled_steps.count;
        us += t->steps.sum_us - t->sampled_steps.sum_us;
        t->sampled_steps = t->steps;
        // A shard's counters restart when it moves, so the sum is kept apart from them.
        records_in += increase(&t->sampled_in, j->status.records_in);
        records_out += increase(&t->sampled_out, j->status.records_out);
        lag += j->status.looked ? j->status.lag : 0;
        looked = looked || j->status.looked;
    }
    struct job_tracker *first = tracker_of(m, job->file, 0);
    timeseries_add_rate(h, TIMESERIES_IN, job->name, first->total_in += records_in, ms);
    timeseries_add_rate(h, TIMESERIES_OUT, job->name, first->total_out += records_out, ms);
    timeseries_add(h, TIMESERIES_LAG, job->name, looked ? (double)lag : NAN);
    timeseries_add(h, TIMESERIES_STEP, job->name,
                   steps > 0 && us >= 0 ? (double)us / 1000 / (double)steps : NAN);
}

static void record(struct monitor *m)
{
    struct broker *broker = server_home(m->server)->broker;
    int64_t ms = clock_mono_ms(clock_system()) - m->sampled_ms;
    struct timeseries *h = &m->history;
    struct topic_traffic *topics;
    size_t n_topics = broker != NULL ? traffic_topics(broker, &m->arena, &topics) : 0;

    m->sampled_ms += ms;
    timeseries_advance(h, m->slot);
    timeseries_add(h, TIMESERIES_DISK_FREE, "",
                   m->snapshot.disk_total > 0 ? (double)m->snapshot.disk_free : NAN);
    for (size_t i = 0; i < m->snapshot.n_jobs; i++)
        if (!m->snapshot.jobs[i].duplicate && m->snapshot.jobs[i].shard.index == 0)
            record_job(m, &m->snapshot.jobs[i], ms);
    for (size_t i = 0; i < n_topics; i++)
        if (topics[i].counters.appended_records > 0)
            timeseries_add_rate(h, TIMESERIES_TOPIC_IN, topics[i].name,
                                topics[i].counters.appended_records, ms);
    for (size_t i = 0; i < m->groups.n; i++) {
        struct group_snapshot *g = &m->groups.groups[i];
        timeseries_add(h, TIMESERIES_GROUP_LAG, g->name, (double)g->lag);
        g->lag_grows = timeseries_grows(h, TIMESERIES_GROUP_LAG, g->name);
    }
}

// Continues the pass over the groups, and returns whether it is complete. A user who asks for the
// metrics of all groups gets them from every sample.
static bool sample_groups(struct monitor *m)
{
    struct broker *broker = server_home(m->server)->broker;
    size_t limit = server_settings(m->server)->options.all_metrics ? SIZE_MAX : GROUPS_PER_SAMPLE;

    return broker != NULL && group_pass_step(&m->next_groups, broker, limit,
                                             clock_mono_ms(clock_system()) < m->times_until_ms);
}

static void age_readers(struct server *s)
{
    struct hosted_job **jobs;
    size_t n = server_jobs_lock(s, &jobs);

    for (size_t i = 0; i < n; i++)
        reader_pool_age(&jobs[i]->readers);
    server_jobs_unlock(s);
}

// Collects slow_stats. This thread is the only writer of m->sample, so it reads without the lock.
static void take_sample(struct thread_pool_task *task)
{
    struct monitor *m = container_of(task, struct monitor, sampling);
    struct slow_stats sample;

    certificates_reload(m->server);
    age_readers(m->server);
    slow_stats_take(&sample, m->server, &m->sample);
    bool has_groups = sample_groups(m);
    pthread_mutex_lock(&m->lock);
    if (has_groups) {
        group_pass_clear(&m->groups);
        m->groups = m->next_groups;
        m->next_groups = (struct group_pass){0};
    }
    arena_deinit(&m->sample.arena);
    m->sample = sample;
    refresh(m);
    record(m);
    check(m);
    pthread_mutex_unlock(&m->lock);
    m->is_sampling = false;
}

static void load_job_history(struct monitor *m, const char *name, const char *db)
{
    struct past_slot *past;
    size_t n = slow_stats_past(db, m->started_wall_ms, &past);

    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < n; i++) {
        int64_t slot = TIMESERIES_FIRST_SLOT - 1 - past[i].back;
        timeseries_backfill(&m->history, TIMESERIES_IN, name, slot,
                            (double)past[i].records * 1000 / TIMESERIES_EVERY_MS,
                            1.0 / TIMESERIES_PER_MINUTE);
        timeseries_backfill(&m->history, TIMESERIES_STEP, name, slot, past[i].step_ms,
                            1 / (double)past[i].in_minute);
    }
    pthread_mutex_unlock(&m->lock);
    heap_free(past);
}

void monitor_load_history(struct server *s)
{
    struct monitor *m = server_part(s, &part_monitor);
    bool more = !atomic_exchange(&m->history_loaded, true);

    for (size_t i = 0; more; i++) {
        char *name = NULL, *db = NULL;
        struct hosted_job **jobs;

        more = i < server_jobs_lock(s, &jobs);
        if (more && jobs[i]->db != NULL) {
            name = heap_strdup(hosted_job_name(jobs[i]));
            db = heap_strdup(jobs[i]->db);
        }
        server_jobs_unlock(s);
        if (db != NULL)
            load_job_history(m, name, db);
        heap_free(name);
        heap_free(db);
    }
}

// --- lifecycle ---

static void *monitor_start(struct server *s)
{
    struct monitor *m = heap_zalloc(sizeof *m);

    m->server = s;
    m->started_wall_ms = clock_wall_ms(clock_system());
    m->started_ms = m->sampled_ms = clock_mono_ms(clock_system());
    m->slot = TIMESERIES_FIRST_SLOT;
    m->sampling.run = take_sample;
    thread_pool_init(&m->pool, 1);
    pthread_mutex_init(&m->lock, NULL);
    timeseries_init(&m->history);
    hashmap_init(&m->trackers, random_entropy_u64());
    server_peers_report_with(s, shard_status_report);
    return m;
}

static void monitor_tick(void *state)
{
    struct monitor *m = state;
    int64_t slot = TIMESERIES_FIRST_SLOT +
                   (clock_mono_ms(clock_system()) - m->started_ms) / TIMESERIES_EVERY_MS;

    memory_budget_tick();
    if (slot == m->slot || atomic_exchange(&m->is_sampling, true))
        return;
    m->slot = slot;
    thread_pool_submit(&m->pool, &m->sampling);
}

static void monitor_stop(void *state)
{
    struct monitor *m = state;
    void *job_tracker;

    thread_pool_deinit(&m->pool);
    for (size_t i = 0; hashmap_next(&m->trackers, &i, NULL, &job_tracker);)
        heap_free(job_tracker);
    hashmap_deinit(&m->trackers);
    timeseries_deinit(&m->history);
    problems_deinit(&m->problems);
    problems_deinit(&m->service_problems);
    buf_deinit(&m->report);
    group_pass_clear(&m->groups);
    group_pass_clear(&m->next_groups);
    arena_deinit(&m->sample.arena);
    arena_deinit(&m->arena);
    pthread_mutex_destroy(&m->lock);
    heap_free(m);
}

const struct server_part part_monitor = {
    .start = monitor_start, .tick = monitor_tick, .stop = monitor_stop};
