// SPDX-License-Identifier: Apache-2.0
//
// Public-key signatures, verified by GnuTLS.
#include "runtime/io/crypto.h"
#include "runtime/io/gnutls_loader.h"

static const struct {
    gnutls_ecc_curve_t curve;
    size_t signature_bytes;
} signature_curves[] = {[CRYPTO_KEY_P256] = {GNUTLS_ECC_CURVE_SECP256R1, 64},
                        [CRYPTO_KEY_P384] = {GNUTLS_ECC_CURVE_SECP384R1, 96},
                        [CRYPTO_KEY_P521] = {GNUTLS_ECC_CURVE_SECP521R1, 132},
                        [CRYPTO_KEY_ED25519] = {GNUTLS_ECC_CURVE_ED25519, 64}};

static const gnutls_sign_algorithm_t signature_algorithms[] = {
    [CRYPTO_RSA_SHA256] = GNUTLS_SIGN_RSA_SHA256,
    [CRYPTO_RSA_SHA384] = GNUTLS_SIGN_RSA_SHA384,
    [CRYPTO_RSA_SHA512] = GNUTLS_SIGN_RSA_SHA512,
    [CRYPTO_RSA_PSS_SHA256] = GNUTLS_SIGN_RSA_PSS_RSAE_SHA256,
    [CRYPTO_RSA_PSS_SHA384] = GNUTLS_SIGN_RSA_PSS_RSAE_SHA384,
    [CRYPTO_RSA_PSS_SHA512] = GNUTLS_SIGN_RSA_PSS_RSAE_SHA512,
    [CRYPTO_ECDSA_SHA256] = GNUTLS_SIGN_ECDSA_SHA256,
    [CRYPTO_ECDSA_SHA384] = GNUTLS_SIGN_ECDSA_SHA384,
    [CRYPTO_ECDSA_SHA512] = GNUTLS_SIGN_ECDSA_SHA512,
    [CRYPTO_EDDSA] = GNUTLS_SIGN_EDDSA_ED25519};

static int import_public_key(gnutls_pubkey_t into, const struct crypto_public_key *key)
{
    gnutls_datum_t first = gnu_datum(key->first.p, key->first.n);
    gnutls_datum_t second = gnu_datum(key->second.p, key->second.n);

    if (key->type == CRYPTO_KEY_RSA)
        return gnu.pubkey_import_rsa_raw(into, &first, &second);
    return gnu.pubkey_import_ecc_raw(into, signature_curves[key->type].curve, &first,
                                     key->type == CRYPTO_KEY_ED25519 ? NULL : &second);
}

bool crypto_verify(const struct crypto_public_key *key, enum crypto_signature algorithm,
                   struct bytes data, struct bytes signature)
{
    bool is_rsa = key->type == CRYPTO_KEY_RSA;
    bool is_ecdsa = !is_rsa && key->type != CRYPTO_KEY_ED25519;
    gnutls_datum_t message = gnu_datum(data.p, data.n), der = {0};
    gnutls_datum_t raw = gnu_datum(signature.p, signature.n);
    gnutls_pubkey_t imported;

    if (signature.n != (is_rsa ? key->first.n : signature_curves[key->type].signature_bytes) ||
        gnu_load(NULL) < 0 || gnu.pubkey_init(&imported) < 0)
        return false;
    int rc = import_public_key(imported, key);

    if (rc >= 0 && is_ecdsa) {
        gnutls_datum_t r = gnu_datum(signature.p, signature.n / 2);
        gnutls_datum_t s = gnu_datum(signature.p + signature.n / 2, signature.n / 2);

        rc = gnu.encode_rs_value(&der, &r, &s);
    }
    if (rc >= 0)
        rc = gnu.pubkey_verify_data2(imported, signature_algorithms[algorithm], 0, &message,
                                     is_ecdsa ? &der : &raw);
    (*gnu.free)(der.data);
    gnu.pubkey_deinit(imported);
    return rc >= 0;
}
