// SPDX-License-Identifier: Apache-2.0
//
// Derives static types (json_static_type.h) from a JSON Schema. A subschema is expanded at each
// use. If it is recursive, too deep, or reused past the size limit, its fields are left out.
#include "runtime/schema/json/json_static_type.h"

#include "runtime/base/limits.h"
#include "runtime/schema/json_object.h"

enum {
    VISITS_MAX = 3 * SCHEMA_NAMES_MAX,  // after this many visits, no subschema is expanded twice
    MERGED_MAX = 10 * SCHEMA_NAMES_MAX, // limit on the fields and enum values merged in total
    CALLS_MAX = 4 * VALUE_DEPTH_MAX,
    COMPARED_BYTES_MAX = 1024,
};

enum { UNSEEN, OPEN, SEEN };

struct visited {
    uint8_t state;
    const struct json_shape *plain, *stub; // cached results of plain_shape() and stub()
};

struct builder {
    struct arena *arena;
    struct arena tmp;
    struct visited *nodes; // the state of each subschema, by json_node.number
    size_t n_fields, n_visits, n_merged;
    int depth, n_calls;
};

// The branch types to be merged. `either` is true for anyOf and oneOf, and false for allOf.
struct merging {
    const struct json_shape **at;
    size_t n;
    bool either;
};

static const struct json_notes no_notes;
static const struct json_shape anything = {
    .types = JSON_ALL_TYPES, .likely_types = JSON_ALL_TYPES, .notes = &no_notes};

static const struct json_shape *merge(struct builder *b, struct merging m);

static struct merging merging_new(struct builder *b, size_t room, bool either)
{
    return (struct merging){arena_alloc(&b->tmp, (room + 1) * sizeof(struct json_shape *)), 0,
                            either};
}

static enum type_kind kind_of(const struct json_shape *s)
{
    unsigned types = s->types == JSON_ALL_TYPES ? s->likely_types : s->types;

    switch (types & ~(unsigned)JSON_NULL) {
    case 0:
        return s->types == JSON_NULL ? TYPE_NIL : TYPE_ANY;
    case JSON_BOOLEAN:
        return TYPE_BOOL;
    case JSON_INTEGER:
        return TYPE_INTEGER;
    case JSON_NUMBER | JSON_INTEGER:
        return TYPE_NUMBER;
    case JSON_STRING:
        return s->time_format != JSON_NO_TIME ? TYPE_TIME : TYPE_TEXT;
    case JSON_OBJECT:
        return TYPE_OBJECT;
    case JSON_ARRAY:
        return TYPE_ARRAY;
    default:
        return TYPE_ANY;
    }
}

static const struct json_shape *finish(struct builder *b, struct json_shape s)
{
    struct json_shape *kept = arena_alloc(b->arena, sizeof *kept);

    if (s.expected == NULL && s.names.n > 0) {
        size_t *expected = arena_alloc(b->arena, s.names.n * sizeof *expected);

        for (size_t i = 0; i < s.names.n; i++)
            if (s.fields[i].required || !bytes_is_null(s.fields[i].fallback))
                expected[s.n_expected++] = i;
        s.expected = expected;
    }
    s.kind = kind_of(&s);
    *kept = s;
    return kept;
}

// --- merging ---

static bool same_default(struct bytes a, struct bytes b)
{
    return a.p == b.p || (a.n <= COMPARED_BYTES_MAX && bytes_eq(a, b));
}

static void keep_first(struct bytes *kept, struct bytes other)
{
    *kept = bytes_is_null(*kept) ? other : *kept;
}

// Merges the branches' enum values. The result is no enum if a non-null branch is not an enum.
static void unite_symbols(struct builder *b, struct merging m, struct json_notes *notes)
{
    struct json_names all;
    size_t room = 0;

    for (size_t i = 0; i < m.n; i++) {
        if (m.at[i]->notes->symbols == NULL && m.at[i]->types != JSON_NULL)
            notes->symbols = NULL;
        room += m.at[i]->notes->n_symbols;
    }
    if (notes->symbols != NULL && room == notes->n_symbols)
        return;
    if (notes->symbols == NULL || b->n_merged + room > MERGED_MAX) {
        notes->symbols = NULL;
        notes->n_symbols = 0;
        return;
    }
    json_names_init(&all, room, b->arena);
    for (size_t i = 0; i < m.n; i++) {
        for (size_t k = 0; k < m.at[i]->notes->n_symbols; k++) {
            b->n_merged += 1 + m.at[i]->notes->symbols[k].n / COMPARED_BYTES_MAX;
            json_names_add(&all, m.at[i]->notes->symbols[k]);
        }
    }
    notes->symbols = all.at;
    notes->n_symbols = all.n;
}

