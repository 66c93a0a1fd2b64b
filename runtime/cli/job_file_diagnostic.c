// SPDX-License-Identifier: Apache-2.0
//
// Lua reports lines but no columns. The column is found by searching the file for what the message
// quotes: an expression, or else a name. The fallback is the line's first non-blank character.
#include "runtime/cli/job_file_diagnostic.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/early_return.h"
#include "runtime/base/edited_text.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/io/file.h"

enum { SOURCE_BYTES_MAX = 4 << 20 };

static struct bytes quoted(const char *text, const char *open, const char *close)
{
    const char *from = strstr(text, open);
    const char *to = from != NULL ? strstr(from += strlen(open), close) : NULL;

    return to != NULL ? bytes_of(from, (size_t)(to - from)) : BYTES_NULL;
}

static bool in_name(char c)
{
    return isalnum((uint8_t)c) || c == '_';
}

// Finds `wanted` in the n bytes of `source`, ignoring matches inside a longer name.
static const char *find_whole(const char *source, size_t n, struct bytes wanted)
{
    for (const char *at = source; wanted.n > 0 && wanted.n <= n; at++, n--)
        if (memcmp(at, wanted.p, wanted.n) == 0 &&
            !(in_name(at[wanted.n - 1]) && in_name(at[wanted.n])) &&
            !(at > source && in_name(at[-1]) && in_name(at[0])))
            return at;
    return NULL;
}

// Finds the place in the source code that the error message `text` quotes, from `line` onwards: a
// Lua call may span several lines. Removes "near column N" from `text`.
static const char *find_position(const char *line, char *text)
{
    static const char near[] = " near column ";
    struct bytes expression = quoted(text, "expression \"", "\": ");
    const char *at = find_whole(line, strlen(line), expression);
    char *near_at = strstr(text, near), *rest;

    if (at != NULL && near_at != NULL) {
        size_t skipped = strtoul(near_at + strlen(near), &rest, 10) - 1;
        memmove(near_at - (near_at > text && near_at[-1] == ','), rest, strlen(rest) + 1);
        return at + (skipped <= expression.n ? skipped : 0);
    }
    if (at == NULL) {
        struct bytes name = quoted(text, " near '", "'");
        at = find_whole(line, strcspn(line, "\n"), name.n > 0 ? name : quoted(text, " '", "'"));
    }
    return at != NULL ? at : line + strspn(line, " \t");
}

// Parses the "FILE:LINE: " prefix of the message, and returns the rest.
static char *split(char *message, const char **file, long *line)
{
    for (char *colon = strchr(message, ':'); colon != NULL && colon[1] != ' ';
         colon = strchr(colon + 1, ':')) {
        char *rest;
        long number = strtol(colon + 1, &rest, 10);
        if (number > 0 && rest[0] == ':' && rest[1] == ' ') {
            *colon = 0;
            *file = message;
            *line = number;
            return rest + 2;
        }
    }
    return message;
}

void diagnostic_print(const char *file, const char *severity, struct bytes message)
{
    SCOPED(buf_deinit) struct buf copy = BUF_EMPTY, source = BUF_EMPTY, out = BUF_EMPTY;
    long line = 1, column = 1;

    buf_append_bytes(&copy, message);
    buf_append_byte(&copy, 0);
    char *text = split((char *)copy.p, &file, &line);
    (void)!io_file_load(file, SOURCE_BYTES_MAX, &source, NULL);
    source.n = edited_text_normalize(source.p, source.n);
    const char *at = buf_cstr(&source);
    for (long i = 1; i < line && *at != 0; at++)
        i += *at == '\n';
    for (const char *place = find_position(at, text); at < place; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + 1;
    }
    escape_append(&out, bytes_str(file), ESCAPE_LINE);
    buf_printf(&out, ":%ld:%ld: %s: ", line, column, severity);
    escape_append(&out, bytes_str(text), ESCAPE_LINE);
    puts(buf_cstr(&out));
}

void diagnostics_print(const char *file, const struct diagnostics *list)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < list->n; i++) {
        buf_clear(&text);
        diagnostic_write(&list->items[i], &text);
        diagnostic_print(file, "warning", buf_bytes(&text));
    }
}
