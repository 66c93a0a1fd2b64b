// SPDX-License-Identifier: Apache-2.0
//
// Build tool that precompiles the Lua prelude, so that leat need not compile it for each job. All
// Lua 5.4 releases run the same bytecode. Names and line numbers are kept for messages.
//
//   leat_compile_prelude OUT
#include <stdio.h>

#include <lauxlib.h>

extern const unsigned char prelude_text[];
extern const size_t prelude_text_size;

static int write_piece(lua_State *L, const void *p, size_t n, void *file)
{
    (void)L;
    return fwrite(p, 1, n, file) != n;
}

static bool write_code(lua_State *L, const char *path)
{
    FILE *f = fopen(path, "we");
    bool ok = f != NULL && lua_dump(L, write_piece, f, 0) == 0;

    if (f != NULL)
        ok = fclose(f) == 0 && ok;
    if (!ok)
        perror(path);
    return ok;
}

int main(int argc, char **argv)
{
    lua_State *L = argc == 2 ? luaL_newstate() : NULL;

    if (L == NULL)
        return 2;

    bool ok = luaL_loadbufferx(L, (const char *)prelude_text, prelude_text_size, "=prelude", "t") ==
              LUA_OK;
    if (!ok)
        (void)fprintf(stderr, "%s\n", lua_tostring(L, -1));
    ok = ok && write_code(L, argv[1]);
    lua_close(L);
    return ok ? 0 : 1;
}
