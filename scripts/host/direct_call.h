// SPDX-License-Identifier: Apache-2.0
//
// Speculative execution with deoptimisation: runs a job's function without entering Lua.
//
// A small interpreter executes the function's bytecode on the engine's own values, so it needs no
// Lua table, interned string or protected call. It covers field reads, arithmetic, comparisons,
// concatenation, forward jumps, table literals, ctx:emit, the verbs of ctx.db and, in
// :process, timers and a flat ctx.state instead of ctx.db. At anything else, and at anything that
// would raise an error, it gives up, and Lua runs the call from its start. So every error comes
// from Lua. direct_builtins.h adds some library functions.
//
// Giving up is safe because the interpreter has no side effects. It only lists the table writes,
// and the caller runs them once the function has returned (table_writes.h).
//
// A function may read the file's local numbers, strings and booleans, and ctx.key, ctx.time and
// ctx.now. It may build tables of up to 16 named fields, emit without options, and call a table's
// get up to four times before its first write. A loop, another Lua function, a list's elements, a
// decimal or a row with a JSON document needs Lua, but only if the call reaches it.
#ifndef LEAT_SCRIPTS_HOST_DIRECT_CALL_H
#define LEAT_SCRIPTS_HOST_DIRECT_CALL_H

#include "scripts/host/direct_code.h"
#include "scripts/host/table_writes.h"

// Runs the call, and sets its results and `writes`. Returns false if Lua has to run it instead.
// `assignments` are the function's, as token_origins.h needs them.
bool direct_call(struct direct_code *code, struct fn_call *c, struct bytes assignments,
                 struct table_writes *writes);
// Describes the first instruction at which a call gives up whatever its values, or returns NULL.
const char *direct_call_obstacle(const struct direct_code *code, struct arena *a);
// Does the same for a function of a job (function.c).
const char *script_fn_obstacle(struct fn *base, struct arena *a);

#endif
