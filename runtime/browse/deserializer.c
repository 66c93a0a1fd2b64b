// SPDX-License-Identifier: Apache-2.0
//
// Binary data without a schema can begin with the magic zero byte too, and each record then seems
// to have a different schema id. So unknown ids are cached as well, and lookups stop after too many
// of them. After a registry fails to respond, it is not queried for a while.
#include "runtime/browse/deserializer.h"

#include <stdio.h>
#include <time.h>

#include "runtime/record/json_text.h"
#include "projections/inspect/job_schema_catalog.h"
#include "runtime/base/clock.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/record_decoder.h"
#include "runtime/schema/json_encoding.h"
#include "runtime/schema/subject_topic.h"

enum {
    // Limit UNKNOWN_MAX (Schemas, count): Unknown schema ids that `leat consume` looks up. Later
    // ids are not looked up, and their records are printed as if they had no schema. Binary data
    // that begins with a zero byte can look like a schema id.
    UNKNOWN_MAX = 200,
    UNKNOWN_MS_MAX = 10000,   // the total time allowed for looking up unknown ids
    LOOKUP_TIMEOUT_MS = 3000, // how long to retry a lookup that returns LEAT_EAGAIN
    PAUSE_MS = 5,
    // Limit BACKOFF_MS (Schemas, ms): Time for which `leat consume` does not query a schema
    // registry that has failed. Meanwhile it prints records as if they had no schema.
    BACKOFF_MS = 30000,
};

struct cache {
    struct catalog_entry entry;
    const struct json_encoding *encoding; // NULL if the schema is unknown or invalid
    const char *error;
};

// How keys or values without a schema id are decoded.
struct unframed {
    struct unframed *next;
    struct bytes topic; // BYTES_NULL: any topic
    bool is_key;
    struct cache cache; // its encoding is NULL if they are not Protobuf
    struct decoder *decoder;
};

struct deserializer {
    struct catalog *catalog;   // where schemas are looked up; may be opened lazily
    struct job_catalog stored; // the fallback to a job's stored schemas, if `job` is set
    const struct fieldplan *fields;
    struct deserializer_hooks *hooks; // NULL unless created by deserializer_new_lazy
    struct decoder *decoder;          // created by the first deserializer_view that needs it
    struct hashmap cache;             // maps a schema id or guid to its struct cache
    struct arena arena;               // holds the cache entries
    bool unpacks_any;
    deserializer_find_proto *find_proto;
    struct unframed *unframed;
    struct arena protos;  // holds the list `unframed`, `wildcard` and `context`
    const char *wildcard; // SUBJECT_ANY_CONTEXT and the topic, until `context` is known; else NULL
    struct bytes context; // the registry context of the ids; BYTES_NULL: the default one
    bool is_ambiguous;    // several contexts have a subject of the topic
    int n_unknown;
    int64_t unknown_ms;
    struct err registry_error; // the last error of the registry
    int64_t backoff_until;     // the registry is not queried before this monotonic ms
    bool has_warned;
};

struct deserializer *deserializer_new(struct catalog *c, const struct fieldplan *fields)
{
    struct deserializer *l = heap_zalloc(sizeof *l);

    l->catalog = c;
    l->fields = fields;
    hashmap_init(&l->cache, random_entropy_u64());
    arena_init(&l->arena);
    return l;
}

struct deserializer *deserializer_new_lazy(struct deserializer_hooks *hooks,
                                           const struct fieldplan *fields)
{
    struct deserializer *l = deserializer_new(NULL, fields);

    l->hooks = hooks;
    return l;
}

struct deserializer *deserializer_for_topic(struct deserializer *l, struct bytes topic)
{
    l->wildcard = arena_printf(&l->protos, SUBJECT_ANY_CONTEXT "%.*s", BYTES_FMT(topic));
    return l;
}

struct deserializer *deserializer_with_job(struct deserializer *l, const char *data_dir,
                                           const char *job, deserializer_find_proto *find)
{
    struct catalog *both = job_catalog_init(&l->stored, l->catalog, data_dir, job);

    l->catalog = l->catalog != NULL ? both : NULL;
    l->find_proto = find;
    return l;
}

void deserializer_free(struct deserializer *l)
{
    if (l == NULL)
        return;
    decoder_free(l->decoder);
    for (struct unframed *u = l->unframed; u != NULL; u = u->next)
        decoder_free(u->decoder);
    arena_deinit(&l->protos);
    if (l->hooks != NULL)
        l->hooks->free(l->hooks);
    hashmap_deinit(&l->cache);
    arena_deinit(&l->arena);
    heap_free(l);
}

