// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/rebuild.h"

#include "projections/deploy/table_diff.h"
#include "projections/jobfile.h"
#include "runtime/jobs/actions/outbox_backlog.h"
#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/deploy/rebuild/state_migration.h"
#include "runtime/jobs/deploy/rebuild/handover.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/rebuild/switchover.h"
#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/jobs/deploy/rebuild/table_comparison.h"
#include "runtime/jobs/deploy/rebuild/shadow_host.h"
#include "runtime/base/failpoint.h"
#include "runtime/connect/postgres/source.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/base/plural.h"
#include "runtime/record/json_put.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/diagnostic_json.h"

enum { START_RETRY_MS = 1000 };

struct rebuild {
    struct job_host host;
    struct hosted_job *wanted;         // a job that only owns the new plan, and never runs
    struct hosted_job *next;           // the new version while in shadow mode, or NULL
    struct state_migration *migration; // copies old state into the new version, or NULL
    int from;
    bool back, accepted, hold;
    _Atomic bool switched; // the routes read it too
    struct rebuild_pause pause;
    _Atomic int64_t old_lag; // the old version's lag, as the new one has last seen it; -1: unknown
    bool old_paused;         // the old version only serves queries
    struct err failure;      // why the new version has not started
    bool awaits_purge;       // rebuild_await_purge has run since the last tick
    int64_t start_ms;        // when to try again to start the new version
    struct switchover switchover;
    uint64_t id;                    // the shard_switch_id, or 0 for a job without shards
    struct shard_verdict verdict;   // what the other shards allow
    struct job_status status;       // the new version's status
    int64_t parked_then;            // the new version's failed records at the last comparison
    struct err obstacle;            // why the last switchover attempt was abandoned
    struct err old_no_space;        // the full disk that the old version waits for; code 0: none
    struct diagnostics objections;  // why the switchover needs a user's approval
    struct diagnostics warnings;    // the objections that the job's edition waives
    struct table_comparison *check; // compares the two versions' tables, or NULL
    struct buf own_input;           // a topic that the job writes with changed code, and also reads
    struct corrections_summary corrections; // what the switchover sends to keyed outputs

    pthread_mutex_t lock; // locked while the fields below are written, or read by another thread
    const char *state;
    struct hosted_job *resumable; // `next` while it awaits `leat inputs resume`, or NULL
    bool is_ready;                // it waits only for the other shards
    struct shard_verdict awaited; // a copy of `verdict`
    struct buf sentence;
    size_t remark_at; // where it continues after the state and the objections
    int64_t records, lag;
    bool has_report;
    struct switch_report report;
    struct buf tables;          // the last comparison of the tables, as a JSON array
    struct buf corrected;       // a copy of corrections.json
    size_t corrected_bytes;     // the length of corrections.text in `sentence`
    struct buf warning;         // a copy of `warnings`
    struct diagnostics reasons; // a copy of `objections` while the switch waits for them
};

static const struct plan *plan_of(const struct rebuild *r)
{
    return r->wanted->plan;
}

// --- status ---

static bool has_failed(const struct rebuild *r)
{
    return r->failure.code != 0 && r->failure.code != LEAT_EAGAIN &&
           !hosted_job_passing(r->failure.code);
}

static bool start_lacks_space(const struct rebuild *r)
{
    return r->failure.code == LEAT_ENOSPC ||
           (r->migration != NULL && state_migration_lacks_space(r->migration));
}

