// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deploy/deployed_job.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/server/deploy/automatic.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/server_hardening.h"

enum { RETRY_MS = 1000, RETRY_MS_MAX = 60 * 1000 };
enum { MIXED_MS = 10 * 1000, MIXED_REPEAT_MS = 10 * 60 * 1000 };

// --- the list of jobs ---

struct deployed_job *deployed_job_add(struct server *s, struct deployed_job *job, size_t slot)
{
    _Atomic(struct deployed_job *) *last = &s->deployed;
    bool is_new = job == NULL;

    if (is_new) {
        job = heap_zalloc(sizeof *job);
        job->server = s;
        job->file = job->label = heap_strdup(s->jobs[slot]->file);
    }
    ASSERT(s->jobs[slot]->shard == job->n_shards);
    job->shards[job->n_shards].slot = slot;
    job->n_shards++;
    while (*last != NULL) {
        last = &(*last)->next;
    }
    *last = is_new ? job : NULL;
    return job;
}

struct deployed_job *deployed_job_of_file(const struct server *s, const char *file)
{
    struct deployed_job *merged = NULL;

    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        if (strcmp(job->label, file) != 0 && (job->file == NULL || strcmp(job->file, file) != 0)) {
            continue;
        }
        if (!job->is_merged) {
            return job;
        }
        merged = job;
    }
    ASSERT(merged != NULL); // the job that it was merged into has got yet another file
    return merged;
}

struct deployed_job *deployed_job_of_slot(const struct server *s, size_t slot)
{
    for (struct deployed_job *job = s->deployed; job != NULL; job = job->next) {
        for (int i = 0; i < job->n_shards; i++) {
            if (job->shards[i].slot == slot) {
                return job;
            }
        }
    }
    return NULL; // the server is still loading its job files
}

size_t server_slot(const struct server *s, const char *file, int shard)
{
    const struct deployed_job *job = deployed_job_of_file(s, file);

    ASSERT(shard < job->n_shards);
    return job->shards[shard].slot;
}

struct hosted_job *deployed_job_new_shard(const struct deployed_job *job, int shard)
{
    struct hosted_job *j = hosted_job_new(job->file != NULL ? job->file : job->label);

    j->shard = shard;
    return j;
}

bool deployed_job_is_replicated(const struct deployed_job *job)
{
    return job->shards[0].replica != NULL;
}

void deployed_jobs_free(struct server *s)
{
    while (s->deployed != NULL) {
        struct deployed_job *job = s->deployed;

        s->deployed = job->next;
        buf_deinit(&job->wanted_code);
        for (int i = 0; i < job->n_shards; i++) {
            buf_deinit(&job->shards[i].abandoned);
        }
        heap_free(job->label);
        heap_free(job);
    }
}

// --- starting a shard ---

int deployed_shard_start(struct hosted_job *j, const struct job_host *host, struct err *e)
{
    int rc = j->state == HOSTED_QUERIES_ONLY ? 0 : hosted_job_start(j, host, e);

    if (rc != 0) {
        hosted_job_end(j);
    }
    return rc;
}

bool deployed_shard_start_or_fail(struct hosted_job *j, const struct job_host *host)
{
    struct err e = {0};
    int rc = deployed_shard_start(j, host, &e);

    if (rc != 0) {
        hosted_job_failed(j, &e);
    }
    return rc == 0;
}

// --- rollouts ---

const char *submission_outcome_word(const struct submission *how)
{
    return how->is_remote ? "deployed" : "reloaded";
}

static int ask(struct deployed_job *job, int i, const struct submission *how, struct buf *out,
               struct err *e)
{
    struct deployed_shard *shard = &job->shards[i];

    return shard->replica != NULL ? submission_ask(shard->replica, how, out, e)
                                  : server_ask_shard(job->server, shard->slot, how, e);
}

// Lists the shards that a rollout concerns, and returns their number.
static int choose_shards(const struct deployed_job *job, const struct submission *how,
                         int out[SHARDS_MAX])
{
    int n = 0;

    for (int i = 0; i < job->n_shards; i++) {
        const struct replicated_shard *replica = job->shards[i].replica;

        if (deployed_job_is_replicated(job)
                ? replica != NULL && (how->occasion != SUBMISSION_AT_START || replica->pending)
                : replica == NULL) {
            out[n++] = i;
        }
    }
    return n;
}

