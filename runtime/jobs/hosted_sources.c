// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/hosted_sources.h"

#include "runtime/connect/combined_job_sources.h"
#include "runtime/jobs/deploy/job_versions.h"
#include "runtime/jobs/deploy/rebuild/oldest_reader.h"

struct source *hosted_sources_new(const struct hosted_job *j, const struct job_host *host,
                                  struct job_instance *in, int runs)
{
    bool is_build = j->shadow != NULL;
    struct sources_host h = {.clock = clock_system(),
                             .job_file = j->db,
                             .oldest_reader = oldest_reader_offset,
                             .wake = worker_wake,
                             .waker = &in->worker,
                             .is_new = job_version_is_new_to_postgres(j->plan, in->store),
                             .carried_from = is_build && j->plan->rebuild.carry ? runs : 0,
                             .is_build = is_build,
                             .follows_spool = is_build && host->follows_spool,
                             .build_offset = is_build ? NULL : oldest_reader_of_build,
                             .data_dir = host->data_dir};

    return sources_new(j->plan, in->io->source, &h);
}
