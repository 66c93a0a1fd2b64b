// SPDX-License-Identifier: Apache-2.0
//
// into(table): writes each event as a row. How depends on where the events come from:
//
//   from an aggregate   nothing to do: the aggregate's state rows are the table's rows already
//   from a changelog    the key goes into the primary key, a tombstone deletes the row, any other
//                       record replaces it whole: columns it does not have become NULL. After a
//                       `where` the row of a record that has not come through is deleted
//   from a changelog    the operator remembers which rows each record of the source has led to
//   via :by, :map ...   (into_from_changelog.c)
//   from changes()      a record is a row as it is now, one without a value deletes it
//   from a stream       the columns given, or all columns by name; a field that the record does not
//                       have is absent (a part of the key with that name stands in); null and a
//                       cleared field (record/cleared_fields.h) are NULL, but a cleared field gives
//                       a NOT NULL column its default (RULE_REQUIRED_DEFAULTS)
//
// When columns are filled by name, fields without a column are ignored. Columns that the job names
// must exist.
#include "operators/into.h"

#include "operators/cache/groupkey.h"
#include "operators/support/cells.h"
#include "operators/cache/pack.h"
#include "runtime/base/heap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_columns.h"

static const char *into_table(const struct into *in)
{
    return run_plan(in->op.run)->tables[in->op.node->into.table].name;
}

static int key_part_find(const struct plan_node *node, struct bytes name)
{
    for (int i = 0; i < node->n_key_names; i++)
        if (bytes_eq_str(name, node->key_names[i]))
            return i;
    return -1;
}

static void into_cells_alloc(struct into *in, int n)
{
    size_t room = (size_t)n + 1;

    in->names = heap_zalloc(room * sizeof(*in->names));
    in->fields = heap_zalloc(room * sizeof(struct plan_field *));
    in->key_part = heap_zalloc(room * sizeof(*in->key_part));
    in->cleared = heap_zalloc(room * sizeof(*in->cleared));
    in->cells = heap_zalloc(room * sizeof(*in->cells));
}

static void into_add_cell(struct into *in, struct bytes name, struct plan_field *field)
{
    in->names[in->n] = name;
    in->fields[in->n] = field;
    in->key_part[in->n] = field != NULL ? -1 : key_part_find(in->op.node, name);
    in->n++;
}

// Mapped columns; in a changelog also the primary key, which the record's key fills.
static int into_columns(struct into *in, struct err *e)
{
    struct tables *t = run_tables(in->op.run);
    const struct plan_node *node = in->op.node;
    const char *const *names, *const *types, *const *primary;
    int n = t->ops->columns(t, node->into.table, &names, &types);
    int n_primary = t->ops->primary_key(t, node->into.table, &primary);

    if (n < 0 || n_primary < 0)
        return err_set(e, n < 0 ? n : n_primary, "the columns of %s are not known", into_table(in));
    into_cells_alloc(in, node->into.n + n + n_primary);
    for (int i = 0; i < node->into.n; i++) // prepare says which of them cannot be written
        into_add_cell(in, node->into.columns[i].name, &node->into.columns[i]);
    for (int i = 0; node->into.n == 0 && i < n; i++)
        into_add_cell(in, bytes_str(names[i]), NULL);
    return 0;
}

static int into_primary(struct into *in, struct err *e)
{
    int rc = rowkey_open(&in->key, in->op.run, in->op.node->into.table, e);

    if (rc < 0)
        return rc;
    in->primary_cell = heap_zalloc((size_t)in->key.n * sizeof(*in->primary_cell));
    for (int i = 0; i < in->key.n; i++) {
        struct bytes name = bytes_str(in->key.names[i]);
        int cell = -1;

        for (int c = 0; c < in->n; c++)
            if (bytes_eq(in->names[c], name))
                cell = c;
        if (cell < 0) {
            cell = in->n;
            into_add_cell(in, name, NULL);
        }
        in->primary_cell[i] = cell;
    }
    return 0;
}

static bool is_computed(const struct plan_field *f)
{
    return f != NULL && (f->expr.compiled == NULL || !expr_is_path(f->expr.compiled, NULL));
}

