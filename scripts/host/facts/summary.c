// SPDX-License-Identifier: Apache-2.0
//
// Runs the analysis of a function, and turns what it has found into a struct fn_facts.
#include "scripts/host/facts/analysis.h"

#include <stdlib.h>

#include "runtime/plan/effects/fn_flows.h"
#include "runtime/plan/plan.h"
#include "scripts/host/script_host.h"
#include "scripts/sandbox/bytecode.h"

enum { COLUMNS_MAX = 64, KEY_BYTES_MAX = 256 };

static enum fact fact_of(bool is_found, bool is_unknown)
{
    if (is_found)
        return FACT_YES;
    return is_unknown ? FACT_UNKNOWN : FACT_NO;
}

// Moves a list into the arena, aligned.
static void *keep_list(struct buf *list, struct arena *a)
{
    void *items = arena_alloc(a, list->n + 1);

    if (list->n > 0)
        memcpy(items, list->p, list->n);
    buf_deinit(list);
    return items;
}

// --- names ---

static int compare_names(const void *a, const void *b)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

// Takes a list of struct bytes.
static struct name_set set_of_list(struct buf *list, struct arena *a)
{
    size_t n_all = list->n / sizeof(struct bytes), n = 0;
    struct bytes *names = keep_list(list, a);

    qsort(names, n_all, sizeof *names, compare_names);
    for (size_t i = 0; i < n_all; i++)
        if (n == 0 || !bytes_eq(names[n - 1], names[i]))
            names[n++] = arena_copy(a, names[i]);
    return (struct name_set){names, n, false};
}

// An atom without a name makes the set open.
static struct name_set set_of(struct values v, bool is_open, struct arena *a)
{
    struct buf list = BUF_EMPTY;

    for (size_t i = 0; i < v.n; i++) {
        if (bytes_is_null(v.atoms[i]->name))
            is_open = true;
        else
            buf_append(&list, &v.atoms[i]->name, sizeof(struct bytes));
    }

    struct name_set set = set_of_list(&list, a);
    set.is_open = is_open;
    return set;
}

static bool has_constant(const struct fn_facts *facts, const char *name)
{
    return name_set_has(&facts->constants, bytes_str(name));
}

static struct bytes keep_name(struct bytes name, struct arena *a)
{
    return bytes_is_null(name) ? name : arena_copy(a, name);
}

// --- moves ---

static void add_moves(struct analysis *x, const struct built_field *f, struct buf *moves,
                      struct arena *a)
{
    struct values fields = values_only(x, f->value, ATOM_FIELD);
    struct values others = values_without(x, f->value, ATOM_FIELD | ATOMS_FALSY);
    struct fn_move m = {.to = keep_name(f->name, a)};

    for (size_t i = 0; i < fields.n; i++) {
        m.from = keep_name(fields.atoms[i]->name, a);
        m.within = keep_name(fields.atoms[i]->within, a);
        m.kind = bytes_is_null(m.from) ? MOVE_ANY_FIELD : MOVE_FIELD;
        m.never_nil = fields.atoms[i]->number != 0;
        buf_append(moves, &m, sizeof m);
    }
    if (fields.n > 0 && others.n == 0)
        return;

    struct values sources = values_sources(x, values_deep(x, others), false);
    m = (struct fn_move){.to = m.to,
                         .kind = MOVE_COMPUTED,
                         .never_nil = !(f->value.kinds & ATOM_NIL),
                         .may_be_key = (f->value.kinds & ATOM_KEY) != 0,
                         .sources = set_of(sources, false, a)};
    for (size_t i = 0; i < sources.n; i++)
        m.is_scaled = m.is_scaled || sources.atoms[i]->number != 0;
    for (size_t i = 0; i < others.n; i++)
        m.is_stored |= others.atoms[i]->kind == ATOM_OTHER && others.atoms[i]->number != 0;
    buf_append(moves, &m, sizeof m);
}

