// SPDX-License-Identifier: Apache-2.0
//
// Tests of the two replication step functions, for what the simulator does not reach or does not
// pin down: time limits, disks that lose synced data, damage on several nodes, and invalid frames.
// Node 1 leads in epoch 5, and the nodes 2 and 3 follow.
#include "tests/support/unit.h"

#include "runtime/base/heap.h"
#include "runtime/cluster/follow_step.h"
#include "runtime/cluster/lead_step.h"

enum { EPOCH = 5, TIMEOUT_MS = 500, LAG_MS = 200, SLOTS = 2, NODES = 4, WINDOW_BYTES = 100 };

struct rig {
    struct lead *lead;
    int64_t now;
    struct cluster_view view;
    struct lead_positions at[SLOTS];
    struct epochs epochs;
    bool commits;        // whether proposals are committed at once
    bool answers[NODES]; // whether a follower syncs what it is sent at once
    // What the effects have done.
    struct in_sync_record proposal;
    struct link_id links[NODES];
    uint64_t n_frames[NODES];
    int64_t hw[SLOTS], cut[NODES];
    int n_resets[NODES], n_closes[NODES], n_warnings, transferee;
    bool held[SLOTS];
};

static struct epoch_start one_epoch[] = {{1, 0}};

static struct node_identity identity(int32_t number)
{
    return (struct node_identity){.number = number, .disk = {{(uint8_t)number}}};
}

static void carry_out(struct rig *r, const struct lead_effect *e)
{
    if (e->kind == LEAD_DO_PROPOSE)
        r->proposal = *e->in_sync;
    if (e->kind == LEAD_DO_CONNECT) {
        r->links[e->node] = e->link;
        r->n_frames[e->node] = 0;
    }
    if (e->kind == LEAD_DO_MOVE_HW)
        r->hw[e->slot] = e->offset;
    if (e->kind == LEAD_DO_CUT)
        r->cut[e->node] = e->offset;
    if (e->kind == LEAD_DO_HOLD_CLEANER)
        r->held[e->slot] = e->hold;
    if (e->kind == LEAD_DO_TRANSFER)
        r->transferee = e->node;
    r->n_resets[e->node] += e->kind == LEAD_DO_RESET;
    r->n_closes[e->node] += e->kind == LEAD_DO_CLOSE;
    r->n_warnings += e->kind == LEAD_DO_LOG && e->warn;
}

static void step(struct rig *r, struct lead_event event)
{
    struct lead_effects effects = {0};

    event.now_ms = r->now;
    if (event.kind != LEAD_OPENED && event.link.epoch == 0)
        event.link = r->links[event.node];
    lead_step(r->lead, &event, &effects);
    for (size_t i = 0; i < effects.n; i++)
        carry_out(r, &effects.items[i]);
    heap_free(effects.items);
}

// Sends all that the window allows, one offset in each frame, and returns the number of frames.
static int send_frames(struct rig *r, int32_t node)
{
    struct lead_effects effects = {0};
    struct lead_read read;
    int n = 0;

    for (; lead_read_next(r->lead, node, &read); n++) {
        read.records.next += read.limit > read.records.offset;
        read.n_bytes = (size_t)(read.records.next - read.records.offset);
        assert_true(lead_read_done(r->lead, &read, r->now, &effects));
        r->n_frames[node]++;
    }
    heap_free(effects.items);
    return n;
}

static void answer(struct rig *r, int32_t node)
{
    step(r, (struct lead_event){.kind = LEAD_SYNCED, .node = node, .n_frames = r->n_frames[node]});
}

static void post_view(struct rig *r)
{
    step(r, (struct lead_event){.kind = LEAD_VIEW, .view = &r->view});
}

static void run(struct rig *r, int64_t ms)
{
    for (int64_t end = r->now + ms; r->now < end;) {
        r->now += LEAD_TICK_MS;
        step(r, (struct lead_event){.kind = LEAD_TICK});
        for (int32_t node = 2; node < NODES; node++)
            if (send_frames(r, node) > 0 && r->answers[node])
                answer(r, node);
        if (r->commits && r->proposal.epoch != 0) {
            r->view.in_sync = r->proposal;
            post_view(r);
        }
    }
}

