// SPDX-License-Identifier: Apache-2.0
//
// Finds subschemas by following only the keywords that take schemas, so an "$id" inside an `enum`
// or `default` is ignored. A JSON pointer may target any other value, which then becomes a schema.
#include "runtime/schema/json/json_refs.h"

#include "runtime/base/array.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/schema/json_object.h"

// Limit ADDRESS_BYTES_MAX (Schemas, bytes): An `$id` or an anchor in a JSON Schema.
enum { ADDRESS_BYTES_MAX = 1000, SHOWN_BYTES_MAX = 100 };

// Keywords whose value is a schema or a list of schemas. naming_keywords map names to schemas.
static const char *const direct_keywords[] = {"additionalItems",
                                              "additionalProperties",
                                              "allOf",
                                              "anyOf",
                                              "contains",
                                              "contentSchema",
                                              "else",
                                              "if",
                                              "items",
                                              "not",
                                              "oneOf",
                                              "prefixItems",
                                              "propertyNames",
                                              "then",
                                              "unevaluatedItems",
                                              "unevaluatedProperties",
                                              NULL};
static const char *const naming_keywords[] = {
    "$defs",      "definitions", "dependencies", "dependentSchemas", "patternProperties",
    "properties", NULL};

void json_sites_init(struct json_sites *x, enum schema_strictness strictness, struct err *e)
{
    uint64_t seed = random_entropy_u64();

    *x = (struct json_sites){.strictness = strictness, .e = e};
    arena_init(&x->arena);
    hashmap_init(&x->by_value, seed);
    hashmap_init(&x->by_address, seed);
    hashmap_init(&x->indexes, seed);
}

void json_sites_deinit(struct json_sites *x)
{
    hashmap_deinit(&x->by_value);
    hashmap_deinit(&x->by_address);
    hashmap_deinit(&x->indexes);
    heap_free(x->all);
    arena_deinit(&x->arena);
}

struct json_site *json_sites_at(const struct json_sites *x, const struct value *v)
{
    uintptr_t key = (uintptr_t)v;

    return hashmap_get(&x->by_value, bytes_of(&key, sizeof key));
}

static void print_place(const struct json_site *s, struct buf *out)
{
    if (s->up != NULL) {
        print_place(s->up, out);
        buf_append_byte(out, '/');
    }
    buf_append_cut(out, s->keyword, SHOWN_BYTES_MAX);
    buf_append_str(out, s->up == NULL ? "#" : bytes_is_null(s->name) ? "" : "/");
    buf_append_cut(out, s->name, SHOWN_BYTES_MAX);
    if (s->index >= 0)
        buf_printf(out, "/%td", s->index);
}

int json_sites_refuse(const struct json_sites *x, const struct json_site *at, const char *fmt, ...)
{
    struct buf place = BUF_EMPTY, text = BUF_EMPTY;
    va_list ap;

    print_place(at, &place);
    if (place.n > 1) {
        buf_append_cut(&text, buf_bytes(&place), (size_t)2 * SHOWN_BYTES_MAX);
        buf_append_str(&text, ": ");
    }
    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    (void)err_set(x->e, LEAT_EINVAL, "%s", buf_cstr(&text));
    buf_deinit(&place);
    buf_deinit(&text);
    return LEAT_EINVAL;
}

// --- URIs (RFC 3986) ---

static size_t span(struct bytes s, const char *stops)
{
    size_t n = 0;

    while (n < s.n && (s.p[n] == 0 || strchr(stops, s.p[n]) == NULL))
        n++;
    return n;
}

static struct bytes after(struct bytes s, size_t n)
{
    return n < s.n ? bytes_of(s.p + n, s.n - n) : BYTES_LIT("");
}

// Returns the length of the "https:" prefix, or 0 if there is no scheme.
static size_t scheme_length(struct bytes s)
{
    size_t n = span(s, ":/?");

    return n > 0 && n < s.n && s.p[n] == ':' ? n + 1 : 0;
}

// Returns the length of the "https://host" prefix.
static size_t origin_length(struct bytes s)
{
    size_t n = scheme_length(s);

    return bytes_starts(after(s, n), BYTES_LIT("//")) ? n + 2 + span(after(s, n + 2), "/?") : n;
}

