// SPDX-License-Identifier: Apache-2.0
//
// The backend that stores topics in the server's embedded broker. A job is woken when the flusher
// has synced a partition that it reads or waits for (embedded_broker_adapter.h).
#include "runtime/server/backend_embedded.h"

#include "projections/jobfile.h"
#include "runtime/jobs/job_positions.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/server/entity_topics.h"
#include "runtime/server/monitor/metrics.h"
#include "runtime/server/server.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/heap.h"
#include "runtime/connect/embedded_broker_adapter.h"
#include "runtime/io/fs_gate_write_freeze.h"
#include "runtime/io/lease.h"
#include "runtime/log/flusher.h"
#include "runtime/record/json_put.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/storage/compaction_scheduler.h"
#include "runtime/broker/storage/scrubber.h"

struct embedded_io {
    struct job_io io;
    struct job_io_owner job;
    struct embedded embedded;
    struct flush_watch watch;
    bool has_topics; // the topics of the job's entities are in place
};

// --- job I/O ---

static void on_flushed(struct flush_watch *watch, const struct partition *partition)
{
    struct embedded_io *p = container_of(watch, struct embedded_io, watch);

    if (partition == NULL || partition == p->embedded.awaited)
        p->job.wake(p->job.arg);
    else if (embedded_wakes(&p->embedded, partition))
        p->job.wake_for_input(p->job.arg);
}

static int64_t io_stable_ends(struct job_io *io)
{
    return embedded_stable_ends(&container_of(io, struct embedded_io, io)->embedded);
}

static int io_admit_entities(struct job_io *io, struct err *e)
{
    struct embedded_io *p = container_of(io, struct embedded_io, io);
    int rc = p->has_topics ? 0 : entity_topics_ensure(p->embedded.broker, p->job.plan, e);

    p->has_topics = rc == 0;
    return rc;
}

static void io_detach(struct job_io *io)
{
    struct embedded_io *p = container_of(io, struct embedded_io, io);

    flusher_unwatch(broker_flusher(p->embedded.broker), &p->watch);
    embedded_deinit(&p->embedded);
    heap_free(p);
}

static struct job_io *backend_attach(struct backend *h, const struct job_io_owner *job)
{
    static const struct job_io_ops ops = {.stable_ends = io_stable_ends, .detach = io_detach};
    static const struct job_io_ops entity_ops = {
        .admit = io_admit_entities, .stable_ends = io_stable_ends, .detach = io_detach};
    struct embedded_io *p = heap_zalloc(sizeof *p);
    bool has_entities = plan_commands(job->plan) != NULL;

    p->io = (struct job_io){has_entities ? &entity_ops : &ops, &p->embedded.source,
                            &p->embedded.publisher};
    p->job = *job;
    p->watch.moved = on_flushed;
    embedded_init(&p->embedded, h->broker);
    p->embedded.writer = topic_owner_id(bytes_str(job->plan->job));
    flusher_watch(broker_flusher(h->broker), &p->watch);
    // A single node has the topics before it is ready. The job's thread reports any failure.
    if (has_entities && !broker_is_replicated(h->broker))
        (void)io_admit_entities(&p->io, &(struct err){0});
    return &p->io;
}

static int backend_check_file(struct backend *h, const char *path, struct err *e)
{
    struct jobfile_origin origin;
    int rc = jobfile_origin_peek(path, &origin, e);

    (void)h;
    if (rc != 0 || origin.cluster_id[0] == 0)
        return rc;
    return err_set(
        e, LEAT_EINVAL,
        "%s has offsets of the Kafka cluster %s, which are invalid in the embedded broker: move "
        "the job's directory back, or move it away to let the job start over",
        path, origin.cluster_id);
}

static bool backend_is_compacted(struct backend *h, const char *topic)
{
    struct broker_topic t;

    return broker_topic_info(h->broker, bytes_str(topic), &t, NULL) == 0 &&
           (t.config.cleanup_policy & CLEANUP_COMPACT);
}

static bool backend_requires_ids(struct backend *h, const char *topic, bool key)
{
    struct broker_topic t;

    return broker_topic_info(h->broker, bytes_str(topic), &t, NULL) == 0 &&
           (key ? t.config.schemas.key : t.config.schemas.value);
}

// --- status and metrics ---

static void write_note(void *arg, const char *note)
{
    json_put_text(arg, NULL, note);
}

static void put_compaction(struct broker *b, struct buf *json)
{
    struct compaction_stats f;

    json_put_open(json, "compaction", '{');
    json_put_open(json, "notes", '[');
    broker_compaction(b, &f, write_note, json);
    json_put_close(json, ']');
    json_put_int(json, "passes", f.passes);
    json_put_int(json, "removed_records", f.removed_records);
    json_put_close(json, '}');
}

