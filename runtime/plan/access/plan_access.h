// SPDX-License-Identifier: Apache-2.0
//
// Claims-based access control: the options `allow` and `claims` of queries and commands. The claims
// of an end user's token become ordinary parameters, so nothing that runs a query or decides a
// command knows about tokens. HTTP and `leat test` share these rules. No I/O.
//
// `claims` is the payload of a verified token. A function that takes it fails with LEAT_EINVAL and
// ERR_TAG_DENIED, or with LEAT_ESCHEMA if a command has given a parameter that a claim fills.
#ifndef LEAT_PLAN_PLAN_ACCESS_H
#define LEAT_PLAN_PLAN_ACCESS_H

#include "runtime/plan/entities/command_record.h"

#define END_USER_PREFIX "Jwt:" // with the claim `sub` after it, the name of an end user
#define CLAIM_GIVEN_FORMAT "parameter %.*s comes from the user's token: omit it from the request"

// A parameter of a query, with the text that a client would send. The text is BYTES_NULL if
// the token lacks an optional claim, and the request must then still not give the parameter.
struct claim_param {
    struct bytes name, text;
};

// Returns the value_count(&q->access.claims) parameters that the claims fill, in the arena.
int query_claim_params(const struct plan_query *q, const struct value *claims, struct arena *a,
                       struct claim_param **out, struct err *e) LEAT_CHECKED;
// Adds the parameters that the claims fill to a command that has not been validated yet.
int command_add_claims(struct entity_command *c, const struct value *claims, struct arena *a,
                       struct err *e) LEAT_CHECKED;
// Adds a field to an object or to nil. Fails with LEAT_EEXISTS, and no text, if it has the field.
int params_add(struct value *params, struct bytes name, struct value v, struct arena *a,
               struct err *e) LEAT_CHECKED;
// Converts a string to the type of a command's parameter. If that fails, the validation reports it.
struct value command_param_of_text(const struct plan_command *c, struct bytes name,
                                   struct bytes text, struct arena *a);

// Returns the claim that fills a parameter, or NULL.
const char *plan_access_claim(const struct plan_access *x, const char *param, struct arena *a);
// Hashes both options. The result is 0 exactly if end users are not allowed.
uint64_t plan_access_hash(const struct plan_access *x);
// Appends both options to an open JSON object, if end users are allowed.
void plan_access_json(const struct plan_access *x, struct buf *out);
// Return whether one of the job's commands, or any of its queries and commands, has `allow`.
bool plan_opens_commands(const struct plan *p);
bool plan_has_end_users(const struct plan *p);
// Appends a line for each query and command that has `allow`.
void plan_access_explain(const struct plan *p, struct buf *out);

#endif
