// SPDX-License-Identifier: Apache-2.0
//
// Walks a key as the writer schema decodes it and as the reader schema does, side by side. A field
// tree has no nodes for array or map elements, so an element uses the node of its collection.
#include "runtime/schema/key_resolution_check.h"

#include "runtime/record/keys/canonical_key_identity.h"

struct side {
    const struct field_tree *tree;
    struct value value;
};

static const struct field_tree *field_named(const struct field_tree *o, struct bytes name)
{
    for (size_t i = 0; i < o->n_fields; i++)
        if (bytes_eq(o->fields[i].name, name))
            return &o->fields[i];
    return NULL;
}

// Finds the reader's field that the writer's field `name` is read into; NULL: none.
static const struct field_tree *field_for(const struct field_tree *reader,
                                          const struct field_tree *writer, struct bytes name)
{
    const struct field_tree *found = field_named(reader, name);

    for (size_t i = 0; i < reader->n_fields && found == NULL; i++)
        for (size_t k = 0; k < reader->fields[i].n_aliases; k++)
            if (bytes_eq(reader->fields[i].aliases[k], name) &&
                field_named(writer, reader->fields[i].name) == NULL)
                found = &reader->fields[i];
    return found;
}

static bool are_equal(const struct value *x, const struct value *y, struct arena *a)
{
    struct bytes of_x, of_y;

    return identity_of(x, a, &of_x, NULL) == 0 && identity_of(y, a, &of_y, NULL) == 0 &&
           bytes_eq(of_x, of_y);
}

static bool is_default(const struct field_tree *field, const struct value *v, struct arena *a)
{
    struct value fallback;

    if (field == NULL || bytes_is_null(field->fallback))
        return value_is_nil(v);
    return value_decode(FORMAT_JSON, field->fallback, a, &fallback, NULL) == 0 &&
           are_equal(v, &fallback, a);
}

static bool is_text(const struct side *s, struct arena *a, struct value *text)
{
    *text = s->value;
    return value_force(text, a, NULL) == 0 && text->type == VALUE_TEXT;
}

static int lost(const char *what, struct bytes name, struct err *e)
{
    return err_set(e, LEAT_ESCHEMA,
                   "the job's key_schema lacks the %s \"%.*s\", so different keys would be merged. "
                   "Rebuild the job with a key_schema that has it",
                   what, BYTES_FMT(name));
}

static bool has_default_symbol(const struct field_tree *f)
{
    for (size_t i = 0; i < f->n_enums; i++)
        if (!bytes_is_null(f->enums[i]->symbol_fallback))
            return true;
    return false;
}

// Fails if `r`, the key as the reader decodes it, lacks a part of `w`, the key as it was written.
// If `listed_only` is set, a field that the reader schema does not list counts as lacking.
static int compare(const struct side *w, const struct side *r, bool listed_only, struct arena *a,
                   struct err *e)
{
    bool object = value_is_object(&w->value);
    struct value_iter it, elements;
    struct bytes name;
    struct value x, y;
    int rc;

    if (has_default_symbol(r->tree) && is_text(w, a, &x) && is_text(r, a, &y) &&
        !bytes_eq(x.s, y.s))
        return lost("enum symbol", x.s, e);
    if (object ? !value_is_object(&r->value)
               : !value_is_array(&w->value) || !value_is_array(&r->value))
        return 0;
    value_iter_init(&it, &w->value, a);
    value_iter_init(&elements, &r->value, a);
    while ((rc = value_iter_token(&it, &name, &x, e)) == 1) {
        const struct field_tree *from = object ? field_named(w->tree, name) : NULL;
        const struct field_tree *to = object ? field_for(r->tree, w->tree, name) : NULL;
        struct side written = {from != NULL ? from : w->tree, x};
        struct side read = {to != NULL ? to : r->tree, VALUE_OF_MISSING};

        if (!object)
            rc = value_iter_token(&elements, &name, &read.value, e);
        else if (to != NULL || !listed_only)
            rc = value_member_token(&r->value, name, a, &read.value, e);
        if (rc >= 0 && to != NULL && read.value.type == VALUE_MISSING) // the reader has renamed it
            rc = value_member_token(&r->value, to->name, a, &read.value, e);
        if (rc < 0)
            return rc;
        if (object && read.value.type == VALUE_MISSING && !is_default(from, &x, a))
            return lost("field", name, e);
        if ((rc = compare(&written, &read, false, a, e)) != 0)
            return rc;
    }
    return rc;
}

// Properties that a JSON reader schema does not list survive decoding, but still count as lost.
int key_resolution_check(const struct schema *writer, const struct value *written,
                         const struct schema *reader, const struct value *read, struct arena *a,
                         struct err *e)
{
    return compare(&(struct side){&writer->tree, *written}, &(struct side){&reader->tree, *read},
                   reader->source.kind == SCHEMA_JSON && reader->tree.n_fields > 0, a, e);
}

// --- defaults ---

// Returns the value, as JSON, at which the reader may lack the field; BYTES_NULL: there is none.
static struct bytes exempt_value(const struct field_tree *field)
{
    if (!bytes_is_null(field->fallback))
        return field->fallback;
    return field->type->optional ? BYTES_LIT("null") : BYTES_NULL;
}

// Finds an exempt field of `w` that `r` lacks. With `earlier`, it must have another value there.
static const struct field_tree *find_exempt(const struct field_tree *w,
                                            const struct field_tree *earlier,
                                            const struct field_tree *r)
{
    for (const struct field_tree *f = w->fields; f < w->fields + w->n_fields; f++) {
        const struct field_tree *read = field_for(r, w, f->name), *found;
        const struct field_tree *was = earlier != NULL ? field_named(earlier, f->name) : NULL;

        if (earlier != NULL && was == NULL)
            continue;
        if (read != NULL && (found = find_exempt(f, was, read)) != NULL)
            return found;
        if (read == NULL && !bytes_is_null(exempt_value(f)) &&
            (was == NULL ||
             (!bytes_is_null(exempt_value(was)) && !bytes_eq(exempt_value(was), exempt_value(f)))))
            return f;
    }
    return NULL;
}

bool key_has_exempt_field(const struct schema *writer, const struct schema *reader)
{
    return find_exempt(&writer->tree, NULL, &reader->tree) != NULL;
}

int key_defaults_check(const struct schema *writer, const struct schema *earlier,
                       const struct schema *reader, struct err *e)
{
    const struct field_tree *f = find_exempt(&writer->tree, &earlier->tree, &reader->tree);

    if (f == NULL)
        return 0;
    return err_set(e, LEAT_ESCHEMA,
                   "the job's key_schema lacks the field \"%.*s\", whose default has changed, so "
                   "different keys would be merged. Rebuild the job with a "
                   "key_schema that has it",
                   BYTES_FMT(f->name));
}
