// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/monitor/problem_detection.h"

#include <stdlib.h>

#include "runtime/client/http_get.h"
#include "runtime/base/array.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/broker/storage/retention_holds.h"
#include "runtime/jobs/hosted_job.h"
#include "runtime/plan/plan_commit_delay.h"
#include "runtime/record/json_put.h"
#include "runtime/server/monitor/node_snapshot.h"

enum {
    MINUTE_MS = 60 * 1000,
    WAITING_MS = MINUTE_MS,
    FAILOVER_MS = 5 * 1000, // longer than an election, and than a node needs to rejoin the set
    OVER_BUDGET_MS = 10 * 1000,
    OUTBOX_MS = 10 * 1000,
    UNCONFIRMED_MS = 10 * 1000,
    STANDBY_LAG_MS = MINUTE_MS,
    LATE_MS = 60 * MINUTE_MS,
    BLOCKED_KEYS_MIN = 10,
    DISK_MS = 24 * 60 * MINUTE_MS,
};

struct search {
    const struct server_snapshot *snapshot;
    struct problems found;
    const char *job, *group; // the job or group being checked; both are NULL for the server
    int shard;               // the shard being checked; -1 in a job without shards
    struct buf text;
    int of_groups[PROBLEM_KINDS];
};

// --- wording ---

static const char *take_text(struct search *s)
{
    const char *copy = arena_strdup(&s->found.arena, buf_cstr(&s->text));

    buf_clear(&s->text);
    return copy;
}

// Formats a leat command for users to paste. The argument is untrusted, so it is shell-quoted.
static const char *command(struct search *s, const char *words, const char *argument)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./";
    const char *quote = argument[0] != 0 && argument[strspn(argument, plain)] == 0 ? "" : "'";

    buf_printf(&s->text, "leat %s %s%s", words, argument[0] == '-' ? "-- " : "", quote);
    for (const char *c = argument; *c != 0; c++)
        buf_append_bytes(&s->text, *c == '\'' ? BYTES_LIT("'\\''") : bytes_of(c, 1));
    buf_append_str(&s->text, quote);
    return take_text(s);
}

static void show_at(struct search *s, struct problem *p, const char *place, const char *joint,
                    const char *name)
{
    buf_printf(&s->text, "/console/%s%s", place, joint);
    http_escape(bytes_str(name), &s->text);
    p->place = place;
    p->page = take_text(s);
}

// Adds a problem about the current job, group or server. The pointer is valid until the next call.
LEAT_PRINTF(3, 4)
static struct problem *add(struct search *s, enum problem_kind kind, const char *fmt, ...)
{
    struct problem p = {.kind = kind, .subject = "server", .since = s->snapshot->now};
    struct arena *a = &s->found.arena;
    va_list ap;

    va_start(ap, fmt);
    buf_vprintf(&s->text, fmt, ap);
    va_end(ap);
    diagnostic_count(diagnostic_kind_named(problem_codes[kind]));
    p.sentence = take_text(s);
    p.next = command(s, "docs", problem_codes[kind]);
    if (s->job != NULL) {
        p.job = arena_strdup(a, s->job);
        p.subject = arena_printf(a, "job %s", s->job);
        if (s->shard >= 0)
            p.subject = arena_printf(a, "job %s shard %d", s->job, s->shard);
        show_at(s, &p, "jobs", "/", s->job);
    } else if (s->group != NULL) {
        p.group = arena_strdup(a, s->group);
        p.subject = arena_printf(a, "group %s", s->group);
        p.next = command(s, "groups show", s->group);
        show_at(s, &p, "groups", "/", s->group);
    }
    ARRAY_PUSH(s->found.list, s->found.n, s->found.cap, p);
    return &s->found.list[s->found.n - 1];
}

static const char *count(struct search *s, int64_t n, const char *thing)
{
    return arena_printf(&s->found.arena, "%lld %s%s", (long long)n, thing, n == 1 ? "" : "s");
}

static const char *shard_option(struct search *s)
{
    return s->shard >= 0 ? arena_printf(&s->found.arena, " --shard %d", s->shard) : "";
}

// Marks the last problem as an outage, if the service depends on this process.
static void mark_outage_if_active(struct search *s, const char *line)
{
    if (server_snapshot_is_active(s->snapshot))
        s->found.list[s->found.n - 1].outage = line;
}