static void find_moves(struct analysis *x, struct fn_facts *facts, struct arena *a)
{
    struct buf moves = BUF_EMPTY;

    for (const struct built *t = x->built; t != NULL; t = t->next)
        for (const struct built_field *f = t->fields; f != NULL; f = f->next)
            add_moves(x, f, &moves, a);
    facts->n_moves = moves.n / sizeof *facts->moves;
    facts->moves = keep_list(&moves, a);
    facts->has_other_moves = (x->escaped.kinds & ATOM_RECORD) != 0;
}

static void find_null_moves(const struct reachable *r, struct fn_facts *facts, struct arena *a)
{
    struct buf moves = BUF_EMPTY;
    bool has_field = false;

    for (size_t i = 0; i < facts->n_moves; i++)
        has_field |= facts->moves[i].kind != MOVE_COMPUTED || facts->moves[i].is_stored ||
                     facts->moves[i].sources.n > 0;
    facts->has_other_null_moves = false;
    if (has_field || facts->has_other_moves || has_constant(facts, "state") ||
        has_constant(facts, "event") || has_constant(facts, "data"))
        facts->has_other_null_moves = !nulls_find(r->arena, r->function, &moves, a);
    else if (facts->fields_read.n > 0)
        nulls_find_value(r->arena, r->function, &moves, a);
    facts->n_null_moves = moves.n / sizeof *facts->null_moves;
    facts->null_moves = keep_list(&moves, a);
}

static void find_flows(const struct reachable *r, struct fn_facts *facts, struct arena *a)
{
    struct buf flows = BUF_EMPTY;

    if (!flows_find(r->arena, r->function, &flows, a))
        return;
    facts->n_flows = flows.n / sizeof *facts->flows;
    facts->flows = keep_list(&flows, a);
}

// Runs a condition once without each field that it reads. The runs share one budget of steps.
static void find_needed_fields(const struct reachable *r, struct fn_facts *facts, struct arena *a)
{
    struct buf for_true = BUF_EMPTY, for_false = BUF_EMPTY;
    size_t steps = 0;

    for (size_t i = 0; i < facts->fields_read.n; i++) {
        struct bytes name = facts->fields_read.names[i];
        struct analysis x = {.arena = r->arena, .steps = steps, .absent_field = name};

        analysis_run(&x, r->function, ATOM_RECORD);
        if (analysis_gave_up(&x))
            break;
        if (!(x.returned.kinds & ~(unsigned)ATOMS_FALSY))
            buf_append(&for_true, &name, sizeof name);
        if (!(x.returned.kinds & ATOMS_FALSY))
            buf_append(&for_false, &name, sizeof name);
        steps = x.steps;
    }
    facts->true_needs = set_of_list(&for_true, a);
    facts->false_needs = set_of_list(&for_false, a);
}

// --- constant rows ---

static void add_column(struct buf *columns, struct bytes name, const struct atom *literal,
                       struct arena *a)
{
    if (literal == NULL || !(literal->kind & ATOMS_LITERAL) || literal->name.n > KEY_BYTES_MAX ||
        columns->n == COLUMNS_MAX * sizeof(struct plan_field))
        return;

    struct plan_field column = {.name = keep_name(name, a)};
    column.expr.constant = literal->kind == ATOM_TEXT
                               ? value_text(arena_copy(a, literal->name))
                               : value_int(literal->kind == ATOM_TRUE ? 1 : literal->number);
    buf_append(columns, &column, sizeof column);
}

static void add_copy(struct buf *copies, struct bytes column, struct values v, struct arena *a)
{
    const struct atom *first = NULL;

    for (size_t i = 0; i < v.n; i++) {
        const struct atom *x = v.atoms[i];
        bool is_key = x->kind == ATOM_OTHER && !bytes_is_null(x->within);
        bool is_field =
            x->kind == ATOM_FIELD && !bytes_is_null(x->name) && bytes_is_null(x->within);

        if (x->kind & (ATOMS_FALSY | ATOM_KEY))
            continue;
        first = first != NULL ? first : x;
        if ((!is_key && !is_field) || x->kind != first->kind || !bytes_eq(x->name, first->name))
            return;
    }
    if (first != NULL)
        buf_append(copies, &(struct fn_copy){keep_name(column, a), keep_name(first->name, a)},
                   sizeof(struct fn_copy));
}

