// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/memory_budget.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "runtime/base/cgroup.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap_trim.h"
#include "runtime/base/minmax.h"

// The time between measurements, while the process uses more or less than an eighth of its budget.
enum { TIGHT_MS = 100, ROOMY_MS = 500 };

static struct {
    int64_t bytes, expected_jobs; // constant once threads run
    _Atomic int64_t n_accounts;
    _Atomic int64_t due_ms; // the next measurement; INT64_MAX while a thread takes one
    atomic_bool has_freed;
    int64_t trimmed; // the least resident size since the last trim; for the measuring thread

    pthread_mutex_t lock; // guards the fields below
    struct link accounts;
    int64_t pool, weights, claims;
} budget = {.bytes = INT64_MAX,
            .expected_jobs = 1,
            .lock = PTHREAD_MUTEX_INITIALIZER,
            .accounts = {&budget.accounts, &budget.accounts},
            .pool = INT64_MAX};

static int64_t resident_bytes(void)
{
    FILE *f = fopen("/proc/self/statm", "re");
    char text[128], *rest;

    if (f == NULL || fgets(text, sizeof text, f) == NULL)
        text[0] = 0;
    if (f != NULL)
        (void)fclose(f);
    (void)strtoll(text, &rest, 10);
    return strtoll(rest, NULL, 10) * sysconf(_SC_PAGESIZE);
}

void memory_budget_set(int64_t bytes, size_t expected_jobs)
{
    struct sysinfo s;
    int64_t machine = sysinfo(&s) == 0 ? (int64_t)s.totalram * s.mem_unit : INT64_MAX;

    if (bytes == 0)
        bytes = memory_default_budget(cgroup_memory(CGROUP_MEMBERSHIP, CGROUP_ROOT), machine);
    if (fail_switch("no_memory_budget"))
        return;
    budget.bytes = bytes;
    budget.pool = max_i64(bytes / 2, bytes / 8 * 7 - 2 * (int64_t)MEMORY_SHARE_ROOMY);
    budget.expected_jobs = max_i64((int64_t)expected_jobs, 1);
    heap_trim_above(bytes / 16);
}

int64_t memory_budget_bytes(void)
{
    return budget.bytes;
}

int64_t memory_budget_per_job(void)
{
    return budget.bytes / max_i64(budget.expected_jobs, budget.n_accounts);
}

static int64_t claim_of(const struct memory_account *a)
{
    return memory_claim(a->share, a->use.cached);
}

// Returns the part of its fair share for which a job has no use.
static int64_t spare_of(const struct memory_account *a)
{
    int64_t fair = budget.pool / budget.weights * a->activity;

    return fair - memory_claim(fair, a->use.cached);
}

static int64_t spare_of_all(void)
{
    int64_t spare = 0;

    for (struct link *l = budget.accounts.next; l != &budget.accounts; l = l->next)
        spare += spare_of(container_of(l, struct memory_account, link));
    return spare;
}

void memory_budget_join(struct memory_account *a)
{
    pthread_mutex_lock(&budget.lock);
    list_push(&budget.accounts, &a->link);
    a->activity = MEMORY_IDLE;
    a->share = 0;
    budget.weights += a->activity;
    budget.n_accounts++;
    pthread_mutex_unlock(&budget.lock);
}

void memory_budget_leave(struct memory_account *a)
{
    pthread_mutex_lock(&budget.lock);
    list_remove(&a->link);
    budget.weights -= a->activity;
    budget.claims -= claim_of(a);
    budget.n_accounts--;
    pthread_mutex_unlock(&budget.lock);
}

