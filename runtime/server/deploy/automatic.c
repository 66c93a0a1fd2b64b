// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deploy/automatic.h"

#include "runtime/base/endian.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/deploy/deploy.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/server/deploy/shard_votes.h"
#include "runtime/server/failover/failover_internal.h"
#include "scripts/code_items.h"

// How long a build waits for a shard that lacks it. A rollout reaches the shards one by one.
enum { DESERTED_MS = 15 * 1000 };

// A shard's answer to SUBMISSION_DECIDE has these numbers of 32 bits, and then these strings, each
// after its length.
enum { RANK, RUNS, FREE, IS_KNOWN, BUILD_METHOD, NUMBERS };
enum { FIELDS, QUESTION, SUMMARY, STAMPED, STRINGS };

struct answer {
    struct buf data;
    int numbers[NUMBERS];
    struct bytes strings[STRINGS];
};

// What the shards have answered so far.
struct poll_result {
    struct answer best;
    int free;      // the lowest number that no shard has
    bool is_mixed; // some shards have switched, and others have not
};

// Tests whether the plan has automatic versions, and no stamp yet.
static bool plan_is_undecided(const struct plan *p)
{
    return p != NULL && p->is_automatic && p->method == METHOD_UNDECIDED;
}

// --- one shard ---

static void put_string(struct buf *out, struct bytes text)
{
    buf_append_be32(out, (uint32_t)text.n);
    buf_append_bytes(out, text);
}

static void encode_answer(const struct deployment *d, const struct plan *p, struct buf *out)
{
    const int numbers[NUMBERS] = {deployment_rank(d), d->runs, d->free, d->is_known,
                                  plan_commands(p) != NULL ? METHOD_RECOMPUTE : METHOD_CARRY};
    struct bytes effects = buf_bytes(&d->verdict.effects);
    struct buf text = BUF_EMPTY;

    for (int i = 0; i < NUMBERS; i++) {
        buf_append_be32(out, (uint32_t)numbers[i]);
    }
    deployment_json(d, &text);
    put_string(out, buf_bytes(&text));
    buf_clear(&text);
    diagnostics_join(&d->verdict.questions, &text);
    put_string(out, buf_bytes(&text));
    effects.n =
        d->is_known ? 0 : (size_t)((const uint8_t *)memchr(effects.p, '\n', effects.n) - effects.p);
    put_string(out, effects);
    put_string(out, buf_bytes(&d->code));
    buf_deinit(&text);
}

static int decode_answer(struct answer *a, struct err *e)
{
    struct bytes rest = buf_bytes(&a->data);
    const size_t word = sizeof(uint32_t);

    for (int i = 0; i < NUMBERS + STRINGS; i++) {
        size_t n = i >= NUMBERS && rest.n >= word ? load_be32(rest.p) : 0;

        if (rest.n < word || n > rest.n - word || load_be32(rest.p) > INT32_MAX) {
            return err_set(e, LEAT_EINVAL, "the owner's response is malformed");
        }
        if (i < NUMBERS) {
            a->numbers[i] = (int)load_be32(rest.p);
        } else {
            a->strings[i - NUMBERS] = bytes_of(rest.p + word, n);
        }
        rest = bytes_of(rest.p + word + n, rest.n - word - n);
    }
    return 0;
}

static int answer_for(struct server *s, const struct plan *like, int shard,
                      const struct submission *how, struct buf *out, struct err *e)
{
    struct script_options options = s->config.script;
    struct deployment d = {0};

    options.code = how->undoes ? like->code : how->code;
    options.shard_index = shard;
    struct plan *p = preview_load(like->file, &options, e);
    int rc = p != NULL ? 0 : LEAT_ELOAD;
    if (rc == 0 && !how->undoes && !p->is_automatic) {
        rc = err_set(e, LEAT_EINVAL,
                     "job %s has edition %d here, in which it is not numbered automatically: "
                     "declare its edition",
                     p->job, p->edition);
    }
    if (rc == 0) {
        struct deployment_request request = {
            .plan = p,
            .data_dir = s->config.data_dir,
            .external = s->config.cluster,
            .wish = {.recompute = how->recompute,
                     .from_now = how->from_now,
                     .is_rollback = how->undoes,
                     .drop = how->drop,
                     .creates_topics = s->config.options.auto_create},
            .is_unattended = how->occasion == SUBMISSION_AT_START};

        rc = deployment_decide(&d, &request, e);
    }
    if (rc == 0) {
        encode_answer(&d, p, out);
    }
    deployment_deinit(&d);
    plan_free(p);
    return rc;
}

