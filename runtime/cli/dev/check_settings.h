// SPDX-License-Identifier: Apache-2.0
//
// `leat check leat.lua`: validates a server's settings without starting it.
#ifndef LEAT_CLI_DEV_CHECK_SETTINGS_H
#define LEAT_CLI_DEV_CHECK_SETTINGS_H

#include "runtime/base/diagnostic.h"
#include "runtime/cli/command.h"
#include "scripts/settings.h"

// Loads `file` into the initialized `s`, plans its listeners as `leat serve` would, and prints the
// result. It opens no certificates, which a build machine lacks. Adds its warnings to *warnings.
int check_settings(const struct args *a, const char *file, struct settings *s, int *warnings,
                   struct err *e) LEAT_CHECKED;
// Writes the fields `warnings`, which has only the texts, and `diagnostics`.
void check_put_warnings(const struct diagnostics *list, struct buf *json);

#endif
