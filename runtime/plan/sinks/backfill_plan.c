// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/sinks/backfill_plan.h"

#include <string.h>

#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/lint/plan_lint_changes.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/sinks/plan_sinks.h"

static bool writes(const struct plan_node *n, const char *sink)
{
    return plan_node_sink(n) != NULL && strcmp(plan_node_sink(n)->name, sink) == 0;
}

static bool *new_flags(const struct plan *p, struct arena *a)
{
    return arena_zalloc(a, (size_t)p->n_nodes + 1);
}

static struct backfill_source source_of(const struct plan *p, const struct plan_node *changes)
{
    int table = changes->changes.table, node = table < 0 ? changes->inputs[0].node : -1;

    return (struct backfill_source){.name = table < 0 ? p->nodes[node].id : p->tables[table].name,
                                    .table = table,
                                    .aggregate = node};
}

// Adds the part of `path` that follows the node `changes`.
static void add_path(struct backfill_plan *b, const struct plan *p, int changes, const bool *path,
                     struct arena *a)
{
    struct backfill_source found = source_of(p, &p->nodes[changes]), *s = b->sources;

    while (s < b->sources + b->n && (s->table != found.table || s->aggregate != found.aggregate))
        s++;
    if (s == b->sources + b->n) {
        found.nodes = new_flags(p, a);
        b->sources[b->n++] = found;
    }
    s->nodes[changes] = true;
    for (int i = changes; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (path[i] && n->kind != NODE_CHANGES && n->kind != NODE_AGGREGATE)
            s->nodes[i] = true;
    }
    if (s->aggregate >= 0)
        s->nodes[s->aggregate] = true;
    // The stored order of a view's rows can differ between two databases.
    if (s->table >= 0 && p->tables[s->table].select != NULL)
        b->shape += (uint64_t)p->version;
    b->shape = bytes_hash(bytes_str(s->name), b->shape);
}

static bool copies_key_part(struct plan *p, const struct plan_node *n, const struct plan_expr *x,
                            const struct plan_node *changes, int part)
{
    if (plan_expr_is_key(x))
        return true;

    struct field_use use = {.expr = x};
    const struct lineage_origin *from = lineage_of_use(p, n, &use, &p->arena);
    return from != NULL && from->next == NULL && from->derivation == DERIVED_COPY &&
           !bytes_is_null(from->field) && changes_key_position(p, changes, from->field) == part;
}

// Tests whether the requests of two rows may have the same path or, without one, the same key.
static bool may_share_address(const struct plan *p, const struct plan_node *n,
                              const struct plan_node *changes, const bool *path)
{
    const struct plan_http *h = plan_node_http(n);
    struct plan own = *p; // the analysis allocates in the plan, which other threads read
    bool has_key = true;

    arena_init(&own.arena);
    own.tables = arena_alloc(&own.arena, ((size_t)p->n_tables + 1) * sizeof *p->tables);
    for (int i = 0; i < p->n_tables; i++)
        own.tables[i] = p->tables[i];
    for (int i = 0; i < p->n_nodes; i++)
        has_key = has_key && !(path[i] && p->nodes[i].kind == NODE_BY);
    for (int part = 0; has_key && part < changes_key_parts(&own, changes); part++) {
        has_key = h->n_parameters == 0 &&
                  (!h->has_key || copies_key_part(&own, n, &h->key, changes, part));
        for (int i = 0; i < h->n_parameters && !has_key; i++)
            has_key = copies_key_part(&own, n, &h->parameters[i].expr, changes, part);
    }
    arena_deinit(&own.arena);
    return !has_key;
}

static int refuse(const struct backfill_plan *b, const struct plan *p, const char *sink,
                  struct err *e)
{
    if (b->left_out != NULL)
        return err_set(e, LEAT_EINVAL,
                       "sink %s cannot be backfilled: %s. Write the rows to send :into a table, or "
                       "select them in a materialized view, and feed the sink from its changes()",
                       sink, b->left_out);
    return err_set(e, LEAT_EINVAL,
                   "job %s writes only mirrors to sink %s, and a mirror gets all rows by itself",
                   p->job, sink);
}

