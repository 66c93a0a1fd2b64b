// SPDX-License-Identifier: Apache-2.0
//
// Derived permissions for the state logs of a cluster. A state log holds a job's tables and code,
// so a wildcard must not reveal more through it than the job's own routes do. Besides the
// permission on the topic, Read and Describe need one of these:
//
//   - the same permission on the job, which a user has through all of the job's inputs;
//   - a grant for the topic's exact name;
//   - a grant for a prefix that covers only state logs, unless an input is denied.
//
// authorizer.c applies this to every verdict, and implements these functions. Threads: any.
//
// While a node has not loaded a job, its inputs are unknown. A user's prefix or wildcard then
// applies to the job's state log only together with Alter on the cluster.
#ifndef LEAT_AUTH_STATE_LOG_ACCESS_H
#define LEAT_AUTH_STATE_LOG_ACCESS_H

#include "runtime/base/bytes.h"

// The beginning of the names of the jobs' state logs in a cluster. These topics stay internal.
#define JOB_STATE_TOPIC_PREFIX "__job_state."

struct authorizer;

// Sets the inputs of a job: names that each end with a NUL. While a job has none, Alter on the
// cluster stands for the permission on it.
void authorizer_set_job_inputs(struct authorizer *a, const char *job, struct bytes inputs);
// Records whether a topic exists that a client has created. Such a topic is never a state log.
void authorizer_set_client_topic(struct authorizer *a, const char *topic, bool exists);
// Returns the job whose state log `topic` is, or would be if it existed. Otherwise null bytes.
struct bytes authorizer_state_log_job(struct authorizer *a, struct bytes topic);

#endif
