// SPDX-License-Identifier: Apache-2.0
//
// The rules for sources in PostgreSQL. A job reads one database through one slot, so all of them
// must agree on both. A plan is stored and shown, so it never holds a password.
#ifndef LEAT_PLAN_PLAN_POSTGRES_H
#define LEAT_PLAN_PLAN_POSTGRES_H

#include "runtime/plan/plan.h"

// Whether a text has a password, in a URL or as a keyword of libpq.
bool plan_postgres_has_password(const char *address);
// Checks a source that has an address, and names its slot if the job does not. `word` is for
// messages.
int plan_postgres_check(struct plan *p, struct plan_node *n, const char *word,
                        struct err *e) LEAT_CHECKED;
// The settings of the job's first source in PostgreSQL, or NULL.
const struct plan_postgres *plan_postgres_of(const struct plan *p);
// The name of the column that has a role in an outbox, such as "aggregateid". BYTES_NULL if the
// job says that there is none.
struct bytes plan_postgres_column(const struct plan_postgres *s, const char *role);
// Whether the node may order a numeric of a captured table by its text, and then the warning.
bool plan_postgres_misorders(const struct plan *p, struct plan_node *n, struct err *warning);

#endif
