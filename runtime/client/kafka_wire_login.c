// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/kafka_wire_login.h"

#include "runtime/base/base64.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"
#include "runtime/wire/errors.h"
#include "runtime/wire/messages.h"

// Fewer iterations would let a false server guess the password cheaply; more would stall us.
enum { ITERATIONS_MIN = 4096, ITERATIONS_MAX = 1000000, NONCE_BYTES = 18 };

struct login {
    struct wire_client *client;
    const char *mechanism, *user, *password;
};

static int refused(const struct login *l, const char *why, struct err *e)
{
    return err_set(e, LEAT_EINVAL, "cannot log in at %s as %s with %s: %s", l->client->address,
                   l->user, l->mechanism, why);
}

static int handshake(const struct login *l, struct err *e)
{
    struct sasl_handshake_request request = {bytes_str(l->mechanism)};
    struct sasl_handshake_response response;
    int rc = wire_client_call(l->client, WIRE_SASL_HANDSHAKE, 1, &request, &response, e);

    if (rc != 0 || response.error_code == KAFKA_OK)
        return rc;
    return refused(l, "that listener does not offer the mechanism", e);
}

// Sends one token, and returns the server's in `reply`.
static int exchange(const struct login *l, struct bytes token, struct bytes *reply, struct err *e)
{
    struct sasl_authenticate_request request = {token};
    struct sasl_authenticate_response response;
    int rc = wire_client_call(l->client, WIRE_SASL_AUTHENTICATE, 0, &request, &response, e);

    *reply = response.auth_bytes;
    if (rc != 0 || response.error_code == KAFKA_OK)
        return rc;
    return refused(l, "sasl.username or sasl.password is wrong", e);
}

static int log_in_plain(const struct login *l, struct err *e)
{
    struct buf token = BUF_EMPTY;
    struct bytes reply;

    buf_append_byte(&token, 0);
    buf_append(&token, l->user, strlen(l->user) + 1);
    buf_append_str(&token, l->password);
    int rc = exchange(l, buf_bytes(&token), &reply, e);
    buf_deinit(&token);
    return rc;
}

// --- SCRAM ---

static const char *encode(struct arena *a, struct bytes data)
{
    struct buf text = BUF_EMPTY;

    base64_append(&text, data);
    return arena_move_str(a, &text);
}

static const char *first_message_bare(struct arena *a, const char *user, const char *nonce)
{
    struct buf text = BUF_EMPTY;

    buf_append_str(&text, "n=");
    for (const char *p = user; *p != 0; p++) {
        if (*p == '=' || *p == ',')
            buf_append_str(&text, *p == '=' ? "=3D" : "=2C");
        else
            buf_append_byte(&text, (uint8_t)*p);
    }
    buf_printf(&text, ",r=%s", nonce);
    return arena_move_str(a, &text);
}

// Takes the next attribute from `rest`. Returns its value, or "" if it has another name.
static const char *next_attribute(char **rest, char name)
{
    const char *field = strsep(rest, ",");

    return field != NULL && field[0] == name && field[1] == '=' ? field + 2 : "";
}

bool wire_challenge_parse(struct bytes message, const char *own_nonce, struct arena *a,
                          struct wire_challenge *out)
{
    out->text = (const char *)arena_copy(a, message).p;
    char *rest = arena_strdup(a, out->text);
    out->nonce = next_attribute(&rest, 'r');
    return strncmp(out->nonce, own_nonce, strlen(own_nonce)) == 0 &&
           base64_read(bytes_str(next_attribute(&rest, 's')), a, &out->salt) &&
           number_parse_int(bytes_str(next_attribute(&rest, 'i')), &out->iterations) == 0 &&
           out->iterations >= ITERATIONS_MIN && out->iterations <= ITERATIONS_MAX;
}

