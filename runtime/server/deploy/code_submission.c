// SPDX-License-Identifier: Apache-2.0
//
// The submitting side of deployments: decides whether this process's job file is to be submitted,
// and sends it to the owners.
#include "runtime/server/deploy/code_submission.h"

#include <poll.h>
#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/jobs/deploy/watch.h"
#include "runtime/record/json_get.h"
#include "runtime/server/deploy/deploy_report.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/peers.h"
#include "scripts/code_size.h"
#include "scripts/job_file_digest.h"

enum {
    REQUEST_MS = 3 * SUBMISSION_CONFIRM_MS, // the owner also loads the code, and ends a step
    OWNER_WAIT_MS = 5000, // the time that a command waits for a shard to have an owner
    OWNER_POLL_MS = 50,
};

// --- this process's job file ---

static void set_file(struct replicated_shard *shard, const struct hosted_job *j)
{
    pthread_mutex_lock(&shard->server->failover->code_lock);
    buf_clear(&shard->file_code);
    buf_append_bytes(&shard->file_code, j->plan->code);
    shard->file_version = j->plan->is_automatic ? 0 : j->plan->version;
    shard->file_own = script_job_file_digest(j->plan->code);
    shard->file_digest = script_code_digest(j->plan->code, false);
    pthread_mutex_unlock(&shard->server->failover->code_lock);
    shard->saved_digest = shard->file_digest;
    shard->loaded = j->loaded;
    shard->outlined = j->plan->n_nodes == 0;
}

int submission_copy_file(struct replicated_shard *shard, struct buf *out)
{
    pthread_mutex_lock(&shard->server->failover->code_lock);
    buf_append_bytes(out, buf_bytes(&shard->file_code));
    int version = shard->file_version;
    pthread_mutex_unlock(&shard->server->failover->code_lock);
    return version;
}

void submission_warn_if_blind(const struct replicated_shard *shard, bool lacked_revision)
{
    if (feature_level() < LEVEL_OF(DEPLOY_REQUEST)) {
        warn_job(CODE("deployment-differs"), shard->job,
                 "the changed job file undoes any deployment that this process has missed. Only "
                 "feature level %d prevents that: run `leat nodes raise`",
                 LEVEL_OF(DEPLOY_REQUEST));
    } else if (lacked_revision) {
        warn_job(CODE("deployment-differs"), shard->job,
                 "the changed job file undoes any deployment that this process has missed before "
                 "the feature level was raised");
    }
}

// Returns whether the job was added without a file, and none has been read since.
static bool awaits_file(const struct replicated_shard *shard)
{
    return shard->outlined && shard->deployed->file != shard->deployed->label;
}

static bool is_due(const struct replicated_shard *shard)
{
    return !shard->outlined && (shard->file_digest != shard->submitted_digest ||
                                submission_file_has_changed(shard) || !shard->recorded);
}

// Tests whether `submitted`, which has `code`, may differ from the job file only by damage.
static bool is_suspect(const struct replicated_shard *shard, struct bytes code,
                       const struct hosted_job *j)
{
    size_t size = script_code_size(code);

    return shard->deployed->file != NULL && shard->submitted_digest != shard->file_digest &&
           (size == 0 || size == script_code_size(j->plan->code)) &&
           !submitted_code_has_checksum(shard->server->config.data_dir, shard->instance);
}

// Decides about a suspect `submitted`, once the deployed code is known. If the two are equal, it is
// intact, and the job file has changed. Otherwise the job file's age is unknown.
static void settle_suspect(struct replicated_shard *shard, uint64_t deployed)
{
    uint64_t suspect = deployed != 0 ? atomic_exchange(&shard->suspect_digest, 0) : 0;

    if (suspect == 0) {
        return;
    }
    if (suspect == deployed) {
        shard->submitted_digest = suspect;
    } else {
        shard->recorded = false;
    }
    if (suspect != deployed && shard->file_digest != deployed) {
        warn_job(CODE("deployment-differs"), shard->job,
                 PATH_JOB_SUBMITTED
                 " has no checksum and may be damaged, so the job file is treated as this "
                 "process's first. If you have changed the job file, deploy it with `leat reload`",
                 shard->server->config.data_dir, shard->instance);
    }
    shard->pending = shard->pending || is_due(shard);
}

