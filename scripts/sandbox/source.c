// SPDX-License-Identifier: Apache-2.0
//
// Reading a source file whole, with a bound. Plain POSIX: it happens at load, where waiting for the
// disk is fine.
//
// A file may begin with the mark that editors on Windows put before UTF-8, or with a line for the
// shell, as Lua's own loader has it. What cannot be read as UTF-8 is refused with its cause, since
// letters in it would be garbled later; comments may be of any encoding.
//
// Where a syntax error stands at a character that only looks like a sign of the language, the
// character is named: on the screen the line is right.
#include "scripts/sandbox/source.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <lauxlib.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "runtime/base/edited_text.h"
#include "runtime/base/unicode_confusables.h"

int source_read(const char *path, uint8_t *p, size_t max, size_t *n, struct err *e)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = 1;

    *n = 0;
    if (fd < 0)
        return err_errno(e, errno, "cannot open %s", path);
    while (*n < max && got != 0) {
        got = read(fd, p + *n, max - *n);
        if (got < 0 && errno != EINTR)
            break;
        if (got > 0)
            *n += (size_t)got;
    }
    if (got < 0) {
        (void)err_errno(e, errno, "cannot read %s", path);
        (void)close(fd);
        return e != NULL ? e->code : LEAT_EIO;
    }
    (void)close(fd);
    return 0;
}

static bool is_lua(const char *file)
{
    size_t n = strlen(file);

    return n >= 4 && strcasecmp(file + n - 4, ".lua") == 0;
}

int source_too_large(const char *path, size_t max, struct err *e)
{
    if (!is_lua(path))
        return err_set(e, LEAT_ELOAD, "%s: not a Lua file", path);
    return err_set(e, LEAT_ELOAD, "%s: the file is larger than the limit of %zu bytes", path, max);
}

// --- encodings ---

bool source_is_utf16(struct bytes s)
{
    bool marked =
        s.n >= 2 && ((s.p[0] == 0xff && s.p[1] == 0xfe) || (s.p[0] == 0xfe && s.p[1] == 0xff));

    return marked || (s.n >= 4 && ((s.p[0] == 0 && s.p[2] == 0) || (s.p[1] == 0 && s.p[3] == 0)));
}

static struct bytes rest(struct bytes s, size_t at)
{
    return bytes_of(s.p + at, s.n - at);
}

// The end of the [[...]] or [=[...]=] that opens at `at`; `at` itself when none opens there.
static size_t end_of_brackets(struct bytes s, size_t at)
{
    size_t i = at + 1, level;

    if (at == s.n || s.p[at] != '[')
        return at;
    while (i < s.n && s.p[i] == '=')
        i++;
    if (i == s.n || s.p[i] != '[')
        return at;
    for (level = i - at - 1; i + level + 1 < s.n; i++)
        if (s.p[i] == ']' && s.p[i + level + 1] == ']' &&
            memcmp(s.p + i + 1, s.p + at + 1, level) == 0)
            return i + level + 2;
    return s.n;
}

static size_t end_of_comment(struct bytes s, size_t at)
{
    size_t end = end_of_brackets(s, at + 2);

    if (end == at + 2)
        while (end < s.n && s.p[end] != '\n' && s.p[end] != '\r')
            end++;
    return end;
}

// The end of the quoted text that opens at `at`; `at` itself when none opens and closes in the
// line.
static size_t end_of_quotes(struct bytes s, size_t at)
{
    if (s.p[at] != '"' && s.p[at] != '\'')
        return at;
    for (size_t i = at + 1; i < s.n && s.p[i] != '\n'; i += s.p[i] == '\\' ? 2 : 1)
        if (s.p[i] == s.p[at])
            return i + 1;
    return at;
}

// The line of the first byte that is no UTF-8, outside of comments of Lua and of SQL; 0 for none.
static int foreign_line(struct bytes s)
{
    size_t quoted_until = 0;
    int line = 1;

    if (bytes_is_utf8(s))
        return 0;
    for (size_t at = 0; at < s.n;) {
        size_t from = at;
        if (at >= quoted_until)
            quoted_until = end_of_quotes(s, at);
        if (at >= quoted_until && bytes_starts(rest(s, at), BYTES_LIT("--")))
            at = end_of_comment(s, at);
        else if (bytes_utf8_next(s, &at) == BYTES_NO_CHARACTER)
            return line;
        for (; from < at; from++)
            line += s.p[from] == '\n';
    }
    return 0;
}

static struct bytes skip_shell_line(struct bytes s)
{
    const uint8_t *end = s.n > 0 && s.p[0] == '#' ? memchr(s.p, '\n', s.n) : s.p;

    return end == s.p ? s : rest(s, end != NULL ? (size_t)(end - s.p) : s.n);
}

static struct bytes plain_text(lua_State *L, struct bytes s, const char *file)
{
    int line;

