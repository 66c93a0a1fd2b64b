// SPDX-License-Identifier: Apache-2.0
//
// A topological sort of views by depth-first search.
#include "projections/views/compile/view_compile.h"
#include "runtime/plan/sql/sql_outline.h"

struct search {
    const struct view_source *views;
    int n;
    struct arena *arena;
    int *order, n_ordered;
    int *path, n_path; // the views that are being visited
    bool *done;
    struct err *e;
};

static int report_cycle(struct search *s, int from)
{
    const char *text = "";

    for (int i = from; i < s->n_path; i++)
        text = arena_printf(s->arena, "%s%s -> ", text, s->views[s->path[i]].name);
    s->order[0] = s->path[from];
    return err_set(s->e, LEAT_ELOAD, "depends on itself: %s%s", text, s->views[s->order[0]].name);
}

static int visit(struct search *s, int view)
{
    int rc = 0;

    if (s->done[view])
        return 0;
    for (int i = 0; i < s->n_path; i++)
        if (s->path[i] == view)
            return report_cycle(s, i);
    s->path[s->n_path++] = view;
    struct sql_tables reads = sql_tables_read(bytes_str(s->views[view].sql), NULL, NULL, s->arena);
    reads.is_all = false; // SQLite's syntax error says more than a cycle would
    for (int i = 0; i < s->n && rc == 0; i++)
        rc = sql_tables_include(&reads, s->views[i].name) ? visit(s, i) : 0;
    if (rc < 0)
        return rc;
    s->n_path--;
    s->done[view] = true;
    s->order[s->n_ordered++] = view;
    return 0;
}

int view_order(const struct view_source *views, int n, struct arena *a, int *order, struct err *e)
{
    struct search s = {.views = views,
                       .n = n,
                       .arena = a,
                       .path = arena_zalloc(a, (size_t)(n + 1) * sizeof(int)),
                       .done = arena_zalloc(a, (size_t)n + 1),
                       .e = e};
    int rc = 0;

    s.order = order;
    for (int i = 0; i < n && rc == 0; i++)
        rc = visit(&s, i);
    return rc;
}
