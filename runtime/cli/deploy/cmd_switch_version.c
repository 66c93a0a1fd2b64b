// SPDX-License-Identifier: Apache-2.0
//
// leat switch and leat rollback: each asks the server to change a job's version, then polls until
// the switchover is done or requires intervention. The shards of a job are all asked first, so
// that they build at the same time, and are then polled in turn until none can go further.
#include <poll.h>
#include <unistd.h>

#include "runtime/base/clock.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/deploy/deploy_outcome.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/plan/plan_shard.h"

enum { POLL_MS = 100, POLLS_PER_LINE = 20, STATUS_UNAVAILABLE = 503 };
enum { LACKING_MS = 15 * 1000 }; // how long a shard may lack the code that others have built

static long long number(struct api_client *r, struct value of, const char *name)
{
    return json_get_int(&of, name, 0, &r->arena);
}

static void print_side(struct api_client *r, struct value example, const char *side,
                       long long version, const char *missing)
{
    struct value v = json_get(&example, side, &r->arena);
    const char *none = v.type == VALUE_MISSING ? missing : "(tombstone)";

    terminal_printf(stdout, "    version %lld: %s\n", version,
                    value_is_nil(&v) ? none : api_client_text(r, &example, side));
}

static void print_table(struct api_client *r, struct value t, long long from, long long to)
{
    struct value why = json_get(&t, "explanation", &r->arena);
    struct value_array examples = api_client_array(r, &t, "examples");
    const char *name = api_client_text(r, &t, "table");
    struct value_array skipped = api_client_array(r, &t, "columns_not_compared");

    if (skipped.n > 0)
        terminal_printf(stdout, "  table %s: columns not compared: ", name);
    for (size_t i = 0; i < skipped.n; i++)
        if (value_force(&skipped.items[i], &r->arena, NULL) == 0 &&
            skipped.items[i].type == VALUE_TEXT)
            terminal_printf(stdout, i + 1 < skipped.n ? "%.*s, " : "%.*s\n",
                            BYTES_FMT(skipped.items[i].s));
    if (strcmp(api_client_text(r, &t, "differs"), "true") != 0) {
        terminal_printf(stdout, "  table %s: rows compared: %lld, no differences%s\n", name,
                        number(r, t, "new_rows"), skipped.n > 0 ? " in what was compared" : "");
        return;
    }
    terminal_printf(
        stdout, "  table %s differs (%s); rows in version %lld: %lld, in version %lld: %lld\n",
        name, value_is_nil(&why) ? "unexplained" : api_client_text(r, &t, "explanation"), from,
        number(r, t, "old_rows"), to, number(r, t, "new_rows"));
    printf("  rows with different values: %lld; only in version %lld: %lld; only in version %lld: "
           "%lld\n",
           number(r, t, "changed"), from, number(r, t, "only_old"), to, number(r, t, "only_new"));
    for (size_t i = 0; i < examples.n; i++) {
        print_side(r, examples.items[i], "old", from, "(no such row)");
        print_side(r, examples.items[i], "new", to, "(no such row)");
    }
}

static void print_pending_item(struct api_client *r, struct value x)
{
    const char *fate = api_client_text(r, &x, "fate"),
               *position = api_client_text(r, &x, "position");

    terminal_printf(stdout, "    %s: %s ",
                    strcmp(fate, "not_repeated") == 0 ? "not repeated" : fate,
                    api_client_text(r, &x, "kind"));
    if (position[0] != 0)
        terminal_printf(stdout, "%s", position);
    else if (api_client_text(r, &x, "name")[0] == 0)
        terminal_printf(stdout, "of key %s", api_client_text(r, &x, "key"));
    else
        terminal_printf(stdout, "\"%s\" of key %s", api_client_text(r, &x, "name"),
                        api_client_text(r, &x, "key"));
    terminal_printf(stdout, " in %s, %s\n", api_client_text(r, &x, "operator"),
                    api_client_text(r, &x, "time"));
}