// --- Protobuf without a schema id ---

static int add_unframed(struct deserializer *l, struct bytes topic, bool is_key,
                        const struct schema *message, struct err *e)
{
    struct unframed *u = arena_alloc(&l->protos, sizeof *u);
    const struct json_encoding *encoding;

    *u = (struct unframed){l->unframed, topic, is_key, .cache.entry.text.kind = SCHEMA_PROTOBUF};
    l->unframed = u;
    if (message == NULL)
        return 0;
    int rc = json_encoding_of(message, true, &l->protos, &encoding, e);
    if (rc == 0 && l->unpacks_any)
        rc = json_encoding_unpack_any(&encoding, &l->protos, e);
    if (rc != 0)
        return rc;
    u->cache.encoding = encoding;
    u->decoder = decoder_new(NULL, &(struct decoding){.reader = message,
                                                      .fields = l->fields,
                                                      .for_display = true,
                                                      .unframed = true,
                                                      .unpacks_any = l->unpacks_any});
    return 0;
}

void deserializer_unpack_any(struct deserializer *l)
{
    l->unpacks_any = true;
}

int deserializer_use_proto(struct deserializer *l, bool is_key, const struct schema *message,
                           struct err *e)
{
    return add_unframed(l, BYTES_NULL, is_key, message, e);
}

// Returns how to decode the part if it is a message of a .proto file, or NULL. No message begins
// with a zero byte, as the framing does. A job's record may have been replaced by JSON.
static struct unframed *unframed_of(struct deserializer *l, struct deserializer_part part,
                                    struct arena *a)
{
    if (l == NULL || bytes_is_null(part.raw) || !bytes_is_null(part.header) ||
        (part.raw.n > 0 && part.raw.p[0] == 0))
        return NULL;

    struct unframed *u = l->unframed;
    while (u != NULL && (u->is_key != part.is_key ||
                         !(bytes_is_null(u->topic) || bytes_eq(u->topic, part.topic))))
        u = u->next;
    if (u == NULL && l->find_proto != NULL && part.topic.n > 0) {
        (void)add_unframed(
            l, arena_copy(&l->protos, part.topic), part.is_key,
            l->find_proto(l->stored.data_dir, l->stored.job, part.topic, part.is_key, &l->protos),
            NULL);
        u = l->unframed;
    }
    if (u == NULL || u->decoder == NULL)
        return NULL;
    return !bytes_is_null(u->topic) && json_encoding_is_object(part.raw, a) ? NULL : u;
}

// --- schemas ---

static int find_context(struct deserializer *l, struct err *e)
{
    struct catalog_entry entry = {0};
    int rc =
        l->catalog->ops->by_subject(l->catalog, l->wildcard, CATALOG_LATEST, &l->protos, &entry, e);

    if (rc != 0 && rc != LEAT_ENOTFOUND)
        return rc;
    l->wildcard = NULL;
    l->is_ambiguous = rc == 0 && entry.subject == NULL;
    if (rc == 0)
        l->context = subject_context(entry.subject);
    return 0;
}

static int lookup_once(struct deserializer *l, const struct framing *f, struct arena *a,
                       struct catalog_entry *out, struct err *e)
{
    int32_t id = f->id;
    int rc = l->wildcard != NULL ? find_context(l, e) : 0;

    if (rc == 0 && l->is_ambiguous)
        rc = err_set(e, LEAT_ENOTFOUND,
                     "several registry contexts have a subject of the topic: choose one by ending "
                     "the registry's URL with /contexts/.NAME");
    if (rc == 0 && f->by_guid)
        rc = l->catalog->ops->id_of(l->catalog, l->context, f->guid, &id, e);
    if (rc == 0)
        rc = l->catalog->ops->by_id(l->catalog, l->context, id, a, out, e);
    out->id = id;
    return rc;
}

// Opens the schema registry. Returns false if there is no registry and no job database to search.
static bool find_catalog(struct deserializer *l)
{
    struct catalog *registry = l->hooks->open(l->hooks, &l->registry_error);

    if (registry == NULL && l->stored.job == NULL)
        return false;
    l->stored.registry = registry;
    l->catalog = l->stored.job != NULL ? &l->stored.catalog : registry;
    return true;
}

