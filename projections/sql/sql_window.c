// SPDX-License-Identifier: Apache-2.0
//
// ORDER BY terms and window definitions. The offsets of a RANGE frame are distances between values
// of the ORDER BY term, so they are converted to the unit in which that term is stored:
//
//   order by price range 1.5 preceding       order by price range 150 preceding
#include <strings.h>

#include "projections/sql/sql_tree_record.h"

// The most fractional digits that a wide decimal keeps when a RANGE frame makes it an integer.
enum { RANGE_SCALE_MAX = 6 };

struct sql_item sql_terms(struct typer *t, const struct sql_results *r, struct sql_over *over)
{
    struct sql_item term;

    do {
        term = sql_expression(t);
        tree_order_term(t, &term, over);
        sql_inferred_order(t, &term, r);
        if (!typer_take(t, "asc"))
            (void)typer_take(t, "desc");
        if (typer_take(t, "nulls"))
            t->at++;
    } while (typer_take(t, ","));
    return term;
}

// Copies the definition of the window that the next token names.
static void inherit(struct typer *t, struct sql_named_window *out)
{
    const char *name = typer_take_name(t);
    for (struct sql_named_window *w = t->scope->windows; w != NULL; w = w->next)
        if (strcasecmp(w->name, name) == 0) {
            out->term = w->term;
            *out->over = *w->over;
            return;
        }
    tree_refuse(t, "a window that is used before its definition");
}

// Rewrites a frame offset to floor(offset * 10^scale) without calls, which SQLite forbids there.
static void scale_offset(struct typer *t, struct sql_item *offset, int scale)
{
    char text[DECIMAL_TEXT_SIZE];
    struct decimal d, unit = {1, 0};

    for (int i = 0; i < scale; i++)
        unit.i *= 10;
    if (offset->kind == KIND_WIDE) {
        typer_reject(t, "the offset %.*s of a range frame must have at most 18 digits",
                     BYTES_FMT(typer_text(t, offset)));
    } else if (sql_decimal_literal(t, offset, &d) && d.i >= 0 &&
               decimal_mul_exact(d, unit, &d) == 0) {
        (void)decimal_format(decimal_floor(d), text);
        sql_replace(t, offset, arena_strdup(t->arena, text));
    } else {
        scale -= offset->kind == KIND_DECIMAL ? offset->scale : 0;
        // The factor 1 + 1e-15 corrects float error: 0.29 * 100 would otherwise truncate to 28.
        typer_wrap(t, offset, "cast((",
                   arena_printf(t->arena, ") * 1e%d * (1 + 1e-15) as integer)", scale));
    }
}

static void range_bound(struct typer *t, struct sql_item *term)
{
    struct decimal d;

    if (typer_take(t, "unbounded") || typer_take(t, "current")) {
        t->at++;
        return;
    }
    struct sql_item offset = sql_expression(t);
    (void)tree_pop(t); // the tree keeps the frame as text
    t->at++;           // skip the keyword PRECEDING or FOLLOWING
    if (term == NULL || t->unparsed != NULL || t->rc < 0)
        return;
    if (term->kind == KIND_WIDE)
        sql_wide_narrow(t, term,
                        term->scale >= 0 && term->scale < RANGE_SCALE_MAX ? term->scale
                                                                          : RANGE_SCALE_MAX);
    if (term->kind == KIND_TEXT || term->kind == KIND_JSON || sql_holds(term, HELD_TEXT))
        typer_reject(t,
                     "%.*s is text, so a range frame cannot measure distances in it: order by a "
                     "time and count milliseconds, or by julianday(date(x)) and count days",
                     BYTES_FMT(typer_text(t, term)));
    else if (offset.kind == KIND_TEXT && offset.to == offset.from + 1 &&
             t->tokens[offset.from].t.kind == SQL_STRING && !sql_decimal_literal(t, &offset, &d))
        typer_reject(t,
                     "the offset %.*s of a range frame must be a number: over a time it counts "
                     "milliseconds, so a day is 86400000",
                     BYTES_FMT(typer_text(t, &offset)));
    else if (term->kind == KIND_DECIMAL)
        scale_offset(t, &offset, term->scale);
    else if (sql_has_micros(term))
        scale_offset(t, &offset, 3);
    else if (offset.kind == KIND_WIDE)
        scale_offset(t, &offset, 0);
    else if (offset.kind == KIND_DECIMAL)
        sql_number(t, &offset);
}

struct sql_named_window sql_window(struct typer *t)
{
    struct sql_named_window w = {.over = arena_zalloc(t->arena, sizeof *w.over)};
    struct sql_item frame = {0};
    int depth = 0;

    if (!typer_take(t, "(")) {
        inherit(t, &w);
        return w;
    }
    if (typer_peek(t, 0).kind != SQL_PUNCT && typer_peek(t, 0).kind != SQL_END &&
        !typer_is(t, "partition") && !typer_is(t, "order") && !typer_is(t, "rows") &&
        !typer_is(t, "range") && !typer_is(t, "groups"))
        inherit(t, &w);
    if (typer_take(t, "partition")) {
        typer_expect(t, "by");
        do {
            struct sql_item term = sql_expression(t);
            tree_partition_term(t, w.over);
            term.pattern = NULL; // the order of the partitions does not matter
            sql_inferred_order(t, &term, NULL);
        } while (typer_take(t, ","));
    }
    if (typer_take(t, "order")) {
        typer_expect(t, "by");
        w.term = arena_alloc(t->arena, sizeof *w.term);
        *w.term = sql_terms(t, NULL, w.over);
    }
    frame.from = t->at;
    w.over->counts_rows |= typer_is(t, "rows");
    if (typer_take(t, "range")) {
        (void)typer_take(t, "between");
        do
            range_bound(t, w.term);
        while (typer_take(t, "and"));
    }
    while ((depth > 0 || !typer_is(t, ")")) && typer_peek(t, 0).kind != SQL_END) {
        w.over->excludes_peers |=
            typer_is(t, "exclude") && sql_is_any(typer_peek(t, 1), "ties group");
        depth += typer_is(t, "(") - typer_is(t, ")");
        t->at++;
    }
    frame.to = t->at;
    if (t->tree != NULL && frame.from < frame.to)
        w.over->frame = arena_printf(t->arena, "%.*s", BYTES_FMT(typer_text(t, &frame)));
    typer_expect(t, ")");
    return w;
}

// Finds the WINDOW clause of this SELECT, from the current token on. Returns 0 if it has none.
static size_t find_windows(const struct typer *t)
{
    int depth = 0;

    for (size_t i = t->at; i + 2 < t->n && depth >= 0; i++) {
        struct sql_token x = t->tokens[i].t;

        depth += sql_is_punct(x, '(') - sql_is_punct(x, ')');
        if (depth != 0)
            continue;
        if (sql_is(x, "select") || sql_is(x, "values"))
            break;
        if (sql_is(x, "window") && sql_is(t->tokens[i + 2].t, "as"))
            return i;
    }
    return 0;
}

size_t sql_named_windows(struct typer *t)
{
    size_t at = t->at, clause = find_windows(t), end;

    if (clause == 0)
        return 0;
    t->at = clause + 1;
    do {
        struct sql_named_window *w = arena_alloc(t->arena, sizeof *w);
        const char *name = typer_take_name(t);

        typer_expect(t, "as");
        *w = sql_window(t);
        w->name = name;
        w->next = t->scope->windows;
        t->scope->windows = w;
    } while (typer_take(t, ","));
    end = t->at;
    t->at = at;
    return end;
}
