// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/trial.h"

#include <stdio.h>

#include "operators/operator_registry.h"
#include "projections/inspect/replay_file.h"
#include "projections/jobfile.h"
#include "projections/erasure/history_purge.h"
#include "projections/views/view_row_types.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_query.h"
#include "runtime/db/db_rewrite.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/modes/step_replay.h"
#include "runtime/jobs/erasure/record_sweep.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/fn_facts.h"

enum { BATCH_BYTES = 256 << 10, CACHE_BYTES = 4 << 20 };
enum { ORIGINAL, REDACTED, SIDES };

struct side {
    struct trial *trial;
    struct plan *plan;
    struct store *store;
    struct job_catalog schemas;
    struct step_replay replay;
    struct step_replay_observer observer;
    struct source source;
    struct source_partition events, empty;
    struct batch_builder builder;
    struct bytes batch; // the events that it has yet to read
};

struct trial {
    struct erased_events *x;
    struct side sides[SIDES];
    struct store_offset end; // the position after the batches
    bool ignores_parents;    // whether foreign keys are off
    int failed_line;         // where an event has failed that does not stop the purge, or 0
    struct err refusal;
};

// --- what the trial cannot show ---

static enum search_step find_personal(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_entity *entity = plan_node_entity(edge.from);

    (void)p, (void)arg;
    return entity != NULL && entity->personal != NULL ? SEARCH_FOUND : SEARCH_CONTINUE;
}

static bool gets_nulls(const struct plan *p, const struct plan_node *n)
{
    return plan_search_upstream(p, n, find_personal, NULL) != NULL;
}

static bool may_feed(const struct plan *p, const struct plan_node *n, int table)
{
    return plan_node_feeds(p, n, table) || plan_node_uses(n, table, TABLE_FN_UNKNOWN);
}

static bool stores_nulls(const struct plan *p, int table)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (may_feed(p, n, table) && gets_nulls(p, n))
            return true;
    return false;
}

// Tests whether the nulls may meet other input in the node's state, or through a table.
static bool meets_other_input(const struct plan *p, const struct plan_node *n)
{
    bool is_downstream = gets_nulls(p, n);

    for (int i = 0; i < p->n_tables; i++)
        if (plan_node_uses(n, i, TABLE_READS) && (is_downstream || stores_nulls(p, i)))
            return true;
    return is_downstream && n->shape != 0;
}

static bool needs_more_than_event(const struct plan *p, int node)
{
    return meets_other_input(p, &p->nodes[node]) || fn_facts_may_read_clock(&p->nodes[node]);
}

static enum search_step find_mixing(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)arg;
    return edge.from->kind == NODE_CHANGES || needs_more_than_event(p, (int)(edge.from - p->nodes))
               ? SEARCH_FOUND
               : SEARCH_CONTINUE;
}

static bool has_blind_writes(const struct plan *p, int table)
{
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (may_feed(p, n, table) &&
            (plan_node_adds(p, n, table) || needs_more_than_event(p, (int)(n - p->nodes)) ||
             plan_search_upstream(p, n, find_mixing, NULL) != NULL))
            return false;
    return true;
}

void trial_note_untested(struct purge *p)
{
    const struct plan *plan = p->job->plan;
    char line[32];
    struct purge_note note = {
        PURGE_OUTSIDE,
        "untested",
        plan->job,
        -1,
        line,
        .advice = "The erased entities' events were tested without other entities and inputs. With "
                  "those, the code from these lines on may fail on the nulls in a rebuild, or keep "
                  "values that it has computed from the erased fields. Cover that in `leat test`."};

    for (int i = 0; i < plan->n_nodes; i++) {
        snprintf(line, sizeof line, "line %d", plan->nodes[i].line);
        if (meets_other_input(plan, &plan->nodes[i]))
            purge_note(p, &note);
    }
}

// --- the job's tables ---

struct table_pass {
    struct purge *purge;
    struct history_purge how;
    struct history_slice slice;
    struct arena *arena;
};

static int write_slice(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct table_pass *t = arg;
    struct history_purge how = t->how;

    (void)s, (void)c;
    purge_assert_may_change(t->purge);
    how.writes = true;
    int rc = history_purge_slice(&how, t->arena, &t->slice, e);
    return rc == 0 ? replay_mark_purge(jobfile_db(how.stored), e) : rc;
}

