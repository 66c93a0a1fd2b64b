// SPDX-License-Identifier: Apache-2.0
//
// Table-driven verbs: a verb names its route (verb.route), and says how to print the response.
//
//   {"remove", ROUTE_VERB(.confirm = "revokes the token {}", .says = "removed the token {}"), 1, 1,
//    "needs a name", .options = "--yes", .route = &route_token_remove}
//
// The operand fills the parameter in the route's path, or else the first field of the body. An
// option fills the field of its name: --dry-run fills dry_run, and --group the array groups. The
// parser uses the same rule, so a verb takes exactly the options that its route has fields for.
#ifndef LEAT_CLI_ROUTE_VERB_H
#define LEAT_CLI_ROUTE_VERB_H

#include "runtime/cli/api_client.h"
#include "runtime/http/route_call.h"

// In a sentence, {NAME} stands for that field of the response, and {} for the operand.
struct route_verb {
    // Does all the work of a verb with logic of its own, which may include route_verb_run. Returns
    // an exit code or an error. NULL means route_verb_run.
    int (*run)(struct api_client *q, struct err *e);
    const char *confirm; // the sentence for output_confirm, if a person should confirm
    const char *note;    // a sentence for standard error
    const char *says;    // a sentence for standard output
    const char *rows;    // the response's array to print as a table, or NULL
    const char *columns[9];
    const char *if_empty; // the text in place of an empty table
};
#define ROUTE_VERB(...) (&(const struct route_verb){__VA_ARGS__})

// Finds the server, runs the command's verb, and returns the exit code.
int route_verb_command(struct args *a);
// Like route_verb_command, with a client that the caller has opened.
int route_verb_dispatch(struct api_client *q);
// Confirms, calls the verb's route, and prints the response.
int route_verb_run(struct api_client *q, struct err *e) LEAT_CHECKED;
// Prints the array `field` of the response as a table, or `if_empty` for a person. With --json,
// prints the response.
void route_verb_print_rows(struct api_client *q, const char *field, const char *const *columns,
                           const char *if_empty);

// Tests whether an option fills a field of the route's body.
bool route_verb_has_field(const struct http_route *route, const char *option);
// Begins the body for a route with the fields that the given options fill, and leaves it open. An
// option that is not given fills nothing, since an older server refuses the fields that it lacks.
void route_verb_open_body(const struct args *a, const struct http_route *route, struct buf *out);
// Returns the whole body with these fields, in the client's arena.
struct bytes route_verb_body(struct api_client *q, const struct http_route *route);
// Returns the query string with the route's parameters that the given options fill.
const char *route_verb_query(struct api_client *q, const struct http_route *route);

#endif
