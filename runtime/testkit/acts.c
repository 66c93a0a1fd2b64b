// SPDX-License-Identifier: Apache-2.0
//
// A test as a list of what it does. Each act stands for one word of a test and does what that word
// does: a send moves the clock, appends and runs to rest, unless it is part of a batch.
#include "runtime/testkit/acts.h"

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/testkit/crash_points.h"
#include "runtime/testkit/driver_log.h"
#include "runtime/testkit/simulated_receiver.h"

void acts_add(struct acts *a, const struct act *act)
{
    if (a->n == a->cap) {
        a->cap = a->cap > 0 ? a->cap * 2 : 32;
        a->items = heap_realloc(a->items, a->cap * sizeof *a->items);
    }
    a->items[a->n++] = *act;
}

void acts_clear(struct acts *a)
{
    a->n = 0;
}

void acts_deinit(struct acts *a)
{
    heap_free(a->items);
    *a = (struct acts){0};
}

static int send(struct driver *d, const struct act *a, struct err *e)
{
    int rc;

    driver_set_now(d, a->ms);
    rc = driver_send(d, a->topic, &a->record, e);
    return rc != 0 || a->quiet ? rc : driver_run(d, e);
}

static int restart(struct driver *d, const struct act *a, struct err *e)
{
    int rc = a->kind == ACT_UPGRADE ? driver_upgrade(d, &a->to, e) : driver_restart(d, e);

    return rc == 0 ? driver_run(d, e) : rc;
}

static int switch_version(struct driver *d, const struct act *a, struct err *e)
{
    struct driver_objections objections = {0};
    struct buf text = BUF_EMPTY;
    int rc = driver_switch(d, a->to.plan, a->approval, &objections, e);

    diagnostics_join(&objections.list, &text);
    if (rc == 1 && a->approval != DRIVER_HOLD)
        rc = err_set(e, LEAT_ESTOPPED, "the switch is held: %s", buf_cstr(&text));
    buf_deinit(&text);
    driver_objections_deinit(&objections);
    return rc < 0 ? rc : driver_run(d, e);
}

bool act_decision_matches(const struct act_decision *d, const struct parked_row *row)
{
    return (row->state != PARKED_SEQUENCE || d->id != 0 || d->offset >= 0) &&
           (d->id == 0 || d->id == row->id) && (d->offset < 0 || d->offset == row->offset) &&
           (bytes_is_null(d->key) || (!bytes_is_null(row->key) && bytes_eq(d->key, row->key))) &&
           (bytes_is_null(d->topic) || bytes_eq(d->topic, row->topic)) &&
           (d->class == NULL || strcmp(d->class, err_name(row->class)) == 0);
}

struct deciding {
    const struct act_decision *about;
    struct decision *list;
    size_t n, cap;
};

static int add_decisions(void *arg, const struct parked_row *row)
{
    struct deciding *x = arg;
    struct decision edit = {DECISION_EDIT, row->id, .value = x->about->value};
    struct decision then = {x->about->kind, row->id, .reason = BYTES_LIT("skipped by the test")};

    if (!act_decision_matches(x->about, row))
        return 0;
    then.render = x->about->render;
    if (!bytes_is_null(edit.value))
        ARRAY_PUSH(x->list, x->n, x->cap, edit);
    if (then.kind == DECISION_SKIP || bytes_is_null(edit.value) || row->state != PARKED_SEQUENCE)
        ARRAY_PUSH(x->list, x->n, x->cap, then);
    return 0;
}

static int decide_in_shard(struct driver *d, const struct act *a, int64_t now, bool is_first,
                           struct err *e)
{
    struct store *s = driver_store(d);
    struct deciding x = {.about = a->decision};
    int rc = s->ops->park_scan(s, NULL, NULL, add_decisions, &x, e);

    crash_points_leave(driver_points(d), s); // a decision that a crash loses is simply not made
    if (rc == 0 && x.n > 0)
        rc = job_decide(driver_job(d), x.list, x.n, now, e);
    crash_points_store(driver_points(d), s);
    heap_free(x.list);
    // job_decide first stores the results of deliveries, which can remove a selected dead letter.
    return rc == LEAT_ENOTFOUND && is_first ? decide_in_shard(d, a, now, false, e) : rc;
}

static int decide(struct driver *d, const struct act *a, struct err *e)
{
    int rc = 0;

    driver_receiver(d)->decisions++;
    for (struct driver *s = d; s != NULL && rc == 0; s = driver_next_shard(s))
        rc = decide_in_shard(s, a, driver_now(d), true, e);
    return rc == 0 ? driver_run(d, e) : rc;
}

static void expect_more(struct driver *d, const struct act *a, bool coming)
{
    struct driver_topic *t = driver_log_topic(driver_topics(d), a->topic, a->record.partition);

    t->parts[a->record.partition].coming = coming;
}

int act_do(struct driver *d, const struct act *a, struct err *e)
{
    switch (a->kind) {
    case ACT_SEND:
        return send(d, a, e);
    case ACT_BATCH_BEGIN:
        driver_batch_begin(d);
        return 0;
    case ACT_BATCH_END:
        return driver_batch_end(d, e);
    case ACT_RUN:
        return driver_run(d, e);
    case ACT_ADVANCE:
        return driver_advance(d, a->ms, e);
    case ACT_RESTART:
        return restart(d, a, e);
    case ACT_UPGRADE:
        return restart(d, a, e);
    case ACT_SWITCH:
        return switch_version(d, a, e);
    case ACT_DECIDE:
        return decide(d, a, e);
    case ACT_OBSERVE:
        return 0;
    case ACT_CLOCK:
        driver_set_now(d, a->ms);
        return 0;
    case ACT_COMING:
    case ACT_CAME:
        expect_more(d, a, a->kind == ACT_COMING);
        return 0;
    }
    UNREACHABLE("an act");
}
