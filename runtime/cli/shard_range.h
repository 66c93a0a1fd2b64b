// SPDX-License-Identifier: Apache-2.0
//
// The option --shard, for commands that read a job's files. Without it, a command covers all shards
// of the job or is refused; it never silently covers only some.
#ifndef LEAT_CLI_SHARD_RANGE_H
#define LEAT_CLI_SHARD_RANGE_H

#include "runtime/cli/command.h"
#include "runtime/datadir/job_path.h"
#include "runtime/engine/query.h"
#include "runtime/replication/read_guard.h"

// clang-format off
#define SHARD_OPTION {"--shard", 0, "N", "only this shard of a job with shards"}
// clang-format on

struct api_client;

// The shards from `first` to before `end` of a job. A job without shards has the one shard 0.
struct shard_range {
    const char *data_dir, *job;
    int count; // the number of shards that the job has
    int first, end;
    const struct args *remote; // a command that names its server; data_dir is then unused
};

// Returns the range of all shards that the job has in the data directory.
struct shard_range shard_range_all(const char *data_dir, const char *job);
// Narrows the range to the shard that `text` names, or returns LEAT_EUSAGE.
int shard_range_narrow(struct shard_range *r, const char *text, struct err *e) LEAT_CHECKED;
// Selects the shard of --shard, or else all shards, in the command's data directory.
int shard_range_read(const struct args *a, const char *job, struct shard_range *out,
                     struct err *e) LEAT_CHECKED;
// Like shard_range_read, for a command that takes --http. It may ask that server.
int shard_range_locate(const struct args *a, const char *job, struct shard_range *out,
                       struct err *e) LEAT_CHECKED;
// Lists the jobs of the command's server that the caller may read, by name, each with all shards.
int shard_range_list_remote(const struct args *a, struct arena *arena, struct shard_range **out,
                            size_t *n, struct err *e) LEAT_CHECKED;
// Opens a client for the range's server. Call api_client_close even after a failure.
int shard_range_connect(const struct shard_range *r, struct api_client *q,
                        struct err *e) LEAT_CHECKED;
// Returns the path /v1/jobs/JOB/`route`?shard=N. `route` may be empty.
const char *shard_range_route(const struct shard_range *r, int shard, struct api_client *q,
                              const char *route);
// Tells the server, if there is one, that a reader of the files waits for `position`, so that paced
// shards commit at once.
void shard_range_hurry(const struct shard_range *r, struct bytes position);
// Has the server, if there is one, commit the records that pacing holds back. Returns the lag that
// it reports, or -1 after a timeout.
int64_t shard_range_flush(const struct shard_range *r);
// Returns LEAT_EUSAGE if the range has more than one shard. `what` is the thing that needs one.
int shard_range_require_one(const struct shard_range *r, const char *what,
                            struct err *e) LEAT_CHECKED;

// Returns whether the job is replicated, and this is not the owner's directory for some shard.
bool shard_range_is_elsewhere(const struct shard_range *r);
// Returns whether the range is read through a server: the one that the command names, or the
// directory's own, which forwards requests for shards that are elsewhere.
bool shard_range_is_forwarded(const struct shard_range *r);
// Returns the range that has only this shard of the job.
struct shard_range shard_range_only(const struct shard_range *r, int shard);

// Returns the name of a shard for the functions of job_path.h.
const char *shard_range_instance(const struct shard_range *r, int shard, struct arena *a);
// Returns a guard for the range. Whoever reads its files takes one first, and must deinit it.
struct read_guard shard_range_guard(const struct shard_range *r);
// Finds a shard's database, as job_path does.
int shard_range_path(const struct shard_range *r, int shard, enum job_role role, struct arena *a,
                     const char **path, struct err *e) LEAT_CHECKED;
// Opens one reader for the range, which is a single shard or all of them. `first`, unless NULL,
// gets the reader of the first shard, which lives as long as the result.
int shard_range_open(const struct shard_range *r, enum job_role role, struct query_reader **out,
                     struct query_reader **first, struct err *e) LEAT_CHECKED;

#endif
