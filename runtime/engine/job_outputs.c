// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_outputs.h"

#include "runtime/engine/job_parts.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/deploy/corrections.h"
#include "runtime/engine/output/routed_topics.h"

static int note_progress(void *found, const struct store_offset *o)
{
    *(bool *)found = *(bool *)found || o->next > 0;
    return 0;
}

// Tests whether the database has taken over from another version, or has read any input.
static bool has_state(const struct job *j)
{
    bool found = j->just_promoted;

    return j->store->ops->offsets(j->store, note_progress, &found, &(struct err){0}) == 0 && found;
}

int job_outputs_open(struct job *j, const struct override_context *about, struct err *e)
{
    struct publisher *p = j->config.publisher;

    ASSERT(!j->mode.suppresses_output); // invariant 1 of jobs/deploy/deploy.h
    routed_topics_restore(&j->run.out, j->store, p);
    int rc = j->relay.unclaimed ? lost_database_load(j, e) : 0;
    if (rc == 0 && j->relay.unclaimed)
        rc = fencing_outputs(&j->claim, about, &j->run.out, p, e);
    if (rc == 0)
        rc = outputs_open(&j->run.out, p, e);
    if (rc == 0)
        rc = override_outputs(about, &j->run.out, e);
    if (rc != 0)
        return rc;
    if (j->relay.unclaimed && !has_state(j))
        lost_database_warn_if_possible(j);
    relay_claimed(&j->relay);
    lost_database_begin(j);
    return 0;
}

void job_outputs_release(struct job *j)
{
    outputs_reopen(&j->run.out);
    fencing_reset(&j->claim);
    if (j->recorder.pending.n > 0) // the new relay cannot tell when its outputs are durable
        j->recorder.records_out = -1;
    buf_clear(&j->recorder.pending);
    relay_deinit(&j->relay);
    relay_init(&j->relay, j->store, j->config.publisher, &j->run.out);
    relay_set_gate(&j->relay, j->config.commit_gate);
    j->ready = false;
}

int job_open_run(struct job *j, struct err *e)
{
    int rc = run_open(&j->run, j->plan, j->config.operators, j->store, e);

    return rc == 0 && j->config.mode.arg == NULL ? corrections_open(&j->run, e) : rc;
}