static int into_prepare(struct into *in, struct err *e)
{
    struct tables *t = run_tables(in->op.run);
    struct bytes primary[ROWKEY_PARTS_MAX];
    struct table_shape put = {.table = in->op.node->into.table,
                              .verb = VERB_PUT,
                              .columns = in->names,
                              .n_cells = in->n,
                              .replaces = plan_replaces_rows(run_plan(in->op.run), in->op.node),
                              .in_order = in->op.node->on_changelog || in->from_changes};
    struct table_shape del = {.table = in->op.node->into.table,
                              .verb = VERB_DELETE,
                              .key_columns = primary,
                              .n_key = in->key.n,
                              .in_order = true};
    int rc = t->ops->prepare(t, &put, &in->put, e);

    for (int i = 0; i < in->key.n; i++)
        primary[i] = bytes_str(in->key.names[i]);
    if (rc == 0 && (in->op.node->on_changelog || in->from_changes))
        rc = t->ops->prepare(t, &del, &in->del, e);
    for (int i = 0; i < in->n && rc == 0 && t->ops->required_default != NULL; i++)
        if (!is_computed(in->fields[i]) &&
            plan_follows(run_plan(in->op.run), RULE_REQUIRED_DEFAULTS))
            rc = t->ops->required_default(t, put.table, in->names[i], &in->cleared[i], e);
    put.in_order = false;
    if (rc == 0 && in->retracts && run_plan(in->op.run)->tables[put.table].history != NULL)
        rc = t->ops->prepare(t, &put, &in->put_hidden, e);
    return rc;
}

static bool is_shared(const struct into *in)
{
    const struct plan *p = run_plan(in->op.run);
    int n = 0;

    for (int i = 0; i < p->n_nodes; i++)
        n += p->nodes[i].kind == NODE_INTO && p->nodes[i].on_changelog &&
             p->nodes[i].into.table == in->op.node->into.table;
    return n > 1;
}

// Whether what reaches it are changes of rows, or what was made of them.
static bool is_told(const struct plan *p, const struct plan_node *n)
{
    do {
        n = &p->nodes[n->inputs[0].node];
        if (n->kind == NODE_CHANGES)
            return true;
    } while (plan_node_has(n, TRAIT_SAME_CHANGE));
    return false;
}

// Whether a deletion from changes() deletes a row here. With columns given by the job it does only
// if the change's key is the primary key and no column reads $old. Otherwise every change, a
// deletion too, is written as a row.
static bool deletes_told(const struct into *in)
{
    const struct plan_node *n = in->op.node;
    bool named = n->into.n == 0;

    for (int i = 0; i < n->into.n; i++) {
        const struct plan_expr *x = &n->into.columns[i].expr;

        if (x->compiled == NULL || expr_reads_old(x->compiled))
            return false;
        named =
            named || (in->key.n == 1 && bytes_eq_str(n->into.columns[i].name, in->key.names[0]) &&
                      bytes_eq_str(expr_text(x->compiled), "$key"));
    }
    return named;
}

static int into_open(struct operator *o, struct err *e)
{
    struct into *in = (struct into *)o;
    const struct plan *p = run_plan(o->run);
    int rc;

    ASSERT(p->tables[o->node->into.table].aggregate < 0);
    in->retracts = o->node->tracks_rows;
    in->shared = o->node->on_changelog && is_shared(in);
    unfilled_columns_open(&in->unfilled, o, into_table(in), true);
    base64_columns_open(&in->base64, o);
    rc = into_columns(in, e);
    in->from_changes = !o->node->on_changelog && is_told(p, o->node);
    if (rc == 0 && o->node->on_changelog)
        rc = into_primary(in, e);
    else if (rc == 0 && in->from_changes)
        rc = rowkey_open(&in->key, o->run, o->node->into.table, e);
    in->from_changes = rc == 0 && in->from_changes && deletes_told(in);
    if (rc == 0)
        rc = into_prepare(in, e);
    return rc == 0 && in->retracts ? into_rows_open(in, e) : rc;
}

int into_eval(struct into *in, struct event *ev, struct err *e)
{
    const struct value *parts;
    int n_parts = group_key_parts(&ev->key, &parts), rc = 0;

    if (in->unfilled.n > 0)
        unfilled_columns_note(&in->unfilled, &in->op, ev);
    if (in->base64.watched != NULL)
        base64_columns_note(&in->base64, &in->op, ev);
    for (int i = 0; i < in->n && rc == 0; i++) {
        struct value *cell = &in->cells[i];

        if (in->fields[i] == NULL)
            rc = view_member_token(&ev->view, in->names[i], cell, e);
        else if ((rc = field_eval(&in->op, &in->fields[i]->expr, ev, cell, e)) < 0)
            return cells_blame(e, rc, in->names[i]);
        if (rc == 0 && cell->type == VALUE_MISSING && in->key_part[i] >= 0 &&
            in->key_part[i] < n_parts)
            *cell = parts[in->key_part[i]];
        if (value_is_cleared(cell))
            *cell = value_is_nil(&in->cleared[i]) ? VALUE_OF_NULL : in->cleared[i];
    }
    return rc;
}

