// SPDX-License-Identifier: Apache-2.0
//
// The follower's state machine: fencing by epoch and connection number, and cumulative
// acknowledgements of frames that are on disk.
#include "runtime/cluster/follow_step.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/cluster/array_queue.h"

enum follow_state { FOLLOW_IDLE, FOLLOW_WAITING, FOLLOW_COPYING };

// A `records` frame that has been written, and not reported yet.
struct written_frame {
    uint32_t slot;
    int64_t next, hw, start, clean_limit;
};

struct follow {
    struct follow_config config;
    bool report_unsynced, accept_old_link, ignore_disk_id; // negative controls
    struct node_identity self;
    int32_t term, leader;
    uint64_t applied;
    enum follow_state state;
    struct replica_open open; // the newest that was accepted, also after its connection has ended
    uint64_t n_reported;
    QUEUE_OF(struct written_frame) written;
};

struct follow *follow_create(const struct follow_config *config)
{
    struct follow *f = heap_zalloc(sizeof *f);

    f->config = *config;
    f->report_unsynced = fail_switch("report_unsynced");
    f->accept_old_link = fail_switch("accept_old_link");
    f->ignore_disk_id = fail_switch("ignore_disk_id");
    return f;
}

void follow_destroy(struct follow *f)
{
    if (f == NULL)
        return;
    heap_free(f->written.items);
    heap_free(f);
}

static void emit(struct follow_effects *out, struct follow_effect effect)
{
    ARRAY_PUSH(out->items, out->n, out->cap, effect);
}

static void emit_close(struct follow_effects *out, struct link_id link, const char *reason)
{
    emit(out, (struct follow_effect){.kind = FOLLOW_DO_CLOSE, .link = link, .reason = reason});
}

static void forget_link(struct follow *f)
{
    f->state = FOLLOW_IDLE;
    f->n_reported = 0;
    QUEUE_CLEAR(f->written);
}

static void close_link(struct follow *f, const char *reason, struct follow_effects *out)
{
    if (f->state != FOLLOW_IDLE && !f->accept_old_link)
        emit_close(out, f->open.link, reason);
    forget_link(f);
}

static bool is_copying_from(const struct follow *f, struct link_id link)
{
    return f->state == FOLLOW_COPYING && (link_id_eq(link, f->open.link) || f->accept_old_link);
}

// Returns why the view forbids a connection of this epoch, or NULL.
static const char *check_epoch(const struct follow *f, int32_t epoch)
{
    if (epoch < f->term)
        return "its leader's term has ended";
    if (epoch == f->term && f->leader != 0 && f->leader == f->self.number)
        return "this node is the leader";
    return NULL;
}

static void review_link(struct follow *f, struct follow_effects *out)
{
    const char *refusal = check_epoch(f, f->open.link.epoch);

    if (refusal != NULL) {
        close_link(f, refusal, out);
    } else if (f->state == FOLLOW_WAITING && f->open.link.epoch == f->term &&
               f->open.leader == f->leader && f->applied >= f->open.metadata_index) {
        f->state = FOLLOW_COPYING;
        emit(out, (struct follow_effect){.kind = FOLLOW_DO_DESCRIBE, .link = f->open.link});
    }
}

static const char *check_open(const struct follow *f, const struct replica_open *open)
{
    struct link_id newest = f->open.link;

    if (f->self.number == 0)
        return "this node has not joined yet";
    if (open->follower.number != f->self.number ||
        (!uuid_eq(open->follower.disk, f->self.disk) && !f->ignore_disk_id))
        return "it is meant for another node or data directory";
    if (open->link.epoch < newest.epoch ||
        (open->link.epoch == newest.epoch && open->link.number <= newest.number))
        return "a newer connection has replaced it";
    return check_epoch(f, open->link.epoch);
}

static void on_open(struct follow *f, const struct replica_open *open, struct follow_effects *out)
{
    const char *refusal = check_open(f, open);

    if (refusal != NULL) {
        emit_close(out, open->link, refusal);
        return;
    }
    close_link(f, "a newer connection has replaced it", out);
    f->open = *open;
    f->state = FOLLOW_WAITING;
    review_link(f, out);
}

static void on_wrote(struct follow *f, const struct follow_event *event, struct follow_effects *out)
{
    const struct replica_records *r = event->records;

    if (!is_copying_from(f, event->link))
        return;
    if (QUEUE_LENGTH(f->written) == REPLICA_FRAMES_MAX) {
        close_link(f, "the leader has sent too many frames without waiting for an answer", out);
        return;
    }
    // The leader's positions hold for this copy only as far as the copy is known to match.
    int64_t hw = min_i64(r->hw, r->next);
    struct written_frame frame = {
        .slot = event->slot,
        .next = r->next,
        .hw = hw,
        .start = min_i64(r->start, hw),
        .clean_limit = r->clean_limit,
    };
    QUEUE_PUSH(f->written, frame);
}

static bool is_on_disk(const struct follow *f, const struct written_frame *frame)
{
    return frame->slot == FOLLOW_NO_SLOT || f->report_unsynced ||
           f->config.synced(f->config.arg, frame->slot) >= frame->next;
}

static void report_synced(struct follow *f, struct follow_effects *out)
{
    size_t n = 0;

    while (n < QUEUE_LENGTH(f->written) && is_on_disk(f, &f->written.items[f->written.head + n]))
        n++;
    if (n == 0)
        return;
    f->n_reported += n;
    emit(out, (struct follow_effect){
                  .kind = FOLLOW_DO_REPORT, .link = f->open.link, .n_frames = f->n_reported});
    for (; n > 0; n--) {
        struct written_frame frame = QUEUE_POP(f->written);
        if (frame.slot != FOLLOW_NO_SLOT)
            emit(out, (struct follow_effect){.kind = FOLLOW_DO_ADVANCE,
                                             .slot = frame.slot,
                                             .hw = frame.hw,
                                             .start = frame.start,
                                             .clean_limit = frame.clean_limit});
    }
}

void follow_step(struct follow *f, const struct follow_event *event, struct follow_effects *out)
{
    switch (event->kind) {
    case FOLLOW_VIEW:
        ASSERT(event->view->term >= f->term);
        f->self = event->view->self;
        f->term = event->view->term;
        f->leader = event->view->leader;
        f->applied = event->view->applied;
        review_link(f, out);
        break;
    case FOLLOW_OPEN:
        on_open(f, event->open, out);
        break;
    case FOLLOW_WROTE:
        on_wrote(f, event, out);
        break;
    case FOLLOW_SYNCED:
        report_synced(f, out);
        break;
    case FOLLOW_REMOVED:
        for (size_t i = f->written.head; i < f->written.n; i++)
            if (f->written.items[i].slot == event->slot)
                f->written.items[i].slot = FOLLOW_NO_SLOT;
        report_synced(f, out);
        break;
    case FOLLOW_CLOSED:
        if (link_id_eq(event->link, f->open.link))
            forget_link(f);
        break;
    }
    ASSERT(f->state != FOLLOW_COPYING || f->open.link.epoch == f->term);
    ASSERT(f->state == FOLLOW_COPYING || QUEUE_LENGTH(f->written) == 0);
}

enum follow_verdict follow_admit(const struct follow *f, struct link_id link,
                                 uint64_t metadata_index)
{
    if (!is_copying_from(f, link))
        return FOLLOW_DROP;
    return f->applied >= metadata_index ? FOLLOW_ACCEPT : FOLLOW_WAIT;
}
