// SPDX-License-Identifier: Apache-2.0
//
// The prototypes of a Lua function, for static analysis. bytecode.c reads them.
#ifndef LEAT_SCRIPTS_SANDBOX_BYTECODE_TREE_H
#define LEAT_SCRIPTS_SANDBOX_BYTECODE_TREE_H

#include <lua.h>

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

enum {
    OPCODE_MOVE = 0, // the loads of constants follow
    OPCODE_LOADI = 1,
    OPCODE_LOADK = 3,
    OPCODE_LFALSESKIP = 6,
    OPCODE_LOADTRUE = 7,
    OPCODE_LOADNIL = 8,
    OPCODE_GETUPVAL = 9,
    OPCODE_SETUPVAL = 10,
    OPCODE_GETTABUP = 11,
    OPCODE_GETTABLE = 12,
    OPCODE_GETI = 13,
    OPCODE_GETFIELD = 14,
    OPCODE_SETTABUP = 15,
    OPCODE_SETTABLE = 16,
    OPCODE_SETFIELD = 18,
    OPCODE_NEWTABLE = 19,
    OPCODE_SELF = 20,
    OPCODE_MMBIN = 46,
    OPCODE_MMBINK = 48,
    OPCODE_CONCAT = 53,
    OPCODE_CLOSE = 54, // jumps and tests follow
    OPCODE_JMP = 56,
    OPCODE_TEST = 66,
    OPCODE_TESTSET = 67,
    OPCODE_CALL = 68,
    OPCODE_TAILCALL = 69, // returns and the end of a loop follow
    OPCODE_FORLOOP = 73,
    OPCODE_FORPREP = 74,
    OPCODE_TFORPREP = 75,
    OPCODE_TFORLOOP = 77,
    OPCODE_CLOSURE = 79,
    OPCODE_VARARG = 80,
    JUMP_ZERO = 16777215, // the operand of a jump to the next instruction
};

struct bytecode_constant {
    uint8_t type; // CONST_INT and so on
    struct bytes content;
};

struct bytecode_tree {
    const uint32_t *code; // as it was before equality_bytecode_patch.c
    size_t n_code;
    int n_params, n_registers;
    struct bytecode_constant *constants;
    const uint8_t *upvalues; // three bytes each: whether it is a register, its index, its kind
    size_t n_upvalues;
    struct bytecode_tree *inner; // the functions that are defined inside
};

// Reads the Lua function at index i into the arena.
int bytecode_read_tree(lua_State *L, int i, struct arena *a, struct bytecode_tree *out,
                       struct err *e) LEAT_CHECKED;
// Returns whether the instruction assigns the register. Of the registers that OPCODE_LOADNIL and
// OPCODE_SELF assign, only the first counts.
bool bytecode_writes_register(uint32_t word, uint32_t reg);

#endif
