// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/protobuf/pb_json.h"

#include <ctype.h>
#include <math.h>

#include "runtime/base/base64.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/record/json_put.h"
#include "runtime/record/timestamp.h"
#include "runtime/schema/narrow_float.h"
#include "runtime/schema/protobuf/pb_any.h"
#include "runtime/schema/protobuf/pb_wire.h"

enum { DEPTH_MAX = 100, NANOS_MAX = 999999999 };

#define TIMESTAMP_SECONDS_MIN INT64_C(-62135596800)
#define TIMESTAMP_SECONDS_MAX INT64_C(253402300799)
#define DURATION_SECONDS_MAX INT64_C(315576000000)

struct writer {
    const struct pb_schema *schema;
    struct arena *arena;
    struct buf *out;
    int depth;
    int rc; // the first error, after which the output is void
    struct err *e;
};

struct occurrence {
    struct pb_datum value;
    struct occurrence *next;
};

// The occurrences of one field in a message.
struct occurrences {
    struct occurrence *first, *last;
};

static void put_message(struct writer *w, const struct pb_message *m, struct bytes content);

static void fail(struct writer *w, struct bytes what, const char *why)
{
    if (w->rc == 0)
        w->rc = err_set(w->e, LEAT_ESCHEMA, "%.*s cannot be written in Protobuf's JSON mapping: %s",
                        BYTES_FMT(what), why);
}

// --- reading ---

static void add(struct writer *w, struct occurrences *list, struct pb_datum value)
{
    struct occurrence *o = arena_zalloc(w->arena, sizeof *o);

    o->value = value;
    *(list->last != NULL ? &list->last->next : &list->first) = o;
    list->last = o;
}

// Groups the entries of a message by the index of their field.
static struct occurrences *split(struct writer *w, const struct pb_message *m, struct bytes content)
{
    struct occurrences *all = arena_zalloc(w->arena, (m->n_fields + 1) * sizeof *all);
    struct pb_input in = pb_input_of(content);
    struct pb_entry x;

    while (in.damage == NULL && in.p != in.end && pb_take_entry(&in, 0, &x)) {
        const struct pb_field *f = pb_field_numbered(m, x.number);

        if (f != NULL && x.wire == pb_wire_of(f->type)) {
            for (size_t i = 0; f->oneof != NULL && i < m->n_fields; i++)
                if (i != f->index && m->fields[i].oneof == f->oneof)
                    all[i] = (struct occurrences){0};
            add(w, &all[f->index], x.value);
        } else if (f != NULL && f->repeated && x.wire == WIRE_LEN && f->type != PB_GROUP) {
            struct pb_input packed = pb_input_of(x.value.run);

            while (packed.p != packed.end &&
                   pb_take_number(&packed, pb_wire_of(f->type), &x.value.bits))
                add(w, &all[f->index], x.value);
            in.damage = packed.damage;
        }
    }
    if (in.damage != NULL)
        fail(w, bytes_str(m->full_name), in.damage);
    return all;
}

// Returns the value of a singular field: its last occurrence, or for a message all of them merged.
static struct pb_datum single(struct writer *w, const struct pb_field *f,
                              const struct occurrences *all)
{
    const struct occurrences *list = &all[f->index];
    struct buf merged = BUF_EMPTY;

    if (list->last == NULL)
        return f->message != NULL ? (struct pb_datum){0} : pb_datum_default(f);
    if (f->message == NULL || list->first == list->last)
        return list->last->value;
    for (const struct occurrence *o = list->first; o != NULL; o = o->next)
        buf_append_bytes(&merged, o->value.run);
    return (struct pb_datum){.run = arena_move(w->arena, &merged)};
}

// --- fields ---

static void put_real(struct writer *w, enum pb_type type, uint64_t bits)
{
    double f = pb_real_of(type, bits);

    if (!isfinite(f)) {
        buf_printf(w->out, "\"%s\"", isnan(f) ? "NaN" : f < 0 ? "-Infinity" : "Infinity");
        return;
    }
    // The shortest form of the largest float exceeds it, and parsers reject that.
    struct value v = value_float(type == PB_FLOAT && fabs(f) < 3e38 ? narrow_float_shortest(f) : f);
    int rc = value_write_json(&v, w->out, NULL);

    ASSERT(rc == 0);
}

static void put_enum(struct writer *w, const struct pb_enum *en, int32_t number)
{
    const struct pb_enum_value *v = pb_enum_numbered(en, number);

    if (strcmp(en->full_name, "google.protobuf.NullValue") == 0)
        buf_append_str(w->out, "null");
    else if (v != NULL)
        json_write_text(v->name, w->out);
    else
        buf_printf(w->out, "%d", number);
}

