// SPDX-License-Identifier: Apache-2.0
//
// The numbered invariants are those of jobs/restore/restore.h.
#include "runtime/engine/restore/restore_decision.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/restore/matching.h"
#include "runtime/engine/sink_status.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_shard.h"

enum { MATCH_GRACE_MS = 2000, IDLE_WAIT_MS_MAX = 600000 };

bool restore_is_captured(const struct plan_source *s)
{
    return s->postgres.address != NULL && s->outbox.table == NULL;
}

bool restore_loses_input(const struct plan_source *s)
{
    return s->outbox.table != NULL &&
           (s->outbox.messages != NULL || s->outbox.after == OUTBOX_DELETE ||
            s->outbox.after == OUTBOX_MARK);
}

enum restore_outputs restore_outputs_of(const struct plan *p, bool external)
{
    bool loses = false;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && restore_is_captured(&n->source))
            return RESTORE_SNAPSHOT;
        loses = loses || (n->kind == NODE_SOURCE && restore_loses_input(&n->source));
    }
    if (loses && !matching_uses_row_ids(p))
        return RESTORE_NO_INPUT;
    if (external && p->shard.count > 1)
        return RESTORE_SHARDS;
    return loses ? RESTORE_ROWS : RESTORE_MATCH;
}

static int read_flags(struct store *s, int64_t *flags, struct err *e)
{
    *flags = 0;
    int rc = s->ops->number_get(s, NUMBER(RESTORE), flags, e);

    return rc < 0 ? rc : 0;
}

int restore_decision_store(struct store *s, struct ruling *r, struct err *e)
{
    int64_t flags;
    int rc = read_flags(s, &flags, e);

    flags &= ~(int64_t)RESTORE_NOT_OUTPUTS;
    flags |= bytes_eq_str(r->topic, RULING_ALL_OUTPUTS) ? 0 : RESTORE_NOT_OUTPUTS;
    r->topic = BYTES_LIT(RESTORE_RULING);
    if (rc == 0)
        rc = s->ops->number_put(s, NUMBER(RESTORE), flags | RESTORE_ACCEPTED, e);
    if (rc == 0)
        rc = s->ops->ruling_add(s, r, e);
    return rc == 0 ? s->ops->ruling_done(s, r->id, "the job recovers by itself", e) : rc;
}

int restore_decision_is_stored(struct store *s, struct err *e)
{
    int64_t flags;
    int rc = read_flags(s, &flags, e);

    return rc != 0 ? rc : (flags & RESTORE_ACCEPTED) != 0;
}

int restore_decision_load(struct job *j, struct err *e)
{
    return read_flags(j->store, &j->restore.flags, e);
}

bool restore_decision_covers_outputs(const struct job *j)
{
    return (j->restore.flags & (RESTORE_ACCEPTED | RESTORE_NOT_OUTPUTS)) == RESTORE_ACCEPTED;
}

// --- resolving stops ---

static struct decision override(enum ruling_kind kind, const char *topic, const char *reason)
{
    return (struct decision){.kind = DECISION_RULING,
                             .ruling = {.kind = kind,
                                        .topic = bytes_str(topic),
                                        .reason = bytes_str(reason),
                                        .who = BYTES_LIT(RESTORE_WHO),
                                        .from = RULING_FROM_HERE}};
}

static bool lacks_position(const struct job *j)
{
    const struct published_position *lost = lost_database_position(j);

    return lost != NULL ? lost->producer_id != j->store->producer_id : job_entities_is_unplaced(j);
}

static int resolve_outputs(struct job *j, struct err *e)
{
    bool external = j->config.publisher->ops->claim != NULL;
    bool matches = !lacks_position(j) && (lost_database_position(j) != NULL ||
                                          restore_outputs_of(j->plan, external) <= RESTORE_ROWS);
    struct decision d = override(matches ? RULING_MATCH : RULING_ACCEPT, RULING_ALL_OUTPUTS,
                                 "the job database is older than its outputs");

    ASSERT(restore_decision_covers_outputs(j) && !j->restore.has_resolved_outputs); // invariant 9
    j->restore.has_resolved_outputs = true;
    trace_job(TRACE_INFO, plan_instance(j->plan), "as decided, its published records are %s",
              matches ? "matched" : "published again");
    return job_decide(j, &d, 1, j->now, e);
}

