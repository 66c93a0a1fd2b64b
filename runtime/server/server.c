// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/server.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "runtime/auth/audit_queue.h"
#include "runtime/cluster/cluster.h"
#include "runtime/datadir/admin.h"
#include "runtime/io/file.h"
#include "runtime/io/tls.h"
#include "runtime/jobs/stored_edition.h"
#include "runtime/server/access/key_fetcher.h"
#include "runtime/server/certificates.h"
#include "runtime/datadir/datadir.h"
#include "runtime/server/deploy/automatic.h"
#include "runtime/server/deploy/deployment_record.h"
#include "runtime/base/failpoint.h"
#include "runtime/io/privileges.h"
#include "runtime/jobs/parallel_load.h"
#include "runtime/jobs/unused_param_check.h"
#include "runtime/server/first_start.h"
#include "runtime/server/monitor/id_reuse.h"
#include "runtime/server/level_control.h"
#include "runtime/server/erasure/purge_stages.h"
#include "runtime/server/registry/schema_change_job_impact.h"
#include "runtime/jobs/job_subjects.h"
#include "runtime/server/registry/embedded_schema_registry.h"
#include "runtime/server/registry/leader_catalog.h"
#include "runtime/server/registry/schema_record_validator.h"
#include "runtime/server/failover/failover.h"
#include "runtime/server/listeners.h"
#include "runtime/server/peers.h"
#include "runtime/server/deploy/shard_votes.h"
#include "runtime/server/audit_writer.h"
#include "runtime/server/server_hardening.h"
#include "runtime/server/server_internal.h"
#include "runtime/server/startup_port.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/heap.h"

// A function that waits for the main thread.
struct errand {
    struct link link;
    int (*f)(struct server *s, void *arg, struct err *e);
    void *arg;
    struct err *e;
    int rc;
    bool done;
};

// Each shard has its place. A running job has its routes in place.
static bool server_is_sound(const struct server *s)
{
    size_t n = 0;

    for (const struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        for (int i = 0; i < job->n_shards; i++, n++) {
            const struct hosted_job *j = s->jobs[job->shards[i].slot];
            if (j->shard != i || (j->state == HOSTED_RUNNING && !j->routed && s->has_started))
                return false;
        }
    }
    return n == s->n_jobs;
}

// --- parts and errands ---

static int start_parts(struct server *s, struct err *e)
{
    size_t n = 0;

    (void)e;
    while (s->config.api->parts[n] != NULL)
        n++;
    s->parts = heap_zalloc((n + 1) * sizeof *s->parts);
    for (; s->n_parts < n; s->n_parts++)
        s->parts[s->n_parts] = s->config.api->parts[s->n_parts]->start(s);
    return 0;
}

void *server_part(struct server *s, const struct server_part *part)
{
    size_t i = 0;

    while (i < s->n_parts && s->config.api->parts[i] != part)
        i++;
    ASSERT(i < s->n_parts);
    return s->parts[i];
}

static void on_committed(void *listener, const char *job)
{
    struct server *s = listener;

    http_job_moved(s->http, job);
    pthread_mutex_lock(&s->calls_lock);
    for (size_t i = 0; i < s->n_parts && !s->stopping; i++)
        if (s->config.api->parts[i]->committed != NULL)
            s->config.api->parts[i]->committed(s->parts[i], job);
    pthread_mutex_unlock(&s->calls_lock);
}

static void tell_replaced(struct server *s, const char *job)
{
    for (size_t i = 0; i < s->n_parts; i++)
        if (s->config.api->parts[i]->replaced != NULL)
            s->config.api->parts[i]->replaced(s->parts[i], job);
}

int server_on_main(struct server *s, int (*f)(struct server *s, void *arg, struct err *e),
                   void *arg, struct err *e)
{
    struct errand errand = {.f = f, .arg = arg, .e = e};

    pthread_mutex_lock(&s->calls_lock);
    list_push(&s->main_calls, &errand.link);
    while (!errand.done && !s->stopping)
        pthread_cond_wait(&s->call_done, &s->calls_lock);
    list_remove(&errand.link);
    pthread_mutex_unlock(&s->calls_lock);
    return errand.done ? errand.rc : err_set(e, LEAT_ECLOSED, "the server is stopping");
}

