// SPDX-License-Identifier: Apache-2.0
//
// Describes how a plan is partitioned, for `leat check`, `leat explain` and the server's log.
#include "runtime/plan/plan_shard.h"

#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/record/json_put.h"

static bool has_setting(const struct plan_node *n, const char *name)
{
    const struct setting *s = settings_find(n->word->settings, name);

    return s != NULL && s->value.size > 0 && setting_is_given(s, plan_node_settings(n));
}

// Returns whether the node waits for the watermark, finds late records, or lets state expire.
static bool uses_watermark(const struct plan_node *n)
{
    return n->traits.waits != NULL || has_setting(n, "ttl") || has_setting(n, "within") ||
           (n->n_inputs > 1 && plan_node_has(n, TRAIT_COUNTS_LATE));
}

// Appends the operators and tables whose timing follows the watermark, separated by commas.
static void list_watermark_users(const struct plan *p, struct buf *out)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (uses_watermark(n))
            buf_printf(out, "%s%s (line %d)", out->n > 0 ? ", " : "", plan_node_word(n), n->line);
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        if (t->ttl != NULL || t->history != NULL)
            buf_printf(out, "%sthe %s of table %s", out->n > 0 ? ", " : "",
                       t->ttl != NULL ? "ttl" : "history", t->name);
}

// Appends a sentence about the operators that follow the shard's own watermark, if there are any.
static void describe_watermarks(const struct plan *p, struct buf *out)
{
    struct buf users = BUF_EMPTY;

    list_watermark_users(p, &users);
    if (users.n > 0)
        buf_printf(out,
                   "each shard has its own watermark, for %s: a record beyond `disorder` may be "
                   "late only with shards, and a shard without new records closes windows and "
                   "expires state only by `idle`",
                   buf_cstr(&users));
    buf_deinit(&users);
}

static const char *table_placement(const struct plan *p, const struct plan_table *t)
{
    if (t->broadcast)
        return "whole";
    if (t->select != NULL)
        return "per shard";
    if (plan_table_is_by_partition(p, t))
        return "by partition";
    return t->by_key ? "promised" : "by key";
}

void plan_shard_explain(const struct plan *p, struct buf *out)
{
    struct buf users = BUF_EMPTY;

    buf_printf(out, "%d shards, keys hashed with %s\n", p->shard.count, plan_partitioner_name(p));
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && n->source.broadcast)
            buf_printf(out, "  topic %s: every shard reads all of it\n", n->source.topic);
        else if (n->kind == NODE_SOURCE)
            buf_printf(out, "  topic %s: split by %s; its partitions must be a multiple of %d\n",
                       n->source.topic, n->source.has_key ? n->source.key.text : "its key",
                       p->shard.count);
    }
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        if (t->broadcast)
            buf_printf(out, "  %s %s: every shard has all rows\n",
                       t->select != NULL ? "view" : "table", t->name);
        else if (t->select != NULL)
            buf_printf(out, "  view %s: each shard computes it from its own rows\n", t->name);
        else if (plan_table_is_by_partition(p, t))
            buf_printf(out, "  table %s: split by partition; a merge must add up the parts\n",
                       t->name);
        else
            buf_printf(out, "  table %s: split by key%s\n", t->name,
                       t->by_key ? ", as promised by shards = \"by key\" (not checked)" : "");
    }
    list_watermark_users(p, &users);
    if (users.n > 0)
        buf_printf(out, "  a watermark per shard, for %s\n", buf_cstr(&users));
    buf_deinit(&users);
}

void plan_shard_json(const struct plan *p, struct buf *out)
{
    struct buf note = BUF_EMPTY;

    json_put_open(out, "sharding", '{');
    json_put_open(out, "topics", '{');
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE)
            json_put_text(out, n->source.topic, n->source.broadcast ? "whole" : "by key");
    json_put_close(out, '}');
    json_put_open(out, "tables", '{');
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        json_put_text(out, t->name, table_placement(p, t));
    json_put_close(out, '}');
    describe_watermarks(p, &note);
    json_put_text(out, "note", note.n > 0 ? buf_cstr(&note) : NULL);
    json_put_close(out, '}');
    buf_deinit(&note);
}
