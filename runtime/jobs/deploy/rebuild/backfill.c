// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/backfill.h"

#include "projections/deploy/copy_unchanged_state.h"
#include "projections/deploy/version_pair_databases.h"
#include "projections/jobfile.h"
#include "projections/deploy/primary_version_reader.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/engine/dlq/parking.h"
#include "runtime/engine/deploy/shadow_job_version.h"
#include "runtime/jobs/deploy/backfill_firings.h"
#include "runtime/jobs/deploy/rebuild/parked_match.h"

struct backfill {
    struct shadow_hooks shadow;
    const struct backfill_config *config;
    const struct lineage *lineage;
    struct hashmap omitted; // positions (struct record_place) of the records to leave out
    struct deadline_journal *deadlines; // the old version's
    const bool *runs;                   // as from backfill_parts
    struct backfill_firings *firings;
    struct job *job;
    bool caught_up; // the job has reached the old version's offsets
    struct decision *retries;
    size_t n_retries, cap_retries;
    struct err *err;
};

struct record_place {
    int32_t node, partition;
    int64_t offset;
};

// --- shadowing a primary that never advances ---

static int on_look(struct shadow_hooks *f, struct err *e)
{
    return backfill_firings_prune(container_of(f, struct backfill, shadow)->firings, e);
}

static int on_outputs(struct shadow_hooks *f, const struct outputs *o, struct err *e)
{
    return backfill_firings_take_outputs(container_of(f, struct backfill, shadow)->firings, o, e);
}

static int on_backfill_delivery(struct shadow_hooks *f, const struct outbox_row *r, struct err *e)
{
    return backfill_firings_take_delivery(container_of(f, struct backfill, shadow)->firings, r, e);
}

static void on_ended(struct shadow_hooks *f, bool committed)
{
    (void)f, (void)committed;
}

static int on_caught_up(struct shadow_hooks *f, struct err *e)
{
    (void)e;
    container_of(f, struct backfill, shadow)->caught_up = true;
    return 0;
}

static bool is_omitted(struct shadow_hooks *f, int node, int32_t partition, int64_t offset)
{
    struct backfill *b = container_of(f, struct backfill, shadow);
    struct record_place at = {node, partition, offset};

    return hashmap_get(&b->omitted, bytes_of(&at, sizeof at)) != NULL &&
           !fail_switch("carry_runs_parked");
}

// --- operators and records that are left out ---

static int drop_event(struct operator *o, struct event *ev, int input, struct err *e)
{
    (void)o, (void)ev, (void)input, (void)e;
    return 0;
}

// Returns each node's operator type. Operators that the backfill does not need discard their input.
static const struct operator_type **operators_of(const struct lineage *l, const bool *runs)
{
    size_t n = (size_t)l->plan->n_nodes;
    struct operator_type *idle = arena_alloc(l->arena, n * sizeof *idle);
    const struct operator_type **types = arena_alloc(l->arena, n * sizeof(struct operator_type *));

    for (size_t i = 0; i < n; i++) {
        const struct operator_type *t = word_operator(l->plan, &l->plan->nodes[i]);

        idle[i] = (struct operator_type){
            .size = t->size, .open = t->open, .process = drop_event, .close = t->close};
        types[i] = runs[i] ? t : &idle[i];
    }
    return types;
}

// Returns the node at which a record of the old version enters the backfill, or -1.
static int entry_of(const struct backfill *b, const struct parked_row *r)
{
    const struct lineage *l = b->lineage;
    int node = lineage_owner(l, (const char *)arena_copy(l->arena, r->entry).p);

    return node < 0 || !b->runs[node] || bytes_eq_str(r->reason, PAIR_COUNTED) ? -1 : node;
}

// Excludes a source record that is skipped, or that is parked without locks.
static int omit_unlocked(void *arg, const struct parked_row *r)
{
    struct backfill *b = arg;
    struct record_place at = {entry_of(b, r), r->partition, r->offset};

    if (at.node >= 0 && b->lineage->plan->nodes[at.node].kind == NODE_SOURCE &&
        (r->state == PARKED_SKIPPED || !record_locks_apply(&b->shadow.primary.errors, r)))
        (void)hashmap_put(&b->omitted, bytes_of(&at, sizeof at), b);
    return 0;
}

// Fails if an unchanged operator has parked a result that the backfill has not recognized.
static int check_kept(void *arg, const struct parked_row *r)
{
    struct backfill *b = arg;
    const struct lineage *l = b->lineage;
    struct store *s = b->config->store;
    struct parked_row kept;
    int node = entry_of(b, r);

    if (node < 0 || l->plan->nodes[node].kind == NODE_SOURCE || l->changed[node] ||
        r->state == PARKED_SKIPPED)
        return 0;
    int rc = s->ops->park_get(s, r->id, l->arena, &kept, b->err);

    if (rc != 0)
        return rc < 0 ? rc : 0;
    return err_set(b->err, LEAT_ESTOPPED,
                   "its parked record %lld comes from %s and would be counted twice: retry or "
                   "skip it first (`leat dlq list %s`)",
                   (long long)r->id, lineage_name(l, node), l->plan->job);
}

