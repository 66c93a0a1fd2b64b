// SPDX-License-Identifier: Apache-2.0
//
// The JSON value null in a database's json column, as distinct from SQL's NULL.
//
// It is a VALUE_NULL with a flag, so it reads as nil and is published as null. Only a
// json column treats it differently, and stores the text `null`. State preserves the flag.
//
// Captured rows are stored as JSON, which has only one null. There the value is written as
// JSON_NULL_TEXT, whose white space no JSON writer produces. Such a row differs from one with
// SQL's NULL, and needs no header or other format. Two values keep that text out of the output:
//
//   VALUE_OF_STORED_JSON_NULL   in a row on its way to the job, or to a sink. value_write_json
//                               writes JSON_NULL_TEXT, and value_iter reads it back.
//   VALUE_OF_JSON_NULL          inside a job. value_write_json writes null.
//
// So an update from one null to the other is a change, also with Debezium. A parked row shows
// JSON_NULL_TEXT, and an edit that removes its white space turns the value into SQL's NULL.
#ifndef LEAT_RECORD_JSON_NULL_H
#define LEAT_RECORD_JSON_NULL_H

#include "runtime/record/view.h"

#define JSON_NULL_TEXT "null\t \t" // stored in spools and job files, so it must not change

#define VALUE_OF_JSON_NULL ((struct value){.type = VALUE_NULL, .flags = VALUE_IS_JSON_NULL})
#define VALUE_OF_STORED_JSON_NULL                                                                  \
    ((struct value){.type = VALUE_NULL, .flags = VALUE_IS_JSON_NULL | VALUE_IS_STORED_NULL})

static inline bool value_is_json_null(const struct value *v)
{
    return v->type == VALUE_NULL && (v->flags & VALUE_IS_JSON_NULL) != 0;
}

// Flags the JSON nulls of a stored row that was just scanned, and removes their white space from
// v->raw.
void json_null_load_row(struct view *v);
// Returns v->raw as it was before json_null_load_row.
struct bytes json_null_stored_row(const struct view *v);

#endif
