// SPDX-License-Identifier: Apache-2.0
//
// Handlers for the requests that submit a schema: register, look up, and test compatibility.
//
// An already registered schema is found before any check runs. So a producer that registers on
// every start keeps working under any compatibility mode and in read-only mode, and writes nothing.
#include <stdlib.h>

#include "runtime/base/formats.h"
#include "runtime/base/limits.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/handler_context.h"
#include "runtime/registry/readable_references.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/protobuf/pb_evolution.h"

struct submission {
    struct contents contents;
    struct schema_text text;     // the original text and its references
    const struct schema *schema; // NULL for an imported Protobuf schema that leat cannot parse
    struct bytes canonical;
    unsigned style;      // enum schema_style flags that `canonical` was printed with
    int32_t id, version; // given in the request body; 0 if the registry is to assign them
};

// --- parsing the request ---

static bool refuse_schema(struct registry_call *c, const struct err *e)
{
    return call_refuse(c, e->code == LEAT_ETOOBIG ? REGISTRY_TOO_LARGE : REGISTRY_BAD_SCHEMA,
                       "invalid schema: %s", e->text);
}

// Reads an id or version. Clients send 0 or -1 to let the registry assign it.
static bool read_number(struct registry_call *c, const char *name, int32_t *out)
{
    int64_t n = 0;

    if (!value_is_nil(json_object_find(&c->body, name)) &&
        (!json_object_int(&c->body, name, &n) || n > INT32_MAX))
        return call_refuse(c, REGISTRY_BAD_BODY, "%s must be a number up to %d", name, INT32_MAX);
    *out = n > 0 ? (int32_t)n : 0;
    return true;
}

// Checks that each schema reference exists, and replaces version -1 (latest) by its number.
static bool pin_references(struct registry_call *c, struct contents *contents, bool deleted_too)
{
    for (size_t i = 0; i < contents->n_references; i++) {
        struct contents_reference *r = &contents->references[i];
        const struct image_version *v = image_version(image_subject(c->image, r->subject),
                                                      r->version, deleted_too && r->version > 0);
        const struct registry_viewer *viewer = &c->context->viewer;
        bool readable = registry_viewer_sees(viewer, r->subject) ||
                        (i < SCHEMA_PARTS_MAX &&
                         readable_references_reach(c->image, viewer, r->subject, r->version));

        if (v == NULL || !readable)
            return call_refuse(
                c, REGISTRY_BAD_SCHEMA,
                "invalid schema: the reference %.*s: subject %.*s has no version %d%s",
                BYTES_FMT(r->name), BYTES_FMT(r->subject), r->version,
                readable ? "" : " that you may read");
        r->version = v->number;
    }
    return true;
}

static struct bytes printed(const struct schema *s, unsigned style, struct arena *a)
{
    struct buf text = BUF_EMPTY;

    schema_print(s, style, &text);
    return arena_move(a, &text);
}

// Parses the submitted schema. An import keeps its original text, so that its guid is unchanged.
static bool read_submission(struct registry_call *c, bool importing, struct submission *o)
{
    struct contents *contents = &o->contents;
    struct err e;

    if (value_is_nil(json_object_find(&c->body, "schema")))
        return call_refuse(c, REGISTRY_BAD_BODY, "the body has no field \"schema\"");
    if (contents_read(&c->body, c->arena, contents, &e) != 0)
        return refuse_schema(c, &e);
    if (contents->text.n + contents->metadata.n + contents->rule_set.n > SCHEMA_BYTES_MAX)
        return call_refuse(c, REGISTRY_TOO_LARGE, "the schema is larger than %d bytes",
                           SCHEMA_BYTES_MAX);
    if (!pin_references(c, contents, importing || call_flag(c, "deleted")))
        return false;
    if (image_text(c->image, contents, c->arena, &o->text, &e) != 0)
        return refuse_schema(c, &e);
    // An import keeps a Protobuf schema that libprotobuf rejects, since other clients may read it.
    if (schema_parse(&o->text, SCHEMA_AS_STORED, c->arena, &o->schema, &e) != 0)
        return (importing && contents->kind == SCHEMA_PROTOBUF) || refuse_schema(c, &e);
    if (call_flag(c, "normalize") || c->rules.of[RULE_NORMALIZE] == RULE_NORMALIZE_YES)
        o->style = SCHEMA_NORMALIZED;
    o->canonical = printed(o->schema, o->style, c->arena);
    if (importing)
        return true;
    if (o->style == SCHEMA_NORMALIZED && contents->n_references > 0)
        qsort(contents->references, contents->n_references, sizeof *contents->references,
              bytes_sort_cmp);
    contents->text = o->canonical;
    return true;
}

