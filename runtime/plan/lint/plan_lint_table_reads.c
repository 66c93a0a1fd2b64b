// SPDX-License-Identifier: Apache-2.0
//
// Warnings about a node that reads a table which other nodes write, from their read and write sets.
//
//   the writer gets its records from   the reader may see                                    law
//   another source                     the row before or after a change, as records arrive   2
//   the same source                    a later row, if it was blocked behind a parked one    3
//
// It also warns of writers that overtake each other after a sort, which needs the same test of
// whether a row belongs to one key.
//
// A join has its own warning for law 2 (operators/join_lint.c). The decision of a command is
// left out, because it is stored as events and never repeated.
#include "runtime/plan/lint/plan_lint_table_reads.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_names.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_views.h"
#include "runtime/plan/schemas/plan_name_list.h"

static void find_sql(void *arg, struct fn *f)
{
    const struct fn_facts *facts = fn_facts(f);

    if (fact_may(facts->uses_sql) && name_set_has(&facts->constants, BYTES_LIT("sql")))
        *(bool *)arg = true;
}

bool plan_node_uses_sql(struct plan_node *n)
{
    bool found = false;

    plan_node_fns(n, find_sql, &found);
    return found;
}

static bool is_source(const struct plan *p, int node)
{
    return p->nodes[node].kind == NODE_SOURCE && !plan_is_command_source(&p->nodes[node]);
}

// Returns whether the node writes rows without reading them, so that it does not wait for a parked
// record that has only read them. A table action never reads, even beside a function that does.
static bool writes_blindly(const struct plan_node *n, int table)
{
    return plan_node_uses(n, table, TABLE_STORE) ||
           (plan_node_uses(n, table, TABLE_FN_WRITE) && !plan_node_uses(n, table, TABLE_FN_READ));
}

static void find_new_key(void *arg, const struct fn_facts *facts)
{
    *(bool *)arg = *(bool *)arg || fact_may(facts->sets_key);
}

static bool gives_key(struct plan_node *n)
{
    bool gives = n->effects->of.key == KEY_REPLACED || plan_node_entity(n) != NULL;

    if (n->effects->of.key == KEY_BY_FUNCTION)
        fn_facts_of_node(n, find_new_key, &gives);
    return gives;
}

// Returns the node that has given the key to the records that reach `n`.
static const struct plan_node *key_giver(struct plan *p, const struct plan_node *n)
{
    struct plan_node *giver = &p->nodes[n->inputs[0].node];

    while (giver->n_inputs > 0 && !gives_key(giver))
        giver = &p->nodes[giver->inputs[0].node];
    return giver;
}

// Returns the field from which the node takes the key that it gives, or BYTES_NULL.
static struct bytes key_field(const struct plan_node *giver)
{
    if (giver->kind == NODE_SOURCE && giver->source.has_key)
        return plan_expr_path(&giver->source.key);
    if (giver->kind == NODE_BY && giver->by.n == 1)
        return plan_expr_path(&giver->by.parts[0].expr);
    return plan_node_entity(giver) != NULL ? BYTES_LIT("id") : BYTES_NULL;
}

// A proof that a field equals the record's key. It fails if any step fails, so none is repeated.
struct key_proof {
    struct plan *plan;
    int part; // if not 0, the field need only equal this part of a :by's key, counted from 1
    const struct name_list **seen; // for each node, the fields of its input
    struct arena arena;
};

static bool prove_key(struct key_proof *proof, const struct plan_node *n, struct bytes field);

// A field of the records that the functions of a node return or emit.
struct result_field {
    struct key_proof *proof;
    const struct plan_node *node;
    struct bytes name;
    bool may_be_key, may_differ;
};

static void test_result(void *arg, struct fn *f)
{
    struct result_field *x = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++) {
        if (!bytes_is_null(m->to) && !bytes_eq(m->to, x->name))
            continue;
        if (m->kind == MOVE_FIELD
                ? bytes_is_null(m->within) && prove_key(x->proof, x->node, m->from)
                : m->may_be_key && m->sources.n == 0 && !m->is_stored)
            x->may_be_key = true;
        else
            x->may_differ = true;
    }
    if (fact_may(facts->forwards_record) && prove_key(x->proof, x->node, x->name))
        x->may_be_key = true;
    else if (fact_may(facts->forwards_record))
        x->may_differ = true;
    x->may_differ = x->may_differ || facts->has_other_moves;
}

