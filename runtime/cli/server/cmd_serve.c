// SPDX-License-Identifier: Apache-2.0
//
// leat serve and leat run: the same server, for production and for development.
//
//   serve   topics are made by hand or in leat.lua; groups wait for their members as in Kafka;
//           each event is traced in one line
//   run     topics appear on first use; groups start at once; jobs are reloaded when they are
//           saved; with --until end it stops by itself
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "runtime/base/memory_budget.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/server/run_exec.h"
#include "runtime/cli/output.h"
#include "runtime/cli/kafka_client_options.h"
#include "runtime/cli/command.h"
#include "runtime/engine/progress/job_progress.h"
#include "runtime/server/certificates.h"
#include "runtime/server/datadir_watch.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/cli/server/hardening.h"
#include "runtime/cli/deploy/job_reload.h"
#include "runtime/cli/server/nodes_args.h"
#include "runtime/cli/server/replication_args.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/cli/server/signals.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/heap.h"
#include "runtime/base/heap_trim.h"
#include "runtime/base/trace.h"
#include "runtime/engine/sink_status.h"
#include "runtime/io/fs_pool_descriptors.h"
#include "runtime/io/privileges.h"
#include "runtime/io/tls.h"
#include "runtime/record/value.h"
#include "runtime/api/routes.h"
#include "runtime/record/json_put.h"
#include "runtime/server/erasure/private_run.h"

enum { TICK_MS = 200, GLANCE_MS = 5, TICKS_PER_LOOK = 3, ABSENT_TICKS = 10 };

// --- until end ---

// A job has come to its end when it has read what there is and published what it made, or when it
// has stopped. One whose input is not there has none: it waits, and would for ever. But what is not
// there may be made by another job of this run, and a job looks for it once a second. So it is
// given up when all the others have ended and it has looked in vain once more. In the same way
// what one job has just published may be another's input: of several, all must have ended twice.
struct until_end {
    bool wanted;
    int ticks;                     // ticks in a row at which all jobs had ended
    int64_t since_ms;              // when the second of those ticks began, on the monotonic clock
    int rounds;                    // how often the ends on an external cluster have been waited for
    int64_t round_ms, records_out; // when the last of those rounds began, and all outputs by then
};

// On an external cluster a job hears of its inputs' ends later. So all must have ended at ends that
// were asked for after the last output. Each round takes records at least one job further down a
// chain; outputs that go on for longer come from input that is still arriving.
static bool ends_are_fresh(struct until_end *u, int64_t seen_ms, int64_t records_out, size_t n_jobs)
{
    if (seen_ms <= u->round_ms)
        return false;
    if (seen_ms == INT64_MAX || (u->rounds > 0 && records_out == u->records_out) ||
        (size_t)u->rounds > n_jobs + 1)
        return true;
    u->rounds++;
    u->round_ms = clock_mono_ms(clock_system()) + TICK_MS; // markers follow a commit's answer
    u->records_out = records_out;
    return false;
}

// Tests whether a sink of the job has something to send, and does not without an operator. With
// `full`, only a sink that keeps the job from reading counts.
static bool has_stuck_sink(const struct hosted_job *j, bool full, struct err *e)
{
    size_t n = 0;
    struct sink_status *all =
        hosted_job_engine(j) != NULL ? job_sink_status(hosted_job_engine(j), &n) : NULL;
    bool stuck = false;

    for (size_t i = 0; i < n && !stuck; i++) {
        const struct sink_status *s = &all[i];
        bool paused = s->state == SINK_PAUSED && s->queued + s->pending > s->parked;

        stuck = (paused || s->state == SINK_NEEDS_OPERATOR) && (s->full || !full);
        if (stuck)
            (void)err_set(e, LEAT_ESTOPPED,
                          "job %s: sink %s %s, so not all is delivered (see `leat outbox`): %s",
                          hosted_job_instance(j), s->name,
                          paused ? "is paused" : "requires intervention", s->why);
    }
    heap_free(all);
    return stuck;
}

