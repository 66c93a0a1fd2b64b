// SPDX-License-Identifier: Apache-2.0
//
// Co-partitioning analysis: decides whether a plan gives the same results when each shard
// reads only its own partitions. It runs only for a job with shards, in three passes:
//
//   sources    a changelog that only fills tables and sinks is broadcast: every shard reads all of
//              it, and the first shard delivers to the sinks
//   operators  state must be grouped by the partition key or by $partition (plan_key_flow.h)
//   tables     a table that partitioned records use needs the job's promise, shards = "by key"
//
// Each shard computes a materialized view from its own rows, as it does a plain view. So only
// queries may read one, because only they can merge the shards' rows.
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

#include "runtime/base/failpoint.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/lint/plan_lint_shard_rows.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

#define REPUBLISH                                                                                  \
    "republish the records under that key with a job that has no shards, and shard a job that "    \
    "reads the new topic"

struct analysis {
    struct plan *plan;
    bool *uses_db;  // by node: one of its functions names ctx.db
    bool **reaches; // by source and node: the source's records, or their row changes, get there
    struct key_flow_step *steps;      // by node: the flow of the topic's key
    struct key_flow_step *partitions; // by node: the flow of the partition's number
};

static bool is_source(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE;
}

static bool is_table_changes(const struct plan_node *n)
{
    return n->kind == NODE_CHANGES && n->changes.name != NULL;
}

// --- sources ---

static int check_sources(const struct plan *p, struct err *e)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_EVERY)
            return plan_reject(p, n->line, e,
                               "in every: a job with shards cannot have a clock, since each shard "
                               "would emit every tick: move it to a job without shards");
        if (is_source(n) && (n->source.outbox.table != NULL || n->source.postgres.address != NULL))
            return plan_reject(p, n->line, e,
                               "in %s: a job with shards reads only topics, since a database table "
                               "has no partitions: publish %s to a topic with a job that has no "
                               "shards",
                               n->source.outbox.table != NULL ? "from.outbox" : "from.table",
                               n->source.topic);
    }
    return 0;
}

struct view_reader {
    const char *view;
    bool is_found;
};

static void note_view_read(void *arg, const struct fn_facts *facts)
{
    struct view_reader *r = arg;

    r->is_found |= name_set_has(&facts->tables_read, bytes_str(r->view));
}

// ctx.db:sql may read any table, so it does not count. What it finds in a view is covered by the
// job's promise, as with a plain view.
static bool reads_view(const struct plan *p, struct plan_node *n, int view)
{
    struct view_reader r = {p->tables[view].name,
                            plan_node_uses(n, view, TABLE_LOOKUP | TABLE_AS_OF | TABLE_WATCH)};

    fn_facts_of_node(n, note_view_read, &r);
    return r.is_found;
}

static int check_view_readers(const struct plan *p, struct err *e)
{
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (int t = 0; t < p->n_tables; t++)
            if (p->tables[t].select != NULL && reads_view(p, n, t))
                return plan_reject(p, n->line, e,
                                   "in %s: with shards, only queries can read the materialized "
                                   "view %s, because each shard computes it from its own rows. "
                                   "Read the view's tables here, or run the job without shards",
                                   plan_node_word(n), p->tables[t].name);
    return 0;
}

// The inputs of a table's changes() include every Lua function. Only those that name ctx.db count.
static bool *find_reach(const struct analysis *a, int source)
{
    struct plan *p = a->plan;
    bool *reached = arena_zalloc(&p->arena, (size_t)p->n_nodes * sizeof *reached);

    reached[source] = true;
    for (int i = source + 1; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        for (int k = 0; k < n->n_inputs; k++) {
            int from = n->inputs[k].node;

            if (reached[from] && (!is_table_changes(n) || a->uses_db[from] ||
                                  plan_node_writes(&p->nodes[from], n->changes.table)))
                reached[i] = true;
        }
    }
    return reached;
}

// Returns the first partitioned source whose records reach the node, or NULL.
static struct plan_node *partitioned_source(const struct analysis *a, int node)
{
    struct plan *p = a->plan;

    for (int i = 0; i <= node; i++)
        if (is_source(&p->nodes[i]) && !p->nodes[i].source.broadcast && a->reaches[i][node])
            return &p->nodes[i];
    return NULL;
}