// Errands that come meanwhile wait for the next tick, so that signals are obeyed in between.
static void run_errands(struct server *s)
{
    struct link ready, *l;

    pthread_mutex_lock(&s->calls_lock);
    list_take(&s->main_calls, &ready);
    while ((l = list_pop(&ready)) != NULL) {
        struct errand *errand = container_of(l, struct errand, link);
        pthread_mutex_unlock(&s->calls_lock);
        errand->rc = errand->f(s, errand->arg, errand->e);
        job_roster_tick(s); // the caller's next request finds a job that has come or gone
        pthread_mutex_lock(&s->calls_lock);
        errand->done = true;
        pthread_cond_broadcast(&s->call_done);
    }
    pthread_mutex_unlock(&s->calls_lock);
}

// --- start, step by step ---

struct job_host server_host(struct server *s)
{
    return (struct job_host){.data_dir = s->config.data_dir,
                             .home = s->backend,
                             .catalog = server_catalog(s),
                             .sinks = s->config.script.sinks,
                             .gate = &s->gate,
                             .from_now = s->config.from_now,
                             .drop = s->config.drop,
                             .second_core = s->config.second_core,
                             .replicates = s->config.replication.enabled,
                             .defers_schemas = s->leader_catalog != NULL,
                             .mutes_sinks = s->config.is_private,
                             .committed = on_committed,
                             .listener = s};
}

// Another job of that name would use the same files; of one outbox, it would take the rows away.
static int check_others(const struct server *s, const struct hosted_job *j, size_t except,
                        struct err *e)
{
    int rc = server_check_shards(s, except, j, e);

    if (rc == 0)
        rc = failover_check_job(s, except, j, e);
    for (size_t i = 0; i < s->n_jobs && rc == 0; i++) {
        if (i == except || s->jobs[i]->plan == NULL || s->jobs[i]->shard != j->shard)
            continue;
        if (strcmp(plan_instance(s->jobs[i]->plan), plan_instance(j->plan)) == 0)
            return err_set(e, LEAT_EEXISTS, "%s and %s are both named job \"%s\"", s->jobs[i]->file,
                           j->file, j->plan->job);
        if (i >= s->n_jobs - s->n_hidden)
            continue;
        rc = outbox_sources_check(j->plan, s->jobs[i]->plan, e);
        if (rc == 0)
            rc = job_subjects_check_pair(j->plan, s->jobs[i]->plan, e);
    }
    return rc;
}

// A slip in a file's name must not leave a data folder behind.
static int find_jobs(struct server *s, struct err *e)
{
    for (size_t i = 0; i < s->config.n_jobs; i++)
        if (access(s->config.job_files[i], F_OK) != 0 && errno == ENOENT)
            return err_errno(e, errno, "cannot open %s", s->config.job_files[i]);
    return 0;
}

static int load_jobs(struct server *s, struct err *e)
{
    struct job_host host = server_host(s);
    struct job_load *loads =
        parallel_load_run(s->config.job_files, s->config.n_jobs, &s->config.script, &host);
    int n_failed = 0, fatal = 0;

    s->jobs = heap_zalloc((s->config.n_jobs + 1) * sizeof *s->jobs);
    for (size_t i = 0; i < s->config.n_jobs; i++) {
        struct hosted_job *j = s->jobs[i] = loads[i].job;
        struct err *why = &loads[i].why;
        bool loaded = loads[i].rc == 0 || failover_load_outline(s, j, why);
        int rc = loaded ? check_others(s, j, i, why) : loads[i].rc;

        s->n_jobs++;
        if (rc == 0 || fatal != 0)
            continue;
        n_failed++; // what those ask for is not known
        if (rc == LEAT_ENOTFOUND || s->config.all_or_none) {
            *e = *why;
            fatal = rc;
        } else {
            hosted_job_failed(j, why);
        }
    }
    heap_free(loads);
    int rc = n_failed == 0 ? job_params_fit(&s->config.script, e) : fatal;
    return rc == 0 ? server_load_shards(s, e) : rc;
}