static bool result_is_record_key(struct key_proof *proof, struct plan_node *n, struct bytes field)
{
    struct result_field x = {.proof = proof, .node = n, .name = field};

    plan_node_fns(n, test_result, &x);
    return x.may_be_key && !x.may_differ;
}

static bool prove_key(struct key_proof *proof, const struct plan_node *n, struct bytes field)
{
    struct plan *p = proof->plan;
    bool is_key = true;

    if (bytes_is_null(field))
        return false;
    if (name_list_has(proof->seen[n - p->nodes], field))
        return true;
    name_list_add(&proof->seen[n - p->nodes], field, &proof->arena);
    for (int i = 0; is_key && i < (plan_node_has(n, TRAIT_MERGES) ? n->n_inputs : 1); i++) {
        struct plan_node *input = &p->nodes[n->inputs[i].node];
        const uint8_t *dot = memchr(field.p, '.', field.n);
        const struct field_write *write = plan_node_write(
            input, dot != NULL ? bytes_of(field.p, (size_t)(dot - field.p)) : field);

        if (input->kind == NODE_BY && proof->part > 0 && proof->part <= input->by.n)
            is_key = bytes_eq(field, plan_expr_path(&input->by.parts[proof->part - 1].expr));
        else if (input->n_inputs == 0 || gives_key(input))
            is_key = bytes_eq(field, key_field(input));
        else if (write != NULL)
            is_key = dot == NULL && write->is_value &&
                     (plan_expr_is_key(write->expr) ||
                      prove_key(proof, input, plan_expr_path(write->expr)));
        else if (input->kind == NODE_AGGREGATE)
            is_key = (input->n_key_names == 1 && bytes_eq_str(field, input->key_names[0])) ||
                     (plan_node_slides(input) && prove_key(proof, input, field));
        else if (plan_node_has(input, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS))
            is_key = prove_key(proof, input, field);
        else
            is_key = result_is_record_key(proof, input, field);
    }
    return is_key;
}

static bool field_is_key_part(struct plan *p, const struct plan_node *n, struct bytes field,
                              int part)
{
    struct key_proof proof = {.plan = p, .part = part};

    proof.seen = arena_zalloc(&proof.arena, (size_t)p->n_nodes * sizeof(const struct name_list *));
    bool is_key = prove_key(&proof, n, field);
    arena_deinit(&proof.arena);
    return is_key;
}

// Returns whether the field equals the key in every record that reaches the node.
static bool field_is_record_key(struct plan *p, const struct plan_node *n, struct bytes field)
{
    return field_is_key_part(p, n, field, 0);
}

bool plan_row_copies_key(struct plan *p, const struct plan_node *n, int table,
                         const struct fn_row *r)
{
    const struct type *row = plan_row_type(p, table);
    bool is_copied = n->n_key_names > 0;

    for (int part = 1; part <= n->n_key_names && is_copied; part++) {
        is_copied = false;
        for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++)
            is_copied |= r->puts_record && plan_is_key_column(p, table, f->name) &&
                         field_is_key_part(p, n, f->name, part);
        for (const struct fn_copy *c = r->copies; c < r->copies + r->n_copies; c++)
            is_copied |= (bytes_is_null(c->column) || plan_is_key_column(p, table, c->column)) &&
                         field_is_key_part(p, n, c->field, part);
    }
    return is_copied;
}

static bool expr_is_record_key(struct plan *p, const struct plan_node *n, const struct plan_expr *x)
{
    return plan_expr_is_key(x) || field_is_record_key(p, n, plan_expr_path(x));
}

// A test of whether a node always gives the record's key to one column of a primary key.
struct own_rows {
    struct plan *plan;
    const struct plan_node *node;
    int table;
    struct bytes column;
    bool writes; // the test is about the node's writes, and otherwise about its reads
    bool holds;
};

