// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/legacy_keys.h"

#include "runtime/base/array.h"
#include "runtime/engine/input/job_schemas.h"
#include "runtime/record/keys/canonical_key_identity.h"
#include "runtime/schema/record_decoder.h"
#include "runtime/plan/plan_schema_subjects.h"

struct key_writer {
    int32_t id;
    const struct schema *schema;
};

struct legacy_keys {
    struct catalog catalog; // a schema lookup over `writers`, for the decoder
    const struct schema *reader;
    struct decoder *decoder;
    struct key_writer *writers;
    size_t n, cap;
    struct arena arena; // memory for the schemas in `writers`
    struct buf encoded;
};

static int writer_by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                        struct catalog_entry *out, struct err *e)
{
    const struct legacy_keys *f = container_of(c, struct legacy_keys, catalog);

    (void)context;
    for (size_t i = 0; i < f->n; i++)
        if (f->writers[i].id == id) {
            out->text = schema_text_copy(&f->writers[i].schema->source, a);
            return 0;
        }
    return err_set(e, LEAT_ENOTFOUND, "the job database has no schema %d", id);
}

// Adds a stored schema as a possible key schema, unless it has a field that the key schema lacks.
static int add_writer(void *arg, const struct store_schema *kept)
{
    struct legacy_keys *f = arg;
    const struct schema *s;

    if (kept->text->kind != f->reader->source.kind || kept->text->kind == SCHEMA_PROTOBUF ||
        schema_parse(kept->text, SCHEMA_AS_STORED, &f->arena, &s, NULL) != 0)
        return 0;
    for (size_t i = 0; i < s->tree.n_fields; i++)
        if (type_member(f->reader->type, s->tree.fields[i].name) == NULL)
            return 0;
    ARRAY_PUSH(f->writers, f->n, f->cap, ((struct key_writer){kept->id, s}));
    return 0;
}

int legacy_keys_load(struct store *store, const struct plan_node *source, struct legacy_keys **out,
                     struct err *e)
{
    static const struct catalog_ops ops = {.by_id = writer_by_id};
    struct legacy_keys *f = heap_zalloc(sizeof *f);

    f->catalog.ops = &ops;
    f->reader = source->source.key_schema.subject->schema;
    f->decoder = decoder_new(&f->catalog, &(struct decoding){.reader = f->reader});
    arena_init(&f->arena);

    int rc = store->ops->schema_scan(store, add_writer, f, e);
    if (rc != 0)
        legacy_keys_free(f);
    *out = rc == 0 ? f : NULL;
    return rc;
}

void legacy_keys_free(struct legacy_keys *f)
{
    if (f == NULL)
        return;
    decoder_free(f->decoder);
    arena_deinit(&f->arena);
    buf_deinit(&f->encoded);
    heap_free(f->writers);
    heap_free(f);
}

// Rebuilds the decoded record key, an object with the fields of schema `o`, from the key's parts.
static struct value as_record(const struct field_tree *o, const struct value *key, struct arena *a)
{
    struct value_object *record = arena_alloc(a, sizeof *record);

    if (o->n_fields == 0 || (o->n_fields > 1 && key->type != VALUE_ARRAY))
        return *key;
    *record = (struct value_object){o->n_fields, arena_alloc(a, o->n_fields * sizeof(struct bytes)),
                                    o->n_fields > 1 ? key->array->items : (struct value *)key};
    for (size_t i = 0; i < o->n_fields; i++)
        record->names[i] = o->fields[i].name;
    return (struct value){.type = VALUE_OBJECT, .object = record};
}

static bool any_name(const void *arg, struct bytes name)
{
    (void)arg, (void)name;
    return true;
}

// Tests whether `encoded` decodes to `key`. A schema that rounds or drops a key part makes it
// differ.
static bool decodes_to(struct legacy_keys *f, struct bytes encoded, const struct value *key,
                       struct arena *a)
{
    struct bytes want, got;
    struct value decoded;
    struct view v;

    return decoder_scan(f->decoder, encoded, BYTES_NULL, a, &v, NULL) == 0 &&
           schemas_key_parts(&f->reader->tree, &v, &decoded, NULL) == 0 &&
           identity_of(key, a, &want, NULL) == 0 && identity_of(&decoded, a, &got, NULL) == 0 &&
           bytes_eq(want, got);
}

size_t legacy_keys_of(struct legacy_keys *f, const struct event *row, struct arena *a,
                      const struct bytes **names)
{
    struct schema_writing how = {.arena = a, .droppable = {.has = any_name}};
    struct value record = as_record(&f->reader->tree, &row->key, a);
    struct bytes *all = arena_alloc(a, (f->n + 1) * sizeof *all);
    size_t n = 0;

    all[n++] = row->key_raw;
    for (size_t i = 0; i < f->n; i++) {
        buf_clear(&f->encoded);
        framing_put(&f->encoded, f->writers[i].id);
        if (schema_write(f->writers[i].schema, &record, &how, &f->encoded, NULL) == 0 &&
            !bytes_eq(buf_bytes(&f->encoded), row->key_raw) &&
            decodes_to(f, buf_bytes(&f->encoded), &row->key, a))
            all[n++] = arena_copy(a, buf_bytes(&f->encoded));
    }
    *names = all;
    return n;
}