static const char *describe(struct rebuild *r, struct buf *out)
{
    const char *why = r->next != NULL ? r->status.why : r->failure.text;

    buf_printf(out, "%s ", version_name(plan_of(r), plan_of(r)->version).text);
    if (r->switched) {
        buf_printf(out, "has taken over from %s", version_name(plan_of(r), r->from).text);
        return "switched";
    }
    if (r->next != NULL ? r->status.state == JOB_STOPPED : has_failed(r)) {
        buf_printf(out, "has stopped before it could take over: %s", why);
        return "stopped";
    }
    if (r->switchover.state == SWITCHOVER_AWAITS_ANSWER) {
        buf_printf(out, "is ready and waits for `leat %s %s --accept`: ",
                   r->back && !plan_of(r)->is_automatic ? "rollback" : "switch", plan_of(r)->job);
        diagnostics_join(&r->objections, out);
        return "held";
    }
    if (r->obstacle.code != 0 ||
        (r->next != NULL ? r->status.absent || r->status.no_space : start_lacks_space(r))) {
        buf_printf(out, "cannot take over yet: %s", why[0] != 0 ? why : r->obstacle.text);
        return "blocked";
    }
    if (r->old_no_space.code != 0) {
        buf_printf(out, "cannot take over yet: %s", r->old_no_space.text);
        return "blocked";
    }
    if (r->switchover.is_ready) {
        shard_verdict_describe(r->verdict, out);
        return "building";
    }
    buf_printf(out, "is catching up with %s: ", version_name(plan_of(r), r->from).text);
    if (why[0] != 0)
        buf_append_str(out, why);
    else
        buf_printf(out, "%lld record%s read, %lld remaining", COUNTED(r->records),
                   (long long)r->lag);
    if (table_comparison_is_running(r->check))
        buf_append_str(out, "; the tables of both versions are being compared");
    if (r->switchover.failures > 0)
        buf_append_str(out, "; a switchover attempt timed out, and will be retried");
    return "building";
}

static void update_status(struct rebuild *r)
{
    const char *was = r->state;

    pthread_mutex_lock(&r->lock);
    r->records = r->status.records_in;
    r->lag = r->status.lag;
    buf_clear(&r->sentence);
    r->state = describe(r, &r->sentence);
    r->is_ready = r->switchover.is_ready && strcmp(r->state, "building") == 0;
    r->awaited = r->verdict;
    r->remark_at = r->sentence.n;
    buf_clear(&r->corrected);
    if (r->corrections.text.n > 0 && (r->switched || strcmp(r->state, "held") == 0)) {
        buf_printf(&r->sentence, " (%s)", buf_cstr(&r->corrections.text));
        r->corrected_bytes = r->corrections.text.n;
        buf_printf(&r->corrected, "[%s]", buf_cstr(&r->corrections.json));
    }
    buf_clear(&r->warning);
    if (r->switched || strcmp(r->state, "held") == 0)
        diagnostics_join(&r->warnings, &r->warning);
    diagnostics_clear(&r->reasons);
    bool has_reasons = strcmp(r->state, "held") == 0 || (r->switched && plan_of(r)->is_automatic);
    for (size_t i = 0; has_reasons && i < r->objections.n; i++)
        (void)diagnostics_add(&r->reasons, &r->objections.items[i]);
    r->resumable = r->status.awaits_resume && !r->old_paused ? r->next : NULL;
    bool stays = !plan_of(r)->is_automatic; // such a build is abandoned instead
    if (stays && r->old_paused && !r->switched && strcmp(r->state, "building") != 0)
        buf_printf(&r->sentence, ". Version %d reads nothing meanwhile; `leat %s %s` resumes it",
                   r->from, r->back ? "switch" : "rollback", plan_of(r)->job);
    if ((stays || r->resumable != NULL) && !r->old_paused && strcmp(r->state, "stopped") == 0 &&
        rebuild_consumes_input(plan_of(r)))
        buf_printf(&r->sentence, ". Version %d cleans up no processed rows until `leat %s %s`",
                   r->from, r->back ? "switch" : "rollback", plan_of(r)->job);
    if (stays && r->old_paused && strcmp(r->state, "stopped") == 0)
        buf_printf(&r->sentence, ". Run that before `leat inputs resume`, which acts on version %d",
                   r->from);
    const char *sentence = buf_cstr(&r->sentence);
    pthread_mutex_unlock(&r->lock);
    if (r->state != was && r->switched)
        trace_job(TRACE_INFO, plan_instance(plan_of(r)), "%s", sentence);
    else if (r->state != was && strcmp(r->state, "building") != 0)
        warn_job(CODE("switch-waits"), plan_instance(plan_of(r)), "%s", sentence);
}

