// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/schema_contents.h"

#include <md5.h>
#include <stdlib.h>

#include "runtime/base/endian.h"
#include "runtime/base/limits.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/json_object.h"

// --- JSON ---

static int read_kind(const struct value *v, enum schema_kind *out, struct err *e)
{
    *out = SCHEMA_AVRO;
    if (value_is_nil(v))
        return 0;
    for (int i = 0; v->type == VALUE_TEXT && schema_kind_names[i] != NULL; i++) {
        if (bytes_eq_str(v->s, schema_kind_names[i])) {
            *out = (enum schema_kind)i;
            return 0;
        }
    }
    return err_set(e, LEAT_EINVAL, "schemaType must be AVRO, JSON or PROTOBUF");
}

static int read_references(const struct value *v, struct arena *a, struct contents *out,
                           struct err *e)
{
    if (value_is_nil(v))
        return 0;
    if (!value_is_array(v) || value_count(v) > SCHEMA_PARTS_MAX)
        return err_set(e, LEAT_EINVAL, "references must be a list of at most %d", SCHEMA_PARTS_MAX);

    struct value_object list = json_object_of(v, a);
    out->references = arena_alloc(a, (list.n + 1) * sizeof *out->references);
    for (size_t i = 0; i < list.n; i++) {
        struct value_object o = json_object_of(&list.values[i], a);
        struct bytes name = json_object_text(&o, "name"), subject = json_object_text(&o, "subject");
        int64_t version;

        if (bytes_is_null(name) || bytes_is_null(subject) ||
            !json_object_int(&o, "version", &version) || version < -1 || version > INT32_MAX)
            return err_set(e, LEAT_EINVAL,
                           "reference %zu needs a name, a subject and a version number", i + 1);
        out->references[out->n_references++] =
            (struct contents_reference){name, subject, (int32_t)version};
    }
    return 0;
}

static int read_attached(const struct value_object *members, const char *name, struct arena *a,
                         struct bytes *out, struct err *e)
{
    const struct value *v = json_object_find(members, name);

    if (value_is_nil(v))
        return 0;
    if (!value_is_object(v))
        return err_set(e, LEAT_EINVAL, "%s must be an object", name);
    *out = json_canonical(v, a);
    return 0;
}

int contents_read(const struct value_object *members, struct arena *a, struct contents *out,
                  struct err *e)
{
    *out = (struct contents){.text = json_object_text(members, "schema")};
    if (bytes_is_null(out->text))
        return err_set(e, LEAT_EINVAL, "schema must be a string that holds the schema's text");

    int rc = read_kind(json_object_find(members, "schemaType"), &out->kind, e);
    if (rc == 0)
        rc = read_references(json_object_find(members, "references"), a, out, e);
    if (rc == 0)
        rc = read_attached(members, "metadata", a, &out->metadata, e);
    if (rc == 0)
        rc = read_attached(members, "ruleSet", a, &out->rule_set, e);
    return rc;
}

void contents_put(const struct contents *c, struct buf *out)
{
    if (c->kind != SCHEMA_AVRO)
        json_put_text(out, "schemaType", schema_kind_names[c->kind]);
    if (c->n_references > 0) {
        json_put_open(out, "references", '[');
        for (size_t i = 0; i < c->n_references; i++) {
            json_put_open(out, NULL, '{');
            json_put_bytes(out, "name", c->references[i].name);
            json_put_bytes(out, "subject", c->references[i].subject);
            json_put_int(out, "version", c->references[i].version);
            json_put_close(out, '}');
        }
        json_put_close(out, ']');
    }
    if (!bytes_is_null(c->metadata))
        json_put_raw(out, "metadata", c->metadata);
    if (!bytes_is_null(c->rule_set))
        json_put_raw(out, "ruleSet", c->rule_set);
    json_put_bytes(out, "schema", c->text);
}

// --- identity ---

static struct value attached_value(struct bytes json, struct arena *a)
{
    struct value v;

    return !bytes_is_null(json) && value_decode(FORMAT_JSON, json, a, &v, NULL) == 0
               ? v
               : VALUE_OF_MISSING;
}

static void hash_bytes(MD5_CTX *md5, struct bytes b)
{
    if (b.n > 0)
        MD5Update(md5, b.p, b.n);
}

struct hashed {
    struct bytes key;          // must come first, so that bytes_sort_cmp sorts by key
    const struct value *value; // NULL if `key` is a list element, not a field name
};

