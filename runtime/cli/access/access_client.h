// SPDX-License-Identifier: Apache-2.0
//
// Runs an action on users, ACLs or tokens for a command. The first of these that applies is used:
//
//   1. --file               the action edits that file of tokens
//   2. --http or --wait     the action's route
//   3. the data directory   the route of its server; if none runs, the action edits meta.db
#ifndef LEAT_CLI_ACCESS_ACCESS_CLIENT_H
#define LEAT_CLI_ACCESS_ACCESS_CLIENT_H

#include "runtime/cli/api_client.h"
#include "runtime/server/access/access_actions.h"

struct access_request {
    access_action *action;
    const char *method;     // the method of the action's route
    const char *path;       // the route's path, up to `name`
    const char *name;       // the user or token in the path, or NULL
    struct acl_text filter; // the parameters of a list of ACLs
    struct bytes body;      // JSON, or empty
    bool may_create;        // a missing data directory or file is created
    const char *suffix;     // the route's path after `name`, or NULL
};

// Runs a request, and leaves the response in q->json and q->root. `q` needs only its `args` set.
int access_client_run(struct api_client *q, const struct access_request *request,
                      struct err *e) LEAT_CHECKED;
// Runs the function of the command's verb with a new client, and returns the exit code.
int access_command_run(struct args *a);

// The action of a verb (VERB_ACTION).
struct access_verb {
    int (*run)(struct api_client *q, struct err *e);
};
#define ACCESS_VERB(run) (&(const struct access_verb){run})

// Writes the values of a repeatable option as a JSON array, if there are any.
void access_put_option(const struct args *a, const char *option, const char *field,
                       struct buf *out);
// Prints the array `field` of the response as a table, or `if_empty` for a person. With --json,
// prints the response.
void access_print_rows(struct api_client *q, const char *field, const char *const *columns,
                       const char *if_empty);
// Like access_print_rows for ACLs, with a note if the server does not enforce them.
void access_print_acls(struct api_client *q, const char *field, const char *if_empty);

// Makes root act as the owner of a data directory, whose server could not open root's files.
int access_become_owner(const char *dir, struct err *e) LEAT_CHECKED;

// --- token_file_store.c ---

// Runs an action on the file of tokens at `path`. It fills in the store of `call`.
int token_file_run(const char *path, const struct access_request *request, struct access_call *call,
                   struct err *e) LEAT_CHECKED;

#endif
