// SPDX-License-Identifier: Apache-2.0
//
// The route that traces a row for `leat why`. It replays the job's stored code on a worker, so the
// caller chooses neither code nor a path. A replay competes with the jobs, and has these bounds:
//
//   workers  one replay at a time; a second request is refused
//   time     ROW_LINEAGE_SERVER_MS, or until the client disconnects or the server stops
//   memory   the job's own limits, and EVENT_BYTES_MAX for the result
//   disk     half of the space that was free at the start
#include <sys/stat.h>

#include "runtime/api/route_helpers.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/tmpdir.h"
#include "runtime/base/trace.h"
#include "runtime/connect/kafka/cluster_check.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/jobs/replay/event_list.h"
#include "runtime/jobs/replay/row_lineage.h"
#include "runtime/plan/editions/editions.h"

// Limit EVENT_BYTES_MAX (HTTP, bytes): The events that a server lists for `leat why --http`. Its
// replay may also use only half of the free disk space.
enum { EVENT_BYTES_MAX = 32 << 20, CHECK_EVERY_MS = 100 };

// The server's only replay. The fields after `is_running` belong to the request that has set it.
struct replays {
    struct arena arena;
    const char *scratch_dir;
    atomic_bool is_running;
    int64_t deadline_ms, next_check_ms;
    int64_t free_bytes_min;
};

static void *replays_start(struct server *s)
{
    struct replays *r = heap_zalloc(sizeof *r);

    r->scratch_dir = arena_printf(&r->arena, "%s/" DATADIR_REPLAY, server_settings(s)->data_dir);
    (void)tmpdir_remove_tree(r->scratch_dir, NULL); // a crash may have left it
    return r;
}

static void replays_stop(void *state)
{
    struct replays *r = state;

    arena_deinit(&r->arena);
    heap_free(r);
}

const struct server_part part_replays = {.start = replays_start, .stop = replays_stop};

static int free_bytes(const struct replays *r, int64_t *out, struct err *e)
{
    struct fs *fs = fs_posix();
    int64_t total;

    return fs->space(fs, r->scratch_dir, &total, out, e);
}

static int lacks_space(struct err *e)
{
    return err_set(e, LEAT_ENOSPC,
                   "the replay needs more than half of the free space on the server's disk: run "
                   "`leat why` on that machine, with TMPDIR on another disk");
}

static int check_bounds(const void *call, struct err *e)
{
    struct replays *r = server_part(api_server(call), &part_replays);
    int64_t now = clock_mono_ms(clock_system()), left;

    if (now < r->next_check_ms) {
        return 0;
    }
    r->next_check_ms = now + CHECK_EVERY_MS;
    if (http_abandoned(call)) {
        return err_set(e, LEAT_ECANCELED, "the client has left, or the server is stopping");
    }
    if (now >= r->deadline_ms || fail_switch("no_time_to_replay")) {
        return err_set(e, LEAT_ETIMEDOUT,
                       "the replay takes more than %d s: run `leat why` on the owner's machine, "
                       "without --http",
                       ROW_LINEAGE_SERVER_MS / 1000);
    }
    int rc = free_bytes(r, &left, e);
    return rc == 0 && left < r->free_bytes_min ? lacks_space(e) : rc;
}

static int find_cluster(const void *call, struct arena *a, struct kafka_access *out, struct err *e)
{
    const struct external_config *cluster = server_settings(api_server(call))->cluster;

    (void)a;
    if (cluster == NULL) {
        return err_set(e, LEAT_EINVAL, "the server has no external cluster");
    }
    *out = cluster->access;
    return 0;
}

