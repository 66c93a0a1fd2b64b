// SPDX-License-Identifier: Apache-2.0
//
// Tracks SQLite's JSON subtype for values that are JSON in some rows only, such as the result of
// json_extract. json_object and the like nest a string that has the subtype, and quote any other.
// The subtype is lost in sorters and temporary tables, so it can depend on the query plan.
//
// For the `value` of json_each, the subtype is restored from `type`. Other losses get a warning.
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"

void sql_subtype_may_be_lost(struct sql_item *x)
{
    if (x->subtype != SUBTYPE_NONE)
        x->subtype = SUBTYPE_UNRELIABLE;
    x->element_of = NULL;
}

static enum sql_subtype subtype_of(const struct sql_item *x)
{
    if (x->kind != KIND_JSON)
        return x->subtype;
    return x->computed ? SUBTYPE_UNRELIABLE : x->column == NULL ? SUBTYPE_KEPT : SUBTYPE_NONE;
}

enum sql_subtype sql_subtype_either(const struct sql_item *a, const struct sql_item *b)
{
    return subtype_of(a) > subtype_of(b) ? subtype_of(a) : subtype_of(b);
}

// Returns whether argument `i` is put into the result, unlike a label, a path or the document.
static bool is_value(const char *function, int i)
{
    if (strcasecmp(function, "json_object") == 0 || strcasecmp(function, "json_group_object") == 0)
        return i % 2 == 1;
    if (strcasecmp(function, "json_set") == 0 || strcasecmp(function, "json_insert") == 0 ||
        strcasecmp(function, "json_replace") == 0)
        return i > 0 && i % 2 == 0;
    return true;
}

static void restore(struct typer *t, struct sql_item *x)
{
    const char *each = db_quoted(x->element_of->name, t->arena);

    typer_wrap(t, x,
               arena_printf(t->arena,
                            "case when %s.type in ('object', 'array') then json(%s.value) else ",
                            each, each),
               " end");
}

void sql_subtype_arguments(struct typer *t, const char *function, struct sql_item *args, int n)
{
    for (int i = 0; i < n; i++) {
        struct sql_item *x = &args[i];
        bool is_element = x->element_of != NULL && x->name != NULL;

        if (x->kind == KIND_JSON || !is_value(function, i))
            continue;
        t->scope->nests_by_subtype |= x->subtype == SUBTYPE_KEPT;
        if (x->subtype != SUBTYPE_UNRELIABLE)
            continue;
        if (is_element)
            t->rules |= RULE_BIT(RULE_NESTED_JSON);
        if (is_element && typer_follows(t, RULE_NESTED_JSON))
            restore(t, x);
        else
            t->warning = arena_printf(
                t->arena,
                "whether %s nests or quotes an object or array in argument %d depends on the "
                "query plan: use -> or json() for JSON, and ->> or json_each's atom for other "
                "values",
                function, i + 1);
    }
}

void sql_subtype_group(struct typer *t, const struct sql_item *term)
{
    if (t->stored && t->scope->nests_by_subtype && term->subtype == SUBTYPE_KEPT &&
        term->kind != KIND_JSON)
        t->warning = "whether an object or array in group by is nested or quoted in JSON depends "
                     "on the query plan: use -> for JSON, and ->> for other values";
}
