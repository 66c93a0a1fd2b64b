// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/pack.h"

#include "runtime/base/endian.h"
#include "runtime/base/varint.h"
#include "runtime/record/json_null.h"
#include "runtime/record/passthrough_token.h"

enum { STORED_FORMAT_STATE = 4 }; // the number that FORMAT_STATE has in job files
enum { STORED_TOKEN = 64 };       // the type of a token in job files

void pack_u8(struct buf *out, uint8_t v)
{
    buf_append_byte(out, v);
}

void pack_i64(struct buf *out, int64_t v)
{
    buf_append_be64(out, (uint64_t)v);
}

void pack_int(struct buf *out, int64_t v)
{
    uint8_t b[VARINT64_MAX];

    buf_append(out, b, varint_put_z64(b, v));
}

void pack_f64(struct buf *out, double v)
{
    uint64_t bits;

    memcpy(&bits, &v, sizeof(bits));
    buf_append_be64(out, bits);
}

void pack_run(struct buf *out, struct bytes s)
{
    ASSERT(s.n <= UINT32_MAX);
    pack_int(out, (int64_t)s.n);
    buf_append_bytes(out, s);
}

// Writes the document in place, and then moves it to make room for its length.
static int pack_built(struct buf *out, const struct value *v, struct err *e)
{
    uint8_t head[2 + VARINT64_MAX] = {v->type == VALUE_OBJECT ? VALUE_DOC_OBJECT : VALUE_DOC_ARRAY,
                                      STORED_FORMAT_STATE};
    size_t start = out->n;
    int rc = value_write_state(v, out, e);

    if (rc != 0) {
        out->n = start;
        return rc;
    }
    size_t n = out->n - start, n_head = 2 + varint_put_z64(head + 2, (int64_t)n);

    ASSERT(n <= UINT32_MAX);
    buf_reserve(out, n_head);
    memmove(out->p + start + n_head, out->p + start, n);
    memcpy(out->p + start, head, n_head);
    out->n += n_head;
    return 0;
}

static int pack_token(struct buf *out, const struct value *v, struct err *e)
{
    struct buf stored = BUF_EMPTY;
    struct value number = *v;
    int rc;

    if (token_is_canonical(v) && v->s.p[0] != '"' && value_force(&number, NULL, NULL) == 0)
        return pack_value(out, &number, e);
    rc = value_write_state(v, &stored, e);
    if (rc == 0) {
        pack_u8(out, STORED_TOKEN);
        pack_run(out, buf_bytes(&stored));
    }
    buf_deinit(&stored);
    return rc;
}

enum { SCALE_HAS_HIGH = 128 };

void pack_scale(struct buf *out, uint8_t scale, int64_t high)
{
    pack_u8(out, high != 0 ? scale | SCALE_HAS_HIGH : scale);
    if (high != 0)
        pack_int(out, high);
}

int pack_value(struct buf *out, const struct value *v, struct err *e)
{
    if (v->type == VALUE_LAZY || value_is_json_null(v))
        return pack_token(out, v, e);
    if (v->type == VALUE_OBJECT || v->type == VALUE_ARRAY)
        return pack_built(out, v, e);
    pack_u8(out, v->type);
    switch ((enum value_type)v->type) {
    case VALUE_MISSING:
    case VALUE_NULL:
        return 0;
    case VALUE_BOOL:
        pack_u8(out, v->b);
        return 0;
    case VALUE_INT:
        pack_int(out, v->i);
        return 0;
    case VALUE_FLOAT:
        pack_f64(out, v->f);
        return 0;
    case VALUE_DECIMAL:
        pack_scale(out, v->scale, v->high);
        pack_int(out, v->i);
        return 0;
    case VALUE_TEXT:
    case VALUE_BYTES:
        pack_run(out, v->s);
        return 0;
    case VALUE_DOC_ARRAY:
    case VALUE_DOC_OBJECT:
        pack_u8(out, v->format == FORMAT_STATE ? STORED_FORMAT_STATE : v->format);
        pack_run(out, v->s);
        return 0;
    case VALUE_ARRAY:
    case VALUE_OBJECT:
    case VALUE_LAZY:
        break;
    }
    UNREACHABLE("these are packed above");
}

int unpack_u8(struct bytes *in, uint8_t *v)
{
    if (in->n < 1)
        return LEAT_ECORRUPT;
    *v = in->p[0];
    *in = bytes_of(in->p + 1, in->n - 1);
    return 0;
}

int unpack_u32(struct bytes *in, uint32_t *v)
{
    if (in->n < 4)
        return LEAT_ECORRUPT;
    *v = load_be32(in->p);
    *in = bytes_of(in->p + 4, in->n - 4);
    return 0;
}

