// SPDX-License-Identifier: Apache-2.0
//
// Values to MessagePack, each in its shortest form, so that equal values give equal bytes:
// composite keys are compared and partitioned by them. Decimals are text, except in FORMAT_STATE. A
// document that is MessagePack already is copied as it is. The heads are msgpack-c's business (its
// packer is inline code over a callback, and chooses the shortest form); reading is ours, in
// msgpack.c, because it must be lazy.
#include "runtime/record/fieldplan.h"

#include <msgpack/pack.h>

#include "runtime/base/endian.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/json_null.h"
#include "runtime/record/passthrough_token.h"

// Most pieces have a constant size, so that this becomes a test and a store. n is not 0.
static inline int append(void *arg, const char *p, size_t n)
{
    struct buf *out = arg;

    if (out->cap - out->n < n)
        buf_reserve(out, n);
    memcpy(out->p + out->n, p, n);
    out->n += n;
    return 0;
}

// The packer writes into `out` at once: it is no more than the pair that its calls want.
static msgpack_packer packer(struct buf *out)
{
    return (msgpack_packer){out, append};
}

static void put_int(struct buf *out, int64_t i)
{
    msgpack_packer p = packer(out);

    msgpack_pack_int64(&p, i);
}

static void put_float(struct buf *out, double f)
{
    msgpack_packer p = packer(out);

    msgpack_pack_double(&p, f);
}

static void put_text_head(struct buf *out, size_t n)
{
    msgpack_packer p = packer(out);

    msgpack_pack_str(&p, n);
}

void msgpack_put_text(struct buf *out, struct bytes text)
{
    put_text_head(out, text.n);
    if (text.n > 0)
        (void)append(out, (const char *)text.p, text.n);
}

static void put_bytes(struct buf *out, struct bytes bytes)
{
    msgpack_packer p = packer(out);

    msgpack_pack_bin(&p, bytes.n);
    buf_append_bytes(out, bytes);
}

static void put_decimal(struct buf *out, const struct value *v)
{
    msgpack_packer p = packer(out);

    msgpack_pack_ext(&p, MSGPACK_DECIMAL_BYTES + (v->high != 0 ? 8 : 0), MSGPACK_DECIMAL_TYPE);
    buf_append_byte(out, v->scale);
    buf_append_be64(out, (uint64_t)v->i);
    if (v->high != 0)
        buf_append_be64(out, (uint64_t)v->high);
}

void msgpack_put_container_head(struct buf *out, bool object, size_t n)
{
    msgpack_packer p = packer(out);

    if (object)
        msgpack_pack_map(&p, n);
    else
        msgpack_pack_array(&p, n);
}

static void put_escaped(struct buf *out, struct bytes token)
{
    put_text_head(out, json_unescape(token, NULL));
    buf_reserve(out, token.n);
    out->n += json_unescape(token, out->p + out->n);
}

static bool is_extension(uint8_t first)
{
    return (first >= 0xc7 && first <= 0xc9) || (first >= 0xd4 && first <= 0xd8);
}

static void put_token(struct buf *out, int8_t type, struct bytes token)
{
    msgpack_packer p = packer(out);

    msgpack_pack_ext(&p, token.n, type);
    buf_append_bytes(out, token);
}

// Writes the mark of a cleared field, followed by the content if the field is hidden.
static void put_cleared(struct buf *out, const struct value *v)
{
    struct bytes content = value_is_hidden(v) ? v->s : BYTES_LIT("");
    msgpack_packer p = packer(out);

    msgpack_pack_ext(&p, 1 + content.n, MSGPACK_CLEARED);
    buf_append_byte(out, value_is_hidden(v)       ? MSGPACK_MARK_HIDDEN
                         : value_clears_others(v) ? MSGPACK_MARK_OTHERS
                                                  : MSGPACK_MARK_FIELD);
    buf_append_bytes(out, content);
}

