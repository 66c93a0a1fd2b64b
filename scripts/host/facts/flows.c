// SPDX-License-Identifier: Apache-2.0
//
// Field-based data flow: finds where a function puts and orders the values that it does not change.
// In this run of the analysis, an ATOM_OTHER has the name under which it was read, so that the plan
// can match what one call reads from ctx.state or a row with what another has stored there.
#include "scripts/host/facts/analysis.h"

#include "runtime/plan/effects/fn_flows.h"

struct finder {
    struct analysis *x;
    struct buf *flows;
    struct arena *arena;
};

static struct bytes name_or_any(struct finder *f, struct bytes name)
{
    return bytes_is_null(name) ? REF_ANY : arena_copy(f->arena, name);
}

// Returns the value with the elements of its lists, and the originals of its copies.
static struct values flatten(struct analysis *x, struct values v)
{
    for (size_t before = 0; before != v.n;) {
        struct values tables = values_only(x, v, ATOM_BUILT);

        before = v.n;
        for (size_t i = 0; i < tables.n; i++) {
            const struct built *t = tables.atoms[i]->built;

            v = values_join(x, v, values_join(x, t->elements, t->originals));
        }
    }
    return v;
}

static struct value_ref ref_of(struct finder *f, const struct atom *a)
{
    struct bytes name = name_or_any(f, a->name);

    if (a->kind == ATOM_RECORD)
        return (struct value_ref){PLACE_RECORD, REF_ITSELF};
    if (a->kind == ATOM_FIELD)
        return (struct value_ref){bytes_is_null(a->within) ? PLACE_FIELD : PLACE_NESTED, name};
    if (!bytes_is_null(a->within))
        return (struct value_ref){PLACE_KEY, name};
    return (struct value_ref){PLACE_STORED, a->number != 0 ? name : REF_ITSELF};
}

static void add_value(struct finder *f, struct fn_flow flow, struct bytes to, struct values v)
{
    v = values_only(f->x, flatten(f->x, v), ATOM_RECORD | ATOM_FIELD | ATOM_OTHER);
    flow.to = to;
    for (size_t i = 0; i < v.n; i++) {
        flow.from = ref_of(f, v.atoms[i]);
        buf_append(f->flows, &flow, sizeof flow);
    }
}

static void add_with_fields(struct finder *f, struct fn_flow flow, struct values v)
{
    add_value(f, flow, REF_ITSELF, v);
    v = values_only(f->x, flatten(f->x, v), ATOM_BUILT);
    for (size_t i = 0; i < v.n; i++)
        for (const struct built_field *b = v.atoms[i]->built->fields; b != NULL; b = b->next)
            add_value(f, flow, name_or_any(f, b->name), b->value);
}

static void add_inner(struct finder *f)
{
    struct analysis *x = f->x;
    struct values v = values_of(x, (struct atom){.kind = ATOM_BUILT, .built = &x->foreign});

    v = values_join(x, v, x->states);
    for (const struct built *t = x->built; t != NULL; t = t->next)
        for (const struct built_field *b = t->fields; b != NULL; b = b->next) {
            struct values inner = values_only(x, flatten(x, b->value), ATOM_RECORD | ATOM_BUILT);

            v = values_join(x, v, inner);
        }
    add_with_fields(f, (struct fn_flow){.target = FLOW_INNER}, v);
}

static void add_row(struct finder *f, const struct table_call *c, const struct atom *method)
{
    struct fn_flow flow = {.target = FLOW_ROW, .table = name_or_any(f, method->within)};

    if (bytes_eq_str(method->name, "get") || bytes_eq_str(method->name, "delete"))
        return;
    add_with_fields(f, flow, values_join(f->x, c->key, c->columns));
    if (bytes_eq_str(method->name, "add")) // it inserts its key, which need not name a column
        add_value(f, flow, REF_ANY, c->key);
}

static void add_ordered(struct finder *f, enum comparison how, struct values v)
{
    add_value(f, (struct fn_flow){.target = FLOW_ORDERED, .how = how}, REF_ITSELF, v);
}

bool flows_find(struct arena *scratch, struct atom function, struct buf *flows, struct arena *a)
{
    struct analysis x = {.arena = scratch, .follows_flows = true};
    struct finder f = {&x, flows, a};

    analysis_run(&x, function, ATOM_RECORD | ATOM_NIL);
    if (analysis_gave_up(&x))
        return false;
    add_with_fields(&f, (struct fn_flow){.target = FLOW_RESULT},
                    values_join(&x, x.returned, x.emitted));
    add_with_fields(&f, (struct fn_flow){.target = FLOW_OPTIONS}, x.emit_options);
    add_inner(&f);
    for (const struct table_call *c = x.table_calls; c != NULL; c = c->next)
        for (size_t i = 0; i < c->methods.n; i++)
            add_row(&f, c, c->methods.atoms[i]);
    add_value(&f, (struct fn_flow){.target = FLOW_ROW, .table = REF_ANY}, REF_ANY, x.sql_arguments);
    add_ordered(&f, COMPARISON_ORDER, x.ordered);
    add_ordered(&f, COMPARISON_WITH_TEXT, x.ordered_with_text);
    add_ordered(&f, COMPARISON_WITH_TIME_BOUND, x.ordered_with_time_bound);
    return true;
}

void flows_hide(struct analysis *x, struct values v)
{
    if (x->follows_flows)
        values_add(x, &x->states, v);
}
