// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/job_subjects.h"

#include <stdio.h>

#include "operators/operator_registry.h"
#include "projections/views/view_row_types.h"
#include "projections/jobfile.h"
#include "projections/deploy/primary_version_reader.h"
#include "runtime/base/diagnostic.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/engine/input/job_schemas.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/schema/schema_lookup_blocking.h"
#include "runtime/plan/plan_shard.h"

// --- loading ---

struct last_run {
    struct script_earlier earlier;
    const char *data_dir;
};

static bool last_code(const struct script_earlier *self, const struct plan *p, struct buf *out)
{
    const struct last_run *last = container_of(self, const struct last_run, earlier);

    if (p->is_automatic)
        return running_code_load(last->data_dir, plan_instance(p), out, &(struct err){0}) == 0;
    char *path = job_version_path(last->data_dir, plan_instance(p), p->version);
    int rc = primary_file_code(path, out, &(struct err){0});

    heap_free(path);
    return rc == 0;
}

// Checks that the job, loaded with these options, can resume from its database.
static int try_load(const struct hosted_job *like, const struct script_options *o,
                    const struct job_host *host, struct err *e)
{
    struct hosted_job *j = hosted_job_new_like(like);
    int rc = hosted_job_load(j, o, e);

    if (rc == 0 && !j->plan->is_automatic) { // that one's deployment compares it
        char *path = job_version_path(host->data_dir, plan_instance(j->plan), j->plan->version);
        struct jobfile_options as = {.path = path, .from_now = host->from_now, .drop = host->drop};
        bool used = false;

        rc = jobfile_used(path, &used, e);
        if (rc == 0 && used)
            rc = jobfile_may_open(j->plan, &as, e);
        heap_free(path);
    }
    hosted_job_release(j);
    return rc;
}

// Returns whether the file is to be loaded again once the cluster's registry can be reached.
static bool awaits_registry(const struct hosted_job *j, const struct job_host *host)
{
    return host->defers_schemas && j->state == HOSTED_AWAITS_SUBJECT;
}

static int load_file(struct hosted_job *j, const struct script_options *o,
                     const struct job_host *host, struct err *e)
{
    struct last_run last = {{last_code}, host->data_dir};
    struct script_options as_before = *o;
    struct err why = {0};
    int rc = hosted_job_load(j, o, e);

    as_before.earlier = &last.earlier;
    if (awaits_registry(j, host))
        return rc;
    if (rc == 0 && (!plan_has_ids(j->plan) || try_load(j, o, host, &why) == 0))
        return 0;
    if (try_load(j, &as_before, host, &(struct err){0}) != 0)
        return rc;
    if (rc != 0)
        why = *e;
    hosted_job_unload(j);
    rc = hosted_job_load(j, &as_before, e);
    if (rc == 0)
        warn_job(CODE("not-reloaded"), plan_instance(j->plan),
                 "continuing with the schemas of the last run. With the newest schemas: %s",
                 why.text);
    return rc;
}

// Loads a replicated job whose file has an error, `why`, from the code last submitted from that
// file. The process must still be able to take the job over.
static bool load_submitted(struct hosted_job *j, const struct script_options *o,
                           const char *data_dir, const struct err *why)
{
    struct script_options options = *o;
    struct buf code = BUF_EMPTY;
    bool loaded = submitted_code_find(data_dir, j->file, &code);

    options.code = buf_bytes(&code);
    loaded = loaded && hosted_job_load(j, &options, &(struct err){0}) == 0;
    if (loaded) {
        trace_job(TRACE_ERROR, hosted_job_instance(j), "not reloaded: %s", why->text);
        snprintf(j->note, sizeof j->note, "%s", why->text);
    }
    buf_deinit(&code);
    return loaded;
}

int job_subjects_load(struct hosted_job *j, const struct script_options *o,
                      const struct job_host *host, struct err *e)
{
    int rc = load_file(j, o, host, e);

    if (awaits_registry(j, host))
        return rc;
    return rc != 0 && host->replicates && load_submitted(j, o, host->data_dir, e) ? 0 : rc;
}