// A field with a computed name may replace any other.
static bool has_known_fields(const struct built *t)
{
    for (const struct built_field *f = t->fields; f != NULL; f = f->next)
        if (bytes_is_null(f->name))
            return false;
    return t->originals.n == 0;
}

// A loop that copies fields under their computed names makes a copy too.
static bool may_be_record(const struct atom *table)
{
    if (table->built == NULL)
        return table->kind == ATOM_RECORD;
    for (const struct built_field *f = table->built->fields; f != NULL; f = f->next)
        for (size_t i = 0; i < f->value.n && bytes_is_null(f->name); i++)
            if (f->value.atoms[i]->kind == ATOM_FIELD && bytes_is_null(f->value.atoms[i]->name) &&
                bytes_is_null(f->value.atoms[i]->within))
                return true;
    return (table->built->originals.kinds & ATOM_RECORD) != 0;
}

static struct fn_row row_of(const struct atom *method, struct values key, struct arena *a)
{
    struct fn_row row = {.table = arena_printf(a, "%.*s", BYTES_FMT(method->within)),
                         .writes = !bytes_eq_str(method->name, "get")};
    const struct atom *only = key.n == 1 ? key.atoms[0] : &(struct atom){.kind = ATOM_OTHER};
    bool is_built = only->kind == ATOM_BUILT && has_known_fields(only->built);
    struct buf columns = BUF_EMPTY, copies = BUF_EMPTY;

    row.stores = bytes_eq_str(method->name, "put") || bytes_eq_str(method->name, "insert");
    row.patches = bytes_eq_str(method->name, "patch");
    for (size_t i = 0; i < key.n; i++)
        row.stores_record |= may_be_record(key.atoms[i]);
    if (bytes_eq_str(method->name, "put") && !is_built && only->kind != ATOM_FILE_TABLE)
        return row;
    add_column(&columns, BYTES_NULL, values_literal(key), a);
    add_copy(&copies, BYTES_NULL, key, a);
    for (const struct built_field *f = is_built ? only->built->fields : NULL; f != NULL;
         f = f->next) {
        add_column(&columns, f->name, values_literal(f->value), a);
        add_copy(&copies, f->name, f->value, a);
    }
    row.n_copies = (int)(copies.n / sizeof *row.copies);
    row.copies = keep_list(&copies, a);
    for (size_t i = 0; only->kind == ATOM_FILE_TABLE && i < only->object->n_items; i += 2)
        if (only->object->items[i].kind == ATOM_TEXT)
            add_column(&columns, only->object->items[i].name, &only->object->items[i + 1], a);
    row.n_constants = (int)(columns.n / sizeof *row.constants);
    row.constants = keep_list(&columns, a);
    return row;
}

// Returns the names of the fields that the tables may have.
static struct name_set names_of_fields(struct values tables, struct arena *a)
{
    struct name_set set = {0};
    struct buf names = BUF_EMPTY;

    for (size_t i = 0; i < tables.n; i++) {
        const struct built *t = tables.atoms[i]->built;

        if (t == NULL || !has_known_fields(t)) {
            set.is_open |= tables.atoms[i]->kind != ATOM_NIL;
            continue;
        }
        for (const struct built_field *f = t->fields; f != NULL; f = f->next) {
            set.names = (const void *)names.p;
            if (name_set_has(&set, f->name))
                continue;

            struct bytes name = arena_copy(a, f->name);
            buf_append(&names, &name, sizeof name);
            qsort(names.p, ++set.n, sizeof name, compare_names);
        }
    }
    set.names = keep_list(&names, a);
    return set;
}

static bool is_from_key(struct values v)
{
    for (size_t i = 0; i < v.n; i++)
        if ((v.atoms[i]->kind & (ATOM_OTHER | ATOM_SOURCE)) && !bytes_is_null(v.atoms[i]->within))
            return true;
    return false;
}

static struct name_set columns_from_key(struct analysis *x, struct values key, struct arena *a)
{
    struct values names = {0};