// Marks the last problem as an outage of the current job. `why` may be empty.
static void mark_job_outage(struct search *s, const char *what, const char *why)
{
    s->found.list[s->found.n - 1].outage =
        arena_printf(&s->found.arena, "job %s %s%s%s", s->job, what, why[0] != 0 ? ": " : "", why);
}

// --- the server ---

static void find_in_partitions(struct search *s)
{
    const struct server_snapshot *f = s->snapshot;
    struct problem *p = NULL;

    if (f->storage.stopped > 0)
        p = add(s, PROBLEM_PARTITION_DAMAGED, "%s cannot be written to: %s",
                count(s, f->storage.stopped, "partition"),
                f->storage.full ? "the server's log shows the reason" : f->storage.why.text);
    else if (f->scrub.damaged_files > 0)
        p = add(s, PROBLEM_PARTITION_DAMAGED, "Damage was found in %s: %s",
                count(s, f->scrub.damaged_files, "file"), f->scrub.why);
    if (p != NULL) {
        if (f->node == NULL) // a node gets its partitions from the others, as the runbook says
            p->next = command(s, "verify", f->data_dir);
        if (f->storage.stopped > 0)
            mark_outage_if_active(s, "a partition accepts no records; see `leat status`");
        show_at(s, p, "topics", "", "");
    }
    if (f->storage.suspect != NULL)
        add(s, PROBLEM_PARTITION_DAMAGED, "%s", f->storage.suspect)->subject = "meta.db";
    if (f->storage.unopened > 0) {
        p = add(s, PROBLEM_PARTITION_UNOPENED, "%s cannot be opened: %s",
                count(s, f->storage.unopened, "partition"), f->storage.unopened_why.text);
        show_at(s, p, "topics", "", "");
    }
}

static bool expires_soon(const struct search *s, int64_t expires_ms)
{
    return expires_ms - s->snapshot->now < TLS_EXPIRY_WARN_DAYS * INT64_C(24) * 60 * MINUTE_MS;
}

static void find_in_authorities(struct search *s, const struct tls_status *c)
{
    size_t first = s->found.n;
    char when[DATETIME_TEXT_SIZE];

    if (c->clients == NULL || !expires_soon(s, c->authority_expires_ms))
        return;
    datetime_format(c->authority_expires_ms, when);
    add(s, PROBLEM_CERTIFICATE_EXPIRING, "The clients' authority \"%s\" in %s %s on %.19sZ",
        c->authority, c->clients,
        c->authority_expires_ms < s->snapshot->now ? "expired" : "expires", when);
    for (size_t i = first; i < s->found.n; i++)
        s->found.list[i].subject = arena_printf(&s->found.arena, "certificate %s", c->clients);
}

static void find_in_certificate(struct search *s, const struct tls_status *c)
{
    size_t first = s->found.n;
    char when[DATETIME_TEXT_SIZE];

    datetime_format(c->expires_ms, when);
    if (c->expires_ms < s->snapshot->now)
        add(s, PROBLEM_CERTIFICATE_EXPIRING,
            "The certificate %s expired on %.19sZ, and clients refuse it", c->cert, when);
    else if (expires_soon(s, c->expires_ms))
        add(s, PROBLEM_CERTIFICATE_EXPIRING, "The certificate %s expires on %.19sZ", c->cert, when);
    if (c->reload_error[0] != 0)
        add(s, PROBLEM_CERTIFICATE_REJECTED, "The previous certificate stays in use: %s",
            c->reload_error);
    else if (c->uncovered_host[0] != 0)
        add(s, PROBLEM_CERTIFICATE_REJECTED,
            "The certificate %s is not valid for %s, the host that clients are told to use",
            c->cert, c->uncovered_host);
    if (c->key_is_public)
        add(s, PROBLEM_KEY_READABLE, "Every user of this machine may read the key %s", c->key);
    for (size_t i = first; i < s->found.n; i++)
        s->found.list[i].subject = arena_printf(&s->found.arena, "certificate %s", c->cert);
    find_in_authorities(s, c);
}

static void find_in_clocks(struct search *s, const struct node_snapshot *n)
{
    char amount[32];

    if (n->skew.node == 0)
        return;
    duration_format((llabs(n->skew.ms) + 500) / 1000 * 1000, amount);
    const char *direction = n->skew.ms > 0 ? "ahead of" : "behind";
    if (n->skew.is_certain)
        add(s, PROBLEM_CLOCK_SKEW,
            "The clock of node %d is %s %s the other nodes', so it does not lead", n->skew.node,
            amount, direction);
    else
        add(s, PROBLEM_CLOCK_SKEW,
            "The clock of node %d is %s %s that of node %d, and no majority shows which is right",
            n->skew.node, amount, direction, n->cluster.role.node);
}

