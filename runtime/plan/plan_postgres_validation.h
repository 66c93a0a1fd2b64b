// SPDX-License-Identifier: Apache-2.0
//
// Validation of PostgreSQL sources. A job reads one database through one replication slot, so all
// its sources must agree on both. A plan is stored and displayed, so it never contains a password.
#ifndef LEAT_PLAN_PLAN_POSTGRES_VALIDATION_H
#define LEAT_PLAN_PLAN_POSTGRES_VALIDATION_H

#include "runtime/plan/plan.h"

// Returns whether the address contains a password, in a URL or as a libpq keyword.
bool plan_postgres_has_password(const char *address);
// Checks a source that has an address, and sets the default slot name. `word` is for messages.
int plan_postgres_check(struct plan *p, struct plan_node *n, const char *word,
                        struct err *e) LEAT_CHECKED;
// Returns the settings of the job's first PostgreSQL source, or NULL.
const struct plan_postgres *plan_postgres_of(const struct plan *p);
// Returns whether the plan has a PostgreSQL or a Debezium source.
bool plan_captures_rows(const struct plan *p);
// Returns the name of the outbox column with a role such as "aggregateid", or BYTES_NULL if the job
// declares that there is none.
struct bytes plan_postgres_column(const struct plan_postgres *s, const char *role);
// Returns true and sets `warning` if the node may sort a PostgreSQL numeric column as text.
bool plan_postgres_misorders(const struct plan *p, struct plan_node *n, struct err *warning);

// Returns whether the source is a from.table without a schema, as RULE_CAPTURED_DECIMALS requires.
bool plan_postgres_is_untyped_table(const struct plan_source *s);
// Returns whether the job computes with such a table's columns, and the two editions give them
// different types.
bool plan_postgres_retypes(const struct plan *p, int edition, int other);
// Returns whether the job has such a table, and gets its timestamps as times.
bool plan_postgres_captures_times(const struct plan *p);

#endif
