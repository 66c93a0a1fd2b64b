// SPDX-License-Identifier: Apache-2.0
//
// Formats a query result: in one of the table formats, as CSV for spreadsheets, or as a plot.
//
// A plot orders the rows by their first column of type time, if any, with the oldest on the left.
// Values that fall into one screen column are averaged.
#ifndef LEAT_CLI_QUERY_RESULT_PRINT_H
#define LEAT_CLI_QUERY_RESULT_PRINT_H

#include "runtime/cli/term/table.h"
#include "runtime/engine/query.h"

struct result_format {
    struct table_style style;
    bool one;         // JSON output is only the first row (or null), not an array
    bool spreadsheet; // protect strings from being read as formulas or numbers
    const char *plot; // the column to plot, or NULL
    const char *by;   // the column whose values each get a line, or NULL
};

// Appends the formatted result. Returns LEAT_EUSAGE if the column to plot is missing or has no
// numbers.
int result_append(const struct query_answer *a, const struct result_format *form, struct buf *out,
                  struct err *e) LEAT_CHECKED;

// Formats a result that arrives in batches. It cannot plot.
struct result_writer {
    struct result_format form;
    struct table_print *table; // the rows whose column widths are still open, or NULL
    size_t n_rows;
};

int result_writer_add(struct result_writer *w, const struct query_answer *batch, struct buf *out,
                      struct err *e) LEAT_CHECKED;
// Appends the end of the result, and frees what the writer holds.
void result_writer_finish(struct result_writer *w, struct buf *out);

#endif