static void drop_dot_segments(struct buf *b)
{
    size_t floor = origin_length(buf_bytes(b));

    floor += floor < b->n && b->p[floor] == '/';
    size_t to = floor;
    for (size_t from = floor, n; from < b->n; from += n) {
        struct bytes rest = after(buf_bytes(b), from), segment = bytes_of(rest.p, span(rest, "/"));

        n = segment.n + (segment.n < rest.n);
        if (bytes_eq_str(segment, "..")) {
            to -= to > floor;
            while (to > floor && b->p[to - 1] != '/')
                to--;
        } else if (!bytes_eq_str(segment, ".")) {
            memmove(b->p + to, rest.p, n);
            to += n;
        }
    }
    b->n = to;
}

// Resolves the URI reference `ref`, which has no fragment, against `base`.
static void resolve(struct bytes base, struct bytes ref, struct buf *out)
{
    size_t kept = base.n, origin = origin_length(base);

    if (scheme_length(ref) > 0) {
        kept = 0;
    } else if (bytes_starts(ref, BYTES_LIT("/"))) {
        kept = bytes_starts(ref, BYTES_LIT("//")) ? scheme_length(base) : origin;
    } else if (ref.n > 0) {
        kept = span(base, "?");
        while (ref.p[0] != '?' && kept > origin && base.p[kept - 1] != '/')
            kept--;
    }
    buf_reserve(out, kept + ref.n + 1);
    buf_append(out, base.p, kept);
    if (kept == origin && origin > scheme_length(base) && span(ref, "/?") > 0)
        buf_append_byte(out, '/');
    buf_append_bytes(out, ref);
    drop_dot_segments(out);
}

// --- finding the subschemas ---

// Registers a subschema as a $ref target, under its base URI plus `anchor`, which may be empty. If
// two subschemas have the same URI, the first wins.
static int register_uri(struct json_sites *x, struct json_site *s, struct bytes anchor)
{
    struct buf b = BUF_EMPTY;

    if (s->base.n + anchor.n > ADDRESS_BYTES_MAX)
        return json_sites_refuse(x, s, "its URI is longer than %d bytes", ADDRESS_BYTES_MAX);
    if (++x->n_addresses > SCHEMA_NAMES_MAX)
        return json_sites_refuse(x, s, "the schema has more than %d ids and anchors",
                                 SCHEMA_NAMES_MAX);
    buf_append_bytes(&b, s->base);
    buf_append_byte(&b, '#');
    buf_append_bytes(&b, anchor);
    if (hashmap_get(&x->by_address, buf_bytes(&b)) == NULL)
        hashmap_put(&x->by_address, buf_bytes(&b), s);
    buf_deinit(&b);
    return 0;
}

static int move_base(struct json_sites *x, struct json_site *s, struct bytes address)
{
    struct buf b = BUF_EMPTY;

    resolve(s->base, address, &b);
    s->base = arena_move(&x->arena, &b);
    return register_uri(x, s, BYTES_NULL);
}

static int read_draft(struct json_sites *x, struct json_site *s)
{
    static const struct {
        const char *path;
        enum json_draft draft;
    } known[] = {
        {"/draft-04/schema", JSON_DRAFT_4},         {"/draft-06/schema", JSON_DRAFT_6},
        {"/draft-07/schema", JSON_DRAFT_7},         {"/schema", JSON_DRAFT_7},
        {"/draft/2019-09/schema", JSON_DRAFT_2019}, {"/draft/2020-12/schema", JSON_DRAFT_2020}};
    struct bytes address = json_object_text(s->value->object, "$schema");

    if (bytes_is_null(address))
        return 0;
    address.n = span(address, "#");
    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (bytes_eq_str(after(address, origin_length(address)), known[i].path)) {
            s->draft = known[i].draft;
            return 0;
        }
    }
    if (x->strictness == SCHEMA_AS_STORED)
        return 0;
    return json_sites_refuse(x, s,
                             "$schema is \"%.*s\", but leat supports drafts 4, 6, 7, 2019-09 and "
                             "2020-12: use for example http://json-schema.org/draft-07/schema#",
                             BYTES_FMT(address));
}

