// SPDX-License-Identifier: Apache-2.0
#include "runtime/registry/remote_fetch.h"

#include <stdlib.h>

#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/schema_rules.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/subject_topic.h"

struct fetch {
    struct remote *remote;
    struct arena tmp; // holds the responses
    struct remote_result *out;
    struct err *e;
    const char *context; // the prefix of the context that is searched; "" for the default one
    int error_code;      // the registry's code in the last response
    bool is_list;        // the last response is an array
    // The schema references visited so far, each as "NAME URL-PATH", so that each is fetched once.
    const char *seen[SCHEMA_PARTS_MAX];
    struct schema_part parts[SCHEMA_PARTS_MAX];
    size_t n_seen, n_parts;
};

static int send_request(struct fetch *f, const struct remote_request *q, struct value_object *out)
{
    struct remote_response response;
    int rc = remote_perform(f->remote, q, &f->tmp, &response, f->e);

    f->error_code = response.error_code;
    f->is_list = value_is_array(&response.json);
    *out = rc == 0 ? json_object_of(&response.json, &f->tmp) : (struct value_object){0};
    return rc;
}

static int get(struct fetch *f, const char *path, struct value_object *out)
{
    return send_request(f, &(struct remote_request){.path = path}, out);
}

static int bad_response(struct fetch *f, const char *member)
{
    return err_set(f->e, LEAT_ECONNECT,
                   "a response from %s has no valid %s: is that the URL of a schema registry?",
                   remote_url(f->remote), member);
}

static int get_list(struct fetch *f, const char *path, struct value_object *out)
{
    int rc = get(f, path, out);

    if (rc != 0 || f->is_list)
        return rc;
    out->n = 0;
    return bad_response(f, "list");
}

// Parses an id or version, which must be positive. Returns 0 for anything else.
static int32_t positive_int(const struct value *v)
{
    int64_t n;

    return v->type == VALUE_LAZY && number_parse_int(v->s, &n) == 0 && n > 0 && n <= INT32_MAX
               ? (int32_t)n
               : 0;
}

static int take_positive(struct fetch *f, const struct value_object *o, const char *name,
                         int32_t *out)
{
    *out = positive_int(json_object_find(o, name));
    return *out != 0 ? 0 : bad_response(f, name);
}

static const char *version_path(struct fetch *f, const char *subject, int32_t version)
{
    return arena_printf(&f->tmp, "/subjects/%s/versions/%s", remote_escape(&f->tmp, subject),
                        version == CATALOG_LATEST ? "latest"
                                                  : arena_printf(&f->tmp, "%d", version));
}

static const char *context_of(struct fetch *f, const char *subject)
{
    return arena_printf(&f->out->arena, "%.*s", BYTES_FMT(subject_context(subject)));
}

// Without a subject, the registry takes an id for one of the default context.
static const char *id_path(struct fetch *f, int32_t id, const char *resource)
{
    return arena_printf(&f->tmp, "/schemas/ids/%d%s%s%s", id, resource,
                        f->context[0] != 0 ? "?subject=" : "", remote_escape(&f->tmp, f->context));
}

// --- a schema and its references ---

static int take_references(struct fetch *f, const struct value_object *schema);

static int take_reference(struct fetch *f, const struct value_object *reference)
{
    struct bytes name = json_object_text(reference, "name"), text;
    struct bytes subject = json_object_text(reference, "subject");
    int32_t version = positive_int(json_object_find(reference, "version"));
    struct value_object part;

    if (bytes_is_null(name) || bytes_is_null(subject))
        return bad_response(f, "references");
    // A subject without a prefix is in the context of the schema that refers to it.
    const char *outer = f->context;
    const char *qualified = arena_printf(
        &f->tmp, "%s%.*s", bytes_starts(subject, BYTES_LIT(":.")) ? "" : outer, BYTES_FMT(subject));
    const char *path = version_path(f, qualified, version != 0 ? version : CATALOG_LATEST);
    const char *key = arena_printf(&f->tmp, "%.*s %s", BYTES_FMT(name), path);
    for (size_t i = 0; i < f->n_seen; i++)
        if (strcmp(f->seen[i], key) == 0)
            return 0;
    if (f->n_seen == SCHEMA_PARTS_MAX || f->tmp.used > REGISTRY_ANSWER_BYTES_MAX * 2)
        return err_set(f->e, LEAT_ENOTFOUND,
                       "it refers to more than %d schemas, or to more than %d MiB of them",
                       SCHEMA_PARTS_MAX, REGISTRY_ANSWER_BYTES_MAX >> 20);
    f->seen[f->n_seen++] = key;
    int rc = get(f, version != 0 ? arena_printf(&f->tmp, "%s?deleted=true", path) : path, &part);
    f->context = context_of(f, qualified);
    if (rc == 0)
        rc = take_references(f, &part);
    f->context = outer;
    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? err_wrap(f->e, rc, "its reference %.*s", BYTES_FMT(name))
                                    : rc;
    text = json_object_text(&part, "schema");
    f->parts[f->n_parts++] = (struct schema_part){name, text};
    return bytes_is_null(text) ? bad_response(f, "schema") : 0;
}

