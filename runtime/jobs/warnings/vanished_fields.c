// SPDX-License-Identifier: Apache-2.0
//
// The lineage gives the used fields. The earlier code is loaded only if a schema lacks one of them.
#include "runtime/jobs/warnings/vanished_fields.h"

#include "operators/operator_registry.h"
#include "projections/deploy/primary_version_reader.h"
#include "projections/jobfile.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/views/view_row_types.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/job_path.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "scripts/script.h"

struct search {
    const struct plan *plan;
    const char *path;     // the database of the earlier run
    int version;          // the job's version in that run
    struct value stored;  // the list in that database
    struct buf found;     // the new list
    struct plan *earlier; // NULL until it is needed, and if it does not load
    bool has_tried;
    struct arena scratch;
    struct vanished_fields *out;
};

static void load_earlier(struct search *s)
{
    struct buf code = BUF_EMPTY;
    struct provenance file;
    struct err e = {0};

    s->has_tried = true;
    if (primary_file_code(s->path, &code, &e) == 0 && !bytes_eq(buf_bytes(&code), s->plan->code) &&
        provenance_of_file(s->path, &file, &e) == 0) {
        struct script_options o = {.code = buf_bytes(&code),
                                   .editions.fallback = file.edition,
                                   .language = &job_language,
                                   .type_views = view_row_types_find};

        if (script_load(&s->earlier, &o, &e) != 0)
            s->earlier = NULL;
    }
    buf_deinit(&code);
}

static bool has_nested(const struct field_tree *tree, struct bytes name)
{
    for (const struct field_tree *f = tree->fields; f < tree->fields + tree->n_fields; f++)
        if (bytes_eq(f->name, name) || has_nested(f, name))
            return true;
    return false;
}

static bool has_field(const struct plan_schema *schema, const struct lineage_used *x)
{
    const struct field_tree *tree = &schema->subject->schema->tree;

    if (bytes_is_null(x->leaf))
        return type_field(schema->type, x->field) != NULL;
    for (const struct field_tree *f = tree->fields; f < tree->fields + tree->n_fields; f++)
        if (bytes_eq(f->name, x->field))
            return has_nested(f, x->leaf);
    return false;
}

// Returns the earlier code's source with a schema for the same topic, which must have the field
// unless `x` is NULL. Returns NULL if there is none.
static const struct plan_node *earlier_source(struct search *s, const struct plan_source *source,
                                              const struct lineage_used *x)
{
    if (!s->has_tried)
        load_earlier(s);
    for (int i = 0; s->earlier != NULL && i < s->earlier->n_nodes; i++) {
        const struct plan_node *n = &s->earlier->nodes[i];

        if (n->kind == NODE_SOURCE && n->source.schema.subject != NULL &&
            strcmp(n->source.topic, source->topic) == 0 &&
            (x == NULL || has_field(&n->source.schema, x)))
            return n;
    }
    return NULL;
}

static const char *field_name(struct search *s, const struct lineage_used *x)
{
    if (bytes_is_null(x->leaf))
        return arena_printf(&s->scratch, "%.*s", BYTES_FMT(x->field));
    return arena_printf(&s->scratch, "%.*s in %.*s", BYTES_FMT(x->leaf), BYTES_FMT(x->field));
}

static const char *list_key(struct search *s, const struct plan_source *source,
                            const struct lineage_used *x)
{
    return arena_printf(&s->scratch, "%s:%s", source->topic, field_name(s, x));
}

// Returns the last version of the job whose schema had the field, or 0.
static int last_version_with(struct search *s, const struct plan_source *source,
                             const struct lineage_used *x)
{
    if (earlier_source(s, source, x) != NULL)
        return s->version;
    return (int)json_get_int(&s->stored, list_key(s, source, x), 0, &s->scratch);
}

// A nested field does not count if the field that contains it is missing too.
static bool is_missing(struct search *s, const struct plan_source *source,
                       const struct lineage_used *x)
{
    if (!bytes_is_null(x->leaf))
        return type_field(source->schema.type, x->field) != NULL && !has_field(&source->schema, x);
    return !has_field(&source->schema, x) &&
           (x->is_certain || !has_nested(&source->schema.subject->schema->tree, x->field)) &&
           (x->use == NULL || !lineage_has_key(s->plan, x->node, x->use, &s->scratch));
}

