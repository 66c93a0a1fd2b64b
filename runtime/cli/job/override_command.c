// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/override_command.h"

#include <stdio.h>
#include <string.h>

#include "projections/deploy/view_outputs.h"
#include "runtime/base/limits.h"
#include "runtime/base/os_user_name.h"
#include "runtime/base/plural.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/dlq/dlq.h"
#include "runtime/cli/job/outbox_sinks.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/job_path.h"
#include "runtime/engine/job_stall_reason.h"
#include "runtime/record/json_put.h"
#include "runtime/replication/replicated_directory.h"

struct override_command {
    struct override_request request;
    struct dlq dlq;
    const char *name;    // the job, or the shard as in "weather/3of6"
    bool is_submitted;   // whether the current shard's action may have been stored
    int64_t deadline_ms; // when to stop waiting for the job's response; 0: do not wait
    const char *warning; // the server's result of view_outputs_warning_at, or NULL
};

// Has the user confirm a drop, and checks that there is a reason.
static int confirm(const struct override_command *c, const struct override_result *result,
                   struct err *e)
{
    const struct override_request *r = &c->request;
    const struct args *a = c->dlq.args;
    int rc = 0;

    if ((r->kind == RULING_DROP || r->kind == RULING_SINK_DROP) && args_has(a, "--reason") &&
        output_is_interactive())
        rc = output_confirm(a, e, "drops %lld record%s of job %s", (long long)result->records,
                            result->records == 1 ? "" : "s", c->name);
    if (rc == 0 && r->reason[0] == 0)
        rc = err_set(e, LEAT_EUSAGE, "%s needs --reason TEXT, which is stored in the job database",
                     override_kind_name(r->kind));
    return rc;
}

// Returns whether a person watches, for whom the command waits for the job's response.
static bool shows_outcomes(const struct args *a)
{
    return terminal_width(stdout) > 0 && !args_has(a, "--json");
}

static int submit(struct override_request *r, const struct override_result *result,
                  const struct decision *decisions, struct err *e)
{
    struct override_command *c = container_of(r, struct override_command, request);
    const struct args *a = c->dlq.args;
    int rc = confirm(c, result, e);

    c->is_submitted = true;
    c->dlq.path = r->db;
    c->dlq.by_server = c->dlq.only_stopped;
    c->dlq.is_declined = false;
    c->dlq.built = 0;
    c->dlq.now = clock_wall_ms(clock_system());
    if (rc == 0)
        rc = dlq_decide(&c->dlq, decisions, result->n, e);
    if (c->dlq.built != 0) // the outcome is stored there
        r->db = override_version_path(r, c->name, c->dlq.built, &c->dlq.arena);
    if (c->dlq.by_server && shows_outcomes(a))
        c->deadline_ms = clock_mono_ms(clock_system()) + MIN_POSITION_WAIT_MS;
    return rc;
}

static bool keeps_waiting(struct override_request *r)
{
    return clock_mono_ms(clock_system()) <
           container_of(r, struct override_command, request)->deadline_ms;
}

// Returns the name of the topic or job that the i-th administrative action applies to.
static const char *subject(const struct override_request *r, const struct override_result *result,
                           size_t i)
{
    return ruling_is_about_all(r->kind) ? r->job : result->topics[i];
}

static void put_stored(const struct override_command *c, const struct override_result *result,
                       struct buf *out)
{
    json_put_open(out, NULL, '{');
    if (c->request.shard.count > 1)
        json_put_int(out, "shard", c->request.shard.index);
    json_put_open(out, override_kind_name(c->request.kind), '[');
    for (size_t i = 0; i < result->n; i++)
        json_put_text(out, NULL, subject(&c->request, result, i));
    json_put_close(out, ']');
    if (c->request.kind == RULING_RESUME || override_is_for_sinks(c->request.kind)) {
        json_put_open(out, "outcomes", '[');
        for (size_t i = 0; i < result->n; i++)
            json_put_text(out, NULL, result->outcomes[i]);
        json_put_close(out, ']');
    }
    if (c->dlq.built != 0)
        json_put_int(out, "version", c->dlq.built);
    json_put_text(out, "by", c->dlq.by_server ? "server" : "file");
    buf_append_str(out, "}\n");
}

