// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/sasl.h"

#include "runtime/auth/authorizer.h"
#include "runtime/base/base64.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"

enum { SERVER_NONCE_BYTES = 24 };

static enum scram_mechanism scram_mechanism_of(enum sasl_mechanism mechanism)
{
    ASSERT(mechanism == SASL_SCRAM_SHA_256 || mechanism == SASL_SCRAM_SHA_512);
    return mechanism == SASL_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
}

const char *sasl_mechanism_name(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_PLAIN ? "PLAIN" : scram_mechanism_name(scram_mechanism_of(mechanism));
}

bool sasl_is_offered(const struct listener_config *listener, enum sasl_mechanism mechanism)
{
    if (listener->token_only)
        return mechanism == SASL_PLAIN;
    return (listener->methods & (mechanism == SASL_PLAIN ? AUTH_PLAIN : AUTH_SCRAM)) != 0;
}

static enum sasl_result refuse(struct sasl *s, const char *reason)
{
    s->reason = reason;
    s->principal = (struct principal){0};
    buf_clear(&s->reply);
    return SASL_REFUSED;
}

// --- PLAIN (RFC 4616) ---

// Takes the text before the next NUL. Returns false if there is no NUL.
static bool take_terminated(struct bytes *rest, struct bytes *out)
{
    const uint8_t *nul = rest->n > 0 ? memchr(rest->p, 0, rest->n) : NULL;

    if (nul == NULL)
        return false;
    *out = bytes_of(rest->p, (size_t)(nul - rest->p));
    *rest = bytes_of(nul + 1, rest->n - out->n - 1);
    return true;
}

static enum sasl_result check_admin_token(struct sasl *s, struct bytes password)
{
    if (!address_is_loopback(s->host))
        return refuse(s, "the admin token is accepted only from loopback");
    if (s->admin_token == NULL || !crypto_equal(password, bytes_str(s->admin_token)))
        return refuse(s, "wrong admin token");
    principal_init_local_admin(&s->principal, s->host);
    return SASL_ACCEPTED;
}

static enum sasl_result step_plain(struct sasl *s, struct bytes token)
{
    struct bytes password = token;
    struct bytes authorization_id;

    if (token.n > SCRAM_MESSAGE_BYTES_MAX)
        return refuse(s, "the PLAIN message is too long");
    if (!take_terminated(&password, &authorization_id) || !take_terminated(&password, &s->user) ||
        s->user.n == 0 || password.n == 0 || memchr(password.p, 0, password.n) != NULL)
        return refuse(s, "malformed PLAIN message");
    if (authorization_id.n > 0 && !bytes_eq(authorization_id, s->user))
        return refuse(s, "the authorization id is not the user");
    if (bytes_eq_str(s->user, USER_LOCAL_ADMIN))
        return check_admin_token(s, password);
    if (s->token_only)
        return refuse(s, "this listener accepts only the admin token");
    s->password = (struct password_login){s->user, password, s->host};
    return SASL_CHECK_PASSWORD;
}

// --- SCRAM ---

// Makes up a credential that looks like one from `leat user add`. Its keys are zero.
static void make_decoy(const struct sasl *s, struct scram_credential *out)
{
    uint8_t secret[AUTHORIZER_SECRET_SIZE];
    uint8_t key[CRYPTO_SHA256_BYTES];

    static_assert(SCRAM_SALT_SIZE == CRYPTO_SHA256_BYTES, "the salt is one digest");
    *out = (struct scram_credential){.mechanism = scram_mechanism_of(s->mechanism),
                                     .iterations = SCRAM_ITERATIONS_MAX,
                                     .salt_size = SCRAM_SALT_SIZE};
    if (fail_switch("scram_constant_salt"))
        return;
    authorizer_secret(s->users, secret);
    crypto_hmac(CRYPTO_SHA256, bytes_of(secret, sizeof secret),
                bytes_str(sasl_mechanism_name(s->mechanism)), key);
    crypto_hmac(CRYPTO_SHA256, bytes_of(key, sizeof key), s->user, out->salt);
    crypto_wipe(secret, sizeof secret);
}

// Copies the user's credential, or returns false and a decoy. The decoy is computed in both cases,
// so that they take the same time.
static bool find_credential(const struct sasl *s, struct scram_credential *out)
{
    struct scram_credential decoy;

    make_decoy(s, &decoy);
    bool known = authorizer_find_credential(s->users, s->user, decoy.mechanism, out);

    if (!known)
        *out = decoy;
    return known;
}

static enum sasl_result step_scram_first(struct sasl *s, struct bytes token)
{
    const char *reason = scram_read_first(&s->scram, token);
    struct scram_credential credential;
    uint8_t entropy[SERVER_NONCE_BYTES];
    struct buf nonce = BUF_EMPTY;

    s->user = buf_bytes(&s->scram.user);
    if (reason != NULL)
        return refuse(s, reason);
    (void)find_credential(s, &credential);
    random_entropy(entropy, sizeof entropy);
    base64_append(&nonce, bytes_of(entropy, sizeof entropy));
    scram_write_challenge(&s->scram, &credential, buf_bytes(&nonce), &s->reply);
    buf_deinit(&nonce);
    return SASL_CHALLENGE;
}

// The credential is read again, so a password that was changed since the challenge is refused.
static enum sasl_result step_scram_final(struct sasl *s, struct bytes token)
{
    struct scram_credential credential;
    bool known = find_credential(s, &credential);
    const char *reason = scram_verify(&s->scram, &credential, token, &s->reply);

    if (!known)
        return refuse(s, "no such user, or no credential for this mechanism");
    if (reason != NULL)
        return refuse(s, reason);
    if (!principal_init_user(&s->principal, s->users, s->user, s->host))
        return refuse(s, "the user name is reserved");
    s->principal.credential = credential.serial;
    return SASL_ACCEPTED;
}

enum sasl_result sasl_step(struct sasl *s, struct bytes token)
{
    enum sasl_result result;

    ASSERT(!s->ended && (s->mechanism == SASL_PLAIN || !s->token_only));
    buf_clear(&s->reply);
    if (s->mechanism == SASL_PLAIN)
        result = step_plain(s, token);
    else if (s->n_steps == 0)
        result = step_scram_first(s, token);
    else
        result = step_scram_final(s, token);
    s->n_steps++;
    s->ended = result != SASL_CHALLENGE;
    return result;
}

void sasl_deinit(struct sasl *s)
{
    buf_deinit(&s->reply);
    scram_deinit(&s->scram);
}
