// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/clock_jump.h"

#include <stdio.h>

#include "runtime/base/buf.h"
#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"

enum { MINUTE_MS = 60 * 1000 };

static const char *const held_names[HELD_KINDS] = {
    [HELD_RECORDS] = "records",
    [HELD_TOMBSTONES] = "tombstones and replaced records",
    [HELD_OFFSETS] = "committed offsets",
    [HELD_PRODUCERS] = "producer ids",
    [HELD_TRANSACTIONAL_IDS] = "transactional ids",
    [HELD_COMMAND_RESULTS] = "command results",
    [HELD_VERSIONS] = "old versions of jobs",
};

struct clock_jump *clock_jump_of_process(void)
{
    static struct clock_jump instance;

    return &instance;
}

void clock_jump_init(struct clock_jump *j, struct clock *clock)
{
    int64_t now_ms = clock_wall_ms(clock);

    *j = (struct clock_jump){
        .clock = clock, .lead_ms = now_ms - clock_mono_ms(clock), .start_ms = now_ms};
}

void clock_jump_resume(struct clock_jump *j, struct clock_doubt doubt)
{
    j->ahead_ms = doubt.ahead_ms;
    j->until_ms = clock_mono_ms(j->clock) + doubt.left_ms;
    j->is_from_start = doubt.ahead_ms > 0;
}

int64_t clock_jump_unrecorded(const struct clock_jump *j)
{
    int64_t step_ms = clock_wall_ms(j->clock) - clock_mono_ms(j->clock) - j->lead_ms;

    return step_ms >= CLOCK_JUMP_MS_MIN || step_ms <= -CLOCK_JUMP_MS_MIN ? step_ms : 0;
}

void clock_jump_record(struct clock_jump *j, int64_t step_ms)
{
    int64_t mono_ms = clock_mono_ms(j->clock);
    int64_t before_ms = mono_ms < j->until_ms ? j->ahead_ms : 0, ahead_ms = before_ms + step_ms;

    // What remains of a gap after the clock has been corrected is an ordinary downtime.
    if (j->is_from_start && ahead_ms > 0 && ahead_ms < before_ms / 2 && ahead_ms < CLOCK_GAP_MS_MIN)
        ahead_ms = 0;
    if (before_ms < CLOCK_JUMP_MS_MIN || ahead_ms < CLOCK_JUMP_MS_MIN)
        j->is_from_start = false;
    if (ahead_ms < CLOCK_JUMP_MS_MIN)
        j->held = 0;
    if (step_ms != 0)
        j->until_ms = mono_ms + CLOCK_JUMP_HOLD_MS;
    j->ahead_ms = ahead_ms;
    j->start_ms += step_ms;
    j->lead_ms += step_ms;
}

// It does not read the wall clock, which may have been set since the caller read it.
int64_t clock_jump_expiry_time(const struct clock_jump *j, int64_t now_ms)
{
    if (j == NULL || j->clock == NULL)
        return now_ms;

    int64_t earlier_ms = clock_mono_ms(j->clock) + j->lead_ms;
    int64_t ahead_ms = j->ahead_ms;

    earlier_ms -= ahead_ms > 0 ? ahead_ms : 0;
    return now_ms >= earlier_ms + CLOCK_JUMP_MS_MIN ? earlier_ms : now_ms;
}

void clock_jump_note_held(struct clock_jump *j, enum held_data what)
{
    char text[CLOCK_DOUBT_TEXT_SIZE];
    unsigned bit = 1U << what;

    if (j == NULL || (j->held & bit) != 0)
        return;

    struct clock_doubt doubt = clock_jump_doubt(j);
    if (doubt.ahead_ms == 0 || (atomic_fetch_or(&j->held, bit) & bit) != 0)
        return;
    doubt.held = bit;
    clock_doubt_describe(&doubt, text);
    warn_server(CODE("clock-skew"), "server", "%s", text);
}

int64_t clock_jump_append_time(const struct clock_jump *j, int64_t appended_ms)
{
    if (j == NULL || j->ahead_ms < CLOCK_JUMP_MS_MIN || appended_ms >= j->start_ms)
        return appended_ms;
    return appended_ms + j->ahead_ms;
}

struct clock_doubt clock_jump_doubt(const struct clock_jump *j)
{
    if (j->clock == NULL)
        return (struct clock_doubt){0};

    int64_t step_ms = clock_jump_unrecorded(j);
    struct clock_doubt d = {.ahead_ms = j->ahead_ms + step_ms,
                            .left_ms = step_ms != 0 ? CLOCK_JUMP_HOLD_MS
                                                    : j->until_ms - clock_mono_ms(j->clock),
                            .is_from_start = j->is_from_start,
                            .held = j->held};

    return d.ahead_ms >= CLOCK_JUMP_MS_MIN && d.left_ms > 0 ? d : (struct clock_doubt){0};
}

void clock_doubt_describe(const struct clock_doubt *d, char out[CLOCK_DOUBT_TEXT_SIZE])
{
    struct buf kinds = BUF_EMPTY;
    char amount[32], left[32];

    for (int i = 0; i < HELD_KINDS; i++) {
        if ((d->held & (1U << i)) != 0)
            buf_printf(&kinds, "%s%s", kinds.n > 0 ? ", " : "", held_names[i]);
    }
    duration_format((d->ahead_ms + MINUTE_MS / 2) / MINUTE_MS * MINUTE_MS, amount);
    duration_format((d->left_ms + MINUTE_MS - 1) / MINUTE_MS * MINUTE_MS, left);
    snprintf(out, CLOCK_DOUBT_TEXT_SIZE,
             "%s %s. Data that has expired only because of that is deleted in %s: %.*s. If the "
             "clock is wrong, correct it before then",
             d->is_from_start ? "The server was stopped for a long time, or its clock is ahead, by"
                              : "The clock has jumped ahead by",
             amount, left, BYTES_FMT(buf_bytes(&kinds)));
    buf_deinit(&kinds);
}
