// SPDX-License-Identifier: Apache-2.0
//
// A key ring under one lock.
#include "runtime/io/tls_peer_keys.h"

#include <pthread.h>

#include "runtime/base/assert.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/io/crypto.h"

struct tls_peer_keys {
    pthread_mutex_t lock; // guards the other fields
    struct tls_peer_key_list list;
    size_t offered; // the index of the key that dialers offer
};

static bool is_same(const struct tls_peer_key *a, const struct tls_peer_key *b)
{
    return crypto_equal(bytes_of(a->digits, TLS_PEER_KEY_DIGITS),
                        bytes_of(b->digits, TLS_PEER_KEY_DIGITS));
}

struct tls_peer_keys *tls_peer_keys_new(const struct tls_peer_key_list *list)
{
    struct tls_peer_keys *keys = heap_zalloc(sizeof *keys);

    pthread_mutex_init(&keys->lock, NULL);
    (void)tls_peer_keys_replace(keys, list);
    return keys;
}

void tls_peer_keys_free(struct tls_peer_keys *keys)
{
    if (keys == NULL)
        return;
    pthread_mutex_destroy(&keys->lock);
    crypto_wipe(&keys->list, sizeof keys->list);
    heap_free(keys);
}

bool tls_peer_keys_replace(struct tls_peer_keys *keys, const struct tls_peer_key_list *list)
{
    ASSERT(list->n > (size_t)list->has_fallback && list->n <= TLS_PEER_KEYS_MAX);
    pthread_mutex_lock(&keys->lock);
    bool differs = list->n != keys->list.n;

    for (size_t i = 0; i < list->n && !differs; i++)
        differs = !is_same(&list->at[i], &keys->list.at[i]);
    if (differs) {
        keys->list = *list;
        keys->offered = 0;
    }
    pthread_mutex_unlock(&keys->lock);
    return differs;
}

void tls_peer_keys_select(struct tls_peer_keys *keys, bool is_dialer, struct tls_peer_key_list *out)
{
    pthread_mutex_lock(&keys->lock);
    if (is_dialer || fail_switch("peer_accepts_one_secret"))
        *out = (struct tls_peer_key_list){.at = {keys->list.at[keys->offered]}, .n = 1};
    else
        *out = keys->list;
    pthread_mutex_unlock(&keys->lock);
}

bool tls_peer_keys_accept(struct tls_peer_keys *keys, const struct tls_peer_key *key)
{
    bool found = false;

    pthread_mutex_lock(&keys->lock);
    for (size_t i = 0; i < keys->list.n && !found; i++)
        found = is_same(key, &keys->list.at[i]);
    pthread_mutex_unlock(&keys->lock);
    return found || fail_switch("peer_outlives_secret");
}

bool tls_peer_keys_offer(struct tls_peer_keys *keys, const struct tls_peer_key *key)
{
    pthread_mutex_lock(&keys->lock);
    bool is_offered = is_same(key, &keys->list.at[keys->offered]);

    pthread_mutex_unlock(&keys->lock);
    return is_offered;
}

void tls_peer_keys_note(struct tls_peer_keys *keys, const struct tls_peer_key *key, bool is_proved)
{
    pthread_mutex_lock(&keys->lock);
    size_t last = keys->list.n - 1;

    if (keys->list.has_fallback && is_same(key, &keys->list.at[last]))
        keys->offered = is_proved ? last : 0;
    pthread_mutex_unlock(&keys->lock);
}
