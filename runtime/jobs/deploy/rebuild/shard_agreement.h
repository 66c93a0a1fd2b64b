// SPDX-License-Identifier: Apache-2.0
//
// Atomic commitment without a coordinator, for the switchover of a job's shards. No I/O. The owner
// of each shard publishes a vote, and decides for its own shard from the votes of the others:
//
//   another shard                                         its stance   this shard
//   has made the same switch, with the agreement of all   SWITCHED     follows, despite objections
//   is ready for the same switch, or runs that version    READY        switches if all others are
//   has an owner of release 0.3.0, which does not vote    ABSTAINS     the same
//   builds the same version and code                      BUILDING     waits
//   has no owner, or one that has not reported lately     UNKNOWN      waits
//   builds something else, or nothing                     LACKING      waits
//   awaits an answer, is blocked or has stopped           that state   waits
//
// The first switchover on disk is the decision. It is stored with the switch's id, so whoever owns
// that shard later still makes the others follow. Nothing else is stored: after a crash or a
// takeover, a shard becomes ready anew (switchover.h).
//
// A shard that has switched while another abstained, or that runs the version for a reason such as
// a lost database, makes no other follow, since that one may have objections that nobody has seen.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_SHARD_AGREEMENT_H
#define LEAT_JOBS_DEPLOY_REBUILD_SHARD_AGREEMENT_H

#include "runtime/base/buf.h"

// The order is that in which a waiting shard names the others: the last is the most urgent.
enum shard_stance {
    STANCE_READY,
    STANCE_ABSTAINS,
    STANCE_BUILDING,
    STANCE_UNKNOWN,
    STANCE_LACKING,
    STANCE_BLOCKED,
    STANCE_AWAITS_ANSWER,
    STANCE_STOPPED,
    STANCE_SWITCHED,
    STANCES,
};

enum vote_kind {
    VOTE_UNKNOWN,
    VOTE_ABSTAINS, // the owner's release switches its shards alone
    VOTE_RUNS,     // no version is being built
    VOTE_BUILDS,
};

// What a shard's owner publishes.
struct shard_vote {
    enum vote_kind kind;
    int version; // the version that runs, or that is being built
    // The shard_switch_id of that build, or of the switch to the running version; or 0.
    uint64_t id;
    enum shard_stance stance; // the state of the build
};

// What the other shards mean for a build. A zeroed struct lets it switch, as without shards.
struct shard_verdict {
    enum shard_stance stance; // the most urgent one
    int shard;                // the first shard with that stance
};

// Identifies a switch to a version with that digest of its code. The result is never 0.
uint64_t shard_switch_id(int version, uint64_t code);
// Returns the stance of the shard with the vote `other` towards the build `own`.
enum shard_stance shard_stance_of(const struct shard_vote *own, const struct shard_vote *other);
// Adds another shard's stance to a verdict.
void shard_verdict_add(struct shard_verdict *v, int shard, enum shard_stance stance);
bool shard_verdict_waits(struct shard_verdict v);
// Tests whether the wait will not end unless someone acts.
bool shard_verdict_is_stuck(struct shard_verdict v);
// Appends the end of a sentence that begins with the waiting version.
void shard_verdict_describe(struct shard_verdict v, struct buf *out);
// Appends the JSON field "waits_for".
void shard_verdict_put(struct shard_verdict v, struct buf *json);

// Convert between a stance and its name in JSON. An unknown name is STANCE_UNKNOWN.
const char *shard_stance_name(enum shard_stance stance);
enum shard_stance shard_stance_parse(const char *name);

#endif
