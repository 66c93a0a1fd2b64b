// SPDX-License-Identifier: Apache-2.0
//
// Protobuf encoder. Like Google's libraries, it writes fields in the order of their numbers, omits
// a field without presence that has its default value, and puts unknown fields last. Only a number
// that is written as a float is rounded; any other inexact value is an error with the field's path.
//
// An object's hidden field (pb_wire.h) counts only if the object is written as a message of the
// name that it was read from, because a field number means nothing in another message.
//
// The decoder's limits (pb_decode.c) apply here too, so all output is readable.
#include "runtime/schema/protobuf/protobuf_codec.h"

#include <math.h>

#include "runtime/base/base64.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/protobuf/pb_any.h"
#include "runtime/schema/protobuf/pb_well_known.h"
#include "runtime/schema/protobuf/pb_wire.h"

enum { FEW_FIELDS = 16 }; // messages with this many fields or fewer need no allocation
enum { NAMES_AHEAD = 4, SYMBOLS_SHOWN = 10 };

struct path {
    const struct path *up;
    struct bytes name; // BYTES_NULL for an element of a list
    size_t index;      // the element's index, from 1
};

struct writer {
    const struct pb_schema *schema;
    const struct schema_writing *how;
    struct buf *out;
    int depth;
    int64_t values_left, slots_left;
    struct err *e;
};

// A message that is being written.
struct message {
    const struct pb_message *type;
    struct value *fields;  // by index
    struct bytes unknown;  // pb_leftovers.unknown
    bool *was_unset;       // by index: the field is in pb_leftovers.unset; NULL: none is
    bool is_converted;     // a well-known type, whose fields the job does not see
    bool is_in_any;        // the object also has ANY_TAG
    struct value unpacked; // the decoded payload of an Any (pb_any.h)
    struct bytes hashes;   // the pb_leftovers.unset of an Any
};

static int put_message(struct writer *w, struct message m, const struct value *v,
                       const struct path *at);

// --- errors ---

static void print_path(const struct path *at, struct buf *out)
{
    if (at->up == NULL)
        return;
    print_path(at->up, out);
    if (bytes_is_null(at->name)) {
        buf_printf(out, "[%zu]", at->index);
        return;
    }
    buf_append_str(out, out->n > 0 ? "." : "");
    buf_append_cut(out, at->name, 60);
}

LEAT_PRINTF(4, 5)
static int refuse(struct writer *w, int class, const struct path *at, const char *fmt, ...)
{
    struct buf b = BUF_EMPTY;
    va_list ap;

    print_path(at, &b);
    buf_append_str(&b, b.n > 0 ? " " : "the record ");
    va_start(ap, fmt);
    buf_vprintf(&b, fmt, ap);
    va_end(ap);
    (void)err_set(w->e, class, "%s", buf_cstr(&b));
    buf_deinit(&b);
    return class;
}

// Fails with a message such as: price must be WANTED, but is text "x".
static int mismatch(struct writer *w, const char *wanted, const struct value *v,
                    const struct path *at)
{
    struct buf json = BUF_EMPTY, found = BUF_EMPTY;

    if (value_is_fault(v))
        return refuse(w, value_fault_class(v), at, "cannot be written: %.*s", BYTES_FMT(v->s));
    if (value_is_nil(v))
        return refuse(w, LEAT_ESCHEMA, at, v->type == VALUE_NULL ? "is null" : "is missing");
    buf_append_str(&found, value_type_name(v));
    if (!value_is_object(v) && !value_is_array(v) && v->type != VALUE_BYTES &&
        value_write_json(v, &json, NULL) == 0) {
        buf_append_byte(&found, ' ');
        buf_append_cut(&found, buf_bytes(&json), 60);
    }
    int rc = refuse(w, LEAT_ESCHEMA, at, "must be %s, but is %s", wanted, buf_cstr(&found));
    buf_deinit(&json);
    buf_deinit(&found);
    return rc;
}

