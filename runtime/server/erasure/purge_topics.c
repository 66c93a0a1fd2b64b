// SPDX-License-Identifier: Apache-2.0
//
// What the wait for redactions does about a node:
//
//   its report of the version   in the in-sync set                    outside of it
//   lacks the topic             nothing                               nothing
//   is missing, or has it       waits                                 notes it
//   has an error for it         waits for a repair, and then notes    notes it
//
// Before redactions are forgotten, it waits for every node and topic without a time limit.
#include "runtime/server/erasure/purge_stages.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/storage/compaction_reader_positions.h"
#include "runtime/broker/storage/redaction_scheduler.h"
#include "runtime/broker/storage/redactions.h"
#include "runtime/engine/entities/decided_commands.h"
#include "runtime/jobs/job_positions.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/record/json_get.h"
#include "runtime/server/peers.h"

enum { REPAIR_MS = 30 * 1000 };

struct node_progress {
    bool is_clean;
    int64_t bytes;
    const char *error;
};

struct wait {
    struct purge *purge;
    const char *topic; // NULL: all topics, on all nodes
    int64_t version, total_bytes;
    int64_t working_ms; // the last time at which no node had an error
    struct arena arena;
    struct cluster_state cluster;
    struct node_progress nodes[CLUSTER_NODES_MAX];
};

static bool is_single(const struct wait *w)
{
    return w->purge->host->home->cluster == NULL;
}

static void read_report(void *arg, const struct peer_report *r)
{
    struct wait *w = arg;
    struct arena *a = &w->arena;
    struct node_progress is = {.is_clean = true};
    struct value report, item;
    struct value_iter it;

    if (r->redactions.n == 0 || value_decode(FORMAT_JSON, r->redactions, a, &report, NULL) != 0 ||
        json_get_int(&report, "version", -1, a) < w->version)
        return;
    struct value pending = json_get(&report, "pending", a);
    if (!value_is_array(&pending))
        return;
    value_iter_init(&it, &pending, a);
    while (value_iter_next(&it, &(struct bytes){0}, &item, NULL) == 1) {
        if (w->topic != NULL && !bytes_eq_str(json_get_bytes(&item, "topic", a), w->topic))
            continue;
        is.is_clean = false;
        is.bytes += json_get_int(&item, "bytes", 0, a);
        is.error = json_get_text(&item, "error", is.error, a);
    }
    for (int32_t i = 0; i < w->cluster.n_nodes; i++)
        if (is_single(w) || w->cluster.nodes[i].id.number == json_get_int(&report, "node", 0, a))
            w->nodes[i] = is;
}

static void read_reports(struct wait *w)
{
    struct broker *b = w->purge->host->home->broker;
    struct buf own = BUF_EMPTY;

    arena_reset(&w->arena);
    memset(w->nodes, 0, sizeof w->nodes);
    w->cluster.n_nodes = 1;
    if (!is_single(w)) {
        metadata_log_state(b, &w->cluster);
        server_peers_visit(w->purge->server, read_report, w);
    }
    redaction_report(b, &own);
    read_report(w, &(struct peer_report){.redactions = buf_bytes(&own)});
    buf_deinit(&own);
}

static bool is_in_sync(const struct wait *w, int32_t i)
{
    return is_single(w) || cluster_state_is_in_sync(&w->cluster, w->cluster.nodes[i].id.number);
}

static const char *name_of(struct wait *w, int32_t i)
{
    return is_single(w) ? "the server"
                        : arena_printf(&w->arena, "node %d", w->cluster.nodes[i].id.number);
}

// Returns what there is to wait for, or NULL. Sets the bytes that the slowest node has left.
static const char *node_to_wait_for(struct wait *w, int64_t *bytes)
{
    int64_t now = clock_mono_ms(clock_system());
    bool awaits_repair = w->topic == NULL || (!is_single(w) && now - w->working_ms < REPAIR_MS);
    bool has_error = false;
    const char *why = NULL;

    *bytes = 0;
    for (int32_t i = 0; i < w->cluster.n_nodes; i++) {
        const struct node_progress *n = &w->nodes[i];

        if (n->is_clean || (w->topic != NULL && !is_in_sync(w, i)))
            continue;
        *bytes = max_i64(*bytes, n->bytes);
        has_error |= n->error != NULL;
        if (!is_in_sync(w, i))
            why = arena_printf(
                &w->arena,
                "%s must apply earlier purges before more can be stored: start it, or remove it",
                name_of(w, i));
        else if (n->error == NULL)
            why = arena_printf(&w->arena, "%s is rewriting %s", name_of(w, i),
                               w->topic != NULL ? w->topic : "its topics");
        else if (awaits_repair)
            why = arena_printf(&w->arena, "%s: %s", name_of(w, i), n->error);
    }
    w->working_ms = has_error ? w->working_ms : now;
    return why;
}

