// SPDX-License-Identifier: Apache-2.0
//
// The walk carries a struct lineage_origin upstream: the field that it looks for, and what has
// happened to that field downstream.
#include "runtime/plan/effects/lineage.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/fn_facts.h"

struct walk {
    const struct plan *plan;
    struct arena *arena;
    struct lineage_origin *found;
    struct lineage_origin *seen;     // the outputs that have been followed, which bounds the walk
    struct lineage_origin **columns; // each table's columns that have been followed
    bool has_key;                    // the record's key is among the things that were found
    bool has_lookup;                 // so is a row that a join or a function has looked up
    bool passes_tables;
};

static void follow_input(struct walk *w, const struct plan_node *n, struct lineage_origin at);
static void follow_output(struct walk *w, struct plan_node *n, struct lineage_origin at);

static bool same_name(struct bytes a, struct bytes b)
{
    return bytes_is_null(a) == bytes_is_null(b) && bytes_eq(a, b);
}

// Adds the entry to the list, and returns whether it is new.
static bool add(struct walk *w, struct lineage_origin **list, struct lineage_origin entry)
{
    for (const struct lineage_origin *x = *list; x != NULL; x = x->next)
        if (x->node == entry.node && x->derivation == entry.derivation &&
            x->is_scaled == entry.is_scaled && x->is_lua_computed == entry.is_lua_computed &&
            same_name(x->field, entry.field) && same_name(x->leaf, entry.leaf))
            return false;
    entry.next = *list;
    *list = arena_alloc(w->arena, sizeof entry);
    **list = entry;
    return true;
}

// Returns `at` after a step from `field`.
static struct lineage_origin from(struct lineage_origin at, struct bytes field, enum derivation how)
{
    at.field = field;
    at.derivation = how > at.derivation ? how : at.derivation;
    return at;
}

// Returns `at` for the record that is the value of its field.
static struct lineage_origin inside(struct lineage_origin at)
{
    at = from(at, at.leaf, DERIVED_COMPUTED);
    at.leaf = BYTES_NULL;
    return at;
}

// --- functions ---

// Where the analysis has lost a value, a field of the same name is its likeliest origin.
static void follow_unknown(struct walk *w, const struct plan_node *n, struct lineage_origin at)
{
    follow_input(w, n, from(at, BYTES_NULL, DERIVED_UNKNOWN));
    follow_input(w, n, from(at, at.field, DERIVED_UNKNOWN));
}

static void follow_names(struct walk *w, const struct plan_node *n, const struct name_set *names,
                         struct lineage_origin at)
{
    at.is_lua_computed = true;
    for (size_t i = 0; i < names->n; i++)
        follow_input(w, n, from(at, names->names[i], DERIVED_COMPUTED));
    if (names->is_open)
        follow_unknown(w, n, at);
}

static void follow_move(struct walk *w, const struct fn_move *m, struct lineage_origin at)
{
    w->has_key = w->has_key || m->may_be_key;
    if (m->kind == MOVE_COMPUTED) {
        at.is_scaled = at.is_scaled || m->is_scaled;
        follow_names(w, at.node, &m->sources, at);
        if (m->is_stored && w->passes_tables)
            follow_unknown(w, at.node, at);
    } else if (m->kind == MOVE_ANY_FIELD) {
        follow_unknown(w, at.node, at);
    } else if (bytes_is_null(m->within)) {
        follow_input(w, at.node, from(at, m->from, DERIVED_COPY));
    } else {
        at.leaf = bytes_is_null(at.leaf) ? m->from : at.leaf;
        follow_input(w, at.node, from(at, m->within, DERIVED_COMPUTED));
    }
}

// Follows a field of the tables that a function of at.node builds.
static void follow_moves(struct walk *w, const struct fn_facts *facts, struct lineage_origin at)
{
    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++) {
        if (bytes_is_null(m->to) || bytes_is_null(at.field) || bytes_eq(m->to, at.field))
            follow_move(w, m, at);
        if (!bytes_is_null(at.leaf) && bytes_eq(m->to, at.leaf))
            follow_move(w, m, inside(at));
    }
    if (facts->has_other_moves)
        follow_unknown(w, at.node, at);
}

struct call {
    struct walk *walk;
    struct lineage_origin at;
    int table; // for follow_stored
};

