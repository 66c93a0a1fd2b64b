// SPDX-License-Identifier: Apache-2.0
//
// The table _leat_erasures, which a database gets with its first erasure.
#ifndef LEAT_PROJECTIONS_ERASURE_ERASURE_TABLE_H
#define LEAT_PROJECTIONS_ERASURE_ERASURE_TABLE_H

#include "runtime/db/db.h"
#include "runtime/plan/erasure/erasure.h"
#include "runtime/engine/entities/result_store.h"

extern const struct erasure_store jobfile_erasure_store;

// Works like erasure_store.list on any connection.
int erasure_table_list(struct db *db, struct bytes personal, struct erasure_page *page,
                       struct arena *a, struct err *e) LEAT_CHECKED;
// Copies which erasures the primary version has purged, in a step of a shadow version. A purge
// deletes all other versions, so this one has never read their original events.
int erasure_table_copy_purged(struct store *store, struct db *primary, struct err *e) LEAT_CHECKED;

// Selects the topics to which the job has published, those of dead letters too.
#define OUTPUT_TOPICS_SQL                                                                          \
    "SELECT topic FROM _leat_relay WHERE next_seq > 0 UNION SELECT t.value"                        \
    " FROM _leat_meta m, json_each(m.value) t WHERE m.name = 'former_outputs'"
// Passes them on to a new version that declares `personal`, for the reports of its purges.
int erasure_table_copy_outputs(struct store *store, struct db *primary, struct err *e) LEAT_CHECKED;

#endif