bool rebuild_is_stuck(struct rebuild *r, struct err *why)
{
    if (r == NULL)
        return false;
    pthread_mutex_lock(&r->lock);
    bool stuck = strcmp(r->state, "building") != 0 && strcmp(r->state, "switched") != 0;
    if (stuck)
        (void)err_set(why, LEAT_ESTOPPED, "%.*s", BYTES_FMT(buf_bytes(&r->sentence)));
    pthread_mutex_unlock(&r->lock);
    return stuck;
}

struct hosted_job *rebuild_retain_resumable(struct rebuild *r)
{
    if (r == NULL)
        return NULL;
    pthread_mutex_lock(&r->lock);
    struct hosted_job *j = r->resumable;
    if (j != NULL)
        (void)http_job_hold(&j->http);
    pthread_mutex_unlock(&r->lock);
    return j;
}

bool rebuild_has_stopped(const struct rebuild *r)
{
    return r != NULL && strcmp(r->state, "stopped") == 0;
}

bool rebuild_awaits_answer(const struct rebuild *r)
{
    return r != NULL && strcmp(r->state, "held") == 0 && !r->hold;
}

bool rebuild_is_advancing(const struct rebuild *r)
{
    return rebuild_is_active(r) && strcmp(r->state, "building") == 0 &&
           !(r->is_ready && shard_verdict_is_stuck(r->verdict));
}

struct shard_vote rebuild_vote(const struct rebuild *r)
{
    return (struct shard_vote){r->switched ? VOTE_RUNS : VOTE_BUILDS, plan_of(r)->version, r->id,
                               r->is_ready ? STANCE_READY : shard_stance_parse(r->state)};
}

void rebuild_set_verdict(struct rebuild *r, struct shard_verdict verdict)
{
    r->verdict = verdict;
}

static void write_report(const struct rebuild *r, bool whole, struct buf *json)
{
    const struct switch_report *b = &r->report;

    json_put_open(json, "comparison", '{');
    json_put_int(json, "outputs", b->compared.outputs);
    json_put_int(json, "not_compared", b->compared.not_compared);
    json_put_bool(json, "differs", b->compared.differs);
    json_put_bool(json, "estimated", b->compared.estimated);
    json_put_int(json, "changed", b->compared.changed);
    json_put_int(json, "only_old", b->compared.only_old);
    json_put_int(json, "only_new", b->compared.only_new);
    json_put_int(json, "owed", b->n_unpublished);
    json_put_int(json, "accepted_parked", b->accepted_parked);
    json_put_int(json, "newly_parked", b->newly_parked);
    pending_report_write(&b->pending, whole, json);
    if (whole)
        json_put_raw(json, "examples", buf_bytes(&b->compared.examples));
    if (whole && r->tables.n > 0)
        json_put_raw(json, "tables", buf_bytes(&r->tables));
    buf_append_byte(json, '}');
}

void rebuild_write(struct rebuild *r, enum rebuild_detail detail, struct buf *json)
{
    bool whole = detail == REBUILD_WITH_EXAMPLES;

    pthread_mutex_lock(&r->lock);
    if (detail != REBUILD_UNFINISHED || strcmp(r->state, "switched") != 0) {
        json_put_open(json, "rebuild", '{');
        json_put_int(json, "from", r->from);
        json_put_int(json, "to", plan_of(r)->version);
        json_put_text(json, "order", r->back ? "rollback" : "switch");
        json_put_text(json, "state", r->state);
        json_put_bytes(json, "sentence", buf_bytes(&r->sentence));
        json_put_int(json, "records_in", r->records);
        json_put_int(json, "lag", r->lag);
        rebuild_pause_write(&r->pause, json);
        if (r->is_ready)
            shard_verdict_put(r->awaited, json);
        if (r->corrected.n > 0)
            json_put_raw(json, "corrections", buf_bytes(&r->corrected));
        if (r->corrected.n > 0 && plan_of(r)->is_automatic) // the sentence ends with it in brackets
            json_put_bytes(json, "corrected",
                           bytes_of(r->sentence.p + r->remark_at + 2, r->corrected_bytes));
        if (r->warning.n > 0)
            json_put_bytes(json, "warning", buf_bytes(&r->warning));
        diagnostics_put(&r->reasons, json);
        if (r->reasons.n > 0 && r->sentence.n > r->remark_at) {
            const char *remark = buf_cstr(&r->sentence) + r->remark_at;

            json_put_text(json, "remark", remark + strspn(remark, ". "));
        }
        if (r->has_report)
            write_report(r, whole, json);
        buf_append_byte(json, '}');
    }
    pthread_mutex_unlock(&r->lock);
}

