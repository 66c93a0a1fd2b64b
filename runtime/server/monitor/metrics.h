// SPDX-License-Identifier: Apache-2.0
//
// Collects the values of the metrics in metric_table.c.
#ifndef LEAT_SERVER_MONITOR_METRICS_H
#define LEAT_SERVER_MONITOR_METRICS_H

#include "runtime/http/caller.h"
#include "runtime/server/monitor/prometheus.h"
#include "runtime/server/server.h"

// Limit METRICS_NAMES_MAX (Operation, count): Topics, or consumer groups, with series of their own
// in `/metrics`. With more, all their series are omitted unless `metrics.topics` is `"all"`.
enum { METRICS_NAMES_MAX = 1000 };

// Appends the body of /metrics. With `older`, it includes the metrics that have been superseded.
// A user gets only the series of the jobs, topics and groups that it may describe.
void metrics_write(struct server *s, const struct http_caller *caller, bool older,
                   struct buf *text);
void metrics_of_broker(struct prometheus *s, struct broker *b, bool all_topics);

#endif
