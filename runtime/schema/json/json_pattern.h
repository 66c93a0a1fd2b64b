// SPDX-License-Identifier: Apache-2.0
//
// The regular expressions of `pattern` and `patternProperties`, in JavaScript's syntax. A compiled
// pattern lives in an arena and may be shared by threads.
#ifndef LEAT_SCHEMA_JSON_JSON_PATTERN_H
#define LEAT_SCHEMA_JSON_JSON_PATTERN_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// The memory for all patterns of one schema.
enum { JSON_PATTERNS_BYTES_MAX = 8 * 1024 * 1024 };

struct json_pattern {
    struct bytes text;
    const void *code;
    size_t reach; // how many bytes one item may look at before it fails
};

// What matching needs for a while. All zero is a matcher that has not been used.
struct json_matcher {
    void *data, *context;
};

// Takes the memory that it uses off `*bytes_left`. LEAT_EINVAL with the reason.
int json_pattern_compile(struct bytes text, struct arena *a, size_t *bytes_left,
                         const struct json_pattern **out, struct err *e) LEAT_CHECKED;
// Returns 1 if the pattern is found in the text, which is UTF-8, and 0 if not. Takes its work off
// `*steps_left`. LEAT_EBUDGET when that or a limit of one match is spent; LEAT_ENOMEM.
int json_pattern_match(const struct json_pattern *p, struct bytes text, struct json_matcher *m,
                       int64_t *steps_left) LEAT_CHECKED;
void json_matcher_deinit(struct json_matcher *m);

#endif
