// SPDX-License-Identifier: Apache-2.0
//
// Type inference for CSV columns. Each column has one type across all files of a command.
//
// A column is numeric if all its cells are numbers. Otherwise it is text throughout, so postcodes
// keep their zeros and the article numbers 12F4 and 12E4 have the same type. An ambiguous column
// (n/a among numbers, 3,50 next to 4) is an error before anything is sent, and the message names
// the options that resolve it. The user is warned if some cells look unlike their column's type.
//
//   csv_columns_scan(cell) ...    first pass
//   csv_columns_decide()
//   column_write(cell) ...        second pass
//
// A pipe can be read only once, so only its beginning is scanned. A later cell that does not fit
// its column's type stops the command; it is never sent as another type.
//
// These columns are text too: IP addresses, digits that are too long for an integer, numbers that
// are all in quotes while others in the file are not, and amounts that all have a currency or
// another notation. A decimal comma in one column applies to the file's other columns.
#ifndef LEAT_INGEST_CSV_COLUMNS_H
#define LEAT_INGEST_CSV_COLUMNS_H

#include "runtime/ingest/csv_cell_classifier.h"
#include "runtime/ingest/csv.h"
#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/schema/field_tree.h"

enum column_type {
    COLUMN_OPEN,
    COLUMN_TEXT,
    COLUMN_NUMBER,
    COLUMN_BOOL,
    // The remaining types are never inferred; only a registered schema sets them.
    COLUMN_TIME,  // a timestamp: a date string, or milliseconds since 1970
    COLUMN_CLOCK, // a time of day: text, or milliseconds
    COLUMN_JSON,  // a JSON object or array
};

enum { COLUMN_WORDS_MAX = 4, COLUMN_SAMPLE_SIZE = 32 };

struct column_sample {
    const char *file; // the cell's file; NULL if there is no sample
    int64_t line;
    char text[COLUMN_SAMPLE_SIZE];
};

struct column {
    struct bytes name, json; // `json` is the name as it is written in a record: "name":
    enum column_type type;
    bool explicit_type; // an option or a schema has set the type
    bool declared;      // a schema has set the type
    bool nullable;      // the schema allows null, so an empty cell is null
    bool in_file;       // the column is in a file's header, not only named by an option
    size_t position;    // the column's index in the header that named it last
    struct column *next;
    // The statistics of the first pass over the input, from which the type is inferred.
    int64_t seen[CELL_CLASSES];
    struct column_sample first[CELL_CLASSES];
    struct column_sample ambiguous; // a cell like 1.234, which might also mean 1234
    struct column_sample rewritten; // a key like 1.10, whose text would change if read as a number
    struct column_sample mismatch;  // the first cell that does not fit the explicit type
    bool decimals;                  // some number in the column contains a "."
    bool comma;                     // some number certainly has a decimal comma: 3,50
    bool point;                     // some number certainly has a decimal point: 12.5
    bool unquoted;                  // some cell is unquoted, or quoted only to hold a separator
    int n_words;                    // count of distinct placeholders, such as n/a, in `words`
    char words[COLUMN_WORDS_MAX][COLUMN_SAMPLE_SIZE];
};

struct csv_columns {
    char point;               // the decimal separator, given or detected; 0: unknown
    const char *const *nulls; // --null: cell values that count as empty
    size_t n_nulls;
    const struct field_tree *schemas[2]; // value and key schemas, for types; each may be NULL
    // The remaining fields are internal.
    struct column *all, *last;
    struct hashmap by_name;  // the columns
    struct hashmap declared; // the struct field_tree of each name in `schemas`; filled on first use
    bool unquoted_numbers;
    bool comma_decimals;  // a cell like 3,50 or the separator ";" suggests decimal commas
    bool comma_separated; // some file is separated by commas, so decimal commas are unlikely
    struct arena arena;
    struct buf notes;        // notes for the user, each ended by \n
    bool noted_not_utf8;     // the user has already been warned about lines that are not UTF-8
    bool noted_empty_string; // a warning has already named a "" that is read as an empty cell
};

void csv_columns_init(struct csv_columns *cs);
void csv_columns_deinit(struct csv_columns *cs);

struct column *csv_columns_get(struct csv_columns *cs, struct bytes name);
bool csv_columns_is_null(const struct csv_columns *cs, struct bytes cell);

void csv_columns_scan(struct csv_columns *cs, struct column *c, const struct csv_cell *cell,
                      const char *file, int64_t line);
// Records a key cell whose text would change if it were converted to a number.
void csv_columns_key_differs(struct column *c, struct bytes cell, const char *file, int64_t line);
// Returns whether the numbers clearly use a decimal comma. If so, sets `point` and resets the
// columns, and the caller must repeat the first pass.
bool csv_columns_have_commas(struct csv_columns *cs);
// Assigns each column its type. Fails with LEAT_EDECODE if the user has to decide, or with
// LEAT_EUSAGE if an option names a column that no file has.
int csv_columns_decide(struct csv_columns *cs, struct err *e) LEAT_CHECKED;

// Appends the cell as JSON. Fails with LEAT_EDECODE if it does not fit the column's type.
int column_write(const struct csv_columns *cs, struct column *c, struct bytes cell, struct buf *out,
                 struct err *e) LEAT_CHECKED;

#endif