// --- objections to the switchover ---

// Describes the two versions while both are halted. The caller frees `old_path`.
static struct handover handover_of(struct rebuild *r)
{
    return (struct handover){
        .plan = plan_of(r),
        .from = r->from,
        .back = r->back,
        .data_dir = r->host.data_dir,
        .old_path = job_version_path(r->host.data_dir, plan_instance(plan_of(r)), r->from),
        .new_path = r->next->db,
        .store = r->next->instance->store,
        .shadow = r->next->shadow,
        .catalog = r->host.catalog,
        .corrections = &r->corrections,
        .warnings = &r->warnings,
        .now_ms = clock_wall_ms(clock_system())};
}

static void find_objections(struct rebuild *r)
{
    struct handover h = handover_of(r);
    struct handover_findings found = {
        .hold = r->hold,
        .report = &r->report,
        .status = &r->status,
        .own_input = r->own_input.n > 0 ? buf_cstr(&r->own_input) : NULL,
        .tables = r->check != NULL ? table_comparison_objection(r->check) : NULL,
        .tables_uncompared = r->check != NULL && table_comparison_has_failed(r->check)};

    handover_objections(&h, &found, &r->objections);
    for (size_t i = 0; r->verdict.stance == STANCE_SWITCHED && i < r->objections.n; i++)
        (void)diagnostics_add(&r->warnings, &r->objections.items[i]);
    if (r->objections.n > 0 && r->obstacle.code == 0 && r->verdict.stance != STANCE_SWITCHED)
        handover_preview(&h);
    heap_free(h.old_path);
}

// Fails if the old version's database disagrees with its output topics, e.g. after a restore.
static int check_claim(struct rebuild *r, struct hosted_job *old, struct err *e)
{
    struct job_status s;

    hosted_job_read(old, &s);
    err_clear(e);
    return s.claim_refused ? err_set(e, LEAT_EBUSY, "version %d has stopped: %s", r->from, s.why)
                           : 0;
}

static void find_obstacle(struct rebuild *r, struct hosted_job *old, struct http_server *http)
{
    bool runs = old->state == HOSTED_RUNNING;
    char matching[ERR_TEXT_MAX];

    if (check_claim(r, old, &r->obstacle) != 0 ||
        job_versions_check_sinks(r->host.data_dir, plan_of(r),
                                 &(struct job_versions){.runs = r->from}, &r->obstacle) != 0)
        return;
    if (r->report.topics_lag && runs && backlog_matching(old->db, plan_of(r)->job, matching))
        (void)err_set(&r->obstacle, LEAT_EBUSY, "version %d %s", r->from, matching);
    else if (r->report.topics_lag)
        (void)err_set(&r->obstacle, LEAT_EBUSY, "version %d has outputs to publish%s", r->from,
                      runs ? " (see `leat outbox`)"
                           : ", or to match after a restore (run it once more)");
    else
        r->obstacle.code =
            http_check_job(http, &r->wanted->http, hosted_job_face(old), &r->obstacle);
}

// --- the two versions ---

static void set_quiesced(struct hosted_job *old, bool quiesce)
{
    if (hosted_job_engine(old) == NULL)
        return;
    job_rest(hosted_job_engine(old), quiesce);
    worker_wake(&old->instance->worker);
}

static bool is_quiesced(struct hosted_job *old)
{
    return hosted_job_engine(old) == NULL || job_is_at_rest(hosted_job_engine(old));
}

static void set_halted(struct rebuild *r, bool halts)
{
    shadow_host_halt(r->next->shadow, halts);
    worker_wake(&r->next->instance->worker);
}

static void ignore_commit(void *listener, const char *job)
{
    (void)listener, (void)job;
}

