// SPDX-License-Identifier: Apache-2.0
//
// A check of Raft's leader completeness across nodes. Raft assumes that a disk keeps its log, so a
// majority with an outdated directory would elect a leader that lacks committed entries, and might
// even repeat a term. Each node therefore names its last committed entry in every greeting, and the
// receiver looks it up in its own log, or in what its storage remembers of compacted entries. The
// first row applies:
//
//   the own log at that index                                 the own log    and this node
//   ends before it                                            is behind      asks for no votes, and
//   has another term there, which is not committed            is behind      sends it no entries
//   has another term, or other data                           has diverged   exchanges no message
//   is forgotten, and the terms around it exclude that term   has diverged   with the other node
//   cannot compare the data, and the metadata lacks a start   has diverged
//     of the other node that was recorded by then
//   otherwise                                                 contains it    follows Raft
//
// While all disks keep their logs, no row changes an outcome: committed entries are equal on all
// nodes, and a node that lacks one can neither win a later term nor be accepted as the leader by a
// node that has it.
//
// A node that is behind asks for no votes until 5 s after the greeting, so a node that has the
// entry is elected. A node that has diverged stays so until it restarts, and says so in its
// greetings. A follower takes records only from the leader that Raft follows, so that node keeps
// its metadata and its records, while the majority continues to serve. Both sides log an error, and
// report a problem until an operator recovers the cluster from that node, or empties it.
//
// The check has limits. A node has no history (raft_db.h; control: raft_no_history) of entries that
// it got as a snapshot, or that release 0.2.0 compacted, and nodes of that release do not compare.
// A leader that has forgotten a node's entry replaces that node's metadata with a snapshot, without
// a comparison. A majority that does not reach the third node cannot know what it lacks, and
// serves. If only raft.db is outdated, it ends before the entry that meta.db has applied, and the
// node does not start.
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/cluster/libraft/raft_driver_internal.h"

// The time for which a greeting keeps a node that is behind from asking for votes. A node that
// refuses this one greets it only once a second.
enum { GREETING_VALID_MS = 5000 };

enum relation { LOG_CONTAINS, LOG_IS_BEHIND, LOG_HAS_DIVERGED };

// Returns whether the log is loaded. After a failure of the storage, it may be so only in part.
static bool has_log(const struct raft_driver *d)
{
    return d->is_running || d->failure.code == 0;
}

static int64_t last_committed(const struct raft_driver *d)
{
    return max_i64(d->commit_index, d->log.stored.snapshot.index);
}

// Returns the entry at `index`, which the log reaches. If that entry is forgotten, it returns the
// last earlier one that is not, or all zeros.
static struct raft_commit look_up(struct raft_driver *d, int64_t index)
{
    struct raft_log_cache *log = &d->log;
    struct raft_commit found = {index, raft_log_term(log, index), 0};
    struct raft_log_entry entry;
    struct err ignored = {0};

    if (index == d->commit.index && d->commit.checksum != 0)
        return d->commit;
    if (index >= log->stored.first_index) {
        if (raft_log_read(log, index, &entry, &ignored) == 0)
            found.checksum = raft_entry_crc(&entry) | 1U;
        return found;
    }
    struct raft_commit recalled = {0};
    if (log->ops->recall != NULL && !fail_switch("raft_no_history"))
        recalled = log->ops->recall(log->storage, index);
    return recalled.index == index || found.term == 0 ? recalled : found;
}

static enum relation relate(struct raft_driver *d, struct raft_peer *peer)
{
    const struct raft_commit *theirs = &peer->report.commit;

    if (theirs->index > raft_log_last_index(&d->log))
        return LOG_IS_BEHIND;

    struct raft_commit ours = look_up(d, theirs->index);
    if (ours.index == theirs->index && ours.term != theirs->term)
        return theirs->index > last_committed(d) ? LOG_IS_BEHIND : LOG_HAS_DIVERGED;
    if (ours.index != theirs->index) {
        if (theirs->term < ours.term || theirs->term > d->log.stored.snapshot.term)
            return LOG_HAS_DIVERGED;
    } else if (ours.checksum != 0 && theirs->checksum != 0) {
        return ours.checksum == theirs->checksum ? LOG_CONTAINS : LOG_HAS_DIVERGED;
    }
    return peer->report.has_unknown_start ? LOG_HAS_DIVERGED : LOG_CONTAINS;
}

// Compares the logs, unless the result is known. Only a log that is behind can change it.
static void compare(struct raft_driver *d, struct raft_peer *peer)
{
    if (!peer->may_be_ahead || !has_log(d))
        return;

    enum relation relation = relate(d, peer);
    peer->may_be_ahead = relation == LOG_IS_BEHIND;
    peer->has_diverged |= relation == LOG_HAS_DIVERGED;
}

// Returns a member that has recently named a committed entry which this node lacks, or 0. One that
// has diverged does not count, or it would keep the majority from electing a leader.
static int32_t find_ahead(struct raft_driver *d)
{
    for (int i = 0; i < d->log.members.n; i++) {
        struct raft_peer *peer = raft_peer_of(d, d->log.members.at[i].node);

        compare(d, peer);
        if (peer->may_be_ahead && !peer->has_diverged && !peer->report.has_diverged &&
            d->now - peer->report_ms < GREETING_VALID_MS)
            return peer->node;
    }
    return 0;
}

bool raft_comparing_admits(struct raft_driver *d, int32_t from)
{
    struct raft_peer *peer = raft_peer_of(d, from);

    if (peer == NULL)
        return true;
    compare(d, peer);
    return !peer->has_diverged && !peer->report.has_diverged;
}

bool raft_comparing_may_send(struct raft_driver *d, int32_t to, enum raft_packet_type type)
{
    if (!raft_comparing_admits(d, to))
        return false;
    if (type == RAFT_PACKET_VOTE) {
        d->view.ahead = find_ahead(d);
        return d->view.ahead == 0;
    }

    const struct raft_peer *peer = raft_peer_of(d, to);
    return type == RAFT_PACKET_VOTED || type == RAFT_PACKET_APPENDED || peer == NULL ||
           !peer->may_be_ahead;
}

struct raft_commit raft_driver_commit(struct raft_driver *d)
{
    int64_t index = last_committed(d);

    if (!has_log(d))
        return (struct raft_commit){0};
    if (index != d->commit.index)
        d->commit = look_up(d, index);
    return d->commit;
}

void raft_driver_compare(struct raft_driver *d, int32_t node, const struct raft_report *report,
                         int64_t now)
{
    struct raft_peer *peer = raft_peer_of(d, node);
    const struct raft_commit *commit = &report->commit;

    ASSERT(!d->is_in_call);
    if (peer == NULL || node == d->config.node)
        return;
    if (commit->index != peer->report.commit.index || commit->term != peer->report.commit.term ||
        commit->checksum != peer->report.commit.checksum || report->has_unknown_start) {
        peer->may_be_ahead = commit->index > 0;
    }
    peer->report = *report;
    peer->report_ms = now;
    compare(d, peer);
    raft_update_progress(d);
}