static bool read_unsigned(struct bytes token, uint64_t *u)
{
    *u = 0;
    for (size_t i = 0; i < token.n; i++) {
        unsigned digit = (unsigned)token.p[i] - '0';

        if (digit > 9 || __builtin_mul_overflow(*u, 10, u) || __builtin_add_overflow(*u, digit, u))
            return false;
    }
    return true;
}

// A JSON number that MessagePack has no number for goes out as text, as a decimal does.
static void put_json_number(struct buf *out, const struct value *v)
{
    msgpack_packer p = packer(out);
    struct value number = *v;
    bool decoded = json_force(&number, NULL, NULL) == 0; // numbers need no arena
    uint64_t u;

    if (decoded && number.type == VALUE_INT)
        put_int(out, number.i);
    else if (decoded && token_fits_float(v->s, number.f))
        put_float(out, number.f);
    else if (read_unsigned(v->s, &u))
        msgpack_pack_uint64(&p, u);
    else
        msgpack_put_text(out, v->s);
}

static int put_value(struct buf *out, enum format f, const struct value *v, int depth,
                     struct err *e);

static int put_lazy(struct buf *out, enum format f, const struct value *v, struct err *e)
{
    struct value x = *v;

    if (value_is_fault(v))
        return value_force(&x, NULL, e);
    if (token_is_typed(v) && f != FORMAT_STATE) {
        x = token_parts(v).written;
        return put_value(out, f, &x, 0, e);
    }
    if (token_is_typed(v))
        put_token(out, MSGPACK_TYPED_TOKEN, v->s);
    else if (v->format != FORMAT_JSON && f == FORMAT_STATE && is_extension(v->s.p[0]))
        put_token(out, MSGPACK_OWN_TOKEN, v->s); // bare, it could look like one of ours
    else if (v->format != FORMAT_JSON)
        buf_append_bytes(out, v->s);
    else if (f == FORMAT_STATE && !token_is_canonical(v))
        put_token(out, MSGPACK_JSON_TOKEN, v->s);
    else if (v->s.p[0] == '"')
        put_escaped(out, v->s);
    else
        put_json_number(out, v);
    return 0;
}

static bool is_left_out(enum format f, const struct value *member)
{
    return member->type == VALUE_MISSING && !(f == FORMAT_STATE && value_is_cleared(member));
}

static size_t members_written(enum format f, const struct value *v)
{
    bool all = f == FORMAT_STATE || v->type == VALUE_OBJECT;
    size_t n = all ? value_count(v) : value_count_present(v);

    for (size_t i = 0; v->type == VALUE_OBJECT && i < v->object->n; i++)
        n -= is_left_out(f, &v->object->values[i]);
    return n;
}

static void put_map_head(struct buf *out, size_t n)
{
    uint8_t head[5] = {VALUE_MAP_HEADER};

    store_be32(head + 1, (uint32_t)n);
    buf_append(out, head, sizeof head);
}

static inline int put_member(struct buf *out, enum format f, const struct value *name,
                             const struct value *value, int depth, struct err *e)
{
    if (is_left_out(f, value))
        return 0;
    if (name->type == VALUE_LAZY)
        put_escaped(out, name->s);
    else
        msgpack_put_text(out, name->s);
    if (!value_is_cleared(value))
        return put_value(out, f, value, depth + 1, e);
    put_cleared(out, value);
    return 0;
}

static int put_container(struct buf *out, enum format f, const struct value *v, int depth,
                         struct err *e)
{
    bool object = value_is_object(v);
    struct value_iter it;
    struct value name, value;
    int rc = 0;