static void find_in_own_clock(struct search *s)
{
    const struct server_snapshot *f = s->snapshot;
    int64_t skew_ms = f->health.clock_skew_ms;
    const char *direction = skew_ms > 0 ? "ahead of" : "behind";
    char amount[32], held[CLOCK_DOUBT_TEXT_SIZE];

    if (f->clock.ahead_ms > 0 && f->clock.held != 0 &&
        (f->node == NULL || f->node->skew.node == 0)) {
        clock_doubt_describe(&f->clock, held);
        add(s, PROBLEM_CLOCK_SKEW, "%s", held);
    }
    if (skew_ms == 0)
        return;
    duration_format((llabs(skew_ms) + 500) / 1000 * 1000, amount);
    if (f->health.is_clock_wrong)
        add(s, PROBLEM_CLOCK_SKEW,
            "The clock of the process at %s is %s %s the other processes', so it leaves its jobs "
            "to them",
            f->address, amount, direction);
    else
        add(s, PROBLEM_CLOCK_SKEW,
            "The clock of the process at %s is %s %s another's, and no majority shows which is "
            "right",
            f->address, amount, direction);
}

// Returns the number of another node that reports that it leads and serves, or 0.
static int32_t serving_leader(const struct server_snapshot *f)
{
    for (const struct peer_snapshot *peer = f->peers; peer != NULL; peer = peer->next)
        if (peer->serves && peer->leads)
            return peer->node;
    return 0;
}

// Reports logs of Raft that have diverged. The node that has no leader is the one that is left out.
// Returns whether that replaces the other problems of the nodes. It never hides an outage.
static bool find_in_logs(struct search *s, const struct cluster_status *c)
{
    int32_t other = raft_view_diverged(&c->raft);
    bool is_left_out = c->role.leader == 0;
    int32_t outsider = is_left_out ? c->role.node : other;

    if (other == 0)
        return false;
    struct problem *p =
        add(s, is_left_out ? PROBLEM_NO_LEADER : PROBLEM_UNDER_REPLICATED,
            "Node %d has committed data that node %d lacks, and the reverse. If an old data "
            "directory was put back on another node, stop all nodes and run `leat nodes recover` "
            "on node %d. Otherwise, or to discard that data, empty the data directory of node %d",
            outsider, is_left_out ? other : c->role.leader, outsider, outsider);
    if (is_left_out)
        p->outage = "no job runs without a leader and a majority; see `leat status`";
    return is_left_out || node_tolerated_failures(c) >= 0;
}

static void find_in_nodes(struct search *s, const struct node_snapshot *n)
{
    const struct cluster_status *c = &n->cluster;
    // A follower's view of the set does not show whether its leader serves. Its state does.
    int tolerated = s->snapshot->state == NODE_CUT_OFF ? -1 : node_tolerated_failures(c);
    int n_in_sync = node_count_in_sync(c);

    if (n->stall.code != 0) {
        add(s, PROBLEM_NODE_STALLED, "Node %d cannot store metadata: %s", c->role.node,
            n->stall.text);
        mark_outage_if_active(s, "the leader cannot store metadata; see `leat status`");
    }
    find_in_clocks(s, n);
    if (find_in_logs(s, c))
        return;
    int32_t leader = n->stall.code != 0 || n->lacks_lease ? serving_leader(s->snapshot) : 0;
    if (tolerated < 0 && leader != 0) { // only this node is out of service
        add(s, PROBLEM_NO_LEADER, "Node %d cannot follow node %d, which leads the others",
            c->role.node, leader)
            ->next = "leat nodes status";
    } else if (tolerated < 0) {
        struct problem *p =
            n->replica.awaited != 0
                ? add(s, PROBLEM_NO_LEADER,
                      "Node %d cannot lead until it has compared its records with those of node "
                      "%d: start that node, with an empty directory if its disk is lost",
                      c->role.node, n->replica.awaited)
                : add(s, PROBLEM_NO_LEADER,
                      "Node %d has no leader with a majority of the nodes in sync", c->role.node);
        p->next = "leat nodes status";
        p->outage = "no job runs without a leader and a majority; see `leat nodes status`";
    } else if (tolerated > 0 && n->jobs.risk != NULL) // the job's name is not for every caller
        add(s, PROBLEM_UNDER_REPLICATED,
            "One failure could stop a job, because a node lacks its state or its file")
            ->next = "leat nodes status";
    else if (tolerated == 0 || n_in_sync < c->state.n_nodes)
        add(s, PROBLEM_UNDER_REPLICATED, "%d of %s in sync: %s", n_in_sync,
            count(s, c->state.n_nodes, "node"),
            tolerated == 0 ? "one more failure stops all writes"
                           : arena_printf(&s->found.arena, "%d more may fail", tolerated))
            ->next = "leat nodes status";
}

