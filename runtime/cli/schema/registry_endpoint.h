// SPDX-License-Identifier: Apache-2.0
//
// Schema registry discovery for commands. The first of these sources that names a registry is used:
//
//   1. --registry, or LEAT_REGISTRY; with the credentials of 2 or 3, if that has the same URL,
//      or else with those of --token-file and --ca-file
//   2. `registry = URL` in the --settings file
//   3. admin.json of the command's server (cli/server_endpoint.h)
//   4. `registry = URL` in ./leat.lua, without its credentials, unless a server was specified
//
// No registry is guessed when --brokers or --http names a server on another machine.
//
// Source 4 omits the credentials so that a downloaded leat.lua cannot send a file's contents
// anywhere.
#ifndef LEAT_CLI_SCHEMA_REGISTRY_ENDPOINT_H
#define LEAT_CLI_SCHEMA_REGISTRY_ENDPOINT_H

#include "runtime/cli/command.h"
#include "runtime/registry/remote_http_client.h"
#include "runtime/schema/schema_lookup_catalog.h"
#include "runtime/browse/deserializer.h"

// clang-format off
#define REGISTRY_OPTION {"--registry", 0, "URL", "the schema registry (the server's)"}
// clang-format on

struct registry_endpoint {
    struct remote *remote;
    struct catalog *catalog; // schema lookups; they block, and never return LEAT_EAGAIN
};

// Locates the registry without connecting. Returns LEAT_ENOTFOUND if none is configured; the
// message explains how to name one. On failure both fields are NULL.
int registry_endpoint_open(struct registry_endpoint *r, const struct args *a,
                           struct err *e) LEAT_CHECKED;
// Closes the registry client. Also accepts a zeroed struct.
void registry_endpoint_close(struct registry_endpoint *r);

// Creates a deserializer for the command's registry. It reports its first failure on stderr.
struct deserializer *deserializer_of_command(const struct args *a, const struct fieldplan *fields);

#endif
