// SPDX-License-Identifier: Apache-2.0
//
// leat schema import: migrates all schemas from a source registry to the target registry, keeping
// their ids.
//
//   read both ──► compare ──► open the subjects ──► add versions ──► delete ──► set rules and modes
//                    │        (mode IMPORT)         references first  referrers first
//                    ▼
//                 conflicts: nothing is written
//
// The import writes only what differs, so a rerun changes nothing or completes an interrupted run.
//
// An Avro or JSON Schema that leat cannot parse fails the import. Such a Protobuf schema is stored
// as it is: clients can fetch it, but jobs cannot use it, and `leat schema pull` skips it.
#include "runtime/cli/schema/cmd_schema.h"

#include "runtime/cli/schema/registry_dump.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/kafka_client_options.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/base/array.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/base/plural.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/schemas_topic_records.h"

struct import {
    struct remote *remote; // the target registry
    struct registry_dump source, target;
    struct arena *arena;
    struct arena tmp;
    struct image_subject **subjects; // the subjects of the source registry
    struct image_versions ordered;   // the source's schema versions, each after its references
    struct hashmap placed;           // set of the versions in `ordered`, keyed by pointer
    struct buf conflicts;            // the conflicts found, as comma-separated JSON objects
    int64_t n_added, n_deleted, n_rules;
};

static const struct image_version *version_in(const struct registry_dump *h, struct bytes subject,
                                              int32_t number)
{
    return image_version(image_subject(&h->image, subject), number, true);
}

static const struct image_version *same_version_in(const struct registry_dump *h,
                                                   const struct image_version *v)
{
    return version_in(h, bytes_str(v->subject->name), v->number);
}

// Returns whether a schema version is deleted in the source registry but not yet in the target.
static bool is_to_delete(const struct import *m, const struct image_version *v)
{
    const struct image_version *target = same_version_in(&m->target, v);

    return v->deleted && (target == NULL || !target->deleted);
}

// --- comparing ---

static void conflict(struct import *m, const struct image_version *v, const char *why)
{
    json_put_open(&m->conflicts, NULL, '{');
    json_put_text(&m->conflicts, "subject", v->subject->name);
    json_put_int(&m->conflicts, "version", v->number);
    json_put_int(&m->conflicts, "id", v->schema->id);
    json_put_text(&m->conflicts, "conflict", why);
    json_put_close(&m->conflicts, '}');
}

// Compares two schemas by canonical text, since registries format the same schema differently.
static bool is_same_schema(struct import *m, const struct image_schema *a,
                           const struct image_schema *b)
{
    SCOPED(buf_deinit) struct buf text_a = BUF_EMPTY, text_b = BUF_EMPTY;
    const struct schema *parsed_a, *parsed_b;

    if (contents_eq(&a->contents, &b->contents))
        return true;
    if (a->contents.kind != b->contents.kind ||
        !contents_references_eq(&a->contents, &b->contents) ||
        !contents_attachments_eq(&a->contents, &b->contents) ||
        image_parse(&m->source.image, a, &m->tmp, &parsed_a, NULL) != 0 ||
        image_parse(&m->target.image, b, &m->tmp, &parsed_b, NULL) != 0)
        return false;
    schema_print(parsed_a, 0, &text_a);
    schema_print(parsed_b, 0, &text_b);
    bool same = bytes_eq(buf_bytes(&text_a), buf_bytes(&text_b));
    return same;
}

static int check_readable(struct import *m, const struct image_schema *s, struct err *e)
{
    const struct contents *c = &s->contents;
    const struct schema *parsed;
    struct schema_text text;

    if (c->text.n + c->metadata.n + c->rule_set.n > SCHEMA_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "it is larger than %d bytes", SCHEMA_BYTES_MAX);
    if (c->kind == SCHEMA_PROTOBUF)
        return image_text(&m->source.image, c, &m->tmp, &text, e);
    return image_parse(&m->source.image, s, &m->tmp, &parsed, e);
}

static void compare_version(struct import *m, const struct image_version *v)
{
    const struct image_schema *of_id = image_schema(&m->target.image, v->schema->id);
    const struct image_version *target = same_version_in(&m->target, v);
    struct err why = {0};

    arena_reset(&m->tmp);
    if (of_id != NULL && !is_same_schema(m, v->schema, of_id))
        conflict(m, v,
                 arena_printf(&m->tmp, "in the target, this id belongs to another schema: %s@%d",
                              of_id->users.items[0]->subject->name, of_id->users.items[0]->number));
    else if (target != NULL && target->schema != of_id)
        conflict(
            m, v,
            arena_printf(&m->tmp, "in the target, this version has the id %d", target->schema->id));
    else if (target == NULL && check_readable(m, v->schema, &why) != 0)
        conflict(m, v, arena_printf(&m->tmp, "leat cannot read it: %s", why.text));
}

