// SPDX-License-Identifier: Apache-2.0
//
// CSV dialect detection from the first rows: the separator, and whether the first row is a header.
// If the layout is ambiguous, the error names the option that resolves it.
//
// The separator is the one that splits those rows consistently, unless --separator or a first line
// such as "sep=;" sets it.
#ifndef LEAT_INGEST_CSV_LAYOUT_DETECTION_H
#define LEAT_INGEST_CSV_LAYOUT_DETECTION_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

struct csv_layout {
    uint8_t separator;
    size_t skip; // the length of a first line such as "sep=;", which Excel uses
};

// Returns whether the first line declares the separator, as "sep=;" does.
bool csv_layout_declared(struct bytes text, struct csv_layout *out);
// Detects the separator. `whole` is true if `text` is the whole file; `point` is the decimal
// separator, or 0 if it was not given. Fails with LEAT_EDECODE if several separators fit.
int csv_layout_find(struct bytes text, bool whole, char point, struct csv_layout *out,
                    struct err *e) LEAT_CHECKED;

// Fails with LEAT_EDECODE if the first row of `text` is a title, or has values instead of column
// names. `line` is that row's line in the file.
int csv_layout_check_names(struct bytes text, bool whole, uint8_t separator, int64_t line,
                           struct err *e) LEAT_CHECKED;

#endif