static void report(struct rig *r, uint32_t slot)
{
    step(r, (struct lead_event){.kind = LEAD_PARTITION, .slot = slot, .positions = &r->at[slot]});
}

static void append(struct rig *r, int64_t n)
{
    r->at[0].synced = r->at[0].end += n;
    report(r, 0);
}

static struct replica_have copy_until(int64_t end)
{
    return (struct replica_have){.end = end, .epochs = {one_epoch, 1}};
}

static const struct replica_have damaged = {.damaged = true};

static void describe(struct rig *r, int32_t node, struct replica_have first,
                     struct replica_have second)
{
    struct lead_event event = {.kind = LEAD_HAVE, .node = node, .epochs = &r->epochs};

    for (; event.slot < SLOTS; event.slot++) {
        event.have = event.slot == 0 ? &first : &second;
        step(r, event);
    }
    step(r, (struct lead_event){.kind = LEAD_HAVE_END, .node = node});
}

static void reconnect(struct rig *r, int32_t node)
{
    step(r, (struct lead_event){.kind = LEAD_CLOSED, .node = node});
    run(r, 2 * (int64_t)LEAD_TICK_MS);
}

// Returns the committed set as decimal digits.
static int members(const struct rig *r)
{
    int digits = 0;

    for (int32_t i = 0; i < r->view.in_sync.n_members; i++)
        digits = 10 * digits + r->view.in_sync.members[i].number;
    return digits;
}

static int set_up(void **state)
{
    struct rig *r = *state = heap_zalloc(sizeof *r);

    r->lead = lead_create(&(struct lead_config){TIMEOUT_MS, LAG_MS, WINDOW_BYTES});
    r->now = 1000000;
    r->commits = r->answers[2] = r->answers[3] = true;
    r->epochs = (struct epochs){one_epoch, 1};
    r->view = (struct cluster_view){
        .self = identity(1), .term = EPOCH, .leader = 1, .established = true, .n_nodes = 3};
    for (int32_t i = 0; i < 3; i++) {
        r->view.nodes[i] = (struct view_node){.id = identity(i + 1), .voter = true, .heard = true};
        r->view.in_sync.members[r->view.in_sync.n_members++] = identity(i + 1);
    }
    for (int slot = 0; slot < SLOTS; slot++)
        r->at[slot] = (struct lead_positions){.end = 10, .synced = 10};
    return 0;
}

static int tear_down(void **state)
{
    struct rig *r = *state;

    lead_destroy(r->lead);
    heap_free(r);
    return 0;
}

static void get_elected(struct rig *r)
{
    post_view(r);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        report(r, slot);
    step(r, (struct lead_event){.kind = LEAD_OPENED, .link.epoch = EPOCH});
}

static void take_over(struct rig *r)
{
    step(r, (struct lead_event){.kind = LEAD_TRUSTED});
    get_elected(r);
    assert_int_equal(lead_state(r->lead), LEAD_LEADING);
}

static struct rig *serving(void **state)
{
    struct rig *r = *state;

    take_over(r);
    describe(r, 2, copy_until(10), copy_until(10));
    describe(r, 3, copy_until(10), copy_until(10));
    run(r, 100);
    assert_int_equal(lead_state(r->lead), LEAD_SERVING);
    assert_int_equal(r->hw[0], 10);
    return r;
}

static void logs_are_cut_at_the_end_of_the_newest_common_epoch(void **state)
{
    static struct epoch_start ours[] = {{1, 0}, {3, 6}, {EPOCH, 10}};
    static struct epoch_start alternating[] = {{1, 0}, {2, 4}, {4, 8}}, other[] = {{2, 0}};
    struct rig *r = *state;

    r->epochs = (struct epochs){ours, 3};
    r->cut[3] = -1;
    take_over(r);
    describe(r, 2, (struct replica_have){.end = 12, .epochs = {alternating, 3}}, copy_until(6));
    assert_int_equal(r->cut[2], 4);
    describe(r, 3, (struct replica_have){.end = 3, .epochs = {other, 1}}, copy_until(2));
    assert_int_equal(r->cut[3], 0);
    assert_int_equal(r->n_resets[2] + r->n_resets[3] + r->n_warnings, 0);
}

