// SPDX-License-Identifier: Apache-2.0
//
// The page checksums of a copy that was closed in order, in its file `checksums`. It saves the scan
// at the next start, and lets `leat verify` check a stopped copy. It counts only while `base` has
// the same stamp. Numbers are big-endian:
//
//   4 bytes   the format
//   8         the stamp
//   for each database, and for an owner's `versions` (see CAPTURE_VERSIONS):
//     32      its name, padded with zeros
//     4       the number of its pages; the highest bit is set if they are small
//     4 each  the pages' checksums; 0: unknown
//   4         the CRC-32C of all that precedes
#ifndef LEAT_REPLICATION_CHECKSUMS_FILE_H
#define LEAT_REPLICATION_CHECKSUMS_FILE_H

#include "runtime/db/page_checksums.h"
#include "runtime/io/fs.h"

// Writes the file, if the feature level allows it. A failure only costs a scan, and is ignored.
void checksums_file_store(struct fs *fs, const char *directory, uint64_t stamp,
                          const struct directory_checksums *checksums);
// Fills the empty `out`. Returns false if there is no intact file of a known format with this
// stamp.
bool checksums_file_load(struct fs *fs, const char *directory, uint64_t stamp,
                         struct directory_checksums *out) LEAT_CHECKED;

#endif
