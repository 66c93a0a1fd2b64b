// SPDX-License-Identifier: Apache-2.0
//
// Binary delta encoding of pages. Fixed-size numbers are big-endian, and varints are LEB128. The
// first four bytes of a record keep their meaning in all formats.
//
//   record    format (1), the writer's release (3), kind (1), CRC-32C of all other bytes (4),
//             owner (16), number (8), index (4), and then a payload of that kind
//   changes   entries, plain or as one zstd frame:
//               a file: a zero byte, and a name
//               a page: its number less that of the previous page after the file entry (varint),
//                       a length (2), and that many bytes: an image if they are a whole page, and
//                       otherwise ranges
//   range     the distance from the end of the previous range (varint), a length (varint), bytes
//   trailer   origin (16); snapshot_offset, snapshot_bytes, bytes_since_snapshot, log_bytes and
//             time_ms (8 each); the peer and `versions` as strings; the number of files (4); and
//             for each file its name, pages (4), flags (1) and checksum (8)
//   name      a length (1) and bytes; a string has a length of 4 bytes
//
// A record has at most 512 KiB. Changes less than 8 bytes apart form one range. A file has pages of
// 2 or 4 KiB, and the trailer says which; in shipments and checksums, a small page is padded with
// zeros to 4 KiB. A file's checksum is the 64-bit sum of the CRC-32C of its pages, each seeded with
// the page's number.
#include "runtime/replication/shipment.h"

#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/db/page_checksums.h"
#include "runtime/base/varint.h"
#include "runtime/db/db_capture.h"

enum { AT_RELEASE = 1, AT_KIND = 4, AT_CRC = 5, AT_OWNER = 9, AT_NUMBER = 25, AT_INDEX = 33 };
enum { FILE_COMPLETE = 1, FILE_SMALL_PAGES = 2 };
enum record_kind { KIND_PLAIN, KIND_ZSTD, KIND_TRAILER };
enum {
    PAGE_BYTES = SHIPMENT_PAGE_BYTES,
    HEADER_BYTES = 37,
    // The most that one page adds to a record, with its file entry.
    ENTRY_BYTES_MAX = 2 + SHIPMENT_NAME_SIZE + VARINT32_MAX + 2 + PAGE_BYTES,
    JOIN_BYTES = 8, // changes that are fewer bytes apart form one range
    MASK_WORDS = PAGE_BYTES / 64 + 1,
    ZSTD_LEVEL = 1,
};

bool shipment_is_file_name(const char *name)
{
    return db_capture_is_file_name(name);
}

uint32_t shipment_page_checksum(uint32_t page, const uint8_t bytes[SHIPMENT_PAGE_BYTES])
{
    return page_checksum(page, bytes);
}

void shipment_trailer_deinit(struct shipment_trailer *t)
{
    heap_free(t->files);
    buf_deinit(&t->versions);
    *t = (struct shipment_trailer){0};
}

const struct shipment_file *shipment_trailer_find(const struct shipment_trailer *t,
                                                  const char *name)
{
    for (size_t i = 0; i < t->n_files; i++)
        if (strcmp(t->files[i].name, name) == 0)
            return &t->files[i];
    return NULL;
}

static uint32_t record_crc(struct bytes record)
{
    return crc32c_more(crc32c(bytes_of(record.p, AT_CRC)),
                       bytes_of(record.p + AT_OWNER, record.n - AT_OWNER));
}

// --- decoding ---

// A cursor over untrusted bytes. After the first failure, every read gives zeros.
struct cursor {
    struct bytes rest;
    bool failed;
};

static struct bytes take(struct cursor *c, size_t n)
{
    c->failed = c->failed || n > c->rest.n;
    if (c->failed)
        return bytes_str("");
    struct bytes taken = bytes_of(c->rest.p, n);

    c->rest = bytes_of(c->rest.p + n, c->rest.n - n);
    return taken;
}

static uint64_t take_number(struct cursor *c, size_t size)
{
    struct bytes b = take(c, size);
    uint64_t value = 0;

    for (size_t i = 0; i < b.n; i++)
        value = value << 8 | b.p[i];
    return value;
}

// Reads a number of eight bytes. The upper bound leaves room for sums.
static int64_t take_count(struct cursor *c, int64_t least)
{
    int64_t value = (int64_t)take_number(c, 8);

    c->failed = c->failed || value < least || value > INT64_MAX / 4;
    return c->failed ? 0 : value;
}

