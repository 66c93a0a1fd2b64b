// SPDX-License-Identifier: Apache-2.0
//
// Output handling shared by all commands: --format, --color, the pager, and confirmation prompts.
//
// On a terminal, a table's floats have six digits, control characters are escaped, a blob is shown
// as x'00ff', and the last columns may be omitted and listed below it. The default pager is `less
// -FRSX`. A row whose only cell is empty is "" in CSV, and a blank line in TSV.
#ifndef LEAT_CLI_OUTPUT_H
#define LEAT_CLI_OUTPUT_H

#include "runtime/cli/command.h"
#include "runtime/cli/term/terminal.h"

// The command-line options for output. `--format json` also sets --json.
// clang-format off
#define PAGER_OPTION {"--no-pager", 0, NULL, "print long output without $PAGER"}
#define FORMAT_OPTIONS \
    {"--format", 0, "FORMAT", "table, json, ndjson, csv, tsv, markdown or lines"}, PAGER_OPTION
#define YES_OPTION {"--yes", 'y', NULL, "do not ask for confirmation"}
// clang-format on

// The values of --color, NULL-terminated.
extern const char *const output_color_names[];

// Validates --format and --color before the command runs.
int output_options_check(struct args *a, struct err *e) LEAT_CHECKED;
// Returns the table format chosen with --format. Print headings and notes only for TABLE_ALIGNED.
enum table_format output_format(const struct args *a);
bool output_color(const struct args *a, FILE *f);
bool output_is_screen(FILE *f);
struct table_style output_style(const struct args *a);

// Prints the table to standard output in the requested format, and frees it.
void output_table(const struct args *a, struct table_print *t);
// Prints `text` verbatim, through the pager if it is longer than the screen.
void output_page(const struct args *a, struct bytes text);
// Replaces the last `*lines` lines of the screen with as much of `text` as fits and a footer, and
// sets `*lines` for the next call.
void output_redraw(int *lines, struct bytes text, const char *footer);

// Asks for confirmation of an irreversible action. `fmt` describes the action and its extent:
// "deletes shop.events: 41 records". Returns 0 with --yes or if the user confirms, LEAT_ECANCELED
// if the user declines, and LEAT_EUSAGE if there is no terminal.
int output_confirm(const struct args *a, struct err *e, const char *fmt, ...)
    LEAT_PRINTF(3, 4) LEAT_CHECKED;
// Returns whether the command was typed interactively, so that it may prompt. A script that runs in
// a terminal must not be blocked by a prompt.
bool output_is_interactive(void);

#endif