static void print_pending(struct api_client *r, struct value pending)
{
    static const char *const kinds[][2] = {{"deadlines", "deadlines"},
                                           {"timers", "timers"},
                                           {"buffered_records", "buffered records"},
                                           {"windows", "windows"},
                                           {"unmatched_records", "unmatched records"}};
    struct value_array examples = api_client_array(r, &pending, "examples");

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct value of = json_get(&pending, kinds[i][0], &r->arena);
        long long go_on = number(r, of, "continue"), published = number(r, of, "published");
        long long suppressed = number(r, of, "not_repeated"), lost = number(r, of, "lost");

        if (go_on + published + suppressed + lost > 0)
            printf("  %s that continue: %lld; published at the switchover: %lld; not repeated: "
                   "%lld; lost: %lld\n",
                   kinds[i][1], go_on, published, suppressed, lost);
        if (number(r, of, "uncertain") > 0)
            printf("  %s whose records may be lost or repeated: %lld\n", kinds[i][1],
                   number(r, of, "uncertain"));
    }
    for (size_t i = 0; i < examples.n; i++)
        print_pending_item(r, examples.items[i]);
}

static void print_comparison(struct api_client *r, struct value rebuild)
{
    struct value c = json_get(&rebuild, "comparison", &r->arena);
    struct value_array examples = api_client_array(r, &c, "examples");
    struct value_array tables = api_client_array(r, &c, "tables");
    long long from = number(r, rebuild, "from"), to = number(r, rebuild, "to");

    if (strcmp(api_client_text(r, &c, "differs"), "true") == 0)
        printf("  outputs with different values: %lld; only from version %lld: %lld; only from "
               "version %lld: %lld\n",
               number(r, c, "changed"), from, number(r, c, "only_old"), to,
               number(r, c, "only_new"));
    else if (number(r, c, "outputs") > 0)
        printf("  outputs compared: %lld, no differences\n", number(r, c, "outputs"));
    if (number(r, c, "not_compared") > 0)
        printf("  shadow outputs not compared: %lld\n", number(r, c, "not_compared"));
    if (number(r, c, "owed") > 0)
        printf("  outputs that version %lld lacks, to publish at the switchover: %lld\n", from,
               number(r, c, "owed"));
    if (number(r, c, "accepted_parked") > 0)
        printf("  parked records that version %lld accepts, to retry after the switchover: %lld\n",
               to, number(r, c, "accepted_parked"));
    print_pending(r, json_get(&c, "pending", &r->arena));
    for (size_t i = 0; i < examples.n; i++) {
        struct value x = examples.items[i];
        const char *key = api_client_text(r, &x, "key");

        terminal_printf(stdout, "  %s, %s%s%s\n", api_client_text(r, &x, "topic"),
                        api_client_text(r, &x, "time"), key[0] != 0 ? ", key " : "", key);
        print_side(r, x, "old", from, "(no such record)");
        print_side(r, x, "new", to, "(no such record)");

        long long old_id = number(r, x, "old_schema_id"), new_id = number(r, x, "new_schema_id");
        if (old_id != 0 && new_id != 0 && old_id != new_id)
            printf("    the schema id changes from %lld to %lld\n", old_id, new_id);
    }
    for (size_t i = 0; i < tables.n; i++)
        print_table(r, tables.items[i], from, to);
}

// Prints a line for each objection, which the switch waits for or a user has accepted.
static void print_objections(struct api_client *r, const char *name, struct value rebuild)
{
    struct value_array all = api_client_array(r, &rebuild, "diagnostics");
    bool waits = strcmp(api_client_text(r, &rebuild, "state"), "held") == 0;

    if (waits)
        terminal_printf(stdout, "%s: version %lld is ready and waits for `leat %s %s --accept`:\n",
                        name, number(r, rebuild, "to"), api_client_text(r, &rebuild, "order"),
                        api_client_text(r, &r->root, "job"));
    else
        terminal_printf(stdout, "%s: %s\n", name, api_client_text(r, &rebuild, "sentence"));
    for (size_t i = 0; i < all.n; i++)
        terminal_printf(stdout, "  %s%s [%s]\n",
                        waits ? "" : "accepted: ", api_client_text(r, &all.items[i], "message"),
                        api_client_text(r, &all.items[i], "code"));
    if (waits && api_client_text(r, &rebuild, "remark")[0] != 0)
        terminal_printf(stdout, "  %s\n", api_client_text(r, &rebuild, "remark"));
}