static uint32_t take_varint(struct cursor *c)
{
    uint32_t value = 0;
    size_t n = varint_u32(c->rest, &value);

    c->failed = c->failed || n == 0;
    (void)take(c, n);
    return c->failed ? 0 : value;
}

static void take_text(struct cursor *c, size_t length_bytes, char *out, size_t size)
{
    struct bytes b = take(c, take_number(c, length_bytes));

    c->failed = c->failed || b.n >= size || memchr(b.p, 0, b.n) != NULL;
    out[0] = 0;
    if (c->failed)
        return;
    memcpy(out, b.p, b.n);
    out[b.n] = 0;
}

static void take_name(struct cursor *c, char out[SHIPMENT_NAME_SIZE])
{
    take_text(c, 1, out, SHIPMENT_NAME_SIZE);
    c->failed = c->failed || !shipment_is_file_name(out);
}

static int corrupt(struct err *e, const char *what)
{
    return err_set(e, LEAT_ECORRUPT, "a record of the state log %s", what);
}

int shipment_decode_header(struct bytes record, struct shipment_header *out, struct err *e)
{
    const uint8_t *p = record.p;

    if (record.n >= AT_KIND && p[0] > SHIPMENT_FORMAT)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "a record of the state log has format %d, and this release reads format "
                       "%d; upgrade to leat %d.%d.%d or later",
                       p[0], SHIPMENT_FORMAT, p[AT_RELEASE], p[AT_RELEASE + 1], p[AT_RELEASE + 2]);
    if (record.n < HEADER_BYTES || record.n > SHIPMENT_RECORD_BYTES || p[0] != SHIPMENT_FORMAT ||
        p[AT_KIND] > KIND_TRAILER || load_be64(p + AT_NUMBER) > INT64_MAX / 4)
        return corrupt(e, "has an invalid header");
    memcpy(out->owner.b, p + AT_OWNER, sizeof out->owner.b);
    out->number = (int64_t)load_be64(p + AT_NUMBER);
    out->index = load_be32(p + AT_INDEX);
    out->is_trailer = p[AT_KIND] == KIND_TRAILER;
    return 0;
}

static int open_record(struct bytes record, bool is_trailer, struct cursor *out, struct err *e)
{
    struct shipment_header header = {0};
    int rc = shipment_decode_header(record, &header, e);

    if (rc != 0)
        return rc;
    if (load_be32(record.p + AT_CRC) != record_crc(record))
        return corrupt(e, "does not match its CRC");
    if (header.is_trailer != is_trailer)
        return corrupt(e, is_trailer ? "is not a trailer" : "is an unexpected trailer");
    *out = (struct cursor){.rest = bytes_of(record.p + HEADER_BYTES, record.n - HEADER_BYTES)};
    return 0;
}

static void take_files(struct cursor *c, struct shipment_trailer *t)
{
    size_t n = take_number(c, 4);

    c->failed = c->failed || n > SHIPMENT_FILES_MAX;
    if (c->failed)
        return;
    t->files = heap_zalloc((n + 1) * sizeof *t->files);
    for (; t->n_files < n && !c->failed; t->n_files++) {
        struct shipment_file *f = &t->files[t->n_files];

        take_name(c, f->name);
        f->pages = (uint32_t)take_number(c, 4);
        uint64_t flags = take_number(c, 1);

        f->complete = (flags & FILE_COMPLETE) != 0;
        f->has_small_pages = (flags & FILE_SMALL_PAGES) != 0;
        f->checksum = take_number(c, 8);
        c->failed = c->failed || flags > (FILE_COMPLETE | FILE_SMALL_PAGES) ||
                    shipment_trailer_find(t, f->name) != NULL;
    }
}

int shipment_decode_trailer(struct bytes record, struct shipment_trailer *out, struct err *e)
{
    struct shipment_trailer t = {0};
    struct cursor c = {0};
    int rc = open_record(record, true, &c, e);

    if (rc != 0)
        return rc;
    struct bytes origin = take(&c, sizeof t.origin.b);

    memcpy(t.origin.b, origin.p, origin.n);
    t.snapshot_offset = take_count(&c, -1);
    t.snapshot_bytes = take_count(&c, 0);
    t.bytes_since_snapshot = take_count(&c, 0);
    t.log_bytes = take_count(&c, 0);
    t.time_ms = take_count(&c, 0);
    take_text(&c, 4, t.peer, sizeof t.peer);
    buf_append_bytes(&t.versions, take(&c, take_number(&c, 4)));
    take_files(&c, &t);
    if (c.failed || c.rest.n > 0 || t.versions.n > SHIPMENT_VERSIONS_BYTES) {
        shipment_trailer_deinit(&t);
        return corrupt(e, "has an invalid trailer");
    }
    shipment_trailer_deinit(out);
    *out = t;
    return 0;
}

