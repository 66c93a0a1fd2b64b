// SPDX-License-Identifier: Apache-2.0
//
// The inputs' part in a commit: the offsets to store, and what follows a commit or a rollback.
#include "runtime/engine/input/input_internal.h"

static int64_t silent_since(const struct inputs *in, const struct input_part *p)
{
    return watermark_silent_since(&in->sources[p->source].wm, p->slot);
}

void inputs_drained(const struct inputs *in, bool committed, struct input_drained *out)
{
    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];

        out[i] = (struct input_drained){.source = p->source,
                                        .slot = p->slot,
                                        .since = committed ? p->silent_since : silent_since(in, p)};
    }
}

static bool changed(const struct input_part *p, const struct watermark_part *w)
{
    return p->next != p->committed || p->epoch != p->stored_epoch || w->w != p->stored.w ||
           w->newest != p->stored.newest || w->read_at != p->stored.read_at ||
           w->idle != p->stored.idle || p->disowned;
}

static struct source_mark mark_of(const struct input_part *p)
{
    if (p->log->ops->mark == NULL)
        return (struct source_mark){0};
    return p->log->ops->mark(p->log, p->next);
}

size_t inputs_offsets(struct inputs *in, struct store_offset *out)
{
    size_t n = 0;

    for (int i = 0; i < in->n_parts; i++) {
        struct input_part *p = &in->parts[i];
        const struct watermark_part *w = wm_of(in, p);

        p->silent_since = silent_since(in, p);
        if (changed(p, w))
            out[n++] = (struct store_offset){.topic = topic_of(in, p),
                                             .topic_id = in->sources[p->source].topic.id,
                                             .partition = p->partition,
                                             .next = p->next,
                                             .epoch = p->epoch,
                                             .watermark = w->w,
                                             .last_time = w->newest,
                                             .read_at = w->read_at,
                                             .idle = w->idle,
                                             .mark = mark_of(p)};
    }
    return n;
}

int inputs_write(struct inputs *in, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < in->n_parts && rc == 0; i++) {
        struct input_part *p = &in->parts[i];

        rc = compaction_gaps_write(&p->compacted, in->store, e);
        if (rc == 0)
            rc = input_write_lost(in, p, e);
        if (rc == 0)
            rc = input_write_anchor(in, p, e);
    }
    return rc;
}

void inputs_committed(struct inputs *in)
{
    for (int i = 0; i < in->n_parts; i++) {
        struct input_part *p = &in->parts[i];
        p->before =
            (struct input_position){p->committed, p->stored_epoch, p->stored, p->stored_n_read};
        p->stored_n_read = p->n_read;
        p->committed = p->next;
        p->misses_rows = p->has_new_anchor = false;
        p->stored = *wm_of(in, p);
        p->stored_epoch = p->epoch;
        compaction_gaps_stored(&p->compacted);
    }
    DEBUG_ASSERT(inputs_are_sound(in));
}

void inputs_announce(const struct inputs *in)
{
    for (int i = 0; i < in->n_parts; i++)
        if (in->parts[i].committed != in->parts[i].before.committed)
            input_report_committed(in, &in->parts[i]);
}

bool inputs_unplaced(const struct inputs *in)
{
    for (int i = 0; i < in->n_parts; i++)
        if (in->parts[i].committed != in->parts[i].next || in->parts[i].disowned ||
            in->parts[i].misses_rows)
            return true;
    return false;
}

void inputs_rewind(struct inputs *in)
{
    merge_clear(&in->merge);
    for (int i = 0; i < in->n_parts; i++) {
        struct input_part *p = &in->parts[i];
        struct watermark_part *w = wm_of(in, p);
        int64_t since = w->drained_since;
        bool waits = w->waits, held = w->held;

        input_drop_fetched(p);
        p->has_head = false;
        p->next = p->committed >= 0 ? p->committed : p->first;
        p->n_read = p->stored_n_read;
        p->epoch = p->stored_epoch;
        *w = p->stored;
        w->drained_since = since;
        w->waits = waits;
        w->held = held;
        w->spoke = false;
    }
    for (int i = 0; i < in->n_sources; i++)
        watermark_loaded(&in->sources[i].wm);
    DEBUG_ASSERT(inputs_are_sound(in));
}
