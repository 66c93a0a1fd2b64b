// SPDX-License-Identifier: Apache-2.0
//
// Converts between Avro and human-readable JSON. The Avro decoder and encoder work in milliseconds.
// To keep micro- and nanoseconds, this file parses a private copy of the schema, disables the unit
// conversion in it, and converts times itself.
#include "runtime/schema/json_encoding.h"

#include <math.h>

#include "runtime/base/base64.h"
#include "runtime/base/datetime.h"
#include "runtime/record/timestamp.h"
#include "runtime/schema/avro/avro.h"
#include "runtime/schema/narrow_float.h"
#include "runtime/schema/protobuf/protobuf.h"
#include "runtime/schema/schema_ops.h"

enum { DAY_MS = 86400000, DATE_CHARS = 10 };

struct json_encoding {
    const struct schema *schema;
    const void *program; // NULL for a JSON Schema
    bool unframed;
    const struct avro *root; // NULL unless the schema is Avro, which alone has the fields below
    // The original logical type of each time type that is shown as a string, indexed by
    // avro.number.
    const struct avro_logical **times;
    bool has_fine; // the schema has a time in micro- or nanoseconds
};

static bool is_container(const struct avro *t)
{
    return t->kind == AVRO_RECORD || t->kind == AVRO_ARRAY || t->kind == AVRO_MAP;
}

// Returns `t` itself, or a union's only non-null scalar branch; NULL if it has none or several.
static const struct avro *scalar_of(const struct avro *t)
{
    const struct avro *found = NULL;

    if (t->kind != AVRO_UNION)
        return t;
    for (size_t i = 0; i < t->n; i++) {
        if (t->branches[i]->kind == AVRO_NULL || is_container(t->branches[i]))
            continue;
        if (found != NULL)
            return NULL;
        found = t->branches[i];
    }
    return found;
}

// Returns `t` or its first branch that has this kind, or NULL.
static const struct avro *first_of(const struct avro *t, enum avro_kind kind)
{
    for (size_t i = 0; t->kind == AVRO_UNION && i < t->n; i++)
        if (t->branches[i]->kind == kind)
            return t->branches[i];
    return t->kind == kind ? t : NULL;
}

// --- construction ---

static void note_time(struct json_encoding *s, const struct avro *t, struct arena *a)
{
    enum avro_category category = t != NULL ? avro_category(t) : AVRO_PLAIN;

    if ((category != AVRO_INSTANT && category != AVRO_TIME_OF_DAY) || s->times[t->number] != NULL)
        return;
    s->times[t->number] = t->logical;
    if (t->logical->units_per_ms == 1)
        return;

    struct avro_logical *stored = arena_alloc(a, sizeof *stored);
    *stored = *t->logical;
    stored->category = AVRO_TIME_OF_DAY; // so that the encoder does not check the year
    stored->units_per_ms = 1;
    ((struct avro *)t)->logical = stored;
    s->has_fine = true;
}

// Finds all time types. Iterative, because named types can form a chain too long for recursion.
static void note_times(struct json_encoding *s, size_t n_types, struct arena *a)
{
    const struct avro **todo = arena_alloc(a, n_types * sizeof *todo);
    bool *visited = arena_zalloc(a, n_types * sizeof *visited);
    size_t n = 0;

    note_time(s, scalar_of(s->root), a);
    visited[s->root->number] = true;
    todo[n++] = s->root;
    while (n > 0) {
        const struct avro *t = todo[--n];
        bool has_many = t->kind == AVRO_RECORD || t->kind == AVRO_UNION;

        for (size_t i = 0; i < (has_many ? t->n : is_container(t)); i++) {
            const struct avro *inner = t->kind == AVRO_RECORD  ? t->fields[i].type
                                       : t->kind == AVRO_UNION ? t->branches[i]
                                                               : t->element;

            if (t->kind != AVRO_UNION)
                note_time(s, scalar_of(inner), a);
            if (!visited[inner->number])
                todo[n++] = inner;
            visited[inner->number] = true;
        }
    }
}

static int of_message(struct json_encoding *s, bool unpacks_any, struct arena *a, struct err *e)
{
    struct decoding *how = arena_alloc(a, sizeof *how);

    *how = (struct decoding){.reader = s->unframed ? s->schema : NULL,
                             .for_display = true,
                             .unframed = s->unframed,
                             .unpacks_any = unpacks_any};
    return schema_ops_of(SCHEMA_PROTOBUF)->compile(s->schema, how, a, &s->program, e);
}

