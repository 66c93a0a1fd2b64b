// SPDX-License-Identifier: Apache-2.0
//
// The decoder's cache of compiled programs, by schema id. Unreadable writer schemas are cached too,
// with the reason, so that their records cost no more than others.
//
// Without a reader schema, decoded records point into their writer schema, so no cache entry is
// evicted. When the cache is full, a new schema is compiled per record, in the record's arena.
#include "runtime/schema/record_decoder.h"

#include <stdio.h>

#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/list.h"
#include "runtime/base/random.h"
#include "runtime/schema/schema_ops.h"
#include "runtime/schema/key_resolution_check.h"
#include "runtime/schema/protobuf/protobuf.h"

struct writer {
    struct link by_use;
    struct arena arena;
    int32_t id;
    const struct schema_ops *ops;
    enum format format;
    const void *program;
    const struct schema *schema;
    const void *as_written; // a program that decodes keys with the writer schema alone, or NULL
    const char *unreadable; // why the reader cannot read this schema; NULL if it can
};

struct decoder {
    struct catalog *catalog;
    struct decoding how;
    struct hashmap writers; // struct writer by schema id
    struct link by_use;     // LRU list, most recently used at the tail
    struct writer *last;    // the previous record's writer schema, to save a lookup
    struct writer own;      // program of decoder_scan_own, compiled on first use
    const char *last_message;
    char last_error[ERR_TEXT_MAX];
};

struct decoder *decoder_new(struct catalog *c, const struct decoding *how)
{
    struct decoder *d = heap_zalloc(sizeof *d);

    ASSERT(!how->is_key || how->reader != NULL);
    d->catalog = c;
    d->how = *how;
    hashmap_init(&d->writers, random_entropy_u64());
    list_init(&d->by_use);
    return d;
}

static void writer_free(struct writer *w)
{
    arena_deinit(&w->arena);
    heap_free(w);
}

void decoder_free(struct decoder *d)
{
    if (d == NULL)
        return;
    for (struct link *l; (l = list_pop(&d->by_use)) != NULL;)
        writer_free(container_of(l, struct writer, by_use));
    hashmap_deinit(&d->writers);
    arena_deinit(&d->own.arena);
    heap_free(d);
}

static int compile(const struct decoder *d, const struct schema_text *text, struct arena *a,
                   struct writer *w, struct err *e)
{
    const struct schema *reader = d->how.reader, *writer;
    int rc;

    if (reader != NULL && reader->source.kind != text->kind)
        return err_set(e, LEAT_ESCHEMA, "its type is %s, and the reader's is %s",
                       schema_kind_names[text->kind], schema_kind_names[reader->source.kind]);
    rc = schema_parse(text, SCHEMA_AS_STORED, a, &writer, e);
    if (rc != 0)
        return rc;
    w->ops = schema_ops_of(text->kind);
    w->format = schema_format(writer);
    w->schema = writer;
    if (d->how.is_key && text->kind != SCHEMA_PROTOBUF &&
        (text->n_parts > 0 || !bytes_eq(text->text, reader->source.text))) {
        struct decoding *plain = arena_zalloc(a, sizeof *plain);

        plain->types_only = true;
        plain->times = d->how.times;
        rc = w->ops->compile(writer, plain, a, &w->as_written, e);
    }

    struct decoding *how = arena_alloc(a, sizeof *how);
    *how = d->how;
    if (w->id <= how->reader_id) {
        how->copied = (struct schema_names){0};
        how->copies_record = false;
    }
    return rc != 0 ? rc : w->ops->compile(writer, how, a, &w->program, e);
}

// Fails if `read`, a key decoded with the reader schema, lost any part of the key in `payload`.
// The Protobuf decoder checks this itself.
static int check_key(const struct decoder *d, const struct writer *w, struct bytes payload,
                     const struct view *read, struct err *e)
{
    const struct schema *reader = d->how.reader;
    struct view written;
    int rc;

    if (w->as_written == NULL)
        return reader->source.kind != SCHEMA_JSON
                   ? 0
                   : key_resolution_check(reader, &read->root, reader, &read->root, read->arena, e);
    rc = w->ops->scan(w->as_written, payload, read->arena, &written, e);
    return rc != 0 ? rc
                   : key_resolution_check(w->schema, &written.root, reader, &read->root,
                                          read->arena, e);
}

