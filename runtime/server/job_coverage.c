// SPDX-License-Identifier: Apache-2.0
//
// The state that a founder has brought counts as unreplicated until some node reports a complete
// snapshot in its log, so that a missing report never makes the cluster look safe.
#include "runtime/server/job_coverage.h"

#include "runtime/broker/describe_topics_groups.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/cluster/cluster.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/record/json_get.h"
#include "runtime/server/deploy/code_vetting.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/failover/job_state_topic.h"
#include "runtime/server/peers.h"

#define UNFIT "the deployed code does not load on the leader: see its log"

enum { REPORT_AGE_MS_MAX = 5000, TOPICS_PER_PAGE = 32 };

struct node_report {
    int32_t number;
    struct address peer;
    bool is_current;     // whether it is this node, or has reported lately
    struct value shards; // the array of another node's last report, however old
    // Whether it is fitter than the leader for some shard, and whether it is less fit for some.
    bool runs_more, runs_less;
};

// One node's copy of a shard.
struct shard_copy {
    bool exists, has_snapshot, holds_seed, is_stopped;
    const char *obstacle; // the reason why the node could not run the shard as the leader, or NULL
    bool is_unfit;        // whether the deployed code does not load there
    const char *lack;     // an address or secret that the code needs and the node lacks, or NULL
};

// How well a node would run a shard as the leader, in ascending order.
enum fitness { CANNOT_START, STARTS_BUT_LACKS, RUNS };

static enum fitness fitness_of(const struct shard_copy *copy)
{
    if (!copy->exists || copy->obstacle != NULL) {
        return CANNOT_START;
    }
    return copy->lack != NULL ? STARTS_BUT_LACKS : RUNS;
}

struct known_shard {
    const char *job, *instance;
    int index;
    bool is_seeded;
};

struct reconciliation {
    struct server *server;
    struct arena *arena;
    struct job_coverage *out;
    struct cluster_status cluster;
    struct node_report nodes[CLUSTER_NODES_MAX];
    bool holds_seed;     // whether this node has state that is not replicated
    int32_t leaving;     // the node whose removal is checked, or 0
    const char *refusal; // the reason why it must stay, or NULL
};

static void keep_report(void *arg, const struct peer_report *report)
{
    struct reconciliation *r = arg;
    struct value root;

    for (struct node_report *n = r->nodes; n < r->nodes + r->cluster.state.n_nodes; n++) {
        if (strcmp(n->peer.text, report->address) == 0 && report->status.n > 0 &&
            value_decode(FORMAT_JSON, arena_copy(r->arena, report->status), r->arena, &root,
                         NULL) == 0) {
            n->shards = json_get(&root, "shards", r->arena);
            n->is_current = value_is_array(&n->shards) && report->age_ms < REPORT_AGE_MS_MAX;
        }
    }
}

static struct shard_copy own_copy(struct reconciliation *r, const struct known_shard *shard)
{
    struct replicated_shard *found = failover_find(r->server, shard->job, shard->index);
    struct replica_status is;

    if (found == NULL) {
        return (struct shard_copy){0};
    }
    replica_status(found->replica, &is);
    if (found->is_unfit) {
        return (struct shard_copy){true, is.has_snapshot, is.holds_seed, true, UNFIT, true, NULL};
    }
    // A leader has all of the log, so waiting for more of it is in vain.
    bool is_stopped = is.role == REPLICA_STOPPED || is.is_ahead_of_log;
    bool is_held_up = is_stopped || is.reason == REPLICA_WAITS_FOR_SEED;
    return (struct shard_copy){true,
                               is.has_snapshot,
                               is.holds_seed,
                               is_stopped,
                               is_held_up ? arena_strdup(r->arena, is.message) : NULL,
                               false,
                               code_vetting_lack(found, r->arena)};
}

static struct shard_copy reported_copy(struct arena *a, const struct node_report *n,
                                       const char *instance)
{
    struct value_iter it;
    struct value entry;
    struct bytes name;

    if (!value_is_array(&n->shards)) {
        return (struct shard_copy){0};
    }
    value_iter_init(&it, &n->shards, a);
    while (value_iter_next(&it, &name, &entry, NULL) == 1) {
        if (strcmp(json_get_text(&entry, "instance", "", a), instance) != 0) {
            continue;
        }
        bool is_unfit = json_get_flag(&entry, "is_unfit", a);
        struct value copy = json_get(&entry, "copy", a);
        bool is_stopped =
            json_get_flag(&entry, "is_ahead_of_log", a) ||
            strcmp(json_get_text(&copy, "role", "", a), replica_role_name(REPLICA_STOPPED)) == 0;
        bool is_held_up = is_stopped || strcmp(json_get_text(&copy, "reason", "", a),
                                               replica_reason_name(REPLICA_WAITS_FOR_SEED)) == 0;

        return (struct shard_copy){true,
                                   json_get_flag(&entry, "has_snapshot", a),
                                   json_get_flag(&entry, "holds_seed", a),
                                   is_stopped,
                                   is_held_up ? json_get_text(&copy, "why", "", a)
                                   : is_unfit ? UNFIT
                                              : NULL,
                                   is_unfit,
                                   json_get_text(&entry, "lacks", NULL, a)};
    }
    return (struct shard_copy){0};
}

