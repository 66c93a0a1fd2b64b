// SPDX-License-Identifier: Apache-2.0
//
// The `arg` of the routes for users, ACLs and tokens, from which a command can also run their
// actions without a server.
#ifndef LEAT_API_ACCESS_ROUTES_H
#define LEAT_API_ACCESS_ROUTES_H

#include "runtime/server/access/access_actions.h"

struct access_handler {
    access_action *run;
    const char *name_parameter; // the path parameter that names a user or token, or NULL
    bool may_create;            // whether a command creates a missing data directory or token file
};

#endif