static int wrong_scalar(struct writer *w, const struct pb_field *f, const struct value *v,
                        const struct path *at)
{
    const struct pb_enum *en = f->enumeration;
    struct buf wanted = BUF_EMPTY;

    if (f->type == PB_BYTES && w->how->from_json)
        buf_append_str(&wanted, "binary data, or a string in base64");
    else if (f->type != PB_ENUM)
        buf_append_str(&wanted, f->type == PB_STRING ? "a UTF-8 string" : pb_type_names[f->type]);
    for (size_t i = 0; f->type == PB_ENUM && i < en->n_values && i < SYMBOLS_SHOWN; i++)
        buf_printf(&wanted, "%s%.*s", i > 0 ? ", " : "one of ", BYTES_FMT(en->values[i].name));
    if (f->type == PB_ENUM && en->n_values > SYMBOLS_SHOWN)
        buf_append_str(&wanted, ", ...");
    int rc = mismatch(w, buf_cstr(&wanted), v, at);
    buf_deinit(&wanted);
    return rc;
}

static int spend(struct writer *w, size_t values, int levels, const struct path *at)
{
    w->values_left -= (int64_t)values;
    if (w->values_left < 0)
        return refuse(w, LEAT_ESCHEMA, at, "makes the record larger than %d fields and elements",
                      AVRO_VALUES_MAX);
    return w->depth + levels > VALUE_DEPTH_MAX ? refuse(w, LEAT_ESCHEMA, at, "is nested too deep")
                                               : 0;
}

// --- scalars: each function returns whether the value matches the type ---

// Reads a whole number from a number or from its digits. A JSON number never becomes a float.
static bool whole_number(const struct value *v, struct arena *a, __int128 *n)
{
    struct value x = token_decoded(v);
    struct decimal d;

    if (x.type == VALUE_INT) {
        *n = x.i;
        return true;
    }
    if (x.type == VALUE_LAZY && !value_written(&x, true, a, &x) && !value_digits(&x, a, &x) &&
        value_force(&x, a, NULL) != 0)
        return false;
    if (x.type == VALUE_FLOAT && fabs(x.f) < 0x1p65) {
        *n = (__int128)x.f;
        return x.f == floor(x.f);
    }
    if (value_decimal(&x, &d) != 0 || decimal_rescale(d, 0, &d) != 0)
        return false;
    *n = d.i;
    return true;
}

static bool integer_bits(enum pb_type type, __int128 n, uint64_t *bits)
{
    *bits = (uint64_t)n;
    switch (type) {
    case PB_UINT64:
    case PB_FIXED64:
        return n == *bits;
    case PB_UINT32:
    case PB_FIXED32:
        return n == (uint32_t)n;
    case PB_SINT32:
    case PB_SINT64:
        *bits = *bits << 1 ^ (n < 0 ? UINT64_MAX : 0);
        return type == PB_SINT32 ? n == (int32_t)n : n == (int64_t)n;
    case PB_SFIXED32:
        *bits = (uint32_t)n;
        return n == (int32_t)n;
    case PB_INT32:
    case PB_ENUM:
        return n == (int32_t)n;
    default:
        return n == (int64_t)n;
    }
}

static bool real_of_text(struct bytes s, double *f)
{
    if (bytes_eq_str(s, "NaN"))
        *f = NAN;
    else if (bytes_eq_str(s, "Infinity") || bytes_eq_str(s, "-Infinity"))
        *f = s.p[0] == '-' ? -INFINITY : INFINITY;
    else
        return number_parse_float(s, f) == 0;
    return true;
}

static bool real_bits(enum pb_type type, const struct value *v, struct arena *a, uint64_t *bits)
{
    struct value x = *v;
    double f = 0;

    if (x.type != VALUE_LAZY || !token_is_not_finite(v, &f)) {
        if (value_force(&x, a, NULL) != 0 && !value_digits(v, a, &x))
            return false;
        if (x.type == VALUE_FLOAT)
            f = x.f;
        else if (x.type == VALUE_INT || x.type == VALUE_DECIMAL)
            f = decimal_to_float(value_as_decimal(&x));
        else if (x.type != VALUE_TEXT || !real_of_text(x.s, &f))
            return false;
    }
    *bits = pb_real_bits(type, f);
    return type == PB_DOUBLE || !isfinite(f) || isfinite((float)f);
}

