// SPDX-License-Identifier: Apache-2.0
//
// Dispatches each call to the schema_ops of the schema's kind, after the common checks.
#include "runtime/schema/schema.h"

#include "runtime/base/limits.h"
#include "runtime/schema/schema_ops.h"

const char *const schema_kind_names[] = {"AVRO", "JSON", "PROTOBUF", NULL};

const struct schema_ops *schema_ops_of(enum schema_kind kind)
{
    static const struct schema_ops *const kinds[SCHEMA_PROTOBUF + 1] = {
        [SCHEMA_AVRO] = &avro_ops,
        [SCHEMA_JSON] = &json_schema_ops,
        [SCHEMA_PROTOBUF] = &protobuf_ops,
    };

    ASSERT(kind < ARRAY_LEN(kinds));
    return kinds[kind];
}

struct schema_text schema_text_copy(const struct schema_text *t, struct arena *a)
{
    struct schema_part *parts = arena_alloc(a, (t->n_parts + 1) * sizeof *parts);

    for (size_t i = 0; i < t->n_parts; i++)
        parts[i] =
            (struct schema_part){arena_copy(a, t->parts[i].name), arena_copy(a, t->parts[i].text)};
    return (struct schema_text){t->kind, arena_copy(a, t->text), parts, t->n_parts};
}

int schema_parse(const struct schema_text *t, enum schema_strictness strictness, struct arena *a,
                 const struct schema **out, struct err *e)
{
    const struct schema_ops *ops = schema_ops_of(t->kind);
    struct schema *s = NULL;

    if (t->text.n > SCHEMA_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "the schema has %zu bytes, and the limit is %d", t->text.n,
                       SCHEMA_BYTES_MAX);
    if (t->n_parts > SCHEMA_PARTS_MAX)
        return err_set(e, LEAT_EINVAL, "the schema refers to %zu others, and the limit is %d",
                       t->n_parts, SCHEMA_PARTS_MAX);

    struct schema_text own = schema_text_copy(t, a);
    int rc = ops->parse(&own, strictness, a, &s, e);
    if (rc != 0)
        return rc;
    ASSERT(s->type != NULL && s->tree.type != NULL);
    s->source = own;
    *out = s;
    return 0;
}

int schema_of_type(enum schema_kind kind, const char *name, const struct type *t, struct buf *out,
                   struct err *e)
{
    ASSERT(t->kind == TYPE_OBJECT);
    return schema_ops_of(kind)->of_type(name, t, out, e);
}

void schema_print(const struct schema *s, unsigned style, struct buf *out)
{
    schema_ops_of(s->source.kind)->print(s, style, out);
}

int schema_reads(const struct schema *reader, const struct schema *writer,
                 enum schema_policy policy, struct findings *f, struct err *e)
{
    if (reader->source.kind == writer->source.kind)
        return schema_ops_of(reader->source.kind)->reads(reader, writer, policy, f, e);
    findings_add(f, FINDING_REFUSED, "schema type", "", "a schema of type %s cannot read one of %s",
                 schema_kind_names[reader->source.kind], schema_kind_names[writer->source.kind]);
    return 0;
}

int schema_write(const struct schema *s, const struct value *v, const struct schema_writing *w,
                 struct buf *out, struct err *e)
{
    return schema_ops_of(s->source.kind)->write(s, v, w, out, e);
}
