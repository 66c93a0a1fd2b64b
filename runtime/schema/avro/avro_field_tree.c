// SPDX-License-Identifier: Apache-2.0
//
// Derives the job type and the field tree of an Avro schema in one traversal. A record that is not
// expanded (see field_tree.h) gets the type of an open object.
#include "runtime/record/map_type.h"
#include "runtime/schema/avro/avro.h"

#include "runtime/base/array.h"
#include "runtime/base/limits.h"
#include "runtime/schema/json_object.h"

enum { UNSEEN, OPEN, SEEN };
enum { LOGICAL_BYTES_MAX = 200 }; // limit on the length of field_tree.logical
enum { BYTES_PER_STEP = 16 };

// The annotations (unit, currency, logical type and so on) in an Avro type's properties.
struct declared {
    struct bytes traits[FIELD_TRAITS];
    struct bytes logical, connect_name;
    struct field_tree *as_enum; // an element of field_tree.enums; NULL for other types
};

struct walk {
    struct arena *arena;
    uint8_t *state;                   // UNSEEN, OPEN or SEEN, by avro.number
    const struct declared **declared; // cached annotations, by avro.number
    size_t n_fields;
    size_t steps, used_before; // steps taken so far; arena->used before the traversal
    int depth;
};

// The fields collected for one tree node while descending through arrays, maps and unions.
struct gathered {
    struct field_tree *tree;
    struct field_tree *fields;
    size_t n, cap;
    const struct field_tree **enums;
    size_t n_enums, cap_enums;
};

static const struct type *visit(struct walk *w, const struct avro *t, struct gathered *g);

static const struct type *instant_type(const struct avro_logical *unit)
{
    static const struct type millis = {.kind = TYPE_TIME, .encoded_digits = 3},
                             micros = {.kind = TYPE_TIME, .encoded_digits = 6},
                             nanos = {.kind = TYPE_TIME, .encoded_digits = 9};

    if (unit->ms_per_unit > 1) // a date
        return &type_time;
    return unit->units_per_ms == 1 ? &millis : unit->units_per_ms == 1000 ? &micros : &nanos;
}

static const struct type *scalar_type(struct walk *w, const struct avro *t)
{
    static const struct type *const plain[] = {
        [AVRO_NULL] = &type_nil,     [AVRO_BOOLEAN] = &type_bool, [AVRO_INT] = &type_integer,
        [AVRO_LONG] = &type_integer, [AVRO_FLOAT] = &type_number, [AVRO_DOUBLE] = &type_number,
        [AVRO_BYTES] = &type_bytes,  [AVRO_STRING] = &type_text,  [AVRO_ENUM] = &type_text,
        [AVRO_FIXED] = &type_bytes,
    };
    enum avro_category category = avro_category(t);

    if (category == AVRO_INSTANT)
        return instant_type(t->logical);
    if (category == AVRO_UUID)
        return &type_text;
    if (category == AVRO_DURATION) {
        struct type_field parts[] = {{BYTES_LIT("months"), &type_integer},
                                     {BYTES_LIT("days"), &type_integer},
                                     {BYTES_LIT("millis"), &type_integer}};
        return type_object(w->arena, parts, ARRAY_LEN(parts), false);
    }
    if (category == AVRO_BIG_DECIMAL)
        return &type_decimal;
    if (category != AVRO_DECIMAL)
        return plain[t->kind];

    struct type *decimal = arena_zalloc(w->arena, sizeof *decimal);
    *decimal = (struct type){
        .kind = TYPE_DECIMAL, .precision = (uint8_t)t->precision, .scale = (uint8_t)t->scale};
    if (t->precision > DECIMAL_NARROW_DIGITS)
        *decimal = (struct type){.kind = TYPE_DECIMAL, .encoded_digits = (uint8_t)(t->scale + 1)};
    return decimal;
}

