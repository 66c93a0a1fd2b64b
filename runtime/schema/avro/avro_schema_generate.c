// SPDX-License-Identifier: Apache-2.0
//
// Generates an Avro schema from a type declared in a job. An optional field becomes a union with
// null and defaults to null, so later versions can add or remove it. A nested record is named after
// its path, with a numeric suffix if that name is taken.
#include "runtime/schema/avro/avro.h"

#include "runtime/base/hashmap.h"
#include "runtime/record/json_put.h"

struct generator {
    struct buf path;      // the name of the record that is being written
    struct hashmap taken; // type names already in use
    struct buf *out;
    struct err *e;
};

static int put_type(struct generator *m, const struct type *t);

static int put_record(struct generator *m, const struct type *t)
{
    size_t plain = m->path.n;

    for (int i = 2; hashmap_put(&m->taken, buf_bytes(&m->path), m) != NULL; i++) {
        m->path.n = plain;
        buf_printf(&m->path, "_%d", i);
    }

    size_t length = m->path.n;
    json_put_open(m->out, NULL, '{');
    json_put_text(m->out, "type", "record");
    json_put_text(m->out, "name", buf_cstr(&m->path));
    json_put_open(m->out, "fields", '[');
    for (size_t i = 0; i < t->n_fields; i++) {
        const struct type_field *f = &t->fields[i];

        if (!avro_is_name(f->name))
            return err_set(m->e, LEAT_EINVAL,
                           "invalid Avro field name \"%.*s\": use only letters, digits and _",
                           BYTES_FMT(f->name));
        json_put_open(m->out, NULL, '{');
        json_put_bytes(m->out, "name", f->name);
        json_put_name(m->out, "type");
        buf_printf(&m->path, "_%.*s", BYTES_FMT(f->name));
        int rc = put_type(m, f->type);
        m->path.n = length;
        if (rc != 0)
            return err_wrap(m->e, rc, "%.*s", BYTES_FMT(f->name));
        if (f->type->optional)
            json_put_null(m->out, "default");
        json_put_close(m->out, '}');
    }
    json_put_close(m->out, ']');
    json_put_close(m->out, '}');
    return 0;
}

static int put_present(struct generator *m, const struct type *t)
{
    static const char timestamp_micros[] =
        "{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"}";
    static const char *const type_names[TYPE_KINDS] = {
        [TYPE_BOOL] = "\"boolean\"",
        [TYPE_INTEGER] = "\"long\"",
        [TYPE_TIME] = "{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"}",
        [TYPE_NUMBER] = "\"double\"",
        [TYPE_TEXT] = "\"string\"",
        [TYPE_BYTES] = "\"string\"",
    };
    int rc = 0;

    if (t->kind == TYPE_OBJECT)
        return put_record(m, t);
    if (t->kind == TYPE_ARRAY) {
        json_put_open(m->out, NULL, '{');
        json_put_text(m->out, "type", "array");
        json_put_name(m->out, "items");
        rc = put_type(m, t->element);
        json_put_close(m->out, '}');
    } else if (t->kind == TYPE_DECIMAL) {
        json_put_open(m->out, NULL, '{');
        json_put_text(m->out, "type", "bytes");
        json_put_text(m->out, "logicalType", "decimal");
        json_put_int(m->out, "precision", t->precision);
        json_put_int(m->out, "scale", t->scale);
        json_put_close(m->out, '}');
    } else if (t->kind == TYPE_TIME && t->scale > 0) {
        buf_append_str(m->out, timestamp_micros);
    } else if (type_names[t->kind] != NULL) {
        buf_append_str(m->out, type_names[t->kind]);
    } else {
        rc = err_set(m->e, LEAT_EINVAL,
                     "Avro has no type for `any` and `json`: declare the field's type, or use "
                     "format = \"json-schema\"");
    }
    return rc;
}

static int put_type(struct generator *m, const struct type *t)
{
    buf_append_str(m->out, t->optional ? "[\"null\"," : "");
    int rc = put_present(m, t);
    buf_append_str(m->out, t->optional ? "]" : "");
    return rc;
}

int avro_of_type(const char *name, const struct type *t, struct buf *out, struct err *e)
{
    struct generator m = {.out = out, .e = e};

    if (!avro_is_name(bytes_of(name, name[0] != 0)))
        buf_append_byte(&m.path, '_');
    for (const char *c = name; *c != 0; c++) {
        char inside[] = {'_', *c};

        buf_append_byte(&m.path, avro_is_name(bytes_of(inside, 2)) ? (uint8_t)*c : '_');
    }
    hashmap_init(&m.taken, 0);
    for (enum avro_kind k = AVRO_NULL; k <= AVRO_STRING; k++)
        hashmap_put(&m.taken, bytes_str(avro_kind_names[k]), &m);
    int rc = put_record(&m, t);
    hashmap_deinit(&m.taken);
    buf_deinit(&m.path);
    return rc;
}
