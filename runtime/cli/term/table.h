// SPDX-License-Identifier: Apache-2.0
//
// Table formatter: aligned text, JSON, CSV and other formats.
//
// In an aligned table, column widths follow the contents, numbers are right-aligned, and control
// characters are escaped. If the terminal is too narrow, long strings are truncated with "…"; then
// the last columns are omitted and listed below the table. Numbers are never truncated.
#ifndef LEAT_CLI_TERM_TABLE_H
#define LEAT_CLI_TERM_TABLE_H

#include <stdio.h>

#include "runtime/base/buf.h"

enum table_format {
    TABLE_ALIGNED,
    TABLE_JSON,
    TABLE_NDJSON,
    TABLE_CSV,
    TABLE_TSV,
    TABLE_MARKDOWN,
    TABLE_LINES, // vertical: one line per cell, an empty line between rows
    TABLE_FORMATS
};

// Values of --format, indexed by enum table_format; NULL-terminated.
extern const char *const table_format_names[];

struct table_style {
    enum table_format format;
    int width;          // terminal width; 0 for a pipe, where nothing is truncated
    bool color;         // use terminal colours: null cells are dimmed
    bool auto_vertical; // print one line per cell if the table is too wide for the terminal
    bool whole;         // never truncate or round a cell
    bool continued;     // the rows continue a table that is already printed
    bool is_data;       // the cells are the user's values, so an empty string differs from a null
};

struct table_print;

struct table_print *table_print_new(const char *const *columns, size_t n);
void table_print_cell(struct table_print *t, struct bytes text, bool number);
void table_print_number(struct table_print *t, int64_t v);
void table_print_null(struct table_print *t);
// Protects the last added cell from truncation, e.g. an id that the user needs to copy.
void table_print_whole(struct table_print *t);
// Returns whether the table has grown so large that a caller with more rows should print it now,
// and continue with a new one. Aligned columns are then measured again, under a new header.
bool table_print_is_full(const struct table_print *t, enum table_format format);
// Appends the table with its header, and frees it. Returns the number of lines.
int table_print_append(struct table_print *t, const struct table_style *style, struct buf *out);
void table_print_free(struct table_print *t); // accepts NULL

#endif
