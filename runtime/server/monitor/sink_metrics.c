// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/sink_metrics.h"

void sink_metrics_put(struct prometheus *s, const char *job, const struct sink_status *sink)
{
    prometheus_labels(s, job, sink->name);
    prometheus_put(s, "leat_sink_up", sink->state == SINK_RUNNING);
    prometheus_put(s, "leat_sink_paused", sink->state == SINK_PAUSED);
    prometheus_put(s, "leat_sink_queued_records", sink->queued + sink->pending);
    prometheus_put(s, "leat_sink_queued_bytes", sink->bytes);
    prometheus_put(s, "leat_sink_parked_records", sink->parked);
    prometheus_put(s, "leat_sink_requests_in_flight", sink->in_flight);
    prometheus_put(s, "leat_sink_delivered_records_total", sink->delivered);
    prometheus_put(s, "leat_sink_failures_total", sink->failures);
    if (sink->oldest_at != 0)
        prometheus_ms(s, "leat_sink_oldest_timestamp_seconds", sink->oldest_at);
    if (sink->last_error_at != 0)
        prometheus_ms(s, "leat_sink_last_error_timestamp_seconds", sink->last_error_at);
    const struct mirror_status *m = &sink->mirrors;
    if (m->count > 0)
        prometheus_put(s, "leat_sink_mirrors_not_compared", m->not_compared);
    if (m->compared_at != 0 || m->drift[0] != 0)
        prometheus_put(s, "leat_sink_drifted_rows", m->missing + m->extra + m->changed);
    if (m->compared_at != 0)
        prometheus_ms(s, "leat_sink_compared_timestamp_seconds", m->compared_at);
}
