// SPDX-License-Identifier: Apache-2.0
//
// Values to JSON. A document that is JSON already is copied as it is, spaces and order included;
// everything else is written without spaces. What JSON cannot say is said by convention: bytes, and
// text that is not UTF-8, as base64; decimals as text. Fails on numbers that are not finite and on
// nesting that no reader of ours would accept.
#include "runtime/record/fieldplan.h"

#include <math.h>
#include <stdio.h>

#include "runtime/base/base64.h"
#include "runtime/base/endian.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/record/json_null.h"
#include "runtime/record/passthrough_token.h"

static void write_escape(uint8_t c, struct buf *out)
{
    static const char short_names[] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f',
                                       ['\r'] = 'r', ['"'] = '"',  ['\\'] = '\\'};

    buf_append_byte(out, '\\');
    if (c < sizeof short_names && short_names[c] != 0)
        buf_append_byte(out, (uint8_t)short_names[c]);
    else
        buf_printf(out, "u%04x", c);
}

static bool is_plain(uint8_t c)
{
    return c >= 0x20 && c < 0x80 && c != '"' && c != '\\';
}

// Whether all of eight bytes are ASCII that needs no escape. A subtraction sets the high bit of the
// first byte that is smaller than what is taken from it.
static bool are_plain(uint64_t w)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);

    w |= (w - ones * 0x20) | ((w ^ ones * '"') - ones) | ((w ^ ones * '\\') - ones);
    return (w & ones * 0x80) == 0;
}

// Returns up to eight bytes as a word, whose other bytes are 0.
static inline uint64_t load_word(const uint8_t *p, size_t n)
{
    uint64_t w = 0;

    memcpy(&w, p, n);
    return w;
}

// Copies and tests the bytes by words, of which the last overlaps the one before it.
static inline bool copy_plain(uint8_t *to, const uint8_t *p, size_t n)
{
    if (n >= 8) {
        for (size_t i = 0; i < n - 8; i += 8) {
            if (!are_plain(load_word(p + i, 8)))
                return false;
            memcpy(to + i, p + i, 8);
        }
        memcpy(to + n - 8, p + n - 8, 8);
        return are_plain(load_word(p + n - 8, 8));
    }
    if (n >= 4) {
        memcpy(to, p, 4);
        memcpy(to + n - 4, p + n - 4, 4);
        return are_plain(load_word(p, 4) | load_word(p + n - 4, 4) << 32);
    }
    for (size_t i = 0; i < n; i++) {
        if (!is_plain(p[i]))
            return false;
        to[i] = p[i];
    }
    return true;
}

// Writes ASCII text that needs no escape. For other text it writes nothing, and returns false.
static inline bool write_plain_text(struct bytes text, struct buf *out)
{
    buf_reserve(out, text.n + 2);

    uint8_t *to = out->p + out->n;
    if (!copy_plain(to + 1, text.p, text.n))
        return false;
    to[0] = to[text.n + 1] = '"';
    out->n += text.n + 2;
    return true;
}

static void write_escaped_text(struct bytes text, struct buf *out)
{
    size_t first = 0, i = 0;

    buf_append_byte(out, '"');
    while (i < text.n) {
        uint8_t c = text.p[i];
        if (text.n - i >= 8 && are_plain(load_word(text.p + i, 8))) {
            i += 8;
            continue;
        }
        if (is_plain(c)) {
            i++;
            continue;
        }
        if (c >= 0x80) {
            size_t n = c < 0xe0 ? 2 : c < 0xf0 ? 3 : 4;
            if (n <= text.n - i && bytes_is_utf8(bytes_of(text.p + i, n))) {
                i += n;
                continue;
            }
        }
        buf_append(out, text.p + first, i - first);
        if (c >= 0x80)
            buf_append_str(out, "\xef\xbf\xbd"); // U+FFFD
        else
            write_escape(c, out);
        first = ++i;
    }
    buf_append(out, text.p + first, text.n - first);
    buf_append_byte(out, '"');
}

void json_write_text(struct bytes text, struct buf *out)
{
    if (!write_plain_text(text, out))
        write_escaped_text(text, out);
}

static void write_base64(struct bytes b, struct buf *out)
{
    buf_append_byte(out, '"');
    base64_append(out, b);
    buf_append_byte(out, '"');
}

struct writer {
    struct buf *out;
    struct err *e;
};

static int write_value(const struct writer *w, const struct value *v, int depth);

static void write_name(const struct writer *w, const struct value *name)
{
    if (name->type == VALUE_LAZY)
        buf_append_bytes(w->out, name->s); // escaped already
    else
        json_write_text(name->s, w->out);
    buf_append_byte(w->out, ':');
}

