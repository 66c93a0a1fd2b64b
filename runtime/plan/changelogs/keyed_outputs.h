// SPDX-License-Identifier: Apache-2.0
//
// Finds the keyed outputs of two plans of a job, and decides which of them a change must correct.
//
// A keyed output sends deletions and gets rows: from changes(), changelog() or a changelog
// source, and not through an operator that makes events of them or reads $old. It can be "listed"
// if what it has now can be computed from the job database (engine/deploy/output_listing.h).
#ifndef LEAT_PLAN_CHANGELOGS_KEYED_OUTPUTS_H
#define LEAT_PLAN_CHANGELOGS_KEYED_OUTPUTS_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

// What a change leaves wrong at a destination. The values are stored.
enum output_gap { GAP_NONE, GAP_MISSING_ROWS, GAP_STALE_ROWS };

struct keyed_change {
    enum output_gap *gaps; // by node of the later plan
    bool *before, *after;  // by node of each plan: whether the listing of the outputs runs it
    bool *continues;       // by node of the later plan: whether the earlier one has its destination
    bool corrects;         // as from plan_corrects_outputs; otherwise no output is listed
    bool any;              // whether any output is listed
    struct buf stale;      // a sentence about the outputs that cannot be corrected, or empty
    struct buf stale_names;   // their topics and sinks, each with a NUL
    int stale_node;           // the first of those, in the later plan
    size_t stale_first_bytes; // the length of that output's part of the sentence
};

bool plan_has_keyed_outputs(const struct plan *p);
// Tests whether a change to `p` from a plan of that edition corrects the keyed outputs. A job that
// uses changelog(), or a sink that asks for changes, needs that in every edition. Otherwise only
// the rows of views are compared (projections/views/view_handover.h).
bool plan_corrects_outputs(const struct plan *p, int from_edition);
// Tests whether the node is an `http` with the option `id`.
bool plan_node_has_business_id(const struct plan_node *n);
// Tests whether an output that writes the topic or the sink of this name is keyed.
bool plan_keys_destination(const struct plan *p, bool is_topic, const char *name);
// Returns flags by node, which are set for the outputs that are not keyed. The caller frees them.
bool *plan_event_outputs(const struct plan *p);
// Tests whether all outputs that write the topic or the sink of this name can be listed.
bool plan_corrects_destination(const struct plan *p, bool is_topic, const char *name);
// Tests whether the node is an output whose retraction state has an index of its records by key.
bool plan_node_stores_records(const struct plan_node *n);
// Tests whether the output is listed from its retraction state, and not from the rows upstream.
bool plan_node_lists_state(const struct plan *p, const struct plan_node *n);

// Flags an output and the nodes that lead stored rows to it, and hashes that path and the rows'
// layout. Returns NULL, or else flags nothing and returns why the rows cannot be listed.
const char *plan_path_of_rows(const struct plan *p, int output, bool *nodes, uint64_t *hash);

// With `in_place`, both plans use one database, so only an output whose path has changed is listed.
// Edits that plan_fingerprint_align finds harmless are no change.
void keyed_change_find(struct keyed_change *c, const struct plan *before, const struct plan *after,
                       bool in_place);
void keyed_change_deinit(struct keyed_change *c);
// Tests whether a listed output of `after` writes the topic or the sink of this name.
bool keyed_change_covers(const struct keyed_change *c, const struct plan *after, bool is_topic,
                         const char *name);
// Tests whether it does, and the earlier plan has a keyed output to that destination too.
bool keyed_change_continues(const struct keyed_change *c, const struct plan *after, bool is_topic,
                            const char *name);

#endif
