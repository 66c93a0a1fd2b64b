// SPDX-License-Identifier: Apache-2.0
//
// Compares the jobs' offsets with the partitions' ends when a single server starts. An older copy
// of the topics that comes with its own `partition-ends` looks intact, and only the jobs' databases
// show that it has lost records. New records get their offsets, so the server begins a leader epoch
// above the jobs', by which a job detects the truncation whenever it runs next (KIP-320).
#ifndef LEAT_BROKER_STORAGE_JOBS_PAST_END_H
#define LEAT_BROKER_STORAGE_JOBS_PAST_END_H

struct broker;

// Warns of each job that is past a partition's end, and raises the epoch if necessary. Call it
// before anything else opens a partition. It opens only those whose noted end is below an offset.
void jobs_past_end_check(struct broker *b);

#endif
