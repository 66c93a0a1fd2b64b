// SPDX-License-Identifier: Apache-2.0
//
// Gathers the votes with which the shards of a job switch together (shard_agreement.h).
// Those of this process's shards come from their slots. The others come from the field "votes" of
// their owners' reports (peers.h), which release 0.3.0 lacks:
//
//   [{"job": "sums", "shard": 2, "version": 3, "id": "9e3779b97f4a7c17", "build": "ready"}, …]
//
// A shard that builds nothing has no "build". The functions are for the server's main thread.
#ifndef LEAT_SERVER_DEPLOY_SHARD_VOTES_H
#define LEAT_SERVER_DEPLOY_SHARD_VOTES_H

#include "runtime/jobs/deploy/rebuild/shard_agreement.h"

struct server;

// What this module keeps for each shard.
struct shard_ballot {
    struct shard_vote remote; // the vote of another process that owns the shard
    int stored_version;       // the running version for which `stored_id` was read, or 0
    uint64_t stored_id;       // the id of the switch that has led to that version
    int64_t deserted_ms;      // since when another shard has stopped or lacked this build, or 0
    bool has_resumed;         // an interrupted rollback has been looked for
};

// What the other shards have made of a shard's build. All is false and 0 without shards or a build.
struct shard_survey {
    bool has_switched; // another shard runs the version, so the build must not be abandoned
    bool has_stopped;  // another shard's build has stopped
    bool is_lacking;   // another shard has abandoned its build, or has never got this code
    bool is_unknown;   // another shard has no owner that reports, so it may have switched
    int shard;         // a shard that has stopped or is lacking
    // How long one of those two has been true without a break. With replication, both can be true
    // in passing: a rollout reaches the shards one by one, and a report may be 3 s old.
    int64_t deserted_ms;
};

// Reads the other processes' votes, and resumes the rollbacks that a crash has interrupted. Call it
// in each tick, before the rebuilds advance.
void shard_votes_tick(struct server *s);
// Returns what the other shards mean for the build in the i-th slot.
struct shard_verdict shard_votes_verdict(struct server *s, size_t i);
struct shard_survey shard_votes_survey(struct server *s, size_t i);
// Appends the field "votes" of this process's report.
void shard_votes_report(struct server *s, struct buf *json);
// Tests whether a shard is ready and may soon switch, so that reports are needed without delay.
bool shard_votes_are_awaited(struct server *s);

#endif
