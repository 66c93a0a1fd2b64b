// SPDX-License-Identifier: Apache-2.0
//
// The stage `copies`. Only the first step applies to a job without replication.
//
//   the owner                                   waits until
//   deletes its leftover files                  no replay has a copy
//   raises the mark (purge_mark.h)              the state log is truncated to a new snapshot
//   reads the other processes' reports          each one that follows the log has swept
//   has the bytes before the snapshot removed   the nodes of a cluster have done so
//
// Another process sweeps when its verified copy has a new mark, however late that is. Until then,
// a copy that it has set aside may be the last good one.
#include "runtime/server/erasure/purge_stages.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/auth/state_log_access.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/broker/storage/redactions.h"
#include "runtime/cluster/cluster.h"
#include "runtime/connect/kafka/cluster_check.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_rewrite.h"
#include "runtime/io/file.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/peers.h"
#include "runtime/server/erasure/leftover_files.h"

#define PATH_SWEPT PATH_JOB "/" LEFTOVERS_SWEPT_FILE
#define UNKNOWN_ADVICE "leat does not know this file. Delete it if it has copies of the job's rows."

enum { MARK_BYTES_MAX = 24, KAFKA_BYTES_PER_MS = 10 * 1000 }; // a cautious rate of shipping

// --- every process ---

static int64_t load_swept(const struct replicated_shard *shard)
{
    char *path = heap_printf(PATH_SWEPT, shard->server->config.data_dir, shard->instance);
    struct buf text = BUF_EMPTY;
    bool exists = io_file_load(path, MARK_BYTES_MAX, &text, &(struct err){0}) == 0;
    int64_t mark = exists ? strtoll(buf_cstr(&text), NULL, 10) : 0;

    buf_deinit(&text);
    heap_free(path);
    return mark;
}

// The loss of this file only repeats a sweep.
static int store_swept(const struct replicated_shard *shard, int64_t mark, struct err *e)
{
    struct arena a = {0};
    const char *path =
        arena_printf(&a, PATH_SWEPT, shard->server->config.data_dir, shard->instance);
    int rc = io_file_store(path, bytes_str(arena_printf(&a, "%lld\n", (long long)mark)), e);

    arena_deinit(&a);
    return rc;
}

static void count_unknown(void *arg, const char *path, bool is_unknown)
{
    struct replicated_shard *shard = arg;

    if (is_unknown && shard->sweep.n_unknown++ == 0)
        snprintf(shard->sweep.unknown, sizeof shard->sweep.unknown, "%s", path);
}

static void sweep_copy(struct server *s, struct replicated_shard *shard, int64_t mark)
{
    struct leftovers l = {.data_dir = s->config.data_dir,
                          .job = shard->job,
                          .instance = shard->instance,
                          .n_shards = shard->shard.count,
                          .deletes = mark > load_swept(shard),
                          .is_building = rebuild_is_active(s->jobs[shard->slot]->rebuild),
                          .found = count_unknown,
                          .arg = shard};

    shard->sweep.n_unknown = 0;
    if (leftovers_sweep(&l, &shard->sweep.failure) != 0 ||
        (l.deletes && store_swept(shard, mark, &shard->sweep.failure) != 0))
        return;
    err_clear(&shard->sweep.failure);
    shard->sweep.mark = mark;
}

void purge_copies_tick(struct server *s)
{
    for (struct replicated_shard *x = failover_first(s); x != NULL; x = failover_next(x)) {
        struct replica_status status;

        replica_status(x->replica, &status);
        if (status.purge_mark > x->sweep.mark)
            sweep_copy(s, x, status.purge_mark);
    }
}

static void set_found(void *found, const char *path, bool is_unknown)
{
    (void)path;
    (void)is_unknown;
    *(bool *)found = true;
}

