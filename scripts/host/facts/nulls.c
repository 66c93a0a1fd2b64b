// SPDX-License-Identifier: Apache-2.0
//
// A definite-assignment analysis that finds the struct fn_null_move of a function. It is a run of
// its own (analysis.follows_nulls), which differs in two ways:
//
//   - A field of the record has its whole path, and stands for its own nil. So ATOM_NIL is a nil
//     that has another cause.
//   - The `number` of an ATOM_BUILT has a bit for each of the table's fields that has been assigned
//     on every path to this place.
#include "scripts/host/facts/analysis.h"

enum { FIELD_BITS = 63, PATH_MAX_NAMES = 8 };

// --- while the function runs ---

static int path_length(const struct atom *field)
{
    return field != NULL && field->kind == ATOM_FIELD ? 1 + path_length(field->parent) : 0;
}

struct values nulls_field(struct analysis *x, const struct atom *of, struct bytes name)
{
    struct atom field = {.kind = ATOM_FIELD, .name = name};

    field.parent = path_length(of) < PATH_MAX_NAMES ? of : NULL;
    return values_with(x, values_of(x, field), ATOM_FALSE);
}

static struct values nulls_possible(struct analysis *x, struct values v)
{
    struct values fields = {0};

    for (size_t i = 0; x->follows_nulls && i < v.n; i++)
        if (v.atoms[i]->kind == ATOM_FIELD && v.atoms[i]->number == 0)
            fields = values_join(x, fields, values_of(x, *v.atoms[i]));
    return fields;
}

struct values nulls_test(struct analysis *x, struct values v)
{
    struct values fields = nulls_possible(x, v);

    for (size_t i = 0; i < fields.n; i++)
        values_add_name(x, &x->fields_tested, fields.atoms[i]->name);
    return fields;
}

static int64_t bit_of(const struct built *t, struct bytes name)
{
    const struct built_field *f = t->fields;

    for (int i = 0; f != NULL && i < FIELD_BITS && !bytes_is_null(name); f = f->next, i++)
        if (!bytes_is_null(f->name) && bytes_eq(f->name, name))
            return INT64_C(1) << i;
    return 0;
}

static int64_t assigned_in_all(const struct built *t, struct values v)
{
    int64_t bits = INT64_MAX;

    for (size_t i = 0; i < v.n; i++)
        if (v.atoms[i]->built == t)
            bits &= v.atoms[i]->number;
    return bits;
}

struct values nulls_assigned(struct analysis *x, struct values v, struct values other,
                             struct bytes name)
{
    if (!x->follows_nulls || !(v.kinds & ATOM_BUILT))
        return v;

    struct values tables = values_only(x, v, ATOM_BUILT), all = values_without(x, v, ATOM_BUILT);
    for (size_t i = 0; i < tables.n; i++) {
        struct atom t = {.kind = ATOM_BUILT, .built = tables.atoms[i]->built};

        t.number = assigned_in_all(t.built, tables) & assigned_in_all(t.built, other);
        t.number |= bit_of(t.built, name);
        all = values_join(x, all, values_of(x, t));
    }
    return all;
}

// --- afterwards ---

// What the tables that may go to one outlet hold in one field.
struct holding {
    struct bytes name;
    struct values value;
    bool is_certain; // each table has been assigned the field, and by code that was followed
};

// Returns whether the table has been assigned the field.
static bool find_holding(struct analysis *x, const struct atom *table, struct holding *h, int depth)
{
    const struct built *t = table->built;

    if (t == NULL || depth == PATH_MAX_NAMES || index_has_escaped(x, table)) {
        h->is_certain = false;
        return false;
    }
    for (const struct built_field *f = t->fields; f != NULL; f = f->next, x->steps++)
        if (bytes_is_null(f->name) || bytes_eq(f->name, h->name))
            h->value = values_join(x, h->value, f->value);

    size_t n_assigned = 0;
    for (size_t i = 0; i < t->changes.n && !analysis_gave_up(x); i++)
        n_assigned += find_holding(x, t->changes.atoms[i], h, depth + 1);
    return (table->number & bit_of(t, h->name)) != 0 ||
           (n_assigned > 0 && n_assigned == t->changes.n);
}

static bool is_same_path(const struct atom *a, const struct atom *b)
{
    if (a == NULL || b == NULL || a->kind != ATOM_FIELD || b->kind != ATOM_FIELD)
        return a == b;
    return bytes_eq(a->name, b->name) && is_same_path(a->parent, b->parent);
}

// Returns whether `a` is `b`, or an object that contains it.
static bool is_on_path(const struct atom *a, const struct atom *b)
{
    while (path_length(b) > path_length(a))
        b = b->parent;
    return is_same_path(a, b);
}

// Returns false, and keeps only the last name, unless the path has constant names from the record.
static bool keep_path(const struct atom *field, struct fn_null_move *m, struct arena *a)
{
    size_t n = (size_t)path_length(field);
    struct bytes *path = arena_zalloc(a, (n + 1) * sizeof *path);

    m->from = arena_copy(a, field->name);
    for (size_t i = n; i > 0; field = field->parent) {
        if (bytes_is_null(field->name))
            return false;
        path[--i] = arena_copy(a, field->name);
    }
    if (field == NULL || field->kind != ATOM_RECORD)
        return false;
    m->path = path;
    m->n_path = n;
    return true;
}

struct outlet {
    struct analysis *x;
    struct arena *arena;
    struct buf *moves;
    struct fn_null_move like;
    struct values tables, names;
    bool is_open; // other tables may go there too
};

