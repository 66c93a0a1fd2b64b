// SPDX-License-Identifier: Apache-2.0
//
// Compiler-style diagnostics for job files, which editors can jump to: FILE:LINE:COLUMN: error:
// TEXT.
//
// The column counts bytes. It points to the error in an expression or to the name that the message
// quotes, and otherwise to the line's first non-blank character.
#ifndef LEAT_CLI_JOB_FILE_DIAGNOSTIC_H
#define LEAT_CLI_JOB_FILE_DIAGNOSTIC_H

#include "runtime/base/diagnostic.h"

// Prints one diagnostic. `message` usually starts with "FILE:LINE: "; otherwise the location is the
// start of `file`. Columns count bytes, from 1.
void diagnostic_print(const char *file, const char *severity, struct bytes message);
// Prints each entry as a warning, with its code.
void diagnostics_print(const char *file, const struct diagnostics *list);

#endif
