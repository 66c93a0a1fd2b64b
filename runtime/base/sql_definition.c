// SPDX-License-Identifier: Apache-2.0
//
// A recursive descent parser for SQLite's column definitions, table constraints and indexed
// columns. An expression gets no tree, only the list of the names that it uses. A range of tokens
// is [from, to), and the array ends in enough SQL_END tokens to look ahead without a test.
#include "runtime/base/sql_definition.h"

#include <string.h>
#include <strings.h>

enum { DEFINITION_LOOKAHEAD = 4 };

struct definition_parser {
    struct sql_definition out;
    struct definition_expr *last;
    struct arena *arena;
};

// --- tokens ---

static struct definition_parser tokenize(const char *text, struct arena *a)
{
    struct definition_parser p = {.arena = a};
    struct sql_lexer lexer, counter;

    sql_lexer_init(&lexer, bytes_str(text != NULL ? text : ""));
    for (counter = lexer; sql_next(&counter).kind != SQL_END;)
        p.out.n_tokens++;
    p.out.tokens = arena_zalloc(a, (p.out.n_tokens + DEFINITION_LOOKAHEAD) * sizeof *p.out.tokens);
    for (size_t i = 0; i < p.out.n_tokens; i++)
        p.out.tokens[i] = sql_next(&lexer);
    return p;
}

static bool is_any_word(struct sql_token t, const char *const *words)
{
    while (*words != NULL && !sql_is(t, *words))
        words++;
    return *words != NULL;
}

#define IS_WORD(t, ...) is_any_word(t, (const char *const[]){__VA_ARGS__, NULL})

// Returns the token after `t`, or after the parentheses that `t` opens.
static const struct sql_token *after_group(const struct sql_token *t, const struct sql_token *to)
{
    for (int depth = 0; t < to; t++) {
        depth += sql_is_punct(*t, '(') - sql_is_punct(*t, ')');
        if (depth <= 0)
            return t + 1;
    }
    return to;
}

// Returns the next comma outside of parentheses, or `to`.
static const struct sql_token *next_comma(const struct sql_token *t, const struct sql_token *to)
{
    while (t < to && !sql_is_punct(*t, ','))
        t = after_group(t, to);
    return t;
}

static struct bytes text_between(const struct sql_token *from, const struct sql_token *to)
{
    if (from >= to)
        return BYTES_LIT("");
    return bytes_of(from->text.p, (size_t)(to[-1].text.p + to[-1].text.n - from->text.p));
}

// --- expressions ---

static void note_use(struct definition_parser *p, enum definition_use_kind kind, const char *name)
{
    struct definition_use *use = arena_alloc(p->arena, sizeof *use);

    *use = (struct definition_use){kind, name, p->last->uses};
    p->last->uses = use;
}

static void parse_name(struct definition_parser *p, const struct sql_token *t, bool is_collation)
{
    const char *name = sql_name(*t, p->arena);
    bool is_clock = IS_WORD(*t, "current_time", "current_date", "current_timestamp");
    bool is_call =
        sql_is_punct(t[1], '(') && !IS_WORD(*t, "and", "or", "not", "in", "is", "between", "cast",
                                            "case", "when", "then", "else");

    if (is_collation || !is_call)
        note_use(p, is_collation ? DEF_USES_COLLATION : DEF_USES_COLUMN, name);
    if (is_call || is_clock || IS_WORD(*t, "like", "glob", "regexp", "match"))
        note_use(p, DEF_USES_FUNCTION, name);
    // Without arguments, a date function reads the clock.
    if (is_clock || (is_call && (sql_is_punct(t[2], ')') || strcasecmp(name, "randomblob") == 0)))
        p->last->is_volatile = true;
}

