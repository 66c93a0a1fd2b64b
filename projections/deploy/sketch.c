// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/sketch.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/plan/fn_facts.h"
#include "runtime/record/json_get.h"

// --- members ---

static uint64_t hash_of(const struct value *object, const char *name, struct arena *a)
{
    const char *text = json_get_text(object, name, NULL, a);

    return text != NULL ? strtoull(text, NULL, 16) : 0;
}

// --- nodes ---

static int read_inputs(struct sketch_node *n, int before, struct arena *a, struct err *e)
{
    struct value list = json_get(&n->config, "inputs", a), pair, node, port;
    struct value_iter it;
    struct bytes none;
    int rc;

    n->inputs = arena_zalloc(a, (value_count(&list) + 1) * sizeof *n->inputs);
    value_iter_init(&it, &list, a);
    while ((rc = value_iter_next(&it, &none, &pair, e)) == 1) {
        if (value_element(&pair, 1, a, &node, e) != 0 ||
            value_element(&pair, 2, a, &port, e) != 0 || node.type != VALUE_INT ||
            port.type != VALUE_TEXT || node.i < 0 || node.i >= before)
            return err_set(e, LEAT_ECORRUPT, "operator %s has no readable inputs", n->id);
        n->inputs[n->n_inputs++] = (struct sketch_input){
            .node = (int)node.i, .port = (const char *)arena_copy(a, port.s).p};
    }
    return rc;
}

static bool has_actions(const struct value *config, struct arena *a)
{
    struct value list = json_get(config, "cases", a), one, actions;
    struct value_iter it;
    struct bytes none;
    bool has = false;

    value_iter_init(&it, &list, a);
    while (!has && value_iter_next(&it, &none, &one, NULL) == 1) {
        actions = json_get(&one, "actions", a);
        has = value_count(&actions) > 0;
    }
    return has;
}

static bool node_keeps(const struct sketch_node *n, struct arena *a)
{
    struct value writes = json_get(&n->config, "writes", a);

    return n->shape != 0 || value_truthy(&writes) || strcmp(n->kind, "into") == 0 ||
           (strcmp(n->kind, "match") == 0 && has_actions(&n->config, a));
}

static int read_node(struct sketch_node *n, int before, struct arena *a, struct err *e)
{
    int rc;

    n->id = json_get_text(&n->config, "id", NULL, a);
    n->kind = json_get_text(&n->config, "kind", NULL, a);
    if (n->id == NULL || n->kind == NULL)
        return err_set(e, LEAT_ECORRUPT, "an operator without a name");
    n->line = (int)json_get_int(&n->config, "line", 0, NULL);
    n->own = hash_of(&n->config, "own", a);
    n->fingerprint = hash_of(&n->config, "fingerprint", a);
    n->shape = hash_of(&n->config, "shape", a);
    rc = read_inputs(n, before, a, e);
    n->stateful = node_keeps(n, a);
    return rc;
}

static int read_nodes(struct sketch *o, struct arena *a, struct err *e)
{
    struct value list = json_get(&o->whole, "nodes", a);
    struct value_iter it;
    struct bytes none;
    int rc;

    o->nodes = arena_zalloc(a, (value_count(&list) + 1) * sizeof *o->nodes);
    value_iter_init(&it, &list, a);
    while ((rc = value_iter_next(&it, &none, &o->nodes[o->n_nodes].config, e)) == 1) {
        rc = read_node(&o->nodes[o->n_nodes], o->n_nodes, a, e);
        if (rc < 0)
            return rc;
        o->n_nodes++;
    }
    return rc;
}

bool sketch_retracts(const struct sketch_node *n)
{
    return json_get_flag(&n->config, "remembers_rows", NULL);
}

bool sketch_is_output(const struct sketch_node *n, struct arena *a)
{
    return strcmp(n->kind, "to") == 0 || json_get_text(&n->config, "sink", NULL, a) != NULL;
}

bool sketch_is_table_changes(const struct sketch_node *n, struct arena *a)
{
    return (strcmp(n->kind, "changes") == 0 || strcmp(n->kind, "changelog") == 0) &&
           json_get_text(&n->config, "table", "", a)[0] != 0;
}

static bool has_action_on(const struct sketch_node *n, const char *table, struct arena *a)
{
    struct value cases = json_get(&n->config, "cases", a), one, action;
    struct value_iter each_case, each_action;
    struct bytes none;

    value_iter_init(&each_case, &cases, a);
    while (value_iter_next(&each_case, &none, &one, NULL) == 1) {
        struct value actions = json_get(&one, "actions", a);

        value_iter_init(&each_action, &actions, a);
        while (value_iter_next(&each_action, &none, &action, NULL) == 1)
            if (strcmp(json_get_text(&action, "table", "", a), table) == 0)
                return true;
    }
    return false;
}

bool sketch_writes(const struct sketch_node *n, const char *table, struct arena *a)
{
    return strcmp(n->kind, "into") == 0
               ? strcmp(json_get_text(&n->config, "table", "", a), table) == 0
               : has_action_on(n, table, a);
}