// --- after a changelog source ---

static uint64_t row_hash(const struct into *in, const struct value *key)
{
    struct buf packed = BUF_EMPTY;
    uint64_t hash = (uint64_t)in->op.node->into.table + 1;

    for (int i = 0; i < in->key.n; i++)
        if (pack_value(&packed, &key[i], NULL) != 0)
            buf_append_byte(&packed, 0);
    hash = bytes_hash(buf_bytes(&packed), hash);
    buf_deinit(&packed);
    return hash;
}

void into_claim(struct into *in, const struct value *key)
{
    if (in->shared)
        run_taken(in->op.run, row_hash(in, key));
}

int into_delete(struct into *in, const struct value *key, struct err *e)
{
    struct tables *t = run_tables(in->op.run);

    if (in->shared && run_is_taken(in->op.run, row_hash(in, key)))
        return 0;
    return t->ops->run(in->del, key, NULL, NULL, e);
}

// The parts of a key that has a schema are named. If those names are the primary key's, they decide
// which part goes where: a deletion has no row that could.
static struct value in_order_of_columns(struct into *in, const struct value *key)
{
    struct arena *a = run_arena(in->op.run);
    struct value_array *sorted = arena_alloc(a, sizeof *sorted);

    if (key->type != VALUE_ARRAY || key->array->n != (size_t)in->key.n ||
        in->op.node->n_key_names != in->key.n)
        return *key;
    *sorted = (struct value_array){key->array->n, arena_alloc(a, key->array->n * sizeof *key)};
    for (int i = 0; i < in->key.n; i++) {
        int part = key_part_find(in->op.node, bytes_str(in->key.names[i]));

        if (part < 0)
            return *key;
        sorted->items[i] = key->array->items[part];
    }
    return (struct value){.type = VALUE_ARRAY, .array = sorted};
}

static int delete_row(struct into *in, const struct event *ev, struct err *e)
{
    struct value key[ROWKEY_PARTS_MAX];
    struct event named = *ev;
    int rc = 0;

    if (!in->from_changes && in->op.node->n_key_names > 0)
        named.key = in_order_of_columns(in, &ev->key);
    else if (!bytes_is_null(ev->key_raw)) // key_raw includes the start of a window
        named.key = value_of_key(ev->key_raw);
    for (int way = 0; way < ROWKEY_WAYS && rc == 0; way++) {
        rc = rowkey_read(&in->key, &named, NULL, way, key, e);
        if (rc > 0)
            rc = into_delete(in, key, e);
    }
    return rc;
}

static int put_row(struct into *in, struct event *ev, struct err *e)
{
    struct tables *t = run_tables(in->op.run);
    struct value own[ROWKEY_PARTS_MAX], key[ROWKEY_PARTS_MAX];
    int rc = into_eval(in, ev, e);

    if (rc < 0)
        return rc;
    for (int i = 0; i < in->key.n; i++)
        own[i] = in->cells[in->primary_cell[i]];
    rc = rowkey_read(&in->key, ev, own, 0, key, e);
    if (rc < 0)
        return rc;
    for (int i = 0; i < in->key.n; i++)
        in->cells[in->primary_cell[i]] = key[i];
    into_claim(in, key);
    return t->ops->run(in->put, NULL, in->cells, NULL, e);
}

static int changelog_process(struct into *in, struct event *ev, struct err *e)
{
    if (in->retracts)
        return into_rows_process(in, ev, e);
    if (in->op.node->retracts) {
        run_undo_bytes(in->op.run, &in->arrived, sizeof(in->arrived));
        in->arrived = true;
    }
    return value_is_nil(&ev->view.root) ? delete_row(in, ev, e) : put_row(in, ev, e);
}

static int into_row(struct operator *o, const struct event *row, struct err *e)
{
    struct into *in = (struct into *)o;
    bool arrived = in->arrived;

    if (in->retracts)
        return into_rows_apply(in, row, e);
    in->arrived = false;
    return arrived || value_is_nil(&row->key) ? 0 : delete_row(in, row, e);
}

static int into_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct into *in = (struct into *)o;
    struct tables *t = run_tables(o->run);
    int rc;

    (void)input;
    if (in->from_changes && ev->old != NULL && value_is_nil(&ev->view.root))
        return delete_row(in, ev, e);
    if (!value_is_object(&ev->view.root) && in->op.node->into.n == 0 &&
        !(o->node->on_changelog && value_is_nil(&ev->view.root)))
        return err_set(e, LEAT_ETYPE, "a row of %s needs an object, not %s", into_table(in),
                       value_type_name(&ev->view.root));
    if (o->node->on_changelog)
        return changelog_process(in, ev, e);
    rc = into_eval(in, ev, e);
    return rc < 0 ? rc : t->ops->run(in->put, NULL, in->cells, NULL, e);
}

