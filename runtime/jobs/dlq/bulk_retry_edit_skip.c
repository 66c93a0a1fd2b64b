// SPDX-License-Identifier: Apache-2.0
//
// A bulk retry, edit or skip handles parked (failed) records in id order. For each batch:
//
//   refresh  rereads the records, and leaves out those reprocessed or skipped in the meantime
//   submit   stores the retries, edits or skips in one commit, for the job to carry out
//            (engine/dlq/decision.c)
//   poll     rereads the records until the job has retried them: a record that is gone was
//            reprocessed, and a record with more tries has failed again
//
// Only the job processes records. It removes a failed record in the commit that stores the record's
// effects, and then runs the blocked records of that key in order. So an interrupted bulk action
// cannot apply a record twice or out of order, and needs no state on disk.
//
// If a bulk action is stopped or killed, the job still finishes the batch in progress, at the
// latest after a restart. Running the action again continues with the records that are left. A
// record that fails a second time has no effect and creates no second dead letter.
//
// Retrying or skipping a failed record releases the records that it blocks. If the blocked
// records are selected too, their edits or skips are stored first, even if they belong to a later
// batch. Otherwise the job would run them before the edit or skip arrives.
//
// The records are selected once, at the start. Records that fail later are not added, so every bulk
// action terminates.
#include "runtime/jobs/dlq/dlq.h"

#include <time.h>

#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/record/json_put.h"

static const char *const outcome_names[DLQ_OUTCOMES] = {
    [DLQ_LEFT] = "left",     [DLQ_REPROCESSED] = "cured", [DLQ_LATE] = "late",
    [DLQ_FAILED] = "failed", [DLQ_WAITING] = "waiting",   [DLQ_SKIPPED] = "skipped",
    [DLQ_EDITED] = "edited", [DLQ_GONE] = "gone",         [DLQ_OVERTAKEN] = "overtaken",
    [DLQ_UNDONE] = "undone"};

typedef int visit_cb(struct bulk *s, struct parked_record *r, struct parked_reader *f,
                     struct err *e);

static int visit_batch(struct bulk *s, visit_cb *visit, struct err *e)
{
    struct parked_reader reader = {.set = s->parked};
    int n = 0, rc = 0;

    for (size_t i = s->settled; i < s->sent && rc >= 0; i++) {
        struct parked_record *r = &s->parked->rows[i];

        rc = r->chosen && r->outcome != DLQ_GONE ? visit(s, r, &reader, e) : 0;
        n += rc;
    }
    parked_reader_close(&reader);
    return rc < 0 ? rc : n;
}

// --- the rate limit ---

enum { BATCHES_PER_S = 5, POLL_MS = 20, WAIT_MS_MAX = 100 };

static struct bulk_pace_action next_batch(struct bulk_pace *p, int64_t now_ms)
{
    int64_t n = min_i64(p->left, BULK_PACE_BATCH_MAX);

    if (p->rate > 0) {
        n = min_i64(n, (p->rate + BATCHES_PER_S - 1) / BATCHES_PER_S);
        p->due_ms = now_ms + (n * 1000 + p->rate - 1) / p->rate;
    }
    ASSERT(n > 0 && !p->stopping);
    p->left -= n;
    p->deadline_ms = 0;
    return (struct bulk_pace_action){BULK_PACE_SEND, n};
}

struct bulk_pace_action bulk_pace_step(struct bulk_pace *p, bool untried, int64_t now_ms)
{
    ASSERT(p->left >= 0 && p->rate >= 0 && p->rate <= BULK_PACE_RATE_MAX);
    if (untried) {
        if (p->deadline_ms == 0)
            p->deadline_ms = now_ms + p->timeout_ms;
        if (p->stopping)
            p->deadline_ms = min_i64(p->deadline_ms, now_ms + BULK_PACE_STOP_MS);
        if (now_ms < p->deadline_ms)
            return (struct bulk_pace_action){BULK_PACE_WAIT, POLL_MS};
        if (p->stopping || p->strict)
            return (struct bulk_pace_action){p->stopping ? BULK_PACE_STOPPED : BULK_PACE_STUCK, 0};
        p->timeout_ms = 0;
    }
    if (p->left == 0 || p->stopping)
        return (struct bulk_pace_action){p->left == 0 ? BULK_PACE_DONE : BULK_PACE_STOPPED, 0};
    if (now_ms < p->due_ms)
        return (struct bulk_pace_action){BULK_PACE_WAIT, min_i64(p->due_ms - now_ms, WAIT_MS_MAX)};
    return next_batch(p, now_ms);
}

