// SPDX-License-Identifier: Apache-2.0
//
// The state of a running comparison, which differences.c and differences_nodes.c share.
#ifndef LEAT_PROJECTIONS_DEPLOY_DIFFERENCES_PARTS_H
#define LEAT_PROJECTIONS_DEPLOY_DIFFERENCES_PARTS_H

#include "projections/deploy/differences.h"

struct finding {
    const struct sketch *was, *is;
    struct arena *arena;
    struct differences *out;
    int cap;
};

#define WHY_EXPIRED "what has already expired stays missing"
#define WHY_EXPIRED_RESULTS WHY_EXPIRED ": a new version recomputes it from the input"

void finding_add(struct finding *f, const struct difference *d);
// Returns the text of difference.deleted for a column.
const char *finding_name_column(struct finding *f, const char *table, const char *column);
void find_indexes(struct finding *f, const struct sketch_table *was, const struct sketch_table *is);

// differences_views.c
void find_materialized_views(struct finding *f);

// differences_nodes.c
void find_nodes(struct finding *f);
// Makes `d` a rebuild, because it alters the input of `keeper`, which both plans have.
void finding_feeds_keeper(struct finding *f, struct difference *d,
                          const struct sketch_node *keeper);

// differences_text.c: what differs between two settings objects, in a line; "" when nothing does.
enum settings {
    SETTINGS_MEANING,
    SETTINGS_FIRST, // like SETTINGS_MEANING, but shows only the first difference
    SETTINGS_TEXTS, // like SETTINGS_MEANING, but all functions count as equal
    SETTINGS_OWN,   // like SETTINGS_MEANING, but without park_all, which an edition may set
    SETTINGS_TIMING
};
const char *settings_text(struct arena *a, const struct setting *table, const struct value *was,
                          const struct value *is, enum settings which);

#endif
