// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/hosted_job.h"

#include <stdio.h>

#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "operators/operators.h"
#include "projections/inspect/deadline_journal.h"
#include "projections/jobfile.h"
#include "projections/deploy/primary_version_reader.h"
#include "runtime/base/active_diagnostics.h"
#include "runtime/jobs/erasure/purge_run.h"
#include "runtime/jobs/deploy/rebuild/stale_outputs.h"
#include "runtime/jobs/deploy/rebuild/handover.h"
#include "runtime/jobs/deploy/rebuild/input_gaps.h"
#include "runtime/jobs/restore/restore.h"
#include "runtime/jobs/actions/sink_backlog.h"
#include "runtime/jobs/dlq/flight_file.h"
#include "runtime/jobs/hosted_sources.h"
#include "runtime/jobs/job_confinement.h"
#include "runtime/jobs/deploy/retained_input_ranges.h"
#include "runtime/datadir/job_path.h"
#include "runtime/engine/entities/command_topics.h"
#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/restore/position_file.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/jobs/deploy/rebuild/shadow_host.h"
#include "runtime/jobs/rehearsal.h"
#include "runtime/jobs/job_subjects.h"
#include "runtime/jobs/stored_edition.h"
#include "runtime/jobs/warnings/unfilled_columns.h"
#include "runtime/jobs/upgrade_report.h"
#include "runtime/jobs/deploy/watch.h"
#include "runtime/base/datetime.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/engine/class.h"
#include "runtime/engine/progress/job_progress.h"
#include "runtime/jobs/warnings/startup_warnings.h"
#include "runtime/schema/schema_lookup_blocking.h"
#include "runtime/record/json_put.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/jobs/job_shards.h"
#include "runtime/base/limits.h"
#include "runtime/db/db.h"
#include "runtime/jobs/deploy/parked_retry.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/record/diagnostic_json.h"

// --- the read side, from HTTP's threads ---

static struct hosted_job *of_http(struct http_job *h)
{
    return container_of(h, struct hosted_job, http);
}

static struct query_reader *reader_borrow(struct http_job *h, struct err *e)
{
    if (of_http(h)->placeholder) {
        (void)err_set(e, LEAT_ECLOSED, "job %s does not run in this process: repeat the request",
                      hosted_job_instance(of_http(h)));
        return NULL;
    }
    if (of_http(h)->stopped_empty) {
        (void)err_set(e, LEAT_ESTOPPED,
                      "job %s stopped before it read any input, so its tables say nothing; `leat "
                      "status` shows the reason",
                      hosted_job_instance(of_http(h)));
        return NULL;
    }
    return reader_pool_borrow(&of_http(h)->readers, e);
}

static void reader_give_back(struct http_job *h, struct query_reader *r)
{
    reader_pool_release(&of_http(h)->readers, r);
}

int hosted_job_ask(struct hosted_job *j, int (*f)(struct job *job, void *arg, struct err *e),
                   void *arg, struct err *e)
{
    if (j->instance == NULL)
        return err_set(e, LEAT_ECLOSED, "job %s is not running; `leat status` shows the reason",
                       hosted_job_name(j));
    return worker_ask(&j->instance->worker, f, arg, e);
}

// --- life ---

// A running job has a plan and an open database, and a stand-in is another version than its own.
static bool hosted_job_is_sound(const struct hosted_job *j)
{
    if (j->state == HOSTED_RUNNING &&
        (j->plan == NULL || j->db == NULL || j->instance == NULL || j->instance->store == NULL))
        return false;
    return j->fallback == NULL || j->fallback->version != j->http.version;
}

void hosted_job_step(struct hosted_job *j, enum hosted_event event, const char *why)
{
    bool possible = lifecycle_step(&j->state, event);
    const char *fixed = lifecycle_traits_of(j->state)->why;

    ASSERT(possible);
    if (fixed != NULL || why != NULL)
        snprintf(j->why, sizeof j->why, "%s", fixed != NULL ? fixed : why);
}

