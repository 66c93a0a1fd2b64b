// SPDX-License-Identifier: Apache-2.0
//
// Known-answer tests of the loaded SQLite library, which may be newer than the build's headers.
// They cover a known fault, and what leat uses although SQLite does not promise it.
#ifndef LEAT_DB_DB_LIBRARY_PROBE_H
#define LEAT_DB_DB_LIBRARY_PROBE_H

#include <sqlite3.h>

#include "runtime/base/err.h"

enum {
    DB_JSON_SUBTYPE = 'J', // the subtype with which SQLite marks a string as JSON
    // SQLITE_RESULT_SUBTYPE, the flag of a function that sets a subtype. Newer libraries require
    // it. Older ones ignore it, and their headers lack it.
    DB_RESULT_SUBTYPE = 0x01000000,
};

// Applies the workaround for that fault to a new connection. Returns LEAT_EUNSUPPORTED if
// leat cannot use the library. Only the first call runs the tests.
int db_library_adapt(sqlite3 *h, struct err *e) LEAT_CHECKED;
// Returns how the library writes an infinite number in JSON. A database must have been opened.
const char *db_library_json_infinity(void);

#endif
