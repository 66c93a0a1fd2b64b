// SPDX-License-Identifier: Apache-2.0
#include "projections/page_size.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/db/change_source.h"

enum { NARROW_COLUMNS_MAX = 16 };

static bool is_narrow(const struct jobtable *t)
{
    for (int i = 0; i < t->n_columns; i++)
        if (t->columns[i].type == LOGICAL_JSON || t->columns[i].type == LOGICAL_BLOB)
            return false;
    return t->n_columns <= NARROW_COLUMNS_MAX;
}

static bool stores_narrow_rows(const struct plan *p, const struct ddl *d)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].shape != 0) // the operator has state
            return false;
    for (int i = 0; i < d->n_tables; i++)
        if (!is_narrow(&d->tables[i]))
            return false;
    return d->n_tables > 0;
}

int page_size_choose(const struct plan *p, const struct ddl *d)
{
    if (p == NULL || feature_level() < LEVEL_OF_SMALL_PAGES || fail_switch("no_small_pages"))
        return stored_page_bytes(false);
    return stored_page_bytes(p->page_size == PAGES_AUTO ? stores_narrow_rows(p, d)
                                                        : p->page_size == PAGES_SMALL);
}
