// SPDX-License-Identifier: Apache-2.0
//
// A log of how far a job has read and published, for read-your-writes across jobs. No I/O, and any
// thread may use it. Each entry describes a commit:
//
//   offsets     the next offset of each input partition
//   covers      for each source, a time: all that the topic had by then has been read
//   published   the time at which all outputs up to this commit were found durable in their topics
//
// A write has passed a job at the `published` time of the first entry that includes it. The next
// job includes it once it covers that time. Times stand in for the offsets of the outputs, which an
// external cluster does not report and a restart forgets. They are monotonic nanoseconds.
//
// The log stays empty until somebody asks, so other jobs pay nothing. An old position gets the
// oldest entry, which is conservative.
#ifndef LEAT_ENGINE_PROGRESS_JOB_PROGRESS_H
#define LEAT_ENGINE_PROGRESS_JOB_PROGRESS_H

#include <stdint.h>

enum { PROGRESS_ENTRIES_MAX = 1024, PROGRESS_BYTES_MAX = 1 << 20 };
// The partition of a column that holds a source's `covers`, and of a goal that is a time.
enum { PROGRESS_BY_TIME = -1 };

struct job_progress;

// Names one number of each entry: a partition's next offset, or a source's `covers`.
struct progress_column {
    const char *topic;
    int32_t partition;
};

// A goal is reached by an entry whose number in the column is above `value`.
struct progress_goal {
    struct progress_column column;
    int64_t value; // the offset of a record, or a time
};

// `wake` must make the job turn soon. It is called by the threads that ask.
struct job_progress *job_progress_new(void (*wake)(void *arg), void *arg);
void job_progress_free(struct job_progress *p); // accepts NULL

// Tests whether the job has committed the goal. With `published_ns`, the outputs must be published
// too, and it gets the time of that. Otherwise the job is asked to get there.
bool job_progress_reached(struct job_progress *p, const struct progress_goal *goal,
                          int64_t *published_ns);
// Tells a paced job that somebody waits for its next commit, and for all those within `ms`.
// Accepts NULL.
void job_progress_hurry(struct job_progress *p, int64_t ms);

// --- for the job's thread ---

// Tests whether somebody has waited since the last call.
bool job_progress_take_hurry(struct job_progress *p);
// Tests whether anybody has asked yet, and gives the latest time that is to be covered.
bool job_progress_is_wanted(struct job_progress *p, int64_t *time_ns);
// Empties the log, and sets its columns. The topics' names must outlive `p`.
void job_progress_reset(struct job_progress *p, const struct progress_column *columns, int n);
// Adds an entry with a number for each column. Its outputs have outbox ids up to `last_row`.
void job_progress_add(struct job_progress *p, const int64_t *numbers, int64_t last_row);
// Notes that the outbox rows up to `row` are published. Returns whether that completes an entry.
bool job_progress_publish(struct job_progress *p, int64_t row, int64_t now_ns);

#endif
