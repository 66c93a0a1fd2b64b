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
//
// Neither source has a checksum, so a replica also keeps a witness (checkpoint.h). The first
// sync after a change of the list stores it, before the batches count as synced. Recovery compares:
//
//   what differs from the witness                   it is                      recovery
//   the file                                        damaged                    rebuilds the file
//   the last batch below the checkpoint             damaged                    marks the copy
//   a later batch, but not the next one             damaged                    marks the copy
//   a later batch and the next one, in one epoch    right; they agree          keeps them
//   any other later batch                           damaged, or never synced   cuts the log there
//
// Release 0.2.0 would append without updating the witness, so there is one only from the feature
// level that excludes that release. Without it, the file is compared with the batches.
//
// A raised epoch would make a copy seem ahead, or equal to other records. A start therefore also
// marks a copy as damaged if its epochs decrease or exceed the term in raft.db. The witness has the
// newest 40 epochs, and a checksum of the older ones. It costs one more fdatasync on a flusher in
// each epoch in which the partition is written (control: witness_nosync).
//
// Without a witness, the file is rebuilt if it has a later epoch than the first or last batch of an
// entry, and a last batch that is raised to a term which the node has seen passes. A start does not
// read earlier batches below the checkpoint. The file gives their epochs, so a change in one of
// them does not make the copy seem ahead.
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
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

// --- the witness ---

static bool keeps_witness(const struct partition *p)
{
    return p->config.replicated && p->config.level != NULL &&
           *p->config.level >= LEVEL_OF(EPOCH_WITNESS);
}

static int remove_witness(struct partition *p, struct err *e)
{
    int rc = p->fs->truncate(p->fs, p->checkpoint_file, WITNESS_POS, e);

    return rc == 0 ? partition_sync_file(p, p->checkpoint_file, e) : rc;
}

int partition_store_witness(struct partition *p, struct err *e)
{
    ASSERT_LOCKED(&p->sync_lock);
    uint8_t sector[WITNESS_BYTES];

    if (!keeps_witness(p))
        return 0;
    pthread_mutex_lock(&p->lock);
    // Two lists that end in the same entry are equal, because one leader has begun that epoch.
    struct epoch_start last = p->epochs.n > 0 ? p->epochs.list[p->epochs.n - 1] : p->witnessed;
    bool is_stored = p->is_witnessed && last.epoch == p->witnessed.epoch &&
                     last.start_offset == p->witnessed.start_offset;
    if (!is_stored)
        epoch_witness_encode(&p->epochs, sector);
    pthread_mutex_unlock(&p->lock);
    if (is_stored)
        return 0;
    int rc = p->fs->write(p->fs, p->checkpoint_file, sector, sizeof sector, WITNESS_POS, e);
    if (rc == 0 && !fail_switch("witness_nosync"))
        rc = partition_sync_file(p, p->checkpoint_file, e);
    p->witnessed = last;
    p->is_witnessed = rc == 0;
    return partition_passing(rc) ? remove_witness(p, e) : rc; // an old one would cut these batches
}

int partition_load_witness(struct partition *p, struct err *e)
{
    uint8_t sector[WITNESS_BYTES] = {0};
    struct epoch_witness w;

    if (!p->config.replicated)
        return 0;
    int64_t n = p->fs->read(p->fs, p->checkpoint_file, sector, sizeof sector, WITNESS_POS, e);
    if (n < 0 || !epoch_witness_decode(sector, &w))
        return n < 0 ? (int)n : 0;
    if (!keeps_witness(p) || !p->checkpoint.replicated) // it has not been kept up to date
        return remove_witness(p, e);
    p->witness = heap_alloc(sizeof w);
    *p->witness = w;
    return 0;
}

// Writes the recovered epochs to the witness. That may be lost, as the first sync repeats it.
static void renew_witness(struct partition *p)
{
    uint8_t sector[WITNESS_BYTES];

    if (!keeps_witness(p) ||
        (p->witness != NULL && epoch_witness_confirms(p->witness, &p->epochs, INT64_MAX)))
        return;
    epoch_witness_encode(&p->epochs, sector);
    (void)!p->fs->write(p->fs, p->checkpoint_file, sector, sizeof sector, WITNESS_POS, NULL);
}

