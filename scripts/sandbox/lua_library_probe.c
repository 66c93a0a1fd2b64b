// SPDX-License-Identifier: Apache-2.0
//
// Compiles a sample, and checks the three things that leat assumes about its bytecode:
//
//   the opcodes and operands     direct_call.c, bytecode.c and equality_bytecode_patch.c
//   the layout of a dump         bytecode.c and direct_code.c
//   what the loader accepts      equality_bytecode_patch.c
#include "scripts/sandbox/lua_library_probe.h"

#include <pthread.h>

#include "scripts/sandbox/bytecode.h"
#include "scripts/sandbox/equality_bytecode_patch.h"
#include "scripts/sandbox/lua_bytecode_io.h"

// The sample has every opcode that those files name, and every type of constant.
static const char sample[] =
    "local a, b, f, none, yes, no, rest = 7, 2, 1.0, nil, true, false, ...\n"
    "local t = { x = 0.5, y = true, z = false, w = nil, 'a string of more than forty bytes is "
    "long' }\n"
    "do local kept = 0; function t.next(_, i) kept = i; if i < 3 then return i + 1 end end end\n"
    "local n = a + 1 + 1000 - 1000.5 + a * 3 + a % 4 + b ^ 2 + a / 2 + a // 2\n"
    "n = n - a * b + a % b + a ^ b + a / b + a // b + -f + #(t[1] .. a)\n"
    "for i = 1, 3 do t[i] = i == b; if t[i] then n = n + i end end\n"
    "for i in t.next, t, 0 do if i == 1 or i == 2.5 then n = n + 10 end end\n"
    "if b < a and b <= a and b < 3 and b <= 2 and a > 6 and a >= 7 then n = n + t:next(1) end\n"
    "rest = none or not no\n"
    "probe = n\n"
    "if no then _ENV = _ENV; return t.next() end\n"
    "return probe, function(x) if x then return x end end";

enum { SAMPLE_WRITE_LINE = 10 }; // the line that assigns to a global variable
#define SAMPLE_CHECKSUM 0xb1efd024U

static const char *fault; // what the library does wrong, or NULL

// Adds the instructions of the function at stack index i to a checksum.
static uint32_t add_instructions(lua_State *L, int i, uint32_t sum)
{
    struct buf dump = BUF_EMPTY;

    dump_function(L, i, true, &dump);
    struct dump_reader r = {dump.p, dump.p + dump.n, false};
    dump_header(&r);
    (void)dump_text(&r);
    (void)dump_count(&r);
    (void)dump_count(&r);
    (void)dump_take(&r, 3);
    for (size_t n = dump_count(&r); n > 0 && !r.bad; n--) {
        const uint8_t *p = dump_take(&r, 4);
        uint32_t word = 0;

        if (p != NULL)
            memcpy(&word, p, 4);
        sum = sum * 31 + word;
    }
    buf_deinit(&dump);
    return sum;
}

// Sets `fault` before each check, because a check may also fail by raising an error.
static int check_sample(lua_State *L)
{
    struct bytecode_write write;

    fault = "writes bytecode that leat cannot read";
    if (luaL_loadbufferx(L, sample, sizeof sample - 1, "=sample", "t") != LUA_OK ||
        bytecode_find_write(L, 1, &write, NULL) != 0 || !write.global ||
        write.line != SAMPLE_WRITE_LINE)
        return 0;

    fault = "compiles to other instructions than leat expects";
    lua_pushvalue(L, 1);
    lua_call(L, 0, 2);
    if (add_instructions(L, -1, add_instructions(L, 1, 0)) != SAMPLE_CHECKSUM)
        return 0;

    fault = "cannot run the bytecode that leat writes";
    lua_pushvalue(L, 1);
    equality_patch_apply(L);
    lua_call(L, 0, 1);
    if (lua_rawequal(L, -1, 2))
        fault = NULL;
    return 0;
}

static void probe(void)
{
    struct host host = {.binary = true}; // so that rewritten code makes all its calls

    // This comes before any other call, since other versions have other parameters.
    if (lua_version(NULL) != LUA_VERSION_NUM) {
        fault = "is not Lua 5.4";
        return;
    }
    lua_State *L = luaL_newstate();
    ASSERT(L != NULL);
    *(struct host **)lua_getextraspace(L) = &host;
    lua_pushcfunction(L, check_sample);
    (void)lua_pcall(L, 0, 0, 0);
    lua_close(L);
}

int library_probe_lua(struct err *e)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, probe);
    if (fault == NULL)
        return 0;
    return err_set(e, LEAT_EUNSUPPORTED,
                   "the loaded Lua library %s: install a version that `leat docs install` lists; "
                   "`leat --version -v` names the library's file",
                   fault);
}
