// SPDX-License-Identifier: Apache-2.0
//
// Binds query parameters, which arrive as strings from a URL or a command line. They get the type
// that the query declares, or else one guessed from their form.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_PARAMS_H
#define LEAT_PROJECTIONS_QUERY_QUERY_PARAMS_H

#include "projections/tables/cell.h"
#include "runtime/engine/query.h"

// Returns a declared parameter's type without "?" and default: "text?" gives "text".
struct bytes query_param_type(const struct plan_param *p);
// Returns LEAT_ELOAD if the statement has a parameter that the query does not declare.
int query_check_declared(const struct plan_query *q, struct db_stmt *s, struct err *e) LEAT_CHECKED;
// Binds all parameters. LEAT_EINVAL names the one that is missing, unknown or of the wrong type.
int query_bind(const struct query_request *q, struct db_stmt *s, struct arena *a,
               struct err *e) LEAT_CHECKED;

#endif
