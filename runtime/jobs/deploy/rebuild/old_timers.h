// SPDX-License-Identifier: Apache-2.0
//
// What the code of the old version says about its timers. It outlives the old plan.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_OLD_TIMERS_H
#define LEAT_JOBS_DEPLOY_REBUILD_OLD_TIMERS_H

#include "runtime/plan/plan.h"

struct old_timers {
    struct old_code *codes;
    size_t n, cap;
    struct arena arena;
};

void old_timers_read(struct old_timers *t, const struct plan *old);
void old_timers_deinit(struct old_timers *t);
// Tests whether a timer of the old operator `id` may set timers.
bool old_timers_may_repeat(const struct old_timers *t, const char *id);
// Tests whether the old operator has no timers, or lacks a name that is a constant of `successor`.
bool old_timers_lack(const struct old_timers *t, const char *id, struct plan_node *successor,
                     struct bytes name);
// Tests whether the name is a constant of either the old operator or `successor`, but not of both.
bool old_timers_differ_in(const struct old_timers *t, const char *id, struct plan_node *successor,
                          struct bytes name);

#endif
