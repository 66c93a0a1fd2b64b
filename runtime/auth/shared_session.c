// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/shared_session.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/hex.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"

enum {
    KEY_SIZE = 1 + 8,
    NUMBER_DIGITS = 16,
    AT_STATE = 1,
    AT_KIND = 2,
    AT_EXPIRY = 3,
    AT_LATEST_EXPIRY = AT_EXPIRY + 8,
    AT_HASH = AT_LATEST_EXPIRY + 8,
    AT_STAMP = AT_HASH + CRYPTO_SHA256_BYTES,
    AT_TOKEN = AT_STAMP + CRYPTO_SHA256_BYTES,
    AT_PRINCIPAL = AT_TOKEN + SECRET_SIZE - 1,
};

// --- entries ---

bool shared_session_is_valid(struct access_entry entry)
{
    struct bytes v = entry.value;

    if (entry.key.n != KEY_SIZE || !is_shared_session_id(load_be64(entry.key.p + 1)))
        return false;
    return bytes_is_null(v) || (v.n > AT_PRINCIPAL && v.n <= AT_PRINCIPAL + PRINCIPAL_NAME_MAX &&
                                v.p[0] == VERSION_OF(SHARED_SESSION) &&
                                v.p[AT_STATE] <= SHARED_CLOSED && v.p[AT_KIND] <= SHARED_USER);
}

static void decode(struct access_entry entry, struct shared_session *out)
{
    const uint8_t *v = entry.value.p;

    ASSERT(v != NULL && shared_session_is_valid(entry));
    *out = (struct shared_session){.id = load_be64(entry.key.p + 1),
                                   .state = v[AT_STATE],
                                   .expires_ms = (int64_t)load_be64(v + AT_EXPIRY),
                                   .expires_max_ms = (int64_t)load_be64(v + AT_LATEST_EXPIRY),
                                   .login = {.kind = v[AT_KIND]}};
    memcpy(out->hash, v + AT_HASH, sizeof out->hash);
    memcpy(out->login.stamp, v + AT_STAMP, sizeof out->login.stamp);
    memcpy(out->token, v + AT_TOKEN, SECRET_SIZE - 1);
    memcpy(out->login.principal, v + AT_PRINCIPAL, entry.value.n - AT_PRINCIPAL);
}

static void put(struct access_changes *changes, const struct shared_session *s)
{
    struct buf key = BUF_EMPTY, value = BUF_EMPTY;

    access_key_session(s->id, &key);
    buf_append_byte(&value, VERSION_OF(SHARED_SESSION));
    buf_append_byte(&value, (uint8_t)s->state);
    buf_append_byte(&value, (uint8_t)s->login.kind);
    buf_append_be64(&value, (uint64_t)s->expires_ms);
    buf_append_be64(&value, (uint64_t)s->expires_max_ms);
    buf_append(&value, s->hash, sizeof s->hash);
    buf_append(&value, s->login.stamp, sizeof s->login.stamp);
    buf_append(&value, s->token, SECRET_SIZE - 1);
    buf_append_str(&value, s->login.principal);
    access_changes_add(changes, (struct access_entry){buf_bytes(&key), buf_bytes(&value)});
    buf_deinit(&key);
    buf_deinit(&value);
}

static bool get(struct authorizer *a, uint64_t id, struct shared_session *out)
{
    struct buf key = BUF_EMPTY, value = BUF_EMPTY;

    access_key_session(id, &key);
    bool found = authorizer_get(a, buf_bytes(&key), &value);

    if (found)
        decode((struct access_entry){buf_bytes(&key), buf_bytes(&value)}, out);
    buf_deinit(&key);
    buf_deinit(&value);
    return found;
}

// --- logins ---

static void stamp_credential(const struct scram_credential *c, uint8_t out[CRYPTO_SHA256_BYTES])
{
    crypto_hmac(CRYPTO_SHA256, bytes_of(c->salt, c->salt_size),
                bytes_of(c->stored_key, scram_key_size(c->mechanism)), out);
}

static const enum scram_mechanism mechanisms[] = {SCRAM_SHA_256, SCRAM_SHA_512};

bool shared_login_init(struct shared_login *out, struct authorizer *a, enum shared_login_kind kind,
                       const struct principal *p, const struct token *t)
{
    struct scram_credential c;

    *out = (struct shared_login){.kind = kind};
    memcpy(out->principal, p->name, sizeof out->principal);
    if (kind == SHARED_TOKEN)
        memcpy(out->stamp, t->is_by_previous ? t->previous.id : t->id, TOKEN_ID_LENGTH);
    for (size_t i = 0; kind == SHARED_USER && i < ARRAY_LEN(mechanisms); i++) {
        if (authorizer_find_credential(a, principal_user(p), mechanisms[i], &c) &&
            c.serial == p->credential) {
            stamp_credential(&c, out->stamp);
            return true;
        }
    }
    return kind != SHARED_USER;
}

