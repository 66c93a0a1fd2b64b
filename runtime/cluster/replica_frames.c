// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/replica_frames.h"

#include "runtime/base/endian.h"
#include "runtime/base/heap.h"

enum { LENGTH_BYTES = 4, EPOCH_BYTES = 12 };

static_assert(sizeof(struct partition_key) == sizeof(struct uuid) + sizeof(int32_t), "padding");

// --- encoding ---

static void put_key(struct buf *out, struct partition_key key)
{
    buf_append(out, key.topic.b, sizeof key.topic.b);
    buf_append_be32(out, (uint32_t)key.index);
}

static void put_open(struct buf *out, const struct replica_frame *f)
{
    buf_append_be16(out, REPLICA_FRAMES_VERSION);
    buf_append(out, f->cluster.b, sizeof f->cluster.b);
    buf_append_be32(out, (uint32_t)f->open.link.epoch);
    buf_append_be64(out, f->open.link.number);
    buf_append_be32(out, (uint32_t)f->open.leader);
    buf_append_be32(out, (uint32_t)f->open.follower.number);
    buf_append(out, f->open.follower.disk.b, sizeof f->open.follower.disk.b);
    buf_append_be64(out, f->open.metadata_index);
}

void replica_records_header(struct partition_key key, const struct replica_records *records,
                            size_t n_bytes, uint8_t out[REPLICA_RECORDS_HEADER_BYTES])
{
    const int64_t fields[] = {
        (int64_t)records->metadata_index,
        records->offset,
        records->next,
        records->start,
        records->hw,
        records->clean_limit,
    };
    uint8_t *at = out + LENGTH_BYTES;

    store_be32(out, (uint32_t)(REPLICA_RECORDS_HEADER_BYTES - LENGTH_BYTES + n_bytes));
    *at++ = REPLICA_RECORDS;
    memcpy(at, key.topic.b, sizeof key.topic.b);
    store_be32(at + sizeof key.topic.b, (uint32_t)key.index);
    at += sizeof key;
    for (size_t i = 0; i < ARRAY_LEN(fields); i++, at += sizeof(int64_t))
        store_be64(at, (uint64_t)fields[i]);
    ASSERT(at == out + REPLICA_RECORDS_HEADER_BYTES);
}

static void put_fields(struct buf *out, const struct replica_frame *f)
{
    switch (f->type) {
    case REPLICA_OPEN:
        put_open(out, f);
        break;
    case REPLICA_HAVE:
        buf_append_bytes(out, f->body);
        break;
    case REPLICA_HAVE_END:
        buf_append_byte(out, f->health.disk_full);
        if (f->health.takes_trust)
            buf_append_byte(out, 1);
        break;
    case REPLICA_CUT:
        put_key(out, f->key);
        buf_append_be64(out, (uint64_t)f->offset);
        break;
    case REPLICA_RESET:
        put_key(out, f->key);
        buf_append_bytes(out, f->body);
        break;
    case REPLICA_SYNCED:
        buf_append_be64(out, f->n_frames);
        break;
    case REPLICA_TRUST:
        break;
    case REPLICA_RECORDS:
        UNREACHABLE("records have a header of their own");
    }
}

void replica_frame_encode(const struct replica_frame *f, struct buf *out)
{
    size_t at = out->n;

    if (f->type == REPLICA_RECORDS) {
        uint8_t header[REPLICA_RECORDS_HEADER_BYTES];

        replica_records_header(f->key, &f->records, f->body.n, header);
        buf_append(out, header, sizeof header);
        buf_append_bytes(out, f->body);
        return;
    }
    buf_append_be32(out, 0);
    buf_append_byte(out, (uint8_t)f->type);
    put_fields(out, f);
    store_be32(out->p + at, (uint32_t)(out->n - at - LENGTH_BYTES));
}

void replica_have_encode(struct partition_key key, const struct replica_have *have, struct buf *out)
{
    put_key(out, key);
    buf_append_be64(out, (uint64_t)have->start);
    buf_append_be64(out, (uint64_t)have->end);
    buf_append_be64(out, (uint64_t)have->hw);
    buf_append_byte(out, have->damaged);
    buf_append_be32(out, (uint32_t)have->epochs.n);
    for (size_t i = 0; i < have->epochs.n; i++) {
        buf_append_be32(out, (uint32_t)have->epochs.list[i].epoch);
        buf_append_be64(out, (uint64_t)have->epochs.list[i].start_offset);
    }
}

// --- decoding ---

// The unread bytes. After a failure, every field reads as zero.
struct fields {
    struct bytes rest;
    bool failed;
};

static void require(struct fields *in, bool condition)
{
    in->failed = in->failed || !condition;
}

static const uint8_t *take(struct fields *in, size_t n)
{
    static const uint8_t zeros[sizeof(struct uuid)];
    const uint8_t *p = in->rest.p;

    require(in, in->rest.n >= n);
    if (in->failed)
        return zeros;
    in->rest = bytes_of(p + n, in->rest.n - n);
    return p;
}

