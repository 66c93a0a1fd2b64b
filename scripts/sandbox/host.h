// SPDX-License-Identifier: Apache-2.0
//
// One Lua state of one job file: memory and time limits, the environment, protected calls.
//
// Everything that can raise a Lua error runs inside host_run or host_run_kept. Such code keeps to
// one order: read and check arguments; call core functions that cannot raise; push results. Nothing
// that would have to be freed is held while Lua may raise.
#ifndef LEAT_SCRIPTS_SANDBOX_HOST_H
#define LEAT_SCRIPTS_SANDBOX_HOST_H

#include <lua.h>
#include <lauxlib.h>

#include "runtime/base/block_cache.h"
#include "runtime/base/buf.h"
#include "runtime/base/bytes.h"
#include "runtime/base/err.h"
#include "runtime/base/random.h"
#include "scripts/sandbox/token_origins.h"

struct fn_call;
struct name_set;
struct plan;
struct restored_null;
struct script_asked;
struct watchdog;

#define HOST_TEST_MS_MAX 60000 // CPU time of one test function, the engine's work included

// The values that are kept in the registry, for host_push_key and host_set_key.
enum host_key {
    KEY_WORDS,      // the table with all names that job code can use
    KEY_ENV,        // what job code sees as _ENV: empty, reads through to the words
    KEY_FUNCTIONS,  // [i] = the i-th function of the plan
    KEY_PLAN,       // the description of the job that the prelude builds
    KEY_FINISH,     // the prelude's function that is called once after the file has run
    KEY_ARRAY_META, // metatable of array {}
    KEY_VIEW_META,
    KEY_DECIMAL_META,
    KEY_BINARY_META,
    KEY_LAZY_META,
    KEY_TEST_META,
    KEY_LISTS,      // the userdata that host.lists points to
    KEY_VIEW,       // the one view through which every call sees its record
    KEY_CTX,        // the one ctx of all calls
    KEY_INVOKE,     // the C function that calls a function of the plan (function.c)
    KEY_LAST_ERROR, // the text that carries host.error_class
    KEY_FORMAT,     // stock string.format
    KEY_FROZEN,     // the set of functions that freezing has visited
    KEY_MODULES,    // name -> what that module has returned to require
    KEY_ZONES,      // name -> time zone, for the zones that functions have named
    KEY_LAZY,       // lazy table -> struct lazy, for the running call (lua_state_lazy_table.h)
    KEY_RAW,        // the set of strings that are bytes but look like cut text; see host.raw_call
    KEYS
};

struct host {
    lua_State *L;
    struct watchdog *watchdog;
    size_t memory_used, memory_max;
    const char *file;           // the job's file as the user gave it: the chunk name without '@'
    const char *const *params;  // "name=value", NULL-terminated; may be NULL
    bool *params_used;          // by parameter: the file has asked for it
    struct script_asked *asked; // collects the names given to param in the first run; may be NULL
    bool loading;               // the file itself is running, so that require is allowed
    bool decimals;              // the state has had a decimal (equality_bytecode_patch.h)
    bool binary;                // the state has had binary data (lua_binary_userdata.h)
    bool lacks_binary_words;    // see binary_legacy_has_words
    bool has_typed_bytes;       // see binary_is_declared
    bool has_warned_of_base64;  // in a blob column of ctx.db (host/actions.c)
    bool lazy;                  // the running call has lazy tables, and KEY_LAZY is valid
    bool spent;                 // the state ran out of memory or time and must not run again
    int fatal;                  // the code of an error that pcall must not catch; 0 for none
    struct err fatal_err;
    int error_class; // the class of the error whose text is at KEY_LAST_ERROR
    int error_tag;   // the enum err_tag of that error
    bool has_class;  // the error that ends this call is the one at KEY_LAST_ERROR
    struct random random;
    struct fn_call *call;     // the call of a user function that is running; NULL: none
    uint64_t generation;      // number of calls so far
    uint64_t raw_call;        // 1 + the generation for which KEY_RAW is valid
    struct list_index *lists; // indexes of the long lists that calls have read (views.c)
    size_t arena_before;      // bytes that the call's arena held when the call began
    struct origins origins;   // the tokens that the running call has read
    const struct restored_null *nulls; // those of the running function
    const struct name_set *untyped_fields; // its binary_untyped_fields, or NULL
    struct fn_emit *emits;    // what the running call has emitted
    size_t n_emits, cap_emits;
    const struct plan *plan; // gives ctx.db the names of the tables
    struct action_cache *actions;
    // The first function that is too large for equality_bytecode_patch.c; line 0: there is none.
    struct {
        char file[LUA_IDSIZE];
        int line;
    } unpatched;
    struct block_cache blocks; // small blocks that Lua has freed; not counted in memory_used
};

