// SPDX-License-Identifier: Apache-2.0
//
// Primary-backup replication of one directory by log shipping. A replica follows the state log as
// a standby, takes over when the backend assigns the shard to this process, runs the shipper while
// it is the owner, and becomes a standby again. It has its own thread. Any thread may call these
// functions, and none but replica_free waits for a disk or the network.
//
// The host, which runs the job, reacts to `changed` by reading the status:
//
//   role               the host
//   OWNER              calls replica_acquire, and if that succeeds opens the job's files
//   HANDING_OVER       lets the step finish, closes the files, and calls replica_release
//   DEPOSED            does the same at once; the gate already fails every unconfirmed ticket
//   any other          does not open, read or write anything in the directory
//
// The roles HANDING_OVER and DEPOSED last until replica_release. To shut down, call replica_close,
// follow the table until the role is CLOSED, and call replica_free.
//
// DESIGN. Each shard of a job has one directory and one *state log*; a job without shards is one
// shard. The *owner* runs the job, and appends the changes of its directory to the log. A *standby*
// applies them to a copy. A *shipment* is the difference between two committed states of the
// directory, and ends with a *trailer*. A commit is *confirmed* once the backend has durably
// accepted the shipment that contains it.
//
//   job -- commit --> WAL --> capture --> shipper --> state log --> applier --> NAME.db.standby
//    |                                       |                         |
//    +- outputs, slots, responses <-- gate <-+ confirmed               +--> base
//
//   - Changes are physical: byte ranges of SQLite pages. They cover every table and feature, and
//     need no determinism. Writing a range twice does no harm, so redo can start anywhere earlier,
//     even on a torn page. Whole pages would be larger. SQL statements, or running the job on every
//     standby, would need the same results from every release, and pages for the first copy.
//   - One log carries all databases of the directory, and `versions`. Each prefix of the log is
//     then a state that a crash could have left, and a takeover is ordinary crash recovery.
//   - Steps commit locally, and only their effects wait, so a step does not wait for the network.
//   - The log is truncated after snapshots, and never compacted, because a later record does not
//     repeat the ranges of an earlier one.
//   - A standby does not open its copy, and forwards requests, because SQLite cannot read a file
//     whose pages change underneath it.
//
// RULES, each with its negative controls in brackets, and what would happen without it:
//
//    1. No external effect precedes the confirmation of its commit [publish_unconfirmed,
//       pg_confirm_unreplicated]. An output or a deleted outbox row would outlive the commit that a
//       takeover discards.
//    2. A WAL is checkpointed only when all of it is confirmed [early_checkpoint]. The database
//       file would hold pages that the log never overwrites.
//    3. `base` moves only after the files are synced [early_base]. After a power cut, redo would
//       skip changes that the files lack.
//    4. Every start trusts the log, and deletes the WALs [takeover_keeps_wal]. Unconfirmed commits
//       would return, on top of another owner's pages.
//    5. A shipment is applied only after its trailer was read [apply_unfinished]. The copy would
//       hold half of a commit that was never confirmed.
//    6. A takeover reads to the end that the log's leader reports after the fence. The new owner
//       would miss a confirmed shipment.
//    7. A directory without `base` is a seed, and is never overwritten. Turning on replication
//       could delete the only copy.
//    8. A shard that has run before never begins an empty log. A process without the files would
//       answer with wrong totals, and lock the real state out.
//    9. The log is truncated only to the start of its last complete snapshot [early_truncation]. A
//       new copy could not be built.
//   10. A copy is used only if its checksums match the trailer [no_checksum]. A tool that opens a
//       crashed owner's file would checkpoint unconfirmed commits into it, unnoticed.
//   11. The owner checks every page that it reads, against checksums that the applier has handed
//       over [no_page_guard, forget_checksums]. A flipped bit would be served, and the next change
//       of its page would fail the checksum of every copy.
//   12. Every copy is scrubbed, and a damaged one is rebuilt [no_standby_scrub,
//       trust_damaged_copy]. A standby would be found useless only when it is needed.
//   13. A rebuild that has not verified never replaces the copy that was set aside [discard_twice].
//       A damaged log would destroy the last good copy.
//
// TAKEOVER. A new owner fences the log, applies it to the end, deletes incomplete files and stray
// WALs, writes `versions`, syncs, gives the files their real names and moves `base`. With a
// standby, that work does not depend on the size of the state. It also ends the PostgreSQL sessions
// of earlier owners (witnessed_terms.h; controls: pg_spare_deposed, trust_stored_terms). An owner
// that is revoked finishes its step, has it confirmed, checkpoints and only then releases the
// shard. An owner that loses its assignment fails the gate at once, and recovers as after a crash.
//
// DAMAGE. No fault of one disk changes committed data on another, and the server serves no value
// from a damaged page. The state log is the authority. A trailer has the sum of each file's page
// checksums, and each process keeps the checksums themselves in memory (db/page_checksums.h). A
// table whose sum matches the trailer says what every page must contain. So a takeover hands the
// applier's tables to the owner, and reads no page.
//
//   fault                                     found by
//   a standby's database is flipped, stale,   the next change of the page, the scrub, or the page
//     shortened or missing                    guard after a takeover
//   the same in an owner's database or WAL    the page guard (db/db_page_guard.h)
//   the same while the process is down        the scan at the start; if the stamp matches, the
//                                             page guard or the scrub, with the stored checksums
//   an owner's `versions`                     the scrub, and commands (cli/page_check.c). The
//                                             server reads the captured text, and not the file
//   a WAL, `versions` or `checksums` while    nothing: a start deletes the first two, and scans if
//     the process is down                     `checksums` is unusable
//   `base` is stale, or the whole directory   the survey, which leads to a redo or a rebuild
//     is stale or missing
//   `base` is unreadable, contradicts the     the survey. The replica stops or waits, and its
//     log, or is missing for an owner         message says to remove the directory
//   `submitted`                               its checksum, and the file then counts as missing. A
//                                             damaged first line stops the job on that process
//
// A job that is not replicated has no checksums. The index of an open WAL (NAME.db-shm) counts as
// memory, and is not checked.
//
// FORMATS. shipment.c, base_file.h and checksums_file.h describe the bytes. A reader that meets a
// newer format stops with the reason `newer-format`. tests/golden/replication has a log and a
// standby's directory of each format, which `test_replica record DIR` writes. Its code-1 and code-2
// have deployed.db and `submitted`. These carry a format number too, as do the keys of the state
// topic and the heartbeats in _<prefix>.processes.
//
// WHERE TO READ ON:
//
//   capturing commits, and checkpoints   db/db_capture.h, db/db_captured_file.c
//   which effects wait                   db/commit_gate.h
//   shipping, snapshots, truncation      shipper.h, shipment_builder.c, state_log_resume.h
//   the states of a replica; its start   replica_machine.h; replica_survey.h
//   redo and rebuilds; the scrub         applier.h; scrub_schedule.h
//   the backends                         state_log.h
//   the server's side                    server/failover/failover.h
//   the lease                            base/lease_step.h, io/lease.h
//   the simulation                       tests/fault/sim/replication_sim.c
#ifndef LEAT_REPLICATION_REPLICA_H
#define LEAT_REPLICATION_REPLICA_H

