// SPDX-License-Identifier: Apache-2.0
//
// The broker's users, ACLs and tokens, for the other parts of the server.
#ifndef LEAT_BROKER_ACCESS_CONTROL_H
#define LEAT_BROKER_ACCESS_CONTROL_H

#include "runtime/auth/authorizer.h"

struct broker;

// Returns the authorizer that reflects meta.db. It is never NULL, and lives from broker_open until
// broker_free. Any thread may call this.
struct authorizer *broker_authorizer(struct broker *b);

#endif