// Returns whether operators write the table, and all of them with broadcast records.
static bool is_broadcast_table(const struct analysis *a, int table)
{
    bool written = false;

    for (int i = 0; i < a->plan->n_nodes; i++) {
        if (!plan_node_writes(&a->plan->nodes[i], table))
            continue;
        if (partitioned_source(a, i) != NULL)
            return false;
        written = true;
    }
    return written;
}

// Returns whether every shard can run the node on all records, and get the same rows.
static bool can_run_everywhere(const struct analysis *a, int node)
{
    const struct plan_node *n = &a->plan->nodes[node];

    if (n->kind == NODE_TO || a->uses_db[node] || partitioned_source(a, node) != NULL)
        return false;
    for (int t = 0; t < a->plan->n_tables; t++)
        if (plan_node_uses(n, t, TABLE_STORE | TABLE_LOOKUP | TABLE_AS_OF) &&
            !is_broadcast_table(a, t))
            return false;
    return true;
}

static bool is_broadcast_view(const struct analysis *a, const struct plan_table *view)
{
    for (int i = 0; i < view->n_sources; i++)
        if (!is_broadcast_table(a, plan_table_find(a->plan, view->sources[i])))
            return false;
    return true;
}

// Assumes that all changelogs are broadcast, and takes that back until nothing changes.
static void find_broadcast(const struct analysis *a)
{
    struct plan *p = a->plan;

    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (is_source(n))
            n->source.broadcast = n->source.changelog;
    for (bool changed = true; changed;) {
        changed = false;
        for (int s = 0; s < p->n_nodes; s++) {
            struct plan_source *source = &p->nodes[s].source;

            for (int i = s; is_source(&p->nodes[s]) && source->broadcast && i < p->n_nodes; i++)
                if (a->reaches[s][i] && !can_run_everywhere(a, i)) {
                    source->broadcast = false;
                    changed = true;
                }
        }
    }
    for (int t = 0; t < p->n_tables; t++)
        p->tables[t].broadcast = p->tables[t].select != NULL ? is_broadcast_view(a, &p->tables[t])
                                                             : is_broadcast_table(a, t);
}

static void warn_of_broadcast_writes(struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (int t = 0; t < p->n_tables; t++)
            if (p->tables[t].broadcast && plan_node_uses(n, t, TABLE_FN_WRITE))
                plan_warn(
                    p, CODE("shard-copy-written"), n->line,
                    "in %s: with shards, a record is parked if its function writes table %s, "
                    "because a changelog fills a copy of it in every shard. Write to another table",
                    plan_node_word(n), p->tables[t].name);
}

static enum search_step step_to_source(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    if (is_table_changes(edge.to) && !plan_node_writes(edge.from, edge.to->changes.table))
        return SEARCH_SKIP;
    return is_source(edge.from) ? SEARCH_FOUND : SEARCH_CONTINUE;
}

// Returns any source whose records reach the node other than through ctx.db, or NULL.
static const struct plan_node *any_source(const struct plan *p, const struct plan_node *n)
{
    return is_source(n) ? n : plan_search_upstream(p, n, step_to_source, NULL);
}

// One source decides, because broadcast records never meet partitioned ones.
bool plan_is_broadcast_node(const struct plan *p, const struct plan_node *n)
{
    const struct plan_node *source = any_source(p, n);

    return source != NULL && source->source.broadcast;
}

bool plan_table_is_by_partition(const struct plan *p, const struct plan_table *t)
{
    const struct key_flow *f =
        t->aggregate >= 0 && t->aggregate < p->n_nodes ? p->nodes[t->aggregate].key_flow : NULL;

    return f != NULL && f->is_by_partition;
}

// Marks the sources of a node that is only right if related records have the same key.
static void require_keys(const struct analysis *a, int node)
{
    for (int i = 0; i <= node; i++)
        if (is_source(&a->plan->nodes[i]) && a->reaches[i][node])
            a->plan->nodes[i].source.needs_key = true;
}

// Producers hash a key's schema id along with its value, so equal keys can be in several shards.
static int check_key_schemas(const struct analysis *a, int node, struct err *e)
{
    const struct plan *p = a->plan;

    for (int i = 0; i <= node; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (is_source(n) && a->reaches[i][node] && n->source.key_schema.subject != NULL)
            return plan_reject(p, n->line, e,
                               "in from: with shards, %s on line %d needs plain keys. The keys of "
                               "%s have a schema id, which producers hash too, so a new schema "
                               "would move them to other shards: republish the records under a "
                               "string key with a job that has no shards",
                               plan_node_word(&p->nodes[node]), p->nodes[node].line,
                               n->source.topic);
    }
    return 0;
}