// --- submitting ---

static struct parked_record *first_blocked(const struct parked_record *head)
{
    return head->n_blocked > 0 ? head->next : NULL;
}

// Rereads the record's state. Returns 0 if the record has been reprocessed or skipped, else 1.
static int refresh_one(struct parked_record *r, struct parked_reader *f, struct err *e)
{
    struct parked_row now;
    int rc = parked_reader_get(f, r->row.id, &now, e);

    if (rc < 0 || r->is_action)
        return rc < 0 ? rc : 1;
    if (rc == 0 || (now.state == PARKED_SKIPPED && !r->undoes)) {
        r->outcome = rc == 0 ? DLQ_GONE : DLQ_SKIPPED;
        return 0;
    }
    r->row.state = now.state;
    r->row.tries = now.tries + (r->undoes && now.tries == 0); // as the undo leaves it
    rc = parked_reader_count_late(f, r->row.id, &r->n_late_before, e);
    return rc < 0 ? rc : 1;
}

static bool is_undecided(const struct parked_record *r)
{
    return r->chosen && r->outcome == DLQ_LEFT;
}

// Returns whether `r` is selected, not yet submitted, and not blocked by another such record.
static bool is_submitted_alone(const struct parked_record *r)
{
    return is_undecided(r) && (r->head == NULL || !is_undecided(r->head));
}

// Rereads `head` and the selected records that it blocks. Returns how many still need an action.
static int refresh(struct bulk *s, struct parked_record *head, struct parked_reader *f,
                   struct err *e)
{
    int n = is_submitted_alone(head) ? refresh_one(head, f, e) : 0;

    (void)s;
    for (struct parked_record *r = first_blocked(head); r != NULL && n > 0; r = r->next) {
        int rc = is_undecided(r) ? refresh_one(r, f, e) : 0;

        n = rc < 0 ? rc : n + rc;
    }
    return n;
}

// Lists the batch's records in submission order: blocked records before the one that blocks them.
static size_t order_actions(const struct bulk *s, struct parked_record **out)
{
    struct parked_record *rows = s->parked->rows;
    size_t n = 0;

    for (struct parked_record *head = rows + s->settled; head < rows + s->sent; head++) {
        if (!is_submitted_alone(head))
            continue;
        for (struct parked_record *r = first_blocked(head); r != NULL; r = r->next)
            if (is_undecided(r))
                out[n++] = r;
        out[n++] = head;
    }
    return n;
}

static int submit(struct bulk *s, size_t n_records, struct err *e)
{
    struct decision *d = heap_alloc(2 * n_records * sizeof *d);
    struct parked_record **line = heap_alloc(n_records * sizeof(struct parked_record *));
    size_t n = 0, n_lined = order_actions(s, line);

    ASSERT(n_lined == n_records);
    for (size_t i = 0; i < n_records; i++) {
        const struct parked_record *r = line[i];

        if (s->reason != NULL)
            d[n++] = (struct decision){
                .kind = DECISION_SKIP, .id = r->row.id, .reason = bytes_str(s->reason)};
        if (s->edit)
            d[n++] = (struct decision){.kind = r->undoes ? DECISION_UNDO : DECISION_EDIT,
                                       .id = r->row.id,
                                       .value = r->new_value};
        if (s->retry && r->row.state != PARKED_SEQUENCE && !r->is_action)
            d[n++] = (struct decision){.kind = s->overwrite ? DECISION_OVERWRITE : DECISION_RETRY,
                                       .render = s->render,
                                       .id = r->row.id};
    }
    int rc = s->submit(s, d, n, e);
    for (size_t i = 0; i < n_records && rc >= 0; i++)
        line[i]->outcome = s->retry && !line[i]->is_action ? DLQ_WAITING
                           : line[i]->undoes               ? DLQ_UNDONE
                           : s->edit                       ? DLQ_EDITED
                                                           : DLQ_SKIPPED;
    heap_free(line);
    heap_free(d);
    return rc;
}

