// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/pipeline/lookup_cache.h"

#include "runtime/base/random.h"

enum { WARM_UP_LOOKUPS = LEAT_TESTING ? 2 : 4096, MALLOC_OVERHEAD = 24 };

// Appends a part of a key as it is represented, because only the table knows which representations
// are equal. Returns false for the rarer types.
static bool append_part(struct buf *out, const struct value *v)
{
    buf_append_byte(out, v->type);
    if (v->type == VALUE_INT) {
        buf_append(out, &v->i, sizeof v->i);
        return true;
    }
    if (v->type != VALUE_TEXT && (v->type != VALUE_LAZY || v->format != FORMAT_JSON))
        return false;
    buf_append_byte(out, v->format);
    buf_append_byte(out, v->flags);
    buf_append(out, &v->s.n, sizeof v->s.n);
    buf_append_bytes(out, v->s);
    return true;
}

// Leaves `out` empty if the key is not to be cached.
static void encode_lookup_key(struct buf *out, int table, const struct value *key, int n_key)
{
    buf_clear(out);
    buf_append(out, &table, sizeof table);
    for (int i = 0; i < n_key && out->n > 0; i++)
        if (!append_part(out, &key[i]))
            buf_clear(out);
}

void lookup_cache_init(struct lookup_cache *c)
{
    pthread_rwlockattr_t how;

    *c = (struct lookup_cache){.version = 1};
    hashmap_init(&c->rows, random_entropy_u64());
    pthread_rwlockattr_init(&how);
    pthread_rwlockattr_setkind_np(&how, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&c->lock, &how);
    pthread_rwlockattr_destroy(&how);
}

void lookup_cache_deinit(struct lookup_cache *c)
{
    lookup_cache_clear(c);
    pthread_rwlock_destroy(&c->lock);
}

const struct value *lookup_cache_get(struct lookup_cache *c, int table, const struct value *key,
                                     int n_key)
{
    if (++c->n_lookups < WARM_UP_LOOKUPS)
        return NULL;
    encode_lookup_key(&c->key, table, key, n_key);
    return c->key.n > 0 ? hashmap_get(&c->rows, buf_bytes(&c->key)) : NULL;
}

void lookup_cache_put(struct lookup_cache *c, const struct value *row, size_t bytes_max)
{
    size_t bytes = c->arena.used + c->key_bytes + c->rows.cap * sizeof *c->rows.slots;

    if (c->key.n == 0 || bytes >= bytes_max || pthread_rwlock_trywrlock(&c->lock) != 0)
        return;

    struct value *copy = arena_alloc(&c->arena, sizeof *copy);
    *copy = value_copy_row(row, &c->arena);
    hashmap_put(&c->rows, buf_bytes(&c->key), copy);
    pthread_rwlock_unlock(&c->lock);
    c->key_bytes += c->key.n + MALLOC_OVERHEAD;
}

void lookup_cache_clear(struct lookup_cache *c)
{
    if (c->n_lookups >= WARM_UP_LOOKUPS) {
        pthread_rwlock_wrlock(&c->lock);
        c->version = c->version % UINT32_MAX + 1;
        hashmap_deinit(&c->rows);
        arena_deinit(&c->arena);
        pthread_rwlock_unlock(&c->lock);
        buf_deinit(&c->key);
        c->key_bytes = 0;
    }
    c->n_lookups = 0;
}

uint32_t lookup_cache_copy(struct lookup_cache *c, const struct shared_lookup *x, struct value *row)
{
    encode_lookup_key(x->scratch, x->table, x->key, x->n_key);
    if (x->scratch->n == 0 || pthread_rwlock_tryrdlock(&c->lock) != 0)
        return 0;

    const struct value *cached = hashmap_get(&c->rows, buf_bytes(x->scratch));
    uint32_t version = cached != NULL ? c->version : 0;

    if (cached != NULL)
        *row = value_copy_row(cached, x->arena);
    pthread_rwlock_unlock(&c->lock);
    return version;
}