bool job_subjects_available(const struct hosted_job *j, const struct script_options *o)
{
    bool awaits = false;
    struct script_options options = {.file = j->file,
                                     .params = o->params,
                                     .language = &job_language,
                                     .type_views = view_row_types_find,
                                     .catalog = o->catalog,
                                     .awaits = &awaits};
    struct plan *p;

    if (script_load(&p, &options, &(struct err){0}) == 0)
        plan_free(p);
    return !awaits;
}

int job_subjects_register(const struct plan *p, struct catalog *c, struct err *e)
{
    struct catalog_blocking blocking;
    struct schemas *s = schemas_new(p, catalog_blocking_init(&blocking, c));
    struct err why = {0};
    int rc = schemas_register(s, &why);

    schemas_free(s);
    return rc == LEAT_ESTOPPED ? err_set(e, LEAT_ELOAD, "%s", why.text) : 0;
}

static int can_be_read(const struct plan *writer, const struct plan *reader, struct err *e)
{
    struct arena a = {0};
    struct findings f = {.arena = &a};
    int rc = 0;

    for (const struct plan_node *n = writer->nodes; n < writer->nodes + writer->n_nodes; n++) {
        for (int k = 0; k < PLAN_SCHEMAS && n->kind == NODE_TO && rc == 0; k++) {
            const struct plan_schema *s = plan_node_schema(n, k);

            if (plan_schema_is_subject(s) && s->subject->entry.id == 0)
                plan_subject_impact(reader, s->name, s->subject->schema, &f);
            for (const struct finding *x = f.first; x != NULL && rc == 0; x = x->next)
                if (x->verdict == FINDING_REFUSED)
                    rc =
                        err_set(e, LEAT_ELOAD, "%s:%d: its schema for %s would break a job: %s: %s",
                                writer->file, n->line, s->name, x->place, x->text);
        }
    }
    arena_deinit(&a);
    return rc;
}

int job_subjects_check_pair(const struct plan *a, const struct plan *b, struct err *e)
{
    int rc = can_be_read(a, b, e);

    return rc != 0 ? rc : can_be_read(b, a, e);
}

// Returns whether the keys (or values) that node `to` publishes will carry a schema id.
static bool publishes_ids(const struct plan *p, const struct plan_node *to, bool key)
{
    const struct plan_node *from = plan_origin(p, to);

    if (plan_node_schema(to, key)->subject != NULL)
        return plan_schema_is_subject(plan_node_schema(to, key));
    if (from->kind != NODE_SOURCE)
        return false;
    if (key)
        return plan_schema_is_subject(&from->source.key_schema) && !to->to.has_key &&
               to->key_names == from->key_names && to->fields == from->fields;
    return format_has_id(from->source.format) && from->source.schema.proto == NULL &&
           !to->to.has_format && to->fields == from->fields;
}

int job_subjects_check_topics(const struct plan *p, struct backend *h, struct err *e)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (int key = 0; key < PLAN_SCHEMAS && n->kind == NODE_TO; key++)
            if (h->ops->requires_ids != NULL && !publishes_ids(p, n, key) &&
                h->ops->requires_ids(h, n->to.topic, key))
                return err_set(
                    e, LEAT_ELOAD,
                    "%s:%d: in to: topic %s accepts only %ss with a schema: add %s = \"%s-%s\"",
                    p->file, n->line, n->to.topic, key ? "key" : "value",
                    key ? "key_schema" : "schema", n->to.topic, key ? "key" : "value");
    return 0;
}

// --- status ---

static void warn_newer(struct catalog *c, const struct plan_schema *s, struct arena *a,
                       struct buf *out)
{
    const struct catalog_entry *own = &s->subject->entry;
    struct catalog_entry newest;

