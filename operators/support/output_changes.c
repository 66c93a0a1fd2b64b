// SPDX-License-Identifier: Apache-2.0
#include "operators/support/output_changes.h"

#include "runtime/engine/delivery.h"

static int upsert(struct output_changes *c, const struct event *row,
                  const struct retraction_item *x, struct err *e)
{
    if (c->shared)
        run_taken(c->state.op->run, c->ops->hash(c, x));
    return c->ops->upsert(c, row, x, e);
}

static int find_visible(struct output_changes *c, struct bytes key, struct retraction_item *out,
                        struct err *e)
{
    return c->state.index != NULL ? retraction_visible(&c->state, key, out, e) : 0;
}

static int withdraw(struct output_changes *c, const struct event *row,
                    const struct retraction_item *x, struct err *e)
{
    struct retraction_item other;
    int found = find_visible(c, x->key, &other, e), rc = 0;

    if (found < 0)
        return found;

    bool deletes = (found == 0 || c->ops->every_row) &&
                   !(c->shared && run_is_taken(c->state.op->run, c->ops->hash(c, x)));
    if (deletes)
        rc = c->ops->remove(c, row, x, e);
    if (rc == 0 && found > 0 && (deletes || !retraction_after(&other, x)))
        rc = upsert(c, row, &other, e);
    return rc;
}

static int arrive(struct output_changes *c, const struct event *row,
                  const struct retraction_item *x, struct err *e)
{
    struct retraction_item seen;
    int rc = find_visible(c, x->key, &seen, e);

    if (rc < 0)
        return rc;
    if (rc == 0 || retraction_after(x, &seen))
        return upsert(c, row, x, e);
    if (c->ops->every_row) {
        rc = upsert(c, row, x, e);
        return rc == 0 ? upsert(c, row, &seen, e) : rc;
    }

    // A version that is older than the one it replaces may uncover another row.
    const struct retraction_item *was = retraction_find(c->state.was, c->state.n_was, x->key);
    return was != NULL && retraction_after(was, &seen) ? upsert(c, row, &seen, e) : 0;
}

int output_changes_settle(struct output_changes *c, const struct event *row, struct err *e)
{
    struct retraction *s = &c->state;
    bool every_row = c->ops->every_row;
    int rc = retraction_begin(s, row, e);

    if (rc == 0 && retraction_is_unknown(s))
        rc = c->ops->untracked(c, row, e);
    for (size_t i = 0; i < s->n_was && rc == 0; i++)
        if (retraction_find(s->now, s->n_now, s->was[i].key) == NULL)
            rc = withdraw(c, row, &s->was[i], e);
    for (size_t i = 0; i < s->n_now && rc == 0; i++)
        if (every_row || retraction_find(s->now, s->n_now, s->now[i].key) == &s->now[i])
            rc = arrive(c, row, &s->now[i], e);
    retraction_done(s);
    return rc;
}

struct listing {
    struct output_changes *changes;
    struct event row;
};

static int list_item(void *arg, const struct retraction_item *x, struct err *e)
{
    const struct listing *l = arg;
    struct retraction_item now = *x;

    now.time = l->row.time;
    int rc = l->changes->ops->upsert(l->changes, &l->row, &now, e);
    return rc == 0 ? run_listed(l->changes->state.op->run, e) : rc;
}

int output_changes_list(struct output_changes *c, int64_t time, struct err *e)
{
    struct listing l = {
        c, {.topic = BYTES_LIT(CORRECTIONS), .partition = -1, .offset = -1, .time = time}};

    return c->lists_hidden ? retraction_each_sorted(&c->state, list_item, &l, e)
                           : retraction_each_visible(&c->state, list_item, &l, e);
}
