// SPDX-License-Identifier: Apache-2.0
//
// Reads and assigns the fields of abstract values: of the record, ctx, the library and tables.
#include "scripts/host/facts/analysis.h"

enum { KEYS_NUMERIC = ATOM_INTEGER | ATOM_NUMBER };
enum { TABLES_WITH_ANY_KEY = ATOMS_TABLE | ATOM_OTHER }; // the others have no key `false`
enum { ITEMS_FOLLOWED_MAX = 32 }; // in a larger table, the further tables of data count as unknown

static struct bytes name_of(const struct atom *key)
{
    return key->kind == ATOM_TEXT ? key->name : BYTES_NULL;
}

bool index_has_escaped(const struct analysis *x, const struct atom *table)
{
    for (size_t i = 0; i < x->escaped.n; i++)
        if (x->escaped.atoms[i]->built == table->built)
            return true;
    return false;
}

// --- the record and ctx ---

// An element of a list counts as the list's field.
static struct values get_of_record(struct analysis *x, const struct atom *of,
                                   const struct atom *key)
{
    struct atom field = {.kind = ATOM_FIELD, .name = of->name, .within = of->within};

    if (of->kind == ATOM_RECORD && x->absent_field.n > 0 && bytes_eq(name_of(key), x->absent_field))
        return values_of_kinds(x, ATOM_NIL);
    if (x->follows_nulls)
        return nulls_field(x, of, name_of(key));
    if (!(key->kind & KEYS_NUMERIC)) {
        values_add_name(x, &x->fields_read, name_of(key));
        field.name = name_of(key);
        field.within = bytes_is_null(of->within) ? of->name : of->within;
        if (!bytes_is_null(field.name) && !bytes_is_null(field.within))
            values_add(x, &x->nested_read, values_of(x, field));
        if (!bytes_is_null(field.name) &&
            (of->kind == ATOM_RECORD || (of->kind == ATOM_FIELD && !bytes_is_null(field.within)))) {
            struct atom read = field;

            read.number = x->is_conditional;
            values_add(x, &x->reads, values_of(x, read));
        }
    }
    return values_with(x, values_of(x, field), ATOMS_FALSY);
}

static bool is_ctx_method(struct bytes name)
{
    static const char *const methods[] = {"emit",   "retry", "timer",  "deadline",
                                          "cancel", "event", "reject", "erase"};

    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (bytes_eq_str(name, methods[i]))
            return true;
    return false;
}

static struct values get_of_ctx(struct analysis *x, struct bytes name)
{
    if (bytes_eq_str(name, "db")) {
        x->uses_db = true;
        return values_of_kinds(x, ATOM_DB);
    }
    if (is_ctx_method(name)) {
        values_add_name(x, &x->methods, name);
        return values_named(x, ATOM_CTX_METHOD, name);
    }
    if (bytes_eq_str(name, "time") || bytes_eq_str(name, "now"))
        return values_of_kinds(x, ATOM_NUMBER);
    if (bytes_eq_str(name, "key"))
        return values_with(x, values_of(x, (struct atom){.kind = ATOM_OTHER, .within = name}),
                           ATOM_KEY | ATOMS_FALSY);
    if (bytes_eq_str(name, "state"))
        return nulls_origin(x, values_of_kinds(x, ATOMS_UNKNOWN), ORIGIN_STATE, BYTES_NULL);
    if (bytes_eq_str(name, "data")) { // `evolve` gets the event in place of ctx
        x->reads_event = true;
        return nulls_origin(x, values_of_kinds(x, ATOMS_UNKNOWN), ORIGIN_EVENT, BYTES_NULL);
    }
    if (bytes_eq_str(name, "headers"))
        x->reads_headers = true;
    if (bytes_is_null(name))
        call_escape(x, values_of_kinds(x, ATOM_CTX));
    return values_of_kinds(x, ATOMS_UNKNOWN);
}

static struct values get_of_db(struct analysis *x, struct bytes name)
{
    if (bytes_eq_str(name, "sql")) {
        x->uses_sql = true;
        return values_of_kinds(x, ATOM_DB_SQL);
    }
    if (bytes_is_null(name))
        call_escape(x, values_of_kinds(x, ATOM_DB));
    return values_named(x, ATOM_DB_TABLE, name);
}

static struct values get_of_db_table(struct analysis *x, struct bytes table, struct bytes method)
{
    bool is_get = bytes_eq_str(method, "get");

    if (is_get || bytes_is_null(method))
        values_add_name(x, &x->tables_read, table);
    if (!is_get)
        values_add_name(x, &x->tables_written, table);
    if (bytes_is_null(method) || bytes_eq_str(method, "delete"))
        x->deletes_rows = true;
    return values_of(x, (struct atom){.kind = ATOM_DB_METHOD, .name = method, .within = table});
}

