// SPDX-License-Identifier: Apache-2.0
//
// The state that the files of this directory share.
#ifndef LEAT_SERVER_FAILOVER_FAILOVER_INTERNAL_H
#define LEAT_SERVER_FAILOVER_FAILOVER_INTERNAL_H

#include "runtime/base/thread_wakeup.h"
#include "runtime/server/deploy/deployment_record.h"
#include "runtime/server/failover/failover.h"
#include "runtime/server/failover/job_location.h"
#include "runtime/server/failover/ownership.h"
#include "runtime/server/server_internal.h"

enum { RECORD_RETIRED = 1, RECORD_REMOTE = 2 }; // the flags of a response
enum { SUBMISSION_CONFIRM_MS = 10000 };         // the time that an owner waits for a confirmation

// One shard of a replicated job. It lives until failover_free.
struct replicated_shard {
    // These fields never change.
    struct server *server;
    struct deployed_job *deployed; // the job that it belongs to
    size_t slot;                   // the index in the server's list of jobs
    char *job, *instance;
    struct plan_shard shard;
    struct state_log *log;
    struct replica *replica;
    struct reader_admission *readers;

    // These are for the main thread.
    struct ownership ownership;
    struct commit_gate *gate; // the gate of this term, between acquire and release; or NULL
    struct err failure;       // why the job has not started in this term; or code 0
    bool seed;                // whether the directory was unreplicated, and has not been opened yet
    bool has_file_note;       // whether the job's note is about a faulty or refused job file
    struct err missing;       // why the job file did not load, while `outlined` is set
    uint64_t loaded;          // the watch_state of the job file when it was last read
    struct buf wanted;        // an owner's deployed code, which is not always the running version's
    struct {
        int64_t mark;       // the purge mark for which leftover files were last deleted, or 0
        struct err failure; // why that has failed for a newer one
        int n_unknown;      // the files that it has left, and the first of them
        char unknown[ERR_TEXT_MAX];
    } sweep;

    atomic_bool here; // whether this process answers the shard's requests
    // Digests of sources, from script_code_digest.
    _Atomic uint64_t saved_digest;     // the job file as it is on disk; 0 if it does not load
    _Atomic uint64_t file_digest;      // the job file as of the last start or reload
    _Atomic uint64_t submitted_digest; // the code that this process last submitted
    _Atomic uint64_t deployed_digest;  // the deployed code; 0 while that is unknown
    _Atomic uint64_t suspect_digest;   // a `submitted` that may be damaged; 0 once that is settled
    // The script_job_file_digest of the code of `file_digest` and of `submitted_digest`.
    _Atomic uint64_t file_own, submitted_own;
    atomic_int seen;      // the revision that this process had seen when it last read the job file
    int seen_stored;      // the one in the file `seen`; under `submit_lock`
    atomic_bool is_unfit; // whether the deployed code does not load in this process
    atomic_bool pending;  // whether the job file is yet to be submitted in the background
    atomic_bool recorded; // whether the file `submitted` exists
    atomic_bool outlined; // whether the job file has not loaded yet, for lack of a schema

    // The job file when it last loaded. The main thread writes these, under `code_lock`.
    struct buf file_code;
    int file_version;
    struct err lack; // what code_vetting_refresh has found; under `code_lock` too
    // These are for the deployment thread.
    uint64_t mirrored;       // the hash of the owner's code that the placeholder was last given
    uint64_t saved_state;    // the watch_state of the job file that `saved_digest` describes
    int saved_revision;      // the owner's revision after that was read, or 0
    int64_t vet_ms;          // the time of the next code_vetting_refresh
    bool was_lacking;        // whether the last one has failed
    int64_t watch_ms;        // the time at which the job file is next looked at
    int64_t poll_ms;         // the time at which the owner is next asked for its code
    int64_t submit_ms;       // the earliest time at which a pending submission is repeated
    struct address noted;    // the owner that the directory names for commands
    char said[ERR_TEXT_MAX]; // the last logged reason why a submission has to wait
};

struct failover {
    struct server *server;
    pthread_mutex_t code_lock;
    pthread_mutex_t
        submit_lock;  // held during a submission, so that an older one cannot overtake it
    pthread_t thread; // the deployment thread
    bool has_thread;
    struct wakeup wakeup;
    const char *logged_fault; // the last result of lease_disk_fault, for the main thread
    bool has_logged_expiry;
};

static inline struct deployed_shard *failover_deployed(const struct replicated_shard *shard)
{
    return &shard->deployed->shards[shard->shard.index];
}

// --- failover.c ---

// Iterate over the replicated shards of all jobs, or of one. Any thread may call them.
struct replicated_shard *failover_first(const struct server *s);
struct replicated_shard *failover_next(const struct replicated_shard *shard);
struct replicated_shard *failover_next_of_job(const struct replicated_shard *shard);
// Return a shard, or NULL if it is not replicated. Any thread may call them.
struct replicated_shard *failover_find(const struct server *s, const char *job, int shard);
struct replicated_shard *failover_shard_at(const struct server *s, size_t slot);
// Sets the note of the shard's job, which the status shows as the reason of a failed reload.
void failover_set_note(struct replicated_shard *shard, const char *text);

