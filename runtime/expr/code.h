// SPDX-License-Identifier: Apache-2.0
//
// Register bytecode. Private to runtime/expr.
//
// An operand is a register (0 and up) or a constant (~index, below 0), so constants are never
// copied. Registers are handed out like a stack: a node's result lands in `dst`, its parts in the
// registers from dst on.
//
//   temperature > 90 and site ~= nil        0  SLOT    r0, slot 0
//                                           1  GT      r0, r0, k0
//                                           2  JFALSY  r0, 5
//                                           3  SLOT    r0, slot 1
//                                           4  NE      r0, r0, k1
//                                           5  RETURN  r0
#ifndef LEAT_EXPR_CODE_H
#define LEAT_EXPR_CODE_H

#include "runtime/expr/ast.h"

// Codes below OP_COMMA are the operators of ast.h: dst = a op b.
//
// Some functions need a field's number as the record spells it, since decoding could overflow or
// round it. The b of CODE_SLOT is an `enum digits` (ast.h) that asks for this; CODE_INDEX_TEXT and
// CODE_INDEX_DECIMAL do the same for an index.
enum code {
    CODE_MOVE = OP_COMMA + 1, // dst = a
    CODE_SLOT,                // dst = slot a of the view; b says how to read a number
    CODE_ROOT,                // dst = the whole value
    CODE_META,                // dst = meta a; constant b is the header's name
    CODE_INDEX,               // dst = a[b]
    CODE_INDEX_TEXT,          // dst = a[b], with an integer read as its digits
    CODE_INDEX_DECIMAL,       // dst = a[b], with a number read as it is written
    CODE_CALL,                // dst = calls[a](b registers from dst on)
    CODE_JUMP_FALSY,          // jumps to b when register a is false or nil
    CODE_JUMP_TRUTHY,         // jumps to b when register a is neither false nor nil
    CODE_JUMP_SET,            // jumps to b when register a is not nil
    CODE_JUMP_FOUND,          // jumps to b when register a is not missing
    CODE_RETURN,              // ends with a as the result
};

struct insn {
    uint8_t code;
    bool result; // nothing computes with dst: it is returned, or only tested and replaced
    uint16_t dst;
    int32_t a, b;
    uint32_t start, end; // the part of the text that a message quotes
};

struct expr {
    struct arena arena; // holds everything that the expression points at
    struct bytes text, normalised;
    const struct node *tree;
    struct insn *code;
    struct value *constants;
    const struct node **calls; // the node of each call, which has its function and time zone
    int n_code, n_constants, n_calls, n_registers;
    struct bytes *paths, *fields; // the text of each path that is read, and its first name
    int n_paths;
    unsigned metas;      // as in struct parser
    bool compares_times; // see expr_compare_times
    const char *doubtful_time;
};

// Compiles x->tree, and adds the paths that it reads to `plan` unless that is NULL.
int code_make(struct expr *x, struct fieldplan *plan, struct err *e) LEAT_CHECKED;

#endif
