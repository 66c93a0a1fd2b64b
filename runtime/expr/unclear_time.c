// SPDX-License-Identifier: Apache-2.0
#include "runtime/expr/unclear_time.h"

#include <stdatomic.h>

#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"

void unclear_time_warn(struct unclear_time_warning *w, const struct unclear_time *t)
{
    enum { DAY_MS = 24 * 3600 * 1000 };
    int64_t until = atomic_load(&w->quiet_until);
    char text[DATETIME_TEXT_SIZE];

    if (t->local < until || t->local < DATETIME_MIN || t->local > DATETIME_MAX ||
        !atomic_compare_exchange_strong(&w->quiet_until, &until, t->local + DAY_MS))
        return;
    datetime_format(t->local, text);
    (void)diagnostic_report(
        CODE("local-time-unclear"), (struct diagnostic_place){.about.job = w->job, .line = w->line},
        "the local time %.19s %s, so records may get a wrong event time and order. Send times with "
        "their UTC offset",
        text,
        t->is_skipped
            ? "does not exist in its time zone, and is read as the end of the skipped period"
            : "occurs twice in its time zone, and is read as the first occurrence");
}
