// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/editions/recompute_advice.h"

#include "runtime/plan/plan.h"

const char *recompute_advice(const struct plan *p)
{
    return p->is_automatic ? "run `leat deploy --recompute`" : "raise the job's version";
}