int json_encoding_make(const struct schema_text *t, struct arena *a,
                       const struct json_encoding **out, struct err *e)
{
    static const struct decoding display = {.for_display = true};
    struct json_encoding *s = arena_zalloc(a, sizeof *s);
    int rc = schema_parse(t, SCHEMA_AS_STORED, a, &s->schema, e);

    *out = s;
    if (rc == 0 && t->kind == SCHEMA_PROTOBUF)
        return of_message(s, false, a, e);
    if (rc != 0 || t->kind != SCHEMA_AVRO)
        return rc;
    s->root = avro_of(s->schema)->root;
    s->times = arena_zalloc(a, avro_of(s->schema)->n_types * sizeof *s->times);
    note_times(s, avro_of(s->schema)->n_types, a);
    return avro_ops.compile(s->schema, &display, a, &s->program, e);
}

int json_encoding_of(const struct schema *schema, bool unframed, struct arena *a,
                     const struct json_encoding **out, struct err *e)
{
    if (schema->source.kind != SCHEMA_PROTOBUF)
        return json_encoding_make(&schema->source, a, out, e);

    struct json_encoding *s = arena_alloc(a, sizeof *s);
    *s = (struct json_encoding){.schema = schema, .unframed = unframed};
    *out = s;
    return of_message(s, false, a, e);
}

int json_encoding_unpack_any(const struct json_encoding **s, struct arena *a, struct err *e)
{
    if ((*s)->schema->source.kind != SCHEMA_PROTOBUF)
        return 0;

    struct json_encoding *copy = arena_alloc(a, sizeof *copy);
    *copy = **s;
    *s = copy;
    return of_message(copy, true, a, e);
}

void json_encoding_put_prefix(const struct json_encoding *s, int32_t id, struct buf *out)
{
    if (!s->unframed)
        schema_put_prefix(s->schema, id, out);
}

const char *json_encoding_message(const struct json_encoding *s, struct bytes payload)
{
    struct message_indexes indexes;

    if (s->unframed)
        return s->schema->name;
    if (s->schema->source.kind != SCHEMA_PROTOBUF ||
        framing_take_indexes(&payload, &indexes, NULL) != 0)
        return NULL;

    const struct pb_message *m =
        pb_message_at(pb_schema_of(s->schema)->file, indexes.path, indexes.n);
    return m != NULL ? m->full_name : NULL;
}

bool json_encoding_is_object(struct bytes b, struct arena *a)
{
    struct value v;

    return value_decode(FORMAT_JSON, b, a, &v, NULL) == 0 && value_is_object(&v);
}

const struct field_tree *json_encoding_fields(const struct json_encoding *s)
{
    return &s->schema->tree;
}

// --- Avro to JSON ---

// Formats a time. An out-of-range date or time of day stays a number of milliseconds.
static struct value show_time(const struct avro_logical *unit, int64_t n, struct arena *a)
{
    int64_t per_ms = unit->units_per_ms, ms = n / per_ms - (n % per_ms < 0);
    bool of_day = unit->category == AVRO_TIME_OF_DAY;
    char text[DATETIME_TEXT_SIZE];

    if (ms < (of_day ? 0 : DATETIME_MIN) || ms > (of_day ? DAY_MS - 1 : DATETIME_MAX))
        return value_int(ms);
    datetime_format(ms, text);
    text[unit->ms_per_unit == DAY_MS ? DATE_CHARS : DATETIME_TEXT_SIZE - 2] = 0;

    // Zero-pads the sub-ms digits: 7 µs is printed as 1007, and the leading 1 is skipped below.
    const char *finer =
        arena_printf(a, "%lld", (long long)(per_ms + (n % per_ms + per_ms) % per_ms));
    bool has_zone = bytes_starts(bytes_str(unit->name), BYTES_LIT("timestamp"));
    return value_text(bytes_str(arena_printf(a, "%s%s%s", of_day ? text + DATE_CHARS + 1 : text,
                                             finer + 1, has_zone ? "Z" : "")));
}

