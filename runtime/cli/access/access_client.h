// SPDX-License-Identifier: Apache-2.0
//
// Runs an action on users, ACLs or tokens for a command. The first of these that applies is used:
//
//   1. --file               the action edits that file of tokens
//   2. --http or --wait     the action's route
//   3. the data directory   the route of its server; if none runs, the action edits meta.db
#ifndef LEAT_CLI_ACCESS_ACCESS_CLIENT_H
#define LEAT_CLI_ACCESS_ACCESS_CLIENT_H

#include "runtime/api/access_routes.h"
#include "runtime/cli/route_verb.h"

// Runs the command's verb with a client whose api_client_call follows these rules, and returns the
// exit code.
int access_command_run(struct args *a);

// Like route_verb_print_rows for ACLs, with a note if the server does not enforce them.
void access_print_acls(struct api_client *q, const char *field, const char *if_empty);

// Makes root act as the owner of a data directory, whose server could not open root's files.
int access_become_owner(const char *dir, struct err *e) LEAT_CHECKED;

// --- token_file_store.c ---

// Runs an action on the file of tokens at `path`. It fills in the store of `call`.
int token_file_run(const char *path, const struct access_handler *handler, struct access_call *call,
                   struct err *e) LEAT_CHECKED;

#endif
