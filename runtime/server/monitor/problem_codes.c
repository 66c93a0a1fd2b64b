// SPDX-License-Identifier: Apache-2.0
//
// The codes of the health problems, and which checks they fail for jobs of earlier editions.
#include "runtime/server/monitor/problem_detection.h"

const char *const problem_codes[PROBLEM_KINDS] = {
    [PROBLEM_PARTITION_DAMAGED] = "partition-damaged",
    [PROBLEM_PARTITION_UNOPENED] = "partition-unopened",
    [PROBLEM_CLUSTER_UNREACHABLE] = "cluster-unreachable",
    [PROBLEM_NO_LEADER] = "no-leader",
    [PROBLEM_DISK_FAILING] = "disk-failing",
    [PROBLEM_NODE_STALLED] = "node-stalled",
    [PROBLEM_JOB_STOPPED] = "job-stopped",
    [PROBLEM_NO_OWNER] = "no-owner",
    [PROBLEM_DISK_FULL] = "disk-full",
    [PROBLEM_KEYS_UNREACHABLE] = "keys-unreachable",
    [PROBLEM_RECORDS_AT_RISK] = "records-at-risk",
    [PROBLEM_RECORDS_REMOVED] = "records-removed",
    [PROBLEM_UNDER_REPLICATED] = "under-replicated",
    [PROBLEM_CLOCK_SKEW] = "clock-skew",
    [PROBLEM_JOB_WAITING] = "job-waiting",
    [PROBLEM_RETENTION_WAITING] = "retention-waiting",
    [PROBLEM_TIME_AHEAD] = "time-ahead",
    [PROBLEM_KEYS_BLOCKED] = "keys-blocked",
    [PROBLEM_SINK_BLOCKED] = "sink-blocked",
    [PROBLEM_SINK_FAILING] = "sink-failing",
    [PROBLEM_MIRROR_DRIFT] = "mirror-drift",
    [PROBLEM_MIRROR_UNCHECKED] = "mirror-unchecked",
    [PROBLEM_PARKED] = "parked",
    [PROBLEM_VIEW_ERRORS] = "view-errors",
    [PROBLEM_PURGE_STALLED] = "purge-stalled",
    [PROBLEM_WAL_HELD] = "wal-held",
    [PROBLEM_OUTBOX_OLD] = "outbox-old",
    [PROBLEM_REPLICATION_SLOW] = "replication-slow",
    [PROBLEM_OVER_BUDGET] = "memory-over-budget",
    [PROBLEM_LAG_GROWING] = "lag-growing",
    [PROBLEM_LATE_RECORDS] = "late-records",
    [PROBLEM_NOT_RELOADED] = "not-reloaded",
    [PROBLEM_MIXED_VERSIONS] = "mixed-versions",
    [PROBLEM_CERTIFICATE_EXPIRING] = "certificate-expiring",
    [PROBLEM_CERTIFICATE_REJECTED] = "certificate-rejected",
    [PROBLEM_KEY_READABLE] = "key-readable",
    [PROBLEM_INSECURE] = "insecure",
};

// --- earlier editions ---

// What each kind of problem failed in leat 0.2.0. The later kinds are left out.
static const enum {
    FAILED_NOTHING,
    FAILED_CHECK,
    FAILED_PROBE
} old_effects[PROBLEM_KINDS] = {
    [PROBLEM_NO_LEADER] = FAILED_PROBE,
    [PROBLEM_JOB_STOPPED] = FAILED_PROBE,
    [PROBLEM_NO_OWNER] = FAILED_PROBE,
    [PROBLEM_RECORDS_REMOVED] = FAILED_PROBE,
    [PROBLEM_OUTBOX_OLD] = FAILED_PROBE,
    [PROBLEM_PARTITION_DAMAGED] = FAILED_CHECK,
    [PROBLEM_PARTITION_UNOPENED] = FAILED_CHECK,
    [PROBLEM_CLUSTER_UNREACHABLE] = FAILED_CHECK,
    [PROBLEM_NODE_STALLED] = FAILED_CHECK,
    [PROBLEM_DISK_FULL] = FAILED_CHECK,
    [PROBLEM_UNDER_REPLICATED] = FAILED_CHECK,
    [PROBLEM_JOB_WAITING] = FAILED_CHECK,
    [PROBLEM_SINK_BLOCKED] = FAILED_CHECK,
    [PROBLEM_SINK_FAILING] = FAILED_CHECK,
    [PROBLEM_PARKED] = FAILED_CHECK,
    [PROBLEM_VIEW_ERRORS] = FAILED_CHECK,
    [PROBLEM_REPLICATION_SLOW] = FAILED_CHECK,
    [PROBLEM_LAG_GROWING] = FAILED_CHECK,
    [PROBLEM_LATE_RECORDS] = FAILED_CHECK,
    [PROBLEM_NOT_RELOADED] = FAILED_CHECK,
    [PROBLEM_CERTIFICATE_EXPIRING] = FAILED_CHECK,
    [PROBLEM_CERTIFICATE_REJECTED] = FAILED_CHECK,
    [PROBLEM_KEY_READABLE] = FAILED_CHECK,
    [PROBLEM_INSECURE] = FAILED_CHECK,
};

// Tests whether the problem concerns jobs, and all of them lack RULE_SERVICE_HEALTH. One of the
// server or of a group concerns every job.
static bool has_old_health(const struct server_snapshot *f, const struct problem *p)
{
    bool is_found = false;

    for (size_t i = 0; i < f->n_jobs; i++) {
        if (p->job != NULL && strcmp(p->job, f->jobs[i].name) != 0)
            continue;
        if (!f->jobs[i].has_old_health)
            return false;
        is_found = true;
    }
    return is_found;
}

void problems_apply_editions(struct problems *ps, const struct server_snapshot *f)
{
    for (size_t i = 0; i < ps->n; i++) {
        struct problem *p = &ps->list[i];

        p->fails_only_here = has_old_health(f, p);
        p->is_advisory = p->fails_only_here && old_effects[p->kind] == FAILED_NOTHING;
        if (p->fails_only_here && old_effects[p->kind] != FAILED_PROBE)
            p->outage = NULL;
    }
}
