// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/path_patterns.h"

#include "runtime/plan/entities/plan_entities.h"

enum path_relation path_compare(const char *a, const char *b)
{
    bool narrower = false, wider = false;

    if (a == NULL || b == NULL)
        return PATH_DISJOINT;
    while (*a == '/' && *b == '/') {
        size_t n_a = strcspn(++a, "/"), n_b = strcspn(++b, "/");
        bool is_fixed_a = *a != ':' && *a != '*', is_fixed_b = *b != ':' && *b != '*';

        if (is_fixed_a && is_fixed_b && !bytes_eq(bytes_of(a, n_a), bytes_of(b, n_b)))
            return PATH_DISJOINT;
        narrower = narrower || (is_fixed_a && !is_fixed_b);
        wider = wider || (!is_fixed_a && is_fixed_b);
        a += n_a;
        b += n_b;
    }
    if (*a != 0 || *b != 0)
        return PATH_DISJOINT;
    if (narrower == wider)
        return PATH_AMBIGUOUS;
    return narrower ? PATH_NARROWER : PATH_WIDER;
}

bool plan_paths_overlap(const struct plan *p)
{
    const struct plan_commands *commands = plan_commands(p);

    for (int i = 0; i < p->n_queries; i++)
        for (int k = 0; k < i; k++)
            if (path_compare(p->queries[i].path, p->queries[k].path) != PATH_DISJOINT)
                return true;
    for (int i = 0; commands != NULL && i < commands->n; i++)
        for (int k = 0; k < i; k++)
            if (path_compare(commands->items[i].path, commands->items[k].path) != PATH_DISJOINT)
                return true;
    return false;
}