int automatic_answer(struct server *s, const struct hosted_job *j, const struct submission *how,
                     struct buf *out, struct err *e)
{
    return answer_for(s, j->plan, j->shard, how, out, e);
}

// --- all shards ---

// Takes the answer, whose data is then empty.
static int count_answer(struct poll_result *r, struct answer *a, struct err *e)
{
    int rc = decode_answer(a, e);
    bool is_first = r->best.data.n == 0;

    if (rc == 0) {
        r->free = (int)max_i64(r->free, a->numbers[FREE]);
        r->is_mixed =
            r->is_mixed || (!is_first && a->numbers[RUNS] != 0 && r->best.numbers[RUNS] != 0 &&
                            a->numbers[RUNS] != r->best.numbers[RUNS]);
    }
    if (rc == 0 && (is_first || a->numbers[RANK] > r->best.numbers[RANK])) {
        struct answer worse = r->best;

        r->best = *a;
        *a = worse;
    }
    buf_clear(&a->data);
    return rc;
}

static int poll_here(struct server *s, const struct plan *like, const struct submission *how,
                     struct poll_result *r, struct err *e)
{
    struct answer a = {0};
    int rc = 0;

    for (int shard = 0; shard < like->shard.count && rc == 0; shard++) {
        rc = answer_for(s, like, shard, how, &a.data, e);
        rc = rc == 0 ? count_answer(r, &a, e) : rc;
    }
    buf_deinit(&a.data);
    return rc;
}

static int poll_owners(struct deployed_job *job, const struct submission *how,
                       struct poll_result *r, struct err *e)
{
    struct submission request = *how;
    struct answer a = {0};
    int rc = 0;

    request.action = SUBMISSION_DECIDE;
    for (int shard = 0; shard < job->n_shards && rc == 0; shard++) {
        struct replicated_shard *replica = job->shards[shard].replica;

        rc = replica != NULL ? submission_ask(replica, &request, &a.data, e) : 0;
        rc = rc == 0 && a.data.n > 0 ? count_answer(r, &a, e) : rc;
    }
    buf_deinit(&a.data);
    return rc;
}

// Appends the code with the stamp for all shards. Those with different versions meet in a new one.
static int conclude(const struct poll_result *r, const struct submission *how, struct buf *code,
                    struct err *e)
{
    struct bytes stamped = r->best.strings[STAMPED];
    enum deployment_method method = METHOD_UNDECIDED;
    int version = 0;

    if (r->is_mixed && how->undoes) {
        return err_set(
            e, LEAT_EBUSY,
            "some shards have switched, and others have not yet: repeat the command when "
            "`leat status` shows one version, or deploy the earlier code");
    }
    (void)script_code_version(stamped, &version, &method);
    if (r->is_mixed && method != METHOD_RECOMPUTE) {
        method = r->best.numbers[BUILD_METHOD] == METHOD_CARRY ? METHOD_CARRY : METHOD_RECOMPUTE;
    }
    if (!r->best.numbers[IS_KNOWN] && (method == METHOD_CARRY || method == METHOD_RECOMPUTE)) {
        script_code_with_version(stamped, r->free, method, code);
    } else {
        buf_append_bytes(code, stamped);
    }
    return 0;
}

static int settle(struct deployed_job *job, const char *name, const struct poll_result *r,
                  const struct submission *how, struct buf *code, struct err *e)
{
    struct bytes question = r->best.strings[QUESTION], summary = r->best.strings[SUMMARY];

    if (question.n > 0 && !how->accept && how->is_remote) {
        return err_set(e, LEAT_EINVAL, "this needs --accept: %.*s", BYTES_FMT(question));
    }
    job->file_has_question = question.n > 0 && !how->accept;
    if (job->file_has_question) {
        return err_set(e, LEAT_EINVAL, "the edit waits for `leat switch %s --accept`: %.*s", name,
                       BYTES_FMT(question));
    }
    int rc = conclude(r, how, code, e);
    if (rc == 0 && summary.n > 0 && r->best.numbers[RUNS] != 0) {
        trace_job(TRACE_INFO, name, "%.*s", BYTES_FMT(summary));
    }
    return rc;
}

