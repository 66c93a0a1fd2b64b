// SPDX-License-Identifier: Apache-2.0
//
// The lineage gives the used fields. The earlier code is loaded only if a schema lacks one of them.
#include "runtime/jobs/vanished_fields.h"

#include <stdio.h>

#include "operators/operator_registry.h"
#include "projections/inspect/primary_version_reader.h"
#include "projections/views/view_row_types.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/job_path.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/plan_shard.h"
#include "scripts/script.h"

struct search {
    const struct plan *plan;
    const char *path;
    struct plan *earlier; // NULL until it is needed, and if it does not load
    bool has_tried;
    struct arena scratch;
    struct vanished_fields *out;
};

static void load_earlier(struct search *s)
{
    struct buf code = BUF_EMPTY;
    struct err e = {0};

    s->has_tried = true;
    if (primary_file_code(s->path, &code, &e) == 0 && !bytes_eq(buf_bytes(&code), s->plan->code)) {
        struct script_options o = {.code = buf_bytes(&code),
                                   .editions.fallback = s->plan->edition,
                                   .language = &job_language,
                                   .type_views = view_row_types_find};

        if (script_load(&s->earlier, &o, &e) != 0)
            s->earlier = NULL;
    }
    buf_deinit(&code);
}

// Returns whether the earlier code's schema for the source's topic has the field.
static bool had_field(struct search *s, const struct plan_source *source, struct bytes field)
{
    if (!s->has_tried)
        load_earlier(s);
    for (int i = 0; s->earlier != NULL && i < s->earlier->n_nodes; i++) {
        const struct plan_node *n = &s->earlier->nodes[i];

        if (n->kind == NODE_SOURCE && n->source.schema.subject != NULL &&
            strcmp(n->source.topic, source->topic) == 0 &&
            type_field(n->source.schema.type, field) != NULL)
            return true;
    }
    return false;
}

static bool has_nested(const struct field_tree *tree, struct bytes name)
{
    for (const struct field_tree *f = tree->fields; f < tree->fields + tree->n_fields; f++)
        if (bytes_eq(f->name, name) || has_nested(f, name))
            return true;
    return false;
}

static bool has_vanished(struct search *s, const struct plan_source *source,
                         const struct lineage_used *x)
{
    return type_field(source->schema.type, x->field) == NULL &&
           (x->is_certain || !has_nested(&source->schema.subject->schema->tree, x->field)) &&
           (x->use == NULL || !lineage_has_key(s->plan, x->node, x->use, &s->scratch)) &&
           had_field(s, source, x->field);
}

// Returns whether the node also uses a field that is new in the schema, as one does that is
// prepared for a rename.
static bool uses_new_field(struct search *s, const struct plan_source *source,
                           const struct lineage_used *x, const struct plan_node *node)
{
    for (; x != NULL; x = x->next)
        if (x->node == node && type_field(source->schema.type, x->field) != NULL &&
            !had_field(s, source, x->field))
            return true;
    return false;
}

static void note_use(struct search *s, const struct plan_source *source,
                     const struct lineage_used *x)
{
    struct vanished_fields *out = s->out;
    const char *note = arena_printf(
        &out->arena, "%s no longer has the field %.*s, which line %d uses",
        plan_schema_label(&source->schema, &s->scratch), BYTES_FMT(x->field), x->node->line);

    snprintf(out->warning, sizeof out->warning,
             "%s, so the job gets nil for it. Restore the field or change the job", note);
    if (x->use != NULL)
        return;
    if (out->notes == NULL)
        out->notes = arena_zalloc(&out->arena, (size_t)s->plan->n_nodes * sizeof *out->notes);
    out->notes[x->node - s->plan->nodes] = note;
}

static void search_source(struct search *s, const struct plan_node *n)
{
    const struct plan_schema *schema = &n->source.schema;
    bool is_unknown;

    if (schema->subject == NULL || schema->type->kind != TYPE_OBJECT || schema->type->open)
        return;

    const struct lineage_used *all = lineage_used_fields(s->plan, n, &is_unknown, &s->scratch);
    for (const struct lineage_used *x = all; x != NULL; x = x->next)
        if (has_vanished(s, &n->source, x) &&
            (x->use != NULL || !uses_new_field(s, &n->source, all, x->node)))
            note_use(s, &n->source, x);
}

void vanished_fields_find(struct vanished_fields *out, const struct plan *p, const char *data_dir,
                          int runs)
{
    int version = runs > 0 && runs < p->version ? runs : p->version;
    char *path = job_version_path(data_dir, plan_instance(p), version);
    struct search s = {.plan = p, .path = path, .out = out};

    arena_reset(&out->arena);
    out->notes = NULL;
    out->warning[0] = 0;
    for (int i = p->n_nodes - 1; i >= 0; i--) // like the uses, so that the first is noted last
        if (p->nodes[i].kind == NODE_SOURCE)
            search_source(&s, &p->nodes[i]);
    if (out->warning[0] != 0)
        trace_job(TRACE_WARN, plan_instance(p), "%s", out->warning);
    plan_free(s.earlier);
    heap_free(path);
    arena_deinit(&s.scratch);
}
