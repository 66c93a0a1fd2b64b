// SPDX-License-Identifier: Apache-2.0
//
// The in-sync set (Kafka's ISR) and the high watermarks that follow from it.
//
// The invariant is that every node that might be in the committed set has synced all records below
// the watermarks. So they wait for the committed set and for a proposed one (KIP-497). Under load,
// a node outside both would hardly ever reach all watermarks at the same moment. They therefore
// begin to wait for it first, and it is proposed once it has reached them.
//
// A new leader proposes the unchanged set under its epoch, which tells clients where to go. A sole
// voter proposes itself alone: that is how a cluster is formed or recovered. Changes are proposed
// one at a time, and repeated until they are committed. A member leaves for the first of these
// reasons, but never if fewer than a majority of the voters would remain:
//
//   reason                                       it leaves
//   its copy is damaged, or less than reported   at once
//   its connection has failed                    at once
//   Raft has not heard it for half a timeout     once a frame waits for it, or a timeout later
//   frames wait for it without progress          after lag_timeout; one election timeout more
//                                                while it describes its partitions
//   it makes progress, but stays behind          at 50 times lag_timeout
//   its disk is full, or it is being removed     at once
//
// A voter is *current* when it lacks only records of the last lag_timeout. It may then enter, but
// after leaving in the same epoch it must stay current for STABLE_MS. If the set is too small, or a
// late member cannot leave, it need not be current.
//
// The leader hands over to the most current healthy member for the reasons below. Without such a
// member it continues to lead.
//
//   - An operator asks, or the leader is being removed.
//   - One of its partitions is damaged, or a member shows committed records that it lacks.
//   - Its clock is wrong.
//   - Its disk is full, a write hangs or fails, or its disk has been behind all other members for
//     1 s. The pause of a backup does not count.
//   - It has a stopped replica or lacks code that loads, and another member can run all of its
//     jobs and more (server/job_coverage.h; control: sick_owner_stays).
#include "runtime/base/minmax.h"
#include "runtime/cluster/lead_internal.h"

enum {
    PROPOSE_AGAIN_MS = 250,
    STABLE_MS = 2000,     // how long a node that has left the set must be current to return
    SLOW_DISK_MS = 1000,  // how long the leader's disk may be behind all other members
    BEHIND_TIMEOUTS = 50, // the lag timeouts by which a member that makes progress may be behind
};

// The reasons for which a member should leave the set. The highest goes first.
enum lateness { NOT_LATE, LATE_LEAVING, LATE_FULL, LATE_SLOW, LATE_UNREACHABLE, LATE_UNFIT };

static bool is_same_node(const struct lead *l, struct node_identity a, struct node_identity b)
{
    return a.number == b.number && (uuid_eq(a.disk, b.disk) || l->control.ignore_disk_id);
}

static bool set_has(const struct lead *l, const struct in_sync_record *set, struct node_identity id)
{
    for (int32_t i = 0; i < set->n_members; i++)
        if (is_same_node(l, set->members[i], id))
            return true;
    return false;
}

static const struct view_node *find_node(const struct lead *l, struct node_identity id)
{
    for (int32_t i = 0; i < l->view.n_nodes; i++)
        if (is_same_node(l, l->view.nodes[i].id, id))
            return &l->view.nodes[i];
    return NULL;
}

// Returns the index of a member that is not in Raft's configuration, or -1.
static int32_t find_unknown_member(const struct lead *l, const struct in_sync_record *set)
{
    for (int32_t i = 0; i < set->n_members; i++)
        if (find_node(l, set->members[i]) == NULL)
            return i;
    return -1;
}

static int32_t count_voters(const struct lead *l, bool with_leaving)
{
    int32_t n = 0;

    for (int32_t i = 0; i < l->view.n_nodes; i++)
        n += l->view.nodes[i].voter && (with_leaving || !l->view.nodes[i].leaving);
    return n;
}

static int32_t members_needed(const struct lead *l, bool with_leaving)
{
    return (int32_t)max_i64(count_voters(l, with_leaving) / 2 + 1, l->view.members_min);
}

