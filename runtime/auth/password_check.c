// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/password_check.h"

#include <pthread.h>
#include <semaphore.h>

#include "runtime/auth/authorizer.h"
#include "runtime/auth/fifo_table.h"
#include "runtime/base/blocking_assert.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"

enum { CACHED_USERS_MAX = 16384 };

// A user's last successful login.
struct success {
    int64_t at_ms;
    uint8_t fingerprint[CRYPTO_SHA256_BYTES];
};

struct password_checker {
    struct authorizer *users;
    struct clock *clock;
    uint8_t key[CRYPTO_SHA256_BYTES]; // the key of the fingerprints, which is never stored
    sem_t derivations;                // the number of key derivations that may still start
    pthread_mutex_t lock;             // guards `cache`
    struct fifo_table cache;
};

struct password_checker *password_checker_new(struct authorizer *users, struct clock *clock)
{
    struct password_checker *c = heap_zalloc(sizeof *c);

    c->users = users;
    c->clock = clock;
    random_entropy(c->key, sizeof c->key);
    sem_init(&c->derivations, 0, PASSWORD_CHECKS_MAX);
    pthread_mutex_init(&c->lock, NULL);
    fifo_table_init(&c->cache, CACHED_USERS_MAX, sizeof(struct success));
    return c;
}

void password_checker_free(struct password_checker *c)
{
    if (c == NULL)
        return;
    fifo_table_deinit(&c->cache);
    pthread_mutex_destroy(&c->lock);
    sem_destroy(&c->derivations);
    crypto_wipe(c->key, sizeof c->key);
    heap_free(c);
}

// Copies the credential that a password is checked against. For an unknown user it returns false,
// and a credential that costs as much to check as one from `leat user add`.
static bool find_credential(struct password_checker *c, struct bytes user,
                            struct scram_credential *out)
{
    if (authorizer_find_credential(c->users, user, SCRAM_SHA_256, out) ||
        authorizer_find_credential(c->users, user, SCRAM_SHA_512, out))
        return true;
    *out = (struct scram_credential){.mechanism = SCRAM_SHA_256,
                                     .iterations = SCRAM_ITERATIONS_MAX,
                                     .salt_size = SCRAM_SALT_SIZE};
    return false;
}

static struct bytes stored_key(const struct scram_credential *credential)
{
    return bytes_of(credential->stored_key, scram_key_size(credential->mechanism));
}

// Computes a keyed hash of the password and the credential that it was checked against.
static void compute_fingerprint(const struct password_checker *c,
                                const struct scram_credential *credential, struct bytes password,
                                uint8_t out[CRYPTO_SHA256_BYTES])
{
    uint8_t key[CRYPTO_SHA256_BYTES];

    crypto_hmac(CRYPTO_SHA256, bytes_of(c->key, sizeof c->key), stored_key(credential), key);
    crypto_hmac(CRYPTO_SHA256, bytes_of(key, sizeof key), password, out);
}

static bool set_principal(struct password_checker *c, const struct password_login *login,
                          const struct scram_credential *credential, struct principal *out)
{
    if (!principal_init_user(out, c->users, login->user, login->host))
        return false;
    out->credential = credential->serial;
    return true;
}

bool password_is_cached(struct password_checker *c, const struct password_login *login,
                        struct principal *out)
{
    struct scram_credential credential;
    uint8_t fingerprint[CRYPTO_SHA256_BYTES];
    bool known = find_credential(c, login->user, &credential);

    *out = (struct principal){0};
    compute_fingerprint(c, &credential, login->password, fingerprint);
    pthread_mutex_lock(&c->lock);
    const struct success *last = known ? fifo_table_find(&c->cache, login->user) : NULL;
    bool cached = last != NULL && clock_mono_ms(c->clock) - last->at_ms < PASSWORD_CACHE_MS &&
                  crypto_equal(bytes_of(last->fingerprint, sizeof fingerprint),
                               bytes_of(fingerprint, sizeof fingerprint));
    pthread_mutex_unlock(&c->lock);
    return cached && set_principal(c, login, &credential, out);
}

static void cache_success(struct password_checker *c, const struct password_login *login,
                          const struct scram_credential *credential)
{
    struct success success = {.at_ms = clock_mono_ms(c->clock)};

    compute_fingerprint(c, credential, login->password, success.fingerprint);
    pthread_mutex_lock(&c->lock);
    *(struct success *)fifo_table_update(&c->cache, login->user) = success;
    pthread_mutex_unlock(&c->lock);
}

static bool derive_and_compare(struct password_checker *c, const struct password_login *login,
                               struct principal *out)
{
    struct scram_credential credential;
    bool known = find_credential(c, login->user, &credential);
    struct scram_credential derived = credential;

    if (scram_credential_derive(&derived, login->password, NULL) < 0 ||
        !crypto_equal(stored_key(&derived), stored_key(&credential)) || !known)
        return false;
    cache_success(c, login, &credential);
    return set_principal(c, login, &credential, out);
}

bool password_verify(struct password_checker *c, const struct password_login *login,
                     struct principal *out)
{
    ASSERT_MAY_BLOCK();
    *out = (struct principal){0};
    // HMAC pads its key with zeros, so a password with a trailing NUL would match too.
    if (login->password.n == 0 || memchr(login->password.p, 0, login->password.n) != NULL)
        return false;
    while (sem_wait(&c->derivations) != 0) // a signal has interrupted it
        continue;
    // Another thread may have verified the same password in the meantime.
    bool verified = password_is_cached(c, login, out) || derive_and_compare(c, login, out);

    sem_post(&c->derivations);
    return verified;
}

bool password_user_exists(struct password_checker *c, struct bytes user)
{
    struct scram_credential credential;

    return find_credential(c, user, &credential);
}
