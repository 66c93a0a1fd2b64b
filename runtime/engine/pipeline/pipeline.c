// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/pipeline/pipeline.h"

#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/pipeline/pipeline_internal.h"

static bool refuse(struct buf *why, const char *before, const char *name, const char *after)
{
    if (why != NULL)
        buf_printf(why, "%s%s%s", before, name, after);
    return false;
}

bool pipeline_suits(const struct plan *p, struct buf *why)
{
    const struct plan_node *sink = plan_next_sink(p, NULL);

    if (plan_commands(p) != NULL) // each command reads the results
        return refuse(why, "the job has entities", "", "");
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        if (t->select != NULL)
            return refuse(why, "", t->name, " is a materialized view");
        if (t->ttl != NULL)
            return refuse(why, "table ", t->name, " has a ttl");
        if (t->history != NULL)
            return refuse(why, "table ", t->name, " keeps a history");
    }
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_CHANGES && n->changes.table >= 0)
            return refuse(why, "the job reads the changes() of table ",
                          p->tables[n->changes.table].name, "");
    if (sink != NULL) // its queue is read between steps
        return refuse(why, "the job has the sink ", plan_node_sink(sink)->name, "");
    return true;
}

const struct plan_table *pipeline_constrained_table(const struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].aggregate >= 0 && p->tables[i].constrained)
            return &p->tables[i];
    return NULL;
}

struct pipeline *pipeline_new(const struct plan *plan, struct store *inner, struct clock *clock,
                              bool threaded)
{
    struct pipeline *p = heap_zalloc(sizeof *p);

    p->inner = inner;
    p->clock = clock;
    p->queue = write_queue_new(threaded);
    p->caches_lookups = fast_path("lookup_cache");
    for (int i = 0; i < plan->n_tables; i++)
        p->caches_lookups = p->caches_lookups && plan->tables[i].aggregate < 0;
    lookup_cache_init(&p->lookups);
    arena_init(&p->handles);
    pipeline_wrap_store(p);
    if (inner->tables != NULL)
        pipeline_wrap_tables(p);
    if (inner->states != NULL)
        pipeline_wrap_states(p);
    return p;
}

void pipeline_free(struct pipeline *p)
{
    if (p == NULL)
        return;
    write_queue_free(p->queue);
    if (p->inner->tables != NULL)
        p->inner->tables->trace = NULL; // it belonged to the job
    lookup_cache_deinit(&p->lookups);
    arena_deinit(&p->handles);
    heap_free(p);
}

struct store *pipeline_store(struct pipeline *p)
{
    return &p->store;
}

int pipeline_check(const struct pipeline *p, struct err *e)
{
    if (write_queue_error(p->queue, NULL) == 0)
        return 0;
    return err_set(e, TABLES_REDO, "a deferred write has failed");
}

int pipeline_enter(struct pipeline *p, struct err *e)
{
    if (write_queue_drain(p->queue, NULL) != 0)
        return pipeline_check(p, e);
    pipeline_update_tables(p);
    if (p->mode == PIPELINE_UNTIL_READ)
        p->mode = PIPELINE_DIRECT;
    p->depth++;
    return 0;
}

int pipeline_leave(struct pipeline *p, int rc)
{
    ASSERT(p->depth > 0);
    p->depth--;
    p->next_batch_id = 0;
    p->outbox_waiting = p->inner->ops->outbox_waiting(p->inner);
    return rc;
}

struct value *pipeline_copy_values(struct pipeline *p, const struct value *values, int n)
{
    if (values == NULL)
        return NULL;

    struct arena *a = write_queue_arena(p->queue);
    struct value *copy = arena_alloc(a, (size_t)n * sizeof *copy);
    for (int i = 0; i < n; i++)
        copy[i] = values[i].type < VALUE_TEXT ? values[i] : value_copy(&values[i], a);
    return copy;
}

struct bytes pipeline_copy_bytes(struct pipeline *p, struct bytes b)
{
    return bytes_is_null(b) ? b : arena_copy(write_queue_arena(p->queue), b);
}

struct queued_mark {
    struct queued_write write;
    struct pipeline *pipeline;
};

