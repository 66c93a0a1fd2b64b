// SPDX-License-Identifier: Apache-2.0
//
// Submits administrative actions, such as retries and skips, to a running job from another thread.
#ifndef LEAT_JOBS_DLQ_BULK_JOB_SUBMIT_H
#define LEAT_JOBS_DLQ_BULK_JOB_SUBMIT_H

#include "runtime/jobs/hosted_job.h"
#include "runtime/jobs/dlq/dlq.h"

// A bulk retry, edit or skip on a job of this server. The caller selects the records in `parked`.
struct bulk_job {
    struct bulk bulk;
    struct parked_set parked;
    struct hosted_job *job;
    void *owner; // the caller's context, for its bulk.should_continue callback
};

// Reads the parked (failed) records of `job`, which must have a database. Takes ownership of
// `deserializer` and of the reference to `job`. The caller frees *out after a failure too.
int bulk_job_new(struct bulk_job **out, struct hosted_job *job, struct deserializer *deserializer,
                 struct err *e) LEAT_CHECKED;
void bulk_job_free(struct bulk_job *s); // accepts NULL

// Stores administrative actions atomically. Any thread with a reference to the job may call it.
int job_submit_actions(struct hosted_job *j, const struct decision *d, size_t n,
                       struct err *e) LEAT_CHECKED;
// Reads the job's status once the job has seen all actions submitted so far. Thread-safe.
int job_status_after(struct hosted_job *j, struct job_status *out, struct err *e) LEAT_CHECKED;

// Returns the shard that the job's record ids have, or PARKED_NO_SHARD.
int parked_shard_of_job(const struct hosted_job *j);
// Returns an empty set for the job's database, without values. It owns `deserializer`.
struct parked_set parked_set_of_job(const struct hosted_job *j, struct deserializer *deserializer);

#endif
