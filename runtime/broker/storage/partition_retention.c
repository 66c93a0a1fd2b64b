// SPDX-License-Identifier: Apache-2.0
//
// Applies retention to all partitions, and compensates for jumps of the wall clock.
#include "runtime/base/datetime.h"
#include "runtime/base/trace.h"
#include "runtime/broker/storage/partition_slots_scan.h"
#include "runtime/log/disk_space.h"

#define CLOCK_AHEAD_MS (5 * 60 * 1000)

static void check_clock(struct slots *s);

static void retain(struct slots *s, struct partition *p)
{
    int64_t freed = 0;
    struct err e = {0};

    if (partition_state(p, NULL) != PARTITION_READY)
        return;
    int rc = partition_retain(p, &freed, &e);
    if (rc == LEAT_ENOSPC && s->storage != NULL && disk_space_free_reserve(s->storage))
        rc = partition_retain(p, &freed, &e);
    if (rc < 0)
        trace_about(TRACE_WARN, trace_partition("broker", partition_topic(p), partition_index(p)),
                    "topic %s/%d: retention failed: %s", partition_topic(p), partition_index(p),
                    e.text);
}

static int64_t visit_to_retain(void *arg, struct slot *slot, const struct topic_config *config)
{
    const int64_t *producer_expire_ms = arg;

    (void)config;
    check_clock(slot->slots); // a pass can take long, and the clock may jump meanwhile
    partition_expire_producers(slot->partition, *producer_expire_ms);
    retain(slot->slots, slot->partition);
    return partition_retain_at(slot->partition);
}

static int64_t visit_to_move(void *arg, struct slot *slot, const struct topic_config *config)
{
    const int64_t *ahead_ms = arg;

    (void)config;
    partition_clock_moved(slot->partition, slot->slots->wall_start, *ahead_ms);
    return 0;
}

// Detects a clock jump. A machine without a hardware clock boots with an old time, accepts records,
// and then syncs its clock; those records would otherwise all expire at once.
static void check_clock(struct slots *s)
{
    const atomic_bool never = false;
    int64_t ahead = clock_wall_ms(s->clock) - clock_mono_ms(s->clock) - s->wall_ahead;
    char text[32];

    if (ahead < CLOCK_AHEAD_MS && ahead > -CLOCK_AHEAD_MS)
        return;
    if (ahead > 0)
        slots_scan(s, &(struct visitor){VISIT_OPEN, visit_to_move, &ahead}, &never);
    duration_format(ahead > 0 ? ahead : -ahead, text);
    trace(
        TRACE_WARN, "broker",
        "the clock has jumped %s by %s (it was set, or the machine slept); records keep their age",
        ahead > 0 ? "ahead" : "back", text);
    s->wall_start += ahead;
    s->wall_ahead += ahead;
}

int slots_retain(struct slots *s, int64_t producer_expire_ms, const atomic_bool *stop)
{
    check_clock(s);
    return slots_scan(s, &(struct visitor){VISIT_RETAIN, visit_to_retain, &producer_expire_ms},
                      stop);
}
