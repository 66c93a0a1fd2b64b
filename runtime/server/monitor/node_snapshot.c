// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/node_snapshot.h"

#include <stdlib.h>

#include "runtime/base/number.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/prometheus.h"

enum { CLOCK_AGE_MS_MAX = 5000 }; // a clock that has not been read for longer is not reported

static void find_skew(struct node_snapshot *n)
{
    const struct cluster_status *s = &n->cluster;
    const struct raft_members *members = &s->raft.members;
    const struct node_clock *own = clock_comparison_find(&s->clocks, s->role.node);

    memset(&n->skew, 0, sizeof n->skew);
    for (int i = 0; own != NULL && i < members->n && !n->skew.is_certain; i++) {
        const struct node_clock *other = clock_comparison_find(&s->clocks, members->at[i].node);

        if (other == NULL || own->read_ms - other->read_ms > CLOCK_AGE_MS_MAX)
            continue;
        int64_t skew_ms = clock_comparison_skew(&s->clocks, members, other->node);
        int64_t ms = skew_ms != 0 ? skew_ms : other->lead_ms - own->lead_ms;
        if (llabs(ms) > CLOCK_SKEW_MS_MAX) {
            n->skew.node = other->node;
            n->skew.ms = ms;
            n->skew.is_certain = skew_ms != 0;
        }
    }
}

void node_snapshot_take(struct node_snapshot *out, struct cluster *c, struct broker *b)
{
    cluster_status(c, &out->cluster);
    replica_thread_status(cluster_replicas(c), &out->replica);
    find_skew(out);
    out->stall.code = 0;
    if (!metadata_log_is_stalled(b, &out->stall) && out->cluster.raft.is_failing)
        err_set(&out->stall, LEAT_EIO, "raft.db cannot be written; the log shows the reason");
}

int node_count_in_sync(const struct cluster_status *s)
{
    int n = 0;

    for (int32_t i = 0; i < s->state.n_nodes; i++)
        n += cluster_state_is_in_sync(&s->state, s->state.nodes[i].id.number);
    return n;
}

static bool leads(const struct node_snapshot *n)
{
    return n->cluster.role.kind != BROKER_FOLLOWING;
}

void node_snapshot_write(const struct node_snapshot *n, struct buf *json)
{
    const struct cluster_status *s = &n->cluster;

    json_put_open(json, "nodes", '{');
    json_put_int(json, "node", s->role.node);
    json_put_text(json, "role", leads(n) ? "leader" : "follower");
    json_put_count(json, "leader", node_has_leader(s) ? s->role.leader : -1);
    json_put_int(json, "epoch", s->role.epoch);
    json_put_int(json, "count", s->state.n_nodes);
    json_put_int(json, "in_sync", node_count_in_sync(s));
    json_put_count(json, "tolerated_failures",
                   job_coverage_limit(&n->jobs, node_tolerated_failures(s)));
    json_put_time(json, "recovered",
                  s->state.recovered_ms != 0 ? s->state.recovered_ms : INT64_MIN);
    json_put_close(json, '}');
}

void node_snapshot_metrics(const struct node_snapshot *n, struct prometheus *s)
{
    const struct cluster_status *c = &n->cluster;
    char node[NUMBER_TEXT_SIZE];

    prometheus_labels(s, "leader", NULL);
    prometheus_put(s, "leat_node_role", leads(n));
    prometheus_labels(s, "follower", NULL);
    prometheus_put(s, "leat_node_role", !leads(n));
    prometheus_put(s, "leat_node_epoch", c->role.epoch);
    prometheus_put(s, "leat_node_in_sync",
                   node_has_leader(c) && cluster_state_is_in_sync(&c->state, c->role.node));
    prometheus_put(s, "leat_node_tolerated_failures",
                   job_coverage_limit(&n->jobs, node_tolerated_failures(c)));
    prometheus_put(s, "leat_node_set_changes_total", c->state.n_set_changes);
    prometheus_put(s, "leat_node_elections_total", c->state.n_elections);
    prometheus_put(s, "leat_node_cut_records_total", n->replica.n_cut_records);
    prometheus_put(s, "leat_node_resets_total", n->replica.n_resets);
    prometheus_put(s, "leat_node_recovered", c->state.recovered_ms != 0);
    prometheus_histogram(s, "leat_node_ack_wait_seconds", n->replica.ack_wait);
    for (int32_t i = 0; i < n->replica.n_followers; i++) {
        number_format_int(n->replica.followers[i].node, node);
        prometheus_labels(s, node, NULL);
        prometheus_put(s, "leat_node_behind_bytes", n->replica.behind_bytes[i]);
        prometheus_ms(s, "leat_node_behind_seconds", n->replica.followers[i].behind_ms);
    }
    prometheus_labels(s, NULL, NULL);
}
