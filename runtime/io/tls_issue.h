// SPDX-License-Identifier: Apache-2.0
//
// A minimal X.509 certificate authority, without I/O: it issues certificates with ECDSA P-256 keys,
// and revocation lists. Everything is in PEM format.
#ifndef LEAT_IO_TLS_ISSUE_H
#define LEAT_IO_TLS_ISSUE_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

enum { TLS_HOSTS_MAX = 100 };

struct tls_pair {
    struct buf cert, key;
};

enum tls_role { TLS_AUTHORITY, TLS_SERVER, TLS_CLIENT };

// The DNS names and IP addresses that a server certificate is valid for.
struct tls_hosts {
    const char *names[TLS_HOSTS_MAX];
    size_t n;
};

struct tls_request {
    enum tls_role role;
    const char *common_name;
    const char *organization;      // may be NULL
    const struct tls_hosts *hosts; // may be NULL
    int64_t from_ms, until_ms;
    const struct tls_pair *issuer; // NULL: the certificate signs itself
};

// Issues a certificate for the key in `pair`, or for a new key if that is empty. Replaces the
// pair's certificate.
int tls_issue(const struct tls_request *r, struct tls_pair *pair, struct err *e) LEAT_CHECKED;
// Adds `cert` to the revocation list `list`, which may be empty, and signs the list again. Without
// a certificate, only signs it. Fails with LEAT_EEXISTS if the list has the certificate.
int tls_revoke(const struct tls_pair *issuer, struct bytes cert, struct buf *list,
               struct err *e) LEAT_CHECKED;
// Reads the hosts of a certificate. The strings are allocated in `arena`.
int tls_hosts_read(struct bytes cert, struct arena *arena, struct tls_hosts *out,
                   struct err *e) LEAT_CHECKED;
// Wipes the key, and frees both buffers.
void tls_pair_deinit(struct tls_pair *pair);

#endif
