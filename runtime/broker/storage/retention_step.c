// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/storage/retention_step.h"

#include "runtime/base/minmax.h"

enum { FLOOR_PART_OF_DISK = 10, URGENT_FLOORS = 3 };

#define FLOOR_BYTES_MAX (INT64_C(10) * 1024 * 1024 * 1024)

int64_t retention_floor(int64_t setting, int64_t disk_bytes)
{
    return setting >= 0 ? setting : min_i64(disk_bytes / FLOOR_PART_OF_DISK, FLOOR_BYTES_MAX);
}

struct retention_decision retention_step(const struct retention_outlook *segment,
                                         struct retention_space space)
{
    const struct retention_outlook *s = segment;
    int64_t age_ms = max_i64(s->age_ms, 0);
    int64_t safe_age_ms = s->waits ? s->retention_ms : s->retention_ms / 2;
    bool is_old = s->retention_ms >= 0 && age_ms > safe_age_ms;
    struct retention_decision d = {.is_overdue = is_old && s->waits,
                                   .left = max_i64(space.free - space.floor, 0)};

    if (d.is_overdue && space.free < space.floor) {
        d.verdict = RETENTION_GIVES_UP;
    } else if (d.is_overdue && space.free / URGENT_FLOORS < space.floor) {
        d.verdict = RETENTION_NEARS_FLOOR;
    } else if (is_old && !s->waits) {
        d.verdict = RETENTION_NEARS_AGE;
        d.left = max_i64(s->retention_ms - age_ms, 0);
    } else if (s->retention_bytes >= 0 && s->later_bytes > 0 &&
               s->later_bytes >= s->retention_bytes / 2) {
        d.verdict = RETENTION_NEARS_SIZE;
        d.left = max_i64(s->retention_bytes - s->later_bytes, 0);
    } else if (d.is_overdue) {
        d.verdict = RETENTION_WAITS;
    } else {
        d.safe_ms = s->retention_ms >= 0 ? safe_age_ms - age_ms : INT64_MAX;
    }
    return d;
}
