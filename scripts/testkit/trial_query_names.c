// SPDX-License-Identifier: Apache-2.0
//
// Finds misspelt parameters and columns in t:query, with which a test would pass by accident.
#include <string.h>

#include "runtime/base/suggest.h"
#include "runtime/plan/editions/editions.h"
#include "scripts/testkit/testing.h"

void test_warn(lua_State *L, struct testing *t, const char *what, const char *why)
{
    if (t->warning == NULL)
        t->warning =
            arena_printf(&t->arena, "%s:%d: %s: %s", host_of(L)->file, host_line(L), what, why);
}

// Fails the test. In the editions whose tests have passed with such a name, only warns.
static void report(lua_State *L, struct testing *t, const struct plan_query *q, const char *kind,
                   struct suggestion *s)
{
    const char *what = arena_printf(&t->arena, "query \"%s\"", q->name);
    const char *why =
        arena_printf(&t->arena, "there is no %s %s%s", kind, s->name, suggest_text(s));

    if (plan_follows(t->plan, RULE_COMPLETE_RESULTS))
        test_fails(L, t, what, why);
    test_warn(L, t, what, why);
}

static const char *name_at(struct testing *t, const struct value *object, size_t i)
{
    return arena_printf(&t->arena, "%.*s", BYTES_FMT(object->object->names[i]));
}

static bool matches(struct suggestion *s, const char *candidate)
{
    suggest(s, candidate);
    return strcmp(s->name, candidate) == 0;
}

void test_check_params(lua_State *L, struct testing *t, const struct plan_query *q,
                       const struct value *given)
{
    if (given->type == VALUE_ARRAY && given->array->n > 0)
        report(L, t, q, "parameter", &(struct suggestion){.name = "without a name"});
    for (size_t i = 0; given->type == VALUE_OBJECT && i < given->object->n; i++) {
        struct suggestion s = {.name = name_at(t, given, i)};
        bool known = q->page != NULL && (matches(&s, "limit") || matches(&s, "after"));

        for (int k = 0; k < q->n_params && !known; k++)
            known = matches(&s, q->params[k].name);
        if (!known)
            report(L, t, q, "parameter", &s);
    }
}

static bool has_column(const struct value *row, struct bytes name)
{
    for (size_t i = 0; i < row->object->n; i++)
        if (bytes_eq(row->object->names[i], name))
            return true;
    return false;
}

void test_check_columns(lua_State *L, struct testing *t, const struct plan_query *q,
                        const struct value *want, const struct value *got)
{
    for (size_t r = 0; want->type == VALUE_ARRAY && got->array->n > 0 && r < want->array->n; r++) {
        const struct value *row = &want->array->items[r], *first = got->array->items;

        for (size_t i = 0; row->type == VALUE_OBJECT && i < row->object->n; i++) {
            if (has_column(first, row->object->names[i]))
                continue;
            struct suggestion s = {.name = name_at(t, row, i)};
            for (size_t k = 0; k < first->object->n; k++)
                suggest(&s, name_at(t, first, k));
            report(L, t, q, "column", &s);
        }
    }
}
