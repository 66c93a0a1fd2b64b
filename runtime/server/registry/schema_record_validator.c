// SPDX-License-Identifier: Apache-2.0
//
// The registry is queried once for each schema of a batch, and again for the next batch, so
// registering or deleting a version takes effect at once.
#include "runtime/server/registry/schema_record_validator.h"

#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/schema/protobuf/protobuf.h"
#include "runtime/schema/record_decoder.h"

enum { PASSED_MAX = 8 }; // schema ids remembered as valid within one batch

static const char BY_INDEXES[] = "";

// Validation state for either the keys or the values of the current batch.
struct side {
    const char *name, *header;
    bool checked;
    enum subject_strategy strategy;
    struct framing passed[PASSED_MAX];
    size_t n_passed; // how many schema ids were validated; `passed` holds the latest
    bool by_message; // the last record's subject depended on its message, not only on its id
};

struct validator {
    struct validation_hook base;
    struct catalog *catalog;
    struct registry *own;
    struct decoder *decoder;
    // A cache of Avro record names and JSON titles by schema id. A Protobuf id has BY_INDEXES, and
    // the names of its messages are under the id followed by the message indexes.
    struct hashmap names;
    struct arena name_texts;
    struct arena tmp; // scratch memory, reset after each record
    const char *topic;
    bool decodes;
    struct side sides[2];
};

// --- subjects ---

static int parse_schema(struct validator *v, int32_t id, const struct schema **out, struct err *e)
{
    struct catalog_entry entry = {0};
    int rc = v->catalog->ops->by_id(v->catalog, BYTES_NULL, id, &v->tmp, &entry, e);
    if (rc == LEAT_ENOTFOUND)
        return err_wrap(e, rc, "unknown schema id %d", id);
    return rc != 0 ? rc : schema_parse(&entry.text, SCHEMA_AS_STORED, &v->tmp, out, e);
}

static int keep_name(struct validator *v, int32_t id, struct bytes key, const char **name,
                     struct err *e)
{
    if (*name == NULL || strlen(*name) > SUBJECT_BYTES_MAX)
        return err_set(e, LEAT_ESCHEMA,
                       "schema id %d has no name or title from which the topic's strategy could "
                       "derive a subject",
                       id);
    if (v->names.n == SCHEMA_PROGRAMS_MAX) {
        hashmap_deinit(&v->names);
        hashmap_init(&v->names, random_entropy_u64());
        arena_reset(&v->name_texts);
    }
    if (*name != BY_INDEXES)
        *name = arena_strdup(&v->name_texts, *name);
    hashmap_put(&v->names, key, (void *)*name);
    return 0;
}

static int record_name(struct validator *v, int32_t id, const char **out, struct err *e)
{
    struct bytes key = bytes_of(&id, sizeof id);
    const struct schema *schema;

    *out = hashmap_get(&v->names, key);
    if (*out != NULL)
        return 0;
    int rc = parse_schema(v, id, &schema, e);
    if (rc != 0)
        return rc;
    *out = schema->source.kind == SCHEMA_PROTOBUF ? BY_INDEXES : schema->name;
    return keep_name(v, id, key, out, e);
}

static int message_name(struct validator *v, int32_t id, const struct framing *f, const char **out,
                        struct err *e)
{
    struct bytes payload = framing_prefixed_payload(f, true, &v->tmp);
    uint32_t words[1 + FRAMING_INDEXES_MAX] = {(uint32_t)id};
    struct message_indexes indexes;
    const struct schema *schema;
    int rc = framing_take_indexes(&payload, &indexes, e);

    if (rc != 0)
        return rc;
    memcpy(words + 1, indexes.path, indexes.n * sizeof *words);

    struct bytes key = bytes_of(words, (1 + indexes.n) * sizeof *words);
    *out = hashmap_get(&v->names, key);
    if (*out != NULL || (rc = parse_schema(v, id, &schema, e)) != 0)
        return rc;

    const struct pb_message *m = pb_message_at(pb_schema_of(schema)->file, indexes.path, indexes.n);
    if (m == NULL)
        return err_set(e, LEAT_EDECODE, "its message indexes name no message of schema id %d", id);
    *out = m->full_name;
    return keep_name(v, id, key, out, e);
}

static int subject_of(struct validator *v, struct side *s, const struct framing *f, int32_t id,
                      const char **out, struct err *e)
{
    const char *name = s->name;
    int rc = s->strategy != SUBJECT_OF_TOPIC ? record_name(v, id, &name, e) : 0;

    s->by_message = rc == 0 && name == BY_INDEXES;
    if (s->by_message)
        rc = message_name(v, id, f, &name, e);
    if (rc == 0)
        *out = s->strategy == SUBJECT_OF_RECORD ? name
                                                : arena_printf(&v->tmp, "%s-%s", v->topic, name);
    return rc;
}

