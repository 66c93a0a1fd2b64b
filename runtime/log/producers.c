// SPDX-License-Identifier: Apache-2.0
//
// Sequences count records, run from 0 to 2^31-1 and wrap to 0. "At or below the last" is therefore
// a question about distance on a ring of 2^31: less than half the ring behind is below.
//
// The decision for a batch of a known producer at the same epoch:
//
//   first and last sequence equal a kept batch's    duplicate; a job's with another CRC: LEAT_EFORK
//   first = last known + 1                          append
//   reserved id, wholly at or below the last known  duplicate; but inside the kept window it is
//                                                   LEAT_EFORK: outboxes never cut their batches
//                                                   anew
//   anything else                                   LEAT_ESEQUENCE
//
// Markers, and the offsets that the broker writes for a transaction, have no sequence. They leave
// the kept batches as they are, unless they raise the epoch: then the next sequence is 0.
//
// In a snapshot, big-endian:
//
//   uint32 producers,
//   each: int64 id, int16 epoch, int64 seen ms, uint8 batches,
//         from version 2 on: int64 last timestamp, int32 coordinator epoch
//         each batch: int32 first, int32 last sequence, int64 first, int64 last offset, uint32 crc
//                     from version 2 on: int64 append time
#include "runtime/log/producers.h"

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/log/open_txns.h"
#include "runtime/record/compaction_batch_rewrite.h"

enum { SNAPSHOT_PRODUCER_V1 = 19, SNAPSHOT_PRODUCER = 31 };
enum { SNAPSHOT_BATCH_V1 = 28, SNAPSHOT_BATCH = 36 };

#define SEQUENCE_MASK 0x7fffffffu

void producers_init(struct producers *ps)
{
    hashmap_init(&ps->map, random_entropy_u64());
}

void producers_deinit(struct producers *ps)
{
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&ps->map, &i, &key, &value);)
        heap_free(value);
    hashmap_deinit(&ps->map);
}

static int32_t sequence_add(int32_t s, int32_t n)
{
    return (int32_t)(((uint32_t)s + (uint32_t)n) & SEQUENCE_MASK);
}

static bool sequence_at_or_below(int32_t s, int32_t last)
{
    return (((uint32_t)last - (uint32_t)s) & SEQUENCE_MASK) < (SEQUENCE_MASK + 1) / 2;
}

static struct producer *find(const struct producers *ps, int64_t id)
{
    uint8_t key[8];

    store_be64(key, (uint64_t)id);
    return hashmap_get(&ps->map, bytes_of(key, sizeof key));
}

const struct producer *producers_get(const struct producers *ps, int64_t id)
{
    return find(ps, id);
}

static int out_of_order(const struct batch_header *h, const char *why, int64_t expected,
                        struct err *e)
{
    return err_set(e, LEAT_ESEQUENCE, "producer %lld: sequence %d %s %lld",
                   (long long)h->producer_id, h->base_sequence, why, (long long)expected);
}

static int check_unknown(const struct producers *ps, const struct batch_header *h, struct err *e)
{
    if (h->producer_id >= PRODUCER_ID_RESERVED && h->base_sequence != 0)
        return out_of_order(h, "of an unknown job producer; expected", 0, e);
    if (ps->map.n >= PRODUCERS_PER_PARTITION_MAX && h->producer_id < PRODUCER_ID_RESERVED)
        return err_set(e, LEAT_ELIMIT, "the partition has reached its limit of %d producers",
                       PRODUCERS_PER_PARTITION_MAX);
    return PRODUCER_APPEND;
}

static int fork_found(const struct batch_header *h, const char *what, struct err *e)
{
    return err_set(e, LEAT_EFORK, "producer %lld: sequence %d was appended before with other %s",
                   (long long)h->producer_id, h->base_sequence, what);
}

// A reserved id's batch that lies wholly at or below the last sequence.
static int check_old(const struct producer *p, const struct batch_header *h,
                     struct producer_batch *original, struct err *e)
{
    if (sequence_at_or_below(p->batches[0].base_sequence, h->base_sequence))
        return fork_found(h, "boundaries", e);
    *original = p->batches[p->n - 1];
    original->base_offset = -1;
    return PRODUCER_DUPLICATE;
}

static int check_known(const struct producer *p, const struct batch_header *h,
                       struct producer_batch *original, struct err *e)
{
    int32_t last = sequence_add(h->base_sequence, h->last_offset_delta);
    int32_t known = p->n > 0 ? p->batches[p->n - 1].last_sequence : -1;