static int take_references(struct fetch *f, const struct value_object *schema)
{
    struct value_object list = json_object_of(json_object_find(schema, "references"), &f->tmp);
    int rc = 0;

    for (size_t i = 0; i < list.n && rc == 0; i++) {
        struct value_object reference = json_object_of(&list.values[i], &f->tmp);
        rc = take_reference(f, &reference);
    }
    return rc;
}

static int take_schema(struct fetch *f, const struct value_object *o)
{
    struct bytes type = json_object_text(o, "schemaType");
    struct schema_text t = {.text = json_object_text(o, "schema"), .parts = f->parts};

    if (bytes_is_null(t.text))
        return bad_response(f, "schema");
    while (type.n > 0 && !bytes_eq_str(type, schema_kind_names[t.kind]))
        if (schema_kind_names[++t.kind] == NULL)
            return err_set(f->e, LEAT_ENOTFOUND, "its schema type is not supported");
    schema_rules_find(json_object_find(o, "ruleSet"), &f->out->arena, &f->out->entry);
    int rc = take_references(f, o);
    t.n_parts = f->n_parts;
    if (rc == 0)
        f->out->entry.text = schema_text_copy(&t, &f->out->arena);
    return rc;
}

// --- the calls ---

// Finds a version with this schema id. Searches `subject`, or all subjects if it is NULL.
static int find_use(struct fetch *f, int32_t id, const char *subject)
{
    struct catalog_entry *entry = &f->out->entry;
    struct value_object uses;
    int rc = get_list(f, id_path(f, id, "/versions"), &uses);

    for (size_t i = 0; i < uses.n; i++) {
        struct value_object use = json_object_of(&uses.values[i], &f->tmp);
        struct bytes has = json_object_text(&use, "subject");

        if (has.n == 0 || (subject != NULL && !bytes_eq_str(has, subject)))
            continue;
        entry->subject = (const char *)arena_copy(&f->out->arena, has).p;
        entry->version = positive_int(json_object_find(&use, "version"));
        return 0;
    }
    return rc != 0 ? rc
                   : err_set(f->e, LEAT_ENOTFOUND, "the subject has no version with id %d", id);
}

static int fetch_by_id(struct fetch *f, int32_t id)
{
    struct value_object o;
    int rc = get(f, id_path(f, id, ""), &o);

    f->out->entry.id = id;
    if (rc == 0)
        rc = take_schema(f, &o);
    if (rc == 0)
        (void)find_use(f, id, NULL); // the subject is only for messages: ignore errors
    // Callers derive the schema's context from its subject, so the subject must name that context.
    if (!bytes_eq_str(subject_context(f->out->entry.subject), f->context))
        f->out->entry.subject = f->context[0] != 0 ? f->context : NULL;
    return rc;
}