static void print_stored(struct override_command *c, const struct override_result *result)
{
    static const char *const effects[] = {
        [RULING_RESUME] = "the job continues with the available records",
        [RULING_SEND] = "pending records go to the topic that now has this name",
        [RULING_DROP] = "pending records are dropped",
        [RULING_ACCEPT] = "publishing is retried from the state in the job database",
        [RULING_MATCH] = "records that are already in the topics are not published again"};
    const struct override_request *r = &c->request;
    const char *effect = effects[r->kind];

    if (c->dlq.built != 0)
        effect = arena_printf(
            &c->dlq.arena, "version %d, which is being built, continues with the available records",
            c->dlq.built);
    for (size_t i = 0; i < result->n; i++) {
        printf("%s: %s%s\n", subject(r, result, i), effect,
               c->dlq.by_server ? "" : ", when the job runs again");
        if (r->kind == RULING_RESUME || (c->deadline_ms != 0 && result->outcomes[i] != NULL))
            terminal_printf(stdout, "  %s\n", result->outcomes[i]);
        else if (ruling_is_about_all(r->kind))
            puts("  `leat status` shows the outcome. A job that has published from another data "
                 "directory stops again.");
    }
}

static void print_sinks(const struct override_request *r, const struct override_result *result)
{
    for (size_t i = 0; i < result->n && !r->dry_run; i++)
        terminal_printf(stdout, "%s: %s\n", result->topics[i],
                        result->outcomes[i] != NULL ? result->outcomes[i] : "done");
    if (r->dry_run)
        printf("would %s%s %lld queued record%s\n", override_kind_name(r->kind),
               r->kind == RULING_SINK_DROP ? "" : ", with", COUNTED(result->records));
}

static void print(struct override_command *c, const struct override_result *result)
{
    const struct override_request *r = &c->request;
    bool json = args_has(c->dlq.args, "--json");
    struct buf out = BUF_EMPTY;

    if (!json && r->shard.count > 1)
        printf("shard %d: ", r->shard.index);
    if (json && r->dry_run)
        override_json(r, result, NULL, &out);
    else if (json)
        put_stored(c, result, &out);
    else if (c->dlq.is_declined)
        puts("unchanged, because no version has stopped at an input");
    else if (override_is_for_sinks(r->kind))
        print_sinks(r, result);
    else if (!r->dry_run)
        print_stored(c, result);
    else if (ruling_is_about_all(r->kind))
        printf("would continue from the state in the database of job %s\n", r->job);
    else
        printf("would %s %lld record%s\n", override_kind_name(r->kind), (long long)result->records,
               result->records == 1 ? "" : "s");
    fputs(buf_cstr(&out), stdout);
    buf_deinit(&out);
}

// Warns that reprocessing does not correct the changelog of a view, unless the outcome has said so.
static void warn_about_views(struct override_command *c, const struct override_result *result)
{
    const struct override_request *r = &c->request;

    if (!ruling_is_about_all(r->kind))
        return;
    const char *warning =
        r->db != NULL ? view_outputs_warning_at(r->db, &c->dlq.arena) : c->warning;
    const char *outcome = c->deadline_ms != 0 && result->n > 0 ? result->outcomes[0] : NULL;
    if (warning != NULL && (outcome == NULL || strstr(outcome, warning) == NULL))
        terminal_warning(CODE("outputs-stale"), "%s", warning);
}

// --- a shard that another process owns ---

// Sends an outbox action for one topic, or for all if it is NULL, and adds its result.
static int post_decision(struct override_command *c, const char *topic, bool dry_run,
                         struct override_result *result, struct err *e)
{
    const struct override_request *r = &c->request;
    struct arena *arena = &c->dlq.arena;
    const char *field = override_is_for_sinks(r->kind) ? "sink" : "topic";
    struct buf body = BUF_EMPTY;
    struct api_client q;
    int rc = api_client_open_data(&q, r->data_dir, e);