static int open_home(struct server *s, struct err *e)
{
    if (s->config.cluster != NULL)
        return backend_open_external(&s->backend, &s->config, e);
    if (s->config.nodes.n_peers == 0)
        return backend_open_embedded(&s->backend, &s->config, e);
    s->startup_port = startup_port_open(&s->config);
    int rc = server_peers_open(s, e);
    return rc == 0 ? backend_open_cluster(&s->backend, &s->config, server_peer_port(s), e) : rc;
}

static int open_registry(struct server *s, struct err *e)
{
    int rc = embedded_registry_open(&s->registry, &s->config, s->backend->broker, e);

    registry_set_readers(s->registry->registry, (struct registry_readers){impact_check_readers, s});
    if (rc == 0 && s->config.other_registry != NULL)
        rc = remote_registry_open(&s->remote_registry, s->config.other_registry, e);
    if (rc != 0)
        return rc;
    s->config.script.catalog = s->config.other_registry != NULL
                                   ? s->remote_registry.catalog
                                   : registry_catalog(server_registry(s));
    if (s->backend->cluster != NULL && s->config.other_registry == NULL)
        s->config.script.catalog = s->leader_catalog =
            leader_catalog_new(server_catalog(s), s->backend->logs, server_peer_port(s));
    if (s->backend->broker != NULL) {
        s->validator = validator_new(server_catalog(s), server_registry(s));
        broker_set_validation_hook(s->backend->broker, s->validator);
    }
    return 0;
}

static int start_home(struct server *s, struct err *e)
{
    int rc = server_check_permission_names(s, e);

    deploy_name_jobs(s);
    if (rc == 0)
        rc = server_open_audit(s, e);
    if (rc == 0)
        rc = s->backend->ops->start(s->backend, e);
    if (rc == 0)
        rc = audit_writer_start(s->audit_writer, e);
    return rc == 0 && s->peers == NULL ? server_peers_open(s, e) : rc;
}

int server_start_jobs(struct server *s, const char *only, struct err *e)
{
    struct job_host host = server_host(s);

    for (size_t i = 0; i < s->n_jobs; i++) {
        struct err why = {0};
        if (s->jobs[i]->state != HOSTED_IDLE ||
            (only != NULL && strcmp(only, hosted_job_name(s->jobs[i])) != 0))
            continue;
        if (failover_wants(s, i, s->jobs[i])) {
            (void)!failover_add(s, i, s->jobs[i], &why); // a failure is the job's status
            continue;
        }
        if (job_roster_start_overridden(s, i))
            continue;
        server_audit_job(s, i, "StartJob");
        struct err question = {0};
        int rc = automatic_open(s, i, &question, &why);
        rc = rc == 0 ? deploy_open(s, i, &why) : rc;
        struct hosted_job *j = s->jobs[i];
        if (rc == 0 && question.code != 0) {
            trace_job(TRACE_ERROR, hosted_job_instance(j), "not reloaded: %s", question.text);
            server_note_shard(s, i, &question);
        }
        if (rc != 0)
            hosted_job_failed(j, &why);
        if (rc == 0 && deployed_shard_start_or_fail(j, &host)) {
            deployment_record_try(s, i, &(struct submission){.is_stored = question.code != 0});
            continue;
        }
        if (s->config.all_or_none)
            return err_set(e, LEAT_ESTOPPED, "a job has not started; see the line above");
    }
    if (s->failover != NULL)
        failover_log_removed(s);
    return 0;
}

static int start_jobs(struct server *s, struct err *e)
{
    return server_start_jobs(s, NULL, e);
}

// A job whose queries cannot be reached would look as if it ran.
void server_add_routes(struct server *s, struct hosted_job *j)
{
    struct err e = {0};

    if (j->routed ||
        (j->state != HOSTED_RUNNING && j->state != HOSTED_QUERIES_ONLY && !j->placeholder))
        return;
    if (http_check_job(s->http, hosted_job_face(j), NULL, &e) == 0) {
        http_replace_job(s->http, NULL, hosted_job_face(j));
        j->routed = true;
        return;
    }
    hosted_job_end(j);
    hosted_job_failed(j, &e);
}

