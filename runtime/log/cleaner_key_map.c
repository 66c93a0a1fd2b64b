// SPDX-License-Identifier: Apache-2.0
#include "runtime/log/cleaner_key_map.h"

#include "runtime/base/endian.h"
#include "runtime/base/err.h"
#include "runtime/base/heap.h"
#include "runtime/base/keyed_hash.h"

enum { POS_LENGTH = 8, POS_KEY = 12, SLOTS_MIN = 4 };

void key_map_init(struct key_map *m, size_t bytes_max, uint64_t seed)
{
    ASSERT(bytes_max < UINT32_MAX);
    *m = (struct key_map){.bytes_max = bytes_max, .seed = seed};
}

void key_map_deinit(struct key_map *m)
{
    buf_deinit(&m->entries);
    heap_free(m->slots);
}

static struct bytes key_at(const struct key_map *m, size_t pos)
{
    const uint8_t *entry = m->entries.p + pos;

    return bytes_of(entry + POS_KEY, load_be32(entry + POS_LENGTH));
}

static uint32_t *slot_of(const struct key_map *m, struct bytes key)
{
    size_t mask = m->n_slots - 1, i = bytes_hash_keyed(key, m->seed) & mask;

    while (m->slots[i] != 0 && !bytes_eq(key_at(m, m->slots[i] - 1), key))
        i = (i + 1) & mask;
    return &m->slots[i];
}

static uint8_t *entry_of(const struct key_map *m, struct bytes key)
{
    uint32_t slot = m->n > 0 ? *slot_of(m, key) : 0;

    return slot != 0 ? m->entries.p + slot - 1 : NULL;
}

static int grow_slots(struct key_map *m, size_t n_slots)
{
    uint32_t *slots = heap_try_zalloc(n_slots * sizeof *slots);

    if (slots == NULL)
        return LEAT_ENOMEM;
    heap_free(m->slots);
    m->slots = slots;
    m->n_slots = n_slots;
    for (size_t pos = 0; pos < m->entries.n; pos += POS_KEY + key_at(m, pos).n)
        *slot_of(m, key_at(m, pos)) = (uint32_t)pos + 1;
    return 0;
}

static int make_room(struct key_map *m, size_t more)
{
    size_t n_slots = m->n_slots > 0 ? m->n_slots : SLOTS_MIN;

    if (m->n >= n_slots / 2)
        n_slots *= 2;
    if (m->n > 0 && m->entries.n + more + n_slots * sizeof *m->slots > m->bytes_max)
        return LEAT_ELIMIT;
    if (buf_try_reserve(&m->entries, more) != 0)
        return LEAT_ENOMEM;
    return n_slots > m->n_slots ? grow_slots(m, n_slots) : 0;
}

int key_map_put(struct key_map *m, struct bytes key, int64_t offset)
{
    uint8_t *entry = entry_of(m, key);

    if (entry != NULL) {
        store_be64(entry, (uint64_t)offset);
        return 0;
    }
    int rc = make_room(m, POS_KEY + key.n);
    if (rc != 0)
        return rc;
    *slot_of(m, key) = (uint32_t)m->entries.n + 1;
    buf_append_be64(&m->entries, (uint64_t)offset);
    buf_append_be32(&m->entries, (uint32_t)key.n);
    buf_append_bytes(&m->entries, key);
    m->n++;
    return 0;
}

int64_t key_map_get(const struct key_map *m, struct bytes key)
{
    const uint8_t *entry = entry_of(m, key);

    return entry != NULL ? (int64_t)load_be64(entry) : -1;
}