// Reads unit, currency, timezone and scale from `props`. A decimal's own scale is skipped.
static void read_traits(struct walk *w, const struct value_object *props, bool is_decimal,
                        struct bytes traits[FIELD_TRAITS])
{
    static const char *const names[] = {FIELD_TRAIT_NAMES};

    w->steps += props->n;
    for (size_t i = 0; i < props->n; i++) {
        struct bytes name = props->names[i];

        if (bytes_starts(name, BYTES_LIT("x-")))
            name = bytes_of(name.p + 2, name.n - 2);
        for (int k = 0; k < FIELD_TRAITS; k++)
            if (bytes_eq_str(name, names[k]) && bytes_is_null(traits[k]) &&
                !(is_decimal && k == TRAIT_SCALE))
                traits[k] = json_canonical(&props->values[i], w->arena);
    }
}

static const struct declared *declared_by(struct walk *w, const struct avro *t)
{
    bool is_decimal = avro_category(t) == AVRO_DECIMAL;

    if (w->declared[t->number] != NULL)
        return w->declared[t->number];

    struct declared *d = arena_zalloc(w->arena, sizeof *d);
    read_traits(w, &t->props, is_decimal, d->traits);
    d->logical = json_object_text(&t->props, "logicalType");
    if (t->kind == AVRO_INT || t->kind == AVRO_LONG)
        d->connect_name = json_object_text(&t->props, "connect.name");
    if (is_decimal)
        d->logical = bytes_str(arena_printf(w->arena, "decimal(%d,%d)", t->precision, t->scale));
    if (d->logical.n > LOGICAL_BYTES_MAX)
        d->logical.n = bytes_utf8_prefix(bytes_of(d->logical.p, LOGICAL_BYTES_MAX));
    if (t->kind == AVRO_ENUM) {
        d->as_enum = arena_alloc(w->arena, sizeof *d->as_enum);
        *d->as_enum = (struct field_tree){.name = t->name,
                                          .form = (const char *)arena_copy(w->arena, t->full).p,
                                          .aliases = t->aliases,
                                          .n_aliases = t->n_aliases,
                                          .symbols = t->names,
                                          .n_symbols = t->n,
                                          .symbol_fallback = t->symbol_fallback};
    }
    w->declared[t->number] = d;
    return d;
}

static void add_annotations(struct walk *w, const struct avro *t, struct field_tree *o)
{
    const struct declared *d = declared_by(w, t);
    const char *before = o->logical != NULL ? o->logical : "";

    for (int k = 0; k < FIELD_TRAITS; k++)
        if (bytes_is_null(o->traits[k]))
            o->traits[k] = d->traits[k];
    if (d->logical.n > 0 && strlen(before) < LOGICAL_BYTES_MAX)
        o->logical = arena_printf(w->arena, "%s%s%.*s", before, before[0] != 0 ? "|" : "",
                                  BYTES_FMT(d->logical));
    if (o->connect_name.n == 0)
        o->connect_name = d->connect_name;
    if (t->kind == AVRO_ENUM && o->symbols == NULL) {
        o->symbols = t->names;
        o->n_symbols = t->n;
        o->symbol_fallback = t->symbol_fallback;
    }
}

// Sets the type, the annotations and the child fields of the tree node `o` from the Avro type `t`.
static void fill_from_type(struct walk *w, const struct avro *t, struct field_tree *o)
{
    struct gathered g = {.tree = o};
    struct buf form = BUF_EMPTY;

    avro_describe(t, &form);
    o->form = arena_move_str(w->arena, &form);
    o->type = visit(w, t, &g);

    struct field_tree *fields = arena_alloc(w->arena, g.n * sizeof *fields + 1);
    if (g.n > 0)
        memcpy(fields, g.fields, g.n * sizeof *fields);
    o->fields = fields;
    o->n_fields = g.n;
    heap_free(g.fields);
    if (g.n_enums > 0)
        o->enums = memcpy(arena_alloc(w->arena, g.n_enums * sizeof(void *)), g.enums,
                          g.n_enums * sizeof(void *));
    o->n_enums = g.n_enums;
    heap_free(g.enums);
}

