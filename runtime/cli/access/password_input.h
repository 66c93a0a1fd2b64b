// SPDX-License-Identifier: Apache-2.0
//
// Gets a new password for a command. It never comes from an argument, which other users can see.
#ifndef LEAT_CLI_ACCESS_PASSWORD_INPUT_H
#define LEAT_CLI_ACCESS_PASSWORD_INPUT_H

#include "runtime/cli/command.h"

// Fills the empty `out` from --generate, from --password-file, from two prompts without echo if
// standard input is a terminal, or else from standard input. A final line end is removed.
int password_input_read(const struct args *a, const char *user, struct buf *out,
                        struct err *e) LEAT_CHECKED;

#endif
