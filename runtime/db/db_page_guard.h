// SPDX-License-Identifier: Apache-2.0
//
// End-to-end page checksums for the databases of a captured directory. A guard knows what was
// written to one database and to its WAL, and checks every page that any connection of this process
// reads from them. A page that differs fails with SQLITE_IOERR_DATA, and is reported to the
// capture. Any thread may call these functions.
//
// The replica is then deposed, withdraws from the election, and rebuilds its copy. The guard also
// notices a database that is shorter than it was, or that was removed or replaced without
// db_capture_forget. A seed and a migrated database have no checksums at first, so each of their
// pages is trusted when it is first read.
//
// The checksums take 4 bytes for each page and WAL frame, and twice that for a moment at a takeover
// or a stop. Callgrind counts 1,200 to 1,500 instructions for each page that is checked or noted.
// That is 0.25 % of a replicated job that sums 30,000 records by 20,000 keys (preset `crash`).
#ifndef LEAT_DB_DB_PAGE_GUARD_H
#define LEAT_DB_DB_PAGE_GUARD_H

#include <sqlite3.h>

#include "runtime/db/page_checksums.h"

enum { WAL_HEADER_BYTES = 32, FRAME_HEADER_BYTES = 24, FRAME_AT_SALT = 8 };

struct db_capture;
struct page_guard;

// Replaces SQLite's default VFS by one that guards the files of captured directories. Called once.
void page_guard_install(void);

// Returns a reference to the guard of a database that the capture is about to open. From now on it
// is damage if the file is removed or replaced. `known` has the checksums of all its pages. With
// NULL, each page is trusted when it is first read.
struct page_guard *page_guard_claim(struct db_capture *c, const char *name,
                                    const struct page_checksums *known);
// Ends the claim, before the file is deleted. Open connections are still checked.
void page_guard_disclaim(struct page_guard *g);
void page_guard_release(struct page_guard *g);
// Sets the size of the pages, before anything is written to the WAL.
void page_guard_set_page_bytes(struct page_guard *g, int n);
// Sets the address of the current salt in the WAL index, or NULL before the index is unmapped.
void page_guard_set_salt(struct page_guard *g, const volatile uint8_t *salt);

// The following functions return an SQLite code.
// Checks the page of a frame, counted from 1, which was read from `wal` together with its header.
int page_guard_check_frame(struct page_guard *g, sqlite3_file *wal, uint32_t frame,
                           const uint8_t *page, int n);
// Checks that the claimed file still has its name.
int page_guard_check_name(struct page_guard *g);

// Returns the number of pages that the database file is known to have.
uint32_t page_guard_pages(struct page_guard *g);
// Copies the checksums of the database file.
void page_guard_export(struct page_guard *g, struct page_checksums *out);

#endif
