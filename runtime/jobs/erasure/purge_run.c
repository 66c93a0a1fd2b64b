// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/purge_run.h"

#include <stdio.h>

#include "projections/jobfile.h"
#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/job_transact.h"
#include "runtime/plan/entities/plan_entities.h"

enum { POLL_MS = 50, PAGE_ERASURES = 1000 };

static struct purge_run *run_of(struct purge *p)
{
    return container_of(p, struct purge_run, purge);
}

static int check_not_leaving(struct purge_run *r, struct err *e)
{
    return wakeup_ended(&r->leave) ? err_set(e, LEAT_ECANCELED, "the job is leaving this process")
                                   : 0;
}

void purge_assert_may_change(struct purge *p)
{
    const struct purge_run *r = run_of(p);

    ASSERT(!p->is_preview && r->state.stage > PURGE_CHECK); // invariant 1
    ASSERT(purge_stage_is_open(r->state.stage) && r->confirmed == r->state.stage);
}

void purge_note(struct purge *p, const struct purge_note *note)
{
    struct purge_run *r = run_of(p);

    pthread_mutex_lock(&r->lock);
    purge_report_add(&r->state.report, (int)r->state.stage, note);
    pthread_mutex_unlock(&r->lock);
}

int purge_progress(struct purge *p, int64_t done, int64_t total, struct err *e)
{
    struct purge_run *r = run_of(p);

    pthread_mutex_lock(&r->lock);
    if (done != r->state.done) {
        r->state.waiting[0] = 0;
        r->waited_ms = 0;
    }
    r->state.done = done;
    r->state.total = total;
    pthread_mutex_unlock(&r->lock);
    return check_not_leaving(r, e);
}

static int note_wait(struct purge_run *r, const char *why, struct err *e)
{
    pthread_mutex_lock(&r->lock);
    snprintf(r->state.waiting, sizeof r->state.waiting, "%s", why);
    r->waited_ms += POLL_MS;
    pthread_mutex_unlock(&r->lock);
    return check_not_leaving(r, e);
}

int purge_wait(struct purge *p, const char *why, struct err *e)
{
    (void)wakeup_wait(&run_of(p)->leave, POLL_MS);
    return note_wait(run_of(p), why, e);
}

// --- the stored state ---

#define IS_DONE "CASE WHEN json_valid(value) THEN value ->> 'stage' END = 'done'"

static int load(struct db *db, enum purge_entry which, struct purge_state *out, struct err *e)
{
    const char *sql =
        which == PURGE_ENTRY_DONE
            ? "SELECT value FROM _leat_meta WHERE name IN ('purge', 'purge_done') AND " IS_DONE
            : "SELECT value FROM _leat_meta WHERE name = 'purge'";
    bool by_stage = which == PURGE_ENTRY_TO_RESUME;
    struct buf json = BUF_EMPTY;
    int rc = db_query_append(db, sql, NULL, &json, e);

    if (rc >= 0)
        rc = json.n > 0 ? purge_state_decode(out, buf_bytes(&json), by_stage, e) : 0;
    buf_deinit(&json);
    return rc;
}

int purge_state_load(const char *db_path, enum purge_entry which, struct purge_state *out,
                     struct err *e)
{
    struct db *db = NULL;
    int rc = file_open_made(db_path, &db, e);

    if (rc != 0)
        return rc;
    rc = load(db, which, out, e);
    db_close(db);
    return rc;
}

bool purge_is_stored(const char *db_path)
{
    struct purge_state stored = {0};
    int rc = purge_state_load(db_path, PURGE_ENTRY_LAST, &stored, NULL);

    purge_report_deinit(&stored.report);
    return rc == 0 && purge_stage_is_open(stored.stage);
}

int purge_find_stored(struct hosted_job *j, struct store *s, struct err *e)
{
    struct purge_state stored = {0};
    int rc = load(jobfile_db(s), PURGE_ENTRY_LAST, &stored, e);

    j->purging = purge_stage_is_open(stored.stage) && !fail_switch("purge_never_resumes");
    purge_report_deinit(&stored.report);
    return rc;
}

struct checkpoint {
    const struct purge_state *state;
    struct store *file; // the engine's own store may be a wrapper
    struct job *job;
};

// The last report survives a failed check, but no purge: it names rows that may be erased by then.
static int keep_last_report(struct db *db, enum purge_stage stage, struct err *e)
{
    static const char keep[] = "REPLACE INTO _leat_meta SELECT 'purge_done', value FROM _leat_meta"
                               " WHERE name = 'purge' AND " IS_DONE;
    static const char drop[] = "DELETE FROM _leat_meta WHERE name = 'purge_done'";

    return db_query_run(db, stage == PURGE_CHECK || stage == PURGE_FAILED ? keep : drop, NULL, e);
}

