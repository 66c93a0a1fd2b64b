// SPDX-License-Identifier: Apache-2.0
//
// Building record batches. The buffer starts with room for the header; records are encoded after it
// as they come, and finish compresses them, fills the header in and takes the CRC:
//
//   buf:     [61 bytes of header][record][record]...          without a codec this is the batch
//   packed:  [61 bytes of header][compressed records]         with one
//
// The bytes depend on the calls alone (no clock, no randomness, base offset 0, leader epoch -1), so
// that a batch built twice from the same rows carries the same CRC: jobs' outboxes rest on that.
#include "runtime/record/batch.h"

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/limits.h"
#include "runtime/base/varint.h"
#include "runtime/record/compaction_batch_rewrite.h"

static const struct batch_header fresh = {
    .leader_epoch = -1,
    .magic = 2,
    .last_offset_delta = -1,
    .producer_id = -1,
    .producer_epoch = -1,
    .base_sequence = -1,
};

// Each record has an offset of its own, and the buffer has room for the header once there is a
// record.
static bool builder_is_sound(const struct batch_builder *b)
{
    return b->h.last_offset_delta >= b->h.n_records - 1 &&
           b->h.base_timestamp <= b->h.max_timestamp &&
           (b->h.n_records == 0 ? b->buf.n == 0 : b->buf.n > BATCH_HEADER_BYTES);
}

void batch_builder_init(struct batch_builder *b)
{
    *b = (struct batch_builder){.h = fresh};
}

void batch_builder_deinit(struct batch_builder *b)
{
    buf_deinit(&b->buf);
    buf_deinit(&b->packed);
}

void batch_builder_reset(struct batch_builder *b)
{
    buf_clear(&b->buf);
    buf_clear(&b->packed);
    b->h = fresh;
    DEBUG_ASSERT(builder_is_sound(b));
}

void batch_builder_producer(struct batch_builder *b, int64_t id, int16_t epoch,
                            int32_t base_sequence)
{
    b->h.producer_id = id;
    b->h.producer_epoch = epoch;
    b->h.base_sequence = base_sequence;
}

bool batch_builder_place(struct batch_builder *b, int64_t offset, int32_t leader_epoch)
{
    if (b->h.n_records == 0) {
        b->h.base_offset = offset;
        b->h.leader_epoch = leader_epoch;
    }
    ASSERT(offset > batch_last_offset(&b->h));
    if (leader_epoch != b->h.leader_epoch || offset - b->h.base_offset >= INT32_MAX)
        return false;
    b->h.last_offset_delta = (int32_t)(offset - b->h.base_offset) - 1;
    return true;
}

// Most numbers of a record take one or two bytes, which need no call.
static inline size_t size_z64(int64_t v)
{
    return v >= -64 && v < 64 ? 1 : v >= 0 && v < 8192 ? 2 : varint_size_z64(v);
}

static inline uint8_t *write_z64(uint8_t *p, int64_t v)
{
    if (v < 0 || v >= 8192)
        return p + varint_put_z64(p, v);
    p[0] = (uint8_t)(v << 1 | (v >= 64) << 7);
    p[1] = (uint8_t)(v >> 6);
    return p + 1 + (v >= 64);
}

// Needs room for VARINT64_MAX more bytes, as write_z64 does.
static inline uint8_t *write_bytes(uint8_t *p, struct bytes s)
{
    p = write_z64(p, bytes_is_null(s) ? -1 : (int64_t)s.n);
    if (s.n > 0)
        memcpy(p, s.p, s.n);
    return p + s.n;
}

static size_t size_bytes(struct bytes s)
{
    return size_z64(bytes_is_null(s) ? -1 : (int64_t)s.n) + s.n;
}

static void put_bytes(struct buf *b, struct bytes s)
{
    buf_reserve(b, VARINT64_MAX + s.n);
    b->n = (size_t)(write_bytes(b->p + b->n, s) - b->p);
}

// Everything of a record up to its headers, whose encoded size is known.
static inline void put_fields(struct batch_builder *b, const struct batch_record *r,
                              size_t headers_bytes)
{
    int64_t time_delta = (int64_t)((uint64_t)r->timestamp - (uint64_t)b->h.base_timestamp);
    int64_t offset_delta = r->offset - b->h.base_offset;
    size_t size = 1 + size_z64(time_delta) + size_z64(offset_delta) + size_bytes(r->key) +
                  size_bytes(r->value) + size_z64(r->n_headers) + headers_bytes;

    buf_reserve(&b->buf, size + 2 * VARINT64_MAX);

    uint8_t *p = write_z64(b->buf.p + b->buf.n, (int64_t)size);
    *p++ = 0;
    p = write_z64(write_z64(p, time_delta), offset_delta);
    p = write_bytes(write_bytes(p, r->key), r->value);
    b->buf.n = (size_t)(write_z64(p, r->n_headers) - b->buf.p);
    b->h.n_records++;
}

