// SPDX-License-Identifier: Apache-2.0
//
// Input handling that applies only to remote partitions (source_remote_ops).
#include "runtime/engine/input/input.h"

#include <stdio.h>

enum { CLOCKS_APART_MS = 20 }; // tolerance between wall-clock and monotonic readings

bool input_is_same_topic(struct uuid known, const struct source_topic *is)
{
    return uuid_eq(known, is->id) || (is->remote && (uuid_is_zero(known) || uuid_is_zero(is->id)));
}

int input_load_anchor(struct inputs *in, struct input_part *p, struct err *e)
{
    struct store *s = in->store;
    const char *topic = in->sources[p->source].plan->topic;

    p->anchor = (struct source_mark){0};
    if (p->log->ops->remote == NULL)
        return 0;
    int rc =
        s->ops->number_get(s, NUMBER(ANCHOR_OFFSET, topic, p->partition), &p->anchor.offset, e);
    if (rc == 1)
        rc = s->ops->number_get(s, NUMBER(ANCHOR_MARK, topic, p->partition), &p->anchor.sign, e);
    return rc < 0 ? rc : 0;
}

int input_write_anchor(struct inputs *in, struct input_part *p, struct err *e)
{
    struct store *s = in->store;
    const char *topic = in->sources[p->source].plan->topic;

    if (p->log->ops->remote == NULL)
        return 0;
    struct source_mark m = p->log->ops->remote->anchor(p->log);
    if (m.sign != 0 && m.offset < p->next && (p->anchor.sign == 0 || m.offset > p->anchor.offset)) {
        p->anchor = m;
        p->has_new_anchor = true;
    }
    if (!p->has_new_anchor)
        return 0;
    int rc = s->ops->number_put(s, NUMBER(ANCHOR_OFFSET, topic, p->partition), p->anchor.offset, e);
    return rc != 0
               ? rc
               : s->ops->number_put(s, NUMBER(ANCHOR_MARK, topic, p->partition), p->anchor.sign, e);
}

// An anchor counts only below the stored mark, which a resumed or new input does not have. Any
// other is cleared by the commit that stores the next mark.
static void check_anchor(struct input_part *p)
{
    if (p->anchor.sign == 0 || (p->resumed.sign != 0 && p->anchor.offset <= p->resumed.offset))
        return;
    p->anchor = (struct source_mark){0};
    p->has_new_anchor = true;
}

void inputs_begin(struct inputs *in)
{
    for (; in->n_begun < in->n_parts; in->n_begun++) {
        struct input_part *p = &in->parts[in->n_begun];

        if (p->log->ops->remote == NULL)
            continue;
        check_anchor(p);
        struct source_place at = {
            .next = p->next, .epoch = p->epoch, .mark = p->resumed, .anchor = p->anchor};
        p->log->ops->remote->read_from(p->log, &at);
    }
}

bool inputs_silence_is_sure(struct inputs *in, int64_t now, struct clock *clock)
{
    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        const struct source_remote_ops *remote = p->log->ops->remote;
        const struct watermark *m = &in->sources[p->source].wm;

        if (remote == NULL || m->idle_ms < 0 || m->parts[p->slot].idle || m->parts[p->slot].waits)
            continue;
        int64_t idle_for = now - watermark_silent_since(m, p->slot) - m->idle_ms;
        if (idle_for >= 0 && clock_mono_ms(clock) - in->seen_ms > idle_for + CLOCKS_APART_MS) {
            remote->look(p->log);
            return false;
        }
    }
    return true;
}

int64_t inputs_seen_ms(const struct inputs *in)
{
    int64_t oldest = INT64_MAX;

    for (int i = 0; i < in->n_parts; i++) {
        struct source_partition *log = in->parts[i].log;
        int64_t ms = log->ops->remote != NULL ? log->ops->remote->seen_ms(log) : INT64_MAX;

        oldest = ms < oldest ? ms : oldest;
    }
    return oldest;
}

int64_t inputs_polls(const struct inputs *in)
{
    for (int i = 0; i < in->n_parts; i++) {
        struct source_partition *log = in->parts[i].log;

        if (log->ops->remote != NULL)
            return log->ops->remote->polls(log);
    }
    return 0;
}
