// SPDX-License-Identifier: Apache-2.0
//
// Admission control for the DB_READER connections of this process to one directory. Its files may
// be rewritten without SQLite only while no connection is open, since a connection caches pages and
// keeps the WAL's index alive. Any thread may call these functions.
#ifndef LEAT_DB_DB_READER_ADMISSION_H
#define LEAT_DB_DB_READER_ADMISSION_H

#include "runtime/base/err.h"

struct reader_admission;

// Starts to refuse readers of the files in `directory`, spelled as in their paths. No reader of
// them may be open.
struct reader_admission *reader_admission_new(const char *directory);
// Ends the control. Readers may still be open. `a` may be NULL.
void reader_admission_free(struct reader_admission *a);
// Sets whether db_open admits new readers. It refuses them with LEAT_ECLOSED.
void reader_admission_set(struct reader_admission *a, bool admits);
int reader_admission_count(struct reader_admission *a);

// Count a reader, for db_open and db_close. *out is NULL if the file's directory is not controlled.
int reader_admission_enter(const char *path, struct reader_admission **out,
                           struct err *e) LEAT_CHECKED;
void reader_admission_leave(struct reader_admission *a);

#endif