static void print_versions(struct api_client *r, struct value rebuild)
{
    const char *job = api_client_text(r, &r->root, "job");
    struct value_array kept = api_client_array(r, &r->root, "kept");
    struct plan_shard shard = {(int)number(r, r->root, "shard"), (int)number(r, r->root, "shards")};
    const char *name = shard_instance_name(job, shard, &r->arena);

    if (value_is_nil(&rebuild))
        terminal_printf(stdout, "%s: version %lld is running, and no other is being built\n", name,
                        number(r, r->root, "runs"));
    else if (api_client_array(r, &rebuild, "diagnostics").n > 0)
        print_objections(r, name, rebuild);
    else
        terminal_printf(stdout, "%s: %s\n", name, api_client_text(r, &rebuild, "sentence"));
    if (api_client_text(r, &rebuild, "warning")[0] != 0)
        terminal_warning(CODE("change-not-held"), "%s", api_client_text(r, &rebuild, "warning"));
    print_comparison(r, rebuild);
    for (size_t i = 0; i < kept.n; i++)
        terminal_printf(stdout, "  version %lld is kept until %s\n",
                        number(r, kept.items[i], "version"),
                        api_client_text(r, &kept.items[i], "until"));
    if (number(r, r->root, "declined") != 0 && !json_get_flag(&r->root, "automatic", &r->arena))
        terminal_printf(stdout, "  version %lld will not start again until `leat switch %s`\n",
                        number(r, r->root, "declined"), job);
}

// What the command knows of the job's shards. A job without shards has one.
struct shards {
    int count;
    bool skipped[SHARDS_MAX];     // the shard already runs the version to go back to
    long long wanted[SHARDS_MAX]; // the version that the shard builds; 0: none
};

// Sends a request for a shard, after freeing the last response. A negative `shard` names none.
static int request(struct api_client *r, struct api_call call, int shard, struct err *e)
{
    int *status = r->status;

    api_client_close(r);
    int rc = api_client_open(r, r->args, e);
    r->status = status;
    *status = 0;
    call.name = r->args->positional[0];
    if (shard >= 0)
        call.query = arena_printf(&r->arena, "shard=%d", shard);
    return rc != 0 ? rc : api_client_call(r, call, e);
}

static bool is_building(struct api_client *r, struct value rebuild)
{
    return !value_is_nil(&rebuild) &&
           strcmp(api_client_text(r, &rebuild, "state"), "switched") != 0;
}

// Returns the version to which a rollback would lead the shard of the last response.
static long long rollback_target(struct api_client *r)
{
    struct value rebuild = json_get(&r->root, "rebuild", &r->arena);

    if (!is_building(r, rebuild))
        return number(r, r->root, "previous");
    if (strcmp(api_client_text(r, &rebuild, "order"), "rollback") == 0)
        return number(r, rebuild, "to");
    return number(r, r->root, "runs");
}

// Finds the shards that a rollback must leave alone. If only some shards have switched, or have
// gone back, the others would otherwise go back one version too far.
static int find_rolled_back(struct api_client *r, struct shards *s, struct err *e)
{
    long long settled[SHARDS_MAX], target = 0;

    for (int i = 0; i < s->count; i++) {
        TRY(request(r, (struct api_call){.route = &route_job_versions}, i, e));
        bool builds = is_building(r, json_get(&r->root, "rebuild", &r->arena));
        settled[i] = builds ? -1 : number(r, r->root, "runs");
        target = rollback_target(r) > target ? rollback_target(r) : target;
    }
    for (int i = 0; i < s->count; i++)
        s->skipped[i] = settled[i] == target;
    return 0;
}

// Sends the command to each shard. The last response stays in `r`.
static int command_shards(struct api_client *r, struct shards *s, struct err *e)
{
    bool forward = r->args->command == &command_switch;
    const struct http_route *route = forward ? &route_job_switch : &route_job_rollback;
    const char *body = args_has(r->args, "--accept") ? "{\"accept\":true}" : "{}";
    int rc = request(r, (struct api_call){.route = &route_job_versions}, 0, e);
    long long count = rc == 0 ? number(r, r->root, "shards") : 0;

    s->count = count > 1 && count <= SHARDS_MAX ? (int)count : 1;
    if (forward && args_has(r->args, "--hold"))
        body = "{\"hold\":true}";
    if (rc == 0 && !forward && s->count > 1)
        rc = find_rolled_back(r, s, e);
    for (int i = 0; i < s->count && rc == 0; i++) {
        if (s->skipped[i])
            continue;
        rc =
            request(r, (struct api_call){route, .body = bytes_str(body)}, s->count > 1 ? i : -1, e);
        if (deploy_outcome_is_due(r)) // the server has deployed the file to all shards
            return rc;
        if (rc != 0 && s->count > 1)
            return err_wrap(e, rc, "shard %d of %d", i, s->count);
        struct value rebuild = json_get(&r->root, "rebuild", &r->arena);
        s->wanted[i] = number(r, rebuild, "to");
        if (is_building(r, rebuild) && json_get_flag(&rebuild, "pauses", &r->arena))
            terminal_printf(stderr, "%s.\n", api_client_text(r, &rebuild, "pause"));
    }
    return rc;
}