static bool is_printable(struct bytes b)
{
    for (size_t i = 0; i < b.n; i++)
        if ((b.p[i] < ' ' && b.p[i] != '\n' && b.p[i] != '\t') || b.p[i] == 0x7f)
            return false;
    return bytes_is_utf8(b);
}

static struct value_object *object_new(size_t n, struct arena *a)
{
    struct value_object *o = arena_zalloc(a, sizeof *o);

    o->names = arena_alloc(a, (n + 1) * sizeof *o->names);
    o->values = arena_alloc(a, (n + 1) * sizeof *o->values);
    return o;
}

static struct value as_base64(struct bytes b, struct arena *a)
{
    struct value_object *o = object_new(1, a);

    o->names[0] = BYTES_LIT("base64");
    o->values[o->n++] = (struct value){.type = VALUE_BYTES, .s = b};
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

// Converts a decoded Avro scalar for display. `t` is NULL if a union leaves its type ambiguous.
static void show_scalar(const struct json_encoding *s, const struct avro *t, struct value *v,
                        struct arena *a)
{
    bool is_raw = v->type == VALUE_BYTES ||
                  (v->type == VALUE_TEXT && t != NULL && avro_category(t) == AVRO_PLAIN &&
                   (t->kind == AVRO_BYTES || t->kind == AVRO_FIXED));

    if (is_raw)
        *v = t != NULL && is_printable(v->s) ? value_text(v->s) : as_base64(v->s, a);
    else if (t != NULL && v->type == VALUE_INT && s->times[t->number] != NULL)
        *v = show_time(s->times[t->number], v->i, a);
    else if (t != NULL && v->type == VALUE_FLOAT && t->kind == AVRO_FLOAT)
        v->f = narrow_float_shortest(v->f);
}

// Returns the record or map type in `t` that `o` was decoded as; NULL for an Avro duration.
static const struct avro *type_of_read(const struct avro *t, const struct value_object *o)
{
    const struct value *last = o->n > 0 ? &o->values[o->n - 1] : NULL;
    const void *tag = last != NULL && last->type == VALUE_TEXT ? last->s.p : NULL;

    for (size_t i = 0; t->kind == AVRO_UNION && i < t->n; i++)
        if (t->branches[i]->kind == AVRO_RECORD &&
            (t->branches[i]->names == o->names || t->branches[i]->full.p == tag))
            return t->branches[i];
    return t->kind == AVRO_RECORD ? t : first_of(t, AVRO_MAP);
}

static void show(const struct json_encoding *s, const struct avro *t, struct value *v,
                 struct arena *a)
{
    if (v->type == VALUE_ARRAY) {
        t = first_of(t, AVRO_ARRAY);
        for (size_t i = 0; t != NULL && i < v->array->n; i++)
            show(s, t->element, &v->array->items[i], a);
    } else if (v->type == VALUE_OBJECT) {
        t = type_of_read(t, v->object);
        for (size_t i = 0; t != NULL && i < (t->kind == AVRO_MAP ? v->object->n : t->n); i++)
            show(s, t->kind == AVRO_MAP ? t->element : t->fields[i].type, &v->object->values[i], a);
    } else {
        show_scalar(s, scalar_of(t), v, a);
    }
}

int json_encoding_decode(const struct json_encoding *s, struct bytes payload, struct arena *a,
                         struct value *out, struct err *e)
{
    struct view v;
    int rc = s->program != NULL
                 ? schema_ops_of(s->schema->source.kind)->scan(s->program, payload, a, &v, e)
                 : value_decode(FORMAT_JSON, payload, a, &v.root, e);

    if (rc == 0 && s->root != NULL)
        show(s, s->root, &v.root, a);
    *out = rc == 0 ? v.root : VALUE_OF_MISSING;
    return rc;
}

int json_encoding_show(const struct json_encoding *s, struct bytes payload, struct arena *a,
                       struct buf *out, struct err *e)
{
    struct value v;
    int rc = json_encoding_decode(s, payload, a, &v, e);

    return rc != 0 ? rc : value_write_json(&v, out, e);
}

// --- JSON to Avro: invalid values are left unchanged, so the writer reports their path ---

struct reading {
    const struct json_encoding *encoding;
    const struct schema_writing *how;
    struct arena *arena;
};

static struct value read_value(struct reading *r, const struct avro *t, struct value v);

static struct value read_time(struct reading *r, const struct avro_logical *unit, struct value v)
{
    bool of_day = unit->category == AVRO_TIME_OF_DAY;
    int64_t ms = v.i, finer = 0;