    if (strcmp(s->written, s->name) != 0 ||
        c->ops->by_subject(c, s->name, CATALOG_LATEST, a, &newest, &(struct err){0}) != 0 ||
        newest.version <= own->version)
        return;
    if (own->id != 0) {
        buf_printf(out, "%s has version %d, and the job reads %d; ", s->name, newest.version,
                   own->version);
        return;
    }

    struct buf theirs = BUF_EMPTY, ours = BUF_EMPTY;
    const struct schema *registered;
    if (schema_parse(&newest.text, SCHEMA_AS_STORED, a, &registered, &(struct err){0}) == 0)
        schema_print(registered, SCHEMA_NORMALIZED | SCHEMA_RESOLVED, &theirs);
    schema_print(s->subject->schema, SCHEMA_NORMALIZED | SCHEMA_RESOLVED, &ours);
    if (!bytes_eq(buf_bytes(&theirs), buf_bytes(&ours)))
        buf_printf(out, "%s has version %d, and the job reads the file in schemas/; ", s->name,
                   newest.version);
    buf_deinit(&theirs);
    buf_deinit(&ours);
}

// Returns whether the source's record keys reach a join, an aggregate or a table without rekeying.
static bool uses_source_keys(const struct plan *p, const struct plan_node *source, struct arena *a)
{
    bool *has_them = arena_zalloc(a, (size_t)p->n_nodes * sizeof *has_them);

    has_them[source - p->nodes] = true;
    for (const struct plan_node *n = source + 1; n < p->nodes + p->n_nodes; n++) {
        bool *has = &has_them[n - p->nodes];

        for (int i = 0; i < n->n_inputs && n->kind != NODE_BY; i++)
            *has |= has_them[n->inputs[i].node];
        if (*has &&
            (n->kind == NODE_AGGREGATE || (n->kind == NODE_INTO && source->source.changelog) ||
             (n->n_inputs > 1 && !plan_node_has(n, TRAIT_MERGES))))
            return true;
    }
    return false;
}

static void warn_raw_keys(struct catalog *c, const struct plan *p, const struct plan_node *n,
                          struct arena *a, struct buf *out)
{
    if (n->kind != NODE_SOURCE || !format_has_id(n->source.format) ||
        n->source.key_schema.subject != NULL || !uses_source_keys(p, n, a))
        return;

    const char *name = arena_printf(a, "%s-key", n->source.topic);
    struct catalog_entry entry;
    if (c->ops->by_subject(c, name, CATALOG_LATEST, a, &entry, &(struct err){0}) == 0)
        buf_printf(out,
                   "%sthe keys of %s have a schema, but the job compares them as bytes: add "
                   "key_schema = \"%s\" (%s:%d)",
                   out->n > 0 ? "; " : "", n->source.topic, name, p->file, n->line);
}

// A reload would fail for code from `leat deploy`, or replace it with the server's file.
static void advise_newest(const struct hosted_job *j, struct buf *out)
{
    struct job_roles roles;

    job_roles_read(j->instance->data_dir, plan_instance(j->plan), &roles);
    if (roles.overrides != 0)
        buf_printf(out, "`leat deploy %s` applies the newest", j->plan->file);
    else
        buf_printf(out, "`leat reload %s` applies the newest", j->plan->job);
}

void job_subjects_warnings(struct hosted_job *j, struct buf *out)
{
    const struct plan *p = j->plan;
    size_t start = out->n;
    struct arena a = {0};

    if (j->instance == NULL || j->instance->schemas.registry == NULL)
        return;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (int k = 0; k < PLAN_SCHEMAS && n->kind == NODE_SOURCE; k++)
            if (plan_schema_is_subject(plan_node_schema(n, k)))
                warn_newer(j->instance->schemas.registry, plan_node_schema(n, k), &a, out);
    if (out->n > start)
        advise_newest(j, out);
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        warn_raw_keys(j->instance->schemas.registry, p, n, &a, out);
    arena_deinit(&a);
}