static void a_stalled_member_leaves_after_the_lag_timeout_and_returns_when_stable(void **state)
{
    struct rig *r = serving(state);

    r->answers[3] = false;
    append(r, 1);
    run(r, LAG_MS - LEAD_TICK_MS);
    assert_int_equal(members(r), 123);
    assert_int_equal(r->hw[0], 10);
    run(r, LEAD_TICK_MS);
    assert_int_equal(members(r), 12);
    assert_int_equal(r->hw[0], 11);
    run(r, 100);
    r->answers[3] = true;
    answer(r, 3);
    run(r, 1900);
    assert_int_equal(members(r), 12);
    run(r, 200);
    assert_int_equal(members(r), 123);
}

static void the_set_keeps_a_majority(void **state)
{
    struct rig *r = serving(state);

    r->answers[2] = r->answers[3] = false;
    append(r, 1);
    run(r, 5000);
    assert_int_equal(r->view.in_sync.n_members, 2);
    assert_int_equal(r->hw[0], 10);
}

static void a_stall_of_the_leader_is_not_held_against_followers(void **state)
{
    struct rig *r = serving(state);

    append(r, 1);
    r->now += 3000;
    run(r, 100);
    assert_int_equal(members(r), 123);
    assert_int_equal(r->hw[0], 11);
}

static void a_member_that_lost_synced_records_leaves_and_is_filled_again(void **state)
{
    struct rig *r = serving(state);

    r->commits = false;
    reconnect(r, 3);
    int n_warnings = r->n_warnings;
    describe(r, 3, copy_until(7), copy_until(10));
    assert_int_equal(r->n_warnings, n_warnings + 1);
    r->commits = true;
    run(r, 100);
    assert_int_equal(members(r), 12);
    assert_int_equal(lead_follower_synced(r->lead, 3, 0), 10);
}

static void a_copy_that_starts_within_its_diverged_records_is_reset(void **state)
{
    static struct epoch_start ours[] = {{1, 0}, {3, 6}};
    struct replica_have diverged = {.start = 8, .hw = 8, .end = 12, .epochs = {one_epoch, 1}};
    struct rig *r = *state;

    r->epochs = (struct epochs){ours, 2};
    r->at[0].start = r->at[0].hw = 8;
    r->view.in_sync.n_members = 2;
    take_over(r);
    describe(r, 3, diverged, copy_until(6));
    assert_int_equal(r->n_resets[3], 1);
    assert_int_equal(r->cut[3] + r->n_warnings, 0);
}

// Lets an empty node 3 copy the first window of two long partitions, of which 1 is compacted.
static struct rig *joining(void **state)
{
    struct rig *r = *state;

    r->at[0] = r->at[1] = (struct lead_positions){.end = 1000, .synced = 1000, .hw = 1000};
    r->at[1].cleaned = 900;
    r->view.in_sync.n_members = 2;
    take_over(r);
    describe(r, 2, copy_until(1000), copy_until(1000));
    describe(r, 3, copy_until(0), copy_until(0));
    assert_int_equal(send_frames(r, 3), WINDOW_BYTES);
    assert_int_equal(r->n_resets[3], 1);
    return r;
}

static void a_node_catches_up_beside_a_partition_that_is_trimmed_all_the_time(void **state)
{
    struct rig *r = joining(state);

    for (int i = 0; i < 40; i++) {
        int n_resets = r->n_resets[3];

        r->at[0].start = r->hw[0] > 0 ? r->hw[0] : 1000;
        append(r, 60);
        assert_int_equal(r->n_resets[3], n_resets); // frames of the old copy are unanswered
        answer(r, 3);
        r->answers[3] = false;
        run(r, LEAD_TICK_MS);
    }
    assert_true(r->n_resets[3] > 10);
    assert_int_equal(r->n_closes[3], 0);
    assert_int_equal(lead_follower_synced(r->lead, 3, 1), 1000);
    assert_int_equal(members(r), 123);
}

