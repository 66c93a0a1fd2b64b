// SPDX-License-Identifier: Apache-2.0
//
// Drains a version's outbox before another version replaces it without a rebuild. The old version
// never runs again, so rows that stayed in its outbox would never be published.
#include "runtime/server/failover/failover_internal.h"

#include <poll.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/jobs/deploy/job_versions.h"

enum {
    DRAIN_MS = 2000,
    // An output waits for a shipment in flight, for its own shipment, and for its own transaction.
    DRAIN_TRANSACTIONS = 3,
    DRAIN_MS_MAX = 15000, // the server's main thread waits meanwhile
    DRAIN_POLL_MS = 5,
};

// Returns the version that `j` would replace in a replicated job, or 0.
static int replaced_version(const struct server *s, size_t i, const struct hosted_job *j)
{
    struct job_roles roles;

    if (!failover_hosts(s, i) || fail_switch("replace_without_drain")) {
        return 0;
    }
    job_roles_read(s->config.data_dir, plan_instance(j->plan), &roles);
    return roles.of[JOB_RUNS] != j->plan->version ? roles.of[JOB_RUNS] : 0;
}

int failover_check_outbox(const struct server *s, size_t i, const struct hosted_job *j,
                          struct err *e)
{
    int version = replaced_version(s, i, j);
    int64_t rows = 0;

    if (version == 0) {
        return 0;
    }
    int rc = job_versions_unpublished(s->config.data_dir, j->plan, version, &rows, e);
    if (rows == 0) {
        return rc;
    }
    // A takeover must not wait for this, but start the old version.
    return err_set(e, s->jobs[i]->placeholder ? LEAT_EINVAL : LEAT_EBUSY,
                   "version %d cannot start while version %d has %lld unpublished record%s, which "
                   "would be lost: see `leat outbox %s`, and try again when it is empty",
                   j->plan->version, version, COUNTED(rows), j->plan->job);
}

static void set_paused(struct hosted_job *j, bool paused)
{
    job_rest(hosted_job_engine(j), paused);
    worker_wake(&j->instance->worker);
}

static bool is_owner(const struct replicated_shard *shard)
{
    struct replica_status status;

    replica_status(shard->replica, &status);
    return status.role == REPLICA_OWNER;
}

int failover_drain_outbox(struct server *s, size_t i, const struct hosted_job *j, struct err *e)
{
    struct hosted_job *old = s->jobs[i];

    if (hosted_job_engine(old) == NULL || replaced_version(s, i, j) == 0) {
        return failover_check_outbox(s, i, j, e);
    }
    int64_t deadline =
        clock_mono_ms(clock_system()) +
        min_i64(DRAIN_MS + DRAIN_TRANSACTIONS * s->backend->ship_every_ms, DRAIN_MS_MAX);

    if (old->rebuild != NULL) { // its switchover pauses and resumes the same job
        pthread_rwlock_wrlock(&s->lock);
        rebuild_suspend(old->rebuild);
        pthread_rwlock_unlock(&s->lock);
    }
    set_paused(old, true);
    while (!job_is_at_rest(hosted_job_engine(old)) && is_owner(failover_shard_at(s, i)) &&
           clock_mono_ms(clock_system()) < deadline) {
        (void)poll(NULL, 0, DRAIN_POLL_MS);
    }
    int rc = failover_check_outbox(s, i, j, e);
    if (rc != 0) {
        set_paused(old, false);
    }
    return rc;
}
