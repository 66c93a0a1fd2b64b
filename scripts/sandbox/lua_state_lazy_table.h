// SPDX-License-Identifier: Apache-2.0
//
// Lazy tables: Lua proxies that load a large ctx.state on demand
// (operators/cache/process_state_edits.h).
//
// A lazy table is a real Lua table that starts empty and represents a node of the state tree. On
// the first read or assignment of a key, a metamethod marks the key as touched and loads its value
// into the table, which is authoritative for that key from then on. A large child becomes a lazy
// table in turn, a small child a plain copy. After the call only the touched keys are compared with
// the tree (lua_state_table_diff.c). The tree does not change during a call, and no lazy table
// outlives its call.
//
// Laziness must be invisible to jobs. So C code that accesses a job's table without metamethods, or
// reads its metatable, first calls lazy_fill, which converts it to a plain table in place. The
// other functions here avoid filling for operations that should stay cheap. All of them ignore
// values that are not lazy tables, and all may raise.
#ifndef LEAT_SCRIPTS_SANDBOX_LUA_STATE_LAZY_TABLE_H
#define LEAT_SCRIPTS_SANDBOX_LUA_STATE_LAZY_TABLE_H

#include "runtime/record/lazy_state_tree.h"
#include "scripts/sandbox/host.h"

// An insertion into or removal from a lazy list, by table.insert or table.remove.
struct lazy_shift {
    const struct lazy_shift *before; // the previous insert or removal; NULL for the first
    lua_Integer at;                  // the element's index, from 1
    int by;                          // 1: inserted; -1: removed
};

// The state of a lazy table: a userdata whose user value is the set of keys accessed so far.
struct lazy {
    struct tree_node *node;
    const void *frozen;              // in `decide`: the frozen table with these contents, or NULL
    const struct lazy_shift *shifts; // a list's most recent insert or removal, or NULL
    size_t n_shifts;
    lua_Integer n;      // the number of stored entries, adjusted for inserts and removals
    lua_Integer length; // the list's length when Lua's # operator last computed it
    size_t work;        // keys accessed or moved so far, to decide when to load everything
    size_t n_searches;  // how often the loaded table has been searched for holes
    bool filled;        // whether all entries are loaded, making it a plain Lua table
};

void lazy_open(lua_State *L);
// Pushes ctx.state or an entity's state as a lazy table, at most once per call of a Lua function.
void lazy_push_root(lua_State *L);
// Sets fn_entity.has_holes if a lazy table that was loaded whole has holes now.
void lazy_note_holes(lua_State *L);
// Sets fn_entity.has_conflict if an entity's lazy state has a part of `v` in another spelling.
void lazy_note_spelling(lua_State *L, const struct value *v);

// Loads all entries of the lazy table at stack index i. Large nested tables stay lazy.
void lazy_fill(lua_State *L, int i);
// Prepares the table at i for a raw read of the key at stack index `key`.
void lazy_touch(lua_State *L, int i, int key);
// Loads the first entry, in the order of pairs, into the table at i.
void lazy_touch_first(lua_State *L, int i);
// Returns lua_rawlen of a table that may be lazy.
lua_Integer lazy_length(lua_State *L, int i);
// Implement table.insert, which pops the value, and table.remove, which pushes the element. If they
// return false, the table at i is plain and the caller must do the work.
bool lazy_insert(lua_State *L, int i, lua_Integer at);
bool lazy_remove(lua_State *L, int i, lua_Integer at);

// Returns the struct lazy of the table at index i, even if fully loaded; NULL if it was never lazy.
struct lazy *lazy_of(lua_State *L, int i);
// Pushes the set of keys that have been read or assigned in the lazy table at stack index i.
void lazy_push_touched(lua_State *L, int i);
// Returns the state tree's slot for list element `at`; NULL if this call has added the element.
struct tree_slot *lazy_element(const struct lazy *z, lua_Integer at);

// Computes the edits that turn the stored ctx.state into the Lua value at index i, and records them
// in the running call. Returns false if the caller must serialize the whole value instead. That
// serialization reports any error.
bool lazy_edits(lua_State *L, int i);

#endif
