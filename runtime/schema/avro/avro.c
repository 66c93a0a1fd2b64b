// SPDX-License-Identifier: Apache-2.0
//
// Shared Avro helpers (names, type promotion, primitive encoding) and Avro's schema_ops.
#include "runtime/schema/avro/avro.h"

#include <endian.h>

#include "runtime/base/varint.h"
#include "runtime/schema/avro/avro_resolution_program.h"

enum { DESCRIBED_DEPTH_MAX = 4, DESCRIBED_BYTES_MAX = 1000 };

// For the schema "bytes", Confluent's serializers omit Avro's length: the record's length gives it.
static int write_record(const struct schema *s, const struct value *v,
                        const struct schema_writing *how, struct buf *out, struct err *e)
{
    size_t at = out->n;
    int64_t length;
    int rc = avro_write(s, v, how, out, e);

    if (rc != 0 || avro_of(s)->root->kind != AVRO_BYTES)
        return rc;
    size_t n = varint_z64(bytes_of(out->p + at, out->n - at), &length);
    ASSERT(n > 0 && (size_t)length == out->n - at - n);
    memmove(out->p + at, out->p + at + n, (size_t)length);
    out->n -= n;
    return 0;
}

static int scan_record(const void *program, struct bytes payload, struct arena *a, struct view *v,
                       struct err *e)
{
    struct buf b = BUF_EMPTY;

    if (!((const struct avro_program *)program)->is_bytes)
        return avro_scan(program, payload, a, v, e);
    avro_put_long(&b, (int64_t)payload.n);
    buf_append_bytes(&b, payload);
    return avro_scan(program, arena_move(a, &b), a, v, e);
}

const struct schema_ops avro_ops = {
    .parse = avro_parse,
    .of_type = avro_of_type,
    .print = avro_print,
    .reads = avro_reads,
    .write = write_record,
    .compile = avro_compile,
    .scan = scan_record,
};

const char *const avro_kind_names[AVRO_KINDS] = {
    "null",   "boolean", "int",  "long",  "float", "double", "bytes",
    "string", "record",  "enum", "fixed", "array", "map",    "union",
};

int avro_find(const struct avro *t, struct bytes name)
{
    ASSERT(t->kind == AVRO_RECORD || t->kind == AVRO_ENUM);
    return (int)*name_index_slot(&t->index, t->names, name) - 1;
}

// Accepts all non-ASCII characters, because Avro's Java library accepts any Unicode letter.
bool avro_is_name(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];
        bool letter = ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_' || c >= 0x80;

        if (!letter && (i == 0 || c < '0' || c > '9'))
            return false;
    }
    return name.n > 0;
}

bool avro_names_match(const struct avro *reader, const struct avro *writer)
{
    for (size_t i = 0; i < reader->n_aliases; i++)
        if (bytes_eq(reader->aliases[i], writer->full))
            return true;
    return bytes_eq(reader->name, writer->name);
}

bool avro_promotes(enum avro_kind writer, enum avro_kind reader)
{
    if (writer >= AVRO_INT && writer <= AVRO_DOUBLE)
        return reader > writer && reader <= AVRO_DOUBLE;
    return (writer == AVRO_BYTES && reader == AVRO_STRING) ||
           (writer == AVRO_STRING && reader == AVRO_BYTES);
}

// Appends a description of `t`. Omits further union branches once `out` has `end` bytes.
static void describe(const struct avro *t, int depth, size_t end, struct buf *out)
{
    if (avro_is_named(t)) {
        buf_append_bytes(out, t->name);
    } else if (t->kind == AVRO_UNION) {
        size_t i = 0;

        for (; i < t->n && out->n < end; i++) {
            buf_append_str(out, i > 0 ? "|" : "");
            describe(t->branches[i], depth, end, out);
        }
        buf_append_str(out, t->n == 0 ? "an empty union" : i < t->n ? "|…" : "");
    } else {
        buf_append_str(out, avro_kind_names[t->kind]);
    }
    if (t->element == NULL || depth == DESCRIBED_DEPTH_MAX)
        return;
    buf_append_byte(out, '<');
    describe(t->element, depth + 1, end, out);
    buf_append_byte(out, '>');
}

void avro_describe(const struct avro *t, struct buf *out)
{
    describe(t, 0, out->n + DESCRIBED_BYTES_MAX, out);
}

void avro_put_long(struct buf *out, int64_t v)
{
    buf_reserve(out, VARINT64_MAX);
    out->n += varint_put_z64(out->p + out->n, v);
}

void avro_put_real(struct buf *out, enum avro_kind kind, double v)
{
    uint64_t wide;
    uint32_t narrow;

    if (kind == AVRO_DOUBLE) {
        memcpy(&wide, &v, sizeof wide);
        wide = htole64(wide);
        buf_append(out, &wide, sizeof wide);
        return;
    }
    float f = (float)v;
    memcpy(&narrow, &f, sizeof narrow);
    narrow = htole32(narrow);
    buf_append(out, &narrow, sizeof narrow);
}