int backfill_plan_find(struct backfill_plan *out, const struct plan *p, const char *sink,
                       const char *table, struct arena *a, struct err *e)
{
    const char *other = NULL;

    *out = (struct backfill_plan){
        .sources = arena_alloc(a, ((size_t)p->n_nodes + 1) * sizeof *out->sources),
        .shares_address = new_flags(p, a)};
    for (int i = 0; i < p->n_nodes; i++) {
        if (!writes(&p->nodes[i], sink))
            continue;
        bool *path = new_flags(p, a);
        uint64_t shape = 0;
        const char *why = plan_path_of_rows(p, i, path, &shape);

        if (why != NULL)
            out->left_out = arena_printf(a, "the output on line %d gets no rows, because %s",
                                         p->nodes[i].line, why);
        for (int k = 0; k < i; k++) {
            if (!path[k] || p->nodes[k].kind != NODE_CHANGES)
                continue;
            other = source_of(p, &p->nodes[k]).name;
            if (table != NULL && strcmp(table, other) != 0)
                continue;
            out->shape += shape;
            out->has_business_id = out->has_business_id || plan_node_has_business_id(&p->nodes[i]);
            add_path(out, p, k, path, a);
            if (plan_node_http(&p->nodes[i]) != NULL &&
                may_share_address(p, &p->nodes[i], &p->nodes[k], path))
                out->shares_address[i] = true;
        }
    }
    if (out->n == 0 && other != NULL)
        return err_set(e, LEAT_EINVAL, "sink %s can get the rows of %s, but not those of %s", sink,
                       other, table);
    return out->n > 0 ? 0 : refuse(out, p, sink, e);
}

// --- advice ---

// Tests whether the source of that name feeds the destination of `output`, which is of any plan.
static bool feeds(const struct plan *p, const char *source, const struct plan_node *output,
                  struct arena *a)
{
    const struct postgres_target *append = plan_postgres_append(output);
    const char *sink = plan_node_sink(output)->name;
    struct backfill_plan b;

    if (backfill_plan_find(&b, p, sink, source, a, &(struct err){0}) != 0)
        return false;
    for (int i = 0; i < p->n_nodes && append != NULL; i++) {
        const struct postgres_target *t = plan_postgres_append(&p->nodes[i]);

        if (b.sources[0].nodes[i] && t != NULL && strcmp(t->table, append->table) == 0)
            return true;
    }
    return append == NULL;
}

static bool lacks_rows(const struct plan *before, const struct plan *after,
                       const struct backfill_source *s, struct arena *a)
{
    for (int i = 0; i < after->n_nodes; i++)
        if (s->nodes[i] && plan_node_sink(&after->nodes[i]) != NULL &&
            !feeds(before, s->name, &after->nodes[i], a))
            return true;
    return false;
}

void backfill_plan_advise(const struct plan *before, const struct plan *after, bool in_place,
                          struct buf *out)
{
    struct keyed_change change;
    struct arena a = {0};

    keyed_change_find(&change, before, after, in_place);
    for (const struct plan_node *n = NULL; (n = plan_next_sink(after, n)) != NULL;) {
        const char *sink = plan_node_sink(n)->name;
        struct backfill_plan b;

        if (keyed_change_covers(&change, after, false, sink) ||
            backfill_plan_find(&b, after, sink, NULL, &a, &(struct err){0}) != 0)
            continue;
        for (const struct backfill_source *s = b.sources; s < b.sources + b.n; s++) {
            bool is_new = in_place && s->table >= 0 && plan_table_find(before, s->name) < 0;
            bool is_handed_over = !in_place && !change.corrects && s->table >= 0 &&
                                  after->tables[s->table].select != NULL;

            if (!is_new && !is_handed_over && lacks_rows(before, after, s, &a))
                buf_printf(out,
                           "%ssink %s does not get the existing rows of %s: `leat outbox backfill "
                           "%s %s --table %s` sends them",
                           out->n > 0 ? "; " : "", sink, s->name, after->job, sink,
                           s->table >= 0 ? s->name : arena_printf(&a, "'%s'", s->name));
        }
    }
    keyed_change_deinit(&change);
    arena_deinit(&a);
}
