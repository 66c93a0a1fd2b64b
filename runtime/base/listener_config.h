// SPDX-License-Identifier: Apache-2.0
//
// Listeners, as in Kafka: the addresses of a server, each with its own encryption and
// authentication. The Kafka, HTTP and registry ports share these structs. All strings and pointers
// in them outlive the server.
#ifndef LEAT_BASE_LISTENER_CONFIG_H
#define LEAT_BASE_LISTENER_CONFIG_H

#include <stddef.h>
#include <stdint.h>

enum { LISTENERS_MAX = 8 }; // per protocol, including the local one

// The values of `auth.by`. On HTTP, either password method allows Basic authentication, and bearer
// tokens are accepted wherever any method is.
enum auth_method { AUTH_SCRAM = 1, AUTH_PLAIN = 2, AUTH_CERT = 4 };

// A `tls` table of leat.lua.
struct tls_files {
    const char *cert, *key;
    const char *clients; // the authorities of client certificates, or NULL
    const char *revoked; // a certificate revocation list, or NULL
    bool common_name;    // whether a principal is the common name instead of the whole subject
};

struct tls_identity;

struct listener_config {
    const char *host;
    int port; // 0: any free one; an owner's copy has the real port once it listens
    // The address that Kafka clients are told. NULL: `host`, or for a wildcard the address and port
    // that the client connected to. Port 0: the listener's.
    const char *advertised_host;
    int advertised_port;
    const struct tls_files *tls_files; // NULL: plain text; listeners may share one struct
    struct tls_identity *tls;          // those files, loaded by the server before it listens
    unsigned methods;                  // bits of enum auth_method; 0: callers are User:ANONYMOUS
    int64_t session_ms;                // the lifetime of a login; 0: unlimited
    // The plain loopback listener for local commands. It accepts only the admin token, and its
    // `methods` is AUTH_PLAIN.
    bool token_only;
};

// The listeners of one protocol. The first is the one that the server reports as its address. A
// token-only listener is the last.
struct listener_list {
    struct listener_config at[LISTENERS_MAX];
    size_t n;
};

// The table `auth.jwt` of leat.lua.
struct jwt_settings {
    const char *issuer; // NULL if the table is absent
    const char *audience;
    const char *keys_url, *keys_file; // exactly one is set
    bool is_loopback;                 // whether the host of `keys_url` is this machine
    const char *ca;                   // the authorities for `keys_url`; NULL: the system's
    const char **jobs;                // the jobs that end users may reach; all if there is none
    size_t n_jobs;
};

// The settings of authentication and authorization that apply to the whole server.
struct auth_config {
    bool enabled; // whether a configured listener authenticates; a token-only one does not count
    bool acls;    // whether ACLs are in force; never without `enabled`
    const char *const *super_users; // principals such as "User:admin"; User:leat is not listed
    size_t n_super_users;
    const char *admin_token; // the token in admin.json, which logs in as User:leat; or NULL
    const char *tokens_file; // the hashes of HTTP tokens, with an external cluster; or NULL
    struct jwt_settings jwt;
};

#endif
