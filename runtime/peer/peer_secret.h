// SPDX-License-Identifier: Apache-2.0
//
// The file with the pre-shared keys of the peer port. A key is the SHA-256 hash of a secret.
//
// The file is a list if each of its lines is empty, a secret as peer_secret_create writes it, or
// "leat-key-sha256:" and a key. Any other file is one secret of at least 32 bytes, also if it has
// several lines: a comment or the header of a PEM file must never count as a secret.
//
// Earlier releases read a list as one secret too, so that is its fallback key (tls_peer_keys.h).
// They also read a byte order mark and CRLF as part of the secret, which gives a fallback key too.
#ifndef LEAT_PEER_PEER_SECRET_H
#define LEAT_PEER_PEER_SECRET_H

#include "runtime/base/err.h"
#include "runtime/io/tls_peer_keys.h"

enum { PEER_SECRETS_MAX = TLS_PEER_KEYS_MAX - 1 };

// The steps of a rotation. Each may begin once all processes have the result of the one before.
enum peer_secret_step {
    PEER_SECRET_ADD,     // appends a random secret, which is accepted
    PEER_SECRET_PROMOTE, // moves the last secret to the front, so that it is offered
    PEER_SECRET_PRUNE,   // removes all secrets but the first
};

// The names of a file's secrets, in its order and separated by spaces. They reveal no key.
struct peer_secret_names {
    char text[PEER_SECRETS_MAX * sizeof "12345678"];
};

// Writes a random secret to a new file that only its owner may read. Fails with LEAT_EEXISTS if the
// file exists.
int peer_secret_create(const char *path, struct err *e) LEAT_CHECKED;
// Carries out a step on a file, which it replaces atomically.
int peer_secret_edit(const char *path, enum peer_secret_step step, struct err *e) LEAT_CHECKED;
// Reads the keys of a file. The caller wipes them.
int peer_secret_load(const char *path, struct tls_peer_key_list *out, struct err *e) LEAT_CHECKED;
struct peer_secret_names peer_secret_names(const struct tls_peer_key_list *list);

#endif
