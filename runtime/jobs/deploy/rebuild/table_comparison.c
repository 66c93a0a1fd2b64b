// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/table_comparison.h"

#include <pthread.h>
#include <stdatomic.h>

#include "projections/deploy/table_diff.h"
#include "runtime/base/thread_start.h"
#include "runtime/datadir/job_path.h"
#include "runtime/base/assert.h"
#include "runtime/base/heap.h"
#include "runtime/plan/plan_shard.h"

struct table_comparison {
    struct table_diff *diff;
    pthread_t thread;
    bool started;     // `thread` was created, and must be joined
    atomic_bool done; // the comparison has ended, so its results may be read
    bool has_failed;
    bool may_carry; // the job can set rebuild.carry
    struct buf json, objection;
};

static void *compare(void *arg)
{
    struct table_comparison *c = arg;
    struct err e = {0};

    if (table_diff_run(c->diff, &c->json, &c->objection, &e) != 0) {
        c->has_failed = true;
        buf_clear(&c->objection);
        buf_printf(&c->objection, "its tables could not be compared: %s", e.text);
    } else if (c->objection.n > 0 && table_diff_is_purged(c->diff)) {
        buf_append_str(&c->objection, " would differ, possibly because a purge has erased fields "
                                      "of events or the versions of deleted rows");
    } else if (c->objection.n > 0) {
        const char *edition = table_diff_edition_change(c->diff);

        if (edition != NULL)
            buf_printf(&c->objection, " would differ, possibly because the edition changes %s",
                       edition);
        else
            buf_append_str(&c->objection, " would differ, and no change of the job explains that");
        if (c->may_carry)
            buf_append_str(&c->objection, " (rebuild = { carry = true } keeps the old rows)");
    }
    atomic_store(&c->done, true);
    return NULL;
}

struct table_comparison *table_comparison_start(const char *data_dir, const struct plan *p,
                                                int from, const char *const *vanished)
{
    struct table_comparison *c = heap_zalloc(sizeof *c);
    char *old = job_version_path(data_dir, plan_instance(p), from);
    char *built = job_version_path(data_dir, plan_instance(p), p->version);

    c->diff = table_diff_open(p, built, old, vanished);
    c->may_carry = !p->is_automatic;
    heap_free(built);
    heap_free(old);
    c->started = thread_start(&c->thread, "comparison", compare, c) == 0;
    if (!c->started)
        (void)compare(c);
    return c;
}

void table_comparison_wait(struct table_comparison *c)
{
    if (c->started)
        pthread_join(c->thread, NULL);
    c->started = false;
}

void table_comparison_free(struct table_comparison *c)
{
    if (c == NULL)
        return;
    table_diff_cancel(c->diff);
    table_comparison_wait(c);
    table_diff_free(c->diff);
    buf_deinit(&c->json);
    buf_deinit(&c->objection);
    heap_free(c);
}

bool table_comparison_is_running(const struct table_comparison *c)
{
    return c != NULL && !atomic_load(&c->done);
}

struct bytes table_comparison_json(const struct table_comparison *c)
{
    ASSERT(!table_comparison_is_running(c));
    return buf_bytes(&c->json);
}

bool table_comparison_has_failed(const struct table_comparison *c)
{
    ASSERT(!table_comparison_is_running(c));
    return c->has_failed;
}

const char *table_comparison_objection(struct table_comparison *c)
{
    ASSERT(!table_comparison_is_running(c));
    return c->objection.n > 0 ? buf_cstr(&c->objection) : NULL;
}
