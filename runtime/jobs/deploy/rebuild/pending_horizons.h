// SPDX-License-Identifier: Apache-2.0
//
// Compares how far event time has come for one operator in two versions of a job. Its *horizon* is
// the latest pending_item.at that it has acted on: for windows, the watermark less the grace. A
// changed grace or disorder, or an added source, moves the horizons of all operators downstream.
//
//   the new horizon is   items between the two horizons
//   later                have fired in shadow mode only, so their outputs are owed
//   earlier              have had their effect in the old version, so they are muted
//
// Names cannot tell this, since an item may exist in only one version while the other still holds
// its cause further upstream. Windows and unmatched records are therefore muted by the old horizon
// itself, which is stored as one number. Those that the old version has put off for a parked record
// are stored as exceptions. A timer or a sorted record before that horizon is muted when a muted
// item creates it (runtime/engine/deploy/pending_items.h).
//
// A parked record can create or release items long after their time. While one is upstream, an
// operator therefore keeps the horizon that it has inherited. If a record has failed only in the
// new version, the operator keeps the old version's own horizon.
#ifndef LEAT_JOBS_REBUILD_PENDING_HORIZONS_H
#define LEAT_JOBS_REBUILD_PENDING_HORIZONS_H

#include "operators/cache/stored_pending_items.h"
#include "projections/deploy/shadow_pending_items.h"
#include "projections/deploy/version_lineage.h"

// One operator in one version.
struct horizon_side {
    const struct sketch *sketch;
    int node; // -1: this version lacks the operator
    struct stored_operator stored;
    int64_t delay[PENDING_LANES];   // how far each horizon lags the watermark
    int64_t horizon[PENDING_LANES]; // as of the last horizons_read
    bool follows_parked;            // a record is parked at or upstream of the operator
    int64_t n_spent; // the number of such records whose outputs are already published
};

static inline bool horizon_side_is_buffer(const struct horizon_side *s)
{
    return s->stored.holds >= HOLDS_SORTED && s->stored.holds <= HOLDS_READINGS;
}

struct horizons {
    struct horizon_side was, is;
    struct horizon_side resized; // the successor, if it has other windows and so is not `is`
    int64_t old_muted_until[PENDING_LANES]; // the horizon that the old version has inherited
    bool follows_added_buffer;              // the new version has a further buffer upstream
    bool follows_removed_buffer;            // the old version has
    bool follows_other_filter;              // it gets other records, but nothing else has changed
};

// Describes an operator and its successor. Either may be -1. If the two hold different things, such
// as windows of different sizes, `is.node` is -1.
struct horizons horizons_of(const struct lineage *l, int old_node, int node, struct arena *a);
// Derives both horizons. `old` must be in a transaction, and has fired deadlines up to `old_now`.
int horizons_read(struct horizons *z, struct db *old, struct db *own, int64_t old_now,
                  struct err *e) LEAT_CHECKED;

// Returns 1 if the old version's horizon mutes its window or unmatched record, and otherwise 0.
int horizons_old_mutes(const struct horizons *z, struct stored_state *old,
                       const struct pending_item *x, struct buf *scratch,
                       struct err *e) LEAT_CHECKED;
// Notes which of the new version's firings the old one has yet to reach, where names cannot tell.
int horizons_put_unreached(const struct horizons *z, struct pending_table *t, bool halted,
                           struct err *e) LEAT_CHECKED;
// Tests whether the item lies before the old horizon, while the new version lags behind that, or
// is a window or an unmatched record before a horizon that is kept for parked records.
bool horizons_has_passed(const struct horizons *z, const struct pending_item *x);
// Tests whether any horizon of the new version is earlier than the old one.
bool horizons_lag(const struct horizons *z);
// Tests whether an unchanged operator's item may come from a record that the old version still
// holds in a buffer upstream.
bool horizons_is_ahead(const struct horizons *z, const struct pending_item *x);
// Tests whether the old version has the same code for a timer, and has reached its time. The timer
// that it still has under that name may then be a later one.
bool horizons_may_have_fired(const struct horizons *z, const struct pending_item *x);
// Tests whether an unchanged operator has yet to get input that it has had in the old version.
bool horizons_is_delayed(const struct horizons *z);

// Tests whether muting the node's records leaves all outputs as the old version has published them.
// A pair with a later record is muted although it is new, and row changes are never muted.
bool horizons_mute_exactly(const struct lineage *l, int node, struct arena *a);

// Stores that the old version has put the item off, so that its horizon does not mute it.
int horizons_store_exception(const struct horizons *z, struct store *s,
                             const struct pending_item *x, struct buf *scratch,
                             struct err *e) LEAT_CHECKED;
// Stores the horizons that are kept for parked records, and with `has_muted` all old horizons that
// may be needed. Returns how many of them mute items by themselves.
int horizons_store(const struct horizons *z, struct store *s, bool has_muted,
                   struct err *e) LEAT_CHECKED;

#endif
