// SPDX-License-Identifier: Apache-2.0
//
// A lazy checkpoint of the partitions' durable ends, like Kafka's recovery-point-offset-checkpoint.
// It is stored outside their directories, so a single server can tell a directory that is missing
// or outdated from one that was never used. In a cluster, the other nodes' copies show that.
//
// The file `partition-ends` is text: the line "format 1", a line "TOPIC_ID PARTITION END" for each
// partition that has had records, and the line "crc N" with the CRC-32C of all before it. Each end
// is a lower bound, so an older version of the file is valid too.
//
// Without the file, any partition may have lost records, whose offsets new records then get. So the
// server begins a new leader epoch, by which jobs and consumers detect the truncation (KIP-320).
#ifndef LEAT_BROKER_STORAGE_PARTITION_ENDS_H
#define LEAT_BROKER_STORAGE_PARTITION_ENDS_H

#include "runtime/broker/storage/slots.h"

struct partition_end {
    struct uuid topic;
    int32_t partition;
    int64_t end;
};

struct partition_ends {
    struct partition_end *items; // the caller frees them
    size_t n, cap;
};

// Reads the file. A missing file has no entries, and a damaged one is LEAT_ECORRUPT.
int partition_ends_read(struct fs *fs, const char *data_dir, struct partition_ends *out,
                        struct err *e) LEAT_CHECKED;
void partition_ends_sort(struct partition_ends *all);
// Returns a partition's end among sorted entries, or 0 if it has none.
int64_t partition_ends_find(const struct partition_ends *all, struct uuid topic, int32_t partition);
// Sets topic_partition.durable_end from the file, before any partition is opened. Raises the leader
// epoch if the file is missing or damaged.
void partition_ends_load(struct slots *s);
// Takes the end of an open partition. The caller holds the lock.
void partition_ends_note(struct slots *s, const struct slot *slot);
// Replaces the file if an end has changed: at once if `is_final` or if a partition has got its
// first records, and otherwise every ten seconds. It waits for the disk, on one thread at a time.
void partition_ends_save(struct slots *s, bool is_final);

#endif
