// SPDX-License-Identifier: Apache-2.0
//
// Secure by default: decides from the settings which listeners a server has, and how each one is
// protected. It does no I/O, so `leat check` and `leat serve` give the same verdict.
//
//   a listener on       TLS    authentication
//   loopback            off    off while `auth` is not set; then on
//   any other address   on     on
//
// A listener's own `tls` and `auth` override this table. A non-loopback listener may lack either
// only with `insecure = true`, or with --insecure if the server has no such setting at all.
#ifndef LEAT_SERVER_LISTENER_POLICY_H
#define LEAT_SERVER_LISTENER_POLICY_H

#include "runtime/base/buf.h"
#include "runtime/base/diagnostic.h"
#include "scripts/settings.h"

struct listener_facts {
    bool insecure_option;  // --insecure was given
    bool external_cluster; // the server has no Kafka listener, no registry and no users
};

struct listener_plan {
    struct listener_list kafka, http, registry; // each with its token-only listener, if needed
    struct auth_config auth;
    struct diagnostics warnings; // settings that have no effect; the caller frees it
};

// Plans the listeners for `s`, after settings_complete. `out` points into `s`.
// Returns LEAT_EUSAGE with a message that names the listener and the setting to add.
int listener_policy_plan(struct settings *s, struct listener_facts facts, struct listener_plan *out,
                         struct err *e) LEAT_CHECKED;

#endif
