// SPDX-License-Identifier: Apache-2.0
//
// The instruction format of Lua 5.4's bytecode, and the opcodes that direct calls need to know.
#ifndef LEAT_SCRIPTS_HOST_DIRECT_OPCODES_H
#define LEAT_SCRIPTS_HOST_DIRECT_OPCODES_H

// An instruction has 32 bits: the opcode (7), then A (8), k (1), B (8) and C (8), or A and Bx (17),
// or sJ (25). Signed operands are stored with these offsets.
enum { ZERO_C = 127, ZERO_BX = 65535, ZERO_J = 16777215 };

enum opcode {
    OP_MOVE = 0,
    OP_LOADI = 1,
    OP_LOADF = 2,
    OP_LOADK = 3,
    OP_LOADFALSE = 5,
    OP_LFALSESKIP = 6,
    OP_LOADTRUE = 7,
    OP_LOADNIL = 8,
    OP_GETUPVAL = 9,
    OP_GETTABLE = 12,
    OP_GETFIELD = 14,
    OP_SETFIELD = 18,
    OP_NEWTABLE = 19,
    OP_SELF = 20,
    OP_ADDI = 21,
    OP_ADDK = 22,
    OP_IDIVK = 28,
    OP_ADD = 34,
    OP_IDIV = 40,
    OP_UNM = 49,
    OP_NOT = 51,
    OP_LEN = 52,
    OP_CONCAT = 53,
    OP_JMP = 56,
    OP_EQ = 57,
    OP_LT = 58,
    OP_LE = 59,
    OP_EQK = 60,
    OP_EQI = 61,
    OP_LTI = 62,
    OP_LEI = 63,
    OP_GTI = 64,
    OP_GEI = 65,
    OP_TEST = 66,
    OP_TESTSET = 67,
    OP_CALL = 68,
    OP_RETURN = 70,
    OP_RETURN0 = 71,
    OP_RETURN1 = 72,
    OP_CLOSURE = 79,
};

#endif
