// SPDX-License-Identifier: Apache-2.0
//
// Impact analysis: what a new version of a subject would do to the server's jobs if registered.
#ifndef LEAT_SERVER_REGISTRY_SCHEMA_CHANGE_JOB_IMPACT_H
#define LEAT_SERVER_REGISTRY_SCHEMA_CHANGE_JOB_IMPACT_H

#include "runtime/schema/schema.h"

struct http_caller;
struct server;

// The effect of a new schema on the jobs. Set `caller` and findings.arena, and zero the rest.
struct impact {
    // Who asks. A job that it may not read is not listed, and its findings do not name it.
    const struct http_caller *caller;
    struct findings findings; // the incompatibilities, each with the path of a field
    struct impact_job {
        const char *job;
        bool breaks;         // the running job could not read records with the new schema
        const char *outcome; // the effect on the job in words, such as "would break"
    } *jobs;                 // the jobs that read or write the subject
    size_t n_jobs;
};

// Checks whether each running job could read records with the schema `next`. With `with_plans`,
// also reports what reloading each job with that schema would do, as `leat plan` does. Any thread
// may call this, unless it holds the lock of the server's job list.
void impact_of_schema(struct server *s, const char *subject, const struct schema *next,
                      bool with_plans, struct impact *out);
// Implements struct registry_readers: adds a finding for each way in which the schema `next` would
// break a job. With `verbose`, it also reports jobs that would need a rebuild. `caller` is a
// struct http_caller, or NULL for the server itself.
void impact_check_readers(void *server, const void *caller, const char *subject,
                          const struct schema *next, bool verbose, struct findings *f);

#endif