// Looks up a schema. Any error but LEAT_ENOTFOUND means that the registry did not respond.
static int lookup(struct deserializer *l, const struct framing *f, struct catalog_entry *out,
                  struct err *e)
{
    int64_t now = clock_mono_ms(clock_system());
    int rc;

    if (now < l->backoff_until)
        return err_set(e, LEAT_ECONNECT, "%s", l->registry_error.text);
    if (l->catalog == NULL && !find_catalog(l)) {
        rc = LEAT_ECONNECT;
    } else {
        while ((rc = lookup_once(l, f, &l->arena, out, &l->registry_error)) == LEAT_EAGAIN &&
               clock_mono_ms(clock_system()) < now + LOOKUP_TIMEOUT_MS)
            nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000L}, NULL);
    }
    if (rc == 0 || rc == LEAT_ENOTFOUND) {
        l->n_unknown += rc != 0;
        l->unknown_ms += rc != 0 ? clock_mono_ms(clock_system()) - now : 0;
        return rc;
    }
    l->backoff_until = clock_mono_ms(clock_system()) + BACKOFF_MS;
    return err_set(e, LEAT_ECONNECT, "%s", l->registry_error.text);
}

static int load_schema(struct deserializer *l, const struct framing *f, struct cache **out,
                       struct err *e)
{
    struct cache k = {0};
    struct err why = {0};

    if (l->n_unknown == UNKNOWN_MAX || l->unknown_ms > UNKNOWN_MS_MAX)
        return err_set(e, LEAT_ESCHEMA, "%d ids were not registered, so no more are looked up",
                       l->n_unknown);
    if (l->cache.n == SCHEMA_PROGRAMS_MAX) {
        hashmap_deinit(&l->cache);
        hashmap_init(&l->cache, random_entropy_u64());
        arena_reset(&l->arena);
    }
    int rc = lookup(l, f, &k.entry, e);
    if (rc != 0 && rc != LEAT_ENOTFOUND)
        return rc;
    if (rc != 0)
        k.error = f->by_guid
                      ? arena_printf(&l->arena, "unknown schema guid: %s", l->registry_error.text)
                      : arena_printf(&l->arena, "unknown schema id %d: %s", f->id,
                                     l->registry_error.text);
    else if (json_encoding_make(&k.entry.text, &l->arena, &k.encoding, &why) != 0 ||
             (l->unpacks_any && json_encoding_unpack_any(&k.encoding, &l->arena, &why) != 0))
        k = (struct cache){.error =
                               arena_printf(&l->arena, "schema id %d: %s", k.entry.id, why.text)};
    *out = arena_alloc(&l->arena, sizeof k);
    **out = k;
    return 0;
}

// Finds the schema of a key or value. Returns 1 if found, 0 if there is no schema id, or an error.
static int find(struct deserializer *l, struct deserializer_part part, struct framing *f,
                struct cache **out, struct err *e)
{
    if (l == NULL || bytes_is_null(part.raw) ||
        (bytes_is_null(part.header) && (part.raw.n < FRAMING_BYTES || part.raw.p[0] != 0)))
        return 0;
    int rc = framing_read(part.raw, part.header, f, e);
    if (rc != 0 || (!f->by_guid && f->id <= 0))
        return rc;

    struct bytes name =
        f->by_guid ? bytes_of(f->guid.b, sizeof f->guid.b) : bytes_of(&f->id, sizeof f->id);
    *out = hashmap_get(&l->cache, name);
    if (*out == NULL) {
        rc = load_schema(l, f, out, e);
        if (rc != 0)
            return rc;
        (void)hashmap_put(&l->cache, name, *out);
    }
    return (*out)->encoding != NULL ? 1 : err_set(e, LEAT_ESCHEMA, "%s", (*out)->error);
}

// --- records ---

// Returns the decoding error `why`, and reports the first such error through hooks->warn. A key is
// reported only for LEAT_ECONNECT, since plain keys often look as if they had a schema id. A
// job's undecodable records are not reported: each is parked with its own error.
static int failed(struct deserializer *l, struct deserializer_part part, const struct err *why,
                  struct err *e)
{
    bool is_parked_for_it = l->stored.job != NULL && why->code == LEAT_EDECODE;

    if (l->hooks != NULL && !l->has_warned && !is_parked_for_it &&
        (!part.is_key || why->code == LEAT_ECONNECT)) {
        l->has_warned = true;
        l->hooks->warn(l->hooks, part.is_key, why);
    }
    return err_set(e, why->code, "%s", why->text);
}

