// SPDX-License-Identifier: Apache-2.0
//
// Where a driven job can die. Stands between the job and its store and publisher, counts the
// moments at which a crash would leave something different behind, and refuses everything from the
// n-th on: whoever drives the job then throws it away and opens it again on what is committed.
#ifndef LEAT_TESTKIT_CRASH_POINTS_H
#define LEAT_TESTKIT_CRASH_POINTS_H

#include "runtime/engine/publisher.h"
#include "runtime/engine/store.h"

struct crash_points {
    int64_t at;     // the point to die at, from 1; 0: none
    int64_t passed; // points so far
    bool dead;
    bool committed;  // the job died right after a commit
    char where[160]; // where the job died, in words
    // Steps that were committed, and how many records each took.
    int64_t *steps;
    size_t n_steps, cap_steps;
    int64_t records; // the records of all committed steps
    int (*verify)(struct store *s, struct err *e); // checks each commit; may be NULL
    struct err unsound;                            // the first error of `verify`
    // The store and the publisher are given copies of their tables of functions, with some entries
    // replaced. Such an entry finds this struct from the table that it was called through.
    struct store_ops store_ops;
    struct publisher_ops publisher_ops;
    const struct store_ops *store_was;
    const struct publisher_ops *publisher_was;
};

void crash_points_deinit(struct crash_points *c);
// Puts crash points into the store, until crash_points_leave. A store that is opened again needs
// this call again.
void crash_points_store(struct crash_points *c, struct store *s);
void crash_points_leave(struct crash_points *c, struct store *s);
// Calls `verify` on the store, unless it has already failed.
void crash_points_verify(struct crash_points *c, struct store *s);
void crash_points_publisher(struct crash_points *c, struct publisher *p);
// A point of the caller's own. Returns whether the job is dead, since now or earlier.
bool crash_points_pass(struct crash_points *c, const char *where);
// The process is up again; it will not die a second time unless `at` is set again.
void crash_points_revive(struct crash_points *c);

#endif
