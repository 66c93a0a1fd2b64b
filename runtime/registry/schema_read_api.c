// SPDX-License-Identifier: Apache-2.0
//
// Handlers for the read-only requests on subjects, versions and schemas.
#include <stdlib.h>

#include "runtime/base/base64.h"
#include "runtime/base/number.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/handler_context.h"
#include "runtime/schema/protobuf/protobuf.h"

enum {
    // Limit SCHEMAS_LISTED (Schemas, count): Versions that the registry's `GET /schemas` lists,
    // unless the request has a `limit`.
    SCHEMAS_LISTED = 1000,
    LISTED_BYTES_MAX = 64 * 1024 * 1024, // limit for GET /schemas, which may repeat a large schema
};

// --- one schema ---

// Applies format=resolved, which inlines the referenced types of an Avro schema, and
// format=serialized, which gives a Protobuf schema as a FileDescriptorProto in base64.
static struct contents formatted(struct registry_call *c, const struct image_schema *s)
{
    struct contents contents = s->contents;
    const struct schema *parsed;
    struct buf text = BUF_EMPTY;
    struct bytes format = call_parameter(c, "format");
    bool protobuf = contents.kind == SCHEMA_PROTOBUF;

    if (protobuf ? !bytes_eq_str(format, "serialized")
                 : contents.n_references == 0 || !bytes_eq_str(format, "resolved"))
        return contents;
    if (image_parse(c->image, s, c->arena, &parsed, NULL) != 0)
        return contents;
    if (protobuf)
        base64_append(&text, pb_schema_of(parsed)->file->descriptor);
    else
        schema_print(parsed, SCHEMA_RESOLVED, &text);
    contents.text = arena_move(c->arena, &text);
    return contents;
}

void call_put_guid(struct registry_call *c, struct uuid guid)
{
    char text[UUID_TEXT_SIZE];

    uuid_text(guid, text);
    json_put_text(&c->out, "guid", text);
}

static void put_schema(struct registry_call *c, const struct image_schema *s, bool apply_format)
{
    struct contents contents = apply_format ? formatted(c, s) : s->contents;

    call_put_guid(c, s->guid);
    contents_put(&contents, &c->out);
}

static void put_version(struct registry_call *c, const struct image_version *v, bool apply_format)
{
    json_put_open(&c->out, NULL, '{');
    json_put_text(&c->out, "subject", v->subject->name);
    json_put_int(&c->out, "version", v->number);
    json_put_int(&c->out, "id", v->schema->id);
    put_schema(c, v->schema, apply_format);
    if (v->deleted)
        json_put_bool(&c->out, "deleted", true);
    json_put_close(&c->out, '}');
}

void call_put_version(struct registry_call *c, const struct image_version *v)
{
    put_version(c, v, true);
}

// --- subjects ---

// Returns subjectPrefix without a leading ":*:" (all contexts) or ":.:" (the default context).
static struct bytes subject_prefix(struct registry_call *c)
{
    struct bytes prefix = call_parameter(c, "subjectPrefix");

    if (bytes_starts(prefix, BYTES_LIT(":*:")) || bytes_starts(prefix, BYTES_LIT(":.:")))
        return bytes_of(prefix.p + 3, prefix.n - 3);
    return prefix;
}

void read_api_subjects(struct registry_call *c)
{
    bool only = call_flag(c, "deletedOnly"), deleted = only || call_flag(c, "deleted");
    struct bytes prefix = subject_prefix(c);

    json_put_open(&c->out, NULL, '[');
    for (struct image_subject **s = image_subjects(c->image, c->arena); *s != NULL; s++) {
        bool live = image_version(*s, IMAGE_LATEST, false) != NULL;

        if ((*s)->versions.n > 0 && (live ? !only : deleted) &&
            bytes_starts(bytes_str((*s)->name), prefix) && call_sees(c, (*s)->name) &&
            call_in_page(c))
            json_put_text(&c->out, NULL, (*s)->name);
    }
    json_put_close(&c->out, ']');
}

void read_api_versions(struct registry_call *c)
{
    bool only = call_flag(c, "deletedOnly"), deleted = only || call_flag(c, "deleted");
    bool negative = call_flag(c, "deletedAsNegative");

    if (!call_has_versions(c, deleted))
        return;
    json_put_open(&c->out, NULL, '[');
    for (size_t i = 0; i < c->known->versions.n; i++) {
        const struct image_version *v = c->known->versions.items[i];
        if ((v->deleted ? deleted : !only) && call_in_page(c))
            json_put_int(&c->out, NULL, v->deleted && negative ? -v->number : v->number);
    }
    json_put_close(&c->out, ']');
}

void read_api_version(struct registry_call *c)
{
    const struct image_version *v = call_version(c, call_flag(c, "deleted"));

    if (v != NULL)
        call_put_version(c, v);
}

