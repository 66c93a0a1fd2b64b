// SPDX-License-Identifier: Apache-2.0
//
// Converts the values of Connect's logical types to those that from.table gives for the same
// column, and recognizes the placeholder that stands for an unchanged TOAST value.
//
// Bytes are VALUE_BYTES if they come from Avro, and base64 strings if they come from JSON.
#include "runtime/schema/debezium/connect.h"

#include <md5.h>

#include "runtime/base/base64.h"
#include "runtime/base/hex.h"
#include "runtime/base/twos_complement.h"
#include "runtime/record/json_null.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/narrow_float.h"

// PostgreSQL's largest numeric has 147,455 digits, which take 61,230 bytes.
enum { DECIMAL_BYTES_MAX = 64 * 1024, SCALE_MAX = 131072 };
enum { JSON_NESTED_LEVELS = 7 };    // the levels that from.table reserves around a JSON value
enum { BITS_LENGTH_MAX = 1 << 20 }; // a larger length stands for a column without a limit

bool connect_bytes(const struct value *v, struct arena *a, struct bytes *out)
{
    *out = v->s;
    return v->type == VALUE_BYTES || (v->type == VALUE_TEXT && base64_read(v->s, a, out));
}

// --- decimals ---

static void put_zeros(struct buf *out, int64_t n)
{
    if (n <= 0)
        return;
    buf_reserve(out, (size_t)n);
    memset(out->p + out->n, '0', (size_t)n);
    out->n += (size_t)n;
}

static bool convert_unscaled(struct value *v, const struct value *unscaled, int64_t scale,
                             struct arena *a)
{
    struct buf digits = BUF_EMPTY, text = BUF_EMPTY;
    struct bytes b;

    if (!connect_bytes(unscaled, a, &b) || b.n == 0 || b.n > DECIMAL_BYTES_MAX ||
        scale < -SCALE_MAX || scale > SCALE_MAX)
        return false;

    bool negative = b.p[0] >= 0x80;
    twos_complement_put_magnitude(&digits, b, a);

    int64_t n = (int64_t)digits.n, whole = n - scale; // the number of digits before the point
    if (scale < 0 && digits.p[0] == '0')
        whole = 1;
    buf_append_str(&text, negative ? "-" : "");
    buf_append_str(&text, whole <= 0 ? "0" : "");

    size_t before = whole <= 0 ? 0 : (size_t)(whole < n ? whole : n);
    buf_append(&text, digits.p, before);
    put_zeros(&text, whole - n);
    buf_append_str(&text, whole < n ? "." : "");
    put_zeros(&text, -whole);
    buf_append(&text, digits.p + before, digits.n - before);
    buf_deinit(&digits);
    *v = value_text(arena_move(a, &text));
    return true;
}

// Converts a decimal, which JsonConverter writes as a number if decimal.format is NUMERIC.
static bool convert_decimal(struct value *v, const struct value *from, int64_t scale,
                            struct arena *a)
{
    char text[DECIMAL_TEXT_SIZE];
    struct decimal d;

    if (from->type == VALUE_TEXT || from->type == VALUE_BYTES)
        return convert_unscaled(v, from, scale, a);
    if (from->type == VALUE_LAZY && from->format == FORMAT_JSON &&
        memchr(from->s.p, 'E', from->s.n) == NULL && memchr(from->s.p, 'e', from->s.n) == NULL) {
        *v = value_text(from->s);
        return true;
    }
    if (value_decimal(from, &d) != 0)
        return false;
    *v = value_text(arena_copy(a, bytes_of(text, decimal_format(d, text))));
    return true;
}

static bool read_variable_decimal(const struct value *v, struct arena *a, struct value *unscaled,
                                  int64_t *scale)
{
    if (!value_is_object(v))
        return false;

    struct value_object o = connect_members(v, a);
    *unscaled = *json_object_find(&o, "value");
    return o.n == 2 && connect_int(&o, "scale", scale) && !value_is_nil(unscaled);
}

bool connect_is_variable_decimal(const struct value *v, struct arena *a)
{
    struct value unscaled;
    int64_t scale;

    return read_variable_decimal(v, a, &unscaled, &scale);
}