static void add_move(const struct outlet *o, struct bytes name)
{
    struct analysis *x = o->x;
    struct holding h = {.name = name, .is_certain = !o->is_open};
    struct fn_null_move m = o->like;
    const struct atom *from = NULL;

    for (size_t i = 0; i < o->tables.n; i++)
        if (!find_holding(x, o->tables.atoms[i], &h, 0))
            h.is_certain = false;

    struct values fields = nulls_possible(x, h.value);
    for (size_t i = 0; i < fields.n; i++)
        if (!bytes_is_null(fields.atoms[i]->name) &&
            path_length(fields.atoms[i]) > path_length(from))
            from = fields.atoms[i];
    if (from == NULL)
        return;
    m.to = arena_copy(o->arena, name);
    m.is_certain =
        keep_path(from, &m, o->arena) && h.is_certain && !(h.value.kinds & (ATOM_NIL | ATOM_OTHER));
    for (size_t i = 0; i < fields.n; i++)
        m.is_certain = m.is_certain && is_on_path(fields.atoms[i], from);

    struct values tested = values_join(x, x->fields_tested, values_named(x, ATOM_TEXT, from->name));
    if (m.is_certain || tested.n > x->fields_tested.n)
        buf_append(o->moves, &m, sizeof m);
}

static void add_names(struct outlet *o, struct values tables)
{
    for (size_t i = 0; i < tables.n; i++) {
        const struct built *t = tables.atoms[i]->built;

        for (const struct built_field *f = t != NULL ? t->fields : NULL; f != NULL; f = f->next)
            values_add_name(o->x, &o->names, f->name);
        if (t != NULL && t->originals.n > 0)
            o->like.n_fields = SIZE_MAX;
    }
}

// The record itself is recognised at run time.
static void add_outlet(struct outlet o, struct values v)
{
    o.tables = values_only(o.x, v, ATOMS_TABLE | ATOM_FIELD | ATOM_SCALAR | ATOM_OTHER);
    add_names(&o, o.tables);
    for (size_t i = 0; i < o.tables.n; i++)
        if (o.tables.atoms[i]->built != NULL)
            add_names(&o, o.tables.atoms[i]->built->changes);
    if (o.like.n_fields == 0)
        o.like.n_fields = o.names.kinds & ATOM_SCALAR ? SIZE_MAX : o.names.n;
    for (size_t i = 0; i < o.names.n; i++)
        if (o.names.atoms[i]->kind == ATOM_TEXT)
            add_move(&o, o.names.atoms[i]->name);
}

// In `get(id) or { ... }`, the new table has no old values to keep. So only the later assignments
// count, which are also made to the stored row.
static struct values columns_of(struct analysis *x, const struct table_call *c, size_t verb)
{
    struct values v = verb == OUTLET_PATCH ? c->columns : c->key;

    if (!(v.kinds & ATOM_OTHER))
        return v;
    return values_with(x, values_of(x, (struct atom){.kind = ATOM_BUILT, .built = &x->foreign}),
                       ATOM_OTHER);
}

static void add_table_outlets(struct outlet o)
{
    static const char *const verbs[] = {
        [OUTLET_INSERT] = "insert", [OUTLET_PUT] = "put", [OUTLET_PATCH] = "patch"};
    struct analysis *x = o.x;
    struct values methods = {0};

    o.is_open |= (x->escaped.kinds & (ATOM_DB | ATOM_DB_TABLE | ATOM_DB_METHOD)) != 0;
    for (const struct table_call *c = x->table_calls; c != NULL; c = c->next)
        methods = values_join(x, methods, c->methods);
    for (size_t i = 0; i < methods.n; i++)
        o.is_open |=
            bytes_is_null(methods.atoms[i]->name) || bytes_is_null(methods.atoms[i]->within);
    for (size_t i = 0; i < methods.n; i++) {
        const struct atom *method = methods.atoms[i];
        struct values columns = {0};
        size_t verb = OUTLET_INSERT;

        while (verb < ARRAY_LEN(verbs) && !bytes_eq_str(method->name, verbs[verb]))
            verb++;
        if (verb == ARRAY_LEN(verbs) || bytes_is_null(method->within))
            continue;
        for (const struct table_call *c = x->table_calls; c != NULL; c = c->next)
            if (values_join(x, c->methods, values_of(x, *method)).n == c->methods.n)
                columns = values_join(x, columns, columns_of(x, c, verb));
        o.like.outlet = (enum fn_outlet)verb;
        o.like.table = arena_printf(o.arena, "%.*s", BYTES_FMT(method->within));
        add_outlet(o, columns);
    }
}

void nulls_find(struct arena *scratch, struct atom function, struct buf *moves, struct arena *a)
{
    struct analysis x = {.arena = scratch, .follows_nulls = true};
    struct outlet o = {.x = &x, .arena = a, .moves = moves};

    analysis_run(&x, function, ATOM_RECORD | ATOM_NIL);
    o.like.outlet = OUTLET_RESULT;
    add_outlet(o, x.returned);
    o.like.outlet = OUTLET_ELEMENT;
    add_outlet(o, index_get(&x, x.returned, values_of_kinds(&x, ATOM_NUMBER)));
    o.like.outlet = OUTLET_EMIT;
    o.is_open = (x.escaped.kinds & (ATOM_CTX | ATOM_CTX_METHOD)) != 0;
    add_outlet(o, x.emitted);
    add_table_outlets(o);
    if (analysis_gave_up(&x))
        moves->n = 0;
}
