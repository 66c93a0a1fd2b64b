// SPDX-License-Identifier: Apache-2.0
//
// A JSON array of objects as NDJSON or CSV. Numbers keep their digits.
#ifndef LEAT_HTTP_ROWS_H
#define LEAT_HTTP_ROWS_H

#include "runtime/http/call.h"

// The Content-Type of a format.
const char *http_format_type(enum http_format f);
// The format that an Accept header prefers. JSON for NULL, and if the header names none of ours.
enum http_format http_format_accepted(const char *accept);

// Appends the line of column names that CSV begins with.
void http_rows_heading(const struct bytes *columns, size_t n, struct buf *out);
// Appends one cell of CSV, without the separator.
int http_rows_cell(const struct value *v, struct arena *a, struct buf *out,
                   struct err *e) LEAT_CHECKED;
// Appends one line for each object of `array`, which is JSON text. CSV has a cell for each of
// `columns`: empty for null, "" for empty text, JSON for objects and arrays.
int http_rows_write(enum http_format f, struct bytes array, const struct bytes *columns, size_t n,
                    struct buf *out, struct err *e) LEAT_CHECKED;
// Rewrites the answer of a list in c->format. `next` becomes the header Leat-Next.
void http_rows_of_list(struct http_call *c);

#endif