// Follows a field of what a function returns or emits.
static void follow_function(void *arg, struct fn *f)
{
    const struct call *c = arg;
    const struct fn_facts *facts = fn_facts(f);
    enum derivation how = facts->forwards_record == FACT_YES ? DERIVED_COPY : DERIVED_UNKNOWN;

    follow_moves(c->walk, facts, c->at);
    if (!fact_may(facts->forwards_record))
        return;
    follow_input(c->walk, c->at.node, from(c->at, c->at.field, how));
    if (!bytes_is_null(c->at.leaf)) // the record may be a field of the result
        follow_input(c->walk, c->at.node, from(inside(c->at), c->at.leaf, DERIVED_UNKNOWN));
}

// Follows a column of the rows that a function stores.
static void follow_stored(void *arg, const struct fn_facts *facts)
{
    const struct call *c = arg;
    const char *table = c->walk->plan->tables[c->table].name;
    bool stores_record = facts->tables_written.is_open, is_assigned = false;

    if (!name_set_may_have(&facts->tables_written, bytes_str(table)))
        return;
    for (const struct fn_row *r = facts->rows; r < facts->rows + facts->n_rows; r++)
        if (r->writes && r->constants == NULL && r->table != NULL && strcmp(r->table, table) == 0)
            stores_record = true;
    for (size_t i = 0; i < facts->n_moves; i++)
        is_assigned = is_assigned || bytes_eq(facts->moves[i].to, c->at.field);
    follow_moves(c->walk, facts, c->at);
    if (stores_record || (!is_assigned && name_set_may_have(&facts->fields_read, c->at.field)))
        follow_input(c->walk, c->at.node, from(c->at, c->at.field, DERIVED_UNKNOWN));
}

// --- expressions and uses ---

static struct bytes last_name(struct bytes path)
{
    const uint8_t *dot = memrchr(path.p, '.', path.n);

    return dot != NULL ? bytes_of(dot + 1, path.n - (size_t)(dot + 1 - path.p)) : BYTES_NULL;
}

static void follow_expr(struct walk *w, const struct plan_node *n, const struct plan_expr *x,
                        struct lineage_origin at)
{
    if (x->fn != NULL) {
        w->has_lookup = w->has_lookup || fact_may(fn_facts(x->fn)->uses_db);
        follow_names(w, n, &fn_facts(x->fn)->fields_read, at);
    }
    if (x->compiled == NULL)
        return;
    w->has_key = w->has_key || plan_expr_is_key(x);
    at.is_scaled = at.is_scaled || expr_scales(x->compiled);
    if (expr_names_meta(x->compiled, "$value") && !bytes_is_null(at.leaf))
        follow_input(w, n, inside(at));
    if (w->passes_tables && (expr_names_meta(x->compiled, "$value") || expr_reads_old(x->compiled)))
        follow_unknown(w, n, at);
    for (int i = 0; i < expr_paths(x->compiled); i++) {
        struct bytes path = expr_path(x->compiled, i), field = expr_field(x->compiled, i);
        bool is_copy = expr_is_path(x->compiled, NULL) && bytes_eq(path, field);
        struct lineage_origin next = from(at, field, is_copy ? DERIVED_COPY : DERIVED_COMPUTED);

        if (bytes_is_null(at.leaf) && !bytes_eq(path, field))
            next.leaf = last_name(path);
        follow_input(w, n, next);
    }
}

// Follows the part of the node's input key that has the name of the field, if there is one.
static void follow_key_part(struct walk *w, const struct plan_node *n, struct lineage_origin at)
{
    while (n->n_inputs > 0) {
        bool merges = plan_node_has(n, TRAIT_MERGES);

        for (int i = 1; merges && i < n->n_inputs; i++)
            follow_key_part(w, &(struct plan_node){.inputs = &n->inputs[i], .n_inputs = 1}, at);
        n = &w->plan->nodes[n->inputs[0].node];
        for (size_t i = 0; i < n->effects->n_uses; i++) {
            const struct field_use *use = &n->effects->uses[i];

            if (use->role == ROLE_KEY && use->expr != NULL && !bytes_is_null(use->name) &&
                bytes_eq(use->name, at.field))
                follow_expr(w, n, use->expr, at);
        }
        if (n->effects->of.key == KEY_REPLACED)
            return;
    }
}