static struct http_server *make_http(struct server *s)
{
    struct http_config h = {.listeners = &s->config.http,
                            .hosts = s->config.http_hosts,
                            .n_hosts = s->config.n_http_hosts,
                            .origins = s->config.options.http_origins,
                            .n_origins = s->config.options.n_http_origins,
                            .token = s->token,
                            .audit = s->config.audit,
                            .jwt = s->jwt_keys.verifier,
                            .routes = s->config.api->routes,
                            .live = s->config.api->live,
                            .no_console = s->config.options.no_console,
                            .spool_dir = s->config.data_dir,
                            .app = s};

    return http_new(&h);
}

static int open_http(struct server *s, struct err *e)
{
    if (key_fetcher_start(&s->jwt_keys, e) != 0)
        return LEAT_EUSAGE;
    if (s->backend->broker != NULL)
        http_logins_of_broker(s->http, s->backend->broker);
    else if (http_logins_of_file(&s->logins, s->http, &s->config.auth, e) != 0)
        return LEAT_EUSAGE;
    if (s->backend->cluster != NULL)
        http_logins_share_sessions(s->http, s->backend->broker);
    for (size_t i = 0; i < s->n_jobs; i++)
        server_add_routes(s, s->jobs[i]);
    job_roster_tick(s);
    startup_port_close(&s->startup_port);
    return http_start(s->http, e);
}

static int open_registry_port(struct server *s, struct err *e)
{
    return embedded_registry_listen(s->registry, &s->config, s->http, e);
}

static int announce(struct server *s, struct err *e)
{
    int rc = privileges_settle(e); // every port is bound

    s->has_started = true;
    id_reuse_warn_at_start(s);
    last_known_time_tick(&s->known_time);
    stored_diagnostics_save(&s->diagnostics);
    first_start_finish(s, s->is_from_unnamed_release);
    server_log_listeners(s);
    node_role_announce(s);
    return rc != 0 ? rc : server_write_admin(s, e);
}

// One that a killed server has left says what is not so.
static int remove_ready_file(struct server *s, struct err *e)
{
    if (s->config.ready_file == NULL || unlink(s->config.ready_file) == 0 || errno == ENOENT)
        return 0;
    return err_errno(e, errno, "--ready-file %s", s->config.ready_file);
}

// Written beside and renamed, so that who waits for it reads it whole.
static int write_ready_file(struct server *s, struct err *e)
{
    const char *path = s->config.ready_file;
    struct buf text = BUF_EMPTY;

    if (path == NULL)
        return 0;
    char *beside = heap_printf("%s.new", path);
    buf_printf(&text, "kafka=%s\nhttp=%s\npid=%d\n", s->backend->address,
               address_text(s->config.http.at[0].host, server_http_port(s)).text, (int)getpid());
    if (server_registry_address(s) != NULL)
        buf_printf(&text, "registry=%s\n", server_registry_address(s));
    s->ready = io_file_write(beside, buf_bytes(&text), 0) && rename(beside, path) == 0;
    int rc = s->ready ? 0 : err_errno(e, errno, "--ready-file %s", path);
    buf_deinit(&text);
    heap_free(beside);
    return rc;
}

