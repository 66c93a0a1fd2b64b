// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/tls_credentials.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"

// TLS 1.3 and 1.2 with AEAD ciphers and elliptic-curve key exchange. The server's order counts, so
// that the cheapest cipher is used. Finite-field groups would let a stranger choose a slow one.
#define PRIORITIES                                                                                 \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:"                                                  \
    "-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:"                                    \
    "-KX-ALL:+ECDHE-ECDSA:+ECDHE-RSA:"                                                             \
    "-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1:+GROUP-SECP521R1:"                 \
    "-SIGN-RSA-SHA1:-SIGN-ECDSA-SHA1:%SERVER_PRECEDENCE:%PROFILE_MEDIUM"

enum { RSA_BITS_MIN = 2048, SERIAL_BYTES_MAX = 128 };

static gnutls_datum_t datum_of(const struct buf *b)
{
    return gnu_datum(b->p, b->n);
}

static void free_certificates(gnutls_x509_crt_t *list, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        gnu.x509_crt_deinit(list[i]);
    (*gnu.free)(list);
}

bool tls_subject(gnutls_x509_crt_t cert, char out[TLS_NAME_SIZE])
{
    gnutls_datum_t name = {0};
    bool fits = gnu.x509_crt_get_dn3(cert, &name, 0) == 0 && name.size > 0 &&
                name.size < TLS_NAME_SIZE && memchr(name.data, 0, name.size) == NULL;

    if (fits)
        memcpy(out, name.data, name.size);
    out[fits ? name.size : 0] = 0;
    (*gnu.free)(name.data);
    return fits;
}

// Converts a certificate's time. GnuTLS returns -1 for one that it cannot read, which is long past.
static int64_t ms_of(time_t seconds)
{
    return MIN(MAX((int64_t)seconds, 0), DATETIME_MAX / 1000) * 1000;
}

// Refuses a server certificate that every client would refuse.
static int check_certificate(const struct tls_credentials *c, const char *path, struct err *e)
{
    gnutls_x509_crt_t cert = c->chain[0];
    int64_t from_ms = ms_of(gnu.x509_crt_get_activation_time(cert));
    int64_t until_ms = ms_of(gnu.x509_crt_get_expiration_time(cert));
    char when[DATETIME_TEXT_SIZE];
    unsigned bits = 0;

    if (until_ms < c->loaded_ms) {
        datetime_format(until_ms, when);
        return err_set(e, LEAT_ELOAD, "the certificate %s expired on %.19sZ: renew it", path, when);
    }
    if (from_ms > c->loaded_ms) {
        datetime_format(from_ms, when);
        return err_set(e, LEAT_ELOAD,
                       "the certificate %s is not valid before %.19sZ: check this machine's clock",
                       path, when);
    }
    if (!gnu.x509_crt_check_key_purpose(cert, GNUTLS_KP_TLS_WWW_SERVER, 0))
        return err_set(e, LEAT_ELOAD,
                       "the certificate %s is not for servers: its extended key usage must include "
                       "serverAuth",
                       path);
    if (gnu.x509_crt_get_pk_algorithm(cert, &bits) == GNUTLS_PK_RSA && bits < RSA_BITS_MIN)
        return err_set(
            e, LEAT_ELOAD,
            "the certificate %s has an RSA key of %u bits: use ECDSA, or %d bits or more", path,
            bits, RSA_BITS_MIN);
    return 0;
}

static int load_chain(struct tls_credentials *c, const char *path, const struct buf *pem,
                      struct err *e)
{
    gnutls_datum_t data = datum_of(pem);
    gnutls_x509_crt_t *chain;
    unsigned n;
    int rc = gnu.x509_crt_list_import2(&chain, &n, &data, GNUTLS_X509_FMT_PEM,
                                       GNUTLS_X509_CRT_LIST_FAIL_IF_UNSORTED);

