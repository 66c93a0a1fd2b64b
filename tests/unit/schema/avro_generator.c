// SPDX-License-Identifier: Apache-2.0
//
// Each node of a schema has its own seed, derived from its parent's, so a variant that differs in
// one node is identical in all others.
#include "tests/unit/schema/avro_generator.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/schema/avro/avro.h"

enum { DEPTH_MAX = 3, NAMED_MAX = 32, DRIFT_ONE_IN = 9 };

struct schema_generator {
    uint64_t variant;
    struct arena *arena;
    struct buf text;
    const char *named[NAMED_MAX]; // the full names of the types defined so far
    size_t n_named;
};

struct place {
    struct random dice, drift;
    bool drifts; // this node differs from the same node in variant 0 of the schema
    int depth;
    const char *space;
};

static size_t pick(struct random *r, size_t below)
{
    return (size_t)random_below(r, below);
}

#define ONE_OF(r, ...)                                                                             \
    ((const char *[]){__VA_ARGS__})[pick(r, ARRAY_LEN(((const char *[]){__VA_ARGS__})))]

static struct place inner(const struct schema_generator *m, struct place *outer, int deeper)
{
    struct place p = {.depth = outer->depth + deeper, .space = outer->space};
    uint64_t seed = random_next(&outer->dice);

    random_seed(&p.dice, seed);
    random_seed(&p.drift, seed ^ m->variant * 0x2545f4914f6cdd1d);
    p.drifts = m->variant != 0 && pick(&p.drift, DRIFT_ONE_IN) == 0;
    return p;
}

// Each put_* appends a type, and returns a default that fits it.
static const char *put_type(struct schema_generator *m, struct place p);

static void put_extras(struct schema_generator *m, struct place *p)
{
    buf_append_str(&m->text,
                   ONE_OF(&p->dice, "", "", "", "", ", \"doc\": \"\\u00e9\\/\\n\\u001f\\b\"",
                          ",\"unit\":\"°C\",\"a\":[1, -0.5, 1e3, {\"z\":null,\"b\":true}]",
                          ",\"most\":12345678.9,\"least\":1e-5,\"x\":0.001,\"y\":1e21"));
}

static const char *put_logical(struct schema_generator *m, struct place *p)
{
    static const char *const kinds[][2] = {
        {"\"int\",\"logicalType\":\"date\"", "1"},
        {"\"int\",\"logicalType\":\"time-millis\"", "1"},
        {"\"long\",\"logicalType\":\"time-micros\"", "1999"},
        {"\"long\",\"logicalType\":\"timestamp-millis\"", "-1"},
        {"\"long\",\"logicalType\":\"timestamp-micros\"", "-1"},
        {"\"long\",\"logicalType\":\"timestamp-nanos\"", "1"},
        {"\"long\",\"logicalType\":\"local-timestamp-micros\"", "0"},
        {"\"bytes\",\"logicalType\":\"decimal\",\"precision\":18,\"scale\":4", "\"\\u00ff\""},
        {"\"bytes\",\"logicalType\":\"decimal\",\"precision\":38", "\"\\u0001\""},
        {"\"bytes\",\"logicalType\":\"big-decimal\"", "\"\\u0002\\u0007\\u0004\""},
        {"\"string\",\"logicalType\":\"uuid\"", "\"00000000-0000-0000-0000-000000000000\""},
        {"\"fixed\",\"size\":3,\"logicalType\":\"decimal\",\"precision\":6,\"scale\":2",
         "\"\\u0000ab\""},
        {"\"fixed\",\"size\":16,\"logicalType\":\"uuid\"", "\"0123456789abcdef\""},
        {"\"fixed\",\"size\":12,\"logicalType\":\"duration\"", "\"0123456789ab\""},
    };
    const char *const *kind = kinds[pick(&p->dice, ARRAY_LEN(kinds))];

    buf_printf(&m->text, "{\"type\":%s", kind[0]);
    if (strstr(kind[0], "fixed") != NULL)
        buf_printf(&m->text, ",\"name\":\"L%zx\"", pick(&p->dice, (size_t)1 << 40));
    buf_append_byte(&m->text, '}');
    return kind[1];
}

