// SPDX-License-Identifier: Apache-2.0
//
// Abstract values: immutable sets of interned atoms. The work on them counts as steps.
#include "scripts/host/facts/analysis.h"

#include "runtime/expr/compared_fields.h"

static bool is_same_name(struct bytes a, struct bytes b)
{
    return bytes_is_null(a) == bytes_is_null(b) && bytes_eq(a, b);
}

static bool is_same(const struct atom *a, const struct atom *b)
{
    return a->kind == b->kind && a->number == b->number && a->object == b->object &&
           a->built == b->built && a->parent == b->parent &&
           (a->kind != ATOM_CLOSURE || a->closure == b->closure) &&
           is_same_name(a->name, b->name) && is_same_name(a->within, b->within);
}

static struct values single(struct atom *a)
{
    return (struct values){&a->self, 1, a->kind};
}

struct values values_of(struct analysis *x, struct atom atom)
{
    uint64_t hash = (uint64_t)atom.number + (uint64_t)__builtin_ctz(atom.kind) +
                    ((uintptr_t)atom.object + (uintptr_t)atom.built) / sizeof(struct values);

    for (size_t i = 0; i < atom.name.n && i < ATOM_BUCKETS; i++)
        hash = hash * 31 + atom.name.p[i];

    struct atom **bucket = &x->buckets[hash % ATOM_BUCKETS], *a = *bucket;
    x->steps++; // not for each comparison: the result must not depend on addresses
    while (a != NULL && !is_same(a, &atom))
        a = a->next;
    if (a == NULL) {
        a = arena_alloc(x->arena, sizeof *a);
        *a = atom;
        a->id = x->n_atoms++;
        a->self = a;
        a->next = *bucket;
        *bucket = a;
    }
    return single(a);
}

struct values values_named(struct analysis *x, enum atom_kind kind, struct bytes name)
{
    return values_of(x, (struct atom){.kind = kind, .name = name});
}

struct values values_of_kinds(struct analysis *x, unsigned kinds)
{
    return values_with(x, (struct values){0}, kinds);
}

// Merges the sets into `out`, which may be NULL. Returns the size of the union.
static size_t merge(struct values a, struct values b, struct atom **out)
{
    size_t n = 0;

    for (size_t i = 0, k = 0; i < a.n || k < b.n; n++) {
        bool is_a = k == b.n || (i < a.n && a.atoms[i]->id <= b.atoms[k]->id);
        struct atom *next = is_a ? a.atoms[i++] : b.atoms[k];

        k += k < b.n && b.atoms[k] == next;
        if (out != NULL)
            out[n] = next;
    }
    return n;
}

struct values values_join(struct analysis *x, struct values a, struct values b)
{
    if (b.n == 0 || a.atoms == b.atoms || analysis_gave_up(x))
        return a;

    size_t n = a.n == 0 ? b.n : merge(a, b, NULL);
    x->steps += n;
    if (n == a.n || n == b.n)
        return n == a.n ? a : b;

    struct atom **atoms = arena_alloc(x->arena, n * sizeof(struct atom *));
    return (struct values){atoms, merge(a, b, atoms), a.kinds | b.kinds};
}

struct values values_with(struct analysis *x, struct values v, unsigned kinds)
{
    for (kinds &= ~v.kinds; kinds != 0; kinds &= kinds - 1)
        v = values_join(x, v, values_named(x, (enum atom_kind)(kinds & -kinds), BYTES_NULL));
    return v;
}

struct values values_only(struct analysis *x, struct values v, unsigned kinds)
{
    if ((v.kinds & ~kinds) == 0)
        return v;
    if ((v.kinds & kinds) == 0)
        return (struct values){0};

    struct atom **atoms = arena_alloc(x->arena, v.n * sizeof(struct atom *));
    size_t n = 0;
    x->steps += v.n;
    for (size_t i = 0; i < v.n; i++)
        if (v.atoms[i]->kind & kinds)
            atoms[n++] = v.atoms[i];
    return (struct values){atoms, n, v.kinds & kinds};
}