// Writes one value. `quote` surrounds a bool or a 32-bit integer, as the key of a map needs.
static void put_value(struct writer *w, const struct pb_field *f, struct pb_datum d,
                      const char *quote)
{
    uint64_t bits = f->type == PB_SINT32 ? (uint32_t)d.bits : d.bits;

    if (f->type == PB_SINT32 || f->type == PB_SINT64)
        bits = (bits >> 1) ^ -(bits & 1);
    switch (f->type) {
    case PB_DOUBLE:
    case PB_FLOAT:
        put_real(w, f->type, bits);
        break;
    case PB_INT64:
    case PB_SINT64:
    case PB_SFIXED64:
        buf_printf(w->out, "\"%lld\"", (long long)bits);
        break;
    case PB_UINT64:
    case PB_FIXED64:
        buf_printf(w->out, "\"%llu\"", (unsigned long long)bits);
        break;
    case PB_INT32:
    case PB_SINT32:
    case PB_SFIXED32:
        buf_printf(w->out, "%s%d%s", quote, (int32_t)bits, quote);
        break;
    case PB_UINT32:
    case PB_FIXED32:
        buf_printf(w->out, "%s%u%s", quote, (uint32_t)bits, quote);
        break;
    case PB_BOOL:
        buf_printf(w->out, "%s%s%s", quote, bits != 0 ? "true" : "false", quote);
        break;
    case PB_STRING:
        if (!bytes_is_utf8(d.run))
            fail(w, f->name, "it is not UTF-8");
        json_write_text(d.run.n > 0 ? d.run : BYTES_LIT(""), w->out);
        break;
    case PB_BYTES:
        buf_append_byte(w->out, '"');
        base64_append(w->out, d.run);
        buf_append_byte(w->out, '"');
        break;
    case PB_ENUM:
        put_enum(w, f->enumeration, (int32_t)bits);
        break;
    case PB_GROUP:
    case PB_MESSAGE:
        put_message(w, f->message, d.run);
    }
}

// Writes a map. Of several entries with one key, the last one counts.
static void put_map(struct writer *w, const struct pb_message *entry, struct occurrence *first)
{
    struct hashmap last;

    hashmap_init(&last, random_entropy_u64());
    buf_append_byte(w->out, '{');
    for (int writes = 0; writes <= 1; writes++) {
        for (struct occurrence *o = first; o != NULL; o = o->next) {
            const struct occurrences *pair = split(w, entry, o->value.run);
            struct pb_datum key = single(w, &entry->fields[0], pair);
            struct bytes name = entry->fields[0].type != PB_STRING
                                    ? bytes_of(&key.bits, sizeof key.bits)
                                : key.run.n > 0 ? key.run
                                                : BYTES_LIT("");

            if (!writes)
                (void)hashmap_put(&last, name, o);
            if (!writes || hashmap_get(&last, name) != o)
                continue;
            json_put_name(w->out, NULL);
            put_value(w, &entry->fields[0], key, "\"");
            buf_append_byte(w->out, ':');
            put_value(w, &entry->fields[1], single(w, &entry->fields[1], pair), "");
        }
    }
    buf_append_byte(w->out, '}');
    hashmap_deinit(&last);
}

static void put_field(struct writer *w, const struct pb_field *f, const struct occurrences *all)
{
    if (f->map) {
        put_map(w, f->message, all[f->index].first);
    } else if (f->repeated) {
        buf_append_byte(w->out, '[');
        for (const struct occurrence *o = all[f->index].first; o != NULL; o = o->next) {
            json_put_name(w->out, NULL);
            put_value(w, f, o->value, "");
        }
        buf_append_byte(w->out, ']');
    } else {
        put_value(w, f, single(w, f, all), "");
    }
}

static void put_fields(struct writer *w, const struct pb_message *m, const struct occurrences *all)
{
    for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++) {
        if (all[f->index].first == NULL)
            continue;
        json_put_name(w->out, NULL);
        json_write_text(f->json_name, w->out);
        buf_append_byte(w->out, ':');
        put_field(w, f, all);
    }
}

// --- well-known messages ---

