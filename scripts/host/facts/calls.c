// SPDX-License-Identifier: Apache-2.0
//
// Calls of abstract values, the values that escape, and the rounds of the analysis.
#include "scripts/host/facts/analysis.h"

enum {
    CALLERS_MAX = 8,  // deeper calls share a frame
    FRAMES_MAX = 256, // further calls share a frame
};

// --- functions of the job ---

static struct closure *closure_of(struct analysis *x, struct atom *function)
{
    const struct file_object *o = function->object;

    if (function->closure != NULL)
        return function->closure;

    struct closure *c = function->closure = arena_zalloc(x->arena, sizeof *c);
    c->code = &o->code;
    c->upvalues = arena_alloc(x->arena, (o->n_items + 1) * sizeof(struct cell *));
    for (size_t i = 0; i < o->n_items; i++) {
        c->upvalues[i] = arena_zalloc(x->arena, sizeof(struct cell));
        c->upvalues[i]->value = values_of(x, o->items[i]);
    }
    return c;
}

static struct frame *frame_new(struct analysis *x, struct closure *c)
{
    struct frame *f = arena_zalloc(x->arena, sizeof *f);

    f->closure = c;
    f->sites = arena_zalloc(x->arena, c->code->n_code * sizeof *f->sites);
    f->cells = arena_zalloc(x->arena, (size_t)c->code->n_registers * sizeof *f->cells);
    f->parameters = arena_zalloc(x->arena, (size_t)(c->code->n_params + 1) * sizeof *f->parameters);
    x->n_frames++;
    x->steps += 4 * c->code->n_code;
    return f;
}

static struct frame *find_frame(struct analysis *x, const struct call *call, struct closure *c)
{
    bool is_shared = call->site == NULL || x->n_frames >= FRAMES_MAX;
    int n_callers = 0;

    for (struct frame *f = call->site != NULL ? call->site->callees : NULL; f != NULL; f = f->next)
        if (f->closure == c)
            return f;
    for (const struct frame *f = call->frame; f != NULL; f = f->caller)
        is_shared = is_shared || f->closure == c || ++n_callers == CALLERS_MAX;
    if (is_shared) {
        c->shared = c->shared != NULL ? c->shared : frame_new(x, c);
        return c->shared;
    }

    struct frame *f = frame_new(x, c);
    f->caller = call->frame;
    f->next = call->site->callees;
    call->site->callees = f;
    return f;
}

static struct results call_function(struct analysis *x, const struct call *c, struct atom *function)
{
    struct frame *f = find_frame(x, c, closure_of(x, function));
    int n_params = f->closure->code->n_params;
    bool is_due = f->round != x->round;

    for (int i = 0; i < n_params; i++)
        is_due |= values_add(x, &f->parameters[i], list_at(&c->arguments, i));
    for (int i = n_params; i <= n_params || i <= c->arguments.n; i++)
        is_due |= values_add(x, &f->varargs, list_at(&c->arguments, i));
    if (is_due && !f->is_running && !analysis_gave_up(x)) {
        f->round = x->round;
        f->is_running = true;
        frame_run(x, f);
        f->is_running = false;
    }
    return f->results;
}

// --- ctx ---

// A table's methods and SQL read whatever fields a record has.
static void store_arguments(struct analysis *x, const struct list *arguments)
{
    for (int i = 1; i <= arguments->n; i++) {
        unsigned kinds = values_deep(x, list_at(arguments, i)).kinds;

        if (kinds & ATOM_RECORD)
            values_add_name(x, &x->fields_read, BYTES_NULL);
        x->uses_stored_whole |= (kinds & ATOM_STORED) != 0;
    }
}

static struct results call_ctx(struct analysis *x, const struct call *c, struct bytes method)
{
    struct values nil = values_of_kinds(x, ATOM_NIL);

