// SPDX-License-Identifier: Apache-2.0
//
// The option `--edition`, and the messages about editions, of the commands that load job files.
#ifndef LEAT_CLI_EDITION_OPTION_H
#define LEAT_CLI_EDITION_OPTION_H

#include "runtime/cli/command.h"
#include "scripts/script.h"

#define EDITION_OPTION {"--edition", 0, "N", "the edition of new jobs that declare none (3)"}

// Sets the fallback edition to that of the option, or else to `configured`, which may be 0.
// Returns LEAT_EUSAGE for an unknown edition.
int edition_option_apply(const struct args *a, int configured, struct script_options *o,
                         struct err *e) LEAT_CHECKED;
// Returns the setting `edition` of the current directory's leat.lua, or 0.
int edition_of_project(void);
// Prints the plan's edition_notes to stderr.
void edition_notes_print(const struct plan *p);

#endif
