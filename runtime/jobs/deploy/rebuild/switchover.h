// SPDX-License-Identifier: Apache-2.0
//
// The state machine for the switchover from one version of a job to another. No I/O.
// jobs/deploy/deploy.h has the table of its states.
//
// The old version is paused only briefly. It resumes after a timeout, or if it has outputs that
// cannot be published. The state is then BUILDING, and the next attempt has twice the timeout.
// The timeout does not end an attempt whose report is being computed: that work grows with the
// pending timers, and every later attempt would have to do all of it again.
//
// Before a switchover, snapshots of both versions' tables are compared. If that does not finish at
// once, both versions resume, and the next attempt begins when the comparison has ended.
//
// The shards of a job switch together (shard_agreement.h). A shard is ready from AWAITS_SHARDS
// until an attempt has objections or is abandoned. Its further attempts do not compare the tables
// again, so that the shards run different versions only briefly. Once another shard has switched,
// no objection stops this one.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_SWITCHOVER_H
#define LEAT_JOBS_DEPLOY_REBUILD_SWITCHOVER_H

#include <stdint.h>

enum {
    SWITCHOVER_TIMEOUT_MS = 3000,
    SWITCHOVER_TIMEOUT_MS_MAX = 48000,
    SWITCHOVER_COMPARE_MS = 250,
    SWITCHOVER_RECHECK_MS = 5000 // the least time between the attempts of a shard that waits
};

enum switchover_state {
    SWITCHOVER_BUILDING,
    SWITCHOVER_QUIESCING,
    SWITCHOVER_CATCHING_UP,
    SWITCHOVER_AWAITS_ANSWER,
    SWITCHOVER_AWAITS_SHARDS,
    SWITCHOVER_SWITCHING,
};

// The state of a switchover between job versions. A zeroed struct is the initial state.
struct switchover {
    enum switchover_state state;
    int64_t catch_ups; // how often the new version had caught up when BUILDING began
    int64_t until_ms;  // during an attempt, its deadline; else the next attempt's earliest start
    int failures;      // how many switchover attempts were abandoned
    bool is_ready;     // the other shards may count on this one
};

struct switchover_facts {
    int64_t now_ms;
    int64_t catch_ups;   // how many times the new version has reached the old one's offsets
    bool quiesced;       // the old version is paused, and has published what it can
    bool reporting;      // the new version has reached the old one, and is computing its report
    bool has_report;     // the new version has halted and compared itself with the old one
    bool comparing;      // the two versions' tables are still being compared
    bool blocked;        // the switchover is impossible for now, even with approval
    bool needs_approval; // the versions differ, so a user must approve the switchover
    bool accepted;       // a user has approved the switchover
    bool recheck;        // the versions may now agree, so compare them again
    bool has_new_errors; // the new version has parked records since the last comparison
    bool awaits_shards;  // another shard is not ready
    bool follows;        // another shard has switched
};

enum switchover_do {
    SWITCHOVER_DO_NOTHING,
    SWITCHOVER_DO_QUIESCE, // pause the old version, and let it publish its outputs
    SWITCHOVER_DO_HALT,    // let the new version catch up and halt
    SWITCHOVER_DO_RESUME,  // resume the old and the new version
    SWITCHOVER_DO_SWITCH,  // record on disk that the new version runs
};

enum switchover_do switchover_step(struct switchover *h, const struct switchover_facts *f);
// Abandons the current switchover attempt. The caller resumes the old and the new version.
void switchover_give_up(struct switchover *h, const struct switchover_facts *f);

#endif