static bool check_as_new(struct registry_call *c, struct submission *o)
{
    struct err e;

    if (o->contents.text.n > SCHEMA_BYTES_MAX)
        return call_refuse(c, REGISTRY_TOO_LARGE,
                           "the schema's canonical text is larger than %d bytes", SCHEMA_BYTES_MAX);
    if (feature_level() < LEVEL_OF(JOB_LANGUAGE) && pb_has_similar_names(o->schema))
        return call_refuse(c, REGISTRY_BAD_SCHEMA,
                           "field names that differ only in case and underscores need feature "
                           "level %d: upgrade all nodes, and run `leat nodes raise`",
                           LEVEL_OF(JOB_LANGUAGE));
    return schema_parse(&o->text, SCHEMA_AS_NEW, c->arena, &o->schema, &e) == 0 ||
           refuse_schema(c, &e);
}

// --- lookup ---

// A serializer's descriptor no longer shows how its .proto file spelled type names and maps.
static bool is_descriptor(const struct submission *o)
{
    return o->contents.kind == SCHEMA_PROTOBUF && pb_schema_of(o->schema)->from_descriptor;
}

// Returns whether a stored schema is equivalent to the submitted schema. They may differ in
// formatting, and the submitted schema may inline types that the stored schema references.
static bool is_equivalent(struct registry_call *c, const struct submission *o,
                          const struct image_schema *s)
{
    bool inlined = o->contents.n_references == 0;
    const struct schema *stored;
    struct arena tmp;

    if (o->schema == NULL || s->contents.kind != o->contents.kind ||
        (!inlined && !contents_references_eq(&s->contents, &o->contents)))
        return false;
    arena_init(&tmp);
    bool same = image_parse(c->image, s, &tmp, &stored, NULL) == 0 &&
                (bytes_eq(o->canonical,
                          printed(stored, o->style | (inlined ? SCHEMA_RESOLVED : 0), &tmp)) ||
                 (is_descriptor(o) && pb_interchangeable(o->schema, stored)));
    arena_deinit(&tmp);
    return same;
}

static void fill_omitted(struct contents *contents, const struct contents *from)
{
    if (bytes_is_null(contents->metadata))
        contents->metadata = from->metadata;
    if (bytes_is_null(contents->rule_set))
        contents->rule_set = from->rule_set;
}

// Returns whether the metadata and rule set that a request gives, if any, equal the stored ones.
static bool attachments_match(const struct contents *submitted, const struct contents *stored)
{
    struct contents filled = *submitted;

    fill_omitted(&filled, stored);
    return contents_attachments_eq(&filled, stored);
}

// Finds the newest version with the submitted schema: first by equal text, then by parsing each.
static const struct image_version *find_version(struct registry_call *c, const struct submission *o,
                                                bool deleted_too)
{
    for (int parse = 0; parse <= 1 && c->known != NULL; parse++) {
        for (size_t i = c->known->versions.n; i-- > 0;) {
            const struct image_version *v = c->known->versions.items[i];
            const struct contents *stored = &v->schema->contents;

            if ((v->deleted && !deleted_too) || (o->version != 0 && o->version != v->number) ||
                !attachments_match(&o->contents, stored))
                continue;
            if (parse ? is_equivalent(c, o, v->schema)
                      : stored->kind == o->contents.kind &&
                            bytes_eq(stored->text, o->contents.text) &&
                            contents_references_eq(stored, &o->contents))
                return v;
        }
    }
    return NULL;
}

static struct bytes around(struct bytes text, size_t at)
{
    enum { BEFORE = 30, AFTER = 50 };
    size_t from = bytes_utf8_prefix(bytes_of(text.p, at > BEFORE ? at - BEFORE : 0));
    size_t to = bytes_utf8_prefix(bytes_of(text.p, text.n < at + AFTER ? text.n : at + AFTER));

    return bytes_of(text.p + from, to - from);
}

