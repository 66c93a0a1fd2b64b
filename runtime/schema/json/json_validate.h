// SPDX-License-Identifier: Apache-2.0
//
// JSON Schema validation. An unsupported keyword never rejects a value, not even inside `not` or
// `oneOf`.
//
// If only a record's own schema has such a keyword, the record is validated against the job's
// schema instead. Of duplicate field names, the last is used. A field of the wrong type that the
// job is not known to use fails only when it is accessed.
#ifndef LEAT_SCHEMA_JSON_JSON_VALIDATE_H
#define LEAT_SCHEMA_JSON_JSON_VALIDATE_H

#include "runtime/schema/json/json_schema.h"

// Limit JSON_CHECK_DEPTH_MAX (Schemas, count): Nested subschemas while one value is validated
// against a JSON Schema. More park the record with the class `budget`.
enum { JSON_CHECK_DEPTH_MAX = 400 };

// Validates `v`: well-formed JSON, or an object of such values without duplicate names. Parses `v`
// in place as needed. LEAT_ESCHEMA names the violation; LEAT_EBUDGET: too many steps.
int json_check(const struct json_node *schema, struct value *v, struct arena *a,
               struct err *e) LEAT_CHECKED;

#endif
