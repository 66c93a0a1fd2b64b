// SPDX-License-Identifier: Apache-2.0
//
// Truncation detection for the partitions of the embedded broker. A partition that has lost records
// gives their offsets to new ones, which a job with a later position would never read.
//
// Usually the new records have a higher leader epoch than the job's position (KIP-320; see
// jobs_past_end.h). They do not if the position has no epoch, or the server could not raise it. A
// job that finds such a partition too short stores its end as the mark of the position, so it stays
// stopped when the partition has grown again. `leat inputs resume` continues there, and clears the
// mark.
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/input/input_internal.h"
#include "runtime/engine/job_transact.h"

int32_t input_current_epoch(struct source_partition *log)
{
    bool is_writable;

    return log->ops->epoch != NULL ? log->ops->epoch(log, &is_writable) : -1;
}

int64_t input_truncated_at(struct source_partition *log, const struct source_place *at)
{
    if (log->ops->forked_at == NULL)
        return at->next;
    int64_t next =
        at->mark.sign == SOURCE_MARK_TRUNCATED ? min_i64(at->mark.offset, at->next) : at->next;
    return log->ops->forked_at(log, at->epoch, next);
}

struct shortened {
    const struct inputs *in;
    struct store_offset *offsets;
    size_t n;
};

// Returns the end from which new records would pass for those that the job has read, or -1. A
// read-only partition gets none, and its right directory may still be put back.
static int64_t reused_from(const struct inputs *in, const struct input_part *p)
{
    const struct input_source *s = &in->sources[p->source];
    int64_t start, stable;
    bool is_writable;

    if (p->log->ops->epoch == NULL || s->is_events || (s->is_commands && in->skips_commands) ||
        p->log->ops->bounds(p->log, &start, &stable, NULL) != 0 || stable >= p->committed)
        return -1;
    int32_t epoch = p->log->ops->epoch(p->log, &is_writable);
    bool epoch_tells = p->epoch >= 0 && p->epoch < epoch;
    bool is_marked = p->resumed.sign == SOURCE_MARK_TRUNCATED && p->resumed.offset <= stable;
    return is_writable && !epoch_tells && !is_marked ? stable : -1;
}

static int mark_if_shortened(void *arg, const struct store_offset *o)
{
    struct shortened *all = arg;

    for (int i = 0; i < all->in->n_parts; i++) {
        const struct input_part *p = &all->in->parts[i];

        if (p->partition != o->partition || strcmp(topic_of(all->in, p), o->topic) != 0)
            continue;
        int64_t end = reused_from(all->in, p);
        if (end < 0)
            return 0;
        struct store_offset *marked = &all->offsets[all->n++];
        *marked = *o;
        marked->topic = topic_of(all->in, p);
        marked->mark = (struct source_mark){end, SOURCE_MARK_TRUNCATED};
        return 0;
    }
    return 0;
}

static int add_marks(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct shortened *all = arg;

    (void)s;
    (void)e;
    c->offsets = all->offsets;
    c->n_offsets = all->n;
    return 0;
}

int inputs_mark_truncated(struct inputs *in, struct job *j, int64_t now, struct err *e)
{
    if (in->gate != NULL || in->n_parts == 0) // each leader of a cluster has an epoch of its own
        return 0;
    struct shortened all = {.in = in,
                            .offsets = heap_alloc((size_t)in->n_parts * sizeof *all.offsets)};
    int rc = in->store->ops->offsets(in->store, mark_if_shortened, &all, e);

    if (rc == 0 && all.n > 0)
        rc = job_transact(j, &(struct job_transaction){.now = now, .write = add_marks, .arg = &all},
                          e);
    heap_free(all.offsets);
    return rc;
}