// Earlier code may have computed other cells from the same events.
static int begin_table(struct history_purge *how, const struct plan *p, struct err *e)
{
    static const char earlier_code[] =
        "SELECT 1 FROM _leat_journal WHERE kind = 'code' LIMIT 1 OFFSET 1";
    int rc = how->lacks_originals || !has_blind_writes(p, how->table)
                 ? 1
                 : db_query_exists(jobfile_db(how->stored), earlier_code, NULL, e);

    how->has_blind_writes = rc == 0;
    return rc < 0 ? rc : 0;
}

static int run_slice(struct job *j, void *arg, struct err *e)
{
    struct table_pass *t = arg;

    t->how.stored = t->purge->job->instance->store;
    int rc = t->how.after == NULL && t->how.original != NULL ? begin_table(&t->how, j->plan, e) : 0;
    if (rc == 0)
        rc = history_purge_slice(&t->how, t->arena, &t->slice, e);
    if (rc != 0 || t->purge->is_preview || t->slice.replaced + t->slice.deleted == 0 ||
        fail_switch("purge_keeps_histories"))
        return rc;
    rc = job_transact(
        j, &(struct job_transaction){.now = job_clock(j), .write = write_slice, .arg = t}, e);
    (void)failpoint("purge_history_replaced");
    return rc;
}

static void note_slice(struct table_pass *t)
{
    const char *name = t->purge->job->plan->tables[t->how.table].name;
    const struct purge_note notes[] = {
        {PURGE_REMOVED, "history", name, .count = t->slice.replaced},
        {PURGE_REMOVED, "deleted_rows", name, t->slice.deleted,
         .advice = "Queries of the past and temporal joins no longer find these versions, "
                   "whoever has written them."},
        {PURGE_KEPT, "deleted_keys", name, t->how.cell == NULL ? t->slice.deleted_keys : 0,
         .advice = "The keys of deleted rows stay, so that no late write brings a row back. If "
                   "they are personal, purge again when the table's `history` has passed."}};

    for (size_t i = 0; i < ARRAY_LEN(notes); i++)
        if (notes[i].count > 0)
            purge_note(t->purge, &notes[i]);
}

// `unmatched_line` is NULL in a pass without a trial.
static int run_pass(struct purge *p, const struct history_purge *how, int64_t *unmatched_line,
                    struct err *e)
{
    struct table_pass t = {.purge = p, .how = *how};
    struct arena arenas[2] = {0}; // a slice needs the last key of the previous one
    int rc = 0;

    for (size_t i = 0; rc == 0 && t.how.table < p->job->plan->n_tables; i++) {
        t.arena = &arenas[i % 2];
        arena_reset(t.arena);
        rc = purge_progress(p, t.how.table, p->job->plan->n_tables, e);
        if (rc == 0)
            rc = hosted_job_ask(p->job, run_slice, &t, e);
        if (rc == 0)
            note_slice(&t);
        if (unmatched_line != NULL && t.slice.has_unmatched)
            *unmatched_line = max_i64(p->job->plan->tables[t.how.table].line, 1);
        t.how.after = t.slice.last;
        t.how.table += t.slice.last == NULL;
    }
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return rc;
}

static bool add_cell(void *values, const char *table, const char *column, struct bytes key,
                     struct bytes value)
{
    erased_values_add_row_cell(values, &(struct erased_cell){table, column, key, value});
    return true;
}

static bool is_reported(void *values, const char *table, const char *column, struct bytes key,
                        struct bytes value)
{
    return erased_values_find_cell(values, &(struct erased_cell){table, column, key, value});
}

static int load_reported(struct job *j, void *arg, struct err *e)
{
    struct table_pass *t = arg;

    return purge_load_findings(t->purge, jobfile_db(j->config.store), t->how.arg, e);
}

int purge_deleted_rows(struct purge *p, struct err *e)
{
    struct table_pass t = {.purge = p, .how.pass = HISTORY_PASS_DELETED};

    if (plan_commands(p->job->plan) == NULL)
        return run_pass(p, &t.how, NULL, e);
    t.how.cell = is_reported;
    t.how.arg = erased_values_new();
    int rc = hosted_job_ask(p->job, load_reported, &t, e);
    if (rc == 0 && erased_values_size(t.how.arg) > 0)
        rc = run_pass(p, &t.how, NULL, e);
    erased_values_free(t.how.arg);
    return rc;
}

// --- a source that has only the events ---

static int empty_bounds(struct source_partition *p, int64_t *start, int64_t *stable, struct err *e)
{
    (void)p, (void)e;
    *start = *stable = 0;
    return 0;
}

static int events_bounds(struct source_partition *p, int64_t *start, int64_t *stable, struct err *e)
{
    (void)e;
    *start = 0;
    *stable = container_of(p, struct side, events)->trial->end.next;
    return 0;
}

