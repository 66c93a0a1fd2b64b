// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/schemas/plan_protobuf.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/schema/protobuf/pb_any.h"
#include "runtime/schema/protobuf/pb_evolution.h"

int plan_protobuf_check(struct plan *p, const struct plan_node *n, int which, struct err *e)
{
    const struct plan_schema *s = plan_node_schema(n, which);
    const char *word = plan_node_word(n), *key = which == 1 ? "key_" : "";

    if (s->proto != NULL && (s->written != NULL || s->type != NULL))
        return plan_reject(p, n->line, e,
                           "in %s: give `%sschema` for records with a schema id, or `%sproto` for "
                           "records without one, but not both",
                           word, key, key);
    if (s->message != NULL && s->proto == NULL && s->written == NULL)
        return plan_reject(p, n->line, e,
                           "in %s: `%smessage` chooses a message of a Protobuf schema: add "
                           "%sschema = \"SUBJECT\" or %sproto = \"FILE.proto\"",
                           word, key, key, key);
    return 0;
}

static uint64_t field_hash(const struct pb_field *f, struct arena *a)
{
    const char *text =
        arena_printf(a, "%.*s=%u %s", BYTES_FMT(f->name), f->number, pb_type_names[f->type]);

    return bytes_hash(bytes_str(text), 0);
}

// The hashes of the fields are summed, so that their order in the file does not matter.
void plan_protobuf_meaning(const struct plan_schema *s, struct arena *a, struct buf *out)
{
    const struct pb_schema *pb = pb_schema_of(s->subject->schema);
    const struct pb_message **todo = arena_alloc(a, pb->n_messages * sizeof *todo);
    bool *seen = arena_zalloc(a, pb->n_messages * sizeof *seen);
    struct schema_names used = plan_subject_needed(s->subject);
    uint64_t sum = 0;
    size_t n = 0;

    seen[pb->message->id] = true;
    for (todo[n++] = pb->message; n > 0;) {
        const struct pb_message *m = todo[--n];

        for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++) {
            if (!m->map_entry && !schema_names_have(used, f->name))
                continue;
            sum += field_hash(f, a);
            if (f->message != NULL && !seen[f->message->id]) {
                seen[f->message->id] = true;
                todo[n++] = f->message;
            }
        }
    }
    buf_printf(out, "%s%s, field numbers %08x: ", s->proto != NULL ? "unframed " : "",
               pb->message->full_name, (unsigned)(sum >> 32));
}

bool plan_protobuf_reads_any(const struct plan_node *source)
{
    const struct plan_subject *s = source->source.schema.subject;

    if (s == NULL)
        return source->source.format == FORMAT_PROTOBUF;
    return s->schema->source.kind == SCHEMA_PROTOBUF && pb_has_any(pb_schema_of(s->schema));
}

static int names_message(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->compiled != NULL && expr_names_meta(x->compiled, "$message");
}

bool plan_protobuf_reads_name(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_exprs(&p->nodes[i], names_message, NULL) != 0)
            return true;
    return false;
}

bool plan_protobuf_has_similar_names(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        for (int k = 0; k < PLAN_SCHEMAS && plan_node_schema(n, k) != NULL; k++) {
            const struct plan_subject *s = plan_node_schema(n, k)->subject;

            if (s != NULL && pb_has_similar_names(s->schema))
                return true;
        }
    }
    return false;
}

bool plan_protobuf_same(const struct plan_schema *a, const struct plan_schema *b)
{
    return a->proto != NULL && b->proto != NULL && strcmp(a->proto, b->proto) == 0 &&
           strcmp(a->subject->schema->name, b->subject->schema->name) == 0;
}