// Resumes all inputs from PostgreSQL, which share a connection and a slot.
static int resolve_inputs(struct job *j, struct err *e)
{
    const struct plan *p = j->plan;
    struct decision *all = heap_alloc((size_t)p->n_nodes * sizeof *all);
    size_t n = 0;

    for (const struct plan_node *x = p->nodes; x < p->nodes + p->n_nodes; x++)
        if (x->kind == NODE_SOURCE && x->source.postgres.address != NULL)
            all[n++] = override(RULING_RESUME, x->source.topic, "it was read after the backup");
    ASSERT(n > 0);
    ASSERT((j->restore.flags & RESTORE_ACCEPTED) && !j->restore.has_resolved_inputs); // invariant 9
    j->restore.has_resolved_inputs = true;
    trace_job(TRACE_INFO, plan_instance(p), "as decided, its inputs from PostgreSQL are resumed");
    int rc = job_decide(j, all, n, j->now, e);
    heap_free(all);
    return rc;
}

// A slot that is ahead of a job that was not restored has another reader.
static bool is_caused_by_restore(const struct job *j, const struct err *why)
{
    return why->tag == ERR_TAG_DATABASE_OLDER ||
           (why->tag == ERR_TAG_INPUT_AHEAD &&
            (j->restore.flags != 0 || lost_database_position(j) != NULL));
}

static bool is_decided(const struct job *j, const struct err *why)
{
    return (j->restore.flags & RESTORE_ACCEPTED) &&
           !(why->tag == ERR_TAG_DATABASE_OLDER && (j->restore.flags & RESTORE_NOT_OUTPUTS));
}

static void advise(struct err *why)
{
    static const char advice[] = ". `leat restore --finish` decides this for all jobs at once";
    size_t n = strlen(why->text);

    if (n + sizeof advice <= sizeof why->text)
        memcpy(why->text + n, advice, sizeof advice);
}

bool restore_decision_resolve(struct job *j, struct err *why)
{
    struct restore_decision *x = &j->restore;
    bool outputs = why->tag == ERR_TAG_DATABASE_OLDER && !x->has_resolved_outputs;
    bool inputs = why->tag == ERR_TAG_INPUT_AHEAD && !x->has_resolved_inputs;
    struct err e = {0};

    x->next_stop = (struct err){0};
    if (why->tag == ERR_TAG_INPUT_AHEAD && !is_decided(j, why))
        lost_database_predict_stop(j, &x->next_stop);
    if (!is_decided(j, why) && is_caused_by_restore(j, why))
        advise(why);
    if (!is_decided(j, why) || !(outputs || inputs) ||
        (j->mode.suppresses_output && lost_database_position(j) == NULL))
        return false;
    int rc = job_abort(j, &e);
    if (rc == 0)
        rc = outputs ? resolve_outputs(j, &e) : resolve_inputs(j, &e);
    if (rc != 0) {
        x->has_resolved_outputs = x->has_resolved_inputs = false;
        warn_job(CODE("operation-failed"), plan_instance(j->plan), "cannot finish the restore: %s",
                 e.text);
    }
    return rc == 0;
}

// --- ending ---

static bool awaits_watermark(const struct job *j)
{
    return run_time_next_due(j->time, j->now) != INT64_MAX;
}

// Returns how long an idle job may still produce results, since idle inputs close windows.
static int64_t match_grace_ms(const struct job *j)
{
    const struct plan *p = j->plan;
    int64_t idle_ms = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE)
            idle_ms = max_i64(idle_ms, n->source.idle_ms);
    return (awaits_watermark(j) ? min_i64(idle_ms, IDLE_WAIT_MS_MAX) : 0) + MATCH_GRACE_MS;
}

// Tests whether an idle job may yet send a command that it sent before the restore. A deadline
// that was due then is due now, unless its time comes from the clock.
static bool may_send_later(const struct job *j)
{
    bool may = awaits_watermark(j);

    for (int i = 0; i < j->plan->n_nodes && job_deadlines_first(j) != INT64_MAX; i++)
        may = may || fn_facts_may_read_clock(&j->plan->nodes[i]);
    return may;
}

static int forget_repeats(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    (void)arg, (void)c;
    int rc = matching_clear(s, e);

    return rc == 0 ? s->ops->number_drop(s, NUMBER(REPEATS_OWN), e) : rc;
}

static int forget_own_commands(struct job *j, int64_t left, struct err *e)
{
    int rc = job_transact(j, &(struct job_transaction){.now = j->now, .write = forget_repeats}, e);

    if (rc != 0)
        return rc;
    j->recorder.records_out = -1; // the published position was not stored during the matching
    trace_job(TRACE_INFO, plan_instance(j->plan),
              "the matching has ended without %lld command%s that the job had sent to itself",
              COUNTED(left));
    return 0;
}

