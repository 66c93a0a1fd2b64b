// SPDX-License-Identifier: Apache-2.0
//
// Derives the job type and the field tree of a JSON Schema.
//
// JSON Schema allows unlisted properties by default, but a job that names one has most likely made
// a typo. So an object with `properties` gets a closed type, like a schema in a job file: other
// properties pass through, but no expression can name them. The type is open only if the schema
// explicitly expects other properties.
#include "runtime/schema/json/json_static_type.h"

enum { DESCRIBED_DEPTH_MAX = 4 };

static void describe(const struct json_shape *s, int depth, struct buf *out)
{
    if (s->types == JSON_ALL_TYPES || s->types == 0)
        buf_append_str(out, s->types == 0 ? "nothing" : "any");
    else
        json_types_print(s->types, "|", out);

    const struct json_shape *inner = s->kind == TYPE_ARRAY    ? s->element
                                     : s->kind == TYPE_OBJECT ? s->rest
                                                              : NULL;
    if (inner == NULL || s->names.n > 0 || depth == DESCRIBED_DEPTH_MAX)
        return;
    buf_append_byte(out, '<');
    describe(inner, depth + 1, out);
    buf_append_byte(out, '>');
}

// Counts the fields of `s`, including those of its array elements and map values.
static size_t count_fields(const struct json_shape *s)
{
    return s != NULL ? s->names.n + count_fields(s->element) + count_fields(s->rest) : 0;
}

static void add_annotations(const struct json_notes *notes, struct field_tree *o)
{
    o->logical = o->logical != NULL ? o->logical : notes->logical;
    o->connect_name = o->connect_name.n > 0 ? o->connect_name : notes->connect_name;
    for (int k = 0; k < FIELD_TRAITS; k++)
        o->traits[k] = bytes_is_null(o->traits[k]) ? notes->traits[k] : o->traits[k];
    if (o->symbols == NULL) {
        o->symbols = notes->symbols;
        o->n_symbols = notes->n_symbols;
    }
}

static void fill_from_shape(const struct json_shape *s, struct field_tree *o, struct arena *a);

// Appends the properties of `s` to `fields`, the children of `o`. Returns the object's type.
static const struct type *visit_object(const struct json_shape *s, struct field_tree *o,
                                       struct field_tree *fields, struct arena *a)
{
    struct type_field *all = arena_alloc(a, (s->names.n + 1) * sizeof *all);

    for (size_t i = 0; i < s->names.n; i++) {
        const struct json_field *f = &s->fields[i];
        struct field_tree *field = &fields[o->n_fields++];

        *field = (struct field_tree){
            .name = s->names.at[i], .required = f->required, .fallback = f->fallback};
        fill_from_shape(f->shape, field, a);
        if (f->loose)
            field->type = &type_any;
        all[i] = (struct type_field){field->name,
                                     f->required ? field->type : type_as_optional(field->type, a)};
    }
    return type_object(a, all, s->names.n,
                       !json_shape_is_sealed(s) && (!s->has_properties || s->expects_others));
}

static const struct type *visit(const struct json_shape *s, struct field_tree *o,
                                struct field_tree *fields, struct arena *a)
{
    static const struct type *const plain[TYPE_KINDS] = {
        [TYPE_ANY] = &type_any,         [TYPE_NIL] = &type_nil,   [TYPE_BOOL] = &type_bool,
        [TYPE_INTEGER] = &type_integer, [TYPE_TIME] = &type_time, [TYPE_NUMBER] = &type_number,
        [TYPE_TEXT] = &type_text,
    };
    const struct type *t = plain[s->kind], *object = NULL;

    add_annotations(s->notes, o);
    if (s->kind == TYPE_OBJECT || s->names.n > 0)
        object = visit_object(s, o, fields, a);

    const struct type *element = s->element != NULL ? visit(s->element, o, fields, a) : &type_any;
    if (s->rest != NULL)
        (void)visit(s->rest, o, fields, a);
    if (t == NULL)
        t = object != NULL && s->kind == TYPE_OBJECT ? object : type_array(a, element);
    return s->types & JSON_NULL && !t->optional ? type_as_optional(t, a) : t;
}

static void fill_from_shape(const struct json_shape *s, struct field_tree *o, struct arena *a)
{
    struct field_tree *fields = arena_alloc(a, count_fields(s) * sizeof *fields + 1);
    struct buf form = BUF_EMPTY;

    describe(s, 0, &form);
    o->form = arena_move_str(a, &form);
    o->doc = s->notes->doc;
    o->fields = fields;
    o->type = visit(s, o, fields, a);
}

void json_field_tree(struct json_schema *s, struct arena *a)
{
    s->schema.tree = (struct field_tree){.required = true};
    fill_from_shape(s->shape, &s->schema.tree, a);
    s->schema.type = s->schema.tree.type;
}
