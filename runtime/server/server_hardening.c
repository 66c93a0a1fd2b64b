// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/server_hardening.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/record/json_put.h"
#include "runtime/server/audit_writer.h"
#include "runtime/server/server_internal.h"

int server_open_audit(struct server *s, struct err *e)
{
    const struct server_config *c = &s->config;

    if (c->audit == NULL)
        return 0;
    return audit_writer_open(&s->audit_writer, c->audit, s->backend->broker, c->topics, c->n_topics,
                             e);
}

int server_check_permission_names(struct server *s, struct err *e)
{
    const struct job_permissions *all = s->config.script.permissions;

    if (all == NULL)
        return 0;

    const char **names = heap_alloc((s->n_jobs + 1) * sizeof *names);
    size_t n = 0;
    int rc = 0;

    for (size_t i = 0; i < s->n_jobs; i++)
        if (s->jobs[i]->plan != NULL)
            names[n++] = s->jobs[i]->plan->job;
    for (size_t i = 0; i < all->n && rc == 0; i++) {
        struct err why = {0};
        int found = job_permissions_check_name(all, i, names, n, &why);

        // The entry may be that of a job which has not loaded, and whose name is thus unknown.
        if (found == LEAT_ELOAD && n == s->n_jobs)
            rc = err_set(e, found, "%s", why.text);
        else if (found == LEAT_ELOAD || (found != 0 && n == s->n_jobs))
            warn_server(CODE("setting-without-effect"), "server", "%s", why.text);
    }
    heap_free(names);
    return rc;
}

void server_audit_job(struct server *s, size_t i, const char *operation)
{
    const struct hosted_job *j = s->jobs[i];

    if (rebuild_is_active(j->rebuild))
        j = rebuild_wanted(j->rebuild);
    if (s->config.audit == NULL || j->plan == NULL)
        return;

    char *detail = heap_printf("%s, version %d, fingerprint %016llx", j->file, j->plan->version,
                               (unsigned long long)j->plan->fingerprint);
    audit_record(s->config.audit, &(struct audit_event){.verdict = AUDIT_CHANGED,
                                                        .via = AUDIT_VIA_SERVER,
                                                        .operation = operation,
                                                        .resource_type = "job",
                                                        .resource = bytes_str(j->plan->job),
                                                        .detail = detail});
    heap_free(detail);
}

void server_hardening_status(struct server *s, struct buf *json)
{
    const struct server_process *p = &s->config.process;

    if (p->user != NULL) {
        json_put_open(json, "process", '{');
        json_put_text(json, "user", p->user);
        json_put_bool(json, "root", p->root);
        json_put_bool(json, "landlock", p->landlock);
        json_put_string(json, "landlock_why", bytes_str(p->landlock_why));
        json_put_close(json, '}');
    }
    if (s->audit_writer != NULL)
        audit_writer_status(s->audit_writer, json);
}
