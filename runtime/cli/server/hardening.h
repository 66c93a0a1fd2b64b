// SPDX-License-Identifier: Apache-2.0
//
// Least privilege for the server's process: changes the user, disables core dumps, and confines it
// to the files that its settings and jobs name.
#ifndef LEAT_CLI_SERVER_HARDENING_H
#define LEAT_CLI_SERVER_HARDENING_H

#include "runtime/cli/server/settings_merge.h"

// Applies the settings, and describes the result in s->config.process. Does nothing without `tls`,
// `auth`, `user` and `landlock`. Call it before server_start, while there are no other threads.
// With `development`, `user` is ignored.
int hardening_apply(struct serve_settings *s, bool development, struct err *e) LEAT_CHECKED;

#endif
