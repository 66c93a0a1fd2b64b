// SPDX-License-Identifier: Apache-2.0
//
// Files of the data directory that hold one short line, and are replaced atomically.
#ifndef LEAT_DATADIR_MARKER_FILE_H
#define LEAT_DATADIR_MARKER_FILE_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// Returns the file's line without its newline, or "" if the file cannot be read.
const char *marker_read(const char *path, struct arena *a);
// Returns the file's positive number, or 0.
int marker_read_number(const char *path);
// Stores the line durably, unless the file has it. Creates the file's directory if necessary.
int marker_write(const char *path, const char *line, struct err *e) LEAT_CHECKED;

#endif