static bool convert_variable_decimal(struct value *v, struct arena *a)
{
    struct value unscaled;
    int64_t scale;

    return read_variable_decimal(v, a, &unscaled, &scale) &&
           convert_decimal(v, &unscaled, scale, a);
}

// --- other scalars ---

// Converts a float. NaN and the infinities are strings already. A 32-bit float becomes the shortest
// number that identifies it, as the database prints it.
static bool convert_float(struct value *v, bool is_narrow, struct arena *a)
{
    if (value_force(v, a, NULL) != 0)
        return false;
    if (v->type == VALUE_INT)
        *v = value_float((double)v->i);
    if (is_narrow && v->type == VALUE_FLOAT)
        v->f = narrow_float_shortest(v->f);
    return v->type == VALUE_FLOAT || v->type == VALUE_TEXT;
}

// Parses a JSON column. One that is nested too deep for a row stays a string.
static bool convert_json(struct value *v, struct arena *a)
{
    struct value parsed;

    if (v->type != VALUE_TEXT)
        return false;

    size_t n = v->s.n + 2 * (size_t)JSON_NESTED_LEVELS;
    uint8_t *nested = arena_alloc(a, n);
    memset(nested, '[', JSON_NESTED_LEVELS);
    memcpy(nested + JSON_NESTED_LEVELS, v->s.p, v->s.n);
    memset(nested + n - JSON_NESTED_LEVELS, ']', JSON_NESTED_LEVELS);
    if (value_decode(FORMAT_JSON, bytes_of(nested, n), a, &parsed, NULL) == 0 &&
        value_decode(FORMAT_JSON, v->s, a, &parsed, NULL) == 0)
        *v = parsed.type == VALUE_NULL ? VALUE_OF_STORED_JSON_NULL : parsed;
    return true;
}

// Converts a little-endian number to a string of bits. Without a length, it gets no leading zeros.
static bool convert_bits(struct value *v, int64_t length, struct arena *a)
{
    struct bytes b;

    if (v->type == VALUE_BOOL) { // the connectors send bit(1) as a boolean
        *v = value_text(v->b ? BYTES_LIT("1") : BYTES_LIT("0"));
        return true;
    }
    if (!connect_bytes(v, a, &b))
        return false;

    size_t n = 8 * b.n;
    while (n > 0 && (b.p[(n - 1) / 8] >> (n - 1) % 8 & 1) == 0)
        n--;
    if (length > (int64_t)n && length <= BITS_LENGTH_MAX)
        n = (size_t)length;

    uint8_t *bits = arena_alloc(a, n + 1);
    for (size_t i = 0; i < n; i++)
        bits[n - 1 - i] = i / 8 < b.n && (b.p[i / 8] >> i % 8 & 1) != 0 ? '1' : '0';
    *v = value_text(bytes_of(bits, n));
    return true;
}

// --- any type ---

// Tests for Java's name of an array object, which the PostgreSQL connector sends in place of each
// row of a multidimensional array of strings.
static bool is_java_array(const struct value *v)
{
    return v->type == VALUE_TEXT && bytes_starts(v->s, BYTES_LIT("[Ljava.")) &&
           memmem(v->s.p, v->s.n, ";@", 2) != NULL;
}

static void put_array_element(struct buf *out, struct bytes text)
{
    bool is_quoted = bytes_eq_nocase(text, "null");

    for (size_t i = 0; i < text.n; i++)
        is_quoted = is_quoted || text.p[i] <= ' ' || strchr("{},\"\\", text.p[i]) != NULL;
    buf_append_str(out, is_quoted ? "\"" : "");
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"' || text.p[i] == '\\')
            buf_append_byte(out, '\\');
        buf_append_byte(out, text.p[i]);
    }
    buf_append_str(out, is_quoted ? "\"" : "");
}

// Writes strings and nulls as PostgreSQL's text of an array, as in {1,"null",NULL}.
static struct value array_text(const struct value_object *elements, struct arena *a)
{
    struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < elements->n; i++) {
        buf_append_byte(&text, i == 0 ? '{' : ',');
        if (value_is_nil(&elements->values[i]))
            buf_append_str(&text, "NULL");
        else
            put_array_element(&text, elements->values[i].s);
    }
    buf_append_byte(&text, '}');
    return value_text(arena_move(a, &text));
}

