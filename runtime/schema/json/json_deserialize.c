// SPDX-License-Identifier: Apache-2.0
//
// JSON Schema deserializer, in three phases. One scan fills the field plan's slots and lists the
// fields. These are validated against the writer schema, then converted to the reader's types:
// times become milliseconds, 1.0 becomes an integer, and missing fields get their defaults.
//
// A value of the wrong type fails the record if the job uses its field. Otherwise it becomes an
// error value (value_fault), as an invalid time string always does: `format` rejects no record.
#include "runtime/schema/json/json_static_type.h"

#include "runtime/base/datetime.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/view_members.h"
#include "runtime/schema/json/json_validate.h"
#include "runtime/schema/json/json_value_traversal.h"

struct program {
    const struct json_node *checked; // the schema to validate against; NULL: none
    const struct json_shape *shape;  // the reader's types to convert to; NULL: none
    const struct fieldplan *fields;
    struct schema_names needed;
    bool times_as_ms;
};

struct reading {
    struct json_walk walk;
    struct schema_names needed;
    struct view *view; // notified of changes to top-level fields; may be NULL
    size_t n_changes;
    bool times_as_ms;
};

static bool convert(struct reading *r, const struct json_shape *s, struct value *v,
                    const struct json_location *at);

// Returns whether the job uses the field at `at` and all fields that enclose it.
static bool is_needed(const struct reading *r, const struct json_location *at)
{
    while (at != NULL && (bytes_is_null(at->name) || schema_names_have(r->needed, at->name)))
        at = at->up;
    return at == NULL;
}

// Replaces *v with an error value whose message has the path, the value and `why`. A NULL `why`
// means a type mismatch, which fails the record at once if the job uses the field.
static bool set_fault(struct reading *r, const struct json_shape *s, struct value *v,
                      const struct json_location *at, const char *why)
{
    int class = why == NULL ? LEAT_ESCHEMA : s->kind == TYPE_TIME ? LEAT_ETIME : LEAT_ENUMBER;
    struct buf b = BUF_EMPTY;

    json_location_print(at, &b);
    buf_append_str(&b, why != NULL ? " is " : " ");
    if (why != NULL) {
        json_token_print(v, &b);
        buf_printf(&b, ", %s", why);
    } else {
        json_mismatch_print(s->types == JSON_ALL_TYPES ? s->likely_types : s->types, v, &b);
    }
    if (why == NULL && is_needed(r, at))
        r->walk.rc = err_set(r->walk.e, class, "%s", buf_cstr(&b));
    *v = value_fault(class, arena_copy(r->walk.arena, buf_bytes(&b)));
    r->n_changes++;
    buf_deinit(&b);
    return json_walk_spend(&r->walk, v->s.n / 2);
}

static bool convert_time(struct reading *r, const struct json_shape *s, struct value *v,
                         const struct json_location *at)
{
    int64_t ms;

    if (!json_walk_open(&r->walk, v))
        return false;
    if (datetime_parse(v->s, &ms) != 0)
        return set_fault(r, s, v, at, "which is not a time such as 2026-03-05T10:00:00Z");
    *v = r->times_as_ms
             ? value_int(ms)
             : token_typed(&(struct typed_token){.decoded = value_int(ms), .written = *v},
                           r->walk.arena);
    r->n_changes++;
    return true;
}

static bool convert_integer(struct reading *r, const struct json_shape *s, struct value *v,
                            const struct json_location *at)
{
    if (json_number_is_plain(v->s))
        return true;

    struct json_number n = json_number_of(v->s);
    int64_t i;
    if (!json_number_int(&n, &i))
        return set_fault(r, s, v, at, "which does not fit into 64 bits");
    *v = value_int(i);
    r->n_changes++;
    return true;
}

// Copies the object with capacity for `more` additional fields.
static struct value_object *widened(struct reading *r, const struct value_object *o, size_t more)
{
    size_t room = o->n + more;
    struct value_object *wide = arena_try_alloc(
        r->walk.arena, sizeof *wide + room * (sizeof *o->values + sizeof *o->names));

    if (wide == NULL) {
        r->walk.rc = err_set(r->walk.e, LEAT_ENOMEM, "out of memory for %zu fields", room);
        return NULL;
    }
    *wide = (struct value_object){.n = o->n, .values = (struct value *)(wide + 1)};
    wide->names = (struct bytes *)(void *)(wide->values + room);
    for (size_t i = 0; i < o->n; i++) {
        wide->names[i] = o->names[i];
        wide->values[i] = o->values[i];
    }
    return wide;
}

// Adds the defaults of absent fields. Fails if a required field that the job uses has no default.
static bool complete(struct reading *r, const struct json_shape *s, struct value *v,
                     size_t n_missing, const struct json_location *up)
{
    struct json_names names = json_walk_names(&r->walk, v->object, s->n_expected);
    struct value_object *wide = NULL;
    ptrdiff_t last = -1;

    if (!json_walk_spend(&r->walk, n_missing + 1))
        return false;
    for (size_t i = 0; i < s->n_expected; i++) {
        const struct json_field *f = &s->fields[s->expected[i]];
        struct json_location at = {up, s->names.at[s->expected[i]], 0};

        if (!json_walk_spend_on(&r->walk, at.name))
            return false;
        if (json_names_next(&names, at.name, &last) >= 0)
            continue;
        if (f->default_value.type == VALUE_MISSING) {
            if (f->required && is_needed(r, &at))
                return json_walk_fail(&r->walk, LEAT_ESCHEMA, &at, "is missing");
            continue;
        }
        if (wide == NULL && (wide = widened(r, v->object, n_missing)) == NULL)
            return false;
        v->object = wide;
        wide->names[wide->n] = at.name;
        wide->values[wide->n++] = f->default_value;
        r->n_changes++;
        if (up == NULL && r->view != NULL)
            view_member_changed(r->view, wide, wide->n - 1);
    }
    return true;
}