static struct definition_expr *parse_expr(struct definition_parser *p,
                                          enum definition_clause clause, const char *column,
                                          const struct sql_token *from, const struct sql_token *to)
{
    struct definition_expr *x = arena_alloc(p->arena, sizeof *x);
    bool is_enclosed = clause & (DEF_CHECK | DEF_DEFAULT | DEF_GENERATED);

    *x = (struct definition_expr){clause, column, text_between(from, to), from,
                                  .n_tokens = (size_t)(to - from)};
    *(p->last != NULL ? &p->last->next : &p->out.exprs) = x;
    p->last = x;
    for (const struct sql_token *t = from; t < to; t++) {
        bool is_collation = t > from && sql_is(t[-1], "collate");

        if (t->kind == SQL_WORD || t->kind == SQL_NAME || is_collation)
            parse_name(p, t, is_collation);
        else if (sql_is_punct(*t, '(') && (t > from || !is_enclosed))
            x->is_nested = true;
        else if (sql_is_punct(*t, '|') && sql_is_punct(t[1], '|'))
            note_use(p, DEF_USES_FUNCTION, "||");
        else if (sql_is_punct(*t, '-') && sql_is_punct(t[1], '>'))
            note_use(p, DEF_USES_FUNCTION, "->");
        else if (x->is_nested && bytes_eq_nocase(t->text, "'now'"))
            x->is_volatile = true;
    }
    return x;
}

// Parses the terms of a key or an index, such as: customer, lower(name) desc
static void parse_terms(struct definition_parser *p, enum definition_clause clause,
                        const struct sql_token *from, const struct sql_token *to)
{
    for (const struct sql_token *end; from < to; from = end + 1) {
        bool is_column = from->kind != SQL_PUNCT && !sql_is_punct(from[1], '(');
        const char *column = is_column ? sql_name(*from, p->arena) : NULL;

        end = next_comma(from, to);
        parse_expr(p, clause, column, from, end);
        if (from->kind == SQL_STRING) // SQLite takes it for a name here
            note_use(p, DEF_USES_COLUMN, column);
    }
}

// --- tables ---

// Parses the type that follows a column's name, and returns the token after it.
static const struct sql_token *parse_column_type(struct definition_parser *p,
                                                 struct definition_part *c,
                                                 const struct sql_token *to)
{
    const struct sql_token *t = c->tokens + 1;
    struct buf type = BUF_EMPTY;

    while (t < to && (t->kind == SQL_WORD || t->kind == SQL_NAME) &&
           !IS_WORD(*t, "constraint", "primary", "not", "null", "unique", "check", "default",
                    "collate", "as", "generated", "references", "deferrable", "initially", "on"))
        sql_append(&type, *t++);
    if (type.n > 0 && sql_is_punct(*t, '('))
        for (const struct sql_token *end = after_group(t, to); t < end; t++)
            buf_append_bytes(&type, t->text);
    if (type.n > 0)
        c->type = arena_move_str(p->arena, &type);
    return t;
}

// Parses what follows PRIMARY KEY, which begins at `t`.
static void parse_primary_key(struct definition_parser *p, struct definition_part *c,
                              const struct sql_token *t, const struct sql_token *to)
{
    const struct sql_token *end = after_group(t, to);

    c->clauses |= DEF_PRIMARY_KEY;
    if (sql_is_punct(*t, '('))
        parse_terms(p, DEF_PRIMARY_KEY, t + 1, end - 1);
    else
        parse_expr(p, DEF_PRIMARY_KEY, c->name, c->tokens, c->tokens);
    for (; t < end; t++)
        if (sql_is(*t, "desc"))
            c->clauses |= DEF_DESCENDING;
}

// Parses the clause that begins at `t`, or skips a token. Returns where to continue.
static const struct sql_token *parse_clause(struct definition_parser *p, struct definition_part *c,
                                            const struct sql_token *t, const struct sql_token *to)
{
    bool has_sign = sql_is_punct(t[1], '-') || sql_is_punct(t[1], '+');
    const struct sql_token *end = after_group(t + 1 + has_sign, to); // the end of an operand

    if (sql_is(*t, "primary")) {
        parse_primary_key(p, c, t + 2, to);
    } else if (sql_is(*t, "check") || sql_is(*t, "as")) {
        c->clauses |=
            parse_expr(p, sql_is(*t, "as") ? DEF_GENERATED : DEF_CHECK, c->name, t + 1, end)
                ->clause;
    } else if (sql_is(*t, "default")) {
        c->clauses |= DEF_DEFAULT;
        c->fallback = parse_expr(p, DEF_DEFAULT, c->name, t + 1, end);
    } else if (sql_is(*t, "collate") && t + 1 < to) {
        c->clauses |= DEF_COLLATE;
        c->collation = sql_name(t[1], p->arena);
    } else if (sql_is(*t, "references")) {
        c->clauses |= DEF_REFERENCES;
    } else if (sql_is(*t, "not") && sql_is(t[1], "null")) {
        c->clauses |= DEF_NOT_NULL;
    } else if (!sql_is(*t, "set")) { // ON DELETE SET DEFAULT is no default
        c->clauses |= sql_is(*t, "unique") ? DEF_UNIQUE : 0;
        return after_group(t, to);
    }
    return end;
}

