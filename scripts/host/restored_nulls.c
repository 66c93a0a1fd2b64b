// SPDX-License-Identifier: Apache-2.0
#include "scripts/host/restored_nulls.h"

#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/moved_nulls.h"
#include "runtime/record/cleared_fields.h"

const struct restored_null *restored_nulls_find(struct plan *p, struct plan_node *n, struct fn *f)
{
    const struct fn_facts *facts = fn_facts(f);
    const struct restored_null *list = NULL;

    if (!plan_follows(p, RULE_COPIED_NULLS))
        return NULL;
    for (size_t i = 0; i < facts->n_null_moves; i++) {
        const struct fn_null_move *m = &facts->null_moves[i];

        if (!plan_null_fate(p, n, m).is_restored)
            continue;

        struct restored_null *r = arena_alloc(&p->arena, sizeof *r);
        *r = (struct restored_null){m, m->table != NULL ? plan_table_find(p, m->table) : -1, list};
        list = r;
    }
    return list;
}

// Returns whether the field, or an object on its path, is null or cleared in the call's record.
static bool is_null(struct fn_call *c, const struct fn_null_move *m)
{
    struct value v, outer;
    int rc = view_member_token(&c->event->view, m->path[0], &v, NULL);

    for (size_t i = 1; rc == 0 && i < m->n_path && !value_is_nil(&v); i++) {
        outer = v;
        rc = value_member_token(&outer, m->path[i], c->arena, &v, NULL);
    }
    return rc == 0 && (v.type == VALUE_NULL || value_is_cleared(&v));
}

static void restore(struct fn_call *c, const struct fn_null_move *m, struct value *v)
{
    const struct value *record = &c->event->view.root;

    if (v->type != VALUE_OBJECT || v->object->n >= m->n_fields || !value_is_object(record) ||
        (record->type == VALUE_OBJECT && record->object == v->object) || c->upgrade_from != 0)
        return;

    const struct value_object *old = v->object;
    for (size_t i = 0; i < old->n; i++)
        if (bytes_eq(old->names[i], m->to))
            return;
    if (!is_null(c, m))
        return;

    struct value_object *o = arena_alloc(c->arena, sizeof *o);
    o->n = old->n + 1;
    o->names = arena_alloc(c->arena, o->n * sizeof *o->names);
    o->values = arena_alloc(c->arena, o->n * sizeof *o->values);
    for (size_t i = 0; i < old->n; i++) {
        o->names[i] = old->names[i];
        o->values[i] = old->values[i];
    }
    o->names[old->n] = m->to;
    o->values[old->n] = m->table != NULL ? VALUE_OF_NULL : VALUE_OF_CLEARED;
    v->object = o;
}

void restored_nulls_add(const struct restored_null *list, struct fn_call *c)
{
    size_t n_elements = c->result.type == VALUE_ARRAY ? c->result.array->n : 0;

    for (const struct restored_null *r = list; r != NULL; r = r->next) {
        if (r->move->outlet == OUTLET_RESULT)
            restore(c, r->move, &c->result);
        for (size_t i = 0; r->move->outlet == OUTLET_ELEMENT && i < n_elements; i++)
            restore(c, r->move, &c->result.array->items[i]);
        for (size_t i = 0; r->move->outlet == OUTLET_EMIT && i < c->n_emits; i++)
            restore(c, r->move, &c->emits[i].value);
    }
}

void restored_nulls_add_columns(const struct restored_null *list, struct fn_call *c, int table,
                                enum table_verb verb, struct value *columns)
{
    static const enum table_verb verbs[] = {
        [OUTLET_INSERT] = VERB_INSERT, [OUTLET_PUT] = VERB_PUT, [OUTLET_PATCH] = VERB_PATCH};

    for (const struct restored_null *r = list; r != NULL; r = r->next)
        if (r->table == table && verbs[r->move->outlet] == verb)
            restore(c, r->move, columns);
}
