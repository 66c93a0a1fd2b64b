// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/statement_splitter.h"

#include <ctype.h>

#include "runtime/base/early_return.h"
#include "runtime/base/sql_text.h"

const char *statement_word(struct bytes *text, struct arena *a)
{
    size_t i = 0, n = 0;
    uint8_t quote = 0;

    while (i < text->n && isspace(text->p[i]))
        i++;
    if (i == text->n)
        return NULL;
    uint8_t *word = arena_zalloc(a, text->n - i + 1);
    for (; i < text->n && (quote != 0 || !isspace(text->p[i])); i++) {
        uint8_t c = text->p[i];
        if (quote == 0 && (c == '\'' || c == '"') && (n == 0 || word[n - 1] == '='))
            quote = c;
        else if (c != quote)
            word[n++] = c;
        else if (i + 1 < text->n && text->p[i + 1] == quote)
            word[n++] = text->p[++i];
        else
            quote = 0;
    }
    *text = bytes_of(text->p + i, text->n - i);
    return (const char *)word;
}

// Returns whether the line calls a named query. A misspelt `select` is followed by words without
// `=`, so it counts as SQL and gets SQLite's error message.
static bool is_named(struct sql_token first, struct bytes line)
{
    SCOPED(arena_deinit) struct arena a = {0};

    if (first.kind != SQL_WORD || sql_is(first, "select") || sql_is(first, "with") ||
        sql_is(first, "values") || sql_is(first, "explain"))
        return false;
    (void)statement_word(&line, &a);
    const char *second = statement_word(&line, &a);
    bool named = second == NULL || strchr(second, '=') != NULL || strcmp(second, "-p") == 0;
    return named;
}

static struct bytes between(const uint8_t *from, const uint8_t *to)
{
    return bytes_of(from, (size_t)(to - from));
}

enum statement_kind statement_next(struct bytes *input, struct bytes *text)
{
    const uint8_t *end = input->p + input->n;
    struct sql_lexer lexer;
    struct sql_token t;

    sql_lexer_init(&lexer, *input);
    do
        t = sql_next(&lexer);
    while (sql_is_punct(t, ';'));
    *text = *input = between(end, end);
    if (t.kind == SQL_END)
        return STATEMENT_NONE;
    const uint8_t *start = t.text.p, *line_end = memchr(start, '\n', (size_t)(end - start));
    *text = between(start, line_end != NULL ? line_end : end);
    while (text->n > 0 && (isspace(start[text->n - 1]) || start[text->n - 1] == ';'))
        text->n--;
    if (sql_is_punct(t, '.') || is_named(t, *text)) {
        *input = between(start + text->n, end);
        return t.kind == SQL_WORD ? STATEMENT_NAMED : STATEMENT_COMMAND;
    }
    while (t.kind != SQL_END && t.kind != SQL_BAD && !sql_is_punct(t, ';'))
        t = sql_next(&lexer);
    *text = between(start, t.kind == SQL_PUNCT ? t.text.p : end);
    *input = between(start + text->n, end);
    return t.kind == SQL_PUNCT ? STATEMENT_SQL : STATEMENT_OPEN;
}