// A process without --standby never sweeps, but has files only if it has once had the job.
static bool has_no_copy(struct server *s, const struct replicated_shard *shard)
{
    bool found = false;
    struct leftovers l = {.data_dir = s->config.data_dir,
                          .job = shard->job,
                          .instance = shard->instance,
                          .n_shards = shard->shard.count,
                          .is_unused = true,
                          .found = set_found,
                          .arg = &found};

    return s->backend->cluster == NULL && !s->config.replication.standby && !shard->here &&
           leftovers_sweep(&l, &(struct err){0}) == 0 && !found;
}

void purge_copies_report(struct server *s, const char *instance, struct buf *json)
{
    for (struct replicated_shard *x = failover_first(s); x != NULL; x = failover_next(x)) {
        if (strcmp(x->instance, instance) != 0)
            continue;
        if (has_no_copy(s, x))
            json_put_bool(json, "has_no_copy", true);
        if (x->sweep.mark == 0 && x->sweep.failure.code == 0)
            continue;
        json_put_int(json, "swept", x->sweep.mark);
        json_put_text(json, "sweep_error", x->sweep.failure.text);
        json_put_int(json, "unknown_files", x->sweep.n_unknown);
        json_put_text(json, "unknown_file", x->sweep.unknown);
    }
}

// --- the owner's view of the other processes ---

struct process {
    struct process *next;
    const char *address;
    bool responds, is_new; // `is_new`: the first request for its report is under way
    struct value shard;    // the shard's object in its report
};

struct copies {
    struct purge *purge;
    struct replicated_shard *shard;
    int64_t mark;
    struct arena arena;
    struct process *processes;
};

static struct process *process_at(struct copies *c, const char *address)
{
    struct process **at = &c->processes;

    while (*at != NULL && strcmp((*at)->address, address) != 0)
        at = &(*at)->next;
    if (*at == NULL) {
        *at = arena_zalloc(&c->arena, sizeof **at);
        (*at)->address = arena_strdup(&c->arena, address);
    }
    return *at;
}

static void read_report(void *arg, const struct peer_report *report)
{
    struct copies *c = arg;
    struct process *x = process_at(c, report->address);
    struct arena *a = &c->arena;
    struct value root, entry;
    struct value_iter each;
    struct bytes name;

    x->responds = report->error == NULL;
    x->is_new = x->responds && report->age_ms < 0;
    if (value_decode(FORMAT_JSON, arena_copy(a, report->status), a, &root, NULL) != 0)
        return;
    struct value shards = json_get(&root, "shards", a);
    if (!value_is_array(&shards))
        return;
    value_iter_init(&each, &shards, a);
    while (value_iter_next(&each, &name, &entry, NULL) == 1)
        if (strcmp(json_get_text(&entry, "instance", "", a), c->shard->instance) == 0)
            x->shard = entry;
}

// Lists the processes that the backend knows now, and all other nodes of a cluster.
static void list_processes(struct copies *c)
{
    struct server *s = c->purge->server;

    arena_reset(&c->arena);
    c->processes = NULL;
    struct cluster_status *status = arena_zalloc(&c->arena, sizeof *status);
    if (s->backend->cluster != NULL)
        cluster_status(s->backend->cluster, status);
    for (int32_t i = 0; i < status->state.n_nodes; i++) {
        const struct node_record *node = &status->state.nodes[i];

        if (node->id.number != status->role.node)
            (void)process_at(c, address_text(node->peer.host, node->peer.port).text);
    }
    server_peers_visit(s, read_report, c);
}

static bool has_swept(struct copies *c, const struct process *x)
{
    return !c->purge->is_preview && json_get_int(&x->shard, "swept", 0, &c->arena) >= c->mark;
}

// Tests whether the process follows the state log, or is about to.
static bool will_sweep(struct copies *c, const struct process *x)
{
    struct value copy = json_get(&x->shard, "copy", &c->arena);
    const char *role = json_get_text(&copy, "role", "", &c->arena);
    bool is_between_roles = strcmp(role, replica_role_name(REPLICA_STARTING)) == 0 ||
                            strcmp(role, replica_role_name(REPLICA_DEPOSED)) == 0 ||
                            strcmp(role, replica_role_name(REPLICA_HANDING_OVER)) == 0;

    return x->is_new || (x->responds && (is_between_roles || json_get_int(&copy, "standby_lag_ms",
                                                                          -1, &c->arena) >= 0));
}

