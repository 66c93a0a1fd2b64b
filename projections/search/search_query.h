// SPDX-License-Identifier: Apache-2.0
//
// Full-text search in queries, by macro expansion. SQLite does not know search(TABLE, TEXT): each
// call becomes a subquery just before a statement is prepared.
//
//   search('articles', :q) s
//
//   (SELECT t.slug, t.body, k.rank, _leat_excerpt(k._leat_text, t.body) AS excerpt
//      FROM _leat_search('articles', :q) AS k CROSS JOIN articles AS t ON t.slug = k.k0) AS s
//
// SQLite flattens the subquery, so a rank or an excerpt that nothing uses is not computed.
//
// Everything else sees the SQL with the call in it. The outline lists it as a read of the table
// (sql_outline.h), and the type checker reads it as the select of search_model.
//
//   search_query.c     the expansion, and the refusals
//   search_matches.c   _leat_search, the only reader of the index (search_layout.h)
//   search_words.c     the words of the typed text, _leat_rank and _leat_excerpt
//
// Ordering by the rank and the key reads only the returned rows if the primary key is one text or
// integer column without a collation. Other orders with several terms read every matching row.
#ifndef LEAT_PROJECTIONS_SEARCH_SEARCH_QUERY_H
#define LEAT_PROJECTIONS_SEARCH_SEARCH_QUERY_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/db/db.h"

struct ddl;
struct jobtable;

// Limit SEARCH_KEY_COLUMNS_MAX (Queries, count): Columns in the primary key of a table that
// `search()` reads.
enum { SEARCH_KEY_COLUMNS_MAX = 32 };

// Expands the calls of search(), and prepares the result like db_prepare_bytes.
int search_prepare(struct db *db, const struct ddl *d, struct bytes sql, struct db_stmt **out,
                   struct err *e) LEAT_CHECKED;

// Tests whether a result column is a whole primary key that search() takes from the index.
bool search_is_key(struct db_stmt *s, int i);

// Returns a select with the columns, types and keys of search() on `t`, for analysis only.
const char *search_model(const struct jobtable *t, struct arena *a);

// The places in which the index may differ from the rows, or that other programs read.
enum search_place { SEARCH_IN_VIEW, SEARCH_IN_STEP, SEARCH_IN_TIME_TRAVEL };

// Fails with LEAT_EINVAL if `sql` calls search().
int search_refuse(struct bytes sql, enum search_place place, struct err *e) LEAT_CHECKED;

// Registers _leat_search and _leat_excerpt.
int search_functions_install(struct db *db, struct err *e) LEAT_CHECKED;

// --- search_words.c ---

// Registers _leat_excerpt, and returns the tokenizer that it uses, which the connection owns.
struct search_tokenizer;
int search_excerpt_install(struct db *db, struct search_tokenizer **out,
                           struct err *e) LEAT_CHECKED;
// Appends the FTS5 query for a typed text, or nothing if it has no words. Returns SQLite's code.
// The first call also registers _leat_rank.
int search_words_quote(struct search_tokenizer *t, struct bytes text, struct buf *out);

#endif