// Reads the number of a value that only a newer version of `en` declares (see pb_decode.c).
static bool newer_symbol(const struct pb_enum *en, const struct value *v, __int128 *n)
{
    struct bytes detail = token_is_typed(v) ? token_parts(v).detail : BYTES_NULL;
    size_t length = strlen(en->full_name);
    int64_t number;

    if (detail.n <= length || detail.p[length] != '=' ||
        !bytes_starts(detail, bytes_str(en->full_name)) ||
        number_parse_int(bytes_of(detail.p + length + 1, detail.n - length - 1), &number) != 0)
        return false;
    *n = number;
    return true;
}

static bool is_null_enum(const struct pb_enum *en)
{
    return en != NULL && strcmp(en->full_name, "google.protobuf.NullValue") == 0;
}

static bool enum_bits(const struct pb_enum *en, const struct value *v, struct arena *a,
                      uint64_t *bits)
{
    struct value x = *v;
    const struct pb_enum_value *named =
        value_force(&x, a, NULL) == 0 && x.type == VALUE_TEXT ? pb_enum_named(en, x.s) : NULL;
    __int128 n = named != NULL ? named->number : 0;

    return (named != NULL || (v->type == VALUE_NULL && is_null_enum(en)) ||
            newer_symbol(en, v, &n) || whole_number(v, a, &n)) &&
           integer_bits(PB_ENUM, n, bits);
}

// Converts a value for the scalar field `f` of the message `m`.
static bool raw_of(struct writer *w, const struct pb_message *m, const struct pb_field *f,
                   const struct value *v, struct pb_datum *raw)
{
    struct arena *a = w->how->arena;
    struct value x = *v;
    __int128 n;

    switch (f->type) {
    case PB_DOUBLE:
    case PB_FLOAT:
        return real_bits(f->type, v, a, &raw->bits);
    case PB_ENUM:
        return enum_bits(f->enumeration, v, a, &raw->bits);
    case PB_BOOL:
        x = token_decoded(v);
        raw->bits = x.type == VALUE_BOOL && x.b;
        return x.type == VALUE_BOOL;
    case PB_STRING:
    case PB_BYTES:
        if (x.type == VALUE_LAZY && !captured_unwrap(&x) && f->type == PB_BYTES)
            binary_unwrap(&x, a);
        if ((x.type == VALUE_LAZY && value_force(&x, a, NULL) != 0) ||
            (x.type != VALUE_TEXT && x.type != VALUE_BYTES))
            return false;
        raw->run = x.s;
        if (f->type == PB_STRING)
            return !m->file->proto3 || bytes_is_utf8(x.s);
        return x.type == VALUE_BYTES || !w->how->from_json || base64_read(x.s, a, &raw->run);
    default:
        return whole_number(v, a, &n) && integer_bits(f->type, n, &raw->bits);
    }
}

static void put_tag(struct buf *out, uint32_t number, enum pb_wire wire)
{
    pb_put_varint(out, (uint64_t)number << 3 | wire);
}

static void put_raw(struct buf *out, enum pb_wire wire, struct pb_datum raw)
{
    if (wire == WIRE_VARINT) {
        pb_put_varint(out, raw.bits);
    } else if (wire == WIRE_LEN) {
        pb_put_varint(out, raw.run.n);
        buf_append_bytes(out, raw.run);
    } else {
        buf_append(out, &(uint64_t){htole64(raw.bits)}, wire == WIRE_I64 ? 8 : 4);
    }
}

// Begins an entry whose length is not known yet, and returns where its content starts.
static size_t open_run(struct buf *out, uint32_t number)
{
    put_tag(out, number, WIRE_LEN);
    buf_append_byte(out, 0);
    return out->n;
}

// Fills in the length. Content of more than 127 bytes moves, to make room for a longer varint.
static void close_run(struct buf *out, size_t start)
{
    uint8_t length[VARINT32_MAX];
    size_t n = out->n - start, size = varint_put_u32(length, (uint32_t)n);

    if (size > 1) {
        buf_reserve(out, size - 1);
        memmove(out->p + start + size - 1, out->p + start, n);
        out->n += size - 1;
    }
    memcpy(out->p + start - 1, length, size);
}

// --- fields ---

