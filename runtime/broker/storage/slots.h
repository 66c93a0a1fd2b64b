// SPDX-License-Identifier: Apache-2.0
//
// Where open partitions live. A partition is opened (and recovered) when somebody first wants it;
// until then it costs nothing, so a server with many topics starts as fast as one with few. A slot
// is counted: as long as anybody holds it, the partition stays open, even when its topic is deleted
// meanwhile (`deleted` says so).
#ifndef LEAT_BROKER_STORAGE_SLOTS_H
#define LEAT_BROKER_STORAGE_SLOTS_H

#include <stdatomic.h>

#include "runtime/base/clock_jump.h"
#include "runtime/base/thread_pool.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/log/flusher.h"
#include "runtime/log/partition.h"

struct slot {
    struct partition *partition;
    struct slots *slots;
    struct link link; // in slots.open or slots.in_transit
    struct thread_pool_task closing;
    _Atomic int refs; // the holders, plus one for the topic until it is deleted
    _Atomic bool deleted;
    _Atomic int64_t quiet_until_ms; // a failed read is not logged again before this time
    struct uuid topic_id;
    struct nudge changed; // the partition's link to the slot_watch (replicated_slots.h)
    _Atomic bool watched; // the slot_watch is told of changes
    void *watcher_data;   // NULL at first; only the slot_watch uses it
};

struct slots {
    struct metadata *metadata;
    struct fs *fs;
    struct clock *clock;
    struct flusher *flusher;
    struct disk_space *storage;
    const char *data_dir;
    bool durable;
    bool replicated; // the node belongs to a cluster (replicated_slots.h)
    struct {
        int32_t epoch; // the epoch under which the node leads, or the highest one that has ended
        bool leads;
        pthread_rwlock_t watch_lock;
        struct slot_watch *watch; // under watch_lock; may be NULL
        char *damaged_dir;
    } replica;                 // `epoch` and `leads` are under `lock`
    struct flush_watch *watch; // is told when an opening or a closing has ended; may be NULL
    struct nudge *keeper;      // is told when there may be something to compact; may be NULL
    struct thread_pool crew;   // opens and closes partitions for those who cannot wait
    // Guards the lists, and keeps topics from being changed. Nobody holds it over a disk's work.
    pthread_mutex_t lock;
    pthread_cond_t settled;
    struct link open, in_transit;
    int n_open;
    struct {
        struct uuid topic;
        int32_t partition;
        struct err why; // the code is 0 while no partition is known to be unopened
    } unopened;         // the last opening that failed
    struct {
        bool has_changed;
        bool were_lost; // records may be lost: the file was not valid, or a job is past an end
        int64_t due_ms;
    } ends; // the state of partition_ends.h, under `lock`
    struct clock_jump jump;
    bool has_retained;             // retention has made its first pass
    struct retention_holds *holds; // lets retention wait for jobs; may be NULL
};

void slots_init(struct slots *s);
// Closes every partition. Nobody may hold a slot any more.
void slots_deinit(struct slots *s);

// Any thread; may block (recovery). LEAT_ENOTFOUND: no such topic or partition.
int slot_get(struct slots *s, struct bytes topic, int32_t partition, struct slot **out,
             struct err *e) LEAT_CHECKED;
int slot_get_by_id(struct slots *s, struct uuid topic, int32_t partition, struct slot **out,
                   struct err *e) LEAT_CHECKED;
// Like slot_get, but they never wait. A closed partition is opened on another thread, and they
// return LEAT_EBUSY until that has ended. One call hears of a failure; the next one tries anew.
int slot_try_get(struct slots *s, struct bytes topic, int32_t partition, struct slot **out,
                 struct err *e) LEAT_CHECKED;
int slot_try_get_by_id(struct slots *s, struct uuid topic, int32_t partition, struct slot **out,
                       struct err *e) LEAT_CHECKED;
void slot_unref(struct slot *s);
// Passes the topic's changed settings to its open partitions. The caller holds the lock.
void slots_configure(struct slots *s, struct topic *t);
// The topic was just deleted: its slots close when the last holder lets go. From then on a sweep
// may free `t`.
void slots_topic_deleted(struct slots *s, struct topic *t);
// Removes the files of deleted topics that nobody holds any more. Waits for the disk.
void slots_sweep(struct slots *s);
// Applies retention and forgets producers that have been silent for too long. Any thread; ends
// early when `stop` is set. Returns how many partitions it looked at.
int slots_retain(struct slots *s, int64_t producer_expire_ms, const atomic_bool *stop);
// Calls partition_retain_below, and logs a failure. Returns the bytes freed.
int64_t slots_retain_below(struct slots *s, struct partition *p, int64_t limit);
// Returns by how much the clock has jumped ahead, if data is kept in spite of that; or 0. Sets
// the time for which it is still kept.
int64_t slots_doubted_jump(struct slots *s, int64_t *left_ms);
// How many partitions failed to open when that was last tried, and the reason for one of them.
int slots_unopened(struct slots *s, struct err *why);

// The path of the partition's folder, which the caller frees.
char *slot_dir(const struct slots *s, struct uuid topic, int32_t partition);
// Creates the directories of an open partition again if they were removed. Waits for the disk.
int slot_restore_dir(struct slot *slot, struct err *e) LEAT_CHECKED;
// Whether the partition was ever opened, even if its files are lost now. Asks the disk.
bool slot_has_files(struct slots *s, struct uuid topic, int32_t partition);
// Returns whether the partition exists and is not open.
bool slot_is_closed(struct slots *s, struct bytes topic, int32_t partition);
// Returns whether the partition has no directory yet, so that all its offsets are 0.
// If so, it sets *leader_epoch. It waits for the disk.
bool slot_is_unused(struct slots *s, struct uuid topic, int32_t partition, int32_t *leader_epoch);
// Closes the partition unless it is held, has been appended to, or is damaged, which the status
// shows only while it is open. Waits for the disk.
void slot_close_unused(struct slots *s, struct uuid topic, int32_t partition);

#endif
