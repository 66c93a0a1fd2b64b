// SPDX-License-Identifier: Apache-2.0
//
// Derives the job type of a message by a depth-first traversal. A message inside itself, or nested
// deeper than a value can be, gets the type of an open object.
#include "runtime/schema/protobuf/protobuf_codec.h"

#include "runtime/base/limits.h"
#include "runtime/record/map_type.h"
#include "runtime/schema/protobuf/pb_any.h"

struct walk {
    struct arena *arena;
    const struct type **types; // by message id; `open_object` while the message is being visited
    const struct type *open_object;
    struct walk *in_maps; // the walk of maps' values, which must not affect this one; or NULL
    int depth;
    bool unpacks_any;
};

static const struct type *element_type(struct walk *w, const struct pb_field *f);

// A map of messages inside another map has no type for its values, which bounds a type's size.
static const struct type *type_of_map(struct walk *w, const struct pb_field *f)
{
    const struct pb_field *value = &f->message->fields[1];

    if (w->in_maps == NULL && value->message != NULL && value->message->well_known == PB_PLAIN)
        return w->open_object;
    return map_type(w->arena, element_type(w->in_maps != NULL ? w->in_maps : w, value));
}

static const struct type *object_type(struct walk *w, const struct pb_message *m)
{
    if (w->types[m->id] != NULL)
        return w->types[m->id];
    if (w->depth >= VALUE_DEPTH_MAX || m->well_known == PB_STRUCT)
        return w->open_object;

    struct type_field *fields = arena_alloc(w->arena, (m->n_fields + 1) * sizeof *fields);
    w->types[m->id] = w->open_object;
    w->depth++;
    for (size_t i = 0; i < m->n_fields; i++) {
        const struct pb_field *f = &m->fields[i];
        const struct type *t = f->map ? type_of_map(w, f) : element_type(w, f);

        if (f->repeated && !f->map)
            t = type_array(w->arena, t);
        fields[i] = (struct type_field){f->name, f->required ? t : type_as_optional(t, w->arena)};
    }
    w->depth--;

    size_t n = m->n_fields;
    if (m->well_known == PB_ANY && w->unpacks_any)
        fields[n++] =
            (struct type_field){BYTES_LIT(ANY_UNPACKED), type_as_optional(&type_any, w->arena)};
    return w->types[m->id] = type_object(w->arena, fields, n, false);
}

static const struct type *message_type(struct walk *w, const struct pb_message *m)
{
    static const struct type nanos = {.kind = TYPE_TIME, .encoded_digits = 9};

    switch (m->well_known) {
    case PB_TIMESTAMP:
        return &nanos;
    case PB_DATE:
        return &type_time;
    case PB_DURATION:
        return &type_number;
    case PB_TIME_OF_DAY:
        return &type_integer;
    case PB_DECIMAL:
        return &type_decimal;
    case PB_WRAPPER:
        return element_type(w, &m->fields[0]);
    case PB_VALUE:
        return &type_any;
    case PB_LIST_VALUE:
        return type_array(w->arena, &type_any);
    default:
        return object_type(w, m);
    }
}

static const struct type *element_type(struct walk *w, const struct pb_field *f)
{
    switch (f->type) {
    case PB_MESSAGE:
    case PB_GROUP:
        return message_type(w, f->message);
    case PB_DOUBLE:
    case PB_FLOAT:
        return &type_number;
    case PB_BOOL:
        return &type_bool;
    case PB_BYTES:
        return &type_bytes;
    case PB_STRING:
    case PB_ENUM:
        return &type_text;
    default:
        return &type_integer;
    }
}

static const struct type *record_type(const struct pb_schema *s, const struct pb_message *m,
                                      bool unpacks_any, struct arena *a)
{
    struct walk w = {.arena = a,
                     .unpacks_any = unpacks_any,
                     .types = arena_zalloc(a, (s->n_messages + 1) * sizeof(const struct type *)),
                     .open_object = type_object(a, NULL, 0, true)};
    struct walk in_maps = w;

    in_maps.types = arena_zalloc(a, (s->n_messages + 1) * sizeof(const struct type *));
    w.in_maps = &in_maps;
    return m != NULL ? object_type(&w, m) : w.open_object;
}

const struct type *pb_message_type(const struct pb_schema *s, const struct pb_message *m,
                                   struct arena *a)
{
    return record_type(s, m, false, a);
}

const struct type *pb_unpacked_type(const struct pb_schema *s, struct arena *a)
{
    return record_type(s, s->message, true, a);
}
