// SPDX-License-Identifier: Apache-2.0
//
// Puts the parts together and takes them apart.
//
//   other threads      moved() ── one message, however often ──► loop: waits_wake
//   loop               frames → session → api_*.c → partitions; replies at the end of the turn
//
// Stopping ends the loop's thread first. The caller's thread then answers the held group requests,
// drops the others, and turns the loop until the listener and all connections are closed.
#include "runtime/broker/broker.h"

#include <signal.h>

#include "runtime/auth/authorizer.h"
#include "runtime/base/blocking_assert.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/broker/lease_check.h"
#include "runtime/broker/login.h"
#include "runtime/broker/schema_validation_hook.h"
#include "runtime/broker/storage/jobs_past_end.h"
#include "runtime/broker/storage/partition_ends.h"
#include "runtime/broker/storage/scrubber.h"
#include "runtime/broker/session.h"
#include "runtime/broker/traffic_stats.h"
#include "runtime/broker/txn/producer_owners.h"

#define HOUSEKEEPING_MS 1000
#define CHORE_THREADS 8
#define EXPIRE_MS (60 * 1000)

static void on_moved(struct flush_watch *w, const struct partition *p)
{
    broker_wake_for(container_of(w, struct broker, watch), p);
}

static void wake_waits(struct loop_message *m)
{
    struct broker *b = container_of(m, struct broker, moved);
    struct partition_set moved;

    atomic_store(&b->moved_posted, false);
    partition_set_take(&b->moved_partitions, &moved);
    waits_wake(&b->waits, &moved);
}

// Waits for all work that other threads do for the loop, which is not running.
static void finish_work(struct broker *b)
{
    while (workers_finish(&b->changes.writer) || workers_finish(&b->chores))
        continue;
}

// --- opening ---
static struct broker *broker_new(const struct broker_config *c)
{
    struct broker *b = heap_zalloc(sizeof *b);

    b->config = *c;
    b->traffic = traffic_new();
    b->data_path = heap_strdup(c->data_dir);
    b->config.data_dir = b->data_path;
    ASSERT(c->apis != NULL);
    b->apis = c->apis;
    b->moved.run = wake_waits;
    b->watch.moved = on_moved;
    list_init(&b->sessions);
    return b;
}

static void configure_authorizer(struct broker *b)
{
    const struct auth_config *auth = &b->config.auth;

    authorizer_configure(b->metadata.authorizer,
                         &(struct authorizer_config){.enforce_acls = auth->acls,
                                                     .super_users = auth->super_users,
                                                     .n_super_users = auth->n_super_users});
}

static void open_slots(struct broker *b)
{
    b->files = fs_pool_new(b->config.fs, 0);
    flusher_limit(b->flusher, fs_pool_open_max(b->files) / 2);
    disk_space_init(&b->storage, b->config.clock, b->config.fs, b->data_path);
    maintenance_init(&b->keeper, b);
    b->slots = (struct slots){.metadata = &b->metadata,
                              .fs = fs_pool_fs(b->files),
                              .clock = b->config.clock,
                              .flusher = b->flusher,
                              .watch = &b->watch,
                              .keeper = &b->keeper.notifier,
                              .storage = &b->storage,
                              .data_dir = b->data_path,
                              .durable = b->config.durable,
                              .replicated = b->config.replicated};
    slots_init(&b->slots);
    clock_jump_resume(&b->slots.jump, b->config.clock_doubt);
    partition_ends_load(&b->slots);
}

int broker_open(struct broker **out, const struct broker_config *c, struct err *e)
{
    struct broker *b = broker_new(c);
    int rc = datadir_open(&b->dir, c->fs, c->data_dir,
                          c->replicated ? DATADIR_NODE : DATADIR_EMBEDDED, e);

    if (rc == 0)
        rc = metadata_open_in(&b->metadata, &b->dir, &b->config.topic, e);
    if (rc < 0)
        goto fail_dir;
    configure_authorizer(b);
    rc = broker_settings_open(b, e);
    if (rc < 0)
        goto fail_metadata;
    b->scrubber = scrubber_new(b);
    quotas_init(&b->quotas, &b->metadata.resources, random_entropy_u64());
    fetch_sessions_init(&b->fetch_sessions, random_entropy_u64());
    b->flusher = flusher_new();
    open_slots(b);
    flusher_start(b->flusher);
    b->loop = loop_new(e);
    rc = b->loop == NULL ? LEAT_EMFILE : 0;
    if (rc < 0)
        goto fail_open;
    waits_init(&b->waits, b->loop);
    workers_init(&b->changes.writer, b->loop, 1);
    list_init(&b->changes.queue);
    workers_init(&b->chores, b->loop, CHORE_THREADS);
    jobs_past_end_check(b);
    rc = logins_open(b, e);
    if (rc == 0)
        rc = role_open(b, e);
    if (rc < 0)
        goto fail_open;
    *out = b;
    return 0;

fail_open:
    broker_free(b);
    return rc;
fail_metadata:
    metadata_close(&b->metadata);
fail_dir:
    datadir_close(&b->dir);
    heap_free(b->data_path);
    heap_free(b->traffic);
    heap_free(b);
    return rc;
}