static int note_flush(struct queued_write *w, struct err *e)
{
    struct pipeline *p = container_of(w, struct queued_mark, write)->pipeline;

    (void)e;
    p->flush_started = clock_mono_ns(p->clock);
    return 0;
}

void pipeline_set_mode(struct pipeline *p, enum pipeline_mode mode)
{
    ASSERT(p->depth == 0 && p->tables.tap == NULL);
    if (!write_queue_is_busy(p->queue)) {
        pipeline_update_tables(p);
        p->outbox_waiting = p->inner->ops->outbox_waiting(p->inner);
        p->parked = p->inner->ops->park_count(p->inner);
    }
    p->mode = mode;
    if (mode != PIPELINE_DEFER)
        return;

    struct queued_mark *m = write_queue_add(p->queue, sizeof *m, note_flush);
    m->pipeline = p;
}

bool pipeline_can_seal(const struct pipeline *p)
{
    return p->mode == PIPELINE_DEFER && !p->wrote_directly && pipeline_check(p, NULL) == 0;
}

struct queued_commit {
    struct queued_write write;
    struct pipeline *pipeline;
    struct store_commit commit;
};

static int run_commit(struct queued_write *w, struct err *e)
{
    struct queued_commit *q = container_of(w, struct queued_commit, write);
    struct pipeline *p = q->pipeline;
    int64_t started = clock_mono_ns(p->clock);
    int rc = failpoint("before_sealed_commit");

    if (rc != 0) // the action "drop" gives TABLES_REDO
        return err_set(e, rc, "failpoint before_sealed_commit");
    rc = p->inner->ops->commit(p->inner, &q->commit, NULL, e);

    int64_t ended = clock_mono_ns(p->clock);
    p->sealed = (struct pipeline_times){.write_ns = p->begin_ns + ended - p->flush_started,
                                        .commit_ns = ended - started};
    p->spare_bytes = p->inner->spare_bytes;
    p->rewrites_pages = p->inner->rewrites_pages;
    p->appended_percent = p->inner->appended_percent;
    return rc;
}

void pipeline_seal(struct pipeline *p, const struct store_commit *c)
{
    ASSERT(p->ticket == 0 && pipeline_can_seal(p));

    struct queued_commit *q = write_queue_add(p->queue, sizeof *q, run_commit);
    struct arena *a = write_queue_arena(p->queue);
    struct store_offset *offsets = arena_alloc(a, c->n_offsets * sizeof *offsets);

    for (size_t i = 0; i < c->n_offsets; i++)
        offsets[i] = c->offsets[i]; // the names of topics belong to the plan
    q->pipeline = p;
    q->commit = *c;
    q->commit.offsets = offsets;
    q->commit.silence = pipeline_copy_bytes(p, c->silence);
    q->commit.starts = pipeline_copy_bytes(p, c->starts);
    p->ticket = write_queue_submit(p->queue);
    p->mode = PIPELINE_DIRECT;
}

bool pipeline_is_ready(struct pipeline *p)
{
    ASSERT(p->ticket != 0);
    return write_queue_is_done(p->queue, p->ticket);
}

bool pipeline_confirm(struct pipeline *p, struct pipeline_times *times)
{
    ASSERT(p->ticket != 0);

    bool durable = write_queue_wait(p->queue, p->ticket);
    p->ticket = 0;
    if (durable) {
        *times = p->sealed;
        p->store.spare_bytes = p->spare_bytes;
        p->store.rewrites_pages = p->rewrites_pages;
        p->store.appended_percent = p->appended_percent;
    }
    return durable;
}

size_t pipeline_release_queue(struct pipeline *p)
{
    if (write_queue_is_busy(p->queue))
        return 0;
    write_queue_trim(p->queue);
    return write_queue_limit(p->queue);
}

void pipeline_limit_queue(struct pipeline *p, size_t bytes)
{
    (void)write_queue_drain(p->queue, NULL); // an error is sticky
    write_queue_set_limit(p->queue, bytes);
}

void pipeline_forget_lookups(struct pipeline *p)
{
    if (p != NULL)
        lookup_cache_clear(&p->lookups);
}

int pipeline_drain(struct pipeline *p, struct err *e)
{
    return write_queue_drain(p->queue, e);
}
