// SPDX-License-Identifier: Apache-2.0
//
// Scripted scenarios for the Raft driver, with storage in memory and a simulated clock. Each
// workaround with a negative control is also run without it.
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/cluster/raft_messages.h"
#include "tests/support/unit.h"

enum { NODES = 6, ENTRIES = 128, MESSAGES = 4096, TIMEOUT_MS = RAFT_TIMEOUT_MS_DEFAULT };

struct node {
    int32_t number;
    struct raft_driver *driver;
    bool is_cut, is_full, holds_applied;

    struct raft_stored stored;
    struct raft_log_entry entries[ENTRIES]; // by index
    struct buf data[ENTRIES], snapshot;

    int64_t delivered;
    struct buf state; // all commands, joined
    int n_restores;
};

struct message {
    int32_t from, to;
    struct buf bytes;
};

static struct world {
    struct node nodes[NODES]; // by number
    struct message queue[MESSAGES];
    size_t head, tail;
    int64_t now, window, window_bytes;
    unsigned asked_for_vote; // a bit for each node
} w;

// --- storage ---

static int load(void *storage, struct raft_stored *out, struct err *e)
{
    (void)e;
    *out = ((struct node *)storage)->stored;
    return 0;
}

static int read_entry(void *storage, int64_t index, struct raft_log_entry *out, struct buf *data,
                      struct err *e)
{
    struct node *n = storage;

    (void)e;
    assert_in_range(index, n->stored.first_index, n->stored.first_index + n->stored.n_entries - 1);
    *out = n->entries[index];
    buf_append_bytes(data, buf_bytes(&n->data[index]));
    return 0;
}

static int read_snapshot(void *storage, struct buf *data, struct err *e)
{
    (void)e;
    buf_append_bytes(data, buf_bytes(&((struct node *)storage)->snapshot));
    return 0;
}

static int write_change(void *storage, const struct raft_write *change, struct err *e)
{
    struct node *n = storage;
    struct raft_stored *s = &n->stored;

    if (n->is_full)
        return err_set(e, LEAT_ENOSPC, "the disk is full");
    s->term = change->term;
    s->vote = change->vote;
    if (change->snapshot != NULL) {
        s->snapshot = *change->snapshot;
        buf_clear(&n->snapshot);
        buf_append_bytes(&n->snapshot, change->snapshot_data);
    }
    for (; s->n_entries > 0 && s->first_index <= change->delete_through; s->n_entries--)
        s->first_index++;
    if (change->entry != NULL) {
        int64_t i = change->entry->index;

        s->first_index = s->n_entries > 0 ? s->first_index : i;
        s->n_entries = i - s->first_index + 1;
        n->entries[i] = *change->entry;
        buf_clear(&n->data[i]);
        buf_append_bytes(&n->data[i], change->entry->data);
    }
    return 0;
}

static const struct raft_storage_ops storage_ops = {load, read_entry, read_snapshot, write_change,
                                                    NULL};

// --- the network and the state machine ---

static void on_send(void *arg, int32_t to, struct bytes bytes)
{
    struct message *m = &w.queue[w.tail++ % MESSAGES];

    assert_true(w.tail - w.head <= MESSAGES);
    m->from = ((struct node *)arg)->number;
    m->to = to;
    buf_clear(&m->bytes);
    buf_append_bytes(&m->bytes, bytes);
    if (bytes.p[0] == RAFT_PACKET_VOTE)
        w.asked_for_vote |= 1U << to;
}

static void on_committed(void *arg, const struct raft_log_entry *entry)
{
    struct node *n = arg;

    assert_int_equal(entry->index, ++n->delivered);
    if (entry->type == RAFT_LOG_COMMAND)
        buf_append_bytes(&n->state, entry->data);
}

static void on_restore(void *arg, int64_t index, struct bytes data)
{
    struct node *n = arg;

    assert_true(index > n->delivered);
    n->delivered = index;
    n->n_restores++;
    buf_clear(&n->state);
    buf_append_bytes(&n->state, data);
}

