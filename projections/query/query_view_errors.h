// SPDX-License-Identifier: Apache-2.0
//
// Tells the reader of a materialized view that rows are missing because of _leat_view_errors, or
// that another SQLite has computed them.
#ifndef LEAT_PROJECTIONS_QUERY_QUERY_VIEW_ERRORS_H
#define LEAT_PROJECTIONS_QUERY_QUERY_VIEW_ERRORS_H

#include "projections/query/query_internal.h"

// Sets c->out->warning if a view that the question reads, also through other views, has errors,
// or if what it reads may await the stored changes of a view.
// Call it in the transaction that has read the rows.
int query_view_errors_remark(struct reader *r, const struct question *asked, struct collector *c,
                             struct err *e) LEAT_CHECKED;
// Sets c->out->warning while the views and indexes await their repair after a change of SQLite.
void query_warn_of_repair(struct reader *r, struct collector *c);

#endif