static bool is_omitted(const struct message *m, const struct pb_field *f, struct pb_datum raw)
{
    if (f->repeated || f->required || m->type->map_entry)
        return false;
    if (!f->has_presence)
        return raw.bits == 0 && raw.run.n == 0;
    if ((!f->fallback.declared && f->oneof == NULL) || m->was_unset == NULL ||
        !m->was_unset[f->index])
        return false;

    struct pb_datum fallback = pb_datum_default(f);
    return pb_wire_of(f->type) == WIRE_LEN ? bytes_eq(raw.run, fallback.run)
                                           : raw.bits == fallback.bits;
}

// Writes one entry: a singular field, or an element of a field that is not packed.
static int put_entry(struct writer *w, const struct message *m, const struct pb_field *f,
                     const struct value *v, const struct path *at)
{
    struct pb_datum raw = {0};
    int rc;

    if (f->type == PB_GROUP) {
        put_tag(w->out, f->number, WIRE_GROUP);
        rc = put_message(w, (struct message){.type = f->message}, v, at);
        put_tag(w->out, f->number, WIRE_GROUP_END);
        return rc;
    }
    if (f->type == PB_MESSAGE) {
        size_t start = open_run(w->out, f->number);

        rc = put_message(w, (struct message){.type = f->message}, v, at);
        close_run(w->out, start);
        return rc;
    }
    if (!raw_of(w, m->type, f, v, &raw))
        return wrong_scalar(w, f, v, at);
    if (!is_omitted(m, f, raw)) {
        put_tag(w->out, f->number, pb_wire_of(f->type));
        put_raw(w->out, pb_wire_of(f->type), raw);
    }
    return 0;
}

static int put_map_entry(struct writer *w, const struct pb_field *f, const struct value *v,
                         const struct path *at)
{
    const struct message entry = {.type = f->message};
    const struct pb_field *key = &f->message->fields[0];
    struct value name = value_text(at->name);
    size_t start = open_run(w->out, f->number);

    if (key->type == PB_BOOL && (bytes_eq_str(name.s, "true") || bytes_eq_str(name.s, "false")))
        name = value_bool(name.s.p[0] == 't');
    if (put_entry(w, &entry, key, &name, at) != 0)
        return refuse(w, LEAT_ESCHEMA, at, "has a key that is not a valid %s",
                      pb_type_names[key->type]);

    int rc = put_entry(w, &entry, &f->message->fields[1], v, at);
    close_run(w->out, start);
    return rc;
}

// An empty list is accepted as an object and vice versa, as Lua does not distinguish them.
static bool has_shape(const struct value *v, bool object)
{
    if (!value_is_object(v) && !value_is_array(v))
        return false;
    return object == value_is_object(v) || value_count_present(v) == 0;
}

static int put_collection(struct writer *w, const struct message *m, const struct pb_field *f,
                          const struct value *v, const struct path *up)
{
    struct path at = {.up = up};
    struct value_iter it;
    struct value element;
    struct pb_datum raw = {0};
    size_t packed = 0; // where the packed numbers start, once there are any
    int rc;

    if (!has_shape(v, f->map))
        return mismatch(w, f->map ? "an object" : "a list", v, up);
    w->depth++;
    value_iter_init(&it, v, w->how->arena);
    while ((rc = value_iter_token(&it, &at.name, &element, w->e)) == 1) {
        at.index++;
        if (value_is_object(v) && element.type == VALUE_MISSING)
            continue;
        if ((rc = spend(w, f->map ? 2 : 1, 0, &at)) != 0)
            break;
        if (f->map) {
            at.name = bytes_is_null(at.name) ? BYTES_LIT("") : at.name;
            rc = put_map_entry(w, f, &element, &at);
        } else if (!f->packed) {
            rc = put_entry(w, m, f, &element, &at);
        } else if (raw_of(w, m->type, f, &element, &raw)) {
            packed = packed != 0 ? packed : open_run(w->out, f->number);
            put_raw(w->out, pb_wire_of(f->type), raw);
        } else {
            rc = wrong_scalar(w, f, &element, &at);
        }
        if (rc != 0)
            break;
    }
    if (packed != 0)
        close_run(w->out, packed);
    w->depth--;
    return rc;
}

// Null is a value only for google.protobuf.Value. See also set_null_enum.
static bool is_set(const struct pb_field *f, const struct value *v)
{
    if (v->type == VALUE_NULL)
        return !f->repeated && f->message != NULL && f->message->well_known == PB_VALUE;
    return v->type != VALUE_MISSING;
}

