// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/partition_idleness.h"

#include "runtime/base/endian.h"
#include "runtime/engine/deploy/primary_version_position.h"

enum { OF_SHADOW = 'F', PART_NUMBERS = 4, UNREAD = 'U', UNREAD_BYTES = 17 };

void idleness_write(const struct inputs *in, int64_t now, struct buf *out)
{
    bool turns = false;

    buf_clear(out);
    for (int i = 0; i < in->n_sources; i++)
        turns = turns || watermark_turns(&in->sources[i].wm, now);
    for (int i = 0; i < in->n_sources && turns; i++)
        for (int k = 0; k < in->sources[i].wm.n; k++)
            buf_append_byte(out, (uint8_t)watermark_silence(&in->sources[i].wm, k, now));
}

void idleness_write_shadow(const struct inputs *in, struct buf *out)
{
    buf_clear(out);
    buf_append_byte(out, OF_SHADOW);
    buf_append_be64(out, (uint64_t)in->primary->now);
    for (int i = 0; i < in->n_sources; i++) {
        const struct watermark *m = &in->sources[i].wm;

        buf_append_be64(out, (uint64_t)m->lets);
        for (int k = 0; k < m->n; k++) {
            buf_append_be64(out, m->parts[k].idle);
            buf_append_be64(out, (uint64_t)m->parts[k].w);
            buf_append_be64(out, (uint64_t)m->parts[k].read_at);
            buf_append_be64(out, (uint64_t)m->parts[k].ceiling);
        }
    }
}

void idleness_add_unread(const struct input_part *p, struct buf *silence)
{
    struct buf both = BUF_EMPTY;

    buf_append_byte(&both, UNREAD);
    buf_append_be32(&both, (uint32_t)p->source);
    buf_append_be32(&both, (uint32_t)p->partition);
    buf_append_be64(&both, (uint64_t)p->time);
    buf_append_bytes(&both, buf_bytes(silence));
    buf_deinit(silence);
    *silence = both;
}

struct bytes idleness_take_unread(struct bytes *silence)
{
    struct bytes note = bytes_of(silence->p, 0);

    if (silence->n >= UNREAD_BYTES && silence->p[0] == UNREAD) {
        note.n = UNREAD_BYTES;
        *silence = bytes_of(silence->p + note.n, silence->n - note.n);
    }
    return note;
}

const struct input_part *idleness_unread(const struct inputs *in, struct bytes note, int64_t *time)
{
    if (note.n != UNREAD_BYTES)
        return NULL;
    *time = (int64_t)load_be64(note.p + 9);
    for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++)
        if ((uint32_t)p->source == load_be32(note.p + 1) &&
            (uint32_t)p->partition == load_be32(note.p + 5))
            return p;
    return NULL;
}

static int64_t take(const uint8_t **p)
{
    *p += sizeof(int64_t);
    return (int64_t)load_be64(*p - sizeof(int64_t));
}

static int64_t replay_shadow(struct inputs *in, const uint8_t *p)
{
    int64_t clock = take(&p);

    for (int i = 0; i < in->n_sources; i++) {
        struct watermark *m = &in->sources[i].wm;

        m->idle_ms = -1;
        m->lets = take(&p);
        for (int k = 0; k < m->n; k++) {
            m->parts[k].idle = take(&p) != 0;
            int64_t w = take(&p);
            // A watermark never moves back, even if the replay differs from the original run.
            m->parts[k].w = w > m->parts[k].w ? w : m->parts[k].w;
            m->parts[k].read_at = take(&p);
            m->parts[k].ceiling = take(&p);
        }
        watermark_loaded(m);
    }
    return clock;
}

int64_t idleness_replay(struct inputs *in, struct bytes silence, int64_t now)
{
    size_t numbers = 1 + (size_t)in->n_sources + PART_NUMBERS * (size_t)in->n_parts, pos = 0;
    bool digits = silence.n == (size_t)in->n_parts;

    for (int i = 0; i < in->n_sources; i++) {
        struct watermark *m = &in->sources[i].wm;

        m->idle_ms = in->sources[i].plan->idle_ms;
        m->lets = WATERMARK_NONE;
        for (int k = 0; k < m->n; k++) {
            m->parts[k].ceiling = INT64_MAX;
            watermark_impose(m, k, (char)(digits ? silence.p[pos++] : '0'));
        }
    }
    if (silence.n == 1 + numbers * sizeof(int64_t) && silence.p[0] == OF_SHADOW)
        return replay_shadow(in, silence.p + 1);
    inputs_clock(in, now);
    return now;
}