void broker_free(struct broker *b)
{
    if (b == NULL)
        return;
    broker_stop(b);
    metadata_queue_close(b);
    scrubber_free(b->scrubber);
    b->stopping |= b->config.replicated;
    if (b->loop != NULL && b->config.replicated)
        loop_turn(b->loop); // discards the messages for a broker that never started
    finish_work(b);
    role_close_coordinators(b);
    if (b->loop != NULL) {
        waits_deinit(&b->waits);
        workers_deinit(&b->changes.writer);
        workers_deinit(&b->chores);
    }
    flusher_stop(b->flusher);
    partition_ends_save(&b->slots, true);
    slots_deinit(&b->slots);
    loop_free(b->loop);
    logins_close(b);
    quotas_deinit(&b->quotas);
    fetch_sessions_deinit(&b->fetch_sessions);
    maintenance_deinit(&b->keeper);
    fs_pool_free(b->files);
    disk_space_deinit(&b->storage);
    flusher_free(b->flusher);
    producer_owners_free(b->producer_ids.owners);
    broker_settings_close(b);
    metadata_close(&b->metadata);
    datadir_close(&b->dir);
    heap_free(b->data_path);
    heap_free(b->traffic);
    heap_free(b);
}

// --- running ---
static void tend(struct work *w)
{
    struct broker *b = container_of(w, struct broker, tending);

    slots_sweep(&b->slots);
    partition_ends_save(&b->slots, false);
    disk_space_maintain(&b->storage);
    heap_trim_tick(&b->heap_trim);
}

static void tended(struct work *w)
{
    container_of(w, struct broker, tending)->is_tending = false;
}

static void housekeep(void *arg)
{
    struct broker *b = arg;

    timer_arm(b->housekeeping, HOUSEKEEPING_MS);
    if (b->stopping)
        return;
    sessions_expire_local(b);
    logins_close_revoked_certificates(b);
    lease_close_sessions(b);
    if (!b->is_tending) {
        b->is_tending = true;
        b->tending = (struct work){.run = tend, .done = tended};
        worker_submit(&b->chores, &b->tending);
    }
    role_tick(b);
    if (!broker_coordinates(b))
        return;
    txns_tick(&b->txns);
    if (broker_now(b) - b->expired_ms >= EXPIRE_MS && !b->metadata.is_suspect) {
        b->expired_ms = broker_now(b);
        groups_expire(&b->groups);
    }
}

static void *run_loop(void *arg)
{
    struct broker *b = arg;

    blocking_forbid();
    loop_run(b->loop);
    return NULL;
}

static int start_threads(struct broker *b, struct err *e)
{
    sigset_t all, old;
    int rc;

    sigfillset(&all); // signals are the main thread's
    pthread_sigmask(SIG_SETMASK, &all, &old);
    rc = scrubber_start(b->scrubber, e);
    if (rc == 0)
        rc = maintenance_start(&b->keeper, e);
    if (rc == 0) {
        rc = thread_start(&b->thread, "network", run_loop, b);
        if (rc != 0) {
            rc = err_errno(e, rc, "cannot start the network thread");
            maintenance_stop(&b->keeper);
        }
    }
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return rc;
}

static void close_network(struct broker *b)
{
    for (size_t i = 0; i < LISTENERS_MAX; i++) {
        listener_close(b->listeners[i]);
        b->listeners[i] = NULL;
    }
    net_close(b->net);
    while (net_count(b->net) > 0)
        loop_turn(b->loop);
    net_free(b->net);
    b->net = NULL;
    timer_free(b->housekeeping);
    b->housekeeping = NULL;
}

// Sets the threads going. If that fails, the broker is as after broker_stop.
static int resume(struct broker *b, struct err *e)
{
    b->stopping = false;
    flusher_watch(b->flusher, &b->watch);
    broker_wake(b); // for what has moved while nobody watched
    int rc = start_threads(b, e);
    b->started = rc == 0;
    if (rc < 0) {
        b->stopping = true;
        flusher_unwatch(b->flusher, &b->watch);
        close_network(b);
    }
    return rc;
}

// Opens every listener, and fills in the defaults of its port and its advertised address.
static int open_listeners(struct broker *b, struct err *e)
{
    for (size_t i = 0; i < b->config.listeners.n; i++) {
        struct listener_config *c = &b->config.listeners.at[i];
        int rc = listener_open(&b->listeners[i], b->loop, b->net, c, e);

        if (rc < 0)
            return rc;
        c->port = listener_port(b->listeners[i]);
        if (c->advertised_host == NULL && !address_is_wildcard(c->host))
            c->advertised_host = c->host;
    }
    return 0;
}

