// SPDX-License-Identifier: Apache-2.0
//
// A definite-assignment analysis that finds the struct fn_null_move of a function. It is a run of
// its own (analysis.follows_nulls), which differs in three ways:
//
//   - A field of the record has its whole path, and stands for its own nil. So ATOM_NIL is a nil
//     that has another cause. The field also stands for the nil that `lower` gives for it.
//   - A field at any depth of another enum fn_origin has the parent ATOM_STORED.
//   - The `number` of an ATOM_BUILT has a bit for each of the table's fields that has been assigned
//     on every path to this place.
#include "scripts/host/facts/analysis.h"

enum { FIELD_BITS = 63, PATH_MAX_NAMES = 8, NESTED_OUTLETS_MAX = 3 };
enum { KNOWN_FALSY = -1 }; // the `number` of a field that a test has found to be nil or false

// --- while the function runs ---

static int path_length(const struct atom *field)
{
    return field != NULL && field->kind == ATOM_FIELD ? 1 + path_length(field->parent) : 0;
}

static bool is_stored(const struct atom *field)
{
    return field->parent != NULL && field->parent->kind == ATOM_STORED;
}

struct values nulls_origin(struct analysis *x, struct values v, enum fn_origin origin,
                           struct bytes table)
{
    struct atom mark = {.kind = ATOM_STORED, .name = table, .number = origin};

    return x->follows_nulls ? values_join(x, v, values_of(x, mark)) : v;
}

struct values nulls_field(struct analysis *x, const struct atom *of, struct bytes name)
{
    struct atom field = {.kind = ATOM_FIELD, .name = name};

    x->uses_stored_whole |= of->kind == ATOM_STORED && bytes_is_null(name);
    field.parent = path_length(of) < PATH_MAX_NAMES ? of : NULL;
    field.parent = is_stored(of) ? of->parent : field.parent;
    return values_with(x, values_of(x, field), ATOM_FALSE);
}

// The mark is a `within`, which has no other use in this run.
struct values nulls_skipped(struct analysis *x, struct values v)
{
    struct values fields = values_only(x, v, x->follows_nulls ? ATOM_FIELD : 0);

    v = values_without(x, v, fields.kinds);
    for (size_t i = 0; i < fields.n; i++) {
        struct atom field = *fields.atoms[i];

        field.within = bytes_is_null(field.name) ? BYTES_LIT("pairs") : BYTES_NULL;
        v = values_join(x, v, values_of(x, field));
    }
    return v;
}

static bool is_skipped(const struct atom *field)
{
    return field->kind == ATOM_FIELD && !bytes_is_null(field->within);
}

// Returns what stands for the field in analysis.fields_tested.
static struct values test_of(struct analysis *x, const struct atom *field)
{
    return values_of(
        x, (struct atom){.kind = ATOM_TEXT, .name = field->name, .number = is_stored(field)});
}

static struct values nulls_possible(struct analysis *x, struct values v)
{
    struct values fields = {0};

    for (size_t i = 0; x->follows_nulls && i < v.n; i++)
        if (v.atoms[i]->kind == ATOM_FIELD && v.atoms[i]->number <= 0)
            fields = values_join(x, fields, values_of(x, *v.atoms[i]));
    return fields;
}

struct values nulls_test(struct analysis *x, struct values v)
{
    struct values fields = nulls_possible(x, v);

    for (size_t i = 0; i < fields.n; i++)
        values_add(x, &x->fields_tested, test_of(x, fields.atoms[i]));
    return fields;
}

static struct values mark_falsy(struct analysis *x, struct values fields)
{
    struct values marked = {0};

    for (size_t i = 0; i < fields.n; i++) {
        struct atom field = *fields.atoms[i];

        field.number = KNOWN_FALSY;
        marked = values_join(x, marked, values_of(x, field));
    }
    return marked;
}

struct values nulls_falsy(struct analysis *x, struct values v)
{
    return mark_falsy(x, nulls_test(x, v));
}

// Returns the fields whose null makes an argument nil. The functions of expressions also read
// `null` as nil, which undoes `v.a or null`.
static struct values nil_causes(struct analysis *x, struct values v)
{
    return v.kinds & ATOM_NULL ? mark_falsy(x, values_only(x, v, ATOM_FIELD))
                               : nulls_possible(x, v);
}

// As with `or`, the last alternative decides. But `null` is none, since it is returned as nil.
static struct values coalesce_causes(struct analysis *x, const struct list *arguments)
{
    int last = arguments->n > 0 ? arguments->n - 1 : 0;

