// SPDX-License-Identifier: Apache-2.0
//
// Authorization of the commands that a token appends to a job's command topic as records. A
// wildcard of the scope `produce` does not cover that topic, and the command's user is the token.
#ifndef LEAT_API_TOKEN_COMMANDS_H
#define LEAT_API_TOKEN_COMMANDS_H

#include "runtime/api/broker_call.h"

// Returns the job whose command topic the request names, if the caller is a token without the
// scope `admin`. Otherwise NULL.
const char *token_commands_job(struct broker_call *d);
// Returns false, and sets the response, unless the token may append commands of `job`.
bool token_commands_require(struct broker_call *d, const char *job);
// Makes the token the user of the command in `value`. Fails if the command names another user.
int token_commands_set_user(struct broker_call *d, struct bytes *value, struct err *e) LEAT_CHECKED;

#endif
