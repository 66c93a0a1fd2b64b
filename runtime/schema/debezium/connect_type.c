// SPDX-License-Identifier: Apache-2.0
//
// Maps the names of Connect's and Debezium's logical types to conversions. A name that is not in
// the table is used like its underlying type, unless it is temporal: such a number has a unit.
#include "runtime/schema/debezium/connect.h"

#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/schema/avro/avro.h"
#include "runtime/schema/json_object.h"

#define CONNECT "org.apache.kafka.connect.data."
#define TIME "io.debezium.time."
#define DATA "io.debezium.data."
#define AVRO "avro."

enum { MILLI = 1000, MICRO = 1000000, NANO = 1000000000, DEPTH_MAX = 16 };

static const struct logical {
    const char *space, *name;
    enum connect_kind kind;
    int64_t per_second;
} logicals[] = {
    {TIME, "Date", CONNECT_DATE, 0},
    {TIME, "Time", CONNECT_TIME, MILLI},
    {TIME, "MicroTime", CONNECT_TIME, MICRO},
    {TIME, "NanoTime", CONNECT_TIME, NANO},
    {TIME, "Timestamp", CONNECT_TIMESTAMP, MILLI},
    {TIME, "MicroTimestamp", CONNECT_TIMESTAMP, MICRO},
    {TIME, "NanoTimestamp", CONNECT_TIMESTAMP, NANO},
    {TIME, "MicroDuration", CONNECT_DURATION, MICRO},
    {TIME, "NanoDuration", CONNECT_DURATION, NANO},
    {TIME, "IsoDate", CONNECT_ISO_DATE, 0},
    {TIME, "IsoTime", CONNECT_ISO_TIME, 0},
    {TIME, "IsoTimestamp", CONNECT_ISO_TIMESTAMP, 0},
    {TIME, "ZonedTime", CONNECT_ZONED_TIME, 0},
    {TIME, "ZonedTimestamp", CONNECT_ZONED_TIMESTAMP, 0},
    {TIME, "Interval", CONNECT_INTERVAL, 0},
    {TIME, "Year", CONNECT_PLAIN, 0},
    {CONNECT, "Date", CONNECT_DATE, 0},
    {CONNECT, "Time", CONNECT_TIME, MILLI},
    {CONNECT, "Timestamp", CONNECT_TIMESTAMP, MILLI},
    {CONNECT, "Decimal", CONNECT_DECIMAL, 0},
    {DATA, "VariableScaleDecimal", CONNECT_VARIABLE_DECIMAL, 0},
    {DATA, "Json", CONNECT_JSON, 0},
    {DATA, "Bits", CONNECT_BITS, 0},
    {DATA, "Uuid", CONNECT_PLAIN, 0},
    {DATA, "Enum", CONNECT_PLAIN, 0},
    {DATA, "EnumSet", CONNECT_PLAIN, 0},
    {DATA, "Xml", CONNECT_PLAIN, 0},
    {DATA, "Ltree", CONNECT_PLAIN, 0},
    {DATA "geometry.", "Point", CONNECT_POINT, 0},
    {DATA "geometry.", "Line", CONNECT_LINE, 0},
    {DATA "geometry.", "Circle", CONNECT_CIRCLE, 0},
    {DATA "geometry.", "Geometry", CONNECT_GEOMETRY, 0},
    {DATA "geometry.", "Geography", CONNECT_GEOMETRY, 0},
    // Connect's own types, and the name for all that need no conversion.
    {"", "bytes", CONNECT_BYTES, 0},
    {"", "float", CONNECT_FLOAT32, 0},
    {"", "double", CONNECT_FLOAT64, 0},
    {"", "boolean", CONNECT_PLAIN, 0},
    {"", "int16", CONNECT_PLAIN, 0},
    {"", "plain", CONNECT_PLAIN, 0},
    // Avro's logical types, for a converter that writes no connect.name.
    {AVRO, "decimal", CONNECT_DECIMAL, 0},
    {AVRO, "date", CONNECT_DATE, 0},
    {AVRO, "time-millis", CONNECT_TIME, MILLI},
    {AVRO, "time-micros", CONNECT_TIME, MICRO},
    {AVRO, "timestamp-millis", CONNECT_INSTANT, MILLI},
    {AVRO, "timestamp-micros", CONNECT_INSTANT, MICRO},
    {AVRO, "timestamp-nanos", CONNECT_INSTANT, NANO},
    {AVRO, "local-timestamp-millis", CONNECT_TIMESTAMP, MILLI},
    {AVRO, "local-timestamp-micros", CONNECT_TIMESTAMP, MICRO},
    {AVRO, "local-timestamp-nanos", CONNECT_TIMESTAMP, NANO},
};

