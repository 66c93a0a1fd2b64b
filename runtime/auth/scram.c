// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/scram.h"

#include <ctype.h>

#include "runtime/base/base64.h"
#include "runtime/base/failpoint.h"
#include "runtime/io/crypto.h"

#define MALFORMED "malformed SCRAM message"

void scram_deinit(struct scram *x)
{
    buf_deinit(&x->user);
    buf_deinit(&x->binding);
    buf_deinit(&x->nonce);
    buf_deinit(&x->auth_message);
    *x = (struct scram){0};
}

// --- syntax ---

// Takes the text up to the next comma. After the last field, `rest` and later fields are null.
static struct bytes take_field(struct bytes *rest)
{
    struct bytes field = *rest;
    const uint8_t *comma = rest->n > 0 ? memchr(rest->p, ',', rest->n) : NULL;

    if (comma != NULL)
        field.n = (size_t)(comma - field.p);
    *rest = comma != NULL ? bytes_of(comma + 1, rest->n - field.n - 1) : BYTES_NULL;
    return field;
}

// Returns the value of the attribute `name=value`, or null if `field` is anything else.
static struct bytes value_of(struct bytes field, char name)
{
    bool matches = field.n > 2 && field.p[0] == (uint8_t)name && field.p[1] == '=';

    return matches ? bytes_of(field.p + 2, field.n - 2) : BYTES_NULL;
}

static bool is_message(struct bytes message)
{
    return message.n > 0 && message.n <= SCRAM_MESSAGE_BYTES_MAX &&
           memchr(message.p, 0, message.n) == NULL;
}

static bool is_nonce(struct bytes nonce)
{
    for (size_t i = 0; i < nonce.n; i++)
        if (nonce.p[i] < '!' || nonce.p[i] > '~')
            return false;
    return nonce.n > 0;
}

// Appends a name with "=2C" and "=3D" replaced. Returns false for any other use of "=".
static bool unescape_name(struct bytes name, struct buf *out)
{
    for (size_t i = 0; i < name.n; i++) {
        struct bytes rest = bytes_of(name.p + i, name.n - i);
        bool comma = bytes_starts(rest, BYTES_LIT("=2C"));

        if (name.p[i] == '=' && !comma && !bytes_starts(rest, BYTES_LIT("=3D")))
            return false;
        buf_append_byte(out, comma ? ',' : name.p[i]);
        if (name.p[i] == '=')
            i += 2;
    }
    return name.n > 0;
}

// Checks optional extensions, which are ignored. Kafka allows names of several letters.
static const char *check_extensions(struct bytes rest)
{
    while (!bytes_is_null(rest)) {
        struct bytes field = take_field(&rest);
        size_t n = 0;

        while (n < field.n && isalpha(field.p[n]))
            n++;
        if (n == 0 || n + 1 >= field.n || field.p[n] != '=')
            return MALFORMED;
        if (bytes_eq_nocase(bytes_of(field.p, n), "tokenauth"))
            return "delegation tokens are not supported";
        if (n == 1 && field.p[0] == 'm')
            return "mandatory SCRAM extensions are not supported";
    }
    return NULL;
}

// --- the exchange ---

const char *scram_read_first(struct scram *x, struct bytes message)
{
    ASSERT(x->auth_message.n == 0);
    if (!is_message(message))
        return MALFORMED;
    struct bytes rest = message;
    struct bytes binding_flag = take_field(&rest);
    struct bytes authorization_id = take_field(&rest);
    struct bytes bare = rest;
    struct bytes name = value_of(take_field(&rest), 'n');
    struct bytes nonce = value_of(take_field(&rest), 'r');

    if (bytes_starts(binding_flag, BYTES_LIT("p=")))
        return "channel binding is not supported";
    if (!bytes_eq_str(binding_flag, "n") && !bytes_eq_str(binding_flag, "y"))
        return MALFORMED;
    if (!is_nonce(nonce) || !unescape_name(name, &x->user))
        return MALFORMED;
    if (authorization_id.n > 0 && !bytes_eq(value_of(authorization_id, 'a'), name))
        return "the authorization id is not the user";
    base64_append(&x->binding, bytes_of(message.p, message.n - bare.n));
    buf_append_bytes(&x->nonce, nonce);
    x->client_nonce_size = nonce.n;
    buf_append_bytes(&x->auth_message, bare);
    return check_extensions(rest);
}

