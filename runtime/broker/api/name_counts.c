// SPDX-License-Identifier: Apache-2.0
//
// The names are in an ordered set, which unlike a hash map needs no cleanup when a request ends.
#include "runtime/broker/api/name_counts.h"

static struct bytes not_null(struct bytes name)
{
    return bytes_is_null(name) ? BYTES_LIT("") : name;
}

struct name_count *name_counts_find(const struct name_counts *c, struct bytes name)
{
    struct ordered_node *node = ordered_set_find(&c->names, not_null(name));

    return node != NULL ? container_of(node, struct name_count, node) : NULL;
}

struct name_count *name_counts_add(struct name_counts *c, struct bytes name)
{
    struct name_count *count = name_counts_find(c, name);

    if (count == NULL) {
        count = arena_zalloc(c->arena, sizeof *count);
        ordered_set_add(&c->names, &count->node, not_null(name));
    }
    count->n++;
    return count;
}

bool name_counts_admit(struct name_counts *c, struct bytes name)
{
    return name_counts_add(c, name)->n == 1 || c->arena->used <= c->arena->limit;
}
