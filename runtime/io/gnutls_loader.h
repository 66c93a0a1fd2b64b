// SPDX-License-Identifier: Apache-2.0
//
// Loads GnuTLS with dlopen on first use, so that commands which need no cryptography do not pay for
// it at startup. Only crypto.c and the tls files include this header.
#ifndef LEAT_IO_GNUTLS_LOADER_H
#define LEAT_IO_GNUTLS_LOADER_H

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include "runtime/base/err.h"

#define GNU_FUNCTIONS(X)                                                                           \
    X(hash_fast)                                                                                   \
    X(hmac_fast)                                                                                   \
    X(pbkdf2)

// Pointers to the functions of GnuTLS, named without their gnutls_ prefix.
struct gnu_functions {
#define X(name) __typeof__(gnutls_##name) *name; // NOLINT(bugprone-macro-parentheses)
    GNU_FUNCTIONS(X)
#undef X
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