// Returns whether the size limits allow listing the fields of a record type that is used again.
static bool has_room(const struct walk *w, const struct avro *t)
{
    return w->n_fields + t->n <= SCHEMA_NAMES_MAX &&
           w->steps + (w->arena->used - w->used_before) / BYTES_PER_STEP <= SCHEMA_STEPS_MAX;
}

static const struct type *visit_record(struct walk *w, const struct avro *t, struct gathered *g)
{
    uint8_t *state = &w->state[t->number];

    if (*state == OPEN || (*state == SEEN && !has_room(w, t)) || w->depth >= VALUE_DEPTH_MAX) {
        g->tree->abridged = true;
        return type_object(w->arena, NULL, 0, true);
    }

    struct type_field *fields = arena_alloc(w->arena, (t->n + 1) * sizeof *fields);
    *state = OPEN;
    w->n_fields += t->n;
    w->depth++;
    for (size_t i = 0; i < t->n; i++) {
        const struct avro_field *f = &t->fields[i];
        struct field_tree o = {.name = t->names[i],
                               .aliases = f->aliases,
                               .n_aliases = f->n_aliases,
                               .required = f->fallback.type == VALUE_MISSING,
                               .fallback = json_canonical(&f->fallback, w->arena),
                               .doc = f->doc,
                               .record = t->name};

        w->steps += f->n_aliases;
        read_traits(w, &f->props, false, o.traits);
        fill_from_type(w, f->type, &o);
        fields[i] =
            (struct type_field){o.name, o.required ? o.type : type_as_optional(o.type, w->arena)};
        ARRAY_PUSH(g->fields, g->n, g->cap, o);
    }
    w->depth--;
    *state = SEEN;
    return type_object(w->arena, fields, t->n, false);
}

static const struct type *visit_union(struct walk *w, const struct avro *t, struct gathered *g)
{
    const struct type *type = &type_nil;
    bool nullable = false;

    for (size_t i = 0; i < t->n; i++) {
        const struct type *branch = visit(w, t->branches[i], g);

        if (branch->kind == TYPE_NIL)
            nullable = true;
        else
            type = type->kind == TYPE_NIL ? branch : &type_any;
    }
    return nullable ? type_as_optional(type, w->arena) : type;
}

static const struct type *visit_collection(struct walk *w, const struct avro *t, struct gathered *g)
{
    w->depth++;
    const struct type *element = visit(w, t->element, g);
    w->depth--;
    return t->kind == AVRO_ARRAY ? type_array(w->arena, element) : map_type(w->arena, element);
}

static const struct type *visit(struct walk *w, const struct avro *t, struct gathered *g)
{
    w->steps++;
    add_annotations(w, t, g->tree);
    switch (t->kind) {
    case AVRO_RECORD:
        return visit_record(w, t, g);
    case AVRO_UNION:
        return visit_union(w, t, g);
    case AVRO_ARRAY:
    case AVRO_MAP:
        return visit_collection(w, t, g);
    case AVRO_ENUM:
        w->steps += t->n_aliases;
        ARRAY_PUSH(g->enums, g->n_enums, g->cap_enums, declared_by(w, t)->as_enum);
        return scalar_type(w, t);
    default:
        return scalar_type(w, t);
    }
}

void avro_field_tree(struct avro_schema *s, struct arena *a)
{
    struct walk w = {
        .arena = a,
        .state = arena_zalloc(a, s->n_types),
        .declared = arena_zalloc(a, s->n_types * sizeof(const struct declared *)),
    };

    w.used_before = a->used;

    s->schema.tree = (struct field_tree){.required = true, .doc = s->root->doc};
    fill_from_type(&w, s->root, &s->schema.tree);
    s->schema.type = s->schema.tree.type;
}
