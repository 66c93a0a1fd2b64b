// SPDX-License-Identifier: Apache-2.0
//
// Record batch v2, Kafka's unit on the wire and on disk (KIP-98, kept verbatim by us):
//
//    0  baseOffset            int64   patched at append; outside the CRC
//    8  batchLength           int32   bytes after this field
//   12  partitionLeaderEpoch  int32   patched at append; outside the CRC
//   16  magic                 int8    2
//   17  crc                   uint32  CRC-32C of everything from 21 on
//   21  attributes            int16   bits 0-2 codec, 3 timestamp type, 4 transactional, 5 control
//   23  lastOffsetDelta       int32
//   27  baseTimestamp         int64   ms
//   35  maxTimestamp          int64   ms
//   43  producerId            int64   -1 when none
//   51  producerEpoch         int16
//   53  baseSequence          int32
//   57  recordCount           int32
//   61  records               compressed as a whole when a codec is set
//
// A record, in which a length of -1 stands for null:
//
//   length          varint
//   attributes      int8
//   timestampDelta  varint of 64 bits
//   offsetDelta     varint
//   key, value      each a varint length and the bytes
//   headers         a varint count, then each name and value as a varint length and the bytes
#ifndef LEAT_RECORD_BATCH_H
#define LEAT_RECORD_BATCH_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/record/event.h"

#define BATCH_HEADER_BYTES 61
#define BATCH_PREFIX_BYTES 12 // baseOffset and batchLength: enough to know the size

enum codec { CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD };

#define BATCH_CODEC_MASK 0x07
#define BATCH_LOG_APPEND_TIME 0x08
#define BATCH_TRANSACTIONAL 0x10
#define BATCH_CONTROL 0x20

struct batch_header {
    int64_t base_offset;
    int32_t length;
    int32_t leader_epoch;
    int8_t magic;
    uint32_t crc;
    int16_t attributes;
    int32_t last_offset_delta;
    int64_t base_timestamp, max_timestamp;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t n_records;
};

static inline size_t batch_size(const struct batch_header *h)
{
    return (size_t)h->length + BATCH_PREFIX_BYTES;
}

static inline int64_t batch_last_offset(const struct batch_header *h)
{
    return h->base_offset + h->last_offset_delta;
}

// Reads the header at the front of b. LEAT_ETORN when b ends before the batch does (needs the whole
// batch), LEAT_ECORRUPT for an impossible length or magic (zeros are not a batch).
int batch_read(struct bytes b, struct batch_header *h, struct err *e) LEAT_CHECKED;
// Reads 61 header bytes only; the rest of the batch need not be there.
int batch_read_header(struct bytes b, struct batch_header *h, struct err *e) LEAT_CHECKED;
// Checks the CRC of a whole batch. LEAT_ECORRUPT if it is wrong.
int batch_check_crc(struct bytes b, const struct batch_header *h, struct err *e) LEAT_CHECKED;
// What a broker must check before appending (LogValidator.validateBatch): CRC, counts, control,
// sequence. LEAT_ECORRUPT for the CRC, LEAT_EPROTO for the rest.
int batch_validate(struct bytes b, const struct batch_header *h, struct err *e) LEAT_CHECKED;

// What a topic may object to in the records of a batch.
struct batch_survey {
    int64_t oldest, newest; // the times of records
    bool keyless;           // at least one record has no key
};

// Checks the records of a client's batch, after batch_validate: each must be in its place and fill
// it. Also sets the header's largest time to that of the records, and the checksum with it, because
// clients are known to send a wrong one and look-ups by time rely on it. LEAT_EPROTO for a bad
// record; LEAT_ETOOBIG for a batch that inflates to more than can be read back.
int batch_check_records(uint8_t *batch, struct batch_header *h, struct batch_survey *found,
                        struct err *e) LEAT_CHECKED;