// The other processes show this problem too, so its sentence names the one that has it.
static void find_in_disk(struct search *s)
{
    const struct server_snapshot *f = s->snapshot;

    if (f->disk_fault == NULL)
        return;
    if (f->node != NULL)
        add(s, PROBLEM_DISK_FAILING,
            "Node %d leads only while no healthy node can take over, because %s",
            f->node->cluster.role.node, f->disk_fault);
    else if (f->address != NULL)
        add(s, PROBLEM_DISK_FAILING,
            "The process at %s keeps its jobs only while no healthy one can take over, because %s",
            f->address, f->disk_fault);
    else
        add(s, PROBLEM_DISK_FAILING, "Records and jobs have to wait, because %s", f->disk_fault);
    mark_outage_if_active(s, "the disk hangs or fails; see `leat status`");
}

static void find_in_server(struct search *s)
{
    const struct server_snapshot *f = s->snapshot;
    char lasts[32];

    find_in_partitions(s);
    find_in_disk(s);
    if (f->memory.resident > f->memory.budget)
        add(s, PROBLEM_OVER_BUDGET, "%s", memory_budget_describe(&f->memory, &s->found.arena));
    find_in_own_clock(s);
    if (f->node != NULL)
        find_in_nodes(s, f->node);
    if (f->other_version != NULL)
        add(s, PROBLEM_MIXED_VERSIONS, "%s", f->other_version);
    if (f->health.error[0] != 0)
        add(s, PROBLEM_CLUSTER_UNREACHABLE, "Jobs are waiting for the Kafka cluster: %s",
            f->health.error)
            ->outage = "jobs are waiting for the Kafka cluster; see `leat status`";
    if (f->storage.full) {
        add(s, PROBLEM_DISK_FULL, "The disk is full, and records are refused: %s",
            f->storage.why.text);
    } else if (server_snapshot_disk_is_full(f)) {
        add(s, PROBLEM_DISK_FULL, "The disk of %s is full", f->data_dir);
    } else if (f->disk_lasts_ms > 0 && f->disk_lasts_ms < DISK_MS) {
        duration_format((f->disk_lasts_ms + MINUTE_MS - 1) / MINUTE_MS * MINUTE_MS, lasts);
        add(s, PROBLEM_DISK_FULL, "At this rate the disk of %s will be full in %s", f->data_dir,
            lasts);
    }
    if (server_snapshot_disk_is_full(f))
        mark_outage_if_active(s, "the disk is full; see `leat status`");
    for (size_t i = 0; i < f->n_certificates; i++)
        find_in_certificate(s, &f->certificates[i]);
    if (f->jwt_keys_problem != NULL)
        add(s, PROBLEM_KEYS_UNREACHABLE, "%s", f->jwt_keys_problem);
    if (f->open_host != NULL)
        add(s, PROBLEM_INSECURE, "The server listens on %s without %s", f->open_host,
            f->open_host_authenticates ? "TLS" : "authentication");
}

// Tests whether the lag is only what waits for the next commit, which grows with the input's rate.
static bool is_paced(const struct search *s, const struct job_status *is)
{
    return is->paced_ms != 0 && llabs(s->snapshot->now - is->paced_ms) < 2 * COMMIT_DELAY_MS_MAX;
}

// --- jobs ---