static void follow_use(struct walk *w, const struct plan_node *n, const struct plan_expr *x,
                       struct lineage_origin at)
{
    if (x != NULL) {
        follow_expr(w, n, x, at);
        return;
    }
    follow_input(w, n, at);
    if (w->passes_tables) // a part of the key stands in for a missing field
        follow_key_part(w, n, at);
}

// --- nodes ---

static void follow_column(struct walk *w, int table, struct lineage_origin at)
{
    const struct plan_table *t = &w->plan->tables[table];

    if (w->columns == NULL)
        w->columns = arena_zalloc(w->arena, (size_t)w->plan->n_tables * sizeof *w->columns);
    at.node = NULL;
    if (!add(w, &w->columns[table], at))
        return;
    if (t->aggregate >= 0)
        follow_output(w, &w->plan->nodes[t->aggregate], at);
    for (int i = 0; i < t->n_sources; i++) { // a view's SQL is not analysed
        int source = plan_table_find(w->plan, t->sources[i]);

        if (source >= 0 && source != table)
            follow_column(w, source, from(at, at.field, DERIVED_UNKNOWN));
    }
    for (struct plan_node *n = w->plan->nodes; n < w->plan->nodes + w->plan->n_nodes; n++) {
        for (size_t i = 0; i < n->effects->n_uses; i++) {
            const struct field_use *use = &n->effects->uses[i];

            if (use->role == ROLE_COLUMN && use->table == table && bytes_eq(use->name, at.field))
                follow_use(w, n, use->expr, at);
        }
        at.node = n;
        if (plan_node_uses(n, table, TABLE_FN_WRITE | TABLE_FN_UNKNOWN))
            fn_facts_of_node(n, follow_stored, &(struct call){w, at, table});
    }
}

// Follows a field that holds a row of a table, or a record of the second input.
static void follow_joined(struct walk *w, const struct plan_node *n, struct lineage_origin at)
{
    bool has_table = false;

    for (int t = 0; t < w->plan->n_tables; t++) {
        if (!plan_node_uses(n, t, TABLE_LOOKUP | TABLE_AS_OF))
            continue;
        has_table = w->has_lookup = true;
        if (w->passes_tables)
            follow_column(w, t, inside(at));
    }
    if (!has_table && n->n_inputs == 2)
        follow_input(w, &(struct plan_node){.inputs = &n->inputs[1], .n_inputs = 1}, inside(at));
}

static void follow_changes(struct walk *w, const struct plan_node *n, struct lineage_origin at)
{
    if (n->changes.table >= 0)
        follow_column(w, n->changes.table, at);
    else
        follow_input(w, n, at);
}

// Follows a field of the node's output.
static void follow_output(struct walk *w, struct plan_node *n, struct lineage_origin at)
{
    const struct node_effects *x = n->effects;
    bool is_written = false, aggregates = n->kind == NODE_AGGREGATE;

    at.node = n;
    if (!add(w, &w->seen, at))
        return;
    if (n->n_inputs == 0 || n->kind == NODE_CHANGES) {
        (void)add(w, &w->found, at);
        if (n->kind == NODE_CHANGES && w->passes_tables)
            follow_changes(w, n, at);
        return;
    }
    for (const struct field_write *f = x->writes; f < x->writes + x->n_writes; f++) {
        if (!bytes_is_null(at.field) && !bytes_eq(f->name, at.field))
            continue;
        is_written = !bytes_is_null(at.field);
        if (f->expr != NULL)
            follow_expr(w, n, f->expr,
                        from(at, at.field, f->is_value ? DERIVED_COPY : DERIVED_COMPUTED));
        else if (!aggregates)
            follow_joined(w, n, at);
    }
    if (is_written)
        return;
    if (aggregates)
        follow_key_part(w, n, at);
    if (plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS) ||
        (aggregates && n->aggregate.window.kind == WINDOW_LAST))
        follow_input(w, n, at);
    else
        plan_node_fns(n, follow_function, &(struct call){w, at, -1});
}