    for (size_t i = 0; i < key.n; i++)
        for (const struct built_field *f = key.atoms[i]->built ? key.atoms[i]->built->fields : NULL;
             f != NULL; f = f->next)
            if (is_from_key(f->value))
                values_add_name(x, &names, f->name);
    return set_of(names, is_from_key(key), a);
}

static bool may_overwrite(struct values methods)
{
    for (size_t i = 0; i < methods.n; i++) {
        struct bytes name = methods.atoms[i]->name;

        if (bytes_is_null(name) || bytes_eq_str(name, "put") || bytes_eq_str(name, "patch") ||
            bytes_eq_str(name, "delete"))
            return true;
    }
    return false;
}

static void find_rows(struct analysis *x, struct fn_facts *facts, struct arena *a)
{
    struct buf rows = BUF_EMPTY;

    for (const struct table_call *c = x->table_calls; c != NULL; c = c->next) {
        if (c->methods.n != 1 || bytes_is_null(c->methods.atoms[0]->within)) {
            facts->has_other_rows = true;
            facts->has_other_overwrites |= may_overwrite(c->methods);
            continue;
        }

        struct fn_row row = row_of(c->methods.atoms[0], c->key, a);
        bool puts = bytes_eq_str(c->methods.atoms[0]->name, "put");

        row.puts_record = puts && (c->key.kinds & ~(unsigned)ATOM_NIL) == ATOM_RECORD;
        if (row.patches || puts)
            row.overwrites = names_of_fields(row.patches ? c->columns : c->key, a);
        row.deletes = bytes_eq_str(c->methods.atoms[0]->name, "delete");
        row.overwrites.is_open |= row.deletes;
        row.from_key = columns_from_key(x, c->key, a);
        buf_append(&rows, &row, sizeof row);
    }
    facts->n_rows = rows.n / sizeof *facts->rows;
    facts->rows = keep_list(&rows, a);
}

// --- ctx ---

static bool is_only_nil_or_empty(struct values v)
{
    for (size_t i = 0; i < v.n; i++) {
        const struct built *t = v.atoms[i]->built;

        if (v.atoms[i]->kind != ATOM_NIL &&
            (t == NULL || t->fields != NULL || t->elements.n > 0 || t->originals.n > 0))
            return false;
    }
    return true;
}

// The values of `...` are not told apart, so any of them may seem to be the options. They count
// only in code that names the option.
static enum fact find_sets_key(struct analysis *x, const struct fn_facts *facts)
{
    bool names_key = has_constant(facts, "key");
    bool is_lost = (x->escaped.kinds & (ATOM_CTX | ATOM_CTX_METHOD)) && has_constant(facts, "emit");
    struct values options = names_key ? x->emit_options : x->written_emit_options;
    struct values key = index_get(x, values_only(x, options, ATOMS_TABLE),
                                  values_named(x, ATOM_TEXT, BYTES_LIT("key")));

    return fact_of((key.kinds & ~(unsigned)ATOM_NIL) != 0,
                   (is_lost && names_key) || (x->written_emit_options.kinds & ATOM_SCALAR) ||
                       (options.kinds & (ATOM_RECORD | ATOM_FIELD | ATOM_OTHER)));
}

// A member of a ctx that has escaped counts as unused if no constant names it.
static void find_ctx_uses(struct analysis *x, struct fn_facts *facts, struct arena *a)
{
    bool is_lost = (x->escaped.kinds & ATOM_CTX) != 0;
    bool is_db_lost = (x->escaped.kinds & ATOM_DB) || (is_lost && has_constant(facts, "db"));
    enum fact sets_key = find_sets_key(x, facts);

    facts->uses_db =
        fact_of(x->uses_db, is_db_lost || name_set_has(&facts->code_constants, BYTES_LIT("db")));
    facts->uses_sql = fact_of(x->uses_sql, is_db_lost);
    facts->statements = set_of(x->statements, is_db_lost || (x->escaped.kinds & ATOM_DB_SQL), a);
    facts->tables_read = set_of(x->tables_read, is_db_lost || x->uses_sql, a);
    facts->tables_written = set_of(x->tables_written, is_db_lost || x->uses_sql, a);
    facts->deletes_rows = fact_of(x->deletes_rows, is_db_lost || x->uses_sql);
    facts->methods = set_of(x->methods, is_lost, a);
    facts->sets_key = sets_key;
    facts->uses_untyped_bytes = x->decodes_bytes || (x->string_operands & ATOM_KEY) ||
                                (x->reads_headers && (x->string_operands & ATOM_OTHER));
    facts->sets_state =
        fact_of(!is_only_nil_or_empty(x->states), is_lost && has_constant(facts, "state"));
    // The state is among the foreign tables. These functions of `table` are not seen to assign.
    bool edits = is_lost || x->states.n > 0 || x->foreign.fields != NULL ||
                 x->foreign.elements.n > 0 || has_constant(facts, "remove") ||
                 has_constant(facts, "move") || has_constant(facts, "sort");

    facts->keeps_state = facts->keeps_state || !edits;
}