    for (int i = 0; i < p->n; i++) {
        const struct producer_batch *b = &p->batches[i];
        if (b->base_sequence != h->base_sequence || b->last_sequence != last)
            continue;
        // A client may build its batch anew for the retry, as Kafka allows; a job never does.
        // An append time has changed the checksum, so the caller must compare such a batch.
        if (b->append_time < 0 && !producer_batch_matches(b, h->crc) &&
            h->producer_id >= PRODUCER_ID_RESERVED)
            return fork_found(h, "content", e);
        *original = *b;
        return fail_switch("dedupe_off") ? PRODUCER_APPEND : PRODUCER_DUPLICATE;
    }
    if (h->base_sequence == sequence_add(known, 1))
        return PRODUCER_APPEND;
    if (h->producer_id >= PRODUCER_ID_RESERVED && p->n > 0 && sequence_at_or_below(last, known) &&
        sequence_at_or_below(h->base_sequence, known))
        return check_old(p, h, original, e);
    return out_of_order(h, "is out of order; expected", sequence_add(known, 1), e);
}

static bool has_sequence(const struct batch_header *h)
{
    return h->base_sequence >= 0 || !(h->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL));
}

static int fenced(const struct producer *p, const char *what, int given, int known, struct err *e)
{
    return err_set(e, LEAT_EFENCED, "producer %lld: %s %d is older than %d", (long long)p->id, what,
                   given, known);
}

int producers_check_marker(const struct producers *ps, const struct txn_marker *m, struct err *e)
{
    const struct producer *p = find(ps, m->producer_id);

    if (p != NULL && m->producer_epoch < p->epoch)
        return fenced(p, "epoch", m->producer_epoch, p->epoch, e);
    if (p != NULL && m->coordinator_epoch < p->coordinator_epoch)
        return fenced(p, "coordinator epoch", m->coordinator_epoch, p->coordinator_epoch, e);
    return PRODUCER_APPEND;
}

int producers_check(const struct producers *ps, const struct batch_header *h,
                    struct producer_batch *original, struct err *e)
{
    const struct producer *p;

    if (h->producer_id < 0)
        return PRODUCER_APPEND;
    p = find(ps, h->producer_id);
    if (p == NULL)
        return check_unknown(ps, h, e);
    if (h->producer_epoch < p->epoch)
        return fenced(p, "epoch", h->producer_epoch, p->epoch, e);
    if (!has_sequence(h))
        return PRODUCER_APPEND;
    if (h->producer_epoch > p->epoch) {
        if (h->base_sequence != 0)
            return out_of_order(h, "of a new epoch; expected", 0, e);
        return PRODUCER_APPEND;
    }
    return check_known(p, h, original, e);
}

static struct producer *find_or_add(struct producers *ps, int64_t id)
{
    struct producer *p = find(ps, id);
    uint8_t key[8];

    if (p != NULL)
        return p;
    p = heap_zalloc(sizeof *p);
    p->id = id;
    p->epoch = -1;
    p->coordinator_epoch = -1;
    store_be64(key, (uint64_t)id);
    hashmap_put(&ps->map, bytes_of(key, sizeof key), p);
    return p;
}

struct producer *producers_note(struct producers *ps, const struct batch_header *h,
                                int64_t base_offset, int64_t now_ms)
{
    struct producer *p;

    if (h->producer_id < 0)
        return NULL;
    p = find_or_add(ps, h->producer_id);
    if (h->producer_epoch != p->epoch) {
        p->epoch = h->producer_epoch;
        p->n = 0;
    }
    p->seen_ms = now_ms;
    p->last_timestamp = h->max_timestamp;
    if (!has_sequence(h))
        return p;
    if (p->n == PRODUCER_BATCHES_KEPT) {
        memmove(p->batches, p->batches + 1, sizeof *p->batches * (PRODUCER_BATCHES_KEPT - 1));
        p->n--;
    }
    p->batches[p->n++] = (struct producer_batch){
        .base_sequence = h->base_sequence,
        .last_sequence = sequence_add(h->base_sequence, h->last_offset_delta),
        .base_offset = base_offset,
        .last_offset = base_offset + h->last_offset_delta,
        .crc = batch_is_rewritten(h) ? 0 : h->crc,
        .append_time = h->attributes & BATCH_LOG_APPEND_TIME ? h->max_timestamp : -1,
    };
    return p;
}