static int fetch_id_of(struct fetch *f, struct bytes guid)
{
    struct value_object ids;
    size_t n = strlen(f->context);
    int rc = get_list(f, arena_printf(&f->tmp, "/schemas/guids/%.*s/ids", BYTES_FMT(guid)), &ids);

    if (f->error_code == 404) // this registry does not support guids
        return err_set(f->e, LEAT_ENOTFOUND, "the registry at %s does not support guids",
                       remote_url(f->remote));
    for (size_t i = 0; i < ids.n; i++) {
        struct value_object o = json_object_of(&ids.values[i], &f->tmp);
        struct bytes has = json_object_text(&o, "context");

        // The registry's URL may select a context, which then is the only one in the response.
        if (n > 0 ? bytes_eq(has, bytes_of(f->context + 1, n - 2))
                  : ids.n == 1 || bytes_eq_str(has, "."))
            return take_positive(f, &o, "id", &f->out->entry.id);
    }
    return rc != 0 ? rc : err_set(f->e, LEAT_ENOTFOUND, "no schema has this guid");
}

static int compare_versions(const void *a, const void *b)
{
    return (*(const int32_t *)a > *(const int32_t *)b) -
           (*(const int32_t *)a < *(const int32_t *)b);
}

// Returns the schema id of `version` in the previously cached result `before`, or 0.
static int32_t id_before(const struct remote_result *before, int32_t version)
{
    const int32_t *at = before == NULL ? NULL
                                       : bsearch(&version, before->versions, before->entry.n_ids,
                                                 sizeof version, compare_versions);

    return at != NULL ? before->entry.ids[at - before->versions] : 0;
}

// Fetches a version's id. Sets 0 if the version was deleted after it was listed.
static int id_of_version(struct fetch *f, int32_t version, int32_t *id)
{
    const struct catalog_entry *entry = &f->out->entry;
    struct value_object o;

    *id = version == entry->version ? entry->id : 0;
    if (*id != 0)
        return 0;
    arena_reset(&f->tmp);
    int rc = get(f, version_path(f, entry->subject, version), &o);
    return rc == LEAT_ENOTFOUND ? 0 : rc != 0 ? rc : take_positive(f, &o, "id", id);
}

// Fetches the ids of all versions, newest first, at one request each. Once an id matches the
// previous result, the older ones are assumed to be unchanged too.
static int take_ids(struct fetch *f, const struct remote_result *before)
{
    struct catalog_entry *entry = &f->out->entry;
    const char *subject = remote_escape(&f->tmp, entry->subject);
    struct value_object list;
    int rc = get_list(f, arena_printf(&f->tmp, "/subjects/%s/versions", subject), &list);
    int32_t *versions = arena_alloc(&f->out->arena, (list.n + 1) * sizeof *versions);
    int32_t *ids = arena_alloc(&f->out->arena, (list.n + 1) * sizeof *ids);
    bool unchanged = false, listed = false;
    size_t n = 0;

    for (size_t i = 0; i < list.n; i++) {
        versions[n] = positive_int(&list.values[i]);
        listed = listed || versions[n] == entry->version;
        n += versions[n] != 0;
    }
    if (!listed)
        versions[n++] = entry->version;
    qsort(versions, n, sizeof *versions, compare_versions);
    size_t first = n;
    for (size_t i = n; i-- > 0 && rc == 0 && n - first < SCHEMA_PROGRAMS_MAX;) {
        int32_t known = id_before(before, versions[i]), id = known;

        if (!unchanged || known == 0)
            rc = id_of_version(f, versions[i], &id);
        if (id == 0)
            continue;
        unchanged = unchanged || id == known;
        versions[--first] = versions[i];
        ids[first] = id;
    }
    f->out->versions = versions + first;
    entry->ids = ids + first;
    entry->n_ids = n - first;
    return rc;
}

static int fetch_by_subject(struct fetch *f, const struct remote_query *q,
                            const struct remote_result *before)
{
    struct catalog_entry *entry = &f->out->entry;
    struct value_object o;
    int rc = get(f, version_path(f, q->subject, q->number), &o);

    // The registry searches the other contexts for a subject that the default one lacks.
    struct bytes found = json_object_text(&o, "subject");
    entry->subject = bytes_starts(found, BYTES_LIT(":."))
                         ? (const char *)arena_copy(&f->out->arena, found).p
                         : arena_strdup(&f->out->arena, q->subject);
    f->context = context_of(f, entry->subject);
    if (rc == 0)
        rc = take_positive(f, &o, "id", &entry->id);
    if (rc == 0)
        rc = take_positive(f, &o, "version", &entry->version);
    if (rc == 0)
        rc = take_schema(f, &o);
    return rc != 0 ? rc : take_ids(f, before);
}

