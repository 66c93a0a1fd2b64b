// SPDX-License-Identifier: Apache-2.0
//
// The static functions here return the error codes of GnuTLS, and the public ones translate them.
#include "runtime/io/tls_issue.h"

#include <arpa/inet.h>
#include <string.h>

#include "runtime/base/clock.h"
#include "runtime/base/endian.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"
#include "runtime/io/gnutls_loader.h"

enum { SERIAL_BYTES = 16, ID_BYTES_MAX = 64, HOST_BYTES_MAX = 256 };

// A certificate and its key, parsed. Either may be NULL.
struct parsed {
    gnutls_x509_crt_t cert;
    gnutls_x509_privkey_t key;
};

static void parsed_deinit(struct parsed *p)
{
    if (p->cert != NULL)
        gnu.x509_crt_deinit(p->cert);
    if (p->key != NULL)
        gnu.x509_privkey_deinit(p->key);
}

static int parse_cert(struct bytes pem, struct parsed *out)
{
    gnutls_datum_t data = gnu_datum(pem.n > 0 ? (const void *)pem.p : "", pem.n);
    int rc = gnu.x509_crt_init(&out->cert);

    return rc < 0 ? rc : gnu.x509_crt_import(out->cert, &data, GNUTLS_X509_FMT_PEM);
}

static int parse_key(struct bytes pem, struct parsed *out)
{
    gnutls_datum_t data = gnu_datum(pem.n > 0 ? (const void *)pem.p : "", pem.n);
    int rc = gnu.x509_privkey_init(&out->key);

    return rc < 0 ? rc : gnu.x509_privkey_import2(out->key, &data, GNUTLS_X509_FMT_PEM, NULL, 0);
}

static int parse_issuer(const struct tls_pair *pair, struct parsed *out)
{
    uint8_t of_cert[ID_BYTES_MAX], of_key[ID_BYTES_MAX];
    size_t n_cert = sizeof of_cert, n_key = sizeof of_key;
    int rc = parse_cert(buf_bytes(&pair->cert), out);

    if (rc == 0)
        rc = parse_key(buf_bytes(&pair->key), out);
    if (rc == 0)
        rc = gnu.x509_crt_get_key_id(out->cert, 0, of_cert, &n_cert);
    if (rc == 0)
        rc = gnu.x509_privkey_get_key_id(out->key, 0, of_key, &n_key);
    if (rc == 0 && !bytes_eq(bytes_of(of_cert, n_cert), bytes_of(of_key, n_key)))
        rc = GNUTLS_E_CERTIFICATE_KEY_MISMATCH;
    return rc;
}

// Replaces the contents of `to` with what GnuTLS has exported, and frees that.
static void take_export(gnutls_datum_t *pem, struct buf *to)
{
    buf_clear(to);
    buf_append(to, pem->data, pem->size);
    crypto_wipe(pem->data, pem->size);
    (*gnu.free)(pem->data);
}

// --- certificates ---

static int generate_key(struct parsed *p, struct buf *out)
{
    gnutls_datum_t pem;
    int rc = gnu.x509_privkey_init(&p->key);

    if (rc == 0)
        rc = gnu.x509_privkey_generate(p->key, GNUTLS_PK_ECDSA,
                                       GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0);
    if (rc == 0) // PKCS #8 is the only format that Java reads
        rc = gnu.x509_privkey_export2_pkcs8(p->key, GNUTLS_X509_FMT_PEM, NULL, GNUTLS_PKCS_PLAIN,
                                            &pem);
    if (rc == 0)
        take_export(&pem, out);
    return rc;
}

static int add_to_subject(gnutls_x509_crt_t cert, const char *oid, const char *value)
{
    if (value == NULL)
        return 0;
    return gnu.x509_crt_set_dn_by_oid(cert, oid, 0, value, (unsigned)strlen(value));
}

static int set_identity(const struct tls_request *r, const struct parsed *p)
{
    uint8_t serial[SERIAL_BYTES];
    int rc = gnu.x509_crt_set_version(p->cert, 3);

    random_entropy(serial, sizeof serial);
    serial[0] = (serial[0] & 0x3f) | 0x40; // positive, and without a leading zero
    if (rc == 0)
        rc = gnu.x509_crt_set_serial(p->cert, serial, sizeof serial);
    if (rc == 0)
        rc = add_to_subject(p->cert, GNUTLS_OID_X520_ORGANIZATION_NAME, r->organization);
    if (rc == 0)
        rc = add_to_subject(p->cert, GNUTLS_OID_X520_COMMON_NAME, r->common_name);
    if (rc == 0)
        rc = gnu.x509_crt_set_activation_time(p->cert, (time_t)(r->from_ms / 1000));
    if (rc == 0)
        rc = gnu.x509_crt_set_expiration_time(p->cert, (time_t)(r->until_ms / 1000));
    return rc < 0 ? rc : gnu.x509_crt_set_key(p->cert, p->key);
}

