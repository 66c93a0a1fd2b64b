// SPDX-License-Identifier: Apache-2.0
//
// The pre-shared keys of peers, which can be replaced while connections use them. A listener
// accepts every key, and a dialer offers the first. Any thread may call these functions.
//
// A list may end with a fallback key, which is the only one that a peer of an earlier release has.
// Dialers offer it instead of the first from when a peer has proved it until a peer refuses it.
#ifndef LEAT_IO_TLS_PEER_KEYS_H
#define LEAT_IO_TLS_PEER_KEYS_H

#include <stddef.h>

enum { TLS_PEER_KEY_DIGITS = 64, TLS_PEER_KEYS_MAX = 9 };

struct tls_peer_key {
    char digits[TLS_PEER_KEY_DIGITS + 1]; // the key in hexadecimal
};

struct tls_peer_key_list {
    struct tls_peer_key at[TLS_PEER_KEYS_MAX];
    size_t n;
    bool has_fallback; // the last key is the fallback key
};

struct tls_peer_keys;

struct tls_peer_keys *tls_peer_keys_new(const struct tls_peer_key_list *list);
// Frees the keys, after their connections. `keys` may be NULL.
void tls_peer_keys_free(struct tls_peer_keys *keys);
// Replaces the list. Returns false if it is the same as before.
bool tls_peer_keys_replace(struct tls_peer_keys *keys, const struct tls_peer_key_list *list);

// Copies the keys that a new connection may use: the offered one for a dialer, and otherwise all.
void tls_peer_keys_select(struct tls_peer_keys *keys, bool is_dialer,
                          struct tls_peer_key_list *out);
bool tls_peer_keys_accept(struct tls_peer_keys *keys, const struct tls_peer_key *key);
bool tls_peer_keys_offer(struct tls_peer_keys *keys, const struct tls_peer_key *key);
// Notes that a dialing peer has proved `key`, or that a listening peer has refused it.
void tls_peer_keys_note(struct tls_peer_keys *keys, const struct tls_peer_key *key, bool is_proved);

#endif