static void test_function(void *arg, const struct fn_facts *facts)
{
    struct own_rows *x = arg;
    const char *table = x->plan->tables[x->table].name;
    const struct name_set *tables = x->writes ? &facts->tables_written : &facts->tables_read;

    if (tables->is_open || facts->has_other_rows)
        x->holds = x->holds && !name_set_may_have(tables, bytes_str(table));
    for (const struct fn_row *r = facts->rows; r < facts->rows + facts->n_rows; r++) {
        bool is_own = r->writes != x->writes || strcmp(r->table, table) != 0 ||
                      (r->puts_record && field_is_record_key(x->plan, x->node, x->column));

        for (const struct fn_copy *c = r->copies; c < r->copies + r->n_copies && !is_own; c++)
            is_own = (bytes_is_null(c->column) || bytes_eq(c->column, x->column)) &&
                     (bytes_is_null(c->field) || field_is_record_key(x->plan, x->node, c->field));
        x->holds = x->holds && is_own;
    }
}

static bool uses_own_rows(struct own_rows x)
{
    const struct node_effects *effects = x.node->effects;
    bool has_use = !plan_node_uses(x.node, x.table, x.writes ? TABLE_STORE : TABLE_LOOKUP);

    // The record's key is the primary key of an aggregate's row, and of a plain changelog's.
    if (x.writes && x.node->kind == NODE_INTO &&
        (x.plan->tables[x.table].aggregate >= 0 || (x.node->on_changelog && !x.node->tracks_rows)))
        return true;
    x.holds = true;
    for (const struct field_use *use = effects->uses; use < effects->uses + effects->n_uses;
         use++) {
        if (use->table != x.table || use->role != (x.writes ? ROLE_COLUMN : ROLE_LOOKUP_KEY) ||
            !(bytes_is_null(use->name) || bytes_eq(use->name, x.column)))
            continue;
        has_use = true;
        x.holds = x.holds && (use->expr != NULL ? expr_is_record_key(x.plan, x.node, use->expr)
                                                : field_is_record_key(x.plan, x.node, use->name));
    }
    fn_facts_of_node(&x.plan->nodes[x.node - x.plan->nodes], test_function, &x);
    return x.holds && has_use;
}

bool plan_writes_own_rows(struct plan *p, const struct plan_node *n, int table)
{
    const struct type *row = plan_row_type(p, table);

    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++)
        if (plan_node_uses(n, table, TABLE_WRITES) && plan_is_key_column(p, table, f->name) &&
            uses_own_rows((struct own_rows){p, n, table, f->name, .writes = true}))
            return true;
    return false;
}

// Returns whether both nodes use only rows of the record's own key, and their records have the same
// kind of key. The later writers of a blocked record's row are then blocked too. The key of a view
// stands for that of its table; plan_lint_view_holds warns if it does not.
static bool share_own_rows(struct plan *p, const struct plan_node *reader,
                           const struct plan_node *writer, int table)
{
    const struct type *row = plan_row_type(p, table);

    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++) {
        bool is_own = plan_is_key_column(p, table, f->name) &&
                      uses_own_rows((struct own_rows){p, writer, table, f->name, .writes = true});

        for (int t = 0; t < p->n_tables && is_own; t++)
            if (t == table || (p->tables[t].select != NULL && plan_node_feeds(p, writer, t)))
                is_own = uses_own_rows((struct own_rows){p, reader, t, f->name, .writes = false});
        if (is_own)
            return key_giver(p, reader) == key_giver(p, writer);
    }
    return false;
}

// A search for a call that fills a column of a table's primary key from a field of the record.
struct key_copy {
    struct plan *plan;
    int table;
    struct bytes field;
    bool is_found;
};

static void find_key_copy(void *arg, const struct fn_facts *facts)
{
    struct key_copy *x = arg;

    for (const struct fn_row *r = facts->rows; r < facts->rows + facts->n_rows; r++) {
        if (!r->writes || strcmp(r->table, x->plan->tables[x->table].name) != 0)
            continue;
        x->is_found |= r->puts_record && plan_is_key_column(x->plan, x->table, x->field);
        for (const struct fn_copy *c = r->copies; c < r->copies + r->n_copies; c++)
            x->is_found |=
                bytes_eq(c->field, x->field) &&
                (bytes_is_null(c->column) || plan_is_key_column(x->plan, x->table, c->column));
    }
}

// Returns whether the node fills a column of the table's primary key from the field.
static bool writes_key_from(struct plan *p, const struct plan_node *n, int table,
                            struct bytes field)
{
    const struct node_effects *x = n->effects;
    struct key_copy copy = {.plan = p, .table = table, .field = field};

