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
