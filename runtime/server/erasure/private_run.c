// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/erasure/private_run.h"

#include "runtime/base/active_diagnostics.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/jobs/erasure/erasure_replay.h"
#include "runtime/jobs/erasure/restore_quarantine.h"
#include "runtime/plan/sinks/topic_pattern.h"
#include "runtime/server/erasure/purge_task.h"
#include "runtime/server/server_internal.h"
#include "runtime/datadir/marker_file.h"

enum { TICK_MS = 20, STALLED_TICKS = 30000 / TICK_MS };

#define WHO "leat restore"

struct private_run {
    struct server *server;
    bool (*wait_for_stop)(int ms);
    bool seeds_cluster;
    struct hashmap changed; // the names of the jobs that have erased, or have read from such a job
    struct hashmap stuck;   // those of upstream jobs that cannot catch up
    const char *job_with_kept_data; // the last job whose purge has kept erased data, or NULL
    struct arena arena;
};

// A slot's job and its index can change in every tick.
static struct hosted_job *find_job(const struct server *s, const char *instance)
{
    for (size_t i = 0; i < s->n_jobs - s->n_hidden; i++)
        if (s->jobs[i]->plan != NULL && strcmp(hosted_job_instance(s->jobs[i]), instance) == 0)
            return s->jobs[i];
    return NULL;
}

// Waits until the job has read and published everything, and is neither rebuilt nor purged.
static int await_job(struct private_run *r, const char *instance, struct err *e)
{
    for (int64_t stalled = 0, lag = 0;;) {
        struct job_status s;
        char problem[ERR_TEXT_MAX];

        if (r->wait_for_stop(TICK_MS))
            return err_set(e, LEAT_ECANCELED, "the server is stopping");
        server_tick(r->server);

        struct hosted_job *j = find_job(r->server, instance);
        if (j == NULL)
            return err_set(e, LEAT_ESTOPPED,
                           "it is retired, or its file is missing or does not load");
        hosted_job_read(j, &s);
        purge_problem(r->server, j, problem);
        if (!j->purging && rebuild_is_advancing(j->rebuild))
            continue;
        if (s.state == JOB_RUNNING && s.looked && s.lag == 0 && s.outbox_waiting == 0 &&
            !j->purging && j->fallback == NULL)
            return 0;
        bool is_blocked =
            s.state != JOB_RUNNING || s.why[0] != 0 || s.hold.why[0] != 0 || problem[0] != 0;
        stalled = is_blocked && s.lag >= lag ? stalled + 1 : 0;
        lag = s.lag;
        if (s.state == JOB_STOPPED || stalled > STALLED_TICKS)
            return err_set(e, LEAT_ESTOPPED, "%s",
                           problem[0] != 0 ? problem
                           : s.why[0] != 0 ? s.why
                                           : s.hold.why);
    }
}

static bool publishes(const struct plan *p, const char *topic)
{
    for (int i = 0; p != NULL && topic != NULL && i < p->n_nodes; i++)
        if (plan_node_publishes(&p->nodes[i], topic))
            return true;
    return false;
}

static bool reads_from(const struct plan *reader, const struct plan *writer)
{
    for (const struct plan_node *in = reader->nodes; in < reader->nodes + reader->n_nodes; in++)
        if (in->kind == NODE_SOURCE && publishes(writer, in->source.topic))
            return true;
    return false;
}

static bool has_senders(const struct server *s, const struct plan *p)
{
    for (size_t i = 0; i < s->n_jobs && plan_commands(p) != NULL; i++)
        if (publishes(s->jobs[i]->plan, plan_commands(p)->commands_topic))
            return true;
    return false;
}

// Returns a job that this one reads from, and that is neither in `seen` nor stuck; or NULL.
static const struct hosted_job *next_upstream(const struct private_run *r, const char *instance,
                                              const struct hashmap *seen)
{
    const struct hosted_job *reader = find_job(r->server, instance);

    for (size_t i = 0; reader != NULL && i < r->server->n_jobs - r->server->n_hidden; i++) {
        const struct hosted_job *j = r->server->jobs[i];
        struct bytes name = bytes_str(hosted_job_instance(j));

        if (reads_from(reader->plan, j->plan) && hashmap_get(seen, name) == NULL &&
            hashmap_get(&r->stuck, name) == NULL)
            return j;
    }
    return NULL;
}

// Starts the jobs that feed this one, directly or not, and waits for them. What they have yet to
// send would otherwise arrive after the erasures.
static int await_upstream(struct private_run *r, const char *instance, struct hashmap *seen,
                          struct err *e)
{
    int rc = 0;