struct job *hosted_job_engine(const struct hosted_job *j)
{
    return j->state == HOSTED_RUNNING ? j->instance->worker.job : NULL;
}

void hosted_job_unload(struct hosted_job *j)
{
    active_diagnostics_remove(j);
    active_diagnostics_remove(&j->db);
    active_diagnostics_remove(&j->readers);
    if (j->plan != NULL && --*j->plan_users == 0) {
        plan_free(j->plan);
        heap_free(j->plan_users);
    }
    j->plan = NULL;
    j->http.name = NULL;
    j->http.plan = NULL;
    j->http.n_queries = 0;
}

static void destroy(struct http_job *h)
{
    struct hosted_job *j = of_http(h);

    ASSERT(j->state != HOSTED_RUNNING && j->rebuild == NULL);
    if (j->instance != NULL) {
        ASSERT(j->instance->store == NULL);
        worker_free(&j->instance->worker);
        job_progress_free(j->http.progress);
        position_file_free(j->instance->positions);
        flight_file_unmap(j->instance->flight);
        heap_free(j->instance);
    }
    if (j->fallback != NULL)
        http_job_release(&j->fallback->http);
    reader_pool_deinit(&j->readers);
    hosted_job_unload(j);
    commit_gate_release(j->http.gate);
    arena_deinit(&j->vanished.arena);
    heap_free(j->file);
    heap_free(j->db);
    heap_free(j);
}

struct hosted_job *hosted_job_new(const char *file)
{
    struct hosted_job *j = heap_zalloc(sizeof *j);

    j->file = heap_strdup(file);
    j->http = (struct http_job){.file = j->file,
                                .holds = 1,
                                .borrow = reader_borrow,
                                .give_back = reader_give_back,
                                .destroy = destroy};
    j->paused_lag = -1;
    reader_pool_init(&j->readers, NULL, NULL);
    return j;
}

struct hosted_job *hosted_job_new_like(const struct hosted_job *like)
{
    struct hosted_job *j = hosted_job_new(like->file);

    j->shard = like->shard;
    return j;
}

static void use_plan(struct hosted_job *j, atomic_int *users)
{
    j->plan_users = users;
    ++*users;
    j->http.name = j->plan->job;
    j->http.plan = j->plan;
    j->http.version = j->plan->version;
    j->http.queries = j->plan->queries;
    j->http.n_queries = j->plan->n_queries;
}

int hosted_job_load(struct hosted_job *j, const struct script_options *o, struct err *e)
{
    struct script_options options = *o;
    struct catalog_blocking patient;
    bool awaits = false;
    int rc;

    ASSERT(j->plan == NULL);
    j->loaded = watch_state(j->file);
    options.file = j->file;
    options.shard_index = j->shard;
    options.language = &job_language;
    options.type_views = view_row_types_find;
    options.catalog = catalog_blocking_init(&patient, o->catalog);
    options.awaits = &awaits;
    rc = script_load(&j->plan, &options, e);
    hosted_job_step(j, rc != 0 && awaits ? HOSTED_ON_SUBJECT_MISSING : HOSTED_ON_SUBJECT_FOUND,
                    NULL);
    if (rc == 0)
        rc = job_confinement_check(j->plan, e);
    else
        job_confinement_explain(j->file, e);
    if (rc == 0 && !o->outline)
        rc = rehearse(j->plan, e);
    if (rc != 0) {
        plan_free(j->plan);
        j->plan = NULL;
        return rc;
    }
    command_topics_add(j->plan);
    use_plan(j, heap_zalloc(sizeof *j->plan_users));
    DEBUG_ASSERT(hosted_job_is_sound(j));
    return 0;
}

