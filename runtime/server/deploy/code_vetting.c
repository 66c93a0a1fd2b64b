// SPDX-License-Identifier: Apache-2.0
//
// Before code is deployed to a replicated job, each process that could take the job over says
// whether it has what the code needs from its machine: sinks, their secrets, rights and files.
//
// A process that does not respond has no say, so that a fix can be deployed while one is down. If
// it cannot run the deployed code later, it reports that (job_coverage.h).
#include "runtime/server/deploy/code_vetting.h"

#include "runtime/base/diagnostic.h"
#include "runtime/connect/http/http_endpoint.h"
#include "runtime/connect/postgres/pg_conn.h"
#include "runtime/jobs/deploy/deploy_preview.h"
#include "runtime/jobs/job_confinement.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/peers.h"

enum { REQUEST_MS = 5000, REPORT_AGE_MS_MAX = 3000 };

static int check_secrets(const struct sink_catalog *sinks, const struct plan *p, struct err *e)
{
    int rc = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && rc == 0; n++) {
        const char *name = plan_node_sink(n) != NULL ? plan_node_sink(n)->name : NULL;
        const struct sink_settings *sink = name != NULL ? sink_catalog_find(sinks, name) : NULL;
        struct http_endpoint endpoint;

        if (sink != NULL && sink->kind == SINK_HTTP) {
            http_endpoint_init(&endpoint, sink);
            rc = err_wrap(e, http_endpoint_refresh(&endpoint, e), "sink %s", name);
            http_endpoint_deinit(&endpoint);
        } else if (sink != NULL) {
            rc = err_wrap(e, pg_conn_find_address(sink->postgres, e), "sink %s", name);
        } else if (n->kind == NODE_SOURCE && n->source.postgres.address != NULL) {
            rc = err_wrap(e, pg_conn_find_address(n->source.postgres.address, e),
                          "the source on line %d", n->line);
        }
    }
    return rc;
}

int server_vet_code(struct server *s, const char *job, struct bytes code, bool is_remote,
                    struct err *e)
{
    struct script_options options = s->config.script;

    if (!replication_options_include(&s->config.replication, job) ||
        (failover_find(s, job, 0) == NULL && !is_remote && s->backend->cluster == NULL)) {
        return 0; // this process never runs it
    }
    options.code = code;
    struct plan *p = preview_load(job, &options, e);
    int rc = p != NULL ? job_confinement_check(p, e) : LEAT_ELOAD;
    if (rc == 0 && options.sinks != NULL) {
        rc = sink_catalog_check(options.sinks, p, e);
    }
    if (rc == 0) {
        rc = check_secrets(options.sinks, p, e);
    }
    plan_free(p);
    return rc;
}

// Appends the address of a live process to the buffer `arg`, with a NUL.
static void collect_address(void *arg, const struct peer_report *report)
{
    if (report->error == NULL && report->age_ms < REPORT_AGE_MS_MAX) {
        buf_append(arg, report->address, strlen(report->address) + 1);
    }
}

static int ask_peer(struct server *s, const char *address, const struct submission *how,
                    struct err *e)
{
    struct arena arena = {0};
    struct buf response = BUF_EMPTY;
    struct value problem = {0};
    struct peer_request call = {.address = address,
                                .verb = "POST",
                                .target = arena_printf(&arena, PEER_VET_PATH "?name=%s&remote=%s",
                                                       how->job, how->is_remote ? "true" : "false"),
                                .body = how->code,
                                .timeout_ms = REQUEST_MS};
    int status = 0, rc = 0;

    if (peer_call_wait(server_peer_port(s), &call, &status, &response, &(struct err){0}) == 0 &&
        status == 409) { // an older release responds with 404
        (void)!value_decode(FORMAT_JSON, buf_bytes(&response), &arena, &problem, &(struct err){0});
        rc = err_set(e, LEAT_EINVAL, "the process at %s could not run job %s: %s", address,
                     how->job, json_get_text(&problem, "detail", "", &arena));
    }
    buf_deinit(&response);
    arena_deinit(&arena);
    return rc;
}

int code_vetting_run(struct server *s, const struct submission *how, struct err *e)
{
    struct buf addresses = BUF_EMPTY;
    struct err why = {0};
    int rc = 0;

    if (server_vet_code(s, how->job, how->code, how->is_remote, &why) != 0) {
        return err_set(e, LEAT_EINVAL, "the process at %s could not run job %s: %s",
                       server_peer_address(s), how->job, why.text);
    }
    server_peers_visit(s, collect_address, &addresses);
    for (size_t at = 0; at < addresses.n && rc == 0;
         at += strlen((const char *)addresses.p + at) + 1) {
        rc = ask_peer(s, (const char *)addresses.p + at, how, e);
    }
    buf_deinit(&addresses);
    return rc;
}

// --- the deployed code ---

void code_vetting_refresh(struct replicated_shard *shard)
{
    struct server *s = shard->server;
    struct hosted_job *j = server_shard(s, shard->job, shard->shard.index);
    struct err found = {0};
    // A placeholder has the plan of the job file until the owner has sent its code.
    bool is_deployed = j != NULL && j->plan != NULL && (shard->here || shard->mirrored != 0) &&
                       !failover_deployed(shard)->is_retired;
    bool is_known = is_deployed || failover_deployed(shard)->is_retired;
    bool is_lacking = is_deployed && check_secrets(s->config.script.sinks, j->plan, &found) != 0;

    hosted_job_release(j);
    if (!is_known) {
        return;
    }
    // Only a second failure counts, since a secret's file may be missing while it is replaced.
    if (!is_lacking || !shard->was_lacking) {
        err_clear(&found);
    }
    shard->was_lacking = is_lacking;
    if (found.code != 0 && shard->lack.code == 0 && !shard->here && shard->shard.index == 0) {
        warn_job(CODE("setting-unworkable"), shard->job,
                 "the job could not work if it moved to this process: %s", found.text);
    }
    pthread_mutex_lock(&s->failover->code_lock);
    shard->lack = found;
    pthread_mutex_unlock(&s->failover->code_lock);
}

const char *code_vetting_lack(const struct replicated_shard *shard, struct arena *a)
{
    pthread_mutex_lock(&shard->server->failover->code_lock);
    const char *text = shard->lack.code != 0 ? arena_strdup(a, shard->lack.text) : NULL;
    pthread_mutex_unlock(&shard->server->failover->code_lock);
    return text;
}

void code_vetting_report(const struct server *s, const char *job, int shard, struct buf *json)
{
    const struct replicated_shard *found = failover_find(s, job, shard);
    struct arena arena = {0};
    const char *text = found != NULL ? code_vetting_lack(found, &arena) : NULL;

    if (text != NULL) {
        json_put_text(json, "lacks", text);
    }
    arena_deinit(&arena);
}