static bool convert_object(struct reading *r, const struct json_shape *s, struct value *v,
                           const struct json_location *up)
{
    size_t n_missing = s->n_expected;
    ptrdiff_t last = -1;

    if (s->names.n == 0)
        return true;
    if (!json_walk_open(&r->walk, v))
        return false;
    for (size_t i = 0; i < v->object->n; i++) {
        ptrdiff_t k = json_names_next(&s->names, v->object->names[i], &last);
        struct value *member = &v->object->values[i];
        size_t before = r->n_changes;

        if (k < 0)
            continue;

        const struct json_field *f = &s->fields[k];
        n_missing -= f->required || !bytes_is_null(f->fallback);
        if (f->loose || (member->type == VALUE_NULL && !f->required))
            continue;
        if (!convert(r, f->shape, member, &(struct json_location){up, s->names.at[k], 0}))
            return false;
        if (up == NULL && r->view != NULL && r->n_changes != before)
            view_member_changed(r->view, v->object, i);
    }
    return n_missing == 0 || complete(r, s, v, n_missing, up);
}

static bool convert_array(struct reading *r, const struct json_shape *s, struct value *v,
                          const struct json_location *up)
{
    if (s->element == NULL || s->element->kind == TYPE_ANY)
        return true;
    if (!json_walk_open(&r->walk, v))
        return false;
    for (struct json_location at = {.up = up}; at.index < v->array->n; at.index++)
        if (!convert(r, s->element, &v->array->items[at.index], &at))
            return false;
    return true;
}

static bool convert(struct reading *r, const struct json_shape *s, struct value *v,
                    const struct json_location *at)
{
    if (s->kind == TYPE_ANY || (v->type == VALUE_NULL && s->types & JSON_NULL))
        return true;
    if (!(json_type_of(v) & (s->types == JSON_ALL_TYPES ? s->likely_types : s->types)))
        return (at == NULL && s->types == JSON_ALL_TYPES) || set_fault(r, s, v, at, NULL);
    switch (s->kind) {
    case TYPE_TIME:
        return convert_time(r, s, v, at);
    case TYPE_INTEGER:
        return convert_integer(r, s, v, at);
    case TYPE_OBJECT:
        return convert_object(r, s, v, at);
    case TYPE_ARRAY:
        return convert_array(r, s, v, at);
    default:
        return true;
    }
}

// Converts the defaults to job values, innermost first: an object's default may omit fields.
static bool convert_defaults(struct reading *r, const struct json_shape *s)
{
    for (size_t i = 0; i < s->names.n; i++) {
        struct json_field *f = &s->fields[i];
        struct value v;

        if (!convert_defaults(r, f->shape))
            return false;
        if (bytes_is_null(f->fallback))
            continue;
        if (!json_walk_spend(&r->walk, f->fallback.n) ||
            value_decode(FORMAT_JSON, f->fallback, r->walk.arena, &v, NULL) != 0 ||
            (!f->loose &&
             !convert(r, f->shape, &v, &(struct json_location){NULL, s->names.at[i], 0})))
            return false;
        f->default_value = value_is_fault(&v) ? VALUE_OF_MISSING : v;
    }
    return (s->element == NULL || convert_defaults(r, s->element)) &&
           (s->rest == NULL || convert_defaults(r, s->rest));
}

int json_convert_defaults(const struct json_shape *shape, struct arena *a, struct err *e)
{
    struct reading r = {.walk = json_walk_start(a, NULL)};
    bool ok = convert_defaults(&r, shape);

    if (json_walk_end(&r.walk) != 0 || !ok)
        return err_set(e, LEAT_EINVAL, "the defaults expand to more than about 1 MB");
    return 0;
}

int json_compile(const struct schema *writer, const struct decoding *how, struct arena *a,
                 const void **program, struct err *e)
{
    const struct schema *reader = how->reader != NULL ? how->reader : writer;
    const struct schema *checked = writer->unchecked != NULL ? reader : writer;
    struct program *p = arena_alloc(a, sizeof *p);

    (void)e; // never fails: type mismatches are detected for each record
    *p = (struct program){.checked = how->types_only ? NULL : json_schema_of(checked)->root,
                          .shape = how->for_display ? NULL : json_schema_of(reader)->shape,
                          .fields = how->fields,
                          .needed = how->needed,
                          .times_as_ms = how->times_as_ms};
    *program = p;
    return 0;
}

int json_read(const void *program, struct bytes payload, struct arena *a, struct view *v,
              struct err *e)
{
    const struct program *p = program;
    int rc = view_scan_members(v, p->fields, payload.n > 0 ? payload : BYTES_LIT(""), a, e);
    struct value root = v->root;

    if (rc == 0 && v->members != NULL) {
        json_tree_drop_repeats(v->members, a);
        root = (struct value){.type = VALUE_OBJECT, .object = v->members};
    }
    if (rc == 0 && p->checked != NULL)
        rc = json_check(p->checked, &root, a, e);
    if (rc != 0 || p->shape == NULL) {
        v->members = NULL; // validation may have modified the listed values
        return rc;
    }
    struct reading r = {.walk = json_walk_start(a, e),
                        .needed = p->needed,
                        .view = v,
                        .times_as_ms = p->times_as_ms};
    if (convert(&r, p->shape, &root, NULL) && r.n_changes > 0 && root.type != VALUE_OBJECT)
        view_of(v, p->fields, root, a);
    return json_walk_end(&r.walk);
}
