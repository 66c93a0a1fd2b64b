// SPDX-License-Identifier: Apache-2.0
//
// The keys are a cache of the provider's key set, which another thread fetches when it is due:
//
//   state      event                                  next state
//   idle       the period has passed                  fetching
//              a token that no key verifies           wanted
//   wanted     the gap has passed                     fetching
//   fetching   a token that no key verifies           outdated
//              the fetch has succeeded                idle, with the new keys
//              the fetch has failed                   wanted, with the old keys
//   outdated   the fetch has ended                    wanted, with the new or the old keys
//
// The first state is `wanted`. The period and the gap count from the start of the last fetch.
//
// A token that names an unknown key is refused only by a fetch that has begun after its request
// arrived, and waits until then. So a new key works from its first use, whatever other clients
// send, and the provider still gets at most one request in each gap.
//
// Verified tokens are cached by their bytes, since a signature takes longer than a query. The cache
// is emptied when it is full and when the keys change.
#include "runtime/auth/jwt_verifier.h"

#include <pthread.h>

#include "runtime/auth/jwt.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/base/thread_wakeup.h"
#include "runtime/record/json_get.h"

enum {
    KEY_FILE_PERIOD_MS = 1000,
    KEY_FILE_GAP_MS = 100,
    KEYS_TRIED_MAX = 4, // the signature checks that one token without `kid` can cause
};

enum key_fetch_state { KEYS_IDLE, KEYS_WANTED, KEYS_FETCHING, KEYS_OUTDATED };

struct jwt_verifier {
    const struct jwt_settings *settings;
    struct clock *clock;
    struct wakeup *fetcher;
    pthread_mutex_t lock; // guards the fields below

    enum key_fetch_state state;
    int64_t began_ms; // the start of the last fetch
    int64_t known_ms; // the start of the last fetch that has ended
    int n_failures;   // the fetches that have failed since the last success, up to 2
    struct err failure;
    struct arena key_arena;
    struct jwt_key_set keys;

    struct hashmap cache; // from a token to its struct jwt_user, in cache_arena
    struct arena cache_arena;
    size_t cache_bytes;
};

// --- the cache ---

static void jwt_cache_clear(struct jwt_verifier *v)
{
    hashmap_deinit(&v->cache);
    hashmap_init(&v->cache, random_entropy_u64());
    arena_deinit(&v->cache_arena);
    arena_init(&v->cache_arena);
    v->cache_bytes = 0;
}

static struct jwt_user jwt_user_copy(struct jwt_user user, struct arena *a)
{
    user.subject = arena_copy(a, user.subject);
    user.claims.s = arena_copy(a, user.claims.s);
    return user;
}

static void jwt_cache_add(struct jwt_verifier *v, struct bytes token, const struct jwt_user *user)
{
    size_t size = token.n + user->subject.n + user->claims.s.n + 2 * sizeof *user;

    if (v->cache_bytes + size > JWT_CACHE_BYTES_MAX)
        jwt_cache_clear(v);
    struct jwt_user *kept = arena_alloc(&v->cache_arena, sizeof *kept);

    *kept = jwt_user_copy(*user, &v->cache_arena);
    hashmap_put(&v->cache, token, kept);
    v->cache_bytes += size;
}

struct jwt_verifier *jwt_verifier_new(const struct jwt_settings *settings, struct clock *clock,
                                      struct wakeup *fetcher)
{
    struct jwt_verifier *v = heap_alloc(sizeof *v);

    *v = (struct jwt_verifier){settings,
                               clock,
                               fetcher,
                               .state = KEYS_WANTED,
                               .began_ms = INT64_MIN,
                               .known_ms = INT64_MIN};
    pthread_mutex_init(&v->lock, NULL);
    hashmap_init(&v->cache, random_entropy_u64());
    return v;
}

void jwt_verifier_free(struct jwt_verifier *v)
{
    hashmap_deinit(&v->cache);
    arena_deinit(&v->cache_arena);
    arena_deinit(&v->key_arena);
    pthread_mutex_destroy(&v->lock);
    heap_free(v);
}

// --- fetching keys ---

static bool is_fetching_keys(const struct jwt_verifier *v)
{
    return v->state == KEYS_FETCHING || v->state == KEYS_OUTDATED;
}