    (void)hashmap_put(seen, bytes_str(instance), r);
    for (const struct hosted_job *j = NULL;
         rc == 0 && (j = next_upstream(r, instance, seen)) != NULL;) {
        const char *name = arena_strdup(&r->arena, hosted_job_instance(j));
        struct err why = {0};

        rc = server_start_jobs(r->server, arena_strdup(&r->arena, hosted_job_name(j)), e);
        if (rc == 0)
            rc = await_upstream(r, name, seen, e);
        if (rc != 0 || await_job(r, name, &why) == 0)
            continue;
        if (why.code == LEAT_ECANCELED)
            return why.code;
        (void)hashmap_put(&r->stuck, bytes_str(name), r);
        warn_job(CODE("erased-data-remains"), name,
                 "this job cannot catch up (%s), and may later send erased data to job %s: erase "
                 "those entities again",
                 why.text, instance);
    }
    return rc;
}

static int catch_up(struct private_run *r, const char *job, struct err *e)
{
    struct hashmap seen = {0};
    int rc = await_job(r, job, e);

    if (rc == 0)
        rc = await_upstream(r, job, &seen, e);
    hashmap_deinit(&seen);
    return rc == 0 ? await_job(r, job, e) : rc;
}

static int send_erasures(struct private_run *r, const char *job, struct erasure_replay *replay,
                         struct err *e)
{
    struct server *s = r->server;
    int rc = 0;

    ASSERT(s->config.is_private); // invariant 12
    replay->has_senders = has_senders(s, find_job(s, job)->plan);
    while (rc == 0 && replay->next < replay->list.n) {
        rc = erasure_replay_send(replay, find_job(s, job), s->backend->broker, e);
        (void)failpoint("purge_restore_sent");
        if (rc == 0)
            rc = catch_up(r, job, e);
    }
    if (rc == 0 && replay->has_senders && replay->offsets.n > 0)
        warn_job(CODE("erasure-repeated"), job,
                 "the restored erasures have happened again. A saga that had caused one of them "
                 "after a deadline will send that command once more: make sure that `decide` "
                 "rejects it for an erased entity");
    return rc;
}

static int pause_sink(struct hosted_job *j, const char *sink, struct err *e)
{
    static const char reason[] = "its restored queue may have erased data and repeats";
    struct decision d = {.kind = DECISION_RULING,
                         .ruling = {.kind = RULING_SINK_PAUSE,
                                    .topic = bytes_str(sink),
                                    .reason = bytes_str(reason),
                                    .who = BYTES_LIT(WHO),
                                    .from = RULING_FROM_HERE}};

    warn_job(CODE("sink-blocked"), hosted_job_instance(j),
             "sink %s is paused, because %s: send it with `leat outbox resume`, or discard it with "
             "`leat outbox drop`, and purge again",
             sink, reason);
    return job_submit_actions(j, &d, 1, e);
}

// Pauses the sinks with deliveries. A search would miss derived values, and downstream jobs.
static int pause_sinks(struct hosted_job *j, struct err *e)
{
    size_t n = 0;
    struct sink_status *all = j != NULL && hosted_job_engine(j) != NULL
                                  ? job_sink_status(hosted_job_engine(j), &n)
                                  : NULL;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        if (all[i].queued > 0 && !fail_switch("restore_sends_erased"))
            rc = pause_sink(j, all[i].name, e);
    heap_free(all);
    return rc;
}

// Deliveries are paused. The other kinds are reported whether or not they have an erased value.
static bool prevents_start(const struct purge_line *l)
{
    return l->outcome == PURGE_KEPT && strcmp(l->kind, "deliveries") != 0 &&
           strcmp(l->kind, "deleted_keys") != 0 &&
           !bytes_starts(bytes_str(l->kind), BYTES_LIT("spool"));
}

