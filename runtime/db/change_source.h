// SPDX-License-Identifier: Apache-2.0
//
// Consistent cuts through the commits of a directory, as lists of changed pages. The shipper reads
// a directory only through this table of functions. db_capture.h implements it for SQLite files,
// and simulations implement it in memory. One thread at a time calls the functions.
#ifndef LEAT_DB_CHANGE_SOURCE_H
#define LEAT_DB_CHANGE_SOURCE_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

// A file has pages of one of two sizes. Outside of its file, in shipments and for its checksum, a
// small page is padded with zeros to CHANGE_PAGE_BYTES.
enum { CHANGE_PAGE_BYTES = 4096, SMALL_PAGE_BYTES = 2048, CHANGE_NAME_SIZE = 32 };

static inline int stored_page_bytes(bool has_small_pages)
{
    return has_small_pages ? SMALL_PAGE_BYTES : CHANGE_PAGE_BYTES;
}

struct change_file {
    char name[CHANGE_NAME_SIZE];
    // The file's identity: 0 if the file was there at the start, and otherwise a number that no
    // earlier file had. A file that is deleted and created again gets a new one.
    int64_t id;
    uint32_t pages;          // the length
    const uint32_t *changed; // the pages written since the confirmed cut, ascending, from 1
    size_t n_changed;
    bool has_small_pages;
};

struct change_cut {
    int64_t commit; // the number of the newest commit in the cut
    const struct change_file *files;
    size_t n_files;
    struct bytes versions; // the text of the file `versions`; empty if there is none
};

enum change_side {
    CHANGE_BEFORE, // as of the confirmed cut, or of the start
    CHANGE_AFTER,  // as of the current cut
};

struct change_source {
    struct commit_gate *gate; // the gate that numbers the commits; the shipper confirms them
    // Takes everything that is committed now. An earlier cut that was not confirmed is forgotten.
    // The result is valid until the next `cut` or `confirm`.
    int (*cut)(struct change_source *s, struct change_cut *out, struct err *e);
    // Reads a page of the cut's file with the index `file`.
    int (*read)(struct change_source *s, size_t file, uint32_t page, enum change_side side,
                uint8_t out[CHANGE_PAGE_BYTES], struct err *e);
    // Makes the current cut the confirmed one. Its trailer has the offset `trailer` in the log.
    void (*confirm)(struct change_source *s, int64_t trailer);
};

#endif