int automatic_decide(struct deployed_job *job, const struct submission *how, struct buf *code,
                     struct buf *json, struct err *e)
{
    struct server *s = job->server;
    struct script_options options = s->config.script;
    struct poll_result r = {0};
    struct plan *p = NULL;
    int rc;

    if (deployed_job_is_replicated(job)) {
        rc = poll_owners(job, how, &r, e);
    } else {
        options.code = how->undoes ? s->jobs[job->shards[0].slot]->plan->code : how->code;
        p = preview_load(job->label, &options, e);
        rc = p != NULL ? poll_here(s, p, how, &r, e) : LEAT_ELOAD;
    }
    if (rc == 0 && r.best.data.n == 0) { // every owner ignores the code
        buf_append_bytes(code, how->code);
    } else if (rc == 0) {
        buf_append_bytes(json, r.best.strings[FIELDS]);
        rc = settle(job, p != NULL ? p->job : job->shards[0].replica->job, &r, how, code, e);
    }
    buf_deinit(&r.best.data);
    plan_free(p);
    return rc;
}

// --- code that comes without a rollout ---

// Appends the stamped code for `j`, whose file is loaded by a start.
static int decide_alone(struct server *s, size_t i, const struct hosted_job *j, struct buf *code,
                        struct err *e)
{
    struct deployed_job *job = deployed_job_of_slot(s, i);
    const struct plan *first = server_newest_plan(s->jobs[job->shards[0].slot]);
    struct submission how = {.code = j->plan->code,
                             .from_now = s->config.from_now,
                             .drop = s->config.drop,
                             .occasion = SUBMISSION_AT_START};
    struct poll_result r = {0};
    struct answer own = {0};
    int rc;

    if (!failover_hosts(s, i) && j->shard > 0 && first != NULL && !plan_is_undecided(first)) {
        buf_append_bytes(code, first->code);
        return 0;
    }
    if (!failover_hosts(s, i)) {
        rc = poll_here(s, j->plan, &how, &r, e);
    } else if ((rc = automatic_answer(s, j, &how, &own.data, e)) == 0) {
        rc = count_answer(&r, &own, e);
    }
    if (rc == 0 && failover_hosts(s, i) && plan_is_sharded(j->plan) && r.best.numbers[RUNS] != 0 &&
        !r.best.numbers[IS_KNOWN]) {
        rc = err_set(e, LEAT_EINVAL, "all shards must take the edit together: run `leat reload %s`",
                     j->plan->job);
    }
    rc = rc == 0 ? settle(job, j->plan->job, &r, &how, code, e) : rc;
    buf_deinit(&own.data);
    buf_deinit(&r.best.data);
    return rc;
}

static int load_code(struct server *s, struct hosted_job *j, struct bytes code, struct err *e)
{
    struct script_options options = s->config.script;

    options.code = code;
    return hosted_job_load(j, &options, e);
}

int automatic_stamp(struct server *s, size_t i, struct hosted_job *j, struct err *e)
{
    struct buf code = BUF_EMPTY;
    uint64_t loaded = j->loaded;

    if (!plan_is_undecided(j->plan)) {
        return 0;
    }
    int rc = decide_alone(s, i, j, &code, e);
    if (rc == 0) {
        hosted_job_unload(j);
        rc = load_code(s, j, buf_bytes(&code), e);
        j->loaded = loaded;
    }
    buf_deinit(&code);
    return rc;
}

static int load_stored_code(const char *data_dir, const char *instance, struct buf *code)
{
    struct err ignored = {0};
    int rc = deployed_code_load(data_dir, instance, code, &ignored);

    return rc != 0 ? rc : running_code_load(data_dir, instance, code, &ignored);
}

int automatic_open(struct server *s, size_t i, struct err *note, struct err *e)
{
    struct hosted_job *file = s->jobs[i];
    const char *data_dir = s->config.data_dir;
    struct buf code = BUF_EMPTY;
    struct job_roles roles;

    if (!plan_is_undecided(file->plan)) {
        return 0;
    }
    const char *instance = plan_instance(file->plan);
    struct hosted_job *j = hosted_job_new_like(file);
    int rc = note->code = decide_alone(s, i, file, &code, note);
    if (rc != 0 && load_stored_code(data_dir, instance, &code) < 0) {
        *e = *note;
    } else {
        rc = load_code(s, j, buf_bytes(&code), e);
    }
    job_roles_read(data_dir, instance, &roles);
    if (rc == 0 && note->code == 0 && roles.of[JOB_RUNS] != 0 &&
        (j->plan->version != roles.of[JOB_RUNS] || roles.of[JOB_BUILDS] != 0)) {
        rc = deployed_code_store(data_dir, instance, j->plan->version, j->plan->code, e);
    }
    if (rc == 0) {
        j->loaded = file->loaded;
        pthread_rwlock_wrlock(&s->lock);
        s->jobs[i] = j;
        pthread_rwlock_unlock(&s->lock);
    }
    server_discard(rc == 0 ? file : j);
    buf_deinit(&code);
    return rc;
}

