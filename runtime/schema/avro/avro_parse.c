// SPDX-License-Identifier: Apache-2.0
//
// Avro schema parser. Referenced schemas are parsed first, so that their types are known by name. A
// type must be defined before use. A referenced type may be redefined, because some clients inline
// types that they also reference. Defaults are encoded last, when all records are complete.
//
// Recursion is bounded by the JSON scanner's depth limit, and memory by SCHEMA_NAMES_MAX.
#include "runtime/schema/avro/avro.h"

#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/schema/json_object.h"

struct parser {
    struct arena *arena;
    enum schema_strictness strictness;
    bool in_part;
    struct hashmap named; // the named types defined so far, by full name
    struct avro **records;
    size_t n_records, cap_records;
    size_t n_types, n_names;
    const struct avro *primitives[AVRO_STRING + 1]; // one shared node per primitive type
    struct buf full;
    struct err *e;
};

static int parse_type(struct parser *p, const struct value *json, struct bytes space,
                      const struct avro **out);

static struct avro *type_new(struct parser *p, enum avro_kind kind)
{
    struct avro *t = arena_zalloc(p->arena, sizeof *t);

    t->kind = kind;
    t->number = p->n_types++;
    return t;
}

// Returns the attributes of `o` that are not in `known`, a list such as " name type doc ".
static struct value_object props_of(struct parser *p, const struct value_object *o,
                                    const char *known)
{
    struct value_object props = {.names = arena_alloc(p->arena, (o->n + 1) * sizeof *o->names),
                                 .values = arena_alloc(p->arena, (o->n + 1) * sizeof *o->values)};

    for (size_t i = 0; i < o->n; i++) {
        bool is_known = false;

        for (const char *at = known + 1; *at != 0 && !is_known; at += strcspn(at, " ") + 1)
            is_known = bytes_eq(o->names[i], bytes_of(at, strcspn(at, " ")));
        if (is_known)
            continue;
        props.names[props.n] = o->names[i];
        props.values[props.n++] = o->values[i];
    }
    return props;
}

// --- names ---

static int count_name(struct parser *p, struct bytes name)
{
    if (++p->n_names > SCHEMA_NAMES_MAX)
        return err_set(p->e, LEAT_EINVAL, "it has more than %d fields, names and symbols",
                       SCHEMA_NAMES_MAX);
    if (name.n > AVRO_NAME_BYTES_MAX)
        return err_set(p->e, LEAT_EINVAL, "a name has %zu bytes, and the limit is %d", name.n,
                       AVRO_NAME_BYTES_MAX);
    return 0;
}

// Validates a name. `name` is the last component of `full`.
static int check_name(struct parser *p, const char *of, struct bytes name, struct bytes full)
{
    if (bytes_is_null(name))
        return err_set(p->e, LEAT_EINVAL, "%s has no name", of);
    if (count_name(p, full) != 0)
        return LEAT_EINVAL;
    if (p->strictness == SCHEMA_AS_STORED || p->in_part || avro_is_name(name))
        return 0;
    return err_set(
        p->e, LEAT_EINVAL,
        "\"%.*s\" is not a valid name for %s: use letters, digits and _, and no leading digit",
        BYTES_FMT(name), of);
}

// Qualifies `name` with `space`. A dotted name is already qualified; a single leading dot means the
// null namespace. The result is valid until the next call.
static struct bytes full_name(struct parser *p, struct bytes name, struct bytes space)
{
    const uint8_t *dot = name.n > 0 ? memrchr(name.p, '.', name.n) : NULL;

    if (dot != NULL && dot == name.p)
        return bytes_of(name.p + 1, name.n - 1);
    if (dot != NULL || space.n == 0)
        return name;
    buf_clear(&p->full);
    buf_append_bytes(&p->full, space);
    buf_append_byte(&p->full, '.');
    buf_append_bytes(&p->full, name);
    return buf_bytes(&p->full);
}

