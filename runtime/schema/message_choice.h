// SPDX-License-Identifier: Apache-2.0
//
// Chooses the message of a Protobuf schema that a user has named, or has left to the default.
#ifndef LEAT_SCHEMA_MESSAGE_CHOICE_H
#define LEAT_SCHEMA_MESSAGE_CHOICE_H

#include "runtime/schema/schema.h"

struct message_choice {
    const char *name;   // the message; NULL: the default
    const char *option; // what sets `name`, for error messages: "--message"
    // Whether the records lack Confluent's framing. With it, the default is the first message.
    // Without it, nothing would reveal a wrong choice, so only a file's sole message is a default.
    bool unframed;
};

// Replaces *s by its chosen message. Another kind of schema stays as it is, unless a message is
// named. Fails with LEAT_EINVAL.
int message_choose(const struct schema **s, struct message_choice choice, struct arena *a,
                   struct err *e) LEAT_CHECKED;

#endif