bool lead_set_has_wrong_clock(const struct lead *l)
{
    const struct view_node *self = find_node(l, l->view.self);

    return self != NULL && self->has_wrong_clock;
}

static bool is_sole_voter(const struct lead *l)
{
    const struct view_node *self = find_node(l, l->view.self);

    return self != NULL && self->voter && count_voters(l, true) == 1;
}

// --- High watermarks ---

// Returns the offset that a majority has synced. Only a negative control uses it.
static int64_t synced_by_majority(const struct lead *l, uint32_t slot)
{
    int64_t best = 0;

    FOR_EACH_PEER (l, p) {
        int32_t n = 1;

        FOR_EACH_PEER (l, q)
            n += q->copies[slot].synced >= p->copies[slot].synced;
        if (n >= members_needed(l, true))
            best = max_i64(best, p->copies[slot].synced);
    }
    return best;
}

// Notes since when this node has lacked an offset that all other members have synced.
static void watch_own_disk(struct lead *l, uint32_t slot, int64_t others)
{
    struct lead_partition *part = &l->partitions[slot];

    if (part->at.synced < part->slow_offset || others == INT64_MAX || others <= part->at.synced)
        return;
    part->slow_offset = others;
    part->slow_since_ms = l->now_ms;
    if (!part->listed_slow)
        QUEUE_PUSH(l->slow, slot);
    part->listed_slow = true;
}

void lead_set_move_hw(struct lead *l, uint32_t slot)
{
    struct lead_partition *part = &l->partitions[slot];
    int64_t others = l->unknown_member ? 0 : INT64_MAX;

    if (!part->exists || part->at.damaged || l->state < LEAD_LEADING)
        return;
    FOR_EACH_PEER (l, p)
        if (p->member || p->joining || (p->proposed && !l->control.ignore_proposed))
            others = min_i64(others, p->copies[slot].synced);
    if (l->control.ack_any_majority)
        others = max_i64(others, synced_by_majority(l, slot));
    watch_own_disk(l, slot, others);
    int64_t hw = min_i64(others, part->at.synced);
    if (hw <= part->at.hw)
        return;
    part->at.hw = hw;
    lead_emit(l, (struct lead_effect){.kind = LEAD_DO_MOVE_HW, .slot = slot, .offset = hw});
    if (part->unsettled && hw >= part->takeover_end) {
        part->unsettled = false;
        l->n_unsettled--;
    }
    lead_links_partition_changed(l, slot, true);
}

void lead_set_move_all_hw(struct lead *l)
{
    for (uint32_t slot = 0; slot < l->n_slots; slot++)
        lead_set_move_hw(l, slot);
}

// --- Proposals ---

static bool is_proposal_committed(const struct lead *l)
{
    const struct in_sync_record *set = &l->view.in_sync;

    if (set->epoch != l->proposal.epoch || set->n_members != l->proposal.n_members)
        return false;
    for (int32_t i = 0; i < set->n_members; i++)
        if (!set_has(l, &l->proposal, set->members[i]))
            return false;
    return true;
}

void lead_set_view_changed(struct lead *l)
{
    if (l->proposing && is_proposal_committed(l))
        l->proposing = false;
    bool unknown = find_unknown_member(l, &l->view.in_sync) >= 0 ||
                   (l->proposing && find_unknown_member(l, &l->proposal) >= 0);
    bool waits_for_fewer = l->unknown_member && !unknown;

    l->unknown_member = unknown;
    FOR_EACH_PEER (l, p) {
        bool member = set_has(l, &l->view.in_sync, p->node.id);

        if (p->member && !member)
            waits_for_fewer = p->was_removed = true;
        p->member = member;
        p->proposed = l->proposing && set_has(l, &l->proposal, p->node.id);
    }
    if (waits_for_fewer)
        lead_set_move_all_hw(l);
}

static void send_proposal(struct lead *l)
{
    l->proposed_ms = l->now_ms;
    lead_emit(l, (struct lead_effect){.kind = LEAD_DO_PROPOSE, .in_sync = &l->proposal});
}