static bool all_ended(struct until_end *u, struct server *s)
{
    struct hosted_job **jobs;
    struct job_status status;
    size_t n = server_jobs(s, &jobs);
    bool absent = false, looked_since = true;
    int64_t seen_ms = INT64_MAX, records_out = 0;

    if (u->ticks <= 1)
        u->since_ms = clock_mono_ms(clock_system());
    for (size_t i = 0; i < n; i++) // a paced job is never done while records trickle in
        job_progress_hurry(jobs[i]->http.progress, 2 * TICK_MS);
    for (size_t i = 0; i < n; i++) {
        hosted_job_read(jobs[i], &status);
        records_out += status.records_out;
        if (status.done && status.seen_ms < seen_ms)
            seen_ms = status.seen_ms;
        absent = absent || status.absent;
        looked_since = looked_since && (!status.absent || status.missed_ms > u->since_ms);
        bool builds = rebuild_is_advancing(jobs[i]->rebuild);
        if (builds || (!status.absent && !status.done && status.state != JOB_STOPPED &&
                       status.reason != JOB_REASON_QUERIES_ONLY &&
                       !has_stuck_sink(jobs[i], true, NULL))) {
            u->ticks = 0;
            return false;
        }
    }
    return u->ticks++ >= (absent  ? ABSENT_TICKS
                          : n > 1 ? 1
                                  : 0) &&
           looked_since && ends_are_fresh(u, seen_ms, records_out, n);
}

// LEAT_ESTOPPED when not all has been read.
static int judge_ends(struct server *s, struct err *e)
{
    struct hosted_job **jobs;
    struct job_status status;
    size_t n = server_jobs(s, &jobs);

    for (size_t i = 0; i < n; i++) {
        hosted_job_read(jobs[i], &status);
        if (rebuild_is_stuck(jobs[i]->rebuild, e))
            return err_wrap(e, LEAT_ESTOPPED, "job %s needs a run without --until",
                            hosted_job_instance(jobs[i]));
        if (jobs[i]->plan != NULL && jobs[i]->plan->is_automatic && jobs[i]->note[0] != 0)
            return err_set(e, LEAT_ESTOPPED, "job %s has run its earlier code: %s",
                           hosted_job_instance(jobs[i]), jobs[i]->note);
        if (status.state == JOB_STOPPED)
            return err_set(e, LEAT_ESTOPPED,
                           "a job has stopped; see the line above for the reason");
        if (has_stuck_sink(jobs[i], false, e))
            return LEAT_ESTOPPED;
        if (status.absent)
            return err_set(e, LEAT_ESTOPPED, "job %s %s: it cannot reach the end of its input",
                           hosted_job_instance(jobs[i]), status.why);
    }
    return 0;
}

static void greet(struct server *s, const struct server_config *c, bool json)
{
    const char *kafka = server_home(s)->address, *registry = server_registry_address(s);
    struct address http = address_text(c->http.at[0].host, server_http_port(s));
    struct buf line = BUF_EMPTY;

    if (json) {
        json_put_open(&line, NULL, '{');
        json_put_text(&line, "leat", LEAT_VERSION);
        json_put_string(&line, "kafka", bytes_str(kafka));
        json_put_text(&line, "http", http.text);
        if (registry != NULL)
            json_put_text(&line, "registry", registry);
        json_put_text(&line, "data", c->data_dir);
        json_put_close(&line, '}');
    } else {
        buf_printf(&line, "leat %s  kafka %s  http %s", LEAT_VERSION, kafka, http.text);
        if (registry != NULL)
            buf_printf(&line, "  registry %s", registry);
        buf_printf(&line, "  data %s%s", c->data_dir,
                   c->durable ? "" : "  (acks do not wait for the disk)");
    }
    printf("%s\n", buf_cstr(&line));
    fflush(stdout);
    buf_deinit(&line);
}

