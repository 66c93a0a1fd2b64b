// SPDX-License-Identifier: Apache-2.0
//
// Cells of table rows from expressions. The rule of absence: a path that the record does not have
// is absent (the column is kept, or takes its default on insert); JSON null, a cleared field
// (record/cleared_fields.h) and an expression that yields nil are NULL.
#ifndef LEAT_OPERATORS_SUPPORT_CELLS_H
#define LEAT_OPERATORS_SUPPORT_CELLS_H

#include "operators/operators.h"
#include "runtime/record/cleared_fields.h"

// Evaluates an expression for a field of a new record. A field that is only moved stays as it came:
// its token, null, or absent. Any other nil is cleared.
int field_eval(struct operator *o, const struct plan_expr *x, struct event *ev, struct value *out,
               struct err *e) LEAT_CHECKED;

// Returns whether a result of field_eval is left out of an object that the operator stores.
bool field_is_omitted(const struct operator *o, const struct value *v);

// Evaluates an expression whose value identifies something. A field is decoded by token_force_key,
// so that different keys stay different.
int key_eval(struct operator *o, const struct plan_expr *x, struct event *ev, struct value *out,
             struct err *e) LEAT_CHECKED;

// Evaluates n fields into cells[0..n). A field that is only moved comes as its token.
int cells_eval(struct operator *o, const struct plan_field *fields, int n, struct event *ev,
               struct value *cells, struct err *e) LEAT_CHECKED;

// Evaluates the parts of a key. A part that is nil is LEAT_EKEY.
int key_cells_eval(struct operator *o, const struct plan_field *fields, int n, struct event *ev,
                   struct value *cells, struct err *e) LEAT_CHECKED;

// Puts the name of a field before what is wrong with its expression, unless the expression is that
// name and stands there already. Returns rc.
int cells_blame(struct err *e, int rc, struct bytes name);

// The index of `name` among a table's columns; -1 when it has none of that name.
int column_find(const char *const *names, int n, struct bytes name);

#endif
