// SPDX-License-Identifier: Apache-2.0
//
// A table in memory with the CRC-32C of every page of a file. It takes 4 bytes for each page, which
// is 1 or 2 MiB for each GiB. A table is not thread-safe.
#ifndef LEAT_DB_PAGE_CHECKSUMS_H
#define LEAT_DB_PAGE_CHECKSUMS_H

#include "runtime/db/change_source.h"

// The pace of a scrub: the pages of one step, and the pauses after a step and after a pass.
enum { SCRUB_STEP_PAGES = 256, SCRUB_STEP_MS = 1000, SCRUB_PASS_MS = 10000 };

// A zeroed table is empty.
struct page_checksums {
    uint32_t *values; // the checksum of page i + 1, or 0 if it is unknown
    uint32_t pages;
    bool has_small_pages;
    size_t cap;
};

// Returns the CRC-32C of a page, seeded with its number, which counts from 1.
uint32_t page_checksum(uint32_t page, const uint8_t bytes[CHANGE_PAGE_BYTES]);
// Returns the same for a page of `n` bytes that is not padded.
uint32_t stored_page_checksum(uint32_t page, const uint8_t *bytes, int n);

// Returns 0 for a page beyond the table.
uint32_t page_checksums_get(const struct page_checksums *t, uint32_t page);
// Lengthens the table if necessary.
void page_checksums_set(struct page_checksums *t, uint32_t page, uint32_t value);
// Cuts the table, or lengthens it with unknown pages.
void page_checksums_resize(struct page_checksums *t, uint32_t pages);
// Replaces the contents of `to`.
void page_checksums_copy(struct page_checksums *to, const struct page_checksums *from);
uint64_t page_checksums_sum(const struct page_checksums *t);
// Frees the table's memory, and leaves it empty.
void page_checksums_deinit(struct page_checksums *t);

struct file_checksums {
    char name[CHANGE_NAME_SIZE];
    struct page_checksums table;
};

// The tables of a directory's databases. A zeroed struct has none.
struct directory_checksums {
    struct file_checksums *files;
    size_t n, cap;
};

// Adds an empty table, which is valid until the next call.
struct page_checksums *directory_checksums_add(struct directory_checksums *d, const char *name);
// Returns NULL if there is no such table. `d` may be NULL.
const struct page_checksums *directory_checksums_find(const struct directory_checksums *d,
                                                      const char *name);
// Frees the tables, and leaves none.
void directory_checksums_deinit(struct directory_checksums *d);

#endif