// An unknown value may be a ctx that has escaped.
static struct values get_of_unknown(struct analysis *x, const struct atom *of,
                                    const struct atom *key)
{
    struct bytes name = name_of(key);
    struct atom field = {.kind = ATOM_OTHER, .number = 1};

    if (x->follows_flows && of->kind != ATOM_OTHER)
        field = (struct atom){.kind = ATOM_SCALAR};
    else if (x->follows_flows && (key->kind & KEYS_NUMERIC))
        field = *of;
    else if (x->follows_flows)
        field = (struct atom){.kind = ATOM_OTHER, .number = 1, .name = name, .within = of->within};

    struct values v = values_with(x, values_of(x, field), ATOMS_FALSY);
    return x->escaped.kinds & ATOM_CTX ? values_join(x, v, get_of_ctx(x, name)) : v;
}

// --- tables ---

static struct values get_of_library(struct analysis *x, struct bytes library, struct bytes name)
{
    if (bytes_is_null(name))
        return values_of_kinds(x, ATOMS_UNKNOWN);
    struct bytes path = name;
    if (!bytes_eq_str(library, "_ENV")) {
        path = bytes_str(arena_printf(x->arena, "%.*s.%.*s", BYTES_FMT(library), BYTES_FMT(name)));
        name = bytes_str(arena_printf(x->arena, "%.*s%.*s", BYTES_FMT(library), BYTES_FMT(name)));
    }
    values_add_name(x, &x->globals, path);
    if (bytes_eq_str(name, "null"))
        return values_of_kinds(x, ATOM_NULL);
    return values_named(x, ATOM_LIBRARY, name);
}

static const struct atom *find_item(struct analysis *x, const struct file_object *t,
                                    const struct atom *key)
{
    x->steps += t->n_items / ITEMS_PER_STEP;
    for (const struct atom *k = t->items; k < t->items + t->n_items; k += 2)
        if (k->kind == key->kind && k->number == key->number && bytes_eq(k->name, key->name))
            return k + 1;
    return NULL;
}

static struct values all_items(struct analysis *x, const struct file_object *t)
{
    struct values v = {0};
    unsigned kinds = 0;

    x->steps += t->n_items / ITEMS_PER_STEP;
    for (size_t i = 1; i < t->n_items; i += 2) {
        const struct atom *a = &t->items[i];

        if (a->kind & (ATOM_TEXT | ATOM_INTEGER))
            kinds |= a->kind == ATOM_TEXT ? ATOM_SCALAR : ATOM_NUMBER;
        else if (a->kind == ATOM_FILE_TABLE && a->object->is_data && i > ITEMS_FOLLOWED_MAX)
            kinds |= ATOM_OTHER;
        else
            v = values_join(x, v, values_of(x, *a));
    }
    return values_with(x, v, kinds);
}

static struct values get_of_file_table(struct analysis *x, struct atom *of, const struct atom *key)
{
    const struct atom index = {.kind = ATOM_TEXT, .name = BYTES_LIT("__index")};
    struct values v = {0};

    for (const struct file_object *t = of->object; !analysis_gave_up(x); x->steps++) {
        const struct atom *item = key->kind & ATOMS_LITERAL ? find_item(x, t, key) : NULL;

        if (item != NULL)
            return values_of(x, *item);
        if (!(key->kind & ATOMS_LITERAL))
            v = values_join(x, v, all_items(x, t));
        item = t->metatable != NULL ? find_item(x, t->metatable, &index) : NULL;
        if (item == NULL)
            break;
        if (item->kind != ATOM_FILE_TABLE) {
            x->uses_metatable = true;
            call_escape(x, values_join(x, values_of(x, *of), values_of(x, *key)));
            return values_with(x, v, ATOMS_UNKNOWN);
        }
        t = item->object;
    }
    return values_with(x, v, ATOM_NIL);
}

static struct values get_of_built(struct analysis *x, const struct atom *of, const struct atom *key)
{
    struct built *t = of->built;
    struct values v = key->kind != ATOM_TEXT ? t->elements : (struct values){0};

    if (t->is_being_read)
        return (struct values){0};
    for (const struct built_field *f = t->fields; f != NULL; f = f->next, x->steps++)
        if (bytes_is_null(f->name) ||
            (key->kind == ATOM_TEXT ? bytes_eq(f->name, key->name) : !(key->kind & KEYS_NUMERIC)))
            v = values_join(x, v, f->value);
    if (++x->depth >= NESTED_MAX)
        x->steps += ANALYSIS_STEPS_MAX;
    t->is_being_read = true;
    bool was_conditional = x->is_conditional;
    x->is_conditional = was_conditional || t->changes.n > 0; // `with` may have set the field
    v = values_join(x, v, index_get(x, t->originals, values_of(x, *key)));
    x->is_conditional = was_conditional;
    t->is_being_read = false;
    x->depth--;
    if (index_has_escaped(x, of))
        v = values_with(x, v, ATOMS_UNKNOWN);
    return values_with(x, key->kind == ATOM_TEXT ? v : values_widen(x, v), ATOM_NIL);
}

