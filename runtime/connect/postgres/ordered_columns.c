// SPDX-License-Identifier: Apache-2.0
//
// Warns where a job orders a column that arrives as a string, and whose text does not sort by
// value. The catalog's type decides, when the session begins. Dates and timestamps without a zone
// sort by value in the years 1 to 9999, so for them the first value of another year decides.
//
// Storing a timestamptz as text is warned of too. Both checks follow a value through operators,
// ctx.state and tables, unless the source's `schema` declares it as text. A captured time in a
// column of type `any`, as an aggregate creates it, gets six fractional digits, so that SQL orders
// it by value.
#include "runtime/connect/postgres/pg_session.h"

#include <ctype.h>
#include <stdio.h>

#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/copied_columns.h"
#include "runtime/plan/effects/plan_compared_columns.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/record/row_record.h"

#define AS_TIME "declare it as \"time(6)\" in the source's `schema`"
#define BY_NUMBER "order by a number instead, which the job computes or another column stores"

static bool lists(const struct name_list *list, const struct pg_table *t, const struct pg_column *c)
{
    return name_list_has(list, bytes_str(c->name)) || name_list_has(list, REF_ANY) ||
           (t->kind->keyed && c->key > 0 && name_list_has(list, COPIED_KEY));
}

// Tests whether the job gets the column as a time. In $key it remains a string.
static bool is_time(const struct pg_table *t, const struct pg_column *c,
                    const struct compared_columns *of)
{
    return t->stream.as_times && pg_type_is_timestamp(c->type) &&
           !(c->key > 0 &&
             (name_list_has(of->compared, COPIED_KEY) || name_list_has(of->with_text, COPIED_KEY)));
}

// Returns an example of the wrong order and the remedy, or NULL if the job's order is right.
static const char *misorder(const struct plan *p, const struct pg_table *t,
                            const struct pg_column *c, const struct compared_columns *of,
                            struct arena *a)
{
    bool with_text = lists(of->with_text, t, c);
    bool with_bound = lists(of->with_time_bound, t, c);

    if (!lists(of->compared, t, c) && !with_text && !with_bound)
        return NULL;
    switch (pg_type_text_order(c->type)) {
    case PG_ORDER_BY_VALUE:
    case PG_ORDER_DATE:
        return NULL;
    case PG_ORDER_TIMESTAMP:
        return with_text ? "(\"2026-01-01T09:00:00\" above \"2026-01-01 10:00\"): " AS_TIME : NULL;
    case PG_ORDER_TIMESTAMPTZ:
        return with_text || lists(of->compared, t, c)
                   ? "(\"10:00:00Z\" above \"10:00:00.5Z\"): " AS_TIME
                   : NULL;
    case PG_ORDER_DECIMAL: // an untyped table has decimals, or its edition warns of expressions
        return plan_postgres_is_untyped_table(t->plan) &&
                       (plan_follows(p, RULE_CAPTURED_DECIMALS) || !lists(of->in_functions, t, c))
                   ? NULL
                   : arena_printf(a, "(\"7.50\" above \"19.90\"): write dec(%s)", c->name);
    case PG_ORDER_BASE64: // aggregate functions order the bytes
        return lists(of->in_expressions, t, c)
                   ? arena_printf(a, "(its base64): write hex(unbase64(%s))", c->name)
                   : NULL;
    case PG_ORDER_OTHER:
        break;
    }
    return "(not in the order of its type): " BY_NUMBER;
}

// Returns the warning about the column, or NULL. The SQL that reads a table is not known here, so
// storing a timestamptz as text counts as ordering it: unlike other types, it seems to sort well.
static const char *warning_of(const struct plan *p, const struct pg_table *t,
                              const struct pg_column *c, const struct compared_columns *of,
                              struct arena *a)
{
    const char *how = is_time(t, c, of) ? NULL : misorder(p, t, c, of, a);
    bool as_times = t->stream.as_times;

    if (how != NULL)
        return arena_printf(a, "the job orders '%s' of %s as text %s", c->name, t->name, how);
    if (pg_type_text_order(c->type) != PG_ORDER_TIMESTAMPTZ ||
        !lists(as_times ? of->stored_verbatim : of->stored_as_text, t, c))
        return NULL;
    return arena_printf(a,
                        "the job stores '%s' of %s as text, which SQL orders wrongly "
                        "(\"10:00:00Z\" above \"10:00:00.5Z\"): declare the table's column as "
                        "time(6), or store %s(%s) if its order does not matter",
                        c->name, t->name, as_times ? "iso" : "text", c->name);
}

// Tests whether the job sees the column as a string under its own name.
static bool arrives_as_text(const struct pg_table *t, const struct pg_column *c)
{
    const struct type *schema = t->plan->schema.type;
    const struct type *declared = schema != NULL ? type_member(schema, bytes_str(c->name)) : NULL;

    if (!t->kind->keyed && (t->plan->outbox.payload_only || row_record_column(c->name) != NULL))
        return false;
    return declared == NULL || !type_is_known(declared);
}

void ordered_columns_check(struct pg_session *v, struct pg_session_table *s)
{
    struct pg_receiver *f = v->receiver;
    struct pg_table *t = &s->table;
    struct arena *a = &v->scratch;
    const struct compared_columns *of = plan_compared_columns(f->plan, false, a);
    struct diagnostics found = {0};

    for (const struct plan_node *x = f->plan->nodes; &x->source != t->plan; x++)
        of++;
    t->ordered_dates = NULL;
    for (const struct pg_column *c = t->columns; c < t->columns + t->n_columns; c++) {
        enum pg_text_order order = pg_type_text_order(c->type);
        struct bytes name = bytes_str(c->name);

        if (!arrives_as_text(t, c))
            continue;
        const char *warning = warning_of(f->plan, t, c, of, a);
        if (warning != NULL) {
            warn_in(CODE("ordered-as-text"), &found, "%s", warning);
        } else if (order >= PG_ORDER_DATE && order <= PG_ORDER_TIMESTAMPTZ && !is_time(t, c, of) &&
                   (lists(of->compared, t, c) || lists(of->with_text, t, c) ||
                    lists(of->with_time_bound, t, c))) {
            name_list_add(&t->ordered_dates, name, &v->arena);
        }
    }
    pg_receiver_take_conditions(f, (int)(s - v->tables), PG_MISORDERED, &found);
}

// The text of the infinities sorts by value.
static bool has_unsorted_year(struct bytes date)
{
    return date.n >= strlen("2026-01-31") && (isdigit(date.p[4]) || date.p[date.n - 1] == 'C');
}

void ordered_columns_take(struct pg_session *v, const struct pg_table *t, const struct bytes *cells)
{
    for (int i = 0; t->ordered_dates != NULL && cells != NULL && i < t->n_columns; i++) {
        struct bytes name = bytes_str(t->columns[i].name);
        struct pg_session_table *s = v->tables;

        if (!has_unsorted_year(cells[i]) || !name_list_has(t->ordered_dates, name))
            continue;
        while (s->table.plan != t->plan)
            s++;

        const struct name_list *others = NULL;
        for (const struct name_list *x = s->table.ordered_dates; x != NULL; x = x->next)
            if (!bytes_eq(x->text, name))
                name_list_add(&others, x->text, &v->arena);
        s->table.ordered_dates = others;

        const char *text = arena_printf(
            t->arena,
            "the job orders '%s' of %s as text, which is wrong for its year before 1 or after "
            "9999: correct the value, or " BY_NUMBER,
            t->columns[i].name, t->name);
        pg_receiver_add_condition(v->receiver, (int)(s - v->tables), PG_UNSORTED_YEAR, text);
    }
}
