// SPDX-License-Identifier: Apache-2.0
//
// Source files: read whole, and made a Lua function as editors of every kind have saved them.
#ifndef LEAT_SCRIPTS_SANDBOX_SOURCE_H
#define LEAT_SCRIPTS_SANDBOX_SOURCE_H

#include <lua.h>

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

// Reads at most `max` bytes into p. A caller asks for more than its limit to notice a larger file.
int source_read(const char *path, uint8_t *p, size_t max, size_t *n, struct err *e) LEAT_CHECKED;
// Why a file of that name and size is not taken: it is no Lua file, or it is too large.
int source_too_large(const char *path, size_t max, struct err *e) LEAT_CHECKED;
// Whether the text begins as UTF-16 does, with a byte order mark or without.
bool source_is_utf16(struct bytes s);
// Hashes the tokens of valid Lua, without its comments, white space and kind of line ends.
uint64_t source_hash_tokens(struct bytes source);

// Pushes the text as a function, or raises what is wrong with it, with file and line. Only text is
// taken, never bytecode.
void source_load(lua_State *L, struct bytes source, const char *file);

#endif