// Hashes a string as is, true as the byte 1, a list as a sorted set, an object as a sorted map.
static void hash_value(MD5_CTX *md5, const struct value *v, struct arena *a)
{
    struct value_object o = json_object_of(v, a);
    struct hashed *all = arena_alloc(a, (o.n + 1) * sizeof *all);
    size_t n = 0;

    if (v->type == VALUE_TEXT)
        hash_bytes(md5, v->s);
    if (v->type == VALUE_BOOL && v->b)
        hash_bytes(md5, BYTES_LIT("\1"));
    for (size_t i = 0; i < o.n; i++) {
        if (value_is_object(v))
            all[n++] = (struct hashed){o.names[i], &o.values[i]};
        else if (o.values[i].type == VALUE_TEXT)
            all[n++] = (struct hashed){o.values[i].s, NULL};
    }
    qsort(all, n, sizeof *all, bytes_sort_cmp);
    for (size_t i = 0; i < n; i++) {
        hash_bytes(md5, all[i].key);
        if (all[i].value != NULL)
            hash_value(md5, all[i].value, a);
    }
}

static void hash_members(MD5_CTX *md5, const struct value *v, const char *const *names,
                         struct arena *a)
{
    struct value_object o = json_object_of(v, a);

    for (; *names != NULL; names++)
        hash_value(md5, json_object_find(&o, *names), a);
}

// Adds the metadata and rule set to the MD5, in the order that Confluent's Java client uses.
static void hash_attached(MD5_CTX *md5, const struct contents *c, struct arena *a)
{
    static const char *const of_metadata[] = {"tags", "properties", "sensitive", NULL};
    static const char *const lists[] = {"migrationRules", "domainRules", "encodingRules"};
    static const char *const of_rule[] = {"name",      "doc",       "kind",     "mode",
                                          "type",      "tags",      "params",   "expr",
                                          "onSuccess", "onFailure", "disabled", NULL};
    struct value metadata = attached_value(c->metadata, a), set = attached_value(c->rule_set, a);
    struct value_object members = json_object_of(&set, a);

    hash_members(md5, &metadata, of_metadata, a);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        struct value_object rules = json_object_of(json_object_find(&members, lists[i]), a);
        for (size_t k = 0; k < rules.n; k++)
            hash_members(md5, &rules.values[k], of_rule, a);
    }
}

struct uuid contents_guid(const struct contents *c)
{
    struct uuid guid;
    struct arena a;
    MD5_CTX md5;

    MD5Init(&md5);
    hash_bytes(&md5, c->text);
    for (size_t i = 0; i < c->n_references; i++) {
        uint8_t version[4];

        store_be32(version, (uint32_t)c->references[i].version);
        hash_bytes(&md5, c->references[i].name);
        hash_bytes(&md5, c->references[i].subject);
        hash_bytes(&md5, bytes_of(version, sizeof version));
    }
    arena_init(&a);
    if (c->metadata.n > 0 || c->rule_set.n > 0)
        hash_attached(&md5, c, &a);
    arena_deinit(&a);
    MD5Final(guid.b, &md5);
    return guid;
}

bool contents_references_eq(const struct contents *a, const struct contents *b)
{
    if (a->n_references != b->n_references)
        return false;
    for (size_t i = 0; i < a->n_references; i++) {
        const struct contents_reference *x = &a->references[i], *y = &b->references[i];
        if (!bytes_eq(x->name, y->name) || !bytes_eq(x->subject, y->subject) ||
            x->version != y->version)
            return false;
    }
    return true;
}

bool contents_attachments_eq(const struct contents *a, const struct contents *b)
{
    return json_text_eq(a->metadata, b->metadata) && json_text_eq(a->rule_set, b->rule_set);
}

bool contents_eq(const struct contents *a, const struct contents *b)
{
    return a->kind == b->kind && bytes_eq(a->text, b->text) && contents_references_eq(a, b) &&
           contents_attachments_eq(a, b);
}

// --- copies ---

size_t contents_bytes(const struct contents *c)
{
    size_t n = c->text.n + c->metadata.n + c->rule_set.n;

    for (size_t i = 0; i < c->n_references; i++)
        n += sizeof *c->references + c->references[i].name.n + c->references[i].subject.n;
    return n;
}

static struct bytes move_to(uint8_t **at, struct bytes b)
{
    if (bytes_is_null(b))
        return b;
    b.p = memcpy(*at, b.p, b.n);
    *at += b.n;
    return b;
}

struct contents contents_copy(const struct contents *c, void *memory)
{
    struct contents out = *c;
    uint8_t *at = (uint8_t *)memory + c->n_references * sizeof *c->references;

    out.references = memory;
    for (size_t i = 0; i < c->n_references; i++) {
        out.references[i].name = move_to(&at, c->references[i].name);
        out.references[i].subject = move_to(&at, c->references[i].subject);
        out.references[i].version = c->references[i].version;
    }
    out.text = move_to(&at, c->text);
    out.metadata = move_to(&at, c->metadata);
    out.rule_set = move_to(&at, c->rule_set);
    return out;
}