struct shipment_decoder {
    ZSTD_DCtx *zstd;
    uint8_t *plain; // SHIPMENT_RECORD_BYTES, allocated for the first compressed record
    struct cursor entries;
    char file[SHIPMENT_NAME_SIZE];
    uint32_t page;
};

struct shipment_decoder *shipment_decoder_new(void)
{
    return heap_zalloc(sizeof(struct shipment_decoder));
}

void shipment_decoder_free(struct shipment_decoder *d)
{
    if (d == NULL)
        return;
    ZSTD_freeDCtx(d->zstd);
    heap_free(d->plain);
    heap_free(d);
}

int shipment_decoder_open(struct shipment_decoder *d, struct bytes record, struct err *e)
{
    struct cursor payload = {0};
    int rc = open_record(record, false, &payload, e);

    d->entries = (struct cursor){.failed = true};
    d->file[0] = 0;
    if (rc != 0)
        return rc;
    if (record.p[AT_KIND] == KIND_ZSTD) {
        if (d->zstd == NULL)
            d->zstd = ZSTD_createDCtx();
        if (d->zstd == NULL)
            return err_set(e, LEAT_ENOMEM, "no memory to decompress the state log");
        if (d->plain == NULL)
            d->plain = heap_alloc(SHIPMENT_RECORD_BYTES);
        size_t n = ZSTD_decompressDCtx(d->zstd, d->plain, SHIPMENT_RECORD_BYTES, payload.rest.p,
                                       payload.rest.n);

        if (ZSTD_isError(n))
            return corrupt(e, "cannot be decompressed");
        payload.rest = bytes_of(d->plain, n);
    }
    d->entries = payload;
    return 0;
}

// Checks that the ranges lie within a page, and copies them into `page` unless that is NULL.
static bool walk_ranges(struct bytes ranges, uint8_t *page)
{
    struct cursor c = {.rest = ranges};

    for (uint64_t at = 0; c.rest.n > 0;) {
        at += take_varint(&c);
        struct bytes range = take(&c, take_varint(&c));

        if (c.failed || at + range.n > PAGE_BYTES)
            return false;
        if (page != NULL)
            memcpy(page + at, range.p, range.n);
        at += range.n;
    }
    return true;
}

int shipment_decoder_next(struct shipment_decoder *d, struct shipment_change *out, struct err *e)
{
    struct cursor *c = &d->entries;

    while (!c->failed && c->rest.n > 0) {
        uint32_t distance = take_varint(c);

        if (distance == 0) {
            take_name(c, d->file);
            d->page = 0;
            continue;
        }
        struct bytes body = take(c, take_number(c, 2));

        c->failed = c->failed || d->file[0] == 0 || distance > UINT32_MAX - d->page ||
                    body.n > PAGE_BYTES || (body.n < PAGE_BYTES && !walk_ranges(body, NULL));
        if (c->failed)
            break;
        d->page += distance;
        *out = (struct shipment_change){d->file, d->page, body.n == PAGE_BYTES, body};
        return 1;
    }
    return c->failed ? corrupt(e, "has an invalid change") : 0;
}

void shipment_change_apply(const struct shipment_change *c, uint8_t page[SHIPMENT_PAGE_BYTES])
{
    if (c->is_image)
        memcpy(page, c->encoded.p, PAGE_BYTES);
    else if (!walk_ranges(c->encoded, page))
        UNREACHABLE("the decoder has checked the ranges");
}

// --- comparing pages ---

// Returns a bit for each of 64 bytes, which is set where they differ.
static uint64_t differing_bytes(const uint8_t *a, const uint8_t *b)
{
    const uint64_t low = UINT64_C(0x7f7f7f7f7f7f7f7f), gather = UINT64_C(0x0002040810204081);
    uint64_t x[8], y[8], any = 0, mask = 0;

    memcpy(x, a, sizeof x);
    memcpy(y, b, sizeof y);
    for (int i = 0; i < 8; i++) {
        x[i] ^= y[i];
        any |= x[i];
    }
    for (int i = 0; i < 8 && any != 0; i++) {
        uint64_t nonzero = (x[i] | ((x[i] & low) + low)) & ~low; // the top bit of each byte

        mask |= (nonzero * gather >> 56) << (8 * i);
    }
    return mask;
}

