// SPDX-License-Identifier: Apache-2.0
//
// Guards against the referential actions (CASCADE, SET NULL, SET DEFAULT) of foreign keys that
// reference a mirror.
//
// A mirror merges and reorders changes, so an action can reach rows that the job still has, or that
// were never the job's. Each statement that could start an action therefore calls a temporary
// function, which fails if rows reference the old value. The key then behaves like NO ACTION. The
// function runs after the statement has locked its rows and before PostgreSQL's own triggers. It is
// volatile, so it sees the statement's changes and those of a transaction that it had to wait for.
//
// An action is repairable if it can only change values that this sink mirrors, also through further
// actions. When no order of the rows avoids it, the batch is written as a repair: the guards of the
// repairable actions are off, and their tables are resynced in the same transaction.
//
// Parents are upserted before children, and deletions follow, so an action usually finds no rows.
// After a repair, a row whose parent the job no longer has is parked, and stays as the action left
// it. ON UPDATE CASCADE may change the application's references, unless another key's ON UPDATE
// action depends on those columns. The guard needs SELECT on the referencing columns, and BYPASSRLS
// if their table has row-level security.
#ifndef LEAT_CONNECT_POSTGRES_SINK_REFERENTIAL_ACTIONS_H
#define LEAT_CONNECT_POSTGRES_SINK_REFERENTIAL_ACTIONS_H

#include "runtime/connect/postgres/sink/sink_session.h"

#define REPAIRABLE_SQLSTATE "23L01"   // the other guards raise foreign_key_violation
#define REPAIR_SETTING "leat.repairs" // 'on' disables the guards of repairable actions

// Reads the foreign keys of the open mirrors, and sets their `guards` and the session's `order`.
int referential_actions_read(struct sink_session *s, struct err *e) LEAT_CHECKED;

#endif
