// SPDX-License-Identifier: Apache-2.0
//
// What a person decides about a parked record, as changes of its row; no record runs here. The job
// finds a retry that is due, with whatever else is due, at its next turn. So the same few lines
// serve a job that runs, one that has stopped, and the file of one that is not there at all.
//
//   retry       the row is due now; those that it blocks run once it has been reprocessed
//   overwrite   the same, and the record is applied even if it has been overtaken
//   skip        the row stays, with the reason, and is no longer parked; the job releases its locks
//   edit        the amended value stands beside the original, and is what runs from now on
//   undo        a skipped row is parked again; other versions see the record as it was sent
#include "runtime/engine/dlq/decision.h"

#include "runtime/engine/restore/restore_decision.h"
#include "runtime/engine/dlq/parking.h"
#include "runtime/engine/sinks/delivery_actions.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/engine/restore/divergence.h"

static int retry(struct store *s, struct parked_row *row, const struct decision *d, int64_t now,
                 struct err *e)
{
    int rc = decision_may_retry(row, e);

    if (rc == 0 && d->kind == DECISION_OVERWRITE && row->class != LEAT_ESINK)
        rc = s->ops->number_put(s, NUMBER(MAY_OVERWRITE, .a = row->id), 1, e);
    row->state = PARKED_RETRY;
    row->next_at = now;
    return rc == 0 ? s->ops->park_update(s, row, e) : rc;
}

// Stops park_keys at a row that parking_load gives a lock owner, or that cannot be read.
static int has_lock_owner(void *arg, const struct parked_row *keys)
{
    struct store *s = arg;
    struct parked_row row;
    struct arena a = {0};
    bool is_request = bytes_eq_str(keys->entry, COMMANDS_ENTRY) &&
                      s->ops->park_get(s, keys->id, &a, &row, NULL) == 1 &&
                      parked_is_failed_request(&row, s->edition);

    arena_deinit(&a);
    return !is_request;
}

static int skip(struct store *s, struct parked_row *row, const struct decision *d, struct err *e)
{
    if (d->reason.n == 0)
        return err_set(e, LEAT_EINVAL, "a reason is required to skip a record");
    row->state = PARKED_SKIPPED;
    row->reason = d->reason;
    int rc = s->ops->park_update(s, row, e);
    if (rc != 0 || row->class == LEAT_ESINK || s->ops->writes_clear == NULL)
        return rc;
    // The job clears the tracked writes with its last lock owner; a row without locks gets none.
    rc = s->ops->park_keys(s, has_lock_owner, s, e);
    return rc == 0 ? s->ops->writes_clear(s, e) : rc < 0 ? rc : 0;
}

int decision_may_retry(const struct parked_row *row, struct err *e)
{
    if (row->state != PARKED_SEQUENCE) // invariant 9 of jobs/dlq/dlq.h
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "record %lld is blocked by an earlier record with the same key: retry or skip "
                   "that one first",
                   (long long)row->id);
}

static int apply(struct store *s, const struct decision *d, int64_t now, struct arena *a,
                 struct err *e)
{
    struct parked_row row;
    int rc = s->ops->park_get(s, d->id, a, &row, e);

    if (rc == 0)
        return err_set(e, LEAT_ENOTFOUND, "no parked record has the id %lld", (long long)d->id);
    if (rc < 0)
        return rc;
    if ((d->kind == DECISION_EDIT || d->kind == DECISION_SKIP) &&
        bytes_eq_str(row.entry, EVENTS_ENTRY))
        return err_set(e, LEAT_EINVAL,
                       "record %lld is an event of an entity, which cannot be skipped or edited: "
                       "fix the operator at which it failed, and retry it",
                       (long long)d->id);
    if (row.class == LEAT_ESINK && (rc = delivery_decide(s, &row, d, a, e)) != 0)
        return rc;
    if ((d->kind == DECISION_EDIT || d->kind == DECISION_SKIP) &&
        !bytes_eq_str(row.entry, COMMANDS_ENTRY) &&
        (rc = s->ops->number_put(s, NUMBER(DIVERGED_DEAD_LETTERS), 1, e)) != 0)
        return rc;
    switch (d->kind) {
    case DECISION_RETRY:
    case DECISION_OVERWRITE:
        return retry(s, &row, d, now, e);
    case DECISION_EDIT:
        row.edited = d->value;
        return s->ops->park_update(s, &row, e);
    case DECISION_SKIP:
        return skip(s, &row, d, e);
    case DECISION_UNDO:
    case DECISION_RULING:
        break;
    }
    UNREACHABLE("a kind of decision");
}

// Carried out when the job gets ready.
static int rule(struct store *s, const struct ruling *ruling, struct err *e)
{
    struct ruling r = *ruling;
    int rc;

    if (r.reason.n == 0)
        return err_set(e, LEAT_EINVAL, "a reason is required for this action");
    if (r.kind == RULING_SINK_DROP &&
        (rc = s->ops->number_put(s, NUMBER(DIVERGED_DEAD_LETTERS), 1, e)) != 0)
        return rc;
    if (r.kind >= RULING_SINK_PAUSE)
        return delivery_rule(s, &r, e);
    if (r.for_restore)
        return restore_decision_store(s, &r, e);
    if (ruling_is_about_all(r.kind))
        r.topic = BYTES_LIT(RULING_ALL_OUTPUTS);
    return s->ops->ruling_add(s, &r, e);
}

int decision_apply(struct store *s, const struct decision *d, int64_t now, struct err *e)
{
    static const char *const verbs[] = {DECISION_WORDS};
    struct arena a;
    int rc;

    if (d->kind == DECISION_RULING)
        return rule(s, &d->ruling, e);
    if (d->kind == DECISION_UNDO)
        return s->ops->undo(s, d->id, e);
    arena_init(&a);
    rc = apply(s, d, now, &a, e);
    arena_deinit(&a);
    if (rc != 0 || s->ops->decided == NULL)
        return rc;
    return s->ops->decided(s, verbs[d->kind], d->id,
                           d->kind == DECISION_EDIT ? d->value : d->reason, e);
}