// Merges the branches' annotations; the first wins. An anyOf keeps a default only if all agree.
static const struct json_notes *merge_notes(struct builder *b, struct merging m)
{
    const struct json_notes *only = &no_notes;
    struct json_notes all = {0};
    size_t n_noted = 0;

    for (size_t i = 0; i < m.n; i++) {
        const struct json_notes *notes = m.at[i]->notes;

        n_noted += notes != &no_notes;
        only = notes != &no_notes ? notes : only;
        all.logical = all.logical != NULL ? all.logical : notes->logical;
        keep_first(&all.doc, notes->doc);
        keep_first(&all.connect_name, notes->connect_name);
        keep_first(&all.fallback, notes->fallback);
        for (int k = 0; k < FIELD_TRAITS; k++)
            keep_first(&all.traits[k], notes->traits[k]);
        if (all.symbols == NULL) {
            all.symbols = notes->symbols;
            all.n_symbols = notes->n_symbols;
        }
    }
    if (n_noted == 0 || (n_noted == 1 && !m.either))
        return only;
    for (size_t i = 0; i < m.n && m.either; i++)
        if (!same_default(all.fallback, m.at[i]->notes->fallback))
            all.fallback = BYTES_NULL;
    if (m.either)
        unite_symbols(b, m, &all);
    return memcpy(arena_alloc(b->arena, sizeof all), &all, sizeof all);
}

static struct merging select_by_type(struct builder *b, struct merging m, enum json_type type)
{
    struct merging some = merging_new(b, m.n, m.either);

    for (size_t i = 0; i < m.n; i++)
        if (m.at[i]->types & type)
            some.at[some.n++] = m.at[i];
    return some;
}

// Merges the branches' array element types if `elements` is set, else their additionalProperties.
static const struct json_shape *merge_inner(struct builder *b, struct merging m, bool elements)
{
    struct merging inner = merging_new(b, m.n, m.either);

    for (size_t i = 0; i < m.n; i++) {
        const struct json_shape *s = elements ? m.at[i]->element : m.at[i]->rest;

        if (s != NULL)
            inner.at[inner.n++] = s;
        else if (m.either)
            return NULL;
    }
    return inner.n > 0 ? merge(b, inner) : NULL;
}

// One branch's declaration of a property, in a list of all declarations of that property.
struct mention {
    const struct json_field *field;
    bool sealed; // the declaring branch forbids all unlisted properties
    struct mention *next;
};

static struct json_field field_of_all(struct builder *b, const struct mention *first, size_t n)
{
    struct merging firm = merging_new(b, n, false), loose = merging_new(b, n, false);
    struct json_field f = {0};

    for (const struct mention *m = first; m != NULL; m = m->next) {
        struct merging *to = m->field->loose ? &loose : &firm;

        if (m->field->shape != &anything)
            to->at[to->n++] = m->field->shape;
        f.required = f.required || m->field->required;
        keep_first(&f.fallback, m->field->fallback);
    }
    f.loose = firm.n == 0 && loose.n > 0;
    f.shape = merge(b, f.loose ? loose : firm);
    return f;
}

static struct json_field field_of_either(struct builder *b, const struct mention *first, size_t n,
                                         size_t n_branches, size_t n_unsealed)
{
    struct merging shapes = merging_new(b, n, true);
    struct json_field f = {.required = n == n_branches,
                           .fallback = n == n_branches ? first->field->fallback : BYTES_NULL};

    for (const struct mention *m = first; m != NULL; m = m->next) {
        shapes.at[shapes.n++] = m->field->shape;
        n_unsealed -= !m->sealed;
        f.required = f.required && m->field->required;
        f.loose = f.loose || m->field->loose;
        if (!same_default(f.fallback, m->field->fallback))
            f.fallback = BYTES_NULL;
    }
    f.loose = f.loose || n_unsealed > 0;
    f.shape = merge(b, shapes);
    return f;
}