static void on_changed(void *arg, const struct raft_view *view)
{
    assert_int_equal(view->term, ((struct node *)arg)->stored.term);
}

static bool is_reachable(int32_t number)
{
    return w.nodes[number].driver != NULL && !w.nodes[number].is_cut;
}

// Delivers messages until there are none, without advancing the clock.
static void settle(void)
{
    while (w.head < w.tail) {
        const struct message *m = &w.queue[w.head++ % MESSAGES];

        if (is_reachable(m->to) && !w.nodes[m->from].is_cut)
            assert_int_equal(
                raft_driver_receive(w.nodes[m->to].driver, m->from, buf_bytes(&m->bytes), w.now),
                0);
    }
}

static void run(int64_t ms)
{
    for (int64_t end = w.now + ms; w.now < end; w.now += 5) {
        for (struct node *n = w.nodes; n < w.nodes + NODES; n++) {
            if (n->driver != NULL && !n->holds_applied)
                raft_driver_applied(n->driver, n->delivered, w.now);
            if (n->driver != NULL)
                raft_driver_tick(n->driver, w.now);
        }
        settle();
    }
}

// --- the nodes ---

// Returns a configuration: digits are voters, and the letters a to e the learners 1 to 5.
static struct raft_members members(const char *names)
{
    struct raft_members m = {0};

    for (; *names != 0; names++, m.n++) {
        m.at[m.n].is_voter = *names <= '9';
        m.at[m.n].node = m.at[m.n].is_voter ? *names - '0' : *names - 'a' + 1;
        snprintf(m.at[m.n].address, sizeof m.at[m.n].address, "node%d:9094", m.at[m.n].node);
    }
    return m;
}

static int try_start(int32_t number, struct err *e)
{
    static const struct raft_driver_hooks hooks = {on_send, on_committed, on_restore, on_changed};
    struct node *n = &w.nodes[number];

    n->number = number;
    return raft_driver_open(&n->driver,
                            &(struct raft_driver_config){.node = number,
                                                         .seed = (uint32_t)number * 7919,
                                                         .applied_index = n->delivered,
                                                         .window = w.window,
                                                         .window_bytes = w.window_bytes,
                                                         .snapshot_every = 10,
                                                         .snapshot_keeps = 2,
                                                         .storage_ops = &storage_ops,
                                                         .storage = n,
                                                         .hooks = &hooks,
                                                         .arg = n},
                            e);
}

static void start(int32_t number)
{
    assert_int_equal(try_start(number, NULL), 0);
    raft_driver_tick(w.nodes[number].driver, w.now);
}

static void stop(int32_t number)
{
    raft_driver_close(w.nodes[number].driver);
    w.nodes[number].driver = NULL;
}

static void bootstrap(int32_t number, const char *names)
{
    struct raft_log_snapshot s = {.index = RAFT_FIRST_INDEX, .members = members(names)};

    assert_int_equal(
        raft_driver_bootstrap(&storage_ops, &w.nodes[number], &s, bytes_str(">"), NULL), 0);
}

static const struct raft_view *view(int32_t number)
{
    return raft_driver_view(w.nodes[number].driver);
}

static int32_t leader(void)
{
    for (int32_t i = 1; i < NODES; i++)
        if (is_reachable(i) && view(i)->ready_index != 0)
            return i;
    return 0;
}

// Starts three voters, and makes node 1 the leader.
static void start_three(void)
{
    for (int32_t i = 1; i <= 3; i++) {
        bootstrap(i, "123");
        start(i);
    }
    run(3 * TIMEOUT_MS);
    if (leader() != 1)
        assert_int_equal(raft_driver_transfer(w.nodes[leader()].driver, 0, 1, w.now, NULL), 0);
    run(10);
    assert_int_equal(leader(), 1);
}

