// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/claim.h"

#include "runtime/base/heap.h"

static int close_ruling(struct store *s, const char *topic, const char *result, int64_t now,
                        struct err *e)
{
    struct ruling r;
    int64_t commit_id;
    int rc = s->ops->ruling_get(s, true, topic, &r, e);

    if (rc != 1)
        return rc;
    rc = s->ops->begin(s, now, e);
    if (rc == 0)
        rc = s->ops->ruling_done(s, r.id, result, e);
    if (rc == 0)
        rc = s->ops->commit(s, &(struct store_commit){.now = now}, &commit_id, e);
    if (rc != 0)
        s->ops->abort(s);
    return rc;
}

// A ruling for which nothing waits is closed, or it would meet other rows at a later start.
static int prepare_ruling(struct store *s, const struct publisher_claim *c, const char *topic,
                          int64_t now, struct err *e)
{
    bool waits = false;
    int rc = 0;

    for (size_t i = 0; i < c->n_marks && rc == 0; i++) {
        const struct publisher_mark *m = &c->marks[i];

        if (strcmp(m->topic, topic) != 0)
            continue;
        waits = waits || m->published < m->made;
        rc = s->ops->outbox_mark(s, m->id, m->partition, m->published - 1, e);
    }
    return rc != 0 || waits ? rc : close_ruling(s, topic, "nothing to do", now, e);
}

int claim_outputs(struct store *s, const struct outputs *o, struct publisher *p, int64_t now,
                  struct err *e)
{
    struct publisher_claim c = {.incarnation = s->incarnation, .n_outputs = (size_t)o->n_dests};
    struct ruling r;
    int rc = s->ops->ruling_get(s, true, RULING_ALL_OUTPUTS, &r, e);

    c.accepts = rc == 1 && r.kind == RULING_ACCEPT;
    c.marks = s->ops->outbox_marks(s, &c.n_marks);
    c.outputs = heap_zalloc((c.n_outputs + 1) * sizeof *c.outputs);
    for (size_t i = 0; i < c.n_outputs && rc >= 0; i++) {
        rc = s->ops->ruling_get(s, true, o->dests[i].topic, &r, e);
        c.outputs[i] = (struct publisher_output){.topic = o->dests[i].topic, .ruled = rc == 1};
    }
    if (rc >= 0)
        rc = p->ops->claim(p, &c, e);
    // An `accept` that has not helped is closed too, or it would excuse some later trouble.
    if (rc == LEAT_ESTOPPED) {
        struct err why;
        int closed = close_ruling(s, RULING_ALL_OUTPUTS, "the job has stopped again", now, &why);

        if (closed != 0)
            rc = err_set(e, closed, "%s", why.text);
    }
    for (size_t i = 0; i < c.n_outputs && rc == 0; i++)
        if (c.outputs[i].ruled)
            rc = prepare_ruling(s, &c, c.outputs[i].topic, now, e);
    if (rc == 0)
        rc =
            close_ruling(s, RULING_ALL_OUTPUTS, "the job goes on with what its file knows", now, e);
    heap_free(c.outputs);
    heap_free(c.marks);
    return rc;
}
