// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes the stored rows of a Debezium topic. The header has the layout.
#include "runtime/engine/input/debezium_entry.h"

#include "runtime/base/endian.h"

enum { ORIGIN_BYTES = 1 + 4 * 8 };

void debezium_position_put(struct buf *out, const struct debezium_position *p)
{
    const uint64_t fields[] = {p->table,
                               p->log,
                               p->major,
                               p->minor,
                               (uint64_t)p->commit_us,
                               (uint64_t)p->emitted_ns,
                               (uint64_t)p->offset};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        buf_append_be64(out, fields[i]);
    buf_append_be32(out, (uint32_t)p->partition);
    buf_append_byte(out, p->is_snapshot);
}

struct debezium_position debezium_position_at(const uint8_t *p)
{
    return (struct debezium_position){.table = load_be64(p),
                                      .log = load_be64(p + 8),
                                      .major = load_be64(p + 16),
                                      .minor = load_be64(p + 24),
                                      .commit_us = (int64_t)load_be64(p + 32),
                                      .emitted_ns = (int64_t)load_be64(p + 40),
                                      .offset = (int64_t)load_be64(p + 48),
                                      .partition = (int32_t)load_be32(p + 56),
                                      .is_snapshot = p[60] != 0};
}

void debezium_positions_add(struct buf *out, struct bytes all, const struct debezium_position *at)
{
    bool is_latest = true;

    for (size_t i = 0; i + POSITION_BYTES <= all.n; i += POSITION_BYTES) {
        struct debezium_position other = debezium_position_at(all.p + i);
        bool is_alike = other.table == at->table && other.is_snapshot == at->is_snapshot;

        if (is_alike && debezium_order(at, &other) >= 0)
            continue;
        is_latest = is_latest && !is_alike;
        debezium_position_put(out, &other);
    }
    if (is_latest)
        debezium_position_put(out, at);
}

bool debezium_positions_cover(struct bytes snapshots, const struct debezium_position *at)
{
    for (size_t i = 0; i + POSITION_BYTES <= snapshots.n; i += POSITION_BYTES) {
        struct debezium_position other = debezium_position_at(snapshots.p + i);

        if (other.table == at->table)
            return !debezium_precedes_snapshot(&other, at);
    }
    return false;
}

// Returns how many fields with a length an entry has.
static size_t n_counted(uint8_t flags)
{
    return flags & (ROW_DISPLACES | ROW_SURVIVED) ? 4 : 3;
}

struct bytes debezium_entry_encode(const struct debezium_entry *r, struct arena *a)
{
    const struct bytes counted[] = {r->origin, r->unknown, r->binary};
    struct bytes survived = r->flags & ROW_SURVIVED ? r->survived : BYTES_LIT("");
    struct bytes displaced = r->flags & ROW_DISPLACES ? r->displaced : BYTES_LIT("");
    struct buf out = BUF_EMPTY;

    buf_append_byte(&out, r->flags);
    debezium_position_put(&out, &r->position);
    for (size_t i = 0; i < ARRAY_LEN(counted); i++) {
        buf_append_be32(&out, (uint32_t)counted[i].n);
        buf_append_bytes(&out, counted[i]);
    }
    if (n_counted(r->flags) > ARRAY_LEN(counted)) {
        buf_append_be32(&out, (uint32_t)(survived.n + displaced.n));
        buf_append_bytes(&out, survived);
        buf_append_bytes(&out, displaced);
    }
    buf_append_bytes(&out, r->json);
    return arena_move(a, &out);
}

static int corrupt(struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "a stored row of a Debezium topic cannot be read");
}

int debezium_entry_decode(struct bytes blob, struct debezium_entry *r, struct err *e)
{
    struct bytes *counted[] = {&r->origin, &r->unknown, &r->binary, &r->displaced};
    size_t at = 1 + POSITION_BYTES;

    *r = (struct debezium_entry){.flags = blob.n > 0 ? blob.p[0] : 0};
    for (size_t i = 0; i < n_counted(r->flags); i++) {
        if (blob.n < at + 4 || load_be32(blob.p + at) > blob.n - at - 4)
            return corrupt(e);
        *counted[i] = bytes_of(blob.p + at + 4, load_be32(blob.p + at));
        at += 4 + counted[i]->n;
    }
    if (r->flags & ROW_SURVIVED) {
        if (r->displaced.n < ORIGIN_BYTES)
            return corrupt(e);
        r->survived = bytes_of(r->displaced.p, ORIGIN_BYTES);
        r->displaced = bytes_of(r->displaced.p + ORIGIN_BYTES, r->displaced.n - ORIGIN_BYTES);
    }
    r->position = debezium_position_at(blob.p + 1);
    r->json = bytes_of(blob.p + at, blob.n - at);
    return 0;
}

struct bytes debezium_origin(const struct debezium_position *p, struct arena *a)
{
    const uint64_t fields[] = {p->table, p->major, p->minor, (uint64_t)p->commit_us};
    struct buf entry = BUF_EMPTY;

    buf_append_byte(&entry, 'm');
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        buf_append_be64(&entry, fields[i]);
    return arena_move(a, &entry);
}

struct debezium_position debezium_entry_survived(const struct debezium_entry *r)
{
    const uint8_t *p = r->survived.p + 1;

    return (struct debezium_position){.table = load_be64(p),
                                      .log = r->position.log,
                                      .major = load_be64(p + 8),
                                      .minor = load_be64(p + 16),
                                      .commit_us = (int64_t)load_be64(p + 24)};
}