static struct bytes take_rest(struct fields *in)
{
    struct bytes rest = in->rest;

    in->rest.n = 0;
    return rest;
}

static bool take_flag(struct fields *in)
{
    uint8_t flag = *take(in, 1);

    require(in, flag <= 1);
    return flag == 1;
}

// Takes a 32-bit number that is not negative.
static int32_t take_number(struct fields *in)
{
    int32_t number = (int32_t)load_be32(take(in, sizeof number));

    require(in, number >= 0);
    return number;
}

static uint64_t take_u64(struct fields *in)
{
    return load_be64(take(in, sizeof(uint64_t)));
}

static int64_t take_offset(struct fields *in)
{
    int64_t offset = (int64_t)take_u64(in);

    require(in, offset >= 0);
    return offset;
}

static struct uuid take_uuid(struct fields *in)
{
    struct uuid id;

    memcpy(id.b, take(in, sizeof id.b), sizeof id.b);
    return id;
}

static struct partition_key take_key(struct fields *in)
{
    struct partition_key key = {.topic = take_uuid(in)};

    key.index = take_number(in);
    return key;
}

static void take_open(struct fields *in, struct replica_frame *f)
{
    f->cluster = take_uuid(in);
    f->open.link.epoch = take_number(in);
    f->open.link.number = take_u64(in);
    f->open.leader = take_number(in);
    f->open.follower.number = take_number(in);
    f->open.follower.disk = take_uuid(in);
    f->open.metadata_index = take_u64(in);
    take_rest(in);
}

static void take_records(struct fields *in, struct replica_frame *f)
{
    struct replica_records *r = &f->records;

    f->key = take_key(in);
    r->metadata_index = take_u64(in);
    r->offset = take_offset(in);
    r->next = take_offset(in);
    r->start = take_offset(in);
    r->hw = take_offset(in);
    r->clean_limit = (int64_t)take_u64(in);
    f->body = take_rest(in);
    require(in, r->clean_limit >= -1);
    require(in, f->body.n > 0 ? r->next > r->offset : r->next == r->offset);
}

int replica_frame_decode(struct bytes bytes, struct replica_frame *out)
{
    struct fields in = {.rest = bytes};
    uint8_t type = *take(&in, 1);

    *out = (struct replica_frame){0};
    switch (type) {
    case REPLICA_OPEN:
        if (load_be16(take(&in, sizeof(uint16_t))) != REPLICA_FRAMES_VERSION && !in.failed)
            return LEAT_EUNSUPPORTED;
        take_open(&in, out);
        break;
    case REPLICA_HAVE:
        out->body = take_rest(&in);
        break;
    case REPLICA_HAVE_END:
        out->health.disk_full = take_flag(&in);
        out->health.takes_trust = in.rest.n > 0 && *take(&in, 1) == 1;
        take_rest(&in);
        break;
    case REPLICA_CUT:
        out->key = take_key(&in);
        out->offset = take_offset(&in);
        break;
    case REPLICA_RESET:
        out->key = take_key(&in);
        out->body = take_rest(&in);
        break;
    case REPLICA_RECORDS:
        take_records(&in, out);
        break;
    case REPLICA_SYNCED:
        out->n_frames = take_u64(&in);
        break;
    case REPLICA_TRUST:
        break;
    default:
        return LEAT_EPROTO;
    }
    out->type = (enum replica_frame_type)type;
    return in.failed || in.rest.n > 0 ? LEAT_EPROTO : 0;
}

static void take_epochs(struct fields *in, struct epochs *out)
{
    size_t n = (size_t)take_number(in);

    require(in, n <= in->rest.n / EPOCH_BYTES);
    if (in->failed || n == 0)
        return;
    *out = (struct epochs){.list = heap_alloc(n * sizeof *out->list), .n = n};
    for (size_t i = 0; i < n; i++) {
        struct epoch_start *entry = &out->list[i];

        entry->epoch = take_number(in);
        entry->start_offset = take_offset(in);
        require(in, i == 0 || (entry->epoch > entry[-1].epoch &&
                               entry->start_offset >= entry[-1].start_offset));
    }
}

int replica_have_decode(struct bytes *entries, struct partition_key *key, struct replica_have *have)
{
    struct fields in = {.rest = *entries};

    if (entries->n == 0)
        return 0;
    *have = (struct replica_have){0};
    *key = take_key(&in);
    have->start = take_offset(&in);
    have->end = take_offset(&in);
    have->hw = take_offset(&in);
    have->damaged = take_flag(&in);
    take_epochs(&in, &have->epochs);
    require(&in, have->start <= have->end && have->hw <= have->end);
    if (in.failed) {
        epochs_deinit(&have->epochs);
        return LEAT_EPROTO;
    }
    *entries = in.rest;
    return 1;
}
