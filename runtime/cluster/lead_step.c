// SPDX-License-Identifier: Apache-2.0
//
// The leader's state machine: its role, and its picture of the partitions and the other nodes. All
// of that belongs to one epoch, and is discarded when the epoch ends.
#include "runtime/cluster/lead_step.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/cluster/lead_internal.h"

enum { WINDOW_BYTES = 64 << 20, HAND_OVER_TIMEOUTS = 4 };

struct lead *lead_create(const struct lead_config *config)
{
    struct lead *l = heap_zalloc(sizeof *l);

    ASSERT(config->timeout_ms > 0 && config->lag_timeout_ms > 0);
    l->config = *config;
    if (l->config.window_bytes == 0)
        l->config.window_bytes = WINDOW_BYTES;
    l->control = (struct lead_controls){
        .ack_any_majority = fail_switch("ack_any_majority"),
        .lead_outside_set = fail_switch("lead_outside_set"),
        .serve_unsettled = fail_switch("serve_unsettled"),
        .ignore_proposed = fail_switch("ignore_proposed"),
        .cut_at_watermark = fail_switch("cut_at_watermark"),
        .ignore_disk_id = fail_switch("ignore_disk_id"),
        .accept_old_link = fail_switch("accept_old_link"),
        .enter_by_watermark = fail_switch("enter_by_watermark"),
        .skip_reset = fail_switch("skip_reset"),
        .trust_elected = fail_switch("trust_elected"),
        .trust_unfilled = fail_switch("trust_unfilled"),
        .serve_diverged = fail_switch("serve_diverged"),
    };
    return l;
}

static void free_peer(struct lead_peer *p)
{
    heap_free(p->copies);
    heap_free(p->queue.items);
    heap_free(p->untold.items);
    heap_free(p->frames.items);
    *p = (struct lead_peer){0};
}

static void forget_epoch(struct lead *l)
{
    FOR_EACH_PEER (l, p)
        free_peer(p);
    heap_free(l->partitions);
    heap_free(l->slow.items);
    *l = (struct lead){.config = l->config,
                       .control = l->control,
                       .now_ms = l->now_ms,
                       .out = l->out,
                       .disk_full = l->disk_full,
                       .paused = l->paused,
                       .is_trusted = l->is_trusted};
}

void lead_destroy(struct lead *l)
{
    if (l == NULL)
        return;
    forget_epoch(l);
    heap_free(l);
}

static void enter_role(struct lead *l, enum lead_state state)
{
    l->state = state;
    lead_emit(l, (struct lead_effect){.kind = LEAD_DO_ROLE,
                                      .state = state,
                                      .epoch = l->view.term,
                                      .node = l->view.leader});
}

static void add_peer(struct lead *l, const struct view_node *node)
{
    struct lead_peer *p = l->peers;

    while (p < l->peers + l->n_peers && p->node.id.number != 0)
        p++;
    if (p == l->peers + l->n_peers)
        l->n_peers++;
    ASSERT(l->n_peers <= CLUSTER_NODES_MAX);
    *p = (struct lead_peer){
        .node = *node,
        .unheard_since_ms = l->now_ms,
        .complete_ms = l->now_ms,
        .current_since_ms = LEAD_NEVER,
        .missed_damaged = l->n_damaged > 0,
    };
    if (l->cap_slots > 0)
        p->copies = heap_zalloc(l->cap_slots * sizeof *p->copies);
}

static bool view_has(const struct cluster_view *view, struct node_identity id)
{
    for (int32_t i = 0; i < view->n_nodes; i++)
        if (view->nodes[i].id.number == id.number && uuid_eq(view->nodes[i].id.disk, id.disk))
            return true;
    return false;
}

// Makes the peers match the other nodes of the view.
static void update_peers(struct lead *l)
{
    bool has_fewer = false;

    FOR_EACH_PEER (l, p) {
        if (view_has(&l->view, p->node.id))
            continue;
        lead_link_close(l, p, "the node has left the cluster");
        lead_link_release(l, p);
        free_peer(p);
        has_fewer = true;
    }
    for (int32_t i = 0; i < l->view.n_nodes; i++) {
        const struct view_node *node = &l->view.nodes[i];
        struct lead_peer *p = lead_find_peer(l, node->id.number);

        if (node->id.number == l->view.self.number)
            continue;
        if (p == NULL) {
            add_peer(l, node);
            continue;
        }
        if (p->node.heard && !node->heard)
            p->unheard_since_ms = l->now_ms;
        if (!p->node.heard && node->heard)
            p->retry_ms = p->backoff_ms = p->n_stalls = 0;
        p->node = *node;
    }
    lead_set_view_changed(l);
    if (has_fewer)
        lead_set_move_all_hw(l);
}

