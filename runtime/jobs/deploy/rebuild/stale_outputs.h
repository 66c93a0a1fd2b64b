// SPDX-License-Identifier: Apache-2.0
//
// Refuses a change in place that would leave old rows in a topic or sink, because no correction
// (output_handover.h) can reach them.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_STALE_OUTPUTS_H
#define LEAT_JOBS_DEPLOY_REBUILD_STALE_OUTPUTS_H

#include "projections/jobfile.h"
#include "runtime/plan/changelogs/keyed_outputs.h"

// Whether the job has outputs that have rows by key, and so get corrections after a change.
bool outputs_are_corrected(const struct plan *p);
// Whether it has such outputs, and the database at `path` has been used.
bool stale_outputs_can_occur(const struct plan *p, const char *path);

// Fails with LEAT_EINVAL if the change `c` has an output that cannot be corrected.
int stale_outputs_refuse(const struct plan *p, const struct jobfile_options *o,
                         const struct keyed_change *c, struct err *e) LEAT_CHECKED;
// Fails with LEAT_EINVAL if `p` changes an output of the database o->path that it cannot correct.
int stale_outputs_check_file(const struct plan *p, const struct jobfile_options *o,
                             struct err *e) LEAT_CHECKED;
// Adds such outputs to the differences, as a change that needs --from-now.
void stale_outputs_mark(const struct plan *p, const char *path, struct jobfile_comparison *c,
                        struct arena *a);

#endif
