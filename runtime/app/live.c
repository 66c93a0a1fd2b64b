// SPDX-License-Identifier: Apache-2.0
#include "runtime/app/live.h"

#include <math.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "runtime/app/signals.h"
#include "runtime/app/terminal.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"

enum { LINE_EVERY_S = 10, SAID_S = 5, WIDE_COLUMNS = 100, QUIET_MS = 30000 };

static void on_trace(struct trace_sink *sink, const char *text)
{
    struct live *l = container_of(sink, struct live, sink);

    pthread_mutex_lock(&l->lock);
    buf_append_str(&l->traced, text);
    pthread_mutex_unlock(&l->lock);
}

void live_init(struct live *l, struct server *s, bool json)
{
    struct hosted_job **jobs;

    *l = (struct live){.server = s, .json = json, .terminal = !json && isatty(STDOUT_FILENO) != 0};
    l->looked_ns = clock_mono_ns(clock_system());
    l->jobs = heap_zalloc((server_jobs(s, &jobs) + 1) * sizeof *l->jobs);
    l->sink.line = on_trace;
    pthread_mutex_init(&l->lock, NULL);
    if (l->terminal && isatty(STDERR_FILENO))
        trace_to(&l->sink);
}

static bool in_background(void)
{
    pid_t foreground = tcgetpgrp(STDOUT_FILENO);

    return foreground > 0 && foreground != getpgrp();
}

bool live_draws(const struct live *l)
{
    return l->terminal && !in_background();
}

static void print_traced(struct live *l)
{
    pthread_mutex_lock(&l->lock);
    if (l->traced.n > 0)
        fwrite(l->traced.p, 1, l->traced.n, stderr);
    buf_clear(&l->traced);
    pthread_mutex_unlock(&l->lock);
}

static void measure(struct live_job *j, const struct job_status *s, double seconds)
{
    j->in_rate = (double)(s->records_in - j->records_in) / seconds;
    j->out_rate = (double)(s->records_out - j->records_out) / seconds;
    if (s->records_in != j->records_in)
        j->moved_ms = clock_wall_ms(clock_system());
    j->records_in = s->records_in;
    j->records_out = s->records_out;
    memmove(j->history, j->history + 1, sizeof j->history - sizeof j->history[0]);
    j->history[LIVE_HISTORY - 1] = j->in_rate;
}

static void rate_text(double rate, char out[16])
{
    if (rate >= 1e6)
        snprintf(out, 16, "%.1fM", rate / 1e6);
    else if (rate >= 1e3)
        snprintf(out, 16, "%.1fk", rate / 1e3);
    else
        snprintf(out, 16, "%.0f", rate);
}

static void sparkline(const double *v, struct buf *out)
{
    static const char *const bars[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    double top = 1;

    for (int i = 0; i < LIVE_HISTORY; i++)
        top = fmax(top, v[i]);
    for (int i = 0; i < LIVE_HISTORY; i++)
        buf_append_str(out, bars[(int)(v[i] / top * 7)]);
}

static void number_cell(struct table_print *t, int64_t v)
{
    char text[32];

    snprintf(text, sizeof text, "%lld", (long long)v);
    table_print_cell(t, bytes_str(text), true);
}

static void clock_text(int64_t ms, const char *form, char *out, size_t n)
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm tm;

    localtime_r(&seconds, &tm);
    strftime(out, n, form, &tm);
}

// How far event time is behind the clock; of what lies long ago, the day. A job that nothing comes
// to is not behind.
static void watermark_text(const struct live_job *j, const struct job_status *s, char out[24])
{
    int64_t now = clock_wall_ms(clock_system());
    double behind = ((double)now - (double)s->watermark) / 1000;

    if (s->watermark == INT64_MIN)
        snprintf(out, 24, "none yet");
    else if (behind >= 86400 && s->watermark >= DATETIME_MIN && s->watermark <= DATETIME_MAX)
        clock_text(s->watermark, "%Y-%m-%d", out, 24);
    else if (s->done && j->moved_ms != 0 && now - j->moved_ms >= QUIET_MS)
        clock_text(j->moved_ms, "quiet since %H:%M", out, 24);
    else if (behind < 1)
        snprintf(out, 24, "live");
    else
        snprintf(out, 24, "-%.1fs", behind);
}

// A terminal of 80 columns has no room for the curve and the times of commits.
static bool is_wide(void)
{
    return terminal_width(stdout) >= WIDE_COLUMNS;
}

static void job_row(struct table_print *t, const char *name, const struct live_job *j,
                    const struct job_status *s, bool wide)
{
    struct buf spark = BUF_EMPTY;
    char text[64], in[16], out[16];

    rate_text(j->in_rate, in);
    rate_text(j->out_rate, out);
    sparkline(j->history, &spark);
    table_print_cell(t, bytes_str(name), false);
    table_print_cell(t, bytes_str(in), true);
    table_print_cell(t, bytes_str(out), true);
    if (s->looked)
        number_cell(t, s->lag);
    else
        table_print_cell(t, BYTES_LIT("?"), true);
    number_cell(t, s->parked);
    number_cell(t, s->late);
    watermark_text(j, s, text);
    table_print_cell(t, bytes_str(text), true);
    if (wide) {
        snprintf(text, sizeof text, "%.1f / %.1f ms", (double)s->commit_p50_us / 1000,
                 (double)s->commit_p99_us / 1000);
        table_print_cell(t, bytes_str(text), true);
        table_print_cell(t, buf_bytes(&spark), false);
    }
    buf_deinit(&spark);
}

