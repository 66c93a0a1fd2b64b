// SPDX-License-Identifier: Apache-2.0
//
// Notices that the rows of a Debezium topic no longer have a column that the job uses, as after a
// rename in the database. It compares a row with the stored version that the row replaces, and with
// earlier rows of its table. Only a row with another set of columns than the last costs anything.
//
// A job that also uses the column's new name gets no warning.
#ifndef LEAT_ENGINE_INPUT_DEBEZIUM_COLUMNS_H
#define LEAT_ENGINE_INPUT_DEBEZIUM_COLUMNS_H

#include "runtime/plan/plan.h"
#include "runtime/schema/debezium/debezium.h"

struct debezium_columns {
    struct arena arena;
    struct used_column *used; // a list; filled by the first check
    bool is_open;
    uint64_t shape;           // debezium_change.shape of the last row that was checked
    bool has_compared;        // a row of that shape has been compared with a stored one
    struct condition warning; // about a lost column
};

// Checks an upsert. `stored` is the entry that it replaces, or BYTES_NULL.
void debezium_columns_check(struct debezium_columns *c, const struct plan *p,
                            const struct plan_node *source, const struct event *ev,
                            struct bytes stored, struct arena *a);

#endif