// Returns whether the node, or its column, also uses a field that is new in the schema, as one does
// that is prepared for a rename. That is decided only when the field vanishes.
static bool is_prepared(struct search *s, const struct plan_source *source,
                        const struct lineage_used *all, const struct lineage_used *x)
{
    if (earlier_source(s, source, x) == NULL)
        return false;
    for (const struct lineage_used *y = all; y != NULL; y = y->next)
        if (y->node == x->node && (x->use == NULL || y->use == x->use) &&
            has_field(&source->schema, y) && earlier_source(s, source, y) == NULL)
            return true;
    return false;
}

static void note_node(struct search *s, const struct plan_node *n, const char *note)
{
    struct vanished_fields *out = s->out;

    if (out->notes == NULL)
        out->notes = arena_zalloc(&out->arena, (size_t)s->plan->n_nodes * sizeof *out->notes);
    out->notes[n - s->plan->nodes] = note;
}

static void note_use(struct search *s, const struct plan_source *source,
                     const struct lineage_used *x)
{
    struct vanished_fields *out = s->out;
    const char *label = plan_schema_label(&source->schema, &s->scratch);
    const char *note =
        arena_printf(&out->arena, "%s no longer has the field %s, which line %d uses", label,
                     field_name(s, x), x->node->line);
    bool is_column = x->use != NULL && x->use->role == ROLE_COLUMN && bytes_is_null(x->leaf);
    int version = last_version_with(s, source, x);

    if (version > 0) {
        condition_set(&out->warning, CODE("field-missing"), 0,
                      "%s, so the job gets nil for it. Restore the field or change the job", note);
        json_put_int(&s->found, list_key(s, source, x), version);
    }
    if (is_column)
        note = arena_printf(&out->arena, "%s has no field %.*s for the column %.*s", label,
                            BYTES_FMT(x->field), BYTES_FMT(x->use->name));
    // A version that read another topic, or had no schema, may have filled the column too.
    if (version == s->version ||
        (is_column && s->earlier != NULL && earlier_source(s, source, NULL) == NULL))
        note_node(s, x->node, note);
}

static void search_source(struct search *s, const struct plan_node *n)
{
    const struct plan_schema *schema = &n->source.schema;

    if (schema->subject == NULL || schema->type->kind != TYPE_OBJECT || schema->type->open)
        return;

    const struct lineage_used *all = lineage_used_paths(s->plan, n, &s->scratch);
    for (const struct lineage_used *x = all; x != NULL; x = x->next)
        if (is_missing(s, &n->source, x) && !is_prepared(s, &n->source, all, x))
            note_use(s, &n->source, x);
}

void vanished_fields_find(struct vanished_fields *out, const struct plan *p, const char *data_dir,
                          int runs)
{
    int version = runs > 0 && runs < p->version ? runs : p->version;
    char *path = job_version_path(data_dir, plan_instance(p), version);
    struct search s = {.plan = p, .path = path, .version = version, .out = out};
    struct buf stored = BUF_EMPTY;

    arena_reset(&out->arena);
    out->notes = NULL;
    out->to_store = NULL;
    out->warning.kind = NULL;
    primary_file_meta(path, JOBFILE_VANISHED, &stored);
    if (stored.n > 0 &&
        value_decode(FORMAT_JSON, buf_bytes(&stored), &s.scratch, &s.stored, NULL) != 0)
        s.stored = (struct value){0};
    buf_append_byte(&s.found, '{');
    for (int i = p->n_nodes - 1; i >= 0; i--) // like the uses, so that the first is noted last
        if (p->nodes[i].kind == NODE_SOURCE)
            search_source(&s, &p->nodes[i]);
    json_put_close(&s.found, '}');
    if (out->warning.kind != NULL || stored.n > 0)
        out->to_store = arena_strdup(&out->arena, buf_cstr(&s.found));
    plan_free(s.earlier);
    buf_deinit(&s.found);
    buf_deinit(&stored);
    heap_free(path);
    arena_deinit(&s.scratch);
}