static void want(struct deployed_job *job, const struct submission *how, int ahead)
{
    buf_clear(&job->wanted_code);
    buf_append_bytes(&job->wanted_code, how->code);
    job->wanted = *how;
    job->wanted.code = buf_bytes(&job->wanted_code);
    job->wanted.job = NULL;
    job->wanted.occasion = SUBMISSION_ON_RETRY;
    job->ahead = ahead;
    job->ahead_revision = job->shards[ahead].revision;
    job->delay_ms = RETRY_MS;
    job->retry_ms = clock_mono_ms(clock_system()) + RETRY_MS;
}

// Asks all shards before any of them changes, since one that has read nothing yet would accept a
// change that the others refuse.
static int check_all(struct deployed_job *job, const struct submission *how, const int *shards,
                     int n, struct buf *json, struct err *e)
{
    struct submission check = *how;
    int rc = 0;

    check.action = SUBMISSION_CHECK;
    for (int k = 0; k < n && n > 1 && how->action == SUBMISSION_RELOAD && rc == 0; k++) {
        buf_clear(json);
        rc = ask(job, shards[k], &check, json, e);
    }
    if (rc != 0 && !deployed_job_is_replicated(job)) {
        server_note_refusal(job, e);
    }
    return rc;
}

static int apply_all(struct deployed_job *job, const struct submission *how, const int *shards,
                     int n, struct buf *json, struct err *e)
{
    bool was_replicated = deployed_job_is_replicated(job), has_failed[SHARDS_MAX] = {0};
    struct buf result = BUF_EMPTY;
    int rc = 0, ahead = -1, failed = -1, bases[SHARDS_MAX] = {0};

    for (int k = 0; k < n && n > 1 && was_replicated; k++) {
        struct replicated_shard *replica = job->shards[shards[k]].replica;

        (void)submission_poll(replica); // a stale stamp can only end the retries
        bases[k] = submission_stamp(replica);
    }
    for (int k = 0; k < n; k++) {
        struct err why = {0};

        buf_clear(&result);
        int shard_rc = ask(job, shards[k], how, &result, &why);
        if (k == 0 || (shard_rc != 0 && rc == 0)) {
            buf_clear(json);
            buf_append_bytes(json, buf_bytes(&result));
        }
        if (shard_rc != 0 && rc == 0) {
            rc = shard_rc;
            *e = why;
            failed = shards[k];
        }
        has_failed[shards[k]] = shard_rc != 0;
        ahead = ahead < 0 && shard_rc == 0 ? shards[k] : ahead;
    }
    buf_deinit(&result);
    if (ahead < 0 || was_replicated != deployed_job_is_replicated(job)) {
        return rc;
    }
    want(job, how, ahead);
    for (int k = 0; k < n; k++) {
        job->shards[shards[k]].is_behind = has_failed[shards[k]];
        job->shards[shards[k]].base = bases[k];
    }
    return rc == 0 ? 0
                   : err_wrap(e, rc, "shard %d has the code, and shard %d keeps trying to take it",
                              ahead, failed);
}

static int check_and_apply(struct deployed_job *job, const struct submission *how, struct buf *json,
                           struct err *e)
{
    int shards[SHARDS_MAX];
    int n = choose_shards(job, how, shards);
    int rc = check_all(job, how, shards, n, json, e);

    return rc == 0 ? apply_all(job, how, shards, n, json, e) : rc;
}

int deployed_job_roll_out(struct deployed_job *job, const struct submission *how, struct buf *json,
                          struct err *e)
{
    struct buf code = BUF_EMPTY, decision = BUF_EMPTY;
    struct submission decided = *how;

    if (!how->decides) {
        return check_and_apply(job, how, json, e);
    }
    int rc = automatic_decide(job, how, &code, &decision, e);
    if (rc == 0) {
        (void)failpoint("deploy_decided");
        decided.code = buf_bytes(&code);
        if (how->undoes && how->accept) { // the earlier code may declare its version
            decided.from_now = decided.drop = true;
        }
        rc = check_and_apply(job, &decided, json, e);
    } else if (!how->is_remote && !deployed_job_is_replicated(job)) {
        server_note_refusal(job, e);
    }
    buf_printf(json, "%s%s", json->n > 0 && decision.n > 0 ? "," : "", buf_cstr(&decision));
    buf_deinit(&code);
    buf_deinit(&decision);
    return rc;
}

