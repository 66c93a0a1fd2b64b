// SPDX-License-Identifier: Apache-2.0
//
// A password or a key that has a file to itself. The file's mode is not checked, because
// orchestrators mount secrets with modes of their own.
#ifndef LEAT_BASE_SECRET_H
#define LEAT_BASE_SECRET_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// Gives the text without the line ends after it. LEAT_ELOAD; the error never quotes the text.
int secret_read(const char *path, struct arena *arena, const char **out,
                struct err *e) LEAT_CHECKED;

#endif