static bool resolve_user(const struct shared_login *l, struct authorizer *a, struct principal *p)
{
    struct bytes user =
        bytes_str(l->principal + strnlen(l->principal, strlen(PRINCIPAL_USER_PREFIX)));
    uint8_t stamp[CRYPTO_SHA256_BYTES];
    struct scram_credential c;

    for (size_t i = 0; i < ARRAY_LEN(mechanisms); i++) {
        if (!authorizer_find_credential(a, user, mechanisms[i], &c))
            continue;
        stamp_credential(&c, stamp);
        if ((memcmp(stamp, l->stamp, sizeof stamp) == 0 ||
             fail_switch("session_outlives_password")) &&
            principal_init_user(p, a, user, NULL)) {
            p->credential = c.serial;
            return true;
        }
    }
    return false;
}

bool shared_login_resolve(const struct shared_login *l, struct authorizer *a, int64_t now_ms,
                          struct principal *p, struct token *t)
{
    if (l->kind == SHARED_USER)
        return resolve_user(l, a, p);
    if (l->kind == SHARED_ADMIN)
        principal_init_local_admin(p, NULL);
    else if (authorizer_find_token_id(a, bytes_of(l->stamp, TOKEN_ID_LENGTH), now_ms, t))
        principal_init_token(p, t, NULL);
    else
        return false;
    return true;
}

static bool has_valid_login(struct authorizer *a, const struct shared_session *s, int64_t now_ms)
{
    struct principal p;
    struct token t;

    return shared_login_resolve(&s->login, a, now_ms, &p, &t);
}

// --- lookups ---

static uint64_t number_at(const char *text)
{
    char digits[NUMBER_DIGITS + 1] = "";

    return strtoull(memcpy(digits, text, NUMBER_DIGITS), NULL, 16);
}

int shared_session_find(struct authorizer *a, const char *secret, enum shared_state state,
                        int64_t now_ms, struct shared_session *out)
{
    uint8_t hash[CRYPTO_SHA256_BYTES];

    if (bytes_str(secret).n != SHARED_SECRET_SIZE - 1)
        return LEAT_ENOTFOUND;
    if (!get(a, number_at(secret), out) || out->state < state) {
        int64_t issued_ms = (int64_t)number_at(secret + NUMBER_DIGITS);

        return issued_ms > now_ms - SHARED_ARRIVAL_MS && issued_ms < now_ms + SHARED_ARRIVAL_MS &&
                       !fail_switch("session_does_not_wait")
                   ? LEAT_EAGAIN
                   : LEAT_ENOTFOUND;
    }
    crypto_digest(CRYPTO_SHA256, bytes_str(secret), hash);
    return out->state == state && now_ms < out->expires_ms &&
                   crypto_equal(bytes_of(hash, sizeof hash), bytes_of(out->hash, sizeof hash))
               ? 0
               : LEAT_ENOTFOUND;
}

static bool get_open(struct authorizer *a, uint64_t id, int64_t now_ms, struct shared_session *out)
{
    return get(a, id, out) && out->state == SHARED_OPEN && now_ms < out->expires_ms;
}

bool shared_session_is_open(struct authorizer *a, uint64_t id, int64_t now_ms)
{
    struct shared_session s;

    return get_open(a, id, now_ms, &s) && has_valid_login(a, &s, now_ms);
}

bool shared_session_is_due(const struct shared_session *s, int64_t now_ms)
{
    return s->expires_ms < s->expires_max_ms &&
           (s->expires_ms <= now_ms + SESSION_IDLE_MS - SHARED_RENEWAL_MS ||
            fail_switch("session_renews_always"));
}

// --- changes ---

static void write_random(char out[SECRET_SIZE])
{
    uint8_t random[(SECRET_SIZE - 1) / 2];

    random_entropy(random, sizeof random);
    hex_write(bytes_of(random, sizeof random), out);
}

// Gives the session a new code or cookie.
static void issue(struct shared_change *c, struct shared_session *s)
{
    char random[SECRET_SIZE];

    write_random(random);
    snprintf(c->secret, sizeof c->secret, "%016" PRIx64 "%016" PRIx64 "%s", s->id,
             (uint64_t)c->now_ms, random);
    crypto_digest(CRYPTO_SHA256, bytes_str(c->secret), s->hash);
}

// Some sessions, and the one to evict from them: a closed one, or else the one that expires first.
struct crowd {
    size_t n;
    struct bytes victim;
    int64_t rank;
    int64_t changed_ms; // when the victim got its state, or was renewed
};

static int64_t lifetime_ms(enum shared_state state)
{
    return state == SHARED_OFFERED ? SESSION_CODE_MS
           : state == SHARED_OPEN  ? SESSION_IDLE_MS
                                   : 2 * SHARED_ARRIVAL_MS;
}

