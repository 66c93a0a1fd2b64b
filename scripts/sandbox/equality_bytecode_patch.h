// SPDX-License-Identifier: Apache-2.0
//
// Bytecode rewriting that makes a decimal equal to a number of the same value, and binary data
// equal to a string of the same bytes.
//
// Lua calls no metamethod to compare a userdata with a number or string for equality: `amount == 0`
// is false even for 0.00, while `amount <= 0` is true. A userdata used as a table key matches only
// itself. So every job is rewritten at load time. When a comparison finds two values unequal, it
// calls the C function `same`. Table keys also pass through `same`, which converts binary data to
// a string and rejects decimals. Until a Lua state gets its first decimal or binary data, the
// upvalue `same` is false, and the calls are skipped.
//
//   EQI  amount 0 k          EQI     amount 0 1
//   JMP  there               JMP     there (k = 1), or past this code (k = 0)
//                            GETUPVAL F same
//                            TEST    F 0
//                            JMP     past this code (k = 1), or there (k = 0)
//                            MOVE    F+1 amount
//                            LOADI   F+2 0
//                            CALL    F 3 2
//                            TEST    F k
//                            JMP     there
//
// The original code is appended after the new code and never runs. Fingerprints use the original,
// so they do not depend on the rewriting. A function that would exceed a limit of Lua stays as it
// is, and host.unpatched names it for a warning.
#ifndef LEAT_SCRIPTS_SANDBOX_EQUALITY_BYTECODE_PATCH_H
#define LEAT_SCRIPTS_SANDBOX_EQUALITY_BYTECODE_PATCH_H

#include "runtime/base/bytes.h"
#include "scripts/sandbox/host.h"

enum { EQUALITY_PATCH_UPVALUES = 2 }; // rewriting appends so many upvalues to each function

// Replaces the chunk on top of the stack, whose only upvalue is _ENV, with its rewritten form.
void equality_patch_apply(lua_State *L);
// Enables the calls that host.decimals and host.binary ask for. Needs two free stack slots.
void equality_patch_enable(lua_State *L);
// Returns whether rewriting has added the upvalue whose name lua_getupvalue returns.
bool equality_patch_is_helper(const char *upvalue_name);

struct original_code {
    const uint8_t *code; // the original instructions, 4 bytes each
    size_t n_code;
    uint8_t stack;
};
// Finds the original code of a rewritten function. Returns false if it was not rewritten.
bool equality_patch_original(const uint8_t *code, size_t n_code, struct original_code *out);

#endif
