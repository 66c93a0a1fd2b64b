// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/live.h"

#include <stdio.h>
#include <unistd.h>

#include "runtime/server/monitor/status_json.h"
#include "runtime/cli/server/signals.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/heap.h"
#include "runtime/record/json_put.h"

enum { LINE_EVERY_S = 10, SAID_S = 5 };

static void on_trace(struct trace_sink *sink, const char *text)
{
    struct live *l = container_of(sink, struct live, sink);

    pthread_mutex_lock(&l->lock);
    buf_append_str(&l->traced, text);
    pthread_mutex_unlock(&l->lock);
}

void live_init(struct live *l, struct server *s, bool json)
{
    *l = (struct live){.server = s, .json = json, .terminal = !json && isatty(STDOUT_FILENO) != 0};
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

// The view is never taller than the terminal: lines that have scrolled out cannot be drawn over.
static int write_view(struct live *l, struct buf *out)
{
    // The cursor's line stays free, and so does the top one, since tmux copies the screen into its
    // history whenever it is erased from there.
    int room = terminal_height(stdout) - 2, lines = 0;
    struct monitor *m = monitor_refresh(l->server);
    struct buf status = BUF_EMPTY, said = BUF_EMPTY;
    struct err e = {0};

    status_write(m, &caller_server, "", &status);
    monitor_unlock(m);
    if (overview_update(&l->overview, buf_bytes(&status), &e) != 0)
        lines += wrap_append(&said, stdout, 1, "! %s", e.text);
    if (l->said_ns != 0 &&
        clock_mono_ns(clock_system()) - l->said_ns < (int64_t)SAID_S * 1000000000)
        lines += wrap_append(&said, stdout, 1, "%s", l->said);
    lines += overview_screen(&l->overview, room - lines, out);
    buf_append_str(out, buf_cstr(&said));
    buf_deinit(&status);
    buf_deinit(&said);
    return lines;
}

static void draw(struct live *l)
{
    struct buf view = BUF_EMPTY;
    int lines = write_view(l, &view);

    if (signals_continued())
        l->lines = 0; // the shell has written since Ctrl-Z
    if (l->lines > 0)
        printf("\x1b[%dA\x1b[J", l->lines);
    fflush(stdout);
    print_traced(l);
    fputs(buf_cstr(&view), stdout);
    fflush(stdout);
    l->lines = lines;
    buf_deinit(&view);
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
        bool hold = s[i].hold.why[0] != 0 && !l->jobs[i].told_hold;

        l->jobs[i].told_hold = s[i].hold.why[0] != 0;
        if (!due && !late && !hold && s[i].state == l->jobs[i].state &&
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
            hosted_job_instance(jobs[i]),
            l->news.no_response && s[i].state == JOB_RUNNING ? "connecting" : states[s[i].state],
            (long long)s[i].records_in, (long long)s[i].records_out, lag, (long long)s[i].parked,
            (long long)s[i].late, s[i].why[0] ? ": " : "", s[i].why);
        if (late)
            terminal_printf(stdout, "%s: late: %s\n", hosted_job_instance(jobs[i]), s[i].late_why);
        if (hold)
            terminal_printf(stdout, "%s: held: %s\n", hosted_job_instance(jobs[i]), s[i].hold.why);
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
    json_put_open(&line, NULL, '{');
    json_put_text(&line, "event", "cluster");
    json_put_text(&line, "text", text);
    buf_append_str(&line, "}\n");
    terminal_write(stdout, buf_bytes(&line));
    buf_deinit(&line);
}

// An outage is told when it begins and when it ends, however often its reason changes.
static void look_at_home(struct live *l)
{
    struct backend *h = server_home(l->server);
    struct backend_health is = {0};

    if (h->ops->health != NULL)
        h->ops->health(h, &is);
    if (strcmp(is.about, l->news.about) != 0)
        print_news(l, "", is.about);
    if (strcmp(is.missing_checks, l->news.missing_checks) != 0)
        print_news(l, "cluster: ", is.missing_checks);
    if ((is.error[0] != 0) != (l->news.error[0] != 0))
        print_news(l, "cluster: ", is.error[0] != 0 ? is.error : "is responding again");
    l->news = is;
}

void live_look(struct live *l)
{
    struct hosted_job **jobs;
    size_t n = server_jobs(l->server, &jobs);
    struct job_status *status = heap_alloc((n + 1) * sizeof *status);

    if (n > l->n_jobs)
        l->jobs = heap_realloc(l->jobs, n * sizeof *l->jobs);
    while (l->n_jobs < n)
        l->jobs[l->n_jobs++] = (struct live_job){0};
    for (size_t i = 0; i < n; i++)
        hosted_job_read(jobs[i], &status[i]);
    look_at_home(l);
    if (live_draws(l)) {
        draw(l);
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
    if (l->json) {
        struct buf line = BUF_EMPTY;
        json_put_open(&line, NULL, '{');
        json_put_text(&line, "job", job);
        json_put_text(&line, "event", what);
        json_put_close(&line, '}');
        puts(buf_cstr(&line));
        buf_deinit(&line);
    } else {
        terminal_printf(stdout, "%s: %s\n", job, what);
    }
    fflush(stdout);
}

void live_end(struct live *l)
{
    trace_to(NULL);
    print_traced(l);
    buf_deinit(&l->traced);
    heap_free(l->jobs);
    overview_deinit(&l->overview);
    pthread_mutex_destroy(&l->lock);
    if (live_draws(l))
        printf("\n");
}
