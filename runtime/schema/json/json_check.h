// SPDX-License-Identifier: Apache-2.0
//
// Checks a value against a JSON Schema. A keyword that is not checked never refuses a value, not
// even from inside of a `not` or a `oneOf`.
#ifndef LEAT_SCHEMA_JSON_JSON_CHECK_H
#define LEAT_SCHEMA_JSON_JSON_CHECK_H

#include "runtime/schema/json/json_schema.h"

// How many subschemas may be under way at once; more is an error of class budget.
enum { JSON_CHECK_DEPTH_MAX = 400 };

// `v` is a token of checked JSON, or an object of such tokens without repeated names. It is opened
// as far as the schema looks into it. LEAT_ESCHEMA names what does not fit; LEAT_EBUDGET.
int json_check(const struct json_node *schema, struct value *v, struct arena *a,
               struct err *e) LEAT_CHECKED;

#endif