int64_t producers_expire(struct producers *ps, int64_t before_ms, const struct open_txns *txns)
{
    struct buf silent = BUF_EMPTY; // keys first: the map must not change inside its loop
    int64_t oldest_ms = INT64_MAX;
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&ps->map, &i, &key, &value);) {
        const struct producer *p = value;
        if (p->id >= PRODUCER_ID_RESERVED || open_txns_first_offset(txns, p->id) >= 0)
            continue;
        if (p->seen_ms < before_ms)
            buf_append_be64(&silent, (uint64_t)p->id);
        else if (p->seen_ms < oldest_ms)
            oldest_ms = p->seen_ms;
    }
    for (size_t at = 0; at < silent.n; at += 8)
        heap_free(hashmap_remove(&ps->map, bytes_of(silent.p + at, 8)));
    buf_deinit(&silent);
    return oldest_ms;
}

static bool producer_is_sound(const struct producer *p, int64_t end)
{
    if (p->id < 0 || p->n < 0 || p->n > PRODUCER_BATCHES_KEPT)
        return false;
    for (int i = 1; i < p->n; i++)
        if (p->batches[i].base_offset <= p->batches[i - 1].base_offset)
            return false;
    return p->n == 0 || p->batches[p->n - 1].base_offset < end;
}

bool producers_are_sound(const struct producers *ps, int64_t end)
{
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&ps->map, &i, &key, &value);) {
        const struct producer *p = value;
        if (find(ps, p->id) != p || !producer_is_sound(p, end))
            return false;
    }
    return true;
}

// --- snapshots ---

static void encode_batch(const struct producer_batch *b, struct buf *out)
{
    buf_append_be32(out, (uint32_t)b->base_sequence);
    buf_append_be32(out, (uint32_t)b->last_sequence);
    buf_append_be64(out, (uint64_t)b->base_offset);
    buf_append_be64(out, (uint64_t)b->last_offset);
    buf_append_be32(out, b->crc);
    buf_append_be64(out, (uint64_t)b->append_time);
}

void producers_encode(const struct producers *ps, struct buf *out)
{
    struct bytes key;
    void *value;

    buf_append_be32(out, (uint32_t)ps->map.n);
    for (size_t i = 0; hashmap_next(&ps->map, &i, &key, &value);) {
        const struct producer *p = value;
        buf_append_be64(out, (uint64_t)p->id);
        buf_append_be16(out, (uint16_t)p->epoch);
        buf_append_be64(out, (uint64_t)p->seen_ms);
        buf_append_byte(out, (uint8_t)p->n);
        buf_append_be64(out, (uint64_t)p->last_timestamp);
        buf_append_be32(out, (uint32_t)p->coordinator_epoch);
        for (int k = 0; k < p->n; k++)
            encode_batch(&p->batches[k], out);
    }
}

// The front of one producer; the bytes used, or 0 when they do not fit.
static size_t decode_producer(struct producers *ps, uint32_t version, struct bytes b)
{
    size_t head = version == 1 ? SNAPSHOT_PRODUCER_V1 : SNAPSHOT_PRODUCER;
    size_t each = version == 1 ? SNAPSHOT_BATCH_V1 : SNAPSHOT_BATCH;
    struct producer *p;
    size_t n;

    if (b.n < head)
        return 0;
    n = b.p[18];
    if (n > PRODUCER_BATCHES_KEPT || b.n < head + n * each)
        return 0;
    p = find_or_add(ps, (int64_t)load_be64(b.p));
    p->epoch = (int16_t)load_be16(b.p + 8);
    p->seen_ms = (int64_t)load_be64(b.p + 10);
    p->n = (int)n;
    p->last_timestamp = version == 1 ? p->seen_ms : (int64_t)load_be64(b.p + 19);
    p->coordinator_epoch = version == 1 ? -1 : (int32_t)load_be32(b.p + 27);
    for (size_t i = 0; i < n; i++) {
        const uint8_t *at = b.p + head + i * each;
        p->batches[i] = (struct producer_batch){
            .base_sequence = (int32_t)load_be32(at),
            .last_sequence = (int32_t)load_be32(at + 4),
            .base_offset = (int64_t)load_be64(at + 8),
            .last_offset = (int64_t)load_be64(at + 16),
            .crc = load_be32(at + 24),
            .append_time = version == 1 ? -1 : (int64_t)load_be64(at + 28),
        };
    }
    return head + n * each;
}

bool producers_decode(struct producers *ps, uint32_t version, struct bytes *in)
{
    size_t pos = 4;

    if (in->n < pos)
        return false;
    for (uint32_t n = load_be32(in->p); n > 0; n--) {
        size_t used = decode_producer(ps, version, bytes_of(in->p + pos, in->n - pos));
        if (used == 0)
            return false;
        pos += used;
    }
    *in = bytes_of(in->p + pos, in->n - pos);
    return true;
}