static void put_time(struct writer *w, const struct pb_message *m, const struct occurrences *all)
{
    int64_t seconds = (int64_t)single(w, m->by_number[0], all).bits;
    int64_t nanos = (int32_t)single(w, m->by_number[1], all).bits;
    bool is_duration = m->well_known == PB_DURATION;
    int64_t sign = is_duration && (seconds < 0 || nanos < 0) ? -1 : 1;
    int64_t max = !is_duration ? TIMESTAMP_SECONDS_MAX : sign > 0 ? DURATION_SECONDS_MAX : 0;
    char text[TIMESTAMP_TEXT_SIZE];
    int digits = 9;

    nanos *= sign;
    if (nanos < 0 || nanos > NANOS_MAX || seconds > max ||
        seconds < (is_duration ? -DURATION_SECONDS_MAX : TIMESTAMP_SECONDS_MIN)) {
        fail(w, bytes_str(m->full_name), "it is out of range");
        return;
    }
    if (is_duration) {
        buf_printf(w->out, "\"%s%lld", sign < 0 ? "-" : "", (long long)seconds * sign);
    } else {
        timestamp_format((struct timestamp){seconds * 1000, 0}, 3, text);
        buf_printf(w->out, "\"%.19s", text);
    }
    for (; nanos != 0 && nanos % 1000 == 0; nanos /= 1000)
        digits -= 3;
    if (nanos != 0)
        buf_printf(w->out, ".%0*d", digits, (int)nanos);
    buf_append_str(w->out, is_duration ? "s\"" : "Z\"");
}

static void put_json_value(struct writer *w, const struct pb_message *m,
                           const struct occurrences *all)
{
    const struct pb_field *kind = m->by_number[0]; // null

    for (size_t i = 0; i < m->n_fields; i++)
        if (all[i].first != NULL)
            kind = &m->fields[i];
    if (kind->type == PB_DOUBLE && !isfinite(pb_real_of(PB_DOUBLE, single(w, kind, all).bits)))
        fail(w, bytes_str(m->full_name), "its number is not finite");
    put_field(w, kind, all);
}

static void put_field_mask(struct writer *w, const struct occurrence *first)
{
    buf_append_byte(w->out, '"');
    for (const struct occurrence *o = first; o != NULL; o = o->next) {
        struct bytes path = o->value.run;

        if (o != first)
            buf_append_byte(w->out, ',');
        for (size_t i = 0; i < path.n; i++) {
            uint8_t c = path.p[i];

            if (c == '_' && i + 1 < path.n && islower(path.p[i + 1]))
                c = (uint8_t)toupper(path.p[++i]);
            else if (!islower(c) && !isdigit(c) && c != '.' && c != '*')
                fail(w, path, "the path of a FieldMask must be in snake_case");
            buf_append_byte(w->out, c);
        }
    }
    buf_append_byte(w->out, '"');
}

static void put_any(struct writer *w, const struct pb_message *m, const struct occurrences *all)
{
    struct bytes url = single(w, m->by_number[0], all).run;
    struct bytes content = single(w, m->by_number[1], all).run;
    const struct pb_message *packed = pb_any_message(w->schema, url);

    buf_append_byte(w->out, '{');
    if (packed != NULL) {
        json_put_bytes(w->out, ANY_TAG, url);
        if (pb_any_wraps(packed)) {
            json_put_name(w->out, "value");
            put_message(w, packed, content);
        } else {
            put_fields(w, packed, split(w, packed, content));
        }
    } else if (url.n + content.n > 0) {
        fail(w, url, "an Any holds it, so import the file that declares it");
    }
    buf_append_byte(w->out, '}');
}

static void put_message(struct writer *w, const struct pb_message *m, struct bytes content)
{
    if (w->depth == DEPTH_MAX)
        fail(w, bytes_str(m->full_name), "it is nested too deeply");
    if (w->rc != 0)
        return;
    const struct occurrences *all = split(w, m, content);

    w->depth++;
    switch (m->well_known) {
    case PB_TIMESTAMP:
    case PB_DURATION:
        put_time(w, m, all);
        break;
    case PB_WRAPPER:
    case PB_STRUCT:
    case PB_LIST_VALUE:
        put_field(w, &m->fields[0], all);
        break;
    case PB_VALUE:
        put_json_value(w, m, all);
        break;
    case PB_FIELD_MASK:
        put_field_mask(w, all[0].first);
        break;
    case PB_ANY:
        put_any(w, m, all);
        break;
    default:
        buf_append_byte(w->out, '{');
        put_fields(w, m, all);
        buf_append_byte(w->out, '}');
    }
    w->depth--;
}

int pb_json_write(const struct schema *s, struct bytes message, struct arena *a, struct buf *out,
                  struct err *e)
{
    struct writer w = {.schema = pb_schema_of(s), .arena = a, .out = out, .e = e};

    put_message(&w, w.schema->message, message);
    return w.rc;
}
