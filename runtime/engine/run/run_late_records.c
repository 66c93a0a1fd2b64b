// SPDX-License-Identifier: Apache-2.0
//
// Late records: counts, samples and reports them. A user who finds a record missing from a table
// needs to know what advanced the watermark past it: later records, or the clock while the source
// was idle.
#include "runtime/base/array.h"
#include "runtime/engine/run/run.h"

#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/engine/output/divergence.h"
#include "runtime/engine/run/run_trace.h"

static void note_last(struct run *r, const struct run_sample *x, const struct event *ev)
{
    struct run_last_late *l = &r->last_late;

    *l = (struct run_last_late){.time = x->time,
                                .watermark = x->watermark,
                                .clock_at = x->clock_at,
                                .offset = x->offset,
                                .partition = x->partition,
                                .is_version = plan_node_has(x->node, TRAIT_AS_OF)};
    snprintf(l->topic, sizeof l->topic, "%.*s", BYTES_FMT(ev->topic));
}

// Formats a time to the second. The result is empty outside the years 1 to 9999.
static void format_time(int64_t t, char out[DATETIME_TEXT_SIZE])
{
    out[0] = 0;
    if (t < DATETIME_MIN || t > DATETIME_MAX)
        return;
    datetime_format(t, out);
    memcpy(out + 19, "Z", 2);
}

void run_tell_late(const struct run *r, char *out, size_t n)
{
    const struct run_last_late *l = &r->last_late;
    char time[DATETIME_TEXT_SIZE], w[DATETIME_TEXT_SIZE], clock[DATETIME_TEXT_SIZE];

    out[0] = 0;
    if (l->topic[0] == 0)
        return;
    format_time(l->time, time);
    format_time(l->watermark, w);
    format_time(l->clock_at, clock);
    if (l->is_version)
        snprintf(out, n,
                 "%s:%d@%lld of %s was processed, but came too late for a temporal join that had "
                 "reached %s, so earlier results may lack what it wrote. %s",
                 l->topic, (int)l->partition, (long long)l->offset, time, w,
                 clock[0] != 0 ? "Its source was idle: set `idle = false`"
                               : "Raise its source's `disorder` or the join's `wait`");
    else if (clock[0] != 0)
        snprintf(out, n,
                 "%s:%d@%lld of %s arrived too late: the source was idle, so the clock advanced "
                 "the watermark to %s, at %s. To prevent that, set the source's `idle = false`",
                 l->topic, (int)l->partition, (long long)l->offset, time, w, clock);
    else
        snprintf(
            out, n,
            "%s:%d@%lld of %s arrived too late: earlier records had advanced the watermark to %s. "
            "To wait for such records, raise the source's `disorder` or the window's `grace`",
            l->topic, (int)l->partition, (long long)l->offset, time, w);
}

static int write_sample(struct run *r, const struct run_sample *x, struct err *e)
{
    const uint8_t *p = r->sample_bytes.p + x->pos;
    struct late_row row = {.op = bytes_str(x->node->id),
                           .topic = bytes_of(p, x->topic_n),
                           .partition = x->partition,
                           .offset = x->offset,
                           .time = x->time,
                           .watermark = x->watermark,
                           .clock_at = x->clock_at};

    row.key = x->null_key ? BYTES_NULL : bytes_of(p + x->topic_n, x->key_n);
    row.value = x->null_value ? BYTES_NULL : bytes_of(p + x->topic_n + x->key_n, x->value_n);
    return r->store->ops->late_add(r->store, &row, e);
}

int run_trim(struct run *r, struct err *e)
{
    bool is_by_clock = false;
    int rc = 0;

    for (size_t i = 0; i < r->n_samples && rc == 0; i++) {
        rc = write_sample(r, &r->samples[i], e);
        is_by_clock = is_by_clock || r->samples[i].clock_at != WATERMARK_NONE;
    }
    if (rc == 0 && is_by_clock)
        rc = r->store->ops->number_put(r->store, DIVERGED_LATE_NUMBER, 1, e);
    r->n_samples = 0;
    r->sample_bytes.n = 0;
    return rc;
}

void run_late(struct run *r, struct operator *o, struct event *ev, int64_t watermark)
{
    struct run_number *of = r->late_of[o->node - r->plan->nodes];
    struct run_sample *x;
    struct buf key = BUF_EMPTY;
    int64_t clock_at = r->source != NULL ? watermark_clock_at(r->source, r->now) : WATERMARK_NONE;

    ASSERT(plan_node_has(o->node, TRAIT_COUNTS_LATE));
    run_count(r, r->late);
    run_count(r, of);
    ARRAY_RESERVE(r->samples, r->cap_samples, r->n_samples + 1);
    x = &r->samples[r->n_samples++];
    *x = (struct run_sample){.node = o->node,
                             .offset = ev->offset,
                             .time = ev->time,
                             .watermark = watermark,
                             .clock_at = clock_at,
                             .partition = ev->partition,
                             .pos = r->sample_bytes.n,
                             .topic_n = ev->topic.n};
    note_last(r, x, ev);
    buf_append_bytes(&r->sample_bytes, ev->topic);
    x->null_key = value_is_nil(&ev->key) || value_key_bytes(&ev->key, &key, NULL) != 0;
    x->key_n = x->null_key ? 0 : key.n;
    buf_append(&r->sample_bytes, key.p, x->key_n);
    buf_deinit(&key);
    x->null_value = ev->view.root.type == VALUE_MISSING;
    x->value_n = r->sample_bytes.n;
    if (!x->null_value && !bytes_is_null(ev->view.raw))
        buf_append_bytes(&r->sample_bytes, ev->view.raw);
    else if (!x->null_value && value_write_json(&ev->view.root, &r->sample_bytes, NULL) != 0)
        x->null_value = true;
    x->value_n = r->sample_bytes.n - x->value_n;
}

// A retried write is not late: while it was parked, it has blocked the lookups of its row.
int run_check_write(struct run *r, struct operator *o, struct event *ev, struct err *e)
{
    int rc = 0;

    if (r->probe != 0 || (r->tracer != NULL && r->tracer->past != NULL))
        return 0;
    for (int i = 0; i < r->n_temporal_joins && rc == 0; i++) {
        struct operator *join = r->ops[r->temporal_joins[i]];

        if (join->type->written != NULL)
            rc = join->type->written(join, (int)(o->node - r->plan->nodes), ev, e);
    }
    return rc;
}