// --- operators ---

static struct key_flow flow_of(const struct key_flow_step *steps, const struct plan_input *in)
{
    const struct key_flow_step *from = &steps[in->node];

    return in->port == OUT_LATE ? from->in : from->out;
}

static struct key_flow flow_into(const struct analysis *a, const struct key_flow_step *steps,
                                 const struct plan_node *n)
{
    struct key_flow f = {.part = is_source(n) ? 0 : -1};

    if (is_source(n) && steps == a->partitions)
        return (struct key_flow){.part = -1, .has_partition = true};
    if (is_source(n) && n->source.has_key)
        key_flow_add(&f, key_flow_text(a->plan, &n->source.key));
    if (is_source(n) || is_table_changes(n))
        return f;
    f = flow_of(steps, &n->inputs[0]);
    for (int i = 1; i < n->n_inputs; i++) {
        struct key_flow other = flow_of(steps, &n->inputs[i]);

        if (plan_node_has(n, TRAIT_MERGES))
            key_flow_intersect(&f, &other);
        else if (f.part != other.part) // a join keeps the fields of its left side
            f.part = -1;
    }
    return f;
}

// A job whose code does not name the option has always loaded, so it only gets a warning.
static void note_rekeying(void *arg, struct fn *f)
{
    const struct fn_facts *facts = fn_facts(f);

    if (fact_may(facts->sets_key) && name_set_may_have(&facts->constants, BYTES_LIT("key")))
        ((struct key_flow *)arg)->part = -1;
}

static void note_possible_key(void *found, struct fn *f)
{
    if (fact_may(fn_facts(f)->sets_key))
        *(bool *)found = true;
}

static void warn_of_possible_keys(struct plan *p, int user)
{
    for (int i = 0; i < user; i++) {
        bool found = false;

        plan_node_fns(&p->nodes[i], note_possible_key, &found);
        if (found && plan_reaches(p, i, user))
            plan_warn(p, CODE("shard-key-differs"), p->nodes[i].line,
                      "in %s: with shards, %s on line %d needs the key of the input topic, but the "
                      "options of ctx:emit may set another, whose records would then be spread "
                      "over the shards. Call ctx:emit without options",
                      plan_node_word(&p->nodes[i]), plan_node_word(&p->nodes[user]),
                      p->nodes[user].line)
                ->is_extension = true;
    }
}

static void follow_aggregate(struct key_flow_step *s)
{
    const struct plan_node *n = s->node;

    s->has_keyed_state = true;
    if (n->aggregate.window.kind == WINDOW_LAST) {
        s->out = s->in;
        for (int i = 0; i < n->aggregate.n; i++)
            key_flow_assign(s, n->aggregate.aggs[i].name, NULL);
        return;
    }

    const char **names = plan_key_fields(n, &s->plan->arena);
    if (s->in.part >= 0 && key_flow_is_identifier(bytes_str(names[s->in.part])))
        key_flow_add(&s->out, names[s->in.part]);
}

static void follow_key(const struct analysis *a, struct key_flow_step *steps, int node)
{
    struct plan_node *n = &a->plan->nodes[node];
    struct key_flow_step *s = &steps[node];

    *s = (struct key_flow_step){.plan = a->plan, .node = n, .in = flow_into(a, steps, n)};
    s->out = s->in;
    s->has_keyed_state = n->kind == NODE_OTHER && n->word->shape != NULL;
    // Without a hook, nothing is known of the fields that an operator adds or replaces.
    if (!plan_node_has(n, TRAIT_SAME_VALUE) && !is_source(n) && n->kind != NODE_CHANGES &&
        (!plan_node_has(n, TRAIT_KEEPS_FIELDS) || n->word->shard == NULL))
        s->out.n_fields = 0;
    plan_node_fns(n, note_rekeying, &s->out);
    if (n->kind == NODE_BY)
        s->out.part = key_flow_find(s, n->by.parts, n->by.n);
    if (n->kind == NODE_AGGREGATE)
        follow_aggregate(s);
    if (n->word->shard != NULL)
        n->word->shard(s);
    // Windows, timers and joins of streams emit records that were not read from a partition.
    s->out.has_partition &=
        is_source(n) || plan_node_has(n, TRAIT_IMMEDIATE | TRAIT_LOOKS_UP) || plan_node_sorts(n);
}

