// SPDX-License-Identifier: Apache-2.0
//
// Loads GnuTLS with dlopen on first use, so that commands which need no cryptography do not pay for
// it at startup. Only the crypto and tls files include this header.
#ifndef LEAT_IO_GNUTLS_LOADER_H
#define LEAT_IO_GNUTLS_LOADER_H

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include "runtime/base/err.h"

#define GNU_FUNCTIONS(X)                                                                           \
    X(alert_get)                                                                                   \
    X(alert_get_name)                                                                              \
    X(alert_send)                                                                                  \
    X(alert_send_appropriate)                                                                      \
    X(auth_get_type)                                                                               \
    X(bye)                                                                                         \
    X(certificate_allocate_credentials)                                                            \
    X(certificate_free_credentials)                                                                \
    X(certificate_get_peers)                                                                       \
    X(certificate_server_set_request)                                                              \
    X(certificate_set_x509_crl)                                                                    \
    X(certificate_set_x509_key)                                                                    \
    X(certificate_set_x509_key_file2)                                                              \
    X(certificate_set_x509_system_trust)                                                           \
    X(certificate_set_x509_trust)                                                                  \
    X(certificate_set_x509_trust_file)                                                             \
    X(certificate_verify_peers)                                                                    \
    X(credentials_set)                                                                             \
    X(deinit)                                                                                      \
    X(encode_rs_value)                                                                             \
    X(handshake)                                                                                   \
    X(handshake_set_max_packet_length)                                                             \
    X(handshake_set_timeout)                                                                       \
    X(hash_fast)                                                                                   \
    X(hex_decode2)                                                                                 \
    X(hmac_fast)                                                                                   \
    X(init)                                                                                        \
    X(packet_deinit)                                                                               \
    X(packet_get)                                                                                  \
    X(pbkdf2)                                                                                      \
    X(priority_deinit)                                                                             \
    X(priority_init)                                                                               \
    X(priority_set)                                                                                \
    X(protocol_get_version)                                                                        \
    X(priority_set_direct)                                                                         \
    X(psk_allocate_client_credentials)                                                             \
    X(psk_allocate_server_credentials)                                                             \
    X(psk_free_client_credentials)                                                                 \
    X(psk_free_server_credentials)                                                                 \
    X(psk_set_client_credentials)                                                                  \
    X(psk_set_server_credentials_function)                                                         \
    X(pubkey_deinit)                                                                               \
    X(pubkey_import_ecc_raw)                                                                       \
    X(pubkey_import_rsa_raw)                                                                       \
    X(pubkey_init)                                                                                 \
    X(pubkey_verify_data2)                                                                         \
    X(record_recv)                                                                                 \
    X(record_recv_packet)                                                                          \
    X(record_send)                                                                                 \
    X(server_name_get)                                                                             \
    X(server_name_set)                                                                             \
    X(session_get_verify_cert_status)                                                              \
    X(session_set_verify_cert)                                                                     \
    X(session_set_verify_function)                                                                 \
    X(session_ticket_enable_server)                                                                \
    X(strerror)                                                                                    \
    X(transport_get_ptr2)                                                                          \
    X(transport_set_errno)                                                                         \
    X(transport_set_ptr2)                                                                          \
    X(transport_set_pull_function)                                                                 \
    X(transport_set_push_function)                                                                 \
    X(x509_crl_check_issuer)                                                                       \
    X(x509_crl_deinit)                                                                             \
    X(x509_crl_export2)                                                                            \
    X(x509_crl_get_crt_count)                                                                      \
    X(x509_crl_get_crt_serial)                                                                     \
    X(x509_crl_get_raw_issuer_dn)                                                                  \
    X(x509_crl_import)                                                                             \
    X(x509_crl_init)                                                                               \
    X(x509_crl_iter_crt_serial)                                                                    \
    X(x509_crl_iter_deinit)                                                                        \
    X(x509_crl_list_import2)                                                                       \
    X(x509_crl_set_crt)                                                                            \
    X(x509_crl_set_crt_serial)                                                                     \
    X(x509_crl_set_next_update)                                                                    \
    X(x509_crl_set_number)                                                                         \
    X(x509_crl_set_this_update)                                                                    \
    X(x509_crl_set_version)                                                                        \
    X(x509_crl_sign2)                                                                              \
    X(x509_crt_check_hostname)                                                                     \
    X(x509_crt_check_issuer)                                                                       \
    X(x509_crt_check_key_purpose)                                                                  \
    X(x509_crt_check_revocation)                                                                   \
    X(x509_crt_deinit)                                                                             \
    X(x509_crt_equals)                                                                             \
    X(x509_crt_export2)                                                                            \
    X(x509_crt_get_activation_time)                                                                \
    X(x509_crt_get_dn3)                                                                            \
    X(x509_crt_get_dn_by_oid)                                                                      \
    X(x509_crt_get_expiration_time)                                                                \
    X(x509_crt_get_key_id)                                                                         \
    X(x509_crt_get_key_purpose_oid)                                                                \
    X(x509_crt_get_pk_algorithm)                                                                   \
    X(x509_crt_get_raw_dn)                                                                         \
    X(x509_crt_get_raw_issuer_dn)                                                                  \
    X(x509_crt_get_serial)                                                                         \
    X(x509_crt_get_subject_alt_name)                                                               \
    X(x509_crt_get_subject_key_id)                                                                 \
    X(x509_crt_import)                                                                             \
    X(x509_crt_init)                                                                               \
    X(x509_crt_list_import2)                                                                       \
    X(x509_crt_set_activation_time)                                                                \
    X(x509_crt_set_authority_key_id)                                                               \
    X(x509_crt_set_basic_constraints)                                                              \
    X(x509_crt_set_dn_by_oid)                                                                      \
    X(x509_crt_set_expiration_time)                                                                \
    X(x509_crt_set_key)                                                                            \
    X(x509_crt_set_key_purpose_oid)                                                                \
    X(x509_crt_set_key_usage)                                                                      \
    X(x509_crt_set_serial)                                                                         \
    X(x509_crt_set_subject_alt_name)                                                               \
    X(x509_crt_set_subject_key_id)                                                                 \
    X(x509_crt_set_version)                                                                        \
    X(x509_crt_sign2)                                                                              \
    X(x509_privkey_deinit)                                                                         \
    X(x509_privkey_export2_pkcs8)                                                                  \
    X(x509_privkey_generate)                                                                       \
    X(x509_privkey_get_key_id)                                                                     \
    X(x509_privkey_import2)                                                                        \
    X(x509_privkey_init)

// Pointers to the functions of GnuTLS, named without their gnutls_ prefix.
struct gnu_functions {
#define X(name) typeof(gnutls_##name) *name; // NOLINT(bugprone-macro-parentheses)
    GNU_FUNCTIONS(X)
#undef X
    gnutls_free_function *free; // the address of the variable gnutls_free
};

// The functions; valid after gnu_load has succeeded.
extern struct gnu_functions gnu;

// Loads the library once. Fails with LEAT_EUNSUPPORTED if it is not installed.
int gnu_load(struct err *e) LEAT_CHECKED;

// Wraps bytes that GnuTLS only reads.
static inline gnutls_datum_t gnu_datum(const void *p, size_t n)
{
    return (gnutls_datum_t){(unsigned char *)p, (unsigned)n};
}

#endif
