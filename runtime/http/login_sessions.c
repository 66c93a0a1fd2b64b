// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/login_sessions.h"

#include "runtime/base/hex.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"

void secret_generate(char out[SECRET_SIZE])
{
    uint8_t secret[(SECRET_SIZE - 1) / 2];

    random_entropy(secret, sizeof secret);
    hex_write(bytes_of(secret, sizeof secret), out);
}

bool secret_matches(const char *given, const char *secret)
{
    struct bytes a = bytes_str(given), b = bytes_str(secret);
    unsigned difference = 0;

    if (a.n == 0 || a.n != b.n)
        return false;
    for (size_t i = 0; i < a.n; i++)
        difference |= a.p[i] ^ b.p[i];
    return difference == 0;
}

static bool is_same_login(const struct http_caller *a, const struct http_caller *b)
{
    return a->kind == b->kind && a->principal.credential == b->principal.credential &&
           strcmp(a->principal.alias, b->principal.alias) == 0 &&
           memcmp(a->certificate.chain, b->certificate.chain, sizeof a->certificate.chain) == 0 &&
           strcmp(a->principal.name, b->principal.name) == 0;
}

static struct console_session *slot_to_evict(struct sessions *s, const struct http_caller *caller,
                                             int64_t now)
{
    struct console_session *first = &s->slots[0], *first_own = NULL;
    int n_own = 0;

    for (struct console_session *p = s->slots; p < s->slots + SESSIONS_MAX; p++) {
        if (p->expires < first->expires)
            first = p;
        if (now >= p->expires || strcmp(p->caller.principal.name, caller->principal.name) != 0)
            continue;
        n_own++;
        if (first_own == NULL || p->expires < first_own->expires)
            first_own = p;
    }
    return caller->kind != CALLER_ADMIN && n_own >= SESSIONS_PER_PRINCIPAL ? first_own : first;
}

const struct console_session *sessions_offer(struct sessions *s, const struct http_caller *caller,
                                             int64_t now)
{
    struct console_session *slot = slot_to_evict(s, caller, now);

    *slot = (struct console_session){.expires = now + SESSION_CODE_MS, .caller = *caller};
    slot->caller.session = ++s->last_serial;
    secret_generate(slot->code);
    return slot;
}

bool sessions_is_open(const struct sessions *s, uint64_t serial, int64_t now)
{
    for (int i = 0; i < SESSIONS_MAX; i++)
        if (s->slots[i].caller.session == serial)
            return now < s->slots[i].expires;
    return false;
}

struct console_session *sessions_find(struct sessions *s, const char *cookie, int64_t now)
{
    for (int i = 0; i < SESSIONS_MAX; i++) {
        struct console_session *p = &s->slots[i];
        if (now >= p->expires || !secret_matches(cookie, p->cookie))
            continue;
        p->expires = min_i64(now + SESSION_IDLE_MS, p->expires_max);
        return p;
    }
    return NULL;
}

const struct console_session *sessions_redeem(struct sessions *s, const char *code,
                                              const char *cookie, int64_t now)
{
    for (int i = 0; i < SESSIONS_MAX; i++) {
        struct console_session *offer = &s->slots[i], *open;
        if (now >= offer->expires || !secret_matches(code, offer->code))
            continue;
        memset(offer->code, 0, sizeof offer->code);
        open = sessions_find(s, cookie, now);
        if (open != NULL && is_same_login(&open->caller, &offer->caller)) {
            *offer = (struct console_session){0};
        } else {
            open = offer;
            secret_generate(open->cookie);
            secret_generate(open->token);
        }
        open->expires = now + SESSION_IDLE_MS;
        open->expires_max = now + SESSION_MS;
        return open;
    }
    return NULL;
}
