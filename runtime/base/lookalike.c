// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/lookalike.h"

#include <ctype.h>
#include <stdio.h>

#include "runtime/base/suggest.h"

enum { LOOKALIKE_SIZE = 64 }; // longer names are compared only by their style

static size_t skip_separators(struct bytes name, size_t i)
{
    while (i < name.n && (name.p[i] == '_' || name.p[i] == '-' || name.p[i] == ' '))
        i++;
    return i;
}

static bool differs_only_in_style(struct bytes a, struct bytes b)
{
    for (size_t i = 0, k = 0;; i++, k++) {
        i = skip_separators(a, i);
        k = skip_separators(b, k);
        if (i == a.n || k == b.n)
            return i == a.n && k == b.n;
        if (tolower(a.p[i]) != tolower(b.p[k]))
            return false;
    }
}

bool name_looks_like(struct bytes wanted, struct bytes other)
{
    char name[LOOKALIKE_SIZE], candidate[LOOKALIKE_SIZE];
    struct suggestion s = {.name = name};

    if (differs_only_in_style(wanted, other))
        return true;
    if (wanted.n >= sizeof name || other.n >= sizeof candidate)
        return false;
    snprintf(name, sizeof name, "%.*s", BYTES_FMT(wanted));
    snprintf(candidate, sizeof candidate, "%.*s", BYTES_FMT(other));
    suggest(&s, candidate);
    return (s.distance == 1 && wanted.n >= 3) || (s.distance == 2 && wanted.n >= 8);
}
