// SPDX-License-Identifier: Apache-2.0
//
// Background tasks that retry, edit or skip failed records, one thread each. See dlq_task.c.
//
// A bulk action selects its records once, and passes them to the job in batches, oldest first, so
// each takes effect once and in the order of its key. After Ctrl-C or a crash, the job finishes the
// current batch and leaves the rest. A repeated command selects the records that match then.
#ifndef LEAT_SERVER_DLQ_DLQ_TASK_H
#define LEAT_SERVER_DLQ_DLQ_TASK_H

#include "runtime/http/caller.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/server/server.h"

enum { TASK_ID_SIZE = 16 };

struct tasks;

// The server component that owns the background tasks; its state is a struct tasks.
extern const struct server_part part_tasks;

// Finds a running task for an identical request to the same shard, which may be PARKED_NO_SHARD,
// and stores its id in `id`.
bool tasks_find_repeat(struct tasks *all, int shard, struct bytes request, char id[TASK_ID_SIZE]);
// Starts a task and takes ownership of `s`. `request` is the JSON of the request. If the job
// already has a task, returns LEAT_EEXISTS and stores that task's id in `id`.
int tasks_begin(struct tasks *all, struct bulk_job *s, struct bytes request, char id[TASK_ID_SIZE],
                struct err *e) LEAT_CHECKED;
// Removes what the job's tasks quote of records. Returns how many still run, and keep it.
int tasks_forget_records(struct tasks *all, const char *job);

// For the following functions, a task exists only if `caller` may read its job.

// Appends a task as JSON. Returns 1 while it runs, 0 once it has ended, or LEAT_ENOTFOUND.
int tasks_show(struct tasks *all, const struct http_caller *caller, const char *id, struct buf *out,
               struct err *e) LEAT_CHECKED;
// Appends tasks to a JSON array, the newest first: those of `job`, or all if that is NULL, and of
// `shard`, unless that is PARKED_NO_SHARD.
void tasks_list(struct tasks *all, const struct http_caller *caller, const char *job, int shard,
                struct buf *out);
// Stops a task, if it exists, and waits a few seconds for it to end.
void tasks_stop(struct tasks *all, const struct http_caller *caller, const char *id);

#endif
