// SPDX-License-Identifier: Apache-2.0
//
// Finds what a function does with a deletion, by comparing a run for nil with a run for a record.
#include "scripts/host/facts/analysis.h"

static enum fn_deletion outcome_of(const struct analysis *x)
{
    unsigned kinds = x->returned.kinds;

    if (analysis_gave_up(x) || x->emitted.n > 0 ||
        (x->escaped.kinds & (ATOM_CTX | ATOM_CTX_METHOD)))
        return DELETION_UNKNOWN;
    if (kinds == 0)
        return DELETION_FAILS;
    if (x->indexes_nil)
        return DELETION_UNKNOWN;
    if (kinds == ATOM_NULL)
        return DELETION_RETURNS_NULL;
    if (kinds == ATOM_NIL)
        return DELETION_RETURNS_NIL;
    return kinds & (ATOM_NIL | ATOM_NULL | ATOM_OTHER) ? DELETION_UNKNOWN : DELETION_RETURNS_VALUE;
}

// Returns the tables that the function returns or emits, and with `in_lists` their elements.
static struct values tables_given(struct analysis *x, bool in_lists)
{
    struct values given = values_only(x, values_join(x, x->returned, x->emitted), ATOM_BUILT);
    struct values all = given;

    for (size_t i = 0; i < given.n && in_lists; i++)
        all = values_join(x, all, given.atoms[i]->built->elements);
    return values_only(x, all, ATOM_BUILT);
}

static bool share_a_constant(struct values a, struct values b)
{
    for (size_t i = 0; i < a.n; i++)
        for (size_t k = 0; k < b.n; k++)
            if (a.atoms[i]->kind == b.atoms[k]->kind && a.atoms[i]->number == b.atoms[k]->number &&
                bytes_eq(a.atoms[i]->name, b.atoms[k]->name))
                return true;
    return false;
}

// Returns whether a field has a value for nil that it never has for a record, as in
// `deleted = v == nil`.
static bool has_mark(const struct built *for_nil, const struct built *for_record)
{
    for (const struct built_field *f = for_nil->fields; f != NULL; f = f->next) {
        struct values usual = {0};

        for (const struct built_field *g = for_record->fields; g != NULL; g = g->next)
            if (bytes_eq(f->name, g->name))
                usual = g->value;
        if (f->value.kinds != ATOM_NIL && !share_a_constant(f->value, usual) &&
            !(usual.kinds & ~(unsigned)(ATOMS_LITERAL | ATOMS_FALSY | ATOM_NULL)))
            return true;
    }
    return false;
}

static bool is_same_row(const struct built *for_nil, const struct built *for_record)
{
    return for_nil->place.instruction == for_record->place.instruction &&
           for_nil->place.outermost == for_record->place.outermost &&
           (for_nil->fields != NULL || for_nil->originals.n > 0) && !has_mark(for_nil, for_record);
}

static bool is_doubtful(struct analysis *x, const struct atom *a)
{
    return values_join(x, x->doubtful, values_of(x, *a)).n == x->doubtful.n;
}

static bool has_item(struct analysis *x, const struct atom *table)
{
    if (table->kind != ATOM_BUILT)
        return table->kind == ATOM_FILE_TABLE && table->object->n_items > 0;

    struct values items = values_without(x, table->built->elements, ATOM_NIL);
    for (size_t i = 0; i < items.n; i++)
        if (!is_doubtful(x, items.atoms[i]))
            return true;
    return false;
}

bool deletions_has_items(struct analysis *x, struct values v)
{
    for (size_t i = 0; i < v.n; i++)
        if (!has_item(x, v.atoms[i]))
            return false;
    return true;
}

// The body of a loop is analysed even if its list is empty, so a doubtful row is no evidence.
static bool builds_same_row(struct analysis *for_nil, struct analysis *for_record)
{
    struct values a = tables_given(for_nil, true), b = tables_given(for_record, true);

    for (size_t i = 0; i < a.n; i++)
        for (size_t k = 0; k < b.n && !is_doubtful(for_nil, a.atoms[i]); k++)
            if (is_same_row(a.atoms[i]->built, b.atoms[k]->built))
                return true;
    return false;
}

static struct values tables_written(struct analysis *x)
{
    struct values names = {0};

    for (const struct table_call *c = x->table_calls; c != NULL; c = c->next)
        for (size_t i = 0; i < c->methods.n; i++)
            if (!bytes_eq_str(c->methods.atoms[i]->name, "get"))
                values_add_name(x, &names, c->methods.atoms[i]->within);
    if (analysis_gave_up(x) || (x->escaped.kinds & (ATOM_DB_TABLE | ATOM_DB_METHOD)))
        return values_named(x, ATOM_SCALAR, BYTES_NULL);
    return names;
}

struct values deletions_find(struct arena *scratch, struct atom function, struct fn_facts *facts)
{
    struct analysis for_nil = {.arena = scratch}, for_record = {.arena = scratch};

    analysis_run(&for_nil, function, ATOM_NIL);
    facts->on_deletion = outcome_of(&for_nil);
    if (facts->may_drop == FACT_NO && tables_given(&for_nil, false).n == 0)
        return tables_written(&for_nil);
    analysis_run(&for_record, function, ATOM_RECORD);
    if (!analysis_gave_up(&for_record)) {
        facts->may_drop = for_record.returned.kinds & ATOM_NIL ? FACT_YES : FACT_NO;
        facts->builds_row_for_nil = builds_same_row(&for_nil, &for_record);
    }
    return tables_written(&for_nil);
}
