// SPDX-License-Identifier: Apache-2.0
//
// Creates the sources of a hosted job, as the running version or as one that is being built.
#ifndef LEAT_JOBS_HOSTED_SOURCES_H
#define LEAT_JOBS_HOSTED_SOURCES_H

#include "runtime/jobs/hosted_job.h"

// `in` has its store and its `io`, and `runs` is the running version. Free with sources_free.
struct source *hosted_sources_new(const struct hosted_job *j, const struct job_host *host,
                                  struct job_instance *in, int runs);

#endif
