// SPDX-License-Identifier: Apache-2.0
//
// What a function's code says about itself. See bytecode.c.
#ifndef LEAT_SCRIPTS_SANDBOX_BYTECODE_H
#define LEAT_SCRIPTS_SANDBOX_BYTECODE_H

#include <lua.h>

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

struct bytecode_write {
    int line;      // the line of the assignment; 0: there is none
    char name[64]; // the variable, as written
    bool global;   // the variable is a global
};

// Looks for code in the function at index i, or in functions inside it, that assigns to a variable
// that lives outside of it, or to a field of one. LEAT_EUNSUPPORTED: not the bytecode we know.
int bytecode_find_write(lua_State *L, int i, struct bytecode_write *out, struct err *e);
// A place where code assigns to a field by name, as in `t.to = v.from` or `{ to = v.from }`.
// Assignments of constants and of new tables are not listed, and `a or b` is listed once for each
// operand. Names are given by origins_name.
struct assignment {
    uint64_t to, from;
    bool never_nil; // `from` is a left operand of `or`
};

enum { ASSIGNED_COMPUTED, ASSIGNED_ANY_FIELD }; // a `from` that is no name
// A `to` that is no name: the field `state` of a parameter gets something other than nil or {}.
enum { ASSIGNED_STATE };
// Another: a loop copies fields whose names it iterates over.
enum { ASSIGNED_ANY_NAME = ASSIGNED_STATE + 1 };

// Appends a struct assignment for each in the function at index i and in the functions inside it.
int bytecode_assignments(lua_State *L, int i, struct buf *out, struct err *e) LEAT_CHECKED;
// Appends the code and constants, without names and lines: equal for functions that do the same.
int bytecode_describe(lua_State *L, int i, struct buf *out, struct err *e) LEAT_CHECKED;

#endif
