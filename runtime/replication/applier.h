// SPDX-License-Identifier: Apache-2.0
//
// Redo recovery that does not end: the applier reads the state log from a directory's `base`,
// applies each finished shipment, checks the result against the trailer's checksums, and moves
// `base` after it has synced the files. A takeover is the same, followed by applier_promote.
//
// After the outcome RESTART or STOP, an applier can only be closed.
//
// Redo. The applier keeps up to 8 MiB of a shipment in memory, and the rest in shipment.tmp. At the
// trailer it writes the pages, sets the lengths and deletes unlisted databases. A change must name
// a page that the trailer lists, and a name cannot contain a path. A standby syncs and moves `base`
// once a minute. After 32 MiB of writes it does so as often as once a second, since a takeover has
// to sync what is dirty.
//
// A copy that is closed in order gets a *stamp* in `base`: a hash of its files' inodes, sizes and
// modification times. The next start skips the scan if the stamp still matches, and the stored
// checksums (checksums_file.h) add up to the trailer's. The stamp is removed before the first
// write. That file needs feature level 2, so at level 1 every start scans the copy.
//
// An owner of release 0.2.0 has no page guard, and may ship damaged images. So the applier writes
// no image to a file that already matches the shipment's trailer (control: apply_damaged_image). If
// such an image differs from its page, the applier scans the file: a damaged copy is rebuilt, and a
// good one can take over.
//
// Rebuilds. After a mismatch the applier warns, renames the databases, their WALs and `versions` to
// NAME.discarded, and reads the last snapshot. `base` keeps the offset -1 until the result has
// verified, so an interrupted rebuild starts again and does not replace the discarded files. There
// is one generation of them. A copy that was only outdated is deleted once its replacement has
// verified, and a damaged one stays until the next rebuild. Checksums are compared after a shipment
// is applied, so a copy that is set aside because of a wrong shipment contains that shipment. If
// two rebuilds in a row fail their checksums, the replica stops with `log-damaged`.
//
// Two harmless events also fail a checksum, and cost a rebuild: an owner dies after deleting an old
// version whose deletion was not confirmed, or an old owner completes a file that an interrupted
// takeover has deleted as incomplete.
#ifndef LEAT_REPLICATION_APPLIER_H
#define LEAT_REPLICATION_APPLIER_H

#include "runtime/db/page_checksums.h"
#include "runtime/replication/replica_survey.h"

struct applier;

struct applier_status {
    int64_t purge_mark; // the mark with which the files were last verified and synced, or 0
    int64_t position;   // the offset of the next record to read
    bool verified;      // whether the files are known to equal the last trailer that was read
    const struct shipment_trailer *last; // that trailer, or NULL
    int64_t last_offset;                 // its offset, or -1
    struct uuid last_owner;              // the id of the term that wrote it
    const char *damage;                  // what calls for a rebuild, as a clause; or NULL
};

// Turns the directory into a standby's copy, as a survey with the verdict REDO or REBUILD says. A
// rebuild sets the files aside. They are deleted once it has verified, unless they are damaged.
// `place` is borrowed. A shipment of more than `stage_bytes` is staged on disk. Sets `out` only if
// the outcome is DONE.
enum replica_outcome applier_open(const struct replica_place *place, const struct survey *survey,
                                  size_t stage_bytes, struct applier **out,
                                  struct replica_problem *p);
// Frees the applier. With `keep_progress`, it first syncs and records in `base` that the files need
// no scan, if that is so. NULL is allowed.
void applier_close(struct applier *a, bool keep_progress);

// Reads one record, waiting up to `wait_ms` for it, or scans a part of a file. Returns DONE if
// there was nothing to do, and MORE if there was.
enum replica_outcome applier_step(struct applier *a, int64_t wait_ms, struct replica_problem *p);
void applier_status(const struct applier *a, struct applier_status *out);
// Syncs the files and moves `base` if that is due at `now_ms`, on a monotonic clock.
enum replica_outcome applier_checkpoint(struct applier *a, int64_t now_ms,
                                        struct replica_problem *p);
// Reads a part of a verified copy if the scrub is due at `now_ms`. Returns MORE if it has to be
// called again without a pause, and RESTART if the copy is damaged.
enum replica_outcome applier_scrub(struct applier *a, int64_t now_ms, struct replica_problem *p);
// Adds the checksums that the pages must have to `out`.
void applier_checksums(const struct applier *a, struct directory_checksums *out);
// Makes a verified copy the directory of the owner `peer`, and returns its new `base`. Afterwards
// the applier only answers applier_status and applier_checksums.
enum replica_outcome applier_promote(struct applier *a, const char *peer, struct base_file *base,
                                     struct replica_problem *p);

#endif
