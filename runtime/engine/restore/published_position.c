// SPDX-License-Identifier: Apache-2.0
//
// The encoding is a sequence of big-endian 64-bit numbers, 16-byte ids, and names that follow their
// lengths. It begins with the format's version, and ends with a hash of all that precedes it.
#include "runtime/engine/restore/published_position.h"

#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/hashmap.h"

static void put_int(struct buf *out, int64_t v)
{
    buf_append_be64(out, (uint64_t)v);
}

static void put_offset(struct buf *out, const struct store_offset *o)
{
    put_int(out, (int64_t)strlen(o->topic));
    buf_append_str(out, o->topic);
    buf_append(out, o->topic_id.b, sizeof o->topic_id.b);
    put_int(out, o->partition);
    put_int(out, o->next);
    put_int(out, o->watermark);
    put_int(out, o->last_time);
    put_int(out, o->read_at);
    put_int(out, o->idle);
}

void published_position_encode(const struct published_position *p, struct buf *out)
{
    buf_clear(out);
    put_int(out, VERSION_OF(PUBLISHED_POSITION));
    put_int(out, p->producer_id);
    buf_append(out, p->incarnation.b, sizeof p->incarnation.b);
    put_int(out, p->version);
    buf_append_be64(out, p->fingerprint);
    put_int(out, p->now);
    put_int(out, p->deadline_clock);
    put_int(out, p->parked);
    put_int(out, (int64_t)p->n_offsets);
    for (size_t i = 0; i < p->n_offsets; i++)
        put_offset(out, &p->offsets[i]);
    put_int(out, (int64_t)p->n_counts);
    for (size_t i = 0; i < p->n_counts; i++) {
        buf_append(out, p->counts[i].id.b, sizeof p->counts[i].id.b);
        put_int(out, p->counts[i].partition);
        put_int(out, p->counts[i].made);
    }
    for (size_t i = 0; i < p->n_offsets; i++) {
        put_int(out, p->offsets[i].mark.offset);
        put_int(out, p->offsets[i].mark.sign);
    }
    put_int(out, p->divergence);
    buf_append_be64(out, bytes_hash(buf_bytes(out), 0));
}

struct reader {
    struct bytes rest;
    bool is_short;
};

static const uint8_t *take(struct reader *r, size_t n)
{
    const uint8_t *p = r->rest.p;

    r->is_short = r->is_short || n > r->rest.n;
    if (r->is_short)
        return NULL;
    r->rest = bytes_of(p + n, r->rest.n - n);
    return p;
}

static int64_t take_int(struct reader *r)
{
    const uint8_t *p = take(r, sizeof(int64_t));

    return p != NULL ? (int64_t)load_be64(p) : 0;
}

// Takes a number of bytes or of items, which cannot exceed the remaining bytes.
static size_t take_size(struct reader *r)
{
    size_t n = (size_t)take_int(r);

    r->is_short = r->is_short || n > r->rest.n;
    return r->is_short ? 0 : n;
}

static struct uuid take_id(struct reader *r)
{
    struct uuid id = {0};
    const uint8_t *p = take(r, sizeof id.b);

    if (p != NULL)
        memcpy(id.b, p, sizeof id.b);
    return id;
}

static void take_offset(struct reader *r, struct arena *a, struct store_offset *o)
{
    size_t n = take_size(r);
    const uint8_t *name = take(r, n);

    o->topic = name != NULL ? arena_printf(a, "%.*s", (int)n, (const char *)name) : "";
    o->topic_id = take_id(r);
    o->partition = (int32_t)take_int(r);
    o->next = take_int(r);
    o->epoch = -1;
    o->watermark = take_int(r);
    o->last_time = take_int(r);
    o->read_at = take_int(r);
    o->idle = take_int(r) != 0;
}

static void take_position(struct reader *r, struct published_position *p)
{
    p->producer_id = take_int(r);
    p->incarnation = take_id(r);
    p->version = (int)take_int(r);
    p->fingerprint = (uint64_t)take_int(r);
    p->now = take_int(r);
    p->deadline_clock = take_int(r);
    p->parked = take_int(r);
    p->n_offsets = take_size(r);
    p->offsets = arena_zalloc(&p->arena, (p->n_offsets + 1) * sizeof *p->offsets);
    for (size_t i = 0; i < p->n_offsets; i++)
        take_offset(r, &p->arena, &p->offsets[i]);
    p->n_counts = take_size(r);
    p->counts = arena_zalloc(&p->arena, (p->n_counts + 1) * sizeof *p->counts);
    for (size_t i = 0; i < p->n_counts; i++) {
        p->counts[i].id = take_id(r);
        p->counts[i].partition = (int32_t)take_int(r);
        p->counts[i].made = take_int(r);
    }
    for (size_t i = 0; i < p->n_offsets && r->rest.n > 0; i++) { // the marks are optional
        p->offsets[i].mark.offset = take_int(r);
        p->offsets[i].mark.sign = take_int(r);
    }
    if (r->rest.n > 0)
        p->divergence = take_int(r);
}

static int decode(struct published_position *p, struct bytes encoded, struct err *e)
{
    size_t n = encoded.n - sizeof(uint64_t);

    published_position_deinit(p);
    if (encoded.n < sizeof(uint64_t) ||
        load_be64(encoded.p + n) != bytes_hash(bytes_of(encoded.p, n), 0))
        return err_set(e, LEAT_ECORRUPT, "the published position is damaged");

    struct reader r = {.rest = bytes_of(encoded.p, n)};
    if (take_int(&r) != VERSION_OF(PUBLISHED_POSITION))
        return err_set(e, LEAT_EUNSUPPORTED, "the published position is from a newer release");
    take_position(&r, p);
    return r.is_short ? err_set(e, LEAT_ECORRUPT, "the published position is incomplete") : 0;
}

int published_position_load(struct published_position *p, struct position_store *s, struct err *e)
{
    struct buf encoded = BUF_EMPTY;
    int rc = s->get(s, &encoded, e);

    if (rc == 0)
        rc = decode(p, buf_bytes(&encoded), e);
    buf_deinit(&encoded);
    return rc;
}

void published_position_deinit(struct published_position *p)
{
    arena_deinit(&p->arena);
    *p = (struct published_position){0};
}

bool published_position_has_input(const struct published_position *p)
{
    for (size_t i = 0; i < p->n_offsets; i++)
        if (p->offsets[i].next > 0)
            return true;
    return false;
}

const struct publisher_mark *published_position_count(const struct published_position *p,
                                                      const struct publisher_mark *of)
{
    for (size_t i = 0; i < p->n_counts; i++)
        if (p->counts[i].partition == of->partition && uuid_eq(p->counts[i].id, of->id))
            return &p->counts[i];
    return NULL;
}
