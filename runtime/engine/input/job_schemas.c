// SPDX-License-Identifier: Apache-2.0
//
// The decoders query the job's catalog through a wrapper, which records each schema for the job
// database, caches guids, and maps the catalog's errors to those of job_schemas.h.
#include "runtime/engine/input/job_schemas.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/engine/dlq/edited_value.h"
#include "runtime/engine/input/schema_cache.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/schemas/plan_protobuf.h"
#include "runtime/record/conform.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/debezium/debezium.h"
#include "runtime/schema/record_decoder.h"
#include "runtime/schema/json_encoding.h"
#include "runtime/schema/message_choice.h"
#include "runtime/schema/subject_topic.h"

// A node's schema state for its values, or for its keys.
struct side {
    struct decoder *decoder;
    struct debezium_reader *debezium;     // reads values and keys with format = "debezium"
    const struct json_encoding *encoding; // converts plain JSON input; created on first use
    int64_t n_altered;                    // see schemas_count_altered; since the last commit
    int32_t id;
    bool settled; // whether `id`, an output's schema id, has been determined
};

struct schemas {
    struct catalog recording;
    struct catalog *catalog;
    const struct plan *plan;
    struct side (*sides)[PLAN_SCHEMAS]; // for each node, its value and key schema
    struct hashmap guids;               // schema ids by guid and context, cast to pointers
    struct buf guid_key;
    struct arena arena; // memory for the schemas in `seen`
    struct store_schema *seen;
    size_t n_seen, cap_seen;
    struct schema_cache *shared; // the schemas shared with other threads, or NULL
    struct arena encodings;
    struct buf encoded;
};

// --- the catalog ---

static int map_catalog_error(int rc, struct err *e)
{
    if (rc == 0 || rc == LEAT_ENOTFOUND)
        return rc;
    rc = rc == LEAT_EAGAIN ? LEAT_EBUSY : LEAT_ECONNECT;
    if (e != NULL)
        e->code = rc;
    return err_wrap(e, rc, "waits for the schema registry");
}

static void remember(struct schemas *s, const struct catalog_entry *entry, struct uuid guid)
{
    struct schema_text *text = arena_alloc(&s->arena, sizeof *text);
    struct store_schema x = {
        .id = entry->id, .guid = guid, .version = entry->version, .text = text};

    *text = schema_text_copy(&entry->text, &s->arena);
    if (entry->subject != NULL)
        x.subject = arena_strdup(&s->arena, entry->subject);
    ARRAY_PUSH(s->seen, s->n_seen, s->cap_seen, x);
    if (s->shared != NULL)
        schema_cache_add(s->shared, entry, guid);
}

static int look_up(struct schemas *s, struct bytes context, int32_t id, struct arena *a,
                   struct catalog_entry *out, struct err *e)
{
    if (s->catalog == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no schema registry is configured");
    return map_catalog_error(s->catalog->ops->by_id(s->catalog, context, id, a, out, e), e);
}

static int recording_by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                           struct catalog_entry *out, struct err *e)
{
    struct schemas *s = container_of(c, struct schemas, recording);
    int rc = look_up(s, context, id, a, out, e);

    out->id = id;
    if (rc == 0)
        remember(s, out, (struct uuid){0});
    return rc;
}

static int recording_id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                           struct err *e)
{
    struct schemas *s = container_of(c, struct schemas, recording);
    struct catalog_entry entry = {0};

    buf_clear(&s->guid_key);
    buf_append(&s->guid_key, guid.b, sizeof guid.b);
    buf_append_bytes(&s->guid_key, context);
    struct bytes key = buf_bytes(&s->guid_key);
    *id = (int32_t)(intptr_t)hashmap_get(&s->guids, key);
    if (*id != 0)
        return 0;
    if (s->catalog == NULL)
        return look_up(s, context, 0, NULL, NULL, e);

    int rc = map_catalog_error(s->catalog->ops->id_of(s->catalog, context, guid, id, e), e);
    if (rc == 0)
        rc = look_up(s, context, *id, &s->arena, &entry, e);
    if (rc != 0)
        return rc;
    entry.id = *id;
    remember(s, &entry, guid);
    hashmap_put(&s->guids, key, (void *)(intptr_t)*id); // NOLINT(performance-no-int-to-ptr)
    return 0;
}

