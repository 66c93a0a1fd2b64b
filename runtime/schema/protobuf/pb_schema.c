// SPDX-License-Identifier: Apache-2.0
//
// Protobuf as a kind of schema: parsing a file, and selecting one of its messages.
#include "runtime/base/limits.h"
#include "runtime/schema/protobuf/pb_parser.h"
#include "runtime/schema/protobuf/protobuf_codec.h"
#include "runtime/schema/schema_ops.h"

enum { MESSAGES_LISTED = 10 };

struct parsed {
    struct pb_schema public;
    struct pb_compiled compiled;
};

static void select_message(struct pb_schema *s, const struct pb_message *m, struct arena *a)
{
    s->message = m;
    s->schema.name = m != NULL ? m->full_name : NULL;
    s->schema.type = m != NULL ? pb_message_type(s, m, a) : type_object(a, NULL, 0, false);
    pb_field_tree(s, a);
}

// A registry stores text. A descriptor is printed and parsed again, so that it is exactly the
// schema that the stored text will be.
static int compile_as_text(const struct schema_text *t, struct arena *a, struct parsed *p,
                           struct err *e)
{
    struct pb_compiled *out = &p->compiled;
    struct schema_text printed = *t;
    struct buf text = BUF_EMPTY;
    int rc = pb_parser_run(t, a, out, e);

    if (rc != 0 || !out->binary)
        return rc;
    p->public.from_descriptor = true;
    pb_print_file(out, false, &text);
    printed.text = buf_bytes(&text);
    if (text.n > SCHEMA_BYTES_MAX)
        rc = err_set(e, LEAT_ETOOBIG,
                     "as a .proto file, the schema has %zu bytes, and the limit is %d", text.n,
                     SCHEMA_BYTES_MAX);
    else if ((rc = pb_parser_run(&printed, a, out, e)) != 0)
        rc = err_wrap(e, rc, "the descriptor is not a valid .proto file");
    buf_deinit(&text);
    return rc;
}

static int parse(const struct schema_text *t, enum schema_strictness strictness, struct arena *a,
                 struct schema **out, struct err *e)
{
    struct parsed *p = arena_zalloc(a, sizeof *p);
    struct pb_schema *s = &p->public;

    (void)strictness;
    if (t->text.n == 0)
        return err_set(e, LEAT_EINVAL, "the schema is empty");

    int rc = compile_as_text(t, a, p, e);
    if (rc != 0)
        return rc;
    s->schema.source = *t;
    pb_descriptors_build(&p->compiled, a, s);
    select_message(s, pb_message_at(s->file, NULL, 0), a);
    *out = &s->schema;
    return 0;
}

static void print(const struct schema *s, unsigned style, struct buf *out)
{
    pb_print_file(&((const struct parsed *)s)->compiled, (style & SCHEMA_NORMALIZED) != 0, out);
}

static int no_such_message(const struct pb_schema *s, const char *name, struct err *e)
{
    struct buf list = BUF_EMPTY;
    size_t n = 0;

    for (size_t i = 0; i < s->n_messages; i++)
        if (s->messages[i]->file == s->file && !s->messages[i]->map_entry && ++n <= MESSAGES_LISTED)
            buf_printf(&list, "%s%s", n > 1 ? ", " : "", s->messages[i]->full_name);
    if (n > MESSAGES_LISTED)
        buf_printf(&list, " and %zu more", n - MESSAGES_LISTED);
    err_set(e, LEAT_ENOTFOUND, "the schema has no message \"%s\": it declares %s", name,
            n > 0 ? buf_cstr(&list) : "none");
    buf_deinit(&list);
    return LEAT_ENOTFOUND;
}

int pb_select(const struct schema *s, const char *name, struct arena *a, const struct schema **out,
              struct err *e)
{
    const struct pb_message *m = pb_message_named(pb_schema_of(s), name);

    if (m == NULL)
        return no_such_message(pb_schema_of(s), name, e);

    struct parsed *p = arena_alloc(a, sizeof *p);
    *p = *(const struct parsed *)s;
    select_message(&p->public, m, a);
    *out = &p->public.schema;
    return 0;
}

const struct schema_ops protobuf_ops = {
    .parse = parse,
    .of_type = pb_of_type,
    .print = print,
    .reads = pb_reads,
    .write = pb_write,
    .compile = pb_compile,
    .scan = pb_scan,
};