static void propose(struct lead *l, struct in_sync_record set)
{
    ASSERT(!l->proposing && set_has(l, &set, l->view.self));
    set.epoch = l->view.term;
    set.leader = l->view.self.number;
    l->proposal = set;
    l->proposing = true;
    lead_set_view_changed(l);
    send_proposal(l);
}

// Proposes the committed set with one more member, keeping the order of the numbers.
static void propose_with(struct lead *l, struct node_identity id)
{
    struct in_sync_record set = l->view.in_sync;
    int32_t i = set.n_members++;

    ASSERT(set.n_members <= CLUSTER_NODES_MAX);
    for (; i > 0 && set.members[i - 1].number > id.number; i--)
        set.members[i] = set.members[i - 1];
    set.members[i] = id;
    propose(l, set);
}

static void propose_without(struct lead *l, struct node_identity id)
{
    struct in_sync_record set = {0};

    for (int32_t i = 0; i < l->view.in_sync.n_members; i++)
        if (!is_same_node(l, l->view.in_sync.members[i], id))
            set.members[set.n_members++] = l->view.in_sync.members[i];
    propose(l, set);
}

void lead_set_announce(struct lead *l)
{
    if (is_sole_voter(l))
        propose(l, (struct in_sync_record){.n_members = 1, .members = {l->view.self}});
    else if (set_has(l, &l->view.in_sync, l->view.self))
        propose(l, l->view.in_sync);
    else
        propose_with(l, l->view.self); // only under a negative control
    lead_set_move_all_hw(l);
}

// --- Leaving and entering ---

static enum lateness lateness(const struct lead *l, const struct lead_peer *p)
{
    const struct lead_config *config = &l->config;
    int64_t stalled_ms = lead_link_stalled_ms(l, p);
    bool copying = p->state == LINK_COPYING;

    if (p->unfit && (p->member || p->proposed))
        return LATE_UNFIT;
    if (p->failed || (!p->node.heard && (!copying || stalled_ms > LEAD_TICK_MS ||
                                         l->now_ms - p->unheard_since_ms > config->timeout_ms)))
        return LATE_UNREACHABLE;
    // Before it answers `open`, a follower changes its role and may have to open its partitions.
    if (stalled_ms >= config->lag_timeout_ms + (copying ? 0 : config->timeout_ms))
        return LATE_SLOW;
    if (p->member && l->now_ms - p->complete_ms > BEHIND_TIMEOUTS * config->lag_timeout_ms)
        return LATE_SLOW;
    if (p->disk_full)
        return LATE_FULL;
    return p->node.leaving || !p->node.voter ? LATE_LEAVING : NOT_LATE;
}

// Proposes to remove the member that is most late. Returns whether the set needs another member
// first, because it is too small or would become so.
static bool shrink(struct lead *l)
{
    static const char *const reasons[] = {
        [LATE_LEAVING] = "leaves the in-sync set, because it is being removed",
        [LATE_FULL] = "leaves the in-sync set, because its disk is full",
        [LATE_SLOW] = "leaves the in-sync set, because it does not keep up",
        [LATE_UNREACHABLE] = "leaves the in-sync set, because it cannot be reached",
        [LATE_UNFIT] = "leaves the in-sync set, because its copy is damaged or incomplete",
    };
    const struct in_sync_record *set = &l->view.in_sync;
    int32_t unknown = find_unknown_member(l, set);
    enum lateness worst = NOT_LATE;
    struct view_node node = {0};

    FOR_EACH_PEER (l, p) {
        enum lateness late = p->member ? lateness(l, p) : NOT_LATE;

        if (late > worst) {
            worst = late;
            node = p->node;
        }
    }
    if (unknown >= 0) {
        worst = LATE_LEAVING;
        node = (struct view_node){.id = set->members[unknown], .leaving = true};
    }
    if (worst == NOT_LATE)
        return set->n_members < members_needed(l, true);
    if (set->n_members <= members_needed(l, !node.leaving))
        return true;
    lead_log(l, node.id.number, worst != LATE_LEAVING, reasons[worst]);
    propose_without(l, node.id);
    return false;
}

