// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/replica_write.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/cluster/replica_internal.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/partition_reset.h"

static int write_records(struct partition *p, struct replica_frame *f, bool may_wait, struct err *e)
{
    int rc = f->body.n > 0 ? partition_copy_run(p, &f->body, may_wait, e) : 0;

    if (rc == 0 && partition_end(p) != f->records.next)
        return err_set(e, LEAT_ERANGE, "%s/%d ends at offset %lld, but the leader expects %lld",
                       partition_topic(p), partition_index(p), (long long)partition_end(p),
                       (long long)f->records.next);
    return rc;
}

int replica_try_write(struct partition *p, struct replica_frame *f, struct err *e)
{
    return f->type == REPLICA_RECORDS ? write_records(p, f, false, e) : LEAT_EBUSY;
}

static int cut(struct replica_thread *t, struct partition *p, int64_t offset, struct err *e)
{
    int64_t n_records = partition_end(p) - offset;
    int rc = partition_truncate(p, offset, e);

    if (rc != 0)
        return rc;
    t->n_cut_records += n_records;
    trace_about(TRACE_INFO, trace_partition("nodes", partition_topic(p), partition_index(p)),
                "%s/%d is truncated at offset %lld, by %lld records that the leader does not have",
                partition_topic(p), partition_index(p), (long long)offset, (long long)n_records);
    return 0;
}

static int reset(struct replica_thread *t, struct slot *slot, struct bytes point, struct err *e)
{
    struct partition *p = slot->partition;
    int rc = failpoint("replica_reset");

    rc = rc != 0 ? err_set(e, rc, "failpoint replica_reset") : slot_restore_dir(slot, e);
    if (rc == 0)
        rc = partition_reset(p, point, e);
    if (rc != 0)
        return rc;
    t->n_resets++;
    trace_about(TRACE_INFO, trace_partition("nodes", partition_topic(p), partition_index(p)),
                "%s/%d is copied again from offset %lld", partition_topic(p), partition_index(p),
                (long long)partition_end(p));
    return 0;
}

// Moves the directory of a partition that cannot be opened to the damaged ones.
static int set_aside(struct slots *slots, struct partition_key key, struct err *e)
{
    char id[UUID_TEXT_SIZE];

    uuid_text(key.topic, id);
    char *from = slot_dir(slots, key.topic, key.index);
    char *to = heap_printf("%s/%s-%d-%lld", slots->replica.damaged_dir, id, key.index,
                           (long long)clock_wall_ms(slots->clock));
    int rc = slots->fs->mkdir(slots->fs, slots->replica.damaged_dir, e);

    if (rc == 0)
        rc = slots->fs->rename(slots->fs, from, to, e);
    if (rc == 0)
        rc = slots->fs->sync_dir(slots->fs, slots->replica.damaged_dir, e);
    if (rc == 0)
        warn_server(CODE("file-rebuilt"), "nodes",
                    "%s cannot be opened; it is moved to %s, and copied again", from, to);
    heap_free(from);
    heap_free(to);
    return rc;
}

static int open_partition(struct replica_thread *t, const struct replica_frame *f,
                          struct slot **out, struct err *e)
{
    int rc = slot_get_by_id(t->slots, f->key.topic, f->key.index, out, e);
    bool is_transient = rc == LEAT_ENOSPC || rc == LEAT_EMFILE || rc == LEAT_ENOMEM;

    if (rc == 0 || is_transient || f->type != REPLICA_RESET || !replica_partition_exists(t, f->key))
        return rc;
    rc = set_aside(t->slots, f->key, e);
    return rc != 0 ? rc : slot_get_by_id(t->slots, f->key.topic, f->key.index, out, e);
}

int replica_write(struct replica_thread *t, struct replica_frame *f, struct err *e)
{
    struct slot *slot;
    int rc = open_partition(t, f, &slot, e);

    if (rc != 0) // LEAT_ENOTFOUND may also mean that a file is missing
        return replica_partition_exists(t, f->key) ? rc : 0;
    if (f->type == REPLICA_CUT)
        rc = cut(t, slot->partition, f->offset, e);
    else if (f->type == REPLICA_RESET)
        rc = reset(t, slot, f->body, e);
    else
        rc = write_records(slot->partition, f, true, e);
    slot_unref(slot);
    return rc;
}
