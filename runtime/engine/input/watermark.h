// SPDX-License-Identifier: Apache-2.0
//
// Event-time progress of one source. Decisions only: no clock, no I/O. Essay in watermark.c.
#ifndef LEAT_ENGINE_INPUT_WATERMARK_H
#define LEAT_ENGINE_INPUT_WATERMARK_H

#include <stdbool.h>
#include <stdint.h>

#define WATERMARK_NONE INT64_MIN
#define DRAINED_NOT INT64_MAX

struct watermark_part {
    int64_t w;             // nothing before it is expected; WATERMARK_NONE before the first record
    int64_t newest;        // event time of the newest record
    int64_t read_at;       // the wall clock when the newest record was read
    int64_t drained_since; // wall clock since which nothing was left to read, or DRAINED_NOT
    int64_t ceiling; // records move `w` no further; only a follower has one (shadow_job_version.h)
    bool idle;       // drained for so long that it holds nobody back
    bool held;       // an undecided transaction keeps records from being read
    bool waits;      // there was something to read when it was looked at last
    bool spoke;      // a record was read since the last look
};

struct watermark {
    int64_t disorder_ms;
    int64_t idle_ms; // -1: never idle
    int64_t w;       // the watermark of the source as a whole
    int64_t lets;    // watermark_lets is at least this; only a follower sets it
    struct watermark_part *parts;
    int n;
    int64_t woke_at; // wall clock when a quiet source spoke again; silences count from there
    int64_t wakes;   // the new woke_at if the source wakes in this step, else WATERMARK_NONE
};

// A source without partitions yet.
struct watermark watermark_new(int64_t disorder_ms, int64_t idle_ms);
// A partition that nothing is known of.
struct watermark_part watermark_part_new(int64_t w);

// A record with event time t was processed on partition i, in a step at wall clock `now`. True when
// the source's watermark moved.
bool watermark_record(struct watermark *m, int i, int64_t t, int64_t now);
// The clock reads `now`; drained[i]: partition i has nothing left to read. Notes since when, moves
// nothing.
void watermark_look(struct watermark *m, const bool *drained, int64_t now);
// Whether all partitions have been drained for idle_ms, not counting what has just arrived.
bool watermark_quiet(const struct watermark *m, int64_t now);
// Whether any partition has something to read.
bool watermark_waits(const struct watermark *m);
// Since when partition i is silent; DRAINED_NOT when it is not, or when that is not known.
int64_t watermark_silent_since(const struct watermark *m, int i);
// All that watermark_clock needs to know of a partition's silence, as a digit.
char watermark_silence(const struct watermark *m, int i, int64_t now);
// Whether a partition turns idle or ceases to be, or the source wakes. If not, the digits tell
// watermark_clock nothing new.
bool watermark_turns(const struct watermark *m, int64_t now);
// Makes partition i as silent as the digit says. '0' leaves it idle if it is.
void watermark_impose(struct watermark *m, int i, char silence);
// A step begins, and its clock, which was looked at, reads `now`: partitions turn idle, the clock
// moves the source's watermark. `wakes`: a quiet time is over. True when it moved.
bool watermark_clock(struct watermark *m, int64_t now, bool wakes);
// What watermark_clock would make of the source's watermark, without doing it.
int64_t watermark_at(const struct watermark *m, int64_t now);
// Whether a partition turns idle at `now` that has held the source's watermark back from where the
// records of other partitions would have it.
bool watermark_released(const struct watermark *m, int64_t now);
// Returns the watermark that the source would have if it were idle.
int64_t watermark_by_clock(const struct watermark *m, int64_t now);
// When the clock moved the source's watermark to where it stands; WATERMARK_NONE: records did.
// The result is never after `now`.
int64_t watermark_clock_at(const struct watermark *m, int64_t now);
// Whether the source never had a record and is idle: then it has no time.
bool watermark_silent(const struct watermark *m, int64_t now);
// How far the source lets others go that it meets in one operator.
int64_t watermark_lets(const struct watermark *m, int64_t now);
// The next instant at which the clock changes something of its own: a partition turns idle.
// INT64_MAX for never.
int64_t watermark_next(const struct watermark *m, int64_t now);
// The next instant at which the clock brings the source, or what it lets go, to the event time
// `due`, if nothing comes. INT64_MAX for never.
int64_t watermark_reaches(const struct watermark *m, int64_t now, int64_t due);
// Lowers all times that lie after `clock`, as if the newest record had that time.
void watermark_set_back(struct watermark *m, int64_t clock);
// Works out the source's watermark after those of its partitions were loaded.
void watermark_loaded(struct watermark *m);

#endif
