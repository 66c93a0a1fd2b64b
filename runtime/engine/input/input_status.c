// SPDX-License-Identifier: Apache-2.0
//
// The input-related parts of a job's status.
#include "runtime/engine/input/input.h"

#include <stdio.h>

// Tests whether a timestamp, read as seconds, is between September 2001 and tomorrow. Test data
// that counts milliseconds from zero rarely gets that far.
static bool looks_like_seconds(int64_t timestamp, int64_t now)
{
    return timestamp >= 1000000000 && timestamp <= now / 1000 + 86400;
}

// Formats a warning about record timestamps that look like seconds. Such records do not fail,
// because a job that ignores time handles them correctly.
void inputs_tell_seconds(const struct inputs *in, int64_t now, char *out, size_t n)
{
    out[0] = 0;
    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        int64_t newest = in->sources[p->source].wm.parts[p->slot].newest;

        if (in->sources[p->source].plan->has_time || !looks_like_seconds(newest, now))
            continue;
        snprintf(out, n,
                 "records of %.90s have timestamps like %lld: in milliseconds that is early in "
                 "1970. Seconds? Change the producer to send milliseconds, or set the source's "
                 "time = \"$time * 1000\"",
                 in->sources[p->source].plan->topic, (long long)newest);
        return;
    }
}

// Orders partitions by their source's watermark. Within a source, idle partitions come last; on a
// tie, the partition with the newest record comes first, since it advanced the watermark.
static bool is_slower(const struct inputs *in, const struct input_part *a,
                      const struct input_part *b)
{
    const struct watermark *of_a = &in->sources[a->source].wm, *of_b = &in->sources[b->source].wm;
    const struct watermark_part *x = &of_a->parts[a->slot], *y = &of_b->parts[b->slot];

    if (of_a->w != of_b->w)
        return of_a->w < of_b->w;
    if (x->idle != y->idle)
        return y->idle;
    return x->w != y->w ? x->w < y->w : x->newest > y->newest;
}

void inputs_tell_slowest(const struct inputs *in, char *out, size_t n)
{
    const struct input_part *slowest = NULL;
    bool has_time = false;

    out[0] = 0;
    for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++) {
        has_time = has_time || in->sources[p->source].wm.parts[p->slot].w != WATERMARK_NONE;
        if (!in->sources[p->source].is_commands && (slowest == NULL || is_slower(in, p, slowest)))
            slowest = p;
    }
    if (has_time)
        snprintf(out, n, "%.90s:%d@%lld", in->sources[slowest->source].plan->topic,
                 slowest->partition, (long long)(slowest->next > 0 ? slowest->next - 1 : -1));
}

int64_t inputs_stable_ends(const struct inputs *in)
{
    int64_t sum = 0;

    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        if (p->log != NULL && p->log->ops->in_process)
            sum += p->stable > p->next ? p->stable : p->next;
    }
    return sum;
}

int64_t inputs_lag(const struct inputs *in)
{
    int64_t lag = 0;

    for (int i = 0; i < in->n_parts; i++)
        if (in->parts[i].next >= 0 && in->parts[i].stable > in->parts[i].next)
            lag += in->parts[i].stable - in->parts[i].next;
    return lag;
}

int64_t inputs_held(const struct inputs *in)
{
    int64_t held = 0;

    for (int i = 0; i < in->n_parts; i++)
        held += in->parts[i].hold.offsets;
    return held;
}

static void append_lost_columns(struct source_partition *log, char *out)
{
    char text[ERR_TEXT_MAX] = "";
    size_t n = strlen(out);

    log->ops->lost_columns(log, text, sizeof text);
    if (text[0] != 0)
        snprintf(out + n, ERR_TEXT_MAX - n, "%s%s", n > 0 ? "; " : "", text);
}

void inputs_conditions(const struct inputs *in, struct diagnostics *out, char lost[ERR_TEXT_MAX])
{
    for (int i = 0; i < in->n_parts; i++) {
        struct source_partition *log = in->parts[i].log;

        if (log != NULL && log->ops->conditions != NULL)
            log->ops->conditions(log, out);
        if (log != NULL && log->ops->lost_columns != NULL)
            append_lost_columns(log, lost);
    }
}