// Returns the digest of the code that the shard is to run, or 0 if its owner does not respond.
static uint64_t deployed_digest(const struct deployed_job *job, int i)
{
    const struct deployed_shard *shard = &job->shards[i];

    if (shard->replica != NULL) {
        return submission_poll(shard->replica) ? shard->replica->deployed_digest : 0;
    }
    const struct plan *p = server_newest_plan(job->server->jobs[shard->slot]);
    return p != NULL ? script_code_digest(p->code, false) : 0;
}

static void abandon_retries(struct deployed_job *job, int i)
{
    struct deployed_shard *shard = &job->shards[i];

    if (shard->replica != NULL && job->wanted.condition != DEPLOY_IF_NEWEST) {
        submission_dismiss(shard->replica, &job->wanted);
        warn_job(CODE("deployment-differs"), job->label,
                 "shard %d is no longer retried, because another deployment has replaced this one. "
                 "If that was not meant, deploy again",
                 i);
    }
    shard->is_behind = false;
}

static void retry_shard(struct deployed_job *job, int i)
{
    struct deployed_shard *shard = &job->shards[i];
    uint64_t deployed = deployed_digest(job, job->ahead);
    struct buf result = BUF_EMPTY;
    struct err e = {0};

    if (deployed == 0) {
        return;
    }
    job->wanted.base = shard->base;
    if ((job->wanted.action == SUBMISSION_RELOAD &&
         deployed != script_code_digest(job->wanted.code, false)) ||
        job->shards[job->ahead].revision != job->ahead_revision ||
        (shard->replica != NULL && submission_poll(shard->replica) &&
         submission_is_superseded(shard->replica, &job->wanted))) {
        abandon_retries(job, i);
        return;
    }
    shard->is_behind = ask(job, i, &job->wanted, &result, &e) != 0;
    if (shard->is_behind) {
        warn_job(CODE("deployment-differs"), job->label,
                 "shard %d still lacks the deployed code: %s", i, e.text);
    } else if (shard->replica != NULL) { // its owner reports the effect
        trace_job(TRACE_INFO, job->label, "shard %d has answered the retry", i);
    } else if (!shard->is_retired) {
        trace_job(TRACE_INFO, hosted_job_instance(job->server->jobs[shard->slot]), "%s",
                  submission_outcome_word(&job->wanted));
        server_audit_job(job->server, shard->slot, "ReloadJob");
    }
    buf_deinit(&result);
}

// Returns a replicated shard whose deployment is known to differ from that of shard 0, or else 0.
static int find_differing_shard(const struct deployed_job *job)
{
    const struct replicated_shard *first = job->shards[0].replica;

    for (int i = 1; i < job->n_shards && first != NULL && first->deployed_digest != 0; i++) {
        const struct replicated_shard *other = job->shards[i].replica;

        if (other != NULL && other->deployed_digest != 0 &&
            submission_stamp(other) != submission_stamp(first)) {
            return i;
        }
    }
    return 0;
}

static void warn_if_mixed(struct deployed_job *job)
{
    int64_t now = clock_mono_ms(clock_system());
    int i = find_differing_shard(job);

    if (i == 0) {
        job->mixed_warning_ms = 0;
    } else if (job->mixed_warning_ms == 0) {
        job->mixed_warning_ms = now + MIXED_MS;
    } else if (now >= job->mixed_warning_ms) {
        job->mixed_warning_ms = now + MIXED_REPEAT_MS;
        warn_job(CODE("deployment-differs"), job->label,
                 "shards 0 and %d have different deployments: unless one is still in progress, "
                 "repeat the last `leat reload`, `leat deploy` or `leat retire`",
                 i);
    }
}

void deployed_job_retry(struct deployed_job *job)
{
    warn_if_mixed(job);
    if (clock_mono_ms(clock_system()) < job->retry_ms) {
        return;
    }
    for (int i = 0; i < job->n_shards; i++) {
        if (job->shards[i].is_behind) {
            retry_shard(job, i);
        }
    }
    job->delay_ms = min_i64(2 * job->delay_ms, RETRY_MS_MAX);
    job->retry_ms = clock_mono_ms(clock_system()) + job->delay_ms;
}