// Returns the subject as the registry names it, which may add a context to the job's name for it.
static const char *registered_name(const struct plan_schema *schema)
{
    return schema->subject->entry.subject != NULL ? schema->subject->entry.subject : schema->name;
}

// Returns the latest version of the subject with which the job reads keys, or 0.
static int32_t key_reader_version(const struct plan *p, const char *subject)
{
    int32_t latest = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_schema *key = n->kind == NODE_SOURCE ? &n->source.key_schema : NULL;

        if (key != NULL && key->subject != NULL && strcmp(registered_name(key), subject) == 0 &&
            key->subject->entry.version > latest)
            latest = key->subject->entry.version;
    }
    return latest;
}

static int recording_by_subject(struct catalog *c, const char *subject, int32_t version,
                                struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct schemas *s = container_of(c, struct schemas, recording);

    if (s->catalog == NULL || s->catalog->ops->by_subject == NULL)
        return err_set(e, LEAT_ENOTFOUND, "no schema registry is configured");

    int rc = s->catalog->ops->by_subject(s->catalog, subject, version, a, out, e);
    if (rc == 0)
        remember(s, out, (struct uuid){0});
    else if (rc == LEAT_ENOTFOUND && s->shared != NULL)
        schema_cache_add_missing(s->shared, subject, version, key_reader_version(s->plan, subject));
    return map_catalog_error(rc, e);
}

// --- setup ---

static void open_source(struct schemas *s, int node)
{
    const struct plan_node *n = &s->plan->nodes[node];

    if (n->source.debezium.on)
        s->sides[node][0].debezium = debezium_reader_new(n->source.debezium.options, &s->recording);
    for (int k = 0; k < PLAN_SCHEMAS; k++) {
        const struct plan_subject *subject = plan_node_schema(n, k)->subject;
        struct decoding how = {.context = subject_context(NULL),
                               .fields = k == 0 ? n->fields : NULL,
                               .types_only = n->source.types_only,
                               .times_as_ms = n->source.times_as_ms,
                               .is_key = k == 1,
                               .unpacks_any = k == 0 && plan_follows(s->plan, RULE_UNPACKED_ANY),
                               .keeps_name = k == 0 && plan_protobuf_reads_name(s->plan),
                               .unframed = plan_node_schema(n, k)->proto != NULL};

        if (n->source.debezium.options != NULL)
            how.times = n->source.debezium.options->times;
        if (subject != NULL) {
            how.reader = subject->schema;
            how.subject = registered_name(plan_node_schema(n, k));
            how.version = subject->entry.version;
            how.context = subject_context(how.subject);
            how.needed = plan_subject_needed(subject);
            how.taken = plan_subject_taken(subject);
            how.copied = plan_subject_copied(subject);
            how.copies_record = subject->uses.copies_record;
            how.reader_id = subject->entry.id;
        }
        if (subject != NULL || (k == 0 && format_has_id(n->source.format)))
            s->sides[node][k].decoder = decoder_new(&s->recording, &how);
    }
}

struct schemas *schemas_new(const struct plan *p, struct catalog *c)
{
    static const struct catalog_ops recording = {
        .by_id = recording_by_id, .id_of = recording_id_of, .by_subject = recording_by_subject};

    if (!plan_has_ids(p))
        return NULL;

    struct schemas *s = heap_alloc(sizeof *s);
    *s = (struct schemas){.recording = {&recording},
                          .catalog = c,
                          .plan = p,
                          .sides = heap_zalloc((size_t)p->n_nodes * sizeof *s->sides)};
    hashmap_init(&s->guids, random_entropy_u64());
    arena_init(&s->arena);
    arena_init(&s->encodings);
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE)
            open_source(s, i);
    return s;
}

