// SPDX-License-Identifier: Apache-2.0
//
// Converts a JSON array of objects to NDJSON or CSV. Numbers keep their digits.
#ifndef LEAT_HTTP_ROWS_CSV_NDJSON_H
#define LEAT_HTTP_ROWS_CSV_NDJSON_H

#include "runtime/engine/query.h"
#include "runtime/http/route_call.h"

const char *http_format_type(enum http_format f);
// Returns the format that an Accept header prefers; JSON if it is NULL or names no supported type.
enum http_format http_format_accepted(const char *accept);

static inline bool http_format_is_csv(enum http_format f)
{
    return f == HTTP_CSV || f == HTTP_SPREADSHEET;
}

// Appends the beginning of a CSV file.
void http_rows_heading(enum http_format f, const struct bytes *columns, size_t n, struct buf *out);
// Appends one line for each object of `array`, which is JSON text. CSV has a cell for each of
// `columns`: empty for null, "" for an empty string, JSON for objects and arrays.
int http_rows_write(enum http_format f, struct bytes array, const struct bytes *columns, size_t n,
                    struct buf *out, struct err *e) LEAT_CHECKED;
// Appends the result of a query, or one batch of it, as CSV, NDJSON or else JSON.
int http_rows_of_query(enum http_format f, const struct query_answer *rows, struct buf *out,
                       struct err *e) LEAT_CHECKED;
// Returns whether the format writes one of the rows' nulls like an empty string.
bool http_rows_lose_null(enum http_format f, const struct query_answer *rows);
// Converts a paginated JSON response to NDJSON or CSV. Its cursor moves to the header Leat-Next.
void http_rows_of_list(struct http_call *c);

#endif
