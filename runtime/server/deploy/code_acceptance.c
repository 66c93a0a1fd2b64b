// SPDX-License-Identifier: Apache-2.0
//
// The owner's side of deployments: applies submitted code as a reload does, and answers once that
// is confirmed. Submitting the deployed code again changes nothing.
#include "runtime/server/failover/failover_internal.h"

#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/db/commit_gate.h"
#include "runtime/server/deploy/automatic.h"
#include "runtime/server/deploy/deploy_report.h"
#include "runtime/server/peers.h"
#include "runtime/server/erasure/purge_task.h"
#include "runtime/server/server_hardening.h"
#include "scripts/code_items.h"

#define REQUEST_FORMAT VERSION_OF(DEPLOY_REQUEST)
enum { REQUEST_WITHOUT_REVISION = 1, REQUEST_HEAD_BYTES = 8 };
enum { FLAG_FROM_NOW = 1, FLAG_DROP = 2, FLAG_ACCEPT = 4, FLAG_HOLD = 8, FLAG_REMOTE = 16 };
enum { FLAG_BASE = 32 }; // the field of the version has `base`
enum { FLAG_RECOMPUTE = 64, FLAG_UNDO = 128 };

// A submission in progress.
struct acceptance {
    struct replicated_shard *shard;
    const struct submission *how;
    struct buf *out;
    struct commit_gate *gate; // a reference to the gate of the term that applied it, or NULL
    int64_t ticket;
    bool may_have_effect; // the owner has begun to apply it
    bool may_decide;      // the code of SUBMISSION_DECIDE meets its condition
};

bool submission_may_retry(int rc)
{
    return hosted_job_passing(rc) || rc == LEAT_ECLOSED || rc == LEAT_EFENCED;
}

static int stamp_of(uint64_t digest, bool is_retired)
{
    return (int)(digest >> 35 << 2) | (is_retired ? 3 : 1);
}

int submission_stamp(const struct replicated_shard *shard)
{
    return stamp_of(shard->deployed_digest, failover_deployed(shard)->is_retired);
}

bool submission_is_superseded(const struct replicated_shard *shard, const struct submission *how)
{
    int stamp = submission_stamp(shard);

    if (how->base == 0 || stamp == how->base || fail_switch("retry_any_base")) {
        return false;
    }
    // An attempt that has failed may have had its effect.
    return how->action == SUBMISSION_RETIRE
               ? !failover_deployed(shard)->is_retired
               : stamp != stamp_of(script_code_digest(how->code, false), false);
}

// --- on the main thread ---

// Refuses a changed job file of a process that has missed a deployment.
static int check_seen(const struct replicated_shard *shard, const struct submission *how,
                      struct err *e)
{
    const char *data_dir = shard->server->config.data_dir;
    struct job_roles roles;

    job_roles_read(data_dir, shard->instance, &roles);
    if (roles.revision == 0 || how->seen == roles.revision || how->seen == SUBMISSION_BLIND ||
        (script_code_digest(how->code, false) == roles.code && roles.retired == 0) ||
        fail_switch("submit_unseen")) {
        return 1;
    }
    int newest = deployed_code_lowest_version(data_dir, shard->instance, DEPLOY_IF_NEWEST, e);
    if (newest < 0 || how->version >= newest) {
        return newest < 0 ? newest : 1;
    }
    return err_set(e, LEAT_EINVAL,
                   "%.*s may be older than the deployed code, since this process had not seen "
                   "revision %d: copy the current file here, or deploy this one with `leat reload "
                   "%s`",
                   BYTES_FMT(script_code_file(how->code)), roles.revision, shard->job);
}

int submission_check_condition(const struct replicated_shard *shard, const struct submission *how,
                               struct err *e)
{
    int lowest = deployed_code_lowest_version(shard->server->config.data_dir, shard->instance,
                                              how->condition, e);