// Only a merge takes its fields from other inputs than the first.
static void follow_input(struct walk *w, const struct plan_node *n, struct lineage_origin at)
{
    int n_inputs = plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : 1;

    at.node = n;
    if (n->n_inputs == 0) // a source's own expression
        (void)add(w, &w->found, at);
    for (int i = 0; i < n_inputs && i < n->n_inputs; i++) {
        struct plan_node *input = &w->plan->nodes[n->inputs[i].node];

        if (n->inputs[i].port == OUT_LATE)
            follow_input(w, input, at);
        else
            follow_output(w, input, at);
    }
}

// --- questions ---

static struct walk walk_use(const struct plan *p, const struct plan_node *n,
                            const struct field_use *use, struct arena *a)
{
    struct walk w = {.plan = p, .arena = a};

    follow_use(&w, n, use->expr, (struct lineage_origin){.field = use->name});
    return w;
}

const struct lineage_origin *lineage_of_field(const struct plan *p, const struct plan_node *n,
                                              struct bytes name, struct arena *a)
{
    return walk_use(p, n, &(struct field_use){.name = name}, a).found;
}

const struct lineage_origin *lineage_of_use(const struct plan *p, const struct plan_node *n,
                                            const struct field_use *use, struct arena *a)
{
    return walk_use(p, n, use, a).found;
}

const struct lineage_origin *lineage_to_sources(const struct plan *p, const struct plan_node *n,
                                                const struct plan_expr *x,
                                                struct lineage_origin wanted, struct arena *a)
{
    struct walk w = {.plan = p, .arena = a, .passes_tables = true};

    follow_use(&w, n, x, wanted);
    return w.found;
}

const struct lineage_origin *lineage_of_stored(const struct plan *p, const struct plan_node *n,
                                               int table, struct bytes column, struct arena *a)
{
    struct walk w = {.plan = p, .arena = a, .passes_tables = true};

    if (plan_node_uses(n, table, TABLE_FN_WRITE | TABLE_FN_UNKNOWN))
        fn_facts_of_node(&p->nodes[n - p->nodes], follow_stored,
                         &(struct call){&w, {.node = n, .field = column}, table});
    return w.found;
}

bool lineage_has_key(const struct plan *p, const struct plan_node *n, const struct field_use *use,
                     struct arena *a)
{
    for (int i = 0; i < n->n_key_names && use->expr == NULL; i++)
        if (bytes_eq_str(use->name, n->key_names[i]))
            return true;
    return walk_use(p, n, use, a).has_key;
}

bool lineage_has_lookup(const struct plan *p, const struct plan_node *n,
                        const struct field_use *use, struct arena *a)
{
    return walk_use(p, n, use, a).has_lookup;
}

// --- the fields that a job uses ---

enum { MEMBER_DEPTH_MAX = 8 };

struct usage {
    const struct plan *plan;
    const struct plan_node *source, *node; // `node` is the one that is being searched
    struct arena *arena;
    struct lineage_used *used;
    bool is_unknown, has_leaves;
};

static struct lineage_used *entry_of(struct usage *u, struct bytes field, struct bytes leaf,
                                     const struct field_use *use)
{
    struct lineage_used *entry = u->used;

    while (entry != NULL && (entry->node != u->node || !bytes_eq(entry->field, field) ||
                             !same_name(entry->leaf, leaf)))
        entry = entry->next;
    if (entry == NULL) {
        entry = arena_alloc(u->arena, sizeof *entry);
        *entry = (struct lineage_used){field, u->node, use, false, leaf, u->used};
        u->used = entry;
    }
    return entry;
}

static void note_origins(struct usage *u, const struct lineage_origin *x,
                         const struct field_use *use, bool is_certain)
{
    for (; x != NULL; x = x->next) {
        if (x->node != u->source)
            continue;
        if (bytes_is_null(x->field)) {
            u->is_unknown = u->is_unknown || x->derivation == DERIVED_UNKNOWN;
            continue;
        }
        if (u->has_leaves && !bytes_is_null(x->leaf))
            (void)entry_of(u, x->field, x->leaf, use);

        struct lineage_used *entry = entry_of(u, x->field, BYTES_NULL, use);
        entry->is_certain = entry->is_certain ||
                            (is_certain && x->derivation != DERIVED_UNKNOWN && !x->is_lua_computed);
    }
}

