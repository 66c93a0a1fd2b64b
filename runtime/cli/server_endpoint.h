// SPDX-License-Identifier: Apache-2.0
//
// Server discovery for commands. The first of these sources that gives an address is used:
//
//   1. an option                  --brokers, --http, or admin.json in the --data directory
//   2. the environment            LEAT_BROKERS, LEAT_HTTP, or admin.json in LEAT_DATA
//   3. admin.json in the `data` directory of the --settings file
//   4. admin.json in ./data, in the `data` directory of ./leat.lua, or in /var/lib/leat
//   5. 127.0.0.1:9092 and 127.0.0.1:8080
//
// A data directory that an option, the environment or a leat.lua names is final: if its server does
// not run, the command fails. A server on the default port would have other data.
//
// admin.json is used only if it is private to its owner and a server holds the directory's lock,
// and its token is sent only to the address in it. Commands follow no redirects. Those that read
// files search for the data directory in the same order.
#ifndef LEAT_CLI_SERVER_ENDPOINT_H
#define LEAT_CLI_SERVER_ENDPOINT_H

#include "runtime/cli/command.h"
#include "runtime/base/arena.h"
#include "runtime/io/tls_client.h"

// The command-line options that name a server.
// clang-format off
#define DATA_OPTION {"--data", 'd', "DIR", "the server's data directory (data)"}
#define HTTP_OPTION {"--http", 0, "HOST:PORT", \
                     "the server's HTTP port (127.0.0.1:8080); for TLS, https://HOST:PORT"}
#define LOGIN_OPTIONS \
    {"--token-file", 0, "FILE", "a file with the token or USER:PASSWORD for HTTP"}, \
    {"--ca-file", 0, "FILE", "the certificates to trust for https (the system's)"}
#define WAIT_OPTION {"--wait", 0, "DURATION", "wait this long for the server to start, e.g. 30s"}
#define SERVER_OPTIONS HTTP_OPTION, LOGIN_OPTIONS, DATA_OPTION, WAIT_OPTION
// clang-format on

struct endpoint {
    const char *address; // host and port, e.g. "127.0.0.1:8080"
    const char *token;   // the admin token from admin.json, or that of --token-file; or NULL
    const struct admin_cluster *cluster;  // the server's external Kafka cluster, or NULL
    const struct remote_access *registry; // the server's schema registry, or NULL if unknown
    // The server's first listener, if `address` is its token-only listener; else NULL.
    const char *public_address;
    const struct tls_client_config *tls; // for HTTPS; NULL: plain text
};

// What a command presents to a remote HTTP port or registry. Either field may be NULL.
struct endpoint_login {
    const char *token; // the contents of --token-file or LEAT_TOKEN_FILE
    const char *ca;    // the path in --ca-file or LEAT_CA_FILE
};

// Reads the token file. Returns LEAT_EUSAGE if it is unreadable or has more than one line.
int endpoint_login_read(const struct args *a, struct arena *arena, struct endpoint_login *out,
                        struct err *e) LEAT_CHECKED;

// Returns the value of an option, or else of a non-empty environment variable, or else NULL.
const char *endpoint_option(const struct args *a, const char *option, const char *variable);
// Returns the data directory for a client command (not for the server): --data, LEAT_DATA, that of
// the --settings file, ./data if a server has used it, that of ./leat.lua, /var/lib/leat if it
// exists, or "data".
const char *endpoint_data(const struct args *a);

// Find the server's HTTP or Kafka address. With --wait they block until the port is open, or return
// LEAT_ECONNECT on timeout. `out` points into the arena.
int endpoint_http(const struct args *a, struct arena *arena, struct endpoint *out,
                  struct err *e) LEAT_CHECKED;
int endpoint_brokers(const struct args *a, struct arena *arena, struct endpoint *out,
                     struct err *e) LEAT_CHECKED;
// Fails if `brokers` is only endpoint_brokers' default, although the command names a remote server.
int endpoint_check_brokers(const struct args *a, const char *brokers, struct err *e) LEAT_CHECKED;

#endif
