// SPDX-License-Identifier: Apache-2.0
//
// A set of field names as a linked list in an arena, for the analyses of a plan. NULL is empty.
#ifndef LEAT_PLAN_SCHEMAS_PLAN_NAME_LIST_H
#define LEAT_PLAN_SCHEMAS_PLAN_NAME_LIST_H

#include "runtime/base/arena.h"

struct name_list {
    struct bytes text;
    const struct name_list *next;
};

// Tests a struct name_list for the name. It can be the `has` of a struct schema_names.
static inline bool name_list_has(const void *list, struct bytes name)
{
    const struct name_list *x = list;

    while (x != NULL && !bytes_eq(x->text, name))
        x = x->next;
    return x != NULL;
}

// Puts a copy of the name at the front, unless the name is empty or the list has it.
static inline void name_list_add(const struct name_list **list, struct bytes name, struct arena *a)
{
    if (name.n == 0 || name_list_has(*list, name))
        return;

    struct name_list *x = arena_alloc(a, sizeof *x);
    *x = (struct name_list){arena_copy(a, name), *list};
    *list = x;
}

#endif