static int read_names(struct json_sites *x, struct json_site *s)
{
    static const char *const anchors[] = {"$anchor", "$dynamicAnchor"};
    const struct value_object *o = s->value->object;
    int rc = s->up == NULL || !bytes_is_null(json_object_text(o, "$id")) ? read_draft(x, s) : 0;
    struct bytes id = json_object_text(o, s->draft == JSON_DRAFT_4 ? "id" : "$id");
    size_t n = span(id, "#");

    if (s->draft <= JSON_DRAFT_7 && s->up != NULL && !bytes_is_null(json_object_text(o, "$ref")))
        return rc;
    if (rc == 0 && n > 0)
        rc = move_base(x, s, bytes_of(id.p, n));
    if (rc == 0 && n + 1 < id.n)
        rc = register_uri(x, s, after(id, n + 1));
    for (size_t i = 0; i < ARRAY_LEN(anchors) && rc == 0 && s->draft > JSON_DRAFT_7; i++)
        if (json_object_text(o, anchors[i]).n > 0)
            rc = register_uri(x, s, json_object_text(o, anchors[i]));
    return rc;
}

static bool is_among(struct bytes name, const char *const *names)
{
    while (*names != NULL && !bytes_eq_str(name, *names))
        names++;
    return *names != NULL;
}

static int add_site(struct json_sites *x, const struct json_site *proto, bool named);

static int add_below(struct json_sites *x, const struct json_site *s, size_t member, bool named)
{
    const struct value *v = &s->value->object->values[member];
    struct json_site below = {.value = v,
                              .up = s,
                              .keyword = s->value->object->names[member],
                              .index = -1,
                              .base = s->base,
                              .draft = s->draft};
    bool direct = is_among(below.keyword, direct_keywords);
    int rc = 0;

    if (direct && v->type == VALUE_ARRAY) {
        for (size_t i = 0; i < v->array->n && rc == 0; i++) {
            below.value = &v->array->items[i];
            below.index = (ptrdiff_t)i;
            rc = add_site(x, &below, named);
        }
    } else if (direct) {
        rc = add_site(x, &below, named);
    } else if (v->type == VALUE_OBJECT && is_among(below.keyword, naming_keywords)) {
        for (size_t i = 0; i < v->object->n && rc == 0; i++) {
            below.value = &v->object->values[i];
            below.name = v->object->names[i];
            rc = add_site(x, &below, named);
        }
    }
    return rc;
}

// Records a subschema and its nested subschemas. If `named`, also registers each $id and $anchor.
static int add_site(struct json_sites *x, const struct json_site *proto, bool named)
{
    const struct value *v = proto->value;
    uintptr_t key = (uintptr_t)v;
    int rc = 0;

    if ((v->type != VALUE_OBJECT && v->type != VALUE_BOOL) || json_sites_at(x, v) != NULL)
        return 0;
    if (x->n == JSON_NODES_MAX)
        return err_set(x->e, LEAT_EINVAL, "the schema has more than %d subschemas", JSON_NODES_MAX);

    struct json_site *s = arena_alloc(&x->arena, sizeof *s);
    *s = *proto;
    ARRAY_PUSH(x->all, x->n, x->cap, s);
    hashmap_put(&x->by_value, bytes_of(&key, sizeof key), s);
    if (s->up == NULL)
        rc = move_base(x, s, s->keyword);
    if (v->type == VALUE_BOOL)
        return rc;
    if (rc == 0 && named)
        rc = read_names(x, s);
    for (size_t i = 0; i < v->object->n && rc == 0; i++)
        rc = add_below(x, s, i, named);
    return rc;
}

int json_sites_add(struct json_sites *x, const struct value *text, struct bytes name,
                   enum json_draft draft)
{
    struct json_site whole = {.value = text,
                              .keyword = bytes_of(name.p, span(name, "#")),
                              .index = -1,
                              .base = BYTES_LIT(""),
                              .draft = draft};