void schemas_share(struct schemas *s)
{
    if (s != NULL && s->shared == NULL && s->catalog != NULL)
        s->shared = schema_cache_new();
}

struct schemas *schemas_clone(struct schemas *s)
{
    if (s == NULL)
        return NULL;
    return schemas_new(s->plan, s->shared != NULL ? &s->shared->catalog : NULL);
}

void schemas_free(struct schemas *s)
{
    if (s == NULL)
        return;
    for (int i = 0; i < s->plan->n_nodes; i++)
        for (int k = 0; k < PLAN_SCHEMAS; k++)
            decoder_free(s->sides[i][k].decoder);
    for (int i = 0; i < s->plan->n_nodes; i++)
        debezium_reader_free(s->sides[i][0].debezium);
    schema_cache_free(s->shared);
    hashmap_deinit(&s->guids);
    arena_deinit(&s->arena);
    arena_deinit(&s->encodings);
    buf_deinit(&s->encoded);
    buf_deinit(&s->guid_key);
    heap_free(s->sides);
    heap_free(s->seen);
    heap_free(s);
}

// --- outputs ---

static int register_output(struct schemas *s, const struct plan_node *to,
                           const struct plan_schema *schema, struct side *side, struct err *e)
{
    struct catalog_entry entry = schema->subject->entry;
    int rc = 0;

    side->settled = schema->proto != NULL;
    if (side->settled)
        return 0;
    if (entry.id == 0 && s->catalog != NULL && entry.text.n_parts > 0)
        return err_set(e, LEAT_ESTOPPED,
                       "%s:%d: the schema for %s refers to %.*s, and a job cannot register "
                       "references: register %s with `leat schema register`",
                       s->plan->file, to->line, to->to.topic, BYTES_FMT(entry.text.parts[0].name),
                       schema->name);
    if (entry.id == 0 && s->catalog != NULL)
        rc = s->catalog->ops->register_schema(s->catalog, schema->name, &entry.text, &entry.id, e);
    if (rc == LEAT_ESCHEMA || rc == LEAT_ENOTFOUND) {
        struct err why = *e;

        return err_set(
            e, LEAT_ESTOPPED, "%s:%d: the schema for %s cannot be registered as %s%s: %s",
            s->plan->file, to->line, to->to.topic, schema->name,
            schema->written == NULL ? " (a new field is declared optional, as \"text?\")" : "",
            why.text);
    }
    if (rc != 0)
        return map_catalog_error(rc, e);
    entry.subject = schema->name;
    if (entry.id != 0)
        remember(s, &entry, (struct uuid){0});
    *side = (struct side){.id = entry.id, .settled = true};
    return 0;
}

int schemas_register(struct schemas *s, struct err *e)
{
    int rc = 0;

    for (int i = 0; s != NULL && i < s->plan->n_nodes; i++) {
        const struct plan_node *n = &s->plan->nodes[i];

        for (int k = 0; k < PLAN_SCHEMAS && n->kind == NODE_TO && rc == 0; k++)
            if (plan_node_schema(n, k)->subject != NULL && !s->sides[i][k].settled)
                rc = register_output(s, n, plan_node_schema(n, k), &s->sides[i][k], e);
    }
    return rc;
}

int32_t schemas_output_id(const struct schemas *s, const struct plan_node *to, bool key)
{
    const struct side *side = &s->sides[to - s->plan->nodes][key];

    ASSERT(side->settled);
    return side->id;
}

// --- inputs ---

