// SPDX-License-Identifier: Apache-2.0
//
// Three raft threads with real files, and with real peer ports on loopback. An election may happen
// at any time, so proposals are repeated until they are applied.
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/tmpdir.h"
#include "runtime/cluster/raft_db.h"
#include "runtime/cluster/raft_thread.h"
#include "runtime/peer/peer_port.h"
#include "runtime/peer/peer_secret.h"
#include "tests/support/unit.h"

enum { NODES = 3, TIMEOUT_MS = 100, PATIENCE_MS = 60 * 1000, RETRY_MS = 200 };

struct node {
    int32_t number;
    struct peer_port *port;
    struct raft_db *db;
    struct raft_thread *thread;
    char cluster; // its credentials

    // The fields below are guarded by `lock`.
    int64_t applied, snapshot_index;
    char last; // the first byte of the last command
    int n_restores, n_refusals;
    int32_t leader;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed;
static struct node nodes[NODES];
static struct arena arena;
static const char *dir;

static void unlock_and_signal(void)
{
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

// --- a node ---

static void on_changed(void *arg, const struct raft_view *view)
{
    pthread_mutex_lock(&lock);
    ((struct node *)arg)->leader = view->leader;
    unlock_and_signal();
}

static void apply(struct node *n, int64_t index, struct bytes data, bool is_snapshot)
{
    pthread_mutex_lock(&lock);
    ASSERT(is_snapshot ? index > n->applied : index == n->applied + 1);
    n->applied = index;
    n->n_restores += is_snapshot;
    if (data.n > 0)
        n->last = (char)data.p[0];
    unlock_and_signal();
    raft_thread_applied(n->thread, index);
}

static void on_committed(void *arg, const struct raft_log_entry *entry)
{
    apply(arg, entry->index, entry->data, false);
}

static void on_restore(void *arg, int64_t index, struct bytes data)
{
    apply(arg, index, data, true);
}

static void on_wants_snapshot(void *arg)
{
    struct node *n = arg;

    pthread_mutex_lock(&lock);
    raft_thread_snapshot(n->thread, n->applied, bytes_of(&n->last, 1));
    n->snapshot_index = n->applied;
    unlock_and_signal();
}

static void write_credentials(void *arg, struct buf *out)
{
    buf_append_byte(out, (uint8_t)((struct node *)arg)->cluster);
}

static int check_credentials(void *arg, int32_t node, struct bytes credentials, struct err *e)
{
    struct node *n = arg;

    if (credentials.n == 1 && credentials.p[0] == n->cluster)
        return 0;
    pthread_mutex_lock(&lock);
    n->n_refusals++;
    unlock_and_signal();
    return err_set(e, LEAT_EFENCED, "node %d belongs to another cluster", node);
}

static void start(struct node *n)
{
    static const struct raft_listener listener = {.changed = on_changed,
                                                  .committed = on_committed,
                                                  .restore = on_restore,
                                                  .wants_snapshot = on_wants_snapshot};
    struct raft_thread_config config = {.node = n->number,
                                        .address = peer_port_address(n->port),
                                        .db = n->db,
                                        .port = n->port,
                                        .credentials = {write_credentials, check_credentials, n},
                                        .timeout_ms = TIMEOUT_MS,
                                        .applied_index = n->applied,
                                        .snapshot_every = 5};

    assert_int_equal(raft_thread_open(&n->thread, &config, NULL), 0);
    raft_thread_listen(n->thread, &listener, n);
    assert_int_equal(raft_thread_start(n->thread, NULL), 0);
}

static void stop(struct node *n)
{
    raft_thread_free(n->thread);
    n->thread = NULL;
}

// Opens the ports and the files of three voters.
static void form(const char *secret)
{
    struct raft_log_snapshot first = {.index = RAFT_FIRST_INDEX, .members.n = NODES};
    struct peer_config port = {.host = "127.0.0.1", .port_given = true, .secret_file = secret};

    for (int i = 0; i < NODES; i++) {
        struct raft_member *m = &first.members.at[i];

        nodes[i] = (struct node){.number = i + 1, .cluster = 'A'};
        assert_int_equal(peer_port_open(&nodes[i].port, &port, NULL, NULL, NULL), 0);
        *m = (struct raft_member){.node = i + 1, .is_voter = true};
        snprintf(m->address, sizeof m->address, "%s", peer_port_address(nodes[i].port));
    }
    for (struct node *n = nodes; n < nodes + NODES; n++) {
        struct raft_db_config db = {arena_printf(&arena, "%s/%d", dir, n->number), n->number,
                                    .create = true};

        assert_int_equal(mkdir(db.data_dir, 0700), 0);
        assert_int_equal(raft_db_open(&n->db, &db, NULL), 0);
        assert_int_equal(raft_driver_bootstrap(&raft_db_ops, n->db, &first, bytes_str(">"), NULL),
                         0);
    }
}

// --- waiting ---

#define AWAIT(condition)                                                                           \
    do {                                                                                           \
        int64_t deadline = cond_deadline(PATIENCE_MS);                                             \
        pthread_mutex_lock(&lock);                                                                 \
        while (!(condition) && cond_wait_until(&changed, &lock, deadline)) {                       \
        }                                                                                          \
        bool holds = (condition);                                                                  \
        pthread_mutex_unlock(&lock);                                                               \
        assert_true(holds);                                                                        \
    } while (0)

// Proposes a command on a node, which need not lead, until that node has applied it.
static void commit(struct node *n, struct bytes command)
{
    bool is_applied = false;

    for (int attempt = 0; !is_applied; attempt++) {
        int64_t deadline = cond_deadline(RETRY_MS);

        assert_true(attempt < PATIENCE_MS / RETRY_MS);
        raft_thread_propose(n->thread, 0, command, NULL, NULL);
        pthread_mutex_lock(&lock);
        while (n->last != (char)command.p[0] && cond_wait_until(&changed, &lock, deadline)) {
        }
        is_applied = n->last == (char)command.p[0];
        pthread_mutex_unlock(&lock);
    }
}

// --- tests ---

static void survive_the_loss_of_the_leader(void)
{
    static const uint8_t large[300 * 1024] = {'L'};
    struct node *old = NULL;

    for (struct node *n = nodes; n < nodes + NODES; n++)
        start(n);
    for (struct node *n = nodes; n < nodes + NODES; n++)
        commit(n, bytes_of(&"abc"[n - nodes], 1));
    commit(nodes, bytes_of(large, sizeof large));
    AWAIT(nodes[1].last == 'L' && nodes[0].leader != 0 && (old = &nodes[nodes[0].leader - 1]));
    stop(old);

    struct node *a = &nodes[old->number % NODES], *b = &nodes[(old->number + 1) % NODES];
    int n_restores = old->n_restores;
    for (const char *c = "defghijklmnopqrst"; *c != 0; c++)
        commit(a, bytes_of(c, 1));
    AWAIT(a->snapshot_index > old->applied + 6 && b->snapshot_index > old->applied + 6);
    start(old);
    AWAIT(old->last == 't' && old->n_restores > n_restores);
}

static void a_cluster_survives_the_loss_of_its_leader(void **state)
{
    (void)state;
    form(NULL);
    survive_the_loss_of_the_leader();
}

static void it_does_so_with_tls(void **state)
{
    const char *secret = arena_printf(&arena, "%s/secret", dir);

    (void)state;
    assert_int_equal(peer_secret_create(secret, NULL), 0);
    form(secret);
    survive_the_loss_of_the_leader();
}

static void note_result(void *arg, int rc, int64_t index, int64_t term, const struct err *e)
{
    (void)index, (void)term, (void)e;
    pthread_mutex_lock(&lock);
    *(int *)arg = rc;
    unlock_and_signal();
}

static void a_node_with_other_credentials_is_left_out(void **state)
{
    int rc = 1;

    (void)state;
    form(NULL);
    nodes[2].cluster = 'B';
    for (struct node *n = nodes; n < nodes + NODES; n++)
        start(n);
    commit(nodes, bytes_str("a"));
    AWAIT(nodes[0].n_refusals > 0 && nodes[1].n_refusals > 0);
    raft_thread_propose(nodes[2].thread, 0, bytes_str("b"), note_result, &rc);
    AWAIT(rc == LEAT_EFENCED);
    raft_thread_stop(nodes[2].thread);
    assert_int_equal(nodes[2].last, '>');
    raft_thread_propose(nodes[2].thread, 0, bytes_str("b"), note_result, &rc);
    assert_int_equal(rc, LEAT_ECANCELED);
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena);
    return tmpdir_create(&arena, &dir, NULL);
}

static int teardown(void **state)
{
    (void)state;
    for (struct node *n = nodes; n < nodes + NODES; n++) {
        stop(n);
        raft_db_close(n->db);
        peer_port_close(n->port);
    }
    tmpdir_remove(dir);
    arena_deinit(&arena);
    return 0;
}

int suite_raft_thread(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_cluster_survives_the_loss_of_its_leader),
        TEST(it_does_so_with_tls),
        TEST(a_node_with_other_credentials_is_left_out),
    };

    cond_init(&changed);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
