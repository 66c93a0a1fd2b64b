// SPDX-License-Identifier: Apache-2.0
//
// What the operator `process` (process.c) shares with its definition (process_definition.c).
#ifndef LEAT_OPERATORS_PROCESS_INTERNAL_H
#define LEAT_OPERATORS_PROCESS_INTERNAL_H

#include "runtime/engine/operator.h"

struct process_settings {
    struct fn *on;
    struct fn *timer;   // NULL when the job has none
    struct fn *upgrade; // NULL when the job has none
    struct value state; // the initial state of a key: an object, or MISSING
    int64_t ttl_ms;     // -1: states are kept for ever
};

extern const struct operator_type operator_process;

#endif
