// SPDX-License-Identifier: Apache-2.0
//
// Resolves the subjects that a job names to schemas. The first of these sources that has the
// subject wins:
//
//   1. the stored code that the job is loaded from, or that of script_options.earlier
//   2. the registry
//   3. schemas/ in the job file's directory, or next to that directory
//
// The schema becomes part of the job's stored code, so that the job can be rerun unchanged.
//
// A .proto file that the job names is part of the stored code too. Otherwise it is looked up in the
// job file's directory, and then in the two schemas/ directories.
//
// No file is read for stored code, since a client may have chosen its paths.
#include "runtime/plan/schemas/plan_protobuf.h"
#include "runtime/plan/plan_errors.h"
#include "scripts/host/script_host.h"
#include "scripts/local_schema_files.h"
#include "scripts/proto_files.h"

static const struct script_subject *find(const struct script_subject *list, const char *written)
{
    while (list != NULL && strcmp(list->written, written) != 0)
        list = list->next;
    return list;
}

static int look_up(struct script *s, const struct script_options *o, struct plan_schema *schema,
                   int32_t version, struct catalog_entry *out, struct err *e)
{
    struct catalog *c = o->catalog;
    struct err why = {0};
    int rc = c != NULL ? c->ops->by_subject(c, schema->name, version, &s->arena, out, &why)
                       : LEAT_ENOTFOUND;

    if (rc == 0)
        return 0;
    if (o->awaits != NULL)
        *o->awaits = true;
    if (rc != LEAT_ENOTFOUND)
        return err_set(e, rc, "%s", why.text);
    if (s->is_packed)
        return err_set(e, rc, "%s, and no file in schemas/ was sent with the job",
                       c != NULL ? why.text : "there is no registry");
    for (int second = 0; second < 2 && rc == LEAT_ENOTFOUND; second++)
        rc = schema_files_read(script_folder(s, second, "schemas"), schema->name, version,
                               &s->arena, out, e);
    if (rc == 0 && o->awaits != NULL)
        *o->awaits = false;
    if (rc != LEAT_ENOTFOUND)
        return rc;

    const char *stem = schema_files_path("schemas", schema->name, version, "", &s->arena);
    if (c != NULL)
        return err_set(e, rc, "%s, and there is no %s.avsc, .json or .proto", why.text, stem);
    return err_set(e, rc, "there is no %s.avsc, .json or .proto: `leat schema pull %s` fetches it",
                   stem, schema->written);
}

struct resolver {
    struct script *script;
    const struct script_options *options;
    struct plan *plan;
    struct script_subject *earlier;
    const struct script_subject *sent; // those of untrusted code, which stand for schemas/
};

static int bind(struct resolver *x, struct plan_schema *schema, bool is_key, struct err *e)
{
    struct script *s = x->script;
    const struct script_subject *known = find(s->subjects, schema->written);
    int32_t version;

    schema->name = plan_subject_split(schema->written, &x->plan->arena, &version);
    if (known != NULL)
        return plan_subject_bind(x->plan, schema, &known->entry, is_key, e);

    struct script_subject *added = arena_zalloc(&s->arena, sizeof *added), **last = &s->subjects;
    int rc = 0;
    known = find(x->earlier, schema->written);
    if (known != NULL)
        added->entry = known->entry;
    else
        rc = look_up(s, x->options, schema, version, &added->entry, e);
    if (rc == LEAT_ENOTFOUND && (known = find(x->sent, schema->written)) != NULL) {
        added->entry = known->entry;
        rc = 0;
    }
    if (rc != 0)
        return rc;
    added->written = schema->written;
    while (*last != NULL)
        last = &(*last)->next;
    *last = added;
    return plan_subject_bind(x->plan, schema, &added->entry, is_key, e);
}

static int read_proto(struct script *s, const char *name, struct schema_text *out, struct err *e)
{
    const char *roots[] = {script_folder(s, false, ""), script_folder(s, false, "schemas/"),
                           script_folder(s, true, "schemas/")};
    size_t n = strlen(name), suffix = strlen(".proto");

    if (!proto_files_is_inside(name) || n <= suffix || strcmp(name + n - suffix, ".proto") != 0)
        return err_set(e, LEAT_EINVAL,
                       "expected the path of a .proto file without \"..\", relative to the job's "
                       "directory or to schemas/");
    if (s->is_packed)
        return err_set(e, LEAT_ENOTFOUND, "the file was not sent with the job");
    for (size_t i = 0; i < ARRAY_LEN(roots); i++) {
        int rc = proto_files_read(arena_printf(&s->arena, "%s%s", roots[i], name), strlen(roots[i]),
                                  NULL, &s->arena, out, e);

        if (rc != LEAT_ENOTFOUND)
            return rc;
    }
    return err_set(e, LEAT_ENOTFOUND, "there is no %s%s, %s%s or %s%s", roots[0], name, roots[1],
                   name, roots[2], name);
}

static int bind_proto(struct resolver *x, struct plan_schema *schema, bool is_key, struct err *e)
{
    struct script *s = x->script;
    struct script_proto **at = &s->protos;

    while (*at != NULL && strcmp((*at)->written, schema->proto) != 0)
        at = &(*at)->next;
    if (*at == NULL) {
        struct script_proto *added = arena_zalloc(&s->arena, sizeof *added);
        int rc = read_proto(s, schema->proto, &added->entry.text, e);

        if (rc != 0)
            return rc;
        added->written = schema->proto;
        *at = added;
    }
    return plan_subject_bind(x->plan, schema, &(*at)->entry, is_key, e);
}

static void warn_of_condition(const struct plan *p, const struct plan_node *n,
                              const struct plan_schema *schema)
{
    const struct catalog_entry *entry = &schema->subject->entry;
    const char *rule = n->kind == NODE_SOURCE ? entry->read_condition : entry->write_condition;

    if (rule != NULL)
        plan_log(p, CODE("schema-rule-unchecked"), n->line,
                 "in %s: subject %s: " CATALOG_UNCHECKED_RULE ": check it in the job",
                 plan_node_word(n), schema->written, rule);
}

int subjects_find(struct script *s, const struct script_options *o, struct plan *p, struct err *e)
{
    struct resolver x = {.script = s, .options = o, .plan = p};
    struct buf code = BUF_EMPTY;

    if (s->is_untrusted) {
        x.sent = s->subjects;
        s->subjects = NULL;
    }
    if (o->earlier != NULL && p->job != NULL && o->earlier->code(o->earlier, p, &code))
        x.earlier = packed_subjects(buf_bytes(&code), &s->arena);
    buf_deinit(&code);
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        for (int k = 0; k < PLAN_SCHEMAS && plan_node_schema(n, k) != NULL; k++) {
            struct plan_schema *schema = plan_node_schema(n, k);
            struct err why = {0};

            if (plan_protobuf_check(p, n, k, e) != 0)
                return LEAT_ELOAD;
            if (schema->proto != NULL && bind_proto(&x, schema, k == 1, &why) != 0)
                return plan_reject(p, n->line, e, "in %s: proto %s: %s", plan_node_word(n),
                                   schema->proto, why.text);
            if (schema->written != NULL &&
                (bind(&x, schema, k == 1, &why) != 0 ||
                 catalog_check_rules(&schema->subject->entry, n->kind != NODE_SOURCE, &why) != 0) &&
                !(o->outline && why.code == LEAT_ENOTFOUND))
                return plan_reject(p, n->line, e, "in %s: subject %s: %s", plan_node_word(n),
                                   schema->written, why.text);
            if (schema->written != NULL && schema->subject != NULL)
                warn_of_condition(p, n, schema);
        }
    }
    return 0;
}
