// SPDX-License-Identifier: Apache-2.0
//
// Page checks for a process that reads databases which another process has captured, and which
// therefore has no checksums of its own (db_page_guard.h). An observer is given the checksum of
// each page that is read from a database. A page of a WAL is checked by SQLite's frame checksum.
// No read fails because of the observer, and its time does not count against a statement's limit.
#ifndef LEAT_DB_DB_PAGE_OBSERVER_H
#define LEAT_DB_DB_PAGE_OBSERVER_H

#include <stdint.h>

// The hooks may block, and run in the thread that uses the connection.
struct page_observer {
    // Returns the state for a database or a WAL that is being opened, or NULL to leave it alone.
    // `database` is the database's absolute path in both cases.
    void *(*open)(const char *database, bool is_wal);
    // Reports a page of the database. While it runs, no checkpoint can change that page.
    void (*page_read)(void *file, uint32_t page, uint32_t checksum);
    void (*frame_damaged)(void *file, uint32_t frame);
    void (*close)(void *file);
};

// Sets the observer of the files that are opened from now on. No other thread may be opening one.
void page_observer_set(const struct page_observer *observer);

// Returns the time that the calling thread has spent in `page_read` since it last reset that time.
int64_t page_observer_time_ns(void);
void page_observer_reset_time(void);

#endif
