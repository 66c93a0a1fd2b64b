// SPDX-License-Identifier: Apache-2.0
//
// Tests the decisions of membership against the real cluster state and a model of Raft, in which
// every change commits at once; and the stored and sent forms of an identity.
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/cluster/membership_message.h"
#include "runtime/io/file.h"
#include "tests/support/unit.h"

#define GOLDEN "tests/golden/cluster"

// The leader, which is node 1.
static struct {
    struct nodes_config nodes;
    struct node_file self;
    struct cluster_state state;
    struct membership_raft raft;
    struct address addresses[CLUSTER_NODES_MAX];
    struct membership_hello hellos[CLUSTER_NODES_MAX]; // by the order in which they were made
    struct err why;
} w;

static struct membership_view view_with(const struct membership_hello *hello)
{
    return (struct membership_view){&w.nodes, &w.self, &w.raft, hello, hello != NULL};
}

static struct membership_hello hello_of(int32_t number, const char *host)
{
    struct membership_hello h = {
        .file = {.id = {number, uuid_random()}, .cluster = w.self.cluster, .origin = w.self.origin},
        .record = {.peer.port = 9094, .level = 1},
        .is_complete = number != 0};

    h.record.id = h.file.id;
    h.record.starts = h.file.starts = 1;
    snprintf(h.record.peer.host, sizeof h.record.peer.host, "%s", host);
    return h;
}

static struct membership_server *server(int32_t node)
{
    for (int i = 0; i < w.raft.n_servers; i++) {
        if (w.raft.servers[i].node == node) {
            return &w.raft.servers[i];
        }
    }
    return NULL;
}

static void configure(const struct membership_effect *effect)
{
    struct membership_server servers[CLUSTER_NODES_MAX];
    struct address addresses[CLUSTER_NODES_MAX];

    assert_in_range(effect->n_servers, w.raft.n_servers - 1, w.raft.n_servers + 1);
    for (int i = 0; i < effect->n_servers; i++) {
        const struct membership_server *old = server(effect->servers[i].node);

        servers[i] = old != NULL ? *old : effect->servers[i];
        servers[i].is_voter = effect->servers[i].is_voter;
        servers[i].address = w.addresses[i].text;
        snprintf(addresses[i].text, sizeof addresses[i].text, "%s", effect->servers[i].address);
    }
    w.raft.n_servers = effect->n_servers;
    memcpy(w.raft.servers, servers, (size_t)effect->n_servers * sizeof servers[0]);
    memcpy(w.addresses, addresses, (size_t)effect->n_servers * sizeof addresses[0]);
}

static bool carry_out(const struct membership_effect *effect)
{
    if (effect->kind == MEMBERSHIP_DO_PROPOSE) {
        assert_int_equal(cluster_state_apply(&w.state, &effect->command, &w.why), 0);
    } else if (effect->kind == MEMBERSHIP_DO_CONFIGURE) {
        configure(effect);
    }
    return effect->kind != MEMBERSHIP_DO_NOTHING;
}

static void settle(const struct membership_hello *hello)
{
    struct membership_view v = view_with(hello);
    struct membership_effect effect;
    int n = 0;

    do {
        assert_true(n++ < 20);
        membership_step(&v, &effect);
    } while (carry_out(&effect));
}

static enum membership_verdict judge(const struct membership_hello *hello, int32_t *number)
{
    struct membership_view v = view_with(NULL);

    return membership_judge(&v, hello, number != NULL ? number : &(int32_t){0}, &w.why);
}

static int request(struct membership_request r)
{
    struct membership_view v = view_with(NULL);
    struct membership_effect effect;
    int rc = membership_step_request(&v, &r, false, &effect, &w.why);

    if (carry_out(&effect)) {
        settle(NULL);
        rc = membership_step_request(&v, &r, true, &effect, &w.why);
    }
    return rc;
}

// Commits the set whose members are the given digits.
static void set_in_sync(const char *nodes)
{
    w.state.in_sync = (struct in_sync_record){.epoch = 1, .leader = 1};
    for (; *nodes != 0; nodes++) {
        w.state.in_sync.members[w.state.in_sync.n_members++] = w.hellos[*nodes - '1'].file.id;
    }
}