static void a_compacted_copy_resumes_unless_the_leader_has_compacted_again(void **state)
{
    struct rig *r = joining(state);

    answer(r, 3);
    reconnect(r, 3);
    assert_true(r->held[1]);
    describe(r, 3, copy_until(50), copy_until(50));
    assert_int_equal(r->n_resets[3], 1);
    reconnect(r, 3);
    run(r, 20 * (int64_t)TIMEOUT_MS);
    assert_false(r->held[1]);
    r->at[1].cleanings++;
    report(r, 1);
    step(r, (struct lead_event){.kind = LEAD_CLOSED, .node = 3});
    run(r, 1000);
    describe(r, 3, copy_until(50), copy_until(50));
    assert_int_equal(r->n_resets[3], 2);
    reconnect(r, 3); // the reset may not have arrived
    run(r, 1000);
    describe(r, 3, copy_until(50), copy_until(50));
    assert_int_equal(r->n_resets[3], 3);
}

static void a_leader_that_lacks_committed_records_hands_over(void **state)
{
    struct rig *r = *state;
    struct replica_have longer = copy_until(15);

    longer.hw = 15;
    take_over(r);
    describe(r, 2, longer, copy_until(10));
    describe(r, 3, longer, copy_until(10));
    run(r, 100);
    assert_int_equal(r->transferee, 2);
    assert_int_equal(r->cut[2] + r->cut[3] + r->n_resets[2] + r->n_resets[3], 0);
    assert_int_equal(lead_state(r->lead), LEAD_LEADING);
}

static void an_untrusted_node_fills_a_member_that_is_ahead_and_hands_over(void **state)
{
    struct rig *r = *state;

    get_elected(r);
    describe(r, 2, copy_until(10), copy_until(10));
    describe(r, 3, copy_until(11), copy_until(4));
    assert_int_equal(r->transferee, 0);
    run(r, 100);
    assert_int_equal(lead_follower_synced(r->lead, 3, 1), 10);
    assert_int_equal(r->transferee, 3);
    assert_int_equal(r->cut[3] + r->n_resets[3] + r->hw[1] + r->proposal.epoch, 0);
    assert_int_equal(lead_state(r->lead), LEAD_COMPARING);
    run(r, 3000); // the handover keeps failing, and node 2 has shown that nothing is lost
    assert_int_equal(lead_state(r->lead), LEAD_SERVING);
}

static void an_untrusted_node_waits_for_a_member_and_not_for_others(void **state)
{
    struct rig *r = *state;

    r->view.in_sync.n_members = 2;
    r->view.nodes[1].heard = false;
    get_elected(r);
    run(r, 5000);
    assert_int_equal(lead_awaited(r->lead), 2);
    assert_int_equal(r->links[3].number, 0);
    assert_int_equal(r->n_warnings, 1);
    r->view.nodes[1].leaving = true;
    post_view(r);
    assert_int_equal(lead_state(r->lead), LEAD_LEADING);
    assert_int_equal(lead_awaited(r->lead), 0);
}

static void a_leader_whose_clock_goes_wrong_hands_over_to_a_right_one(void **state)
{
    struct rig *r = serving(state);

    r->view.nodes[0].has_wrong_clock = r->view.nodes[1].has_wrong_clock = true;
    post_view(r);
    assert_int_equal(r->transferee, 3);
}

static void a_leader_repairs_a_successor_if_every_member_is_damaged(void **state)
{
    struct rig *r = *state;

    r->at[0].damaged = true;
    r->commits = false;
    take_over(r);
    describe(r, 2, copy_until(20), damaged);
    describe(r, 3, copy_until(20), damaged);
    run(r, 100);
    assert_int_equal(r->n_resets[2] + r->n_resets[3] + r->transferee, 0);
    r->commits = true;
    run(r, 100);
    assert_int_equal(members(r), 13);
    describe(r, 2, copy_until(20), damaged);
    run(r, 100);
    assert_int_equal(r->n_resets[2], 1);
    assert_int_equal(r->cut[2], 0);
    assert_int_equal(r->transferee, 2);
}

