// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/deployment_record.h"

#include "runtime/base/formats.h"
#include "runtime/base/trace.h"
#include "runtime/server/server_internal.h"

// Returns whether the record has changed.
static bool update(struct job_roles *roles, const struct plan *p)
{
    uint64_t code = script_code_digest(p->code, false);

    if (code == roles->code) {
        return false;
    }
    roles->revision = roles->revision < INT32_MAX ? roles->revision + 1 : 1;
    roles->code = code;
    if (roles->accepted != script_code_digest(p->code, true)) {
        roles->accepted = 0;
    }
    return true;
}

int deployment_record_write(struct server *s, size_t i, struct err *e)
{
    const struct hosted_job *j = s->jobs[i];
    const struct plan *p = server_newest_plan(j);
    struct job_roles roles;

    if (j->db == NULL || feature_level() < LEVEL_OF_DEPLOYMENT_RECORD) {
        return 0;
    }
    job_roles_read(s->config.data_dir, plan_instance(p), &roles);
    if (roles.of[JOB_RUNS] == 0) {
        return 0;
    }
    int rc =
        update(&roles, p) ? job_roles_write(s->config.data_dir, plan_instance(p), &roles, e) : 0;
    if (rc == 0) {
        deployed_job_of_slot(s, i)->shards[j->shard].revision = roles.revision;
    }
    return rc;
}

void deployment_record_try(struct server *s, size_t i)
{
    struct err e = {0};

    if (deployment_record_write(s, i, &e) != 0) {
        trace_job(TRACE_WARN, hosted_job_instance(s->jobs[i]), "cannot record the deployment: %s",
                  e.text);
    }
}
