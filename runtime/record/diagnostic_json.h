// SPDX-License-Identifier: Apache-2.0
//
// The JSON field `diagnostics`: objects with code, severity, law, message, file and line.
#ifndef LEAT_RECORD_DIAGNOSTIC_JSON_H
#define LEAT_RECORD_DIAGNOSTIC_JSON_H

#include "runtime/base/diagnostic.h"

void diagnostics_put(const struct diagnostics *list, struct buf *json);
// Writes the active diagnostics of `job`, or all for NULL, which also have the fields job, since,
// count and advisory. Unless `is_shown` is NULL, it selects them by their job, which may be NULL.
void diagnostics_put_active(const char *job, bool (*is_shown)(const void *arg, const char *job),
                            const void *arg, struct buf *json);

#endif
