// SPDX-License-Identifier: Apache-2.0
//
// The feature level of a cluster's nodes and of the processes with --replicate.
#include "runtime/server/level_control.h"

#include <poll.h>

#include "runtime/auth/token.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/metadata_command_queue.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/metadata/metadata_peek.h"
#include "runtime/broker/metadata/stored_redactions.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/marker_file.h"

// The time after which a new deployment begins without heartbeats, which ACLs may forbid.
enum { HEARTBEAT_WAIT_MS = 10000 };
enum { ADOPTION_WAIT_MS = 8000, ADOPTION_POLL_MS = 50 };

// A single server with an overlap or redactions would form its cluster at a higher level. It must
// be refused before its directory becomes a node's, which `leat token` changes only through a
// running cluster.
static int check_can_hold(const char *data_dir, struct err *e)
{
    char *path = heap_printf(PATH_META, data_dir);
    struct token rotated;
    bool is_single = datadir_check(fs_posix(), data_dir, NULL) == DATADIR_EMBEDDED;
    bool has_overlap = is_single && metadata_peek_overlap(path, &rotated);
    bool is_purged = is_single && stored_redactions_exist(path);

    heap_free(path);
    if (is_purged)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "%s has been purged, so its cluster needs feature level %d: start without "
                       "--hold-level, and with this release on all nodes",
                       data_dir, LEVEL_OF(REDACTIONS));
    if (!has_overlap)
        return 0;
    return err_set(e, LEAT_EUNSUPPORTED,
                   "token %s has two secrets, which a cluster can store only at feature level %d: "
                   "run `leat token end-overlap %s`, or start without --hold-level",
                   rotated.name, LEVEL_OF(TOKEN_OVERLAP), rotated.name);
}

int level_control_start(const struct server_config *c, struct err *e)
{
    struct arena a = {0};
    int stored = marker_read_number(arena_printf(&a, PATH_LEVEL, c->data_dir));

    arena_deinit(&a);
    if (c->replication.enabled && stored > FEATURE_LEVEL)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "%s uses feature level %d, but this release knows only level %d: install "
                       "the release that the other processes run",
                       c->data_dir, stored, FEATURE_LEVEL);
    if (c->holds_level)
        feature_level_hold();
    if (c->replication.enabled)
        feature_level_set(stored > 0 ? stored : FEATURE_LEVEL_FIRST);
    return c->holds_level && c->nodes.n_peers > 0 ? check_can_hold(c->data_dir, e) : 0;
}

// --- with --replicate ---

static int store(struct server *s, int level, struct err *e)
{
    struct arena a = {0};
    int rc = marker_write(arena_printf(&a, PATH_LEVEL, server_settings(s)->data_dir),
                          arena_printf(&a, "%d", level), e);

    arena_deinit(&a);
    return rc;
}

void level_control_adopt(struct server *s, int level)
{
    struct err e = {0};

    if (level <= feature_level() || server_home(s)->cluster != NULL)
        return;
    if (store(s, level, &e) != 0)
        warn_server(CODE("operation-failed"), "server", "the feature level is not stored: %s",
                    e.text);
    feature_level_set(level);
    trace(TRACE_INFO, "server", "feature level %d is now in use", level);
}

static struct peer_levels peer_levels_of(struct server *s)
{
    return server_home(s)->ops->peer_levels(server_home(s));
}

void level_control_begin_deployment(struct server *s)
{
    if (server_home(s)->cluster != NULL || feature_level_is_held())
        return;

    struct peer_levels peers = peer_levels_of(s);
    if (!peers.is_held && (peers.have_replied || server_uptime_ms(s) > HEARTBEAT_WAIT_MS))
        level_control_adopt(s, peers.common);
}

// Raises the level of this process, and tells whether another one may use a lower level.
static int raise_here(struct server *s, void *is_lower, struct err *e)
{
    struct peer_levels peers = peer_levels_of(s);

    *(bool *)is_lower = peers.is_lower || !peers.have_replied;
    if (feature_level() >= FEATURE_LEVEL)
        return feature_level();
    if (peers.outdated[0] != 0)
        return err_set(e, LEAT_EEXISTS,
                       "the process at %s runs an older release: upgrade it first. A process "
                       "that has stopped still counts for one session timeout",
                       peers.outdated);
    if (!peers.is_complete)
        return err_set(e, LEAT_EBUSY,
                       "the other processes' releases are known only after one session timeout "
                       "of heartbeats: repeat the command, and if that fails too, see the log");

    int rc = store(s, FEATURE_LEVEL, e);
    if (rc == 0)
        level_control_adopt(s, FEATURE_LEVEL);
    return rc != 0 ? rc : FEATURE_LEVEL;
}

// Only heartbeats spread the level, so it would be lost if this process ended before the next one.
static int raise_among_processes(struct server *s, struct err *e)
{
    int64_t deadline = clock_mono_ms(clock_system()) + ADOPTION_WAIT_MS;
    bool is_lower = false;
    int rc;

    while ((rc = server_on_main(s, raise_here, &is_lower, e)) > 0 && is_lower) {
        if (clock_mono_ms(clock_system()) > deadline)
            return err_set(e, LEAT_EBUSY,
                           "this process uses feature level %d, but cannot confirm yet that all "
                           "others do: repeat the command",
                           rc);
        (void)poll(NULL, 0, ADOPTION_POLL_MS);
    }
    return rc;
}

// --- in a cluster ---

static int raise_among_nodes(struct broker *broker, struct err *e)
{
    struct cluster_command c = {.kind = CLUSTER_LEVEL_RAISED, .level = cluster_known_level()};
    struct buf encoded = BUF_EMPTY;
    struct cluster_state state;

    (void)metadata_log_state(broker, &state);
    if (cluster_state_level(&state) >= c.level)
        return cluster_state_level(&state);
    for (const struct node_record *n = state.nodes; n < state.nodes + state.n_nodes; n++)
        if (n->level < c.level)
            return err_set(e, LEAT_EEXISTS, "node %d runs leat %s: upgrade or remove it first",
                           n->id.number, n->version);
    cluster_command_encode(&c, &encoded);

    int rc = broker_submit_and_wait(
        broker, &(struct metadata_command){.kind = METADATA_CLUSTER, .name = buf_bytes(&encoded)},
        e);
    buf_deinit(&encoded);
    if (rc == 0)
        trace(TRACE_INFO, "server", "feature level %d is now in use", c.level);
    return rc != 0 ? rc : c.level;
}

// --- both ---

void level_control_tick(struct server *s)
{
    struct cluster_state state;

    if (server_home(s)->cluster != NULL) {
        (void)metadata_log_state(server_home(s)->broker, &state);
        feature_level_set(cluster_state_level(&state));
    } else if (server_settings(s)->replication.enabled) {
        level_control_adopt(s, peer_levels_of(s).highest_used);
    }
}

int level_control_raise(struct server *s, struct err *e)
{
    if (server_home(s)->cluster != NULL)
        return raise_among_nodes(server_home(s)->broker, e);
    return server_settings(s)->replication.enabled ? raise_among_processes(s, e) : feature_level();
}
