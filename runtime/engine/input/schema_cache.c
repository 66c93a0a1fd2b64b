// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/schema_cache.h"

#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/schema/subject_topic.h"

_Static_assert(SCHEMA_CACHE_MAX < SCHEMA_PROGRAMS_MAX, "decode-ahead must never evict a program");

static int not_cached(struct err *e)
{
    return err_set(e, LEAT_EAGAIN, "the job has not seen this schema");
}

static bool is_in(const struct catalog_entry *entry, struct bytes context)
{
    return bytes_eq(subject_context(entry->subject), context);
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
        if (m->all[i].entry.id == id && is_in(&m->all[i].entry, context))
            return give(&m->all[i].entry, a, out);
    return not_cached(e);
}

static int cached_by_subject(struct catalog *c, const char *subject, int32_t version,
                             struct arena *a, struct catalog_entry *out, struct err *e)
{
    struct schema_cache *m = container_of(c, struct schema_cache, catalog);

    for (int i = 0, n = atomic_load(&m->n); i < n; i++) {
        const struct catalog_entry *x = &m->all[i].entry;

        if (x->version == version && x->subject != NULL && strcmp(x->subject, subject) == 0)
            return give(x, a, out);
    }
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

void schema_cache_add(struct schema_cache *m, const struct catalog_entry *entry, struct uuid guid)
{
    int n = atomic_load(&m->n);

    if (n == SCHEMA_CACHE_MAX || m->arena.used > SCHEMA_BYTES_MAX)
        return;
    for (int i = 0; i < n; i++)
        if (m->all[i].entry.id == entry->id &&
            is_in(&m->all[i].entry, subject_context(entry->subject)) &&
            (uuid_is_zero(guid) || uuid_eq(m->all[i].guid, guid)))
            return;
    m->all[n].entry = (struct catalog_entry){schema_text_copy(&entry->text, &m->arena),
                                             .id = entry->id, .version = entry->version};
    if (entry->subject != NULL)
        m->all[n].entry.subject = arena_strdup(&m->arena, entry->subject);
    m->all[n].guid = guid;
    atomic_store(&m->n, n + 1);
}
