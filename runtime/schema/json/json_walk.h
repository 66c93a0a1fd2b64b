// SPDX-License-Identifier: Apache-2.0
//
// What checking, reading and writing a value have in common: a budget of SCHEMA_STEPS_MAX steps,
// the way to the part that is looked at, and the first error. The functions that return bool return
// false once there is an error.
#ifndef LEAT_SCHEMA_JSON_JSON_WALK_H
#define LEAT_SCHEMA_JSON_JSON_WALK_H

#include "runtime/schema/json/json_pattern.h"
#include "runtime/schema/json/json_schema.h"

// NULL is the whole value.
struct json_way {
    const struct json_way *up;
    struct bytes name; // BYTES_NULL for an element
    size_t index;      // the element's, from 0
};

struct json_walk {
    struct arena *arena;
    int64_t steps_left;
    struct json_matcher matcher;
    struct err *e;
    int rc;
};

struct json_walk json_walk_start(struct arena *a, struct err *e);
// Returns the error, or 0.
int json_walk_end(struct json_walk *w) LEAT_CHECKED;

// Sets the error to the way, such as "items[2].price", with the words behind it.
bool json_walk_fail(struct json_walk *w, int code, const struct json_way *at, const char *fmt, ...)
    LEAT_PRINTF(4, 5);
bool json_walk_spent(struct json_walk *w);
// Whether the pattern is found in the text. After false, w->rc tells whether that is the answer.
bool json_walk_match(struct json_walk *w, const struct json_pattern *p, struct bytes text,
                     const struct json_way *at);
// The names of an open object, ready for that many searches.
struct json_names json_walk_names(struct json_walk *w, const struct value_object *o,
                                  size_t n_searches);

void json_way_print(const struct json_way *at, struct buf *out);
// Appends "must be string, but is 12".
void json_misfit_print(unsigned sorts, const struct value *v, struct buf *out);
// Appends a token for a message, cut if it is long.
void json_token_print(const struct value *v, struct buf *out);

static inline bool json_walk_spend(struct json_walk *w, size_t steps)
{
    w->steps_left -= (int64_t)steps;
    return w->steps_left >= 0 ? w->rc == 0 : json_walk_spent(w);
}

// One step, and more for each stretch of bytes that has to be gone over.
static inline bool json_walk_spend_on(struct json_walk *w, struct bytes s)
{
    return json_walk_spend(w, 1 + s.n / 32);
}

static inline bool json_walk_open(struct json_walk *w, struct value *v)
{
    if (w->rc == 0)
        w->rc = json_tree_open(v, w->arena, w->e);
    return w->rc == 0;
}

#endif
