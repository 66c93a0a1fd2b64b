// SPDX-License-Identifier: Apache-2.0
//
// Reads which release, edition and SQLite a job database was last used with.
#ifndef LEAT_PROJECTIONS_UPGRADE_FILE_PROVENANCE_H
#define LEAT_PROJECTIONS_UPGRADE_FILE_PROVENANCE_H

#include "runtime/base/err.h"

struct db;

enum { JOB_FORMAT_BEFORE_LAWS = 3 }; // the last format of the releases that had only edition 2

// The edition that the format implies for a database that stores none.
#define EDITION_OF_FORMAT_SQL "(SELECT iif(value <= 3, 2, 3) FROM _leat_meta WHERE name = 'format')"

struct provenance {
    int format, edition;
    bool knows_editions; // a release with editions has opened it
    bool needs_repair;   // see sqlite_repair_is_due
};

int provenance_read(struct db *db, struct provenance *out, struct err *e) LEAT_CHECKED;
// Reads a file that may be in use. Returns LEAT_ENOTFOUND if it is missing or empty.
int provenance_of_file(const char *path, struct provenance *out, struct err *e) LEAT_CHECKED;

#endif