static void on_view(struct lead *l, const struct cluster_view *view)
{
    bool changed = view->term != l->view.term || view->leader != l->view.leader;

    ASSERT(view->term >= l->view.term && view->n_nodes <= CLUSTER_NODES_MAX);
    if (changed) {
        FOR_EACH_PEER (l, p)
            if (p->state != LINK_CLOSED)
                lead_emit(l, (struct lead_effect){.kind = LEAD_DO_CLOSE,
                                                  .node = p->node.id.number,
                                                  .link = p->link,
                                                  .reason = "this node no longer leads"});
        forget_epoch(l);
    }
    l->view = *view;
    if (changed) {
        enter_role(l, LEAD_FOLLOWING);
        if (view->leader != 0 && view->leader == view->self.number)
            l->state = LEAD_CLAIMING;
    }
    if (l->state >= LEAD_COMPARING)
        update_peers(l);
}

static void reserve_slot(struct lead *l, uint32_t slot)
{
    size_t before = l->cap_slots;

    ASSERT(slot != LEAD_NO_SLOT);
    ARRAY_RESERVE(l->partitions, l->cap_slots, (size_t)slot + 1);
    if (l->cap_slots > before) {
        size_t added = l->cap_slots - before;

        memset(l->partitions + before, 0, added * sizeof *l->partitions);
        FOR_EACH_PEER (l, p) {
            p->copies = heap_realloc(p->copies, l->cap_slots * sizeof *p->copies);
            memset(p->copies + before, 0, added * sizeof *p->copies);
        }
    }
    if (slot >= l->n_slots)
        l->n_slots = (size_t)slot + 1;
}

void lead_mark_damaged(struct lead *l, uint32_t slot, bool damaged)
{
    struct lead_partition *part = &l->partitions[slot];

    if (part->at.damaged == damaged)
        return;
    part->at.damaged = damaged;
    l->n_damaged = damaged ? l->n_damaged + 1 : l->n_damaged - 1;
    if (damaged && part->unsettled) {
        part->unsettled = false;
        l->n_unsettled--;
    }
    FOR_EACH_PEER (l, p) {
        p->missed_damaged = l->n_damaged > 0 && (p->missed_damaged || !p->member);
        if (!damaged && part->exists)
            lead_link_close(l, p, "a damaged partition can be read again, and must be matched");
    }
}

static void on_partition(struct lead *l, uint32_t slot, const struct lead_positions *at)
{
    reserve_slot(l, slot);
    struct lead_partition *part = &l->partitions[slot];
    struct lead_positions was = part->at;

    if (!part->exists) {
        // A partition that appears later has only records of this epoch, if it is new. If it is
        // reported late, no node may enter the set without its records.
        part->exists = true;
        part->takeover_end = at->end;
        was.hw = max_i64(at->hw, min_i64(at->start, at->end));
        part->unsettled = l->state == LEAD_OPENING && was.hw < at->end;
        l->n_unsettled += part->unsettled;
        FOR_EACH_PEER (l, p) {
            p->n_verified = slot < p->n_verified ? slot : p->n_verified;
            p->n_trusted = slot < p->n_trusted ? slot : p->n_trusted;
        }
    }
    part->at = *at;
    part->at.hw = was.hw;
    part->at.damaged = was.damaged;
    lead_mark_damaged(l, slot, at->damaged || part->lost);
    if (l->state < LEAD_COMPARING)
        return;
    lead_links_partition_changed(l, slot,
                                 at->start != was.start || at->clean_limit != was.clean_limit);
    if (at->synced != was.synced)
        lead_set_move_hw(l, slot);
}

static void on_removed(struct lead *l, uint32_t slot)
{
    if (slot >= l->n_slots || !l->partitions[slot].exists)
        return;
    struct lead_partition *part = &l->partitions[slot];

    part->exists = false;
    lead_mark_damaged(l, slot, false);
    l->n_unsettled -= part->unsettled;
    lead_links_partition_removed(l, slot);
    *part = (struct lead_partition){.listed_slow = part->listed_slow};
}

static void on_opened(struct lead *l)
{
    l->state = LEAD_COMPARING;
    update_peers(l);
    FOR_EACH_PEER (l, p)
        p->missed_damaged = l->n_damaged > 0 && !p->member;
}

// With a wrong clock, the node only fills a successor: a leading broker would apply retention.
static void give_broker_role(struct lead *l)
{
    if (l->broker_leads || lead_set_has_wrong_clock(l))
        return;
    l->broker_leads = true;
    enter_role(l, LEAD_LEADING);
}

static void begin_leading(struct lead *l)
{
    l->is_trusted = true;
    l->awaited = 0;
    l->state = LEAD_LEADING;
    give_broker_role(l);
    lead_links_end_comparing(l);
    lead_set_announce(l);
}