    while (last > 0 && !(list_at(arguments, last).kinds & ~(unsigned)(ATOM_NIL | ATOM_NULL)))
        last--;
    return mark_falsy(x, nil_causes(x, values_join(x, list_at(arguments, last), arguments->rest)));
}

static bool is_listed(struct bytes name, const char *const *list)
{
    while (*list != NULL && !bytes_eq_str(name, *list))
        list++;
    return *list != NULL;
}

static const char *const never_nil[] = {"stringformat", "stringgsub",  "stringlen",
                                        "stringlower",  "stringrep",   "stringreverse",
                                        "stringsub",    "stringupper", NULL};

struct values nulls_method(struct analysis *x, struct values key)
{
    if (!x->follows_nulls || key.n != 1 || key.kinds != ATOM_TEXT)
        return (struct values){0};

    struct bytes name =
        bytes_str(arena_printf(x->arena, "string%.*s", BYTES_FMT(key.atoms[0]->name)));
    return is_listed(name, never_nil) ? values_named(x, ATOM_LIBRARY, name) : (struct values){0};
}

// The functions in both lists return nil if an argument is nil; `oneof` only for its first.
struct values nulls_result(struct analysis *x, const struct call *c, struct bytes name,
                           struct values result)
{
    static const char *const only_for_nil[] = {
        "abs",         "base64", "ceil",     "contains", "ends",        "floor",
        "format_time", "hash",   "hex",      "hour",     "int",         "iso",
        "len",         "lower",  "matches",  "num",      "regexp_like", "regexp_replace",
        "replace",     "round",  "sha256",   "starts",   "substr",      "text",
        "time",        "trunc",  "unbase64", "unhex",    "upper",       "utf8len",
        "weekday",     NULL};
    static const char *const also_for_others[] = {
        "greatest", "json", "least", "oneof", "regexp_extract", "split", "tonumber", "uuid", NULL};
    const unsigned nils = ATOM_NIL | ATOM_NULL | ATOM_OTHER;

    if (!x->follows_nulls || result.n == 0)
        return result;
    if (is_listed(name, never_nil))
        return values_without(x, result, ATOMS_FALSY);
    if (bytes_eq_str(name, "coalesce"))
        return values_join(x, result, coalesce_causes(x, &c->arguments));
    if (bytes_eq_str(name, "mathtointeger") || bytes_eq_str(name, "mathtype"))
        return values_join(x, result, nil_causes(x, list_at(&c->arguments, 0)));
    if (!is_listed(name, only_for_nil) && !is_listed(name, also_for_others))
        return result;

    struct values first = list_at(&c->arguments, 0), fields = nil_causes(x, first);
    bool has_other_cause = is_listed(name, only_for_nil)
                               ? (first.kinds & nils) != 0
                               : values_without(x, first, ATOM_FALSE).n > fields.n;