static bool may_join(struct lead *l, struct lead_peer *p, bool urgent)
{
    if (p->member || p->state != LINK_COPYING || lateness(l, p) != NOT_LATE)
        return false;
    if (p->missed_damaged && !p->warned_about_damaged)
        lead_log(l, p->node.id.number, true,
                 "cannot enter the in-sync set, because a partition that it needs is damaged on "
                 "the leader; start a node that is in the set, or repair or delete the topic");
    p->warned_about_damaged = p->missed_damaged;
    if (p->missed_damaged)
        return false;
    return urgent || (p->current_since_ms != LEAD_NEVER &&
                      l->now_ms - p->current_since_ms >= (p->was_removed ? STABLE_MS : 0));
}

// The watermarks alone do not show what was acknowledged, because an earlier leader's may have been
// higher (KAFKA-7128).
bool lead_set_has_acknowledged(const struct lead *l, const struct lead_peer *p, uint32_t *n_slots)
{
    for (; *n_slots < l->n_slots; ++*n_slots) {
        const struct lead_partition *part = &l->partitions[*n_slots];
        int64_t needed = part->at.hw;

        if (!l->control.enter_by_watermark)
            needed = max_i64(needed, part->takeover_end);
        if (part->exists && !part->at.damaged && p->copies[*n_slots].synced < needed)
            return false;
    }
    return true;
}

static void change_set(struct lead *l)
{
    bool urgent = !l->proposing && shrink(l), waits_for_fewer = false;

    FOR_EACH_PEER (l, p) {
        bool was_joining = p->joining;

        p->joining = !l->proposing && may_join(l, p, urgent);
        if (p->joining && p->n_diverged == 0 && lead_set_has_acknowledged(l, p, &p->n_verified)) {
            lead_log(l, p->node.id.number, false, "enters the in-sync set");
            propose_with(l, p->node.id);
            p->joining = false;
        }
        if (!p->joining)
            p->n_verified = 0;
        waits_for_fewer |= was_joining && !p->joining && !p->proposed;
    }
    if (waits_for_fewer)
        lead_set_move_all_hw(l);
}

// --- Handing over ---

void lead_set_transfer(struct lead *l, int32_t node, const char *reason)
{
    if (l->now_ms < l->transfer_ms)
        return;
    // Raft gives up after one timeout. Until then it accepts no proposals, so leave time for those.
    l->transfer_ms = l->now_ms + l->config.timeout_ms + 2 * (int64_t)PROPOSE_AGAIN_MS;
    l->n_transfers++;
    lead_log(l, node, false, reason);
    lead_emit(l, (struct lead_effect){.kind = LEAD_DO_TRANSFER, .node = node});
}

// Hands over before there are any links, to each of the members that Raft hears in turn.
static void transfer_to_any_member(struct lead *l, const char *reason)
{
    int32_t members[CLUSTER_NODES_MAX];
    uint32_t n = 0;

    for (int32_t i = 0; i < l->view.n_nodes; i++) {
        const struct view_node *node = &l->view.nodes[i];

        if (node->voter && node->heard && node->id.number != l->view.self.number &&
            set_has(l, &l->view.in_sync, node->id))
            members[n++] = node->id.number;
    }
    if (n > 0)
        lead_set_transfer(l, members[l->n_transfers % n], reason);
}

bool lead_set_claim(struct lead *l)
{
    if (set_has(l, &l->view.in_sync, l->view.self) || is_sole_voter(l) ||
        l->control.lead_outside_set)
        return true;
    transfer_to_any_member(l,
                           "is asked to lead, because the elected node is not in the in-sync set");
    return false;
}

void lead_set_review_opening(struct lead *l)
{
    if (l->now_ms - l->opening_ms >= SLOW_DISK_MS && !l->paused)
        transfer_to_any_member(l, "is asked to lead, because the elected node's disk is slow");
}

