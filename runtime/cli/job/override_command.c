// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/override_command.h"

#include <stdio.h>
#include <string.h>

#include "runtime/base/limits.h"
#include "runtime/base/os_user_name.h"
#include "runtime/base/plural.h"
#include "runtime/cli/job/outbox_state.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/job_path.h"
#include "runtime/engine/job_stall_reason.h"
#include "runtime/record/json_put.h"

struct override_command {
    const struct args *args;
    struct job_client client;
    struct arena arena;
    struct override_request request; // for the current shard
    bool only_stopped;               // only a version that has stopped at an input is to get it
    int64_t deadline_ms; // when to stop waiting for the job's outcomes in this process; 0: at once
    size_t n_selected;   // the number of topics that the last run in this process has selected
};

static void override_command_deinit(struct override_command *c)
{
    job_client_close(&c->client);
    arena_deinit(&c->arena);
}

// Returns whether a person watches, for whom the command waits for the job's response.
static bool shows_outcomes(const struct args *a)
{
    return terminal_width(stdout) > 0 && !args_has(a, "--json");
}

// --- the request ---

static int submit(struct override_request *r, const struct override_result *result,
                  const struct decision *decisions, struct err *e)
{
    struct override_command *c = container_of(r, struct override_command, request);
    struct job_decisions d = {r->db, r->shard.index, decisions, result->n,
                              .only_stopped = c->only_stopped};

    TRY(job_client_decide(&c->client, &d, e));
    r->built = d.built;
    r->is_declined = d.is_declined;
    if (c->client.by_server && shows_outcomes(c->args))
        c->deadline_ms = clock_mono_ms(clock_system()) + MIN_POSITION_WAIT_MS;
    return 0;
}

static bool keeps_waiting(struct override_request *r)
{
    return clock_mono_ms(clock_system()) <
           container_of(r, struct override_command, request)->deadline_ms;
}

static int run_override(const struct job_target *t, void *arg, struct buf *out, struct err *e)
{
    struct override_command *c = arg;
    struct override_result result;

    c->request.db = t->db;
    c->request.built = 0;
    c->request.is_declined = false;
    c->deadline_ms = 0;
    int rc = override_respond(&c->request, t->arena, &result, out, e);

    c->request.db = NULL; // it was in the target's arena
    c->n_selected = result.n;
    return rc;
}

static void put_request(const struct override_command *c, struct buf *body)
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
    json_put_bool(body, "only_stopped", c->only_stopped);
    json_put_bool(body, "wait", shows_outcomes(c->args));
    json_put_bool(body, "dry_run", r->dry_run);
    json_put_close(body, '}');
}

static int send_action(struct override_command *c, bool dry_run, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    c->request.dry_run = dry_run;
    c->client.by_server = c->only_stopped;
    put_request(c, &body);
    return job_client_send(&c->client,
                           &(struct job_request){JOB_ACTIONS_ROUTE, c->request.shard.index,
                                                 .body = buf_bytes(&body), .action = run_override,
                                                 .arg = c},
                           e);
}

// --- the response ---

static void print_count(const struct override_command *c, int64_t records)
{
    const struct override_request *r = &c->request;
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    if (args_has(c->args, "--json"))
        override_json(r, &(struct override_result){.records = records}, NULL, &out);
    else if (override_is_for_sinks(r->kind))
        buf_printf(&out, "would %s%s %lld queued record%s\n", override_kind_name(r->kind),
                   r->kind == RULING_SINK_DROP ? "" : ", with", COUNTED(records));
    else if (ruling_is_about_all(r->kind))
        buf_printf(&out, "would continue from the state in the database of job %s\n", r->job);
    else
        buf_printf(&out, "would %s %lld record%s\n", override_kind_name(r->kind), COUNTED(records));
    fputs(buf_cstr(&out), stdout);
}

// Returns the name of the topic, sink or job that an element of `results` is about.
static const char *subject(struct override_command *c, const struct value *result)
{
    return ruling_is_about_all(c->request.kind)
               ? c->request.job
               : api_client_text(&c->client.response, result, "name");
}