struct values values_without(struct analysis *x, struct values v, unsigned kinds)
{
    return values_only(x, v, ~kinds);
}

struct values values_widen(struct analysis *x, struct values v)
{
    return values_with(x, values_without(x, v, ATOM_TEXT | ATOM_INTEGER),
                       (v.kinds & ATOM_TEXT ? ATOM_SCALAR : 0U) |
                           (v.kinds & ATOM_INTEGER ? ATOM_NUMBER : 0U));
}

bool values_add(struct analysis *x, struct values *set, struct values v)
{
    size_t before = set->n;

    *set = values_join(x, *set, v);
    x->has_grown = x->has_grown || set->n > before;
    return set->n > before;
}

void values_add_name(struct analysis *x, struct values *set, struct bytes name)
{
    values_add(x, set, values_named(x, bytes_is_null(name) ? ATOM_SCALAR : ATOM_TEXT, name));
}

const struct atom *values_literal(struct values v)
{
    size_t n_nil = v.kinds & ATOM_NIL ? 1 : 0;

    if (v.n != n_nil + 1 || !(v.kinds & ATOMS_LITERAL))
        return NULL;
    return v.atoms[0]->kind == ATOM_NIL ? v.atoms[1] : v.atoms[0];
}

struct values values_sources(struct analysis *x, struct values v, bool scales)
{
    struct values marks = {0};

    for (size_t i = 0; i < v.n; i++) {
        const struct atom *a = v.atoms[i];
        bool is_scaled = scales || (a->kind == ATOM_SOURCE && a->number != 0);
        struct atom mark = {.kind = ATOM_SOURCE, .name = a->name, .number = is_scaled};

        if (a->kind & (ATOM_SOURCE | ATOM_OTHER))
            mark.within = a->within;
        if (a->kind & (ATOM_FIELD | ATOM_SOURCE | ATOM_RECORD | ATOM_OTHER))
            marks = values_join(x, marks, values_of(x, mark));
    }
    return marks;
}

void values_note_order(struct analysis *x, struct values v, struct values other, bool is_half_open)
{
    const unsigned numbers = ATOM_INTEGER | ATOM_NUMBER | ATOM_SOURCE | ATOMS_FALSY;
    const struct atom *literal = values_literal(other);
    struct values *set = &x->ordered;

    if (!x->follows_flows || (other.kinds & ~numbers) == 0) // Lua orders no string with a number
        return;
    if (literal != NULL && literal->kind == ATOM_TEXT)
        set = is_half_open && expr_begins_iso_time(literal->name) ? &x->ordered_with_time_bound
                                                                  : &x->ordered_with_text;
    *set = values_join(x, *set, values_only(x, v, ATOM_RECORD | ATOM_FIELD | ATOM_OTHER));
}

struct values values_deep(struct analysis *x, struct values v)
{
    x->walk++;
    for (size_t before = 0; before != v.n;) {
        struct values tables = values_only(x, v, ATOM_BUILT);

        before = v.n;
        for (size_t i = 0; i < tables.n; i++) {
            const struct built *t = tables.atoms[i]->built;

            if (tables.atoms[i]->walk == x->walk)
                continue;
            tables.atoms[i]->walk = x->walk;
            v = values_join(x, v, values_join(x, t->elements, t->originals));
            for (const struct built_field *f = t->fields; f != NULL; f = f->next)
                v = values_join(x, v, values_widen(x, f->value));
        }
    }
    return v;
}

void values_note_optional(struct analysis *x, struct values v)
{
    if (!x->follows_nulls && (v.kinds & (ATOM_FIELD | ATOM_SOURCE)))
        values_add(x, &x->optional, values_only(x, v, ATOM_FIELD | ATOM_SOURCE));
}
