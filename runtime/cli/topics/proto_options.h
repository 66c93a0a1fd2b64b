// SPDX-License-Identifier: Apache-2.0
//
// The options with which `leat produce` and `leat consume` name a .proto file and a message.
#ifndef LEAT_CLI_TOPICS_PROTO_OPTIONS_H
#define LEAT_CLI_TOPICS_PROTO_OPTIONS_H

#include "runtime/cli/command.h"
#include "runtime/schema/message_choice.h"

// Returns the choice of --message, or of --key-message.
struct message_choice proto_options_message(const struct args *a, bool is_key);
// Loads the message that --proto and --message name, or --key-proto and --key-message. *out is NULL
// if no file is given. Fails with LEAT_EUSAGE.
int proto_options_load(const struct args *a, bool is_key, struct arena *arena,
                       const struct schema **out, struct err *e) LEAT_CHECKED;

#endif