static int propose(int32_t number, const char *command)
{
    int64_t index = 0;
    int rc =
        raft_driver_propose(w.nodes[number].driver, 0, bytes_str(command), w.now, &index, NULL);

    settle();
    return rc;
}

static int change(const char *names)
{
    struct raft_members m = members(names);

    return raft_driver_change(w.nodes[leader()].driver, 0, &m, w.now, NULL);
}

static const char *state_of(int32_t number)
{
    return buf_cstr(&w.nodes[number].state);
}

static int reset(void **state)
{
    (void)state;
    for (int32_t i = 0; i < NODES; i++) {
        stop(i);
        for (size_t j = 0; j < ENTRIES; j++)
            buf_deinit(&w.nodes[i].data[j]);
        buf_deinit(&w.nodes[i].snapshot);
        buf_deinit(&w.nodes[i].state);
    }
    for (size_t i = 0; i < MESSAGES; i++)
        buf_deinit(&w.queue[i].bytes);
    memset(&w, 0, sizeof w);
    failpoint_arm(NULL);
    return 0;
}

// Asserts that a scenario succeeds, and that it fails without one workaround.
static void assert_needs(bool (*scenario)(void), const char *control)
{
    assert_true(scenario());
    reset(NULL);
    failpoint_arm(control);
    assert_false(scenario());
}

// --- tests ---

static void all_nodes_apply_a_command_without_waiting_for_a_heartbeat(void **state)
{
    char expected[32] = ">";

    (void)state;
    start_three();
    for (size_t i = 1; i <= 20; i++) {
        run(35);
        assert_int_equal(propose(1, "x"), 0);
        expected[i] = 'x';
        for (int32_t n = 1; n <= 3; n++)
            assert_string_equal(state_of(n), expected);
    }
    assert_int_equal(propose(2, "y"), LEAT_EFENCED);

    int64_t index = 0;
    assert_int_equal(raft_driver_propose(w.nodes[1].driver, view(1)->term - 1, bytes_str("y"),
                                         w.now, &index, NULL),
                     LEAT_EFENCED);
}

static void a_deposed_leaders_entry_is_replaced(void **state)
{
    (void)state;
    start_three();
    w.nodes[1].is_cut = true;
    assert_int_equal(propose(1, "lost"), 0);
    run(3 * TIMEOUT_MS);
    assert_int_equal(view(1)->leader, 0);
    assert_int_equal(propose(leader(), "kept"), 0);

    int64_t term = view(leader())->term;
    w.nodes[1].is_cut = false;
    run(2 * TIMEOUT_MS);
    assert_string_equal(state_of(1), ">kept");
    assert_int_equal(view(1)->term, term); // its return has caused no election
}

static void an_ended_leader_is_replaced_without_a_timeout(void **state)
{
    for (int32_t behind = 2; behind <= 3; behind++) {
        start_three();
        w.nodes[behind].is_cut = true;
        assert_int_equal(propose(1, "a"), 0);
        w.nodes[behind].is_cut = false;
        stop(1);
        raft_driver_node_gone(w.nodes[2].driver, 1, w.now);
        raft_driver_node_gone(w.nodes[3].driver, 1, w.now);
        run(65);
        assert_int_equal(leader(), 5 - behind);
        assert_string_equal(state_of(behind), ">a");
        reset(state);
    }
}

static void a_false_alarm_deposes_nobody(void **state)
{
    (void)state;
    start_three();

    int64_t term = view(1)->term;
    raft_driver_node_gone(w.nodes[2].driver, 1, w.now);
    assert_int_equal(view(2)->leader, 0);
    run(2 * TIMEOUT_MS);
    assert_int_equal(view(2)->leader, 1);
    assert_int_equal(view(2)->term, term);
}

static bool each_start_has_a_new_term(void)
{
    bootstrap(1, "1");
    start(1);

    int64_t first = view(1)->term;
    stop(1);
    start(1);
    assert_int_equal(leader(), 1);
    return first > 1 && view(1)->term > first;
}