int hosted_job_recall(struct hosted_job *j, const struct hosted_job *like, const char *data_dir,
                      int version, const struct script_options *o, struct err *e)
{
    char *path = job_version_path(data_dir, plan_instance(like->plan), version);
    struct script_options options = *o;
    struct buf code = BUF_EMPTY;
    int rc = primary_file_code(path, &code, e);

    options.code = buf_bytes(&code);
    if (rc == 0)
        rc = hosted_job_load(j, &options, e);
    if (rc == 0 && (j->plan->version != version || strcmp(j->plan->job, like->plan->job) != 0))
        rc = err_set(e, LEAT_EINVAL, "%s holds another job or version", path);
    j->loaded = like->loaded;
    buf_deinit(&code);
    heap_free(path);
    return rc;
}

void hosted_job_adopt(struct hosted_job *j, const struct hosted_job *old)
{
    ASSERT(j->plan == NULL && old->state != HOSTED_RUNNING);
    j->plan = old->plan;
    j->loaded = old->loaded;
    use_plan(j, old->plan_users);
    DEBUG_ASSERT(hosted_job_is_sound(j));
}

void hosted_job_make_placeholder(struct hosted_job *j)
{
    ASSERT(j->plan != NULL && j->instance == NULL && j->db == NULL);
    j->placeholder = true;
    hosted_job_step(j, HOSTED_ON_NOT_OWNED, "no process owns the job yet");
}

// Returns the size from which the page cache grows. A long queue of deliveries fills it with pages
// that are not read for a long time, so a job that has one starts with half.
static size_t page_cache_bytes(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_sink(&p->nodes[i]) != NULL)
            return job_shards_budget(p, DB_CACHE_BYTES / 2);
    return job_shards_budget(p, DB_CACHE_BYTES);
}

static struct jobfile_options options_of(const struct hosted_job *j, const struct job_host *host)
{
    bool is_accepted = j->plan->method == METHOD_FROM_NOW;

    return (struct jobfile_options){.path = j->db,
                                    .from_now = host->from_now || is_accepted,
                                    .drop = host->drop || is_accepted,
                                    .cache_bytes = page_cache_bytes(j->plan)};
}

// Takes the gate of the database's directory. A job keeps it after its term of ownership has ended,
// so that no late response passes as confirmed.
static void take_gate(struct hosted_job *j)
{
    struct commit_gate *gate = commit_gate_of(j->db);

    if (gate == NULL)
        return;
    commit_gate_release(j->http.gate);
    j->http.gate = gate;
}

int hosted_job_check(struct hosted_job *j, const struct job_host *host, struct err *e)
{
    struct jobfile_options options;
    struct job_versions v;
    int rc = job_versions_look(host->data_dir, j->plan, &v, e);
    enum version_start start = rc == 0 ? job_versions_decide(j->plan, &v, e) : VERSION_NEW;

    if (start == VERSION_REFUSED)
        rc = LEAT_EUNSUPPORTED;
    if (start == VERSION_BESIDE && j->shadow == NULL)
        rc = err_set(e, LEAT_EBUSY, "version %d has run meanwhile: reload the job", v.runs);
    if (rc == 0 && j->shadow == NULL)
        rc = job_versions_check_sinks(host->data_dir, j->plan, &v, e);
    if (rc == 0)
        rc = job_subjects_check_topics(j->plan, host->home, e);
    if (rc == 0)
        rc = stored_edition_check(host->data_dir, j->plan, e);
    if (rc != 0)
        return rc;
    heap_free(j->db);
    j->db = job_version_path(host->data_dir, plan_instance(j->plan), j->plan->version);
    j->readers.plan = j->plan;
    j->readers.db = j->db;
    take_gate(j);
    options = options_of(j, host);
    options.free_version = v.next;
    rc = v.there ? jobfile_may_open(j->plan, &options, e) : 0; // a draft is made again
    if (rc == 0 && v.there && !options.from_now)
        rc = unfilled_columns_refuse(j->plan, &options, e);
    if (rc == 0 && v.there && !options.from_now && j->shadow == NULL)
        rc = stale_outputs_check_file(j->plan, &options, e);
    return rc == 0 ? host->home->ops->check_file(host->home, j->db, e) : rc;
}

