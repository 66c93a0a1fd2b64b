// SPDX-License-Identifier: Apache-2.0
//
// Iterates over the record batches that an input partition has fetched.
#include "runtime/engine/input/input.h"

#include "runtime/base/limits.h"

enum { IDLE_BYTES_MAX = 32 * 1024 }; // a larger buffer is freed when the job has caught up

static int next_batch(struct input_part *p, struct err *e)
{
    struct bytes rest = bytes_of(p->data.p + p->pos, p->data.n - p->pos);
    struct batch_header h;
    int rc = batch_read(rest, &h, e);

    if (rc != 0)
        return rc;
    arena_reset(&p->batch_arena);
    rest.n = batch_size(&h);
    p->pos += rest.n;
    if (batch_last_offset(&h) < p->next)
        return 0;
    if (p->next < h.base_offset && p->log->ops->past_damage != NULL &&
        batch_check_crc(rest, &h, NULL) != 0)
        p->next = h.base_offset; // report a corrupt batch at its own offset, not an earlier one
    if (h.attributes & BATCH_CONTROL) {
        rc = batch_check_crc(rest, &h, e); // a corrupt data batch could look like a control batch
        if (rc == 0)
            p->next = batch_last_offset(&h) + 1;
        return rc;
    }
    if (!input_take_batch(p, rest))
        rc = batch_iter_init(&p->iter, rest, BATCH_INFLATED_MAX, &p->batch_arena, e);
    p->in_batch = rc == 0;
    return rc;
}

// Records a compaction gap in the current batch, between the job's position and `end`.
static void note_removed(struct input_part *p, int64_t end)
{
    int64_t base = p->iter.header.base_offset;

    if (end > p->next && p->log->ops->cleaned != NULL && p->log->ops->remote == NULL)
        compaction_gaps_note(&p->compacted, p->next > base ? p->next : base, end);
}

int input_next_record(struct input_part *p, struct err *e)
{
    for (;;) {
        int rc;

        if (!p->in_batch) {
            if (p->pos >= p->data.n)
                return 0;
            rc = next_batch(p, e);
            if (rc != 0)
                return rc;
            continue;
        }
        rc = input_take_record(p) ? 1 : batch_iter_next(&p->iter, &p->record, e);
        if (rc < 0)
            return rc;
        if (rc == 0) {
            int64_t end = batch_last_offset(&p->iter.header) + 1;
            p->in_batch = false;
            note_removed(p, end);
            if (p->next < end) // compaction removed the batch's last records
                p->next = end;
        } else if (p->record.offset >= p->next) {
            note_removed(p, p->record.offset);
            return 1;
        }
    }
}

void input_drop_fetched(struct input_part *p)
{
    input_drop_loads(p);
    buf_clear(&p->data);
    p->pos = 0;
    p->in_batch = p->awaits = false;
}

void inputs_rest(struct inputs *in)
{
    for (int i = 0; i < in->n_parts; i++) {
        struct input_part *p = &in->parts[i];
        struct arena *a = &p->batch_arena;

        if (p->has_head || p->awaits || p->in_batch || p->pos < p->data.n)
            continue;
        input_drop_fetched(p);
        if (p->data.cap > IDLE_BYTES_MAX)
            buf_deinit(&p->data);
        if (a->used + (size_t)(a->end - a->at) > IDLE_BYTES_MAX)
            arena_deinit(a);
    }
    decode_ahead_trim(in->scout);
}

void input_part_deinit(struct input_part *p)
{
    input_drop_loads(p);
    if (p->log->ops->remote != NULL)
        p->log->ops->remote->release(p->log);
    p->log->ops->close(p->log);
    buf_deinit(&p->data);
    arena_deinit(&p->batch_arena);
    arena_deinit(&p->arena);
}