// Upgrades a job database's format by opening it. A database locked by a running job is up to date.
static int refresh_format(const char *path, struct err *e)
{
    struct store *s = NULL;
    int rc = jobfile_open_parked(&s, path, e);

    jobfile_close(s);
    return rc == LEAT_ELOCKED ? 0 : rc;
}

static int ready_files(struct rebuild *r, const char *primary, struct err *e)
{
    if (r->migration != NULL)
        return state_migration_poll(r->migration, e);
    int rc = refresh_format(primary, e);
    if (rc == 0)
        rc = version_files_begin(r->host.data_dir, plan_of(r), r->from, e);
    if (rc != 0 || !state_migration_is_due(r->host.data_dir, plan_of(r)))
        return rc;
    r->migration = state_migration_start(&r->host, plan_of(r), r->from, &r->old_lag);
    return state_migration_poll(r->migration, e);
}

static int start_next(struct rebuild *r, const struct hosted_job *old, struct err *e)
{
    char *primary = job_version_path(r->host.data_dir, plan_instance(plan_of(r)), r->from);
    int rc = ready_files(r, primary, e);

    // A build without offsets begins at the spool's first record, which must then stay.
    if (rc == 0 && r->migration == NULL && old->state == HOSTED_RUNNING &&
        plan_postgres_of(old->plan) != NULL && postgres_source_is_trimming(old->instance->sources))
        rc = err_set(e, LEAT_EAGAIN, "that version is trimming its spool");
    buf_clear(&r->own_input);
    if (rc == 0 && !r->back)
        rc = table_diff_own_input(plan_of(r), primary, &r->own_input, e);
    if (rc == 0) {
        r->next = rebuild_successor(r);
        r->next->shadow = shadow_host_new(primary, r->own_input.n > 0);
        shadow_host_measure_lag(r->next->shadow, &r->old_lag);
        if (old->plan != NULL && old->plan->version == r->from)
            shadow_host_read_old_code(r->next->shadow, old->plan);
        rc = hosted_job_start(r->next, &r->host, e);
    }
    if (rc != 0 && (rc != LEAT_EAGAIN || r->next != NULL))
        rebuild_suspend(r);
    heap_free(primary);
    return rc;
}

static enum rebuild_do prepare(struct rebuild *r, struct hosted_job *old, int64_t now)
{
    bool pauses = old->state == HOSTED_RUNNING && r->pause.is_needed;
    bool quiesced = is_quiesced(old); // read first, so that the status below is no older

    if (pauses && check_claim(r, old, &r->obstacle) != 0) {
        set_quiesced(old, false); // the old version must run to accept `leat outbox` actions
        err_clear(&r->failure);
        return REBUILD_DO_NOTHING;
    }
    set_quiesced(old, pauses);
    if (pauses) {
        struct job_status s;

        hosted_job_read(old, &s);
        (void)err_set(&r->failure, LEAT_EAGAIN,
                      "that version first publishes its pending records (see `leat outbox`)");
        return quiesced && s.outbox_waiting == 0 ? REBUILD_DO_PAUSE : REBUILD_DO_NOTHING;
    }
    if (!has_failed(r) && now >= r->start_ms) {
        err_clear(&r->failure);
        r->failure.code = start_next(r, old, &r->failure);
        r->start_ms = hosted_job_passing(r->failure.code) ? now + START_RETRY_MS : 0;
    }
    return REBUILD_DO_NOTHING;
}

static void drop_check(struct rebuild *r)
{
    table_comparison_free(r->check);
    r->check = NULL;
}

static bool is_past_tables(const struct rebuild *r)
{
    return r->accepted || r->switchover.is_ready || r->verdict.stance == STANCE_SWITCHED;
}