// Finds the writer schema of the record that an edit replaces, which is the schema that the user
// was shown. Returns LEAT_ENOTFOUND if the record has no such schema, or has the job's own.
static int original_encoding(struct schemas *s, const struct schemas_input *in, int32_t *id,
                             const struct json_encoding **out, struct err *e)
{
    const struct plan_schema *own = plan_node_schema(&s->plan->nodes[in->node], 0);
    const struct catalog_entry *known = &own->subject->entry;
    struct bytes context = subject_context(known->subject != NULL ? known->subject : own->name);
    struct message_choice choice = {0};
    struct catalog_entry entry = {0};
    const struct schema *writer;
    int rc = 0;

    *id = in->edit_of.id;
    if (in->edit_of.by_guid)
        rc = recording_id_of(&s->recording, context, in->edit_of.guid, id, e);
    if (rc == 0)
        rc = *id == 0 || *id == known->id ? LEAT_ENOTFOUND
                                          : look_up(s, context, *id, in->arena, &entry, e);
    if (rc != 0)
        return rc;
    if (entry.text.kind == SCHEMA_PROTOBUF)
        choice.name = own->subject->schema->name;
    if (entry.text.kind != own->subject->schema->source.kind ||
        schema_parse(&entry.text, SCHEMA_AS_STORED, in->arena, &writer, e) != 0 ||
        message_choose(&writer, choice, in->arena, e) != 0 ||
        json_encoding_of(writer, false, in->arena, out, e) != 0)
        return LEAT_ENOTFOUND;
    return 0;
}

// Gives an edit of a Protobuf message the fields that the user was not shown. `own` decodes the
// original unless that has a schema of its own. Fails only while the registry has not responded.
static int keep_unknown_fields(struct schemas *s, const struct schemas_input *in,
                               const struct json_encoding *own, struct value *edit, struct err *e)
{
    const struct plan_schema *schema = plan_node_schema(&s->plan->nodes[in->node], 0);
    const struct json_encoding *shown = own;
    struct bytes payload = in->edit_of.payload;
    struct value original;
    struct err why = {0};
    int32_t id;

    if (payload.n == 0 || schema->subject->schema->source.kind != SCHEMA_PROTOBUF)
        return 0;
    if (schema->proto == NULL) {
        int rc = original_encoding(s, in, &id, &shown, &why);

        if (rc != 0 && rc != LEAT_ENOTFOUND)
            return err_set(e, rc, "%s", why.text);
        if (rc != 0 && id != schema->subject->entry.id)
            return 0;
        payload = framing_prefixed_payload(&in->edit_of, true, in->arena);
    }
    if (!json_encoding_is_object(payload, in->arena) &&
        json_encoding_decode(shown, payload, in->arena, &original, &why) == 0)
        edited_value_restore(edit, &original, s->plan->job, in->arena);
    return 0;
}

// Encodes plain JSON with the job's own schema and decodes the result, to validate and convert it
// like any record. If the schema has no registry id, the record's raw bytes remain the JSON.
static int scan_plain(struct schemas *s, const struct schemas_input *in, int which, struct view *v,
                      struct err *e)
{
    const struct plan_node *n = &s->plan->nodes[in->node];
    const struct plan_subject *subject = plan_node_schema(n, which)->subject;
    bool unframed = plan_node_schema(n, which)->proto != NULL;
    struct side *side = &s->sides[in->node][which];
    struct value json;

    if (subject == NULL)
        return view_scan(v, n->fields, FORMAT_JSON, in->bytes, in->arena, e);

    int rc = value_decode(FORMAT_JSON, in->bytes, in->arena, &json, e);
    if (rc != 0 && which == 1) {
        json = value_of_key(in->bytes);
        rc = 0;
    }
    buf_clear(&s->encoded);
    if (rc == 0 && side->encoding == NULL)
        rc = json_encoding_of(subject->schema, unframed, &s->encodings, &side->encoding, e);
    if (rc == 0 && which == 0)
        rc = keep_unknown_fields(s, in, side->encoding, &json, e);
    if (rc == 0)
        json_encoding_put_prefix(side->encoding, subject->entry.id, &s->encoded);
    if (rc == 0)
        rc = json_encoding_write(side->encoding, &json,
                                 &(struct schema_writing){.arena = in->arena}, &s->encoded, e);
    if (rc == 0)
        rc = decoder_scan_own(side->decoder, arena_copy(in->arena, buf_bytes(&s->encoded)),
                              in->arena, v, e);
    if (rc == 0 && subject->entry.id == 0 && s->catalog != NULL && !unframed) {
        v->raw = in->bytes;
        v->format = FORMAT_JSON;
    }
    return rc;
}