    if (lowest < 0) {
        return lowest;
    }
    if (fail_switch("submit_any_version")) {
        return 1;
    }
    if (how->version >= lowest || (how->version == 0 && how->condition == DEPLOY_UNLESS_LOWER)) {
        return how->condition == DEPLOY_UNLESS_LOWER ? check_seen(shard, how, e) : 1;
    }
    if (how->condition == DEPLOY_IF_NEWEST) {
        return 0;
    }
    return err_set(e, LEAT_EINVAL,
                   "%.*s declares version %d, which is lower than the deployed version %d: copy "
                   "the current file here, or go back with `leat rollback %s` or `leat reload %s`",
                   BYTES_FMT(script_code_file(how->code)), how->version, lowest, shard->job,
                   shard->job);
}

// Returns whether reloading the code would only restart a job that is in order.
static bool is_redundant(const struct replicated_shard *shard, struct bytes code)
{
    struct hosted_job *j = shard->server->jobs[shard->slot];
    struct job_status status;

    hosted_job_read(j, &status);
    return !j->placeholder && status.state != JOB_STOPPED && j->note[0] == 0 &&
           !rebuild_has_stopped(j->rebuild) &&
           script_code_digest(code, true) == script_code_digest(buf_bytes(&shard->wanted), true) &&
           bytes_eq(script_code_item(code, CODE_VERSION),
                    script_code_item(buf_bytes(&shard->wanted), CODE_VERSION));
}

static int reload(struct replicated_shard *shard, const struct submission *how, struct err *e)
{
    struct server *s = shard->server;

    if (how->action == SUBMISSION_RETIRE) {
        return deployment_record_retire(s, shard->slot, e);
    }
    if (is_redundant(shard, how->code)) {
        int rc =
            how->condition == DEPLOY_ALWAYS ? deployment_record_write(s, shard->slot, how, e) : 0;

        return rc == 0 ? automatic_accept(s, shard->slot, how, e) : rc;
    }
    int rc = takeover_apply(shard, how, e);
    if (rc == 0) {
        trace_job(TRACE_INFO, shard->instance, "%s", submission_outcome_word(how));
        server_audit_job(s, shard->slot, "ReloadJob");
    }
    return rc == 0 ? automatic_accept(s, shard->slot, how, e) : rc;
}

// Loads the code into `j`, and returns whether it declares the version that runs.
static int load_submitted(const struct replicated_shard *shard, struct bytes code,
                          struct hosted_job *j, struct err *e)
{
    struct server *s = shard->server;
    struct script_options options = s->config.script;
    struct job_roles roles;

    options.code = code;
    int rc = hosted_job_load(j, &options, e);
    if (rc == 0) {
        rc = failover_check_job(s, shard->slot, j, e);
    }
    if (rc == 0) {
        rc = failover_check_level(s, shard->slot, j->plan, e);
    }
    job_roles_read(s->config.data_dir, shard->instance, &roles);
    return rc != 0 ? rc : j->plan->version == roles.of[JOB_RUNS];
}

static int check(struct replicated_shard *shard, const struct submission *how, struct err *e)
{
    struct hosted_job *j = hosted_job_new_like(shard->server->jobs[shard->slot]);
    struct job_host host = server_host(shard->server);
    int rc = load_submitted(shard, how->code, j, e);

    host.from_now = how->from_now;
    host.drop = how->drop;
    if (rc == 1) {
        rc = hosted_job_check(j, &host, e);
    } else if (rc == 0) {
        rc = deploy_check_older(j->plan, &host, e);
    }
    server_discard(j);
    return rc;
}

// Starts to build the code's version, as server_go_forward does for a saved job file.
static int go_forward(struct replicated_shard *shard, const struct submission *how, struct err *e)
{
    struct server *s = shard->server;
    size_t i = shard->slot;
    struct hosted_job *j = hosted_job_new_like(s->jobs[i]);
    int rc = load_submitted(shard, how->code, j, e);

    if (rc == 1 && script_code_digest(how->code, false) != shard->deployed_digest) {
        rc = err_set(e, LEAT_EINVAL,
                     "%s names version %d, which is already running: set a new version, or "
                     "change the job in place with `leat reload %s`",
                     j->plan->file, j->plan->version, shard->job);
    }
    server_discard(j);
    if (rc >= 0) {
        rc = deploy_clear_declined(s, i, e);
    }
    if (rc == 0 && (rebuild_is_rollback(s->jobs[i]->rebuild) ||
                    !rebuild_is_active(s->jobs[i]->rebuild) || !is_redundant(shard, how->code))) {
        rc = takeover_apply(shard, how, e);
    }
    return rc;
}

