// SPDX-License-Identifier: Apache-2.0
//
// Input validation for the requests of HTTP sinks: URLs, paths and header fields (RFC 3986, RFC
// 9110). leat.lua, the operator `http` and the sink share these rules.
#ifndef LEAT_PLAN_HTTP_REQUEST_RULES_H
#define LEAT_PLAN_HTTP_REQUEST_RULES_H

#include "runtime/base/bytes.h"
#include "runtime/plan/sinks/sink_settings.h"

// A word in a delivery's options: its path has parameters, and so names the record's own resource.
#define HTTP_OWN_PATH " own-path"
// Another, which precedes it: the operator sends a deletion as DELETE.
#define HTTP_SENDS_DELETE " sends-delete"

// The headers that describe a request's change.
#define HTTP_OPERATION "Leat-Operation"
#define HTTP_KEY "Leat-Key"
#define HTTP_RECORD_KEY "Leat-Record-Key"

// Limit HTTP_PATH_BYTES_MAX (Connectors, bytes): The path of a request of `:http`.
// Limit HTTP_HEADER_BYTES_MAX (Connectors, bytes): The value of one header in a request of `:http`.
// Limit HTTP_HEADERS_MAX (Connectors, count): Headers that a job sets in `:http`. The sink's entry
// in `leat.lua` may set as many again.
enum { HTTP_PATH_BYTES_MAX = 8192, HTTP_HEADER_BYTES_MAX = 8192, HTTP_HEADERS_MAX = 32 };

// A sink's URL, split into consecutive parts. Only `origin` may appear in a message, because many
// services put a secret into the path or the query.
struct http_url {
    struct bytes origin; // "https://crm.example:8443"
    struct bytes path;   // "/hooks"; may be empty
    struct bytes query;  // "?code=1"; may be empty
};

// Splits the URL, and checks it against the sink's other settings. Fails with LEAT_ELOAD.
int http_url_parse(const char *url, const struct sink_settings *sink, struct http_url *out,
                   struct err *e) LEAT_CHECKED;

// Returns whether the bytes may be sent as a path segment as they are. That excludes "." and "..",
// also with percent-encoded dots.
bool http_segment_is_valid(struct bytes segment);

// Returns whether the bytes may be sent as a part of a query string as they are.
bool http_query_is_valid(struct bytes part);

bool http_header_name_is_valid(struct bytes name);
// Returns whether the value has no control characters, which could begin another header line.
bool http_header_value_is_valid(struct bytes value);

enum http_header_owner {
    HTTP_HEADER_OF_JOB,      // a job or leat.lua may set the header
    HTTP_HEADER_OF_SETTINGS, // only leat.lua may set it
    HTTP_HEADER_OF_LEAT,     // neither may: it frames, identifies or signs the request
};

enum http_header_owner http_header_owner(struct bytes name);
// Returns whether the sink's entry in leat.lua sets the header.
bool http_header_is_configured(const struct sink_settings *sink, struct bytes name);

#endif