void read_api_version_text(struct registry_call *c)
{
    const struct image_version *v = call_version(c, call_flag(c, "deleted"));

    if (v != NULL)
        buf_append_bytes(&c->out, formatted(c, v->schema).text);
}

static bool refers_to(const struct contents *contents, struct bytes subject, int32_t version)
{
    for (size_t i = 0; i < contents->n_references; i++)
        if (bytes_eq(contents->references[i].subject, subject) &&
            (version == IMAGE_LATEST || contents->references[i].version == version))
            return true;
    return false;
}

static int by_subject(const void *a, const void *b)
{
    const struct image_version *x = *(struct image_version *const *)a;
    const struct image_version *y = *(struct image_version *const *)b;

    return x->subject != y->subject ? strcmp(x->subject->name, y->subject->name)
                                    : x->number - y->number;
}

static int by_id(const void *a, const void *b)
{
    int32_t x = (*(struct image_version *const *)a)->schema->id;
    int32_t y = (*(struct image_version *const *)b)->schema->id;

    return x != y ? x - y : by_subject(a, b);
}

// Counts the versions that reference this version of the subject, and lists them in `out` if set.
static size_t find_referrers(const struct registry_call *c, int32_t version, bool deleted_too,
                             const struct image_version **out)
{
    size_t n = 0;
    void *value;

    for (size_t i = 0; hashmap_next(&c->image->by_id, &i, NULL, &value);) {
        const struct image_schema *s = value;

        if (!refers_to(&s->contents, c->subject, version))
            continue;
        for (size_t k = 0; k < s->users.n; k++) {
            if (s->users.items[k]->deleted && !deleted_too)
                continue;
            if (out != NULL)
                out[n] = s->users.items[k];
            n++;
        }
    }
    return n;
}

const struct image_version **call_referrers(struct registry_call *c, int32_t version,
                                            bool deleted_too)
{
    size_t n = find_referrers(c, version, deleted_too, NULL);
    const struct image_version **all = arena_zalloc(c->arena, (n + 1) * sizeof(void *));

    qsort(all, find_referrers(c, version, deleted_too, all), sizeof(void *), by_id);
    return all;
}

void read_api_referenced_by(struct registry_call *c)
{
    const struct image_version *v = call_version(c, true);

    if (v == NULL)
        return;
    const struct image_version **all = call_referrers(c, v->number, false);
    json_put_open(&c->out, NULL, '[');
    for (size_t i = 0; all[i] != NULL; i++)
        if ((i == 0 || all[i]->schema != all[i - 1]->schema) && call_in_page(c))
            json_put_int(&c->out, NULL, all[i]->schema->id);
    json_put_close(&c->out, ']');
}

// Returns whether the metadata has every property given by the paired `key` and `value` parameters.
static bool has_properties(const struct registry_call *c, struct bytes metadata, struct arena *a)
{
    const char *keys = c->request->query, *values = keys;
    struct value doc, properties, found;
    struct bytes key;

    if (bytes_is_null(metadata) || value_decode(FORMAT_JSON, metadata, a, &doc, NULL) != 0 ||
        value_member(&doc, BYTES_LIT("properties"), a, &properties, NULL) != 0)
        return false;
    while (!bytes_is_null(key = call_next_parameter(&keys, "key", a)))
        if (value_member(&properties, key, a, &found, NULL) != 0 || found.type != VALUE_TEXT ||
            !bytes_eq(found.s, call_next_parameter(&values, "value", a)))
            return false;
    return true;
}

void read_api_by_metadata(struct registry_call *c)
{
    const struct image_version *found = NULL;
    bool deleted = call_flag(c, "deleted");
    struct arena tmp;

    if (!call_has_versions(c, deleted))
        return;
    arena_init(&tmp);
    for (size_t i = c->known->versions.n; i-- > 0 && found == NULL; arena_reset(&tmp)) {
        const struct image_version *v = c->known->versions.items[i];
        if ((deleted || !v->deleted) && has_properties(c, v->schema->contents.metadata, &tmp))
            found = v;
    }
    arena_deinit(&tmp);
    if (found != NULL)
        call_put_version(c, found);
    else
        call_refuse(c, REGISTRY_NO_SCHEMA, "no version of subject %s has that metadata",
                    c->subject.p);
}

// --- schemas ---