    json_put_open(&body, NULL, '{');
    json_put_text(&body, "do", override_kind_name(r->kind));
    json_put_text(&body, "job", r->job);
    if (topic != NULL)
        json_put_text(&body, field, topic);
    json_put_text(&body, "reason", r->reason);
    json_put_bool(&body, "dry_run", dry_run);
    json_put_close(&body, '}');
    if (rc == 0)
        rc = api_client_request(
            &q, arena_printf(arena, "/v1/outbox/decisions?shard=%d", r->shard.index),
            buf_bytes(&body), e);
    result->records += json_get_int(&q.root, "records", 0, &q.arena);
    struct value_array done = api_client_array(&q, &q.root, "results");
    for (size_t i = 0; i < done.n && result->n < OVERRIDE_TOPICS_MAX; i++, result->n++) {
        const struct value *one = &done.items[i];

        result->topics[result->n] = arena_strdup(arena, api_client_text(&q, one, field));
        if (strcmp(api_client_text(&q, one, "outcome"), "done") == 0)
            result->outcomes[result->n] = arena_strdup(arena, api_client_text(&q, one, "message"));
    }
    api_client_close(&q);
    buf_deinit(&body);
    return rc;
}

static int post_decisions(struct override_command *c, bool dry_run, struct override_result *result,
                          struct err *e)
{
    const struct override_request *r = &c->request;
    int rc = 0;

    *result = (struct override_result){0};
    for (size_t i = 0; i < r->n_topics && rc == 0; i++)
        rc = post_decision(c, r->topics[i], dry_run, result, e);
    return r->n_topics > 0 ? rc : post_decision(c, NULL, dry_run, result, e);
}

// Runs the action through the local server, which forwards it to the owner. Unlike
// run_in_server, it uses only routes that an owner with release 0.2.0 has.
static int run_at_owner(struct override_command *c, struct override_result *result, struct err *e)
{
    struct override_request *r = &c->request;

    if (r->kind == RULING_RESUME) {
        r->db = ""; // dlq_decide sends a replicated job's decisions to the server
        int rc = override_run(r, &c->dlq.arena, result, e);

        for (size_t i = 0; i < result->n; i++)
            result->outcomes[i] = c->dlq.built != 0 ? "`leat status` shows its progress"
                                                    : "`leat inputs` shows where it resumes";
        return rc;
    }
    int rc = post_decisions(c, true, result, e);
    if (rc != 0 || r->dry_run)
        return rc;
    if (result->records > 0 || ruling_is_about_all(r->kind) || override_is_for_sinks(r->kind))
        rc = confirm(c, result, e);
    else
        return err_set(e, LEAT_ENOTFOUND, "job %s has no blocked records", r->job);
    if (rc == 0)
        rc = post_decisions(c, false, result, e);
    c->dlq.by_server = true;
    if (rc == 0 && result->n == 0)
        rc = err_set(e, LEAT_ENOTFOUND, "job %s is not waiting for this action", r->job);
    return rc;
}

// --- with --http ---

static void put_request(const struct override_command *c, bool dry_run, struct buf *body)
{
    const struct override_request *r = &c->request;

    json_put_open(body, NULL, '{');
    json_put_text(body, "do", override_kind_name(r->kind));
    json_put_text(body, "on",
                  r->kind == RULING_RESUME         ? "inputs"
                  : override_is_for_sinks(r->kind) ? "sinks"
                                                   : "topics");
    json_put_open(body, "names", '[');
    for (size_t i = 0; i < r->n_topics; i++)
        json_put_text(body, NULL, r->topics[i]);
    json_put_close(body, ']');
    if (r->from == RULING_FROM_LATEST)
        json_put_text(body, "from", "latest");
    else if (r->from != RULING_FROM_HERE)
        json_put_int(body, "from", r->from);
    json_put_text(body, "reason", r->reason);
    json_put_text(body, "who", r->who);
    json_put_bool(body, "only_stopped", c->dlq.only_stopped);
    json_put_bool(body, "wait", shows_outcomes(c->dlq.args));
    json_put_bool(body, "dry_run", dry_run);
    json_put_close(body, '}');
}