static void join(const char *host, int32_t expected)
{
    struct membership_hello empty = hello_of(0, host);
    int32_t number = 0;

    assert_int_equal(judge(&empty, &number), VERDICT_WELCOME);
    assert_int_equal(number, expected);
    w.hellos[number - 1] = hello_of(number, host);
    settle(&w.hellos[number - 1]);
    assert_false(server(number)->is_voter);
    server(number)->is_heard = server(number)->has_log = true;
    settle(NULL);
    assert_false(server(number)->is_voter); // it lacks the records
    server(number)->is_current = true;
    settle(NULL);
    assert_true(server(number)->is_voter);
}

static int form(void **state)
{
    (void)state;
    memset(&w, 0, sizeof w);
    w.nodes = (struct nodes_config){.peers = {"a:9094", "b:9094", "c:9094"}, .n_peers = 3};
    w.self = (struct node_file){.cluster = uuid_random(), .origin = uuid_random(), .n_founders = 3};
    w.hellos[0] = hello_of(1, "a");
    w.self.id = w.hellos[0].file.id;
    w.raft = (struct membership_raft){.term = 1,
                                      .leader = 1,
                                      .is_leading = true,
                                      .state = &w.state,
                                      .servers = {{1, "a:9094", true, true, true, true, false}},
                                      .n_servers = 1};
    assert_int_equal(membership_count_founders(&w.state, 3), 3);
    set_in_sync("1");
    settle(&w.hellos[0]);
    join("c", 3); // the numbers follow the list, whoever comes first
    join("b", 2);
    set_in_sync("123");
    return 0;
}

static void test_an_empty_directory_replaces_a_silent_node(void **state)
{
    struct membership_hello empty = hello_of(0, "c"), late = empty;

    (void)state;
    settle(&empty);
    assert_non_null(cluster_state_node(&w.state, 3)); // it is still heard
    server(3)->is_heard = false;
    late.file.id.disk = w.hellos[2].file.id.disk;
    settle(&late);
    assert_non_null(cluster_state_node(&w.state, 3));

    settle(&empty);
    assert_true(membership_is_leaving(&w.state, 3));
    assert_non_null(server(3)); // it stays a voter while it is in the set
    assert_int_equal(membership_count_founders(&w.state, 3), 2);
    set_in_sync("12");
    settle(NULL);
    assert_null(server(3));
    join("c", 4);
    assert_int_equal(judge(&w.hellos[2], NULL), VERDICT_EXPELLED);
}

static void test_an_older_copy_of_a_directory_is_expelled(void **state)
{
    struct membership_hello restarted = w.hellos[1], clone;

    (void)state;
    restarted.record.starts = restarted.file.starts = 2;
    restarted.record.process = restarted.file.process = 77;
    settle(&restarted);
    assert_int_equal(judge(&restarted, NULL), VERDICT_ACCEPTED);
    clone = restarted;
    clone.file.process = 78;
    w.raft.is_leading = false; // any node can tell
    assert_int_equal(judge(&w.hellos[1], NULL), VERDICT_EXPELLED);
    assert_int_equal(judge(&clone, NULL), VERDICT_EXPELLED);
    assert_non_null(strstr(w.why.text, "older copy of node 2"));

    failpoint_arm("accept_stale_directory");
    assert_int_equal(judge(&clone, NULL), VERDICT_WAIT);
    failpoint_arm(NULL);
}

static void test_other_clusters_and_old_releases_are_refused(void **state)
{
    struct membership_hello other = w.hellos[1], old = w.hellos[1];

    (void)state;
    other.file.cluster = uuid_random();
    assert_int_equal(judge(&other, NULL), VERDICT_REFUSED);
    other.file.recovered_ms = 5; // this node is the one that was left out
    assert_int_equal(judge(&other, NULL), VERDICT_WAIT);
    w.self.recovered_ms = 6;
    assert_int_equal(judge(&other, NULL), VERDICT_EXPELLED);

    w.state.level = 2;
    memcpy(w.state.level_version, "9.9.9", sizeof "9.9.9");
    assert_int_equal(judge(&old, NULL), VERDICT_REFUSED);
    assert_non_null(strstr(w.why.text, "install leat 9.9.9"));
}

