// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/schemas/plan_protobuf_names.h"

#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/protobuf/protobuf.h"

// The messages that a source's records contain, through all fields or through the used ones.
struct walk {
    const struct plan_subject *subject;
    bool all_fields;
    const struct pb_message **messages;
    size_t n;
    struct arena *arena;
    bool has_any; // a field that the walk has followed is an Any
};

// Returns whether the source's records reach an operator that can keep them, such as :process.
static bool keeps_records(const struct plan *p, int source, struct arena *a)
{
    bool *forwards = arena_zalloc(a, (size_t)p->n_nodes * sizeof *forwards);

    forwards[source] = true;
    for (int i = source + 1; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];
        bool reached = false;

        for (int k = 0; k < n->n_inputs; k++)
            reached |= forwards[n->inputs[k].node];
        if (reached && n->shape != 0 && n->kind != NODE_AGGREGATE &&
            !plan_node_has(n, TRAIT_IMMEDIATE))
            return true;
        forwards[i] = reached && (plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS) ||
                                  plan_node_has_fn(n));
    }
    return false;
}

static bool follows(const struct walk *w, const struct pb_message *m, const struct pb_field *f)
{
    // A nested message may be copied as a whole, so all of its fields count.
    return w->all_fields || m != w->messages[0] ||
           schema_names_have(plan_subject_needed(w->subject), f->name);
}

static struct walk walk_messages(const struct plan_subject *s, bool all_fields, struct arena *a)
{
    const struct pb_schema *pb = pb_schema_of(s->schema);
    struct walk w = {s, all_fields, arena_alloc(a, pb->n_messages * sizeof *w.messages),
                     1, a,          pb->message->well_known == PB_ANY};
    bool *seen = arena_zalloc(a, pb->n_messages * sizeof *seen);

    w.messages[0] = pb->message;
    seen[pb->message->id] = true;
    for (size_t i = 0; i < w.n; i++) {
        const struct pb_message *m = w.messages[i];

        for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++) {
            w.has_any |=
                f->message != NULL && f->message->well_known == PB_ANY && follows(&w, m, f);
            if (f->message == NULL || f->message->well_known != PB_PLAIN || seen[f->message->id] ||
                !follows(&w, m, f))
                continue;
            seen[f->message->id] = true;
            w.messages[w.n++] = f->message;
        }
    }
    return w;
}

// Adds all other messages of the schema, since an Any can hold each of them.
static void add_payloads(struct walk *w)
{
    const struct pb_schema *pb = pb_schema_of(w->subject->schema);

    w->n = 1;
    for (size_t i = 0; i < pb->n_messages; i++)
        if (pb->messages[i] != pb->message && pb->messages[i]->well_known == PB_PLAIN &&
            strcmp(pb->messages[i]->file->package, "google.protobuf") != 0)
            w->messages[w->n++] = pb->messages[i];
}

static void put_enum(const struct pb_enum *en, struct arena *a, struct buf *out)
{
    json_put_open(out, en->full_name, '{');
    for (const struct pb_enum_value *v = en->values; v < en->values + en->n_values; v++)
        if (pb_enum_numbered(en, v->number) == v) // a job never sees an alias
            json_put_bytes(out, arena_printf(a, "%d", v->number), v->name);
    json_put_close(out, '}');
}

static void put_enums(const struct walk *w, const char *name, struct buf *out)
{
    struct hashmap listed;

    hashmap_init(&listed, random_entropy_u64());
    json_put_open(out, name, '{');
    for (size_t i = 0; i < w->n; i++) {
        const struct pb_message *m = w->messages[i];

        for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++) {
            const struct pb_enum *en = f->enumeration;

            if (en == NULL || !follows(w, m, f) ||
                hashmap_get(&listed, bytes_str(en->full_name)) != NULL)
                continue;
            hashmap_put(&listed, bytes_str(en->full_name), (void *)en);
            put_enum(en, w->arena, out);
        }
    }
    json_put_close(out, '}');
    hashmap_deinit(&listed);
}

static void put_fields(const struct walk *w, struct buf *out)
{
    json_put_open(out, "field_names", '{');
    for (size_t i = 0; i < w->n; i++) {
        const struct pb_message *m = w->messages[i];

        json_put_open(out, m->full_name, '{');
        for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++)
            json_put_bytes(out, arena_printf(w->arena, "%u", f->number), f->name);
        json_put_close(out, '}');
    }
    json_put_close(out, '}');
}

void plan_protobuf_names_json(const struct plan *p, int node, struct buf *out)
{
    struct arena a;

    arena_init(&a);
    for (int k = 0; k < PLAN_SCHEMAS && p->nodes[node].kind == NODE_SOURCE; k++) {
        const struct plan_subject *s = plan_node_schema(&p->nodes[node], k)->subject;

        if (s == NULL || s->schema->source.kind != SCHEMA_PROTOBUF)
            continue;

        bool is_key = k == 1, kept = !is_key && keeps_records(p, node, &a);
        struct walk w = walk_messages(s, is_key || kept, &a);
        bool unpacks = !is_key && w.has_any && plan_follows(p, RULE_UNPACKED_ANY);
        if (unpacks) // no type check would notice a renamed field of a payload
            add_payloads(&w);
        put_enums(&w, is_key ? "key_enum_names" : "enum_names", out);
        if (kept || unpacks)
            put_fields(&w, out);
    }
    arena_deinit(&a);
}