static int parse_aliases(struct parser *p, const struct value_object *o, struct bytes **out,
                         size_t *n)
{
    const struct value *json = json_object_find(o, "aliases");
    struct value_object list = json_object_of(json, p->arena);

    if (json->type != VALUE_MISSING && !value_is_array(json))
        return err_set(p->e, LEAT_EINVAL, "\"aliases\" must be a list of names");
    *out = list.names;
    for (*n = 0; *n < list.n; ++*n) {
        if (list.values[*n].type != VALUE_TEXT)
            return err_set(p->e, LEAT_EINVAL, "\"aliases\" must be a list of names");
        if (count_name(p, list.values[*n].s) != 0)
            return LEAT_EINVAL;
        list.names[*n] = list.values[*n].s;
    }
    return 0;
}

static bool is_primitive(struct bytes name, enum avro_kind *kind)
{
    for (*kind = AVRO_NULL; *kind <= AVRO_STRING; ++*kind)
        if (bytes_eq_str(name, avro_kind_names[*kind]))
            return true;
    return false;
}

static int define(struct parser *p, const struct value_object *o, struct bytes space,
                  struct avro *t)
{
    struct bytes name = json_object_text(o, "name"), own = json_object_text(o, "namespace");
    const char *of = t->kind == AVRO_RECORD ? "a record"
                     : t->kind == AVRO_ENUM ? "an enum"
                                            : "a fixed";
    enum avro_kind primitive;

    if (bytes_is_null(name))
        return check_name(p, of, name, name);
    t->full = arena_copy(p->arena, full_name(p, name, bytes_is_null(own) ? space : own));

    const uint8_t *dot = t->full.n > 0 ? memrchr(t->full.p, '.', t->full.n) : NULL;
    size_t skipped = dot != NULL ? (size_t)(dot - t->full.p) + 1 : 0;
    t->space = bytes_of(t->full.p, skipped > 0 ? skipped - 1 : 0);
    t->name = bytes_of(t->full.p + skipped, t->full.n - skipped);
    t->doc = json_object_text(o, "doc");
    t->imported = p->in_part;

    int rc = check_name(p, of, t->name, t->full);
    if (rc == 0)
        rc = parse_aliases(p, o, &t->aliases, &t->n_aliases);
    if (rc != 0)
        return rc;
    for (size_t i = 0; i < t->n_aliases; i++)
        t->aliases[i] = arena_copy(p->arena, full_name(p, t->aliases[i], t->space));
    if (is_primitive(t->full, &primitive))
        return err_set(p->e, LEAT_EINVAL, "a type cannot be named %.*s", BYTES_FMT(t->full));

    const struct avro *before = hashmap_put(&p->named, t->full, t);
    if (before != NULL && !before->imported)
        return err_set(p->e, LEAT_EINVAL,
                       "%.*s is defined twice: refer to it by name the second time",
                       BYTES_FMT(t->full));
    return 0;
}

static int parse_name(struct parser *p, struct bytes name, struct bytes space,
                      const struct avro **out)
{
    enum avro_kind kind;

    if (is_primitive(name, &kind)) {
        if (p->primitives[kind] == NULL)
            p->primitives[kind] = type_new(p, kind);
        *out = p->primitives[kind];
        return 0;
    }
    *out = hashmap_get(&p->named, full_name(p, name, space));
    if (*out == NULL)
        *out = hashmap_get(&p->named, name);
    if (*out != NULL)
        return 0;
    return err_set(p->e, LEAT_EINVAL,
                   "unknown type \"%.*s\": expected null, boolean, int, long, float, double, "
                   "bytes, string, or the name of an earlier or referenced type",
                   BYTES_FMT(name));
}

static void names_begin(struct parser *p, struct avro *t, size_t n)
{
    t->names = arena_alloc(p->arena, (n + 1) * sizeof *t->names);
    name_index_init(&t->index, n, p->arena);
}

static int names_add(struct parser *p, struct avro *t, const char *of, struct bytes name)
{
    int rc = check_name(p, of, name, name);

    if (rc != 0)
        return rc;
    uint32_t *place = name_index_slot(&t->index, t->names, name);
    if (*place != 0)
        return err_set(p->e, LEAT_EINVAL, "%.*s has %s named %.*s twice", BYTES_FMT(t->name), of,
                       BYTES_FMT(name));
    t->names[t->n++] = name;
    *place = (uint32_t)t->n;
    return 0;
}

// --- complex types ---