// Makes null set a singular NullValue, unless another member of its oneof has a value.
static void set_null_enum(struct message *m, const struct pb_field *f)
{
    for (size_t i = 0; f->oneof != NULL && i < m->type->n_fields; i++)
        if (m->type->fields[i].oneof == f->oneof && is_set(&m->type->fields[i], &m->fields[i]))
            return;
    m->fields[f->index] = value_int(0);
}

// --- messages ---

static const struct pb_field *find_field(const struct pb_message *m, struct bytes name, size_t next)
{
    for (size_t i = next; i < m->n_fields && i < next + NAMES_AHEAD; i++)
        if (bytes_eq_short(m->field_names[i], name))
            return &m->fields[i];

    const struct pb_field *f = pb_field_named(m, name);
    return f != NULL ? f : pb_field_json_named(m, name);
}

static int no_such_field(struct writer *w, const struct pb_message *m, struct bytes name,
                         const struct path *at)
{
    struct suggestion s = {.name = (const char *)arena_copy(w->how->arena, name).p};

    for (size_t i = 0; i < m->n_fields; i++)
        suggest(&s, (const char *)m->field_names[i].p);
    return refuse(w, LEAT_ESCHEMA, at, "has the field '%s', and message %s does not%s", s.name,
                  m->full_name, suggest_text(&s));
}

static void take_leftovers(struct writer *w, struct message *m, const struct pb_leftovers *l)
{
    struct pb_input in = pb_input_of(l->unset);
    uint64_t number;

    m->unknown = l->unknown;
    m->hashes = l->unset;
    m->was_unset = l->unset.n > 0 ? arena_zalloc(w->how->arena, m->type->n_fields + 1) : NULL;
    while (m->was_unset != NULL && in.p != in.end && pb_take_varint(&in, &number)) {
        const struct pb_field *f = pb_field_numbered(m->type, (uint32_t)number);

        if (f != NULL)
            m->was_unset[f->index] = true;
    }
}

// Stores each field of the object `v` in m->fields, and unpacks its hidden field.
static int sort_fields(struct writer *w, struct message *m, const struct value *v,
                       const struct path *at)
{
    struct pb_leftovers hidden;
    struct value_iter it;
    struct value member;
    struct bytes name;
    size_t next = 0; // most objects have the order of the message
    bool has_null = false;
    int rc;

    if (!has_shape(v, true))
        return mismatch(w, "an object", v, at);
    value_iter_init(&it, v, w->how->arena);
    while ((rc = value_iter_token(&it, &name, &member, w->e)) == 1) {
        const struct pb_field *f = find_field(m->type, name, next);

        if (f != NULL) {
            m->fields[f->index] = member;
            next = f->index + 1;
            has_null |= member.type == VALUE_NULL;
        } else if (m->type->well_known == PB_ANY && bytes_eq_str(name, ANY_UNPACKED)) {
            m->unpacked = member;
        } else if (value_is_hidden(&member)) {
            if (pb_leftovers_unpack(&member, &hidden) &&
                bytes_eq_str(hidden.message, m->type->full_name))
                take_leftovers(w, m, &hidden);
        } else if (!value_is_nil(&member) && !schema_names_have(w->how->droppable, name) &&
                   !(m->is_in_any && bytes_eq_str(name, ANY_TAG))) {
            return no_such_field(w, m->type, name, at);
        }
    }
    for (size_t i = 0; has_null && i < m->type->n_fields; i++) {
        const struct pb_field *f = &m->type->fields[i];

        if (m->fields[i].type == VALUE_NULL && !f->repeated && is_null_enum(f->enumeration))
            set_null_enum(m, f);
    }
    return rc;
}

// Writes the unknown fields. This version of the message may know one of them: then a value that
// the job has given to the field replaces it.
static int put_unknown(struct writer *w, const struct message *m, const struct path *at)
{
    struct pb_input in = pb_input_of(m->unknown);
    struct pb_entry entry;

    for (const uint8_t *start = in.p; in.p != in.end; start = in.p) {
        if (!pb_take_entry(&in, 0, &entry))
            return refuse(w, LEAT_ESCHEMA, at, "has damaged unknown fields: %s", in.damage);

        const struct pb_field *f = pb_field_numbered(m->type, entry.number);
        if (f != NULL &&
            (m->fields[f->index].type != VALUE_MISSING || value_is_cleared(&m->fields[f->index])))
            continue;
        if (f != NULL && entry.wire != pb_wire_of(f->type) &&
            !(f->repeated && entry.wire == WIRE_LEN && pb_is_packable(pb_wire_of(f->type))))
            return refuse(w, LEAT_ESCHEMA, at,
                          "has an unknown field %u, which cannot be written as the %s %.*s",
                          entry.number, pb_type_names[f->type], BYTES_FMT(f->name));
        buf_append(w->out, start, (size_t)(in.p - start));
    }
    return 0;
}

