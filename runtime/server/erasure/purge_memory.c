// SPDX-License-Identifier: Apache-2.0
//
// Cache invalidation: what the server's memory still has of a job's deleted data.
#include "runtime/server/erasure/purge_stages.h"

#include "runtime/base/heap.h"
#include "runtime/engine/sink_status.h"
#include "runtime/server/dlq/dlq_task.h"
#include "runtime/server/live/live_query_hub.h"

// The keys of differing rows are in the status and in the sink's progress row, and may be cut.
static int note_drift(struct job *j, void *purge, struct err *e)
{
    size_t n = 0;
    struct sink_status *sinks = job_sink_status(j, &n);

    (void)e;
    for (size_t i = 0; i < n; i++)
        if (sinks[i].mirrors.drift[0] != 0)
            purge_note(purge,
                       &(struct purge_note){
                           PURGE_UNREACHED, "drift", sinks[i].name, -1, NULL,
                           "A mirror differs from its table, and leat remembers some of the keys. "
                           "Run `leat outbox repair`, and purge again."});
    heap_free(sinks);
    return 0;
}

int purge_memory(struct purge *p, struct err *e)
{
    struct tasks *tasks = server_part(p->server, &part_tasks);
    struct purge_note note = {.outcome = PURGE_KEPT,
                              .kind = "task",
                              .name = p->job->plan->job,
                              .advice = "A bulk action on parked records is running, and has "
                                        "copies of them. Purge again when it has ended."};
    int rc = hosted_job_ask(p->job, note_drift, p, e);

    if (rc != 0 || p->is_preview)
        return rc;
    live_hub_forget_diffs();
    note.count = tasks != NULL ? tasks_forget_records(tasks, note.name) : 0;
    if (note.count > 0)
        purge_note(p, &note);
    return 0;
}