static int parse_order(struct parser *p, const struct value_object *o, struct avro_field *f)
{
    static const char *const orders[] = {"ascending", "descending", "ignore"};
    struct bytes given = json_object_text(o, "order");

    for (size_t i = 0; i < ARRAY_LEN(orders); i++) {
        if (bytes_eq_nocase(given, orders[i])) {
            f->order = i > 0 ? bytes_str(orders[i]) : BYTES_NULL;
            return 0;
        }
    }
    if (json_object_find(o, "order")->type == VALUE_MISSING)
        return 0;
    return err_set(p->e, LEAT_EINVAL, "\"order\" must be ascending, descending or ignore");
}

static int parse_field(struct parser *p, const struct value *json, struct avro *record)
{
    struct value_object o = json_object_of(json, p->arena);
    struct avro_field *f = &record->fields[record->n];
    struct bytes name = json_object_text(&o, "name");
    int rc = names_add(p, record, "a field", name);

    if (rc != 0)
        return rc;
    f->doc = json_object_text(&o, "doc");
    f->fallback = *json_object_find(&o, "default");
    f->props = props_of(p, &o, " name type doc default order aliases ");
    rc = parse_type(p, json_object_find(&o, "type"), record->space, &f->type);
    if (rc == 0)
        rc = parse_order(p, &o, f);
    if (rc == 0)
        rc = parse_aliases(p, &o, &f->aliases, &f->n_aliases);
    return rc != 0 ? err_wrap(p->e, rc, "field %.*s", BYTES_FMT(name)) : 0;
}

static int parse_record(struct parser *p, const struct value_object *o, struct avro *t)
{
    const struct value *json = json_object_find(o, "fields");
    struct value_object list = json_object_of(json, p->arena);
    int rc = 0;

    if (!value_is_array(json))
        return err_set(p->e, LEAT_EINVAL, "record %.*s needs a list of \"fields\"",
                       BYTES_FMT(t->name));
    if (list.n > SCHEMA_NAMES_MAX)
        list.n = SCHEMA_NAMES_MAX; // parsing fails at this limit anyway
    t->props = props_of(p, o, " type name namespace doc aliases fields ");
    t->fields = arena_zalloc(p->arena, (list.n + 1) * sizeof *t->fields);
    names_begin(p, t, list.n);
    ARRAY_PUSH(p->records, p->n_records, p->cap_records, t);
    for (size_t i = 0; i < list.n && rc == 0; i++)
        rc = parse_field(p, &list.values[i], t);
    return rc;
}

static int parse_enum(struct parser *p, const struct value_object *o, struct avro *t)
{
    const struct value *json = json_object_find(o, "symbols");
    struct value_object list = json_object_of(json, p->arena);
    int rc = 0;

    if (!value_is_array(json))
        return err_set(p->e, LEAT_EINVAL, "enum %.*s needs a list of \"symbols\"",
                       BYTES_FMT(t->name));
    t->props = props_of(p, o, " type name namespace doc aliases symbols default ");
    names_begin(p, t, list.n);
    for (size_t i = 0; i < list.n && rc == 0; i++)
        rc = names_add(p, t, "a symbol",
                       list.values[i].type == VALUE_TEXT ? list.values[i].s : BYTES_NULL);
    t->symbol_fallback = json_object_text(o, "default");
    if (rc == 0 && !bytes_is_null(t->symbol_fallback) && avro_find(t, t->symbol_fallback) < 0)
        return err_set(p->e, LEAT_EINVAL,
                       "the default of enum %.*s, %.*s, is not one of its symbols",
                       BYTES_FMT(t->name), BYTES_FMT(t->symbol_fallback));
    return rc;
}

static int parse_fixed(struct parser *p, const struct value_object *o, struct avro *t)
{
    t->props = props_of(p, o, " type name namespace doc aliases size ");
    if (!json_object_int(o, "size", &t->size) || t->size < 0 || t->size > INT32_MAX)
        return err_set(p->e, LEAT_EINVAL, "fixed %.*s needs a \"size\", a number of bytes",
                       BYTES_FMT(t->name));
    return 0;
}

static int parse_collection(struct parser *p, const struct value_object *o, struct bytes space,
                            struct avro *t)
{
    const char *member = t->kind == AVRO_ARRAY ? "items" : "values";
    const struct value *json = json_object_find(o, member);

