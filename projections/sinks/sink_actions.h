// SPDX-License-Identifier: Apache-2.0
//
// Operator actions on a whole sink: `leat outbox pause`, `resume`, `drop` and `accept`. An action
// takes effect in the transaction that stores it, whether or not the job runs. Its row in
// _leat_rulings has the topic "sink:NAME".
#ifndef LEAT_PROJECTIONS_SINKS_SINK_ACTIONS_H
#define LEAT_PROJECTIONS_SINKS_SINK_ACTIONS_H

#include "runtime/engine/delivery_store.h"
#include "runtime/engine/store.h"

// Carries out the action in the open step. Fails with LEAT_ENOTFOUND if the job has no such sink,
// and with LEAT_EINVAL if the action is not for that kind of sink.
int sink_actions_apply(struct delivery_store *s, const struct ruling *r,
                       struct err *e) LEAT_CHECKED;

struct repair_record {
    const char *sink, *who, *reason, *drift;
    int64_t at;
};

// Adds a repair_record to _leat_rulings, as the `write` of a job_transaction.
int sink_actions_record_repair(void *record, struct store *s, struct store_commit *c,
                               struct err *e) LEAT_CHECKED;

#endif