void submission_settle_as_owner(struct replicated_shard *shard)
{
    const char *data_dir = shard->server->config.data_dir;
    struct buf code = BUF_EMPTY;
    struct err ignored = {0};

    int version = deployed_code_load(data_dir, shard->instance, &code, &ignored);
    if (version > 0 ||
        (version == 0 && running_code_load(data_dir, shard->instance, &code, &ignored) == 0)) {
        shard->deployed_digest = script_code_digest(buf_bytes(&code), false);
        settle_suspect(shard, shard->deployed_digest);
    }
    buf_deinit(&code);
}

int submission_init(struct replicated_shard *shard, const struct hosted_job *j, struct err *e)
{
    const char *data_dir = shard->server->config.data_dir;
    struct arena arena = {0};
    struct buf code = BUF_EMPTY;
    int rc = submitted_code_load(data_dir, shard->instance, &code, e);
    const char *directory = arena_printf(&arena, PATH_JOB, data_dir, shard->instance);

    if (rc == LEAT_ECORRUPT) {
        warn_job(CODE("deployment-differs"), shard->job,
                 "%s, so the job file is treated as this process's first. If you have changed the "
                 "job file, deploy it with `leat reload`",
                 e->text);
        rc = LEAT_ENOTFOUND;
    }
    set_file(shard, j);
    shard->saved_state = j->loaded;
    shard->seen = shard->seen_stored = seen_revision_load(data_dir, shard->instance);
    shard->seed = rc != 0 && *job_databases(data_dir, shard->instance, &arena) != 0 &&
                  replica_inspect(directory, NULL) == REPLICA_DIRECTORY_PLAIN;
    // A new process cannot tell whether its file is older or newer than the deployed code.
    shard->recorded = rc == 0;
    shard->submitted_digest =
        rc == 0 ? script_code_digest(buf_bytes(&code), false) : shard->file_digest;
    shard->submitted_own = rc == 0 ? script_job_file_digest(buf_bytes(&code)) : shard->file_own;
    if (is_suspect(shard, buf_bytes(&code), j)) { // the job file counts as unchanged for now
        shard->suspect_digest = shard->submitted_digest;
        shard->submitted_digest = shard->file_digest;
    }
    shard->pending = is_due(shard);
    if (shard->deployed->file == NULL) {
        (void)err_set(&shard->missing, LEAT_EBUSY, "no code is deployed: run `leat deploy`");
    } else if (shard->outlined) {
        (void)err_set(&shard->missing, LEAT_EBUSY, "%s", j->note);
        shard->has_file_note = true;
    }
    buf_deinit(&code);
    arena_deinit(&arena);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

static void note_seen(struct replicated_shard *shard)
{
    int revision = failover_deployed(shard)->revision;

    if (revision != 0 && !shard->pending && (!shard->outlined || shard->deployed->file == NULL) &&
        shard->suspect_digest == 0 && !failover_deployed(shard)->is_behind) {
        shard->seen = revision;
    }
}

static void store_seen(struct replicated_shard *shard)
{
    note_seen(shard);
    int seen = shard->seen;
    if (seen != shard->seen_stored && // after a failure, the next round tries again
        seen_revision_store(shard->server->config.data_dir, shard->instance, seen,
                            &(struct err){0}) == 0) {
        shard->seen_stored = seen;
    }
}

void submission_store_seen(struct replicated_shard *shard)
{
    pthread_mutex_lock(&shard->server->failover->submit_lock);
    store_seen(shard);
    pthread_mutex_unlock(&shard->server->failover->submit_lock);
}

static int record(struct replicated_shard *shard, struct bytes code, struct err *e)
{
    int rc = submitted_code_store(shard->server->config.data_dir, shard->instance, code, e);

    if (rc == 0) {
        shard->suspect_digest = 0;
        shard->submitted_own = script_job_file_digest(code);
        shard->submitted_digest = script_code_digest(code, false);
        shard->recorded = true;
    }
    return rc;
}

void submission_record_first(struct replicated_shard *shard)
{
    struct buf code = BUF_EMPTY;
    struct replica_status status;

    if (shard->recorded || awaits_file(shard)) {
        return;
    }
    replica_status(shard->replica, &status);
    pthread_mutex_lock(&shard->server->failover->submit_lock);
    (void)submission_copy_file(shard, &code);
    if ((status.role == REPLICA_STANDBY || status.role == REPLICA_OWNER) &&
        script_code_digest(buf_bytes(&code), false) == shard->submitted_digest) {
        (void)!record(shard, buf_bytes(&code), &(struct err){0}); // the next round tries again
    }
    pthread_mutex_unlock(&shard->server->failover->submit_lock);
    buf_deinit(&code);
}

// Loads the file for all shards of the job. `arg` is the first of them.
static int read_file_on_main(struct server *s, void *arg, struct err *e)
{
    struct replicated_shard *first = arg;

    if (first->deployed->file == NULL) {
        return err_set(e, LEAT_EINVAL, "this process has no file for job %s: use `leat deploy`",
                       first->job);
    }
    struct hosted_job *j = deployed_job_new_shard(first->deployed, first->shard.index);
    int rc = hosted_job_load(j, &s->config.script, e);

    if (rc == 0) {
        rc = failover_check_job(s, first->slot, j, e);
    }
    for (struct replicated_shard *shard = first; shard != NULL;
         shard = failover_next_of_job(shard)) {
        if (rc == 0) {
            if (awaits_file(shard) && !shard->recorded) { // its age is unknown
                shard->submitted_own = script_job_file_digest(j->plan->code);
                shard->submitted_digest = script_code_digest(j->plan->code, false);
            }
            shard->pending = shard->pending || shard->outlined;
            set_file(shard, j);
        }
        if (rc != 0 || s->jobs[shard->slot]->placeholder || shard->has_file_note) {
            failover_set_note(shard, rc != 0 ? e->text : "");
        }
        shard->has_file_note = rc != 0;
    }
    server_discard(j);
    return rc;
}

void submission_load_outlined(struct replicated_shard *shard)
{
    struct replicated_shard *first = failover_find(shard->server, shard->job, 0);
    struct err e = {0};

    if (shard->outlined && first != NULL && first->deployed->file != NULL &&
        read_file_on_main(shard->server, first, &e) != 0) {
        (void)err_set(&shard->missing, LEAT_EBUSY, "%s", e.text);
    }
}

int failover_reload_file(struct server *s, size_t i, struct err *e)
{
    struct replicated_shard *first = failover_shard_at(s, i);
    int rc = read_file_on_main(s, first, e);

    for (struct replicated_shard *shard = first; shard != NULL && rc == 0;
         shard = failover_next_of_job(shard)) {
        struct job_status status;

        note_seen(shard);
        shard->pending = shard->pending || is_due(shard);
        hosted_job_read(s->jobs[shard->slot], &status);
        if (!shard->pending && shard->here && status.state == JOB_STOPPED) {
            rc = failover_reload_deployed(s, shard->slot, e);
        }
    }
    wakeup_signal(&s->failover->wakeup);
    return rc;
}

// Records the saved file as submitted if it equals the deployed code, or has the digest `older`.
static void adopt_saved(struct replicated_shard *first, uint64_t older)
{
    struct buf code = BUF_EMPTY;
    struct err ignored = {0};

    if (server_on_main(first->server, read_file_on_main, first, &ignored) != 0) {
        return;
    }
    (void)submission_copy_file(first, &code);
    uint64_t digest = script_code_digest(buf_bytes(&code), false);
    for (struct replicated_shard *shard = first; shard != NULL;
         shard = failover_next_of_job(shard)) {
        if (digest == shard->deployed_digest || digest == older) {
            (void)!record(shard, buf_bytes(&code), &ignored);
        }
    }
    buf_deinit(&code);
}

// A file that was copied to all machines is usually reloaded on one. The others must not take it
// for a change at their next start, when it may have become stale.
void submission_watch_file(struct replicated_shard *first)
{
    struct server *s = first->server;
    bool is_deployed = false;

    if (first->deployed->file == NULL) {
        return;
    }
    uint64_t state = watch_state(first->deployed->file);
    pthread_mutex_lock(&s->failover->submit_lock);
    uint64_t digest = first->saved_digest;
    if (state != first->saved_state || first->outlined) {
        struct plan *saved =
            preview_load(first->deployed->file, &s->config.script, &(struct err){0});

        if (saved != NULL && first->outlined) {
            (void)!server_on_main(s, read_file_on_main, first, &(struct err){0});
        }
        if (saved != NULL || !first->outlined) {
            digest = saved != NULL ? script_code_digest(saved->code, false) : 0;
        }
        first->saved_state = state;
        first->saved_revision = 0;
        plan_free(saved);
    }
    for (struct replicated_shard *shard = first; shard != NULL;
         shard = failover_next_of_job(shard)) {
        bool is_unread = digest != shard->submitted_digest || state != shard->loaded;

        shard->saved_digest = digest;
        is_deployed = is_deployed || (digest != 0 && digest == shard->deployed_digest &&
                                      is_unread && !shard->pending);
    }
    bool is_older = older_file_predates_command(first);
    if (is_deployed || is_older) {
        adopt_saved(first, is_older ? digest : 0);
    }
    pthread_mutex_unlock(&s->failover->submit_lock);
}

// --- one request ---

static void decode_record(struct replicated_shard *shard, const uint8_t *record)
{
    int revision = (int)load_be32(record);

    if (revision > 0 && !shard->here) {
        failover_deployed(shard)->is_retired = (record[sizeof(uint32_t)] & RECORD_RETIRED) != 0;
        failover_deployed(shard)->is_remote = (record[sizeof(uint32_t)] & RECORD_REMOTE) != 0;
        failover_deployed(shard)->revision = revision;
    }
}

// Notes the revision in `shard`, which is NULL for format 1.
static int decode_response(struct replicated_shard *shard, struct bytes body, struct buf *out,
                           struct err *e)
{
    static const int codes[] = {
        [SUBMISSION_DONE] = 0, [SUBMISSION_REFUSED] = LEAT_EINVAL, [SUBMISSION_RETRY] = LEAT_EBUSY};
    const size_t head = 1 + sizeof(uint32_t), extra = shard != NULL ? sizeof(uint32_t) + 1 : 0;

    if (body.n < head + extra || body.p[0] >= ARRAY_LEN(codes) ||
        load_be32(body.p + 1) > body.n - head - extra) {
        return err_set(e, LEAT_EINVAL, "the owner's response is malformed");
    }
    struct bytes message = bytes_of(body.p + head, load_be32(body.p + 1));
    if (shard != NULL) {
        decode_record(shard, message.p + message.n);
    }
    buf_append(out, message.p + message.n + extra, body.n - head - message.n - extra);
    return codes[body.p[0]] == 0 ? 0 : err_set(e, codes[body.p[0]], "%.*s", BYTES_FMT(message));
}

static int explain_status(const char *address, int status, struct bytes body, struct err *e)
{
    struct arena arena = {0};
    struct value problem = {0};

    (void)!value_decode(FORMAT_JSON, body, &arena, &problem, &(struct err){0});
    int code = status != 404 && status < 500 ? LEAT_EINVAL : LEAT_EBUSY;
    int rc = err_set(e, status == PEER_STATUS_NOT_OWNER ? LEAT_EFENCED : code,
                     "%s has answered with status %d: %s", address, status,
                     json_get_text(&problem, "detail", "", &arena));

    arena_deinit(&arena);
    return rc;
}

static int send_to_peer(struct replicated_shard *shard, const char *address,
                        const struct submission *how, struct buf *out, struct err *e)
{
    struct buf target = BUF_EMPTY;
    struct buf request = BUF_EMPTY;
    struct buf response = BUF_EMPTY;
    bool has_revisions = feature_level() >= LEVEL_OF(DEPLOY_REQUEST);
    int status = 0;

    buf_append_str(&target, "/v1/jobs/");
    http_escape(bytes_str(shard->job), &target);
    buf_printf(&target, "/deployment?shard=%d", shard->shard.index);
    submission_encode(how, has_revisions, &request);
    struct peer_request call = {.address = address,
                                .verb = "POST",
                                .target = buf_cstr(&target),
                                .body = buf_bytes(&request),
                                .timeout_ms = REQUEST_MS};
    int rc = peer_call_wait(server_peer_port(shard->server), &call, &status, &response, e);
    if (rc != 0) {
        rc = e->code = rc == LEAT_ECONNECT ? LEAT_EFENCED : LEAT_EBUSY;
        if (rc == LEAT_EBUSY &&
            (how->action == SUBMISSION_RELOAD || how->action == SUBMISSION_SWITCH)) {
            (void)err_wrap(e, rc, "the request may have had effect; see `leat status`");
        }
    } else if (status != 200) {
        rc = explain_status(address, status, buf_bytes(&response), e);
    } else {
        rc = decode_response(has_revisions ? shard : NULL, buf_bytes(&response), out, e);
    }
    buf_deinit(&response);
    buf_deinit(&request);
    buf_deinit(&target);
    return rc;
}

int submission_send(struct replicated_shard *shard, const struct submission *how, struct buf *out,
                    struct err *e)
{
    struct job_location where = server_locate(shard->server, shard->job, shard->shard.index);

    if (where.place == JOB_PLACE_HERE) {
        return submission_accept(shard, how, out, e);
    }
    if (where.place == JOB_PLACE_PEER) {
        return send_to_peer(shard, where.peer.text, how, out, e);
    }
    return err_set(e, LEAT_EFENCED, "job %s has no owner at the moment", shard->instance);
}

// Sends the request of a command. While the shard is changing hands, it waits for the next owner.
static int send_to_next_owner(struct replicated_shard *shard, const struct submission *how,
                              struct buf *out, struct err *e)
{
    int64_t deadline = clock_mono_ms(clock_system()) + OWNER_WAIT_MS;
    int rc = submission_send(shard, how, out, e);

    while (rc == LEAT_EFENCED && clock_mono_ms(clock_system()) < deadline &&
           !wakeup_ended(&shard->server->failover->wakeup)) {
        (void)poll(NULL, 0, OWNER_POLL_MS);
        buf_clear(out);
        rc = submission_send(shard, how, out, e);
    }
    return rc;
}

// --- submitting to all shards ---

static bool is_failed_by_test(const struct replicated_shard *shard, const struct submission *how)
{
    if (how->action == SUBMISSION_CHECK || how->action == SUBMISSION_DECIDE) {
        return false;
    }
    if (how->occasion == SUBMISSION_ON_RETRY) {
        return how->condition == DEPLOY_ALWAYS && failpoint("submit_on_retry") != 0;
    }
    return how->occasion == SUBMISSION_BY_COMMAND
               ? failpoint("submit_by_command") != 0
               : shard->shard.index > 0 && failpoint("submit_at_start") != 0;
}

int submission_ask(struct replicated_shard *shard, const struct submission *how, struct buf *out,
                   struct err *e)
{
    bool is_automatic = how->occasion == SUBMISSION_AT_START;
    struct submission sent = *how;

    if (is_failed_by_test(shard, how)) {
        return err_set(e, LEAT_EBUSY, "the request was lost");
    }
    sent.seen = shard->seen;
    if (is_automatic) {
        sent.condition =
            submission_file_has_changed(shard) ? DEPLOY_UNLESS_LOWER : DEPLOY_IF_NEWEST;
    }
    int rc = how->occasion == SUBMISSION_BY_COMMAND ? send_to_next_owner(shard, &sent, out, e)
                                                    : submission_send(shard, &sent, out, e);
    if (rc != 0 || (how->action != SUBMISSION_RELOAD && how->action != SUBMISSION_SWITCH)) {
        return rc;
    }
    if (sent.condition != DEPLOY_IF_NEWEST) { // else it may have been ignored
        shard->deployed_digest = script_code_digest(how->code, false);
    }
    rc = how->is_remote ? 0 : record(shard, how->code, e);
    if (rc == 0 && !submission_file_has_changed(shard)) {
        shard->pending = false;
    }
    store_seen(shard);
    return rc;
}

void submission_dismiss(struct replicated_shard *shard, const struct submission *how)
{
    struct err e = {0};

    if (!how->is_remote && record(shard, how->code, &e) != 0) {
        warn_job(CODE("operation-failed"), shard->instance,
                 "the next start may deploy an older job file: %s", e.text);
    }
    shard->pending = shard->pending && is_due(shard);
}

struct refusal {
    struct replicated_shard *first, *only;
    uint64_t digest;
    const char *text;
};

static int give_up_on_main(struct server *s, void *arg, struct err *e)
{
    const struct refusal *r = arg;

    (void)s, (void)e;
    for (struct replicated_shard *shard = r->first; shard != NULL;
         shard = failover_next_of_job(shard)) {
        if ((r->only != NULL && shard != r->only) || !(shard->pending || is_due(shard))) {
            continue;
        }
        shard->pending = shard->pending && shard->file_digest != r->digest;
        if (!failover_deployed(shard)->is_behind) { // else a retry may succeed
            failover_set_note(shard, r->text);
            shard->has_file_note = true;
        }
    }
    return 0;
}

// Gives up a submission that an owner has refused, for one shard or else for all that lack it. The
// file still counts as changed.
static void give_up(struct replicated_shard *first, struct replicated_shard *only,
                    struct bytes code, const struct err *why)
{
    struct refusal r = {first, only, script_code_digest(code, false), why->text};

    (void)!server_on_main(first->server, give_up_on_main, &r, &(struct err){0});
}

static bool may_submit(struct replicated_shard *shard)
{
    struct replica_status status;

    replica_status(shard->replica, &status);
    return status.role != REPLICA_STOPPED &&
           server_locate(shard->server, shard->job, shard->shard.index).place != JOB_PLACE_NOWHERE;
}

// Settles a suspect `submitted` by the owner's last response. Returns whether none is left.
static bool try_settle(struct replicated_shard *shard)
{
    static const char *const waits = "the job file is not submitted until the deployed code runs";

    settle_suspect(shard, shard->deployed_digest);
    if (shard->suspect_digest != 0 && shard->poll_ms != 0 && strcmp(shard->said, waits) != 0) {
        warn_job(CODE("not-reloaded"), shard->instance, "%s; `leat reload` submits it at once",
                 waits);
        snprintf(shard->said, sizeof shard->said, "%s", waits);
    }
    return shard->suspect_digest == 0;
}

// Vets this process's job file, unless that would deploy nothing new.
static int vet_file(struct replicated_shard *first, struct submission how, struct err *e)
{
    bool is_new = script_code_digest(how.code, false) != first->deployed_digest ||
                  failover_deployed(first)->is_retired;

    how.job = first->job;
    return is_new && first->deployed_digest != 0 ? code_vetting_run(first->server, &how, e) : 0;
}

// Records a refused file as submitted wherever this process has missed a deployment.
static void dismiss_stale(struct replicated_shard *first, struct bytes code)
{
    for (struct replicated_shard *shard = first; shard != NULL;
         shard = failover_next_of_job(shard)) {
        int revision = failover_deployed(shard)->revision;

        if (revision != 0 && revision != shard->seen) {
            (void)!record(shard, code, &(struct err){0});
        }
    }
}

static void send_pending(struct replicated_shard *first, bool changed)
{
    const struct server_config *c = &first->server->config;
    struct submission how = {
        .from_now = c->from_now, .drop = c->drop, .occasion = SUBMISSION_AT_START};
    struct buf code = BUF_EMPTY, json = BUF_EMPTY;
    struct err e = {0};
    int64_t began_ms = clock_mono_ms(clock_system());

    if (!fail_switch("retry_any_file")) {
        how.condition = changed ? DEPLOY_UNLESS_LOWER : DEPLOY_IF_NEWEST; // retries inherit it
    }
    how.version = submission_copy_file(first, &code);
    how.code = buf_bytes(&code);
    how.decides = how.version == 0;
    (void)submission_poll(first);
    bool lacked_revision = failover_deployed(first)->revision == 0 && first->deployed_digest != 0;
    int rc = vet_file(first, how, &e);
    if (rc == 0) {
        rc = deployed_job_roll_out(first->deployed, &how, &json, &e);
    }
    int64_t now = clock_mono_ms(clock_system());
    first->submit_ms = rc == 0 ? 0 : now + (now - began_ms); // an attempt may pause the job
    if (rc == 0 && json.n > 0) {
        trace_job(TRACE_INFO, first->job, "the changed job file is deployed");
        submission_warn_if_blind(first, lacked_revision);
    } else if (rc != 0 && !submission_may_retry(rc)) {
        trace_job(TRACE_ERROR, first->job, "not reloaded: %s", e.text);
        give_up(first, NULL, how.code, &e);
        dismiss_stale(first, how.code);
    } else if (rc != 0 && changed && strcmp(first->said, e.text) != 0) {
        warn_job(CODE("not-reloaded"), first->job, "the changed job file waits to be deployed: %s",
                 e.text);
    }
    memcpy(first->said, e.text, sizeof first->said);
    buf_deinit(&code);
    buf_deinit(&json);
}

void submission_send_pending(struct replicated_shard *first)
{
    struct failover *f = first->server->failover;
    const struct replicated_shard *pending = NULL;
    bool reachable = clock_mono_ms(clock_system()) >= first->submit_ms;

    pthread_mutex_lock(&f->submit_lock);
    for (struct replicated_shard *shard = first; shard != NULL;
         shard = failover_next_of_job(shard)) {
        reachable = try_settle(shard) && reachable; // all shards are asked together
        reachable = older_file_settle(shard) && reachable;
        if (shard->pending) {
            pending = pending != NULL ? pending : shard;
            reachable = reachable && may_submit(shard);
        }
    }
    if (pending != NULL && reachable) {
        send_pending(first, submission_file_has_changed(pending));
    }
    deployed_job_retry(first->deployed);
    pthread_mutex_unlock(&f->submit_lock);
}

// --- commands ---

static int submit_loaded(struct replicated_shard *first, struct replicated_shard *own,
                         struct submission how, struct buf *json, struct err *e)
{
    bool switches = how.action == SUBMISSION_SWITCH;
    struct buf code = BUF_EMPTY;

    if (first->deployed_digest == 0) {
        (void)submission_poll(first);
    }
    if (switches && !submission_file_has_changed(own)) {
        return 0;
    }
    how.version = submission_copy_file(own, &code);
    how.code = buf_bytes(&code);
    how.decides = how.version == 0;
    int rc = 0;
    if (how.decides && switches) {
        // If the file is deployed, the switch is for the build that its rollout has begun.
        if (own->file_digest == first->deployed_digest ||
            (rc = submission_switch_to_edit(&how, e)) != 0) {
            buf_deinit(&code);
            return rc;
        }
        switches = false;
    }
    rc = vet_file(first, how, e);
    if (rc == 0) {
        rc = switches ? submission_ask(own, &how, json, e)
                      : deployed_job_roll_out(own->deployed, &how, json, e);
    }
    if (rc != 0 && !submission_may_retry(rc)) {
        give_up(first, switches ? own : NULL, how.code, e);
    }
    buf_deinit(&code);
    return rc != 0 ? rc : 1;
}

// Has the owner compare the saved file with its database. The file does not count as read.
static int preview(struct replicated_shard *shard, const struct hosted_job *j, struct buf *json,
                   struct err *e)
{
    const struct server_config *c = &shard->server->config;
    const char *file = shard->deployed->file;
    struct plan *saved = preview_load(file != NULL ? file : j->file, &c->script, e);
    int rc = 0;

    if (saved != NULL) {
        rc = send_to_next_owner(
            shard, &(struct submission){.action = SUBMISSION_PREVIEW, .code = saved->code}, json,
            e);
    } else {
        deploy_report_changes(j, c, BYTES_NULL, json);
        rc = deploy_report_upgrades(j, json, e);
    }
    plan_free(saved);
    return rc != 0 ? rc : 1;
}

int submission_run_command(struct replicated_shard *own, const struct hosted_job *j,
                           const struct submission *how, struct buf *json, struct err *e)
{
    struct server *s = own->server;
    struct replicated_shard *first = failover_find(s, own->job, 0);

    if (how->action == SUBMISSION_PREVIEW) {
        return preview(own, j, json, e);
    }
    if (how->action == SUBMISSION_SWITCH && own->deployed->file == NULL) {
        return 0;
    }
    first = first != NULL ? first : own;
    pthread_mutex_lock(&s->failover->submit_lock);
    int rc = server_on_main(s, read_file_on_main, first, e);
    if (rc == 0) {
        rc = submit_loaded(first, own, *how, json, e);
    } else if (how->action != SUBMISSION_SWITCH) {
        deploy_report_changes(j, &s->config, BYTES_NULL, json);
    }
    pthread_mutex_unlock(&s->failover->submit_lock);
    return rc;
}