// --- job_outline.c ---

// Returns the unfinished plan of a job file, for its name, version and edition, or NULL.
struct plan *job_outline_of_file(const struct server *s, const char *file);
// Gives `j` a plan with only a name, a version and an edition.
int job_outline_load(const struct server *s, struct hosted_job *j, const char *name, int version,
                     int edition, struct err *e) LEAT_CHECKED;

// --- code_vetting.c ---

// Checks that this process, and each other one that responds, has what the code needs. It blocks.
int code_vetting_run(struct server *s, const struct submission *how, struct err *e) LEAT_CHECKED;

// --- takeover.c, for the main thread ---

// Starts the job of an acquired shard, or sets `failure`.
void takeover_open(struct replicated_shard *shard);
// Ends the job and its rebuild, installs a placeholder, and refuses new readers.
void takeover_close(struct replicated_shard *shard);
// Reloads the job of an acquired shard from `how->code`, and records that as the deployed code.
int takeover_apply(struct replicated_shard *shard, const struct submission *how,
                   struct err *e) LEAT_CHECKED;
// Gives a placeholder the plan and routes of the code that the owner runs.
int takeover_mirror(struct replicated_shard *shard, struct bytes code, struct err *e) LEAT_CHECKED;

// --- code_submission.c ---

// Compares the job's file, which `j` has loaded, with what this process last submitted.
int submission_init(struct replicated_shard *shard, const struct hosted_job *j,
                    struct err *e) LEAT_CHECKED;
// Tries to load the file of a job that has only an outline. It is for the main thread.
void submission_load_outlined(struct replicated_shard *shard);
// Learns the deployed code from the files of an acquired shard, and settles a suspect `submitted`.
// It is for the main thread.
void submission_settle_as_owner(struct replicated_shard *shard);
// Appends the job file's code, and returns its version.
int submission_copy_file(struct replicated_shard *shard, struct buf *out);
// Warns, after a start has deployed a changed file, if no revision has vouched for that file.
void submission_warn_if_blind(const struct replicated_shard *shard, bool lacked_revision);
// Records a new process's job file as submitted, once the replica has found its state log in order.
void submission_record_first(struct replicated_shard *shard);
// Records the shard's revision as seen, unless a job file from before it is yet to be submitted.
void submission_store_seen(struct replicated_shard *shard);
// Notices a saved job file, and records it as submitted if it equals the deployed code.
void submission_watch_file(struct replicated_shard *first);
// Sends a request to the shard's owner, which may be this process, and appends its result.
// Returns LEAT_EFENCED if no owner has begun to apply the request.
int submission_send(struct replicated_shard *shard, const struct submission *how, struct buf *out,
                    struct err *e) LEAT_CHECKED;
// Like submission_send, for a rollout: adds the occasion's condition, and records a file as
// submitted.
int submission_ask(struct replicated_shard *shard, const struct submission *how, struct buf *out,
                   struct err *e) LEAT_CHECKED;
// Submits the job file, as server_deploy_file does for a replicated job.
int submission_run_command(struct replicated_shard *own, const struct hosted_job *j,
                           const struct submission *how, struct buf *json,
                           struct err *e) LEAT_CHECKED;
// Submits the job file to the shards of the job for which it is pending, once. `first` is shard 0.
void submission_send_pending(struct replicated_shard *first);

// --- older_file.c ---

// Returns whether the job file has changed since this process last submitted it, in a way that
// asks for a deployment.
bool submission_file_has_changed(const struct replicated_shard *shard);
// The next two functions block, and need `submit_lock`.
// Dismisses a pending file that has no such change. Returns false until the owner has responded.
bool older_file_settle(struct replicated_shard *shard);
// Returns whether the job file was saved before the last `leat deploy` or `leat retire`, and has
// not been submitted.
bool older_file_predates_command(struct replicated_shard *first);

// --- code_acceptance.c ---

// Handles a request as the owner, and writes its result to the empty `out`. It blocks.
int submission_accept(struct replicated_shard *shard, const struct submission *how, struct buf *out,
                      struct err *e) LEAT_CHECKED;
// Returns 1 if the submission's condition holds, 0 if it is to be ignored, or why it is refused.
int submission_check_condition(const struct replicated_shard *shard, const struct submission *how,
                               struct err *e) LEAT_CHECKED;
// Appends a request, in format 2 if `has_revisions` is set.
void submission_encode(const struct submission *how, bool has_revisions, struct buf *out);

// --- deployment_thread.c ---

// Asks the owner for the deployed code, and returns whether it has responded.
bool submission_poll(struct replicated_shard *shard);
// Returns a positive hash of the shard's deployed code and of whether it is retired, as last known.
int submission_stamp(const struct replicated_shard *shard);
// Tests whether `how` is a retry, and the shard has taken another deployment since the first try.
bool submission_is_superseded(const struct replicated_shard *shard, const struct submission *how);
// Counts a superseded job file as submitted, so that a later start does not deploy it either.
void submission_dismiss(struct replicated_shard *shard, const struct submission *how);
// Runs the thread that submits changed job files, and fetches the owners' code for placeholders.
void *deployment_thread_run(void *failover);

#endif
