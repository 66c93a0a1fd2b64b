// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/request_wait.h"

#include "runtime/broker/access_control.h"

// --- partitions that are being opened ---
static struct bytes key_of(const struct awaited_slot *a)
{
    static_assert(offsetof(struct awaited_slot, partition) ==
                      offsetof(struct awaited_slot, topic) + sizeof a->topic,
                  "the two fields form one key");
    return bytes_of(&a->topic, sizeof a->topic + sizeof a->partition);
}

static void note_unopened(struct request *r, struct awaited_slot *a)
{
    if (ordered_set_find(&r->unopened, key_of(a)) == NULL)
        ordered_set_add(&r->unopened, &a->failed, key_of(a));
}

int request_replica_slot(struct request *r, struct uuid topic, int32_t partition, struct slot **out,
                         struct err *e)
{
    struct awaited_slot wanted = {.topic = topic, .partition = partition}, *a;
    struct ordered_node *failed = ordered_set_find(&r->unopened, key_of(&wanted));

    if (r->offloaded)
        return slot_get_by_id(&r->broker->slots, topic, partition, out, e);
    if (failed != NULL) {
        a = container_of(failed, struct awaited_slot, failed);
        return err_set(e, a->rc, "the partition cannot be opened: %s", err_name(a->rc));
    }
    int rc = slot_try_get_by_id(&r->broker->slots, topic, partition, out, e);
    if (rc == 0 || rc == LEAT_ENOTFOUND)
        return rc;
    a = arena_alloc(&r->arena, sizeof *a);
    *a = (struct awaited_slot){.topic = topic, .partition = partition, .rc = rc};
    if (rc == LEAT_EBUSY)
        list_push(&r->opening, &a->link);
    else
        note_unopened(r, a);
    return rc;
}

int request_slot(struct request *r, struct bytes topic, int32_t partition, struct slot **out,
                 struct err *e)
{
    if (!broker_leads(r->broker))
        return err_set(e, LEAT_EFENCED, "another node is the leader");
    struct broker_topic t;
    bool known = broker_topic_info(r->broker, topic, &t, NULL) == 0;

    return request_replica_slot(r, known ? t.id : (struct uuid){{0}}, partition, out, e);
}

void request_open(struct request *r, struct bytes topic, int32_t partition)
{
    struct awaited_slot *a = arena_zalloc(&r->arena, sizeof *a);

    if (request_slot(r, topic, partition, &a->slot, NULL) == 0)
        list_push(&r->opened, &a->link);
}

static void suspend(struct request *r, bool (*check)(struct wait *, bool), request_step *then,
                    int64_t deadline)
{
    r->then = then;
    r->wait.check = check;
    r->wait.deadline = deadline;
    waits_add(&r->broker->waits, &r->wait);
}

static void resume(struct request *r)
{
    request_step *then = r->then;

    r->then = NULL;
    then(r);
}

static bool retry_check(struct wait *w, bool expired)
{
    (void)expired;
    resume(container_of(w, struct request, wait));
    return true;
}

void request_retry_by(struct request *r, int64_t deadline)
{
    r->drop = NULL;
    suspend(r, retry_check, r->broker->apis->dispatch, deadline);
}

void request_retry(struct request *r)
{
    request_retry_by(r, INT64_MAX);
}

static bool slots_check(struct wait *w, bool expired)
{
    struct request *r = container_of(w, struct request, wait);

    (void)expired;
    while (!list_empty(&r->opening)) {
        struct awaited_slot *a = container_of(r->opening.next, struct awaited_slot, link);

        a->rc = slot_try_get_by_id(&r->broker->slots, a->topic, a->partition, &a->slot, NULL);
        if (a->rc == LEAT_EBUSY)
            return false;
        list_remove(&a->link);
        if (a->rc == 0)
            list_push(&r->opened, &a->link);
        else
            note_unopened(r, a);
    }
    resume(r);
    return true;
}

bool request_await_slots(struct request *r, request_step *again)
{
    if (list_empty(&r->opening))
        return false;
    suspend(r, slots_check, again, INT64_MAX);
    return true;
}

// --- work on another thread ---
struct offload {
    struct work work;
    struct request *request;
    request_step *run, *then;
};

static void offload_run(struct work *w)
{
    struct offload *o = container_of(w, struct offload, work);

    o->run(o->request);
}

static void offload_done(struct work *w)
{
    struct offload *o = container_of(w, struct offload, work);

    o->request->offloaded = false;
    o->then(o->request);
}

void request_offload(struct request *r, request_step *run, request_step *then)
{
    struct offload *o = arena_alloc(&r->arena, sizeof *o);

    *o = (struct offload){{.run = offload_run, .done = offload_done}, r, run, then};
    r->offloaded = true;
    worker_submit(&r->broker->chores, &o->work);
}

// --- metadata changes ---
struct submission {
    struct request *request;
    request_changed *done;
    void *arg;
};

static void submission_done(void *arg, int rc, const struct err *e)
{
    struct submission *s = arg;

    s->done(s->request, s->arg, rc, e);
    if (--s->request->n_changes == 0)
        resume(s->request);
}

void request_submit(struct request *r, const struct metadata_command *c, request_changed *done,
                    void *arg)
{
    struct submission *s = arena_alloc(&r->arena, sizeof *s);

    *s = (struct submission){r, done, arg};
    r->n_changes++;
    metadata_submit(r->broker, c, submission_done, s);
}

void request_submit_access(struct request *r, request_plan *plan, request_changed *done, void *arg)
{
    struct submission *s = arena_alloc(&r->arena, sizeof *s);
    struct access_update *u = arena_alloc(&r->arena, sizeof *u);

    ASSERT(r->n_changes == 0);
    *s = (struct submission){r, done, arg};
    *u = (struct access_update){plan, r, &r->session->principal, AUDIT_VIA_KAFKA,
                                .operation = r->q.api->name};
    r->n_changes++;
    metadata_submit_access(r->broker, u, submission_done, s);
}

void request_after_changes(struct request *r, request_step *then)
{
    r->then = then;
    if (r->n_changes == 0)
        resume(r);
}

bool request_await_changes(struct request *r)
{
    if (list_empty(&r->broker->changes.queue))
        return false;
    request_retry(r);
    return true;
}

void request_reply_op(struct request *r)
{
    request_reply(r, r->op);
}