static void into_conditions(const struct operator *o, struct diagnostics *out)
{
    const struct into *in = (const struct into *)o;

    condition_list(&in->base64.warning, out);
    condition_list(&in->unfilled.warning, out);
}

static void into_close(struct operator *o)
{
    struct into *in = (struct into *)o;

    unfilled_columns_close(&in->unfilled);
    base64_columns_close(&in->base64);
    heap_free(in->names);
    heap_free(in->fields);
    heap_free(in->key_part);
    heap_free(in->cells);
    heap_free(in->cleared);
    heap_free(in->primary_cell);
    retraction_close(&in->retraction);
}

static const struct operator_type operator_into = {
    .size = sizeof(struct into),
    .open = into_open,
    .process = into_process,
    .row = into_row,
    .conditions = into_conditions,
    .close = into_close,
};

// --- the word ---

static int into_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    if (n->into.table < 0)
        return 0;
    return plan_check_cells(p, n, plan_row_type(p, n->into.table), n->into.columns, n->into.n, e);
}

static const char *into_id(struct plan *p, const struct plan_node *n)
{
    return arena_printf(&p->arena, "into[%s]",
                        n->into.table >= 0 ? p->tables[n->into.table].name : n->into.name);
}

static void into_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    if (p->tables[n->into.table].aggregate >= 0)
        buf_append_str(out, "  1 upsert per dirty key and commit");
    else
        buf_append_str(out, "  1 row written per record");
    if (p->tables[n->into.table].ttl != NULL)
        buf_printf(out, "  rows expire %s", p->tables[n->into.table].ttl);
    if (p->tables[n->into.table].history != NULL)
        buf_printf(out, "  history of %s", p->tables[n->into.table].history);
}

// An aggregate writes its own table itself.
static const struct operator_type *into_picks(const struct plan *p, const struct plan_node *n)
{
    return p->tables[n->into.table].aggregate >= 0 ? &operator_passive : &operator_into;
}

static void into_tables(struct declaring *d)
{
    const struct plan_node *n = d->node;
    bool is_named = n->into.table < 0 && n->into.name != NULL;
    unsigned modes = TABLE_STORE;

    if (n->on_changelog && n->into.n == 0)
        modes |= TABLE_REPLACE;
    if (n->on_changelog || is_told(d->plan, n))
        modes |= TABLE_DELETE;
    declare_table(d, is_named ? plan_table_find(d->plan, n->into.name) : n->into.table, modes);
}

static void into_fields(struct declaring *d)
{
    const struct plan_node *n = d->node;
    const struct type *row = plan_row_type(d->plan, n->into.table), *record = n->in.value;
    struct field_use use = {.role = ROLE_COLUMN, .table = n->into.table, .overwrites = true};
    bool is_closed = record != NULL && record->kind == TYPE_OBJECT && !record->open;

    declare_cells(d, use, row, n->into.columns, n->into.n);
    for (size_t i = 0; n->into.n == 0 && i < row->n_fields; i++) {
        use.name = row->fields[i].name;
        use.type = row->fields[i].type;
        use.overwrites = !is_closed || type_field(record, use.name) != NULL;
        declare_use(d, use);
    }
}

static const struct setting settings[] = {
    {SETTING("table", TABLE, struct plan_node, into.table),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS | SETTING_BY_LUA,
     .about = "A declared table or its name; after `:aggregate`, a new name creates the table from "
              "the results."},
    {SETTING("name", TEXT, struct plan_node, into.name),
     .flags = SETTING_DERIVED | SETTING_OWN_HASH | SETTING_UNSTORED},
    {SETTING_ARRAY("columns", COLUMNS, struct plan_node, into.columns, into.n),
     .flags = SETTING_ARGUMENT | SETTING_ALWAYS | SETTING_QUIET,
     .about = "An expression for each column; without them, fields are written to the columns of "
              "the same names.",
     .example = ":into(totals, { customer = \"upper(customer)\", amount = \"amount\" })"},
    {0},
};

const struct word word_into = {
    .name = "into",
    .about =
        "Upserts each record as a row: inserts it, or updates the row with the same primary key.",
    .example = ":into(totals)",
    .after = PLACE_STREAM | PLACE_AGGREGATE,
    .settings = settings,
    .kind = NODE_INTO,
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_SINK},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_APPLIED},
    .tables = into_tables,
    .fields = into_fields,
    .check_types = into_check_types,
    .id = into_id,
    .details = into_details,
    .picks = into_picks,
};
