// SPDX-License-Identifier: Apache-2.0
//
// How a command reaches the server that has a data folder open. The file "admin.json" in the folder
// holds the server's addresses and the token that requests must carry. Only the server's user can
// read it, so only those who may read the data can send commands. It is written at every start and
// removed at an orderly end.
#ifndef LEAT_DATADIR_ADMIN_H
#define LEAT_DATADIR_ADMIN_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

struct remote_access;

// The files that have the client properties of an external cluster, as absolute paths. The
// properties themselves may be secrets, and are not copied.
struct admin_cluster {
    const char *settings; // a leat.lua, or ""
    const char **client_files;
    size_t n_client_files;
};

struct admin {
    const char *http;     // the HTTP address: "127.0.0.1:8080"
    const char *kafka;    // the Kafka address; NULL in the file of an older server
    const char *registry; // the address of the server's own registry; NULL: it has none
    // The first configured listeners, or NULL unless `http` or `kafka` is a token-only listener.
    const char *public_http, *public_kafka;
    const struct remote_access *other_registry; // with absolute paths; NULL: the server uses none
    const char *token;
    const struct admin_cluster *cluster; // NULL: `kafka` is the server's own broker
    // Set by admin_read. A file that is not private may have come with a download. It must not
    // choose where a command sends its records and passwords.
    bool is_private;
};

int admin_write(const char *data_dir, const struct admin *admin, struct err *e) LEAT_CHECKED;
void admin_remove(const char *data_dir);
// Reads admin.json. LEAT_ENOTFOUND: no server has the folder open.
int admin_read(const char *data_dir, struct arena *a, struct admin *out,
               struct err *e) LEAT_CHECKED;
// Returns whether no process holds the directory's lock. Its admin.json was then left by a killed
// server or came with a copy, and another server may listen at those addresses.
bool admin_is_stale(const char *data_dir);

#endif
