// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/silence.h"

#include "runtime/base/endian.h"
#include "runtime/engine/lead.h"

enum { OF_FOLLOWER = 'F', PART_NUMBERS = 4 };

void silence_write(const struct inputs *in, int64_t now, struct buf *out)
{
    bool turns = false;

    buf_clear(out);
    for (int i = 0; i < in->n_sources; i++)
        turns = turns || watermark_turns(&in->sources[i].wm, now);
    for (int i = 0; i < in->n_sources && turns; i++)
        for (int k = 0; k < in->sources[i].wm.n; k++)
            buf_append_byte(out, (uint8_t)watermark_silence(&in->sources[i].wm, k, now));
}

void silence_of_follower(const struct inputs *in, struct buf *out)
{
    buf_clear(out);
    buf_append_byte(out, OF_FOLLOWER);
    buf_append_be64(out, (uint64_t)in->lead->now);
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

static int64_t take(const uint8_t **p)
{
    *p += sizeof(int64_t);
    return (int64_t)load_be64(*p - sizeof(int64_t));
}

static int64_t repeat_follower(struct inputs *in, const uint8_t *p)
{
    int64_t clock = take(&p);

    for (int i = 0; i < in->n_sources; i++) {
        struct watermark *m = &in->sources[i].wm;

        m->idle_ms = -1;
        m->lets = take(&p);
        for (int k = 0; k < m->n; k++) {
            m->parts[k].idle = take(&p) != 0;
            int64_t w = take(&p);
            m->parts[k].w = w > m->parts[k].w ? w : m->parts[k].w; // even in a run that has strayed
            m->parts[k].read_at = take(&p);
            m->parts[k].ceiling = take(&p);
        }
        watermark_loaded(m);
    }
    return clock;
}

int64_t silence_repeat(struct inputs *in, struct bytes silence, int64_t now)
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
    if (silence.n == 1 + numbers * sizeof(int64_t) && silence.p[0] == OF_FOLLOWER)
        return repeat_follower(in, silence.p + 1);
    inputs_clock(in, now);
    return now;
}