// Submits the next `n` records as one batch. The job rejects a batch if it has just reprocessed one
// of the records. Such records are then left out, and the rest is submitted again.
static int send_batch(struct bulk *s, int64_t n, struct err *e)
{
    int before = 0, rc = LEAT_ENOTFOUND;

    for (; n > 0; s->sent++) {
        ASSERT(s->sent < s->parked->n);
        n -= s->parked->rows[s->sent].chosen;
    }
    while (rc == LEAT_ENOTFOUND) {
        int parked = visit_batch(s, refresh, e);

        if (parked <= 0)
            return parked;
        if (parked == before)
            break;
        before = parked;
        rc = submit(s, (size_t)parked, e);
    }
    if (rc == 1)
        s->pace.timeout_ms = 0;
    return rc < 0 ? rc : 0;
}

// --- outcomes ---

// Returns 1 if `row` is no longer blocked, because its blocker was reprocessed or skipped.
static int is_released(const struct parked_row *row, struct parked_reader *f, struct err *e)
{
    struct parked_row named;
    int rc = parked_reader_get(f, row->waits_for, &named, e);

    return rc < 0 ? rc : rc == 0 || named.state == PARKED_SKIPPED;
}

// Counts the records blocked by `head` that have since run. Returns 1 if the next is about to run.
static int poll_blocked(struct parked_record *head, struct parked_reader *f, struct err *e)
{
    struct parked_row now;

    head->ran = head->next_failed = 0;
    for (const struct parked_record *r = first_blocked(head); r != NULL; r = r->next) {
        int rc = parked_reader_get(f, r->row.id, &now, e);

        if (rc < 0)
            return rc;
        head->ran += rc == 0;
        if (rc == 0 || now.state == PARKED_SKIPPED)
            continue;
        if (now.state == PARKED_SEQUENCE)
            return is_released(&now, f, e);
        head->next_failed = now.id;
    }
    return 0;
}

// The job lists only its newest late records, so more than those may have displaced this one.
static int judge_reprocessed(struct parked_record *r, struct parked_reader *f, struct err *e)
{
    int64_t n_late = 0;
    int rc = parked_reader_is_late(f, &r->row, e);

    r->outcome = rc == 1 ? DLQ_LATE : DLQ_REPROCESSED;
    if (rc == 0)
        rc = parked_reader_count_late(f, r->row.id, &n_late, e);
    r->may_be_late = n_late - r->n_late_before > LATE_SAMPLE_ROWS;
    return rc;
}

// Updates the outcome of `r`. Returns 1 if the job has yet to run `r` or a record that `r` blocked.
static int poll_record(struct bulk *s, struct parked_record *r, struct parked_reader *f,
                       struct err *e)
{
    struct parked_row now;

    if (r->outcome != DLQ_WAITING)
        return r->outcome == DLQ_SKIPPED ? poll_blocked(r, f, e) : 0;
    int rc = parked_reader_get(f, r->row.id, &now, e);
    if (rc < 0)
        return rc;
    if (rc == 0) {
        rc = judge_reprocessed(r, f, e);
    } else if (now.state == PARKED_SKIPPED) {
        r->outcome = DLQ_SKIPPED;
    } else if (now.tries == r->row.tries) {
        return now.state == PARKED_RETRY;
    } else {
        r->outcome = now.state == PARKED_OVERTAKEN ? DLQ_OVERTAKEN : DLQ_FAILED;
        r->row.class = now.class;
        r->row.message = arena_copy(&s->parked->arena, now.message);
    }
    return rc < 0 ? rc : poll_blocked(r, f, e);
}

