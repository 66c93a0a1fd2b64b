// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_gate.h"

#include "runtime/db/commit_gate.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/query.h"

void job_gate_start(struct job *j)
{
    struct commit_gate *gate = j->config.commit_gate;

    j->in.gate = gate;
    relay_set_gate(&j->relay, gate);
    j->gate.catch_up =
        gate != NULL && !j->mode.suppresses_output ? CATCH_UP_UNMARKED : CATCH_UP_DONE;
    job_gate_raise_barrier(j);
}

// The ticket is taken at the next check, so it also covers what the host commits until then.
void job_gate_raise_barrier(struct job *j)
{
    j->gate.barrier_due = true;
}

int job_gate_check_barrier(struct job *j, struct err *e)
{
    if (j->gate.barrier_due)
        j->gate.barrier = commit_gate_ticket(j->config.commit_gate);
    j->gate.barrier_due = false;

    int rc = commit_gate_check(j->config.commit_gate, j->gate.barrier, e);
    if (rc == LEAT_EAGAIN)
        return err_set(e, rc, "job %s waits for its last commit to be replicated: try again",
                       j->plan->job);
    return rc;
}

struct epoch {
    struct number_key key;
    int64_t value;
};

static int write_epoch(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct epoch *epoch = arg;

    (void)c;
    return s->ops->number_put(s, epoch->key, epoch->value, e);
}

// Stores the owner epoch as the number `key`, in a transaction of its own.
static int store_epoch(struct job *j, struct number_key key, struct err *e)
{
    struct epoch epoch = {key, j->config.store->owner_epoch};

    return job_transact(
        j, &(struct job_transaction){.now = j->now, .write = write_epoch, .arg = &epoch}, e);
}

static bool is_input_coming(const struct inputs *in)
{
    for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++)
        if (p->log->ops->coming != NULL && p->log->ops->coming(p->log))
            return true;
    return false;
}

static bool has_reached_ends(const struct inputs *in)
{
    for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++)
        if (p->next < p->takeover_end)
            return false;
    return true;
}

int job_gate_track_catch_up(struct job *j, struct err *e)
{
    enum job_catch_up *state = &j->gate.catch_up;
    int rc = 0;

    if (*state == CATCH_UP_UNMARKED && (rc = store_epoch(j, NUMBER(EPOCH_REPLICATED), e)) == 0)
        *state = CATCH_UP_COMING;
    if (*state == CATCH_UP_COMING && !is_input_coming(&j->in)) {
        *state = CATCH_UP_SAMPLING; // the present ends are older than this answer
        j->outcome = STEP_REPEAT_INPUTS;
        return 0;
    }
    if (*state == CATCH_UP_SAMPLING) {
        for (struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++)
            p->takeover_end = p->stable;
        *state = CATCH_UP_READING;
    }
    if (*state == CATCH_UP_READING && has_reached_ends(&j->in) &&
        (rc = store_epoch(j, NUMBER(EPOCH_CAUGHT_UP), e)) == 0)
        *state = CATCH_UP_DONE;
    return rc;
}