void scram_write_challenge(struct scram *x, const struct scram_credential *credential,
                           struct bytes server_nonce, struct buf *out)
{
    ASSERT(x->nonce.n == x->client_nonce_size && x->nonce.n > 0 && is_nonce(server_nonce));
    size_t start = out->n;

    buf_append_bytes(&x->nonce, server_nonce);
    buf_printf(out, "r=%.*s,s=", BYTES_FMT(x->nonce));
    base64_append(out, bytes_of(credential->salt, credential->salt_size));
    buf_printf(out, ",i=%d", credential->iterations);
    buf_append_byte(&x->auth_message, ',');
    buf_append(&x->auth_message, out->p + start, out->n - start);
}

// Returns whether `nonce` is the challenge's. librdkafka before 2.6.1 sends its own part once more
// in front. That exact form is accepted too: it still contains the whole nonce, and is signed.
static bool is_our_nonce(const struct scram *x, struct bytes nonce)
{
    size_t repeated = x->client_nonce_size;

    if (nonce.n == repeated + x->nonce.n && bytes_starts(nonce, bytes_of(x->nonce.p, repeated)))
        nonce = bytes_of(nonce.p + repeated, x->nonce.n);
    return crypto_equal(nonce, buf_bytes(&x->nonce)) || fail_switch("scram_no_nonce_check");
}

static enum crypto_hash hash_of(const struct scram_credential *credential)
{
    return credential->mechanism == SCRAM_SHA_256 ? CRYPTO_SHA256 : CRYPTO_SHA512;
}

// Recovers ClientKey from the proof, and compares its hash with StoredKey.
static bool is_right_proof(const struct scram *x, const struct scram_credential *credential,
                           struct bytes text)
{
    struct bytes stored_key =
        bytes_of(credential->stored_key, scram_key_size(credential->mechanism));
    uint8_t client_key[SCRAM_KEY_MAX];
    uint8_t digest[SCRAM_KEY_MAX];
    struct bytes proof;
    struct arena arena;

    arena_init(&arena);
    bool right = base64_read(text, &arena, &proof) && proof.n == stored_key.n;

    if (right) {
        crypto_hmac(hash_of(credential), stored_key, buf_bytes(&x->auth_message), client_key);
        for (size_t i = 0; i < proof.n; i++)
            client_key[i] ^= proof.p[i];
        crypto_digest(hash_of(credential), bytes_of(client_key, proof.n), digest);
        crypto_wipe(client_key, sizeof client_key);
        right = crypto_equal(bytes_of(digest, proof.n), stored_key);
    }
    arena_deinit(&arena);
    return right;
}

static void write_signature(const struct scram *x, const struct scram_credential *credential,
                            struct buf *out)
{
    size_t size = scram_key_size(credential->mechanism);
    uint8_t signature[SCRAM_KEY_MAX];

    crypto_hmac(hash_of(credential), bytes_of(credential->server_key, size),
                buf_bytes(&x->auth_message), signature);
    buf_append_str(out, "v=");
    base64_append(out, bytes_of(signature, size));
}

const char *scram_verify(struct scram *x, const struct scram_credential *credential,
                         struct bytes message, struct buf *out)
{
    ASSERT(x->nonce.n > x->client_nonce_size);
    const uint8_t *last_comma = is_message(message) ? memrchr(message.p, ',', message.n) : NULL;

    if (last_comma == NULL)
        return MALFORMED;
    struct bytes signed_part = bytes_of(message.p, (size_t)(last_comma - message.p));
    struct bytes proof = value_of(bytes_of(last_comma + 1, message.n - signed_part.n - 1), 'p');
    struct bytes rest = signed_part;
    struct bytes binding = value_of(take_field(&rest), 'c');
    struct bytes nonce = value_of(take_field(&rest), 'r');

    if (bytes_is_null(proof) || bytes_is_null(nonce) || check_extensions(rest) != NULL)
        return MALFORMED;
    if (!bytes_eq(binding, buf_bytes(&x->binding)))
        return "the final message does not repeat the first one's header";
    if (!is_our_nonce(x, nonce))
        return "the nonce is not the server's";
    buf_append_byte(&x->auth_message, ',');
    buf_append_bytes(&x->auth_message, signed_part);
    if (!is_right_proof(x, credential, proof))
        return "wrong password";
    write_signature(x, credential, out);
    return NULL;
}