static inline struct host *host_of(lua_State *L)
{
    return *(struct host **)lua_getextraspace(L);
}

// The bytes of the string at stack index i.
static inline struct bytes lua_bytes(lua_State *L, int i)
{
    size_t n = 0;
    const char *p = lua_tolstring(L, i, &n);

    return bytes_of(p, n);
}

// A fresh state with its environment, nothing of the job run yet. time_ms: limit of one call.
int host_open(struct host *h, int64_t time_ms, struct err *e) LEAT_CHECKED;
void host_close(struct host *h);

// Runs f(L) with `arg` as its light userdata argument, protected and under the limits. The stack is
// as before afterwards, but for n_results values on success.
int host_run(struct host *h, lua_CFunction f, void *arg, int n_results, struct err *e) LEAT_CHECKED;
// Like host_run, for a function that is kept in the registry and has no results.
int host_run_kept(struct host *h, enum host_key k, void *arg, struct err *e) LEAT_CHECKED;

// Raises an error that no pcall of the job catches; `code` becomes the call's result.
_Noreturn void host_raise_fatal(lua_State *L, int code, const char *fmt, ...) LEAT_PRINTF(3, 4);
// Raises a text with the job's file and line that keeps its class unless the job replaces it.
_Noreturn void host_raise_class(lua_State *L, int code, const char *fmt, ...) LEAT_PRINTF(3, 4);
// Raises e: as an error that the job can catch if its code is a record's class, else as fatal.
_Noreturn void host_raise_err(lua_State *L, const struct err *e);
// Raises again what a protected call caught if it must not be caught.
void host_check_fatal(lua_State *L, int status);
// Raises if what the call has handed out so far (emitted values, rows it read) is over its limit.
void host_check_results(lua_State *L);
// Raises if this call is over its time; for loops in C.
void host_check_time(lua_State *L);

void host_push_key(lua_State *L, enum host_key k);
void host_set_key(lua_State *L, enum host_key k); // pops the value

// The line in the job's file that is running; 0 outside of it.
int host_line(lua_State *L);

// --- the environment (sandbox.c and lib_*.c) ---
void sandbox_open(lua_State *L);
// Each lib_*_open adds to the table of words on top of the stack.
void lib_base_open(lua_State *L);
void lib_string_open(lua_State *L);
void lib_table_open(lua_State *L);
void lib_math_open(lua_State *L);
void context_open(lua_State *L); // ctx, ctx.db (context.c)
// Copies the named members of the table at -1 into the table at -2; pops nothing.
void lib_allow(lua_State *L, const char *const *names);
// The named functions in the table on top of the stack take binary data where they take strings
// (lua_binary_userdata.h). The strings that they give are text, binary, or like what they are made
// of.
enum lib_strings { STRINGS_TEXT, STRINGS_ALIKE, STRINGS_BINARY };
void lib_take_binary(lua_State *L, const char *const *names, enum lib_strings gives);
// Pushes the text of the value at i as tostring gives it, without addresses.
void lib_tostring(lua_State *L, int i);
// Pushes the keys of the plain table at i as a sequence, in the order of pairs.
void lib_ordered_keys(lua_State *L, int i);

// --- freezing (freeze.c) ---
// Makes every table that the function at i can reach read-only.
void freeze_function(lua_State *L, int i);
// Makes the table at i read-only, with all that it holds.
void freeze_table(lua_State *L, int i);
// Replaces the table on top of the stack by a frozen table that has it as its contents.
void freeze_wrap(lua_State *L);
// Replaces a frozen table at stack index i by the table that holds its contents.
void freeze_see_through(lua_State *L, int i);
// If the value at the absolute index i is frozen, replaces it by a table that works as a metatable.
void freeze_as_metatable(lua_State *L, int i);
// Reverses freeze_as_metatable for the table at the top of the stack.
void freeze_original_metatable(lua_State *L);
bool freeze_is_frozen(lua_State *L, int i);

#endif