static void note_field(struct usage *u, struct lineage_origin at, bool is_certain)
{
    struct walk w = {.plan = u->plan, .arena = u->arena};

    follow_input(&w, u->node, at);
    note_origins(u, w.found, NULL, is_certain);
}

static int note_expr(void *arg, struct plan_expr *x)
{
    struct usage *u = arg;

    if (x->compiled == NULL)
        return 0;
    note_origins(u, lineage_of_use(u->plan, u->node, &(struct field_use){.expr = x}, u->arena),
                 NULL, true);
    if (expr_names_meta(x->compiled, "$value") || expr_reads_old(x->compiled))
        note_field(u, (struct lineage_origin){.derivation = DERIVED_UNKNOWN}, false);
    return 0;
}

static void note_function(void *arg, const struct fn_facts *facts)
{
    struct usage *u = arg;

    for (size_t i = 0; i < facts->fields_read.n; i++)
        note_field(u, (struct lineage_origin){.field = facts->fields_read.names[i]}, false);
    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++)
        if (m->kind == MOVE_FIELD)
            note_field(
                u, (struct lineage_origin){.field = bytes_is_null(m->within) ? m->from : m->within},
                true);
    for (size_t i = 0; i < facts->n_nested_reads && u->has_leaves; i++) {
        const struct fn_nested_read *r = &facts->nested_reads[i];

        note_field(u, (struct lineage_origin){.field = r->within, .leaf = r->name}, false);
    }
    if (facts->fields_read.is_open)
        note_field(u, (struct lineage_origin){.derivation = DERIVED_UNKNOWN}, false);
}

// Notes the nested fields that an output's schema takes from the input field.
static void note_members(struct usage *u, struct bytes field, const struct type *t, int depth)
{
    if (t == NULL || depth == MEMBER_DEPTH_MAX)
        return;
    note_members(u, field, t->element, depth + 1);
    for (size_t i = 0; i < t->n_fields; i++) {
        note_field(u, (struct lineage_origin){.field = field, .leaf = t->fields[i].name}, false);
        note_members(u, field, t->fields[i].type, depth + 1);
    }
}

static void note_node(struct usage *u, struct plan_node *n)
{
    const struct plan *p = u->plan;

    u->node = n;
    (void)plan_node_exprs(n, note_expr, u);
    fn_facts_of_node(n, note_function, u);
    for (size_t i = 0; i < n->effects->n_uses; i++) {
        const struct field_use *use = &n->effects->uses[i];

        if (use->expr == NULL)
            note_origins(u, lineage_of_use(p, n, use, u->arena), use, true);
        if (use->expr == NULL && use->role == ROLE_OUTPUT_FIELD && u->has_leaves)
            note_members(u, use->name, use->type, 0);
    }
    for (int t = 0; t < p->n_tables; t++) {
        const struct type *row = p->tables[t].row;

        if (row == NULL || !plan_node_uses(n, t, TABLE_FN_WRITE | TABLE_FN_UNKNOWN))
            continue;
        for (size_t i = 0; i < row->n_fields; i++)
            note_origins(u, lineage_of_stored(p, n, t, row->fields[i].name, u->arena), NULL, false);
    }
}

static struct usage find_usage(const struct plan *p, const struct plan_node *source,
                               bool has_leaves, struct arena *a)
{
    struct usage u = {
        .plan = p, .source = source, .node = source, .arena = a, .has_leaves = has_leaves};
    const struct plan_schema *s = &source->source.schema;

    for (size_t i = 0; s->subject == NULL && s->type != NULL && i < s->type->n_fields; i++)
        note_field(&u, (struct lineage_origin){.field = s->type->fields[i].name}, true);
    for (int i = (int)(source - p->nodes); i < p->n_nodes; i++)
        note_node(&u, &p->nodes[i]);
    return u;
}

const struct lineage_used *lineage_used_fields(const struct plan *p, const struct plan_node *source,
                                               bool *is_unknown, struct arena *a)
{
    struct usage u = find_usage(p, source, false, a);

    *is_unknown = u.is_unknown;
    return u.used;
}

const struct lineage_used *lineage_used_paths(const struct plan *p, const struct plan_node *source,
                                              struct arena *a)
{
    return find_usage(p, source, true, a).used;
}