// Which version answers until this one has caught up. Folders of older programs do not say: there
// the newest one that had read something did.
static int answering_version(const struct hosted_job *j, const struct job_versions *v,
                             const char *data_dir)
{
    struct job_roles roles;

    job_roles_read(data_dir, plan_instance(j->plan), &roles);
    if (v->other == 0)
        return j->plan->version;
    if (roles.of[JOB_ANSWERS] != 0)
        return roles.of[JOB_ANSWERS];
    return v->used ? j->plan->version : v->other;
}

// A job starts on a full disk too, if the roles are right already.
static int write_roles(const struct hosted_job *j, const char *data_dir, struct err *e)
{
    int own = j->plan->version, answers = j->fallback != NULL ? j->fallback->version : own;
    struct job_roles roles;

    job_roles_read(data_dir, plan_instance(j->plan), &roles);
    bool same = roles.of[JOB_RUNS] == own || roles.of[JOB_RUNS] == 0;
    job_roles_cast(&roles, answers, own, clock_wall_ms(clock_system()));
    int rc = job_roles_write(data_dir, plan_instance(j->plan), &roles, e);
    if (rc != 0 && same)
        warn_job(CODE("operation-failed"), plan_instance(j->plan),
                 "commands may read another version's database: %s", e->text);
    return same ? 0 : rc;
}

// An older version whose file cannot be read answers nobody: then this one does, as far as it is.
static void find_fallback(struct hosted_job *j, int version, const char *data_dir)
{
    struct err e;

    if (version != j->plan->version &&
        fallback_reader_new(&j->fallback, version,
                            job_version_path(data_dir, plan_instance(j->plan), version), &e) != 0)
        warn_job(CODE("operation-failed"), plan_instance(j->plan),
                 "version %d no longer serves queries: %s", version, e.text);
    if (j->fallback != NULL && j->fallback->topology == NULL)
        fallback_reader_set_topology(j->fallback, j->plan);
}

void hosted_job_serve_queries_only(struct hosted_job *j, const char *data_dir, int runs)
{
    struct job_versions v = {.other = runs};
    int version = answering_version(j, &v, data_dir);

    j->db = job_version_path(data_dir, plan_instance(j->plan), version);
    j->readers.db = j->db;
    take_gate(j);
    hosted_job_step(j, HOSTED_ON_SUPERSEDED, NULL);
    find_fallback(j, version, data_dir);
}

// A job runs without it, too; it only cannot tell then what has ended its process.
static struct flight *map_flight(const struct hosted_job *j, struct job_instance *in)
{
    struct err e;

    if (flight_file_map(j->db, &in->flight, &e) != 0)
        warn_job(CODE("operation-failed"), plan_instance(j->plan),
                 "a record that crashes the process cannot be identified: %s", e.text);
    return in->flight;
}