    if (rc == GNUTLS_E_CERTIFICATE_LIST_UNSORTED)
        return err_set(e, LEAT_ELOAD,
                       "the certificates in %s are not a chain: put the server's first, and each "
                       "issuer after the certificate that it signed",
                       path);
    if (rc < 0 || n == 0)
        return err_set(e, LEAT_ELOAD,
                       "%s is not a certificate in PEM format, which has the line "
                       "-----BEGIN CERTIFICATE-----",
                       path);
    c->chain = chain;
    c->n_chain = n;
    c->expires_ms = DATETIME_MAX;
    for (unsigned i = 0; i < n; i++)
        c->expires_ms = MIN(c->expires_ms, ms_of(gnu.x509_crt_get_expiration_time(chain[i])));
    (void)tls_subject(chain[0], c->subject);
    return check_certificate(c, path, e);
}

static int load_key(struct tls_credentials *c, const struct tls_files *files, const struct buf *pem,
                    struct err *e)
{
    gnutls_datum_t data = datum_of(pem);
    gnutls_x509_privkey_t key;

    if (gnu.x509_privkey_init(&key) < 0)
        return err_set(e, LEAT_ENOMEM, "no memory for the key %s", files->key);

    bool parsed = gnu.x509_privkey_import2(key, &data, GNUTLS_X509_FMT_PEM, NULL, 0) >= 0;
    int rc = parsed ? gnu.certificate_set_x509_key(c->native, c->chain, (int)c->n_chain, key) : 0;
    gnu.x509_privkey_deinit(key);
    if (!parsed && memmem(pem->p, pem->n, "ENCRYPTED", strlen("ENCRYPTED")) != NULL)
        return err_set(e, LEAT_ELOAD,
                       "the key %s is encrypted: remove its passphrase with `openssl pkey`",
                       files->key);
    if (!parsed)
        return err_set(e, LEAT_ELOAD, "%s is not a private key in PEM format", files->key);
    if (rc == GNUTLS_E_CERTIFICATE_KEY_MISMATCH)
        return err_set(e, LEAT_ELOAD,
                       "the key %s does not match the certificate %s: use the key that the "
                       "certificate was issued for",
                       files->key, files->cert);
    if (rc < 0)
        return err_set(e, LEAT_ELOAD, "cannot use the key %s with the certificate %s: %s",
                       files->key, files->cert, gnu.strerror(rc));
    return 0;
}

static struct tls_certificate_id id_of(gnutls_datum_t issuer, struct bytes serial)
{
    uint8_t digest[CRYPTO_SHA256_BYTES];
    struct tls_certificate_id id;

    crypto_hmac(CRYPTO_SHA256, bytes_of(issuer.data, issuer.size), serial, digest);
    memcpy(id.digest, digest, sizeof id.digest);
    return id;
}

static bool identify(gnutls_x509_crt_t cert, struct tls_certificate_id *out)
{
    uint8_t serial[SERIAL_BYTES_MAX];
    size_t n = sizeof serial;
    gnutls_datum_t issuer;

    if (gnu.x509_crt_get_serial(cert, serial, &n) < 0 ||
        gnu.x509_crt_get_raw_issuer_dn(cert, &issuer) < 0)
        return false;
    *out = id_of(issuer, bytes_of(serial, n));
    (*gnu.free)(issuer.data);
    return true;
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct tls_certificate_id));
}

bool tls_credentials_revoke(const struct tls_credentials *c,
                            const struct tls_client_certificate *certificate)
{
    for (size_t i = 0; i < certificate->n_chain && c->n_revoked > 0; i++)
        if (bsearch(&certificate->chain[i], c->revoked, c->n_revoked, sizeof *c->revoked,
                    compare_ids) != NULL)
            return true;
    return false;
}

static bool is_root(gnutls_x509_crt_t authority)
{
    return gnu.x509_crt_check_issuer(authority, authority) != 0;
}

