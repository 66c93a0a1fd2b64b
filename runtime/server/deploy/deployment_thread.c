// SPDX-License-Identifier: Apache-2.0
//
// Anti-entropy for the code of replicated jobs. One thread submits the job files that have changed,
// and polls the owners for their code, so that placeholders have the current plans and routes. It
// does the waiting that the main thread must not do.
#include "runtime/server/failover/failover_internal.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/replication/replicated_directory.h"
#include "runtime/server/deploy/code_vetting.h"

enum { ROUND_MS = 250, POLL_MS = 1000 };

struct mirroring {
    struct replicated_shard *shard;
    struct bytes code;
};

static int mirror_on_main(struct server *s, void *arg, struct err *e)
{
    const struct mirroring *m = arg;

    (void)s;
    return takeover_mirror(m->shard, m->code, e);
}

static void install_code(struct replicated_shard *shard, struct bytes code)
{
    struct err e = {0};
    int rc = server_on_main(shard->server, mirror_on_main, &(struct mirroring){shard, code}, &e);

    shard->mirrored = bytes_hash(code, 0);
    shard->is_unfit = rc != 0 && rc != LEAT_ECLOSED;
    if (shard->is_unfit) {
        warn_job(CODE("deployment-differs"), shard->instance,
                 "this process cannot load the deployed code, so the job would stop if it moved "
                 "here: %s",
                 e.text);
    }
}

bool submission_poll(struct replicated_shard *shard)
{
    struct buf known = BUF_EMPTY;
    struct buf response = BUF_EMPTY;

    buf_append_be64(&known, shard->mirrored);
    struct submission how = {.action = SUBMISSION_DESCRIBE, .code = buf_bytes(&known)};
    bool has_responded = submission_send(shard, &how, &response, &(struct err){0}) == 0 &&
                         response.n >= sizeof(uint64_t);
    if (has_responded && !shard->here) {
        shard->deployed_digest = load_be64(response.p);
        if (response.n > sizeof(uint64_t)) {
            install_code(shard,
                         bytes_of(response.p + sizeof(uint64_t), response.n - sizeof(uint64_t)));
        }
    }
    buf_deinit(&response);
    buf_deinit(&known);
    return has_responded;
}

static void visit(struct replicated_shard *shard)
{
    int64_t now = clock_mono_ms(clock_system());

    submission_record_first(shard);
    submission_store_seen(shard);
    if (shard->shard.index == 0) {
        submission_send_pending(shard);
    }
    if (shard->shard.index == 0 && now >= shard->watch_ms) {
        submission_watch_file(shard);
        shard->watch_ms = now + POLL_MS;
    }
    if (now >= shard->vet_ms) {
        code_vetting_refresh(shard);
        shard->vet_ms = now + POLL_MS;
    }
    struct job_location where = server_locate(shard->server, shard->job, shard->shard.index);
    if (where.place == JOB_PLACE_HERE) {
        shard->mirrored = 0; // the next placeholder has the plan that runs here
    }
    if (where.place != JOB_PLACE_PEER) {
        return;
    }
    if (strcmp(where.peer.text, shard->noted.text) != 0 &&
        replicated_directory_note_owner(shard->server->config.data_dir, shard->instance,
                                        where.peer.text)) {
        shard->noted = where.peer;
    }
    if (now >= shard->poll_ms) {
        (void)submission_poll(shard);
        shard->poll_ms = now + POLL_MS;
    }
}

void *deployment_thread_run(void *failover)
{
    struct failover *f = failover;

    while (wakeup_wait(&f->wakeup, ROUND_MS)) {
        for (struct replicated_shard *shard = failover_first(f->server);
             shard != NULL && !wakeup_ended(&f->wakeup); shard = failover_next(shard)) {
            visit(shard);
        }
    }
    for (struct replicated_shard *shard = failover_first(f->server); shard != NULL;
         shard = failover_next(shard)) {
        submission_store_seen(shard);
    }
    return NULL;
}