// Starts or polls the comparison of the two versions' tables, and returns true until it has ended.
// Tables are not compared in a rollback, whose purpose is to get different rows back. Nor are they
// for an automatic version that has copied all unchanged ones.
static bool check_tables(struct rebuild *r)
{
    if (r->back || is_past_tables(r) || r->obstacle.code != 0 || plan_of(r)->n_tables == 0 ||
        plan_of(r)->method == METHOD_CARRY) {
        drop_check(r);
        return false;
    }
    if (r->check == NULL) {
        char *old = job_version_path(r->host.data_dir, plan_instance(plan_of(r)), r->from);

        // Otherwise a changed schema explains the difference, and the job has logged the fields.
        r->check = table_comparison_start(
            r->host.data_dir, plan_of(r), r->from,
            handover_is_checked(plan_of(r), old) ? r->next->vanished.notes : NULL);
        heap_free(old);
    }
    if (table_comparison_is_running(r->check))
        return true;
    pthread_mutex_lock(&r->lock);
    buf_clear(&r->tables);
    buf_append_bytes(&r->tables, table_comparison_json(r->check));
    pthread_mutex_unlock(&r->lock);
    return false;
}

static struct switchover_facts gather(struct rebuild *r, struct hosted_job *old,
                                      struct http_server *http, int64_t now)
{
    struct switchover_facts f = {.now_ms = now,
                                 .catch_ups = shadow_host_catch_ups(r->next->shadow),
                                 .quiesced = is_quiesced(old),
                                 .reporting = shadow_host_is_reporting(r->next->shadow),
                                 .accepted = r->accepted};

    pthread_mutex_lock(&r->lock);
    f.has_report = shadow_host_report(r->next->shadow, &r->report);
    r->has_report = r->has_report || f.has_report;
    pthread_mutex_unlock(&r->lock);
    worker_status(&r->next->instance->worker, &r->status);
    if (r->switchover.state == SWITCHOVER_AWAITS_ANSWER || is_past_tables(r))
        drop_check(r);
    f.comparing = table_comparison_is_running(r->check);
    if (f.has_report && r->switchover.state == SWITCHOVER_CATCHING_UP) {
        find_obstacle(r, old, http);
        f.comparing = check_tables(r);
        // It lists all keyed outputs, while the job pauses. `leat deploy` prints what it accepts.
        if (!f.comparing && (!r->accepted || (plan_of(r)->is_automatic && r->objections.n == 0)))
            find_objections(r);
        r->parked_then = r->status.parked;
    }
    f.needs_approval = r->objections.n > 0;
    f.blocked = r->obstacle.code != 0;
    f.has_new_errors = r->status.parked > r->parked_then;
    f.follows = r->verdict.stance == STANCE_SWITCHED;
    f.awaits_shards = shard_verdict_waits(r->verdict);
    f.recheck =
        r->report.newly_parked > 0 && r->status.parked <= r->parked_then - r->report.newly_parked;
    return f;
}

// Runs on the new version's thread.
static int take_over(struct job *job, void *arg, struct err *e)
{
    struct handover h = handover_of(arg);
    int rc = handover_perform(&h, job, e);

    heap_free(h.old_path);
    return rc;
}

// Writes the switchover to disk. If it is unclear whether that worked, both versions stay halted.
static void write_switch(struct rebuild *r, struct hosted_job *old,
                         const struct switchover_facts *f)
{
    const struct plan *p = plan_of(r);
    struct job_roles roles;
    uint64_t id = r->verdict.stance != STANCE_ABSTAINS ? r->id : 0;
    int rc = failpoint("switch_level");

    if (rc != 0)
        (void)err_set(&r->obstacle, rc, "failpoint switch_level");
    else
        rc = hosted_job_ask(r->next, take_over, r, &r->obstacle);
    if (rc == 0)
        rc = version_files_switch(r->host.data_dir, p, r->from, r->back, id, &r->obstacle);
    r->switched = rc == 0;
    r->id = r->switched ? id : r->id;
    job_roles_read(r->host.data_dir, plan_instance(p), &roles);
    if (rc == 0 || roles.of[JOB_RUNS] != r->from)
        return;
    switchover_give_up(&r->switchover, f);
    set_halted(r, false);
    set_quiesced(old, false);
}

// Checks invariants 4, 5 and 6 of deploy.h at the beginning of a switch.
static void check_switch(const struct rebuild *r, const struct switchover_facts *f)
{
    ASSERT(f->quiesced && f->has_report && r->obstacle.code == 0);
    ASSERT(r->objections.n == 0 || r->accepted || r->verdict.stance == STANCE_SWITCHED);
    ASSERT(!shard_verdict_waits(r->verdict));
}