// --- the record ---

static void find_record_uses(struct analysis *x, struct fn_facts *facts, struct arena *a)
{
    struct values out = values_deep(x, values_join(x, x->returned, x->emitted));
    bool is_lost = (x->escaped.kinds & ATOM_RECORD) != 0, has_any_field = false;

    for (size_t i = 0; i < out.n; i++)
        has_any_field |= out.atoms[i]->kind == ATOM_FIELD && bytes_is_null(out.atoms[i]->name) &&
                         bytes_is_null(out.atoms[i]->within);
    facts->fields_read = set_of(x->fields_read, is_lost, a);

    struct fn_nested_read *reads = arena_alloc(a, (x->nested_read.n + 1) * sizeof *reads);
    for (size_t i = 0; i < x->nested_read.n; i++)
        reads[i] = (struct fn_nested_read){arena_copy(a, x->nested_read.atoms[i]->within),
                                           arena_copy(a, x->nested_read.atoms[i]->name)};
    facts->nested_reads = reads;
    facts->n_nested_reads = x->nested_read.n;
    facts->forwards_record = fact_of((out.kinds & ATOM_RECORD) != 0, is_lost || has_any_field);
}

// A copy of the record is read like the record, even for a field that the function has assigned.
static void find_reads(struct analysis *x, struct fn_facts *facts, struct arena *a)
{
    struct fn_read *reads = arena_alloc(a, (x->reads.n + 1) * sizeof *reads);
    struct values optional = x->optional;

    for (size_t i = 0; i < x->reads.n; i++) {
        const struct atom *r = x->reads.atoms[i];

        reads[i] = (struct fn_read){keep_name(r->within, a), keep_name(r->name, a), r->number != 0};
    }
    for (const struct built *t = x->built; t != NULL; t = t->next)
        for (const struct built_field *f = t->fields; f != NULL && t->originals.n > 0; f = f->next)
            values_add_name(x, &optional, f->name);
    facts->reads = reads;
    facts->n_reads = x->reads.n;
    facts->fields_optional = set_of(optional, false, a);
    facts->fields_returned = set_of(values_only(x, x->returned, ATOM_FIELD), false, a);
}

// --- the whole ---

// Returns the undefined globals that are read, and the fields of functions, such as json.encode.
static struct name_set unknown_globals(const struct analysis *x, const struct reachable *r,
                                       struct arena *a)
{
    struct name_set read = set_of(x->globals, false, r->arena);
    struct name_set defined = set_of_list(r->defined_globals, r->arena);
    struct name_set functions = set_of_list(r->global_functions, r->arena);
    struct buf unknown = BUF_EMPTY;

    for (size_t i = 0; i < read.n; i++) {
        struct bytes name = read.names[i];
        const uint8_t *dot = memchr(name.p, '.', name.n);

        if (dot != NULL ? name_set_has(&functions, bytes_of(name.p, (size_t)(dot - name.p)))
                        : !name_set_has(&defined, name))
            buf_append(&unknown, &name, sizeof name);
    }
    return set_of_list(&unknown, a);
}