// Checks a job's state. Waiting for the cluster or for disk space is reported as a server problem.
static void find_in_state(struct search *s, const struct job_snapshot *j)
{
    const struct job_status *is = &j->status;
    bool covered = s->snapshot->health.error[0] != 0 || (s->snapshot->storage.full && !is->absent);
    struct problem *p;

    if (is->state == JOB_STOPPED) {
        p = add(s,
                is->reason == JOB_REASON_INPUT_GAP ? PROBLEM_RECORDS_REMOVED : PROBLEM_JOB_STOPPED,
                "Job %s has stopped: %s", job_snapshot_instance(j), is->why);
        mark_job_outage(s, "has stopped", is->why);
        if (j->version == 0)
            p->next = command(s, "check", j->file);
    } else if (j->replicated && !job_snapshot_owns(j)) {
        const struct replica_status *replica = &j->replication.replica;
        const char *why = replica->message[0] != 0 ? replica->message : replica->warning;

        if (!covered && job_snapshot_remote_owner(j) == NULL) {
            add(s, PROBLEM_NO_OWNER, "Job %s has no owner that this process can reach%s%s",
                job_snapshot_instance(j), why[0] != 0 ? ": " : "", why);
            mark_job_outage(s, "has no owner", why);
        }
    } else if (is->state == JOB_WAITING && !covered) {
        add(s, PROBLEM_JOB_WAITING, "Job %s cannot continue: %s", job_snapshot_instance(j),
            is->why);
        mark_job_outage(s, "cannot continue", is->why);
    } else if (is->hold.why[0] != 0 && is->hold.oldest.age_ms > WAITING_MS) {
        p = add(s, PROBLEM_JOB_WAITING, "Job %s is stalled: %s", job_snapshot_instance(j),
                is->hold.why);
        p->since -= is->hold.oldest.age_ms;
        p->next = "leat transactions list";
        mark_job_outage(s, "is stalled", is->hold.why);
    } else if (is->reason == JOB_REASON_REPEATS_LEFT) {
        add(s, PROBLEM_JOB_WAITING, "Job %s waits for a decision: %s", job_snapshot_instance(j),
            is->why);
    } else if (is->state == JOB_RUNNING && j->lag_grows && is->lag > 0 && !is_paced(s, is)) {
        add(s, PROBLEM_LAG_GROWING, "The lag of job %s has grown for 5 minutes, to %s",
            job_snapshot_instance(j), count(s, is->lag, "record"));
    }
}

static void find_in_replication(struct search *s, const struct job_snapshot *j)
{
    const struct replica_status *replica = &j->replication.replica;
    const char *colon = replica->message[0] != 0 ? ": " : "";

    if (s->snapshot->health.error[0] != 0)
        return;
    if (job_snapshot_owns(j) && replica->unconfirmed_ms > UNCONFIRMED_MS) {
        add(s, PROBLEM_REPLICATION_SLOW, "Commits of job %s have waited %s to be replicated%s%s",
            job_snapshot_instance(j), count(s, replica->unconfirmed_ms / 1000, "second"), colon,
            replica->message);
        mark_job_outage(s, "cannot replicate its commits", replica->message);
    }
    if (job_snapshot_follows(j) && replica->lag_ms > STANDBY_LAG_MS)
        add(s, PROBLEM_REPLICATION_SLOW, "The standby copy of job %s lags by %s%s%s",
            job_snapshot_instance(j), count(s, replica->lag_ms / 1000, "second"), colon,
            replica->message);
}

static void find_in_records(struct search *s, const struct job_snapshot *j)
{
    const struct job_status *is = &j->status;
    struct problem *p;

    if (is->blocked_keys >= BLOCKED_KEYS_MIN) {
        p = add(s, PROBLEM_KEYS_BLOCKED,
                "In job %s, parked record %lld blocks %s: retry, edit or skip it",
                job_snapshot_instance(j), (long long)is->blocker,
                count(s, is->blocked_keys, "other key"));
        p->next = arena_printf(&s->found.arena, "%s %lld%s", command(s, "dlq show", j->name),
                               (long long)is->blocker, shard_option(s));
        show_at(s, p, "parked", "?job=", j->name);
    }
    if (is->parked_final > 0) {
        const char *requests =
            arena_printf(&s->found.arena, ", including %s that only a retry by id runs",
                         count(s, is->parked_requests, "failed request"));

        p = add(s, PROBLEM_PARKED,
                "Job %s has parked %s that will not be retried automatically%s%s",
                job_snapshot_instance(j), count(s, is->parked_final, "record"),
                is->parked_requests > 0 ? requests : "", j->parked_cost ? j->parked_cost : "");
        p->next = command(s, "dlq list", j->name);
        show_at(s, p, "parked", "?job=", j->name);
    }
    bool is_old = is->state == JOB_RUNNING && is->outbox_waiting > 0 &&
                  j->outbox_age_ms > OUTBOX_MS && s->snapshot->health.error[0] == 0 &&
                  !s->snapshot->storage.full;
    if (is_old || hosted_job_cannot_publish(is)) {
        p = add(s, PROBLEM_OUTBOX_OLD, "Job %s has not published %s%s%s", job_snapshot_instance(j),
                count(s, is->outbox_waiting, "record"), is->why[0] != 0 ? ": " : "", is->why);
        p->since = is_old ? j->outbox_ms : p->since;
        p->is_early = !is_old;
        if (hosted_job_cannot_publish(is))
            mark_job_outage(s, "cannot publish", is->why);
        p->next = command(s, "outbox", j->name);
        show_at(s, p, "outbox", "", "");
    }
    if (j->late_ms != 0 && s->snapshot->now - j->late_ms < LATE_MS && is->late_why[0] != 0)
        add(s, PROBLEM_LATE_RECORDS, "In job %s, record %s", job_snapshot_instance(j),
            is->late_why);
}