static void crowd_add(struct crowd *c, struct bytes key, const struct shared_session *s)
{
    int64_t rank = s->state == SHARED_CLOSED ? 0 : s->expires_ms;

    if (c->n++ == 0 || rank < c->rank) {
        c->victim = key;
        c->rank = rank;
        c->changed_ms = s->expires_ms - lifetime_ms(s->state);
    }
}

// Removes the expired sessions, and another if there is no room. A principal other than the
// administrator that has SESSIONS_PER_PRINCIPAL sessions evicts its own. Returns false if that one
// is too new: a flood of offers would make the other nodes' logouts and revocations conflict.
static bool make_room(const struct shared_change *c, struct authorizer *a,
                      struct access_changes *out)
{
    struct crowd all = {0}, own = {0};
    struct access_entry *entries;
    struct shared_session s;
    size_t n = authorizer_list(a, ACCESS_SESSION, &out->arena, &entries);

    for (size_t i = 0; i < n; i++) {
        decode(entries[i], &s);
        if (c->now_ms >= s.expires_ms) {
            access_changes_add(out, (struct access_entry){entries[i].key, BYTES_NULL});
            continue;
        }
        crowd_add(&all, entries[i].key, &s);
        if (c->login.kind != SHARED_ADMIN && strcmp(s.login.principal, c->login.principal) == 0)
            crowd_add(&own, entries[i].key, &s);
    }
    if (own.n >= SESSIONS_PER_PRINCIPAL && llabs(c->now_ms - own.changed_ms) < SHARED_EVICTION_MS)
        return false;
    if (own.n >= SESSIONS_PER_PRINCIPAL)
        access_changes_add(out, (struct access_entry){own.victim, BYTES_NULL});
    else if (all.n >= SHARED_SESSIONS_MAX)
        access_changes_add(out, (struct access_entry){all.victim, BYTES_NULL});
    return true;
}

static bool offer(struct shared_change *c, struct authorizer *a, struct access_changes *out)
{
    struct shared_session s = {.id = random_entropy_u64() | (uint64_t)1 << 63,
                               .state = SHARED_OFFERED,
                               .expires_ms = c->now_ms + SESSION_CODE_MS,
                               .login = c->login};

    if (!make_room(c, a, out))
        return false;
    issue(c, &s);
    put(out, &s);
    return true;
}

static void put_closed(struct access_changes *out, struct shared_session s, int64_t now_ms)
{
    s.state = SHARED_CLOSED;
    s.expires_ms = now_ms + lifetime_ms(SHARED_CLOSED);
    put(out, &s);
}

static bool is_same_login(const struct shared_login *a, const struct shared_login *b)
{
    return a->kind == b->kind && strcmp(a->principal, b->principal) == 0 &&
           memcmp(a->stamp, b->stamp, sizeof a->stamp) == 0;
}

// A browser's tabs share one cookie, so its open session of the same login is reused.
static int redeem(struct shared_change *c, struct authorizer *a, struct access_changes *out)
{
    struct shared_session s, open;
    int rc = shared_session_find(a, c->code, SHARED_OFFERED, c->now_ms, &s);

    if (rc != 0 || !has_valid_login(a, &s, c->now_ms))
        return rc != 0 ? rc : LEAT_ENOTFOUND;
    if (shared_session_find(a, c->cookie, SHARED_OPEN, c->now_ms, &open) == 0 &&
        is_same_login(&open.login, &s.login)) {
        put_closed(out, s, c->now_ms);
        s = open;
        memcpy(c->secret, c->cookie, sizeof c->secret);
    } else {
        if (fail_switch("session_code_stays"))
            s.id++;
        s.state = SHARED_OPEN;
        issue(c, &s);
        write_random(s.token);
    }
    s.expires_ms = c->now_ms + SESSION_IDLE_MS;
    s.expires_max_ms = c->now_ms + SESSION_MS;
    memcpy(c->token, s.token, sizeof c->token);
    put(out, &s);
    return 0;
}

int shared_session_plan(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    struct shared_change *c = arg;
    struct shared_session s;
    int rc = crypto_load(e);

    if (rc != 0)
        return rc;
    switch (c->event) {
    case SHARED_OFFER:
        if (!offer(c, a, out))
            return err_set(e, LEAT_ELIMIT, "it logs in too often");
        break;
    case SHARED_REDEEM:
        if ((rc = redeem(c, a, out)) != 0)
            return err_set(e, rc, "the code is not valid");
        break;
    case SHARED_RENEW:
        if (get_open(a, c->id, c->now_ms, &s) && shared_session_is_due(&s, c->now_ms)) {
            s.expires_ms = min_i64(c->now_ms + SESSION_IDLE_MS, s.expires_max_ms);
            put(out, &s);
        }
        break;
    case SHARED_CLOSE:
        if (get(a, c->id, &s) && !fail_switch("session_outlives_logout"))
            put_closed(out, s, c->now_ms);
        break;
    }
    return 0;
}
