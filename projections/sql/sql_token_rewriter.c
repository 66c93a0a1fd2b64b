// SPDX-License-Identifier: Apache-2.0
//
// A token-stream rewriter for SQL: reads a statement's tokens in order, wraps or replaces them, and
// writes out the result. See sql_types.c for its purpose.
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/db/db_query.h"

bool sql_is_typed(const struct sql_item *x)
{
    return x->kind == KIND_TIME || x->kind == KIND_BOOL || x->kind == KIND_DECIMAL ||
           x->kind == KIND_WIDE;
}

const char *sql_kind_name(const struct sql_item *x)
{
    static const char *const names[] = {
        [KIND_ANY] = "of any type", [KIND_NULL] = "null",         [KIND_PARAM] = "a parameter",
        [KIND_INTEGER] = "integer", [KIND_REAL] = "a number",     [KIND_TEXT] = "text",
        [KIND_BLOB] = "a blob",     [KIND_JSON] = "json",         [KIND_BOOL] = "a bool",
        [KIND_TIME] = "a time",     [KIND_DECIMAL] = "a decimal", [KIND_ROW] = "several values",
        [KIND_WIDE] = "a decimal"};

    return names[x->kind];
}

static bool joins(struct sql_token a, struct sql_token b)
{
    static const char *const signs[] = {
        "<=", ">=", "<>", "!=", "==", "||", "->", "->>", "<<", ">>"};
    size_t n = a.text.n + b.text.n;

    if (a.kind != SQL_PUNCT || a.text.p + a.text.n != b.text.p)
        return false;
    if (b.kind != SQL_PUNCT)
        return a.text.n == 1 && strchr(":@?", a.text.p[0]) != NULL &&
               (b.kind == SQL_WORD || b.kind == SQL_NUMBER);
    for (size_t i = 0; i < ARRAY_LEN(signs); i++)
        if (n == strlen(signs[i]) && memcmp(a.text.p, signs[i], n) == 0)
            return true;
    return false;
}

int typer_open(struct typer *t, struct bytes sql)
{
    struct sql_lexer l;
    struct sql_token next;

    t->tokens = arena_zalloc(t->arena, (sql.n + 1) * sizeof *t->tokens);
    t->n = t->at = 0;
    sql_lexer_init(&l, sql);
    while ((next = sql_next(&l)).kind != SQL_END) {
        struct sql_token *last = t->n > 0 ? &t->tokens[t->n - 1].t : NULL;
        if (next.kind == SQL_BAD)
            return LEAT_EINVAL;
        if (last != NULL && joins(*last, next))
            last->text.n += next.text.n;
        else
            t->tokens[t->n++].t = next;
    }
    while (t->n > 0 && sql_is_punct(t->tokens[t->n - 1].t, ';'))
        t->n--;
    return 0;
}

static void append_part(struct buf *out, const char *text)
{
    if (text == NULL)
        return;
    buf_append_byte(out, ' ');
    buf_append_str(out, text);
}

static struct bytes edited_text(struct typer *t, size_t from, size_t to)
{
    struct buf out = BUF_EMPTY;

    for (size_t i = from; i < to; i++) {
        append_part(&out, t->tokens[i].before);
        buf_append_byte(&out, ' ');
        buf_append_bytes(&out, t->tokens[i].replacement != NULL
                                   ? bytes_str(t->tokens[i].replacement)
                                   : t->tokens[i].t.text);
        append_part(&out, t->tokens[i].after);
    }
    return arena_move(t->arena, &out);
}

struct bytes typer_close(struct typer *t)
{
    return edited_text(t, 0, t->n);
}

const char *typer_repeat(struct typer *t, const struct sql_item *x)
{
    if (x->from < x->to)
        return (const char *)edited_text(t, x->from, x->to).p;
    return db_quoted(x->name, t->arena);
}

struct sql_token typer_peek(const struct typer *t, size_t ahead)
{
    if (t->unparsed != NULL || t->rc < 0 || t->at + ahead >= t->n)
        return (struct sql_token){.kind = SQL_END};
    return t->tokens[t->at + ahead].t;
}