static int write_state(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct checkpoint *at = arg;
    struct buf json = BUF_EMPTY;

    (void)s;
    purge_state_encode(at->state, &json);
    int rc = keep_last_report(jobfile_db(at->file), at->state->stage, e);
    if (rc == 0)
        rc = db_query_run(jobfile_db(at->file), "REPLACE INTO _leat_meta VALUES ('purge', ?1)",
                          DB_ARGS(db_text(buf_bytes(&json))), e);
    buf_deinit(&json);
    if (rc == 0 && at->state->stage == PURGE_DONE && at->state->through >= 0)
        rc = job_erasures_mark(at->job, at->state->through, c->now, e);
    return rc;
}

static int commit_state(struct job *j, void *arg, struct err *e)
{
    const struct purge_run *r = arg;
    struct checkpoint at = {&r->state, r->purge.job->instance->store, j};
    struct job_transaction t = {
        .now = clock_wall_ms(clock_system()), .write = write_state, .arg = &at};

    return job_transact(j, &t, e);
}

int purge_run_store(struct purge_run *r, struct err *e)
{
    struct commit_gate *gate = r->purge.job->http.gate;
    enum purge_stage last = r->confirmed, stage = r->state.stage;

    // Invariants 1 and 9: no stage is skipped, so only a complete purge marks its erasures.
    ASSERT(last == PURGE_NONE || stage == last ||
           stage == purge_step(last, PURGE_ON_FINISHED, false) ||
           stage == purge_step(last, PURGE_ON_FAILED, false));
    int rc = hosted_job_ask(r->purge.job, commit_state, r, e);
    int64_t ticket = commit_gate_ticket(gate);
    while (rc == 0 && (rc = commit_gate_wait(gate, ticket, POLL_MS, e)) == LEAT_EAGAIN)
        rc = note_wait(r, "the job's last commit is not replicated yet; see `leat status`", e);
    if (rc == 0) {
        r->confirmed = stage;
        r->purge.has_unconfirmed_findings = false;
    }
    return rc;
}

int purge_confirm(struct purge *p, struct err *e)
{
    int rc = p->is_preview ? 0 : purge_run_store(run_of(p), e);

    return rc != 0 ? rc : check_not_leaving(run_of(p), e);
}

// --- what a purge covers ---

struct scope {
    const struct hosted_job *job;
    struct erasure_page page;
    int64_t n_pending, commands_end;
    int64_t erasing_end; // the offset after the last command of a pending erasure
};

static int note_offset(void *arg, const struct store_offset *o)
{
    struct scope *s = arg;

    if (strcmp(o->topic, plan_commands(s->job->plan)->commands_topic) == 0)
        s->commands_end = o->next;
    return 0;
}

// Reads the offset with every page, so that it belongs to the same commit as the last erasure.
static int read_page(struct job *j, void *arg, struct err *e)
{
    struct scope *s = arg;
    struct store *store = s->job->instance->store;
    struct arena a = {0};
    int rc = job_erasures_list(j, &s->page, &a, e);

    for (size_t i = 0; rc == 0 && i < s->page.n; i++) {
        const struct erasure *x = &s->page.items[i];

        if (x->purged_at != 0)
            continue;
        s->n_pending++;
        s->erasing_end = max_i64(s->erasing_end, x->command_offset + 1);
    }
    arena_deinit(&a);
    return rc != 0 ? rc : store->ops->offsets(store, note_offset, s, e);
}

int purge_run_fix_scope(struct purge_run *r, struct err *e)
{
    struct scope s = {.job = r->purge.job,
                      .page = {.after = -1, .through = r->state.through, .n = PAGE_ERASURES}};
    int rc = 0;

    if (fail_switch("purge_exceeds_preview"))
        s.page.through = INT64_MAX;
    while (rc == 0 && plan_commands(s.job->plan) != NULL && s.page.n > 0) {
        s.page.n = PAGE_ERASURES;
        rc = hosted_job_ask(r->purge.job, read_page, &s, e);
    }
    if (rc != 0)
        return rc;
    pthread_mutex_lock(&r->lock);
    r->state.n_erasures = s.n_pending;
    r->state.through = s.page.after;
    // A request's limit must not spare the commands of an erasure that is then marked as purged.
    r->state.commands_end = min_i64(s.commands_end, max_i64(r->state.commands_end, s.erasing_end));
    pthread_mutex_unlock(&r->lock);
    return 0;
}
