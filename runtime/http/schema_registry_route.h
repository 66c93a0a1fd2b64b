// SPDX-License-Identifier: Apache-2.0
//
// The adapter from HTTP's callers to the schema registry's filter of subjects.
#ifndef LEAT_HTTP_SCHEMA_REGISTRY_ROUTE_H
#define LEAT_HTTP_SCHEMA_REGISTRY_ROUTE_H

#include "runtime/http/route_call.h"
#include "runtime/registry/schema_api_request.h"

// Returns the viewer that hides the subjects which the request's caller may not read.
struct registry_viewer http_registry_viewer(const struct http_call *c);

#endif
