// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/rehearsal.h"

#include "operators/operators.h"
#include "projections/inspect/deadline_journal.h"
#include "projections/jobfile.h"
#include "projections/inspect/shard_union.h"
#include "projections/query/sharded_reader.h"
#include "runtime/jobs/deploy/rebuild/output_handover.h"
#include "runtime/plan/plan_shard.h"

static int memory_open(void *arg, const struct plan *p, struct store **out, struct err *e)
{
    struct jobfile_options in_memory = {.path = NULL};

    (void)arg;
    return jobfile_open(out, p, &in_memory, e);
}

static int memory_open_checked(void *arg, const struct plan *p, struct store **out, struct err *e)
{
    (void)arg;
    return jobfile_open_checked(out, p, e);
}

static void memory_close(void *arg, struct store *s)
{
    (void)arg;
    jobfile_close(s);
}

static int memory_reopen(void *arg, const struct driver_version *v, struct store **s, struct err *e)
{
    struct jobfile_options o = {.from_now = v->from_now, .drop = v->drop, .is_test = true};

    (void)arg;
    return output_handover_reopen(s, v->plan, &o, e);
}

static int memory_copy(void *arg, struct store *of, struct store **out, struct err *e)
{
    (void)arg;
    return jobfile_copy(out, of, e);
}

static int memory_unite(void *arg, struct store *const *shards, int n, struct store **out,
                        struct err *e)
{
    (void)arg;
    return shard_union_open(out, shards, n, e);
}

struct driver_store_factory rehearsal_stores(void)
{
    return (struct driver_store_factory){.open = memory_open,
                                         .close = memory_close,
                                         .reopen = memory_reopen,
                                         .copy = memory_copy,
                                         .unite = memory_unite,
                                         .deadlines = deadline_journal_of_store};
}

int rehearsal_reader(struct query_reader **out, struct store *const *shards, int n, struct err *e)
{
    struct query_reader *readers[SHARDS_MAX];

    for (int i = 0; i < n; i++) {
        int rc = jobfile_reader_of(&readers[i], shards[i], e);

        if (rc == 0)
            continue;
        while (i-- > 0)
            readers[i]->ops->close(readers[i]);
        return rc;
    }
    *out = n == 1 ? readers[0] : sharded_reader_new(readers, n);
    return 0;
}

static struct driver_config config_of(const struct plan *p)
{
    return (struct driver_config){.plan = p,
                                  .stores = rehearsal_stores(),
                                  .start_ms = clock_wall_ms(clock_system()),
                                  .n_partitions = 1};
}

int rehearsal_open(struct driver **out, const struct plan *p,
                   const struct operator_type *const *operators, struct err *e)
{
    struct driver_config c = config_of(p);

    c.operators = operators;
    return driver_open(out, &c, e);
}

int rehearse(const struct plan *p, struct err *e)
{
    struct driver_config c = config_of(p);
    struct driver *d;

    c.stores.open = memory_open_checked;
    int rc = driver_open(&d, &c, e);
    driver_close(d);
    return rc;
}