struct value_object connect_members(const struct value *v, struct arena *a)
{
    if (v->type == VALUE_OBJECT)
        return *v->object;
    if (v->type == VALUE_ARRAY)
        return (struct value_object){.n = v->array->n, .values = v->array->items};
    return json_object_of(v, a);
}

bool connect_int(const struct value_object *o, const char *name, int64_t *out)
{
    const struct value *v = json_object_find(o, name);

    if (v->type == VALUE_INT)
        *out = v->i;
    return v->type == VALUE_INT || json_object_int(o, name, out);
}

const struct connect_type *connect_field(const struct connect_type *t, struct bytes name,
                                         size_t hint)
{
    if (t != NULL && hint < t->n && bytes_eq(t->names[hint], name))
        return t->fields[hint];
    for (size_t i = 0; t != NULL && i < t->n; i++)
        if (bytes_eq(t->names[i], name))
            return t->fields[i];
    return NULL;
}

// Finds a type by its full name or, with `is_short`, also by its last part.
static const struct logical *find_logical(struct bytes name, bool is_short)
{
    for (const struct logical *l = logicals; l < logicals + ARRAY_LEN(logicals); l++) {
        struct bytes space = bytes_str(l->space);

        if (bytes_starts(name, space) &&
            bytes_eq_str(bytes_of(name.p + space.n, name.n - space.n), l->name))
            return l;
        if (is_short && strcmp(l->space, AVRO) != 0 && bytes_eq_str(name, l->name))
            return l;
    }
    return NULL;
}

// Sets the type from its name and Connect's parameters. Returns false if the name says nothing.
static bool set_logical(struct connect_type *t, struct bytes name, const struct value *parameters,
                        struct arena *a)
{
    const struct logical *l = name.n > 0 ? find_logical(name, false) : NULL;

    if (l == NULL && !bytes_starts(name, BYTES_LIT(TIME)))
        return false;
    t->name = name;
    t->kind = l != NULL ? l->kind : CONNECT_UNSUPPORTED;
    t->parameter = l != NULL ? l->per_second : 0;
    if (t->kind != CONNECT_DECIMAL && t->kind != CONNECT_BITS)
        return true;

    struct value_object o = connect_members(parameters, a);
    struct bytes text = json_object_text(&o, t->kind == CONNECT_BITS ? "length" : "scale");
    if (number_parse_int(text, &t->parameter) != 0 && t->kind == CONNECT_DECIMAL)
        t->kind = CONNECT_UNSUPPORTED;
    return true;
}

static void make_struct(struct connect_type *t, size_t n, struct arena *a)
{
    t->kind = CONNECT_STRUCT;
    t->n = n;
    t->names = arena_zalloc(a, (n + 1) * sizeof *t->names);
    t->fields = (const struct connect_type **)arena_zalloc(a, (n + 1) * sizeof *t->fields);
}

// --- Connect's JSON schemas ---

static const struct connect_type *of_json(const struct value *schema, int depth,
                                          struct bytes *field, struct arena *a)
{
    struct connect_type *t = arena_zalloc(a, sizeof *t);
    struct value_object o =
        value_is_object(schema) ? connect_members(schema, a) : (struct value_object){0};
    struct bytes type = t->name = json_object_text(&o, "type"), none;