// Returns what the purge has to wait for, or NULL.
static const char *find_pending(struct copies *c)
{
    list_processes(c);
    for (struct process *x = c->processes; x != NULL && !c->purge->is_preview; x = x->next) {
        struct value copy = json_get(&x->shard, "copy", &c->arena);
        const char *why = json_get_text(&x->shard, "sweep_error", "", &c->arena);

        why = why[0] != 0 ? why : json_get_text(&copy, "why", "", &c->arena);
        if (!has_swept(c, x) && will_sweep(c, x))
            return arena_printf(
                &c->arena,
                "the process at %s has yet to clean its copy (to go on without it, stop it)%s%s",
                x->address, why[0] != 0 ? ": " : "", why);
    }
    return NULL;
}

static int await_processes(struct copies *c, struct err *e)
{
    struct purge *p = c->purge;
    int rc = 0;

    for (const char *why; rc == 0 && (why = find_pending(c)) != NULL;)
        rc = purge_wait(p, why, e);
    for (const struct process *x = c->processes; x != NULL && rc == 0; x = x->next) {
        int64_t n_unknown = json_get_int(&x->shard, "unknown_files", 0, &c->arena);
        const char *unknown = json_get_text(&x->shard, "unknown_file", "", &c->arena);

        if (x->responds && json_get_flag(&x->shard, "has_no_copy", &c->arena))
            continue;
        if (p->is_preview ? will_sweep(c, x) : has_swept(c, x))
            purge_note(p, &(struct purge_note){PURGE_REMOVED, "copy", x->address, .count = -1});
        else
            purge_note(p, &(struct purge_note){
                              PURGE_UNREACHED, "copy", x->address, .count = -1,
                              .advice =
                                  "This process cleans its copy of the job when it next runs as a "
                                  "standby. If it never does, delete its data directory."});
        if (has_swept(c, x) && n_unknown > 0)
            purge_note(p,
                       &(struct purge_note){PURGE_UNREACHED, "file", x->address, .count = n_unknown,
                                            .item = unknown, .advice = UNKNOWN_ADVICE});
    }
    return rc;
}

// --- the state log ---

// Runs on the main thread. A repeated stage takes a new mark, since only that begins a snapshot.
static int raise_mark(struct server *s, void *arg, struct err *e)
{
    struct copies *c = arg;
    struct job_roles roles;

    if (c->purge->job->state != HOSTED_RUNNING)
        return err_set(e, LEAT_ECLOSED, "the job is not running");
    purge_assert_may_change(c->purge);
    job_roles_read(s->config.data_dir, c->shard->instance, &roles);
    if (roles.of[JOB_RUNS] == 0)
        roles.of[JOB_RUNS] = roles.of[JOB_ANSWERS] = c->purge->job->plan->version;
    c->mark = roles.purged = max_i64(c->purge->id, roles.purged + 1);
    int rc = store_swept(c->shard, c->mark, e);
    return rc == 0 ? job_roles_write(s->config.data_dir, c->shard->instance, &roles, e) : rc;
}

static int await_snapshot(struct copies *c, struct replica_status *status, struct err *e)
{
    static const char why[] = "the state log is taking a snapshot; `leat status` shows any delay";
    int rc = server_on_main(c->purge->server, raise_mark, c, e);

    (void)failpoint("purge_marked");
    for (; rc == 0; rc = purge_wait(c->purge, why, e)) {
        replica_status(c->shard->replica, status);
        if (status->purge_snapshot.mark >= c->mark)
            break;
    }
    return rc;
}