static void note_blocked(struct reconciliation *r, const char *job, const char *why)
{
    struct blocked_job *last = r->out->blocked;

    if (last == NULL || strcmp(last->job, job) != 0) {
        r->out->blocked = arena_alloc(r->arena, sizeof *last);
        *r->out->blocked = (struct blocked_job){last, job, why};
    }
}

static const char *explain_missing_file(struct reconciliation *r, const char *job)
{
    return arena_printf(r->arena,
                        "the leader, node %d, has no file for this job that loads. Add the file "
                        "there, or choose another leader with `leat nodes lead`. If the job is "
                        "retired, run `leat topics delete " JOB_STATE_TOPIC_PREFIX "%s`",
                        r->cluster.role.leader, job);
}

// Notes that the shard's first snapshot is not in its log. `holder` is NULL if it is unknown.
static void note_unreplicated(struct reconciliation *r, const struct known_shard *shard,
                              const struct node_report *holder)
{
    r->out->risk =
        holder != NULL
            ? arena_printf(r->arena,
                           "only node %d has the state of job %s, until it has led for long enough "
                           "to replicate it",
                           holder->number, shard->instance)
            : arena_printf(r->arena,
                           "the state of job %s is not known to be replicated, and no node reports "
                           "having it: see `leat status`",
                           shard->instance);
    if (holder == NULL || holder->number == r->leaving) {
        r->refusal = r->out->risk;
    }
    if (holder != NULL && holder->number == r->cluster.role.node) {
        r->holds_seed = true;
    } else if (holder != NULL && holder->is_current &&
               cluster_state_is_in_sync(&r->cluster.state, holder->number)) {
        r->out->better_leader = holder->number;
    }
}

// Notes what the node's copy means for the risk and, if the node leads, for the job.
static void note_copy(struct reconciliation *r, const char *job, int32_t node,
                      const struct shard_copy *copy)
{
    if (copy->is_unfit) {
        r->out->risk = arena_printf(r->arena,
                                    "node %d cannot load the deployed code of job %s, and cannot "
                                    "run it as the leader: see its log",
                                    node, job);
    } else if (copy->lack != NULL) {
        r->out->risk = arena_printf(r->arena, "node %d cannot run job %s as the leader: %s", node,
                                    job, copy->lack);
    }
    if (node != r->cluster.role.leader) {
        return;
    }
    if (fitness_of(copy) == CANNOT_START) {
        note_blocked(r, job, copy->exists ? copy->obstacle : explain_missing_file(r, job));
    }
    r->out->has_stopped_copy |= copy->is_stopped;
    r->out->lacking = copy->lack != NULL ? job : r->out->lacking;
}

static void check_shard(struct reconciliation *r, const struct known_shard *shard)
{
    const struct node_report *holder = NULL, *without_file = NULL;
    bool has_snapshot = false, is_awaited = shard->is_seeded;
    enum fitness fitness[CLUSTER_NODES_MAX] = {0}, of_leader = RUNS;

    for (const struct node_report *n = r->nodes; n < r->nodes + r->cluster.state.n_nodes; n++) {
        struct shard_copy copy = n->number == r->cluster.role.node
                                     ? own_copy(r, shard)
                                     : reported_copy(r->arena, n, shard->instance);

        holder = copy.holds_seed ? n : holder;
        if (!n->is_current) {
            continue;
        }
        has_snapshot = has_snapshot || copy.has_snapshot;
        is_awaited = is_awaited || copy.obstacle != NULL;
        without_file = copy.exists ? without_file : n;
        fitness[n - r->nodes] = fitness_of(&copy);
        of_leader = n->number == r->cluster.role.leader ? fitness_of(&copy) : of_leader;
        note_copy(r, shard->job, n->number, &copy);
    }
    for (int32_t i = 0; i < r->cluster.state.n_nodes; i++) {
        r->nodes[i].runs_more |= fitness[i] > of_leader;
        r->nodes[i].runs_less |= fitness[i] < of_leader;
    }
    if (!has_snapshot && (is_awaited || holder != NULL)) {
        note_unreplicated(r, shard, holder);
    } else if (without_file != NULL && r->out->risk == NULL) {
        r->out->risk = arena_printf(
            r->arena, "node %d has no file for job %s that loads, and cannot run it as the leader",
            without_file->number, shard->job);
    }
}