// Opens a named type, and moves `p` into its namespace.
static void put_name(struct schema_generator *m, struct place *p, enum avro_kind kind)
{
    struct place own = inner(m, p, 0);
    const char *name = arena_printf(m->arena, "T%zx", pick(&own.dice, (size_t)1 << 40));
    const char *space = ONE_OF(&own.dice, NULL, NULL, NULL, "shop", "shop.v2", "");
    size_t drift = own.drifts ? pick(&own.drift, 6) : 6;

    buf_printf(&m->text, "{\"type\":\"%s\"", avro_kind_names[kind]);
    if (drift < 2)
        buf_printf(&m->text, ",\"aliases\":[\"%s\",\"far.Away\"]", name);
    if (drift < 3)
        name = arena_printf(m->arena, "%s_new", name);
    space = drift == 3 ? "moved" : space;
    p->space = space != NULL ? space : p->space;

    const char *full = arena_printf(m->arena, "%s%s%s", p->space, p->space[0] ? "." : "", name);
    if (space != NULL && space[0] != 0 && pick(&own.dice, 2) == 0)
        buf_printf(&m->text, ",\"name\":\"%s\"", full);
    else if (space != NULL)
        buf_printf(&m->text, ",\"namespace\":\"%s\",\"name\":\"%s\"", space, name);
    else
        buf_printf(&m->text, ",\"name\":\"%s\"", name);
    put_extras(m, &own);
    if (m->n_named < NAMED_MAX)
        m->named[m->n_named++] = full;
}

static void put_field(struct schema_generator *m, struct place p, struct buf *object)
{
    const char *name = arena_printf(m->arena, "f%zx", pick(&p.dice, (size_t)1 << 40));
    size_t drift = p.drifts ? pick(&p.drift, 5) : 5;
    bool has_default = (pick(&p.dice, 3) > 0) != (drift == 0);

    if (drift == 1 || drift == 2)
        return;
    buf_append_str(&m->text, object->n > 1 ? ",{" : "{");
    if (drift == 3)
        buf_printf(&m->text, "\"aliases\":[\"%s\"],", name);
    if (drift == 3 || drift == 4)
        name = arena_printf(m->arena, "%s_new", name);
    buf_printf(&m->text, "\"name\":\"%s\",\"type\":", name);

    const char *fallback = put_type(m, inner(m, &p, 1));
    if (has_default)
        buf_printf(&m->text, ",\"default\":%s", fallback);
    put_extras(m, &p);
    buf_append_str(
        &m->text, ONE_OF(&p.dice, "}", "}", ",\"order\":\"ascending\"}", ",\"order\":\"ignore\"}"));
    buf_printf(object, "%s\"%s\":%s", object->n > 1 ? "," : "", name, fallback);
}

static const char *put_record(struct schema_generator *m, struct place *p)
{
    struct place fields[5];
    struct buf object = BUF_EMPTY;
    size_t n = pick(&p->dice, ARRAY_LEN(fields) + 1);

    put_name(m, p, AVRO_RECORD);
    for (size_t i = 0; i < n; i++)
        fields[i] = inner(m, p, 0);
    buf_append_str(&m->text, ",\"fields\":[");
    buf_append_byte(&object, '{');
    for (size_t i = 0; i < n; i++)
        put_field(m, fields[p->drifts ? n - 1 - i : i], &object);
    buf_append_str(&m->text, "]}");

    const char *fallback = arena_printf(m->arena, "%s}", buf_cstr(&object));
    buf_deinit(&object);
    return fallback;
}