#include "runtime/replication/erasure/purge_mark.h"
#include "runtime/replication/state_log.h"

struct commit_gate;
struct replica;
struct replica_simulation;

enum replica_role {
    REPLICA_STARTING,     // the backend has not answered yet, and no file has been touched
    REPLICA_STANDBY,      // not the owner; it follows the log if the option `standby` is set
    REPLICA_TAKING_OVER,  // fencing the previous owner, and applying the rest of the log
    REPLICA_OWNER,        // the files equal the log's last state, and commits are shipped
    REPLICA_HANDING_OVER, // stopping in order: what is committed is still confirmed
    REPLICA_DEPOSED,      // stopping at once: nothing more is confirmed
    REPLICA_STOPPED,      // intervention is required, see `reason`; final until replica_close
    REPLICA_CLOSED,       // the thread has ended
};

enum replica_reason {
    REPLICA_REASON_NONE,
    // Waits, which end by themselves:
    REPLICA_WAITS_FOR_BACKEND, // the log or the election cannot be reached, or is denied
    REPLICA_WAITS_FOR_SEED,    // the log has no complete snapshot: the state is elsewhere
    REPLICA_WAITS_FOR_DISK,    // a local file could not be written or read
    // Stops:
    REPLICA_FOREIGN_STATE, // the directory was never replicated, and the log has other state
    REPLICA_LOG_MISSING,   // the directory was replicated, and the log does not exist
    REPLICA_LOG_REPLACED,  // the log has another id, or not the shipments that were applied
    REPLICA_LOG_DAMAGED,   // the log lost its last snapshot, is corrupt, or is unsuitable
    REPLICA_BASE_DAMAGED,  // the file `base` cannot be parsed
    REPLICA_NEWER_FORMAT,  // a shipment or `base` needs a newer release
};

