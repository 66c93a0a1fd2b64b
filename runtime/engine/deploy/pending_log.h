// SPDX-License-Identifier: Apache-2.0
//
// The engine's side of pending_items.h. In shadow mode it logs what the open step does with pending
// items, and which outputs each of them causes. A record that fails takes its events back.
//
// The changes of tables are sent at the end of a record, when its timers have returned. So whenever
// the scope changes, the waiting changes are moved to a list here, each with the scope that made
// it, and are later sent in that scope. Their order stays the same.
#ifndef LEAT_ENGINE_DEPLOY_PENDING_LOG_H
#define LEAT_ENGINE_DEPLOY_PENDING_LOG_H

#include "runtime/engine/output/outputs.h"
#include "runtime/engine/deploy/pending_items.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/table.h"

struct pending_event {
    enum { PENDING_SET, PENDING_CANCELLED, PENDING_FIRED, PENDING_RETURNED } what;
    int node;
    struct pending_item item;
    size_t within;                  // the pending_scope.firing in which it has happened
    size_t owner;                   // the pending_scope.firing of the outputs that follow
    size_t n_outputs, n_deliveries; // how many the step had at that point
    // For a timer that is set or cancelled: the record that did it, as in struct outbox_row.
    struct bytes cause;
    int64_t firing; // the reader's own number for a PENDING_FIRED
};

struct pending_row_change {
    struct table_change change; // in the record's arena
    struct pending_scope scope;
};

struct pending_log {
    uint8_t *modes; // by node
    struct pending_event *events;
    size_t n, cap;
    struct arena arena;
    struct pending_scope scope;
    bool is_published_retry;           // a parked record runs whose outputs are already published
    struct outputs_mark scope_outputs; // the outputs and deliveries before that scope
    size_t scope_deliveries;
    struct pending_row_change *changes; // those of the running record
    size_t n_changes, cap_changes;
    struct err change_failure; // why the last of them could not be read, or the code 0
    bool *event_outputs;       // from plan_event_outputs; NULL until it is needed
    struct buf scratch;
};

bool pending_log_is_event_output(struct run *r, const struct plan_node *n);

// Tests whether what the output node emits now must be dropped, since the old version has sent it.
static inline bool pending_log_drops(struct run *r, const struct plan_node *n)
{
    return (r->pending->scope.only_rows || r->out.is_published) &&
           pending_log_is_event_output(r, n);
}

struct pending_log *pending_log_new(const struct plan *p);
void pending_log_free(struct pending_log *l); // accepts NULL
void pending_log_clear(struct pending_log *l);
size_t pending_log_bytes(const struct pending_log *l);
// Between steps: logs the items of the nodes that are flagged in `watched`.
void pending_log_watch(struct run *r, const bool *watched);
// Finds the operators that have suppressed items, as of the last commit.
int pending_log_load_suppressed(struct run *r, struct err *e) LEAT_CHECKED;
// Makes all operators report their items, so that a record whose outputs are already published can
// suppress those that it creates.
void pending_log_begin_retry(struct run *r);
// Lowers the firing bounds of suppressed items to the watermark to which event time has been set
// back.
int pending_log_set_back(struct run *r, int64_t lowest, struct err *e) LEAT_CHECKED;
// Gives the i-th change of the running record and enters its scope, or returns 0 after the last.
// Call it only if the list is not empty, and call pending_log_end_changes afterwards in any case.
int pending_log_next_change(struct run *r, size_t i, struct table_change *out,
                            struct err *e) LEAT_CHECKED;
void pending_log_end_changes(struct run *r, struct pending_scope outer);
// Returns the firing that caused the step's output or delivery with index `i`, or NULL.
const struct pending_event *pending_log_owner(const struct pending_log *l, bool delivery, size_t i);

#endif