struct looking {
    struct server *server;
    bool development; // jobs are read again when they are saved
    struct until_end end;
    struct job_reload *reloading;
};

// Whether it is time to end.
static bool obey(struct looking *l, int signal)
{
    if (signal != SIGHUP || l->development || !signals_hangup_reloads())
        return signal != 0 || (l->end.wanted && all_ended(&l->end, l->server));
    service_notify_reloading();
    certificates_reload(l->server);
    job_reload_all(l->reloading);
    service_notify("READY=1");
    return false;
}

static bool only_job_is_done(struct server *s)
{
    struct hosted_job **jobs;
    struct job_status status;

    if (server_jobs(s, &jobs) != 1 || rebuild_is_active(jobs[0]->rebuild))
        return false;
    hosted_job_read(jobs[0], &status);
    return status.done && !status.absent && status.seen_ms == INT64_MAX;
}

// Returns the signal that has come, or 0. A run to the end that has had its first tick does not
// wait out another when its only job is done.
static int wait_for_tick(const struct looking *l, int tick)
{
    if (!l->end.wanted || tick == 0)
        return signals_next(TICK_MS);

    int signal = 0;
    for (int ms = 0; ms < TICK_MS && signal == 0; ms += GLANCE_MS) {
        signal = signals_next(GLANCE_MS);
        if (only_job_is_done(l->server))
            break;
    }
    return signal;
}

// An error: the data is gone.
static int look_on(struct args *a, struct server *s, const struct server_config *c,
                   struct job_reload *reloading, bool development, struct err *e)
{
    struct looking l = {.server = s,
                        .development = development,
                        .reloading = reloading,
                        .end = {.wanted = development && args_has(a, "--until")}};
    struct datadir_watch place;
    int rc = 0;
    struct live live;

    live_init(&live, s, args_has(a, "--json"));
    live.overview.color = output_color(a, stdout);
    job_reload_attach(reloading, s, &live);
    service_notify("READY=1");
    datadir_watch_init(&place, c->data_dir);
    for (int tick = 0; rc == 0 && !obey(&l, wait_for_tick(&l, tick)); tick++) {
        if (development)
            job_reload_poll(reloading);
        server_tick(s);
        if (tick % TICKS_PER_LOOK == 0) {
            live_look(&live);
            server_look(s);
        }
        rc = datadir_watch_check(&place, s, e);
        if (server_failure(s, &(struct err){0}) != 0)
            break;
    }
    service_notify("STOPPING=1");
    datadir_watch_deinit(&place);
    live_end(&live);
    return rc;
}

// At once, as a crash would: closing files in order would write into a folder that is not ours.
static void end_without_data(struct args *a, const struct server_config *c, const struct err *e)
{
    int code = command_failed(a, e);

    if (c->ready_file != NULL)
        unlink(c->ready_file);
    fflush(NULL);
    _exit(code);
}

static int choose_log(const struct args *a, struct err *e)
{
    const char *form = args_get(a, "--log", NULL);

    if (form == NULL)
        trace_form_set(args_has(a, "--json") ? TRACE_JSON_WHERE : TRACE_TEXT);
    else if (strcmp(form, "json") == 0)
        trace_form_set(TRACE_JSON);
    else if (strcmp(form, "text") == 0)
        trace_form_set(TRACE_TEXT);
    else
        return err_set(e, LEAT_EUSAGE, "--log expects \"text\" or \"json\", not \"%s\"", form);
    return 0;
}