static void check_topic(struct reconciliation *r, const struct broker_topic *topic)
{
    struct known_shard shard = {.job = topic->name + strlen(JOB_STATE_TOPIC_PREFIX),
                                .is_seeded = job_state_topic_is_seeded(topic->id)};
    const struct replicated_shard *own = failover_find(r->server, shard.job, 0);
    bool is_retired = own != NULL && failover_deployed(own)->is_retired;
    int n = topic->internal && !is_retired ? topic->n_partitions : 0;

    for (; shard.index < n; shard.index++) {
        shard.instance =
            n > 1 ? arena_printf(r->arena, "%s/%dof%d", shard.job, shard.index, n) : shard.job;
        check_shard(r, &shard);
    }
}

static void check_topics(struct reconciliation *r)
{
    struct bytes after = BYTES_LIT(JOB_STATE_TOPIC_PREFIX);

    for (size_t n = TOPICS_PER_PAGE; n == TOPICS_PER_PAGE;) {
        struct broker_topic *page;

        n = describe_topics_page(server_home(r->server)->broker, after, n, r->arena, &page);
        for (size_t i = 0; i < n; i++) {
            after = bytes_str(page[i].name);
            if (!bytes_starts(after, BYTES_LIT(JOB_STATE_TOPIC_PREFIX))) {
                return;
            }
            check_topic(r, &page[i]);
        }
    }
}

static void list_successors(struct reconciliation *r)
{
    for (const struct node_report *n = r->nodes; n < r->nodes + r->cluster.state.n_nodes; n++) {
        if (n->runs_more && !n->runs_less &&
            cluster_state_is_in_sync(&r->cluster.state, n->number)) {
            r->out->successors[r->out->n_successors++] = n->number;
        }
    }
}

// Fills `out`, and returns the reason why the node `leaving` must stay, or NULL.
static const char *reconcile(struct server *s, int32_t leaving, struct arena *a,
                             struct job_coverage *out)
{
    struct reconciliation *r = arena_zalloc(a, sizeof *r);

    *out = (struct job_coverage){0};
    r->server = s;
    r->arena = a;
    r->out = out;
    r->leaving = leaving;
    cluster_status(server_home(s)->cluster, &r->cluster);
    for (int32_t i = 0; i < r->cluster.state.n_nodes; i++) {
        const struct node_record *node = &r->cluster.state.nodes[i];

        r->nodes[i] = (struct node_report){.number = node->id.number,
                                           .peer = address_text(node->peer.host, node->peer.port),
                                           .is_current = node->id.number == r->cluster.role.node,
                                           .shards = VALUE_OF_MISSING};
    }
    server_peers_visit(s, keep_report, r);
    check_topics(r);
    if (r->holds_seed) { // two holders would otherwise pass the leadership back and forth
        out->better_leader = 0;
    } else {
        list_successors(r);
    }
    return r->refusal;
}

void job_coverage_take(struct server *s, struct arena *a, struct job_coverage *out)
{
    (void)reconcile(s, 0, a, out);
}

int job_coverage_limit(const struct job_coverage *c, int tolerated)
{
    return c->risk != NULL && tolerated > 0 ? 0 : tolerated;
}

int job_coverage_check_removal(struct server *s, int32_t node, struct err *e)
{
    struct job_coverage coverage;
    struct arena arena = {0};
    const char *refusal = reconcile(s, node, &arena, &coverage);
    int rc = refusal != NULL
                 ? err_set(e, LEAT_EEXISTS, "node %d cannot be removed yet: %s", node, refusal)
                 : 0;

    arena_deinit(&arena);
    return rc;
}

int job_coverage_check_job(struct server *s, const char *job, struct err *e)
{
    struct job_coverage coverage;
    struct arena arena = {0};
    int rc = 0;

    job_coverage_take(s, &arena, &coverage);
    for (const struct blocked_job *b = coverage.blocked; b != NULL && rc == 0; b = b->next) {
        if (job == NULL) {
            rc = err_set(e, LEAT_EAGAIN,
                         "this path may be a query of a job that the leader cannot run: see `leat "
                         "status`");
        } else if (strcmp(b->job, job) == 0) {
            rc = err_set(e, LEAT_EAGAIN, "job %s does not run: %s", job, b->why);
        }
    }
    arena_deinit(&arena);
    return rc;
}