// Compares the defaults of a key's writer schema with those of the subject's earlier versions. A
// conflict goes to `why`, and the result is that of the catalog.
static int compare_defaults(const struct decoder *d, const struct writer *w,
                            const struct catalog_entry *own, struct err *why, struct err *e)
{
    const struct decoding *how = &d->how;
    struct arena a = {0};
    int rc = 0;

    if (w->as_written == NULL || how->subject == NULL ||
        !key_has_exempt_field(w->schema, how->reader))
        return 0;
    bool is_listed =
        own->version > 0 && own->subject != NULL && strcmp(own->subject, how->subject) == 0;
    for (int32_t v = 1; rc == 0 && why->code == 0 && (!is_listed || v < own->version); v++) {
        struct catalog_entry entry = {0};
        const struct schema *earlier;
        struct err failure = {0};

        if (v == how->version)
            continue;
        arena_reset(&a);
        rc = d->catalog->ops->by_subject(d->catalog, how->subject, v, &a, &entry, &failure);
        if (rc == LEAT_ENOTFOUND && (is_listed || v < how->version))
            rc = 0; // the version has been deleted
        else if (rc != 0 && rc != LEAT_ENOTFOUND)
            rc = err_set(e, rc, "%s", failure.text);
        else if (rc == 0 && entry.id == w->id)
            break;
        else if (rc == 0 && schema_parse(&entry.text, SCHEMA_AS_STORED, &a, &earlier, NULL) == 0)
            why->code = key_defaults_check(w->schema, earlier, how->reader, why);
    }
    arena_deinit(&a);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

static int look_up(struct decoder *d, struct arena *a, struct writer *w, struct err *e)
{
    struct catalog_entry entry = {0};
    struct err why = {0};
    int rc = d->catalog->ops->by_id(d->catalog, d->how.context, w->id, a, &entry, e);

    if (rc == LEAT_ENOTFOUND)
        return err_set(e, LEAT_ESCHEMA, "unknown schema id %d", w->id);
    if (rc != 0)
        return rc;
    why.code = compile(d, &entry.text, a, w, &why);
    if (why.code == 0)
        rc = compare_defaults(d, w, &entry, &why, e);
    if (rc != 0 || why.code == 0)
        return rc;
    w->unreadable = entry.subject != NULL
                        ? arena_printf(a, "version %d of %s (id %d) cannot be read: %s",
                                       entry.version, entry.subject, w->id, why.text)
                        : arena_printf(a, "schema id %d cannot be read: %s", w->id, why.text);
    snprintf(d->last_error, sizeof d->last_error, "%s", w->unreadable);
    return 0;
}

static void drop_oldest(struct decoder *d)
{
    struct writer *w = container_of(list_pop(&d->by_use), struct writer, by_use);

    hashmap_remove(&d->writers, bytes_of(&w->id, sizeof w->id));
    writer_free(w);
}

static int add_writer(struct decoder *d, int32_t id, struct writer **out, struct err *e)
{
    struct writer *w = heap_zalloc(sizeof *w);
    int rc;

    w->id = id;
    list_init(&w->by_use);
    arena_init(&w->arena);
    rc = look_up(d, &w->arena, w, e);
    if (rc != 0) {
        writer_free(w);
        return rc;
    }
    if (d->writers.n == SCHEMA_PROGRAMS_MAX)
        drop_oldest(d);
    hashmap_put(&d->writers, bytes_of(&id, sizeof id), w);
    *out = w;
    return 0;
}

static int find_writer(struct decoder *d, int32_t id, struct arena *a, struct writer **out,
                       struct err *e)
{
    struct writer *w = hashmap_get(&d->writers, bytes_of(&id, sizeof id));
    int rc = 0;

    if (w == NULL && d->how.reader == NULL && d->writers.n == SCHEMA_PROGRAMS_MAX) {
        *out = arena_zalloc(a, sizeof **out);
        (*out)->id = id;
        return look_up(d, a, *out, e);
    }
    if (w == NULL)
        rc = add_writer(d, id, &w, e);
    if (rc != 0)
        return rc;
    list_remove(&w->by_use);
    list_push(&d->by_use, &w->by_use);
    *out = d->last = w;
    return 0;
}

static int resolve_guid(struct decoder *d, struct framing *f, struct err *e)
{
    char text[UUID_TEXT_SIZE];
    int rc = d->catalog->ops->id_of(d->catalog, d->how.context, f->guid, &f->id, e);

    if (rc != LEAT_ENOTFOUND)
        return rc;
    uuid_text(f->guid, text);
    return err_set(e, LEAT_ESCHEMA, "unknown schema guid %s", text);
}

static struct bytes with_id_prefix(const struct framing *f, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    framing_put(&b, f->id);
    buf_append_bytes(&b, f->payload);
    return arena_move(a, &b);
}

// Returns the name of the message in a payload that was decoded, or NULL if it is not Protobuf.
static const char *message_name(const struct decoder *d, const struct writer *w,
                                struct bytes payload)
{
    struct message_indexes indexes;

    if (w->format != FORMAT_PROTOBUF)
        return NULL;
    if (d->how.reader != NULL)
        return pb_schema_of(d->how.reader)->message->full_name;
    if (framing_take_indexes(&payload, &indexes, NULL) != 0)
        UNREACHABLE("the indexes were read before");
    return pb_message_at(pb_schema_of(w->schema)->file, indexes.path, indexes.n)->full_name;
}

int decoder_scan(struct decoder *d, struct bytes value, struct bytes header, struct arena *a,
                 struct view *v, struct err *e)
{
    struct writer *w = d->last;
    struct framing f;
    int rc = framing_read(value, header, &f, e);

    ASSERT(!bytes_is_null(value) && !d->how.unframed);
    if (rc == 0 && f.by_guid)
        rc = resolve_guid(d, &f, e);
    if (rc == 0 && (w == NULL || w->id != f.id))
        rc = find_writer(d, f.id, a, &w, e);
    if (rc != 0)
        return rc;
    if (w->unreadable != NULL)
        return err_set(e, LEAT_ESCHEMA, "%s", w->unreadable);
    if (!bytes_is_null(header))
        f.payload = framing_prefixed_payload(&f, w->format == FORMAT_PROTOBUF, a);
    rc = w->ops->scan(w->program, f.payload, a, v, e);
    if (rc == 0 && d->how.is_key)
        rc = check_key(d, w, f.payload, v, e);
    if (rc != 0)
        return err_wrap(e, rc, "schema id %d", f.id);
    v->raw = bytes_is_null(header) ? value : with_id_prefix(&f, a);
    v->format = w->format;
    d->last_message = message_name(d, w, f.payload);
    return 0;
}

int decoder_scan_own(struct decoder *d, struct bytes value, struct arena *a, struct view *v,
                     struct err *e)
{
    const struct schema *reader = d->how.reader;
    const struct schema_ops *ops = schema_ops_of(reader->source.kind);
    struct framing f = {.payload = value};
    int rc = d->how.unframed ? 0 : framing_read(value, BYTES_NULL, &f, e);

    if (rc == 0 && d->own.program == NULL)
        rc = ops->compile(reader, &d->how, &d->own.arena, &d->own.program, e);
    if (rc == 0)
        rc = ops->scan(d->own.program, f.payload, a, v, e);
    if (rc == 0 && d->how.is_key)
        rc = check_key(d, &d->own, f.payload, v, e);
    v->raw = value;
    v->format = d->how.unframed ? FORMAT_PROTOBUF_UNFRAMED : schema_format(reader);
    return rc;
}

const char *decoder_last_message(const struct decoder *d)
{
    return d->last_message;
}

const char *decoder_last_error(const struct decoder *d)
{
    return d->last_error;
}
