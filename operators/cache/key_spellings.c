// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/key_spellings.h"

#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/record/timestamp.h"

#include <ctype.h>
#include <strings.h>

// Any other notation is a hash, or a string's length and sign.
enum { NOTATION_PLAIN = 1, NOTATION_DECIMAL, NOTATION_STRING, NOTATION_DAY, NOTATION_MIXED };

void key_spellings_watch(struct key_spellings *s, const struct operator *o, int n_parts, int part,
                         enum logical column)
{
    if (s->parts == NULL)
        s->parts = heap_zalloc((size_t)n_parts * sizeof *s->parts);
    s->op = o;
    s->n_parts = n_parts;
    s->parts[part] = (struct key_spelling){
        .is_watched = true, .column = column, .scale_min = DECIMAL_DIGITS_MAX};
}

void key_spellings_collate(struct key_spellings *s, const struct operator *o, int n_parts, int part,
                           const char *collation)
{
    if (collation == NULL || strcasecmp(collation, "binary") == 0)
        return;
    if (s->parts == NULL || !s->parts[part].is_watched)
        key_spellings_watch(s, o, n_parts, part, LOGICAL_TEXT);
    s->parts[part].ignores_case = strcasecmp(collation, "nocase") == 0;
    s->parts[part].ignores_spaces = strcasecmp(collation, "rtrim") == 0;
}

void key_spellings_close(struct key_spellings *s)
{
    heap_free(s->parts);
    s->parts = NULL;
}

static void note_scale(struct key_spelling *x, struct decimal d)
{
    if (d.scale < x->scale_min)
        x->scale_min = d.scale;
    if (d.scale > x->padded_max && d.i % 10 == 0)
        x->padded_max = d.scale;
}

// Returns the notation of a time's string: its length, the character before the hour, and its zone.
static uint64_t time_notation(struct bytes s)
{
    size_t hour = strlen("2026-01-01T"), zone = hour;

    if (s.n <= hour)
        return bytes_hash(BYTES_LIT("day"), s.n);
    while (zone < s.n && (isdigit(s.p[zone]) || s.p[zone] == ':' || s.p[zone] == '.'))
        zone++;
    return bytes_hash(bytes_of(s.p + zone, s.n - zone), s.n << 8 | s.p[hour - 1]);
}

// Returns the notation of a string in a column that parses it, or 0 if the column refuses it.
static uint64_t string_notation(struct key_spelling *x, const struct value *v)
{
    char text[DECIMAL_TEXT_SIZE];
    struct timestamp t;
    struct decimal d;

    if (x->column == LOGICAL_TIME)
        return timestamp_of(v, &t) ? time_notation(v->s) : 0;
    if (value_decimal(v, &d) != 0)
        return 0;
    note_scale(x, d);
    if (bytes_eq(v->s, bytes_of(text, decimal_format(d, text))))
        return NOTATION_STRING;
    return v->s.n << 8 | (isdigit(v->s.p[0]) ? 0 : v->s.p[0]);
}

// Returns the notation of a string's letters, or 0 if it has none.
static uint64_t case_notation(struct bytes s)
{
    bool has_lower = false, has_upper = false;

    for (size_t i = 0; i < s.n; i++) {
        has_lower = has_lower || (s.p[i] >= 'a' && s.p[i] <= 'z');
        has_upper = has_upper || (s.p[i] >= 'A' && s.p[i] <= 'Z');
    }
    if (has_upper)
        return has_lower ? NOTATION_MIXED : NOTATION_STRING;
    return has_lower ? NOTATION_PLAIN : 0;
}

static uint64_t notation_of(struct key_spelling *x, const struct value *v)
{
    if (v->type == VALUE_DECIMAL) {
        if (x->column == LOGICAL_ANY)
            note_scale(x, value_as_decimal(v));
        return NOTATION_DECIMAL;
    }
    if (v->type == VALUE_TEXT && (x->column == LOGICAL_TIME || x->column == LOGICAL_DECIMAL))
        return string_notation(x, v);
    if (v->type == VALUE_TEXT && x->ignores_case)
        return case_notation(v->s);
    if (v->type == VALUE_TEXT && x->ignores_spaces && v->s.n > 0 && v->s.p[v->s.n - 1] == ' ')
        return NOTATION_MIXED;
    if (v->type == VALUE_INT && x->column == LOGICAL_TIME && key_time_of(v->i) != v->i)
        return NOTATION_DAY;
    if (v->type == VALUE_BYTES && x->column == LOGICAL_BLOB) // only UTF-8 can equal a string
        return bytes_is_utf8(v->s) ? NOTATION_STRING : 0;
    return NOTATION_PLAIN;
}

static void warn(struct key_spellings *s, int part)
{
    const struct plan_node *n = s->op->node;
    enum logical column = s->parts[part].column;
    const char *example = "1.5 and 1.50, or a decimal and a float or a string";
    const char *fix = "Give it one type and scale, such as decimal(38,2) in a schema";

    if (s->parts[part].ignores_case || s->parts[part].ignores_spaces) {
        example = "strings that its column's collation treats as equal";
        fix = "Convert it in :by, with lower() or trim(), or remove the collation";
    } else if (column == LOGICAL_TIME) {
        example = "an ISO time and its milliseconds";
        fix = "Convert it in :by, with time()";
    } else if (column == LOGICAL_BLOB) {
        example = "a string and its bytes";
        fix = "Convert it in :by, with unhex(hex())";
    }
    (void)err_set(
        &s->warning, LEAT_EKEY,
        "line %d: the key %s can arrive in several spellings, such as %s, so equal keys can "
        "have separate states%s. %s (law 1)",
        n->line, part < n->n_key_names ? n->key_names[part] : "$key", example,
        n->kind == NODE_AGGREGATE ? " or overwrite one row" : "", fix);
    trace_job(TRACE_WARN, run_plan(s->op->run)->job, "%s", s->warning.text);
}

void key_spellings_note_part(struct key_spellings *s, int part, const struct value *v)
{
    if (s->parts == NULL || !s->parts[part].is_watched || s->warning.code != 0)
        return;

    struct key_spelling *x = &s->parts[part];
    uint64_t notation = notation_of(x, v);

    if (x->notation == 0)
        x->notation = notation;
    if (notation == NOTATION_MIXED || (notation != 0 && notation != x->notation) ||
        x->padded_max > x->scale_min)
        warn(s, part);
}

void key_spellings_note(struct key_spellings *s, const struct value *parts)
{
    for (int i = 0; i < s->n_parts; i++)
        key_spellings_note_part(s, i, &parts[i]);
}