// Writes {"state":"ok"}, or a state with a "why": "full" (records are rejected until there is
// space), "failed" (partitions reject writes until a restart) or "damaged" (found by the scrubber,
// or by the checksum of meta.db).
static void put_storage(struct broker *b, struct buf *json)
{
    struct broker_storage s;
    struct scrub_status scrub;

    broker_storage(b, &s);
    scrubber_status(b, &scrub);
    const char *damage = s.suspect != NULL ? s.suspect : scrub.why;
    const char *why = s.full || s.stopped > 0 ? s.why.text : damage;
    const char *working = scrub.damaged_files > 0 || s.suspect != NULL ? "damaged" : "ok";
    json_put_open(json, "storage", '{');
    json_put_text(json, "state", s.full ? "full" : s.stopped > 0 ? "failed" : working);
    if (why[0] != 0)
        json_put_text(json, "why", why);
    json_put_close(json, '}');
}

static void backend_status(struct backend *h, struct buf *json)
{
    bool durable = container_of(h, struct embedded_backend, backend)->config->durable;
    struct broker_stats s;

    broker_stats(h->broker, &s);
    json_put_text(json, "cluster_id", broker_cluster_id(h->broker));
    json_put_bool(json, "durable", durable);
    json_put_int(json, "connections", s.connections);
    json_put_int(json, "topics", s.topics);
    json_put_int(json, "groups", s.groups);
    put_storage(h->broker, json);
    put_compaction(h->broker, json);
}

static void backend_metrics(struct backend *h, struct prometheus *s)
{
    metrics_of_broker(
        s, h->broker,
        container_of(h, struct embedded_backend, backend)->config->options.all_metrics);
}

// --- lifecycle ---

int embedded_backend_listen(struct embedded_backend *own, struct err *e)
{
    struct backend *h = &own->backend;
    int rc = broker_start(h->broker, e);

    if (rc == LEAT_EBUSY) {
        struct err taken = *e;

        return err_set(e, rc, "%s. Choose another port with --kafka-listen", taken.text);
    }
    if (rc != 0)
        return rc;
    own->address = address_text(own->config->kafka.at[0].host, broker_port(h->broker));
    h->address = own->address.text;
    return 0;
}

static int backend_start(struct backend *h, struct err *e)
{
    struct embedded_backend *own = container_of(h, struct embedded_backend, backend);
    int rc = topics_ensure(h->broker, own->config->topics, own->config->n_topics, e);

    // The broker and the jobs report failed writes themselves, and each append tests the disk.
    h->lease = lease_new(&(struct lease_config){.ignores_errors = true});
    if (rc == 0)
        rc = lease_start(h->lease, e);
    return rc == 0 ? embedded_backend_listen(own, e) : rc;
}

void embedded_backend_deinit(struct embedded_backend *own)
{
    if (own->backend.broker != NULL)
        broker_stop(own->backend.broker);
    broker_free(own->backend.broker);
    fs_gate_free(own->backend.gate);
}

static void backend_free(struct backend *h)
{
    struct embedded_backend *own = container_of(h, struct embedded_backend, backend);

    embedded_backend_deinit(own);
    lease_free(h->lease);
    heap_free(own);
}

static const struct backend_ops backend_ops = {.start = backend_start,
                                               .free = backend_free,
                                               .check_file = backend_check_file,
                                               .attach = backend_attach,
                                               .is_compacted = backend_is_compacted,
                                               .requires_ids = backend_requires_ids,
                                               .status = backend_status,
                                               .metrics = backend_metrics};

void embedded_backend_init(struct embedded_backend *own, const struct server_config *c,
                           struct broker_config *b)
{
    *own = (struct embedded_backend){.backend.ops = &backend_ops, .config = c};
    broker_config_default(b);
    b->apis = &api_table;
    b->fs = own->backend.gate = fs_gate_new();
    b->clock = clock_system();
    b->clock_doubt = clock_jump_doubt(clock_jump_of_process());
    b->audit = c->audit;
    b->data_dir = c->data_dir;
    b->list_jobs = job_positions_list;
    b->listeners = c->kafka;
    b->auth = c->auth;
    b->auto_create = c->options.auto_create;
    b->durable = c->durable;
    b->default_partitions = c->options.default_partitions;
    b->holds_level = c->holds_level;
    b->initial_rebalance_delay_ms = c->rebalance_delay_ms;
    if (c->options.offsets_retention_ms != 0)
        b->offsets_retention_ms = c->options.offsets_retention_ms;
    b->settings = c->broker_settings;
    b->n_settings = c->n_broker_settings;
}

int backend_open_embedded(struct backend **out, const struct server_config *c, struct err *e)
{
    struct embedded_backend *own = heap_alloc(sizeof *own);
    struct broker_config b;

    embedded_backend_init(own, c, &b);
    *out = &own->backend;
    return broker_open(&own->backend.broker, &b, e);
}
