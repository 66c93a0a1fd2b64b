// SPDX-License-Identifier: Apache-2.0
//
// The submitting side of deployments: decides whether this process's job file is to be submitted,
// and sends it to the owners.
#include "runtime/server/failover/code_submission.h"

#include <poll.h>
#include <stdio.h>

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/deploy_preview.h"
#include "runtime/jobs/deployed_code.h"
#include "runtime/jobs/watch.h"
#include "runtime/record/json_get.h"
#include "runtime/server/deploy_report.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/peers.h"
#include "scripts/code_size.h"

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
    shard->file_version = j->plan->version;
    shard->file_digest = script_code_digest(j->plan->code, false);
    pthread_mutex_unlock(&shard->server->failover->code_lock);
    shard->saved_digest = shard->file_digest;
    shard->loaded = j->loaded;
    shard->outlined = j->plan->n_nodes == 0;
}

// Appends the file's code, and returns its version.
static int copy_file(struct replicated_shard *shard, struct buf *out)
{
    pthread_mutex_lock(&shard->server->failover->code_lock);
    buf_append_bytes(out, buf_bytes(&shard->file_code));
    int version = shard->file_version;
    pthread_mutex_unlock(&shard->server->failover->code_lock);
    return version;
}

bool submission_file_has_changed(const struct replicated_shard *shard)
{
    return shard->file_digest != shard->submitted_digest || fail_switch("submit_unchanged");
}

static bool is_due(const struct replicated_shard *shard)
{
    return !shard->outlined && (submission_file_has_changed(shard) || !shard->recorded);
}