// Creates the scratch directory, and checks that there is room for a copy of `db` and a replay.
static int prepare(struct replays *r, const char *db, struct err *e)
{
    struct fs *fs = fs_posix();
    struct stat st;
    int64_t left = 0;
    int rc = tmpdir_remove_tree(r->scratch_dir, e);

    if (rc == 0) {
        rc = fs->mkdir(fs, r->scratch_dir, e);
    }
    if (rc == 0) {
        rc = free_bytes(r, &left, e);
    }
    r->free_bytes_min = left / 2;
    r->deadline_ms = clock_mono_ms(clock_system()) + ROW_LINEAGE_SERVER_MS;
    r->next_check_ms = 0;
    return rc == 0 && stat(db, &st) == 0 && 2 * st.st_size > left / 2 ? lacks_space(e) : rc;
}

static int trace_row(struct http_call *c, struct replays *r, struct hosted_job *j,
                     const struct row_lineage_request *q, struct err *e)
{
    static const atomic_bool never;
    struct replay_options o = {.data = server_settings(api_server(c))->data_dir,
                               .interrupted = &never,
                               .find_cluster = find_cluster,
                               .check = check_bounds,
                               .arg = c,
                               .scratch_dir = r->scratch_dir};
    struct replay_session p = {.scratch_dir = r->scratch_dir};
    int64_t lag = api_job_flush(c, j);
    int rc = job_path(o.data, hosted_job_instance(j), JOB_ANSWERS, &c->arena, &o.db, e);

    if (rc == 0) {
        rc = prepare(r, o.db, e);
    }
    if (rc == 0) {
        rc = replay_open(&p, &o, hosted_job_instance(j), e);
    }
    // During a rebuild, the version that answers may read other topics than the one that runs.
    if (rc == 0 && http_require_plan(c, hosted_job_name(j), p.file.plan)) {
        trace_job(TRACE_INFO, hosted_job_instance(j),
                  "replaying for `leat why`, as %s has asked; this may repeat earlier warnings",
                  api_operator_name(c));
        replay_note_lag(&p, lag);
        rc = row_lineage_trace(&p, q, &c->answer.body, e);
        if (rc == LEAT_ETIMEDOUT && plan_follows(p.file.plan, RULE_TIMEOUT_STATUS)) {
            e->tag = ERR_TAG_TOO_SLOW;
        }
    }
    replay_close(&p);
    return rc;
}

static void why(struct http_call *c)
{
    struct replays *r = server_part(api_server(c), &part_replays);
    struct row_lineage_request q = {.table = http_text(c, "table"),
                                    .limit = http_int(c, "limit", EVENT_LIST_LIMIT_DEFAULT),
                                    .bytes_max = EVENT_BYTES_MAX,
                                    .as_text = http_bool(c, "text")};
    struct hosted_job *j = api_job_with_db(c);
    struct err e = {0};

    if (j == NULL) {
        return;
    }
    q.key = api_text_list(c, "key", &q.n_key);
    if (q.key == NULL || q.limit < 1 || q.limit > INT32_MAX) {
        http_answer_problem(&c->answer, 400, "body",
                            "key must be a list of strings, and limit a positive number");
    } else if (atomic_exchange(&r->is_running, true)) {
        http_answer_problem(&c->answer, 429, NULL,
                            "the server is tracing another row: try again when it has finished");
    } else {
        if (trace_row(c, r, j, &q, &e) != 0) {
            api_answer_command_error(c, &e);
        }
        atomic_store(&r->is_running, false);
    }
    hosted_job_release(j);
}

const struct http_route route_job_why = {
    .verb = "POST",
    .path = "/v1/jobs/:job/why",
    .name = "trace_row",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Replays the job, and lists the records that produced a row, as `leat why --json` "
               "does. A server runs one replay at a time, for at most five minutes.",
    .members = {{"table", HTTP_TEXT, "the table or view", HTTP_REQUIRED},
                {"key", HTTP_ARRAY, "a string for each column of its primary key", HTTP_OPTIONAL},
                {"limit", HTTP_INT, "how many of the last events to list (100)", HTTP_OPTIONAL},
                {"text", HTTP_BOOL, "give each event as a string for people", HTTP_OPTIONAL}},
    .audits_itself = true, // it changes nothing
    .handle = why,
};
