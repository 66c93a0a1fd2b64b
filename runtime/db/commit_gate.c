// SPDX-License-Identifier: Apache-2.0
//
// Two counters and a flag, which are read without the lock. commit_gate_of is in db_capture.c.
#include "runtime/db/commit_gate.h"

#include <stdatomic.h>
#include <stdio.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/heap.h"

struct commit_gate {
    atomic_int references;
    _Atomic int64_t newest, confirmed;
    atomic_bool failed, announced;
    struct commit_terms terms;
    char reason[ERR_TEXT_MAX]; // constant once `failed` is set
    pthread_mutex_t lock;      // held to change `confirmed`, `failed` and `watchers`
    pthread_cond_t changed;
    struct link watchers;
};

struct commit_gate *commit_gate_new(void)
{
    struct commit_gate *g = heap_zalloc(sizeof *g);

    g->references = 1;
    pthread_mutex_init(&g->lock, NULL);
    cond_init(&g->changed);
    list_init(&g->watchers);
    return g;
}

struct commit_gate *commit_gate_retain(struct commit_gate *g)
{
    if (g != NULL)
        g->references++;
    return g;
}

void commit_gate_release(struct commit_gate *g)
{
    if (g == NULL || --g->references > 0)
        return;
    ASSERT(list_empty(&g->watchers));
    pthread_cond_destroy(&g->changed);
    pthread_mutex_destroy(&g->lock);
    heap_free(g);
}

int64_t commit_gate_ticket(const struct commit_gate *g)
{
    return g != NULL ? g->newest : 0;
}

int commit_gate_check(const struct commit_gate *g, int64_t ticket, struct err *e)
{
    if (g == NULL)
        return 0;
    // The flag is read first: once it is set, `confirmed` is final.
    bool failed = g->failed;

    if (ticket <= g->confirmed)
        return 0;
    return failed ? err_set(e, LEAT_EFENCED, "%s", g->reason) : LEAT_EAGAIN;
}

int commit_gate_wait(struct commit_gate *g, int64_t ticket, int64_t ms, struct err *e)
{
    int rc = commit_gate_check(g, ticket, e);

    if (rc != LEAT_EAGAIN)
        return rc;
    int64_t deadline = cond_deadline(ms);

    pthread_mutex_lock(&g->lock);
    while (commit_gate_check(g, ticket, NULL) == LEAT_EAGAIN)
        if (!cond_wait_until(&g->changed, &g->lock, deadline))
            break;
    pthread_mutex_unlock(&g->lock);
    return commit_gate_check(g, ticket, e);
}

void commit_gate_watch(struct commit_gate *g, struct commit_gate_watcher *w)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    list_push(&g->watchers, &w->link);
    pthread_mutex_unlock(&g->lock);
}

void commit_gate_unwatch(struct commit_gate *g, struct commit_gate_watcher *w)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    list_remove(&w->link);
    pthread_mutex_unlock(&g->lock);
}

const struct commit_terms *commit_gate_terms(const struct commit_gate *g)
{
    return &g->terms;
}

void commit_gate_announce(struct commit_gate *g)
{
    if (g != NULL)
        g->announced = true;
}

void commit_gate_set_terms(struct commit_gate *g, const struct commit_terms *terms)
{
    g->terms = *terms;
}

bool commit_gate_is_announced(const struct commit_gate *g)
{
    return g->announced;
}

static void notify(struct commit_gate *g)
{
    pthread_cond_broadcast(&g->changed);
    for (struct link *l = g->watchers.next; l != &g->watchers; l = l->next) {
        struct commit_gate_watcher *w = container_of(l, struct commit_gate_watcher, link);

        w->changed(w->arg);
    }
}

int64_t commit_gate_advance(struct commit_gate *g)
{
    return ++g->newest;
}

void commit_gate_confirm(struct commit_gate *g, int64_t ticket)
{
    ASSERT(ticket <= g->newest);
    pthread_mutex_lock(&g->lock);
    if (!g->failed && ticket > g->confirmed) {
        g->confirmed = ticket;
        notify(g);
    }
    pthread_mutex_unlock(&g->lock);
}

void commit_gate_fail(struct commit_gate *g, const char *reason)
{
    pthread_mutex_lock(&g->lock);
    if (!g->failed) {
        snprintf(g->reason, sizeof g->reason, "%s", reason);
        g->failed = true;
        notify(g);
    }
    pthread_mutex_unlock(&g->lock);
}