// A rewrite is shipped in one transaction, and the job would wait for ever if that timed out.
static int check_transaction_timeout(struct copies *c, struct err *e)
{
    const struct server_config *config = &c->purge->server->config;
    const char *timeout =
        kafka_access_get(&config->cluster->access, "transaction.timeout.ms", "60000");
    const char *spool =
        arena_printf(&c->arena, PATH_JOB "/" SPOOL_FILE, config->data_dir, c->shard->instance);
    int64_t bytes = 0, spool_bytes = 0;

    (void)!db_rewrite_measure(spool, &spool_bytes, e); // most jobs have none
    int rc = db_rewrite_measure(c->purge->job->db, &bytes, e);
    int64_t needed_ms = max_i64(bytes, spool_bytes) / KAFKA_BYTES_PER_MS;
    if (rc != 0 || needed_ms <= strtoll(timeout, NULL, 10))
        return rc;
    return err_set(e, LEAT_EINVAL,
                   "the rewritten database goes to Kafka in one transaction: raise the client "
                   "property transaction.timeout.ms from %s to more than %lld",
                   timeout, (long long)needed_ms);
}

static int note_kafka(struct copies *c, const char *warning, struct err *e)
{
    const char *advice =
        arena_printf(&c->arena,
                     "leat asks Kafka to delete the old records, which stay on its disks until it "
                     "deletes their segments.%s%s",
                     warning[0] != 0 ? " However, " : "", warning);

    purge_note(c->purge,
               &(struct purge_note){warning[0] != 0 ? PURGE_UNREACHED : PURGE_OUTSIDE, "state-log",
                                    c->shard->log->name, .count = -1, .advice = advice});
    purge_note(c->purge,
               &(struct purge_note){
                   PURGE_OUTSIDE, "copy", "processes that do not run the job now", .count = -1,
                   .advice = "Each cleans its copy of the job when it next runs as a standby."});
    return c->purge->is_preview ? check_transaction_timeout(c, e) : 0;
}

static int purge_replicas(struct copies *c, struct err *e)
{
    struct purge *p = c->purge;
    struct replica_status status = {0};
    int rc = p->is_preview ? 0 : await_snapshot(c, &status, e);

    if (rc == 0)
        rc = await_processes(c, e);
    if (rc != 0 || p->host->home->cluster == NULL)
        return rc != 0 ? rc : note_kafka(c, status.warning, e);
    const char *topic = arena_printf(&c->arena, JOB_STATE_TOPIC_PREFIX "%s", c->shard->job);
    purge_note(p, &(struct purge_note){PURGE_REMOVED, "state-log", topic, .count = -1});
    if (p->is_preview)
        return 0;
    rc = broker_redact_before(p->host->home->broker, topic, c->shard->shard.index,
                              status.purge_snapshot.offset, e);
    (void)failpoint("purge_log_truncated");
    return rc == 0 ? purge_await_redactions(p, topic, e) : rc;
}

// --- the stage ---

static void note_file(void *purge, const char *path, bool is_unknown)
{
    purge_note(purge,
               &(struct purge_note){is_unknown ? PURGE_UNREACHED : PURGE_REMOVED, "file", path,
                                    .count = -1, .advice = is_unknown ? UNKNOWN_ADVICE : NULL});
}

int purge_copies(struct purge *p, struct err *e)
{
    const struct plan *plan = p->job->plan;
    struct copies c = {.purge = p, .shard = failover_find(p->server, plan->job, p->job->shard)};
    struct leftovers l = {.data_dir = p->host->data_dir,
                          .job = plan->job,
                          .instance = hosted_job_instance(p->job),
                          .n_shards = plan->shard.count,
                          .found = note_file,
                          .arg = p};
    int rc = leftovers_sweep(&l, e);

    l.deletes = !p->is_preview;
    if (rc == 0 && l.deletes)
        rc = purge_confirm(p, e);
    while (rc == 0 && l.deletes && (rc = leftovers_sweep(&l, e)) == LEAT_EAGAIN) {
        struct err why = *e;

        rc = purge_wait(p, why.text, e);
    }
    if (rc == 0 && l.deletes)
        (void)failpoint("purge_swept");
    if (rc == 0 && c.shard != NULL)
        rc = purge_replicas(&c, e);
    arena_deinit(&c.arena);
    return rc;
}
