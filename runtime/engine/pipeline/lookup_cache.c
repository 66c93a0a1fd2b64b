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

const struct value *lookup_cache_get(struct lookup_cache *c, int table, const struct value *key,
                                     int n_key)
{
    if (++c->n_lookups < WARM_UP_LOOKUPS)
        return NULL;
    if (c->n_lookups == WARM_UP_LOOKUPS)
        hashmap_init(&c->rows, random_entropy_u64());
    buf_clear(&c->key);
    buf_append(&c->key, &table, sizeof table);
    for (int i = 0; i < n_key; i++) {
        if (!append_part(&c->key, &key[i])) {
            buf_clear(&c->key);
            return NULL;
        }
    }
    return hashmap_get(&c->rows, buf_bytes(&c->key));
}

void lookup_cache_put(struct lookup_cache *c, const struct value *row, size_t bytes_max)
{
    size_t bytes = c->arena.used + c->key_bytes + c->rows.cap * sizeof *c->rows.slots;

    if (c->key.n == 0 || bytes >= bytes_max)
        return;

    struct value *copy = arena_alloc(&c->arena, sizeof *copy);
    *copy = value_copy_row(row, &c->arena);
    hashmap_put(&c->rows, buf_bytes(&c->key), copy);
    c->key_bytes += c->key.n + MALLOC_OVERHEAD;
}

void lookup_cache_clear(struct lookup_cache *c)
{
    if (c->n_lookups >= WARM_UP_LOOKUPS) {
        hashmap_deinit(&c->rows);
        arena_deinit(&c->arena);
        buf_deinit(&c->key);
        *c = (struct lookup_cache){0};
    }
    c->n_lookups = 0;
}