static enum rebuild_do advance(struct rebuild *r, struct hosted_job *old,
                               const struct switchover_facts *f)
{
    bool is_retry = r->switchover.state == SWITCHOVER_SWITCHING;

    switch (switchover_step(&r->switchover, f)) {
    case SWITCHOVER_DO_NOTHING:
        break;
    case SWITCHOVER_DO_QUIESCE:
        if (hosted_job_engine(old) != NULL && plan_has_deadlines(plan_of(r)))
            job_deadlines_expect_switch(hosted_job_engine(old));
        set_quiesced(old, true);
        (void)failpoint("switch_resting");
        break;
    case SWITCHOVER_DO_HALT:
        set_halted(r, true);
        (void)failpoint("switch_at_rest");
        break;
    case SWITCHOVER_DO_RESUME:
        set_halted(r, false);
        set_quiesced(old, false);
        break;
    case SWITCHOVER_DO_SWITCH:
        if (!is_retry)
            check_switch(r, f);
        write_switch(r, old, f);
        break;
    }
    if (r->switchover.state == SWITCHOVER_QUIESCING ||
        r->switchover.state == SWITCHOVER_CATCHING_UP)
        return REBUILD_DO_HURRY;
    return r->switched ? REBUILD_DO_SWITCH : REBUILD_DO_NOTHING;
}

// Notes whether the old version waits for disk space. It cannot hand over until there is some.
static void check_old_space(struct rebuild *r, struct hosted_job *old)
{
    struct job_status s;

    hosted_job_read(old, &s);
    err_clear(&r->old_no_space);
    if (s.no_space)
        (void)err_set(&r->old_no_space, LEAT_ENOSPC, "version %d waits: %s", r->from, s.why);
}

static void forget_report(struct rebuild *r)
{
    pthread_mutex_lock(&r->lock);
    r->has_report = false;
    buf_clear(&r->tables);
    pthread_mutex_unlock(&r->lock);
}

// Deletes a build whose results no longer follow from the edited input, so that it starts again.
static enum rebuild_do start_over(struct rebuild *r, struct hosted_job *old)
{
    trace_job(TRACE_INFO, plan_instance(plan_of(r)), "version %d is built again, since %s",
              plan_of(r)->version,
              r->report.is_outdated ? "an earlier release has begun the build"
                                    : "records that it has processed were skipped or edited");
    rebuild_suspend(r);
    set_quiesced(old, false);
    r->status = (struct job_status){0};
    diagnostics_clear(&r->objections);
    forget_report(r);
    r->failure.code = version_files_drop_draft(r->host.data_dir, plan_of(r), &r->failure);
    return REBUILD_DO_NOTHING;
}

enum rebuild_do rebuild_tick(struct rebuild *r, struct hosted_job *old, struct http_server *http)
{
    int64_t now = clock_mono_ms(clock_system());
    enum rebuild_do what;

    r->awaits_purge = false;
    ASSERT(!r->switched); // invariant 4
    r->old_paused = old->state == HOSTED_QUERIES_ONLY;
    old->paused_lag = rebuild_has_stopped(r) ? -1 : r->old_lag;
    check_old_space(r, old);
    if (r->next == NULL) {
        what = prepare(r, old, now);
    } else {
        struct switchover_facts f = gather(r, old, http, now);
        bool is_stale =
            f.has_report && !r->back && (r->report.missed_actions > 0 || r->report.is_outdated);

        what = is_stale && version_files_is_draft(r->host.data_dir, plan_of(r))
                   ? start_over(r, old)
                   : advance(r, old, &f);
    }
    if (!r->switched)
        update_status(r);
    return what;
}

// --- lifecycle ---

