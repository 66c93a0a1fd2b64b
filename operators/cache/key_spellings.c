// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/key_spellings.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/record/timestamp.h"

#include <ctype.h>
#include <strings.h>

// Any other notation is a hash, or a string's length and sign.
enum { NOTATION_PLAIN = 1, NOTATION_DECIMAL, NOTATION_STRING, NOTATION_DAY, NOTATION_MIXED };
enum { SCALE_BITS = 6, NOTATION_BITS = 48 }; // their widths in a stored number
enum { BITS_PER_PART = 4, BITS_PARTS = 16 }; // further parts share the bits of these
enum { SAMPLE_KEYS = 256 };

#define LOW_BITS(x, n) ((x) & ((UINT64_C(1) << (n)) - 1))
#define BITS_OF_NUMBERS UINT64_C(0x3333333333333333)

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

static uint64_t notation_of(struct key_spelling *x, const struct value *v, bool merges_scales)
{
    if (v->type == VALUE_DECIMAL) {
        if ((x->column == LOGICAL_ANY || x->column == LOGICAL_JSON) && !merges_scales)
            note_scale(x, value_as_decimal(v));
        return NOTATION_DECIMAL;
    }
    if (v->type == VALUE_FLOAT && x->column == LOGICAL_JSON) // which stores 1.0 and 1 as two keys
        return NOTATION_STRING;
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
    } else if (column == LOGICAL_JSON) {
        example = "1 and 1.0 in a json column";
        fix = "Give the column a type such as real or text";
    } else if (column == LOGICAL_BLOB) {
        example = "a string and its bytes";
        fix = "Convert it in :by, with unhex(hex())";
    }
    condition_set(&s->warning, CODE("key-types-differ"), n->line,
                  "the key %s can arrive in several spellings, such as %s, so equal keys can "
                  "have separate states%s. %s",
                  part < n->n_key_names ? n->key_names[part] : "$key", example,
                  n->kind == NODE_AGGREGATE ? " or overwrite one row" : "", fix);
    s->has_news = true;
}

// Adds what `more` knows to a part, and warns if they disagree.
static void merge(struct key_spellings *s, int part, const struct key_spelling *more)
{
    struct key_spelling *x = &s->parts[part];

    if (x->notation == 0)
        x->notation = more->notation;
    if (more->scale_min < x->scale_min)
        x->scale_min = more->scale_min;
    if (more->padded_max > x->padded_max)
        x->padded_max = more->padded_max;
    if (more->notation == NOTATION_MIXED || x->padded_max > x->scale_min ||
        (more->notation != 0 && more->notation != x->notation))
        warn(s, part);
}

void key_spellings_note_part(struct key_spellings *s, int part, const struct value *v)
{
    if (s->parts == NULL || !s->parts[part].is_watched || s->warning.kind != NULL)
        return;

    const struct key_spelling *x = &s->parts[part];
    struct key_spelling next = *x;

    next.notation = LOW_BITS(notation_of(&next, v, s->merges_scales), NOTATION_BITS);
    if ((next.notation == 0 || next.notation == x->notation) && next.scale_min == x->scale_min &&
        next.padded_max == x->padded_max)
        return;
    s->has_news = true;
    merge(s, part, &next);
}

void key_spellings_note(struct key_spellings *s, const struct value *parts)
{
    for (int i = 0; i < s->n_parts; i++)
        key_spellings_note_part(s, i, &parts[i]);
}

// --- booleans and numbers ---

static void merge_bits(struct key_spellings *s, uint64_t more)
{
    s->bits |= more;
    if ((s->bits & (s->bits >> 2) & BITS_OF_NUMBERS) == 0 || s->warning.kind != NULL)
        return;
    condition_set(&s->warning, CODE("key-types-differ"), s->op->node->line,
                  "a key arrives both as a boolean and as a number, and %s does not tell "
                  "true from 1, or false from 0. Convert the key with text()",
                  plan_node_word(s->op->node));
    s->has_news = true;
}

// Returns 0 or 1 for that number, 2 for false, 3 for true, and -1 for any other value.
static int bit_of(const struct value *v)
{
    if (v->type == VALUE_BOOL)
        return 2 + v->b;
    if (v->type == VALUE_INT)
        return v->i == 0 || v->i == 1 ? (int)v->i : -1;
    if (v->type == VALUE_FLOAT)
        return v->f == 0 || v->f == 1 ? (int)v->f : -1;
    if (v->type != VALUE_DECIMAL)
        return -1;

    struct decimal d = decimal_reduce(value_as_decimal(v));

    return d.i == 0 || (d.i == 1 && d.scale == 0) ? (int)d.i : -1;
}

