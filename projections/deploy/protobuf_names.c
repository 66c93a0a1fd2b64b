// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/protobuf_names.h"

#include "runtime/record/json_get.h"

// A number whose name in one plan differs from that in another.
struct mismatch {
    struct bytes type, number, name;
    struct bytes other; // BYTES_NULL: the other plan lacks the number
};

static bool have_same_text(const struct value *x, const struct value *y)
{
    return x->type == VALUE_DOC_OBJECT && y->type == VALUE_DOC_OBJECT && bytes_eq(x->s, y->s);
}

static struct value member(const struct value *object, struct bytes name, struct arena *a)
{
    return json_get(object, (const char *)arena_copy(a, name).p, a);
}

static bool find_in_type(const struct value *own, const struct value *other, struct arena *a,
                         struct mismatch *out)
{
    struct value_iter it;
    struct value name;

    value_iter_init(&it, own, a);
    while (value_iter_next(&it, &out->number, &name, NULL) == 1) {
        struct value there = member(other, out->number, a);

        if (name.type != VALUE_TEXT || (there.type == VALUE_TEXT && bytes_eq(there.s, name.s)))
            continue;
        out->name = name.s;
        out->other = there.type == VALUE_TEXT ? there.s : BYTES_NULL;
        return true;
    }
    return false;
}

// Searches the types that both nodes list under `list`. Only one lists a type if the job has begun
// or ceased to depend on it.
static bool find_mismatch(const struct sketch_node *own, const struct sketch_node *other,
                          const char *list, struct arena *a, struct mismatch *out)
{
    struct value mine = json_get(&own->config, list, a), theirs = json_get(&other->config, list, a);
    struct value_iter it;
    struct value names;

    if (!value_is_object(&mine) || have_same_text(&mine, &theirs))
        return false;
    value_iter_init(&it, &mine, a);
    while (value_iter_next(&it, &out->type, &names, NULL) == 1) {
        struct value there = member(&theirs, out->type, a);

        if (value_is_object(&names) && value_is_object(&there) && !have_same_text(&names, &there) &&
            find_in_type(&names, &there, a, out))
            return true;
    }
    return false;
}

const char *protobuf_name_lost(const struct sketch_node *was, const struct sketch_node *is,
                               struct arena *a)
{
    struct mismatch m;
    bool is_symbol = find_mismatch(was, is, "enum_names", a, &m) ||
                     find_mismatch(was, is, "key_enum_names", a, &m);

    if (!is_symbol && !find_mismatch(was, is, "field_names", a, &m))
        return NULL;
    return arena_printf(a, "%s %.*s of %.*s is %s%.*s", is_symbol ? "the value" : "the field",
                        BYTES_FMT(m.name), BYTES_FMT(m.type),
                        bytes_is_null(m.other) ? "gone" : "now called ", BYTES_FMT(m.other));
}

const char *protobuf_symbol_added(const struct sketch_node *was, const struct sketch_node *is,
                                  struct arena *a)
{
    struct mismatch m;

    if (!(json_get_flag(&is->config, "proto", a) && find_mismatch(is, was, "enum_names", a, &m)) &&
        !(json_get_flag(&is->config, "key_proto", a) &&
          find_mismatch(is, was, "key_enum_names", a, &m)))
        return NULL;
    return arena_printf(a, "%.*s has the new value %.*s, which was read as '%.*s' until now",
                        BYTES_FMT(m.type), BYTES_FMT(m.name), BYTES_FMT(m.number));
}