static int add_host(gnutls_x509_crt_t cert, const char *host)
{
    uint8_t ip[sizeof(struct in6_addr)];
    unsigned n_ip = 0;

    if (inet_pton(AF_INET, host, ip) == 1)
        n_ip = sizeof(struct in_addr);
    else if (inet_pton(AF_INET6, host, ip) == 1)
        n_ip = sizeof(struct in6_addr);
    if (n_ip > 0)
        return gnu.x509_crt_set_subject_alt_name(cert, GNUTLS_SAN_IPADDRESS, ip, n_ip,
                                                 GNUTLS_FSAN_APPEND);
    return gnu.x509_crt_set_subject_alt_name(cert, GNUTLS_SAN_DNSNAME, host, (unsigned)strlen(host),
                                             GNUTLS_FSAN_APPEND);
}

static int set_usage(const struct tls_request *r, gnutls_x509_crt_t cert)
{
    bool signs = r->role == TLS_AUTHORITY;
    int rc = gnu.x509_crt_set_basic_constraints(cert, signs, -1);

    if (rc == 0)
        rc = gnu.x509_crt_set_key_usage(cert, signs ? GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN
                                                    : GNUTLS_KEY_DIGITAL_SIGNATURE);
    if (rc == 0 && !signs)
        rc = gnu.x509_crt_set_key_purpose_oid(
            cert, r->role == TLS_SERVER ? GNUTLS_KP_TLS_WWW_SERVER : GNUTLS_KP_TLS_WWW_CLIENT, 0);
    for (size_t i = 0; rc == 0 && r->hosts != NULL && i < r->hosts->n; i++)
        rc = add_host(cert, r->hosts->names[i]);
    return rc;
}

// Sets the subject's and the issuer's key identifiers, which strict verifiers require, and signs.
static int sign(gnutls_x509_crt_t cert, const struct parsed *issuer)
{
    uint8_t id[ID_BYTES_MAX];
    size_t n = sizeof id;
    int rc = gnu.x509_crt_get_key_id(cert, 0, id, &n);

    if (rc == 0)
        rc = gnu.x509_crt_set_subject_key_id(cert, id, n);
    n = sizeof id;
    if (rc == 0 && gnu.x509_crt_get_subject_key_id(issuer->cert, id, &n, NULL) == 0)
        rc = gnu.x509_crt_set_authority_key_id(cert, id, n);
    return rc < 0 ? rc : gnu.x509_crt_sign2(cert, issuer->cert, issuer->key, GNUTLS_DIG_SHA256, 0);
}

int tls_issue(const struct tls_request *r, struct tls_pair *pair, struct err *e)
{
    struct parsed subject = {0}, issuer = {0};
    gnutls_datum_t pem;
    int rc = gnu_load(e);

    if (rc < 0)
        return rc;
    if (r->issuer != NULL)
        rc = parse_issuer(r->issuer, &issuer);
    if (rc == 0)
        rc = pair->key.n > 0 ? parse_key(buf_bytes(&pair->key), &subject)
                             : generate_key(&subject, &pair->key);
    if (rc == 0)
        rc = gnu.x509_crt_init(&subject.cert);
    if (rc == 0)
        rc = set_identity(r, &subject);
    if (rc == 0)
        rc = set_usage(r, subject.cert);
    if (rc == 0)
        rc = sign(subject.cert, r->issuer != NULL ? &issuer : &subject);
    if (rc == 0)
        rc = gnu.x509_crt_export2(subject.cert, GNUTLS_X509_FMT_PEM, &pem);
    if (rc == 0)
        take_export(&pem, &pair->cert);
    parsed_deinit(&subject);
    parsed_deinit(&issuer);
    return rc == 0 ? 0
                   : err_set(e, LEAT_EINVAL, "cannot issue a certificate for %s: %s",
                             r->common_name, gnu.strerror(rc));
}

