// SPDX-License-Identifier: Apache-2.0
#include "runtime/ingest/schema_serializer.h"

#include <time.h>

#include "runtime/base/number.h"

enum { POLLS_MAX = 1000, PAUSE_MS = 10 }; // retries while a schema lookup is pending

// Splits SUBJECT@VERSION. A subject may contain @, so only digits or "latest" after the last @
// count.
static int split(const char *name, struct arena *a, const char **subject, int32_t *version,
                 struct err *e)
{
    const char *sign = strrchr(name, '@');
    int64_t n = CATALOG_LATEST;

    *subject = name;
    *version = CATALOG_LATEST;
    if (sign == NULL ||
        (strcmp(sign + 1, "latest") != 0 && sign[1 + strspn(sign + 1, "0123456789")] != 0))
        return 0;
    if (sign[1] != 'l' &&
        (number_parse_int(bytes_str(sign + 1), &n) != 0 || n < 1 || n > INT32_MAX))
        return err_set(e, LEAT_EUSAGE, "a schema is SUBJECT or SUBJECT@VERSION, from 1, not \"%s\"",
                       name);
    *subject = arena_printf(a, "%.*s", (int)(sign - name), name);
    *version = (int32_t)n;
    return 0;
}

int serializer_find(struct catalog *c, const char *name, struct message_choice message,
                    struct arena *a, struct serializer_schema *out, struct err *e)
{
    struct catalog_entry entry = {0};
    const struct schema *schema;
    const char *subject;
    int32_t version;
    int rc;

    *out = (struct serializer_schema){0};
    if (name == NULL && message.name != NULL)
        return err_set(e, LEAT_EUSAGE, "%s needs a Protobuf schema to choose from", message.option);
    if (name == NULL)
        return 0;
    if (split(name, a, &subject, &version, e) != 0)
        return LEAT_EUSAGE;
    for (int i = 0; (rc = c->ops->by_subject(c, subject, version, a, &entry, e)) == LEAT_EAGAIN &&
                    i < POLLS_MAX;
         i++)
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000L}, NULL);
    if (rc == LEAT_ENOTFOUND)
        return err_wrap(e, e->code = LEAT_EINVAL,
                        "there is no schema %s (`leat schema list` shows the subjects)", name);
    if (rc == 0)
        rc = catalog_check_rules(&entry, true, e);
    if (rc == 0)
        rc = schema_parse(&entry.text, SCHEMA_AS_STORED, a, &schema, e);
    if (rc == 0)
        rc = message_choose(&schema, message, a, e);
    if (rc == 0)
        rc = json_encoding_of(schema, false, a, &out->encoding, e);
    if (rc != 0)
        return err_wrap(e, rc, "schema %s", name);
    out->id = entry.id;
    out->condition = entry.write_condition;
    out->name = arena_printf(a, "%s@%d", subject, entry.version);
    return 0;
}

int serializer_unframed(const struct schema *message, struct arena *a,
                        struct serializer_schema *out, struct err *e)
{
    *out = (struct serializer_schema){.name = message->name};
    return json_encoding_of(message, true, a, &out->encoding, e);
}

static bool is_extra_field(const void *arg, struct bytes name)
{
    const struct serializer *x = arg;

    return schema_names_have(x->extra_fields, name) ||
           (x->key.encoding != NULL &&
            json_encoding_fields(x->key.encoding)->type->kind == TYPE_OBJECT &&
            type_field(json_encoding_fields(x->key.encoding)->type, name) != NULL);
}

static int encode(const struct serializer_schema *s, const struct value *v,
                  const struct schema_writing *how, struct bytes *out, struct err *e)
{
    struct buf b = BUF_EMPTY;

    json_encoding_put_prefix(s->encoding, s->id, &b);
    int rc = json_encoding_write(s->encoding, v, how, &b, e);
    if (rc == 0)
        *out = arena_copy(how->arena, b.n > 0 ? buf_bytes(&b) : BYTES_LIT(""));
    buf_deinit(&b);
    return rc == 0 ? 0 : err_wrap(e, e->code = LEAT_EINVAL, "does not match %s", s->name);
}

// Converts a string key to the schema type `t`. If `t` has one field, it may be just that value.
static struct value key_of_text(const struct type *t, struct bytes text, struct arena *a)
{
    struct value v;

    if (type_is_string(t) || value_decode(FORMAT_JSON, text, a, &v, NULL) != 0)
        v = value_text(text);
    if (t->kind != TYPE_OBJECT || t->n_fields != 1 || value_is_object(&v))
        return v;

    struct wrapper {
        struct value_object object;
        struct bytes name;
        struct value value;
    } *w = arena_alloc(a, sizeof *w);
    *w = (struct wrapper){
        {1, &w->name, &w->value}, t->fields[0].name, key_of_text(t->fields[0].type, text, a)};
    return (struct value){.type = VALUE_OBJECT, .object = &w->object};
}

// Builds a record's key from the fields of the record's value that the key schema `t` lists.
static struct value key_of_fields(const struct type *t, const struct value *record, struct arena *a)
{
    struct value_object *o = arena_zalloc(a, sizeof *o);
    size_t n = value_count(record);
    struct value_iter it;

    o->names = arena_alloc(a, (n + 1) * sizeof *o->names);
    o->values = arena_alloc(a, (n + 1) * sizeof *o->values);
    value_iter_init(&it, record, a);
    while (value_iter_token(&it, &o->names[o->n], &o->values[o->n], NULL) == 1)
        o->n += type_field(t, o->names[o->n]) != NULL;
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

static int encode_key(const struct serializer_schema *s, const struct value *record,
                      struct bytes *key, struct arena *a, struct err *e)
{
    const struct type *t = json_encoding_fields(s->encoding)->type;
    struct value v;

    if (!bytes_is_null(*key))
        v = key_of_text(t, *key, a);
    else if (t->kind == TYPE_OBJECT && value_is_object(record))
        v = key_of_fields(t, record, a);
    else
        return err_set(e, LEAT_EINVAL, "the record has no key for %s", s->name);
    int rc = encode(s, &v, &(struct schema_writing){.arena = a}, key, e);
    return rc == 0 ? 0 : err_wrap(e, rc, "the key");
}

int serializer_apply(const struct serializer *x, struct bytes *key, struct bytes *value,
                     struct arena *a, struct err *e)
{
    bool encodes = x->value.encoding != NULL && !bytes_is_null(*value);
    struct value record = VALUE_OF_MISSING;
    int rc = 0;

    if (encodes || (x->key.encoding != NULL && bytes_is_null(*key) && !bytes_is_null(*value)))
        rc = value_decode(FORMAT_JSON, *value, a, &record, e);
    if (rc != 0)
        return err_wrap(e, e->code = LEAT_EINVAL, "with a schema, the value must be JSON");
    if (encodes)
        rc = encode(&x->value, &record,
                    &(struct schema_writing){.arena = a, .droppable = {is_extra_field, x}}, value,
                    e);
    return rc == 0 && x->key.encoding != NULL ? encode_key(&x->key, &record, key, a, e) : rc;
}