// Tests whether `submitted`, which holds `code`, may differ from the job file only by damage.
static bool is_suspect(const struct replicated_shard *shard, struct bytes code,
                       const struct hosted_job *j)
{
    size_t size = script_code_size(code);

    return shard->submitted_digest != shard->file_digest &&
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
        trace_job(TRACE_WARN, shard->job,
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

    if (shard->suspect_digest == 0) {
        return;
    }
    int version = deployed_code_load(data_dir, shard->instance, &code, &ignored);
    if (version > 0 ||
        (version == 0 && running_code_load(data_dir, shard->instance, &code, &ignored) == 0)) {
        settle_suspect(shard, script_code_digest(buf_bytes(&code), false));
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
        trace_job(TRACE_WARN, shard->job,
                  "%s, so the job file is treated as this process's first. If you have changed "
                  "the job file, deploy it with `leat reload`",
                  e->text);
        rc = LEAT_ENOTFOUND;
    }
    set_file(shard, j);
    shard->saved_state = j->loaded;
    shard->seed = rc != 0 && *job_databases(data_dir, shard->instance, &arena) != 0 &&
                  replica_inspect(directory, NULL) == REPLICA_DIRECTORY_PLAIN;
    // A new process cannot tell whether its file is older or newer than the deployed code.
    shard->recorded = rc == 0;
    shard->submitted_digest =
        rc == 0 ? script_code_digest(buf_bytes(&code), false) : shard->file_digest;
    if (is_suspect(shard, buf_bytes(&code), j)) { // the job file counts as unchanged for now
        shard->suspect_digest = shard->submitted_digest;
        shard->submitted_digest = shard->file_digest;
    }
    shard->pending = is_due(shard);
    if (shard->outlined) {
        (void)err_set(&shard->missing, LEAT_EBUSY, "%s", j->note);
        shard->has_file_note = true;
    }
    buf_deinit(&code);
    arena_deinit(&arena);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

static int record(struct replicated_shard *shard, struct bytes code, struct err *e)
{
    int rc = submitted_code_store(shard->server->config.data_dir, shard->instance, code, e);

    if (rc == 0) {
        shard->suspect_digest = 0;
        shard->submitted_digest = script_code_digest(code, false);
        shard->recorded = true;
    }
    return rc;
}

void submission_record_first(struct replicated_shard *shard)
{
    struct buf code = BUF_EMPTY;
    struct replica_status status;

    if (shard->recorded) {
        return;
    }
    replica_status(shard->replica, &status);
    pthread_mutex_lock(&shard->server->failover->submit_lock);
    (void)copy_file(shard, &code);
    if ((status.role == REPLICA_STANDBY || status.role == REPLICA_OWNER) &&
        script_code_digest(buf_bytes(&code), false) == shard->submitted_digest) {
        (void)!record(shard, buf_bytes(&code), &(struct err){0}); // the next round tries again
    }
    pthread_mutex_unlock(&shard->server->failover->submit_lock);
    buf_deinit(&code);
}

// Returns the job's next shard after `shard`, or NULL.
static struct replicated_shard *next_of_job(const struct replicated_shard *shard)
{
    struct replicated_shard *next = shard->next;

    while (next != NULL && strcmp(next->job, shard->job) != 0) {
        next = next->next;
    }
    return next;
}

// Loads the file for all shards of the job. `arg` is the first of them.
static int read_file_on_main(struct server *s, void *arg, struct err *e)
{
    struct replicated_shard *first = arg;
    struct hosted_job *j = hosted_job_new_like(s->jobs[first->slot]);
    int rc = hosted_job_load(j, &s->config.script, e);

    if (rc == 0) {
        rc = failover_check_job(s, first->slot, j, e);
    }
    for (struct replicated_shard *shard = first; shard != NULL; shard = next_of_job(shard)) {
        if (rc == 0) {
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

    if (shard->outlined && first != NULL && read_file_on_main(shard->server, first, &e) != 0) {
        (void)err_set(&shard->missing, LEAT_EBUSY, "%s", e.text);
    }
}

int failover_reload_file(struct server *s, size_t i, struct err *e)
{
    struct replicated_shard *first = failover_shard_at(s, i);
    int rc = read_file_on_main(s, first, e);

    for (struct replicated_shard *shard = first; shard != NULL && rc == 0;
         shard = next_of_job(shard)) {
        struct job_status status;

        shard->pending = shard->pending || is_due(shard);
        hosted_job_read(s->jobs[shard->slot], &status);
        if (!shard->pending && shard->here && status.state == JOB_STOPPED) {
            rc = failover_reload_deployed(s, shard->slot, e);
        }
    }
    wakeup_signal(&s->failover->wakeup);
    return rc;
}

// Records the saved file as submitted if it equals the deployed code.
static void adopt_saved(struct replicated_shard *first)
{
    struct buf code = BUF_EMPTY;
    struct err ignored = {0};

    if (server_on_main(first->server, read_file_on_main, first, &ignored) != 0) {
        return;
    }
    (void)copy_file(first, &code);
    for (struct replicated_shard *shard = first; shard != NULL; shard = next_of_job(shard)) {
        if (script_code_digest(buf_bytes(&code), false) == shard->deployed_digest) {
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
    uint64_t state = watch_state(first->file);
    bool is_deployed = false;

    pthread_mutex_lock(&s->failover->submit_lock);
    uint64_t digest = first->saved_digest;
    if (state != first->saved_state || first->outlined) {
        struct plan *saved = preview_load(first->file, &s->config.script, &(struct err){0});

        if (saved != NULL && first->outlined) {
            (void)!server_on_main(s, read_file_on_main, first, &(struct err){0});
        }
        if (saved != NULL || !first->outlined) {
            digest = saved != NULL ? script_code_digest(saved->code, false) : 0;
        }
        first->saved_state = state;
        plan_free(saved);
    }
    for (struct replicated_shard *shard = first; shard != NULL; shard = next_of_job(shard)) {
        shard->saved_digest = digest;
        is_deployed = is_deployed || (digest != 0 && digest == shard->deployed_digest &&
                                      digest != shard->submitted_digest && !shard->pending);
    }
    if (is_deployed) {
        adopt_saved(first);
    }
    pthread_mutex_unlock(&s->failover->submit_lock);
}

// --- one request ---

static int decode_response(struct bytes body, struct buf *out, struct err *e)
{
    static const int codes[] = {
        [SUBMISSION_DONE] = 0, [SUBMISSION_REFUSED] = LEAT_EINVAL, [SUBMISSION_RETRY] = LEAT_EBUSY};
    const size_t head = 1 + sizeof(uint32_t);

    if (body.n < head || body.p[0] >= ARRAY_LEN(codes) || load_be32(body.p + 1) > body.n - head) {
        return err_set(e, LEAT_EINVAL, "the owner's response is malformed");
    }
    struct bytes message = bytes_of(body.p + head, load_be32(body.p + 1));
    buf_append(out, message.p + message.n, body.n - head - message.n);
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
    int status = 0;

    buf_append_str(&target, "/v1/jobs/");
    http_escape(bytes_str(shard->job), &target);
    buf_printf(&target, "/deployment?shard=%d", shard->shard.index);
    submission_encode(how, &request);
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
        rc = decode_response(buf_bytes(&response), out, e);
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

// The submission of one job file to some shards of its job.
struct batch {
    struct submission how;
    struct replicated_shard *shards[SHARDS_MAX];
    int n_shards;
    bool automatic; // whether startup or SIGHUP has caused it, and not a command
    struct buf code;
    struct buf json; // the first shard's response, or that of the shard that has refused
};

static int send_in_batch(struct batch *b, int i, enum submission_action action, struct err *e)
{
    struct submission how = b->how;
    struct buf json = BUF_EMPTY;

    how.action = action;
    how.code = buf_bytes(&b->code);
    if (b->automatic) {
        how.condition =
            submission_file_has_changed(b->shards[i]) ? DEPLOY_UNLESS_LOWER : DEPLOY_IF_NEWEST;
    }
    int rc = b->automatic ? submission_send(b->shards[i], &how, &json, e)
                          : send_to_next_owner(b->shards[i], &how, &json, e);
    if (rc != 0 || i == 0) {
        buf_clear(&b->json);
        buf_append_bytes(&b->json, buf_bytes(&json));
    }
    buf_deinit(&json);
    return rc;
}

// Asks all shards before any of them changes, since one that has read nothing yet would accept a
// change that the others refuse.
static int run_batch(struct batch *b, struct err *e)
{
    uint64_t digest = script_code_digest(buf_bytes(&b->code), false);
    int rc = 0;

    for (int i = 0; i < b->n_shards && b->n_shards > 1 && rc == 0; i++) {
        rc = send_in_batch(b, i, SUBMISSION_CHECK, e);
    }
    for (int i = 0; i < b->n_shards && rc == 0; i++) {
        struct replicated_shard *shard = b->shards[i];

        rc = send_in_batch(b, i, b->how.action, e);
        if (rc == 0 && (!b->automatic ||
                        submission_file_has_changed(shard))) { // else it may have been ignored
            shard->deployed_digest = digest;
        }
        if (rc == 0) {
            rc = record(shard, buf_bytes(&b->code), e);
        }
        if (rc == 0 && !submission_file_has_changed(shard)) {
            shard->pending = false;
        }
    }
    return rc;
}

struct refusal {
    struct batch *batch;
    const char *text;
};

static int note_on_main(struct server *s, void *arg, struct err *e)
{
    const struct refusal *r = arg;

    (void)s, (void)e;
    for (int i = 0; i < r->batch->n_shards; i++) {
        failover_set_note(r->batch->shards[i], r->text);
    }
    return 0;
}

// Gives up a submission that an owner has refused. The file still counts as changed.
static void give_up(struct batch *b, const struct err *why)
{
    uint64_t digest = script_code_digest(buf_bytes(&b->code), false);

    for (int i = 0; i < b->n_shards; i++) {
        if (b->shards[i]->file_digest == digest) {
            b->shards[i]->pending = false;
        }
    }
    (void)!server_on_main(b->shards[0]->server, note_on_main, &(struct refusal){b, why->text},
                          &(struct err){0});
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
        trace_job(TRACE_WARN, shard->instance, "%s; `leat reload` submits it at once", waits);
        snprintf(shard->said, sizeof shard->said, "%s", waits);
    }
    return shard->suspect_digest == 0;
}

void submission_send_pending(struct replicated_shard *first)
{
    struct server *s = first->server;
    struct batch b = {.how = {.from_now = s->config.from_now, .drop = s->config.drop},
                      .automatic = true};
    struct err e = {0};
    int64_t began_ms = clock_mono_ms(clock_system());
    bool reachable = began_ms >= first->submit_ms;

    pthread_mutex_lock(&s->failover->submit_lock);
    for (struct replicated_shard *shard = first; shard != NULL; shard = next_of_job(shard)) {
        reachable = try_settle(shard) && reachable; // all shards are asked together
        if (shard->pending) {
            b.shards[b.n_shards++] = shard;
            reachable = reachable && may_submit(shard);
        }
    }
    if (b.n_shards > 0 && reachable) {
        bool changed = submission_file_has_changed(b.shards[0]);

        b.how.version = copy_file(first, &b.code);
        int rc = run_batch(&b, &e);
        int64_t now = clock_mono_ms(clock_system());
        first->submit_ms = rc == 0 ? 0 : now + (now - began_ms); // an attempt may pause the job
        if (rc == 0 && b.json.n > 0) {
            trace_job(TRACE_INFO, first->job, "the changed job file is deployed");
        } else if (rc != 0 && !submission_may_retry(rc)) {
            trace_job(TRACE_ERROR, first->job, "not reloaded: %s", e.text);
            give_up(&b, &e);
        } else if (rc != 0 && changed && strcmp(first->said, e.text) != 0) {
            trace_job(TRACE_WARN, first->job, "the changed job file waits to be deployed: %s",
                      e.text);
        }
        memcpy(first->said, e.text, sizeof first->said);
    }
    pthread_mutex_unlock(&s->failover->submit_lock);
    buf_deinit(&b.code);
    buf_deinit(&b.json);
}

// --- commands ---

bool server_replicates(struct server *s, const struct hosted_job *j)
{
    return failover_find(s, hosted_job_name(j), j->shard) != NULL;
}

static int submit_loaded(struct batch *b, struct buf *json, struct err *e)
{
    if (b->how.action == SUBMISSION_SWITCH && !submission_file_has_changed(b->shards[0])) {
        return 0;
    }
    b->how.version = copy_file(b->shards[0], &b->code);
    int rc = run_batch(b, e);
    if (rc != 0 && !submission_may_retry(rc) && submission_file_has_changed(b->shards[0])) {
        give_up(b, e);
    }
    buf_append_bytes(json, buf_bytes(&b->json));
    return rc != 0 ? rc : 1;
}

// Has the owner compare the saved file with its database. The file does not count as read.
static int preview(struct replicated_shard *shard, const struct hosted_job *j, struct buf *json,
                   struct err *e)
{
    const struct server_config *c = &shard->server->config;
    struct plan *saved = preview_load(j->file, &c->script, e);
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

int server_submit_file(struct server *s, const struct hosted_job *j, const struct submission *how,
                       struct buf *json, struct err *e)
{
    struct replicated_shard *own = failover_find(s, hosted_job_name(j), j->shard);
    struct replicated_shard *first = failover_find(s, own->job, 0);
    struct batch b = {.how = *how, .shards = {own}, .n_shards = 1};

    if (how->action == SUBMISSION_PREVIEW) {
        return preview(own, j, json, e);
    }
    first = first != NULL ? first : own;
    if (how->action == SUBMISSION_RELOAD) {
        b.n_shards = 0;
        for (struct replicated_shard *shard = first; shard != NULL; shard = next_of_job(shard)) {
            b.shards[b.n_shards++] = shard;
        }
    }
    pthread_mutex_lock(&s->failover->submit_lock);
    int rc = server_on_main(s, read_file_on_main, first, e);
    if (rc == 0) {
        rc = submit_loaded(&b, json, e);
    } else if (how->action != SUBMISSION_SWITCH) {
        deploy_report_changes(j, &s->config, BYTES_NULL, json);
    }
    pthread_mutex_unlock(&s->failover->submit_lock);
    buf_deinit(&b.code);
    buf_deinit(&b.json);
    return rc;
}