    if (bytes_eq_str(method, "retry") || bytes_eq_str(method, "reject"))
        return (struct results){0}; // they raise an error
    if (bytes_eq_str(method, "emit")) {
        values_add(x, &x->emitted, list_at(&c->arguments, 1));
        if (x->is_in_doubt)
            values_add(x, &x->doubtful, list_at(&c->arguments, 1));
        values_add(x, &x->emit_options, list_at(&c->arguments, 2));
        if (c->arguments.n > 2)
            values_add(x, &x->written_emit_options, c->arguments.items[2]);
    } else {
        store_arguments(x, &c->arguments);
    }
    if (bytes_eq_str(method, "timer") || bytes_eq_str(method, "deadline"))
        flows_hide(x, list_at(&c->arguments, 1));
    if (x->follows_nulls && bytes_eq_str(method, "event"))
        values_add(x, &x->events, list_at(&c->arguments, 2));
    return (struct results){nil, nil};
}

static void add_statements(struct analysis *x, struct values sql)
{
    for (size_t i = 0; i < sql.n; i++)
        if (sql.atoms[i]->kind != ATOM_NIL) // for which the call fails
            values_add_name(x, &x->statements,
                            sql.atoms[i]->kind == ATOM_TEXT ? sql.atoms[i]->name : BYTES_NULL);
}

static struct results call_db(struct analysis *x, const struct call *c, const struct atom *method)
{
    struct table_call **at = &x->table_calls;
    unsigned kinds = method->kind == ATOM_DB_SQL ? ATOMS_UNKNOWN : ATOM_OTHER | ATOM_NIL;

    store_arguments(x, &c->arguments);
    if (method->kind == ATOM_DB_SQL)
        add_statements(x, list_at(&c->arguments, 1));
    for (int i = 2; x->follows_flows && method->kind == ATOM_DB_SQL && i <= c->arguments.n; i++)
        values_add(x, &x->sql_arguments, list_at(&c->arguments, i));
    if (method->kind == ATOM_DB_METHOD && c->site->table_call == NULL) {
        while (*at != NULL)
            at = &(*at)->next;
        *at = c->site->table_call = arena_zalloc(x->arena, sizeof **at);
    }
    if (method->kind == ATOM_DB_METHOD) {
        values_add(x, &c->site->table_call->methods, values_of(x, *method));
        values_add(x, &c->site->table_call->key, list_at(&c->arguments, 1));
        values_add(x, &c->site->table_call->columns, list_at(&c->arguments, 2));
    }

    struct values result = values_of_kinds(x, kinds);
    if (method->kind == ATOM_DB_SQL)
        result = nulls_origin(x, result, ORIGIN_SQL, BYTES_NULL);
    else if (bytes_eq_str(method->name, "get"))
        result = nulls_origin(x, result, ORIGIN_ROW, method->within);
    return (struct results){result, values_of_kinds(x, ATOM_NIL)};
}

// --- escapes ---

void call_escape(struct analysis *x, struct values v)
{
    unsigned followed = ATOM_RECORD | ATOM_CTX | ATOM_CTX_METHOD | ATOM_DB | ATOM_DB_TABLE |
                        ATOM_DB_METHOD | ATOMS_TABLE | ATOMS_FUNCTION;

    x->uses_stored_whole |= (v.kinds & ATOM_STORED) != 0;
    values_add(x, &x->escaped, values_only(x, v, followed));
}

bool call_may_be_hidden(const struct analysis *x)
{
    return (x->escaped.kinds & (ATOMS_FUNCTION | ATOM_CTX | ATOM_CTX_METHOD | ATOM_DB |
                                ATOM_DB_TABLE | ATOM_DB_METHOD)) != 0;
}

static struct results call_unknown(struct analysis *x, const struct call *c)
{
    struct values unknown = values_of_kinds(x, ATOMS_UNKNOWN);

    if (!call_may_be_hidden(x))
        return library_call(x, c, BYTES_NULL);
    for (int i = 0; i <= c->arguments.n; i++) {
        call_escape(x, list_at(&c->arguments, i));
        flows_hide(x, list_at(&c->arguments, i));
        if (list_at(&c->arguments, i).kinds & ATOM_FIELD)
            values_add_name(x, &x->fields_read, BYTES_NULL);
    }
    return (struct results){unknown, unknown};
}

