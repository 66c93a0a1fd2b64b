// SPDX-License-Identifier: Apache-2.0
//
// Where one JSON value of a longer text ends, and in plain words what is wrong with one. Whether it
// is right is for value_decode to say; here only as much is looked at as the two questions need.
#ifndef LEAT_RECORD_JSON_TEXT_H
#define LEAT_RECORD_JSON_TEXT_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// A walk that can stop where the input does and go on when there is more. Zeroed: at the beginning.
struct json_extent {
    size_t pos;
    int depth;
    bool in_text, complete; // complete: a value has just ended, so no other can begin
};

// Finds the end of the value that `in` begins with, an object or array. Each call gets the same
// text, only longer. Returns 1 if the value has x->pos bytes, 0 if more text is needed, and -1 if
// the text cannot become a value.
int json_extent(struct json_extent *x, struct bytes in);

// Names a common mistake in the text (a comment, a comma before }, NaN, single quotes) and sets
// *pos to it. Returns NULL if it finds none.
const char *json_mistake(struct bytes text, size_t *pos);
// Checks a text that a person has written. LEAT_EINVAL names the line that is no JSON, and why.
int json_proofread(struct bytes text, struct arena *a, struct err *e) LEAT_CHECKED;

// Appends the value without the blanks and line ends between its parts.
void json_compact(struct bytes value, struct buf *out);

// Appends the value for people: an object or array stands on one line if it fits and has no list of
// objects, and else has a line for each part. Only blanks change. Text that is no JSON, or that
// would grow beyond `bytes_max`, is appended as it is.
void json_lay_out(struct bytes value, size_t bytes_max, struct buf *out);

#endif