int server_start(struct server **out, const struct server_config *c, struct err *e)
{
    // The ready file of a server that runs is behind the lock of its folder.
    static int (*const steps[])(struct server *, struct err *) = {
        find_jobs, open_home,          remove_ready_file, open_registry,
        load_jobs, start_home,         start_parts,       start_jobs,
        open_http, open_registry_port, announce,          write_ready_file};
    struct server *s = heap_zalloc(sizeof *s);
    int rc = 0;

    s->config = *c;
    s->config.script.editions.stored = stored_edition_of_owner;
    s->config.script.editions.data_dir = c->data_dir;
    s->is_from_unnamed_release = first_start_begin(c->data_dir);
    last_known_time_load(&s->known_time, c->data_dir);
    stored_diagnostics_load(&s->diagnostics, c->data_dir);
    secret_generate(s->token);
    s->config.auth.admin_token = s->token;
    s->config.audit = c->auth.enabled ? audit_new(clock_system()) : NULL;
    pthread_rwlock_init(&s->lock, NULL);
    pthread_mutex_init(&s->gate, NULL);
    pthread_mutex_init(&s->calls_lock, NULL);
    pthread_cond_init(&s->call_done, NULL);
    list_init(&s->main_calls);
    key_fetcher_init(&s->jwt_keys, &s->config.auth.jwt);
    rc = certificates_open(&s->config, e);
    if (rc == 0)
        rc = level_control_start(c, e);
    s->failover = failover_new(s);
    s->http = make_http(s);
    s->started_ms = clock_mono_ms(clock_system());
    for (size_t i = 0; i < ARRAY_LEN(steps) && rc == 0; i++) {
        if (c->is_private && steps[i] == start_jobs)
            break;
        rc = steps[i](s, e);
    }
    if (rc != 0) {
        server_stop(s);
        return rc;
    }
    *out = s;
    DEBUG_ASSERT(server_is_sound(s));
    return 0;
}

void server_discard(struct hosted_job *j)
{
    rebuild_free(j->rebuild);
    j->rebuild = NULL;
    hosted_job_end(j);
    hosted_job_release(j);
}

void server_stop(struct server *s)
{
    if (s == NULL)
        return;
    if (s->ready)
        (void)remove_ready_file(s, NULL);
    if (s->admin)
        admin_remove(s->config.data_dir);
    pthread_mutex_lock(&s->calls_lock);
    s->stopping = true;
    pthread_cond_broadcast(&s->call_done);
    pthread_mutex_unlock(&s->calls_lock);
    failover_stop(s);
    node_role_leave(s);
    embedded_registry_stop(s->registry);
    remote_registry_stop(&s->remote_registry);
    leader_catalog_stop(s->leader_catalog);
    startup_port_close(&s->startup_port);
    http_stop(s->http);
    for (size_t i = s->n_parts; i-- > 0;)
        if (s->config.api->parts[i]->stop != NULL)
            s->config.api->parts[i]->stop(s->parts[i]);
    // Maintenance reads the jobs' databases, and one that is still open elsewhere keeps its WAL.
    if (s->backend != NULL && s->backend->broker != NULL && !fail_switch("retention_outlives_jobs"))
        broker_stop_maintenance(s->backend->broker);
    for (size_t i = 0; i < s->n_jobs; i++)
        server_discard(s->jobs[i]);
    if (s->backend != NULL && s->backend->ops->stop != NULL)
        s->backend->ops->stop(s->backend);
    server_peers_close(s);
    http_free(s->http);
    failover_free(s);
    deployed_jobs_free(s);
    http_logins_deinit(&s->logins);
    key_fetcher_deinit(&s->jwt_keys);
    if (s->validator != NULL) // the broker's loop uses it, and it uses the registries
        broker_stop(s->backend->broker);
    audit_writer_close(s->audit_writer);
    validator_free(s->validator);
    leader_catalog_free(s->leader_catalog);
    remote_registry_close(&s->remote_registry);
    embedded_registry_free(s->registry);
    id_reuse_note_stop(s);
    last_known_time_close(&s->known_time);
    if (s->has_started)
        stored_diagnostics_save(&s->diagnostics);
    if (s->backend != NULL)
        s->backend->ops->free(s->backend);
    audit_free(s->config.audit);
    tls_identities_free(s->config.certificates);
    pthread_rwlock_destroy(&s->lock);
    pthread_mutex_destroy(&s->gate);
    pthread_mutex_destroy(&s->calls_lock);
    pthread_cond_destroy(&s->call_done);
    heap_free(s->parts);
    heap_free(s->jobs);
    heap_free(s);
}

// --- reloading ---

// Everything that can be found wrong while the old one runs.
static int load_again(struct server *s, size_t i, struct hosted_job *j,
                      const struct script_options *options, struct err *e)
{
    int rc = hosted_job_load(j, options, e);

    if (rc == 0)
        rc = check_others(s, j, i, e);
    if (rc == 0)
        rc = http_check_job(s->http, &j->http, hosted_job_face(s->jobs[i]), e);
    return rc;
}

