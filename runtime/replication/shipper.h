// SPDX-License-Identifier: Apache-2.0
//
// Asynchronous log shipping with group commit: the owner's half of replication. The shipper sends
// everything that is committed in a directory as one shipment, waits for the confirmation, and
// opens the gate for those commits, while the next ones accumulate. It mixes in rolling snapshots,
// and truncates the log to the start of the last complete one.
//
// The shipper is the only user of the log's blocking functions until it is freed. It retries after
// errors of the log, and fails the gate when it is deposed or cannot read its files.
//
// Every 30 s the shipper checkpoints idle files, so that `base` can move. It truncates the log 50
// shipment intervals, by default 5 s, after a snapshot is complete, so that a standby which keeps
// up is not overtaken.
#ifndef LEAT_REPLICATION_SHIPPER_H
#define LEAT_REPLICATION_SHIPPER_H

#include "runtime/base/clock.h"
#include "runtime/db/page_checksums.h"
#include "runtime/replication/erasure/purge_mark.h"
#include "runtime/replication/scrub_schedule.h"
#include "runtime/replication/shipment.h"
#include "runtime/replication/state_log_resume.h"

struct shipper;

struct shipper_options {
    // The directory to capture. No database in it may be open for writing yet. If `source` is set,
    // the name is only used in messages.
    const char *directory;
    struct change_source *source; // a simulated directory, or NULL
    struct state_log *log;        // a log that the caller has fenced
    struct state_log_writer writer;
    // The log's last trailer, whose complete files the directory equals. NULL for a new log or a
    // seed: the first snapshot starts, and no ticket is confirmed before it is complete.
    const struct shipment_trailer *last;
    const struct directory_checksums *checksums; // those of the pages of these files, or NULL
    struct scrub_requests *scrubs;               // may be NULL
    struct uuid origin;                          // the value for the trailers
    const char *peer;
    int64_t every_ms; // the least time between two shipments, unless a writer waits for one
    // Called without a lock, after `failure`, `problem`, `warning`, `has_snapshot` or `finished` of
    // the status has changed. May be NULL.
    void (*changed)(void *arg);
    void *arg;

    // For tests:
    bool threadless;            // no thread is started, and the caller calls shipper_step
    struct clock *clock;        // NULL: the machine's
    int64_t snapshot_min_bytes; // the least growth of the log between snapshots; 0: 64 MiB
    uint32_t slice_pages;       // the least number of images in a slice of a snapshot; 0: default
    size_t record_bytes;        // the limit of a record; 0: SHIPMENT_RECORD_BYTES
};

struct shipper_status {
    // The reason why the shipper has ended and failed the gate, or code 0. LEAT_EFENCED: it was
    // deposed. LEAT_ECANCELED: shipper_abort. LEAT_ECORRUPT: a local file is damaged. Any other
    // code: a local file is unusable.
    struct err failure;
    struct err problem;   // the log's error while the shipper retries, or code 0
    struct err warning;   // the error of the last truncation, or code 0
    bool finished;        // whether the shipper has ended, after shipper_finish or with a failure
    bool has_snapshot;    // whether the log holds a complete snapshot
    int64_t last_trailer; // the offset of this shipper's last confirmed trailer, or -1
    // The offset of the newest trailer of this shipper up to which the synced database files,
    // without their WALs, lack nothing; or -1. It stays -1 until `has_snapshot` is set.
    int64_t checkpointed;
    int64_t unconfirmed_ms;               // the age of the oldest unconfirmed commit, or 0
    int64_t unconfirmed_bytes;            // the bytes that unconfirmed commits have in the WALs
    int64_t shipped_bytes;                // the bytes of this shipper's confirmed shipments
    int64_t log_bytes;                    // an estimate of the log's size
    struct purge_snapshot purge_snapshot; // set once the truncation to it has been tried
};

// Starts to capture the directory and to ship. The first shipment is sent even without a commit,
// so that the log names the new owner. The options are copied. LEAT_ECORRUPT if a file is damaged.
int shipper_start(const struct shipper_options *options, struct shipper **out,
                  struct err *e) LEAT_CHECKED;
// Returns the gate, which is valid until shipper_free unless the caller retains it.
struct commit_gate *shipper_gate(struct shipper *s);
void shipper_status(struct shipper *s, struct shipper_status *out);
// Adds the page checksums of the database files to `out`.
void shipper_checksums(struct shipper *s, struct directory_checksums *out);
// Makes the shipper look for a new request in `scrubs`.
void shipper_wake(struct shipper *s);

// Begins an orderly stop, after all writers have closed their databases, and returns at once. The
// shipper has the rest confirmed, checkpoints all files, and sets `finished`. It does not complete
// a snapshot, not even the first.
void shipper_finish(struct shipper *s);
// Fails the gate and makes the shipper end. It does not block, and does not interrupt the log.
void shipper_abort(struct shipper *s, const char *reason);
// Aborts the shipper unless it has finished, waits for its thread, and ends the capture. WALs with
// unconfirmed commits stay as they are. NULL is allowed.
void shipper_free(struct shipper *s);

// Performs one action of a threadless shipper, such as a shipment with its confirmation, or a
// truncation. Returns 0 if it did, and otherwise the milliseconds until one may be due.
int64_t shipper_step(struct shipper *s);

#endif
