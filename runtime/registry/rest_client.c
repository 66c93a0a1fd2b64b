// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/rest_client.h"

#include <stdlib.h>

#include "runtime/record/json_text.h"
#include "runtime/base/limits.h"
#include "runtime/base/suggest.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/json_object.h"

static int send_remote(void *registry, const struct remote_request *q, struct arena *a,
                       struct remote_response *out, struct err *e)
{
    return remote_perform(registry, q, a, out, e);
}

struct rest_client rest_client_of_remote(struct remote *r, struct catalog *catalog, struct arena *a)
{
    return (struct rest_client){.send = send_remote, .registry = r, .catalog = catalog, .arena = a};
}

const char *rest_client_path(struct rest_client *c, const char *before, const char *subject,
                             const char *after)
{
    return arena_printf(c->arena, "%s%s%s", before, remote_escape(c->arena, subject), after);
}

int rest_client_send(struct rest_client *c, const char *method, const char *path, struct bytes body,
                     struct remote_response *out, struct err *e)
{
    ASSERT(c->send != NULL);
    *out = (struct remote_response){.message = ""};
    return c->send(c->registry, &(struct remote_request){method, path, body}, c->arena, out, e);
}

static int32_t number_of(struct value v)
{
    return v.type == VALUE_INT && v.i >= INT32_MIN && v.i <= INT32_MAX ? (int32_t)v.i : 0;
}

int32_t rest_client_number(struct rest_client *c, const struct value *object, const char *name)
{
    return number_of(json_get(object, name, c->arena));
}

static int malformed(const char *path, struct err *e)
{
    return err_set(e, LEAT_EPROTO, "the response to GET %s is not from a schema registry", path);
}

// --- subjects ---

// Fetches a list whose elements must all be of `type`.
static int fetch_list(struct rest_client *c, const char *path, enum value_type type,
                      struct value_object *out, struct err *e)
{
    struct remote_response a;
    int rc = rest_client_send(c, NULL, path, BYTES_NULL, &a, e);

    *out = (struct value_object){0};
    if (rc != 0)
        return rc;
    *out = json_object_of(&a.json, c->arena);
    for (size_t i = 0; i < out->n; i++)
        if (value_force(&out->values[i], c->arena, NULL) != 0 || out->values[i].type != type)
            return malformed(path, e);
    return value_is_array(&a.json) ? 0 : malformed(path, e);
}

static int by_number(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;

    return (x > y) - (x < y);
}

int rest_client_subjects(struct rest_client *c, const char ***out, struct err *e)
{
    struct value_object all;
    int rc = fetch_list(c, "/subjects", VALUE_TEXT, &all, e);

    *out = arena_zalloc(c->arena, (all.n + 1) * sizeof **out);
    if (rc != 0)
        return rc;
    size_t n = 0;

    for (size_t i = 0; i < all.n; i++)
        if (registry_viewer_sees(&c->viewer, all.values[i].s))
            (*out)[n++] = (const char *)arena_copy(c->arena, all.values[i].s).p;
    qsort(*out, n, sizeof **out, string_sort_cmp);
    return 0;
}

static int fetch_versions(struct rest_client *c, struct rest_client_subject *s, struct err *e)
{
    struct value_object all;
    int rc =
        fetch_list(c, rest_client_path(c, "/subjects/", s->name, "/versions"), VALUE_INT, &all, e);
    int32_t *versions = arena_alloc(c->arena, (all.n + 1) * sizeof *versions);

    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? 0 : rc;
    for (size_t i = 0; i < all.n; i++)
        versions[i] = number_of(all.values[i]);
    qsort(versions, all.n, sizeof *versions, by_number);
    s->versions = versions;
    s->n_versions = all.n;
    return 0;
}

int rest_client_explain(struct rest_client *c, const char *subject, int rc, struct err *e)
{
    struct suggestion near = {.name = subject};
    struct rest_client_subject s = {.name = subject};
    const char **all;

    if (rc != LEAT_ENOTFOUND || fetch_versions(c, &s, NULL) != 0)
        return rc;
    if (s.n_versions > 0)
        return err_set(e, rc, "%s has no such version: its first is %d, and its last is %d",
                       subject, s.versions[0], s.versions[s.n_versions - 1]);
    if (rest_client_subjects(c, &all, NULL) != 0)
        return rc;
    const char *of_topic = arena_printf(c->arena, "%s-value", subject);

    for (; *all != NULL; all++) {
        if (strcmp(*all, of_topic) == 0)
            return err_set(e, rc, "there is no subject %s (did you mean '%s'?)", subject, *all);
        suggest(&near, *all);
    }
    return err_set(e, rc, "there is no subject %s%s; `leat schema list` lists them", subject,
                   suggest_text(&near));
}