    if (json->type == VALUE_MISSING)
        return err_set(p->e, LEAT_EINVAL, "the type %s needs \"%s\"", avro_kind_names[t->kind],
                       member);
    t->props = props_of(p, o,
                        t->kind == AVRO_ARRAY ? " type name namespace doc aliases items "
                                              : " type name namespace doc aliases values ");
    return parse_type(p, json, space, &t->element);
}

static int parse_object(struct parser *p, const struct value *json, struct bytes space,
                        const struct avro **out)
{
    struct value_object o = json_object_of(json, p->arena);
    struct bytes type_name = json_object_text(&o, "type");
    bool is_error = bytes_eq_str(type_name, "error");
    enum avro_kind kind = is_error ? AVRO_RECORD : AVRO_NULL;
    int rc = 0;

    if (bytes_is_null(type_name))
        return err_set(p->e, LEAT_EINVAL,
                       "an object needs a \"type\" that is a string, such as \"record\"");
    while (!is_error && kind < AVRO_UNION && !bytes_eq_str(type_name, avro_kind_names[kind]))
        kind++;
    if (kind == AVRO_UNION)
        return parse_name(p, type_name, space, out);

    struct avro *t = type_new(p, kind);
    *out = t;
    t->is_error = is_error;
    if (avro_is_named(t))
        rc = define(p, &o, space, t);
    if (rc != 0)
        return rc;
    if (kind == AVRO_RECORD)
        rc = parse_record(p, &o, t);
    else if (kind == AVRO_ENUM)
        rc = parse_enum(p, &o, t);
    else if (kind == AVRO_FIXED)
        rc = parse_fixed(p, &o, t);
    else if (kind == AVRO_ARRAY || kind == AVRO_MAP)
        rc = parse_collection(p, &o, space, t);
    else
        t->props = props_of(p, &o, " type name namespace doc aliases ");
    avro_logical_find(t);
    return rc;
}

static int parse_union(struct parser *p, const struct value *json, struct bytes space,
                       const struct avro **out)
{
    struct value_object list = json_object_of(json, p->arena);
    struct avro *t = type_new(p, AVRO_UNION);
    struct name_index seen;

    *out = t;
    t->branches = arena_alloc(p->arena, (list.n + 1) * sizeof(const struct avro *));
    name_index_init(&seen, list.n, p->arena);
    for (; t->n < list.n; t->n++) {
        int rc = parse_type(p, &list.values[t->n], space, &t->branches[t->n]);
        const struct avro *branch = t->branches[t->n];

        if (rc != 0)
            return rc;
        if (branch->kind == AVRO_UNION)
            return err_set(p->e, LEAT_EINVAL, "a union cannot be a branch of a union");

        struct bytes name =
            avro_is_named(branch) ? branch->full : bytes_str(avro_kind_names[branch->kind]);
        uint32_t *place = name_index_slot(&seen, list.names, name);
        if (*place != 0)
            return err_set(p->e, LEAT_EINVAL, "a union has %.*s twice", BYTES_FMT(name));
        list.names[t->n] = name;
        *place = (uint32_t)t->n + 1;
    }
    return 0;
}

static int parse_type(struct parser *p, const struct value *json, struct bytes space,
                      const struct avro **out)
{
    if (json->type == VALUE_TEXT)
        return parse_name(p, json->s, space, out);
    if (value_is_array(json))
        return parse_union(p, json, space, out);
    if (value_is_object(json))
        return parse_object(p, json, space, out);
    if (json->type == VALUE_MISSING)
        return err_set(p->e, LEAT_EINVAL, "it has no \"type\"");
    if (json->type == VALUE_NULL)
        return err_set(p->e, LEAT_EINVAL, "the type null must be quoted: \"null\"");
    return err_set(p->e, LEAT_EINVAL, "a type must be a name, a list or an object, not a %s",
                   value_type_name(json));
}

// Returns the text with spaces in place of the comments that Avro's Java parser accepts.
static struct bytes blank_comments(struct bytes text, struct arena *a)
{
    if (text.n == 0 || memchr(text.p, '/', text.n) == NULL)
        return text;