static void note_node(struct wait *w, int32_t i)
{
    struct purge_note note = {PURGE_UNREACHED, "node", name_of(w, i), .count = -1,
                              .advice = "It is down or behind, and removes its copies when it has "
                                        "caught up. If it never returns, wipe its disk."};

    if (w->nodes[i].error != NULL) {
        note.advice =
            arena_printf(&w->arena, "The files on %s are rewritten once this is resolved: %s",
                         note.name, w->nodes[i].error);
        note.kind = "topic";
        note.name = w->topic;
    } else {
        note.name = arena_printf(&w->arena, "%d", w->cluster.nodes[i].id.number);
    }
    purge_note(w->purge, &note);
}

int purge_await_redactions(struct purge *p, const char *topic, struct err *e)
{
    struct wait w = {.purge = p, .topic = topic, .working_ms = clock_mono_ms(clock_system())};
    const char *why;
    int64_t bytes;

    if (p->host->home->broker == NULL || fail_switch("purge_awaits_no_segments"))
        return 0;
    int rc =
        p->is_preview ? 0 : broker_redactions_release(p->host->home->broker, topic, &w.version, e);
    if (rc != 0 || (w.version == 0 && !p->is_preview))
        return rc;
    for (read_reports(&w);
         rc == 0 && !p->is_preview && (why = node_to_wait_for(&w, &bytes)) != NULL;
         read_reports(&w)) {
        w.total_bytes = max_i64(w.total_bytes, bytes);
        rc = purge_progress(p, w.total_bytes - bytes, w.total_bytes, e);
        if (rc == 0)
            rc = purge_wait(p, why, e);
    }
    for (int32_t i = 0; rc == 0 && i < w.cluster.n_nodes; i++)
        if (p->is_preview ? !is_in_sync(&w, i) || w.nodes[i].error != NULL : !w.nodes[i].is_clean)
            note_node(&w, i);
    arena_deinit(&w.arena);
    return rc;
}

static int await_all(void *purge, struct err *e)
{
    return purge_await_redactions(purge, NULL, e);
}

// Returns 1 if the stored redactions were at their limit, and some are now dropped.
static int make_room(struct purge *p, struct err *e)
{
    struct broker *b = p->host->home->broker;
    int rc = b == NULL || p->is_preview ? 0 : broker_redactions_make_room(b, await_all, p, e);

    if (rc == 1)
        purge_note(p, &(struct purge_note){
                          PURGE_REMOVED, "redactions", "of earlier purges", .count = -1,
                          .advice = "All nodes have applied them. A segment file that is copied "
                                    "back from before them is no longer corrected."});
    return rc;
}

int purge_make_room(struct purge *p, struct err *e)
{
    int rc = make_room(p, e);

    return rc < 0 ? rc : 0;
}

// --- commands ---
//
// All decided commands are removed, as by retention. A refused or malformed command names no
// entity, and parameters need not be named like the events' fields.

static void note_reader(struct purge *p, const char *reader, int64_t n_unread, const char *advice)
{
    if (n_unread > 0)
        purge_note(p, &(struct purge_note){PURGE_REMOVED, "unread_commands", reader, n_unread,
                                           .advice = advice});
}