static void a_sole_voter_never_leads_twice_in_a_term(void **state)
{
    (void)state;
    assert_needs(each_start_has_a_new_term, "raft_same_term");
}

// Node 1 has the longer log, and node 2 the higher term. Node 3 is down.
static bool the_longer_log_wins(void)
{
    start_three();
    w.nodes[2].is_cut = true;
    assert_int_equal(propose(1, "a"), 0);
    w.nodes[2].is_cut = false;
    for (int32_t i = 1; i <= 3; i++)
        stop(i);
    w.nodes[2].stored.term += 3;
    start(1);
    start(2);
    run(10 * TIMEOUT_MS);
    return leader() == 1;
}

static void a_denied_pre_vote_tells_the_higher_term(void **state)
{
    (void)state;
    assert_needs(the_longer_log_wins, "raft_hide_term");
}

// Sends node 1 the entry `index` from node 2: a configuration, or without `names` a barrier.
static void append(int64_t term, int64_t index, int64_t previous_term, const char *names)
{
    struct raft_members m = members(names != NULL ? names : "");
    struct buf data = BUF_EMPTY, message = BUF_EMPTY;

    if (names != NULL)
        raft_members_encode(&m, &data);
    raft_packet_encode(
        &(struct raft_packet){.type = RAFT_PACKET_APPEND,
                              .has_entry = true,
                              .term = term,
                              .index = index - 1,
                              .log_term = previous_term,
                              .extra = index - 1,
                              .entry = {index, term,
                                        names != NULL ? RAFT_LOG_MEMBERS : RAFT_LOG_BARRIER,
                                        buf_bytes(&data)}},
        &message);
    assert_int_equal(raft_driver_receive(w.nodes[1].driver, 2, buf_bytes(&message), w.now), 0);
    buf_deinit(&data);
    buf_deinit(&message);
}

// Node 4 becomes a voter. The next change, which also tells of that commit, is then overwritten.
static bool the_committed_voter_is_asked(void)
{
    bootstrap(1, "123");
    start(1);
    append(2, 3, 1, "1234");
    append(2, 4, 2, "12345");
    append(3, 4, 2, NULL);
    assert_int_equal(view(1)->members.n, 4);
    run(2 * TIMEOUT_MS + 5);
    return w.asked_for_vote == (1U << 2 | 1U << 3 | 1U << 4);
}

static void a_rollback_keeps_the_committed_configuration(void **state)
{
    (void)state;
    assert_needs(the_committed_voter_is_asked, "raft_no_confirm");
}

static void a_cluster_grows_from_one_node(void **state)
{
    (void)state;
    bootstrap(1, "1");
    start(1);
    assert_int_equal(propose(1, "a"), 0);
    start(2);
    start(3);
    assert_int_equal(change("1bc"), LEAT_EINVAL);
    assert_int_equal(change("a"), LEAT_EINVAL);
    for (const char *const *next = (const char *const[]){"1b", "12", "c12", "312", NULL};
         *next != NULL; next++) {
        assert_int_equal(change(*next), 0);
        run(TIMEOUT_MS);
    }
    assert_string_equal(state_of(3), ">a");
    stop(1);
    run(3 * TIMEOUT_MS);
    assert_int_equal(propose(leader(), "b"), 0);
    assert_string_equal(state_of(2), ">ab");
}

static void a_change_waits_while_it_could_cost_the_majority(void **state)
{
    (void)state;
    start_three();
    start(4);
    assert_int_equal(change("123d"), 0);
    assert_int_equal(change("1234"), LEAT_EBUSY); // the first is not committed
    run(TIMEOUT_MS);
    w.nodes[4].is_cut = true;
    assert_int_equal(change("1234"), 0);
    settle();
    assert_true(view(1)->commit_index >= view(1)->members_index);
    assert_int_equal(change("1234e"), LEAT_EBUSY); // node 4 has not stored its promotion
    run(2 * TIMEOUT_MS);
    assert_int_equal(change("1234e"), LEAT_EBUSY);
    assert_int_equal(change("124"), LEAT_EBUSY);
    assert_int_equal(change("123"), 0);
}

