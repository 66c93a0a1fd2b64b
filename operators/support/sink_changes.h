// SPDX-License-Identifier: Apache-2.0
//
// The stage of a sink operator that decides which changes it sends (output_changes.h). It stores
// records and not requests, so the operator renders each change from an event. A deletion is an
// event with a nil value, its row's key, and in `old` the row as it was sent.
//
// The state may be younger than the job database: the job has changed, or an earlier release has
// run it. Nothing is then known of a row without state. Its tombstone is sent, since the receiver
// may have the row. An update that is filtered out sends nothing, or each update of another
// tenant's row would become a request. The job's status warns of this.
//
// If several rows have one address, the receiver gets every change of each, and then again the row
// with the latest event time, unless that was the last one sent. For a deletion, the old row
// supplies a header whose expression fails without a row, or reads only fields and would be nil.
//
// A switch or rollback sends the difference between the rows of the two versions. If a path passes
// to another row or key in that difference, the two requests have no order, so the switch waits for
// a decision. A new version tracks all rows, but does not repair what the receiver has missed while
// the state was incomplete. That takes removing the stale rows at the receiver, and a backfill.
#ifndef LEAT_OPERATORS_SUPPORT_SINK_CHANGES_H
#define LEAT_OPERATORS_SUPPORT_SINK_CHANGES_H

#include "operators/support/output_changes.h"

struct sink_renderer {
    // Gives what the receiver knows the row by: a path or a table, and a key, which may be nil.
    int (*address)(struct operator *o, struct event *ev, struct bytes *target, struct value *key,
                   struct err *e);
    int (*send)(struct operator *o, struct event *ev, struct err *e);
};

// The first member of a sink operator's struct.
struct sink_changes {
    struct operator op;
    const struct sink_renderer *renderer;
    struct output_changes changes;
    struct event *arrived; // the event of each item in changes.state.now
    size_t cap_arrived;
    struct event *tombstone; // the current record, if it has arrived as a deletion
    bool lists_state;        // as from plan_node_lists_state
    bool is_derived;         // during `send`: the change is not a record that has arrived
    struct condition warning;
};

int sink_changes_open(struct operator *o, const struct sink_renderer *renderer,
                      struct err *e) LEAT_CHECKED;
void sink_changes_close(struct operator *o);

// The hooks of operator_type.
int sink_changes_process(struct operator *o, struct event *ev, int input,
                         struct err *e) LEAT_CHECKED;
int sink_changes_row(struct operator *o, const struct event *row, struct err *e) LEAT_CHECKED;
int sink_changes_list(struct operator *o, int64_t time, struct err *e) LEAT_CHECKED;
void sink_changes_conditions(const struct operator *o, struct diagnostics *out);

#endif