static int serve(struct args *a, bool development)
{
    bool until_end = development && args_has(a, "--until");
    struct serve_settings settings;
    struct server *server = NULL;
    struct job_reload reloading;
    struct err e = {0};
    int rc = signals_catch(&e);

    if (rc == 0)
        rc = choose_log(a, &e);
    heap_keep_large_blocks();
    fs_raise_limit();
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    if (rc == 0)
        rc = settings_merge(a, development, &settings, &e);
    if (rc != 0) // a signal may have ended a node's wait for its name
        return rc == LEAT_ECANCELED ? EXIT_OK : command_failed(a, &e);
    memory_budget_set(settings.config.options.memory_bytes, settings.config.n_jobs);
    settings.config.api = &api_v1;
    settings.config.wake = settings.config.nodes.n_peers > 0 ? signals_wake : NULL;
    job_reload_init(&reloading, &settings);
    rc = hardening_apply(&settings, development, &e);
    if (rc == 0)
        rc = private_run_erase(&settings.config, signals_wait_for_stop, &e);
    if (rc == 0)
        rc = server_start(&server, &settings.config, &e);
    if (rc == 0) {
        greet(server, &settings.config, args_has(a, "--json"));
        if (look_on(a, server, &settings.config, &reloading, development, &e) != 0)
            end_without_data(a, &settings.config, &e);
        rc = until_end ? judge_ends(server, &e) : server_failure(server, &e);
    } else if (rc == LEAT_ECANCELED) { // a signal has ended a new node's wait for its peers
        rc = 0;
    }
    heap_abandon();
    server_stop(server);
    (void)!privileges_settle(NULL); // a start that has failed did not get that far
    job_reload_deinit(&reloading);
    settings_merge_deinit(&settings);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

static int serve_run(struct args *a)
{
    trace_level_set(args_has(a, "--verbose") ? TRACE_DEBUG : TRACE_INFO);
    return serve(a, false);
}

static int develop(struct args *a)
{
    return serve(a, true);
}

static int run_run(struct args *a)
{
    const char *until = args_get(a, "--until", "end");

    if (strcmp(until, "end") != 0)
        return usage_error(a, "--until expects \"end\", not \"%s\"", until);
    if (args_has(a, "--verbose"))
        trace_level_set(TRACE_DEBUG);
    return args_has(a, "--exec") ? run_exec_run(a, develop) : develop(a);
}

#define SERVE_OPTIONS                                                                              \
    {"--data", 'd', "DIR", "the server's data directory (data)"},                                  \
        {"--kafka-listen", 0, "HOST:PORT",                                                         \
         "the address for Kafka clients (127.0.0.1:9092; port 0: any)"},                           \
        {"--kafka-advertise", 0, "HOST:PORT",                                                      \
         "the address advertised to clients (the one they connected to)"},                         \
        {"--http-listen", 0, "HOST:PORT", "the address for queries and metrics (127.0.0.1:8080)"}, \
        {"--http-host", 0, "NAME", "a host name to accept besides localhost; repeatable"},         \
        {"--http-origin", 0, "ORIGIN",                                                             \
         "let pages of this origin use queries and commands; repeatable"},                         \
        {"--registry-listen", 0, "HOST:PORT",                                                      \
         "the address of the schema registry (127.0.0.1:8081), or none"},                          \
        {"--topic", 't', "NAME=PARTITIONS", "create this topic at startup; repeatable"},           \
        {"--param", 'p', "NAME=VALUE", "a job parameter; repeatable"},                             \
        {"--page-cache-acks", 0, NULL,                                                             \
         "acknowledge records before they are on disk; a power cut can lose them"},                \
        {"--memory", 0, "SIZE",                                                                    \
         "the memory budget (3/4 of the cgroup's limit, or half of the machine's memory)"},        \
        {"--no-second-core", 0, NULL, "do not use a second core for a job that lags"},     \
        {"--insecure", 0, NULL,                                                                    \
         "allow listening beyond this machine without TLS or authentication"},                     \
        {"--from-now", 0, NULL,                                                                    \
         "if a changed job would compute its rows differently, keep the old rows and apply the "   \
         "change from now on"},                                                                    \
        {"--drop-removed", 0, NULL,                                                                \
         "delete the data of operators and tables that were removed from a job"},                  \
        {"--yes", 0, NULL, "an alias for --drop-removed"},                                         \
        {"--kafka", 0, "HOSTS", "run the jobs on this Kafka cluster, and start no broker"},        \
        CLIENT_OPTIONS,                                                                            \
        {"--prefix", 0, "NAME", "the prefix of leat's names on the cluster (leat)"},               \
        {"--accept-cluster", 0, "ID",                                                              \
         "let jobs continue on this cluster, which has replaced theirs"},                          \
        EDITION_OPTION,                                                                            \
        SHARD_OPTIONS,                                                                             \
        {"--ready-file", 0, "FILE", "write the addresses to this file once the server is ready"},  \
        {"--log", 0, "FORM", "text or json: the log format on stderr (text)"},                     \
        {"--verbose", 'v', NULL, "log more on stderr"}

const struct command command_serve = {
    .name = "serve",
    .arguments = "[leat.lua] [JOB.lua...]",
    .summary = "run the broker, jobs and HTTP, for production",
    .details = "Settings come from a leat.lua (a Lua file that returns a table); options override "
               "them. By default records are acknowledged after fdatasync, the server listens on "
               "loopback, and a topic keeps records for 7 days after they arrived. leat.lua can "
               "change the retention of new and existing topics:\n"
               "  return { topics = {\n"
               "    [\"shop.orders\"] = { partitions = 6, retention = \"forever\" } } }\n"
               "With --json each line of output is a JSON object, for a log collector. SIGHUP "
               "reloads the jobs that have changed, and starts new job files that match the "
               "patterns in `jobs`. The server notifies systemd when it is ready (Type=notify). "
               "Type=notify-reload works too. A pattern's directory may be empty at first.\n\n"
               "On a terminal the server shows a live view, and otherwise a line for each "
               "event. With --json, stdout has each job as in /status, and "
               "stderr has events with the fields time, level, where and text. With "
               "--log json, the level is error, warn, info or, with --verbose, debug, "
               "and the area is job or a component such as broker.",
    .examples = "  leat serve\n"
                "  leat serve leat.lua\n"
                "  leat serve jobs/shop.lua --data /var/lib/leat --topic shop.events=6",
    .max_positional = -1,
    .options = {SERVE_OPTIONS,
                NODES_OPTIONS,
                REPLICATION_OPTIONS,
                {"--auto-create", 0, NULL, "create topics when clients first use them"}},
    .run = serve_run,
    .checks_jobs_itself = true,
};

const struct command command_run = {
    .name = "run",
    .arguments = "JOB.lua...",
    .summary = "run jobs with a live view, for development",
    .details =
        "When a job file is saved, it is deployed as by `leat reload`. If that cannot be done, or "
        "needs your approval, the old code continues, and the reason is shown. With --json each "
        "line of output is a JSON object, and there is no live view.\n\n"
        "Unlike `leat serve`, it creates topics on first use, stops on SIGHUP, and starts a "
        "consumer group at once instead of waiting 3 s for more members.\n\n"
        "With --exec the server uses free ports and a temporary directory, which are passed to the "
        "command in LEAT_BROKERS, LEAT_HTTP and LEAT_DATA. LEAT_TOKEN has the admin token. The "
        "command runs with `sh -c`, and only if the jobs start. The exit code is the command's, or "
        "1 if only the server fails. After a failure, the server's log goes to standard error.",
    .examples = "  leat run job.lua\n"
                "  leat run jobs/*.lua -p limit=95\n"
                "  leat run job.lua --kafka kafka-1:9092,kafka-2:9092\n"
                "  leat run jobs/*.lua --exec 'pytest -q'\n"
                "  leat run job.lua --until end",
    .min_positional = 1,
    .max_positional = -1,
    .options = {SERVE_OPTIONS,
                {"--replicate", 0, NULL, "refused: only `leat serve` replicates jobs"},
                {"--peer", 0, "HOST[:PORT]", "refused: only `leat serve` joins a cluster"},
                {"--until", 0, "end", "stop when all input is processed"},
                {"--exec", 0, "COMMAND", "run a shell command against an empty server, then exit"}},
    .run = run_run,
    .checks_jobs_itself = true,
};
