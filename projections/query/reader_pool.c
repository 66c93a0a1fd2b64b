// SPDX-License-Identifier: Apache-2.0
#include "projections/query/reader_pool.h"

#include <stdatomic.h>

#include "projections/jobfile.h"
#include "projections/query/query_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/memory_budget.h"
#include "runtime/db/db_final_checkpoint.h"
#include "runtime/db/db_page_cache_sizing.h"

// Idle readers get one part in BUDGET_PARTS of the memory budget for their pages, and another for
// their connections.
enum { BUDGET_PARTS = 16, CONNECTION_BYTES = 256 << 10 };

static atomic_int n_spare; // the idle readers of all pools, without the first of each

static struct db *db_of(struct query_reader *r)
{
    return container_of(r, struct reader, base)->db;
}

static struct query_reader *take_idle(struct reader_pool *rs)
{
    if (rs->n_idle > 1)
        n_spare--;
    return rs->idle[--rs->n_idle];
}

// Checks that no reader has been released twice.
static bool readers_are_sound(const struct reader_pool *rs)
{
    ASSERT_LOCKED(&rs->lock);
    for (int i = 0; i < rs->n_idle; i++)
        for (int k = 0; k < i; k++)
            if (rs->idle[i] == rs->idle[k])
                return false;
    return rs->n_idle >= 0 && rs->n_idle <= READER_POOL_IDLE_MAX && rs->n_idle <= rs->n_open;
}

void reader_pool_init(struct reader_pool *rs, const struct plan *plan, const char *db)
{
    *rs = (struct reader_pool){.plan = plan, .db = db};
    pthread_mutex_init(&rs->lock, NULL);
}

void reader_pool_deinit(struct reader_pool *rs)
{
    bool checkpoints = rs->n_idle > 0 && !fail_switch("readers_leave_wal");

    while (rs->n_idle > 0) {
        struct query_reader *r = take_idle(rs);
        checkpoints &= db_final_checkpoint_is_allowed(db_of(r));
        r->ops->close(r);
    }
    if (checkpoints)
        db_final_checkpoint(rs->db);
    pthread_mutex_destroy(&rs->lock);
}

int reader_pool_open(struct reader_pool *rs, struct query_reader **out, struct err *e)
{
    int rc = jobfile_reader(out, rs->plan, rs->db, e);

    rs->n_open += rc == 0;
    return rc;
}

struct query_reader *reader_pool_borrow(struct reader_pool *rs, struct err *e)
{
    struct query_reader *r = NULL;

    pthread_mutex_lock(&rs->lock);
    if (rs->n_idle > 0)
        r = take_idle(rs);
    DEBUG_ASSERT(readers_are_sound(rs));
    pthread_mutex_unlock(&rs->lock);
    return r != NULL || reader_pool_open(rs, &r, e) == 0 ? r : NULL;
}

// Gives a reader an equal part of the job's pages.
static void fit_cache(const struct reader_pool *rs, struct query_reader *r)
{
    db_cache_fit_reader(db_of(r), memory_budget_per_job() / BUDGET_PARTS / rs->n_open);
}

void reader_pool_release(struct reader_pool *rs, struct query_reader *r)
{
    fit_cache(rs, r);
    pthread_mutex_lock(&rs->lock);
    bool has_room = n_spare < memory_budget_bytes() / BUDGET_PARTS / CONNECTION_BYTES;
    bool kept = rs->n_idle < (has_room ? READER_POOL_IDLE_MAX : 1);
    if (kept) {
        if (rs->n_idle > 0)
            n_spare++;
        rs->idle[rs->n_idle++] = r;
        if (db_cache_used(db_of(r)) * rs->n_idle > memory_budget_per_job() / BUDGET_PARTS)
            db_cache_release(db_of(r));
    }
    rs->n_open -= !kept;
    rs->age = 0;
    DEBUG_ASSERT(readers_are_sound(rs));
    pthread_mutex_unlock(&rs->lock);
    if (!kept)
        r->ops->close(r);
}

void reader_pool_age(struct reader_pool *rs)
{
    pthread_mutex_lock(&rs->lock);
    if (rs->n_idle > 0 && ++rs->age == READER_POOL_AGE_MAX) {
        while (rs->n_idle > 1) {
            struct query_reader *r = take_idle(rs);
            r->ops->close(r);
            rs->n_open--;
        }
        db_cache_release(db_of(rs->idle[0]));
        fit_cache(rs, rs->idle[0]);
        memory_budget_freed();
    }
    pthread_mutex_unlock(&rs->lock);
}
