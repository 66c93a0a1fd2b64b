// SPDX-License-Identifier: Apache-2.0
//
// Link seams for the parts of the engine that the operators' unit tests never reach. Sinks and
// entities are tested as jobs, on the real engine.
#include "runtime/engine/delivery.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/sinks/delivery_record.h"

int run_deliver(struct run *r, const struct plan_node *n, struct event *ev,
                const struct delivery_new *d, struct err *e)
{
    (void)r, (void)n, (void)ev, (void)d, (void)e;
    UNREACHABLE("the fake run has no sinks");
}

bool run_backfills(struct run *r)
{
    (void)r;
    UNREACHABLE("the fake run has no sinks");
}

bool run_begin_listed_deletion(struct run *r)
{
    (void)r;
    UNREACHABLE("the fake run has no sinks");
}

void run_end_listed_deletion(struct run *r)
{
    (void)r;
    UNREACHABLE("the fake run has no sinks");
}

void record_writer_init(struct record_writer *w, const struct plan *p, const struct plan_node *n)
{
    (void)w, (void)p, (void)n;
}

void record_writer_append(struct record_writer *w, const struct event *ev, struct bytes body,
                          struct arena *a, struct buf *options)
{
    (void)w, (void)ev, (void)body, (void)a, (void)options;
    UNREACHABLE("the fake run has no sinks");
}

uint64_t run_set_occurrence(struct run *r, uint64_t occurrence)
{
    (void)r, (void)occurrence;
    return 0;
}

uint64_t run_origin(struct run *r, const struct event *ev)
{
    (void)r, (void)ev;
    return 0;
}

struct bytes event_header(const struct event *ev, const char *name)
{
    (void)ev, (void)name;
    UNREACHABLE("the fake run has no entities");
}

int64_t event_sequence(const struct plan *p, const struct event *ev)
{
    (void)p, (void)ev;
    UNREACHABLE("the fake run has no entities");
}

struct operator *decider_operator(const struct decider *d, int node)
{
    (void)d, (void)node;
    UNREACHABLE("the fake run has no entities");
}

int decider_has_result(const struct decider *d, struct bytes user, struct bytes key,
                       int64_t *fingerprint, struct err *e)
{
    (void)d, (void)user, (void)key, (void)fingerprint, (void)e;
    UNREACHABLE("the fake run has no entities");
}

int decider_end_trial(struct decider *d, int rc, struct err *e)
{
    (void)d, (void)rc, (void)e;
    UNREACHABLE("the fake run has no entities");
}

int decider_apply(struct decider *d, int source, struct event *ev, struct err *e)
{
    (void)d, (void)source, (void)ev, (void)e;
    UNREACHABLE("the fake run has no entities");
}

void decider_note_erasing(struct run *r, const struct event *ev)
{
    (void)r, (void)ev;
    UNREACHABLE("the fake run has no entities");
}

int operator_expired(struct operator *o, const struct value *key, const struct value *old,
                     int64_t at, struct err *e)
{
    (void)o, (void)key, (void)old, (void)at, (void)e;
    UNREACHABLE("a fake run has no changes()");
}