static void find_in_time(struct search *s, const struct job_snapshot *j)
{
    char ahead[32];

    if (j->status.time_ahead_ms == 0)
        return;
    duration_format(j->status.time_ahead_ms / MINUTE_MS * MINUTE_MS, ahead);
    struct problem *p = add(s, PROBLEM_TIME_AHEAD,
                            "The time of job %s is %s ahead of the clock, so its deadlines and "
                            "windows are delayed",
                            job_snapshot_instance(j), ahead);
    p->next = command(s, "time", j->name);
}

static void find_in_purge(struct search *s, const struct job_snapshot *j)
{
    if (j->purge_why[0] != 0)
        add(s, PROBLEM_PURGE_STALLED, "The purge of job %s cannot continue yet: %s",
            job_snapshot_instance(j), j->purge_why);
}

// Reports the job's first sink with this kind of problem, since a job has one problem of each kind.
static void find_in_sinks(struct search *s, const struct job_snapshot *j, enum problem_kind kind)
{
    const struct sink_status *first = NULL;
    int64_t others = 0;

    for (size_t i = 0; i < j->sinks.n; i++) {
        const struct sink_status *sink = &j->sinks.items[i];
        bool blocked = sink->state == SINK_PAUSED || sink->state == SINK_NEEDS_OPERATOR;
        bool has_failing_keys = sink->kind == SINK_HTTP && sink->why[0] != 0;

        if ((sink->state == SINK_RUNNING && !has_failing_keys) ||
            blocked != (kind == PROBLEM_SINK_BLOCKED))
            continue;
        others += first != NULL;
        if (first == NULL || (first->state == SINK_RUNNING && sink->state != SINK_RUNNING))
            first = sink; // an outage matters more than failing keys
    }
    if (first == NULL)
        return;
    const char *more =
        others > 0 ? arena_printf(&s->found.arena, " (and %s)", count(s, others, "other sink"))
                   : "";
    struct problem *p =
        add(s, kind, "Job %s does not deliver %sto sink %s%s, with %s queued: %s",
            job_snapshot_instance(j), first->state == SINK_RUNNING ? "some keys " : "", first->name,
            more, count(s, first->queued + first->pending, "record"), first->why);
    p->next = command(s, "outbox", j->name);
    show_at(s, p, "outbox", "", "");
}

static void find_in_mirrors(struct search *s, const struct job_snapshot *j)
{
    for (size_t i = 0; i < j->sinks.n; i++) {
        const struct sink_status *sink = &j->sinks.items[i];

        if (sink->mirrors.drift[0] == 0)
            continue;
        struct problem *p = add(s, PROBLEM_MIRROR_DRIFT, "Sink %s differs from job %s: %s",
                                sink->name, job_snapshot_instance(j), sink->mirrors.drift);
        p->next = command(s, "outbox", j->name);
        show_at(s, p, "outbox", "", "");
        return;
    }
}

static void find_unchecked_mirrors(struct search *s, const struct job_snapshot *j)
{
    for (size_t i = 0; i < j->sinks.n; i++) {
        const struct sink_status *sink = &j->sinks.items[i];
        const struct mirror_status *m = &sink->mirrors;

        if (sink->state != SINK_RUNNING || m->overdue_at == 0 || m->overdue_at > s->snapshot->now)
            continue;
        struct problem *p =
            add(s, PROBLEM_MIRROR_UNCHECKED, "Sink %s may differ from job %s: %s", sink->name,
                job_snapshot_instance(j),
                m->obstacle[0] != 0 ? m->obstacle : "the comparison of a mirror is overdue");
        p->next = arena_printf(&s->found.arena, "%s %s",
                               command(s, "outbox repair --dry-run", j->name), sink->name);
        show_at(s, p, "outbox", "", "");
        return;
    }
}

