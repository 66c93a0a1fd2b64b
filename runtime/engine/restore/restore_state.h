// SPDX-License-Identifier: Apache-2.0
//
// What a job database stores, and a running job reports, about a restore that is not finished.
// See jobs/restore/restore.h.
#ifndef LEAT_ENGINE_RESTORE_RESTORE_STATE_H
#define LEAT_ENGINE_RESTORE_RESTORE_STATE_H

#include <stdint.h>

#include "runtime/base/err.h"

#define RESTORE_RULING "(restore)"          // the topic of the decision's row in _leat_rulings
#define RESTORE_WHO "leat restore --finish" // the author of the overrides that a job issues itself

enum {
    RESTORE_MARKED = 1,       // `leat restore` has written the database
    RESTORE_WITH_TOPICS = 2,  // the topics come from the same backup
    RESTORE_ACCEPTED = 4,     // the operator has accepted what `leat restore --finish` lists
    RESTORE_NOT_NEWEST = 8,   // there is a later backup, for which outboxes have released rows
    RESTORE_NOT_OUTPUTS = 16, // the accepted list had no step for the output topics
};

struct restore_status {
    int64_t flags;            // the stored flags; 0 without the row
    bool is_lost;             // the database replaces a lost one, and has not recovered yet
    bool lacks_position;      // it cannot recover, because it has no usable published position
    bool outputs_are_current; // the job publishes, and looks for no published records
    bool causes_stop;         // the job has stopped for a reason that the decision would resolve
    int64_t published;        // the published records that the database lacks; 0: not known
    struct err next_stop;     // why a lost database will stop the job once its inputs are resumed
};

#endif
