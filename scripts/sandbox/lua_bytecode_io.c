// SPDX-License-Identifier: Apache-2.0
#include "scripts/sandbox/lua_bytecode_io.h"

#define LUA_VERSION_BYTE 0x54
#define HEADER_FIXED_BYTES 15 // the header's length, up to and including the three type sizes

const uint8_t *dump_take(struct dump_reader *r, size_t n)
{
    const uint8_t *p = r->p;

    if (r->bad || (size_t)(r->end - r->p) < n) {
        r->bad = true;
        return NULL;
    }
    r->p += n;
    return p;
}

static uint8_t dump_byte(struct dump_reader *r)
{
    const uint8_t *p = dump_take(r, 1);

    return p != NULL ? *p : 0;
}

size_t dump_count(struct dump_reader *r)
{
    size_t n = 0;
    uint8_t c;

    do {
        c = dump_byte(r);
        if (r->bad || n > SIZE_MAX >> 8) {
            r->bad = true;
            return 0;
        }
        n = n << 7 | (c & 0x7f);
    } while ((c & 0x80) == 0);
    return n;
}

void dump_put_count(struct buf *out, size_t n)
{
    uint8_t bytes[10], *p = bytes + sizeof bytes;

    *--p = 0x80 | (n & 0x7f);
    while ((n >>= 7) != 0)
        *--p = n & 0x7f;
    buf_append(out, p, (size_t)(bytes + sizeof bytes - p));
}

struct bytes dump_text(struct dump_reader *r)
{
    size_t n = dump_count(r);
    const uint8_t *p = n > 0 ? dump_take(r, n - 1) : NULL;

    return p != NULL ? bytes_of(p, n - 1) : BYTES_NULL;
}

uint8_t dump_constant(struct dump_reader *r, struct bytes *out)
{
    uint8_t type = dump_byte(r);

    *out = BYTES_NULL;
    if (type == CONST_INT || type == CONST_FLOAT)
        *out = bytes_of(dump_take(r, 8), 8);
    else if (type == CONST_SHORT || type == CONST_LONG)
        *out = dump_text(r);
    else if (type != CONST_NIL && type != CONST_FALSE && type != CONST_TRUE)
        r->bad = true;
    return type;
}

void dump_header(struct dump_reader *r)
{
    const uint8_t *h = dump_take(r, HEADER_FIXED_BYTES);

    (void)dump_take(r, sizeof(lua_Integer) + sizeof(lua_Number));
    (void)dump_byte(r); // skip the number of upvalues
    r->bad = r->bad || memcmp(h, LUA_SIGNATURE, 4) != 0 || h[4] != LUA_VERSION_BYTE || h[5] != 0 ||
             h[12] != 4 || h[13] != sizeof(lua_Integer) || h[14] != sizeof(lua_Number);
}

static int append(lua_State *L, const void *p, size_t n, void *ud)
{
    (void)L;
    buf_append(ud, p, n);
    return 0;
}

void dump_function(lua_State *L, int i, bool strip, struct buf *out)
{
    lua_pushvalue(L, i);
    (void)lua_dump(L, append, out, strip); // cannot raise a Lua error, since `append` never does
    lua_pop(L, 1);
}