// Sends the client's proof, and checks the server's signature in the response.
static int prove(const struct login *l, enum crypto_hash hash, const char *first,
                 const struct wire_challenge *c, struct err *e)
{
    uint8_t salted[CRYPTO_DIGEST_BYTES_MAX], key[CRYPTO_DIGEST_BYTES_MAX];
    uint8_t stored[CRYPTO_DIGEST_BYTES_MAX], proof[CRYPTO_DIGEST_BYTES_MAX];
    struct arena *a = &l->client->arena;
    size_t n = crypto_digest_size(hash);
    const char *final = arena_printf(a, "c=biws,r=%s", c->nonce);
    struct bytes transcript = bytes_str(arena_printf(a, "%s,%s,%s", first, c->text, final)), reply;

    crypto_pbkdf2(hash, bytes_str(l->password), c->salt, (uint32_t)c->iterations, salted);
    crypto_hmac(hash, bytes_of(salted, n), BYTES_LIT("Client Key"), key);
    crypto_digest(hash, bytes_of(key, n), stored);
    crypto_hmac(hash, bytes_of(stored, n), transcript, proof);
    for (size_t i = 0; i < n; i++)
        proof[i] ^= key[i];
    final = arena_printf(a, "%s,p=%s", final, encode(a, bytes_of(proof, n)));
    int rc = exchange(l, bytes_str(final), &reply, e);

    crypto_hmac(hash, bytes_of(salted, n), BYTES_LIT("Server Key"), key);
    crypto_hmac(hash, bytes_of(key, n), transcript, proof);
    if (rc == 0 && !bytes_eq_str(reply, arena_printf(a, "v=%s", encode(a, bytes_of(proof, n)))))
        return refused(l, "the server could not prove that it knows the user", e);
    return rc;
}

static int log_in_scram(const struct login *l, enum crypto_hash hash, struct err *e)
{
    struct arena *a = &l->client->arena;
    uint8_t entropy[NONCE_BYTES];
    struct wire_challenge challenge;
    struct bytes reply = BYTES_NULL;

    random_entropy(entropy, sizeof entropy);
    const char *nonce = encode(a, bytes_of(entropy, sizeof entropy));
    const char *first = first_message_bare(a, l->user, nonce);
    int rc = crypto_load(e);
    if (rc == 0)
        rc = exchange(l, bytes_str(arena_printf(a, "n,,%s", first)), &reply, e);
    if (rc != 0)
        return rc;
    if (!wire_challenge_parse(reply, nonce, a, &challenge))
        return refused(l, "the server's challenge is invalid", e);
    return prove(l, hash, first, &challenge, e);
}

// --- connecting ---

static int check_supported(const struct kafka_access *access, const char *mechanism, struct err *e)
{
    static const char *const stores[] = {"ssl.keystore.location", "ssl.ca.pem",
                                         "ssl.certificate.pem", "ssl.crl.location"};

    for (size_t i = 0; i < ARRAY_LEN(stores); i++)
        if (kafka_access_get(access, stores[i], NULL) != NULL)
            return err_set(e, LEAT_EUSAGE,
                           "this command does not support %s: it takes PEM files in "
                           "ssl.ca.location, ssl.certificate.location and ssl.key.location",
                           stores[i]);
    if (!kafka_access_uses_sasl(access) || strcmp(mechanism, "PLAIN") == 0 ||
        strcmp(mechanism, "SCRAM-SHA-256") == 0 || strcmp(mechanism, "SCRAM-SHA-512") == 0)
        return 0;
    return err_set(e, LEAT_EUSAGE,
                   "this command supports PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512, not %s; use "
                   "Kafka's kafka-transactions.sh with --command-config",
                   mechanism);
}

int wire_client_connect(struct wire_client *c, const struct kafka_access *access, struct err *e)
{
    struct login l = {c, kafka_access_get(access, "sasl.mechanism", ""),
                      kafka_access_get(access, "sasl.username", ""),
                      kafka_access_get(access, "sasl.password", "")};
    struct tls_client_config tls = {kafka_access_get(access, "ssl.ca.location", NULL),
                                    kafka_access_get(access, "ssl.certificate.location", NULL),
                                    kafka_access_get(access, "ssl.key.location", NULL),
                                    kafka_access_get(access, "ssl.key.password", NULL)};
    int rc = check_supported(access, l.mechanism, e);

    *c = (struct wire_client){.stream.fd = -1};
    if (rc == 0)
        rc = wire_client_open(c, access->brokers, e);
    if (rc == 0 && kafka_access_uses_tls(access))
        rc = tcp_stream_start_tls(&c->stream, c->address, &tls, "ssl.ca.location", e);
    if (rc != 0 || !kafka_access_uses_sasl(access))
        return rc;
    rc = handshake(&l, e);
    if (rc != 0)
        return rc;
    if (strcmp(l.mechanism, "PLAIN") == 0)
        return log_in_plain(&l, e);
    return log_in_scram(
        &l, strcmp(l.mechanism, "SCRAM-SHA-256") == 0 ? CRYPTO_SHA256 : CRYPTO_SHA512, e);
}