static int events_fetch(struct source_partition *p, int64_t offset, size_t bytes_max,
                        struct buf *out, int64_t *next, struct err *e)
{
    const struct side *s = container_of(p, struct side, events);

    (void)offset, (void)bytes_max, (void)e;
    buf_append_bytes(out, s->batch);
    *next = s->trial->end.next;
    return 0;
}

static void close_partition(struct source_partition *p)
{
    (void)p;
}

static int describe_topic(struct source *source, const char *topic, struct source_topic *out,
                          struct err *e)
{
    (void)source, (void)topic, (void)e;
    *out = (struct source_topic){.n_partitions = 1};
    return 0;
}

static struct source_partition *open_partition(struct source *source, const char *topic,
                                               struct uuid id, int32_t partition)
{
    struct side *s = container_of(source, struct side, source);

    (void)id, (void)partition;
    return plan_is_event_topic(s->plan, topic) ? &s->events : &s->empty;
}

// --- failures ---

// An original event may fail for lack of other input. Its entity then leaves the trial.
static int after_event(struct step_replay_observer *w, const struct step_replay_entry *entry,
                       struct err *e)
{
    struct side *s = container_of(w, struct side, observer);
    struct trial *t = s->trial;

    (void)e;
    if (entry->failure == NULL)
        return 0;

    const struct plan_node *node =
        s->replay.job->run.guilty != NULL ? s->replay.job->run.guilty : entry->node;
    const struct event_place *at = erased_events_find(t->x, entry->event->offset);
    bool is_known = at != NULL ? at->entity->failed_at != 0 && at->entity->failed_at <= at->version
                               : t->failed_line != 0;
    if (s == &t->sides[REDACTED] && !is_known && t->refusal.code == 0 && t->x->purge->is_preview &&
        !fail_switch("purge_ignores_failures"))
        (void)erased_events_refuse(t->x, at, node, entry->failure, &t->refusal);
    if (at != NULL && !is_known)
        at->entity->failed_at = at->version;
    if (t->failed_line == 0)
        t->failed_line = node->line > 0 ? node->line : 1;
    return 0;
}

// --- running ---

static int open_side(struct trial *t, struct side *s, struct err *e)
{
    static const struct source_ops source = {.topic = describe_topic, .open = open_partition};
    static const struct source_partition_ops empty = {.bounds = empty_bounds,
                                                      .close = close_partition};
    static const struct source_partition_ops events = {
        .bounds = events_bounds, .fetch = events_fetch, .close = close_partition};
    const struct purge *p = t->x->purge;
    struct script_options o = {.code = p->job->plan->code,
                               .editions.fallback = p->job->plan->edition,
                               .language = &job_language,
                               .type_views = view_row_types_find};

    *s = (struct side){.trial = t,
                       .source = {&source},
                       .events = {&events},
                       .empty = {&empty},
                       .observer.after = after_event,
                       .replay = {.observer = &s->observer, .until = INT64_MAX}};
    s->replay.catalog = job_catalog_init(&s->schemas, NULL, p->host->data_dir, p->job->plan->job);
    batch_builder_init(&s->builder);
    int rc = script_load(&s->plan, &o, e);
    if (rc != 0)
        return rc;
    if (s->plan->errors.park == PARK_STOP)
        s->plan->errors.park = PARK_KEY;
    s->plan->errors.limit = INT32_MAX;
    for (int i = 0; i < s->plan->n_tables; i++) // the job may not have expired as much
        if (s->plan->tables[i].history != NULL)
            s->plan->tables[i].history = "100000d";
    rc = jobfile_open(&s->store, s->plan,
                      &(struct jobfile_options){.throwaway = true, .cache_bytes = CACHE_BYTES}, e);
    if (rc == 0) // the system's temporary directory may be on a disk that is not encrypted
        db_spill_at(jobfile_db(s->store), arena_printf(&s->plan->arena, "%s.tmp%c", p->job->db, 0));
    if (rc == 0 && t->ignores_parents)
        rc = db_exec(jobfile_db(s->store), "PRAGMA foreign_keys=OFF", e);
    if (rc == 0)
        rc = step_replay_open(&s->replay, s->plan, s->store, &s->source, e);
    if (rc != 0)
        return rc;
    decider_of(&s->replay.job->run)->allows_gaps = true;
    s->replay.job->run.memory.cache = CACHE_BYTES;
    return 0;
}

static void close_sides(struct trial *t)
{
    for (struct side *s = t->sides; s < t->sides + SIDES; s++) {
        step_replay_close(&s->replay);
        jobfile_close(s->store);
        plan_free(s->plan);
        batch_builder_deinit(&s->builder);
    }
}