    if (v.type == VALUE_TEXT) {
        struct bytes text =
            of_day ? bytes_str(arena_printf(r->arena, "1970-01-01T%.*s", BYTES_FMT(v.s))) : v.s;

        if (datetime_parse(text, &ms) != 0 || (of_day && (ms < 0 || ms >= DAY_MS)))
            return v;
        finer = datetime_nanos(text) / (NANOS_PER_MS / unit->units_per_ms);
    }
    if (unit->units_per_ms == 1 || (v.type != VALUE_TEXT && v.type != VALUE_INT &&
                                    v.type != VALUE_FLOAT && v.type != VALUE_DECIMAL))
        return v.type == VALUE_TEXT && of_day ? value_int(ms) : v;

    __int128 n = (__int128)ms * unit->units_per_ms + finer;
    if ((v.type != VALUE_TEXT && v.type != VALUE_INT) || ms < DATETIME_MIN || ms > DATETIME_MAX ||
        n != (int64_t)n)
        return value_fault(
            LEAT_ESCHEMA,
            bytes_str(arena_printf(
                r->arena, "a %s must be a string or whole milliseconds, within its range of years",
                unit->name)));
    return value_int((int64_t)n);
}

static struct value read_scalar(struct reading *r, const struct avro *t, struct value v)
{
    static const struct {
        const char *name;
        double value;
    } non_finite[] = {{"NaN", NAN}, {"Infinity", INFINITY}, {"-Infinity", -INFINITY}};
    const struct avro_logical *unit = r->encoding->times[t->number];
    struct value forced = v;

    if ((unit == NULL && t->kind != AVRO_FLOAT && t->kind != AVRO_DOUBLE) ||
        value_force(&forced, r->arena, NULL) != 0)
        return v;
    if (unit != NULL)
        return read_time(r, unit, forced);
    for (size_t i = 0; forced.type == VALUE_TEXT && i < ARRAY_LEN(non_finite); i++)
        if (bytes_eq_str(forced.s, non_finite[i].name))
            return value_float(non_finite[i].value);
    return v;
}

static bool read_base64(struct reading *r, const struct avro *t, struct value *v)
{
    struct value text;
    struct bytes b;

    if ((first_of(t, AVRO_BYTES) == NULL && first_of(t, AVRO_FIXED) == NULL) ||
        value_count(v) != 1 || value_member(v, BYTES_LIT("base64"), r->arena, &text, NULL) != 0 ||
        text.type != VALUE_TEXT)
        return false;
    *v = base64_read(text.s, r->arena, &b)
             ? (struct value){.type = VALUE_BYTES, .s = b}
             : value_fault(LEAT_ESCHEMA, BYTES_LIT("its string is not valid base64"));
    return true;
}

// Lists the fields or elements. Returns NULL on error, which is left to the writer to report.
static struct value_object *list(struct reading *r, const struct value *v)
{
    size_t n = value_count(v);
    struct value_object *o = object_new(n, r->arena);
    struct value_iter it;

    value_iter_init(&it, v, r->arena);
    while (o->n < n && value_iter_token(&it, &o->names[o->n], &o->values[o->n], NULL) == 1)
        o->n++;
    return o->n == n ? o : NULL;
}

static struct value read_inside(struct reading *r, const struct avro *t, struct value_object *o)
{
    for (size_t i = 0; i < o->n; i++) {
        int place = t->kind == AVRO_RECORD ? avro_find(t, o->names[i]) : -1;

        if (place >= 0 || t->kind != AVRO_RECORD)
            o->values[i] =
                read_value(r, place >= 0 ? t->fields[place].type : t->element, o->values[i]);
    }
    if (t->kind != AVRO_ARRAY)
        return (struct value){.type = VALUE_OBJECT, .object = o};

