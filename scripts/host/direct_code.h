// SPDX-License-Identifier: Apache-2.0
//
// The bytecode of one Lua function, copied out of its state for the interpreter of direct_call.h.
#ifndef LEAT_SCRIPTS_HOST_DIRECT_CODE_H
#define LEAT_SCRIPTS_HOST_DIRECT_CODE_H

#include "runtime/engine/table.h"
#include "scripts/sandbox/host.h"

// The limits keep a direct call far below the time and memory limits of a call in Lua.
enum { CODE_MAX = 512, REGISTERS_MAX = 64, FIELDS_MAX = 16, STRING_BYTES_MAX = 16 * 1024 };

// An inline cache: the action that a call site used last, and what it was found by.
struct call_site {
    const void *actions; // the `attachment` of the tables, which is never reused
    struct table_action *action;
    int table, verb;
    size_t n;
    const uint8_t *names[FIELDS_MAX]; // the addresses of the constants that name the columns
};

struct instruction {
    uint32_t word;
    uint8_t builtin;        // the library function that it loads (direct_builtins.h), or 0
    bool resolved;          // whether `handle` is set
    struct value handle;    // the table or verb that the instruction's constant names
    struct call_site *site; // the cache of an OP_CALL; NULL before its first use
};

struct direct_code {
    struct host *host;
    struct arena arena;
    struct instruction *code;
    size_t n_code;
    struct value *constants;
    struct value *upvalues; // they never change (freeze.c); VALUE_OBJECT for all but scalars
    const struct restored_null *nulls;
    int n_params;
    bool pure; // whether a call gives up at any use of ctx, and so never needs `host`
    int misses, paused;
    const char *rounded; // origins.rounded of the last call that was not given up
};

// Copies the code of the function at `index` in KEY_FUNCTIONS. Returns NULL if it is unsuitable.
struct direct_code *direct_code_new(struct host *h, int index);
void direct_code_free(struct direct_code *code);
// Implements fn_ops.plan_fields.
bool direct_code_plan_fields(const struct direct_code *code, struct fieldplan *fields);

#endif