// Has the server call override_run. A failure leaves `result` as it is.
static int post_action(struct override_command *c, bool dry_run, struct override_result *result,
                       struct err *e)
{
    struct arena *arena = &c->dlq.arena;
    struct buf body = BUF_EMPTY;
    struct api_client q;
    int rc = shard_range_connect(&c->dlq.shards, &q, e);
    const char *path = shard_range_route(&c->dlq.shards, c->request.shard.index, &q, "actions");

    put_request(c, dry_run, &body);
    if (rc == 0)
        rc = api_client_request_command(&q, path, buf_bytes(&body), e);
    if (rc == 0) {
        struct value_array done = api_client_array(&q, &q.root, "results");

        *result = (struct override_result){.records = json_get_int(&q.root, "records", 0, arena)};
        for (; result->n < done.n && result->n < OVERRIDE_TOPICS_MAX; result->n++) {
            const struct value *one = &done.items[result->n];

            result->topics[result->n] = json_get_text(one, "name", "", arena);
            result->outcomes[result->n] = json_get_text(one, "outcome", NULL, arena);
        }
        c->dlq.built = (int)json_get_int(&q.root, "version", 0, arena);
        c->dlq.is_declined = json_get_flag(&q.root, "declined", arena);
        c->warning = json_get_text(&q.root, "warning", NULL, arena);
    }
    api_client_close(&q);
    buf_deinit(&body);
    return rc;
}

// Runs the action in the server. A dry run comes first, so that the user can confirm its count.
static int run_in_server(struct override_command *c, struct override_result *result, struct err *e)
{
    *result = (struct override_result){0};
    c->dlq.by_server = true;
    int rc = post_action(c, true, result, e);

    if (rc != 0 || c->request.dry_run)
        return rc;
    if (shows_outcomes(c->dlq.args))
        c->deadline_ms = clock_mono_ms(clock_system()) + MIN_POSITION_WAIT_MS;
    rc = confirm(c, result, e);
    return rc == 0 ? post_action(c, false, result, e) : rc;
}

// --- a job that is changing its version ---

// Fails if the job only serves queries while another version is built. `leat inputs resume` would
// not reach that version, and would act on the paused one whenever it runs again.
static int check_status(struct api_client *q, const struct value *status, const char *job,
                        struct err *e)
{
    struct value rebuild = json_get(status, "rebuild", &q->arena);

    if (strcmp(api_client_text(q, status, "job"), job) != 0 ||
        strcmp(api_client_text(q, status, "reason"), job_reason_name(JOB_REASON_QUERIES_ONLY)) !=
            0 ||
        rebuild.type == VALUE_MISSING)
        return 0;
    bool back = strcmp(api_client_text(q, &rebuild, "order"), "rollback") == 0;
    return err_set(e, LEAT_EBUSY,
                   "nothing was changed: version %s of job %s is being built, and its inputs "
                   "cannot be resumed until it has taken over. Run `leat %s %s`, which resumes "
                   "version %s, then this command again, then `leat %s %s`",
                   api_client_text(q, &rebuild, "to"), job, back ? "switch" : "rollback", job,
                   api_client_text(q, &rebuild, "from"), back ? "rollback" : "switch", job);
}

// Calls check_status for each shard. Without a server, the action is stored in the job database.
static int check_reads(const struct shard_range *r, struct err *e)
{
    struct api_client q;
    int rc = 0;
    bool has_server = shard_range_connect(r, &q, e) == 0;

    for (int i = 0; i < r->count && has_server && rc == 0; i++) {
        has_server =
            api_client_request(&q, shard_range_route(r, i, &q, ""), BYTES_NULL, e) != LEAT_ECONNECT;
        struct value status = json_get(&q.root, "status", &q.arena);

        rc = check_status(&q, &status, r->job, e);
    }
    api_client_close(&q);
    return rc;
}