    if (source_is_utf16(s))
        luaL_error(L,
                   "%s: the file is saved as UTF-16, which some editors call Unicode: save it as "
                   "UTF-8",
                   file);
    s = edited_text_skip_bom(s);
    line = foreign_line(s);
    if (line > 0 && is_lua(file))
        luaL_error(L, "%s:%d: invalid UTF-8: save the file as UTF-8", file, line);
    return skip_shell_line(s);
}

// --- tokens ---

// Returns the end of the string or word that begins at `at`. Any other character is a token of its
// own, which keeps valid programs apart, because white space cannot split an operator in them.
static size_t end_of_token(struct bytes s, size_t at)
{
    size_t end = end_of_brackets(s, at);

    if (end > at)
        return end;
    if (s.p[at] == '"' || s.p[at] == '\'') {
        for (end++; end < s.n && s.p[end] != s.p[at];)
            end += s.p[end] == '\\' ? 2 : 1;
        return end < s.n ? end + 1 : s.n;
    }
    while (end < s.n && (isalnum(s.p[end]) || s.p[end] == '_'))
        end++;
    return end > at ? end : at + 1;
}

// Hashes a token line by line, since Lua reads CR LF in a string as LF.
static uint64_t hash_token(struct bytes token, uint64_t hash)
{
    for (const uint8_t *lf; (lf = memchr(token.p, '\n', token.n)) != NULL;) {
        size_t n = (size_t)(lf - token.p);

        hash = bytes_hash(bytes_of(token.p, n > 0 && lf[-1] == '\r' ? n - 1 : n), hash);
        token = rest(token, n + 1);
    }
    return bytes_hash(token, hash);
}

uint64_t source_hash_tokens(struct bytes source)
{
    struct bytes s = skip_shell_line(edited_text_skip_bom(source));
    uint64_t hash = 0;

    for (size_t at = 0, end; at < s.n; at = end) {
        if (isspace(s.p[at])) {
            end = at + 1;
        } else if (bytes_starts(rest(s, at), BYTES_LIT("--"))) {
            end = end_of_comment(s, at);
        } else {
            end = end_of_token(s, at);
            hash = hash_token(bytes_of(s.p + at, end - at), hash);
        }
    }
    return hash;
}

// --- messages ---

static struct bytes line_at(struct bytes s, int line)
{
    const uint8_t *end;

    for (; line > 1; line--) {
        end = memchr(s.p, '\n', s.n);
        if (end == NULL)
            return BYTES_NULL;
        s = rest(s, (size_t)(end - s.p) + 1);
    }
    end = memchr(s.p, '\n', s.n);
    return bytes_of(s.p, end != NULL ? (size_t)(end - s.p) : s.n);
}

// The line in "jobs/a.lua:7: unexpected ...". Lua shortens long names of files.
static int line_of_message(const char *said)
{
    for (const char *colon = strchr(said, ':'); colon != NULL; colon = strchr(colon + 1, ':')) {
        char *end;
        long line = strtol(colon + 1, &end, 10);
        if (line > 0 && *end == ':')
            return (int)line;
    }
    return 1;
}

// [message]: adds the character that the line has in the place of a sign.
static void name_lookalike(lua_State *L, struct bytes source)
{
    const char *said = lua_tostring(L, -1);
    const char *byte = strstr(said, "near '<\\");
    bool letter = byte != NULL && strtol(byte + strlen("near '<\\"), NULL, 10) >= 0x80;
    char name[LOOKALIKE_TEXT_SIZE];
    struct lookalike l;

    if (!letter && strstr(said, "unfinished string") == NULL)
        return;
    if (lookalike_in(line_at(source, line_of_message(said)), &l)) {
        (void)lookalike_print(&l, name, sizeof name);
        lua_pushfstring(L, "%s: the line has %s: %s", said, name, l.fix);
    } else if (letter) {
        lua_pushfstring(L, "%s: names can only use ASCII letters; write a field as v[\"...\"]",
                        said);
    }
}

// [message]: adds the control character that the line has, as one copied from a terminal does.
static void name_control(lua_State *L, struct bytes source)
{
    const char *said = lua_tostring(L, -1);
    struct bytes line = line_at(source, line_of_message(said));

    for (size_t i = 0; i < line.n; i++)
        if (line.p[i] < '\t' || (line.p[i] > '\r' && line.p[i] < ' ')) {
            lua_pushfstring(L,
                            "%s: the line has an invisible control character (byte %d): remove it",
                            said, line.p[i]);
            return;
        }
}

void source_load(lua_State *L, struct bytes source, const char *file)
{
    source = plain_text(L, source, file);
    lua_pushfstring(L, "@%s", file);
    if (luaL_loadbufferx(L, (const char *)source.p, source.n, lua_tostring(L, -1), "t") == LUA_OK) {
        lua_remove(L, -2);
        return;
    }
    if (is_lua(file)) {
        name_lookalike(L, source);
        name_control(L, source);
    } else {
        lua_pushfstring(L, "%s: not a Lua file (%s)", file, lua_tostring(L, -1));
    }
    lua_error(L);
}