void server_replace(struct server *s, size_t i, struct hosted_job *j)
{
    struct hosted_job *old = s->jobs[i];

    http_replace_job(s->http, hosted_job_face(old), hosted_job_face(j));
    j->routed = true;
    s->jobs[i] = j;
    j->rebuild = old->rebuild;
    old->rebuild = NULL;
    if (j->rebuild != NULL)
        rebuild_suspend(j->rebuild); // an attempt to switch was about the job that has gone
    if (strcmp(hosted_job_name(old), hosted_job_name(j)) != 0)
        tell_replaced(s, hosted_job_name(old));
    tell_replaced(s, hosted_job_name(j));
    hosted_job_release(old);
}

// What ran before `j` could not start, once more. It has its plan from the old one.
static void run_again(struct server *s, size_t i, const struct job_host *host)
{
    struct hosted_job *old = s->jobs[i], *again = hosted_job_new_like(old);

    if (old->plan == NULL || old->placeholder ||
        (old->state == HOSTED_QUERIES_ONLY && old->instance == NULL)) {
        server_discard(again);
        return;
    }
    hosted_job_adopt(again, old);
    (void)deployed_shard_start_or_fail(again, host);
    server_replace(s, i, again);
}

static int change_over(struct server *s, size_t i, struct hosted_job *j,
                       const struct job_host *host, struct err *e)
{
    struct hosted_job *old = s->jobs[i];
    int rc;

    rebuild_free(old->rebuild);
    old->rebuild = NULL;
    hosted_job_end(old);
    rc = failover_check_outbox(s, i, j, e);
    if (rc == 0)
        rc = version_files_end_build(host->data_dir, plan_instance(j->plan), 0, e);
    if (rc == 0 && (rc = failpoint("reload_start")) != 0)
        (void)err_set(e, rc, "the job's database cannot be opened");
    if (rc == 0)
        rc = deployed_shard_start(j, host, e);
    if (rc != 0) {
        server_discard(j);
        run_again(s, i, host);
        return rc;
    }
    server_replace(s, i, j);
    return 0;
}

void server_add(struct server *s, const char *file)
{
    struct hosted_job *j = hosted_job_new(file);

    hosted_job_step(j, HOSTED_ON_ADDED, NULL);
    pthread_rwlock_wrlock(&s->lock);
    s->jobs = heap_realloc(s->jobs, (s->n_jobs + 1) * sizeof *s->jobs);
    s->jobs[s->n_jobs++] = j;
    (void)deployed_job_add(s, NULL, s->n_jobs - 1);
    job_roster_renumber(s);
    pthread_rwlock_unlock(&s->lock);
}

int server_reload_with(struct server *s, size_t i, const struct script_options *options,
                       const struct job_host *host, struct err *e)
{
    struct hosted_job *j = deployed_job_new_shard(deployed_job_of_slot(s, i), s->jobs[i]->shard);
    int rc = load_again(s, i, j, options, e);

    if (rc == 0 && failover_wants(s, i, j))
        return failover_add(s, i, j, e);
    if (rc == 0)
        rc = automatic_stamp(s, i, j, e);
    if (rc == 0)
        rc = failover_check_level(s, i, j->plan, e);
    if (rc == 0)
        rc = deploy_reload(s, i, j, host, e);
    if (rc == 1)
        return 0;
    if (rc == 0)
        rc = hosted_job_check(j, host, e);
    if (rc == 0 && s->jobs[i]->instance != NULL)
        rc = job_subjects_register(j->plan, host->catalog, e);
    if (rc == 0)
        rc = failover_drain_outbox(s, i, j, e);
    if (rc == 0) {
        pthread_rwlock_wrlock(&s->lock);
        rc = change_over(s, i, j, host, e);
        pthread_rwlock_unlock(&s->lock);
    } else {
        server_discard(j);
    }
    if (rc != 0)
        server_note_shard(s, i, e);
    DEBUG_ASSERT(server_is_sound(s));
    return rc;
}

// --- jobs that could not start ---