// Reads a shard's versions, and waits while it has no owner. The next owner continues the build.
static int poll_versions(struct api_client *r, int shard, struct err *e)
{
    for (bool warned = false;; warned = true) {
        int rc = request(r, (struct api_call){.route = &route_job_versions}, shard, e);

        if (rc == 0 || *r->status != STATUS_UNAVAILABLE)
            return rc;
        if (!warned)
            terminal_printf(stderr, "still waiting: %s\n", e->text);
        err_clear(e);
        (void)poll(NULL, 0, POLL_MS);
    }
}

// Tests whether the version has taken over, and has yet to retry the parked records.
static bool is_about_to_retry(struct api_client *r, struct value rebuild)
{
    return strcmp(api_client_text(r, &rebuild, "state"), "switched") == 0 &&
           strcmp(api_client_text(r, &r->root, "starting"), "true") == 0 &&
           number(r, json_get(&rebuild, "comparison", &r->arena), "accepted_parked") > 0;
}

// Returns the state of the shard for which a ready one waits, or "" unless it is ready.
static const char *awaited_state(struct api_client *r, struct value rebuild)
{
    struct value other = json_get(&rebuild, "waits_for", &r->arena);

    return json_get_text(&other, "state", "", &r->arena);
}

// Polls a shard until it no longer builds, or waits only for the other shards.
static int watch(struct api_client *r, const struct shards *s, int shard, struct value *rebuild,
                 struct err *e)
{
    long long to = s->wanted[shard];
    int rc = s->count > 1 ? poll_versions(r, shard, e) : 0;

    for (int polls = 1; rc == 0; polls++) {
        *rebuild = json_get(&r->root, "rebuild", &r->arena);
        if (!s->skipped[shard] && number(r, *rebuild, "to") != to &&
            number(r, r->root, "runs") != to)
            return err_set(e, LEAT_ESTOPPED, "version %lld is no longer being built", to);
        if ((strcmp(api_client_text(r, rebuild, "state"), "building") != 0 &&
             !is_about_to_retry(r, *rebuild)) ||
            awaited_state(r, *rebuild)[0] != 0)
            break;
        if (polls % POLLS_PER_LINE == 0 && isatty(STDERR_FILENO))
            terminal_printf(stderr, "%s\n", api_client_text(r, rebuild, "sentence"));
        (void)poll(NULL, 0, POLL_MS);
        rc = poll_versions(r, s->count > 1 ? shard : -1, e);
    }
    return rc;
}

// Returns the exit code for one shard. One that waits for others leaves the code to them.
static int outcome_of(struct api_client *r, struct value rebuild)
{
    const char *state = api_client_text(r, &rebuild, "state");

    if (state[0] == 0 || strcmp(state, "switched") == 0 || awaited_state(r, rebuild)[0] != 0)
        return EXIT_OK;
    return strcmp(state, "held") == 0 ? EXIT_DECIDE : EXIT_FAILED;
}

static int worse(int code, int outcome)
{
    return code == EXIT_FAILED || outcome == EXIT_OK ? code : outcome;
}

// Polls the shards until all have switched, or one keeps the ready ones waiting. It asks each shard
// itself, since what one knows of another may be older than the command. Sets the exit code.
static int settle(struct api_client *r, const struct shards *s, int *code, struct err *e)
{
    int64_t complete_ms = clock_mono_ms(clock_system());

    for (int polls = 1;; polls++) {
        bool waits = false, is_lacking = false;

        *code = EXIT_OK;
        for (int i = 0; i < s->count; i++) {
            struct value rebuild = VALUE_OF_MISSING;
            int rc = watch(r, s, i, &rebuild, e);

            if (rc != 0)
                return rc;
            *code = worse(*code, outcome_of(r, rebuild));
            if (awaited_state(r, rebuild)[0] == 0)
                continue;
            if (!waits && polls % POLLS_PER_LINE == 0 && isatty(STDERR_FILENO))
                terminal_printf(stderr, "%s\n", api_client_text(r, &rebuild, "sentence"));
            waits = true;
            is_lacking = is_lacking || strcmp(awaited_state(r, rebuild), "lacking") == 0;
        }
        if (!is_lacking)
            complete_ms = clock_mono_ms(clock_system());
        else if (clock_mono_ms(clock_system()) - complete_ms >= LACKING_MS)
            *code = EXIT_FAILED;
        if (!waits || *code != EXIT_OK)
            return 0;
        (void)poll(NULL, 0, POLL_MS);
    }
}

