// SPDX-License-Identifier: Apache-2.0
//
// The stored layout of a full-text index: an FTS5 table with its own copy of the text, and a table
// that maps primary keys to its rowids. For a table or materialized view T with two searched
// columns and a primary key of one text:
//
//   CREATE VIRTUAL TABLE _leat_search_T_fts USING fts5(c0, c1, columnsize = 0, tokenize = "...")
//   CREATE TABLE _leat_search_T_keys (id INTEGER PRIMARY KEY, k0 TEXT NOT NULL, UNIQUE (k0))
//
// c0, c1, ... are the columns in the order of `search`, and k0, k1, ... those of the stored primary
// key, which in a view may be hidden ones. They are numbered because FTS5 reserves names such as
// `rank`. FTS5 adds its shadow tables, whose names begin with that of the first table. After each
// commit, every row of T has exactly one row in each of the two tables:
//
//   SELECT t.* FROM _leat_search_T_fts AS f
//     CROSS JOIN _leat_search_T_keys AS k ON k.id = f.rowid
//     CROSS JOIN T AS t ON t.slug = k.k0
//    WHERE f._leat_search_T_fts MATCH ?1
//
// The ids depend on the order of the writes, so no result may depend on them. There are no prefix
// indexes: each would store every word again, and ranking visits all matches of a prefix anyway.
#ifndef LEAT_PROJECTIONS_SEARCH_SEARCH_LAYOUT_H
#define LEAT_PROJECTIONS_SEARCH_SEARCH_LAYOUT_H

#include "projections/tables/ddl.h"

#define SEARCH_PREFIX "_leat_search_"
#define SEARCH_FTS_NAME SEARCH_PREFIX "%s_fts"
#define SEARCH_KEYS_NAME SEARCH_PREFIX "%s_keys"
// FTS5's tokenizer and its arguments. The vowel signs of scripts such as Devanagari are marks, so
// marks belong to a word, except the variation selectors that follow an emoji.
#define SEARCH_TOKENIZER                                                                           \
    "unicode61", "remove_diacritics", "2", "categories", "L* N* Co Mn Mc", "separators",           \
        "\uFE0E\uFE0F"

// The statements that keep an index. An id is the rowid in both of its tables.
enum search_statement {
    SEARCH_NEXT_ID,
    SEARCH_KEY_ADD,   // takes a key, and ignores one that has an id
    SEARCH_KEY_FIND,  // takes a key, and selects its id
    SEARCH_KEY_DROP,  // takes an id
    SEARCH_STALE,     // selects the ids from ?1 to ?2 whose entries differ from T, in order
    SEARCH_TEXT_ADD,  // takes an id and the texts
    SEARCH_TEXT_DROP, // takes an id
    SEARCH_STATEMENTS
};

struct search_layout {
    const char *fts, *keys;        // the names of the two tables, which need no quotes
    const char *create;            // the statements that create both
    const struct jobtable *stored; // T as it is stored; its `pk` gives k0, k1, ...
    int *columns;                  // for c0, c1, ..., the index in the columns of T and of `stored`
    int n_columns;
    const char *join;  // the condition that the row `t` of T belongs to the row `k` of the keys
    const char *texts; // the searched columns of `t`, each after a comma
    const char *sql[SEARCH_STATEMENTS];
    const char *rebuild;    // the statement that indexes the copy of the text again
    const char *add_keys;   // the statement that gives an id to each key of T that has none
    const char *definition; // a string that changes whenever the index must be built again
};

enum { STALE_ID, STALE_HAS_ROW, STALE_HAS_ENTRY, STALE_TEXTS }; // the columns of SEARCH_STALE

// Checks the `search` of a table or a compiled view, creates its index in `scratch`, and sets
// t->search. The caller adds the place and the table's name to an error.
int search_layout_build(struct db *scratch, const struct plan_table *declared, struct jobtable *t,
                        struct arena *a, struct err *e) LEAT_CHECKED;

#endif
