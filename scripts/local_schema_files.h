// SPDX-License-Identifier: Apache-2.0
//
// A project's local schema files, used when no registry has the subject: in `leat check` and `leat
// test`, and before a subject's first version is registered. `leat schema pull` writes them:
//
//   schemas/SUBJECT.avsc, .json or .proto   the newest version, as Avro, JSON Schema or Protobuf
//   schemas/SUBJECT@5.avsc                  the version that a job has pinned
//   schemas/SUBJECT.refs/NAME               what a JSON Schema or .proto refers to by that name
//
// An import of a .proto file may also be at its own path below schemas/.
// In these names, `%` and `/` of a subject or a reference are written %25 and %2F.
#ifndef LEAT_SCRIPTS_LOCAL_SCHEMA_FILES_H
#define LEAT_SCRIPTS_LOCAL_SCHEMA_FILES_H

#include "runtime/schema/schema_lookup_catalog.h"

// Returns "DIR/SUBJECT[@VERSION]" plus a suffix such as ".avsc". `version` may be CATALOG_LATEST.
const char *schema_files_path(const char *dir, const char *subject, int32_t version,
                              const char *suffix, struct arena *a);
// Copies the schema from a file's contents. Fails with LEAT_EINVAL, naming `path` and the cause, if
// they are not UTF-8 JSON, or are a registry response that wraps the schema.
int schema_files_text(const char *path, struct bytes contents, struct arena *a, struct bytes *out,
                      struct err *e) LEAT_CHECKED;
// Reads the schema in one file. Fails with LEAT_ENOTFOUND, or like schema_files_text.
int schema_files_read_text(const char *path, enum schema_kind kind, struct arena *a,
                           struct bytes *out, struct err *e) LEAT_CHECKED;
// Reads a subject from the directory. Fails with LEAT_ENOTFOUND if it has no file.
int schema_files_read(const char *dir, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e) LEAT_CHECKED;

#endif
