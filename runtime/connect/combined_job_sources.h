// SPDX-License-Identifier: Apache-2.0
//
// Combines all inputs of a job into one source, as a chain of responsibility. Each source kind that
// the plan uses is a link: it serves its own input names and forwards the others, finally to the
// topics.
#ifndef LEAT_CONNECT_COMBINED_JOB_SOURCES_H
#define LEAT_CONNECT_COMBINED_JOB_SOURCES_H

#include "runtime/base/clock.h"
#include "runtime/engine/source.h"
#include "runtime/plan/plan.h"

struct source_link {
    struct source source;
    struct source *next; // the source to which requests for other inputs are forwarded
    void (*destroy)(struct source_link *link);
};

struct sources_host {
    struct clock *clock;
    const char *job_file;      // path of the job database; sources keep their files beside it
    void (*wake)(void *waker); // makes the job poll its inputs; thread-safe
    void *waker;
    bool is_new;      // this version of the job has not processed a record from PostgreSQL yet
    int carried_from; // the version whose state this one is being built from with `carry`, or 0
    // Lowers *offset to the lowest at which a version of the job, running or kept, would continue
    // to read a spooled table. Thread-safe. NULL: that is unknown.
    int (*oldest_reader)(const char *job_file, struct uuid topic_id, int64_t *offset,
                         struct err *e);
    bool is_build;      // the version does not run yet, so it cleans up no SQLite outbox
    bool follows_spool; // it reads the spool that the running version fills, and changes nothing
    // Returns the offset from which a version that is being built still needs an input, or
    // INT64_MAX. Call it after reading the job's own offset (jobs/deploy/rebuild/oldest_reader.h).
    // Thread-safe. NULL: nothing is built beside this version.
    int64_t (*build_offset)(const char *data_dir, const struct plan *p, struct uuid topic_id);
    const char *data_dir;
};

// Creates the source for one kind of input, or returns NULL if the job has no such input.
typedef struct source_link *source_kind(const struct plan *p, const struct sources_host *host);

// Returns the source for the job, which is `topics` itself if the job reads only topics.
struct source *sources_new(const struct plan *p, struct source *topics,
                           const struct sources_host *host);
// Frees the chain that sources_new built, except for its last element, `topics`.
void sources_free(struct source *first, struct source *topics);

#endif
