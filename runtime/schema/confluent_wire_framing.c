// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/confluent_wire_framing.h"

#include "runtime/base/endian.h"
#include "runtime/base/varint.h"
#include "runtime/schema/protobuf/protobuf.h"

enum { MAGIC_ID = 0, MAGIC_GUID = 1, GUID_HEADER_BYTES = 1 + sizeof(struct uuid) };

struct bytes framing_header(const struct header *headers, size_t n, const char *name)
{
    while (n-- > 0)
        if (bytes_eq_str(headers[n].name, name))
            return headers[n].value;
    return BYTES_NULL;
}

static int read_header(struct bytes header, struct framing *out, struct err *e)
{
    if (header.n >= GUID_HEADER_BYTES && header.p[0] == MAGIC_GUID) {
        out->by_guid = true;
        memcpy(out->guid.b, header.p + 1, sizeof out->guid.b);
        out->header_rest = bytes_of(header.p + GUID_HEADER_BYTES, header.n - GUID_HEADER_BYTES);
        return 0;
    }
    if (header.n < FRAMING_BYTES || header.p[0] != MAGIC_ID)
        return err_set(e, LEAT_EDECODE, "the schema id header contains neither an id nor a guid");
    out->id = (int32_t)load_be32(header.p + 1);
    out->header_rest = bytes_of(header.p + FRAMING_BYTES, header.n - FRAMING_BYTES);
    return 0;
}

int framing_read(struct bytes value, struct bytes header, struct framing *out, struct err *e)
{
    *out = (struct framing){.payload = value};
    if (!bytes_is_null(header))
        return read_header(header, out, e);
    if (value.n > 0 && (value.p[0] == '{' || value.p[0] == '['))
        return err_set(e, LEAT_EDECODE,
                       "it has no schema id and looks like plain JSON: send it with a registry's "
                       "serializer, or with leat produce --schema");
    if (value.n < FRAMING_BYTES || value.p[0] != MAGIC_ID)
        return err_set(e, LEAT_EDECODE,
                       "it has no schema id: it must start with a zero byte and a 4-byte id");
    out->id = (int32_t)load_be32(value.p + 1);
    out->payload = bytes_of(value.p + FRAMING_BYTES, value.n - FRAMING_BYTES);
    return 0;
}

void framing_put(struct buf *out, int32_t id)
{
    buf_append_byte(out, MAGIC_ID);
    buf_append_be32(out, (uint32_t)id);
}

static bool take_index(struct bytes *in, uint32_t *index)
{
    int32_t v = 0;
    size_t n = varint_z32_short(*in, &v);

    if (n == 0 || v < 0)
        return false;
    *index = (uint32_t)v;
    *in = bytes_of(in->p + n, in->n - n);
    return true;
}

int framing_take_indexes(struct bytes *in, struct message_indexes *out, struct err *e)
{
    uint32_t n = 0;
    bool ok = take_index(in, &n) && n <= FRAMING_INDEXES_MAX;

    out->path[0] = 0;
    out->n = n > 0 ? n : 1;
    for (uint32_t i = 0; ok && i < n; i++)
        ok = take_index(in, &out->path[i]);
    return ok ? 0
              : err_set(e, LEAT_EDECODE,
                        "the id is not followed by valid message indexes: send the record with a "
                        "registry's Protobuf serializer");
}

struct bytes framing_prefixed_payload(const struct framing *f, bool has_indexes, struct arena *a)
{
    struct bytes rest = f->header_rest;
    struct message_indexes indexes;
    struct buf b = BUF_EMPTY;

    if (!has_indexes || bytes_is_null(rest))
        return f->payload;
    if (rest.n == 0)
        buf_append_byte(&b, 0); // a header without indexes means the first message
    else if (framing_take_indexes(&rest, &indexes, NULL) == 0)
        buf_append(&b, f->header_rest.p, f->header_rest.n - rest.n);
    else
        buf_append_byte(&b, 1); // a negative count, which the decoder reports
    buf_append_bytes(&b, f->payload);
    return arena_move(a, &b);
}

static void put_index(struct buf *out, size_t index)
{
    uint8_t b[VARINT32_MAX];

    buf_append(out, b, varint_put_z32(b, (int32_t)index));
}

void schema_put_prefix(const struct schema *s, int32_t id, struct buf *out)
{
    framing_put(out, id);
    if (s->source.kind != SCHEMA_PROTOBUF)
        return;

    const struct pb_message *m = pb_schema_of(s)->message;
    size_t n = m == NULL || (m->n_path == 1 && m->path[0] == 0) ? 0 : m->n_path;
    put_index(out, n);
    for (size_t i = 0; i < n; i++)
        put_index(out, m->path[i]);
}