static const char *put_kind(struct schema_generator *m, struct place p, enum avro_kind kind)
{
    struct random *choice = p.drifts ? &p.drift : &p.dice;

    if (kind <= AVRO_STRING) {
        buf_printf(&m->text, pick(&p.dice, 4) > 0 ? "\"%s\"" : "{\"type\":\"%s\"}",
                   avro_kind_names[kind]);
        return (const char *[]){
            "null", "true", "-7", "123", "0.1", "1e10", "\"ab\"", "\"é\""}[kind];
    }
    if (kind == AVRO_RECORD)
        return put_record(m, &p);
    if (kind == AVRO_ENUM) {
        put_name(m, &p, kind);
        buf_printf(&m->text, ",\"symbols\":[%s]",
                   ONE_OF(choice, "\"A\"", "\"A\",\"B\"", "\"C\",\"B\",\"A\""));
        buf_append_str(&m->text, ONE_OF(choice, "}", ",\"default\":\"A\"}"));
        return "\"A\"";
    }
    if (kind == AVRO_FIXED) {
        put_name(m, &p, kind);

        int size = (int)pick(choice, 4);
        buf_printf(&m->text, ",\"size\":%d}", size);
        return arena_printf(m->arena, "\"%.*s\"", size, "xyz");
    }
    buf_append_str(&m->text, kind == AVRO_ARRAY ? "{\"type\":\"array\",\"items\":"
                                                : "{\"type\":\"map\",\"values\":");

    const char *element = put_type(m, inner(m, &p, 1));
    buf_append_byte(&m->text, '}');
    return arena_printf(m->arena, kind == AVRO_ARRAY ? "[%s]" : "{\"k\":%s}", element);
}

// A union gets a map or records, never both: an empty map would also match an empty record.
static const char *put_union(struct schema_generator *m, struct place *p)
{
    size_t first = pick(&p->dice, AVRO_UNION);
    bool has_map = pick(&p->dice, 2) == 0;
    const char *fallback = NULL;

    buf_append_byte(&m->text, '[');
    for (size_t i = 0; i < AVRO_UNION; i++) {
        enum avro_kind kind = (enum avro_kind)((first + i) % AVRO_UNION);
        struct place own = inner(m, p, 0);
        bool is_there = (pick(&own.dice, 5) == 0) != (own.drifts && pick(&own.drift, 3) == 0);

        if (!is_there && (i + 1 < AVRO_UNION || fallback != NULL))
            continue;
        buf_append_str(&m->text, fallback != NULL ? "," : "");
        if (kind == AVRO_MAP || kind == AVRO_RECORD)
            kind = kind == AVRO_MAP && has_map ? AVRO_MAP : has_map ? AVRO_ENUM : AVRO_RECORD;

        const char *x = put_kind(m, inner(m, &own, 1), kind);
        fallback = fallback != NULL ? fallback : x;
    }
    buf_append_byte(&m->text, ']');
    return fallback;
}

static const char *put_type(struct schema_generator *m, struct place p)
{
    size_t shape = pick(&p.dice, 12), which = pick(&p.dice, NAMED_MAX);
    size_t kind = p.depth == 0 && pick(&p.dice, 5) > 0
                      ? AVRO_RECORD
                      : pick(&p.dice, p.depth < DEPTH_MAX ? AVRO_UNION : AVRO_RECORD);
    bool nullable = pick(&p.dice, 4) == 0 && p.depth > 0;
    struct place own = inner(m, &p, 0);

    if (p.drifts && pick(&p.drift, 2) == 0)
        nullable = !nullable;
    else if (p.drifts && kind <= AVRO_STRING)
        kind = pick(&p.drift, AVRO_RECORD);
    if (shape == 0 && p.depth < DEPTH_MAX)
        return put_union(m, &own);
    // A type without a namespace cannot be referenced from inside a namespace.
    if (shape == 1 && m->n_named > 0 &&
        (p.space[0] == 0 || strchr(m->named[which % m->n_named], '.') != NULL)) {
        buf_printf(&m->text, "[\"null\",\"%s\"]", m->named[which % m->n_named]);
        return "null";
    }
    nullable = nullable && kind != AVRO_NULL;
    buf_append_str(&m->text, nullable ? "[" : "");

    const char *fallback =
        shape >= 10 && p.depth > 0 ? put_logical(m, &own) : put_kind(m, own, (enum avro_kind)kind);
    buf_append_str(&m->text, nullable ? ",\"null\"]" : "");
    return fallback;
}