static void a_handover_waits_for_its_target(void **state)
{
    int64_t index = 0;

    (void)state;
    start_three();

    struct raft_driver *d = w.nodes[1].driver;
    for (int i = 0; i < 3; i++)
        assert_int_equal(raft_driver_propose(d, 0, bytes_str("a"), w.now, &index, NULL), 0);
    assert_int_equal(raft_driver_transfer(d, 0, 1, w.now, NULL), LEAT_EINVAL);
    assert_int_equal(raft_driver_transfer(d, 0, 3, w.now, NULL), 0);
    assert_int_equal(propose(1, "b"), LEAT_EBUSY);
    assert_int_equal(leader(), 3);
    assert_string_equal(state_of(2), ">aaa");

    d = w.nodes[3].driver;
    w.nodes[2].is_cut = true;
    assert_int_equal(raft_driver_transfer(d, 0, 2, w.now, NULL), 0);
    run(TIMEOUT_MS + 5);
    assert_int_equal(propose(3, "c"), 0);
    assert_int_equal(raft_driver_transfer(d, 0, 2, w.now, NULL), LEAT_EAGAIN);
}

static void a_node_that_is_far_behind_gets_the_snapshot(void **state)
{
    struct node *first = &w.nodes[1];

    (void)state;
    start_three();
    stop(3);
    for (int i = 0; i < 12; i++)
        assert_int_equal(propose(1, "a"), 0);
    run(5);
    assert_true(raft_driver_wants_snapshot(first->driver));
    first->is_full = true;
    assert_int_equal(raft_driver_snapshot(first->driver, first->delivered, buf_bytes(&first->state),
                                          w.now, NULL),
                     LEAT_ENOSPC);
    assert_int_equal(leader(), 1);
    first->is_full = false;
    assert_int_equal(raft_driver_snapshot(first->driver, first->delivered, buf_bytes(&first->state),
                                          w.now, NULL),
                     0);
    assert_false(raft_driver_wants_snapshot(first->driver));
    assert_int_equal(first->stored.n_entries, 2);
    assert_int_equal(propose(1, "b"), 0);
    start(3);
    raft_driver_node_connected(first->driver, 3, w.now);
    settle();
    assert_int_equal(w.nodes[3].n_restores, 2);
    assert_string_equal(state_of(3), ">aaaaaaaaaaaab");

    stop(3); // it has stored the snapshot, but lost what it applied
    w.nodes[3].delivered = RAFT_FIRST_INDEX;
    start(3);
    run(TIMEOUT_MS);
    assert_string_equal(state_of(3), ">aaaaaaaaaaaab");
}

static void delivery_waits_for_a_slow_state_machine(void **state)
{
    (void)state;
    w.window = 3;
    start_three();
    w.nodes[2].holds_applied = true;
    for (int i = 0; i < 5; i++)
        assert_int_equal(propose(1, "a"), 0);
    run(TIMEOUT_MS);
    assert_string_equal(state_of(2), ">aaa");
    w.nodes[2].holds_applied = false;
    run(5);
    assert_string_equal(state_of(2), ">aaaaa");
}

static void delivery_is_bounded_in_bytes(void **state)
{
    (void)state;
    w.window_bytes = 5;
    start_three();
    w.nodes[2].holds_applied = true;
    assert_int_equal(propose(1, "aaa"), 0);
    assert_int_equal(propose(1, "bbb"), 0);
    assert_int_equal(propose(1, "ccccccc"), 0); // larger than the window
    assert_int_equal(propose(1, "d"), 0);
    run(TIMEOUT_MS);
    assert_string_equal(state_of(2), ">aaabbb");
    raft_driver_applied(w.nodes[2].driver, w.nodes[2].delivered - 1, w.now);
    assert_string_equal(state_of(2), ">aaabbbccccccc");
    w.nodes[2].holds_applied = false;
    run(5);
    assert_string_equal(state_of(2), ">aaabbbcccccccd");
}

