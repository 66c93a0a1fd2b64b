// SPDX-License-Identifier: Apache-2.0
//
// The follower of primary-backup replication as a state machine without I/O. It decides whose
// frames may change the partitions, and what is reported as synced. It has at most one connection:
//
//   state    frames   ends when                                                next
//   IDLE     none     `open` arrives for this node, in no older term           WAITING
//   WAITING  none     the view has that term and leader, and the metadata      COPYING
//                     is applied
//   COPYING  written
//
// A newer `open` replaces the connection. A newer term, or a failure, leads to IDLE.
#ifndef LEAT_CLUSTER_FOLLOW_STEP_H
#define LEAT_CLUSTER_FOLLOW_STEP_H

#include "runtime/cluster/replication_protocol.h"

#define FOLLOW_NO_SLOT UINT32_MAX // the slot of a partition that has been deleted

struct follow;

struct follow_config {
    // Returns the offset below which a partition is on disk, without waiting. It must reflect the
    // cuts and resets that preceded the frames that FOLLOW_WROTE has reported.
    int64_t (*synced)(void *arg, uint32_t slot);
    void *arg;
};

// Each comment names the fields that are read.
enum follow_event_kind {
    FOLLOW_VIEW, // view
    FOLLOW_OPEN, // open
    // link, slot, records: the batches of a `records` frame were appended. Step it for every such
    // frame in their order, also for one without batches, and with FOLLOW_NO_SLOT for one whose
    // partition is unknown although its metadata index is applied. If the batches do not continue
    // the partition, or a write, cut or reset fails, close and step FOLLOW_CLOSED instead.
    FOLLOW_WROTE,
    FOLLOW_SYNCED,  // some partition was synced; also step it after a series of FOLLOW_WROTE
    FOLLOW_REMOVED, // slot: the partition was deleted
    FOLLOW_CLOSED,  // link
};

struct follow_event {
    enum follow_event_kind kind;
    struct link_id link;
    uint32_t slot;
    const struct cluster_view *view;
    const struct replica_open *open;
    const struct replica_records *records;
};

enum follow_effect_kind {
    // link: wait until the broker follows and the writes of earlier connections have ended, then
    // send `have`.
    FOLLOW_DO_DESCRIBE,
    FOLLOW_DO_CLOSE,  // link, reason: close it, and begin none of the writes that it has queued
    FOLLOW_DO_REPORT, // link, n_frames: send `synced`
    // slot, hw, start, clean_limit: raise the high watermark, then the start, and set the limit.
    FOLLOW_DO_ADVANCE,
};

struct follow_effect {
    enum follow_effect_kind kind;
    struct link_id link;
    uint64_t n_frames;
    uint32_t slot;
    int64_t hw, start, clean_limit;
    const char *reason; // a string literal
};

// The step appends to this list, as lead_step does.
struct follow_effects {
    struct follow_effect *items;
    size_t n, cap;
};

enum follow_verdict {
    FOLLOW_ACCEPT,
    FOLLOW_WAIT, // stop reading the connection, and ask again after the next view
    FOLLOW_DROP, // the connection has been replaced or closed
};

struct follow *follow_create(const struct follow_config *config);
void follow_destroy(struct follow *f);
void follow_step(struct follow *f, const struct follow_event *event, struct follow_effects *out);
// Decides whether a `cut`, `reset` or `records` frame may be carried out now. The first two have
// the metadata index 0, since `open` covers them.
enum follow_verdict follow_admit(const struct follow *f, struct link_id link,
                                 uint64_t metadata_index);

#endif
