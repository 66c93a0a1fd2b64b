// SPDX-License-Identifier: Apache-2.0
//
// Precedence of URL patterns such as "/articles/:slug": the most specific pattern wins. A pattern
// is more specific than another if it matches only a part of the other's paths.
#ifndef LEAT_PLAN_PATH_PATTERNS_H
#define LEAT_PLAN_PATH_PATTERNS_H

struct plan;

enum path_relation {
    PATH_DISJOINT,
    PATH_NARROWER,
    PATH_WIDER,
    PATH_AMBIGUOUS, // some path matches both patterns, and neither is more specific
};

#define PATH_AMBIGUOUS_ADVICE "neither path is more specific, so change a fixed segment of one"

// Returns what `a` is in relation to `b`. A NULL pattern matches nothing.
enum path_relation path_compare(const char *a, const char *b);
// Returns whether some path matches two of the job's queries, or two of its commands.
bool plan_paths_overlap(const struct plan *p);

#endif