static void a_partition_that_is_damaged_everywhere_does_not_stop_the_others(void **state)
{
    struct rig *r = *state;

    r->at[1].damaged = true;
    take_over(r);
    describe(r, 2, copy_until(10), damaged);
    describe(r, 3, copy_until(10), damaged);
    append(r, 1);
    run(r, 100);
    assert_int_equal(lead_state(r->lead), LEAD_SERVING);
    assert_int_equal(r->hw[0], 11);
    assert_int_equal(r->n_resets[2] + r->n_resets[3] + r->transferee, 0);
}

static void a_node_cannot_enter_without_a_partition_that_the_leader_cannot_read(void **state)
{
    struct rig *r = *state;

    r->at[1].damaged = true;
    r->view.in_sync.n_members = 2;
    take_over(r);
    describe(r, 3, copy_until(10), copy_until(3));
    run(r, 1500);
    assert_int_equal(members(r), 12);
    assert_int_equal(r->transferee, 0);
    assert_int_equal(r->n_warnings, 1);
}

static void a_slow_disk_hands_over_after_a_second_outside_backups(void **state)
{
    struct rig *r = serving(state);

    step(r, (struct lead_event){.kind = LEAD_HEALTH, .paused = true});
    r->at[0].end++;
    report(r, 0);
    run(r, 3000);
    step(r, (struct lead_event){.kind = LEAD_HEALTH});
    run(r, 950);
    assert_int_equal(r->transferee, 0);
    assert_int_equal(r->hw[0], 10);
    run(r, 100);
    assert_int_equal(r->transferee, 2);
}

static void a_slow_opening_hands_over(void **state)
{
    struct rig *r = *state;

    r->view.nodes[1].heard = false;
    post_view(r);
    run(r, 950);
    assert_int_equal(r->transferee, 0);
    run(r, 100);
    assert_int_equal(r->transferee, 3);
}

static void a_planned_handover_waits_for_its_target_and_expires(void **state)
{
    struct rig *r = serving(state);

    reconnect(r, 3);
    step(r, (struct lead_event){.kind = LEAD_HAND_OVER, .node = 3});
    run(r, 100);
    describe(r, 3, copy_until(10), copy_until(10));
    run(r, 3000);
    assert_int_equal(members(r), 123);
    assert_int_equal(r->transferee, 0);
    step(r, (struct lead_event){.kind = LEAD_HAND_OVER, .node = 3});
    assert_int_equal(r->transferee, 3);
}

static void the_window_limits_unanswered_bytes(void **state)
{
    struct rig *r = serving(state);

    append(r, WINDOW_BYTES + 30);
    assert_int_equal(send_frames(r, 2), WINDOW_BYTES);
    answer(r, 2);
    assert_int_equal(send_frames(r, 2), 30);
}

static void idle_partitions_cost_one_frame_per_timeout(void **state)
{
    struct rig *r = serving(state);

    for (uint32_t slot = SLOTS; slot < 10000; slot++)
        step(r, (struct lead_event){.kind = LEAD_PARTITION,
                                    .slot = slot,
                                    .positions = &(struct lead_positions){0}});
    uint64_t before = r->n_frames[2];
    run(r, 10 * (int64_t)TIMEOUT_MS);
    assert_int_equal(r->n_frames[2] - before, 10);
}

static void invalid_frames_close_the_link_and_count_for_nothing(void **state)
{
    struct rig *r = serving(state);
    struct link_id old = r->links[2];

    r->commits = false;
    append(r, 1);
    send_frames(r, 2);
    step(r, (struct lead_event){.kind = LEAD_SYNCED, .node = 2, .n_frames = r->n_frames[2] + 1});
    step(r, (struct lead_event){.kind = LEAD_HAVE_END, .node = 3});
    assert_int_equal(r->n_closes[2], 1);
    assert_int_equal(r->n_closes[3], 1);
    run(r, 50);
    describe(r, 2, copy_until(10), copy_until(10));
    send_frames(r, 2);
    step(r, (struct lead_event){.kind = LEAD_SYNCED, .node = 2, .link = old, .n_frames = 1});
    assert_int_equal(lead_follower_synced(r->lead, 2, 0), 0);
    assert_int_equal(r->hw[0], 10);
}

