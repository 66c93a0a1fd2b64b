// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/schema_cache.h"

#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/schema/subject_topic.h"

static_assert(SCHEMA_CACHE_MAX < SCHEMA_PROGRAMS_MAX, "decode-ahead must never evict a program");

static int not_cached(struct err *e)
{
    return err_set(e, LEAT_EAGAIN, "the job has not seen this schema");
}

static bool is_in(const struct catalog_entry *entry, struct bytes context)
{
    return bytes_eq(subject_context(entry->subject), context);
}

// Returns the entry's version in the subject, or 0 if that is unknown.
static int32_t version_in(const struct catalog_entry *entry, const char *subject)
{
    bool is_same =
        entry->subject != NULL && subject != NULL && strcmp(entry->subject, subject) == 0;

    return is_same ? entry->version : 0;
}

static int give(const struct catalog_entry *entry, struct arena *a, struct catalog_entry *out)
{
    *out = *entry;
    out->text = schema_text_copy(&entry->text, a);
    return 0;
}

static int cached_by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                        struct catalog_entry *out, struct err *e)
{
    struct schema_cache *m = container_of(c, struct schema_cache, catalog);

    for (int i = 0, n = atomic_load(&m->n); i < n; i++)
        if (m->all[i].entry.id == id && !m->all[i].is_deleted && is_in(&m->all[i].entry, context))
            return give(&m->all[i].entry, a, out);
    return not_cached(e);
}

static int cached_by_subject(struct catalog *c, const char *subject, int32_t version,
                             struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct schema_cache *m = container_of(c, struct schema_cache, catalog);

    for (int i = 0, n = atomic_load(&m->n); i < n; i++)
        if (version > 0 && version_in(&m->all[i].entry, subject) == version)
            return m->all[i].is_deleted ? err_set(e, LEAT_ENOTFOUND, "the version has been deleted")
                                        : give(&m->all[i].entry, a, out);
    return not_cached(e);
}

static int cached_id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                        struct err *e)
{
    struct schema_cache *m = container_of(c, struct schema_cache, catalog);

    for (int i = 0, n = atomic_load(&m->n); i < n && !uuid_is_zero(guid); i++)
        if (uuid_eq(m->all[i].guid, guid) && is_in(&m->all[i].entry, context)) {
            *id = m->all[i].entry.id;
            return 0;
        }
    return not_cached(e);
}

struct schema_cache *schema_cache_new(void)
{
    static const struct catalog_ops ops = {
        .by_id = cached_by_id, .id_of = cached_id_of, .by_subject = cached_by_subject};
    struct schema_cache *m = heap_zalloc(sizeof *m);

    m->catalog.ops = &ops;
    return m;
}

void schema_cache_free(struct schema_cache *m)
{
    if (m != NULL)
        arena_deinit(&m->arena);
    heap_free(m);
}

static bool is_full(const struct schema_cache *m, int n)
{
    return n == SCHEMA_CACHE_MAX || m->arena.used > SCHEMA_BYTES_MAX;
}

void schema_cache_add(struct schema_cache *m, const struct catalog_entry *entry, struct uuid guid)
{
    int32_t version = version_in(entry, entry->subject);
    int n = atomic_load(&m->n);

    if (is_full(m, n))
        return;
    for (int i = 0; i < n; i++)
        if (m->all[i].entry.id == entry->id &&
            is_in(&m->all[i].entry, subject_context(entry->subject)) &&
            (version == 0 || version_in(&m->all[i].entry, entry->subject) == version) &&
            (uuid_is_zero(guid) || uuid_eq(m->all[i].guid, guid)))
            return;
    m->all[n].entry = (struct catalog_entry){schema_text_copy(&entry->text, &m->arena),
                                             .id = entry->id, .version = entry->version};
    if (entry->subject != NULL)
        m->all[n].entry.subject = arena_strdup(&m->arena, entry->subject);
    m->all[n].guid = guid;
    atomic_store(&m->n, n + 1);
}

void schema_cache_add_missing(struct schema_cache *m, const char *subject, int32_t version,
                              int32_t known)
{
    int n = atomic_load(&m->n);
    bool has_later = known > version;

    for (int i = 0; i < n; i++) {
        int32_t cached = version_in(&m->all[i].entry, subject);

        if (cached == version)
            return;
        has_later = has_later || cached > version;
    }
    if (!has_later || is_full(m, n))
        return;
    m->all[n].entry =
        (struct catalog_entry){.subject = arena_strdup(&m->arena, subject), .version = version};
    m->all[n].is_deleted = true;
    atomic_store(&m->n, n + 1);
}