static void print_stored_json(struct override_command *c, struct value_array results, int64_t built)
{
    const struct override_request *r = &c->request;
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    if (r->shard.count > 1)
        json_put_int(&out, "shard", r->shard.index);
    json_put_open(&out, override_kind_name(r->kind), '[');
    for (size_t i = 0; i < results.n; i++)
        json_put_text(&out, NULL, subject(c, &results.items[i]));
    json_put_close(&out, ']');
    if (r->kind == RULING_RESUME || override_is_for_sinks(r->kind)) {
        json_put_open(&out, "outcomes", '[');
        for (size_t i = 0; i < results.n; i++)
            json_put_text(&out, NULL, json_get_text(&results.items[i], "outcome", NULL, &c->arena));
        json_put_close(&out, ']');
    }
    if (built != 0)
        json_put_int(&out, "version", built);
    json_put_text(&out, "by", c->client.by_server ? "server" : "file");
    printf("%s}\n", buf_cstr(&out));
}

// Prints what a stored action does. Returns the outcome if it has printed it, and otherwise "".
static const char *print_stored(struct override_command *c, const struct value *result,
                                int64_t built)
{
    static const char *const effects[] = {
        [RULING_RESUME] = "the job continues with the available records",
        [RULING_SEND] = "pending records go to the topic that now has this name",
        [RULING_DROP] = "pending records are dropped",
        [RULING_ACCEPT] = "publishing is retried from the state in the job database",
        [RULING_MATCH] = "records that are already in the topics are not published again"};
    enum ruling_kind kind = c->request.kind;
    const char *outcome = json_get_text(result, "outcome", NULL, &c->arena);
    bool has_waited = c->client.by_server && shows_outcomes(c->args);

    if (override_is_for_sinks(kind)) {
        terminal_printf(stdout, "%s: %s\n", subject(c, result), outcome != NULL ? outcome : "done");
        return "";
    }
    if (built != 0)
        printf("%s: version %lld, which is being built, continues with the available records\n",
               subject(c, result), (long long)built);
    else
        printf("%s: %s%s\n", subject(c, result), effects[kind],
               c->client.by_server ? "" : ", when the job runs again");
    if (outcome != NULL && (kind == RULING_RESUME || has_waited)) {
        terminal_printf(stdout, "  %s\n", outcome);
        return outcome;
    }
    if (ruling_is_about_all(kind))
        puts("  `leat status` shows the outcome. A job that has published from another data "
             "directory stops again.");
    return "";
}