// Converts a struct, a map or an array. An array with the JSON value null becomes a string, since
// null in a list stands for SQL's NULL.
static bool convert_members(const struct connect_type *t, struct value *v, struct arena *a)
{
    struct value_object from = connect_members(v, a), *to = arena_alloc(a, sizeof *to);
    bool is_array = value_is_array(v), has_json_null = false, ok = true;
    size_t used_max = a->used + CONNECT_CONVERTED_BYTES_MAX;

    if (t->kind == CONNECT_MAP && is_array) // the pairs of a map whose keys are not strings
        return true;
    if (t->kind == CONNECT_ARRAY ? !is_array : !value_is_object(v))
        return false;
    *to = (struct value_object){from.n, from.names,
                                arena_alloc(a, (from.n + 1) * sizeof *to->values)};
    for (size_t i = 0; i < from.n && ok; i++) {
        const struct connect_type *inner =
            t->kind == CONNECT_STRUCT ? connect_field(t, from.names[i], i) : t->element;

        to->values[i] = from.values[i];
        ok = inner != NULL && !is_java_array(&from.values[i]) &&
             connect_convert(inner, &to->values[i], a) && a->used <= used_max;
        if (value_is_json_null(&to->values[i])) {
            has_json_null = true;
            to->values[i] = VALUE_OF_NULL;
        }
    }
    *v = (struct value){.type = VALUE_OBJECT, .object = to};
    if (ok && is_array && has_json_null && t->element->kind == CONNECT_JSON) {
        *v = array_text(&from, a);
    } else if (is_array) {
        struct value_array *array = arena_alloc(a, sizeof *array);

        *array = (struct value_array){to->n, to->values};
        *v = (struct value){.type = VALUE_ARRAY, .array = array};
    }
    return ok;
}

bool connect_convert(const struct connect_type *t, struct value *v, struct arena *a)
{
    struct bytes b;

    if (value_is_nil(v) || t->kind == CONNECT_PLAIN)
        return true;
    switch (t->kind) {
    case CONNECT_FLOAT32:
    case CONNECT_FLOAT64:
        return convert_float(v, t->kind == CONNECT_FLOAT32, a);
    case CONNECT_BYTES:
        return connect_bytes(v, a, &b);
    case CONNECT_DECIMAL:
        return convert_decimal(v, v, t->parameter, a);
    case CONNECT_VARIABLE_DECIMAL:
        return convert_variable_decimal(v, a);
    case CONNECT_JSON:
        return convert_json(v, a);
    case CONNECT_BITS:
        return convert_bits(v, t->parameter, a);
    case CONNECT_POINT:
    case CONNECT_LINE:
    case CONNECT_CIRCLE:
    case CONNECT_GEOMETRY:
        return connect_convert_geometry(t->kind, v, a);
    case CONNECT_ARRAY:
    case CONNECT_MAP:
    case CONNECT_STRUCT:
        return convert_members(t, v, a);
    case CONNECT_DROPPED:
    case CONNECT_UNSUPPORTED:
        return false;
    default:
        return value_force(v, a, NULL) == 0 && connect_convert_time(t, v, a);
    }
}

bool connect_is_binary(const struct connect_type *t)
{
    return (t->kind == CONNECT_ARRAY ? t->element : t)->kind == CONNECT_BYTES;
}

// --- placeholders ---

// The forms that the placeholder takes, depending on the column's type and the connector's modes.
// An array of strings or bytes has one of them as its only element. An array of numbers has one
// element for each byte of the placeholder.
enum { AS_IS, AS_BASE64, AS_BASE64_URL, AS_HEX, AS_HSTORE_JSON, AS_UUID, FORMS };

struct debezium_placeholder {
    struct bytes forms[FORMS];
};

// Returns the name-based UUID (version 3) of the bytes, without a namespace.
static struct bytes uuid_of(struct bytes b, struct arena *a)
{
    char text[UUID_TEXT_SIZE];
    struct uuid id;
    MD5_CTX md5;

