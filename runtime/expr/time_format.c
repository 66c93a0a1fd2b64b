// SPDX-License-Identifier: Apache-2.0
//
// Formats a time with the conversions of strftime, in English whatever the locale.
#include <stdlib.h>
#include <time.h>

#include "runtime/base/datetime.h"
#include "runtime/base/floor_div.h"
#include "runtime/expr/text_functions.h"

enum { FORMAT_BYTES_MAX = 4096, DAY_S = 86400 };

struct local_time {
    struct tm tm;
    int millis;
    int64_t seconds; // since 1970, in UTC
    int ahead_minutes;
    int iso_year, iso_week;
};

static int iso_weekday(const struct tm *tm)
{
    return (tm->tm_wday + 6) % 7 + 1;
}

static struct local_time local_time_of(int64_t t, int64_t ahead_ms)
{
    struct local_time l = {.seconds = floor_div(t, 1000), .ahead_minutes = (int)(ahead_ms / 60000)};
    time_t local = floor_div(t + ahead_ms, 1000);
    struct tm thursday; // an ISO week belongs to the year of its Thursday

    l.millis = (int)(t - l.seconds * 1000);
    (void)gmtime_r(&local, &l.tm);
    local += (time_t)(4 - iso_weekday(&l.tm)) * DAY_S;
    (void)gmtime_r(&local, &thursday);
    l.iso_year = thursday.tm_year + 1900;
    l.iso_week = thursday.tm_yday / 7 + 1;
    return l;
}

static bool put_number(const struct local_time *l, uint8_t letter, struct buf *out)
{
    const struct tm *tm = &l->tm;
    const struct {
        uint8_t letter;
        int digits;
        int64_t value;
    } numbers[] = {{'Y', 4, tm->tm_year + 1900},
                   {'y', 2, (tm->tm_year + 1900) % 100},
                   {'m', 2, tm->tm_mon + 1},
                   {'d', 2, tm->tm_mday},
                   {'j', 3, tm->tm_yday + 1},
                   {'H', 2, tm->tm_hour},
                   {'I', 2, (tm->tm_hour + 11) % 12 + 1},
                   {'M', 2, tm->tm_min},
                   {'S', 2, tm->tm_sec},
                   {'L', 3, l->millis},
                   {'s', 1, l->seconds},
                   {'u', 1, iso_weekday(tm)},
                   {'G', 4, l->iso_year},
                   {'V', 2, l->iso_week}};

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        if (numbers[i].letter != letter)
            continue;
        buf_printf(out, "%0*lld", numbers[i].digits, (long long)numbers[i].value);
        return true;
    }
    return false;
}

// Returns false if there is no conversion with this letter.
static bool put_conversion(const struct local_time *l, uint8_t letter, struct buf *out)
{
    static const char *const days[] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                       "Thursday", "Friday", "Saturday"};
    static const char *const months[] = {"January",   "February", "March",    "April",
                                         "May",       "June",     "July",     "August",
                                         "September", "October",  "November", "December"};
    const struct tm *tm = &l->tm;

    if (letter == 'a' || letter == 'A')
        buf_printf(out, letter == 'a' ? "%.3s" : "%s", days[tm->tm_wday]);
    else if (letter == 'b' || letter == 'B')
        buf_printf(out, letter == 'b' ? "%.3s" : "%s", months[tm->tm_mon]);
    else if (letter == 'p')
        buf_append_str(out, tm->tm_hour < 12 ? "AM" : "PM");
    else if (letter == 'F')
        buf_printf(out, "%04d-%02d-%02d", tm->tm_year + 1900, tm->tm_mon + 1, tm->tm_mday);
    else if (letter == 'T')
        buf_printf(out, "%02d:%02d:%02d", tm->tm_hour, tm->tm_min, tm->tm_sec);
    else if (letter == 'z')
        buf_printf(out, "%c%02d%02d", l->ahead_minutes < 0 ? '-' : '+', abs(l->ahead_minutes) / 60,
                   abs(l->ahead_minutes) % 60);
    else if (letter == '%')
        buf_append_byte(out, '%');
    else
        return put_number(l, letter, out);
    return true;
}

int time_format(const struct call *c, int64_t t, int64_t ahead_ms, struct value *out)
{
    struct bytes format = c->args[1].s;
    struct buf text = BUF_EMPTY;
    int rc = text_check_utf8(c, 1);

    ASSERT(t + ahead_ms >= DATETIME_MIN && t + ahead_ms <= DATETIME_MAX);
    if (rc != 0)
        return rc;
    if (format.n > FORMAT_BYTES_MAX)
        return err_set(c->e, LEAT_ETYPE, "the format has more than %d bytes", FORMAT_BYTES_MAX);
    struct local_time l = local_time_of(t, ahead_ms);
    for (size_t i = 0; i < format.n; i++) {
        if (format.p[i] != '%') {
            buf_append_byte(&text, format.p[i]);
        } else if (++i == format.n || !put_conversion(&l, format.p[i], &text)) {
            buf_deinit(&text);
            return err_set(c->e, LEAT_ETYPE,
                           "the %% at byte %zu of the format must be followed by one of "
                           "YymdjHIMSLsuGVaAbBpFTz%%",
                           i);
        }
    }
    return text_give(c, &text, out);
}
