// SPDX-License-Identifier: Apache-2.0
//
// The serialization of a key's state and timers (keyed.h):
//
//   version i64, touched i64, state (1 and bytes, or 0), timers u32, each: at i64, name bytes
//
// A deadline has DEADLINE_BIT set in the length of its name. With ORIGIN_BIT, the name is followed
// by the timer's origin, a u64. The remaining bytes are the trailer.
#include "operators/cache/keyed_internal.h"

#include "operators/cache/pack.h"
#include "runtime/base/endian.h"

#define DEADLINE_BIT UINT32_C(0x80000000)
#define ORIGIN_BIT UINT32_C(0x40000000)

static uint8_t *put_text(uint8_t *p, struct bytes s)
{
    store_be32(p, (uint32_t)s.n);
    if (s.n > 0)
        memcpy(p + 4, s.p, s.n);
    return p + 4 + s.n;
}

// `flags` are bits that are not a part of the length.
static int unpack_text(struct bytes *in, uint32_t flags, struct bytes *s)
{
    size_t n;

    if (in->n < 4)
        return LEAT_ECORRUPT;
    n = load_be32(in->p) & ~flags;
    if (n > in->n - 4)
        return LEAT_ECORRUPT;
    *s = bytes_of(in->p + 4, n);
    *in = bytes_of(in->p + 4 + n, in->n - 4 - n);
    return 0;
}

void keyed_pack(struct buf *out, const struct keyed_body *b)
{
    bool has_state = !bytes_is_null(b->state);
    size_t n = 8 + 8 + 1 + (has_state ? 4 + b->state.n : 0) + 4;
    uint8_t *p;

    buf_clear(out);
    if (!has_state && b->n_timers == 0)
        return;
    for (size_t i = 0; i < b->n_timers; i++)
        n += 8 + 4 + b->timers[i].name.n + (b->timers[i].origin != 0 ? 8 : 0);
    buf_reserve(out, n);
    out->n = n;
    p = out->p;
    store_be64(p, (uint64_t)b->version);
    store_be64(p + 8, (uint64_t)b->touched);
    p[16] = has_state;
    p = has_state ? put_text(p + 17, b->state) : p + 17;
    store_be32(p, (uint32_t)b->n_timers);
    p += 4;
    for (size_t i = 0; i < b->n_timers; i++) {
        uint8_t *length = p + 8;

        store_be64(p, (uint64_t)b->timers[i].at);
        p = put_text(length, b->timers[i].name);
        if (b->timers[i].deadline)
            store_be32(length, load_be32(length) | DEADLINE_BIT);
        if (b->timers[i].origin != 0) {
            store_be32(length, load_be32(length) | ORIGIN_BIT);
            store_be64(p, b->timers[i].origin);
            p += 8;
        }
    }
    DEBUG_ASSERT(p == out->p + n);
    if (b->trailer.n > 0)
        buf_append_bytes(out, b->trailer);
}

static int unpack_timer(struct bytes *in, struct keyed_timer *t)
{
    int rc = unpack_i64(in, &t->at);
    uint32_t flags = rc == 0 && in->n >= 4 ? load_be32(in->p) : 0;
    int64_t origin = 0;

    if (rc == 0)
        rc = unpack_text(in, DEADLINE_BIT | ORIGIN_BIT, &t->name);
    if (rc == 0 && (flags & ORIGIN_BIT) != 0)
        rc = unpack_i64(in, &origin);
    t->deadline = (flags & DEADLINE_BIT) != 0;
    t->origin = (uint64_t)origin;
    return rc;
}

int64_t keyed_first_deadline(struct bytes body)
{
    enum { HAS_STATE_AT = 8 + 8, HEAD_BYTES = HAS_STATE_AT + 1 };
    int64_t first = KEYED_NEVER;
    struct keyed_timer t;
    struct bytes state;

    if (body.n < HEAD_BYTES)
        return first;
    struct bytes in = bytes_of(body.p + HEAD_BYTES, body.n - HEAD_BYTES);
    if ((body.p[HAS_STATE_AT] && unpack_text(&in, 0, &state) != 0) || in.n < 4)
        return first;
    for (in = bytes_of(in.p + 4, in.n - 4); in.n > 0 && unpack_timer(&in, &t) == 0;)
        if (t.deadline && t.at < first)
            first = t.at;
    return first;
}

static int unpack_timers(struct bytes *in, struct arena *a, struct keyed_body *b)
{
    int rc = 0;

    if (in->n < 4)
        return LEAT_ECORRUPT;
    b->n_timers = load_be32(in->p);
    *in = bytes_of(in->p + 4, in->n - 4);
    if (b->n_timers > in->n / 12)
        return LEAT_ECORRUPT;
    b->timers = arena_alloc(a, (b->n_timers + 1) * sizeof(*b->timers));
    for (size_t i = 0; i < b->n_timers && rc == 0; i++)
        rc = unpack_timer(in, &b->timers[i]);
    return rc;
}

int keyed_unpack(const struct keyed_entry *x, struct arena *a, struct keyed_body *out,
                 struct err *e)
{
    struct bytes in = x->body;
    uint8_t has = 0;
    int rc;

    *out = (struct keyed_body){.state = BYTES_NULL, .touched = INT64_MIN};
    if (in.n == 0)
        return 0;
    rc = unpack_i64(&in, &out->version);
    if (rc == 0)
        rc = unpack_i64(&in, &out->touched);
    if (rc == 0)
        rc = unpack_u8(&in, &has);
    if (rc == 0 && has)
        rc = unpack_text(&in, 0, &out->state);
    if (rc == 0)
        rc = unpack_timers(&in, a, out);
    out->trailer = in;
    return rc == 0 ? 0
                   : err_set(e, rc, "the state of a key is corrupt: it was not written by leat");
}