static void merge_fields(struct builder *b, struct merging m, size_t room, struct json_shape *s)
{
    struct {
        struct mention *first, *last;
        size_t n;
    } *lists = arena_zalloc(&b->tmp, room * sizeof *lists);
    size_t n_unsealed = 0;

    json_names_init(&s->names, room, b->arena);
    for (size_t i = 0; i < m.n; i++) {
        bool sealed = json_shape_is_sealed(m.at[i]);

        n_unsealed += !sealed;
        for (size_t k = 0; k < m.at[i]->names.n; k++) {
            size_t at = json_names_add(&s->names, m.at[i]->names.at[k]);
            struct mention *one = arena_alloc(&b->tmp, sizeof *one);

            b->n_merged += 1 + m.at[i]->names.at[k].n / COMPARED_BYTES_MAX;
            *one = (struct mention){&m.at[i]->fields[k], sealed, NULL};
            *(lists[at].n++ == 0 ? &lists[at].first : &lists[at].last->next) = one;
            lists[at].last = one;
        }
    }
    s->fields = arena_alloc(b->arena, s->names.n * sizeof *s->fields);
    for (size_t i = 0; i < s->names.n; i++)
        s->fields[i] = m.either ? field_of_either(b, lists[i].first, lists[i].n, m.n, n_unsealed)
                                : field_of_all(b, lists[i].first, lists[i].n);
}

static void merge_objects(struct builder *b, struct merging m, struct json_shape *s)
{
    const struct json_shape *widest = &anything;
    size_t room = 0, n_listing = 0, n_closed = 0;

    for (size_t i = 0; i < m.n; i++) {
        room += m.at[i]->names.n;
        n_listing += m.at[i]->has_properties;
        n_closed += m.at[i]->closed;
        s->expects_others = s->expects_others || m.at[i]->expects_others;
        s->patterned = s->patterned != NULL ? s->patterned : m.at[i]->patterned;
        widest = m.at[i]->names.n > widest->names.n ? m.at[i] : widest;
    }
    s->has_properties = n_listing > 0 && (!m.either || n_listing == m.n);
    s->closed = n_closed > 0 && (!m.either || n_closed == m.n);
    s->rest = merge_inner(b, m, false);
    if (room == 0 || (room == widest->names.n && (!m.either || m.n == 1))) {
        s->names = widest->names;
        s->fields = widest->fields;
        s->expected = widest->expected;
        s->n_expected = widest->n_expected;
    } else if (b->n_merged + room <= MERGED_MAX) {
        merge_fields(b, m, room, s);
    } else {
        s->has_properties = s->closed = false;
    }
}

static const struct json_shape *merge(struct builder *b, struct merging m)
{
    struct json_shape s = {.types = m.either ? 0 : JSON_ALL_TYPES};

    if (m.n <= 1)
        return m.n == 1 ? m.at[0] : &anything;
    s.likely_types = s.types;
    for (size_t i = 0; i < m.n; i++) {
        s.types = m.either ? s.types | m.at[i]->types : s.types & m.at[i]->types;
        s.likely_types = m.either ? s.likely_types | m.at[i]->likely_types
                                  : s.likely_types & m.at[i]->likely_types;
    }
    s.notes = merge_notes(b, m);

    struct merging texts = select_by_type(b, m, JSON_STRING);
    for (size_t i = 0; i < texts.n; i++) {
        if (m.either && i > 0 && texts.at[i]->time_format != s.time_format) {
            s.time_format = JSON_NO_TIME;
            break;
        }
        s.time_format = s.time_format != JSON_NO_TIME ? s.time_format : texts.at[i]->time_format;
    }
    if (s.types & JSON_ARRAY)
        s.element = merge_inner(b, select_by_type(b, m, JSON_ARRAY), true);
    if (s.types & JSON_OBJECT)
        merge_objects(b, select_by_type(b, m, JSON_OBJECT), &s);
    return finish(b, s);
}

// --- one node ---

// Returns whether `format` is a date, time or duration. leat ignores all other string formats.
static bool is_temporal(struct bytes format)
{
    return bytes_eq_str(format, "date-time") || bytes_eq_str(format, "date") ||
           bytes_eq_str(format, "time") || bytes_eq_str(format, "duration");
}