// Appends a certificate to the chain and to `certs`, unless it is there already. Ids are not
// compared, since a client can send a forgery with any id.
static bool chain_add(struct tls_client_certificate *out, gnutls_x509_crt_t *certs,
                      gnutls_x509_crt_t cert)
{
    for (size_t i = 0; i < out->n_chain; i++)
        if (gnu.x509_crt_equals(certs[i], cert))
            return true;
    if (out->n_chain == TLS_CHAIN_MAX)
        return false;
    certs[out->n_chain] = cert;
    return identify(cert, &out->chain[out->n_chain++]);
}

bool tls_credentials_chain(const struct tls_credentials *c, const gnutls_datum_t *sent, unsigned n,
                           struct tls_client_certificate *out)
{
    gnutls_x509_crt_t parsed[TLS_CHAIN_MAX] = {0};
    gnutls_x509_crt_t certs[TLS_CHAIN_MAX];
    bool ok = n <= TLS_CHAIN_MAX;

    out->n_chain = 0;
    for (unsigned i = 0; i < n && ok; i++)
        ok = gnu.x509_crt_init(&parsed[i]) == 0 &&
             gnu.x509_crt_import(parsed[i], &sent[i], GNUTLS_X509_FMT_DER) == 0 &&
             chain_add(out, certs, parsed[i]);
    for (size_t i = 0; i < out->n_chain && ok; i++) // the chain grows meanwhile
        for (unsigned k = 0; k < c->n_authorities && ok; k++)
            if (gnu.x509_crt_check_issuer(certs[i], c->authorities[k]) &&
                !is_root(c->authorities[k]))
                ok = chain_add(out, certs, c->authorities[k]);
    for (size_t i = 0; i < TLS_CHAIN_MAX && parsed[i] != NULL; i++)
        gnu.x509_crt_deinit(parsed[i]);
    return ok;
}

// Appends the entries of a revocation list to c->revoked. Returns false if one cannot be read.
static bool add_revoked(struct tls_credentials *c, gnutls_x509_crl_t list)
{
    gnutls_x509_crl_iter_t iterator = NULL;
    gnutls_datum_t issuer;
    int rc = gnu.x509_crl_get_raw_issuer_dn(list, &issuer);

    if (rc < 0)
        return false;
    while (rc >= 0) {
        uint8_t serial[SERIAL_BYTES_MAX];
        size_t n = sizeof serial;

        rc = gnu.x509_crl_iter_crt_serial(list, &iterator, serial, &n, NULL);
        if (rc >= 0)
            ARRAY_PUSH(c->revoked, c->n_revoked, c->revoked_cap,
                       id_of(issuer, bytes_of(serial, n)));
    }
    gnu.x509_crl_iter_deinit(iterator);
    (*gnu.free)(issuer.data);
    return rc == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;
}

// Indexes the revocation lists, for tls_credentials_revoke.
static bool index_revoked(struct tls_credentials *c, const gnutls_x509_crl_t *lists, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (!add_revoked(c, lists[i]))
            return false;
    if (c->n_revoked > 0)
        qsort(c->revoked, c->n_revoked, sizeof *c->revoked, compare_ids);
    return true;
}

static bool has_issuer(gnutls_x509_crl_t list, const gnutls_x509_crt_t *authorities, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (gnu.x509_crl_check_issuer(list, authorities[i]))
            return true;
    return false;
}