// Creates the instance, which takes over `store`, and starts its worker.
static int start_instance(struct hosted_job *j, const struct job_host *host, struct store *store,
                          const struct job_versions *v, struct err *e)
{
    struct job_config c = {.plan = j->plan, .clock = clock_system(), .rests = j->rests};
    struct job_instance *in = heap_zalloc(sizeof *in);
    int rc = 0;

    ASSERT(j->instance == NULL);
    in->store = store;
    worker_init(&in->worker, host->committed, host->listener);
    in->io = host->home->ops->attach(
        host->home,
        &(struct job_io_owner){j->plan, in->store, worker_wake, &in->worker,
                               worker_wake_for_input});
    c.jump = clock_jump_of_process();
    c.store = in->store;
    c.source = in->sources = hosted_sources_new(j, host, in, v->runs);
    c.publisher = in->io->publisher;
    c.sinks = hosted_sinks_init(&in->sinks, host->sinks, host->mutes_sinks,
                                &(struct sink_host){.plan = j->plan,
                                                    .db = j->db,
                                                    .gate = j->http.gate,
                                                    .wake = worker_wake,
                                                    .wake_arg = &in->worker});
    c.catalog =
        job_catalog_init(&in->schemas, host->catalog, host->data_dir, plan_instance(j->plan));
    c.gate = host->gate;
    c.commit_gate = j->http.gate;
    c.scouting = job_scouting_or(
        host->second_core && job_shards_leave_a_core(j->plan) ? SCOUT_IF_FREE : SCOUT_NEVER);
    if ((host->second_core || fail_switch("force_pipeline")) && j->shadow == NULL)
        c.pipelining = PIPELINING_THREAD;
    if (j->fallback != NULL && j->shadow == NULL)
        c.deadline_history = deadline_journal_of_file(j->fallback->db);
    if (j->shadow == NULL)
        j->http.progress = c.progress = job_progress_new(worker_wake, &in->worker);
    c.flight = map_flight(j, in);
    in->data_dir = host->data_dir;
    j->instance = in;
    // On an external cluster, a replicated job without state is stopped by the progress topic.
    if (j->shadow == NULL && (j->http.gate == NULL || c.publisher->ops->claim == NULL))
        c.positions = in->positions = position_file_new(host->data_dir, j->plan);
    if (c.positions != NULL && !v->used && (v->other == 0 || job_versions_may_recover(j->plan, v)))
        rc = position_file_adopt(c.positions, j->plan, store, j->http.gate != NULL, e);
    if (j->shadow != NULL)
        rc = shadow_host_open(j->shadow, &c, in->io->source, e);
    if (rc == 0)
        rc = worker_start(&in->worker, &c, in->io, e);
    return rc;
}

// Opens the store of a version that publishes from its first step, and corrects its keyed outputs.
static int open_to_serve(const struct hosted_job *j, const struct job_host *host,
                         const struct jobfile_options *options, const struct job_versions *v,
                         struct store **store, struct err *e)
{
    struct handover h = {.plan = j->plan,
                         .data_dir = host->data_dir,
                         .catalog = host->catalog,
                         .now_ms = clock_wall_ms(clock_system())};

    if (v->there)
        preview_log_warnings(j->plan, options->path);
    bool retries = v->used && parked_retry_is_due(j->plan, options->path);
    int rc = output_handover_open(store, j->plan, options, host->catalog, e);

    if (rc == 0 && retries)
        parked_retry_all(j->plan, *store, h.now_ms);
    h.store = *store;
    return rc == 0 ? handover_at_once(&h, v, e) : rc;
}

int hosted_job_start(struct hosted_job *j, const struct job_host *host, struct err *e)
{
    struct jobfile_options options;
    struct store *store = NULL;
    struct job_versions v = {0};
    int rc = hosted_job_check(j, host, e);

    if (rc == 0)
        rc = job_versions_look(host->data_dir, j->plan, &v, e);
    if (rc != 0)
        return rc;
    startup_add_job(j, j->plan);
    if (job_versions_decide(j->plan, &v, NULL) == VERSION_ANEW ||
        (j->shadow != NULL && !v.there && !j->plan->rebuild.carry)) {
        job_versions_log_start(j->plan, &v, host->data_dir);
        startup_warn_of_compaction(j->plan, host->home);
        if (j->shadow == NULL)
            job_versions_warn_of_unpublished(j->plan, v.runs, host->data_dir);
    }
    options = options_of(j, host);
    upgrade_report_log_job(host->data_dir, j->plan);
    vanished_fields_find(&j->vanished, j->plan, host->data_dir, v.runs);
    options.vanished_fields = j->vanished.to_store;
    char *running = job_version_path(host->data_dir, plan_instance(j->plan), v.runs);
    options.previous = v.there || v.runs == 0 ? NULL : running;
    rc = j->shadow != NULL ? jobfile_open(&store, j->plan, &options, e)
                               : open_to_serve(j, host, &options, &v, &store, e);
    heap_free(running);
    if (rc == 0)
        rc = restored_offsets_inherit(host->data_dir, j->plan, v.runs, store, e);
    if (rc == 0 && j->shadow == NULL)
        rc = purge_find_stored(j, store, e);
    if (rc == 0 && j->shadow == NULL) {
        find_fallback(j, answering_version(j, &v, host->data_dir), host->data_dir);
        stored_edition_note(host->data_dir, j->plan);
        rc = write_roles(j, host->data_dir, e);
    }
    if (rc == 0)
        rc = start_instance(j, host, store, &v, e);
    else
        jobfile_close(store);
    if (rc == 0) {
        hosted_job_step(j, HOSTED_ON_STARTED, NULL);
        if (j->shadow == NULL) // a shadow's code is reported when it takes over
            startup_warn_of_plan(j, j->plan, &j->vanished.warning);
    }
    DEBUG_ASSERT(hosted_job_is_sound(j));
    return rc;
}

