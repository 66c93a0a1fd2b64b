// SPDX-License-Identifier: Apache-2.0
//
// Page-level redo into the database files of a directory, with incremental checksums. While a copy
// is open its files are named NAME.standby, so that no SQLite tool opens them. It touches only
// database files, their WALs, `versions` and the link current.db. Every error is one of the local
// disk, and after one the copy can only be closed.
#ifndef LEAT_REPLICATION_DIRECTORY_COPY_H
#define LEAT_REPLICATION_DIRECTORY_COPY_H

#include "runtime/db/page_checksums.h"
#include "runtime/io/fs.h"
#include "runtime/replication/shipment.h"

struct directory_copy;

// Returns 1 if the directory has a database file under its real name, 0 if not, or an error.
int directory_copy_has_databases(struct fs *fs, const char *directory, struct err *e) LEAT_CHECKED;
// Tests in the same way for a standby's files.
int directory_copy_has_standby_files(struct fs *fs, const char *directory,
                                     struct err *e) LEAT_CHECKED;
// Computes a hash, never 0, of the names, inodes, sizes and modification times of the database
// files. It is the same under their real names and their standby names.
int directory_copy_stamp(struct fs *fs, const char *directory, uint64_t *out,
                         struct err *e) LEAT_CHECKED;

// Renames the databases, their WALs and `versions` to NAME.discarded, except where that name
// exists. directory_copy_open and directory_copy_conform delete what is left.
int directory_copy_set_aside(struct fs *fs, const char *directory, struct err *e) LEAT_CHECKED;
// Deletes the files that were set aside.
int directory_copy_delete_discarded(struct fs *fs, const char *directory,
                                    struct err *e) LEAT_CHECKED;
// Compares the files of a closed copy, under either name, with their checksums. LEAT_ECORRUPT
// describes the first difference.
int directory_copy_compare(struct fs *fs, const char *directory,
                           const struct directory_checksums *expected, struct err *e) LEAT_CHECKED;

// Deletes the WALs, `versions` and the link, and gives the databases their standby names. The
// directory need not exist before the first change. `directory` is borrowed.
int directory_copy_open(struct fs *fs, const char *directory, struct directory_copy **out,
                        struct err *e) LEAT_CHECKED;
// Closes the files without syncing them. NULL is allowed.
void directory_copy_close(struct directory_copy *c);

// Takes over those stored checksums that add up to the trailer's, so that their files need no scan.
void directory_copy_trust(struct directory_copy *c, const struct shipment_trailer *t,
                          const struct directory_checksums *stored);
// Adds the page checksums of the files that have them to `out`.
void directory_copy_checksums(const struct directory_copy *c, struct directory_checksums *out);
// Writes one changed page. The caller has validated the file's name.
int directory_copy_change(struct directory_copy *c, const struct shipment_change *change,
                          const struct shipment_file *listed, struct err *e) LEAT_CHECKED;
// Returns 1 if the change is an image for a file that already matches `listed`, and so must not be
// written. If the image differs from the page, one of the two is damaged: `*differs` is set, and
// the file is scanned again before it counts as matching.
int directory_copy_needs_no_image(struct directory_copy *c, const struct shipment_change *change,
                                  const struct shipment_file *listed, bool *differs,
                                  struct err *e) LEAT_CHECKED;
// Gives the files the trailer's lengths, and deletes those that it does not list.
int directory_copy_conform(struct directory_copy *c, const struct shipment_trailer *t,
                           struct err *e) LEAT_CHECKED;
// Reads a few megabytes of a complete file whose checksum is unknown. Returns 1 if it did, and 0 if
// all are known. No change may come before it has returned 0.
int directory_copy_scan(struct directory_copy *c, const struct shipment_trailer *t,
                        struct err *e) LEAT_CHECKED;
// Returns the name of a complete file that is not known to match the trailer, or NULL.
const char *directory_copy_mismatch(struct directory_copy *c, const struct shipment_trailer *t);
// Reads the next SCRUB_STEP_PAGES pages from the disk, or with `restart` the first. Returns 1 at
// the end of a pass, 0 before it, and LEAT_ECORRUPT if a file differs from its checksums.
int directory_copy_scrub(struct directory_copy *c, bool restart, struct err *e) LEAT_CHECKED;
// Makes all changes durable.
int directory_copy_sync(struct directory_copy *c, struct err *e) LEAT_CHECKED;
// Deletes the incomplete files and any that have appeared, writes `versions`, gives the files their
// real names and syncs. Afterwards the copy only answers directory_copy_checksums.
int directory_copy_publish(struct directory_copy *c, const struct shipment_trailer *t,
                           struct err *e) LEAT_CHECKED;

#endif
