// SPDX-License-Identifier: Apache-2.0
//
// Compares how far event time has come for one operator in two versions of a job. Its *firing
// bound* is the latest pending_item.at that it has acted on: for windows, the watermark less the
// grace. A changed grace or disorder, or an added source, moves the firing bounds of all operators
// downstream.
//
//   the new bound is   items between the two bounds
//   later              have fired in shadow mode only, so their outputs are unpublished
//   earlier            have had their effect in the old version, so they are suppressed
//
// Names cannot tell this, since an item may exist in only one version while the other still buffers
// its cause further upstream. Windows and unmatched records are therefore suppressed by the old
// firing bound itself, which is stored as one number. Those that the old version has put off for a
// parked record are stored as exceptions. A timer or a sorted record before that firing bound is
// suppressed when a suppressed item creates it (runtime/engine/deploy/pending_items.h).
//
// A parked record can create or release items long after their time. While one is upstream, an
// operator therefore keeps the firing bound that it has inherited. If a record has failed only in
// the new version, the operator keeps the old version's own firing bound.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_FIRING_BOUNDS_H
#define LEAT_JOBS_DEPLOY_REBUILD_FIRING_BOUNDS_H

#include "operators/cache/stored_pending_items.h"
#include "projections/deploy/shadow_pending_items.h"
#include "projections/deploy/version_lineage.h"

// One operator in one version.
struct operator_side {
    const struct sketch *sketch;
    int node; // -1: this version lacks the operator
    struct stored_operator stored;
    int64_t delay[PENDING_LANES];       // how far each firing bound lags the watermark
    int64_t fired_until[PENDING_LANES]; // as of the last firing_bounds_read
    bool follows_parked;                // a record is parked at or upstream of the operator
    int64_t n_published; // the number of such records whose outputs are already published
};

static inline bool operator_side_is_buffer(const struct operator_side *s)
{
    return s->stored.items >= ITEMS_SORTED && s->stored.items <= ITEMS_READINGS;
}

struct firing_bounds {
    struct operator_side was, is;
    struct operator_side resized; // the successor, if it has other windows and so is not `is`
    int64_t old_suppressed_until[PENDING_LANES]; // the bound that the old version has inherited
    bool follows_added_buffer;                   // the new version has a further buffer upstream
    bool follows_removed_buffer;                 // the old version has
    bool follows_other_filter; // it gets other records, but nothing else has changed
};

// Describes an operator and its successor. Either may be -1. If the two have different items, such
// as windows of different sizes, `is.node` is -1.
struct firing_bounds firing_bounds_of(const struct lineage *l, int old_node, int node,
                                      struct arena *a);
// Derives both firing bounds. `old` must be in a transaction, and has fired deadlines up to
// `old_now`.
int firing_bounds_read(struct firing_bounds *z, struct db *old, struct db *own, int64_t old_now,
                       struct err *e) LEAT_CHECKED;

// Returns 1 if the old version's firing bound suppresses its window or unmatched record, and
// otherwise 0.
int firing_bounds_old_suppresses(const struct firing_bounds *z, struct stored_state *old,
                                 const struct pending_item *x, struct buf *scratch,
                                 struct err *e) LEAT_CHECKED;
// Notes which of the new version's firings the old one has yet to reach, where names cannot tell.
int firing_bounds_put_unreached(const struct firing_bounds *z, struct pending_table *t, bool halted,
                                struct err *e) LEAT_CHECKED;
// Tests whether the item lies before the old firing bound, while the new version lags behind that,
// or is a window or an unmatched record before a firing bound that is kept for parked records.
bool firing_bounds_has_passed(const struct firing_bounds *z, const struct pending_item *x);
// Tests whether any firing bound of the new version is earlier than the old one.
bool firing_bounds_lag(const struct firing_bounds *z);
// Tests whether an unchanged operator's item may come from a record that the old version still
// has in a buffer upstream.
bool firing_bounds_is_ahead(const struct firing_bounds *z, const struct pending_item *x);
// Tests whether the old version has the same code for a timer, and has reached its time. The timer
// that it still has under that name may then be a later one.
bool firing_bounds_may_have_fired(const struct firing_bounds *z, const struct pending_item *x);
// Tests whether an unchanged operator has yet to get input that it has had in the old version.
bool firing_bounds_is_delayed(const struct firing_bounds *z);

// Tests whether suppressing the node's records leaves all outputs as the old version has published
// them. A pair with a later record is suppressed although it is new, and row changes are never
// suppressed.
bool firing_bounds_suppress_exactly(const struct lineage *l, int node, struct arena *a);

// Tests whether both versions publish events from items that only their time tells apart.
bool firing_bounds_publish_by_time(const struct lineage *l, const struct firing_bounds *z,
                                   struct arena *a);

// Stores that the old version has put the item off, so that its firing bound does not suppress it.
int firing_bounds_store_exception(const struct firing_bounds *z, struct store *s,
                                  const struct pending_item *x, struct buf *scratch,
                                  struct err *e) LEAT_CHECKED;
// Stores the firing bounds that are kept for parked records, and with `has_suppressed` all old
// firing bounds that may be needed. Returns how many of them suppress items by themselves.
int firing_bounds_store(const struct firing_bounds *z, struct store *s, bool has_suppressed,
                        struct err *e) LEAT_CHECKED;

#endif