struct http_job *hosted_job_face(struct hosted_job *j)
{
    return j->fallback != NULL ? &j->fallback->http : &j->http;
}

bool hosted_job_caught_up(struct hosted_job *j)
{
    struct query_reader *r;
    struct job_status s;
    bool reached;

    hosted_job_read(j, &s);
    if (s.state != JOB_RUNNING || !s.looked || s.absent)
        return false;
    if (s.lag == 0)
        return true;
    r = reader_pool_borrow(&j->readers, NULL);
    if (r == NULL)
        return false;
    reached = fallback_reader_reached(j->fallback, j->plan, r);
    reader_pool_release(&j->readers, r);
    return reached;
}

void hosted_job_answers(struct hosted_job *j, const char *data_dir)
{
    struct err lack = {0};

    if (input_gaps_of_build(data_dir, j->plan, j->fallback->version, false, NULL, &lack) != 0)
        warn_job(CODE("input-incomplete"), plan_instance(j->plan), "version %d: %s",
                 j->plan->version, lack.text);
    trace_job(TRACE_INFO, plan_instance(j->plan),
              "version %d has caught up and serves queries instead of version %d", j->plan->version,
              j->fallback->version);
    http_job_release(&j->fallback->http);
    j->fallback = NULL;
    (void)write_roles(j, data_dir, &(struct err){0});
    DEBUG_ASSERT(hosted_job_is_sound(j));
}

bool hosted_job_passing(int rc)
{
    // A lock of leat's own is another server's, and not for a moment.
    return class_is_passing(rc) && rc != LEAT_ELOCKED;
}

void hosted_job_failed(struct hosted_job *j, const struct err *e)
{
    bool transient = j->plan != NULL && hosted_job_passing(e->code);

    hosted_job_step(j, transient ? HOSTED_ON_FAILED_TRANSIENT : HOSTED_ON_FAILED, e->text);
    hosted_job_face(j)->halted = true;
    trace_job(TRACE_ERROR, hosted_job_instance(j), "the job is not running: %s", e->text);
    DEBUG_ASSERT(hosted_job_is_sound(j));
}

void hosted_job_end(struct hosted_job *j)
{
    struct job_instance *in = j->instance;
    bool is_open = in != NULL && in->store != NULL;

    hosted_job_step(j, HOSTED_ON_ENDED, NULL);
    if (is_open)
        worker_end(&in->worker);
    shadow_host_free(j->shadow);
    j->shadow = NULL;
    if (is_open) {
        sources_free(in->sources, in->io->source);
        in->io->ops->detach(in->io);
        jobfile_close(in->store);
        in->io = NULL;
        in->store = NULL;
    }
    DEBUG_ASSERT(hosted_job_is_sound(j));
}

