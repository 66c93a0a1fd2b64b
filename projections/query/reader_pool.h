// SPDX-License-Identifier: Apache-2.0
//
// A pool of read-only connections to one job database, for the HTTP threads. A thread borrows a
// connection exclusively; a few idle ones are kept open.
#ifndef LEAT_PROJECTIONS_QUERY_READER_POOL_H
#define LEAT_PROJECTIONS_QUERY_READER_POOL_H

#include <pthread.h>

#include "runtime/engine/query.h"

enum { READER_POOL_IDLE_MAX = 12, READER_POOL_AGE_MAX = 6 };

struct reader_pool {
    const struct plan *plan; // the job's plan; NULL: each reader loads the stored plan
    const char *db;          // the path of the database
    pthread_mutex_t lock;
    struct query_reader *idle[READER_POOL_IDLE_MAX];
    int n_idle;
    _Atomic int n_open; // the idle and the borrowed readers
    int64_t age;        // calls of reader_pool_age since a reader was released
};

// `plan` and `db` are owned by the caller and must outlive the pool.
void reader_pool_init(struct reader_pool *rs, const struct plan *plan, const char *db);
// Closes the readers, and checkpoints the database if they were its last connections.
void reader_pool_deinit(struct reader_pool *rs);
// Borrows a new reader, even if one is idle.
int reader_pool_open(struct reader_pool *rs, struct query_reader **out, struct err *e) LEAT_CHECKED;
struct query_reader *reader_pool_borrow(struct reader_pool *rs, struct err *e);
void reader_pool_release(struct reader_pool *rs, struct query_reader *r);
// Frees all but one empty reader, at the READER_POOL_AGE_MAX-th call since the pool was used.
void reader_pool_age(struct reader_pool *rs);

#endif
