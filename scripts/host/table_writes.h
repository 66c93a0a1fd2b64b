// SPDX-License-Identifier: Apache-2.0
//
// Deferred writes: the verbs of ctx.db that a direct call (direct_call.h) has reached, in order.
//
// If one fails, Lua runs the function again to raise the error at its line. The function is
// deterministic and gets the same rows, so it reaches the same verbs: those that succeeded are
// skipped, and the one that failed gives its saved error. No write runs twice. See actions.c.
#ifndef LEAT_SCRIPTS_HOST_TABLE_WRITES_H
#define LEAT_SCRIPTS_HOST_TABLE_WRITES_H

#include "runtime/engine/table.h"
#include "runtime/plan/fn.h"
#include "scripts/sandbox/host.h"

enum { TABLE_WRITES_MAX = 16, TABLE_READS_MAX = 4 };

struct table_write {
    struct table_action *action;
    const struct value *key, *cells;
};

struct table_writes {
    struct table_write list[TABLE_WRITES_MAX];
    int n;
    int n_skipped;    // the number of verbs that Lua has yet to skip, after a failure
    struct err error; // the error of the write that failed
    struct value rows[TABLE_READS_MAX]; // the results of `get`, all from before the first write
    int n_rows, n_replayed;
    int read_error; // the system error of a `get`, which `error` describes; or 0
};

// Returns the action for a table, verb and columns if Lua has prepared it before, or else NULL.
struct table_action *actions_find(struct tables *t, const struct table_shape *shape);
// Runs a `get` of a direct call, and adds its row to `w`. Returns NULL if Lua has to run it.
const struct value *actions_read(struct fn_call *c, int table, const struct value *key,
                                 struct table_writes *w);
// Runs the writes under the time limit. Returns false at the first failure. The caller must then
// run the function in Lua, and call actions_end_replay afterwards.
bool actions_run_writes(struct host *h, struct tables *t, struct table_writes *w);
void actions_end_replay(struct tables *t);

#endif