int broker_start(struct broker *b, struct err *e)
{
    static const struct net_hooks hooks = {session_opened, session_framed, session_closed,
                                           session_released};
    struct net_config c = broker_net_config(b);
    int rc;

    ASSERT(!b->started);
    signal(SIGPIPE, SIG_IGN);
    b->net = net_new(b->loop, &c, &hooks, b);
    net_on_refusal(b->net, logins_audit_certificate);
    b->housekeeping = timer_new(b->loop, housekeep, b);
    timer_arm(b->housekeeping, HOUSEKEEPING_MS);
    rc = open_listeners(b, e);
    if (rc < 0) {
        close_network(b);
        return rc;
    }
    return resume(b, e);
}

static void stop_loop(struct loop_message *m)
{
    struct broker *b = container_of(m, struct broker, stop);

    b->stopping = true;
    loop_stop(b->loop);
}

static void halt(struct broker *b)
{
    b->stop.run = stop_loop;
    loop_post(b->loop, &b->stop);
    pthread_join(b->thread, NULL);
    metadata_queue_stop(b);
    maintenance_stop(&b->keeper);
    b->started = false;
    flusher_unwatch(b->flusher, &b->watch);
    // From here on the loop is this thread's. Requests that wait are dropped with their
    // connections: what they asked for may or may not have happened, as with any lost answer.
    role_abandon_replay(b);
    finish_work(b);
    role_release_coordinators(b);
    sessions_drop(b);
}

void broker_stop_maintenance(struct broker *b)
{
    maintenance_stop(&b->keeper);
}

void broker_stop(struct broker *b)
{
    if (!b->started)
        return;
    halt(b);
    close_network(b);
    loop_turn(b->loop); // a last message that was on its way
    ASSERT(list_empty(&b->sessions));
}

// --- what others ask ---
void broker_set_validation_hook(struct broker *b, struct validation_hook *in)
{
    ASSERT(!b->started);
    b->inspector = in;
}

int broker_port(const struct broker *b)
{
    return b->config.listeners.at[0].port;
}

const struct listener_list *broker_listeners(const struct broker *b)
{
    return &b->config.listeners;
}

const char *broker_cluster_id(const struct broker *b)
{
    return b->metadata.cluster_id;
}

struct flusher *broker_flusher(struct broker *b)
{
    return b->flusher;
}

int broker_partition(struct broker *b, struct bytes topic, int32_t partition, struct slot **out,
                     struct err *e)
{
    return slot_get(&b->slots, topic, partition, out, e);
}

bool broker_partition_has_files(struct broker *b, struct uuid topic, int32_t partition)
{
    return slot_has_files(&b->slots, topic, partition);
}

struct partition *broker_slot_partition(struct slot *s)
{
    return s->partition;
}

struct uuid broker_slot_topic(const struct slot *s)
{
    return s->topic_id;
}

bool broker_slot_deleted(const struct slot *s)
{
    return atomic_load(&s->deleted);
}

int64_t broker_deletions(const struct broker *b)
{
    return atomic_load(&b->n_deletions);
}

void broker_slot_release(struct slot *s)
{
    slot_unref(s);
}

void broker_stats(struct broker *b, struct broker_stats *out)
{
    pthread_mutex_lock(&b->slots.lock);
    out->groups = atomic_load(&b->groups.n);
    out->open_partitions = b->slots.n_open;
    pthread_mutex_unlock(&b->slots.lock);
    pthread_mutex_lock(&b->metadata.lock);
    out->topics = (int64_t)b->metadata.by_name.n;
    pthread_mutex_unlock(&b->metadata.lock);
    out->connections = atomic_load(&b->n_connections);
    out->throttled = atomic_load(&b->n_throttled);
    out->requests = atomic_load(&b->n_requests);
    out->produced_bytes = atomic_load(&b->produced_bytes);
}

void broker_storage(struct broker *b, struct broker_storage *out)
{
    *out = (struct broker_storage){.suspect = b->metadata.is_suspect ? METADATA_SUSPECT : NULL};
    out->unopened = slots_unopened(&b->slots, &out->unopened_why);
    if (slots_doubted_jump(&b->slots, &(int64_t){0}) > 0)
        out->clock = clock_jump_doubt(&b->slots.jump);
    out->full = disk_space_is_full(&b->storage, &out->refused, &out->why);
    pthread_mutex_lock(&b->slots.lock);
    for (struct link *l = b->slots.open.next; l != &b->slots.open; l = l->next) {
        struct partition *p = container_of(l, struct slot, link)->partition;
        bool first = out->stopped == 0 && !out->full;
        if (partition_state(p, first ? &out->why : NULL) == PARTITION_READY)
            continue;
        out->stopped++;
        if (first)
            err_wrap(&out->why, out->why.code, "partition %s/%d", partition_topic(p),
                     partition_index(p));
    }
    pthread_mutex_unlock(&b->slots.lock);
}