const struct schema *generate_schema(uint64_t seed, uint64_t variant, struct arena *a)
{
    struct schema_generator m = {.variant = variant, .arena = a};
    struct place top = {.space = ""};
    const struct schema *s = NULL;
    struct err e;

    random_seed(&top.dice, seed);
    (void)put_type(&m, inner(&m, &top, 0));

    // A record of the schema "bytes" is not in Avro's encoding, so such a type goes into a union.
    struct schema_text text = {.kind = SCHEMA_AVRO, .text = buf_bytes(&m.text)};
    if (bytes_eq_str(text.text, "\"bytes\"") ||
        bytes_starts(text.text, BYTES_LIT("{\"type\":\"bytes\"")))
        text.text = bytes_str(arena_printf(a, "[%.*s]", BYTES_FMT(text.text)));
    if (schema_parse(&text, SCHEMA_AS_NEW, a, &s, &e) != 0) {
        fprintf(stderr, "%s: %s\n", buf_cstr(&m.text), e.text);
        abort();
    }
    buf_deinit(&m.text);
    return s;
}

// --- values ---

struct value_generator {
    struct random *r;
    bool tame;
    struct arena *arena;
};

// Returns a signed number of at most `bits` bits, biased towards small and extreme values.
static int64_t any_integer(struct value_generator *t, unsigned bits)
{
    uint64_t most = ((uint64_t)1 << (t->tame && bits > 20 ? 20 : bits)) - 1;
    uint64_t n = (pick(t->r, 8) == 0 ? most : random_next(t->r) & most >> pick(t->r, bits));

    return pick(t->r, 2) == 0 ? (int64_t)n : -(int64_t)n - 1;
}

static struct value any_bytes(struct value_generator *t, size_t n)
{
    uint8_t *p = arena_alloc(t->arena, n + 1);

    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)(t->tame ? 'a' + pick(t->r, 26) : pick(t->r, 256));
    return (struct value){.type = VALUE_BYTES, .s = bytes_of(p, n)};
}

static struct value any_object(struct value_generator *t, size_t n, struct bytes *names)
{
    struct value_object *o = arena_alloc(t->arena, sizeof *o);

    *o = (struct value_object){n, names, arena_alloc(t->arena, (n + 1) * sizeof *o->values)};
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

static struct value any_logical(struct value_generator *t, const struct avro *type)
{
    static struct bytes parts[] = {{(const uint8_t *)"months", 6},
                                   {(const uint8_t *)"days", 4},
                                   {(const uint8_t *)"millis", 6}};
    int64_t unit = type->logical->ms_per_unit;
    struct value v;

