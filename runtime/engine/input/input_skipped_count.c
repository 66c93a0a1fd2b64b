// SPDX-License-Identifier: Apache-2.0
//
// Tracks how many records of a partition a new job never saw, because they precede its start
// offset. The first commit stores the count, so that two versions can be compared
// (projections/upgrade/missing_state.c).
#include "runtime/engine/input/input.h"

#include <stdio.h>

enum { NAME_BYTES = 300 };

static const char *name_of(const struct inputs *in, const struct input_part *p, const char *what,
                           char out[NAME_BYTES])
{
    snprintf(out, NAME_BYTES, "%s %.255s/%d", what, in->sources[p->source].plan->topic,
             p->partition);
    return out;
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
    char name[NAME_BYTES];
    int rc = p->log->ops->has_lost_rows != NULL
                 ? p->log->ops->has_lost_rows(p->log, p->committed, e)
                 : 0;

    if (rc != 1)
        return rc;
    rc = in->store->ops->number_get(in->store, name_of(in, p, "missed", name), &(int64_t){0}, e);
    p->misses_rows = rc == 0;
    return rc < 0 ? rc : 0;
}

int input_write_lost(struct inputs *in, const struct input_part *p, struct err *e)
{
    struct store *s = in->store;
    char name[NAME_BYTES];
    int rc = p->misses_rows ? s->ops->number_put(s, name_of(in, p, "missed", name), 1, e) : 0;

    if (rc == 0 && p->committed < 0 && p->lost > 0)
        rc = s->ops->number_put(s, name_of(in, p, "began", name), p->lost, e);
    return rc;
}
