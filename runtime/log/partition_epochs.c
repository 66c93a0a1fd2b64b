// SPDX-License-Identifier: Apache-2.0
//
// A partition's leader epoch cache (KIP-101): the first offset of each leader epoch.
//
// Replicas find their common prefix from these lists, so a list must never give a batch the wrong
// epoch. Syncing the file at each election would make a failover take longer with every partition.
// A replicated partition therefore treats it like the rest of its derived state:
//
//   offsets                    their epochs are recovered from
//   below the checkpoint       the file, which is saved before each checkpoint if it has changed
//   from the checkpoint on     the batches; the file's entries for them are ignored
//
// Retention and compaction store a checkpoint first, so the batches that recovery reads are whole.
// The list in memory has only epochs with batches. A single node begins an epoch only when it opens
// a partition, and saves the file then.
#include "runtime/base/failpoint.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/log/partition_impl.h"
#include "runtime/log/partition_replication.h"

int64_t partition_epochs(struct partition *p, struct epochs *out)
{
    pthread_mutex_lock(&p->lock);
    int64_t end = p->end;
    *out = epochs_below(&p->epochs, end + 1);
    if (p->config.replicated && !p->following)
        (void)epochs_begin(out, p->config.leader_epoch, end);
    pthread_mutex_unlock(&p->lock);
    return end;
}

static int store_epochs(struct partition *p, const struct epochs *es, struct err *e)
{
    struct buf text = BUF_EMPTY;

    epochs_encode(es, &text);
    int rc = file_replace(p->fs, p->config.dir, EPOCHS_FILE, buf_bytes(&text), true, e);
    buf_deinit(&text);
    if (rc != 0 || fail_switch("epochs_nosync"))
        return rc;
    rc = partition_sync_folder(p, e);
    if (rc != 0 && e != NULL)
        partition_degrade(p, PARTITION_FAILED, e);
    return rc;
}

int partition_save_epochs(struct partition *p, struct err *e)
{
    ASSERT_LOCKED(&p->sync_lock);
    struct epochs copy = {0};

    pthread_mutex_lock(&p->lock);
    bool unsaved = p->epochs_unsaved;
    if (unsaved)
        copy = epochs_below(&p->epochs, INT64_MAX);
    p->epochs_unsaved = false;
    pthread_mutex_unlock(&p->lock);
    int rc = unsaved ? store_epochs(p, &copy, e) : 0;
    epochs_deinit(&copy);
    if (rc != 0) {
        pthread_mutex_lock(&p->lock);
        p->epochs_unsaved = true;
        pthread_mutex_unlock(&p->lock);
    }
    return rc;
}

// --- leading ---

int partition_lead(struct partition *p, int32_t epoch, struct err *e)
{
    int32_t last = p->config.leader_epoch;

    ASSERT(p->config.replicated);
    if (partition_leads_in(p, epoch))
        return 0;
    // Never reuse a leader epoch: a crash may have lost batches that other replicas hold under it.
    if (epoch <= last)
        return err_set(e, LEAT_EFENCED, "leader epoch %d of %s/%d is not newer than %d", epoch,
                       p->config.topic, p->config.partition, last);
    p->config.leader_epoch = epoch; // first, because appends read the two in the opposite order
    p->following = false;
    return 0;
}

bool partition_leads_in(const struct partition *p, int32_t epoch)
{
    return !p->following && p->config.leader_epoch == epoch;
}

// --- recovery ---

static int read_epochs(struct partition *p, struct segment *s, int64_t from, struct err *e)
{
    struct walk w;

    pthread_mutex_lock(&p->lock);
    int rc = partition_load_index(p, s, e);
    struct index_entry at = index_find_offset(&s->index, from);
    pthread_mutex_unlock(&p->lock);
    if (rc != 0)
        return rc;
    walk_init(&w, s, at, s->size, false);
    while ((rc = walk_next(&w, e)) == 1) {
        if (w.h.base_offset >= from && epochs_begin(&p->epochs, w.h.leader_epoch, w.h.base_offset))
            p->epochs_unsaved = true;
    }
    walk_deinit(&w);
    return rc;
}

// Finds the epoch in the header of the batch that contains `offset`. Without such a batch, it
// leaves `epoch` alone.
static int read_epoch_at(struct partition *p, int64_t offset, int32_t *epoch, struct err *e)
{
    size_t i = p->n_segments;
    struct walk w;

    while (i > 0 && p->segments[i - 1]->base_offset > offset)
        i--;
    if (i == 0)
        return 0;
    struct segment *s = p->segments[i - 1];
    pthread_mutex_lock(&p->lock);
    int rc = partition_load_index(p, s, e);
    struct index_entry at = index_find_offset(&s->index, offset);
    pthread_mutex_unlock(&p->lock);
    if (rc != 0)
        return rc;
    walk_init(&w, s, at, s->size, false);
    while ((rc = walk_next(&w, e)) == 1 && batch_last_offset(&w.h) < offset) {
    }
    if (rc == 1)
        *epoch = w.h.leader_epoch;
    walk_deinit(&w);
    return rc == 1 ? 0 : rc;
}

// Discards the file's entries if they give the last batch that they cover a later epoch than its
// header does. Neither has a checksum, and only the later epoch could make other replicas truncate.
static int check_stored_epochs(struct partition *p, struct err *e)
{
    int64_t last = p->checkpoint.offset - 1;
    size_t n = p->epochs.n;

    while (n > 0 && p->epochs.list[n - 1].start_offset > last)
        n--;
    if (n == 0 || !p->config.replicated)
        return 0;
    int32_t stored = p->epochs.list[n - 1].epoch, found = stored;
    int rc = read_epoch_at(p, last, &found, e);
    if (found < stored) {
        trace(TRACE_WARN, "log",
              "%s/" EPOCHS_FILE " has the leader epoch %d for offset %lld, but the batch has %d; "
              "the file is rebuilt from the batches",
              p->config.dir, stored, (long long)last, found);
        p->epochs.n = 0;
        p->epochs_unsaved = true;
    }
    return rc;
}

int partition_complete_epochs(struct partition *p, struct err *e)
{
    struct epochs *es = &p->epochs;
    struct err why = {0};

    if (p->state != PARTITION_READY || fail_switch("epochs_only_from_file"))
        return 0;
    int rc = check_stored_epochs(p, &why);
    int64_t from = max_i64(es->n > 0 ? p->checkpoint.offset : 0, p->segments[0]->base_offset);
    for (; es->n > 0 && es->list[es->n - 1].start_offset >= from; es->n--)
        p->epochs_unsaved = true;
    for (size_t i = 0; rc == 0 && i < p->n_segments; i++) {
        if (p->segments[i]->end_offset > from)
            rc = read_epochs(p, p->segments[i], from, &why);
    }
    if (rc == LEAT_ECORRUPT || rc == LEAT_ETORN) {
        partition_degrade(p, PARTITION_READ_ONLY, &why);
        return 0;
    }
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}