// Notes the other jobs and the groups that have not read all commands that are about to go.
static void note_readers(struct purge *p, struct slot *commands, int64_t end)
{
    struct broker *b = p->host->home->broker;
    const char *topic = partition_topic(broker_slot_partition(commands));
    int64_t start = partition_start(broker_slot_partition(commands));
    struct describe_groups *groups = NULL;
    struct bytes name = bytes_str(topic);
    struct positions jobs;
    struct err why = {0};

    positions_init(&jobs, b);
    jobs.for_retention = true;
    const char *own = arena_printf(&jobs.names, "job %s", hosted_job_name(p->job));
    if (describe_groups_reading(b, &name, 1, &groups, &why) != 0 ||
        job_positions_list(p->host->data_dir, &jobs, &why) != 0)
        purge_note(p, &(struct purge_note){PURGE_REMOVED, "unread_commands", "unknown readers", -1,
                                           .advice = why.text});
    for (size_t i = 0; i < jobs.n; i++)
        if (uuid_eq(jobs.list[i].topic, broker_slot_topic(commands)) &&
            strcmp(jobs.list[i].reader, own) != 0)
            note_reader(p, jobs.list[i].reader, end - max_i64(start, jobs.list[i].next),
                        "Let it catch up first, or it stops until `leat inputs resume` is run.");
    for (size_t i = 0; groups != NULL && i < groups->n; i++) {
        const struct describe_offset *o = described_group_offset(&groups->groups[i], topic, 0);

        if (o != NULL && o->committed >= 0)
            note_reader(p, arena_printf(&jobs.names, "group %.*s", BYTES_FMT(groups->groups[i].id)),
                        end - max_i64(start, o->committed),
                        "Let it catch up first, or its offset is reset.");
    }
    if (groups != NULL)
        describe_groups_free(groups);
    positions_deinit(&jobs);
}

// Lowers *end to the job's position, which is less if the topic has lost records since the check.
static int limit_to_decided(struct job *j, void *arg, struct err *e)
{
    int64_t *end = arg;

    *end = min_i64(*end, job_decided_commands_end(j));
    return *end >= 0 ? 0 : err_set(e, LEAT_EAGAIN, "the job has not opened its commands");
}

static int remove_commands(struct purge *p, const char *topic, struct err *e)
{
    struct broker *b = p->host->home->broker;
    int64_t end = p->commands_end;
    struct slot *slot;
    int rc = hosted_job_ask(p->job, limit_to_decided, &end, e);

    if (rc == 0)
        rc = broker_partition(b, bytes_str(topic), 0, &slot, e);
    if (rc != 0)
        return rc;
    int64_t n = end - partition_start(broker_slot_partition(slot));
    if (n > 0) {
        purge_note(p, &(struct purge_note){PURGE_REMOVED, "topic", topic, .count = n});
        note_readers(p, slot, end);
    }
    broker_slot_release(slot);
    if (p->is_preview)
        return 0;
    purge_assert_may_change(p);
    rc = purge_confirm(p, e);
    return rc != 0 ? rc : broker_redact_before(b, topic, 0, end, e);
}

// An import may have aborted transactions. The job never sees them, so no erasure covers them.
static int blank_aborted_events(struct purge *p, const char *topic, struct err *e)
{
    int64_t n;
    int rc, room = 0;

    do
        rc = broker_redact_aborted(p->host->home->broker, topic, p->is_preview, &n, e);
    while (rc == LEAT_ELIMIT && (room = make_room(p, e)) == 1);
    if (room < 0)
        return room;
    if (rc == 0 && n > 0)
        purge_note(p, &(struct purge_note){PURGE_REMOVED, "aborted_records", topic, .count = n});
    return rc;
}

// The first segment may likewise have imported events that were deleted before the job's start.
static int remove_deleted_events(struct broker *b, const char *topic, struct err *e)
{
    struct slot *slot;
    int rc = broker_partition(b, bytes_str(topic), 0, &slot, e);

    if (rc != 0)
        return rc;
    int64_t start = partition_start(broker_slot_partition(slot));
    broker_slot_release(slot);
    return broker_redact_before(b, topic, 0, start, e);
}

int purge_topics(struct purge *p, struct err *e)
{
    const struct plan *plan = p->job->plan;
    const struct plan_commands *all = plan_commands(plan);
    const char *topics[] = {all != NULL ? all->events_topic : NULL,
                            all != NULL ? all->commands_topic : NULL, plan->errors.dead};
    int rc = 0;

    if (p->host->home->broker == NULL)
        return 0;
    if (all != NULL)
        rc = blank_aborted_events(p, all->events_topic, e);
    if (rc == 0 && all != NULL && !p->is_preview)
        rc = remove_deleted_events(p->host->home->broker, all->events_topic, e);
    if (rc == 0 && all != NULL && p->commands_end > 0)
        rc = remove_commands(p, all->commands_topic, e);
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(topics); i++)
        if (topics[i] != NULL)
            rc = purge_await_redactions(p, topics[i], e);
    return rc;
}