    if (depth >= VALUE_DEPTH_MAX)
        return err_set(e, LEAT_ETYPE, "a value nested deeper than %d", VALUE_DEPTH_MAX);
    if (f == FORMAT_STATE && value_is_map(v))
        put_map_head(out, members_written(f, v));
    else
        msgpack_put_container_head(out, object, members_written(f, v));
    if (v->type == VALUE_OBJECT) { // a state that a function has changed needs no iterator
        for (size_t i = 0; i < v->object->n && rc == 0; i++) {
            name = value_text(v->object->names[i]);
            rc = put_member(out, f, &name, &v->object->values[i], depth, e);
        }
        return rc;
    }
    value_iter_init(&it, v, NULL);
    while ((rc = value_iter_raw(&it, &name, &value)) == 1) {
        rc = object ? put_member(out, f, &name, &value, depth, e)
                    : put_value(out, f, &value, depth + 1, e);
        if (rc != 0)
            return rc;
    }
    return rc;
}

static int put_value(struct buf *out, enum format f, const struct value *v, int depth,
                     struct err *e)
{
    char text[DECIMAL_TEXT_SIZE];

    switch ((enum value_type)v->type) {
    case VALUE_MISSING:
    case VALUE_NULL:
        if (f == FORMAT_STATE && value_is_json_null(v))
            put_token(out, MSGPACK_JSON_TOKEN, BYTES_LIT("null"));
        else
            buf_append_byte(out, 0xc0);
        return 0;
    case VALUE_BOOL:
        buf_append_byte(out, v->b ? 0xc3 : 0xc2);
        return 0;
    case VALUE_INT:
        put_int(out, v->i);
        return 0;
    case VALUE_FLOAT:
        put_float(out, v->f);
        return 0;
    case VALUE_DECIMAL:
        if (f == FORMAT_STATE) {
            put_decimal(out, v);
            return 0;
        }
        msgpack_put_text(out, bytes_of(text, decimal_format(value_as_decimal(v), text)));
        return 0;
    case VALUE_TEXT:
        if (bytes_is_utf8(v->s))
            msgpack_put_text(out, v->s);
        else
            put_bytes(out, v->s);
        return 0;
    case VALUE_BYTES:
        put_bytes(out, v->s);
        return 0;
    case VALUE_LAZY:
        return put_lazy(out, f, v, e);
    case VALUE_DOC_ARRAY:
    case VALUE_DOC_OBJECT:
        if (v->format == f && depth == 0) { // deeper: walked, so that the depth counts
            buf_append_bytes(out, v->s);
            return 0;
        }
        return put_container(out, f, v, depth, e);
    case VALUE_ARRAY:
    case VALUE_OBJECT:
        return put_container(out, f, v, depth, e);
    }
    UNREACHABLE("every type is written");
}

int value_write_msgpack(const struct value *v, struct buf *out, struct err *e)
{
    return put_value(out, FORMAT_MSGPACK, v, 0, e);
}

static int put_key_part(struct buf *out, const struct value *v, int depth, struct err *e)
{
    struct value x = token_decoded(v), name;
    struct value_iter it;
    int rc;

    if (x.type == VALUE_LAZY && x.format == FORMAT_MSGPACK && value_force(&x, NULL, NULL) != 0)
        x = token_decoded(v);
    if (!value_is_array(v) || depth >= VALUE_DEPTH_MAX)
        return put_value(out, FORMAT_MSGPACK, &x, depth, e);
    msgpack_put_container_head(out, false, value_count(v));
    value_iter_init(&it, v, NULL);
    while ((rc = value_iter_raw(&it, &name, &x)) == 1) {
        rc = put_key_part(out, &x, depth + 1, e);
        if (rc != 0)
            break;
    }
    return rc;
}

int msgpack_write_key(const struct value *v, struct buf *out, struct err *e)
{
    if (v->type == VALUE_DOC_ARRAY && v->format == FORMAT_MSGPACK)
        return value_write_msgpack(v, out, e);
    return put_key_part(out, v, 0, e);
}

int value_write_state(const struct value *v, struct buf *out, struct err *e)
{
    return put_value(out, FORMAT_STATE, v, 0, e);
}

int value_write_state_at(const struct value *v, int depth, struct buf *out, struct err *e)
{
    return put_value(out, FORMAT_STATE, v, depth, e);
}
