// SPDX-License-Identifier: Apache-2.0
//
// Which cluster produce, consume and topics talk to, and how they get in.
#ifndef LEAT_APP_TOOL_ACCESS_H
#define LEAT_APP_TOOL_ACCESS_H

#include "runtime/app/client_options.h"

// Without options it is the external cluster of the server that has the data folder open, or else
// 127.0.0.1:9092. `out` points into the arena.
int tool_access(const struct args *a, struct arena *arena, struct kafka_access *out,
                struct err *e) LEAT_CHECKED;

#endif
