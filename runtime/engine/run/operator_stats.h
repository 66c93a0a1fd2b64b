// SPDX-License-Identifier: Apache-2.0
//
// Per-operator statistics of a running job: record counts and sampled time. See operator_stats.c.
#ifndef LEAT_ENGINE_RUN_OPERATOR_STATS_H
#define LEAT_ENGINE_RUN_OPERATOR_STATS_H

#include "runtime/engine/operator.h"

struct meter {
    int64_t records; // records received; for a source, records emitted
    int64_t passed;  // records emitted, through any port
    int64_t skipped; // records that :match has no case for
    int64_t failed;  // record failures in this operator
    int64_t ns;      // estimated time in this operator, excluding downstream operators
};

// Selects the calls that are timed. When zeroed, the next call is timed.
struct sampler {
    int64_t untimed; // calls left until the next sample; negative during a timed call
    int64_t gap;     // the number of untimed calls before this sample
    int64_t began_ns;
};

// The kinds of operator calls other than processing a record.
enum meter_work { METER_ROW, METER_CLOSE, METER_SETTLE, METER_FLUSH, METER_WORKS };

typedef int (*process_cb)(struct operator *o, struct event *ev, int input, struct err *e);

struct meters {
    struct meter *step;    // each node's statistics in the current step
    struct sampler *works; // the samplers, indexed by node * METER_WORKS + enum meter_work
    struct sampler records;
    int64_t inner_ns; // time spent in operators that the current one called
    int64_t own_ns;   // time that the timed record has spent in all operators
    int64_t read_ns;  // the cost of reading the clock
};

// Returns how many calls to leave untimed next, given the last `gap` and the last sample's `ns`.
int64_t sampler_gap(int64_t gap, int64_t ns);

void operator_stats_open(struct run *r);
void operator_stats_close(struct run *r);
// Routes the events between operators through the callback `through`. NULL restores direct calls.
void operator_stats_divert(struct run *r, process_cb through);
// These start and stop timing one record. `node` is the node that emitted it.
void operator_stats_record_begin(struct run *r);
void operator_stats_record_end(struct run *r, int node);
// These start and stop timing an operator's work other than records, such as a flush.
struct sampler *operator_stats_work_begin(struct operator *o, enum meter_work work);
void operator_stats_work_end(struct operator *o, struct sampler *s);
// Ends a step. Its statistics are added to `totals`, by node, or discarded if that is NULL.
void operator_stats_end_step(struct run *r, struct meter *totals);

#endif
