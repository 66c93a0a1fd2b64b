// SPDX-License-Identifier: Apache-2.0
//
// The differences between the materialized views of two plans. A view depends only on tables, so it
// is rebuilt in place. The state that operators have derived from its old rows cannot be.
#include "projections/deploy/differences_parts.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/record/json_get.h"

#include <string.h>

struct view_search {
    struct bytes view;
    bool found;
};

static void search_facts(void *arg, const struct fn_facts *facts)
{
    struct view_search *s = arg;

    s->found = s->found || name_set_may_have(&facts->tables_read, s->view);
}

static bool node_reads(struct finding *f, int node, const char *view)
{
    const struct value *config = &f->is->nodes[node].config;
    const char *table = json_get_text(config, "table", NULL, f->arena);
    struct view_search s = {bytes_str(view), table != NULL && strcmp(table, view) == 0};

    if (f->is->plan != NULL && json_get_flag(config, "writes", NULL))
        fn_facts_of_node(&f->is->plan->nodes[node], search_facts, &s);
    return s.found;
}

// Returns an operator of both plans whose state or table derives from the view's rows, or NULL.
static const struct sketch_node *keeper_of(struct finding *f, const char *view)
{
    for (int i = 0; i < f->is->n_nodes; i++) {
        if (!node_reads(f, i, view))
            continue;
        const bool *reached = sketch_downstream(f->is, i, f->arena);
        for (int k = i; k < f->is->n_nodes; k++)
            if (reached[k] && f->is->nodes[k].stateful &&
                sketch_find_node(f->was, f->is->nodes[k].id) >= 0)
                return &f->is->nodes[k];
    }
    return NULL;
}

static void changed_view(struct finding *f, const struct sketch_table *was,
                         const struct sketch_table *is, struct difference d)
{
    const struct sketch_node *keeper = keeper_of(f, is->name);

    d.sign = '~';
    d.text = sketch_views_alike(was, is, f->arena) ? "a view that it reads has changed"
                                                   : "its definition has changed";
    d.why = "it is recomputed from its tables";
    if (keeper != NULL)
        finding_feeds_keeper(f, &d, keeper);
    finding_add(f, &d);
}

static void find_view(struct finding *f, const struct sketch_table *is)
{
    const struct sketch_table *was = sketch_find_like(f->was, is);
    struct difference d = {.class = UPGRADE_IN_PLACE,
                           .sign = '+',
                           .what = "materialized view",
                           .name = is->name,
                           .text = "is new",
                           .why = "it is computed from its tables",
                           .line = (int)json_get_int(&is->config, "line", 0, NULL)};

    if (was == NULL) {
        finding_add(f, &d);
        return;
    }
    if (sketch_view_changed(f->was, f->is, is, f->arena))
        changed_view(f, was, is, d);
    find_indexes(f, was, is);
    if (json_get_flag(&was->config, "full_scan", NULL) !=
        json_get_flag(&is->config, "full_scan", NULL)) {
        d.sign = '~';
        d.text = "full_scan";
        d.why = "";
        finding_add(f, &d);
    }
}

void find_materialized_views(struct finding *f)
{
    for (int i = 0; i < f->is->n_tables; i++)
        if (f->is->tables[i].select != NULL)
            find_view(f, &f->is->tables[i]);
    for (const struct sketch_table *t = f->was->tables; t < f->was->tables + f->was->n_tables; t++)
        if (t->select != NULL && sketch_find_like(f->is, t) == NULL)
            finding_add(f, &(struct difference){.class = UPGRADE_IN_PLACE,
                                                .sign = '-',
                                                .what = "materialized view",
                                                .name = t->name,
                                                .text = "is gone",
                                                .why = ""});
}
