// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/trace.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "runtime/base/bytes.h"

enum { MESSAGE_SIZE = 1024, NAME_SIZE = 256 };

// A line has room for a message and three names in which every byte is escaped.
struct line {
    char text[2 * MESSAGE_SIZE + 8 * NAME_SIZE];
    size_t n;
};

static atomic_int trace_level_now = TRACE_WARN;
static struct trace_sink *_Atomic trace_sink;
static atomic_int trace_form;
static atomic_bool trace_journal;
static _Thread_local bool is_thread_muted;

void trace_mute(bool is_muted)
{
    is_thread_muted = is_muted;
}

bool trace_is_muted(void)
{
    return is_thread_muted;
}

void trace_level_set(enum trace_level level)
{
    atomic_store(&trace_level_now, (int)level);
}

void trace_to(struct trace_sink *s)
{
    atomic_store(&trace_sink, s);
}

// JOURNAL_STREAM names the journal's device and inode, since children inherit the variable.
void trace_form_set(enum trace_form form)
{
    const char *journal = getenv("JOURNAL_STREAM");
    char own[48];
    struct stat st;

    trace_form = (int)form;
    if (journal == NULL || fstat(STDERR_FILENO, &st) != 0)
        return;
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)st.st_dev,
             (unsigned long long)st.st_ino);
    trace_journal = strcmp(own, journal) == 0;
}

// How many bytes a character has that a terminal obeys, in UTF-8; 0: it is another. Beside the
// controls of ASCII those are U+0080 to U+009F, line separators and the marks that turn text
// around.
static size_t obeyed(const char *s)
{
    static const char *const marks[] = {"\u061c", "\u200e", "\u200f", "\u2028", "\u2029",
                                        "\u202a", "\u202b", "\u202c", "\u202d", "\u202e",
                                        "\u2066", "\u2067", "\u2068", "\u2069"};

    if ((unsigned char)*s < 0x20 || *s == 0x7f)
        return 1;
    if ((unsigned char)s[0] == 0xc2 && (unsigned char)s[1] < 0xa0 && s[1] != 0)
        return 2;
    for (size_t i = 0; i < ARRAY_LEN(marks); i++)
        if (strncmp(s, marks[i], strlen(marks[i])) == 0)
            return strlen(marks[i]);
    return 0;
}

static void escape_controls(char *s)
{
    size_t n;

    for (; *s; s += n > 0 ? n : 1)
        if ((n = obeyed(s)) > 0)
            memset(s, '?', n);
}

LEAT_PRINTF(2, 3) static void put(struct line *l, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(l->text + l->n, sizeof l->text - l->n, fmt, ap);
    va_end(ap);
    l->n += strlen(l->text + l->n);
}

// Puts a member with at most `max` bytes of the text, or nothing for NULL.
static void put_member(struct line *l, const char *name, const char *text, size_t max)
{
    if (text == NULL)
        return;
    struct bytes all = bytes_of(text, strnlen(text, max));
    put(l, ",\"%s\":\"", name);
    for (size_t from = 0, to = 0; to < all.n; from = to) {
        uint32_t c = bytes_utf8_next(all, &to);

        if (c == BYTES_NO_CHARACTER || obeyed(text + from) > 0)
            put(l, "?");
        else
            put(l, "%s%.*s", c == '"' || c == '\\' ? "\\" : "", (int)(to - from), text + from);
    }
    put(l, "\"");
}

static void put_subject(struct line *l, const struct trace_subject *about, const char *text)
{
    put_member(l, "area", about->area != NULL ? about->area : "job", NAME_SIZE);
    put_member(l, "message", text, MESSAGE_SIZE);
    put_member(l, "job", about->job, NAME_SIZE);
    put_member(l, "topic", about->topic, NAME_SIZE);
    if (about->topic != NULL)
        put(l, ",\"partition\":%d", about->partition);
    if (about->offset != NULL)
        put(l, ",\"offset\":%lld", (long long)*about->offset);
}

static void write_stamp(char *out, size_t size)
{
    struct timespec ts;
    struct tm tm;
    size_t n;

    clock_gettime(CLOCK_REALTIME, &ts);
    gmtime_r(&ts.tv_sec, &tm);
    n = strftime(out, size, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(out + n, size - n, ".%03ldZ", ts.tv_nsec / 1000000);
}

static void put_event(struct line *l, enum trace_level level, const struct trace_subject *about,
                      const char *text)
{
    static const char *const levels[] = {"error", "warn", "info", "debug"};
    static const int priorities[] = {3, 4, 6, 7}; // syslog's
    const char *where = about->area != NULL ? about->area : about->job;
    char stamp[40];

    write_stamp(stamp, sizeof stamp);
    if (trace_journal)
        put(l, "<%d>", priorities[level]);
    if (trace_form == TRACE_TEXT) {
        put(l, "%s %-5s %.*s: %s", stamp, levels[level], MESSAGE_SIZE, where, text);
        if (about->code != NULL)
            put(l, " [%s]", about->code);
        put(l, "\n");
        return;
    }
    put(l, "{\"time\":\"%s\",\"level\":\"%s\"", stamp, levels[level]);
    if (trace_form == TRACE_JSON) {
        put_subject(l, about, text);
    } else {
        put_member(l, "where", where, NAME_SIZE);
        put_member(l, "text", text, MESSAGE_SIZE);
    }
    put_member(l, "code", about->code, NAME_SIZE);
    put(l, "}\n");
}

LEAT_PRINTF(3, 0)
static void emit(enum trace_level level, const struct trace_subject *about, const char *fmt,
                 va_list ap)
{
    struct trace_sink *to = atomic_load(&trace_sink);
    char text[MESSAGE_SIZE];
    struct line line;

    if (is_thread_muted ||
        (int)level > atomic_load_explicit(&trace_level_now, memory_order_relaxed))
        return;
    vsnprintf(text, sizeof text, fmt, ap);
    escape_controls(text);
    line.n = 0;
    put_event(&line, level, about, text);
    if (to != NULL)
        to->line(to, line.text);
    else
        fputs(line.text, stderr);
}

void trace(enum trace_level level, const char *where, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    emit(level, &(struct trace_subject){.area = where}, fmt, ap);
    va_end(ap);
}

void trace_about(enum trace_level level, struct trace_subject about, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    emit(level, &about, fmt, ap);
    va_end(ap);
}