// Returns whether a `to` publishes under the source's key field, after a Lua function. The analysis
// cannot follow the field there, but few functions put another value into it.
static bool may_keep_key(struct plan *p, const struct plan_node *to)
{
    struct plan_node *n = &p->nodes[to->inputs[0].node];
    bool has_function = false;

    for (; n->n_inputs > 0; n = &p->nodes[n->inputs[0].node])
        has_function = has_function || plan_node_has_fn(n);
    return has_function && is_source(n) && n->source.has_key && to->to.key.compiled != NULL &&
           strcmp(key_flow_text(p, &n->source.key), key_flow_text(p, &to->to.key)) == 0;
}

// Returns whether a `to` publishes under another key than the one that chose the record's shard.
static bool replaces_key(const struct key_flow_step *s)
{
    const struct plan_node *n = s->node, *origin = n;

    while (origin->n_inputs > 0 && !is_table_changes(origin) && origin->kind != NODE_BY)
        origin = &s->plan->nodes[origin->inputs[0].node];
    // A table's changes have its primary key, which may well be the topic's key.
    if (is_table_changes(origin))
        return n->to.has_key &&
               !lineage_has_key(s->plan, n, &(struct field_use){.expr = &n->to.key, .table = -1},
                                &s->plan->arena);
    if (n->to.has_key)
        return !key_flow_is_key(s, &n->to.key) && !may_keep_key(s->plan, n);
    return s->in.part < 0 || (origin->kind == NODE_BY && origin->by.n > 1);
}

// Follows the key and the partition through the node, and sets its key_flow.
static void follow_both(const struct analysis *a, int node)
{
    struct plan_node *n = &a->plan->nodes[node];
    struct key_flow_step *s = &a->steps[node];

    follow_key(a, a->steps, node);
    follow_key(a, a->partitions, node);
    s->in.is_replaced = n->kind == NODE_TO && replaces_key(s);
    // A join by partition would miss the pairs from different partitions, with or without shards.
    s->in.is_by_partition = s->has_keyed_state && s->in.part < 0 &&
                            a->partitions[node].in.part >= 0 && !plan_is_stream_join(n);
    n->key_flow = &s->in;
}

// Returns the node after which the stream's key has no longer contained the partition key.
static const struct plan_node *where_key_is_lost(const struct analysis *a,
                                                 const struct plan_node *n)
{
    const struct plan *p = a->plan;

    for (int i = 0; i < n->n_inputs && !is_table_changes(n); i++) {
        const struct plan_node *from = &p->nodes[n->inputs[i].node];

        if (flow_of(a->steps, &n->inputs[i]).part >= 0)
            continue;
        if (from->kind == NODE_BY || a->steps[n->inputs[i].node].in.part >= 0)
            return from;
        return where_key_is_lost(a, from);
    }
    return n;
}

static int reject_by(const struct analysis *a, const struct plan_node *by,
                     const struct plan_node *user, struct err *e)
{
    struct plan *p = a->plan;
    const struct plan_source *s = &partitioned_source(a, (int)(by - p->nodes))->source;
    const struct key_flow *in = &a->steps[by - p->nodes].in;
    const char *first = by->by.parts[0].expr.text != NULL ? by->by.parts[0].expr.text : "FIELD";
    const char *advice, *parts = "";

    if (user->kind == NODE_AGGREGATE && user->aggregate.window.kind != WINDOW_SESSION &&
        user->aggregate.window.kind != WINDOW_LAST)
        parts = a->partitions[by - p->nodes].in.has_partition
                    ? ". Or add \"$partition\" to the key, and add up the parts in a query's merge"
                    : ". Or carry \"$partition\" here in a field, and add that to the key";
    if (in->n_fields > 0)
        advice = arena_printf(&p->arena, "Add \"%s\" to the key", in->fields[0]);
    else if (!s->has_key)
        advice = arena_printf(&p->arena,
                              "If a field is the records' key, declare it, as in from \"%s\" { key "
                              "= \"%s\" }, or add \"$key\" to the key",
                              s->topic, first);
    else
        advice = arena_printf(&p->arena, "The field \"%s\" is not known to be unchanged here%s",
                              s->key.text, in->part >= 0 ? "; write \"$key\" instead" : "");
    return plan_reject(p, by->line, e,
                       "in by: with shards, %s on line %d needs the key of topic %s among these "
                       "expressions. %s; to group by another key, " REPUBLISH "%s",
                       plan_node_word(user), user->line, s->topic, advice, parts);
}

