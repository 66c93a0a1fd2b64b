// SPDX-License-Identifier: Apache-2.0
//
// The leader's links to its followers: log matching by leader epochs (KIP-101, KIP-279), and
// round-robin sending within a sliding window. Only a `synced` frame of the current link counts as
// evidence of what a follower has.
//
// A changed watermark goes with the next records, or with the next tick of 25 ms. A link without
// progress is replaced after two election timeouts. If Raft still hears the node, the limit is four
// timeouts and doubles each time, up to 64.
//
// A follower discards a partition and copies it again (a *reset*) if the copy is damaged, or ends
// below the leader's start or compacted offset. An emptied copy looks whole, so the leader orders a
// reset only after the committed set excludes the node. A reset moves the files to damaged/ if they
// are damaged, or may hold records that the leader lacks. Truncated batches are kept in the
// partition's newest four files *.truncated, unless the disk is full.
//
// The leader begins no compaction of a partition until a follower that is catching up has been sent
// all below the watermark. After a reconnect, a copy that ends below the compacted offset continues
// if this leader made it and has not compacted the partition since. A new leader resets the copy,
// because each node compacts on its own.
//
// A partition that is damaged on the leader is not replicated, and the followers' copies stay as
// they are. If every member has some damage, the leader repairs the others' partitions from its
// own, and then hands over. A node that was outside the set when the damage was found cannot enter
// meanwhile, since it may lack records that the leader cannot read.
#include "runtime/base/minmax.h"
#include "runtime/cluster/lead_internal.h"

enum {
    BACKOFF_MIN_MS = 50,
    BACKOFF_MAX_MS = 1000,
    STALL_DOUBLINGS_MAX = 4,
    HOLD_TIMEOUTS = 20, // how long the cleaner waits for a follower whose copying was interrupted
};

struct lead_peer *lead_find_peer(struct lead *l, int32_t number)
{
    FOR_EACH_PEER (l, p)
        if (p->node.id.number == number)
            return p;
    return NULL;
}

static bool is_replicated(const struct lead_partition *part)
{
    return part->exists && !part->at.damaged;
}

static void hold_cleaner(struct lead *l, struct lead_copy *c, uint32_t slot, bool hold)
{
    struct lead_partition *part = &l->partitions[slot];

    if (c->holds == hold)
        return;
    c->holds = hold;
    part->n_holds += hold ? 1 : -1;
    if (part->n_holds == (hold ? 1 : 0))
        lead_emit(l,
                  (struct lead_effect){.kind = LEAD_DO_HOLD_CLEANER, .slot = slot, .hold = hold});
}

void lead_link_release(struct lead *l, struct lead_peer *p)
{
    for (uint32_t slot = 0; slot < l->n_slots; slot++)
        hold_cleaner(l, &p->copies[slot], slot, false);
    p->release_ms = 0;
}