// Sets a bit for each changed byte and for the JOIN_BYTES - 1 after it, so that changes which are
// close together form one run of bits.
static void mark_changes(const uint8_t *before, const uint8_t *after, uint64_t mask[MASK_WORDS])
{
    uint64_t carry = 0;

    static_assert(JOIN_BYTES == 8, "three doublings spread a bit over eight");
    for (size_t i = 0; i < MASK_WORDS - 1; i++) {
        uint64_t bits = differing_bytes(before + 64 * i, after + 64 * i), spill = 0;

        for (int shift = 1; shift < JOIN_BYTES && bits != 0; shift *= 2) {
            spill |= spill << shift | bits >> (64 - shift);
            bits |= bits << shift;
        }
        mask[i] = bits | carry;
        carry = spill;
    }
    mask[MASK_WORDS - 1] = carry;
}

// Writes the ranges in which two pages differ, and returns their size. Returns PAGE_BYTES if they
// would not be smaller than an image.
static size_t put_ranges(uint8_t *out, const uint8_t *before, const uint8_t *after)
{
    uint64_t mask[MASK_WORDS], inside = 0;
    uint32_t start = 0, previous_end = 0;
    size_t n = 0;

    mark_changes(before, after, mask);
    for (uint32_t i = 0; i < MASK_WORDS; i++) {
        for (uint64_t edges = mask[i] ^ (mask[i] << 1 | inside); edges != 0; edges &= edges - 1) {
            uint32_t at = 64 * i + (uint32_t)__builtin_ctzll(edges);

            inside ^= 1;
            if (inside) {
                start = at;
                continue;
            }
            uint32_t length = at - (JOIN_BYTES - 1) - start;

            if (n + 4 + length >= PAGE_BYTES) // each of the varints has at most two bytes
                return PAGE_BYTES;
            n += varint_put_u32(out + n, start - previous_end);
            n += varint_put_u32(out + n, length);
            memcpy(out + n, after + start, length);
            n += length;
            previous_end = start + length;
        }
    }
    return n;
}

// --- encoding ---

struct shipment_encoder {
    struct shipment_sink sink;
    size_t record_bytes;
    uint8_t release[3];
    ZSTD_CCtx *zstd;
    struct buf plain, packed; // a record before and after compression, each with room for a header
    struct shipment_header header;
    char file[SHIPMENT_NAME_SIZE];
    uint32_t page; // the last page after the file's entry in this record; 0: it has no entry yet
    int64_t bytes;
};

struct shipment_encoder *shipment_encoder_new(struct shipment_sink sink, size_t record_bytes)
{
    struct shipment_encoder *c = heap_zalloc(sizeof *c);
    const char *version = LEAT_VERSION;

    ASSERT(record_bytes <= SHIPMENT_RECORD_BYTES);
    c->sink = sink;
    c->record_bytes = record_bytes > 0 ? record_bytes : SHIPMENT_RECORD_BYTES;
    for (size_t i = 0; i < sizeof c->release; i++) {
        char *end;

        c->release[i] = (uint8_t)strtol(version, &end, 10);
        version = *end == '.' ? end + 1 : end;
    }
    return c;
}

void shipment_encoder_free(struct shipment_encoder *c)
{
    if (c == NULL)
        return;
    ZSTD_freeCCtx(c->zstd);
    buf_deinit(&c->plain);
    buf_deinit(&c->packed);
    heap_free(c);
}

static void begin_record(struct shipment_encoder *c)
{
    buf_clear(&c->plain);
    buf_reserve(&c->plain, HEADER_BYTES);
    c->plain.n = HEADER_BYTES;
    c->page = 0;
}

void shipment_encoder_begin(struct shipment_encoder *c, struct uuid owner, int64_t number)
{
    c->header = (struct shipment_header){.owner = owner, .number = number};
    c->file[0] = 0;
    c->bytes = 0;
    begin_record(c);
}

void shipment_encoder_file(struct shipment_encoder *c, const char *name)
{
    ASSERT(shipment_is_file_name(name));
    snprintf(c->file, sizeof c->file, "%s", name);
    c->page = 0;
}

static int end_record(struct shipment_encoder *c, struct buf *record, enum record_kind kind,
                      struct err *e)
{
    uint8_t *p = record->p;