static void report(struct api_client *r, struct value rebuild)
{
    if (args_has(r->args, "--json"))
        terminal_printf(stdout, "%.*s\n", BYTES_FMT(r->json));
    else
        print_versions(r, rebuild);
}

// Undoes the last deployment of a job with automatic versions, which a deploy token may do. Returns
// 1 for any other job.
static int undo_deployment(struct api_client *r, struct err *e)
{
    if (r->args->command != &command_rollback ||
        request(r, (struct api_call){.route = &route_job_deploy_state}, 0, &(struct err){0}) != 0 ||
        !json_get_flag(&r->root, "automatic", &r->arena))
        return 1;
    const char *query =
        args_has(r->args, "--accept") ? "rollback=true&accept=true" : "rollback=true";

    return request(r, (struct api_call){&route_job_deploy, NULL, query, BYTES_LIT("{}")}, -1, e);
}

static int run(struct args *a)
{
    int status = 0;
    struct api_client r = {.args = a, .status = &status};
    struct shards shards = {0};
    struct err e = {0};
    int rc = undo_deployment(&r, &e), code = EXIT_OK;

    if (rc == 1)
        rc = command_shards(&r, &shards, &e);
    if (deploy_outcome_is_due(&r)) {
        code = deploy_outcome_await(&r, a->positional[0],
                                    a->command == &command_rollback ? "rolled back" : "deployed",
                                    rc != 0 ? &e : NULL);
        api_client_close(&r);
        return code;
    }
    if (rc == 0 && shards.count > 1)
        rc = settle(&r, &shards, &code, &e);
    for (int i = 0; i < shards.count && rc == 0; i++) {
        struct value rebuild = VALUE_OF_MISSING;

        rc = watch(&r, &shards, i, &rebuild, &e);
        if (rc == 0) {
            report(&r, rebuild);
            code = worse(code, outcome_of(&r, rebuild));
        }
    }
    if (rc != 0)
        code = command_failed(a, &e);
    api_client_close(&r);
    return code;
}

#define EXITS COMMAND_EXITS ", 4 the versions differ and --accept is needed"

const struct command command_switch = {
    .name = "switch",
    .arguments = "JOB",
    .summary = "build a job's new version alongside the old one, and switch",
    .details = "Makes a running server load the version named in the saved job file, and waits "
               "until it has taken over. Meanwhile the old version keeps processing and serving "
               "queries, and nothing is published twice. If the outputs differ, or tables that the "
               "change does not affect, the command shows examples, and the old version stays "
               "until --accept is given. Interrupting the command does not stop the build. "
               "The shards of a job switch together. The command also shows what becomes of "
               "pending timers, deadlines and sorted records.\n\n"
               "An edited file of edition 5 without `version` is deployed as by `leat reload`. "
               "--accept then answers only a question that has been asked already. If `leat "
               "deploy` or `leat rollback` has replaced the file's code since it was saved, and "
               "nothing is being built, the command fails: `leat reload` deploys such a file.",
    .examples = "  leat switch orders\n"
                "  leat switch orders --hold\n"
                "  leat switch orders --accept",
    .exits = EXITS,
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--accept", 0, NULL, "switch even if the versions differ"},
                {"--hold", 0, NULL,
                 "build the version but do not switch, so that you can inspect its tables"},
                SERVER_OPTIONS},
    .run = run,
};

const struct command command_rollback = {
    .name = "rollback",
    .arguments = "JOB",
    .summary = "undo a job's last deployment",
    .details = "A job of edition 5 without `version` gets the code that it had before its last "
               "deployment, as by `leat deploy`, and each further rollback undoes one more. A "
               "deploy token may do that. Deploying the same code again, even with --recompute, "
               "does not count as a deployment.\n\n"
               "For a job with `version`, the previous version catches up in shadow mode and takes "
               "over again. Published "
               "records are not withdrawn. Its code is stored in its job database, which is kept "
               "for the duration of rebuild.keep. If a new version is still being built, the "
               "command abandons that build instead. Both persist across restarts, until `leat "
               "switch` is run or the job file names another version.",
    .examples = "  leat rollback orders",
    .exits = EXITS,
    .min_positional = 1,
    .max_positional = 1,
    .options = {{"--accept", 0, NULL, "do what the question states, which may lose data"},
                SERVER_OPTIONS},
    .run = run,
};