// Fetches the effective settings. Falls back to /config for registries without defaultToGlobal.
static int fetch_settings(struct rest_client *c, struct rest_client_subject *s, struct err *e)
{
    struct remote_response a;
    int rc;

    if (s->name != NULL) {
        rc = rest_client_send(c, NULL,
                              rest_client_path(c, "/config/", s->name, "?defaultToGlobal=true"),
                              BYTES_NULL, &a, e);
        if (rc != 0 && rc != LEAT_ENOTFOUND)
            return rc;
        s->level = json_get_text(&a.json, "compatibilityLevel", NULL, c->arena);
        s->meaning = json_get_text(&a.json, "meaning", NULL, c->arena);
    }
    if (s->level != NULL && s->meaning != NULL)
        return 0;
    rc = rest_client_send(c, NULL, "/config?defaultToGlobal=true", BYTES_NULL, &a, e);
    if (rc != 0)
        return rc;
    if (s->level == NULL)
        s->level = json_get_text(&a.json, "compatibilityLevel", NULL, c->arena);
    if (s->meaning == NULL)
        s->meaning = json_get_text(&a.json, "meaning", NULL, c->arena);
    return s->level != NULL ? 0 : malformed("/config", e);
}

int rest_client_subject(struct rest_client *c, const char *name, struct rest_client_subject *out,
                        struct err *e)
{
    *out = (struct rest_client_subject){.name = name};
    int rc = name != NULL ? fetch_versions(c, out, e) : 0;

    return rc == 0 ? fetch_settings(c, out, e) : rc;
}

// --- schemas ---

int rest_client_kind(struct bytes name, enum schema_kind *out, struct err *e)
{
    for (int i = 0; schema_kind_names[i] != NULL; i++) {
        if (bytes_eq_nocase(name, schema_kind_names[i])) {
            *out = (enum schema_kind)i;
            return 0;
        }
    }
    return err_set(e, LEAT_EUSAGE,
                   "the type of a schema must be avro, json or protobuf, not \"%.*s\"",
                   BYTES_FMT(name));
}

int rest_client_version(struct rest_client *c, const char *subject, int32_t version,
                        struct rest_client_schema *out, struct err *e)
{
    const char *path = rest_client_path(c, "/subjects/", subject,
                                        version == CATALOG_LATEST
                                            ? "/versions/latest"
                                            : arena_printf(c->arena, "/versions/%d", version));
    struct remote_response a;
    int rc = rest_client_send(c, NULL, path, BYTES_NULL, &a, e);

    *out = (struct rest_client_schema){.kind = SCHEMA_AVRO};
    if (rc != 0)
        return rc;
    const char *type = json_get_text(&a.json, "schemaType", NULL, c->arena);

    out->text = bytes_str(json_get_text(&a.json, "schema", NULL, c->arena));
    out->references = json_get(&a.json, "references", c->arena);
    out->id = rest_client_number(c, &a.json, "id");
    out->version = rest_client_number(c, &a.json, "version");
    if (bytes_is_null(out->text) || out->version <= 0 ||
        (type != NULL && rest_client_kind(bytes_str(type), &out->kind, NULL) != 0))
        return malformed(path, e);
    return 0;
}

static void put_references(const struct rest_client_schema *s, struct buf *out)
{
    json_put_name(out, "references");
    if (value_is_array(&s->references))
        json_canonical_print(&s->references, out);
    else
        buf_append_str(out, "[]");
}

void rest_client_put_request(const struct rest_client_schema *s, const char *type, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "schema", s->text);
    json_put_text(out, type, schema_kind_names[s->kind]);
    put_references(s, out);
    json_put_close(out, '}');
}

int rest_client_post(struct rest_client *c, const char *path, const struct rest_client_schema *s,
                     struct remote_response *out, struct err *e)
{
    struct buf body = BUF_EMPTY;

    rest_client_put_request(s, "schemaType", &body);
    int rc = rest_client_send(c, "POST", path, buf_bytes(&body), out, e);

    buf_deinit(&body);
    return rc;
}