    ASSERT(record->n <= SHIPMENT_RECORD_BYTES);
    p[0] = SHIPMENT_FORMAT;
    memcpy(p + AT_RELEASE, c->release, sizeof c->release);
    p[AT_KIND] = (uint8_t)kind;
    memcpy(p + AT_OWNER, c->header.owner.b, sizeof c->header.owner.b);
    store_be64(p + AT_NUMBER, (uint64_t)c->header.number);
    store_be32(p + AT_INDEX, c->header.index++);
    store_be32(p + AT_CRC, record_crc(buf_bytes(record)));
    c->bytes += (int64_t)record->n;
    int rc = c->sink.append(c->sink.arg, buf_bytes(record), e);

    begin_record(c);
    return rc;
}

// Compresses the current record into `packed`. Returns false if that does not make it smaller.
static bool compress(struct shipment_encoder *c)
{
    size_t n = c->plain.n - HEADER_BYTES;

    if (c->zstd == NULL)
        c->zstd = ZSTD_createCCtx();
    if (c->zstd == NULL)
        return false;
    buf_clear(&c->packed);
    buf_reserve(&c->packed, c->plain.n);
    n = ZSTD_compressCCtx(c->zstd, c->packed.p + HEADER_BYTES, n - 1, c->plain.p + HEADER_BYTES, n,
                          ZSTD_LEVEL);
    if (ZSTD_isError(n))
        return false;
    c->packed.n = HEADER_BYTES + n;
    return true;
}

int shipment_encoder_flush(struct shipment_encoder *c, struct err *e)
{
    if (c->plain.n == HEADER_BYTES)
        return 0;
    if (compress(c))
        return end_record(c, &c->packed, KIND_ZSTD, e);
    return end_record(c, &c->plain, KIND_PLAIN, e);
}

static void put_name(struct buf *out, const char *name)
{
    buf_append_byte(out, (uint8_t)strlen(name));
    buf_append_str(out, name);
}

int shipment_encoder_page(struct shipment_encoder *c, uint32_t page, const uint8_t *before,
                          const uint8_t *after, struct err *e)
{
    struct buf *out = &c->plain;
    int rc = out->n + ENTRY_BYTES_MAX > c->record_bytes ? shipment_encoder_flush(c, e) : 0;

    ASSERT(page > 0 && c->file[0] != 0);
    if (rc != 0 || (before != NULL && memcmp(before, after, PAGE_BYTES) == 0))
        return rc;
    buf_reserve(out, ENTRY_BYTES_MAX);
    if (c->page == 0 || page <= c->page) {
        buf_append_byte(out, 0);
        put_name(out, c->file);
        c->page = 0;
    }
    out->n += varint_put_u32(out->p + out->n, page - c->page);
    c->page = page;
    uint8_t *body = out->p + out->n + 2;
    size_t n = before != NULL ? put_ranges(body, before, after) : PAGE_BYTES;

    if (n == PAGE_BYTES)
        memcpy(body, after, PAGE_BYTES);
    store_be16(body - 2, (uint16_t)n);
    out->n += 2 + n;
    return 0;
}

static void put_string(struct buf *out, struct bytes text)
{
    buf_append_be32(out, (uint32_t)text.n);
    buf_append_bytes(out, text);
}

int shipment_encoder_finish(struct shipment_encoder *c, const struct shipment_trailer *t,
                            struct err *e)
{
    const int64_t counts[] = {t->snapshot_offset, t->snapshot_bytes, t->bytes_since_snapshot,
                              t->log_bytes, t->time_ms};
    struct buf *out = &c->plain;
    int rc = shipment_encoder_flush(c, e);

    ASSERT(t->n_files <= SHIPMENT_FILES_MAX && t->versions.n <= SHIPMENT_VERSIONS_BYTES);
    if (rc != 0)
        return rc;
    buf_append(out, t->origin.b, sizeof t->origin.b);
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        buf_append_be64(out, (uint64_t)counts[i]);
    put_string(out, bytes_str(t->peer));
    put_string(out, buf_bytes(&t->versions));
    buf_append_be32(out, (uint32_t)t->n_files);
    for (const struct shipment_file *f = t->files; f < t->files + t->n_files; f++) {
        put_name(out, f->name);
        buf_append_be32(out, f->pages);
        buf_append_byte(out, (uint8_t)((f->complete ? FILE_COMPLETE : 0) |
                                       (f->has_small_pages ? FILE_SMALL_PAGES : 0)));
        buf_append_be64(out, f->complete ? f->checksum : 0);
    }
    return end_record(c, out, KIND_TRAILER, e);
}

int64_t shipment_encoder_bytes(const struct shipment_encoder *c)
{
    return c->bytes;
}
