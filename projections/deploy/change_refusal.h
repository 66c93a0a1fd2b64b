// SPDX-License-Identifier: Apache-2.0
//
// The errors that refuse a changed job, worded for its author: the place in the job file, what
// cannot be applied and why, and the next step.
//
//   jobs/a.lua:3: cannot change `where` in place (condition "x > 0" → "x > 5"): it feeds
//   `aggregate` on line 4, whose state comes from the old logic. Set version = 2 to rebuild ...
//
// A refusal that would be too long loses whole clauses, which `leat plan` still prints. Each
// function returns LEAT_EINVAL, with ERR_TAG_CHANGE_REFUSED.
#ifndef LEAT_PROJECTIONS_DEPLOY_CHANGE_REFUSAL_H
#define LEAT_PROJECTIONS_DEPLOY_CHANGE_REFUSAL_H

#include "projections/jobfile.h"

// Refuses a difference of class UPGRADE_REBUILD. `from_now` is whether --from-now would apply it
// together with all others.
int change_refuse_rebuild(const struct plan *p, const struct jobfile_options *o,
                          const struct difference *d, bool from_now, struct err *e);
// Refuses a difference of class UPGRADE_REMOVED.
int change_refuse_removal(const struct plan *p, const struct jobfile_options *o,
                          const struct difference *d, struct err *e);
// Refuses a change with a `harm` to outputs that --from-now accepts. `remedy` is the step that
// avoids the harm, as in "Write to a new destination". `line` may be 0.
int change_refuse_output(const struct plan *p, const struct jobfile_options *o, int line,
                         struct bytes harm, const char *remedy, struct err *e);

#endif