// Reports a conflict if the schema version `live` references a version that the import deletes.
static void check_references(struct import *m, const struct image_version *live)
{
    const struct contents *c = &live->schema->contents;

    for (size_t i = 0; i < c->n_references; i++) {
        const struct image_version *v =
            version_in(&m->source, c->references[i].subject, c->references[i].version);

        if (v != NULL && is_to_delete(m, v))
            conflict(m, v,
                     arena_printf(&m->tmp, "it is deleted in the source, but %s@%d refers to it",
                                  live->subject->name, live->number));
    }
}

// Appends `v` to m->ordered after its references (topological sort). The depth is bounded, since a
// version without a conflict has at most SCHEMA_PARTS_MAX parts.
static void add_in_order(struct import *m, const struct image_version *v)
{
    if (v == NULL || hashmap_put(&m->placed, bytes_of(&v, sizeof(void *)), m) != NULL)
        return;
    const struct contents *c = &v->schema->contents;
    for (size_t i = 0; i < c->n_references; i++)
        add_in_order(m, version_in(&m->source, c->references[i].subject, c->references[i].version));
    ARRAY_PUSH(m->ordered.items, m->ordered.n, m->ordered.cap, (struct image_version *)v);
}

static void compare(struct import *m)
{
    m->subjects = image_subjects(&m->source.image, m->arena);
    for (struct image_subject **s = m->subjects; *s != NULL; s++) {
        for (size_t i = 0; i < (*s)->versions.n; i++) {
            compare_version(m, (*s)->versions.items[i]);
            if (!(*s)->versions.items[i]->deleted)
                check_references(m, (*s)->versions.items[i]);
        }
    }
    for (struct image_subject **s = image_subjects(&m->target.image, m->arena); *s != NULL; s++) {
        for (size_t i = 0; i < (*s)->versions.n; i++) {
            const struct image_version *v = (*s)->versions.items[i];
            if (!v->deleted && same_version_in(&m->source, v) == NULL)
                check_references(m, v);
        }
    }
    for (struct image_subject **s = m->subjects; *s != NULL && m->conflicts.n == 0; s++)
        for (size_t i = 0; i < (*s)->versions.n; i++)
            add_in_order(m, (*s)->versions.items[i]);
}

// --- writing ---

// Sends a write request to the target registry and frees `body`. A NULL subject means global.
static int send_change(struct import *m, struct remote_request q, const char *subject,
                       const char *after, struct buf body, struct err *e)
{
    struct remote_response result;

    q.body = buf_bytes(&body);
    q.path = arena_printf(&m->tmp, "%s%s%s%s", q.path, subject != NULL ? "/" : "",
                          subject != NULL ? remote_escape(&m->tmp, subject) : "", after);
    int rc = remote_perform(m->remote, &q, &m->tmp, &result, e);
    err_wrap(e, rc, "the import is incomplete and can be run again: %s %s", q.method, q.path);
    buf_deinit(&body);
    arena_reset(&m->tmp);
    return rc;
}

// Sets a subject's mode, such as IMPORT, in the target registry. Mode 0 removes the override.
static int set_mode(struct import *m, const char *subject, uint8_t mode, struct err *e)
{
    struct remote_request q = {.method = mode != 0 ? "PUT" : "DELETE", .path = "/mode"};
    struct buf body = BUF_EMPTY;

    if (mode != 0) {
        json_put_open(&body, NULL, '{');
        json_put_text(&body, "mode", rule_value_name(RULE_MODE, mode));
        json_put_close(&body, '}');
    }
    return send_change(m, q, subject, "?force=true", body, e);
}

// Returns the subject's settings, such as compatibility, that the target registry still lacks.
static struct registry_rules new_rules(const struct import *m, const char *subject)
{
    struct registry_rules source = image_rules(&m->source.image, bytes_str(subject));
    struct registry_rules target = image_rules(&m->target.image, bytes_str(subject));

    for (int i = 0; i < RULES; i++)
        if (source.of[i] == target.of[i])
            source.of[i] = 0;
    return source;
}

static int count_rules(struct registry_rules rules)
{
    int n = 0;

    for (int i = 0; i < RULES; i++)
        n += rules.of[i] != 0;
    return n;
}

static int set_config(struct import *m, const char *subject, struct err *e)
{
    struct registry_rules rules = new_rules(m, subject);
    struct buf body = BUF_EMPTY;

    m->n_rules += count_rules(rules);
    rules.of[RULE_MODE] = 0;
    if (count_rules(rules) == 0)
        return 0;
    json_put_open(&body, NULL, '{');
    for (enum registry_rule i = 0; i < RULES; i++)
        records_rule_put(&body, i == RULE_LEVEL ? "compatibility" : records_rule_name(i), i,
                         rules.of[i]);
    json_put_close(&body, '}');
    return send_change(m, (struct remote_request){.method = "PUT", .path = "/config"}, subject, "",
                       body, e);
}