void lead_link_close(struct lead *l, struct lead_peer *p, const char *reason)
{
    if (p->state == LINK_CLOSED)
        return;
    if (reason != NULL)
        lead_emit(l, (struct lead_effect){.kind = LEAD_DO_CLOSE,
                                          .node = p->node.id.number,
                                          .link = p->link,
                                          .reason = reason});
    for (uint32_t slot = 0; slot < l->n_slots; slot++) {
        struct lead_copy *c = &p->copies[slot];

        hold_cleaner(l, c, slot, c->holds && c->confirmed);
        *c = (struct lead_copy){.reported = c->reported,
                                .cleaned = c->cleaned,
                                .cleanings = c->cleanings,
                                .confirmed = c->confirmed,
                                .holds = c->holds};
    }
    if (p->state == LINK_COPYING)
        p->release_ms = l->now_ms + HOLD_TIMEOUTS * l->config.timeout_ms;
    QUEUE_CLEAR(p->queue);
    QUEUE_CLEAR(p->untold);
    QUEUE_CLEAR(p->frames);
    p->state = LINK_CLOSED;
    p->failed = true;
    p->reading = false;
    p->n_answered = 0;
    p->unanswered_bytes = 0;
    p->n_verified = p->n_trusted = p->n_diverged = 0;
    p->is_ahead = false;
    p->current_since_ms = LEAD_NEVER;
    p->retry_ms = l->now_ms + p->backoff_ms;
    p->backoff_ms = min_i64(max_i64(2 * p->backoff_ms, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
}

static void open_link(struct lead *l, struct lead_peer *p)
{
    p->state = LINK_MATCHING;
    p->link = (struct link_id){.epoch = l->view.term, .number = ++l->n_links};
    p->progress_ms = l->now_ms;
    p->damaged = false;
    lead_emit(l, (struct lead_effect){.kind = LEAD_DO_CONNECT,
                                      .node = p->node.id.number,
                                      .link = p->link,
                                      .open = {.link = p->link,
                                               .leader = l->view.self.number,
                                               .follower = p->node.id,
                                               .metadata_index = l->view.applied}});
}

bool lead_link_is_idle(const struct lead_peer *p)
{
    return p->state == LINK_COPYING && !p->reading && QUEUE_LENGTH(p->queue) == 0 &&
           QUEUE_LENGTH(p->frames) == 0;
}

int64_t lead_link_stalled_ms(const struct lead *l, const struct lead_peer *p)
{
    return lead_link_is_idle(p) || p->state == LINK_COMPARED ? 0 : l->now_ms - p->progress_ms;
}

// Returns the time after which a link without progress is replaced. TCP resumes late after a
// network cut, and never notices a machine that has restarted while nothing is being sent. A node
// that Raft hears may just be slow, so it gets twice as long each time.
static int64_t stall_limit_ms(const struct lead *l, const struct lead_peer *p)
{
    return l->config.timeout_ms << (p->node.heard ? 2 + p->n_stalls : 1);
}

void lead_links_review(struct lead *l)
{
    FOR_EACH_PEER (l, p) {
        if (p->state == LINK_BLOCKED && !p->member && !p->proposed) {
            p->backoff_ms = 0;
            lead_link_close(l, p, "the node has left the in-sync set, and can be reset now");
        } else if (p->state != LINK_CLOSED && lead_link_stalled_ms(l, p) > stall_limit_ms(l, p)) {
            p->n_stalls += p->node.heard && p->n_stalls < STALL_DOUBLINGS_MAX;
            lead_link_close(l, p, "the node does not answer");
        }
        if (p->release_ms != 0 && l->now_ms >= p->release_ms)
            lead_link_release(l, p);
        if (p->state == LINK_CLOSED && l->now_ms >= p->retry_ms &&
            (p->member || l->state != LEAD_COMPARING))
            open_link(l, p);
    }
}

// --- Sending ---

static void enqueue(struct lead *l, struct lead_peer *p, uint32_t slot, int64_t since_ms)
{
    struct lead_copy *c = &p->copies[slot];

    if (c->queued || c->is_ahead)
        return;
    if (lead_link_is_idle(p))
        p->progress_ms = l->now_ms;
    c->queued = true;
    c->since_ms = since_ms;
    c->goal = l->partitions[slot].at.end;
    c->goal_ms = l->now_ms;
    QUEUE_PUSH(p->queue, slot);
}

static void mark_untold(struct lead_peer *p, uint32_t slot)
{
    struct lead_copy *c = &p->copies[slot];

    c->untold = true;
    if (!c->listed_untold)
        QUEUE_PUSH(p->untold, slot);
    c->listed_untold = true;
}

static bool was_compacted(const struct lead_copy *c, const struct lead_positions *at)
{
    return at->cleaned != c->cleaned || at->cleanings != c->cleanings;
}

// Returns whether retention or compaction has changed records that have yet to be sent.
static bool is_overtaken(const struct lead *l, const struct lead_copy *c,
                         const struct lead_positions *at)
{
    if (c->is_ahead)
        return false;
    return c->sent < at->start ||
           (c->sent < at->cleaned && was_compacted(c, at) && !l->control.skip_reset);
}

// Notes the state of compaction from which the copy continues, and keeps the cleaner from it.
static void pin_copy(struct lead *l, struct lead_copy *c, uint32_t slot)
{
    const struct lead_positions *at = &l->partitions[slot].at;

    c->confirmed = c->confirmed && !was_compacted(c, at);
    c->cleaned = at->cleaned;
    c->cleanings = at->cleanings;
    hold_cleaner(l, c, slot, c->sent < max_i64(at->hw, at->cleaned));
}

static void reset_copy(struct lead *l, struct lead_peer *p, uint32_t slot, int64_t since_ms)
{
    struct lead_copy *c = &p->copies[slot];

    ASSERT(!p->member && !p->proposed && c->n_unanswered == 0);
    c->sent = l->partitions[slot].at.start;
    c->synced = c->reported = 0;
    c->confirmed = false;
    p->n_verified = 0;
    pin_copy(l, c, slot);
    lead_emit(l,
              (struct lead_effect){
                  .kind = LEAD_DO_RESET, .node = p->node.id.number, .link = p->link, .slot = slot});
    enqueue(l, p, slot, since_ms);
}

// Resets a copy that has been overtaken. That waits for the partition's read and frames, so that
// neither side takes an answer about the old copy for one about the new. Their end calls it again.
static void reset_if_overtaken(struct lead *l, struct lead_peer *p, uint32_t slot)
{
    const struct lead_partition *part = &l->partitions[slot];
    const struct lead_copy *c = &p->copies[slot];

    if (p->state != LINK_COPYING || !is_replicated(part) || !is_overtaken(l, c, &part->at))
        return;
    if (p->member || p->proposed)
        lead_link_close(l, p, "retention or compaction has removed records that the node lacks");
    else if (c->n_unanswered == 0 && !(p->reading && p->read_slot == slot))
        reset_copy(l, p, slot, p->complete_ms);
}

void lead_links_partition_changed(struct lead *l, uint32_t slot, bool tell)
{
    const struct lead_partition *part = &l->partitions[slot];

    FOR_EACH_PEER (l, p) {
        if (p->state != LINK_COPYING || !is_replicated(part))
            continue;
        reset_if_overtaken(l, p, slot);
        if (p->state != LINK_COPYING)
            continue;
        if (p->copies[slot].sent < part->at.end)
            enqueue(l, p, slot, l->now_ms);
        if (tell)
            mark_untold(p, slot);
    }
}

void lead_links_partition_removed(struct lead *l, uint32_t slot)
{
    FOR_EACH_PEER (l, p) {
        struct lead_copy *c = &p->copies[slot];

        if (p->reading && p->read_slot == slot) {
            p->read_slot = LEAD_NO_SLOT;
            c->queued = false;
        }
        for (size_t i = p->frames.head; i < p->frames.n; i++)
            if (p->frames.items[i].slot == slot)
                p->frames.items[i].slot = LEAD_NO_SLOT;
        p->n_diverged -= c->is_diverged;
        *c = (struct lead_copy){
            .queued = c->queued, .listed_untold = c->listed_untold, .since_ms = l->now_ms};
    }
}

bool lead_read_next(struct lead *l, int32_t node, struct lead_read *out)
{
    struct lead_peer *p = lead_find_peer(l, node);

    if (p == NULL || p->state != LINK_COPYING || p->reading ||
        p->unanswered_bytes >= l->config.window_bytes ||
        QUEUE_LENGTH(p->frames) == REPLICA_FRAMES_MAX)
        return false;
    while (QUEUE_LENGTH(p->queue) > 0) {
        uint32_t slot = QUEUE_POP(p->queue);
        const struct lead_positions *at = &l->partitions[slot].at;
        struct lead_copy *c = &p->copies[slot];

        if (!is_replicated(&l->partitions[slot]) || is_overtaken(l, c, at)) {
            c->queued = false;
            continue;
        }
        c->untold = false;
        p->reading = true;
        p->read_slot = slot;
        *out = (struct lead_read){
            .node = node,
            .link = p->link,
            .slot = slot,
            .limit = max_i64(at->end, c->sent),
            .records = {.metadata_index = at->metadata_index,
                        .offset = c->sent,
                        .next = c->sent,
                        .start = at->start,
                        .hw = at->hw,
                        .clean_limit = at->clean_limit},
            .cleanings = at->cleanings,
            .cleaned = at->cleaned,
        };
        return true;
    }
    return false;
}

static void note_sent(struct lead *l, struct lead_peer *p, const struct lead_read *read)
{
    const struct lead_positions *at = &l->partitions[read->slot].at;
    struct lead_copy *c = &p->copies[read->slot];
    struct lead_frame frame = {.slot = read->slot,
                               .next = read->records.next,
                               .since_ms = c->since_ms,
                               .n_bytes = read->n_bytes};

    ASSERT(read->records.offset == c->sent && frame.next >= c->sent);
    QUEUE_PUSH(p->frames, frame);
    c->n_unanswered++;
    p->unanswered_bytes += (int64_t)frame.n_bytes;
    c->sent = frame.next;
    if (c->sent >= max_i64(at->hw, at->cleaned))
        hold_cleaner(l, c, read->slot, false);
    c->queued = false;
    if (c->untold)
        mark_untold(p, read->slot);
    if (c->sent >= at->end)
        return;
    if (c->sent >= c->goal) {
        enqueue(l, p, read->slot, c->goal_ms);
    } else {
        c->queued = true;
        QUEUE_PUSH(p->queue, read->slot);
    }
}

// Takes a compaction that a read has noticed before it was reported.
static void note_compaction(struct lead *l, const struct lead_read *read)
{
    struct lead_positions *at = &l->partitions[read->slot].at;

    if (read->cleaned <= at->cleaned && read->cleanings <= at->cleanings)
        return;
    at->cleaned = max_i64(at->cleaned, read->cleaned);
    at->cleanings = read->cleanings > at->cleanings ? read->cleanings : at->cleanings;
    lead_links_partition_changed(l, read->slot, false);
}

// Ends the link's read. Returns its follower, or NULL if the link has been closed.
static struct lead_peer *end_read(struct lead *l, const struct lead_read *read)
{
    struct lead_peer *p = lead_find_peer(l, read->node);

    if (p == NULL || !p->reading || !link_id_eq(p->link, read->link))
        return NULL;
    p->reading = false;
    return p;
}

bool lead_read_done(struct lead *l, const struct lead_read *read, int64_t now_ms,
                    struct lead_effects *out)
{
    struct lead_peer *p = end_read(l, read);
    const struct lead_positions after = {.cleaned = read->cleaned, .cleanings = read->cleanings};

    if (p == NULL || p->read_slot == LEAD_NO_SLOT)
        return false;
    lead_begin_step(l, now_ms, out);
    bool valid = !is_overtaken(l, &p->copies[read->slot], &after);
    if (valid)
        note_sent(l, p, read);
    else
        p->copies[read->slot].queued = false;
    note_compaction(l, read);
    reset_if_overtaken(l, p, read->slot);
    l->out = NULL;
    return valid && p->state == LINK_COPYING;
}

bool lead_read_failed(struct lead *l, const struct lead_read *read, int64_t now_ms,
                      struct lead_effects *out)
{
    struct lead_peer *p = end_read(l, read);

    if (p == NULL || p->read_slot == LEAD_NO_SLOT)
        return p != NULL;
    const struct lead_partition *part = &l->partitions[read->slot];
    if (!is_replicated(part) || !is_overtaken(l, &p->copies[read->slot], &part->at))
        return false;
    lead_begin_step(l, now_ms, out);
    p->copies[read->slot].queued = false;
    reset_if_overtaken(l, p, read->slot);
    l->out = NULL;
    return true;
}

static void on_synced(struct lead *l, struct lead_peer *p, uint64_t n_frames)
{
    if (n_frames < p->n_answered || n_frames - p->n_answered > QUEUE_LENGTH(p->frames)) {
        lead_link_close(l, p, "the node has reported frames that were not sent");
        return;
    }
    if (n_frames > p->n_answered)
        p->progress_ms = l->now_ms;
    while (p->state == LINK_COPYING && p->n_answered < n_frames) {
        struct lead_frame frame = QUEUE_POP(p->frames);

        p->n_answered++;
        p->unanswered_bytes -= (int64_t)frame.n_bytes;
        if (frame.slot == LEAD_NO_SLOT)
            continue;
        struct lead_copy *c = &p->copies[frame.slot];
        c->synced = frame.next;
        c->reported = max_i64(c->reported, frame.next);
        c->confirmed = true;
        c->n_unanswered--;
        p->n_diverged -= c->is_diverged;
        c->is_diverged = false;
        lead_set_move_hw(l, frame.slot);
        reset_if_overtaken(l, p, frame.slot);
    }
}

// Returns the time of the oldest record that a copying follower has not synced.
static int64_t oldest_missing_ms(const struct lead *l, const struct lead_peer *p)
{
    int64_t oldest = l->now_ms;

    for (size_t i = p->frames.head; i < p->frames.n; i++)
        oldest = min_i64(oldest, p->frames.items[i].since_ms);
    for (size_t i = p->queue.head; i < p->queue.n; i++)
        oldest = min_i64(oldest, p->copies[p->queue.items[i]].since_ms);
    if (p->reading && p->read_slot != LEAD_NO_SLOT)
        oldest = min_i64(oldest, p->copies[p->read_slot].since_ms);
    return oldest;
}

// Sends a frame without batches on a link that has been idle for a timeout. The follower's machine
// may have restarted, and TCP reports that only to a sender.
static void probe(struct lead *l, struct lead_peer *p)
{
    if (!lead_link_is_idle(p) || l->now_ms - p->progress_ms < l->config.timeout_ms)
        return;
    p->progress_ms = l->now_ms;
    for (uint32_t slot = 0; slot < l->n_slots && lead_link_is_idle(p); slot++)
        if (is_replicated(&l->partitions[slot]))
            enqueue(l, p, slot, l->now_ms);
}

void lead_links_tick(struct lead *l)
{
    FOR_EACH_PEER (l, p) {
        if (p->state != LINK_COPYING)
            continue;
        p->complete_ms = oldest_missing_ms(l, p);
        if (l->now_ms - p->complete_ms > l->config.lag_timeout_ms) {
            p->current_since_ms = LEAD_NEVER;
        } else if (p->current_since_ms == LEAD_NEVER) {
            p->current_since_ms = l->now_ms;
            p->backoff_ms = p->n_stalls = 0;
            p->unfit = false;
        }
        while (QUEUE_LENGTH(p->untold) > 0) {
            uint32_t slot = QUEUE_POP(p->untold);

            p->copies[slot].listed_untold = false;
            if (p->copies[slot].untold)
                enqueue(l, p, slot, l->now_ms);
        }
        probe(l, p);
    }
}

// --- Matching ---

// Returns the end of the newest epoch that both logs have, or 0. Below that offset they are equal.
static int64_t common_prefix(const struct epochs *ours, int64_t our_end,
                             const struct epochs *theirs, int64_t their_end)
{
    size_t i = ours->n, k = theirs->n;

    while (i > 0 && k > 0) {
        const struct epoch_start *a = &ours->list[i - 1], *b = &theirs->list[k - 1];
        bool skip_ours = a->start_offset >= our_end, skip_theirs = b->start_offset >= their_end;

        if (!skip_ours && !skip_theirs && a->epoch == b->epoch)
            return min_i64(our_end, their_end);
        if (skip_ours || (!skip_theirs && a->epoch > b->epoch)) {
            our_end = min_i64(our_end, a->start_offset);
            i--;
        } else {
            their_end = min_i64(their_end, b->start_offset);
            k--;
        }
    }
    return 0;
}

// Returns the epoch of a log's last record, or -1.
static int32_t last_epoch(const struct epochs *epochs, int64_t end)
{
    size_t n = epochs->n;

    while (n > 0 && epochs->list[n - 1].start_offset >= end)
        n--;
    return n > 0 ? epochs->list[n - 1].epoch : -1;
}

// Returns whether a copy that equals the leader's up to `common` is more up to date, as in Raft. Of
// two members that have diverged, the newer epoch is right: its leader appended nothing until all
// members had discarded the other records.
static bool is_ahead(const struct lead_event *event, int64_t our_end, int64_t common)
{
    const struct replica_have *have = event->have;

    if (common >= our_end)
        return have->end > our_end;
    return have->end > common &&
           last_epoch(&have->epochs, have->end) > last_epoch(event->epochs, our_end);
}

static void on_have(struct lead *l, struct lead_peer *p, const struct lead_event *event)
{
    ASSERT(event->slot < l->n_slots && l->partitions[event->slot].exists);
    const struct replica_have *have = event->have;
    struct lead_partition *part = &l->partitions[event->slot];
    struct lead_copy *c = &p->copies[event->slot];

    p->progress_ms = l->now_ms;
    c->needs_reset = have->damaged;
    if (have->damaged || part->at.damaged)
        return;
    int64_t committed = min_i64(max_i64(have->start, have->hw), have->end);
    int64_t common = common_prefix(event->epochs, part->at.end, &have->epochs, have->end);
    c->end = have->end;
    c->sent = l->control.cut_at_watermark ? committed : max_i64(common, committed);
    c->is_ahead = l->state == LEAD_COMPARING && is_ahead(event, part->at.end, c->sent);
    if (c->is_ahead)
        return;
    // DeleteRecords reaches a node as metadata. After a restart its log begins there, even if that
    // is within records that it should have truncated. Their batches and sequences are not ours.
    if (common < have->start && committed == have->start && committed <= part->at.end &&
        !p->member && !p->proposed) {
        c->needs_reset = true;
        return;
    }
    // What was committed is in every later leader's log, even if the epochs no longer show it.
    bool only_theirs = have->start < have->end && committed > max_i64(common, part->takeover_end);
    if (!only_theirs && committed <= part->at.end)
        return;
    lead_log(l, p->node.id.number, true,
             "has committed records that the leader lacks; check whether the leader's disk keeps "
             "what it has synced");
    c->needs_reset = !p->member;
    part->lost = p->member;
    lead_mark_damaged(l, event->slot, part->lost);
}

// Returns whether the copy was made in this epoch from the batches that the leader still has. Then
// it lacks no tombstone or marker that it needs, even if it ends below the compacted offset.
static bool can_resume(const struct lead_copy *c, const struct lead_positions *at)
{
    return c->confirmed && !was_compacted(c, at) && c->sent >= c->reported;
}

// Decides which copies must be reset, and whether the node lacks what it should have. Returns
// whether any copy must be reset.
static bool judge_copies(struct lead *l, struct lead_peer *p)
{
    bool resets = false, lost = false;

    for (uint32_t slot = 0; slot < l->n_slots; slot++) {
        const struct lead_partition *part = &l->partitions[slot];
        struct lead_copy *c = &p->copies[slot];

        if (!is_replicated(part)) {
            p->damaged |= part->exists && c->needs_reset;
            continue;
        }
        if (c->is_ahead)
            continue;
        lost |= !c->needs_reset && c->sent < max_i64(c->reported, p->member ? part->at.hw : 0);
        c->needs_reset |=
            c->sent < part->at.start ||
            (c->sent < part->at.cleaned && !can_resume(c, &part->at) && !l->control.skip_reset);
        resets |= c->needs_reset;
    }
    if (lost && !l->control.cut_at_watermark) {
        lead_log(l, p->node.id.number, true,
                 "has less than it reported as synced, and is filled again; check whether its disk "
                 "keeps what it has synced");
        p->unfit = true;
    }
    return resets;
}

static void begin_copy(struct lead *l, struct lead_peer *p, uint32_t slot, int64_t since_ms)
{
    const struct lead_positions *at = &l->partitions[slot].at;
    struct lead_copy *c = &p->copies[slot];
    struct lead_effect frame = {.node = p->node.id.number, .link = p->link, .slot = slot};

    c->is_diverged = c->needs_reset || c->sent < c->end;
    p->n_diverged += c->is_diverged;
    if (c->needs_reset) {
        reset_copy(l, p, slot, since_ms);
        return;
    }
    pin_copy(l, c, slot);
    if (c->sent < c->end) {
        frame.kind = LEAD_DO_CUT;
        frame.offset = c->sent;
        frame.n_records = c->end - c->sent;
        lead_emit(l, frame);
    }
    c->reported = min_i64(c->reported, c->sent);
    if (at->end > 0 || c->end > 0)
        enqueue(l, p, slot, since_ms);
}

static bool has_copy_ahead(const struct lead *l, const struct lead_peer *p)
{
    for (uint32_t slot = 0; slot < l->n_slots; slot++)
        if (p->copies[slot].is_ahead)
            return true;
    return false;
}

static void end_matching(struct lead *l, struct lead_peer *p)
{
    bool resets = judge_copies(l, p);

    p->progress_ms = l->now_ms;
    // A member that needs a reset has the disk that has failed, so its other copies prove nothing.
    p->is_ahead = l->state == LEAD_COMPARING && !resets && has_copy_ahead(l, p);
    if (l->state == LEAD_COMPARING && !p->is_ahead) {
        p->state = LINK_COMPARED;
        return;
    }
    // A copy that has been emptied looks whole, so its node must not be able to lead.
    if (resets && (p->member || p->proposed)) {
        p->state = LINK_BLOCKED;
        p->damaged = p->unfit = true;
        return;
    }
    p->state = LINK_COPYING;
    p->release_ms = 0;
    // It is not current until it has confirmed all that there is now.
    int64_t since_ms = min_i64(p->complete_ms, l->now_ms - l->config.lag_timeout_ms - 1);
    for (uint32_t slot = 0; slot < l->n_slots; slot++)
        if (is_replicated(&l->partitions[slot]) && !p->copies[slot].is_ahead)
            begin_copy(l, p, slot, since_ms);
        else
            hold_cleaner(l, &p->copies[slot], slot, false);
}

static void on_have_end(struct lead *l, struct lead_peer *p, struct replica_health health)
{
    p->failed = false;
    p->disk_full = health.disk_full;
    p->awaits_trust = health.takes_trust;
    end_matching(l, p);
}

void lead_links_end_comparing(struct lead *l)
{
    FOR_EACH_PEER (l, p) {
        if (has_copy_ahead(l, p))
            lead_link_close(l, p, "the node's surplus records were never acknowledged");
        else if (p->state == LINK_COMPARED)
            end_matching(l, p);
    }
}

void lead_link_event(struct lead *l, const struct lead_event *event)
{
    struct lead_peer *p = lead_find_peer(l, event->node);

    if (p == NULL || p->state == LINK_CLOSED)
        return;
    if (!link_id_eq(p->link, event->link)) {
        if (l->control.accept_old_link && event->kind == LEAD_SYNCED && p->state == LINK_COPYING)
            on_synced(l, p, p->n_answered + QUEUE_LENGTH(p->frames));
        return;
    }
    if (event->kind == LEAD_CLOSED)
        lead_link_close(l, p, NULL);
    else if (p->state != (event->kind == LEAD_SYNCED ? LINK_COPYING : LINK_MATCHING))
        lead_link_close(l, p, "the node has sent a frame out of order");
    else if (event->kind == LEAD_HAVE)
        on_have(l, p, event);
    else if (event->kind == LEAD_HAVE_END)
        on_have_end(l, p, event->health);
    else
        on_synced(l, p, event->n_frames);
}
