// SPDX-License-Identifier: Apache-2.0
//
// Errors and warnings of the plan passes and operators. Every message begins with the job file and
// a line number.
#ifndef LEAT_PLAN_PLAN_ERRORS_H
#define LEAT_PLAN_PLAN_ERRORS_H

#include "runtime/plan/plan.h"

// Sets the error to "FILE:LINE: ..." and returns LEAT_ELOAD.
int plan_reject(const struct plan *p, int line, struct err *e, const char *fmt, ...)
    LEAT_PRINTF(4, 5);
// Prefixes the error's text with "FILE:LINE: in OPERATOR: " and returns LEAT_ELOAD.
int plan_error(const struct plan *p, const struct plan_node *n, int line, struct err *e);
// Adds a warning, which does not keep the job from running. The result is valid until the next one.
#define plan_warn(p, kind, line, ...) warn_at(kind, &(p)->warnings, (p)->file, line, __VA_ARGS__)
// Warns that the node's result depends on the timing of its input, and notes that in its effects.
struct diagnostic *plan_warn_timing(struct plan *p, const struct diagnostic_kind *kind,
                                    const struct plan_node *n, const char *fmt, ...)
    LEAT_PRINTF(4, 5);
// Logs a warning about a line of a running job, and lists it in the status if its kind says so.
#define plan_log(p, kind, number, ...)                                                             \
    (void)diagnostic_report(                                                                       \
        kind,                                                                                      \
        (struct diagnostic_place){.about.job = (p)->job, .file = (p)->file, .line = (number)},     \
        __VA_ARGS__)
// Rejects a topic name that no broker accepts, since the job would wait for the topic forever.
int plan_check_topic(const struct plan *p, const struct plan_node *n, const char *topic,
                     struct err *e) LEAT_CHECKED;

#endif