    uint8_t *s = memcpy(arena_alloc(a, text.n), text.p, text.n);
    bool in_string = false;
    for (size_t i = 0; i + 1 < text.n; i++) {
        if (in_string && s[i] == '\\') {
            i++;
        } else if (s[i] == '"') {
            in_string = !in_string;
        } else if (!in_string && s[i] == '/' && (s[i + 1] == '/' || s[i + 1] == '*')) {
            bool is_block = s[i + 1] == '*';
            const char *closing = is_block ? "*/" : "\n";
            const uint8_t *end = memmem(s + i + 2, text.n - i - 2, closing, strlen(closing));

            if (end == NULL && is_block)
                break;
            size_t stop = end != NULL ? (size_t)(end - s) + strlen(closing) : text.n;
            memset(s + i, ' ', stop - i);
            i = stop - 1;
        }
    }
    return bytes_of(s, text.n);
}

static int parse_text(struct parser *p, struct bytes text, const struct avro **out)
{
    struct value json;
    struct err why;
    int rc = value_decode(FORMAT_JSON, blank_comments(text, p->arena), p->arena, &json, &why);

    if (rc == 0)
        rc = value_force(&json, p->arena, &why);
    if (rc != 0)
        return err_set(p->e, LEAT_EINVAL, "it is not JSON: %s", why.text);
    return parse_type(p, &json, BYTES_LIT(""), out);
}

static int refuse_default(struct parser *p, const struct avro *record, size_t i, bool too_large)
{
    const struct avro_field *f = &record->fields[i];
    struct buf text = BUF_EMPTY;

    buf_append_cut(&text, json_canonical(&f->fallback, p->arena), 60);
    buf_append_str(&text, too_large ? " is too large for " : " does not match its type ");
    avro_describe(f->type, &text);
    int rc = err_set(p->e, LEAT_EINVAL, "field %.*s of %.*s: the default %s",
                     BYTES_FMT(record->names[i]), BYTES_FMT(record->name), buf_cstr(&text));
    buf_deinit(&text);
    return rc;
}

static int encode_defaults(struct parser *p)
{
    struct buf raw = BUF_EMPTY;
    int64_t steps = SCHEMA_STEPS_MAX;
    int rc = 0;

    for (size_t r = 0; r < p->n_records && rc == 0; r++) {
        struct avro *record = p->records[r];

        for (size_t i = 0; i < record->n && rc == 0; i++) {
            struct avro_field *f = &record->fields[i];

            buf_clear(&raw);
            if (f->fallback.type == VALUE_MISSING)
                continue;
            if (avro_default_put(f->type, &f->fallback, &steps, &raw))
                f->fallback_raw = arena_copy(p->arena, raw.n > 0 ? buf_bytes(&raw) : BYTES_LIT(""));
            else if (p->strictness == SCHEMA_AS_NEW && !record->imported)
                rc = refuse_default(p, record, i, steps <= 0);
        }
    }
    buf_deinit(&raw);
    return rc;
}

int avro_parse(const struct schema_text *t, enum schema_strictness strictness, struct arena *a,
               struct schema **out, struct err *e)
{
    struct parser p = {.arena = a, .strictness = strictness, .in_part = true, .e = e};
    struct avro_schema *s = arena_zalloc(a, sizeof *s);
    int rc = 0;

    hashmap_init(&p.named, random_entropy_u64());
    for (size_t i = 0; i < t->n_parts && rc == 0; i++) {
        rc = parse_text(&p, t->parts[i].text, &s->root);
        if (rc != 0)
            rc = err_wrap(e, rc, "reference %.*s", BYTES_FMT(t->parts[i].name));
    }
    p.in_part = false;
    if (rc == 0)
        rc = parse_text(&p, t->text, &s->root);
    if (rc == 0)
        rc = encode_defaults(&p);
    hashmap_deinit(&p.named);
    heap_free(p.records);
    buf_deinit(&p.full);
    if (rc != 0)
        return rc;
    s->n_types = p.n_types;
    if (avro_is_named(s->root))
        s->schema.name = (const char *)s->root->full.p;
    avro_field_tree(s, a);
    *out = &s->schema;
    return 0;
}