static bool is_own_disk_slow(struct lead *l)
{
    bool slow = false;
    size_t kept = 0;

    for (size_t i = l->slow.head; i < l->slow.n; i++) {
        uint32_t slot = l->slow.items[i];
        struct lead_partition *part = &l->partitions[slot];

        part->listed_slow = part->at.synced < part->slow_offset;
        if (!part->listed_slow)
            continue;
        l->slow.items[kept++] = slot;
        if (l->paused)
            part->slow_since_ms = l->now_ms;
        slow |= l->now_ms - part->slow_since_ms >= SLOW_DISK_MS;
    }
    l->slow.head = 0;
    l->slow.n = kept;
    return slow;
}

// Returns the healthy member that is most current, among all or with the given number; or NULL. One
// with a wrong clock does not serve, so it is chosen only to fill others with what is damaged here.
static const struct lead_peer *find_successor(const struct lead *l, int32_t number)
{
    const struct lead_peer *best = NULL;

    FOR_EACH_PEER (l, p) {
        bool stays = p->member && (p->proposed || !l->proposing);

        // An untrusted member that is still being filled would hand back at once.
        if (p->awaits_trust && l->n_damaged == 0)
            continue;
        if (!stays || !p->node.heard || p->state != LINK_COPYING || p->damaged ||
            lateness(l, p) != NOT_LATE || (number != 0 && number != p->node.id.number))
            continue;
        if (p->node.has_wrong_clock && (l->n_damaged == 0 || best != NULL))
            continue;
        if (best == NULL || best->node.has_wrong_clock || p->complete_ms > best->complete_ms)
            best = p;
    }
    return best;
}

// Hands over if there is a reason and a successor, and returns whether there are both.
static bool hand_over(struct lead *l)
{
    const struct view_node *self = find_node(l, l->view.self);
    const char *reason = NULL;
    int32_t number = 0;
    bool slow = is_own_disk_slow(l);

    if (l->n_damaged > 0) {
        reason = "is asked to lead, because a partition of the leader is damaged";
    } else if (l->disk_full) {
        reason = "is asked to lead, because the leader's disk is full";
    } else if (lead_set_has_wrong_clock(l)) {
        reason = "is asked to lead, because the leader's clock is wrong";
    } else if (self == NULL || self->leaving) {
        reason = "is asked to lead, because the leader is being removed";
    } else if (l->now_ms < l->hand_over_until_ms && l->hand_over_to != l->view.self.number) {
        reason = "is asked to lead, in a planned handover";
        number = l->hand_over_to;
    } else if (slow) {
        reason = "is asked to lead, because the leader's disk is slow";
    }
    const struct lead_peer *successor = reason != NULL ? find_successor(l, number) : NULL;
    if (successor != NULL)
        lead_set_transfer(l, successor->node.id.number, reason);
    return successor != NULL;
}

// Returns whether a member may yet turn out to have the partitions that are damaged here.
static bool awaits_whole_member(const struct lead *l)
{
    FOR_EACH_PEER (l, p)
        if (p->member && p->state == LINK_MATCHING && lateness(l, p) == NOT_LATE)
            return true;
    return false;
}

// Returns whether a member may still have records that this leader lacks. A later leader could then
// acknowledge those after all, although a newer epoch had replaced them on some disks.
static bool may_have_diverged(const struct lead *l)
{
    FOR_EACH_PEER (l, p)
        if ((p->member || p->proposed) && (p->state != LINK_COPYING || p->n_diverged > 0))
            return true;
    return l->unknown_member;
}

bool lead_set_review(struct lead *l)
{
    if (l->proposing && l->now_ms - l->proposed_ms >= PROPOSE_AGAIN_MS)
        send_proposal(l);
    change_set(l);
    bool hands_over = hand_over(l);
    if (l->n_damaged > 0 && (hands_over || awaits_whole_member(l)))
        return false;
    if (l->state == LEAD_LEADING && may_have_diverged(l) && !l->control.serve_diverged)
        return false;
    return l->view.in_sync.epoch == l->view.term &&
           l->view.in_sync.n_members >= members_needed(l, true);
}