static void what_is_not_stored_is_not_acknowledged(void **state)
{
    (void)state;
    start_three();
    w.nodes[2].is_full = w.nodes[3].is_full = true;
    assert_int_equal(propose(1, "a"), 0);
    run(TIMEOUT_MS / 2);
    assert_string_equal(state_of(1), ">");
    assert_true(view(2)->is_failing);
    assert_int_equal(raft_driver_failure(w.nodes[2].driver)->code, LEAT_ENOSPC);
    w.nodes[2].is_full = w.nodes[3].is_full = false;
    run(6 * TIMEOUT_MS);
    assert_false(view(2)->is_failing);

    int32_t old = leader();
    w.nodes[old].is_full = true;
    assert_int_equal(propose(old, "b"), LEAT_ENOSPC);
    assert_int_equal(view(old)->leader, 0);
    run(6 * TIMEOUT_MS);
    assert_true(leader() != 0 && leader() != old);
    assert_null(strchr(state_of(leader()), 'b'));
}

static void the_leader_notices_a_log_that_was_rolled_back(void **state)
{
    (void)state;
    start_three();
    assert_int_equal(propose(1, "x"), 0);
    stop(2);
    assert_int_equal(propose(1, "y"), 0);
    start(2);
    stop(3);
    w.nodes[3].stored.n_entries--;
    w.nodes[3].delivered--;
    start(3);
    run(TIMEOUT_MS / 2);
    assert_false(view(1)->progress[2].is_rolled_back); // these replies might be late ones
    run(2 * TIMEOUT_MS);
    assert_true(view(1)->progress[2].is_rolled_back);
    assert_false(view(1)->progress[1].is_rolled_back);
    assert_string_equal(state_of(2), ">xy");
}

static void greet(int32_t from, int32_t to, bool has_unknown_start)
{
    struct raft_report report = {
        .commit = raft_driver_commit(w.nodes[from].driver),
        .has_unknown_start = has_unknown_start,
        .has_diverged = view(from)->progress[to - 1].has_diverged,
    };

    raft_driver_compare(w.nodes[to].driver, from, &report, w.now);
}

static void run_with_greetings(int64_t ms)
{
    for (; ms > 0; ms -= 100) {
        for (int32_t from = 1; from <= 3; from++)
            for (int32_t to = 1; to <= 3; to++)
                if (from != to && is_reachable(from) && is_reachable(to))
                    greet(from, to, false);
        run(100);
    }
}

// Stops three nodes, of which only node 3 still has the committed command "x".
static void lose_a_commit(void)
{
    start_three();
    stop(2);

    struct raft_stored old = w.nodes[1].stored;
    int64_t delivered = w.nodes[1].delivered;
    assert_int_equal(propose(1, "x"), 0);
    stop(1);
    stop(3);
    w.nodes[1].stored = old;
    w.nodes[1].delivered = delivered;
    w.nodes[1].state.n--;
}

static void an_outdated_majority_elects_the_node_that_has_the_commits(void **state)
{
    (void)state;
    lose_a_commit();
    start(1);
    start(2);
    start(3);
    greet(3, 1, false);
    greet(3, 2, false);
    w.nodes[3].is_cut = true;
    run(6 * TIMEOUT_MS);
    assert_int_equal(leader(), 0);
    assert_int_equal(view(1)->ahead, 3);
    w.nodes[3].is_cut = false;
    run_with_greetings(6 * TIMEOUT_MS);
    assert_int_equal(leader(), 3);
    assert_string_equal(state_of(1), ">x");
}

static void serve_without_node_3(void)
{
    lose_a_commit();
    start(1);
    start(2);
    run(6 * TIMEOUT_MS);
    assert_int_equal(propose(leader(), "y"), 0);
    start(3);
}