    if (bytes_is_null(field))
        return false;
    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->table == table && plan_is_key_column(p, table, use->name) &&
            bytes_eq(use->expr != NULL ? plan_expr_path(use->expr) : use->name, field))
            return true;
    fn_facts_of_node(&p->nodes[n - p->nodes], find_key_copy, &copy);
    return copy.is_found;
}

// Returns whether each record that the join gets also writes the row that it looks up. A blocked
// record then holds that row.
static bool writes_looked_up_row(struct plan *p, const struct plan_node *n,
                                 const struct plan_node *writer)
{
    const struct node_effects *x = n->effects;

    if (writer->kind != NODE_INTO || !plan_node_has(n, TRAIT_LOOKS_UP))
        return false;
    for (const struct field_use *use = x->uses; use < x->uses + x->n_uses; use++)
        if (use->role == ROLE_LOOKUP_KEY &&
            !writes_key_from(p, writer, writer->into.table, plan_expr_path(use->expr)))
            return false;
    for (; n->n_inputs == 1; n = &p->nodes[n->inputs[0].node])
        if (n->inputs[0].node == writer->inputs[0].node &&
            n->inputs[0].port == writer->inputs[0].port)
            return true;
    return false;
}

static bool share_source(const struct plan *p, int a, int b)
{
    for (int source = 0; source < p->n_nodes; source++)
        if (is_source(p, source) && plan_reaches(p, source, a) && plan_reaches(p, source, b))
            return true;
    return false;
}

// Returns a node on another branch of the reader's source, or in another case of its :match, that
// can overtake it. Returns NULL if there is none.
static const struct plan_node *overtaking_writer(struct plan *p, int reader, int table)
{
    for (int i = 0; i < p->n_nodes; i++)
        if ((i == reader || (!plan_reaches(p, reader, i) && !plan_reaches(p, i, reader))) &&
            writes_blindly(&p->nodes[i], table) && share_source(p, i, reader) &&
            !share_own_rows(p, &p->nodes[reader], &p->nodes[i], table) &&
            !writes_looked_up_row(p, &p->nodes[reader], &p->nodes[i]))
            return &p->nodes[i];
    return NULL;
}

static const char *advice(const struct plan_table *t)
{
    if (t->select != NULL || t->aggregate >= 0)
        return "To follow later changes, write the records to a table and join in a materialized "
               "view";
    return t->history != NULL ? "For the row at the record's time, use :join with at = \"$time\", "
                                "wait = \"1m\""
                              : "For the row at the record's time, give the table a history, and "
                                "use :join with at = \"$time\", wait = \"1m\"";
}

// Returns whether it has warned.
static bool lint_read(struct plan *p, int reader, int table)
{
    const struct plan_node *n = &p->nodes[reader], *source = plan_racing_source(p, reader, table);
    const char *name = p->tables[table].name;
    bool uses_sql = plan_node_uses_sql(&p->nodes[reader]);

    if (source != NULL && plan_node_uses(n, table, TABLE_FN_READ))
        plan_warn_timing(p, CODE("table-read-race"), n,
                         "in %s: %s %s depends on whether a record arrives before or after a "
                         "change from \"%s\". %s",
                         plan_node_word(n),
                         uses_sql ? "whatever ctx.db:sql reads from" : "what ctx.db finds in", name,
                         source->source.topic, advice(&p->tables[table]));
    if (source != NULL) // a function's read of a view is reported for the view
        return plan_node_uses(n, table, TABLE_LOOKUP | TABLE_FN_READ);
    // SQL has a warning of its own under law 3.
    if (p->errors.park != PARK_KEY || uses_sql || plan_node_uses(n, table, TABLE_FN_WRITE))
        return false;

    const struct plan_node *writer = overtaking_writer(p, reader, table);
    if (writer != NULL)
        plan_warn(p, CODE("rows-not-locked"), n->line,
                  "in %s: a record that is blocked behind a parked one reads %s only when it "
                  "continues, and then sees what line %d has written meanwhile. %s",
                  plan_node_word(n), name, writer->line, advice(&p->tables[table]))
            ->is_extension = true;
    return writer != NULL;
}

struct sql_search {
    struct plan *plan;
    const struct plan_table *table;
    bool is_found;
};

static void find_statement(void *arg, struct fn *f)
{
    struct sql_search *s = arg;
    const struct name_set *all = &fn_facts(f)->statements;

    s->is_found |= all->is_open;
    for (size_t i = 0; i < all->n && !s->is_found; i++)
        s->is_found = plan_sql_uses_table(s->plan, all->names[i], s->table);
}