static int reject_other_key(const struct analysis *a, const struct plan_node *user, struct err *e)
{
    const struct plan_node *lost = where_key_is_lost(a, user);
    const char *why = "its inputs have the topics' key in different parts of their keys";

    if (lost->kind == NODE_BY)
        return reject_by(a, lost, user, e);
    if (is_table_changes(lost))
        why = "a table's changes have the table's key";
    else if (lost->n_inputs == 1)
        why = "its function may set another key with ctx:emit";
    return plan_reject(a->plan, lost->line, e,
                       "in %s: with shards, %s on line %d needs the key of the input topic, but "
                       "%s. To group by another key, " REPUBLISH,
                       plan_node_word(lost), plan_node_word(user), user->line, why);
}

// Earlier releases have run such a job, so it is not refused as it is with `to`.
static void warn_of_moved_rows(const struct key_flow_step *s)
{
    const struct plan_node *n = s->node;

    if (plan_node_sink(n) == NULL || !n->retracts || plan_is_broadcast_node(s->plan, n))
        return;

    const struct plan_http *h = plan_node_http(n);
    bool moves = plan_sink_rekeys(s->plan, n) || (plan_sink_has_row_key(n) && h->n_parameters == 1);
    if (moves ? key_flow_is_key(s, &h->key) : s->in.part >= 0)
        return;
    plan_warn(s->plan, CODE("shard-key-differs"), n->line,
              "in %s: with shards, one shard may delete a key of sink %s for which another still "
              "has a row. Keep the topic's key, or send the rows from a job without shards",
              plan_node_word(n), plan_node_sink(n)->name)
        ->is_extension = true;
}

static int check_operator(const struct analysis *a, int node, struct err *e)
{
    const struct key_flow_step *s = &a->steps[node];
    const struct plan_node *n = s->node;
    // Such a `to` publishes a tombstone when the last row with an output key is gone.
    bool counts_rows = n->kind == NODE_TO && n->tracks_rows;

    warn_of_moved_rows(s);
    if (counts_rows && n->to.has_key && !key_flow_is_key(s, &n->to.key))
        return plan_reject(a->plan, n->line, e,
                           "in to: with shards, a changelog must keep its key, since one shard "
                           "would delete a key for which another still has a row: publish it "
                           "with a job that has no shards");
    bool needs_key = s->has_keyed_state || (counts_rows && !n->to.has_key);
    if (needs_key && s->in.part < 0 && !s->in.is_by_partition && !fail_switch("shard_any_key"))
        return reject_other_key(a, n, e);
    if (needs_key || counts_rows)
        warn_of_possible_keys(a->plan, node);
    if (s->foreign_key != NULL) {
        require_keys(a, node);
        plan_warn(a->plan, CODE("shard-key-differs"), n->line,
                  "in %s: with shards, %s is not known to contain the topic's key, so it finds "
                  "only what records with the same key have left in their shard",
                  plan_node_word(n), s->foreign_key);
    }
    // An operator that is stateless or only buffers records does not care where equal keys are.
    bool compares_keys =
        (s->has_keyed_state && !s->in.is_by_partition) || s->has_id_state || counts_rows;
    return compares_keys ? check_key_schemas(a, node, e) : 0;
}

// --- tables ---

// Returns whether the node reads or writes rows of the table that are not its own keyed state.
static bool touches(const struct analysis *a, int node, int table)
{
    const struct plan_node *n = &a->plan->nodes[node];
    const struct plan_table *t = &a->plan->tables[table];

    if (t->broadcast || t->select != NULL)
        return false;
    return a->uses_db[node] || (plan_node_writes(n, table) && t->aggregate < 0) ||
           plan_node_uses(n, table, TABLE_LOOKUP | TABLE_AS_OF);
}

