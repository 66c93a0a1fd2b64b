// SPDX-License-Identifier: Apache-2.0
//
// Stateless cursors for keyset paging. A cursor is the unpadded base64url of a row's sort key, as
// cells of query_part.h, and a CRC-32C. The checksum starts from a `scope` that names the query
// and its parameters. It detects mistakes; a forged cursor only selects among the caller's rows.
#ifndef LEAT_PROJECTIONS_QUERY_PAGE_CURSOR_H
#define LEAT_PROJECTIONS_QUERY_PAGE_CURSOR_H

#include "runtime/record/value.h"

const char *page_cursor_encode(struct bytes cells, uint32_t scope, struct arena *a);
// Decodes a key of `n` values. Returns false if the text is not a cursor of this scope.
bool page_cursor_decode(struct bytes text, uint32_t scope, struct arena *a, struct value *key,
                        int n) LEAT_CHECKED;
// Decodes a key like page_cursor_decode, whatever its scope.
bool page_cursor_peek(struct bytes text, struct arena *a, struct value *key, int n) LEAT_CHECKED;

#endif