    *field = json_object_text(&o, "field");
    if (depth == DEPTH_MAX) {
        t->kind = CONNECT_UNSUPPORTED;
    } else if (set_logical(t, json_object_text(&o, "name"), json_object_find(&o, "parameters"),
                           a) ||
               set_logical(t, type, &VALUE_OF_MISSING, a)) {
        return t;
    } else if (bytes_eq_str(type, "array") || bytes_eq_str(type, "map")) {
        t->kind = bytes_eq_str(type, "map") ? CONNECT_MAP : CONNECT_ARRAY;
        t->element = of_json(json_object_find(&o, t->kind == CONNECT_MAP ? "values" : "items"),
                             depth + 1, &none, a);
    } else if (bytes_eq_str(type, "struct")) {
        struct value_object fields = connect_members(json_object_find(&o, "fields"), a);

        make_struct(t, fields.n, a);
        for (size_t i = 0; i < fields.n; i++)
            t->fields[i] = of_json(&fields.values[i], depth + 1, &t->names[i], a);
    }
    return t;
}

const struct connect_type *connect_type_of_json(const struct value *schema, struct arena *a)
{
    struct bytes none;

    return of_json(schema, 0, &none, a);
}

// --- Avro ---

struct avro_walk {
    struct connect_type **made; // by avro.number, since a named type may be used many times
    struct arena *arena;
};

static const struct avro *without_null(const struct avro *t)
{
    if (t->kind != AVRO_UNION || t->n == 0 || t->n > 2)
        return t;
    if (t->n == 1 || t->branches[1]->kind == AVRO_NULL)
        return t->branches[0];
    return t->branches[0]->kind == AVRO_NULL ? t->branches[1] : t;
}

static bool set_avro_logical(struct connect_type *t, const struct avro *from, struct arena *a)
{
    const struct value *parameters = json_object_find(&from->props, "connect.parameters");
    struct bytes name = json_object_text(&from->props, "connect.name");

    if (avro_category(from) == AVRO_DECIMAL) {
        *t = (struct connect_type){CONNECT_DECIMAL, BYTES_LIT("decimal"), .parameter = from->scale};
        return true;
    }
    if (set_logical(t, name, parameters, a) || set_logical(t, from->full, parameters, a))
        return true;
    return from->logical != NULL &&
           set_logical(t, bytes_str(arena_printf(a, AVRO "%s", from->logical->name)), parameters,
                       a);
}

static const struct connect_type *of_avro(struct avro_walk *w, const struct avro *from, int depth)
{
    from = without_null(from);
    if (w->made[from->number] != NULL)
        return w->made[from->number];

    struct connect_type *t = w->made[from->number] = arena_zalloc(w->arena, sizeof *t);
    t->name = json_object_text(&from->props, "connect.type");
    if (t->name.n == 0)
        t->name = bytes_str(avro_kind_names[from->kind]);
    if (depth == DEPTH_MAX || from->kind == AVRO_UNION) {
        t->kind = CONNECT_UNSUPPORTED;
    } else if (set_avro_logical(t, from, w->arena)) {
        ((struct avro *)from)->logical = NULL;
    } else if (from->kind == AVRO_ARRAY || from->kind == AVRO_MAP) {
        t->kind = from->kind == AVRO_MAP ? CONNECT_MAP : CONNECT_ARRAY;
        t->element = of_avro(w, from->element, depth + 1);
    } else if (from->kind == AVRO_RECORD) {
        make_struct(t, from->n, w->arena);
        t->names = from->names;
        for (size_t i = 0; i < from->n; i++)
            t->fields[i] = of_avro(w, from->fields[i].type, depth + 1);
    } else if (from->logical == NULL) {
        (void)set_logical(t, from->kind == AVRO_FIXED ? BYTES_LIT("bytes") : t->name,
                          &VALUE_OF_MISSING, w->arena);
    }
    return t;
}