static void interpret(const struct reachable *r, struct fn_facts *facts, struct arena *a)
{
    struct analysis x = {.arena = r->arena};
    struct fn_facts found;

    if (!has_constant(facts, "db")) {
        facts->uses_db = facts->uses_sql = FACT_NO;
        facts->tables_read.is_open = facts->tables_written.is_open = false;
    }
    if (!has_constant(facts, "emit"))
        facts->sets_key = FACT_NO;
    facts->keeps_state = !has_constant(facts, "state");
    if (r->has_code_in_keys)
        return;
    analysis_run(&x, r->function, ATOM_RECORD | ATOM_NIL);
    find_rows(&x, facts, a);
    facts->unknown_globals = unknown_globals(&x, r, a);
    found = *facts;
    find_ctx_uses(&x, &found, a);
    find_record_uses(&x, &found, a);
    find_reads(&x, &found, a);
    find_moves(&x, &found, a);
    if (analysis_gave_up(&x))
        return;
    find_null_moves(r, &found, a);
    find_flows(r, &found, a);
    if ((x.returned.kinds & (ATOM_TRUE | ATOM_FALSE)) && !(x.returned.kinds & ATOM_BUILT))
        find_needed_fields(r, &found, a);
    if (has_constant(facts, "state") || found.tables_read.n > 0)
        found.names_stored_fields = nulls_names_stored_fields(r->arena, r->function);
    found.may_drop = x.returned.kinds & ATOM_NIL ? FACT_UNKNOWN : FACT_NO;
    found.written_for_nil =
        set_of(deletions_find(r->arena, r->function, &found), found.tables_written.is_open, a);
    *facts = found;
}

static bool assigns_state(const struct buf *assignments)
{
    struct assignment a = {.to = ASSIGNED_ANY_NAME};

    for (size_t at = 0; at < assignments->n && a.to != ASSIGNED_STATE; at += sizeof a)
        memcpy(&a, assignments->p + at, sizeof a);
    return a.to == ASSIGNED_STATE;
}

struct reading {
    int index;
    struct reachable *reachable;
};

static int read_function(lua_State *L)
{
    const struct reading *reading = lua_touserdata(L, 1);

    host_push_key(L, KEY_FUNCTIONS);
    (void)lua_rawgeti(L, -1, reading->index);
    reachable_read(L, lua_gettop(L), reading->reachable);
    return 0;
}

const struct fn_facts *function_facts(struct host *h, int index, struct arena *a)
{
    struct buf constants = BUF_EMPTY, in_code = BUF_EMPTY, numbers = BUF_EMPTY;
    struct buf assignments = BUF_EMPTY, method_names = BUF_EMPTY;
    struct buf globals = BUF_EMPTY, functions = BUF_EMPTY;
    struct arena scratch = {0};
    struct reachable r = {.arena = &scratch,
                          .constants = &constants,
                          .code_constants = &in_code,
                          .code_numbers = &numbers,
                          .assignments = &assignments,
                          .method_names = &method_names,
                          .defined_globals = &globals,
                          .global_functions = &functions};
    struct fn_facts *facts = arena_alloc(a, sizeof *facts);
    struct err e;
    bool is_walked = h->L != NULL && !h->spent &&
                     host_run(h, read_function, &(struct reading){index, &r}, 0, &e) == 0;
    bool is_read = is_walked && r.function.kind == ATOM_FILE_FUNCTION;

    *facts = fn_facts_unknown;
    facts->constants = set_of_list(&constants, a);
    facts->code_constants = set_of_list(&in_code, a);
    facts->constants.is_open = facts->code_constants.is_open = !is_read;
    facts->method_names = set_of_list(&method_names, a);
    facts->method_names.is_open = !is_walked;
    facts->n_code_numbers = numbers.n / sizeof(double);
    facts->code_numbers = keep_list(&numbers, a);
    facts->sets_state_of_parameter = fact_of(assigns_state(&assignments), false);
    if (is_read)
        interpret(&r, facts, a);
    facts->uses_untyped_bytes = facts->uses_untyped_bytes && h->lacks_binary_words;
    buf_deinit(&assignments);
    buf_deinit(&globals);
    buf_deinit(&functions);
    arena_deinit(&scratch);
    return facts;
}
