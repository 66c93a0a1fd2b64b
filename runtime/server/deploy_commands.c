// SPDX-License-Identifier: Apache-2.0
//
// The commands that deploy code, for the threads of HTTP requests. They are the same for all jobs,
// and differ here only in who the owner is.
#include "runtime/base/trace.h"
#include "runtime/server/deploy_report.h"
#include "runtime/server/failover/failover_internal.h"

struct local_reload {
    struct deployed_job *job;
    const struct submission *how;
    struct buf *json;
};

static int reload_on_main(struct server *s, void *arg, struct err *e)
{
    const struct local_reload *r = arg;

    if (deployed_job_is_replicated(r->job)) {
        return err_set(e, LEAT_EBUSY, "the job has only just been loaded: repeat the command");
    }
    int rc = server_roll_out(r->job, r->how, e);
    if (rc == 0) {
        const struct hosted_job *j = s->jobs[r->job->shards[0].slot];

        trace_job(TRACE_INFO, j->plan->job, "reloaded");
        deploy_report_reloaded(j, r->json);
    }
    return rc;
}

static int reload_here(struct server *s, const struct hosted_job *j, const struct submission *how,
                       struct buf *json, struct err *e)
{
    struct local_reload r = {deployed_job_of_file(s, j->file), how, json};
    struct buf changes = BUF_EMPTY;

    // The changes are described first, since afterwards there are none.
    deploy_report_changes(j, &s->config, how->code, &changes);
    int rc = server_on_main(s, reload_on_main, &r, e);
    buf_printf(json, "%s%s", json->n > 0 ? "," : "", buf_cstr(&changes));
    buf_deinit(&changes);
    return rc;
}

int server_deploy_file(struct server *s, const struct hosted_job *j, const struct submission *how,
                       struct buf *json, struct err *e)
{
    struct replicated_shard *replica = failover_find(s, hosted_job_name(j), j->shard);
    int rc;

    if (replica != NULL) {
        return submission_run_command(replica, j, how, json, e);
    }
    if (how->action == SUBMISSION_SWITCH) {
        return 0;
    }
    if (how->action == SUBMISSION_PREVIEW) {
        deploy_report_changes(j, &s->config, BYTES_NULL, json);
        rc = deploy_report_upgrades(j, json, e);
    } else {
        rc = reload_here(s, j, how, json, e);
    }
    return rc != 0 ? rc : 1;
}