// Asks for a fetch that begins after `arrived_ms`, unless one has begun already.
static void want_keys(struct jwt_verifier *v, int64_t arrived_ms)
{
    if (v->began_ms > arrived_ms)
        return;
    if (v->state == KEYS_IDLE)
        wakeup_signal(v->fetcher);
    v->state = is_fetching_keys(v) ? KEYS_OUTDATED : KEYS_WANTED;
}

int64_t jwt_keys_begin_fetch(struct jwt_verifier *v)
{
    bool is_file = v->settings->keys_file != NULL;
    int64_t period = is_file ? KEY_FILE_PERIOD_MS : JWT_FETCH_PERIOD_MS;
    int64_t gap = is_file ? KEY_FILE_GAP_MS : JWT_FETCH_GAP_MS;

    pthread_mutex_lock(&v->lock);
    ASSERT(!is_fetching_keys(v));
    int64_t now = clock_mono_ms(v->clock);
    int64_t due = max_i64(now, v->began_ms + (v->state == KEYS_WANTED ? gap : period));

    if (due == now) {
        v->state = KEYS_FETCHING;
        v->began_ms = now;
    }
    pthread_mutex_unlock(&v->lock);
    return due - now;
}

int jwt_keys_end_fetch(struct jwt_verifier *v, struct bytes text, struct err *e)
{
    const struct jwt_settings *s = v->settings;
    struct arena arena = {0};
    struct jwt_key_set keys;
    bool is_valid =
        !bytes_is_null(text) && jwt_key_set_parse(arena_copy(&arena, text), &arena, &keys, e) == 0;
    bool is_usable = is_valid && keys.n > 0;

    // Such a set still replaces the old one, whose keys the provider has withdrawn.
    if (is_valid && !is_usable)
        err_set(
            e, LEAT_EINVAL,
            "the set has no key for signatures by RSA with at least 2048 bits, ECDSA or Ed25519");
    if (!is_usable && !bytes_is_null(text))
        err_wrap(e, e->code, "%s", s->keys_file != NULL ? s->keys_file : s->keys_url);
    pthread_mutex_lock(&v->lock);
    ASSERT(is_fetching_keys(v));
    v->state = is_usable && v->state == KEYS_FETCHING ? KEYS_IDLE : KEYS_WANTED;
    v->known_ms = v->began_ms;
    v->n_failures = is_usable ? 0 : (int)min_i64(v->n_failures + 1, 2);
    if (!is_usable)
        v->failure = *e;
    if (is_valid && (keys.id != v->keys.id || keys.n != v->keys.n)) {
        struct arena old = v->key_arena;

        v->keys = keys;
        v->key_arena = arena;
        arena = old;
        if (!fail_switch("jwt_cache_outlives_keys"))
            jwt_cache_clear(v);
    }
    pthread_mutex_unlock(&v->lock);
    arena_deinit(&arena);
    return is_usable ? 0 : e->code;
}

const char *jwt_keys_problem(struct jwt_verifier *v, struct arena *a)
{
    const char *sentence = NULL;

    pthread_mutex_lock(&v->lock);
    if (v->n_failures > 0 && v->keys.n == 0)
        sentence = arena_printf(a, "End users cannot log in: %s", v->failure.text);
    else if (v->n_failures > 1)
        sentence = arena_printf(a, "The identity provider's previous keys stay in use: %s",
                                v->failure.text);
    pthread_mutex_unlock(&v->lock);
    return sentence;
}

// --- verifying ---

static int check_jwt_claims(const struct jwt_verifier *v, const struct jwt *t, struct arena *a,
                            struct err *e)
{
    const struct jwt_settings *s = v->settings;
    struct value audience = json_get(&t->claims, "aud", a);
    int64_t now = clock_wall_ms(v->clock);

    if (!bytes_eq_str(json_get_bytes(&t->claims, "iss", a), s->issuer))
        return err_set(e, LEAT_EINVAL, "the token's `iss` is not \"%s\"", s->issuer);
    if (audience.type == VALUE_TEXT ? !bytes_eq_str(audience.s, s->audience)
                                    : !jwt_list_has(&audience, s->audience, a))
        return err_set(e, LEAT_EINVAL, "the token's `aud` does not name \"%s\"", s->audience);
    if (now >= t->expires_ms + JWT_LEEWAY_MS)
        return err_set(e, LEAT_EINVAL, "the token has expired: get a new one");
    if (now < t->not_before_ms - JWT_LEEWAY_MS)
        return err_set(e, LEAT_EINVAL, "the token is not valid yet (`nbf`): check the clocks");
    return 0;
}