void key_spellings_note_bit(struct key_spellings *s, int part, const struct value *v)
{
    int at = bit_of(v);
    uint64_t bit = at < 0 ? 0 : UINT64_C(1) << (part % BITS_PARTS * BITS_PER_PART + at);

    if ((bit & ~s->bits) == 0)
        return;
    s->has_news = true;
    merge_bits(s, bit);
}

// --- the job file ---

// A part of which nothing is known is 0.
static uint64_t part_pack(const struct key_spelling *x)
{
    return x->notation << (2 * SCALE_BITS) | (uint64_t)x->padded_max << SCALE_BITS |
           (uint64_t)(DECIMAL_DIGITS_MAX - x->scale_min);
}

static struct key_spelling part_unpack(uint64_t n)
{
    return (struct key_spelling){.notation = n >> (2 * SCALE_BITS),
                                 .padded_max = (int)LOW_BITS(n >> SCALE_BITS, SCALE_BITS),
                                 .scale_min = DECIMAL_DIGITS_MAX - (int)LOW_BITS(n, SCALE_BITS)};
}

// Here and below, the part n_parts stands for the bits.
static bool has_number(const struct key_spellings *s, int part)
{
    return part == s->n_parts || s->parts[part].is_watched;
}

static struct number_key number_of_part(const struct key_spellings *s, int part)
{
    const char *id = s->op->node->id;

    return part == s->n_parts ? NUMBER(KEY_SPELLING_BITS, id) : NUMBER(KEY_SPELLING, id, part);
}

// Returns 1 if the job file has any of the operator's numbers, 0 if it has none, or an error.
static int find_any_number(const struct key_spellings *s, struct err *e)
{
    int rc = 0;

    for (int i = s->n_parts; i >= 0 && rc == 0; i--) {
        int64_t stored;

        rc = has_number(s, i) ? run_number_get(s->op->run, number_of_part(s, i), &stored, e) : 0;
    }
    return rc;
}

int key_spellings_start(struct key_spellings *s, key_sample_cb sample, void *arg, struct err *e)
{
    int rc = find_any_number(s, e);

    s->n_sampled = 0;
    if (rc == 0) {
        s->has_news = true;
        rc = sample(arg, e);
    }
    if (rc < 0)
        return rc;
    s->has_started = true;
    return 0;
}

int key_spellings_sampled(struct key_spellings *s, const struct value *parts)
{
    if (parts != NULL)
        key_spellings_note(s, parts);
    return ++s->n_sampled >= SAMPLE_KEYS;
}

// Merges the stored number of a part, and stores the result.
static int flush_number(struct key_spellings *s, int part, struct err *e)
{
    bool is_bits = part == s->n_parts;
    struct number_key key = number_of_part(s, part);
    int64_t stored = 0;
    int rc = run_number_get(s->op->run, key, &stored, e);
    struct key_spelling earlier = part_unpack((uint64_t)stored);

    if (rc > 0 && is_bits)
        merge_bits(s, (uint64_t)stored);
    else if (rc > 0 && s->warning.kind == NULL)
        merge(s, part, &earlier);

    int64_t now = (int64_t)(is_bits ? s->bits : part_pack(&s->parts[part]));

    if (s->warning.kind != NULL)
        now = 0;
    if (rc >= 0 && (now != stored || (is_bits && rc == 0)))
        rc = run_number_put(s->op->run, key, now, e);
    return rc < 0 ? rc : 0;
}

int key_spellings_flush(struct key_spellings *s, struct err *e)
{
    int rc = 0;

    if (!s->has_started) // a number would make key_spellings_start skip the sample
        return 0;
    while (s->has_news && rc == 0) { // a new warning needs a second round, which clears all numbers
        run_undo_bytes(s->op->run, &s->has_news, sizeof s->has_news);
        s->has_news = false;
        for (int i = 0; i <= s->n_parts && rc == 0; i++)
            if (has_number(s, i))
                rc = flush_number(s, i, e);
    }
    return rc;
}

void key_spellings_aborted(struct key_spellings *s)
{
    s->has_news = s->op != NULL;
}
