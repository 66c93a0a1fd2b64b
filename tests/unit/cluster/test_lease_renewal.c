// SPDX-License-Identifier: Apache-2.0
//
// Tests for how long Raft renews a node's lease, and when a leader gives up because of its disk.
#include "runtime/cluster/lease_renewal.h"
#include "tests/support/unit.h"

enum { NOW_MS = 100000, TIMEOUT_MS = 500, LENGTH_MS = LEASE_TIMEOUTS * TIMEOUT_MS };

// Returns the view of node 1, which has just heard all voters.
static struct raft_view given_view(int n_voters, int32_t leader)
{
    struct raft_view v = {.node = 1, .term = 3, .leader = leader, .members.n = n_voters};

    for (int i = 0; i < n_voters; i++) {
        v.members.at[i] = (struct raft_member){.node = i + 1, .is_voter = true};
        v.progress[i].heard_ms = NOW_MS;
    }
    return v;
}

static struct renewal_facts facts_of(const struct raft_view *v)
{
    return (struct renewal_facts){.now_ms = NOW_MS, .timeout_ms = TIMEOUT_MS, .raft = v};
}

static int64_t renew(struct lease_renewal *r, const struct renewal_facts *f)
{
    (void)lease_renewal_step(r, f);
    return r->until_ms;
}

static void a_leader_counts_from_its_last_majority_of_voters(void **unused)
{
    struct raft_view v = given_view(6, 1);
    struct renewal_facts f = facts_of(&v);
    struct lease_renewal r = {0};

    (void)unused;
    v.progress[1].heard_ms = -1;
    v.progress[2].heard_ms = NOW_MS - 900;
    v.progress[3].heard_ms = NOW_MS - 300;
    v.members.at[5].is_voter = false;
    assert_int_equal(renew(&r, &f), NOW_MS - 300 + LENGTH_MS);
    v = given_view(1, 1);
    assert_int_equal(renew(&r, &f), LEASE_FOREVER);
}

static void replies_that_have_waited_during_a_pause_renew_nothing(void **unused)
{
    struct raft_view v = given_view(3, 1);
    struct renewal_facts f = facts_of(&v);
    struct lease_renewal r = {0};

    (void)unused;
    assert_int_equal(renew(&r, &f), NOW_MS + LENGTH_MS);
    v.progress[1].heard_ms = f.now_ms += LENGTH_MS;
    assert_int_equal(renew(&r, &f), NOW_MS + LENGTH_MS);
    f.now_ms += TIMEOUT_MS / 2;
    assert_int_equal(renew(&r, &f), NOW_MS + LENGTH_MS);
    v.progress[1].heard_ms = f.now_ms;
    assert_int_equal(renew(&r, &f), f.now_ms + LENGTH_MS);
}

static void a_node_is_not_renewed_while_its_disk_holds_up_an_entry(void **unused)
{
    (void)unused;
    for (int32_t leader = 0; leader <= 2; leader++) {
        struct raft_view v = given_view(3, leader);
        struct renewal_facts f = facts_of(&v);
        struct lease_renewal r = {0};

        v.commit_index = 2;
        assert_int_equal(renew(&r, &f), NOW_MS + LENGTH_MS); // as in the pause of a backup
        v.progress[1].heard_ms = ++f.now_ms;
        f.is_disk_slow = true;
        assert_int_equal(renew(&r, &f), NOW_MS + LENGTH_MS);
        f.applied_index = 1;
        assert_int_equal(renew(&r, &f), f.now_ms + LENGTH_MS);
    }
}

static void failing_metadata_ends_only_the_renewals_of_a_follower(void **unused)
{
    struct raft_view v = given_view(3, 2);
    struct renewal_facts f = facts_of(&v);
    struct lease_renewal r = {.until_ms = 5};

    (void)unused;
    f.is_apply_failing = true;
    assert_int_equal(renew(&r, &f), 5);
    v.leader = 1;
    assert_int_equal(renew(&r, &f), NOW_MS + LENGTH_MS);
}

static void a_leader_with_a_sick_disk_hands_over_after_its_tenure(void **unused)
{
    struct raft_view v = given_view(3, 1);
    struct renewal_facts f = facts_of(&v);
    struct lease_renewal r = {0};

    (void)unused;
    f.disk = DISK_HANGING;
    assert_false(lease_renewal_step(&r, &f));
    f.now_ms += LEASE_TENURE_MS;
    assert_true(lease_renewal_step(&r, &f));
    f.disk = DISK_RECOVERING;
    assert_false(lease_renewal_step(&r, &f));
    f.disk = DISK_FAILING;
    assert_true(lease_renewal_step(&r, &f));
    v.term++;
    assert_false(lease_renewal_step(&r, &f));
}

int suite_lease_renewal(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_counts_from_its_last_majority_of_voters),
        cmocka_unit_test(replies_that_have_waited_during_a_pause_renew_nothing),
        cmocka_unit_test(a_node_is_not_renewed_while_its_disk_holds_up_an_entry),
        cmocka_unit_test(failing_metadata_ends_only_the_renewals_of_a_follower),
        cmocka_unit_test(a_leader_with_a_sick_disk_hands_over_after_its_tenure),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
