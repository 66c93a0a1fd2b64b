// SPDX-License-Identifier: Apache-2.0
//
// Reads a .proto file with its imports from disk. There is no include path as for protoc: an import
// is looked up in the file's directory and in each directory above it, up to a root.
//
// A job's path cannot be absolute or contain "..". `leat produce` and `leat consume` also look in
// the current directory.
#ifndef LEAT_SCRIPTS_PROTO_FILES_H
#define LEAT_SCRIPTS_PROTO_FILES_H

#include "runtime/schema/schema.h"

// Returns whether `path` is relative and stays inside the directory that it is relative to.
bool proto_files_is_inside(const char *path);

// Reads the file `path`, whose first `root_length` bytes are the root: a directory with its slash,
// or nothing. `references` is a directory that is searched first and has each import under its
// escaped name (local_schema_files.h), or NULL. LEAT_ENOTFOUND: there is no such file.
// LEAT_EINVAL: an import is missing or ambiguous, or a file is malformed.
int proto_files_read(const char *path, size_t root_length, const char *references, struct arena *a,
                     struct schema_text *out, struct err *e) LEAT_CHECKED;

#endif