void read_api_schemas(struct registry_call *c)
{
    bool deleted = call_flag(c, "deleted"), latest_only = call_flag(c, "latestOnly");
    struct bytes prefix = subject_prefix(c);

    if (c->left < 0)
        c->left = SCHEMAS_LISTED;
    json_put_open(&c->out, NULL, '[');
    for (struct image_subject **s = image_subjects(c->image, c->arena); *s != NULL; s++) {
        const struct image_version *latest = image_version(*s, IMAGE_LATEST, deleted);

        if (!bytes_starts(bytes_str((*s)->name), prefix) || !call_sees(c, (*s)->name))
            continue;
        for (size_t i = 0; i < (*s)->versions.n; i++) {
            const struct image_version *v = (*s)->versions.items[i];
            if ((latest_only ? v == latest : deleted || !v->deleted) && call_in_page(c))
                put_version(c, v, false);
            if (c->out.n > LISTED_BYTES_MAX) {
                call_refuse(
                    c, REGISTRY_TOO_LARGE,
                    "the list is larger than %d MiB; request it in pages, with offset and limit",
                    LISTED_BYTES_MAX >> 20);
                return;
            }
        }
    }
    json_put_close(&c->out, ']');
}

static const struct image_schema *schema_of_id(struct registry_call *c)
{
    const struct image_schema *s = NULL;
    int64_t id;

    if (number_parse_int(c->which, &id) != 0 || id > INT32_MAX || id < INT32_MIN)
        call_refuse(c, REGISTRY_NO_PATH, "an id must be a number from 1 to %d, not \"%s\"",
                    INT32_MAX, c->which.p);
    else if ((s = image_schema(c->image, (int32_t)id)) == NULL)
        call_refuse(c, REGISTRY_NO_SCHEMA, "schema %s not found", c->which.p);
    return s;
}

static void respond_schema(struct registry_call *c, const struct image_schema *s)
{
    if (s == NULL)
        return;
    json_put_open(&c->out, NULL, '{');
    put_schema(c, s, true);
    if (call_flag(c, "fetchMaxId"))
        json_put_int(&c->out, "maxId", c->image->highest_id);
    json_put_close(&c->out, '}');
}

void read_api_id(struct registry_call *c)
{
    respond_schema(c, schema_of_id(c));
}

void read_api_id_text(struct registry_call *c)
{
    const struct image_schema *s = schema_of_id(c);

    if (s != NULL)
        buf_append_bytes(&c->out, formatted(c, s).text);
}

static void list_users(struct registry_call *c, bool with_versions)
{
    const struct image_schema *s = schema_of_id(c);
    const struct image_subject *last = NULL;
    bool deleted = call_flag(c, "deleted");

    if (s == NULL)
        return;
    const struct image_version **all = arena_alloc(c->arena, s->users.n * sizeof(void *));
    memcpy(all, s->users.items, s->users.n * sizeof(void *));
    qsort(all, s->users.n, sizeof(void *), by_subject);
    json_put_open(&c->out, NULL, '[');
    for (size_t i = 0; i < s->users.n; i++) {
        if ((all[i]->deleted && !deleted) || (!with_versions && all[i]->subject == last))
            continue;
        last = all[i]->subject;
        if (!call_sees(c, last->name) || !call_in_page(c))
            continue;
        if (!with_versions) {
            json_put_text(&c->out, NULL, last->name);
            continue;
        }
        json_put_open(&c->out, NULL, '{');
        json_put_text(&c->out, "subject", last->name);
        json_put_int(&c->out, "version", all[i]->number);
        json_put_close(&c->out, '}');
    }
    json_put_close(&c->out, ']');
}

void read_api_id_subjects(struct registry_call *c)
{
    list_users(c, false);
}

void read_api_id_versions(struct registry_call *c)
{
    list_users(c, true);
}

static const struct image_schema *schema_of_guid(struct registry_call *c)
{
    struct uuid guid;
    const struct image_schema *s =
        uuid_parse(c->which, &guid) == 0 ? image_by_guid(c->image, guid) : NULL;

    if (s == NULL)
        call_refuse(c, REGISTRY_NO_SCHEMA, "schema %s not found", c->which.p);
    return s;
}

void read_api_guid(struct registry_call *c)
{
    respond_schema(c, schema_of_guid(c));
}

void read_api_guid_ids(struct registry_call *c)
{
    json_put_open(&c->out, NULL, '[');
    for (const struct image_schema *s = schema_of_guid(c); s != NULL; s = s->next_of_guid) {
        if (!call_in_page(c))
            continue;
        json_put_open(&c->out, NULL, '{');
        json_put_text(&c->out, "context", ".");
        json_put_int(&c->out, "id", s->id);
        json_put_close(&c->out, '}');
    }
    json_put_close(&c->out, ']');
}

void read_api_cluster(struct registry_call *c)
{
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "scope", '{');
    json_put_open(&c->out, "path", '[');
    json_put_close(&c->out, ']');
    json_put_open(&c->out, "clusters", '{');
    json_put_text(&c->out, "kafka-cluster", c->context->cluster_id);
    json_put_text(&c->out, "schema-registry-cluster", "schema-registry");
    json_put_close(&c->out, '}');
    json_put_close(&c->out, '}');
    json_put_text(&c->out, "id", "");
    json_put_close(&c->out, '}');
}
