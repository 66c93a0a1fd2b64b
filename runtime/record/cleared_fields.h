// SPDX-License-Identifier: Apache-2.0
//
// Cleared fields: fields that a job explicitly set to no value, such as a nil computed by :select
// or the missing side of an outer join.
//
// A cleared field is a VALUE_MISSING with VALUE_IS_CLEARED. Like an absent field, it reads as nil
// and is omitted from output. But it sets a table's column to NULL, whereas an absent field leaves
// the column unchanged. The nested fields of a cleared field are cleared too, and state preserves
// the flag.
//
// A hidden field is a cleared field that also holds bytes, such as the unknown fields of a Protobuf
// message. It travels with its object through operators, Lua and state, and only the encoder of
// the format that it came from writes it.
#ifndef LEAT_RECORD_CLEARED_FIELDS_H
#define LEAT_RECORD_CLEARED_FIELDS_H

#include "runtime/record/value.h"

#define HIDDEN_FIELD "@hidden" // the name of an object's hidden field

#define VALUE_OF_CLEARED ((struct value){.type = VALUE_MISSING, .flags = VALUE_IS_CLEARED})
// On a field with an empty name, this marks every field that the object lacks as set to nil.
#define VALUE_OF_OTHERS_CLEARED                                                                    \
    ((struct value){.type = VALUE_MISSING, .flags = VALUE_IS_CLEARED | VALUE_CLEARS_OTHERS})

static inline bool value_is_cleared(const struct value *v)
{
    return v->type == VALUE_MISSING && (v->flags & VALUE_IS_CLEARED) != 0;
}

static inline bool value_clears_others(const struct value *v)
{
    return v->type == VALUE_MISSING && (v->flags & VALUE_CLEARS_OTHERS) != 0;
}

static inline struct value value_hidden(struct bytes content)
{
    return (struct value){
        .type = VALUE_MISSING, .flags = VALUE_IS_CLEARED | VALUE_IS_HIDDEN, .s = content};
}

static inline bool value_is_hidden(const struct value *v)
{
    return v->type == VALUE_MISSING && (v->flags & VALUE_IS_HIDDEN) != 0;
}

// Returns the value of any field that `o` lacks: VALUE_OF_CLEARED or VALUE_OF_MISSING.
static inline struct value value_of_absent(const struct value_object *o)
{
    return o->n > 0 && value_clears_others(&o->values[0]) ? VALUE_OF_CLEARED : VALUE_OF_MISSING;
}

#endif
