// SPDX-License-Identifier: Apache-2.0
//
// Loads the TLS certificates of a server's listeners. The monitor reloads them and the peer port's
// secrets every 5 seconds, and `leat serve` on SIGHUP.
#ifndef LEAT_SERVER_CERTIFICATES_H
#define LEAT_SERVER_CERTIFICATES_H

#include "runtime/server/server.h"

// Sets `tls` in each listener that has `tls_files`, and c->certificates if there is one.
// The caller frees c->certificates with tls_identities_free, also after a failure.
int certificates_open(struct server_config *c, struct err *e) LEAT_CHECKED;
// Applies the changed files of certificates and of the peer port's secrets, on any thread.
void certificates_reload(struct server *s);

#endif
