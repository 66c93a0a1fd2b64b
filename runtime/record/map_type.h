// SPDX-License-Identifier: Apache-2.0
//
// The type of a map of Avro or Protobuf. To a job it is an open object. Only warnings see the type
// of its values, which is in `element`.
#ifndef LEAT_RECORD_MAP_TYPE_H
#define LEAT_RECORD_MAP_TYPE_H

#include "runtime/record/type.h"

static inline const struct type *map_type(struct arena *a, const struct type *values)
{
    struct type *t = arena_alloc(a, sizeof *t);

    *t = *type_object(a, NULL, 0, true);
    t->element = values;
    return t;
}

#endif
