// SPDX-License-Identifier: Apache-2.0
//
// Makes the default retention wait for the unread input of deployed jobs, down to a floor of free
// disk space, and warns before any retention deletes such input. retention_step.h decides.
//
// Nothing is stored. Each pass reads the jobs' committed offsets from their files, and a partition
// with the default retention deletes nothing for its age outside of a pass. While the offsets are
// unknown, every record counts as unread. In a cluster only the leader applies retention.
#ifndef LEAT_BROKER_STORAGE_RETENTION_HOLDS_H
#define LEAT_BROKER_STORAGE_RETENTION_HOLDS_H

#include <pthread.h>

#include "runtime/broker/storage/compaction_reader_positions.h"
#include "runtime/broker/storage/retention_step.h"

struct slot;

// The most urgent finding of a pass about one job.
struct retention_note {
    const char *job; // "" if the jobs' offsets are unknown
    const char *text;
    bool is_urgent;  // records will be deleted unless someone intervenes
    bool is_lasting; // the pass before had a note too, so the job is not just catching up
    enum retention_verdict verdict;
    int64_t left; // as in struct retention_decision
};

struct retention_notes {
    struct arena arena;
    struct retention_note *list;
    size_t n, cap;
};

// A job of the server, with one of the topics that it reads from the start, if any.
struct holding_job {
    const char *name; // NULL for a file that does not load, which may be any job
    const char *topic;
};

// A partition whose oldest segment is overdue.
struct retention_overdue {
    struct uuid topic;
    int32_t partition;
    int64_t age_ms;
};

struct retention_holds {
    struct broker *broker;
    // The state of the current pass.
    struct positions positions;
    const struct holding_job *jobs; // a copy of `deployed`
    size_t n_jobs;
    struct position *readers; // those of one partition
    size_t cap_readers;
    struct position unknown; // the reader that stands for all jobs while their offsets are unknown
    struct err why_unknown;
    struct retention_space space;
    struct retention_notes found;
    struct retention_overdue *overdue;
    size_t n_overdue, cap_overdue;
    pthread_mutex_t lock; // guards the fields below
    struct retention_notes notes;
    struct arena names;
    const struct holding_job *deployed; // in `names`
    size_t n_deployed;
};

void retention_holds_init(struct retention_holds *h, struct broker *b);
void retention_holds_deinit(struct retention_holds *h);

// --- a pass, on the maintenance thread ---

void retention_holds_begin(struct retention_holds *h);
// Returns the offset up to which the default retention may delete the partition's old records.
int64_t retention_holds_limit(struct retention_holds *h, struct slot *slot);
// Notes the jobs that the partition's retention concerns. Returns when to look at it again.
int64_t retention_holds_review(struct retention_holds *h, struct slot *slot);
// Deletes overdue segments, oldest first, while the disk is below the floor. Publishes the notes.
void retention_holds_end(struct retention_holds *h);

// --- for any thread ---

// Sets the jobs that retention waits for. Until then, and while one has no name, it waits for every
// job that has files. In a cluster it also waits for each job that has a state log.
void broker_set_deployed_jobs(struct broker *b, const struct holding_job *jobs, size_t n);
// Copies the lasting notes of the last pass.
const struct retention_note *broker_retention_notes(struct broker *b, struct arena *a, size_t *n);

#endif