    for (int i = 1; i < c->arguments.n && !bytes_eq_str(name, "oneof"); i++) {
        struct values others = nil_causes(x, c->arguments.items[i]);

        has_other_cause |= (c->arguments.items[i].kinds & nils) != 0 || others.n > 0;
        fields = values_join(x, fields, others);
    }
    return values_join(x, has_other_cause ? result : values_without(x, result, ATOM_NIL), fields);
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

static bool has_all(struct analysis *x, struct values set, struct values v)
{
    return values_join(x, set, v).n == set.n;
}

static bool is_tested(struct analysis *x, const struct atom *field)
{
    return has_all(x, x->fields_tested, test_of(x, field));
}

// What the tables that may go to one outlet hold in one field.
struct holding {
    struct bytes name;
    struct values value;
    bool is_certain;     // each table has been assigned the field, and by code that was followed
    struct values bases; // the first arguments of `with`, where the second has the field
};

// Returns whether the table has been assigned the field.
static bool find_holding(struct analysis *x, const struct atom *table, struct holding *h, int depth)
{
    const struct built *t = table->built;

    if (t == NULL || depth == PATH_MAX_NAMES) {
        h->is_certain = false;
        return false;
    }
    h->is_certain = h->is_certain && !index_has_escaped(x, table);
    for (const struct built_field *f = t->fields; f != NULL; f = f->next, x->steps++)
        if (bytes_is_null(f->name) || bytes_eq(f->name, h->name))
            h->value = values_join(x, h->value, f->value);

    size_t n_assigned = 0;
    for (size_t i = 0; i < t->changes.n && !analysis_gave_up(x); i++)
        n_assigned += find_holding(x, t->changes.atoms[i], h, depth + 1);
    if (table->number & bit_of(t, h->name))
        return true;
    for (size_t i = 0; n_assigned > 0 && i < t->originals.n; i++) {
        struct values original = values_of(x, *t->originals.atoms[i]);

        if (!has_all(x, t->changes, original))
            h->bases = values_join(x, h->bases, original);
    }
    return n_assigned > 0 && n_assigned == t->changes.n;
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

    m->from = bytes_is_null(field->name) ? BYTES_NULL : arena_copy(a, field->name);
    m->origin = is_stored(field) ? (enum fn_origin)field->parent->number : ORIGIN_RECORD;
    if (is_stored(field) && !bytes_is_null(field->parent->name))
        m->from_table = arena_printf(a, "%.*s", BYTES_FMT(field->parent->name));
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
    bool is_open;       // other tables may go there too
    const char *prefix; // for nested tables, the path to them with a final dot
    int depth;
};

static void add_outlet(struct outlet o, struct values v);

// Returns the field whose null the move is about, or NULL. Those of the record go first, and then
// the longest path. An element of a list has no name, and counts only under a computed one.
static const struct atom *find_origin(struct values fields, struct bytes to)
{
    const struct atom *from = NULL;

    for (size_t i = 0; i < fields.n; i++) {
        const struct atom *f = fields.atoms[i];

        if (bytes_is_null(f->name) && !bytes_is_null(to) &&
            (is_skipped(f) || f->parent == NULL || f->parent->kind != ATOM_RECORD))
            continue;
        if (from == NULL ||
            (!is_stored(f) && (is_stored(from) || path_length(f) > path_length(from))))
            from = f;
    }
    return from;
}

// Returns whether `pairs` has found one of the values, and one of the tables is not a copy, which
// would have the nulls already.
static bool skips_nulls(struct values tables, struct values v)
{
    bool is_found = false, is_new = false;

    for (size_t i = 0; i < v.n; i++)
        is_found |= is_skipped(v.atoms[i]) && !is_stored(v.atoms[i]);
    for (size_t i = 0; i < tables.n; i++)
        is_new |= tables.atoms[i]->built != NULL &&
                  !(tables.atoms[i]->built->originals.kinds & ATOM_RECORD);
    return is_found && is_new;
}

static void add_nested(struct outlet o, struct bytes name, struct values v)
{
    if (!(v.kinds & ATOM_BUILT) || o.like.table != NULL || bytes_is_null(name) ||
        ++o.depth > NESTED_OUTLETS_MAX || analysis_gave_up(o.x))
        return;
    o.prefix = arena_printf(o.x->arena, "%s%.*s.", o.prefix, BYTES_FMT(name));
    o.names = (struct values){0};
    o.is_open = true;
    v = values_only(o.x, v, ATOM_BUILT);
    // As in a schema's field tree, the elements of a list have the path of the list.
    v = values_join(o.x, v, index_get(o.x, v, values_of_kinds(o.x, ATOM_NUMBER)));
    add_outlet(o, values_only(o.x, v, ATOM_BUILT));
}

// Adds a move of something other than a single field to `name`, or to the outlet itself.
static void add_whole(const struct outlet *o, struct bytes name, enum fn_origin origin)
{
    struct fn_null_move m = o->like;

    if (!bytes_is_null(name))
        m.to = bytes_str(arena_printf(o->arena, "%s%.*s", o->prefix, BYTES_FMT(name)));
    m.origin = origin;
    m.is_whole = true;
    buf_append(o->moves, &m, sizeof m);
}

// Returns whether `v` may be the whole origin, or a copy of it.
static bool has_origin(struct values v, enum fn_origin origin, int depth)
{
    for (size_t i = 0; i < v.n && depth < NESTED_OUTLETS_MAX; i++)
        if (v.atoms[i]->built != NULL
                ? has_origin(v.atoms[i]->built->originals, origin, depth + 1)
                : v.atoms[i]->kind == ATOM_STORED && v.atoms[i]->number == origin)
            return true;
    return false;
}

static void add_move(const struct outlet *o, struct bytes name)
{
    struct analysis *x = o->x;
    struct holding h = {.name = name, .is_certain = !o->is_open};
    struct fn_null_move m = o->like;
    bool is_on_record = true;

    for (size_t i = 0; i < o->tables.n; i++) {
        struct values earlier = h.bases;

        h.bases = (struct values){0};
        if (!find_holding(x, o->tables.atoms[i], &h, 0))
            h.is_certain = false;
        is_on_record &= o->tables.atoms[i]->built == NULL || (h.bases.kinds & ATOM_RECORD) != 0;
        h.bases = values_join(x, earlier, h.bases);
    }
    add_nested(*o, name, h.value);
    if (bytes_is_null(name) && skips_nulls(o->tables, h.value))
        buf_append(o->moves, &m, sizeof m);

    struct values fields = nulls_possible(x, h.value);
    const struct atom *from = find_origin(fields, name);
    if (m.outlet == OUTLET_EVENT && has_origin(h.value, ORIGIN_ENTITY, 0))
        add_whole(o, name, ORIGIN_ENTITY);
    if (from == NULL && x->uses_metatable && (h.value.kinds & ATOM_OTHER) &&
        (h.value.kinds & ATOM_NIL) && !(h.value.kinds & ATOM_KEY))
        add_whole(o, name, ORIGIN_UNKNOWN);
    if (from == NULL || is_skipped(from))
        return;
    if (!bytes_is_null(name))
        m.to = bytes_str(arena_printf(o->arena, "%s%.*s", o->prefix, BYTES_FMT(name)));
    m.is_certain =
        keep_path(from, &m, o->arena) && h.is_certain && !(h.value.kinds & (ATOM_NIL | ATOM_OTHER));

    // A test means that the function handles the null, unless it stores the nil, as `and` does.
    bool is_handled = is_tested(x, from);
    bool is_in_place = m.n_path == 1 && bytes_eq(m.from, name);
    for (size_t i = 0; i < fields.n; i++) {
        m.has_other_fields |= !is_on_path(fields.atoms[i], from);
        m.is_certain = m.is_certain && !m.has_other_fields;
        if (fields.atoms[i]->number == KNOWN_FALSY && is_same_path(fields.atoms[i], from))
            is_handled = false;
    }
    if (m.outlet == OUTLET_EVENT && is_in_place && (h.bases.kinds & ATOM_RECORD))
        return;
    m.keeps_null = is_in_place && is_on_record && o->depth == 0;
    if (!is_handled) {
        m.keeps_of_record = (h.bases.kinds & ATOM_RECORD) && !is_in_place;
        m.keeps_of_other = (h.bases.kinds & ~(unsigned)ATOM_RECORD) != 0;
    }
    if (is_handled && !m.is_certain) {
        if (m.outlet > OUTLET_EMIT)
            return;
        m.outlet = OUTLET_TESTED;
    }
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
    if (o.x->uses_metatable && (v.kinds & ATOM_OTHER) && !(v.kinds & ATOM_STORED) &&
        o.like.outlet != OUTLET_ELEMENT)
        add_whole(&o, BYTES_NULL, ORIGIN_UNKNOWN);
    add_names(&o, o.tables);
    for (size_t i = 0; i < o.tables.n; i++)
        if (o.tables.atoms[i]->built != NULL)
            add_names(&o, o.tables.atoms[i]->built->changes);
    if (o.like.n_fields == 0)
        o.like.n_fields = o.names.kinds & ATOM_SCALAR ? SIZE_MAX : o.names.n;
    for (size_t i = 0; i < o.names.n; i++)
        if (o.names.atoms[i]->kind == ATOM_TEXT || o.depth == 0)
            add_move(&o, o.names.atoms[i]->name);
}

// In `get(id) or { ... }`, the new table has no old values to keep. So only the later assignments
// count, which are also made to the stored row.
static struct values columns_of(struct analysis *x, const struct table_call *c, size_t verb)
{
    struct values v = verb == OUTLET_PATCH ? c->columns : c->key;