// Returns 1 if a version is being built in the one shard of the range, 0 if not, or an error.
static int has_build(const struct shard_range *one, struct arena *a, struct err *e)
{
    struct job_roles roles;
    struct api_client q;

    if (!shard_range_is_forwarded(one)) {
        job_roles_read(one->data_dir, shard_range_instance(one, one->first, a), &roles);
        return roles.of[JOB_BUILDS] != 0;
    }
    int rc = shard_range_connect(one, &q, e);
    const char *path = shard_range_route(one, one->first, &q, "versions");

    if (rc == 0)
        rc = api_client_request(&q, path, BYTES_NULL, e);
    struct value rebuild = json_get(&q.root, "rebuild", &q.arena);
    if (rc == 0)
        rc = strcmp(json_get_text(&rebuild, "state", "switched", &q.arena), "switched") != 0;
    api_client_close(&q);
    return rc;
}

// Limits --from to the versions that have stopped, if it would go to all shards during a rebuild.
// Each shard builds and switches by itself, so the offset is not meant for a healthy one.
static int limit_to_stopped(struct override_command *c, struct err *e)
{
    const struct shard_range *all = &c->dlq.shards;
    int rc = 0;

    if (c->request.from == RULING_FROM_HERE || all->end - all->first == 1)
        return 0;
    for (int i = all->first; i < all->end && rc == 0; i++) {
        struct shard_range one = shard_range_only(all, i);

        rc = has_build(&one, &c->dlq.arena, e);
    }
    if (rc <= 0)
        return rc;
    c->dlq.only_stopped = true;
    if (dlq_ping_server(&c->dlq, &(struct err){0}) == 0)
        return 0;
    return err_set(e, LEAT_EBUSY,
                   "nothing was changed: a new version of job %s is being built, and only its "
                   "server knows which shards have stopped. Start the server, or add --shard N to "
                   "move the running version of that shard",
                   all->job);
}

// --- all shards ---

// Runs the action on this directory's files. A stored action does not fail if the job moves
// afterwards, because repeating it may not be harmless.
static int run_here(struct override_command *c, struct override_result *result, struct err *e)
{
    c->is_submitted = false;
    read_guard_add(&c->dlq.guard, c->dlq.data, c->name);
    int rc = replicated_directory_check_read(c->dlq.data, c->name, e);

    *result = (struct override_result){0};
    if (rc == 0)
        rc = override_run(&c->request, &c->dlq.arena, result, e);
    if (!c->is_submitted)
        rc = read_guard_check(&c->dlq.guard, rc, e);
    else if (rc == 0 && !read_guard_is_valid(&c->dlq.guard))
        terminal_warning(CODE("result-incomplete"),
                         "the action is stored, but job %s has since moved or restarted, so the "
                         "outcome shown may be wrong",
                         c->name);
    read_guard_deinit(&c->dlq.guard);
    return rc;
}

// Warns that an action in the running version's file does not reach a version that is being built.
static void warn_about_build(const struct override_command *c)
{
    struct job_roles roles;

    if (c->request.kind != RULING_RESUME || c->dlq.by_server)
        return;
    job_roles_read(c->dlq.data, c->name, &roles);
    if (roles.of[JOB_BUILDS] != 0)
        terminal_warning(CODE("switch-waits"),
                         "this applies to version %d. If version %d, which is being built, has "
                         "stopped, resume it while the server runs",
                         roles.of[JOB_RUNS], roles.of[JOB_BUILDS]);
}