static void record_begin(struct batch_builder *b, int64_t timestamp, struct bytes key,
                         struct bytes value, size_t headers_bytes, int32_t n_headers)
{
    struct batch_header *h = &b->h;

    if (h->n_records == 0) {
        ASSERT(b->buf.n == 0);
        buf_reserve(&b->buf, BATCH_HEADER_BYTES);
        b->buf.n = BATCH_HEADER_BYTES;
        h->base_timestamp = h->max_timestamp = timestamp;
    }
    if (timestamp > h->max_timestamp)
        h->max_timestamp = timestamp;
    put_fields(b,
               &(struct batch_record){batch_last_offset(h) + 1, timestamp, key, value,
                                      .n_headers = n_headers},
               headers_bytes);
    h->last_offset_delta++;
}

void batch_builder_add(struct batch_builder *b, int64_t timestamp, struct bytes key,
                       struct bytes value, const struct header *headers, size_t n_headers)
{
    size_t size = 0;

    for (size_t i = 0; i < n_headers; i++)
        size += size_bytes(headers[i].name) + size_bytes(headers[i].value);
    record_begin(b, timestamp, key, value, size, (int32_t)n_headers);
    for (size_t i = 0; i < n_headers; i++) {
        put_bytes(&b->buf, headers[i].name);
        put_bytes(&b->buf, headers[i].value);
    }
    DEBUG_ASSERT(builder_is_sound(b));
}

void batch_builder_add_raw(struct batch_builder *b, int64_t timestamp, struct bytes key,
                           struct bytes value, struct bytes headers, int32_t n_headers)
{
    record_begin(b, timestamp, key, value, headers.n, n_headers);
    buf_append_bytes(&b->buf, headers);
    DEBUG_ASSERT(builder_is_sound(b));
}

void batch_builder_rewrite(struct batch_builder *b, const struct batch_header *h)
{
    batch_builder_reset(b);
    b->h = *h;
    b->h.n_records = 0;
    b->h.max_timestamp = -1;
    buf_reserve(&b->buf, BATCH_HEADER_BYTES);
    b->buf.n = BATCH_HEADER_BYTES;
}

void batch_builder_keep(struct batch_builder *b, const struct batch_record *r)
{
    DEBUG_ASSERT(r->offset >= b->h.base_offset && r->offset <= batch_last_offset(&b->h));
    if (b->h.n_records == 0 || r->timestamp > b->h.max_timestamp)
        b->h.max_timestamp = r->timestamp;
    put_fields(b, r, r->headers.n);
    buf_append_bytes(&b->buf, r->headers);
}

static void header_write(uint8_t *p, const struct batch_header *h)
{
    store_be64(p, (uint64_t)h->base_offset);
    store_be32(p + 8, (uint32_t)h->length);
    store_be32(p + 12, (uint32_t)h->leader_epoch);
    p[16] = (uint8_t)h->magic;
    store_be32(p + 17, h->crc);
    store_be16(p + 21, (uint16_t)h->attributes);
    store_be32(p + 23, (uint32_t)h->last_offset_delta);
    store_be64(p + 27, (uint64_t)h->base_timestamp);
    store_be64(p + 35, (uint64_t)h->max_timestamp);
    store_be64(p + 43, (uint64_t)h->producer_id);
    store_be16(p + 51, (uint16_t)h->producer_epoch);
    store_be32(p + 53, (uint32_t)h->base_sequence);
    store_be32(p + 57, (uint32_t)h->n_records);
}

int batch_builder_finish(struct batch_builder *b, enum codec codec, struct bytes *out,
                         struct err *e)
{
    struct buf *whole = &b->buf;

    ASSERT(b->h.last_offset_delta >= 0);
    if (b->h.n_records == 0)
        codec = CODEC_NONE;
    if (codec != CODEC_NONE) {
        struct bytes records = {b->buf.p + BATCH_HEADER_BYTES, b->buf.n - BATCH_HEADER_BYTES};
        buf_clear(&b->packed);
        buf_reserve(&b->packed, BATCH_HEADER_BYTES);
        b->packed.n = BATCH_HEADER_BYTES;
        int rc = codec_deflate(codec, records, &b->packed, e);
        if (rc != 0)
            return rc;
        whole = &b->packed;
    }
    if (whole->n > BATCH_BYTES_MAX_HARD)
        return err_set(e, LEAT_ETOOBIG, "a batch of %zu bytes is larger than %d", whole->n,
                       BATCH_BYTES_MAX_HARD);
    b->h.length = (int32_t)(whole->n - BATCH_PREFIX_BYTES);
    b->h.attributes = (int16_t)((b->h.attributes & ~BATCH_CODEC_MASK) | (int)codec);
    header_write(whole->p, &b->h);
    b->h.crc = crc32c(bytes_of(whole->p + 21, whole->n - 21));
    store_be32(whole->p + 17, b->h.crc);
    *out = buf_bytes(whole);
    return 0;
}