    if (!(v.kinds & ATOM_OTHER))
        return v;
    return values_join(x, values_of(x, (struct atom){.kind = ATOM_BUILT, .built = &x->foreign}),
                       values_only(x, v, ATOM_OTHER | ATOM_STORED));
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
            if (has_all(x, c->methods, values_of(x, *method)))
                columns = values_join(x, columns, columns_of(x, c, verb));
        o.like.outlet = (enum fn_outlet)verb;
        o.like.table = arena_printf(o.arena, "%.*s", BYTES_FMT(method->within));
        add_outlet(o, columns);
    }
}

static void add_stored_field(const struct outlet *o, const struct built_field *f)
{
    struct values fields = nulls_possible(o->x, f->value);
    struct fn_null_move m = o->like;

    m.to = bytes_is_null(f->name) ? BYTES_NULL : arena_copy(o->arena, f->name);
    if (f->value.kinds & ATOM_NULL)
        buf_append(o->moves, &m, sizeof m);
    for (size_t i = 0; i < fields.n; i++) {
        struct fn_null_move copied = m;

        (void)keep_path(fields.atoms[i], &copied, o->arena);
        if (!is_tested(o->x, fields.atoms[i]))
            buf_append(o->moves, &copied, sizeof copied);
    }
}

static void add_stored(const struct outlet *o, struct values stored)
{
    stored = values_deep(o->x, stored);
    if (stored.kinds & ATOM_RECORD)
        add_whole(o, BYTES_NULL, ORIGIN_RECORD);
    if (has_origin(stored, ORIGIN_EVENT, 0))
        add_whole(o, BYTES_NULL, ORIGIN_EVENT);
    stored = values_only(o->x, stored, ATOM_BUILT);
    for (size_t i = 0; i < stored.n; i++)
        for (const struct built_field *f = stored.atoms[i]->built->fields; f != NULL; f = f->next)
            add_stored_field(o, f);
}