static struct bytes text_of(struct bytes json, bool is_key, struct arena *a)
{
    struct buf line = BUF_EMPTY;
    struct value v;

    json_compact(json, &line);
    json = arena_move(a, &line);
    if (is_key && value_decode(FORMAT_JSON, json, a, &v, NULL) == 0 &&
        value_force(&v, a, NULL) == 0 && v.type == VALUE_TEXT)
        return v.s;
    return json;
}

int deserializer_read(struct deserializer *l, struct deserializer_part part, struct arena *a,
                      struct decoded_part *out, struct err *e)
{
    struct buf json = BUF_EMPTY;
    struct unframed *u = unframed_of(l, part, a);
    struct cache *k = u != NULL ? &u->cache : NULL;
    struct framing f = {.payload = part.raw};
    struct err why;
    int rc = u != NULL ? 1 : find(l, part, &f, &k, &why);

    *out = (struct decoded_part){0};
    if (rc == 1 && u == NULL)
        f.payload = framing_prefixed_payload(&f, k->entry.text.kind == SCHEMA_PROTOBUF, a);

    const char *message = rc == 1 ? json_encoding_message(k->encoding, f.payload) : NULL;
    if (rc == 1 && json_encoding_show(k->encoding, f.payload, a, &json, &why) != 0)
        rc = u != NULL ? err_wrap(&why, why.code, "message %s", message)
                       : err_wrap(&why, why.code, "schema id %d", k->entry.id);
    if (rc == 1)
        *out = (struct decoded_part){
            .text = text_of(buf_bytes(&json), part.is_key, a),
            .id = k->entry.id,
            .kind = k->entry.text.kind,
            .subject = k->entry.subject != NULL ? arena_strdup(a, k->entry.subject) : NULL,
            .version = k->entry.version,
            .message = message != NULL ? arena_strdup(a, message) : NULL};
    buf_deinit(&json);
    return rc < 0 ? failed(l, part, &why, e) : rc;
}

struct bytes deserializer_text(struct deserializer *l, struct deserializer_part part,
                               struct arena *a)
{
    struct decoded_part x;

    return deserializer_read(l, part, a, &x, NULL) == 1 ? x.text : part.raw;
}

// A value that violates its JSON Schema is read as plain JSON, so that users can search for it.
int deserializer_view(struct deserializer *l, struct deserializer_part part, struct arena *a,
                      struct view *v, struct err *e)
{
    struct unframed *u = unframed_of(l, part, a);
    struct cache *k = NULL;
    struct framing f;
    struct err why;

    if (u != NULL)
        return decoder_scan_own(u->decoder, part.raw, a, v, &why) == 0 ? 1
                                                                       : failed(l, part, &why, e);

    int rc = find(l, part, &f, &k, &why);
    if (rc != 1)
        return rc < 0 ? failed(l, part, &why, e) : 0;
    if (l->decoder == NULL)
        l->decoder = decoder_new(l->catalog, &(struct decoding){.context = l->context,
                                                                .fields = l->fields,
                                                                .types_only = true,
                                                                .unpacks_any = l->unpacks_any,
                                                                .for_display = true});
    if (decoder_scan(l->decoder, part.raw, part.header, a, v, &why) == 0 ||
        (k->entry.text.kind == SCHEMA_JSON &&
         view_scan(v, l->fields, FORMAT_JSON, f.payload, a, &why) == 0))
        return 1;
    return failed(l, part, &why, e);
}

void deserializer_view_key(struct deserializer *l, struct event *ev, struct arena *a)
{
    struct view v;

    if (deserializer_view(l, deserializer_key(ev->key_raw, ev->headers, ev->n_headers), a, &v,
                          NULL) == 1 &&
        value_force(&v.root, a, NULL) == 0)
        ev->key = v.root;
}

void decoded_part_put_schema(const struct decoded_part *x, const char *prefix, struct buf *out)
{
    char name[32];

    if (bytes_is_null(x->text))
        return;
    snprintf(name, sizeof name, "%sschema_id", prefix);
    if (x->id != 0)
        json_put_int(out, name, x->id);
    snprintf(name, sizeof name, "%sschema", prefix);
    json_put_open(out, name, '{');
    json_put_text(out, "type", schema_kind_names[x->kind]);
    if (x->subject != NULL) {
        json_put_text(out, "subject", x->subject);
        json_put_int(out, "version", x->version);
    }
    if (x->message != NULL)
        json_put_text(out, "message", x->message);
    buf_append_byte(out, '}');
}