static int job_remarks(struct buf *out, const struct hosted_job *j, const struct job_status *s)
{
    const char *name = hosted_job_name(j);
    int lines = 0;

    if (s->why[0] != 0 && !s->absent)
        lines += wrap_append(out, stdout, 2, "! %s: %s", name, s->why);
    if (s->hold.why[0] != 0)
        lines += wrap_append(out, stdout, 2, "- held: %s: %s", name, s->hold.why);
    if (s->late_why[0] != 0)
        lines += wrap_append(out, stdout, 2, "- late: %s: %s", name, s->late_why);
    if (s->time_why[0] != 0)
        lines += wrap_append(out, stdout, 2, "- time: %s: %s", name, s->time_why);
    if (s->compacted_why[0] != 0)
        lines += wrap_append(out, stdout, 2, "! %s: %s", name, s->compacted_why);
    if (j->note[0] != 0)
        lines += wrap_append(out, stdout, 2, "! not reloaded: %s: %s", name, j->note);
    if (j->standin != NULL)
        lines += wrap_append(out, stdout, 2,
                             "- %s: version %d answers until version %d has read as much", name,
                             j->standin->version, j->plan->version);
    return lines;
}

// The text below the table; returns its number of lines. Jobs that only wait for their input come
// last, because the end is left out when the terminal is too short.
static int remarks(struct buf *out, const struct live *l, struct hosted_job **jobs, size_t n,
                   const struct job_status *s)
{
    int lines = 0;

    if (l->said_ns != 0 && l->looked_ns - l->said_ns < (int64_t)SAID_S * 1000000000)
        lines += wrap_append(out, stdout, 2, "%s", l->said);
    if (l->news.trouble[0] != 0)
        lines += wrap_append(out, stdout, 2, "! cluster: %s", l->news.trouble);
    for (size_t i = 0; i < n; i++)
        lines += job_remarks(out, jobs[i], &s[i]);
    for (size_t i = 0; i < n; i++)
        if (s[i].absent)
            lines += wrap_append(out, stdout, 2, "! %s: %s", hosted_job_name(jobs[i]), s[i].why);
    if (l->news.about[0] != 0)
        lines += wrap_append(out, stdout, 2, "%s", l->news.about);
    if (l->news.lacks[0] != 0)
        lines += wrap_append(out, stdout, 2, "- cluster: %s", l->news.lacks);
    return lines;
}

static int draw_table(const struct live *l, struct hosted_job **jobs, size_t n,
                      const struct job_status *s)
{
    static const char *const columns[] = {
        "job", "in/s", "out/s", "lag", "parked", "late", "watermark", "commit p50 / p99", ""};
    bool wide = is_wide();
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns) - (wide ? 0 : 2));

    for (size_t i = 0; i < n; i++)
        job_row(t, hosted_job_name(jobs[i]), &l->jobs[i], &s[i], wide);
    return table_print_end(t, stdout);
}

// The view is never taller than the terminal: lines that have scrolled out cannot be drawn over.
// Where table and remarks do not both fit, each may take half.
static void draw(struct live *l, struct hosted_job **jobs, size_t n, const struct job_status *s)
{
    struct buf below = BUF_EMPTY;
    // Three lines stay free: the cursor's, the one that says "more", and the top one, since tmux
    // copies the screen into its history whenever it is erased from there.
    int room = terminal_height(stdout) - 3;
    int left = room - 2 - remarks(&below, l, jobs, n, s); // less the table's first and last line
    size_t rows = (size_t)(left > room / 2 ? left : room / 2), at = 0;

    if (signals_continued())
        l->lines = 0; // the shell has written since Ctrl-Z
    if (l->lines > 0)
        printf("\x1b[%dA\x1b[J", l->lines);
    fflush(stdout);
    print_traced(l);
    l->lines = draw_table(l, jobs, rows < n ? rows : n, s);
    while (at < below.n && l->lines < room)
        l->lines += below.p[at++] == '\n';
    fwrite(buf_cstr(&below), 1, at, stdout);
    if (rows < n || at < below.n) {
        puts("  … more: `leat status`");
        l->lines++;
    }
    fflush(stdout);
    buf_deinit(&below);
}

// Once when records begin to be late, then now and then.
static bool tells_late(struct live_job *j, const struct job_status *s, int64_t now)
{
    if (s->late_why[0] == 0 || s->late == j->late ||
        (j->late_ns != 0 && now - j->late_ns < (int64_t)LINE_EVERY_S * 1000000000))
        return false;
    j->late = s->late;
    j->late_ns = now;
    return true;
}

static void print_json(struct hosted_job *j)
{
    struct buf line = BUF_EMPTY;

    hosted_job_status(j, &line);
    buf_append_str(&line, "\n");
    terminal_write(stdout, buf_bytes(&line));
    buf_deinit(&line);
}

