// SPDX-License-Identifier: Apache-2.0
//
// Derives the field tree of a message. Well-known types are leaves. The parameters unit, currency
// and timezone of the option confluent.field_meta become the field's traits.
#include <inttypes.h>

#include "runtime/base/base64.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/protobuf/pb_parser.h"

enum { UNSEEN, OPEN, SEEN };

struct walk {
    struct arena *arena;
    uint8_t *state;         // UNSEEN, OPEN or SEEN, by message id
    struct hashmap symbols; // the list of each enum, which its fields share
    size_t n_names, used_before;
    int depth;
};

enum { TREE_BYTES_MAX = 16 * 1024 * 1024 }; // beyond this, no message is expanded a second time

const char *pb_type_text(const struct pb_field *f, struct arena *a)
{
    if (f->map) {
        const struct pb_field *value = &f->message->fields[1];

        return arena_printf(a, "map<%s, %s>", pb_type_names[f->message->fields[0].type],
                            pb_type_text(value, a));
    }
    if (f->message != NULL)
        return f->message->full_name;
    return f->enumeration != NULL ? f->enumeration->full_name : pb_type_names[f->type];
}

static const char *form_of(const struct pb_field *f, struct arena *a)
{
    const char *type = pb_type_text(f, a);

    if (f->repeated && !f->map)
        return arena_printf(a, "repeated %s", type);
    if (f->has_presence && !f->required && f->message == NULL)
        return arena_printf(a, "optional %s", type);
    return type;
}

static struct bytes json_string(struct bytes text, struct arena *a)
{
    struct buf json = BUF_EMPTY;

    json_put_bytes(&json, NULL, text);
    return arena_move(a, &json);
}

static struct bytes default_json(const struct pb_field *f, struct arena *a)
{
    const struct pb_default *d = &f->fallback;
    struct buf text = BUF_EMPTY;

    if (!d->declared)
        return BYTES_NULL;
    if (f->type == PB_STRING || f->type == PB_ENUM)
        return json_string(d->text, a);
    if (f->type == PB_BYTES) {
        base64_append(&text, d->text);
        return json_string(arena_move(a, &text), a);
    }
    if (f->type == PB_BOOL)
        buf_append_str(&text, d->integer != 0 ? "true" : "false");
    else if (f->type == PB_DOUBLE || f->type == PB_FLOAT)
        buf_printf(&text, d->real - d->real == 0 ? "%.*g" : "\"%.*g\"",
                   f->type == PB_FLOAT ? 7 : 15, d->real);
    else if (f->type == PB_UINT64 || f->type == PB_FIXED64)
        buf_printf(&text, "%" PRIu64, (uint64_t)d->integer);
    else
        buf_printf(&text, "%" PRId64, d->integer);
    return arena_move(a, &text);
}

static void add_traits(struct walk *w, const struct pb_field *f, struct field_tree *o)
{
    static const char *const names[] = {FIELD_TRAIT_NAMES};
    // Each confluent.type.Decimal carries its own scale.
    bool decimal = f->message != NULL && f->message->well_known == PB_DECIMAL;

    for (size_t i = 0; i < f->n_params; i++)
        for (int k = 0; k < FIELD_TRAITS; k++)
            if (bytes_eq_str(f->params[i].key, names[k]) && !(decimal && k == TRAIT_SCALE))
                o->traits[k] = json_string(f->params[i].value, w->arena);
}

static void add_symbols(struct walk *w, const struct pb_enum *en, struct field_tree *o)
{
    struct bytes *symbols = hashmap_get(&w->symbols, bytes_str(en->full_name));

    if (symbols == NULL) {
        symbols = arena_alloc(w->arena, en->n_values * sizeof *symbols);
        for (size_t i = 0; i < en->n_values; i++)
            symbols[i] = en->values[i].name;
        hashmap_put(&w->symbols, bytes_str(en->full_name), symbols);
    }
    o->symbols = symbols;
    o->n_symbols = en->n_values;
}

static void add_fields(struct walk *w, const struct pb_message *m, struct field_tree *o)
{
    const struct type *object = o->type->kind == TYPE_ARRAY ? o->type->element : o->type;
    bool room = w->n_names + m->n_fields <= SCHEMA_NAMES_MAX &&
                w->arena->used - w->used_before <= TREE_BYTES_MAX;
    uint8_t *state = &w->state[m->id];

    if (*state == OPEN || (*state == SEEN && !room) || w->depth >= VALUE_DEPTH_MAX) {
        o->abridged = true;
        return;
    }

    struct field_tree *fields = arena_alloc(w->arena, (m->n_fields + 1) * sizeof *fields);
    *state = OPEN;
    w->n_names += m->n_fields;
    w->depth++;
    for (size_t i = 0; i < m->n_fields; i++) {
        const struct pb_field *f = &m->fields[i], *value = f->map ? &f->message->fields[1] : f;
        const struct type *type = object->kind == TYPE_OBJECT ? type_member(object, f->name) : NULL;

        fields[i] = (struct field_tree){.name = f->name,
                                        .number = f->number,
                                        .type = type != NULL ? type : &type_any,
                                        .form = form_of(f, w->arena),
                                        .required = f->required,
                                        .fallback = default_json(f, w->arena),
                                        .doc = f->doc,
                                        .lacks_presence = !f->repeated && !f->has_presence};
        add_traits(w, f, &fields[i]);
        if (value->enumeration != NULL)
            add_symbols(w, value->enumeration, &fields[i]);
        if (value->message != NULL && value->message->well_known == PB_PLAIN)
            add_fields(w, value->message, &fields[i]);
    }
    w->depth--;
    *state = SEEN;
    o->fields = fields;
    o->n_fields = m->n_fields;
}

void pb_field_tree(struct pb_schema *s, struct arena *a)
{
    struct walk w = {.arena = a, .state = arena_zalloc(a, s->n_messages + 1)};

    w.used_before = a->used;
    s->schema.tree =
        (struct field_tree){.type = s->schema.type, .form = "message", .required = true};
    hashmap_init(&w.symbols, random_entropy_u64());
    if (s->message != NULL)
        add_fields(&w, s->message, &s->schema.tree);
    hashmap_deinit(&w.symbols);
}
