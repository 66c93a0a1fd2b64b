// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/sinks/plan_sink_keys.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

// A canonical description of how a key is computed.
struct key_text {
    struct buf out;
    struct arena arena;
    bool *is_described; // by node, since the branches of a merge can meet again
};

// Describes the operators that compute fields, back to the stored rows.
static enum search_step add_computation(const struct plan *p, struct plan_edge edge, void *arg)
{
    struct key_text *k = arg;

    (void)p;
    if (edge.from->kind == NODE_CHANGES || edge.from->kind == NODE_SOURCE)
        return SEARCH_SKIP;
    if (!(edge.from->traits.flags & TRAIT_SAME_VALUE))
        buf_append_be64(&k->out, edge.from->own);
    return SEARCH_CONTINUE;
}

// Describes an expression of the node, and returns whether it may read the record's key.
static bool add_expr(struct key_text *k, const struct plan *p, const struct plan_node *n,
                     const struct plan_expr *x)
{
    struct field_use use = {.expr = x};

    if (plan_expr_is_key(x))
        return true;
    if (x->compiled != NULL)
        expr_normalised(x->compiled, &k->out);
    else if (x->fn != NULL)
        buf_append_be64(&k->out, n->own);
    for (const struct lineage_origin *o = lineage_of_use(p, n, &use, &k->arena); o != NULL;
         o = o->next) {
        buf_printf(&k->out, "<%.*s;", BYTES_FMT(o->field));
        if (o->derivation != DERIVED_COPY)
            (void)plan_search_upstream(p, n, add_computation, k);
    }
    return lineage_has_key(p, n, &use, &k->arena);
}

static void add_primary_key(struct key_text *k, const struct plan_table *t)
{
    for (int i = 0; i < t->n_key; i++)
        buf_printf(&k->out, "%d=%s;", i, t->key[i].name);
    for (size_t i = 0; t->select == NULL && t->row != NULL && i < t->row->n_fields; i++) {
        int position = plan_column_key_position(t, t->row->fields[i].name);

        if (position >= 0)
            buf_printf(&k->out, "%d=%.*s;", position, BYTES_FMT(t->row->fields[i].name));
    }
}

static void note_rekeying(void *rekeys, const struct fn_facts *f)
{
    *(bool *)rekeys = *(bool *)rekeys || f->sets_key != FACT_NO;
}

static enum search_step add_node(const struct plan *p, struct plan_edge edge, void *arg)
{
    struct plan_node *n = &p->nodes[edge.from - p->nodes];
    struct key_text *k = arg;
    bool reads_key = false, rekeys = false;

    if (k->is_described[n - p->nodes])
        return SEARCH_SKIP;
    k->is_described[n - p->nodes] = true;
    if (n->kind == NODE_BY) {
        for (int i = 0; i < n->by.n; i++)
            reads_key = add_expr(k, p, n, &n->by.parts[i].expr) || reads_key;
        return reads_key ? SEARCH_CONTINUE : SEARCH_SKIP;
    }
    if (n->kind == NODE_CHANGES && n->changes.name != NULL) {
        add_primary_key(k, &p->tables[n->changes.table]);
        return SEARCH_SKIP;
    }
    if (n->kind == NODE_SOURCE) {
        buf_printf(&k->out, "%s;", n->source.topic);
        if (n->source.key.compiled != NULL)
            expr_normalised(n->source.key.compiled, &k->out);
    }
    if (n->effects->of.key == KEY_BY_FUNCTION)
        fn_facts_of_node(n, note_rekeying, &rekeys);
    if (rekeys)
        buf_append_be64(&k->out, n->own);
    return SEARCH_CONTINUE;
}

// Returns a hash of the node's key, or 0 unless it sends rows to the sink.
static uint64_t key_of(const struct plan *p, const struct plan_node *n, const char *sink)
{
    const struct plan_http *h = plan_node_http(n);
    struct key_text k = {0};

    if (h == NULL || strcmp(h->sink.name, sink) != 0 || !plan_sink_follows_rows(p, n))
        return 0;
    k.is_described = arena_zalloc(&k.arena, (size_t)p->n_nodes * sizeof *k.is_described);
    if (!h->has_key || add_expr(&k, p, n, &h->key))
        (void)plan_search_upstream(p, n, add_node, &k);

    uint64_t hash = bytes_hash(buf_bytes(&k.out), 0) | 1;
    buf_deinit(&k.out);
    arena_deinit(&k.arena);
    return hash;
}

bool plan_sink_keys_differ(const struct plan *before, const struct plan *after, const char *sink)
{
    for (int i = 0; i < before->n_nodes; i++) {
        uint64_t old = key_of(before, &before->nodes[i], sink);
        bool has_rows = false, is_kept = false;

        for (int k = 0; k < after->n_nodes && old != 0; k++) {
            uint64_t key = key_of(after, &after->nodes[k], sink);

            has_rows = has_rows || key != 0;
            is_kept = is_kept || key == old;
        }
        if (has_rows && !is_kept)
            return true;
    }
    return false;
}
