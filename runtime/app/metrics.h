// SPDX-License-Identifier: Apache-2.0
//
// Counters and gauges as Prometheus text (exposition format 0.0.4).
#ifndef LEAT_APP_METRICS_H
#define LEAT_APP_METRICS_H

#include "runtime/app/hosted_job.h"

// Appends the metric leat_<name>, which has one sample.
void metrics_put(struct buf *out, const char *name, const char *type, const char *help,
                 int64_t value);
// Appends the metrics of the process and of its jobs.
void metrics_write(struct hosted_job **jobs, size_t n, struct buf *text);

#endif
