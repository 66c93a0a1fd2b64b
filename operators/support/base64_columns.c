// SPDX-License-Identifier: Apache-2.0
#include "operators/support/base64_columns.h"

#include "operators/cache/groupkey.h"
#include "runtime/base/base64.h"
#include "runtime/base/diagnostic.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/record/binary_fields.h"

enum { RECORDS_WATCHED = 1000 };

struct watched_blob {
    struct bytes column, field;
    int part; // the part of the record's key that fills the column; -1: the field of its name does
    struct watched_blob *next;
};

static void watch(struct base64_columns *b, struct bytes column, int part,
                  const struct lineage_origin *origins)
{
    for (const struct lineage_origin *x = origins; x != NULL; x = x->next) {
        if (bytes_is_null(x->field))
            continue;

        struct watched_blob *w = arena_alloc(&b->arena, sizeof *w);
        *w = (struct watched_blob){column, x->field, part, b->watched};
        b->watched = w;
    }
}

void base64_columns_open(struct base64_columns *b, const struct operator *o)
{
    const struct node_effects *effects = o->node->effects;

    for (const struct field_use *use = effects->uses; use < effects->uses + effects->n_uses; use++)
        if (use->role == ROLE_COLUMN && use->expr == NULL && use->type->kind == TYPE_BYTES)
            watch(b, use->name, -1, lineage_of_use(run_plan(o->run), o->node, use, &b->arena));
}

void base64_columns_watch_key(struct base64_columns *b, const struct operator *o, int part,
                              struct bytes column)
{
    const struct plan *p = run_plan(o->run);
    const struct plan_node *n = o->node;

    while (n->kind != NODE_BY && n->n_inputs > 0)
        n = &p->nodes[n->inputs[0].node];
    if (n->kind == NODE_BY && (size_t)part < n->effects->n_uses)
        watch(b, column, part, lineage_of_use(p, n, &n->effects->uses[part], &b->arena));
}

static bool value_of(struct event *ev, const struct watched_blob *w, struct value *out)
{
    const struct value *parts;

    if (w->part < 0)
        return view_member_token(&ev->view, w->column, out, NULL) == 0;
    if (group_key_parts(&ev->key, &parts) <= w->part)
        return false;
    *out = parts[w->part];
    return true;
}

static bool is_plain_base64(struct event *ev, const struct watched_blob *w, struct arena *a)
{
    struct value v;
    struct bytes data;

    return value_of(ev, w, &v) && !binary_is_marked(&v) && value_force(&v, a, NULL) == 0 &&
           v.type == VALUE_TEXT && v.s.n > 0 && base64_read(v.s, a, &data);
}

void base64_columns_note(struct base64_columns *b, const struct operator *o, struct event *ev)
{
    struct arena *a = run_arena(o->run);
    const struct watched_blob *w = b->watched;

    if (++b->n_records == RECORDS_WATCHED)
        b->watched = NULL;
    if (bytes_is_null(ev->binary_fields) || !value_is_object(&ev->view.root))
        return;
    for (; w != NULL; w = w->next) {
        if (!is_plain_base64(ev, w, a) || !binary_fields_has(ev->binary_fields, w->field, a))
            continue;
        condition_set(&b->warning, CODE("base64-in-blob"), o->node->line,
                      "the blob column %.*s gets the letters of a string that the job has "
                      "made from the base64 of the binary field %.*s. To store the bytes, decode "
                      "it with unbase64",
                      BYTES_FMT(w->column), BYTES_FMT(w->field));
        b->watched = NULL;
        return;
    }
}

void base64_columns_close(struct base64_columns *b)
{
    arena_deinit(&b->arena);
}
