// SPDX-License-Identifier: Apache-2.0
//
// The schemas of a project, for where no registry has them: in `leat check` and `leat test`, and
// before a subject's first version is registered. `leat schema pull` writes these files:
//
//   schemas/SUBJECT.avsc, schemas/SUBJECT.json   the newest version, as Avro or as JSON Schema
//   schemas/SUBJECT@5.avsc                       the version that a job has pinned
//   schemas/SUBJECT.refs/NAME                    what a JSON Schema refers to by that name
//
// In these names, `%` and `/` of a subject or a reference are written %25 and %2F.
#ifndef LEAT_SCRIPTS_SCHEMA_FILES_H
#define LEAT_SCRIPTS_SCHEMA_FILES_H

#include "runtime/schema/catalog.h"

// "FOLDER/SUBJECT[@VERSION]" and the suffix, such as ".avsc". `version` may be CATALOG_LATEST.
const char *schema_files_path(const char *folder, const char *subject, int32_t version,
                              const char *suffix, struct arena *a);
// Copies the schema out of a file's contents. LEAT_EINVAL, with `path` and the cause, if they are
// no JSON in UTF-8, or a registry's answer that has the schema inside.
int schema_files_text(const char *path, struct bytes contents, struct arena *a, struct bytes *out,
                      struct err *e) LEAT_CHECKED;
// Reads a subject from that folder. LEAT_ENOTFOUND if it has no file.
int schema_files_read(const char *folder, const char *subject, int32_t version, struct arena *a,
                      struct catalog_entry *out, struct err *e) LEAT_CHECKED;

#endif