// Runs the action in each selected shard. It is no error if only some have blocked records.
static int run_in_shards(struct override_command *c, struct err *e)
{
    struct shard_range all = c->dlq.shards;
    struct arena *arena = &c->dlq.arena;
    const char **paths = arena_zalloc(arena, (size_t)all.count * sizeof *paths);
    bool *forwarded = arena_zalloc(arena, (size_t)all.count * sizeof *forwarded);
    struct override_result result;
    bool has_run = false, has_changed = false;
    int rc = override_check_shards(c->request.kind, all.job, all.count, e);

    for (int i = all.first; i < all.end && rc == 0; i++) {
        struct shard_range one = shard_range_only(&all, i);

        forwarded[i] = shard_range_is_forwarded(&one);
        if (all.count > 1 && !forwarded[i])
            rc = shard_range_path(&all, i, JOB_RUNS, arena, &paths[i], e);
    }
    for (int i = all.first; i < all.end && rc == 0; i++) {
        c->dlq.shards.first = i;
        c->name = shard_range_instance(&all, i, arena);
        c->request.db = paths[i];
        c->request.shard = (struct plan_shard){i, all.count};
        if (all.remote != NULL)
            rc = run_in_server(c, &result, e);
        else
            rc = forwarded[i] ? run_at_owner(c, &result, e) : run_here(c, &result, e);
        if (rc == 0 && c->dlq.is_declined)
            result.n = 0;
        has_changed = has_changed || !c->dlq.is_declined;
        if (rc == 0) {
            print(c, &result);
            warn_about_views(c, &result);
            warn_about_build(c);
        }
        has_run = has_run || rc == 0;
        if (rc == LEAT_ENOTFOUND && result.n == 0 && (has_run || i + 1 < all.end))
            rc = 0;
        else if (all.count > 1 && rc != LEAT_EUSAGE && rc != LEAT_ENOTFOUND)
            rc = err_wrap(e, rc, "shard %d", i);
    }
    if (rc != 0 || has_changed)
        return rc;
    return err_set(e, LEAT_EBUSY,
                   "nothing was changed: a new version of job %s is being built, and no shard has "
                   "stopped at an input. Add --shard N to move the running version of that shard",
                   all.job);
}

// Makes `drop` and `accept` act on sinks if the arguments name sinks. --topic always means a topic.
static int choose_sinks(struct override_command *c, struct err *e)
{
    struct override_request *r = &c->request;
    enum ruling_kind kind = r->kind;
    bool has_topic = args_has(c->dlq.args, "--topic");
    size_t n_sinks = 0;

    if (override_is_for_sinks(kind))
        return has_topic ? err_set(e, LEAT_EUSAGE, "%s is for sinks, and takes no --topic",
                                   override_kind_name(kind))
                         : 0;
    if (!override_aim_at_sinks(&kind))
        return 0;
    for (size_t i = has_topic; i < r->n_topics; i++) {
        int found = outbox_sinks_has(&c->dlq.shards, r->topics[i], e);

        if (found < 0)
            return found;
        n_sinks += (size_t)found;
    }
    if (n_sinks > 0 && n_sinks < r->n_topics)
        return err_set(e, LEAT_EUSAGE,
                       "only some of the names are sinks of job %s: use one command for sinks, and "
                       "another for topics",
                       r->job);
    r->kind = n_sinks > 0 ? kind : r->kind;
    return 0;
}

int override_command_run(struct args *a, enum ruling_kind kind, int64_t from, struct err *e)
{
    struct override_command c = {
        .dlq = {.args = a, .data = endpoint_data(a), .job = a->positional[1]}};
    struct arena *arena = &c.dlq.arena;
    size_t n = 0;

    const char **topics = arena_alloc(arena, a->n_positional * sizeof *topics);

    if (kind != RULING_RESUME && args_has(a, "--topic"))
        topics[n++] = args_get(a, "--topic", NULL);
    for (size_t i = 2; i < a->n_positional; i++)
        topics[n++] = a->positional[i];
    bool needs_reason =
        !ruling_is_about_all(kind) && kind != RULING_SINK_PAUSE && kind != RULING_SINK_RESUME;
    c.request = (struct override_request){
        .data_dir = c.dlq.data,
        .job = c.dlq.job,
        .kind = kind,
        .topics = topics,
        .n_topics = n,
        .from = from,
        .reason = args_get(a, "--reason", needs_reason ? "" : "none was given"),
        .who = user_name(arena),
        .dry_run = kind != RULING_RESUME && args_has(a, "--dry-run"),
        .submit = submit,
        .keeps_waiting = keeps_waiting};
    int rc = shard_range_locate(a, c.dlq.job, &c.dlq.shards, e);

    if (rc == 0)
        rc = choose_sinks(&c, e);
    if (rc == 0 && kind == RULING_RESUME)
        rc = check_reads(&c.dlq.shards, e);
    if (rc == 0 && kind == RULING_RESUME)
        rc = limit_to_stopped(&c, e);
    if (rc == 0)
        rc = run_in_shards(&c, e);
    arena_deinit(arena);
    return rc;
}