// Fails if two fields of a oneof are set. Otherwise returns 1 if any oneof has a value, or 0.
static int check_oneofs(struct writer *w, const struct message *m, const struct path *at)
{
    const struct pb_field *chosen = NULL; // the fields of a oneof are declared together

    for (size_t i = 0; m->type->n_oneofs > 0 && i < m->type->n_fields; i++) {
        const struct pb_field *f = &m->type->fields[i];
        struct pb_datum raw = {0};

        if (f->oneof == NULL || !is_set(f, &m->fields[i]))
            continue;
        if (m->was_unset != NULL && f->message == NULL &&
            raw_of(w, m->type, f, &m->fields[i], &raw) && is_omitted(m, f, raw))
            continue;
        if (chosen != NULL && chosen->oneof == f->oneof)
            return refuse(w, LEAT_ESCHEMA, at,
                          "has both %.*s and %.*s, which are in the oneof %.*s: set one to nil",
                          BYTES_FMT(chosen->name), BYTES_FMT(f->name), BYTES_FMT(f->oneof->name));
        chosen = f;
    }
    return chosen != NULL;
}

// An unknown field may be a newer member of a oneof. If a oneof has a value, the unknown fields
// therefore come first, so that this value wins.
static int put_fields(struct writer *w, const struct message *m, const struct path *up)
{
    int has_choice = check_oneofs(w, m, up);
    int rc = has_choice > 0 ? put_unknown(w, m, up) : has_choice;

    for (size_t i = 0; i < m->type->n_fields && rc == 0; i++) {
        const struct pb_field *f = m->type->by_number[i];
        const struct value *v = &m->fields[f->index];
        const struct path own = {.up = up, .name = f->name}, *at = m->is_converted ? up : &own;

        if (f->repeated && (rc = spend(w, 0, 1, at)) != 0)
            break;
        if (is_set(f, v))
            rc = f->repeated ? put_collection(w, m, f, v, at) : put_entry(w, m, f, v, at);
        else if (f->required)
            rc = mismatch(w, "", v, at);
        else if (!f->has_presence && !f->repeated && value_is_nil(v))
            schema_note_default(w->how, f->name, v->type == VALUE_NULL || value_is_cleared(v));
        else if (f->fallback.declared && f->oneof == NULL && value_is_nil(v))
            schema_note_default(w->how, f->name, false);
    }
    return rc != 0 || has_choice > 0 ? rc : put_unknown(w, m, up);
}

// Writes an Any from its JSON form: ANY_TAG, and the fields of that message. For a well-known type
// with a value of its own, the field "value" holds it.
static int put_tagged_any(struct writer *w, const struct value *v, struct bytes url,
                          const struct path *at)
{
    const char *text = (const char *)arena_copy(w->how->arena, url).p, *slash = strrchr(text, '/');
    const char *name = slash != NULL ? slash + 1 : text;
    struct message m = {.type = pb_message_full_named(w->schema, bytes_str(name)),
                        .is_in_any = true};
    struct value content = *v, own;

    if (m.type == NULL)
        return refuse(w, LEAT_ESCHEMA, at,
                      "holds a %.100s, which the schema neither declares nor imports: give its "
                      "type_url and its value as bytes",
                      name);
    if (pb_any_wraps(m.type) &&
        value_member_token(v, BYTES_LIT("value"), w->how->arena, &own, NULL) == 0)
        content = own;
    put_tag(w->out, 1, WIRE_LEN);
    put_raw(w->out, WIRE_LEN, (struct pb_datum){.run = url});

    size_t before = w->out->n, start = open_run(w->out, 2);
    int rc = put_message(w, m, &content, at);
    close_run(w->out, start);
    if (w->out->n == start)
        w->out->n = before;
    return rc;
}