static void start_again(struct server *s, size_t i)
{
    struct job_host host = server_host(s);
    struct hosted_job *old = s->jobs[i], *again = hosted_job_new_like(old);
    struct err e = {0};
    int rc;

    hosted_job_adopt(again, old);
    again->rests = old->rests && rebuild_is_active(old->rebuild);
    rc = http_check_job(s->http, &again->http, hosted_job_face(old), &e);
    if (rc == 0)
        rc = deployed_shard_start(again, &host, &e);
    pthread_rwlock_wrlock(&s->lock);
    if (rc == 0) {
        server_replace(s, i, again);
    } else {
        server_discard(again);
        if (!hosted_job_passing(rc))
            hosted_job_failed(old, &e);
    }
    pthread_rwlock_unlock(&s->lock);
    if (rc == 0)
        deployment_record_try(s, i, NULL);
    DEBUG_ASSERT(server_is_sound(s));
}

// A version that has been built answers from now on.
static void change_answers(struct server *s, struct hosted_job *j)
{
    pthread_rwlock_wrlock(&s->lock);
    http_replace_job(s->http, hosted_job_face(j), &j->http);
    hosted_job_answers(j, s->config.data_dir);
    tell_replaced(s, hosted_job_name(j));
    pthread_rwlock_unlock(&s->lock);
    DEBUG_ASSERT(server_is_sound(s));
}

void server_tick(struct server *s)
{
    last_known_time_tick(&s->known_time);
    stored_diagnostics_save(&s->diagnostics);
    level_control_tick(s);
    failover_tick(s);
    purge_copies_tick(s);
    job_roster_tick(s);
    node_role_tick(s);
    for (size_t i = 0; i < s->n_jobs; i++)
        hosted_job_note_stop(s->jobs[i]);
    for (size_t i = 0; i < s->n_jobs; i++)
        if (s->jobs[i]->fallback != NULL && hosted_job_caught_up(s->jobs[i]))
            change_answers(s, s->jobs[i]);
    shard_votes_tick(s);
    for (size_t i = 0; i < s->n_jobs; i++)
        deploy_tick(s, i);
    deploy_name_jobs(s);
    run_errands(s);
    http_logins_poll(&s->logins);
    server_peers_tick(s);
    for (size_t i = 0; i < s->n_parts; i++)
        if (s->config.api->parts[i]->tick != NULL)
            s->config.api->parts[i]->tick(s->parts[i]);
}

// A job that then fails for another reason is left as stopped, with that reason.
static void load_when_there(struct server *s, size_t i)
{
    struct err e = {0};

    pthread_rwlock_wrlock(&s->lock);
    s->jobs[i]->missed_ms = clock_mono_ms(clock_system());
    pthread_rwlock_unlock(&s->lock);
    if (!job_subjects_available(s->jobs[i], &s->config.script))
        return;
    if (server_reload(s, i, &e) == 0) {
        server_audit_job(s, i, "StartJob");
        server_complete_shards(deployed_job_of_slot(s, i));
        return;
    }
    if (s->jobs[i]->state != HOSTED_AWAITS_SUBJECT) // an older version has taken the slot
        return;
    pthread_rwlock_wrlock(&s->lock);
    hosted_job_step(s->jobs[i], HOSTED_ON_SUBJECT_FOUND, NULL);
    s->jobs[i]->note[0] = 0;
    hosted_job_failed(s->jobs[i], &e);
    pthread_rwlock_unlock(&s->lock);
}

void server_look(struct server *s)
{
    deploy_prune(s);
    job_roster_adopt(s);
    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next)
        if (!deployed_job_is_replicated(job))
            deployed_job_retry(job);
    for (size_t i = 0; i < s->n_jobs; i++) {
        size_t at = (s->last_retried + 1 + i) % s->n_jobs;
        struct hosted_job *j = s->jobs[at];

        if (!lifecycle_traits_of(j->state)->restarts && j->state != HOSTED_AWAITS_SUBJECT)
            continue;
        s->last_retried = at;
        if (j->state == HOSTED_AWAITS_SUBJECT)
            load_when_there(s, at);
        else
            start_again(s, at);
        return;
    }
}