static void parse_parts(struct definition_parser *p, const struct sql_token *from,
                        const struct sql_token *to)
{
    size_t n = 1;

    for (const struct sql_token *t = from; (t = next_comma(t, to)) < to; t++)
        n++;
    p->out.parts = arena_alloc(p->arena, n * sizeof *p->out.parts);
    for (const struct sql_token *end; from <= to; from = end + 1) {
        struct definition_part *c = &p->out.parts[p->out.n_parts++];
        const struct sql_token *t = from;

        end = next_comma(from, to);
        *c = (struct definition_part){.type = "",
                                      .text = text_between(from, end),
                                      .tokens = from,
                                      .n_tokens = (size_t)(end - from)};
        if (t < end && !IS_WORD(*t, "constraint", "primary", "unique", "check", "foreign")) {
            c->name = sql_name(*t, p->arena);
            t = parse_column_type(p, c, end);
        }
        c->n_head = (size_t)(t - from);
        while (t < end)
            t = parse_clause(p, c, t, end);
        p->out.clauses |= c->clauses;
    }
}

struct sql_definition definition_of_table(const char *body, struct arena *a)
{
    struct definition_parser p = tokenize(body, a);

    parse_parts(&p, p.out.tokens, p.out.tokens + p.out.n_tokens);
    return p.out;
}

struct sql_definition definition_of_index(const char *text, struct arena *a)
{
    struct definition_parser p = tokenize(text, a);
    const struct sql_token *where = p.out.tokens, *to = where + p.out.n_tokens;

    while (where < to && !sql_is(*where, "where"))
        where = after_group(where, to);
    parse_terms(&p, DEF_INDEX_TERM, p.out.tokens, where);
    if (where < to)
        parse_expr(&p, DEF_INDEX_WHERE, NULL, where + 1, to);
    return p.out;
}

struct sql_definition definition_of_statement(const char *create, struct arena *a)
{
    struct definition_parser p = tokenize(create, a);
    const struct sql_token *open = p.out.tokens, *to = open + p.out.n_tokens;

    while (open < to && !sql_is_punct(*open, '('))
        open++;
    const struct sql_token *rest = after_group(open, to);
    if (rest - open < 2)
        return p.out;
    if (sql_is(p.out.tokens[1], "table")) {
        parse_parts(&p, open + 1, rest - 1);
        p.out.options = text_between(rest, to);
        return p.out;
    }
    parse_terms(&p, DEF_INDEX_TERM, open + 1, rest - 1);
    if (sql_is(*rest, "where"))
        parse_expr(&p, DEF_INDEX_WHERE, NULL, rest + 1, to);
    return p.out;
}

// --- questions ---

const struct definition_part *definition_column(const struct sql_definition *d, struct bytes name)
{
    for (int i = 0; i < d->n_parts; i++)
        if (d->parts[i].name != NULL && bytes_eq_str(name, d->parts[i].name))
            return &d->parts[i];
    return NULL;
}

bool definition_uses(const struct sql_definition *d, enum definition_use_kind kind,
                     const char *name)
{
    for (const struct definition_expr *x = d->exprs; x != NULL; x = x->next)
        for (const struct definition_use *use = x->uses; use != NULL; use = use->next)
            if (use->kind == kind && (name == NULL || strcasecmp(use->name, name) == 0))
                return true;
    return false;
}

bool definition_may_fail(const struct sql_definition *d)
{
    for (const struct definition_expr *x = d->exprs; x != NULL; x = x->next)
        if (x->is_nested)
            return true;
    return definition_uses(d, DEF_USES_FUNCTION, NULL);
}

bool definition_is_constant(const struct definition_expr *fallback)
{
    return fallback == NULL || (!fallback->is_nested && !fallback->is_volatile);
}