    switch (avro_category(type)) {
    case AVRO_DECIMAL:
        return value_of_decimal(
            (struct decimal){any_integer(t, type->precision < 18 ? 19 : 59), type->scale});
    case AVRO_BIG_DECIMAL:
        v = value_of_decimal((struct decimal){any_integer(t, 59), 0});
        v.scale = (uint8_t)pick(t->r, 19);
        return v;
    case AVRO_UUID:
        return value_text(bytes_str(
            arena_printf(t->arena, "%08zx-0a1b-4c2d-8e3f-ffeeddccbbaa", pick(t->r, UINT32_MAX))));
    case AVRO_INSTANT:
        return value_int(any_integer(t, 42) / unit * unit);
    case AVRO_TIME_OF_DAY:
        return value_int((int64_t)pick(t->r, 86400000));
    default:
        v = any_object(t, ARRAY_LEN(parts), parts);
        for (size_t i = 0; i < ARRAY_LEN(parts); i++)
            v.object->values[i] = value_int((uint32_t)any_integer(t, 32));
        return v;
    }
}

static struct value any_value(struct value_generator *t, const struct avro *type, int depth);

static struct value any_collection(struct value_generator *t, const struct avro *type, int depth)
{
    size_t n = depth > 6 ? 0 : pick(t->r, pick(t->r, 20) == 0 && depth < 2 ? 40 : 4);
    struct value v = any_object(t, n, arena_alloc(t->arena, (n + 1) * sizeof(struct bytes)));
    struct value_array *array = arena_alloc(t->arena, sizeof *array);

    for (size_t i = 0; i < n; i++) {
        v.object->names[i] = bytes_str(i == 0 ? "" : arena_printf(t->arena, "ключ %zu", i));
        v.object->values[i] = any_value(t, type->element, depth + 1);
    }
    *array = (struct value_array){n, v.object->values};
    return type->kind == AVRO_MAP ? v : (struct value){.type = VALUE_ARRAY, .array = array};
}

static struct value any_value(struct value_generator *t, const struct avro *type, int depth)
{
    struct value v;

    if (type->logical != NULL)
        return any_logical(t, type);
    switch (type->kind) {
    case AVRO_BOOLEAN:
        return value_bool(pick(t->r, 2) == 0);
    case AVRO_INT:
    case AVRO_LONG:
        return value_int(any_integer(t, type->kind == AVRO_INT ? 31 : 63));
    case AVRO_FLOAT:
        return value_float((double)any_integer(t, 23) / 1024);
    case AVRO_DOUBLE:
        return value_float((double)any_integer(t, 63) / 1e7);
    case AVRO_BYTES:
    case AVRO_FIXED:
        return any_bytes(t, type->kind == AVRO_FIXED ? (size_t)type->size : pick(t->r, 80));
    case AVRO_STRING:
        return value_text(bytes_str(ONE_OF(t->r, "", "plain", "a \"b\"\n", "größer 😀")));
    case AVRO_ENUM:
        return value_text(type->names[pick(t->r, type->n)]);
    case AVRO_RECORD:
        v = any_object(t, type->n, type->names);
        for (size_t i = 0; i < type->n; i++)
            v.object->values[i] = any_value(t, type->fields[i].type, depth + 1);
        return v;
    case AVRO_ARRAY:
    case AVRO_MAP:
        return any_collection(t, type, depth);
    case AVRO_UNION: // The first branch is never recursive, so choosing it limits the depth.
        return any_value(t, type->branches[depth > 4 ? 0 : pick(t->r, type->n)], depth);
    default:
        return VALUE_OF_NULL;
    }
}

struct value generate_value(const struct schema *s, struct random *r, bool tame, struct arena *a)
{
    return any_value(&(struct value_generator){r, tame, a}, avro_of(s)->root, 0);
}

static bool every_name(const void *arg, struct bytes name)
{
    (void)arg;
    (void)name;
    return true;
}

int scan_generated(const struct schema *writer, const struct schema *reader, struct bytes payload,
                   struct arena *a, struct view *out, struct err *e)
{
    struct decoding how = {
        .reader = reader, .needed = {.has = every_name}, .taken = {.has = every_name}};
    const void *program = NULL;
    int rc = avro_ops.compile(writer, &how, a, &program, e);

    return rc != 0 ? rc : avro_ops.scan(program, payload, a, out, e);
}

int read_generated(const struct schema *writer, const struct schema *reader, struct bytes payload,
                   struct arena *a, struct value *out, struct err *e)
{
    struct view v;
    int rc = scan_generated(writer, reader, payload, a, &v, e);

    if (rc == 0)
        *out = v.root;
    return rc;
}