    struct value_array *array = arena_alloc(r->arena, sizeof *array);
    *array = (struct value_array){o->n, o->values};
    return (struct value){.type = VALUE_ARRAY, .array = array};
}

static bool is_needed(const struct avro_field *f)
{
    return bytes_is_null(f->fallback_raw) && first_of(f->type, AVRO_NULL) == NULL;
}

// Returns whether the union branch `t` has all of the object's fields and requires no others.
static bool has_shape(const struct reading *r, const struct avro *t, const struct value_object *o)
{
    int64_t n_needed = 0;

    if (t->kind != AVRO_RECORD)
        return t->kind == AVRO_MAP;
    for (size_t i = 0; i < t->n; i++)
        n_needed += is_needed(&t->fields[i]);
    for (size_t i = 0; i < o->n; i++) {
        int place = avro_find(t, o->names[i]);

        if (place < 0 && !value_is_nil(&o->values[i]) && !bytes_eq_str(o->names[i], AVRO_TAG) &&
            !schema_names_have(r->how->droppable, o->names[i]))
            return false;
        n_needed -= place >= 0 && is_needed(&t->fields[place]);
    }
    return n_needed <= 0;
}

// Returns whether avro_write would choose a branch other than `i` for the value.
static bool picks_other_branch(const struct reading *r, const struct avro *t, size_t i,
                               const struct value *v)
{
    struct avro_schema part = *avro_of(r->encoding->schema);
    struct buf written = BUF_EMPTY, index = BUF_EMPTY;

    part.root = t;
    avro_put_long(&index, (int64_t)i);
    bool other = avro_write(&part.schema, v, r->how, &written, NULL) == 0 &&
                 !bytes_starts(buf_bytes(&written), buf_bytes(&index));
    buf_deinit(&written);
    buf_deinit(&index);
    return other;
}

// Converts an object for the union branch that avro_write will choose: a record with exactly these
// fields, else the first that may match. Another branch could have other time units.
static struct value read_branch(struct reading *r, const struct avro *t, struct value_object *o)
{
    struct value v = {.type = VALUE_OBJECT, .object = o};
    size_t n_objects = 0, n_shaped = 0, i = t->n;
    bool is_exact = false;
    int64_t tagged = avro_tagged_branch(t, &v, r->arena);

    if (tagged >= 0 && tagged < (int64_t)t->n)
        return read_inside(r, t->branches[tagged], o);
    for (size_t k = 0; k < t->n; k++)
        n_objects += t->branches[k]->kind == AVRO_RECORD || t->branches[k]->kind == AVRO_MAP;
    for (size_t k = 0; k < t->n; k++) {
        const struct avro *b = t->branches[k];
        bool has_all = b->kind == AVRO_RECORD && b->n == o->n;

        if (!(n_objects == 1 && b->kind == AVRO_RECORD) && !has_shape(r, b, o))
            continue;
        if (n_shaped++ == 0 || (!is_exact && has_all))
            i = k;
        is_exact |= has_all;
    }
    if (n_shaped == 0)
        return v;
    v = read_inside(r, t->branches[i], o);
    if (n_shaped == 1 || !r->encoding->has_fine || !picks_other_branch(r, t, i, &v))
        return v;
    return value_fault(
        LEAT_ESCHEMA,
        BYTES_LIT(
            "several branches of its union have these fields, and it does not match the first"));
}

static struct value read_value(struct reading *r, const struct avro *t, struct value v)
{
    struct value_object *o;

    if (!value_is_object(&v) && !value_is_array(&v))
        return scalar_of(t) != NULL ? read_scalar(r, scalar_of(t), v) : v;
    if ((value_is_object(&v) && read_base64(r, t, &v)) || (o = list(r, &v)) == NULL)
        return v;
    if (value_is_array(&v))
        return first_of(t, AVRO_ARRAY) != NULL ? read_inside(r, first_of(t, AVRO_ARRAY), o) : v;
    if (t->kind == AVRO_UNION)
        return read_branch(r, t, o);
    return t->kind == AVRO_RECORD || t->kind == AVRO_MAP ? read_inside(r, t, o) : v;
}

int json_encoding_write(const struct json_encoding *s, const struct value *v,
                        const struct schema_writing *w, struct buf *out, struct err *e)
{
    struct reading r = {.encoding = s, .how = w, .arena = w->arena};
    struct value stored = s->root != NULL ? read_value(&r, s->root, *v) : *v;
    struct schema_writing how = *w;

    how.from_json = true;
    return schema_write(s->schema, &stored, &how, out, e);
}
