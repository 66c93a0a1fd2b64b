// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/routes.h"

#include "runtime/api/query_routes.h"
#include "runtime/api/route_declarations.h"

#define ROUTE(name) &(name),
#define PART(name)
static const struct http_route *const routes[] = {
#include "runtime/api/routes.def"
    NULL};
#undef ROUTE
#undef PART

#define ROUTE(name)
#define PART(name) &(name),
static const struct server_part *const parts[] = {
#include "runtime/api/routes.def"
    NULL};

const struct server_api api_v1 = {.routes = routes, .parts = parts, .live = queries_subscribe};
