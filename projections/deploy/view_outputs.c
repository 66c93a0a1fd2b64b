// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/view_outputs.h"

#include <string.h>

#include "projections/jobfile_internal.h"
#include "runtime/db/db_query.h"
#include "runtime/record/json_get.h"

static const char *setting(const struct sketch_node *n, const char *name, struct arena *a)
{
    return json_get_text(&n->config, name, "", a);
}

static bool is_to(const struct sketch_node *n)
{
    return strcmp(n->kind, "to") == 0;
}

static bool is_changes_of(const struct sketch_node *n, const char *view, struct arena *a)
{
    return sketch_is_table_changes(n, a) && strcmp(setting(n, "table", a), view) == 0;
}

bool view_outputs_exist(const struct sketch *o, const char *view, struct arena *a)
{
    for (int i = 0; i < o->n_nodes; i++)
        if (is_changes_of(&o->nodes[i], view, a))
            return true;
    return false;
}

// Flags the changes() of the view and all nodes downstream.
static bool *readers_of(const struct sketch *o, const char *view, struct arena *a)
{
    bool *reads = arena_zalloc(a, (size_t)o->n_nodes + 1);

    for (int i = 0; i < o->n_nodes; i++) {
        reads[i] = is_changes_of(&o->nodes[i], view, a);
        for (int k = 0; k < o->nodes[i].n_inputs; k++)
            reads[i] = reads[i] || reads[o->nodes[i].inputs[k].node];
    }
    return reads;
}

// Tests whether one of the flagged nodes of `o` may be `n`: it has the same kind, and the same
// topic if it is a `to`. Ids are not compared, since a new changes() can renumber the others.
static bool is_among(const struct sketch *o, const bool *flags, const struct sketch_node *n,
                     struct arena *a)
{
    for (int i = 0; i < o->n_nodes; i++) {
        const struct sketch_node *other = &o->nodes[i];

        if (flags[i] && strcmp(other->kind, n->kind) == 0 &&
            (!is_to(n) || strcmp(setting(other, "topic", a), setting(n, "topic", a)) == 0))
            return true;
    }
    return false;
}

static bool is_last(const struct sketch *o, int node)
{
    for (int i = node + 1; i < o->n_nodes; i++)
        for (int k = 0; k < o->nodes[i].n_inputs; k++)
            if (o->nodes[i].inputs[k].node == node)
                return false;
    return true;
}

// Tests whether a repeated row can have an effect at a node. It has none on a topic that gets the
// changelog as it is.
static bool minds_repeats(const struct sketch *o, int node, const char *view, struct arena *a)
{
    const struct sketch_node *n = &o->nodes[node];

    if (is_to(n))
        return n->n_inputs != 1 || !is_changes_of(&o->nodes[n->inputs[0].node], view, a);
    return n->stateful || (is_last(o, node) && !is_changes_of(n, view, a));
}

bool view_outputs_need_rows(const struct sketch *was, const struct sketch *is, const char *view,
                            struct arena *a)
{
    const bool *did_read = readers_of(was, view, a), *reads = readers_of(is, view, a);
    bool has_new_topic = false;

    for (int i = 0; i < is->n_nodes; i++) {
        if (!reads[i])
            continue;
        if (!is_among(was, did_read, &is->nodes[i], a))
            has_new_topic = has_new_topic || is_to(&is->nodes[i]);
        else if (minds_repeats(is, i, view, a))
            return false;
    }
    return has_new_topic;
}

const char *view_outputs_explain(const struct sketch *was, const struct sketch *is, int node,
                                 struct arena *a)
{
    const char *text = NULL;

    for (const struct sketch_table *t = is->tables; t < is->tables + is->n_tables; t++) {
        if (t->select == NULL || !readers_of(is, t->name, a)[node])
            continue;
        if (view_outputs_need_rows(was, is, t->name, a))
            text = arena_printf(a, "is new, and gets all rows of view %s", t->name);
        else if (!is_among(was, readers_of(was, t->name, a), &is->nodes[node], a))
            return arena_printf(a,
                                "is new, but lacks the existing rows of view %s, because the other "
                                "readers of its changes would get them twice: to publish them, use "
                                "the changes of a new view that selects from it",
                                t->name);
    }
    return text;
}

const char *view_outputs_warning(struct db *db, bool is_planned, struct arena *a)
{
    struct buf text = BUF_EMPTY;
    struct err ignored = {0};
    const char *json = NULL;
    struct sketch o;

    if (db_query_text(db, "SELECT value FROM _leat_meta WHERE name = 'plan'", NULL, a, &json,
                      &ignored) != 1 ||
        sketch_read(&o, bytes_str(json), a, &ignored) != 0)
        return NULL;
    for (const struct sketch_table *t = o.tables; t < o.tables + o.n_tables; t++) {
        const bool *reads = t->select != NULL ? readers_of(&o, t->name, a) : NULL;

        for (int i = 0; reads != NULL && i < o.n_nodes; i++)
            if (reads[i] && is_to(&o.nodes[i]))
                buf_printf(&text, "%stopic %s %s differ from view %s", text.n > 0 ? ", " : "",
                           setting(&o.nodes[i], "topic", a), is_planned ? "could then" : "may now",
                           t->name);
    }
    if (text.n == 0)
        return NULL;
    buf_append_str(&text, ". To publish all rows again, change the topic of :to and reload the job "
                          "(docs/rules/views.md)");
    return arena_move_str(a, &text);
}

const char *view_outputs_warning_at(const char *path, bool is_planned, struct arena *a)
{
    struct db *db = NULL;

    if (file_open_made(path, &db, &(struct err){0}) != 0)
        return NULL;
    const char *text = view_outputs_warning(db, is_planned, a);
    db_close(db);
    return text;
}