// Serializes the changed payload of an Any into its `value`. pb_any.h has the rules.
static int repack(struct writer *w, struct message *m, const struct path *up)
{
    const struct pb_field *url = m->type->by_number[0], *value = m->type->by_number[1];
    const struct path at = {.up = up, .name = BYTES_LIT(ANY_UNPACKED)};
    struct value *packed = &m->fields[value->index];
    struct arena *a = w->how->arena;
    struct message payload = {0};
    struct pb_datum raw = {0};
    size_t start = w->out->n;

    if (pb_any_is_unchanged(m->hashes, ANY_PART_UNPACKED, &m->unpacked, a))
        return 0;
    if (!raw_of(w, m->type, url, &m->fields[url->index], &raw) ||
        (payload.type = pb_any_message(w->schema, raw.run)) == NULL)
        return refuse(w, LEAT_ESCHEMA, &at,
                      "cannot be written, because type_url names no message of the schema: import "
                      "that message, or remove this field");

    int rc = put_message(w, payload, &m->unpacked, &at);
    struct bytes written = arena_copy(a, bytes_of(w->out->p + start, w->out->n - start));
    w->out->n = start;
    if (rc == 0 && !value_is_nil(packed) &&
        !pb_any_is_unchanged(m->hashes, ANY_PART_VALUE, packed, a) &&
        !(raw_of(w, m->type, value, packed, &raw) && bytes_eq(raw.run, written)))
        return refuse(w, LEAT_ESCHEMA, &at,
                      "differs from the bytes in `value`: remove one of them");
    *packed = (struct value){.type = VALUE_BYTES, .s = written};
    return rc;
}

static int put_message(struct writer *w, struct message m, const struct value *v,
                       const struct path *at)
{
    const struct pb_message *t = m.type;
    struct value few[FEW_FIELDS], tag;
    int levels = !pb_is_json_value(t), rc = spend(w, 1, levels, at);
    const char *wanted;

    if (rc != 0)
        return rc;
    w->slots_left -= (int64_t)t->n_fields;
    if (w->slots_left < 0)
        return refuse(w, LEAT_ESCHEMA, at, "makes the record larger than %d fields, set or not",
                      PB_SLOTS_MAX);
    if (value_is_fault(v) || (value_is_nil(v) && t->well_known != PB_VALUE))
        return mismatch(w, "", v, at);
    m.fields = t->n_fields > FEW_FIELDS ? heap_alloc(t->n_fields * sizeof *few) : few;
    memset(m.fields, 0, t->n_fields * sizeof *m.fields);
    m.is_converted = (at->up != NULL || t->well_known == PB_STRUCT) && pb_well_known_applies(t, v);
    w->depth += levels;
    if (t->well_known == PB_ANY &&
        value_member(v, BYTES_LIT(ANY_TAG), w->how->arena, &tag, NULL) == 0 &&
        tag.type == VALUE_TEXT && bytes_is_utf8(tag.s))
        rc = put_tagged_any(w, v, tag.s, at);
    else if (m.is_converted &&
             (wanted = pb_well_known_write(t, v, m.fields, w->how->arena)) != NULL)
        rc = mismatch(w, wanted, v, at);
    else if (m.is_converted || ((rc = sort_fields(w, &m, v, at)) == 0 &&
                                (value_is_nil(&m.unpacked) || (rc = repack(w, &m, at)) == 0)))
        rc = put_fields(w, &m, at);
    w->depth -= levels;
    if (m.fields != few)
        heap_free(m.fields);
    return rc;
}

int pb_write(const struct schema *s, const struct value *v, const struct schema_writing *how,
             struct buf *out, struct err *e)
{
    struct writer w = {.schema = pb_schema_of(s),
                       .how = how,
                       .out = out,
                       .values_left = AVRO_VALUES_MAX,
                       .slots_left = PB_SLOTS_MAX,
                       .e = e};

    if (w.schema->message == NULL)
        return err_set(e, LEAT_ESCHEMA, "the schema declares no message");
    buf_reserve(out, 1); // an empty message is not a tombstone, so its bytes must not be null
    return put_message(&w, (struct message){.type = w.schema->message}, v, &(struct path){0});
}