static bool sql_may_use(struct plan *p, struct plan_node *n, const struct plan_table *table)
{
    struct sql_search s = {.plan = p, .table = table};

    plan_node_fns(n, find_statement, &s);
    return s.is_found;
}

// Warns that SQL does not hide expired rows, as the methods of a table do.
static void lint_expired(struct plan *p, struct plan_node *n)
{
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++) {
        if (t->ttl == NULL || !plan_node_uses_sql(n) || !sql_may_use(p, n, t))
            continue;
        plan_warn_timing(p, CODE("expired-rows-read"), n,
                         "in %s: if ctx.db:sql reads %s, it sees expired rows until the watermark "
                         "has passed them. Use ctx.db.%s:get, which does not",
                         plan_node_word(n), t->name, t->name);
        return;
    }
}

// Returns the sort or the sliding window that emits the node's records, or NULL.
static const struct plan_node *sort_of(const struct plan *p, const struct plan_node *n)
{
    while (n->n_inputs > 0 && n->kind != NODE_CHANGES && n->kind != NODE_AGGREGATE &&
           !plan_node_sorts(n))
        n = &p->nodes[n->inputs[0].node];
    return plan_node_sorts(n) || plan_node_slides(n) ? n : NULL;
}

// Returns whether the key that `giver` gives may be in the primary key that the node writes. If a
// source does not declare its key, any column may have it.
static bool may_store_key(struct plan *p, const struct plan_node *n, int table,
                          const struct plan_node *giver)
{
    if (giver->kind != NODE_BY)
        return bytes_is_null(key_field(giver));
    for (const struct plan_field *f = giver->by.parts; f < giver->by.parts + giver->by.n; f++)
        if (!writes_key_from(p, n, table, f->name) &&
            !writes_key_from(p, n, table, plan_expr_path(&f->expr)))
            return false;
    return true;
}

// Warns if the plan shows that the records of several keys can overwrite one row after a sort.
static void lint_sorted_writes(struct plan *p, const struct plan_node *n, int table)
{
    const struct plan_node *sort = sort_of(p, n);
    const struct type *row = plan_row_type(p, table);
    bool overwrites = false;

    // The records of a sliding window are mostly events, each of which has a row of its own.
    while (sort != NULL && plan_node_slides(sort) && bytes_is_null(key_field(plan_origin(p, sort))))
        sort = sort_of(p, &p->nodes[sort->inputs[0].node]);
    if (sort == NULL || p->errors.park != PARK_KEY || p->tables[table].history != NULL ||
        may_store_key(p, n, table, key_giver(p, sort)))
        return;
    for (const struct type_field *f = row->fields; f < row->fields + row->n_fields; f++) {
        if (!plan_is_key_column(p, table, f->name))
            overwrites = overwrites || plan_node_overwrites(p, n, table, f->name);
        else if (uses_own_rows((struct own_rows){p, n, table, f->name, .writes = true}) &&
                 bytes_eq(key_field(key_giver(p, n)), key_field(key_giver(p, sort))))
            return;
    }
    if (overwrites)
        plan_warn(
            p, CODE("retry-may-reorder"), n->line,
            "in %s: line %d delays the records of a key that has a parked record, and they then "
            "overwrite newer rows of %s from other keys. Give the table a history, or %s",
            plan_node_word(n), sort->line, p->tables[table].name,
            plan_node_sorts(sort) ? "put :by with its primary key before the :sort()"
                                  : "add the window's key to its primary key")
            ->is_extension = true;
}

void plan_lint_table_reads(struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool has_warned = i == plan_commands_node(p);

        if (!has_warned)
            lint_expired(p, &p->nodes[i]);
        for (int t = 0; t < p->n_tables; t++)
            if (plan_node_uses(n, t, TABLE_WRITES))
                lint_sorted_writes(p, n, t);
        for (int t = 0; t < p->n_tables && !has_warned; t++)
            if (plan_node_uses(n, t, TABLE_LOOKUP | TABLE_FN_READ) ||
                (plan_node_uses(n, t, TABLE_BEHIND_VIEW) && p->tables[t].select == NULL))
                has_warned = lint_read(p, i, t);
    }
}