static void escape_contents(struct analysis *x, const struct file_object *table)
{
    x->steps += table->n_items / ITEMS_PER_STEP;
    for (size_t i = 0; i < table->n_items; i++)
        if (table->items[i].object != NULL && !table->items[i].object->is_data)
            call_escape(x, values_of(x, table->items[i]));
    if (table->metatable != NULL)
        call_escape(
            x, values_of(x, (struct atom){.kind = ATOM_FILE_TABLE, .object = table->metatable}));
}

// Does with the values that have escaped whatever unknown code could do.
static void use_escaped(struct analysis *x)
{
    struct call call = {.arguments.rest = values_of_kinds(x, ATOMS_UNKNOWN)};

    call_escape(x, values_deep(x, x->escaped));

    struct values escaped = x->escaped;
    for (size_t i = 0; i < escaped.n && !analysis_gave_up(x); i++) {
        struct atom *a = escaped.atoms[i];

        if (a->kind & ATOMS_FUNCTION) {
            struct results r = call_function(x, &call, a);

            call_escape(x, values_join(x, r.first, r.rest));
            flows_hide(x, r.first);
            flows_hide(x, r.rest);
        } else if (a->kind == ATOM_FILE_TABLE) {
            escape_contents(x, a->object);
        } else if (a->kind == ATOM_DB_TABLE) {
            values_add_name(x, &x->tables_read, a->name);
            values_add_name(x, &x->tables_written, a->name);
            x->deletes_rows = true;
        }
    }
}

// --- any value ---

static struct results call_atom(struct analysis *x, const struct call *c, struct atom *callee)
{
    struct results r;

    switch (callee->kind) {
    case ATOM_FILE_FUNCTION:
    case ATOM_CLOSURE: // a key that a function returns does not make a constant row
        r = call_function(x, c, callee);
        return (struct results){values_widen(x, r.first), values_widen(x, r.rest)};
    case ATOM_CTX_METHOD:
        return call_ctx(x, c, callee->name);
    case ATOM_DB_SQL:
    case ATOM_DB_METHOD:
        return call_db(x, c, callee);
    case ATOM_LIBRARY:
    case ATOM_SCALAR:
        r = library_call(x, c, callee->name);
        return (struct results){nulls_result(x, c, callee->name, r.first), r.rest};
    case ATOM_FILE_TABLE:
    case ATOM_BUILT: // by __call
        x->uses_metatable |= callee->object != NULL && callee->object->metatable != NULL;
        call_escape(x, values_of(x, *callee));
        return call_unknown(x, c);
    case ATOM_OTHER:
        return call_unknown(x, c);
    default:
        return (struct results){0};
    }
}

struct results call_value(struct analysis *x, const struct call *c, struct values callee)
{
    struct results all = {0};

    if (++x->depth >= NESTED_MAX)
        x->steps += ANALYSIS_STEPS_MAX;
    for (size_t i = 0; i < callee.n && !analysis_gave_up(x); i++) {
        struct results r = call_atom(x, c, callee.atoms[i]);

        all =
            (struct results){values_join(x, all.first, r.first), values_join(x, all.rest, r.rest)};
    }
    x->depth--;
    return all;
}

// An entity's `decide` gets ctx as its third argument.
void analysis_run(struct analysis *x, struct atom function, unsigned record)
{
    struct atom *root = values_of(x, function).atoms[0];
    bool has_third = function.object->code.n_params > 2;
    struct values arguments[] = {
        values_of_kinds(x, record),
        values_of_kinds(x, has_third ? ATOM_CTX | ATOM_OTHER : ATOM_CTX),
        values_of_kinds(x, ATOM_CTX | ATOM_NIL),
    };
    struct site site = {0};
    struct call call = {NULL, &site, {arguments, 3, values_of_kinds(x, ATOM_NIL)}};

    if (has_third)
        arguments[1] = nulls_origin(x, arguments[1], ORIGIN_ENTITY, BYTES_NULL);
    x->built = &x->foreign;
    do {
        x->round++;
        x->has_grown = x->indexes_nil = false;
        x->returned = call_function(x, &call, root).first;
        use_escaped(x);
    } while (x->has_grown && !analysis_gave_up(x));
}
