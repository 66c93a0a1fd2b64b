// SPDX-License-Identifier: Apache-2.0
//
// Boolean and time parsing for the column in which another relay has marked an outbox's rows.
//
// In upper or lower case, a row is unmarked with NULL, 0, '', '0', 'f', 'false', 'n', 'no' or
// 'off'. It is marked with another number, with 't', 'true', 'y', 'yes' or 'on', or with text that
// begins with a date after 1970-01-01. Anything else, such as 'PENDING' or a blob, stops the job.
#ifndef LEAT_CONNECT_SQLITE_OUTBOX_MARK_H
#define LEAT_CONNECT_SQLITE_OUTBOX_MARK_H

#include "runtime/base/bytes.h"

// An SQL condition for an unpublished row, with # for the column. It agrees with the parser.
#define OUTBOX_UNMARKED                                                                            \
    "(# IS NULL OR trim(#, '0. ') = '' OR lower(trim(#)) IN ('f', 'false', 'n', 'no', 'off'))"

// Reads a mark that is text. Returns false if it is no boolean, decimal number or time after 1970.
// Earlier times are refused because some libraries write them for "not set".
bool outbox_mark_parse(struct bytes text, bool *marked);

#endif