// Responds "schema not found", and shows where the schema first differs from the latest version.
// This helps users whose producer generates its schema from code, so that they never see it.
static void refuse_missing(struct registry_call *c, const struct submission *o)
{
    const struct image_version *v = image_version(c->known, IMAGE_LATEST, false);
    struct bytes ours = o->canonical, theirs = ours;
    const struct schema *stored;
    size_t at = 0;

    if (v != NULL && image_parse(c->image, v->schema, c->arena, &stored, NULL) == 0)
        theirs = printed(stored, o->style | (o->contents.n_references == 0 ? SCHEMA_RESOLVED : 0),
                         c->arena);
    while (at < ours.n && at < theirs.n && ours.p[at] == theirs.p[at])
        at++;
    if (v == NULL || bytes_eq(ours, theirs))
        call_refuse(c, REGISTRY_NO_SCHEMA, "schema not found in subject %s", c->subject.p);
    else
        call_refuse(c, REGISTRY_NO_SCHEMA,
                    "schema not found in subject %s: it has `%.*s` where version %d has `%.*s`",
                    c->subject.p, BYTES_FMT(around(ours, at)), v->number,
                    BYTES_FMT(around(theirs, at)));
}

void register_api_find(struct registry_call *c)
{
    bool deleted = call_flag(c, "deleted");
    struct submission o = {0};

    if (!value_is_nil(json_object_find(&c->body, "schema")) && !call_has_versions(c, deleted))
        return;
    if (!read_submission(c, false, &o))
        return;

    const struct image_version *v = find_version(c, &o, deleted);
    if (v != NULL)
        call_put_version(c, v);
    else
        refuse_missing(c, &o);
}

// --- registration ---

// Writes the response to a registration. It includes the data contract rules, which clients run.
static void respond_entry(struct registry_call *c, const struct image_entry *entry)
{
    json_put_open(&c->out, NULL, '{');
    json_put_int(&c->out, "id", entry->id);
    json_put_int(&c->out, "version", entry->version);
    call_put_guid(c, entry->guid);
    if (entry->contents.metadata.n > 0 || entry->contents.rule_set.n > 0)
        contents_put(&entry->contents, &c->out);
    if (c->decision->reply.findings.n[FINDING_REPORTED] > 0)
        compatibility_put(c);
    json_put_close(&c->out, '}');
}

static void respond_version(struct registry_call *c, const struct image_version *v)
{
    respond_entry(c, &(struct image_entry){.version = v->number,
                                           .id = v->schema->id,
                                           .guid = v->schema->guid,
                                           .contents = v->schema->contents});
}

// Returns the subject's next version number, or 0 if they are exhausted.
static int32_t next_version(const struct registry_call *c)
{
    const struct image_version *last = image_version(c->known, IMAGE_LATEST, true);

    return last == NULL ? 1 : last->number < INT32_MAX ? last->number + 1 : 0;
}

// Returns the id for a new schema, or 0 if they are exhausted. Logs a gap that it skips.
static int32_t assign_id(struct registry_call *c)
{
    const struct id_gap *gap = c->context->gap;
    bool skips = gap != NULL && gap->recovered_ms != 0 && gap->recovered_ms != c->image->gap_ms;
    int64_t id = (int64_t)c->image->highest_id + 1 + (skips ? gap->size : 0);

    if (id > INT32_MAX)
        return 0;
    if (skips)
        records_put_gap(&c->decision->records, gap->recovered_ms, (int32_t)id - 1);
    return (int32_t)id;
}

// Writes the submitted schema as a version. `s` is the existing schema, or NULL for a new one.
static void write_version(struct registry_call *c, const struct submission *o,
                          const struct image_schema *s)
{
    struct image_entry entry = {.subject = c->subject,
                                .version = o->version != 0 ? o->version : next_version(c),
                                .id = s != NULL ? s->id : o->id,
                                .guid = s != NULL ? s->guid : contents_guid(&o->contents),
                                .contents = s != NULL ? s->contents : o->contents};

    if (entry.id == 0 && entry.version != 0)
        entry.id = assign_id(c);
    if (entry.id == 0 || entry.version == 0) {
        call_refuse(c, REGISTRY_NOT_PERMITTED, "the highest possible %s is already assigned",
                    entry.version == 0 ? "version" : "id");
        return;
    }
    respond_entry(c, &entry);
    records_put_version(&c->decision->records, &entry);
}

