// SPDX-License-Identifier: Apache-2.0
//
// Records from which offsets on the topics of a restored data directory get new records.
#include "runtime/jobs/restore/restore.h"

#include <unistd.h>

#include "projections/deploy/primary_version_reader.h"
#include "projections/restore/stored_reused_offsets.h"
#include "runtime/backup/restore/restore.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/file.h"
#include "runtime/jobs/erasure/erasure_replay.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/plan/sinks/topic_pattern.h"

struct recording {
    const struct restore *restore;
    struct topic **topics;
    bool *is_output; // by topic: whether a job may write it
    size_t n_topics;
    struct buf text;
};

typedef int database_fn(struct recording *x, const char *instance, const char *path, struct err *e);

static int each_database(struct recording *x, database_fn *visit, struct err *e)
{
    struct arena *a = &x->restore->repo->arena;
    const char *dir = x->restore->data_dir;
    int rc = 0;

    for (const char **job = job_instances(dir, a); *job != NULL; job++)
        for (const int *v = job_databases(dir, *job, a); *v != 0 && rc == 0; v++)
            rc = visit(x, *job, arena_printf(a, PATH_JOB_FILE, dir, *job, *v, "db"), e);
    return rc;
}

static bool writes(const struct plan *p, const char *topic)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_publishes(n, topic))
            return true;
    return plan_is_reply_topic(p, topic) || plan_is_event_topic(p, topic) ||
           (p->errors.dead != NULL && strcmp(p->errors.dead, topic) == 0);
}

// Finds the job's outputs, and the lines of earlier restores. Unknown code may write any topic.
static int read_job(struct recording *x, const char *instance, const char *path, struct err *e)
{
    struct buf earlier = BUF_EMPTY;
    struct plan *p = NULL;
    bool is_known = stored_plan_load(path, instance, &p, &(struct err){0}) == 0;

    (void)e;
    for (size_t i = 0; i < x->n_topics; i++)
        x->is_output[i] = x->is_output[i] || !is_known || writes(p, x->topics[i]->name);
    plan_free(p);
    primary_file_meta(path, REUSED_OFFSETS, &earlier);
    if (earlier.n > x->text.n) {
        buf_clear(&x->text);
        buf_append_bytes(&x->text, buf_bytes(&earlier));
    }
    buf_deinit(&earlier);
    return 0;
}

// A damaged database is left for its job to report.
static int write_job(struct recording *x, const char *instance, const char *path, struct err *e)
{
    int rc = reused_offsets_write(path, buf_bytes(&x->text), e);

    (void)instance;
    return rc == LEAT_ECORRUPT ? 0 : rc;
}

static void add_line(struct recording *x, const struct topic *t, uint64_t nonce)
{
    const struct manifest_ranges *all = &x->restore->manifest->partitions;
    int64_t *ends = heap_zalloc((size_t)t->n_partitions * sizeof *ends);

    for (size_t i = 0; i < all->n; i++) {
        const struct manifest_range *p = &all->list[i];

        if (strcmp(p->topic, t->name) == 0 && p->partition >= 0 && p->partition < t->n_partitions)
            ends[p->partition] = p->to;
    }
    buf_printf(&x->text, "%llu %s", (unsigned long long)nonce, t->name);
    for (int32_t i = 0; i < t->n_partitions && nonce != 0; i++)
        buf_printf(&x->text, " %lld", (long long)ends[i]);
    buf_append_str(&x->text, "\n");
    heap_free(ends);
}

int restored_offsets_record(const struct restore *r, struct metadata *m, struct err *e)
{
    struct recording x = {.restore = r};
    uint64_t nonce = random_entropy_u64() | 1;

    ASSERT(feature_level() >= LEVEL_OF(REUSED_OFFSETS)); // a restore has no peers
    x.topics = metadata_topics(m, &x.n_topics);
    x.is_output = arena_zalloc(&r->repo->arena, x.n_topics + 1);
    int rc = each_database(&x, read_job, e);
    for (size_t i = 0; i < x.n_topics; i++)
        if (!x.topics[i]->internal)
            add_line(&x, x.topics[i], x.is_output[i] ? 0 : nonce);
    if (rc == 0)
        rc = each_database(&x, write_job, e);
    if (rc == 0)
        rc = io_file_store(arena_printf(&r->repo->arena, "%s/" RESTORE_OFFSETS_FILE, r->data_dir),
                           buf_bytes(&x.text), e);
    buf_deinit(&x.text);
    heap_free(x.topics);
    return rc;
}

int restored_offsets_inherit(const char *data_dir, const struct plan *p, int runs, struct store *s,
                             struct err *e)
{
    int rc = erasure_replay_inherit(data_dir, p, runs, s, e);

    if (rc != 0 || !plan_has_sinks(p))
        return rc;

    struct arena a = {0};
    struct buf text = BUF_EMPTY;
    const char *file = arena_printf(&a, "%s/" RESTORE_OFFSETS_FILE, data_dir);

    if (access(file, F_OK) == 0)
        rc = io_file_load(file, SIZE_MAX, &text, e);
    else if (runs != 0 && runs != p->version)
        primary_file_meta(arena_printf(&a, PATH_JOB_FILE, data_dir, plan_instance(p), runs, "db"),
                          REUSED_OFFSETS, &text);
    if (rc == 0 && text.n > 0)
        rc = restored_meta_extend(s, REUSED_OFFSETS, buf_bytes(&text), e);
    buf_deinit(&text);
    arena_deinit(&a);
    return rc;
}
