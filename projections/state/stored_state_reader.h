// SPDX-License-Identifier: Apache-2.0
//
// Implements struct stored_state (engine/deploy/pending_items.h) on any connection to a job
// database.
#ifndef LEAT_PROJECTIONS_STATE_STORED_STATE_READER_H
#define LEAT_PROJECTIONS_STATE_STORED_STATE_READER_H

#include "runtime/engine/deploy/pending_items.h"

struct db;

struct stored_state_reader {
    struct stored_state state;
    struct db *db;
};

struct stored_state_reader stored_state_reader_of(struct db *db);

#endif