// Finds the context that has the subjects of `topic` (SUBJECT_ANY_CONTEXT).
static int fetch_topic_context(struct fetch *f, const char *topic)
{
    enum { UNAUTHORIZED = 401, FORBIDDEN = 403 };
    bool is_default = strstr(remote_url(f->remote), "/contexts/") != NULL, several = false;
    struct value_object all = {0};
    const char *found = NULL;
    int rc = is_default ? 0 : get_list(f, "/subjects?subjectPrefix=%3A%2A%3A", &all);
    int status = f->error_code >= 10000 ? f->error_code / 100 : f->error_code;

    if (rc != 0 && status != UNAUTHORIZED && status != FORBIDDEN)
        return rc;
    for (size_t i = 0; i < all.n; i++) {
        struct value *v = &all.values[i];

        if (value_force(v, &f->tmp, NULL) != 0 || v->type != VALUE_TEXT)
            continue;

        const char *subject = (const char *)arena_copy(&f->tmp, v->s).p;
        struct bytes context = subject_context(subject);
        if (!bytes_eq_str(subject_topic(bytes_str(subject + context.n)), topic))
            continue;
        is_default |= context.n == 0;
        several |= found != NULL && !bytes_eq(subject_context(found), context);
        found = subject;
    }
    if (is_default || found == NULL)
        return err_set(f->e, LEAT_ENOTFOUND, "the topic belongs to the default context");
    f->out->entry.subject = several ? NULL : arena_strdup(&f->out->arena, found);
    return 0;
}

// Registers a schema. Tries a lookup first, which works without write permission or when read-only.
static int fetch_register(struct fetch *f, const struct remote_query *q)
{
    const char *path = arena_printf(&f->tmp, "/subjects/%s", remote_escape(&f->tmp, q->subject));
    struct buf body = BUF_EMPTY;
    struct value_object o;

    json_put_open(&body, NULL, '{');
    json_put_bytes(&body, "schema", q->text);
    if (q->number != SCHEMA_AVRO)
        json_put_text(&body, "schemaType", schema_kind_names[q->number]);
    json_put_close(&body, '}');
    struct remote_request request = {"POST", path, buf_bytes(&body)};
    int rc = send_request(f, &request, &o);
    request.path = arena_printf(&f->tmp, "%s/versions", path);
    if (rc == LEAT_ENOTFOUND)
        rc = send_request(f, &request, &o);
    buf_deinit(&body);
    return rc != 0 ? rc : take_positive(f, &o, "id", &f->out->entry.id);
}

static int fetch(struct fetch *f, const struct remote_query *q, const struct remote_result *before)
{
    switch (q->call) {
    case REMOTE_BY_ID:
        return fetch_by_id(f, q->number);
    case REMOTE_ID_OF:
        return fetch_id_of(f, q->text);
    case REMOTE_BY_SUBJECT:
        return bytes_starts(bytes_str(q->subject), BYTES_LIT(SUBJECT_ANY_CONTEXT))
                   ? fetch_topic_context(f, q->subject + strlen(SUBJECT_ANY_CONTEXT))
                   : fetch_by_subject(f, q, before);
    case REMOTE_REGISTER:
        return fetch_register(f, q);
    case REMOTE_HAS_ID:
        return find_use(f, q->number, q->subject);
    }
    UNREACHABLE("unknown catalog call");
}

int remote_fetch(struct remote *r, const struct remote_query *q, const struct remote_result *before,
                 struct remote_result *out, struct err *e)
{
    struct fetch f = {.remote = r, .out = out, .e = e};

    arena_init(&f.tmp);
    f.context = context_of(&f, q->subject);
    int rc = fetch(&f, q, before);
    arena_deinit(&f.tmp);
    // If the registry rejects a subject's name, the subject does not exist.
    if (rc == LEAT_EINVAL || rc == LEAT_ESCHEMA)
        rc = q->call == REMOTE_REGISTER ? LEAT_ESCHEMA : LEAT_ENOTFOUND;
    else if (rc != 0 && rc != LEAT_ENOTFOUND)
        rc = LEAT_ECONNECT;
    if (e != NULL)
        e->code = rc;
    return rc;
}
