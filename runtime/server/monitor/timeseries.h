// SPDX-License-Identifier: Apache-2.0
//
// In-memory time series for charts: a sample every 5 s for 15 minutes, and the mean of each minute
// for 24 hours. A series takes 6.5 KB. A missing sample is NaN. Nothing here reads a clock: time is
// the number of a 5 s slot, and each series is two ring buffers indexed by those numbers.
#ifndef LEAT_SERVER_MONITOR_TIMESERIES_H
#define LEAT_SERVER_MONITOR_TIMESERIES_H

#include "runtime/base/hashmap.h"

enum {
    TIMESERIES_EVERY_MS = 5000,
    TIMESERIES_PER_MINUTE = 12,
    TIMESERIES_FINE = 180,
    TIMESERIES_COARSE = 1440,
    // The number of the server's first 5 s interval. Lower numbers cover the day before startup.
    TIMESERIES_FIRST_SLOT = TIMESERIES_COARSE * TIMESERIES_PER_MINUTE,
    // Limit TIMESERIES_SERIES_MAX (Operation, count): Jobs, groups or topics of each kind in
    // `/v1/history`. A job takes 26 KB of memory there, and a group or topic 6.5 KB.
    TIMESERIES_SERIES_MAX = 1000,
};

enum timeseries_kind {
    TIMESERIES_IN,
    TIMESERIES_OUT,
    TIMESERIES_LAG,
    TIMESERIES_STEP,
    TIMESERIES_GROUP_LAG,
    TIMESERIES_TOPIC_IN,
    TIMESERIES_DISK_FREE,
    TIMESERIES_KINDS
};

struct series {
    int64_t slot;  // the number of the 5 s interval of the newest sample
    int64_t total; // for a rate: the counter's value at the newest sample
    float fine[TIMESERIES_FINE], coarse[TIMESERIES_COARSE];
};

struct timeseries {
    int64_t slot;                            // the number of the current 5 s interval
    struct hashmap series[TIMESERIES_KINDS]; // by the name of the job, group or topic
};

void timeseries_init(struct timeseries *h);
void timeseries_deinit(struct timeseries *h);
// Advances to the 5 s interval `slot`, and drops the series that have had no sample for 15 minutes.
void timeseries_advance(struct timeseries *h, int64_t slot);

// timeseries_add records a value for the current 5 s interval. timeseries_add_rate records a
// counter's rate over the last `ms`. A counter starts at 0, and may be reset to 0.
void timeseries_add(struct timeseries *h, enum timeseries_kind kind, const char *name,
                    double value);
void timeseries_add_rate(struct timeseries *h, enum timeseries_kind kind, const char *name,
                         int64_t total, int64_t ms);
// Adds a sample from before the server's start. `share` is its weight in the mean of its minute.
void timeseries_backfill(struct timeseries *h, enum timeseries_kind kind, const char *name,
                         int64_t slot, double value, double share);

// These return an earlier sample. `back` counts 5 s intervals (fine) or minutes (coarse).
double timeseries_fine(const struct timeseries *h, const struct series *s, int back);
double timeseries_coarse(const struct timeseries *h, const struct series *s, int back);

// Returns whether the series' minimum per minute has risen in each of the last five minutes.
bool timeseries_grows(const struct timeseries *h, enum timeseries_kind kind, const char *name);
// Returns the bytes per second by which free disk space shrinks; 0 without ten minutes of samples.
double timeseries_disk_loss(const struct timeseries *h);

#endif