int64_t memory_budget_renew(struct memory_account *a, enum memory_activity activity,
                            struct memory_use use)
{
    pthread_mutex_lock(&budget.lock);
    budget.weights += (int64_t)activity - a->activity;
    a->activity = activity;
    // A job keeps what it has of its fair share, even while others have yet to give back.
    int64_t taken = min_i64(budget.claims, budget.pool) - claim_of(a);
    int64_t share =
        memory_share(budget.pool, (struct memory_demand){activity, budget.weights, taken,
                                                         spare_of_all() - spare_of(a)});
    budget.claims -= claim_of(a);
    a->use = use;
    a->share = share;
    budget.claims += claim_of(a);
    pthread_mutex_unlock(&budget.lock);
    return share;
}

void memory_budget_freed(void)
{
    budget.has_freed = true;
}

// Resizes the pool, and wakes the jobs that hold more than their fair share of it.
static void adjust_pool(int64_t resident)
{
    struct link *all = &budget.accounts;
    int64_t uncovered = resident;

    pthread_mutex_lock(&budget.lock);
    for (struct link *l = all->next; l != all; l = l->next) {
        const struct memory_account *a = container_of(l, struct memory_account, link);

        uncovered -= min_i64(a->use.cached, a->share);
    }
    budget.pool = memory_next_pool(budget.pool, budget.bytes, uncovered);

    int64_t spare = spare_of_all();
    for (struct link *l = all->next; l != all; l = l->next) {
        const struct memory_account *a = container_of(l, struct memory_account, link);
        struct memory_demand d = {a->activity, budget.weights, 0, spare - spare_of(a)};

        if (claim_of(a) > memory_share(budget.pool, d))
            a->wake(a->arg);
    }
    pthread_mutex_unlock(&budget.lock);
}

void memory_budget_tick(void)
{
    int64_t due = budget.due_ms;

    if (clock_mono_ms(clock_system()) < due ||
        !atomic_compare_exchange_strong(&budget.due_ms, &due, INT64_MAX))
        return;

    int64_t resident = resident_bytes();
    bool has_grown = resident > budget.bytes / 2 && resident - budget.trimmed > budget.bytes / 16;
    if (atomic_exchange(&budget.has_freed, false) || has_grown) {
        heap_trim_now();
        resident = budget.trimmed = resident_bytes();
    }
    budget.trimmed = min_i64(budget.trimmed, resident);
    adjust_pool(resident);
    budget.due_ms =
        clock_mono_ms(clock_system()) + (resident > budget.bytes / 8 ? TIGHT_MS : ROOMY_MS);
}

struct memory_report memory_budget_report(void)
{
    struct memory_report r = {.budget = budget.bytes, .resident = resident_bytes()};

    pthread_mutex_lock(&budget.lock);
    for (struct link *l = budget.accounts.next; l != &budget.accounts; l = l->next) {
        const struct memory_account *a = container_of(l, struct memory_account, link);
        struct memory_user user = {.bytes = a->use.cached + a->use.fixed};

        r.jobs += user.bytes;
        snprintf(user.name, sizeof user.name, "%s", a->name);
        for (int i = 0; i < MEMORY_LARGEST_USERS; i++) {
            struct memory_user other = r.largest[i];

            if (user.bytes > other.bytes) {
                r.largest[i] = user;
                user = other;
            }
        }
    }
    pthread_mutex_unlock(&budget.lock);
    return r;
}

static long long mib(int64_t bytes)
{
    return (max_i64(bytes, 0) + (1 << 20) - 1) >> 20;
}

const char *memory_budget_describe(const struct memory_report *r, struct arena *a)
{
    const char *users = "";

    for (int i = 0; i < MEMORY_LARGEST_USERS && r->largest[i].bytes > 0; i++)
        users = arena_printf(a, "%s%s %s (%lld MiB)", users, i == 0 ? ", led by" : ",",
                             r->largest[i].name, mib(r->largest[i].bytes));
    return arena_printf(a,
                        "The server uses %lld MiB of memory, and its budget is %lld MiB. Jobs hold "
                        "%lld MiB%s. Running steps, queries, clients and the program take %lld MiB",
                        mib(r->resident), mib(r->budget), mib(r->jobs), users,
                        mib(r->resident - r->jobs));
}