// Returns the subject's mode after the import. Ignores an IMPORT mode left by an interrupted run.
static uint8_t final_mode(const struct import *m, const char *subject)
{
    uint8_t source = image_rules(&m->source.image, bytes_str(subject)).of[RULE_MODE];
    uint8_t target = image_rules(&m->target.image, bytes_str(subject)).of[RULE_MODE];

    return source != 0 ? source : target == MODE_IMPORT && subject != NULL ? 0 : target;
}

static bool subject_changes(const struct import *m, const struct image_subject *s)
{
    for (size_t i = 0; i < s->versions.n; i++)
        if (same_version_in(&m->target, s->versions.items[i]) == NULL ||
            is_to_delete(m, s->versions.items[i]))
            return true;
    return count_rules(new_rules(m, s->name)) > 0 ||
           final_mode(m, s->name) !=
               image_rules(&m->target.image, bytes_str(s->name)).of[RULE_MODE];
}

static int add_version(struct import *m, const struct image_version *v, struct err *e)
{
    struct remote_request q = {.method = "POST", .path = "/subjects"};
    struct buf body = BUF_EMPTY;

    json_put_open(&body, NULL, '{');
    json_put_int(&body, "id", v->schema->id);
    json_put_int(&body, "version", v->number);
    contents_put(&v->schema->contents, &body);
    json_put_close(&body, '}');
    m->n_added++;
    return send_change(m, q, v->subject->name, "/versions", body, e);
}

static int write_versions(struct import *m, struct err *e)
{
    struct remote_request deletion = {.method = "DELETE", .path = "/subjects"};
    struct progress progress;
    int rc = 0;

    progress_start(&progress, progress_bar(), "importing", (int64_t)m->ordered.n);
    for (size_t i = 0; i < m->ordered.n && rc == 0; i++) {
        if (same_version_in(&m->target, m->ordered.items[i]) == NULL)
            rc = add_version(m, m->ordered.items[i], e);
        progress_step(&progress, (int64_t)i + 1, -1);
    }
    for (size_t i = m->ordered.n; i-- > 0 && rc == 0;) {
        const struct image_version *v = m->ordered.items[i];

        if (!is_to_delete(m, v))
            continue;
        m->n_deleted++;
        rc = send_change(m, deletion, v->subject->name,
                         arena_printf(&m->tmp, "/versions/%d", v->number), BUF_EMPTY, e);
    }
    progress_end(&progress);
    return rc;
}

// Writes all missing schemas and settings to the target registry, lifting READONLY meanwhile.
static int write_all(struct import *m, struct err *e)
{
    uint8_t mode = m->target.image.rules.of[RULE_MODE];
    struct image_subject **end = m->subjects;
    int rc = 0;

    for (struct image_subject **s = m->subjects; *s != NULL; s++)
        if (subject_changes(m, *s))
            *end++ = *s;
    if (end == m->subjects && count_rules(new_rules(m, NULL)) == 0)
        return 0;
    if (mode == MODE_READONLY || mode == MODE_READONLY_OVERRIDE)
        rc = set_mode(m, NULL, mode = MODE_READWRITE, e);
    for (struct image_subject **s = m->subjects; s < end && rc == 0; s++)
        rc = set_mode(m, (*s)->name, MODE_IMPORT, e);
    if (rc == 0)
        rc = write_versions(m, e);
    for (struct image_subject **s = m->subjects; s < end && rc == 0; s++) {
        rc = set_config(m, (*s)->name, e);
        if (rc == 0)
            rc = set_mode(m, (*s)->name, final_mode(m, (*s)->name), e);
    }
    if (rc == 0)
        rc = set_config(m, NULL, e);
    return rc != 0 || final_mode(m, NULL) == mode ? rc : set_mode(m, NULL, final_mode(m, NULL), e);
}

// --- the command ---

static int read_topic(const struct args *a, struct import *m, struct err *e)
{
    struct kafka_access cluster = {0};

    if (args_has(a, "--user") || args_has(a, "--password-file") || args_has(a, "--ca"))
        return err_set(e, LEAT_EUSAGE,
                       "--user, --password-file and --ca are for a URL; a cluster takes --client "
                       "and --client-file");
    int rc = client_options(a, "--brokers", m->arena, &cluster, e);
    if (rc == 0 && cluster.brokers == NULL)
        rc = err_set(e, LEAT_EUSAGE, "--topic needs --brokers, the cluster that has _schemas");
    return rc != 0 ? rc : registry_dump_of_topic(&m->source, &cluster, e);
}