// Only the current plan has the traits of its operators.
bool sketch_has_equivalent(const struct sketch *own, int node, const struct sketch *other)
{
    const struct sketch_node *n = &own->nodes[node];

    for (int i = 0; i < other->n_nodes && !n->stateful && own->format == other->format; i++) {
        const struct plan_node *current = own->plan != NULL     ? &own->plan->nodes[node]
                                          : other->plan != NULL ? &other->plan->nodes[i]
                                                                : NULL;

        if (other->nodes[i].meaning == n->meaning && !other->nodes[i].stateful && current != NULL)
            return (plan_node_has(current, TRAIT_STATELESS) || current->kind == NODE_BY) &&
                   !sketch_retracts(n) && !sketch_retracts(&other->nodes[i]);
    }
    return false;
}

int sketch_find_node(const struct sketch *o, const char *id)
{
    for (int i = 0; i < o->n_nodes; i++)
        if (strcmp(o->nodes[i].id, id) == 0)
            return i;
    return -1;
}

static bool *reach_nodes(const struct sketch *o, int from, bool by_order_too, struct arena *a)
{
    bool *reached = arena_zalloc(a, (size_t)o->n_nodes * sizeof *reached);

    reached[from] = true;
    for (int i = from + 1; i < o->n_nodes; i++)
        for (int k = 0; k < o->nodes[i].n_inputs; k++)
            if (by_order_too || !o->nodes[i].inputs[k].only_orders)
                reached[i] = reached[i] || reached[o->nodes[i].inputs[k].node];
    return reached;
}

bool *sketch_downstream(const struct sketch *o, int from, struct arena *a)
{
    return reach_nodes(o, from, true, a);
}

bool *sketch_dependents(const struct sketch *o, int from, struct arena *a)
{
    return reach_nodes(o, from, false, a);
}

// --- tables ---

static int read_tables(struct sketch *o, struct arena *a, struct err *e)
{
    struct value list = json_get(&o->whole, "tables", a);
    struct value_iter it;
    struct bytes none;
    int rc;

    o->tables = arena_zalloc(a, (value_count(&list) + 1) * sizeof *o->tables);
    value_iter_init(&it, &list, a);
    while ((rc = value_iter_next(&it, &none, &o->tables[o->n_tables].config, e)) == 1) {
        struct sketch_table *t = &o->tables[o->n_tables++];
        t->name = json_get_text(&t->config, "name", NULL, a);
        t->select = json_get_text(&t->config, "select", NULL, a);
        if (t->name == NULL)
            return err_set(e, LEAT_ECORRUPT, "a table without a name");
    }
    return rc;
}

struct sketch_table *sketch_find_table(const struct sketch *o, const char *name)
{
    for (int i = 0; i < o->n_tables; i++)
        if (strcmp(o->tables[i].name, name) == 0)
            return &o->tables[i];
    return NULL;
}

struct sketch_column *sketch_find_column(const struct sketch_table *t, const char *name)
{
    for (int i = 0; i < t->n_columns; i++)
        if (strcmp(t->columns[i].name, name) == 0)
            return &t->columns[i];
    return NULL;
}

bool sketch_has_part(const struct sketch_table *t, struct bytes text)
{
    for (int i = 0; i < t->definition.n_parts; i++)
        if (bytes_eq(t->definition.parts[i].text, text))
            return true;
    return false;
}

static bool is_within(const struct sketch_table *x, const struct sketch_table *y)
{
    for (const struct sketch_column *c = x->columns; c < x->columns + x->n_columns; c++) {
        const struct sketch_column *twin = sketch_find_column(y, c->name);

        if (twin == NULL ||
            strcmp(c->type != NULL ? c->type : "", twin->type != NULL ? twin->type : "") != 0)
            return false;
    }
    for (int i = 0; i < x->definition.n_parts; i++)
        if (!sketch_has_part(y, x->definition.parts[i].text))
            return false;
    return true;
}

bool sketch_tables_alike(const struct sketch_table *x, const struct sketch_table *y)
{
    return x->create != NULL && y->create != NULL &&
           bytes_eq(x->definition.options, y->definition.options) && is_within(x, y) &&
           is_within(y, x);
}

void sketch_statement(struct sketch_table *t, const char *create, struct arena *a)
{
    const struct sql_definition *d = &t->definition;

    t->create = create;
    if (t->select == NULL) // view_upgrade.c compares the columns of a view
        t->definition = definition_of_statement(create, a);
    t->columns = arena_zalloc(a, ((size_t)d->n_parts + 1) * sizeof *t->columns);
    for (const struct definition_part *c = d->parts; c < d->parts + d->n_parts; c++)
        if (c->name != NULL)
            t->columns[t->n_columns++] = (struct sketch_column){.name = c->name, .definition = c};
}

// --- the whole ---

