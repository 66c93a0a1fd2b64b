// SPDX-License-Identifier: Apache-2.0
//
// The regular expressions of `pattern` and `patternProperties`, in JavaScript's syntax. A compiled
// pattern lives in an arena and may be shared by threads.
#ifndef LEAT_SCHEMA_JSON_JSON_REGEX_H
#define LEAT_SCHEMA_JSON_JSON_REGEX_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// Limit JSON_PATTERNS_BYTES_MAX (Schemas, bytes): All compiled patterns of one JSON Schema.
enum { JSON_PATTERNS_BYTES_MAX = 8 * 1024 * 1024 };

struct json_pattern {
    struct bytes text;
    const void *code;
    size_t reach; // most bytes that one regex item, such as a{100}, may scan and then fail
};

// Reusable scratch state for matching. Initialize to all zero.
struct json_matcher {
    void *data, *context;
};

// Compiles a pattern and subtracts its memory from *bytes_left. LEAT_EINVAL gives the reason.
int json_pattern_compile(struct bytes text, struct arena *a, size_t *bytes_left,
                         const struct json_pattern **out, struct err *e) LEAT_CHECKED;
// Returns 1 if the pattern occurs in the UTF-8 string `text`, else 0. Subtracts its work from
// *steps_left. LEAT_EBUDGET: that budget or a per-match limit is exhausted. Also LEAT_ENOMEM.
int json_pattern_match(const struct json_pattern *p, struct bytes text, struct json_matcher *m,
                       int64_t *steps_left) LEAT_CHECKED;
void json_matcher_deinit(struct json_matcher *m);

#endif
