// SPDX-License-Identifier: Apache-2.0
//
// Page-level change capture from SQLite's write-ahead logs, for one directory. While a directory is
// captured, db_open attaches every writer of a file "NAME.db" in it. Each commit then gets a number
// from the directory's gate, and a WAL is checkpointed only when all of it is confirmed. Files with
// other names are scratch files, and are ignored.
//
// Every page that this process reads from a captured file is checked (db_page_guard.h). Damage
// fails the gate, and no later cut succeeds.
#ifndef LEAT_DB_DB_CAPTURE_H
#define LEAT_DB_DB_CAPTURE_H

#include "runtime/base/buf.h"
#include "runtime/db/page_checksums.h"

// The symbolic link to the database that serves a job's queries (datadir/job_path.h).
#define DB_CURRENT_LINK "current.db"

// Tests whether a file of this name is captured: lower-case letters and digits, and then ".db".
// DB_CURRENT_LINK is not.
bool db_capture_is_file_name(const char *name);

// --- for code that changes a job's directory; nothing is captured unless it is replicated ---

// Reports that the database at `path` is about to be deleted. Any other deletion is damage.
void db_capture_forget(const char *path);
// Among tables of checksums, this file counts as one page, whose checksum is its CRC-32C.
#define CAPTURE_VERSIONS "versions"
// Appends the captured text of `path`, the directory's file `versions`, which damage to the file
// does not change. Returns false if the directory is not captured.
bool db_capture_read_versions(const char *path, struct buf *text) LEAT_CHECKED;
// Renames `from` to `path`, the directory's file `versions`, and captures `text` as its contents.
// On failure returns false with errno set.
bool db_capture_rename_versions(const char *from, const char *path, struct bytes text) LEAT_CHECKED;
// Captures a database that was moved to `path`, and waits up to `ms` until the state log holds all
// of it. Returns LEAT_EAGAIN if it does not yet, and LEAT_EFENCED if the gate has failed.
int db_capture_adopt(const char *path, int64_t ms, struct err *e) LEAT_CHECKED;
// Appends the checksums of up to `n` pages of the database file at `path`, from page `first` on, as
// big-endian numbers of 4 bytes. Returns false if the file is not captured.
bool db_capture_page_checksums(const char *path, uint32_t first, uint32_t n,
                               struct buf *out) LEAT_CHECKED;

// --- for the shipper ---

struct db_capture;

struct db_capture_options {
    const char *directory;
    const char *const *names; // the directory's entries, NULL-terminated
    struct bytes versions;
    // The checksums that the files must have, or NULL. Those of a file without a table are learned.
    const struct directory_checksums *checksums;
    int64_t wait_ms; // the time for which a writer waits for a shipper that does not advance
    // Called under a lock: at the first commit after a cut, when a writer begins to wait, and when
    // damage is found.
    void (*wake)(void *arg);
    void *arg;
};

struct db_capture_status {
    bool is_awaited; // whether a writer waits for the confirmation of a commit after the last cut
    int64_t unconfirmed_ms, unconfirmed_bytes;
    // The offset of the newest trailer up to which the synced database files lack nothing, or -1.
    int64_t checkpointed;
};

// Starts to capture a directory in which no writer is open. The start counts as one commit.
// LEAT_ECORRUPT if a file is found to be damaged or missing.
int db_capture_start(const struct db_capture_options *options, struct db_capture **out,
                     struct err *e) LEAT_CHECKED;
// Ends a capture whose gate has failed. Writers that are still open can never checkpoint.
void db_capture_stop(struct db_capture *c);
struct change_source *db_capture_source(struct db_capture *c);
void db_capture_status(struct db_capture *c, struct db_capture_status *out);
// Reports that the state log holds the whole of every file of the confirmed cut.
void db_capture_note_complete(struct db_capture *c);
// Checkpoints each file that is confirmed and not in a transaction, between two shipments.
void db_capture_checkpoint(struct db_capture *c);
// Reads the next SCRUB_STEP_PAGES pages of the database files, between two shipments, so that their
// damage is found. Returns whether a pass over all files has ended. With `restart` it begins one.
bool db_capture_scrub(struct db_capture *c, bool restart);
// Returns LEAT_ECORRUPT with the first damage that was found, or 0.
int db_capture_damage(struct db_capture *c, struct err *e) LEAT_CHECKED;
// Adds the checksums of the database files, without their WALs, and that of `versions` to `out`.
void db_capture_checksums(struct db_capture *c, struct directory_checksums *out);

#endif
