// SPDX-License-Identifier: Apache-2.0
//
// Applies retention to all partitions, and compensates for jumps of the wall clock.
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/broker/storage/partition_slots_scan.h"
#include "runtime/broker/storage/retention_holds.h"
#include "runtime/log/disk_space.h"

struct pass {
    int64_t producer_expire_ms;
    int n_shortened; // the partitions from which records have been deleted
};

static void check_clock(struct slots *s);

int64_t slots_retain_below(struct slots *s, struct partition *p, int64_t limit)
{
    int64_t freed = 0;
    struct err e = {0};

    if (partition_state(p, NULL) != PARTITION_READY)
        return 0;
    int rc = partition_retain_below(p, limit, &freed, &e);
    if (rc == LEAT_ENOSPC && s->storage != NULL && disk_space_free_reserve(s->storage))
        rc = partition_retain_below(p, limit, &freed, &e);
    if (rc < 0)
        warn_about(CODE("operation-failed"),
                   trace_partition("broker", partition_topic(p), partition_index(p)),
                   "topic %s/%d: retention failed: %s", partition_topic(p), partition_index(p),
                   e.text);
    return freed;
}

static int64_t visit_to_retain(void *arg, struct slot *slot, const struct topic_config *config)
{
    struct pass *pass = arg;
    struct slots *s = slot->slots;
    int64_t start = partition_start(slot->partition);

    (void)config;
    check_clock(s); // a pass can take long, and the clock may jump meanwhile
    partition_expire_producers(slot->partition, pass->producer_expire_ms);
    slots_retain_below(s, slot->partition,
                       s->holds != NULL ? retention_holds_limit(s->holds, slot) : INT64_MAX);
    pass->n_shortened += partition_start(slot->partition) > start;

    int64_t due_ms = partition_retain_at(slot->partition);
    if (s->jump.ahead_ms >= CLOCK_JUMP_MS_MIN && due_ms <= clock_wall_ms(s->clock))
        clock_jump_note_held(&s->jump, HELD_RECORDS);
    return s->holds != NULL ? min_i64(due_ms, retention_holds_review(s->holds, slot)) : due_ms;
}

static int64_t visit_to_move(void *arg, struct slot *slot, const struct topic_config *config)
{
    const int64_t *ahead_ms = arg;

    (void)config;
    partition_clock_moved(slot->partition, slot->slots->jump.start_ms, *ahead_ms);
    return 0;
}

// Detects a clock jump. A machine without a hardware clock boots with an old time, accepts records,
// and then syncs its clock; those records would otherwise all expire at once.
static void check_clock(struct slots *s)
{
    const atomic_bool never = false;
    struct clock_jump *j = &s->jump;
    int64_t ahead = clock_jump_unrecorded(j);
    char text[32];

    if (ahead > 0)
        slots_scan(s, &(struct visitor){VISIT_OPEN, visit_to_move, &ahead}, &never);
    clock_jump_record(j, ahead);
    if (ahead == 0)
        return;
    duration_format(ahead > 0 ? ahead : -ahead, text);
    warn_server(CODE("clock-skew"), "broker",
                "the clock has jumped %s by %s (it was set, or the machine slept); records keep "
                "their age%s",
                ahead > 0 ? "ahead" : "back", text,
                j->ahead_ms >= CLOCK_JUMP_MS_MIN ? ", those from before the start for a day" : "");
}

int slots_retain(struct slots *s, int64_t producer_expire_ms, const atomic_bool *stop)
{
    struct pass pass = {producer_expire_ms, 0};
    char now[DATETIME_TEXT_SIZE];

    check_clock(s);
    if (s->holds != NULL)
        retention_holds_begin(s->holds);

    int n = slots_scan(s, &(struct visitor){VISIT_RETAIN, visit_to_retain, &pass}, stop);
    if (s->holds != NULL)
        retention_holds_end(s->holds);
    // A gap that is too short for a hold can come from a wrong clock too, so it is made visible.
    if (!s->has_retained && pass.n_shortened > 0) {
        datetime_format(clock_wall_ms(s->clock), now);
        trace(
            TRACE_INFO, "broker",
            "retention has deleted records of %d partition%s at the start; the clock shows %.19sZ",
            pass.n_shortened, pass.n_shortened == 1 ? "" : "s", now);
    }
    s->has_retained = true;
    return n;
}

int64_t slots_doubted_jump(struct slots *s, int64_t *left_ms)
{
    struct clock_doubt doubt = clock_jump_doubt(&s->jump);

    *left_ms = doubt.left_ms;
    return doubt.held != 0 ? doubt.ahead_ms : 0;
}