// A list of referenced schemas, with one extra slot so that schema_parse rejects too many.
struct parts {
    struct schema_part all[SCHEMA_PARTS_MAX + 1];
    size_t n;
};

static void add_part(struct parts *p, struct schema_part part)
{
    for (size_t i = 0; i < p->n; i++)
        if (bytes_eq(p->all[i].name, part.name))
            return;
    if (p->n < ARRAY_LEN(p->all))
        p->all[p->n++] = part;
}

static int add_reference(struct rest_client *c, const struct value *reference, struct parts *p,
                         struct err *e)
{
    const char *name = json_get_text(reference, "name", NULL, c->arena);
    const char *subject = json_get_text(reference, "subject", NULL, c->arena);
    int32_t version = rest_client_number(c, reference, "version");
    struct catalog_entry entry;

    if (name == NULL || subject == NULL || (version <= 0 && version != CATALOG_LATEST))
        return err_set(e, LEAT_EINVAL, "a reference needs a name, a subject and a version");
    int rc = c->catalog->ops->by_subject(c->catalog, subject, version, c->arena, &entry, e);

    if (rc == LEAT_ENOTFOUND)
        rc = e->code = LEAT_EINVAL; // a dangling reference makes the schema invalid
    if (rc != 0)
        return err_wrap(e, rc, "the reference %s", name);
    for (size_t i = 0; i < entry.text.n_parts; i++)
        add_part(p, entry.text.parts[i]);
    add_part(p, (struct schema_part){bytes_str(name), entry.text.text});
    return 0;
}

int rest_client_parse(struct rest_client *c, const struct rest_client_schema *s,
                      const struct schema **out, struct err *e)
{
    struct value_object references = json_object_of(&s->references, c->arena);
    struct parts parts = {.n = 0};

    if (s->version == 0 && s->kind != SCHEMA_PROTOBUF &&
        json_check_syntax(s->text, c->arena, e) != 0)
        return err_wrap(e, LEAT_EINVAL, "the schema is not JSON");
    if (references.n > SCHEMA_PARTS_MAX)
        return err_set(e, LEAT_EINVAL, "a schema has at most %d references", SCHEMA_PARTS_MAX);
    for (size_t i = 0; i < references.n; i++)
        if (add_reference(c, &references.values[i], &parts, e) != 0)
            return e->code;
    for (size_t i = 0; i < s->n_imports; i++)
        add_part(&parts, s->imports[i]);
    return schema_parse(&(struct schema_text){s->kind, s->text, parts.all, parts.n},
                        s->version > 0 ? SCHEMA_AS_STORED : SCHEMA_AS_NEW, c->arena, out, e);
}

// --- as JSON ---

void rest_client_put_subject(const struct rest_client_subject *s, struct buf *out)
{
    json_put_text(out, "subject", s->name);
    json_put_open(out, "versions", '[');
    for (size_t i = 0; i < s->n_versions; i++)
        json_put_int(out, NULL, s->versions[i]);
    json_put_close(out, ']');
    json_put_text(out, "level", s->level);
    json_put_text(out, "meaning", s->meaning);
}

static void put_identity(const struct rest_client_schema *s, struct buf *out)
{
    json_put_int(out, "version", s->version);
    json_put_int(out, "id", s->id);
    json_put_text(out, "type", schema_kind_names[s->kind]);
}

void rest_client_put_schema(const struct rest_client_schema *s, struct buf *out)
{
    struct buf text = BUF_EMPTY;

    put_identity(s, out);
    put_references(s, out);
    json_pretty_print(s->text, SCHEMA_BYTES_MAX, &text);
    json_put_bytes(out, "schema", buf_bytes(&text));
    buf_deinit(&text);
}

int rest_client_put_summary(struct rest_client *c, const char *subject, struct buf *out,
                            struct err *e)
{
    struct rest_client brief = *c; // gets its own arena, to free the schema's text early
    struct rest_client_subject s;
    struct rest_client_schema last;
    struct arena arena;

    arena_init(&arena);
    brief.arena = &arena;
    int rc = rest_client_version(&brief, subject, CATALOG_LATEST, &last, e);

    if (rc == 0)
        rc = rest_client_subject(&brief, subject, &s, e);
    if (rc == 0) {
        rest_client_put_subject(&s, out);
        put_identity(&last, out);
    }
    arena_deinit(&arena);
    return rc;
}