int tls_hosts_read(struct bytes cert, struct arena *arena, struct tls_hosts *out, struct err *e)
{
    struct parsed p = {0};
    int type = gnu_load(e);

    if (type < 0)
        return type;
    out->n = 0;
    type = parse_cert(cert, &p);
    for (unsigned i = 0; type >= 0 && i < TLS_HOSTS_MAX; i++) {
        char value[HOST_BYTES_MAX], ip[INET6_ADDRSTRLEN];
        size_t n = sizeof value;

        type = gnu.x509_crt_get_subject_alt_name(p.cert, i, value, &n, NULL);
        if (type == GNUTLS_SAN_DNSNAME)
            out->names[out->n++] = arena_printf(arena, "%.*s", (int)n, value);
        else if (type == GNUTLS_SAN_IPADDRESS &&
                 inet_ntop(n == sizeof(struct in_addr) ? AF_INET : AF_INET6, value, ip, sizeof ip))
            out->names[out->n++] = arena_strdup(arena, ip);
    }
    parsed_deinit(&p);
    if (type < 0 && type != GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
        return err_set(e, LEAT_EINVAL, "cannot read the certificate: %s", gnu.strerror(type));
    return 0;
}

void tls_pair_deinit(struct tls_pair *pair)
{
    crypto_wipe(pair->key.p, pair->key.n);
    buf_deinit(&pair->key);
    buf_deinit(&pair->cert);
}

// --- revocation lists ---

// Copies the entries of the list `pem`. Returns 1 if one of them is `cert`, which may be NULL.
static int copy_entries(const struct buf *pem, gnutls_x509_crt_t cert, gnutls_x509_crl_t to)
{
    gnutls_datum_t data = gnu_datum(pem->p, pem->n);
    gnutls_x509_crl_t from;
    int rc = gnu.x509_crl_init(&from);

    if (rc < 0)
        return rc;
    rc = gnu.x509_crl_import(from, &data, GNUTLS_X509_FMT_PEM);
    for (int i = 0; rc == 0 && i < gnu.x509_crl_get_crt_count(from); i++) {
        uint8_t serial[ID_BYTES_MAX];
        size_t n = sizeof serial;
        time_t when;

        rc = gnu.x509_crl_get_crt_serial(from, (unsigned)i, serial, &n, &when);
        if (rc == 0)
            rc = gnu.x509_crl_set_crt_serial(to, serial, n, when);
    }
    if (rc == 0 && cert != NULL)
        rc = gnu.x509_crt_check_revocation(cert, &from, 1);
    gnu.x509_crl_deinit(from);
    return rc;
}

// Signs a list that lasts as long as its issuer. Its number is the time, which only grows.
static int sign_list(gnutls_x509_crl_t list, const struct parsed *issuer, int64_t now_ms)
{
    uint8_t number[sizeof now_ms];
    size_t zeros = 0;
    int rc = gnu.x509_crl_set_version(list, 2);

    store_be64(number, (uint64_t)now_ms);
    while (zeros + 1 < sizeof number && number[zeros] == 0 && number[zeros + 1] < 0x80)
        zeros++;
    if (rc == 0)
        rc = gnu.x509_crl_set_number(list, number + zeros, sizeof number - zeros);
    if (rc == 0)
        rc = gnu.x509_crl_set_this_update(list, (time_t)(now_ms / 1000));
    if (rc == 0)
        rc = gnu.x509_crl_set_next_update(list, gnu.x509_crt_get_expiration_time(issuer->cert));
    return rc < 0 ? rc : gnu.x509_crl_sign2(list, issuer->cert, issuer->key, GNUTLS_DIG_SHA256, 0);
}

int tls_revoke(const struct tls_pair *issuer, struct bytes cert, struct buf *list, struct err *e)
{
    int64_t now_ms = clock_wall_ms(clock_system());
    struct parsed signer = {0}, revoked = {0};
    gnutls_x509_crl_t fresh = NULL;
    gnutls_datum_t pem;
    int rc = gnu_load(e);

    if (rc < 0)
        return rc;
    rc = parse_issuer(issuer, &signer);
    if (rc == 0 && cert.p != NULL)
        rc = parse_cert(cert, &revoked);
    bool is_foreign =
        rc == 0 && revoked.cert != NULL && !gnu.x509_crt_check_issuer(revoked.cert, signer.cert);
    if (rc == 0)
        rc = gnu.x509_crl_init(&fresh);
    if (rc == 0 && list->n > 0)
        rc = copy_entries(list, revoked.cert, fresh);
    if (rc == 0 && revoked.cert != NULL)
        rc = gnu.x509_crl_set_crt(fresh, revoked.cert, (time_t)(now_ms / 1000));
    if (rc == 0)
        rc = sign_list(fresh, &signer, now_ms);
    if (rc == 0 && !is_foreign &&
        (rc = gnu.x509_crl_export2(fresh, GNUTLS_X509_FMT_PEM, &pem)) == 0)
        take_export(&pem, list);
    if (fresh != NULL)
        gnu.x509_crl_deinit(fresh);
    parsed_deinit(&signer);
    parsed_deinit(&revoked);
    if (is_foreign)
        return err_set(e, LEAT_EINVAL, "the certificate was issued by another authority");
    if (rc > 0)
        return err_set(e, LEAT_EEXISTS, "the certificate is already revoked");
    return rc == 0 ? 0 : err_set(e, LEAT_EINVAL, "cannot sign the list: %s", gnu.strerror(rc));
}