static int read_url(const struct args *a, const char *url, struct import *m, struct err *e)
{
    struct remote_access access = {.url = url,
                                   .user = args_get(a, "--user", NULL),
                                   .password_file = args_get(a, "--password-file", NULL),
                                   .ca = args_get(a, "--ca", NULL)};
    struct remote *r;

    if (args_has(a, "--brokers") || args_has(a, "--client") || args_has(a, "--client-file"))
        return err_set(e, LEAT_EUSAGE, "--brokers, --client and --client-file are for --topic");
    int rc = remote_open(&r, &access, e);
    if (rc == 0)
        rc = registry_dump_of_registry(&m->source, r, e);
    remote_close(r);
    return rc;
}

static void put_result(const struct import *m, struct buf *out)
{
    struct registry_rules taken =
        m->conflicts.n == 0 ? m->source.image.rules : (struct registry_rules){0};
    struct registry_rules rules = rules_with_defaults(rules_merge(taken, m->target.image.rules));

    json_put_open(out, NULL, '{');
    json_put_int(out, "versions", (int64_t)m->ordered.n);
    json_put_int(out, "added", m->n_added);
    json_put_int(out, "deleted", m->n_deleted);
    json_put_int(out, "rules", m->n_rules);
    json_put_text(out, "level", rule_value_name(RULE_LEVEL, rules.of[RULE_LEVEL]));
    json_put_text(out, "mode", rule_value_name(RULE_MODE, rules.of[RULE_MODE]));
    json_put_open(out, "conflicts", '[');
    buf_append_bytes(out, buf_bytes(&m->conflicts));
    json_put_close(out, ']');
    json_put_open(out, "left_out", '[');
    buf_append_bytes(out, buf_bytes(&m->source.left_out));
    json_put_close(out, ']');
    json_put_close(out, '}');
}

static void print_result(struct schema_run *s, const struct import *m)
{
    static const char *const columns[] = {"subject", "version", "id", "conflict", NULL};
    struct api_client *q = &s->api;
    struct value result = schema_run_result(s);
    struct value_array left_out = api_client_array(q, &result, "left_out");

    for (size_t i = 0; i < left_out.n; i++)
        terminal_printf(stderr, "skipped: %.*s\n", BYTES_FMT(left_out.items[i].s));
    if (s->refused) {
        json_rows_print(q->args, result, json_get(&result, "conflicts", &q->arena), columns);
        fputs("nothing was imported. Delete the conflicting versions in either registry with `leat "
              "schema delete --permanent`, or import into a new data directory\n",
              stderr);
    } else if (m->n_added + m->n_deleted + m->n_rules == 0) {
        printf("nothing to import: %s%zu %s\n", m->ordered.n == 1 ? "" : "all ", m->ordered.n,
               m->ordered.n == 1 ? "version already exists" : "versions already exist");
    } else {
        printf("imported %lld of %lld version%s, marked %lld as deleted, changed %lld setting%s\n"
               "the registry has the compatibility mode %.*s and the mode %.*s\n",
               (long long)m->n_added, COUNTED(m->ordered.n), (long long)m->n_deleted,
               COUNTED(m->n_rules), BYTES_FMT(json_get_bytes(&result, "level", &q->arena)),
               BYTES_FMT(json_get_bytes(&result, "mode", &q->arena)));
    }
}

int schema_run_import(struct schema_run *s, struct err *e)
{
    struct import m = {.remote = s->endpoint.remote, .arena = &s->api.arena};

    if (args_has(s->args, "--topic") == (s->n_operands == 1))
        return err_set(e, LEAT_EUSAGE, "import needs either a URL, or --topic --brokers HOST:PORT");
    hashmap_init(&m.placed, random_entropy_u64());
    registry_dump_init(&m.source);
    registry_dump_init(&m.target);
    int rc =
        s->n_operands == 1 ? read_url(s->args, s->operands[0], &m, e) : read_topic(s->args, &m, e);
    if (rc == 0)
        rc = registry_dump_of_registry(&m.target, m.remote, e);
    if (rc == 0)
        compare(&m);
    s->refused = m.conflicts.n > 0;
    if (rc == 0 && !s->refused)
        rc = write_all(&m, e);
    if (rc == 0)
        put_result(&m, &s->json);
    if (rc == 0 && !args_has(s->args, "--json"))
        print_result(s, &m);
    registry_dump_deinit(&m.source);
    registry_dump_deinit(&m.target);
    hashmap_deinit(&m.placed);
    heap_free(m.ordered.items);
    buf_deinit(&m.conflicts);
    arena_deinit(&m.tmp);
    return rc;
}