bool typer_is(const struct typer *t, const char *what)
{
    struct sql_token x = typer_peek(t, 0);

    if (isalpha((unsigned char)what[0]))
        return sql_is(x, what);
    return x.kind == SQL_PUNCT && bytes_eq_str(x.text, what);
}

bool typer_take(struct typer *t, const char *what)
{
    bool found = typer_is(t, what);

    t->at += found;
    return found;
}

void typer_expect(struct typer *t, const char *what)
{
    if (!typer_take(t, what))
        typer_give_up(t, arena_printf(t->arena, "'%s' was expected at \"%.*s\"", what,
                                      BYTES_FMT(typer_peek(t, 0).text)));
}

const char *typer_take_name(struct typer *t)
{
    const char *name = sql_name(typer_peek(t, 0), t->arena);

    t->at++;
    return name;
}

void typer_give_up(struct typer *t, const char *why)
{
    if (t->unparsed == NULL)
        t->unparsed = why;
}

void typer_reject(struct typer *t, const char *fmt, ...)
{
    char text[ERR_TEXT_MAX];
    va_list ap;

    if (t->rc < 0 || t->unparsed != NULL || t->tree != NULL)
        return;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    t->rc = err_set(t->e, LEAT_EINVAL, "%s", text);
}

struct bytes typer_text(const struct typer *t, const struct sql_item *x)
{
    const uint8_t *from, *to;

    if (x->from >= x->to || x->to > t->n)
        return BYTES_LIT("");
    from = t->tokens[x->from].t.text.p;
    to = t->tokens[x->to - 1].t.text.p + t->tokens[x->to - 1].t.text.n;
    return bytes_of(from, (size_t)(to - from));
}

void typer_wrap(struct typer *t, struct sql_item *x, const char *before, const char *after)
{
    const char **first, **last;

    if (t->unparsed != NULL || t->rc < 0 || t->tree != NULL)
        return;
    if (x->from >= x->to) {
        typer_reject(t,
                     "%s is %s in one SELECT but has a different type in another: list the columns "
                     "instead of *",
                     x->name != NULL ? x->name : "a column", sql_kind_name(x));
        return;
    }
    first = &t->tokens[x->from].before;
    last = &t->tokens[x->to - 1].after;
    *first = arena_printf(t->arena, "%s%s", before, *first != NULL ? *first : "");
    *last = arena_printf(t->arena, "%s%s", *last != NULL ? *last : "", after);
    t->edited = true;
    if (strncmp(before, "_leat_", 6) == 0)
        typer_needs_leat(t, x, before);
}

void typer_needs_leat(struct typer *t, const struct sql_item *x, const char *function)
{
    if (strncmp(function, "_leat_wide", strlen("_leat_wide")) == 0)
        t->features |= SQL_COMPUTES_WIDE;
    if (t->needs_leat == NULL)
        t->needs_leat = (const char *)arena_copy(t->arena, typer_text(t, x)).p;
}

void typer_replace_call(struct typer *t, size_t at, const char *function)
{
    t->tokens[at].replacement = function;
    t->edited = true;
    typer_needs_leat(t, &(struct sql_item){.from = at, .to = t->at}, function);
}

void typer_operate(struct typer *t, struct sql_item *x, const char *suffix)
{
    bool one = x->to == x->from + 1;

    typer_wrap(t, x, one ? "(" : "((", arena_printf(t->arena, one ? "%s)" : ")%s)", suffix));
}

static bool is_edited(const struct typer *t, const struct sql_item *x)
{
    for (size_t i = x->from; i < x->to; i++)
        if (t->tokens[i].before != NULL || t->tokens[i].after != NULL ||
            t->tokens[i].replacement != NULL)
            return true;
    return false;
}

void sql_keep_names(struct typer *t, struct sql_results *r)
{
    for (int i = 0; i < r->n && r->n_parts > 0; i++) {
        struct sql_item *x = &r->parts[0][i];
        struct sql_token next = x->to < t->n ? t->tokens[x->to].t : (struct sql_token){0};
        if (!is_edited(t, x) || sql_is(next, "as") || sql_is_alias(next))
            continue;
        typer_wrap(t, x, "", arena_printf(t->arena, " as %s", db_quoted(x->name, t->arena)));
    }
}
