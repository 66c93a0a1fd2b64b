// SPDX-License-Identifier: Apache-2.0
//
// Loads the plan of the code that a job database stores.
#ifndef LEAT_JOBS_STORED_PLAN_H
#define LEAT_JOBS_STORED_PLAN_H

#include "runtime/base/err.h"

struct plan;

// `instance` names the job or its shard. The database may be in use.
int stored_plan_load(const char *path, const char *instance, struct plan **out,
                     struct err *e) LEAT_CHECKED;
// Loads the code in a job database for the shard of `like`. Leaves *out NULL if `skips_same` and it
// is the code of `like`.
int stored_plan_load_like(struct plan **out, const struct plan *like, const char *path,
                          bool skips_same, struct err *e) LEAT_CHECKED;

#endif