// Returns how many records of the batch the job has yet to retry. Fails if the job cannot go on.
static int poll_batch(struct bulk *s, struct err *e)
{
    int check_rc = s->check != NULL ? s->check(s, e) : 0;
    int untried = visit_batch(s, poll_record, e);

    return untried > 0 && check_rc != 0 ? check_rc : untried;
}

static void settle(struct bulk *s)
{
    for (; s->settled < s->sent; s->settled++) {
        const struct parked_record *r = &s->parked->rows[s->settled];

        if (!r->chosen || r->outcome == DLQ_LEFT)
            continue;
        s->counters.done++;
        s->counters.outcomes[r->outcome]++;
        s->counters.may_be_late += r->may_be_late;
        s->counters.blocked_ran += r->ran;
        s->counters.blocked_failed += r->next_failed != 0;
    }
}

static int run_step(struct bulk *s, struct err *e)
{
    int rc = s->settled < s->sent ? poll_batch(s, e) : 0;

    if (rc < 0)
        return rc;
    if (rc == 0)
        settle(s);
    if (!s->should_continue(s))
        s->pace.stopping = true;
    struct bulk_pace_action m = bulk_pace_step(&s->pace, rc > 0, clock_mono_ms(clock_system()));
    switch (m.kind) {
    case BULK_PACE_SEND:
        settle(s);
        rc = send_batch(s, m.n, e);
        return rc < 0 ? rc : 1;
    case BULK_PACE_WAIT:
        nanosleep(&(struct timespec){.tv_nsec = m.n * 1000000}, NULL);
        return 1;
    case BULK_PACE_DONE:
        return 0;
    case BULK_PACE_STOPPED:
        return err_set(e, LEAT_ECANCELED, "stopped");
    case BULK_PACE_STUCK:
        return err_set(e, LEAT_ETIMEDOUT,
                       "job %s has not retried the records within %lld s: see `leat status`",
                       s->parked->job, (long long)s->pace.timeout_ms / 1000);
    }
    UNREACHABLE("a move");
}

int bulk_run(struct bulk *s, struct err *e)
{
    int64_t records = 0;
    int rc = 1;

    ASSERT((s->reason != NULL) != (s->edit || s->retry));
    for (size_t i = 0; i < s->parked->n; i++)
        records += s->parked->rows[i].chosen;
    s->pace.left = records;
    while (rc == 1)
        rc = run_step(s, e);
    settle(s);
    ASSERT(rc != 0 || s->counters.done == records); // invariant 11
    return rc;
}

void bulk_counters_json(const struct bulk_counters *t, struct buf *out)
{
    json_put_int(out, "done", t->done);
    for (int i = DLQ_LEFT + 1; i < DLQ_OUTCOMES; i++)
        if (i != DLQ_UNDONE || t->outcomes[i] > 0)
            json_put_int(out, outcome_names[i], t->outcomes[i]);
    if (t->may_be_late > 0)
        json_put_int(out, "may_be_late", t->may_be_late);
    json_put_int(out, "behind_ran", t->blocked_ran);
    json_put_int(out, "behind_failed", t->blocked_failed);
}

void bulk_outcome_json(const struct parked_record *r, struct buf *out)
{
    json_put_open(out, NULL, '{');
    parked_id_put(out, "id", r->row.id);
    json_put_text(out, "outcome", outcome_names[r->outcome]);
    if (r->outcome == DLQ_FAILED || r->outcome == DLQ_OVERTAKEN) {
        json_put_text(out, "class", err_name(r->row.class));
        json_put_bytes(out, "message", r->row.message);
    }
    if (r->may_be_late)
        json_put_bool(out, "may_be_late", true);
    if (r->ran > 0)
        json_put_int(out, "behind", r->ran);
    if (r->next_failed != 0)
        parked_id_put(out, "held_by", r->next_failed);
    json_put_close(out, '}');
}