// Loads the revocation lists. A list of an unknown authority would silently revoke nothing, so it
// is refused. A list that is past its next update still revokes what it names.
static int load_revoked(struct tls_credentials *c, const struct tls_files *files,
                        const struct buf *pem, struct err *e)
{
    gnutls_datum_t data = datum_of(pem);
    gnutls_x509_crl_t *lists;
    unsigned n;
    int rc = 0;

    if (gnu.x509_crl_list_import2(&lists, &n, &data, GNUTLS_X509_FMT_PEM, 0) < 0 || n == 0)
        return err_set(e, LEAT_ELOAD,
                       "%s is not a revocation list in PEM format, which has the line "
                       "-----BEGIN X509 CRL-----",
                       files->revoked);
    for (unsigned i = 0; i < n && rc == 0; i++)
        if (!has_issuer(lists[i], c->authorities, c->n_authorities))
            rc = err_set(e, LEAT_ELOAD,
                         "a revocation list in %s comes from an authority that is not in %s: add "
                         "that authority, or remove the list",
                         files->revoked, files->clients);
    if (rc == 0 && (!index_revoked(c, lists, n) ||
                    gnu.certificate_set_x509_crl(c->native, lists, (int)n) <= 0))
        rc = err_set(e, LEAT_ELOAD, "cannot use the revocation lists in %s", files->revoked);
    for (unsigned i = 0; i < n; i++)
        gnu.x509_crl_deinit(lists[i]);
    (*gnu.free)(lists);
    return rc;
}

static int load_clients(struct tls_credentials *c, const struct tls_files *files,
                        const struct tls_contents *contents, struct err *e)
{
    gnutls_datum_t data = datum_of(&contents->clients);
    gnutls_x509_crt_t *authorities;
    unsigned n;
    int rc = 0;

    if (gnu.x509_crt_list_import2(&authorities, &n, &data, GNUTLS_X509_FMT_PEM, 0) < 0 || n == 0)
        return err_set(e, LEAT_ELOAD,
                       "%s has no certificate in PEM format: it must hold the authorities that "
                       "issue client certificates",
                       files->clients);
    for (unsigned i = 0; i < n; i++) {
        int64_t expires_ms = ms_of(gnu.x509_crt_get_expiration_time(authorities[i]));

        if (i == 0 || expires_ms < c->authority_expires_ms) {
            c->authority_expires_ms = expires_ms;
            (void)tls_subject(authorities[i], c->authority);
        }
    }
    if (gnu.certificate_set_x509_trust(c->native, authorities, (int)n) <= 0)
        rc = err_set(e, LEAT_ELOAD, "cannot use the authorities in %s", files->clients);
    if (rc != 0 || files->revoked == NULL) {
        free_certificates(authorities, n);
        return rc;
    }
    c->authorities = authorities;
    c->n_authorities = n;
    return load_revoked(c, files, &contents->revoked, e);
}

int tls_credentials_new(struct tls_credentials **out, const struct tls_files *files,
                        const struct tls_contents *contents, struct err *e)
{
    struct tls_credentials *c = heap_zalloc(sizeof *c);
    int rc = gnu.certificate_allocate_credentials(&c->native);

    c->n_references = 1;
    c->common_name = files->common_name;
    c->loaded_ms = clock_wall_ms(clock_system());
    random_entropy(c->ticket_key, sizeof c->ticket_key);
    if (rc == 0)
        rc = gnu.priority_init(&c->priorities, PRIORITIES, NULL);
    if (rc < 0)
        rc = err_set(e, LEAT_ELOAD, "cannot set up TLS: %s", gnu.strerror(rc));
    if (rc == 0)
        rc = load_chain(c, files->cert, &contents->cert, e);
    if (rc == 0)
        rc = load_key(c, files, &contents->key, e);
    if (rc == 0 && files->clients != NULL)
        rc = load_clients(c, files, contents, e);
    if (rc == 0)
        *out = c;
    else
        tls_credentials_release(c);
    return rc;
}

void tls_credentials_release(struct tls_credentials *c)
{
    if (c == NULL || atomic_fetch_sub(&c->n_references, 1) > 1)
        return;
    if (c->native != NULL)
        gnu.certificate_free_credentials(c->native);
    if (c->priorities != NULL)
        gnu.priority_deinit(c->priorities);
    free_certificates(c->chain, c->n_chain);
    free_certificates(c->authorities, c->n_authorities);
    heap_free(c->revoked);
    crypto_wipe(c->ticket_key, sizeof c->ticket_key);
    heap_free(c);
}