static void test_a_node_moves_only_to_a_free_address(void **state)
{
    struct membership_hello moved = w.hellos[1];

    (void)state;
    moved.record.peer.host[0] = 'c';
    assert_int_equal(judge(&moved, NULL), VERDICT_REFUSED);
    moved.record.peer.host[0] = 'd';
    settle(&moved);
    assert_string_equal(server(2)->address, "d:9094");
    assert_true(server(2)->is_voter);
}

static void test_only_added_nodes_join(void **state)
{
    struct membership_hello empty = hello_of(0, "d");

    (void)state;
    settle(&empty);
    assert_int_equal(judge(&empty, NULL), VERDICT_WAIT);
    assert_non_null(strstr(w.why.text, "leat nodes add d:9094"));
    assert_int_equal(request((struct membership_request){MEMBERSHIP_ADD, "b", 0}), LEAT_EEXISTS);
    assert_int_equal(request((struct membership_request){MEMBERSHIP_ADD, "0.0.0.0", 0}),
                     LEAT_EINVAL);
    for (const char *host = "d\0d\0e\0f\0g\0"; *host != 0; host += 2) {
        assert_int_equal(request((struct membership_request){MEMBERSHIP_ADD, host, 0}), 1);
    }
    assert_int_equal(request((struct membership_request){MEMBERSHIP_ADD, "h", 0}), LEAT_ELIMIT);
    assert_int_equal(request((struct membership_request){MEMBERSHIP_REMOVE, NULL, 7}), 1);
    join("d", 4);
}

static void test_a_removal_never_stops_writes(void **state)
{
    (void)state;
    set_in_sync("12");
    assert_int_equal(request((struct membership_request){MEMBERSHIP_REMOVE, NULL, 2}),
                     LEAT_EEXISTS);
    assert_int_equal(request((struct membership_request){MEMBERSHIP_LEAD, NULL, 3}), LEAT_EEXISTS);
    assert_int_equal(request((struct membership_request){MEMBERSHIP_REMOVE, NULL, 3}), 1);
    assert_null(server(3));
    assert_int_equal(request((struct membership_request){MEMBERSHIP_REMOVE, NULL, 3}),
                     LEAT_ENOTFOUND);
    assert_int_equal(request((struct membership_request){MEMBERSHIP_REMOVE, NULL, 2}),
                     LEAT_EEXISTS);
}

static void test_stored_and_sent_forms_still_open(void **state)
{
    struct membership_hello hello;
    struct membership_reply reply;
    struct buf text = BUF_EMPTY, again = BUF_EMPTY;
    struct node_file f;

    (void)state;
    assert_int_equal(node_file_load(GOLDEN, &f, NULL), 0);
    assert_true(f.id.number == 2 && f.starts == 7 && f.process == (1ULL << 62) + 1);
    assert_true(f.is_recorded && f.has_log && !f.is_founder && f.n_founders == 3);
    assert_int_equal(io_file_load(GOLDEN "/node", 4096, &text, NULL), 0);
    node_file_write_json(&f, NULL, &again);
    assert_memory_equal(again.p, text.p, text.n - 1);

    assert_int_equal(io_file_load(GOLDEN "/hello", 4096, &text, NULL), 0);
    assert_int_equal(membership_hello_decode(buf_bytes(&text), &hello), 0);
    assert_true(hello.is_complete && hello.record.starts == 7 && hello.record.peer.port == 9094);
    assert_int_equal(membership_hello_decode(bytes_of(text.p, text.n / 2), &hello), LEAT_EPROTO);
    assert_int_equal(io_file_load(GOLDEN "/welcome", 4096, &text, NULL), 0);
    assert_int_equal(membership_reply_decode(buf_bytes(&text), &reply), 0);
    assert_true(reply.verdict == VERDICT_WELCOME && reply.number == 4);
    assert_true(uuid_eq(reply.file.cluster, f.cluster));
    buf_deinit(&text);
    buf_deinit(&again);
}

int suite_membership(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_empty_directory_replaces_a_silent_node, form),
        cmocka_unit_test_setup(test_an_older_copy_of_a_directory_is_expelled, form),
        cmocka_unit_test_setup(test_other_clusters_and_old_releases_are_refused, form),
        cmocka_unit_test_setup(test_a_node_moves_only_to_a_free_address, form),
        cmocka_unit_test_setup(test_only_added_nodes_join, form),
        cmocka_unit_test_setup(test_a_removal_never_stops_writes, form),
        cmocka_unit_test(test_stored_and_sent_forms_still_open),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
