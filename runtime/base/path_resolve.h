// SPDX-License-Identifier: Apache-2.0
//
// Canonical paths, for deciding whether a file lies in a permitted directory.
#ifndef LEAT_BASE_PATH_RESOLVE_H
#define LEAT_BASE_PATH_RESOLVE_H

#include "runtime/base/arena.h"

// Returns the absolute path without symbolic links, "." and "..". The file need not exist.
const char *path_resolve(struct arena *a, const char *path);
// Returns the directory part of the path: "." for a bare name.
const char *path_directory(struct arena *a, const char *path);
// Returns whether `path` is `dir` or lies below it. Both must be resolved.
bool path_is_within(const char *path, const char *dir);

#endif
