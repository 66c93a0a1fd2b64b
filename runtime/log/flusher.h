// SPDX-License-Identifier: Apache-2.0
//
// Group commit. Dirty partitions are synced side by side, on a bounded number of threads, and the
// watchers hear of each as soon as it is done. While a partition's sync runs, its next one
// collects.
#ifndef LEAT_LOG_FLUSHER_H
#define LEAT_LOG_FLUSHER_H

#include "runtime/base/err.h"
#include "runtime/base/histogram.h"
#include "runtime/base/list.h"

struct flusher;
struct partition;

struct flusher *flusher_new(void);
// Nothing is synced before the start.
void flusher_start(struct flusher *f);
// Returns when nothing is dirty any more. What is marked later waits for another start.
void flusher_stop(struct flusher *f);
void flusher_free(struct flusher *f);

// The number of a partition that is being opened, for partition_set.h.
unsigned flusher_next_number(struct flusher *f);
// Sets how many partitions may be dirty before the flusher counts as crowded. A dirty file cannot
// be closed without a sync, so there must be fewer of them than files may be open.
void flusher_limit(struct flusher *f, int dirty_max);
bool flusher_is_crowded(const struct flusher *f);

// flusher_mark queues the partition for a sync. flusher_forget takes it out of the queue, and
// waits if it is being synced. Any thread may call them.
void flusher_mark(struct flusher *f, struct partition *p);
void flusher_forget(struct flusher *f, struct partition *p);
// Notes that the partition has unsynced bytes, and will be marked later. Returns false if it must
// be marked now: at most half as many partitions are deferred as may be dirty.
bool flusher_defer(struct flusher *f, struct partition *p);
bool flusher_is_deferred(struct flusher *f, const struct partition *p);

// Counts a sync of records, on whichever thread it was done.
void flusher_count_sync(struct flusher *f, int64_t ns, bool failed);
// How long the syncs took, and how many of them failed.
struct histogram_counts flusher_syncs(const struct flusher *f, int64_t *failed);

// `moved` is called on any thread, when the positions or the state of `p` may have changed, or when
// it is no longer busy; NULL stands for all partitions. It must not block: send a message, signal a
// condition. Watch and unwatch from any thread; after unwatch returns, moved is not called any
// more.
struct flush_watch {
    struct link link;
    void (*moved)(struct flush_watch *w, const struct partition *p);
};
void flusher_watch(struct flusher *f, struct flush_watch *w);
void flusher_unwatch(struct flusher *f, struct flush_watch *w);
// Call the watchers on this thread: flusher_tell for one partition, flusher_moved for all.
void flusher_tell(struct flusher *f, const struct partition *p);
void flusher_moved(struct flusher *f);

#endif
