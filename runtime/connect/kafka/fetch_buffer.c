// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/fetch_buffer.h"

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"

struct buffered_batch {
    struct link link;
    struct source_mark last;
    bool delivered;
    size_t n;
    uint8_t bytes[];
};

struct source_mark fetch_buffer_mark_of(const struct batch_record *r)
{
    uint8_t head[12];

    store_be64(head, (uint64_t)r->timestamp);
    store_be32(head + 8, (uint32_t)r->key.n);
    uint32_t crc = crc32c_more(crc32c_more(crc32c(bytes_of(head, sizeof head)), r->key), r->value);
    // Bit 32 keeps the checksum nonzero, because 0 in `sign` means "no record".
    return (struct source_mark){.offset = r->offset, .sign = INT64_C(1) << 32 | crc};
}

void fetch_buffer_init(struct fetch_buffer *s, const struct source_place *at)
{
    *s = (struct fetch_buffer){
        .position = at->next, .before = at->mark, .last = at->mark, .epoch = at->epoch};
    list_init(&s->batches);
}

void fetch_buffer_deinit(struct fetch_buffer *s)
{
    fetch_buffer_trim(s, INT64_MAX);
    ASSERT(s->bytes == 0 && s->fresh_bytes == 0);
}

void fetch_buffer_put(struct fetch_buffer *s, struct bytes batch, struct source_mark last,
                      int32_t epoch)
{
    struct buffered_batch *b = heap_alloc(sizeof *b + batch.n);

    ASSERT((int64_t)load_be64(batch.p) >= s->position);
    *b = (struct buffered_batch){.last = last, .n = batch.n};
    memcpy(b->bytes, batch.p, batch.n);
    list_push(&s->batches, &b->link);
    s->bytes += batch.n;
    s->fresh_bytes += batch.n;
    s->position = last.offset + 1;
    s->last = last;
    s->epoch = epoch;
}

void fetch_buffer_skip(struct fetch_buffer *s, int64_t offset)
{
    if (offset > s->position)
        s->position = offset;
}

// Finds the first batch that reaches `offset`, from the end: most batches are read already.
static struct link *first_from(struct fetch_buffer *s, int64_t offset)
{
    struct link *l = s->batches.prev;

    while (l != &s->batches && container_of(l, struct buffered_batch, link)->last.offset >= offset)
        l = l->prev;
    return l->next;
}

int64_t fetch_buffer_read(struct fetch_buffer *s, int64_t offset, size_t bytes_max, struct buf *out)
{
    size_t n = 0;

    for (struct link *l = first_from(s, offset); l != &s->batches; l = l->next) {
        struct buffered_batch *b = container_of(l, struct buffered_batch, link);

        if (n > 0 && n + b->n > bytes_max)
            return offset;
        buf_append(out, b->bytes, b->n);
        n += b->n;
        offset = b->last.offset + 1;
        s->fresh_bytes -= b->delivered ? 0 : b->n;
        b->delivered = true;
    }
    return s->position;
}

static struct source_mark mark_within(const struct buffered_batch *b, int64_t next,
                                      struct source_mark before)
{
    struct batch_record r, found = {.offset = -1};
    struct batch_iter it;
    int rc = batch_iter_init(&it, bytes_of(b->bytes, b->n), 0, NULL, NULL);

    ASSERT(rc == 0);
    while (batch_iter_next(&it, &r, NULL) == 1 && r.offset < next)
        found = r;
    return found.offset >= 0 ? fetch_buffer_mark_of(&found) : before;
}

struct source_mark fetch_buffer_mark(const struct fetch_buffer *s, int64_t next)
{
    struct source_mark mark = s->before;

    for (struct link *l = s->batches.next; l != &s->batches; l = l->next) {
        const struct buffered_batch *b = container_of(l, struct buffered_batch, link);

        if (b->last.offset >= next)
            return mark_within(b, next, mark);
        mark = b->last;
    }
    return mark;
}

void fetch_buffer_trim(struct fetch_buffer *s, int64_t next)
{
    struct link *l = s->batches.next;

    while (l != &s->batches) {
        struct buffered_batch *b = container_of(l, struct buffered_batch, link);

        if (b->last.offset >= next)
            return;
        l = l->next;
        s->before = b->last;
        s->bytes -= b->n;
        s->fresh_bytes -= b->delivered ? 0 : b->n;
        list_remove(&b->link);
        heap_free(b);
    }
}