// Writes base offset and leader epoch into the batch at p.
void batch_stamp(uint8_t *p, int64_t base_offset, int32_t leader_epoch);
// Gives all records the server's time (LogAppendTime), in the batch and in `h`, with a new CRC.
void batch_stamp_time(uint8_t *batch, struct batch_header *h, int64_t now_ms);
// Writes the batch with another codec into the empty `out`, and changes `h` to match.
int batch_recode(const uint8_t *batch, struct batch_header *h, enum codec codec, int level,
                 struct buf *out, struct err *e) LEAT_CHECKED;

struct batch_record {
    int64_t offset;
    int64_t timestamp;
    struct bytes key, value; // BYTES_NULL when null
    struct bytes headers;    // still encoded; see batch_record_headers
    int32_t n_headers;
};

struct batch_iter {
    struct batch_header header;
    struct bytes rest;
    int32_t i, last_delta;
};

// Checks the CRC. Inflates into the arena if compressed, at most `inflated_max` bytes
// (LEAT_ETOOBIG). The batch must stay valid.
int batch_iter_init(struct batch_iter *it, struct bytes batch, size_t inflated_max, struct arena *a,
                    struct err *e) LEAT_CHECKED;
// Reads the next record. Returns 1 for a record, 0 at the end, or LEAT_ECORRUPT.
int batch_iter_next(struct batch_iter *it, struct batch_record *r, struct err *e) LEAT_CHECKED;
// Moves past the next record, which a copy of the iterator has read as `r`.
static inline void batch_iter_pass(struct batch_iter *it, const struct batch_record *r)
{
    const uint8_t *end = r->headers.p + r->headers.n;

    it->rest = bytes_of(end, it->rest.n - (size_t)(end - it->rest.p));
    it->last_delta = (int32_t)(r->offset - it->header.base_offset);
    it->i++;
}
int batch_record_headers(const struct batch_record *r, struct arena *a, struct header **out,
                         struct err *e) LEAT_CHECKED;

// Builds one batch: init, add..., finish. The same calls give the same bytes.
struct batch_builder {
    struct buf buf;    // header and records
    struct buf packed; // header and compressed records, when there is a codec
    struct batch_header h;
};
void batch_builder_init(struct batch_builder *b);
void batch_builder_deinit(struct batch_builder *b);
// Forgets the records, keeps the memory.
void batch_builder_reset(struct batch_builder *b);
void batch_builder_producer(struct batch_builder *b, int64_t id, int16_t epoch,
                            int32_t base_sequence);
// Gives the record that is added next its offset and leader epoch; otherwise records are numbered
// from 0. Returns false if it needs a new batch: its epoch differs, or its offset is too far away.
bool batch_builder_place(struct batch_builder *b, int64_t offset, int32_t leader_epoch);
void batch_builder_add(struct batch_builder *b, int64_t timestamp, struct bytes key,
                       struct bytes value, const struct header *headers, size_t n_headers);
// Like batch_builder_add, with headers that are encoded already, as in batch_record.headers.
void batch_builder_add_raw(struct batch_builder *b, int64_t timestamp, struct bytes key,
                           struct bytes value, struct bytes headers, int32_t n_headers);
// Compresses, fills in the header and the CRC. The bytes are the builder's until reset.
int batch_builder_finish(struct batch_builder *b, enum codec codec, struct bytes *out,
                         struct err *e) LEAT_CHECKED;

// Whole-buffer codecs as Kafka frames them (gzip RFC 1952; snappy raw or xerial; LZ4 frame; zstd
// frame). Inflating stops at out_max: LEAT_ETOOBIG.
int codec_inflate(enum codec c, struct bytes in, size_t out_max, struct buf *out,
                  struct err *e) LEAT_CHECKED;
int codec_deflate(enum codec c, struct bytes in, struct buf *out, struct err *e) LEAT_CHECKED;
// The level is as in Kafka's settings compression.*.level.
int codec_deflate_at(enum codec c, int level, struct bytes in, struct buf *out,
                     struct err *e) LEAT_CHECKED;

#endif
