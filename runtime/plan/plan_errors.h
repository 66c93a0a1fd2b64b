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
struct plan_warning *plan_warn(struct plan *p, int line, const char *fmt, ...) LEAT_PRINTF(3, 4);
// Tests whether a warning ends with "(law N)".
bool plan_warning_names_law(const char *warning);
// For a warning that ends with "(TAG)": tests whether its line has "-- leat: allow TAG".
bool plan_warning_is_allowed(const struct plan *p, struct bytes source, const char *warning);
// Warns that the node's result depends on the timing of its input, and notes that in its effects.
// It ends the text with the number of the law.
struct plan_warning *plan_warn_timing(struct plan *p, const struct plan_node *n, const char *fmt,
                                      ...) LEAT_PRINTF(3, 4);
// Rejects a topic name that no broker accepts, since the job would wait for the topic forever.
int plan_check_topic(const struct plan *p, const struct plan_node *n, const char *topic,
                     struct err *e) LEAT_CHECKED;

#endif
