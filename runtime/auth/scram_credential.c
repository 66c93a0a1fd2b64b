// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/scram_credential.h"

#include "runtime/base/random.h"
#include "runtime/io/crypto.h"

static enum crypto_hash hash_of(const struct scram_credential *c)
{
    return c->mechanism == SCRAM_SHA_256 ? CRYPTO_SHA256 : CRYPTO_SHA512;
}

int scram_credential_derive_salted(struct scram_credential *c, struct bytes salted_password,
                                   struct err *e)
{
    uint8_t client_key[SCRAM_KEY_MAX];
    int rc = crypto_load(e);

    if (rc != 0)
        return rc;
    crypto_hmac(hash_of(c), salted_password, BYTES_LIT("Client Key"), client_key);
    crypto_digest(hash_of(c), bytes_of(client_key, scram_key_size(c->mechanism)), c->stored_key);
    crypto_hmac(hash_of(c), salted_password, BYTES_LIT("Server Key"), c->server_key);
    crypto_wipe(client_key, sizeof client_key);
    return 0;
}

int scram_credential_derive(struct scram_credential *c, struct bytes password, struct err *e)
{
    uint8_t salted[SCRAM_KEY_MAX];
    int rc = crypto_load(e);

    ASSERT(c->iterations > 0 && c->salt_size <= SCRAM_SALT_MAX);
    if (rc != 0)
        return rc;
    crypto_pbkdf2(hash_of(c), password, bytes_of(c->salt, c->salt_size), (uint32_t)c->iterations,
                  salted);
    rc = scram_credential_derive_salted(c, bytes_of(salted, scram_key_size(c->mechanism)), e);
    crypto_wipe(salted, sizeof salted);
    return rc;
}

int scram_credential_create(struct scram_credential *c, enum scram_mechanism mechanism,
                            struct bytes password, struct err *e)
{
    *c = (struct scram_credential){
        .mechanism = mechanism, .iterations = SCRAM_ITERATIONS_MAX, .salt_size = SCRAM_SALT_SIZE};
    random_entropy(c->salt, c->salt_size);
    return scram_credential_derive(c, password, e);
}