struct rebuild *rebuild_new(struct hosted_job *next, int from, bool back,
                            const struct job_host *host)
{
    struct rebuild *r = heap_alloc(sizeof *r);
    struct job_roles roles;

    ASSERT(from != next->plan->version); // invariant 2
    *r = (struct rebuild){.host = *host, .wanted = next, .from = from, .back = back, .old_lag = -1};
    rebuild_pause_of_version(&r->pause, host->data_dir, next->plan, from);
    r->host.follows_spool = r->pause.follows_spool;
    job_roles_read(host->data_dir, plan_instance(next->plan), &roles);
    r->hold = roles.held == next->plan->version;
    r->accepted = roles.accepted == script_code_digest(next->plan->code, true);
    if (plan_is_sharded(next->plan)) // each shard of a rollback has its own copy of the code
        r->id = shard_switch_id(next->plan->version,
                                back ? 0 : script_code_digest(next->plan->code, false));
    r->host.committed = ignore_commit;
    pthread_mutex_init(&r->lock, NULL);
    trace_job(TRACE_INFO, plan_instance(next->plan), "version %d is being built beside version %d",
              next->plan->version, from);
    update_status(r);
    return r;
}

void rebuild_suspend(struct rebuild *r)
{
    drop_check(r);
    pthread_mutex_lock(&r->lock);
    r->resumable = NULL;
    pthread_mutex_unlock(&r->lock);
    if (r->next != NULL)
        hosted_job_end(r->next);
    hosted_job_release(r->next);
    r->next = NULL;
    state_migration_free(r->migration);
    r->migration = NULL;
    r->switchover = (struct switchover){0};
    if (r->switched || r->is_ready)
        update_status(r);
}

void rebuild_await_purge(struct rebuild *r, struct hosted_job *old)
{
    struct job_roles roles;

    job_roles_read(r->host.data_dir, plan_instance(plan_of(r)), &roles);
    if (roles.of[JOB_RUNS] == plan_of(r)->version) // see write_switch
        return;
    rebuild_suspend(r);
    if (!r->awaits_purge || old->rests) // a later rest is the purge's own
        set_quiesced(old, false);
    r->awaits_purge = true;
    r->status = (struct job_status){0};
    err_clear(&r->obstacle);
    (void)err_set(&r->failure, LEAT_EAGAIN, "it starts again when the purge has ended");
    forget_report(r); // its examples may have erased values
    update_status(r);
}

void rebuild_free(struct rebuild *r)
{
    if (r == NULL)
        return;
    rebuild_suspend(r);
    hosted_job_release(r->wanted);
    diagnostics_deinit(&r->objections);
    diagnostics_deinit(&r->reasons);
    diagnostics_deinit(&r->warnings);
    buf_deinit(&r->warning);
    buf_deinit(&r->own_input);
    buf_deinit(&r->tables);
    buf_deinit(&r->corrected);
    corrections_summary_deinit(&r->corrections);
    buf_deinit(&r->sentence);
    buf_deinit(&r->report.compared.examples);
    pthread_mutex_destroy(&r->lock);
    heap_free(r);
}

int rebuild_request_switch(struct rebuild *r, bool accept, bool hold, struct err *e)
{
    bool accepted = !hold && (r->accepted || accept);
    int rc = version_files_hold(r->host.data_dir, plan_of(r), r->from, hold, accepted, e);

    if (rc != 0 && !hold) // `hold` pauses the switchover even if it could not be stored
        return rc;
    r->accepted = accepted;
    r->hold = hold;
    if (r->switchover.state == SWITCHOVER_AWAITS_ANSWER)
        drop_check(r);
    r->switchover.is_ready = r->switchover.is_ready && !hold;
    if (r->switchover.state == SWITCHOVER_AWAITS_ANSWER ||
        r->switchover.state == SWITCHOVER_BUILDING ||
        (r->switchover.state == SWITCHOVER_AWAITS_SHARDS && hold)) {
        r->switchover = (struct switchover){0};
        err_clear(&r->obstacle);
    }
    update_status(r);
    return rc;
}

struct hosted_job *rebuild_successor(struct rebuild *r)
{
    struct hosted_job *j = hosted_job_new_like(r->wanted);

    hosted_job_adopt(j, r->wanted);
    return j;
}

bool rebuild_is_active(const struct rebuild *r)
{
    return r != NULL && !r->switched;
}

bool rebuild_is_rollback(const struct rebuild *r)
{
    return rebuild_is_active(r) && r->back;
}

const struct hosted_job *rebuild_wanted(const struct rebuild *r)
{
    return r->wanted;
}