// Collects a subschema's description, default, enum values and units, even next to a $ref.
static const struct json_notes *notes_of(struct builder *b, const struct json_node *n)
{
    static const char *const traits[] = {FIELD_TRAIT_NAMES};
    const struct json_choices *choices = n->choices != NULL ? n->choices : n->constant;
    struct bytes format = json_object_text(&n->members, "format");
    struct json_notes notes = {
        .logical = is_temporal(format) ? (const char *)arena_copy(b->arena, format).p : NULL,
        .doc = json_object_text(&n->members, "description"),
        .fallback = json_canonical(json_object_find(&n->members, "default"), b->arena)};
    bool any = format.n + notes.doc.n + notes.fallback.n > 0 || choices != NULL;

    // Kafka Connect's converter writes the name of a type as its title.
    if (bytes_starts(json_object_text(&n->members, "connect.type"), BYTES_LIT("int")))
        notes.connect_name = json_object_text(&n->members, "title");
    any = any || notes.connect_name.n > 0;
    for (int k = 0; k < FIELD_TRAITS; k++) {
        const struct value *v = json_object_find(&n->members, traits[k]);
        char name[16] = "x-";

        memcpy(name + 2, traits[k], strlen(traits[k]) + 1);
        v = v->type != VALUE_MISSING ? v : json_object_find(&n->members, name);
        notes.traits[k] = json_canonical(v, b->arena);
        any = any || v->type != VALUE_MISSING;
    }
    if (choices != NULL) {
        struct bytes *symbols = arena_alloc(b->arena, (choices->keys.n + 1) * sizeof *symbols);

        for (const struct value *v = choices->values; notes.n_symbols < choices->keys.n; v++)
            symbols[notes.n_symbols++] = v->type == VALUE_TEXT ? v->s : json_canonical(v, b->arena);
        notes.symbols = symbols;
    }
    return any ? memcpy(arena_alloc(b->arena, sizeof notes), &notes, sizeof notes) : &no_notes;
}

static unsigned types_among(const struct json_choices *choices)
{
    unsigned types = choices != NULL ? 0 : JSON_ALL_TYPES;

    for (size_t i = 0; choices != NULL && i < choices->keys.n; i++)
        types |= json_type_of(&choices->values[i]);
    return types & JSON_NUMBER ? types | JSON_INTEGER : types;
}

// Returns a subschema's type and annotations, without its properties, elements, $ref or branches.
static const struct json_shape *plain_shape(struct builder *b, const struct json_node *n)
{
    if (b->nodes[n->number].plain != NULL)
        return b->nodes[n->number].plain;

    struct json_shape s = {
        .types = n->never ? 0 : n->types & types_among(n->choices) & types_among(n->constant),
        .notes = notes_of(b, n)};
    struct bytes format = bytes_str(s.notes->logical);
    unsigned hinted = (n->properties.names.n > 0 ? JSON_OBJECT : 0) |
                      (n->items != NULL || n->positions.n > 0 ? JSON_ARRAY : 0);

    s.likely_types = s.types == JSON_ALL_TYPES && hinted != 0 ? hinted : s.types;
    s.time_format = bytes_eq_str(format, "date-time") ? JSON_DATE_TIME
                    : bytes_eq_str(format, "date")    ? JSON_DATE
                                                      : JSON_NO_TIME;
    bool is_unconstrained = s.likely_types == JSON_ALL_TYPES && s.notes == &no_notes;
    return b->nodes[n->number].plain = is_unconstrained ? &anything : finish(b, s);
}

static const struct json_shape *stub(struct builder *b, const struct json_node *n)
{
    if (b->nodes[n->number].stub != NULL)
        return b->nodes[n->number].stub;

    const struct json_shape *parts[] = {plain_shape(b, n), n->ref ? stub(b, n->ref) : NULL};
    struct json_shape s = *merge(b, (struct merging){parts, n->ref != NULL ? 2 : 1, false});

    s.expects_others = true;
    return b->nodes[n->number].stub = finish(b, s);
}

static const struct json_shape *shape_of(struct builder *b, const struct json_node *n);

