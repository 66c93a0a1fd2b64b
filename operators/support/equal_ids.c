// SPDX-License-Identifier: Apache-2.0
#include "operators/support/equal_ids.h"

#include "runtime/plan/effects/effects.h"
#include "runtime/plan/plan_passes.h"

#define PATHS_MAX 64 // nested diamonds double the paths; the others are not compared

// A way on which a value reaches a merge unchanged.
struct value_path {
    struct plan_input maker; // where the value has been made
    int sort;                // the last sort that it has passed since, or -1
    const struct filter *filters;
};

// A filter on a path, with the output that the path takes.
struct filter {
    struct plan_input at;
    const struct filter *next;
};

struct value_paths {
    struct value_path all[PATHS_MAX];
    int n;
};

// Adds each path that continues `path` upstream from its present maker.
static void add_paths(struct plan *p, struct value_path path, struct value_paths *paths)
{
    const struct plan_node *n = &p->nodes[path.maker.node];

    if (paths->n == PATHS_MAX)
        return;
    if (n->n_inputs == 0 || !plan_node_has(n, TRAIT_SAME_VALUE)) {
        paths->all[paths->n++] = path;
        return;
    }
    if (path.sort < 0 && plan_node_sorts(n))
        path.sort = path.maker.node;
    if (n->effects->of.deletions == DELETIONS_FILTERED) {
        struct filter *f = arena_alloc(&p->arena, sizeof *f);

        *f = (struct filter){path.maker, path.filters};
        path.filters = f;
    }
    for (int i = 0; i < n->n_inputs; i++) {
        path.maker = n->inputs[i];
        add_paths(p, path, paths);
    }
}

static bool same_output(struct plan_input a, struct plan_input b)
{
    return a.node == b.node && a.port == b.port;
}

// Returns whether path `a` has a filter that `b` lacks.
static bool has_own_filter(const struct value_path *a, const struct value_path *b)
{
    for (const struct filter *f = a->filters; f != NULL; f = f->next) {
        const struct filter *shared = b->filters;

        while (shared != NULL && !same_output(shared->at, f->at))
            shared = shared->next;
        if (shared == NULL)
            return true;
    }
    return false;
}

static bool merges_sorted_copy(struct plan *p, int merge)
{
    struct value_paths paths = {.n = 0};

    add_paths(p, (struct value_path){.maker = {merge, OUT_MAIN}, .sort = -1}, &paths);
    for (const struct value_path *a = paths.all; a < paths.all + paths.n; a++)
        for (const struct value_path *b = paths.all; b < a; b++)
            if (same_output(a->maker, b->maker) && a->sort != b->sort &&
                !(has_own_filter(a, b) && has_own_filter(b, a)))
                return true;
    return false;
}

void lint_equal_ids(struct plan *p, const struct plan_node *n)
{
    int last = (int)(n - p->nodes);
    bool *feeds = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *feeds);

    feeds[last] = true;
    for (int i = last; i >= 0; i--) { // a node's inputs precede it
        const struct plan_node *m = &p->nodes[i];
        bool merges = plan_node_has(m, TRAIT_MERGES);

        if (!feeds[i] || m->kind == NODE_AGGREGATE || m->kind == NODE_CHANGES)
            continue;
        if (merges && merges_sorted_copy(p, i)) {
            plan_warn(
                p, CODE("merged-ids-equal"), n->line,
                "in %s: line %d merges a record with its sorted copy. Both can get one id, and the "
                "receiver then discards the second: set a field that tells them apart",
                n->word->name, m->line);
            return;
        }
        for (int k = 0; k < m->n_inputs && (merges || m->n_inputs == 1); k++)
            feeds[m->inputs[k].node] = true;
    }
}