// With `often` also when nothing has happened.
static void print_lines(struct live *l, struct hosted_job **jobs, size_t n,
                        const struct job_status *s, bool often)
{
    static const char *const states[] = {"running", "waiting", "stopped"};
    int64_t now = clock_mono_ns(clock_system());
    bool due = often && now - l->printed_ns >= (int64_t)LINE_EVERY_S * 1000000000;

    for (size_t i = 0; i < n; i++) {
        bool late = tells_late(&l->jobs[i], &s[i], now);
        bool time = s[i].time_why[0] != 0 && !l->jobs[i].told_time;
        bool hold = s[i].hold.why[0] != 0 && !l->jobs[i].told_hold;

        l->jobs[i].told_hold = s[i].hold.why[0] != 0;
        l->jobs[i].told_time = s[i].time_why[0] != 0;
        if (!due && !late && !time && !hold && s[i].state == l->jobs[i].state &&
            (s[i].why[0] != 0) == l->jobs[i].troubled)
            continue;
        if (l->json) {
            print_json(jobs[i]);
            continue;
        }
        char lag[24] = "?";
        if (s[i].looked)
            snprintf(lag, sizeof lag, "%lld", (long long)s[i].lag);
        terminal_printf(
            stdout, "%s %s: %lld in, %lld out, lag %s, parked %lld, late %lld%s%s\n",
            hosted_job_name(jobs[i]),
            l->news.unheard && s[i].state == JOB_RUNNING ? "connecting" : states[s[i].state],
            (long long)s[i].records_in, (long long)s[i].records_out, lag, (long long)s[i].parked,
            (long long)s[i].late, s[i].why[0] ? ": " : "", s[i].why);
        if (late)
            terminal_printf(stdout, "%s: late: %s\n", hosted_job_name(jobs[i]), s[i].late_why);
        if (hold)
            terminal_printf(stdout, "%s: held: %s\n", hosted_job_name(jobs[i]), s[i].hold.why);
        if (time)
            terminal_printf(stdout, "%s: time: %s\n", hosted_job_name(jobs[i]), s[i].time_why);
    }
    if (due)
        l->printed_ns = now;
    fflush(stdout);
}

static void print_news(const struct live *l, const char *label, const char *text)
{
    struct buf line = BUF_EMPTY;

    if (text[0] == 0 || live_draws(l))
        return;
    if (!l->json) {
        terminal_printf(stdout, "%s%s\n", label, text);
        return;
    }
    buf_append_str(&line, "{\"event\":\"cluster\",\"text\":");
    json_write_text(bytes_str(text), &line);
    buf_append_str(&line, "}\n");
    terminal_write(stdout, buf_bytes(&line));
    buf_deinit(&line);
}

// An outage is told when it begins and when it ends, however often its reason changes.
static void look_at_home(struct live *l)
{
    struct home *h = server_home(l->server);
    struct home_news is = {0};

    if (h->ops->news != NULL)
        h->ops->news(h, &is);
    if (strcmp(is.about, l->news.about) != 0)
        print_news(l, "", is.about);
    if (strcmp(is.lacks, l->news.lacks) != 0)
        print_news(l, "cluster: ", is.lacks);
    if ((is.trouble[0] != 0) != (l->news.trouble[0] != 0))
        print_news(l, "cluster: ", is.trouble[0] != 0 ? is.trouble : "answers again");
    l->news = is;
}

void live_look(struct live *l)
{
    int64_t now = clock_mono_ns(clock_system());
    double seconds = (double)(now - l->looked_ns) / 1e9;
    struct hosted_job **jobs;
    size_t n = server_jobs(l->server, &jobs);
    struct job_status *status = heap_alloc((n + 1) * sizeof *status);

    for (size_t i = 0; i < n; i++) {
        hosted_job_read(jobs[i], &status[i]);
        measure(&l->jobs[i], &status[i], seconds > 0 ? seconds : 1);
    }
    l->looked_ns = now;
    look_at_home(l);
    if (live_draws(l)) {
        draw(l, jobs, n, status);
    } else {
        print_traced(l);
        print_lines(l, jobs, n, status, !l->terminal);
        l->lines = 0; // others have written since
    }
    for (size_t i = 0; i < n; i++) {
        l->jobs[i].state = status[i].state;
        l->jobs[i].troubled = status[i].why[0] != 0;
    }
    heap_free(status);
}

void live_say(struct live *l, const char *job, const char *what)
{
    snprintf(l->said, sizeof l->said, "%s: %s", job, what);
    l->said_ns = clock_mono_ns(clock_system());
    if (live_draws(l))
        return;
    if (l->json)
        printf("{\"job\":\"%s\",\"event\":\"%s\"}\n", job, what);
    else
        terminal_printf(stdout, "%s: %s\n", job, what);
    fflush(stdout);
}

void live_end(struct live *l)
{
    trace_to(NULL);
    print_traced(l);
    buf_deinit(&l->traced);
    heap_free(l->jobs);
    pthread_mutex_destroy(&l->lock);
    if (live_draws(l))
        printf("\n");
}
