// SPDX-License-Identifier: Apache-2.0
//
// Resolving an append with an unknown outcome. The last trailer decides: a writer never appends
// after another's trailer without a takeover, which gives it a new id.
//
// The writer looks before it fences, so an owner that wakes from a pause does not interrupt a
// successor that has already written.
#include "runtime/replication/state_log_resume.h"

#include "runtime/replication/state_log_tail.h"

// Turns an error that a retry cannot fix into LEAT_EFENCED. The replica then examines the log.
static int fenced_if_final(int rc, struct state_log *log, struct err *e)
{
    if (rc != LEAT_ENOTFOUND && rc != LEAT_EFORK && rc != LEAT_ERANGE && rc != LEAT_EINVAL &&
        rc != LEAT_ECORRUPT && rc != LEAT_EUNSUPPORTED)
        return rc;
    if (e != NULL)
        e->code = LEAT_EFENCED;
    return err_wrap(e, LEAT_EFENCED, "cannot continue in %s", log->name);
}

// Sets `trailer` to the offset of the writer's trailer after its last confirmed one, or to -1.
static int find_own_trailer(struct state_log *log, const struct state_log_writer *writer,
                            const struct state_log_bounds *bounds, int64_t *trailer, struct err *e)
{
    struct state_log_tail tail = {0};

    if (!uuid_eq(bounds->id, writer->log_id))
        return err_set(e, LEAT_EFENCED, "%s was deleted and created again", log->name);
    if (bounds->start > writer->next)
        return err_set(e, LEAT_EFENCED, "%s was truncated beyond this owner's last shipment",
                       log->name);
    int rc = state_log_tail_find(log, writer->next, bounds->end, &tail, e);
    if (rc == 0 && tail.offset >= 0 && !uuid_eq(tail.owner, writer->owner))
        rc = err_set(e, LEAT_EFENCED, "the process at %s has taken over", tail.trailer.peer);
    *trailer = tail.offset;
    shipment_trailer_deinit(&tail.trailer);
    return rc;
}

int state_log_resume(struct state_log *log, const struct state_log_writer *writer, int64_t *trailer,
                     struct err *e)
{
    struct state_log_assignment assignment;
    struct state_log_bounds bounds;

    log->assignment(log, &assignment);
    if (assignment.claim == STATE_LOG_UNASSIGNED || assignment.generation != writer->generation)
        return err_set(e, LEAT_EFENCED, "the shard is no longer assigned to this process");
    // Look before fencing. After a pause the assignment may be stale, and the fence would
    // interrupt the new owner.
    int rc = log->describe(log, false, &bounds, e);
    if (rc == 0)
        rc = find_own_trailer(log, writer, &bounds, trailer, e);
    if (rc == 0)
        rc = log->fence(log, &bounds, e);
    if (rc == 0 && bounds.end < writer->next)
        rc = err_set(e, LEAT_EFENCED, "%s has lost confirmed shipments", log->name);
    if (rc == 0)
        rc = find_own_trailer(log, writer, &bounds, trailer, e);
    log->stop_reading(log);
    return rc != 0 ? fenced_if_final(rc, log, e) : *trailer >= 0;
}