// Runs the batches, and then raises the watermark to that of `t->end`.
static int run_batches(struct trial *t, struct err *e)
{
    struct step_replay_position end = {&t->end, 1};
    struct step_replay_span span = {
        .now = t->end.read_at, .merged = &end, .outcomes = &(struct hashmap){0}};
    int rc = 0;

    for (struct side *s = t->sides; s < t->sides + SIDES && rc == 0; s++) {
        struct err why = {0};

        s->batch = BYTES_NULL;
        if (s->builder.h.n_records > 0)
            rc = batch_builder_finish(&s->builder, CODEC_NONE, &s->batch, &why);
        step_replay_begin(&s->replay, &span);
        while (rc >= 0 && (rc = step_replay_step(&s->replay, &why)) == 1)
            rc = purge_progress(t->x->purge, s->replay.records, (int64_t)t->x->n_places, &why);
        s->replay.span = NULL;
        batch_builder_reset(&s->builder);
        if (rc != 0) // the message may quote a value
            rc =
                err_set(e, rc, "the trial run of the erased entities has failed: %s", err_name(rc));
    }
    return t->refusal.code != 0 ? err_set(e, t->refusal.code, "%s", t->refusal.text) : rc;
}

static int add_event(struct trial *t, const struct erased_event *ev, struct err *e)
{
    struct batch_builder *b = &t->sides[ORIGINAL].builder;
    int rc = b->buf.n >= BATCH_BYTES || !batch_builder_place(b, ev->at.offset, 0)
                 ? run_batches(t, e)
                 : 0;

    for (int i = 0; i < SIDES && rc == 0; i++) {
        const struct batch_record *r = i == ORIGINAL ? &ev->original : &ev->redacted;

        b = &t->sides[i].builder;
        (void)batch_builder_place(b, r->offset, 0);
        batch_builder_add_raw(b, r->timestamp, r->key, r->value, r->headers, r->n_headers);
    }
    t->end.next = ev->at.offset + 1;
    t->end.read_at = max_i64(t->end.read_at, ev->original.timestamp);
    return rc;
}

static int run_sides(struct trial *t, struct err *e)
{
    struct erased_events *x = t->x;
    struct erased_event ev;
    int rc = 0;

    t->end = (struct store_offset){.topic = plan_commands(x->purge->job->plan)->events_topic,
                                   .watermark = INT64_MIN};
    for (size_t i = 0; i < x->n_entities; i++)
        x->entities[i]->failed_at = 0;
    for (int i = 0; i < SIDES && rc == 0; i++)
        rc = open_side(t, &t->sides[i], e);
    for (size_t i = 0; i < x->n_places && rc == 0; i++) {
        rc = erased_events_read(x, i, &ev, e);
        if (rc == 0 && ev.at.version > 0 && ev.at.entity->failed_at == 0)
            rc = add_event(t, &ev, e);
    }
    t->end.watermark = x->watermark;
    t->end.read_at = max_i64(t->end.read_at, x->watermark);
    return rc == 0 ? run_batches(t, e) : rc;
}

int trial_run(struct erased_events *x, struct erased_values *values, bool lacks_originals,
              int64_t *failed_line, struct err *e)
{
    struct trial t = {.x = x};

    trace_mute(true); // the job's warnings and its own lines may quote a value
    int rc = run_sides(&t, e);
    // A parent row may come from other input. Foreign keys are on at first for their cascades.
    if (rc == 0 && t.failed_line != 0) {
        close_sides(&t);
        t = (struct trial){.x = x, .ignores_parents = true};
        rc = run_sides(&t, e);
    }
    trace_mute(false);

    struct history_purge how = {.pass = HISTORY_PASS_ROWS,
                                .original = t.sides[ORIGINAL].store,
                                .redacted = t.sides[REDACTED].store,
                                .lacks_originals = lacks_originals,
                                .cell = add_cell,
                                .arg = values};
    if (t.failed_line != 0 || rc == LEAT_ESTOPPED)
        *failed_line = max_i64(t.failed_line, 1);
    if (rc == LEAT_ESTOPPED) { // the sides are at different events, so they cannot be compared
        close_sides(&t);
        return 0;
    }
    if (rc == 0 && !fail_switch("purge_ignores_derived"))
        rc = run_pass(x->purge, &how, failed_line, e);
    how.pass = HISTORY_PASS_VERSIONS;
    if (rc == 0)
        rc = run_pass(x->purge, &how, failed_line, e);
    close_sides(&t);
    return rc;
}
