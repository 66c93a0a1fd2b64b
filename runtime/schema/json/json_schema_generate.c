// SPDX-License-Identifier: Apache-2.0
//
// Generates a draft 7 JSON Schema from a type declared in a job. An optional field may be absent or
// null. An object forbids additional properties unless its type is open, so that a later version
// can add a field under every compatibility policy. A decimal is a plain number, because validators
// that use floats would reject 19.99 as a multiple of 0.01.
#include "runtime/schema/json/json_static_type.h"

#include "runtime/record/json_put.h"

static void put_keywords(const struct type *t, bool nullable, struct buf *out);

static void put_schema(const struct type *t, struct buf *out)
{
    buf_append_byte(out, '{');
    put_keywords(t, t->optional, out);
    json_put_close(out, '}');
}

static void put_properties(const struct type *t, struct buf *out)
{
    size_t n_required = 0;

    json_put_open(out, "properties", '{');
    for (size_t i = 0; i < t->n_fields; i++) {
        json_put_string(out, NULL, t->fields[i].name);
        buf_append_byte(out, ':');
        put_schema(t->fields[i].type, out);
    }
    json_put_close(out, '}');
    for (size_t i = 0; i < t->n_fields; i++) {
        if (t->fields[i].type->optional)
            continue;
        if (n_required++ == 0)
            json_put_open(out, "required", '[');
        json_put_bytes(out, NULL, t->fields[i].name);
    }
    buf_append_str(out, n_required > 0 ? "]" : "");
    json_put_bool(out, "additionalProperties", t->open);
}

static void put_keywords(const struct type *t, bool nullable, struct buf *out)
{
    static const char *const type_names[TYPE_KINDS] = {
        [TYPE_BOOL] = "boolean",   [TYPE_INTEGER] = "integer", [TYPE_TIME] = "string",
        [TYPE_DECIMAL] = "number", [TYPE_NUMBER] = "number",   [TYPE_TEXT] = "string",
        [TYPE_BYTES] = "string",   [TYPE_ARRAY] = "array",     [TYPE_OBJECT] = "object",
    };

    if (type_names[t->kind] == NULL)
        return;
    json_put_name(out, "type");
    buf_printf(out, nullable ? "[\"null\",\"%s\"]" : "\"%s\"", type_names[t->kind]);
    if (t->kind == TYPE_TIME) {
        json_put_text(out, "format", "date-time");
    } else if (t->kind == TYPE_ARRAY) {
        json_put_name(out, "items");
        put_schema(t->element, out);
    } else if (t->kind == TYPE_OBJECT) {
        put_properties(t, out);
    }
}

int json_of_type(const char *name, const struct type *t, struct buf *out, struct err *e)
{
    (void)e; // never fails: JSON Schema can express every type and field name
    json_put_open(out, NULL, '{');
    json_put_text(out, "$schema", "http://json-schema.org/draft-07/schema#");
    json_put_text(out, "title", name);
    put_keywords(t, false, out);
    json_put_close(out, '}');
    return 0;
}
