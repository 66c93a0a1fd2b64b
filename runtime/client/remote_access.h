// SPDX-License-Identifier: Apache-2.0
//
// The address and credentials of a remote HTTP service, such as a schema registry.
#ifndef LEAT_CLIENT_REMOTE_ACCESS_H
#define LEAT_CLIENT_REMOTE_ACCESS_H

// Every field except `url` may be NULL.
struct remote_access {
    const char *url;           // "https://schemas.example"; port and path are optional
    const char *user;          // for basic authentication
    const char *password_file; // read for each request, so the password may change
    const char *ca;            // CA certificate file to trust instead of the system's
    const char *token;         // a bearer token or USER:PASSWORD, for commands; instead of `user`
};

#endif