static void find_in_views(struct search *s, const struct job_snapshot *j)
{
    const struct view_sample *first = NULL;
    int64_t errors = 0, others = 0;

    for (const struct view_sample *v = j->views; v != NULL; v = v->next) {
        if (v->errors == 0)
            continue;
        errors += v->errors;
        others += first != NULL;
        first = first != NULL ? first : v;
    }
    if (first == NULL)
        return;
    const char *more =
        others > 0 ? arena_printf(&s->found.arena, " (and %s)", count(s, others, "other view"))
                   : "";
    struct problem *p =
        add(s, PROBLEM_VIEW_ERRORS, "In job %s, view %s%s lacks rows because of %s: %s",
            job_snapshot_instance(j), first->name, more, count(s, errors, "error"), first->message);
    p->next =
        arena_printf(&s->found.arena, "%s%s 'select view, key, message from _leat_view_errors'",
                     command(s, "query", j->name), shard_option(s));
}

static void find_in_wal(struct search *s, const struct job_snapshot *j)
{
    if (j->wal.file != NULL)
        add(s, PROBLEM_WAL_HELD,
            "The write-ahead log of %s in job %s has grown to %lld MiB, because a reader such as "
            "an SQLite tool or a backup keeps a transaction open",
            j->wal.file, job_snapshot_instance(j), (long long)(j->wal.bytes >> 20));
}

static void find_in_file(struct search *s, const struct job_snapshot *j)
{
    struct problem *p;

    if (j->unswitched)
        p = add(s, PROBLEM_NOT_RELOADED, "Job %s has not switched: %s", job_snapshot_instance(j),
                j->note);
    else if (j->note[0] != 0)
        p = add(s, PROBLEM_NOT_RELOADED, "Job %s was not reloaded: %s", job_snapshot_instance(j),
                j->note);
    else if (j->outdated)
        p = add(s, PROBLEM_NOT_RELOADED, "Job %s was not reloaded after %s or a module was saved",
                job_snapshot_instance(j), j->file);
    else if (j->replicated && j->replication.lacks_file)
        p = add(s, PROBLEM_NOT_RELOADED,
                "Job %s runs although this node has no file for it: copy the file here, or stop "
                "the job with `leat retire`",
                job_snapshot_instance(j));
    else if (j->replicated && j->replication.file_differs && !j->replication.is_sent)
        p = add(s, PROBLEM_NOT_RELOADED,
                "Job %s runs other code than %s: reload the job to deploy this file, or replace it",
                job_snapshot_instance(j),
                j->replication.file != NULL ? j->replication.file : j->file);
    else
        return;
    p->next = j->unswitched ? command(s, "switch", j->name) : command(s, "plan", j->file);
    p->page = arena_printf(&s->found.arena, "%s/changes", p->page);
}

// Reports a job that the leader cannot run, unless this node has reported it as stopped already.
static void find_in_blocked_job(struct search *s, const struct blocked_job *b)
{
    for (size_t i = 0; i < s->found.n; i++) {
        const struct problem *p = &s->found.list[i];

        if (p->kind == PROBLEM_JOB_STOPPED && p->job != NULL && strcmp(p->job, b->job) == 0)
            return;
    }
    s->job = b->job;
    s->shard = -1;
    struct problem *p = add(s, PROBLEM_JOB_STOPPED, "Job %s does not run: %s", b->job, b->why);
    p->next = "leat nodes status";
    p->page = p->place = NULL; // this node may have no page for the job
    mark_job_outage(s, "does not run", b->why);
}

static void find_in_retention(struct search *s, const struct retention_note *note)
{
    s->job = note->job[0] != 0 ? note->job : NULL;
    s->group = NULL;
    s->shard = -1;
    add(s, note->is_urgent ? PROBLEM_RECORDS_AT_RISK : PROBLEM_RETENTION_WAITING, "%s", note->text);
}

static void find_in_group(struct search *s, const struct group_snapshot *g)
{
    for (size_t i = 0; i < g->n_topics; i++)
        if (g->topics[i].removed > 0 &&
            s->of_groups[PROBLEM_RECORDS_REMOVED]++ < PROBLEMS_OF_GROUPS_MAX) {
            add(s, PROBLEM_RECORDS_REMOVED, "Topic %s has removed %s that group %s had not read",
                g->topics[i].topic, count(s, g->topics[i].removed, "record"), g->name);
            break;
        }
    if (g->lag_grows && s->of_groups[PROBLEM_LAG_GROWING]++ < PROBLEMS_OF_GROUPS_MAX)
        add(s, PROBLEM_LAG_GROWING, "The lag of group %s has grown for 5 minutes, to %s%s", g->name,
            count(s, g->lag, "record"), g->members == 0 ? "; it has no members" : "");
}