const struct connect_type *connect_type_of_avro(const struct schema *s, struct arena *a)
{
    struct avro_walk w = {.arena = a};

    w.made = (struct connect_type **)arena_zalloc(a, avro_of(s)->n_types * sizeof *w.made);
    return of_avro(&w, avro_of(s)->root, 0);
}

// --- a job's `types` ---

static int unknown_type(struct bytes column, struct bytes name, struct arena *a, struct err *e)
{
    struct suggestion s = {.name = arena_printf(a, "%.*s", BYTES_FMT(name))};

    for (size_t i = 0; i < ARRAY_LEN(logicals); i++)
        if (strcmp(logicals[i].space, AVRO) != 0)
            suggest(&s, logicals[i].name);
    return err_set(e, LEAT_EINVAL,
                   "types: %.*s has the unknown type \"%s\"%s. Use Debezium's name for it, such as "
                   "\"Date\", \"MicroTimestamp\" or \"Decimal(2)\", or \"bytes\" or \"plain\"",
                   BYTES_FMT(column), s.name, suggest_text(&s));
}

// Parses a type such as "Date", "Decimal(2)" or "MicroTimestamp[]".
static int parse_type(struct bytes column, struct bytes text, struct arena *a,
                      struct connect_type *t, struct err *e)
{
    if (text.n > 2 && memcmp(text.p + text.n - 2, "[]", 2) == 0 && text.p[text.n - 3] != ']') {
        struct connect_type *element = arena_zalloc(a, sizeof *element);

        *t = (struct connect_type){CONNECT_ARRAY, text, .element = element};
        return parse_type(column, bytes_of(text.p, text.n - 2), a, element, e);
    }

    const uint8_t *open = memchr(text.p, '(', text.n), *last = text.p + text.n - 1;
    struct bytes name = open != NULL ? bytes_of(text.p, (size_t)(open - text.p)) : text;
    const struct logical *l = find_logical(name, true);
    if (l == NULL)
        return unknown_type(column, name, a, e);
    *t = (struct connect_type){l->kind, text, .parameter = l->per_second};
    if (l->kind != CONNECT_DECIMAL && l->kind != CONNECT_BITS)
        return open == NULL ? 0 : unknown_type(column, text, a, e);
    if (open != NULL && *last == ')' &&
        number_parse_int(bytes_of(open + 1, (size_t)(last - open - 1)), &t->parameter) == 0)
        return 0;
    return err_set(e, LEAT_EINVAL, "types: %.*s needs the column's %s alone, as in \"%s(2)\"",
                   BYTES_FMT(column), l->kind == CONNECT_BITS ? "length" : "scale", l->name);
}

int connect_type_declared(const struct value *types, struct arena *a,
                          const struct connect_type **out, struct err *e)
{
    struct connect_type *all = arena_zalloc(a, sizeof *all);
    struct value_object o = connect_members(types, a);
    int rc = 0;

    *out = all;
    if (!value_is_nil(types) && !value_is_object(types) && !(value_is_array(types) && o.n == 0))
        return err_set(e, LEAT_EINVAL, "types must map columns to types: { born = \"Date\" }");
    make_struct(all, o.n, a);
    for (size_t i = 0; i < o.n && rc == 0; i++) {
        struct connect_type *t = arena_zalloc(a, sizeof *t);

        all->names[i] = o.names[i];
        all->fields[i] = t;
        if (o.values[i].type == VALUE_TEXT && o.values[i].s.n > 0)
            rc = parse_type(o.names[i], o.values[i].s, a, t, e);
        else if (o.values[i].type == VALUE_BOOL && !o.values[i].b)
            t->kind = CONNECT_DROPPED;
        else
            rc = err_set(e, LEAT_EINVAL,
                         "types: %.*s needs the name of a type, or false to leave the column out",
                         BYTES_FMT(o.names[i]));
    }
    return rc;
}