    MD5Init(&md5);
    MD5Update(&md5, b.p, b.n);
    MD5Final(id.b, &md5);
    id.b[6] = (id.b[6] & 0x0f) | 0x30;
    id.b[8] = (id.b[8] & 0x3f) | 0x80;
    uuid_text(id, text);
    return arena_copy(a, bytes_str(text));
}

const struct debezium_placeholder *connect_placeholder_parse(struct bytes setting, struct arena *a)
{
    struct debezium_placeholder *p = arena_zalloc(a, sizeof *p);
    struct bytes b = setting, prefix = BYTES_LIT("hex:");
    struct buf form = BUF_EMPTY;

    if (bytes_starts(setting, prefix)) {
        uint8_t *lower = memcpy(arena_alloc(a, setting.n), setting.p, setting.n);

        for (size_t i = 0; i < setting.n; i++)
            lower[i] |= lower[i] >= 'A' ? 0x20 : 0;
        if (!hex_decode(bytes_of(lower + prefix.n, setting.n - prefix.n), a, &b))
            return NULL;
    }
    if (b.n == 0)
        return NULL;
    p->forms[AS_IS] = b;
    base64_append(&form, b);
    p->forms[AS_BASE64] = arena_copy(a, buf_bytes(&form));
    for (size_t i = 0; i < form.n; i++)
        form.p[i] = form.p[i] == '+' ? '-' : form.p[i] == '/' ? '_' : form.p[i];
    p->forms[AS_BASE64_URL] = arena_move(a, &form);
    hex_append(b, &form);
    p->forms[AS_HEX] = arena_move(a, &form);
    for (int i = 0; i < 2; i++) {
        buf_append_byte(&form, i == 0 ? '{' : ':');
        json_write_text(b, &form);
    }
    buf_append_byte(&form, '}');
    p->forms[AS_HSTORE_JSON] = arena_move(a, &form);
    p->forms[AS_UUID] = uuid_of(b, a);
    return p;
}

static bool is_form(const struct debezium_placeholder *p, const struct value *v)
{
    for (int i = 0; i < FORMS && (v->type == VALUE_TEXT || v->type == VALUE_BYTES); i++)
        if (bytes_eq(v->s, p->forms[i]))
            return true;
    return false;
}

static bool is_byte(const struct connect_type *t, struct value v, uint8_t byte, struct arena *a)
{
    struct decimal d;

    if (t != NULL && t->kind == CONNECT_DECIMAL) {
        if (!connect_convert(t, &v, a))
            return false;
    } else if (v.type == VALUE_TEXT || (value_is_object(&v) && !convert_variable_decimal(&v, a))) {
        return false;
    }
    return value_decimal(&v, &d) == 0 && decimal_cmp(d, (struct decimal){(int8_t)byte, 0}) == 0;
}

bool connect_lacks_placeholder(const struct connect_type *t)
{
    if (t->kind != CONNECT_ARRAY)
        return t->kind == CONNECT_DECIMAL || t->kind == CONNECT_VARIABLE_DECIMAL ||
               t->kind == CONNECT_BITS;
    t = t->element;
    if (t->kind == CONNECT_PLAIN)
        return bytes_eq_str(t->name, "boolean") || bytes_eq_str(t->name, "int16");
    return t->kind != CONNECT_BYTES && t->kind != CONNECT_JSON && t->kind != CONNECT_DATE;
}

bool connect_is_placeholder(const struct debezium_placeholder *p, const struct connect_type *t,
                            const struct value *v, struct arena *a)
{
    struct bytes b = p->forms[AS_IS];

    if (!value_is_array(v) && !value_is_object(v))
        return is_form(p, v);

    struct value_object o = connect_members(v, a);
    if (o.n == 1 && is_form(p, &o.values[0]))
        return value_is_array(v) || bytes_eq(o.names[0], b);
    if (o.n != b.n || !value_is_array(v))
        return false;
    for (size_t i = 0; i < o.n; i++)
        if (!is_byte(t != NULL ? t->element : NULL, o.values[i], b.p[i], a))
            return false;
    return true;
}