// Returns a source that is no changelog and fills the table, if only `into` writes it; or NULL.
static const struct plan_node *filling_source(const struct analysis *a, int table)
{
    const struct plan *p = a->plan;
    const struct plan_node *found = NULL;

    for (int i = 0; i < p->n_nodes && p->tables[table].aggregate < 0; i++) {
        const struct plan_node *source = partitioned_source(a, i);

        if (!plan_node_uses(&p->nodes[i], table, TABLE_WRITES))
            continue;
        if (p->nodes[i].kind != NODE_INTO)
            return NULL;
        if (found == NULL && source != NULL && !source->source.changelog)
            found = source;
    }
    return found;
}

// Returns a node that looks up rows of the table for the records of another source, or NULL.
static const struct plan_node *other_reader(const struct analysis *a, int table,
                                            const struct plan_node *source)
{
    const struct plan *p = a->plan;

    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_uses(&p->nodes[i], table, TABLE_READS) && !a->reaches[source - p->nodes][i])
            return &p->nodes[i];
    return NULL;
}

static int reject_table(const struct analysis *a, int node, int table, struct err *e)
{
    struct plan *p = a->plan;
    const struct plan_node *n = &p->nodes[node];
    const struct plan_source *s = &partitioned_source(a, node)->source;
    const struct plan_node *filler = filling_source(a, table);
    const struct plan_node *reader = filler != NULL ? other_reader(a, table, filler) : NULL;
    const char *split = "";

    if (reader != NULL)
        return plan_reject(p, filler->line, e,
                           "in from: with shards, each shard would have only some rows of table "
                           "%s, which %s on line %d looks up. To give every shard all rows, write "
                           "from \"%s\" { changelog = true }, and use it only to fill tables",
                           p->tables[table].name, plan_node_word(reader), reader->line,
                           filler->source.topic);
    if (s->changelog)
        split = arena_printf(&p->arena,
                             " (changelog %s is split too, since it does more than fill tables "
                             "from which nothing is published)",
                             s->topic);
    return plan_reject(p, n->line, e,
                       "in %s: with shards, each shard has only the rows of table %s that its own "
                       "records wrote%s. If a record touches only rows of its own key, declare "
                       "that: job \"%s\" { shards = \"by key\" }",
                       plan_node_word(n), p->tables[table].name, split, p->job);
}

static int check_tables(const struct analysis *a, int node, struct err *e)
{
    struct plan *p = a->plan;
    bool any = false;

    for (int t = 0; t < p->n_tables; t++) {
        if (!touches(a, node, t))
            continue;
        if (!p->rows_by_key)
            return reject_table(a, node, t, e);
        p->tables[t].by_key = any = true;
    }
    if (!any)
        return 0;
    require_keys(a, node);
    return check_key_schemas(a, node, e);
}

int plan_pass_shards(struct plan *p, struct err *e)
{
    size_t n = (size_t)p->n_nodes;
    struct analysis a = {.plan = p,
                         .uses_db = arena_zalloc(&p->arena, n * sizeof *a.uses_db),
                         .reaches = arena_zalloc(&p->arena, n * sizeof *a.reaches),
                         .steps = arena_zalloc(&p->arena, n * sizeof *a.steps),
                         .partitions = arena_zalloc(&p->arena, n * sizeof *a.partitions)};
    int rc = check_sources(p, e);
    bool splits = false;

    if (rc == 0)
        rc = check_view_readers(p, e);
    if (rc != 0)
        return rc;
    for (int i = 0; i < p->n_nodes; i++)
        a.uses_db[i] = plan_node_names_db(p, i);
    for (int i = 0; i < p->n_nodes; i++)
        if (is_source(&p->nodes[i]))
            a.reaches[i] = find_reach(&a, i);
    find_broadcast(&a);
    warn_of_broadcast_writes(p);
    for (int i = 0; i < p->n_nodes && rc == 0; i++) {
        if (partitioned_source(&a, i) == NULL)
            continue;
        splits = true;
        follow_both(&a, i);
        rc = check_operator(&a, i, e);
        if (rc == 0)
            rc = check_tables(&a, i, e);
    }
    if (rc == 0)
        plan_lint_shard_rows(p);
    if (rc == 0 && !splits)
        plan_warn(p, CODE("shards-without-benefit"), p->nodes[0].line,
                  "in from: every shard reads all inputs, since they are changelogs that only fill "
                  "tables or sinks, so shards do not make this job faster or smaller")
            ->is_extension = plan_has_sinks(p);
    return rc;
}