struct replica_status {
    enum replica_role role;
    enum replica_reason reason;
    char message[ERR_TEXT_MAX];      // the reason as a sentence, with what to do; or ""
    char warning[ERR_TEXT_MAX];      // a failed truncation, a damaged copy, a lost snapshot; or ""
    char owner[STATE_LOG_PEER_SIZE]; // the owner's peer address, possibly stale; "" if unknown
    bool has_state;                  // whether the log or a seed is known to hold a database
    bool has_snapshot;               // whether the log is known to have a complete snapshot
    bool holds_seed;                 // whether the directory has state that the log still lacks
    bool is_ahead_of_log;            // whether the log has ended before `base` for some seconds
    bool caught_up;                  // whether a standby has a verified copy, and follows the log
    int64_t lag_ms;         // a standby: the time since it last had applied all of the log, or 0
    int64_t unconfirmed_ms; // the owner: the age of the oldest unconfirmed commit, or 0
    int64_t unconfirmed_bytes;
    int64_t shipped_bytes; // the total that this process has appended
    int64_t log_bytes;     // the owner: an estimate of the log's size
    int64_t takeovers;     // the number of times that the role became OWNER
    int64_t rebuilds;      // the number of times that the copy was discarded and read again
    int64_t purge_mark;    // the mark with which the copy was last verified and synced, or 0
    struct purge_snapshot purge_snapshot; // the owner: as in struct shipper_status
};

struct replica_options {
    const char *directory; // the shard's directory; it is created with its parents when needed
    struct state_log *log; // borrowed until replica_free
    const char *peer;      // this process's peer address
    bool standby;          // whether to keep a copy up to date while another process is the owner
    bool starts_empty;     // whether an empty log is begun although the shard has run before
    int64_t every_ms;      // the least time between two shipments
    // Called on the replica's thread, without a lock, after a part of the status other than its
    // numbers has changed. It should only wake the host.
    void (*changed)(void *arg);
    void *arg;
    const struct replica_simulation *simulation; // NULL except in tests (replica_simulation.h)
};

// Starts the replica's thread. The strings are copied.
int replica_open(const struct replica_options *options, struct replica **out,
                 struct err *e) LEAT_CHECKED;
void replica_status(struct replica *r, struct replica_status *out);

// Gives the host the use of the directory, and returns its gate, which is valid until
// replica_release. Returns NULL unless the role is OWNER. The directory is empty for a new job.
struct commit_gate *replica_acquire(struct replica *r);
// Reports that the host has closed every file in the directory. If the role is still OWNER, it
// stays so, and the host may acquire the directory again.
void replica_release(struct replica *r);

// Gives up the ownership at once, as if it were lost, for example after an output was fenced or
// when an orderly stop takes too long. If the shard is still assigned here, a takeover follows.
void replica_drop(struct replica *r);
// Has all of the copy compared with its checksums now, without the scrub's usual pauses.
void replica_scrub(struct replica *r);
// Returns the result of the last replica_scrub: LEAT_EAGAIN while it runs, 0 for an intact copy,
// LEAT_ECORRUPT for a damaged one, which is then rebuilt, and another error if it was not checked.
int replica_scrub_result(struct replica *r, struct err *e) LEAT_CHECKED;
// Hands the shard over in order, makes the copy durable, withdraws and ends the thread.
void replica_close(struct replica *r);
// Frees a replica that the host has released. Unless the role is CLOSED, this drops the ownership,
// interrupts the log and waits for the thread.
void replica_free(struct replica *r);

// Return the names for JSON, such as "taking-over" and "log-missing".
const char *replica_role_name(enum replica_role role);
const char *replica_reason_name(enum replica_reason reason);

// What the files say about a directory, for commands and for a start without replication.
enum replica_directory {
    REPLICA_DIRECTORY_PLAIN,   // it has no `base`: it is not replicated, or does not exist
    REPLICA_DIRECTORY_OWNER,   // its files were last used by an owner, and can be read
    REPLICA_DIRECTORY_STANDBY, // it is a standby's copy, or in the middle of a redo
};

// Reads `base`. Sets `owner`, which may be NULL, to the last known owner's peer address, or to "".
enum replica_directory replica_inspect(const char *directory, char owner[STATE_LOG_PEER_SIZE]);

#endif
