// SPDX-License-Identifier: Apache-2.0
//
// Generates a proto3 file from a type declared in a job.
//
// A declared type has no field order and no history, so a field's number is a hash of its name.
// Adding or removing a field then never changes the number of another. The hash is part of the
// stored records and must not change.
//
// Field numbers are between 20,000 and 33,554,431.
#include <ctype.h>

#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/schema/protobuf/pb_parser.h"

// The numbers begin above the range that Protobuf reserves, and fit a tag of four bytes.
enum { NUMBER_FIRST = 20000, NUMBER_COUNT = (1 << 25) - NUMBER_FIRST };

enum import { META, DECIMAL, STRUCT, TIMESTAMP, IMPORTS };

struct generator {
    struct arena tmp;
    struct buf text;
    bool imports[IMPORTS];
    struct err *e;
};

static int put_message(struct generator *g, const char *name, const struct type *t, int indent);

static bool is_identifier(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] > 0x7f || !(isalnum(name.p[i]) || name.p[i] == '_'))
            return false;
    return name.n > 0 && !isdigit(name.p[0]);
}

static uint32_t number_of(struct bytes name)
{
    return NUMBER_FIRST + bytes_murmur2(name) % NUMBER_COUNT;
}

static const struct type *element_of(const struct type *t)
{
    return t->kind == TYPE_ARRAY ? t->element : t;
}

// A nested message shares its scope with the fields, so it cannot have its field's name.
static const char *nested_name(struct generator *g, struct bytes field)
{
    return arena_printf(&g->tmp, "%c%.*sMessage", toupper(field.p[0]), (int)field.n - 1,
                        field.p + 1);
}

static const char *type_of(struct generator *g, const struct type_field *f)
{
    static const char *const scalars[TYPE_KINDS] = {
        [TYPE_BOOL] = "bool",   [TYPE_INTEGER] = "int64", [TYPE_NUMBER] = "double",
        [TYPE_TEXT] = "string", [TYPE_BYTES] = "string",
    };
    const struct type *t = element_of(f->type);

    switch (t->kind) {
    case TYPE_OBJECT:
        return nested_name(g, f->name);
    case TYPE_TIME:
        g->imports[TIMESTAMP] = true;
        return ".google.protobuf.Timestamp";
    case TYPE_DECIMAL:
        g->imports[DECIMAL] = true;
        return ".confluent.type.Decimal";
    case TYPE_ANY:
    case TYPE_JSON:
        g->imports[STRUCT] = true;
        return ".google.protobuf.Value";
    default:
        return scalars[t->kind];
    }
}

static int put_field(struct generator *g, const struct type_field *f, int indent)
{
    const struct type *t = element_of(f->type);
    const char *label = f->type->optional ? "optional " : "";

    if (!is_identifier(f->name))
        return err_set(g->e, LEAT_EINVAL,
                       "invalid Protobuf field name \"%.*s\": use only letters, digits and _",
                       BYTES_FMT(f->name));

    const char *type = type_of(g, f);
    if (type == NULL)
        return err_set(g->e, LEAT_EINVAL,
                       "%.*s: Protobuf has no arrays of arrays: put the inner array into an object",
                       BYTES_FMT(f->name));
    buf_printf(&g->text, "%*s%s%s %.*s = %u", indent, "", t != f->type ? "repeated " : label, type,
               BYTES_FMT(f->name), number_of(f->name));
    if (t->kind == TYPE_DECIMAL && t->precision > 0) {
        g->imports[META] = true;
        buf_printf(&g->text,
                   " [(confluent.field_meta) = { params: [{ key: \"precision\", value: \"%d\" }, "
                   "{ key: \"scale\", value: \"%d\" }] }]",
                   t->precision, t->scale);
    }
    buf_append_str(&g->text, ";\n");
    return 0;
}

static int put_fields(struct generator *g, const struct type *t, int indent)
{
    struct hashmap taken;
    int rc = 0;

    hashmap_init(&taken, 0);
    for (size_t i = 0; i < t->n_fields && rc == 0; i++) {
        const struct type_field *f = &t->fields[i];
        uint32_t number = number_of(f->name);
        const struct type_field *other =
            hashmap_put(&taken, bytes_of(&number, sizeof number), (void *)f);

        if (other != NULL)
            rc = err_set(g->e, LEAT_EINVAL,
                         "the fields \"%.*s\" and \"%.*s\" would get the same Protobuf field "
                         "number: rename one, or register a .proto file",
                         BYTES_FMT(other->name), BYTES_FMT(f->name));
        else
            rc = put_field(g, f, indent);
    }
    hashmap_deinit(&taken);
    return rc;
}

static int put_message(struct generator *g, const char *name, const struct type *t, int indent)
{
    buf_printf(&g->text, "%*smessage %s {\n", indent, "", name);

    int rc = put_fields(g, t, indent + 2);
    for (size_t i = 0; i < t->n_fields && rc == 0; i++) {
        const struct type_field *f = &t->fields[i];

        if (element_of(f->type)->kind != TYPE_OBJECT)
            continue;
        rc = put_message(g, nested_name(g, f->name), element_of(f->type), indent + 2);
        if (rc != 0)
            err_wrap(g->e, rc, "%.*s", BYTES_FMT(f->name));
    }
    buf_printf(&g->text, "%*s}\n", indent, "");
    return rc;
}

int pb_of_type(const char *name, const struct type *t, struct buf *out, struct err *e)
{
    static const char *const paths[IMPORTS] = {"confluent/meta", "confluent/type/decimal",
                                               "google/protobuf/struct",
                                               "google/protobuf/timestamp"};
    struct generator g = {.e = e};

    arena_init(&g.tmp);

    // The imports' packages share the top-level scope with the message.
    bool plain = is_identifier(bytes_of(name, name[0] != 0)) && strcmp(name, "google") != 0 &&
                 strcmp(name, "confluent") != 0;
    char *message = arena_printf(&g.tmp, "%s%s", plain ? "" : "_", name);
    for (char *c = message; *c != 0; c++)
        if (!is_identifier(bytes_of((char[]){'_', *c}, 2)))
            *c = '_';

    int rc = put_message(&g, message, t, 0);
    buf_append_str(out, "syntax = \"proto3\";\n");
    for (int i = 0; i < IMPORTS; i++)
        if (g.imports[i])
            buf_printf(out, "import \"%s.proto\";\n", paths[i]);
    buf_append_bytes(out, buf_bytes(&g.text));
    buf_deinit(&g.text);
    arena_deinit(&g.tmp);
    return rc;
}
