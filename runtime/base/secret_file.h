// SPDX-License-Identifier: Apache-2.0
//
// Reads a password or key from its own file. The file's mode is not checked, because orchestrators
// mount secrets with their own modes.
#ifndef LEAT_BASE_SECRET_FILE_H
#define LEAT_BASE_SECRET_FILE_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// Reads the secret without a byte order mark and trailing line ends. Blanks are kept, since they
// may be part of a password. Fails with LEAT_ELOAD; the error never quotes the secret.
int secret_read(const char *path, struct arena *arena, const char **out,
                struct err *e) LEAT_CHECKED;

#endif