int unpack_i64(struct bytes *in, int64_t *v)
{
    if (in->n < 8)
        return LEAT_ECORRUPT;
    *v = (int64_t)load_be64(in->p);
    *in = bytes_of(in->p + 8, in->n - 8);
    return 0;
}

int unpack_int(struct bytes *in, int64_t *v)
{
    size_t n = varint_z64(*in, v);

    if (n == 0)
        return LEAT_ECORRUPT;
    *in = bytes_of(in->p + n, in->n - n);
    return 0;
}

int unpack_f64(struct bytes *in, double *v)
{
    int64_t bits;
    int rc = unpack_i64(in, &bits);

    if (rc == 0)
        memcpy(v, &bits, sizeof(bits));
    return rc;
}

int unpack_run(struct bytes *in, struct bytes *s)
{
    int64_t n;
    int rc = unpack_int(in, &n);

    if (rc < 0 || n < 0 || (uint64_t)n > in->n)
        return LEAT_ECORRUPT;
    *s = bytes_of(in->p, (size_t)n);
    *in = bytes_of(in->p + n, in->n - (size_t)n);
    return 0;
}

static int unpack_bool(struct bytes *in, struct value *v)
{
    uint8_t b;
    int rc = unpack_u8(in, &b);

    if (rc == 0 && b > 1)
        return LEAT_ECORRUPT;
    v->b = rc == 0 && b == 1;
    return rc;
}

void pack_headers(struct buf *out, const struct event *ev)
{
    for (size_t i = 0; i < ev->n_headers; i++) {
        pack_run(out, ev->headers[i].name);
        pack_u8(out, !bytes_is_null(ev->headers[i].value));
        pack_run(out, ev->headers[i].value);
    }
}

static int unpack_header(struct bytes *in, struct header *h)
{
    uint8_t has_value;

    if (unpack_run(in, &h->name) != 0 || unpack_u8(in, &has_value) != 0 ||
        unpack_run(in, &h->value) != 0)
        return LEAT_ECORRUPT;
    if (!has_value)
        h->value = BYTES_NULL;
    return 0;
}

int unpack_headers(struct bytes in, struct event *ev, struct arena *a)
{
    struct header *headers, h;
    size_t n = 0;

    for (struct bytes rest = in; rest.n > 0; n++)
        if (unpack_header(&rest, &h) != 0)
            return LEAT_ECORRUPT;
    if (n == 0)
        return 0;
    in = arena_copy(a, in);
    headers = arena_alloc(a, n * sizeof *headers);
    for (size_t i = 0; i < n; i++)
        if (unpack_header(&in, &headers[i]) != 0)
            UNREACHABLE("they were read before");
    ev->headers = headers;
    ev->n_headers = n;
    return 0;
}

static int unpack_token(struct bytes *in, struct value *v)
{
    struct bytes stored;

    if (unpack_run(in, &stored) != 0 || value_decode(FORMAT_STATE, stored, NULL, v, NULL) != 0)
        return LEAT_ECORRUPT;
    return 0;
}

int unpack_scale(struct bytes *in, uint8_t *scale, int64_t *high)
{
    int rc = unpack_u8(in, scale);

    *high = 0;
    if (rc == 0 && *scale >= SCALE_HAS_HIGH) {
        *scale -= SCALE_HAS_HIGH;
        rc = unpack_int(in, high);
    }
    return rc < 0 || *scale > DECIMAL_DIGITS_MAX ? LEAT_ECORRUPT : 0;
}

int unpack_value(struct bytes *in, struct value *v)
{
    uint8_t type;
    int rc = unpack_u8(in, &type);

    if (rc < 0)
        return rc;
    *v = (struct value){.type = type};
    switch (type) {
    case VALUE_MISSING:
    case VALUE_NULL:
        return 0;
    case VALUE_BOOL:
        return unpack_bool(in, v);
    case VALUE_INT:
        return unpack_int(in, &v->i);
    case VALUE_FLOAT:
        return unpack_f64(in, &v->f);
    case VALUE_DECIMAL:
        rc = unpack_scale(in, &v->scale, &v->high);
        return rc < 0 ? rc : unpack_int(in, &v->i);
    case VALUE_TEXT:
    case VALUE_BYTES:
        return unpack_run(in, &v->s);
    case VALUE_DOC_ARRAY:
    case VALUE_DOC_OBJECT:
        rc = unpack_u8(in, &v->format);
        if (rc < 0 || (v->format > FORMAT_MSGPACK && v->format != STORED_FORMAT_STATE))
            return LEAT_ECORRUPT;
        if (v->format == STORED_FORMAT_STATE)
            v->format = FORMAT_STATE;
        return unpack_run(in, &v->s);
    case STORED_TOKEN:
        return unpack_token(in, v);
    default:
        return LEAT_ECORRUPT;
    }
}