static void add_fields(struct builder *b, const struct json_node *n, struct json_shape *s)
{
    size_t room = n->properties.names.n + n->required.n;

    json_names_init(&s->names, room, b->arena);
    s->fields = arena_zalloc(b->arena, (room + 1) * sizeof *s->fields);
    for (size_t i = 0; i < room; i++) {
        bool listed = i < n->properties.names.n;
        struct bytes name =
            listed ? n->properties.names.at[i] : n->required.at[i - n->properties.names.n];
        struct json_field *f = &s->fields[json_names_add(&s->names, name)];

        b->n_fields += (f->shape == NULL) + name.n / COMPARED_BYTES_MAX;
        f->shape = f->shape != NULL ? f->shape : &anything;
        f->required = !listed;
    }
    for (size_t i = 0; i < n->properties.names.n; i++) {
        s->fields[i].shape = shape_of(b, n->properties.at[i]);
        s->fields[i].fallback = s->fields[i].shape->notes->fallback;
    }
}

// Returns a subschema's type with its properties and elements, but without its $ref or branches.
static const struct json_shape *own_shape(struct builder *b, const struct json_node *n)
{
    size_t n_names = n->properties.names.n + n->required.n;
    struct json_shape s = *plain_shape(b, n);

    if (n_names + n->patterned.names.n == 0 && n->additional == NULL && n->items == NULL)
        return plain_shape(b, n);
    s.has_properties = n->properties.names.n > 0;
    s.closed = n->additional != NULL && n->additional->never;
    s.patterned = n->patterned.names.n > 0 ? n : NULL;
    s.expects_others = s.patterned != NULL || (n->additional != NULL && !s.closed);
    b->depth++;
    if (n_names > 0)
        add_fields(b, n, &s);
    if (n->additional != NULL && !s.closed && s.patterned == NULL)
        s.rest = shape_of(b, n->additional);
    if (n->items != NULL && n->positions.n == 0)
        s.element = shape_of(b, n->items);
    b->depth--;
    return finish(b, s);
}

static void add_part(struct merging *m, const struct json_shape *s)
{
    if (m->either || s != &anything)
        m->at[m->n++] = s;
}

static const struct json_shape *combined(struct builder *b, struct json_nodes nodes, bool either)
{
    if (nodes.n == 0)
        return &anything;

    struct merging m = merging_new(b, nodes.n, either);
    for (size_t i = 0; i < nodes.n; i++)
        add_part(&m, shape_of(b, nodes.at[i]));
    return merge(b, m);
}

// Returns the shape of a `then` or `else`: its properties are optional and may have any value.
static const struct json_shape *conditional(struct builder *b, const struct json_node *n)
{
    const struct json_shape *branches[] = {n != NULL ? shape_of(b, n) : NULL, &anything};

    return n != NULL ? merge(b, (struct merging){branches, 2, true}) : &anything;
}

static const struct json_shape *shape_of(struct builder *b, const struct json_node *n)
{
    uint8_t *state = &b->nodes[n->number].state;
    bool is_full =
        b->n_fields + n->properties.names.n > SCHEMA_NAMES_MAX || b->n_visits > VISITS_MAX;

    b->n_visits++;
    if (*state == OPEN || (*state == SEEN && is_full) || b->depth == VALUE_DEPTH_MAX ||
        b->n_calls == CALLS_MAX)
        return stub(b, n);

    const struct json_shape *parts[7];
    struct merging m = {parts, 0, false};
    *state = OPEN;
    b->n_calls++;
    add_part(&m, own_shape(b, n));
    add_part(&m, n->ref != NULL ? shape_of(b, n->ref) : &anything);
    add_part(&m, combined(b, n->all_of, false));
    add_part(&m, combined(b, n->any_of, true));
    add_part(&m, combined(b, n->one_of, true));
    add_part(&m, conditional(b, n->then));
    add_part(&m, conditional(b, n->otherwise));
    b->n_calls--;
    *state = SEEN;
    return merge(b, m);
}

const struct json_shape *json_shape_of(const struct json_schema *s, struct arena *a)
{
    struct builder b = {.arena = a};

    arena_init(&b.tmp);
    b.nodes = arena_zalloc(&b.tmp, s->n_nodes * sizeof *b.nodes);
    const struct json_shape *shape = shape_of(&b, s->root);
    arena_deinit(&b.tmp);
    return shape;
}
