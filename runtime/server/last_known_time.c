// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/last_known_time.h"

#include <unistd.h>

#include "runtime/base/bytes_split.h"
#include "runtime/base/clock_jump.h"
#include "runtime/base/datetime.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/datadir/marker_file.h"

enum { SAVE_EVERY_MS = 3600 * 1000 };

static bool parse(struct bytes line, int64_t *time_ms, struct clock_doubt *doubt)
{
    return number_parse_int(bytes_take_until(&line, ' '), time_ms) == 0 &&
           number_parse_int(bytes_take_until(&line, ' '), &doubt->ahead_ms) == 0 &&
           number_parse_int(line, &doubt->left_ms) == 0 && *time_ms >= 0 && doubt->ahead_ms >= 0 &&
           doubt->left_ms >= 0 && doubt->left_ms <= CLOCK_JUMP_HOLD_MS;
}

// Continues the stored doubt if it explains the gap. Otherwise a long gap begins a new one.
static struct clock_doubt doubt_after(int64_t gap_ms, struct clock_doubt stored)
{
    if (stored.left_ms > 0 && gap_ms >= stored.ahead_ms / 2 &&
        gap_ms - stored.ahead_ms < CLOCK_GAP_MS_MIN) {
        stored.ahead_ms = min_i64(stored.ahead_ms, gap_ms);
        return stored;
    }
    if (gap_ms >= CLOCK_GAP_MS_MIN)
        return (struct clock_doubt){.ahead_ms = gap_ms, .left_ms = CLOCK_JUMP_HOLD_MS};
    return (struct clock_doubt){0};
}

// A gap that is too short for a hold can come from a wrong clock too, so it is made visible.
static void log_downtime(int64_t downtime_ms)
{
    char text[32];

    if (downtime_ms < INT64_C(2) * SAVE_EVERY_MS) // the stored time was up to one interval old
        return;
    duration_format(downtime_ms / SAVE_EVERY_MS * SAVE_EVERY_MS, text);
    trace(TRACE_INFO, "server", "the server was stopped for about %s, give or take an hour", text);
}

void last_known_time_load(struct last_known_time *t, const char *data_dir)
{
    struct clock_jump *j = clock_jump_of_process();
    struct clock_doubt stored = {0};
    struct arena a = {0};
    int64_t time_ms = 0;

    *t = (struct last_known_time){.data_dir = data_dir};
    clock_jump_init(j, clock_system());

    const char *line = marker_read(arena_printf(&a, PATH_CLOCK, data_dir), &a);
    if (parse(bytes_str(line), &time_ms, &stored) && time_ms <= j->start_ms) {
        int64_t downtime_ms = j->start_ms - time_ms;

        t->ahead_ms = stored.ahead_ms;
        t->due_ms = clock_mono_ms(j->clock) + SAVE_EVERY_MS - downtime_ms;
        clock_jump_resume(j, doubt_after(downtime_ms, stored));
        if (!j->is_from_start)
            log_downtime(downtime_ms);
    }
    arena_deinit(&a);
}

static void save(struct last_known_time *t, struct clock_doubt doubt)
{
    struct arena a = {0};
    struct err e = {0};
    int64_t time_ms =
        clock_jump_expiry_time(clock_jump_of_process(), clock_wall_ms(clock_system()));
    const char *line = arena_printf(&a, "%lld %lld %lld", (long long)time_ms,
                                    (long long)doubt.ahead_ms, (long long)doubt.left_ms);

    // A directory that was removed is not created again. An older time only holds data for longer.
    if (access(arena_printf(&a, PATH_LOCK, t->data_dir), F_OK) == 0 &&
        marker_write(arena_printf(&a, PATH_CLOCK, t->data_dir), line, &e) != 0)
        trace(TRACE_DEBUG, "server", "%s", e.text);
    t->ahead_ms = doubt.ahead_ms;
    t->due_ms = clock_mono_ms(clock_system()) + SAVE_EVERY_MS;
    arena_deinit(&a);
}

void last_known_time_tick(struct last_known_time *t)
{
    struct clock_jump *j = clock_jump_of_process();

    t->is_kept = true;
    clock_jump_record(j, clock_jump_unrecorded(j));

    struct clock_doubt doubt = clock_jump_doubt(j);
    if (doubt.ahead_ms != t->ahead_ms || clock_mono_ms(j->clock) >= t->due_ms)
        save(t, doubt);
}

void last_known_time_close(struct last_known_time *t)
{
    struct clock_doubt doubt = clock_jump_doubt(clock_jump_of_process());

    if (t->is_kept && (doubt.ahead_ms > 0 || t->ahead_ms > 0))
        save(t, doubt);
}