// Encodes an edit with the writer schema of the record that it replaces. That version may have
// fields or enum values that the job's version lacks. Returns as original_encoding does.
static int encode_like_original(struct schemas *s, const struct schemas_input *in, struct err *e)
{
    const struct json_encoding *encoding;
    struct value json;
    int32_t id;
    int rc = original_encoding(s, in, &id, &encoding, e);

    if (rc != 0)
        return rc;
    if (value_decode(FORMAT_JSON, in->bytes, in->arena, &json, e) != 0)
        return LEAT_ENOTFOUND;
    if ((rc = keep_unknown_fields(s, in, encoding, &json, e)) != 0)
        return rc;
    buf_clear(&s->encoded);
    json_encoding_put_prefix(encoding, id, &s->encoded);
    return json_encoding_write(encoding, &json, &(struct schema_writing){.arena = in->arena},
                               &s->encoded, e);
}

// Reads a user's JSON with the job's schema, or else with that of the record that it replaces.
static int scan_edit(struct schemas *s, const struct schemas_input *in, int which, struct view *v,
                     struct err *e)
{
    int rc = scan_plain(s, in, which, v, e);
    struct err why = {0};

    if (rc != LEAT_ESCHEMA || which != 0 || s->catalog == NULL ||
        plan_node_schema(&s->plan->nodes[in->node], 0)->subject == NULL)
        return rc;

    int again = encode_like_original(s, in, &why);
    if (again == LEAT_ENOTFOUND)
        return rc;
    if (again != 0)
        return err_set(e, again, "%s", why.text);
    return decoder_scan(s->sides[in->node][0].decoder,
                        arena_copy(in->arena, buf_bytes(&s->encoded)), BYTES_NULL, in->arena, v, e);
}

// Decodes a message of a .proto file. An edited record or a test's record may be a JSON object.
static int scan_unframed(struct schemas *s, const struct schemas_input *in, int which,
                         struct view *v, struct err *e)
{
    uint8_t first = in->bytes.n > 0 ? in->bytes.p[0] : 1;

    if ((in->by_hand || first == '{') && json_encoding_is_object(in->bytes, in->arena)) {
        if (in->by_hand || s->catalog == NULL)
            return scan_plain(s, in, which, v, e);
        return err_set(e, LEAT_EDECODE,
                       "it is JSON, not Protobuf: send it with leat produce --%sproto",
                       which == 1 ? "key-" : "");
    }
    if (first == 0)
        return err_set(e, LEAT_EDECODE,
                       "it begins with a zero byte, like a record with a schema id: to read such "
                       "records, give `%sschema` instead of `%sproto`",
                       which == 1 ? "key_" : "", which == 1 ? "key_" : "");
    return decoder_scan_own(s->sides[in->node][which].decoder, in->bytes, in->arena, v, e);
}

static int scan(struct schemas *s, const struct schemas_input *in, int which, struct view *v,
                struct err *e)
{
    struct decoder *d = s->sides[in->node][which].decoder;
    bool is_test = s->catalog == NULL, has_id = in->bytes.n > 0 && in->bytes.p[0] == 0;

    if (plan_node_schema(&s->plan->nodes[in->node], which)->proto != NULL)
        return scan_unframed(s, in, which, v, e);
    if ((in->by_hand || is_test) && !has_id && bytes_is_null(in->header))
        return scan_edit(s, in, which, v, e);
    if (is_test && plan_node_schema(&s->plan->nodes[in->node], which)->subject != NULL)
        return decoder_scan_own(d, in->bytes, in->arena, v, e);
    return decoder_scan(d, in->bytes, in->header, in->arena, v, e);
}