static int switch_version(struct replicated_shard *shard, const struct submission *how,
                          struct err *e)
{
    struct server *s = shard->server;
    bool waited = rebuild_is_stuck(s->jobs[shard->slot]->rebuild, NULL);

    server_set_switch_order(s, how->hold ? SWITCH_HOLD : SWITCH_PROCEED);
    int rc = go_forward(shard, how, e);
    server_set_switch_order(s, SWITCH_AS_STORED);
    return rc != 0 ? rc : server_approve_rebuild(s, shard->slot, waited, how->accept, how->hold, e);
}

static int apply_on_main(struct server *s, void *arg, struct err *e)
{
    struct acceptance *a = arg;
    struct replicated_shard *shard = a->shard;
    bool switches = a->how->action == SUBMISSION_SWITCH;

    if (!shard->here || (a->how->condition == DEPLOY_ALWAYS && failpoint("deploy_command") != 0)) {
        return err_set(e, LEAT_EFENCED, "job %s has moved to another process", shard->instance);
    }
    if (submission_is_superseded(shard, a->how)) {
        return err_set(e, LEAT_EINVAL, "job %s has taken another deployment", shard->instance);
    }
    int rc = submission_check_condition(shard, a->how, e);
    if (rc <= 0) {
        return rc;
    }
    rc = a->how->undoes ? 0 : deployment_record_check_params(s, shard->slot, a->how, e);
    if (rc == 0) {
        rc = purge_check_deployment(s, s->jobs[shard->slot],
                                    !switches && a->how->action != SUBMISSION_RETIRE, e);
    }
    if (rc != 0) {
        return rc;
    }
    if (a->how->action == SUBMISSION_DECIDE) {
        a->may_decide = true;
        a->gate = commit_gate_retain(shard->gate);
        return 0;
    }
    if (a->how->action == SUBMISSION_CHECK) {
        return check(shard, a->how, e);
    }
    a->may_have_effect = true;
    rc = switches ? switch_version(shard, a->how, e) : reload(shard, a->how, e);
    if (rc != 0) {
        return rc;
    }
    if (switches) {
        deploy_report_versions(s->jobs[shard->slot], s->config.data_dir, REBUILD_UNFINISHED,
                               a->out);
    } else {
        deploy_report_reloaded(s->jobs[shard->slot], a->out);
    }
    a->gate = commit_gate_retain(shard->gate);
    a->ticket = commit_gate_ticket(shard->gate);
    return 0;
}

// --- on the thread of the request ---

static int await_confirmation(struct acceptance *a, struct err *e)
{
    int rc = commit_gate_wait(a->gate, a->ticket, SUBMISSION_CONFIRM_MS, e);

    commit_gate_release(a->gate);
    if (rc == 0 && a->how->condition == DEPLOY_ALWAYS && failpoint("deploy_confirmation") != 0) {
        return err_set(e, LEAT_EFENCED, "another process has taken over");
    }
    if (rc == LEAT_EAGAIN) {
        return err_set(e, LEAT_ETIMEDOUT,
                       "the owner of job %s has applied the code, but has not replicated it "
                       "within %d s: see `leat status`, and repeat the command",
                       a->shard->instance, SUBMISSION_CONFIRM_MS / 1000);
    }
    return rc;
}

// Appends the digest of the deployed code, and the running code unless the asker has its hash.
static void describe(const struct replicated_shard *shard, const struct hosted_job *j,
                     struct bytes known, struct buf *out)
{
    buf_append_be64(out, shard->deployed_digest);
    if (!j->placeholder &&
        (known.n != sizeof(uint64_t) || load_be64(known.p) != bytes_hash(j->plan->code, 0))) {
        buf_append_bytes(out, j->plan->code);
    }
}