static void expect_node_3_to_stay_outside(void)
{
    run_with_greetings(6 * TIMEOUT_MS);
    assert_int_equal(raft_view_diverged(view(1)), 3);
    assert_int_equal(raft_view_diverged(view(3)), 1);
    assert_int_equal(view(3)->leader, 0);
    assert_string_equal(state_of(3), ">x");
    assert_int_equal(propose(leader(), "z"), 0);
    assert_string_equal(state_of(2), ">yz");
}

static void a_log_that_has_diverged_is_kept(void **state)
{
    (void)state;
    serve_without_node_3();
    expect_node_3_to_stay_outside();
}

static void a_compacted_log_is_compared_by_the_starts(void **state)
{
    (void)state;
    serve_without_node_3();
    w.nodes[3].is_cut = true;
    for (int i = 0; i < 3; i++) { // each handover adds an entry
        assert_int_equal(
            raft_driver_transfer(w.nodes[leader()].driver, 0, 3 - leader(), w.now, NULL), 0);
        run(TIMEOUT_MS / 2);
    }
    for (int32_t i = 1; i <= 2; i++) {
        struct node *n = &w.nodes[i];

        assert_int_equal(
            raft_driver_snapshot(n->driver, n->delivered, buf_bytes(&n->state), w.now, NULL), 0);
        greet(3, i, false);
        assert_int_equal(raft_view_diverged(view(i)), 0);
        greet(3, i, true);
    }
    w.nodes[3].is_cut = false;
    expect_node_3_to_stay_outside();
}

static void other_data_under_the_same_term_has_diverged(void **state)
{
    (void)state;
    start_three();
    assert_int_equal(propose(1, "x"), 0);
    w.nodes[3].data[view(3)->commit_index].p[0] = 'y';
    greet(2, 1, false);
    assert_int_equal(raft_view_diverged(view(1)), 0);
    greet(3, 1, false);
    assert_int_equal(raft_view_diverged(view(1)), 3);
}

static void a_log_that_does_not_fit_is_refused(void **state)
{
    struct err e = {0};

    (void)state;
    start_three();
    assert_int_equal(raft_driver_receive(w.nodes[1].driver, 2, bytes_str("?"), w.now), LEAT_EPROTO);
    stop(2);
    w.nodes[2].delivered++;
    assert_int_equal(try_start(2, &e), LEAT_ECORRUPT);
    assert_non_null(strstr(e.text, "was applied"));
    stop(3);
    w.nodes[3].stored.term = 1;
    assert_int_equal(try_start(3, &e), LEAT_ECORRUPT);
}

int suite_raft_driver(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, reset)
    const struct CMUnitTest tests[] = {
        TEST(all_nodes_apply_a_command_without_waiting_for_a_heartbeat),
        TEST(a_deposed_leaders_entry_is_replaced),
        TEST(an_ended_leader_is_replaced_without_a_timeout),
        TEST(a_false_alarm_deposes_nobody),
        TEST(a_sole_voter_never_leads_twice_in_a_term),
        TEST(a_denied_pre_vote_tells_the_higher_term),
        TEST(a_rollback_keeps_the_committed_configuration),
        TEST(a_cluster_grows_from_one_node),
        TEST(a_change_waits_while_it_could_cost_the_majority),
        TEST(a_handover_waits_for_its_target),
        TEST(a_node_that_is_far_behind_gets_the_snapshot),
        TEST(delivery_waits_for_a_slow_state_machine),
        TEST(delivery_is_bounded_in_bytes),
        TEST(what_is_not_stored_is_not_acknowledged),
        TEST(the_leader_notices_a_log_that_was_rolled_back),
        TEST(an_outdated_majority_elects_the_node_that_has_the_commits),
        TEST(a_log_that_has_diverged_is_kept),
        TEST(a_compacted_log_is_compared_by_the_starts),
        TEST(other_data_under_the_same_term_has_diverged),
        TEST(a_log_that_does_not_fit_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