// --- the list ---

static int by_severity(const void *left, const void *right)
{
    const struct problem *a = left, *b = right;

    return a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->subject, b->subject);
}

// Returns whether a problem of this age is reported.
static bool is_due(enum problem_kind kind, int64_t age_ms)
{
    if (kind == PROBLEM_JOB_WAITING || kind == PROBLEM_NO_OWNER || kind == PROBLEM_SINK_FAILING)
        return age_ms > WAITING_MS;
    if (kind == PROBLEM_OVER_BUDGET)
        return age_ms > OVER_BUDGET_MS;
    return (kind != PROBLEM_NO_LEADER && kind != PROBLEM_UNDER_REPLICATED) || age_ms > FAILOVER_MS;
}

static void carry_over(struct problems *now, const struct problems *before, int64_t now_ms)
{
    for (size_t i = 0; i < now->n; i++) {
        struct problem *p = &now->list[i];
        const struct problem *was =
            before->n > 0 ? bsearch(p, before->list, before->n, sizeof *p, by_severity) : NULL;

        if (was != NULL && !was->is_early && !p->is_early) {
            p->since = was->since < now_ms ? was->since : now_ms; // in case the clock was set back
            p->number = was->number;
        }
        if (p->number == 0 && !p->is_early && is_due(p->kind, now_ms - p->since))
            p->number = ++now->last_number;
    }
}

void problems_find(struct problems *ps, const struct server_snapshot *f)
{
    struct search s = {.snapshot = f, .found.last_number = ps->last_number};

    find_in_server(&s);
    for (size_t i = 0; i < f->n_groups; i++) {
        s.group = f->groups[i].name;
        find_in_group(&s, &f->groups[i]);
    }
    for (size_t i = 0; i < f->n_jobs; i++) {
        s.job = f->jobs[i].name;
        s.shard = f->jobs[i].shard.count > 1 ? f->jobs[i].shard.index : -1;
        find_in_state(&s, &f->jobs[i]);
        find_in_replication(&s, &f->jobs[i]);
        find_in_records(&s, &f->jobs[i]);
        find_in_time(&s, &f->jobs[i]);
        find_in_sinks(&s, &f->jobs[i], PROBLEM_SINK_BLOCKED);
        find_in_sinks(&s, &f->jobs[i], PROBLEM_SINK_FAILING);
        find_in_mirrors(&s, &f->jobs[i]);
        find_unchecked_mirrors(&s, &f->jobs[i]);
        find_in_views(&s, &f->jobs[i]);
        find_in_purge(&s, &f->jobs[i]);
        find_in_wal(&s, &f->jobs[i]);
        find_in_file(&s, &f->jobs[i]);
    }
    for (const struct blocked_job *b = f->node != NULL ? f->node->jobs.blocked : NULL; b != NULL;
         b = b->next)
        find_in_blocked_job(&s, b);
    for (size_t i = 0; i < f->n_retention; i++)
        find_in_retention(&s, &f->retention[i]);
    problems_apply_editions(&s.found, f);
    if (s.found.n > 0)
        qsort(s.found.list, s.found.n, sizeof *s.found.list, by_severity);
    carry_over(&s.found, ps, f->now);
    buf_deinit(&s.text);
    problems_deinit(ps);
    *ps = s.found;
}

void problems_deinit(struct problems *ps)
{
    arena_deinit(&ps->arena);
    heap_free(ps->list);
}

void problem_write(const struct problem *p, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_text(json, "code", problem_codes[p->kind]);
    json_put_text(json, "severity", p->kind <= PROBLEM_RECORDS_REMOVED ? "error" : "warning");
    json_put_time(json, "since", p->since);
    json_put_text(json, "sentence", p->sentence);
    json_put_text(json, "next", p->next);
    json_put_text(json, "page", p->page);
    json_put_text(json, "place", p->place);
    json_put_text(json, "job", p->job);
    json_put_text(json, "group", p->group);
    json_put_bool(json, "outage", p->outage != NULL);
    if (p->is_advisory)
        json_put_bool(json, "advisory", true);
    json_put_text(json, "process", p->process);
    json_put_count(json, "node", p->node != 0 ? p->node : -1);
    json_put_close(json, '}');
}