// --- the build ---

static void set_abandoned(struct server *s, struct buf *abandoned, struct bytes outcome)
{
    pthread_rwlock_wrlock(&s->lock);
    buf_clear(abandoned);
    buf_append_bytes(abandoned, outcome);
    pthread_rwlock_unlock(&s->lock);
}

int automatic_accept(struct server *s, size_t i, const struct submission *how, struct err *e)
{
    struct hosted_job *j = s->jobs[i];
    struct buf *abandoned = &deployed_job_of_slot(s, i)->shards[j->shard].abandoned;
    // An answer to a question before the build is none to those that the user has yet to see.
    bool accepts = how->accept && rebuild_is_active(j->rebuild) &&
                   (script_code_item(server_newest_plan(j)->code, CODE_ACCEPTED).n == 0 ||
                    rebuild_awaits_answer(j->rebuild) || abandoned->n > 0);

    if (!how->is_stored) {
        set_abandoned(s, abandoned, BYTES_NULL);
    }
    return accepts ? rebuild_request_switch(j->rebuild, true, false, e) : 0;
}

static bool cannot_go_on(struct hosted_job *j, struct err *why)
{
    if (!rebuild_is_stuck(j->rebuild, why)) {
        return false;
    }
    if (rebuild_has_stopped(j->rebuild)) {
        struct hosted_job *resumable = rebuild_retain_resumable(j->rebuild);

        hosted_job_release(resumable);
        return resumable == NULL; // `leat inputs resume` may let it continue
    }
    return rebuild_awaits_answer(j->rebuild) && j->state == HOSTED_QUERIES_ONLY &&
           j->instance != NULL;
}

static bool must_abandon(struct server *s, size_t i, struct err *why)
{
    struct hosted_job *j = s->jobs[i];

    if (!rebuild_is_active(j->rebuild) || !rebuild_wanted(j->rebuild)->plan->is_automatic) {
        return false;
    }
    struct shard_survey others = shard_votes_survey(s, i);
    if (others.has_switched || others.is_unknown) { // the decision to switch may have been made
        return false;
    }
    if (others.is_lacking && others.deserted_ms >= DESERTED_MS) {
        (void)err_set(why, LEAT_ESTOPPED, "shard %d is not building this code", others.shard);
        return true;
    }
    return cannot_go_on(j, why);
}

bool automatic_abandon(struct server *s, size_t i)
{
    struct deployed_job *job = deployed_job_of_slot(s, i);
    struct hosted_job *j = s->jobs[i];
    struct buf code = BUF_EMPTY, outcome = BUF_EMPTY;
    struct err why = {0}, e = {0};
    int shard = j->shard;

    if (!must_abandon(s, i, &why) ||
        running_code_load(s->config.data_dir, plan_instance(j->plan), &code, &e) != 0) {
        buf_deinit(&code);
        return false;
    }
    struct submission how = {.code = buf_bytes(&code), .is_stored = true};
    job->file_has_question = rebuild_awaits_answer(j->rebuild) && !job->shards[shard].is_remote;
    rebuild_write(j->rebuild, REBUILD_UNFINISHED, &outcome);
    // A command that follows the build must find the outcome as soon as the build is gone.
    set_abandoned(s, &job->shards[shard].abandoned, buf_bytes(&outcome));
    int rc = failover_hosts(s, i) ? takeover_apply(job->shards[shard].replica, &how, &e)
                                  : server_ask_shard(s, i, &how, &e);
    if (rc == 0) {
        (void)err_wrap(&why, LEAT_ESTOPPED, "the build is abandoned, and the old code runs");
        trace_job(TRACE_ERROR, hosted_job_instance(s->jobs[i]), "%s", why.text);
        server_note_shard(s, i, &why);
    } else {
        set_abandoned(s, &job->shards[shard].abandoned, BYTES_NULL);
    }
    buf_deinit(&code);
    buf_deinit(&outcome);
    return s->jobs[i] != j;
}
