// SPDX-License-Identifier: Apache-2.0
//
// The warning for an event time that comes from an ambiguous or nonexistent local time.
#ifndef LEAT_ENGINE_INPUT_UNCLEAR_TIME_WARNING_H
#define LEAT_ENGINE_INPUT_UNCLEAR_TIME_WARNING_H

#include "runtime/expr/unclear_time.h"

struct unclear_time_warning {
    const char *job;
    int line;
    _Atomic int64_t quiet_until; // the local time from which it is logged again; at first INT64_MIN
};

// Logs the warning, once for each change of the clocks. Any thread may call it.
void unclear_time_warn(struct unclear_time_warning *w, const struct unclear_time *t);

#endif
