// SPDX-License-Identifier: Apache-2.0
//
// One version of a TLS identity: its PEM files, parsed and validated. Credentials are immutable and
// reference-counted, so a reload never changes what a connection uses. For the tls files only.
#ifndef LEAT_IO_TLS_CREDENTIALS_H
#define LEAT_IO_TLS_CREDENTIALS_H

#include <stdatomic.h>

#include "runtime/base/buf.h"
#include "runtime/io/gnutls_loader.h"
#include "runtime/io/tls.h"

enum { TLS_TICKET_KEY_BYTES = 64 };

// The contents of the files that a struct tls_files names.
struct tls_contents {
    struct buf cert, key, clients, revoked;
};

struct tls_credentials {
    atomic_int n_references;
    gnutls_certificate_credentials_t native;
    gnutls_priority_t priorities;
    gnutls_x509_crt_t *chain; // the server's certificate, then its issuers
    unsigned n_chain;
    gnutls_x509_crt_t *authorities; // those of the clients; NULL without revocation lists
    unsigned n_authorities;
    struct tls_certificate_id *revoked; // the entries of all revocation lists, sorted
    size_t n_revoked, revoked_cap;
    // The key of session tickets. Each version has its own, so a reload ends resumption.
    uint8_t ticket_key[TLS_TICKET_KEY_BYTES];
    bool common_name; // the setting of tls_files
    char subject[TLS_NAME_SIZE];
    int64_t expires_ms, loaded_ms;
    char authority[TLS_NAME_SIZE]; // the subject of the clients' authority that expires first
    int64_t authority_expires_ms;
};

// Builds credentials with one reference. Fails with LEAT_ELOAD and a sentence about the bad file.
int tls_credentials_new(struct tls_credentials **out, const struct tls_files *files,
                        const struct tls_contents *contents, struct err *e) LEAT_CHECKED;
// Drops a reference. `c` may be NULL.
void tls_credentials_release(struct tls_credentials *c);
// Returns whether a revocation list of these credentials names the certificate or an issuer.
bool tls_credentials_revoke(const struct tls_credentials *c,
                            const struct tls_client_certificate *certificate);
// Sets the chain of `out` to the `n` certificates that a client has sent, and the authorities above
// them. Returns false if one cannot be read, or if there are more than TLS_CHAIN_MAX.
bool tls_credentials_chain(const struct tls_credentials *c, const gnutls_datum_t *sent, unsigned n,
                           struct tls_client_certificate *out);

// Returns a new reference to the current version of an identity (tls.c).
struct tls_credentials *tls_identity_credentials(struct tls_identity *identity);

// Writes a certificate's subject in the form of RFC 4514. Returns false, and writes "", if it is
// empty or does not fit.
bool tls_subject(gnutls_x509_crt_t cert, char out[TLS_NAME_SIZE]);

#endif