    if (text->type != VALUE_OBJECT && text->type != VALUE_BOOL)
        return json_sites_refuse(x, &whole,
                                 "a JSON Schema must be an object, true or false, not %s",
                                 value_type_name(text));
    return add_site(x, &whole, true);
}

// --- following references ---

// Follows one segment of a JSON pointer (RFC 6901). Returns NULL if there is no such value.
static const struct value *step_into(struct json_sites *x, const struct value *v, struct bytes step)
{
    uintptr_t key = (uintptr_t)v;
    int64_t i;

    if (v->type == VALUE_ARRAY && number_parse_int(step, &i) == 0 && (uint64_t)i < v->array->n)
        return &v->array->items[i];
    if (v->type != VALUE_OBJECT)
        return NULL;

    struct json_names *names = hashmap_get(&x->indexes, bytes_of(&key, sizeof key));
    if (names == NULL) {
        names = arena_alloc(&x->arena, sizeof *names);
        json_names_init(names, v->object->n, &x->arena);
        for (size_t k = 0; k < v->object->n; k++)
            json_names_add(names, v->object->names[k]);
        hashmap_put(&x->indexes, bytes_of(&key, sizeof key), names);
    }
    struct buf name = BUF_EMPTY;
    for (size_t k = 0; k < step.n; k++) {
        uint8_t c = step.p[k];

        if (c == '~' && k + 1 < step.n)
            c = step.p[++k] == '1' ? '/' : '~';
        buf_append_byte(&name, c);
    }
    i = json_names_find(names, buf_bytes(&name));
    buf_deinit(&name);
    return i >= 0 ? &v->object->values[i] : NULL;
}

// Advances *at along a JSON pointer. Sets it to NULL if the target is not a schema.
static int walk_pointer(struct json_sites *x, struct bytes pointer, struct json_site **at)
{
    const struct json_site *nearest = *at;
    const struct value *v = nearest->value;
    struct bytes path = pointer;

    while (pointer.n > 0 && v != NULL) {
        struct bytes step = after(pointer, 1);

        step.n = span(step, "/");
        pointer = after(pointer, step.n + 1);
        v = step_into(x, v, step);
        *at = json_sites_at(x, v);
        if (*at != NULL) {
            nearest = *at;
            path = pointer;
        }
    }
    if (v == NULL || *at != NULL)
        return 0;

    struct json_site found = {.value = v,
                              .up = nearest,
                              .keyword = after(path, 1),
                              .index = -1,
                              .base = nearest->base,
                              .draft = nearest->draft};
    int rc = add_site(x, &found, false);
    *at = json_sites_at(x, v);
    return rc;
}

static struct json_site *look_up(const struct json_sites *x, struct bytes base,
                                 struct bytes address, struct bytes anchor)
{
    struct buf b = BUF_EMPTY;

    resolve(base, address, &b);
    buf_append_byte(&b, '#');
    buf_append_bytes(&b, anchor);
    struct json_site *s = hashmap_get(&x->by_address, buf_bytes(&b));
    buf_deinit(&b);
    return s;
}

int json_sites_follow(struct json_sites *x, const struct json_site *from, struct bytes ref,
                      struct json_site **out)
{
    struct bytes address = bytes_of(ref.p, span(ref, "#"));
    struct bytes fragment = http_unescape(after(ref, address.n + 1), false, &x->arena);
    int rc = 0;

    *out = look_up(x, from->base, address, BYTES_NULL);
    if (*out == NULL) // try the URI as written, without resolving it against the base URI
        *out = look_up(x, BYTES_LIT(""), address, BYTES_NULL);
    if (*out == NULL)
        return json_sites_refuse(x, from,
                                 "$ref \"%.*s\" is not in the schema, and nothing is fetched: "
                                 "register that schema and list it in `references` by this name",
                                 BYTES_FMT(address));
    if (bytes_starts(fragment, BYTES_LIT("/")))
        rc = walk_pointer(x, fragment, out);
    else if (fragment.n > 0)
        *out = look_up(x, (*out)->base, BYTES_LIT(""), fragment);
    if (rc == 0 && *out == NULL)
        return json_sites_refuse(x, from, "$ref \"%.*s\" points to no schema", BYTES_FMT(ref));
    return rc;
}