void lead_begin_step(struct lead *l, int64_t now_ms, struct lead_effects *out)
{
    int64_t lost_ms = now_ms - l->now_ms - 2 * (int64_t)LEAD_TICK_MS;

    l->out = out;
    l->now_ms = max_i64(l->now_ms, now_ms);
    if (lost_ms <= 0)
        return;
    FOR_EACH_PEER (l, p)
        p->progress_ms += lost_ms;
    for (size_t i = l->slow.head; i < l->slow.n; i++)
        l->partitions[l->slow.items[i]].slow_since_ms += lost_ms;
}

// Takes the decisions that depend on more than the event.
static void review(struct lead *l)
{
    if (l->state == LEAD_CLAIMING && l->view.established && lead_set_claim(l)) {
        l->state = LEAD_OPENING;
        l->opening_ms = l->now_ms;
        lead_emit(l, (struct lead_effect){.kind = LEAD_DO_OPEN, .epoch = l->view.term});
    }
    if (l->state == LEAD_OPENING)
        lead_set_review_opening(l);
    if (l->state < LEAD_COMPARING)
        return;
    if (l->state == LEAD_COMPARING &&
        (l->is_trusted || l->control.trust_elected || lead_trust_compare(l)))
        begin_leading(l);
    lead_links_review(l);
    if (l->state == LEAD_COMPARING)
        return;
    give_broker_role(l);
    lead_trust_followers(l);
    bool set_is_ready = lead_set_review(l);
    bool settled = l->n_unsettled == 0 || l->control.serve_unsettled;
    if (l->state == LEAD_LEADING && set_is_ready && settled && !lead_set_has_wrong_clock(l))
        enter_role(l, LEAD_SERVING);
}

// Returns whether the event is part of the steady flow of records, for which ticks review enough.
static bool is_routine(const struct lead *l, const struct lead_event *event)
{
    if (event->kind == LEAD_HAVE)
        return true;
    if (event->kind == LEAD_PARTITION)
        return l->state != LEAD_LEADING || l->n_unsettled > 0;
    if (event->kind != LEAD_SYNCED || l->state != LEAD_SERVING)
        return false;
    FOR_EACH_PEER (l, p)
        if (p->joining)
            return false;
    return true;
}

void lead_step(struct lead *l, const struct lead_event *event, struct lead_effects *out)
{
    lead_begin_step(l, event->now_ms, out);
    switch (event->kind) {
    case LEAD_TICK:
        lead_links_tick(l);
        break;
    case LEAD_VIEW:
        on_view(l, event->view);
        break;
    case LEAD_PARTITION:
        if (l->state >= LEAD_OPENING)
            on_partition(l, event->slot, event->positions);
        break;
    case LEAD_REMOVED:
        on_removed(l, event->slot);
        break;
    case LEAD_OPENED:
        if (l->state == LEAD_OPENING && event->link.epoch == l->view.term)
            on_opened(l);
        break;
    case LEAD_HAVE:
    case LEAD_HAVE_END:
    case LEAD_SYNCED:
    case LEAD_CLOSED:
        lead_link_event(l, event);
        break;
    case LEAD_HEALTH:
        l->disk_full = event->health.disk_full;
        l->paused = event->paused;
        break;
    case LEAD_HAND_OVER:
        l->hand_over_to = event->node;
        l->hand_over_until_ms = l->now_ms + HAND_OVER_TIMEOUTS * l->config.timeout_ms;
        break;
    case LEAD_TRUSTED:
        l->is_trusted = true;
        break;
    }
    if (!is_routine(l, event))
        review(l);
    ASSERT(l->state >= LEAD_COMPARING || l->n_peers == 0);
    ASSERT(l->state >= LEAD_LEADING ? l->is_trusted : !l->proposing);
    ASSERT(l->n_unsettled + l->n_damaged <= l->n_slots);
    l->out = NULL;
}

enum lead_state lead_state(const struct lead *l)
{
    return l->state;
}

int32_t lead_awaited(const struct lead *l)
{
    return l->awaited;
}

int32_t lead_followers(const struct lead *l, struct lead_follower_status out[CLUSTER_NODES_MAX])
{
    int32_t n = 0;

    FOR_EACH_PEER (l, p)
        out[n++] = (struct lead_follower_status){
            .node = p->node.id.number,
            .connected = p->state == LINK_COPYING,
            .member = p->member,
            .current = p->current_since_ms != LEAD_NEVER,
            .damaged = p->damaged,
            .disk_full = p->disk_full,
            .behind_ms = max_i64(l->now_ms - p->complete_ms - LEAD_TICK_MS, 0),
        };
    return n;
}

int64_t lead_follower_synced(const struct lead *l, int32_t node, uint32_t slot)
{
    FOR_EACH_PEER (l, p)
        if (p->node.id.number == node && slot < l->n_slots)
            return p->copies[slot].synced;
    return 0;
}
