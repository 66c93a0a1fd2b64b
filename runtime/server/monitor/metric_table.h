// SPDX-License-Identifier: Apache-2.0
//
// The table of all Prometheus metrics, from which /metrics and docs/reference/metrics.md are
// generated. A released metric never changes its name, type, labels or meaning.
#ifndef LEAT_SERVER_MONITOR_METRIC_TABLE_H
#define LEAT_SERVER_MONITOR_METRIC_TABLE_H

#include <stddef.h>

enum { METRIC_LABELS_MAX = 2 };

struct metric {
    const char *name, *type;
    const char *labels[METRIC_LABELS_MAX];
    const char *help;
    const char *newer; // the metric that supersedes this one, or NULL
    bool optional;     // the metric is not even declared while it has no samples
};

enum metric_scope { METRICS_ALWAYS, METRICS_OF_BROKER, METRICS_OF_EXTERNAL };

struct metric_section {
    const char *title; // the section's heading; NULL marks the end of metric_sections
    enum metric_scope scope;
    const struct metric *metrics;
    size_t n;
};

extern const struct metric_section metric_sections[];

#endif
