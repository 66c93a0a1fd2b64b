// SPDX-License-Identifier: Apache-2.0
//
// Reachability analysis: finds the operators at which a record that the old version has parked has
// yet to run.
//
// A record that is parked at its source has run nowhere. One that has waited, as in a sort, is
// parked at that operator, its entry, and has already run upstream and in the other branches. An
// output names only its input record, so the new version decides by the output's place in the plan:
//
//   the operator is reached                         the old version has run the record there
//   only through the entry                          no
//   not through the entry                           yes
//   both ways, or by several records made of one    unknown
//   differently in the two versions                 unknown
#ifndef LEAT_JOBS_REBUILD_PARKED_REACH_H
#define LEAT_JOBS_REBUILD_PARKED_REACH_H

#include "projections/upgrade/version_lineage.h"
#include "runtime/engine/modes/primary_version_position.h"

// The values are bits, so that those of several operators can be combined.
enum reach { REACH_DONE = 1, REACH_OWED = 2, REACH_UNKNOWN = REACH_DONE | REACH_OWED };

struct parked_reach {
    const struct lineage *lineage;
    struct hashmap entries; // a cache of the results, which are in the lineage's arena
    struct buf name;
};

// A place in the new version. Without a node and a topic, it stands for any place.
struct reach_question {
    int kind;           // of enum already_published: a record that has it owes nothing
    int node;           // an operator with pending items, or -1
    struct bytes topic; // that of an output, or the name of a sink's queue
};

void parked_reach_deinit(struct parked_reach *r);
// Combines the results for the records in the list, which may be empty.
enum reach parked_reach_ask(struct parked_reach *r, const struct primary_parked *list,
                            struct reach_question q);
// For a record that the new version has parked at `entry`, finds the one in *list that stands for
// the same work, and sets *list to it. That is NULL if the result is REACH_DONE.
enum reach parked_reach_match(struct parked_reach *r, const struct primary_parked **list,
                              struct bytes entry);
// Tests for `every` and changes(), whose records are derived although they may have an offset.
bool parked_reach_makes_records(struct parked_reach *r, struct bytes entry);
// Tests whether an output of events, or of rows under another key, may follow the entry.
bool parked_reach_leads_to_events(struct parked_reach *r, struct bytes entry);
// Tests whether the events of a derived record at the entry may be taken for those of another.
bool parked_reach_is_ambiguous(struct parked_reach *r, struct bytes entry);

#endif
