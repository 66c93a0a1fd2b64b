// SPDX-License-Identifier: Apache-2.0
//
// What a person sees: aligned tables, a progress bar. Plain text on a pipe, never a
// prompt.
#ifndef LEAT_CLI_TERM_TERMINAL_H
#define LEAT_CLI_TERM_TERMINAL_H

#include <stdio.h>

#include "runtime/cli/term/table.h"
#include "runtime/base/buf.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/progress_reporter.h"

// Columns of `f` when it is a terminal, else 0.
int terminal_width(FILE *f);
// Lines of the terminal `f`.
int terminal_height(FILE *f);
// Writes the bytes as they are, except that on a terminal control characters are escaped
// (escape_untrusted_text.h).
void terminal_write(FILE *f, struct bytes text);
// Prints a sentence that quotes a record, a job file or another server. Control characters are
// always escaped, since a log is read on a terminal too.
void terminal_printf(FILE *f, const char *fmt, ...) LEAT_PRINTF(2, 3);
// Flushes stdout, and prints "warning: MESSAGE [CODE]" on stderr.
void terminal_warning(const struct diagnostic_kind *kind, const char *fmt, ...) LEAT_PRINTF(2, 3);
// Prints such a line for each entry.
void terminal_warnings(FILE *f, const struct diagnostics *list);
// Flushes stdout, prints `text` on stderr as terminal_printf does, and frees it.
void terminal_warn(struct buf *text);

// Appends a sentence for `f`: on a terminal in whole words and lines of its width, the first after
// `indent` spaces and the others after two more; elsewhere as one line. What terminals obey is
// shown as text. Returns the number of lines.
int wrap_append(struct buf *out, FILE *f, int indent, const char *fmt, ...) LEAT_PRINTF(4, 5);

// Returns the display that draws progress as one line on stderr; NULL unless that is a terminal.
progress_fn *progress_bar(void);

#endif
