// SPDX-License-Identifier: Apache-2.0
//
// Passes the change events of a source with format = "debezium" through its stored rows
// (debezium_rows.h), before they enter the plan.
//
// A truncate becomes one record for each row that it deletes. They all have the truncate's offset
// and belong to one step, but each succeeds or is parked on its own.
//
// A record whose unchanged values have been filled in is parked as the completed row. By the time
// of its retry, the stored row may be a later version.
#include "runtime/engine/job_parts.h"

#include "runtime/engine/class.h"
#include "runtime/engine/input/debezium_rows.h"

// A truncate that is being turned into records.
struct truncation {
    struct job *job;
    const struct input_source *source;
    const struct event *event;
    // The truncate as the head of its partition, and how its records enter; NULL in a retry.
    const struct input_part *head;
    job_enter_cb *enter;
    struct arena arena;
    struct err *err;
};

// Applies the event's change, and gives the event its completed row.
static int apply(struct job *j, const struct input_source *s, struct event *ev,
                 enum debezium_arrival how, struct debezium_outcome *out, struct err *e)
{
    int rc = debezium_rows_apply(&j->run.debezium[s->node], ev->change, how, j->run.arena, out, e);

    j->run.wait_ms = -1;
    if (rc == 0 && !bytes_is_null(out->row))
        rc = input_scan_row(s, out->row, j->run.arena, ev, e);
    return rc;
}

static int decode_truncated(struct truncation *t, const struct batch_record *r, struct event *ev)
{
    struct input_raw raw = {.record = r,
                            .partition = t->event->partition,
                            .now = INT64_MAX,
                            .near = t->event->time,
                            .arena = t->job->run.arena};

    return input_decode(t->source, &raw, ev, t->err);
}

// --- from the topic ---

static int enter_change(struct job *j, struct input_part *p, job_enter_cb *enter, struct err *e)
{
    const struct input_source *s = &j->in.sources[p->source];
    struct bytes value = p->record.value;
    struct debezium_outcome o;
    struct err why;

    err_clear(&why);
    int rc = apply(j, s, &p->event, DEBEZIUM_READ, &o, &why);
    if (rc != 0 && class_of(rc) == 0) {
        *e = why;
        return rc;
    }
    if (o.is_ignored || enter == NULL)
        return 0;
    if (rc != 0 && p->class == 0) {
        p->class = class_of(rc);
        p->message = arena_strdup(j->run.arena, why.text);
    }
    if (!bytes_is_null(o.row))
        p->record.value = debezium_completed_row(o.row, p->event.binary_fields, j->run.arena);
    rc = enter(j, p, e);
    p->record.value = value;
    if (rc != 1)
        return rc;
    rc = debezium_rows_undo(&j->run.debezium[s->node], &o, e);
    return rc != 0 ? rc : 1;
}

static int enter_truncated(void *arg, struct bytes key, struct bytes value)
{
    struct truncation *t = arg;
    struct job *j = t->job;
    struct input_part p = {.source = t->head->source,
                           .partition = t->head->partition,
                           .slot = t->head->slot,
                           .record = t->head->record,
                           .timed = t->head->timed,
                           .time = t->head->time};

    p.record.key = key;
    p.record.value = value;
    arena_init(&p.arena);
    j->run.arena = &p.arena;

    int rc = decode_truncated(t, &p.record, &p.event);
    if (rc == 0)
        rc = enter_change(j, &p, t->enter, t->err);
    if (rc == 0 && j->run.n_samples > SAMPLES_KEPT_MAX)
        rc = run_trim(&j->run, t->err);
    arena_deinit(&p.arena);
    return rc;
}

int job_debezium_record(struct job *j, struct input_part *p, job_enter_cb *enter, bool omit,
                        struct err *e)
{
    const struct input_source *s = &j->in.sources[p->source];
    struct truncation t = {j, s, &p->event, p, enter, .err = e};

    if (p->event.change->op != DEBEZIUM_TRUNCATE)
        return enter_change(j, p, omit ? NULL : enter, e);
    if (p->class == 0) {
        int rc = debezium_rows_truncate(&j->run.debezium[s->node], &p->event.change->position,
                                        enter_truncated, &t, e);

        j->run.arena = &p->arena;
        if (class_of(rc) == 0)
            return rc;
        p->class = class_of(rc);
        p->message = arena_strdup(&p->arena, e->text);
    }
    return omit ? 0 : enter(j, p, e);
}

// --- again ---

// Deletes a row for a retried truncate. A row whose deletion fails stays for the next retry.
static int retry_truncated(void *arg, struct bytes key, struct bytes value)
{
    struct truncation *t = arg;
    struct job *j = t->job;
    struct batch_record r = {
        .offset = t->event->offset, .timestamp = t->event->timestamp, .key = key, .value = value};
    struct debezium_outcome o;
    struct event ev;

    arena_reset(&t->arena);

    int rc = decode_truncated(t, &r, &ev);
    if (rc == 0)
        rc = run_enter(&j->run, t->source->node, OUT_MAIN, &ev, t->err);
    return rc == 0 ? apply(j, t->source, &ev, DEBEZIUM_READ, &o, t->err) : rc;
}

static int retry_truncate(struct job *j, const struct input_source *s, const struct event *ev,
                          struct err *e)
{
    struct truncation t = {j, s, ev, .err = e};
    struct arena *outer = j->run.arena;

    arena_init(&t.arena);
    j->run.arena = &t.arena;

    int rc = debezium_rows_truncate(&j->run.debezium[s->node], &ev->change->position,
                                    retry_truncated, &t, e);
    j->run.arena = outer;
    arena_deinit(&t.arena);
    return rc == 0 ? JOB_DEBEZIUM_DONE : rc;
}

int job_debezium_again(struct job *j, const struct input_source *s, struct event *ev, int class,
                       struct err *e)
{
    bool is_outdated = j->store->tables != NULL && j->store->tables->outdated;
    struct debezium_outcome o;

    if (ev->change == NULL || input_awaits(class))
        return class;
    if (ev->change->op == DEBEZIUM_TRUNCATE)
        return class != 0 ? class : retry_truncate(j, s, ev, e);

    struct err why = {0};
    int rc = apply(j, s, ev, is_outdated ? DEBEZIUM_OUTDATED : DEBEZIUM_RETRIED, &o, &why);
    if (rc != 0 && (class == 0 || class_of(rc) == 0)) {
        *e = why;
        return rc;
    }
    return o.is_ignored ? JOB_DEBEZIUM_DONE : class;
}
