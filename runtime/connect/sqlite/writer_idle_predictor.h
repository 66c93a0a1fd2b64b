// SPDX-License-Identifier: Apache-2.0
//
// Predicts from an application's commit intervals when it is least likely to write to its database.
// See writer_idle_predictor.c.
#ifndef LEAT_CONNECT_SQLITE_WRITER_IDLE_PREDICTOR_H
#define LEAT_CONNECT_SQLITE_WRITER_IDLE_PREDICTOR_H

#include <stdint.h>

enum { OUTBOX_GAPS = 32 };

struct idle_predictor {
    int32_t gaps[OUTBOX_GAPS]; // ring buffer of intervals between commits, in ms
    int n, at;
    int64_t last_ms; // monotonic time of the newest commit; 0: none seen
    uint32_t count;  // the file's change counter at last_ms
};

// Records a commit. `count` is the file's change counter, which counts all commits ever made.
void idle_predictor_commit(struct idle_predictor *r, int64_t at_ms, uint32_t count);
// Returns whether the next commit is far enough away to lock the file for `need_ms`.
bool idle_predictor_is_good(const struct idle_predictor *r, int64_t now_ms, int64_t need_ms);
// Returns whether a commit is unlikely within `need_ms`; for applications that write irregularly.
bool idle_predictor_is_fair(const struct idle_predictor *r, int64_t now_ms, int64_t need_ms);

#endif