// Returns LEAT_EEXISTS if clients could read what the purge has left.
static int check_purge_report(struct server *s, struct hosted_job *j, struct err *e)
{
    struct purge_state state = {0};
    int rc = purge_read(s, j, NULL, &state, e);

    if (rc == 0 && state.stage != PURGE_DONE)
        rc = err_set(e, LEAT_ESTOPPED, "the purge has failed: %s", state.error);
    for (size_t i = 0; i < state.report.n; i++) {
        const struct purge_line *l = &state.report.lines[i];

        if (l->outcome == PURGE_REMOVED ||
            (l->outcome == PURGE_OUTSIDE && strcmp(l->kind, "possible_copy") != 0))
            continue;
        warn_job(CODE("erased-data-remains"), j->plan->job, "not purged: %s %s%s%s. %s", l->kind,
                 l->name, l->items.n > 0 ? ", such as " : "",
                 l->items.n > 0 ? (const char *)l->items.p : "",
                 l->advice != NULL ? l->advice : "");
        if (rc == 0 && prevents_start(l))
            rc = err_set(e, LEAT_EEXISTS, "it keeps erased data in %s %s", l->kind, l->name);
    }
    // Those who may read the status need not be allowed to see these names.
    active_diagnostics_forget_texts(j->plan->job);
    purge_report_deinit(&state.report);
    return rc;
}

static int purge(struct private_run *r, const char *job, struct erasure_page absent, struct err *e)
{
    const struct purge_request request = {.by = WHO,
                                          .absent = absent,
                                          .reason = "a backup was restored",
                                          .through = INT64_MAX,
                                          .commands_end = INT64_MAX};
    int rc = purge_begin(r->server, find_job(r->server, job), &request, e);

    if (rc == 0)
        rc = await_job(r, job, e);
    // The purge may have replaced the reason of a pause.
    if (rc == 0)
        rc = pause_sinks(find_job(r->server, job), e);
    return rc == 0 ? check_purge_report(r->server, find_job(r->server, job), e) : rc;
}

static int apply_list(struct private_run *r, const char *job, struct erasure_replay *replay,
                      struct err *e)
{
    struct server *s = r->server;
    int rc = erasure_list_load(
        &replay->list, arena_printf(&r->arena, PATH_JOB_ERASURES, s->config.data_dir, job), e);

    trace_job(TRACE_INFO, job, "applying %lld restored erasure%s before the ports open",
              COUNTED((int64_t)replay->list.n));
    if (rc == 0)
        rc = server_start_jobs(s, job, e);
    if (rc == 0)
        rc = catch_up(r, job, e);
    if (rc == 0 && replay->list.n == 0) // it only has to read another job's erasures
        return pause_sinks(find_job(s, job), e);
    if (rc == 0)
        rc = send_erasures(r, job, replay, e);
    if (rc == 0)
        rc = erasure_replay_finish(replay, find_job(s, job), e);
    if (rc == 0 && replay->applied.n > 0)
        rc = marker_write(arena_printf(&r->arena, PATH_APPLIED_ERASURES, s->config.data_dir, job),
                          arena_printf(&r->arena, "%zu", replay->applied.n), e);
    (void)failpoint("purge_restore_applied");
    if (rc == 0)
        rc = purge(r, job, replay->absent, e);
    // The event log has the other erasures now. A purge could not rewrite the file on a follower.
    replay->applied.n = r->seeds_cluster ? 0 : replay->applied.n;
    if (rc == 0)
        rc = erasure_list_store(&replay->applied, s->config.data_dir, e);
    (void)failpoint("purge_restore_purged");
    return rc;
}

static int erase_job(struct private_run *r, const char *job, struct err *e)
{
    struct erasure_replay replay = {.absent_arena = &r->arena};
    struct err why = {0};
    int rc = apply_list(r, job, &replay, &why);

    erasure_replay_deinit(&replay);
    (void)hashmap_put(&r->changed, bytes_str(job), r);
    if (rc == 0 || rc == LEAT_ECANCELED)
        return rc;
    trace_job(TRACE_ERROR, job, "the restored erasures cannot be completed: %s", why.text);
    if (rc == LEAT_EEXISTS) { // other work comes first, so that --serve-unerased skips nothing
        r->job_with_kept_data = job;
        return 0;
    }
    return err_set(
        e, LEAT_ESTOPPED,
        "nothing is served, because job %s may have erased data; see the line above. Fix "
        "its file, or decide what `leat restore --finish` lists, and start again. To "
        "serve the data as it is, run `leat restore --serve-unerased --job %s`",
        job, job);
}

// --- the order of the jobs ---

// Tests whether the job reads from another one that has changed, or else from one that is yet to.
static bool has_upstream(const struct private_run *r, const struct hosted_job *j, bool is_changed)
{
    const struct server *s = r->server;

    for (size_t i = 0; i < s->n_jobs && j != NULL && j->plan != NULL; i++) {
        const struct plan *p = s->jobs[i]->plan;

        if (p != NULL && s->jobs[i] != j && reads_from(j->plan, p) &&
            is_changed == (hashmap_get(&r->changed, bytes_str(plan_instance(p))) != NULL) &&
            (is_changed || restore_quarantine_is_set(s->config.data_dir, p->job)))
            return true;
    }
    return false;
}