static int end_matching(struct job *j, int64_t left, int64_t *wait_ms, struct err *e)
{
    struct restore_decision *x = &j->restore;
    int64_t own = 0;
    char reason[100];

    if (!j->status.done) // this includes sinks, whose replies are matched too
        return 0;
    int rc = j->store->ops->number_get(j->store, NUMBER(REPEATS_OWN), &own, e);
    if (rc < 0)
        return rc;
    bool is_complete = left <= own && !may_send_later(j);
    if (!is_complete && !(x->flags & RESTORE_ACCEPTED)) {
        x->idle_since = 0;
        return 0;
    }
    x->idle_since = x->idle_since != 0 ? x->idle_since : j->ran;
    int64_t due_ms = x->idle_since + match_grace_ms(j) - j->ran;
    *wait_ms = min_i64(*wait_ms, max_i64(due_ms, 0));
    if (due_ms > 0)
        return 0;
    if (is_complete)
        return forget_own_commands(j, left, e);
    (void)snprintf(reason, sizeof reason, "%lld published record%s had no match", COUNTED(left));
    // A relay's remaining records are those of deleted rows. Only if values were compared too, as
    // for PostgreSQL, can one of them have been published again.
    bool by_row = restore_outputs_of(j->plan, false) == RESTORE_ROWS;
    if (!by_row || matching_reads_history(j->plan))
        trace_job(TRACE_INFO, plan_instance(j->plan), "as decided, records may repeat: %s", reason);
    struct decision d = override(RULING_ACCEPT, RULING_ALL_OUTPUTS, reason);
    return job_decide(j, &d, 1, j->now, e);
}

// Tests whether the operator has yet to see a sink that may wait, or an input that has lost rows.
static bool needs_decision(struct job *j)
{
    bool needs = false;
    size_t n;

    if (j->restore.flags & RESTORE_ACCEPTED)
        return false;
    for (const struct plan_node *x = j->plan->nodes; x < j->plan->nodes + j->plan->n_nodes; x++)
        needs = needs || (x->kind == NODE_SOURCE && x->source.outbox.path != NULL &&
                          restore_loses_input(&x->source));
    struct sink_status *sinks = job_sink_status(j, &n);
    for (size_t i = 0; i < n; i++)
        needs = needs || (sinks[i].kind == SINK_POSTGRES && sinks[i].claim != SINK_CLAIMED);
    heap_free(sinks);
    return needs;
}

static int drop_flags(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct job *j = arg;
    int rc = 0;

    (void)c;
    ASSERT(j->claim.repeats == 0 && j->mode.arg == NULL); // invariant 10
    for (enum number_kind kind = 0; kind < NUMBER_KINDS && rc == 0; kind++)
        if (number_rows[kind].deleted == DELETED_ON_RESTORE)
            rc = s->ops->number_drop(s, (struct number_key){.kind = kind}, e);
    return rc;
}

int restore_decision_turn(struct job *j, int64_t *wait_ms, struct err *e)
{
    struct restore_decision *x = &j->restore;
    int64_t left = 0;

    // Only a job without a backlog knows the state of all its sources.
    if ((x->flags == 0 && j->claim.repeats == 0) || j->state != JOB_RUNNING || !j->ready ||
        !j->nothing_left || j->uninformed || j->mode.arg != NULL || job_has_sealed_step(j) ||
        job_is_at_rest(j))
        return 0;
    int rc = j->store->ops->number_get(j->store, NUMBER(REPEATS_LEFT), &left, e);
    if (rc < 0)
        return rc;
    if (left > 0)
        return end_matching(j, left, wait_ms, e);
    j->claim.repeats = 0;
    if (x->flags == 0 || needs_decision(j))
        return 0;
    rc =
        job_transact(j, &(struct job_transaction){.now = j->now, .write = drop_flags, .arg = j}, e);
    if (rc == 0) {
        *x = (struct restore_decision){0};
        *wait_ms = 0;
    }
    return rc;
}

void restore_decision_report(const struct job *j, struct job_status *s)
{
    s->restore =
        (struct restore_status){.flags = j->restore.flags,
                                .is_lost = lost_database_position(j) != NULL || lacks_position(j),
                                .lacks_position = lacks_position(j),
                                .outputs_are_current = j->ready && j->claim.repeats == 0,
                                .published = j->claim.n_published};
    if (j->state == JOB_STOPPED && j->why.tag == ERR_TAG_INPUT_AHEAD)
        s->restore.next_stop = j->restore.next_stop;
    s->restore.causes_stop =
        j->state == JOB_STOPPED && !is_decided(j, &j->why) &&
        (is_caused_by_restore(j, &j->why) ||
         (j->why.tag == ERR_TAG_OUTPUT_MISMATCH && j->ready && j->claim.repeats > 0));
}