static struct values get(struct analysis *x, struct atom *of, const struct atom *key)
{
    switch (of->kind) {
    case ATOM_RECORD:
    case ATOM_STORED:
    case ATOM_FIELD:
        return get_of_record(x, of, key);
    case ATOM_SOURCE: // the library may have returned the field itself
        return bytes_is_null(of->name) || x->follows_flows ? values_of(x, *of)
                                                           : get_of_record(x, of, key);
    case ATOM_CTX:
        return get_of_ctx(x, name_of(key));
    case ATOM_DB:
        return get_of_db(x, name_of(key));
    case ATOM_DB_TABLE:
        return get_of_db_table(x, of->name, name_of(key));
    case ATOM_LIBRARY:
        return get_of_library(x, of->name, name_of(key));
    case ATOM_FILE_TABLE:
        return get_of_file_table(x, of, key);
    case ATOM_BUILT:
        return get_of_built(x, of, key);
    case ATOM_NIL:
    case ATOM_FALSE:
        return (struct values){0};
    default:
        return get_of_unknown(x, of, key);
    }
}

struct values index_get(struct analysis *x, struct values table, struct values key)
{
    struct values v = {0};

    x->indexes_nil = x->indexes_nil || table.kinds == ATOM_NIL;
    key = values_without(x, key, ATOM_SOURCE);
    if (key.kinds & ATOMS_FALSY)
        v = values_of_kinds(x, table.kinds & ~(unsigned)ATOMS_FALSY ? ATOM_NIL : 0);
    key = values_without(x, key, ATOM_NIL);
    for (size_t i = 0; i < table.n && !analysis_gave_up(x); i++)
        for (size_t k = 0; k < key.n; k++)
            if (key.atoms[k]->kind != ATOM_FALSE || (table.atoms[i]->kind & TABLES_WITH_ANY_KEY))
                v = values_join(x, v, get(x, table.atoms[i], key.atoms[k]));
    if (v.n > 0 && (table.kinds & ATOM_KEY)) // a part of the key
        v = values_join(x, v, values_sources(x, values_only(x, table, ATOM_OTHER), false));
    return v;
}

// The methods of strings and decimals are the library's.
struct values index_method(struct analysis *x, struct values table, struct values key)
{
    unsigned scalars =
        ATOM_FIELD | ATOM_RECORD | ATOM_SOURCE | ATOM_TEXT | ATOM_NUMBER | ATOM_SCALAR;
    struct values v = index_get(x, values_without(x, table, table.kinds & scalars), key);
    struct values method = nulls_method(x, key);

    x->string_operands |= table.kinds;
    if (!(table.kinds & scalars))
        return v;
    return method.n > 0 ? values_join(x, v, method) : values_with(x, v, ATOM_SCALAR);
}

// --- assignments ---

static void set_of_built(struct analysis *x, struct built *t, const struct atom *key,
                         struct values v)
{
    struct built_field **at = &t->fields;
    struct bytes name = name_of(key);

    if (key->kind & KEYS_NUMERIC) {
        values_add(x, &t->elements, v);
        if (x->is_in_doubt)
            values_add(x, &x->doubtful, v);
        return;
    }
    for (; *at != NULL; at = &(*at)->next, x->steps++)
        if (bytes_is_null((*at)->name) == bytes_is_null(name) && bytes_eq((*at)->name, name))
            break;
    if (*at == NULL) {
        *at = arena_zalloc(x->arena, sizeof **at);
        (*at)->name = name;
    }
    values_add(x, &(*at)->value, v);
}

void index_set(struct analysis *x, struct values table, struct values key, struct values v)
{
    key = values_without(x, key, ATOM_SOURCE | ATOM_NIL);
    call_escape(x, key);
    for (size_t i = 0; i < table.n && !analysis_gave_up(x); i++) {
        const struct atom *of = table.atoms[i];

        if (of->kind & ATOMS_FALSY)
            continue;
        if (of->kind == ATOM_CTX) // only ctx.state can be assigned
            values_add(x, &x->states, v);
        if (of->kind != ATOM_BUILT)
            call_escape(x, v);
        if (x->follows_flows && of->kind == ATOM_OTHER && of->number != 0 &&
            (key.kinds & KEYS_NUMERIC)) // an element counts as the list's field
            set_of_built(x, &x->foreign, &(struct atom){.kind = ATOM_TEXT, .name = of->name}, v);
        for (size_t k = 0; k < key.n && of->kind != ATOM_CTX; k++)
            set_of_built(x, of->kind == ATOM_BUILT ? of->built : &x->foreign, key.atoms[k], v);
    }
}

struct values index_new_table(struct analysis *x, struct site *site)
{
    if (site->made.n == 0) {
        struct built *t = arena_zalloc(x->arena, sizeof *t);

        t->place = x->place;
        t->next = x->built;
        x->built = t;
        site->made = values_of(x, (struct atom){.kind = ATOM_BUILT, .built = t});
    }
    return site->made;
}