static void print_response(struct override_command *c, const struct value *response)
{
    bool is_json = args_has(c->args, "--json");
    bool is_declined = json_get_flag(response, "declined", &c->arena);
    int64_t built = json_get_int(response, "version", 0, &c->arena);
    const char *warning = json_get_text(response, "warning", NULL, &c->arena), *shown = "";
    struct value_array results = api_client_array(&c->client.response, response, "results");

    if (is_declined)
        results.n = 0;
    if (!is_json && c->request.shard.count > 1)
        printf("shard %d: ", c->request.shard.index);
    if (c->request.dry_run)
        print_count(c, json_get_int(response, "records", 0, &c->arena));
    else if (is_json)
        print_stored_json(c, results, built);
    else if (is_declined)
        puts("unchanged, because no version has stopped at an input");
    for (size_t i = 0; i < results.n && !c->request.dry_run && !is_json; i++)
        shown = print_stored(c, &results.items[i], built);
    // Reprocessing does not correct the changelog of a view, which the outcome may have said.
    if (warning != NULL && strstr(shown, warning) == NULL)
        terminal_warning(CODE("outputs-stale"), "%s", warning);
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
static int check_reads(struct job_client *c, struct err *e)
{
    struct job_request r = {"/v1/jobs/:job", .shard = 0};
    struct api_client *q = &c->response;

    for (; r.shard < c->shards.count && job_client_send(c, &r, e) != LEAT_ECONNECT; r.shard++) {
        struct value status = json_get(&q->root, "status", &q->arena);

        TRY(check_status(q, &status, c->shards.job, e));
    }
    return 0;
}

// Writes the part of the list of versions that limit_to_stopped reads.
static int read_rebuild(const struct job_target *t, void *arg, struct buf *out, struct err *e)
{
    struct job_roles roles;

    (void)arg, (void)e;
    job_roles_read(t->data_dir, t->instance, &roles);
    json_put_open(out, NULL, '{');
    json_put_open(out, "rebuild", '{');
    json_put_text(out, "state", roles.of[JOB_BUILDS] != 0 ? "building" : NULL);
    buf_append_str(out, "}}");
    return 0;
}

// Limits --from to the versions that have stopped, if it would go to all shards during a rebuild.
// Each shard builds and switches by itself, so the offset is not meant for a healthy one.
static int limit_to_stopped(struct override_command *c, struct err *e)
{
    const struct shard_range *all = &c->client.shards;
    struct job_request r = {"/v1/jobs/:job/versions", all->first, .action = read_rebuild};

    if (c->request.from == RULING_FROM_HERE || all->end - all->first == 1)
        return 0;
    for (; r.shard < all->end && !c->only_stopped; r.shard++) {
        TRY(job_client_send(&c->client, &r, e));
        struct value rebuild = json_get(&c->client.response.root, "rebuild", &c->arena);

        c->only_stopped =
            strcmp(json_get_text(&rebuild, "state", "switched", &c->arena), "switched") != 0;
    }
    if (!c->only_stopped || job_client_ping(&c->client, &(struct err){0}) == 0)
        return 0;
    return err_set(e, LEAT_EBUSY,
                   "nothing was changed: a new version of job %s is being built, and only its "
                   "server knows which shards have stopped. Start the server, or add --shard N to "
                   "move the running version of that shard",
                   all->job);
}

// Warns that an action in the running version's file does not reach a version that is being built.
static void warn_about_build(const struct override_command *c, const char *instance)
{
    struct job_roles roles;

    if (c->request.kind != RULING_RESUME || c->client.by_server)
        return;
    job_roles_read(c->request.data_dir, instance, &roles);
    if (roles.of[JOB_BUILDS] != 0)
        terminal_warning(CODE("switch-waits"),
                         "this applies to version %d. If version %d, which is being built, has "
                         "stopped, resume it while the server runs",
                         roles.of[JOB_RUNS], roles.of[JOB_BUILDS]);
}

// --- all shards ---

// Beside a standby, an action on outputs applies only to those that the job reports as blocked, and
// `r` is narrowed to them. Returns 1 if there are none.
static int narrow_to_blocked(struct override_command *c, struct override_request *r, struct err *e)
{
    struct api_client *q = &c->client.response;
    bool is_about_all = ruling_is_about_all(r->kind);
    size_t n = 0;

    if (r->kind == RULING_RESUME || override_is_for_sinks(r->kind) ||
        (is_about_all && r->n_topics > 0) || !job_client_is_standby(&c->client, r->shard.index))
        return 0;
    TRY(outbox_state_read(&c->client, r->shard.index, e));
    if (is_about_all)
        return api_client_array(q, &q->root, "unsure").n == 0;
    struct value_array rows = api_client_array(q, &q->root, "out");
    const char **blocked = arena_alloc(&c->arena, (rows.n + 1) * sizeof *blocked);

    for (const struct value *row = rows.items; row < rows.items + rows.n; row++) {
        const char *topic = json_get_text(row, "topic", "", &c->arena);
        bool is_named = r->n_topics == 0;

        for (size_t i = 0; i < r->n_topics; i++)
            is_named = is_named || strcmp(r->topics[i], topic) == 0;
        if (is_named && json_get_flag(row, "stuck", &c->arena) &&
            (n == 0 || strcmp(blocked[n - 1], topic) != 0))
            blocked[n++] = topic;
    }
    if (r->kind == RULING_DROP && r->n_topics == 0 &&
        json_get_flag(&q->root, "external", &q->arena))
        return 0; // the action refuses this
    r->topics = blocked;
    r->n_topics = n;
    return n == 0;
}

// Counts the records, has the user confirm a drop, and stores the action. Returns 1, and an error
// in `e`, if the shard has nothing to act on.
static int run_in_shard(struct override_command *c, struct err *e)
{
    struct override_request *r = &c->request;
    const char *instance = shard_range_instance(&c->client.shards, r->shard.index, &c->arena);
    const struct value *response = &c->client.response.root;
    int rc = narrow_to_blocked(c, r, e);

    if (rc == 1 && r->dry_run) {
        print_response(c, &VALUE_OF_MISSING);
        return 0;
    }
    if (rc == 1)
        (void)err_set(e, LEAT_ENOTFOUND, "job %s is not waiting for this action", r->job);
    TRY(rc);
    bool only_counts = r->dry_run;

    c->n_selected = 0;
    rc = send_action(c, true, e);
    if (rc != 0)
        return rc == LEAT_ENOTFOUND && c->n_selected == 0 ? 1 : rc;
    if (!only_counts) {
        if (r->reason[0] == 0)
            return err_set(e, LEAT_EUSAGE,
                           "%s needs --reason TEXT, which is stored in the job database",
                           override_kind_name(r->kind));
        if ((r->kind == RULING_DROP || r->kind == RULING_SINK_DROP) && output_is_interactive())
            TRY(output_confirm(c->args, e, "drops %lld record%s of job %s",
                               COUNTED(json_get_int(response, "records", 0, &c->arena)), instance));
        TRY(send_action(c, false, e));
    }
    print_response(c, response);
    warn_about_build(c, instance);
    return 0;
}

// Runs the action in each selected shard. It is no error if only some have blocked records.
static int run_in_shards(struct override_command *c, struct err *e)
{
    const struct shard_range *all = &c->client.shards;
    const struct override_request given = c->request;
    bool has_run = false, has_changed = false;

    for (int i = all->first; i < all->end; i++) {
        c->request = given;
        c->request.shard = (struct plan_shard){i, all->count};
        int rc = run_in_shard(c, e);

        if (rc == 1 && (has_run || i + 1 < all->end))
            continue;
        rc = rc == 1 ? LEAT_ENOTFOUND : rc;
        if (all->count > 1 && rc != LEAT_EUSAGE && rc != LEAT_ENOTFOUND)
            rc = err_wrap(e, rc, "shard %d", i);
        TRY(rc);
        has_run = true;
        has_changed |= !json_get_flag(&c->client.response.root, "declined", &c->arena);
    }
    if (has_changed)
        return 0;
    return err_set(e, LEAT_EBUSY,
                   "nothing was changed: a new version of job %s is being built, and no shard has "
                   "stopped at an input. Add --shard N to move the running version of that shard",
                   all->job);
}

// Adds 1 to `n` if a selected shard has a sink of this name. One that has never run has no sinks.
static int count_sink(struct job_client *c, const char *name, size_t *n, struct err *e)
{
    bool found = false;

    for (int shard = c->shards.first; shard < c->shards.end && !found; shard++) {
        int rc = outbox_state_read(c, shard, e);

        if (rc != LEAT_ENOTFOUND)
            TRY(rc);
        found = rc == 0 && outbox_state_sink(c, name).type != VALUE_MISSING;
    }
    *n += found;
    return 0;
}

// Makes `drop` and `accept` act on sinks if the arguments name sinks. --topic always means a topic.
static int choose_sinks(struct override_command *c, struct err *e)
{
    struct override_request *r = &c->request;
    enum ruling_kind kind = r->kind;
    size_t n_sinks = 0;

    if (override_is_for_sinks(kind) || !override_aim_at_sinks(&kind))
        return 0;
    for (size_t i = args_has(c->args, "--topic"); i < r->n_topics; i++)
        TRY(count_sink(&c->client, r->topics[i], &n_sinks, e));
    if (n_sinks > 0 && n_sinks < r->n_topics)
        return err_set(e, LEAT_EUSAGE,
                       "only some of the names are sinks of job %s: use one command for sinks, and "
                       "another for topics",
                       r->job);
    r->kind = n_sinks > 0 ? kind : r->kind;
    return 0;
}

int override_command_run(const struct args *a, enum ruling_kind kind, int64_t from, struct err *e)
{
    SCOPED(override_command_deinit) struct override_command c = {.args = a};
    struct arena *arena = &c.arena;
    size_t n = 0;

    const char **topics = arena_alloc(arena, a->n_positional * sizeof *topics);

    if (kind != RULING_RESUME && args_has(a, "--topic"))
        topics[n++] = args_get(a, "--topic", NULL);
    for (size_t i = 2; i < a->n_positional; i++)
        topics[n++] = a->positional[i];
    bool needs_reason =
        !ruling_is_about_all(kind) && kind != RULING_SINK_PAUSE && kind != RULING_SINK_RESUME;
    c.request = (struct override_request){
        .data_dir = endpoint_data(a),
        .job = a->positional[1],
        .kind = kind,
        .topics = topics,
        .n_topics = n,
        .from = from,
        .reason = args_get(a, "--reason", needs_reason ? "" : "none was given"),
        .who = user_name(arena),
        .dry_run = kind != RULING_RESUME && args_has(a, "--dry-run"),
        .submit = submit,
        .keeps_waiting = keeps_waiting};
    TRY(job_client_open(&c.client, a, c.request.job, e));
    TRY(choose_sinks(&c, e));
    TRY(override_check_shards(kind, c.request.job, c.client.shards.count, e));
    TRY(job_client_check_shards(&c.client, e));
    if (c.client.shards.remote == NULL) // a usage error comes before that of a missing database
        TRY(override_validate(&c.request, e));
    if (kind == RULING_RESUME) {
        TRY(check_reads(&c.client, e));
        TRY(limit_to_stopped(&c, e));
    }
    return run_in_shards(&c, e);
}