// Returns the key that has signed the token, or NULL. A token's `alg` only selects among the
// algorithms of the key's own type. `is_known` tells whether a key has the token's `kid`.
static const struct jwt_key *find_signer(const struct jwt_verifier *v, const struct jwt *t,
                                         bool *is_known)
{
    int n_tried = 0;

    *is_known = false;
    for (size_t i = 0; i < v->keys.n && n_tried < KEYS_TRIED_MAX; i++) {
        const struct jwt_key *k = &v->keys.keys[i];

        if (!bytes_is_null(t->kid) && !bytes_is_null(k->kid) && !bytes_eq(t->kid, k->kid))
            continue;
        *is_known = true;
        if (k->public_key.type != t->algorithm->key_type ||
            (k->algorithm != NULL && k->algorithm != t->algorithm))
            continue;
        if (crypto_verify(&k->public_key, t->algorithm->signature, t->signed_part, t->signature) ||
            fail_switch("jwt_ignores_signature"))
            return k;
        n_tried++;
    }
    return NULL;
}

static int refuse_unverified(struct jwt_verifier *v, bool is_known, int64_t arrived_ms,
                             struct err *e)
{
    bool is_current = v->known_ms > arrived_ms;

    want_keys(v, arrived_ms); // also for a known `kid`, since a provider may reuse the name
    if (is_known)
        return err_set(e, LEAT_EINVAL, "the token's signature is wrong");
    if (!is_current && clock_mono_ms(v->clock) - arrived_ms < JWT_WAIT_MS)
        return err_set(e, LEAT_EAGAIN, "the identity provider's keys are being fetched");
    if (!is_current || v->n_failures > 0)
        return err_set(e, LEAT_ECONNECT,
                       "the identity provider's keys cannot be fetched: try again later");
    return err_set(e, LEAT_EINVAL, "the identity provider has no key with the token's `kid`");
}

static int verify_uncached(struct jwt_verifier *v, struct bytes token, int64_t arrived_ms,
                           struct arena *a, struct jwt_user *out, struct err *e)
{
    struct arena scratch = {0}; // a waiting request calls this many times
    struct jwt t;
    bool is_known = false;
    int rc = jwt_parse(token, &scratch, &t, e);

    if (rc == 0)
        rc = check_jwt_claims(v, &t, &scratch, e);
    const struct jwt_key *key = rc == 0 ? find_signer(v, &t, &is_known) : NULL;

    if (key != NULL) {
        *out = jwt_user_copy(
            (struct jwt_user){{t.expires_ms + JWT_LEEWAY_MS, key->id}, t.subject, t.claims}, a);
        jwt_cache_add(v, token, out);
    } else if (rc == 0) {
        rc = refuse_unverified(v, is_known, arrived_ms, e);
    }
    arena_deinit(&scratch);
    return rc;
}

int jwt_verify(struct jwt_verifier *v, struct bytes token, int64_t arrived_ms, struct arena *a,
               struct jwt_user *out, struct err *e)
{
    int rc = 0;

    pthread_mutex_lock(&v->lock);
    const struct jwt_user *cached = hashmap_get(&v->cache, token);

    if (cached != NULL && clock_wall_ms(v->clock) < cached->login.expires_ms)
        *out = jwt_user_copy(*cached, a);
    else
        rc = verify_uncached(v, token, arrived_ms, a, out, e);
    pthread_mutex_unlock(&v->lock);
    return rc;
}

bool jwt_login_is_valid(struct jwt_verifier *v, const struct jwt_login *login)
{
    bool has_key = false;

    pthread_mutex_lock(&v->lock);
    for (size_t i = 0; i < v->keys.n && !has_key; i++)
        has_key = v->keys.keys[i].id == login->key;
    pthread_mutex_unlock(&v->lock);
    return has_key && clock_wall_ms(v->clock) < login->expires_ms;
}

bool jwt_may_reach_job(const struct jwt_verifier *v, struct bytes job)
{
    for (size_t i = 0; i < v->settings->n_jobs; i++)
        if (bytes_eq_str(job, v->settings->jobs[i]))
            return true;
    return v->settings->n_jobs == 0;
}
