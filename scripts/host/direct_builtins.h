// SPDX-License-Identifier: Apache-2.0
//
// Intrinsics: the pure library functions that a direct call (direct_call.h) computes itself. They
// are recognised by identity, so a job may rename them, or give their names to other functions.
#ifndef LEAT_SCRIPTS_HOST_DIRECT_BUILTINS_H
#define LEAT_SCRIPTS_HOST_DIRECT_BUILTINS_H

#include "scripts/host/direct_code.h"

// Notes the library's functions, before the job's file runs.
void direct_builtins_open(lua_State *L);
// Sets instruction.builtin in the code of the function on top of the stack. Does not raise.
void direct_builtins_find(struct direct_code *d, lua_State *L);
// Calls the builtin r[0].i with the other n - 1 registers, and leaves its result in r[0]. Returns
// false if Lua has to do it.
bool direct_builtin_call(struct value *r, uint32_t n, struct arena *a);

#endif