// Skips an input ahead to the old version's offsets if the backfill need not or cannot read it.
static int place_input(struct backfill *b, int node, struct err *e)
{
    const struct lineage *l = b->lineage;
    const struct primary *primary = &b->shadow.primary;
    const char *topic = l->plan->nodes[node].source.topic;
    struct store *s = b->config->store;
    struct store_commit c = {.now = primary->now};

    for (size_t i = 0; i < primary->n_offsets; i++)
        if (strcmp(primary->offsets[i].topic, topic) == 0 && c.n_offsets++ == 0)
            c.offsets = &primary->offsets[i];
    if (c.n_offsets == 0 && !l->changed[node])
        return err_set(e, LEAT_ESTOPPED, "it has not started reading %s: let it do that first",
                       topic);
    if (l->needed[node] && !lineage_is_cleaned(l, node))
        return 0;
    int rc = s->ops->begin(s, c.now, e);
    return rc == 0 ? s->ops->commit(s, &c, NULL, e) : rc;
}

// --- running ---

static int run_until_caught_up(struct backfill *b, struct err *e)
{
    int rc = 0;

    for (b->caught_up = false; rc == 0 && !b->caught_up;) {
        struct job_status s;
        struct job_turn t;

        rc = job_turn(b->job, clock_wall_ms(b->config->clock), &t, e);
        job_status(b->job, &s);
        if (s.reason == JOB_REASON_INPUT_GAP)
            return err_set(e, rc,
                           "records were deleted before it had read them: repeat the deployment, "
                           "or `leat switch %s`",
                           b->lineage->plan->job);
        if (rc == 0)
            rc = b->config->after_turn(b->config->arg, &s, t.worked, e);
    }
    return rc;
}

static int note_retry(void *arg, const struct parked_row *r)
{
    struct backfill *b = arg;
    struct decision d = {.kind = DECISION_RETRY, .id = r->id};

    if (r->state == PARKED_RETRY)
        ARRAY_PUSH(b->retries, b->n_retries, b->cap_retries, d);
    return 0;
}

static int retry_once(struct backfill *b, struct err *e)
{
    struct store *s = b->config->store;
    int rc = s->ops->park_keys(s, note_retry, b, e);

    if (rc != 0 || b->n_retries == 0)
        return rc;
    rc = job_decide(b->job, b->retries, b->n_retries, clock_wall_ms(b->config->clock), e);
    return rc == 0 ? run_until_caught_up(b, e) : rc;
}

static int run_job(struct backfill *b, struct err *e)
{
    struct plan lenient = *b->lineage->plan; // a shallow copy, so the error policy can be changed
    struct job_config c = {.plan = &lenient,
                           .store = b->config->store,
                           .source = b->config->source,
                           .publisher = b->config->publisher,
                           .catalog = b->config->catalog,
                           .deadline_history = &b->deadlines->history,
                           .mode = shadow_mode(&b->shadow),
                           .operators = operators_of(b->lineage, b->runs),
                           .clock = b->config->clock,
                           .gap_ms = -1};

    lenient.errors = (struct plan_errors){.n_retry = -1, .park = PARK_RECORD, .limit = INT64_MAX};
    c.mode.mirrors = true;
    int rc = job_open(&b->job, &c, e);
    if (rc == 0)
        rc = run_until_caught_up(b, e);
    if (rc == 0)
        rc = retry_once(b, e);
    job_close(b->job);
    return rc;
}

// The deadlines that an unfinished round has left in the copied state would count twice.
static int open_deadlines(struct backfill *b, struct primary_file *old, struct err *e)
{
    b->deadlines = primary_file_deadlines(old);
    int rc = deadline_journal_is_firing(b->deadlines, e);
    if (rc == 1)
        return err_set(e, LEAT_ESTOPPED,
                       "it was copied while it fired many deadlines: repeat the deployment, or "
                       "`leat switch %s`",
                       b->lineage->plan->job);
    return rc;
}

int backfill_run(const struct backfill_config *c, struct err *e)
{
    const struct plan *p = c->lineage->plan;
    struct backfill b = {.config = c, .lineage = c->lineage, .err = e};
    struct primary_file *old = NULL;

    b.runs = backfill_parts(c->lineage, c->lineage->arena);
    b.shadow = (struct shadow_hooks){.poll = on_look,
                                     .take_outputs = on_outputs,
                                     .take_delivery = on_backfill_delivery,
                                     .ended = on_ended,
                                     .caught_up = on_caught_up,
                                     .omits = is_omitted,
                                     .primary_lag = c->primary_lag,
                                     .keeps_at = fail_switch("carry_runs_parked") ? NULL : b.runs,
                                     .may_differ = c->lineage->changed};
    parked_match_describe_operators(c->lineage, &b.shadow);
    hashmap_init(&b.omitted, random_entropy_u64());
    int rc = primary_file_open(&old, c->old_path, &b.shadow.primary, e);
    if (rc == 0)
        rc = primary_file_read(old, e);
    b.shadow.primary.keeps_own_time = c->lineage->changed;
    if (rc == 0)
        rc = open_deadlines(&b, old, e);
    if (rc == 0)
        rc = jobfile_parked(c->old_path, omit_unlocked, &b, e);
    if (rc == 0)
        rc = copy_unchanged_prepare(c->store, c->old_path, b.shadow.primary.now, e);
    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        if (p->nodes[i].kind == NODE_SOURCE)
            rc = place_input(&b, i, e);
    if (rc == 0)
        rc = backfill_firings_open(&b.firings,
                                   &(struct backfill_firings_config){
                                       p, c->store, c->old_path, primary_file_db(old), &b.shadow},
                                   e);
    if (rc == 0)
        rc = run_job(&b, e);
    if (rc == 0)
        rc = jobfile_parked(c->old_path, check_kept, &b, e);
    backfill_firings_free(b.firings);
    primary_file_close(old);
    hashmap_deinit(&b.omitted);
    heap_free(b.retries);
    return rc;
}