static int check_term_on_main(struct server *s, void *arg, struct err *e)
{
    const struct acceptance *a = arg;

    (void)s;
    return a->shard->here && a->shard->gate == a->gate
               ? 0
               : err_set(e, LEAT_EFENCED, "job %s has moved to another process",
                         a->shard->instance);
}

// A decision reads the shard's files, which are complete only while this process owns it.
static int decide(struct acceptance *a, const struct hosted_job *j, struct err *e)
{
    struct server *s = a->shard->server;
    struct err moved = {0};
    int rc = automatic_answer(s, j, a->how, a->out, e);

    if (server_on_main(s, check_term_on_main, a, &moved) != 0) {
        buf_clear(a->out);
        *e = moved;
        rc = moved.code;
    }
    commit_gate_release(a->gate);
    return rc;
}

static int apply(struct replicated_shard *shard, const struct hosted_job *j,
                 const struct submission *how, struct buf *out, struct err *e)
{
    struct acceptance a = {.shard = shard, .how = how, .out = out};
    struct buf changes = BUF_EMPTY;

    // The changes are described first, since afterwards there are none.
    if ((how->action == SUBMISSION_RELOAD || how->action == SUBMISSION_CHECK) &&
        how->condition == DEPLOY_ALWAYS && script_code_item(how->code, CODE_VERSION).n == 0) {
        deploy_report_changes(j, &shard->server->config, how->code, &changes);
    }
    int rc = server_on_main(shard->server, apply_on_main, &a, e);
    if (rc == 0 && how->action == SUBMISSION_DECIDE) {
        return a.may_decide ? decide(&a, j, e) : 0;
    }
    if (rc == 0) {
        rc = await_confirmation(&a, e);
    }
    // LEAT_EFENCED would have the request repeated, and the response would omit what this one did.
    if (rc == LEAT_EFENCED && a.may_have_effect) {
        rc = e->code = LEAT_ECLOSED;
        (void)err_wrap(e, rc,
                       "job %s has changed owners during the command, which may have had effect; "
                       "see `leat status`, and repeat it",
                       shard->instance);
    }
    if (rc != 0) {
        buf_clear(out);
    }
    buf_append_str(out, out->n > 0 && changes.n > 0 ? "," : "");
    buf_append_bytes(out, buf_bytes(&changes));
    buf_deinit(&changes);
    return rc;
}

int submission_accept(struct replicated_shard *shard, const struct submission *how, struct buf *out,
                      struct err *e)
{
    struct hosted_job *j = server_shard(shard->server, shard->job, shard->shard.index);
    int rc = 0;

    ASSERT(out->n == 0);
    if (how->action == SUBMISSION_DESCRIBE) {
        describe(shard, j, how->code, out);
    } else if (how->action == SUBMISSION_PREVIEW) {
        deploy_report_changes(j, &shard->server->config, how->code, out);
        rc = deploy_report_upgrades(j, out, e);
    } else {
        rc = apply(shard, j, how, out, e);
    }
    hosted_job_release(j);
    return rc;
}

// --- the messages between processes ---

void submission_encode(const struct submission *how, bool has_revisions, struct buf *out)
{
    bool has_base = how->base != 0 && how->condition == DEPLOY_ALWAYS;

    buf_append_byte(out, has_revisions ? REQUEST_FORMAT : REQUEST_WITHOUT_REVISION);
    buf_append_byte(out, (uint8_t)how->action);
    buf_append_byte(
        out, (uint8_t)((how->from_now ? FLAG_FROM_NOW : 0) | (how->drop ? FLAG_DROP : 0) |
                       (how->accept ? FLAG_ACCEPT : 0) | (how->hold ? FLAG_HOLD : 0) |
                       (how->is_remote ? FLAG_REMOTE : 0) | (has_base ? FLAG_BASE : 0) |
                       (how->recompute ? FLAG_RECOMPUTE : 0) | (how->undoes ? FLAG_UNDO : 0)));
    buf_append_byte(out, (uint8_t)how->condition);
    buf_append_be32(out, (uint32_t)(has_base ? how->base : how->version));
    if (has_revisions) {
        buf_append_be32(out, (uint32_t)how->seen);
    }
    buf_append_bytes(out, how->code);
}