static int write_built_object(const struct writer *w, const struct value_object *o, int depth)
{
    bool any = false;
    int rc = 0;

    buf_append_byte(w->out, '{');
    for (size_t i = 0; i < o->n && rc == 0; i++) {
        if (o->values[i].type == VALUE_MISSING)
            continue;
        if (any)
            buf_append_byte(w->out, ',');
        any = true;
        json_write_text(o->names[i], w->out);
        buf_append_byte(w->out, ':');
        rc = write_value(w, &o->values[i], depth + 1);
    }
    if (rc == 0)
        buf_append_byte(w->out, '}');
    return rc;
}

static int write_container(const struct writer *w, const struct value *v, int depth)
{
    bool object = value_is_object(v), any = false;
    struct value_iter it;
    struct value name, value;
    int rc;

    if (depth >= VALUE_DEPTH_MAX)
        return err_set(w->e, LEAT_ETYPE, "a value nested deeper than %d", VALUE_DEPTH_MAX);
    if (v->type == VALUE_OBJECT)
        return write_built_object(w, v->object, depth);
    buf_append_byte(w->out, object ? '{' : '[');
    value_iter_init(&it, v, NULL);
    while ((rc = value_iter_raw(&it, &name, &value)) == 1) {
        if (object && value.type == VALUE_MISSING)
            continue;
        if (any)
            buf_append_byte(w->out, ',');
        any = true;
        if (object)
            write_name(w, &name);
        rc = write_value(w, &value, depth + 1);
        if (rc != 0)
            return rc;
    }
    buf_append_byte(w->out, object ? '}' : ']');
    return rc;
}

static int write_number(const struct writer *w, const struct value *v)
{
    char text[NUMBER_TEXT_SIZE];
    size_t n;

    if (v->type == VALUE_INT)
        n = number_format_int(v->i, text);
    else if (isfinite(v->f))
        n = number_format_float(v->f, text);
    else
        return err_set(w->e, LEAT_ENUMBER, "JSON cannot represent a number that is not finite");
    buf_append(w->out, text, n);
    return 0;
}

static int write_lazy(const struct writer *w, const struct value *v)
{
    struct value copy = *v;
    int rc;

    if (v->format == FORMAT_JSON) {
        buf_append_bytes(w->out, v->s);
        return 0;
    }
    if (token_is_typed(v)) {
        copy = token_parts(v).written;
        return write_value(w, &copy, 0);
    }
    if (v->format == FORMAT_MSGPACK && v->s.p[0] == 0xcf) { // an integer above int64
        buf_printf(w->out, "%llu", (unsigned long long)load_be64(v->s.p + 1));
        return 0;
    }
    rc = value_force(&copy, NULL, w->e);
    return rc != 0 ? rc : write_value(w, &copy, 0);
}

static int write_value(const struct writer *w, const struct value *v, int depth)
{
    char text[DECIMAL_TEXT_SIZE];

    switch ((enum value_type)v->type) {
    case VALUE_MISSING:
        buf_append_str(w->out, "null");
        return 0;
    case VALUE_NULL:
        buf_append_str(w->out, (v->flags & VALUE_IS_STORED_NULL) != 0 ? JSON_NULL_TEXT : "null");
        return 0;
    case VALUE_BOOL:
        buf_append_str(w->out, v->b ? "true" : "false");
        return 0;
    case VALUE_INT:
    case VALUE_FLOAT:
        return write_number(w, v);
    case VALUE_DECIMAL:
        decimal_format(value_as_decimal(v), text);
        json_write_text(bytes_str(text), w->out);
        return 0;
    case VALUE_TEXT:
        if (write_plain_text(v->s, w->out))
            return 0;
        if (bytes_is_utf8(v->s))
            write_escaped_text(v->s, w->out);
        else
            write_base64(v->s, w->out);
        return 0;
    case VALUE_BYTES:
        write_base64(v->s, w->out);
        return 0;
    case VALUE_LAZY:
        return write_lazy(w, v);
    case VALUE_DOC_ARRAY:
    case VALUE_DOC_OBJECT:
        if (v->format == FORMAT_JSON && depth + json_depth(v->s) <= VALUE_DEPTH_MAX) {
            buf_append_bytes(w->out, v->s);
            return 0;
        }
        return write_container(w, v, depth);
    case VALUE_ARRAY:
    case VALUE_OBJECT:
        return write_container(w, v, depth);
    }
    UNREACHABLE("every type is written");
}

int value_write_json(const struct value *v, struct buf *out, struct err *e)
{
    return write_value(&(struct writer){out, e}, v, 0);
}