// Returns a quarantined job that has yet to erase, or NULL. It prefers one that reads from no such
// job.
static const char *next_quarantined(const struct private_run *r, const char **jobs)
{
    const char *next = NULL;

    for (; *jobs != NULL; jobs++)
        if (restore_quarantine_is_set(r->server->config.data_dir, *jobs) &&
            hashmap_get(&r->changed, bytes_str(*jobs)) == NULL &&
            (next == NULL || !has_upstream(r, find_job(r->server, *jobs), false)))
            next = *jobs;
    return next;
}

static const char *next_downstream(struct private_run *r)
{
    for (size_t i = 0; i < r->server->n_jobs - r->server->n_hidden; i++) {
        const struct hosted_job *j = r->server->jobs[i];

        if (hashmap_get(&r->changed, bytes_str(hosted_job_instance(j))) == NULL &&
            has_upstream(r, j, true))
            return arena_strdup(&r->arena, hosted_job_instance(j));
    }
    return NULL;
}

// Lets the downstream jobs delete their own rows.
static int update_downstream(struct private_run *r, struct err *e)
{
    int rc = server_start_jobs(r->server, NULL, e);

    for (const char *job = NULL; rc == 0 && (job = next_downstream(r)) != NULL;) {
        struct err why = {0};

        if (await_job(r, job, &why) == LEAT_ECANCELED)
            return LEAT_ECANCELED;
        (void)hashmap_put(&r->changed, bytes_str(job), r);
        if (why.code != 0)
            return err_set(
                e, LEAT_ESTOPPED,
                "nothing is served, because job %s cannot read the erasures (%.200s). Fix that, or "
                "start "
                "without it. To serve its data as it is, run `leat restore --serve-unerased`",
                job, why.text);
        warn_job(CODE("erased-data-remains"), job,
                 "this job may have erased data from its input: check its rows, and run `leat "
                 "purge` on it");
        rc = pause_sinks(find_job(r->server, job), e);
    }
    return rc;
}

static int run_jobs(struct private_run *r, struct err *e)
{
    const char *data_dir = r->server->config.data_dir;
    const char **jobs = job_names(data_dir, &r->arena), *lost;
    int rc = restore_quarantine_find_lost(data_dir, NULL, &r->arena, &lost, e);

    if (rc == 0 && lost != NULL)
        return err_set(e, LEAT_ESTOPPED,
                       "nothing is served, because the restored list of erasures of job %s has "
                       "been deleted. Restore again with --erasures FILE. To serve the data as it "
                       "is, run `leat restore --serve-unerased --job %s`",
                       lost, lost);
    for (const char *job = NULL; rc == 0 && (job = next_quarantined(r, jobs)) != NULL;)
        rc = erase_job(r, job, e);
    if (rc == 0)
        rc = update_downstream(r, e);
    for (; rc == 0 && *jobs != NULL; jobs++) // one may read from a job that came after it
        if (restore_quarantine_is_set(data_dir, *jobs))
            rc = err_wrap(e, await_job(r, *jobs, e), "job %s", *jobs);
    if (rc == 0 && r->job_with_kept_data != NULL)
        return err_set(
            e, LEAT_ESTOPPED,
            "the erasures are applied and purged, but job %s keeps what the lines "
            "above name, so nothing is served. If that is intended, or someone else's data, "
            "run `leat restore --serve-unerased`; otherwise fix the job. Then start again",
            r->job_with_kept_data);
    return rc == 0 ? restore_quarantine_end(data_dir, NULL, e) : rc;
}

int private_run_erase(const struct server_config *c, bool (*wait_for_stop)(int ms), struct err *e)
{
    struct private_run r = {.wait_for_stop = wait_for_stop, .seeds_cluster = c->nodes.n_peers > 0};
    struct server_config alone = *c;

    if (!datadir_is_held(fs_posix(), c->data_dir))
        return 0;
    alone.is_private = alone.durable = true;
    alone.replication.enabled = alone.holds_level = false;
    alone.kafka.n = 0;
    alone.nodes.n_peers = 0;
    int rc = server_start(&r.server, &alone, e);
    if (rc == 0)
        rc = run_jobs(&r, e);
    server_stop(r.server);
    hashmap_deinit(&r.changed);
    hashmap_deinit(&r.stuck);
    arena_deinit(&r.arena);
    return rc;
}
