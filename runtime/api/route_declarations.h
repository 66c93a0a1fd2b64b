// SPDX-License-Identifier: Apache-2.0
//
// Declares the routes and parts of routes.def, for the server's tables and for commands.
#ifndef LEAT_API_ROUTE_DECLARATIONS_H
#define LEAT_API_ROUTE_DECLARATIONS_H

#define ROUTE(name) extern const struct http_route name;
#define PART(name) extern const struct server_part name;
#include "runtime/api/routes.def"
#undef ROUTE
#undef PART

#endif
