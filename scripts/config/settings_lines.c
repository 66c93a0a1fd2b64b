// SPDX-License-Identifier: Apache-2.0
#include "scripts/config/settings_lines.h"

#include <ctype.h>

#include "runtime/base/bytes.h"

struct lexer {
    const char *at;
    int line;
};

struct token {
    struct bytes text; // a name, the contents of a string, or one other character; empty at the end
    bool is_word;      // whether the token is a name or a string
    int line;
};

static void advance(struct lexer *l, const char *to)
{
    for (; l->at < to; l->at++)
        l->line += *l->at == '\n';
}

// Returns the end of the long string [==[ ... ]==] that begins at `p`, or NULL if none does.
static const char *long_string_end(const char *p)
{
    size_t level = p[0] == '[' ? strspn(p + 1, "=") : 0;

    if (p[0] != '[' || p[1 + level] != '[')
        return NULL;
    for (const char *q = strchr(p, ']'); q != NULL; q = strchr(q + 1, ']'))
        if (strspn(q + 1, "=") == level && q[1 + level] == ']')
            return q + level + 2;
    return p + strlen(p);
}

// Skips white space, comments and long strings.
static void skip_blanks(struct lexer *l)
{
    for (;;) {
        bool is_comment = strncmp(l->at, "--", 2) == 0;
        const char *end = long_string_end(l->at + (is_comment ? 2 : 0));

        if (end != NULL)
            advance(l, end);
        else if (is_comment)
            advance(l, l->at + strcspn(l->at, "\n"));
        else if (isspace((unsigned char)*l->at))
            advance(l, l->at + 1);
        else
            return;
    }
}

static struct token next_token(struct lexer *l)
{
    skip_blanks(l);

    const char *start = l->at, *end = start;
    struct token t = {.is_word = true, .line = l->line};

    if (*start == '"' || *start == '\'') {
        for (end++; *end != 0 && *end != *start; end++)
            end += end[0] == '\\' && end[1] != 0;
        t.text = bytes_of(start + 1, (size_t)(end - start - 1));
        advance(l, end + (*end != 0));
        return t;
    }
    while (isalnum((unsigned char)*end) || *end == '_')
        end++;
    t.is_word = end > start;
    end += !t.is_word && *end != 0;
    t.text = bytes_of(start, (size_t)(end - start));
    advance(l, end);
    return t;
}

static bool is_mark(struct token t, const char *mark)
{
    return !t.is_word && bytes_eq_str(t.text, mark);
}

// Returns whether the token, after which `l` continues, is `name =` or `["name"] =`.
static bool assigns(struct lexer l, struct token t, const char *name)
{
    if (!t.is_word || !bytes_eq_str(t.text, name))
        return false;
    t = next_token(&l);
    return is_mark(is_mark(t, "]") ? next_token(&l) : t, "=");
}

int settings_line_of(const char *source, const char *table, const char *field)
{
    struct lexer l = {source, 1};
    int table_line = 0, depth = 0;

    for (struct token t = next_token(&l); !is_mark(t, ""); t = next_token(&l)) {
        if (table_line == 0) {
            table_line = assigns(l, t, table) ? t.line : 0;
            continue;
        }
        if (depth == 1 && assigns(l, t, field))
            return t.line;
        depth += is_mark(t, "{") - is_mark(t, "}");
        if (depth <= 0 && (is_mark(t, "}") || is_mark(t, ",")))
            break;
    }
    return table_line;
}