static int64_t nothing_synced(void *arg, uint32_t slot)
{
    (void)arg;
    (void)slot;
    return 0;
}

// Returns the kind of the step's only effect, or -1.
static int follow(struct follow *f, struct follow_event event)
{
    struct follow_effects effects = {0};

    follow_step(f, &event, &effects);
    int kind = effects.n == 1 ? (int)effects.items[0].kind : -1;
    assert_true(effects.n <= 1);
    heap_free(effects.items);
    return kind;
}

static void a_follower_waits_for_the_term_and_bounds_its_queue(void **state)
{
    struct follow *f = follow_create(&(struct follow_config){.synced = nothing_synced});
    struct cluster_view view = {.self = identity(2), .term = EPOCH - 1, .applied = 7};
    struct replica_open open = {.link = {EPOCH, 1}, .follower = identity(3), .metadata_index = 8};
    struct follow_event viewed = {.kind = FOLLOW_VIEW, .view = &view};
    struct follow_event opened = {.kind = FOLLOW_OPEN, .open = &open};
    struct follow_event wrote = {
        .kind = FOLLOW_WROTE, .link = open.link, .records = &(struct replica_records){.next = 1}};

    (void)state;
    follow(f, viewed);
    assert_int_equal(follow(f, opened), FOLLOW_DO_CLOSE);
    open.follower = view.self;
    assert_int_equal(follow(f, opened), -1);
    view.term = EPOCH;
    assert_int_equal(follow(f, viewed), -1);
    assert_int_equal(follow_admit(f, open.link, 0), FOLLOW_DROP);
    view.applied = 8;
    assert_int_equal(follow(f, viewed), FOLLOW_DO_DESCRIBE);
    assert_int_equal(follow_admit(f, open.link, 8), FOLLOW_ACCEPT);
    assert_int_equal(follow_admit(f, open.link, 9), FOLLOW_WAIT);
    for (int i = 0; i < REPLICA_FRAMES_MAX; i++)
        assert_int_equal(follow(f, wrote), -1);
    assert_int_equal(follow(f, wrote), FOLLOW_DO_CLOSE);
    follow_destroy(f);
}

int suite_lead_step(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(logs_are_cut_at_the_end_of_the_newest_common_epoch),
        TEST(a_stalled_member_leaves_after_the_lag_timeout_and_returns_when_stable),
        TEST(the_set_keeps_a_majority),
        TEST(a_stall_of_the_leader_is_not_held_against_followers),
        TEST(a_member_that_lost_synced_records_leaves_and_is_filled_again),
        TEST(a_copy_that_starts_within_its_diverged_records_is_reset),
        TEST(a_node_catches_up_beside_a_partition_that_is_trimmed_all_the_time),
        TEST(a_compacted_copy_resumes_unless_the_leader_has_compacted_again),
        TEST(a_leader_that_lacks_committed_records_hands_over),
        TEST(an_untrusted_node_fills_a_member_that_is_ahead_and_hands_over),
        TEST(an_untrusted_node_waits_for_a_member_and_not_for_others),
        TEST(a_leader_whose_clock_goes_wrong_hands_over_to_a_right_one),
        TEST(a_leader_repairs_a_successor_if_every_member_is_damaged),
        TEST(a_partition_that_is_damaged_everywhere_does_not_stop_the_others),
        TEST(a_node_cannot_enter_without_a_partition_that_the_leader_cannot_read),
        TEST(a_slow_disk_hands_over_after_a_second_outside_backups),
        TEST(a_slow_opening_hands_over),
        TEST(a_planned_handover_waits_for_its_target_and_expires),
        TEST(the_window_limits_unanswered_bytes),
        TEST(idle_partitions_cost_one_frame_per_timeout),
        TEST(invalid_frames_close_the_link_and_count_for_nothing),
        cmocka_unit_test(a_follower_waits_for_the_term_and_bounds_its_queue),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
