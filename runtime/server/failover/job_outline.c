// SPDX-License-Identifier: Apache-2.0
//
// Graceful degradation for a new process that cannot reach the schema registry: it joins a job's
// election with a placeholder that has only the job's name, version and edition. So does a process
// that has no file for the job.
#include "runtime/server/failover/failover_internal.h"

#include <stdio.h>

#include "operators/operator_registry.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"

// An outline has not been validated, and its name becomes a directory.
static bool is_job_name(const char *name)
{
    return name != NULL && name[0] != 0 && name[0] != '.' &&
           name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789._-")] == 0;
}

struct plan *job_outline_of_file(const struct server *s, const char *file)
{
    struct script_options options = s->config.script;
    struct plan *outline = NULL;

    options.file = file;
    options.language = &job_language;
    options.outline = true;
    if (script_load(&outline, &options, &(struct err){0}) != 0) {
        return NULL;
    }
    if (!is_job_name(outline->job)) {
        plan_free(outline);
        return NULL;
    }
    return outline;
}

int job_outline_load(const struct server *s, struct hosted_job *j, const char *name, int version,
                     int edition, struct err *e)
{
    struct script_options options = s->config.script;

    if (!is_job_name(name)) {
        return err_set(e, LEAT_EINVAL, "\"%s\" is not the name of a job", name);
    }
    char *text = heap_printf("job '%s' { version = %d } from 'in' :to 'out'", name, version);
    options.outline = true;
    options.permissions = NULL; // they apply to the job's real code
    options.text = bytes_str(text);
    int rc = hosted_job_load(j, &options, e);
    if (rc == 0) {
        j->plan->n_nodes = 0; // they only satisfy the language, and own no resources
        j->plan->edition = edition;
    }
    heap_free(text);
    return rc;
}

bool failover_load_outline(const struct server *s, struct hosted_job *j, const struct err *why)
{
    if (s->failover == NULL || s->config.all_or_none || j->state != HOSTED_AWAITS_SUBJECT) {
        return false;
    }
    struct plan *outline = job_outline_of_file(s, j->file);
    if (outline != NULL && replication_options_include(&s->config.replication, outline->job) &&
        job_outline_load(s, j, outline->job, outline->version, outline->edition,
                         &(struct err){0}) == 0) {
        j->plan->code = arena_copy(&j->plan->arena, outline->code); // for the file's digest
        snprintf(j->note, sizeof j->note, "%s", why->text);
        if (s->leader_catalog == NULL)
            warn_job(CODE("not-reloaded"), hosted_job_instance(j),
                     "only the deployed code can run here until the job file loads: %s", why->text);
    }
    plan_free(outline);
    return j->plan != NULL;
}
