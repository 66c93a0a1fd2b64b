// SPDX-License-Identifier: Apache-2.0
//
// Reconciles the jobs that a cluster knows, which are those with a state log, with what its nodes
// report (peers.h). It finds the jobs that the leader cannot run, the nodes that could, and the
// jobs that the failure of one node would stop. Any thread may call these functions, in a server
// with peers.
#ifndef LEAT_SERVER_JOB_COVERAGE_H
#define LEAT_SERVER_JOB_COVERAGE_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"
#include "runtime/broker/metadata/cluster_state.h"

struct server;

// A job that the leader cannot run.
struct blocked_job {
    struct blocked_job *next;
    const char *job, *why;
};

// A zeroed struct says that all is well.
struct job_coverage {
    struct blocked_job *blocked;
    const char *risk;      // the reason why one failure could stop a job, or NULL
    int32_t better_leader; // a node in sync that must lead to ship a job's state, or 0
    bool has_stopped_copy; // whether one of the leader's replicas has stopped
    const char *lacking;   // a job for which the leader lacks an address or a secret, or NULL
    // The nodes in sync that run every shard as well as the leader, and some better. Each handover
    // to one of them is an improvement, so the leadership never goes round in a circle.
    int32_t successors[CLUSTER_NODES_MAX];
    int n_successors;
};

// Fills `out` with memory from the arena.
void job_coverage_take(struct server *s, struct arena *a, struct job_coverage *out);
// Lowers a number of tolerated failures to 0 if a job is at risk.
int job_coverage_limit(const struct job_coverage *c, int tolerated);
// Returns LEAT_EEXISTS if the node may have the only copy of a job's state.
int job_coverage_check_removal(struct server *s, int32_t node, struct err *e) LEAT_CHECKED;
// Returns LEAT_EAGAIN, with the reason, if the leader cannot run the job. If `job` is NULL, it
// checks all jobs, and the reason names none.
int job_coverage_check_job(struct server *s, const char *job, struct err *e) LEAT_CHECKED;

#endif
