// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/job_sinks.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/db/commit_gate.h"
#include "runtime/engine/class.h"
#include "runtime/engine/dlq/dead_letter.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/sinks/backfill.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/engine/sinks/delivery_render.h"
#include "runtime/engine/sinks/delivery_reply.h"
#include "runtime/engine/sinks/sink_queue.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum {
    WINDOW_BYTES = 16 * 1024 * 1024,
    SMALL_WINDOW_BYTES = 4096,
    RESULT_BYTES_MAX = 8 * 1024 * 1024, // no request starts while more than this is unstored
    RESULTS_WAIT_MS = 100,
    REST_WAIT_MS = 2000,
    UNCONFIRMED_MS_MAX = 1000,
    SCAN_ROWS_MAX = 20000, // the longest range of the queue that is read at once
    FETCHES_MAX = 1024,    // the most single rows that are read at once
    ROUNDS_MAX = 16,       // the most rounds of a turn, for a sink that responds at once
    POLL_MAX = 64,
};

// --- opening and closing ---

static int open_queue(struct job *j, const struct plan_node *n, struct err *e)
{
    struct job_sinks *all = j->sinks;
    struct sink_queue *q = &all->queues[all->n];
    const char *name = plan_node_sink(n)->name;
    int rc = j->config.sinks->open(j->config.sinks, name, plan_node_sink_kind(n), &q->sink, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s:%d", j->plan->file, n->line);
    q->name = bytes_str(name);
    q->node = n;
    q->pulls = q->sink->ops->submit == NULL;
    scheduler_init(&q->scheduler, q->sink->settings,
                   fail_switch("small_sink_window") ? SMALL_WINDOW_BYTES : WINDOW_BYTES);
    all->status[all->n].kind = plan_node_sink_kind(n);
    snprintf(all->status[all->n].name, sizeof all->status[all->n].name, "%s", name);
    all->n++;
    return 0;
}

static int load_reused_offsets(struct job *j, struct err *e)
{
    struct delivery_store *s = j->store->deliveries;
    struct buf text = BUF_EMPTY;
    int rc = s != NULL ? s->ops->reused_offsets(s, &text, e) : 0;

    delivery_buffer_set_reused(j->run.deliveries, buf_bytes(&text));
    buf_deinit(&text);
    return rc;
}

int job_sinks_open(struct job *j, struct err *e)
{
    size_t n_sinks = 0;

    for (const struct plan_node *n = NULL; (n = plan_next_sink(j->plan, n)) != NULL;)
        n_sinks++;
    if (n_sinks == 0)
        return 0;
    // A backfill has no sinks, but may keep deliveries for the switchover.
    bool needs_ids =
        j->config.sinks != NULL || (j->config.mode.suppresses_output && j->plan->is_automatic);

    j->run.deliveries = delivery_buffer_new(j->plan, needs_ids ? &j->in : NULL);
    int rc = load_reused_offsets(j, e);
    if (rc == 0 && needs_ids)
        rc = delivery_id_load(e);
    if (rc != 0 || j->config.sinks == NULL)
        return rc;
    ASSERT(j->store->deliveries != NULL && j->pipeline == NULL);
    j->sinks = heap_alloc(sizeof *j->sinks);
    *j->sinks = (struct job_sinks){.queues = heap_zalloc(n_sinks * sizeof(struct sink_queue)),
                                   .status = heap_zalloc(n_sinks * sizeof(struct sink_status)),
                                   .actions = j->store->deliveries->actions,
                                   .store_at = INT64_MAX,
                                   .rest_at = INT64_MAX};

    for (const struct plan_node *n = NULL; rc == 0 && (n = plan_next_sink(j->plan, n)) != NULL;)
        rc = open_queue(j, n, e);
    return rc;
}

void job_sinks_close(struct job *j)
{
    struct job_sinks *all = j->sinks;

    delivery_buffer_free(j->run.deliveries);
    j->run.deliveries = NULL;
    if (all == NULL)
        return;
    for (struct sink_queue *q = all->queues; q < all->queues + all->n; q++) {
        backfill_free(q->backfill);
        q->sink->ops->close(q->sink);
        scheduler_deinit(&q->scheduler);
    }
    buf_deinit(&all->text);
    heap_free(all->queues);
    heap_free(all->status);
    heap_free(all);
    j->sinks = NULL;
}

// --- transactions ---

static int read_rows(struct job *j, struct err *e)
{
    struct job_sinks *all = j->sinks;
    struct delivery_store *s = j->store->deliveries;
    int rc = s->ops->last_seq(s, &all->last_seq, e);

    for (struct sink_queue *q = all->queues; q < all->queues + all->n && rc == 0; q++) {
        rc = s->ops->load(s, q->name, q->letters_changed, &q->row, e);
        q->letters_changed = q->letters_changed && rc != 0;
    }
    all->unread = rc != 0;
    return rc;
}

int job_sinks_load(struct job *j, struct err *e)
{
    struct job_sinks *all = j->sinks;

    if (all == NULL)
        return 0;
    for (struct sink_queue *q = all->queues; q < all->queues + all->n; q++) {
        q->stale = !q->pulls && (q->stale || all->actions != j->store->deliveries->actions);
        q->letters_changed = q->notify_due = true;
    }
    all->actions = j->store->deliveries->actions;
    all->rendered = false;
    all->barrier = commit_gate_ticket(j->config.commit_gate);

    int rc = read_rows(j, e);
    for (size_t i = 0; i < all->n && rc == 0; i++)
        rc = backfill_load(j, &all->queues[i], e);
    return rc;
}

// Returns whether the windows stay valid if this dead letter is retried or skipped.
static bool unpark(struct job *j, int64_t id)
{
    struct delivery_store *s = j->store->deliveries;
    struct arena a = {0};
    struct delivery d;
    bool found = s->ops->get_parked(s, id, &a, &d, &(struct err){0}) == 1, valid = false;

    for (struct sink_queue *q = j->sinks->queues; q < j->sinks->queues + j->sinks->n; q++)
        if (found && bytes_eq(q->name, d.sink))
            valid = q->pulls || window_unpark(&q->scheduler.window, &d);
    arena_deinit(&a);
    return valid;
}

static int decide(struct job *j, const struct decision *d, int64_t now, struct err *e)
{
    if (j->sinks == NULL || (d->kind != DECISION_RETRY && d->kind != DECISION_SKIP) ||
        !unpark(j, d->id))
        return decision_apply(j->store, d, now, e);

    int64_t before = j->store->deliveries->actions;
    int rc = decision_apply(j->store, d, now, e);

    j->sinks->actions += j->store->deliveries->actions - before;
    return rc;
}

int job_sinks_decide(struct job *j, const struct decision *d, size_t n, int64_t now, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = decide(j, &d[i], now, e);
    return rc != 0 ? rc : delivery_render_marked(j, now, e);
}

static int add_deliveries(struct job *j, struct err *e)
{
    struct delivery_buffer *b = j->run.deliveries;
    struct delivery_store *s = j->store->deliveries;
    const struct delivery *group[DELIVERY_GROUP];
    size_t grouped = b->n - b->n % DELIVERY_GROUP;
    int rc = 0;

    delivery_buffer_number(b);
    for (size_t i = 0; i < b->n && rc == 0; i++) {
        struct delivery *d = &b->items[i].d;
        struct sink_queue *q = j->sinks->queues;

        while (!bytes_eq(q->name, d->sink))
            q++;
        if (fail_switch("sink_counter_ids")) // negative control: a restore reuses ids
            snprintf(d->id, sizeof d->id, "%032llx", (long long)j->sinks->last_seq + (long long)i);
        d->queued_at = j->now;
        group[i % DELIVERY_GROUP] = d;
        if (i >= grouped)
            rc = s->ops->add(s, d, e);
        else if ((i + 1) % DELIVERY_GROUP == 0)
            rc = s->ops->add_group(s, group, e);
        q->added++;
        q->added_bytes += delivery_size(d);
    }
    return rc;
}

int job_sinks_spill(struct job *j, struct err *e)
{
    int rc = 0;

    if (j->sinks != NULL) {
        j->sinks->writing = true;
        rc = add_deliveries(j, e);
    }
    delivery_buffer_clear(j->run.deliveries);
    return rc;
}

int job_sinks_write(struct job *j, struct err *e)
{
    struct job_sinks *all = j->sinks;
    struct delivery_store *s = j->store->deliveries;

    if (all == NULL || j->mode.suppresses_output)
        return 0;
    all->writing = true;

    int rc = add_deliveries(j, e);
    for (struct sink_queue *q = all->queues; q < all->queues + all->n && rc == 0; q++) {
        if (!all->declared)
            rc = s->ops->declare(s, q->name, plan_node_sink_kind(q->node), e);
        if (rc == 0)
            rc = sink_results_write(j, q, e);
        if (rc == 0 && (q->added != 0 || q->added_bytes != 0))
            rc = s->ops->count(s, q->name, q->added, q->added_bytes, e);
    }
    return rc;
}

static void end_transaction(struct job *j, bool committed)
{
    struct job_sinks *all = j->sinks;

    delivery_buffer_clear(j->run.deliveries);
    if (all == NULL || !all->writing)
        return;
    all->writing = false;
    for (struct sink_queue *q = all->queues; q < all->queues + all->n; q++) {
        if (committed) {
            j->tally.parked[LEAT_EDECODE - LEAT_ESINK] += q->step.dead_letters;
            q->notify_due = true;
        }
        sink_results_end(q, committed);
    }
    if (!committed)
        return;
    all->declared = true;
    all->store_at = INT64_MAX;
    all->backoff_ms = 0;
    (void)read_rows(j, &(struct err){0}); // after a failure the turn reads them again
}

void job_sinks_committed(struct job *j)
{
    end_transaction(j, true);
}

void job_sinks_aborted(struct job *j)
{
    end_transaction(j, false);
}

// Stores the results in a transaction of their own. They stay in memory while the disk is full.
static int commit_results(struct job *j, struct err *e)
{
    struct job_sinks *all = j->sinks;
    int rc = job_transact(j, &(struct job_transaction){.now = j->now, .has_outputs = true}, e);

    if (rc == 0)
        return 0;
    if (all->backoff_ms == 0 && class_is_passing(rc))
        warn_job(CODE("operation-failed"), plan_instance(j->plan),
                 "the results of deliveries cannot be stored yet: %s", e->text);
    all->backoff_ms = step_backoff(all->backoff_ms);
    all->store_at = j->ran + all->backoff_ms;
    return class_is_passing(rc) ? 0 : rc;
}

int job_sinks_prepare_action(struct job *j, struct err *e)
{
    bool has_results = false;

    if (j->sinks == NULL || j->mode.suppresses_output)
        return 0;
    for (size_t i = 0; i < j->sinks->n; i++)
        has_results |= j->sinks->queues[i].scheduler.n_results > 0;

    int rc = has_results ? commit_results(j, e) : 0;
    // A job that this error has stopped must still accept the action that may help.
    return rc != 0 && j->state != JOB_STOPPED ? rc : delivery_render_stored(j, e);
}

// --- sending ---

// Follows the commit gate, and returns whether it lets the job send rows up to confirmed_seq.
static bool is_confirmed(struct job *j)
{
    struct job_sinks *all = j->sinks;
    struct commit_gate *gate = fail_switch("sink_no_gate") ? NULL : j->config.commit_gate;
    int rc = commit_gate_check(gate, all->ticket, NULL);

    if (rc == 0) {
        all->confirmed_seq = all->ticket_seq;
        all->ticket = commit_gate_ticket(gate);
        all->ticket_seq = all->last_seq;
        all->ticket_at = j->ran;
        rc = commit_gate_check(gate, all->ticket, NULL);
    }
    if (rc == 0)
        all->confirmed_seq = all->ticket_seq;
    return (rc == 0 || (rc == LEAT_EAGAIN && j->ran - all->ticket_at < UNCONFIRMED_MS_MAX)) &&
           commit_gate_check(gate, all->barrier, NULL) == 0;
}

static bool is_active(const struct job *j)
{
    return j->sinks != NULL && j->ready && !j->mode.suppresses_output && j->state != JOB_STOPPED;
}

// Tests whether the sink may get requests, as far as the job is concerned.
static bool may_send(const struct job *j, const struct sink_queue *q)
{
    int64_t parked = j->parking.count + job_sinks_parked(j) + q->scheduler.n_parks;

    return j->sinks->rest_at == INT64_MAX && !j->sinks->unread && !q->stale &&
           q->row.paused[0] == 0 && q->scheduler.result_bytes < RESULT_BYTES_MAX &&
           (q->scheduler.n_parks == 0 || !j->plan->errors.limits_deliveries ||
            parked < j->plan->errors.limit);
}

static void note_error(struct job *j, struct sink_queue *q, struct bytes text)
{
    char error[sizeof q->error];

    error[dead_letter_text((const char *)text.p, text.n, error, sizeof error - 1)] = 0;
    q->error_unstored = q->error_unstored || strcmp(error, q->row.last_error) != 0;
    memcpy(q->error, error, strlen(error) + 1);
    q->error_at = j->now;
}

static void finish(struct job *j, struct sink_queue *q, const struct outcome *o)
{
    const struct delivery *d = o->request->items[0];
    struct buf *text = &j->sinks->text;
    int dest = o->kind == OUTCOME_DONE ? sink_reply_dest(j, d) : -1;
    bool was_open = q->scheduler.breaker.open;

    buf_clear(text);
    if (dest >= 0)
        delivery_reply_write(
            o, (size_t)max_i64(j->run.out.dests[dest].row_bytes_max - (int64_t)d->key.n, 0), text);
    if (o->kind != OUTCOME_DONE) {
        delivery_failure_write(o, text);
        note_error(j, q, buf_bytes(text));
        q->failures++;
    }
    if (o->kind == OUTCOME_GONE && !q->scheduler.gone) {
        memcpy(q->pause, q->error, sizeof q->pause);
        warn_job(CODE("sink-blocked"), plan_instance(j->plan),
                 "sink %.*s is paused until `leat outbox resume`: %s", BYTES_FMT(q->name),
                 q->error);
    }
    scheduler_finish(&q->scheduler, o, text, j->ran);
    if (q->scheduler.breaker.open && !was_open)
        warn_job(CODE("sink-failing"), plan_instance(j->plan),
                 "sink %.*s is failing, and gets only probes until one succeeds: %s",
                 BYTES_FMT(q->name), q->error);
    else if (was_open && !q->scheduler.breaker.open)
        trace_job(TRACE_INFO, plan_instance(j->plan), "sink %.*s responds again",
                  BYTES_FMT(q->name));
}

static void collect(struct job *j, struct sink_queue *q)
{
    struct outcome outcomes[POLL_MAX];
    size_t n = POLL_MAX;

    while (n == POLL_MAX && q->scheduler.in_flight > 0) {
        n = q->sink->ops->poll(q->sink, outcomes, POLL_MAX);
        for (size_t i = 0; i < n; i++)
            finish(j, q, &outcomes[i]);
    }
}

// Submits all that may be sent now, and returns whether there was anything.
static bool submit(struct job *j, struct sink_queue *q)
{
    struct sink_request *r;
    struct err why;
    bool any = false;

    q->refused = false;
    while (!q->refused && (r = scheduler_next(&q->scheduler, j->ran)) != NULL) {
        err_clear(&why);
        r->accepts_whole = !plan_follows(j->plan, RULE_SINK_ERRORS);

        int rc = q->sink->ops->submit(q->sink, r, &why);
        q->refused = rc == LEAT_EAGAIN;
        any = any || rc == 0;
        if (q->refused)
            scheduler_cancel(&q->scheduler, r, j->ran);
        else if (rc != 0)
            finish(
                j, q,
                &(struct outcome){.request = r, .kind = OUTCOME_UNAVAILABLE, .message = why.text});
    }
    return any;
}

struct filling {
    const struct job *j;
    struct scheduler *scheduler;
};

static int offer(void *arg, const struct delivery *d)
{
    const struct filling *f = arg;
    int64_t wait = d->next_at - f->j->now, now = f->j->ran;
    // A longer wait was stored before the clock was set back.
    int64_t due = wait > 0 ? now + min_i64(wait, scheduler_longest_wait(f->scheduler)) : 0;

    return !window_offer(&f->scheduler->window, d, due, now);
}

// Has the window read again without a temporary file, after that has failed.
static int recover_spill(struct job *j, struct sink_queue *q, struct err *e)
{
    struct lane_spill *spill = &q->scheduler.window.spill;

    q->stale = q->scanning = true;
    if (spill->in_memory)
        return err_set(e, spill->rc, "sink %.*s: %s", BYTES_FMT(q->name), spill->error.text);
    spill->in_memory = true;
    warn_job(CODE("operation-failed"), plan_instance(j->plan),
             "sink %.*s keeps its failing keys in memory, since a temporary file has failed: %s. "
             "Set SQLITE_TMPDIR to a writable directory with free space",
             BYTES_FMT(q->name), spill->error.text);
    return 0;
}

// Reads the single rows and the next range that the window wants.
static int fill(struct job *j, struct sink_queue *q, struct err *e)
{
    struct window *w = &q->scheduler.window;
    struct delivery_range range = {.sink = q->name};
    struct delivery_store *s = j->store->deliveries;
    int64_t through = j->sinks->confirmed_seq;

    window_wake(w, j->ran);
    // Rows before the oldest one are other sinks', or deleted.
    w->cursor = max_i64(w->cursor, min_i64(q->row.oldest_seq - 1, through));
    q->scanning = window_wants(w, through, &range);
    for (int n = 0; q->scanning && n < FETCHES_MAX;) {
        n += w->fetching != NULL ? 1 : FETCHES_MAX;
        range.through = min_i64(range.through, range.after + SCAN_ROWS_MAX);

        int rc = s->ops->scan(s, range, offer, &(struct filling){j, &q->scheduler}, e);
        if (rc == 0)
            window_scanned(w, range.through);
        q->scanning = rc >= 0 && window_wants(w, through, &range);
        if (rc < 0)
            return rc;
    }
    return w->spill.rc != 0 ? recover_spill(j, q, e) : 0;
}

static int pump(struct job *j, struct sink_queue *q, bool confirmed, struct err *e)
{
    struct scheduler *s = &q->scheduler;
    int rc = 0;

    q->scanning = false;
    for (int round = 0; round < ROUNDS_MAX && rc == 0; round++) {
        if (q->stale && !sink_has_results(q)) {
            scheduler_reset(s);
            q->stale = false;
        }
        collect(j, q);
        if (!confirmed || !may_send(j, q))
            return 0;
        rc = fill(j, q, e);
        if (!submit(j, q))
            return rc;
    }
    q->scanning = true; // outcomes may be ready of which the sink does not tell
    return rc;
}

void job_sinks_limit_windows(struct job *j, int64_t bytes)
{
    if (j->sinks == NULL || fail_switch("small_sink_window"))
        return;

    int64_t each = max_i64(bytes / max_i64((int64_t)j->sinks->n, 1), SMALL_WINDOW_BYTES);
    for (struct sink_queue *q = j->sinks->queues; q < j->sinks->queues + j->sinks->n; q++)
        window_resize(&q->scheduler.window, (size_t)min_i64(each, WINDOW_BYTES));
}

void job_sinks_pump(struct job *j)
{
    if (!is_active(j))
        return;

    bool confirmed = is_confirmed(j);
    for (struct sink_queue *q = j->sinks->queues; q < j->sinks->queues + j->sinks->n; q++) {
        if (q->pulls)
            continue;
        collect(j, q);
        if (confirmed && may_send(j, q))
            (void)submit(j, q);
    }
}

// --- turns ---

// Returns whether the job is at rest.
static bool follow_rest(struct job *j)
{
    struct job_sinks *all = j->sinks;

    pthread_mutex_lock(&j->lock);
    bool asked = j->rest != 0, at_rest = j->at_rest;
    pthread_mutex_unlock(&j->lock);
    all->rest_at = asked ? min_i64(all->rest_at, j->ran + REST_WAIT_MS) : INT64_MAX;
    for (struct sink_queue *q = all->queues; q < all->queues + all->n; q++) {
        if (q->pulls && q->halted != asked)
            q->sink->ops->halt(q->sink, asked);
        q->halted = asked;
    }
    return at_rest;
}

// Passes a commit on to a pull sink, and keeps its last error.
static int serve_pull(struct job *j, struct sink_queue *q, struct err *e)
{
    struct sink_pull_status status = {0};

    if (q->notify_due && !j->just_promoted) {
        int rc = q->sink->ops->notify(q->sink, e);

        if (rc != 0)
            return rc;
        q->notify_due = false;
    }
    q->sink->ops->status(q->sink, &status);
    if (status.failures != q->failures && status.last_failure[0] != 0)
        note_error(j, q, bytes_str(status.last_failure));
    else if (status.why[0] != 0 && q->error[0] == 0)
        note_error(j, q, bytes_str(status.why));
    q->failures = status.failures;
    return 0;
}

// Moves store_at forward for the sink's results: at once if no more are about to come.
static void plan_commit(struct job *j, struct sink_queue *q)
{
    struct job_sinks *all = j->sinks;
    const struct scheduler *s = &q->scheduler;
    bool expects_more =
        !q->stale && (s->in_flight > 0 || q->scanning) && s->result_bytes < RESULT_BYTES_MAX / 2;

    if (q->pulls) {
        struct sink_pull_status status = {0};

        q->sink->ops->status(q->sink, &status);
        expects_more = status.expects_more;
    }
    if (all->backoff_ms == 0 && sink_has_results(q))
        all->store_at = min_i64(all->store_at, j->ran + (expects_more ? RESULTS_WAIT_MS : 0));
}

int job_sinks_turn(struct job *j, bool *worked, struct err *e)
{
    struct job_sinks *all = j->sinks;

    if (all == NULL || follow_rest(j) || !is_active(j))
        return 0;

    int rc = all->unread ? read_rows(j, e) : 0;
    if (rc == 0)
        rc = delivery_render_stored(j, e);
    bool confirmed = is_confirmed(j);
    for (struct sink_queue *q = all->queues; q < all->queues + all->n && rc == 0; q++) {
        rc = q->pulls ? serve_pull(j, q, e) : pump(j, q, confirmed, e);
        plan_commit(j, q);
        bool reads_after_commit = q->stale || !list_empty(&q->scheduler.window.outdated);
        *worked = *worked || q->scanning || (reads_after_commit && all->store_at <= j->ran);
    }
    if (rc != 0 && class_is_passing(rc)) {
        all->unread = true;
        return 0;
    }
    if (rc == 0 && confirmed)
        rc = backfill_turn(j, e);
    return rc == 0 && all->store_at <= j->ran ? commit_results(j, e) : rc;
}

int64_t job_sinks_wake(const struct job *j)
{
    const struct job_sinks *all = j->sinks;

    if (!is_active(j))
        return INT64_MAX;
    if (all->rest_at != INT64_MAX) // a time that has passed is no reason to turn again
        return j->ran < all->rest_at ? min_i64(all->store_at, all->rest_at) : INT64_MAX;

    int64_t at = all->unread ? j->ran + SINK_BACKOFF_MS_MIN : all->store_at;
    for (const struct sink_queue *q = all->queues; q < all->queues + all->n; q++) {
        int64_t due = q->pulls || !may_send(j, q) ? INT64_MAX : scheduler_wake(&q->scheduler);

        if (due > j->ran) // what is overdue waits for the gate or the sink, which wake the job
            at = min_i64(at, due);
    }
    return at;
}

bool job_sinks_may_rest(const struct job *j)
{
    if (!is_active(j) || j->ran >= j->sinks->rest_at)
        return true;
    for (struct sink_queue *q = j->sinks->queues; q < j->sinks->queues + j->sinks->n; q++)
        if (!q->halted || q->scheduler.in_flight > 0 || sink_has_results(q))
            return false;
    return true;
}
