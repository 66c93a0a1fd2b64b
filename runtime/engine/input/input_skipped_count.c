// SPDX-License-Identifier: Apache-2.0
//
// Tracks how many records of a partition a new job never saw, because they precede its start
// offset. The first commit stores the count, so that two versions can be compared
// (projections/deploy/missing_state.c).
//
// An external cluster and a SQLite outbox do not report what is removed from their middle. For them
// the job also stores "unread", the number of offsets below its position at which it found no
// record. Transaction markers and failed inserts add the same amount to that in every version.
#include "runtime/engine/input/input.h"

#include <stdio.h>

#include "runtime/engine/deploy/shadow_job_version.h"

static struct number_key part_number(const struct inputs *in, const struct input_part *p,
                                     enum number_kind kind)
{
    return (struct number_key){.kind = kind, in->sources[p->source].plan->topic, p->partition};
}

// Outbox rows are numbered from 1, and deleting the first rows does not advance the start offset.
void input_note_lost(const struct inputs *in, struct input_part *p)
{
    if (in->sources[p->source].plan->outbox.table == NULL)
        p->lost = p->first;
    else
        p->lost = (p->has_head ? p->record.offset : p->next) - 1;
}

int input_find_missed(struct inputs *in, struct input_part *p, struct err *e)
{
    int rc = p->log->ops->has_lost_rows != NULL
                 ? p->log->ops->has_lost_rows(p->log, p->committed, e)
                 : 0;

    if (rc != 1)
        return rc;
    p->has_missed = true;
    rc = in->store->ops->number_get(in->store, part_number(in, p, NUMBER_MISSED), &(int64_t){0}, e);
    p->misses_rows = rc == 0;
    return rc < 0 ? rc : 0;
}

void input_follow_missed(const struct inputs *in, struct input_part *p)
{
    if (!p->has_missed && in->sources[p->source].plan->outbox.table == NULL &&
        p->log->ops->has_lost_rows != NULL && p->log->ops->has_lost_rows(p->log, -1, NULL) == 1)
        p->has_missed = p->misses_rows = true;
}

static bool counts_unread(const struct inputs *in, const struct input_part *p)
{
    const struct input_source *s = &in->sources[p->source];

    if (s->plan->outbox.path != NULL)
        return s->plan->outbox.after != OUTBOX_DELETE;
    return p->log->ops->remote != NULL && !s->is_commands && !s->is_events;
}

// Release 0.2.0 stored no count, so none of its records are known to have been read.
int input_load_read(struct inputs *in, struct input_part *p, struct err *e)
{
    int64_t unread = p->committed;

    if (p->committed < 0 || !counts_unread(in, p))
        return 0;
    int rc = in->store->ops->number_get(in->store, part_number(in, p, NUMBER_UNREAD), &unread, e);
    p->n_read = p->stored_n_read = p->committed - unread;
    return rc < 0 ? rc : 0;
}

// Notes that the version or lost database which the job follows has read a former topic.
static int write_gone(struct inputs *in, const struct input_source *s, struct err *e)
{
    for (size_t i = 0; i < in->primary->n_offsets; i++) {
        const struct store_offset *o = &in->primary->offsets[i];

        if (o->partition < 0 || strcmp(o->topic, s->plan->topic) != 0 ||
            input_is_same_topic(o->topic_id, &s->topic))
            continue;
        return in->store->ops->number_put(in->store, NUMBER(GONE, o->topic), 1, e);
    }
    return 0;
}

int input_write_lost(struct inputs *in, const struct input_part *p, struct err *e)
{
    struct store *s = in->store;
    int rc = p->misses_rows ? s->ops->number_put(s, part_number(in, p, NUMBER_MISSED), 1, e) : 0;

    if (rc == 0 && p->committed < 0 && p->lost > 0)
        rc = s->ops->number_put(s, part_number(in, p, NUMBER_BEGAN), p->lost, e);
    if (rc == 0 && p->committed < 0 && p->slot == 0 && in->primary != NULL)
        rc = write_gone(in, &in->sources[p->source], e);
    bool is_stored = p->next - p->n_read == p->committed - p->stored_n_read &&
                     (p->stored_n_read > 0 || p->n_read == 0);
    if (rc == 0 && !is_stored && counts_unread(in, p))
        rc = s->ops->number_put(s, part_number(in, p, NUMBER_UNREAD), p->next - p->n_read, e);
    return rc;
}
