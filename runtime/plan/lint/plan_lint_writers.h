// SPDX-License-Identifier: Apache-2.0
//
// Warns of two outputs that send the rows of different origins to one topic, path or table. Neither
// knows the other's rows, so one can delete a key that the other has just written.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_WRITERS_H
#define LEAT_PLAN_LINT_PLAN_LINT_WRITERS_H

#include "runtime/plan/plan.h"

void plan_lint_writers(struct plan *p);

#endif
