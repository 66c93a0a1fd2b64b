// SPDX-License-Identifier: Apache-2.0
//
// The type that a column is declared with, in a job's table or in a sink's target.
#ifndef LEAT_RECORD_LOGICAL_TYPE_H
#define LEAT_RECORD_LOGICAL_TYPE_H

// Processes exchange these numbers in the parts of a query (query_part.h).
enum logical {
    LOGICAL_ANY,
    LOGICAL_TEXT,
    LOGICAL_INTEGER,
    LOGICAL_REAL,
    LOGICAL_BLOB,
    LOGICAL_TIME,
    LOGICAL_BOOL,
    LOGICAL_DECIMAL,
    LOGICAL_JSON,
    LOGICAL_WIDE, // a decimal of more than 18 digits
};

#endif
