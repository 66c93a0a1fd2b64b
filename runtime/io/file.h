// SPDX-License-Identifier: Apache-2.0
//
// Simple file and directory operations that also work on mounted object storage. Unlike io/fs.h,
// they never open a file for both reading and writing, and they check the result of close(), which
// is where a failed upload is reported.
#ifndef LEAT_IO_FILE_H
#define LEAT_IO_FILE_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// Lists the names in a directory that do not start with a dot, sorted and NULL-terminated. A
// missing directory gives an empty list.
int io_file_list(const char *dir, struct arena *a, const char ***out, struct err *e) LEAT_CHECKED;
const char **io_file_names(const char *dir, struct arena *a);
// Reads n bytes at `pos`, replacing the contents of `out`. LEAT_ETORN if the file is shorter.
int io_file_read(int fd, int64_t pos, size_t n, struct buf *out, struct err *e) LEAT_CHECKED;
// Reads a file or pipe into the empty `out`, up to its end or `max` bytes.
int io_file_read_all(int fd, size_t max, struct buf *out, struct err *e) LEAT_CHECKED;
// Opens a file and reads it like io_file_read_all, replacing the contents of `out`.
int io_file_load(const char *path, size_t max, struct buf *out, struct err *e) LEAT_CHECKED;

enum {
    PLAIN_NEW = 1,     // fail if the file exists
    PLAIN_PRIVATE = 2, // create the file with mode 0600
    PLAIN_SYNC = 4,    // call fdatasync before closing
};

// Creates or overwrites a file. On failure returns false with errno set.
bool io_file_write(const char *path, struct bytes b, int flags) LEAT_CHECKED;

// Creates a file with mode 0600, removing any existing one, and returns its descriptor.
int io_file_create(const char *path, struct err *e) LEAT_CHECKED;
int io_file_append(int fd, const char *path, struct bytes b, struct err *e) LEAT_CHECKED;
// Closes the file, and syncs it first unless `rc` is an error. Returns the first error.
int io_file_finish(int fd, const char *path, int rc, struct err *e) LEAT_CHECKED;
// Writes and syncs a whole file with mode 0600, replacing any existing one.
int io_file_store(const char *path, struct bytes b, struct err *e) LEAT_CHECKED;
// Syncs a file or directory, if its file system supports that.
int io_file_sync(const char *path, struct err *e) LEAT_CHECKED;

#endif