// Any table that the function has not built may be a part of the state, which `evolve` may return.
static void add_state_outlet(struct outlet o)
{
    struct analysis *x = o.x;
    struct values stored = values_of(x, (struct atom){.kind = ATOM_BUILT, .built = &x->foreign});

    o.like.outlet = OUTLET_STATE;
    add_stored(&o, values_join(x, stored, x->reads_event ? x->returned : x->states));
}

// A result of `null` is omitted too.
static void add_value_outlet(struct outlet o)
{
    struct values fields = nil_causes(o.x, o.x->returned);

    o.like.outlet = OUTLET_VALUE;
    for (size_t i = 0; i < fields.n; i++) {
        struct fn_null_move m = o.like;

        (void)keep_path(fields.atoms[i], &m, o.arena);
        buf_append(o.moves, &m, sizeof m);
    }
}

void nulls_find_value(struct arena *scratch, struct atom function, struct buf *moves,
                      struct arena *a)
{
    struct analysis x = {.arena = scratch, .follows_nulls = true};

    analysis_run(&x, function, ATOM_RECORD | ATOM_NIL);
    if (!analysis_gave_up(&x))
        add_value_outlet((struct outlet){.x = &x, .arena = a, .moves = moves});
}

bool nulls_names_stored_fields(struct arena *scratch, struct atom function)
{
    struct analysis x = {.arena = scratch, .follows_nulls = true};

    analysis_run(&x, function, ATOM_RECORD | ATOM_NIL);

    struct values out = values_join(&x, x.returned, values_join(&x, x.emitted, x.emit_options));

    call_escape(&x, values_deep(&x, out));
    return !x.uses_stored_whole && !x.uses_sql && !call_may_be_hidden(&x) && !analysis_gave_up(&x);
}

bool nulls_find(struct arena *scratch, struct atom function, struct buf *moves, struct arena *a)
{
    struct analysis x = {.arena = scratch, .follows_nulls = true};
    struct outlet o = {.x = &x, .arena = a, .moves = moves, .prefix = ""};

    analysis_run(&x, function, ATOM_RECORD | ATOM_NIL);
    o.like.outlet = OUTLET_RESULT;
    add_outlet(o, x.returned);
    o.like.outlet = OUTLET_ELEMENT;
    add_outlet(o, index_get(&x, x.returned, values_of_kinds(&x, ATOM_NUMBER)));
    o.like.outlet = OUTLET_EMIT;
    o.is_open = (x.escaped.kinds & (ATOM_CTX | ATOM_CTX_METHOD)) != 0;
    add_outlet(o, x.emitted);
    add_table_outlets(o);
    add_state_outlet(o);
    add_value_outlet(o);
    o.like.outlet = OUTLET_EVENT;
    o.is_open = true;
    add_outlet(o, x.events);
    if (has_origin(x.events, ORIGIN_ENTITY, 0))
        add_whole(&o, BYTES_NULL, ORIGIN_ENTITY);
    o.like.outlet = OUTLET_IN_EVENT;
    add_stored(&o, x.events);
    if (analysis_gave_up(&x))
        moves->n = 0;
    return !analysis_gave_up(&x);
}
