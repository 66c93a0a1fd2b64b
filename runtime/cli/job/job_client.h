// SPDX-License-Identifier: Apache-2.0
//
// The client of `leat dlq`, `outbox`, `inputs` and `storage`. A command builds one request for a
// shard and prints its response. The client chooses the transport:
//
//   1. the server that --http names
//   2. the directory's server, for a shard that another process owns; it forwards the request
//   3. the route's action in this process, on the files and under a read guard
//
// The third needs no server and no token, so members of the group `leat` can read the tables. Each
// request must also suit a server of the previous release.
#ifndef LEAT_CLI_JOB_JOB_CLIENT_H
#define LEAT_CLI_JOB_JOB_CLIENT_H

#include "runtime/cli/api_client.h"
#include "runtime/cli/shard_range.h"
#include "runtime/engine/dlq/decision.h"
#include "runtime/jobs/dlq/parked_set.h"

struct job_client {
    struct shard_range shards;  // the shards that the command covers
    struct api_client response; // the last response, which is valid until the next request
    bool by_server;             // a server, rather than this process, applies the changes
    // The rest is private.
    struct read_guard guard;
    bool has_submitted;         // the action in this process may have stored something
    struct parked_remote pages; // in use if the parked records are read from a server
};

// What an action in this process works on.
struct job_target {
    const char *data_dir, *job;
    const char *instance; // the job, or the shard as in "weather/3of6"
    const char *db;       // the running version's database
    int shard;            // PARKED_NO_SHARD for a job without shards
    struct arena *arena;  // lives until the action returns
};

struct job_request {
    const char *route; // its path; the job replaces ":job", or else is a GET's parameter `job`
    int shard;
    const char *query;  // further parameters, each after a "&"; may be NULL
    struct bytes body;  // empty for a GET
    int64_t timeout_ms; // as in struct api_client
    // Writes the route's response from the files. NULL: only a server can respond.
    int (*action)(const struct job_target *t, void *arg, struct buf *out, struct err *e);
    void *arg;
};

#define JOB_ACTIONS_ROUTE "/v1/jobs/:job/actions"

// Notes the options that only the server of --http needs as ignored, if there is no --http.
void job_client_ignore_unused_login(struct args *a);

// Finds the shards of the job that the command's options select. Call job_client_close even after a
// failure. A client that has only `shards` set is open too.
int job_client_open(struct job_client *c, const struct args *a, const char *job,
                    struct err *e) LEAT_CHECKED;
void job_client_close(struct job_client *c);

// Carries out the request, and puts its JSON in c->response.
int job_client_send(struct job_client *c, const struct job_request *r, struct err *e) LEAT_CHECKED;
// Tests whether the directory's server forwards the shard's requests to another process.
bool job_client_is_standby(const struct job_client *c, int shard);
// Fails if one of several shards has no database where its action would run.
int job_client_check_shards(const struct job_client *c, struct err *e) LEAT_CHECKED;
// Returns LEAT_ECONNECT if the job's server does not respond.
int job_client_ping(const struct job_client *c, struct err *e) LEAT_CHECKED;

// Operator actions for one job database.
struct job_decisions {
    const char *db;
    int shard;
    const struct decision *list; // at most DECISIONS_MAX, with ids that have no shard
    size_t n;
    bool only_stopped; // a server is to store them only in a version that has stopped at an input
    // Set by job_client_decide:
    int built;        // the version being built that has got them, or 0
    bool is_declined; // no version has stopped, so nothing was stored
};

// Stores the actions. Only one process may write a database, so they go to the server that has it
// open, and into the file only if there is none. Sets c->by_server accordingly; if that is already
// set, the file is not tried.
int job_client_decide(struct job_client *c, struct job_decisions *d, struct err *e) LEAT_CHECKED;

// Loads the parked records of all the client's shards, which `load` adds for one shard at a time.
// The set reads them, and later their outcomes, from the files or in pages from a server. The
// files stay guarded until the client is closed. Call parked_set_deinit even after a failure.
int job_client_read_parked(struct job_client *c, const struct args *a, struct parked_set *out,
                           int (*load)(struct parked_set *l, struct err *e),
                           struct err *e) LEAT_CHECKED;
// Returns `rc`, the result of reading that set, unless the job has moved. If it is 0, first waits
// until what was read from a replicated job's files is confirmed, since a takeover could discard it
// and reuse its ids.
int job_client_confirm_parked(struct job_client *c, int rc, struct err *e) LEAT_CHECKED;

#endif
