// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/lint/plan_lint_view_reads.h"

#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/lint/plan_lint_table_reads.h"
#include "runtime/plan/plan_lookup_joins.h"

// SQL is left out. It has one warning under each law, instead of one for each view.
static bool reads(struct plan_node *n, int table)
{
    return plan_node_uses(n, table, TABLE_LOOKUP) ||
           (plan_node_uses(n, table, TABLE_FN_READ) && !plan_node_uses_sql(n));
}

// Tests whether one source feeds both the node and the table. Between two sources there is no order
// that a failure could change.
static bool shares_source(const struct plan *p, int node, int table)
{
    for (int source = 0; source < node; source++) {
        if (p->nodes[source].kind != NODE_SOURCE || !plan_reaches(p, source, node))
            continue;
        for (int i = source; i < p->n_nodes; i++)
            if (plan_node_feeds(p, &p->nodes[i], table) && plan_reaches(p, source, i))
                return true;
    }
    return false;
}

void plan_lint_view_holds(const struct plan *p, int view, int table, struct diagnostics *warnings)
{
    if (p->errors.park != PARK_KEY || !plan_holds_rows(p))
        return;
    for (int i = 0; i < p->n_nodes; i++)
        if (reads(&p->nodes[i], view) && shares_source(p, i, table))
            warn_at(CODE("rows-not-locked"), warnings, p->file, p->nodes[i].line,
                    "in %s: a lookup of view %s does not wait for a parked write to %s by a record "
                    "with another key, because the view's key does not identify a row of that "
                    "table. Keep the value in a table, and look that up",
                    plan_node_word(&p->nodes[i]), p->tables[view].name, p->tables[table].name);
}

void plan_lint_view_expiry(const struct plan *p, int view, int table, struct diagnostics *warnings)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (reads(&p->nodes[i], view))
            warn_at(CODE("expired-rows-read"), warnings, p->file, p->nodes[i].line,
                    "in %s: view %s includes the expired rows of %s until the watermark has passed "
                    "them, so the result depends on the order of arrival. Look up the table "
                    "itself, or remove its ttl",
                    plan_node_word(&p->nodes[i]), p->tables[view].name, p->tables[table].name);
}
