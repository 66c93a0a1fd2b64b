// SPDX-License-Identifier: Apache-2.0
//
// Hosts replicated jobs in the server. Each shard has a replica (replication/replica.h), and its
// job runs only while the replica is the owner. Otherwise its slot holds a placeholder: a job with
// a plan and routes, but without a database. The functions are for the server's main thread.
//
// When the role ends, the server stops the job and its rebuild, refuses new read connections to the
// directory (db/db_reader_admission.h), and releases the replica once the last one has closed.
// Other programs, such as `leat backup`, notice the change by the inode of the WAL, which the
// replica deletes before it writes a page.
//
// A takeover runs stored code (takeover.c). The running version's code is in its own database,
// written by the transaction that applies it. The code of a version that is being built, or was
// rolled back, is in deployed.db, because a state migration has no database until it ends. A
// rollback in progress is recognised by `builds` in `versions`.
//
// A process compares its job file with the file `submitted`, by a digest of sources and parameters
// that leaves out paths and schemas. It sends a changed or first file to each shard's owner
// (deploy/code_submission.h). Identical code changes nothing, so every request can be repeated. One
// thread waits for the owners' responses, and polls them for the placeholders' plans.
#ifndef LEAT_SERVER_FAILOVER_FAILOVER_H
#define LEAT_SERVER_FAILOVER_FAILOVER_H

#include "runtime/server/server.h"

struct failover;

// Returns NULL unless the server replicates jobs. All functions accept a server without one.
struct failover *failover_new(struct server *s);
// Hands all shards over to other processes, and waits a bounded time for that.
void failover_stop(struct server *s);
// Frees the replicas. Call it when no other thread uses the server, before freeing the backend.
void failover_free(struct server *s);

// Checks that the loaded job `j` may take the i-th slot, with or without replication.
int failover_check_job(const struct server *s, size_t i, const struct hosted_job *j,
                       struct err *e) LEAT_CHECKED;
// Checks that the feature level allows the i-th job's owner to run the plan.
int failover_check_level(struct server *s, size_t i, const struct plan *p,
                         struct err *e) LEAT_CHECKED;
// Returns whether the loaded job `j` is to be replicated, while the i-th slot has no replica yet.
bool failover_wants(const struct server *s, size_t i, const struct hosted_job *j);
// Loads only the name and version of a replicated job whose file has failed to load, with `why`,
// for lack of a schema. That suffices to take it over, since stored code includes its schemas.
// Returns whether `j` has such a plan, which has no nodes and no queries.
bool failover_load_outline(const struct server *s, struct hosted_job *j, const struct err *why);
// Opens a replica for the loaded job `j`, which becomes the i-th slot's placeholder. At startup `j`
// is that slot's job already. After a failure the slot holds `j` as a stopped job.
int failover_add(struct server *s, size_t i, struct hosted_job *j, struct err *e) LEAT_CHECKED;
// Returns whether the i-th slot has a replica.
bool failover_hosts(const struct server *s, size_t i);
// Returns whether a shard does not run here although nothing holds it up. Any thread may call it.
bool failover_is_taking_over(const struct server *s);
// Logs the replicated jobs of the data directory that no job file declares. Call it after startup.
void failover_log_removed(struct server *s);
// Starts and stops jobs as their replicas' roles demand.
void failover_tick(struct server *s);

// The next two functions apply if the loaded job `j` is about to replace another version in the
// i-th slot at once, without a rebuild, and do nothing otherwise. They fail if that version has
// unpublished outputs, which would be lost.

// Pauses the running version until it has published its outputs, for a bounded time. It resumes
// after a failure; otherwise the caller must end it.
int failover_drain_outbox(struct server *s, size_t i, const struct hosted_job *j,
                          struct err *e) LEAT_CHECKED;
// Checks the database of the version that was running. The result is final once that has ended.
int failover_check_outbox(const struct server *s, size_t i, const struct hosted_job *j,
                          struct err *e) LEAT_CHECKED;

// Reads the file of the replicated job in the i-th slot again. If the file has changed since this
// process last submitted it, it is submitted to the owners in the background.
int failover_reload_file(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Reloads the i-th job, which must be replicated, from the deployed code.
int failover_reload_deployed(struct server *s, size_t i, struct err *e) LEAT_CHECKED;

#endif