// Reports that a schema id is not registered for the subject, and names its real subject if known.
static int not_registered(struct validator *v, const char *subject, int32_t id, struct err *e)
{
    struct catalog_entry entry = {0};
    struct err why = {0};
    int rc = v->catalog->ops->by_id(v->catalog, BYTES_NULL, id, &v->tmp, &entry, &why);
    const char *more = "";

    if (v->catalog->ops->has_id == NULL && registry_check_loaded(v->own, e) != 0)
        return LEAT_ECONNECT;
    if (rc == LEAT_ENOTFOUND)
        more = arena_printf(&v->tmp, ": %s", why.text);
    else if (rc == 0 && (entry.subject == NULL || strcmp(entry.subject, subject) == 0))
        more = ": its version has been deleted";
    else if (rc == 0)
        more = arena_printf(&v->tmp, ", but for %s", entry.subject);
    return err_set(e, LEAT_ESCHEMA, "schema id %d is not registered for the subject %s%s", id,
                   subject, more);
}

static int check_registered(struct validator *v, struct side *s, const struct framing *f,
                            struct err *e)
{
    const struct catalog_ops *ops = v->catalog->ops;
    char guid[UUID_TEXT_SIZE];
    const char *subject;
    int32_t id = f->id;
    int rc = f->by_guid ? ops->id_of(v->catalog, BYTES_NULL, f->guid, &id, e) : 0;

    if (rc == LEAT_ENOTFOUND) {
        uuid_text(f->guid, guid);
        return err_wrap(e, rc, "unknown schema guid %s", guid);
    }
    if (rc == 0)
        rc = subject_of(v, s, f, id, &subject, e);
    if (rc != 0)
        return rc;
    if (ops->has_id != NULL)
        rc = ops->has_id(v->catalog, subject, id, e);
    else if (registry_check_loaded(v->own, e) != 0)
        rc = LEAT_ECONNECT;
    else if (!registry_has_id(v->own, bytes_str(subject), id))
        rc = LEAT_ENOTFOUND;
    return rc == LEAT_ENOTFOUND ? not_registered(v, subject, id, e) : rc;
}

// --- records ---

static bool has_passed(const struct side *s, const struct framing *f)
{
    for (size_t i = 0; i < s->n_passed && i < PASSED_MAX; i++) {
        const struct framing *p = &s->passed[i];

        if (p->by_guid == f->by_guid && (f->by_guid ? uuid_eq(p->guid, f->guid) : p->id == f->id))
            return true;
    }
    return false;
}

static int check_side(struct validator *v, struct side *s, struct bytes data, struct bytes header,
                      struct err *e)
{
    struct framing f;
    struct view view;
    int rc = framing_read(data, header, &f, e);

    if (rc == 0 && !has_passed(s, &f)) {
        rc = check_registered(v, s, &f, e);
        if (rc == 0 && !s->by_message)
            s->passed[s->n_passed++ % PASSED_MAX] = f;
    }
    if (rc == 0 && v->decodes)
        rc = decoder_scan(v->decoder, data, header, &v->tmp, &view, e);
    if (rc == 0 || rc == LEAT_EAGAIN || rc == LEAT_ECONNECT)
        return rc;
    return err_wrap(e, rc, "the topic %s requires a schema, and refuses a %s", v->topic, s->name);
}

static int validator_check(struct validation_hook *in, const struct batch_record *record,
                           struct err *e)
{
    struct validator *v = container_of(in, struct validator, base);
    const struct bytes data[] = {record->key, record->value};
    struct header *headers = NULL;
    int rc = record->n_headers > 0 ? batch_record_headers(record, &v->tmp, &headers, e) : 0;

    for (size_t i = 0; i < ARRAY_LEN(data) && rc == 0; i++) {
        struct side *s = &v->sides[i];

        if (s->checked && !bytes_is_null(data[i]))
            rc = check_side(v, s, data[i],
                            framing_header(headers, (size_t)record->n_headers, s->header), e);
    }
    if (v->tmp.used > 0)
        arena_reset(&v->tmp);
    return rc;
}

static enum subject_strategy strategy_of(int32_t setting)
{
    return (enum subject_strategy)(setting % SUBJECT_STRATEGIES);
}

static void validator_begin(struct validation_hook *in, const char *topic,
                            const struct topic_schemas *rules)
{
    struct validator *v = container_of(in, struct validator, base);

    v->topic = topic;
    v->decodes = rules->decode;
    v->sides[0] = (struct side){"key", FRAMING_KEY_HEADER, rules->key,
                                .strategy = strategy_of(rules->key_strategy)};
    v->sides[1] = (struct side){"value", FRAMING_VALUE_HEADER, rules->value || rules->decode,
                                .strategy = strategy_of(rules->value_strategy)};
}

struct validation_hook *validator_new(struct catalog *catalog, struct registry *own)
{
    struct validator *v = heap_alloc(sizeof *v);

    // With for_display, the decoder accepts numbers that fit the schema but are too large for jobs.
    *v = (struct validator){.base = {validator_begin, validator_check},
                            .catalog = catalog,
                            .own = own,
                            .decoder =
                                decoder_new(catalog, &(struct decoding){.for_display = true})};
    hashmap_init(&v->names, random_entropy_u64());
    return &v->base;
}

void validator_free(struct validation_hook *in)
{
    if (in == NULL)
        return;
    struct validator *v = container_of(in, struct validator, base);
    decoder_free(v->decoder);
    hashmap_deinit(&v->names);
    arena_deinit(&v->name_texts);
    arena_deinit(&v->tmp);
    heap_free(v);
}