void hosted_job_release(struct hosted_job *j)
{
    if (j != NULL)
        http_job_release(&j->http);
}

// --- status ---

static void write_queries(const struct plan *p, struct buf *out)
{
    json_put_open(out, "queries", '[');
    for (int i = 0; i < p->n_queries; i++)
        if (p->queries[i].path != NULL)
            json_put_text(out, NULL, p->queries[i].path);
        else
            json_put_textf(out, NULL, "/q/%s/%s", p->job, p->queries[i].name);
    json_put_close(out, ']');
}

const char *hosted_job_name(const struct hosted_job *j)
{
    return j->plan != NULL ? j->plan->job : j->file;
}

const char *hosted_job_instance(const struct hosted_job *j)
{
    return j->plan != NULL ? plan_instance(j->plan) : j->file;
}

bool hosted_job_cannot_publish(const struct job_status *s)
{
    return s->state == JOB_RUNNING && s->reason != JOB_REASON_NONE;
}

// A job tells its status between steps. What has arrived since is lag too: else a record that was
// acknowledged could be missing from the tables while the lag is 0.
static void read_running(struct job_instance *in, struct job_status *out)
{
    int64_t ends = in->io->ops->stable_ends != NULL ? in->io->ops->stable_ends(in->io) : -1;

    worker_status(&in->worker, out);
    if (out->looked && out->stable_ends >= 0 && ends > out->stable_ends)
        out->lag += ends - out->stable_ends;
    out->done = out->done && out->lag == 0;
}

void hosted_job_read(struct hosted_job *j, struct job_status *out)
{
    const struct lifecycle_traits *t = lifecycle_traits_of(j->state);

    *out = (struct job_status){.state = t->shown,
                               .reason = t->reason,
                               .absent = j->state == HOSTED_AWAITS_SUBJECT,
                               .missed_ms = j->missed_ms,
                               .looked = true,
                               .watermark = INT64_MIN};
    if (j->state == HOSTED_RUNNING)
        read_running(j->instance, out);
    else
        snprintf(out->why, sizeof out->why, "%s", j->why);
    if (j->state == HOSTED_QUERIES_ONLY) {
        int64_t lag = j->paused_lag;

        out->looked = lag >= 0;
        out->lag = out->looked ? lag : 0;
    }
    if (hosted_job_cannot_publish(out)) {
        size_t n = strlen(out->why);
        snprintf(out->why + n, sizeof out->why - n, " (see `leat outbox`)");
    }
}

void hosted_job_note_stop(struct hosted_job *j)
{
    struct job_status status;
    bool used = false;

    if (j->plan == NULL || j->placeholder || !(plan_is_sharded(j->plan) || j->http.gate != NULL))
        return;
    hosted_job_read(j, &status);
    bool stopped = status.state == JOB_STOPPED;
    if (stopped != j->stop_noted)
        j->stopped_empty =
            stopped && j->db != NULL && jobfile_used(j->db, &used, &(struct err){0}) == 0 && !used;
    j->stop_noted = stopped;
}

static void write_hold(const struct job_hold *h, struct buf *out)
{
    json_put_int(out, "held", h->offsets);
    json_put_text(out, "held_why", h->why);
    if (h->oldest.offsets == 0) {
        json_put_null(out, "held_by");
        return;
    }
    json_put_open(out, "held_by", '{');
    json_put_int(out, "producer_id", h->oldest.producer_id);
    json_put_text(out, "topic", h->topic);
    json_put_int(out, "partition", h->partition);
    json_put_int(out, "offset", h->oldest.first_offset);
    json_put_int(out, "age_ms", h->oldest.age_ms);
    json_put_close(out, '}');
}

