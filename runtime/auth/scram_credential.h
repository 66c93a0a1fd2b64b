// SPDX-License-Identifier: Apache-2.0
//
// What a server stores for a SCRAM user (RFC 5802, section 3): the salt, the iteration count,
// StoredKey and ServerKey. The password cannot be recovered from these, and they log nobody in.
#ifndef LEAT_AUTH_SCRAM_CREDENTIAL_H
#define LEAT_AUTH_SCRAM_CREDENTIAL_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

#define SCRAM_KEY_MAX 64
#define SCRAM_SALT_MAX 128
#define SCRAM_SALT_SIZE 32 // the length of the salts that leat generates
#define SCRAM_ITERATIONS_MIN 4096
#define SCRAM_ITERATIONS_MAX 16384 // also the count of the credentials that leat generates

// The numbers are Kafka's, and are stored.
enum scram_mechanism { SCRAM_SHA_256 = 1, SCRAM_SHA_512 };

struct scram_credential {
    enum scram_mechanism mechanism;
    int32_t iterations;
    size_t salt_size;
    uint8_t salt[SCRAM_SALT_MAX];
    uint8_t stored_key[SCRAM_KEY_MAX]; // H(ClientKey); scram_key_size bytes are in use
    uint8_t server_key[SCRAM_KEY_MAX];
    // The number for principal.credential. The authorizer assigns it. It survives a change of the
    // password, but not a removal.
    uint64_t serial;
};

static inline size_t scram_key_size(enum scram_mechanism mechanism)
{
    return mechanism == SCRAM_SHA_256 ? 32 : 64;
}

static inline const char *scram_mechanism_name(enum scram_mechanism mechanism)
{
    return mechanism == SCRAM_SHA_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

// Computes the two keys from a password, with the mechanism, salt and iterations that `c` already
// has. This runs PBKDF2, which takes up to tens of milliseconds: never call it on an event loop.
int scram_credential_derive(struct scram_credential *c, struct bytes password,
                            struct err *e) LEAT_CHECKED;
// Like scram_credential_derive, from the result of PBKDF2, which Kafka's clients send.
int scram_credential_derive_salted(struct scram_credential *c, struct bytes salted_password,
                                   struct err *e) LEAT_CHECKED;
// Creates a credential with a random salt. It runs PBKDF2.
int scram_credential_create(struct scram_credential *c, enum scram_mechanism mechanism,
                            struct bytes password, struct err *e) LEAT_CHECKED;

#endif
