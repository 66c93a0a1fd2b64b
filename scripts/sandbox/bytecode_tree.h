// SPDX-License-Identifier: Apache-2.0
//
// The prototypes of a Lua function, for static analysis. bytecode.c reads them.
#ifndef LEAT_SCRIPTS_SANDBOX_BYTECODE_TREE_H
#define LEAT_SCRIPTS_SANDBOX_BYTECODE_TREE_H

#include <lua.h>

#include "runtime/base/arena.h"
#include "runtime/base/err.h"
#include "scripts/sandbox/lua_opcodes.h"

struct bytecode_constant {
    uint8_t type; // CONST_INT and so on
    struct bytes content;
};

struct bytecode_tree {
    const uint32_t *code; // as it was before equality_bytecode_patch.c
    size_t n_code;
    int n_params, n_registers;
    struct bytecode_constant *constants;
    size_t n_constants;
    const uint8_t *upvalues; // three bytes each: whether it is a register, its index, its kind
    size_t n_upvalues;
    struct bytecode_tree *inner; // the functions that are defined inside
    size_t n_inner;
};

// Reads the Lua function at index i into the arena.
int bytecode_read_tree(lua_State *L, int i, struct arena *a, struct bytecode_tree *out,
                       struct err *e) LEAT_CHECKED;

#endif