static void write_figures(const struct job_status *s, struct buf *out)
{
    char watermark[DATETIME_TEXT_SIZE] = "";

    if (s->watermark >= DATETIME_MIN && s->watermark <= DATETIME_MAX)
        datetime_format(s->watermark, watermark);
    json_put_int(out, "records_in", s->records_in);
    json_put_int(out, "records_out", s->records_out);
    json_put_int(out, "commits", s->commits);
    if (s->looked)
        json_put_int(out, "lag", s->lag);
    else
        json_put_null(out, "lag"); // 0 would say that all is done
    json_put_int(out, "parked", s->parked);
    json_put_int(out, "parked_requests", s->parked_requests);
    json_put_int(out, "refused_commands", s->refused_commands);
    json_put_text(out, "refused_why", s->refused_why);
    json_put_int(out, "pending_erasures", s->pending_erasures);
    json_put_time(out, "pending_erasures_since",
                  s->pending_erasures > 0 ? s->pending_erasures_since : INT64_MIN);
    json_put_int(out, "late", s->late);
    json_put_text(out, "late_why", s->late_why);
    json_put_int(out, "reordered", s->reordered);
    json_put_text(out, "order_why", s->order_why);
    json_put_text(out, "time_why", s->time_why);
    json_put_text(out, "compacted_why", s->compacted_why);
    json_put_text(out, "schema_why", s->schema_why);
    json_put_int(out, "skipped", s->skipped);
    json_put_int(out, "passed_over", s->passed_over);
    json_put_int(out, "outbox_waiting", s->outbox_waiting);
    json_put_text(out, "watermark", watermark);
    json_put_int(out, "time_ahead_ms", s->time_ahead_ms);
    json_put_text(out, "watermark_by", s->watermark_by);
    json_put_int(out, "commit_p50_us", s->commit_p50_us);
    json_put_int(out, "commit_p99_us", s->commit_p99_us);
    write_hold(&s->hold, out);
}

static void write_newer(struct hosted_job *j, struct buf *out)
{
    struct buf newer = BUF_EMPTY;

    job_subjects_warnings(j, &newer);
    if (j->vanished.warning.kind != NULL)
        buf_printf(&newer, "%s%s", newer.n > 0 ? "; " : "", j->vanished.warning.message);
    json_put_text(out, "schema_note", buf_cstr(&newer));
    buf_deinit(&newer);
}

void hosted_job_members(struct hosted_job *j, const struct job_status *s, struct buf *out)
{
    static const char *const states[] = {"running", "waiting", "stopped"};

    json_put_open(out, NULL, '{');
    json_put_text(out, "job", hosted_job_name(j));
    if (j->plan != NULL && plan_is_sharded(j->plan)) {
        json_put_int(out, "shard", j->plan->shard.index);
        json_put_int(out, "shards", j->plan->shard.count);
    }
    json_put_int(out, "version", j->plan != NULL ? j->plan->version : 0);
    if (j->plan != NULL && !j->placeholder)
        json_put_int(out, "edition", j->plan->edition);
    if (j->fallback != NULL)
        json_put_int(out, "answers", j->fallback->version);
    if (j->rebuild != NULL)
        rebuild_write(j->rebuild, REBUILD_UNFINISHED, out);
    json_put_text(out, "file", j->file);
    json_put_text(out, "state", states[s->state]);
    json_put_text(out, "why", s->why);
    json_put_text(out, "reason", job_reason_name(s->reason));
    json_put_text(out, "reason_topic", s->topic[0] != 0 ? s->topic : NULL);
    json_put_text(out, "note", j->note);
    write_figures(s, out);
    write_newer(j, out);
    diagnostics_put_active(j->plan != NULL ? j->plan->job : "", NULL, NULL, out);
    sink_backlog_put_status(j, out);
    if (j->plan != NULL && plan_commands(j->plan) != NULL)
        json_put_bool(out, "entities", true);
    if (j->plan != NULL)
        write_queries(j->plan, out);
}

void hosted_job_status(struct hosted_job *j, struct buf *out)
{
    struct job_status s;

    hosted_job_read(j, &s);
    hosted_job_members(j, &s, out);
    json_put_close(out, '}');
}
