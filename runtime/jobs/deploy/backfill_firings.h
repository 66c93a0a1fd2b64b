// SPDX-License-Identifier: Apache-2.0
//
// Keeps the outputs of the timers, windows and buffered records that fire during the backfill of an
// automatic version. Changed code may fire an item that the old version still has pending. Its
// outputs are stored as in shadow mode, so the switchover publishes them (pending_handover.h).
//
// For that, the stateless operators between such an item and its outputs run too. They do not if
// they need an input or a table that the backfill would otherwise leave alone, since that may have
// lost records. The item then counts as lost, and the user is asked.
#ifndef LEAT_JOBS_DEPLOY_BACKFILL_FIRINGS_H
#define LEAT_JOBS_DEPLOY_BACKFILL_FIRINGS_H

#include "projections/deploy/version_lineage.h"
#include "runtime/engine/deploy/shadow_job_version.h"

struct backfill_firings;
struct db;

// Flags the operators and tables that a backfill runs.
const bool *backfill_parts(const struct lineage *l, struct arena *a);
// Tests whether a backfill keeps all outputs of the operator's firings.
bool backfill_keeps_firings(const struct lineage *l, int node);

struct backfill_firings_config {
    const struct plan *plan;
    struct store *store;
    const char *old_path;
    struct db *old_db;
    struct shadow_hooks *shadow; // gets the nodes to watch
};

// Call backfill_firings_free after a failure too.
int backfill_firings_open(struct backfill_firings **out, const struct backfill_firings_config *c,
                          struct err *e) LEAT_CHECKED;
void backfill_firings_free(struct backfill_firings *f); // accepts NULL

// These implement the hooks take_outputs, take_delivery and poll of the shadow.
int backfill_firings_take_outputs(struct backfill_firings *f, const struct outputs *o,
                                  struct err *e) LEAT_CHECKED;
int backfill_firings_take_delivery(struct backfill_firings *f, const struct outbox_row *r,
                                   struct err *e) LEAT_CHECKED;
// When many firings are stored, drops those of items that the old version no longer has.
int backfill_firings_prune(struct backfill_firings *f, struct err *e) LEAT_CHECKED;

#endif