static bool has_revision(struct bytes request)
{
    return request.n > 0 && request.p[0] == REQUEST_FORMAT;
}

static int decode_request(struct bytes request, struct submission *how, struct err *e)
{
    size_t head = REQUEST_HEAD_BYTES + (has_revision(request) ? sizeof(uint32_t) : 0);

    if (request.n <= head || (request.p[0] != REQUEST_WITHOUT_REVISION && !has_revision(request)) ||
        request.p[1] >= SUBMISSION_ACTIONS || request.p[3] >= DEPLOY_CONDITIONS ||
        load_be32(request.p + 4) > INT32_MAX) {
        return err_set(e, LEAT_EUNSUPPORTED,
                       "the job's owner runs leat " LEAT_VERSION ", which does not understand this "
                       "request: use the same release in all processes");
    }
    uint8_t flags = request.p[2];
    *how = (struct submission){.action = (enum submission_action)request.p[1],
                               .code = bytes_of(request.p + head, request.n - head),
                               .seen = has_revision(request)
                                           ? (int)load_be32(request.p + REQUEST_HEAD_BYTES)
                                           : SUBMISSION_BLIND,
                               .version = (int)load_be32(request.p + 4),
                               .condition = (enum deploy_condition)request.p[3],
                               .from_now = (flags & FLAG_FROM_NOW) != 0,
                               .drop = (flags & FLAG_DROP) != 0,
                               .accept = (flags & FLAG_ACCEPT) != 0,
                               .is_remote = (flags & FLAG_REMOTE) != 0,
                               .recompute = (flags & FLAG_RECOMPUTE) != 0,
                               .undoes = (flags & FLAG_UNDO) != 0,
                               .hold = (flags & FLAG_HOLD) != 0};
    how->base = (flags & FLAG_BASE) != 0 ? how->version : 0;
    return 0;
}

static void encode_outcome(int rc, const struct err *e, struct buf *out)
{
    struct bytes message = bytes_str(rc != 0 ? e->text : "");
    enum submission_outcome failure =
        submission_may_retry(rc) ? SUBMISSION_RETRY : SUBMISSION_REFUSED;

    buf_append_byte(out, (uint8_t)(rc == 0 ? SUBMISSION_DONE : failure));
    buf_append_be32(out, (uint32_t)message.n);
    buf_append_bytes(out, message);
}

// Appends what the deployment record says. The revision is 0 unless this process is the owner.
static void encode_record(const struct replicated_shard *shard, struct buf *out)
{
    bool is_owner = shard != NULL && shard->here;

    buf_append_be32(out, is_owner ? (uint32_t)failover_deployed(shard)->revision : 0);
    buf_append_byte(
        out, (uint8_t)((is_owner && failover_deployed(shard)->is_retired ? RECORD_RETIRED : 0) |
                       (is_owner && failover_deployed(shard)->is_remote ? RECORD_REMOTE : 0)));
}

int server_answer_submission(struct server *s, const char *job, int shard, struct bytes request,
                             struct buf *response, struct err *e)
{
    struct replicated_shard *found = failover_find(s, job, shard);
    struct submission how = {0};
    struct buf result = BUF_EMPTY;
    int rc = decode_request(request, &how, e);

    if (rc == 0 && found == NULL) {
        rc = err_set(e, LEAT_ECLOSED, "%s does not replicate shard %d of job %s",
                     server_peer_address(s), shard, job);
    } else if (rc == 0) {
        rc = submission_accept(found, &how, &result, e);
    }
    if (rc != LEAT_EFENCED) {
        encode_outcome(rc, e, response);
        if (has_revision(request)) {
            encode_record(found, response);
        }
        buf_append_bytes(response, buf_bytes(&result));
    }
    buf_deinit(&result);
    return rc == LEAT_EFENCED ? rc : 0;
}
