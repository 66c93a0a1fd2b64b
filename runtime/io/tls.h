// SPDX-License-Identifier: Apache-2.0
//
// TLS identities of a server: a certificate chain, its key, and the authorities that client
// certificates must come from. An identity is reloaded from its files while connections use it: a
// new connection takes the current version, and keeps that version until it closes. Any thread may
// call these functions. Connections are in tls_session.h.
//
// There is no renegotiation. A session ticket is valid for 6 hours, or until the server restarts or
// the identity's files change. tls_credentials.c has the ciphers and curves, in order of
// preference.
#ifndef LEAT_IO_TLS_H
#define LEAT_IO_TLS_H

#include <stddef.h>
#include <stdint.h>

#include "runtime/base/err.h"
#include "runtime/base/listener_config.h"

enum {
    TLS_NAME_SIZE = 256,      // the size of a subject or a host name, with its NUL
    TLS_CHAIN_MAX = 16,       // the certificates of a chain that is checked for revocation
    TLS_EXPIRY_WARN_DAYS = 14 // the time before expiry from which the status warns
};

struct tls_identities; // the identities of one server

// A digest of a certificate's issuer and serial number, by which a revocation list names it.
struct tls_certificate_id {
    uint8_t digest[16];
};

// A verified client certificate. It is a plain value that may outlive its connection.
struct tls_client_certificate {
    struct tls_identity *identity; // the identity whose revocation lists apply, or NULL
    struct tls_certificate_id chain[TLS_CHAIN_MAX]; // the certificate and its intermediate issuers
    size_t n_chain;
};

struct tls_status {
    const char *cert, *key;             // the paths; they live as long as the identity
    char subject[TLS_NAME_SIZE];        // the subject of the certificate in use
    int64_t expires_ms;                 // the earliest expiry in its chain
    int64_t loaded_ms;                  // the time when it was loaded
    bool key_is_public;                 // every user of the machine may read the key file
    char uncovered_host[TLS_NAME_SIZE]; // an advertised host that it is not valid for, or ""
    char reload_error[ERR_TEXT_MAX];    // the reason why the present files are not in use, or ""
    // The path of the clients' authorities. It is NULL without any, and if another status has it.
    const char *clients;
    char authority[TLS_NAME_SIZE]; // the subject of the authority that expires first
    int64_t authority_expires_ms;
};

// Creates an empty set, without loading GnuTLS.
struct tls_identities *tls_identities_new(void);
// Frees the set and its identities, after their listeners and connections. `all` may be NULL.
void tls_identities_free(struct tls_identities *all);

// Returns the identity for `files`, which must outlive it, and loads it unless the set has it.
// Fails with LEAT_ELOAD and a sentence that names the file and what is wrong with it.
int tls_identity_open(struct tls_identities *all, const struct tls_files *files,
                      struct tls_identity **out, struct err *e) LEAT_CHECKED;
// Notes a host name or address that clients are told to connect to. The status warns while the
// certificate is not valid for it.
void tls_identity_advertise(struct tls_identity *identity, const char *host);
// Returns whether the certificate in use is valid for a host name or address.
bool tls_identity_covers(struct tls_identity *identity, const char *host);

// Returns whether the revocation lists that are now in use name the certificate or an issuer.
bool tls_client_is_revoked(const struct tls_client_certificate *certificate);

// Reads all files again, and uses those that have changed. An identity whose new files do not work
// keeps its old certificate, and has a `reload_error`. `all` may be NULL.
void tls_identities_reload(struct tls_identities *all);
// Fills in the status of the identity at `index`. Returns false after the last. `all` may be NULL.
bool tls_identities_status(struct tls_identities *all, size_t index, struct tls_status *out);

#endif