// Returns the epoch in the header after the walk's batch, or -1 if that is not the next batch's.
static int32_t next_epoch(struct partition *p, const struct walk *w)
{
    uint8_t header[BATCH_HEADER_BYTES];
    struct batch_header h;
    int64_t pos = w->at + (int64_t)batch_size(&w->h);
    int64_t n = p->fs->read(p->fs, w->segment->file, header, sizeof header, pos, NULL);

    return n > 0 && batch_read_header(bytes_of(header, (size_t)n), &h, NULL) == 0 &&
                   h.base_offset == batch_last_offset(&w->h) + 1
               ? h.leader_epoch
               : -1;
}

bool partition_doubts_epoch(struct partition *p, const struct walk *w, int32_t previous,
                            struct err *why)
{
    const struct epoch_witness *witness = p->witness;
    int64_t offset = w->h.base_offset;
    int32_t epoch = w->h.leader_epoch;

    if (witness == NULL || p->state != PARTITION_READY || offset < p->checkpoint.offset ||
        !epoch_witness_covers(witness, offset) || epoch == epoch_witness_at(witness, offset))
        return false;
    if (epoch == previous && epoch != epoch_witness_at(witness, offset - 1))
        return false; // the previous batch was kept because of this one
    int32_t next = next_epoch(p, w);
    bool is_next_witnessed =
        next >= 0 && next == epoch_witness_at(witness, batch_last_offset(&w->h) + 1);
    if (next == epoch && !is_next_witnessed)
        return false;
    err_set(why, LEAT_ECORRUPT, "%s at position %lld: no batch of leader epoch %d was synced there",
            w->segment->path, (long long)w->at, epoch);
    if (is_next_witnessed)
        partition_degrade(p, PARTITION_READ_ONLY, why);
    return !is_next_witnessed;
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

// Returns 1 if the file gives the first or the last batch of an epoch a later epoch than its header
// does. Either may be wrong, but only the later epoch could make other replicas truncate.
static int exceeds_batches(struct partition *p, struct err *e)
{
    const struct epochs *es = &p->epochs;

    for (size_t i = 0; i < es->n; i++) {
        int64_t next = i + 1 < es->n ? es->list[i + 1].start_offset : INT64_MAX;
        int64_t first = max_i64(es->list[i].start_offset, p->segments[0]->base_offset);
        int64_t last = min_i64(next, p->checkpoint.offset) - 1;
        int32_t stored = es->list[i].epoch, at_first = stored, at_last = stored;

        if (first > last)
            continue;
        int rc = read_epoch_at(p, first, &at_first, e);
        if (rc == 0)
            rc = read_epoch_at(p, last, &at_last, e);
        if (rc != 0 || at_first < stored || at_last < stored)
            return rc != 0 ? rc : 1;
    }
    return 0;
}

// Fails if the last batch below the checkpoint has a raised epoch. The file is right about it, but
// a replica that copies the batch would take the epoch from its header.
static int check_last_saved_batch(struct partition *p, struct err *e)
{
    int64_t last = p->checkpoint.offset - 1;
    int32_t stored = epoch_witness_at(p->witness, last), found = stored;
    int rc = stored >= 0 ? read_epoch_at(p, last, &found, e) : 0;

    if (rc != 0 || found <= stored)
        return rc;
    return err_set(e, LEAT_ECORRUPT, "%s: the batch at offset %lld has the leader epoch %d, not %d",
                   p->config.dir, (long long)last, found, stored);
}

// Discards the file's entries if the witness contradicts them, or without it the batches.
static int check_stored_epochs(struct partition *p, struct err *e)
{
    int64_t end = p->checkpoint.offset;
    bool has_witness = p->witness != NULL && epoch_witness_covers(p->witness, end - 1);

    if (p->epochs.n == 0 || !p->config.replicated)
        return 0;
    if (has_witness && epoch_witness_confirms(p->witness, &p->epochs, end))
        return check_last_saved_batch(p, e);
    int rc = has_witness ? 1 : exceeds_batches(p, e);
    if (rc != 1)
        return rc;
    warn_server(
        CODE("file-rebuilt"), "log",
        "%s/" EPOCHS_FILE
        " differs from the leader epochs that were synced; the file is rebuilt from the batches",
        p->config.dir);
    p->epochs.n = 0;
    p->epochs_unsaved = true;
    return 0;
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
    if (rc == 0)
        renew_witness(p);
    if (rc == LEAT_ECORRUPT || rc == LEAT_ETORN) {
        partition_degrade(p, PARTITION_READ_ONLY, &why);
        return 0;
    }
    return rc == 0 ? 0 : err_set(e, rc, "%s", why.text);
}