// Every function is an input of a table's changes() (runtime/plan/plan_writers.c).
static void mark_ordering_inputs(const struct sketch *o, struct sketch_node *n, struct arena *a)
{
    const struct sketch_table *t = sketch_find_table(o, json_get_text(&n->config, "table", "", a));
    const bool *reads = t != NULL && t->select != NULL ? sketch_view_reads(o, t, a) : NULL;

    for (int k = 0; k < n->n_inputs && t != NULL; k++) {
        const struct sketch_node *from = &o->nodes[n->inputs[k].node];
        bool writes = json_get_flag(&from->config, "writes", a) || sketch_writes(from, t->name, a);

        for (int i = 0; reads != NULL && i < o->n_tables; i++)
            writes = writes || (reads[i] && sketch_writes(from, o->tables[i].name, a));
        n->inputs[k].only_orders = !writes;
    }
}

void sketch_hash_meanings(struct sketch *o, struct arena *a)
{
    for (struct sketch_node *n = o->nodes; n < o->nodes + o->n_nodes; n++) {
        bool is_union = strcmp(n->kind, "merge") == 0 || sketch_is_table_changes(n, a);

        n->input = 0;
        for (int k = 0; k < n->n_inputs; k++) {
            const struct sketch_input *in = &n->inputs[k];
            uint64_t terms[] = {o->nodes[in->node].meaning, bytes_hash(bytes_str(in->port), 0),
                                is_union ? 0 : (uint64_t)k};

            n->input += in->only_orders ? 0 : bytes_hash(bytes_of(terms, sizeof terms), 0);
        }
        uint64_t both[] = {n->own, n->input};

        n->meaning = bytes_hash(bytes_of(both, sizeof both), 0);
    }
}

int sketch_read(struct sketch *o, struct bytes json, struct arena *a, struct err *e)
{
    int rc;

    *o = (struct sketch){0};
    rc = value_decode(FORMAT_JSON, arena_copy(a, json), a, &o->whole, e);
    if (rc != 0)
        return rc;
    o->job = json_get_text(&o->whole, "job", NULL, a);
    o->version = (int)json_get_int(&o->whole, "version", 0, NULL);
    o->format = (int)json_get_int(&o->whole, "fingerprint_format", 0, NULL);
    if (o->job == NULL)
        return err_set(e, LEAT_ECORRUPT, "the plan has no job");
    rc = read_tables(o, a, e);
    if (rc >= 0)
        rc = read_nodes(o, a, e);
    if (rc < 0)
        return rc;
    for (int i = 0; i < o->n_nodes; i++)
        if (sketch_is_table_changes(&o->nodes[i], a))
            mark_ordering_inputs(o, &o->nodes[i], a);
    sketch_hash_meanings(o, a);
    return 0;
}

bool sketch_has_final_reader(const struct sketch *o, int node)
{
    for (const struct sketch_node *n = o->nodes; n < o->nodes + o->n_nodes; n++)
        for (int i = 0; i < n->n_inputs; i++)
            if (n->inputs[i].node == node &&
                strcmp(n->inputs[i].port, plan_port_names[OUT_FINAL]) == 0)
                return true;
    return false;
}

// Hashes the name of a node's topic or sink. Returns 0 if the node is no output.
static uint64_t destination_of(const struct sketch_node *n, struct arena *a)
{
    if (!sketch_is_output(n, a))
        return 0;
    const char *topic = json_get_text(&n->config, "topic", "", a);

    return bytes_hash(bytes_str(json_get_text(&n->config, "sink", topic, a)), topic[0] != 0) | 1;
}

// Counts the paths from a node to each of the others.
static const uint64_t *count_paths(const struct sketch *o, int from, struct arena *a)
{
    uint64_t *paths = arena_zalloc(a, (size_t)o->n_nodes * sizeof *paths);

    paths[from] = 1;
    for (int i = from + 1; i < o->n_nodes; i++)
        for (int k = 0; k < o->nodes[i].n_inputs; k++)
            paths[i] += paths[o->nodes[i].inputs[k].node];
    return paths;
}

// A sort's output counts once for each path, since a merge may also get the records unsorted.
uint64_t sketch_shared_outputs(const struct sketch *own, int node, const struct sketch *other,
                                 struct arena *a)
{
    const bool *downstream = sketch_downstream(own, node, a);
    const uint64_t *paths =
        strcmp(own->nodes[node].kind, "sort") == 0 ? count_paths(own, node, a) : NULL;
    uint64_t sum = 0;

    for (int i = node; i < own->n_nodes; i++) {
        uint64_t destination = downstream[i] ? destination_of(&own->nodes[i], a) : 0;
        bool is_shared = false;

        for (int k = 0; k < other->n_nodes && destination != 0 && !is_shared; k++)
            is_shared = destination_of(&other->nodes[k], a) == destination;
        sum += is_shared ? destination * (paths != NULL ? paths[i] : 1) : 0;
    }
    return sum;
}

static void find_sql(void *found, const struct fn_facts *facts)
{
    *(bool *)found |= facts->uses_sql != FACT_NO;
}

bool sketch_runs_sql(const struct sketch *o)
{
    bool found = false;

    for (int i = 0; o->plan != NULL && i < o->plan->n_nodes; i++)
        fn_facts_of_node(&o->plan->nodes[i], find_sql, &found);
    return found;
}