// An inline schema is checked after the record has been decoded with its writer's schema.
int schemas_value(struct schemas *s, const struct schemas_input *in, struct view *v, struct err *e)
{
    const struct plan_node *n = &s->plan->nodes[in->node];
    const struct plan_schema *schema = &n->source.schema;
    int rc = scan(s, in, 0, v, e);

    if (rc != 0 || schema->subject != NULL || schema->type == NULL || in->is_lenient)
        return rc;

    struct view read = *v;
    rc = n->source.times_as_ms ? conform_output(schema->type, &read.root, in->arena, e)
                               : conform_value(schema->type, &read.root, in->arena, e);
    view_of(v, n->fields, read.root, in->arena);
    v->raw = read.raw;
    v->format = read.format;
    return rc;
}

int schemas_key_parts(const struct field_tree *o, struct view *v, struct value *key, struct err *e)
{
    struct value_array *parts = arena_alloc(v->arena, sizeof *parts);
    int rc = 0;

    *key = v->root;
    if (o->n_fields == 0 || value_is_nil(&v->root))
        return token_force_key(key, v->arena, e);
    *parts = (struct value_array){o->n_fields,
                                  arena_alloc(v->arena, o->n_fields * sizeof *parts->items)};
    for (size_t i = 0; i < parts->n && rc == 0; i++) {
        rc = view_member_token(v, o->fields[i].name, &parts->items[i], e);
        if (rc == 0)
            rc = token_force_key(&parts->items[i], v->arena, e);
    }
    *key = parts->n > 1 ? (struct value){.type = VALUE_ARRAY, .array = parts} : parts->items[0];
    return rc;
}

int schemas_key(struct schemas *s, const struct schemas_input *in, struct event *ev, struct err *e)
{
    const struct field_tree *o = &s->plan->nodes[in->node].source.key_schema.subject->schema->tree;
    struct view v;
    int rc = scan(s, in, 1, &v, e);

    if (rc == 0) {
        ev->key_raw = v.raw;
        rc = schemas_key_parts(o, &v, &ev->key, e);
    }
    return rc != 0 ? err_wrap(e, rc, "key") : 0;
}

struct debezium_reader *schemas_debezium(struct schemas *s, int node)
{
    return s->sides[node][0].debezium;
}

// --- with the commit ---

void schemas_count_altered(struct schemas *s, int node)
{
    s->sides[node][0].n_altered++;
}

static int write_altered(const struct schemas *s, int node, struct store *store, struct err *e)
{
    struct number_key key = NUMBER(ALTERED, s->plan->nodes[node].source.topic);
    int64_t n = 0;

    int rc = store->ops->number_get(store, key, &n, e);
    return rc < 0 ? rc : store->ops->number_put(store, key, n + s->sides[node][0].n_altered, e);
}

int schemas_write(struct schemas *s, struct store *store, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; s != NULL && i < s->n_seen && rc == 0; i++)
        rc = store->ops->schema_keep(store, &s->seen[i], e);
    for (int i = 0; s != NULL && i < s->plan->n_nodes && rc == 0; i++)
        if (s->sides[i][0].n_altered > 0)
            rc = write_altered(s, i, store, e);
    return rc;
}

static void reset_counts(struct schemas *s)
{
    for (int i = 0; s != NULL && i < s->plan->n_nodes; i++)
        s->sides[i][0].n_altered = 0;
}

void schemas_aborted(struct schemas *s)
{
    reset_counts(s);
}

void schemas_committed(struct schemas *s)
{
    reset_counts(s);
    if (s == NULL || s->n_seen == 0)
        return;
    s->n_seen = 0;
    arena_deinit(&s->arena);
}

const char *schemas_warning(const struct schemas *s)
{
    for (int i = 0; s != NULL && i < s->plan->n_nodes; i++)
        for (int k = 0; k < PLAN_SCHEMAS; k++)
            if (s->sides[i][k].decoder != NULL &&
                decoder_last_error(s->sides[i][k].decoder)[0] != 0)
                return decoder_last_error(s->sides[i][k].decoder);
    return "";
}