// Imports a schema with its id. An import never redefines an existing id or version.
static void import(struct registry_call *c, const struct submission *o)
{
    const struct image_schema *s = image_schema(c->image, o->id);
    const struct image_version *v = image_version(c->known, o->version, true);
    const struct uuid *deleted = image_deleted_guid(c->image, o->id);

    if (s != NULL && !contents_eq(&s->contents, &o->contents) &&
        !(contents_attachments_eq(&s->contents, &o->contents) && is_equivalent(c, o, s))) {
        const char *owner = s->users.items[0]->subject->name;
        bool shown = call_sees(c, owner);

        call_refuse(c, REGISTRY_NOT_PERMITTED, "the id %d belongs to another schema%s%s", o->id,
                    shown ? ", in subject " : "", shown ? owner : "");
        return;
    }
    if (v != NULL && v->schema != s) {
        call_refuse(c,
                    contents_eq(&v->schema->contents, &o->contents) ? REGISTRY_OTHER_ID
                                                                    : REGISTRY_NOT_PERMITTED,
                    "version %d of subject %s has the id %d; to replace it, delete it permanently",
                    v->number, c->subject.p, v->schema->id);
        return;
    }
    for (size_t i = 0; s != NULL && o->version == 0 && i < s->users.n; i++)
        if (s->users.items[i]->subject == c->known && !s->users.items[i]->deleted)
            v = s->users.items[i];
    if (deleted != NULL && !uuid_eq(*deleted, contents_guid(&o->contents)))
        c->decision->redefined = o->id;
    if (v != NULL && !v->deleted)
        respond_version(c, v);
    else if (call_may_add(c, contents_bytes(&o->contents)))
        write_version(c, o, s);
}

static bool mode_allows(struct registry_call *c, const struct submission *o)
{
    if (!call_may_change(c))
        return false;
    if (c->rules.of[RULE_MODE] == MODE_IMPORT)
        return call_refuse(c, REGISTRY_NOT_PERMITTED,
                           "the mode is IMPORT, so a new schema must specify its id");
    if (o->id != 0)
        return call_refuse(c, REGISTRY_NOT_PERMITTED,
                           "a new schema may specify its id only in IMPORT mode");
    if (o->version != 0 && o->version != next_version(c))
        return call_refuse(c, REGISTRY_BAD_SCHEMA, "the next version of subject %s is %d, not %d",
                           c->subject.p, next_version(c), o->version);
    return true;
}

static void add_new(struct registry_call *c, struct submission *o)
{
    const struct image_version *latest = image_version(c->known, IMAGE_LATEST, false);

    if (latest != NULL) // inherit metadata and rules: losing a rule could disable encryption
        fill_omitted(&o->contents, &latest->schema->contents);
    if (!mode_allows(c, o) || !check_as_new(c, o) || !call_may_add(c, contents_bytes(&o->contents)))
        return;
    c->decision->registers = true;
    c->decision->forced = call_flag(c, "force");
    if (!c->decision->forced && !compatibility_check(c, o->schema, NULL))
        return;
    if (findings_refuse(&c->decision->reply.findings)) {
        compatibility_refuse(c);
        return;
    }
    const struct image_schema *s = image_by_guid(c->image, contents_guid(&o->contents));
    while (s != NULL && !contents_eq(&s->contents, &o->contents))
        s = s->next_of_guid;
    write_version(c, o, s);
}

void register_api_add(struct registry_call *c)
{
    struct submission o = {0};

    if (!call_may_add(c, 0) || !read_number(c, "id", &o.id) ||
        !read_number(c, "version", &o.version))
        return;

    bool importing = o.id != 0 && c->rules.of[RULE_MODE] == MODE_IMPORT;
    // All subjects share the ids, and importing the highest one would stop every registration.
    if (importing && c->context->viewer.may_not_import) {
        call_refuse(c, REGISTRY_FORBIDDEN,
                    "importing a schema with its id requires Alter on the cluster, or a token "
                    "with the scope admin");
        return;
    }
    if (!read_submission(c, importing, &o))
        return;
    if (importing) {
        import(c, &o);
        return;
    }
    const struct image_version *v = find_version(c, &o, false);
    if (v != NULL && (o.id == 0 || o.id == v->schema->id))
        respond_version(c, v);
    else
        add_new(c, &o);
}

void register_api_test(struct registry_call *c)
{
    const struct image_version *only = NULL;
    int32_t number = IMAGE_LATEST;
    struct submission o = {0};

    if (!bytes_is_null(c->which)) {
        if (!call_version_number(c, &number))
            return;
        only = image_version(c->known, number, false);
    }
    if (only == NULL && number != IMAGE_LATEST) {
        call_refuse(c, REGISTRY_NO_VERSION, "version %d of subject %s not found", number,
                    c->subject.p);
        return;
    }
    c->decision->verbose = call_flag(c, "verbose");
    if (!read_submission(c, false, &o) || !check_as_new(c, &o) ||
        !compatibility_check(c, o.schema, only))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_bool(&c->out, "is_compatible", !findings_refuse(&c->decision->reply.findings));
    if (c->decision->verbose)
        compatibility_put(c);
    json_put_close(&c->out, '}');
}
