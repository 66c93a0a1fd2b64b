// SPDX-License-Identifier: Apache-2.0
//
// All that one job reads, as one source. Each kind of source that the job's plan uses is a link of
// a chain: it answers for its own names and passes the others on, in the end to the topics.
#ifndef LEAT_CONNECT_SOURCES_H
#define LEAT_CONNECT_SOURCES_H

#include "runtime/base/clock.h"
#include "runtime/engine/source.h"
#include "runtime/plan/plan.h"

struct source_link {
    struct source source;
    struct source *next; // answers for the names that are not this link's
    void (*destroy)(struct source_link *link);
};

// What the sources get from whoever runs the job.
struct sources_host {
    struct clock *clock;
    const char *job_file;      // the path of the job's database; a source keeps its files beside it
    void (*wake)(void *waker); // makes the job look at its inputs; any thread may call it
    void *waker;
};

// A kind of source: makes its link for a plan, or returns NULL when the plan has no use for it.
typedef struct source_link *source_kind(const struct plan *p, const struct sources_host *host);

// The source to hand to the job. It is `topics` itself when the job reads nothing else.
struct source *sources_new(const struct plan *p, struct source *topics,
                           const struct sources_host *host);
// Frees the links before `topics`.
void sources_free(struct source *first, struct source *topics);

#endif
